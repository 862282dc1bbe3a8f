//! The gateway: the shop's web server. Buyers reach it through the door.
//!
//! It keeps no state of a buyer. The browser has the cookies, and Sluice has the rest. So the
//! gateway can crash at any moment, and each request is safe to repeat.
//!
//! A request passes the modules in this order:
//! - `door`: the waiting room, and the limits
//! - `listener`: the port behind the door
//! - `pages`: the files and answers that are the same for all buyers
//! - `session`: the simulated login, and the door's headers
//! - `checkout`: logs in, and binds the door's ticket to the account
//! - `cart`: holds the cart, changes it, and gives it back
//! - `raffle`: lets a cart wait instead, if the shop has no waiting room
//! - `order_lookup`: finds the order of a buyer
//! - `payment`: keeps the hold, and settles the payment when the provider calls back
//! - `returns`: takes a paid order back
//! - `push`: sends each change of an order to its page
//!
//! `buyer_state` and `error` are the answers. `availability` knows why an article cannot be bought.

mod availability;
mod buyer_state;
mod cart;
mod checkout;
mod door;
mod error;
mod listener;
mod order_lookup;
mod pages;
mod payment;
mod push;
mod raffle;
mod returns;
mod session;

use std::collections::BTreeMap;
use std::sync::{Arc, RwLock};
use std::time::Duration;

use axum::Router;
use axum::extract::State;
use axum::middleware::{from_fn, map_response};
use axum::routing::{get, post};
use sluice_client::{Client, DropCache, LineCache, ProductId, Shop};
use tokio::net::TcpListener;

use crate::catalogue::ShopCatalogue;
use crate::database::Database;
use crate::provider::{CALLBACK_PATH, PaymentProvider};
use crate::settings::{ShopError, ShopSettings};
use crate::signer::Signer;
use availability::Availability;
use push::OrderListeners;

/// How long the gateway reuses the state of the line, or of the drop.
const LINE_AGE_MAX: Duration = Duration::from_millis(200);

/// What all requests share.
struct ShopGateway {
    settings: ShopSettings,
    catalogue: ShopCatalogue,
    shop: Shop,
    /// For the line, and for orders that have ended.
    engine: Client,
    lines: LineCache,
    drops: DropCache,
    database: Database,
    provider: PaymentProvider,
    sessions: Signer,
    cart_names: Signer,
    listeners: OrderListeners,
    /// The last words for the stock that the database has returned.
    stock_line: RwLock<BTreeMap<ProductId, String>>,
    availability: RwLock<BTreeMap<ProductId, Availability>>,
}

/// The argument through which a handler gets the gateway.
type GatewayState = State<Arc<ShopGateway>>;

/// Runs the gateway.
///
/// # Errors
/// It cannot reach the cluster at its start, or cannot open a port.
pub async fn run(settings: ShopSettings) -> Result<(), ShopError> {
    let engine = settings.connect("shop-gateway").await?;
    let gateway = Arc::new(ShopGateway {
        lines: LineCache::new(engine.clone(), LINE_AGE_MAX),
        drops: DropCache::new(engine.clone(), LINE_AGE_MAX),
        catalogue: ShopCatalogue::read(&settings, &engine).await?,
        shop: Shop::new(engine.clone()),
        engine,
        database: Database::open(&settings).await?,
        provider: PaymentProvider::open(&settings)?,
        sessions: Signer::new(&settings.secret, "session"),
        cart_names: Signer::new(&settings.secret, "cart name"),
        listeners: OrderListeners::default(),
        stock_line: RwLock::default(),
        availability: RwLock::default(),
        settings,
    });
    tokio::spawn(gateway.provider.clone().send_callbacks(gateway.settings.local));
    tokio::spawn(pages::follow_stock_line(Arc::clone(&gateway)));
    tokio::spawn(availability::follow_products(Arc::clone(&gateway)));
    tokio::spawn(push::follow_events(Arc::clone(&gateway)));
    let port = TcpListener::bind("127.0.0.1:0").await?;
    let address = port.local_addr()?;
    tokio::spawn(listener::serve(port, routes(&gateway)));
    door::run(&gateway.settings, &gateway.engine, address).await
}

fn routes(gateway: &Arc<ShopGateway>) -> Router {
    Router::new()
        .route("/api/time", get(pages::time))
        .route("/api/login", post(checkout::log_in))
        .route("/api/me", get(checkout::show))
        .route("/api/size", post(checkout::choose_size))
        .route("/api/events", get(push::stream))
        .route("/api/order", post(cart::order))
        .route("/api/change", post(cart::change))
        .route("/api/cancel", post(cart::cancel))
        .route("/api/enter", post(raffle::enter))
        .route("/api/withdraw", post(raffle::withdraw))
        .route("/api/mail", get(raffle::mail))
        .route("/api/pay", post(payment::start))
        .route("/api/return", post(returns::take_back))
        .route("/provider/charge", post(payment::charge))
        .route("/dashboard", get(pages::dashboard))
        // This applies to the routes above this line.
        .route_layer(from_fn(pages::refuse_other_sites))
        .route("/api/sale", get(pages::sale))
        .route(CALLBACK_PATH, post(payment::callback))
        .fallback(get(pages::file))
        .layer(map_response(pages::add_headers))
        .with_state(Arc::clone(gateway))
}
