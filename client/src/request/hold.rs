//! What a hold wants, and its items. A [`Cart`](super::Cart) and a call in a shop's frame both
//! become their items here.

use sluice_protocol::cart::{CartItem, CartStamp, TicketCartItem};
use sluice_protocol::limits::BASKET_LINES_MAX;
use sluice_protocol::operation::RequestItems;
use sluice_protocol::request::ReserveItem;
use sluice_protocol::text::TextFields;
use sluice_protocol::ticket::Ticket;
use sluice_protocol::{ProductId, ProductKey, ReservationId, UserId};

use super::returns::bytes_of;

/// All of a valid hold, apart from its goods.
#[derive(Clone, Copy, Debug)]
pub struct HoldHead<'a> {
    /// The id of the cart's first order.
    pub id: ReservationId,
    /// The buyer.
    pub user: UserId,
    /// The texts of both, the note, the keys and the trace.
    pub texts: TextFields<'a>,
    /// All that the buyer presents.
    pub tickets: &'a [Ticket],
    /// What orders it among the other requests for its cart.
    pub stamp: CartStamp,
    /// Whether it enters a raffle or a waiting list.
    pub waits: bool,
    /// How long a new hold lasts, or 0.
    pub hold_ms: u32,
}

/// Some units of one product.
#[derive(Clone, Copy, Debug)]
pub struct WantedItem<'a> {
    /// The product.
    pub product: &'a ProductKey,
    /// At least 1.
    pub quantity: u32,
    /// Whether it gets the deal or a refusal.
    pub asks_deal: bool,
}

/// A hold, in whichever form it has arrived.
pub trait HoldSource {
    /// All but its goods.
    fn head(&self) -> HoldHead<'_>;

    /// Its goods. Without any, the hold of the cart ends.
    fn wanted(&self) -> impl ExactSizeIterator<Item = WantedItem<'_>>;

    /// The number of its items in a frame. Each carries one ticket, and an empty cart has one too.
    #[inline]
    fn frame_items(&self) -> usize {
        let wanted = self.wanted().len();
        wanted.max(self.head().needed_tickets(wanted).len()).max(1)
    }

    /// Passes each item alone to `visit`, with its texts. It allocates nothing. An empty cart has
    /// one item without a product, and so has each ticket beyond the goods.
    #[inline]
    fn visit_items(&self, attempt: u8, mut visit: impl FnMut(RequestItems<'_>, TextFields<'_>)) {
        let head = self.head();
        let count = self.frame_items();
        let mut wanted = self.wanted();
        let mut tickets = head.needed_tickets(wanted.len()).iter().cycle();
        let mut texts = head.texts;
        for _ in 0..count {
            let item = wanted.next();
            let product = item.map_or(ProductId(0), |it| it.product.id());
            let quantity = item.map_or(0, |it| it.quantity);
            let mut reserve = ReserveItem::new(head.id, product, head.user, quantity);
            reserve.attempt = attempt;
            let line = CartItem::new(reserve, count as u8, head.stamp, head.hold_ms)
                .with_deal(item.is_some_and(|it| it.asks_deal))
                .with_wait(head.waits && item.is_some());
            texts.product = bytes_of(item.and_then(|it| it.product.text()));
            match tickets.next().map(|ticket| TicketCartItem::new(line, *ticket)) {
                Some(item) => visit(RequestItems::HoldPurchaseWithTicket(&[item]), texts),
                None => visit(RequestItems::HoldPurchase(&[line]), texts),
            }
            texts = TextFields::NONE;
        }
    }
}

impl<'a> HoldHead<'a> {
    /// An empty cart needs none. Without one, a node accepts it even while memory is short.
    #[inline]
    fn needed_tickets(&self, wanted: usize) -> &'a [Ticket] {
        if wanted == 0 || self.waits { &[] } else { self.tickets }
    }
}

/// The tickets in a door's header, such as `air=…&dunk=…`, or the only one.
pub fn tickets_in(list: &str) -> impl Iterator<Item = Ticket> {
    list.split(['&', '=']).filter_map(|text| text.trim().parse().ok()).take(BASKET_LINES_MAX)
}
