//! Estimates the records and the memory that a drop needs, and compares them with the limits.

use sluice_drop::DropDemand;
use sluice_protocol::limits::RECORDS_MAX;

use super::nodes::ClusterSetup;
use super::report::DropFinding;
use crate::command::output::grouped;

/// An unpaid hold keeps its record too. The default expects one of them for each paid one.
const HOLDS_PER_UNIT: u64 = 2;

/// A record, and what a round keeps of its buyer or its key. See `docs/operate/capacity.md`.
const RECORD_BYTES: u64 = 125 + 80;

/// The ledger gets a fifth of a node's memory limit.
const LIMIT_PER_LEDGER_BYTE: u64 = 5;

const MIB: u64 = 1 << 20;

pub(super) fn check(
    setup: &ClusterSetup,
    demand: &DropDemand,
    holds: Option<u64>,
) -> Vec<DropFinding> {
    let Some(holds) = holds.or(demand.units.map(|it| it.saturating_mul(HOLDS_PER_UNIT))) else {
        let text = "A product is unlimited. Say with --holds how many held items you expect.";
        return vec![DropFinding::unknown("size_unknown", text)];
    };
    let mut findings = Vec::from_iter(setup.gap());
    let Some((_, main)) = setup.nodes.first() else { return findings };
    let needed = holds.saturating_mul(demand.item_records);
    let free = main.records_max.saturating_sub(setup.records);
    let holds = grouped(holds);
    let sizes = format!(
        "The expected {holds} holds need {} records, and {} are free.",
        grouped(needed),
        grouped(free)
    );
    if needed > free {
        let advice = advise_limit(setup.records.saturating_add(needed));
        findings.push(DropFinding::error("ledger_too_small", format!("{sizes} {advice}")));
    }
    let bytes = needed.saturating_mul(RECORD_BYTES);
    for (node, own) in &setup.nodes {
        let Some(room) = own.ledger_room_bytes.filter(|room| *room < bytes) else { continue };
        let text = format!(
            "{holds} holds need about {} MiB, but the ledger of node {node} has {} MiB left. Raise \
            the limit of its cgroup or `limits.memory_max` by {} MiB, and restart it.",
            bytes.div_ceil(MIB),
            room / MIB,
            (bytes - room).div_ceil(MIB) * LIMIT_PER_LEDGER_BYTE
        );
        findings.push(DropFinding::error("memory_too_small", text));
    }
    if findings.is_empty() {
        findings.push(DropFinding::ok(sizes));
    }
    findings
}

fn advise_limit(records: u64) -> String {
    if records > u64::from(RECORDS_MAX) {
        return "No ledger is that large. If you expect fewer holds, pass --holds.".to_owned();
    }
    // A node warns when four fifths are used.
    let limit = (records + records / 4).min(RECORDS_MAX.into());
    format!("Run `sluice limits --records-max {limit}`. If you expect fewer holds, pass --holds.")
}
