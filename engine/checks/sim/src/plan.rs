//! The parameters of a run: the number of nodes, the duration, the load, and the expected
//! guarantees. They are computed from the seed and the mode.

use std::fmt;
use std::str::FromStr;

use sluice_core::ledger::settings::LedgerSettings;
use sluice_core::replica::OutageRules;
use sluice_protocol::ReservationId;

use crate::clock::START_MS;
use crate::random::SimRng;

/// The kind of a run.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum RunMode {
    /// A majority of the disks always keeps its data. All invariants must hold, and the cluster
    /// must recover after the faults.
    Liveness,
    /// More faults destroy the data of disks. In half of these runs, even a majority of the disks
    /// can lose synced data. Then only some of the invariants can hold.
    Safety,
    /// Few calls on few products, so that the checker can try all orders in which the calls may
    /// have been executed.
    Small,
    /// One of the other kinds, determined by the seed.
    Mixed,
}

impl FromStr for RunMode {
    type Err = String;

    fn from_str(text: &str) -> Result<Self, String> {
        match text {
            "liveness" => Ok(Self::Liveness),
            "safety" => Ok(Self::Safety),
            "small" => Ok(Self::Small),
            "mixed" => Ok(Self::Mixed),
            other => {
                Err(format!("unknown mode {other:?}: expected liveness, safety, small or mixed"))
            }
        }
    }
}

impl fmt::Display for RunMode {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(match self {
            Self::Liveness => "liveness",
            Self::Safety => "safety",
            Self::Small => "small",
            Self::Mixed => "mixed",
        })
    }
}

/// Which parts of a run are executed. The default is the complete run. The shrinker reduces the
/// scope to find the shortest run that still fails.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct RunScope {
    /// Only these fault steps are executed. `None` means all.
    pub steps: Option<Vec<usize>>,
    /// Only this many client jobs are started. `None` means all.
    pub jobs: Option<usize>,
    /// The membership is never changed.
    pub no_operator: bool,
    /// The checkers do not compare ledgers byte by byte. The replicas still compare their digests.
    pub no_digests: bool,
}

/// The parameters of one run.
#[derive(Clone, Debug)]
pub struct RunPlan {
    /// The seed from which everything is computed.
    pub seed: u64,
    /// The kind of the run. Never [`RunMode::Mixed`].
    pub mode: RunMode,
    /// The initial number of voters.
    pub voters: u64,
    /// The number of net threads per node. Each of them has one stripe of the gate.
    pub stripes: usize,
    /// A snapshot is created after this many bytes of log.
    pub snapshot_every_bytes: u64,
    /// The time during which faults and client jobs can start, in microseconds of virtual time.
    /// After it, all faults end, and the cluster must recover.
    pub span_us: u64,
    /// The number of client jobs, without those of `ticket_buyers`.
    pub jobs: usize,
    /// The number of buyers and bots with tickets. If it is 0, no drop needs a ticket of the
    /// shop's gateway.
    pub ticket_buyers: usize,
    /// The number of users who join a line. If it is 0, the run has no line.
    pub line_users: usize,
    /// Whether the shop uses texts, counts and lookups.
    pub uses_texts: bool,
    /// The number of jobs with large carts, returns and exchanges.
    pub checkout_jobs: usize,
    /// The number of jobs with imports, pools, connectors and raised limits.
    pub upkeep_jobs: usize,
    /// Whether most of the `jobs` buy in a drop with time slots, or in the one after it.
    pub has_slots: bool,
    /// If the cluster starts as a restored one, the last sequence that its restore has skipped.
    pub gap_end: Option<u64>,
    /// The number of clients.
    pub clients: usize,
    /// The number of products.
    pub products: u64,
    /// The number of fault steps.
    pub steps: usize,
    /// The ledger settings.
    pub settings: LedgerSettings,
    /// Whether the ledger can store so few records that it is full for most of the run. Then some
    /// client jobs cannot be completed.
    pub fills_up: bool,
    /// Whether a majority of the disks always keeps its synced data. If not, acknowledged outcomes
    /// can be lost.
    pub disks_are_reliable: bool,
    /// Whether the membership is changed during the run.
    pub changes_membership: bool,
    /// What the leader does after an outage.
    pub outage_rules: OutageRules,
    /// The parts of the run that are executed.
    pub scope: RunScope,
}

const SECOND_US: u64 = 1_000_000;

/// How long the ledger remembers outcomes in most runs: 8 days. This is longer than a clock jump,
/// which is at most one day.
const RETENTION_MS: u64 = 8 * 24 * 3600 * 1000;

/// The number of buyers with tickets in a run that has them, and the largest number of other jobs.
/// Together they create fewer than 4,096 records, because the model requires that a ban sweep ends
/// within one entry.
const TICKET_BUYERS: u64 = 300;
const JOBS_WITH_TICKETS_MAX: u64 = 500;

/// The number of users in a run with a line.
const LINE_USERS: usize = 120;

/// The number of jobs at the checkout in a run that has them. Each creates about four records.
const CHECKOUT_JOBS: usize = 150;

/// The number of jobs of the programs around the shop, in a run that has them.
const UPKEEP_JOBS: usize = 12;

/// The largest number of jobs in a run with slots. Calling a drop off needs a ban sweep too.
const JOBS_WITH_SLOTS_MAX: u64 = 1200;

/// The sequences that a restore skips. A hold from a list of orders needs 1,800.
const GAP_END: u64 = 2000;

impl RunPlan {
    /// Computes the parameters from the seed and the mode. `span_us` replaces the duration that the
    /// seed determines.
    pub fn new(seed: u64, mode: RunMode, span_us: Option<u64>, scope: RunScope) -> Self {
        let mut random = SimRng::new(seed).fork("plan", 0);
        let random_mode =
            [RunMode::Liveness, RunMode::Safety, RunMode::Small][random.weighted(&[60, 20, 20])];
        let mode = if mode == RunMode::Mixed { random_mode } else { mode };
        let small = mode == RunMode::Small;
        let voters = if small { 3 } else { [1, 3, 5][random.weighted(&[1, 14, 5])] };
        let fills_up = random.chance(1, 10) && !small;
        let forgets_ids = random.chance(1, 3) && !small;
        let random_span_us = if small {
            random.between(4, 12) * SECOND_US
        } else {
            random.between(60, 900) * SECOND_US
        };
        let span_us = span_us.unwrap_or(random_span_us);
        let seconds = span_us / SECOND_US;
        let jobs =
            if small { random.between(6, 16) } else { random.between(300, 600) + 2 * seconds };
        let (jobs, ticket_buyers) = draw_ticket_buyers(seed, small, jobs);
        let may_have_line = !small && !fills_up && ticket_buyers == 0;
        let has_line = may_have_line && SimRng::new(seed).fork("line", 0).chance(1, 3);
        let has_checkout = !small && SimRng::new(seed).fork("shop", 0).chance(1, 3);
        let (upkeep_jobs, gap_end) = draw_upkeep(seed, small, fills_up);
        let has_slots = !small && SimRng::new(seed).fork("drops", 7).chance(3, 4);
        Self {
            seed,
            mode,
            voters,
            stripes: random.between(1, 2) as usize,
            snapshot_every_bytes: random.log_uniform(4 << 10, 128 << 10),
            span_us,
            jobs: if has_slots { jobs.min(JOBS_WITH_SLOTS_MAX) } else { jobs } as usize,
            ticket_buyers: ticket_buyers as usize,
            line_users: if has_line { LINE_USERS } else { 0 },
            uses_texts: !small && SimRng::new(seed).fork("texts", 0).chance(1, 3),
            checkout_jobs: if has_checkout { CHECKOUT_JOBS } else { 0 },
            upkeep_jobs,
            has_slots,
            gap_end,
            clients: if small { 3 } else { random.between(3, 16) as usize },
            products: if small { random.between(1, 2) } else { random.between(2, 6) },
            steps: if small {
                random.between(1, 4)
            } else {
                4 + random.between(seconds / 20, seconds / 8)
            } as usize,
            settings: LedgerSettings {
                records_max: if fills_up { 400 } else { 1_000_000 },
                retention_ms: if forgets_ids {
                    random.log_uniform(10_000, 200_000)
                } else {
                    RETENTION_MS
                },
            },
            fills_up,
            disks_are_reliable: mode != RunMode::Safety || random.chance(1, 2),
            changes_membership: !small && random.chance(2, 3),
            outage_rules: draw_outage_rules(&mut random, small),
            scope,
        }
    }

    /// The product that most buyers with tickets request.
    pub fn main_product(&self) -> u64 {
        self.products.min(2)
    }

    /// Creates an id at this virtual time. If the ledger forgets ids during the run, the id
    /// contains its creation time. Without this time, the ledger would treat a forgotten id as new,
    /// and a client that repeats a request would change the stock twice.
    pub fn new_id(&self, random: &mut SimRng, now_us: u64) -> ReservationId {
        let unique = u128::from(random.next_u64() | 1);
        if self.settings.retention_ms < RETENTION_MS {
            ReservationId::with_time(START_MS + now_us / 1000, unique)
        } else {
            ReservationId(unique)
        }
    }

    /// A separate random generator for one purpose.
    pub fn random(&self, name: &str, number: u64) -> SimRng {
        SimRng::new(self.seed).fork(name, number)
    }
}

/// Returns the number of ordinary jobs that remain, and that of the buyers with tickets.
fn draw_ticket_buyers(seed: u64, is_small: bool, jobs: u64) -> (u64, u64) {
    match (SimRng::new(seed).fork("sales", 0).chance(1, 3), is_small) {
        (false, _) => (jobs, 0),
        (true, false) => (jobs.min(JOBS_WITH_TICKETS_MAX), TICKET_BUYERS),
        (true, true) => (jobs / 2, jobs / 2),
    }
}

/// Small runs have no grace period. Their checker searches for a valid order of the calls, and it
/// cannot know when a grace period starts.
fn draw_outage_rules(random: &mut SimRng, is_small: bool) -> OutageRules {
    OutageRules {
        grace_ms: if is_small { 0 } else { *random.pick(&[0, 5_000, 60_000]) },
        sync_wait_ms: *random.pick(&[0, 3_000, 30_000]),
        jump_ms_max: u64::MAX,
    }
}

/// Returns the number of jobs of the programs around the shop, and the end of the gap if the
/// cluster is a restored one. A full ledger is not, because its clients may give up before the
/// pause ends.
fn draw_upkeep(seed: u64, is_small: bool, fills_up: bool) -> (usize, Option<u64>) {
    let mut random = SimRng::new(seed).fork("upkeep", 0);
    if is_small || !random.chance(1, 3) {
        return (0, None);
    }
    (UPKEEP_JOBS, (random.chance(1, 3) && !fills_up).then_some(GAP_END))
}
