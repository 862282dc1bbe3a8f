//! The file of a drop over HTTP.

use base64::prelude::{BASE64_STANDARD, Engine};
use serde_json::{Value, json};
use sluice_testkit::http_client::HttpClient;

use super::free;
use crate::accounts::new_token;
use crate::shop::TestShop;

const FILE: &str = "drop = 'drop'\nopens = '2090-01-01T00:00Z'\nproducts.A.stock = 500";

fn port(shop: &TestShop) -> HttpClient {
    HttpClient::new(shop.node.http.trim_start_matches("http://").parse().unwrap())
}

fn send(port: &HttpClient, body: &Value, status: u16, name: &str) -> Value {
    port.expect(&format!("POST /v1/drop-files {body}"), status, name)
}

#[test]
fn toml_and_json_are_one_file_and_a_repeat_changes_nothing() {
    let shop = TestShop::start();
    let port = &port(&shop);
    let plan = send(port, &json!({ "file": FILE, "dry_run": true }), 200, "done");
    assert_eq!(plan["effects"][0]["text"], "Adds 500 units to 1 product.");
    shop.expect("sluice product show A", 1, "unknown_product");
    assert_eq!(send(port, &json!({ "file": FILE }), 200, "done")["changed"], true);
    let object = json!({
        "drop": "drop", "opens": "2090-01-01T00:00Z", "limit": null, "keep_back": false,
        "products": { "A": { "stock": 500 } },
    });
    for file in [FILE.into(), object.to_string().into(), object] {
        assert_eq!(send(port, &json!({ "file": file }), 200, "done")["changed"], false);
    }
    let wrong = json!({ "drop": "drop", "products": { "A": { "limit": "x" } } });
    let problem = send(port, &json!({ "file": wrong }), 409, "invalid");
    assert!(problem["detail"].as_str().unwrap().starts_with("products.A.limit: "), "{problem}");
}

#[test]
fn a_sheet_comes_in_the_request_and_a_large_loss_needs_its_number() {
    let shop = TestShop::start();
    let port = &port(&shop);
    shop.run("sluice product put A --stock 500 --opens now");
    shop.write("own.csv", "sku,stock\nA,1");
    let file = format!("drop = 'drop'\nstock_file.path = '{}'", shop.path("own.csv").display());
    let problem = send(port, &json!({ "file": file, "change_stock": true }), 409, "invalid");
    assert!(problem["detail"].as_str().unwrap().contains("sheet_base64"), "{problem}");

    // It is larger than the body of any other request.
    let others = String::from_iter((0..8000).map(|nth| format!("\nPRODUCT-{nth},1")));
    let sheet = BASE64_STANDARD.encode(format!("SKU,Quantity\nA,50{others}"));
    let mut body =
        json!({ "file": file, "sheet_base64": sheet, "change_stock": true, "accept": "on_sale" });
    let problem = send(port, &body, 409, "invalid");
    assert!(problem["detail"].as_str().unwrap().contains("Say what the numbers are"), "{problem}");
    body["file"] = format!("{file}\nstock_file.count_column = 'Quantity'").into();
    for accepted in [Value::Null, 449.into()] {
        body["accepted_loss"] = accepted;
        assert_eq!(send(port, &body, 409, "invalid")["field"], "accepted_loss");
    }
    assert_eq!(free(&shop, "A"), 500);
    body["accepted_loss"] = 450.into();
    assert_eq!(send(port, &body, 200, "done")["large_loss"], "450");
    shop.run("buy C A=5 --user ada");
    assert_eq!(send(port, &body, 200, "done")["changed"], false);
    assert_eq!(free(&shop, "A"), 45);
}

#[test]
fn a_merchandiser_applies_a_file_everywhere_unless_it_changes_a_group() {
    let shop = TestShop::start();
    let [operator, merchandiser, buyer] = ["operate", "merchandise", "buy"]
        .map(|role| new_token(&shop.path("accounts.toml"), &format!("add {role} --role {role}")));
    let shop = shop.restart_with(&["--accounts", "accounts.toml"]);
    let port = |token: &str| port(&shop).with("Authorization", &format!("Bearer {token}"));
    let grouped = format!("{FILE}\n[groups.orders]");
    shop.write("drop.toml", &grouped);
    let apply = format!("SLUICE_TOKEN={merchandiser} sluice apply drop.toml");
    send(&port(&buyer), &json!({ "file": FILE, "dry_run": true }), 403, "forbidden");
    send(&port(&merchandiser), &json!({ "file": grouped }), 403, "forbidden");
    shop.expect(&apply, 2, "forbidden");
    assert_eq!(send(&port(&operator), &json!({ "file": grouped }), 200, "done")["changed"], true);
    shop.write("drop.toml", format!("limit = 2\n{grouped}"));
    shop.expect(&apply, 0, "applied");
    let file = format!("limit = 3\n{grouped}");
    assert_eq!(send(&port(&merchandiser), &json!({ "file": file }), 200, "done")["changed"], true);
    let log = shop.read("server.log");
    assert!(log.contains("account=merchandise command=ApplyDrop"), "{log}");
}
