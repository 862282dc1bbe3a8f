//! The state of a product as the replica publishes it, and its form as the words of a seqlock.

use sluice_protocol::ProductId;
use sluice_protocol::deal::Binding;
use sluice_protocol::response::LedgerPosition;
use sluice_protocol::schedule::Schedule;

use crate::ledger::ProductState;

/// The position of the word that contains the flags of a product.
pub(super) const FLAGS_WORD: usize = 8;

/// The bits of this word.
const UNLIMITED: u64 = 1;
const SEALED: u64 = 1 << 1;
pub(super) const HAS_RULES: u64 = 1 << 2;
/// Its second byte says what binds.
const BINDING_SHIFT: u32 = 8;

/// The state of one product as of one applied index.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Default)]
pub struct PublishedProductState {
    /// The log index of the last change. The state is valid from this index up to the index in the
    /// `AppliedCell`.
    pub index: u64,
    /// The ledger time at that index, in milliseconds since 1970.
    pub time_ms: u64,
    /// Units that are neither held nor sold. 0 if the product is unlimited.
    pub free: u64,
    /// Held units.
    pub held: u64,
    /// The earliest time at which a hold can end, in ledger milliseconds. 0 if no units are held.
    pub earliest_return_ms: u64,
    /// The time at which the product opens, in ledger milliseconds.
    pub opens_ms: u64,
    /// The time at which the product closes, in ledger milliseconds. 0 if it does not close.
    pub closes_ms: u64,
    /// The largest number of units per user, from the terms of the product. 0 if there is no limit.
    pub per_user_limit: u32,
    /// Whether the product has no stock limit.
    pub unlimited: bool,
    /// Whether the product is sealed, so that its stock can never grow.
    pub sealed: bool,
    /// What limits `free`. `None` = the stock.
    pub binds: Option<Binding>,
}

impl PublishedProductState {
    /// The state of a product as of the log position `at`.
    pub fn new(state: &ProductState, at: LedgerPosition) -> Self {
        Self {
            index: at.index,
            time_ms: at.time_ms,
            free: state.free,
            held: state.held,
            earliest_return_ms: state.earliest_return_ms,
            opens_ms: state.opens_ms,
            closes_ms: state.closes_ms,
            per_user_limit: state.per_user_limit,
            unlimited: state.unlimited,
            sealed: state.sealed,
            binds: Some(state.binds).filter(|binds| *binds != Binding::Stock),
        }
    }

    /// Converts back to the state of this product.
    pub fn to_product_state(&self, product: ProductId) -> ProductState {
        ProductState {
            product,
            free: self.free,
            held: self.held,
            earliest_return_ms: self.earliest_return_ms,
            opens_ms: self.opens_ms,
            closes_ms: self.closes_ms,
            per_user_limit: self.per_user_limit,
            unlimited: self.unlimited,
            sealed: self.sealed,
            binds: self.binds.unwrap_or(Binding::Stock),
        }
    }

    pub(super) fn into_words(self) -> [u64; 9] {
        let flags =
            if self.unlimited { UNLIMITED } else { 0 } | if self.sealed { SEALED } else { 0 };
        [
            self.index,
            self.time_ms,
            self.free,
            self.held,
            self.earliest_return_ms,
            self.opens_ms,
            self.closes_ms,
            u64::from(self.per_user_limit),
            flags | self.binds.map_or(0, |binds| (binds as u64) << BINDING_SHIFT),
        ]
    }

    pub(super) fn from_words(words: [u64; 9]) -> Self {
        let [index, time_ms, free, held, earliest_return_ms, opens_ms, closes_ms, limit, flags] =
            words;
        let per_user_limit = u32::try_from(limit).expect("the value was encoded from a u32");
        Self {
            index,
            time_ms,
            free,
            held,
            earliest_return_ms,
            opens_ms,
            closes_ms,
            per_user_limit,
            unlimited: flags & UNLIMITED != 0,
            sealed: flags & SEALED != 0,
            binds: Binding::from_byte((flags >> BINDING_SHIFT) as u8),
        }
    }

    /// When both the product and its sale are open.
    #[inline]
    pub fn schedule(&self) -> Schedule {
        Schedule::from_fields(self.opens_ms, self.closes_ms)
    }
}
