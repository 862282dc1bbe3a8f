//! `sluice room export`, and the two sources of an early list: the events and an exported file.
//!
//! The first line of the file is the output of `sluice room show --json`. A file that can be
//! published ends there. In one for an auditor, each further line is the decimal user id of one
//! join, in the order of the joins. Anybody can compute this number for a name that she suspects.

use std::io::{self, BufRead, BufWriter, Write};
use std::path::{Path, PathBuf};
use std::time::{Duration, Instant};

use clap::{Args, ValueHint};
use serde_json::{Value as Json, json};
use sluice_client::line_audit::{EarlyListHasher, LineEvidence};
use sluice_client::{Client, Error, EventKind, Line, LineView, Start, UserId};
use sluice_input::{quote, read_id, trim};
use tempfile::NamedTempFile;

use super::draws::ChosenDrawArgs;
use super::state::state_output;
use crate::command::input::file::{is_standard_input, usage_error};
use crate::command::output::{CommandError, CommandOutput, Exit, grouped, printer};

/// How long one request waits for events that the line has created already.
const EVENT_WAIT: Duration = Duration::from_secs(30);

/// The shortest time between two reports of the progress.
const REPORT_INTERVAL: Duration = Duration::from_secs(2);

/// The progress reads the clock once for this many joins.
const JOINS_PER_CLOCK_READ: u64 = 4096;

/// The member of the first line that is false if no list follows.
pub(super) const HAS_LIST: &str = "has_early_list";

/// Arguments of `sluice room export`.
#[derive(Debug, Args)]
pub struct RoomExportArgs {
    /// File to write
    #[arg(long, value_name = "FILE", value_hint = ValueHint::FilePath)]
    file: PathBuf,
    /// Add the early list, which shows who has joined. Do not publish such a file
    #[arg(long)]
    for_auditor: bool,
    #[command(flatten)]
    line: ChosenDrawArgs,
}

impl RoomExportArgs {
    pub(super) fn run(&self) -> Exit {
        self.line
            .sale
            .remote
            .run_with(self.create_draft(), async |client, draft| self.export(&client, draft).await)
    }

    /// Creates a temporary file. It gets its name only when it is complete and checked, so a failed
    /// export does not destroy an earlier one.
    fn create_draft(&self) -> Result<NamedTempFile, CommandError> {
        if is_standard_input(&self.file) || (self.file.exists() && !self.file.is_file()) {
            return Err(usage_error("--file must be the name of a regular file"));
        }
        let dir = self.file.parent().filter(|dir| !dir.as_os_str().is_empty());
        NamedTempFile::new_in(dir.unwrap_or(Path::new(".")))
            .map_err(|error| self.write_error(&error).with_exit(Exit::Usage))
    }

    async fn export(
        &self,
        client: &Client,
        draft: NamedTempFile,
    ) -> Result<CommandOutput, CommandError> {
        let name = &self.line.sale.name;
        let Some(line) = self.line.read(client).await? else { return Ok(self.line.unknown()) };
        if line.state.root.is_none() {
            let note = "The early list is still open. Repeat the command after it has closed, or \
                choose an earlier draw with --draw.";
            let output = CommandOutput::refusal("list_open", json!({ "sale": name }));
            return Ok(output.note(note).at(line.at));
        }
        let failed = |error: io::Error| self.write_error(&error);
        let mut out = BufWriter::new(draft);
        let state = state_output(&line, None).json_only(json!({ HAS_LIST: self.for_auditor }));
        writeln!(out, "{}", state.into_json()).map_err(failed)?;
        if self.for_auditor {
            self.write_list(client, &line, &mut out).await?;
        }
        let draft = out.into_inner().map_err(|error| failed(error.into_error()))?;
        draft.as_file().sync_all().map_err(failed)?;
        draft.persist(&self.file).map_err(|error| failed(error.error))?;

        let is_drawn = line.state.ordering_key.is_some();
        let fields = json!({
            "sale": name,
            "file": self.file.display().to_string(),
            "early_joins": line.state.early_joins,
            "root": line.state.root.map(|root| root.to_string()),
            "drawn": is_drawn,
        });
        let note = "The file has no ordering key yet. Export it again after the start.";
        Ok(CommandOutput::success("exported", fields).note_if(!is_drawn, note).at(line.at))
    }

    async fn write_list(
        &self,
        client: &Client,
        line: &Line,
        out: &mut impl Write,
    ) -> Result<(), CommandError> {
        let mut list = EarlyListHasher::default();
        read_events(client, &line.state, |user| {
            list.push(user);
            writeln!(out, "{}", user.0).map_err(|error| self.write_error(&error))
        })
        .await?;
        if list.matches(&LineEvidence::from(line)) {
            return Ok(());
        }
        let message = "the events do not have the root that the room has published, so no file was \
            written. Keep the data of all nodes, and report a bug";
        Err(CommandError::new(Exit::Refused, "wrong_list", message))
    }

    fn write_error(&self, error: &io::Error) -> CommandError {
        let message = format!("cannot write {}: {error}", self.file.display());
        CommandError::new(Exit::Internal, "cannot_write", message)
    }
}

/// Passes the user of each early join to `visit`, in the order of the joins.
pub(super) async fn read_events(
    client: &Client,
    line: &LineView,
    mut visit: impl FnMut(UserId) -> Result<(), CommandError>,
) -> Result<(), CommandError> {
    let mut tail = client.tail(Start::After(line.first_sequence.saturating_sub(1))).await?;
    let mut progress = ListProgress::new(line.early_joins);
    let mut gap = None;
    while tail.last_sequence() < line.last_sequence {
        let read = tail.next(EVENT_WAIT).await?;
        if read.gap.is_none() && read.events.is_empty() {
            return Err(Error::Unanswered.into());
        }
        // The deleted events may be of other kinds, so the count decides at the end.
        gap = gap.or(read.gap);
        for event in read.events {
            if (event.kind, event.detail) == (EventKind::Joined, line.id) {
                visit(event.user)?;
                progress.count_join();
            }
        }
    }
    match gap.filter(|_| progress.joins < line.early_joins) {
        None => Ok(()),
        Some((from, to)) => {
            let message = format!(
                "the servers no longer store the events {from} to {to}, so they have only {} of \
                {} early joins. They keep a list for stream.draw_retention, unless its events \
                exceed stream.retention_bytes, the disk fills up, or a restore loses them. \
                Use a file that `sluice room export --for-auditor` has written earlier",
                progress.joins, line.early_joins
            );
            Err(CommandError::new(Exit::Refused, "events_deleted", message))
        }
    }
}

/// Reads the state at the start of an exported file. An editor may have given it several lines.
pub(super) fn read_header(input: &mut dyn BufRead) -> io::Result<Json> {
    let state = serde_json::Deserializer::from_reader(input).into_iter::<Json>().next();
    match state {
        Some(Ok(state)) if state.is_object() => Ok(state),
        Some(Err(error)) if error.is_io() => Err(error.into()),
        _ => Err(io::Error::other("it is not a file that `sluice room export` has written")),
    }
}

/// Passes each user after the header of an exported file to `visit`. `joins` is the expected number
/// of users.
pub(super) fn read_users(
    input: &mut dyn BufRead,
    joins: u64,
    mut visit: impl FnMut(UserId),
) -> io::Result<()> {
    let mut progress = ListProgress::new(joins);
    let mut text = String::new();
    // The rest of the line with the state is the first that is read here.
    for line in 1_u64.. {
        text.clear();
        if input.read_line(&mut text)? == 0 {
            break;
        }
        let user = trim(&text);
        if user.is_empty() {
            continue;
        }
        visit(UserId(read_id(user).map_err(|error| {
            let rule = format!("line {line} is not a user id, but {}", quote(user));
            io::Error::other(error.explain(&rule))
        })?));
        progress.count_join();
    }
    Ok(())
}

/// Counts the joins that were read, and reports them to standard error from time to time.
struct ListProgress {
    joins: u64,
    joins_expected: u64,
    reported: Instant,
}

impl ListProgress {
    fn new(joins_expected: u64) -> Self {
        Self { joins: 0, joins_expected, reported: Instant::now() }
    }

    fn count_join(&mut self) {
        self.joins += 1;
        if self.joins.is_multiple_of(JOINS_PER_CLOCK_READ)
            && self.reported.elapsed() >= REPORT_INTERVAL
        {
            let joins = grouped(self.joins);
            let expected = grouped(self.joins_expected);
            printer::report(&format!("read {joins} of {expected} joins"));
            self.reported = Instant::now();
        }
    }
}
