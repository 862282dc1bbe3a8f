//! Compares the keys, the round, the payment and the reason of a row, and finds a name or a note
//! that the servers have forgotten. No difference repeats what is forgotten, because reports end up
//! in logs.

use std::collections::HashMap;
use std::sync::Arc;

use sluice_client::statement::{Forgettings, StatementEntry};
use sluice_client::{BuyerKey, Event, EventKind, ReservationId, ReservationState, Texts};
use sluice_protocol::text::keys_to_text;

use super::compare;
use super::finding::Difference;
use super::payments::payment_differences;
use super::rounds::{ReservationRounds, round_difference};
use super::sales::{StatementSales, is_mark, with_person_of_purchase};
use crate::orders::customers::KEY_COLUMN;
use crate::orders::forgetting::has_person;
use crate::orders::{Order, OrderState};

/// Give it the statement, then the later events, and then the rows.
#[derive(Clone, Debug, Default)]
pub(super) struct BuyerComparison {
    pub(super) sales: Arc<StatementSales>,
    /// Those after the statement.
    pub(super) forgettings: Forgettings,
    persons: HashMap<ReservationId, PersonOutline>,
    rounds: ReservationRounds,
    /// The text `payment` of each reservation that has one.
    payments: HashMap<ReservationId, Box<[u8]>>,
    /// Whether the encoding of the database has all characters.
    pub(super) is_unicode: bool,
    /// The reason of each sale after the statement, by sequence.
    later_reasons: HashMap<u64, Option<u64>>,
}

#[derive(Clone, Debug, Default)]
struct PersonOutline {
    has_name: bool,
    has_note: bool,
    keys: Box<[BuyerKey]>,
}

impl PersonOutline {
    fn of(texts: &Texts) -> Self {
        Self {
            has_name: texts.user().is_some(),
            has_note: texts.note().is_some(),
            keys: texts.fields().keys.into(),
        }
    }
}

impl BuyerComparison {
    pub(super) fn add_reservation(&mut self, id: ReservationId, texts: &Texts) {
        self.rounds.set(id, texts);
        match texts.fields().payment {
            [] => self.payments.remove(&id),
            payment => self.payments.insert(id, payment.into()),
        };
        if has_person(texts) {
            self.persons.insert(id, PersonOutline::of(texts));
        } else {
            self.persons.remove(&id);
        }
    }

    pub(super) fn apply(&mut self, event: &Event, texts: &Texts) {
        self.forgettings.add(event, texts.fields());
        if event.kind.has_reservation() {
            self.add_reservation(event.id, texts);
        }
        if event.kind == EventKind::Confirmed {
            self.later_reasons.insert(event.sequence, event.part_of().map(|it| it.reason().into()));
        }
    }

    /// Compares a row with the entry that has its id.
    pub(super) fn differences(
        &self,
        entry: &StatementEntry,
        row: &Order,
        texts: &Texts,
    ) -> Vec<Difference> {
        let mut differences = self.person_differences(entry, self.persons.get(&entry.id), texts);
        differences.extend(round_difference(self.rounds.get(entry.id), texts));
        let payment = self.payments.get(&entry.id).map_or(&[][..], |payment| payment);
        // A catch-up cancels the parts of a split hold without the reference, which the rows keep.
        if !payment.is_empty() || entry.state != ReservationState::Cancelled {
            differences.extend(self.payment_differences(payment, texts));
        }
        // Any other reason differs from the entry itself.
        if entry.state == ReservationState::Confirmed && row.reason.is_none_or(is_mark) {
            differences.extend(self.reason_difference(entry, row, texts));
        }
        differences
    }

    /// Compares a row with its purchase record. `None` if they agree, or if there is none.
    pub(super) fn folded_differences(
        &self,
        row: &Order,
        texts: &Texts,
    ) -> Option<(StatementEntry, Vec<Difference>)> {
        let nth = self.sales.position_of(row.sequence, row.reservation)?;
        let (sale, known) = self.sales.folded(nth)?;
        if row.state != OrderState::Sold {
            return None;
        }
        let entry = sale.to_entry();
        let person = PersonOutline::of(&with_person_of_purchase(texts, &known));
        let mut differences = compare::differences(&entry, &Order { reason: None, ..*row });
        differences.extend(self.person_differences(&entry, Some(&person), texts));
        differences.extend(round_difference(known.round(), texts));
        differences.extend(self.payment_differences(known.fields().payment, texts));
        differences.extend(self.reason_difference(&entry, row, &known));
        (!differences.is_empty()).then_some((entry, differences))
    }

    pub(super) fn payment_differences(&self, server: &[u8], row: &Texts) -> Vec<Difference> {
        payment_differences(server, row, self.is_unicode)
    }

    fn person_differences(
        &self,
        entry: &StatementEntry,
        server: Option<&PersonOutline>,
        row: &Texts,
    ) -> Vec<Difference> {
        let nobody = PersonOutline::default();
        let is_forgotten = self.forgettings.covers(entry, row.fields());
        let server = server.filter(|_| !is_forgotten).unwrap_or(&nobody);
        let keys = row.fields().keys;
        let mut differences = Vec::new();
        if row.user().is_some() && !server.has_name {
            differences.push(not_erased("user_text"));
        }
        if row.note().is_some() && !server.has_note {
            differences.push(not_erased("note_bytes"));
        }
        // A late confirm that fails leaves its keys on the expired hold, without an event.
        let has_same_keys = *server.keys == *keys || entry.state == ReservationState::Expired;
        if server.keys.is_empty() && !keys.is_empty() {
            differences.push(not_erased(KEY_COLUMN));
        } else if !has_same_keys {
            let table = if keys.is_empty() { "none" } else { "others" }.to_owned();
            let server = keys_to_text(&server.keys);
            differences.push(Difference { field: KEY_COLUMN, server, table });
        }
        differences
    }

    fn reason_difference(
        &self,
        entry: &StatementEntry,
        row: &Order,
        texts: &Texts,
    ) -> Option<Difference> {
        let sale = Order { sequence: entry.sequence, updated_ms: entry.detail, ..*row };
        let later = self.later_reasons.get(&entry.sequence).copied();
        let reason = later.unwrap_or_else(|| self.sales.reason_of(&sale, texts));
        (reason != row.reason).then(|| {
            let [server, table] =
                [reason, row.reason].map(|it| it.map_or("none".to_owned(), |it| it.to_string()));
            Difference { field: "reason", server, table }
        })
    }
}

/// The table has a value that the servers have forgotten, or never had.
pub(super) fn not_erased(field: &'static str) -> Difference {
    Difference { field, server: "none".to_owned(), table: "not erased".to_owned() }
}
