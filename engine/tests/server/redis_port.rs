//! The commands of the Redis port, and their order in a pipeline.

use serde_json::{Value, json};
use sluice_access::token::AccessToken;
use sluice_client::{ReservationId, new_reservation_id};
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

/// Replaces `#1` to `#9` by ids.
fn with_ids(line: &str, ids: &[ReservationId; 9]) -> String {
    (1..)
        .zip(ids)
        .fold(line.to_owned(), |line, (n, id)| line.replace(&format!("#{n}"), &id.to_string()))
}

/// Runs lines of the form `COMMAND -> status field=value`.
pub fn run_script(client: &mut RespClient, script: &str) {
    let ids = [(); 9].map(|()| new_reservation_id());
    for line in script.lines().map(str::trim).filter(|line| !line.is_empty()) {
        let (command, expected) = line.split_once(" -> ").unwrap();
        let reply = answered(client, &with_ids(command, &ids));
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
        SLUICE.RESERVE 7 #1 1 -> INVALID
        SLUICE.RESERVE 7 order\0 1 1 -> INVALID
        SLUICE.RESERVE 7 #1  1 -> INVALID
        SLUICE.RESERVE 7 #1 1 -1 -> INVALID
        SLUICE.RESERVE 7 #1 1 4294967296 -> INVALID
        SLUICE.RESERVE 7 #1 1 0 -> INVALID
        SLUICE.RESERVE 0 #1 1 1 -> INVALID
        SLUICE.RESERVE 7 #1 1 1 TICKET x -> INVALID
        SLUICE.RESERVE 7 #1 1 1 NOW -> INVALID
        SLUICE.PRODUCT 7 TERMS HOLD_MS 1000 HOLD_MS 2000 -> INVALID
        SLUICE.PRODUCT 7 TERMS LATE_CONFIRMS 2 -> INVALID
        SLUICE.ORDER A-1 RESERVE ada ITEM 7 -> INVALID
        SLUICE.ORDER A-1 RETURN R-1 7 1 -> INVALID
        SLUICE.ORDER A-1 CHANGE ada 1 ITEM 7 1 -> INVALID
        SLUICE.RESERVE 7 00000000000170008000000000000001 1 1 -> TOO_OLD
        SLUICE.JOIN Drop 1 -> INVALID
        SLUICE.JOIN drop\0 1 -> INVALID
        SLUICE.JOIN drop 1 TIER 256 -> INVALID
        SLUICE.CLAIM drop 1 x -> INVALID
        SLUICE.LINE drop OPEN -> INVALID
        SLUICE.LINE drop BEACONVALUE abc -> INVALID
        SLUICE.LINE drop PUT WAVE_MS 1000 WAVE_MS 2000 -> INVALID
        SLUICE.LINE drop PUT BEACON drand 1 2 -> INVALID
        SLUICE.LINE drop PUT ANNOUNCE 5 BEACON drand 1 -> INVALID
        MULTI -> OK
        SLUICE.RESERVE 7 #1 1 1 -> EXECABORT
        EXEC -> EXECABORT
        SLUICE.PRODUCT 7 SHOW -> done free=1",
    );
    // A line break in a word must not end the error early.
    assert_eq!(client.call("A\r\n+OK").unwrap().status(), "ERR");
    assert_eq!(client.call("PING").unwrap().status(), "PONG");
}

#[test]
fn the_fields_of_a_reply_keep_their_released_order() {
    let (_server, mut client) = start_with_stock(1);
    let ids = [(); 9].map(|()| new_reservation_id());
    for (line, expected) in [
        ("SLUICE.RESERVE 7 #1 1 1", "sequence deadline_ms repeated"),
        ("SLUICE.RESERVE 7 #2 1 1", "free held earliest_return_ms"),
        ("SLUICE.RESOLVE 7 #1", "sequence deadline_ms final"),
        ("SLUICE.CANCEL 7 #1", "sequence repeated"),
        ("SLUICE.SHOW 7 #1", "sequence reason product user quantity final"),
        ("SLUICE.PRODUCT 7 PUT 2", "stock_at_creation stock unlimited stock_set detail"),
        (
            "SLUICE.PRODUCT 7 SHOW",
            "product stock free held sold unlimited per_user_limit hold_ms opens_ms closes_ms \
             sealed retired",
        ),
    ] {
        let reply = answered(&mut client, &with_ids(line, &ids));
        let names: Vec<_> = reply.elements()[1..].iter().step_by(2).map(RespValue::text).collect();
        assert!(names.join(" ").starts_with(expected), "{line}: {reply:?}");
    }
}

#[test]
fn the_json_variant_returns_one_string() {
    let (_server, mut client) = start_with_stock(0);
    let line = format!("SLUICE.RESERVE 7 {} 18446744073709551615 1 json", new_reservation_id());
    let reply: Value = serde_json::from_str(answered(&mut client, &line).status()).unwrap();
    let expected =
        json!({ "status": "insufficient", "free": "0", "held": "0", "earliest_return_ms": "0" });
    assert_eq!(reply, expected);
}

#[test]
fn the_commands_of_a_pipeline_take_effect_in_their_order() {
    let server = TestServer::start_with_config(|config| config.with("adapters.deadline", "60s"));
    let mut client = RespClient::connect(server.redis_address()).unwrap();
    let ids = [(); 9].map(|()| new_reservation_id());
    let rows = [
        ("SLUICE.PRODUCT 7 PUT 2", "done"),
        ("SLUICE.RESERVE 7 #1 1 1", "reserved"),
        ("SLUICE.RESERVE 7 #2 2 1", "reserved"),
        ("SLUICE.CONFIRM 7 #1", "confirmed"),
        ("PING", "PONG"),
        ("SLUICE.CANCEL 7 #2", "cancelled"),
        ("SLUICE.RESERVE 7 #3 3 1", "reserved"),
        ("SLUICE.RESERVE 7 #4", "INVALID"),
        ("SLUICE.RESERVE 7 #5 5 1", "insufficient"),
        ("SLUICE.PRODUCT 7 RESTOCK #6 1", "done"),
        ("SLUICE.RESERVE 7 #7 7 1", "reserved"),
        ("SLUICE.SHOW 7 #7", "reserved"),
        ("QUIT", "OK"),
    ];
    client.send(&rows.map(|(line, _)| resp_command(&with_ids(line, &ids))).concat()).unwrap();
    for (line, status) in rows {
        assert_eq!(client.receive().unwrap().status(), status, "{line}");
    }
    assert!(client.receive().is_err(), "QUIT closes the connection");
}

#[test]
fn a_pipeline_takes_the_units_that_its_earlier_commands_have_freed() {
    let (_server, mut client) = start_with_stock(2);
    let lines = [
        ("SLUICE.ORDER A RESERVE ada ITEM 7 2", "reserved"),
        ("SLUICE.ORDER A CHANGE ada 2 ITEM 7 1", "reserved"),
        ("SLUICE.RESERVE 7 B bob 1", "reserved"),
        ("SLUICE.CANCEL 7 B", "cancelled"),
        ("SLUICE.ORDER C RESERVE eve ITEM 7 1 CONFIRM 1", "confirmed"),
        ("SLUICE.ORDER C RETURN R", "done"),
        ("SLUICE.ORDER A CHANGE ada 3 ITEM 7 2", "reserved"),
    ];
    client.send(&lines.map(|(line, _)| resp_command(line)).concat()).unwrap();
    for (line, status) in lines {
        assert_eq!(client.receive().unwrap().status(), status, "{line}");
    }
}

/// The reply to the copy needs a read, and that to the other reserve does not.
#[tokio::test]
async fn a_pipeline_says_whether_an_expiry_is_final() {
    let (_server, mut client) = start_with_stock(9);
    run_script(&mut client, "SLUICE.RESERVE 7 old 1 1 HOLD_MS 1 -> reserved");
    let status =
        |client: &mut RespClient| answered(client, "SLUICE.SHOW 7 old").status().to_owned();
    until("the expiry", async || status(&mut client) == "expired").await;
    for is_final in ["0", "1"] {
        let ids = ["old".to_owned(), new_reservation_id().to_string()];
        let pipeline = ids.map(|id| resp_command(&format!("SLUICE.RESERVE 7 {id} 1 1")));
        client.send(&pipeline.concat()).unwrap();
        let [copy, other] = [(); 2].map(|()| client.receive().unwrap());
        assert_eq!([copy.status(), other.status()], ["expired", "reserved"]);
        assert_eq!(copy.field("final").text(), is_final);
        run_script(&mut client, "SLUICE.CANCEL 7 old -> expired");
    }
}

#[test]
fn a_connection_that_speaks_http_is_closed_before_its_body_runs() {
    let (server, mut client) = start_with_stock(1);
    let body = format!("SLUICE.RESERVE 7 {} 1 1\r\n", new_reservation_id());
    for head in ["POST / HTTP/1.1", "GET /x HTTP/1.0", "PUT / HTTP/1.1", "Host: localhost"] {
        let mut page = RespClient::connect(server.redis_address()).unwrap();
        page.send(format!("{head}\r\nContent-Type: text/plain\r\n\r\n{body}").as_bytes()).unwrap();
        assert_eq!(page.receive().unwrap().status(), "ERR", "{head}");
        assert!(page.receive().is_err(), "{head}");
    }
    client.send(body.as_bytes()).unwrap();
    assert_eq!(client.receive().unwrap().status(), "reserved", "the unit was still free");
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
            SLUICE.LINE drop PUT -> unknown_sale
            RESET -> RESET
            SLUICE.RESERVE 7 #1 1 1 -> NOAUTH
            AUTH {shop_token} -> OK
            SLUICE.PRODUCT 7 RESTOCK #2 1 -> NOPERM
            SLUICE.PRODUCT 7 COUNT #2 1 -> NOPERM
            SLUICE.PRODUCT SNK REUSE 1 -> NOPERM
            SLUICE.USER 1 RESERVATIONS -> done
            SLUICE.JOIN drop 1 -> NOPERM
            SLUICE.LINE drop PUT -> NOPERM
            SLUICE.LINE drop REMOVE -> NOPERM
            SLUICE.LINE drop BEACONVALUE {value} -> NOPERM
            SLUICE.LINE drop SHOW -> unknown_line
            SLUICE.CLAIM drop 1 {place} -> unknown_line
            SLUICE.RESERVE 7 #1 1 1 -> reserved
            SLUICE.PRODUCT 7 SHOW -> done stock=5"
        ),
    );
    std::fs::write(&path, account("ann", "operate", &admin)).unwrap();
    until("the revocation", async || client.call("PING").unwrap().status() == "NOAUTH").await;
    run_script(&mut client, "SLUICE.RESERVE 7 #1 1 1 -> NOAUTH");
}
