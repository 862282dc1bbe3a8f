//! The payments of a provider's list, after a restore whose log lacks the last instant.
//!
//! - `shop`: the calls; `twin`: generated histories

mod shop;
mod twin;

use sluice_ledger::command::CommandBatch as Batch;
use sluice_protocol::ban::{AddBanItem, BanTerms};
use sluice_protocol::restore::payments::PaymentState::{Authorised, Charged, GivenBack, Sold};
use sluice_protocol::stock::CountItem;
use sluice_protocol::{ProductId, Status};

use self::shop::{DEAL, HOLD_MS, PAIR, Payment, Shop};

fn check_out(shop: &mut Shop, user: u64, product: u64) -> Payment {
    shop.check_out(&format!("cart-{user}"), user, &[(product, 1)]).unwrap()
}

#[test]
fn the_unit_of_a_failed_capture_goes_to_its_second_buyer_whenever_staff_return_it() {
    for (product, is_in_pause) in [(PAIR, true), (PAIR, false), (DEAL, true), (DEAL, false)] {
        let mut lost = Shop::new(1);
        let ann = check_out(&mut lost, 1, product);
        assert_eq!(lost.settle(&ann, false), "sold");
        let mut shop = lost.restored();
        lost.take_back(&ann, true);
        let bob = check_out(&mut lost, 2, product);
        let rows = [ann.being(GivenBack), bob.being(Sold)];
        shop.list(&rows);
        assert_eq!(shop.take_back(&bob, false), Status::Busy, "its sale is still to come");
        if !is_in_pause {
            shop.resume();
        }
        assert_eq!(shop.take_back(&ann, true), Status::Done);
        shop.resume();
        shop.0.wait(100 * HOLD_MS);
        assert!(shop.check_out("late", 3, &[(product, 1)]).is_none());
        assert_eq!(shop.settle(&bob, false), if is_in_pause { "sold" } else { "unknown" });
        assert_eq!(shop.hold(&bob.cart, 2, &[]).status(), Some(Status::AlreadyConfirmed));
        shop.list(&rows);
        assert_eq!(shop.settle(&bob, false), "sold");
    }
}

#[test]
fn a_late_payment_beats_the_hold_whose_release_was_lost() {
    for state in [Authorised, Charged, Sold] {
        let mut lost = Shop::new(1);
        let ann = check_out(&mut lost, 1, PAIR);
        lost.0.wait(2 * HOLD_MS);
        let bob = check_out(&mut lost, 2, PAIR);
        let mut shop = lost.restored();
        shop.list(&[ann.being(state), bob.being(GivenBack)]);
        shop.resume();
        assert_eq!([&ann, &bob].map(|it| shop.settle(it, false)), ["sold", "refund"]);
        assert_eq!(shop.held_and_sold(PAIR), (0, 1));
    }
}

#[test]
fn two_debits_of_one_cart_keep_one_unit_until_an_order_or_staff_tell_them_apart() {
    for has_orders in [true, false] {
        let mut lost = Shop::new(5);
        let first = check_out(&mut lost, 1, PAIR).being(Charged);
        let second = Payment { id: "second".into(), ..first.clone() };
        let mut shop = lost.restored();
        shop.list(&[first.being(if has_orders { Sold } else { Charged }), second.clone()]);
        if !has_orders {
            assert_eq!(shop.settle(&first, false), "busy");
            assert_eq!(shop.settle(&first, true), "sold", "staff decide in the pause");
        }
        shop.resume();
        assert_eq!([&first, &second].map(|it| shop.settle(it, false)), ["sold", "unknown"]);
        assert_eq!(shop.held_and_sold(PAIR), (0, 1));
    }
}

#[test]
fn a_count_in_the_pause_has_the_listed_sales() {
    let mut lost = Shop::new(5);
    let mut shop = lost.restored();
    let [ann, bob] = [1, 2].map(|user| check_out(&mut lost, user, PAIR));
    for (state, on_shelf) in [(Authorised, 4), (Charged, 3)] {
        shop.list(&[ann.being(Charged), bob.being(state)]);
        shop.0.wait(1000);
        let taken_ms = shop.0.ledger.now_ms() - 500;
        let count = CountItem::new(u128::from(on_shelf).into(), PAIR.into(), on_shelf, taken_ms);
        shop.0.expect(Batch::SetCount(vec![count]), Status::Done);
        assert_eq!(shop.0.ledger.product(ProductId(PAIR)).unwrap().free, 3);
    }
    shop.resume();
    assert_eq!(shop.held_and_sold(PAIR), (0, 2));
    assert_eq!(shop.0.ledger.product(ProductId(PAIR)).unwrap().free, 3);
}

#[test]
fn the_return_of_one_unit_leaves_an_unknown_payment_its_units() {
    let mut lost = Shop::new(3);
    let mut shop = lost.restored();
    let first = lost.check_out("ann", 1, &[(PAIR, 3)]).unwrap().being(Charged);
    lost.hold("ann", 1, &[]);
    let second = lost.check_out("bob", 2, &[(PAIR, 3)]).unwrap().being(Charged);
    shop.list(&[first.clone(), second.clone()]);
    shop.resume();
    for payment in [&first, &second] {
        assert_ne!(shop.take_units_back(payment, false, (PAIR, 1)), Status::Done);
        assert_eq!(shop.settle(payment, false), "unknown");
    }
    assert!(shop.let_crowd_buy().iter().all(|it| it.goods[0].0 != PAIR));
}

#[test]
fn a_ban_that_is_repeated_in_the_pause_ends_only_the_unpaid_hold() {
    let mut lost = Shop::new(2);
    let [ann, _] = [1, 2].map(|user| check_out(&mut lost, user, PAIR));
    let mut shop = lost.restored();
    shop.0.wait(1000);
    let terms = BanTerms { until_ms: 0, reason: 9, cancels_holds: true };
    let bans = [1, 2].map(|user: u64| AddBanItem::new(user.into(), terms));
    shop.0.apply(0, vec![Batch::AddBan(bans.into())]);
    shop.list(&[ann.being(Charged)]);
    shop.resume();
    assert_eq!(shop.settle(&ann, false), "sold");
    assert_eq!(shop.held_and_sold(PAIR), (0, 1));
}

#[test]
fn many_claims_take_several_entries_and_outlast_an_image() {
    let mut lost = Shop::new(5000);
    let template = check_out(&mut lost, 1, PAIR);
    let mut shop = lost.restored();
    let sequence = template.reference.sequence() + 1;
    let row = |user: u64| {
        let cart = format!("cart-{user}");
        let key = sluice_protocol::cart::cart_order_id(&cart, 1).id();
        let reference = sluice_protocol::payment::Reference::new(key, sequence + user, 1, 1);
        Payment { id: cart.clone(), reference, cart, user, ..template.being(Charged) }
    };
    shop.list(&(2..5002).map(row).collect::<Vec<_>>());
    shop.resume();
    assert_eq!(shop.held_and_sold(PAIR), (0, 5000));
}
