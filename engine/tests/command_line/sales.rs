//! Tests the commands for sales, keys, tickets and tiers against a real server.
//!
//! Periods and rates are so long that no outcome depends on the speed of the machine.

use std::io::Read;
use std::os::unix::fs::PermissionsExt;

use serde_json::json;
use sluice_client::KeySecret;
use sluice_server::http_client;
use sluice_testkit::TIMEOUT;

use crate::shop::{OPEN_SALE, TestShop};

#[test]
fn a_prepared_sale_serves_members_first_and_then_all_users() {
    let shop = TestShop::start();
    shop.run(&format!(
        "{OPEN_SALE}
        sluice sale put drop --opens never
        sluice product put 42 --keep-stock --per-user-limit 5
        sluice product tier set 42 1 --early 2h --per-user-limit 6 --set-aside 8 \
            --set-aside-until +3h"
    ));
    let (member, guest) = (shop.reserve_command(1, 1, "--tier 1"), shop.reserve_command(2, 1, ""));
    assert_eq!(shop.expect(&member, 1, "not_open")["opens"], json!(null));
    let schedule = shop.expect("sluice sale put drop --opens +1h", 0, "done");
    let opens_ms = &schedule["changes"]["opens_ms"]["to"];
    assert_eq!(&shop.expect(&guest, 1, "not_open")["opens_ms"], opens_ms);
    let held = shop.expect(&format!("{member} --quantity 6"), 0, "reserved");
    assert_eq!(shop.expect(&member, 1, "limit_reached")["limit"], 6);

    shop.expect("sluice sale open drop", 0, "opened");
    assert_eq!(shop.expect("sluice reserve 42 --user 2", 1, "bad_ticket")["fault"], "missing");
    assert_eq!(shop.expect(&format!("{guest} --quantity 3"), 1, "insufficient")["free"], 2);
    let tier = &shop.expect("sluice product show 42", 0, "product")["tiers"][0];
    assert_eq!((&tier["tier"], &tier["taken"], &tier["free"]), (&json!(1), &json!(6), &json!(2)));
    shop.expect("sluice product tier remove 42 1", 0, "removed");
    let rest = shop.expect(&format!("{guest} --quantity 4"), 0, "reserved");

    shop.expect("sluice sale close drop", 0, "closed");
    shop.expect(&guest, 1, "closed");
    for reservation in [held, rest] {
        shop.expect(&format!("sluice confirm {}", reservation["id"]), 0, "confirmed");
    }
    assert_eq!(
        shop.expect("sluice sale remove drop", 1, "confirmation_required")["not_retired"],
        1
    );
    shop.expect("sluice sale remove drop --yes", 1, "in_use");
    shop.run("sluice product retire 42; sluice sale remove drop --yes");
    shop.expect("sluice sale show drop", 1, "unknown_sale");
}

#[test]
fn closing_a_sale_names_its_planned_end() {
    let script = "sluice sale put drop --closes 2097-01-15T22:00Z; sluice sale open drop
        sluice sale close drop";
    let text = TestShop::start().run(script);
    let (_, advice) = text.split_once("To continue").expect(&text);
    assert!(advice.contains("2097-01-15T22:00:00"), "{text}");
}

#[test]
fn units_of_an_unused_tier_stay_for_the_public_opening() {
    let shop = TestShop::start();
    shop.run(&format!(
        "{OPEN_SALE}
        sluice sale put drop --opens +1h
        sluice product tier set 42 1 --early 2h
        sluice product tier set 42 255 --early 2h --set-aside 7 --set-aside-until +1h
        sluice sale check drop"
    ));
    let member = format!("{} --quantity 4", shop.reserve_command(1, 1, "--tier 1"));
    assert_eq!(shop.expect(&member, 1, "insufficient")["free"], 3);
}

#[test]
fn put_changes_only_the_settings_that_it_names() {
    let shop = TestShop::start();
    let put =
        |flags: &str, exit, word| shop.expect(&format!("sluice sale put a {flags}"), exit, word);
    put("--tickets required --user-rate 100/min --user-burst 7 --closes +1h", 0, "created");
    let sale_rate = json!({ "requests": 5, "period_ms": 1000, "burst": 5 });
    let changes = json!({ "sale_rate": { "from": null, "to": sale_rate } });
    assert_eq!(put("--sale-rate 5/s", 0, "done")["changes"], changes);
    put("--sale-rate 5/s", 0, "unchanged");
    assert_eq!(put("--opens +2h", 1, "invalid")["field"], "closes_ms");
    put("--user-rate none --user-burst 3", 2, "usage");
    let sale = &shop.expect("sluice sale list", 0, "done")["sales"][0];
    assert_eq!((&sale["state"], &sale["tickets"]), (&json!("unscheduled"), &json!("required")));
    assert_eq!(sale["user_rate"], json!({ "requests": 100, "period_ms": 60_000, "burst": 7 }));
    assert!(sale["sale_rate"] == sale_rate && sale["closes_ms"] != 0, "{sale}");
}

#[test]
fn each_product_of_a_command_has_its_own_outcome() {
    let shop = TestShop::start();
    shop.run(&format!("{OPEN_SALE}; sluice sale put other; sluice product put 43 --unlimited"));
    let rows = json!([
        { "product": 42, "product_str": "42", "outcome": "in_other_sale" },
        { "product": 43, "product_str": "43", "outcome": "added" },
        { "product": 44, "product_str": "44", "outcome": "unknown_product" },
    ]);
    assert_eq!(
        shop.expect("sluice sale product add other 42 43 44", 1, "incomplete")["products"],
        rows
    );
    shop.expect("sluice sale product add none 43", 1, "unknown_sale");
    shop.expect("sluice sale product remove other 43", 1, "confirmation_required");
    assert_eq!(
        shop.expect("sluice sale product list other", 0, "done")["products"][0]["product"],
        43
    );
    shop.expect("sluice reserve 43 --user 1", 1, "not_open");
    shop.expect("sluice sale product remove other 43 --yes", 0, "done");
    shop.expect("sluice reserve 43 --user 1", 0, "reserved");
}

#[test]
fn a_cart_keeps_a_single_use_ticket_and_older_commands_say_when_it_is_used_up() {
    let shop = TestShop::start();
    shop.run(OPEN_SALE);
    let warning = |command: &str| String::from_utf8(shop.shell(command).stderr).unwrap();
    let issue = "sluice sale ticket drop --user 2 --key 1 --key-file 1.key --valid-for 1h";
    let new_ticket = || shop.expect(&format!("{issue} --single-use"), 0, "ticket");
    for older in ["reserve 42 --quantity 11", "basket 42=11"] {
        let issued = new_ticket();
        let command = format!("sluice {older} --user 2 --ticket {}", issued["ticket"]);
        assert_eq!(warning(&command.replace("--user 2", "--user 3")), "");
        // With an id, it may be a retry, so the log decides it.
        let warned = warning(&format!("{command} --id {}", issued["id"]));
        assert!(warned.contains("used up") && warned.contains("sluice cart hold"), "{warned}");
    }
    let flags = format!("--user 2 --ticket {}", new_ticket()["ticket"]);
    shop.expect(&format!("sluice cart hold A 42=11 {flags}"), 1, "insufficient");
    shop.expect(&format!("sluice cart hold A 42 {flags}"), 0, "reserved");
    let shop = shop.kill_and_restart();
    shop.expect(&format!("sluice cart hold B 42 {flags}"), 1, "bad_ticket");
}

#[test]
fn a_ticket_is_valid_until_its_key_is_removed() {
    let shop = TestShop::start();
    shop.run(OPEN_SALE);
    let (old, single_use) =
        (shop.reserve_command(1, 1, ""), shop.reserve_command(2, 1, "--single-use"));
    let id = shop.expect(&single_use, 0, "reserved")["id"].clone();
    shop.run(&format!(
        "echo {} > 2.key; sluice sale key add drop 2 --key-file - < 2.key",
        "ab".repeat(32)
    ));
    let new = shop.reserve_command(1, 2, "");
    shop.expect(&old, 0, "reserved");
    shop.expect(&new, 0, "reserved");
    shop.expect("sluice sale key remove drop 3 --yes", 1, "unknown_key");
    shop.expect("sluice sale key remove drop 1", 1, "confirmation_required");
    shop.expect(&old, 0, "reserved");
    shop.expect("sluice sale key remove drop 1 --yes", 0, "removed");
    assert_eq!(shop.expect(&old, 1, "bad_ticket")["fault"], "unknown_key");
    shop.expect(&new, 0, "reserved");
    assert_eq!(shop.expect(&single_use, 0, "reserved")["id"], id);
    for (earliest, fault) in [("+1h", "too_early"), ("2020-01-01T00:00Z", "expired")] {
        let command = shop.reserve_command(1, 2, &format!("--earliest {earliest}"));
        assert_eq!(shop.expect(&command, 1, "bad_ticket")["fault"], fault);
    }
}

#[test]
fn a_key_file_is_private_and_never_overwritten() {
    let shop = TestShop::start();
    shop.run(OPEN_SALE);
    let mode = std::fs::metadata(shop.path("1.key")).unwrap().permissions().mode();
    assert_eq!(mode & 0o777, 0o600);
    let secret = shop.read("1.key");
    shop.expect("sluice sale key add drop 2 --key-file 1.key --generate", 2, "usage");
    shop.expect("sluice sale key add drop 2 --key-file - --generate", 2, "usage");
    assert_eq!(shop.read("1.key"), secret);
    let key = shop.expect("sluice sale key add drop 1 --key-file 1.key", 0, "unchanged");
    shop.expect("sluice sale key add drop 1 --key-file other.key --generate", 1, "key_conflict");
    let keys = json!([{ "key": 1, "fingerprint": key["fingerprint"] }]);
    assert_eq!(shop.expect("sluice sale show drop", 0, "sale")["keys"], keys);
}

#[test]
fn no_output_contains_a_secret() {
    let shop = TestShop::start();
    let mut output = shop.run(OPEN_SALE).into_bytes();
    let commands = [
        &shop.reserve_command(1, 1, ""),
        "sluice sale key add drop 1 --key-file 1.key",
        "sluice sale key remove drop 1",
        "sluice sale ticket drop --user 1 --key 1 --key-file 1.key",
        "cut -c-63 1.key | sluice sale key add drop 2 --key-file -",
        "sluice ban add --file 1.key",
        "sluice sale show drop",
        "sluice sale check drop",
        "sluice sale list",
        "sluice sale product list drop",
        "sluice product show 42",
        "sluice tail --from beginning --no-follow",
        "sluice digest",
        "sluice status",
    ];
    for command in
        commands.iter().flat_map(|command| ["", " --json"].map(|flag| format!("{command}{flag}")))
    {
        let printed = shop.shell(&command);
        let has_wrong_input = command.starts_with("cut") || command.starts_with("sluice ban");
        let codes = if has_wrong_input { 2..=2 } else { 0..=1 };
        assert!(codes.contains(&printed.status.code().unwrap()), "{command}: {printed:?}");
        output.extend([printed.stdout, printed.stderr].concat());
    }
    for path in ["/metrics", "/stats", "/readyz", "/digest", "/statement"] {
        let address = &shop.node.ops["http://".len()..];
        let (status, mut body) =
            http_client::get_streaming(address, path, TIMEOUT, TIMEOUT).unwrap();
        assert!(status == 200 && body.read_to_end(&mut output).unwrap() > 0, "{path}: {status}");
    }
    let shop = shop.restart();
    output.extend(shop.read("server.log").into_bytes());

    let text = shop.read("1.key");
    let bytes = text.trim().parse::<KeySecret>().unwrap().0;
    let listed = format!("{:?}", &bytes[..8]).trim_matches(['[', ']']).to_owned();
    let upper = text.to_uppercase();
    for form in [&bytes[..8], &text.as_bytes()[..16], &upper.as_bytes()[..16], listed.as_bytes()] {
        assert!(!output.windows(form.len()).any(|window| window == form), "{form:?}");
    }
}

#[test]
fn rate_limits_count_the_requests_of_all_connections() {
    let shop = TestShop::start();
    shop.run(&format!("{OPEN_SALE}; sluice sale put drop --user-rate 2/d --sale-rate 3/d"));
    // Each command has its own connection.
    let (first, second) = (shop.reserve_command(1, 1, ""), shop.reserve_command(2, 1, ""));
    for (command, successes, scope) in [(&first, 2, "user"), (&second, 1, "sale")] {
        for _ in 0..successes {
            shop.expect(command, 0, "reserved");
        }
        let limited = shop.expect(command, 3, "limited");
        assert!(limited["scope"] == scope && limited["retry_after_ms"] != 0, "{limited}");
    }
    shop.run("sluice sale put drop --user-rate none --sale-rate none");
    shop.expect(&first, 0, "reserved");
}

#[test]
fn the_rules_survive_the_replay_of_the_log_and_a_snapshot() {
    let mut shop = TestShop::start();
    shop.run(&format!(
        "{OPEN_SALE}
        sluice sale put drop --user-rate 1/d
        sluice product tier set 42 1 --set-aside 10 --set-aside-until +1h
        sluice ban add 3 --reason 9"
    ));
    let [guest, banned] = [2, 3].map(|user| shop.reserve_command(user, 1, ""));
    let member = shop.reserve_command(1, 1, "--tier 1");
    for (taken, restart) in [(1, TestShop::kill_and_restart as fn(_) -> _), (2, TestShop::restart)]
    {
        shop = restart(shop);
        shop.expect(&member, 0, "reserved");
        shop.expect(&member, 3, "limited");
        shop.expect(&guest, 1, "insufficient");
        assert_eq!(shop.expect(&banned, 1, "banned")["reason"], 9);
        shop.expect("sluice reserve 42 --user 4", 1, "bad_ticket");
        assert_eq!(shop.expect("sluice product show 42", 0, "product")["tiers"][0]["taken"], taken);
    }
}
