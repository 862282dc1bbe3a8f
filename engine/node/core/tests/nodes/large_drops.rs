//! Drops with so many products that the replica publishes their new slot in parts.

use std::time::Duration;

use sluice_core::replica::ReplicaActions;
use sluice_protocol::Status::{self, Reserved};
use sluice_protocol::deal::DealReply;
use sluice_protocol::drops::{
    DropCalendar, DropChange, DropTerms, NEVER, OfferTerms, ProductChange, SlotSeries, StockChange,
};
use sluice_protocol::key_limit::Renewal;
use sluice_protocol::operation::RequestItems;
use sluice_protocol::request::ProductIdItem;
use sluice_protocol::{Answer, ProductId};

use crate::support::carts::cart;
use crate::support::{START_MS, TERMS, TestNode, status};

const SLOT_MS: u64 = 2000;
const PRODUCTS_IN_DROP: u64 = 16_000;

/// It is in no drop.
const OTHER: u64 = 1;

/// The replica reaches it last.
const LAST: u64 = OTHER + 2 * PRODUCTS_IN_DROP;

/// Each slot sells one unit of each product.
fn schedule(node: &mut TestNode, number: u64) {
    let starts = Renewal::new("", Duration::from_millis(SLOT_MS), [START_MS]).unwrap();
    let slots = vec![SlotSeries { starts, ends: starts }];
    let calendar = DropCalendar { slots, ..DropCalendar::once(START_MS, NEVER) };
    let mut change = DropChange::from(DropTerms::new(calendar));
    for id in (1..=PRODUCTS_IN_DROP).map(|nth| OTHER + number * PRODUCTS_IN_DROP + nth) {
        change.offers.push((id.into(), Some(OfferTerms::new(1))));
        let (product, stock) = (id.into(), Some(StockChange::Create(Some(100))));
        change.products.push(ProductChange { product, stock, contains: None, is_capacity: None });
    }
    node.put_drop(&format!("drop-{number}"), &change);
}

/// Unlike [`TestNode::drive`], it leaves the further parts to later calls.
fn run_turn(node: &mut TestNode) {
    node.frontend.drain_outgoing().for_each(|request| node.replica.submit(request));
    let mut actions = ReplicaActions::default();
    node.replica.drive(node.now, &mut actions);
    node.pending_log_steps.append(&mut actions.log_steps);
    actions.completed.into_iter().for_each(|request| node.frontend.complete(request));
    node.frontend.recheck(node.now);
    node.replies.extend(node.frontend.drain_replies());
    node.sync();
}

fn is_behind(node: &TestNode) -> bool {
    node.published.complete().index < node.published.applied().index
}

/// The last product was sold out in the first slot, and the second has just begun.
fn node_in_new_slot() -> TestNode {
    let mut node = TestNode::new();
    node.put(OTHER, 100, TERMS);
    (0..2).for_each(|number| schedule(&mut node, number));
    assert_eq!(status(node.hold(1, LAST, 1, 1)), Reserved);
    assert_eq!(node.tokens(LAST), 0);
    node.run_for_ms(SLOT_MS - 1);
    node.pass_ms(1);
    (0..2).for_each(|_| run_turn(&mut node));
    assert!(is_behind(&node));
    assert_eq!(node.replica.next_action_in_ms(node.now), 0);
    node
}

fn send_hold(node: &mut TestNode, user: u64, product: u64) -> u64 {
    node.send_holds(&[cart(user, product, user, 1)])
}

fn status_of(node: &mut TestNode, frame: u64) -> Option<Status> {
    node.reply(frame).map(|reply| status(reply.to_rows::<Answer>()[0]))
}

#[test]
fn only_the_buyers_of_an_outdated_product_wait_and_then_meet_its_new_quota() {
    let mut node = node_in_new_slot();
    let [other, first, second] = [(2, OTHER), (3, LAST), (4, LAST)]
        .map(|(user, product)| send_hold(&mut node, user, product));
    (0..2).for_each(|_| run_turn(&mut node));
    assert_eq!(status_of(&mut node, other), Some(Reserved));
    assert_eq!(status_of(&mut node, first), None);
    assert!(is_behind(&node));

    node.proposed_sizes.clear();
    node.run_until_idle();
    assert!(!is_behind(&node));
    assert_eq!(status_of(&mut node, first), Some(Reserved));
    assert!(status_of(&mut node, second).is_some_and(|it| it != Reserved));
    assert_eq!(node.take_proposed_commands(), 1);
}

#[test]
fn a_read_has_the_new_slot_at_once_and_a_display_names_its_older_position() {
    let mut node = node_in_new_slot();
    let shown = node.published.availability(&LAST.into()).unwrap();
    assert_eq!((shown.available, shown.at), (0, node.published.complete()));

    let frame = node.send(RequestItems::QueryDeal(&[ProductIdItem::new(ProductId(LAST))]));
    run_turn(&mut node);
    assert!(is_behind(&node));
    let found = node.reply(frame).unwrap().to_rows::<DealReply>()[0].view().unwrap();
    assert_eq!(found.deal.map(|it| (it.left, it.round.slot_ms)), Some((1, START_MS + SLOT_MS)));
    assert_eq!(node.tokens(LAST), 1);
}

#[test]
fn a_buyer_who_waits_for_an_outdated_product_does_not_stop_the_clock() {
    let mut node = node_in_new_slot();
    send_hold(&mut node, 2, LAST);
    for user in 3..12 {
        node.pass_ms(10);
        send_hold(&mut node, user, OTHER);
        (0..2).for_each(|_| run_turn(&mut node));
    }
    assert!(is_behind(&node));
    assert_eq!(node.published.ledger_clock_ms(node.now), node.now.system_ms);
}
