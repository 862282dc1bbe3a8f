//! Finds the customers whose waiting carts have had their turn. A real shop reads the events, but
//! the node of a rehearsal keeps only the newest. Of the carts for one product and one quantity,
//! the first always leaves first, so it is enough to ask for that one.

use std::collections::{BTreeMap, BTreeSet};

use sluice_client::payments::CartReading;
use sluice_client::{Error, LineView};
use sluice_protocol::line::order::late_position;

use crate::customer::{Customer, CustomerStep, WaitStage};
use crate::shop::RehearsalShop;

/// The customers in the list of one round, by their indexes.
#[derive(Default)]
pub(crate) struct ListedCustomers {
    /// Their positions are not known yet.
    undrawn: Vec<usize>,
    /// For each product and quantity: the position and the customer.
    queues: BTreeMap<(usize, u32), BTreeSet<(u64, usize)>>,
    len: usize,
    has_offered: bool,
}

impl ListedCustomers {
    pub(crate) fn add(&mut self, customer: usize) {
        self.undrawn.push(customer);
        self.len += 1;
    }

    pub(crate) fn len(&self) -> usize {
        self.len
    }

    pub(crate) fn has_offered(&self) -> bool {
        self.has_offered
    }

    /// Tells each customer who is no longer among the `carts` that wait. Returns their next steps.
    pub(crate) async fn take_turns(
        &mut self,
        shop: &RehearsalShop,
        list: &LineView,
        carts: usize,
        customers: &mut [Customer],
    ) -> Result<Vec<(usize, u64, CustomerStep)>, Error> {
        self.has_offered = list.issued > 0;
        self.rank(list, customers);
        let mut steps = Vec::new();
        for (&(product, units), queue) in &mut self.queues {
            while let Some(&(_, nth)) = queue.first().filter(|_| self.len > carts) {
                let customer = &mut customers[nth];
                match shop.client.read_cart(&customer.cart_name()).await? {
                    CartReading::Waiting { .. } => break,
                    CartReading::Empty => customer.lose_turn(),
                    CartReading::Order(offer) => {
                        let next = customer.take_offer(&offer, product, units, shop.node.now_ms());
                        steps.extend(next.into_iter().map(|(time_ms, step)| (nth, time_ms, step)));
                    }
                }
                queue.pop_first();
                self.len -= 1;
            }
        }
        Ok(steps)
    }

    fn rank(&mut self, list: &LineView, customers: &[Customer]) {
        let Some(draw) = list.draw() else { return };
        for nth in self.undrawn.drain(..) {
            let WaitStage::Waiting { product, units, sequence } = customers[nth].wait else {
                unreachable!("only a turn ends a wait");
            };
            let position = match sequence <= list.last_sequence {
                true => draw.position(customers[nth].name().id()),
                false => late_position(sequence),
            };
            self.queues.entry((product, units)).or_default().insert((position, nth));
        }
    }
}
