//! `sluice rehearse` finds the mistakes of a file before the day.

use serde_json::Value;
use sluice_testkit::command::run_sluice;

const DROP: &str = "
drop = 'drop'
opens = '2097-01-15T20:00Z'
closes = '2097-01-15T22:00Z'
limit = 2
[products]
SHOE = { stock = 100 }
CAP = { stock = 60, limit = 1 }
";

const START: &str = "drop = 'drop'\ntime_zone = 'Europe/Berlin'\nopens = '2097-01-15 20:00'\n";

const ALL_PAY: &[&str] = &["--paying", "100"];

fn rehearse(file: &str, flags: &[&str]) -> (i32, Value) {
    let directory = tempfile::tempdir().unwrap();
    let path = directory.path().join("drop.toml");
    std::fs::write(&path, file).unwrap();
    let result = run_sluice(&[&["rehearse", path.to_str().unwrap()], flags].concat());
    (result.code, result.json)
}

fn sum(rows: &Value, field: &str) -> u64 {
    rows.as_array().unwrap().iter().map(|row| row[field].as_u64().unwrap()).sum()
}

#[test]
fn a_sound_drop_accounts_for_each_unit_and_each_customer() {
    let (code, report) = rehearse(DROP, &["--customers", "900"]);
    assert_eq!(code, 0, "{report}");
    assert_eq!(sum(&report["products"], "sold") + sum(&report["products"], "left"), 160);
    assert_eq!(sum(&report["groups"], "units"), sum(&report["products"], "sold"));
    let without = report["without_purchase"].as_object().unwrap().values();
    let without: u64 = without.map(|customers| customers.as_u64().unwrap()).sum();
    assert_eq!(sum(&report["groups"], "winners") + without, 900);
}

#[test]
fn each_mistake_has_its_warning() {
    let early_tier = format!("{DROP}[each_product]\ntiers.1.early = '1h'\n");
    for (file, flags, warning) in [
        (DROP.replace("limit = 2", "limit = 20"), &[][..], "resellers_win"),
        (DROP.replace("100 }", "100, limit = 2 }") + "SET.contains.SHOE = 3", &[], "never_sold"),
        (early_tier.clone(), &["--tier-share", "1=50"], "tier_takes_all"),
        (format!("{early_tier}[waiting_room]"), &["--tier-share", "1=50"], "tier_takes_all"),
    ] {
        let (code, report) = rehearse(&file, flags);
        assert!(code == 1 && report["findings"].to_string().contains(warning), "{file}\n{report}");
    }
    let (code, error) = rehearse(&DROP.replace("limit = 2", "limt = 2"), &[]);
    assert!(code == 2 && error["message"].as_str().unwrap().contains("limit"), "{error}");
}

/// Checks that the file gets exactly these warnings, and returns its report.
#[track_caller]
fn assert_verdict(file: &str, flags: &[&str], warnings: &[&str]) -> Value {
    let (code, report) = rehearse(file, flags);
    assert_eq!(code, i32::from(!warnings.is_empty()), "{file}\n{report}");
    assert_eq!(column(&report["findings"], "code"), warnings, "{file}\n{report}");
    report
}

fn column(rows: &Value, field: &str) -> Vec<Value> {
    rows.as_array().unwrap().iter().map(|row| row[field].clone()).collect()
}

fn units_of(report: &Value, field: &str, value: impl Into<Value>) -> u64 {
    let value = value.into();
    let groups = report["groups"].as_array().unwrap().iter().filter(|group| group[field] == value);
    groups.map(|group| group["units"].as_u64().unwrap()).sum()
}

#[test]
fn each_file_gets_a_true_verdict() {
    for (terms, warnings) in [
        ("limit = 1\nproducts.A.stock = 0", &["no_stock"][..]),
        ("products.A = { stock = 40, limit = 1, tiers.1.limit = 40 }", &["resellers_win"]),
        ("products.A = { stock = 900, limit = 1, tiers.1.limit = 900 }", &["one_may_buy_most"]),
        ("products.A.stock = 40\nkey_limits.card.limit = 1", &[]),
        ("products.A.stock = 40\nkey_limits.card = { limit = 1, required = true }", &[]),
        ("products.A.stock = 40\nkey_limits.card.limit = 9", &["resellers_win"]),
        ("products.A.stock = 40\nuser_rate = '1/min'", &["one_may_buy_most"]),
        ("products.A.stock = 'unlimited'", &[]),
        ("limit = 1\nproducts.A.stock = 400\n[waiting_room]\nrate = '1/min'", &["units_left"]),
    ] {
        let file = format!("{START}closes = '2097-01-15 20:05'\n{terms}");
        assert_verdict(&file, &["--customers", "300"], warnings);
    }
}

#[test]
fn each_product_with_times_of_its_own_has_a_crowd() {
    let drop = "limit = 1
products.A = { stock = 20, closes_after = '2h' }
products.B = { stock = 20, opens_after = '1d', closes_after = '26h' }
products.C = { stock = 20, opens_after = '2d' }";
    for room in ["", "\n[waiting_room]"] {
        let report = assert_verdict(&format!("{START}{drop}{room}"), ALL_PAY, &[]);
        assert_eq!(column(&report["products"], "sold"), [20; 3], "{report}");
    }
}

#[test]
fn each_slot_sells_its_quota_while_the_stock_lasts() {
    let slots = START.to_owned() + "limit = 1\nslots = ['10:00', '14:00', '20:00']\n";
    for room in ["", "[waiting_room]\nlist_closes = '10m'"] {
        let file = format!("{slots}products.A = {{ stock = 100, quota = 20 }}\n{room}");
        let report = assert_verdict(&file, ALL_PAY, &[]);
        assert_eq!(column(&report["rounds"], "sold"), [20; 3], "{report}");
        assert!(report["notes"].to_string().contains("2097-01-17 14:00"), "{report}");
    }
    for (terms, warnings) in [
        ("products.A.stock = 40", &["stock_runs_out"][..]),
        ("products.A = { stock = 100, quota = 20 }\ncloses = '2097-01-17 12:00'", &[]),
        (
            "products.A = { stock = 80, quota = 20 }\ncloses = '2097-01-17 12:00'",
            &["stock_runs_out"],
        ),
    ] {
        assert_verdict(&format!("{slots}{terms}"), ALL_PAY, warnings);
    }
}

#[test]
fn the_abandoned_carts_of_short_slots_are_no_warning() {
    let terms = "limit = 1\nslots = ['every 2m for 20s']\nproducts.A.quota = 5";
    let report = assert_verdict(&(START.to_owned() + terms), &["--paying", "30"], &[]);
    assert!(sum(&report["rounds"], "left") > 0, "{report}");
}

#[test]
fn resellers_come_to_each_slot_and_meet_the_limit_of_the_day() {
    let terms = "slots = ['10:00', '14:00', '20:00']\nproducts.A.quota = 40\nunpaid_holds = 1\n";
    let daily = "key_limits.user = { limit = 1, renews = 'day', renews_at = '06:00' }";
    let report = assert_verdict(&(START.to_owned() + terms + daily), &[], &[]);
    // Four resellers come to three slots on two days.
    assert_eq!(units_of(&report, "are_resellers", true), 8, "{report}");
    assert_verdict(&(START.to_owned() + terms), &[], &["resellers_win"]);
}

#[test]
fn a_presale_keeps_to_its_share_and_each_draw_gets_its_beacon() {
    let file = START.to_owned() + "limit = 1\n[products.A]\nstock = 50\ntiers.1.early = '1h'\n";
    let flags = ["--tier-share", "1=40", "--paying", "100"];
    let room =
        "[waiting_room]\nlist_closes = '10m'\nbeacon = 'drand-quicknet'\nwait_for_beacon = true";
    assert_verdict(&format!("{file}{room}"), &flags, &["tier_takes_all"]);
    for room in ["", room] {
        let report = assert_verdict(&format!("{file}presale = '30%'\n{room}"), &flags, &[]);
        assert_eq!(sum(&report["products"], "sold"), 50, "{report}");
        // The members who have lost try again with the public.
        assert!((16..40).contains(&units_of(&report, "tier", 1)), "{report}");
    }
}

#[test]
fn the_crowd_waits_for_the_list_to_open_and_has_each_proof() {
    let terms = "limit = 2\nproducts.A.stock = 90\n[waiting_room]
turn = '10m'\nlogin = true\ncaptcha = true\nlots_per_address = 1\nlist_opens = '10s'";
    let flags = ["--customers", "100", "--paying", "100"];
    let report = assert_verdict(&(START.to_owned() + terms), &flags, &[]);
    assert_eq!(sum(&report["products"], "sold"), 90, "{report}");
}

#[test]
fn a_capacity_counts_once() {
    let terms = "limit = 2
capacities.HALL = 80
products.ADULT.contains.HALL = 1
products.CHILD = { quota = 10, contains.HALL = 1 }";
    let report = assert_verdict(&(START.to_owned() + terms), ALL_PAY, &[]);
    let round = ["units", "sold", "left"].map(|field| sum(&report["rounds"], field));
    assert_eq!((round, sum(&report["groups"], "customers")), ([80, 80, 0], 240), "{report}");
}

#[test]
fn the_report_says_what_it_assumes_about_a_stock_that_the_file_lacks() {
    let file = START.to_owned() + "limit = 1\n";
    for terms in ["products.A.quota = 30", "products.SET = { quota = 30, contains.A = 2 }"] {
        let report = assert_verdict(&format!("{file}{terms}"), ALL_PAY, &[]);
        assert_eq!(sum(&report["rounds"], "sold"), 30, "{report}");
        assert!(report["notes"].to_string().contains("no stock for A"), "{report}");
    }
    assert_verdict(&format!("{file}products.A = {{}}"), &[], &["stock_unknown"]);
}

#[test]
fn units_that_stay_set_aside_for_too_few_members_are_a_warning() {
    let terms = "limit = 1\ncloses = '2097-01-15 22:00'\n[products.A]\nstock = 60\n";
    let file = START.to_owned() + terms + "tiers.1.set_aside = 50\n";
    assert_verdict(&file, &[], &["units_left"]);
    assert_verdict(&(file + "tiers.1.set_aside_for = '30m'"), &[], &[]);
}

#[test]
fn the_crowd_asks_for_a_deal_and_stops_at_a_shared_quota() {
    let head = START.to_owned() + "limit = 1\nusual_orders = true\nkeep_back = true\n";
    for rest in
        ["products.A.quota = 20", "quota = 20\nproducts = { A = {}, B.stock = 50 }\n[waiting_room]"]
    {
        let report = assert_verdict(&format!("{head}{rest}"), ALL_PAY, &[]);
        assert_eq!(["units", "sold", "left"].map(|it| sum(&report["rounds"], it)), [20, 20, 0]);
        assert_eq!(sum(&report["products"], "left"), 0);
    }
}

#[test]
fn waiting_carts_get_the_units_that_others_have_left() {
    let list = "drop = 'drop'\nopens = '2097-01-15T20:00Z'\ncloses = '2097-01-16T20:00Z'\nlimit = 1
        products = { S42.stock = 15, S43.stock = 15 }\n[waiting_list]\nanswer_time = '1h'\n";
    let raffle = format!("{list}raffle_opens = '1d'\nraffle_closes = '1h'\n");
    let proven = format!("{raffle}beacon = 'drand-quicknet'\nwait_for_beacon = true");
    let with_room = format!("{raffle}[waiting_room]");
    for (file, offers) in [(list, 1..30), (&proven, 31..100), (&with_room, 31..100)] {
        let report = assert_verdict(file, &["--paying", "70"], &[]);
        assert_eq!(sum(&report["products"], "sold"), 30, "{file}\n{report}");
        assert!(offers.contains(&report["waiting_list"]["offers"].as_u64().unwrap()), "{report}");
    }
    assert_verdict(&format!("{raffle}size = 50"), ALL_PAY, &["list_full"]);
    assert_verdict(&list.replace("'1h'", "'1d'"), ALL_PAY, &[]);
}
