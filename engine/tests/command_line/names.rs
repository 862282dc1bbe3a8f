//! Tests of the commands with a shop's own words: SKUs, customers and order numbers.

use std::collections::BTreeSet;
use std::fs;

use serde_json::json;
use sluice_client::{Cart, UserKey};
use sluice_input::spreadsheet::unprotect;
use sluice_input::{ListReader, TextReader, is_unprintable};
use sluice_testkit::command::json_lines;
use sluice_testkit::harness::run;

use crate::carts::{connect, hold_all};
use crate::shop::TestShop;

/// Texts that a shell, a terminal, a list or a spreadsheet would interpret.
fn hostile_texts() -> Vec<String> {
    let texts = "it's \"a\", \"b\"|../%2F|a\nb|\u{1b}[2J\u{202e}\u{9b}|=1+1|-1|01234|1.5E+12|a;b|ann#1|\
        #N/A|{x}|'q'| a\u{a0}|user|null|😀| 7";
    texts.split('|').map(str::to_owned).chain(["é".repeat(64), "auth0|7".to_owned()]).collect()
}

fn word(text: &str) -> String {
    format!("'{}'", text.replace('\'', r"'\''"))
}

fn assert_printable(text: &str) {
    assert!(!text.contains(|c| c != '\n' && is_unprintable(c)), "{text:?}");
}

fn csv_rows(csv: &str) -> Vec<Vec<String>> {
    let mut reader = ListReader::new(TextReader::new(csv.as_bytes()).unwrap());
    let header = reader.next_row().unwrap().unwrap();
    reader.set_header(&header);
    let rows = std::iter::from_fn(|| reader.next_row().unwrap());
    rows.map(|row| row.cells.unwrap().iter().map(|cell| unprotect(cell).into()).collect()).collect()
}

#[test]
fn each_text_comes_back_and_stays_text() {
    let (shop, texts) = (TestShop::start(), hostile_texts());
    for text in &texts {
        // The name of a cart is shorter than the other texts.
        let cart: String = text.chars().take(61).collect();
        let order = format!("{cart}#1");
        let script = format!(
            "t={}; c={}; sluice product put --stock 2 -- \"$t\" >&2
            sluice cart hold --json --user=\"$t\" --note=\"$t\" -- \"$c\" \"$t=1\"
            sluice show --json -- \"$c#1\"",
            word(text),
            word(&cart)
        );
        let output = shop.run(&script);
        assert_printable(&output);
        let objects = json_lines(&output);
        let (held, shown) = (&objects[0], &objects[1]);
        assert_eq!([&held["cart"], &held["order"], &shown["id"]], [&cart, &order, &order]);
        assert_eq!([&held["user"], &held["items"][0]["product"]], [text; 2], "{output}");
        for name in ["product", "product_str", "user", "user_str", "note"] {
            assert_eq!(shown[name], *text, "{output}");
        }
        let csv = shop.run(&format!("sluice orders --csv --user={}", word(text)));
        let [row] = &csv_rows(&csv)[..] else { panic!("{csv}") };
        assert_eq!([&row[0], &row[2], &row[3], &row[11]], [&order, text, text, text], "{csv}");
        assert_printable(csv.strip_prefix('\u{feff}').unwrap());
    }
    let list = shop.run("sluice product list");
    assert_eq!(list.lines().count(), 1 + texts.len(), "{list}");
    let t = word(&texts[3]);
    let shown = shop.run(&format!("sluice show {t}#1; sluice orders --product {t}"));
    assert_printable(&(list + &shown));
    assert_eq!(shown.matches(r"\u{1b}[2J\u{202e}\u{9b}").count(), 7, "{shown}");
    shop.expect("sluice product show 1234", 1, "unknown_product");
}

#[test]
fn the_name_of_a_cart_names_its_order_in_each_command() {
    let shop = TestShop::start();
    shop.run("sluice product put SNK --stock 3 --per-user-limit 1; sluice group create orders");
    let hold = |cart: &str| format!("sluice cart hold {cart} SNK --user ann");
    assert_eq!(shop.expect(&hold("A"), 0, "reserved")["repeated"], false);
    assert_eq!(shop.expect(&hold("A"), 0, "reserved")["repeated"], true);
    assert_eq!(shop.expect(&hold("B"), 1, "limit_reached")["unpaid_cart"], "A");
    for (command, exit, outcome) in [
        ("extend A#1 --until +20m", 0, "reserved"),
        ("position orders A#1", 0, "waiting"),
        ("cancel A#1", 0, "cancelled"),
        ("confirm A#1", 1, "cancelled"),
        ("watch A#1", 1, "reservation"),
        ("product restock SNK 2 --id B-1", 0, "done"),
        ("product write-off SNK 1 --id C-1", 0, "done"),
        ("show a#1", 1, "unknown_reservation"),
    ] {
        let id = command.split(' ').find(|word| word.ends_with('1') && word.len() > 1).unwrap();
        assert_eq!(shop.expect(&format!("sluice {command}"), exit, outcome)["id"], id);
    }
    shop.expect(&format!("{} --note {}", hold("C"), "x".repeat(257)), 2, "usage");
}

#[test]
fn a_count_below_the_holds_shows_its_shortfall_everywhere() {
    let shop = TestShop::start();
    shop.run(
        "sluice product put SNK --stock 10
        for n in 1 2; do sluice cart hold A$n SNK=2 --user $n; done",
    );
    assert!(!shop.run("sluice product list").contains("shortfall"));
    let count = shop.expect("sluice product count SNK 3 --id count-1", 0, "done");
    let figures = ["id", "quantity", "free", "held", "shortfall"].map(|name| &count[name]);
    assert_eq!(json!(figures), json!(["count-1", 3, 0, 4, 1]));
    assert_eq!(shop.expect("sluice product show SNK", 0, "product")["shortfall"], 1);
    assert!(shop.run("sluice product list").contains("shortfall"));
    // The statistics follow the ledger with a delay.
    let status =
        shop.run("for n in $(seq 600); do sluice status > out || break; sleep 0.1; done; cat out");
    assert!(status.contains("a shortfall of 1 unit"), "{status}");

    shop.pay("A1");
    shop.expect("pay A2", 1, "refund");
    assert_eq!(shop.expect("sluice confirm A2#1", 1, "cancelled")["cause"], "shortfall");
    let text = shop.run("sluice confirm A2#1 || true");
    assert!(text.matches("A count has").count() == 1 && text.contains("Refund"), "{text}");
    assert!(shop.run("sluice orders --user 2").contains("cancelled (shortfall)"));
    let moment =
        shop.expect("sluice product show SNK", 0, "product")["counted_ms"].as_u64().unwrap();
    let count_at =
        |time: &dyn std::fmt::Display| format!("sluice product count SNK 5 --taken-at {time}");
    shop.expect(&count_at(&(moment - 1)), 1, "bad_moment");
    assert_eq!(shop.expect(&(count_at(&moment) + " --accept correction"), 0, "done")["free"], 3);
    for time in ["never", "+1m", "2026"] {
        shop.expect(&count_at(&time), 2, "usage");
    }
    assert_eq!(shop.expect("sluice product count SNK 0", 0, "done")["free"], 0);
}

#[test]
fn the_name_of_a_retired_product_is_reused_only_on_request() {
    let shop = TestShop::start();
    shop.run("sluice product put SNK --stock 1 --per-user-limit 1; sluice product retire SNK");
    let refusal = shop.expect("sluice product put SNK --stock 5", 1, "retired");
    assert!(refusal["hint"].as_str().unwrap().contains("--reuse-name"), "{refusal}");
    let put = "sluice product put SNK --stock 5 --reuse-name";
    assert_eq!(shop.expect(put, 0, "done")["per_user_limit"], 0);
    shop.expect(put, 0, "unchanged");
    assert_eq!(shop.expect("sluice product show SNK", 0, "product")["free"], 5);
    shop.expect("sluice product put 7 --stock 5 --reuse-name", 2, "usage");
}

#[test]
fn a_lookup_lists_each_reservation_of_several_pages_once() {
    let shop = TestShop::start();
    shop.run("sluice product put SNK --stock 2000");
    let carts = (0..1100).map(|n| Cart::new(format!("c{n}"), format!("u{n}")).item("SNK", 1));
    assert_eq!(run(async { hold_all(&connect(&shop.node.url).await, carts).await }), 1100);
    shop.run("buy won SNK --user u7");
    let list = |flags: &str| shop.run(&format!("sluice orders {flags}"));
    let held = csv_rows(&list("--product SNK --state held --csv"));
    let users: BTreeSet<_> = held.iter().map(|row| &row[3]).collect();
    assert_eq!((held.len(), users.len()), (1100, 1100));
    let table = list("--product SNK");
    assert_eq!(table.lines().count(), 1 + 1101 + 2);
    assert!(table.ends_with("1101 orders. Sluice still remembers the oldest ones.\n"));
    for (flags, listed, is_complete) in [
        ("--user u7", 2, true),
        ("--user u7 --product SNK --state paid", 1, true),
        ("--user U7", 0, true),
        ("--product SNK --limit 3", 3, false),
    ] {
        let lines = json_lines(&list(&format!("{flags} --json")));
        let end =
            ["reservations", "complete", "remembers_from_ms"].map(|name| &lines[listed][name]);
        assert_eq!(json!(end), json!([listed, is_complete, 0]), "{flags}");
    }
    for product in ["snk", "7"] {
        shop.expect(&format!("sluice orders --product {product}"), 1, "unknown_product");
    }
}

#[test]
fn drops_tiers_tickets_and_waiting_rooms_take_names() {
    let shop = TestShop::start();
    let products = "products = { 42.stock = 10, SNK = { stock = 0, tiers.1.early = '1h' } }";
    let applied = shop.open_drop("drop", &format!("needs_ticket = true\n{products}"));
    let changes = applied["changes"].as_array().unwrap();
    let tier = changes.iter().find(|it| it["text"].to_string().contains("tier 1"));
    assert_eq!(tier.unwrap()["product"], "SNK");
    shop.run("sluice drop key add drop 1 --key-file k --generate");
    let check = shop.run("sluice drop check drop || true");
    assert!(check.contains("product SNK: No unit is left"), "{check}");

    let ticket =
        shop.expect("sluice drop ticket drop --key 1 --key-file k --user ann", 0, "ticket");
    assert_eq!(ticket["user"], "ann");
    let hold = |user| format!("sluice cart hold A 42 --user {user} --ticket {}", ticket["ticket"]);
    shop.expect(&hold("bob"), 1, "bad_ticket");
    shop.expect(&hold("ann"), 0, "reserved");

    shop.apply("drop = 'queue'\nproducts.CAP.stock = 5\nwaiting_room.wave = '500ms'");
    let place = shop.run("sluice room join queue --user ann; sluice room join queue --user 7 >&2");
    shop.run("sluice drop start queue --yes");
    shop.run(&format!("sluice room claim queue --user ann --wait 2m --place {place}"));
    let verify = |subject: &str| {
        let command = format!("sluice room verify queue {subject}");
        shop.expect(&command, 1, "not_proven")
    };
    let (by_name, by_place) = (verify("--user ann"), verify(&format!("--place {}", place.trim())));
    assert_eq!(
        (&by_name["user"], &by_place["user"]),
        (&json!("ann"), &json!(UserKey::from("ann").id().0))
    );
    assert!(by_name["exact_place"].is_u64() && by_name["exact_place"] == by_place["exact_place"]);
}

#[test]
fn the_printed_list_of_bans_names_the_same_users() {
    let (shop, mut names) = (TestShop::start(), hostile_texts());
    let lines: String = names.iter().map(|name| format!("{}\n", json!({ "user": name }))).collect();
    fs::write(shop.path("bans"), lines).unwrap();
    names.extend((1..30).map(|number| number.to_string()));
    shop.run("seq 29 >> bans; sluice ban add --file bans");
    let listed = json_lines(&shop.run("sluice ban list --json"));
    let listed: BTreeSet<_> = listed.iter().map(|ban| ban["user_str"].as_str().unwrap()).collect();
    assert_eq!(listed, names.iter().map(String::as_str).collect());
    assert_eq!(shop.expect("sluice ban show 'ann#1'", 0, "banned")["user"], "ann#1");
    for flag in ["", "--json"] {
        let list =
            shop.run(&format!("sluice ban add --file bans >&2; sluice ban list {flag} | tee list"));
        assert_printable(&list);
        let removal = shop.expect("sluice ban remove --file list", 0, "unbanned");
        assert_eq!(removal["changed"], names.len(), "{list}");
    }
}

#[test]
fn a_mistake_in_a_list_does_not_become_a_name() {
    let shop = TestShop::start();
    let write = |list: &[u8]| fs::write(shop.path("bans"), list).unwrap();
    for (list, cause) in [
        (&b"email\nann@example.com"[..], "line 1: \"email\" is no number"),
        (b"007", "needs the first line `user`"),
        (b"user\n7\n12O4\n8", "line 3: \"12O4\" is no number"),
        (b"user\nann\nbob\n1.5E+12", "exponent"),
        (b"user\nann\nNULL", "missing value"),
        (b"user\nann\nbob\nTotal", "row of sums"),
        (b"user\nann\nErr:502", "error of a spreadsheet"),
        (b"user\n7\n########", "widen the column"),
        (b"7,########", "widen the column"),
        (b"user\nann\nCustomer ID\nbob", "header of another list"),
        (b"user\nj\xfcrgen", "not UTF-8"),
        (b"user\n'ann'", "single quotes"),
        (b"user\nAnn Smith", "needs double quotes"),
    ] {
        write(list);
        let error = shop.expect("sluice ban add --file bans", 2, "usage");
        assert!(error["message"].as_str().unwrap().contains(cause), "{error}");
    }
    shop.expect("sluice ban add 7,123", 2, "usage");
    assert_eq!(shop.run("sluice ban list"), "no bans\n");
    for (list, users) in [
        ("ann@example.com +1h\n7#again\n'007", "7 ann@example.com 007"),
        ("user\n'user\n'NULL\n'1.5", "user NULL 1.5"),
        ("####\nuser\nSuma ### again\nann\n'Total", "Suma ann Total"),
        ("user\nann#1 # again\n\"Ann Smith\"\n7", "7 'ann#1' 'Ann Smith'"),
        ("Customer;Reason\nJürgen;3\n\"=\"\"1E5\"\"\";\nauth0|7", "Jürgen 1E5 'auth0|7'"),
    ] {
        write(list.as_bytes());
        assert_eq!(shop.expect("sluice ban add --file bans", 0, "banned")["users"], 3);
        assert_eq!(shop.expect(&format!("sluice ban remove {users}"), 0, "unbanned")["changed"], 3);
    }
}

#[test]
fn spaces_signs_zeros_and_case_mean_the_same_as_on_the_ports() {
    let shop = TestShop::start();
    shop.run("sluice product put 42 --stock 9");
    let ban = shop.shell("sluice ban add ' 7' +8 09 Ann");
    assert!(String::from_utf8(ban.stderr).unwrap().contains("warning: \" 7\" is a name"));
    let listed = json_lines(&shop.run("sluice ban list --json"));
    let listed: BTreeSet<_> = listed.iter().map(|ban| ban["user_str"].as_str().unwrap()).collect();
    assert_eq!(listed, [" 7", "+8", "09", "Ann"].into());
    for user in ["7", "8", "9", "ann"] {
        shop.expect(&format!("sluice cart hold of-{user} 42 --user {user}"), 0, "reserved");
    }
    shop.expect("sluice cart hold c1 42 --user ' 7'", 1, "banned");
    shop.expect("sluice product restock ' 42' 5 --id in-15", 1, "unknown_product");
    let id = format!(" {}", "1".repeat(32));
    let restock = shop.expect(&format!("sluice product restock 42 1 --id '{id}'"), 0, "done");
    assert_eq!(restock["id"], id);
    shop.expect("sluice ban add '7\r'", 2, "usage");

    let write = |list: &str| fs::write(shop.path("bans"), list).unwrap();
    write("user\n\" 7\"");
    let error = shop.expect("sluice ban remove --file bans", 2, "usage");
    let advice = r#"{"user":" 7"}"#;
    assert!(error["message"].as_str().unwrap().ends_with(advice), "{error}");
    for list in [advice, r#""="" 7""""#, "user\n\"' 7\""] {
        write(list);
        assert_eq!(shop.expect("sluice ban remove --file bans", 0, "unbanned")["changed"], 1);
        shop.run("sluice ban add ' 7'");
    }
}
