//! `sluice drill`: rehearses a restore and its catch-up on a node that is thrown away.
//!
//! It only reads the backup and the record of the orders, and it never ends the pause.
//!
//! - `scratch_node`: the folder and the processes
//! - `report`: what has come back, and what would be left to do

mod report;
mod scratch_node;

use std::ffi::OsString;
use std::path::PathBuf;
use std::sync::Arc;
use std::time::{Duration, Instant};

use clap::{Args, ValueHint};
use serde_json::{Value as Json, json};
use sluice_client::Client;
use sluice_postgres::reconcile::DATABASE_TIMEOUT_DEFAULT;
use sluice_sink::reconcile::record::Record;
use tokio::runtime::Runtime;
use tokio::signal::unix::{SignalKind, signal};
use tokio::sync::oneshot;

use self::scratch_node::{ScratchAccess, ScratchNode, internal};
use super::catch_up;
use super::reconcile_databases::{DatabaseArgs, OrderTargets, only_flags};
use super::record_files::RecordFiles;
use crate::command::input::arguments::parse_count;
use crate::command::input::file::usage_error;
use crate::command::input::signals::stop_signal;
use crate::command::ops_client::OpsClient;
use crate::command::output::{CommandError, CommandOutput, Exit, printer};

/// The longest deadline of a client. The node shares the machine with other work.
const DEADLINE: Duration = Duration::from_secs(60);

/// The end of `sluice drill --help`.
const EXIT_CODES: &str = "\
Exit codes:
   0  the restore and the catch-up have succeeded, without findings
   1  the catch-up is incomplete, or has findings
   2  the command line is wrong, or the record does not belong to the backup
   3  the database did not answer, or the drill was interrupted
   4  the backup cannot be used";

/// Rehearse a restore and its catch-up, without changing anything that is live.
#[derive(Debug, Args)]
#[command(after_help = EXIT_CODES, mut_args(only_flags))]
pub struct DrillArgs {
    /// A file, a folder for its newest backup, or - for standard input
    #[arg(value_name = "BACKUP", value_hint = ValueHint::AnyPath)]
    backup: PathBuf,
    /// File with the key that has encrypted the secrets in the backup
    #[arg(long, value_name = "FILE", value_hint = ValueHint::FilePath)]
    backup_key_file: Option<PathBuf>,
    /// Leave out the secrets and a sealed log, because the backup's key is not at hand
    #[arg(long)]
    without_secrets: bool,
    /// Continue although the data is from a later time than the clock of this machine
    #[arg(long)]
    trust_clock: bool,
    #[command(flatten)]
    database: DatabaseArgs,
    #[command(flatten)]
    files: RecordFiles,
    /// Maximum number of findings to list. All are counted
    #[arg(long, value_name = "N", default_value = "1000", value_parser = parse_count)]
    limit: u64,
    /// Print JSON instead of text
    #[arg(long)]
    json: bool,
}

impl DrillArgs {
    pub(crate) fn run(self) -> Exit {
        let as_json = self.json;
        let drill = Arc::new(self).run_until_signal();
        printer::print_result(new_runtime().and_then(|runtime| runtime.block_on(drill)), as_json)
    }

    async fn run_until_signal(self: Arc<Self>) -> Result<CommandOutput, CommandError> {
        let stop = stop_signal().map_err(internal)?;
        let mut hangup = signal(SignalKind::hangup()).map_err(internal)?;
        let message = "the drill was interrupted. Its node and its folder are removed";
        let interrupted = CommandError::new(Exit::Unavailable, "interrupted", message);
        tokio::select! {
            // Ctrl-C also ends the child processes, which is no failure of the backup.
            biased;
            () = stop => Err(interrupted),
            _ = hangup.recv() => Err(interrupted),
            result = self.rehearse() => result,
        }
    }

    async fn rehearse(self: Arc<Self>) -> Result<CommandOutput, CommandError> {
        // A wrong flag must not cost a whole restore.
        self.tables()?;
        let mut node = ScratchNode::create()?;
        let started = Instant::now();
        let restored = node.restore(&self.restore_arguments()).await?;
        let restore_took = started.elapsed();
        let access = node.start().await?;
        let took = json!({
            "restore_took_ms": restore_took.as_millis() as u64,
            "start_took_ms": (started.elapsed() - restore_took).as_millis() as u64,
        });
        // Reading a file can block, and a signal must not wait for it.
        let (sender, receiver) = oneshot::channel();
        let work = move || {
            let examine = self.examine(&access, &restored);
            let _ = sender.send(new_runtime().and_then(|runtime| runtime.block_on(examine)));
        };
        std::thread::Builder::new().name("drill".into()).spawn(work).map_err(internal)?;
        Ok(receiver.await.map_err(internal)??.fields(took))
    }

    /// Catches up, and describes the result. `restored` is the output of the restore.
    async fn examine(
        &self,
        access: &ScratchAccess,
        restored: &Json,
    ) -> Result<CommandOutput, CommandError> {
        let builder = Client::builder().token(access.token.clone()).deadline(DEADLINE);
        let client = builder.connect_deadline(DEADLINE).connect(&access.address).await?;
        if !self.database.is_given() && !self.files.is_given() {
            return report::describe(report::without_catch_up(), &client, restored, false).await;
        }
        let started = Instant::now();
        let output = self.catch_up(&client, access).await?;
        let took_ms = started.elapsed().as_millis() as u64;
        let output = report::describe(output, &client, restored, self.files.has_payments()).await?;
        Ok(output.field("catch_up_took_ms", took_ms))
    }

    async fn catch_up(
        &self,
        client: &Client,
        access: &ScratchAccess,
    ) -> Result<CommandOutput, CommandError> {
        let mut saved = self.files.read(client).await?;
        if let Some(tables) = self.tables()? {
            let mut databases = tables.connect(false, DATABASE_TIMEOUT_DEFAULT).await?;
            match Record::read_tables(client, &mut databases).await {
                Ok(record) => saved.record = Some(record),
                Err(error) => return catch_up::failure(error),
            }
        }
        let ops = OpsClient::with_token(&access.ops, &access.token, DEADLINE);
        catch_up::run((client, &ops), None, saved, self.limit as usize).await
    }

    fn tables(&self) -> Result<Option<OrderTargets>, CommandError> {
        if !self.database.is_given() {
            return Ok(None);
        }
        if self.files.has_messages() {
            return Err(usage_error("a drill takes either messages or a table: run one for each"));
        }
        self.database.targets().map(Some)
    }

    fn restore_arguments(&self) -> Vec<OsString> {
        let mut arguments = Vec::new();
        if let Some(file) = &self.backup_key_file {
            arguments.extend(["--backup-key-file".into(), file.into()]);
        }
        arguments.extend(self.without_secrets.then(|| "--without-secrets".into()));
        arguments.extend(self.trust_clock.then(|| "--trust-clock".into()));
        arguments.extend(["--".into(), self.backup.clone().into()]);
        arguments
    }
}

fn new_runtime() -> Result<Runtime, CommandError> {
    tokio::runtime::Builder::new_current_thread().enable_all().build().map_err(internal)
}
