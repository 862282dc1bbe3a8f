//! Takes over an order from a shop's own list, which has only its id, user, items and state.
//!
//! The ledger adds the components. It gives the order the last sequences of the gap, so that no
//! row of an order table replaces it, and the present time, so that its id is remembered for a
//! whole retention time.
//!
//! Deliberately not here: whether an order without a record is new or forgotten. The client decides
//! that, from the time in the list.

use sluice_protocol::ReservationState::{Cancelled, Confirmed, Expired, Held};
use sluice_protocol::basket::line_id;
use sluice_protocol::limits::BASKET_LINES_MAX;
use sluice_protocol::payment::Reference;
use sluice_protocol::restore::TakeOverItem;
use sluice_protocol::restore::listed::{ListedHead, OrderStanding};
use sluice_protocol::text::TextFields;
use sluice_protocol::{InvalidCause, ProductId, ReservationId, UserId, UserKey};

use super::takeover::PORTIONS_MAX;
use crate::borders::EntryApplier;
use crate::rules::planning::LostRounds;
use crate::state::catalogue::LedgerProduct;
use crate::state::records::CartOrderId;
use crate::views::demand::CartDemand;
use crate::views::purchase::Purchase;
use crate::vocabulary::command::TicketVerdict;
use crate::vocabulary::outcome::{Decision, Outcome, Refusal, ensure};

/// The product of a portion, its units, and whether it is a component.
pub(super) type OrderPortion = (ProductId, u32, bool);

impl EntryApplier<'_, '_> {
    pub(super) fn take_over_listed(
        &mut self,
        run: &[TakeOverItem],
        rounds: &mut LostRounds,
        texts: &TextFields<'_>,
    ) -> Decision {
        let mut texts = *texts;
        let mut order = self.listed_head(run, &mut texts)?;
        let known = self.order_of_payment(&texts);
        if let Some(known) = &known {
            order.id = known.id.into();
            texts.id = &known.text;
        }
        let texts = &texts;
        let portions = self.with_components(run)?;
        let standing = self.standing_of(&order, &portions, texts)?;
        if run[0].is_question() {
            let forgotten_ms = self.forgotten_before_ms(&portions);
            return Ok(Outcome::Standing { standing, forgotten_ms });
        }
        let outcome = match standing {
            OrderStanding::Different => return Ok(Outcome::taken_over(false, false)),
            OrderStanding::Known => Ok(Outcome::taken_over(false, false)),
            OrderStanding::Outdated => self.end_listed_hold(order, &portions, rounds, texts),
            OrderStanding::Unknown | OrderStanding::Unsold => {
                self.insert_listed(order, &portions, rounds, texts)
            }
        }?;
        self.complete_purchase(order.id, texts);
        Ok(outcome)
    }

    /// Whether a list has given the ledger the payment of this order.
    pub(super) fn is_sold_by_list(&self, order: ReservationId) -> bool {
        let Some(slot) = self.orders.find(order.0) else { return false };
        let head = self.orders.get(self.orders.head_of(slot));
        self.log.rules().listed_orders
            && head.has_state(Confirmed)
            && head.sequence > self.log.restore().last_known
            && head.sequence >= self.log.restore().gap_end().saturating_sub(PORTIONS_MAX.into())
    }

    /// The id of the payment that has bought the cart of this reference.
    pub(super) fn payment_of_cart(&self, reference: Reference) -> Option<&[u8]> {
        let cart = self.orders.named_cart(reference.cart().0, &[]).ok()?;
        Some(self.orders.mark(cart.head_if(Confirmed)?)?.id).filter(|id| !id.is_empty())
    }

    /// Removes the text of a user that is only a number.
    fn listed_head(
        &self,
        run: &[TakeOverItem],
        texts: &mut TextFields<'_>,
    ) -> Result<ListedHead, Refusal> {
        let first = &run[0];
        Self::check_listed_items(run)?;
        let mut states = [Held, Confirmed, Cancelled, Expired].into_iter();
        let Some(state) = states.find(|state| *state as u8 == first.state()) else {
            let state = first.state().into();
            return Err(Refusal::invalid(InvalidCause::OrderState, state));
        };
        // A hold comes before the paid orders, because a later list may replace it.
        let room = u64::from(PORTIONS_MAX) * if state == Held { 2 } else { 1 };
        let sequence =
            self.log.restore().gap_end().checked_sub(room).ok_or(Refusal::GapTooSmall)?;
        let user;
        (user, texts.user) = self.listed_user(first.user(), texts.user);
        let order = ListedHead::new(first.id(), user, state);
        Ok(ListedHead { sequence: sequence + 1, time_ms: self.log.now_ms(), ..order })
    }

    pub(super) fn check_listed_items(run: &[TakeOverItem]) -> Result<(), Refusal> {
        let is_whole = run.len() == usize::from(run[0].lines()) && run.len() <= BASKET_LINES_MAX;
        ensure(is_whole, Refusal::invalid(InvalidCause::Items, run.len() as u64))
    }

    /// A user that is only a number has no text.
    pub(super) fn listed_user<'t>(&self, user: UserId, text: &'t [u8]) -> (UserId, &'t [u8]) {
        if self.limit_check().spelling_of(text, user).is_number {
            return (UserKey::padded_number(text).expect("the text is a number"), &[]);
        }
        (user, text)
    }

    /// The order that a payment has bought or would buy, whichever id the list gives it.
    fn order_of_payment(&self, texts: &TextFields<'_>) -> Option<CartOrderId<'static>> {
        let listed = texts.payment_text().filter(|_| self.log.rules().finds_purchases)?;
        let cart = self.orders.named_cart(listed.reference.cart().0, &[]).ok()?;
        let book = self.book();
        let purchase = Purchase::of(&book, &cart);
        let hold = || purchase.hold_with(purchase.goods_of(listed.reference).ok()?);
        let is_its_order = purchase.payment().is_some() || hold().is_some();
        cart.last.filter(|_| is_its_order).map(|order| order.id)
    }

    /// Whether a list has the name of a cart where it needs the id of an order.
    fn names_a_cart(&self, texts: &TextFields<'_>) -> bool {
        let Ok(name) = str::from_utf8(texts.id) else { return false };
        self.log.rules().finds_purchases
            && !name.is_empty()
            && self.orders.cart_row(CartOrderId::new(name, 1).id).is_some()
    }

    /// The portions that a basket of these items has.
    pub(super) fn with_components(
        &self,
        run: &[TakeOverItem],
    ) -> Result<Vec<OrderPortion>, Refusal> {
        for item in run {
            self.stock.find_product(item.product().0)?;
        }
        let mut demand = CartDemand::default();
        demand.begin(run.iter().map(|it| (it.product().0, it.quantity(), TicketVerdict::Absent)));
        self.limit_check().find_products(&mut demand, true);
        demand.check_quantities()?;
        let portions = demand.portions();
        Ok(portions
            .map(|(it, units, is_component)| (it.product.into(), units, is_component))
            .collect())
    }

    fn standing_of(
        &self,
        order: &ListedHead,
        portions: &[OrderPortion],
        texts: &TextFields<'_>,
    ) -> Result<OrderStanding, Refusal> {
        let is_sold = order.state == Confirmed;
        let conflict = Refusal::IdConflict;
        if let Some(listed) = texts.payment_text().filter(|it| !it.id.is_empty())
            && self.payment_of_cart(listed.reference).is_some_and(|id| id != listed.id)
        {
            return Ok(OrderStanding::Different);
        }
        if let Some(listed) = texts.payment_text().filter(|_| self.log.rules().finds_purchases) {
            if self.orders.find_refund(listed).is_some() {
                return Ok(OrderStanding::Different);
            }
            if !self.outlived_orders(texts).is_empty() {
                return Ok(OrderStanding::Unknown);
            }
        }
        // A record beside a folded order is from a request that was repeated after the folding.
        let folded = self.orders.find_folded_orders(order.id.0);
        if folded.iter().any(|slot| self.orders.get(*slot).user == order.user.0) {
            return Ok(OrderStanding::Known);
        }
        let Some(slot) = self.orders.find(order.id.0) else {
            ensure(folded.is_empty() && !self.names_a_cart(texts), conflict)?;
            return Ok(OrderStanding::Unknown);
        };
        let record = self.orders.get(slot);
        if record.state().took_nothing() {
            return Ok(if is_sold { OrderStanding::Unsold } else { OrderStanding::Known });
        }
        let is_order = record.has_taken_units() && self.orders.link_of(slot).order() == order.id;
        let head = self.orders.head_of(slot);
        // The lost cluster can have moved a hold to another user.
        let may_have_moved = self.orders.get(head).has_state(Held);
        if !is_order || !(self.has_had_user(slot, order) || may_have_moved) {
            return Err(conflict);
        }
        Ok(match (self.orders.get(head).state(), order.state) {
            (Confirmed, Held) => OrderStanding::Known,
            (Confirmed, Confirmed) => self.standing_of_sold(head, order, portions),
            (Confirmed, _) => OrderStanding::Different,
            (Held, Confirmed | Cancelled | Expired) | (Expired, Confirmed) => {
                OrderStanding::Outdated
            }
            (_, Confirmed) => OrderStanding::Unsold,
            _ => OrderStanding::Known,
        })
    }

    /// Whether the listed user is the first or the present owner of the order in this slot.
    fn has_had_user(&self, slot: u32, order: &ListedHead) -> bool {
        let owners = [slot, self.orders.head_of(slot)].map(|it| self.orders.get(it).user);
        owners.contains(&order.user.0)
    }

    fn standing_of_sold(
        &self,
        head: u32,
        order: &ListedHead,
        portions: &[OrderPortion],
    ) -> OrderStanding {
        if self.has_ordered_portions(head, portions) {
            return OrderStanding::Known;
        }
        // An order table can have had only some portions of the basket.
        let sold = self.orders.get(head);
        let is_split = !sold.is_portion() && sold.sequence > self.log.restore().last_known;
        match self.unsold_items(order, portions) {
            Ok(items) if is_split && items.is_empty() => OrderStanding::Known,
            Ok(_) if is_split => OrderStanding::Unknown,
            _ => OrderStanding::Different,
        }
    }

    fn has_ordered_portions(&self, head: u32, portions: &[OrderPortion]) -> bool {
        let ordered = portions.iter().filter(|(.., is_component)| !is_component);
        let named = ordered.map(|(it, units, _)| (it.0, self.stock.product_name(*it), *units));
        self.book().has_portions_for(head, &named)
    }

    /// The items of the portions that the ledger has not sold under their own ids.
    fn unsold_items(
        &self,
        order: &ListedHead,
        portions: &[OrderPortion],
    ) -> Result<Vec<TakeOverItem>, Refusal> {
        let mut unsold = Vec::new();
        for item in order.items(portions) {
            let slot = self.orders.find(line_id(order.id, order.version, item.line()).0);
            let record = slot.map(|slot| self.orders.get(slot));
            let Some(sold) = record.filter(|record| record.has_state(Confirmed)) else {
                unsold.push(item);
                continue;
            };
            let product = self.stock.get(sold.product).id;
            if (product, sold.quantity) != (item.product().0, item.quantity()) {
                return Err(Refusal::IdConflict);
            }
        }
        Ok(unsold)
    }

    fn end_listed_hold(
        &mut self,
        order: ListedHead,
        portions: &[OrderPortion],
        rounds: &mut LostRounds,
        texts: &TextFields<'_>,
    ) -> Decision {
        let slot = self.orders.find(order.id.0).expect("the ledger has the hold");
        let head = self.orders.head_of(slot);
        let is_same = self.has_had_user(slot, &order) && self.has_ordered_portions(head, portions);
        if order.state == Confirmed && !is_same {
            // The buyer has changed or moved the order before paying. Only a hold can get a next
            // version.
            let version = match self.orders.get(head).state() {
                Held => self.orders.order(head).version().saturating_add(1),
                _ => order.version,
            };
            return self.insert_listed(ListedHead { version, ..order }, portions, rounds, texts);
        }
        let first = order.items(portions)[0];
        let known = self.orders.portions_of(head);
        self.end_known_portions(&first, &known, order.state, rounds, texts)?;
        Ok(Outcome::taken_over(true, false))
    }

    fn insert_listed(
        &mut self,
        mut order: ListedHead,
        portions: &[OrderPortion],
        rounds: &mut LostRounds,
        texts: &TextFields<'_>,
    ) -> Decision {
        if order.state == Held {
            let ordered = portions.iter().filter(|(.., is_component)| !is_component);
            let slots = ordered.filter_map(|(product, ..)| self.stock.find(product.0));
            let hold_ms = slots.map(|slot| self.stock.get(slot).selling_hold_ms());
            order.detail = hold_ms.min().expect("an order has an item");
            order.time_ms = order.time_ms.saturating_add(order.detail.into());
        }
        let items = self.unsold_items(&order, portions)?;
        let Some(first) = items.first() else { return Ok(Outcome::taken_over(false, false)) };
        self.insert_new_portions(first, &items, &[], order.state, rounds, texts)
    }

    /// The time before which the ledger may have forgotten a paid order of these portions, or 0.
    fn forgotten_before_ms(&self, portions: &[OrderPortion]) -> u64 {
        let folded_until_ms = |product: &LedgerProduct| {
            product.extras().map_or(0, |extras| extras.unfolded_ms).max(1)
        };
        // A name in a list can mean any product that has had it.
        let of_name = |slot| {
            let products = self.stock.predecessors(slot).chain([self.stock.get(slot)]);
            let forgetful = products.filter(|product| product.has_forgotten_orders());
            forgetful.map(folded_until_ms).max().unwrap_or(0)
        };
        let ordered = portions.iter().filter(|(.., is_component)| !is_component);
        let slots = ordered.filter_map(|(product, ..)| self.stock.find(product.0));
        // All portions of an order are forgotten together.
        slots.map(of_name).min().unwrap_or(0)
    }
}
