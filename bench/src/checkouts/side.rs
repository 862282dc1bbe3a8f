//! One side of the comparison: its servers, and the processes of its shop.
//!
//! A program gets its own number, and then `sluice URLS`, or `valkey URL` and the digests of the
//! scripts. For each line `FORM CALLERS SECONDS` of its input, it buys for this long. Those for
//! Node, Java, Go and asyncio take `durable URL`. That for Node also takes `tuned URL`, and the
//! line `rush CALLERS BUYERS`.
//!
//! It prints the number of its buyers, how many have bought a unit, how many have given theirs up,
//! the seconds, and the p50 and the p99 of a call in milliseconds. It ends with an error if a call
//! is refused for another reason than the stock.

use std::path::Path;
use std::process::Command;
use std::time::Duration;

use serde::{Deserialize, Serialize};

use super::plan::{CheckoutJob, CheckoutPlan};
use super::servers::CheckoutServers;
use crate::error::BenchError;
use crate::measure::median;
use crate::process::ProcessStats;
use crate::shops::ShopProgram;

/// Servers are quiet if they use less than this processor time in one interval.
const QUIET_SECONDS: f64 = 0.015;
const QUIET_INTERVAL: Duration = Duration::from_millis(150);
const QUIET_INTERVALS_MAX: usize = 40;

#[derive(Clone, Debug, Deserialize, Serialize)]
pub(super) struct CheckoutSample {
    /// What the callers are, such as threads.
    pub(super) form: String,
    /// Until the last buyer has an answer.
    pub(super) seconds: f64,
    pub(super) calls_per_checkout: f64,
    /// Checkouts a second.
    pub(super) rate: f64,
    /// Of one call. With several processes, it is the median of their figures.
    pub(super) p50_ms: f64,
    pub(super) p99_ms: f64,
    /// Processor time for a checkout.
    pub(super) shop_cpu_us: f64,
    pub(super) servers_cpu_us: f64,
}

pub(super) struct CheckoutSide<'a> {
    programs: Vec<ShopProgram>,
    servers: &'a dyn CheckoutServers,
    plan: CheckoutPlan,
    form: &'static str,
    sold: u64,
    released: u64,
}

impl<'a> CheckoutSide<'a> {
    pub(super) fn start(
        plan: CheckoutPlan,
        installed: &Path,
        servers: &'a dyn CheckoutServers,
    ) -> Result<Self, BenchError> {
        let mut programs = Vec::new();
        for number in 0..plan.processes() {
            let mut command = Command::new(installed.join(plan.program()));
            command.arg(number.to_string());
            servers.configure(&mut command);
            programs.push(ShopProgram::start(&mut command)?);
        }
        // The start of a runtime must not take processor time from a measurement.
        wait_until_quiet(&Vec::from_iter(programs.iter().map(ShopProgram::process)));
        Ok(Self { programs, servers, plan, form: plan.forms()[0], sold: 0, released: 0 })
    }

    /// Lets one caller buy until the drop has sold its `units`.
    pub(super) fn sell_out(&mut self, units: u64) -> Result<(), BenchError> {
        while self.sold < units {
            self.programs[0].send(&format!("{} 1 0.1\n", self.form))?;
            let [_, sold, _, _, _, _] = self.programs[0].receive()?;
            if sold == 0.0 {
                return Err(BenchError::CheckFailed("carts are refused while units are left"));
            }
            self.sold += sold as u64;
        }
        Ok(())
    }

    /// Lets the runtime compile its code, and chooses the form that has reached the highest rate.
    pub(super) fn warm_up(&mut self, seconds: f64) -> Result<(), BenchError> {
        let mut highest = 0.0;
        for form in self.plan.forms().repeat(self.plan.warm_ups()) {
            let rate = self.run(form, seconds)?.rate;
            if rate > highest {
                highest = rate;
                self.form = form;
            }
        }
        Ok(())
    }

    pub(super) fn measure(&mut self, seconds: f64) -> Result<CheckoutSample, BenchError> {
        self.run(self.form, seconds)
    }

    pub(super) fn rush(&mut self, buyers: u64, units: u64) -> Result<CheckoutSample, BenchError> {
        let sample = self.run("rush", buyers as f64)?;
        if self.sold != units || self.released != (self.sold + self.released) / 3 {
            return Err(BenchError::CheckFailed("a rush has not sold exactly its units"));
        }
        Ok(sample)
    }

    fn run(&mut self, form: &str, length: f64) -> Result<CheckoutSample, BenchError> {
        let callers = self.plan.callers / self.plan.processes();
        let shop: Vec<_> = self.programs.iter().map(ShopProgram::process).collect();
        let servers = self.servers.processes();
        let shop_before = cpu_seconds(&shop);
        let servers_before = cpu_seconds(&servers);
        for program in &mut self.programs {
            program.send(&format!("{form} {callers} {length}\n"))?;
        }
        let lines = self.programs.iter_mut().map(ShopProgram::receive);
        let lines: Vec<[f64; 6]> = lines.collect::<Result<_, _>>()?;
        let column = |index: usize| Vec::from_iter(lines.iter().map(|line| line[index]));
        let [checkouts, sold, released] = [0, 1, 2].map(|index| column(index).iter().sum::<f64>());
        let [seconds, p50_ms, p99_ms] = [3, 4, 5].map(|index| median(&column(index)));
        let is_right = match self.plan.job {
            CheckoutJob::Buy => sold == checkouts,
            CheckoutJob::SoldOut => sold == 0.0,
            CheckoutJob::Rush => checkouts == length,
        };
        if !is_right {
            return Err(BenchError::CheckFailed("a cart was wrongly sold or refused"));
        }
        self.sold += sold as u64;
        self.released += released as u64;
        wait_until_quiet(&servers);
        Ok(CheckoutSample {
            form: self.form.to_owned(),
            seconds,
            calls_per_checkout: (checkouts + sold + released) / checkouts,
            rate: checkouts / seconds,
            p50_ms,
            p99_ms,
            shop_cpu_us: (cpu_seconds(&shop) - shop_before) * 1e6 / checkouts,
            servers_cpu_us: (cpu_seconds(&servers) - servers_before) * 1e6 / checkouts,
        })
    }

    pub(super) fn check_sales(&self) -> Result<(), BenchError> {
        if self.servers.has_sold(self.sold, self.released)? {
            return Ok(());
        }
        Err(BenchError::CheckFailed("the servers have not sold what the shop has counted"))
    }
}

/// Work that the servers have put off counts as theirs, and must not slow the other side down.
pub(super) fn wait_until_quiet(servers: &[ProcessStats]) {
    for _ in 0..QUIET_INTERVALS_MAX {
        let before = cpu_seconds(servers);
        std::thread::sleep(QUIET_INTERVAL);
        if cpu_seconds(servers) - before < QUIET_SECONDS {
            return;
        }
    }
}

pub(super) fn cpu_seconds(processes: &[ProcessStats]) -> f64 {
    processes.iter().filter_map(ProcessStats::cpu_seconds).sum()
}
