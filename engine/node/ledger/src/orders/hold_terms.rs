//! How long the portions of a basket or a change are held, and whether they can be confirmed late.

use crate::OrderCheck;
use crate::catalogue::product::LedgerProduct;
use crate::command::BasketCommand;
use crate::demand::{BasketDemand, ProductDemand};
use crate::outcome::Refusal;

/// What all new portions of an order have in common.
#[derive(Clone, Copy)]
pub(crate) struct HoldTerms {
    pub(super) length_ms: u32,
    pub(super) deadline_ms: u64,
    pub(super) allows_late_confirm: bool,
    /// For a hold with a reference, the key of its cart and its number there.
    pub(super) purchase: Option<(u128, u16)>,
}

impl HoldTerms {
    pub(crate) fn lasting(self, now_ms: u64, length_ms: u32) -> Self {
        Self { length_ms, deadline_ms: now_ms.saturating_add(length_ms.into()), ..self }
    }

    pub(crate) fn of_purchase(self, cart: u128, number: u16) -> Self {
        Self { purchase: Some((cart, number)), ..self }
    }
}

impl<'p> OrderCheck<'p> {
    /// A new basket has the strictest terms of its ordered products. Refuses if it
    /// names a hold time that one of them does not allow.
    pub(crate) fn new_hold_terms(
        &self,
        first: &BasketCommand,
        demand: &BasketDemand,
    ) -> Result<HoldTerms, Refusal> {
        let ordered = demand.ordered().iter();
        let length_ms = match first.own_hold_ms() {
            Some(own_ms) => {
                let strictest =
                    ordered.min_by_key(|it| self.product_of(it).hold_age_ms_max(it.round));
                let strictest = strictest.expect("a basket has an item");
                self.stock.check_hold_time(strictest.known_slot(), strictest.round, own_ms)?;
                own_ms
            }
            None => {
                let hold_times =
                    ordered.map(|wanted| self.product_of(wanted).hold_ms_in(wanted.round));
                hold_times.min().expect("a basket has an item")
            }
        };
        Ok(HoldTerms {
            length_ms,
            deadline_ms: self.log.at_ms().saturating_add(length_ms.into()),
            allows_late_confirm: self.allows_late_confirm(demand),
            purchase: None,
        })
    }

    /// A change keeps the times of its hold, unless more time is left than a growing product ever
    /// allows. Otherwise a long hold of one product would keep any other as long. The hold then
    /// ends when a new one of that product would.
    pub(super) fn changed_hold_terms(
        &self,
        head: u32,
        demand: &BasketDemand,
    ) -> Result<HoldTerms, Refusal> {
        let head = self.orders.get(head);
        let kept = HoldTerms {
            length_ms: self.book().length_ms(head),
            deadline_ms: head.time_ms,
            allows_late_confirm: self.allows_late_confirm(demand),
            purchase: None,
        };
        let left_ms = kept.deadline_ms.saturating_sub(self.log.at_ms());
        let left_ms = left_ms.clamp(1, kept.length_ms.into()) as u32;
        let growing = demand.ordered().iter().filter(|wanted| wanted.growth() > 0);
        let mut too_short =
            growing.filter(|it| self.product_of(it).hold_age_ms_max(it.round) < left_ms);
        let Some(first) = too_short.next() else { return Ok(kept) };
        if !self.log.rules().shortening_changes {
            self.stock.check_hold_time(first.known_slot(), first.round, left_ms)?;
        }
        let hold_time = |wanted: &ProductDemand| self.product_of(wanted).hold_ms_in(wanted.round);
        let hold_ms = too_short.map(hold_time).fold(hold_time(first), u32::min);
        Ok(HoldTerms {
            length_ms: kept.length_ms - left_ms + hold_ms,
            deadline_ms: self.log.at_ms() + u64::from(hold_ms),
            ..kept
        })
    }

    fn allows_late_confirm(&self, demand: &BasketDemand) -> bool {
        demand.ordered().iter().all(|wanted| self.limit_check().allows_late_confirm_of(wanted))
    }

    fn product_of(self, wanted: &ProductDemand) -> &'p LedgerProduct {
        self.stock.get(wanted.known_slot())
    }
}
