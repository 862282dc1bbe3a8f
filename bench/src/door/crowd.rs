//! A whole sale behind two doors, while scripts send most of the requests.
//!
//! The puzzles are easy, because the run would otherwise measure its own processor. So the script
//! that solves them pays nothing for its places.

use std::process::Command;
use std::sync::atomic::Ordering::Relaxed;
use std::sync::mpsc;
use std::thread::{self, sleep};
use std::time::{Duration, Instant};

use clap::{Args, ValueEnum};
use indicatif::ProgressBar;
use serde::Serialize;
use sluice_door::LoginClaims;

use super::http::DoorConnection;
use super::scripts::FLOOD_KINDS;
use super::shop::BenchShop;
use super::site::{BenchDoor, DoorSite, SALE};
use super::visitors::{CrowdProgress, LineMember, PAUSE, wait_in_line};
use crate::args::BenchArgs;
use crate::error::BenchError;
use crate::machine::Machine;
use crate::server::sluice::{binary, create_data_folder};

const LOGIN_SECRET: &str = "a secret that only this measurement uses";

/// The threads that share the members of the line.
const LINE_THREADS: usize = 32;

/// The doors pass this share of the shop's rate, in percent, because a request can be late.
const RATE_PERCENT: u32 = 90;

const RUN_TIMEOUT: Duration = Duration::from_secs(1800);

/// The arguments of `sluice-bench door`.
#[derive(Debug, Args)]
pub struct DoorCrowdArgs {
    /// Send this many honest visitors
    #[arg(long, default_value_t = 100_000, value_parser = clap::value_parser!(u32).range(1..=500_000))]
    visitors: u32,
    /// Sell this many units
    #[arg(long, default_value_t = 1000, value_parser = clap::value_parser!(u32).range(1..))]
    units: u32,
    /// Assume that the shop manages this many requests a second
    #[arg(long, default_value_t = 200, value_parser = clap::value_parser!(u32).range(20..=100_000))]
    shop_rate: u32,
    /// Give the script that solves puzzles this many addresses and accounts
    #[arg(long, default_value_t = 1000, value_parser = clap::value_parser!(u32).range(1..=60_000))]
    identities: u32,
    /// Give called visitors this many seconds to come
    #[arg(long, default_value_t = 10, value_parser = clap::value_parser!(u32).range(1..=60))]
    wave: u32,
    /// Run these cases
    #[arg(long, value_enum, value_delimiter = ',', default_values_t = CrowdCase::value_variants().to_vec())]
    cases: Vec<CrowdCase>,
    #[command(flatten)]
    bench: BenchArgs,
}

#[derive(Clone, Copy, Debug, Serialize, ValueEnum)]
#[serde(rename_all = "kebab-case")]
enum CrowdCase {
    /// Each visitor logs in before joining. The script joins three times with each account
    Logins,
    /// Nobody logs in before the checkout. The script joins once from each address
    Anonymous,
    /// The same, but the script joins 50 times from each address
    ManyPlaces,
}

#[derive(Debug, Serialize)]
struct DoorCrowdReport {
    machine: Machine,
    visitors: u32,
    units: u32,
    shop_rate: u32,
    cases: Vec<CrowdCaseReport>,
}

#[derive(Debug, Serialize)]
struct CrowdCaseReport {
    case: CrowdCase,
    seconds: f64,
    honest_requests: u64,
    script_requests: u64,
    script_requests_at_shop: u64,
    shop_peak_per_second: usize,
    sold: u64,
    sold_to_scripts: u64,
    honest_missed: u64,
    honest_refused: u64,
    honest_joins_repeated: u64,
    /// The memory of one door when a tenth of the members have joined, and when all have.
    door_resident_bytes: [u64; 2],
}

impl DoorCrowdArgs {
    /// Runs each case, and prints the report.
    ///
    /// # Errors
    /// A program has failed, or units have stayed unsold.
    pub fn run(self) -> Result<(), BenchError> {
        if self.units > self.visitors {
            return Err(BenchError::Usage("send at least as many visitors as there are units"));
        }
        let cases = self.cases.iter().map(|case| self.run_case(*case)).collect::<Result<_, _>>()?;
        let Self { visitors, units, shop_rate, .. } = self;
        let machine = Machine::here(&self.bench.folder);
        let report = DoorCrowdReport { machine, visitors, units, shop_rate, cases };
        self.bench.print_report(&report, DoorCrowdReport::to_text);
        Ok(())
    }

    fn run_case(&self, case: CrowdCase) -> Result<CrowdCaseReport, BenchError> {
        // A buyer sends two requests, and some of the rate is left for the public pages.
        let line =
            format!("--rate {}/s --wave {}s --ticket-time 1m", self.shop_rate / 3, self.wave);
        let site = DoorSite::start(&self.bench.folder, self.units, &line)?;
        let shop = BenchShop::start(&site.server.url())?;
        let doors = self.start_doors(case, &site, &shop)?;
        let members = self.members(case);
        let progress = &CrowdProgress::default();
        let began = Instant::now();
        let door_resident_bytes = thread::scope(|scope| {
            let door = |nth: usize| doors[nth % doors.len()].address;
            let (buyers, admitted) = mpsc::channel::<LineMember>();
            let mut threads = Vec::new();
            for (nth, kind) in FLOOD_KINDS.into_iter().enumerate() {
                threads.push(scope.spawn(move || kind.flood(door(nth), progress)));
            }
            for nth in 0..LINE_THREADS {
                let own = members.iter().skip(nth).step_by(LINE_THREADS).cloned().collect();
                let buyers = buyers.clone();
                threads.push(scope.spawn(move || wait_in_line(own, door(nth), progress, &buyers)));
            }
            drop(buyers);
            threads.push(scope.spawn(move || {
                let buy = |(nth, it): (usize, LineMember)| {
                    scope.spawn(move || it.buy(door(nth), progress))
                };
                let purchases: Vec<_> = admitted.into_iter().enumerate().map(buy).collect();
                purchases.into_iter().try_for_each(|it| it.join().expect("no buyer panics"))
            }));
            let has_stopped = || threads.iter().any(thread::ScopedJoinHandle::is_finished);
            let conducted = conduct(&site, &doors[0], members.len() as u64, progress, has_stopped);
            progress.end();
            threads.into_iter().try_for_each(|it| it.join().expect("no thread panics"))?;
            conducted
        })?;
        let log = shop.log();
        Ok(CrowdCaseReport {
            case,
            seconds: began.elapsed().as_secs_f64(),
            honest_requests: progress.honest_requests.load(Relaxed),
            script_requests: progress.script_requests.load(Relaxed),
            script_requests_at_shop: log.script_requests,
            shop_peak_per_second: log.peak_per_second(),
            sold: log.sold,
            sold_to_scripts: log.sold_to_scripts,
            honest_missed: progress.missed.load(Relaxed),
            honest_refused: progress.refused.load(Relaxed),
            honest_joins_repeated: progress.repeated_joins.load(Relaxed),
            door_resident_bytes,
        })
    }

    fn start_doors(
        &self,
        case: CrowdCase,
        site: &DoorSite,
        shop: &BenchShop,
    ) -> Result<[BenchDoor; 2], BenchError> {
        let folder = create_data_folder(&self.bench.folder)?;
        let secret = folder.path().join("login.secret");
        std::fs::write(&secret, LOGIN_SECRET)
            .map_err(BenchError::io("writing the login secret"))?;
        let secret = secret.to_string_lossy();
        let rate = format!("{}/s", self.shop_rate * RATE_PERCENT / 100);
        let mut flags = vec!["--work", "4", "--shop-rate", &rate];
        if matches!(case, CrowdCase::Logins) {
            flags.extend(["--login-secret-file", &secret, "--login-page", "/login"]);
        }
        let start = || site.door(Command::new(binary()?), shop.address, &flags);
        Ok([start()?, start()?])
    }

    fn members(&self, case: CrowdCase) -> Vec<LineMember> {
        let (has_logins, places) = match case {
            CrowdCase::Logins => (true, 3),
            CrowdCase::Anonymous => (false, 1),
            CrowdCase::ManyPlaces => (false, 50),
        };
        let of_script = (0..self.identities * places).map(|nth| nth % self.identities);
        let mut members: Vec<_> = (0..self.visitors).map(LineMember::honest).collect();
        members.extend(of_script.map(|nth| LineMember::of_script(nth, has_logins)));
        for member in members.iter_mut().filter(|_| has_logins) {
            let account = member.account.clone().unwrap_or_default();
            let claims = LoginClaims { account, tier: 0, expires_seconds: u32::MAX.into() };
            member
                .identity
                .cookies
                .push(format!("sluice_login={}", claims.sign(SALE, LOGIN_SECRET)));
        }
        fastrand::Rng::with_seed(1).shuffle(&mut members);
        members
    }
}

/// Opens the sale when all have joined, and is the cache of the public state. Returns the memory of
/// the door.
fn conduct(
    site: &DoorSite,
    door: &BenchDoor,
    members: u64,
    progress: &CrowdProgress,
    has_stopped: impl Fn() -> bool,
) -> Result<[u64; 2], BenchError> {
    let bar = ProgressBar::new_spinner();
    let began = Instant::now();
    let pause = |status: String| {
        bar.set_message(status);
        sleep(PAUSE);
        let has_failed = has_stopped() && !progress.is_sold_out.load(Relaxed);
        match has_failed || began.elapsed() > RUN_TIMEOUT {
            true => Err(BenchError::CheckFailed("the units have not sold out")),
            false => Ok(()),
        }
    };
    let mut resident_bytes = [0; 2];
    for (bytes, goal) in resident_bytes.iter_mut().zip([members / 10, members]) {
        while progress.joined.load(Relaxed) < goal {
            pause(format!("{} of {members} have joined", progress.joined.load(Relaxed)))?;
        }
        *bytes = door.process().resident_bytes().unwrap_or(0);
    }
    site.run(&format!("sale open {SALE}"))?;
    // Each door must know the draw before it can tell a position.
    sleep(Duration::from_secs(1));
    let mut connection = DoorConnection::open(door.address)?;
    let mut cache = LineMember::honest(1).identity;
    while !(progress.is_sold_out.load(Relaxed) && progress.have_scripts_their_share()) {
        let (_, room) = connection.send(&mut cache, "GET /_sluice/state", "", "")?;
        progress.is_drawn.store(room["phase"] != "countdown", Relaxed);
        progress.called_below.store(room["called_below"]["0"].as_u64().unwrap_or(0), Relaxed);
        progress.is_sold_out.store(room["phase"] == "sold_out", Relaxed);
        pause(format!("the sale is {}", room["phase"]))?;
    }
    bar.finish_and_clear();
    Ok(resident_bytes)
}

impl DoorCrowdReport {
    fn to_text(&self) -> String {
        let percent = |part: u64, whole: u64| 100.0 * part as f64 / whole.max(1) as f64;
        let mut text = format!(
            "{}\n{} visitors, {} units, a shop for {} requests a second\n",
            self.machine.summary(),
            self.visitors,
            self.units,
            self.shop_rate
        );
        for it in &self.cases {
            let requests = it.script_requests + it.honest_requests;
            let [early, late] = it.door_resident_bytes.map(|bytes| bytes as f64 / 1_048_576.0);
            let name = it.case.to_possible_value().expect("each case has a name");
            text += &format!(
                "\n{} ({:.0} s)\n  requests                    {requests}, {:.1} % from scripts\n  \
                 stopped at the door         {:.3} % of the scripts' requests\n  \
                 the shop's busiest second   {} requests\n  \
                 sold                        {}, {:.1} % to the script that solves puzzles\n  \
                 honest visitors             {} missed their turn, {} refused, {} joins repeated\n  \
                 memory of a door            {early:.1} MiB after a tenth of the joins, {late:.1} after all\n",
                name.get_name(),
                it.seconds,
                percent(it.script_requests, requests),
                100.0 - percent(it.script_requests_at_shop, it.script_requests),
                it.shop_peak_per_second,
                it.sold,
                percent(it.sold_to_scripts, it.sold),
                it.honest_missed,
                it.honest_refused,
                it.honest_joins_repeated,
            );
        }
        text
    }
}
