//! A leader writes only what all members know. Here one member, or a client, still runs release
//! 0.1.3.

use sluice_core::formats::Formats;
use sluice_core::replica::peer::{Envelope, PeerHello, PeerMessage};
use sluice_core::session::RequestItems;
use sluice_protocol::basket::ReturnItem;
use sluice_protocol::cart::{CartStamp, attempt_id};
use sluice_protocol::payment::PurchaseReturnItem;
use sluice_protocol::request::ReservationIdItem;
use sluice_protocol::sale::{PutSaleItem, SaleChange, SaleName};
use sluice_protocol::text::TextFields;
use sluice_protocol::{Answer, ReservationId, Status};

use crate::support::carts::{CartLine, cart, order_id, reference};
use crate::support::cluster::TestCluster;
use crate::support::{TERMS, TestDisk, TestNode, status};

/// Node 3 has said that it reads format 6, and is down. Returns the cluster and its leader.
fn mixed_cluster() -> (TestCluster, u64) {
    let mut cluster = TestCluster::new(3, u64::MAX);
    let from = cluster.node(3).identity;
    cluster.kill(3);
    let formats = Formats { entries: 6, snapshots: 6, ..Formats::NEWEST };
    for to in [1, 2] {
        let body = PeerMessage::Hello(PeerHello { formats, term: 0, last_index: 0 });
        cluster.node(to).replica.receive(Envelope { format: 1, from, to, body }).unwrap();
    }
    cluster.put(1, 10);
    let leader = cluster.leader();
    (cluster, leader)
}

fn upgrade_last_node(cluster: &mut TestCluster) {
    cluster.start(3, 103, TestDisk { boots: 1, ..TestDisk::default() });
    // An idle leader writes an entry once a second.
    cluster.pass_ticks(60);
}

#[test]
fn carts_are_sold_during_an_upgrade_and_a_newer_return_waits_for_its_end() {
    let (mut cluster, leader) = mixed_cluster();
    let reference = reference(1, cluster.hold(leader, 1));
    let settle = cluster.node(leader).send_settles(&[(reference, "payment")]);
    cluster.run_until_idle();
    assert_eq!(status(cluster.node(leader).answers(settle)[0]), Status::Confirmed);

    let line = ReturnItem::new(ReservationId(9), order_id(1), None);
    let items = [PurchaseReturnItem::new(line, reference).naming_payment(true)];
    let texts = [TextFields { note: b"payment", ..TextFields::NONE }];
    let give_back = |cluster: &mut TestCluster| {
        let frame = cluster.node(leader).send_named(RequestItems::ReturnPurchase(&items), &texts);
        cluster.run_until_idle();
        let node = cluster.node(leader);
        (node.answers(frame)[0].needs_upgrade(), node.free(1), node.tokens(1))
    };
    assert_eq!(give_back(&mut cluster), (true, 9, 9));
    upgrade_last_node(&mut cluster);
    assert_eq!(give_back(&mut cluster), (false, 10, 10));
    cluster.assert_replicas_equal();
}

#[test]
fn the_log_ignores_the_tag_of_a_cart_until_all_members_know_tags() {
    let (mut cluster, leader) = mixed_cluster();
    let hold = |cluster: &mut TestCluster, units| {
        status(cluster.hold_all(leader, &[cart(1, 1, 7, units).with_tag(0).retried()])[0])
    };
    assert_eq!([1, 2].map(|units| hold(&mut cluster, units)), [Status::Reserved; 2]);
    upgrade_last_node(&mut cluster);
    assert_eq!(hold(&mut cluster, 3), Status::IdConflict);
    cluster.assert_replicas_equal();
}

#[test]
fn a_client_can_give_up_the_attempt_of_a_hold_and_no_other_id() {
    let mut node = TestNode::new();
    node.put(1, 1, TERMS);
    let items = [order_id(1), attempt_id(5)].map(ReservationIdItem::new);
    let answers = node.request(RequestItems::GiveUpAttempt(&items));
    assert_eq!((answers[0], status(answers[1])), (Answer::retired_request(), Status::Tombstone));
    let attempt = |number| [CartLine { stamp: CartStamp::Attempt(number), ..cart(1, 1, 7, 1) }];
    let late = node.hold_all(&attempt(5))[0];
    assert_eq!((node.free(1), node.tokens(1)), (1, 1), "{late:?}");
    assert_eq!(status(node.hold_all(&attempt(6))[0]), Status::Reserved);
}

#[test]
fn a_put_of_an_older_client_creates_no_sale() {
    let mut node = TestNode::new();
    let put = PutSaleItem::new(SaleName::new("launch").unwrap(), SaleChange::default());
    assert_eq!(status(node.request(RequestItems::PutSale(&put))[0]), Status::UnknownSale);
    assert!(node.replica.ledger().sale_named(put.name).is_none());
}
