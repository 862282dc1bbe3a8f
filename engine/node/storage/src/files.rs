//! File system operations that all durable stores share.
//!
//! Deliberately not here: the contents of the files.

use std::io;

use sluice_core::fault::mutant;

use crate::failpoint::{self, Point};
use crate::file_system::{DiskPath, FileHandle, OpenMode, PathKind, SyncScope};

/// Removes a file, or a directory with all its contents, if it exists.
pub(crate) fn remove(path: &DiskPath) -> io::Result<()> {
    match path.kind() {
        Ok(PathKind::Dir) => path.remove_dir(),
        Ok(_) => path.remove_file(),
        Err(error) if error.kind() == io::ErrorKind::NotFound => Ok(()),
        Err(error) => Err(error),
    }
}

/// Syncs a directory. This makes the creation, renaming and removal of files in it durable.
pub fn sync_dir(dir: &DiskPath) -> io::Result<()> {
    mutant!(DirectoryNotSynced => return Ok(()));
    dir.open(OpenMode::Read)?.sync(SyncScope::All)
}

/// Replaces a small file atomically. The new content is written to `temp_file`, synced and renamed,
/// and then the directory is synced. The change is durable when this function returns. `points` are
/// the fail points before and after the rename.
pub fn replace_atomically(
    file: &DiskPath,
    temp_file: &DiskPath,
    bytes: &[u8],
    points: Option<[Point; 2]>,
) -> io::Result<()> {
    let check_point =
        |index: usize| points.map_or(Ok(()), |points| failpoint::check(points[index]));
    let output = temp_file.open(OpenMode::Truncate)?;
    output.write_all_at(bytes, 0)?;
    output.sync(SyncScope::All)?;
    check_point(0)?;
    temp_file.rename_to(file)?;
    check_point(1)?;
    sync_dir(&file.parent())
}

/// Syncs all files and directories below `dir`, so that a crash cannot remove what this process
/// reads now. Files and directories that this process may not read, such as `lost+found`, are
/// skipped, because they do not belong to the node.
pub fn sync_tree(dir: &DiskPath) -> io::Result<()> {
    for entry in dir.list()? {
        let result = if entry.kind()? == PathKind::Dir {
            sync_tree(&entry)
        } else {
            entry.open(OpenMode::Read).and_then(|file| file.sync(SyncScope::All))
        };
        match result {
            Err(error) if error.kind() == io::ErrorKind::PermissionDenied => {}
            result => result?,
        }
    }
    sync_dir(dir)
}

/// Syncs all parent directories of `path`, so that the path still exists after a crash. If `path`
/// contains symbolic links, the parents of their targets are synced too.
pub fn sync_path(path: &DiskPath) -> io::Result<()> {
    for ancestor in std::path::absolute(path.as_path())?.ancestors() {
        let Some(parent) = ancestor.parent() else { break };
        let parent = path.with_path(parent);
        if let Ok(PathKind::Link(target)) = path.with_path(ancestor).kind() {
            sync_path(&parent.join(target))?;
        }
        match sync_dir(&parent) {
            // This process may access files in the directory but not open the directory itself. So
            // it syncs the whole file system instead.
            Err(error) if error.kind() == io::ErrorKind::PermissionDenied => {
                path.open(OpenMode::Read)?.sync(SyncScope::FileSystem)?;
            }
            // Some file systems, such as read-only images, cannot sync directories. They have
            // nothing to sync.
            Err(error) if error.kind() == io::ErrorKind::InvalidInput => {}
            result => result?,
        }
    }
    Ok(())
}

/// Returns whether the file system is full, or a quota or the file size limit of the process is
/// reached.
pub fn is_disk_full(error: &io::Error) -> bool {
    matches!(
        error.kind(),
        io::ErrorKind::StorageFull | io::ErrorKind::QuotaExceeded | io::ErrorKind::FileTooLarge
    )
}

/// Writes bytes and syncs them in one call. `points` are the fail points before the write, after
/// the first `partial_len` bytes, and between the write and the sync. A single call cannot be
/// interrupted at the last two points. So if a test injects a failure there, this function first
/// writes, without a sync, the bytes that would have been written by then.
pub(crate) fn write_durably(
    file: &FileHandle,
    bytes: &[u8],
    offset: u64,
    points: [Point; 3],
    partial_len: usize,
) -> io::Result<()> {
    // This runs only when a failure is injected, so the result of the write does not matter.
    let write_unsynced = |len: usize| drop(file.write_all_at(&bytes[..len], offset));
    let [before_write, during_write, before_sync] = points;
    failpoint::check(before_write)?;
    failpoint::reach_with(during_write, || write_unsynced(partial_len));
    failpoint::check_with(before_sync, || write_unsynced(bytes.len()))
        .inspect_err(|_| write_unsynced(bytes.len()))?;
    file.write_durably_at(bytes, offset)
}
