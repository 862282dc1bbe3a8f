//! The thread that fills the index of the console. It takes the names from a frozen ledger once,
//! and then reads the event files. So the replica does no work for it. What the events cannot say
//! comes from another frozen ledger: after a gap, and when a customer was forgotten.
//!
//! While new events keep coming, it rests nine tenths of the time, and catches up afterwards.
//! If nobody uses the console of this node, it does nothing during a rush.

use std::collections::HashMap;
use std::ops::Range;
use std::sync::Arc;
use std::time::{Duration, Instant};
use std::{io, thread};

use sluice_core::ledger::LineVisit;
use sluice_core::ledger::image::{Image, NamedRow};
use sluice_core::stream::EventBlock;
use sluice_protocol::definition::Definition;
use sluice_protocol::event::{Event, EventKind};
use sluice_protocol::payment::{PaymentText, RefundCause};
use sluice_protocol::staff::VisitStep;
use sluice_server::console::ConsoleNode;
use sluice_storage::events::{EventReadError, EventReader};
use sluice_support::{KnownRefund, RefundedHold};

use super::{HistoryKey, IndexWriter, StaffIndex, order_name};
use crate::priority::lower_priority;

/// How often the thread looks for new events.
const POLL_INTERVAL: Duration = Duration::from_millis(500);

/// How often it looks whether the node has started.
const START_POLL_INTERVAL: Duration = Duration::from_millis(50);

/// One step reads this many events, which takes a few milliseconds.
const STEP_EVENTS: usize = 8192;

/// During a sale, the thread rests this many times as long as it has worked. The same holds between
/// two frozen ledgers, because the search is incomplete while it reads one.
const REST_FACTOR: u32 = 9;

/// A rush has more than this many events in one poll interval.
const RUSH_EVENTS: u64 = 1000;

/// The console counts as used for this long after a call.
const USE_TIME: Duration = Duration::from_mins(15);

/// After a start, the charts get at most this many earlier events.
const EARLIER_EVENTS_MAX: u64 = 4 << 20;

struct IndexFollower {
    node: Arc<ConsoleNode>,
    events: EventReader,
    index: Arc<StaffIndex>,
    writer: IndexWriter,
    /// The index has the names of all events up to this one.
    named_upto: u64,
    /// The sequences of the events that were skipped since the last frozen ledger.
    skipped: Vec<Range<u64>>,
    /// Whether a refund since then is without its customer.
    lacks_holds: bool,
}

/// Starts the thread. It ends by itself when the node stops.
pub(crate) fn start(node: &Arc<ConsoleNode>, events: EventReader) -> io::Result<Arc<StaffIndex>> {
    let index = Arc::new(StaffIndex::default());
    let writer = IndexWriter::new(Arc::clone(&index), node.index_bytes_max);
    let follower = IndexFollower {
        node: Arc::clone(node),
        events,
        index: Arc::clone(&index),
        writer,
        named_upto: 0,
        skipped: Vec::new(),
        lacks_holds: false,
    };
    thread::Builder::new().name("console-index".to_owned()).spawn(move || follower.run())?;
    Ok(index)
}

impl IndexFollower {
    fn run(mut self) {
        lower_priority();
        // An earlier state would show the names again that the rest of the log erases.
        while self.is_starting() && !self.node.is_stopping() {
            thread::sleep(START_POLL_INTERVAL);
        }
        let Some(image) = self.freeze_after_catch_up() else { return };
        let earliest = image.sequence().saturating_sub(EARLIER_EVENTS_MAX) + 1;
        let mut next = self.events.first().max(earliest).min(image.sequence() + 1);
        self.skipped.push(0..next);
        self.load(image);
        let mut next_load = Instant::now();
        while !self.node.is_stopping() {
            let started = Instant::now();
            let last = self.last_event();
            let has_advanced = next <= last && self.step(&mut next);
            if (!has_advanced || next > last)
                && self.needs_ledger()
                && started >= next_load
                && let Some(image) = self.freeze_after_catch_up()
            {
                let frozen = Instant::now();
                self.load(image);
                next_load = Instant::now() + frozen.elapsed() * REST_FACTOR;
                continue;
            }
            let read_upto = self.skipped.is_empty().then_some(self.named_upto.max(next - 1));
            self.node.metrics().console_index_bytes.set(self.writer.publish(read_upto) as u64);
            let rest = if self.last_event() == last {
                Duration::ZERO
            } else {
                started.elapsed() * REST_FACTOR
            };
            thread::sleep(if has_advanced && next <= last {
                rest
            } else {
                rest.max(POLL_INTERVAL)
            });
            self.sit_out_rush(last);
        }
    }

    /// Sleeps while events come quickly after the `last` one, and nobody uses the console.
    fn sit_out_rush(&self, mut last: u64) {
        while self.last_event() > last + RUSH_EVENTS && !self.index.was_used_within(USE_TIME) {
            last = self.last_event();
            thread::sleep(POLL_INTERVAL);
        }
    }

    /// Whether the node neither follows a leader, nor leads and has applied its whole log.
    fn is_starting(&self) -> bool {
        let published = self.node.published();
        published.gate().is_none() && [0, published.node().0].contains(&published.leader())
    }

    fn last_event(&self) -> u64 {
        self.node.published().stream.recent.last()
    }

    /// Returns `false` if the next event cannot be read yet.
    fn step(&mut self, next: &mut u64) -> bool {
        let skipped_upto = match self.events.read_block(*next, STEP_EVENTS) {
            Ok(Some(block)) => {
                self.add(&block);
                *next = block.last() + 1;
                return true;
            }
            Ok(None) | Err(EventReadError::Io { .. }) => return false,
            Err(EventReadError::Missing(gap) | EventReadError::Lost(gap)) => gap.to,
            Err(EventReadError::Dropped { to }) => to,
            Err(EventReadError::Damaged { sequence, .. }) => sequence,
        };
        let end = skipped_upto.max(*next) + 1;
        match self.skipped.last_mut() {
            Some(last) if last.end == *next => last.end = end,
            _ => self.skipped.push(*next..end),
        }
        *next = end;
        true
    }

    fn add(&mut self, block: &EventBlock) {
        let mut events = Vec::with_capacity(block.events().len());
        let mut joins = Vec::new();
        for record in block.events() {
            let Some(event) = record.event() else { continue };
            let texts = block.texts_of(record);
            // Only the join of a waiting cart has the name of a cart.
            let is_of_list = event.kind == EventKind::Joined && !texts.id.is_empty();
            if is_of_list {
                self.writer.add_list_event(&event, texts);
            }
            if event.sequence > self.named_upto {
                self.writer.add_names_of(&event, texts);
                if event.kind == EventKind::TermsChanged
                    && let Some(Definition::Refund(head, id)) = Definition::decode(texts.note)
                    && let Some(cause) = head.cause()
                {
                    let payment = PaymentText { reference: head.reference, id };
                    let refund = self.known_refund(payment, cause, event.time_ms);
                    // The ledger may still have a hold whose event is gone.
                    self.lacks_holds |= refund.hold.is_none() && cause != RefundCause::TooLate;
                    self.writer.add_refund(refund);
                }
            } else if event.kind == EventKind::Joined && !is_of_list {
                joins.push(event);
            }
            events.push((HistoryKey::of(event.product, texts), event));
        }
        self.writer.add_history(&events);
        self.recall_joins(&joins);
    }

    /// A reference has the sequence of the event of its hold.
    fn known_refund(
        &mut self,
        payment: PaymentText<'_>,
        cause: RefundCause,
        time_ms: u64,
    ) -> KnownRefund {
        let reference = payment.reference;
        let block = self.events.read_block(reference.sequence().max(1), 1).ok().flatten();
        let hold = block.and_then(|block| {
            let record = block.events().first()?;
            let event = record.event()?;
            let texts = block.texts_of(record);
            (texts.payment_text()?.reference == reference).then(|| RefundedHold {
                order: order_name(event.id, texts).into(),
                user: event.user,
            })
        });
        let payment = String::from_utf8_lossy(payment.id).into();
        KnownRefund { reference, payment, cause, time_ms, hold }
    }

    /// Gives support the early joins from before a restart. An event names neither the sale nor
    /// the tier, so a join counts in the lowest tier of its line.
    fn recall_joins(&self, joins: &[Event]) {
        let published = self.node.published();
        let mut lines = HashMap::new();
        for &Event { user, detail: line_id, time_ms, .. } in joins {
            let (sale, tier) = *lines.entry(line_id).or_insert_with(|| {
                let sale = published.all_sales().into_iter().find(|sale| sale.has_line(line_id));
                let view = published.line_views().into_iter().find(|view| view.id == line_id);
                let tier = view.and_then(|view| Some(view.tiers.first()?.tier));
                (sale.map_or(0, |sale| sale.id), tier.unwrap_or(0))
            });
            let step = VisitStep::JoinedEarly;
            published.recall_visit(
                user.0,
                LineVisit { sale, line_id, step, number: user.0, tier, time_ms },
            );
        }
    }

    fn needs_ledger(&self) -> bool {
        !self.skipped.is_empty() || self.lacks_holds || self.writer.may_have_erased_names()
    }

    /// The orders of a catch-up have no events, so this waits until a restored ledger sells again.
    /// `None` if the node stops.
    fn freeze_after_catch_up(&mut self) -> Option<Image> {
        self.writer.publish(None);
        while !self.node.is_stopping() {
            if let Some(image) = self.node.freeze_ledger().filter(|it| !it.is_paused()) {
                return Some(image);
            }
            thread::sleep(POLL_INTERVAL);
        }
        None
    }

    fn load(&mut self, image: Image) {
        self.named_upto = image.sequence();
        let skipped = std::mem::take(&mut self.skipped);
        // A skipped event may have forgotten a customer.
        self.writer.clear_names();
        self.lacks_holds = false;
        let mut refunds = Vec::new();
        image.visit_names(|row| match row {
            NamedRow::Refund { payment, cause, time_ms, hold } => {
                let mut refund = self.known_refund(payment, cause, time_ms);
                if let Some((user, texts)) = hold {
                    self.writer.add_customer(user, texts.user);
                    let order = String::from_utf8_lossy(texts.id).into();
                    refund.hold = Some(RefundedHold { order, user });
                }
                refunds.push(refund);
            }
            NamedRow::Product(product, name) => self.writer.add_product(product, name),
            NamedRow::Ban(user, name) => self.writer.add_customer(user, name),
            NamedRow::Reservation(id, user, texts) => self.writer.add_reservation(id, user, texts),
            NamedRow::Sold { product, round, is_component, sequence, time_ms, units } => {
                if skipped.iter().any(|range| range.contains(&sequence)) {
                    let key = HistoryKey::new(product, round, is_component);
                    self.writer.add_sold(key, time_ms, units);
                }
            }
        });
        self.writer.set_refunds(refunds);
    }
}
