//! The cart from the line to the return, through a gateway with two sizes and socks.

use std::time::Duration;

use serde_json::{Value, json};
use sluice_client::shop::Settlement;
use sluice_client::{ProductPut, ReservationId, Return, Shop, UserId};
use sluice_shop::database::{PaymentId, PaymentOutcome, Sql};
use sluice_shop::settings::{PRICE_CENTS, SOCKS_CENTS, SOCKS_SKU, ShopSettings};
use sluice_shop::workers::{GROUPS, PAID_MESSAGE, RETURNED_MESSAGE, RowDifference};
use sluice_testkit::{TestServer, until};

use crate::gateway::GatewayFixture;
use crate::workers_fixture::{WorkersFixture, answer};

const SMALL: &str = "HERON-ONE-41";
const LARGE: &str = "HERON-ONE-42";

impl GatewayFixture {
    /// Each product has one unit, and it is Ada's turn for size 41.
    async fn with_sizes(retention: &str) -> Self {
        let server =
            TestServer::start_with_config(|args| args.with("cluster.outcome_retention", retention));
        let sizes = |settings: &mut ShopSettings| {
            settings.sizes = vec!["41".to_owned(), "42".to_owned()];
            settings.socks = Some(SOCKS_SKU.to_owned());
        };
        let mut fixture =
            Self::in_front_of(WorkersFixture::with_settings(server, None, 1, sizes).await);
        fixture.open_drop();
        fixture.join_for("Ada", "41").await;
        fixture.wait_at_door("state", "admitted").await;
        fixture
    }

    /// Joins the line on a new device.
    async fn join_for(&mut self, name: &str, size: &str) {
        self.cookies.clear();
        self.post("/api/login", json!({ "name": name })).await;
        self.post("/api/size", json!({ "size": size })).await;
        self.join(name).await;
    }

    async fn post(&mut self, path: &str, body: Value) -> Value {
        self.send(path, Some(body)).await
    }

    pub(crate) async fn act(&mut self, path: &str, order: ReservationId) -> Value {
        self.post(path, json!({ "order": order.to_string() })).await
    }

    pub(crate) async fn order(&mut self, socks: u32) -> ReservationId {
        let held = self.post("/api/order", json!({ "socks": socks })).await;
        held["order"].as_str().unwrap_or_else(|| panic!("{held}")).parse().unwrap()
    }

    async fn change(&mut self, id: ReservationId, version: u16, size: &str, socks: u32) -> Value {
        let body =
            json!({ "order": id.to_string(), "version": version, "size": size, "socks": socks });
        self.post("/api/change", body).await
    }

    async fn pay(&mut self, order: ReservationId) -> PaymentOutcome {
        self.charge(order, "succeed").await;
        self.payment(order).await
    }

    /// The free units of the two sizes and of the socks.
    async fn free(&self) -> [u64; 3] {
        let free = async |sku| self.shop.client.product(sku).await.unwrap().unwrap().free;
        [free(SMALL).await, free(LARGE).await, free(SOCKS_SKU).await]
    }

    /// Waits until the public state of the door has this value at a JSON pointer.
    async fn wait_for_room(&mut self, pointer: &str, value: &str) {
        let value = json!(value);
        until(pointer, async || {
            self.send("/_sluice/state", None).await.pointer(pointer) == Some(&value)
        })
        .await;
    }

    /// Waits until the page has these words for the stock of the shoe and of its two sizes.
    async fn wait_for_words(&mut self, words: [&str; 3]) {
        until(&words.join(", "), async || {
            let sale = self.send("/api/sale", None).await;
            [&sale, &sale["sizes"][0], &sale["sizes"][1]].map(|it| &it["stock"]) == words
        })
        .await;
    }

    async fn credited_cents(&self) -> i64 {
        self.shop.catch_up().await;
        let books = rusqlite::Connection::open(self.shop.settings.data.join("provider.sqlite"));
        let sum = "SELECT COALESCE(SUM(cents), 0) FROM credits";
        books.unwrap().query_row(sum, [], |row| row.get(0)).unwrap()
    }
}

#[tokio::test]
async fn a_refused_cart_keeps_the_turn_and_a_refused_change_keeps_the_hold() {
    let mut ada = GatewayFixture::with_sizes("1h").await;
    for (cart, cause) in [(json!({ "socks": 3 }), "at most 2"), (json!({ "size": "9" }), "size")] {
        assert!(ada.post("/api/order", cart).await["message"].as_str().unwrap().contains(cause));
    }
    let refused = ada.post("/api/order", json!({ "socks": 2 })).await;
    assert_eq!(refused["unavailable"], json!([SOCKS_SKU]), "{refused}");
    assert_eq!(ada.free().await, [1, 1, 1]);

    let order = ada.order(1).await;
    let refused = ada.change(order, 1, "42", 2).await;
    assert_eq!(refused["unavailable"], json!([SOCKS_SKU]), "{refused}");
    assert_eq!(ada.free().await, [0, 1, 0]);
    assert_eq!(ada.change(order, 1, "41", 1).await["version"], 1, "it uses up no revision");
    let changed = ada.change(order, 1, "42", 1).await;
    assert_eq!([&changed["version"], &changed["until_ms"]], [&json!(2), &refused["until_ms"]]);
    assert_eq!(ada.change(order, 1, "41", 0).await, changed, "a late request changes nothing");
    assert_eq!(ada.free().await, [1, 0, 0]);

    // No worker runs, so only Sluice knows the first pair.
    ada.join_for("Ada", "41").await;
    ada.wait_at_door("state", "limit_reached").await;
}

#[tokio::test]
async fn the_payment_of_an_old_cart_buys_it_unless_it_is_gone_and_only_one_is_captured() {
    use PaymentOutcome::{Accepted, Refunded};
    for (is_gone, outcomes, free) in
        [(false, [Accepted, Refunded], [0, 1, 0]), (true, [Refunded, Accepted], [1, 0, 0])]
    {
        let mut ada = GatewayFixture::with_sizes("1h").await;
        let (_workers, client) = (ada.shop.start_workers(), ada.shop.client.clone());
        let order = ada.order(1).await;
        ada.act("/api/pay", order).await;
        assert_eq!(ada.change(order, 1, "42", 0).await["total_cents"], PRICE_CENTS);
        if is_gone {
            assert!(client.write_off(SOCKS_SKU, 1).await.unwrap().is_done());
        }
        let id = order.to_string();
        let charge = |version| json!({ "order": id, "version": version, "behaviour": "twice" });
        assert_eq!(ada.post("/provider/charge", charge(3)).await["error"], "invalid");
        for (version, outcome) in (1..).zip(outcomes) {
            ada.post("/provider/charge", charge(version)).await;
            assert_eq!(ada.payment(PaymentId { order, version }).await, outcome);
            let is_outdated = ada.send("/api/me", None).await["payment"] == "outdated";
            assert_eq!(is_outdated, is_gone && version == 1);
        }
        assert_eq!(ada.free().await, free);
        assert!(client.return_units(&Return::new(order)).await.unwrap().is_done());
        assert_eq!(ada.credited_cents().await, PRICE_CENTS + i64::from(!is_gone) * SOCKS_CENTS);
    }
}

#[tokio::test]
async fn an_order_whose_capture_fails_comes_back_without_a_credit() {
    let mut ada = GatewayFixture::with_sizes("1h").await;
    let _workers = ada.shop.start_workers();
    let order = ada.order(1).await;
    ada.charge(order, "lapse").await;
    assert_eq!(ada.payment(order).await, PaymentOutcome::Refunded);
    assert_eq!((ada.free().await, ada.credited_cents().await), ([1, 1, 1], 0));
}

#[tokio::test]
async fn the_start_of_a_payment_extends_the_hold_up_to_its_maximum_age() {
    let mut ada = GatewayFixture::with_sizes("1h").await;
    let put = ProductPut::existing(SMALL).hold_age_max(Duration::from_millis(3_600_001));
    assert!(ada.shop.client.put_products(&[put]).await.remove(0).unwrap().is_done());
    let order = ada.order(1).await;
    let latest_ms = ada.send("/api/me", None).await["until_ms"].as_u64().unwrap() + 1;
    until("the extension", async || ada.act("/api/pay", order).await["until_ms"] == latest_ms)
        .await;
}

#[tokio::test]
async fn a_late_payment_gets_the_whole_cart_or_its_money_back() {
    let mut ada = GatewayFixture::with_sizes("1h").await;
    let client = ada.shop.client.clone();
    ada.offer(SMALL, "hold = '1ms'");
    let order = ada.order(1).await;
    until("the expiry", async || ada.free().await == [1, 1, 1]).await;
    assert!(client.write_off(SOCKS_SKU, 1).await.unwrap().is_done());
    assert_eq!((ada.pay(order).await, ada.free().await), (PaymentOutcome::Refunded, [1, 1, 0]));
    assert!(client.restock(SOCKS_SKU, 1).await.unwrap().is_done());
    let reference = client.whole_order(order).await.unwrap().unwrap().reference().unwrap();
    let repeated = Shop::new(client).settle(reference, &order.to_string()).await.unwrap();
    assert!(matches!(repeated, Settlement::Refund { .. }), "{repeated:?}");

    ada.get_admitted().await;
    let order = ada.order(1).await;
    until("the expiry", async || ada.free().await == [1, 1, 1]).await;
    assert_eq!((ada.pay(order).await, ada.free().await), (PaymentOutcome::Accepted, [0, 1, 0]));
}

#[tokio::test]
async fn a_buyer_learns_why_a_size_does_not_come_and_can_pass_the_turn_on() {
    let mut shop = GatewayFixture::with_sizes("1h").await;
    let order = shop.order(0).await;
    shop.join_for("Bo", "41").await;
    shop.wait_at_door("obstacle", "all_taken").await;
    shop.pay(order).await;
    shop.wait_at_door("obstacle", "no_stock").await;
    shop.post("/api/size", json!({ "size": "42" })).await;
    shop.wait_at_door("state", "admitted").await;
    assert_eq!(shop.post("/api/size", json!({ "size": "41" })).await["state"], "admitted");
    assert_eq!(shop.post("/api/order", json!({})).await["unavailable"], json!([SMALL]));
    shop.post("/_sluice/leave", json!({})).await;
    assert_eq!(shop.send("/api/me", None).await["state"], "new");

    // A buyer who names no size gets the one that is left.
    shop.cookies.clear();
    shop.join("Cy").await;
    shop.wait_at_door("state", "admitted").await;
    assert_eq!(shop.post("/api/order", json!({})).await["items"][0]["sku"], LARGE);
}

#[tokio::test]
async fn a_buyer_who_waits_for_a_sold_out_size_keeps_the_place() {
    let mut shop = GatewayFixture::with_sizes("1h").await;
    let order = shop.order(0).await;
    shop.pay(order).await;
    shop.join_for("Bo", "41").await;
    shop.wait_at_door("obstacle", "no_stock").await;
    let cookies_of_bo = shop.cookies.clone();
    shop.join_for("Cy", "42").await;
    shop.wait_at_door("state", "admitted").await;
    shop.post("/_sluice/leave", json!({})).await;

    shop.cookies = cookies_of_bo;
    assert_eq!(shop.post("/api/size", json!({ "size": "42" })).await["size"], "42");
    shop.wait_at_door("state", "admitted").await;
}

#[tokio::test]
async fn only_pairs_that_are_gone_count_as_sold_out() {
    let mut shop = GatewayFixture::with_sizes("1h").await;
    let client = shop.shop.client.clone();
    let (closed, not_open) = ("closes_after = '1s'", "opens_after = '2h'");
    shop.offer(SMALL, closed);
    assert_eq!(shop.post("/api/order", json!({})).await["unavailable"], json!([SMALL]));
    shop.post("/_sluice/leave", json!({})).await;
    shop.join_for("Bo", "41").await;
    shop.wait_for_room("/products/0/stock", "closed").await;
    shop.wait_for_words(["unknown", "closed", "unknown"]).await;

    shop.offer(SMALL, not_open);
    shop.wait_for_room("/products/0/stock", "not_open").await;
    assert!(client.write_off(LARGE, 1).await.unwrap().is_done());
    shop.wait_for_words(["not_open", "not_open", "gone"]).await;

    shop.offer(SMALL, closed);
    shop.wait_for_room("/phase", "closed").await;
    shop.wait_for_words(["closed", "closed", "gone"]).await;

    assert!(client.write_off(SMALL, 1).await.unwrap().is_done());
    shop.wait_for_room("/phase", "sold_out").await;
    shop.wait_for_words(["gone"; 3]).await;

    assert!(client.restock(LARGE, 5).await.unwrap().is_done());
    shop.offer(LARGE, closed);
    shop.wait_for_room("/phase", "closed").await;
    shop.wait_for_words(["closed", "gone", "closed"]).await;
}

#[tokio::test]
async fn each_returned_item_is_refunded_once_and_the_buyer_can_buy_again() {
    let mut ada = GatewayFixture::with_sizes("1h").await;
    let (_workers, client) = (ada.shop.start_workers(), ada.shop.client.clone());
    let order = ada.order(1).await;
    assert_eq!(ada.act("/api/return", order).await["state"], "held");
    ada.pay(order).await;
    assert!(client.return_units(&Return::new(order).item(SOCKS_SKU, 1)).await.unwrap().is_done());
    assert_eq!(ada.credited_cents().await, SOCKS_CENTS);
    for _ in 0..2 {
        let returned = ada.act("/api/return", order).await;
        assert_eq!((&returned["state"], ada.free().await), (&json!("returned"), [1, 1, 1]));
        for name in GROUPS {
            assert!(client.seek_group(name, 0).await.unwrap().is_done());
        }
        assert_eq!(ada.credited_cents().await, PRICE_CENTS + SOCKS_CENTS);
        let user = UserId(returned["user"].as_u64().unwrap());
        let inbox = answer(async || ada.shop.database.inbox(user).await).await;
        assert!(inbox.points == 0 && inbox.messages == [PAID_MESSAGE, RETURNED_MESSAGE]);
    }
    ada.get_admitted().await;
    let second = ada.order(0).await;
    ada.pay(second).await;
    assert_eq!(ada.act("/api/return", order).await["state"], "paid");

    assert_eq!(ada.shop.reconcile().await.differences, []);
    ada.shop.execute(Sql::new("DELETE FROM returned_items")).await;
    let differences = ada.shop.reconcile().await.differences;
    assert!(matches!(differences[..], [RowDifference::Return(_), RowDifference::Return(_)]));
}

#[tokio::test]
async fn a_return_that_sluice_has_forgotten_is_compared_by_its_units() {
    let mut ada = GatewayFixture::with_sizes("2s").await;
    let client = ada.shop.client.clone();
    let order = ada.order(0).await;
    let period = Some(Duration::from_secs(4));
    assert!(client.set_return_terms(SMALL, period, None).await.unwrap().is_done());
    let reference = client.whole_order(order).await.unwrap().unwrap().reference().unwrap();
    ada.pay(order).await;
    assert_eq!(ada.act("/api/return", order).await["state"], "returned");
    // Sluice keeps the order until the workers have read its events.
    let _workers = ada.shop.start_workers();
    let read = async || client.order(format!("return:{reference}")).await;
    until("the end of the return period", async || !matches!(read().await, Ok(Some(_)))).await;
    ada.shop.catch_up().await;
    assert_eq!(ada.shop.reconcile().await.differences, []);
    ada.shop.execute(Sql::new("DELETE FROM returned_items")).await;
    let missing = RowDifference::ReturnedUnits { engine: 1, table: 0 };
    assert_eq!(ada.shop.reconcile().await.differences, [missing]);
}

#[tokio::test]
async fn a_folded_order_of_a_sealed_product_comes_back_as_a_write_off() {
    let mut ada = GatewayFixture::with_sizes("2s").await;
    let _workers = ada.shop.start_workers();
    let order = ada.order(1).await;
    ada.pay(order).await;
    _ = ada.shop.client.seal(SMALL).await.unwrap();
    ada.wait_until_forgotten(order).await;
    until("the return", async || ada.act("/api/return", order).await["state"] == "returned").await;
    ada.act("/api/return", order).await;
    assert_eq!(ada.credited_cents().await, PRICE_CENTS + SOCKS_CENTS);
    assert_eq!(ada.shop.client.product(SMALL).await.unwrap().unwrap().stock, 0);
    assert_eq!(ada.shop.reconcile().await.differences, []);
}
