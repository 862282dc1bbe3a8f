//! Chooses requests for carts that are one purchase, and for their payments.

use sluice_ledger::command::{CancelCommand, CartCommand, CartTerms, CommandBatch as Batch};
use sluice_protocol::ban::{AddBanItem, BanTerms};
use sluice_protocol::basket::ReturnItem;
use sluice_protocol::cart::{CartStamp, attempt_id, cart_order_id};
use sluice_protocol::event::EventKind;
use sluice_protocol::payment::{
    FAILED_PAYMENT_PREFIX, PayingItem, PurchaseReturnItem, Reference, SettleItem,
};
use sluice_protocol::replacement::ReplaceItem;
use sluice_protocol::text::{BuyerKey, TextFields, staff_mark};
use sluice_protocol::{ProductId, ReservationId, ReservationKey, TraceParent};

use crate::shop::{RandomShop, SentOrder, basket_items, run_texts, texts_batch};

impl RandomShop {
    /// A few carts are in use at a time, and some buyers come back to an old one.
    pub(crate) fn recent_cart(&mut self) -> String {
        format!("p{}", (self.sent.len() / 10).saturating_sub(self.pick(&[0, 0, 0, 1, 1, 2, 6])))
    }

    /// Some requests are those of a client that knows no purchases.
    pub(crate) fn change_purchase(&mut self) -> Vec<Batch> {
        self.grow_purchase(0)
    }

    /// The same, with this many further chances in ten that the cart gets another item.
    pub(crate) fn grow_purchase(&mut self, chances: u32) -> Vec<Batch> {
        let name = self.recent_cart();
        let id = cart_order_id(&name, 1).id().0;
        let earlier = self.orders.iter().rfind(|order| order.id == id).cloned();
        let mut order = earlier.unwrap_or_else(|| purchase(&name, self.user(), self.item()));
        order.version = 1;
        match self.random.u32(..10) {
            0..3 => order.items = vec![self.item()],
            3 => order.items.push(self.item()),
            4 => order.user = self.user(),
            5 => order.keys = self.keys(),
            number if number < 6 + chances && order.items.len() < 3 => {
                order.items.push(self.item());
            }
            _ => {}
        }
        self.orders.push(order.clone());
        if self.one_in(8) {
            order.items = vec![(0, 0)];
        }
        let revision = CartStamp::Revision(1 + self.sent.len() as u64 / 2);
        let attempt = CartStamp::Attempt(self.recent_attempt());
        let other = if self.sent.len().is_multiple_of(2) { attempt } else { CartStamp::None };
        let stamp = self.pick(&[revision, other]);
        let terms = CartTerms::new(self.or_tagged(stamp), order.user);
        match self.random.u32(..25) {
            0 => cart(&order, terms, true),
            1 => cart(&order, CartTerms::new(CartStamp::SentUs(u64::MAX / 2), order.user), false),
            _ => cart(&order, terms.as_purchase(), false),
        }
    }

    /// From format 7 on, many requests name a tag: that of a new cart, or the last that was heard.
    pub(crate) fn or_tagged(&mut self, stamp: CartStamp) -> CartStamp {
        if self.pair.format() < 7 || self.one_in(2) {
            return stamp;
        }
        let tag = self.pick(&[0, self.pair.last_tag, self.pair.last_tag]);
        CartStamp::Tagged { attempt: self.pick(&[0, self.recent_attempt() as u32]), tag }
    }

    pub(crate) fn give_up_attempt(&mut self) -> Vec<Batch> {
        vec![Batch::Resolve(vec![attempt_id(self.recent_attempt()).0])]
    }

    fn recent_attempt(&self) -> u64 {
        (1 + self.sent.len() / 10 + self.sent.len() % 3) as u64
    }

    /// Some reports name another payment, or items.
    pub(crate) fn fail_payment(&mut self) -> Vec<Batch> {
        let reference = self.reference(EventKind::Confirmed);
        let name = format!("{FAILED_PAYMENT_PREFIX}{reference}");
        let line =
            ReturnItem::new(ReservationKey::from(name.as_str()).id(), ReservationId(0), None);
        let (product, units) = if self.one_in(20) { (self.item().0, 1) } else { (0, 0) };
        let line = line.with_terms(self.one_in(6), false).with_line(ProductId(product), units, 1);
        let payment = format!("pay-{}-{}", reference.sequence(), self.pick(&[1, 1, 1, 2]));
        let texts =
            TextFields { id: name.as_bytes(), note: payment.as_bytes(), ..TextFields::NONE };
        vec![
            texts_batch([texts]),
            Batch::ReturnPurchase(vec![PurchaseReturnItem::new(line, reference)]),
        ]
    }

    /// Exchanges one unit of a recent sale, which can be an exchange itself.
    pub(crate) fn exchange_purchase(&mut self) -> Vec<Batch> {
        let events = self.pair.model.events_after(0).iter().rev();
        let paid = events
            .filter(|it| it.0.kind == EventKind::Confirmed && !it.1.fields().payment.is_empty());
        let sales: Vec<_> = paid
            .take(3)
            .map(|(event, texts)| {
                (texts.fields().link().map_or(event.id, |(link, _)| link.order()), event.product)
            })
            .collect();
        let Some((order, old)) = self.random.choice(sales) else { return self.change_purchase() };
        let id = ReservationId(self.random.u64(1..).into());
        let shared = ReturnItem::new(id, order, None);
        let new = ProductId(self.item().0);
        let item = |product| ReplaceItem::exchange(shared.with_line(product, 1, 2), true);
        let mark = if self.one_in(4) { staff_mark("a favour") } else { Vec::new() };
        let texts =
            texts_batch([TextFields { payment: &mark, ..TextFields::NONE }, TextFields::NONE]);
        vec![texts, Batch::ReplaceOrder(vec![item(old), item(new).for_new_order()])]
    }

    /// A reference has few payments, so many are repeated.
    pub(crate) fn payment(&mut self) -> (SettleItem, String) {
        let reference = self.reference(EventKind::Reserved);
        let id = format!("pay-{}-{}", reference.sequence(), self.pick(&[1, 1, 1, 2]));
        (
            SettleItem::new(reference, self.one_in(12)),
            if self.one_in(80) { String::new() } else { id },
        )
    }

    pub(crate) fn announce_payment(&mut self) -> Vec<Batch> {
        let item = PayingItem::new(self.reference(EventKind::Reserved), self.one_in(2));
        vec![Batch::AnnouncePayment(vec![item])]
    }

    pub(crate) fn return_purchase(&mut self) -> Vec<Batch> {
        let kind = if self.one_in(6) { EventKind::Reserved } else { EventKind::Confirmed };
        let reference = self.reference(kind);
        let id = u128::from(reference.sequence()) << 20 | self.pick(&[1, 1, 2]);
        let line = ReturnItem::new(id.into(), ReservationId(0), None);
        let line = line.with_terms(self.one_in(6), self.one_in(6));
        let (product, units) = if self.one_in(2) { (0, 0) } else { (self.item().0, 1) };
        let line = line.with_line(ProductId(product), units, 1);
        let item = PurchaseReturnItem::new(line, reference);
        if self.pair.format() < 7 || self.one_in(2) {
            return vec![Batch::ReturnPurchase(vec![item])];
        }
        let payment = format!("pay-{}-{}", reference.sequence(), self.pick(&[1, 1, 2]));
        vec![
            texts_batch([TextFields { note: payment.as_bytes(), ..TextFields::NONE }]),
            Batch::ReturnPurchase(vec![item.naming_payment(true)]),
        ]
    }

    /// The ban ends after a few entries.
    pub(crate) fn ban_buyer(&mut self) -> Vec<Batch> {
        let user = self.orders.last().map_or(1, |order| order.user);
        let terms = BanTerms { until_ms: self.pair.now_ms() + 400, ..BanTerms::default() };
        vec![Batch::AddBan(vec![AddBanItem::new(user.into(), terms)])]
    }

    pub(crate) fn cancel_as_staff(&mut self) -> Vec<Batch> {
        let id = cart_order_id(&self.recent_cart(), self.pick(&[1, 1, 2, 3])).id().0;
        vec![Batch::Cancel(vec![CancelCommand { id, reason: 0 }])]
    }

    /// Usually that of a recent event of this kind. A few are from another cluster.
    fn reference(&mut self, kind: EventKind) -> Reference {
        let window = self.pick(&[1, 2, 3, 5, 40]);
        let events = self.pair.model.events_after(0).iter().rev().filter(|it| it.0.kind == kind);
        let known: Vec<_> =
            events.filter_map(|(_, texts)| texts.reference()).take(window).collect();
        if known.is_empty() || self.one_in(40) {
            let cart = cart_order_id(&self.recent_cart(), 1).id();
            return Reference::new(cart, self.pick(&[1, 1 << 40]), 1, 1);
        }
        self.pick(&known)
    }
}

pub(crate) fn purchase(cart: &str, user: u64, item: (u64, u32)) -> SentOrder {
    let id = cart_order_id(cart, 1).id().0;
    SentOrder { id, user, name: format!("{cart}#1"), version: 1, items: vec![item], keys: vec![] }
}

pub(crate) fn cart(order: &SentOrder, terms: CartTerms, confirms: bool) -> Vec<Batch> {
    let items = basket_items(order, confirms).into_iter().map(|item| CartCommand { item, terms });
    vec![run_texts(order), Batch::Cart(items.collect())]
}

pub(crate) fn settle(item: SettleItem, payment: &str, keys: &[BuyerKey]) -> Vec<Batch> {
    let trace = TraceParent::from_wire([7; 25]);
    let texts =
        TextFields { note: payment.as_bytes(), keys, trace: Some(&trace), ..TextFields::NONE };
    vec![texts_batch([texts]), Batch::Settle(vec![item])]
}
