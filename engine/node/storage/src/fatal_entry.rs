//! What a process does if it panics while it applies a log entry. A node names the entry, and
//! leaves a *mark* in its data directory. A recovery gets the panic as an error.
//!
//! A mark is an empty file, so that it is never incomplete, and fits on a full disk.
//!
//! The text of a panic is shown only if it is a literal. A formatted one could name a buyer.

use std::backtrace::{Backtrace, BacktraceStatus};
use std::cell::Cell;
use std::fmt;
use std::io::{self, Write};
use std::panic::{self, AssertUnwindSafe, PanicHookInfo};
use std::path::{Path, PathBuf};
use std::sync::OnceLock;

use sluice_core::ledger::running_entry::{self, RunningEntry};

use crate::file_system::{DiskPath, OpenMode};
use crate::files::sync_dir;

const MARK_PREFIX: &str = "FATAL-";
const OWN_SUFFIX: &str = "-proposed";

static NODE_DIR: OnceLock<PathBuf> = OnceLock::new();

thread_local! {
    static IS_CATCHING: Cell<bool> = const { Cell::new(false) };
    static CAUGHT: Cell<Option<FatalEntry>> = const { Cell::new(None) };
}

/// An entry that this build cannot apply. Its text says what to do, and has no personal data.
#[derive(Debug)]
pub struct FatalEntry {
    entry: RunningEntry,
    command: Option<&'static str>,
    /// The place in the source code, and the text of the panic if it is a literal.
    pub cause: String,
}

impl fmt::Display for FatalEntry {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let index = self.entry.index;
        write!(f, "log entry {index} is fatal: ")?;
        match self.command {
            Some(kind) => write!(f, "a command of the kind {kind}")?,
            None => f.write_str("the passing of time")?,
        }
        write!(
            f,
            " has met a bug of Sluice (panicked at {}). Please report it, and delete nothing. If \
             the cluster no longer sells, stop all nodes, and run `sluice recover --before-entry \
             {index}` with the data directories of all members. docs/operate/fatal-entry.md has \
             the steps",
            self.cause
        )?;
        if self.command.is_none() {
            f.write_str(". The new cluster may stop too, and then needs a corrected version")?;
        }
        Ok(())
    }
}

/// Declares that this process is the node of this data directory. Only the first call counts.
pub fn watch_node(dir: &Path) {
    NODE_DIR.get_or_init(|| dir.into());
}

/// Only a build whose ledger has the feature `failpoints` reads the variable.
pub(crate) fn load_fail_point() {
    running_entry::set_fatal_step(|| std::env::var("SLUICE_FATAL_STEP").ok());
}

/// The part of the panic hook. It ends a node that applies an entry. Otherwise it returns whether
/// [`catch`] waits for this panic.
pub(crate) fn handle_panic(info: &PanicHookInfo<'_>) -> bool {
    let Some((entry, command)) = RunningEntry::current() else { return false };
    let mut cause = info.location().map(ToString::to_string).unwrap_or_default();
    if let Some(literal) = info.payload().downcast_ref::<&'static str>() {
        cause = format!("{cause}: {literal}");
    }
    let fatal = FatalEntry { entry, command, cause };
    if IS_CATCHING.get() {
        CAUGHT.set(Some(fatal));
        return true;
    }
    if let Some(dir) = NODE_DIR.get() {
        end_node(dir, &fatal);
    }
    false
}

/// Runs `apply` for this entry. After an error, the ledger must not be used.
pub(crate) fn catch<T>(index: u64, term: u64, apply: impl FnOnce() -> T) -> Result<T, FatalEntry> {
    let _scope = RunningEntry { index, term, is_own: false }.begin();
    IS_CATCHING.set(true);
    let result = panic::catch_unwind(AssertUnwindSafe(apply));
    IS_CATCHING.set(false);
    // A process without the hook keeps its panic.
    result.map_err(|payload| CAUGHT.take().unwrap_or_else(|| panic::resume_unwind(payload)))
}

/// The entries at which the node of this directory has ever ended.
pub(crate) fn read_marks(dir: &DiskPath) -> io::Result<Vec<RunningEntry>> {
    Ok(dir.list()?.iter().filter_map(|path| parse_mark(path.name())).collect())
}

fn end_node(dir: &Path, fatal: &FatalEntry) -> ! {
    let mut text = format!("error: {fatal}\n");
    if let Err(error) = write_mark(&dir.into(), fatal.entry) {
        text += &format!("error: cannot record this entry in {}: {error}\n", dir.display());
    }
    let backtrace = Backtrace::capture();
    if backtrace.status() == BacktraceStatus::Captured {
        text += &backtrace.to_string();
    }
    let _ = io::stderr().write_all(text.as_bytes());
    std::process::abort()
}

fn write_mark(dir: &DiskPath, entry: RunningEntry) -> io::Result<()> {
    let RunningEntry { index, term, is_own } = entry;
    let suffix = if is_own { OWN_SUFFIX } else { "" };
    dir.join(format!("{MARK_PREFIX}{index}-{term}{suffix}")).open(OpenMode::Create)?;
    sync_dir(dir)
}

fn parse_mark(name: &str) -> Option<RunningEntry> {
    let rest = name.strip_prefix(MARK_PREFIX)?;
    let own = rest.strip_suffix(OWN_SUFFIX);
    let (index, term) = own.unwrap_or(rest).split_once('-')?;
    Some(RunningEntry {
        index: index.parse().ok()?,
        term: term.parse().ok()?,
        is_own: own.is_some(),
    })
}
