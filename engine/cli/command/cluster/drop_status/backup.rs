//! Checks that `sluice backup --follow` runs. No earlier backup can have the orders of a drop.

use std::thread;
use std::time::{Duration, Instant};

use sluice_server::ops::setup::FollowerReport;

use super::nodes::ClusterSetup;
use super::report::DropFinding;
use crate::command::cluster::survey::NodeSurvey;
use crate::command::input::time::{HumanDuration, Utc};

const POLL_INTERVAL: Duration = Duration::from_millis(200);

/// The shortest wait for a report. The backup sends about one each second.
const WAIT_MIN: Duration = Duration::from_secs(2);

const START_ADVICE: &str = "Start `sluice backup FOLDER --follow`.";

/// Only a report from after `began` counts, so a backup that has just ended does not pass.
pub(super) fn check(
    survey: &NodeSurvey<'_>,
    setup: &ClusterSetup,
    began: Instant,
) -> Vec<DropFinding> {
    let mut findings = vec![match wait_for_follower(survey, began) {
        Ok(()) => DropFinding::ok("A backup follows, and has all events."),
        // It may report to a node that has not answered.
        Err(finding) => setup.gap().unwrap_or(finding),
    }];
    for (node, own) in &setup.nodes {
        if let Some(why) = &own.backup_key_error {
            let text =
                format!("Node {node} cannot write backups: {why}. Correct `backup.key_file`.");
            findings.push(DropFinding::error("backup_key_invalid", text));
        } else if !own.has_backup_key {
            let text = format!(
                "Give node {node} a `backup.key_file`. Without it, a restore loses places and \
                tickets."
            );
            findings.push(DropFinding::hint("no_backup_key", text));
        }
    }
    findings
}

fn wait_for_follower(survey: &NodeSurvey<'_>, began: Instant) -> Result<(), DropFinding> {
    let last_event = survey.main().events.last_ledger_sequence;
    loop {
        let waited = began.elapsed();
        let setup = ClusterSetup::read(survey);
        let nodes = || setup.nodes.iter().map(|(_, own)| own);
        let Some(taken_ms) = nodes().filter_map(|own| own.last_backup_ms).max() else {
            let text = format!("No node knows of a backup. {START_ADVICE}");
            return Err(DropFinding::error("no_backup", text));
        };
        let report = nodes().filter_map(|own| own.follower).min_by_key(|it| it.age_ms);
        let has_other_key = nodes().filter_map(|own| own.follower).any(|it| it.has_other_key);
        let finding = match report {
            None => not_following(taken_ms),
            Some(report) if Duration::from_millis(report.age_ms) >= waited => stopped(report),
            Some(report) if report.sequence < last_event => lagging(last_event - report.sequence),
            Some(_) if has_other_key => with_other_key(),
            Some(_) => return Ok(()),
        };
        if waited >= survey.deadline.max(WAIT_MIN) {
            return Err(finding);
        }
        thread::sleep(POLL_INTERVAL);
    }
}

fn not_following(taken_ms: u64) -> DropFinding {
    let text = format!(
        "The last backup is from {}, and nothing reports that it stores the later orders. \
        {START_ADVICE} If an older release runs it, upgrade that.",
        Utc(taken_ms)
    );
    DropFinding::error("backup_not_following", text)
}

fn stopped(report: FollowerReport) -> DropFinding {
    let text = format!(
        "`sluice backup --follow` has been silent for {}. Read its log, and start it again.",
        HumanDuration { ms: report.age_ms }
    );
    DropFinding::error("backup_stopped", text)
}

fn with_other_key() -> DropFinding {
    let text = "A restore needs another key than a node has. Give all nodes the same \
                `backup.key_file`, and keep the old key until then.";
    DropFinding::error("backup_keys_differ", text)
}

fn lagging(events: u64) -> DropFinding {
    let text = format!("The backup lags by {events} events. If this stays so, check its disk.");
    DropFinding::error("backup_lags", text)
}
