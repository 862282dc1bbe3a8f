//! The carts of the sweep, and the requests that hold and settle them.

use sluice_core::request::ReplyItems;
use sluice_core::session::RequestItems as R;
use sluice_protocol::cart::{CartItem, CartStamp, TicketCartItem, cart_order_id};
use sluice_protocol::payment::{Reference, SettleItem};
use sluice_protocol::request::{ReservationIdItem, ReserveItem};
use sluice_protocol::text::{BuyerKey, TextFields, TextList};
use sluice_protocol::ticket::Ticket;
use sluice_protocol::{Answer, ProductId, ReservationKey, Status, UserId};

use super::shop::{SweepResult, SweepShop};

/// So many carts fit into a frame with their texts.
const CARTS_PER_FRAME: usize = 512;

pub(super) struct SweepCart {
    /// The id of its first order.
    order: ReservationKey,
    pub(super) user: UserId,
    pub(super) items: Vec<(ProductId, u32)>,
    pub(super) ticket: Option<Ticket>,
    /// 0 = the shortest hold time of the products.
    pub(super) hold_ms: u32,
}

impl SweepCart {
    /// Names its first order.
    pub(super) fn id_item(&self) -> ReservationIdItem {
        ReservationIdItem::new(self.order.id())
    }

    fn lines(&self) -> impl Iterator<Item = CartItem> {
        self.items.iter().map(|&(product, units)| {
            let line = ReserveItem::new(self.order.id(), product, self.user, units);
            CartItem::new(line, self.items.len() as u8, CartStamp::None, self.hold_ms)
        })
    }

    /// One entry for each line.
    fn texts(&self) -> impl Iterator<Item = TextFields<'_>> {
        let id = self.order.text().unwrap_or_default().as_bytes();
        let further = self.items[1..].iter().map(|_| TextFields::NONE);
        [TextFields { id, ..TextFields::NONE }].into_iter().chain(further)
    }

    fn reference_in(&self, answer: &Answer) -> Reference {
        answer.reference_in(self.order.id()).expect("the cart is held")
    }
}

impl SweepShop {
    /// A new cart with one unit.
    pub(super) fn cart_of(&mut self, user: UserId, product: ProductId) -> SweepCart {
        let order = cart_order_id(&self.new_number().to_string(), 1);
        SweepCart { order, user, items: vec![(product, 1)], ticket: None, hold_ms: 0 }
    }

    /// The same for a new user.
    pub(super) fn new_cart(&mut self, product: ProductId) -> SweepCart {
        let user = self.new_user();
        self.cart_of(user, product)
    }

    /// Holds a cart with one item and no ticket, without measuring it.
    pub(super) fn hold(&mut self, cart: &SweepCart) -> SweepResult<Reference> {
        Ok(self.hold_all(std::slice::from_ref(cart))?[0])
    }

    pub(super) fn hold_all(&mut self, carts: &[SweepCart]) -> SweepResult<Vec<Reference>> {
        let mut references = Vec::new();
        for frame in carts.chunks(CARTS_PER_FRAME) {
            let lines: Vec<_> = frame.iter().flat_map(SweepCart::lines).collect();
            let texts = frame.iter().flat_map(SweepCart::texts).collect();
            let reply = self.send_with_texts(R::HoldPurchase(&lines), &texts, Status::Reserved)?;
            let answers = frame.iter().zip(reply.to_rows::<Answer>());
            references.extend(answers.map(|(cart, answer)| cart.reference_in(&answer)));
        }
        Ok(references)
    }

    /// Sells held carts, without measuring it.
    pub(super) fn settle_all(&mut self, references: &[Reference]) -> SweepResult {
        for frame in references.chunks(CARTS_PER_FRAME) {
            let items: Vec<_> = frame.iter().map(|it| SettleItem::new(*it, false)).collect();
            let payments: Vec<_> = frame.iter().map(ToString::to_string).collect();
            let texts = payments.iter().map(|it| payment_texts(it, &[])).collect();
            self.send_with_texts(R::Settle(&items), &texts, Status::Confirmed)?;
        }
        Ok(())
    }

    /// Measures a hold that must succeed.
    pub(super) fn time_hold(&mut self, case: &str, cart: &SweepCart) -> SweepResult<Reference> {
        let reply = self.time_cart(case, cart, Status::Reserved)?;
        Ok(cart.reference_in(&reply.to_rows::<Answer>()[0]))
    }

    /// Measures a hold that must get this status.
    pub(super) fn time_cart(
        &mut self,
        case: &str,
        cart: &SweepCart,
        status: Status,
    ) -> SweepResult<ReplyItems> {
        let texts: TextList = cart.texts().collect();
        let Some(ticket) = cart.ticket else {
            let lines: Vec<_> = cart.lines().collect();
            return self.time_with_list(case, (R::HoldPurchase(&lines), texts), status);
        };
        let lines: Vec<_> = cart.lines().map(|line| TicketCartItem::new(line, ticket)).collect();
        self.time_with_list(case, (R::HoldPurchaseWithTicket(&lines), texts), status)
    }

    /// Measures a settle. Each case is another payment.
    pub(super) fn time_settle(
        &mut self,
        case: &str,
        (reference, keys): (Reference, &[BuyerKey]),
        status: Status,
    ) -> SweepResult {
        let payment = format!("payment {case}");
        let item = [SettleItem::new(reference, false)];
        let request = (R::Settle(&item), payment_texts(&payment, keys));
        self.time_with_texts(case, request, status).map(drop)
    }
}

fn payment_texts<'a>(payment: &'a str, keys: &'a [BuyerKey]) -> TextFields<'a> {
    TextFields { note: payment.as_bytes(), keys, ..TextFields::NONE }
}
