//! A shop that is lost after its backup, and the commands with which a restored ledger takes over
//! its orders.

use std::collections::BTreeMap;

use proptest::prelude::ProptestConfig;
use sluice_ledger::Ledger;
use sluice_ledger::command::{CommandBatch as Batch, RaiseLimitsCommand};
use sluice_ledger::effect::{LedgerChange, LedgerEvent};
use sluice_protocol::ReservationState::{Applied, Cancelled, Confirmed, Expired, Held};
use sluice_protocol::definition::Definition;
use sluice_protocol::event::EventRecord;
use sluice_protocol::restore::ResumeItem;
use sluice_protocol::restore::admissions::SavedTiers;
use sluice_protocol::restore::rows::{
    SavedChange, SavedRow, TakeOverRun, UNKNOWN_DEADLINE, into_runs,
};
use sluice_protocol::{Answer, ProductId, Status, Texts};

use super::commands::texts_batch;
use super::model_comparison::{ModelStep, USERS};
use super::observed_ledger::ObservedLedger;
use super::random_shop::RandomShop;

/// The time of the restore, after all entries of the lost shop.
pub(crate) const LATER_MS: u64 = 2_000_000;

/// With these limits, a ledger forgets nothing within a test.
pub(crate) const HIGH_LIMITS: RaiseLimitsCommand =
    RaiseLimitsCommand { records_max: 9999, retention_ms: 9_000_000 };

/// The step before which the backup is taken.
const BACKUP_STEP: usize = 16;

/// A random shop that has sold on after its backup, and the ledger that was restored from it.
pub(crate) struct LostShop {
    pub(crate) shop: RandomShop,
    /// All events of the shop.
    pub(crate) events: Vec<(LedgerEvent, Texts)>,
    /// How many of them precede the backup.
    pub(crate) events_in_backup: usize,
    pub(crate) restored: ObservedLedger,
}

impl LostShop {
    /// Runs a shop for this many steps. With `restrict`, a takeover can be exact: the shop forgets
    /// nothing after its backup, and `restrict` removes what the takeover could not know from each
    /// later entry.
    pub(crate) fn new(seed: u64, steps: usize, restrict: Option<fn(&mut Vec<Batch>)>) -> Self {
        println!("seed {seed}");
        let mut shop = RandomShop::new(seed);
        let mut events = Vec::new();
        let mut backup = None;
        for number in 0..steps {
            let mut step = shop.step();
            if number == BACKUP_STEP - 1 && restrict.is_some() {
                step = ModelStep::Entry(0, vec![Batch::RaiseLimits(vec![HIGH_LIMITS])]);
            }
            if number == BACKUP_STEP {
                backup = Some((shop.comparison.restored(), events.len()));
            }
            if number >= BACKUP_STEP
                && let Some(restrict) = restrict
                && let ModelStep::Entry(_, batches) = &mut step
            {
                restrict(batches);
            }
            events.extend(shop.comparison.apply_step(&step).events_with_texts());
        }
        let (mut restored, events_in_backup) = backup.unwrap();
        send(&mut restored, Batch::RaiseLimits(vec![HIGH_LIMITS]));
        Self { shop, events, events_in_backup, restored }
    }

    /// The order table, if a sink has stored only these events.
    pub(crate) fn table(&self, is_stored: impl Fn(&LedgerEvent) -> bool) -> Vec<SavedRow> {
        table_of(self.events.iter().filter(|(event, _)| is_stored(event)))
    }
}

/// The rows that a sink makes of these events.
pub(crate) fn table_of<'a>(
    events: impl Iterator<Item = &'a (LedgerEvent, Texts)>,
) -> Vec<SavedRow> {
    let mut rows: BTreeMap<(u8, u128), SavedRow> = BTreeMap::new();
    for (event, texts) in events {
        let LedgerEvent { id, product, mut user, mut sequence, mut time_ms, .. } = *event;
        let hold = rows.get(&(0, id.0)).filter(|row| row.state == Held);
        let (key, state, detail) = match event.change {
            LedgerChange::Reserved { deadline_ms } => {
                time_ms = deadline_ms;
                ((0, id.0), Held, deadline_ms.saturating_sub(event.time_ms) as u32)
            }
            LedgerChange::Extended { deadline_ms } => {
                let began_ms = hold.map_or(time_ms, |row| row.time_ms - u64::from(row.detail));
                sequence = hold.map_or(0, |row| row.sequence);
                time_ms = deadline_ms;
                ((0, id.0), Held, deadline_ms.saturating_sub(began_ms) as u32)
            }
            LedgerChange::Confirmed | LedgerChange::ConfirmedAs(_) => ((0, id.0), Confirmed, 0),
            LedgerChange::Cancelled { reason } => ((0, id.0), Cancelled, reason),
            LedgerChange::Expired => {
                time_ms = hold.map_or(time_ms, |row| row.time_ms);
                ((0, id.0), Expired, hold.map_or(UNKNOWN_DEADLINE, |_| 0))
            }
            LedgerChange::Returned(units) => {
                ((1, sequence.into()), Applied, units.detail() as u32 & 3)
            }
            LedgerChange::Counted { moment_ms } => {
                user = moment_ms.into();
                ((2, sequence.into()), Applied, 0)
            }
            _ => continue,
        };
        let (quantity, texts) = (event.quantity as u32, texts.clone());
        rows.insert(
            key,
            SavedRow { id, product, user, quantity, state, sequence, time_ms, detail, texts },
        );
    }
    rows.into_values().collect()
}

pub(crate) fn changes_of(events: &[(LedgerEvent, Texts)]) -> Vec<SavedChange> {
    let change = |(event, texts): &(LedgerEvent, Texts)| {
        SavedChange::of(&EventRecord::from(*event).event().unwrap(), texts)
    };
    events.iter().filter_map(change).collect()
}

/// The whole takeover of these events.
pub(crate) fn runs_of(events: &[(LedgerEvent, Texts)]) -> Vec<TakeOverRun> {
    let changes = changes_of(events);
    let mut runs = into_runs(table_of(events.iter()));
    let mut tiers = SavedTiers::of(&changes);
    runs.iter_mut().for_each(|run| tiers.add_to(run));
    for change in changes {
        let definition = Definition::decode(&change.definition).unwrap();
        runs.push(change.to_run(change.product.id(), &definition));
    }
    runs.sort_by_key(|run| run.items[0].sequence());
    runs
}

/// Applies one batch to a restored ledger, a millisecond after its last entry.
pub(crate) fn send(ledger: &mut ObservedLedger, batch: Batch) -> Status {
    let time_ms = ledger.ledger.now_ms().max(LATER_MS) + 1;
    ledger.apply(time_ms, vec![batch]).answers[0].status().unwrap()
}

/// Also checks that there is no event, and that the image stays valid.
pub(crate) fn take_over(ledger: &mut ObservedLedger, runs: &[TakeOverRun]) -> Vec<Answer> {
    let texts = runs.iter().flat_map(|run| (0..run.items.len()).map(move |nth| run.texts_of(nth)));
    let items = runs.iter().flat_map(|run| run.items.clone()).collect();
    let effects = ledger.apply(LATER_MS, vec![texts_batch(texts), Batch::TakeOver(items)]);
    assert_eq!(effects.events, []);
    ledger.reload();
    effects.answers
}

pub(crate) fn resume(
    ledger: &mut ObservedLedger,
    skips_catch_up: bool,
    accepts_risk: bool,
) -> Status {
    send(ledger, Batch::Resume(vec![ResumeItem::new(50, skips_catch_up, accepts_risk)]))
}

pub(crate) fn seeds() -> std::ops::Range<u64> {
    0..u64::from(ProptestConfig::default().cases / 10).max(24)
}

/// The held, the sold and the unsold units of each product, and those of each user.
pub(crate) fn units(ledger: &Ledger) -> Vec<([u64; 3], Vec<u64>)> {
    let all = ledger.products_from(ProductId(0)).map(|it| {
        let shortfall = ledger.product_reply(it).answer.numbers()[1];
        let users = (0..USERS).map(|user| ledger.user_units(it.product, user.into()));
        ([it.held, it.sold, it.free + it.held - shortfall], users.collect())
    });
    all.collect()
}
