//! The door in front of the gateway. It has the waiting page, the proof of work and the limits.
//!
//! It runs in this process, so that the shop is one program. In production, run `sluice door` with
//! the flags that have the names of these settings.

use std::net::SocketAddr;
use std::time::Duration;

use serde_json::{Value, json};
use sluice_access::tls::TlsFiles;
use sluice_client::{Client, RateLimit};
use sluice_door::{
    Colour, DoorFunnel, DoorSettings, LimitSettings, LoginSettings, PageSettings, PathPattern,
    RunningDoor,
};

use super::pages::{CHECKOUT_PATH, LOGO, file_paths};
use super::session::login_secret;
use crate::http_client::JsonClient;
use crate::provider::CALLBACK_PATH;
use crate::settings::{PRODUCT_NAME, SALE, ShopError, ShopSettings};

/// Runs a door on each port of the settings, and reports their funnel to the dashboard. Returns
/// only if one cannot start. `gateway` is the address behind them.
pub(super) async fn run(
    shop: &ShopSettings,
    engine: &Client,
    gateway: SocketAddr,
) -> Result<(), ShopError> {
    let plain = door_settings(shop, gateway)?;
    let mut doors = Vec::new();
    if let Some(https) = shop.https.clone() {
        let tls = Some(TlsFiles { certificate: https.certificate, key: https.key, ca: None });
        let secure = DoorSettings { listen: https.listen, tls, ..plain.clone() };
        doors.push(RunningDoor::start(secure, engine).await?);
    }
    doors.push(RunningDoor::start(plain, engine).await?);
    let http = JsonClient::new(None);
    loop {
        http.report(shop, "funnel", &json!({ "source": shop.name, "stages": funnel_of(&doors) }));
        tokio::time::sleep(Duration::from_secs(1)).await;
    }
}

fn door_settings(shop: &ShopSettings, gateway: SocketAddr) -> Result<DoorSettings, ShopError> {
    let pattern = |path: &str| -> PathPattern { path.parse().expect("the path is plain") };
    // A CDN would serve the files and the state of the sale.
    let bypass = file_paths().chain(["/api/sale", CALLBACK_PATH]);
    let address = RateLimit::per_second(shop.requests_per_second);
    let visitor =
        RateLimit { burst: 150, ..RateLimit::per_second(shop.requests_per_second.max(5)) };
    Ok(DoorSettings {
        upstream: Some(format!("http://{gateway}").parse()?),
        // Only a new hold needs a turn. Its buyer can then change and pay it on any device.
        protect: [CHECKOUT_PATH, "/api/order"].map(pattern).into(),
        bypass: bypass.map(pattern).collect(),
        limits: LimitSettings { address, visitor, work: shop.work, ..LimitSettings::default() },
        login: Some(LoginSettings { secret: login_secret(shop), page: Some("/".to_owned()) }),
        page: page_settings(shop)?,
        ..DoorSettings::new(SALE, shop.local)
    })
}

fn page_settings(shop: &ShopSettings) -> Result<PageSettings, ShopError> {
    let directory = shop.data.join("door");
    std::fs::create_dir_all(&directory)?;
    let logo = directory.join("logo.svg");
    std::fs::write(&logo, LOGO)?;
    Ok(PageSettings {
        title: PRODUCT_NAME.to_owned(),
        logo: Some(logo),
        colour: Some(Colour([0x12, 0x7a, 0x66])),
        template: None,
        languages: Vec::new(),
    })
}

fn funnel_of(doors: &[RunningDoor]) -> Value {
    let stage = |name: &str, count_of: fn(DoorFunnel) -> u64| {
        let count: u64 = doors.iter().map(|door| count_of(door.funnel())).sum();
        json!({ "name": name, "count": count })
    };
    json!([
        stage("requests", |it| it.requests),
        stage("within_limit", |it| it.within_limits),
        stage("work_verified", |it| it.solved),
        stage("joined", |it| it.joined),
    ])
}
