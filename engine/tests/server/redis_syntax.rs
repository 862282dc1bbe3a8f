//! What only the commands of the Redis port have: keywords, words with any bytes, and replies in
//! JSON.

use serde_json::Value;
use sluice_testkit::TestServer;
use sluice_testkit::resp_client::{RespClient, RespValue};

use crate::redis_port::{answered, run_script, start_with_stock};

/// Encodes a command whose words can have any bytes.
fn command(words: &[&[u8]]) -> Vec<u8> {
    let bulk = |word: &&[u8]| [format!("${}\r\n", word.len()).as_bytes(), word, b"\r\n"].concat();
    format!("*{}\r\n", words.len()).bytes().chain(words.iter().flat_map(bulk)).collect()
}

fn listed(reply: &RespValue) -> Vec<Value> {
    serde_json::from_str(reply.field("reservations").text()).unwrap()
}

#[test]
fn a_person_may_type_small_letters_durations_and_dates() {
    let (_server, mut client) = start_with_stock(9);
    run_script(
        &mut client,
        "sluice.cart A hold 42 item 7 2 hold_ms 10m -> reserved
        SLUICE.ORDER A#1 extend 2020-01-01T00:00Z -> reserved
        SLUICE.PRODUCT 7 COUNT wms-1 9 -> done
        SLUICE.PRODUCT 7 COUNT wms-0 5 TAKEN_MS 2020-01-01T00:00Z -> bad_moment
        SLUICE.PRODUCT 7 SETRETURNS PERIOD_MS 45d -> done
        SLUICE.PRODUCT 7 RETURNS -> done period_ms=3888000000
        SLUICE.PRODUCT ALL PUT UNLIMITED -> done
        SLUICE.PRODUCT 0 SHOW -> unknown_product",
    );
}

#[test]
fn a_keyword_can_be_a_name_or_a_note() {
    let (_server, mut client) = start_with_stock(2);
    run_script(
        &mut client,
        "SLUICE.PRODUCT ITEM PUT 2 -> done
        SLUICE.CART A HOLD ada item 7 2 NOTE ITEM ITEM ITEM 1 HOLD_MS 20m -> reserved
        SLUICE.ORDER A#1 SHOW -> reserved note=ITEM
        SLUICE.PRODUCT ITEM SHOW -> done held=1
        SLUICE.PAYMENT $reference SETTLE KEY -> sold
        SLUICE.ORDER A#1 RETURN R-1 ITEM ITEM 1 -> done returned=1",
    );
}

#[test]
fn json_says_too_that_a_failure_with_the_status_of_a_success_is_none() {
    let (_server, mut client) = start_with_stock(9);
    let held = answered(&mut client, "SLUICE.CART C HOLD ann ITEM 7 1");
    let settle = format!("PAYMENT {} SETTLE pi", held.field("reference").text());
    for (line, is_ok) in [
        (&settle[..], true),
        ("CART C SHOW", true),
        ("CART C HOLD ann ITEM 7 1", false),
        ("ORDER C#1 SHOW", true),
        ("ORDER C#1 CANCEL", false),
        ("ORDER never CANCEL", true),
        ("PRODUCT 7 RESTOCK never 1", false),
    ] {
        let json = answered(&mut client, &format!("SLUICE.{line} JSON"));
        assert_eq!(json.text().contains(r#""ok":false"#), !is_ok, "{line}: {json:?}");
    }
}

#[test]
fn the_last_word_is_a_text_if_the_command_needs_it() {
    let (_server, mut client) = start_with_stock(1);
    run_script(
        &mut client,
        "SLUICE.CART json HOLD 1 ITEM 7 1 NOTE JSON -> reserved
        SLUICE.CART json SHOW -> reserved note=JSON",
    );
    let reply = answered(&mut client, "SLUICE.CART json HOLD json json");
    assert_eq!(serde_json::from_str::<Value>(reply.text()).unwrap()["status"], "cancelled");
}

#[test]
fn a_pipeline_mixes_numbers_texts_and_binary_notes() {
    let server = TestServer::start_with_config(|config| config.with("adapters.deadline", "60s"));
    let mut client = RespClient::connect(server.redis_address()).unwrap();
    let (text, long) = ("a b\r\n+OK\u{1b}👟".as_bytes(), [b'x'; 129]);
    let rows: [(&[&[u8]], _); 11] = [
        (&[b"SLUICE.PRODUCT", text, b"PUT", b"9"], "done"),
        (&[b"SLUICE.PRODUCT", b"7", b"PUT", b"1"], "done"),
        (&[b"SLUICE.CART", b"1", b"HOLD", b"1", b"ITEM", b"7", b"2"], "insufficient"),
        (
            &[b"SLUICE.CART", text, b"HOLD", text, b"ITEM", text, b"1", b"NOTE", b"\xff\0"],
            "reserved",
        ),
        (&[b"SLUICE.ORDER", &long[1..], b"CANCEL"], "tombstone"),
        (&[b"SLUICE.CART", b"2", b"HOLD", text, b"ITEM", &long[1..], b"1"], "unknown_product"),
        (&[b"SLUICE.CART", b"3", b"HOLD", b"1", b"ITEM", b"7", b"1"], "reserved"),
        (&[b"SLUICE.CART", text, b"SHOW"], "reserved"),
        (&[b"SLUICE.CART", &long, b"HOLD", text, b"ITEM", text, b"1"], "INVALID"),
        (&[b"SLUICE.CART", b"4", b"HOLD", b"\xff", b"ITEM", text, b"1"], "INVALID"),
        (&[b"SLUICE.USER", text, b"RESERVATIONS"], "done"),
    ];
    client.send(&rows.map(|(words, _)| command(words)).concat()).unwrap();
    let replies = rows.map(|_| client.receive().unwrap());
    assert_eq!(replies.each_ref().map(RespValue::status), rows.map(|(_, status)| status));
    let [held] = &listed(&replies[10])[..] else { panic!("{replies:?}") };
    let text = str::from_utf8(text).unwrap();
    assert_eq!([&held["id"], &held["product"], &held["user"]], [&format!("{text}#1"), text, text]);
    assert_eq!(held["note_base64"], "/wA=");
}

#[test]
fn the_limit_names_the_lookup_that_finds_the_hold() {
    let (_server, mut client) = start_with_stock(9);
    run_script(
        &mut client,
        "SLUICE.PRODUCT 7 TERMS PER_USER_LIMIT 1 -> done
        SLUICE.CART a HOLD 1 ITEM 7 1 -> reserved
        SLUICE.CART b HOLD 2 ITEM 7 1 -> reserved
        SLUICE.PRODUCT 7 RESERVATIONS STATE CONFIRMED -> done reservations=[] remembers_from_ms=0
        SLUICE.PRODUCT 0 RESERVATIONS -> unknown_product
        SLUICE.PRODUCT 7 RESERVATIONS LIMIT 0 -> INVALID",
    );
    let refusal = answered(&mut client, "SLUICE.CART c HOLD 2 ITEM 7 1");
    assert_eq!(refusal.status(), "limit_reached");
    let advice = refusal.field("detail").text().strip_prefix("see ").unwrap();
    let lookup = advice.replace("user", "2").replace("product", "7");
    assert_eq!(listed(&answered(&mut client, &lookup))[0]["id"], "b#1");

    let first = answered(&mut client, "SLUICE.PRODUCT 7 RESERVATIONS LIMIT 1");
    let next = format!("SLUICE.PRODUCT 7 RESERVATIONS CURSOR {}", first.field("next").text());
    let pages = [listed(&first), listed(&answered(&mut client, &next))].concat();
    assert_eq!(pages.iter().map(|it| &it["id"]).collect::<Vec<_>>(), ["a#1", "b#1"]);
}
