//! Keeps the offers that nobody can answer: in a pause, and until their events are read.
//!
//! Such an offer is extended whenever less than its time to answer is left. So it has this whole
//! time from the moment at which its winner can answer, and the ledger need not remember when.

use sluice_protocol::ProductId;
use sluice_protocol::limits::{HOLD_AGE_MS_MAX, PRODUCT_DRAWS_MAX};

use super::Purchases;
use crate::state::drops::LedgerDrop;
use crate::vocabulary::settings::{PROLONGED_PORTIONS_PER_ENTRY, UNREAD_OFFER_MS_MAX};

/// A consumer that works reads an offer within this many milliseconds. If an eighth of the time to
/// answer is less, it has only that.
const READING_MS: u64 = 10_000;

/// An extension goes beyond the time to answer, so that the next one need not follow at once. This
/// margin grows with the wait, within these limits.
const MARGIN_MS_MIN: u64 = 1000;
const MARGIN_MS_MAX: u64 = 10 * 60_000;

/// An offer that is unread for this many milliseconds counts for the alert.
const ALERT_MS: u64 = 60_000;

/// No offer has more events before the one that tells the shop.
const EVENTS_BEFORE_OFFER_MAX: u64 = 2 + PRODUCT_DRAWS_MAX as u64;

/// A running offer that its winner cannot answer.
struct StalledOffer {
    head: u32,
    began_ms: u64,
    deadline_ms: u64,
    is_unread: bool,
}

impl Purchases<'_, '_> {
    /// Call it before the commands. A hold that was due at `before_ms` stays expired.
    #[inline(never)]
    pub(crate) fn prolong_offers(&mut self, before_ms: u64) {
        if !self.log.rules().offers_wait || self.log.is_paused() {
            return;
        }
        let now_ms = self.log.now_ms();
        let expired_ms = before_ms.min(self.log.cutoff_ms());
        let mut unread = 0;
        let mut extensions = Vec::new();
        for drop in self.drops.iter().filter(|drop| drop.terms.list().is_some()) {
            for offer in self.stalled_offers(drop).filter(|it| it.deadline_ms > expired_ms) {
                unread += u64::from(offer.is_unread && offer.began_ms + ALERT_MS <= now_ms);
                if extensions.len() < PROLONGED_PORTIONS_PER_ENTRY
                    && let Some(deadline_ms) = self.later_deadline_ms(drop, &offer)
                {
                    extensions.push((offer, deadline_ms));
                }
            }
        }
        self.lists.unread_offers = unread;
        let last_sequence = self.log.sequence() + PROLONGED_PORTIONS_PER_ENTRY as u64;
        for (offer, deadline_ms) in extensions {
            if self.log.sequence() < last_sequence {
                self.checkout().postpone_hold(offer.head, offer.began_ms, deadline_ms);
            }
        }
    }

    /// Takes a new offer out of the queue of its product, so that no check reads other holds.
    pub(super) fn list_among_own_deadlines(&mut self, head: u32) {
        for slot in self.orders.portions_of(head) {
            let portion = *self.orders.get(slot);
            if self.log.rules().offers_wait && portion.own_length_ms().is_none() {
                let length_ms = self.book().length_ms(&portion);
                self.holds().reschedule_hold(slot, portion.time_ms, length_ms);
            }
        }
    }

    fn stalled_offers(&self, drop: &LedgerDrop) -> impl Iterator<Item = StalledOffer> {
        let is_paused = self.sales.existing(drop.sale).pause.is_some();
        drop.offers.keys().flat_map(move |product| {
            let id = ProductId(self.stock.get(*product).id);
            let readers = self.groups.readers_of_offers(id);
            let may_stall = is_paused || readers.may_lack(self.log.sequence());
            let holds = self.deadlines.own_holds(*product).take_while(move |_| may_stall);
            holds.filter_map(move |(deadline_ms, head)| {
                let hold = self.orders.get(head);
                let may_be_unread = readers.may_lack(hold.sequence + EVENTS_BEFORE_OFFER_MAX);
                if !(is_paused || may_be_unread) || !self.is_offer_of(drop, head) {
                    return None;
                }
                let is_unread = self.event_of_offer(head).is_some_and(|it| readers.lack(it));
                let began_ms = deadline_ms.saturating_sub(self.book().length_ms(hold).into());
                let offer = StalledOffer { head, began_ms, deadline_ms, is_unread };
                (is_paused || is_unread).then_some(offer)
            })
        })
    }

    /// The offers of a trial end with it.
    fn is_offer_of(&self, drop: &LedgerDrop, slot: u32) -> bool {
        let round = || self.drops.round(self.limit_check().round_of(slot));
        self.orders.head_of(slot) == slot
            && self.orders.mark_state(slot).awaits_answer
            && round().is_some_and(|it| it.sale == drop.sale && !it.name().is_trial)
    }

    /// The sequence of the event that tells the shop. `None` if the winner has changed the hold.
    fn event_of_offer(&self, head: u32) -> Option<u64> {
        // It follows the events of the portions, and a definition for a catch-up. An offer from
        // before the recording has none, so it also waits for the next event, if there is one.
        let before = self.orders.portions_of(head).len() + usize::from(self.log.is_recording());
        let sequence = (self.orders.get(head).sequence + before as u64).min(self.log.sequence());
        (self.orders.order(head).version() == 1).then_some(sequence)
    }

    fn later_deadline_ms(&self, drop: &LedgerDrop, offer: &StalledOffer) -> Option<u64> {
        let now_ms = self.log.now_ms();
        let answer_ms = u64::from(drop.terms.added.list.answer_ms);
        let age_ms_max = match self.sales.existing(drop.sale).pause {
            Some(_) => HOLD_AGE_MS_MAX.into(),
            None => UNREAD_OFFER_MS_MAX + answer_ms,
        };
        let age_ms = now_ms.saturating_sub(offer.began_ms);
        let margin_ms = (age_ms / 2).max(answer_ms / 8).clamp(MARGIN_MS_MIN, MARGIN_MS_MAX);
        let whole_ms = now_ms.saturating_add(answer_ms);
        let is_short = offer.deadline_ms < whole_ms - READING_MS.min(answer_ms / 8);
        let deadline_ms = whole_ms.saturating_add(margin_ms).min(offer.began_ms + age_ms_max);
        (is_short && deadline_ms > offer.deadline_ms).then_some(deadline_ms)
    }
}
