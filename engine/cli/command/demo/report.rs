//! The final report of the demo, as text or as one JSON object.

use std::fmt::Write;
use std::time::Duration;

use serde_json::{Value as Json, json};
use sluice_audit::Findings;

use super::cluster::CaughtUpReplicas;
use super::funnel::DemoFunnel;
use super::measurements::DemoMeasurements;
use crate::command::output::grouped;
use crate::command::output::layout::wrap_after;

/// All values of the report.
#[derive(Debug)]
pub(super) struct DemoReport {
    pub(super) units: u64,
    /// The value of `--buyers`. It counts attempts to buy, not people: one buyer can make several
    /// attempts.
    pub(super) buyers: u64,
    pub(super) seed: u64,
    pub(super) measurements: DemoMeasurements,
    pub(super) funnel: DemoFunnel,
    pub(super) findings: Findings,
    /// The units that bots have held at any time. Must be 0.
    pub(super) units_of_bots: u64,
    pub(super) failover: LeaderFailover,
    pub(super) caught_up_replicas: CaughtUpReplicas,
    pub(super) duration: Duration,
}

/// The kill of the leader and the recovery from it.
#[derive(Clone, Copy, Debug)]
pub(super) struct LeaderFailover {
    /// From the kill to the first answer to a request that was sent after it.
    pub(super) time_to_first_answer: Option<Duration>,
    /// From the kill to the first granted reservation that was requested after it.
    pub(super) time_to_first_reservation: Option<Duration>,
    /// The leader that was killed, and the leader after it.
    pub(super) killed_node: u64,
    pub(super) new_leader: u64,
    /// From the restart of the killed node until it had all committed entries.
    pub(super) catch_up_time: Duration,
}

/// One line of the audit.
struct AuditLine {
    name: &'static str,
    value: String,
    remark: String,
    /// Whether the value is as required.
    is_ok: bool,
}

impl DemoReport {
    fn sold(&self) -> u64 {
        self.findings.sold
    }

    fn undersold(&self) -> u64 {
        self.units.saturating_sub(self.sold())
    }

    /// Whether every line of the audit is as required.
    pub(super) fn is_ok(&self) -> bool {
        self.audit().iter().all(|line| line.is_ok)
    }

    fn audit(&self) -> Vec<AuditLine> {
        let findings = &self.findings;
        let must_be_zero = |name, number: u64, remark: String| AuditLine {
            name,
            value: grouped(number),
            remark,
            is_ok: number == 0,
        };
        let exactly = if self.sold() == self.units { "exactly" } else { "not all units" };
        let mut lines = vec![
            AuditLine {
                name: "sold",
                value: grouped(self.sold()),
                remark: format!("of {}, {exactly}", grouped(self.units)),
                is_ok: self.sold() == self.units,
            },
            must_be_zero("oversold", findings.oversold, "at any moment".to_owned()),
            must_be_zero("undersold", self.undersold(), "although buyers were waiting".to_owned()),
            must_be_zero("units for bots", self.units_of_bots, "at any moment".to_owned()),
            must_be_zero(
                "people rejected",
                self.funnel.people_rejected,
                "for their ticket, or as banned".to_owned(),
            ),
            self.funnel_line(),
            must_be_zero(
                "answers contradicted",
                findings.contradiction_count as u64,
                String::new(),
            ),
            AuditLine {
                name: "answers checked",
                value: grouped(findings.answers as u64),
                remark: format!(
                    "for {} ids; {} refusals checked against the full history",
                    grouped(findings.ids as u64),
                    grouped(findings.refusals as u64)
                ),
                is_ok: findings.answers > 0,
            },
            self.failover_line(),
        ];
        lines.extend(self.replicas_line());
        lines
    }

    fn funnel_line(&self) -> AuditLine {
        let DemoFunnel { asked, paid, .. } = self.funnel;
        let is_ok = self.funnel.ended() == asked && paid == self.sold();
        let remark = if is_ok {
            "each in one line; paid = sold".to_owned()
        } else {
            format!("of {}; {} paid", grouped(asked), grouped(paid))
        };
        AuditLine { name: "attempts in funnel", value: grouped(self.funnel.ended()), remark, is_ok }
    }

    fn failover_line(&self) -> AuditLine {
        let LeaderFailover { time_to_first_answer, killed_node, new_leader, .. } = self.failover;
        let (name, remark) = if self.caught_up_replicas.total == 1 {
            ("killed and restarted", "from SIGKILL to the next answer".to_owned())
        } else {
            (
                "leader killed",
                format!(
                    "from SIGKILL to the next answer; node {killed_node} was the leader, then node {new_leader}"
                ),
            )
        };
        AuditLine {
            name,
            value: time_to_first_answer.map_or("no".to_owned(), ms_of),
            remark,
            is_ok: time_to_first_answer.is_some(),
        }
    }

    /// `None` for a single node, because there are no other replicas.
    fn replicas_line(&self) -> Option<AuditLine> {
        let CaughtUpReplicas { count, total } = self.caught_up_replicas;
        let catch_up_time = ms_of(self.failover.catch_up_time);
        (total > 1).then(|| AuditLine {
            name: "replicas complete",
            value: grouped(count as u64),
            remark: format!(
                "of {total}; node {} was restarted and caught up within {catch_up_time}",
                self.failover.killed_node
            ),
            is_ok: count == total,
        })
    }

    /// The report as one JSON object.
    pub(super) fn json(&self) -> Json {
        let [granted, refused, outage] = self.measurements.latencies();
        let ms = |time: Duration| time.as_millis() as u64;
        json!({
            "units": self.units,
            "buyers": self.buyers,
            "seed": self.seed,
            "sold": self.sold(),
            "oversold": self.findings.oversold,
            "undersold": self.undersold(),
            "units_of_bots": self.units_of_bots,
            "people_rejected": self.funnel.people_rejected,
            "funnel": self.funnel.json(),
            "contradicted": self.findings.contradiction_count,
            "answers": self.findings.answers,
            "refusals_checked": self.findings.refusals,
            "reserve_per_s": self.measurements.granted_per_s().round(),
            "refuse_per_s": self.measurements.refused_per_s().round(),
            "reserve_p50_ms": granted.quantile_ms(0.5),
            "reserve_p99_ms": granted.quantile_ms(0.99),
            "reserve_p999_ms": granted.quantile_ms(0.999),
            "reserve_max_ms": granted.quantile_ms(1.0),
            "refuse_p50_ms": refused.quantile_ms(0.5),
            "refuse_p99_ms": refused.quantile_ms(0.99),
            "refuse_p999_ms": refused.quantile_ms(0.999),
            "refuse_max_ms": refused.quantile_ms(1.0),
            "outage_calls": outage.count(),
            "outage_max_ms": outage.quantile_ms(1.0),
            "nodes": self.caught_up_replicas.total,
            "rto_ms": self.failover.time_to_first_answer.map(ms),
            "reserved_again_ms": self.failover.time_to_first_reservation.map(ms),
            "led_before": self.failover.killed_node,
            "led_after": self.failover.new_leader,
            "caught_up_ms": ms(self.failover.catch_up_time),
            "replicas_complete": self.caught_up_replicas.count,
            "unanswered": self.measurements.counts.unanswered,
            "took_ms": self.duration.as_millis() as u64,
            "contradictions": self.findings.contradictions.iter().map(ToString::to_string).collect::<Vec<_>>(),
            "ok": self.is_ok(),
        })
    }

    /// The report as text.
    pub(super) fn text(&self) -> String {
        let mut page = String::new();
        let units = grouped(self.units);
        let buyers = grouped(self.buyers);
        let seconds = self.duration.as_secs_f64();
        let mut put =
            |line: String| writeln!(page, "{line}").expect("writing to a string does not fail");
        put(format!(
            "\n  A drop of {units} units, {buyers} carts, seed {}, {seconds:.1} s",
            self.seed
        ));
        put(format!("  {}", "─".repeat(RULE_WIDTH)));
        self.funnel.lines().into_iter().for_each(&mut put);
        put(format!("  {}", "─".repeat(RULE_WIDTH)));
        for AuditLine { name, value, remark, is_ok } in self.audit() {
            let mark = if is_ok { "✓" } else { "✗" };
            let start = format!("  {mark} {name:<21}{value:>12}  ");
            put(wrap_after(&start, &remark, REMARK_COLUMN).trim_end().to_owned());
        }
        put(format!("  {}", "─".repeat(RULE_WIDTH)));
        let head = ["per second", "p50 ms", "p99 ms", "p99.9 ms", "max ms"];
        put(format!("  {:<15}{}", "", head.map(|name| format!("{name:>11}")).concat()));
        let rates = [
            ("yes", Some(self.measurements.granted_per_s())),
            ("no", Some(self.measurements.refused_per_s())),
            ("in the outage", None),
        ];
        for ((name, rate), histogram) in rates.into_iter().zip(self.measurements.latencies()) {
            let rate = rate.map_or(format!("{} calls", grouped(histogram.count())), |rate| {
                grouped(rate as u64)
            });
            let column =
                |ms: Option<f64>| ms.map_or(format!("{:>11}", "–"), |ms| format!("{ms:>11.2}"));
            let columns =
                QUANTILES.map(|quantile| column(histogram.quantile_ms(quantile))).concat();
            put(format!("  {name:<15}{rate:>11}{columns}"));
        }
        for contradiction in &self.findings.contradictions {
            put(format!("\n{}", wrap_after("  ✗ ", &contradiction.to_string(), 4)));
        }
        page
    }
}

/// The latency columns of the report. The last one is the maximum.
const QUANTILES: [f64; 4] = [0.5, 0.99, 0.999, 1.0];

/// The column in which the remarks of the audit start.
const REMARK_COLUMN: usize = 39;

/// Width of a horizontal rule, in columns.
const RULE_WIDTH: usize = 70;

fn ms_of(time: Duration) -> String {
    format!("{} ms", grouped(time.as_millis() as u64))
}
