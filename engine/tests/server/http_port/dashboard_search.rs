//! What the dashboard reads about products, users and orders: the ranking and the search.

use serde_json::{Value, json};
use sluice_client::{BanTerms, Client, Count, NamedReserve, ProductPut, TermsChange, UserKey};
use sluice_testkit::http_client::HttpClient;
use sluice_testkit::{TIMEOUT, TestServer, until};

use super::dashboard::{start, succeed};

async fn connect(server: &TestServer) -> Client {
    Client::connect(&server.url()).await.unwrap().with_deadline(TIMEOUT)
}

async fn create(client: &Client, products: impl Iterator<Item = String>) {
    let terms = TermsChange { hold_ms: Some(3_600_000), ..TermsChange::default() };
    let puts: Vec<_> = products.map(|sku| ProductPut::new(sku, 100).terms(terms)).collect();
    assert!(client.put_products(&puts).await.into_iter().all(|put| put.unwrap().is_done()));
}

async fn hold(client: &Client, order: NamedReserve) {
    assert!(client.reserve_order(&order).await.unwrap().is_reserved());
}

fn search(ops: &HttpClient, text: &str, cursor: &str) -> Value {
    let encoded: String = text.bytes().map(|byte| format!("%{byte:02X}")).collect();
    succeed(ops, &format!("GET /dashboard/search?text={encoded}{cursor}"))
}

fn column<'a>(rows: &'a Value, field: &str) -> Vec<&'a str> {
    rows.as_array().unwrap().iter().map(|row| row[field].as_str().unwrap()).collect()
}

#[tokio::test]
async fn the_busiest_products_come_first_and_the_pages_have_each_product_once() {
    let (server, _, ops) = start(|config| config);
    let (client, sku) = (connect(&server).await, |n: u32| format!("SKU-{n}"));
    create(&client, (0..45).map(sku)).await;
    // More products are busy than the ranking has places.
    for n in 10..45 {
        hold(&client, NamedReserve::new(sku(n), "ada", n)).await;
    }
    hold(&client, NamedReserve::new(sku(20), "ada", 1).with_id("sold")).await;
    assert!(client.confirm_order("sold").await.unwrap().is_confirmed());
    hold(&client, NamedReserve::new(sku(19), "ada", 1)).await;
    assert!(client.set_count(Count::new(sku(11), 9)).await.unwrap().is_done());
    let shortfall = || succeed(&ops, "GET /stats")["ledger"]["shortfall"].take();
    until("a sample with the count", async || shortfall() == 2).await;

    let (mut listed, mut query) = (Vec::new(), String::new());
    loop {
        let page = succeed(&ops, &format!("GET /dashboard/catalog?{query}"));
        listed.extend(column(&page["products"], "product").into_iter().map(str::to_owned));
        let Some(next) = page["next_product"].as_str() else { break };
        query = format!("rank={}&product={next}", page["next_rank"].as_str().unwrap());
    }
    let expected = [11].into_iter().chain((16..45).rev()).chain(0..11).chain(12..16);
    assert_eq!(listed, expected.map(sku).collect::<Vec<_>>());
}

#[tokio::test]
async fn a_search_finds_the_product_the_user_and_the_order_that_have_its_text() {
    let (server, _, ops) = start(|config| config);
    let (client, longest) = (connect(&server).await, "🙂".repeat(32));
    for text in ["..", "a/b?c=%41&d+e#", "<script>\n\u{1b}\"", "01234", "1234", &longest] {
        let nothing = search(&ops, text, "");
        assert!(
            ["product", "order", "ban"].iter().all(|kind| nothing[kind].is_null()),
            "{nothing}"
        );
        assert_eq!(nothing["purchases"]["reservations"], json!([]));

        create(&client, [text.to_owned()].into_iter()).await;
        hold(&client, NamedReserve::new(text, text, 2).with_id(text).with_note("gift")).await;
        assert!(client.confirm_order(text).await.unwrap().is_confirmed());
        let ban = [(UserKey::from(text), BanTerms::default())];
        client.add_named_bans(&ban).await.remove(0).map(drop).unwrap();
        let found = search(&ops, text, "");
        let (product, order) = (&found["product"], &found["order"]);
        assert_eq!([&product["product"], &order["id"], &found["ban"]["user"]], [text; 3]);
        assert_eq!(
            [&product["sold"], &order["status"], &order["note"]],
            ["2", "confirmed", "gift"]
        );
        assert_eq!(column(&found["winners"]["reservations"], "user"), [text]);
        assert_eq!(found["holds"]["reservations"], json!([]));
        let purchase = &found["purchases"]["reservations"][0];
        assert!(purchase["ended_ms"].is_string() && purchase["ended_ms"] == order["ended_ms"]);
    }
    assert_eq!(search(&ops, "0", "")["product"], Value::Null);
    for query in
        ["", "text=%FF", "text=a%00", "text=a&holds=x", &format!("text={}", "a".repeat(129))]
    {
        let answer = ops.send_unchecked(&format!("GET /dashboard/search?{query}"));
        assert_eq!(answer.status, 400, "{query}: {answer:?}");
    }
}

#[tokio::test]
async fn the_holds_of_a_product_have_pages() {
    let (server, _, ops) = start(|config| config);
    let client = connect(&server).await;
    create(&client, ["SNK".to_owned()].into_iter()).await;
    for n in 0..12 {
        hold(&client, NamedReserve::new("SNK", format!("user {n}"), 1)).await;
    }
    let first = search(&ops, "SNK", "")["holds"].take();
    let last = search(&ops, "SNK", &format!("&holds={}", first["next"]))["holds"].take();
    assert_eq!(column(&first["reservations"], "user").len(), 10);
    assert_eq!(column(&last["reservations"], "user"), ["user 10", "user 11"]);
    assert!(last["next"].is_null(), "{last}");
}
