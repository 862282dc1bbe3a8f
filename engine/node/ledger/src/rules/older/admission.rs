//! The admission of a reserve, and of an expired order that a confirm sells. Nothing here changes
//! the ledger.

use crate::rules::admission::{LedgerView, Market, NO_COMPONENTS, check_item, check_units};
use crate::state::records::OutcomeRecord;
use crate::views::demand::{CartDemand, ProductDemand};
use crate::vocabulary::command::{ReserveCommand, TicketVerdict};
use crate::vocabulary::outcome::Refusal;

/// Whether a check of a reserve protects the units that a room has promised.
#[derive(Clone, Copy)]
pub(super) enum Promises {
    Checked,
    /// The caller checks them afterwards, as formats 1 and 2 do.
    Skipped,
}

/// Decides whether an expired order can have its units again. Each of its portions is an item,
/// also a component. The refusals are in `demand`.
pub(super) fn assess_expired_order(
    market: &Market<'_>,
    head: u32,
    portions: &[OutcomeRecord],
    demand: &mut CartDemand,
) {
    demand.begin(portions.iter().map(|portion| {
        let ticket = TicketVerdict::Valid(portion.tier());
        (market.stock.get(portion.product).id, portion.quantity, ticket)
    }));
    market.limit_check().find_products(demand, false);
    market.limit_check().keep_rounds(demand, head);
    demand.keys.extend(market.orders.keys_of(head));
    let key_refusals = &market.limit_check().key_refusals(demand, portions[0].user, &[]);
    let view = LedgerView { key_refusals, ..LedgerView::of_user(market, portions[0].user) };
    for nth in 0..demand.products.len() {
        demand.products[nth].tier = demand.products[nth].ticket.tier();
        market.add_offer(demand, nth, portions[0].user, &[]);
        let item = &mut demand.products[nth];
        item.refusal = check_units(&view, item, NO_COMPONENTS).err();
    }
}

/// Decides a reserve of the product in this slot, which is not compound.
pub(super) fn check_reserve(
    market: &Market<'_>,
    command: &ReserveCommand,
    slot: u32,
    promises: Promises,
) -> Result<(), Refusal> {
    let ReserveCommand { user, quantity, ticket, .. } = *command;
    let item = single_demand(market, slot, quantity, ticket);
    let own_sale = [item.sale];
    let ticket_sales: &[u64] = match promises {
        Promises::Checked => &own_sale,
        Promises::Skipped => &[],
    };
    let ban = market.limit_check().ban_refusal(user);
    let view = LedgerView { ban, ticket_sales, ..LedgerView::of_user(market, user) };
    check_item(&view, &item, NO_COMPONENTS)
}

/// Decides whether an expired hold of one portion can have its units again.
pub(super) fn check_expired_hold(market: &Market<'_>, hold: &OutcomeRecord) -> Result<(), Refusal> {
    let ticket = TicketVerdict::Valid(hold.tier());
    let item = single_demand(market, hold.product, hold.quantity, ticket);
    check_units(&LedgerView::of_user(market, hold.user), &item, NO_COMPONENTS)
}

fn single_demand(
    market: &Market<'_>,
    slot: u32,
    quantity: u32,
    ticket: TicketVerdict,
) -> ProductDemand {
    let product = market.stock.get(slot);
    let offer = market.limit_check().offer_of(product, ticket.tier());
    ProductDemand::single(slot, product.sale(), offer, quantity, ticket)
}
