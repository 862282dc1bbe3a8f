//! A `traceparent` reaches the events of its request from every port of a leader, a follower and a
//! front node, from the client and from the command line.

use std::io::{BufReader, Read, Write, read_to_string};

use serde_json::{Value, json};
use sluice_client::{Client, TraceParent, new_reservation_id};
use sluice_testkit::buying::{hold, hold_all, new_cart, pay};
use sluice_testkit::command::run_sluice_text;
use sluice_testkit::door::shop::{header_in, read_head};
use sluice_testkit::harness::{ClusterHarness, run, seed};
use sluice_testkit::http_client::{HttpClient, connect};
use sluice_testkit::resp_client::{RespClient, resp_command};

/// The hold of one unit in HTTP, in Redis and on the command line.
const HOLD: [&str; 3] = [
    r#"PUT carts/$a - {"user":1,"items":[{"product":7,"quantity":1}]}"#,
    "CART $a HOLD 1 ITEM 7 1",
    "cart hold $a 7 --user 1",
];

/// The kinds of the events of a step, and its three forms. `$r` is the reference of the last hold.
const STEPS: [(&str, [&str; 3]); 12] = [
    ("reserved", HOLD),
    ("", HOLD),
    (
        "extended",
        [
            r#"POST reservations/$a%231/extend - {"deadline_ms":$t}"#,
            "ORDER $a#1 EXTEND $t",
            "extend $a#1 --until +20m",
        ],
    ),
    (
        "extended",
        [r#"POST payments/notice - {"reference":"$r"}"#, "PAYMENT $r NOTICE", "payment notice $r"],
    ),
    (
        "confirmed",
        [
            r#"POST payments/settle - {"reference":"$r","payment":"P"}"#,
            "PAYMENT $r SETTLE P",
            "payment settle $r P",
        ],
    ),
    ("returned", [r#"POST returns R$a {"order":"$a#1"}"#, "ORDER $a#1 RETURN R$a", "return $a#1"]),
    (
        "reserved reserved",
        [
            r#"PUT carts/B$a - {"user":1,"items":[{"product":7,"quantity":1},{"product":"SKU","quantity":1}]}"#,
            "CART B$a HOLD 1 ITEM 7 1 ITEM SKU 1",
            "cart hold B$a 7 SKU --user 1",
        ],
    ),
    (
        "cancelled cancelled reserved",
        [
            r#"PUT carts/B$a - {"user":1,"items":[{"product":7,"quantity":2}]}"#,
            "CART B$a HOLD 1 ITEM 7 2",
            "cart hold B$a 7=2 --user 1",
        ],
    ),
    ("cancelled", ["POST reservations/B$a%231/cancel - {}", "ORDER B$a#1 CANCEL", "cancel B$a#1"]),
    (
        "reserved",
        [
            r#"PUT carts/C$a - {"user":1,"items":[{"product":7,"quantity":1}]}"#,
            "CART C$a HOLD 1 ITEM 7 1",
            "cart hold C$a 7 --user 1",
        ],
    ),
    (
        "cancelled",
        [r#"PUT carts/C$a - {"user":1,"items":[]}"#, "CART C$a HOLD 1", "cart hold C$a --user 1"],
    ),
    (
        "joined",
        [
            r#"POST sales/drop/line/join - {"user":"U$a"}"#,
            "JOIN drop U$a",
            "room join drop --user U$a",
        ],
    ),
];

/// The kind and the trace that each event of a buyer must have.
#[derive(Default)]
struct ExpectedTraces {
    events: Vec<Value>,
    requests: u64,
}

impl ExpectedTraces {
    /// Returns a new trace for a request that causes these events.
    fn next(&mut self, kinds: &str) -> TraceParent {
        self.requests += 1;
        let trace = format!("00-{:032x}-00f067aa0ba902b7-01", self.requests);
        self.events.extend(kinds.split_whitespace().map(|kind| json!([kind, trace])));
        trace.parse().unwrap()
    }

    /// Sends one form of the steps, and then a hold with an invalid trace. `send` gives the answer.
    fn shop(&mut self, form: usize, mut send: impl FnMut(&str, &str) -> String) {
        let deadline_ms = std::time::UNIX_EPOCH.elapsed().unwrap().as_millis() + 1_200_000;
        let id = new_reservation_id().to_string();
        let mut reference = String::new();
        for (kinds, forms) in STEPS {
            let line = forms[form].replace("$a", &id).replace("$t", &deadline_ms.to_string());
            let answer = send(&line.replace("$r", &reference), &self.next(kinds).to_string());
            if forms == HOLD {
                let (_, rest) = answer.split_once("reference").unwrap();
                rest.trim_start_matches(['"', ':', ' '])[..32].clone_into(&mut reference);
            }
        }
        send(&HOLD[form].replace("$a", &format!("X{id}")), "00-wröng");
        self.events.push(json!(["reserved", null]));
    }

    fn shop_on_ports(&mut self, http: &str, redis: &str) {
        // The second form is left to hyper.
        for connection in ["keep-alive", "close"] {
            self.shop(0, |line, trace| {
                send_http(http, line, &format!("Connection: {connection}\r\nTraceparent: {trace}"))
            });
        }
        let twice = format!("traceparent: {}\r\ntraceparent: {}", self.next(""), self.next(""));
        send_http(http, &HOLD[0].replace("$a", &new_reservation_id().to_string()), &twice);
        self.events.push(json!(["reserved", null]));

        let mut redis = RespClient::connect(redis).unwrap();
        self.shop(1, |line, trace| {
            let reply = redis.call(&format!("SLUICE.{line} TRACEPARENT {trace} JSON")).unwrap();
            assert!(
                reply.text().starts_with('{') && !reply.text().contains("conflict"),
                "{reply:?}"
            );
            reply.text().to_owned()
        });
        let pipeline = [(); 3].map(|()| {
            let (id, trace) = (new_reservation_id(), self.next("reserved"));
            resp_command(&format!("SLUICE.CART {id} HOLD 1 ITEM 7 1 TRACEPARENT {trace}"))
        });
        redis.send(&pipeline.concat()).unwrap();
        (0..3).for_each(|_| assert_eq!(redis.receive().unwrap().status(), "reserved"));
    }

    async fn shop_in_batches(&mut self, client: &Client) {
        let carts = [1, 2].map(|user| new_cart(7, user, 1));
        let held = hold_all(&client.traced(self.next("reserved reserved")), &carts).await;
        pay(&client.traced(self.next("confirmed")), &held[0]).await;
        client.cancel_many(&[held[1].id], 0).await;
        self.events.push(json!(["cancelled", null]));
        // Requests with different traces share a frame.
        let [first, second] = [(); 2].map(|()| client.traced(self.next("reserved")));
        let carts = [1, 2].map(|user| new_cart(7, user, 1));
        tokio::join!(hold(&first, &carts[0]), hold(&second, &carts[1]));
        let stored = first.order(held[0].id).await.unwrap().unwrap();
        assert!(stored.texts.fields().trace.is_none());
    }
}

/// Returns the body of the response.
fn send_http(address: &str, step: &str, headers: &str) -> String {
    let [method, path, key, body] = step.split(' ').collect::<Vec<_>>().try_into().unwrap();
    let request = format!(
        "{method} /v1/{path} HTTP/1.1\r\nHost: {address}\r\n{headers}\r\nIdempotency-Key: {key}\r\n\
         Content-Type: application/json\r\nContent-Length: {}\r\n\r\n{body}",
        body.len()
    );
    let mut socket = connect(address.parse().unwrap());
    socket.write_all(request.as_bytes()).unwrap();
    let mut reader = BufReader::new(socket);
    let head = read_head(&mut reader).unwrap();
    assert!(head.starts_with("HTTP/1.1 200 OK"), "{request}\n{head}");
    let length = header_in(&head, "content-length").unwrap().parse().unwrap();
    read_to_string(reader.take(length)).unwrap()
}

fn sluice(line: &str) -> String {
    let (code, output) = run_sluice_text(&line.split(' ').collect::<Vec<_>>());
    assert_eq!(code, 0, "{line}: {output}");
    output
}

#[test]
fn each_event_has_the_trace_of_its_first_request_on_every_way_and_after_a_restart() {
    run(async {
        let mut harness = ClusterHarness::start(seed(), &["--adapter-deadline", "30s"]).await;
        let (leader, url) = (harness.leader().await, harness.url.clone());
        let port = |id, name| harness.cluster.node(id).process().unwrap().port_address(name);
        let http = HttpClient::new(port(leader, "http").parse().unwrap());
        for product in ["SKU", "7"] {
            http.done(&format!(r#"PUT /v1/products/{product} {{"stock":999,"hold_ms":900000}}"#));
        }
        crate::sales::apply(&url, None, "drop = 'drop'\nproducts.8.stock = 9\n[waiting_room]");
        let (mut expected, follower) = (ExpectedTraces::default(), leader % 3 + 1);
        for node in [leader, follower] {
            expected.shop_on_ports(port(node, "http"), port(node, "redis"));
        }
        let front = crate::front_nodes::start(harness.dir.path(), &url, "").await.unwrap();
        expected.shop_on_ports(front.port_address("http"), front.port_address("redis"));
        expected.shop(2, |line, trace| {
            let output = sluice(&format!("{line} --traceparent {trace} --server {url}"));
            assert_eq!(output.contains("ignoring --traceparent"), trace.len() != 55, "{output}");
            output
        });
        expected.shop_in_batches(&harness.client().await).await;

        // After a clean stop, a node has a snapshot, and reads the events from its files.
        harness.wait_until_caught_up().await;
        harness.stop(follower).await;
        harness.restart(follower).await;
        harness.transfer_leadership(follower).await;
        let tail = sluice(&format!("tail --from beginning --no-follow --json --server {url}"));
        let events = tail.lines().filter_map(|line| serde_json::from_str::<Value>(line).ok());
        let found = events.filter(|it| it.get("user").or(it.get("traceparent")).is_some());
        let mut found: Vec<_> = found.map(|it| json!([it["kind"], it["traceparent"]])).collect();
        // The commands of a pipeline have no order.
        found.sort_by_key(Value::to_string);
        expected.events.sort_by_key(Value::to_string);
        assert_eq!(found, expected.events);
        let nodes = [1, 2, 3].map(|id| harness.cluster.node(id).process().unwrap().ops_address());
        sluice(&format!("digest --ops {}", nodes.join(" --ops ")));
    });
}
