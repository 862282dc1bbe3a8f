//! `sluice-bench line http`: a sale with a line on a real server. All users use its HTTP port.
//!
//! The users join in stages. After each stage they only poll, and the poll rate grows with their
//! number. The metrics of the server show how much of this load reaches the engine. Then the sale
//! opens, and runs until all units are sold.
//!
//! - `keep_alive`: one HTTP connection; `browsers`: the users who share it
//! - `shop`: the server, and the requests of its operator
//!
//! Deliberately not here: a beacon, tiers and a CDN.

mod browsers;
pub(crate) mod keep_alive;
mod shop;

use std::time::{Duration, Instant};

use clap::Args;
use indicatif::ProgressBar;
use serde::Serialize;

use self::browsers::BrowserGroup;
use self::shop::LineShop;
use super::behaviour::PurchaseCounts;
use super::checks::LineChecks;
use super::{check_stock_is_short, mebibytes, percent, spinner};
use crate::args::ServerBenchArgs;
use crate::error::BenchError;
use crate::machine::Machine;

/// The share of the users who have joined after each stage, in percent.
const STAGE_PERCENTS: [u64; 4] = [1, 10, 50, 100];

/// The largest share of the tickets whose reservation may fail for lack of stock, in percent.
const TURNED_AWAY_PERCENT_MAX: f64 = 0.1;

/// The limit for the requests that reach the engine while the users wait, for each second.
const REQUESTS_PER_SECOND_MAX: f64 = 10.0;

/// The limit for the log entries of one second while the users wait.
const ENTRIES_PER_SECOND_MAX: f64 = 3.0;

/// Run a sale with a waiting room through HTTP
#[derive(Debug, Args)]
pub struct LineHttpArgs {
    /// Let this many users join before the start
    #[arg(long, default_value_t = 200_000)]
    users: u32,
    /// Sell this many units
    #[arg(long, default_value_t = 1000)]
    units: u32,
    /// Share this many HTTP connections between the users
    #[arg(long, default_value_t = 64, value_parser = clap::value_parser!(u32).range(1..=1000))]
    connections: u32,
    /// Poll this many times a second when all users have joined
    #[arg(long, default_value_t = 2000, value_parser = clap::value_parser!(u32).range(1..))]
    polls: u32,
    /// Poll for this many milliseconds after each stage of joins
    #[arg(long, default_value_t = 5000, value_parser = clap::value_parser!(u32).range(1..=60_000))]
    stage_ms: u32,
    /// Let a wave last this many milliseconds; tickets and holds last twice as long
    #[arg(long, default_value_t = 3000, value_parser = clap::value_parser!(u32).range(500..=60_000))]
    wave_ms: u32,
    #[command(flatten)]
    server: ServerBenchArgs,
}

/// The load of the server in one period.
#[derive(Debug, Serialize)]
struct LineLoad {
    /// The users who have joined.
    users: u64,
    seconds: f64,
    /// The polls that the HTTP port has answered.
    polls: u64,
    /// The requests that have reached the engine.
    engine_requests: u64,
    log_entries: u64,
    /// The memory of the server at the end of the period.
    resident_bytes: u64,
}

#[derive(Debug, Serialize)]
struct LineHttpReport<'a> {
    machine: Machine,
    settings: &'a [String],
    users: u32,
    units: u64,
    /// The time of all joins together.
    join_seconds: f64,
    /// The load after each stage of joins.
    waiting: Vec<LineLoad>,
    /// The load from the start until the last unit is sold.
    selling: LineLoad,
    /// The sold units, as the server has counted them.
    sold: u64,
    #[serde(flatten)]
    counts: PurchaseCounts,
    checks: LineChecks,
}

impl LineHttpArgs {
    pub(super) fn run(self) -> Result<(), BenchError> {
        check_stock_is_short(self.users, self.units)?;
        let bar = spinner();
        let shop = LineShop::create(&self.server, self.units, self.wave_ms)?;
        let group = |index| BrowserGroup::new(shop.http_address(), index, self.connections);
        let mut groups: Vec<_> = (0..self.connections).map(group).collect();
        let (waiting, join_seconds) = self.gather(&shop, &mut groups, &bar)?;
        shop.open()?;
        let wave = Duration::from_millis(self.wave_ms.into());
        let interval = self.poll_interval(100).min(wave / 5);
        let selling = measure_load(&shop, &mut groups, |group| group.shop(interval, wave, &bar))?;
        bar.finish_and_clear();
        let counts = groups.iter().map(|group| group.counts);
        let mut report = LineHttpReport {
            machine: Machine::here(&self.server.bench.folder),
            settings: &self.server.settings,
            users: self.users,
            units: self.units.into(),
            join_seconds,
            waiting,
            selling,
            sold: shop.sold_units()?,
            counts: counts.fold(PurchaseCounts::default(), PurchaseCounts::plus),
            checks: LineChecks::default(),
        };
        report.checks = report.check();
        self.server.bench.print_report(&report, LineHttpReport::text);
        report.checks.result()
    }

    /// Runs the stages before the start. Returns their loads, and the seconds of all joins.
    fn gather(
        &self,
        shop: &LineShop,
        groups: &mut [BrowserGroup],
        bar: &ProgressBar,
    ) -> Result<(Vec<LineLoad>, f64), BenchError> {
        let (mut loads, mut join_seconds) = (Vec::new(), 0.0);
        for stage_percent in STAGE_PERCENTS {
            let users = u64::from(self.users) * stage_percent / 100;
            join_seconds += measure_load(shop, groups, |group| group.join(users, bar))?.seconds;
            bar.set_message(format!("{users} users poll"));
            let (start, interval) = (Instant::now(), self.poll_interval(stage_percent));
            let end = start + Duration::from_millis(self.stage_ms.into());
            loads.push(measure_load(shop, groups, |group| group.wait(start, end, interval))?);
        }
        Ok((loads, join_seconds))
    }

    /// The time between two polls on one connection, when this share of the users has joined.
    fn poll_interval(&self, stage_percent: u64) -> Duration {
        Duration::from_secs(100) * self.connections / self.polls / stage_percent as u32
    }
}

/// Runs `work` for each group on its own thread, and measures the load of the server meanwhile.
fn measure_load(
    shop: &LineShop,
    groups: &mut [BrowserGroup],
    work: impl Fn(&mut BrowserGroup) -> Result<(), BenchError> + Sync,
) -> Result<LineLoad, BenchError> {
    let began = Instant::now();
    let before = shop.counters()?;
    std::thread::scope(|scope| {
        let threads: Vec<_> = groups.iter_mut().map(|group| scope.spawn(|| work(group))).collect();
        threads.into_iter().try_for_each(|thread| thread.join().expect("a group does not panic"))
    })?;
    let after = shop.counters()?;
    Ok(LineLoad {
        users: groups.iter().map(BrowserGroup::users).sum(),
        seconds: began.elapsed().as_secs_f64(),
        polls: groups.iter_mut().map(|group| std::mem::take(&mut group.polls)).sum(),
        engine_requests: after.requests - before.requests,
        log_entries: after.log_entries - before.log_entries,
        resident_bytes: after.resident_bytes,
    })
}

impl LineHttpReport<'_> {
    fn check(&self) -> LineChecks {
        let (mut checks, counts) = (LineChecks::default(), self.counts);
        checks.add("no unit is unsold", self.sold >= self.units);
        checks.add(
            "no unit is oversold, and the buyers have bought exactly the sold units",
            self.sold <= self.units && counts.purchases == self.sold,
        );
        checks.add(
            "at most 0.1 % of the admitted users are turned away for lack of stock",
            percent(counts.turned_away, counts.tickets) <= TURNED_AWAY_PERCENT_MAX,
        );
        // The additional second covers the work that is due at the edges of a period.
        let is_within = |count: fn(&LineLoad) -> u64, per_second: f64| {
            self.waiting.iter().all(|load| count(load) as f64 <= per_second * (load.seconds + 1.0))
        };
        checks.add(
            "while users wait, the engine gets at most 10 requests a second",
            is_within(|load| load.engine_requests, REQUESTS_PER_SECOND_MAX),
        );
        checks.add(
            "while users wait, the log gets at most 3 entries a second",
            is_within(|load| load.log_entries, ENTRIES_PER_SECOND_MAX),
        );
        checks
    }

    fn text(&self) -> String {
        let Self { users, units, sold, join_seconds, .. } = self;
        let waiting: String = self.waiting.iter().map(|load| load.row("waiting")).collect();
        format!(
            "{}\n\n{users} users have joined in {join_seconds:.1} s\n\n\
             period      users   polls/s   engine requests/s   log entries/s   memory MiB\n\
             {waiting}{}\n{sold} of {units} units were sold in {:.1} s\n{}\n{}",
            self.machine.summary(),
            self.selling.row("selling"),
            self.selling.seconds,
            self.counts.text(),
            self.checks.text(),
        )
    }
}

impl LineLoad {
    fn row(&self, period: &str) -> String {
        let [polls, requests, entries] = [self.polls, self.engine_requests, self.log_entries]
            .map(|count| count as f64 / self.seconds);
        let (users, memory) = (self.users, mebibytes(self.resident_bytes));
        format!("{period} {users:9} {polls:9.0} {requests:19.1} {entries:15.1} {memory:12.1}\n")
    }
}
