//! The answers that the replica can give from the ledger, without a log entry.
//!
//! A log entry would first move ledger time to the ledger clock, and expire due holds. A refusal is
//! *certain* if neither can change it. The log decides all other requests.

use sluice_protocol::Answer;
use sluice_protocol::text::TextFields;
use sluice_protocol::ticket::TicketFault;

use crate::borders::Ledger;
use crate::rules::purchases::{ForeseenHold, HoldRequest, foresee_hold};
use crate::views::demand::CartDemand;
use crate::vocabulary::command::CartCommand;
use crate::vocabulary::formats::Rules;
use crate::vocabulary::new_order::NewOrder;
use crate::vocabulary::outcome::{Refusal, ToAnswer};

/// What the replica can say about a cart without a log entry.
#[derive(Debug)]
pub enum CartCheck<'a> {
    /// The answer to all items.
    Answer(Answer),
    /// The answer to a purchase that is held already, and the text of each item's round.
    Held(Answer, Vec<&'a [u8]>),
    /// The demand has the refusals of the items.
    ItemsRefused,
    /// The log decides. The demand has the products that the cart would hold.
    NeedsLog,
}

impl Ledger {
    /// The certain refusal of an order, or that of its first item that fails. `None` if the log has
    /// to decide. `demand` has begun with the items, and `clock_ms` is the ledger clock.
    fn refusal_of_order(
        &self,
        order: &NewOrder<'_>,
        clock_ms: u64,
        demand: &mut CartDemand,
    ) -> Option<Answer> {
        let outlasts_clock = |answer| self.outlasts_clock(answer, order.user, clock_ms);
        let old = self.market().old_portions(order);
        let result = self.market().assess_order(order, &old, &Rules::LATEST, demand);
        // The log answers this first, and does not store the answer.
        self.limit_check().check_secret(order.keys).ok()?;
        if let Err(whole) = result {
            return outlasts_clock(whole).then(|| whole.to_answer(self.position()));
        }
        if !demand.keys.is_empty() && self.limit_check().renews_until(demand, clock_ms) {
            return None;
        }
        if demand.refusals().any(Refusal::depends_on_holds) && self.has_due_holds() {
            return None;
        }
        if !demand.refusals().all(outlasts_clock) {
            return None;
        }
        demand.first_failure().map(|(_, refusal)| refusal.to_answer(self.position()))
    }

    /// Whether a refusal that is true at ledger time is still true at the ledger clock.
    pub(crate) fn outlasts_clock(&self, refusal: Refusal, user: u64, clock_ms: u64) -> bool {
        match refusal {
            Refusal::Banned { terms, key: Some(_) } => !(1..=clock_ms).contains(&terms.until_ms),
            Refusal::Banned { key: None, .. } => {
                self.limits.bans().in_force(user, clock_ms).is_some()
            }
            Refusal::NotOpen { opens_ms } => clock_ms < opens_ms,
            // The ticket may have expired only by the ledger clock, and not yet by ledger time.
            Refusal::BadTicket { fault } => fault != TicketFault::Expired,
            _ => true,
        }
    }

    /// Checks a cart whose fields are valid. `clock_ms` is the ledger clock.
    pub fn check_cart(
        &self,
        items: &[CartCommand],
        texts: &[TextFields<'_>],
        clock_ms: u64,
        demand: &mut CartDemand,
    ) -> CartCheck<'_> {
        let at = self.position();
        let request = HoldRequest::decode(items, texts).expect("the request was checked");
        demand.begin(std::iter::empty());
        if !items[0].is_hold() {
            return CartCheck::NeedsLog;
        }
        match foresee_hold(&request, self.market(), self.book(), demand) {
            ForeseenHold::Answer(outcome) => CartCheck::Answer(outcome.to_answer(at)),
            ForeseenHold::Held(outcome, rounds) => CartCheck::Held(outcome.to_answer(at), rounds),
            ForeseenHold::Refused(refusal) => CartCheck::Answer(refusal.to_answer(at)),
            ForeseenHold::RefusedByList(refusal) => {
                let may_pass = refusal.is_limit()
                    && (self.has_due_holds() || self.limit_check().renews_until(demand, clock_ms));
                if may_pass || !self.outlasts_clock(refusal, request.user, clock_ms) {
                    return CartCheck::NeedsLog;
                }
                CartCheck::Answer(refusal.to_answer(at))
            }
            ForeseenHold::Changes => CartCheck::NeedsLog,
            ForeseenHold::TakesUnits(order) => {
                let refusal = self.refusal_of_order(&order, clock_ms, demand);
                demand.forget_cart();
                let of_item = demand.first_failure().map(|(_, first)| first.to_answer(at));
                match refusal {
                    None => CartCheck::NeedsLog,
                    Some(_) if of_item == refusal => CartCheck::ItemsRefused,
                    Some(whole) => CartCheck::Answer(whole),
                }
            }
        }
    }
}
