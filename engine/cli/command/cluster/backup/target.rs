//! Where backups are stored. A file gets its name only when it is whole and durable.

use std::fs::{self, File, TryLockError};
use std::io::{self, IsTerminal, Read};
use std::os::fd::AsFd;
use std::path::{Path, PathBuf};
use std::time::Duration;

use sluice_storage::rescue::backup_file::{BackupHeader, MAGIC};
use tempfile::TempPath;

use super::file_names::{
    BACKUP_EXTENSION, EVENTS_EXTENSION, LOG_EXTENSION, backup_name, cluster_in_name, files_in,
};
use crate::command::input::file::{is_standard_input, usage_error};
use crate::command::output::{CommandError, Exit};

const TEMP_PREFIX: &str = ".sluice-backup-part-";

/// A temporary file that has not changed for this long belongs to a command that was killed.
const ABANDONED_AFTER: Duration = Duration::from_secs(3600);

pub(super) struct BackupTarget {
    path: PathBuf,
    /// The path itself, or its parent. `None` for standard output.
    folder: Option<PathBuf>,
    keep: Option<u64>,
}

impl BackupTarget {
    pub(super) fn new(path: &Path, keep: Option<u64>) -> Result<Self, CommandError> {
        let name = path.display();
        let is_folder = path.is_dir() && !is_standard_input(path);
        if !is_folder && (keep.is_some() || name.to_string().ends_with('/')) {
            return Err(usage_error(format!("{name} must be an existing folder")));
        }
        if is_standard_input(path) {
            return if io::stdout().is_terminal() {
                Err(usage_error("standard output is a terminal: redirect it, or name a file"))
            } else {
                Ok(Self { path: path.into(), folder: None, keep })
            };
        }
        if !is_folder && path.exists() && !is_replaceable(path) {
            return Err(usage_error(format!(
                "{name} exists, and is no backup: choose another name, or - for standard output"
            )));
        }
        let path = path.canonicalize().or_else(|_| std::path::absolute(path));
        let path = path.map_err(|error| usage_error(format!("{name}: {error}")))?;
        let folder = path.parent().filter(|_| !is_folder).unwrap_or(&path).to_owned();
        Ok(Self { path, folder: Some(folder), keep })
    }

    /// Opens the output. Dropping the path deletes the file.
    pub(super) fn create(&self) -> Result<(File, Option<TempPath>), CommandError> {
        let created = match &self.folder {
            None => io::stdout().as_fd().try_clone_to_owned().map(|output| (output.into(), None)),
            Some(folder) => {
                remove_abandoned(folder);
                create_temporary(folder).map(|(file, path)| (file, Some(path)))
            }
        };
        created.map_err(|error| self.write_error(&error))
    }

    /// Returns the final path, and the number of older backups that were deleted.
    pub(super) fn complete(
        &self,
        file: &File,
        temp_path: Option<TempPath>,
        header: &BackupHeader,
    ) -> Result<(PathBuf, usize), CommandError> {
        let failed = |error| self.write_error(&error);
        if file.metadata().map_err(failed)?.is_file() {
            file.sync_all().map_err(failed)?;
        }
        let (Some(folder), Some(temp_path)) = (&self.folder, temp_path) else {
            return Ok((self.path.clone(), 0));
        };
        let path =
            if *folder == self.path { folder.join(backup_name(header)) } else { self.path.clone() };
        temp_path.persist(&path).map_err(|error| failed(error.error))?;
        File::open(folder).and_then(|folder| folder.sync_all()).map_err(failed)?;
        let Some(keep) = self.keep else { return Ok((path, 0)) };
        let deleted = delete_old(&path, keep)?;
        Ok((path, deleted))
    }

    pub(super) fn write_error(&self, error: &io::Error) -> CommandError {
        let name = self.folder.as_ref().map_or(Path::new("standard output"), |_| &self.path);
        let exit = match error.kind() {
            io::ErrorKind::NotFound | io::ErrorKind::PermissionDenied => Exit::Usage,
            _ => Exit::Internal,
        };
        CommandError::new(
            exit,
            "output",
            format!("cannot write the backup to {}: {error}", name.display()),
        )
    }
}

/// Creates a file that is deleted unless it gets another name.
pub(super) fn create_temporary(folder: &Path) -> io::Result<(File, TempPath)> {
    Ok(tempfile::Builder::new().prefix(TEMP_PREFIX).tempfile_in(folder)?.into_parts())
}

/// The newest backup in a folder that has those of only one cluster.
pub(super) fn newest_in(folder: &Path) -> Result<PathBuf, CommandError> {
    let name = folder.display();
    let backups = files_in(folder, BACKUP_EXTENSION)
        .map_err(|error| usage_error(format!("cannot read {name}: {error}")))?;
    let newest: Vec<_> = backups.values().filter_map(|files| files.last()).collect();
    match newest[..] {
        [file] => Ok(file.clone()),
        [] => Err(usage_error(format!(
            "{name} has no file sluice-….backup: name the file. For a data directory, use `sluice recover`"
        ))),
        _ => {
            let files: Vec<_> = newest.iter().map(|file| file.display().to_string()).collect();
            Err(usage_error(format!(
                "{name} has backups of several clusters: name the file. The newest of each are {}",
                files.join(", ")
            )))
        }
    }
}

/// Keeps this new backup, and so many others of its cluster that there are `keep`. The changes
/// after a backup are deleted with it, unless they are still being written. Returns the deleted
/// backups.
pub(super) fn delete_old(newest: &Path, keep: u64) -> Result<usize, CommandError> {
    let delete = || -> io::Result<usize> {
        let folder = newest.parent().expect("a backup is in a folder");
        let cluster = cluster_in_name(newest, BACKUP_EXTENSION).unwrap_or_default();
        let mut others = files_in(folder, BACKUP_EXTENSION)?.remove(cluster).unwrap_or_default();
        others.retain(|other| other != newest);
        others.truncate(others.len().saturating_sub(keep as usize - 1));
        let changes =
            |backup: &Path| [EVENTS_EXTENSION, LOG_EXTENSION].map(|it| backup.with_extension(it));
        others.retain(|other| !changes(other).iter().any(|file| is_in_use(file)));
        for backup in &others {
            for file in changes(backup) {
                match fs::remove_file(file) {
                    Err(error) if error.kind() != io::ErrorKind::NotFound => return Err(error),
                    _ => {}
                }
            }
            fs::remove_file(backup)?;
        }
        Ok(others.len())
    };
    delete().map_err(|error| {
        let name = newest.display();
        let why = format!("{name} is complete, but older backups cannot be deleted: {error}");
        CommandError::new(Exit::Internal, "output", why)
    })
}

/// Whether a running command writes to this file.
fn is_in_use(path: &Path) -> bool {
    let file = File::open(path);
    file.is_ok_and(|file| matches!(file.try_lock_shared(), Err(TryLockError::WouldBlock)))
}

/// Whether the file is a backup, or empty.
fn is_replaceable(path: &Path) -> bool {
    let mut start = Vec::new();
    path.is_file()
        && File::open(path)
            .and_then(|file| file.take(MAGIC.len() as u64).read_to_end(&mut start))
            .is_ok()
        && (start.is_empty() || start == MAGIC)
}

/// Ignores errors, because such a file only takes space.
fn remove_abandoned(folder: &Path) {
    for entry in fs::read_dir(folder).into_iter().flatten().flatten() {
        let age = || entry.metadata().ok()?.modified().ok()?.elapsed().ok();
        if entry.file_name().to_string_lossy().starts_with(TEMP_PREFIX)
            && age() > Some(ABANDONED_AFTER)
        {
            let _ = fs::remove_file(entry.path());
        }
    }
}
