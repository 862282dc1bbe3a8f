//! `sluice-bench door rush`: the way that the manual teaches, from the buyer through a door and a
//! shop to a row in PostgreSQL, with the CPU time of each process.
//!
//! Puzzles are trivial, and a cache serves the files and the public state.
//!
//! - `page`: a visitor, who uses the `connections`
//! - `throttle`: makes the door slow; `report`: the figures

mod connections;
mod page;
mod report;
mod throttle;

use std::cell::{Cell, RefCell};
use std::collections::BTreeMap;
use std::net::Ipv4Addr;
use std::path::{Path, PathBuf};
use std::process::Command;
use std::rc::Rc;
use std::time::Duration;

use clap::{Args, value_parser};
use indicatif::ProgressBar;
use sluice_launcher::free_address;
use sluice_testkit::{PostgresServer, psql};
use tempfile::TempDir;
use tokio::task::{JoinSet, LocalSet};
use tokio::time::{Instant, sleep, sleep_until};

use self::connections::DoorConnections;
use self::page::{PublicState, RushCrowd, visit};
use self::report::{DoorRushReport, RushPhase, RushReading};
use self::throttle::ProcessThrottle;
use super::http::DoorIdentity;
use crate::args::BenchArgs;
use crate::error::BenchError;
use crate::machine::Machine;
use crate::process::ProcessStats;
use crate::runtime::runtime;
use crate::server::prepared::{DROP, PreparedHosts};
use crate::server::sluice::binary;
use crate::shops::{ShopProgram, install};

const CONNECTIONS: usize = 500;
const CACHE_TIME: Duration = Duration::from_secs(1);
const STEP: Duration = Duration::from_millis(100);

/// No phase may take longer.
const PHASE_TIME_MAX: Duration = Duration::from_secs(900);

/// The arguments of `sluice-bench door rush`.
#[derive(Debug, Args)]
pub struct DoorRushArgs {
    /// Send this many buyers
    #[arg(long, default_value_t = 100_000, value_parser = value_parser!(u32).range(1..=1_000_000))]
    buyers: u32,
    /// Sell this many units, one to a buyer
    #[arg(long, default_value_t = 10_000, value_parser = value_parser!(u32).range(1..))]
    units: u32,
    /// Let the buyers arrive evenly within this many seconds
    #[arg(long, value_name = "SECONDS", default_value_t = 20, value_parser = value_parser!(u32).range(1..=600))]
    arriving: u32,
    /// Let the room admit this many buyers a second, in waves of 5 seconds
    #[arg(long, default_value_t = 2000, value_parser = value_parser!(u32).range(1..=100_000))]
    rate: u32,
    /// Overload the door: from the start of the drop, let it run only for this part of the time
    #[arg(long, value_name = "PERCENT", value_parser = value_parser!(u32).range(1..100))]
    door_time: Option<u32>,
    /// Start all services from this binary, instead of the one beside this program
    #[arg(long, value_name = "PROGRAM")]
    sluice: Option<PathBuf>,
    /// Use the shop that `bench/shops/install FOLDER` has left, instead of installing it
    #[arg(long, value_name = "FOLDER")]
    installed: Option<PathBuf>,
    #[command(flatten)]
    bench: BenchArgs,
}

/// The programs of a rush, in the order in which they end.
struct RushSite {
    shop: ShopProgram,
    hosts: PreparedHosts,
    postgres: PostgresServer,
    nodes: Vec<(&'static str, ProcessStats)>,
    /// The last reading of each process of PostgreSQL, because some end.
    postgres_seconds: BTreeMap<u32, f64>,
}

/// A rush that has begun.
struct RunningRush {
    site: RushSite,
    crowd: Rc<RushCrowd>,
    visitors: JoinSet<std::io::Result<()>>,
    began: Instant,
    bar: ProgressBar,
}

impl DoorRushArgs {
    pub(super) fn run(self) -> Result<(), BenchError> {
        if self.units > self.buyers {
            return Err(BenchError::Usage("send at least as many buyers as there are units"));
        }
        let temporary = TempDir::new().map_err(BenchError::io("creating a folder"))?;
        let installed = match &self.installed {
            Some(folder) => folder,
            None => install(temporary.path())?,
        };
        let site = self.start_site(installed)?;
        let report = LocalSet::new().block_on(&runtime()?, self.measure(site))?;
        self.bench.print_report(&report, DoorRushReport::to_text);
        Ok(())
    }

    fn start_site(&self, installed: &Path) -> Result<RushSite, BenchError> {
        let binary = self.sluice.clone().map_or_else(binary, Ok)?;
        let postgres = PostgresServer::start();
        let shop_address = free_address()?;
        let (upstream, database) = (format!("http://{shop_address}"), postgres.url());
        let flags = ["--upstream", &upstream, "--protect", "/checkout", "--postgres", &database];
        let mut hosts = PreparedHosts::start(&binary, &self.bench.folder, &flags)?;
        let (file, Self { units, rate, .. }) = (hosts.path("../drop.toml"), self);
        let text = format!(
            "drop = '{DROP}'\nlimit = 1\nuser_rate = '5/s'\nproducts.SHOE.stock = {units}\n\
             waiting_room = {{ rate = '{rate}/s', wave = '5s', turn = '10m' }}"
        );
        std::fs::write(&file, text).map_err(BenchError::io("writing the drop's file"))?;
        hosts.operate(&["apply", &file.to_string_lossy(), "--deadline=60s"])?;
        // The door's rule applies from half an hour before the start.
        hosts.operate(&["drop", "postpone", DROP, "--until", "+29m", "--yes"])?;
        let mut shop = Command::new(installed.join("rush-node"));
        shop.arg(hosts.urls("https://", 7380));
        shop.args(["certificates/ca.pem", "tokens/shop.token"].map(|name| hosts.path(name)));
        let mut shop = ShopProgram::start(shop.arg(shop_address.port().to_string()))?;
        shop.receive::<1>()?;
        hosts.start_services()?;
        let nodes = hosts.named_nodes()?;
        Ok(RushSite { shop, hosts, postgres, nodes, postgres_seconds: BTreeMap::new() })
    }

    async fn measure(&self, site: RushSite) -> Result<DoorRushReport, BenchError> {
        let mut rush = RunningRush::begin(site)?;
        rush.await_that(|it| it.crowd.state.borrow().has_countdown() && it.orders().is_some())
            .await?;
        let first = rush.reading();
        let (arrival, gap) =
            (Instant::now(), Duration::from_secs(self.arriving.into()) / self.buyers);
        for number in 0..self.buyers {
            let crowd = Rc::clone(&rush.crowd);
            rush.visitors.spawn_local(async move {
                sleep_until(arrival + gap * number).await;
                visit(&crowd, number).await
            });
        }
        rush.await_that(|it| it.crowd.placed.get() == self.buyers).await?;
        let placed = rush.reading();
        rush.site.hosts.operate(&["drop", "start", DROP, "--yes"])?;
        let door = rush.site.hosts.service_ids().find(|(name, _)| *name == "door");
        let throttle = door.zip(self.door_time).map(|((_, id), it)| ProcessThrottle::start(id, it));
        rush.await_that(|it| it.crowd.bought.get() >= self.units).await?;
        let sales_per_second = f64::from(self.units) / (rush.reading().seconds - placed.seconds);
        rush.await_that(|it| it.visitors.is_empty()).await?;
        drop(throttle);
        rush.await_that(|it| it.orders() >= Some(self.units)).await?;
        let last = rush.reading();
        rush.bar.finish_and_clear();
        if [rush.orders(), Some(rush.crowd.bought.get())] != [Some(self.units); 2] {
            return Err(BenchError::CheckFailed("more units are sold than there were"));
        }
        Ok(DoorRushReport {
            machine: Machine::here(&self.bench.folder),
            buyers: self.buyers,
            sold: self.units,
            tickets: rush.crowd.tickets.get(),
            sales_per_second,
            arriving: RushPhase::between(&first, &placed, self.buyers),
            selling: RushPhase::between(&placed, &last, self.buyers),
        })
    }
}

impl RunningRush {
    fn begin(site: RushSite) -> Result<Self, BenchError> {
        let (door, authority) = (site.hosts.door_address(), site.hosts.path("certificates/ca.pem"));
        let connect = |count| {
            DoorConnections::new(door, &authority, count).map_err(BenchError::io("preparing TLS"))
        };
        let crowd = Rc::new(RushCrowd {
            connections: connect(CONNECTIONS)?,
            state: RefCell::default(),
            placed: Cell::new(0),
            tickets: Cell::new(0),
            bought: Cell::new(0),
        });
        tokio::task::spawn_local(cache_state(connect(1)?, Rc::clone(&crowd)));
        let bar = ProgressBar::new_spinner();
        Ok(Self { site, crowd, visitors: JoinSet::new(), began: Instant::now(), bar })
    }

    async fn await_that(&mut self, is_done: impl Fn(&Self) -> bool) -> Result<(), BenchError> {
        let deadline = Instant::now() + PHASE_TIME_MAX;
        while !is_done(self) {
            if Instant::now() > deadline {
                return Err(BenchError::CheckFailed("the rush does not end"));
            }
            sleep(STEP).await;
            self.site.hosts.check_services()?;
            while let Some(visit) = self.visitors.try_join_next() {
                visit.expect("no visitor panics").map_err(BenchError::io("visiting the shop"))?;
            }
            let RushCrowd { placed, bought, .. } = &*self.crowd;
            self.bar.set_message(format!("{} places, {} sales", placed.get(), bought.get()));
        }
        Ok(())
    }

    /// The sold orders in PostgreSQL. `None` until the sink has created its table.
    fn orders(&self) -> Option<u32> {
        let query = "SELECT count(*) FROM sluice_orders WHERE state = 'sold'";
        psql(&self.site.postgres.url(), query).ok()?.parse().ok()
    }

    fn reading(&mut self) -> RushReading {
        let RushSite { shop, hosts, postgres, nodes, postgres_seconds } = &mut self.site;
        let used = |process: ProcessStats| process.cpu_seconds().unwrap_or(0.0);
        let ids = postgres.process_ids().into_iter();
        postgres_seconds.extend(ids.map(|id| (id, used(ProcessStats::new(id)))));
        let mut cpu_seconds = BTreeMap::from([("postgres", postgres_seconds.values().sum())]);
        let services = hosts.service_ids().map(|(name, id)| (name, ProcessStats::new(id)));
        for (name, process) in services.chain(nodes.clone()).chain([("shop", shop.process())]) {
            *cpu_seconds.entry(name).or_default() += used(process);
        }
        let requests = self.crowd.connections.requests.get();
        RushReading { seconds: self.began.elapsed().as_secs_f64(), requests, cpu_seconds }
    }
}

/// Keeps the last state while the door does not answer.
async fn cache_state(connection: DoorConnections, crowd: Rc<RushCrowd>) {
    let mut cache = DoorIdentity::new(Ipv4Addr::LOCALHOST);
    loop {
        if let Ok(answer) = connection.send(&mut cache, "GET /_sluice/state", "", "").await {
            crowd.state.replace(Rc::new(PublicState::read(&answer.json)));
        }
        sleep(CACHE_TIME).await;
    }
}
