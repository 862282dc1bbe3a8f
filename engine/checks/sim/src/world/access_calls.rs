//! Converts the requests about sales, tiers, bans and lines to the items that a frontend accepts.
//! Each frame of the simulated operators has one item.

use std::slice::from_ref;

use sluice_core::ledger::command::{LineCommand, SaleCommand};
use sluice_core::session::RequestItems;
use sluice_model::access_operation::{AccessOperation, AccessQuery};
use sluice_model::history::RecordedRequest;
use sluice_model::line_request::LineRequest;

pub(super) fn operation_items(operation: &AccessOperation) -> RequestItems<'_> {
    match operation {
        AccessOperation::Sale(command) => match command {
            SaleCommand::Put(item) => RequestItems::PutSale(item),
            SaleCommand::Open(name) => RequestItems::OpenSale(name),
            SaleCommand::Close(name) => RequestItems::CloseSale(name),
            SaleCommand::Remove(name) => RequestItems::RemoveSale(name),
            SaleCommand::AddProduct(item) => RequestItems::AddSaleProduct(from_ref(item)),
            SaleCommand::RemoveProduct(item) => RequestItems::RemoveSaleProduct(from_ref(item)),
            SaleCommand::AddKey(item) => RequestItems::AddSaleKey(item),
            SaleCommand::RemoveKey(item) => RequestItems::RemoveSaleKey(item),
        },
        AccessOperation::PutTier(item) => RequestItems::PutTier(from_ref(item)),
        AccessOperation::AddBan(item) => RequestItems::AddBan(from_ref(item)),
        AccessOperation::RemoveBan(item) => RequestItems::RemoveBan(from_ref(item)),
    }
}

/// Passes the items of a frame about a line to `submit`. Only claims share a frame.
pub(super) fn with_line_items(requests: &[RecordedRequest], submit: impl FnOnce(RequestItems<'_>)) {
    let RecordedRequest::Line(first) = &requests[0] else {
        unreachable!("the frame is about a line")
    };
    let claim = |request: &RecordedRequest| match request {
        RecordedRequest::Line(LineRequest::Claim(item)) => Some(*item),
        _ => None,
    };
    let claims: Vec<_> = requests.iter().filter_map(claim).collect();
    submit(match first {
        LineRequest::Change(LineCommand::Put(item)) => RequestItems::PutLine(item),
        LineRequest::Change(LineCommand::Remove(name)) => RequestItems::RemoveLine(name),
        LineRequest::Change(LineCommand::BeaconValue(item)) => RequestItems::PutBeaconValue(item),
        LineRequest::Join(item) => RequestItems::JoinLine(from_ref(item)),
        LineRequest::Claim(_) => RequestItems::ClaimTicket(&claims),
        LineRequest::Query(name) => RequestItems::QueryLine(name),
    });
}

pub(super) fn query_items(query: &AccessQuery) -> RequestItems<'_> {
    match query {
        AccessQuery::Sales(item) => RequestItems::ListSales(item),
        AccessQuery::SaleProducts(item) => RequestItems::ListSaleProducts(item),
        AccessQuery::Tiers(item) => RequestItems::ListTiers(item),
        AccessQuery::Bans(item) => RequestItems::ListBans(item),
    }
}
