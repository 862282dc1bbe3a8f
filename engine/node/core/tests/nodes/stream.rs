//! Tests the path of an event from its log entry to the consumer, without threads, sockets or
//! files.
//!
//! `stream/event_files.rs` has the tests of events that are no longer in memory.

mod event_files;
mod pools;

use sluice_core::request::ReplyItems;
use sluice_core::session::RequestItems;
use sluice_protocol::consumer_request::{
    AckItem, DeadLetterItem, FetchItem, MemberItem, NakItem, QueryStreamItem,
};
use sluice_protocol::consumer_response::{DeliveryHeader, GroupReply, MemberReply};
use sluice_protocol::event::{EventKind, EventRecord, partition_of};
use sluice_protocol::group::{
    GroupName, GroupNameItem, GroupSettings, JoinOrSeekItem, PutGroupItem,
};
use sluice_protocol::{Answer, ProductId, Status};

use crate::support::carts::{CARTS_PER_FRAME, cart, crowd, order_id};
use crate::support::cluster::TestCluster;
use crate::support::{TERMS, TestNode, status};

const ORDERS: &str = "orders";

/// A member of a consumer group, with the state that a client stores.
#[derive(Clone, Copy, Debug)]
struct TestMember {
    member_item: MemberItem,
    epoch: u64,
    partitions: u64,
    scanned_upto: u64,
    last_redrive: u64,
}

fn group_name() -> GroupName {
    GroupName::new(ORDERS).expect("the group name is valid")
}

fn put_group(node: &mut TestNode, settings: &GroupSettings) -> Answer {
    let item = PutGroupItem::new(group_name(), 0, settings);
    node.request(RequestItems::PutGroup(&item))[0]
}

fn join(node: &mut TestNode, member: u64) -> TestMember {
    let item = JoinOrSeekItem::new(group_name(), member);
    let [group, epoch, partitions] = node.request(RequestItems::Join(&item))[0].numbers();
    let member_item = MemberItem::new(group as u32, member);
    TestMember { member_item, epoch, partitions, scanned_upto: 0, last_redrive: 0 }
}

impl TestMember {
    fn item(&self) -> FetchItem {
        FetchItem::new(self.member_item, self.epoch)
            .starting_after(self.scanned_upto, self.last_redrive)
    }

    /// Fetches the events that are available now.
    fn fetch(&mut self, node: &mut TestNode) -> (DeliveryHeader, Vec<u64>) {
        let frame = node.send(RequestItems::Fetch(&self.item()));
        node.run_until_idle();
        let (header, events) =
            delivery(node, frame).expect("a fetch without a timeout is answered at once");
        self.apply_delivery(&header);
        (header, events.iter().map(EventRecord::sequence).collect())
    }

    fn apply_delivery(&mut self, header: &DeliveryHeader) {
        if header.answer.status() == Some(Status::Done) {
            let [upto, ..] = header.answer.numbers();
            (self.scanned_upto, self.last_redrive) = (upto, header.last_redrive());
        }
        (self.epoch, self.partitions) = (header.epoch(), header.partitions());
    }

    fn ack(&self, node: &mut TestNode, upto: u64) -> Answer {
        let item = AckItem::new(self.member_item, self.epoch, self.partitions, upto);
        node.request(RequestItems::Ack(&[item]))[0]
    }
}

fn delivery(node: &mut TestNode, frame: u64) -> Option<(DeliveryHeader, Vec<EventRecord>)> {
    match node.reply(frame)? {
        ReplyItems::Delivery(header, events, _) => Some((header, events)),
        refusal => Some((refusal.to_rows()[0], Vec::new())),
    }
}

/// Returns a node with a product and a group, and the sequence of the last event.
fn node_with_group() -> (TestNode, u64) {
    let mut node = TestNode::new();
    node.put(1, 1_000, TERMS);
    put_group(&mut node, &GroupSettings::default());
    let last = node.replica.ledger().sequence();
    (node, last)
}

#[test]
fn every_change_is_delivered_once_and_in_order() {
    let (mut node, before) = node_with_group();
    let mut member = join(&mut node, 7);
    assert_eq!(member.partitions, u64::MAX);
    let reference = node.hold_to_pay(0xa1, 1, 5, 2);
    node.settle(reference, "payment");
    node.hold(0xa2, 1, 6, 1);
    node.release(0xa2, 6);
    let frame = node.send(RequestItems::Fetch(&member.item()));
    node.run_until_idle();
    let (header, events) = delivery(&mut node, frame).expect("events are available");
    let views: Vec<_> =
        events.iter().map(|event| event.event().expect("the event is intact")).collect();
    assert_eq!(
        views.iter().map(|view| view.sequence).collect::<Vec<_>>(),
        (1..=before + 4).collect::<Vec<_>>()
    );
    let kinds: Vec<_> =
        views[before as usize..].iter().map(|view| (view.kind, view.id, view.user.0)).collect();
    let expected = [
        (EventKind::Reserved, order_id(0xa1), 5),
        (EventKind::Confirmed, order_id(0xa1), 5),
        (EventKind::Reserved, order_id(0xa2), 6),
        (EventKind::Cancelled, order_id(0xa2), 6),
    ];
    assert_eq!(kinds, expected);
    member.apply_delivery(&header);
    assert_eq!(
        member.fetch(&mut node).1,
        [] as [u64; 0],
        "a member that reports its position must not get an event twice"
    );
    member.scanned_upto = 0;
    assert_eq!(
        member.fetch(&mut node).1.len() as u64,
        before + 4,
        "a member that lost its position must get all events again"
    );
    assert_eq!(status(member.ack(&mut node, before + 2)), Status::Done);
    member.scanned_upto = 0;
    assert_eq!(
        member.fetch(&mut node).1,
        [before + 3, before + 4],
        "acknowledged events must not be delivered again"
    );
}

#[test]
fn a_fetch_waits_for_events_until_its_timeout() {
    let (mut node, last) = node_with_group();
    let mut member = join(&mut node, 7);
    member.fetch(&mut node);
    let frame = node.send(RequestItems::Fetch(&member.item().with_wait_ms(500)));
    node.run_until_idle();
    assert!(node.reply(frame).is_none() && node.frontend.needs_recheck());
    node.hold(0xa1, 1, 5, 2);
    let (header, events) = delivery(&mut node, frame).expect("a new event has arrived");
    assert_eq!(events[0].sequence(), last + 1);
    member.apply_delivery(&header);
    let frame = node.send(RequestItems::Fetch(&member.item().with_wait_ms(500)));
    node.pass_ms(499);
    node.frontend.expire(node.now);
    node.drive();
    assert!(node.reply(frame).is_none());
    node.pass_ms(1);
    node.frontend.expire(node.now);
    node.drive();
    let (header, events) = delivery(&mut node, frame).expect("the timeout has passed");
    assert_eq!((header.answer.numbers()[0], events.len()), (last + 1, 0));
    assert!(node.frontend.is_idle());
}

#[test]
fn an_event_is_not_seen_before_it_is_durable() {
    let (mut node, _) = node_with_group();
    let mut member = join(&mut node, 7);
    member.fetch(&mut node);
    let fetch = node.send(RequestItems::Fetch(&member.item().with_wait_ms(500)));
    node.send_holds(&[cart(1, 1, 1, 1)]);
    node.drive();
    assert!(node.reply(fetch).is_none());
    node.sync();
    node.drive();
    assert!(node.reply(fetch).is_some());
}

#[test]
fn two_members_share_the_partitions_and_each_product_has_one_member() {
    let (mut node, _) = node_with_group();
    for product in 2..=40 {
        node.put(product, 10, TERMS);
    }
    let mut first = join(&mut node, 7);
    first.fetch(&mut node);
    let frame = node.send(RequestItems::Fetch(&first.item().with_wait_ms(5_000)));
    let mut second = join(&mut node, 8);
    let (header, events) =
        delivery(&mut node, frame).expect("a waiting fetch returns at once when the epoch changes");
    assert_eq!((header.epoch(), events.len()), (second.epoch, 0));
    first.apply_delivery(&header);
    assert_eq!(
        (first.partitions & second.partitions, first.partitions | second.partitions),
        (0, u64::MAX)
    );
    assert_eq!(first.partitions.count_ones(), 32);
    first.scanned_upto = 0;
    let (first_events, second_events) = (first.fetch(&mut node).1, second.fetch(&mut node).1);
    let last = node.replica.ledger().sequence();
    let mut both = [first_events.clone(), second_events.clone()].concat();
    both.sort_unstable();
    assert_eq!(both, (1..=last).collect::<Vec<_>>());
    assert!(!first_events.is_empty() && !second_events.is_empty());
    // An acknowledgement from an earlier epoch does not count for partitions that now belong to the
    // other member.
    let stale = TestMember { epoch: 1, partitions: u64::MAX, ..first };
    assert_eq!(status(stale.ack(&mut node, last)), Status::NotMember);
    assert_eq!(second.fetch(&mut node).1, [] as [u64; 0]);
    second.scanned_upto = 0;
    assert_eq!(second.fetch(&mut node).1, second_events);
}

#[test]
fn a_silent_member_is_removed_and_an_active_one_stays() {
    let (mut node, _) = node_with_group();
    let settings = GroupSettings { session_timeout_ms: 1_000, ..GroupSettings::default() };
    put_group(&mut node, &settings);
    let mut active = join(&mut node, 7);
    let mut silent = join(&mut node, 8);
    for _ in 0..12 {
        node.pass_ms(200);
        active.fetch(&mut node);
        node.run_until_idle();
    }
    assert_eq!(active.fetch(&mut node).0.partitions(), u64::MAX);
    assert_eq!(status(silent.fetch(&mut node).0.answer), Status::NotMember);
    assert_eq!(silent.partitions, 0);
}

#[test]
fn a_gap_reports_the_first_retained_sequence() {
    let (mut node, last) = node_with_group();
    let mut member = join(&mut node, 7);
    node.hold(0xa1, 1, 5, 1);
    node.published.stream.recent.set_first_stored(last + 1);
    let (header, events) = member.fetch(&mut node);
    assert_eq!(
        (status(header.answer), header.answer.numbers()[0], events.len()),
        (Status::Gap, last + 1, 0)
    );
    member.scanned_upto = last;
    assert_eq!(member.fetch(&mut node).1, [last + 1]);
}

#[test]
fn a_dead_letter_is_skipped_until_it_is_redriven() {
    let (mut node, last) = node_with_group();
    put_group(&mut node, &GroupSettings { attempts_max: 2, ..GroupSettings::default() });
    let mut member = join(&mut node, 7);
    member.fetch(&mut node);
    member.ack(&mut node, last);
    node.hold(0xa1, 1, 5, 1);
    node.hold(0xa2, 1, 5, 1);
    for (attempt, expected) in [(0, Status::Done), (1, Status::Parked)] {
        member.scanned_upto = last;
        let frame = node.send(RequestItems::Fetch(&member.item()));
        let (_, events) = delivery(&mut node, frame).expect("both events are delivered");
        assert_eq!((events.len(), events[0].attempts()), (2, attempt));
        let nak = NakItem::new(member.member_item, member.epoch, events[0], 9);
        assert_eq!(status(node.request(RequestItems::Nak(&[nak]))[0]), expected);
    }
    member.scanned_upto = last;
    assert_eq!(member.fetch(&mut node).1, [last + 2], "the dead letter must be skipped");
    let item = DeadLetterItem::new(member.member_item.group_id(), last + 1);
    assert_eq!(status(node.request(RequestItems::Redrive(&[item]))[0]), Status::Done);
    let frame = node.send(RequestItems::Fetch(&member.item()));
    let (header, events) = delivery(&mut node, frame).expect("the redriven event is delivered");
    assert_eq!((events.len(), events[0].sequence(), events[0].is_redriven()), (1, last + 1, true));
    member.apply_delivery(&header);
    assert_eq!(
        member.fetch(&mut node).1,
        [] as [u64; 0],
        "a redriven event must be delivered once"
    );
    let ack = AckItem::new(member.member_item, member.epoch, 0, last + 1);
    assert_eq!(status(node.request(RequestItems::Ack(&[ack]))[0]), Status::Done);
    let page = DeadLetterItem::page(member.member_item.group_id(), 0, 10);
    assert!(node.reply_to(RequestItems::ListDeadLetters(&page)).is_empty());
}

#[test]
fn a_queue_position_counts_unacknowledged_events() {
    let mut node = TestNode::new();
    node.put(1, 100_000, TERMS);
    let last = node.replica.ledger().sequence();
    put_group(
        &mut node,
        &GroupSettings { kinds: EventKind::Reserved.bit(), ..GroupSettings::default() },
    );
    let member = join(&mut node, 7);
    let mut sequence = 0;
    for items in crowd(1..=20_000, 1).chunks(CARTS_PER_FRAME) {
        sequence = node.hold_all(items).last().expect("there are answers").sequence();
    }
    node.cancel(1);
    let queue_position_of = |node: &mut TestNode, sequence: u64| {
        let item =
            DeadLetterItem::queue_position(member.member_item.group_id(), sequence, ProductId(1));
        let [ahead, _, cursor] =
            node.request(RequestItems::QueryQueuePosition(&[item]))[0].numbers();
        (ahead, cursor)
    };
    assert_eq!(queue_position_of(&mut node, sequence), (19_999, 0));
    assert_eq!(
        queue_position_of(&mut node, sequence + 1),
        (20_000, 0),
        "cancellations must not count, because the group does not want them"
    );
    assert_eq!(queue_position_of(&mut node, last + 1), (0, 0));
    member.ack(&mut node, last + 5_000);
    assert_eq!(queue_position_of(&mut node, sequence), (14_999, last + 5_000));
    assert_eq!(
        queue_position_of(&mut node, last + 3),
        (0, last + 5_000),
        "an acknowledged event must not have events before it in the queue"
    );
    // Another partition that lags counts too.
    let other = (2..)
        .find(|product| partition_of(ProductId(*product)) != partition_of(ProductId(1)))
        .expect("a product in another partition exists");
    let ack = AckItem::new(
        member.member_item,
        member.epoch,
        1 << partition_of(ProductId(1)),
        last + 10_000,
    );
    node.put(other, 10, TERMS);
    assert_eq!(status(node.request(RequestItems::Ack(&[ack]))[0]), Status::Done);
    let (ahead, cursor) = queue_position_of(&mut node, sequence);
    assert_eq!(cursor, last + 10_000);
    assert!(ahead.abs_diff(9_999) < 50, "{ahead}: the estimate must be accurate to one page");
}

#[test]
fn a_stream_query_returns_the_range_and_the_sequence_of_a_time() {
    let (mut node, last) = node_with_group();
    node.pass_ms(1_000);
    node.hold(0xa1, 1, 5, 1);
    let now = node.replica.ledger().now_ms();
    let mut query = |time_ms: u64| {
        node.request(RequestItems::QueryStream(&QueryStreamItem::new(time_ms)))[0].numbers()
    };
    assert_eq!(query(0), [1, last + 1, 0]);
    assert_eq!(query(now), [1, last + 1, last + 1]);
    assert_eq!(query(now + 1), [1, last + 1, last + 2]);
}

#[test]
fn groups_and_members_can_be_read() {
    let (mut node, last) = node_with_group();
    let member = join(&mut node, 7);
    member.ack(&mut node, last);
    let groups: Vec<GroupReply> =
        node.reply_to(RequestItems::ListGroups(&GroupNameItem::new(GroupName::NONE))).to_rows();
    let view = sluice_protocol::consumer_response::GroupView::from(groups[0].record);
    assert_eq!((groups.len(), view.name, view.cursor, view.members), (1, group_name(), last, 1));
    let members: Vec<MemberReply> =
        node.reply_to(RequestItems::ListMembers(&GroupNameItem::new(group_name()))).to_rows();
    assert_eq!(
        (members[0].member_id(), members[0].partitions(), members[0].cursor()),
        (7, u64::MAX, last)
    );
    let unknown = GroupNameItem::new(GroupName::new("nobody").expect("the group name is valid"));
    let groups: Vec<GroupReply> = node.reply_to(RequestItems::ListGroups(&unknown)).to_rows();
    assert_eq!(status(groups[0].answer), Status::UnknownGroup);
    assert_eq!(groups[0], (groups[0].answer, None).into(), "the record of a refusal is zero");
}

#[test]
fn a_former_leader_reports_no_acknowledgement_rates() {
    let mut cluster = TestCluster::new(3, u64::MAX);
    cluster.put(1, 1_000);
    let old_leader = cluster.leader();
    let put = PutGroupItem::new(group_name(), 0, &GroupSettings::default());
    cluster.request(old_leader, RequestItems::PutGroup(&put));
    cluster.pass_ticks(5);
    let seek = JoinOrSeekItem::new(group_name(), 1);
    cluster.request(old_leader, RequestItems::SeekGroup(&seek));
    let ack_rate = |cluster: &mut TestCluster| {
        cluster.node(old_leader).published.stream.group_views()[0].ack_rate_milli
    };
    cluster.pass_ticks(20);
    assert!(ack_rate(&mut cluster) > 0);
    cluster.isolated.insert(old_leader);
    assert_ne!(cluster.leader(), old_leader);
    cluster.isolated.clear();
    cluster.pass_ticks(5);
    assert!(!cluster.node(old_leader).replica.is_gate_open());
    assert_eq!(ack_rate(&mut cluster), 0);
}
