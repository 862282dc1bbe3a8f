//! What only the HTTP port has, on a single node.
//! The client compares each response with `/openapi.json`.

mod access;
mod batch;
mod consumers;
mod dashboard;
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

use serde_json::json;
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

/// Returns a client that sends a new `Idempotency-Key`.
fn with_new_key(http: &HttpClient) -> HttpClient {
    http.with("Idempotency-Key", &new_reservation_id().to_string())
}

/// The request that holds one unit. `cart` is a segment of its path.
fn hold(cart: &str, product: &str, user: &str) -> String {
    let body = json!({ "user": user, "items": [{ "product": product, "quantity": 1 }] });
    format!("PUT /v1/carts/{cart} {body}")
}

/// Pays for the hold of a cart.
#[track_caller]
fn pay(http: &HttpClient, cart: &str) {
    let held = http.expect(&format!("GET /v1/carts/{cart}"), 200, "reserved");
    let body = json!({ "reference": held["reference"], "payment": "pi" });
    http.expect(&format!("POST /v1/payments/settle {body}"), 200, "sold");
}
