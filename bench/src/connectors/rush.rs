//! `sluice-bench relay-rush`: how long after a rush the last order reaches a broker.
//!
//! The relay runs during the rush. A sale is a hold and a settle, so it has two events.

use std::time::{Duration, Instant};

use clap::Args;
use serde::Serialize;
use sluice_client::{Cart, Shop};
use tokio::task::JoinSet;
use tokio::time::sleep;

use super::destination::{BrokerKind, DestinationServer, MeasuredConnector, failed};
use super::events::{open_drop, patient_client};
use crate::args::ServerBenchArgs;
use crate::error::BenchError;
use crate::machine::Machine;
use crate::purchases::{hold, settle};
use crate::runtime::runtime;
use crate::server::sluice::SluiceServer;
use crate::workload::Workload;

const SALES_AT_ONCE: u64 = 1_000;

/// With this many buyers waiting, the rush takes longer than planned.
const BUYERS_MAX: usize = 16_000;

/// Measure the delay of a relay after a rush
#[derive(Debug, Args)]
pub struct RelayRushArgs {
    /// Use this broker: nats, rabbitmq, rocketmq or kafka
    #[arg(long, default_value = "nats", hide_possible_values = true)]
    to: BrokerKind,
    /// Make this many events in a rush, two for each sale
    #[arg(long, default_value_t = 2_000_000, value_parser = clap::value_parser!(u64).range(2..))]
    events: u64,
    /// Make this many sales a second
    #[arg(long, default_value_t = 100_000, value_parser = clap::value_parser!(u64).range(1..))]
    rate: u64,
    #[command(flatten)]
    server: ServerBenchArgs,
}

#[derive(Debug, Serialize)]
struct RelayRushReport {
    machine: Machine,
    to: BrokerKind,
    sales: u64,
    all_kinds: RushTimes,
    only_confirmed: RushTimes,
}

#[derive(Debug, Serialize)]
struct RushTimes {
    rush_seconds: f64,
    /// From the answer to the last settle until the relay has acknowledged its event.
    delay_seconds: f64,
}

impl RelayRushArgs {
    /// Runs a rush with all kinds and one with `--kinds confirmed`, and prints the report.
    ///
    /// # Errors
    /// If a server or the relay fails.
    pub fn run(self) -> Result<(), BenchError> {
        self.to.check_built()?;
        let sales = self.events / 2;
        let broker = self.to.start();
        if broker.is_reused() {
            self.measure(&broker, &[], sales / 2)?;
        }
        let all_kinds = self.measure(&broker, &[], sales)?;
        let broker = self.to.renew(broker);
        let only_confirmed = self.measure(&broker, &["--kinds", "confirmed"], sales)?;
        let machine = Machine::here(&self.server.bench.folder);
        let report = RelayRushReport { machine, to: self.to, sales, all_kinds, only_confirmed };
        self.server.bench.print_report(&report, format_report);
        Ok(())
    }

    fn measure(
        &self,
        broker: &DestinationServer,
        flags: &[&str],
        sales: u64,
    ) -> Result<RushTimes, BenchError> {
        let sluice = SluiceServer::start(&self.server.bench.folder, &self.server.settings)?;
        runtime()?.block_on(async {
            let client = patient_client(&sluice.url()).await?;
            let workload = open_drop(&client).await?;
            let mut relay =
                MeasuredConnector::start_with(&client, &sluice.url(), broker, flags).await?;
            let began = Instant::now();
            self.rush(&Shop::new(client.clone()), &workload, sales).await?;
            let rush_seconds = began.elapsed().as_secs_f64();
            let last = client.stream_bounds().await?.last;
            while relay.poll(&client).await? < last {}
            let delay_seconds = began.elapsed().as_secs_f64() - rush_seconds;
            Ok(RushTimes { rush_seconds, delay_seconds })
        })
    }

    async fn rush(&self, shop: &Shop, workload: &Workload, sales: u64) -> Result<(), BenchError> {
        let began = Instant::now();
        let mut buyers = JoinSet::<Result<(), BenchError>>::new();
        for first in (0..sales).step_by(SALES_AT_ONCE as usize) {
            let due = Duration::from_secs_f64(first as f64 / self.rate as f64);
            sleep(due.saturating_sub(began.elapsed())).await;
            for number in first..sales.min(first + SALES_AT_ONCE) {
                if buyers.len() == BUYERS_MAX {
                    buyers.join_next().await.expect("buyers are waiting").map_err(failed)??;
                }
                buyers.spawn(buy(shop.clone(), workload.cart(number).for_shop()));
            }
        }
        buyers.join_all().await.into_iter().collect()
    }
}

async fn buy(shop: Shop, cart: Cart) -> Result<(), BenchError> {
    settle(&shop, hold(&shop, cart).await?).await
}

fn format_report(report: &RelayRushReport) -> String {
    let mut text = format!("{}\n  {} sales\n", report.machine.summary(), report.sales);
    let rows = [("all kinds", &report.all_kinds), ("--kinds confirmed", &report.only_confirmed)];
    for (name, RushTimes { rush_seconds, delay_seconds }) in rows {
        text += &format!(
            "    {name:<19}the rush took {rush_seconds:.1} s, and the broker had the last order \
             {delay_seconds:.1} s later\n"
        );
    }
    text
}
