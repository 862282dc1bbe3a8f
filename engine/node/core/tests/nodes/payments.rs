//! Payments on their way through a node: their tokens, their replies, and what may stop them.

use sluice_core::ledger::command::log_entry::ENTRY_BYTES_MAX;
use sluice_core::published::{MemoryLevel, WriteLevel};
use sluice_core::session::RequestItems;
use sluice_protocol::ProductId;
use sluice_protocol::Status::{
    self, AlreadyConfirmed, Cancelled, Confirmed, Insufficient, Reserved,
};
use sluice_protocol::basket::ReturnItem;
use sluice_protocol::operation::Operation;
use sluice_protocol::payment::PurchaseReturnItem;
use zerocopy::FromZeros;

use crate::support::carts::{cart, cart_of};
use crate::support::{TERMS, TestNode, status};

fn node_with(stock: u64) -> TestNode {
    let mut node = TestNode::new();
    node.put(1, stock, TERMS);
    node
}

#[test]
fn each_sale_of_one_entry_names_its_own_order() {
    let mut node = node_with(3);
    let [a, b] = [1, 2].map(|cart| node.hold_to_pay(cart, 1, 7, 1));
    let other = node.send_holds(&[cart(9, 1, 8, 1)]);
    let first = node.send_settles(&[(a, "1"), (a, "2")]);
    let second = node.send_settles(&[(a, "3"), (b, "4"), (a, "1")]);
    node.run_until_idle();
    assert_eq!(status(node.answers(other)[0]), Reserved);
    for (frame, orders) in [(first, &["1#1", ""][..]), (second, &["", "2#1", "1#1"])] {
        let reply = node.reply(frame).unwrap();
        let named = (0..reply.len()).map(|nth| str::from_utf8(reply.texts().get(nth).id).unwrap());
        assert_eq!(named.collect::<Vec<_>>(), orders);
        reply.visit_answers(|answers| assert_eq!(answers.len(), orders.len()));
    }
}

#[test]
fn a_late_payment_takes_a_token_and_refused_holds_cost_no_entry() {
    let mut node = node_with(2);
    let [late, _] = [1, 2].map(|cart| node.hold_to_pay(cart, 1, 7, 1));
    assert_eq!((status(node.release(1, 7)), node.tokens(1)), (Cancelled, 1));
    assert_eq!((status(node.settle(late, "1")), node.tokens(1)), (Confirmed, 0));
    let index = node.last_index();
    for (cart, expected) in [(3, Insufficient), (2, Insufficient), (1, AlreadyConfirmed)] {
        assert_eq!(status(node.hold(cart, 1, 7, 2)), expected);
    }
    assert_eq!(node.last_index(), index);
}

#[test]
fn a_node_that_cannot_sell_still_settles() {
    let mut node = node_with(2);
    let reference = node.hold_to_pay(1, 1, 7, 1);
    node.published.set_memory_level(MemoryLevel::Exhausted);
    assert_eq!(status(node.hold(2, 1, 7, 1)), Status::Full);
    node.published.set_write_level(WriteLevel::ExistingReservations);
    let notice = node.send_notice(reference);
    assert_eq!(["1", "2"].map(|id| status(node.settle(reference, id))), [Confirmed, Cancelled]);
    assert_eq!(status(node.answers(notice)[0]), Reserved);
}

#[test]
fn full_frames_fit_into_an_entry() {
    let mut node = node_with(1);
    let reference = node.hold_to_pay(1, 1, 7, 1);
    let line = ReturnItem::new_zeroed().with_line(ProductId(1), 1, 1);
    let count = Operation::ReturnPurchase.declaration().items_max;
    node.proposed_sizes.clear();
    node.send(RequestItems::ReturnPurchase(&vec![PurchaseReturnItem::new(line, reference); count]));
    // With these ids, the frame has exactly the 56 KiB that one with texts may have.
    node.send_settles(&vec![(reference, "an id of 19 letters"); 1024]);
    node.run_until_idle();
    assert_eq!(node.proposed_sizes.iter().map(|it| it.0).sum::<usize>(), count + 1024);
    assert!(node.proposed_sizes.iter().all(|it| it.1 <= ENTRY_BYTES_MAX));
}

#[test]
fn a_full_frame_of_holds_fits_into_an_entry() {
    let mut node = node_with(1000);
    // With its texts, it lacks less than one line of the 56 KiB that such a frame may have.
    let lines = Vec::from_iter((0..10).flat_map(|number| cart_of(number, 7, &[(1, 1); 83])));
    assert!(node.hold_all(&lines).into_iter().all(|answer| status(answer) == Reserved));
    assert!(
        node.proposed_sizes.iter().all(|it| it.1 <= ENTRY_BYTES_MAX),
        "{:?}",
        node.proposed_sizes
    );
}
