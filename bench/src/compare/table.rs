//! The result of a comparison with Redis, and its form as a table.

use std::fmt::Write;

use serde::Serialize;

use super::cell::{CellResult, LoadLevel, System};
use super::rounds::RoundPlan;
use crate::machine::Machine;
use crate::server::redis::RedisDurability;
use crate::workload::WorkloadKind;

const PER_MS: f64 = 1e3;

/// All results, and all settings that are needed to repeat the comparison.
#[derive(Debug, Serialize)]
pub struct RedisComparison {
    pub(super) machine: Machine,
    /// The name and the version of the other server, such as `Valkey 8.1.1`.
    pub(super) redis_version: String,
    pub(super) script: &'static str,
    pub(super) basket_script: &'static str,
    pub(super) effort: RoundPlan,
    /// Accepted reservations a second: Sluice ÷ Redis with `appendfsync always`. Each system is
    /// measured with several burst sizes, and its best rate counts. This is the median of the
    /// rounds.
    pub(super) reserve_ratio: f64,
    /// The same ratio for refusals of a sold-out product.
    pub(super) sold_out_ratio: f64,
    /// The same ratio for 50 clients that each have one request in flight.
    pub(super) single_call_ratio: f64,
    /// `reserve_ratio` against a Redis that keeps its data in memory only.
    pub(super) reserve_ratio_memory: f64,
    /// `sold_out_ratio` against a Redis that keeps its data in memory only.
    pub(super) sold_out_ratio_memory: f64,
    /// `single_call_ratio` against a Redis that keeps its data in memory only.
    pub(super) single_call_ratio_memory: f64,
    /// `reserve_ratio` and `reserve_ratio_memory` for baskets of three items.
    pub(super) basket_ratio: f64,
    pub(super) basket_ratio_memory: f64,
    pub(super) rows: Vec<CellResult>,
}

/// Returns the comparison as text.
pub fn format_comparison(comparison: &RedisComparison) -> String {
    let mut out = String::new();
    let rounds = comparison.effort.rounds;
    let _ = writeln!(out, "{}", comparison.machine.summary());
    let _ = writeln!(
        out,
        "{}: one Lua script makes a complete reservation. Sluice writes each outcome to disk before it \
         answers.\nMedians of {rounds} rounds. Both are measured alternately, with the same load generator.\n\
         The load is connections × bursts in flight on each × requests in a burst.\n",
        comparison.redis_version
    );
    for (kind, title) in [
        (WorkloadKind::Hot, "accepted"),
        (WorkloadKind::SoldOut, "sold out"),
        (WorkloadKind::Basket, "baskets"),
    ] {
        let _ = writeln!(
            out,
            "{title:<10} {:<22} {:>12} {:>10} {:>10} {:>14} {:>17}",
            "load", "outcomes/s", "p50 ms", "p99 ms", "CPU s/million", "bytes/reservation"
        );
        let is_peak = |row: &&CellResult| row.cell.kind == kind && row.cell.load.is_peak(None);
        comparison.rows.iter().filter(is_peak).for_each(|row| write_row(&mut out, row));
        out.push('\n');
    }
    let _ = writeln!(out, "latency at an equal load");
    let is_equal = |row: &&CellResult| !row.cell.load.is_peak(None);
    comparison.rows.iter().filter(is_equal).for_each(|row| write_row(&mut out, row));
    let _ = writeln!(
        out,
        "\nSluice ÷ Redis              appendfsync always   memory only\n\
         accepted, best burst size   {:>18.2}   {:>11.2}\n\
         sold out, best burst size   {:>18.2}   {:>11.2}\n\
         accepted, single calls      {:>18.2}   {:>11.2}\n\
         baskets, best burst size    {:>18.2}   {:>11.2}",
        comparison.reserve_ratio,
        comparison.reserve_ratio_memory,
        comparison.sold_out_ratio,
        comparison.sold_out_ratio_memory,
        comparison.single_call_ratio,
        comparison.single_call_ratio_memory,
        comparison.basket_ratio,
        comparison.basket_ratio_memory,
    );
    let no_outcome: u64 = comparison.rows.iter().map(|row| row.no_outcome).sum();
    if no_outcome > 0 {
        let _ = writeln!(
            out,
            "\n{no_outcome} answers were not outcomes (busy or unknown) and are not counted."
        );
    }
    out
}

fn write_row(out: &mut String, row: &CellResult) {
    let system = match row.cell.system {
        System::Sluice => "sluice",
        System::Redis(RedisDurability::Memory) => "redis mem",
        System::Redis(RedisDurability::Always) => "redis disk",
    };
    let load = match row.cell.load {
        LoadLevel::Peak { connections, frame, pipeline } => {
            format!("{connections} × {pipeline} × {frame}")
        }
        LoadLevel::Equal { per_second } => format!("{per_second}/s offered"),
    };
    let ms = |us: Option<f64>| us.map_or_else(String::new, |us| format!("{:.2}", us / PER_MS));
    let format_optional = |value: Option<f64>, digits: usize| {
        value.map_or_else(String::new, |value| format!("{value:.digits$}"))
    };
    let bytes =
        if row.cell.kind == WorkloadKind::SoldOut { None } else { row.bytes_per_reservation };
    let _ = writeln!(
        out,
        "{system:<10} {load:<22} {:>12.0} {:>10} {:>10} {:>14} {:>17}",
        row.rate,
        ms(row.latency.map(|latency| latency.p50_us)),
        ms(row.latency.map(|latency| latency.p99_us)),
        format_optional(row.cpu_seconds_per_million, 2),
        format_optional(bytes, 0),
    );
}
