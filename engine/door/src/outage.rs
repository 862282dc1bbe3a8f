//! Two tasks: one probes the shop, and one holds the lines while no door finds the shop up.

use std::collections::HashMap;
use std::net::IpAddr;
use std::sync::Arc;
use std::sync::atomic::Ordering;
use std::time::{Duration, Instant};

use axum::body::Body;
use futures_util::future::join_all;
use http_body_util::BodyExt;
use hyper::header::{CONNECTION, HOST, USER_AGENT};
use hyper::{Request, StatusCode, Uri};
use sluice_client::SaleName;
use tokio::time::{sleep, timeout};

use crate::bulletin::{Bulletin, BulletinKind};
use crate::door::Door;
use crate::error::DoorError;
use crate::health::ShopCondition;
use crate::host::HostName;
use crate::http_client::{SiteClient, site_client, tls_for, with_causes};
use crate::room::Room;
use crate::settings::DoorSettings;
use crate::shop_health::{ShopHealthCheck, ShopReach, ShopVerdict};

const PROBE_INTERVAL: Duration = Duration::from_secs(1);

/// While no room guards, a probe only tells staff in good time that something is wrong.
const IDLE_INTERVAL: Duration = Duration::from_secs(30);

/// A shop that answers within this time is slow, but not down.
const PROBE_TIMEOUT: Duration = Duration::from_secs(10);

/// So many probes must fail in a row. Those after the first come sooner, and wait less.
const FAILURES_MIN: u32 = 3;
const RETRY_INTERVAL: Duration = Duration::from_millis(400);
const RETRY_TIMEOUT: Duration = Duration::from_secs(3);

const REPORT_INTERVAL: Duration = Duration::from_millis(400);

/// How long another door's word counts that the shop is up, in milliseconds.
const SIGHTING_MS: u64 = 2500;

/// A line moves again this long after the last report. It covers the restart of a door.
const LEASE: Duration = Duration::from_secs(15);
const RENEWAL_INTERVAL: Duration = Duration::from_secs(2);

pub(crate) struct ShopProbe {
    client: SiteClient,
    url: Uri,
    /// Whether the operator has chosen the address, or it has worked before.
    should_work: bool,
    /// A name in `--shop-health` can be that of another service, so it stays until it is refused.
    keeps_own_host: bool,
    failures: u32,
    /// These two also count the probes while no room guards, which must pause no room.
    misses: u32,
    has_succeeded: bool,
    probed: Option<Instant>,
}

/// What one probe has found.
struct ProbeResult {
    reach: ShopReach,
    status: Option<StatusCode>,
    detail: String,
}

impl ShopProbe {
    /// `None` if the door does not watch the shop.
    pub(crate) fn new(settings: &DoorSettings) -> Result<Option<Self>, DoorError> {
        let DoorSettings { shop_health, upstream, upstream_trust, .. } = settings;
        if matches!(shop_health, ShopHealthCheck::Path(_)) && upstream.is_none() {
            let why = "without --upstream, --shop-health needs a whole URL, such as \
                       http://127.0.0.1:8000/health";
            return Err(DoorError::Setting(why.to_owned()));
        }
        let Some((site, path)) = shop_health.address(upstream.as_ref()) else { return Ok(None) };
        let url = format!("{site}{path}").parse();
        let is_name = site.host().trim_matches(['[', ']']).parse::<IpAddr>().is_err();
        Ok(Some(Self {
            client: site_client(tls_for(site, upstream_trust.as_deref())?),
            url: url.map_err(|error| DoorError::Setting(format!("--shop-health: {error}")))?,
            should_work: *shop_health != ShopHealthCheck::Upstream,
            keeps_own_host: is_name && matches!(shop_health, ShopHealthCheck::Url(..)),
            failures: 0,
            misses: 0,
            has_succeeded: false,
            probed: None,
        }))
    }

    pub(crate) async fn run(mut self, door: Arc<Door>) {
        loop {
            let is_needed = door.rules.load().rooms.iter().any(|room| can_hold(&door, room));
            if is_needed {
                let result = self.await_site(&door).await;
                self.conclude(&result, &door);
            } else {
                self.failures = 0;
                *door.shop.lock() = ShopVerdict::Unknown;
                if self.misses > 0 || self.probed.is_none_or(|time| time.elapsed() >= IDLE_INTERVAL)
                {
                    let ProbeResult { detail, .. } = self.await_site(&door).await;
                    if self.misses == FAILURES_MIN {
                        tracing::warn!("the shop fails at {}: {detail}", self.shown_address());
                    }
                }
            }
            sleep(if self.is_retrying() { RETRY_INTERVAL } else { PROBE_INTERVAL }).await;
        }
    }

    fn is_retrying(&self) -> bool {
        (1..FAILURES_MIN).contains(&self.failures)
    }

    /// The query can have a secret.
    fn shown_address(&self) -> String {
        self.url.to_string().split('?').next().unwrap_or_default().to_owned()
    }

    /// Probes the shop under the name of its site, and reports an answer that proves nothing.
    async fn await_site(&mut self, door: &Door) -> ProbeResult {
        let rules = door.rules.load_full();
        let host = rules.first_host();
        let mut result = self.await_result(host.filter(|_| !self.keeps_own_host)).await;
        // Servers answer an unknown host with one of these.
        let is_refused = matches!(result.status.map(u16::from), Some(400 | 403 | 404 | 421));
        if is_refused && self.keeps_own_host && host.is_some() {
            let second = self.await_result(host).await;
            if second.status.is_some_and(|status| status.is_success()) {
                self.keeps_own_host = false;
                result = second;
            }
        }
        self.probed = Some(Instant::now());
        let useless = result.status.filter(|it| it.is_redirection() || it.is_client_error());
        let status = useless.map_or(0, u16::from);
        if door.useless_shop_status.swap(status, Ordering::Relaxed) != status && status != 0 {
            tracing::warn!(
                "{} answers with {status}, as a broken shop can too, so an outage may pause no \
                 room: put your site first in `hosts` of --rules, or name a page that answers \
                 with 200 in --shop-health",
                self.shown_address()
            );
        }
        self.record_condition(&result, door);
        result
    }

    fn record_condition(&mut self, result: &ProbeResult, door: &Door) {
        let mut health = door.health.lock();
        let is_success = result.status.is_some_and(|status| status.is_success());
        self.has_succeeded |= is_success;
        let is_miss = match result.reach {
            ShopReach::Unreachable => true,
            ShopReach::Failing => self.should_work || self.has_succeeded,
            ShopReach::Working => false,
        };
        self.misses = if is_miss { self.misses.saturating_add(1) } else { 0 };
        health.shop = match self.misses {
            0 if is_success => ShopCondition::Works,
            0 => ShopCondition::NotWatched,
            1..FAILURES_MIN => health.shop,
            FAILURES_MIN.. => ShopCondition::Fails,
        };
    }

    async fn await_result(&self, host: Option<&HostName>) -> ProbeResult {
        let mut request = Request::get(&self.url);
        if let Some(host) = host {
            request = request.header(HOST, host.to_string());
        }
        // An open connection could occupy a worker, and would not show that new ones fail.
        let request = request
            .header(USER_AGENT, "sluice-door-health")
            .header(CONNECTION, "close")
            .body(Body::empty())
            .expect("its parts are valid");
        // Until the address has worked, only the connector's own timeout can show an outage.
        let is_hurried = self.is_retrying() && self.should_work;
        let patience = if is_hurried { RETRY_TIMEOUT } else { PROBE_TIMEOUT };
        let mut status = None;
        let (reach, detail) = match timeout(patience, self.client.request(request)).await {
            Ok(Ok(mut response)) => {
                status = Some(response.status());
                // Many servers log an error if nobody reads their answer.
                let rest = async { while let Some(Ok(_)) = response.frame().await {} };
                _ = timeout(PROBE_INTERVAL, rest).await;
                (reach_of(response.status()), format!("the status is {}", response.status()))
            }
            Ok(Err(error)) if error.is_connect() => (ShopReach::Unreachable, with_causes(&error)),
            Ok(Err(error)) => (ShopReach::Failing, with_causes(&error)),
            Err(_) => (ShopReach::Failing, "no answer has come in time".to_owned()),
        };
        ProbeResult { reach, status, detail }
    }

    fn conclude(&mut self, ProbeResult { reach, detail, .. }: &ProbeResult, door: &Door) {
        let reach = *reach;
        let address = self.shown_address();
        self.should_work |= reach == ShopReach::Working;
        let is_up = reach == ShopReach::Working || reach == ShopReach::Failing && !self.should_work;
        self.failures = if is_up { 0 } else { self.failures.saturating_add(1) };
        let mut verdict = door.shop.lock();
        if self.is_retrying() || is_up && *verdict == ShopVerdict::Up(reach) {
            return;
        }
        *verdict = if reach == ShopReach::Working {
            tracing::info!("the shop answers at {address}: {detail}");
            ShopVerdict::Up(reach)
        } else if is_up {
            tracing::warn!(
                "{address} has never worked, so its errors pause no room: {detail}; name a better \
                 address with --shop-health"
            );
            ShopVerdict::Up(reach)
        } else if let ShopVerdict::Down { since_ms, .. } = *verdict {
            ShopVerdict::Down { reach, since_ms }
        } else {
            tracing::error!(
                "the shop fails at {address}, so the rooms pause unless another door reaches it: \
                 {detail}; if the shop works, name a better address with --shop-health"
            );
            ShopVerdict::Down { reach, since_ms: door.clock.now().ms }
        };
    }
}

/// Whether this door cannot pass requests on, while another can. When the shop itself fails, this
/// is never true for the last door that notices, so a load balancer keeps one for the waiting page.
pub(crate) fn is_cut_off(door: &Door) -> bool {
    let ShopVerdict::Down { reach, since_ms } = *door.shop.lock() else { return false };
    let recent_ms = door.clock.now().ms.saturating_sub(SIGHTING_MS).max(since_ms + SIGHTING_MS);
    let is_served = |room: &Arc<Room>| room.shop.better_ms(reach) > recent_ms;
    door.settings.upstream.is_some() && door.rules.load().rooms.iter().any(is_served)
}

pub(crate) async fn report_outages(door: Arc<Door>) {
    let mut leases: HashMap<SaleName, OutageLease> = HashMap::new();
    loop {
        let rules = door.rules.load_full();
        let reports =
            rules.rooms.iter().map(|room| report(&door, room, leases.get(&room.name).copied()));
        let renewed = rules.rooms.iter().zip(join_all(reports).await);
        leases = renewed.filter_map(|(room, lease)| Some((room.name, lease?))).collect();
        sleep(REPORT_INTERVAL).await;
    }
}

/// This door's last attempt to hold the line of a room.
#[derive(Clone, Copy)]
struct OutageLease {
    asked: Instant,
    has_failed: bool,
}

async fn report(door: &Door, room: &Room, lease: Option<OutageLease>) -> Option<OutageLease> {
    let sale = &room.sale;
    let now_ms = door.clock.now().ms;
    let verdict = *door.shop.lock();
    let is_outage = match verdict {
        ShopVerdict::Unknown => false,
        ShopVerdict::Up(reach) => {
            room.post(Bulletin::new(BulletinKind::ShopUp, now_ms).about(0, reach as u8, 0));
            false
        }
        ShopVerdict::Down { reach, .. } => room.shop.better_ms(reach) + SIGHTING_MS < now_ms,
    };
    if !is_outage || !can_hold(door, room) {
        if lease.is_some() {
            // After an error, the lease runs out.
            _ = door.client.report_shop_down(sale, Duration::ZERO).await;
        }
        return None;
    }
    if lease.is_some_and(|lease| lease.asked.elapsed() < RENEWAL_INTERVAL) {
        return lease;
    }
    let asked = Instant::now();
    let result = door.client.report_shop_down(sale, LEASE).await;
    if let Err(error) = &result
        && !lease.is_some_and(|lease| lease.has_failed)
    {
        tracing::error!("the shop is down, but the room of {sale} cannot be paused: {error}");
    }
    Some(OutageLease { asked, has_failed: result.is_err() })
}

fn can_hold(door: &Door, room: &Room) -> bool {
    room.view.load().line().is_some() && room.is_guarding(door.clock.now().ms)
}

/// A redirect or a refusal also comes from a shop that works.
fn reach_of(status: StatusCode) -> ShopReach {
    if status.is_server_error() { ShopReach::Failing } else { ShopReach::Working }
}
