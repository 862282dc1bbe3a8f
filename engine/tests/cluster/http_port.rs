//! Tests the HTTP ports of a cluster: each node serves each request, and a consumer misses no event
//! when it changes its node or when the leader fails.

#[allow(dead_code, reason = "these tests use a part of it")]
#[path = "../harness/http_client.rs"]
mod client;

use sluice_client::new_reservation_id;

use self::client::{HttpClient, ack_request, sequences};
use crate::harness::{ClusterHarness, run, seed};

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
        let id = new_reservation_id().to_string();
        let reserve = r#"POST /v1/reservations {"product":"7","user":"1","quantity":2}"#;
        old.with("Idempotency-Key", &id).expect(reserve, 200, "reserved");
        let batch = old.done("POST /v1/groups/orders/members/1/poll?limit=1");
        assert_eq!(sequences(&batch), [1]);
        let mut stream = first.events("/v1/groups/orders/members/1/events");
        assert_eq!(sequences(&stream.next_batch()), [1, 2, 3]);

        harness.kill(leader);
        let again = first.with("Idempotency-Key", &id).expect(reserve, 200, "reserved");
        assert_eq!(again["repeated"], true);
        second.expect(&format!("POST /v1/reservations/{id}/confirm"), 200, "confirmed");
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
