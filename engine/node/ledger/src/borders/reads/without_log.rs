//! The answers that the replica can give from the ledger, without a log entry.
//!
//! A log entry would first move ledger time to the ledger clock, and expire due holds. A refusal is
//! *certain* if neither can change it. The log decides all other requests.

use sluice_protocol::Answer;
use sluice_protocol::text::{BuyerKey, TextFields};
use sluice_protocol::ticket::TicketFault;

use crate::borders::Ledger;
use crate::rules::admission::Promises;
use crate::rules::purchases::{ForeseenHold, HoldRequest, foresee_hold};
use crate::views::demand::BasketDemand;
use crate::vocabulary::command::{BasketCommand, CartCommand, ReserveCommand, texts_of};
use crate::vocabulary::formats::Rules;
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
    /// The certain refusal of a reserve whose lookup is `Unused`. `None` if the log has to decide.
    /// `clock_ms` is the ledger clock, and `demand` is memory for a product that is compound.
    pub fn refusal_of_reserve(
        &self,
        command: &ReserveCommand,
        keys: &[BuyerKey],
        clock_ms: u64,
        demand: &mut BasketDemand,
    ) -> Option<Answer> {
        let Some(slot) = self.stock.find(command.product) else {
            return Some(Refusal::UnknownProduct.to_answer(self.position()));
        };
        let product = self.stock.get(slot);
        if product.is_compound() || !keys.is_empty() {
            return self.refusal_of_basket(&[(*command).into()], keys, clock_ms, demand);
        }
        let refusal = self.market().check_reserve(command, slot, Promises::Checked).err()?;
        if refusal.depends_on_holds()
            && !self.shelf().state_of(product).has_no_due_holds(self.log.now_ms())
        {
            return None;
        }
        self.outlasts_clock(refusal, command.user, clock_ms)
            .then(|| refusal.to_answer(self.position()))
    }

    /// Like [`Self::refusal_of_reserve`], for a basket or a change, whose `demand` it fills. The
    /// answer is the refusal of the whole basket, or that of the first item that fails.
    pub fn refusal_of_basket(
        &self,
        items: &[BasketCommand],
        keys: &[BuyerKey],
        clock_ms: u64,
        demand: &mut BasketDemand,
    ) -> Option<Answer> {
        let outlasts_clock = |answer| self.outlasts_clock(answer, items[0].reserve.user, clock_ms);
        let old = self.market().old_portions(&items[0]);
        let result = self.market().assess_basket((items, keys), &old, &Rules::LATEST, demand);
        // The log answers this first, and does not store the answer.
        self.limit_check().check_secret(keys).ok()?;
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
        demand: &mut BasketDemand,
    ) -> CartCheck<'_> {
        let at = self.position();
        let request = HoldRequest::decode(items, texts).expect("the request was checked");
        demand.begin(std::iter::empty());
        let mut basket = Vec::new();
        match foresee_hold(&request, self.market(), self.book(), &mut basket, demand) {
            ForeseenHold::Answer(outcome) => CartCheck::Answer(outcome.to_answer(at)),
            ForeseenHold::Held(outcome, rounds) => CartCheck::Held(outcome.to_answer(at), rounds),
            ForeseenHold::Refused(refusal) => CartCheck::Answer(refusal.to_answer(at)),
            ForeseenHold::RefusedByList(refusal) => {
                let may_pass = refusal.is_limit()
                    && (self.has_due_holds() || self.limit_check().renews_until(demand, clock_ms));
                if may_pass || !self.outlasts_clock(refusal, items[0].item.reserve.user, clock_ms) {
                    return CartCheck::NeedsLog;
                }
                CartCheck::Answer(refusal.to_answer(at))
            }
            ForeseenHold::Changes => CartCheck::NeedsLog,
            ForeseenHold::TakesUnits => {
                let refusal =
                    self.refusal_of_basket(&basket, texts_of(texts, 0).keys, clock_ms, demand);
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
