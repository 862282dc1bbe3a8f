//! A *record* is what an order system knows about a lost cluster: its orders, returns and counts,
//! and its changes of the catalogue and the stock.
//!
//! Deliberately not here: how it is read from the tables of a sink (`saved_orders`).

use std::collections::HashMap;

use sluice_client::statement::{StatementRefund, StatementReturn};
use sluice_client::{
    Event, EventKind, ProductId, ReservationId, ReservationState, RestoreStatus, Texts,
};
use sluice_protocol::basket::REASON_CHANGED;
use sluice_protocol::definition::Definition;
use sluice_protocol::payment::RefundHead;
use sluice_protocol::restore::rows::{SavedChange, SavedRow, UNKNOWN_DEADLINE};

use super::catalogue_doubt::CatalogueDoubt;
use crate::cursors::Cursors;

/// What a lost cluster has done after the backup, as far as it is known.
#[derive(Debug, Default)]
pub struct Record {
    /// Each row has the time of its last event.
    pub(super) rows: Vec<(SavedRow, u64)>,
    pub(super) changes: Vec<SavedChange>,
    /// When holds began, also before the backup. A changed order has the age of its first version.
    pub(super) starts_ms: HashMap<ReservationId, u64>,
    /// Whether the source had a place for changes, from the backup on.
    pub(super) has_changes: bool,
    /// Whether a sink without this place may have run since the backup.
    pub(super) has_broken_span: bool,
    /// The sequence up to which it has all changes, if its orders can reach further.
    pub(super) changes_through: Option<u64>,
    /// The first and the last sequence of each range in which events may be missing. The range
    /// after the last known event ends with `u64::MAX`.
    pub(super) unstored: Vec<(u64, u64)>,
    /// The cursors with which each database was read.
    pub(super) cursors: Vec<Cursors>,
}

impl Record {
    /// A record of orders alone, of which nobody knows how complete it is.
    pub fn from_rows(rows: Vec<SavedRow>) -> Self {
        let rows = rows.into_iter().map(|row| (row, 0)).collect();
        Self { rows, unstored: vec![(1, u64::MAX)], ..Self::default() }
    }

    /// A record of these events. They can have any order, and can repeat each other.
    pub fn from_events(status: &RestoreStatus, mut events: Vec<(Event, Texts)>) -> Self {
        events.retain(|(event, _)| event.sequence <= status.gap_end());
        events.sort_by_key(|(event, _)| event.sequence);
        events.dedup_by_key(|(event, _)| event.sequence);
        let last = events.last().map_or(0, |(event, _)| event.sequence);
        let holds = events.iter().filter(|(event, _)| event.kind == EventKind::Reserved);
        let starts_ms = holds.map(|(event, _)| (event.id, event.time_ms)).collect();
        events.retain(|(event, _)| event.sequence > status.last_known());

        let mut record = Self { starts_ms, has_changes: true, ..Self::default() };
        let mut orders = HashMap::new();
        let mut expected = status.last_known() + 1;
        for (event, texts) in events {
            if event.sequence > expected {
                record.unstored.push((expected, event.sequence - 1));
            }
            expected = event.sequence + 1;
            record.add_event(&event, &texts, &mut orders);
        }
        record.unstored.push((last + 1, u64::MAX));
        record
    }

    /// Says that the source had all events up to this sequence, even if it has kept none of them.
    #[must_use]
    pub fn reaching(mut self, sequence: u64) -> Self {
        for (first, _) in self.unstored.iter_mut().filter(|(_, last)| *last == u64::MAX) {
            *first = (sequence + 1).max(*first);
        }
        self
    }

    /// The ranges of sequences that the record lacks between the backup and its own end.
    pub fn holes(&self, status: &RestoreStatus) -> Vec<(u64, u64)> {
        let after_backup = self.unstored.iter().filter(|(_, last)| *last > status.last_known());
        let before_restore = after_backup.filter(|(first, _)| *first <= status.gap_end());
        before_restore.filter(|(_, last)| *last != u64::MAX).copied().collect()
    }

    /// The time of an event up to which the backup and the record together have all events, or 0.
    pub(super) fn complete_until_ms(&self, status: &RestoreStatus) -> u64 {
        let lacking = self.unstored.iter().filter(|(_, last)| *last > status.last_known());
        let first_lacking = lacking.map(|(first, _)| *first).min().unwrap_or(0);
        let rows = self.rows.iter().map(|(row, time_ms)| (row.sequence, *time_ms));
        let changes = self.changes.iter().map(|change| (change.sequence, change.time_ms));
        let stored = rows.chain(changes).filter(|(at, _)| (1..first_lacking).contains(at));
        stored.map(|(_, time_ms)| time_ms).max().unwrap_or(0)
    }

    /// Why the record may lack a change of the catalogue before its end, if it may.
    pub(super) fn doubt(&self, status: &RestoreStatus) -> Option<CatalogueDoubt> {
        let last_known = status.last_known();
        let mut ends = self.unstored.iter().filter(|(_, last)| *last == u64::MAX);
        if !status.changes_were_recorded() {
            return Some(CatalogueDoubt::NotRecorded);
        }
        if !self.has_changes {
            return Some(CatalogueDoubt::OnlyOrders);
        }
        if self.has_broken_span {
            return Some(CatalogueDoubt::BrokenSpan);
        }
        if ends.any(|(first, _)| *first <= last_known) {
            return Some(CatalogueDoubt::OlderThanBackup);
        }
        if !self.holes(status).is_empty() {
            return Some(CatalogueDoubt::Holes);
        }
        let is_beyond = |through| self.rows.iter().any(|(row, _)| row.sequence > through);
        if self.changes_through.is_some_and(is_beyond) {
            return Some(CatalogueDoubt::UnevenEnd);
        }
        let has_doubtful_record = status.is_caught_up() && !status.has_catalogue();
        if has_doubtful_record && self.complete_until_ms(status) < status.missing_from_ms() {
            return Some(CatalogueDoubt::ShorterThanOther);
        }
        None
    }

    /// `orders` has the position of the row of each reservation.
    fn add_event(
        &mut self,
        event: &Event,
        texts: &Texts,
        orders: &mut HashMap<ReservationId, usize>,
    ) {
        if let Some(change) = SavedChange::of(event, texts) {
            return self.changes.push(change);
        }
        if let Some(item) = StatementReturn::from_event(event, texts) {
            return self.rows.push((saved_return(&item), event.time_ms));
        }
        match event.kind {
            EventKind::Counted => {
                let user = event.detail.into();
                let count = SavedRow { user, ..row_of(event, texts, ReservationState::Applied) };
                self.rows.push((count, event.time_ms));
            }
            EventKind::TermsChanged | EventKind::Sealed | EventKind::Retired => {
                self.has_changes = false;
            }
            _ => self.add_order_event(event, texts, orders),
        }
    }

    fn add_order_event(
        &mut self,
        event: &Event,
        texts: &Texts,
        orders: &mut HashMap<ReservationId, usize>,
    ) {
        let Some(mut row) = order_row(event, texts) else { return };
        let Some(position) = orders.get(&event.id) else {
            orders.insert(event.id, self.rows.len());
            return self.rows.push((row, event.time_ms));
        };
        let (earlier, time_ms) = &mut self.rows[*position];
        if earlier.state == ReservationState::Confirmed || is_replaced_version(earlier) {
            // The lost cluster had folded or forgotten the order, and took its id again.
            orders.insert(event.id, self.rows.len());
            self.rows.push((row, event.time_ms));
        } else if event.kind == EventKind::Extended {
            let added_ms = row.time_ms.saturating_sub(earlier.time_ms);
            row.detail = earlier.detail.saturating_add(narrow(added_ms));
            *earlier = SavedRow { sequence: earlier.sequence, ..row };
        } else {
            if (earlier.state, row.state) == (ReservationState::Held, ReservationState::Expired) {
                // A hold ends at its deadline, however late the ledger notices that.
                row.time_ms = row.time_ms.min(earlier.time_ms);
                row.detail = 0;
            }
            *earlier = row;
            *time_ms = event.time_ms;
        }
    }
}

/// Without this row, the ledger could not link the later versions to the id of their order.
fn is_replaced_version(row: &SavedRow) -> bool {
    row.state == ReservationState::Cancelled && row.detail == REASON_CHANGED
}

fn narrow(number: u64) -> u32 {
    number.try_into().unwrap_or(u32::MAX)
}

fn row_of(event: &Event, texts: &Texts, state: ReservationState) -> SavedRow {
    let Event { id, product, user, sequence, time_ms, .. } = *event;
    let texts = texts.fields().without_trace().into();
    let quantity = narrow(event.quantity);
    SavedRow { id, product, user, quantity, state, sequence, time_ms, detail: 0, texts }
}

/// Returns `None` if the event is about no reservation.
fn order_row(event: &Event, texts: &Texts) -> Option<SavedRow> {
    if let Some(deadline_ms) = event.deadline_ms() {
        // An extension does not say which event has made the hold.
        let sequence = if event.kind == EventKind::Extended { 0 } else { event.sequence };
        let detail = narrow(deadline_ms.saturating_sub(event.time_ms));
        let hold = row_of(event, texts, ReservationState::Held);
        return Some(SavedRow { sequence, time_ms: deadline_ms, detail, ..hold });
    }
    match event.kind {
        EventKind::Confirmed => Some(row_of(event, texts, ReservationState::Confirmed)),
        EventKind::Expired => {
            let expired = row_of(event, texts, ReservationState::Expired);
            Some(SavedRow { detail: UNKNOWN_DEADLINE, ..expired })
        }
        EventKind::Cancelled => {
            let detail = narrow(event.detail);
            Some(SavedRow { detail, ..row_of(event, texts, ReservationState::Cancelled) })
        }
        _ => None,
    }
}

/// The change that makes a ledger remember a refund for the default return period.
pub fn saved_refund(refund: &StatementRefund) -> SavedChange {
    let head = RefundHead::new(refund.reference, 0, refund.cause);
    let definition = Definition::Refund(head, refund.payment.as_bytes());
    SavedChange::new(refund.sequence, 0, ProductId(0).into(), &definition)
}

pub(super) fn saved_return(line: &StatementReturn) -> SavedRow {
    SavedRow {
        id: line.id,
        product: line.product,
        user: line.user,
        quantity: narrow(line.quantity),
        state: ReservationState::Applied,
        sequence: line.sequence,
        time_ms: line.time_ms,
        detail: u32::from(line.is_written_off) | u32::from(line.keeps_limit) << 1,
        texts: line.texts.fields().without_trace().into(),
    }
}

#[cfg(test)]
mod tests {
    use sluice_client::{Event, EventKind, UserId};

    use super::*;

    fn event(sequence: u64, kind: EventKind, time_ms: u64, detail: u64) -> Event {
        Event {
            sequence,
            index: sequence,
            time_ms,
            kind,
            product: ProductId(1),
            user: UserId(2),
            quantity: 1,
            id: ReservationId(3),
            detail,
        }
    }

    #[test]
    fn a_hold_has_ended_at_its_last_deadline() {
        let events = [
            event(1, EventKind::Reserved, 100, 500),
            event(2, EventKind::Extended, 200, 600),
            event(3, EventKind::Expired, 700, 0),
        ];
        let (mut record, mut orders) = (Record::default(), HashMap::new());
        for event in &events {
            record.add_event(event, &Texts::default(), &mut orders);
        }
        let (row, event_ms) = &record.rows[0];
        assert_eq!((row.state, row.time_ms, *event_ms), (ReservationState::Expired, 600, 700));
    }
}
