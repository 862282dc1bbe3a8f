//! Checks the pages of lookups.
//!
//! The model does not know the order in which a ledger lists reservations. It only knows that each
//! one keeps its position, and that a page covers the positions from one cursor to the next. So
//! each page narrows the positions that a reservation can have. If none is left, a page has
//! skipped the reservation or has repeated it.

use std::collections::BTreeMap;
use std::ops::Range;

use sluice_protocol::limits::RESERVATIONS_PAGE_MAX;
use sluice_protocol::response::{LedgerPosition, ReservationReply, ReservationView};
use sluice_protocol::stock::ListReservationsItem;
use sluice_protocol::text::TextFields;
use sluice_protocol::{Answer, RefusedField, ReservationState, Status};

use super::record::{ModelRecord, RecordKind};
use super::timeline::Timeline;
use crate::history::{RecordedCall, RecordedReply, RecordedRequest};

/// Checks all pages of one run. They may come from any node, and in any order.
#[derive(Debug, Default)]
pub struct PageChecker {
    /// The number of checked pages.
    pub checks: u64,
    /// The possible positions of each reservation, by the sequence of its reserve and its id.
    /// Orders that were taken over from a list all have the sequence 0.
    positions: BTreeMap<(u64, u128), Range<u32>>,
}

impl PageChecker {
    /// Like [`Self::check_page`], for the reply to any call.
    ///
    /// # Errors
    /// A description of the problem.
    pub fn check_reply(
        &mut self,
        call: &RecordedCall,
        reply: &RecordedReply,
        timeline: &Timeline,
    ) -> Result<(), String> {
        match (&call.request, reply) {
            (RecordedRequest::ListReservations(item), RecordedReply::Reservations(rows)) => {
                self.check_page((item, call.texts.fields().user), rows, timeline)
            }
            _ => Ok(()),
        }
    }

    /// Checks that a page lists each reservation between its cursors, and no other.
    /// [`Timeline::check_lookup`] must have accepted it.
    ///
    /// # Errors
    /// A description of the problem.
    pub fn check_page(
        &mut self,
        (item, user_text): (&ListReservationsItem, &[u8]),
        rows: &[ReservationReply],
        timeline: &Timeline,
    ) -> Result<(), String> {
        let [head, rows @ ..] = rows else { return Ok(()) };
        if head.answer.status() != Some(Status::Done) {
            return Ok(());
        }
        self.checks += 1;
        let end = match head.answer.numbers() {
            [0, ..] => u32::MAX,
            [cursor, ..] => cursor as u32,
        };
        for (sequence, row) in timeline.selected(item, user_text, head.answer.as_of()) {
            let id = ReservationView::from(row.record).id.0;
            let is_listed = rows.contains(&row);
            let known = self.positions.entry((sequence, id)).or_insert(0..u32::MAX);
            if is_listed {
                *known = known.start.max(item.cursor())..known.end.min(end);
            } else if known.start >= item.cursor() {
                known.start = known.start.max(end);
            }
            if known.start >= known.end {
                return Err(format!(
                    "the pages skip or repeat {id:032x}: {item:?} ends at {end}, and lists it: \
                     {is_listed}"
                ));
            }
        }
        Ok(())
    }
}

impl Timeline {
    /// Checks the first row of a page, and that the lookup selects each other row.
    ///
    /// # Errors
    /// A description of the problem.
    pub fn check_lookup(
        &self,
        (item, user_text): (&ListReservationsItem, &[u8]),
        page: &[ReservationReply],
    ) -> Result<(), String> {
        let [head, rows @ ..] = page else { return Err("a page has no first row".to_owned()) };
        let (at, [cursor, _, from_ms]) = (head.answer.as_of(), head.answer.numbers());
        if let Some(refusal) = self.lookup_refusal(item, at) {
            return self.check_equal(&page, &&[(refusal, None).into()][..]);
        }
        let horizon = self.horizon(at.index);
        let mut expected = Answer::reservation_page(at, cursor as u32, from_ms);
        if horizon.lacks_recent_sales(at.time_ms) {
            expected = expected.with_forgotten_early();
        }
        self.check_equal(head, &(expected, None).into())?;
        // Only a ledger with more than 65,536 records may end a page before it is full.
        let is_full = rows.len() == item.limit() as usize && cursor > item.cursor().into();
        if rows.len() > item.limit() as usize || (cursor != 0 && !is_full) {
            return Err(format!("{item:?} gets {} rows and the cursor {cursor}", rows.len()));
        }
        let mut selected = self.selected(item, user_text, at);
        for row in rows {
            if selected.extract_if(.., |(_, other)| other == row).count() == 0 {
                return Err(format!("{item:?} does not select {row:?}, or gets it twice"));
            }
        }
        if item.state() == ReservationState::Confirmed as u8 {
            self.check_equal(&from_ms, &horizon.sales.orders_ms)
        } else {
            self.check_memory(from_ms, at.index)
        }
    }

    /// Checks that no forgotten reservation has begun at this time or later, and that the ledger
    /// does not claim to have forgotten what its retention time still covers.
    fn check_memory(&self, from_ms: u64, index: u64) -> Result<(), String> {
        let horizon = self.horizon(index);
        let forgotten_ms = horizon.timed_ms.max(horizon.untimed_ms);
        let latest_ms = match forgotten_ms {
            0 => 0,
            _ => forgotten_ms.max((self.cutoff_ms(index) + 1).saturating_sub(horizon.retention_ms)),
        };
        if (horizon.began_ms..=latest_ms).contains(&from_ms) {
            return Ok(());
        }
        Err(format!("at index {index} a page remembers from {from_ms}, but there is {horizon:?}"))
    }

    fn lookup_refusal(&self, item: &ListReservationsItem, at: LedgerPosition) -> Option<Answer> {
        let (limit, limit_max) = (u64::from(item.limit()), RESERVATIONS_PAGE_MAX as u64);
        match item.product().0 {
            _ if limit == 0 || limit > limit_max => {
                Some(Answer::invalid(at, RefusedField::Limit, limit, 1, limit_max))
            }
            _ if item.state() > ReservationState::Expired as u8 => {
                Some(Answer::invalid(at, RefusedField::Reservation, item.state().into(), 0, 4))
            }
            0 if item.user().is_some() => None,
            0 => Some(Answer::invalid(at, RefusedField::Product, 0, 1, u64::MAX)),
            product if self.product(product, at.index).is_some() => None,
            _ => Some(Answer::status_only(at, Status::UnknownProduct)),
        }
    }

    /// The rows that a lookup selects, each after the sequence of its reserve. Two texts are two
    /// users, but a bare number stands for each text that has it.
    fn selected(
        &self,
        item: &ListReservationsItem,
        user_text: &[u8],
        at: LedgerPosition,
    ) -> Vec<(u64, ReservationReply)> {
        let is_selected = |record: &ModelRecord| {
            let (state, _) = record.view(0, self.cutoff_ms(at.index));
            let TextFields { user: text, keys, .. } = self.state().texts(record.texts);
            let is_same_text = text == user_text || text.is_empty() || user_text.is_empty();
            record.kind == RecordKind::Reservation
                && state != ReservationState::Refused
                && [0, state as u8].contains(&item.state())
                && [0, record.product].contains(&item.product().0)
                && item.user().is_none_or(|user| {
                    (user.0 == record.user && is_same_text)
                        || keys.iter().any(|key| key.number() == user)
                })
        };
        let mut rows = Vec::new();
        for (id, record) in self.records_at(at.index).filter(|(_, it)| is_selected(it)) {
            rows.push((record.expiry_order.1, self.record_reply(id, Some(record), at)));
        }
        for (id, line) in self.folded_lines(at.index).filter(|(_, it)| is_selected(it)) {
            rows.push((line.expiry_order.1, self.folded_reply(id, &line, at)));
        }
        rows
    }
}
