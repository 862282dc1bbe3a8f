//! A ledger and the model, which get the same entries and must agree after each.

use sluice_ledger::Ledger;
use sluice_ledger::command::log_entry::{EntryKind, LogEntry};
use sluice_ledger::command::{CommandBatch, EntryPayload, SaleCommand};
use sluice_ledger::effect::{DiscardEffects, EffectSink, LedgerEvent};
use sluice_ledger::formats::Formats;
use sluice_ledger::hash_key::HashKey;
use sluice_ledger::settings::LedgerSettings;
use sluice_model::model::{PageChecker, Timeline};
use sluice_protocol::event::{Event, EventRecord};
use sluice_protocol::stock::ListReservationsItem;
use sluice_protocol::text::TextFields;
use sluice_protocol::{
    Answer, ClusterId, ProductId, ReservationId, ReservationState, Texts, UserId,
};

/// The format of a cluster that still has a node of the last release.
pub(crate) const OLDER_FORMAT: u8 = Formats::OLDEST_WRITTEN.entries;

const START_MS: u64 = 1_000_000;

/// A restore happens this long after its backup.
const RESTORE_AFTER_MS: u64 = 3000;

/// All that has happened to a ledger.
#[derive(Clone)]
pub(crate) struct Backup {
    settings: LedgerSettings,
    format: u8,
    steps: Vec<BackupStep>,
}

#[derive(Clone)]
enum BackupStep {
    Entry(LogEntry),
    Restore,
}

pub(crate) struct LedgerAndModel {
    pub(crate) ledger: Ledger,
    pub(crate) model: Timeline,
    /// False if the test judges the ledger alone.
    pub(crate) must_agree: bool,
    /// The events with which the ledger has answered the last entry.
    pub(crate) last_events: Vec<(Event, Texts)>,
    /// All of them, since it was created, restored or forked.
    pub(crate) events: Vec<(Event, Texts)>,
    /// The tag that the ledger has last named in a refusal.
    pub(crate) last_tag: u32,
    history: Backup,
}

#[derive(Debug, Default, PartialEq)]
struct EntryEffects {
    answers: Vec<Answer>,
    sold_orders: Vec<Vec<u8>>,
    events: Vec<(Event, Texts)>,
}

impl EffectSink for EntryEffects {
    fn on_answer(&mut self, answer: Answer) {
        self.answers.push(answer);
    }

    fn on_answer_text(&mut self, order: &[u8]) {
        self.sold_orders.push(order.to_vec());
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

impl Backup {
    /// A ledger that has applied all entries, and was never loaded from an image.
    pub(crate) fn replay(&self) -> Ledger {
        let mut ledger = Ledger::new(self.settings, HashKey::new(2));
        for step in &self.steps {
            let BackupStep::Entry(entry) = step else { panic!("the ledger was restored") };
            ledger.apply(entry.index, 1, &entry.data, &mut DiscardEffects).unwrap();
        }
        ledger
    }

    /// The paused ledger of a new cluster, and its model.
    pub(crate) fn restore(self) -> LedgerAndModel {
        let mut pair = LedgerAndModel::new(self.settings, self.format);
        for step in self.steps.into_iter().chain([BackupStep::Restore]) {
            match &step {
                BackupStep::Entry(entry) => {
                    pair.ledger.apply(entry.index, 1, &entry.data, &mut DiscardEffects).unwrap();
                    pair.model.replay(entry).unwrap();
                    pair.history.steps.push(step);
                }
                BackupStep::Restore => pair.mark_restored(),
            }
        }
        pair.model.compare_ledger(&pair.ledger).unwrap();
        pair
    }
}

impl LedgerAndModel {
    /// All entries get this format.
    pub(crate) fn new(settings: LedgerSettings, format: u8) -> Self {
        let mutants = std::env::var("SLUICE_MUTANTS").unwrap_or_default();
        for name in mutants.split_terminator(',') {
            assert!(sluice_ledger::fault::switch_on(name), "there is no mutant {name:?}");
        }
        Self {
            ledger: Ledger::new(settings, HashKey::new(1)),
            model: Timeline::new(settings),
            must_agree: true,
            last_events: Vec::new(),
            events: Vec::new(),
            last_tag: 0,
            history: Backup { settings, format, steps: Vec::new() },
        }
    }

    pub(crate) fn now_ms(&self) -> u64 {
        self.ledger.now_ms().max(START_MS)
    }

    pub(crate) fn format(&self) -> u8 {
        self.history.format
    }

    /// The following entries get this format.
    pub(crate) fn upgrade(&mut self, format: u8) {
        self.history.format = format;
    }

    /// Replaces the ledger with one that is loaded from its image.
    pub(crate) fn reload(&mut self) {
        self.ledger = self.load_image();
    }

    /// A copy whose ledger is loaded from an image.
    pub(crate) fn fork(&mut self) -> Self {
        let ledger = self.load_image();
        Self {
            ledger,
            model: self.model.clone(),
            history: self.backup(),
            last_events: Vec::new(),
            events: Vec::new(),
            ..*self
        }
    }

    /// Goes on as a cluster that is restored from a backup of the present state.
    pub(crate) fn mark_restored(&mut self) {
        let now_ms = self.now_ms() + RESTORE_AFTER_MS;
        let previous = ClusterId(now_ms.into());
        self.ledger.mark_restored(previous, 1000 * now_ms, now_ms);
        self.model.restore(previous, 1000 * now_ms, now_ms);
        self.history.steps.push(BackupStep::Restore);
    }

    fn only_stores_sale(&self, batches: &[CommandBatch]) -> bool {
        let [CommandBatch::Sales(commands)] = batches else { return false };
        matches!(commands[..], [SaleCommand::Put(item), ..] if self.ledger.sale_named(item.name).is_none())
    }

    fn load_image(&mut self) -> Ledger {
        let digest = self.ledger.digest();
        let sections: Vec<_> = self.ledger.freeze().sections().collect();
        let key = HashKey::new(self.ledger.index().into());
        let mut loaded = Ledger::from_sections(sections.iter().map(Vec::as_slice), 0, key).unwrap();
        loaded.set_lookup_index(true);
        assert_eq!(loaded.digest(), digest);
        loaded
    }

    /// Compares the list of a user or a key with the model, and returns its answers.
    pub(crate) fn look_up(&self, user: UserId, state: ReservationState) -> Vec<Answer> {
        let item = ListReservationsItem::new(Some(user), ProductId(0), state, 0, 500);
        let (rows, texts) = self.ledger.reservation_page(&item, &[]).unwrap();
        self.model.check_lookup((&item, &[]), &rows).unwrap();
        PageChecker::default().check_page((&item, &[]), &rows, &self.model).unwrap();
        for (nth, row) in rows.iter().enumerate() {
            assert_eq!(texts.get(nth), self.model.row_texts(row).fields());
        }
        rows.iter().map(|row| row.answer).collect()
    }

    pub(crate) fn backup(&self) -> Backup {
        self.history.clone()
    }

    /// Applies an entry and returns its answers. Like a leader, it puts off what its format lacks.
    pub(crate) fn apply(&mut self, later_ms: u64, mut batches: Vec<CommandBatch>) -> Vec<Answer> {
        let format = self.history.format;
        if batches.iter().any(|batch| batch.format_min() > format) {
            batches.clear();
        }
        // Only an earlier release can have stored a sale.
        let format = if self.only_stores_sale(&batches) { OLDER_FORMAT } else { format };
        let proposer_time_ms = self.now_ms() + later_ms;
        let payload = EntryPayload { proposer_term: 1, proposer_time_ms, grace_ms: 0, batches };
        let (index, last_event) = (self.ledger.index() + 1, self.ledger.sequence());
        let data = payload.encode_as(format).into();
        let entry = LogEntry { index, term: 1, kind: EntryKind::Normal, data };

        let mut actual = EntryEffects::default();
        self.ledger.apply(index, 1, &entry.data, &mut actual).unwrap();
        self.model.replay(&entry).unwrap();
        self.history.steps.push(BackupStep::Entry(entry));
        self.last_events.clone_from(&actual.events);
        self.events.extend_from_slice(&actual.events);
        self.last_tag = actual.answers.iter().find_map(Answer::cart_tag).unwrap_or(self.last_tag);
        if !self.must_agree {
            return actual.answers;
        }
        let applied = self.model.applied_entry(index).unwrap();
        let expected = Vec::from_iter(applied.answers.iter().map(|(_, answer)| *answer));
        assert_eq!(actual.answers, expected, "{payload:?}");
        assert!(applied.sold_orders.iter().map(|it| &it.1).eq(&actual.sold_orders), "{payload:?}");
        assert_eq!(actual.events, self.model.events_after(last_event), "{payload:?}");
        if let Err(difference) = self.model.compare_ledger(&self.ledger) {
            panic!("{difference}, after {payload:?}");
        }
        actual.answers
    }
}
