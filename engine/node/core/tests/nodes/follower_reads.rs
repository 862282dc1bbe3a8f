//! Tests reads on nodes that are not the leader. They must be as fresh as reads on the leader.
//! Waiting reads share one ReadIndex request. Lost requests are retried, and late responses are
//! ignored.

use sluice_core::replica::membership::MembershipChange;
use sluice_core::replica::peer::{Envelope, PeerMessage};
use sluice_core::request::ReplicaOperation;
use sluice_core::session::RequestItems;
use sluice_protocol::request::{
    ListProductsItem, ProductIdItem, ProductTerms, PutProductItem, ReservationIdItem,
};
use sluice_protocol::response::{ProductReply, ProductView, ReservationReply};
use sluice_protocol::{ProductId, ReservationState, Status};

use crate::support::carts::{cart, order_id};
use crate::support::cluster::TestCluster;
use crate::support::{TERMS, TestDisk};

/// Starts three nodes with a product of 100 units. Returns the cluster, the leader and one
/// follower.
fn new_cluster() -> (TestCluster, u64, u64) {
    let mut cluster = TestCluster::new(3, u64::MAX);
    cluster.put(1, 100);
    let leader = cluster.leader();
    cluster.assert_replicas_equal();
    cluster.read_index_messages.clear();
    (cluster, leader, if leader == 3 { 2 } else { 3 })
}

/// Sends a query of the product and does not wait for the answer.
fn send_read(cluster: &mut TestCluster, node: u64) -> u64 {
    cluster.node(node).send(RequestItems::QueryProduct(&[ProductIdItem::new(ProductId(1))]))
}

/// The free units of the product, or the status if the query failed. `None` if there is no answer
/// yet.
fn read_result(cluster: &mut TestCluster, node: u64, read: u64) -> Option<Result<u64, Status>> {
    let reply: ProductReply = cluster.node(node).reply(read)?.to_rows()[0];
    let status = reply.answer.status().unwrap();
    Some(if status == Status::Done {
        Ok(ProductView::from(reply.record).free)
    } else {
        Err(status)
    })
}

fn read_free(cluster: &mut TestCluster, node: u64) -> Option<Result<u64, Status>> {
    let read = send_read(cluster, node);
    cluster.run_until_idle();
    read_result(cluster, node, read)
}

/// The number of ReadIndex requests that were sent between nodes.
fn read_index_request_count(cluster: &TestCluster) -> usize {
    cluster
        .read_index_messages
        .iter()
        .filter(|message| matches!(message.body, PeerMessage::ReadIndexRequest { .. }))
        .count()
}

#[test]
fn every_member_answers_what_was_committed_before_it_was_asked() {
    let (mut cluster, leader, follower) = new_cluster();
    cluster.start(4, 104, TestDisk::default());
    cluster
        .change_membership(1, MembershipChange::AddLearner { node: 4, incarnation: 104 })
        .unwrap();
    cluster.pass_ticks(20);
    for id in 1..=20 {
        assert_eq!(cluster.hold(leader, id).status(), Some(Status::Reserved));
        for node in [follower, 4, leader] {
            assert_eq!(read_free(&mut cluster, node), Some(Ok(100 - id)), "node {node}");
        }
    }
    // Other kinds of queries must work too.
    let read = [ReservationIdItem::new(order_id(20))];
    let sent = cluster.node(follower).send(RequestItems::QueryReservation(&read));
    cluster.run_until_idle();
    let reply: ReservationReply = cluster.node(follower).reply(sent).unwrap().to_rows()[0];
    assert_eq!(reply.answer.state(), ReservationState::Held);
    let page = ListProductsItem::new(ProductId(0), 10);
    let sent = cluster.node(follower).send(RequestItems::ListProducts(&page));
    cluster.run_until_idle();
    assert_eq!(cluster.node(follower).reply(sent).unwrap().to_rows::<ProductReply>().len(), 1);
    assert_eq!(cluster.node(4).replica.status().follower_reads.answered, 20);
    assert_eq!(cluster.hold(follower, 99).status(), Some(Status::NotLeader));
}

#[test]
fn waiting_reads_share_one_read_index_request() {
    let (mut cluster, _, follower) = new_cluster();
    let first: Vec<u64> = (0..10).map(|_| send_read(&mut cluster, follower)).collect();
    cluster.node(follower).drive();
    // The first ReadIndex request has been sent, so later queries need another one.
    let later: Vec<u64> = (0..10).map(|_| send_read(&mut cluster, follower)).collect();
    cluster.run_until_idle();
    assert_eq!(read_index_request_count(&cluster), 2);
    for read in first.into_iter().chain(later) {
        assert_eq!(read_result(&mut cluster, follower, read), Some(Ok(100)));
    }
    assert!(cluster.node(follower).replica.is_idle());
}

#[test]
fn a_read_waits_until_its_read_index_is_applied() {
    let (mut cluster, leader, follower) = new_cluster();
    cluster.stalled_disks.insert(follower);
    assert_eq!(cluster.hold(leader, 1).status(), Some(Status::Reserved));
    let read = send_read(&mut cluster, follower);
    cluster.run_until_idle();
    assert_eq!(read_index_request_count(&cluster), 1);
    assert!(
        matches!(
            cluster.read_index_messages.last().unwrap().body,
            PeerMessage::ReadIndexResponse { .. }
        ),
        "the leader has not answered"
    );
    assert_eq!(
        (read_result(&mut cluster, follower, read), cluster.node(follower).free(1)),
        (None, 100)
    );
    cluster.stalled_disks.clear();
    cluster.run_until_idle();
    assert_eq!(read_result(&mut cluster, follower, read), Some(Ok(99)));
}

#[test]
fn a_lost_read_index_request_is_retried_under_a_new_id_and_a_late_response_is_ignored() {
    let (mut cluster, leader, follower) = new_cluster();
    cluster.drops_read_indexes = true;
    let read = send_read(&mut cluster, follower);
    cluster.run_until_idle();
    assert_eq!(read_result(&mut cluster, follower, read), None);
    let sent = cluster
        .read_index_messages
        .iter()
        .find(|message| matches!(message.body, PeerMessage::ReadIndexRequest { .. }))
        .cloned();
    let PeerMessage::ReadIndexRequest { request_id: first } = sent.unwrap().body else {
        unreachable!()
    };
    // The follower retries after ten ticks without a response.
    cluster.pass_ticks(10);
    let PeerMessage::ReadIndexRequest { request_id } =
        cluster.read_index_messages.last().unwrap().body
    else {
        panic!("expected a second ReadIndex request")
    };
    assert!(request_id > first);
    let (from, own) = (cluster.node(leader).identity, cluster.node(follower).identity);
    let respond = |cluster: &mut TestCluster, nonce: u64, request_id: u64| {
        let body = PeerMessage::ReadIndexResponse { nonce, request_id, index: 1 };
        cluster
            .node(follower)
            .replica
            .receive(Envelope { format: 1, from, to: follower, body })
            .unwrap();
        cluster.node(follower).drive();
        read_result(cluster, follower, read)
    };
    assert_eq!(
        respond(&mut cluster, own.nonce, first),
        None,
        "a response to the first request must be ignored"
    );
    assert_eq!(
        respond(&mut cluster, own.nonce + 1, request_id),
        None,
        "a response to an earlier process must be ignored"
    );
    assert_eq!(respond(&mut cluster, own.nonce, request_id), Some(Ok(100)));
    assert_eq!(cluster.node(follower).replica.status().follower_reads.retried, 1);
}

#[test]
fn a_node_that_is_cut_off_answers_nothing_and_gives_up() {
    let (mut cluster, _, follower) = new_cluster();
    cluster.isolated.insert(follower);
    let read = send_read(&mut cluster, follower);
    cluster.pass_ticks(20);
    // The follower no longer knows a leader. The first read still waits until its timeout, but a
    // new read is answered with `NotLeader` at once.
    assert_eq!(read_result(&mut cluster, follower, read), None);
    assert_eq!(read_free(&mut cluster, follower), Some(Err(Status::NotLeader)));
    cluster.pass_ticks(60);
    assert_eq!(read_result(&mut cluster, follower, read), Some(Err(Status::NotLeader)));
    assert!(cluster.node(follower).replica.is_idle());
    cluster.isolated.clear();
    cluster.leader();
    cluster.pass_ticks(5);
    assert_eq!(read_free(&mut cluster, follower), Some(Ok(100)));
}

#[test]
fn a_leader_that_does_not_answer_makes_a_read_busy() {
    let (mut cluster, _, follower) = new_cluster();
    cluster.drops_read_indexes = true;
    let read = send_read(&mut cluster, follower);
    cluster.pass_ticks(80);
    assert_eq!(read_result(&mut cluster, follower, read), Some(Err(Status::Busy)));
    assert!(cluster.node(follower).replica.is_idle());
}

#[test]
fn read_index_requests_follow_a_leader_change() {
    let (mut cluster, old, follower) = new_cluster();
    let new = (1..=3).find(|node| *node != old && *node != follower).unwrap();
    cluster.drops_read_indexes = true;
    let read = send_read(&mut cluster, follower);
    cluster.run_until_idle();
    cluster.node(old).replica.transfer_leadership(new).unwrap();
    cluster.pass_ticks(2);
    assert_eq!(cluster.leader(), new);
    assert_eq!(cluster.hold(new, 1).status(), Some(Status::Reserved));
    assert_eq!(cluster.node(follower).replica.status().follower_reads.redirected, 1);
    cluster.drops_read_indexes = false;
    cluster.pass_ticks(12);
    assert_eq!(read_result(&mut cluster, follower, read), Some(Ok(99)));
}

#[test]
fn reads_that_wait_on_the_old_leader_and_on_a_follower_survive_a_leader_change() {
    let (mut cluster, old, follower) = new_cluster();
    cluster.isolated.insert(old);
    let old_read = send_read(&mut cluster, old);
    let follower_read = send_read(&mut cluster, follower);
    cluster.node(follower).drive();
    // This request asks for 200 of 100 units. The isolated leader cannot refuse it, because a
    // refusal needs a confirmed ReadIndex.
    let refused = cluster.node(old).send_holds(&[cart(9, 1, 9, 200)]);
    cluster.run_until_idle();
    let leader = cluster.leader();
    assert_eq!(cluster.hold(leader, 8).status(), Some(Status::Reserved));
    assert_eq!(read_result(&mut cluster, old, old_read), None);
    assert_eq!(
        read_result(&mut cluster, follower, follower_read),
        Some(Ok(100)),
        "the query started before the hold and must not see it"
    );
    cluster.isolated.clear();
    cluster.pass_ticks(12);
    assert_eq!(read_result(&mut cluster, old, old_read), Some(Ok(99)));
    assert_eq!(cluster.node(old).answers(refused)[0].status(), Some(Status::NotLeader));
}

#[test]
fn the_leader_does_not_reuse_an_earlier_read_index_for_a_follower_read() {
    let (mut cluster, leader, follower) = new_cluster();
    // The leader has started a ReadIndex for its own query. No other node has received it yet.
    let own = send_read(&mut cluster, leader);
    cluster.node(leader).drive();
    let started = cluster.node(leader).read_indexes.last().unwrap().last_started;
    let delayed = std::mem::take(&mut cluster.node(leader).messages);
    let read = send_read(&mut cluster, follower);
    cluster.node(follower).drive();
    let requests = std::mem::take(&mut cluster.node(follower).messages);
    requests.into_iter().for_each(|request| cluster.node(leader).replica.receive(request).unwrap());
    cluster.node(leader).drive();
    assert_eq!(
        cluster.node(leader).read_indexes.last().unwrap().last_started,
        started + 1,
        "the leader must start another ReadIndex"
    );
    cluster.node(leader).messages.splice(0..0, delayed);
    cluster.run_until_idle();
    assert_eq!(read_result(&mut cluster, leader, own), Some(Ok(100)));
    assert_eq!(read_result(&mut cluster, follower, read), Some(Ok(100)));
    assert_eq!(cluster.node(leader).replica.status().follower_reads.served_to_followers, 1);
}

#[test]
fn a_ledger_check_at_a_deposed_leader_is_answered_not_leader() {
    let (mut cluster, leader, follower) = new_cluster();
    let terms = ProductTerms { per_user_limit: 2, ..TERMS };
    let put = [PutProductItem::new(ProductId(1), Some(100), terms)];
    assert_eq!(
        cluster.request(leader, RequestItems::PutProduct(&put)).status(),
        Some(Status::Done)
    );
    assert_eq!(cluster.hold(leader, 7).status(), Some(Status::Reserved));
    // The user may have reached the limit, so the frontend passes the request to the replica for a
    // check against the ledger. The test holds the request back until the leadership has changed.
    let items = [cart(8, 1, 7, 1)];
    let sent = cluster.node(leader).send_holds(&items);
    let outgoing: Vec<_> = cluster.node(leader).frontend.drain_outgoing().collect();
    assert_eq!(outgoing.len(), 1);
    assert!(matches!(outgoing[0].operation, ReplicaOperation::CheckThenPropose(_)));
    cluster.node(leader).replica.transfer_leadership(follower).unwrap();
    cluster.pass_ticks(20);
    assert_eq!(cluster.leader(), follower);
    outgoing.into_iter().for_each(|request| cluster.node(leader).replica.submit(request));
    cluster.run_until_idle();
    let answers = cluster.node(leader).answers(sent);
    assert_eq!(answers[0].status(), Some(Status::NotLeader));
}
