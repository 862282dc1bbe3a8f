//! Tests the HTTP ports of a cluster: each node serves each request, and a consumer misses no event
//! when it changes its node or when the leader fails. A line keeps its places and its tickets. The
//! console of a follower reaches the leader.

use sluice_access::role::Role;
use sluice_client::new_reservation_id;
use sluice_testkit::harness::{ClusterHarness, run, seed};
use sluice_testkit::http_client::{HttpClient, ack_request, sequences};
use sluice_testkit::ports::call::{Call, cancel, claim, hold_cart, join, restock, show_line};
use sluice_testkit::ports::{FramePort, HttpPort, Port, RedisPort, Reply};
use sluice_testkit::resp_client::RespClient;
use sluice_testkit::shop_frame::ShopFrame;
use sluice_testkit::until;

use crate::sales::{apply, expect};

fn http_of(harness: &ClusterHarness, id: u64) -> HttpClient {
    let process = harness.cluster.node(id).process().unwrap();
    HttpClient::new(process.port_address("http").parse().unwrap())
}

#[test]
fn buyers_and_a_consumer_continue_on_other_nodes_after_a_fail_over() {
    run(async {
        let mut harness = ClusterHarness::start(seed(), &["--adapter-deadline", "30s"]).await;
        let leader = harness.leader().await;
        let [old, first, second] = [0, 1, 2].map(|n| http_of(&harness, (leader - 1 + n) % 3 + 1));
        first.done(r#"PUT /v1/products/7 {"stock":"5"}"#);
        second.done(r#"PUT /v1/groups/orders {"session_timeout_ms":600000}"#);
        let hold = r#"PUT /v1/carts/A {"user":"1","items":[{"product":"7","quantity":2}]}"#;
        let reference = old.expect(hold, 200, "reserved")["reference"].take();
        let batch = old.done("POST /v1/groups/orders/members/1/poll?limit=1");
        assert_eq!(sequences(&batch), [1]);
        let mut stream = first.events("/v1/groups/orders/members/1/events");
        assert_eq!(sequences(&stream.next_batch()), [1, 2, 3]);

        harness.kill(leader);
        let again = first.expect(hold, 200, "reserved");
        assert_eq!([&again["repeated"], &again["reference"]], [&true.into(), &reference]);
        let payment = format!(r#"{{"reference":{reference},"payment":"pay-1"}}"#);
        second.expect(&format!("POST /v1/payments/settle {payment}"), 200, "sold");
        assert_eq!(sequences(&stream.next_batch()), [4]);
        drop(stream);

        // The receipt comes from the node that was killed. The stream has acknowledged nothing.
        second.done(&ack_request(&batch));
        let rest = second.done("POST /v1/groups/orders/members/1/poll");
        assert_eq!(sequences(&rest), [2, 3, 4]);
        first.done(&ack_request(&rest));
        assert_eq!(second.done("GET /v1/groups/orders")["cursor"], "4");
        assert_eq!(first.done("GET /v1/products/7")["free"], "3");
    });
}

#[test]
fn a_follower_passes_a_frame_on_and_keeps_its_holds_over_a_fail_over() {
    run(async {
        let mut harness = ClusterHarness::start(seed(), &["--adapter-deadline", "30s"]).await;
        let leader = harness.leader().await;
        let http = http_of(&harness, leader % 3 + 1);
        http.done(r#"PUT /v1/products/AIR {"stock":"100"}"#);
        let follower = FramePort { address: http.address, is_direct: true };
        let mut frame = ShopFrame::default();
        (0..256).for_each(|nth| frame.hold(&format!("c{nth}"), "ada", &[("AIR", 1)], &[]));
        let references = || {
            let answers = follower.answers(&frame);
            let (held, refused): (Vec<_>, _) = answers.iter().partition(|it| it["code"].is_null());
            assert!(refused.iter().all(|it| it["code"] == "insufficient"), "{refused:?}");
            held.iter().map(|it| it["reference"].as_str().unwrap().to_owned()).collect::<Vec<_>>()
        };
        let held = references();
        assert_eq!(held.len(), 100);
        harness.kill(leader);
        assert_eq!(references(), held);

        let mut payments = ShopFrame::default();
        held.iter().for_each(|reference| payments.settle(reference, reference, &[]));
        assert!(follower.answers(&payments).iter().all(|it| it["status"] == "sold"));
        assert_eq!(http.done("GET /v1/products/AIR")["sold"], "100");
    });
}

/// The members of a line's state that a fail-over must not change.
fn lasting_state(state: &Reply) -> Vec<&str> {
    let names = "line_id commitment root seed start_ms early_joins late_joins tickets issued tiers";
    names.split(' ').map(|name| &state[name]).collect()
}

/// Creates a drop without a start, with one product and a waiting room.
fn plan_drop(harness: &ClusterHarness, name: &str, product: &str, stock: u64) {
    let text = format!(
        "drop = '{name}'\nproducts.{product} = {{ stock = {stock}, hold = '1h' }}
        waiting_room = {{ rate = '20/s', wave = '500ms', ticket_time = '1h' }}"
    );
    apply(&harness.url, None, &text);
}

/// Joins a line. Returns the reply, and the claim of two units with this place.
fn joined(port: &mut dyn Port, sale: &str, user: &str) -> (Reply, Call) {
    let reply = port.succeeds(&join(sale, user), "joined");
    let claim = claim(sale, user, &reply["place"]).with("quantity", 2);
    (reply, claim)
}

#[test]
fn a_line_keeps_its_places_and_tickets_when_the_leader_is_killed() {
    run(async {
        let mut harness = ClusterHarness::start(seed(), &["--adapter-deadline", "30s"]).await;
        let leader = harness.leader().await;
        let ids = [0, 1, 2].map(|n| (leader - 1 + n) % 3 + 1);
        let [old, first, _] = ids.map(|id| http_of(&harness, id));
        let redis =
            harness.cluster.node(ids[2]).process().unwrap().port_address("redis").to_owned();

        // In `taken`, user 1 has the ticket for the only unit, and a late user waits. In `empty`,
        // the whole early crowd waits for a restock.
        plan_drop(&harness, "taken", "7", 1);
        plan_drop(&harness, "empty", "8", 0);
        let mut port = HttpPort::new(&old);
        let (_, winner) = joined(&mut port, "taken", "1");
        let users = Vec::from_iter((10..30).map(|user| user.to_string()));
        let crowd = Vec::from_iter(users.iter().map(|user| joined(&mut port, "empty", user).1));
        expect(&harness, "drop start taken --yes", (0, "started"));
        expect(&harness, "drop start empty --yes", (0, "started"));
        let admitted = port.wait_for_ticket(&winner);
        let (late_join, late) = joined(&mut port, "taken", "2");
        let before = [
            port.wait_for(&show_line("taken"), "done phase=all_taken late_joins=1"),
            port.wait_for(&show_line("empty"), "done phase=no_stock"),
        ];
        let places_ahead = |port: &mut dyn Port| -> Vec<_> {
            crowd.iter().map(|claim| port.send(claim).number("ahead")).collect()
        };
        let ahead = places_ahead(&mut port);
        assert!(ahead.iter().min() < ahead.iter().max(), "{ahead:?}");

        // The caches of the other nodes are still empty, so all states come from the new leader.
        harness.kill(leader);
        let mut http = HttpPort::new(&first);
        let mut redis = RedisPort::new(RespClient::connect(redis).unwrap());
        let after = [http.send(&show_line("taken")), redis.send(&show_line("empty"))];
        assert_eq!(after.each_ref().map(lasting_state), before.each_ref().map(lasting_state));
        assert_eq!(places_ahead(&mut redis), ahead);
        http.succeeds(&late, "queueing stage=not_called ahead=0");
        assert!(http.send(&join("taken", "3")).number("position") > late_join.number("position"));
        http.succeeds(&winner, "admitted");

        // The ticket of the old leader holds once, and both lines continue.
        let hold = |cart, product, user, admitted: &Reply| {
            hold_cart(cart, user, &[(product, 1)]).with("ticket", &admitted["ticket"])
        };
        http.succeeds(&hold("A", "7", "1", &admitted), "reserved");
        http.succeeds(&cancel("A#1"), "cancelled");
        http.fails(&hold("B", "7", "1", &admitted), "bad_ticket fault=not_admitted");
        let next = http.wait_for_ticket(&late);
        http.succeeds(&hold("C", "7", "2", &next), "reserved");
        http.succeeds(&restock(&new_reservation_id().to_string(), "8", 1), "done");
        let nearest = (0..crowd.len()).min_by_key(|at| ahead[*at]).unwrap();
        let next = redis.wait_for_ticket(&crowd[nearest]);
        redis.succeeds(&hold("D", "8", &users[nearest], &next), "reserved");
    });
}

#[test]
fn the_console_of_a_follower_shows_the_leader_and_logs_the_account_of_a_change() {
    run(async {
        let flags = ["--adapter-deadline", "30s", "--ops-request-timeout", "1m"];
        let (mut harness, security) = ClusterHarness::start_secured(seed(), &flags).await;
        let leader = harness.leader().await;
        let follower = 1 + leader % 3;
        let address = harness.cluster.node(follower).process().unwrap().ops_address();
        let mut ops = HttpClient::new(address.parse().unwrap());
        ops.tls = Some(security.client_tls.clone());
        let with_role =
            |role| ops.with("Authorization", &format!("Bearer {}", security.token(role)));
        let shown_leader = || {
            let answer = with_role(Role::Observe).send_unchecked("GET /dashboard/figures").json;
            let node = &answer["figures"]["stats"]["node"];
            (answer["leader_error"].is_null() && node["role"] == "leader")
                .then(|| node["node"].clone())
        };
        until("the figures of the leader", async || {
            harness.transfer_leadership(leader).await;
            shown_leader().is_some_and(|node| node == leader)
        })
        .await;

        let change = r#"{"action":"ban","customer":"7","reason":0,"until_ms":0}"#;
        let ban =
            with_role(Role::Operate).send_unchecked(&format!("POST /console/api/help {change}"));
        assert_eq!(ban.status, 200, "{ban:?}");
        assert!(harness.client().await.ban_of(7).await.unwrap().is_some());
        until("the audit message", async || {
            let parts = ["sluice::audit", "account=operate", "Ban {", "status=done"];
            harness.node_log(follower).lines().any(|line| parts.iter().all(|p| line.contains(p)))
        })
        .await;

        harness.kill(leader);
        until("the next leader", async || shown_leader().is_some_and(|node| node != leader)).await;
    });
}
