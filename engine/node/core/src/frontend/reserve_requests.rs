//! Reserve requests in the frontend. Each request is decided from published state. The frontend
//! answers it, sends it to the replica, or defers it until it can be decided.
//!
//! Deliberately not here: the decision about one request (`reserve_decision`), and the queue of
//! the deferred ones (`deferred`).

use sluice_protocol::hold::ReserveForItem;
use sluice_protocol::limits::ATTEMPT_UNMARKED;
use sluice_protocol::request::ReserveItem;
use sluice_protocol::response::LedgerPosition;
use sluice_protocol::text::{BuyerKey, TextFields};
use sluice_protocol::ticket::{Ticket, TicketReserveItem};
use sluice_protocol::{Answer, ProductId, ProductKey};

use super::access::ReserveAttempt;
use super::deferred::DeferredRequest;
use super::pending_frames::{NewFrame, PendingFrame};
use super::reserve_decision::{self, DecisionContext, ReserveDecision};
use super::routing::{RoutedItems, RoutedRequests};
use super::{BUSY_RETRY_MS, Frontend};
use crate::gate::LentTokens;
use crate::ledger::prefetch_batch::PREFETCH_BATCH;
use crate::request::{FrameTexts, ReplicaOperation, ReplicaRequest, ReplyItems, RequestOrigin};
use crate::time::Moment;

/// An item of a frame that reserves units.
pub(super) trait ReserveRequest {
    /// The request, and its ticket if it has one.
    fn parts(&self) -> (&ReserveItem, Option<&Ticket>);

    fn own_hold_ms(&self) -> Option<u32> {
        None
    }
}

impl ReserveRequest for ReserveForItem {
    fn parts(&self) -> (&ReserveItem, Option<&Ticket>) {
        (&self.reserve, self.ticket())
    }

    fn own_hold_ms(&self) -> Option<u32> {
        Some(self.hold_ms())
    }
}

impl ReserveRequest for ReserveItem {
    fn parts(&self) -> (&ReserveItem, Option<&Ticket>) {
        (self, None)
    }
}

impl ReserveRequest for TicketReserveItem {
    fn parts(&self) -> (&ReserveItem, Option<&Ticket>) {
        (&self.reserve, Some(&self.ticket))
    }
}

impl Frontend {
    /// Answers a deferred reserve or adds it to `routed`. Returns `false` if it must wait again.
    pub(super) fn try_reserve(
        &mut self,
        deferred: &mut DeferredRequest,
        routed: &mut RoutedRequests,
        applied: LedgerPosition,
        is_confirmed: bool,
        now: Moment,
    ) -> bool {
        let DeferredRequest { frame, item_index, attempt, ticket, .. } = deferred;
        let texts = self.pending_frames[*frame as usize].texts.clone();
        let TextFields { product: name, keys, .. } = texts.get(*item_index);
        if attempt.has_name {
            attempt.command.product = self.number_of(name);
        }
        let decision = self.decide(attempt, (ticket.as_deref(), keys), applied, is_confirmed, now);
        if matches!(decision, ReserveDecision::Defer) {
            return false;
        }
        if let Some(answer) = routed.route(decision, attempt, *item_index) {
            self.counts.refused += 1;
            self.pending_frames[*frame as usize].set_answer(*item_index, answer);
        }
        true
    }

    /// Decides each reserve request of a frame.
    pub(super) fn submit_reserves(
        &mut self,
        frame: NewFrame,
        items: &[impl ReserveRequest],
        now: Moment,
    ) {
        // This order is necessary: the frame arrives, its ReadIndex is chosen, the last
        // confirmed number is loaded, `applied` is loaded, and then product states are read. So the
        // index in an answer is never lower than that of the ReadIndex that justifies it.
        let read_index = self.published.read_indexes.next_number();
        let is_confirmed = read_index <= self.published.read_indexes.last_confirmed();
        let applied = self.published.applied();
        let term = self.gate.as_ref().map_or(0, |gate| gate.term());
        let serial = self.next_serial();
        let mut frame = PendingFrame::new(frame, serial, items.len());
        frame.buyers = self.buyers_of(items.iter().map(|item| item.parts().0.into()));
        let key = self.pending_frames.vacant_key() as u32;
        let mut routed = RoutedRequests::new(Some(key), applied);
        let texts = frame.texts.clone();
        // The last name of a product, and its number.
        let mut last_name = (&[][..], 0);
        for (item_index, item) in items.iter().enumerate() {
            let item_index = item_index as u16;
            let (reserve, ticket) = item.parts();
            let TextFields { product: name, keys, .. } = texts.get(item_index);
            let mut attempt = reserve_decision::to_attempt(reserve, name, ticket, &self.published);
            attempt.command.hold_ms = item.own_hold_ms();
            if attempt.has_name {
                if name != last_name.0 {
                    last_name = (name, self.number_of(name));
                }
                attempt.command.product = last_name.1;
                frame.set_product(item_index, last_name.1);
            }
            let decision = self.decide(&mut attempt, (ticket, keys), applied, is_confirmed, now);
            if usize::from(item_index) % PREFETCH_BATCH == 0 && items.len() > 1 {
                self.prefetch_after(items, item_index, &texts, decision);
            }
            match decision {
                ReserveDecision::Defer if self.deferred_items < self.limits.deferred_max => {
                    self.counts.deferred += 1;
                    self.defer(DeferredRequest {
                        frame: key,
                        item_index,
                        attempt,
                        ticket: ticket.copied().map(Box::new),
                        basket: None,
                        crowd: Vec::new(),
                        read_index,
                        term,
                        arrival: (applied.index, now.mono_ms),
                    });
                }
                ReserveDecision::Defer => frame.set_answer(item_index, Answer::busy(BUSY_RETRY_MS)),
                decision => {
                    if let Some(answer) = routed.route(decision, &attempt, item_index) {
                        self.counts.refused += 1;
                        frame.set_answer(item_index, answer);
                    }
                }
            }
        }
        if frame.is_complete() {
            return self.reply_frame(frame);
        }
        self.pending_frames.insert(frame);
        self.dispatch(&mut routed, key);
    }

    /// The number of the product that a name finds, or 0. Like the state of a product, it must be
    /// read after the applied index.
    pub(super) fn number_of(&self, name: &[u8]) -> u64 {
        let is_old = |product: &ProductId| {
            let product_gate = self.gate.as_ref().and_then(|gate| gate.product_gate(*product));
            product_gate.is_some_and(|product_gate| product_gate.state.predates_names)
        };
        if let Some(product) = self.published.product_names.pin().get(name) {
            return product.0;
        }
        ProductKey::padded_number(name).filter(is_old).unwrap_or_default().0
    }

    /// Prefetches the bans of later requests, and the bins of tables that they will need if they
    /// have the product and the decision of the current one. Long runs of requests share both.
    #[inline(never)]
    fn prefetch_after(
        &self,
        items: &[impl ReserveRequest],
        item_index: u16,
        texts: &FrameTexts,
        current: ReserveDecision,
    ) {
        let later = &items[usize::from(item_index) + 1..];
        let later = &later[..later.len().min(PREFETCH_BATCH)];
        let with_keys = if texts.get(item_index).keys.is_empty() { 0 } else { later.len() };
        let buyer_keys = (item_index + 1..).take(with_keys).flat_map(|nth| texts.get(nth).keys);
        let later = || later.iter().map(|item| item.parts().0);
        later().for_each(|item| self.published.bans.prefetch(item.user()));
        let Some(tables) = &self.keys else { return };
        if matches!(current, ReserveDecision::Refuse(_)) {
            return tables.prefetch_ids(later().map(|item| item.id().0));
        }
        let (ReserveDecision::Admit, Some((product, product_gate))) =
            (current, &self.last_product_gate)
        else {
            return;
        };
        let unmarked = later().filter(|item| item.attempt == ATTEMPT_UNMARKED);
        tables.prefetch_ids(unmarked.map(|item| item.id().0));
        let holders = later().map(|item| item.user().0).chain(buyer_keys.map(|key| key.number().0));
        match self.last_rules.as_deref() {
            Some(rules) if rules.round != 0 => {
                return tables.prefetch_tallies(rules.round, holders);
            }
            Some(rules) if rules.sale_limit != 0 || rules.key_limit != 0 => {
                tables.prefetch_sale_buyers(rules.sale_id(), holders);
            }
            _ => {}
        }
        let of_product = later().filter(|item| [0, product.0].contains(&item.product().0));
        tables.prefetch_buyers(product_gate.state.slot, of_product.map(|item| item.user().0));
    }

    #[inline]
    fn decide(
        &mut self,
        attempt: &mut ReserveAttempt,
        (ticket, buyer_keys): (Option<&Ticket>, &[BuyerKey]),
        applied: LedgerPosition,
        is_confirmed: bool,
        now: Moment,
    ) -> ReserveDecision {
        if let Some(answer) = attempt.command.invalid_answer(attempt.has_name, applied) {
            return ReserveDecision::Refuse(answer);
        }
        let product = ProductId(attempt.command.product);
        let is_cached = matches!(&self.last_product_gate, Some((last, _)) if *last == product);
        if !is_cached {
            let product_gate = self.gate.as_ref().and_then(|gate| gate.product_gate(product));
            self.last_product_gate = product_gate.map(|product_gate| (product, product_gate));
            self.last_rules = None;
        }
        let product_gate = self.last_product_gate.as_ref().map(|(_, product_gate)| &**product_gate);
        let stripe = usize::from(self.thread);
        let context = DecisionContext {
            published: &self.published,
            keys: self.keys.as_ref().expect("requests are decided while the gate is open"),
            buyer_keys,
            stripe,
            applied,
            is_confirmed,
            now,
        };
        let mut decision = context.decide(product_gate, &mut self.last_rules, attempt, ticket);
        if let ReserveDecision::AsBasket = decision {
            decision =
                self.decide_as_basket(attempt, (ticket, buyer_keys), applied, is_confirmed, now);
        }
        decision
    }

    /// Sends the requests in `routed` to the replica, and prepares `routed` for the requests of
    /// `next_frame`. If all items of the previous frame have answers, also sends its reply.
    pub(super) fn dispatch(&mut self, routed: &mut RoutedRequests, next_frame: u32) {
        let Some(frame) = routed.frame.replace(next_frame) else { return };
        if let Some(batch) = routed.commands.take_batch() {
            self.counts.admitted += batch.len() as u64;
            let tokens = self.basket_scratch.tokens.take_sums();
            self.send_routed(
                frame,
                ReplicaOperation::Commands(batch),
                &mut routed.commands,
                tokens,
            );
        }
        if let Some(batch) = routed.ledger_checks.take_batch() {
            self.counts.sent_to_ledger += batch.len() as u64;
            let operation = ReplicaOperation::CheckThenPropose(batch);
            self.send_routed(frame, operation, &mut routed.ledger_checks, LentTokens::default());
        }
        self.finish_frame(frame as usize);
    }

    /// Sends one message to the replica, and leaves `items` empty.
    fn send_routed(
        &mut self,
        frame: u32,
        operation: ReplicaOperation,
        items: &mut RoutedItems,
        lent_tokens: LentTokens,
    ) {
        let PendingFrame { serial, texts, .. } = &self.pending_frames[frame as usize];
        let request = Box::new(ReplicaRequest {
            origin: RequestOrigin { thread: self.thread, frame, serial: *serial },
            operation,
            texts: texts.clone(),
            item_indexes: std::mem::take(&mut items.item_indexes),
            has_tokens: std::mem::take(&mut items.has_tokens),
            gate: self.gate.clone(),
            lent_tokens,
            verified_ms: items.verified_ms,
            fallback_answers: std::mem::take(&mut items.fallback_answers),
            copy_keys: std::mem::take(&mut items.copy_keys),
            answered_early: Vec::new(),
            rounds: Default::default(),
            reply_items: ReplyItems::default(),
        });
        self.in_flight += 1;
        self.items_in_flight += request.len();
        if self.in_flight > self.limits.requests_in_flight_max {
            self.return_unsent(request);
        } else {
            self.outgoing.push(request);
        }
    }
}
