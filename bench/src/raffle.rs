//! `sluice-bench raffle`: what waiting carts cost on three nodes, and how fast their offers come.
//!
//! Each round fills one new cluster with holds, and another with as many entries that have the same
//! texts. The second cluster then draws its full list while another drop sells. At last this other
//! drop takes as many holds as the first cluster did.

use std::path::{Path, PathBuf};
use std::thread;
use std::time::{Duration, Instant, SystemTime, UNIX_EPOCH};

use clap::{Args, value_parser};
use serde::Serialize;
use sluice_client::drop_calls::DropCalls;
use sluice_client::shop::{HoldResult, RefusalReason, Settlement};
use sluice_client::{Cart, Client, Shop};
use sluice_protocol::drops::{DropCalendar, DropChange, ListTerms, NEVER};
use sluice_protocol::limits::LIST_CARTS_MAX;

use crate::args::ServerBenchArgs;
use crate::connection::connect;
use crate::driver::{LoadDriver, LoadPlan, RequestPacing, drive};
use crate::error::BenchError;
use crate::line::http::keep_alive::KeepAliveConnection;
use crate::machine::Machine;
use crate::measure::{Measurement, median};
use crate::protocol::ProtocolAdapter;
use crate::protocol::sluice::{CARTS_MAX, SluiceAdapter};
use crate::runtime::runtime;
use crate::server::cluster::{SluiceCluster, measure_with_one_leader};
use crate::server::sluice::binary;
use crate::workload::{HOLD, PLENTY, Workload, WorkloadKind};

/// A closed loop that runs again and again, until it has its number of carts.
const RUSH: LoadPlan = LoadPlan {
    pacing: RequestPacing::Closed,
    connections: 16,
    frame: 128,
    pipeline: 2,
    warm_up: Duration::ZERO,
    measure: Duration::from_millis(20),
};

/// The time between setting the start and the draw. The other drop warms up meanwhile.
const DRAW_LEAD: Duration = Duration::from_secs(1);
/// A node measures its ledger twice a second.
const METRICS_AGE_MAX: Duration = Duration::from_millis(700);
const DAY: Duration = Duration::from_hours(24);
const POLL_INTERVAL: Duration = Duration::from_millis(20);
const STEP_TIMEOUT: Duration = Duration::from_secs(120);

/// Measure a raffle
#[derive(Debug, Args)]
pub struct RaffleArgs {
    /// Let this many carts enter
    #[arg(long, default_value_t = 1_000_000)]
    #[arg(value_parser = value_parser!(u32).range(1..=i64::from(LIST_CARTS_MAX)))]
    carts: u32,
    /// Offer this many units
    #[arg(long, default_value_t = 10_000, value_parser = value_parser!(u64).range(1..))]
    units: u64,
    /// Put this many carts into a frame
    #[arg(long, default_value_t = RUSH.frame)]
    #[arg(value_parser = value_parser!(u32).range(1..=i64::from(CARTS_MAX)))]
    frame: u32,
    /// Send this many holds a second to another drop during the draw
    #[arg(long, default_value_t = 5_000, value_parser = value_parser!(u32).range(1..))]
    rate: u32,
    /// Measure their latency for this many seconds from the draw on
    #[arg(long, default_value_t = 5, value_parser = value_parser!(u64).range(1..=3600))]
    seconds: u64,
    /// Measure this many times; the report shows the median and each round
    #[arg(long, default_value_t = 3, value_parser = value_parser!(u32).range(1..))]
    rounds: u32,
    /// Also measure the holds of this other build of `sluice`
    #[arg(long, value_name = "FILE")]
    baseline: Option<PathBuf>,
    #[command(flatten)]
    server: ServerBenchArgs,
}

#[derive(Debug, Serialize)]
struct RaffleReport {
    machine: Machine,
    carts: u32,
    units: u64,
    rounds: Vec<RaffleRound>,
}

#[derive(Debug, Serialize)]
struct RaffleRound {
    holds: CartCosts,
    baseline_holds: Option<CartCosts>,
    entries: CartCosts,
    /// From the draw until each unit is offered.
    offers_seconds: f64,
    other_drop: Measurement,
    holds_beside_list: CartCosts,
}

/// The bytes are the leader's growth for each cart.
#[derive(Clone, Copy, Debug, Serialize)]
struct CartCosts {
    per_second: f64,
    ledger_bytes: f64,
    resident_bytes: f64,
}

impl RaffleArgs {
    /// Runs all rounds and prints the report.
    ///
    /// # Errors
    /// If the nodes cannot be started, or a cart gets an answer that it must not get.
    pub fn run(self) -> Result<(), BenchError> {
        if self.units > self.carts.into() {
            return Err(BenchError::Usage("--units must not exceed --carts"));
        }
        let own = binary()?;
        let mut rounds = Vec::new();
        for round in 1..=self.rounds {
            eprintln!("round {round} of {}: holds", self.rounds);
            let holds_of = |binary| self.on_new_cluster(binary, |it| it.rush(&mut it.open_drop()?));
            let baseline_holds = self.baseline.as_deref().map(holds_of).transpose()?;
            let holds = holds_of(&own)?;
            eprintln!("round {round} of {}: entries and their draw", self.rounds);
            rounds.push(self.on_new_cluster(&own, |it| it.hold_raffle(holds, baseline_holds))?);
        }
        let bench = &self.server.bench;
        let machine = Machine::here(&bench.folder);
        let report = RaffleReport { machine, carts: self.carts, units: self.units, rounds };
        bench.print_report(&report, RaffleReport::to_text);
        Ok(())
    }

    fn on_new_cluster<T>(
        &self,
        binary: &Path,
        measure: impl Fn(RaffleSite<'_>) -> Result<T, BenchError>,
    ) -> Result<T, BenchError> {
        let ServerBenchArgs { bench, settings } = &self.server;
        measure_with_one_leader(
            || SluiceCluster::start_binary(binary, &bench.folder, 3, settings),
            |cluster, leader| measure(RaffleSite { args: self, cluster, leader }),
        )
    }
}

struct RaffleSite<'a> {
    args: &'a RaffleArgs,
    cluster: &'a SluiceCluster,
    leader: u64,
}

impl RaffleSite<'_> {
    fn hold_raffle(
        &self,
        holds: CartCosts,
        baseline_holds: Option<CartCosts>,
    ) -> Result<RaffleRound, BenchError> {
        let RaffleArgs { carts, units, rate, seconds, .. } = *self.args;
        let mut buyers = self.open_drop()?;
        let mut entrants = SluiceAdapter::of_waiting_carts();
        let sku = entrants.workload().sku();
        let runtime = runtime()?;
        let url = self.cluster.url();
        let client = runtime.block_on(Client::connect(&url))?.with_deadline(STEP_TIMEOUT);
        let put =
            runtime.block_on(client.put_product(&sku, PLENTY, entrants.workload().terms()))?;
        require(put.is_done(), "the product was refused")?;
        let (name, mut change) = entrants.planned_drop(units);
        change.terms.added.list = ListTerms {
            size: carts,
            answer_ms: HOLD.as_millis() as u32,
            opens_lead_ms: 2 * DAY.as_millis() as u64,
            ..ListTerms::default()
        };
        let calls = DropCalls { client: &client, name };
        let revision = runtime.block_on(schedule(calls, 0, &mut change, DAY))?;
        let entries = self.rush(&mut entrants)?;
        runtime.block_on(check_full_list(&client, &sku, &buyers.workload().sku()))?;

        let draw = Instant::now() + DRAW_LEAD;
        runtime.block_on(schedule(calls, revision, &mut change, DRAW_LEAD))?;
        let address = self.cluster.address(self.leader);
        let plan = LoadPlan {
            pacing: RequestPacing::Open { per_second: rate.into() },
            warm_up: draw.saturating_duration_since(Instant::now()),
            measure: Duration::from_secs(seconds),
            ..RUSH
        };
        let (offers_seconds, other_drop) = thread::scope(|scope| {
            let load = scope.spawn(|| drive(&mut buyers, address, &plan, None, &mut |_| {}));
            let offers = runtime.block_on(await_offers(calls, units, draw));
            (offers, load.join().expect("the load generator does not panic"))
        });
        Ok(RaffleRound {
            holds,
            baseline_holds,
            entries,
            offers_seconds: offers_seconds?,
            other_drop: other_drop?,
            holds_beside_list: self.rush(&mut buyers)?,
        })
    }

    /// Opens a drop without a list, and returns its buyers.
    fn open_drop(&self) -> Result<SluiceAdapter, BenchError> {
        let mut buyers = SluiceAdapter::new(Workload::new(WorkloadKind::DropCarts));
        buyers.prepare(&mut connect(self.cluster.address(self.leader))?)?;
        Ok(buyers)
    }

    /// Sends carts as fast as possible, until the cluster has accepted `--carts`.
    fn rush(&self, adapter: &mut SluiceAdapter) -> Result<CartCosts, BenchError> {
        let plan = LoadPlan { frame: self.args.frame, ..RUSH };
        let mut driver = LoadDriver::open(adapter, self.cluster.address(self.leader), &plan)?;
        let (ledger_before, resident_before) = self.memory_bytes()?;
        let earlier = adapter.response_counts();
        let began = Instant::now();
        let carts = loop {
            driver.run(adapter, None, &mut |_| {})?;
            let counts = adapter.response_counts().since(earlier);
            require(counts.other == 0, "a cart has timed out or failed: try a lower --frame")?;
            if counts.accepted >= self.args.carts.into() {
                break counts.accepted as f64;
            }
            let is_hopeful = counts.refused < self.args.carts.max(100_000).into();
            require(is_hopeful, "the carts are refused: raise the memory limit, or lower --carts")?;
            require(began.elapsed() < STEP_TIMEOUT, "the carts need too long: lower --carts")?;
        };
        let per_second = carts / began.elapsed().as_secs_f64();
        thread::sleep(METRICS_AGE_MAX);
        let (ledger, resident) = self.memory_bytes()?;
        Ok(CartCosts {
            per_second,
            ledger_bytes: (ledger - ledger_before) / carts,
            resident_bytes: (resident - resident_before) / carts,
        })
    }

    /// The size of the leader's ledger, and that of its process.
    fn memory_bytes(&self) -> Result<(f64, f64), BenchError> {
        let missing = || BenchError::CheckFailed("the leader does not report its memory");
        let address = self.cluster.ops_address(self.leader).ok_or_else(missing)?;
        let metrics = KeepAliveConnection::new(address).get("/metrics")?;
        let read = |name| metrics.lines().find_map(|line| line.strip_prefix(name)?.parse().ok());
        read("sluice_ledger_memory_bytes ")
            .zip(read("sluice_memory_resident_bytes "))
            .ok_or_else(missing)
    }
}

impl RaffleReport {
    fn to_text(&self) -> String {
        let row = |name: &str, digits: usize, figure: fn(&RaffleRound) -> f64| {
            let values: Vec<_> = self.rounds.iter().map(figure).collect();
            let each: Vec<_> = values.iter().map(|value| format!("{value:.digits$}")).collect();
            format!("{name:<44}{:>9.digits$}  ({})", median(&values), each.join(", "))
        };
        let mut lines = vec![
            self.machine.summary(),
            format!("{} carts for {} units on three nodes", self.carts, self.units),
            "The full list has refused a cart, and another drop has sold one.".to_owned(),
            row("holds a second", 0, |it| it.holds.per_second),
            row("entries a second", 0, |it| it.entries.per_second),
            row("entries / holds", 2, |it| it.entries.per_second / it.holds.per_second),
            row("bytes of a hold in the ledger", 0, |it| it.holds.ledger_bytes),
            row("bytes of an entry in the ledger", 0, |it| it.entries.ledger_bytes),
            row("bytes of a hold in the process", 0, |it| it.holds.resident_bytes),
            row("bytes of an entry in the process", 0, |it| it.entries.resident_bytes),
            row("seconds from the draw to the last offer", 2, |it| it.offers_seconds),
            row("another drop meanwhile: p99 in ms", 1, |it| it.other_drop.latency.p99_us / 1e3),
            row("  its slowest hold in ms", 1, |it| it.other_drop.latency.max_us / 1e3),
            row("  its carts without a hold", 0, |it| {
                let Measurement { answers, unsent, unanswered, .. } = it.other_drop;
                (answers.refused + answers.busy + answers.other + unsent + unanswered) as f64
            }),
            row("holds beside the list / holds", 2, |it| {
                it.holds_beside_list.per_second / it.holds.per_second
            }),
        ];
        if self.rounds[0].baseline_holds.is_some() {
            lines.push(row("holds / holds of the baseline", 2, |it| {
                it.holds.per_second / it.baseline_holds.expect("each round has it").per_second
            }));
        }
        lines.join("\n")
    }
}

/// Lets the drop start after this time. Returns its new revision.
async fn schedule(
    calls: DropCalls<'_>,
    revision: u64,
    change: &mut DropChange,
    lead: Duration,
) -> Result<u64, BenchError> {
    let start = (SystemTime::now() + lead).duration_since(UNIX_EPOCH).unwrap_or_default();
    change.terms.calendar = DropCalendar::once(start.as_millis() as u64, NEVER);
    let refused = |refusal| BenchError::Protocol(format!("the raffle was refused: {refusal:?}"));
    calls.change(revision, change).await?.map_err(refused)
}

async fn check_full_list(client: &Client, sku: &str, other_sku: &str) -> Result<(), BenchError> {
    let shop = Shop::new(client.clone());
    let entry = shop.hold(Cart::new("late", "late").item(sku, 1).wait(true)).await?;
    let is_full = matches!(entry, HoldResult::Refused(it) if it.reason == RefusalReason::ListFull);
    require(is_full, "the full list has not answered list_full")?;
    let cart = Cart::new("other", "other").item(other_sku, 1);
    let HoldResult::Held { reference, .. } = shop.hold(cart).await? else {
        return Err(BenchError::CheckFailed("the full list has stopped a hold"));
    };
    let is_sold = matches!(shop.settle(reference, "payment").await?, Settlement::Sold { .. });
    require(is_sold, "the full list has stopped a payment")
}

/// Returns the seconds since the draw.
async fn await_offers(calls: DropCalls<'_>, units: u64, draw: Instant) -> Result<f64, BenchError> {
    loop {
        let lists = calls.lists().await?;
        let offers = lists.first().and_then(|list| list.draw.view()).map_or(0, |view| view.issued);
        require(offers <= units, "there are more offers than units")?;
        if offers == units {
            return Ok(draw.elapsed().as_secs_f64());
        }
        require(draw.elapsed() < STEP_TIMEOUT, "some units were not offered")?;
        tokio::time::sleep(POLL_INTERVAL).await;
    }
}

fn require(is_met: bool, failure: &'static str) -> Result<(), BenchError> {
    is_met.then_some(()).ok_or(BenchError::CheckFailed(failure))
}
