//! Finds the orders of a customer that count towards the limit which has refused a purchase.

use std::collections::HashMap;

use sluice_client::{Client, Error, NamedReservation, ReservationState, Status, UserKey};
use sluice_protocol::DropRound;
use sluice_protocol::staff::{PurchaseItem, PurchaseReply};

use crate::drops::{front_round, read_status, selling_sale};
use crate::orders::CustomerRows;

#[derive(Default)]
pub(crate) struct LimitingOrders {
    /// The oldest comes first.
    pub(crate) names: Vec<String>,
    /// Their units. Under a limit of unpaid holds, their number.
    pub(crate) units: u64,
    /// The round whose limit refuses. `None` for that of a sale, or of the product itself.
    pub(crate) round: Option<DropRound>,
}

impl LimitingOrders {
    /// Has no order unless a limit refuses.
    pub(crate) async fn read(
        client: &Client,
        user: &UserKey,
        reply: &PurchaseReply,
        asks_deal: bool,
    ) -> Result<Self, Error> {
        let verdict = reply.verdict;
        if verdict.status() != Some(Status::LimitReached) {
            return Ok(Self::default());
        }
        let item = PurchaseItem::new(reply.product(), user.id(), 1, 0).with_deal(asks_deal);
        let status = read_status(client, client.judge_purchase(item).await?.sale).await?;
        // A part of a bundle that another drop only waits to offer sells under its own terms.
        let status = status.filter(|status| status.name == reply.sale);
        let round = status.as_ref().and_then(front_round).map(|view| view.round);
        let mut orders = Self { round, ..Self::default() };
        let mut sales = HashMap::new();
        let counts_only_newest = verdict.key_kind().is_some() || verdict.is_too_many_unpaid();
        for row in CustomerRows::read(client, user).await?.rows.iter().rev() {
            // The older orders are those of earlier periods, or from before the limit.
            if counts_only_newest && orders.units >= verdict.user_units() {
                break;
            }
            let counts = match round {
                Some(round) => counts_in_round(row, round, reply),
                None if !has_units(row) => false,
                None if !reply.limiting_sale.is_valid() => row.product == reply.product(),
                None => {
                    let sale = match sales.get(&row.product) {
                        Some(sale) => *sale,
                        None => selling_sale(client, row.product).await?,
                    };
                    sales.insert(row.product, sale);
                    sale == reply.limiting_sale
                }
            };
            if counts {
                orders.add(row, verdict.is_too_many_unpaid());
            }
        }
        orders.names.reverse();
        Ok(orders)
    }

    fn add(&mut self, row: &NamedReservation, counts_holds: bool) {
        let name = row.order_key().to_string();
        let is_new = !self.names.contains(&name);
        self.units +=
            if counts_holds { is_new.into() } else { u64::from(row.quantity - row.returned) };
        self.names.extend(is_new.then_some(name));
    }
}

fn counts_in_round(row: &NamedReservation, round: DropRound, reply: &PurchaseReply) -> bool {
    let Some(own) = row.texts.round() else { return false };
    if reply.verdict.is_too_many_unpaid() {
        return own == round && row.state != ReservationState::Confirmed;
    }
    // A limit that renews counts all slots in its period, but no trial.
    let spans_slots = reply.verdict.key_kind().is_some() && !round.is_trial && !own.is_trial;
    let is_in_scope = own == round || (spans_slots && own.drop == round.drop);
    let is_covered = match reply.limiting_sale.is_valid() {
        true => !row.is_drawn(),
        false => row.product == reply.product(),
    };
    is_in_scope && is_covered && has_units(row)
}

fn has_units(row: &NamedReservation) -> bool {
    matches!(row.state, ReservationState::Held | ReservationState::Confirmed)
        && row.returned < row.quantity
}
