//! Answers say what is true, name the real cause, and give advice that works: on the native, Redis
//! and HTTP ports.

use serde_json::{Value, json};
use sluice_client::{Client, ProductPut, TermsChange};
use sluice_protocol::drops::RoomTerms;
use sluice_testkit::buying::{TestDrop, call};
use sluice_testkit::http_client::HttpClient;
use sluice_testkit::resp_client::RespClient;
use sluice_testkit::{TIMEOUT, TestServer, until};

use super::{hold, start, start_with, with_new_key};
use crate::redis_port::{answered, run_script};

async fn connect(server: &TestServer) -> Client {
    Client::builder().deadline(TIMEOUT / 4).connect(&server.url()).await.unwrap()
}

/// Repeats a request until its `detail` contains this text. On a slow machine, an attempt can miss
/// its deadline, and then has another cause.
async fn until_detail(http: &HttpClient, request: &str, text: &str) -> Value {
    let mut json = Value::Null;
    until(text, async || {
        json = http.send(request).json;
        json["detail"].as_str().is_some_and(|detail| detail.contains(text))
    })
    .await;
    json
}

#[tokio::test]
async fn a_put_says_what_it_has_not_set() {
    let (server, http) = start();
    let put = r#"PUT /v1/products/7 {"stock":"0"}"#;
    assert_eq!(http.done(put)["stock_set"], Value::Null);
    with_new_key(&http).done(r#"POST /v1/products/7/restock {"quantity":20}"#);
    let again = http.done(put);
    assert_eq!(json!([again["stock"], again["stock_set"]]), json!(["20", false]));
    let mut redis = RespClient::connect(server.redis_address()).unwrap();
    run_script(
        &mut redis,
        "SLUICE.PRODUCT 7 PUT 0 HOLD_MS 5000 -> done stock=20 stock_set=0
        SLUICE.PRODUCT 7 PUT 20 -> stock_differs stock=20 stock_at_creation=0
        SLUICE.PRODUCT 7 SEAL -> done",
    );
    let client = connect(&server).await;
    let report = client.put_product_with_report(ProductPut::new(7, 30)).await.unwrap();
    assert_eq!(report.existing.map(|existing| existing.stock), Some(20));
    assert!(!report.explanation().unwrap().contains("restock"), "the product is sealed");

    assert_eq!(http.done("PUT /v1/groups/orders")["settings_set"], Value::Null);
    assert_eq!(http.done(r#"PUT /v1/groups/orders {"attempts_max":77}"#)["settings_set"], false);
}

#[tokio::test]
async fn an_unlimited_product_has_free_units_and_gets_no_advice_to_restock() {
    let (server, http) = start();
    http.done(r#"PUT /v1/products/7 {"stock":"unlimited"}"#);
    http.expect(&hold("C", "7", "1"), 200, "reserved");
    let product = http.done("GET /v1/products/7");
    assert_eq!([&product["free"], &product["stock"]], ["1099511627776", "1099511627777"]);
    let mut redis = RespClient::connect(server.redis_address()).unwrap();
    run_script(&mut redis, "SLUICE.PRODUCT 7 SHOW -> done free=1099511627776 unlimited=1");
    assert_ne!(connect(&server).await.product(7).await.unwrap().unwrap().available(), 0);
    let restock = r#"POST /v1/products/7/restock {"quantity":5}"#;
    for problem in [
        http.expect(r#"PUT /v1/products/7 {"stock":"5"}"#, 409, "stock_differs"),
        http.expect(r#"PUT /v1/products/7 {"stock":"0"}"#, 409, "invalid"),
        with_new_key(&http).expect(restock, 409, "invalid"),
    ] {
        assert!(problem["detail"].as_str().unwrap().contains("a new product id"), "{problem}");
    }
}

#[test]
fn a_refusal_names_its_real_cause() {
    let (server, http) = start();
    http.done(r#"PUT /v1/products/7 {"stock":"5"}"#);
    http.done("PUT /v1/groups/orders");
    assert_eq!(http.expect("POST /v1/products/7/retire", 409, "in_use")["group"], "orders");

    let empty = TestDrop::new("empty").terms(|terms| terms.room = Some(RoomTerms::default()));
    call(&server.url(), async |client| empty.apply(client).await);
    let mut redis = RespClient::connect(server.redis_address()).unwrap();
    let join = answered(&mut redis, "SLUICE.JOIN empty 1");
    assert!(join.field("detail").status().contains("no product"), "{join:?}");
}

#[tokio::test]
async fn a_full_table_is_named() {
    let (server, http) = start_with(|config| config.with("adapters.deadline", "900ms"));
    let client = connect(&server).await;
    let settings =
        sluice_client::GroupSettings { session_timeout_ms: 3_600_000, ..Default::default() };
    for number in 1..=64 {
        let name = format!("group{number}");
        let start = sluice_client::Start::Beginning;
        assert!(client.create_group(&name, start, &settings).await.unwrap().is_done());
        let group = sluice_client::GroupName::new("group1").unwrap();
        sluice_client::member_requests::join(&client, group, number).await.unwrap();
        // Each hold has its own hold time.
        let terms = TermsChange { hold_ms: Some(3_600_000 + number as u32), ..Default::default() };
        assert!(
            client.put_product_with(ProductPut::new(7, 99).terms(terms)).await.unwrap().is_done()
        );
        let cart = sluice_client::Cart::new(name, 1).item(7, 1);
        let held = sluice_client::Shop::new(client.clone()).hold(cart).await.unwrap();
        assert!(matches!(held, sluice_client::shop::HoldResult::Held { .. }), "{held:?}");
    }
    for (request, text, code) in [
        ("PUT /v1/groups/more", "64 consumer groups: remove one", "full"),
        (r#"PATCH /v1/products/7 {"hold_ms":5}"#, "different hold times", "full"),
        ("PUT /v1/groups/group1/members/65", "64 members", "unavailable"),
        ("POST /v1/groups/group1/members/65/poll", "64 members", "unavailable"),
    ] {
        assert_eq!(until_detail(&http, request, text).await["code"], code);
    }
}

#[tokio::test]
async fn a_full_disk_is_not_called_an_overload() {
    // A disk can have more than the largest setting free, but shared memory has less.
    let dir = sluice_testkit::memory_dir();
    let (_server, http) = start_with(|config| {
        let config = config.with("node.data", dir.path().join("data").display());
        config.with("adapters.deadline", "900ms").with("log.disk_free_min", "1TiB")
    });
    until_detail(&http, r#"PUT /v1/products/7 {"stock":"5"}"#, "disk of the leader").await;
}
