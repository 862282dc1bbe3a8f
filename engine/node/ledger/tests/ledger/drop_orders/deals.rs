//! Deals on products that also sell each day: who gets them, and which units a round keeps.

use sluice_ledger::command::{CartCommand, CartTerms};
use sluice_protocol::cart::{CartStamp, cart_order_id};
use sluice_protocol::deal::Binding::{self, Kept, Quota, SharedQuota, Stock};
use sluice_protocol::drops::NO_QUOTA;
use sluice_protocol::text::TextFields;

use super::*;
use crate::ledger_support::commands::texts_batch;

/// Both are on sale each day, with a stock of 10.
const RED: u64 = 4;
const BLUE: u64 = 5;

/// A product, its units, and whether it asks for the deal.
type Item = (u64, u32, bool);

fn deal(product: u64, units: u32) -> Item {
    (product, units, true)
}

fn usual(product: u64, units: u32) -> Item {
    (product, units, false)
}

fn kettles(hours: std::ops::Range<u64>, quota: u64) -> DropChange {
    let offer = OfferTerms { hold_ms: 2 * HOUR as u32, ..OfferTerms::new(quota) };
    let offers = [RED, BLUE].map(|product| (product.into(), Some(offer.clone())));
    let mut change = DropChange { offers: offers.into(), ..drop_in(hours) };
    change.terms.added.has_usual_orders = true;
    change
}

impl Shop {
    fn with_kettles(change: &DropChange) -> Self {
        let mut shop = Self::new();
        let puts = [RED, BLUE].map(|product| put_command(product, 10, 10 * HOUR as u32));
        shop.send(Batch::PutProduct(puts.into()));
        shop.with("kettles", change)
    }

    /// Each user has one cart.
    fn ask(&mut self, user: u64, items: &[Item]) -> Answer {
        let key = cart_order_id(&user.to_string(), 1);
        let command = |&(product, units, asks): &Item| {
            let reserve = reserve_command(key.id().0, product, user, units);
            let item = BasketCommand { item_count: items.len() as u8, ..reserve.into() };
            CartCommand {
                item,
                terms: CartTerms::new(CartStamp::None, user).as_purchase().with_deal(asks),
            }
        };
        let texts = TextFields { id: key.text().unwrap().as_bytes(), ..TextFields::NONE };
        let batches = vec![
            texts_batch(items.iter().map(|_| texts)),
            Batch::Cart(items.iter().map(command).collect()),
        ];
        let answer = self.0.apply(0, batches).answers[0];
        self.0.reload();
        answer
    }

    #[track_caller]
    fn take(&mut self, user: u64, items: &[Item]) -> Result<(), Binding> {
        let answer = self.ask(user, items);
        match answer.status() {
            Some(Reserved) => Ok(()),
            _ => Err(answer.binding().unwrap_or_else(|| panic!("{answer:?}"))),
        }
    }
}

#[test]
fn an_item_that_asks_gets_the_deal_or_a_refusal() {
    let mut change = kettles(1..2, 2);
    change.terms.added.has_usual_orders = false;
    let mut shop = Shop::with_kettles(&change);
    assert_eq!(shop.take(1, &[usual(RED, 5)]), Ok(()));
    assert_eq!(shop.ask(1, &[deal(RED, 5)]).opens_ms(), START + HOUR);
    shop.go_to(1);
    assert_eq!(shop.take(1, &[deal(RED, 5)]), Err(Quota));
    assert_eq!(shop.results("kettles"), [0, 0, 0]);
    assert_eq!(shop.ask(1, &[deal(RED, 2)]).deadline_ms(), START + 3 * HOUR);
    assert_eq!(shop.results("kettles"), [2, 0, 0]);
    assert_eq!(shop.ask(2, &[deal(BLUE, 1), usual(BLUE, 1)]).status(), Some(Status::Invalid));
    shop.go_to(2);
    assert_eq!(shop.take(1, &[deal(RED, 1)]), Ok(()));
    assert_eq!([BLUE, SOCKS].map(|it| shop.ask(2, &[deal(it, 1)]).status()), [Some(Closed); 2]);
}

#[test]
fn usual_orders_have_their_own_terms_and_leave_what_the_quota_needs() {
    let mut change = kettles(1..5, 2);
    change.terms.limit = 1;
    let mut shop = Shop::with_kettles(&change);
    shop.go_to(1);
    assert_eq!(shop.take(1, &[usual(RED, 9)]), Err(Kept));
    assert_eq!(shop.ask(1, &[usual(RED, 8)]).deadline_ms(), START + 11 * HOUR);
    assert_eq!(shop.take(2, &[deal(RED, 1), usual(BLUE, 3)]), Ok(()));
    assert_eq!(shop.take(2, &[usual(RED, 1)]), Err(Kept), "the quota would need this unit again");
    assert_eq!(shop.take(1, &[deal(RED, 1)]), Ok(()));
    assert_eq!(shop.take(3, &[deal(RED, 1)]), Err(Quota));
    assert_eq!(shop.take(2, &[usual(RED, 8)]), Ok(()));
    assert_eq!(shop.results("kettles"), [1, 0, 0]);
    assert_eq!(shop.change("all", 0, &kettles(7..8, NO_QUOTA)), Some(DropFault::NeedsQuota));
}

#[test]
fn the_round_that_was_planned_first_keeps_its_units_until_it_ends() {
    let [later, sooner] = [5..6, 1..2].map(|hours| {
        let mut change = kettles(hours, 6);
        change.terms.added.keeps_back = true;
        change
    });
    let mut shop = Shop::with_kettles(&later);
    assert_eq!([shop.hold(11, RED, 5), shop.hold(12, RED, 1)], [Insufficient, Reserved]);
    shop = shop.with("sooner", &sooner);
    assert_eq!(shop.take(3, &[usual(RED, 1)]), Err(Kept));
    shop.go_to(1);
    assert_eq!([4, 3].map(|units| shop.take(3, &[deal(RED, units)])), [Err(Kept), Ok(())]);
    shop.go_to(5);
    assert_eq!(shop.take(4, &[deal(RED, 2)]), Ok(()));
    shop.go_to(6);
    assert_eq!([8, 7].map(|units| shop.take(5, &[usual(RED, units)])), [Err(Stock), Ok(())]);
}

#[test]
fn a_shared_quota_counts_all_products_and_needs_none_in_particular() {
    let mut change = kettles(1..2, NO_QUOTA);
    change.terms.added.shared_quota = 3;
    let mut shop = Shop::with_kettles(&change);
    shop.go_to(1);
    assert_eq!(shop.take(1, &[usual(RED, 9), usual(BLUE, 9)]), Err(Kept));
    assert_eq!(shop.take(1, &[usual(RED, 10), usual(BLUE, 7)]), Ok(()));
    assert_eq!(shop.take(1, &[usual(BLUE, 8), usual(RED, 10)]), Err(Kept));
    assert_eq!(shop.take(1, &[usual(BLUE, 8), usual(RED, 5)]), Ok(()));
    assert_eq!(shop.take(2, &[deal(RED, 2), deal(BLUE, 2)]), Err(SharedQuota));
    assert_eq!(shop.take(2, &[deal(RED, 1), deal(BLUE, 2)]), Ok(()));
    assert_eq!(shop.take(2, &[deal(RED, 2), deal(BLUE, 2)]), Err(SharedQuota));
    assert_eq!(shop.take(2, &[deal(RED, 2), deal(BLUE, 1)]), Ok(()));
    assert_eq!(shop.take(3, &[deal(RED, 1)]), Err(SharedQuota));
    shop.go_to(4);
    assert_eq!(shop.take(3, &[usual(RED, 5), usual(BLUE, 2)]), Ok(()));
}

#[test]
fn two_drops_do_not_count_on_the_same_units() {
    for later_shared_quota in [0, 8] {
        let mut any_colour = kettles(1..2, NO_QUOTA);
        any_colour.terms.added.keeps_back = true;
        any_colour.terms.added.shared_quota = 6;
        let mut only_blue = kettles(3..4, 8);
        only_blue.offers.remove(0);
        only_blue.terms.added.keeps_back = true;
        only_blue.terms.added.shared_quota = later_shared_quota;
        let mut shop = Shop::with_kettles(&any_colour).with("blue", &only_blue);
        assert_eq!(shop.take(1, &[usual(RED, 7)]), Err(Kept));
        assert_eq!(shop.take(1, &[usual(RED, 6)]), Ok(()));
    }
}
