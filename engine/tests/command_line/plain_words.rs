//! What the commands print for a shop with SKUs, e-mail addresses and order numbers.

use crate::shop::TestShop;

/// Refusals are part of it, so no command must succeed.
const SESSION: &str = "\
    product put SNK --stock 5 --per-user-limit 2
    product put CAP --stock 5
    product put KIT --unlimited
    product draw KIT CAP=2
    product restock KIT 1 --id in-16
    group create orders --product SNK
    cart hold A SNK --user ann@example.com
    cart hold A-2 SNK=2 --user ann@example.com
    show A#1
    cart hold B KIT SNK --user bob@example.com
    product count CAP 0
    pay B
    show B#1
    watch B#1
    orders --user bob@example.com
    product show KIT
    product list
    product retire SNK
    ban add eve@example.com
    ban list
    group show orders
    digest --product SNK";

#[test]
fn no_text_has_a_number_or_a_type_in_the_place_of_a_name() {
    let shop = TestShop::start();
    for command in SESSION.lines() {
        let output =
            shop.shell(&format!("sluice {}", command.trim()).replace("sluice pay ", "pay "));
        assert!(matches!(output.status.code(), Some(0 | 1)), "{command}: {output:?}");
        let text = String::from_utf8([output.stdout, output.stderr].concat()).unwrap();
        let words: Vec<_> = text.split_whitespace().collect();
        for word in &words {
            // The numbers of named products and users, and the ledger's own reasons, are this long.
            let is_code = (10..=20).contains(&word.len()) && word.parse::<u64>().is_ok();
            let is_debug = word.contains(['{', '}']) || word.contains("Id(") || *word == "None";
            assert!(!is_code && !is_debug, "{command}: {text}");
        }
        for older in ["reserved", "confirmed", "reservation", "basket"] {
            assert!(!words.contains(&older), "{command}: {text}");
        }
        for filler in [["reason", "0"], ["max", "0"]] {
            let is_shown = words.windows(2).any(|pair| pair == filler);
            assert!(!is_shown, "{command}: {text}");
        }
    }
}

#[test]
fn a_request_that_comes_after_the_payment_does_not_read_like_a_sale() {
    let shop = TestShop::start();
    shop.run("sluice product put A --stock 1; buy C A --user ann");
    let extend = "sluice extend C#1 --until +1m";
    shop.expect(extend, 1, "confirmed");
    let text = String::from_utf8(shop.shell(extend).stdout).unwrap();
    assert!(text.starts_with("not done: sold before\n"), "{text}");
    assert!(text.contains("Nothing was done"), "{text}");
}

#[test]
fn the_events_name_a_refund_and_its_cause() {
    let shop = TestShop::start();
    shop.write("drop.toml", "drop = 'air'\nopens = '2026-01-01T00:00Z'\nproducts.A.stock = 1");
    shop.run("sluice apply drop.toml --yes");
    let held = shop.expect("sluice cart hold C A --user ann", 0, "reserved");
    let settle = format!("sluice payment settle {}", held["reference"].as_str().unwrap());
    shop.expect(&format!("{settle} pay-1"), 0, "sold");
    shop.expect(&format!("{settle} pay-2"), 1, "refund");
    let events = shop.run("sluice tail --kind terms-changed --from beginning --no-follow");
    assert!(events.contains("refund the payment pay-2: paid twice"), "{events}");
}
