//! The results of the sales behind two doors.

use std::sync::atomic::Ordering::Relaxed;

use serde::Serialize;

use super::progress::{CrowdCounts, GroupCounts};
use crate::error::BenchError;
use crate::machine::Machine;

#[derive(Debug, Serialize)]
pub(super) struct DoorCrowdReport {
    pub(super) machine: Machine,
    pub(super) visitors: u32,
    pub(super) units: u32,
    pub(super) shop_rate: u32,
    pub(super) cases: Vec<CrowdCaseReport>,
}

#[derive(Debug, Serialize)]
pub(super) struct CrowdCaseReport {
    pub(super) case: String,
    pub(super) seconds: f64,
    /// From the opening to the last purchase.
    pub(super) selling_seconds: f64,
    pub(super) script_requests_at_shop: u64,
    pub(super) shop_peak_per_second: usize,
    pub(super) sold: u64,
    pub(super) unsold: u64,
    pub(super) sold_to_scripts: u64,
    /// The memory of one door when a tenth of the members have joined, and when all have.
    pub(super) door_resident_bytes: [u64; 2],
    #[serde(flatten)]
    pub(super) counts: CrowdCounts,
}

impl DoorCrowdReport {
    pub(super) fn check_goals(&self) -> Result<(), BenchError> {
        if self.cases.iter().any(|it| it.counts.honest_missed.load(Relaxed) > 0) {
            return Err(BenchError::CheckFailed("honest visitors have lost their places"));
        }
        if self.cases.iter().any(|it| it.sold != u64::from(self.units)) {
            return Err(BenchError::CheckFailed("the sold units differ from the stock"));
        }
        Ok(())
    }

    pub(super) fn to_text(&self) -> String {
        let Self { machine, visitors, units, shop_rate, cases } = self;
        let cases: String = cases.iter().map(CrowdCaseReport::to_text).collect();
        format!(
            "{}\n{visitors} visitors, {units} units, a shop for {shop_rate} requests a second\n{cases}",
            machine.summary()
        )
    }
}

impl CrowdCaseReport {
    fn to_text(&self) -> String {
        let Self { counts, sold, unsold, selling_seconds, .. } = self;
        let of_scripts = counts.script_requests.load(Relaxed);
        let honest = counts.honest_requests.load(Relaxed);
        let stopped = 100.0 - percent(self.script_requests_at_shop, of_scripts);
        let won = percent(self.sold_to_scripts, *sold);
        let lost = counts.honest_missed.load(Relaxed);
        let refused = counts.honest_refused.load(Relaxed);
        let repeated = counts.honest_joins_repeated.load(Relaxed);
        let locked = counts.called_while_locked.load(Relaxed);
        let returned = counts.bought_after_lock.load(Relaxed);
        let [early, late] = self.door_resident_bytes.map(|bytes| bytes as f64 / 1_048_576.0);
        let rows = [
            ("lost places", lost.to_string()),
            ("unsold units", unsold.to_string()),
            ("sold", format!("{sold} in {selling_seconds:.0} s, {won:.1} % to the script")),
            ("called while locked", format!("{locked}, of whom {returned} bought later")),
            ("requests", format!("{of_scripts} from scripts, {honest} honest")),
            ("stopped at the door", format!("{stopped:.3} % of the scripts' requests")),
            ("honest requests refused", format!("{refused} with a badge, {repeated} joins")),
            ("the shop's busiest second", format!("{} requests", self.shop_peak_per_second)),
            ("alone at an address", describe_group(&counts.alone)),
            ("in an office", describe_group(&counts.office)),
            ("the script", describe_group(&counts.script)),
            ("its refused joins", counts.script_joins_refused.load(Relaxed).to_string()),
            (
                "memory of a door",
                format!("{early:.1} MiB after a tenth of the joins, then {late:.1}"),
            ),
        ];
        let rows = rows.map(|(name, value)| format!("  {name:28}{value}\n")).concat();
        format!("\n{} ({:.0} s)\n{rows}", self.case, self.seconds)
    }
}

fn describe_group(group: &GroupCounts) -> String {
    let joins = group.joins.load(Relaxed);
    format!(
        "{joins} joins, {} captchas, {:.1} × the work, {:.1} % in the first tenth, {:.2} % bought",
        group.captchas.load(Relaxed),
        group.work.load(Relaxed) as f64 / joins.max(1) as f64,
        percent(group.in_first_tenth.load(Relaxed), joins),
        percent(group.bought.load(Relaxed), joins),
    )
}

fn percent(part: u64, whole: u64) -> f64 {
    100.0 * part as f64 / whole.max(1) as f64
}
