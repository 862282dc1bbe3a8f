//! Rate limits in a node, and their buckets alone.

use std::sync::Arc;
use std::thread;

use proptest::prelude::*;
use sluice_core::frontend::{Frontend, ReplyTarget};
use sluice_core::gate::{SaleBucket, UserBuckets};
use sluice_protocol::drops::DropChange;
use sluice_protocol::sale::{RateLimit, RateScope};
use sluice_protocol::text::TextList;
use sluice_protocol::{Answer, Status};

use super::{DROP, claims, first, forge, honest, phones};
use crate::support::carts::{reference, with_frame};
use crate::support::drops::first_offer;
use crate::support::{LIMITS, START_MS, TestNode, status};

/// Two requests at once, and then one every 250 ms.
const LIMIT: RateLimit = RateLimit { requests: 4, period_ms: 1000, burst: 2 };

fn limited_drop(user_rate: RateLimit, drop_rate: RateLimit) -> DropChange {
    let mut change = phones();
    change.terms.user_rate = user_rate;
    change.terms.sale_rate = drop_rate;
    change
}

fn limited_node(stock: u64, user_rate: RateLimit, drop_rate: RateLimit) -> TestNode {
    TestNode::with_drop(stock, &limited_drop(user_rate, drop_rate))
}

#[test]
fn a_limited_user_succeeds_exactly_after_the_time_in_the_answer() {
    let mut node = limited_node(10, LIMIT, RateLimit::NONE);
    for id in [1, 2] {
        assert_eq!(status(node.buy(honest(id, 7))), Status::Reserved);
    }
    assert_eq!(node.buy_without_replica(honest(3, 7)), Answer::limited(RateScope::User, 250));
    assert_eq!(status(node.buy(honest(4, 8))), Status::Reserved);
    node.pass_ms(249);
    let retry = honest(3, 7).retried();
    assert_eq!(node.buy_without_replica(retry), Answer::limited(RateScope::User, 1));
    node.pass_ms(1);
    assert_eq!(status(node.buy(retry)), Status::Reserved);
}

#[test]
fn a_limit_never_applies_to_a_request_that_ends_a_hold() {
    let limit = RateLimit { burst: 3, ..LIMIT };
    for (user_rate, drop_rate) in [(limit, RateLimit::NONE), (RateLimit::NONE, limit)] {
        let mut node = limited_node(10, user_rate, drop_rate);
        let [paid, ..] = [1, 2, 3].map(|id| reference(id, node.buy(honest(id, 7))));
        assert_eq!(status(node.buy(honest(4, 7))), Status::Limited);
        let notice = node.send_notice(paid);
        assert_eq!(status(node.settle(paid, "payment")), Status::Confirmed);
        assert_eq!(status(node.answers(notice)[0]), Status::Reserved);
        assert_eq!(status(node.release(2, 7)), Status::Cancelled);
        assert_eq!(status(node.cancel(3)), Status::Cancelled);
    }
}

#[test]
fn replays_beyond_the_limit_cost_no_log_entry_and_get_their_hold_after_the_wait() {
    let mut node = limited_node(10, RateLimit::per_second(1), RateLimit::NONE);
    let (held, last_index) = (node.buy(honest(1, 7)), node.last_index());
    for line in [honest(1, 7), honest(1, 7).retried()] {
        assert_eq!(node.buy(line), Answer::limited(RateScope::User, 1000));
    }
    assert_eq!(node.last_index(), last_index);
    node.pass_ms(1000);
    let answer = node.buy(honest(1, 7).retried());
    assert_eq!((status(answer), reference(1, answer)), (Status::Already, reference(1, held)));
}

#[test]
fn a_cart_that_is_held_already_takes_no_token_of_the_drop() {
    let mut node = limited_node(10, RateLimit::NONE, LIMIT);
    let statuses = [1, 1, 2, 3, 1].map(|id| status(node.buy(honest(id, 7))));
    use Status::{Already, Limited, Reserved};
    assert_eq!(statuses, [Reserved, Already, Reserved, Limited, Already]);
}

#[test]
fn a_user_at_the_per_user_limit_takes_no_token_of_the_drop() {
    let mut change = limited_drop(RateLimit::NONE, RateLimit::per_second(3));
    first_offer(&mut change).limit = 2;
    let mut node = TestNode::with_drop(10, &change);
    let statuses = [1, 2, 3, 4].map(|id| status(node.buy(honest(id, 7))));
    assert_eq!(statuses[1..], [Status::Reserved, Status::LimitReached, Status::LimitReached]);
    // The second unit of a user is checked by the replica, and needs a token too.
    let statuses = [5, 6].map(|id| status(node.buy(honest(id, 8))));
    assert_eq!(statuses, [Status::Reserved, Status::Limited]);
}

#[test]
fn a_user_is_one_user_on_all_net_threads() {
    let mut node = limited_node(10, LIMIT, RateLimit::NONE);
    node.buy(honest(1, 7));
    node.buy(honest(2, 7));
    let mut other = Frontend::new(1, Arc::clone(&node.published), LIMITS);
    with_frame(&[honest(3, 7)], |items, texts| {
        let texts = texts.iter().copied().collect::<TextList>().into();
        let operation = items.operation();
        let target = ReplyTarget { connection: 9, correlation: 1, operation, arrived_us: 0 };
        other.submit_with_texts(target, (items, texts), 0, node.now);
    });
    node.replies.extend(other.drain_replies());
    assert_eq!(node.answers(1), [Answer::limited(RateScope::User, 250)]);
}

#[test]
fn forged_tickets_take_no_tokens() {
    let mut node = limited_node(10, LIMIT, LIMIT);
    for id in 1..10 {
        assert_eq!(status(node.buy(first(id, 7, forge(&claims(7))))), Status::BadTicket);
    }
    assert_eq!(status(node.buy(honest(10, 7))), Status::Reserved);
}

#[test]
fn the_limit_of_a_drop_does_not_hide_that_no_units_are_left() {
    let mut node = limited_node(2, RateLimit::NONE, LIMIT);
    let statuses = [1, 2, 3].map(|user| status(node.buy(honest(user, user))));
    assert_eq!(statuses, [Status::Reserved, Status::Reserved, Status::Insufficient]);
    node.cancel(1);
    assert_eq!(node.buy_without_replica(honest(3, 3)), Answer::limited(RateScope::Sale, 250));
}

#[test]
fn the_wait_for_the_drop_includes_the_wait_for_the_user() {
    let mut node = limited_node(10, RateLimit::per_second(1), LIMIT);
    node.buy(honest(1, 1));
    node.buy(honest(2, 2));
    assert_eq!(node.buy(honest(3, 3)), Answer::limited(RateScope::Sale, 1000));
    node.pass_ms(1000);
    assert_eq!(status(node.buy(honest(3, 3))), Status::Reserved);
}

#[test]
fn only_a_change_of_a_limit_fills_its_buckets() {
    for scope in [RateScope::User, RateScope::Sale] {
        let change = |limit| match scope {
            RateScope::User => limited_drop(limit, RateLimit::NONE),
            RateScope::Sale => limited_drop(RateLimit::NONE, limit),
        };
        let mut slow = change(RateLimit::per_second(1));
        let mut node = TestNode::with_drop(10, &slow);
        node.buy(honest(1, 7));
        slow.terms.calendar.closes_ms = START_MS + 60_000;
        node.change_drop(DROP, 1, &slow);
        assert_eq!(node.buy(honest(2, 7)), Answer::limited(scope, 1000));
        node.change_drop(DROP, 2, &change(LIMIT));
        assert_eq!(status(node.buy(honest(2, 7))), Status::Reserved);
        node.change_drop(DROP, 3, &change(RateLimit::NONE));
        assert!((3..9).all(|id| status(node.buy(honest(id, 7))) == Status::Reserved));
    }
}

#[test]
fn a_deferred_request_takes_its_tokens_once() {
    let mut node = limited_node(1, LIMIT, LIMIT);
    // The second request waits for the first, and is decided again many times.
    let items = [honest(1, 7), honest(2, 8)];
    let correlation = node.send_holds(&items);
    (0..10).for_each(|_| node.frontend.recheck(node.now));
    node.run_until_idle();
    assert_eq!(status(node.answers(correlation)[1]), Status::Insufficient);
}

#[test]
fn threads_together_get_exactly_the_burst() {
    let limit = RateLimit { requests: 1, period_ms: 1, burst: 50_000 };
    let (users, sale) = (UserBuckets::with_capacity(0), SaleBucket::new(limit));
    let take = || {
        let user = (0..50_000).filter(|_| users.bucket(u64::MAX, limit, 5).take().is_ok()).count();
        [user, (0..50_000).filter(|_| sale.take(5).is_ok()).count()]
    };
    let [left, right] = thread::scope(|scope| {
        [scope.spawn(take), scope.spawn(take)].map(|thread| thread.join().unwrap())
    });
    assert_eq!([left[0] + right[0], left[1] + right[1]], [50_000; 2]);
}

#[test]
fn a_full_table_keeps_the_bucket_of_the_most_active_user() {
    let users = UserBuckets::with_capacity(0);
    // All these hashes select the same set.
    let bucket = |user: u64| users.bucket(user << 44, LIMIT, 5);
    assert!(bucket(1).take().is_ok() && bucket(1).take().is_ok());
    assert!((2..1000).all(|user| bucket(user).take().is_ok()));
    assert!(bucket(1).check().is_err());
}

proptest! {
    /// Compares the buckets with a counter of tokens, also while their time wraps. The intervals
    /// are whole milliseconds, so the counter needs no rounding.
    #[test]
    fn buckets_behave_like_a_counter_of_tokens(
        interval_ms in 1..50_u32,
        burst in 1..6_u32,
        start_ms in prop::sample::select(vec![0, (1_u64 << 44) / 1000 - 100]),
        pauses in prop::collection::vec(prop_oneof![Just(0), 0..60_u64], 1..100),
    ) {
        let limit = RateLimit { requests: 3, period_ms: 3 * interval_ms, burst };
        let (users, sale) = (UserBuckets::with_capacity(0), SaleBucket::new(limit));
        let (cost, full) = (u64::from(interval_ms), u64::from(interval_ms * burst));
        let (mut now_ms, mut credit) = (start_ms, full);
        for pause_ms in pauses {
            now_ms += pause_ms;
            credit = full.min(credit + pause_ms);
            let expected = cost.checked_sub(credit).filter(|missing| *missing > 0);
            credit -= if expected.is_none() { cost } else { 0 };
            let user = users.bucket(7, limit, now_ms);
            for result in [user.check(), user.take(), sale.take(now_ms)] {
                prop_assert_eq!(result.err().map(|empty| u64::from(empty.wait_ms)), expected);
            }
        }
    }
}
