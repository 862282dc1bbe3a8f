//! A net thread passes carts to its own frontend. Their replies and their events must be those
//! that an adapter thread gives.

use std::collections::BTreeSet;
use std::io::BufReader;
use std::net::TcpStream;
use std::time::Duration;

use fastrand::Rng;
use serde_json::{Value, json};
use sluice_access::token::AccessToken;
use sluice_client::{Client, Start, TicketIssuer, UserKey, new_reservation_id};
use sluice_testkit::http_client::HttpClient;
use sluice_testkit::resp_client::{RespClient, RespValue, resp_command};
use sluice_testkit::{TIMEOUT, TestServer, until};

use crate::redis_port::{put_product, run_script};
use crate::scenarios::deals::last_hour_ms;
use crate::scenarios::shop::{apply_drop, opens_at};
use crate::shared_frames::{connect_http, exchange, hold, metric, request, start};

const DIRECT: &str = "sluice_port_requests_direct_total";
const SECRET: &str = "aaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaa";
const TRACE: &str = "00-4bf92f3577b34da6a3ce929d0e0e4736-00f067aa0ba902b7-01";

/// What the replies to the generated carts must contain, so that the comparison covers it.
const COVERED: [&str; 15] = [
    "reserved",
    "paid",
    "cancelled",
    "changed",
    "insufficient",
    "limit_reached",
    "unknown_product",
    "not_open",
    "banned",
    "bad_ticket",
    "limited",
    "failed_items",
    "drawn_product",
    "maximum age",
    "unpaid_cart",
];

#[derive(Clone, Debug)]
struct TestCart {
    name: String,
    user: &'static str,
    items: Vec<(&'static str, u32)>,
    /// The names and the values of the other fields.
    options: Vec<(&'static str, Value)>,
    is_traced: bool,
    /// Whether the Redis command asks for JSON.
    wants_json: bool,
}

impl TestCart {
    fn plain(name: &str, user: &'static str, items: Vec<(&'static str, u32)>) -> Self {
        let name = name.to_owned();
        Self { name, user, items, options: Vec::new(), is_traced: false, wants_json: false }
    }

    fn random(rng: &mut Rng) -> Self {
        let name = match rng.bool() {
            true => format!("A-{}", rng.u32(..100_000)),
            false => new_reservation_id().to_string(),
        };
        let user = pick(rng, &["1", "2", "007", "ada", "bob", "zoë", "eve"]);
        let usual = ["7", "7", "SNK", "SNK", "ONE", "SEAT", "VIP", "VIP", "SLOW"];
        let items = (0..rng.usize(1..=3)).map(|_| {
            let products = if rng.u8(..12) == 0 { &["SOON", "NONE"][..] } else { &usual };
            (pick(rng, products), rng.u32(1..=2))
        });
        let mut cart = Self::plain(&name, user, items.collect());
        let now_ms = new_reservation_id().created_ms().unwrap();
        let issuer = TicketIssuer::new("drop", 1, &SECRET.parse().unwrap()).unwrap();
        let owner = UserKey::from(if rng.u8(..8) == 0 { "other" } else { user });
        let ticket = issuer.issue(owner.id(), 0, now_ms - 60_000..=now_ms + 3_600_000);
        for (one_in, name, value) in [
            (2, "ticket", json!(ticket.to_string())),
            (3, "note", json!("gift")),
            (5, "hold_ms", json!(pick(rng, &[1_000_000, 1_000_000, 80_000_000]))),
            (4, "revision", json!(2)),
        ] {
            if rng.u8(..one_in) == 0 {
                cart.options.push((name, value));
            }
        }
        Self { is_traced: rng.bool(), wants_json: rng.u8(..4) == 0, ..cart }
    }

    fn to_command(&self) -> Vec<u8> {
        let mut words = vec![format!("SLUICE.CART {} HOLD {}", self.name, self.user)];
        words.extend(self.items.iter().map(|(product, units)| format!("ITEM {product} {units}")));
        for (name, value) in &self.options {
            words.push(match value {
                Value::String(text) => format!("{name} {text}"),
                number => format!("{name} {number}"),
            });
        }
        words.extend(self.is_traced.then(|| format!("TRACEPARENT {TRACE}")));
        words.extend(self.wants_json.then(|| "JSON".to_owned()));
        resp_command(&words.join(" "))
    }

    fn to_request(&self, is_chunked: bool) -> String {
        let items = self.items.iter().map(|it| json!({ "product": it.0, "quantity": it.1 }));
        let mut body = json!({ "user": self.user, "items": Value::from_iter(items) });
        for (name, value) in &self.options {
            body[name] = value.clone();
        }
        let headers = if self.is_traced { format!("traceparent: {TRACE}\r\n") } else { "".into() };
        request(&format!("PUT /v1/carts/{}", self.name), &headers, &body.to_string(), is_chunked)
    }
}

fn pick<T: Copy>(rng: &mut Rng, choices: &[T]) -> T {
    choices[rng.usize(..choices.len())]
}

/// One of two equal servers. Its carts take one of the two ways.
struct Twin {
    is_forwarded: bool,
    redis: RespClient,
    http: BufReader<TcpStream>,
    /// hyper serves all its requests.
    operator: HttpClient,
    server: TestServer,
}

impl Twin {
    async fn open(is_forwarded: bool) -> Self {
        let server = start("auto");
        let operator = HttpClient::new(server.http_address());
        let opens = opens_at(last_hour_ms());
        apply_drop(
            &operator,
            "drop",
            &format!("{opens}\nneeds_ticket = true\nproducts.VIP.stock = 99"),
        );
        let slow = "user_rate = '1/h, burst 2'\nproducts.SLOW.stock = 99";
        apply_drop(&operator, "slow", &format!("{opens}\n{slow}"));
        for request in [
            r#"PUT /v1/products/7 {"stock":60}"#,
            r#"PUT /v1/products/SNK {"stock":"unlimited"}"#,
            r#"PUT /v1/products/ONE {"stock":9,"per_user_limit":1}"#,
            r#"PUT /v1/products/HALL {"stock":4}"#,
            r#"PUT /v1/products/SEAT {"stock":99}"#,
            r#"PUT /v1/products/SEAT/draws {"draws":[{"product":"HALL","quantity":1}]}"#,
            r#"PUT /v1/products/SOON {"stock":9,"opens_ms":"9999999999999"}"#,
            &format!(r#"PUT /v1/sales/drop/keys/1 {{"secret":"{SECRET}"}}"#),
            "PUT /v1/bans/eve",
        ] {
            operator.done(request);
        }
        let mut http = connect_http(&server);
        let brief = TestCart { options: vec![("hold_ms", json!(1))], ..expired_cart() };
        exchange(&mut http, &brief.to_request(true));
        until("the expiry", async || operator.done("GET /v1/products/7")["held"] == "0").await;
        let redis = RespClient::connect(server.redis_address()).unwrap();
        Self { is_forwarded, redis, http, operator, server }
    }

    /// A batch with a read is forwarded as a whole.
    fn send_by_redis(&mut self, cart: &TestCart) -> String {
        let read =
            if self.is_forwarded { resp_command("SLUICE.CART none SHOW") } else { Vec::new() };
        self.redis.send(&[read, cart.to_command()].concat()).unwrap();
        if self.is_forwarded {
            self.redis.receive().unwrap();
        }
        format!("{:?}", self.redis.receive().unwrap())
    }

    fn send_by_http(&mut self, cart: &TestCart) -> String {
        exchange(&mut self.http, &cart.to_request(self.is_forwarded))
    }

    /// All events of orders, with the length of each new hold instead of its times.
    async fn events(&self) -> Vec<String> {
        let client = Client::connect(&self.server.url()).await.unwrap().with_deadline(TIMEOUT);
        let mut tail = client.tail(Start::Beginning).await.unwrap();
        let mut events = Vec::new();
        loop {
            let read = tail.next(Duration::ZERO).await.unwrap();
            if read.events.is_empty() {
                return events;
            }
            let of_orders = read.with_texts().filter(|(_, texts)| texts.order().is_some());
            events.extend(of_orders.map(|(event, texts)| {
                let is_new = texts.order().is_some_and(|part| part.version == 1);
                let deadline_ms = event.deadline_ms().filter(|_| is_new);
                let hold_ms = deadline_ms.map(|ms| ms.saturating_sub(event.time_ms));
                format!("{:?}", (event.kind, event.id, event.user, event.quantity, hold_ms, texts))
            }));
        }
    }
}

fn expired_cart() -> TestCart {
    TestCart::plain("brief", "ada", vec![("7", 1), ("SNK", 1)])
}

/// Replaces the digits of times and of waits, in which two servers differ.
fn without_times(reply: &str) -> String {
    let mut masked = String::new();
    for run in reply.as_bytes().chunk_by(|a, b| a.is_ascii_digit() == b.is_ascii_digit()) {
        let is_time = run.len() >= 7 || masked.ends_with("retry-after: ");
        match run[0].is_ascii_digit() && is_time {
            true => masked += &"#".repeat(run.len()),
            false => masked += str::from_utf8(run).unwrap(),
        }
    }
    masked
}

/// A new cart, or an earlier one: the same, outdated, with other items, or after its end.
fn next_cart(rng: &mut Rng, earlier: &[TestCart], twins: &[Twin]) -> TestCart {
    let mut old = earlier[rng.usize(earlier.len().saturating_sub(8)..earlier.len())].clone();
    let end = |cart: &TestCart, is_paid: bool| {
        for Twin { operator, .. } in twins {
            let shown = operator.send(&format!("GET /v1/carts/{}", cart.name)).json;
            let Some(reference) = shown["reference"].as_str() else { continue };
            let payment = json!({ "reference": reference, "payment": "pi" });
            let order = shown["order"].as_str().unwrap().replace('#', "%23");
            operator.send(&match is_paid {
                true => format!("POST /v1/payments/settle {payment}"),
                false => format!("POST /v1/reservations/{order}/cancel"),
            });
        }
    };
    match rng.u8(..16) {
        0 => return expired_cart(),
        1 | 2 => {}
        3 => old.options = vec![("revision", json!(1))],
        4 => old.items.push(("SNK", 1)),
        5 => end(&old, true),
        6 => end(&old, false),
        7 => old.items.clear(),
        _ => return TestCart::random(rng),
    }
    old
}

async fn compare_both_ways(send: fn(&mut Twin, &TestCart) -> String) {
    let mut twins = [Twin::open(false).await, Twin::open(true).await];
    let mut rng = Rng::with_seed(1);
    let mut carts = vec![TestCart::random(&mut rng)];
    let mut uncovered = BTreeSet::from(COVERED);
    let mut without_read = 0;
    for _ in 0..400 {
        let cart = next_cart(&mut rng, &carts, &twins);
        let [direct, forwarded] = twins.each_mut().map(|twin| without_times(&send(twin, &cart)));
        assert_eq!(direct, forwarded, "{cart:?}");
        uncovered.retain(|word| !direct.contains(word));
        let lacks_ticket =
            direct.contains("problem:bad_ticket") || direct[..40].contains("bad_ticket");
        without_read += u64::from(!lacks_ticket && !direct.contains("drawn_product"));
        carts.push(cart);
    }
    assert!(uncovered.is_empty(), "no reply has {uncovered:?}");
    assert_eq!(twins.each_ref().map(|twin| metric(&twin.server, DIRECT)), [without_read, 0]);
    let events = twins[0].events().await;
    assert!(events.iter().any(|event| event.contains(&TRACE[3..35])), "no event has the trace");
    assert_eq!(events, twins[1].events().await);
}

#[tokio::test]
async fn both_ways_of_the_redis_port_give_the_same_replies_and_events() {
    compare_both_ways(Twin::send_by_redis).await;
}

#[tokio::test]
async fn both_ways_of_the_http_port_give_the_same_replies_and_events() {
    compare_both_ways(Twin::send_by_http).await;
}

/// The carts need several frames. Each third one is refused for its last item.
#[test]
fn each_cart_of_a_shared_frame_gets_its_own_reply() {
    let server = start("auto");
    let mut clients = [(); 4].map(|()| RespClient::connect(server.redis_address()).unwrap());
    put_product(&mut clients[0], 1_000_000);
    let item_count = |client: usize, nth: usize| 1 + (client + nth * 7) % 20;
    let frames_before = metric(&server, "sluice_frames_total");
    for (index, client) in clients.iter_mut().enumerate() {
        let command = |nth| {
            let mut items = vec![("7", 1); item_count(index, nth) - 1];
            items.push((if nth % 3 == 0 { "NONE" } else { "7" }, 1));
            TestCart::plain(&format!("{index}-{nth}"), "ada", items).to_command()
        };
        client.send(&(0..100).flat_map(command).collect::<Vec<_>>()).unwrap();
    }
    for (index, client) in clients.iter_mut().enumerate() {
        let replies: Vec<RespValue> = (0..100).map(|_| client.receive().unwrap()).collect();
        let mut sequences = Vec::new();
        for (nth, reply) in replies.iter().enumerate() {
            if nth % 3 == 0 {
                let failed: Value = reply.field("failed_items").text().parse().unwrap();
                assert_eq!(failed[0]["item"], item_count(index, nth), "{reply:?}");
            } else {
                sequences.push(reply.field("sequence").text().parse::<u64>().unwrap());
            }
        }
        assert!(sequences.is_sorted(), "{sequences:?}");
    }
    assert_eq!(metric(&server, DIRECT), 400);
    assert!(metric(&server, "sluice_frames_total") - frames_before < 100);
}

#[test]
fn only_an_account_that_may_buy_takes_the_direct_way() {
    let [buyer, reader] = [(); 2].map(|()| AccessToken::generate());
    let directory = tempfile::tempdir().unwrap();
    let path = directory.path().join("accounts.toml");
    let accounts = format!(
        "[anonymous]\nroles = [\"observe\"]\n\
         [shop]\nroles = [\"buy\", \"operate\"]\ntokens = [\"{}\"]\n\
         [orders]\nroles = [\"consume\"]\ngroups = [\"orders\"]\ntokens = [\"{}\"]\n",
        buyer.hash(),
        reader.hash()
    );
    std::fs::write(&path, accounts).unwrap();
    let server = TestServer::start_with_config(|config| {
        config.with("access.accounts", path.display()).with("adapters.deadline", "60s")
    });
    let [buyer, reader] = [buyer.reveal(), reader.reveal()];
    let script = format!(
        "AUTH {buyer} -> OK
        SLUICE.PRODUCT 7 PUT 2 -> done
        AUTH {reader} -> OK
        SLUICE.CART A HOLD ada ITEM 7 1 -> NOPERM
        AUTH {buyer} -> OK
        SLUICE.CART A HOLD ada ITEM 7 1 -> reserved repeated=0"
    );
    run_script(&mut RespClient::connect(server.redis_address()).unwrap(), &script);
    let mut http = connect_http(&server);
    for (token, expected) in [(reader, r#""code":"forbidden""#), (buyer, r#""repeated":false"#)] {
        let header = format!("Authorization: Bearer {token}\r\n");
        let response = exchange(&mut http, &hold("B", &header, false));
        assert!(response.contains(expected), "{response}");
    }
    assert_eq!(metric(&server, DIRECT), 2);
}
