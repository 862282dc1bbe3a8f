//! Passes a request on to the shop, without the headers that only the door may set.
//!
//! The proxy library handles WebSockets. It copies all headers twice, so each other request goes
//! directly to the library's HTTP client.

use std::time::Duration;

use axum::body::Body;
use axum_reverse_proxy::{HostBehaviour, ProxyError, ProxyPolicy, ReverseProxy, XForwardedFor};
use hyper::header::{
    CONNECTION, CONTENT_LENGTH, EXPECT, HOST, HeaderName, HeaderValue, SEC_WEBSOCKET_KEY,
    TRANSFER_ENCODING, UPGRADE, VIA,
};
use hyper::{HeaderMap, Request, Uri, Version};
use rustls::ClientConfig;

use super::guard::Passage;
use super::responses::DoorResponse;
use super::upload::UploadMemory;
use crate::address::{DoorPeer, FORWARDED_FOR, FORWARDED_PROTO, RequestOrigin};
use crate::http_client::{SiteClient, SiteConnector, SiteUrl, site_client, with_causes};

const FORWARDED_HOST: HeaderName = HeaderName::from_static("x-forwarded-host");

/// The time from the start of a request to the head of its response. It includes the upload.
const SHOP_TIMEOUT: Duration = Duration::from_secs(300);

/// The connections of one thread to the shop.
pub(super) struct ShopProxy {
    library: ReverseProxy<SiteConnector>,
    client: SiteClient,
    shop: Uri,
    pub(super) uploads: UploadMemory,
}

impl ShopProxy {
    pub(super) fn new(shop: &SiteUrl, tls: ClientConfig, uploads: UploadMemory) -> Self {
        let policy = ProxyPolicy::new()
            .with_host_behaviour(HostBehaviour::Preserve)
            .with_x_forwarded_for(XForwardedFor::Preserve)
            .with_upstream_timeout(SHOP_TIMEOUT);
        let client = site_client(tls);
        let library = ReverseProxy::new_with_client("/", shop.to_string(), client.clone());
        let shop = shop.to_string().parse().expect("a site is a URL");
        Self { library: library.with_policy(policy), client, shop, uploads }
    }

    /// `None` if the shop has not answered. The log then has the cause.
    pub(super) async fn pass_on(
        &self,
        mut request: Request<Body>,
        passage: &Passage,
        peer: DoorPeer,
        origin: RequestOrigin,
    ) -> Option<DoorResponse> {
        let via = via_of(request.version());
        let headers = request.headers_mut();
        remove_connection_options(headers);
        remove_forged(headers, peer);
        headers.append(VIA, via);
        // The door has asked for the body already.
        headers.remove(EXPECT);
        passage.add_headers(headers);
        let address = origin.address.to_string().try_into().expect("an address is ASCII");
        headers.insert(FORWARDED_FOR, address);
        let scheme = if origin.is_https { "https" } else { "http" };
        headers.insert(FORWARDED_PROTO, HeaderValue::from_static(scheme));
        if let Some(host) = headers.get(HOST).cloned() {
            headers.entry(FORWARDED_HOST).or_insert(host);
        }
        let mut response =
            match headers.contains_key(UPGRADE) && headers.contains_key(SEC_WEBSOCKET_KEY) {
                true => Box::pin(self.library.proxy_request(request)).await.ok()?,
                false => self.send_plain(request).await?,
            };
        // A shop with HTTP/1.0 would close each connection of the visitor.
        *response.version_mut() = Version::HTTP_11;
        response.extensions().get::<ProxyError>().is_none().then_some(response)
    }

    async fn send_plain(&self, request: Request<Body>) -> Option<DoorResponse> {
        let (mut head, body) = request.into_parts();
        remove_hop_by_hop(&mut head.headers);
        let mut url = self.shop.clone().into_parts();
        url.path_and_query = head.uri.into_parts().path_and_query;
        head.uri = Uri::from_parts(url).ok()?;
        head.version = Version::HTTP_11;
        let sent = self.client.request(Request::from_parts(head, body));
        match tokio::time::timeout(SHOP_TIMEOUT, sent).await {
            Ok(Ok(mut response)) => {
                // The chunks decide where the body ends (RFC 9112, 6.3).
                if response.headers().contains_key(TRANSFER_ENCODING) {
                    response.headers_mut().remove(CONTENT_LENGTH);
                }
                remove_hop_by_hop(response.headers_mut());
                return Some(response.map(Body::new));
            }
            Ok(Err(error)) => tracing::error!("the shop has failed: {}", with_causes(&error)),
            Err(_) => tracing::error!("the shop has not answered within {SHOP_TIMEOUT:?}"),
        }
        None
    }
}

/// Names the protocol in which a request has arrived (RFC 9110, 7.6.3).
fn via_of(version: Version) -> HeaderValue {
    HeaderValue::from_static(match version {
        Version::HTTP_10 => "1.0 sluice",
        Version::HTTP_2 => "2 sluice",
        _ => "1.1 sluice",
    })
}

/// Whether a header is only for one connection (RFC 9110, section 7.6.1).
fn is_hop_by_hop(name: &HeaderName) -> bool {
    matches!(
        name.as_str(),
        "connection"
            | "keep-alive"
            | "proxy-connection"
            | "te"
            | "trailer"
            | "transfer-encoding"
            | "upgrade"
    )
}

fn remove_hop_by_hop(headers: &mut HeaderMap) {
    if !headers.keys().any(is_hop_by_hop) {
        return;
    }
    let is_named = |name: &HeaderName| connection_has(headers, name.as_str());
    let own = headers.keys().filter(|name| is_hop_by_hop(name) || is_named(name));
    for name in own.cloned().collect::<Vec<_>>() {
        headers.remove(name);
    }
}

fn connection_has(headers: &HeaderMap, word: &str) -> bool {
    let lists = headers.get_all(CONNECTION).iter();
    let mut words = lists.flat_map(|list| list.as_bytes().split(|byte| *byte == b','));
    words.any(|it| it.trim_ascii().eq_ignore_ascii_case(word.as_bytes()))
}

fn remove_forged(headers: &mut HeaderMap, peer: DoorPeer) {
    let forged: Vec<_> = headers.keys().filter(|name| is_forged(name, peer)).cloned().collect();
    for name in forged {
        headers.remove(name);
    }
}

/// Removes the headers that a visitor's `Connection` names, before the door adds its own. The shop
/// must still get the host that the rules have seen, and the length of the body.
fn remove_connection_options(headers: &mut HeaderMap) {
    if !headers.contains_key(CONNECTION) {
        return;
    }
    let kept = [HOST, CONTENT_LENGTH, CONNECTION, UPGRADE];
    let named =
        headers.keys().filter(|it| connection_has(headers, it.as_str()) && !kept.contains(it));
    for name in named.cloned().collect::<Vec<_>>() {
        headers.remove(name);
    }
    if connection_has(headers, "upgrade") {
        headers.insert(CONNECTION, HeaderValue::from_static("upgrade"));
    } else {
        headers.remove(CONNECTION);
    }
}

/// CGI and its heirs read `Sluice_Visitor` as `Sluice-Visitor`.
fn is_forged(name: &HeaderName, peer: DoorPeer) -> bool {
    let begins_with = |start: &str| {
        let letters =
            name.as_str().bytes().map(|it| if it.is_ascii_alphanumeric() { it } else { b'-' });
        letters.take(start.len()).eq(start.bytes())
    };
    // Some frameworks take the path from the last three.
    let always = ["sluice-", "x-original-u", "x-rewrite-url", "x-forwarded-uri"];
    let from_strangers = ["x-forwarded-", "forwarded", "x-real-ip"];
    always.into_iter().any(begins_with)
        || !peer.is_trusted && from_strangers.into_iter().any(begins_with)
}
