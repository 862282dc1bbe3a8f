//! Runs the same workers with `XREADGROUP` and `XACK` against the Redis port of Sluice and against
//! Redis. The entries have the same fields, and both servers sync an acknowledgement before they
//! answer it.

use std::net::SocketAddr;

use serde::Serialize;

use super::args::{GROUP, StreamArgs};
use super::consumer::{ConsumptionResult, ConsumptionTimer};
use super::fill::{fill, open_drop};
use super::redis::{RedisConsumer, STREAM};
use crate::connection::connect;
use crate::error::BenchError;
use crate::process::ProcessStats;
use crate::protocol::redis::call;
use crate::server::redis::{REDIS_SERVER, RedisDurability, RedisServer};
use crate::server::sluice::SluiceServer;

pub(super) const WORKERS: usize = 8;

/// The `COUNT` of each read.
pub(super) const COUNT: usize = 100;

/// Adds a thousand entries with the fields in its arguments.
const ADD_THOUSAND: &str =
    "for _ = 1, 1000 do redis.call('XADD', KEYS[1], '*', unpack(ARGV)) end return 0";

/// The results of each round.
#[derive(Debug, Default, Serialize)]
pub(super) struct WorkerRounds {
    pub(super) sluice: Vec<ConsumptionResult>,
    /// Empty if Redis is not installed.
    pub(super) redis: Vec<ConsumptionResult>,
}

impl StreamArgs {
    /// Adds one round with new servers.
    pub(super) fn worker_round(&self, rounds: &mut WorkerRounds) -> Result<(), BenchError> {
        let folder = &self.server.bench.folder;
        let create = ["XGROUP", "CREATE", STREAM, GROUP, "0", "MKSTREAM"];
        let sluice = SluiceServer::start(folder, &self.server.settings)?;
        call(&mut connect(sluice.redis_address())?, &create)?;
        fill(&mut open_drop(sluice.address())?, sluice.address(), self.events)?;
        let fields = RedisConsumer::new(connect(sluice.redis_address())?).last_fields()?;
        let result = work(sluice.redis_address(), sluice.process())?;
        rounds.sluice.push(result);
        drop(sluice);

        let redis = match RedisServer::start(REDIS_SERVER, folder, RedisDurability::Always) {
            Err(BenchError::NoRedis(_)) => return Ok(()),
            started => started?,
        };
        let mut stream = connect(redis.address())?;
        call(&mut stream, &create)?;
        let mut add = vec!["EVAL", ADD_THOUSAND, "1", STREAM];
        add.extend(fields.iter().map(String::as_str));
        for _ in 0..result.events.div_ceil(1000) {
            call(&mut stream, &add)?;
        }
        rounds.redis.push(work(redis.address(), redis.process())?);
        Ok(())
    }
}

fn work(address: SocketAddr, server: ProcessStats) -> Result<ConsumptionResult, BenchError> {
    let timer = ConsumptionTimer::begin(server);
    let start = |number: usize| {
        std::thread::spawn(move || {
            RedisConsumer::new(connect(address)?).consume_all(&number.to_string(), COUNT, 1)
        })
    };
    let workers: Vec<_> = (0..WORKERS).map(start).collect();
    let counts = workers.into_iter().map(|worker| worker.join().expect("a worker does not panic"));
    Ok(timer.end(counts.sum::<Result<_, _>>()?))
}
