//! The ledger at the applied index, and its publication for the net threads.

use std::sync::Arc;

use raft::prelude::{Entry, EntryType};
use sluice_protocol::event::{EventKind, EventRecord};
use sluice_protocol::text::TextList;
use sluice_protocol::{Answer, ProductId, UserId};

use super::log::to_disk;
use super::publisher::{self, EffectCollector, Publisher};
use super::unpaid_holds::UnpaidHolds;
use crate::gate::{Gate, PublishedSale};
use crate::ledger::command::CommandBatch;
use crate::ledger::{Image, Ledger};
use crate::published::{AppliedEntry, PublishedState};
use crate::request::{ReplicaOperation, ReplicaRequest, ReplyItems};
use crate::stream::EventLogStep;

/// Events are published early once their texts have this many bytes, because small entries about
/// large orders could otherwise exceed the offsets of a block.
const BLOCK_TEXT_BYTES_MAX: usize = 16 << 20;

/// What one applied entry has changed. The replica uses it to decide whether a digest is due.
#[derive(Debug)]
pub(super) struct EntryChange {
    /// The ledger time before the entry.
    pub(super) previous_ms: u64,
    /// Whether the entry has changed more than the ledger time.
    pub(super) has_changed: bool,
}

/// Applies committed entries to the ledger, and publishes the result for the net threads.
///
/// For each entry, the replica calls [`Self::apply`] and then [`Self::answer_requests`]. After the
/// last entry of a `Ready` (a batch of work from raft-rs), it calls [`Self::publish`] and
/// [`Self::publish_events`]. The published state is never newer than the ledger, and is older only
/// while the replica handles a `Ready`.
#[derive(Debug)]
pub(super) struct AppliedLedger {
    ledger: Ledger,
    publisher: Publisher,
    unpaid_holds: UnpaidHolds,
    /// The answers of the last entry. This buffer and the next one are reused, to avoid
    /// allocations. Both are empty between two entries.
    answers: Vec<Answer>,
    /// The changes of free units in the last entry, for which the gate gains or loses tokens.
    credits: Vec<(ProductId, i64)>,
    /// The texts of these answers: the ids of settled orders, and the rounds of held items.
    answer_texts: TextList,
    /// Events of applied entries that are not published yet.
    events: Vec<EventRecord>,
    event_texts: TextList,
    /// The users whose ban has changed and is not published yet.
    ban_changes: Vec<UserId>,
}

impl AppliedLedger {
    /// Publishes a recovered ledger.
    pub(super) fn new(mut ledger: Ledger, published: Arc<PublishedState>, stripes: usize) -> Self {
        ledger.set_lookup_index(published.has_lookup_index);
        published.recent_entries.reset(ledger.index());
        let unpaid_holds = UnpaidHolds::of(&ledger, published.hash_key());
        let publisher = Publisher::new(published, stripes, &mut ledger);
        Self {
            ledger,
            publisher,
            unpaid_holds,
            answers: Vec::new(),
            credits: Vec::new(),
            answer_texts: TextList::new(),
            events: Vec::new(),
            event_texts: TextList::new(),
            ban_changes: Vec::new(),
        }
    }

    pub(super) fn ledger(&self) -> &Ledger {
        &self.ledger
    }

    pub(super) fn unpaid_holds(&self) -> &UnpaidHolds {
        &self.unpaid_holds
    }

    pub(super) fn published(&self) -> &Arc<PublishedState> {
        self.publisher.published()
    }

    /// The sale of a product, as the net threads see it.
    pub(super) fn published_sale(
        &self,
        product: ProductId,
        asks_deal: bool,
    ) -> Option<&PublishedSale> {
        if asks_deal && let Some(deal) = self.ledger.separate_deal(product) {
            return self.publisher.sale(deal.sale.id);
        }
        self.publisher.sale(self.ledger.sale_of(product)?.id)
    }

    /// Returns an image of the ledger.
    pub(super) fn freeze(&mut self) -> Image {
        self.ledger.freeze()
    }

    /// Replaces the ledger with that of a snapshot, publishes it, and shuts the gate.
    pub(super) fn replace(&mut self, ledger: Ledger) -> EventLogStep {
        debug_assert!(self.events.is_empty(), "all events of earlier entries are published");
        self.ledger = ledger;
        self.ledger.set_lookup_index(self.published().has_lookup_index);
        self.published().recent_entries.reset(self.ledger.index());
        self.unpaid_holds = UnpaidHolds::of(&self.ledger, self.published().hash_key());
        self.publisher.replace(&mut self.ledger);
        EventLogStep::Reset(self.ledger.sequence() + 1)
    }

    /// Applies a committed entry. `gate` is the gate of this node, if it is open: units that become
    /// free return to it as tokens.
    pub(super) fn apply(&mut self, entry: &Entry, gate: Option<&Arc<Gate>>) -> EntryChange {
        // A change of the membership has no commands for the ledger. The ledger only updates its
        // index.
        let is_membership_change = entry.get_entry_type() != EntryType::EntryNormal;
        let data: &[u8] = if is_membership_change { &[] } else { &entry.data };
        debug_assert!(self.answers.is_empty(), "the requests of the last entry are answered");
        let first_event = self.events.len();
        let mut disclosed = Vec::new();
        let mut collector = EffectCollector {
            published: self.publisher.published(),
            answers: &mut self.answers,
            answer_texts: &mut self.answer_texts,
            credits: &mut self.credits,
            events: &mut self.events,
            event_texts: &mut self.event_texts,
            unpaid_holds: &mut self.unpaid_holds,
            last_event: None,
            ban_changes: &mut self.ban_changes,
            disclosed: &mut disclosed,
        };
        let previous_ms = self.ledger.now_ms();
        let previous_sequence = self.ledger.sequence();
        let was_paused = self.ledger.is_paused();
        let applied = self
            .ledger
            .apply(entry.index, entry.term, data, &mut collector)
            .expect("entries from peers and from the disk were checked before");
        // A catch-up adds and ends holds without events.
        if was_paused && !self.ledger.is_paused() {
            self.unpaid_holds = UnpaidHolds::of(&self.ledger, self.published().hash_key());
        }
        if self.published().recent_entries.is_on() {
            self.published().recent_entries.push(AppliedEntry {
                entry: to_disk(entry),
                sequence: self.ledger.sequence(),
                time_ms: self.ledger.now_ms(),
                disclosed,
            });
        }
        if let Some(gate) = gate {
            self.publisher.credit(gate, &self.ledger, &mut self.credits);
            if self.ledger.has_turns() {
                self.watch_orders(first_event);
            }
        }
        self.credits.clear();
        let has_changed = applied.commands > 0 || self.ledger.sequence() != previous_sequence;
        EntryChange { previous_ms, has_changed }
    }

    /// The net threads must learn whether the cart of a turn is paid. A new hold shows by itself.
    fn watch_orders(&mut self, first_event: usize) {
        for (nth, record) in self.events.iter().enumerate().skip(first_event) {
            if record.kind_bit() & (EventKind::Reserved.bit() | EventKind::Joined.bit()) == 0
                && let Some(event) = record.event()
            {
                let texts = self.event_texts.get(nth);
                let order = texts.link().map(|(link, name)| (link.order(), name));
                let (id, name) = order.unwrap_or((event.id, texts.id));
                self.ledger.watch_order(id, name);
            }
        }
    }

    /// Distributes the answers of the last entry to its requests, in the order in which they were
    /// put into the entry. If no request waits for the entry, the answers are dropped.
    pub(super) fn answer_requests(
        &mut self,
        requests: Vec<Box<ReplicaRequest>>,
        gate: Option<&Arc<Gate>>,
        completed: &mut Vec<Box<ReplicaRequest>>,
    ) {
        let texts = take_texts(&mut self.answer_texts);
        let mut start = 0;
        for mut request in requests {
            let own = start..start + request.len();
            start = own.end;
            let answers = self.answers.get(own.clone()).expect("each command has an answer");
            publisher::reconcile_tokens(&mut request, answers, gate);
            self.explain_limits(&mut request, answers);
            request.reply_items = match request.operation {
                // Such a request is always a whole frame, so its rows are the reply.
                ReplicaOperation::Commands(CommandBatch::Settle(_)) => {
                    ReplyItems::with_texts(answers, own.map(|nth| texts.get(nth)).collect())
                }
                ReplicaOperation::Commands(CommandBatch::Cart(_)) if !texts.is_empty() => {
                    request.rounds.merge(texts.spread(own.start, &request.item_indexes));
                    ReplyItems::Answers(answers.to_vec())
                }
                _ => ReplyItems::Answers(answers.to_vec()),
            };
            completed.push(request);
        }
        self.answers.clear();
    }

    /// Names the holds that are in the way of the carts which the log has refused.
    fn explain_limits(&self, request: &mut ReplicaRequest, answers: &[Answer]) {
        let ReplicaOperation::Commands(CommandBatch::Cart(commands)) = &request.operation else {
            return;
        };
        let mut texts = TextList::new();
        let mut start = 0;
        while let Some(first) = commands.get(start) {
            let own = start..commands.len().min(start + usize::from(first.item.item_count.max(1)));
            let found = self.unpaid_holds.explain(
                &self.ledger,
                &commands[own.clone()],
                &answers[own.clone()],
            );
            texts.set(request.item_indexes[start].into(), found);
            start = own.end;
        }
        request.rounds.merge(texts);
    }

    /// Publishes the changed bans and product states, and the applied index.
    pub(super) fn publish(&mut self, gate: Option<&Arc<Gate>>) {
        self.publisher.publish_bans(&self.ledger, &mut self.ban_changes);
        self.publisher.publish_changes(&mut self.ledger, gate);
    }

    #[inline]
    pub(super) fn has_outdated(&self) -> bool {
        self.publisher.has_outdated()
    }

    pub(super) fn publish_part(&mut self) {
        self.publisher.publish_part(&self.ledger);
    }

    /// Lets a product and its components pass the other outdated ones.
    pub(super) fn publish_now(&mut self, product: ProductId) {
        let ledger = &self.ledger;
        let all = ledger.components_of(product).map(|(part, _)| part).chain([product]);
        self.publisher.publish_outdated(all.filter_map(|it| ledger.product_slot(it)), ledger);
    }

    pub(super) fn has_full_event_block(&self) -> bool {
        self.event_texts.byte_len() >= BLOCK_TEXT_BYTES_MAX
    }

    /// Publishes the events of the entries since the last call. Returns them, so that the caller
    /// can write them to the event files.
    pub(super) fn publish_events(&mut self) -> Option<EventLogStep> {
        let texts = take_texts(&mut self.event_texts);
        self.publisher.publish_events(&mut self.events, texts)
    }

    /// Creates and opens the gate for a term. No request may be in flight.
    pub(super) fn open_gate(&mut self, term: u64) -> Arc<Gate> {
        self.publisher.open_gate(term, &mut self.ledger)
    }
}

/// Empties a buffer of texts, which keeps its memory.
#[inline]
fn take_texts(buffer: &mut TextList) -> TextList {
    if buffer.is_empty() { TextList::new() } else { buffer.take_exact() }
}
