//! The figures of a rush.

use std::collections::BTreeMap;

use serde::Serialize;

use crate::machine::Machine;

/// The parts whose sum is the cost of a buyer. The shop is not Sluice's.
const OWN_PARTS: [&str; 6] = ["door", "leader", "followers", "sink", "postgres", "backup"];

#[derive(Debug, Serialize)]
pub(super) struct DoorRushReport {
    pub(super) machine: Machine,
    pub(super) buyers: u32,
    pub(super) sold: u32,
    pub(super) tickets: u32,
    /// From the start of the drop to the last sale.
    pub(super) sales_per_second: f64,
    /// Until all have a place.
    pub(super) arriving: RushPhase,
    /// From the start of the drop until all know, and PostgreSQL has each order.
    pub(super) selling: RushPhase,
}

#[derive(Debug, Serialize)]
pub(super) struct RushPhase {
    seconds: f64,
    requests_per_buyer: f64,
    cpu_us_per_buyer: BTreeMap<&'static str, f64>,
    own_cpu_us_per_buyer: f64,
}

/// The totals at one moment.
pub(super) struct RushReading {
    pub(super) seconds: f64,
    pub(super) requests: u64,
    pub(super) cpu_seconds: BTreeMap<&'static str, f64>,
}

impl RushPhase {
    pub(super) fn between(first: &RushReading, last: &RushReading, buyers: u32) -> Self {
        let buyers = f64::from(buyers);
        let used = last.cpu_seconds.iter().map(|(part, it)| (*part, it - first.cpu_seconds[part]));
        let cpu_us_per_buyer =
            BTreeMap::from_iter(used.map(|(part, it)| (part, it * 1e6 / buyers)));
        Self {
            seconds: last.seconds - first.seconds,
            requests_per_buyer: (last.requests - first.requests) as f64 / buyers,
            own_cpu_us_per_buyer: OWN_PARTS.iter().map(|part| cpu_us_per_buyer[part]).sum(),
            cpu_us_per_buyer,
        }
    }

    fn row(&self, name: &str) -> String {
        let Self { seconds, requests_per_buyer, cpu_us_per_buyer: us, own_cpu_us_per_buyer } = self;
        let parts =
            OWN_PARTS.iter().map(|part| us[part]).chain([*own_cpu_us_per_buyer, us["shop"]]);
        let parts: String = parts.map(|us| format!("{us:10.0}")).collect();
        format!("{name:9}{seconds:8.1}{requests_per_buyer:10.1}{parts}")
    }
}

impl DoorRushReport {
    pub(super) fn to_text(&self) -> String {
        let Self { machine, buyers, sold, tickets, sales_per_second, arriving, selling } = self;
        let names: String =
            OWN_PARTS.iter().chain(&["sum", "shop"]).map(|it| format!("{it:>10}")).collect();
        format!(
            "{}\n{buyers} buyers have got {tickets} tickets, and bought {sold} units, \
             {sales_per_second:.0} a second.\nRequests and µs of CPU time are for each buyer.\n\n\
             {:>17}  requests{names}\n{}\n{}",
            machine.summary(),
            "seconds",
            arriving.row("arriving"),
            selling.row("selling")
        )
    }
}
