//! The commands of the Redis port, and their order in a pipeline.

use serde_json::{Value, json};
use sluice_access::token::AccessToken;
use sluice_client::new_reservation_id;
use sluice_testkit::ports::repeat_until;
use sluice_testkit::resp_client::{RespClient, RespValue, resp_command};
use sluice_testkit::{TestServer, until};

/// Starts a server that has `stock` units of product 7.
pub fn start_with_stock(stock: u64) -> (TestServer, RespClient) {
    let server = TestServer::start();
    let mut client = RespClient::connect(server.redis_address()).unwrap();
    put_product(&mut client, stock);
    (server, client)
}

/// Creates product 7. The server may not lead yet.
pub fn put_product(client: &mut RespClient, stock: u64) {
    assert_eq!(answered(client, &format!("SLUICE.PRODUCT 7 PUT {stock}")).status(), "done");
}

/// Sends a command until it has an outcome, as a shop does. A busy machine can miss the deadline.
pub fn answered(client: &mut RespClient, line: &str) -> RespValue {
    let mut replies = (0..60).map(|_| client.call(line).unwrap());
    let is_final = |reply: &RespValue| !matches!(reply.status(), "UNAVAILABLE" | "OUTCOME_UNKNOWN");
    replies.find(is_final).unwrap_or_else(|| panic!("{line} has no outcome"))
}

/// Runs lines of the form `COMMAND -> status field=value`. `$reference` stands for the
/// reference of the last hold.
pub fn run_script(client: &mut RespClient, script: &str) {
    let mut reference = String::new();
    for line in script.lines().map(str::trim).filter(|line| !line.is_empty()) {
        let (command, expected) = line.split_once(" -> ").unwrap();
        let reply = answered(client, &command.replace("$reference", &reference));
        if reply.status() == "reserved" && command.contains(" HOLD ") {
            reply.field("reference").text().clone_into(&mut reference);
        }
        let mut expected = expected.split(' ');
        assert_eq!(Some(reply.status()), expected.next(), "{line}: {reply:?}");
        for (name, value) in expected.map(|pair| pair.split_once('=').unwrap()) {
            assert_eq!(reply.field(name).status(), value, "{line}: {reply:?}");
        }
    }
}

#[test]
fn hello_chooses_the_version_of_the_protocol() {
    let (_server, mut client) = start_with_stock(3);
    for version in [2, 3] {
        let hello = client.call(&format!("HELLO {version}")).unwrap();
        assert_eq!(hello.field("proto"), &RespValue::Integer(version));
        assert_eq!(matches!(hello, RespValue::Map(_)), version == 3);
    }
}

#[test]
fn a_wrong_command_gets_an_error_and_keeps_the_connection() {
    let (_server, mut client) = start_with_stock(1);
    run_script(
        &mut client,
        "DECR stock -> ERR
        EVALSHA abc 0 -> ERR
        SELECT 1 -> ERR
        HELLO 4 -> NOPROTO
        AUTH secret -> ERR
        CLIENT TRACKING on -> ERR
        SLUICE.CART A HOLD -> INVALID
        SLUICE.CART order\0 HOLD 1 ITEM 7 1 -> INVALID
        SLUICE.CART A HOLD  ITEM 7 1 -> INVALID
        SLUICE.CART A HOLD 1 ITEM 7 -1 -> INVALID
        SLUICE.CART A HOLD 1 ITEM 7 4294967296 -> INVALID
        SLUICE.CART A HOLD 1 ITEM 0 1 -> INVALID
        SLUICE.CART A HOLD 1 ITEM 7 1 TAG x -> INVALID
        SLUICE.CART A HOLD 1 ITEM 7 1 TAG 0 TAG 0 -> INVALID
        SLUICE.CART A HOLD 1 ITEM 7 1 NOW -> INVALID
        SLUICE.PAYMENT x SETTLE pi -> INVALID
        SLUICE.PRODUCT 7 TERMS HOLD_MS 1000 HOLD_MS 2000 -> INVALID
        SLUICE.PRODUCT 7 TERMS LATE_CONFIRMS 2 -> INVALID
        SLUICE.CART A HOLD ada ITEM 7 -> INVALID
        SLUICE.ORDER A-1 RETURN R-1 7 1 -> INVALID
        SLUICE.ORDER A-1 EXTEND -> INVALID
        SLUICE.JOIN Drop 1 -> INVALID
        SLUICE.JOIN drop\0 1 -> INVALID
        SLUICE.JOIN drop 1 TIER 256 -> INVALID
        SLUICE.CLAIM drop 1 x -> INVALID
        SLUICE.LINE drop OPEN -> INVALID
        SLUICE.LINE drop BEACONVALUE abc -> INVALID
        MULTI -> OK
        SLUICE.CART C1 HOLD 1 ITEM 7 1 -> EXECABORT
        EXEC -> EXECABORT
        SLUICE.PRODUCT 7 SHOW -> done free=1",
    );
    // A line break in a word must not end the error early.
    assert_eq!(client.call("A\r\n+OK").unwrap().status(), "ERR");
    assert_eq!(client.call("PING").unwrap().status(), "PONG");
}

#[test]
fn a_forgotten_id_with_a_time_is_an_error() {
    let server = TestServer::start_with_config(|it| it.with("cluster.outcome_retention", "1s"));
    let mut client = RespClient::connect(server.redis_address()).unwrap();
    let id = new_reservation_id();
    run_script(&mut client, &format!("SLUICE.ORDER {id} CANCEL -> tombstone"));
    let restock_later = || {
        // Only a log entry moves ledger time.
        put_product(&mut client, 1);
        answered(&mut client, &format!("SLUICE.PRODUCT 7 RESTOCK {id} 1"))
    };
    let refusal = repeat_until(restock_later, |reply| reply.status() != "tombstone");
    assert_eq!(refusal.status(), "TOO_OLD", "{refusal:?}");
}

#[test]
fn the_fields_of_a_reply_keep_their_released_order() {
    let (_server, mut client) = start_with_stock(1);
    for (line, expected) in [
        (
            "SLUICE.CART A HOLD 1 ITEM 7 1",
            "sequence deadline_ms repeated order version revision reference items",
        ),
        ("SLUICE.CART B HOLD 1 ITEM 7 1", "free held earliest_return_ms"),
        ("SLUICE.ORDER A#1 CANCEL", "sequence repeated"),
        ("SLUICE.ORDER A#1 SHOW", "sequence reason user final"),
        ("SLUICE.PRODUCT 7 PUT 2", "stock_at_creation stock unlimited stock_set detail"),
        (
            "SLUICE.PRODUCT 7 SHOW",
            "product stock free held sold unlimited per_user_limit hold_ms opens_ms closes_ms \
             sealed retired",
        ),
    ] {
        let reply = answered(&mut client, line);
        let names: Vec<_> = reply.elements()[1..].iter().step_by(2).map(RespValue::text).collect();
        assert!(names.join(" ").starts_with(expected), "{line}: {reply:?}");
    }
}

#[test]
fn the_json_variant_returns_one_string() {
    let (_server, mut client) = start_with_stock(0);
    let line = "SLUICE.CART A HOLD 18446744073709551615 ITEM 7 1 json";
    let reply: Value = serde_json::from_str(answered(&mut client, line).status()).unwrap();
    let fields = ["status", "free", "held", "earliest_return_ms"].map(|name| &reply[name]);
    assert_eq!(json!(fields), json!(["insufficient", "0", "0", "0"]));
}

#[test]
fn the_commands_of_a_pipeline_take_effect_in_their_order() {
    let server = TestServer::start_with_config(|config| config.with("adapters.deadline", "60s"));
    let mut client = RespClient::connect(server.redis_address()).unwrap();
    let rows = [
        ("SLUICE.PRODUCT 7 PUT 2", "done"),
        ("SLUICE.CART C1 HOLD 1 ITEM 7 1", "reserved"),
        ("SLUICE.CART C2 HOLD 2 ITEM 7 1", "reserved"),
        ("SLUICE.ORDER C1#1 EXTEND 2020-01-01T00:00Z", "reserved"),
        ("PING", "PONG"),
        ("SLUICE.ORDER C2#1 CANCEL", "cancelled"),
        ("SLUICE.CART C3 HOLD 3 ITEM 7 1", "reserved"),
        ("SLUICE.CART C4 HOLD", "INVALID"),
        ("SLUICE.CART C5 HOLD 5 ITEM 7 1", "insufficient"),
        ("SLUICE.PRODUCT 7 RESTOCK R6 1", "done"),
        ("SLUICE.CART C7 HOLD 7 ITEM 7 1", "reserved"),
        ("SLUICE.CART C7 SHOW", "reserved"),
        ("QUIT", "OK"),
    ];
    client.send(&rows.map(|(line, _)| resp_command(line)).concat()).unwrap();
    for (line, status) in rows {
        assert_eq!(client.receive().unwrap().status(), status, "{line}");
    }
    assert!(client.receive().is_err(), "QUIT closes the connection");
}

#[test]
fn a_pipeline_takes_the_units_that_its_earlier_commands_have_freed() {
    let (_server, mut client) = start_with_stock(2);
    let [paid, late] = ["A", "B"].map(|cart| {
        let held = answered(&mut client, &format!("SLUICE.CART {cart} HOLD ada ITEM 7 1"));
        format!("SLUICE.PAYMENT {} SETTLE pi", held.field("reference").text())
    });
    let lines = [
        (&paid[..], "sold"),
        ("SLUICE.ORDER A#1 RETURN R", "done"),
        ("SLUICE.CART B HOLD ada", "cancelled"),
        ("SLUICE.CART C HOLD bob ITEM 7 2", "reserved"),
        ("SLUICE.ORDER C#1 CANCEL", "cancelled"),
        ("SLUICE.CART D HOLD eve ITEM 7 2", "reserved"),
        ("SLUICE.CART D HOLD eve", "cancelled"),
        (&late, "sold"),
    ];
    client.send(&lines.map(|(line, _)| resp_command(line)).concat()).unwrap();
    for (line, status) in lines {
        assert_eq!(client.receive().unwrap().status(), status, "{line}");
    }
}

#[test]
fn a_connection_that_speaks_http_is_closed_before_its_body_runs() {
    let (server, mut client) = start_with_stock(1);
    let body = "SLUICE.CART A HOLD 1 ITEM 7 1\r\n";
    for head in ["POST / HTTP/1.1", "GET /x HTTP/1.0", "PUT / HTTP/1.1", "Host: localhost"] {
        let mut page = RespClient::connect(server.redis_address()).unwrap();
        page.send(format!("{head}\r\nContent-Type: text/plain\r\n\r\n{body}").as_bytes()).unwrap();
        assert_eq!(page.receive().unwrap().status(), "ERR", "{head}");
        assert!(page.receive().is_err(), "{head}");
    }
    client.send(body.as_bytes()).unwrap();
    assert_eq!(client.receive().unwrap().field("repeated").text(), "0");
}

#[tokio::test]
async fn a_client_needs_a_token_and_a_role() {
    let ([shop, admin], directory) =
        ([(); 2].map(|()| AccessToken::generate()), tempfile::tempdir().unwrap());
    let path = directory.path().join("accounts.toml");
    let account = |name, role, token: &AccessToken| {
        format!("[{name}]\nroles = [\"{role}\"]\ntokens = [\"{}\"]\n", token.hash())
    };
    std::fs::write(&path, account("shop", "buy", &shop) + &account("ann", "operate", &admin))
        .unwrap();
    let server =
        TestServer::start_with_config(|config| config.with("access.accounts", path.display()));
    let mut client = RespClient::connect(server.redis_address()).unwrap();
    let (shop_token, admin_token) = (shop.reveal(), admin.reveal());
    let (value, place) = ("b".repeat(64), format!("gQ{}", "A".repeat(148)));
    run_script(
        &mut client,
        &format!(
            "SLUICE.PRODUCT 7 SHOW -> NOAUTH
            INFO -> NOAUTH
            HELLO 3 -> NOAUTH
            AUTH guess -> WRONGPASS
            AUTH shop {admin_token} -> WRONGPASS
            PING -> NOAUTH
            AUTH ann {admin_token} -> OK
            SLUICE.PRODUCT 7 PUT 5 -> done
            SLUICE.JOIN drop 1 -> unknown_line
            SLUICE.DROP drop PAUSE -> unknown_sale
            RESET -> RESET
            SLUICE.CART C1 HOLD 1 ITEM 7 1 -> NOAUTH
            AUTH {shop_token} -> OK
            SLUICE.PRODUCT 7 RESTOCK R2 1 -> NOPERM
            SLUICE.PRODUCT 7 COUNT R2 1 -> NOPERM
            SLUICE.PRODUCT SNK REUSE 1 -> NOPERM
            SLUICE.USER 1 RESERVATIONS -> done
            SLUICE.JOIN drop 1 -> NOPERM
            SLUICE.DROP drop PAUSE -> NOPERM
            SLUICE.LINE drop BEACONVALUE {value} -> NOPERM
            SLUICE.LINE drop SHOW -> unknown_line
            SLUICE.CLAIM drop 1 {place} -> unknown_line
            SLUICE.CART C1 HOLD 1 ITEM 7 1 -> reserved
            SLUICE.PRODUCT 7 SHOW -> done stock=5"
        ),
    );
    std::fs::write(&path, account("ann", "operate", &admin)).unwrap();
    until("the revocation", async || client.call("PING").unwrap().status() == "NOAUTH").await;
    run_script(&mut client, "SLUICE.CART C1 HOLD 1 ITEM 7 1 -> NOAUTH");
}
