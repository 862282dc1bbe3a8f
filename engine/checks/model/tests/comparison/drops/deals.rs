//! Shops whose drops share scarce products with usual orders, with staff and with each other.

use std::collections::BTreeSet;

use sluice_ledger::command::{CartTerms, CommandBatch as Batch, PutProductCommand};
use sluice_model::model::DealCase;
use sluice_protocol::basket::ReturnItem;
use sluice_protocol::cart::CartStamp;
use sluice_protocol::deal::Binding;
use sluice_protocol::drops::{DropCalendar, DropChange, DropFault, DropRefusal, NEVER};
use sluice_protocol::replacement::ReplaceItem;
use sluice_protocol::sale::SaleName;
use sluice_protocol::stock::SetStockItem;
use sluice_protocol::text::{KeyKind, TextFields, staff_mark};
use sluice_protocol::{Answer, DropRound, InvalidCause};

use super::days::DropShop;
use super::deal_promises::DealFigures;
use super::payments::PayingShop;
use crate::purchases::{cart, purchase, settle};
use crate::seeds;
use crate::shop::{basket, texts_batch};

#[test]
fn deals_follow_the_model_through_images_and_restores() {
    let mut cases = BTreeSet::new();
    let mut answers: Vec<Answer> = Vec::new();
    let mut has_staff_order = false;
    for seed in seeds().step_by(3) {
        let mut paying = shop_with_deals(seed);
        paying.shop.trade(70);
        if seed % 7 < 2 {
            paying.lose_cluster(|it| _ = it.shop.trade(25));
        }
        paying.shop.trade(70);
        let model = &paying.shop.pair.model;
        cases.extend(model.deal_cases());
        answers.extend(model.commands().values().flatten().map(|it| it.1));
        has_staff_order |= model.events_after(0).iter().any(|it| it.1.staff_reason().is_some());
    }
    assert_eq!(Vec::from_iter(cases), DealCase::ALL);
    for &binds in Binding::ALL {
        assert!(answers.iter().any(|it| it.binding() == Some(binds)), "{binds:?}");
    }
    for fault in [DropFault::NeedsQuota, DropFault::BadSharedQuota] {
        assert!(
            answers.iter().filter_map(DropRefusal::of).any(|it| it.fault == fault),
            "{fault:?}"
        );
    }
    assert!(answers.iter().any(|it| *it == InvalidCause::MixedTerms.answer(it.as_of(), 2)));
    let is_in_all_slots =
        |it: &Answer| it.key_kind() == Some(KeyKind::USER) && it.renews_ms().is_none();
    assert!(answers.iter().any(is_in_all_slots) && has_staff_order);
}

#[test]
fn no_order_takes_what_a_round_keeps_or_exceeds_a_shared_quota() {
    let mut close_orders = 0;
    for seed in seeds().filter(|seed| seed % 3 == 1) {
        let mut shop = shop_with_deals(seed).shop;
        shop.pair.must_agree = false;
        close_orders += shop.trade(140);
    }
    assert!(close_orders > 0, "no order has taken a last spare unit");
}

fn shop_with_deals(seed: u64) -> PayingShop {
    let mut paying = PayingShop::new(seed);
    let shop = &mut paying.shop;
    for id in 1..=4 {
        let opens_ms = shop.pick(&[0, 0, 0, NEVER]);
        let put = PutProductCommand { stock: None, opens_ms, ..shop.put(id) };
        let stock = SetStockItem::new(shop.new_id().into(), id.into(), shop.pick(&[6, 12, 25]));
        shop.pair.apply(0, vec![Batch::PutProduct(vec![put]), Batch::SetStock(vec![stock])]);
    }
    for name in ["b", "a", "c"] {
        let change = shop.change_deal(SaleName::new(name).unwrap());
        shop.sent.push(change.clone());
        shop.pair.apply(0, change);
    }
    paying
}

impl DropShop {
    /// Sends this many commands. Returns how many orders have taken a last spare unit.
    fn trade(&mut self, commands: usize) -> usize {
        let mut close_orders = 0;
        for _ in 0..commands {
            let later_ms = self.length_ms(&[0, 20, 50, 120]);
            let name = self.drop_name();
            let batches = match self.random.u32(..100) {
                _ if self.has_rooms && self.one_in(4) => {
                    self.join(later_ms);
                    let claims = vec![Batch::Claim(self.claims())];
                    self.pair.apply(later_ms, claims);
                    self.ask_with_ticket()
                }
                0..8 => self.change_deal(name),
                8..26 => self.next_batches(),
                26..29 => vec![self.change_stock()],
                29..32 => {
                    self.pair.reload();
                    self.return_purchase()
                }
                32..42 => self.pay_after_release(),
                42..52 => self.begin_to_ask(),
                _ => {
                    close_orders += usize::from(self.order_and_judge());
                    continue;
                }
            };
            self.pair.apply(later_ms, batches);
        }
        close_orders
    }

    /// No time passes, so the order is all that changes the figures.
    fn order_and_judge(&mut self) -> bool {
        let kind = self.random.u32(..20);
        let mut batches = match kind {
            0 => self.order_as_staff(),
            1 => self.exchange_as_staff(),
            2 | 3 => self.replace_order(),
            4 => basket(&self.small_order(), self.one_in(2)),
            5 => self.follow_up(),
            6..9 => {
                let (item, payment) = self.payment();
                settle(item, &payment, &self.keys())
            }
            9 => self.exchange_purchase(),
            _ => self.ask_for_deals(),
        };
        self.sent.push(batches.clone());
        // An exchange comes with the payment of its old order.
        let order = batches.split_off(batches.len().saturating_sub(2));
        if !batches.is_empty() {
            self.pair.apply(0, batches);
        }
        let before = DealFigures::read(&self.pair.ledger);
        self.pair.apply(0, order);
        let rounds =
            self.pair.last_events.iter().filter_map(|it| DropRound::from_text(it.1.fields().round));
        let is_by_staff =
            kind < 2 || self.pair.last_events.iter().any(|it| it.1.staff_reason().is_some());
        before.check_order(
            &DealFigures::read(&self.pair.ledger),
            &Vec::from_iter(rounds),
            is_by_staff,
        )
    }

    fn ask_for_deals(&mut self) -> Vec<Batch> {
        let mut batches = self.purchase_with_tickets(3);
        let Some(Batch::Cart(commands)) = batches.last_mut() else { unreachable!() };
        let some = self.random.u64(..);
        let asking = self.pick(&[0, some, some, u64::MAX]);
        for command in commands {
            let asks = (asking >> (command.item.reserve.product % 64) & 1 == 1) != self.one_in(40);
            command.terms = command.terms.with_deal(asks);
        }
        batches
    }

    fn ask_with_ticket(&mut self) -> Vec<Batch> {
        let name = format!("called-{}", self.new_id());
        let mut order = purchase(&name, self.user(), (self.pick(&[1, 2, 3]), 1));
        order.keys = self.keys();
        let terms = CartTerms::new(CartStamp::None, order.user).as_purchase().with_deal(true);
        self.add_tickets(cart(&order, terms, false))
    }

    /// A new cart holds two products on the usual terms, asks for one deal, and is emptied.
    fn begin_to_ask(&mut self) -> Vec<Batch> {
        let name = format!("asking-{}", self.new_id());
        let (first, second) = self.pick(&[(1, 2), (2, 1), (1, 3), (3, 2)]);
        let mut order = purchase(&name, self.user(), (first, 1));
        order.items.push((second, 1));
        order.keys = self.keys();
        let terms = CartTerms::new(CartStamp::None, order.user).as_purchase();
        let mut batches = cart(&order, terms, false);
        self.pair.apply(0, batches.clone());
        let Some(Batch::Cart(commands)) = batches.last_mut() else { unreachable!() };
        commands[0].terms = terms.with_deal(true);
        self.pair.apply(0, batches);
        order.items = vec![(0, 0)];
        cart(&order, terms, false)
    }

    /// Holds a cart and empties it. Returns a payment, which is often for that hold.
    fn pay_after_release(&mut self) -> Vec<Batch> {
        let hold = self.ask_for_deals();
        self.pair.apply(0, hold);
        let mut order = self.orders.last().unwrap().clone();
        order.items = vec![(0, 0)];
        let terms = CartTerms::new(CartStamp::None, order.user).as_purchase();
        self.pair.apply(0, cart(&order, terms, false));
        let (item, payment) = self.payment();
        settle(item, &payment, &order.keys)
    }

    fn order_as_staff(&mut self) -> Vec<Batch> {
        let order = if self.one_in(4) { self.known_order() } else { self.new_order() };
        let item = |&(product, units): &(u64, u32)| {
            let line = ReturnItem::new(order.id.into(), order.id.into(), None);
            let line = line.with_line(product.into(), units, order.items.len() as u8);
            ReplaceItem::transfer(line, order.user.into()).for_new_order()
        };
        let items = Batch::ReplaceOrder(order.items.iter().map(item).collect());
        vec![self.staff_texts(items.len()), items]
    }

    fn exchange_as_staff(&mut self) -> Vec<Batch> {
        let mut batches = self.replace_order();
        batches[2] = self.staff_texts(batches[3].len());
        batches
    }

    fn staff_texts(&mut self, items: usize) -> Batch {
        let mark = staff_mark(if self.one_in(20) { "" } else { "goodwill" });
        let mut texts = vec![TextFields::NONE; items];
        texts[0].payment = &mark;
        texts_batch(texts)
    }

    /// The drops `b` and `c` often begin far ahead, and keep units of `a` back until then.
    fn change_deal(&mut self, name: SaleName) -> Vec<Batch> {
        let mut change = self.next_change(name);
        let is_new = self.status(name).is_none_or(|it| it.terms.is_none());
        let now_ms = self.pair.now_ms();
        if is_new && name.as_str() != "a" {
            let opens_ms = now_ms + self.length_ms(&[2000, 8000, 9000, 10_000]);
            change.terms.calendar = DropCalendar::once(opens_ms, opens_ms + 600);
            change.offers.retain(|it| it.0.id().0 != 3);
            change.offers.push((3_u64.into(), Some(self.offer())));
        }
        if is_new || self.one_in(3) {
            self.choose_deal(&mut change);
        }
        if self.one_in(5) {
            let from_ms = now_ms + self.length_ms(&[0, 500, 1500]) - 300;
            change.terms.calendar.added.skipped_ms =
                vec![from_ms, from_ms + self.length_ms(&[0, 1000])];
        }
        for offer in change.offers.iter_mut().filter_map(|(_, offer)| offer.as_mut()) {
            match change.terms.added.shared_quota {
                0 => offer.quota = offer.quota.min(9),
                _ => offer.tiers.values_mut().for_each(|tier| tier.set_aside = 0),
            }
        }
        self.commit_added(name, &change)
    }

    fn choose_deal(&mut self, DropChange { terms, .. }: &mut DropChange) {
        let added = &mut terms.added;
        added.has_usual_orders = !self.one_in(4);
        added.keeps_back = !self.one_in(3);
        added.shared_quota = self.pick(&[0, 0, 3, 6, 14]);
        added.shared_presale = added.shared_quota / self.pick(&[3, 100]);
        added.limit_in_all_slots = self.pick(&[0, 0, 0, 4]);
        added.kinds_in_all_slots = terms.key_limits.iter().map(|it| it.kind.to_bits()).collect();
        terms.room.iter_mut().for_each(|room| room.added.turn_ms = self.pick(&[0, 3000, 3000]));
    }
}
