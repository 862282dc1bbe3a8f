//! Warns the operator before a table of the ledger is full.
//!
//! A node whose ledger is full stays ready, because it must still accept confirms, cancels and
//! `sluice limits`.

use sluice_core::ledger::LedgerTotals;
use sluice_core::ledger::settings::{LedgerSettings, PRODUCTS_MAX};

use crate::shared::NodeShared;

/// The warning starts when a table is filled to this many percent.
const WARNING_PERCENT: u64 = 80;

const RECORDS_ADVICE: &str = "Run `sluice limits --records-max`, retire finished products, or \
    let lagging consumer groups catch up";
const TOMBSTONES_ADVICE: &str = "Run `sluice limits --records-max`, and find the client that \
    cancels unknown or refused ids";
const BANS_ADVICE: &str = "Run `sluice limits --records-max`, or remove bans";
const PRODUCTS_ADVICE: &str = "Plan another cluster for new products";

/// Updates the metric and the warning of the ops port. Logs when the warning starts or ends.
pub(super) fn report_capacity(shared: &NodeShared, totals: &LedgerTotals, limits: LedgerSettings) {
    let tables = [
        (totals.products, PRODUCTS_MAX as u64, "products", PRODUCTS_ADVICE),
        (totals.tombstones, limits.tombstones_max().into(), "tombstones", TOMBSTONES_ADVICE),
        (totals.bans, limits.records_max.into(), "bans", BANS_ADVICE),
        (totals.records, limits.records_max.into(), "records", RECORDS_ADVICE),
    ];
    let fills = tables.map(|(used, max, name, advice)| (100 * used / max.max(1), name, advice));
    let (percent, name, advice) = fills.into_iter().max().expect("there are tables");
    shared.metrics.ledger_fill_ratio.set(percent as f64 / 100.0);
    shared.metrics.ledger_refusals.set(totals.refusals);
    shared.metrics.retention_ms.set(limits.retention_ms);
    shared.metrics.records_max.set(limits.records_max.into());
    report_purchases(shared, totals);
    let warning = (percent >= WARNING_PERCENT)
        .then(|| format!("The ledger has used {percent} % of its {name}. {advice}."));
    match (shared.health.replace_warning(warning.clone()), warning) {
        (None, Some(warning)) => tracing::warn!("{warning}"),
        (Some(_), None) => tracing::info!("the ledger has enough space again"),
        _ => {}
    }
}

fn report_purchases(shared: &NodeShared, totals: &LedgerTotals) {
    shared.metrics.purchase_records.set(totals.folded_portions);
    let before = shared.metrics.purchases_forgotten_early.set(totals.folded_forgotten_early);
    if before == 0 && totals.folded_forgotten_early > 0 {
        tracing::warn!(
            "the ledger needs its space for new holds, and forgets sold orders within their return \
            period, so their returns will be unverified. Raise `sluice limits --records-max` or \
            `limits.memory_max`, or shorten periods with `sluice product returns`"
        );
    }
}
