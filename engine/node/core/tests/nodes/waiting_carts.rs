//! Waiting carts on their way through a node: what reaches the log, and the tokens of their offers.

use sluice_core::ledger::settings::RANKED_CARTS_PER_ENTRY;
use sluice_core::published::WriteLevel;
use sluice_core::replica::TICK_MS;
use sluice_protocol::Status;
use sluice_protocol::drops::{DropCalendar, DropChange, DropTerms, ListTerms, OfferTerms};
use sluice_protocol::outcome::{CartOutcome, Outcome};

use crate::support::carts::{CartLine, cart};
use crate::support::cluster::TestCluster;
use crate::support::{START_MS, TERMS, TestNode, status};

/// A raffle for one of 10 units. It takes 3 carts, opens after a second, and is drawn after two.
fn node_with_raffle() -> TestNode {
    let mut node = TestNode::new();
    node.put(1, 10, TERMS);
    node.put_drop("raffle", &raffle(START_MS, 3));
    node
}

fn raffle(now_ms: u64, size: u32) -> DropChange {
    let calendar = DropCalendar::once(now_ms + 2000, now_ms + 3_600_000);
    let mut terms = DropTerms { limit: 1, ..DropTerms::new(calendar) };
    terms.added.list =
        ListTerms { size, answer_ms: 600_000, opens_lead_ms: 1000, ..ListTerms::default() };
    DropChange { offers: vec![(1.into(), Some(OfferTerms::new(1)))], ..terms.into() }
}

/// Returns the status, and the number of commands that have reached the log.
fn send(
    node: &mut TestNode,
    number: u64,
    user: u64,
    units: u32,
    waits: bool,
) -> (&'static str, usize) {
    send_line(node, CartLine { waits, note: "note", ..cart(number, 1, user, units) })
}

fn send_line(node: &mut TestNode, line: CartLine) -> (&'static str, usize) {
    node.proposed_sizes.clear();
    let answer = node.hold_all(&[line])[0];
    let report = CartOutcome::from_answer(&answer).unwrap().report();
    (report.status.name(), node.take_proposed_commands())
}

#[test]
fn neither_a_refused_nor_a_repeated_entry_reaches_the_log() {
    let mut node = node_with_raffle();
    assert_eq!(send(&mut node, 11, 1, 1, true), ("not_open", 0));
    node.run_for_ms(1100);
    for (cart, user, units, expected) in [
        (11, 1, 1, ("waiting", 1)),
        (11, 1, 1, ("waiting", 0)),
        (12, 1, 1, ("already_waiting", 0)),
        (12, 2, 2, ("limit_reached", 0)),
        (12, 2, 1, ("waiting", 1)),
        (13, 3, 1, ("waiting", 1)),
        (14, 4, 1, ("list_full", 0)),
        (13, 3, 0, ("cancelled", 1)),
        (14, 4, 1, ("waiting", 1)),
    ] {
        assert_eq!(send(&mut node, cart, user, units, true), expected, "{cart} of {user}");
    }
    assert_eq!((node.free(1), node.tokens(1)), (10, 10));
}

#[test]
fn a_restarted_node_makes_the_offers_and_its_gate_follows() {
    let mut node = node_with_raffle();
    node.run_for_ms(1100);
    send(&mut node, 11, 1, 1, true);
    let mut node = node.crash();
    node.run_with_synchronised_clock();
    node.run_for_ms(1000);
    assert_eq!(send(&mut node, 11, 1, 1, true), ("reserved", 0));
    assert_eq!(send(&mut node, 12, 2, 1, false), ("insufficient", 0));
    assert_eq!(send(&mut node, 12, 2, 1, true), ("waiting", 1));
    send(&mut node, 11, 1, 0, false);
    assert_eq!(send(&mut node, 13, 3, 1, false), ("insufficient", 0));
    send(&mut node, 12, 2, 0, false);
    assert_eq!(send(&mut node, 13, 3, 1, false), ("reserved", 1));
}

#[test]
fn no_offer_is_made_while_the_disk_is_nearly_full() {
    let mut node = node_with_raffle();
    node.run_for_ms(1100);
    send(&mut node, 11, 1, 1, true);
    node.published.set_write_level(WriteLevel::ExistingReservations);
    node.run_for_ms(2000);
    assert_eq!(node.tokens(1), 1);
    node.published.set_write_level(WriteLevel::AllRequests);
    node.run_for_ms(1100);
    assert_eq!(node.tokens(1), 0);
}

#[test]
fn a_list_without_memory_refuses_only_what_would_let_it_grow() {
    let mut node = node_with_raffle();
    node.run_for_ms(1100);
    send(&mut node, 11, 1, 1, true);
    node.published.set_lacks_list_memory(true);
    for (number, user, is_retry, note, expected) in [
        (12, 2, false, "note", ("list_full", 0)),
        (12, 2, true, "note", ("list_full", 1)),
        (11, 1, true, "note", ("waiting", 1)),
        (11, 1, false, "longer note", ("list_full", 0)),
        (11, 1, false, "new", ("waiting", 1)),
    ] {
        let line = CartLine { waits: true, is_retry, note, ..cart(number, 1, user, 1) };
        assert_eq!(send_line(&mut node, line), expected, "{line:?}");
    }
    node.run_for_ms(2000);
    assert_eq!(node.tokens(1), 0, "the offer was made");
    node.published.set_lacks_list_memory(false);
    assert_eq!(send(&mut node, 12, 2, 1, true), ("waiting", 1));
}

/// Each further entry would rank carts too, and all later requests would wait for that.
#[test]
fn small_entries_do_not_pile_up_during_a_draw() {
    const CARTS: u64 = 5 * RANKED_CARTS_PER_ENTRY as u64;
    let mut cluster = TestCluster::new(3, u64::MAX);
    cluster.put(1, 10);
    cluster.put(2, 100);
    let leader = cluster.leader();
    let draw_ms = cluster.now.system_ms + 2000;
    cluster.put_drop("raffle", &raffle(cluster.now.system_ms, CARTS as u32));
    cluster.pass_ticks((2000 / TICK_MS - 1) as usize);
    for user in 1..=CARTS {
        cluster.node(leader).send_holds(&[CartLine { waits: true, ..cart(user, 1, user, 1) }]);
        if user % 128 == 0 {
            cluster.run_until_idle();
        }
    }
    cluster.now.mono_ms += draw_ms - cluster.now.system_ms;
    cluster.now.system_ms = draw_ms;
    while !cluster.node(leader).replica.ledger().has_list_work() {
        assert!(cluster.run_once(), "the draw has not begun");
    }

    // Only the leader runs, as if the others were busy with the first part of the draw.
    let node = cluster.node(leader);
    let before = node.last_index();
    let frames = Vec::from_iter((1..=20).map(|id| {
        let frame = node.send_holds(&[cart(CARTS + id, 2, id, 1)]);
        node.run_until_idle();
        frame
    }));
    assert!(node.last_index() <= before + 2);
    cluster.run_until_idle();
    for frame in frames {
        assert_eq!(status(cluster.node(leader).answers(frame)[0]), Status::Reserved);
    }
    assert_eq!(cluster.node(leader).tokens(1), 0, "the offer was made");
}
