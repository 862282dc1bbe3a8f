//! Creates commands for sales, tiers and bans from the bytes of the fuzzer.

use arbitrary::Arbitrary;
use sluice_core::ledger::command::{CommandBatch, SaleCommand, TicketVerdict};
use sluice_protocol::ban::{AddBanItem, BanTerms};
use sluice_protocol::sale::{
    PutSaleItem, RateLimit, SaleChange, SaleKeyItem, SaleName, SaleProductItem,
};
use sluice_protocol::ticket::KeySecret;
use sluice_protocol::tier::{PutTierItem, TierTerms};

use super::{product, stock, time, user};

/// One command about who may buy. The bytes select the values of the fields.
#[derive(Clone, Copy, Debug, Arbitrary)]
#[allow(missing_docs, reason = "the variants and fields have the names of the commands")]
pub enum ScriptRule {
    PutSale {
        sale: u8,
        opens: Option<u8>,
        closes: Option<u8>,
        tickets: Option<bool>,
        rate: Option<[u32; 3]>,
    },
    OpenSale(u8),
    CloseSale(u8),
    RemoveSale(u8),
    AddProduct {
        sale: u8,
        product: u8,
    },
    RemoveProduct {
        sale: u8,
        product: u8,
    },
    AddKey {
        sale: u8,
        id: u8,
        secret: u8,
    },
    RemoveKey {
        sale: u8,
        id: u8,
    },
    PutTier {
        product: u8,
        tier: u8,
        early: u8,
        limit: u8,
        set_aside: u8,
        until: u8,
    },
    AddBan {
        user: u8,
        until: u8,
        cancels_holds: bool,
    },
    RemoveBan(u8),
}

impl ScriptRule {
    /// Converts the command to its form in a log entry.
    pub fn to_batch(self) -> CommandBatch {
        let item = |sale, byte| SaleProductItem::new(name(sale), product(byte).into());
        let key =
            |sale, id: u8, secret| SaleKeyItem::new(name(sale), id.into(), KeySecret([secret; 32]));
        CommandBatch::Sales(vec![match self {
            Self::PutSale { sale, opens, closes, tickets, rate } => {
                let rate = rate.map(|[requests, period_ms, burst]| RateLimit {
                    requests,
                    period_ms,
                    burst,
                });
                let change = SaleChange {
                    opens_ms: opens.map(time),
                    closes_ms: closes.map(time),
                    requires_ticket: tickets,
                    user_rate: rate,
                    sale_rate: rate,
                };
                SaleCommand::Put(PutSaleItem::new(name(sale), change))
            }
            Self::OpenSale(sale) => SaleCommand::Open(name(sale)),
            Self::CloseSale(sale) => SaleCommand::Close(name(sale)),
            Self::RemoveSale(sale) => SaleCommand::Remove(name(sale)),
            Self::AddProduct { sale, product } => SaleCommand::AddProduct(item(sale, product)),
            Self::RemoveProduct { sale, product } => {
                SaleCommand::RemoveProduct(item(sale, product))
            }
            Self::AddKey { sale, id, secret } => SaleCommand::AddKey(key(sale, id, secret)),
            Self::RemoveKey { sale, id } => SaleCommand::RemoveKey(key(sale, id, 0)),
            Self::PutTier { product: byte, tier, early, limit, set_aside, until } => {
                let terms = TierTerms {
                    early_ms: if early == 255 { u64::MAX } else { u64::from(early) * 16 },
                    per_user_limit: u32::from(limit % 8),
                    set_aside: stock(set_aside),
                    set_aside_until_ms: time(until),
                };
                return CommandBatch::PutTier(vec![PutTierItem::new(
                    product(byte).into(),
                    tier % 3,
                    terms,
                )]);
            }
            Self::AddBan { user: byte, until, cancels_holds } => {
                let terms = BanTerms { until_ms: time(until), reason: byte.into(), cancels_holds };
                return CommandBatch::AddBan(vec![AddBanItem::new(user(byte).into(), terms)]);
            }
            Self::RemoveBan(byte) => return CommandBatch::RemoveBan(vec![user(byte)]),
        }])
    }
}

/// Returns the verdict on a ticket from the upper bits of the byte that selects the user.
pub(super) fn verdict(byte: u8) -> TicketVerdict {
    match byte >> 5 {
        number @ 4..=6 => TicketVerdict::Valid(number - 4),
        7 => TicketVerdict::Invalid(byte % 16),
        _ => TicketVerdict::Absent,
    }
}

/// The names of the two sales that scripts can create.
pub fn sale_names() -> [SaleName; 2] {
    [0, 1].map(name)
}

/// Returns one of two names, or an invalid one.
pub(super) fn name(byte: u8) -> SaleName {
    if byte == 255 { SaleName::NONE } else { SaleName::from([b'a' + byte % 2; 32]) }
}
