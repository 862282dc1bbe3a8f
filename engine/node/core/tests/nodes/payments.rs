//! Payments on their way through a node: their tokens, their replies, and what may stop them.

use sluice_core::ledger::command::log_entry::ENTRY_BYTES_MAX;
use sluice_core::published::{MemoryLevel, WriteLevel};
use sluice_core::session::RequestItems;
use sluice_protocol::Status::{
    self, AlreadyConfirmed, Cancelled, Confirmed, Insufficient, Reserved,
};
use sluice_protocol::basket::ReturnItem;
use sluice_protocol::cart::{CartItem, CartStamp, cart_order_id};
use sluice_protocol::operation::Operation;
use sluice_protocol::payment::{PayingItem, PurchaseReturnItem, Reference, SettleItem};
use sluice_protocol::text::TextFields;
use sluice_protocol::{Answer, ProductId, ReservationId};
use zerocopy::FromZeros;

use crate::support::cluster::TestCluster;
use crate::support::{TERMS, TestNode, reserve_item, status};

fn send_hold(node: &mut TestNode, cart: &str, units: u32) -> u64 {
    let order = cart_order_id(cart, 1);
    let reserve = reserve_item(order.id().0, u64::from(units > 0), 7, units);
    let texts = TextFields { id: order.text().unwrap().as_bytes(), ..TextFields::NONE };
    let item = CartItem::new(reserve, 1, CartStamp::None, 0);
    node.send_named(RequestItems::HoldPurchase(&[item]), &[texts])
}

fn hold(node: &mut TestNode, cart: &str, units: u32) -> Answer {
    let frame = send_hold(node, cart, units);
    node.run_until_idle();
    node.answers(frame)[0]
}

fn new_reference(node: &mut TestNode, cart: &str) -> Reference {
    hold(node, cart, 1).reference_in(cart_order_id(cart, 1).id()).unwrap()
}

fn send_settles(node: &mut TestNode, payments: &[(Reference, &str)]) -> u64 {
    let items: Vec<_> = payments.iter().map(|it| SettleItem::new(it.0, false)).collect();
    let texts = payments.iter().map(|it| TextFields { note: it.1.as_bytes(), ..TextFields::NONE });
    node.send_named(RequestItems::Settle(&items), &texts.collect::<Vec<_>>())
}

fn settle(node: &mut TestNode, reference: Reference, payment: &str) -> Status {
    let frame = send_settles(node, &[(reference, payment)]);
    node.run_until_idle();
    status(node.reply(frame).unwrap().to_rows()[0])
}

fn node_with(stock: u64) -> TestNode {
    let mut node = TestNode::new();
    node.put(1, stock, TERMS);
    node
}

#[test]
fn each_sale_of_one_entry_names_its_own_order() {
    let mut node = node_with(3);
    let [a, b] = ["a", "b"].map(|cart| new_reference(&mut node, cart));
    let other = node.send(RequestItems::Reserve(&[reserve_item(9, 1, 8, 1)]));
    let first = send_settles(&mut node, &[(a, "1"), (a, "2")]);
    let second = send_settles(&mut node, &[(a, "3"), (b, "4"), (a, "1")]);
    node.run_until_idle();
    assert_eq!(status(node.answers(other)[0]), Reserved);
    for (frame, orders) in [(first, &["a#1", ""][..]), (second, &["", "b#1", "a#1"])] {
        let reply = node.reply(frame).unwrap();
        let named = (0..reply.len()).map(|nth| str::from_utf8(reply.texts().get(nth).id).unwrap());
        assert_eq!(named.collect::<Vec<_>>(), orders);
        reply.visit_answers(|answers| assert_eq!(answers.len(), orders.len()));
    }
}

#[test]
fn a_late_payment_takes_a_token_and_refused_holds_cost_no_entry() {
    let mut node = node_with(2);
    let [late, _] = ["late", "held"].map(|cart| new_reference(&mut node, cart));
    assert_eq!((status(hold(&mut node, "late", 0)), node.tokens(1)), (Cancelled, 1));
    assert_eq!((settle(&mut node, late, "1"), node.tokens(1)), (Confirmed, 0));
    let index = node.last_index();
    for (cart, expected) in
        [("new", Insufficient), ("held", Insufficient), ("late", AlreadyConfirmed)]
    {
        assert_eq!(status(hold(&mut node, cart, 2)), expected);
    }
    assert_eq!(node.last_index(), index);
}

#[test]
fn a_node_that_cannot_sell_still_settles() {
    let mut node = node_with(2);
    let reference = new_reference(&mut node, "a");
    node.published.set_memory_level(MemoryLevel::Exhausted);
    assert_eq!(status(hold(&mut node, "b", 1)), Status::Full);
    node.published.set_write_level(WriteLevel::ExistingReservations);
    let notice = node.send(RequestItems::AnnouncePayment(&[PayingItem::new(reference, false)]));
    assert_eq!(["1", "2"].map(|id| settle(&mut node, reference, id)), [Confirmed, Cancelled]);
    assert_eq!(status(node.answers(notice)[0]), Reserved);
}

#[test]
fn nothing_is_held_or_settled_until_all_members_know_payments() {
    // Node 3 sends no hello, so the others do not know which formats it reads.
    let mut cluster = TestCluster::new(3, u64::MAX);
    cluster.kill(3);
    cluster.put(1, 1);
    let leader = cluster.leader();
    let node = cluster.node(leader);
    let settle = send_settles(node, &[(Reference::new(ReservationId(1), 1, 1, 1), "1")]);
    let frames = [settle, send_hold(node, "a", 1), send_hold(node, "a", 0)];
    cluster.pass_ticks(2);
    let node = cluster.node(leader);
    assert_eq!(frames.map(|frame| node.answers(frame)[0].needs_upgrade()), [true; 3]);
    assert_eq!((node.free(1), node.tokens(1)), (1, 1));
}

#[test]
fn full_frames_fit_into_an_entry() {
    let mut node = node_with(1);
    let reference = new_reference(&mut node, "a");
    let line = ReturnItem::new_zeroed().with_line(ProductId(1), 1, 1);
    let count = Operation::ReturnPurchase.declaration().items_max;
    node.proposed_sizes.clear();
    node.send(RequestItems::ReturnPurchase(&vec![PurchaseReturnItem::new(line, reference); count]));
    // With these ids, the frame has exactly the 56 KiB that one with texts may have.
    send_settles(&mut node, &vec![(reference, "an id of 19 letters"); 1024]);
    node.run_until_idle();
    assert_eq!(node.proposed_sizes.iter().map(|it| it.0).sum::<usize>(), count + 1024);
    assert!(node.proposed_sizes.iter().all(|it| it.1 <= ENTRY_BYTES_MAX));
}
