//! Collects the names, shortfalls, counts, returns and texts of a statement, from the base state
//! and from the events after it.
//!
//! Deliberately not here: units and reservations ([`sluice_client::statement`]).

use std::collections::HashMap;

use sluice_client::statement::{
    Forgettings, StatementCount, StatementDetails, StatementEntry, StatementIntegrityError,
    StatementPurchase, StatementRefund, StatementReturn, StatementTotals,
};
use sluice_core::ledger::image::reader::{ImageCount, ImageFoldedPortion, ImageProduct};
use sluice_protocol::event::{Event, EventKind};
use sluice_protocol::payment::RefundCause;
use sluice_protocol::response::ProductView;
use sluice_protocol::text::{TextFields, Texts};
use sluice_protocol::{ProductId, ReservationId};
use sluice_storage::events::{EventReader, READ_EVENTS_MAX};

/// So many bytes of texts count as one changed reservation, which needs about as much memory.
const BYTES_PER_CHANGE: usize = 256;

/// The optional parts of a statement. It always has the names, shortfalls and returned units.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub(crate) struct StatementParts {
    pub(crate) has_counts: bool,
    /// Whether reservations have their texts, and returns, folded records and refunds are listed.
    pub(crate) has_texts: bool,
}

/// Pass it the events after the base state, then the rows of this state, and call [`Self::finish`].
#[derive(Debug, Default)]
pub(super) struct DetailsReplay {
    parts: StatementParts,
    details: StatementDetails,
    shortfalls: HashMap<ProductId, ShortfallChange>,
    /// The texts of the reservations that changed after the base state. Empty texts are here too,
    /// because the base state can have an earlier use of the id.
    new_texts: HashMap<ReservationId, Texts>,
    text_bytes: usize,
    forgettings: Forgettings,
    /// The returned units in the base state, minus those of its returns.
    unmatched_returns: HashMap<ProductId, i128>,
}

#[derive(Debug, Default)]
struct ShortfallChange {
    /// The shortfall after the last count among the events, or else in the base state.
    start: Option<u64>,
    /// The units that were written off for it since.
    paid: u64,
}

impl DetailsReplay {
    pub(super) fn new(parts: StatementParts) -> Self {
        Self { parts, ..Self::default() }
    }

    /// The memory that the events have taken, as a number of changed reservations.
    pub(super) fn weight(&self) -> usize {
        let StatementDetails { counts, returns, refunds, .. } = &self.details;
        counts.len() + returns.len() + refunds.len() + self.text_bytes / BYTES_PER_CHANGE
    }

    pub(super) fn apply(&mut self, event: &Event, texts: TextFields<'_>) {
        // The base state has no traces, and a statement must not depend on its age.
        let texts = for_clients(texts.without_trace());
        self.forgettings.add(event, texts);
        let Event { id, product, sequence, quantity, .. } = *event;
        self.add_name(product, texts.product);
        if let Some((taken_ms, shortfall)) = event.moment_and_shortfall() {
            self.shortfalls.insert(product, ShortfallChange { start: Some(shortfall), paid: 0 });
            let units = u32::try_from(quantity).expect("a request counts at most 2^32 - 1 units");
            let count = ImageCount { id, product, sequence, taken_ms, units };
            self.add_count(count, Some(shortfall), texts);
        } else if event.kind == EventKind::WrittenOff && id.0 == 0 {
            self.shortfalls.entry(product).or_default().paid += quantity;
        } else if event.kind == EventKind::Returned {
            *self.details.returned.entry(product).or_default() += quantity;
            self.list_return(event, texts);
        } else if event.kind == EventKind::TermsChanged && self.parts.has_texts {
            self.details.refunds.extend(StatementRefund::from_event(event, &texts.into()));
        } else if event.kind.has_reservation() && self.parts.has_texts {
            let own = TextFields { product: &[], ..texts };
            if self.new_texts.insert(id, own.into()).is_none() {
                self.text_bytes += texts.encoded_len();
            }
        }
    }

    pub(super) fn add_base_product(&mut self, view: &ProductView, row: &ImageProduct, name: &[u8]) {
        let product = view.product;
        let shortfall = row.shortfall;
        self.add_name(product, name);
        if shortfall > 0 {
            self.shortfalls.entry(product).or_default().start.get_or_insert(shortfall);
        }
        if row.returned > 0 {
            *self.details.returned.entry(product).or_default() += row.returned;
            self.unmatched_returns.insert(product, row.returned.into());
            self.details.retired.extend(view.retired.then_some((product, row.last_sequence)));
        }
    }

    /// Its product must have been added.
    pub(super) fn add_base_return(&mut self, event: &Event, texts: TextFields<'_>) {
        *self.unmatched_returns.entry(event.product).or_default() -= i128::from(event.quantity);
        self.list_return(event, for_clients(texts));
    }

    /// Its product must have been added.
    pub(super) fn add_count(
        &mut self,
        row: ImageCount,
        shortfall: Option<u64>,
        texts: TextFields<'_>,
    ) {
        if self.parts.has_counts {
            let mut count = StatementCount::default();
            count.id = row.id;
            count.product = row.product;
            count.sequence = row.sequence;
            count.taken_ms = row.taken_ms;
            count.units = row.units;
            count.shortfall = shortfall;
            count.texts = TextFields { product: self.name(row.product), ..texts }.into();
            self.details.counts.push(count);
        }
    }

    /// Its product must have been added. Returns the item if the statement has it. It is written at
    /// once and unsorted, so that a node needs no memory for it.
    pub(super) fn add_purchase(
        &mut self,
        row: &ImageFoldedPortion,
        texts: TextFields<'_>,
    ) -> Option<StatementPurchase> {
        if !self.parts.has_texts {
            return None;
        }
        let is_forgotten = self.forgettings.covers_user(row.user, row.sequence);
        let texts = for_clients(if is_forgotten { texts.without_person() } else { texts });
        let mut item = StatementPurchase::default();
        item.order = row.order;
        item.version = row.version;
        item.product = row.product;
        item.user = row.user;
        item.quantity = row.quantity;
        item.sequence = row.sequence;
        item.time_ms = row.time_ms;
        item.is_first = row.is_first;
        item.is_drawn = row.is_component;
        item.texts = TextFields { product: self.name(row.product), ..texts }.into();
        Some(item)
    }

    /// `None` unless the statement lists refunds.
    pub(super) fn base_refund(
        &self,
        sequence: u64,
        cause: RefundCause,
        texts: TextFields<'_>,
    ) -> Option<StatementRefund> {
        StatementRefund::from_texts(sequence, &for_clients(texts).into(), cause)
    }

    /// The texts of a reservation. `in_base` are those of its id in the base state.
    pub(super) fn texts_of<'a>(
        &'a self,
        entry: &StatementEntry,
        in_base: TextFields<'a>,
    ) -> TextFields<'a> {
        if !self.parts.has_texts {
            return TextFields::NONE;
        }
        let texts = self.new_texts.get(&entry.id).map_or(for_clients(in_base), Texts::fields);
        let texts = TextFields { product: self.name(entry.product), ..texts };
        if self.forgettings.covers(entry, texts) { texts.without_person() } else { texts }
    }

    /// # Errors
    /// The events have paid more than a shortfall, or the returned units do not add up.
    pub(super) fn finish(
        mut self,
        totals: &StatementTotals,
        events: &mut EventReader,
    ) -> Result<StatementDetails, StatementIntegrityError> {
        for (product, ShortfallChange { start, paid }) in self.shortfalls {
            let shortfall = start.unwrap_or(0).checked_sub(paid);
            let shortfall = shortfall.ok_or(StatementIntegrityError::Unbalanced { product })?;
            self.details.shortfalls.extend((shortfall > 0).then_some((product, shortfall)));
        }
        for (product, sold) in totals.products.iter().map(|totals| (totals.product, totals.sold)) {
            let unmatched = self.unmatched_returns.get(&product).copied().unwrap_or(0);
            // The ledger forgets the returns of retired products, and those of old payments.
            if unmatched < 0 || self.details.returned.get(&product) > Some(&sold) {
                return Err(StatementIntegrityError::Unbalanced { product });
            }
        }
        for line in &mut self.details.returns {
            if self.forgettings.covers_user(line.user, line.sequence) {
                line.texts = line.texts.fields().without_person().into();
            }
        }
        self.details.returns.sort_unstable_by_key(|line| line.sequence);
        self.details.counts.sort_unstable_by_key(|count| count.sequence);
        let from_base = self.details.counts.partition_point(|count| count.shortfall.is_none());
        read_shortfalls(&mut self.details.counts[..from_base], events);
        Ok(self.details)
    }

    fn list_return(&mut self, event: &Event, texts: TextFields<'_>) {
        if self.parts.has_texts {
            self.text_bytes += texts.encoded_len();
            let texts = TextFields { product: self.name(event.product), ..texts }.into();
            self.details.returns.extend(StatementReturn::from_event(event, &texts));
        }
    }

    fn add_name(&mut self, product: ProductId, name: &[u8]) {
        if !name.is_empty() {
            let name = || String::from_utf8_lossy(name).into_owned();
            self.details.names.entry(product).or_insert_with(name);
        }
    }

    fn name(&self, product: ProductId) -> &[u8] {
        self.details.names.get(&product).map_or(&[], String::as_bytes)
    }
}

/// The texts without what the ledger adds to a payment for itself.
fn for_clients(texts: TextFields<'_>) -> TextFields<'_> {
    TextFields { payment: texts.for_clients().payment, ..texts }
}

/// The record of a count lacks its shortfall, so it comes from the event, if this node still has
/// it. The counts are sorted by sequence, and neighbours share one read.
fn read_shortfalls(mut counts: &mut [StatementCount], events: &mut EventReader) {
    while let Some(from) = counts.first().map(|count| count.sequence) {
        let near = counts.partition_point(|count| count.sequence - from < READ_EVENTS_MAX as u64);
        let span = counts[near - 1].sequence - from + 1;
        let read = events.read(from, span as usize).unwrap_or_default();
        let done = counts.partition_point(|count| count.sequence - from < read.len() as u64);
        let (found, later) = counts.split_at_mut(done.max(1));
        for count in found {
            let event = read.get((count.sequence - from) as usize).and_then(|it| it.event());
            count.shortfall =
                event.and_then(|it| it.moment_and_shortfall()).map(|(_, units)| units);
        }
        counts = later;
    }
}
