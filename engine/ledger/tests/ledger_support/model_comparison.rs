//! Two ledgers and the reference model of the package `sluice-model`, which execute the same
//! steps and must agree after each of them.
//!
//! Deliberately not here: the choice of the steps. Each test generates its own.

use sluice_ledger::command::{CommandBatch, ConsumerGroupCommand, EntryPayload, ReserveCommand};
use sluice_ledger::groups::ConsumerGroups;
use sluice_ledger::hash_key::HashKey;
use sluice_ledger::log_entry::{EntryKind, LogEntry};
use sluice_ledger::settings::LedgerSettings;
use sluice_ledger::{ApplyResult, Image, Ledger};
use sluice_model::model::{PageChecker, Timeline};
use sluice_protocol::response::ReservationView;
use sluice_protocol::stock::ListReservationsItem;
use sluice_protocol::{ProductId, ReservationState, UserId};
use zerocopy::IntoBytes;

use super::commands::{entry_at, reserve_command};
use super::{ObservedLedger, RecordedEffects, TERM, to_event_record};

pub(crate) const IDS: u128 = 24;
pub(crate) const PRODUCTS: u64 = 4;
pub(crate) const USERS: u64 = 3;
pub(crate) const START_MS: u64 = 1_000_000;

/// The limits are small, so that the table of records is often full, and its rows are reused often.
pub(crate) const SETTINGS: LedgerSettings = LedgerSettings { records_max: 16, retention_ms: 700 };

#[derive(Clone, Debug)]
pub(crate) enum ModelStep {
    /// An entry with these commands. The proposer's clock first moves by this number of
    /// milliseconds. It may jump back, or far ahead.
    Entry(i64, Vec<CommandBatch>),
    /// An entry that was proposed in an earlier term, and has no effect.
    Voided(Vec<CommandBatch>),
    /// The following entries have this format.
    Format(u8),
    /// The next entry starts a grace period of this length.
    Outage(u32),
    /// The empty entry of a new leader.
    NoOp,
    /// Save the ledger and load it again.
    Reload,
    /// Freeze the state, and check the frozen image after this number of steps.
    FreezeFor(usize),
    /// Read a page of a lookup, and then one more after each step.
    LookUp(PagedLookup),
}

/// A lookup whose pages are not all read yet.
#[derive(Clone, Copy, Debug)]
pub(crate) struct PagedLookup {
    pub(crate) user: Option<(u64, &'static str)>,
    pub(crate) product: u64,
    pub(crate) state: ReservationState,
    pub(crate) limit: u32,
    pub(crate) cursor: u32,
}

pub(crate) struct ModelComparison {
    observed: ObservedLedger,
    second_ledger: Ledger,
    model: Timeline,
    proposer_time_ms: u64,
    next_grace_ms: u32,
    /// A frozen image: the number of steps until its check, its digest, and the image.
    frozen_image: Option<(usize, u64, Image)>,
    lookups: Vec<PagedLookup>,
    pages: PageChecker,
    /// The number of pages that had rows and were not the first of their lookup.
    pub(crate) later_pages: u32,
}

impl ModelComparison {
    pub(crate) fn new() -> Self {
        Self {
            observed: ObservedLedger::new(SETTINGS, 1),
            second_ledger: Ledger::with_capacity(SETTINGS, HashKey::new(99), 100),
            model: Timeline::new(SETTINGS),
            proposer_time_ms: START_MS,
            next_grace_ms: 0,
            frozen_image: None,
            lookups: Vec::new(),
            pages: PageChecker::default(),
            later_pages: 0,
        }
    }

    /// Executes a step, and returns the effects of its entry.
    pub(crate) fn apply_step(&mut self, step: &ModelStep) -> RecordedEffects {
        let mut entry_effects = RecordedEffects::default();
        match step {
            ModelStep::Entry(change_ms, batches) => {
                self.proposer_time_ms = self.proposer_time_ms.saturating_add_signed(*change_ms);
                let time_ms = self.proposer_time_ms;
                let batches = self.with_events(batches);
                let grace_ms = std::mem::take(&mut self.next_grace_ms);
                let effects = self.observed.apply_with_grace(time_ms, grace_ms, batches.clone());
                let payload = EntryPayload { grace_ms, ..entry_at(time_ms, batches) };
                let data = payload.encode_as(self.observed.format);
                let mut second_effects = RecordedEffects::default();
                let index = self.observed.index;
                self.second_ledger.apply(index, TERM, &data, &mut second_effects).unwrap();
                assert_eq!(effects, second_effects, "two ledgers with different hash keys differ");
                self.apply_to_model(&data, &effects);
                entry_effects = effects;
                // The next proposer starts from ledger time, even if this clock was far off.
                self.proposer_time_ms = self.observed.ledger.now_ms();
            }
            ModelStep::Voided(batches) => {
                let payload =
                    EntryPayload { proposer_term: TERM - 1, ..entry_at(u64::MAX, batches.clone()) };
                self.apply_without_effect(&payload.encode(), true);
            }
            ModelStep::Outage(grace_ms) => self.next_grace_ms = *grace_ms,
            ModelStep::Format(format) => self.observed.format = *format,
            ModelStep::NoOp => self.apply_without_effect(&[], false),
            ModelStep::Reload => self.observed.reload(),
            ModelStep::LookUp(lookup) => self.lookups.push(*lookup),
            ModelStep::FreezeFor(steps) => {
                let digest = self.second_ledger.digest();
                self.frozen_image = Some((*steps, digest, self.second_ledger.freeze()));
            }
        }
        self.check_frozen_image();
        self.compare();
        std::mem::take(&mut self.lookups).into_iter().for_each(|lookup| self.read_page(lookup));
        entry_effects
    }

    /// The consumer groups of the observed ledger.
    pub(crate) fn groups(&self) -> &ConsumerGroups {
        self.observed.ledger.groups()
    }

    /// The model after the last step.
    pub(crate) fn model(&self) -> &Timeline {
        &self.model
    }

    /// A ledger that is restored from a backup of the observed one.
    pub(crate) fn restored(&mut self) -> ObservedLedger {
        self.observed.restored()
    }

    /// The observed ledger.
    pub(crate) fn ledger(&self) -> &Ledger {
        &self.observed.ledger
    }

    /// Reads a page from both ledgers, of which only the observed one has the index.
    fn read_page(&mut self, lookup: PagedLookup) {
        let PagedLookup { user, product, state, limit, cursor } = lookup;
        let text = user.map_or("", |(_, text)| text).as_bytes();
        let user = user.map(|(user, _)| UserId(user));
        let item = ListReservationsItem::new(user, ProductId(product), state, cursor, limit);
        let page = self.observed.ledger.reservation_page(&item, text);
        assert_eq!(page, self.second_ledger.reservation_page(&item, text));
        let (rows, texts) =
            page.unwrap_or_else(|refusal| (vec![(refusal, None).into()], Default::default()));
        self.model.check_lookup((&item, text), &rows).unwrap();
        self.pages.check_page((&item, text), &rows, &self.model).unwrap();
        for (nth, row) in rows.iter().enumerate() {
            let id = ReservationView::from(row.record).id.0;
            assert_eq!(texts.get(nth), self.model.record_texts(id, self.observed.index));
        }
        self.later_pages += u32::from(cursor != 0 && rows.len() > 1);
        let [cursor, ..] = rows[0].answer.numbers();
        if cursor != 0 && rows.len() > 1 {
            self.lookups.push(PagedLookup { cursor: cursor as u32, ..lookup });
        }
    }

    /// Replaces the generated events in the commands of consumer groups by real events with the
    /// same sequence. The random `cause` of a nak selects the exceptions: one event in 16 stays as
    /// generated, and one in 16 is damaged.
    fn with_events(&self, batches: &[CommandBatch]) -> Vec<CommandBatch> {
        let mut batches = batches.to_vec();
        for batch in &mut batches {
            let CommandBatch::ConsumerGroups(items) = batch else { continue };
            for item in items {
                let ConsumerGroupCommand::Nak(nak) = item else { continue };
                let at = u64::from_le_bytes(nak.event[..8].try_into().unwrap());
                if let Some(event) = self.observed.events.get(at.wrapping_sub(1) as usize)
                    && nak.cause % 16 != 0
                {
                    nak.event.copy_from_slice(event.as_bytes());
                }
                if nak.cause % 16 == 1 {
                    nak.event[40] ^= 1;
                }
            }
        }
        batches
    }

    /// Applies an entry that changes only the index.
    fn apply_without_effect(&mut self, data: &[u8], voided: bool) {
        self.observed.index += 1;
        for ledger in [&mut self.observed.ledger, &mut self.second_ledger] {
            let mut effects = RecordedEffects::default();
            let applied = ledger.apply(self.observed.index, TERM, data, &mut effects).unwrap();
            assert_eq!(
                (applied, effects),
                (ApplyResult { voided, commands: 0 }, RecordedEffects::default())
            );
        }
        self.apply_to_model(data, &RecordedEffects::default());
    }

    /// Applies the last entry to the model too. The answers and the events must equal those of the
    /// ledger.
    fn apply_to_model(&mut self, data: &[u8], effects: &RecordedEffects) {
        let index = self.observed.index;
        let first_event = self.model.last_event() + 1;
        let data = data.to_vec().into();
        let entry = LogEntry { index, term: TERM, kind: EntryKind::Normal, data };
        self.model.replay(&entry).unwrap();
        let applied = self.model.applied_entry(index).unwrap();
        let answers: Vec<_> = applied.answers.iter().map(|(_, answer)| *answer).collect();
        assert_eq!(effects.answers, answers, "the answers of the ledger and of the model differ");
        let events = effects.events.iter().map(|event| to_event_record(event).event());
        let expected = (first_event..=applied.sequence).map(|at| self.model.event(at).copied());
        assert_eq!(events.collect::<Vec<_>>(), expected.collect::<Vec<_>>());
        for (nth, event) in effects.events.iter().enumerate() {
            let (_, expected) = self.model.event_with_texts(event.sequence).unwrap();
            assert_eq!(effects.event_texts.get(nth), expected.fields(), "{event:?}");
        }
    }

    /// Counts down the steps of `FreezeFor`, and then checks the frozen image. The entries since
    /// the freeze must not have changed it.
    fn check_frozen_image(&mut self) {
        let Some((steps, digest, image)) = self.frozen_image.take() else { return };
        if steps > 0 {
            self.frozen_image = Some((steps - 1, digest, image));
            return;
        }
        let sections: Vec<Vec<u8>> = image.sections().collect();
        assert_eq!(super::load(&sections, 3).unwrap().digest(), digest);
    }

    fn compare(&self) {
        let Self { observed, second_ledger, model, .. } = self;
        let ledger = &observed.ledger;
        assert_eq!(
            ledger.digest(),
            second_ledger.digest(),
            "the two ledgers are not byte-identical"
        );
        model.compare_ledger(ledger).unwrap();
        assert!(!ledger.has_due_holds(), "one sweep must expire all due holds");
        // The loops include products, users, ids and events that do not exist.
        let index = observed.index;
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
}

/// A command whose fields follow from its id, so that a repeated id is a retry.
pub(crate) fn derived_reserve(id: u128) -> ReserveCommand {
    let product = 1 + (id % u128::from(PRODUCTS)) as u64;
    let user = (id / 5 % u128::from(USERS)) as u64;
    reserve_command(id, product, user, 1 + (id % 3) as u32)
}
