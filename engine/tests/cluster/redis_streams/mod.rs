//! The events as a stream of Redis.
//!
//! - `comparison`: random commands against real Redis and Sluice
//! - `habits`: what workers do besides these commands, and the documented differences
//! - `access`: roles; `http`: pools on the HTTP port
//! - `libraries`: workers with real libraries during a fail-over

mod access;
mod comparison;
mod habits;
mod http;
mod libraries;

use sluice_client::new_reservation_id;
use sluice_testkit::resp_client::{RespClient, RespValue, resp_command};
use sluice_testkit::{TestServer, wait_for};

/// A connection whose calls cannot fail.
struct StreamClient(RespClient);

impl StreamClient {
    fn to(server: &TestServer) -> Self {
        Self(RespClient::connect(server.redis_address()).unwrap())
    }

    fn call(&mut self, line: &str) -> RespValue {
        self.0.call(line).unwrap()
    }

    fn pipeline(&mut self, lines: &[impl AsRef<str>]) -> Vec<RespValue> {
        let bytes: Vec<_> = lines.iter().flat_map(|line| resp_command(line.as_ref())).collect();
        self.0.send(&bytes).unwrap();
        lines.iter().map(|_| self.0.receive().unwrap()).collect()
    }

    #[track_caller]
    fn expect(&mut self, line: &str, status: &str) {
        let reply = self.call(line);
        assert_eq!(reply.status(), status, "{line}: {reply:?}");
    }

    /// Creates the product, which makes two events, and the pool `g` after them.
    fn prepare(&mut self) {
        self.expect("SLUICE.PRODUCT shoe PUT 1000000 HOLD_MS 3600000", "done");
        self.expect("XGROUP CREATE s g $ MKSTREAM", "OK");
    }

    fn hold(&mut self, count: usize) {
        let line = |user| format!("SLUICE.CART {} HOLD {user} ITEM shoe 1", new_reservation_id());
        let replies = self.pipeline(&(0..count).map(line).collect::<Vec<_>>());
        assert_eq!(replies.iter().find(|reply| reply.status() != "reserved"), None);
    }

    /// Starts a read without an end, and returns when `observer` sees its worker.
    fn block(&mut self, worker: &str, observer: &mut Self) {
        let read = format!("XREADGROUP GROUP g {worker} BLOCK 0 STREAMS s >");
        self.0.send(&resp_command(&read)).unwrap();
        wait_for(|| {
            let workers = observer.call("XINFO CONSUMERS s g");
            workers.elements().iter().any(|it| it.field("name").text() == worker)
        });
    }
}

fn start(settings: &[(&str, &str)]) -> (TestServer, StreamClient) {
    let server = TestServer::start_with_config(|config| {
        let patient = ["adapters.deadline", "limits.frame_timeout", "limits.handshake_timeout"];
        let config = patient.iter().fold(config, |config, name| config.with(name, "60s"));
        settings.iter().fold(config, |config, (name, value)| config.with(name, value))
    });
    let client = StreamClient::to(&server);
    (server, client)
}

/// The ids of entries, or of pending rows.
fn ids(entries: &RespValue) -> Vec<String> {
    entries.elements().iter().map(|entry| entry.status().to_owned()).collect()
}

/// The ids in the reply to a read in RESP2.
fn read_ids(reply: &RespValue) -> Vec<String> {
    ids(&reply.elements()[0].elements()[1])
}
