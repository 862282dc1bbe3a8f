//! Carts on their way through the gate: their tokens, their copies, and what a refusal costs.

use sluice_core::session::RequestItems;
use sluice_protocol::Status::{
    self, Already, Cancelled, Insufficient, Invalid, LimitReached, Reserved, UnknownProduct,
};
use sluice_protocol::basket::{DrawsItem, ReturnItem};
use sluice_protocol::hold::ExtendItem;
use sluice_protocol::{Answer, ProductId, ReservationId};

use crate::support::carts::{CartLine, cart, cart_of, order_id, reference};
use crate::support::cluster::TestCluster;
use crate::support::drops::open_drop;
use crate::support::{TERMS, TestNode, status};

/// The position, the reason and the free units of each failed item.
fn failures(answers: &[Answer]) -> Vec<(usize, Status, Option<u64>)> {
    let failed = answers.iter().enumerate().filter(|(_, answer)| answer.is_failed_line());
    failed.map(|(nth, answer)| (nth, status(*answer), answer.free_units_of_line())).collect()
}

impl TestNode {
    /// A node with the products 1, 2, … and these stocks.
    fn with_stocks(stocks: &[u64]) -> Self {
        let mut node = Self::new();
        for (product, stock) in (1..).zip(stocks) {
            node.put(product, *stock, TERMS);
        }
        node
    }

    #[track_caller]
    fn assert_free(&self, expected: &[u64]) {
        for (product, units) in (1..).zip(expected) {
            assert_eq!([self.free(product), self.tokens(product)], [*units; 2], "{product}");
        }
    }
}

#[test]
fn a_refusal_costs_no_entry_and_does_not_spoil_the_next_attempt() {
    let mut node = TestNode::with_stocks(&[1]);
    let hold = |node: &mut TestNode, units| status(node.hold(1, 1, 7, units));
    let frame = node.send_holds(&[cart(1, 1, 7, 2)]);
    assert_eq!((status(node.answers(frame)[0]), node.frontend.in_flight()), (Insufficient, 0));
    node.restock(50, 1, 1);
    assert_eq!(hold(&mut node, 2), Reserved);
    let index = node.last_index();
    assert_eq!(hold(&mut node, 3), Insufficient);
    assert_eq!(hold(&mut node, 2), Already);
    assert_eq!(node.last_index(), index);
    node.restock(51, 1, 1);
    assert_eq!((hold(&mut node, 3), node.tokens(1)), (Reserved, 0));
    assert_eq!((hold(&mut node, 0), node.tokens(1)), (Cancelled, 3));
}

#[test]
fn two_tabs_share_the_last_unit() {
    let mut node = TestNode::with_stocks(&[1]);
    let frames = [(); 2].map(|()| node.send_holds(&[cart(1, 1, 7, 1)]));
    node.run_until_idle();
    assert_eq!(frames.map(|it| status(node.answers(it)[0])), [Reserved, Already]);
}

#[test]
fn copies_in_one_frame_take_units_once() {
    let mut node = TestNode::with_stocks(&[5]);
    let statuses = Vec::from_iter(node.hold_all(&[cart(1, 1, 7, 1); 8]).into_iter().map(status));
    assert_eq!(statuses, [[Reserved].as_slice(), &[Already; 7]].concat());
    node.assert_free(&[4]);
}

#[test]
fn a_late_copy_takes_nothing_after_a_release_and_loses_no_token() {
    let mut node = TestNode::with_stocks(&[1]);
    let (hold, release) = (cart(1, 1, 7, 1).with_tag(0), cart(1, 0, 7, 0));
    assert_eq!(status(node.hold_all(&[hold])[0]), Reserved);
    let tag = node.hold_all(&[release.with_tag(0)])[0].cart_tag().unwrap();
    assert_eq!(status(node.hold_all(&[release.with_tag(tag)])[0]), Cancelled);
    for (copy, entries) in [(hold, 0), (hold.retried(), 1)] {
        let index = node.last_index();
        assert!(node.hold_all(&[copy])[0].cart_tag().is_some());
        assert_eq!(node.last_index(), index + entries);
        node.assert_free(&[1]);
    }
}

#[test]
fn a_leader_refuses_a_new_or_a_known_cart_only_after_its_followers_have_answered() {
    let mut cluster = TestCluster::new(3, u64::MAX);
    let leader = cluster.leader();
    cluster.put(1, 1);
    cluster.put(2, 9);
    for (number, others) in [(1, &[][..]), (2, &[(2, 1)])] {
        for (units, expected) in [(2, Insufficient), (1, Reserved), (2, Insufficient)] {
            let node = cluster.node(leader);
            let frame = node.send_holds(&cart_of(number, 7, &[&[(1, units)], others].concat()));
            node.run_until_idle();
            assert!(node.reply(frame).is_none());
            cluster.run_until_idle();
            assert_eq!(status(cluster.node(leader).answers(frame)[0]), expected);
        }
        cluster.hold_all(leader, &[cart(number, 0, 7, 0)]);
    }
}

/// The case in the documentation of the rule: the last unit is free again, which the old leader
/// does not know.
#[test]
fn a_deposed_leader_refuses_no_cart_and_reports_no_hold() {
    let mut cluster = TestCluster::new(3, u64::MAX);
    cluster.put(1, 1);
    let old = cluster.leader();
    assert_eq!(status(cluster.hold(old, 1)), Reserved);
    // The old leader is paused, so it still believes that it leads.
    let mut paused = cluster.nodes.remove(&old).unwrap();
    let new = cluster.leader();
    assert_eq!(status(cluster.hold_all(new, &[cart(1, 0, 1, 0)])[0]), Cancelled);

    let (other, held, change) = (cart(2, 1, 2, 1), cart(1, 1, 1, 1), cart(1, 1, 1, 2));
    let frames = [other, other.retried(), held, change].map(|line| paused.send_holds(&[line]));
    paused.run_until_idle();
    assert!(paused.replies.is_empty(), "{:?}", paused.replies);
    cluster.nodes.insert(old, paused);
    cluster.pass_ticks(3);
    assert_eq!(frames.map(|it| status(cluster.node(old).answers(it)[0])), [Status::NotLeader; 4]);
}

#[test]
fn a_net_thread_names_each_failed_item_as_the_log_does() {
    let mut node = TestNode::with_stocks(&[5, 3, 0]);
    let items = cart_of(1, 7, &[(1, 1), (2, 2), (9, 1), (2, 2), (3, 1)]);
    let frame = node.send_holds(&items);
    let answers = node.answers(frame);
    let short = |item, free| (item, Insufficient, Some(free));
    let expected = [short(1, 3), (2, UnknownProduct, None), short(3, 3), short(4, 0)];
    assert_eq!((status(answers[0]), failures(&answers)), (Insufficient, expected.into()));
    assert_eq!(node.frontend.in_flight(), 0);
    let retry = Vec::from_iter(items.into_iter().map(CartLine::retried));
    assert_eq!(failures(&node.hold_all(&retry)), expected);
    node.assert_free(&[5, 3, 0]);
}

#[test]
fn a_deferred_cart_keeps_no_token() {
    let mut node = TestNode::with_stocks(&[1, 1, 1]);
    let frames = [cart_of(1, 7, &[(1, 1), (2, 1)]), cart_of(2, 7, &[(3, 1), (2, 1), (1, 1)])];
    let [first, second] = frames.map(|items| node.send_holds(&items));
    assert!(node.frontend.has_deferred());
    assert_eq!(node.tokens(3), 1);
    let index = node.last_index();
    node.run_until_idle();
    assert_eq!(status(node.answers(first)[0]), Reserved);
    assert_eq!((failures(&node.answers(second)).len(), node.last_index()), (2, index + 1));
    node.assert_free(&[0, 0, 1]);
}

#[test]
fn a_change_moves_tokens_between_products_and_its_refusal_costs_no_entry() {
    let mut node = TestNode::with_stocks(&[2, 0]);
    node.hold(1, 1, 7, 2);
    let index = node.last_index();
    assert_eq!((status(node.hold(1, 2, 7, 1)), node.last_index()), (Insufficient, index));
    node.restock(50, 2, 1);
    node.assert_free(&[0, 1]);
    assert_eq!(status(node.hold_all(&cart_of(1, 7, &[(1, 1), (2, 1)]))[0]), Reserved);
    node.assert_free(&[1, 0]);
}

#[test]
fn a_bundle_takes_the_tokens_of_its_components() {
    let mut node = TestNode::with_stocks(&[9, 3]);
    node.request(RequestItems::SetDraws(
        &DrawsItem::new(ProductId(1), &[(ProductId(2), 2)]).unwrap(),
    ));
    node.proposed_sizes.clear();
    let answers = node.hold_all(&[cart(1, 1, 7, 1), cart(2, 1, 8, 1)]);
    assert_eq!([status(answers[0]), status(answers[1])], [Reserved, Insufficient]);
    assert_eq!(node.take_proposed_commands(), 1);
    node.assert_free(&[8, 1]);
    node.release(1, 7);
    node.assert_free(&[9, 3]);
}

#[test]
fn the_limit_of_a_drop_costs_no_entry_even_if_it_came_after_the_first_buyer() {
    for is_late in [false, true] {
        let mut node = TestNode::with_stocks(&[5, 5]);
        let mut change = open_drop(&[1, 2]);
        change.terms.limit = u32::from(!is_late);
        node.put_drop("shoe", &change);
        assert_eq!(status(node.hold(1, 1, 7, 1)), Reserved);
        change.terms.limit = 1;
        node.change_drop("shoe", 1, &change);
        let index = node.last_index();
        assert_eq!(failures(&[node.hold(2, 2, 7, 1)]), [(0, LimitReached, Some(5))]);
        assert_eq!(node.last_index(), index);
        let answers = node.hold_all(&[cart(4, 1, 8, 1), cart(5, 2, 8, 1)]);
        assert_eq!([status(answers[0]), status(answers[1])], [Reserved, LimitReached]);
        node.assert_free(&[3, 5]);
    }
}

#[test]
fn a_bundle_stays_sold_out() {
    let mut node = TestNode::with_stocks(&[1, 0]);
    let [draws, none] =
        [&[(ProductId(2), 1)][..], &[]].map(|it| DrawsItem::new(ProductId(1), it).unwrap());
    node.request(RequestItems::SetDraws(&draws));
    node.seal(2);
    assert_eq!(status(node.hold(1, 1, 7, 1)), Status::SoldOut);
    assert_eq!(status(node.request(RequestItems::SetDraws(&none))[0]), Status::InUse);
}

#[test]
fn the_events_of_one_entry_are_limited() {
    let mut node = TestNode::with_stocks(&[1; 100]);
    let items: Vec<_> = (1..=100).map(|product| (product, 1)).collect();
    let held = node.hold_all(&cart_of(1, 7, &items))[0];
    let extensions: Vec<_> =
        (1..=170).map(|ms| ExtendItem::new(order_id(1), held.deadline_ms() + ms)).collect();
    let answers = node.request(RequestItems::Extend(&extensions));
    assert_eq!([status(answers[163]), status(answers[164])], [Reserved, Status::Busy]);
    assert_eq!(status(node.settle(reference(1, held), "payment")), Status::Confirmed);
}

#[test]
fn an_incomplete_run_is_not_completed_by_the_next_frame() {
    let mut node = TestNode::with_stocks(&[5, 5]);
    let items = [1, 2].map(|number| cart_of(number, 7, &[(1, 1), (2, 1)])).concat();
    let answers = node.hold_all(&items[..3]);
    assert_eq!(Vec::from_iter(answers.iter().copied().map(status)), [Reserved, Reserved, Invalid]);
    node.settle(reference(1, answers[0]), "payment");
    let whole = ReturnItem::new(ReservationId(9), order_id(1), None);
    let halves = [1, 2].map(|product| [whole.with_line(ProductId(product), 1, 2)]);
    let frames = halves.map(|half| node.send(RequestItems::Return(&half)));
    node.run_until_idle();
    assert_eq!(frames.map(|frame| status(node.answers(frame)[0])), [Invalid; 2]);
    node.assert_free(&[4, 4]);
}
