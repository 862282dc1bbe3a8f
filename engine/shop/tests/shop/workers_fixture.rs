//! A server, a database and the workers of the shop, without the gateway.

use std::net::SocketAddr;
use std::process::Command;
use std::sync::atomic::{AtomicU64, Ordering};

use sluice_client::shop::{HoldResult, Settlement};
use sluice_client::{Cart, Client, ProductTerms, ReservationId, Shop, TermsChange, UserId};
use sluice_shop::catalogue::ShopCatalogue;
use sluice_shop::database::{Database, OrderRow, OrderStage, Sql};
use sluice_shop::settings::{SKU, ShopError, ShopSettings};
use sluice_shop::workers::{self, GROUPS, RowComparison};
use sluice_testkit::{BackgroundTask, PostgresServer, TIMEOUT, TestServer, until};

/// The time of a hold that does not expire during a test.
const LONG_HOLD_MS: u32 = 3_600_000;

pub(crate) struct WorkersFixture {
    pub(crate) settings: ShopSettings,
    pub(crate) catalogue: ShopCatalogue,
    pub(crate) client: Client,
    pub(crate) database: Database,
    pub(crate) postgres: Option<PostgresServer>,
    carts: AtomicU64,
    _server: TestServer,
    _data: tempfile::TempDir,
}

impl WorkersFixture {
    /// Creates the product and the groups. Without `postgres`, the database is SQLite.
    pub(crate) async fn new(postgres: Option<PostgresServer>, stock: u64) -> Self {
        Self::with_server(TestServer::start(), postgres, stock).await
    }

    pub(crate) async fn with_server(
        server: TestServer,
        postgres: Option<PostgresServer>,
        stock: u64,
    ) -> Self {
        Self::with_settings(server, postgres, stock, |_| ()).await
    }

    pub(crate) async fn with_settings(
        server: TestServer,
        postgres: Option<PostgresServer>,
        stock: u64,
        change: impl FnOnce(&mut ShopSettings),
    ) -> Self {
        let data = tempfile::tempdir().unwrap();
        let mut settings = ShopSettings {
            data: data.path().to_owned(),
            name: "shop".to_owned(),
            engine: server.url(),
            sku: SKU.to_owned(),
            sizes: Vec::new(),
            socks: None,
            raffle: false,
            ops: vec![server.ops_address()],
            local: SocketAddr::from(([127, 0, 0, 1], 0)),
            postgres: postgres.as_ref().map(PostgresServer::url),
            secret: "the secret of the test".to_owned(),
            requests_per_second: 1,
            work: 1,
            reconcile_seconds: 3_600,
            web_dir: None,
            https: None,
        };
        change(&mut settings);
        let client = answer(async || settings.connect("test").await).await.with_deadline(TIMEOUT);
        let terms = ProductTerms { hold_ms: LONG_HOLD_MS, ..ProductTerms::default() };
        for (sku, _) in settings.skus() {
            assert!(client.put_product(sku, stock, terms).await.unwrap().is_done());
        }
        let catalogue = ShopCatalogue::read(&settings, &client).await.unwrap();
        workers::create_groups(&client, &catalogue).await.unwrap();
        let database = Database::open(&settings).await.unwrap();
        let carts = AtomicU64::new(0);
        Self {
            settings,
            catalogue,
            client,
            database,
            postgres,
            carts,
            _server: server,
            _data: data,
        }
    }

    /// Starts the workers. They have no shutdown, so the test aborts them.
    pub(crate) fn start_workers(&self) -> BackgroundTask<(), ShopError> {
        BackgroundTask::start(|_| workers::run(self.settings.clone()))
    }

    /// Waits until all groups have acknowledged all events, and the outbox is sent.
    pub(crate) async fn catch_up(&self) {
        let last = self.client.stream_bounds().await.unwrap().last;
        for name in GROUPS {
            let cursor = async || self.client.group(name).await.unwrap().unwrap().cursor;
            until(&format!("the group {name} to catch up"), async || cursor().await >= last).await;
        }
        let is_sent = async || matches!(self.database.unsent_messages().await, Ok(0));
        until("an empty outbox", is_sent).await;
    }

    /// Sends a new cart with one unit.
    pub(crate) async fn try_hold(&self, user: u64) -> HoldResult {
        let name = format!("cart-{}", self.carts.fetch_add(1, Ordering::Relaxed));
        Shop::new(self.client.clone()).hold(Cart::new(name, user).item(SKU, 1)).await.unwrap()
    }

    pub(crate) async fn hold(&self, user: u64) -> ReservationId {
        match self.try_hold(user).await {
            HoldResult::Held { order, .. } => order.id(),
            refused => panic!("the cart was refused: {refused:?}"),
        }
    }

    pub(crate) async fn pay(&self, user: u64) -> ReservationId {
        let id = self.hold(user).await;
        sell(&self.client, id).await;
        id
    }

    pub(crate) async fn cancel(&self, user: u64) -> ReservationId {
        let id = self.hold(user).await;
        assert!(self.client.cancel(id, 0).await.unwrap().is_released());
        id
    }

    pub(crate) async fn expire(&self, user: u64) -> ReservationId {
        let held = async || self.client.product(SKU).await.unwrap().unwrap().held;
        let held_before = held().await;
        self.set_hold_ms(1).await;
        let id = self.hold(user).await;
        self.set_hold_ms(LONG_HOLD_MS).await;
        until("the hold to expire", async || held().await == held_before).await;
        id
    }

    /// The row of an order of user 1 for one unit of the first product.
    pub(crate) fn row(&self, id: ReservationId, state: OrderStage, sequence: u64) -> OrderRow {
        let (product, user) = (self.catalogue.0[0].id, UserId(1));
        OrderRow { id, order: id, version: 1, product, user, quantity: 1, state, sequence }
    }

    pub(crate) async fn reconcile(&self) -> RowComparison {
        answer(async || workers::reconcile_once(&self.settings, &self.client, &self.database).await)
            .await
    }

    pub(crate) async fn execute(&self, sql: Sql) {
        answer(async || self.database.commit(vec![sql.clone()]).await).await;
    }

    async fn set_hold_ms(&self, hold_ms: u32) {
        let change = TermsChange { hold_ms: Some(hold_ms), ..TermsChange::default() };
        assert!(self.client.change_terms(SKU, change).await.unwrap().is_done());
    }
}

/// Settles a payment for a held order, without the gateway.
pub(crate) async fn sell(client: &Client, order: ReservationId) {
    let reference = client.whole_order(order).await.unwrap().unwrap().reference().unwrap();
    let settlement = Shop::new(client.clone()).settle(reference, &order.to_string()).await.unwrap();
    assert!(matches!(settlement, Settlement::Sold { .. }), "{settlement:?}");
}

/// Runs a command of `sluice`, and returns its output.
pub(crate) fn sluice(settings: &ShopSettings, words: &[&str]) -> String {
    let mut command = Command::new(env!("CARGO_BIN_EXE_sluice-shop"));
    command.arg("sluice").args(words).args(["--deadline=60s", "--server", &settings.engine]);
    let output = command.output().unwrap();
    assert!(output.status.success(), "{output:?}");
    String::from_utf8(output.stdout).unwrap()
}

/// Returns the first answer of a call. On a busy machine, a call can exceed its time limit. The
/// shop then repeats it too.
pub(crate) async fn answer<T>(call: impl AsyncFn() -> Result<T, ShopError>) -> T {
    let mut value = None;
    until("an answer", async || {
        value = call().await.inspect_err(|error| eprintln!("no answer: {error}")).ok();
        value.is_some()
    })
    .await;
    value.unwrap()
}
