//! A change that looks like a mistake changes nothing, until exactly its doubt is answered.
//!
//! - `counts`: counts and deliveries; `guards`: what the file of a drop promises
//! - `month`: nightly jobs need no person, and each slip is refused

mod counts;
mod guards;
mod month;

use serde_json::Value;

use crate::counts::next_moment;
use crate::shop::TestShop;

const IMPORT: &str = "XDG_STATE_HOME=$PWD/state sluice product import";

/// The command and its dry run must have exactly this doubt, also with `--yes`, and change nothing.
/// Returns its text.
#[track_caller]
fn assert_doubt(shop: &TestShop, command: &str, code: &str) -> String {
    let state = || shop.run("sluice product list; sluice drop list");
    let before = state();
    let mut text = String::new();
    for flag in ["--dry-run", "--yes"] {
        let refusal = shop.expect(&format!("{command} {flag}"), 2, "doubtful");
        let doubts = refusal["doubts"].as_array().unwrap();
        let codes: Vec<&Value> = doubts.iter().map(|doubt| &doubt["code"]).collect();
        assert_eq!(codes, [code], "{command}: {refusal}");
        text = doubts[0]["text"].as_str().unwrap().to_owned();
    }
    assert_eq!(state(), before);
    text
}

fn moment(shop: &TestShop) -> u64 {
    shop.call(async |client| next_moment(client).await)
}

fn free(shop: &TestShop, product: &str) -> u64 {
    shop.call(async |client| client.product(product).await.unwrap().unwrap().free)
}
