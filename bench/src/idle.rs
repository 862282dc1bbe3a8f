//! `sluice-bench idle`: processor time and memory of a node whose clients are connected but send
//! nothing.
//!
//! Deliberately not here: load.

use std::net::TcpStream;
use std::time::{Duration, Instant};

use clap::Args;
use serde::Serialize;

use crate::args::ServerBenchArgs;
use crate::connection::connect;
use crate::error::BenchError;
use crate::machine::Machine;
use crate::protocol::ProtocolAdapter;
use crate::protocol::sluice::SluiceAdapter;
use crate::server::sluice::SluiceServer;
use crate::workload::{Workload, WorkloadKind};

/// Pause after the clients have connected. It lets the server finish its startup work before the
/// measurement begins.
const SETTLE_TIME: Duration = Duration::from_secs(1);

/// Measure a node without load
#[derive(Debug, Args)]
pub struct IdleArgs {
    /// Connect this many clients that send nothing
    #[arg(long, default_value_t = 50)]
    clients: usize,
    /// Measure for this many seconds
    #[arg(long, default_value_t = 10.0)]
    seconds: f64,
    #[command(flatten)]
    server: ServerBenchArgs,
}

#[derive(Debug, Serialize)]
struct IdleReport<'a> {
    machine: Machine,
    settings: &'a [String],
    clients: usize,
    seconds: f64,
    /// Processor time of the server for each second, in milliseconds.
    cpu_ms_per_second: f64,
    /// Memory of the server before the clients connect, in bytes.
    resident_bytes_alone: u64,
    /// Memory of the server with its clients, in bytes.
    resident_bytes: u64,
}

impl IdleArgs {
    /// Runs the measurement and prints the report.
    ///
    /// # Errors
    /// If the server cannot be started or reached.
    pub fn run(self) -> Result<(), BenchError> {
        let ServerBenchArgs { bench, settings } = self.server;
        let server = SluiceServer::start(&bench.folder, &settings)?;
        let process = server.process();
        let process_ended = || BenchError::Protocol("the server has ended".to_owned());
        let mut adapter = SluiceAdapter::new(Workload::new(WorkloadKind::Hot));
        adapter.prepare(&mut connect(server.address())?)?;
        let resident_bytes_alone = process.resident_bytes().ok_or_else(process_ended)?;
        let clients = (0..self.clients).map(|_| {
            let mut stream = connect(server.address())?;
            adapter.handshake(&mut stream)?;
            Ok(stream)
        });
        let clients: Vec<TcpStream> = clients.collect::<Result<_, BenchError>>()?;
        std::thread::sleep(SETTLE_TIME);
        let (began, cpu_before) =
            (Instant::now(), process.cpu_seconds().ok_or_else(process_ended)?);
        std::thread::sleep(Duration::from_secs_f64(self.seconds));
        let cpu_seconds = process.cpu_seconds().ok_or_else(process_ended)? - cpu_before;
        let seconds = began.elapsed().as_secs_f64();
        let report = IdleReport {
            machine: Machine::here(&bench.folder),
            settings: &settings,
            clients: clients.len(),
            seconds,
            cpu_ms_per_second: cpu_seconds * 1000.0 / seconds,
            resident_bytes_alone,
            resident_bytes: process.resident_bytes().ok_or_else(process_ended)?,
        };
        bench.print_report(&report, |report| {
            format!(
                "{}\n{} idle clients: {:.2} ms of CPU a second, {} MiB of memory ({} without them)",
                report.machine.summary(),
                report.clients,
                report.cpu_ms_per_second,
                report.resident_bytes >> 20,
                report.resident_bytes_alone >> 20
            )
        });
        Ok(())
    }
}
