//! Remembers which log entry this thread applies, so that a panic hook can name it.
//!
//! This costs a few stores for each entry, one for each batch, and nothing for a command.
//!
//! Deliberately not here: what a process does after the panic.

use std::cell::Cell;
#[cfg(feature = "failpoints")]
use std::sync::OnceLock;

thread_local! {
    static ENTRY: Cell<Option<RunningEntry>> = const { Cell::new(None) };
    static COMMAND: Cell<Option<&'static str>> = const { Cell::new(None) };
}

#[cfg(feature = "failpoints")]
static FATAL_STEP: OnceLock<Option<String>> = OnceLock::new();

/// An entry that is being applied.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct RunningEntry {
    /// Its log index.
    pub index: u64,
    /// Its term.
    pub term: u64,
    /// Whether this process has proposed it. Then no other process has its requests to answer.
    pub is_own: bool,
}

/// An entry runs until this value is dropped.
#[derive(Debug)]
#[must_use]
pub struct EntryScope(());

impl RunningEntry {
    /// Call it before the ledger gets the entry.
    #[inline]
    pub fn begin(self) -> EntryScope {
        ENTRY.set(Some(self));
        COMMAND.set(None);
        EntryScope(())
    }

    /// The entry of this thread, and the kind of its running command. There is no command while
    /// the ledger does what the time demands.
    pub fn current() -> Option<(Self, Option<&'static str>)> {
        Some((ENTRY.get()?, COMMAND.get()))
    }
}

impl Drop for EntryScope {
    #[inline]
    fn drop(&mut self) {
        ENTRY.set(None);
    }
}

/// Sets the fail point: a kind of command that panics after it has changed the ledger, or a ledger
/// time from which each entry panics. Without the feature `failpoints`, `read` is never called.
#[inline(always)]
pub fn set_fatal_step(read: impl FnOnce() -> Option<String>) {
    #[cfg(feature = "failpoints")]
    FATAL_STEP.get_or_init(read);
    #[cfg(not(feature = "failpoints"))]
    let _ = read;
}

#[inline]
pub(crate) fn set_command(kind: Option<&'static str>) {
    COMMAND.set(kind);
}

/// The panic has the texts of the commands, as a careless assertion could.
#[inline(always)]
pub(crate) fn reach_fail_point(now_ms: u64, texts: &[u8]) {
    #[cfg(feature = "failpoints")]
    if let Some(Some(step)) = FATAL_STEP.get() {
        let is_fatal = match COMMAND.get() {
            Some(kind) => kind == step,
            None => step.parse().is_ok_and(|from_ms: u64| from_ms <= now_ms),
        };
        assert!(!is_fatal, "the fail point is reached: {}", String::from_utf8_lossy(texts));
    }
    #[cfg(not(feature = "failpoints"))]
    let _ = (now_ms, texts);
}
