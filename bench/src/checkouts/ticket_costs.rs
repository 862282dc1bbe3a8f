//! `sluice-bench ticket-costs`: the processor time of the leader of three nodes for a hold with the
//! ticket of a room, and for one without. One caller sends a shop's frames to the HTTP port.

use std::path::{Path, PathBuf};

use clap::{Args, value_parser};
use serde::Serialize;
use serde_json::Value;
use sluice_client::{ClaimOutcome, Client, JoinLineOutcome, Ticket};
use sluice_testkit::shop_frame::{MEDIA_TYPE, ShopFrame};
use tokio::task::JoinSet;

use super::servers::operate;
use super::side::wait_until_quiet;
use crate::args::ServerBenchArgs;
use crate::error::BenchError;
use crate::machine::Machine;
use crate::measure::median;
use crate::runtime::runtime;
use crate::server::cluster::SluiceCluster;
use crate::server::sluice::binary;

const BATCH: usize = 64;

/// Each job, in the order in which they run, and the product that its carts want.
const JOBS: [(&str, &str); 3] = [("sold out", "GONE"), ("held", "SHOE"), ("used ticket", "GONE")];

/// Measure what the ticket of a waiting room costs the leader of three nodes
#[derive(Debug, Args)]
pub struct TicketCostsArgs {
    /// Measure each side this many times
    #[arg(long, value_name = "N", default_value_t = 3, value_parser = value_parser!(u16).range(1..))]
    rounds: u16,
    /// Send this many carts each time
    #[arg(long, value_name = "N", default_value_t = 100_000, value_parser = value_parser!(u32).range(1000..=500_000))]
    buyers: u32,
    /// Start the nodes from this binary, instead of the one beside this program
    #[arg(long, value_name = "PROGRAM")]
    sluice: Option<PathBuf>,
    #[command(flatten)]
    server: ServerBenchArgs,
}

#[derive(Debug, Serialize)]
struct TicketCostsReport {
    machine: Machine,
    rows: Vec<TicketCostRow>,
}

/// The medians of the rounds. Without a ticket, the carts of the last job are sold out.
#[derive(Debug, Serialize)]
struct TicketCostRow {
    job: &'static str,
    without_us: f64,
    with_us: f64,
    ratio: f64,
}

impl TicketCostsArgs {
    /// Runs the measurement and prints the report.
    ///
    /// # Errors
    /// If the nodes cannot be started, or if a cart gets an unexpected answer.
    pub fn run(&self) -> Result<(), BenchError> {
        let binary = self.sluice.clone().map_or_else(binary, Ok)?;
        let mut rounds = Vec::new();
        for round in 1..=self.rounds {
            eprintln!("round {round} of {}", self.rounds);
            rounds.push((self.measure(&binary, false)?, self.measure(&binary, true)?));
        }
        let row = |(nth, (job, _)): (usize, (&'static str, &str))| {
            let of = |figure: fn(f64, f64) -> f64| {
                median(&Vec::from_iter(rounds.iter().map(|it| figure(it.0[nth], it.1[nth]))))
            };
            let ratio = of(|without, with| with / without);
            TicketCostRow { job, without_us: of(|it, _| it), with_us: of(|_, it| it), ratio }
        };
        let rows = JOBS.into_iter().enumerate().map(row).collect();
        let report = TicketCostsReport { machine: Machine::here(&self.server.bench.folder), rows };
        self.server.bench.print_report(&report, format_report);
        Ok(())
    }

    /// The microseconds of each job on a new cluster.
    fn measure(&self, binary: &Path, has_room: bool) -> Result<Vec<f64>, BenchError> {
        let ServerBenchArgs { bench, settings } = &self.server;
        let cluster = SluiceCluster::start_binary(binary, &bench.folder, 3, settings)?;
        let room =
            "waiting_room = { rate = '50000/s', wave = '1s', ticket_time = '10m', turn = '10m' }";
        let text = format!(
            "drop = 'costs'\nlimit = 1\nproducts.GONE.stock = 0\nproducts.SHOE.stock = {}\n{}",
            2 * self.buyers,
            if has_room { room } else { "" }
        );
        let file = cluster.data_folder(1).with_file_name("drop.toml");
        std::fs::write(&file, text).map_err(BenchError::io("writing a drop's file"))?;
        operate(binary, &cluster.url(), &["apply", &file.to_string_lossy()])?;
        operate(binary, &cluster.url(), &["drop", "start", "costs", "--yes"])?;
        let mut buyers = Vec::from_iter((0..self.buyers).map(|number| (number, None)));
        if has_room {
            buyers = runtime()?.block_on(admit_all(&cluster.url(), self.buyers))?;
        }
        let leader = cluster.leader()?;
        let (Some(process), Some(address)) =
            (cluster.process(leader), cluster.http_address(leader))
        else {
            return Err(BenchError::CheckFailed("the leader has no HTTP port"));
        };
        let (agent, url) = (ureq::agent(), format!("http://{address}/v1/batch"));
        let measure = |(job, product): (&str, &str)| {
            let bodies = Vec::from_iter(buyers.chunks(BATCH).map(|it| batch(it, job, product)));
            wait_until_quiet(&[process]);
            let before: f64 = process.threads().values().sum();
            bodies.iter().try_for_each(|body| send(&agent, &url, body, job == "held"))?;
            let seconds = process.threads().values().sum::<f64>() - before;
            Ok(seconds * 1e6 / f64::from(self.buyers))
        };
        JOBS.into_iter().map(measure).collect()
    }
}

fn user(number: u32) -> String {
    format!("buyer-{number}@example.com")
}

fn batch(buyers: &[(u32, Option<Ticket>)], job: &str, product: &str) -> ShopFrame {
    let mut frame = ShopFrame::default();
    for (number, ticket) in buyers {
        let ticket = ticket.map(|ticket| ticket.to_string());
        let option = ticket.as_deref().map(|ticket| ("ticket", ticket));
        let cart = format!("{}-{number}", &job[..4]);
        frame.hold(&cart, &user(*number), &[(product, 1)], option.as_slice());
    }
    frame
}

fn send(
    agent: &ureq::Agent,
    url: &str,
    frame: &ShopFrame,
    is_held: bool,
) -> Result<(), BenchError> {
    let reply = agent.post(url).content_type(MEDIA_TYPE).send(&frame.bytes);
    let body = reply.and_then(|mut reply| reply.body_mut().read_to_vec());
    let body =
        body.map_err(|error| BenchError::Protocol(format!("a frame has failed: {error}")))?;
    let is_expected = |answer: &Value| match is_held {
        true => answer["status"] == "reserved",
        false => answer["code"] == "insufficient" || answer["code"] == "bad_ticket",
    };
    match frame.read_answers(&body).iter().find(|answer| !is_expected(answer)) {
        None => Ok(()),
        Some(answer) => Err(BenchError::Protocol(format!("a cart has got {answer}"))),
    }
}

async fn admit_all(url: &str, buyers: u32) -> Result<Vec<(u32, Option<Ticket>)>, BenchError> {
    let client = Client::connect(url).await?;
    let numbers = Vec::from_iter(0..buyers);
    let mut admitted = Vec::new();
    for chunk in numbers.chunks(10_000) {
        let claims = JoinSet::from_iter(chunk.iter().map(|number| admit(client.clone(), *number)));
        admitted.extend(claims.join_all().await);
    }
    admitted.into_iter().collect()
}

async fn admit(client: Client, number: u32) -> Result<(u32, Option<Ticket>), BenchError> {
    let user = user(number);
    let JoinLineOutcome::Joined { place, .. } = client.join_line("costs", user.as_str(), 0).await?
    else {
        return Err(BenchError::CheckFailed("a buyer has got no place"));
    };
    loop {
        let claim = client.claim_ticket("costs", user.as_str(), &place, 1).await?;
        if let ClaimOutcome::Admitted { ticket, .. } = claim {
            return Ok((number, Some(ticket)));
        }
        let ClaimOutcome::Queueing { retry_after, .. } = claim else {
            return Err(BenchError::Protocol(format!("a claim has got {claim:?}")));
        };
        tokio::time::sleep(retry_after).await;
    }
}

fn format_report(report: &TicketCostsReport) -> String {
    let mut text = report.machine.summary() + "\nµs of the leader  without     with    ratio\n";
    for TicketCostRow { job, without_us, with_us, ratio } in &report.rows {
        text += &format!("{job:16}{without_us:9.2}{with_us:9.2}{ratio:9.2}\n");
    }
    text
}
