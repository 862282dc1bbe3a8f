//! Tests which requests a node answers when its disk is nearly full. Sales stop first. Requests
//! that end a hold, and commands with which operators free space, work for much longer.

use sluice_core::published::WriteLevel;
use sluice_core::session::RequestItems;
use sluice_protocol::drops::RoomTerms;
use sluice_protocol::group::{
    GroupName, GroupNameItem, GroupSettings, JoinOrSeekItem, PutGroupItem,
};
use sluice_protocol::line::{ClaimItem, JoinLineItem, LinePhase, SignedReply};
use sluice_protocol::request::ProductTerms;
use sluice_protocol::{Status, UserId};

use crate::support::carts::cart;
use crate::support::drops::open_drop;
use crate::support::{START_MS, TERMS, TestNode, status};

fn request_status(node: &mut TestNode, items: RequestItems<'_>) -> Status {
    status(node.request(items)[0])
}

/// The commands of an operator when a group retains too many events: limit its backlog, move its
/// position, remove the group.
fn run_group_commands(node: &mut TestNode) -> [Status; 3] {
    let name = GroupName::new("orders").expect("the group name is valid");
    let settings = GroupSettings { backlog_max: 10, ..GroupSettings::default() };
    [
        request_status(node, RequestItems::PutGroup(&PutGroupItem::new(name, 0, &settings))),
        request_status(node, RequestItems::SeekGroup(&JoinOrSeekItem::new(name, 1))),
        request_status(node, RequestItems::RemoveGroup(&GroupNameItem::new(name))),
    ]
}

#[test]
fn a_node_on_a_full_disk_answers_only_reads() {
    let mut node = TestNode::new();
    node.put(1, 10, TERMS);
    let reference = node.hold_to_pay(9, 1, 9, 1);
    node.published.set_write_level(WriteLevel::ReadOnly);
    assert_eq!(status(node.hold(1, 1, 1, 1)), Status::Busy);
    assert_eq!(status(node.settle(reference, "1")), Status::Busy);
    assert_eq!(run_group_commands(&mut node), [Status::Busy; 3]);
    assert_eq!(status(node.product(1).answer), Status::Done);
    node.pass_ms(10_000);
    node.run_until_idle();
    let last = node.last_index();
    node.pass_ms(10_000);
    node.run_until_idle();
    assert_eq!(node.last_index(), last, "the node wrote a time entry to a full disk");
    node.published.set_write_level(WriteLevel::AllRequests);
    assert_eq!(status(node.hold(1, 1, 1, 1)), Status::Reserved);
}

#[test]
fn holds_end_as_usual_when_nothing_can_be_held() {
    let mut node = TestNode::new();
    node.put(1, 10, ProductTerms { hold_ms: 10_000, ..TERMS });
    let [paid, ..] = [1, 2, 3].map(|id| node.hold_to_pay(id, 1, id, 1));
    node.published.set_write_level(WriteLevel::ExistingReservations);
    assert_eq!(status(node.hold(4, 1, 4, 1)), Status::Busy);
    assert_eq!(status(node.restock(5, 1, 1)), Status::Busy);
    assert_eq!(status(node.settle(paid, "1")), Status::Confirmed);
    assert_eq!(status(node.cancel(2)), Status::Cancelled);
    assert_eq!(node.free(1), 8);
    node.run_for_ms(10_001);
    assert_eq!(node.free(1), 9, "the hold must expire at its deadline");
    assert_eq!(run_group_commands(&mut node), [Status::Done; 3]);
}

/// When its disk is nearly full, an idle node writes only about one time entry per minute.
#[test]
fn a_nearly_full_disk_gets_few_time_entries() {
    let mut node = TestNode::new();
    node.put(1, 10, TERMS);
    node.published.set_write_level(WriteLevel::ExistingReservations);
    let before = node.last_index();
    for _ in 0..600 {
        node.pass_ms(1_000);
        node.run_until_idle();
    }
    let written = node.last_index() - before;
    assert!((5..=11).contains(&written), "{written} entries were written in ten minutes");
}

fn signed_reply(node: &mut TestNode, items: RequestItems<'_>) -> SignedReply {
    node.reply_to(items).to_rows()[0]
}

#[test]
fn a_waiting_room_pauses_while_its_users_cannot_hold() {
    let (mut node, user) = (TestNode::new(), UserId(7));
    node.put(1, 10, TERMS);
    let mut change = open_drop(&[1]);
    change.terms.room = Some(RoomTerms { wave_ms: 500, ticket_ms: 5000, ..RoomTerms::default() });
    let name = node.put_drop("drop", &change);
    let join = [JoinLineItem::new(name, user, 0)];
    let place = signed_reply(&mut node, RequestItems::JoinLine(&join)).place();
    let claim = |node: &mut TestNode| {
        node.run_for_ms(1100);
        let items = [ClaimItem::new(name, user, 1, place)];
        signed_reply(node, RequestItems::ClaimTicket(&items))
    };
    claim(&mut node);
    assert_eq!(status(claim(&mut node).answer), Status::Done);

    node.published.set_write_level(WriteLevel::ExistingReservations);
    node.run_for_ms(1100);
    assert_eq!(node.replica.ledger().line(name).unwrap().phase, LinePhase::Paused);
    let paused_at = node.last_index();
    node.run_for_ms(5000);
    assert_eq!(node.last_index(), paused_at, "a paused room needs no time entries");
    // Other requests move ledger time on.
    for id in 100..120 {
        node.run_for_ms(500);
        node.cancel(id);
    }

    node.published.set_write_level(WriteLevel::AllRequests);
    let ticket = claim(&mut node).ticket();
    let line = cart(1, 1, user.0, 1).with_ticket(ticket);
    assert_eq!(status(node.hold_all(&[line])[0]), Status::Reserved);
}

#[test]
fn operators_can_free_space_when_nothing_else_is_written() {
    let mut node = TestNode::new();
    node.put(1, 10, TERMS);
    let reference = node.hold_to_pay(1, 1, 1, 1);
    node.published.set_write_level(WriteLevel::GroupCommands);
    assert_eq!(status(node.settle(reference, "1")), Status::Busy);
    assert_eq!(run_group_commands(&mut node), [Status::Done; 3]);
}

#[test]
fn a_node_that_starts_on_a_full_disk_still_reads() {
    let mut node = TestNode::new();
    node.put(1, 10, TERMS);
    let mut node = TestNode::recover(node.disk, START_MS + 8 * 3_600_000);
    node.published.set_write_level(WriteLevel::ReadOnly);
    node.run_with_synchronised_clock();
    assert_eq!(status(node.product(1).answer), Status::Done);
    assert_eq!(status(node.hold(1, 1, 1, 1)), Status::Busy);
}
