//! The server of a scenario, the port under test, and the steps that many scenarios share.

use serde_json::{Value, json};
use sluice_client::new_reservation_id;
use sluice_testkit::TestServer;
use sluice_testkit::http_client::HttpClient;
use sluice_testkit::ports::call::{Call, put_line, put_product};
use sluice_testkit::ports::{HttpPort, NativePort, Port, RedisPort, Reply};
use sluice_testkit::resp_client::{RespClient, RespValue};

pub const HOUR_MS: u64 = 3_600_000;

/// The name of the sale in each scenario.
pub const SALE: &str = "drop";

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum PortKind {
    Native,
    Redis,
    /// The Redis port after `HELLO 3`.
    Resp3,
    Http,
}

/// A server without data. Its calls go through one port.
pub struct Shop {
    port: Box<dyn Port>,
    /// Sets up sales, tickets and bans, which the Redis port cannot do.
    pub operator: HttpClient,
    pub server: TestServer,
}

impl Shop {
    pub fn open(kind: PortKind, settings: &[(&'static str, &str)]) -> Self {
        // With this deadline, a slow machine causes no `unavailable`.
        let server = TestServer::start_with_config(|config| {
            let config = config.with("adapters.deadline", "50s");
            settings.iter().fold(config, |config, (name, value)| config.with(name, value))
        });
        let operator = HttpClient::new(server.http_address());
        let redis = || RespClient::connect(server.redis_address()).unwrap();
        let port: Box<dyn Port> = match kind {
            PortKind::Native => Box::new(NativePort::connect(&server.url())),
            PortKind::Redis => Box::new(RedisPort::new(redis())),
            PortKind::Resp3 => {
                let mut client = redis();
                assert!(matches!(client.call("HELLO 3").unwrap(), RespValue::Map(_)));
                Box::new(RedisPort::new(client))
            }
            PortKind::Http => Box::new(HttpPort::new(&operator)),
        };
        Self { port, operator, server }
    }

    /// Sends a call whose status must be `done`.
    #[track_caller]
    pub fn set_up(&mut self, call: &Call) {
        self.succeeds(call, "done");
    }

    /// Creates the sale with these settings, and adds these products.
    pub fn put_sale(&self, settings: &Value, products: &[&str]) {
        self.operator.done(&format!("PUT /v1/sales/{SALE} {settings}"));
        for product in products {
            self.operator.done(&format!("PUT /v1/sales/{SALE}/products/{product}"));
        }
    }

    /// Creates a sale that is not open, with product 7.
    pub fn put_sale_of(&mut self, stock: u64) {
        self.set_up(&put_product("7", stock).with("hold_ms", HOUR_MS));
        self.put_sale(&json!({}), &["7"]);
    }

    pub fn open_sale(&self) {
        self.operator.done(&format!("POST /v1/sales/{SALE}/open"));
    }

    /// Gives the sale a key whose secret repeats this hexadecimal digit.
    pub fn add_key(&self, key: u32, digit: &str) {
        let body = json!({ "secret": digit.repeat(64) });
        self.operator.done(&format!("PUT /v1/sales/{SALE}/keys/{key} {body}"));
    }

    pub fn issue_ticket(&self, request: &Value) -> Value {
        self.operator.done(&format!("POST /v1/sales/{SALE}/tickets {request}"))
    }
}

impl Port for Shop {
    fn send(&mut self, call: &Call) -> Reply {
        self.port.send(call)
    }
}

/// Gives the sale a line with short waves.
pub fn put_quick_line() -> Call {
    put_line(SALE).with("rate_per_minute", 1200).with("wave_ms", 500).with("ticket_ms", HOUR_MS)
}

/// A new UUID.
pub fn new_id() -> String {
    new_reservation_id().to_string()
}

pub fn now_ms() -> u64 {
    new_reservation_id().created_ms().unwrap()
}
