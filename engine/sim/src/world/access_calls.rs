//! Converts the requests about sales, tiers and bans to the items that a frontend accepts. Each
//! frame of the simulated operators has one item.

use std::slice::from_ref;

use sluice_checker::access_operation::{AccessOperation, AccessQuery};
use sluice_core::ledger::command::SaleCommand;
use sluice_core::session::RequestItems;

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

pub(super) fn query_items(query: &AccessQuery) -> RequestItems<'_> {
    match query {
        AccessQuery::Sales(item) => RequestItems::ListSales(item),
        AccessQuery::SaleProducts(item) => RequestItems::ListSaleProducts(item),
        AccessQuery::Tiers(item) => RequestItems::ListTiers(item),
        AccessQuery::Bans(item) => RequestItems::ListBans(item),
    }
}
