//! A random shop is lost, restored and caught up. It must then show the same drops as the shop that
//! was not lost, and give the same answers with the same deadlines, also to late copies.

use std::collections::BTreeSet;

use sluice_ledger::command::{
    BasketCommand, CancelCommand, CommandBatch as Batch, ReserveCommand, SaleCommand, TicketVerdict,
};
use sluice_protocol::basket::ReturnItem;
use sluice_protocol::drops::{
    DropCalendar, DropChange, DropStatus, DropSubject, DropTerms, MemoPage, OfferTerms, OfferTier,
    ProductChange, ProductPage, RoundPage, RoundTimes, SteerAction, StockChange,
};
use sluice_protocol::key_limit::{KeyLimit, KeyLimitItem};
use sluice_protocol::replacement::ReplaceItem;
use sluice_protocol::sale::{PutSaleItem, SaleChange};
use sluice_protocol::text::{BuyerKey, KeyKind, TextFields};
use sluice_protocol::{Answer, ReservationState, Status};

use super::{
    BOOTS, DropShop, HOUR, MINUTE, SHOES, SOCKS, START, every, hourly, name, once, steering,
};
use crate::ledger_support::commands::{put_command, reserve_command, texts_batch};
use crate::ledger_support::restores::{runs_of, seeds, take_over};

/// The drop "once" creates these. A ticket contains a place in the hall.
const TICKET: u64 = 4;
const HALL: u64 = 5;
const CAP: u64 = 6;
const NAMES: [&str; 3] = ["slots", "once", "sale"];

struct DropHistory {
    dice: Dice,
    last_id: u128,
    /// The id and the version of the last orders.
    orders: Vec<(u128, u16)>,
    /// The requests that have made holds.
    accepted: Vec<Vec<Batch>>,
}

/// A linear congruential generator.
struct Dice(u64);

impl Dice {
    fn below(&mut self, end: usize) -> usize {
        self.0 = self.0.wrapping_mul(6_364_136_223_846_793_005).wrapping_add(1);
        (self.0 >> 33) as usize % end
    }

    fn pick<T: Copy>(&mut self, choices: &[T]) -> T {
        choices[self.below(choices.len())]
    }
}

fn card(value: &str) -> BuyerKey {
    BuyerKey::new(&[7; 32], "card", value).unwrap()
}

/// The status. For a hold, also its deadline, and the latest one if an extension was too long.
fn outcome(answer: &Answer) -> (Status, Option<[u64; 2]>) {
    let [_, times_ms @ ..] = answer.numbers();
    (answer.status().unwrap(), (answer.state() == ReservationState::Held).then_some(times_ms))
}

impl DropHistory {
    fn begin(seed: u64) -> (Self, DropShop) {
        println!("seed {seed}");
        let mut shop = DropShop::new();
        let sale = PutSaleItem::new(name("sale"), SaleChange::default());
        shop.send(vec![Batch::Sales(vec![SaleCommand::Put(sale)])]);
        (Self { dice: Dice(seed), last_id: 0, orders: Vec::new(), accepted: Vec::new() }, shop)
    }

    /// Sends the next request to all shops, which must answer alike.
    fn step(&mut self, shops: &mut [&mut DropShop]) -> Status {
        let time_ms =
            shops[0].now_ms() + self.dice.pick(&[1, 1, 1, MINUTE, 2 * MINUTE, 9 * MINUTE]);
        let batches = match self.dice.pick(&[0, 1, 2, 3, 4, 5, 6, 7]) {
            0 => self.change(shops[0]),
            1 => self.steer(),
            _ => self.order(time_ms),
        };
        let mut answers = shops.iter_mut().map(|shop| {
            shop.apply_at(time_ms, Vec::new());
            Vec::from_iter(shop.apply_at(time_ms, batches.clone()).iter().map(outcome))
        });
        let first = answers.next().unwrap();
        answers.for_each(|other| assert_eq!(other, first, "{batches:?}"));
        let (status, _) = first[0];
        if let (Some(Batch::Basket(items)), Status::Reserved) = (batches.last(), status) {
            self.orders.truncate(3);
            self.orders.insert(0, (items[0].reserve.id, items[0].version));
            self.accepted.push(batches);
        }
        status
    }

    fn order(&mut self, time_ms: u64) -> Vec<Batch> {
        self.last_id += 1;
        let id = self.last_id;
        if self.orders.is_empty() {
            return self.basket(id, 1);
        }
        let (order, version) = self.dice.pick(&self.orders);
        let whole = ReturnItem::new(id.into(), order.into(), None);
        match self.dice.pick(&[0, 0, 0, 1, 2, 3, 4, 4, 5, 6, 6, 6, 6, 6]) {
            0 => vec![Batch::Confirm(vec![order])],
            1 => self.basket(order, version + 1),
            2 => vec![Batch::Return(vec![whole.with_terms(false, self.dice.pick(&[false, true]))])],
            3 => {
                let [old, new] = [SOCKS, self.dice.pick(&[SHOES, BOOTS])]
                    .map(|it| ReplaceItem::exchange(whole.with_line(it.into(), 1, 2), true));
                vec![Batch::ReplaceOrder(vec![old, new.for_new_order()])]
            }
            4 => vec![Batch::Extend(vec![(order, time_ms + self.dice.pick(&[6, 31]) * MINUTE)])],
            5 => self.accepted[self.dice.below(self.accepted.len())].clone(),
            _ => self.basket(id, 1),
        }
    }

    fn basket(&mut self, id: u128, version: u16) -> Vec<Batch> {
        let products = self.dice.pick(&[
            &[SHOES][..],
            &[SOCKS],
            &[BOOTS],
            &[TICKET],
            &[SOCKS, BOOTS],
            &[SHOES, SOCKS],
        ]);
        let ticket = self.dice.pick(&[TicketVerdict::Absent, TicketVerdict::Valid(1)]);
        let item = |product: &u64| BasketCommand {
            version,
            item_count: products.len() as u8,
            ..ReserveCommand { ticket, ..reserve_command(id, *product, id as u64 % 3, 1) }.into()
        };
        let keys = [card(self.dice.pick(&["a", "b"]))];
        let texts = texts_batch([TextFields { keys: &keys, ..TextFields::NONE }, TextFields::NONE]);
        vec![texts, Batch::Basket(products.iter().map(item).collect())]
    }

    fn steer(&mut self) -> Vec<Batch> {
        let drop = self.dice.pick(&NAMES);
        let trial = SteerAction::BeginTrial { testers: Vec::new(), wait_ms: 0, length_ms: 300_000 };
        let limit = KeyLimit::new(card("a").kind, self.dice.pick(&[0, 3]));
        match self.dice.pick(&[0, 1, 1, 1, 2, 2, 2, 3, 4, 5, 6, 7]) {
            0 => steering(drop, &SteerAction::Pause { message: "ä".repeat(100) }),
            2 => steering(drop, &trial),
            3 => steering(drop, &SteerAction::EndTrial),
            4 => vec![Batch::SetKeyLimit(vec![KeyLimitItem::new(name(drop), limit, 0)])],
            5 => vec![Batch::Sales(vec![SaleCommand::Remove(name("once"))])],
            6 if drop == "once" => steering(drop, &SteerAction::CallOff),
            7 if drop == "once" => vec![Batch::Sales(vec![SaleCommand::Close(name(drop))])],
            _ => steering(drop, &SteerAction::Resume),
        }
    }

    fn change(&mut self, shop: &DropShop) -> Vec<Batch> {
        let opens_ms = shop.now_ms() + self.dice.pick(&[0, 0, 20 * MINUTE]);
        let closes_ms = opens_ms + 40 * MINUTE;
        let (drop, products) =
            self.dice.pick(&[("slots", [SHOES, SOCKS]), ("once", [BOOTS, TICKET])]);
        let mut calendar = DropCalendar::once(opens_ms, closes_ms);
        if drop == "slots" {
            calendar = hourly(self.dice.pick(&[0, 0, 5])..40);
            let moved = RoundTimes {
                slot_ms: opens_ms / HOUR * HOUR,
                opens_ms,
                closes_ms: opens_ms + 9 * MINUTE,
            };
            calendar.moved = self.dice.pick(&[None, None, Some(moved)]);
            let skipped_ms = self.dice.pick(&[None, None, Some(moved.slot_ms), Some(opens_ms)]);
            calendar.added.skipped_ms.extend(skipped_ms.iter().flat_map(|ms| [*ms, ms + HOUR]));
        }
        let mut change = DropChange::from(DropTerms {
            limit: self.dice.pick(&[0, 2]),
            unpaid_holds: self.dice.pick(&[1, 3]),
            key_limits: vec![KeyLimit::new(KeyKind::USER, 3).renewing(every(3 * HOUR, START))],
            ..DropTerms::new(calendar)
        });
        change.terms.added.limit_in_all_slots = self.dice.pick(&[0, 2, 4]);
        change
            .terms
            .added
            .kinds_in_all_slots
            .extend(self.dice.pick(&[None, Some(card("a").kind.to_bits())]));
        change.offers = products.map(|product| (product.into(), self.offer())).into();
        change.memo = self.dice.pick(&[None, Some(300)]).map(|len| vec![self.last_id as u8; len]);
        let of = |product: u64, stock| ProductChange {
            product: product.into(),
            stock: Some(stock),
            contains: None,
            is_capacity: None,
        };
        if shop.observed.ledger.product(HALL.into()).is_none() {
            let contains = Some(vec![(HALL.into(), 1)]);
            change.products = vec![
                ProductChange { contains, ..of(TICKET, StockChange::Create(None)) },
                ProductChange { is_capacity: Some(true), ..of(HALL, StockChange::Create(Some(9))) },
            ];
        } else if change.memo.is_some() {
            change.products = vec![of(SHOES, StockChange::Count { units: 50, taken_ms: 0 })];
        } else if self.dice.below(8) == 0 {
            let ticket = of(TICKET, StockChange::Create(None));
            change.products =
                vec![ProductChange { stock: None, contains: Some(Vec::new()), ..ticket }];
        }
        shop.commit(drop, &change)
    }

    fn offer(&mut self) -> Option<OfferTerms> {
        let tier = OfferTier { early_ms: 5 * MINUTE, set_aside: 1, ..OfferTier::default() };
        let terms = OfferTerms {
            limit: self.dice.pick(&[0, 1]),
            hold_ms: self.dice.pick(&[300_000, 1_800_000]),
            tiers: self.dice.pick(&[None, Some((1, tier))]).into_iter().collect(),
            ..OfferTerms::new(self.dice.pick(&[2, 5]))
        };
        self.dice.pick(&[true, true, true, true, false]).then_some(terms)
    }
}

/// Until a record has named a round, the takeover guesses that of each order.
fn sell_a_cap(shop: &mut DropShop) {
    shop.send(vec![Batch::PutProduct(vec![put_command(CAP, 1, 1000)])]);
    let offers = vec![(CAP.into(), Some(OfferTerms::new(1)))];
    shop.change("caps", &DropChange { offers, ..DropTerms::new(once(0..9999)).into() });
    assert_eq!(shop.buy(9999, CAP), Status::Reserved);
}

/// All that staff can read, but the times of past rounds, which no order proves.
fn shown(shop: &DropShop) -> Vec<String> {
    let mut lines = Vec::new();
    for drop in NAMES {
        let status = shop.status(drop).map(|it| DropStatus { id: 0, lacks_secret: false, ..it });
        lines.push(format!("{status:?}"));
        lines.push(format!("{:?}", shop.read::<MemoPage>(drop, DropSubject::Memo)));
        for round in
            shop.read::<RoundPage>(drop, DropSubject::Rounds).into_iter().flat_map(|it| it.rounds)
        {
            let products = shop.read::<ProductPage>(drop, DropSubject::Products(Some(round.round)));
            lines.push(format!("{:?} {:?} {products:?}", round.round, round.results));
        }
    }
    lines
}

#[track_caller]
fn assert_alike(restored: &DropShop, lost: &DropShop) {
    shown(restored).iter().zip(&shown(lost)).for_each(|(own, other)| assert_eq!(own, other));
}

/// Compares the times of all holds. An expiry from before the restore is final, so the lost shop
/// makes it final too.
fn compare_holds(restored: &mut DropShop, lost: &mut DropShop) {
    for id in Vec::from_iter(lost.starts_ms.keys().copied()) {
        let [own, other] = [&mut *restored, &mut *lost].map(|shop| {
            let refusal = shop.apply_at(0, vec![Batch::Extend(vec![(id, START + 999 * HOUR)])])[0];
            let (state, hold) = shop.observed.ledger.reservation(id.into()).unwrap();
            (state, hold.deadline_ms, hold.ended_ms, outcome(&refusal))
        });
        assert_eq!(own, other, "{id}");
        let (state, hold) = restored.observed.ledger.reservation(id.into()).unwrap();
        let gap_end = restored.observed.ledger.restore_status().unwrap().gap_end();
        if state == ReservationState::Expired && hold.sequence <= gap_end {
            assert_eq!(restored.apply_at(0, vec![Batch::Confirm(vec![id])])[0].state(), state);
            lost.send(vec![Batch::Cancel(vec![CancelCommand { id, reason: 0 }])]);
        }
    }
}

#[test]
fn a_restored_shop_has_the_drops_and_gives_the_answers_of_its_twin() {
    let mut statuses = BTreeSet::new();
    for seed in seeds() {
        let (mut history, mut lost) = DropHistory::begin(seed);
        for _ in 0..history.dice.pick(&[0, 10, 25, 50]) {
            history.step(&mut [&mut lost]);
        }
        let mut restored = lost.back_up();
        sell_a_cap(&mut lost);
        for _ in 0..history.dice.pick(&[20, 50, 100]) {
            history.step(&mut [&mut lost]);
        }
        let time_ms = lost.now_ms() + history.dice.pick(&[1, 1, 1, 30 * MINUTE]);
        restored.apply_at(time_ms, Vec::new());
        let runs = runs_of(&lost.events);
        take_over(&mut restored.observed, &runs[..runs.len() * (seed as usize % 8) / 8]);
        let answers = restored.catch_up(&lost);
        assert!(answers.iter().all(|it| it.status() == Some(Status::Done)), "{answers:?}");
        assert!(!restored.catch_up(&lost).iter().any(Answer::has_changed));
        restored.resume();
        lost.apply_at(time_ms, Vec::new());
        assert_alike(&restored, &lost);
        compare_holds(&mut restored, &mut lost);
        for _ in 0..40 {
            statuses.insert(history.step(&mut [&mut lost, &mut restored]).name());
        }
        assert_alike(&restored, &lost);
    }
    for status in [Status::Confirmed, Status::Insufficient, Status::LimitReached, Status::NotOpen] {
        assert!(statuses.contains(status.name()), "{statuses:?}");
    }
}

#[test]
fn a_damaged_record_with_holes_leaves_a_valid_ledger() {
    for seed in seeds().step_by(3) {
        let (mut history, mut lost) = DropHistory::begin(seed);
        let mut restored = lost.back_up();
        for _ in 0..60 {
            history.step(&mut [&mut lost]);
        }
        let mut runs = runs_of(&lost.events);
        let mut pick = |len: usize| history.dice.below(len);
        runs.retain(|_| pick(30) > 0);
        for run in &mut runs {
            let mut note = run.texts.fields().note.to_vec();
            for bytes in run.rounds.values_mut().chain([&mut note]).filter(|it| !it.is_empty()) {
                let at = pick(bytes.len());
                bytes[at] ^= u8::from(pick(6) == 0) << pick(8);
            }
            run.texts = TextFields { note: &note, ..run.texts.fields() }.into();
        }
        restored.apply_at(lost.now_ms(), Vec::new());
        take_over(&mut restored.observed, &runs);
        restored.resume();
        for _ in 0..20 {
            history.step(&mut [&mut restored]);
        }
        restored.observed.reload();
    }
}
