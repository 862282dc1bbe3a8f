//! Measures one consumer that reads all events: from the server's memory, and from its files.
//!
//! After a clean stop, a server starts from a snapshot and has no events in memory, so it reads
//! them from files. The files are in the page cache, so the speed of the disk has no influence.
//! Deliberately not here: the consumer ([`super::consumer`]).

use sluice_client::{Client, GroupSettings, Start};

use super::args::{GROUP, StreamArgs};
use super::consumer::{ConsumptionResult, consume_all};
use super::fill::{fill, put_on_sale};
use crate::args::ServerBenchArgs;
use crate::error::BenchError;
use crate::runtime::runtime;
use crate::server::sluice::{SluiceServer, create_data_folder};

impl StreamArgs {
    /// Reads the events from the memory of a new server. Also returns how many reservations a
    /// second were granted while the events were made.
    pub(super) fn consume_from_memory(&self) -> Result<(ConsumptionResult, f64), BenchError> {
        let ServerBenchArgs { bench, settings } = &self.server;
        let server = SluiceServer::start(&bench.folder, settings)?;
        create_group(&server)?;
        let reservation_rate =
            fill(&mut put_on_sale(server.address())?, server.address(), self.events)?;
        Ok((consume_all(&server)?, reservation_rate))
    }

    /// Reads the events from the files of a restarted server.
    pub(super) fn consume_from_files(&self) -> Result<ConsumptionResult, BenchError> {
        let ServerBenchArgs { bench, settings } = &self.server;
        let temp_folder = create_data_folder(&bench.folder)?;
        let data_folder = temp_folder.path().join("data");
        let server = SluiceServer::start_on(&data_folder, settings)?;
        fill(&mut put_on_sale(server.address())?, server.address(), self.disk_events)?;
        drop(server);
        consume_all(&SluiceServer::start_on(&data_folder, settings)?)
    }
}

/// Creates the group of the consumer. The server keeps only a few events in memory that no group
/// needs, so the group must exist before the events are made.
fn create_group(server: &SluiceServer) -> Result<(), BenchError> {
    runtime()?.block_on(async {
        let client = Client::connect(&server.url()).await?;
        match client.create_group(GROUP, Start::Beginning, &GroupSettings::default()).await? {
            outcome if outcome.is_done() => Ok(()),
            other => Err(BenchError::Protocol(format!("the group was not created: {other:?}"))),
        }
    })
}
