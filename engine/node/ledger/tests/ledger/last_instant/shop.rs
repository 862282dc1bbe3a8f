//! The calls of a shop and of its staff, on a ledger with scarce units.

use sluice_ledger::command::{BasketCommand, CartCommand, CartTerms, CommandBatch as Batch};
use sluice_ledger::settings::LedgerSettings;
use sluice_protocol::basket::ReturnItem;
use sluice_protocol::cart::{CartStamp, cart_order_id};
use sluice_protocol::drops::{
    ChangeHead, CommitDropItem, DropCalendar, DropChange, DropPartItem, DropTerms, NEVER,
    OfferTerms,
};
use sluice_protocol::outcome::{Outcome, SettleOutcome};
use sluice_protocol::payment::{PaymentText, PurchaseReturnItem, Reference, SettleItem};
use sluice_protocol::restore::ResumeItem;
use sluice_protocol::restore::payments::{PaymentHead, PaymentState};
use sluice_protocol::sale::SaleName;
use sluice_protocol::text::TextFields;
use sluice_protocol::ticket::KeySecret;
use sluice_protocol::{Answer, ProductId, ReservationKey, Status};

use crate::ledger_support::ObservedLedger;
use crate::ledger_support::commands::{put_command, reserve_command, texts_batch};

pub(super) const HOLD_MS: u64 = 60_000;
const START: u64 = 1_800_000_000_000;

/// Its stock is scarce.
pub(super) const PAIR: u64 = 1;
/// It has stock enough, but its drop has a quota, and a limit of two for each user.
pub(super) const DEAL: u64 = 2;

pub(super) type Goods = Vec<(u64, u32)>;

/// What the provider has stored.
#[derive(Clone, Debug)]
pub(super) struct Payment {
    pub(super) id: String,
    pub(super) reference: Reference,
    pub(super) cart: String,
    pub(super) user: u64,
    pub(super) goods: Goods,
    pub(super) state: PaymentState,
}

pub(super) struct Shop(pub(super) ObservedLedger);

impl Payment {
    pub(super) fn text(&self) -> PaymentText<'_> {
        PaymentText { reference: self.reference, id: self.id.as_bytes() }
    }

    pub(super) fn being(&self, state: PaymentState) -> Self {
        Self { state, ..self.clone() }
    }
}

impl Shop {
    /// It can sell so many of each product.
    pub(super) fn new(units: u64) -> Self {
        let settings = LedgerSettings { records_max: 100_000, retention_ms: 1000 * HOLD_MS };
        let mut ledger = ObservedLedger::new(settings, 1);
        let mut puts = [(PAIR, units), (DEAL, 1000 + units)]
            .map(|(product, stock)| put_command(product, stock, HOLD_MS as u32));
        puts[1].opens_ms = NEVER;
        let offer = OfferTerms { hold_ms: HOLD_MS as u32, ..OfferTerms::new(units) };
        let mut change = DropChange::from(DropTerms::new(DropCalendar::once(START + 1, NEVER)));
        change.offers = [(DEAL.into(), Some(offer))].into();
        change.terms.limit = 2;
        let bytes = ChangeHead::of(&change).pack_change(&change);
        let name = SaleName::new("deal").unwrap();
        let commit = CommitDropItem::new(name, 0, 1, bytes.len(), KeySecret([1; 32]));
        let stage = Batch::StageDrop(DropPartItem::split(1, &bytes));
        let batches = vec![Batch::PutProduct(puts.into()), stage, Batch::CommitDrop(vec![commit])];
        ledger.apply(START, batches);
        ledger.wait(1);
        Self(ledger)
    }

    pub(super) fn restored(&mut self) -> Self {
        Self(self.0.restored())
    }

    /// Without goods, it releases the cart.
    pub(super) fn hold(&mut self, cart: &str, user: u64, goods: &[(u64, u32)]) -> Answer {
        let key = cart_order_id(cart, 1);
        let goods = if goods.is_empty() { &[(0, 0)] } else { goods };
        let terms = CartTerms::new(CartStamp::None, user).as_purchase();
        let command = |&(product, units): &(u64, u32)| {
            let item = reserve_command(key.id().0, product, user, units).into();
            CartCommand { item: BasketCommand { item_count: goods.len() as u8, ..item }, terms }
        };
        let first = TextFields { id: key.text().unwrap().as_bytes(), ..TextFields::NONE };
        self.send(first, goods.len(), Batch::Cart(goods.iter().map(command).collect()))
    }

    /// The buyer gets to the provider's page.
    pub(super) fn check_out(
        &mut self,
        cart: &str,
        user: u64,
        goods: &[(u64, u32)],
    ) -> Option<Payment> {
        let reference = self.hold(cart, user, goods).reference_in(cart_order_id(cart, 1).id())?;
        let id = format!("{cart}/{}", self.0.ledger.index());
        let state = PaymentState::Pending;
        Some(Payment { id, reference, cart: cart.into(), user, goods: goods.into(), state })
    }

    /// The name of the answer, such as `sold`.
    pub(super) fn settle(&mut self, payment: &Payment, is_anew: bool) -> &'static str {
        let texts = TextFields { note: payment.id.as_bytes(), ..TextFields::NONE };
        let item = SettleItem::new(payment.reference, is_anew);
        let answer = self.send(texts, 1, Batch::Settle(vec![item]));
        SettleOutcome::from_answer(&answer).map_or("busy", |it| it.report().status.name())
    }

    pub(super) fn take_back(&mut self, payment: &Payment, has_failed: bool) -> Status {
        self.take_units_back(payment, has_failed, (0, 0))
    }

    pub(super) fn take_units_back(
        &mut self,
        payment: &Payment,
        has_failed: bool,
        (product, units): (u64, u32),
    ) -> Status {
        let name = format!("{}:{}", if has_failed { "payment-failed" } else { "back" }, payment.id);
        let line = ReturnItem::new(ReservationKey::from(name.as_str()).id(), 0.into(), None);
        let item = PurchaseReturnItem::new(
            line.with_line(ProductId(product), units, 1),
            payment.reference,
        );
        let texts =
            TextFields { id: name.as_bytes(), note: payment.id.as_bytes(), ..TextFields::NONE };
        let batch = Batch::ReturnPurchase(vec![item.naming_payment(!has_failed)]);
        self.send(texts, 1, batch).status().unwrap()
    }

    /// Gives the ledger these rows, and says that they are all.
    pub(super) fn list(&mut self, rows: &[Payment]) {
        for part in rows.chunks(1000) {
            let names: Vec<_> =
                part.iter().map(|it| (format!("{}#1", it.cart), it.text().to_text())).collect();
            let (mut texts, mut items) = (Vec::new(), Vec::new());
            for (row, (id, payment)) in part.iter().zip(&names) {
                let (cart, time_ms) = (row.reference.cart(), self.0.ledger.now_ms());
                let head = PaymentHead { cart, user: row.user.into(), state: row.state, time_ms };
                let goods: Vec<_> = row.goods.iter().map(|it| (ProductId(it.0), it.1)).collect();
                texts.push(TextFields { id: id.as_bytes(), payment, ..TextFields::NONE });
                texts.extend(goods[1..].iter().map(|_| TextFields::NONE));
                items.extend(head.items(&goods));
            }
            self.0.apply(0, vec![texts_batch(texts), Batch::TakeOver(items)]);
        }
        self.decide(ResumeItem::caught_up(0).with_payments());
    }

    pub(super) fn resume(&mut self) {
        self.decide(ResumeItem::new(0, false, true));
        assert!(!self.0.ledger.is_paused());
    }

    /// Newcomers buy all that they can. Returns their payments.
    pub(super) fn let_crowd_buy(&mut self) -> Vec<Payment> {
        let mut sold = Vec::new();
        for product in [PAIR, DEAL] {
            loop {
                let user = 1000 + self.0.ledger.index();
                let Some(new) = self.check_out(&format!("new-{user}"), user, &[(product, 1)])
                else {
                    break;
                };
                assert_eq!(self.settle(&new, false), "sold");
                sold.push(new);
            }
        }
        sold
    }

    pub(super) fn held_and_sold(&self, product: u64) -> (u64, u64) {
        let product = self.0.ledger.product(ProductId(product)).unwrap();
        (product.held, product.sold)
    }

    fn decide(&mut self, item: ResumeItem) {
        self.0.expect(Batch::Resume(vec![item]), Status::Done);
        while self.0.ledger.restore_status().unwrap().is_deciding() {
            self.0.reload();
            self.0.wait(0);
        }
    }

    fn send(&mut self, first: TextFields<'_>, items: usize, batch: Batch) -> Answer {
        let texts = std::iter::once(first).chain((1..items).map(|_| TextFields::NONE));
        self.0.apply(0, vec![texts_batch(texts), batch]).answers[0]
    }
}
