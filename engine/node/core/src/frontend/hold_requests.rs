//! Frames of holds. Each hold is a run of items, and no part of it goes to the replica without the
//! others. The frontend answers it, sends it to the replica, or defers it until it can be decided.
//!
//! Deliberately not here: the decision about one hold (`hold_decision`), and the queue of the
//! deferred ones (`deferred`).

use sluice_protocol::basket::split_run;
use sluice_protocol::cart::CartItem;
use sluice_protocol::request::ReserveItem;
use sluice_protocol::response::LedgerPosition;
use sluice_protocol::ticket::Ticket;
use sluice_protocol::{Answer, ProductId, ProductKey, Status};

use super::access::DecisionContext;
use super::crowds::CrowdCart;
use super::deferred::{FrameArrival, WaitingHolds};
use super::hold_attempt::{HoldAttempt, to_command};
use super::hold_decision::{HoldDecider, HoldDecision};
use super::pending_frames::{NewFrame, PendingFrame};
use super::routing::RoutedHolds;
use super::{BUSY_RETRY_MS, Frontend};
use crate::ledger::command::CartCommand;
use crate::published::ItemBuyer;
use crate::request::FrameTexts;
use crate::time::Moment;

const PREFETCHED_TICKETS: u16 = 32;

impl Frontend {
    /// Decides each hold of a frame. `parts` gives the line and the ticket of an item.
    pub(super) fn submit_holds<Item>(
        &mut self,
        frame: NewFrame,
        items: &[Item],
        parts: impl Fn(&Item) -> (&CartItem, Option<&Ticket>),
        now: Moment,
    ) {
        let texts = frame.texts.clone();
        let mut arrival = self.begin_frame(frame, items.iter().map(|it| &parts(it).0.reserve), now);
        let FrameArrival { frame: key, applied, is_confirmed, .. } = arrival;
        let mut routed = RoutedHolds::new(Some(key), applied);
        let commands: Vec<_> = items.iter().map(|item| to_command(parts(item).0)).collect();
        let mut end = 0;
        while end < commands.len() {
            let start = end;
            let item_index = start as u16;
            let (len, ordered) = check_run(&commands, start, &texts, applied);
            end += len;
            let ordered = match ordered {
                Ok(ordered) => ordered,
                Err(invalid) => {
                    self.pending_frames[key as usize].set_answers(item_index, len, invalid);
                    continue;
                }
            };
            let (first, ticket) = parts(&items[start]);
            if ticket.is_some() && item_index % PREFETCHED_TICKETS == 1 {
                let next = items[start..].iter().take(PREFETCHED_TICKETS.into());
                self.hold_scratch.prefetch_tickets(next.filter_map(|it| parts(it).1));
            }
            let may_share = len == 1 && items.len() > 1;
            if may_share && !self.shared_refusals.is_empty() {
                let ids = items[start..].iter().map(|it| parts(it).0.reserve.id().0);
                self.prefetch_crowd(&mut arrival, item_index, ids);
                let cart = CrowdCart::new(item_index, first, ticket);
                if self.join_crowd(&mut arrival, cart, texts.get(item_index)) {
                    continue;
                }
            }
            for later in items[end..].iter().take(len) {
                self.prefetch_buyer(&parts(later).0.reserve);
            }
            // The other items only carry a ticket.
            let done = Answer::status_only(applied, Status::Done);
            let frame = &mut self.pending_frames[key as usize];
            frame.set_answers(item_index + ordered.len() as u16, len - ordered.len(), done);

            let mut hold = self.hold_scratch.empty_attempt();
            hold.begin(first, ordered, (&texts, item_index), &self.published);
            hold.tickets.extend(items[start..end].iter().filter_map(|item| parts(item).1));
            hold.only_item = may_share.then_some(*first);
            let undecided = self.try_hold((key, item_index), hold, &mut routed, is_confirmed, now);
            if let Some(hold) = undecided {
                self.defer_if_possible(item_index, hold, &arrival);
            }
        }
        self.defer_crowd(arrival);
        self.dispatch(&mut routed, key);
    }

    /// Answers a hold or adds it to `routed`. Returns it if it must wait.
    pub(super) fn try_hold(
        &mut self,
        (frame, first): (u32, u16),
        mut hold: Box<HoldAttempt>,
        routed: &mut RoutedHolds,
        is_confirmed: bool,
        now: Moment,
    ) -> Option<Box<HoldAttempt>> {
        let frame = frame as usize;
        // With a fresh index, the state of a product is rarely newer.
        let applied = self.published.applied();
        if !is_confirmed && hold.unconfirmed_at == Some(applied.index) {
            return Some(hold);
        }
        let texts = self.pending_frames[frame].texts.clone();
        for (nth, command) in (first..).zip(&mut hold.commands) {
            if let name @ [_, ..] = texts.get(nth).product {
                command.item.reserve.product = self.number_of(name);
                self.pending_frames[frame].set_product(nth, command.item.reserve.product);
            }
        }
        let context = DecisionContext {
            published: &self.published,
            keys: self.keys.as_ref().expect("requests are decided while the gate is open"),
            buyer_keys: texts.get(first).keys,
            stripe: usize::from(self.thread),
            applied,
            is_confirmed,
            now,
        };
        let gate = self.gate.as_deref().expect("requests are decided while the gate is open");
        let decider = HoldDecider { context, scratch: &mut self.hold_scratch, hold: &mut hold };
        match decider.decide(gate) {
            HoldDecision::Propose => routed.commands.add(&hold, first),
            HoldDecision::CheckLedger => routed.ledger_checks.add(&hold, first),
            HoldDecision::Defer => {
                if !is_confirmed && hold.unconfirmed_at == Some(applied.index) {
                    self.share_refusal(&hold, texts.get(first), applied, None);
                }
                return Some(hold);
            }
            HoldDecision::Refuse(whole) => {
                if let [answer] = self.hold_scratch.refusals[..] {
                    self.share_refusal(&hold, texts.get(first), applied, Some(answer));
                }
                self.counts.refused += hold.commands.len() as u64;
                for nth in 0..hold.commands.len() {
                    let answer = self.hold_scratch.refusals.get(nth).copied().unwrap_or(whole);
                    self.pending_frames[frame].set_answer(first + nth as u16, answer);
                }
            }
        }
        let asking = (first..).zip(&hold.commands).filter(|(_, it)| it.terms.asks_deal());
        self.pending_frames[frame].deals.extend(asking.map(|(nth, _)| nth));
        self.hold_scratch.recycle(hold);
        None
    }

    #[inline]
    fn begin_frame<'a>(
        &mut self,
        frame: NewFrame,
        items: impl ExactSizeIterator<Item = &'a ReserveItem>,
        now: Moment,
    ) -> FrameArrival {
        // This order is necessary: the frame arrives, its ReadIndex is chosen, the last
        // confirmed number is loaded, `applied` is loaded, and then product states are read. So the
        // index in an answer is never lower than that of the ReadIndex that justifies it.
        let read_index = self.published.read_indexes.next_number();
        let is_confirmed = read_index <= self.published.read_indexes.last_confirmed();
        let applied = self.published.applied();
        self.shared_refusals.begin_pass(applied);
        let term = self.gate.as_ref().map_or(0, |gate| gate.term());
        let serial = self.next_serial();
        let mut frame = PendingFrame::new(frame, serial, items.len());
        frame.buyers = self.buyers_of(items.map(ItemBuyer::from));
        let frame = self.pending_frames.insert(frame) as u32;
        FrameArrival {
            frame,
            read_index,
            term,
            is_confirmed,
            applied,
            now,
            crowd: Vec::new(),
            prefetched: 0,
        }
    }

    /// Answers a new hold with `Busy` if too many wait already.
    #[inline]
    fn defer_if_possible(&mut self, first: u16, hold: Box<HoldAttempt>, arrival: &FrameArrival) {
        let len = hold.commands.len();
        if self.deferred_items + arrival.crowd.len() < self.limits.deferred_max {
            self.counts.deferred += len as u64;
            self.defer(arrival.request(WaitingHolds::Alone { first, hold }));
        } else {
            let busy = Answer::busy(BUSY_RETRY_MS);
            self.pending_frames[arrival.frame as usize].set_answers(first, len, busy);
        }
    }

    /// The number of the product that a name finds, or 0. Like the state of a product, it must be
    /// read after the applied index.
    fn number_of(&self, name: &[u8]) -> u64 {
        let is_old = |product: &ProductId| {
            let product_gate = self.gate.as_ref().and_then(|gate| gate.product_gate(*product));
            product_gate.is_some_and(|product_gate| product_gate.state.predates_names)
        };
        if let Some(product) = self.published.product_names.pin().get(name) {
            return product.0;
        }
        ProductKey::padded_number(name).filter(is_old).unwrap_or_default().0
    }

    #[inline]
    fn prefetch_buyer(&self, later: &ReserveItem) {
        self.published.bans.prefetch(later.user());
        let Some(keys) = &self.keys else { return };
        // Long runs of holds have the same round and the same decision.
        if let Some(last) = self.hold_scratch.demand.products.first() {
            keys.prefetch_ids(std::iter::once(later.id().0));
            if last.round != 0 && last.refusal.is_none() {
                keys.prefetch_tallies(last.round, std::iter::once(later.user().0));
            }
        }
        if let Some(slot) = self.hold_scratch.products.slot_of(later.product().0) {
            keys.prefetch_buyers(slot, std::iter::once(later.user().0));
        }
    }
}

/// Returns the number of items in the run from `start` on, and its commands without those at its
/// end that only carry a ticket. An error is the answer to all its items.
#[inline]
fn check_run<'a>(
    commands: &'a [CartCommand],
    start: usize,
    texts: &FrameTexts,
    at: LedgerPosition,
) -> (usize, Result<&'a [CartCommand], Answer>) {
    let run = match split_run(&commands[start..], at, CartCommand::shared) {
        Ok((run, _)) => run,
        Err(invalid) => return (commands.len() - start, Err(invalid)),
    };
    let mut ordered = run;
    while let [_, .., last] = ordered
        && (last.item.reserve.product, last.item.reserve.quantity) == (0, 0)
        && texts.get(start + ordered.len() - 1).product.is_empty()
    {
        ordered = &ordered[..ordered.len() - 1];
    }
    let checked = CartCommand::check_fields(ordered, |nth| texts.get(start + nth), at);
    (run.len(), checked.map(|()| ordered))
}
