//! Chooses the changes of drops. Rounds last about a second, or a few with a waiting room.

use std::time::Duration;

use sluice_ledger::command::CommandBatch as Batch;
use sluice_protocol::drops::{
    BeaconTerms, CommitDropItem, DropCalendar, DropChange, DropPartItem, DropStatus, DropTerms,
    NEVER, NO_QUOTA, OfferTerms, OfferTier, Packed, ProductChange, RoomTerms, RoundTimes,
    SlotSeries, StockChange,
};
use sluice_protocol::key_limit::Renewal;
use sluice_protocol::line::BeaconSource;
use sluice_protocol::sale::SaleName;
use sluice_protocol::ticket::KeySecret;
use sluice_protocol::{ProductId, ProductKey};

use super::days::DropShop;

impl DropShop {
    /// Usually the change is whole, and has the present revision.
    pub(super) fn commit(&mut self, name: SaleName, bytes: &[u8]) -> Vec<Batch> {
        let number = self.random.u64(..);
        let revision = self.status(name).map_or(0, |it| it.revision) + u64::from(self.one_in(30));
        let secret = KeySecret([self.random.u8(..60); 32]);
        let mut parts = DropPartItem::split(number, bytes);
        let mut items = vec![CommitDropItem::new(name, revision, number, bytes.len(), secret)];
        match self.random.u32(..30) {
            0 => parts.reverse(),
            1 => parts.extend(parts.clone()),
            2 => items.push(items[0]),
            3 => items.insert(0, items[0].as_preview()),
            4 => items.clear(),
            _ => {}
        }
        vec![Batch::StageDrop(parts), Batch::CommitDrop(items)]
    }

    pub(super) fn change_drop(&mut self, name: SaleName) -> Vec<Batch> {
        let change = self.next_change(name);
        self.commit(name, &change.to_packed())
    }

    pub(super) fn next_change(&mut self, name: SaleName) -> DropChange {
        let Some(DropStatus { terms: Some(terms), round: Some(round), .. }) = self.status(name)
        else {
            return self.new_drop(name);
        };
        let mut change = DropChange::from(terms);
        let calendar = &mut change.terms.calendar;
        let later_ms = self.pair.now_ms() + self.length_ms(&[0, 100, 400]);
        match self.random.u32(..14) {
            _ if round.closes_ms < self.pair.now_ms() && self.one_in(2) => {
                *calendar = self.calendar();
            }
            0 | 1 => *calendar = self.calendar(),
            2 | 3 if calendar.slots.is_empty() => calendar.opens_ms = later_ms,
            2 | 3 => {
                let closes_ms = later_ms + self.length_ms(&[0, 200, 500]);
                let slot_ms = round.round.slot_ms;
                calendar.moved = Some(RoundTimes { slot_ms, opens_ms: later_ms, closes_ms });
            }
            4 => change.terms = DropTerms { calendar: calendar.clone(), ..self.terms() },
            5..8 => {
                let offer = (!self.one_in(4)).then(|| self.offer());
                change.offers.push((self.product_key(), offer));
            }
            8..12 => self.add_product_changes(&mut change),
            12 => {
                let len = self.pick(&[0, 900]);
                change.memo = Some(vec![7; len]);
                change.titles = vec![(1_u64.into(), "t".repeat(len / 100))];
            }
            _ => self.spoil(&mut change),
        }
        change
    }

    pub(super) fn status(&self, name: SaleName) -> Option<DropStatus> {
        Some(self.pair.ledger.drop_status(self.pair.ledger.sale_named(name)?))
    }

    pub(super) fn length_ms(&mut self, choices: &[u64]) -> u64 {
        self.pick(choices) * if self.has_rooms { 5 } else { 1 }
    }

    pub(super) fn offer(&mut self) -> OfferTerms {
        let mut offer = OfferTerms::new(self.pick(&[3, 6, 12, 20, NO_QUOTA]));
        offer.presale = self.pick(&[None, Some(1), Some(4)]);
        offer.limit = self.pick(&[0, 0, 3, 8]);
        offer.hold_ms = self.pick(&[120, 200, 900]);
        offer.allows_late_confirms = !self.one_in(10);
        offer.opens_after_ms = self.length_ms(&[0, 0, 0, 100]);
        offer.closes_after_ms = self.one_in(6).then(|| self.length_ms(&[400]));
        for tier in 1..=self.pick(&[0, 1, 1, 2]) {
            let terms = OfferTier {
                early_ms: self.length_ms(&[0, 150, 250]),
                limit: self.pick(&[0, 5]),
                set_aside: self.pick(&[0, 1]),
                set_aside_ms: self.pick(&[None, Some(200)]),
            };
            offer.tiers.insert(tier, terms);
        }
        offer
    }

    pub(super) fn room(&mut self) -> RoomTerms {
        let beacon = self.one_in(5).then(|| BeaconTerms {
            source: BeaconSource::new("drand").unwrap(),
            round: 1,
            time_ms: 0,
            period_ms: 100,
            gap_ms: 1000,
            is_required: self.one_in(2),
        });
        let list_lead_ms = if beacon.is_some() { 1100 } else { self.pick(&[0, 0, 300]) };
        RoomTerms {
            rate_per_minute: 600,
            wave_ms: 500,
            ticket_ms: 1500,
            absence_ms: 2000,
            list_lead_ms,
            beacon,
            ..RoomTerms::default()
        }
    }

    /// The drop `a` has most products, so the others must take turns with it.
    fn new_drop(&mut self, name: SaleName) -> DropChange {
        let mut change = DropChange::from(self.terms());
        for product in 1..=5 {
            if self.one_in(4) != (name.as_str() == "a") {
                change.offers.push((ProductId(product).into(), Some(self.offer())));
            }
        }
        if self.one_in(3) {
            let product = ProductId(2).into();
            let hall =
                ProductChange { product, stock: None, contains: None, is_capacity: Some(true) };
            change.products.push(hall);
        }
        change
    }

    pub(super) fn terms(&mut self) -> DropTerms {
        let mut terms = DropTerms::new(self.calendar());
        terms.limit = self.pick(&[0, 0, 4, 9]);
        terms.unpaid_holds = self.pick(&[0, 0, 1, 3]);
        terms.needs_ticket = self.one_in(15);
        terms.room = self.has_rooms.then(|| self.room());
        terms.keep_ms = self.pick(&[0, 0, 3000]);
        let limit = self.key_limit().limit;
        if self.has_keys && limit.units() > 0 {
            terms.key_limits.push(limit);
        }
        terms
    }

    fn calendar(&mut self) -> DropCalendar {
        let opens_ms = self.pair.now_ms() + self.length_ms(&[0, 200, 400, 700]) - 100;
        if self.one_in(2) {
            let closes_ms = opens_ms + self.length_ms(&[50, 700, 1500, 1500]);
            let opens_ms = if self.one_in(10) { NEVER } else { opens_ms };
            return DropCalendar::once(opens_ms, if self.one_in(10) { NEVER } else { closes_ms });
        }
        let (count, step_ms) = (self.pick(&[1, 2]), self.length_ms(&[1000, 1300]));
        let every = |first_ms| Renewal::new("", Duration::from_millis(count * step_ms), [first_ms]);
        let mut calendar = DropCalendar::once(opens_ms, opens_ms + self.length_ms(&[2500, 7000]));
        for start_ms in (0..count).map(|nth| opens_ms + nth * step_ms) {
            let ends = every(start_ms + self.length_ms(&[400, 500, 700, 1000])).unwrap();
            calendar.slots.push(SlotSeries { starts: every(start_ms).unwrap(), ends });
        }
        calendar
    }

    fn product_key(&mut self) -> ProductKey {
        if self.one_in(6) {
            "sku".parse().unwrap()
        } else {
            ProductId(self.pick(&[1, 2, 3, 4, 5, 6])).into()
        }
    }

    fn add_product_changes(&mut self, change: &mut DropChange) {
        for _ in 0..self.pick(&[1, 1, 2]) {
            let product = self.product_key();
            let view = self.pair.ledger.product(product.id());
            let from = view.map_or(0, |view| view.stock);
            let taken_ms =
                self.pair.now_ms().saturating_add_signed(self.pick(&[-50, -5000, 999_999]));
            let stock = match self.random.u32(..8) {
                7 => Some(StockChange::Delivery {
                    id: (taken_ms % 3).into(),
                    units: 1 + (from % 2) as u32,
                    creates: view.is_none(),
                }),
                _ if view.is_none() => Some(StockChange::Create(self.pick(&[None, Some(30)]))),
                0..3 => Some(StockChange::Total { from, to: self.pick(&[2, from, from + 20]) }),
                3..5 => Some(StockChange::Count {
                    units: self.pick(&[1, 30]),
                    taken_ms: self.pick(&[0, taken_ms]),
                }),
                _ => None,
            };
            let parts =
                (0..self.random.u32(..3)).map(|nth| (self.product_key(), 1 + nth)).collect();
            let contains = self.one_in(3).then_some(parts);
            let is_capacity = self.one_in(4).then(|| self.one_in(3));
            change.offers.extend(view.is_none().then(|| (product.clone(), Some(self.offer()))));
            change.products.push(ProductChange { product, stock, contains, is_capacity });
        }
    }

    /// Puts one field out of its range.
    fn spoil(&mut self, change: &mut DropChange) {
        let (mut offer, mut room) = (self.offer(), self.room());
        match self.random.u32(..6) {
            0 => change.terms.user_rate.requests = 1,
            1 => room.wave_ms = 0,
            2 => offer.quota = u64::MAX,
            3 => offer.hold_ms = 0,
            4 => _ = offer.tiers.insert(0, OfferTier::default()),
            _ => change.terms.limit = u32::MAX,
        }
        change.terms.room = Some(RoomTerms { list_lead_ms: 0, ..room });
        change.offers.push((ProductId(1).into(), Some(offer)));
    }
}
