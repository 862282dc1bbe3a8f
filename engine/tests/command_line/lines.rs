//! Tests of `sluice line`: the settings of a line, and the way of a buyer from the join to the
//! reservation.

use std::time::Duration;

use serde_json::{Value, json};
use sluice_server::http_client;
use sluice_testkit::ports::repeat_until;

use crate::sale_check::assert_problems;
use crate::shop::TestShop;

/// How long a test waits for a condition.
const TIMEOUT: Duration = Duration::from_secs(120);

/// Creates the sale `drop` with product 42. It opens in a week, and nothing but a line is missing.
pub const PLANNED_SALE: &str = "\
    sluice sale put drop --user-rate 1000/s --opens +7d
    sluice product put 42 --stock 10 --per-user-limit 2
    sluice sale product add drop 42
    sluice group create orders";

/// Returns the first state of the line of `drop` that meets the condition.
pub fn wait_for_state(shop: &TestShop, condition: impl Fn(&Value) -> bool) -> Value {
    repeat_until(|| shop.expect("sluice line show drop --deadline 60s", 0, "line"), condition)
}

/// Adds a user to the line of `drop`, and returns the place.
pub fn join(shop: &TestShop, user: u64) -> String {
    shop.run(&format!("sluice line join drop --user {user}")).trim().to_owned()
}

/// Returns the text of a command, which must fit the terminal.
pub fn text_of(shop: &TestShop, command: &str) -> String {
    let text = String::from_utf8(shop.shell(command).stdout).unwrap();
    assert_eq!(text.lines().find(|line| line.chars().count() > 80), None, "{text}");
    text.split_whitespace().collect::<Vec<_>>().join(" ")
}

/// Returns the metrics when they contain this line. They show a join after the next step of a line.
fn wait_for_metric(shop: &TestShop, line: &str) -> String {
    let address = shop.node.ops.trim_start_matches("http://");
    let read = || http_client::get(address, "/metrics", TIMEOUT).unwrap().1;
    repeat_until(read, |metrics| metrics.lines().any(|found| found == line))
}

#[test]
fn put_changes_only_the_given_settings() {
    let shop = TestShop::start();
    shop.expect("sluice line put drop", 1, "unknown_sale");
    shop.run("sluice sale put drop");
    shop.expect("sluice line show drop", 1, "unknown_line");
    let put =
        |flags: &str, exit, word| shop.expect(&format!("sluice line put drop {flags}"), exit, word);
    let shown = |names: &[&str]| {
        let state = shop.expect("sluice line show drop", 0, "line");
        names.iter().map(|name| state[*name].clone()).collect::<Value>()
    };
    put("--rate 50/s --wave 3s", 0, "created");
    put("--ticket-time 1m", 0, "done");
    put("--rate 3000/min", 0, "unchanged");
    assert_eq!(shown(&["rate_per_minute", "wave_ms", "ticket_ms"]), json!([3000, 3000, 60_000]));
    assert_eq!(put("--wave 1ms", 1, "invalid")["field"], "wave_ms");
    shop.expect("sluice sale put drop --tickets optional", 1, "invalid");

    // 2100-01-01T00:00Z is 4,102,444,800 s after 1970.
    let beacon = || shown(&["beacon_source", "beacon_round", "beacon_ms"]);
    put("--beacon drand-quicknet", 2, "usage");
    put("--beacon-round 7", 2, "usage");
    put("--beacon drand-quicknet --early-until 2100-01-01T00:00Z", 0, "done");
    assert_eq!(beacon(), json!(["drand-quicknet", 803_213_816, 4_102_444_812_000_u64]));
    put("--early-until 2100-01-01T00:00:02Z", 0, "done");
    assert_eq!(beacon(), json!(["drand-quicknet", 803_213_816, 4_102_444_812_000_u64]));
    put("--early-until 2100-01-01T00:00:03Z", 0, "done");
    assert_eq!(beacon(), json!(["drand-quicknet", 803_213_817, 4_102_444_815_000_u64]));
    put("--beacon-round 803213820 --beacon-time 2100-01-01T00:00:25Z", 2, "usage");
    put("--beacon-round 803213820 --beacon-time 2100-01-01T00:00:24Z", 0, "done");
    put("--wave 4s", 0, "done");
    assert_eq!(beacon(), json!(["drand-quicknet", 803_213_820, 4_102_444_824_000_u64]));
    put("--beacon drand-default", 0, "done");
    assert_eq!(beacon(), json!(["drand-default", 83_567_127, 4_102_444_830_000_u64]));
    put("--beacon lottery --beacon-round 5", 2, "usage");
    put("--beacon lottery --beacon-round 5 --beacon-time 2100-01-01T00:01Z", 0, "done");
    put("--beacon-round 6", 0, "done");
    assert_eq!(beacon(), json!(["lottery", 6, 4_102_444_860_000_u64]));
    put("--beacon none", 0, "done");
    assert_eq!(shown(&["beacon_source", "early_until_ms"]), json!([null, 4_102_444_803_000_u64]));

    shop.expect("sluice line remove drop", 1, "confirmation_required");
    shop.expect("sluice line remove drop --yes", 0, "removed");
    shop.expect("sluice line remove drop --yes", 1, "unknown_line");
}

#[test]
fn a_buyer_joins_waits_and_reserves_once() {
    let shop = TestShop::start();
    shop.run(PLANNED_SALE);
    shop.run("sluice line put drop --wave 500ms --ticket-time 1h");
    let place = join(&shop, 7);
    join(&shop, 8);
    join(&shop, 7);
    let claim = format!("sluice line claim drop --user 7 --place {place}");
    let waiting = shop.expect(&claim, 3, "queueing");
    assert_eq!((&waiting["stage"], &waiting["ahead"]), (&json!("before_draw"), &Value::Null));
    shop.expect(&format!("{claim} --wait 200ms"), 3, "queueing");
    shop.expect(&format!("sluice line claim drop --user 8 --place {place}"), 1, "bad_place");
    shop.expect("sluice line export drop --file list", 1, "list_open");
    let early = shop.expect("sluice line verify drop --user 7", 1, "not_proven");
    assert_eq!(early["reasons"], json!(["not_drawn", "no_beacon"]));
    let events = text_of(&shop, "sluice tail --from beginning --kind joined --no-follow");
    assert_eq!(events.matches("joined product 42 user 7 line ").count(), 2, "{events}");
    wait_for_metric(&shop, "sluice_line_places_waiting{sale=\"drop\"} 2");

    shop.run("sluice sale open drop");
    let ticket = shop.run(&format!("{claim} --quantity 5 --wait 2m"));
    assert_eq!(shop.expect(&claim, 0, "admitted")["units"], 2);
    let reserve = format!("sluice reserve 42 --user 7 --ticket {}", ticket.trim());
    shop.expect(&reserve, 0, "reserved");
    assert_eq!(shop.expect(&reserve, 1, "bad_ticket")["fault"], "not_admitted");
    shop.expect(&claim, 1, "place_passed");
    assert_eq!(shop.expect("sluice line join drop --user 8", 0, "joined")["late"], true);
    assert_eq!(shop.expect("sluice sale show drop", 0, "sale")["line"], "admitting");
    assert_problems(&shop, "no_beacon");

    assert!(text_of(&shop, "sluice line show drop").contains("phase admitting"));
    let metrics = wait_for_metric(&shop, "sluice_line_late_joins_total{sale=\"drop\"} 1");
    for line in [
        "sluice_line_phase{sale=\"drop\",phase=\"admitting\"} 1",
        "sluice_line_phase{sale=\"drop\",phase=\"gathering\"} 0",
        "sluice_line_early_joins_total{sale=\"drop\"} 3",
        "sluice_line_crowd{sale=\"drop\"} 2",
        "sluice_line_applicants{sale=\"drop\"} 0",
        "sluice_line_tickets{sale=\"drop\"} 0",
        "sluice_line_tickets_issued_total{sale=\"drop\"} 1",
        "sluice_line_tickets_used_total{sale=\"drop\"} 1",
        "sluice_rejections_total{reason=\"ticket_not_admitted\"} 1",
    ] {
        assert!(metrics.lines().any(|found| found == line), "{line} is not in\n{metrics}");
    }
}

#[test]
fn a_line_that_starts_without_its_value_is_not_proven() {
    let shop = TestShop::start();
    shop.run(PLANNED_SALE);
    shop.run("sluice line put drop --early-until +1d --beacon drand-quicknet");
    assert_problems(&shop, "");
    let (place, value) = (join(&shop, 7), "ab".repeat(32));
    shop.expect(&format!("sluice line value drop {value}"), 1, "wrong_phase");
    shop.run("sluice sale open drop");
    wait_for_state(&shop, |state| state["ordering_key"].is_string());
    wait_for_metric(&shop, "sluice_line_beacon_awaited_time_seconds{sale=\"drop\"} 0");
    shop.expect(&format!("sluice line value drop {value}"), 1, "wrong_phase");
    shop.expect("sluice line put drop --beacon none", 1, "wrong_phase");
    assert_problems(&shop, "drawn_without_value");
    let verify = format!("sluice line verify drop --place {place} --value {value}");
    let report = shop.expect(&verify, 1, "not_proven");
    assert_eq!(
        (&report["reasons"], &report["exact_place"]),
        (&json!(["no_value_used", "list_closed_early"]), &json!(1))
    );
}

#[test]
fn a_buyer_waits_for_items_and_gives_the_ticket_back() {
    let shop = TestShop::start();
    shop.run(PLANNED_SALE);
    shop.run("sluice line put drop --wave 500ms --ticket-time 1h");
    let buyer = format!("drop --user 7 --place {}", join(&shop, 7));
    let claim = |flags: &str, exit, word| {
        shop.expect(&format!("sluice line claim {buyer} {flags}"), exit, word)
    };
    assert_eq!(claim("--item 42=11 --all --wait", 1, "queueing")["stage"], "no_stock");
    claim("--all", 2, "usage");
    shop.run("sluice sale open drop");
    assert_eq!(claim("--item 42=3 --wait", 0, "admitted")["units"], 2);
    shop.expect(&format!("sluice line leave {buyer}"), 0, "done");
    claim("--item 42", 1, "place_passed");
}

#[test]
fn both_forms_of_a_file_set_the_absence_and_leave_a_room_off() {
    let shop = TestShop::start();
    for form in ["drop", "sale"] {
        let file = |room: &str| {
            format!("{form} = '{form}'\nproducts.{form}.stock = 5\nwaiting_room = {{ {room} }}")
        };
        let show = || shop.expect(&format!("sluice line show {form}"), 0, "line");
        shop.write("a.toml", file("absence = '0s'"));
        shop.run("sluice apply a.toml");
        let before = show();
        assert_eq!(before["absence_ms"], 0);
        assert!(shop.run(&format!("sluice sale export {form}")).contains("absence = \"0s\""));

        shop.run(&format!("sluice door off {form} --yes && sluice apply a.toml"));
        shop.write("a.toml", file("absence = '90s', wave = '3s'"));
        shop.run("sluice apply a.toml");
        assert_eq!((&show()["standstill"], &show()["absence_ms"]), (&json!("off"), &json!(90_000)));
        shop.expect(&format!("sluice line join {form} --user 1"), 1, "unknown_line");

        shop.expect(&format!("sluice line put {form} --absence 2h"), 2, "usage");
        shop.run(&format!("sluice line put {form} --absence 1m"));
        let after = show();
        assert_eq!((&after["standstill"], &after["absence_ms"]), (&Value::Null, &json!(60_000)));
        assert_eq!(after["commitment"], before["commitment"]);
    }
}

const ROOM_FILE: &str = "drop = 'air'
drop_rate = '900/s'
products.A.stock = 9
waiting_room = { wave = '500ms', turn = '10m', login = true, lots_per_address = 3 }";

#[test]
fn a_reset_ends_places_and_tickets_and_no_new_room_loses_its_settings() {
    let shop = TestShop::start();
    shop.write("air.toml", ROOM_FILE);
    shop.run("sluice apply air.toml --yes; sluice drop start air --yes");
    let export = || shop.run("sluice drop export air");
    let of_file = export();
    assert!(of_file.contains("900/s") && of_file.contains("login"), "{of_file}");
    for command in ["room put", "line put", "door on"] {
        shop.run(&format!("sluice room remove air --yes; sluice {command} air"));
        assert_eq!(export(), of_file, "{command}");
    }

    shop.run("sluice room put air --rate 7/s");
    let of_staff = export();
    let claim = "sluice room claim air --user ada --place $(cat place)";
    let enter = format!("sluice room join air --user ada >place; {claim} --wait 2m >ticket");
    let hold = "sluice cart hold C A --user ada --one-purchase --ticket $(cat ticket)";
    shop.run(&enter);
    assert_eq!(shop.expect("sluice room reset air", 1, "confirmation_required")["tickets"], 1);
    assert!(text_of(&shop, "sluice room reset air --yes").starts_with("reset drop air"));
    assert_eq!(export(), of_staff);
    shop.expect(hold, 1, "bad_ticket");
    shop.expect(claim, 1, "bad_place");
    shop.run(&format!("{enter}; {hold} --json >held; sluice room reset air --yes"));
    shop.run("sluice payment settle $(jq -r .reference held) pay-1");

    shop.run("sluice door off air --yes; ! sluice room reset air --yes");
    shop.run("sluice cart hold D A --user bob");
    shop.write("air.toml", format!("sale_rate = '1/s'\n{ROOM_FILE}"));
    assert!(shop.run("! sluice apply air.toml 2>&1").contains("older name"));
}
