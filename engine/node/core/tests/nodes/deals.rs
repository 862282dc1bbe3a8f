//! Deals on their way through a node: what a refusal costs, and what the answers and the read say.

use std::time::Duration;

use proptest::array::uniform2;
use proptest::prelude::*;
use proptest::test_runner::RngSeed;
use sluice_core::request::ReplyItems;
use sluice_protocol::Status::{BadTicket, Busy, Closed, LimitReached, Limited, NotOpen, Reserved};
use sluice_protocol::deal::Binding::{Kept, Quota, SharedQuota};
use sluice_protocol::deal::{Binding, DealReply};
use sluice_protocol::drops::{
    DropCalendar, DropChange, DropTerms, NO_QUOTA, OfferTerms, SlotSeries,
};
use sluice_protocol::key_limit::Renewal;
use sluice_protocol::operation::RequestItems;
use sluice_protocol::request::{ProductIdItem, ProductTerms};
use sluice_protocol::sale::{RateLimit, SaleKeyItem};
use sluice_protocol::ticket::{KeySecret, TicketClaims, TicketKey};
use sluice_protocol::{Answer, DropRound, ProductId, UserId};

use crate::support::carts::{CartLine, cart};
use crate::support::{START_MS, TERMS, TestNode, status};

const SECRET: KeySecret = KeySecret([1; 32]);

/// A product, its units, and whether it asks for the deal.
type WantedItem = (u64, u32, bool);

/// A drop of the products 1 and 2 beside usual orders. It runs for a second.
fn deal_in(second: u64, quota: u64) -> DropChange {
    let opens_ms = START_MS + second * 1000;
    let mut terms = DropTerms::new(DropCalendar::once(opens_ms, opens_ms + 1000));
    terms.added.has_usual_orders = true;
    let offers = [1, 2].map(|product: u64| (product.into(), Some(OfferTerms::new(quota))));
    DropChange { offers: offers.into(), ..terms.into() }
}

/// A stock of 0 stands for no limit.
fn node_with(stock: u64, change: &DropChange) -> TestNode {
    let mut node = TestNode::new();
    for product in [1, 2] {
        node.put(product, stock, ProductTerms { unlimited: stock == 0, ..TERMS });
    }
    node.put_drop("drop-1", change);
    node
}

/// Sends one frame. Each user has one cart.
fn send(node: &mut TestNode, carts: &[(u64, &[WantedItem])], is_retry: bool) -> u64 {
    let mut items = Vec::new();
    for &(user, wanted) in carts {
        let lines = wanted.len() as u8;
        for &(product, units, asks_deal) in wanted {
            items.push(CartLine { lines, asks_deal, is_retry, ..cart(user, product, user, units) });
        }
    }
    node.send_holds(&items)
}

fn reply(node: &mut TestNode, frame: u64) -> ReplyItems {
    node.run_until_idle();
    node.reply(frame).expect("no request stays deferred")
}

fn hold(node: &mut TestNode, user: u64, item: WantedItem) -> Answer {
    let frame = send(node, &[(user, &[item])], false);
    reply(node, frame).to_rows()[0]
}

/// Forty users want one of either product at once. Only those who get it may reach the replica.
/// Returns their number, and the last answer.
#[track_caller]
fn rush(node: &mut TestNode, first_user: u64, asks: bool) -> (u64, Answer) {
    let before = node.frontend.counts();
    let items = [[(1, 1, asks)], [(2, 1, asks)]];
    let carts = (first_user..).zip(items.iter().map(|it| &it[..]).cycle()).take(40);
    let frame = send(node, &Vec::from_iter(carts), false);
    let answers: Vec<Answer> = reply(node, frame).to_rows();
    let held = answers.iter().filter(|answer| status(**answer) == Reserved).count() as u64;
    let after = node.frontend.counts();
    assert_eq!(
        (after.admitted - before.admitted, after.sent_to_ledger),
        (held, before.sent_to_ledger)
    );
    (held, answers[39])
}

fn bound((held, last): (u64, Answer)) -> (u64, Option<Binding>) {
    (held, last.binding())
}

#[test]
fn no_refusal_in_a_rush_reaches_the_replica() {
    for (quota, shared_quota, binds) in [(7, 0, Quota), (NO_QUOTA, 14, SharedQuota)] {
        for (stock, usual) in [(10, (6, Some(Kept))), (0, (40, None))] {
            let mut change = deal_in(1, quota);
            change.terms.added.keeps_back = true;
            change.terms.added.shared_quota = shared_quota;
            let mut node = node_with(stock, &change);
            assert_eq!(status(rush(&mut node, 100, true).1), NotOpen);
            assert_eq!(bound(rush(&mut node, 200, false)), usual);
            node.restock(1, 1, 5);
            node.restock(2, 2, 5);
            // The first carts come before the entry that begins the round.
            node.pass_ms(1000);
            assert_eq!(bound(rush(&mut node, 300, true)), (14, Some(binds)));
            hold(&mut node, 300, (0, 0, false));
            let mut node = node.crash();
            node.run_with_synchronised_clock();
            assert_eq!(bound(rush(&mut node, 400, true)), (1, Some(binds)));
            node.run_for_ms(1000);
            assert_eq!(status(rush(&mut node, 500, true).1), Closed);
            assert_eq!(rush(&mut node, 600, false).0, if stock == 0 { 40 } else { 10 });
        }
    }
}

#[test]
fn holds_of_several_products_share_the_tokens_of_one_quota() {
    let mut change = deal_in(0, NO_QUOTA);
    change.terms.added.has_usual_orders = false;
    change.terms.added.shared_quota = 3;
    let mut node = node_with(10, &change);
    node.hold_all(&Vec::from_iter((1..20).map(|it| cart(it, it % 2 + 1, it, 1))));
    assert_eq!((node.frontend.counts().admitted, node.free(1) + node.free(2)), (3, 17));
    node.run_for_ms(1000);
    assert_eq!([1, 2].map(|it| node.tokens(it)), [1, 2].map(|it| node.free(it)));
}

#[test]
fn the_products_of_an_ended_drop_still_share_its_quota() {
    let mut change = deal_in(0, NO_QUOTA);
    change.terms.added.has_usual_orders = false;
    change.terms.added.shared_quota = 6;
    let mut node = TestNode::new();
    for product in [1, 2] {
        node.put(product, 10, ProductTerms { opens_ms: u64::MAX, ..TERMS });
    }
    node.put_drop("drop-1", &change);
    assert_eq!(status(hold(&mut node, 1, (1, 1, false))), Reserved);
    node.run_for_ms(1500);
    hold(&mut node, 1, (0, 0, false));
    assert_eq!(hold(&mut node, 2, (2, 1, false)).free_units_of_line(), Some(6));
    let frame = send(&mut node, &[(3, &[(1, 1, false), (2, 1, false)])], false);
    let second: Answer = reply(&mut node, frame).to_rows()[1];
    assert_eq!((status(second), second.free_units_of_line()), (Closed, Some(5)));
}

#[test]
fn the_hold_of_another_size_concerns_a_usual_order_only_if_units_are_kept() {
    for keeps_back in [false, true] {
        let mut change = deal_in(9, NO_QUOTA);
        change.terms.added.shared_quota = 10;
        change.terms.added.keeps_back = keeps_back;
        let mut node = node_with(10, &change);
        assert_eq!(status(hold(&mut node, 1, (1, 1, false))), Reserved);
        let refused = hold(&mut node, 2, (2, 11, false));
        assert_eq!(refused.binding(), Some(if keeps_back { Kept } else { Binding::Stock }));
        assert_eq!(refused.earliest_return_ms() > 0, keeps_back);
    }
}

#[test]
fn each_held_item_names_its_round_however_it_is_answered() {
    let mut node = node_with(10, &deal_in(0, 5));
    let rounds = |reply: ReplyItems| {
        Vec::from_iter(
            (0..reply.len()).map(|it| DropRound::from_text(reply.texts().get(it).round).is_some()),
        )
    };
    let both: &[_] = &[(1, 1, false), (2, 1, true)];
    let frame = send(&mut node, &[(1, both), (2, both)], false);
    assert_eq!(rounds(reply(&mut node, frame)), [false, true, false, true]);
    // A change, a refusal, a repeat in another order, and a new cart.
    let carts =
        [(1, &[(1, 1, true)][..]), (3, &[(1, 9, true)]), (2, &[both[1], both[0]]), (4, both)];
    let frame = send(&mut node, &carts, false);
    assert_eq!(rounds(reply(&mut node, frame)), [true, false, true, false, false, true]);

    // The deadline of the frame passes while its second cart waits for the disk.
    node.run_for_ms(1000);
    let frame = send(&mut node, &[(2, both), (5, &both[..1])], false);
    node.drive();
    node.pass_ms(1000);
    node.frontend.expire(node.now);
    assert_eq!(rounds(reply(&mut node, frame)), [false, true, false]);
}

#[test]
fn only_items_that_ask_meet_the_rate_of_the_drop() {
    let mut change = deal_in(0, 5);
    change.terms.sale_rate = RateLimit { requests: 1, period_ms: 60_000, burst: 1 };
    let mut node = node_with(10, &change);
    // The replica decides the last cart, because it is known.
    let carts = [(1, false), (2, true), (3, true), (4, false), (1, true)];
    let answers = carts.map(|(user, asks)| status(hold(&mut node, user, (1, 1, asks))));
    assert_eq!(answers, [Reserved, Reserved, Limited, Reserved, Limited]);
}

#[test]
fn a_ticket_buys_only_the_deal_of_its_own_drop() {
    let mut changes = [0, 1].map(|second| deal_in(second, 3));
    changes.iter_mut().for_each(|change| change.terms.needs_ticket = true);
    let mut node = node_with(10, &changes[1]);
    let sale = node.put_drop("drop-2", &changes[0]);
    node.request(RequestItems::AddSaleKey(&SaleKeyItem::new(sale, 1, SECRET)));
    assert_eq!(
        [true, false].map(|asks| status(hold(&mut node, 1, (1, 1, asks)))),
        [BadTicket, Reserved]
    );
    let claims = TicketClaims {
        sale,
        user: UserId(7),
        tier: 0,
        earliest_ms: 0,
        latest_ms: u64::MAX,
        reservation: None,
    };
    let ticket = TicketKey::new(1, &SECRET).sign(&claims);
    for (number, wait_ms, expected) in [(2, 0, Reserved), (3, 1000, Busy), (3, 0, BadTicket)] {
        let line = CartLine { asks_deal: true, ..cart(number, 1, 7, 1).with_ticket(ticket) };
        let frame = node.send_holds(&[line]);
        node.run_for_ms(wait_ms);
        assert_eq!(status(reply(&mut node, frame).to_rows()[0]), expected);
    }
}

#[test]
fn the_read_has_the_units_of_the_deal_and_its_next_slot() {
    const HOUR: u64 = 3_600_000;
    let [starts, ends] = [1, 2].map(|it| {
        Renewal::new("", Duration::from_millis(2 * HOUR), [START_MS + it * HOUR]).unwrap()
    });
    let mut change = deal_in(0, 3);
    change.terms.calendar.slots = vec![SlotSeries { starts, ends }];
    change.terms.calendar.closes_ms = START_MS + 4 * HOUR;
    let mut node = node_with(10, &change);
    let hours = [
        (10, Some((3, false, Some(1)))),
        (7, Some((2, true, Some(3)))),
        (10, Some((3, false, Some(3)))),
        (7, Some((2, true, None))),
        (10, None),
    ];
    for (user, expected) in (1..).zip(hours) {
        hold(&mut node, user, (1, 1, true));
        let reply = node.reply_to(RequestItems::QueryDeal(&[ProductIdItem::new(ProductId(1))]));
        let found = reply.to_rows::<DealReply>()[0].view().unwrap();
        let hour = |time_ms| (time_ms - START_MS) / HOUR;
        let deal = found.deal.map(|it| (it.left, it.is_open, it.next_slot_ms.map(hour)));
        assert_eq!((found.available, deal), expected);
        node.run_for_ms(HOUR);
    }
}

proptest! {
    #![proptest_config(ProptestConfig {
        cases: 32,
        rng_seed: RngSeed::Fixed(1),
        ..ProptestConfig::default()
    })]

    /// The log decides each retry, so a second node that gets only these is the reference.
    #[test]
    fn a_first_attempt_gets_the_answer_of_the_log_and_no_refusal_is_logged(
        drops in uniform2((1..8_u64, 0..3_u64, any::<[bool; 2]>())),
        carts in prop::collection::vec((1..30_u64, uniform2((0..4_u32, any::<bool>()))), 40),
    ) {
        let changes = [0, 1].map(|nth| {
            let (quota, shared, flags) = drops[nth];
            let mut change = deal_in(1 + nth as u64, quota);
            let added = &mut change.terms.added;
            [added.has_usual_orders, added.keeps_back] = flags;
            added.shared_quota = 5 * shared;
            change
        });
        let mut nodes = [0, 1].map(|_| node_with(16, &changes[0]));
        nodes.iter_mut().for_each(|node| _ = node.put_drop("drop-2", &changes[1]));
        for (user, wanted) in carts {
            let items = (1..).zip(wanted).map(|(product, (units, asks))| (product, units, asks));
            let mut items = Vec::from_iter(items.filter(|item| item.1 > 0));
            items.resize(items.len().max(1), (0, 0, false));
            let [first, logged] = [false, true].map(|is_retry| {
                let node = &mut nodes[usize::from(is_retry)];
                node.run_for_ms(100);
                let index = node.last_index();
                let frame = send(node, &[(user, &items)], is_retry);
                let reply = reply(node, frame);
                let answers: Vec<Answer> = reply.to_rows();
                let is_refused = answers.iter().any(Answer::is_failed_line);
                assert!(is_retry || !is_refused || node.last_index() == index, "{answers:?}");
                let told = answers.iter().map(|answer| {
                    let mut numbers = answer.numbers();
                    // The time until the opening counts from the last entry.
                    if status(*answer) == NotOpen && numbers[1] > 0 {
                        numbers[1] += answer.as_of().time_ms;
                    }
                    (answer.status(), answer.binding(), numbers)
                });
                (Vec::from_iter(told), reply.texts().clone())
            });
            prop_assert_eq!(first, logged, "{} wants {:?}", user, items);
        }
    }
}

#[test]
fn a_limit_in_all_slots_refuses_without_a_log_entry() {
    let every = |ms| Renewal::new("", Duration::from_secs(2), [START_MS + ms]).unwrap();
    let mut change = deal_in(0, 99);
    change.terms.calendar.closes_ms = START_MS + 60_000;
    change.terms.calendar.slots = vec![SlotSeries { starts: every(0), ends: every(1000) }];
    change.terms.added.limit_in_all_slots = 1;
    change.terms.added.has_usual_orders = false;
    let mut node = node_with(0, &change);
    for user in 1..4 {
        assert_eq!(status(hold(&mut node, user, (1, 1, true))), Reserved);
        let index = node.last_index();
        for earlier in 1..=user {
            assert_eq!(status(node.hold(10 * user + earlier, 2, earlier, 1)), LimitReached);
        }
        assert_eq!(status(hold(&mut node, 9, (1, 2, true))), LimitReached);
        assert_eq!(node.last_index(), index);
        node.pass_ms(2000);
    }
}
