//! The `.jsonl` file beside a backup of 0.1.3 or earlier, which has the events since then.
//!
//! A line is that of `sluice tail --json`, and also names its `source`.

use std::fs::File;
use std::path::Path;

use sluice_client::ClusterId;
use sluice_storage::rescue::backup_file::BackupReader;

use super::file_names::{BACKUP_EXTENSION, EVENTS_EXTENSION, cluster_in_name, files_in, short_id};
use crate::command::output::ShellCommand;

/// Whether the file has the name of one with events.
pub(crate) fn is_event_file(path: &Path) -> bool {
    cluster_in_name(path, EVENTS_EXTENSION).is_some()
}

/// The last sequence of the backup to which a file of events belongs, if it is beside it.
pub(crate) fn start_of(path: &Path) -> Option<u64> {
    let backup = File::open(path.with_extension(BACKUP_EXTENSION)).ok()?;
    let (_, header) = BackupReader::start(backup).ok()?;
    Some(header.sequence)
}

/// The command that catches up from the events beside this backup of `cluster`, if there are any.
pub(super) fn catch_up_command(backup: &Path, cluster: ClusterId) -> Option<ShellCommand> {
    let backup = backup.canonicalize().ok()?;
    let folder = backup.parent()?;
    let mut files = files_in(folder, EVENTS_EXTENSION).ok()?;
    let own = files.remove(&short_id(cluster))?;
    // The files of other clusters would be refused.
    let paths = if files.is_empty() { vec![folder.to_owned()] } else { own };
    let words = ["reconcile", "--catch-up", "--messages"].map(str::to_owned).into_iter();
    Some(ShellCommand::new(words.chain(paths.iter().map(|path| path.display().to_string()))))
}
