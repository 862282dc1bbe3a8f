//! Passes a request on to the shop, without the headers that only the door may set.

use std::time::Duration;

use axum::body::Body;
use axum_reverse_proxy::{HostBehaviour, ProxyError, ProxyPolicy, ReverseProxy, XForwardedFor};
use hyper::header::{CONNECTION, HOST, HeaderName, HeaderValue};
use hyper::{HeaderMap, Request, Version};
use rustls::ClientConfig;

use super::guard::Passage;
use super::responses::DoorResponse;
use crate::address::{DoorPeer, FORWARDED_FOR, FORWARDED_PROTO, RequestOrigin};
use crate::http_client::{SiteConnector, SiteUrl, site_client};

const FORWARDED_HOST: HeaderName = HeaderName::from_static("x-forwarded-host");

/// The time from the start of a request to the head of its response. It includes the upload.
const SHOP_TIMEOUT: Duration = Duration::from_secs(300);

/// The connections of one thread to the shop.
pub(super) struct ShopProxy(ReverseProxy<SiteConnector>);

impl ShopProxy {
    pub(super) fn new(shop: &SiteUrl, tls: ClientConfig) -> Self {
        let policy = ProxyPolicy::new()
            .with_host_behaviour(HostBehaviour::Preserve)
            .with_x_forwarded_for(XForwardedFor::Preserve)
            .with_upstream_timeout(SHOP_TIMEOUT);
        let proxy = ReverseProxy::new_with_client("/", shop.to_string(), site_client(tls));
        Self(proxy.with_policy(policy))
    }

    /// `None` if the shop has not answered. The library has logged the cause.
    pub(super) async fn pass_on(
        &self,
        mut request: Request<Body>,
        passage: &Passage,
        peer: DoorPeer,
        origin: RequestOrigin,
    ) -> Option<DoorResponse> {
        let headers = request.headers_mut();
        remove_forged(headers, peer);
        passage.add_headers(headers);
        let address = origin.address.to_string().try_into().expect("an address is ASCII");
        headers.insert(FORWARDED_FOR, address);
        let scheme = if origin.is_https { "https" } else { "http" };
        headers.insert(FORWARDED_PROTO, HeaderValue::from_static(scheme));
        if let Some(host) = headers.get(HOST).cloned() {
            headers.entry(FORWARDED_HOST).or_insert(host);
        }
        let Ok(mut response) = self.0.proxy_request(request).await;
        // A shop with HTTP/1.0 would close each connection of the visitor.
        *response.version_mut() = Version::HTTP_11;
        response.extensions().get::<ProxyError>().is_none().then_some(response)
    }
}

fn remove_forged(headers: &mut HeaderMap, peer: DoorPeer) {
    let forged: Vec<_> = headers.keys().filter(|name| is_forged(name, peer)).cloned().collect();
    for name in forged {
        headers.remove(name);
    }
    // The proxy removes each header that `Connection` names, which could be one of the door's.
    if headers.contains_key(CONNECTION) {
        let lists = headers.get_all(CONNECTION).iter().filter_map(|list| list.to_str().ok());
        let mut words = lists.flat_map(|list| list.split(','));
        if words.any(|word| word.trim().eq_ignore_ascii_case("upgrade")) {
            headers.insert(CONNECTION, HeaderValue::from_static("upgrade"));
        } else {
            headers.remove(CONNECTION);
        }
    }
}

/// CGI and its heirs read `Sluice_Ticket` as `Sluice-Ticket`.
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
