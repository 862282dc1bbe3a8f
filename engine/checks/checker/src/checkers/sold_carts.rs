//! What the replies report as sold, for the checkers that use only the calls of the clients.
//!
//! The result is a lower bound. It leaves out each cart whose goods the calls do not show for
//! certain, and all units that may have come back.

use std::collections::{BTreeMap, BTreeSet, HashMap};

use sluice_model::cart_request::RecordedHold;
use sluice_model::checkout_request::RunItem;
use sluice_model::history::{RecordedCall, RecordedRequest};
use sluice_protocol::payment::Reference;
use sluice_protocol::{ProductId, ReservationId, ReservationState, UserId};

/// What the calls say about one cart.
struct CartCalls {
    first_hold: RecordedHold,
    /// Whether all its holds have the goods of the first.
    is_unchanged: bool,
    /// The number of calls. Each begins at most one order.
    count: u16,
}

/// All that the calls say about sales and returns.
#[derive(Default)]
struct ReportedSales {
    carts: BTreeMap<ReservationId, CartCalls>,
    /// The hold to which each reference was the answer.
    references: HashMap<Reference, RecordedHold>,
    /// The carts that are sold, each with its paid reference if an answer has named it.
    sold: BTreeMap<ReservationId, Option<Reference>>,
    /// The orders that a return, a replacement or a takeover may have changed.
    uncertain_orders: BTreeSet<ReservationId>,
    /// The return of a forgotten order can take the units of any other.
    returned_products: BTreeSet<ProductId>,
}

/// The sold items with their buyers. An item with a name is left out, because a name can stand for
/// several products.
pub(super) fn sold_items(calls: &[RecordedCall]) -> Vec<(UserId, RunItem)> {
    let mut sales = ReportedSales::default();
    for call in calls {
        sales.add_request(&call.request);
        sales.add_reply(call);
    }
    let holds = sales.sold.iter().filter_map(|(cart, paid)| sales.goods_of(*cart, *paid));
    let items = holds.flat_map(|hold| hold.items.iter().map(move |item| (hold.user, item)));
    items
        .filter(|(_, item)| {
            item.name.is_empty() && !sales.returned_products.contains(&item.product)
        })
        .collect()
}

impl ReportedSales {
    fn add_request(&mut self, request: &RecordedRequest) {
        match request {
            RecordedRequest::Hold(hold) => {
                let first = CartCalls { first_hold: *hold, is_unchanged: true, count: 0 };
                let cart = self.carts.entry(hold.id).or_insert(first);
                cart.is_unchanged &= cart.first_hold.has_goods_of(hold);
            }
            RecordedRequest::Return(shared, items) => {
                self.uncertain_orders.insert(shared.order());
                self.returned_products.extend(items.iter().map(|item| item.product));
            }
            RecordedRequest::ReturnPurchase(.., paid) => {
                self.uncertain_orders.insert(paid.cart());
            }
            RecordedRequest::Replace(request) => {
                self.uncertain_orders.insert(request.shared.line.order());
            }
            RecordedRequest::TakeOver(item) => _ = self.uncertain_orders.insert(item.id()),
            _ => {}
        }
        if let Some(cart) = request.cart().and_then(|cart| self.carts.get_mut(&cart)) {
            cart.count = cart.count.saturating_add(1);
        }
    }

    fn add_reply(&mut self, call: &RecordedCall) {
        let Some(answer) = call.reply.as_ref().and_then(|(_, reply)| reply.answer()) else {
            return;
        };
        if let Some(hold) = call.request.hold() {
            self.references.extend(answer.reference_in(hold.id).map(|it| (it, *hold)));
        }
        if let (Some(cart), ReservationState::Confirmed) = (call.request.subject(), answer.state())
        {
            let paid = self.sold.entry(ReservationId(cart)).or_default();
            if let RecordedRequest::Settle(item) = call.request {
                *paid = Some(item.reference);
            }
        }
    }

    /// The hold with the goods that a sold cart certainly has.
    fn goods_of(&self, cart: ReservationId, paid: Option<Reference>) -> Option<RecordedHold> {
        let CartCalls { first_hold, is_unchanged, count } = *self.carts.get(&cart)?;
        // A cancel can have used up the first number.
        let numbers = 1..=count.saturating_add(1);
        let mut orders = numbers.map(|it| RecordedHold::order_key(first_hold.cart, it).id());
        if orders.any(|order| self.uncertain_orders.contains(&order)) {
            return None;
        }
        let of_reference = paid.and_then(|reference| self.references.get(&reference).copied());
        of_reference.or(is_unchanged.then_some(first_hold))
    }
}
