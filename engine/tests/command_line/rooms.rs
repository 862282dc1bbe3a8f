//! Tests of `sluice room`: the settings of a waiting room, and the way of a buyer from the join to
//! the hold.

use std::time::Duration;

use serde_json::{Value, json};
use sluice_client::{Client, LineChange};
use sluice_server::http_client;
use sluice_testkit::harness::run;
use sluice_testkit::ports::repeat_until;

use crate::drop_check::assert_problems;
use crate::shop::TestShop;

/// How long a test waits for a condition.
const TIMEOUT: Duration = Duration::from_secs(120);

/// The file of a drop with product 42. It ends in the table of its waiting room.
pub const PLANNED_DROP: &str = "drop = 'drop'
opens = '2100-01-01T01:00Z'
user_rate = '1000/s'
products.42 = { stock = 10, limit = 2 }
groups.orders = {}
[waiting_room]
";

/// Returns the first state of the waiting room of `drop` that meets the condition.
pub fn wait_for_state(shop: &TestShop, condition: impl Fn(&Value) -> bool) -> Value {
    repeat_until(|| shop.expect("sluice room show drop --deadline 60s", 0, "line"), condition)
}

/// Adds a user to the waiting room of `drop`, and returns the place.
pub fn join(shop: &TestShop, user: u64) -> String {
    shop.run(&format!("sluice room join drop --user {user}")).trim().to_owned()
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
fn the_file_sets_a_room_and_chooses_the_round_of_its_beacon() {
    let shop = TestShop::start();
    shop.expect("sluice room show drop", 1, "unknown_line");
    let shown = |room: &str, names: [&str; 3]| {
        shop.apply(&format!("{PLANNED_DROP}{room}"));
        let state = shop.expect("sluice room show drop", 0, "line");
        names.iter().map(|name| state[*name].clone()).collect::<Value>()
    };
    let room = "rate = '50/s'\nwave = '3s'\nticket_time = '1m'";
    assert_eq!(
        shown(room, ["rate_per_minute", "wave_ms", "ticket_ms"]),
        json!([3000, 3000, 60_000])
    );

    // 2100-01-01T00:00Z is 4,102,444,800 s after 1970.
    let lottery = "beacon_round = 5\nbeacon_time = '2100-01-01T00:00Z'\nbeacon_period = '1m'";
    for (lead, source, own, round, time_ms) in [
        ("1h", "drand-quicknet", "", 803_213_816, 4_102_444_812_000_u64),
        ("3598s", "drand-quicknet", "", 803_213_816, 4_102_444_812_000),
        ("3597s", "drand-quicknet", "", 803_213_817, 4_102_444_815_000),
        ("3597s", "drand-default", "", 83_567_127, 4_102_444_830_000),
        ("1h", "lottery", lottery, 6, 4_102_444_860_000),
    ] {
        let room = format!("list_closes = '{lead}'\nbeacon = '{source}'\n{own}");
        let beacon = shown(&room, ["beacon_source", "beacon_round", "beacon_ms"]);
        assert_eq!(beacon, json!([source, round, time_ms]));
    }

    shop.expect("sluice room remove drop", 1, "confirmation_required");
    shop.expect("sluice room remove drop --yes", 0, "removed");
    shop.expect("sluice room remove drop --yes", 1, "unknown_line");
}

#[test]
fn a_buyer_joins_waits_and_holds_once() {
    let shop = TestShop::start();
    shop.apply(&format!("{PLANNED_DROP}wave = '500ms'\nticket_time = '1h'"));
    let place = join(&shop, 7);
    join(&shop, 8);
    join(&shop, 7);
    let claim = format!("sluice room claim drop --user 7 --place {place}");
    let waiting = shop.expect(&claim, 3, "queueing");
    assert_eq!((&waiting["stage"], &waiting["ahead"]), (&json!("before_draw"), &Value::Null));
    shop.expect(&format!("{claim} --wait 200ms"), 3, "queueing");
    shop.expect(&format!("sluice room claim drop --user 8 --place {place}"), 1, "bad_place");
    shop.expect("sluice room export drop --file list", 1, "list_open");
    let early = shop.expect("sluice room verify drop --user 7", 1, "not_proven");
    assert_eq!(early["reasons"], json!(["not_drawn", "no_beacon"]));
    let events = text_of(&shop, "sluice tail --from beginning --kind joined --no-follow");
    assert_eq!(events.matches("joined product 42 user 7 line ").count(), 2, "{events}");
    wait_for_metric(&shop, "sluice_line_places_waiting{sale=\"drop\"} 2");

    shop.run("sluice drop start drop");
    let ticket = shop.run(&format!("{claim} --quantity 5 --wait 2m"));
    assert_eq!(shop.expect(&claim, 0, "admitted")["units"], 2);
    let hold = |cart| format!("sluice cart hold {cart} 42 --user 7 --ticket {}", ticket.trim());
    shop.expect(&hold("A"), 0, "reserved");
    assert_eq!(shop.expect(&hold("B"), 1, "bad_ticket")["fault"], "not_admitted");
    shop.expect(&claim, 1, "place_passed");
    assert_eq!(shop.expect("sluice room join drop --user 8", 0, "joined")["late"], true);
    assert_problems(&shop, "no_turn no_beacon");

    assert!(text_of(&shop, "sluice room show drop").contains("phase admitting"));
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
fn a_draw_that_starts_without_its_value_is_not_proven() {
    let shop = TestShop::start();
    shop.apply(&format!(
        "{PLANNED_DROP}turn = '1m'\nlist_closes = '1d'\nbeacon = 'drand-quicknet'"
    ));
    assert_problems(&shop, "");
    let (place, value) = (join(&shop, 7), "ab".repeat(32));
    shop.expect(&format!("sluice room value drop {value}"), 1, "wrong_phase");
    shop.run("sluice drop start drop");
    wait_for_state(&shop, |state| state["ordering_key"].is_string());
    wait_for_metric(&shop, "sluice_line_beacon_awaited_time_seconds{sale=\"drop\"} 0");
    shop.expect(&format!("sluice room value drop {value}"), 1, "wrong_phase");
    assert_problems(&shop, "drawn_without_value");
    let verify = format!("sluice room verify drop --place {place} --value {value}");
    let report = shop.expect(&verify, 1, "not_proven");
    assert_eq!(
        (&report["reasons"], &report["exact_place"]),
        (&json!(["no_value_used", "root_too_late"]), &json!(1))
    );
}

#[test]
fn a_buyer_waits_for_items_and_gives_the_ticket_back() {
    let shop = TestShop::start();
    shop.apply(&format!("{PLANNED_DROP}wave = '500ms'\nticket_time = '1h'"));
    let buyer = format!("drop --user 7 --place {}", join(&shop, 7));
    let claim = |flags: &str, exit, word| {
        shop.expect(&format!("sluice room claim {buyer} {flags}"), exit, word)
    };
    shop.run("sluice product write-off 42 9; sluice drop start drop");
    assert_eq!(claim("--item 42=2 --all --wait 2m", 1, "queueing")["stage"], "no_stock");
    claim("--all", 2, "usage");
    shop.run("sluice product restock 42 9 --id in-20");
    assert_eq!(claim("--item 42=3 --wait 2m", 0, "admitted")["units"], 2);
    shop.expect(&format!("sluice room leave {buyer}"), 0, "done");
    claim("--item 42", 1, "place_passed");
}

#[test]
fn a_file_sets_the_absence_and_leaves_a_room_off() {
    let shop = TestShop::start();
    let show = || shop.expect("sluice room show drop", 0, "line");
    shop.apply(&format!("{PLANNED_DROP}absence = '0s'"));
    let before = show();
    assert_eq!(before["absence_ms"], 0);
    assert!(shop.run("sluice drop export drop").contains("absence = \"0s\""));

    shop.run("sluice door off drop --yes && sluice apply drop.toml");
    shop.apply(&format!("{PLANNED_DROP}absence = '90s'\nwave = '3s'"));
    assert_eq!((&show()["standstill"], &show()["absence_ms"]), (&json!("off"), &json!(90_000)));
    shop.expect("sluice room join drop --user 1", 1, "unknown_line");

    shop.run("sluice door on drop");
    let after = show();
    assert_eq!((&after["standstill"], &after["absence_ms"]), (&Value::Null, &json!(90_000)));
    assert_eq!(after["commitment"], before["commitment"]);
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
    shop.run("sluice room remove air --yes; sluice door on air");
    assert_eq!(export(), of_file);

    let slower = LineChange { rate_per_minute: Some(420), ..LineChange::default() };
    run(async {
        let client = Client::connect(&shop.node.url).await.unwrap().with_deadline(TIMEOUT);
        assert!(client.put_line("air", slower).await.unwrap().is_done());
    });
    let of_staff = export();
    let claim = "sluice room claim air --user ada --place $(cat place)";
    let enter = format!("sluice room join air --user ada >place; {claim} --wait 2m >ticket");
    let hold = "sluice cart hold C A --user ada --ticket $(cat ticket)";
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
}
