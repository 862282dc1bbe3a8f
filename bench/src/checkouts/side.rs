//! One side of the comparison: its servers, and the processes of its shop.
//!
//! A program gets its own number, and then `sluice URLS [TOKEN_FILE]` or `valkey URL DIGEST
//! DIGEST`. With TLS, `SHOP_CA_FILE` is set. For each line `CALLERS SECONDS` of its input, it buys
//! for this long. It prints the number of its checkouts, how many of them have sold a unit, their
//! rate, and the median time of a call in milliseconds. It ends with an error if a call is refused
//! for another reason than the stock.

use std::path::Path;
use std::process::Command;
use std::time::Duration;

use serde::Serialize;

use super::CheckoutShop;
use super::servers::CheckoutServers;
use crate::error::BenchError;
use crate::measure::median;
use crate::packages::program::ShopProgram;
use crate::process::ProcessStats;

/// Servers are quiet if they use less than this processor time in one interval.
const QUIET_SECONDS: f64 = 0.015;
const QUIET_INTERVAL: Duration = Duration::from_millis(150);
const QUIET_INTERVALS_MAX: usize = 40;

#[derive(Clone, Copy, Debug, Serialize)]
pub(super) struct CheckoutSample {
    /// Checkouts a second.
    pub(super) rate: f64,
    /// Of one call. With several processes, it is the median of their medians.
    pub(super) p50_ms: f64,
    /// Processor time for a checkout.
    pub(super) shop_cpu_us: f64,
    pub(super) servers_cpu_us: f64,
}

pub(super) struct CheckoutSide<'a> {
    programs: Vec<ShopProgram>,
    servers: &'a dyn CheckoutServers,
    shop: CheckoutShop,
    sold: u64,
}

impl CheckoutSample {
    /// The median of each figure.
    pub(super) fn median(rounds: &[Self]) -> Self {
        let of = |figure: fn(&Self) -> f64| median(&Vec::from_iter(rounds.iter().map(figure)));
        Self {
            rate: of(|it| it.rate),
            p50_ms: of(|it| it.p50_ms),
            shop_cpu_us: of(|it| it.shop_cpu_us),
            servers_cpu_us: of(|it| it.servers_cpu_us),
        }
    }
}

impl<'a> CheckoutSide<'a> {
    pub(super) fn start(
        shop: CheckoutShop,
        installed: &Path,
        servers: &'a dyn CheckoutServers,
        ca_file: Option<&Path>,
    ) -> Result<Self, BenchError> {
        let mut programs = Vec::new();
        for number in 0..shop.processes {
            let mut command = Command::new(installed.join(shop.program));
            command.arg(number.to_string()).envs(ca_file.map(|file| ("SHOP_CA_FILE", file)));
            servers.configure(&mut command);
            programs.push(ShopProgram::start(&mut command)?);
        }
        Ok(Self { programs, servers, shop, sold: 0 })
    }

    /// Lets one caller buy until the drop has sold its `units`.
    pub(super) fn sell_out(&mut self, units: u64) -> Result<(), BenchError> {
        while self.sold < units {
            self.programs[0].send("1 0.1\n")?;
            let [_, sold, _, _] = self.programs[0].receive()?;
            if sold == 0.0 {
                return Err(BenchError::CheckFailed("carts are refused while units are left"));
            }
            self.sold += sold as u64;
        }
        Ok(())
    }

    pub(super) fn measure(&mut self, seconds: f64) -> Result<CheckoutSample, BenchError> {
        let shop: Vec<_> = self.programs.iter().map(ShopProgram::process).collect();
        let servers = self.servers.processes();
        let shop_before = cpu_seconds(&shop);
        let servers_before = cpu_seconds(&servers);
        for program in &mut self.programs {
            program.send(&format!("{} {seconds}\n", self.shop.callers))?;
        }
        let mut checkouts = 0.0;
        let mut rate = 0.0;
        let mut medians_ms = Vec::new();
        for program in &mut self.programs {
            let [own_checkouts, sold, own_rate, median_ms] = program.receive()?;
            let expected = if self.shop.is_sold_out { 0.0 } else { own_checkouts };
            if sold != expected {
                return Err(BenchError::CheckFailed("a cart was wrongly sold or refused"));
            }
            self.sold += sold as u64;
            checkouts += own_checkouts;
            rate += own_rate;
            medians_ms.push(median_ms);
        }
        wait_until_quiet(&servers);
        Ok(CheckoutSample {
            rate,
            p50_ms: median(&medians_ms),
            shop_cpu_us: (cpu_seconds(&shop) - shop_before) * 1e6 / checkouts,
            servers_cpu_us: (cpu_seconds(&servers) - servers_before) * 1e6 / checkouts,
        })
    }

    pub(super) fn check_sales(&self) -> Result<(), BenchError> {
        if self.servers.has_sold(self.sold)? {
            return Ok(());
        }
        Err(BenchError::CheckFailed("the servers have not sold what the shop has counted"))
    }
}

/// Work that the servers have put off counts as theirs, and must not slow the other side down.
fn wait_until_quiet(servers: &[ProcessStats]) {
    for _ in 0..QUIET_INTERVALS_MAX {
        let before = cpu_seconds(servers);
        std::thread::sleep(QUIET_INTERVAL);
        if cpu_seconds(servers) - before < QUIET_SECONDS {
            return;
        }
    }
}

fn cpu_seconds(processes: &[ProcessStats]) -> f64 {
    processes.iter().filter_map(ProcessStats::cpu_seconds).sum()
}
