//! `sluice-bench restart`: how long a node that stores many holds needs from its start to
//! its first answer.
//!
//! After a clean stop, a snapshot contains the whole state. After a kill, the node also applies the
//! log entries since the last snapshot. In both cases the files are in the page cache, so the speed
//! of the disk has no influence. Deliberately not here: whether all data is still there. The tests
//! check that.

use std::path::Path;
use std::time::{Duration, Instant};

use clap::Args;
use indicatif::{ProgressBar, ProgressStyle};
use serde::Serialize;

use crate::args::ServerBenchArgs;
use crate::connection::LoadConnection;
use crate::error::BenchError;
use crate::machine::Machine;
use crate::measure::median;
use crate::protocol::ProtocolAdapter;
use crate::protocol::sluice::{CARTS_MAX, SluiceAdapter};
use crate::server::sluice::{SluiceServer, create_data_folder};
use crate::workload::WorkloadKind;

/// The benchmark fails if the server accepts no hold for this long.
const STALL_MAX: Duration = Duration::from_secs(30);

/// Measure restarts
#[derive(Debug, Args)]
pub struct RestartArgs {
    /// Make this many holds in each round
    #[arg(long, default_value_t = 1_000_000)]
    live: u64,
    /// Restart this many times after a kill and after a clean stop; the report shows the median
    #[arg(long, default_value_t = 3, value_parser = clap::value_parser!(u32).range(1..))]
    rounds: u32,
    #[command(flatten)]
    server: ServerBenchArgs,
}

#[derive(Debug, Serialize)]
struct RestartReport<'a> {
    machine: Machine,
    settings: &'a [String],
    /// Number of holds in the last round.
    live: u64,
    /// Median time from the start of the process after a kill until the first hold is
    /// answered, in seconds.
    after_kill_seconds: f64,
    /// The same time after a clean stop.
    after_stop_seconds: f64,
    /// The times after a kill in each round, in seconds.
    after_kill: Vec<f64>,
    /// The times after a clean stop in each round, in seconds.
    after_stop: Vec<f64>,
}

impl RestartArgs {
    /// Runs all rounds and prints the report.
    ///
    /// # Errors
    /// If the server cannot be started or reached, or the connection to it is lost.
    pub fn run(self) -> Result<(), BenchError> {
        let ServerBenchArgs { bench, settings } = &self.server;
        let mut live = 0;
        let (mut after_kill, mut after_stop) = (Vec::new(), Vec::new());
        for _ in 0..self.rounds {
            // Each round needs new data. The previous round has ended with a clean stop, which
            // leaves no log entries for the restart after the kill to apply.
            let temp_folder = create_data_folder(&bench.folder)?;
            let data_folder = temp_folder.path().join("data");
            let mut server = SluiceServer::start_on(&data_folder, settings)?;
            let mut adapter = SluiceAdapter::open_drop(WorkloadKind::Hot, server.address())?;
            self.make_holds(&server, &mut adapter)?;
            server.kill();
            server = self.start(&data_folder, &mut adapter, &mut after_kill)?;
            drop(server);
            drop(self.start(&data_folder, &mut adapter, &mut after_stop)?);
            live = adapter.response_counts().accepted;
        }
        let report = RestartReport {
            machine: Machine::here(&bench.folder),
            settings,
            live,
            after_kill_seconds: median(&after_kill),
            after_stop_seconds: median(&after_stop),
            after_kill,
            after_stop,
        };
        bench.print_report(&report, |report| {
            format!(
                "{}\nfirst answer with {} holds: {:.2} s after a kill, {:.2} s after a clean stop",
                report.machine.summary(),
                report.live,
                report.after_kill_seconds,
                report.after_stop_seconds
            )
        });
        Ok(())
    }

    /// Makes `self.live` holds.
    fn make_holds(
        &self,
        server: &SluiceServer,
        adapter: &mut SluiceAdapter,
    ) -> Result<(), BenchError> {
        let style = ProgressStyle::with_template("{msg} {wide_bar} {pos}/{len}")
            .expect("the template is valid");
        let bar = ProgressBar::new(self.live).with_style(style).with_message("holding");
        hold_carts(server, adapter, self.live, &bar)?;
        bar.finish_and_clear();
        Ok(())
    }

    /// Starts a server on this data. Appends the time until its first answer, in seconds, to
    /// `times`.
    fn start(
        &self,
        data_folder: &Path,
        adapter: &mut SluiceAdapter,
        times: &mut Vec<f64>,
    ) -> Result<SluiceServer, BenchError> {
        let began = Instant::now();
        let server = SluiceServer::start_on(data_folder, &self.server.settings)?;
        hold_carts(&server, adapter, 1, &ProgressBar::hidden())?;
        times.push(began.elapsed().as_secs_f64());
        Ok(server)
    }
}

/// Makes exactly `count` holds. If the server does not accept a request, sends a new one
/// instead.
fn hold_carts(
    server: &SluiceServer,
    adapter: &mut SluiceAdapter,
    count: u64,
    bar: &ProgressBar,
) -> Result<(), BenchError> {
    let target = adapter.response_counts().accepted + count;
    let mut connection = LoadConnection::open(server.address(), adapter)?;
    let (mut missing, mut progressed) = (count, Instant::now());
    while missing > 0 {
        if connection.in_flight() == 0 {
            // The due times are 0, because no latencies are measured.
            connection.send_burst(adapter, missing.min(CARTS_MAX.into()) as u32, 0.0, 0.0);
        }
        connection.write()?;
        connection.read(adapter, |_| {})?;
        let remaining = target - adapter.response_counts().accepted;
        if remaining < missing {
            (missing, progressed) = (remaining, Instant::now());
            bar.set_position(count - missing);
        } else if progressed.elapsed() > STALL_MAX {
            let advice = "the server accepts no more holds: raise `-- --records-max`";
            return Err(BenchError::Protocol(advice.to_owned()));
        }
        std::thread::yield_now();
    }
    Ok(())
}
