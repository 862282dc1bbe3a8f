//! `sluice-bench relay`: how fast a relay is, compared with a plain producer.
//!
//! Both send the same messages to a broker, and wait until it has stored them. The producer's
//! messages are ready before its time starts. The relay also reads its events from Sluice, encodes
//! them, and acknowledges them there. Neither time includes the connection.

use std::time::Instant;

use clap::Args;
use serde::Serialize;

use super::destination::{BrokerKind, DestinationServer, MeasuredConnector, failed};
use super::events::{make_events, patient_client};
use super::producers::{produce, read_messages};
use crate::args::ServerBenchArgs;
use crate::error::BenchError;
use crate::machine::Machine;
use crate::measure::median;
use crate::runtime::runtime;
use crate::server::sluice::SluiceServer;

/// Measure a relay
#[derive(Debug, Args)]
pub struct RelayBenchArgs {
    /// Use this broker: nats, rabbitmq, rocketmq or kafka
    #[arg(long, default_value = "nats", hide_possible_values = true)]
    to: BrokerKind,
    /// Relay at least this many events in a round
    #[arg(long, default_value_t = 200_000, value_parser = clap::value_parser!(u64).range(1..))]
    events: u64,
    /// Run this many rounds; the report shows the median
    #[arg(long, default_value_t = 3, value_parser = clap::value_parser!(u32).range(1..=100))]
    rounds: u32,
    #[command(flatten)]
    server: ServerBenchArgs,
}

#[derive(Debug, Serialize)]
struct RelayReport {
    machine: Machine,
    to: BrokerKind,
    /// Number of events in a round.
    events: u64,
    /// How many events a second the relay sent, in each round.
    relayed: Vec<f64>,
    /// How many events a second the plain publisher sent, in each round.
    published: Vec<f64>,
    /// Median of the relay ÷ median of the plain publisher.
    ratio: f64,
}

impl RelayBenchArgs {
    /// Runs all rounds and prints the report.
    ///
    /// # Errors
    /// If a server cannot be started or reached, or the connection to it is lost.
    pub fn run(self) -> Result<(), BenchError> {
        self.to.check_built()?;
        let ServerBenchArgs { bench, settings } = &self.server;
        let sluice = SluiceServer::start(&bench.folder, settings)?;
        make_events(&sluice, self.events)?;
        runtime()?.block_on(async {
            let client = patient_client(&sluice.url()).await?;
            let messages = read_messages(&client).await?;
            let (events, mut relayed, mut published) = (messages.len() as u64, vec![], vec![]);
            let mut broker = self.to.start();
            if broker.is_reused() {
                relay(&broker, &sluice.url(), events).await?;
            }
            for round in 1..=self.rounds {
                eprintln!("round {round} of {}", self.rounds);
                relayed.push(relay(&broker, &sluice.url(), events).await?);
                broker = self.to.renew(broker);
                let time = produce(&broker, &messages).await.map_err(failed)?;
                broker = self.to.renew(broker);
                published.push(events as f64 / time.as_secs_f64());
            }
            let (machine, ratio) =
                (Machine::here(&bench.folder), median(&relayed) / median(&published));
            let report = RelayReport { machine, to: self.to, events, relayed, published, ratio };
            bench.print_report(&report, format_report);
            Ok(())
        })
    }
}

/// Returns the events a second.
async fn relay(broker: &DestinationServer, url: &str, events: u64) -> Result<f64, BenchError> {
    let client = patient_client(url).await?;
    let mut relay = MeasuredConnector::start(&client, url, broker).await?;
    let began = Instant::now();
    while relay.poll(&client).await? < events {}
    Ok(events as f64 / began.elapsed().as_secs_f64())
}

/// The report as text.
fn format_report(report: &RelayReport) -> String {
    let broker = match report.to {
        BrokerKind::Rabbitmq => "a quorum queue of one RabbitMQ node, with files in memory",
        BrokerKind::Kafka => "three partitions on three brokers of Apache Kafka",
        BrokerKind::Rocketmq => "eight queues on one RocketMQ broker that syncs each batch",
        BrokerKind::Nats => "a NATS JetStream stream with file storage",
    };
    let rates =
        |rates: &[f64]| rates.iter().map(|rate| format!("{rate:>12.0}/s")).collect::<String>();
    format!(
        "{}\n\
         \x20 {} events to {broker}\n\
         \x20   relay             {}\n\
         \x20   plain publisher   {}\n\
         \x20   relay ÷ plain publisher (medians): {:.2}\n",
        report.machine.summary(),
        report.events,
        rates(&report.relayed),
        rates(&report.published),
        report.ratio,
    )
}
