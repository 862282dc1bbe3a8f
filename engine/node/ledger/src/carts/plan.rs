//! What a request must do with its cart. Nothing here changes the ledger, so the replica uses the
//! same plan for the answers that need no log entry.

use std::cmp::Ordering;

use sluice_protocol::ReservationState::{Confirmed, Held};
use sluice_protocol::text::TextFields;

use super::search::{CartOrder, CartOrderId, FoundCart};
use crate::command::{BasketCommand, CartCommand, CartTerms, TicketVerdict};
use crate::demand::{BasketDemand, DemandingCart, LentTicket};
use crate::fault::mutant;
use crate::orders::{NamedItem, named_items, texts_of};
use crate::outcome::{CartOutcome, Decision, EarlierOutcome, Refusal};
use crate::records::cart_row::CartRow;
use crate::records::row::OutcomeRecord;
use crate::{Market, OrderBook, Orders, Stock};

/// The valid items of one request, with their texts.
#[derive(Clone, Copy)]
pub(super) struct CartRequest<'a> {
    pub(super) items: &'a [CartCommand],
    pub(super) texts: &'a [TextFields<'a>],
}

/// What makes the hold of a cart equal to a request.
pub(super) enum CartStep<'a> {
    /// Nothing: the cart stays as it is.
    Unchanged(CartOutcome),
    /// The hold is right. Only the stamp is new.
    Keep(&'a CartOrder<'a>),
    /// The cart must have no hold.
    Empty,
    /// This order must get the items, as its first version or as a change.
    Hold { id: &'a CartOrderId<'a>, version: u16 },
}

impl<'a> CartRequest<'a> {
    pub(super) fn first(self) -> &'a BasketCommand {
        &self.items[0].item
    }

    pub(super) fn terms(self) -> CartTerms {
        self.items[0].terms
    }

    pub(super) fn own_texts(self) -> TextFields<'a> {
        texts_of(self.texts, 0)
    }

    fn named(self) -> impl Iterator<Item = NamedItem<'a>> + Clone {
        named_items(self.items.iter().map(|it| &it.item), self.texts)
    }

    fn is_empty(self) -> bool {
        self.first().reserve.quantity == 0
    }

    /// The label that the hold in the slot `head` has for one item. It is empty outside drops.
    pub(super) fn round_of<'o>(
        self,
        nth: usize,
        head: u32,
        orders: &'o Orders,
        stock: &Stock,
    ) -> &'o [u8] {
        let name = texts_of(self.texts, nth).product;
        let own = orders.order(head).ordered_portions().find(|portion| {
            let product = stock.get(portion.row.product);
            product.id == self.items[nth].item.reserve.product
                || (!name.is_empty() && product.name() == name)
        });
        own.map_or(&[], |portion| orders.texts().get(portion.slot).round)
    }

    /// Replaces `basket` with the items of this version of an order.
    pub(super) fn write_basket(self, id: u128, version: u16, basket: &mut Vec<BasketCommand>) {
        basket.clear();
        for CartCommand { mut item, .. } in self.items.iter().copied() {
            item.reserve.id = id;
            basket.push(BasketCommand { version, ..item });
        }
    }
}

impl Market<'_> {
    /// Gives a demand what the lines must know about its cart. This includes the tickets that they
    /// have given to other users, such as the visitor before the login.
    #[inline]
    pub(super) fn describe_cart(
        &self,
        request: CartRequest<'_>,
        cart: &FoundCart<'_>,
        demand: &mut BasketDemand,
    ) {
        demand.forget_cart();
        demand.is_purchase = request.terms().is_purchase();
        let asking = request.items.iter().filter(|it| it.terms.asks_deal());
        demand.deals.extend(asking.map(|it| it.item.reserve.product));
        if !self.rooms.has_lines() {
            return;
        }
        let is_continued = cart.last.as_ref().is_some_and(|order| order.state != Confirmed);
        demand.cart = Some(DemandingCart { key: cart.row.key, is_continued });
        let is_signed =
            |item: &BasketCommand| matches!(item.reserve.ticket, TicketVerdict::Valid(_));
        let lent = |CartCommand { item, terms }: &CartCommand| {
            let holder = terms.ticket_holder;
            if holder == item.reserve.user {
                return None;
            }
            let product = self.stock.get(self.stock.find(item.reserve.product)?);
            let is_usual = product.has_usual_orders() && !terms.asks_deal();
            let sale = if is_usual { product.sale } else { product.selling_sale() };
            let has_ticket = |user| self.rooms.ticket_tier(sale, user).is_some();
            let is_usable = is_signed(item) && has_ticket(holder);
            // Such a ticket buys nothing, but it explains the refusal.
            let is_spent =
                || self.rooms.has_given_turn(sale, holder) && !has_ticket(item.reserve.user);
            (is_usable || is_spent()).then_some(LentTicket { sale, holder })
        };
        // Only a purchase can have the tickets of several lines.
        if request.terms().is_purchase() {
            demand.lent_tickets.extend(request.items.iter().filter_map(lent));
        } else {
            demand
                .lent_tickets
                .extend(request.items.iter().find(|it| is_signed(&it.item)).and_then(lent));
        }
    }

    /// Whether the hold of a purchase has each product on the terms that its item wants.
    #[inline]
    pub(super) fn has_wanted_terms(&self, request: CartRequest<'_>, cart: &FoundCart<'_>) -> bool {
        let held =
            cart.last.as_ref().filter(|it| it.state == Held && request.terms().is_purchase());
        held.is_none_or(|held| {
            self.orders.order(held.head).ordered_portions().all(|portion| {
                let product = self.stock.get(portion.row.product).id;
                let asks = request
                    .items
                    .iter()
                    .any(|it| it.item.reserve.product == product && it.terms.asks_deal());
                self.drops.suits(self.limit_check().round_of(portion.slot), asks)
            })
        })
    }

    /// Adds the end of its turn to the outcome of a purchase that is held or emptied.
    #[inline]
    pub(super) fn with_turn_end(
        &self,
        outcome: CartOutcome,
        request: CartRequest<'_>,
        key: u128,
    ) -> CartOutcome {
        let is_done =
            matches!(outcome.decision, Ok(_) | Err(Refusal::Already(EarlierOutcome::Held { .. })));
        let has_turn = is_done && request.terms().is_purchase();
        CartOutcome { turn_ends_ms: if has_turn { self.turn_ends_ms(key) } else { 0 }, ..outcome }
    }
}

impl OrderBook<'_> {
    /// The last order of the cart must not be a hold that is due or revoked.
    #[inline]
    pub(super) fn plan_cart<'a>(
        &self,
        request: CartRequest<'_>,
        cart: &'a FoundCart<'a>,
        has_wanted_terms: bool,
    ) -> Result<CartStep<'a>, Refusal> {
        if let Some(refusal) = self.closed_outcome(request, cart) {
            return Ok(CartStep::Unchanged(refusal));
        }
        let stamp = request.terms().stamp;
        let known = if request.terms().is_time() { cart.row.sent_us } else { cart.row.revision };
        mutant!(LateCopyUndoesCart if stamp < known => let known = 0);
        let is_repeat = match stamp.cmp(&known) {
            _ if stamp == 0 => false,
            Ordering::Greater => false,
            Ordering::Equal if self.has_asked_for(cart, request) => true,
            _ => return Ok(CartStep::Unchanged(self.outdated(cart))),
        };
        Ok(match (&cart.last, &cart.next) {
            (Some(order), _) if order.state == Confirmed && is_repeat && !request.is_empty() => {
                let sold = self.orders.already_sold(order.head);
                CartStep::Unchanged(self.outcome_about(cart, order, Err(sold)))
            }
            (Some(order), None) if order.state == Confirmed => {
                // It is a success only if the units that are still sold are those of the request.
                let is_same =
                    self.has_units_for(order.head, &request.named(), OutcomeRecord::sold_units);
                let sold = self.orders.sold_outcome(order.head, is_same);
                CartStep::Unchanged(self.outcome_about(cart, order, Err(sold)))
            }
            _ if request.is_empty() => CartStep::Empty,
            (Some(order), None) if has_wanted_terms && self.holds_all_of(order, request) => {
                if is_repeat || (stamp == 0 && cart.has_row) {
                    let held = self.already_held(order.head);
                    return Ok(CartStep::Unchanged(
                        self.outcome_about(cart, order, Err(held)).with_hold(order.head),
                    ));
                }
                CartStep::Keep(order)
            }
            (Some(order), None) => {
                self.stock.check_numbers(request.named())?;
                CartStep::Hold { id: &order.id, version: self.unused_version(order.head)? }
            }
            (_, next) => {
                self.stock.check_numbers(request.named())?;
                CartStep::Hold { id: next.as_ref().expect("no order keeps the cart"), version: 1 }
            }
        })
    }

    /// The outcome of a paid cart, unless the time of the request may begin another purchase. It
    /// does not depend on the stored stamps, because a restore loses them.
    #[inline]
    fn closed_outcome(
        &self,
        request: CartRequest<'_>,
        cart: &FoundCart<'_>,
    ) -> Option<CartOutcome> {
        let order = cart.last.as_ref().filter(|order| order.state == Confirmed)?;
        let terms = request.terms();
        let paid = self.orders.order(order.head);
        let is_closed = !terms.is_time()
            || terms.is_purchase()
            || paid.is_paid_purchase()
            || paid.is_sold_after(terms.stamp / 1000)
            || (request.is_empty()
                && self.log.rules().keeps_paid_carts
                && paid.returned_and_sold().1 > 0);
        if !is_closed {
            return None;
        }
        let is_repeat = !terms.is_purchase() && self.is_order_of(order, request);
        let refusal = self.orders.sold_outcome(order.head, is_repeat);
        Some(self.outcome_about(cart, order, Err(refusal)))
    }

    /// Whether an order has the user and the items of a request.
    pub(super) fn is_order_of(&self, order: &CartOrder<'_>, request: CartRequest<'_>) -> bool {
        self.orders.get(order.head).user == request.first().reserve.user
            && self.has_portions_for(order.head, &request.named())
    }

    /// Adds to a decision about an order which one of its cart it is.
    pub(super) fn outcome_about(
        &self,
        cart: &FoundCart<'_>,
        order: &CartOrder<'_>,
        decision: Decision,
    ) -> CartOutcome {
        let version = self.orders.order(order.head).version();
        CartOutcome::new(decision, order.id.number, version, cart.row.revision)
    }

    /// Whether the last request that the cart has accepted can have been this one.
    fn has_asked_for(&self, cart: &FoundCart<'_>, request: CartRequest<'_>) -> bool {
        match &cart.last {
            Some(order) if order.state == Held || !cart.row.is_emptied => {
                self.is_order_of(order, request)
            }
            _ => request.is_empty() == cart.row.is_emptied,
        }
    }

    /// The outcome for a hold that is right already. A takeover can have changed its sequence, but
    /// the client needs that of its reference.
    pub(super) fn already_held(&self, head: u32) -> Refusal {
        let mut hold = *self.orders.get(head);
        hold.sequence = self.orders.reference(head).map_or(hold.sequence, |it| it.sequence());
        self.earlier_outcome(&hold)
    }

    /// Whether a hold has a reference of its own, whose payment would get a certain answer.
    fn has_sound_reference(&self, order: &CartOrder<'_>) -> bool {
        self.orders.reference(order.head).is_some_and(|it| {
            (it.number(), it.version())
                == (order.id.number, self.orders.order(order.head).version())
                && !self.log.restore().doubts_hold(it.sequence())
        })
    }

    /// A request without keys keeps those of the hold. Outside purchases, so it is with the note.
    fn holds_all_of(&self, order: &CartOrder<'_>, request: CartRequest<'_>) -> bool {
        let given = request.own_texts();
        let stored = self.orders.texts().get(order.head);
        let is_current = match request.terms().is_purchase() {
            true => given.note == stored.note && self.has_sound_reference(order),
            false => given.note.is_empty() || given.note == stored.note,
        };
        self.is_order_of(order, request)
            && is_current
            && given.keys.iter().all(|key| stored.keys.contains(key))
    }

    fn outdated(&self, cart: &FoundCart<'_>) -> CartOutcome {
        let CartRow { number, revision, sent_us, .. } = cart.row;
        let outdated = Err(Refusal::CartOutdated { sent_us });
        match &cart.last {
            Some(order) => self.outcome_about(cart, order, outdated),
            None => CartOutcome::new(outdated, number, 0, revision),
        }
    }
}
