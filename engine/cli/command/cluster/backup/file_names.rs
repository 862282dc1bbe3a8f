//! The names of the files in a folder of backups.
//!
//! A name has the time and the cluster. After a disaster, an empty cluster may form and be backed
//! up on schedule. Its backups must neither delete nor hide those of the lost one.

use std::collections::BTreeMap;
use std::fs::{self, File};
use std::io::{self, BufReader};
use std::path::{Path, PathBuf};

use sluice_client::ClusterId;
use sluice_storage::rescue::backup_file::{BackupHeader, BackupReader};
use sluice_storage::rescue::log_file::LogReader;

use crate::command::input::time::Utc;

/// The names in a folder, without their extension. Each `#` is a decimal or hexadecimal digit.
const NAME_PATTERN: &str = "sluice-########T######.###Z-########";

pub(super) const BACKUP_EXTENSION: &str = "backup";

/// The files with the changes after a backup have its name, and one of these extensions.
pub(super) const EVENTS_EXTENSION: &str = "jsonl";
pub(super) const LOG_EXTENSION: &str = "log";

/// The name of the backup with this header.
pub(super) fn backup_name(header: &BackupHeader) -> String {
    let time = Utc(header.taken_ms).to_string().replace(['-', ':'], "");
    format!("sluice-{time}-{}.{BACKUP_EXTENSION}", short_id(header.cluster))
}

/// The part of a cluster's id that is in the names of its files.
pub(super) fn short_id(cluster: ClusterId) -> String {
    format!("{:08x}", cluster.0 >> 96)
}

/// The short id in the name of a file. `None` if it has another kind of name.
pub(super) fn cluster_in_name<'a>(path: &'a Path, extension: &str) -> Option<&'a str> {
    let stem = path.file_name()?.to_str()?.strip_suffix(extension)?.strip_suffix('.')?;
    let fits = |(byte, wanted): (u8, u8)| {
        if wanted == b'#' { byte.is_ascii_hexdigit() } else { byte == wanted }
    };
    if stem.len() != NAME_PATTERN.len() || !stem.bytes().zip(NAME_PATTERN.bytes()).all(fits) {
        return None;
    }
    stem.rsplit('-').next()
}

/// The files of each cluster with this extension, in the order of the log. A clock can be set back,
/// so the time in a name only decides between files at one position.
pub(super) fn files_in(
    folder: &Path,
    extension: &str,
) -> io::Result<BTreeMap<String, Vec<PathBuf>>> {
    let mut files = BTreeMap::<_, Vec<_>>::new();
    for entry in fs::read_dir(folder)? {
        let path = entry?.path();
        if let Some(cluster) = cluster_in_name(&path, extension).map(str::to_owned) {
            files.entry(cluster).or_default().push(path);
        }
    }
    for files in files.values_mut() {
        files.sort();
        // A file that cannot be read stays behind the one with the name before it.
        let mut position = 0;
        let placed = files.drain(..).map(|path| {
            position = position_of(&path).unwrap_or(position);
            (position, path)
        });
        let mut placed: Vec<_> = placed.collect();
        placed.sort();
        files.extend(placed.into_iter().map(|(_, path)| path));
    }
    Ok(files)
}

/// The last entry that a backup has, or after which a file of changes begins.
fn position_of(path: &Path) -> Option<u64> {
    if path.extension()? == LOG_EXTENSION {
        return Some(LogReader::start(BufReader::new(File::open(path).ok()?)).ok()?.1.after);
    }
    let backup = File::open(path.with_extension(BACKUP_EXTENSION)).ok()?;
    Some(BackupReader::start(backup).ok()?.1.index)
}
