//! The results of reads of sales, tiers and bans. No result contains the secret of a key.

use sluice_protocol::ban::{BanReply, BanTerms, BanView};
use sluice_protocol::response::LedgerPosition;
use sluice_protocol::sale::{KeyView, SaleName, SaleReply, SaleSettings, SaleView};
use sluice_protocol::text::TextFields;
use sluice_protocol::tier::{TierReply, TierTerms};
use sluice_protocol::{Name, UserId, UserKey};

use super::position_if_done;

/// A sale as of `at`: a named set of products with a schedule, ticket keys and rate limits.
#[derive(Clone, Debug, PartialEq, Eq)]
#[non_exhaustive]
pub struct Sale {
    /// The name of the sale.
    pub name: SaleName,
    /// Its settings.
    pub settings: SaleSettings,
    /// The most units that one user may have of all its products. 0 = no limit.
    pub per_user_limit: u32,
    /// The number of its products, including the retired ones.
    pub products: u32,
    /// The ids and fingerprints of its ticket keys, sorted by id.
    pub keys: Vec<KeyView>,
    /// The log index and ledger time at which this was true.
    pub at: LedgerPosition,
}

impl Sale {
    /// Decodes a row of a reply. Returns `None` if it contains no sale.
    pub(crate) fn from_reply(reply: &SaleReply) -> Option<Self> {
        let at = position_if_done(&reply.answer)?;
        let SaleView { name, settings, products, keys } = reply.view();
        let per_user_limit = reply.answer.numbers()[1] as u32;
        Some(Self { name, settings, per_user_limit, products, keys, at })
    }
}

/// What a product gives to one tier, as of `at`.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
#[non_exhaustive]
pub struct Tier {
    /// The number of the tier, 1 to 255.
    pub number: u8,
    /// Its terms.
    pub terms: TierTerms,
    /// The set-aside units that are held or sold.
    pub taken: u64,
    /// The units that only this tier may take. They are a part of the free units of the product.
    pub free: u64,
    /// The log index and ledger time at which this was true.
    pub at: LedgerPosition,
}

impl Tier {
    /// Decodes a row of a reply. Returns `None` if the product does not exist.
    pub(crate) fn from_reply(reply: &TierReply) -> Option<Self> {
        let at = position_if_done(&reply.answer)?;
        let view = reply.view();
        let free = view.free(at.time_ms);
        Some(Self { number: view.tier, terms: view.terms, taken: view.taken, free, at })
    }
}

/// A ban that is in force at `at`.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
#[non_exhaustive]
pub struct Ban {
    /// The banned user.
    pub user: UserId,
    /// The name with which the user was banned.
    pub name: Option<Name>,
    /// The terms of the ban.
    pub terms: BanTerms,
    /// The log entry with which these terms took effect.
    pub since: LedgerPosition,
    /// The log index and ledger time at which this was true.
    pub at: LedgerPosition,
}

impl Ban {
    /// The user, as the shop names them.
    pub fn user_key(&self) -> UserKey {
        UserKey::from_parts(self.user, self.name.as_ref().map(Name::as_str))
    }

    /// Decodes a row of a reply. Returns `None` if it contains no ban.
    pub(crate) fn from_reply(reply: &BanReply, texts: TextFields<'_>) -> Option<Self> {
        let at = position_if_done(&reply.answer)?;
        let BanView { user, terms, since } = reply.view();
        Some(Self { user, name: Name::from_bytes(texts.user), terms, since, at })
    }
}
