//! The simulated login, the cookies of a buyer, and what the door says about the buyer.
//!
//! Any name logs in without a password. Replace [`ShopBuyer::log_in`] and the cookie `session` with
//! your own login. The line is only as fair as accounts are hard to get.

use std::convert::Infallible;
use std::sync::Arc;

use axum::extract::{FromRequestParts, OptionalFromRequestParts};
use axum::http::request::Parts;
use axum::http::{HeaderName, header};
use axum::response::AppendHeaders;
use base64::Engine;
use base64::engine::general_purpose::URL_SAFE_NO_PAD;
use sluice_client::{ReservationId, Ticket, UserKey};
use sluice_door::LoginClaims;

use super::ShopGateway;
use super::error::ApiError;
use super::listener::RequestSource;
use crate::catalogue::Article;
use crate::settings::{SALE, ShopSettings, now_ms};
use crate::signer::Signer;

const NAME_CHARS_MAX: usize = 40;
const COOKIE_SECONDS: u32 = 7 * 24 * 3600;

/// The door reads these two cookies: the login for which the shop vouches, and the wanted SKU.
pub(super) const LOGIN_COOKIE: &str = "sluice_login";
pub(super) const ITEM_COOKIE: &str = "sluice_item";

/// A header that sets a cookie.
pub(super) type SetCookie = AppendHeaders<[(HeaderName, String); 1]>;

/// The headers with which the door says that it is the buyer's turn.
#[derive(Clone, Copy)]
pub(super) struct BuyerTurn {
    /// It is the same for each request of this turn.
    pub(super) id: ReservationId,
    pub(super) ticket: Ticket,
}

/// A buyer who has logged in.
#[derive(Clone)]
pub(super) struct ShopBuyer {
    pub(super) name: String,
    /// The customer number, such as `C-5f0c41d7a92be386`.
    pub(super) user: UserKey,
    pub(super) turn: Option<BuyerTurn>,
    /// The shoe in the wanted size. A buyer without one takes any size.
    pub(super) shoe: Option<Article>,
}

impl ShopBuyer {
    /// Logs a buyer in. Returns the buyer and the value of the cookie `session`.
    pub(super) fn log_in(name: &str, gateway: &ShopGateway) -> Result<(Self, String), ApiError> {
        let name = name.trim();
        if !(1..=NAME_CHARS_MAX).contains(&name.chars().count()) || name.contains(char::is_control)
        {
            return Err(ApiError::Invalid(format!(
                "Enter a name of 1 to {NAME_CHARS_MAX} characters."
            )));
        }
        let text = URL_SAFE_NO_PAD.encode(name);
        Ok((
            Self::new(name.to_owned(), gateway),
            format!("{text}.{}", gateway.sessions.sign(&text)),
        ))
    }

    /// The value of [`LOGIN_COOKIE`]. With it, each account gets one place.
    pub(super) fn login_token(&self, settings: &ShopSettings) -> String {
        let expires_seconds = now_ms() / 1000 + u64::from(COOKIE_SECONDS);
        let claims = LoginClaims { account: self.user.to_string(), tier: 0, expires_seconds };
        claims.sign(SALE, &login_secret(settings))
    }

    fn new(name: String, gateway: &ShopGateway) -> Self {
        // The list of the line is public, and anyone can hash a guessed name. So Sluice gets a
        // pseudonym.
        let secret = gateway.sessions.number(&format!("user {name}"));
        let user = format!("C-{:016x}", secret >> 64).into();
        Self { name, user, turn: None, shoe: None }
    }

    fn from_cookies(request: &Parts, gateway: &ShopGateway) -> Option<Self> {
        let signer = &gateway.sessions;
        let (text, signature) = cookie(request, "session")?.split_once('.')?;
        if !signer.verify(text, signature) {
            return None;
        }
        let name = URL_SAFE_NO_PAD.decode(text).ok()?;
        let mut buyer = Self::new(String::from_utf8(name).ok()?, gateway);
        let header = |name| request.headers.get(name)?.to_str().ok();
        let id = header("sluice-turn").and_then(|text| text.parse().ok());
        // This door has one room, so its list has one ticket.
        let ticket = header("sluice-tickets").and_then(|list| list.split_once('=')?.1.parse().ok());
        buyer.turn = id.zip(ticket).map(|(id, ticket)| BuyerTurn { id, ticket });
        let sku = cookie(request, ITEM_COOKIE);
        buyer.shoe = gateway.catalogue.shoes().find(|shoe| Some(&*shoe.sku) == sku).cloned();
        Some(buyer)
    }
}

impl FromRequestParts<Arc<ShopGateway>> for ShopBuyer {
    type Rejection = ApiError;

    async fn from_request_parts(
        request: &mut Parts,
        gateway: &Arc<ShopGateway>,
    ) -> Result<Self, ApiError> {
        Self::from_cookies(request, gateway).ok_or(ApiError::NotLoggedIn)
    }
}

impl OptionalFromRequestParts<Arc<ShopGateway>> for ShopBuyer {
    type Rejection = Infallible;

    async fn from_request_parts(
        request: &mut Parts,
        gateway: &Arc<ShopGateway>,
    ) -> Result<Option<Self>, Infallible> {
        Ok(Self::from_cookies(request, gateway))
    }
}

/// The secret that the shop shares with its door.
pub(super) fn login_secret(settings: &ShopSettings) -> String {
    Signer::new(&settings.secret, "door").sign("login")
}

/// Sets a cookie that other sites cannot send with a POST request. Only the wanted SKU is open to
/// scripts, because the waiting page can change it.
pub(super) fn set_cookie(name: &str, value: &str, source: RequestSource) -> SetCookie {
    let hidden = if name == ITEM_COOKIE { "" } else { "; HttpOnly" };
    let secure = if source.is_https { "; Secure" } else { "" };
    let attributes = format!("Path=/; Max-Age={COOKIE_SECONDS}; SameSite=Lax{hidden}{secure}");
    AppendHeaders([(header::SET_COOKIE, format!("{name}={value}; {attributes}"))])
}

fn cookie<'a>(request: &'a Parts, name: &str) -> Option<&'a str> {
    let headers = request.headers.get_all(header::COOKIE).into_iter();
    let mut pairs =
        headers.filter_map(|value| value.to_str().ok()).flat_map(|text| text.split(';'));
    pairs.find_map(|pair| pair.trim().strip_prefix(name)?.strip_prefix('='))
}
