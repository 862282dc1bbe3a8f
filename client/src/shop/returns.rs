//! Takes back units that a payment has bought.

use super::refusal::rejection;
use super::{Shop, ShopRefusal};
use crate::{Error, ProductKey, Reference, ReservationKey, Return, ReturnOutcome};

/// What comes back. Pass it to [`Shop::take_back`].
#[derive(Clone, Debug, PartialEq, Eq)]
#[must_use = "a return does nothing until a shop sends it"]
pub struct TakeBack {
    request: Return,
    names_items: bool,
    failed_payment: Option<String>,
}

/// The result of [`Shop::take_back`].
#[derive(Clone, Debug, PartialEq, Eq)]
#[must_use = "the return may have been refused"]
#[non_exhaustive]
pub enum TakeBackResult {
    /// The units have come back.
    #[non_exhaustive]
    TakenBack {
        /// Whether an earlier call has taken them back.
        repeated: bool,
    },
    /// Nothing has changed.
    Refused(ShopRefusal),
}

impl TakeBack {
    /// All that is left of the order that this reference has bought.
    pub fn all(reference: Reference) -> Self {
        Self { request: Return::of_purchase(reference), names_items: false, failed_payment: None }
    }

    /// These products with their quantities. The id names this return, so that it counts once.
    pub fn items(
        reference: Reference,
        id: impl Into<ReservationKey>,
        items: impl IntoIterator<Item = (impl Into<ProductKey>, u32)>,
    ) -> Self {
        Self {
            request: Return::of_purchase(reference).with_id(id).items(items),
            names_items: true,
            failed_payment: None,
        }
    }

    /// All that a payment has bought, because it has failed after `Sold`. This payment never sells
    /// again, and the buyer can hold the same cart anew. Every node needs version 0.1.3.
    pub fn failed_payment(reference: Reference, payment: &str) -> Self {
        Self { failed_payment: Some(payment.to_owned()), ..Self::all(reference) }
    }

    /// Takes the units back only if this payment has bought them. Name the payment whenever its
    /// refund is the cause, because the provider also reports the refund of a second payment.
    pub fn payment(self, payment: &str) -> Self {
        Self { request: self.request.for_payment(Some(payment)), ..self }
    }

    /// Replaces the id, which is `return:` and the reference for [`Self::all`]. The id of a failed
    /// payment stays.
    pub fn with_id(self, id: impl Into<ReservationKey>) -> Self {
        Self { request: self.request.with_id(id), ..self }
    }

    /// Removes the units from the stock, instead of selling them again.
    pub fn write_off(self, writes_off: bool) -> Self {
        Self { request: self.request.write_off(writes_off), ..self }
    }

    /// Lets the units still count towards the limits of their buyer.
    pub fn keep_limit(self, keeps_limit: bool) -> Self {
        Self { request: self.request.keep_limit(keeps_limit), ..self }
    }
}

impl From<Reference> for TakeBack {
    fn from(reference: Reference) -> Self {
        Self::all(reference)
    }
}

impl Shop {
    /// Takes sold units back. A [`Reference`] stands for all that are left. It needs the role
    /// `returns`.
    pub async fn take_back(&self, units: impl Into<TakeBack>) -> Result<TakeBackResult, Error> {
        let TakeBack { request, names_items, failed_payment } = units.into();
        let request = request.for_failed_payment(failed_payment.as_deref());
        // The request would take all units back.
        if names_items && request.items.is_empty() {
            let allowed = "1 to 100 items";
            return Err(Error::InvalidSetting { setting: "items", got: "0".to_owned(), allowed });
        }
        let result = match self.client.return_units(&request).await {
            // The same call has the same id.
            Err(Error::Unresolved { .. }) => return Err(Error::Unanswered),
            result => result?,
        };
        Ok(match result.outcome {
            ReturnOutcome::Done { .. } => TakeBackResult::TakenBack { repeated: false },
            ReturnOutcome::Repeated { .. } => TakeBackResult::TakenBack { repeated: true },
            ReturnOutcome::NotSold { .. }
            | ReturnOutcome::UnknownReservation { .. }
            | ReturnOutcome::Sealed { .. }
            | ReturnOutcome::Retired { .. }
            | ReturnOutcome::UnknownProduct { .. }
            | ReturnOutcome::RefusedEarlier { .. }
            | ReturnOutcome::IdConflict { .. }
            | ReturnOutcome::Tombstone { .. } => {
                TakeBackResult::Refused(ShopRefusal::new(result.report())?)
            }
            ReturnOutcome::Unverifiable { .. }
            | ReturnOutcome::Folded { .. }
            | ReturnOutcome::Invalid(_) => return Err(rejection(&result.report())),
            _ => return Err(Error::Unanswered),
        })
    }
}
