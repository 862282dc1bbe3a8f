//! `sluice-shop crowd`: sends honest buyers and bots through the HTTP API of a running shop, and
//! audits each answer. A shop of your own does not need this module to sell.
//!
//! A run has three steps:
//! 1. The visitors (`buyer`, `waiting`, `bots`) run to their ends. Each keeps a log (`visitor`),
//!    and they share a `state`.
//! 2. The run waits until all callbacks and consumers have settled, and reads the `books`.
//! 3. The `audit` and the `cart_audit` compare the logs with the books and with the `history` of
//!    the events. The `report` shows the result.

mod audit;
mod books;
mod bots;
mod buyer;
mod cart_audit;
mod history;
mod report;
mod state;
mod visitor;
mod waiting;

use std::io::{self, Write};
use std::net::{Ipv4Addr, TcpListener};
use std::path::PathBuf;
use std::process::ExitCode;
use std::sync::Arc;
use std::time::Duration;

use clap::{Args, value_parser};
use indicatif::ProgressBar;
use tokio::task::JoinSet;
use tokio::time::{Instant, interval, sleep, timeout_at};

pub use audit::audit;
pub use books::{ItemEvent, ProviderCharge, ShopBooks};
pub use history::AuditRule;
pub use visitor::{Exchange, Trick, VisitorLog};

use crate::catalogue::ShopCatalogue;
use crate::database::Database;
use crate::settings::{ShopError, ShopSettings};
use report::CrowdReport;
use state::CrowdState;
use visitor::{PAUSE, Visitor};

/// The arguments of `sluice-shop crowd`.
#[derive(Debug, Args)]
pub struct CrowdArgs {
    /// Visit the running shop that has this data directory
    #[arg(long, value_name = "DIR")]
    data: Option<PathBuf>,
    /// Send this many honest buyers
    #[arg(long, value_name = "N", default_value_t = 300)]
    #[arg(value_parser = value_parser!(u32).range(1..=10_000))]
    buyers: u32,
    /// Send this many bots
    #[arg(long, value_name = "N", default_value_t = 100)]
    #[arg(value_parser = value_parser!(u32).range(..=10_000))]
    bots: u32,
    /// Fail if the run takes longer than this
    #[arg(long, value_name = "SECONDS", default_value_t = 900)]
    time_limit: u32,
    /// Print the report as JSON, and no progress
    #[arg(long)]
    json: bool,
}

/// Runs the crowd and prints the report. The exit code is 0 only if the audit was made and passed.
///
/// # Errors
/// There is no running shop in the data directory.
pub async fn run(args: CrowdArgs) -> Result<ExitCode, ShopError> {
    let data = args.data.as_deref().ok_or(
        "the crowd needs a running shop. Start `sluice-shop` in another terminal. \
         It prints its data directory. Then run `sluice-shop crowd --data DIR`",
    )?;
    let settings = ShopSettings::read(data)?;
    if settings.raffle {
        return Err("the crowd needs a waiting room; start the shop without --raffle".into());
    }
    let not_running = |error| format!("the shop does not answer; start it first: {error}");
    let client = settings.connect("shop-crowd").await.map_err(not_running)?;
    let database = Database::open(&settings).await?;
    let time_limit = Duration::from_secs(args.time_limit.into());
    let catalogue = ShopCatalogue::read(&settings, &client).await?;
    let crowd = Arc::new(CrowdState {
        holds: 0.into(),
        purchases: 0.into(),
        varied_holds: books::count_pairs(&client.with_deadline(time_limit), &catalogue).await?.free,
        catalogue,
        engine: client.with_deadline(PAUSE * 4),
        leaks: tokio::sync::watch::Sender::default(),
    });
    let visitors = create_visitors(&args, &settings)?;
    let deadline = Instant::now() + time_limit;
    let mut progress = CrowdProgress::new(args.json);

    let visit = timeout_at(deadline, visit(&visitors, &crowd, &mut progress)).await;
    let logs: Vec<VisitorLog> = visitors.iter().map(|visitor| visitor.log().clone()).collect();
    let users: Vec<_> = logs.iter().filter_map(VisitorLog::user).collect();
    let books = match visit {
        Ok(Ok(())) => {
            let settle = async {
                loop {
                    match books::read_settled(&client, &database, &settings, &users).await {
                        Ok(books) => return books,
                        Err(reason) => progress.show(format!("settling: {reason}")),
                    }
                    sleep(PAUSE).await;
                }
            };
            timeout_at(deadline, settle).await.map_err(|_| None)
        }
        Ok(Err(error)) => Err(Some(error.to_string())),
        Err(_) => Err(None),
    };
    progress.bar.finish_and_clear();
    let too_long = || {
        let status = &progress.status;
        format!("the run has not ended ({status}). Read the shop's logs, or raise --time-limit.")
    };
    let report = CrowdReport::new(&logs, books.map_err(|error| error.unwrap_or_else(too_long)));
    let text = if args.json { report.json().to_string() } else { report.text() };
    writeln!(io::stdout(), "{text}")?;
    Ok(if report.is_ok() { ExitCode::SUCCESS } else { ExitCode::FAILURE })
}

/// Creates the buyers, and then the bots. Their names and addresses differ from run to run.
fn create_visitors(
    args: &CrowdArgs,
    settings: &ShopSettings,
) -> Result<Vec<Arc<Visitor>>, ShopError> {
    let run = getrandom::u32().map_err(|error| format!("no random numbers: {error}"))?;
    // Linux accepts each address of 127.0.0.0/8 as a source. A browser uses 127.0.0.1.
    let first_address = u32::from(Ipv4Addr::new(127, (run % 250) as u8 + 1, 0, 1));
    TcpListener::bind((Ipv4Addr::from(first_address), 0)).map_err(|error| {
        format!("the crowd needs all addresses of 127.0.0.0/8, so run it on Linux: {error}")
    })?;
    let visitors = (0..args.buyers + args.bots).map(|index| {
        let bot = index.checked_sub(args.buyers);
        let trick = bot.map(|bot| bots::TRICKS[bot as usize % bots::TRICKS.len()].0);
        let name = format!("{} {run:08x}-{index}", if bot.is_some() { "bot" } else { "buyer" });
        let offset = if trick == Some(Trick::Flood) { 0 } else { index + 1 };
        let source = Ipv4Addr::from(first_address + offset).into();
        let log = VisitorLog { name, trick, ..VisitorLog::default() };
        Arc::new(Visitor::new(settings.local, source, log))
    });
    Ok(visitors.collect())
}

/// Runs all visitors to their end. If this future is dropped, the visitors stop.
async fn visit(
    visitors: &[Arc<Visitor>],
    crowd: &Arc<CrowdState>,
    progress: &mut CrowdProgress,
) -> Result<(), ShopError> {
    let mut buyers = JoinSet::new();
    let mut bots = JoinSet::new();
    for (visitor, index) in visitors.iter().cloned().zip(0..) {
        let crowd = Arc::clone(crowd);
        let trick = visitor.log().trick;
        match trick {
            None => buyers.spawn(async move { buyer::buy(&visitor, index, &crowd).await }),
            Some(trick) => bots.spawn(async move { bots::cheat(&visitor, trick, &crowd).await }),
        };
    }
    let mut ticks = interval(PAUSE);
    ticks.set_missed_tick_behavior(tokio::time::MissedTickBehavior::Delay);
    while !(buyers.is_empty() && bots.is_empty()) {
        ticks.tick().await;
        while let Some(result) = buyers.try_join_next().or_else(|| bots.try_join_next()) {
            result??;
        }
        crowd.leaks.send_modify(|leaks| leaks.is_final = buyers.is_empty());
        let units = match books::count_pairs(&crowd.engine, &crowd.catalogue).await {
            Ok(units) => format!("sold {}, held {}, free {}", units.sold, units.held, units.free),
            Err(_) => "the engine does not answer".to_owned(),
        };
        progress.show(format!("{} buyers and {} bots active; {units}", buyers.len(), bots.len()));
    }
    Ok(())
}

/// Shows the status on standard error: a spinner on a terminal, and else a line every two seconds.
#[derive(Debug)]
struct CrowdProgress {
    bar: ProgressBar,
    is_silent: bool,
    status: String,
    next_line: Instant,
}

impl CrowdProgress {
    fn new(is_silent: bool) -> Self {
        let bar = if is_silent { ProgressBar::hidden() } else { ProgressBar::new_spinner() };
        Self { bar, is_silent, status: "starting".to_owned(), next_line: Instant::now() }
    }

    fn show(&mut self, status: String) {
        let line: String = status.chars().take(76).collect();
        if self.bar.is_hidden() && !self.is_silent && Instant::now() >= self.next_line {
            self.next_line = Instant::now() + Duration::from_secs(2);
            // Standard error may be closed. The report is printed in any case.
            let _ = writeln!(io::stderr(), "{line}");
        }
        self.bar.set_message(line);
        self.status = status;
    }
}
