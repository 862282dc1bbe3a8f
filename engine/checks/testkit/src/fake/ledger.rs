//! A ledger with unlimited stock, which remembers what it has done. It checks no tags of carts.

use std::collections::HashSet;

use sluice_protocol::cart::{CartItem, CartStamp, attempt_id};
use sluice_protocol::operation::RequestItems;
use sluice_protocol::{Answer, ReservationId, ReservationState};

use super::{AT, ReceivedRequest};

/// Holds each cart and executes each change of stock, once.
#[derive(Debug, Default)]
pub struct FakeLedger {
    carts: HashSet<ReservationId>,
    changes: HashSet<ReservationId>,
    tombstones: HashSet<ReservationId>,
}

impl FakeLedger {
    /// Whether it holds the cart with this first id, or has executed the change with this id.
    pub fn has_executed(&self, id: ReservationId) -> bool {
        self.carts.contains(&id) || self.changes.contains(&id)
    }

    /// The number of held carts.
    pub fn held(&self) -> usize {
        self.carts.len()
    }

    /// The answers to holds of one item, restocks or counts. Any other request must name unknown
    /// ids, which become tombstones. That is how an attempt is given up.
    pub fn answer(&mut self, request: &ReceivedRequest) -> Vec<Answer> {
        match RequestItems::parse(request.kind(), &request.body).unwrap() {
            RequestItems::HoldPurchase(items) => items.iter().map(|it| self.hold(it)).collect(),
            RequestItems::Restock(items) => items.iter().map(|it| self.change(it.id())).collect(),
            RequestItems::SetCount(items) => items.iter().map(|it| self.change(it.id())).collect(),
            _ => {
                self.tombstones.extend(request.ids().iter().map(|item| item.id()));
                vec![Answer::tombstone(AT); request.ids().len()]
            }
        }
    }

    fn hold(&mut self, item: &CartItem) -> Answer {
        if let CartStamp::Tagged { attempt, .. } = item.stamp()
            && self.tombstones.contains(&attempt_id(attempt.into()))
        {
            return Answer::busy(0);
        }
        let answer = match self.carts.insert(item.reserve.id()) {
            true => Answer::reserved(AT, self.carts.len() as u64, 5_000),
            false => Answer::already(AT, ReservationState::Held, 1, 5_000),
        };
        answer.of_cart(1, 1, 0)
    }

    fn change(&mut self, id: ReservationId) -> Answer {
        match self.changes.insert(id) {
            true => Answer::done(AT, self.changes.len() as u64),
            false => Answer::already(AT, ReservationState::Applied, 1, 0),
        }
    }
}
