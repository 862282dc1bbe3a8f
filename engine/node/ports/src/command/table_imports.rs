//! The names that the rows of `table` use.

pub(super) use futures_util::future::BoxFuture;
pub(super) use sluice_access::role::ALL_GROUPS;
pub(super) use sluice_json::drops::{AvailableJson, DropSalesJson, DropStateJson, TurnJson};
pub(super) use sluice_json::port::{
    BanPageJson, BatchJson, IssuedTicketJson, ProductNumberJson, ProductPageJson, TakenEventsJson,
};
pub(super) use sluice_json::views::{
    DrawListJson, LineJson, ProductJson, ReturnTermsJson, SaleJson,
};
pub(super) use sluice_protocol::operation::Operation as Op;
pub(super) use sluice_protocol::outcome::Outcome;
pub(super) use sluice_protocol::report::ReportStatus::{
    Invalid, UnknownLine, UnknownProduct, UnknownSale,
};
pub(super) use sluice_support::PurchaseExplanation;

pub(super) use super::available::AvailableInput;
pub(super) use super::carts::{HoldCartInput, ShowCartInput};
pub(super) use super::checkout::*;
pub(super) use super::consumer_table::with_consumer_rows;
pub(super) use super::customers::*;
pub(super) use super::declaration::CommandBasis::{self, IssuesTicket, Sends};
pub(super) use super::declaration::CommandSubject::{self, Figures, Reservation, WaitingUser};
pub(super) use super::declaration::ReplyDelivery::{Cacheable, Streamed};
pub(super) use super::declaration::{CommandColumns, ReplyShape, commands, first, report, view};
pub(super) use super::direct::DirectCommand;
pub(super) use super::drop_file::DropFileInput;
pub(super) use super::drop_plan::DropPlanJson;
pub(super) use super::drops::*;
pub(super) use super::explanation::ExplanationInput;
pub(super) use super::groups::*;
pub(super) use super::lines::*;
pub(super) use super::lookups::*;
pub(super) use super::payments::*;
pub(super) use super::pools::*;
pub(super) use super::products::*;
pub(super) use super::replacements::*;
pub(super) use super::reply::{AdapterReply, AdapterResult, ReplyView};
pub(super) use super::reply_shapes::*;
pub(super) use super::reservations::*;
pub(super) use super::sales::*;
pub(super) use super::values::{IdValue, InputValue, ProductValue, SecretValue, StockValue};
pub(super) use crate::context::AdapterContext;
