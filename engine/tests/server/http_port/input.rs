//! The forms of values on the HTTP port and the Redis port, and times in a wrong unit on all ports.

use std::io::{Read, Write};

use serde_json::json;
use sluice_client::{
    BanOutcome, BanTerms, Beacon, BeaconSource, Client, Error, LineAnnouncement, LineChange,
    LineOutcome, ProductTerms, PutProductOutcome, SaleChange, SaleOutcome, UserId,
};
use sluice_testkit::http_client::connect;
use sluice_testkit::resp_client::RespClient;

use super::start;
use crate::redis_port::answered;

/// A day in 2027, in seconds and in microseconds.
const WRONG_TIMES: [u64; 2] = [1_800_043_200, 1_800_043_200_000_000];

#[test]
fn a_value_may_have_the_form_that_another_program_writes() {
    let (server, http) = start();
    http.done(
        r#"PUT /v1/products/1 {"stock":100,"per_user_limit":null,"hold_ms":"15m 0s",
        "closes_ms":"2097-01-15T20:00:00+01:00"}"#,
    );
    http.done("PUT /v1/products/2 \u{feff}{\"stock\":\"10,000\",\"closes_ms\":4009114800000}");
    let mut redis = RespClient::connect(server.redis_address()).unwrap();
    let put = "SLUICE.PRODUCT 3 PUT 10,000 HOLD_MS 15min CLOSES_MS 2097-01-15T19:00Z";
    assert_eq!(answered(&mut redis, put).status(), "done");
    for (product, stock) in [(1, "100"), (2, "10000"), (3, "10000")] {
        let found = http.done(&format!("GET /v1/products/{product}"));
        let terms = json!([found["stock"], found["hold_ms"], found["closes_ms"]]);
        assert_eq!(terms, json!([stock, 900_000, "4009114800000"]));
    }
    let body = r#"{"user":9007199254740991,"items":[{"product":1,"quantity":"2"}],"ticket":null}"#;
    http.expect(&format!("PUT /v1/carts/C {body}"), 200, "reserved");
    let found = http.expect("GET /v1/reservations/C%231", 200, "reserved");
    assert_eq!(json!([found["user"], found["quantity"]]), json!(["9007199254740991", 2]));
    http.done(r#"PUT /v1/bans/7 {"reason":null}"#);
    http.done(r#"PATCH /v1/products/1 {"late_confirms":"true"}"#);
}

#[test]
fn an_unclear_value_is_refused_with_its_text_and_the_cause() {
    let (server, http) = start();
    let with_quantity = |text| format!(r#""user":7,"items":[{{"product":1,"quantity":"{text}"}}]"#);
    for (fields, cause) in [
        (r#""user":9007199254740993"#, "9007199254740993; a JSON number from 2^53"),
        (&with_quantity("8.20245E+18"), "\"8.20245E+18\"; a number with an exponent"),
        (&with_quantity("007"), "\"007\"; remove the zeros"),
        (&with_quantity("1.000"), "\"1.000\"; it is unclear"),
        (r#""user":7,"user":9"#, "\"user\" has two values"),
    ] {
        let problem = http.expect(&format!("PUT /v1/carts/C {{{fields}}}"), 400, "invalid");
        assert!(problem["detail"].as_str().unwrap().contains(cause), "{problem}");
    }
    let mut redis = RespClient::connect(server.redis_address()).unwrap();
    let reply = format!("{:?}", redis.call("SLUICE.PRODUCT 1 PUT 1.000").unwrap());
    assert!(reply.contains("'1.000'") && reply.contains("unclear"), "{reply}");
    let problem = http.send("PUT /v1/groups/-x").json;
    assert!(problem["detail"].as_str().unwrap().contains("cannot start with '-'"), "{problem}");
}

#[test]
fn an_error_does_not_quote_a_secret() {
    let (server, http) = start();
    let secret = "5ec7e7".repeat(10);
    for (request, field) in [
        (r#"PUT /v1/sales/drop/keys/1 {"secret":"SECRET"}"#, "secret"),
        (r#"PUT /v1/sales/drop/keys/1 {"secret":["SECRET"]}"#, "secret"),
        ("PUT /v1/sales/drop/keys/SECRET", "key"),
        (r#"PUT /v1/carts/C {"user":1,"items":["SECRET"]}"#, "items"),
        (r#"PUT /v1/groups/orders {"kinds":"SECRET"}"#, "kinds"),
    ] {
        let problem = http.expect(&request.replace("SECRET", &secret), 400, "invalid");
        assert!(problem["field"] == field && !problem.to_string().contains("5ec7e7"), "{problem}");
    }
    let mut redis = RespClient::connect(server.redis_address()).unwrap();
    for (command, field) in
        [("CLAIM drop 1 SECRET", "place"), ("CLAIM drop SECRETSECRETSECRET 1", "user")]
    {
        let reply = redis.call(&format!("SLUICE.{}", command.replace("SECRET", &secret))).unwrap();
        let reply = format!("{reply:?}");
        assert!(
            reply.contains(&format!("{field} must be")) && !reply.contains("5ec7e7"),
            "{reply}"
        );
    }
}

#[test]
fn head_has_the_headers_of_get_and_no_body() {
    let (server, http) = start();
    http.done(r#"PUT /v1/products/1 {"stock":"1"}"#);
    for (address, path, status) in [
        (server.http_address(), "/v1/products/1", 200),
        (server.http_address(), "/v1/products/2", 404),
        (server.http_address(), "/openapi.json", 200),
        (server.http_address(), "/v1/groups/orders/members/1/events", 405),
        (server.ops_address(), "/healthz", 200),
    ] {
        let (mut socket, mut response) = (connect(address), String::new());
        let head = format!("HEAD {path} HTTP/1.1\r\nHost: localhost\r\nConnection: close\r\n\r\n");
        socket.write_all(head.as_bytes()).unwrap();
        socket.read_to_string(&mut response).unwrap();
        assert!(response.starts_with(&format!("HTTP/1.1 {status}")), "{path}: {response}");
        assert!(
            response.contains("content-length: ") && response.ends_with("\r\n\r\n"),
            "{response}"
        );
    }
}

#[test]
fn a_time_in_another_unit_is_invalid_on_the_http_port_and_the_redis_port() {
    let (server, http) = start();
    let mut redis = RespClient::connect(server.redis_address()).unwrap();
    for time in WRONG_TIMES {
        for request in [
            r#"PUT /v1/products/1 {"stock":"1","opens_ms":"TIME"}"#,
            r#"PATCH /v1/products/1 {"closes_ms":"TIME"}"#,
            r#"PUT /v1/bans/7 {"until_ms":"TIME"}"#,
            r#"POST /v1/reservations/a/extend {"deadline_ms":TIME}"#,
        ] {
            let problem = http.expect(&request.replace("TIME", &time.to_string()), 400, "invalid");
            let detail = problem["detail"].as_str().unwrap();
            assert!(detail.ends_with("in milliseconds this time is 1800043200000"), "{problem}");
        }
        for command in [
            "SLUICE.PRODUCT 1 PUT 1 OPENS_MS",
            "SLUICE.PRODUCT 1 TERMS CLOSES_MS",
            "SLUICE.ORDER a EXTEND",
        ] {
            let reply = redis.call(&format!("{command} {time}")).unwrap();
            assert_eq!(reply.status(), "INVALID");
            assert!(format!("{reply:?}").contains("this time is 1800043200000"), "{reply:?}");
        }
    }
}

#[tokio::test]
async fn a_time_in_another_unit_is_invalid_on_the_native_port() {
    let (server, http) = start();
    http.done(r#"PUT /v1/products/1 {"stock":"9"}"#);
    let builder = Client::builder().deadline(sluice_testkit::TIMEOUT / 2);
    let client = builder.connect(&server.url()).await.unwrap();
    for ms in WRONG_TIMES {
        macro_rules! assert_invalid {
            ($kind:ident, $result:expr) => {
                match $result.unwrap() {
                    $kind::Invalid(field) => {
                        assert!(field.value == ms && field.time_unit_hint().is_some())
                    }
                    other => panic!("{other:?}"),
                }
            };
        }
        for (opens_ms, closes_ms) in [(ms, 0), (0, ms)] {
            let terms = ProductTerms { opens_ms, closes_ms, ..ProductTerms::default() };
            assert_invalid!(PutProductOutcome, client.put_product(2, 1, terms).await);
            let (opens_ms, closes_ms) = (Some(opens_ms), Some(closes_ms));
            let change = SaleChange { opens_ms, closes_ms, ..SaleChange::default() };
            assert_invalid!(SaleOutcome, client.put_sale("drop", change).await);
        }
        let beacon = Beacon { source: BeaconSource::new("dice").unwrap(), round: 1, time_ms: ms };
        for (early_until_ms, beacon) in [(ms, None), (0, Some(beacon))] {
            let announcement = Some(LineAnnouncement { early_until_ms, beacon });
            let change = LineChange { announcement, ..LineChange::default() };
            assert_invalid!(LineOutcome, client.put_line("drop", change).await);
        }
        // The other item of the frame is executed.
        let ban = |user, until_ms| (UserId(user), BanTerms { until_ms, ..BanTerms::default() });
        let mut outcomes = client.add_bans(&[ban(7, 0), ban(8, ms)]).await;
        assert_invalid!(BanOutcome, outcomes.remove(1));
        assert!(outcomes.remove(0).unwrap().is_done());
        assert!(matches!(client.sequence_at(ms).await, Err(Error::InvalidSetting { .. })));
    }
    http.expect("GET /v1/sales/drop", 404, "unknown_sale");
    http.expect("GET /v1/products/2", 404, "unknown_product");
}
