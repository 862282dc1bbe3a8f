//! `sluice-bench failover`: how long buyers are interrupted when the leader is killed, and whether
//! any answer was wrong.
//!
//! The benchmark starts a cluster of processes and puts a steady load on it through the client
//! crate. Each round kills the leader with SIGKILL. Two times are measured from the kill. The first
//! ends when the cluster grants a reservation that a buyer requested after the kill ([`buyers`]).
//! The second ends when a surviving node grants a reservation on a connection that was already open
//! before the kill ([`probe`]). So the second measurement leaves out the time that the client needs
//! to find the new leader.
//!
//! Then the killed node restarts, and catches up at a reduced load. The next round starts under the
//! full load after a random pause. At the end, all recorded answers are compared with the state of
//! the servers. Deliberately not here: power failures and network partitions, which other tests
//! cover.

pub mod buyers;
pub mod probe;

use std::time::{Duration, Instant};

use clap::Args;
use hdrhistogram::Histogram;
use indicatif::{ProgressBar, ProgressStyle};
use serde::Serialize;

use self::buyers::{AuditSummary, Buyers};
use self::probe::Probe;
use crate::args::ServerBenchArgs;
use crate::error::BenchError;
use crate::machine::Machine;
use crate::server::cluster::SluiceCluster;

/// Maximum time until the surviving nodes grant a reservation.
const FAILOVER_TIMEOUT: Duration = Duration::from_secs(30);

/// Minimum of the random pause between rounds. It is longer than the time in which a restarted node
/// does not vote.
const PAUSE_MIN: Duration = Duration::from_millis(500);
/// Maximum of this pause.
const PAUSE_MAX: Duration = Duration::from_millis(1500);

/// Measure how long a leader failure interrupts sales
#[derive(Debug, Args)]
pub struct FailoverArgs {
    /// Kill this many leaders
    #[arg(long, default_value_t = 50, value_parser = clap::value_parser!(u32).range(1..=100_000))]
    kills: u32,
    /// Start a cluster of this many nodes
    #[arg(long, default_value_t = 3, value_parser = clap::value_parser!(u8).range(3..=9))]
    nodes: u8,
    /// Send this many carts a second, even if the servers are slow
    #[arg(long, default_value_t = 20_000.0)]
    rate: f64,
    /// Seed for the random pauses between kills
    #[arg(long, default_value_t = 1)]
    seed: u64,
    #[command(flatten)]
    server: ServerBenchArgs,
}

/// The result of one kill.
#[derive(Clone, Copy, Debug, Serialize)]
struct FailoverRound {
    /// Id of the killed leader.
    killed: u64,
    /// Id of the leader that was elected after the kill.
    follows: u64,
    /// Milliseconds from the kill until a buyer is granted a new reservation.
    buyer_ms: f64,
    /// Milliseconds from the kill until a reservation is granted on an open connection.
    server_ms: f64,
    /// Milliseconds from the restart of the killed node until it follows the new leader.
    restart_ms: f64,
    /// Milliseconds from then until it has caught up.
    caught_up_ms: f64,
}

/// Percentiles of a distribution of times, in milliseconds.
#[derive(Clone, Copy, Debug, Serialize)]
struct TimeDistribution {
    p50_ms: f64,
    p90_ms: f64,
    p99_ms: f64,
    max_ms: f64,
}

#[derive(Debug, Serialize)]
struct FailoverReport<'a> {
    machine: Machine,
    settings: &'a [String],
    nodes: u8,
    rate: f64,
    seed: u64,
    kills: usize,
    buyer: TimeDistribution,
    server: TimeDistribution,
    audit: AuditSummary,
    rounds: Vec<FailoverRound>,
}

impl FailoverArgs {
    /// Runs all rounds and prints the report.
    ///
    /// # Errors
    /// If a node cannot be started, if no reservation succeeds after a kill, or if an answer was
    /// wrong.
    pub fn run(self) -> Result<(), BenchError> {
        let ServerBenchArgs { bench, settings } = &self.server;
        let mut cluster = SluiceCluster::start(&bench.folder, usize::from(self.nodes), settings)?;
        let buyers = Buyers::start(&cluster.url(), self.rate)?;
        let style = ProgressStyle::with_template("{msg} {wide_bar} {pos}/{len}")
            .expect("the template is valid");
        let bar = ProgressBar::new(self.kills.into()).with_style(style);
        let (mut rounds, mut rng) = (Vec::new(), fastrand::Rng::with_seed(self.seed));
        for _ in 0..self.kills {
            std::thread::sleep(random_pause(&mut rng));
            let round = kill_leader(&mut cluster, &buyers)?;
            bar.set_message(format!("{:.0} ms", round.buyer_ms));
            bar.inc(1);
            rounds.push(round);
        }
        bar.finish_and_clear();
        let audit = buyers.finish()?;
        let report = FailoverReport {
            machine: Machine::here(&bench.folder),
            settings,
            nodes: self.nodes,
            rate: self.rate,
            seed: self.seed,
            kills: rounds.len(),
            buyer: TimeDistribution::of(rounds.iter().map(|round| round.buyer_ms)),
            server: TimeDistribution::of(rounds.iter().map(|round| round.server_ms)),
            audit,
            rounds,
        };
        bench.print_report(&report, format_report);
        match report.audit.contradicted {
            0 => Ok(()),
            answers => Err(BenchError::WrongAnswers { answers }),
        }
    }
}

fn kill_leader(cluster: &mut SluiceCluster, buyers: &Buyers) -> Result<FailoverRound, BenchError> {
    let killed = cluster.leader()?;
    let surviving_addresses =
        cluster.ids().filter(|id| *id != killed).map(|id| cluster.address(id)).collect();
    let probe = Probe::open(cluster.address(killed), surviving_addresses)?;
    let kill_started_at = Instant::now();
    cluster.kill(killed)?;
    let killed_at = Instant::now();
    let probe_thread = probe.hold_until_granted(kill_started_at + FAILOVER_TIMEOUT);
    let buyer_granted_at = buyers
        .wait_for_reservation(killed_at, FAILOVER_TIMEOUT)
        .ok_or(BenchError::NoReservationGranted(FAILOVER_TIMEOUT))?;
    let probe_granted_at = probe_thread
        .join()
        .expect("the probe's thread does not panic")?
        .ok_or(BenchError::NoReservationGranted(FAILOVER_TIMEOUT))?;
    let follows = cluster.leader()?;
    buyers.set_rate_reduced(true);
    let restarted_at = Instant::now();
    cluster.restart(killed)?;
    let restart_ms = ms(restarted_at.elapsed());
    let caught_up_ms = ms(cluster.wait_until_caught_up(killed)?);
    buyers.set_rate_reduced(false);
    let ms_since_kill = |time: Instant| ms(time.duration_since(kill_started_at));
    let (buyer_ms, server_ms) = (ms_since_kill(buyer_granted_at), ms_since_kill(probe_granted_at));
    Ok(FailoverRound { killed, follows, buyer_ms, server_ms, restart_ms, caught_up_ms })
}

fn ms(time: Duration) -> f64 {
    time.as_secs_f64() * 1e3
}

fn random_pause(rng: &mut fastrand::Rng) -> Duration {
    PAUSE_MIN + (PAUSE_MAX - PAUSE_MIN).mul_f64(rng.f64())
}

impl TimeDistribution {
    fn of(times_ms: impl Iterator<Item = f64>) -> Self {
        let mut histogram = Histogram::<u64>::new(3).expect("3 significant digits are allowed");
        times_ms.for_each(|ms| {
            histogram.record((ms * 1e3) as u64).expect("the histogram resizes itself");
        });
        let value_ms = |quantile| histogram.value_at_quantile(quantile) as f64 / 1e3;
        Self {
            p50_ms: value_ms(0.5),
            p90_ms: value_ms(0.9),
            p99_ms: value_ms(0.99),
            max_ms: value_ms(1.0),
        }
    }
}

/// The report as text.
fn format_report(report: &FailoverReport<'_>) -> String {
    let FailoverReport { audit, .. } = report;
    let line = |name: &str, times: TimeDistribution| {
        let TimeDistribution { p50_ms, p90_ms, p99_ms, max_ms } = times;
        format!("  {name:<44}{p50_ms:>8.0}{p90_ms:>8.0}{p99_ms:>8.0}{max_ms:>8.0}\n")
    };
    format!(
        "{}\n{} kills of the leader, {} nodes, {} carts a second requested through the client crate\n\
         \x20 {:<44}{:>8}{:>8}{:>8}{:>8}\n{}{}\
         \x20 {} answers for {} ids compared with the state of the servers: {} were wrong; \
         {} calls had no effect, {} were skipped\n{}",
        report.machine.summary(),
        report.kills,
        report.nodes,
        report.rate,
        "ms from SIGKILL to the first new reservation",
        "p50",
        "p90",
        "p99",
        "max",
        line("for a buyer, through the client crate", report.buyer),
        line("on a connection that stayed open", report.server),
        audit.answers,
        audit.ids,
        audit.contradicted,
        audit.nothing_done,
        audit.unsent,
        audit.contradictions.iter().map(|line| format!("  ✗ {line}\n")).collect::<String>(),
    )
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_99th_percentile_of_fifty_times_is_the_maximum() {
        let times = TimeDistribution::of((1..=50).map(f64::from));
        let near = |a: f64, b: f64| (a - b).abs() / b < 0.002;
        assert!(near(times.p50_ms, 25.0) && near(times.p90_ms, 45.0), "{times:?}");
        assert!(near(times.p99_ms, 50.0) && near(times.max_ms, 50.0), "{times:?}");
    }
}
