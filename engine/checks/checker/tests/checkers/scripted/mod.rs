//! Logs that tests write by hand. Their entries have the real format and are applied to the real
//! ledger.

pub(crate) mod run;

use bytes::Bytes;
use sluice_core::hash_key::HashKey;
use sluice_core::ledger::Ledger;
use sluice_core::ledger::command::{CommandBatch, EntryPayload};
use sluice_core::ledger::effect::{EffectSink, LedgerEvent};
use sluice_core::ledger::settings::LedgerSettings;
use sluice_core::replica::disk::{EntryKind, LogEntry};
use sluice_protocol::event::{Event, EventRecord};
use sluice_protocol::text::TextFields;
use sluice_protocol::{Answer, ProductId, ReservationId, Texts, UserId};

/// The ledger time at which the logs start, in milliseconds since 1970.
pub(crate) const START_MS: u64 = 1_700_000_000_000;

/// Collects the answers and the events of a ledger, and ignores its other effects.
#[derive(Default)]
struct CollectedEffects {
    answers: Vec<Answer>,
    events: Vec<(Event, Texts)>,
}

impl EffectSink for CollectedEffects {
    fn on_answer(&mut self, answer: Answer) {
        self.answers.push(answer);
    }
    fn on_event(&mut self, event: LedgerEvent) {
        self.events.push((EventRecord::from(event).event().unwrap(), Texts::default()));
    }
    fn on_event_texts(&mut self, texts: TextFields<'_>) {
        self.events.last_mut().unwrap().1 = texts.into();
    }
    fn on_available_change(&mut self, _: ProductId, _: i64) {}
    fn on_buyer(&mut self, _: ProductId, _: UserId, _: bool) {}
    fn on_known_id(&mut self, _: ReservationId, _: bool) {}
}

/// Switches on the mutants in the environment variable SLUICE_MUTANTS.
fn enable_mutants_from_env() {
    let names = std::env::var("SLUICE_MUTANTS").unwrap_or_default();
    for name in names.split(',').filter(|name| !name.is_empty()) {
        assert!(sluice_core::fault::switch_on(name), "there is no mutant {name:?}");
    }
}

/// A real ledger, with the log entries that were applied to it.
pub(crate) struct ScriptedLog {
    pub(crate) ledger: Ledger,
    pub(crate) term: u64,
    pub(crate) now_ms: u64,
    pub(crate) entries: Vec<LogEntry>,
    pub(crate) events: Vec<(Event, Texts)>,
}

impl ScriptedLog {
    pub(crate) fn new() -> Self {
        Self::with(LedgerSettings::default())
    }

    pub(crate) fn with(settings: LedgerSettings) -> Self {
        enable_mutants_from_env();
        Self {
            ledger: Ledger::new(settings, HashKey::new(3)),
            term: 1,
            now_ms: START_MS,
            entries: Vec::new(),
            events: Vec::new(),
        }
    }

    /// Creates the next entry without applying it.
    pub(crate) fn entry(&self, batches: Vec<CommandBatch>) -> LogEntry {
        let payload = EntryPayload {
            proposer_term: self.term,
            proposer_time_ms: self.now_ms,
            grace_ms: 0,
            batches,
        };
        self.entry_from_bytes(Bytes::from(payload.encode()))
    }

    pub(crate) fn entry_from_bytes(&self, data: Bytes) -> LogEntry {
        let index = self.entries.len() as u64 + 1;
        LogEntry { index, term: self.term, kind: EntryKind::Normal, data }
    }

    /// Applies an entry and returns its answers.
    pub(crate) fn apply(&mut self, entry: &LogEntry) -> Vec<Answer> {
        let mut effects = CollectedEffects::default();
        self.ledger.apply(entry.index, entry.term, &entry.data, &mut effects).unwrap();
        self.entries.push(entry.clone());
        self.events.extend(effects.events);
        effects.answers
    }
}
