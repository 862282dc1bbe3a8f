//! Drops after a restore.
//!
//! - `twin`: a random shop that was lost, against the one that was not
//! - `records`: records that lack stamps, changes or pieces
//! - `added_settings`: the settings that only some releases know
//! - `draws`: which keys a restored drop may use
//! - `forgetting`: the counts that a limit keeps of forgotten buyers
//! - `waiting`: users who have joined after the backup

mod added_settings;
mod draws;
mod forgetting;
mod records;
mod twin;
mod waiting;

use std::collections::BTreeMap;
use std::ops::Range;
use std::time::Duration;

use sluice_ledger::command::CommandBatch as Batch;
use sluice_ledger::effect::{LedgerChange, LedgerEvent};
use sluice_ledger::settings::LedgerSettings;
use sluice_protocol::drops::{
    ChangeHead, CommitDropItem, DropCalendar, DropChange, DropPartItem, DropStatus, DropSubject,
    DropTerms, NEVER, OfferTerms, Packed, ReadDropItem, SlotSeries, SteerAction, SteerSaleItem,
};
use sluice_protocol::key_limit::Renewal;
use sluice_protocol::restore::ResumeItem;
use sluice_protocol::sale::SaleName;
use sluice_protocol::ticket::KeySecret;
use sluice_protocol::{Answer, Status, Texts};

use crate::ledger_support::ObservedLedger;
use crate::ledger_support::commands::{put_command, reserve_command};
use crate::ledger_support::restores::{runs_of, take_over};

const MINUTE: u64 = 60_000;
const HOUR: u64 = 60 * MINUTE;
const START: u64 = 480_000 * HOUR;
/// Only drops sell these two.
const SHOES: u64 = 1;
const BOOTS: u64 = 2;
/// They are always on sale.
const SOCKS: u64 = 3;

/// A ledger with the events since its last backup.
struct DropShop {
    observed: ObservedLedger,
    events: Vec<(LedgerEvent, Texts)>,
    /// When each hold began, also before the backup.
    starts_ms: BTreeMap<u128, u64>,
}

fn name(text: &str) -> SaleName {
    SaleName::new(text).unwrap()
}

fn every(period_ms: u64, first_ms: u64) -> Renewal {
    Renewal::new("", Duration::from_millis(period_ms), [first_ms]).unwrap()
}

fn once(minutes: Range<u64>) -> DropCalendar {
    DropCalendar::once(START + minutes.start * MINUTE, START + minutes.end * MINUTE)
}

/// A slot in these minutes of each hour.
fn hourly(minutes: Range<u64>) -> DropCalendar {
    let [starts, ends] = [minutes.start, minutes.end].map(|it| every(HOUR, START + it * MINUTE));
    DropCalendar { slots: vec![SlotSeries { starts, ends }], ..DropCalendar::once(START, NEVER) }
}

/// A drop with a quota of two shoes and two socks.
fn two_each(calendar: DropCalendar) -> DropChange {
    let offers = [SHOES, SOCKS].map(|product| (product.into(), Some(OfferTerms::new(2))));
    DropChange { offers: offers.into(), ..DropTerms::new(calendar).into() }
}

fn commit_batches(drop: &str, revision: u64, number: u64, change: &DropChange) -> Vec<Batch> {
    // Without added settings, it has the bytes that each release sends.
    let head = Some(ChangeHead::of(change)).filter(|head| head.last_set > 0);
    let bytes = head.unwrap_or_default().pack_change(change);
    let secret = KeySecret([1; 32]).derive(&number.to_le_bytes());
    let item = CommitDropItem::new(name(drop), revision, number, bytes.len(), secret);
    vec![Batch::StageDrop(DropPartItem::split(number, &bytes)), Batch::CommitDrop(vec![item])]
}

fn steering(drop: &str, action: &SteerAction) -> Vec<Batch> {
    vec![Batch::SteerSale(vec![SteerSaleItem::new(name(drop), action).unwrap()])]
}

impl DropShop {
    fn new() -> Self {
        let settings = LedgerSettings { records_max: 9999, retention_ms: 1000 * HOUR };
        let mut observed = ObservedLedger::new(settings, 1);
        let mut puts = [SHOES, BOOTS, SOCKS].map(|product| put_command(product, 200, 600_000));
        puts[..2].iter_mut().for_each(|put| put.opens_ms = NEVER);
        observed
            .apply(START, vec![Batch::PutProduct(puts.into()), Batch::RecordCatalogue(vec![0])]);
        Self { observed, events: Vec::new(), starts_ms: BTreeMap::new() }
    }

    fn now_ms(&self) -> u64 {
        self.observed.ledger.now_ms()
    }

    fn apply_at(&mut self, time_ms: u64, batches: Vec<Batch>) -> Vec<Answer> {
        let effects = self.observed.apply(time_ms, batches);
        self.events.extend(effects.events_with_texts());
        let holds =
            effects.events.iter().filter(|it| matches!(it.change, LedgerChange::Reserved { .. }));
        self.starts_ms.extend(holds.map(|event| (event.id.0, event.time_ms)));
        effects.answers
    }

    /// Returns the last status.
    fn send(&mut self, batches: Vec<Batch>) -> Status {
        self.apply_at(self.now_ms(), batches).last().unwrap().status().unwrap()
    }

    fn go_to(&mut self, minute: u64) {
        self.apply_at(START + minute * MINUTE, Vec::new());
    }

    fn read<T: Packed>(&self, drop: &str, subject: DropSubject) -> Option<T> {
        let (_, packed) =
            self.observed.ledger.read_drop(&ReadDropItem::new(name(drop), subject, 0)).ok()?;
        T::from_packed(&packed)
    }

    fn status(&self, drop: &str) -> Option<DropStatus> {
        self.read(drop, DropSubject::Status)
    }

    fn commit(&self, drop: &str, change: &DropChange) -> Vec<Batch> {
        let revision = self.status(drop).map_or(0, |status| status.revision);
        commit_batches(drop, revision, self.now_ms() + self.observed.ledger.index(), change)
    }

    #[track_caller]
    fn change(&mut self, drop: &str, change: &DropChange) {
        assert_eq!(self.send(self.commit(drop, change)), Status::Done);
    }

    /// Returns the answer to the reserve. Each id is another user.
    fn buy(&mut self, id: u64, product: u64) -> Status {
        let status =
            self.send(vec![Batch::Reserve(vec![reserve_command(id.into(), product, id, 1)])]);
        self.send(vec![Batch::Confirm(vec![id.into()])]);
        status
    }

    /// Returns the shop that is restored from this backup.
    fn back_up(&mut self) -> Self {
        self.events.clear();
        Self { observed: self.observed.restored(), events: Vec::new(), starts_ms: BTreeMap::new() }
    }

    fn catch_up(&mut self, lost: &Self) -> Vec<Answer> {
        self.apply_at(lost.now_ms(), Vec::new());
        let mut runs = runs_of(&lost.events);
        let changed = runs.iter().filter(|run| run.items[0].version() > 1);
        let older = changed.filter_map(|run| run.begun_at(lost.starts_ms[&run.items[0].id().0]));
        runs.extend(Vec::from_iter(older));
        let answers = take_over(&mut self.observed, &runs);
        self.send(vec![Batch::Resume(vec![ResumeItem::caught_up(0).with_catalogue()])]);
        answers
    }

    fn resume(&mut self) {
        self.send(vec![Batch::Resume(vec![ResumeItem::new(0, true, true)])]);
        self.observed.reload();
    }
}
