//! Each key is obeyed or explained, and an export says the same.

use serde_json::{Value, json};
use sluice_testkit::saved_forms::saved_forms;

use super::{LIVE, apply, assert_says, buy, free, terms};
use crate::shop::TestShop;
use crate::terminal::{QUESTION, SLUICE, in_terminal};

const WHOLE: &str = r#"
drop = "drop"
time_zone = "Europe/Berlin"
opens = 2097-01-15T00:00:00
closes = "2097-06-15 22:00"
slots = ["10:00-12:00", "Mon-Wed,Sat 14:00", "Fri 22:00-2:00"]
skip = [2097-03-31, "2097-03-31 10:00", "2097-02-01 22:00"]
limit_in_all_slots = 9
limit = 4
unpaid_holds = 3
payment_hold = "45m"
slow_payment_hold = "5d"
keep_results = "30d"
user_rate = "5/s"
stock_file.path = "stock.csv"

[each_product]
hold = "10m"
quota = 20
presale = "30%"
tiers.1 = { early = "1h", limit = 3, set_aside = 2, set_aside_for = "0s" }

[key_limits]
address = { limit = 7, all_slots = true }
card = { limit = 2, required = true, renews = "1d", time_zone = "UTC" }
user = { limit = 1, renews = "week", renews_at = "Sun 02:30" }

[capacities]
HALL = 500
DESK = { stock = "unlimited", quota = 7 }

[products]
"鞋 \"42\"" = { stock = "1,000", limit = 2, late_confirms = false }
SOCKS = { opens_after = "5m", closes_after = "1h" }
SET = { contains = { SOCKS = 2, HALL = 1, DESK = 1 } }

[waiting_room]
list_closes = "10m"
beacon = "drand-quicknet"
wait_for_beacon = true

[groups]
orders = { kinds = ["confirmed", "returned"], max_lag = 500 }
"#;

#[test]
fn a_plan_foretells_the_check_and_an_export_rebuilds_the_drop() {
    let shop = TestShop::start();
    shop.write("stock.csv", "SKU;Qty\n7;30\nSOCKS;50\n007;5\n");
    let planned = apply(&shop, WHOLE, "--dry-run", "differs");
    shop.expect("sluice product show SOCKS", 1, "unknown_product");
    assert_eq!(apply(&shop, WHOLE, "", "applied")["changes"], planned["changes"]);
    assert_says(&planned, "changes", "presale: 6 units");
    assert_says(&planned, "problems", "quota_above_stock");
    // Only the check asks the doors.
    let mut checked = shop.expect("sluice drop check drop", 0, "ready");
    assert_eq!(checked["problems"].as_array_mut().unwrap().pop().unwrap()["code"], "no_door");
    assert_eq!(checked["problems"], planned["problems"]);
    assert!(terms(&shop).room.unwrap().beacon.unwrap().is_required);
    apply(&shop, WHOLE, "--dry-run", "unchanged");

    let file = shop.run("sluice drop export drop");
    apply(&shop, &file, "--prune --overwrite --dry-run", "unchanged");
    let other = TestShop::start();
    apply(&other, &file, "", "applied");
    assert_eq!(terms(&other).calendar, terms(&shop).calendar);
    let added = terms(&other).added;
    assert_eq!((added.limit_in_all_slots, added.kinds_in_all_slots.len()), (9, 1));
    assert_eq!([added.payment_hold_ms, added.slow_payment_hold_ms], [2_700_000, 432_000_000]);
    let shorter = apply(&other, &file.replace("slow_payment_hold", "#"), "", "applied");
    assert_says(&shorter, "changes", "bank transfer: 5d → not set");
    assert_eq!(terms(&other).added.slow_payment_hold_ms, 0);
    let schema: Value = shop.run("sluice drop schema").parse().unwrap();
    assert_eq!(schema["required"], json!(["drop"]));
}

#[test]
fn the_keys_for_the_door_are_stored_exported_and_removed() {
    let shop = TestShop::start();
    let plain = "drop = 'drop'\nlimit = 2\nproducts.A.stock = 9\n[waiting_room]\n";
    let keys =
        "turn = '10m'\nlogin = true\ncaptcha = true\nlist_opens = '1d'\nlots_per_address = 3";
    let applied = apply(&shop, &format!("title = '鞋 \"Air\"'\n{plain}{keys}"), "", "applied");
    assert_says(&applied, "changes", "customers can join: from 1d before each draw");
    assert!(!applied["problems"].to_string().contains("no_turn"), "{applied}");
    let room = terms(&shop).room.unwrap().added;
    assert_eq!((room.turn_ms, room.list_opens_ms, room.lots_per_address), (600_000, 86_400_000, 3));
    assert!(room.needs_login && room.needs_captcha);
    assert_eq!(terms(&shop).added.title, "鞋 \"Air\"");
    apply(&shop, &shop.run("sluice drop export drop"), "--overwrite --dry-run", "unchanged");

    let removed = apply(&shop, plain, "", "applied");
    assert_eq!(removed["changes"].as_array().unwrap().len(), 6, "{removed}");
    assert_says(&removed, "problems", "no_turn");
    let single = apply(&shop, &plain.replace("= 2", "= 1"), "", "applied");
    assert!(!single["problems"].to_string().contains("no_turn"), "{single}");
}

#[test]
fn a_mistake_has_its_line_and_its_way_out() {
    let shop = TestShop::start();
    let head = format!("{LIVE}time_zone = 'Europe/Berlin'\n");
    for (line, advice) in [
        ("limit = 0", "use quota = 0"),
        ("products.A.limit = 0", "use quota = 0"),
        ("sale = 'drop'", "did you mean drop?"),
        ("waiting_room.early_until = '10m'", "did you mean list_closes?"),
        ("waiting_room.wait_for_beacon = true", "needs a beacon"),
        ("waiting_room.beacon = 'drand-quicknet'", "at least 13s"),
        ("products.B = { stock = 'unlimited', presale = '30%' }", "needs a quota"),
        ("usual_orders = true", "give one to A"),
        ("keep_back = true", "give one to A"),
        ("quota = 0", "at least 1"),
        ("presale = 5", "needs a shared quota"),
        ("capacities.A = 5", "keep one"),
        ("key_limits.user = { limit = 1, renews = '6h', renews_at = '06:00' }", "begin at an hour"),
        ("payment_hold = '25h'", "to 1d"),
        ("payment_hold = '0s'", "to 1d"),
        ("slow_payment_hold = '15d'", "to 14d"),
        ("title = \"a\\nb\"", "one line"),
        ("waiting_room.turn = '3h'", "to 2h"),
        ("waiting_room.login = 'yes'", "true or false"),
        ("waiting_room.lots_per_address = 0", "for no limit"),
        ("waiting_room.lots_per_address = 101", "1 to 100"),
        ("waiting_room = { list_opens = '5m', list_closes = '5m' }", "closes 5m before"),
        ("waiting_list = { size = 5 }", "answer_time"),
        ("waiting_list.answer_time = '8d'", "to 7d"),
        ("waiting_list = { answer_time = '1h', size = 0 }", "from 1 to"),
        ("waiting_list = { answer_time = '1h', raffle_closes = '5m' }", "add raffle_opens"),
        ("waiting_list = { answer_time = '1h', form = '//shop.example' }", "expected a path"),
        ("waiting_list = { answer_time = '1h', form = 'waitlist' }", "expected a path"),
        ("key_limits.user.limit = 1", "use `limit_in_all_slots`"),
        ("key_limits.card = { limit = 1, renews = '6h', all_slots = true }", "omit all_slots"),
        ("skip = ['2097-01-15']", "only a drop with `slots`"),
        ("slots = []", "a list of slots"),
        ("slots = ['10']", "no hour"),
        ("slots = ['10:00+02:00']", "no hour"),
        ("slots = ['Fr 10:00']", "no weekday"),
        ("slots = ['10:00', 'Fri 10:00']", "two slots start at 10:00"),
        ("slots = ['every 2m', '10:00']", "stands alone"),
    ] {
        let error = apply(&shop, &format!("{head}{line}\n"), "", "usage");
        assert_says(&error, "message", advice);
        assert_eq!(error["line"], 5, "{error}");
    }
    for (line, flags, advice) in [
        ("products.'C-42 '.stock = 1", "", "has a blank"),
        ("products.B.quota = 1", "", "needs a stock"),
        ("products.SET.contains.AA = 1", "", "Did you mean A?"),
        ("products.SET.contains.A = 1\nproducts.BOX.contains.SET = 1", "--dry-run", "BOX"),
        ("slots = ['10:00-15:00', '14:00']", "", "does not end before the next"),
        ("closes = '2020-01-02 00:00'", "--dry-run", "have passed"),
        ("", "--change-stock=NO-SUCH", "no stock in the file"),
    ] {
        let refusal = apply(&shop, &format!("{head}{line}\n"), flags, "not_possible");
        assert_says(&refusal, "obstacles", advice);
    }
    shop.expect("sluice product show A", 1, "unknown_product");
}

#[test]
fn a_limit_renews_by_the_clocks_of_its_zone_or_says_that_it_does_not() {
    let shop = TestShop::start();
    let file =
        format!("{LIVE}time_zone = 'Asia/Tokyo'\nkey_limits.user = {{ limit = 1, renews = '1d' }}");
    let utc_hour =
        || terms(&shop).key_limits[0].renewal.period_at(1 << 41).unwrap().0 / 3_600_000 % 24;
    apply(&shop, &file, "", "applied");
    assert_eq!(utc_hour(), 15);
    apply(&shop, &file.replace("'1d'", "'day', renews_at = '06:00'"), "", "applied");
    assert_eq!(utc_hour(), 21);
    assert_says(&apply(&shop, &file.replace("1d", "6h"), "", "applied"), "notes", "in UTC");
}

#[test]
#[cfg_attr(not(target_os = "linux"), ignore = "needs Linux: setsid")]
fn a_drop_whose_start_has_passed_asks_in_a_terminal() {
    let shop = TestShop::start();
    shop.write("drop.toml", LIVE);
    let path = shop.path("drop.toml");
    let words = [SLUICE, "apply", path.to_str().unwrap()];
    let (exit, screen) = in_terminal(&shop, &words, "n\n");
    assert!(exit == 1 && screen.contains(QUESTION) && screen.contains("sells at once"), "{screen}");
    shop.expect("sluice product show A", 1, "unknown_product");
    assert_eq!(in_terminal(&shop, &words, "y\n").0, 0);
    buy(&shop, "A", "ada", "sold");
}

#[test]
fn a_capacity_is_neither_sold_nor_returned_alone() {
    let shop = TestShop::start();
    let file = format!("{LIVE}capacities.HALL = 2\nproducts.ADULT.contains.HALL = 1");
    apply(&shop, &file, "", "applied");
    buy(&shop, "HALL", "ada", "not_open");
    shop.buy("A ADULT=2 --user ada");
    shop.expect("sluice return A#1 HALL --user ada", 1, "not_sold");
    assert_eq!(free(&shop, "HALL"), 0);
    shop.run("sluice return A#1 ADULT --user ada");
    assert_eq!(free(&shop, "HALL"), 1);
}

#[test]
fn a_file_as_people_save_it_gives_the_same_drop() {
    let shop = TestShop::start();
    let file = format!("{LIVE}products.'Größe 42'.stock = 1\n");
    apply(&shop, &file, "", "applied");
    for bytes in saved_forms(&file) {
        shop.write("saved.toml", bytes);
        shop.expect("sluice apply saved.toml --prune --dry-run", 0, "unchanged");
    }
}

#[test]
fn a_date_with_one_meaning_is_read_and_each_refusal_names_its_cause() {
    let berlin: sluice_drop::ShopZone = "Europe/Berlin".parse().unwrap();
    let dates =
        "2037/01/15|2037.1.15|15.01.2037|1/15/2037|15 January 2037|Jan 15th, 2037,|15-Jan-2037";
    for date in dates.split('|') {
        for hour in [" 09:00", "\u{a0}9:00", " 08:00Z"] {
            assert_eq!(berlin.read(&format!("{date}{hour}")), Ok(2_115_619_200_000), "{date}");
        }
    }
    for (line, cause) in [
        ("opens = '15.01.2037'", "the hour is missing"),
        ("opens = '01/02/2037 09:00'", "write 2037-02-01 or 2037-01-02"),
        ("opens = '15.01.37 09:00'", "four digits"),
        ("opens = '2037-02-30 09:00'", "does not exist"),
        ("opens = '15 Mai 2037 09:00'", "no English month"),
        ("opens = '2037-01-15 09:00 Uhr'", "is no hour"),
        ("opens = '2037-01-15 9:00 PM'", "without AM or PM"),
        ("limit\u{a0}= 1", "character 6 is a no-break space"),
        ("title = “Kites”", "typographic quote"),
        ("titel = '“a\u{a0}b”' # \u{a0}", "did you mean title?"),
    ] {
        let file = format!("drop = 'drop'\ntime_zone = 'Europe/Berlin'\n{line}");
        let error = sluice_drop::read_drop_text(&file).unwrap_err().to_string();
        assert!(error.contains(cause), "{line}: {error}");
    }
}

#[test]
fn a_plan_adds_up_stores_and_summarises_unclear_rows() {
    let shop = TestShop::start();
    let rows = Vec::from_iter((0..1000).map(|nth| format!(",1,1\nB{nth},x{nth},1\n"))).concat();
    shop.write("stock.csv", format!("SKU,North,South\nKITE,3,5\n{rows}"));
    let table = "path = 'stock.csv'\nskip_unclear = true\ncount_column = ['North', 'South']";
    let plan = apply(&shop, &format!("{LIVE}[stock_file]\n{table}"), "", "applied");
    assert_eq!(free(&shop, "KITE"), 8);
    assert_says(&plan, "notes", "1000 rows are left out (3, 5, ");
    assert_says(&plan, "notes", "2000 rows are left out in all");
    assert!(plan["notes"].as_array().unwrap().len() < 15, "{plan}");
}

#[test]
fn products_that_have_sold_can_lose_their_capacity() {
    let shop = TestShop::start();
    let file = format!("{LIVE}products.B = {{ stock = 9, contains.ANY = 1 }}\n");
    apply(&shop, &format!("{file}products.A.contains.ANY = 1\ncapacities.ANY = 3"), "", "applied");
    let cart = shop.expect("sluice cart hold late A B --user cy", 0, "reserved");
    shop.run("sluice cart hold late --user cy");
    buy(&shop, "A=2 B", "ada", "sold");
    buy(&shop, "A", "bob", "insufficient");
    assert_says(&apply(&shop, &file, "--prune", "applied"), "changes", "1 × ANY → nothing");
    buy(&shop, "A=97", "bob", "sold");
    buy(&shop, "B", "bob", "insufficient");
    shop.run("sluice product draw B --none");
    buy(&shop, "B=7", "bob", "sold");
    let reference = cart["reference"].as_str().unwrap();
    shop.expect(&format!("sluice payment settle {reference} pi"), 0, "sold");
    assert_eq!([free(&shop, "A"), free(&shop, "B")], [0, 0]);
}
