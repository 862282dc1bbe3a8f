//! Compares the times in the small and the large ledger, and prints the table of their ratios.

use std::collections::BTreeMap;
use std::fmt::Write;

use serde::Serialize;

use super::expected::reason_for;
use super::plan::{Dimension, SetUpOrder, flag_value};
use super::shop::RequestTimes;
use crate::machine::Machine;

#[derive(Serialize)]
pub(super) struct SweepReport {
    pub(super) machine: Machine,
    pub(super) ratio_max: f64,
    pub(super) cells: Vec<SweepCell>,
    /// The reason for each request that has no row.
    pub(super) unmeasured: BTreeMap<&'static str, &'static str>,
}

/// One request along one dimension, after one order of set-up.
#[derive(Debug, Serialize)]
pub(super) struct SweepCell {
    request: String,
    dimension: Dimension,
    order: SetUpOrder,
    small_us: f64,
    large_us: f64,
    ratio: f64,
    /// Why the cost grows by design. `None` if it does not grow, or should not.
    expected: Option<&'static str>,
    /// Whether the cost grows, although it should not.
    pub(super) flagged: bool,
}

/// Compares the times of two shops that have run the same scripts.
pub(super) fn compare(
    (dimension, order): (Dimension, SetUpOrder),
    [small, large]: [&RequestTimes; 2],
    ratio_max: f64,
) -> Vec<SweepCell> {
    let cell = |request: &String| {
        let [small_us, large_us] =
            [small, large].map(|it| it[request].as_nanos().max(1) as f64 / 1e3);
        let ratio = large_us / small_us;
        let expected = reason_for(request, dimension).filter(|_| ratio > ratio_max);
        let (request, flagged) = (request.clone(), ratio > ratio_max && expected.is_none());
        SweepCell { request, dimension, order, small_us, large_us, ratio, expected, flagged }
    };
    small.keys().map(cell).collect()
}

impl SweepReport {
    pub(super) fn to_text(&self) -> String {
        let mut text = format!("{}\n", self.machine.summary());
        let plain = self.highest(|cell| cell.expected.is_none() && !cell.flagged);
        write_table(&mut text, "The highest ratio of each request that does not grow", plain);
        write_table(
            &mut text,
            "Costs that grow by design",
            self.highest(|it| it.expected.is_some()),
        );
        for (request, reason) in &self.unmeasured {
            _ = write!(text, "\n{request} is not measured: {reason}");
        }
        text.push('\n');
        let flagged = self.cells.iter().filter(|cell| cell.flagged).collect();
        write_table(&mut text, &format!("FLAGGED: ratios above {}", self.ratio_max), flagged);
        text
    }

    /// Among the selected cells, the one with the highest ratio for each request and reason.
    fn highest(&self, is_selected: fn(&SweepCell) -> bool) -> Vec<&SweepCell> {
        let mut highest = BTreeMap::new();
        for cell in self.cells.iter().filter(|cell| is_selected(cell)) {
            let best = highest.entry((cell.expected, &cell.request)).or_insert(cell);
            if cell.ratio > best.ratio {
                *best = cell;
            }
        }
        highest.into_values().collect()
    }
}

/// Writes nothing if there are no cells.
fn write_table(text: &mut String, title: &str, cells: Vec<&SweepCell>) {
    if cells.is_empty() {
        return;
    }
    let (request, small, large, ratio) = ("request", "small µs", "large µs", "ratio");
    _ = writeln!(text, "\n{title}");
    _ = writeln!(text, "{request:<34} {small:>9} {large:>9} {ratio:>6}  dimension        order");
    for SweepCell { request, small_us, large_us, ratio, dimension, order, expected, .. } in cells {
        let (dimension, order) = (flag_value(dimension), flag_value(order));
        let figures = format!("{small_us:>9.1} {large_us:>9.1} {ratio:>6.1}");
        let reason = expected.unwrap_or_default();
        let line = format!("{request:<34} {figures}  {dimension:<16} {order:<11} {reason}");
        _ = writeln!(text, "{}", line.trim_end());
    }
}
