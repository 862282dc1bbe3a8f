//! Visitors join through doors, while staff ban addresses, and change, try and move the drop.

use std::collections::BTreeSet;

use sluice_ledger::command::{CommandBatch as Batch, LineCommand};
use sluice_protocol::Status;
use sluice_protocol::drops::{
    ChangeHead, DropCalendar, DropChange, DropTerms, OfferTerms, OfferTier, RoomTerms, SteerAction,
};
use sluice_protocol::line::{JoinLineItem, JoinOnceItem};
use sluice_protocol::lots::{AddressBanItem, DoorJoinItem, JoinObstacle, JoinProofs};
use sluice_protocol::sale::SaleName;

use super::days::{DropShop, steer};
use crate::seeds;

#[test]
fn the_joins_of_doors_follow_the_model() {
    let name = SaleName::new("c").unwrap();
    let trial = SteerAction::BeginTrial { testers: Vec::new(), wait_ms: 30, length_ms: 100 };
    let mut answers = Vec::new();
    for mut shop in seeds().step_by(4).map(DropShop::new) {
        for step in 0..120 {
            let batches = match shop.random.u32(..20) {
                _ if step % 20 == 0 => shop.restrict_joins(name),
                0 => steer(name, &trial),
                1 | 2 => vec![Batch::Lines(vec![shop.address_ban(name)])],
                3 => vec![Batch::JoinLineOnce(vec![shop.door_join(name).once])],
                4 => vec![Batch::JoinLine(vec![shop.door_join(name).once.join])],
                _ => vec![Batch::JoinAtDoor(vec![shop.door_join(name), shop.door_join(name)])],
            };
            answers.extend(shop.pair.apply(40, batches));
            if shop.one_in(10) {
                shop.pair.reload();
            }
        }
        assert_eq!(shop.pair.ledger.digest(), shop.pair.backup().replay().digest());
    }
    let obstacles: BTreeSet<_> = answers.iter().filter_map(JoinObstacle::from_answer).collect();
    assert_eq!(Vec::from_iter(obstacles), JoinObstacle::ALL);
    for status in [Status::NotOpen, Status::Banned, Status::Invalid, Status::Closed] {
        assert!(answers.iter().any(|it| it.status() == Some(status)), "no run has {status:?}");
    }
}

impl DropShop {
    pub(super) fn door_join(&mut self, name: SaleName) -> DoorJoinItem {
        let join = JoinLineItem::new(name, self.random.u64(1..12).into(), self.pick(&[0, 0, 1]));
        let proofs = JoinProofs {
            has_login: self.one_in(5),
            has_captcha: self.one_in(5),
            has_place: self.one_in(8),
        };
        DoorJoinItem::new(JoinOnceItem::new(join, 0), self.address(), self.line_id(name), proofs)
    }

    pub(super) fn address_ban(&mut self, name: SaleName) -> LineCommand {
        let item = AddressBanItem::new(name, self.address(), self.line_id(name), self.one_in(2));
        LineCommand::BanAddress(item)
    }

    /// Three of them share a part of the ledger's table.
    fn address(&mut self) -> u64 {
        self.pick(&[0, 1021, 2042, u64::MAX])
    }

    fn line_id(&mut self, name: SaleName) -> u64 {
        self.pair.ledger.line(name).map_or(1, |line| line.id) - u64::from(self.one_in(12))
    }

    fn restrict_joins(&mut self, name: SaleName) -> Vec<Batch> {
        let mut room =
            RoomTerms { beacon: None, list_lead_ms: self.pick(&[0, 100]), ..self.room() };
        room.added.lots_per_address = self.pick(&[0, 1, 3, 3]);
        room.added.list_opens_ms = self.pick(&[0, 200]);
        room.added.needs_login = self.one_in(8);
        room.added.needs_captcha = self.one_in(8);
        let opens_ms = self.pair.now_ms() + self.pick(&[200, 500, 1200]);
        let calendar = DropCalendar::once(opens_ms, opens_ms + self.pick(&[400, 5000]));
        let tier = OfferTier { early_ms: self.pick(&[0, 150]), ..OfferTier::default() };
        let offer = OfferTerms { tiers: [(1, tier)].into(), ..OfferTerms::new(9) };
        let terms = DropTerms { room: Some(room), ..DropTerms::new(calendar) };
        let change = DropChange { offers: vec![(5_u64.into(), Some(offer))], ..terms.into() };
        self.commit(name, &ChangeHead { last_known: 8, last_set: 8 }.pack_change(&change))
    }
}
