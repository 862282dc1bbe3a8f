//! The files and answers that are the same for all buyers. A CDN can cache the files and the state
//! of the sale, so most requests of a large sale never reach the gateway.

use std::sync::{Arc, PoisonError};
use std::time::Duration;

use axum::extract::{Request, State};
use axum::http::{HeaderValue, StatusCode, Uri, header};
use axum::middleware::Next;
use axum::response::{IntoResponse, Json, Redirect, Response};
use bytes::Bytes;
use serde_json::{Value, json};
use sluice_client::{DropPhase, DropState, LinePhase, Opening};
use tokio::net::TcpStream;

use super::availability::Availability;
use super::error::ApiError;
use super::listener::RequestSource;
use super::{GatewayState, ShopGateway};
use crate::catalogue::Article;
use crate::settings::{PRICE_CENTS, PRODUCT_NAME, SALE, SOCKS_MAX, now_ms};

const HTML: &str = "text/html; charset=utf-8";
const SCRIPT: &str = "text/javascript; charset=utf-8";

/// The page to which the door returns an admitted buyer.
pub(super) const CHECKOUT_PATH: &str = "/checkout";

const PAGE: &str = include_str!("../../web/index.html");
pub(super) const LOGO: &str = include_str!("../../web/product.svg");

/// The path, the name in `web/`, the content type and the contents of each file.
const FILES: [(&str, &str, &str, &str); 7] = [
    ("/", "index.html", HTML, PAGE),
    (CHECKOUT_PATH, "index.html", HTML, PAGE),
    ("/shop.css", "shop.css", "text/css; charset=utf-8", include_str!("../../web/shop.css")),
    ("/shop.js", "shop.js", SCRIPT, include_str!("../../web/shop.js")),
    ("/product.svg", "product.svg", "image/svg+xml", LOGO),
    ("/pay", "pay.html", HTML, include_str!("../../web/pay.html")),
    ("/pay.js", "pay.js", SCRIPT, include_str!("../../web/pay.js")),
];

/// The paths of the styles, the scripts and the picture.
pub(super) fn file_paths() -> impl Iterator<Item = &'static str> {
    FILES.into_iter().filter(|(_, _, content_type, _)| *content_type != HTML).map(|(path, ..)| path)
}

pub(super) async fn file(State(gateway): GatewayState, uri: Uri) -> Response {
    let Some((_, name, content_type, contents)) =
        FILES.into_iter().find(|(path, ..)| *path == uri.path())
    else {
        return (StatusCode::NOT_FOUND, "There is no such page.").into_response();
    };
    let edited =
        gateway.settings.web_dir.as_ref().and_then(|dir| std::fs::read(dir.join(name)).ok());
    // From a cache, the checkout would open without the door.
    let cache = if edited.is_some() || uri.path() == CHECKOUT_PATH {
        "no-store"
    } else {
        "public, max-age=300"
    };
    let headers = [(header::CONTENT_TYPE, content_type), (header::CACHE_CONTROL, cache)];
    (headers, edited.map_or(Bytes::from(contents), Bytes::from)).into_response()
}

/// The state of the sale. It costs Sluice a few requests a second, for any number of buyers.
pub(super) async fn sale(State(gateway): GatewayState) -> Result<Response, ApiError> {
    let missing = || ApiError::Unavailable(format!("the drop {SALE} does not exist").into());
    let drop = gateway.drops.get(SALE).await?.ok_or_else(missing)?;
    let mut body = match gateway.settings.raffle {
        true => describe_raffle(&drop),
        false => describe_line(&gateway).await?,
    };
    body["is_paused"] = (drop.phase == DropPhase::Paused).into();
    body["pause_message"] = drop.pause_message.clone().into();
    let shoes = gateway.catalogue.shoes();
    let socks = gateway.catalogue.socks();
    let is_true = |words: &&str| shoes.clone().any(|shoe| gateway.stock_of(shoe) == *words);
    let best_first = ["plenty", "few", "held", "unknown", "not_open", "closed"];
    let stock = match body["phase"].as_str() {
        // The stock line lags while the workers are down.
        Some("no_stock") => "gone",
        Some("closed") => "closed",
        _ => best_first.into_iter().find(is_true).unwrap_or("gone"),
    };
    let offer = |it: &Article| {
        let stock = gateway.stock_of(it);
        json!({ "sku": it.sku, "size": it.size, "price_cents": it.cents(), "stock": stock })
    };
    body["name"] = PRODUCT_NAME.into();
    body["price_cents"] = PRICE_CENTS.into();
    body["stock"] = stock.into();
    body["sizes"] = shoes.map(offer).collect();
    body["socks"] = socks.map(offer).into();
    body["socks_max"] = SOCKS_MAX.into();
    Ok(([(header::CACHE_CONTROL, "public, max-age=1")], Json(body)).into_response())
}

/// The clock for the countdown. It is not part of the sale's state, because a cache would delay it.
pub(super) async fn time() -> Json<Value> {
    Json(json!({ "now_ms": now_ms() }))
}

/// Sends an operator to the dashboard of a node that runs.
pub(super) async fn dashboard(State(gateway): GatewayState, source: RequestSource) -> Response {
    if !source.is_local {
        let text =
            format!("Open http://{}/dashboard on the shop's machine.", gateway.settings.local);
        return (StatusCode::FORBIDDEN, text).into_response();
    }
    for address in &gateway.settings.ops {
        if TcpStream::connect(address).await.is_ok() {
            return Redirect::temporary(&format!("http://{address}/dashboard")).into_response();
        }
    }
    (StatusCode::SERVICE_UNAVAILABLE, "No node answers.").into_response()
}

pub(super) async fn refuse_other_sites(request: Request, next: Next) -> Result<Response, ApiError> {
    if request.headers().get("sec-fetch-site").is_some_and(|site| site == "cross-site") {
        return Err(ApiError::Invalid("Other sites may not call this shop.".to_owned()));
    }
    Ok(next.run(request).await)
}

/// Forbids foreign scripts and frames, and keeps the answers for one buyer out of caches.
pub(super) async fn add_headers(mut response: Response) -> Response {
    for (name, value) in [
        (header::CACHE_CONTROL, "no-store"),
        (header::CONTENT_SECURITY_POLICY, "default-src 'self'; frame-ancestors 'none'"),
        (header::X_CONTENT_TYPE_OPTIONS, "nosniff"),
    ] {
        response.headers_mut().entry(name).or_insert(HeaderValue::from_static(value));
    }
    response
}

/// Reads the words for the stock from the database. While it is down, the last words stay.
pub(super) async fn follow_stock_line(gateway: Arc<ShopGateway>) {
    loop {
        if let Ok(words) = gateway.database.stock_line().await {
            *gateway.stock_line.write().unwrap_or_else(PoisonError::into_inner) = words;
        }
        tokio::time::sleep(Duration::from_millis(500)).await;
    }
}

async fn describe_line(gateway: &ShopGateway) -> Result<Value, ApiError> {
    let line = gateway.line().await?;
    let phase = gateway.phase_of(&line);
    let line = &line.state;
    let phase_name = match phase {
        LinePhase::Gathering => "gathering",
        LinePhase::AwaitingDraw => "awaiting_draw",
        LinePhase::Admitting => "admitting",
        LinePhase::Paused => "paused",
        LinePhase::AllTaken => "all_taken",
        LinePhase::NoStock => "no_stock",
        LinePhase::Closed => "closed",
    };
    Ok(json!({
        "opens_ms": Opening::from_field(line.start_ms).time_ms(),
        "phase": phase_name,
        "called_below": line.tier(0).map_or(0, |tier| tier.called_below),
        "crowd": line.crowd + line.late_joins,
        "wave_ms": line.settings.wave_ms,
    }))
}

fn describe_raffle(drop: &DropState) -> Value {
    let phase = match drop.phase {
        DropPhase::Unscheduled | DropPhase::Scheduled | DropPhase::Presale => "gathering",
        DropPhase::Open => "admitting",
        DropPhase::Paused => "paused",
        _ => "closed",
    };
    let opens_ms = drop.current.or(drop.next).map(|slot| slot.opens_ms);
    json!({ "raffle": true, "phase": phase, "opens_ms": opens_ms })
}

impl ShopGateway {
    /// The last known words for the stock of an article, or why it cannot be bought.
    fn stock_of(&self, article: &Article) -> String {
        let words = self.stock_line.read().unwrap_or_else(PoisonError::into_inner);
        let words = words.get(&article.id).map_or("unknown", String::as_str);
        match self.availability_of(article) {
            Some(Availability::SoldOut) => "gone",
            Some(Availability::Closed) => "closed",
            Some(Availability::NotOpen) => "not_open",
            // The workers have not handled a restock or a return yet.
            Some(Availability::OnSale) if words == "gone" => "unknown",
            Some(Availability::OnSale) | None => words,
        }
        .to_owned()
    }
}
