//! A consumer whose events were deleted gets a notice, and continues after it has acknowledged it.

use std::time::Instant;

use sluice_client::Client;
use sluice_server::config::Config;
use sluice_server::node::Node;
use sluice_testkit::buying::{hold_all, new_cart};
use sluice_testkit::harness::run;
use sluice_testkit::http_client::{HttpClient, READ_TIMEOUT, ack_request, sequences};
use sluice_testkit::local_config;

/// Holds carts until retention has deleted events.
async fn outgrow_retention(url: &str) {
    let client = Client::builder().deadline(READ_TIMEOUT).connect(url).await.unwrap();
    let deadline = Instant::now() + 2 * READ_TIMEOUT;
    while client.stream_bounds().await.unwrap().first < 10 {
        assert!(Instant::now() < deadline, "retention deletes no events");
        let carts: Vec<_> = (0..500).map(|user| new_cart(1, user, 1)).collect();
        hold_all(&client, &carts).await;
    }
}

#[test]
fn deleted_events_are_reported_until_the_gap_is_acknowledged() {
    let directory = tempfile::tempdir().unwrap();
    let args = local_config(&directory.path().join("data")).with("adapters.deadline", "30s");
    let mut config = Config::load(&args).unwrap();
    // The smallest value of the setting would need a million events.
    config.stream.retention_bytes = 64 << 10;
    let node = Node::start(&config).unwrap();
    let http = HttpClient::new(node.http_address().unwrap());
    http.done(r#"PUT /v1/products/1 {"stock":"unlimited"}"#);
    run(outgrow_retention(&format!("sluice://{}", node.address())));

    http.done(r#"PUT /v1/groups/orders {"start_after":"5","session_timeout_ms":600000}"#);
    let poll = "POST /v1/groups/orders/members/1/poll?limit=1";
    let mut next = 6;
    assert_eq!(http.expect(poll, 200, "gap")["gap_from"], "6");
    // Retention may still be deleting files, so there can be several gaps.
    let batch = loop {
        let batch = http.send(poll).json;
        if batch["status"] != "gap" {
            break batch;
        }
        assert_eq!(batch["gap_from"], next.to_string());
        next = batch["gap_to"].as_str().unwrap().parse::<u64>().unwrap() + 1;
        http.done(&ack_request(&batch));
    };
    assert!(next >= 10);
    assert_eq!(sequences(&batch), [next]);
    node.stop();
}
