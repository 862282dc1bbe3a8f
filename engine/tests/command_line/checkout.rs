//! Runs the guide about a checkout, and tests what its commands print.

use crate::shop::TestShop;

const GUIDE: &str = include_str!("../../../docs/guides/checkout.md");

/// A comment such as `# refused: changed, version 2` has the outcome and fields of its command.
#[test]
fn each_command_of_the_guide_has_the_outcome_in_its_comment() {
    let (shop, mut checked) = (TestShop::start(), 0);
    for line in GUIDE.lines().filter(|line| line.starts_with("sluice ")) {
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
            assert!(GUIDE.contains(text.split("\n\n").nth(1).unwrap()), "{text}");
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
