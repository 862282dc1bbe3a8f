//! Counts how many requests pass each filter of the gateway, for the operator's dashboard. The
//! counts start at 0 with each process.

use std::sync::Arc;
use std::sync::atomic::{AtomicU64, Ordering};
use std::time::Duration;

use serde_json::json;

use super::ShopGateway;
use crate::http_client::JsonClient;

/// The stages of the funnel, in their order.
#[derive(Clone, Copy)]
pub(super) enum GatewayStage {
    Request,
    WithinLimit,
    WorkVerified,
    Joined,
}

const STAGE_NAMES: [&str; 4] = ["requests", "within_limit", "work_verified", "joined"];

#[derive(Default)]
pub(super) struct GatewayFunnel([AtomicU64; STAGE_NAMES.len()]);

impl GatewayFunnel {
    pub(super) fn count(&self, stage: GatewayStage) {
        self.0[stage as usize].fetch_add(1, Ordering::Relaxed);
    }
}

pub(super) async fn report_each_second(gateway: Arc<ShopGateway>) {
    let http = JsonClient::new(None);
    loop {
        let stages = STAGE_NAMES.iter().zip(&gateway.funnel.0);
        let stages: Vec<_> = stages
            .map(|(name, count)| json!({ "name": name, "count": count.load(Ordering::Relaxed) }))
            .collect();
        let report = json!({ "source": gateway.settings.name, "stages": stages });
        http.report(&gateway.settings, "funnel", &report);
        tokio::time::sleep(Duration::from_secs(1)).await;
    }
}
