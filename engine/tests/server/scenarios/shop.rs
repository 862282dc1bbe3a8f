//! The server of a scenario, the port under test, and the steps that many scenarios share.

use serde_json::{Value, json};
use sluice_client::{Client, Utc, new_reservation_id};
use sluice_protocol::drops::{DropCalendar, DropTerms, NEVER};
use sluice_testkit::harness::run;
use sluice_testkit::http_client::HttpClient;
use sluice_testkit::ports::call::{Call, hold_cart, settle};
use sluice_testkit::ports::{HttpPort, NativePort, Port, RedisPort, Reply};
use sluice_testkit::resp_client::{RespClient, RespValue};
use sluice_testkit::{TIMEOUT, TestServer};

pub const HOUR_MS: u64 = 3_600_000;

/// The name of the drop in each scenario.
pub const DROP: &str = "drop";

/// The key of a drop's file for a waiting room with short waves.
pub const QUICK_ROOM: &str =
    "waiting_room = { rate = '1200/min', wave = '500ms', ticket_time = '1h' }";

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
    /// Sets up drops, tickets and bans, which the Redis port cannot do.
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

    /// Holds a cart, and returns its reference.
    #[track_caller]
    pub fn hold(&mut self, cart: &str, user: &str, items: &[(&str, u32)]) -> String {
        self.reference_of(&hold_cart(cart, user, items))
    }

    /// Sends a hold that must succeed.
    #[track_caller]
    pub fn reference_of(&mut self, hold: &Call) -> String {
        self.succeeds(hold, "reserved")["reference"].to_owned()
    }

    /// Holds a cart, and settles the payment `pi`. The order of a new cart is `CART#1`.
    #[track_caller]
    pub fn buy(&mut self, cart: &str, user: &str, items: &[(&str, u32)]) -> String {
        let reference = self.hold(cart, user, items);
        self.succeeds(&settle(&reference, "pi"), "sold repeated=0");
        reference
    }

    /// Applies the file of [`DROP`], which has these further keys.
    #[track_caller]
    pub fn put_drop(&self, keys: &str) {
        apply_drop(&self.operator, DROP, keys);
    }

    /// The same, with product 7.
    #[track_caller]
    pub fn put_drop_of(&self, stock: u64, keys: &str) {
        self.put_drop(&format!("{keys}\nproducts.7 = {{ stock = {stock}, hold = '1h' }}"));
    }

    pub fn start_drop(&self) {
        self.with_client(async |client| {
            let drop = client.drop_calls(DROP).unwrap();
            let (status, at) = drop.status().await.unwrap().unwrap();
            let calendar = DropCalendar::once(at.time_ms, NEVER);
            let terms = DropTerms { calendar, ..status.terms.unwrap() };
            drop.change(status.revision, &terms.into()).await.unwrap().unwrap();
        });
    }

    pub fn end_drop(&self, name: &str) {
        assert!(self.with_client(async |client| client.close_sale(name).await).unwrap().is_done());
    }

    /// For what only the command line offers to staff.
    pub fn with_client<T>(&self, call: impl AsyncFnOnce(Client) -> T) -> T {
        let builder = Client::builder().deadline(TIMEOUT / 2);
        run(async { call(builder.connect(&self.server.url()).await.unwrap()).await })
    }

    /// Gives the drop a key whose secret repeats this hexadecimal digit.
    pub fn add_key(&self, key: u32, digit: &str) {
        let body = json!({ "secret": digit.repeat(64) });
        self.operator.done(&format!("PUT /v1/sales/{DROP}/keys/{key} {body}"));
    }

    pub fn issue_ticket(&self, request: &Value) -> Value {
        self.operator.done(&format!("POST /v1/sales/{DROP}/tickets {request}"))
    }
}

impl Port for Shop {
    fn send(&mut self, call: &Call) -> Reply {
        self.port.send(call)
    }
}

/// Applies the file of a drop that has this name and these further keys.
#[track_caller]
pub fn apply_drop(operator: &HttpClient, name: &str, keys: &str) {
    let body = json!({ "file": format!("drop = '{name}'\n{keys}") });
    operator.done(&format!("POST /v1/drop-files {body}"));
}

/// The key of a drop's file for this start.
pub fn opens_at(time_ms: u64) -> String {
    format!("opens = '{}'", Utc(time_ms))
}

/// A new UUID.
pub fn new_id() -> String {
    new_reservation_id().to_string()
}

pub fn now_ms() -> u64 {
    new_reservation_id().created_ms().unwrap()
}
