//! `sluice digest` names products as their shop does, and shows shortfalls and counts.

use serde_json::{Value, json};
use sluice_client::{Cart, Client, Count, ProductTerms};
use sluice_testkit::harness::run;

use crate::carts::hold;
use crate::shop::TestShop;

const SKU: &str = "A&B +%\u{1b}[31m";

#[test]
fn a_digest_shows_names_shortfalls_and_counts() {
    let shop = TestShop::start();
    run(async {
        let client = Client::connect(&shop.node.url).await.unwrap();
        for product in [SKU, "7"] {
            let put = client.put_product(product, 10, ProductTerms::default()).await;
            assert!(put.unwrap().is_done());
        }
        hold(&client, Cart::new("A", "ada").item(SKU, 4)).await;
        let count = Count::new(SKU, 3).with_id("mon\u{1b}day");
        assert!(client.set_count(count).await.unwrap().is_done());
    });
    let output = shop.run(&format!("sluice digest --product '{SKU}' --counts --json"));
    let digest: Value = serde_json::from_str(&output).unwrap();
    for list in ["products", "counts"] {
        let [row] = &digest[list].as_array().unwrap()[..] else { panic!("{digest}") };
        let fields = ["product", "product_str", "shortfall"].map(|name| &row[name]);
        assert_eq!(json!(fields), json!([SKU, SKU, 1]));
        assert!(row["product_number"].is_u64(), "{row}");
    }
    assert!(shop.run("sluice digest --product NOPE").contains("There is no product NOPE"));
    let all: Value = serde_json::from_str(&shop.run("sluice digest --json")).unwrap();
    let numbered = &all["products"][0];
    assert_eq!((&numbered["product"], numbered.get("product_number")), (&json!(7), None));
    assert_eq!(all.get("counts"), None);

    let text = shop.run("sluice digest --counts");
    assert!(!text.contains('\u{1b}'), "{text}");
    for expected in ["A&B +%\\u{1b}[31m", "mon\\u{1b}day", "shortfall"] {
        assert!(text.contains(expected), "{text}");
    }
}
