//! A refusal, which a shop shows to its buyer. A mistake of the shop is an error instead.

use sluice_protocol::report::{NumberOrText, Report, ReportStatus, refusal};

use crate::outcome::buyer_message::{binding_of, for_buyer};
use crate::{Binding, Error, ProductKey};

/// Why a call has changed nothing.
#[derive(Clone, Debug, PartialEq, Eq)]
#[non_exhaustive]
pub struct ShopRefusal {
    /// The reason, for programs.
    pub reason: RefusalReason,
    /// A sentence for the buyer.
    pub message: String,
    /// The items that have caused it. Empty if the cause is no item, such as a ban.
    pub items: Vec<ItemRefusal>,
    /// When the sale opens, in milliseconds since 1970, if that is known.
    pub opens_ms: Option<u64>,
    /// After how many milliseconds to try again, if that is known.
    pub retry_after_ms: Option<u32>,
    /// The drop, if its waiting room can help the buyer.
    pub room: Option<String>,
    /// The path of this room at a door. Add `?to=` with the page to come back to.
    pub wait_path: Option<String>,
    /// The name of the buyer's own unpaid cart, if that is in the way of a limit.
    pub unpaid_cart: Option<String>,
}

/// An item that has caused a refusal.
#[derive(Clone, Debug, PartialEq, Eq)]
#[non_exhaustive]
pub struct ItemRefusal {
    /// Its product.
    pub product: ProductKey,
    /// Its own reason.
    pub reason: RefusalReason,
    /// The most units that it could have, if that is known.
    pub free: Option<u64>,
    /// What has too few units, if the reason is `Insufficient`.
    pub binds: Option<Binding>,
}

/// The reason of a refusal, or why a product is not on sale. Its text is that of the HTTP port.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash, strum::Display, strum::EnumString)]
#[strum(serialize_all = "snake_case")]
#[non_exhaustive]
pub enum RefusalReason {
    /// The sale has not opened yet.
    NotOpen,
    /// Staff have paused it.
    Paused,
    /// It has closed.
    Closed,
    /// All units are sold.
    SoldOut,
    /// In an offer, no unit is free, but some can come back.
    AllHeld,
    /// Too few units are free for this cart.
    Insufficient,
    /// The product does not exist.
    UnknownProduct,
    /// The user or a key would exceed a limit, or further goods would shorten a promised time.
    LimitReached,
    /// The user or a key is banned.
    Banned,
    /// The cart has no ticket that is valid for its items.
    BadTicket,
    /// A rate limit is reached. Try again later.
    Limited,
    /// An order system lags. Try again later.
    Queueing,
    /// The cart has had a newer revision.
    Changed,
    /// Another request has used the name of the cart, or the id of the return.
    IdConflict,
    /// The id of the return was cancelled.
    Tombstone,
    /// The order has too few sold units that have not come back.
    NotSold,
    /// The reference has bought no order, or its return period is over.
    UnknownReservation,
    /// The product is sealed, so its units can only be written off.
    Sealed,
    /// The product is retired.
    Retired,
    /// Another cart with this user or one of its keys waits in the list.
    AlreadyWaiting,
    /// The list takes no further cart.
    ListFull,
    /// The product is in no drop that lets carts wait.
    NoList,
    /// The ledger has no space for the hold. `sluice status` says what helps.
    Full,
}

impl ShopRefusal {
    pub(super) fn of_full_ledger() -> Result<Self, Error> {
        Self::new(refusal(ReportStatus::Full))
    }

    pub(super) fn new(report: Report) -> Result<Self, Error> {
        let report = for_buyer(report);
        let reason_of = |status: ReportStatus| status.name().parse().ok();
        let paused = report.paused.map(|_| RefusalReason::Paused);
        let reason = paused.or(reason_of(report.status)).ok_or_else(|| rejection(&report))?;
        let Report {
            failed_items,
            message,
            opens_ms,
            retry_after_ms,
            room,
            wait_path,
            unpaid_cart,
            ..
        } = report;
        let items = failed_items.into_iter().flatten().map(|item| {
            let binds = binding_of(&item);
            let product = match item.product {
                NumberOrText::Number(number) => number.into(),
                NumberOrText::Text(name) => name.into(),
            };
            ItemRefusal {
                product,
                reason: reason_of(item.status).unwrap_or(reason),
                free: item.free,
                binds,
            }
        });
        let message = message.unwrap_or_default();
        Ok(Self {
            reason,
            message,
            items: items.collect(),
            opens_ms,
            retry_after_ms,
            room,
            wait_path,
            unpaid_cart,
        })
    }
}

pub(super) fn rejection(report: &Report) -> Error {
    let detail = match (report.status, &report.key_name) {
        (ReportStatus::KeyMissing, Some(kind)) => format!("The drop requires the key `{kind}`."),
        _ => report.explanation().to_owned(),
    };
    Error::Rejected { status: report.status.name(), detail }
}
