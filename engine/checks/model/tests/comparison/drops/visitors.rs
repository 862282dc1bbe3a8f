//! Chooses what the users of a drop's waiting room do. Like a net thread, it computes positions.

use sluice_ledger::command::{
    ClaimCommand, CommandBatch as Batch, LineCommand, MovePlaceCommand, TicketVerdict, WishCommand,
};
use sluice_protocol::Status;
use sluice_protocol::drops::SteerAction;
use sluice_protocol::line::order::{Bytes32, late_position};
use sluice_protocol::line::{BeaconValueItem, JoinLineItem, OutageItem, Place, WantedUnits};

use zerocopy::FromZeros;

use super::days::{DropShop, steer};
use crate::shop::{SentOrder, basket_items};

#[derive(Clone, Copy)]
pub(super) struct JoinedVisitor {
    item: JoinLineItem,
    line_id: u64,
    /// The number of a join after the early list has closed.
    late_number: Option<u64>,
}

impl DropShop {
    /// Applies an entry with two joins. A user can have places in several tiers.
    pub(super) fn join(&mut self, later_ms: u64) {
        let items = [(); 2].map(|()| {
            JoinLineItem::new(self.drop_name(), self.user().into(), self.pick(&[0, 0, 1, 1, 2]))
        });
        let answers = self.pair.apply(later_ms, vec![Batch::JoinLine(items.to_vec())]);
        for (item, answer) in items.into_iter().zip(answers) {
            if let (Some(Status::Done), [number, is_late, line_id]) =
                (answer.status(), answer.numbers())
            {
                let late_number = (is_late == 1).then_some(number);
                self.visitors.push(JoinedVisitor { item, line_id, late_number });
            }
        }
    }

    pub(super) fn visit(&mut self) -> Vec<Batch> {
        let name = self.drop_name();
        let mut claims = self.claims();
        claims.retain(|_| !self.one_in(4));
        let ticket =
            self.pair.model.promises(name).iter().find(|it| it.latest_ms.is_some()).copied();
        vec![match (self.random.u32(..22), ticket) {
            (0..10, Some(ticket)) => {
                let order =
                    SentOrder { user: ticket.user, items: vec![self.item()], ..self.new_order() };
                let mut items = basket_items(&order, self.one_in(3));
                items[0].reserve.ticket = TicketVerdict::Valid(ticket.tier);
                *self.orders.last_mut().unwrap() = order;
                Batch::Basket(items)
            }
            (10, _) => Batch::LeaveLine(Vec::from_iter(claims.pop())),
            (11 | 12, _) => {
                let value = Bytes32([self.pick(&[1, 2]); 32]);
                Batch::Lines(vec![LineCommand::BeaconValue(BeaconValueItem { name, value })])
            }
            (13..16, _) => {
                let wanted = WantedUnits::new(&[(self.random.u64(1..=5).into(), 2)]).unwrap();
                Batch::Wish(claims.into_iter().map(|claim| WishCommand { claim, wanted }).collect())
            }
            (16, _) => Batch::MovePlace(Vec::from_iter(self.move_place())),
            (20, _) => {
                let absence =
                    SteerAction::SetAbsence { absence_ms: self.pick(&[0, 900, u32::MAX]) };
                let actions =
                    [SteerAction::RoomOff, SteerAction::RoomOn, SteerAction::RoomOn, absence];
                return steer(name, &actions[self.random.usize(..4)]);
            }
            (21, _) => {
                Batch::Lines(vec![LineCommand::Outage(OutageItem::new(name, self.pick(&[0, 200])))])
            }
            _ => Batch::Claim(claims),
        }]
    }

    /// The claims of the last visitors.
    pub(super) fn claims(&self) -> Vec<ClaimCommand> {
        self.visitors.iter().rev().take(12).filter_map(|it| self.claim_of(it)).collect()
    }

    /// The ledger reads only the holder and the tier of the new place.
    fn move_place(&mut self) -> Option<MovePlaceCommand> {
        let visitor @ JoinedVisitor { item, line_id, .. } = *self.visitors.last()?;
        let (name, user, tier) = (item.name, item.user().0, item.tier);
        let early = ClaimCommand { name, line_id, user, position: 0, quantity: 1, tier };
        let place = Place::new_zeroed().moved_to(self.user().into());
        Some(MovePlaceCommand { claim: self.claim_of(&visitor).unwrap_or(early), place })
    }

    /// `None` unless the place is in the present line, and that is drawn.
    fn claim_of(&self, visitor: &JoinedVisitor) -> Option<ClaimCommand> {
        let JoinedVisitor { item, line_id, late_number } = *visitor;
        let draw = self.pair.ledger.line(item.name).filter(|line| line.id == line_id)?.draw()?;
        let position = late_number.map_or(draw.position(item.user()), late_position);
        let (user, tier) = (item.user().0, item.tier);
        Some(ClaimCommand {
            name: item.name,
            line_id,
            user,
            position,
            quantity: 1 + user as u32 % 2,
            tier,
        })
    }
}
