//! Carts that shop in the turns of two waiting rooms, with few units and borrowed tickets.

use std::collections::BTreeSet;

use sluice_ledger::command::{CommandBatch as Batch, TicketVerdict};
use sluice_model::model::TurnCase;
use sluice_protocol::drops::{
    ChangeHead, DropCalendar, DropChange, DropFault, DropRefusal, DropTerms, OfferTerms, OfferTier,
    RoomTerms,
};
use sluice_protocol::line::{TurnItem, TurnStage};
use sluice_protocol::sale::SaleName;
use sluice_protocol::ticket::TicketFault;

use super::days::DropShop;
use super::payments::PayingShop;
use crate::seeds;

#[test]
fn turns_follow_the_model_through_images_and_restores() {
    let mut cases = BTreeSet::new();
    let mut stages = BTreeSet::new();
    let mut answers = Vec::new();
    for seed in seeds().step_by(3) {
        let mut paying = PayingShop::new(seed);
        paying.shop.open_rooms();
        let item = TurnItem::new(SaleName::new("a").unwrap(), 1.into());
        for step in 0..150 {
            if step == 60 && seed.is_multiple_of(2) {
                paying.lose_cluster(|it| (0..25).for_each(|_| it.visit_rooms()));
            }
            paying.visit_rooms();
            stages.insert(paying.shop.pair.ledger.turn_of(&item).turn_stage().unwrap().0 as u8);
        }
        paying.shop.pair.reload();
        cases.extend(paying.shop.pair.model.turn_cases());
        answers.extend(paying.shop.pair.model.commands().values().flatten().map(|it| it.1));
    }
    assert_eq!(Vec::from_iter(cases), TurnCase::ALL);
    assert_eq!(stages.len(), TurnStage::ALL.len());
    assert!(answers.iter().any(|it| it.ticket_fault() == Some(TicketFault::WrongReservation)));
    assert!(answers.iter().filter_map(DropRefusal::of).any(|it| it.fault == DropFault::BadTurn));
}

impl PayingShop {
    /// Applies one entry.
    fn visit_rooms(&mut self) {
        let shop = &mut self.shop;
        let later_ms = shop.pick(&[0, 20, 50, 150, 250]);
        let batches = match shop.random.u32(..100) {
            0..15 => return shop.join(later_ms),
            15..19 => return self.pay(later_ms),
            19..21 => return shop.pair.reload(),
            21..38 => vec![Batch::Claim(shop.claims())],
            38..46 => shop.visit(),
            46..50 => shop.next_batches(),
            50 => shop.change_turn(),
            _ => shop.purchase_with_tickets(0),
        };
        if shop.one_in(2) {
            shop.sent.push(batches.clone());
        }
        shop.pair.apply(later_ms, batches);
    }
}

impl DropShop {
    /// The items have the tickets of their rooms, which can be spent, bad or of another user.
    pub(super) fn purchase_with_tickets(&mut self, chances_to_grow: u32) -> Vec<Batch> {
        let batches = self.grow_purchase(chances_to_grow);
        self.add_tickets(batches)
    }

    pub(super) fn add_tickets(&mut self, mut batches: Vec<Batch>) -> Vec<Batch> {
        let Some(Batch::Cart(commands)) = batches.last_mut() else { unreachable!() };
        let bad = TicketVerdict::Invalid(TicketFault::Expired as u8);
        let other =
            (self.user(), self.pick(&[TicketVerdict::Valid(0), TicketVerdict::Absent, bad]));
        let has_tickets = !self.one_in(3);
        let model = &self.pair.model;
        for command in commands {
            let access = model.access(model.last_index());
            let sale = access.selling_sale_of(command.item.reserve.product);
            let Some(sale) = sale.filter(|it| it.line_secret.is_some()) else { continue };
            let ticket =
                model.promises(sale.name).iter().find(|it| has_tickets && it.latest_ms.is_some());
            (command.terms.ticket_holder, command.item.reserve.ticket) =
                ticket.map_or(other, |it| (it.user, TicketVerdict::Valid(it.tier)));
        }
        batches
    }

    pub(super) fn commit_added(&mut self, name: SaleName, change: &DropChange) -> Vec<Batch> {
        self.commit(name, &ChangeHead::of(change).pack_change(change))
    }

    /// The product 4 is a bundle of 1 and 2.
    fn open_rooms(&mut self) {
        self.has_rooms = true;
        let first = self.pick(&[&[1_u64, 2, 4][..], &[4], &[1, 2], &[1]]);
        for (name, products) in [("a", first), ("b", &[3, 5])] {
            let early_ms = self.pick(&[0, 4000]);
            let opens_ms = self.pair.now_ms() + early_ms;
            let mut terms = DropTerms::new(DropCalendar::once(opens_ms, opens_ms + 14_000));
            let mut room = RoomTerms { beacon: None, ..self.room() };
            room.added.turn_ms = self.pick(&[600, 3000, 9000]);
            terms.room = Some(room);
            terms.limit = self.pick(&[0, 0, 5]);
            terms.unpaid_holds = self.pick(&[0, 0, 2]);
            let is_shared = self.one_in(3);
            terms.added.shared_quota = if is_shared { 6 } else { 0 };
            let mut change = DropChange::from(terms);
            for product in products {
                let mut offer = OfferTerms::new(self.pick(&[3, 5, 9]));
                offer.hold_ms = self.pick(&[400, 2000]);
                let set_aside = (!is_shared && self.one_in(2)).into();
                offer.tiers.insert(1, OfferTier { early_ms, set_aside, ..OfferTier::default() });
                change.offers.push(((*product).into(), Some(offer)));
            }
            let commit = self.commit_added(SaleName::new(name).unwrap(), &change);
            self.sent.push(commit.clone());
            self.pair.apply(0, commit);
        }
    }

    fn change_turn(&mut self) -> Vec<Batch> {
        let name = self.drop_name();
        let mut change = self.next_change(name);
        if let Some(room) = &mut change.terms.room {
            room.added.turn_ms = self.pick(&[0, 1000, 7_200_000, 7_200_001]);
        }
        self.commit_added(name, &change)
    }
}
