//! Limits the requests of each address. It is the first filter, because it needs no login.

use std::net::{IpAddr, Ipv6Addr};
use std::num::NonZeroU32;
use std::sync::Arc;
use std::time::Duration;

use axum::Extension;
use axum::extract::{Request, State};
use axum::middleware::Next;
use axum::response::Response;
use governor::{DefaultKeyedRateLimiter, Quota};

use super::error::ApiError;
use super::funnel::GatewayStage;
use super::listener::RequestSource;
use super::{GatewayState, ShopGateway};

/// One token bucket for each address.
pub(super) struct AddressLimit(DefaultKeyedRateLimiter<IpAddr>);

impl AddressLimit {
    pub(super) fn new(requests_per_second: u32) -> Self {
        let rate = NonZeroU32::new(requests_per_second).unwrap_or(NonZeroU32::MIN);
        Self(DefaultKeyedRateLimiter::keyed(Quota::per_second(rate)))
    }

    fn allows(&self, address: IpAddr) -> bool {
        // One household has all IPv6 addresses with the same first 64 bits.
        let household = match address {
            IpAddr::V4(_) => address,
            IpAddr::V6(address) => Ipv6Addr::from_bits(address.to_bits() >> 64 << 64).into(),
        };
        self.0.check_key(&household).is_ok()
    }
}

pub(super) async fn check(
    State(gateway): GatewayState,
    Extension(source): Extension<RequestSource>,
    request: Request,
    next: Next,
) -> Result<Response, ApiError> {
    gateway.funnel.count(GatewayStage::Request);
    // A page of another site must not use up the requests of a buyer who waits.
    if request.headers().get("sec-fetch-site").is_some_and(|site| site == "cross-site") {
        return Err(ApiError::Invalid("Other sites may not call this shop.".to_owned()));
    }
    if !gateway.address_limit.allows(source.address) {
        return Err(ApiError::TooManyRequests);
    }
    gateway.funnel.count(GatewayStage::WithinLimit);
    Ok(next.run(request).await)
}

/// Frees the buckets that are full, so that the memory follows the active addresses.
pub(super) async fn forget_idle_addresses(gateway: Arc<ShopGateway>) {
    loop {
        tokio::time::sleep(Duration::from_secs(10)).await;
        gateway.address_limit.0.retain_recent();
    }
}
