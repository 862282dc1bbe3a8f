//! `sluice status`: says whether a node and its cluster are well, and prints the main figures.
//!
//! It reads the ops port, not the client port. The ops port answers even while the node cannot
//! serve clients, and all its totals belong to the same log index.

use std::time::Duration;

use clap::Args;
use serde_json::{Value as Json, json};
use sluice_server::metrics::groups::GroupStats;
use sluice_server::metrics::members::{MemberProgress, MemberStatus};
use sluice_server::metrics::services::ServiceStats;
use sluice_server::metrics::stats::{LatencyQuantiles, ReplicationStats, Stats};

use super::diagnosis::{StatusProblem, all_is_well};
use super::drop_status::DropStatusArgs;
use super::survey::NodeSurvey;
use crate::command::credentials::CredentialArgs;
use crate::command::input::arguments::{OpsAddress, parse_ops_address};
use crate::command::input::time::{HumanDuration, Utc, parse_duration};
use crate::command::output::layout::wrap;
use crate::command::output::{CommandOutput, Exit, printer};

const MIB: f64 = 1_048_576.0;
const GIB: f64 = 1024.0 * MIB;
const MILLIS_PER_SECOND: f64 = 1e3;

/// The end of `sluice status --help`.
const EXIT_CODES: &str = "\
Exit codes:
   0  all is well: the node serves clients, or follows the node that does
   1  the node does its work, but something needs your attention
   2  the command line, the token or the settings for TLS are wrong
   3  the node cannot serve clients, or does not answer

With --drop:
   0  ready
   1  not ready: each error says what to do
   3  no error was found, but something could not be checked";

/// Show whether all is well, and the main figures of the cluster.
#[derive(Debug, Args)]
#[command(after_help = EXIT_CODES)]
pub struct StatusArgs {
    /// Ops ports of one or more nodes, separated by commas. All of them are asked
    #[arg(
        long,
        value_name = "HOST:PORT",
        env = "SLUICE_OPS",
        hide_env_values = true,
        default_value = "127.0.0.1:7480",
        value_delimiter = ',',
        value_parser = parse_ops_address
    )]
    ops: Vec<OpsAddress>,
    #[command(flatten)]
    for_drop: DropStatusArgs,
    /// Forget the services of this kind that have ended, because you have removed them
    #[arg(long, value_name = "KIND", conflicts_with_all = ["drop", "verbose"])]
    #[arg(value_parser = ["door", "sink", "relay", "backup"])]
    forget: Option<String>,
    #[command(flatten)]
    credentials: CredentialArgs,
    /// Give up if there is no answer within this time
    #[arg(long, value_name = "TIME", default_value = "5s", value_parser = parse_duration)]
    deadline: Duration,
    /// Also show the log, the latencies and the replication
    #[arg(long)]
    verbose: bool,
    /// Print JSON instead of text
    #[arg(long)]
    json: bool,
}

impl StatusArgs {
    pub(crate) fn run(&self) -> Exit {
        let mut survey = match NodeSurvey::take(&self.ops, &self.credentials, self.deadline) {
            Ok(survey) => survey,
            Err(failure) => return printer::print_result(Err(failure), self.json),
        };
        if let Some(name) = &self.for_drop.drop {
            return self.for_drop.run(name, survey, self.json);
        }
        if let Some(kind) = &self.forget {
            let output =
                |count: u64| CommandOutput::success("forgotten", json!({ "services": count }));
            return printer::print_result(survey.forget_services(kind).map(output), self.json);
        }
        let stats = survey.main();
        let mut problems = survey.problems();
        for failure in &survey.failures {
            problems.push(StatusProblem::warning(format!("Not checked: {}.", failure.line())));
        }
        for finding in survey.services().iter().flat_map(|service| &service.findings) {
            if finding.is_problem {
                problems.push(StatusProblem::warning(finding.message.clone()));
            }
        }
        let exit = exit_code(&problems);
        if !self.json {
            return printer::print(&status_text(stats, &problems, self.verbose), exit);
        }
        let mut object = json!(stats);
        object["ok"] = json!(exit == Exit::Done);
        object["problems"] = problems.iter().map(|problem| problem.text.as_str()).collect();
        printer::print(&printer::json_line(object), exit)
    }
}

/// Returns the highest exit code of the problems, or 0 if there are none.
fn exit_code(problems: &[StatusProblem]) -> Exit {
    let worst = problems.iter().map(|problem| problem.exit).max_by_key(|exit| *exit as u8);
    worst.unwrap_or(Exit::Done)
}

/// Says whether all is well, or what is wrong. The figures follow.
fn status_text(stats: &Stats, problems: &[StatusProblem], is_verbose: bool) -> String {
    let sentences: Vec<String> = match problems {
        [] => vec![all_is_well(stats)],
        problems => problems.iter().map(|problem| problem.text.clone()).collect(),
    };
    let output = CommandOutput::success("status", main_fields(stats));
    let output = if is_verbose { output.fields(internals(stats)) } else { output };
    let output = match &stats.groups[..] {
        [] => output,
        groups => output.table("groups", groups.iter().map(group_fields)),
    };
    let services = stats.services.as_deref().unwrap_or_default();
    let output = match services {
        [] => output,
        services => output.table("services", services.iter().map(|it| service_fields(it, stats))),
    };
    let text = format!("{}\n\n{}", wrap(&sentences.join("\n")), output.details());
    let hints = services.iter().flat_map(|it| &it.findings).filter(|it| !it.is_problem);
    let hints: Vec<_> = hints.map(|hint| format!("Hint: {}", hint.message)).collect();
    if hints.is_empty() { text } else { format!("{text}\n{}\n", wrap(&hints.join("\n"))) }
}

fn service_fields(service: &ServiceStats, stats: &Stats) -> Json {
    let lag = stats.ledger.backup_lag_entries.filter(|_| service.is_up);
    let lag = lag.map_or(String::new(), |entries| format!(", lag entries {entries}"));
    let detail = match (service.certificate_until_ms, service.backup_age_ms) {
        (Some(until_ms), _) => format!("certificate until {:.10}", Utc(until_ms).to_string()),
        (_, Some(ms)) => format!("last backup {} ago{lag}", HumanDuration { ms: ms - ms % 1000 }),
        (None, None) => String::new(),
    };
    json!({ "service": service.title(), "host": service.host, "state": service.state, "detail": detail })
}

/// The figures that an operator needs during a sale.
fn main_fields(stats: &Stats) -> Json {
    let ledger = &stats.ledger;
    let connected = stats.cluster.members.iter().filter(|member| member.connected).count();
    let mut fields = json!({
        "products": ledger.products,
        "stock": ledger.stock,
        "free": ledger.free,
        "held": ledger.held,
        "sold": ledger.sold,
    });
    if ledger.shortfall > 0 {
        fields["shortfall"] = json!(ledger.shortfall);
    }
    // Only the leader decides holds.
    if stats.node.condition == "ready" {
        let granted = stats.rates.reserved_per_second;
        let refused = stats.rates.refused_per_second;
        let rates = format!("{granted:.1}/s granted, {refused:.1}/s refused");
        fields["holds"] = json!(rates);
    }
    if stats.rates.limited_per_second > 0.0 {
        fields["rate_limited"] = json!(format!("{:.1}/s", stats.rates.limited_per_second));
    }
    let members = stats.cluster.members.len();
    if members > 1 {
        fields["nodes"] = json!(format!("{connected} of {members} connected"));
    }
    let free = stats.log.disk_free_bytes as f64;
    let (free, unit) = if free < GIB { (free / MIB, "MiB") } else { (free / GIB, "GiB") };
    fields["free_disk_space"] = json!(format!("{free:.1} {unit}"));
    if stats.node.memory_limit_bytes > 0 {
        let percent = 100.0 * stats.node.memory_fill_ratio;
        let mib = stats.node.memory_limit_bytes >> 20;
        fields["memory"] = json!(format!("{percent:.0} % of what {mib} MiB allow"));
    }
    fields
}

/// The figures for people who look for the cause of a problem.
fn internals(stats: &Stats) -> Json {
    let node = &stats.node;
    let ledger = &stats.ledger;
    let log = &stats.log;
    let log_text = format!(
        "{:.1} MiB, entries {} to {}",
        log.disk_bytes as f64 / MIB,
        log.first_index,
        log.last_index
    );
    let lag = HumanDuration { ms: (ledger.lag_seconds.abs() * MILLIS_PER_SECOND) as u64 };
    let direction = if ledger.lag_seconds < 0.0 { "is ahead" } else { "lags" };
    let applied = format!("up to entry {}, ledger time {direction} by {lag}", ledger.applied_index);
    json!({
        "cluster": node.cluster,
        "node": node.node,
        "version": node.version,
        "condition": node.condition.replace('_', " "),
        "role": format!("{} in term {}", node.role, node.term),
        "records": ledger.records,
        "sales": ledger.sales,
        "bans": ledger.bans,
        "rejections": rejections_text(stats),
        "connections": stats.connections.open,
        "deferred_requests": stats.connections.deferred_requests,
        "requests": quantiles_text(&stats.latency.request),
        "log_persists": quantiles_text(&stats.latency.log_persist),
        "fsyncs": quantiles_text(&stats.latency.fsync),
        "log": log_text,
        "applied": applied,
        "snapshot": format!("up to entry {}", log.snapshot_index),
        "read_indexes": quantiles_text(&stats.replication.read_indexes),
        "replicas": replicas_text(stats),
        "digests": digests_text(&stats.replication),
    })
}

fn group_fields(group: &GroupStats) -> Json {
    let age_ms = (group.oldest_unacknowledged_seconds * MILLIS_PER_SECOND) as u64;
    json!({
        "group": group.group,
        "lag": group.lag,
        "oldest_unacknowledged_ms": age_ms,
        "acknowledged_per_second": group.acknowledged_per_second,
        "members": group.members,
        "dead_letters": group.dead_letters,
    })
}

/// The rejected reserve requests since the start, by reason.
fn rejections_text(stats: &Stats) -> String {
    let text = |(reason, count): (&String, &u64)| format!("{count} {}", reason.replace('_', " "));
    let texts: Vec<String> = stats.rejections.iter().map(text).collect();
    if texts.is_empty() { "none yet".to_owned() } else { texts.join(", ") }
}

/// Each other member and its replication progress.
fn replicas_text(stats: &Stats) -> String {
    let others = stats.cluster.members.iter().filter(|member| member.node != stats.node.node);
    let texts: Vec<String> = others.map(replica_text).collect();
    if texts.is_empty() { "no other members".to_owned() } else { texts.join("; ") }
}

fn replica_text(member: &MemberStatus) -> String {
    let node = member.node;
    let role = &member.role;
    match &member.progress {
        _ if !member.connected => {
            format!("{role} {node}: not connected: {}", member.connection_error)
        }
        Some(MemberProgress { snapshot_len: len @ 1.., snapshot_sent, .. }) => {
            format!("{role} {node}: {} % of a snapshot sent", snapshot_sent * 100 / len)
        }
        Some(progress) => format!("{role} {node}: lags by {} entries", progress.lag_entries),
        None => format!("{role} {node}: connected"),
    }
}

fn digests_text(replication: &ReplicationStats) -> String {
    match replication.digest_mismatches {
        0 => format!("{} compared with other replicas, no mismatch", replication.digests_compared),
        n => format!(
            "MISMATCH {n} times: the replicas have different states; see the log, and report this bug"
        ),
    }
}

fn quantiles_text(quantiles: &LatencyQuantiles) -> String {
    if quantiles.count == 0 {
        return "none yet".to_owned();
    }
    let ms = |seconds: f64| seconds * MILLIS_PER_SECOND;
    format!(
        "{} (p50 {:.2} ms, p99 {:.2} ms, max {:.2} ms)",
        quantiles.count,
        ms(quantiles.p50_seconds),
        ms(quantiles.p99_seconds),
        ms(quantiles.max_seconds)
    )
}

#[cfg(test)]
mod tests {
    use super::*;
    use sluice_server::metrics::Metrics;
    use sluice_server::metrics::health::NodeHealth;

    #[test]
    fn internals_are_printed_only_on_request() {
        let health = NodeHealth::new();
        health.set_ready();
        let stats = Stats::read(&Metrics::new(), &health);
        let text = status_text(&stats, &[], false);
        assert!(text.starts_with("All is well: ") && text.contains("\n  sold "), "{text}");
        assert!(!text.contains("fsyncs"), "{text}");
        let text = status_text(&stats, &[], true);
        assert!(text.contains("\n  fsyncs "), "{text}");
        assert!(text.lines().all(|line| line.chars().count() <= 80), "{text}");
    }

    #[test]
    fn rejections_are_printed_with_their_reasons() {
        let mut stats = Stats::read(&Metrics::new(), &NodeHealth::new());
        assert!(!status_text(&stats, &[], false).contains("rate limited"));
        stats.rates.limited_per_second = 12.0;
        let reasons = ["banned", "ticket_bad_signature", "ticket_wrong_reservation", "user_rate"];
        stats.rejections = reasons.map(|reason| (reason.to_owned(), 1_000_000)).into();
        let text = status_text(&stats, &[], true);
        assert!(text.contains("rate limited") && text.contains(" 12.0/s\n"), "{text}");
        assert!(text.contains("1000000 banned, 1000000 ticket bad signature"), "{text}");
        assert!(text.lines().all(|line| line.chars().count() <= 80), "{text}");
    }

    #[test]
    fn the_worst_problem_determines_the_exit_code() {
        let problem = |exit| StatusProblem { exit, text: String::new() };
        assert_eq!(exit_code(&[]), Exit::Done);
        assert_eq!(exit_code(&[problem(Exit::Refused)]), Exit::Refused);
        let both = [problem(Exit::Refused), problem(Exit::Unavailable)];
        assert_eq!(exit_code(&both), Exit::Unavailable);
    }
}
