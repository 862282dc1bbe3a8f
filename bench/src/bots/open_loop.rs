//! Sends the requests of the honest buyers, or those of the scripts, at a fixed rate.

use std::collections::BTreeMap;

use super::adapter::{AnswerClass, BotsAdapter};
use super::plan::BotsPlan;
use super::sender::SenderKind;
use super::shop::BotsShop;
use crate::driver::{LoadPlan, RequestPacing, drive};
use crate::error::BenchError;
use crate::measure::Measurement;

/// An open loop whose requests are prepared.
pub(super) struct OpenLoop {
    are_honest: bool,
    load: LoadPlan,
    rate: f64,
    adapter: BotsAdapter,
}

/// The result of an open loop.
pub(super) struct OpenLoopOutcome {
    pub(super) are_honest: bool,
    pub(super) offered_rate: f64,
    pub(super) measured: Measurement,
    pub(super) answers: BTreeMap<AnswerClass, u64>,
}

impl OpenLoop {
    /// Prepares the requests of the honest buyers, or those of the scripts.
    pub(super) fn new(plan: &BotsPlan, shop: &mut BotsShop, are_honest: bool) -> Self {
        let (rate, sender_of): (f64, fn(u64) -> SenderKind) = match are_honest {
            true => (plan.honest_rate(), |_| SenderKind::Honest),
            false => (plan.rate - plan.honest_rate(), SenderKind::script),
        };
        let load = LoadPlan { pacing: RequestPacing::Open { per_second: rate }, ..plan.load };
        let count = (rate * (load.warm_up + load.measure).as_secs_f64()) as u64 + 1;
        Self { are_honest, load, rate, adapter: BotsAdapter::new(shop.prepare(count, sender_of)) }
    }

    pub(super) fn run(mut self, shop: &BotsShop) -> Result<OpenLoopOutcome, BenchError> {
        let (address, process) = (shop.server.address(), shop.server.process());
        let measured = drive(&mut self.adapter, address, &self.load, Some(&process), &mut |_| {})?;
        Ok(OpenLoopOutcome {
            are_honest: self.are_honest,
            offered_rate: self.rate,
            measured,
            answers: self.adapter.answers,
        })
    }
}
