//! `sluice-bench backlog`: the memory of each connector while it works through many stored events.

use std::time::Instant;

use clap::Args;
use serde::Serialize;
use sluice_client::Client;

use super::destination::{DestinationKind, DestinationServer, MeasuredConnector};
use super::events::{make_events, patient_client};
use crate::args::ServerBenchArgs;
use crate::error::BenchError;
use crate::machine::Machine;
use crate::runtime::runtime;
use crate::server::sluice::SluiceServer;
use crate::stream::fill::progress_bar;

/// Measure the memory of the connectors
#[derive(Debug, Args)]
pub struct BacklogArgs {
    /// Make at least this many events before a connector starts
    #[arg(long, default_value_t = 10_000_000, value_parser = clap::value_parser!(u64).range(1..))]
    events: u64,
    /// Measure these connectors, one after the other
    #[arg(long, value_delimiter = ',', default_value = "postgres,mariadb,nats,rabbitmq,webhook")]
    to: Vec<DestinationKind>,
    /// Stop each connector after this many seconds, even if events remain
    #[arg(long)]
    seconds: Option<u64>,
    #[command(flatten)]
    server: ServerBenchArgs,
}

#[derive(Debug, Serialize)]
struct BacklogReport {
    machine: Machine,
    events: u64,
    connectors: Vec<ConnectorMemory>,
}

#[derive(Debug, Serialize)]
struct ConnectorMemory {
    to: DestinationKind,
    acknowledged: u64,
    seconds: f64,
    /// The highest resident memory in each fifth of the time.
    resident_bytes: Vec<u64>,
}

impl BacklogArgs {
    /// Runs each connector and prints the report.
    ///
    /// # Errors
    /// If a server or a connector fails.
    pub fn run(self) -> Result<(), BenchError> {
        self.to.iter().try_for_each(|kind| kind.check_built())?;
        let ServerBenchArgs { bench, settings } = &self.server;
        let sluice = SluiceServer::start(&bench.folder, settings)?;
        make_events(&sluice, self.events)?;
        runtime()?.block_on(async {
            let (client, mut connectors) = (patient_client(&sluice.url()).await?, Vec::new());
            let events = client.stream_bounds().await?.last;
            for kind in &self.to {
                connectors.push(self.measure(&client, &sluice.url(), *kind, events).await?);
            }
            let report =
                BacklogReport { machine: Machine::here(&bench.folder), events, connectors };
            bench.print_report(&report, format_report);
            Ok(())
        })
    }

    async fn measure(
        &self,
        client: &Client,
        url: &str,
        to: DestinationKind,
        events: u64,
    ) -> Result<ConnectorMemory, BenchError> {
        let destination = to.start();
        let mut connector = MeasuredConnector::start(client, url, &destination).await?;
        let (bar, began, mut samples) = (progress_bar(events, "sending"), Instant::now(), vec![]);
        while bar.position() < events
            && self.seconds.is_none_or(|it| began.elapsed().as_secs() < it)
        {
            bar.set_position(connector.poll(client).await?);
            samples.extend(connector.process().resident_bytes());
            if let DestinationServer::Webhook(receiver) = &destination {
                receiver.take_requests();
            }
        }
        let fifths = samples.chunks(samples.len().div_ceil(5).max(1));
        Ok(ConnectorMemory {
            to,
            acknowledged: bar.position(),
            seconds: began.elapsed().as_secs_f64(),
            resident_bytes: fifths.filter_map(|part| part.iter().copied().max()).collect(),
        })
    }
}

fn format_report(BacklogReport { machine, events, connectors }: &BacklogReport) -> String {
    let mut text = machine.summary();
    text += &format!("\n  a backlog of {events} events; the most MiB in each fifth of the time\n");
    for ConnectorMemory { to, acknowledged, seconds, resident_bytes } in connectors {
        let mib: String =
            resident_bytes.iter().map(|bytes| format!("{:>6}", bytes >> 20)).collect();
        let name = format!("{to:?}").to_lowercase();
        text += &format!("    {name:<9}{acknowledged:>9} events in {seconds:>6.1} s {mib}\n");
    }
    text
}
