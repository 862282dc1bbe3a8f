//! Records all effects of one applied entry, in order.
//!
//! The fuzz targets also use this file. Deliberately not here: checking the effects.

use sluice_ledger::effect::{EffectSink, LedgerEvent};
use sluice_protocol::text::{TextFields, TextList};
use sluice_protocol::{Answer, ProductId, ReservationId, Texts, UserId};

/// The effects of one entry.
#[derive(Clone, Debug, Default, PartialEq)]
pub struct RecordedEffects {
    /// One answer for each command.
    pub answers: Vec<Answer>,
    /// The events.
    pub events: Vec<LedgerEvent>,
    /// The texts of the events.
    pub event_texts: TextList,
    /// Changes of the free units that the ledger has reported: the product, and the number of
    /// units, which may be negative.
    pub credits: Vec<(u64, i64)>,
    /// Product, user, and whether the user has units of the product.
    pub buyers: Vec<(u64, u64, bool)>,
    /// The id, and whether it is remembered.
    pub known_ids: Vec<(u128, bool)>,
}

impl RecordedEffects {
    /// Each event with its texts.
    pub fn events_with_texts(&self) -> impl Iterator<Item = (LedgerEvent, Texts)> {
        let events = self.events.iter().enumerate();
        events.map(|(nth, event)| (*event, self.event_texts.get(nth).into()))
    }
}

impl EffectSink for RecordedEffects {
    fn on_answer(&mut self, answer: Answer) {
        self.answers.push(answer);
    }

    fn on_event(&mut self, event: LedgerEvent) {
        self.events.push(event);
    }

    fn on_event_texts(&mut self, texts: TextFields<'_>) {
        self.event_texts.set(self.events.len() - 1, texts);
    }

    fn on_available_change(&mut self, product: ProductId, units: i64) {
        self.credits.push((product.0, units));
    }

    fn on_buyer(&mut self, product: ProductId, user: UserId, has_units: bool) {
        self.buyers.push((product.0, user.0, has_units));
    }

    fn on_known_id(&mut self, id: ReservationId, is_known: bool) {
        self.known_ids.push((id.0, is_known));
    }
}
