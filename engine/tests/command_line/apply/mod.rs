//! `sluice apply` with the file of a drop, against a real server.
//!
//! - `reading`: all keys, mistakes, and the export
//! - `weeks`: several drops of one product; `slots`: slots on the clocks of a zone
//! - `staff`: changes from both sides; `counts`: stock files
//! - `sheets`: quotas, deliveries and large losses; `route`: the same over HTTP
//! - `effects`: each first sentence of a plan comes true, and none is missing
//! - `deals`: everyday products, what binds them, and advice that is followed
//! - `promises`: what the check and an old file mean as time passes, on a node in memory
//! - `waiting_carts`: the table `[waiting_list]`, and what staff see of its carts
//! - `whole`: a change is made whole, or not at all
//! - `surprises`: what commands warn of, and how a drop avoids it

mod counts;
mod deals;
pub mod effects;
mod promises;
mod reading;
mod route;
mod sheets;
mod slots;
mod staff;
mod surprises;
mod waiting_carts;
mod weeks;
mod whole;

use std::sync::atomic::{AtomicU64, Ordering};

use serde_json::Value;
use sluice_client::drop_calls::DropCalls;
use sluice_client::{Cart, Client, Reference, SaleName};
use sluice_protocol::drops::DropTerms;
use sluice_testkit::TIMEOUT;
use sluice_testkit::harness::run;

use crate::shop::TestShop;

const LIVE: &str = "drop = 'drop'\nopens = '2020-01-01T00:00Z'\nproducts.A.stock = 100\n";

/// The products may sell before the drop, and its offers need no consumer.
fn apply(shop: &TestShop, file: &str, flags: &str, outcome: &str) -> Value {
    let exit = match outcome {
        "applied" | "unchanged" => 0,
        "differs" => 1,
        _ => 2,
    };
    shop.write("drop.toml", file);
    shop.expect(
        &format!("sluice apply drop.toml --deadline 60s --accept on_sale,offers {flags}"),
        exit,
        outcome,
    )
}

#[track_caller]
fn assert_says(plan: &Value, list: &str, text: &str) {
    assert!(plan[list].to_string().contains(text), "{list} lacks {text}: {plan}");
}

fn next_cart() -> String {
    static CARTS: AtomicU64 = AtomicU64::new(0);
    format!("cart-{}", CARTS.fetch_add(1, Ordering::Relaxed))
}

#[track_caller]
fn buy(shop: &TestShop, items: &str, user: &str, outcome: &str) {
    let exit = i32::from(outcome != "sold");
    shop.expect(&format!("buy {} {items} --user {user}", next_cart()), exit, outcome);
}

/// Holds units in a new cart. `None` if that is refused.
pub async fn try_hold(client: &Client, product: &str, units: u32) -> Option<Reference> {
    let cart = Cart::new(next_cart(), "ada").item(product, units);
    let result = client.hold_cart(&cart).await.unwrap();
    result.reference.filter(|_| result.is_reserved())
}

pub async fn pay(client: &Client, reference: Reference) {
    let payment = format!("pay-{reference}");
    let report = client.settle_payment(reference, &payment, &[], false).await.unwrap().report();
    assert!(report.is_success, "{report:?}");
}

fn free(shop: &TestShop, product: &str) -> u64 {
    shop.expect(&format!("sluice product show {product}"), 0, "product")["free"].as_u64().unwrap()
}

fn with_drop<T>(shop: &TestShop, name: &str, act: impl AsyncFnOnce(DropCalls<'_>) -> T) -> T {
    run(async {
        let client = Client::connect(&shop.node.url).await.unwrap().with_deadline(TIMEOUT);
        act(DropCalls { client: &client, name: SaleName::new(name).unwrap() }).await
    })
}

fn terms(shop: &TestShop) -> DropTerms {
    with_drop(shop, "drop", async |drop| drop.status().await.unwrap().unwrap().0.terms.unwrap())
}
