//! Three real processes are killed at random under load: one, two or all of them at a time. Then
//! every answer that they gave is checked on each node, and the run is checked in the same way as a
//! run of the simulator.
//!
//! `single_node` does the same with a single node. Here another node takes over, and the answers of
//! one node must be true on all nodes. Each run uses a new seed; SLUICE_TEST_SEED repeats the
//! random choices of a run, but not its timing. SLUICE_KILL_CYCLES sets the number of kills. A new
//! cluster is started after [`KILLS_PER_CLUSTER`] kills, so a run of an hour needs no more disk
//! space than a run of a minute.

use std::collections::BTreeSet;
use std::env;
use std::time::Instant;

use sluice_audit::InitialTerms;
use sluice_testkit::harness::{
    ClusterHarness, RandomCallers, SeededRng, random_answers, run, seed,
};

use crate::evidence::start_checked;

/// Number of kills, if SLUICE_KILL_CYCLES is not set.
const CYCLES: u64 = 15;

/// How many nodes the kills hit, in turn. With random numbers, a short run would often lack a kill
/// of all nodes.
const VICTIMS: [usize; 7] = [1, 2, 1, 1, 3, 1, 1];

/// Kills of one cluster. After these a new cluster is started.
const KILLS_PER_CLUSTER: u64 = 50;

/// Kills during one sale. Each sale ends with an audit.
const KILLS_PER_SALE: u64 = 5;

/// Maximum number of answers between two kills.
const ANSWERS_MAX: u64 = 3_000;

/// Maximum number of answers before a dead node is restarted.
const ANSWERS_DEAD_MAX: u64 = 1_500;

/// The smallest allowed interval between snapshots. So kills happen during snapshots, and a node
/// that was dead for a while needs a snapshot to catch up.
const FLAGS: [&str; 2] = ["--snapshot-every-bytes", "1MiB"];

/// The node that the others joined.
const FIRST_NODE: u64 = 1;

/// The products on sale: stock, limit, hold time.
const PRODUCTS: [InitialTerms; 3] = [
    InitialTerms { stock: 400, per_user_limit: 4, hold_ms: 300 },
    InitialTerms { stock: 60, per_user_limit: 0, hold_ms: 200 },
    InitialTerms { stock: 1_000_000, per_user_limit: 0, hold_ms: 600_000 },
];

/// Counts over the whole run.
#[derive(Debug, Default)]
struct KillCounts {
    cycles: u64,
    /// Kills after which two nodes were dead, and kills after which all three were.
    two_dead: u64,
    all_dead: u64,
    /// Kills that included the leader.
    leaders: u64,
    /// Answers and refusals that the audits have checked.
    answers: usize,
    refusals: usize,
    /// Comparisons of snapshots that two nodes had at the same index.
    compared: usize,
}

impl KillCounts {
    /// Chance and timing decide this, so a run goes on until it is true.
    fn has_each_situation(&self) -> bool {
        self.two_dead > 0 && self.all_dead > 0 && self.leaders > CYCLES / 3 && self.compared > 0
    }
}

#[test]
fn answers_before_kills_are_true_on_every_node_after_them() {
    let cycles = env::var("SLUICE_KILL_CYCLES").map_or(CYCLES, |cycles| cycles.parse().unwrap());
    let rng = SeededRng::new(seed());
    let (mut counts, started) = (KillCounts::default(), Instant::now());
    while counts.cycles < cycles || cycles >= CYCLES && !counts.has_each_situation() {
        assert!(counts.cycles < cycles + 5 * CYCLES, "a situation does not occur: {counts:?}");
        let more = match cycles.saturating_sub(counts.cycles) {
            0 => CYCLES,
            left => left.min(KILLS_PER_CLUSTER),
        };
        run(kill_one_cluster(rng.next(), more, &mut counts));
        eprintln!("{} s: {counts:?}", started.elapsed().as_secs());
    }
    assert!(counts.refusals > 0, "no refusal was checked");
}

async fn kill_one_cluster(seed: u64, cycles: u64, counts: &mut KillCounts) {
    let mut killer = Killer { harness: start_checked(seed, &FLAGS).await, dead: BTreeSet::new() };
    // Only the first node has the beginning of the log, and a later snapshot would delete it. The
    // harness can read a log only while its node is stopped, so the node is killed once now, and
    // the harness reads these entries.
    killer.harness.kill(FIRST_NODE);
    killer.harness.restart(FIRST_NODE).await;
    let mut audit_logs = Vec::new();
    let mut done = 0;
    while done < cycles {
        let load = killer.harness.start_sale(&PRODUCTS).await;
        let in_this_sale = KILLS_PER_SALE.min(cycles - done);
        for _ in 0..in_this_sale {
            let answers =
                load.callers.wait_for_answers(random_answers(&killer.harness.rng, ANSWERS_MAX));
            killer.harness.wait("answers while a majority is alive", answers).await;
            killer.kill(counts).await;
            killer.restart_some(&load.callers).await;
        }
        done += in_this_sale;
        let audit_log = match killer.harness.rng.below(2) {
            0 => killer.harness.wait("all calls to be answered", load.finish()).await,
            _ => killer.harness.abort_callers(load).await,
        };
        let findings = killer.harness.audit(&audit_log).await;
        counts.answers += findings.answers;
        counts.refusals += findings.refusals;
        audit_logs.push(audit_log);
    }
    killer.restart_all();
    let mut harness = killer.harness;
    harness.audit_on_every_node(&audit_logs).await;
    harness.assert_carts_were_checked();
    counts.compared += harness.stop_and_compare().await;
}

/// Kills nodes at random and restarts them.
struct Killer {
    harness: ClusterHarness,
    dead: BTreeSet<u64>,
}

impl Killer {
    /// Kills one, two, or all living nodes. Most kills include the leader.
    async fn kill(&mut self, counts: &mut KillCounts) {
        let leader = self.harness.cluster.current_leader().await;
        let mut living: Vec<u64> =
            self.harness.cluster.ids().filter(|id| !self.dead.contains(id)).collect();
        let prefers_leader = self.harness.rng.below(100) < 60;
        living.sort_by_key(|id| (prefers_leader && leader != Some(*id), self.harness.rng.next()));
        living.truncate(VICTIMS[counts.cycles as usize % VICTIMS.len()]);
        for id in &living {
            self.harness.kill(*id);
        }
        counts.cycles += 1;
        counts.leaders += u64::from(leader.is_some_and(|leader| living.contains(&leader)));
        self.dead.extend(living);
        counts.two_dead += u64::from(self.dead.len() == 2);
        counts.all_dead += u64::from(self.dead.len() == 3);
    }

    /// Restarts nodes. While more than one is dead, there is no majority, so a node is restarted at
    /// once. The last one is restarted now, after some answers, or in a later cycle.
    async fn restart_some(&mut self, callers: &RandomCallers) {
        while self.dead.len() > 1 {
            self.restart_one();
        }
        match self.harness.rng.below(3) {
            0 => {}
            1 => {
                let answers =
                    callers.wait_for_answers(random_answers(&self.harness.rng, ANSWERS_DEAD_MAX));
                self.harness.wait("answers of two nodes", answers).await;
                self.restart_all();
            }
            _ => self.restart_all(),
        }
    }

    fn restart_one(&mut self) {
        let nth = self.harness.rng.below(self.dead.len().max(1) as u64) as usize;
        if let Some(id) = self.dead.iter().copied().nth(nth) {
            self.dead.remove(&id);
            self.harness.start_without_waiting(id);
        }
    }

    fn restart_all(&mut self) {
        while !self.dead.is_empty() {
            self.restart_one();
        }
    }
}
