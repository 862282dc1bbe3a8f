//! Extreme times, extreme numbers and damaged drafts. The ledger may refuse them, but must neither
//! panic nor reach a state that it cannot load. The model does not follow such values.

use std::time::Duration;

use sluice_ledger::Ledger;
use sluice_ledger::command::{CommandBatch as Batch, EntryPayload};
use sluice_ledger::effect::DiscardEffects;
use sluice_protocol::drops::{
    DropChange, DropSubject, NO_QUOTA, Packed, ReadDropItem, RoundTimes, SteerAction, StockChange,
};
use sluice_protocol::key_limit::Renewal;
use sluice_protocol::line::JoinLineItem;
use sluice_protocol::sale::SaleName;
use sluice_protocol::{DropRound, ProductId};

use super::days::{DropShop, steer};
use crate::seeds;

const EXTREMES: [u64; 8] =
    [0, 1, u32::MAX as u64, NO_QUOTA, 1 << 63, u64::MAX - 1500, u64::MAX - 1, u64::MAX];

#[test]
fn extreme_values_leave_a_ledger_that_answers_and_loads() {
    let mut revisions = 0;
    for seed in seeds() {
        let mut shop = DropShop::new(seed);
        let mut twin = shop.pair.backup().replay();
        for _ in 0..40 {
            let later_ms = if shop.one_in(40) { 1 << 40 } else { shop.length_ms(&[0, 50, 400]) };
            let batches =
                [shop.extreme_batches(), shop.next_batches(), shop.next_batches()].concat();
            let proposer_time_ms = shop.pair.now_ms() + later_ms;
            let payload = EntryPayload { proposer_term: 1, proposer_time_ms, grace_ms: 0, batches };
            apply(&mut twin, &payload);
            apply(&mut shop.pair.ledger, &payload);
            shop.read_extreme_pages();
            if shop.one_in(8) {
                shop.pair.reload();
            }
        }
        assert_eq!(shop.pair.ledger.digest(), twin.digest());
        let name = shop.drop_name();
        revisions += shop.status(name).map_or(0, |status| status.revision);
    }
    assert!(revisions > seeds().count() as u64, "nearly all changes were refused");
}

fn apply(ledger: &mut Ledger, payload: &EntryPayload) {
    ledger.apply(ledger.index() + 1, 1, &payload.encode(), &mut DiscardEffects).unwrap();
}

impl DropShop {
    fn extreme_batches(&mut self) -> Vec<Batch> {
        let name = self.drop_name();
        match self.random.u32(..10) {
            0 => {
                let [wait_ms, length_ms] = [(); 2].map(|()| self.pick(&EXTREMES) as u32);
                steer(name, &SteerAction::BeginTrial { testers: Vec::new(), wait_ms, length_ms })
            }
            1 | 2 => {
                let join =
                    JoinLineItem::new(name, self.pick(&EXTREMES).into(), self.pick(&[0, 1, 255]));
                vec![Batch::JoinLine(vec![join])]
            }
            3 | 4 => {
                let mut bytes = self.next_change(name).to_packed();
                let nth = self.random.usize(..bytes.len());
                bytes[nth] = self.random.u8(..);
                self.commit(name, &bytes)
            }
            _ => {
                let change = self.extreme_change(name);
                self.commit(name, &change.to_packed())
            }
        }
    }

    fn extreme_change(&mut self, name: SaleName) -> DropChange {
        let mut change = self.next_change(name);
        change.offers.truncate(1);
        change.offers.push((ProductId(self.pick(&[3, 5])).into(), Some(self.offer())));
        let calendar = &mut change.terms.calendar;
        if self.one_in(4) {
            let [slot_ms, opens_ms, closes_ms] = [(); 3].map(|()| self.pick(&EXTREMES));
            calendar.moved = Some(RoundTimes { slot_ms, opens_ms, closes_ms });
        }
        let series = calendar.slots.iter_mut().flat_map(|it| [&mut it.starts, &mut it.ends]);
        for renewal in series.chain(change.terms.key_limits.iter_mut().map(|it| &mut it.renewal)) {
            let period = Duration::from_millis(self.pick(&[1000, u32::MAX.into()]));
            let extreme = Renewal::new("", period, [self.pick(&EXTREMES)]);
            *renewal = extreme.filter(|_| self.one_in(6)).unwrap_or(*renewal);
        }
        for number in numbers_of(&mut change) {
            if self.one_in(8) {
                *number = self.pick(&EXTREMES);
            }
        }
        change
    }

    fn read_extreme_pages(&mut self) {
        use DropSubject::{Draws, Memo, Products, Rounds, Status};
        let (name, from) = (self.drop_name(), self.pick(&EXTREMES));
        let round = DropRound::new(name, self.pick(&EXTREMES), self.one_in(2));
        let is_drop = self.status(name).is_some_and(|status| status.revision > 0);
        for subject in [Status, Memo, Rounds, Draws, Products(None), Products(Some(round))] {
            let reply = self.pair.ledger.read_drop(&ReadDropItem::new(name, subject, from));
            assert!(reply.is_ok() || !is_drop, "{subject:?} from {from}: {reply:?}");
        }
    }
}

fn numbers_of(change: &mut DropChange) -> Vec<&mut u64> {
    let terms = &mut change.terms;
    let mut numbers = vec![&mut terms.calendar.opens_ms, &mut terms.calendar.closes_ms];
    if let Some(room) = &mut terms.room {
        numbers.push(&mut room.list_lead_ms);
        numbers.extend(
            room.beacon
                .iter_mut()
                .flat_map(|it| [&mut it.round, &mut it.time_ms, &mut it.period_ms, &mut it.gap_ms]),
        );
    }
    for offer in change.offers.iter_mut().filter_map(|(_, offer)| offer.as_mut()) {
        numbers.extend([&mut offer.quota, &mut offer.opens_after_ms]);
        numbers.extend(offer.presale.iter_mut().chain(&mut offer.closes_after_ms));
        for tier in offer.tiers.values_mut() {
            numbers.extend([&mut tier.early_ms, &mut tier.set_aside]);
            numbers.extend(&mut tier.set_aside_ms);
        }
    }
    for stock in change.products.iter_mut().filter_map(|product| product.stock.as_mut()) {
        numbers.extend(match stock {
            StockChange::Create(stock) => stock.as_mut(),
            StockChange::Delivery { .. } => None,
            StockChange::Total { to: number, .. } | StockChange::Count { taken_ms: number, .. } => {
                Some(number)
            }
        });
    }
    numbers
}
