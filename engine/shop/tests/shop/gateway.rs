//! Rare sequences of requests to the gateway, which neither the crowd nor the browser tests reach.

use std::collections::BTreeMap;

use serde_json::{Value, json};
use sluice_client::{Error, ReservationId, Shop, Utc};
use sluice_door::SolvedPuzzle;
use sluice_launcher::free_address;
use sluice_shop::database::{PaymentId, PaymentOutcome, Sql};
use sluice_shop::gateway;
use sluice_shop::http_client::JsonClient;
use sluice_shop::settings::{SALE, SKU, ShopError, now_ms};
use sluice_testkit::{BackgroundTask, TestServer, until};
use tokio::io::{AsyncBufReadExt, AsyncReadExt, AsyncWriteExt, BufReader};
use tokio::net::TcpStream;

use crate::workers_fixture::{WorkersFixture, answer, sell, sluice};

/// A gateway, and one buyer with cookies. The test starts the workers if it needs them.
pub(crate) struct GatewayFixture {
    _gateway: BackgroundTask<(), ShopError>,
    pub(crate) shop: WorkersFixture,
    pub(crate) cookies: BTreeMap<String, String>,
    /// The start of the drop, an hour before that of the test.
    opens: Utc,
    /// What the file of the drop says about each shoe.
    offers: BTreeMap<String, &'static str>,
}

impl GatewayFixture {
    /// Sluice forgets an order after `retention`.
    async fn new(retention: &str) -> Self {
        let server =
            TestServer::start_with_config(|args| args.with("cluster.outcome_retention", retention));
        Self::in_front_of(WorkersFixture::with_server(server, None, 10).await)
    }

    pub(crate) fn in_front_of(mut shop: WorkersFixture) -> Self {
        (shop.settings.local, shop.settings.requests_per_second) = (free_address().unwrap(), 1000);
        let gateway = BackgroundTask::start(|_| gateway::run(shop.settings.clone()));
        let offers = shop.catalogue.shoes().map(|shoe| (shoe.sku.clone(), "")).collect();
        let opens = Utc(now_ms() - 3_600_000);
        Self { _gateway: gateway, shop, cookies: BTreeMap::new(), opens, offers }
    }

    pub(crate) fn open_drop(&self) {
        let mut text = format!(
            "drop = '{SALE}'\nopens = '{}'\nlimit = 1\neach_product.hold = '1h'\n\
             waiting_room = {{ wave = '500ms', ticket_time = '1h' }}\n",
            self.opens
        );
        for (sku, keys) in &self.offers {
            text += &format!("products.{sku} = {{ {keys} }}\n");
        }
        let file = self.shop.settings.data.join("drop.toml");
        std::fs::write(&file, text).unwrap();
        sluice(&self.shop.settings, &["apply", "--yes", file.to_str().unwrap()]);
    }

    /// Applies the file of the drop with these keys for a shoe.
    pub(crate) fn offer(&mut self, sku: &str, keys: &'static str) {
        self.offers.insert(sku.to_owned(), keys);
        self.open_drop();
    }

    /// Sends a request until it has an answer, as the page does.
    pub(crate) async fn send(&mut self, path: &str, body: Option<Value>) -> Value {
        let cookies = self.cookies.values().cloned().collect::<Vec<_>>().join("; ");
        let response = answer(async || {
            let (http, headers) = (JsonClient::new(None), [("cookie", cookies.as_str())]);
            let response =
                http.send(self.shop.settings.local, path, &headers, body.as_ref()).await?;
            if response.status().is_server_error() || response.status() == 429 {
                Err("unavailable".into())
            } else {
                Ok(response)
            }
        })
        .await;
        for header in response.headers().get_all("set-cookie") {
            let cookie = header.to_str().unwrap().split(';').next().unwrap();
            self.cookies.insert(cookie.split('=').next().unwrap().to_owned(), cookie.to_owned());
        }
        serde_json::from_slice(response.body()).unwrap()
    }

    /// Logs in, joins the line, and waits for the turn.
    pub(crate) async fn get_admitted(&mut self) {
        self.join("Ada").await;
        self.wait_at_door("state", "admitted").await;
    }

    /// Waits until the door's answer to the buyer has this value in a field.
    pub(crate) async fn wait_at_door(&mut self, field: &str, value: impl Into<Value>) {
        let value = value.into();
        until(field, async || self.send("/_sluice/me", Some(json!({}))).await[field] == value)
            .await;
    }

    /// Gives up the last turn, and gets a new place.
    pub(crate) async fn join(&mut self, name: &str) {
        self.send("/api/login", Some(json!({ "name": name }))).await;
        self.send("/_sluice/leave", Some(json!({}))).await;
        self.wait_at_door("state", "new").await;
        let proof = SolvedPuzzle::solve(&self.send("/_sluice/me", Some(json!({}))).await);
        assert_eq!(self.send("/_sluice/join", Some(json!(proof))).await["state"], "waiting");
    }

    /// Buys a unit, and returns the answer with the SKU, the customer and the recipient of its row.
    async fn order_and_read_details(&mut self) -> (Value, [String; 3]) {
        self.open_drop();
        self.get_admitted().await;
        let held = self.send("/api/order", Some(json!({}))).await;
        let _workers = self.shop.start_workers();
        self.shop.catch_up().await;
        assert_eq!(self.shop.reconcile().await.equal, 1);
        let select = Sql::new("SELECT sku, customer, recipient FROM order_details");
        let rows = answer(async || self.shop.database.query(select.clone()).await).await;
        (held, [0, 1, 2].map(|column| rows[0].text(column).unwrap().to_owned()))
    }

    pub(crate) async fn charge(&mut self, order: ReservationId, behaviour: &str) {
        let body =
            json!({ "order": order.to_string(), "behaviour": behaviour, "until_ms": i64::MAX });
        assert_ne!(self.send("/provider/charge", Some(body)).await["state"], "failed");
    }

    pub(crate) async fn payment(&self, id: impl Into<PaymentId>) -> PaymentOutcome {
        let id = id.into();
        let find = async || {
            let payments = BTreeMap::from_iter(self.shop.database.all_payments().await?);
            payments.get(&id).copied().ok_or("no payment".into())
        };
        answer(find).await
    }

    /// A paid order is then folded.
    pub(crate) async fn wait_until_forgotten(&self, order: ReservationId) {
        let query = async || self.shop.client.order(order).await;
        until("the end of the retention", async || match query().await {
            Ok(found) => found.is_some_and(|order| order.is_folded),
            Err(error) => matches!(error, Error::TooOld { .. }),
        })
        .await;
    }
}

#[tokio::test]
async fn the_order_is_written_from_its_event_with_the_sku_the_customer_and_the_name() {
    let mut fixture = GatewayFixture::new("1h").await;
    let (held, [sku, customer, recipient]) = fixture.order_and_read_details().await;
    assert!(customer.starts_with("C-") && held["customer"] == customer, "{customer}: {held}");
    assert_eq!([sku, recipient], [SKU, "Ada"]);
}

/// The bug: the request named no order, so it cancelled the newest one.
#[tokio::test]
async fn a_late_repetition_of_a_cancel_does_not_cancel_the_next_order() {
    let mut fixture = GatewayFixture::new("1h").await;
    fixture.open_drop();
    fixture.get_admitted().await;
    let cancel = json!({ "order": fixture.send("/api/order", Some(json!({}))).await["order"] });
    assert_eq!(fixture.send("/api/cancel", Some(cancel.clone())).await["state"], "cancelled");
    fixture.get_admitted().await;
    let held = fixture.send("/api/order", Some(json!({}))).await;
    assert_eq!(held["state"], "held");
    assert_eq!(fixture.send("/api/cancel", Some(cancel)).await, held);
}

/// The bug: each refusal used up one of the 16 order ids of a place.
#[tokio::test]
async fn a_buyer_who_clicks_during_a_pause_buys_after_it() {
    let mut fixture = GatewayFixture::new("1h").await;
    fixture.open_drop();
    fixture.get_admitted().await;
    sluice(&fixture.shop.settings, &["drop", "pause", SALE]);
    for _ in 0..21 {
        assert_eq!(fixture.send("/api/order", Some(json!({}))).await["reason"], "paused");
    }
    sluice(&fixture.shop.settings, &["drop", "resume", SALE]);
    let held = fixture.send("/api/order", Some(json!({}))).await;
    assert_eq!(held["state"], "held");
    assert_eq!(fixture.send("/api/order", Some(json!({}))).await, held);
}

/// The bug: the gateway refunded a sold unit, because its payment had no row yet.
#[tokio::test]
async fn a_callback_that_comes_again_after_the_retention_gets_its_first_answer() {
    let mut fixture = GatewayFixture::new("3s").await;
    let _workers = fixture.shop.start_workers();
    fixture.open_drop();
    let mut orders = Vec::new();
    for is_paid in [false, true] {
        fixture.get_admitted().await;
        let order = fixture.order(0).await;
        fixture.act("/api/pay", order).await;
        if is_paid {
            // The gateway has died between settling and capturing.
            let client = fixture.shop.client.clone();
            let reference = client.whole_order(order).await.unwrap().unwrap().reference().unwrap();
            _ = Shop::new(client).settle(reference, &order.to_string()).await.unwrap();
        } else {
            fixture.act("/api/cancel", order).await;
        }
        orders.push(order);
    }
    fixture.wait_until_forgotten(orders[1]).await;
    for (order, outcome) in
        orders.into_iter().zip([PaymentOutcome::Refunded, PaymentOutcome::Accepted])
    {
        fixture.charge(order, "succeed").await;
        assert_eq!(fixture.payment(order).await, outcome);
    }
}

/// The bug: the successful order was answered with "your turn has passed".
#[tokio::test]
async fn a_place_that_is_older_than_the_retention_orders_once() {
    let mut fixture = GatewayFixture::new("3s").await;
    fixture.open_drop();
    fixture.get_admitted().await;
    // The record of a newer id moves the limit for old ids when Sluice forgets it.
    let newer = sluice_client::new_reservation_id();
    _ = fixture.shop.client.cancel(newer, 0).await.unwrap();
    fixture.wait_until_forgotten(newer).await;
    let order =
        async |fixture: &mut GatewayFixture| fixture.send("/api/order", Some(json!({}))).await;
    let first = order(&mut fixture).await;
    let _workers = fixture.shop.start_workers();
    fixture.shop.catch_up().await;
    let second = order(&mut fixture).await;
    assert_eq!((&first["state"], &first), (&json!("held"), &second));
    assert_eq!(fixture.shop.client.product(SKU).await.unwrap().unwrap().held, 1);
}

/// The bug: the browser chose the time of the callback, so the buyer could lose the money.
#[tokio::test]
async fn a_late_payment_gets_its_callback_at_the_end_of_the_hold() {
    let mut fixture = GatewayFixture::new("1h").await;
    fixture.offer(SKU, "hold = '500ms'");
    fixture.get_admitted().await;
    let order = fixture.order(0).await;
    fixture.charge(order, "late").await;
    assert_eq!(fixture.payment(order).await, PaymentOutcome::Accepted);
}

#[tokio::test]
async fn a_page_of_another_site_cannot_call_the_gateway() {
    let fixture = GatewayFixture::new("1h").await;
    for (site, status) in [("same-origin", 200), ("cross-site", 400)] {
        let (http, headers) = (JsonClient::new(None), [("sec-fetch-site", site)]);
        let send =
            async || http.send(fixture.shop.settings.local, "/api/time", &headers, None).await;
        assert_eq!(answer(send).await.status(), status);
    }
}

#[tokio::test]
async fn the_gateway_explains_each_request_that_it_cannot_read() {
    let mut fixture = GatewayFixture::new("1h").await;
    fixture.open_drop();
    fixture.send("/api/login", Some(json!({ "name": "a" }))).await;
    let login = "POST /api/login HTTP/1.1\r\nHost: a\r\nConnection: close\r\n\
        Content-Type: application/json\r\n";
    for (request, status, text) in [
        (format!("{login}Content-Length: 12\r\n\r\n{{\"name\":\"a\"}}"), 200, "state"),
        (format!("{login}Content-Length: 1\r\n\r\n7"), 400, "integer `7`\""),
        (format!("{login}Content-Length: 4097\r\n\r\n{}", "a".repeat(4097)), 413, "4096 bytes"),
        (format!("{login}Host: b\r\n\r\n"), 400, "one host"),
    ] {
        let mut socket = TcpStream::connect(fixture.shop.settings.local).await.unwrap();
        socket.write_all(request.as_bytes()).await.unwrap();
        let mut response = String::new();
        socket.read_to_string(&mut response).await.unwrap();
        assert!(response.starts_with(&format!("HTTP/1.1 {status} ")), "{response}");
        assert!(response.contains(text), "{response}");
    }
}

#[tokio::test]
async fn the_gateway_pushes_each_change_of_an_order() {
    let mut fixture = GatewayFixture::new("1h").await;
    fixture.open_drop();
    fixture.get_admitted().await;
    let cookies = fixture.cookies.values().cloned().collect::<Vec<_>>().join("; ");
    let mut socket = TcpStream::connect(fixture.shop.settings.local).await.unwrap();
    let request = format!("GET /api/events HTTP/1.1\r\nHost: a\r\nCookie: {cookies}\r\n\r\n");
    socket.write_all(request.as_bytes()).await.unwrap();
    let mut lines = BufReader::new(socket).lines();
    let mut next_state = async || loop {
        if let Some(data) = lines.next_line().await.unwrap().unwrap().strip_prefix("data: ") {
            return data.parse::<Value>().unwrap()["state"].clone();
        }
    };
    assert_eq!(next_state().await, "admitted");
    let held = fixture.send("/api/order", Some(json!({}))).await;
    assert_eq!(next_state().await, "held");
    let order: ReservationId = held["order"].as_str().unwrap().parse().unwrap();
    sell(&fixture.shop.client, order).await;
    assert_eq!(next_state().await, "paid");
}

#[tokio::test]
async fn a_turn_belongs_to_the_account_that_has_waited() {
    let mut fixture = GatewayFixture::new("1h").await;
    fixture.open_drop();
    fixture.get_admitted().await;
    for (name, state) in [("Bo", "new"), ("Ada", "admitted")] {
        fixture.send("/api/login", Some(json!({ "name": name }))).await;
        assert_eq!(fixture.send("/api/me", None).await["state"], state, "{name}");
    }
    assert_eq!(fixture.send("/api/order", Some(json!({}))).await["state"], "held");
}
