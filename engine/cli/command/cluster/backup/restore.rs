//! `sluice restore` and `sluice recover`: create the data directory of a new cluster, and say what
//! it has and what it may lack.

use std::fs::{File, Permissions};
use std::io::{self, BufReader, Read};
use std::os::unix::fs::PermissionsExt;
use std::path::{Path, PathBuf};

use clap::Args;
use serde_json::{Value as Json, json};
use sluice_server::backup::log_replay::{LogFault, LogReplayError, LogSummary, StoredLog};
use sluice_server::backup::restore::{
    Rescue, RescueError, RescueReport, RescuedSecrets, copy_path,
};
use sluice_server::config::{Config, ConfigArgs};
use sluice_storage::names::RESTORE_MARKER;
use sluice_storage::rescue::backup_file::BackupReader;
use sluice_storage::rescue::member_disks::MemberDisksError;
use sluice_storage::rescue::survivor::SurvivorError;

use super::event_file::catch_up_command;
use super::log_file::files_of;
use super::progress::ByteProgress;
use super::target::newest_in;
use crate::command::cluster::bootstrap::{load_config, serve_command};
use crate::command::input::file::{input_name, is_standard_input, usage_error};
use crate::command::input::time::Utc;
use crate::command::output::{CommandError, CommandOutput, Exit, printer};

const NEXT_STEPS: &str = "The new cluster sells nothing yet. Stop all old nodes, start this one, \
    and run `sluice reconcile --catch-up`. Then count the stock, and run `sluice resume`.";

const LOSSLESS_NOTE: &str = "Each answered order is here, so no catch-up and no count is needed.";

const LOSSLESS_STEPS: &str = "The new cluster sells nothing yet. Start this node, and the others \
    with empty directories. Then run `sluice resume`, and restart the doors and connectors.";

const EVENTS_NOTE: &str = "The folder also has the events since this backup. The catch-up command \
    above gives them to the restored cluster.";

const LEFT_OUT_NOTE: &str = "The drops and stored sales without secrets admit nobody who needs a \
    ticket, until you run `sluice drop key add` or `sluice door on`.";

const DROPS_NOTE: &str = "The drops without secrets admit nobody, until you apply their files \
    again after the catch-up. Their buyers must then join again.";

const RENEWED_NOTE: &str = "The drops with new secrets keep their entries and their finished \
    draws. But their places and tickets are void, so waiting buyers must join again.";

const NOT_CHECKED_NOTE: &str =
    "A restore needs the key of the secrets. To check it too, add --backup-key-file.";

const UNCOMMITTED_NOTE: &str = "The node did not know whether its last entries were committed. \
    Buyers may have their answers, so the stock includes them. But consumers get a gap for their \
    events, because a later leader may have used these sequences.";

const LOG_STEPS: &str = "The new cluster sells nothing yet. Stop all old nodes, and start this \
    one. Add the last instant with `sluice reconcile --catch-up`, and run `sluice resume`.";

const TORN_NOTE: &str = "The last write to the log was interrupted, so its entry is left out.";

/// Create the data directory of a new cluster from a backup.
#[derive(Debug, Args)]
pub struct RestoreArgs {
    /// A file, a folder for its newest backup, or - for standard input
    #[arg(value_name = "BACKUP")]
    backup: PathBuf,
    /// Give up the ticket keys, the places and the log, because the key of the backup is lost
    #[arg(long)]
    without_secrets: bool,
    /// Apply the log after the backup only up to the entry before this one
    #[arg(long, value_name = "INDEX", conflicts_with = "without_secrets")]
    before_entry: Option<u64>,
    #[command(flatten)]
    rescue: RescueArgs,
}

/// Create the data directory of a new cluster from those of stopped nodes.
#[derive(Debug, Args)]
pub struct RecoverArgs {
    /// The data directory that has survived. It is not changed. --data names the new one
    #[arg(value_name = "OLD_DIR")]
    old: PathBuf,
    /// With --before-entry, the data directories of all other members
    #[arg(value_name = "OTHER_DIR", requires = "before_entry")]
    others: Vec<PathBuf>,
    /// Stop before this fatal log entry, which the nodes have named
    #[arg(long, value_name = "INDEX", conflicts_with = "snapshot_only")]
    before_entry: Option<u64>,
    /// Give up the changes after the newest snapshot, because the log cannot be read
    #[arg(long, conflicts_with = "others")]
    snapshot_only: bool,
    #[command(flatten)]
    rescue: RescueArgs,
}

#[derive(Debug, Args)]
struct RescueArgs {
    /// Only check the data, and show what it has
    #[arg(long)]
    verify: bool,
    /// Continue although the data is from a later time than the clock of this machine
    #[arg(long)]
    trust_clock: bool,
    /// Print JSON instead of text
    #[arg(long)]
    json: bool,
    #[command(flatten)]
    config: ConfigArgs,
}

impl RestoreArgs {
    pub(crate) fn run(&self) -> Exit {
        printer::print_result(self.restore(), self.rescue.json)
    }

    fn restore(&self) -> Result<CommandOutput, CommandError> {
        let config = load_config(&self.rescue.config)?;
        let is_folder = self.backup.is_dir() && !is_standard_input(&self.backup);
        let path = if is_folder { newest_in(&self.backup)? } else { self.backup.clone() };
        let name = input_name(&path);
        let unreadable = |error| usage_error(format!("cannot read {name}: {error}"));
        let mut input: Box<dyn Read> = if is_standard_input(&path) {
            Box::new(io::stdin().lock())
        } else {
            Box::new(BufReader::new(File::open(&path).map_err(unreadable)?))
        };
        let log =
            StoredLog { files: log_files(&path).map_err(unreadable)?, before: self.before_entry };
        let report = self
            .rescue
            .run(&config, |rescue| rescue.restore(&mut input, &log, !self.without_secrets));
        let report = report.map_err(|error| match error {
            RescueError::File(_) | RescueError::Image(_) => {
                to_error(&error, format!("{name}: {error}"))
            }
            _ => to_error(&error, error.to_string()),
        })?;
        let source = json!({ "file": path.display().to_string() });
        let output = self.rescue.output("restored", source, &config, &report);
        if let Some(log) = &report.stored_log {
            return Ok(describe_log(output, log));
        }
        Ok(match catch_up_command(&path, report.source.0) {
            Some(command) => output.command("catch_up_command", command).note(EVENTS_NOTE),
            None => output,
        })
    }
}

impl RecoverArgs {
    pub(crate) fn run(&self) -> Exit {
        printer::print_result(self.recover(), self.rescue.json)
    }

    fn recover(&self) -> Result<CommandOutput, CommandError> {
        let config = load_config(&self.rescue.config)?;
        let dirs: Vec<PathBuf> = [&self.old].into_iter().chain(&self.others).cloned().collect();
        if !self.rescue.verify
            && let Some(old) = dirs.iter().find(|old| is_within(&config.node.data, old))
        {
            let old = old.display();
            return Err(usage_error(format!(
                "{old} stays unchanged, so --data must name a new directory outside of it"
            )));
        }
        let create =
            || tempfile::Builder::new().permissions(Permissions::from_mode(0o700)).tempdir();
        let scratch = self.rescue.verify.then(create).transpose();
        let scratch = scratch
            .map_err(|error| usage_error(format!("cannot create a folder in TMPDIR: {error}")))?;
        let scratch = scratch.as_ref().map(|dir| dir.path());
        let result = self.rescue.run(&config, |rescue| match self.before_entry {
            Some(index) => rescue.recover_before(index, &dirs, scratch),
            None => Ok((rescue.recover(&self.old, scratch, !self.snapshot_only)?, Vec::new())),
        });
        let (report, doubts) = result.map_err(|error| {
            // A damaged file is named by its original, because the copy is gone.
            let copies =
                scratch.map_or_else(|| config.node.data.join(RESTORE_MARKER), PathBuf::from);
            let mut message = error.to_string();
            for (nth, old) in dirs.iter().enumerate() {
                let copy = copy_path(&copies, nth).display().to_string();
                message = message.replace(&copy, &format!("the copy of {}", old.display()));
            }
            to_error(&error, message)
        })?;
        let fields = json!({
            "old_data": self.old.display().to_string(),
            "snapshot_index": report.log.snapshot_index,
            "commit_index": report.log.commit_index,
            "uncommitted_entries": report.uncommitted.0,
            "uncommitted_events": report.uncommitted.1,
        });
        let output = self.rescue.output("recovered", fields, &config, &report);
        let Some(index) = self.before_entry else { return Ok(output) };
        let doubts: Vec<_> = doubts.iter().map(ToString::to_string).collect();
        Ok(output
            .fields(json!({ "before_entry": index, "lossless": report.is_lossless }))
            .note_if(
                !doubts.is_empty(),
                format!("Answered orders may be lost. {}", doubts.join(" ")),
            )
            .json_only(json!({ "doubts": doubts })))
    }
}

impl RescueArgs {
    fn run<T>(&self, config: &Config, work: impl FnOnce(&mut Rescue<'_>) -> T) -> T {
        let mut bar = ByteProgress::new();
        let progress = &mut |step, bytes| bar.advance(step, bytes);
        work(&mut Rescue {
            config,
            is_verification: self.verify,
            trusts_clock: self.trust_clock,
            progress,
        })
    }

    fn output(
        &self,
        outcome: &'static str,
        source: Json,
        config: &Config,
        report: &RescueReport,
    ) -> CommandOutput {
        let RescueReport { totals, secrets, missing_from_ms, .. } = *report;
        let mut output = CommandOutput::success("verified", source).fields(json!({
            "old_cluster": report.source.0.to_string(),
            "old_node": report.source.1,
            "old_nodes": report.old_node_addresses(),
            "products": totals.products,
            "records": totals.records,
            "stock": totals.stock,
            "free": totals.free,
            "held": totals.held,
            "sold": totals.sold,
            "last_sequence": report.log.commit_sequence,
            "events": report.events,
            "events_lost": report.events_lost,
            "secrets": <&str>::from(secrets),
            "missing_from_ms": missing_from_ms,
        }));
        output = if report.is_lossless {
            output.hide(&["missing_from_ms"]).note(LOSSLESS_NOTE)
        } else {
            output.note(format!("Sales from {} on may be missing.", Utc(missing_from_ms)))
        };
        output = output
            .note_if(report.uncommitted.1 > 0, UNCOMMITTED_NOTE)
            .note_if(secrets == RescuedSecrets::NotChecked, NOT_CHECKED_NOTE);
        if matches!(secrets, RescuedSecrets::LeftOut | RescuedSecrets::Renewed) {
            let sales: Vec<_> =
                report.sales_with_secrets.iter().map(|name| name.as_str()).collect();
            output = output
                .note_if(!sales.is_empty(), LEFT_OUT_NOTE)
                .field("sales_without_secrets", sales);
            let drops: Vec<_> = report.drops_with_draws.iter().map(|name| name.as_str()).collect();
            if !drops.is_empty() {
                output = match secrets {
                    RescuedSecrets::Renewed => {
                        output.field("drops_with_new_secrets", drops).note(RENEWED_NOTE)
                    }
                    _ => output.field("drops_without_secrets", drops).note(DROPS_NOTE),
                };
            }
        }
        let Some((cluster, next_sequence)) = report.new else { return output };
        let data = config.node.data.display().to_string();
        output
            .named(outcome)
            .fields(json!({ "cluster": cluster.to_string(), "next_sequence": next_sequence, "data": data }))
            .command("next_command", serve_command(&self.config, config))
            .note(match &report.stored_log {
                _ if report.is_lossless => LOSSLESS_STEPS,
                Some(log) if log.is_applied => LOG_STEPS,
                _ => NEXT_STEPS,
            })
    }
}

/// The log files of the backup's cluster in its folder. The restore reports a damaged header.
fn log_files(backup: &Path) -> io::Result<Vec<PathBuf>> {
    // A pipe can be read only once.
    if is_standard_input(backup) || !backup.is_file() {
        return Ok(Vec::new());
    }
    let backup = backup.canonicalize()?;
    match BackupReader::start(File::open(&backup)?) {
        Ok((_, header)) => files_of(backup.parent().unwrap_or(&backup), header.cluster),
        Err(_) => Ok(Vec::new()),
    }
}

fn describe_log(output: CommandOutput, log: &LogSummary) -> CommandOutput {
    let output = output.note_if(log.is_torn, TORN_NOTE);
    if log.is_applied {
        return output.fields(json!({ "log_entries": log.entries, "last_entry": log.end.index }));
    }
    output.field("sealed_entries", log.entries).note_if(
        log.entries > 0,
        format!(
            "The log goes on until {}, but only the key opens it. Without the key, a catch-up must \
             bring these orders back.",
            Utc(log.end.time_ms)
        ),
    )
}

/// `path` need not exist yet.
fn is_within(path: &Path, dir: &Path) -> bool {
    let path = std::path::absolute(path).unwrap_or_default();
    let existing = path.ancestors().find_map(|path| path.canonicalize().ok());
    existing.zip(dir.canonicalize().ok()).is_some_and(|(path, dir)| path.starts_with(dir))
}

fn to_error(error: &RescueError, message: String) -> CommandError {
    let (exit, code) = match error {
        RescueError::File(_) | RescueError::Image(_) => (Exit::DataRefused, "bad_backup"),
        RescueError::Survivor(SurvivorError::Fatal(_))
        | RescueError::Members(MemberDisksError::Survivor(SurvivorError::Fatal(_))) => {
            (Exit::DataRefused, "fatal_entry")
        }
        RescueError::Members(MemberDisksError::Applied { .. }) => {
            (Exit::DataRefused, "entry_applied")
        }
        RescueError::Log(LogReplayError { fault: LogFault::Fatal(..), .. }) => {
            (Exit::DataRefused, "fatal_entry")
        }
        RescueError::Log(_) => (Exit::DataRefused, "bad_log"),
        RescueError::EntryApplied(_) => (Exit::DataRefused, "entry_applied"),
        RescueError::Key(_) => (Exit::Usage, "backup_key"),
        RescueError::Clock(..) => (Exit::Usage, "clock"),
        RescueError::Storage(error) if error.is_disk_full() => (Exit::Internal, "disk_full"),
        _ => (Exit::DataRefused, "data_refused"),
    };
    CommandError::new(exit, code, message)
}
