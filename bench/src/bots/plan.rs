//! The loads of the workload `bots`.

use serde::Serialize;

use crate::driver::{LoadPlan, RequestPacing};
use crate::error::BenchError;

/// The share of the requests that come from honest buyers.
const HONEST_SHARE: f64 = 0.05;

/// The largest number of requests in one open loop. Each prepared request needs 154 bytes.
const REQUESTS_MAX: f64 = 20e6;

/// A closed loop lasts this part of an open loop.
const COST_TIME_DIVISOR: u32 = 5;

/// What the measurement does.
#[derive(Clone, Copy, Debug, Serialize)]
pub struct BotsPlan {
    /// The load of one open loop. The honest buyers and the scripts each get this number of
    /// connections, and their part of the rate.
    pub(super) load: LoadPlan,
    /// The requests a second of the honest buyers and the scripts together.
    pub(super) rate: f64,
    pub(super) bans: u64,
    pub(super) rounds: u32,
}

impl BotsPlan {
    /// Creates the plan. `bans` and `rounds` must be at least 1.
    ///
    /// # Errors
    /// If a round would have no honest buyer, or more requests than fit into memory.
    pub fn new(load: LoadPlan, rate: f64, bans: u64, rounds: u32) -> Result<Self, BenchError> {
        let honest_buyers = rate * HONEST_SHARE * load.measure.as_secs_f64();
        let requests = rate * (load.warm_up + load.measure).as_secs_f64();
        if honest_buyers >= 1.0 && requests <= REQUESTS_MAX {
            return Ok(Self { load, rate, bans, rounds });
        }
        Err(BenchError::Usage(
            "--workload bots needs 20 to 20 million requests in a round: change --rate or --seconds",
        ))
    }

    pub(super) fn honest_rate(&self) -> f64 {
        self.rate * HONEST_SHARE
    }

    pub(super) fn cost_load(&self) -> LoadPlan {
        LoadPlan {
            pacing: RequestPacing::Closed,
            connections: 8,
            frame: 400,
            pipeline: 2,
            warm_up: self.load.warm_up / COST_TIME_DIVISOR,
            measure: self.load.measure / COST_TIME_DIVISOR,
        }
    }
}
