//! The payments that have got `unknown`, and no other answer since. Staff must decide them.

use std::collections::BTreeMap;
use std::sync::Arc;

use rkyv::{Archive, Deserialize, Serialize};
use sluice_protocol::payment::{PaymentText, Reference, UnknownCause, is_payment_id};
use zerocopy::transmute;

use super::AppliedLog;
use super::claims::key_of;

/// The list takes no further payments. Each image copies it on the replica thread.
pub const UNKNOWN_PAYMENTS_MAX: usize = 4096;

/// A payment that has got `unknown`.
#[derive(Archive, Serialize, Deserialize, Clone, Debug, PartialEq, Eq)]
pub struct UnknownPayment {
    reference: [u8; size_of::<Reference>()],
    id: Vec<u8>,
    cause: u8,
    since_ms: u64,
    /// Staff have dealt with it. The row stays while there is space, so that the answer does too.
    is_dismissed: bool,
}

/// These payments, by their cart and their id.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct UnknownPayments(BTreeMap<(u128, Vec<u8>), UnknownPayment>);

impl UnknownPayment {
    /// What was paid for.
    pub fn reference(&self) -> Reference {
        transmute!(self.reference)
    }

    /// The provider's id.
    pub fn id(&self) -> &[u8] {
        &self.id
    }

    /// The cause of its first `unknown`.
    pub fn cause(&self) -> UnknownCause {
        UnknownCause::from_byte(self.cause).expect("the loader has checked it")
    }

    /// The ledger time of that answer, in milliseconds since 1970.
    pub fn since_ms(&self) -> u64 {
        self.since_ms
    }
}

impl UnknownPayments {
    /// Those that staff must still decide, in no useful order.
    pub fn iter(&self) -> impl Iterator<Item = &UnknownPayment> {
        self.rows().filter(|row| !row.is_dismissed)
    }

    pub(super) fn rows(&self) -> impl Iterator<Item = &UnknownPayment> {
        self.0.values()
    }

    #[inline]
    pub(crate) fn find(&self, payment: PaymentText<'_>) -> Option<&UnknownPayment> {
        if self.0.is_empty() { None } else { self.0.get(&key_of(payment)) }
    }

    pub(crate) fn has_dismissed(&self, payment: PaymentText<'_>) -> bool {
        self.find(payment).is_some_and(|row| row.is_dismissed)
    }

    /// `None` if no ledger can have had these rows.
    pub(super) fn load(rows: Vec<UnknownPayment>) -> Option<Self> {
        let is_valid = |row: &UnknownPayment| {
            is_payment_id(&row.id) && UnknownCause::from_byte(row.cause).is_some()
        };
        if rows.len() > UNKNOWN_PAYMENTS_MAX || !rows.iter().all(is_valid) {
            return None;
        }
        let with_key = |row: UnknownPayment| ((row.reference().cart().0, row.id.clone()), row);
        Some(Self(rows.into_iter().map(with_key).collect()))
    }
}

impl AppliedLog {
    /// A change replaces the `Arc`, if another thread has it too.
    pub(crate) fn unknown_payments(&self) -> &Arc<UnknownPayments> {
        &self.restore.unknown
    }

    #[cold]
    pub(crate) fn add_unknown(&mut self, payment: PaymentText<'_>, cause: UnknownCause) {
        let list = &mut self.restore.unknown;
        if !self.rules.lists_payments || list.find(payment).is_some() {
            return;
        }
        if list.0.len() == UNKNOWN_PAYMENTS_MAX {
            let dismissed = list.0.iter().filter(|(_, row)| row.is_dismissed);
            let Some((oldest, _)) = dismissed.min_by_key(|(_, row)| row.since_ms) else { return };
            let oldest = oldest.clone();
            Arc::make_mut(list).0.remove(&oldest);
        }
        let row = UnknownPayment {
            reference: transmute!(payment.reference),
            id: payment.id.to_vec(),
            cause: cause as u8,
            since_ms: self.now_ms,
            is_dismissed: false,
        };
        Arc::make_mut(list).0.insert(key_of(payment), row);
    }

    /// Returns whether staff had to decide this payment.
    pub(crate) fn dismiss_unknown(&mut self, payment: PaymentText<'_>) -> bool {
        let list = &mut self.restore.unknown;
        let is_open = list.find(payment).is_some_and(|row| !row.is_dismissed);
        if is_open {
            Arc::make_mut(list).0.entry(key_of(payment)).and_modify(|row| row.is_dismissed = true);
        }
        is_open
    }

    /// Call it when a payment has got its answer.
    #[inline]
    pub(crate) fn remove_unknown(&mut self, payment: PaymentText<'_>) {
        if self.claims().find(payment).is_some() {
            self.claims_mut().remove(payment);
        }
        if self.restore.unknown.find(payment).is_some() {
            Arc::make_mut(&mut self.restore.unknown).0.remove(&key_of(payment));
        }
    }
}
