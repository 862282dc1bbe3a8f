//! Tests the commands for keys and tickets, with tiers and rate limits, against a real server.
//!
//! Periods and rates are so long that no outcome depends on the speed of the machine.

use std::io::Read;
use std::os::unix::fs::PermissionsExt;

use serde_json::json;
use sluice_client::KeySecret;
use sluice_server::http_client;
use sluice_testkit::TIMEOUT;

use crate::shop::{OPEN_DROP, TestShop};

/// Applies the drop `drop`, which requires tickets of key 1, with these further lines.
fn shop_with_drop(lines: &str) -> TestShop {
    let shop = TestShop::start();
    shop.apply(&format!("drop = 'drop'\nneeds_ticket = true\n{lines}"));
    shop.run("sluice drop key add drop 1 --key-file 1.key --generate");
    shop
}

/// The command of [`TestShop::hold_command`] for another cart, with these units.
fn for_cart(command: &str, cart: &str, units: u32) -> String {
    let (_, flags) = command.split_once(" 42 ").unwrap();
    format!("sluice cart hold {cart} 42={units} {flags}")
}

#[test]
fn a_prepared_drop_serves_members_first_and_then_all_users() {
    let product = "[products.42]\nstock = 10\nlimit = 5
        tiers.1 = { early = '2h', limit = 6, set_aside = 8, set_aside_for = '3h' }";
    let shop = shop_with_drop(product);
    let (member, guest) = (shop.hold_command(1, 1, "--tier 1"), shop.hold_command(2, 1, ""));
    assert_eq!(shop.expect(&member, 1, "not_open")["opens"], json!(null));
    let schedule = shop.expect("sluice drop postpone drop --until +1h", 0, "postponed");
    let opens_ms = &schedule["changes"]["opens_ms"]["to"];
    assert_eq!(&shop.expect(&guest, 1, "not_open")["opens_ms"], opens_ms);
    shop.expect(&for_cart(&member, "early", 6), 0, "reserved");
    assert_eq!(shop.expect(&member, 1, "limit_reached")["limit"], 6);

    shop.expect("sluice drop start drop", 0, "started");
    let without = shop.expect("sluice cart hold none 42 --user 2", 1, "bad_ticket");
    assert_eq!(without["fault"], "missing");
    assert_eq!(shop.expect(&for_cart(&guest, "late", 3), 1, "insufficient")["free"], 2);
    let file = shop.read("drop.toml").replace("set_aside = 8", "set_aside = 6");
    shop.apply(&file);
    shop.expect(&for_cart(&guest, "late", 4), 0, "reserved");

    shop.expect("sluice drop end drop", 0, "closed");
    shop.expect(&shop.hold_command(3, 1, ""), 1, "closed");
    shop.run("pay early; pay late");
    shop.expect("sluice drop remove drop", 1, "confirmation_required");
    shop.expect("sluice drop remove drop --yes", 1, "in_use");
}

#[test]
fn units_beyond_the_presale_stay_for_the_public_opening() {
    let shop = shop_with_drop("products.42 = { stock = 10, presale = 3, tiers.1.early = '2h' }");
    shop.run("sluice drop postpone drop --until +1h; sluice drop check drop");
    let member = for_cart(&shop.hold_command(1, 1, "--tier 1"), "A", 4);
    assert_eq!(shop.expect(&member, 1, "insufficient")["free"], 3);
}

#[test]
fn a_single_use_ticket_outlasts_a_refusal_and_serves_one_cart() {
    let shop = TestShop::start();
    shop.run(OPEN_DROP);
    let hold = shop.hold_command(2, 1, "--single-use");
    shop.expect(&for_cart(&hold, "A", 11), 1, "insufficient");
    shop.expect(&for_cart(&hold, "A", 1), 0, "reserved");
    let shop = shop.kill_and_restart();
    shop.expect(&for_cart(&hold, "B", 1), 1, "bad_ticket");
}

#[test]
fn a_ticket_is_valid_until_its_key_is_removed() {
    let shop = TestShop::start();
    shop.run(OPEN_DROP);
    let (old, single_use) = (shop.hold_command(1, 1, ""), shop.hold_command(2, 1, "--single-use"));
    let reference = shop.expect(&single_use, 0, "reserved")["reference"].clone();
    shop.run(&format!(
        "echo {} > 2.key; sluice drop key add drop 2 --key-file - < 2.key",
        "ab".repeat(32)
    ));
    let new = shop.hold_command(1, 2, "");
    shop.expect(&for_cart(&old, "A", 1), 0, "reserved");
    shop.expect(&for_cart(&new, "B", 1), 0, "reserved");
    shop.expect("sluice drop key remove drop 3 --yes", 1, "unknown_key");
    shop.expect("sluice drop key remove drop 1", 1, "confirmation_required");
    shop.expect(&for_cart(&old, "C", 1), 0, "reserved");
    shop.expect("sluice drop key remove drop 1 --yes", 0, "removed");
    assert_eq!(shop.expect(&old, 1, "bad_ticket")["fault"], "unknown_key");
    shop.expect(&for_cart(&new, "D", 1), 0, "reserved");
    assert_eq!(shop.expect(&single_use, 0, "reserved")["reference"], reference);
    for (earliest, fault) in [("+1h", "too_early"), ("2020-01-01T00:00Z", "expired")] {
        let command = shop.hold_command(1, 2, &format!("--earliest {earliest}"));
        assert_eq!(shop.expect(&command, 1, "bad_ticket")["fault"], fault);
    }
}

#[test]
fn a_key_file_is_private_and_never_overwritten() {
    let shop = TestShop::start();
    shop.run(OPEN_DROP);
    let mode = std::fs::metadata(shop.path("1.key")).unwrap().permissions().mode();
    assert_eq!(mode & 0o777, 0o600);
    let secret = shop.read("1.key");
    shop.expect("sluice drop key add drop 2 --key-file 1.key --generate", 2, "usage");
    shop.expect("sluice drop key add drop 2 --key-file - --generate", 2, "usage");
    assert_eq!(shop.read("1.key"), secret);
    let key = shop.expect("sluice drop key add drop 1 --key-file 1.key", 0, "unchanged");
    shop.expect("sluice drop key add drop 1 --key-file other.key --generate", 1, "key_conflict");
    let keys = json!([{ "key": 1, "fingerprint": key["fingerprint"] }]);
    assert_eq!(shop.expect("sluice drop show drop", 0, "drop")["keys"], keys);
}

#[test]
fn no_output_contains_a_secret() {
    let shop = TestShop::start();
    let mut output = shop.run(OPEN_DROP).into_bytes();
    let commands = [
        &shop.hold_command(1, 1, ""),
        "sluice drop key add drop 1 --key-file 1.key",
        "sluice drop key remove drop 1",
        "sluice drop ticket drop --user 1 --key 1 --key-file 1.key",
        "cut -c-63 1.key | sluice drop key add drop 2 --key-file -",
        "sluice ban add --file 1.key",
        "sluice drop show drop",
        "sluice drop check drop",
        "sluice drop list",
        "sluice drop export drop",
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
    let plain = "opens = '2026-01-01T00:00Z'\nproducts.42.stock = 10";
    let shop = shop_with_drop(&format!("{plain}\nuser_rate = '2/d'\ndrop_rate = '3/d'"));
    // Each command has its own connection.
    let (first, second) = (shop.hold_command(1, 1, ""), shop.hold_command(2, 1, ""));
    for (command, successes, scope) in [(&first, 2, "user"), (&second, 1, "sale")] {
        for nth in 0..successes {
            shop.expect(&for_cart(command, &format!("{scope}-{nth}"), 1), 0, "reserved");
        }
        let limited = shop.expect(command, 3, "limited");
        assert!(limited["scope"] == scope && limited["retry_after_ms"] != 0, "{limited}");
    }
    shop.apply(&format!("drop = 'drop'\nneeds_ticket = true\n{plain}"));
    shop.expect(&first, 0, "reserved");
}

#[test]
fn the_rules_survive_the_replay_of_the_log_and_a_snapshot() {
    let product = "products.42 = { stock = 10, tiers.1.set_aside = 10 }";
    let mut shop = shop_with_drop(&format!("user_rate = '1/d'\n{product}"));
    shop.run("sluice drop start drop; sluice ban add 3 --reason 9");
    let [guest, banned] = [2, 3].map(|user| shop.hold_command(user, 1, ""));
    let member = shop.hold_command(1, 1, "--tier 1");
    for (taken, restart) in [(1, TestShop::kill_and_restart as fn(_) -> _), (2, TestShop::restart)]
    {
        shop = restart(shop);
        shop.expect(&for_cart(&member, &format!("member-{taken}"), 1), 0, "reserved");
        shop.expect(&member, 3, "limited");
        shop.expect(&guest, 1, "insufficient");
        assert_eq!(shop.expect(&banned, 1, "banned")["reason"], 9);
        shop.expect("sluice cart hold none 42 --user 4", 1, "bad_ticket");
        let shown = shop.expect("sluice product show 42", 0, "product");
        assert_eq!([&shown["held"], &shown["for_public"]], [taken, 0]);
    }
}
