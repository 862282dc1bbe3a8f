//! The terms under which the units of a product come back. They need version 3 of the protocol.
//!
//! For the *return period* of a product, the ledger keeps a *purchase record* of each sold order,
//! and checks returns against it. A return of an order without any record is *unverified*.

use zerocopy::FromZeros;
use zerocopy::little_endian::U64;

use crate::request::RequestItem;
use crate::response::LedgerPosition;
use crate::wire_type::{flags_where, layouts};
use crate::{Answer, ProductId, Status};

/// The return period of a product that has not chosen one, in milliseconds: 90 days. It covers a
/// right of return of 30 or 60 days, with the time for shipping in both directions.
pub const RETURN_PERIOD_MS_DEFAULT: u64 = 90 * 24 * 3600 * 1000;

layouts! {
    /// Changes the return terms of a product. A term without its flag does not change.
    pub struct ReturnTermsItem: Debug, RequestItem {
        /// The product.
        product: U64 => ProductId,
        /// How long after its confirm an order is remembered, up to `RETURN_PERIOD_MS_MAX`.
        period_ms: U64,
        flags: u8 {
            /// Sets `period_ms`.
            const FLAG_SET_PERIOD: u8 = 1;
            /// Forbids unverified returns, even together with the next flag.
            const FLAG_FORBID_UNVERIFIED: u8 = 2;
            /// Allows unverified returns.
            const FLAG_ALLOW_UNVERIFIED: u8 = 4;
        },
        reserved: [u8; 7] as WireForm::Reserved,
    }
}

impl ReturnTermsItem {
    /// Creates the item. `None` keeps a term.
    pub fn new(product: ProductId, period_ms: Option<u64>, unverified: Option<bool>) -> Self {
        let flags = flags_where([
            (period_ms.is_some(), FLAG_SET_PERIOD.into()),
            (unverified == Some(false), FLAG_FORBID_UNVERIFIED.into()),
            (unverified == Some(true), FLAG_ALLOW_UNVERIFIED.into()),
        ]);
        let product = product.0.into();
        let period_ms = period_ms.unwrap_or(0).into();
        Self { product, period_ms, flags: flags as u8, ..Self::new_zeroed() }
    }

    /// The new return period, if the item sets one.
    pub fn period_ms(&self) -> Option<u64> {
        (self.flags & FLAG_SET_PERIOD != 0).then_some(self.period_ms.get())
    }

    /// Whether the product shall allow unverified returns, if the item says so.
    pub fn allows_unverified(&self) -> Option<bool> {
        if self.flags & FLAG_FORBID_UNVERIFIED != 0 {
            return Some(false);
        }
        (self.flags & FLAG_ALLOW_UNVERIFIED != 0).then_some(true)
    }
}

/// The return terms of a product, and how many of its sold units they cover.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
#[non_exhaustive]
pub struct ReturnTerms {
    /// How long after its confirm the ledger can check the return of an order.
    pub period_ms: u64,
    /// Whether units can come back although the ledger has no record of their order.
    pub allows_unverified: bool,
    /// The sold units whose orders the ledger remembers.
    pub verifiable_units: u64,
    /// The other sold units. Unverified returns can bring back at most this many.
    pub unverifiable_units: u64,
    /// When this was true.
    pub at: LedgerPosition,
}

impl ReturnTerms {
    /// Reads the answer to QueryReturnTerms. `None` if it has found no product.
    pub fn from_answer(answer: &Answer) -> Option<Self> {
        let [period_ms, verifiable_units, unverifiable_units] = answer.numbers();
        (answer.status() == Some(Status::Done)).then_some(Self {
            period_ms,
            allows_unverified: answer.aux() != 0,
            verifiable_units,
            unverifiable_units,
            at: answer.as_of(),
        })
    }
}

impl Answer {
    /// The answer to QueryReturnTerms. The arguments are the fields of [`ReturnTerms`].
    pub fn return_terms(
        at: LedgerPosition,
        period_ms: u64,
        allows_unverified: bool,
        verifiable_units: u64,
        unverifiable_units: u64,
    ) -> Self {
        let answer = Self::new(Status::Done, at).with_aux(allows_unverified.into());
        answer.with_numbers(period_ms, verifiable_units, unverifiable_units)
    }

    /// The ledger has no record of the order, and a product forbids unverified returns.
    pub fn unverifiable(at: LedgerPosition) -> Self {
        Self::order_folded(at).with_unverified(true)
    }
}
