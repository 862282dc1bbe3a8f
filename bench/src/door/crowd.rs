//! A whole sale behind two doors, while scripts send most of the requests.
//!
//! The puzzles are easy, because the run would otherwise measure its own processor. The module
//! `puzzles` measures what real ones cost.

use std::process::Command;
use std::sync::atomic::Ordering::Relaxed;
use std::thread::{self, sleep};
use std::time::{Duration, Instant};

use clap::{Args, ValueEnum};
use indicatif::{MultiProgress, ProgressBar};
use sluice_door::LoginClaims;

use super::crowd_report::{CrowdCaseReport, DoorCrowdReport};
use super::http::DoorConnection;
use super::members::{LineMember, script_address};
use super::progress::{CachedRoom, CrowdProgress, PAUSE};
use super::scripts::FLOOD_KINDS;
use super::shop::BenchShop;
use super::site::{BenchDoor, DROP, DoorSite};
use super::threads::{LINE_THREADS, run_side_by_side};
use super::visitors::wait_in_line;
use crate::args::BenchArgs;
use crate::error::BenchError;
use crate::machine::Machine;
use crate::server::sluice::{binary, create_data_folder};

const LOGIN_SECRET: &str = "a secret that only this measurement uses";

/// The doors pass this share of the shop's rate, in percent, because a request can be late.
const RATE_PERCENT: u32 = 90;

/// The lots for each address, as the door's guide prints them.
const LOTS: u32 = 3;

/// How long the cache in front of the doors keeps the public state.
const CACHE_TIME: Duration = Duration::from_secs(1);

/// The remaining units count as unsold if nobody buys for this long. It exceeds the ticket time and
/// the longest wave together.
const STALL_TIME: Duration = Duration::from_secs(150);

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
    /// Lock the phone of each third honest visitor once, for up to this long
    #[arg(long, value_name = "SECONDS", default_value_t = 120, value_parser = clap::value_parser!(u32).range(0..=3600))]
    lock: u32,
    /// Let the scripts send at least this many requests for each honest visitor
    #[arg(long, value_name = "REQUESTS", default_value_t = 80)]
    flood: u32,
    /// Run all cases at the same time, each with its own node and doors
    #[arg(long)]
    side_by_side: bool,
    /// Run these cases
    #[arg(long, value_enum, value_delimiter = ',', default_values_t = CrowdCase::value_variants().to_vec())]
    cases: Vec<CrowdCase>,
    #[command(flatten)]
    bench: BenchArgs,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq, ValueEnum)]
enum CrowdCase {
    /// Each visitor logs in before joining. The script joins three times with each account
    Logins,
    /// Nobody logs in before the checkout. The script joins once from each address
    Anonymous,
    /// The same, but the script joins 50 times from each address
    ManyPlaces,
    /// As `many-places`, with 3 lots for each address. Further people pass a captcha
    Lots,
    /// As `lots`, but the script joins three times from ten times as many addresses
    MoreAddresses,
    /// As `lots`, but the script buys ten captchas for each address
    BoughtCaptchas,
}

impl CrowdCase {
    fn has_lots(self) -> bool {
        matches!(self, Self::Lots | Self::MoreAddresses | Self::BoughtCaptchas)
    }
}

/// The programs of one case, and what their visitors share.
struct CrowdSale {
    doors: [BenchDoor; 2],
    shop: BenchShop,
    site: DoorSite,
    progress: CrowdProgress,
}

impl DoorCrowdArgs {
    /// Runs each case, and prints the report.
    ///
    /// # Errors
    /// A program has failed, an honest visitor has lost a place, or units have stayed unsold.
    pub fn run(self) -> Result<(), BenchError> {
        if self.units > self.visitors {
            return Err(BenchError::Usage("send at least as many visitors as there are units"));
        }
        let bars = MultiProgress::new();
        let run = |case: &CrowdCase| self.run_case(*case, &bars.add(ProgressBar::new_spinner()));
        let cases = match self.side_by_side {
            true => run_side_by_side(&self.cases, run)?,
            false => self.cases.iter().map(run).collect::<Result<_, _>>()?,
        };
        let Self { visitors, units, shop_rate, .. } = self;
        let machine = Machine::here(&self.bench.folder);
        let report = DoorCrowdReport { machine, visitors, units, shop_rate, cases };
        self.bench.print_report(&report, DoorCrowdReport::to_text);
        report.check_goals()
    }

    /// A buyer sends two requests, and some of the shop's rate is left for the public pages.
    fn admissions_per_second(&self) -> u32 {
        self.shop_rate / 3
    }

    fn run_case(&self, case: CrowdCase, bar: &ProgressBar) -> Result<CrowdCaseReport, BenchError> {
        let (wave, rate) = (self.wave, self.admissions_per_second());
        let mut room = format!("rate = '{rate}/s', wave = '{wave}s', ticket_time = '1m'");
        if case.has_lots() {
            room += &format!(", lots_per_address = {LOTS}");
        }
        let site = DoorSite::start(&self.bench.folder, self.units, &room)?;
        let shop = BenchShop::start(&site.server.url())?;
        let doors = self.start_doors(case, &site, &shop)?;
        let sale = CrowdSale { doors, shop, site, progress: CrowdProgress::default() };
        let began = Instant::now();
        let door_resident_bytes = self.send_crowd(&sale, &self.members(case), bar)?;
        let log = sale.shop.log();
        let sold = log.buyers.len() as u64;
        let selling = sale.progress.opened.get().zip(log.last_purchase);
        Ok(CrowdCaseReport {
            case: case.to_possible_value().expect("each case has a name").get_name().to_owned(),
            seconds: began.elapsed().as_secs_f64(),
            selling_seconds: selling.map_or(0.0, |(first, last)| (last - *first).as_secs_f64()),
            script_requests_at_shop: log.script_requests,
            shop_peak_per_second: log.peak_per_second(),
            sold,
            unsold: u64::from(self.units).saturating_sub(sold),
            sold_to_scripts: sale.progress.counts.script.bought.load(Relaxed),
            door_resident_bytes,
            counts: sale.progress.counts,
        })
    }

    /// Returns the memory of a door.
    fn send_crowd(
        &self,
        sale: &CrowdSale,
        members: &[LineMember],
        bar: &ProgressBar,
    ) -> Result<[u64; 2], BenchError> {
        let CrowdSale { doors, progress, .. } = sale;
        let locks = members.iter().filter(|it| it.lock.is_some()).count();
        progress.locks_left.store(locks as u64, Relaxed);
        thread::scope(|scope| {
            let door = |nth: usize| doors[nth % doors.len()].address;
            let mut threads = Vec::new();
            for (nth, kind) in FLOOD_KINDS.into_iter().enumerate() {
                threads.push(scope.spawn(move || kind.flood(door(nth), progress)));
            }
            for nth in 0..LINE_THREADS {
                let own = members.iter().skip(nth).step_by(LINE_THREADS).cloned().collect();
                threads.push(scope.spawn(move || wait_in_line(own, door(nth), progress)));
            }
            let show_status = |status: String| {
                bar.set_message(status);
                match threads.iter().any(thread::ScopedJoinHandle::is_finished) {
                    true => Err(BenchError::CheckFailed("a thread of the crowd has failed")),
                    false => Ok(()),
                }
            };
            let gathered = self.gather(sale, members.len() as u64, show_status);
            let result = gathered.and_then(|memory| self.sell(sale, show_status).map(|()| memory));
            bar.finish_and_clear();
            progress.end();
            threads.into_iter().try_for_each(|it| it.join().expect("no thread panics"))?;
            result
        })
    }

    /// Waits until all have joined, beside the first half of the flood. Returns a door's memory.
    fn gather(
        &self,
        sale: &CrowdSale,
        members: u64,
        show_status: impl Fn(String) -> Result<(), BenchError>,
    ) -> Result<[u64; 2], BenchError> {
        let progress = &sale.progress;
        let mut resident_bytes = [0; 2];
        for (bytes, goal) in resident_bytes.iter_mut().zip([members / 10, members]) {
            while progress.counts.joins() < goal {
                let joins = progress.counts.joins();
                progress.flood_goal.store(self.flood_requests() / 2 / members * joins, Relaxed);
                show_status(format!("{joins} of {members} have joined"))?;
                sleep(PAUSE);
            }
            *bytes = sale.doors[0].process().resident_bytes().unwrap_or(0);
        }
        Ok(resident_bytes)
    }

    /// Opens the sale, and is the cache of its public state. It goes on after the last purchase
    /// until each locked phone has learnt whether it still has its place.
    fn sell(
        &self,
        sale: &CrowdSale,
        show_status: impl Fn(String) -> Result<(), BenchError>,
    ) -> Result<(), BenchError> {
        let CrowdSale { doors, shop, site, progress } = sale;
        site.open()?;
        let opened = *progress.opened.get_or_init(Instant::now);
        progress.flood_goal.store(self.flood_requests(), Relaxed);
        let mut connection = DoorConnection::open(doors[0].address)?;
        loop {
            let room = connection.read_public_state()?;
            *progress.cache() = CachedRoom {
                is_drawn: room["phase"] != "countdown",
                called_below: room["called_below"]["0"].as_u64().unwrap_or(0),
                poll_interval: Duration::from_millis(room["poll_ms"].as_u64().unwrap_or(0)),
            };
            let has_stalled = shop.log().last_purchase.unwrap_or(opened).elapsed() > STALL_TIME;
            let is_over = room["phase"] == "sold_out" || has_stalled;
            let locks = progress.locks_left.load(Relaxed);
            if is_over && locks == 0 && progress.is_flood_sent() {
                return Ok(());
            }
            show_status(format!(
                "the sale is {}, {locks} phones are yet to return",
                room["phase"]
            ))?;
            sleep(CACHE_TIME);
        }
    }

    fn flood_requests(&self) -> u64 {
        u64::from(self.visitors) * u64::from(self.flood)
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
        let mut flags = vec!["--work", "1", "--shop-rate", &rate];
        if matches!(case, CrowdCase::Logins) {
            flags.extend(["--login-secret-file", &secret, "--login-page", "/login"]);
        }
        let service = format!("http://{}", shop.address);
        if case.has_lots() {
            flags.extend("--captcha turnstile --captcha-if-needed --captcha-site-key a".split(' '));
            flags.extend(["--captcha-url", &service, "--captcha-secret-file", &secret]);
        }
        let start = || site.door(Command::new(binary()?), Some(shop.address), &flags);
        Ok([start()?, start()?])
    }

    fn members(&self, case: CrowdCase) -> Vec<LineMember> {
        let (has_logins, places) = match case {
            CrowdCase::Logins => (true, 3),
            CrowdCase::Anonymous => (false, 1),
            CrowdCase::ManyPlaces | CrowdCase::Lots => (false, 50),
            CrowdCase::MoreAddresses => (false, LOTS),
            CrowdCase::BoughtCaptchas => (false, LOTS + 10),
        };
        let addresses = self.identities * if case == CrowdCase::MoreAddresses { 10 } else { 1 };
        let mut random = fastrand::Rng::with_seed(1);
        let mut up_to = |seconds: u32| Duration::from_secs(seconds.into()).mul_f64(random.f64());
        let mut members: Vec<_> = (0..self.visitors).map(LineMember::honest).collect();
        // Each lock begins while the line is still admitting, so it can hit any step of a turn.
        for member in members.iter_mut().step_by(3) {
            let start = up_to(self.wave + self.units / self.admissions_per_second());
            member.lock = Some(start..start + up_to(self.lock));
        }
        for place in 0..addresses * places {
            let nth = place % addresses;
            // Without logins, the script needs an account only for each place that wins.
            let account = if has_logins { nth } else { place };
            let address = script_address(nth, addresses.min(1 << 16));
            members.push(LineMember::of_script(
                address,
                account,
                case == CrowdCase::BoughtCaptchas,
            ));
        }
        for member in members.iter_mut().filter(|_| has_logins) {
            let account = member.account.clone();
            let claims = LoginClaims { account, tier: 0, expires_seconds: u32::MAX.into() };
            let token = claims.sign(DROP, LOGIN_SECRET);
            member.identity.cookies.push(format!("sluice_login={token}"));
        }
        random.shuffle(&mut members);
        members
    }
}
