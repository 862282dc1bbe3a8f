//! The requests about sales, drops, tiers and bans, as clients send them and as the log has them.
//!
//! Deliberately not here: their effects ([`crate::model`]).

use sluice_ledger::command::SaleCommand;
use sluice_protocol::ban::{AddBanItem, ListBansItem, UserIdItem};
use sluice_protocol::drops::{CommitDropItem, DropPartItem, SteerSaleItem};
use sluice_protocol::key_limit::KeyLimitItem;
use sluice_protocol::request::ProductIdItem;
use sluice_protocol::sale::SalePageItem;
use sluice_protocol::tier::PutTierItem;
use zerocopy::IntoBytes;

use crate::log_command::{CommandKind, LogCommand, hash_of};

/// A change of the rules on who may buy.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum AccessOperation {
    /// Change a sale, its products or its keys.
    Sale(SaleCommand),
    /// Replace the terms of a tier. Only stored logs have it.
    PutTier(PutTierItem),
    /// Ban a user.
    AddBan(AddBanItem),
    /// Remove the ban of a user.
    RemoveBan(UserIdItem),
    /// Set the limit of a sale for one kind of key.
    KeyLimit(KeyLimitItem),
    /// Remove the texts of a user.
    Forget(UserIdItem),
    /// Store a part of the change of a drop.
    StageDrop(DropPartItem),
    /// Make such a change.
    CommitDrop(CommitDropItem),
    /// Pause or resume a sale, or try a drop, or call it off.
    SteerSale(SteerSaleItem),
}

/// A read of the rules on who may buy.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum AccessQuery {
    /// A page of sales.
    Sales(SalePageItem),
    /// A page of the products of a sale.
    SaleProducts(SalePageItem),
    /// The tiers of a product.
    Tiers(ProductIdItem),
    /// The products on which a product draws.
    Draws(ProductIdItem),
    /// A page of bans.
    Bans(ListBansItem),
}

impl AccessOperation {
    /// The command that this operation writes to the log. Its subject is a hash of the operation.
    pub fn log_command(&self) -> LogCommand {
        // A node replaces the author with the account of the client.
        let operation = match *self {
            Self::CommitDrop(item) => Self::CommitDrop(item.with_author("")),
            Self::SteerSale(item) => Self::SteerSale(item.with_author("")),
            other => other,
        };
        let tag_and_bytes: (u8, &[u8]) = match &operation {
            Self::Sale(SaleCommand::Put(item)) => (0, item.as_bytes()),
            Self::Sale(SaleCommand::Open(name)) => (1, name.as_bytes()),
            Self::Sale(SaleCommand::Close(name)) => (2, name.as_bytes()),
            Self::Sale(SaleCommand::Remove(name)) => (3, name.as_bytes()),
            Self::Sale(SaleCommand::AddProduct(item)) => (4, item.as_bytes()),
            Self::Sale(SaleCommand::RemoveProduct(item)) => (5, item.as_bytes()),
            Self::Sale(SaleCommand::AddKey(item)) => (6, item.as_bytes()),
            Self::Sale(SaleCommand::RemoveKey(item)) => (7, item.as_bytes()),
            Self::Sale(SaleCommand::SetLimit(item)) => (11, item.as_bytes()),
            Self::PutTier(item) => (8, item.as_bytes()),
            Self::AddBan(item) => (9, item.as_bytes()),
            Self::RemoveBan(item) => (10, item.as_bytes()),
            Self::KeyLimit(item) => (12, item.as_bytes()),
            Self::Forget(item) => (13, item.as_bytes()),
            Self::StageDrop(item) => (14, item.as_bytes()),
            Self::CommitDrop(item) => (15, item.as_bytes()),
            Self::SteerSale(item) => (16, item.as_bytes()),
        };
        LogCommand::new(CommandKind::Access, hash_of(tag_and_bytes).into(), [])
    }
}
