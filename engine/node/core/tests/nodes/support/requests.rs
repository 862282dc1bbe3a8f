//! Requests of clients to a test node. Each method sends one frame. Unless its name begins with
//! `send`, it runs the node until the frame is answered, and returns the answer.

use sluice_core::request::ReplyItems;
use sluice_core::session::RequestItems;
use sluice_protocol::payment::{PayingItem, Reference, SettleItem};
use sluice_protocol::request::{
    ProductIdItem, ProductTerms, PutProductItem, ReservationIdItem, StockChangeItem,
};
use sluice_protocol::response::ProductReply;
use sluice_protocol::text::TextFields;
use sluice_protocol::{Answer, ProductId, ReservationId};

use super::TestNode;
use super::carts::{CartLine, cart, order_id, reference, with_frame};

impl TestNode {
    /// Sends a frame and runs the node until it is answered.
    pub(crate) fn request(&mut self, items: RequestItems<'_>) -> Vec<Answer> {
        let correlation = self.send(items);
        self.run_until_idle();
        self.answers(correlation)
    }

    /// Like [`Self::request`], for a reply with rows.
    pub(crate) fn reply_to(&mut self, items: RequestItems<'_>) -> ReplyItems {
        let correlation = self.send(items);
        self.run_until_idle();
        self.reply(correlation).expect("the frame is answered")
    }

    pub(crate) fn put(&mut self, product: u64, stock: u64, terms: ProductTerms) -> Answer {
        self.request(RequestItems::PutProduct(&[PutProductItem::new(
            ProductId(product),
            Some(stock),
            terms,
        )]))[0]
    }

    pub(crate) fn send_holds(&mut self, lines: &[CartLine]) -> u64 {
        with_frame(lines, |items, texts| self.send_named(items, texts))
    }

    #[track_caller]
    pub(crate) fn hold_all(&mut self, lines: &[CartLine]) -> Vec<Answer> {
        let correlation = self.send_holds(lines);
        self.run_until_idle();
        self.answers(correlation)
    }

    #[track_caller]
    pub(crate) fn hold(&mut self, number: u64, product: u64, user: u64, units: u32) -> Answer {
        self.hold_all(&[cart(number, product, user, units)])[0]
    }

    /// Repeats a hold whose answer was lost.
    pub(crate) fn retry(&mut self, number: u64, product: u64, user: u64, units: u32) -> Answer {
        self.hold_all(&[cart(number, product, user, units).retried()])[0]
    }

    /// Holds a cart, which must succeed.
    #[track_caller]
    pub(crate) fn hold_to_pay(
        &mut self,
        number: u64,
        product: u64,
        user: u64,
        units: u32,
    ) -> Reference {
        reference(number, self.hold(number, product, user, units))
    }

    /// Empties a cart, as its buyer does.
    pub(crate) fn release(&mut self, number: u64, user: u64) -> Answer {
        self.hold(number, 0, user, 0)
    }

    pub(crate) fn send_notice(&mut self, reference: Reference) -> u64 {
        self.send(RequestItems::AnnouncePayment(&[PayingItem::new(reference, false)]))
    }

    /// Each payment is what it pays for, and its id.
    pub(crate) fn send_settles(&mut self, payments: &[(Reference, &str)]) -> u64 {
        let items = Vec::from_iter(payments.iter().map(|it| SettleItem::new(it.0, false)));
        let texts =
            payments.iter().map(|it| TextFields { note: it.1.as_bytes(), ..TextFields::NONE });
        self.send_named(RequestItems::Settle(&items), &Vec::from_iter(texts))
    }

    pub(crate) fn settle(&mut self, reference: Reference, payment: &str) -> Answer {
        let correlation = self.send_settles(&[(reference, payment)]);
        self.run_until_idle();
        self.answers(correlation)[0]
    }

    pub(crate) fn send_cancel(&mut self, cart: u64) -> u64 {
        self.send(RequestItems::Cancel(&[ReservationIdItem::new(order_id(cart))]))
    }

    /// Cancels the first order of a cart, as staff do.
    pub(crate) fn cancel(&mut self, cart: u64) -> Answer {
        let correlation = self.send_cancel(cart);
        self.run_until_idle();
        self.answers(correlation)[0]
    }

    pub(crate) fn restock(&mut self, id: u128, product: u64, quantity: u32) -> Answer {
        let item = StockChangeItem::new(ReservationId(id), ProductId(product), quantity);
        self.request(RequestItems::Restock(&[item]))[0]
    }

    pub(crate) fn write_off(&mut self, id: u128, product: u64, quantity: u32) -> Answer {
        let item = StockChangeItem::new(ReservationId(id), ProductId(product), quantity);
        self.request(RequestItems::WriteOff(&[item]))[0]
    }

    pub(crate) fn seal(&mut self, product: u64) -> Answer {
        self.request(RequestItems::Seal(&[ProductIdItem::new(ProductId(product))]))[0]
    }

    pub(crate) fn product(&mut self, product: u64) -> ProductReply {
        self.reply_to(RequestItems::QueryProduct(&[ProductIdItem::new(ProductId(product))]))
            .to_rows()[0]
    }
}
