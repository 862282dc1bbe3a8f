//! Runs the guide about a checkout, and tests what its commands print.

use crate::shop::TestShop;

const GUIDE: &str = include_str!("../../../docs/guides/checkout.md");

/// A comment such as `# refused: changed, version 2` has the outcome and fields of its command.
#[test]
fn each_command_of_the_guide_has_the_outcome_in_its_comment() {
    follow(GUIDE);
}

#[test]
fn each_command_of_the_guide_about_exchanges_has_the_outcome_in_its_comment() {
    follow(include_str!("../../../docs/guides/exchanges.md"));
}

#[test]
fn each_command_of_the_guide_about_keys_has_the_outcome_in_its_comment() {
    follow(include_str!("../../../docs/guides/buyer-keys.md"));
}

fn follow(guide: &str) {
    let (shop, mut checked) = (TestShop::start(), 0);
    let sets_variable = |line: &&str| line.starts_with("export ");
    let variables: String = guide.lines().filter(sets_variable).flat_map(|it| [it, "\n"]).collect();
    for line in guide.lines().filter(|line| line.starts_with("sluice ")) {
        let line = &format!("{variables}{line}");
        let Some((command, comment)) = line.split_once(" # ") else {
            shop.run(line);
            continue;
        };
        let mut parts = comment.trim_start_matches("refused: ").split(", ");
        let json =
            shop.expect(command, comment.starts_with("refused").into(), parts.next().unwrap());
        for (name, value) in parts.map(|part| part.split_once(' ').unwrap()) {
            assert_eq!(json[name].to_string(), value, "{line}: {json}");
        }
        if json["failed_items"].as_array().is_some_and(|items| items.len() > 1) {
            let text = shop.shell(&command.replace("--id ", "--id again-")).stdout;
            let text = String::from_utf8(text).unwrap();
            assert!(guide.contains(text.split("\n\n").nth(1).unwrap()), "{text}");
        }
        checked += 1;
    }
    assert!(checked >= 10, "{checked}");
}

#[test]
fn an_order_shows_its_items_and_what_has_come_back() {
    let shop = TestShop::start();
    shop.run(
        "sluice product put size=42 --stock 5; sluice product put POOL --stock 9
        sluice product draw size=42 POOL=2
        sluice basket size=42=3 --user ada --id A-1 --confirm
        sluice return A-1 size=42=1 --write-off",
    );
    for (command, expected) in [
        ("show A-1", "product quantity returned drawn size=42 3 1 no POOL 6 2 yes"),
        ("reservations --user ada", "A-1 confirmed (drawn, 2 returned) POOL ada 6"),
        ("reservations --product POOL --csv", ",A-1,1,1,2"),
        ("product show size=42", "These products allow 1 unit."),
        ("product show size=42", "Each unit also takes 2 units of POOL (free: 3)."),
    ] {
        let text = shop.run(&format!("sluice {command}"));
        assert!(text.split_whitespace().collect::<Vec<_>>().join(" ").contains(expected), "{text}");
    }
    let refused = shop.expect("sluice return A-1 size=42=3", 1, "not_sold");
    assert_eq!(refused["failed_items"][0]["returnable"], 2);
    shop.expect("sluice product draw size=42 --none", 1, "in_use");
    for command in
        ["basket size=XL --user ada", "basket $(seq 101) --user ada", "product draw POOL"]
    {
        shop.expect(&format!("sluice {command}"), 2, "usage");
    }
}

#[test]
fn a_refusal_names_the_product_that_has_caused_it() {
    let shop = TestShop::start();
    shop.run(
        "sluice product put HALL --stock 2; sluice product put PAD --stock 9 --per-user-limit 1
        sluice product put ADULT --stock 9; sluice product put CHILD --stock 9
        sluice product put HOT --stock 9 --hold 2m
        sluice product draw ADULT HALL; sluice product draw CHILD PAD HALL",
    );
    let refused = shop.expect("sluice basket ADULT=2 CHILD --user ada", 1, "insufficient");
    for item in refused["failed_items"].as_array().unwrap() {
        assert_eq!(item["drawn_product"], "HALL", "{refused}");
    }
    for (command, outcome, drawn) in [
        ("reserve ADULT --quantity 3", "insufficient", "HALL"),
        ("reserve ADULT --quantity 3 --id A-1", "insufficient", "HALL"),
        ("basket CHILD=2", "limit_reached", "PAD"),
    ] {
        let refused = shop.expect(&format!("sluice {command} --user ada"), 1, outcome);
        assert_eq!(refused["drawn_product"], drawn, "{refused}");
    }
    let twice = shop.expect("sluice basket HALL=2 HALL --user ada", 1, "insufficient");
    assert!(twice["detail"].as_str().unwrap().contains("together"), "{twice}");
    let too_long = shop.expect("sluice basket ADULT HOT --user ada --hold 10m", 1, "invalid");
    assert_eq!(too_long["failed_items"][0]["product"], "HOT");
}

#[test]
fn a_cart_takes_an_item_with_a_shorter_hold() {
    let shop = TestShop::start();
    shop.run(
        "sluice product put TEE --stock 9 --hold 15m; sluice product put HOT --stock 9 --hold 2m",
    );
    shop.run("sluice basket TEE --user ada --id A-1");
    let changed =
        shop.expect("sluice change A-1 TEE HOT --user ada --order-version 2", 0, "reserved");
    let left_ms =
        changed["deadline_ms"].as_u64().unwrap() - changed["ledger_time_ms"].as_u64().unwrap();
    assert_eq!(left_ms, 120_000);
}

#[test]
fn a_refused_id_shows_its_cause() {
    let shop = TestShop::start();
    shop.run("sluice product put TEE --stock 9 --per-user-limit 1");
    shop.expect("sluice reserve TEE --quantity 2 --user ada --id A-1", 1, "limit_reached");
    shop.expect("sluice return B-1 --id R-1", 1, "unknown_reservation");
    for (id, cause) in [("A-1", "limit_reached"), ("R-1", "unknown_reservation")] {
        assert_eq!(shop.expect(&format!("sluice show {id}"), 0, "reservation")["refusal"], cause);
        let text = shop.run(&format!("sluice show {id}"));
        assert!(text.contains(cause) && !text.contains("reason"), "{text}");
    }
}

#[test]
fn a_refused_draw_names_the_product_at_fault() {
    let shop = TestShop::start();
    shop.run(
        "for p in KIT CAP OLD; do sluice product put $p --stock 5; done; sluice product retire OLD",
    );
    for (items, outcome, detail) in [
        ("KIT CAP NOPE", "unknown_product", "KIT cannot draw on NOPE, which does not exist."),
        ("KIT CAP OLD", "retired", "KIT cannot draw on OLD, which is retired."),
        ("NOPE CAP", "unknown_product", "The product NOPE does not exist."),
    ] {
        let refused = shop.expect(&format!("sluice product draw {items}"), 1, outcome);
        assert_eq!(refused["detail"], detail);
    }
}
