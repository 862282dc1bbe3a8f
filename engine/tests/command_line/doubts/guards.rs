//! What the file of a drop sets is in force, or the file is refused.

use serde_json::json;
use sluice_testkit::harness::run;
use sluice_testkit::http_client::HttpClient;
use sluice_testkit::until;

use super::{assert_doubt, free};
use crate::shop::TestShop;

const APPLY: &str = "sluice apply drop.toml";
const COMING: &str = "drop = 'next'\nopens = '2090-01-01T00:00Z'\n";

#[track_caller]
fn apply(shop: &TestShop, file: &str) {
    shop.write("drop.toml", file);
    shop.run(APPLY);
}

#[test]
fn the_stock_in_a_copied_file_is_refused() {
    let shop = TestShop::start();
    shop.open_drop("first", "products.A.stock = 100");
    shop.run("buy C A=30 --user ada; sluice product restock A 1 --delivery DN-1");
    shop.expect(APPLY, 0, "unchanged");
    shop.run("sluice drop end first --yes");
    for stock in [10, 101] {
        shop.write("drop.toml", format!("{COMING}products.A.stock = {stock}"));
        let refusal = shop.expect(APPLY, 2, "not_possible").to_string();
        assert!(refusal.contains("71 unsold units") && refusal.contains("`quota`"), "{refusal}");
    }
    apply(&shop, &format!("{COMING}products.A.quota = 10"));
    assert_eq!(free(&shop, "A"), 71);
}

#[test]
fn a_changed_total_with_sold_units_in_it_is_a_doubt() {
    let shop = TestShop::start();
    shop.open_drop("first", "products.A.stock = 10");
    shop.buy("C A=8 --user ada");
    shop.write("drop.toml", shop.read("drop.toml").replace("= 10", "= 12"));
    assert!(assert_doubt(&shop, APPLY, "total").contains("12 adds 2 units"));
    shop.run(&format!("{APPLY} --change-stock"));
    assert_eq!(free(&shop, "A"), 4);
}

#[test]
fn goods_for_a_coming_drop_do_not_sell_unless_its_file_says_so() {
    let shop = TestShop::start();
    shop.run("for p in A B; do sluice product put $p --stock 100; done");
    shop.write("drop.toml", format!("{COMING}products.A.limit = 1"));
    assert!(assert_doubt(&shop, APPLY, "on_sale").contains("on_sale_before"));
    apply(&shop, &format!("{COMING}on_sale_before = false\nproducts.A.limit = 1"));
    shop.expect(APPLY, 0, "unchanged");
    shop.expect("sluice cart hold all A=100 --user bot", 1, "not_open");

    apply(
        &shop,
        &format!("{}on_sale_before = true\nproducts.B.limit = 1", COMING.replace("next", "other")),
    );
    shop.buy("many B=5 --user ada");
}

#[test]
fn a_limit_for_each_card_needs_a_card_and_survives_a_transfer() {
    let shop = TestShop::start();
    let file = "products.A = { stock = 9, limit = 1 }\nkey_limits.card.limit = 1\ngroups.orders.accepts_exchanges = true";
    shop.open_drop("drop", file);
    let reference = shop.hold("keyless A --user bob").reference;
    assert!(!shop.shell(&format!("sluice payment settle {reference} pay-1")).status.success());
    assert_eq!(shop.expect("sluice product show A", 0, "product")["sold"], 0);

    let card = "--key $(sluice key card fp_1 --secret a-secret-of-sixteen-bytes)";
    shop.run(&format!(
        "buy first A --user ada {card}; sluice transfer 'first#1' --to-user cy --id T-1"
    ));
    shop.expect("sluice cart hold second A --user ada", 1, "limit_reached");

    // A stored limit keeps its behaviour under a file that does not mention it.
    shop.open_drop("drop", &format!("{file}\nkey_limits.card.required = false"));
    assert!(shop.open_drop("drop", file)["notes"].to_string().contains("required = true"));
    shop.buy("third A --user dan");
    assert!(shop.run("sluice drop export drop").contains("required = false"));
}

#[test]
fn a_raffle_needs_a_group_that_tells_its_winners() {
    let shop = TestShop::start();
    let raffle = format!(
        "{COMING}products.A.stock = 2\nwaiting_list = {{ raffle_opens = '3d', answer_time = '1h' }}\n"
    );
    for groups in ["", "[groups.orders]", "groups.orders.kinds = ['confirmed']"] {
        shop.write("drop.toml", format!("{raffle}{groups}"));
        assert_doubt(&shop, APPLY, "offers");
    }
    shop.run(&format!("{APPLY} --accept offers"));
    for command in ["drop check next", "status --drop next"] {
        let verdict = shop.shell(&format!("sluice {command} --json"));
        assert_eq!(verdict.status.code(), Some(1), "{command}");
        assert!(String::from_utf8_lossy(&verdict.stdout).contains("offers_unread"), "{command}");
    }
    apply(&shop, &format!("{raffle}groups.offers.kinds = ['joined']"));
    shop.run("sluice drop check next");
}

#[test]
fn a_huge_file_is_refused_before_it_is_parsed() {
    let shop = TestShop::start();
    let port = HttpClient::new(shop.node.http.trim_start_matches("http://").parse().unwrap());
    let names = || (0..400_000).map(|nth| format!("P{nth}"));
    // A parser would report the mistake in the first line.
    let text = String::from_iter(names().map(|name| format!("\nproducts.{name}.stock = 1")));
    let object = serde_json::Map::from_iter(names().map(|name| (name, json!({ "stock": 1 }))));
    for (file, status) in
        [(json!(format!("drop = {text}")), 409), (json!({ "products": object }), 413)]
    {
        let request = format!("POST /v1/drop-files {}", json!({ "file": file, "dry_run": true }));
        let problem = port.expect(&request, status, "invalid");
        assert!(
            problem["detail"].as_str().unwrap().contains("at most 16384 products"),
            "{problem}"
        );
    }
}

#[test]
fn a_command_asks_no_other_cluster_than_that_of_its_server() {
    let [named, other] = [(); 2].map(|()| TestShop::start());
    other.open_drop("drop", "products.A.stock = 1");
    other.buy("C A --user ada");
    for command in ["find ada", "drop payments drop", "payment unknown"] {
        other.run(&format!("sluice {command}"));
        let refused = other.shell(&format!("sluice {command} --server {}", named.node.url));
        let text = String::from_utf8_lossy(&refused.stderr);
        assert!(refused.status.code() == Some(2) && text.contains("--ops"), "{command}: {text}");
    }
}

#[test]
fn a_corrected_delivery_leaves_its_offers_with_the_first_who_wait() {
    let shop = TestShop::start();
    shop.open_drop("show", "products.A.stock = 0\nwaiting_list.answer_time = '1h'");
    let carts = Vec::from_iter((1..=8).map(|nth| format!("cart-{nth}")));
    for cart in &carts {
        shop.expect(&format!("sluice cart hold {cart} A --user {cart} --enter"), 0, "waiting");
    }
    let assert_offers = |count: usize| {
        let is_offered =
            |cart: &String| shop.run(&format!("sluice cart show {cart}")).starts_with("held");
        run(until("the offers", async || {
            carts.iter().map(is_offered).eq((0..8).map(|nth| nth < count))
        }));
    };
    shop.run("sluice product restock A 20 --delivery DN-1");
    assert_offers(8);
    shop.run("sluice product count A 2");
    assert_offers(2);
    shop.run("pay cart-2; pay cart-1; sluice product restock A 1 --delivery DN-2");
    shop.run("sluice cart show cart-4 | grep -q waiting");
    run(until("the next offer", async || {
        shop.shell("sluice cart show cart-3 | grep -q ^held").status.success()
    }));
}
