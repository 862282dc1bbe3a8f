//! Executes the steps of a property test on a ledger that is compared with the model. Besides
//! entries, the steps are reloads, frozen images, and lookups whose pages are read between entries.
//!
//! Deliberately not here: the choice of the steps. Each test generates its own.

use sluice_ledger::command::{CommandBatch, ConsumerGroupCommand, EntryPayload, ReserveCommand};
use sluice_ledger::groups::ConsumerGroups;
use sluice_ledger::settings::LedgerSettings;
use sluice_ledger::{Image, Ledger};
use sluice_model::model::{PageChecker, Timeline};
use sluice_protocol::stock::ListReservationsItem;
use sluice_protocol::{ProductId, ReservationState, UserId};
use zerocopy::IntoBytes;

use super::commands::{TERM, entry_at, reserve_command};
use super::images::load;
use super::model_check::ModelCheck;
pub(crate) use super::model_check::{IDS, PRODUCTS, USERS};
use super::observed_ledger::ObservedLedger;
use super::recorded_effects::RecordedEffects;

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
            observed: ObservedLedger::with_model(SETTINGS),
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
        let mut effects = RecordedEffects::default();
        match step {
            ModelStep::Entry(change_ms, batches) => {
                let time_ms = self.proposer_time_ms.saturating_add_signed(*change_ms);
                let grace_ms = std::mem::take(&mut self.next_grace_ms);
                let batches = self.with_events(batches);
                effects = self.observed.apply_with_grace(time_ms, grace_ms, batches);
                // The next proposer starts from ledger time, even if this clock was far off.
                self.proposer_time_ms = self.observed.ledger.now_ms();
            }
            ModelStep::Voided(batches) => {
                let payload =
                    EntryPayload { proposer_term: TERM - 1, ..entry_at(u64::MAX, batches.clone()) };
                self.observed.apply_without_effect(&payload.encode(), true);
            }
            ModelStep::Outage(grace_ms) => self.next_grace_ms = *grace_ms,
            ModelStep::Format(format) => self.observed.format = *format,
            ModelStep::NoOp => self.observed.apply_without_effect(&[], false),
            ModelStep::Reload => self.observed.reload(),
            ModelStep::LookUp(lookup) => self.lookups.push(*lookup),
            ModelStep::FreezeFor(steps) => {
                let ledger = &mut self.observed.model_check.as_mut().unwrap().second_ledger;
                self.frozen_image = Some((*steps, ledger.digest(), ledger.freeze()));
            }
        }
        self.check_frozen_image();
        std::mem::take(&mut self.lookups).into_iter().for_each(|lookup| self.read_page(lookup));
        effects
    }

    /// The consumer groups of the observed ledger.
    pub(crate) fn groups(&self) -> &ConsumerGroups {
        self.observed.ledger.groups()
    }

    /// The model after the last step.
    pub(crate) fn model(&self) -> &Timeline {
        &self.observed.model_check.as_ref().unwrap().model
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
        let ModelCheck { model, second_ledger, .. } = self.observed.model_check.as_ref().unwrap();
        let text = user.map_or("", |(_, text)| text).as_bytes();
        let user = user.map(|(user, _)| UserId(user));
        let item = ListReservationsItem::new(user, ProductId(product), state, cursor, limit);
        let page = self.observed.ledger.reservation_page(&item, text);
        assert_eq!(page, second_ledger.reservation_page(&item, text));
        let (rows, texts) =
            page.unwrap_or_else(|refusal| (vec![(refusal, None).into()], Default::default()));
        model.check_lookup((&item, text), &rows).unwrap();
        self.pages.check_page((&item, text), &rows, model).unwrap();
        for (nth, row) in rows.iter().enumerate() {
            assert_eq!(texts.get(nth), model.row_texts(row).fields());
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

    /// Counts down the steps of `FreezeFor`, and then checks the frozen image. The entries since
    /// the freeze must not have changed it.
    fn check_frozen_image(&mut self) {
        let Some((steps, digest, image)) = self.frozen_image.take() else { return };
        if steps > 0 {
            self.frozen_image = Some((steps - 1, digest, image));
            return;
        }
        let sections: Vec<Vec<u8>> = image.sections().collect();
        assert_eq!(load(&sections, 3).unwrap().digest(), digest);
    }
}

/// A command whose fields follow from its id, so that a repeated id is a retry.
pub(crate) fn derived_reserve(id: u128) -> ReserveCommand {
    let product = 1 + (id % u128::from(PRODUCTS)) as u64;
    let user = (id / 5 % u128::from(USERS)) as u64;
    reserve_command(id, product, user, 1 + (id % 3) as u32)
}
