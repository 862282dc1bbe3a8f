//! A count shows the free units before and after, on each port, and before it frees sold units.

use serde_json::{Value, json};
use sluice_client::{Cart, Client, Count, Error};
use sluice_testkit::harness::run;
use sluice_testkit::resp_client::RespClient;
use sluice_testkit::until;

use crate::carts::buy_all;
use crate::shop::TestShop;

/// Product A has 10 units on its shelf. 4 of them are sold.
pub const SOLD_FOUR: &str = "sluice product put A --stock 10; buy four A=4 --user 1";

fn pick<const N: usize>(object: &Value, names: [&str; N]) -> Value {
    json!(names.map(|name| &object[name]).as_slice())
}

fn free(shop: &TestShop) -> Value {
    shop.expect("sluice product show A", 0, "product")["free"].clone()
}

fn one_line(text: &str) -> String {
    Vec::from_iter(text.split_whitespace()).join(" ")
}

/// Returns a moment after all earlier entries, and before all later ones.
pub async fn next_moment(client: &Client) -> u64 {
    let now_ms = async || client.stream_bounds().await.unwrap().at.time_ms;
    let moment_ms = now_ms().await + 1;
    until("the moment has passed", async || {
        // Each entry moves the time of the ledger.
        let _ = client.remove_group("none").await.unwrap();
        now_ms().await > moment_ms
    })
    .await;
    moment_ms
}

#[test]
fn a_count_of_the_shelf_shows_that_it_frees_sold_units() {
    let shop = TestShop::start();
    shop.run(SOLD_FOUR);
    let figures = |json: Value| pick(&json, ["free_before", "free", "may_be_sold"]);
    let count = |flags: &str, word| {
        shop.expect(&format!("sluice product count A 10 --taken-at now {flags}"), 0, word)
    };
    assert_eq!(figures(count("--dry-run", "dry_run")), json!([6, 10, 4]));
    let text = one_line(&shop.run("sluice product count A 10 --taken-at now --dry-run"));
    assert!(text.contains("free 6 units → 10 units"), "{text}");
    assert_eq!(free(&shop), 6);

    assert_eq!(figures(count("--unshipped 4 --id c-1", "done")), json!([6, 6, 0]));
    shop.run("buy c1 A --user 2");
    assert_eq!(count("--unshipped 4 --id c-1 --dry-run", "dry_run")["repeated"], true);
    assert_eq!(
        (&count("--unshipped 4 --id c-1", "done")["repeated"], free(&shop)),
        (&json!(true), json!(5))
    );
    assert_eq!(figures(count("", "done")), json!([5, 10, 5]));
    assert_eq!(figures(count("--unshipped 5", "done")), json!([10, 5, 0]));

    shop.run("sluice product seal A; sluice product put U --unlimited");
    for (arguments, exit, word) in [
        ("A 10", 1, "sealed"),
        ("A 3 --id c-1", 1, "id_conflict"),
        ("A 3 --taken-at 2020-01-01T00:00Z", 1, "bad_moment"),
        ("A 3 --unshipped 4", 2, "usage"),
        ("B 3", 1, "unknown_product"),
        ("U 3", 1, "invalid"),
    ] {
        for flag in ["--dry-run", ""] {
            shop.expect(&format!("sluice product count {arguments} {flag}"), exit, word);
        }
    }
}

#[test]
fn a_count_with_a_moment_is_exact_while_units_are_sold() {
    let shop = TestShop::start();
    shop.run("sluice product put A --stock 100; buy four A=4 --user 1");
    run(async {
        let client = Client::connect(&shop.node.url).await.unwrap();
        let count = Count::new("A", 100).unshipped(4).taken_at(next_moment(&client).await);
        let sell = async {
            for user in 0..30_u64 {
                let cart = Cart::new(format!("of-{user}"), user).item("A", 1);
                assert_eq!(buy_all(&client, [cart]).await, 1);
            }
        };
        let counts = async {
            for _ in 0..10 {
                let preview = client.preview_count(count).await.unwrap();
                let id = sluice_client::new_reservation_id();
                let real = client.set_count_with_report(count.with_id(id)).await.unwrap();
                assert_eq!([preview, real].map(|it| it.effect.unwrap().change()), [0, 0]);
            }
        };
        tokio::join!(sell, counts);
        let product = client.product("A").await.unwrap().unwrap();
        assert_eq!((product.stock, product.free), (100, 66));
        let refused = client.set_count(Count::new("A", 3).unshipped(4)).await;
        assert!(matches!(refused, Err(Error::InvalidSetting { .. })), "{refused:?}");
    });
}

#[test]
fn the_redis_port_previews_a_count_and_takes_unshipped_units() {
    let shop = TestShop::start();
    shop.run(SOLD_FOUR);
    let mut redis = RespClient::connect(shop.node.redis.trim_start_matches("redis://")).unwrap();
    let mut call = |words: &str, names: &[&str]| {
        let reply = redis.call(&format!("SLUICE.PRODUCT A {words}")).unwrap();
        Vec::from_iter(names.iter().map(|name| reply.field(name).text().to_owned())).join(" ")
    };
    let names = ["free_before", "free", "may_be_sold"];
    assert_eq!(call("PREVIEWCOUNT 10", &names), "6 10 4");
    assert_eq!(call("COUNT c-1 11 UNSHIPPED 4 TAKEN_MS 0", &names), "6 7 0");
}

#[test]
fn a_file_that_is_imported_again_with_its_moment_brings_no_sold_units_back() {
    let shop = TestShop::start();
    let import = "XDG_STATE_HOME=$PWD/state sluice product import stock.csv";
    shop.run("printf 'sku,stock\\nA,10\\n' > stock.csv");
    shop.expect(import, 0, "done");
    let exported_ms =
        run(async { next_moment(&Client::connect(&shop.node.url).await.unwrap()).await });
    shop.run("buy four A=4 --user 1");
    for (flag, word) in [("--dry-run", "dry_run"), ("", "done")] {
        let advised = shop.expect(&format!("{import} --taken-at {exported_ms} {flag}"), 0, word);
        assert_eq!(pick(&advised, ["free", "may_be_sold", "changed_products"]), json!([6, 0, 0]));
    }

    shop.run("sluice product retire A");
    assert_eq!(
        shop.expect("sluice product put A --stock 10 --reuse-name", 0, "done")["sold_earlier"],
        4
    );
}

#[test]
fn the_limit_of_a_stored_sale_is_shown_with_its_products() {
    let mut shop = TestShop::start();
    shop.run(
        "for p in A B; do sluice product put $p --stock 5; done; sluice product put KIT --unlimited
        sluice product draw KIT A",
    );
    shop.older(|log| log.open_sale("drop", &["A"]));
    assert!(
        !shop
            .run("sluice product show A; sluice product list; sluice product export")
            .contains("sale")
    );
    shop.older(|log| log.set_sale_limit("drop", 1));
    for (command, words) in [
        ("product show A", "per user limit as sale"),
        ("product show A", "sale limit 1 unit"),
        ("product show B", "per user limit none"),
        ("product show KIT", "at most 1 for each user"),
        ("product put A --keep-stock --per-user-limit 0", "sale limit 1 unit"),
        ("product list", "no no no 1 unit B"),
        ("product export", "shortfall,sale_limit A,5,5,0,0,0,1 B,5,5,0,0,0,0"),
        ("product export --drop drop", "shortfall,sale_limit A,5,5,0,0,0,1"),
    ] {
        let text = one_line(&shop.run(&format!("sluice {command}")));
        assert!(text.contains(words), "{command}: {text}");
    }
    shop.run(
        "sluice product export stock.csv; XDG_STATE_HOME=$PWD sluice product import stock.csv",
    );
}
