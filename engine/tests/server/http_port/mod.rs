//! What only the HTTP port has, on a single node.
//! The client compares each response with `/openapi.json`.

mod access;
mod batch;
mod consumers;
mod dashboard;
mod dashboard_search;
mod framing;
mod gap;
mod hostile;
mod input;
mod limit_lookups;
mod lines;
mod lookups;
mod names;
mod openapi;
mod orders;
mod shop;
mod short_calls;
mod true_answers;

use sluice_client::new_reservation_id;
use sluice_server::config::ConfigArgs;
use sluice_testkit::TestServer;
use sluice_testkit::http_client::HttpClient;

fn start() -> (TestServer, HttpClient) {
    start_with(|config| config)
}

fn start_with(change: impl FnOnce(ConfigArgs) -> ConfigArgs) -> (TestServer, HttpClient) {
    // With this deadline, a slow machine causes no `unavailable`.
    let server = TestServer::start_with_config(|c| change(c.with("adapters.deadline", "30s")));
    let client = HttpClient::new(server.http_address());
    (server, client)
}

/// Returns a client that sends a new `Idempotency-Key`, and the path of this reservation.
fn with_new_key(http: &HttpClient) -> (HttpClient, String) {
    let id = new_reservation_id().to_string();
    (http.with("Idempotency-Key", &id), format!("/v1/reservations/{id}"))
}

/// The request that reserves one unit.
fn reserve(product: u64, user: u64) -> String {
    format!(r#"POST /v1/reservations {{"product":"{product}","user":"{user}","quantity":1}}"#)
}
