//! The gateway: the web server that buyers reach. It filters requests, and passes the others to
//! Sluice.
//!
//! It keeps no state of a buyer. The browser has three cookies, and Sluice has the rest. So
//! the gateway can crash at any moment, and each request is safe to repeat.
//!
//! A request passes the modules in this order:
//! - `listener`: HTTP and HTTPS
//! - `pages`: the files and answers that are the same for all buyers
//! - `address_limit`: the limit of requests for each address
//! - `session`: the simulated login
//! - `proof_of_work`: makes each place in the line cost some processor time
//! - `checkout`: joins the line and claims the ticket for the wanted size
//! - `cart`: reserves the cart, changes it, and gives it back
//! - `order_lookup`: finds the order of a buyer
//! - `payment`: extends the hold, and confirms or refunds when the provider calls back
//! - `returns`: takes a paid order back
//!
//! `buyer_state` and `error` are the answers. `availability` knows why an article cannot be bought,
//! and `funnel` counts the requests for the dashboard.

mod address_limit;
mod availability;
mod buyer_state;
mod cart;
mod checkout;
mod error;
mod funnel;
mod listener;
mod order_lookup;
mod pages;
mod payment;
mod proof_of_work;
mod returns;
mod session;

use std::collections::BTreeMap;
use std::sync::{Arc, RwLock};
use std::time::Duration;

use axum::Router;
use axum::extract::State;
use axum::middleware::{from_fn_with_state, map_response};
use axum::routing::{get, post};
use sluice_client::{Client, LineCache, ProductId};

use crate::catalogue::ShopCatalogue;
use crate::database::Database;
use crate::provider::{CALLBACK_PATH, PaymentProvider};
use crate::settings::{ShopError, ShopSettings};
use crate::signer::Signer;
use address_limit::AddressLimit;
use availability::Availability;
use funnel::GatewayFunnel;
use proof_of_work::ProofOfWork;

/// How long the gateway reuses the state of the line.
const LINE_AGE_MAX: Duration = Duration::from_millis(200);

/// What all requests share.
struct ShopGateway {
    settings: ShopSettings,
    catalogue: ShopCatalogue,
    engine: Client,
    lines: LineCache,
    database: Database,
    provider: PaymentProvider,
    address_limit: AddressLimit,
    proof_of_work: ProofOfWork,
    sessions: Signer,
    order_ids: Signer,
    funnel: GatewayFunnel,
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
        catalogue: ShopCatalogue::read(&settings, &engine).await?,
        engine,
        database: Database::open(&settings).await?,
        provider: PaymentProvider::open(&settings)?,
        address_limit: AddressLimit::new(settings.requests_per_second),
        proof_of_work: ProofOfWork::new(&settings),
        sessions: Signer::new(&settings.secret, "session"),
        order_ids: Signer::new(&settings.secret, "order id"),
        funnel: GatewayFunnel::default(),
        stock_line: RwLock::default(),
        availability: RwLock::default(),
        settings,
    });
    tokio::spawn(gateway.provider.clone().send_callbacks(gateway.settings.local));
    tokio::spawn(pages::follow_stock_line(Arc::clone(&gateway)));
    tokio::spawn(availability::follow_products(Arc::clone(&gateway)));
    tokio::spawn(funnel::report_each_second(Arc::clone(&gateway)));
    tokio::spawn(address_limit::forget_idle_addresses(Arc::clone(&gateway)));
    listener::serve(&gateway.settings, routes(&gateway)).await
}

fn routes(gateway: &Arc<ShopGateway>) -> Router {
    Router::new()
        .route("/api/time", get(pages::time))
        .route("/api/login", post(checkout::log_in))
        .route("/api/challenge", get(checkout::challenge))
        .route("/api/join", post(checkout::join))
        .route("/api/me", get(checkout::show))
        .route("/api/size", post(checkout::choose_size))
        .route("/api/leave", post(checkout::leave))
        .route("/api/order", post(cart::order))
        .route("/api/change", post(cart::change))
        .route("/api/cancel", post(cart::cancel))
        .route("/api/pay", post(payment::start))
        .route("/api/return", post(returns::take_back))
        .route("/provider/charge", post(payment::charge))
        .route("/dashboard", get(pages::dashboard))
        // The limit applies to the routes above this line.
        .route_layer(from_fn_with_state(Arc::clone(gateway), address_limit::check))
        .route("/api/sale", get(pages::sale))
        .route(CALLBACK_PATH, post(payment::callback))
        .fallback(get(pages::file))
        .layer(map_response(pages::add_headers))
        .with_state(Arc::clone(gateway))
}
