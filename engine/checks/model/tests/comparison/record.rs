//! Makes the rows of a takeover from the events of a lost cluster, and sends them like an operator
//! whose records lag, repeat each other and have errors.

use std::collections::BTreeMap;

use sluice_ledger::command::CommandBatch as Batch;
use sluice_model::model::Timeline;
use sluice_protocol::ReservationState::{Applied, Cancelled, Confirmed, Expired, Held};
use sluice_protocol::definition::Definition;
use sluice_protocol::event::{Event, EventKind};
use sluice_protocol::restore::ResumeItem;
use sluice_protocol::restore::admissions::SavedTiers;
use sluice_protocol::restore::listed::ListedHead;
use sluice_protocol::restore::rows::{
    SavedChange, SavedRow, TakeOverRun, UNKNOWN_DEADLINE, into_runs,
};
use sluice_protocol::{ProductId, Texts};
use zerocopy::IntoBytes;

use crate::shop::{RandomShop, order_texts, texts_batch};

/// The shop is paused. `lost` has the events of the cluster that it replaces.
pub(crate) fn catch_up(shop: &mut RandomShop, lost: &Timeline) {
    for _ in 0..shop.random.u32(1..=3) {
        let mut runs = draw_record(shop, lost.events_after(0));
        if shop.one_in(5) {
            damage(shop, &mut runs);
        }
        for frame in runs.chunks(shop.pick(&[1, 4, 12])) {
            let later_ms = shop.pick(&[0, 1, 1, 3]);
            shop.pair.apply(later_ms, take_over(frame));
            match shop.random.u32(..24) {
                0..2 => shop.live(1),
                2 => send_listed_order(shop),
                _ => {}
            }
        }
    }
    for _ in 0..shop.random.u32(..10) {
        send_listed_order(shop);
    }
    try_to_resume(shop);
}

fn try_to_resume(shop: &mut RandomShop) {
    let caught_up = ResumeItem::caught_up(shop.pair.now_ms() - shop.pick(&[0, 2000, 9000]));
    let caught_up = shop.pick(&[caught_up, caught_up.with_catalogue()]);
    let end = ResumeItem::new(shop.pick(&[0, 100]), shop.one_in(6), shop.one_in(4));
    // Some pauses are longer than one of their grace periods.
    let later_ms = shop.pick(&[1, 1, 1, 70_000]);
    shop.pair.apply(later_ms, vec![Batch::Resume(vec![end, caught_up, end])]);
    for product in Vec::from_iter(shop.pair.model.state().products().keys().copied()) {
        let count = shop.count(product);
        shop.pair.apply(40, vec![count]);
    }
    shop.pair.apply(1, vec![Batch::Resume(vec![end])]);
}

/// A record can lag for some products, and can lack the changes of the catalogue.
pub(crate) fn draw_record(shop: &mut RandomShop, events: &[(Event, Texts)]) -> Vec<TakeOverRun> {
    let lags = [(); 3].map(|()| shop.pick(&[0, 0, 0, 5, 20]));
    let is_stored = |(nth, (event, _)): &(usize, &(Event, Texts))| {
        nth + lags[(event.product.0 % 3) as usize] < events.len()
    };
    let events: Vec<_> = events.iter().enumerate().filter(is_stored).map(|it| it.1).collect();
    let mut runs = into_runs(order_table(&events));
    let changes = events.iter().filter_map(|(event, texts)| SavedChange::of(event, texts));
    let mut tiers = SavedTiers::of(&changes.collect::<Vec<_>>());
    runs.iter_mut().for_each(|run| tiers.add_to(run));
    let has_changes = !shop.one_in(4);
    for (event, texts) in events.into_iter().filter(|_| has_changes) {
        if let Some(change) = SavedChange::of(event, texts).filter(|_| !shop.one_in(12)) {
            runs.push(
                change.to_run(event.product, &Definition::decode(&change.definition).unwrap()),
            );
        }
    }
    // A catch-up sends a changed hold again, with the start of its first version.
    let changed = runs.iter().filter(|run| run.items[0].version() > 1);
    let older = changed.filter_map(|run| run.begun_at(run.items[0].time_ms().saturating_sub(300)));
    runs.extend(Vec::from_iter(older));
    runs.sort_by_key(|run| run.items[0].sequence());
    runs
}

/// The rows that a sink makes of these events: one for each reservation, return and count.
pub(crate) fn order_table(events: &[&(Event, Texts)]) -> Vec<SavedRow> {
    let (mut reservations, mut rows) = (BTreeMap::<_, SavedRow>::new(), Vec::new());
    for (event, texts) in events {
        let Event { id, product, user, sequence, time_ms, detail, .. } = *event;
        let (quantity, texts) = (event.quantity as u32, texts.clone());
        let row = SavedRow {
            id,
            product,
            user,
            quantity,
            state: Held,
            sequence,
            time_ms,
            detail: 0,
            texts,
        };
        let row = match event.kind {
            EventKind::Reserved => {
                SavedRow { time_ms: detail, detail: detail.saturating_sub(time_ms) as u32, ..row }
            }
            EventKind::Confirmed => SavedRow { state: Confirmed, ..row },
            EventKind::Cancelled => SavedRow { state: Cancelled, detail: detail as u32, ..row },
            EventKind::Expired => SavedRow { state: Expired, detail: UNKNOWN_DEADLINE, ..row },
            EventKind::Returned => SavedRow { state: Applied, detail: detail as u32 & 3, ..row },
            EventKind::Counted => SavedRow { state: Applied, user: detail.into(), ..row },
            EventKind::Extended if let Some(hold) = reservations.remove(&id) => {
                SavedRow { time_ms: detail, ..hold }
            }
            EventKind::Extended => SavedRow { sequence: 0, time_ms: detail, ..row },
            _ => continue,
        };
        match row.state {
            Applied => rows.push(row),
            _ => rows.extend(reservations.insert(id, row).filter(|it| it.state == Confirmed)),
        }
    }
    rows.into_iter().chain(reservations.into_values()).collect()
}

/// Changes the id, the product, the user, the sequence, the units, the version, the number of lines
/// or the state of some rows.
fn damage(shop: &mut RandomShop, runs: &mut [TakeOverRun]) {
    for run in runs {
        if shop.one_in(6) {
            let (at, bits) =
                (shop.pick(&[0, 16, 24, 39, 48, 56, 60, 62]), shop.pick(&[1, 2, 3, 7]));
            run.items.iter_mut().for_each(|item| item.as_mut_bytes()[at] ^= bits);
        }
    }
}

pub(crate) fn send_listed_order(shop: &mut RandomShop) {
    let mut order = if shop.one_in(4) { shop.new_order() } else { shop.known_order() };
    if shop.one_in(5) {
        order.items[0] = shop.item();
    }
    let state = shop.pick(&[Held, Confirmed, Confirmed, Confirmed, Cancelled, Expired]);
    let user = if shop.one_in(10) { order.user + 1 } else { order.user };
    let head = ListedHead::new(order.id.into(), user.into(), state);
    let lines: Vec<_> =
        order.items.iter().map(|(id, units)| (ProductId(*id), *units, false)).collect();
    let run = |head: ListedHead| TakeOverRun::new(head.items(&lines), order_texts(&order).into());
    // Nothing defines the order in which two listed holds with the same deadline expire.
    shop.pair.apply(1, take_over(&[run(head.as_question())]));
    shop.pair.apply(200, take_over(&[run(head)]));
}

pub(crate) fn take_over(runs: &[TakeOverRun]) -> Vec<Batch> {
    let texts = runs.iter().flat_map(|run| (0..run.items.len()).map(|nth| run.texts_of(nth)));
    vec![texts_batch(texts), Batch::TakeOver(runs.iter().flat_map(|it| it.items.clone()).collect())]
}
