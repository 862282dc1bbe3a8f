//! A ledger that is checked after each entry.

use sluice_ledger::command::{CommandBatch, EntryPayload, FORMAT};
use sluice_ledger::formats::Formats;
use sluice_ledger::hash_key::HashKey;
use sluice_ledger::settings::LedgerSettings;
use sluice_ledger::{ApplyResult, Ledger};
use sluice_protocol::event::EventRecord;
use sluice_protocol::{Answer, ClusterId, Status};

use super::commands::{TERM, encode_for, entry_at};
use super::effect_check::EffectCheck;
use super::images::{load, sections};
use super::model_check::ModelCheck;
use super::recorded_effects::RecordedEffects;

/// The sequences that a restore skips.
pub(crate) const GAP: u64 = 1_000_000;

/// A ledger with the index for lookups, and the checks that run after each of its entries.
pub(crate) struct ObservedLedger {
    pub(crate) ledger: Ledger,
    /// The format of the next entries.
    pub(crate) format: u8,
    /// All events in their order.
    pub(crate) events: Vec<EventRecord>,
    pub(crate) model_check: Option<ModelCheck>,
    effect_check: EffectCheck,
    /// The secret of the ledger's hash key.
    seed: u64,
}

impl ObservedLedger {
    /// An empty ledger whose effects are checked.
    pub(crate) fn new(settings: LedgerSettings, seed: u64) -> Self {
        crate::mutants::enable_from_env();
        let mut ledger = Ledger::new(settings, HashKey::new(seed.into()));
        ledger.set_lookup_index(true);
        Self {
            ledger,
            format: FORMAT,
            events: Vec::new(),
            model_check: None,
            effect_check: EffectCheck::default(),
            seed,
        }
    }

    /// An empty ledger that must also agree with the model. This is too slow for many records.
    pub(crate) fn with_model(settings: LedgerSettings) -> Self {
        Self { model_check: Some(ModelCheck::new(settings)), ..Self::new(settings, 1) }
    }

    /// An empty ledger whose entries have this format. The model knows only the written formats.
    pub(crate) fn in_format(settings: LedgerSettings, format: u8) -> Self {
        let model_check =
            (format >= Formats::OLDEST_WRITTEN.entries).then(|| ModelCheck::new(settings));
        Self { format, model_check, ..Self::new(settings, 1) }
    }

    /// Applies an entry that was proposed at this time.
    pub(crate) fn apply(&mut self, time_ms: u64, batches: Vec<CommandBatch>) -> RecordedEffects {
        self.apply_with_grace(time_ms, 0, batches)
    }

    /// Like [`Self::apply`], for an entry that starts a grace period of this length.
    pub(crate) fn apply_with_grace(
        &mut self,
        time_ms: u64,
        grace_ms: u32,
        batches: Vec<CommandBatch>,
    ) -> RecordedEffects {
        let payload = EntryPayload { grace_ms, ..entry_at(time_ms, batches) };
        let data = encode_for(&self.ledger, &payload, self.format);
        let (result, effects) = self.apply_bytes(&data, &payload.batches);
        assert_eq!(result, ApplyResult { voided: false, commands: effects.answers.len() as u32 });
        effects
    }

    /// Applies an entry that must change nothing but the index.
    pub(crate) fn apply_without_effect(&mut self, data: &[u8], voided: bool) {
        let (result, effects) = self.apply_bytes(data, &[]);
        assert_eq!(result, ApplyResult { voided, commands: 0 });
        assert_eq!(effects, RecordedEffects::default());
    }

    /// Applies one batch without moving ledger time, and returns its first answer.
    pub(crate) fn send(&mut self, batch: CommandBatch) -> Answer {
        self.apply(self.ledger.now_ms(), vec![batch]).answers[0]
    }

    /// Applies one batch without moving ledger time. All its answers must have this status.
    #[track_caller]
    pub(crate) fn expect(&mut self, batch: CommandBatch, status: Status) -> RecordedEffects {
        self.expect_after(0, batch, status)
    }

    /// Like [`Self::expect`], for an entry that moves ledger time by `delay_ms`.
    #[track_caller]
    pub(crate) fn expect_after(
        &mut self,
        delay_ms: u64,
        batch: CommandBatch,
        status: Status,
    ) -> RecordedEffects {
        let effects = self.apply(self.ledger.now_ms() + delay_ms, vec![batch]);
        let answers = &effects.answers;
        assert!(!answers.is_empty(), "the batch has no command");
        assert!(
            answers.iter().all(|it| it.status() == Some(status)),
            "not {status:?}: {answers:?}"
        );
        effects
    }

    /// Moves ledger time with an entry without commands.
    pub(crate) fn wait(&mut self, duration_ms: u64) {
        self.apply(self.ledger.now_ms() + duration_ms, Vec::new());
    }

    /// Saves the ledger, and replaces it with the one loaded from these bytes. The new ledger has
    /// another hash key.
    pub(crate) fn reload(&mut self) {
        let (index, digest) = (self.ledger.index(), self.ledger.digest());
        let sections = sections(&mut self.ledger);
        self.seed += 1;
        self.ledger = load(&sections, self.seed).unwrap();
        self.ledger.set_lookup_index(true);
        assert_eq!(self.ledger.index(), index);
        assert_eq!(self.ledger.digest(), digest, "the loaded ledger must equal the saved one");
        self.check_state();
    }

    /// A ledger that is restored from a backup of this one. It is not compared with the model.
    pub(crate) fn restored(&mut self) -> Self {
        let mut ledger = load(&sections(&mut self.ledger), self.seed).unwrap();
        let mark = ledger.mark_restored(ClusterId(1), self.ledger.sequence() + GAP, 0);
        let effect_check = self.effect_check.after_restore(mark.gap_end());
        ledger.set_lookup_index(true);
        Self { ledger, events: Vec::new(), model_check: None, effect_check, ..*self }
    }

    /// Another ledger with the same state. It is not compared with the model.
    pub(crate) fn copy(&mut self) -> Self {
        let mut ledger = load(&sections(&mut self.ledger), self.seed).unwrap();
        ledger.set_lookup_index(true);
        let effect_check = self.effect_check.clone();
        Self { ledger, events: Vec::new(), model_check: None, effect_check, ..*self }
    }

    /// Applies the next entry, which executes `batches`, and runs all checks.
    pub(crate) fn apply_bytes(
        &mut self,
        data: &[u8],
        batches: &[CommandBatch],
    ) -> (ApplyResult, RecordedEffects) {
        let index = self.ledger.index() + 1;
        let mut effects = RecordedEffects::default();
        let result = self.ledger.apply(index, TERM, data, &mut effects).unwrap();
        assert_eq!(self.ledger.index(), index);
        self.events.extend(effects.events.iter().copied().map(EventRecord::from));
        self.effect_check.add_entry(&mut self.ledger, batches, &effects);
        if let Some(model_check) = &mut self.model_check {
            model_check.add_entry(data, result, &effects);
        }
        self.check_state();
        (result, effects)
    }

    fn check_state(&self) {
        self.effect_check.check_state(&self.ledger);
        if let Some(model_check) = &self.model_check {
            model_check.check_state(&self.ledger);
        }
    }
}

/// Applies the next entry without any check. The checks read the whole ledger, so they are too slow
/// for a large one, and would disturb a test that counts reads.
pub(crate) fn apply_unobserved(
    ledger: &mut Ledger,
    time_ms: u64,
    batches: Vec<CommandBatch>,
) -> RecordedEffects {
    let entry = encode_for(ledger, &entry_at(time_ms, batches), FORMAT);
    let mut effects = RecordedEffects::default();
    ledger.apply(ledger.index() + 1, TERM, &entry, &mut effects).unwrap();
    effects
}
