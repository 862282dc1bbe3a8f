//! `sluice backup`: fetches a backup from a node, and checks each byte while it stores it.
//!
//! - `target`: the file, the folder or standard output; `file_names`: the names in a folder
//! - `follow`: `--follow`, which takes backups on a `schedule`, and sends a `heartbeat` and its
//!   `health`
//! - `follow_log`: writes the entries from a `log_feed` to a `log_file` beside each backup
//! - `event_file`: what earlier releases have written there
//! - `restore`: `sluice restore` and `sluice recover`
//! - `progress`: how far each of them is

pub(crate) mod event_file;
mod file_names;
mod follow;
mod follow_log;
mod health;
mod heartbeat;
mod log_feed;
pub(crate) mod log_file;
mod progress;
pub(crate) mod restore;
mod schedule;
mod target;

use std::fs::File;
use std::io::{self, Read, Write};
use std::path::PathBuf;
use std::time::Duration;

use clap::Args;
use serde_json::json;
use sluice_storage::rescue::backup_file::{
    BackupFileError, BackupHeader, BackupReader, BackupRecord,
};

use self::progress::ByteProgress;
use self::target::BackupTarget;
use crate::command::credentials::CredentialArgs;
use crate::command::input::arguments::{OpsAddress, parse_number, parse_ops_address};
use crate::command::input::file::is_standard_input;
use crate::command::input::time::parse_duration;
use crate::command::ops_client::OpsClient;
use crate::command::output::{CommandError, CommandOutput, Exit, printer};

/// The file may share its disk with a node, whose commits would wait for one large sync.
const SYNC_EVERY_BYTES: u64 = 2 << 20;

/// The time between two backups with `--follow`, and its limits.
const INTERVAL_DEFAULT: Duration = Duration::from_hours(1);
const INTERVAL_MIN: Duration = Duration::from_secs(1);
const INTERVAL_MAX: Duration = Duration::from_hours(24 * 365);

const EXAMPLES: &str = "\
Examples:
  sluice backup shop.backup
  sluice backup /backups --keep 48 --ops db1:7480,db2:7480,db3:7480
  sluice backup /backups --follow --keep 48 --ops db1:7480 --server db1:7400
  sluice backup - | zstd > shop.backup.zst";

const LEFT_OUT_NOTE: &str = "Warning: the keys of tickets and waiting rooms are left out, so a \
    restore voids all tickets and places. To include them, give each node the same backup.key_file \
    with the output of `openssl rand -hex 32`, and keep a copy of it.";

/// Write a backup of a running cluster.
#[derive(Clone, Debug, Args)]
#[command(after_help = EXAMPLES)]
pub struct BackupArgs {
    /// A file, an existing folder, or - for standard output
    #[arg(value_name = "TARGET")]
    target: PathBuf,
    /// Ops ports of one or more nodes, separated by commas. The first that can, writes the backup
    #[arg(
        long,
        value_name = "HOST:PORT",
        env = "SLUICE_OPS",
        hide_env_values = true,
        default_value = "127.0.0.1:7480",
        value_delimiter = ',',
        value_parser = parse_ops_address
    )]
    ops: Vec<OpsAddress>,
    #[command(flatten)]
    credentials: CredentialArgs,
    /// Afterwards, keep only this many backups of this cluster in the folder
    #[arg(long, value_name = "FILES", value_parser = parse_files)]
    keep: Option<u64>,
    /// Run until stopped: repeat the backup, and store the log beside it
    #[arg(long)]
    follow: bool,
    /// Has no effect, because --follow always stores the log
    #[arg(long, requires = "follow", hide = true)]
    log: bool,
    /// With --follow, take a backup at this interval [default: 1h]
    #[arg(long, value_name = "TIME", requires = "follow", value_parser = parse_interval)]
    every: Option<Duration>,
    /// With --follow, report its health to these client ports
    #[arg(
        long,
        value_name = "HOST:PORT,…",
        env = "SLUICE_SERVER",
        hide_env_values = true,
        default_value = "127.0.0.1:7400"
    )]
    server: String,
    /// Also store the events that all consumer groups have acknowledged
    #[arg(long)]
    all_events: bool,
    /// Give up if a node does not accept the connection within this time
    #[arg(long, value_name = "TIME", default_value = "5s", value_parser = parse_duration)]
    deadline: Duration,
    /// Print JSON instead of text
    #[arg(long)]
    json: bool,
}

/// A backup that is whole and durable.
struct StoredBackup {
    header: BackupHeader,
    path: PathBuf,
    output: CommandOutput,
    /// The id of the key that it was asked to have.
    key_id: Option<[u8; 8]>,
}

impl BackupArgs {
    pub(crate) fn run(&self) -> Exit {
        if self.follow {
            return follow::run(self);
        }
        let stored =
            BackupTarget::new(&self.target, self.keep).and_then(|it| self.back_up(&it, None));
        let result = stored.map(|backup| backup.output);
        if !is_standard_input(&self.target) {
            return printer::print_result(result, self.json);
        }
        // Standard output has only the backup.
        let (exit, text) = match (result, self.json) {
            (Ok(output), true) => (output.exit(), printer::json_line(output.into_json())),
            (Ok(output), false) => (output.exit(), output.text()),
            (Err(error), true) => (error.exit(), printer::json_line(error.json())),
            (error, false) => return printer::print_result(error, false),
        };
        let _ = io::stderr().write_all(text.as_bytes());
        exit
    }

    /// Leaves out the target, which systemd creates only when the service starts.
    pub(in crate::command) fn check(&self) -> Result<(), CommandError> {
        self.credentials.check()
    }

    fn interval(&self) -> Duration {
        self.every.unwrap_or(INTERVAL_DEFAULT)
    }

    /// With `key_id`, only a node with this key takes it.
    fn back_up(
        &self,
        target: &BackupTarget,
        key_id: Option<[u8; 8]>,
    ) -> Result<StoredBackup, CommandError> {
        let nodes =
            self.ops.iter().map(|ops| OpsClient::new(ops, &self.credentials, self.deadline));
        let nodes = nodes.collect::<Result<Vec<_>, _>>()?;
        let mut remaining = nodes.iter();
        let backup = loop {
            match self.fetch(remaining.next().expect("there is a further node"), target, key_id) {
                Err(error) if error.is("incomplete") && is_standard_input(&self.target) => {
                    return Err(error);
                }
                Err(error) if error.exit() == Exit::Unavailable && remaining.len() > 0 => {
                    printer::report(&format!("{}. Trying the next node", error.line()));
                }
                result => break result?,
            }
        };
        let header = &backup.header;
        let stored = json!({ "cluster": header.cluster.to_string(), "taken_ms": header.taken_ms });
        for error in nodes.iter().filter_map(|node| node.post("/backup/stored", &stored).err()) {
            printer::report(&format!(
                "the backup is complete, but a node has not recorded it: {}",
                error.line()
            ));
        }
        Ok(backup)
    }

    fn fetch(
        &self,
        node: &OpsClient<'_>,
        target: &BackupTarget,
        key_id: Option<[u8; 8]>,
    ) -> Result<StoredBackup, CommandError> {
        if key_id.is_some_and(|id| heartbeat::read_key_id(node).is_some_and(|own| own != id)) {
            let why = "a node has another backup key than the log, so its backup would not fit";
            return Err(CommandError::new(Exit::Unavailable, "backup_key", why));
        }
        let (file, temp_path) = target.create()?;
        // Without the format, a node of the last release would send the oldest one.
        let path = if self.all_events { "/backup?events=all&format=5" } else { "/backup?format=5" };
        let input = node.get_as_of(path, Duration::ZERO)?;
        let mut copy = CopyingReader {
            input,
            output: &file,
            len: 0,
            write_error: None,
            progress: ByteProgress::new(),
        };
        let checked = check(&mut copy);
        let (header, events) = checked.map_err(|error| match &copy.write_error {
            Some(error) => target.write_error(error),
            None => {
                let why = format!("there is no backup, because the transfer has failed: {error}. The log of the node may say why");
                CommandError::new(Exit::Unavailable, "incomplete", why)
            }
        })?;
        let (path, deleted) = target.complete(&file, temp_path, &header)?;
        let secrets = match (header.secrets, header.sealed_secrets.is_empty()) {
            (0, _) => "none",
            (_, true) => "left_out",
            (_, false) => "encrypted",
        };
        let fields = json!({
            "file": path.display().to_string(),
            "bytes": copy.len,
            "cluster": header.cluster.to_string(),
            "node": header.node,
            "taken_ms": header.taken_ms,
            "last_sequence": header.sequence,
            "events": events,
            "secrets": secrets,
            "deleted_backups": deleted,
        });
        let output = CommandOutput::success("backed_up", fields);
        let output = output.note_if(secrets == "left_out", LEFT_OUT_NOTE);
        Ok(StoredBackup { header, path, output, key_id })
    }
}

/// Writes all bytes that are read through it.
struct CopyingReader<'a, R> {
    input: R,
    output: &'a File,
    len: u64,
    write_error: Option<io::Error>,
    progress: ByteProgress,
}

impl<R> CopyingReader<'_, R> {
    fn store(&mut self, bytes: &[u8]) -> io::Result<()> {
        self.output.write_all(bytes)?;
        let syncs = self.len / SYNC_EVERY_BYTES;
        self.len += bytes.len() as u64;
        if self.len / SYNC_EVERY_BYTES > syncs && self.output.metadata()?.is_file() {
            self.output.sync_data()?;
        }
        Ok(())
    }
}

impl<R: Read> Read for CopyingReader<'_, R> {
    fn read(&mut self, buffer: &mut [u8]) -> io::Result<usize> {
        let len = self.input.read(buffer)?;
        self.store(&buffer[..len]).map_err(|error| self.write_error.insert(error).kind())?;
        self.progress.advance("receiving the backup", len as u64);
        Ok(len)
    }
}

/// Reads a whole backup, and counts its events.
fn check(input: impl Read) -> Result<(BackupHeader, usize), BackupFileError> {
    let (mut reader, header) = BackupReader::start(input)?;
    let mut events = 0;
    while let Some(record) = reader.read()? {
        if let BackupRecord::Events(block) = record {
            events += block.events().len();
        }
    }
    Ok((header, events))
}

fn parse_files(text: &str) -> Result<u64, String> {
    parse_number(text, 1..=1_000_000, "expected a number of files")
}

fn parse_interval(text: &str) -> Result<Duration, String> {
    let interval = parse_duration(text)?;
    if !(INTERVAL_MIN..=INTERVAL_MAX).contains(&interval) {
        return Err("expected a time from 1s to 365d".to_owned());
    }
    Ok(interval)
}
