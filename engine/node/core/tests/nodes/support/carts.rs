//! The carts that tests hold, and their frames. A cart has a number, whose digits are its name.

use sluice_core::session::RequestItems;
use sluice_protocol::cart::{CartItem, CartStamp, TicketCartItem, cart_order_id};
use sluice_protocol::payment::Reference;
use sluice_protocol::request::ReserveItem;
use sluice_protocol::text::TextFields;
use sluice_protocol::ticket::Ticket;
use sluice_protocol::{Answer, ProductId, ReservationId, ReservationKey, UserId};

/// This many carts of one line fit into a frame, with names of up to 20 digits.
pub(crate) const CARTS_PER_FRAME: usize = 500;

/// One line of a hold.
#[derive(Clone, Copy, Debug)]
pub(crate) struct CartLine {
    pub(crate) cart: u64,
    pub(crate) product: u64,
    /// The name of the product, if `product` is 0.
    pub(crate) sku: &'static str,
    pub(crate) user: u64,
    pub(crate) units: u32,
    /// The number of lines in its cart.
    pub(crate) lines: u8,
    pub(crate) is_retry: bool,
    pub(crate) stamp: CartStamp,
    pub(crate) asks_deal: bool,
    pub(crate) waits: bool,
    pub(crate) note: &'static str,
    /// In one frame, all lines have a ticket or none has.
    pub(crate) ticket: Option<Ticket>,
}

impl CartLine {
    pub(crate) fn retried(self) -> Self {
        Self { is_retry: true, ..self }
    }

    pub(crate) fn with_ticket(self, ticket: Ticket) -> Self {
        Self { ticket: Some(ticket), ..self }
    }

    /// Lets it change its cart only while this has the tag.
    pub(crate) fn with_tag(self, tag: u32) -> Self {
        Self { stamp: CartStamp::Tagged { attempt: 0, tag }, ..self }
    }

    pub(crate) fn to_item(self) -> CartItem {
        let (product, user) = (ProductId(self.product), UserId(self.user));
        let mut line = ReserveItem::new(order_id(self.cart), product, user, self.units);
        line.attempt = self.is_retry.into();
        let item = CartItem::new(line, self.lines, self.stamp, 0);
        item.with_deal(self.asks_deal).with_wait(self.waits)
    }
}

/// The first attempt for a cart of one line. Without units, it releases the hold of the cart.
pub(crate) fn cart(cart: u64, product: u64, user: u64, units: u32) -> CartLine {
    CartLine {
        cart,
        product: if units == 0 { 0 } else { product },
        sku: "",
        user,
        units,
        lines: 1,
        is_retry: false,
        stamp: CartStamp::None,
        asks_deal: false,
        waits: false,
        note: "",
        ticket: None,
    }
}

/// The first attempt for a cart with these products and their units.
pub(crate) fn cart_of(number: u64, user: u64, goods: &[(u64, u32)]) -> Vec<CartLine> {
    let lines = goods.len().try_into().unwrap();
    let line = |&(product, units)| CartLine { lines, ..cart(number, product, user, units) };
    goods.iter().map(line).collect()
}

/// For each number, the cart of the user with this number, who wants one unit.
pub(crate) fn crowd(numbers: impl IntoIterator<Item = u64>, product: u64) -> Vec<CartLine> {
    numbers.into_iter().map(|number| cart(number, product, number, 1)).collect()
}

/// The id of the first order of a cart.
pub(crate) fn order_id(cart: u64) -> ReservationId {
    order_key(cart).id()
}

/// The same with its text.
pub(crate) fn order_key(cart: u64) -> ReservationKey {
    cart_order_id(&cart.to_string(), 1)
}

/// The reference in the answer to a hold of this cart.
#[track_caller]
pub(crate) fn reference(cart: u64, held: Answer) -> Reference {
    held.reference_in(order_id(cart)).unwrap_or_else(|| panic!("{cart} is not held: {held:?}"))
}

/// Calls `submit` with the items and the texts of the frame that holds these carts.
pub(crate) fn with_frame<R>(
    lines: &[CartLine],
    submit: impl FnOnce(RequestItems<'_>, &[TextFields<'_>]) -> R,
) -> R {
    let keys = Vec::from_iter(lines.iter().map(|line| order_key(line.cart)));
    let mut texts = Vec::new();
    let mut lines_left = 0;
    for (line, key) in lines.iter().zip(&keys) {
        let mut own = TextFields { product: line.sku.as_bytes(), ..TextFields::NONE };
        if lines_left == 0 {
            lines_left = line.lines;
            own.id = key.text().unwrap().as_bytes();
            own.note = line.note.as_bytes();
        }
        lines_left -= 1;
        texts.push(own);
    }
    if lines.iter().all(|line| line.ticket.is_none()) {
        let items = Vec::from_iter(lines.iter().map(|line| line.to_item()));
        return submit(RequestItems::HoldPurchase(&items), &texts);
    }
    let items = lines.iter().map(|line| TicketCartItem::new(line.to_item(), line.ticket.unwrap()));
    submit(RequestItems::HoldPurchaseWithTicket(&Vec::from_iter(items)), &texts)
}
