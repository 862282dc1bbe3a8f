//! Drops on their way through the gate: what a refusal costs, and tickets at the end of a round.

use sluice_protocol::drops::{
    ChangeHead, DropCalendar, DropChange, DropFault, DropPartItem, DropRefusal, DropTerms,
    OfferTerms, RoomTerms,
};
use sluice_protocol::line::{JoinLineItem, JoinOnceItem};
use sluice_protocol::lots::{DoorJoinItem, JoinProofs};
use sluice_protocol::operation::RequestItems;
use sluice_protocol::request::ProductTerms;
use sluice_protocol::sale::{SaleKeyItem, SaleName};
use sluice_protocol::ticket::{KeySecret, TicketClaims, TicketKey};
use sluice_protocol::{Answer, Status, UserId};

use crate::support::carts::cart;
use crate::support::cluster::TestCluster;
use crate::support::{START_MS, TERMS, TestNode, status};

const SECRET: KeySecret = KeySecret([1; 32]);

/// A drop of 3 units of the product 1, one for each user. It runs for a second.
fn schedule(node: &mut TestNode, second: u64, needs_ticket: bool) -> SaleName {
    let opens_ms = START_MS + second * 1000;
    let calendar = DropCalendar::once(opens_ms, opens_ms + 1000);
    let terms = DropTerms { limit: 1, needs_ticket, ..DropTerms::new(calendar) };
    let offers = vec![(1.into(), Some(OfferTerms::new(3)))];
    node.put_drop(&format!("drop-{second}"), &DropChange { offers, ..terms.into() })
}

/// Twenty users ask at once. Returns how many get a unit, and how many reach the log.
fn rush(node: &mut TestNode, first_id: u64) -> (usize, usize) {
    node.proposed_sizes.clear();
    let items = (0..20).map(|user| cart(first_id + user, 1, user, 1));
    let answers = node.hold_all(&items.collect::<Vec<_>>());
    let held = answers.iter().filter(|answer| status(**answer) == Status::Reserved).count();
    (held, node.take_proposed_commands())
}

#[test]
fn no_refusal_of_a_quota_or_its_limit_reaches_the_log() {
    for (stock, unlimited) in [(100, false), (0, true)] {
        let mut node = TestNode::new();
        node.put(1, stock, ProductTerms { unlimited, ..TERMS });
        schedule(&mut node, 0, false);
        schedule(&mut node, 1, false);
        assert_eq!(rush(&mut node, 100), (3, 3));
        node.cancel(102);
        assert_eq!(rush(&mut node, 200), (1, 1));
        node.run_for_ms(1000);
        node.cancel(100);
        assert_eq!(rush(&mut node, 300), (3, 3));
        node.cancel(302);
        let mut node = node.crash();
        node.run_with_synchronised_clock();
        assert_eq!(rush(&mut node, 400), (1, 1));
        node.run_for_ms(1000);
        assert_eq!(rush(&mut node, 500), (20, 20));
    }
}

#[test]
fn a_round_that_takes_long_to_begin_causes_no_election() {
    let mut cluster = TestCluster::new(3, u64::MAX);
    let leader = cluster.leader();
    let opens_ms = cluster.now.system_ms + 3000;
    let terms = DropTerms::new(DropCalendar::once(opens_ms, opens_ms + 60_000));
    cluster.put_drop("drop", &terms.into());
    cluster.node(leader).early_messages = 0;
    cluster.pass_ticks(80);
    assert_eq!(cluster.node(leader).early_messages, 0);
    cluster.pass_ticks(40);
    assert!(cluster.node(leader).early_messages > 0, "the followers learn of the commit first");

    // The leader stays silent for three election timeouts after the others are done.
    let term = cluster.node(leader).replica.status().term;
    cluster.nodes.values_mut().for_each(|node| node.replica.record_apply_time(500));
    cluster.isolated.insert(leader);
    cluster.pass_ticks(30);
    assert!(cluster.nodes.values().all(|node| node.replica.status().term == term));
    assert!(cluster.node(leader).replica.is_gate_open());
    assert_ne!(cluster.leader(), leader, "the others do not wait for ever");
}

#[test]
fn a_ticket_that_was_verified_for_one_drop_buys_nothing_in_the_next() {
    let mut node = TestNode::new();
    node.put(1, 100, TERMS);
    let sale = schedule(&mut node, 0, true);
    schedule(&mut node, 1, true);
    node.request(RequestItems::AddSaleKey(&SaleKeyItem::new(sale, 1, SECRET)));
    let (user, latest_ms) = (UserId(7), u64::MAX);
    let claims = TicketClaims { sale, user, tier: 0, earliest_ms: 0, latest_ms, reservation: None };
    let ticket = TicketKey::new(1, &SECRET).sign(&claims);
    let items = [cart(1, 1, 7, 1).with_ticket(ticket)];
    let frame = node.send_holds(&items);
    node.run_for_ms(1000);
    assert_eq!(status(node.answers(frame)[0]), Status::Busy);
    let repeated = node.hold_all(&items)[0];
    assert_eq!((status(repeated), node.tokens(1)), (Status::BadTicket, 3));
}

#[test]
fn a_change_with_an_unknown_setting_does_not_reach_the_log() {
    let mut node = TestNode::new();
    node.proposed_sizes.clear();
    let change = DropTerms::new(DropCalendar::once(START_MS, START_MS + 1000)).into();
    for (last_set, fault, entries) in [(2000, Some(DropFault::UnknownSetting), 0), (0, None, 1)] {
        let bytes = ChangeHead { last_known: 2000, last_set }.pack_change(&change);
        let answers = node.request(RequestItems::StageDrop(&DropPartItem::split(1, &bytes)));
        assert_eq!(DropRefusal::of(&answers[0]).map(|refusal| refusal.fault), fault);
        assert_eq!(node.proposed_sizes.len(), entries);
    }
}

/// The answer, without the place.
fn join(node: &mut TestNode, items: RequestItems<'_>) -> Answer {
    let mut answers = Vec::new();
    node.reply_to(items).visit_answers(|some| answers.extend_from_slice(some));
    answers[0]
}

#[test]
fn neither_a_surplus_guest_nor_an_older_door_reaches_the_log() {
    let mut node = TestNode::new();
    node.put(1, 100, TERMS);
    let mut room = RoomTerms::default();
    room.added.lots_per_address = 2;
    let calendar = DropCalendar::once(START_MS + 600_000, START_MS + 900_000);
    let terms = DropTerms { room: Some(room), ..DropTerms::new(calendar) };
    let offers = vec![(1.into(), Some(OfferTerms::new(3)))];
    let name = node.put_drop("drop", &DropChange { offers, ..terms.into() });
    let once = |user| JoinOnceItem::new(JoinLineItem::new(name, UserId(user), 0), 0);
    let line_id = join(&mut node, RequestItems::JoinLine(&[once(1).join])).numbers()[2];

    node.proposed_sizes.clear();
    for user in 2..20 {
        let item = DoorJoinItem::new(once(user), 7, line_id, JoinProofs::default());
        let expected = if user < 4 { Status::Done } else { Status::LimitReached };
        assert_eq!(status(join(&mut node, RequestItems::JoinAtDoor(&[item]))), expected);
    }
    assert_eq!(status(node.request(RequestItems::JoinLineOnce(&[once(20)]))[0]), Status::Invalid);
    assert_eq!(node.proposed_sizes.len(), 2);
}
