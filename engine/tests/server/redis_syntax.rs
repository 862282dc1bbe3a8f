//! What only the commands of the Redis port have: the product beside an id, keywords, words with
//! any bytes, and replies in JSON.

use serde_json::Value;
use sluice_client::new_reservation_id;
use sluice_testkit::TestServer;
use sluice_testkit::http_client::HttpClient;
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
fn a_command_about_an_id_must_name_a_product_of_this_id() {
    let (_server, mut client) = start_with_stock(9);
    run_script(
        &mut client,
        "SLUICE.PRODUCT SNK PUT 9 -> done
        SLUICE.RESERVE 7 #1 1 1 -> reserved
        SLUICE.CONFIRM 8 #1 -> id_conflict
        SLUICE.CONFIRM 07 #1 -> id_conflict
        SLUICE.CONFIRM SNK #1 -> id_conflict
        SLUICE.CANCEL 8 #1 -> id_conflict
        SLUICE.EXTEND 8 #1 2020-01-01T00:00Z -> id_conflict
        SLUICE.RESERVE SNK 2026-1 ada 1 -> reserved
        SLUICE.CONFIRM snk 2026-1 -> id_conflict
        SLUICE.CONFIRM 7 2026-1 -> id_conflict
        SLUICE.RESOLVE SNK 2026-2 -> tombstone
        SLUICE.CANCEL OTHER 2026-2 -> tombstone
        SLUICE.ORDER A-1 RESERVE ada ITEM 7 1 ITEM SNK 1 -> reserved
        SLUICE.SHOW SNK A-1 -> reserved order=A-1 item=1
        SLUICE.CANCEL 8 A-1 -> id_conflict
        SLUICE.ORDER A-1 CHANGE ada 2 ITEM SNK 1 -> reserved
        SLUICE.CONFIRM 7 A-1 VERSION 1 -> changed
        SLUICE.CONFIRM SNK A-1 VERSION 2 -> confirmed",
    );
}

#[test]
fn a_person_may_type_small_letters_durations_and_dates() {
    let (server, mut client) = start_with_stock(9);
    HttpClient::new(server.http_address()).done("PUT /v1/sales/drop");
    run_script(
        &mut client,
        "sluice.reserve 7 A-1 42 2 HOLD_MS 10m -> reserved
        SLUICE.EXTEND 7 A-1 2020-01-01T00:00Z -> reserved
        SLUICE.PRODUCT 7 COUNT wms-1 9 -> done
        SLUICE.PRODUCT 7 COUNT wms-0 5 TAKEN_MS 2020-01-01T00:00Z -> bad_moment
        SLUICE.PRODUCT 7 SETRETURNS PERIOD_MS 45d -> done
        SLUICE.PRODUCT 7 RETURNS -> done period_ms=3888000000
        SLUICE.PRODUCT ALL PUT UNLIMITED -> done
        SLUICE.PRODUCT 0 SHOW -> unknown_product
        SLUICE.SALE drop LIMIT 1 -> done
        SLUICE.SALE drop SHOW -> done per_user_limit=1",
    );
}

#[test]
fn a_keyword_can_be_a_name_or_a_note() {
    let (_server, mut client) = start_with_stock(2);
    run_script(
        &mut client,
        "SLUICE.PRODUCT ITEM PUT 2 -> done
        SLUICE.ORDER A-1 RESERVE ada item 7 2 NOTE ITEM ITEM ITEM 1 HOLD_MS 20m -> reserved
        SLUICE.SHOW ITEM A-1 -> reserved item_count=2 note=ITEM
        SLUICE.ORDER A-1 CHANGE ada 2 ITEM ITEM 1 CONFIRM 1 -> confirmed
        SLUICE.ORDER A-1 RETURN R-1 ITEM ITEM 1 -> done returned=1",
    );
}

#[test]
fn json_says_too_that_a_failure_with_the_status_of_a_success_is_none() {
    let (_server, mut client) = start_with_stock(9);
    run_script(&mut client, "SLUICE.ORDER held RESERVE ann ITEM 7 1 -> reserved");
    for (line, is_ok) in [
        ("ORDER held RESERVE ann ITEM 7 1 CONFIRM 1", false),
        ("CONFIRM 7 held", true),
        ("ORDER held RESERVE ann ITEM 7 1 CONFIRM 1", true),
        ("ORDER held CHANGE ann 2 ITEM 7 2", false),
        ("CANCEL 7 held", false),
        ("CANCEL 7 never", true),
        ("RESERVE 7 never ann 1", false),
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
        "SLUICE.RESERVE 7 json 1 1 NOTE JSON -> reserved
        SLUICE.SHOW 7 json -> reserved note=JSON",
    );
    let reply = answered(&mut client, "SLUICE.CONFIRM 7 json json");
    assert_eq!(serde_json::from_str::<Value>(reply.text()).unwrap()["status"], "confirmed");
}

#[test]
fn a_pipeline_mixes_numbers_texts_and_binary_notes() {
    let server = TestServer::start_with_config(|config| config.with("adapters.deadline", "60s"));
    let mut client = RespClient::connect(server.redis_address()).unwrap();
    let (text, long) = ("a b\r\n+OK\u{1b}👟".as_bytes(), [b'x'; 129]);
    let [first, second] = [(); 2].map(|()| new_reservation_id().to_string());
    let rows: [(&[&[u8]], _); 11] = [
        (&[b"SLUICE.PRODUCT", text, b"PUT", b"9"], "done"),
        (&[b"SLUICE.PRODUCT", b"7", b"PUT", b"1"], "done"),
        (&[b"SLUICE.RESERVE", b"7", first.as_bytes(), b"1", b"2"], "insufficient"),
        (&[b"SLUICE.RESERVE", text, text, text, b"1", b"NOTE", b"\xff\0"], "reserved"),
        (&[b"SLUICE.RESOLVE", text, b"unused"], "tombstone"),
        (&[b"SLUICE.RESERVE", b"none", &long[1..], text, b"1"], "unknown_product"),
        (&[b"SLUICE.RESERVE", b"7", second.as_bytes(), b"1", b"1"], "reserved"),
        (&[b"SLUICE.CONFIRM", text, text], "confirmed"),
        (&[b"SLUICE.RESERVE", text, &long, text, b"1"], "INVALID"),
        (&[b"SLUICE.RESERVE", text, b"1", b"\xff", b"1"], "INVALID"),
        (&[b"SLUICE.USER", text, b"RESERVATIONS"], "done"),
    ];
    client.send(&rows.map(|(words, _)| command(words)).concat()).unwrap();
    let replies = rows.map(|_| client.receive().unwrap());
    assert_eq!(replies.each_ref().map(RespValue::status), rows.map(|(_, status)| status));
    let [sold] = &listed(&replies[10])[..] else { panic!("{replies:?}") };
    assert_eq!([&sold["id"], &sold["product"], &sold["user"]], [str::from_utf8(text).unwrap(); 3]);
    assert_eq!(sold["note_base64"], "/wA=");
}

#[test]
fn the_limit_names_the_lookup_that_finds_the_hold() {
    let (_server, mut client) = start_with_stock(9);
    run_script(
        &mut client,
        "SLUICE.PRODUCT 7 TERMS PER_USER_LIMIT 1 -> done
        SLUICE.RESERVE 7 a 1 1 -> reserved
        SLUICE.RESERVE 7 b 2 1 -> reserved
        SLUICE.PRODUCT 7 RESERVATIONS STATE CONFIRMED -> done reservations=[] remembers_from_ms=0
        SLUICE.PRODUCT 0 RESERVATIONS -> unknown_product
        SLUICE.PRODUCT 7 RESERVATIONS LIMIT 0 -> INVALID",
    );
    let refusal = answered(&mut client, "SLUICE.RESERVE 7 c 2 1");
    let words: Vec<_> = refusal.elements().iter().map(RespValue::text).collect();
    assert_eq!(words[..6], ["limit_reached", "limit", "1", "user_units", "1", "detail"]);
    let lookup =
        words[6].strip_prefix("see ").unwrap().replace("user", "2").replace("product", "7");
    assert_eq!(listed(&answered(&mut client, &lookup))[0]["id"], "b");

    let first = answered(&mut client, "SLUICE.PRODUCT 7 RESERVATIONS LIMIT 1");
    let next = format!("SLUICE.PRODUCT 7 RESERVATIONS CURSOR {}", first.field("next").text());
    let pages = [listed(&first), listed(&answered(&mut client, &next))].concat();
    assert_eq!(pages.iter().map(|it| &it["id"]).collect::<Vec<_>>(), ["a", "b"]);
}
