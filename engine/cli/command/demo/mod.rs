//! `sluice demo`: a drop on this machine. Halfway through, the leader is killed. At the end,
//! the audit checks every answer.
//!
//! 1. The demo starts a cluster of real servers, each in its own process.
//! 2. People with tickets hold carts. Some pay, others empty the cart, let the hold expire, pay too
//!    late, send the cart twice, or stop waiting for the answer. Bots try it without a ticket,
//!    with a forged or a copied one, or although they are banned.
//! 3. The leader is killed with SIGKILL. Another node becomes the leader and continues the sale.
//!    The killed node is restarted with its existing data. If there is only one node, it is
//!    restarted at once.
//! 4. The audit looks for answers that the final state contradicts, and for units of bots.
//!
//! - `cluster`: the servers; `sale`: the drop and the tickets
//! - `workload`: the people and the bots, derived from the seed; `buyers`: runs them
//! - `measurements`: rates and latencies; `funnel`: how the attempts ended
//! - `display`: the progress; `report`: the result
//!
//! Deliberately not here: the checks of the answers ([`sluice_audit`]).

mod buyers;
mod cluster;
mod display;
mod funnel;
mod measurements;
mod report;
mod sale;
mod workload;

use std::cell::RefCell;
use std::io;
use std::rc::Rc;
use std::time::{Duration, Instant};

use clap::Args;
use sluice_audit::{AuditLog, FinalState, Findings, RecordingClient, read_final_state};
use sluice_client::{Client, Error, ReservationId};
use sluice_drop::DropError;
use sluice_launcher::LaunchError;
use sluice_launcher::cluster::LocalCluster;
use tempfile::TempDir;
use thiserror::Error as ThisError;
use tokio::task::{LocalSet, spawn_local};
use tokio::time::{sleep, timeout};

use self::buyers::{DemoBuyers, DemoClients};
use self::display::DemoDisplay;
use self::report::{DemoReport, LeaderFailover};
use self::sale::{DROP, DemoSale, SKU};
use self::workload::{DemoWorkload, is_bot};
use super::input::arguments::{parse_count, parse_number};
use super::input::signals::stop_signal;
use super::output::{CommandError, Exit, printer};

/// How long a hold lasts. Buyers have enough time to pay, and unpaid units return during the demo.
const HOLD: Duration = Duration::from_secs(3);

/// The deadline of a buyer's call. It is longer than any restart in the demo.
const BUYER_TIMEOUT: Duration = Duration::from_secs(20);

/// How long one attempt to connect to a server may take before the next one.
const CONNECT_TIMEOUT: Duration = Duration::from_millis(50);
const RECONNECT_INTERVAL: Duration = Duration::from_millis(2);

/// The timeout of the whole demo: a fixed part, and a part for each attempt and each unit.
const DEMO_TIMEOUT: Duration = Duration::from_secs(120);
const TIME_PER_ATTEMPT: Duration = Duration::from_micros(400);

/// Initial capacity of the audit log, in percent of the attempts. The log stores one answer for
/// each attempt, and the additional answers to payments, emptied carts and retries.
const ANSWERS_PER_ATTEMPT_PERCENT: u64 = 110;

/// Connections of the client whose buyers wait for their answers.
const CONNECTIONS: usize = 2;

/// The end of `sluice demo --help`.
const EXIT_CODES: &str = "\
Exit codes:
   0  the audit found no error
   1  the audit found an error
   3  the demo could not run to its end";

/// Run a flash sale on this machine, kill the leader halfway, and check every answer.
#[derive(Debug, Args)]
#[command(after_help = EXIT_CODES)]
pub struct DemoArgs {
    /// Number of nodes, each in its own process. With 3 or 5 nodes, the sale continues without the
    /// killed leader
    #[arg(long, value_name = "N", default_value = "3", value_parser = ["1", "3", "5"])]
    nodes: String,
    /// Number of units to sell
    #[arg(long, value_name = "UNITS", default_value = "10000", value_parser = parse_demo_stock)]
    stock: u64,
    /// Number of attempts to buy. Four of ten come from bots
    #[arg(long, value_name = "N", default_value = "1000000", value_parser = parse_buyers)]
    buyers: u64,
    /// Number that determines the behaviour of the buyers. The same seed gives the same buyers
    #[arg(long, value_name = "N", default_value = "1", value_parser = parse_count)]
    seed: u64,
    /// Print JSON instead of text
    #[arg(long)]
    json: bool,
}

fn parse_demo_stock(text: &str) -> Result<u64, String> {
    parse_number(text, 1..=10_000_000, "the stock is a number of units, for example 10000")
}

fn parse_buyers(text: &str) -> Result<u64, String> {
    parse_number(text, 1..=50_000_000, "expected a number of attempts to buy, for example 1000000")
}

/// Why the demo ended without a report.
#[derive(Debug, ThisError)]
enum DemoError {
    #[error("{what}: {source}")]
    System { what: &'static str, source: io::Error },
    #[error(transparent)]
    Launch(#[from] LaunchError),
    #[error("the server did not answer: {0}")]
    Client(#[from] Error),
    #[error("the drop could not be prepared: {0}")]
    Drop(#[from] DropError),
    #[error("the drop could not be prepared: {0}")]
    Preparation(String),
    #[error("the sale did not end within {} s", .0.as_secs())]
    TimedOut(Duration),
    #[error("interrupted")]
    Interrupted,
}

impl DemoError {
    fn system(what: &'static str) -> impl FnOnce(io::Error) -> Self {
        move |source| Self::System { what, source }
    }
}

/// Runs the demo. The exit code is 1 if the audit found an error.
#[expect(clippy::needless_pass_by_value, reason = "clap passes the arguments by value")]
pub fn run(args: DemoArgs) -> Exit {
    let private = std::os::unix::fs::PermissionsExt::from_mode(0o700);
    let created = tempfile::Builder::new().prefix("sluice-demo-").permissions(private).tempdir();
    let dir = match created.map_err(DemoError::system("cannot create a temporary directory")) {
        Ok(dir) => dir,
        Err(error) => return report_error(&error, None, args.json),
    };
    match run_with_timeout(&args, &dir) {
        Ok(report) => {
            let exit = if report.is_ok() { Exit::Done } else { Exit::Refused };
            let text = if args.json { format!("{}\n", report.json()) } else { report.text() };
            let exit = printer::print(&text, exit);
            printer::suggest("\nFor a drop of your own, see the example in `sluice --help`.");
            exit
        }
        Err(error) => report_error(&error, Some(&dir), args.json),
    }
}

fn report_error(error: &DemoError, dir: Option<&TempDir>, json: bool) -> Exit {
    let mut message = error.to_string();
    if let Some(dir) = dir
        && !matches!(error, DemoError::Interrupted)
    {
        message += &cluster::log_tails(dir.path());
    }
    printer::print_result(Err(CommandError::new(Exit::Unavailable, "demo", message)), json)
}

/// Runs the sale until its end, a timeout, SIGINT or SIGTERM. Dropping the sale kills the servers.
fn run_with_timeout(args: &DemoArgs, dir: &TempDir) -> Result<DemoReport, DemoError> {
    let runtime = tokio::runtime::Builder::new_current_thread().enable_all().build();
    let runtime = runtime.map_err(DemoError::system("cannot start"))?;
    let attempts = u32::try_from(args.buyers + args.stock).unwrap_or(u32::MAX);
    let time_max = DEMO_TIMEOUT + TIME_PER_ATTEMPT * attempts;
    LocalSet::new().block_on(&runtime, async {
        let stop =
            stop_signal().map_err(DemoError::system("cannot install the signal handlers"))?;
        tokio::select! {
            report = timeout(time_max, run_sale(args, dir)) => {
                report.map_err(|_| DemoError::TimedOut(time_max)).and_then(|report| report)
            }
            () = stop => Err(DemoError::Interrupted),
        }
    })
}

/// Runs the sale, from an empty directory to the report.
async fn run_sale(args: &DemoArgs, dir: &TempDir) -> Result<DemoReport, DemoError> {
    let began = Instant::now();
    let mut display = DemoDisplay::new(args.json, args.buyers);
    let nodes: usize = args.nodes.parse().expect("clap accepts only these numbers");
    display.phase(if nodes == 1 { "starting a server" } else { "starting a cluster" });
    let mut cluster = cluster::start(dir.path(), nodes).await?;
    let url = cluster.url();
    let audit_log = Rc::new(RefCell::new(AuditLog::with_capacity(
        (args.buyers * ANSWERS_PER_ATTEMPT_PERCENT / 100) as usize,
    )));
    let clients = connect_clients(&url, &audit_log).await?;
    let sale = DemoSale::open(clients.waiting.client(), args.stock, HOLD).await?;
    audit_log.borrow_mut().add_sku(sale.product, SKU, sale.terms);

    let workload =
        DemoWorkload { seed: args.seed, units: args.stock, attempts: args.buyers, hold: HOLD };
    let buyers = Rc::new(DemoBuyers::new(workload, sale, clients));
    let display = Rc::new(RefCell::new(display));
    let display_task = spawn_local(update_display(Rc::clone(&buyers), Rc::clone(&display)));
    let phase = |name: &str| display.borrow_mut().phase(name);

    phase("the drop has started");
    let attempts = spawn_local({
        let buyers = Rc::clone(&buyers);
        async move { buyers.run_attempts().await }
    });
    buyers.wait_until_halfway().await;
    phase(if nodes == 1 {
        "the server was killed (kill -9)"
    } else {
        "the leader was killed (kill -9)"
    });
    let failover = kill_leader(&mut cluster, nodes, &url, &buyers, &audit_log).await?;
    phase("a server answers again; the rush continues");
    attempts.await.expect("the attempts do not panic");
    phase("the waiting queue buys the returned units");
    buyers.sell_remaining().await?;
    buyers.wait_for_decisions().await;

    phase("the audit reads every cart");
    let auditor = connect(&url, CONNECTIONS).await?;
    let final_state = read_final_state(&auditor, &audit_log).await?;
    let mut findings = audit_log.borrow_mut().check(&final_state);
    check_drop_results(&auditor, &mut findings).await?;
    let units_of_bots = units_of_bots(&audit_log.borrow(), &final_state);
    let caught_up_replicas = cluster::count_caught_up(&cluster).await?;
    display_task.abort();
    display.borrow_mut().close();
    let funnel = *buyers.funnel.borrow();
    Ok(DemoReport {
        units: args.stock,
        buyers: args.buyers,
        seed: args.seed,
        measurements: buyers.measurements.take(),
        funnel,
        findings,
        units_of_bots,
        failover,
        caught_up_replicas,
        duration: began.elapsed(),
    })
}

/// Kills the leader, waits for the first answer after that, restarts the killed node, and waits
/// until it has caught up. A single node is restarted before the first answer.
async fn kill_leader(
    cluster: &mut LocalCluster,
    nodes: usize,
    url: &str,
    buyers: &Rc<DemoBuyers>,
    audit_log: &Rc<RefCell<AuditLog>>,
) -> Result<LeaderFailover, DemoError> {
    let killed = cluster.wait_for_leader().await?;
    buyers.measurements.borrow_mut().killed_at = Some(Instant::now());
    cluster.kill(killed).map_err(DemoError::system("cannot kill the server"))?;
    if nodes == 1 {
        // No other node can answer, so this one must be restarted first.
        let restart = async { cluster.restart(killed).await.map_err(DemoError::from) };
        tokio::try_join!(restart, async {
            wait_for_first_answer(url, buyers, audit_log).await;
            Ok(())
        })?;
    } else {
        wait_for_first_answer(url, buyers, audit_log).await;
    }
    let new_leader = cluster.wait_for_leader().await?;
    if nodes > 1 {
        cluster.restart(killed).await?;
    }
    let catch_up_time = cluster::wait_until_caught_up(cluster, killed).await?;
    let measurements = buyers.measurements.borrow();
    Ok(LeaderFailover {
        time_to_first_answer: measurements.time_to_first_answer(),
        time_to_first_reservation: measurements.time_to_first_reservation(),
        killed_node: killed,
        new_leader,
        catch_up_time,
    })
}

async fn connect(url: &str, connections: usize) -> Result<Client, Error> {
    let builder = Client::builder().name("sluice demo").connections(connections);
    builder.deadline(BUYER_TIMEOUT).connect(url).await
}

async fn connect_clients(
    url: &str,
    audit_log: &Rc<RefCell<AuditLog>>,
) -> Result<DemoClients, Error> {
    let recording = |client| RecordingClient::new(client, Rc::clone(audit_log));
    Ok(DemoClients {
        waiting: recording(connect(url, CONNECTIONS).await?),
        abandoning: recording(connect(url, 1).await?),
    })
}

/// Checks that the drop has counted each paid cart.
async fn check_drop_results(client: &Client, findings: &mut Findings) -> Result<(), Error> {
    let paid = findings.sold;
    let results = client.drop_results(DROP, None).await?;
    if results.as_ref().is_none_or(|results| results.units.sold != paid) {
        findings.add(ReservationId(0), "the drop's results are not the sum of its carts", || {
            format!("{paid} units were paid; {results:?}")
        });
    }
    Ok(())
}

/// The units that bots have held at any time, according to the engine's own records.
fn units_of_bots(audit_log: &AuditLog, final_state: &FinalState) -> u64 {
    let orders = audit_log.buyers().zip(&final_state.reservations);
    let of_bots = orders.filter(|(buyer, _)| buyer.is_some_and(is_bot));
    let records = of_bots.filter_map(|(_, record)| record.as_deref());
    let with_units = records.filter(|record| !record.state.took_nothing());
    with_units.map(|record| u64::from(record.quantity)).sum()
}

/// Connects again and again until a live server has answered one buyer.
async fn wait_for_first_answer(
    url: &str,
    buyers: &Rc<DemoBuyers>,
    audit_log: &Rc<RefCell<AuditLog>>,
) {
    let client = loop {
        if let Ok(Ok(client)) = timeout(CONNECT_TIMEOUT, connect(url, 1)).await {
            break RecordingClient::new(client, Rc::clone(audit_log));
        }
        sleep(RECONNECT_INTERVAL).await;
    };
    while !buyers.buy_and_pay(&client).await {}
}

/// Updates the display until the task is aborted.
async fn update_display(buyers: Rc<DemoBuyers>, display: Rc<RefCell<DemoDisplay>>) {
    let mut product = None;
    loop {
        sleep(display::REFRESH).await;
        if !buyers.measurements.borrow().is_in_outage() {
            product = buyers.fetch_product(display::REFRESH).await.or(product);
        }
        display.borrow_mut().show(buyers.measurements.borrow().counts, product.as_ref());
    }
}
