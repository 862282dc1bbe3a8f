//! Requests do not queue for units that return one after the other.

use sluice_protocol::Status;
use sluice_protocol::request::ProductTerms;

use crate::support::carts::{cart, crowd};
use crate::support::{TestNode, status};

const UNITS: u64 = 60;
const WAITING: u64 = 200;
const HOLD_MS: u32 = 1_000;
/// The time of one commit. One unit returns in this time.
const COMMIT_MS: u64 = 10;

/// A node whose units were held at intervals of `COMMIT_MS`.
fn node_without_free_units() -> TestNode {
    let mut node = TestNode::new();
    node.put(7, UNITS, ProductTerms { hold_ms: HOLD_MS, ..ProductTerms::default() });
    for id in 1..=UNITS {
        assert_eq!(status(node.hold(id, 7, id, 1)), Status::Reserved);
        node.pass_ms(COMMIT_MS);
    }
    node
}

/// Lets a crowd ask while units return. `before_commit` gets the number of the commit.
fn check_crowd(node: &mut TestNode, mut before_commit: impl FnMut(&mut TestNode, u64)) {
    let mut commit = |node: &mut TestNode, number| {
        node.pass_ms(COMMIT_MS);
        before_commit(node, number);
        node.sync();
        node.drive();
    };
    (1..=3).for_each(|number| commit(node, number));
    let frame = node.send_holds(&crowd(1000..1000 + WAITING, 7));
    node.proposed_sizes.clear();
    (4..=15).for_each(|number| commit(node, number));
    let statuses: Vec<_> = node.answers(frame).into_iter().map(status).collect();
    let count = |wanted| statuses.iter().filter(|status| **status == wanted).count();
    assert!(count(Status::Reserved) > 1, "the crowd has got the units that returned");
    assert_eq!(count(Status::Reserved) + count(Status::Insufficient), WAITING as usize);
    let logged = node.take_proposed_commands();
    assert!(logged <= count(Status::Reserved) + 13, "refusals are in the log: {logged}");
    node.run_until_idle();
    let product = node.product(7);
    assert_eq!(
        node.free(7) + count(Status::Reserved) as u64,
        15,
        "all returns arrive: {product:?}"
    );
}

#[test]
fn a_crowd_is_answered_while_holds_expire_all_the_time() {
    let mut node = node_without_free_units();
    node.pass_ms(u64::from(HOLD_MS) - (UNITS + 1) * COMMIT_MS);
    check_crowd(&mut node, |_, _| {});
}

#[test]
fn a_crowd_is_answered_while_holds_are_cancelled_all_the_time() {
    check_crowd(&mut node_without_free_units(), |node, id| _ = node.send_cancel(id));
}

#[test]
fn a_crowd_is_answered_while_carts_are_emptied_all_the_time() {
    check_crowd(&mut node_without_free_units(), |node, id| {
        node.send_holds(&[cart(id, 0, id, 0)]);
    });
}

#[test]
fn another_product_opens_on_time_while_a_crowd_waits() {
    for commits in 4..12 {
        let mut node = node_without_free_units();
        node.pass_ms(u64::from(HOLD_MS) - (UNITS + 1) * COMMIT_MS);
        let opens_ms = node.now.system_ms + commits * COMMIT_MS;
        node.put(8, 1, ProductTerms { opens_ms, ..ProductTerms::default() });
        for number in 1..=commits {
            node.pass_ms(COMMIT_MS);
            node.sync();
            node.drive();
            if number == 3 {
                node.send_holds(&crowd(1000..1000 + WAITING, 7));
            }
        }
        assert_eq!(status(node.hold(5000, 8, 1, 1)), Status::Reserved, "{commits}");
    }
}
