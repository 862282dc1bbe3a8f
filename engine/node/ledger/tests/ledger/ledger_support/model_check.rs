//! Gives each entry to the reference model of the package `sluice-model`, and to a second ledger.
//! Both must agree with the observed ledger.

use sluice_ledger::command::log_entry::{EntryKind, LogEntry};
use sluice_ledger::hash_key::HashKey;
use sluice_ledger::settings::LedgerSettings;
use sluice_ledger::{ApplyResult, Ledger};
use sluice_model::honest_buyers::HonestBuyerChecker;
use sluice_model::model::Timeline;
use sluice_model::violation::Violation;
use sluice_protocol::event::EventRecord;
use sluice_protocol::{ProductId, UserId};

use super::commands::TERM;
use super::recorded_effects::RecordedEffects;

/// Random commands use ids, products and users up to these numbers. Each of them is looked up,
/// whether it exists or not.
pub(crate) const IDS: u128 = 24;
pub(crate) const PRODUCTS: u64 = 4;
pub(crate) const USERS: u64 = 3;

/// The model and the second ledger, after the same entries as the observed ledger.
pub(crate) struct ModelCheck {
    pub(crate) model: Timeline,
    /// It has another hash key, tables of other sizes, and no index for lookups. It is never
    /// reloaded.
    pub(super) second_ledger: Ledger,
    /// If this is set, it looks for a loss of an honest buyer after each entry.
    pub(crate) honest_buyers: Option<HonestBuyerChecker>,
    /// The first such loss. It fails no test by itself.
    pub(crate) first_loss: Option<Violation>,
}

impl ModelCheck {
    pub(super) fn new(settings: LedgerSettings) -> Self {
        Self {
            model: Timeline::new(settings),
            second_ledger: Ledger::with_capacity(settings, HashKey::new(99), 100),
            honest_buyers: None,
            first_loss: None,
        }
    }

    /// Applies an entry for which the observed ledger has returned `result` and `effects`.
    pub(super) fn add_entry(
        &mut self,
        data: &[u8],
        result: ApplyResult,
        effects: &RecordedEffects,
    ) {
        let index = self.second_ledger.index() + 1;
        let mut second_effects = RecordedEffects::default();
        assert_eq!(
            self.second_ledger.apply(index, TERM, data, &mut second_effects).unwrap(),
            result
        );
        assert_eq!(*effects, second_effects, "two ledgers with different hash keys differ");
        self.apply_to_model(index, data, effects);
        if let Some(checker) = &mut self.honest_buyers
            && let Err(loss) = checker.check_entry(&self.model)
        {
            self.first_loss.get_or_insert(loss);
        }
    }

    /// Compares the whole state of the observed ledger.
    pub(super) fn check_state(&self, ledger: &Ledger) {
        let Self { model, second_ledger, .. } = self;
        assert_eq!(
            ledger.digest(),
            second_ledger.digest(),
            "the two ledgers are not byte-identical"
        );
        model.compare_ledger(ledger).unwrap();
        assert!(!ledger.has_due_holds(), "one sweep must expire all due holds");
        let index = ledger.index();
        for product in 0..=PRODUCTS {
            assert_eq!(ledger.product(ProductId(product)), model.product(product, index).copied());
            for user in 0..USERS {
                let units = ledger.user_units(ProductId(product), UserId(user));
                assert_eq!(units, model.units(product, user, index));
            }
        }
        for user in 0..USERS {
            let ban = ledger.ban(UserId(user)).map(|ban| ban.terms);
            assert_eq!(ban, model.state().access().ban(user, ledger.now_ms()));
        }
        for id in 0..=IDS {
            model.compare_record(id, ledger).unwrap();
            let expected = model.reservation_reply(id, &[], ledger.position());
            assert_eq!(ledger.reservation_reply(id.into()), expected);
        }
        for (group, expected) in ledger.groups().iter().zip(model.groups_at(index)) {
            for sequence in 0..=ledger.sequence() {
                let skips_as_dead_letter = group.skips_as_dead_letter(sequence);
                assert_eq!(
                    skips_as_dead_letter,
                    expected.skips_as_dead_letter(sequence),
                    "event {sequence}"
                );
            }
        }
    }

    /// The answers and the events of the model must equal those of the ledger.
    fn apply_to_model(&mut self, index: u64, data: &[u8], effects: &RecordedEffects) {
        let first_event = self.model.last_event() + 1;
        let data = data.to_vec().into();
        let entry = LogEntry { index, term: TERM, kind: EntryKind::Normal, data };
        self.model.replay(&entry).unwrap();
        let applied = self.model.applied_entry(index).unwrap();
        let answers: Vec<_> = applied.answers.iter().map(|(_, answer)| *answer).collect();
        assert_eq!(effects.answers, answers, "the answers of the ledger and of the model differ");
        let events = effects.events.iter().map(|event| EventRecord::from(*event).event());
        let expected = (first_event..=applied.sequence).map(|at| self.model.event(at).copied());
        assert_eq!(events.collect::<Vec<_>>(), expected.collect::<Vec<_>>());
        for (nth, event) in effects.events.iter().enumerate() {
            let (_, expected) = self.model.event_with_texts(event.sequence).unwrap();
            assert_eq!(effects.event_texts.get(nth), expected.fields(), "{event:?}");
        }
    }
}
