//! `sluice-bench soak`: runs many sales in a row on one node, and shows whether its memory, disk
//! use, latency and restart time grow from sale to sale.
//!
//! Each product opens, sells one unit to each of its buyers, closes, and is retired. After each
//! stage of the run, the node is killed and started again. Every answer is checked.

use std::ops::Range;
use std::path::Path;
use std::time::{Duration, Instant, SystemTime, UNIX_EPOCH};

use clap::Args;
use indicatif::ProgressBar;
use serde::Serialize;
use sluice_client::{Client, ProductTerms, Reserve, ReserveOutcome, RetireOutcome};
use tokio::task::JoinSet;

use crate::args::ServerBenchArgs;
use crate::error::BenchError;
use crate::machine::Machine;
use crate::server::sluice::{SluiceServer, create_data_folder};

/// The number of tasks that buy at the same time.
const CALLERS: u64 = 8;
/// The number of reservations in one call.
const CALL_ITEMS: u64 = 1000;
/// The time from the creation of a product to its opening.
const OPENS_AFTER: Duration = Duration::from_millis(50);
const MIB: u64 = 1 << 20;

/// Run many sales in a row
#[derive(Debug, Args)]
pub struct SoakArgs {
    /// Measure and restart this many times
    #[arg(long, default_value_t = 10)]
    stages: u64,
    /// Sell this many products in each stage
    #[arg(long, default_value_t = 10, value_parser = clap::value_parser!(u64).range(1..))]
    products: u64,
    /// Sell this many units of each product
    #[arg(long, default_value_t = 1_000_000, value_parser = clap::value_parser!(u64).range(1..))]
    units: u64,
    /// Remember outcomes for this long, and make the grace period after an outage as long
    #[arg(long, value_name = "TIME", default_value = "5s")]
    retention: String,
    /// Keep one process for the whole run, so that a leak of memory would show
    #[arg(long)]
    no_restarts: bool,
    #[command(flatten)]
    server: ServerBenchArgs,
}

#[derive(Debug, Serialize)]
struct SoakReport {
    machine: Machine,
    settings: Vec<String>,
    stages: Vec<SoakStage>,
}

/// The figures of one stage. Memory and disk use are the highest values after any of its sales.
#[derive(Debug, Default, Serialize)]
struct SoakStage {
    /// The units that were sold since the start of the run.
    sold: u64,
    sold_per_second: f64,
    memory_bytes: u64,
    disk_bytes: u64,
    /// Latencies of the calls that reserve units.
    p50_ms: f64,
    p99_ms: f64,
    /// The time from the start of the process after a kill until it serves.
    restart_seconds: Option<f64>,
}

impl SoakArgs {
    /// Runs all stages and prints the report.
    ///
    /// # Errors
    /// If the server cannot be started or reached, or an answer is wrong.
    pub fn run(self) -> Result<(), BenchError> {
        let bench = &self.server.bench;
        // A slow restart is an outage. The ledger frees no record during the grace period after it,
        // so this period must be shortened like the retention time.
        let times = ["--outcome-retention", &self.retention, "--outage-grace", &self.retention];
        let flags = times.into_iter().chain(["--stream-retention-bytes", "256MiB"]);
        let settings: Vec<_> =
            flags.map(str::to_owned).chain(self.server.settings.iter().cloned()).collect();
        let folder = create_data_folder(&bench.folder)?;
        let data = folder.path().join("data");
        let runtime = tokio::runtime::Builder::new_current_thread().enable_all().build();
        let runtime = runtime.map_err(BenchError::io("starting the runtime"))?;
        let progress = ProgressBar::new(self.stages * self.products * self.units);
        let mut server = SluiceServer::start_on(&data, &settings)?;
        let mut stages = Vec::new();
        for number in 0..self.stages {
            let mut stage = runtime.block_on(self.run_stage(number, &server, &data, &progress))?;
            if !self.no_restarts {
                server.kill();
                let began = Instant::now();
                server = SluiceServer::start_on(&data, &settings)?;
                stage.restart_seconds = Some(began.elapsed().as_secs_f64());
            }
            if progress.is_hidden() {
                eprintln!("stage {} of {}: {} sold", number + 1, self.stages, stage.sold);
            }
            stages.push(stage);
        }
        progress.finish_and_clear();
        bench.print_report(
            &SoakReport { machine: Machine::here(&bench.folder), settings, stages },
            format_report,
        );
        Ok(())
    }

    async fn run_stage(
        &self,
        number: u64,
        server: &SluiceServer,
        data: &Path,
        progress: &ProgressBar,
    ) -> Result<SoakStage, BenchError> {
        let client =
            Client::builder().deadline(Duration::from_secs(60)).connect(&server.url()).await?;
        let (mut stage, mut latencies, began) = (SoakStage::default(), Vec::new(), Instant::now());
        let last_product = (number + 1) * self.products;
        for product in number * self.products + 1..=last_product {
            latencies.extend(self.run_sale(&client, product).await?);
            stage.memory_bytes =
                stage.memory_bytes.max(server.process().resident_bytes().unwrap_or(0));
            stage.disk_bytes = stage.disk_bytes.max(disk_bytes(data));
            progress.inc(self.units);
        }
        stage.sold_per_second = (self.products * self.units) as f64 / began.elapsed().as_secs_f64();
        for product in 1..=last_product {
            stage.sold += client.product(product).await?.map_or(0, |product| product.sold);
        }
        ensure(stage.sold == last_product * self.units, stage.sold)?;
        latencies.sort_unstable();
        [stage.p50_ms, stage.p99_ms] =
            [50, 99].map(|percent| latencies[latencies.len() * percent / 100].as_secs_f64() * 1e3);
        Ok(stage)
    }

    /// Runs one sale from its creation to its retirement. Returns the latencies of its calls.
    async fn run_sale(&self, client: &Client, product: u64) -> Result<Vec<Duration>, BenchError> {
        let opens =
            (SystemTime::now() + OPENS_AFTER).duration_since(UNIX_EPOCH).unwrap_or_default();
        let terms = ProductTerms {
            opens_ms: opens.as_millis() as u64,
            per_user_limit: 1,
            ..ProductTerms::default()
        };
        // At the end, the first buyer tries to buy again. One unit stays free, so that the per-user
        // limit is the only possible reason to refuse this request.
        let stock = self.units + 1;
        let created = client.put_product(product, stock, terms).await?;
        ensure(created.is_done(), created)?;
        while client.product(product).await?.is_some_and(|now| now.at.time_ms < terms.opens_ms) {
            tokio::time::sleep(OPENS_AFTER / 5).await;
        }
        // The first user of a caller. Each caller has its own range of users.
        let user = |caller| product * self.units + caller * self.units / CALLERS;
        let callers: JoinSet<_> = (0..CALLERS)
            .map(|caller| buy(client.clone(), product, user(caller)..user(caller + 1)))
            .collect();
        let latencies: Result<Vec<_>, _> = callers.join_all().await.into_iter().collect();
        let latencies = latencies?.concat();
        let again = client.reserve(product, user(0), 1).await?;
        ensure(matches!(again, ReserveOutcome::LimitReached { .. }), again)?;
        let closed = client
            .put_product(
                product,
                stock,
                ProductTerms { closes_ms: again.at().time_ms + 1, ..terms },
            )
            .await?;
        ensure(closed.is_done(), closed)?;
        let retired = client.retire(product).await?;
        ensure(matches!(retired, RetireOutcome::Retired { .. }), retired)?;
        Ok(latencies)
    }
}

/// Reserves and confirms one unit for each user. Returns the latencies of the reserve calls.
async fn buy(client: Client, product: u64, users: Range<u64>) -> Result<Vec<Duration>, BenchError> {
    let mut latencies = Vec::new();
    for first in users.clone().step_by(CALL_ITEMS as usize) {
        let orders: Vec<_> = (first..users.end.min(first + CALL_ITEMS))
            .map(|user| Reserve::new(product, user, 1))
            .collect();
        let began = Instant::now();
        let outcomes = client.reserve_many(&orders).await;
        latencies.push(began.elapsed());
        for outcome in outcomes {
            let outcome = outcome?;
            ensure(outcome.is_reserved(), outcome)?;
        }
        let ids: Vec<_> = orders.iter().map(Reserve::reservation_id).collect();
        for outcome in client.confirm_many(&ids).await {
            let outcome = outcome?;
            ensure(outcome.is_confirmed(), outcome)?;
        }
    }
    Ok(latencies)
}

fn ensure(is_expected: bool, answer: impl std::fmt::Debug) -> Result<(), BenchError> {
    if is_expected {
        Ok(())
    } else {
        Err(BenchError::Protocol(format!("wrong answer: {answer:?}")))
    }
}

/// The size of all files in a folder. Files that the server deletes during the scan do not count.
fn disk_bytes(path: &Path) -> u64 {
    match std::fs::read_dir(path) {
        Ok(entries) => entries.flatten().map(|entry| disk_bytes(&entry.path())).sum(),
        Err(_) => path.metadata().map_or(0, |metadata| metadata.len()),
    }
}

fn format_report(report: &SoakReport) -> String {
    let mut text = report.machine.summary();
    text += "\n       sold    sold/s  memory MiB  disk MiB  p50 ms  p99 ms  restart s";
    for stage in &report.stages {
        let SoakStage { sold, sold_per_second: rate, p50_ms, p99_ms, .. } = stage;
        let (memory, disk) = (stage.memory_bytes / MIB, stage.disk_bytes / MIB);
        let restart = stage.restart_seconds.map_or("–".to_owned(), |time| format!("{time:.2}"));
        text += &format!(
            "\n{sold:11}{rate:10.0}{memory:12}{disk:10}{p50_ms:8.1}{p99_ms:8.1}{restart:>11}"
        );
    }
    text
}
