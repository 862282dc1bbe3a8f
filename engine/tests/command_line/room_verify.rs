//! Tests that `sluice room verify` proves an honest draw, and finds each change of its inputs.

use std::fs;

use serde_json::{Value, json};
use sluice_client::{Bytes32, Draw, Place, PlaceClaims, UserId, Utc};
use sluice_protocol::ticket::{KeySecret, TicketKey};
use sluice_testkit::saved_forms::saved_forms;

use crate::drop_check::assert_problems;
use crate::rooms::{PLANNED_DROP, join, text_of, wait_for_state};
use crate::shop::TestShop;

/// The early list. Two users join twice.
const JOINS: [u64; 9] = [11, 12, 13, 11, 14, u64::MAX, 15, 16, 13];

const VALUE: &str = "5a5a5a5a5a5a5a5a5a5a5a5a5a5a5a5a5a5a5a5a5a5a5a5a5a5a5a5a5a5a5a5a";
const OTHER_HASH: &str = "0101010101010101010101010101010101010101010101010101010101010101";

/// The flags with which a verifier can prove the order of a [`DrawnLine`].
fn knowledge() -> String {
    format!("--value {VALUE} --saved saved --saved drawn --trust-source")
}

/// A line after an honest draw. The file `saved` has its state from before the value, `drawn` has
/// its state from after the draw, and `list` has its export.
struct DrawnLine {
    shop: TestShop,
    /// The place of each join.
    places: Vec<String>,
    state: Value,
}

impl DrawnLine {
    fn new() -> Self {
        let shop = TestShop::start();
        let (places, saved) = close_list(&shop);
        fs::write(shop.path("saved"), saved.to_string()).unwrap();
        wait_for_state(&shop, |state| state["time_ms"].as_u64() >= saved["beacon_ms"].as_u64());
        assert_problems(&shop, "!beacon_value_missing");
        shop.expect(&format!("sluice room value drop {VALUE}"), 0, "done");
        assert_problems(&shop, "");
        let state = wait_for_state(&shop, |state| state["ordering_key"].is_string());
        fs::write(shop.path("drawn"), state.to_string()).unwrap();
        shop.expect("sluice room export drop --file list --for-auditor", 0, "exported");
        Self { shop, places, state }
    }

    /// Checks the verdict and the reasons. A reason of a contradiction starts with `!`.
    fn verify(&self, flags: &str, reasons: &str) -> Value {
        let (exit, word) = match reasons {
            "" => (0, "proven"),
            _ if reasons.starts_with('!') => (1, "contradicted"),
            _ => (1, "not_proven"),
        };
        let report = self.shop.expect(&format!("sluice room verify {flags}"), exit, word);
        let expected: Vec<_> = reasons.trim_start_matches('!').split_whitespace().collect();
        assert_eq!(report["reasons"], json!(expected), "{flags}");
        assert!(word != "contradicted" || report["exact_place"].is_null(), "{report}");
        report
    }

    /// Copies a file to the file `changed`, and replaces members of the state in its first line.
    fn change_state(&self, file: &str, members: &Value) {
        let text = self.shop.read(file);
        let (header, users) = text.split_once('\n').unwrap_or((&text, ""));
        let mut state: Value = serde_json::from_str(header).unwrap();
        state.as_object_mut().unwrap().extend(members.as_object().unwrap().clone());
        self.write_changed(&format!("{state}\n{users}"));
    }

    fn write_changed(&self, text: &str) {
        fs::write(self.shop.path("changed"), text).unwrap();
    }
}

/// Creates a waiting room with [`JOINS`], and closes its list. Returns the places, and a state with
/// the root from before the time of the value.
fn close_list(shop: &TestShop) -> (Vec<String>, Value) {
    let file = format!("{PLANNED_DROP}turn = '1m'\nlist_closes = '11s'\n");
    shop.apply(&file);
    let places = JOINS.iter().map(|user| join(shop, *user)).collect();
    let closes_ms = wait_for_state(shop, |_| true)["time_ms"].as_u64().unwrap() + 4000;
    let file = file.replace("2100-01-01T01:00Z", &Utc(closes_ms + 11_000).to_string());
    shop.apply(&format!(
        "{file}beacon = 'lottery'\nbeacon_round = 5\nbeacon_time = '{}'\nbeacon_period = '1s'
        wait_for_beacon = true",
        Utc(closes_ms + 10_000)
    ));
    let state = wait_for_state(shop, |state| state["root"].is_string());
    assert!(state["time_ms"].as_u64() < state["beacon_ms"].as_u64(), "the server has stalled");
    (places, state)
}

/// One test shares the line, because a draw takes seconds.
#[test]
fn an_honest_draw_is_proven_and_each_change_is_found() {
    let line = DrawnLine::new();
    for form in saved_forms(&line.shop.read("list")) {
        fs::write(line.shop.path("changed"), form).unwrap();
        line.verify(&format!("--file changed --user 11 {}", knowledge()), "");
    }
    check_exact_places(&line);
    check_limits_of_the_proof(&line);
    check_replaced_value(&line);
    check_changed_lists(&line);
    check_changed_states(&line);
    check_changed_saved_states(&line);
    check_changed_places(&line);
}

fn check_exact_places(line: &DrawnLine) {
    let hash = |name: &str| line.state[name].as_str().unwrap().parse::<Bytes32>().unwrap();
    let draw = Draw::new(&hash("ordering_key"), &hash("root"), Some(&VALUE.parse().unwrap()));
    let mut order = JOINS.to_vec();
    order.sort_by_key(|user| draw.position(UserId(*user)));
    order.dedup();
    let sources = ["drop", "--file list --server 127.0.0.1:1", "drop --file list"];
    for ((user, place), source) in JOINS.iter().zip(&line.places).zip(sources.iter().cycle()) {
        let rank = order.iter().position(|other| other == user).unwrap() + 1;
        for subject in [format!("--place {place}"), format!("--user {user}")] {
            let report = line.verify(&format!("{source} {subject} {}", knowledge()), "");
            assert_eq!((&report["exact_place"], &report["early_users"]), (&json!(rank), &json!(7)));
        }
    }
    let late = [99, 11].map(|user| join(&line.shop, user));
    let report = line.verify(&format!("drop --place {} {}", late[1], knowledge()), "");
    assert_eq!(report["exact_place"], 9);
    let report = line.verify(&format!("drop --user 99 {}", knowledge()), "user_not_listed");
    assert_eq!(report["exact_place"], Value::Null);
}

/// The bug: without a saved state, or with a source that the operator has invented, the verdict was
/// `proven`.
fn check_limits_of_the_proof(line: &DrawnLine) {
    let without = |part: &str| format!("drop --user 11 {}", knowledge().replace(part, ""));
    for (part, reason, remedy) in [
        ("--saved saved", "root_not_witnessed", "Give --saved with a state"),
        ("--trust-source", "unknown_source", "Check that the source lottery is"),
        (&format!("--value {VALUE}"), "value_not_compared", "round 5 at the source lottery"),
    ] {
        assert!(line.verify(&without(part), reason)["exact_place"].is_u64());
        let text = text_of(&line.shop, &format!("sluice room verify {}", without(part)));
        assert!(text.contains(remedy), "{text}");
    }
    line.write_changed(&line.state.to_string());
    line.verify(&format!("{} --saved changed", without("--saved saved")), "root_not_witnessed");
    let flags = format!("drop --user 11 {}", knowledge().replace(VALUE, OTHER_HASH));
    line.verify(&flags, "!wrong_value");
}

/// The bug: the operator drew with a chosen value, and wrote the value of the beacon into the
/// export. The verdict was `proven`.
fn check_replaced_value(line: &DrawnLine) {
    line.change_state("list", &json!({ "beacon_value": OTHER_HASH }));
    let flags = format!("--file changed --user 11 {}", knowledge().replace(VALUE, OTHER_HASH));
    line.verify(&flags, "!saved_state_differs");
    line.verify(&flags.replace("--saved drawn", ""), "draw_not_witnessed");
}

fn check_changed_lists(line: &DrawnLine) {
    let list = line.shop.read("list");
    let users: Vec<u64> = list.lines().skip(1).map(|user| user.parse().unwrap()).collect();
    assert_eq!(users, JOINS);
    let flags = format!("--file changed --user 11 {}", knowledge());
    for new in ["\n17\n15\n", "\n15\n", "\n16\n15\n", "\n15\n16\n17\n", "\n15\n17\n"] {
        line.write_changed(&list.replace("\n15\n16\n", new));
        line.verify(&flags, "!wrong_list");
        line.verify(&format!("drop {flags}"), "!wrong_list");
    }
    for text in [&list.replace("\n15\n", "\nfifteen\n"), "11\n12\n", "{}\n", ""] {
        line.write_changed(text);
        line.shop.expect(&format!("sluice room verify {flags}"), 2, "usage");
    }
}

fn check_changed_states(line: &DrawnLine) {
    // Round 5 of drand-quicknet has appeared four periods after its first round.
    let drand = |beacon_ms: u64| {
        json!({
            "beacon_source": "drand-quicknet", "beacon_ms": beacon_ms,
            "early_until_ms": beacon_ms - 1, "listed_ms": beacon_ms - 1, "start_ms": beacon_ms,
        })
    };
    let beacon_ms = line.state["beacon_ms"].as_u64().unwrap();
    for (members, reasons) in [
        (json!({ "ordering_key": OTHER_HASH }), "!wrong_key"),
        (json!({ "commitment": OTHER_HASH }), "!wrong_key"),
        (json!({ "root": OTHER_HASH }), "!wrong_list"),
        (json!({ "early_joins": 8 }), "!wrong_list"),
        (json!({ "beacon_value": OTHER_HASH }), "!wrong_value"),
        (json!({ "beacon_value": null }), "no_value_used"),
        (json!({ "beacon_source": null }), "no_beacon"),
        (json!({ "ordering_key": null }), "not_drawn"),
        (json!({ "root": null, "ordering_key": null }), "not_drawn"),
        (json!({ "listed_ms": beacon_ms }), "root_too_late"),
        (json!({ "listed_ms": 0, "early_until_ms": 0 }), "root_too_late"),
        (json!({ "start_ms": beacon_ms - 1 }), "value_too_early"),
        (drand(1_692_803_379_000), ""),
        (drand(1_692_803_382_000), "!wrong_round_time"),
    ] {
        // The saved states agree with the change, so the other checks must find it.
        let mut saved = members.clone();
        (saved["beacon_value"], saved["ordering_key"]) = (Value::Null, Value::Null);
        let is_drand = members["beacon_source"].is_string();
        saved["time_ms"] = json!(0);
        line.change_state("saved", &saved);
        fs::write(line.shop.path("agreeing"), line.shop.read("changed")).unwrap();
        line.change_state("drawn", &members);
        fs::write(line.shop.path("agreeing-later"), line.shop.read("changed")).unwrap();
        line.change_state("list", &members);
        let trust = if is_drand { "" } else { "--trust-source" };
        let known = format!("--value {VALUE} --saved agreeing --saved agreeing-later {trust}");
        line.verify(&format!("--file changed --user 11 {known}"), reasons);
    }
}

fn check_changed_saved_states(line: &DrawnLine) {
    for (members, reasons) in [
        (json!({ "commitment": OTHER_HASH }), "!saved_state_differs"),
        (json!({ "root": OTHER_HASH }), "!saved_state_differs"),
        (json!({ "beacon_round": 6 }), "!saved_state_differs"),
        (json!({ "root": null, "beacon_round": 6 }), "root_not_witnessed beacon_changed"),
        (json!({ "root": null }), "root_not_witnessed"),
        (json!({ "time_ms": line.state["beacon_ms"] }), "root_not_witnessed"),
        (
            json!({ "root": null, "early_until_ms": line.state["beacon_ms"] }),
            "root_not_witnessed list_closed_early",
        ),
    ] {
        line.change_state("saved", &members);
        let flags = knowledge().replace("--saved saved", "--saved changed");
        line.verify(&format!("drop --user 11 {flags}"), reasons);
    }
}

/// These are the places of users whom a dishonest server has left out of its list.
fn check_changed_places(line: &DrawnLine) {
    let claims = line.places[1].parse::<Place>().unwrap().claims();
    for (changed, reasons) in [
        (PlaceClaims { user: UserId(99), ..claims }, "!join_not_listed"),
        (PlaceClaims { number: 3, ..claims }, "!join_not_listed"),
        (PlaceClaims { number: 10, ..claims }, "!join_not_listed"),
        (PlaceClaims { is_late: true, ..claims }, "!join_not_listed"),
        (PlaceClaims { line_id: claims.line_id - 1, ..claims }, "other_line"),
    ] {
        let place = Place::sign(&changed, &TicketKey::new(1, &KeySecret([1; 32])));
        line.verify(&format!("drop --place {place} {}", knowledge()), reasons);
    }
}
