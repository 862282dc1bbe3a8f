//! Converts a data directory of the first release (cfa2960) to the present formats.
//!
//! - `old_log`: reads its hard state, and finds the entries after the snapshot
//! - `old_snapshot`: reads its newest snapshot
//! - `error`: why a directory is not converted
//!
//! The conversion replaces the log, the sync mark and the snapshots. All other files have the same
//! format in both releases. The names in the directory show how far it has got:
//!
//! 1. `wal.fence` exists. The old files are unchanged, and the first release can still use them.
//!    The new files are written to `converted.tmp/`, which is then renamed to `converted/`.
//! 2. Neither `wal.fence` nor `wal.mark` exists, so no release serves from the directory. Copies of
//!    the new files replace the old ones. They are not moved, because a disk only promises that a
//!    rename within one directory is atomic.
//! 3. `wal.mark` exists. `converted/` is deleted.
//!
//! After a crash, the interrupted step starts again. Deliberately not here: applying log entries of
//! the first release.

mod error;
mod old_log;
mod old_snapshot;

use std::io;

use sluice_core::hash_key::HashKey;
use sluice_core::ledger::image::older::convert_image;
use sluice_core::ledger::{ImageError, LedgerTotals};
use sluice_protocol::ids::ClusterId;

pub use self::error::ConversionError;
use self::error::io_error;
use self::old_log::{OldLog, parse_fence};
use crate::data_dir::{DataDirError, DataDirIdentity, lock_dir, read_identity};
use crate::file_system::{DiskPath, OpenMode, PathKind};
use crate::files::{remove, replace_atomically, sync_dir, sync_tree};
use crate::names::{IDENTITY_FILE, SECRET_FILE};
use crate::recovery::{StorageError, load_ledger, random_u64, write_log};
use crate::snapshot::SnapshotStore;
use crate::wal::sync_mark::SyncMark;
use crate::wal::{Backend, LogOptions};

const FENCE_FILE: &str = "wal.fence";
const FENCE_TEMP_FILE: &str = "wal.fence.tmp";
const MARK_FILE: &str = "wal.mark";
const MARK_TEMP_FILE: &str = "wal.mark.tmp";
const NEW_DIR: &str = "converted";
const NEW_TEMP_DIR: &str = "converted.tmp";

/// The directories whose contents are replaced. A node has only one of the two logs.
const SEGMENTS_DIR: &str = "segments";
const SLED_DIR: &str = "wal";
const SNAPSHOTS_DIR: &str = "snapshots";
const REPLACED_DIRS: [&str; 3] = [SEGMENTS_DIR, SLED_DIR, SNAPSHOTS_DIR];

/// Files are copied in parts of this many bytes.
const COPY_BYTES: u64 = 1 << 20;

/// The progress is logged each time this many bytes of the new snapshot are written.
const PROGRESS_BYTES: u64 = 128 << 20;

/// Converts `dir` if the first release has written it, or completes an interrupted conversion. Does
/// not touch any other directory. Call it before the directory is opened.
///
/// # Errors
///
/// [`ConversionError`]. The call can be repeated.
pub fn convert(dir: impl Into<DiskPath>, options: LogOptions) -> Result<(), ConversionError> {
    let dir = &dir.into();
    remove_unfinished_creation(dir)?;
    let [fence, mark, new_dir] = [FENCE_FILE, MARK_FILE, NEW_DIR].map(|name| dir.join(name));
    if !dir.join(IDENTITY_FILE).exists() || !(fence.exists() || new_dir.exists()) {
        return Ok(());
    }
    let _lock = lock_dir(dir).map_err(StorageError::from)?;
    // An earlier process may have been killed before it synced the step that it had reached.
    sync_tree(dir).map_err(io_error(dir))?;
    if fence.exists() {
        if mark.exists() {
            return Err(ConversionError::Mixed { dir: dir.into() });
        }
        tracing::info!(data = %dir.display(), "converting a data directory of the first release");
        prepare(dir, options)?;
        fence.remove_file().and_then(|()| sync_dir(dir)).map_err(io_error(&fence))?;
    }
    if !mark.exists() {
        tracing::info!("the converted files are durable: replacing those of the first release");
        replace_old_files(dir, &new_dir).map_err(io_error(dir))?;
    }
    remove(&new_dir).and_then(|()| sync_dir(dir)).map_err(io_error(&new_dir))?;
    tracing::info!("the data directory is converted: the first release can no longer use it");
    Ok(())
}

/// Removes the files of a creation that the first release has not completed. No node has run on
/// them. Does not touch any other directory.
///
/// # Errors
///
/// [`StorageError`], also if the log was in use, so that the identity was lost.
pub fn remove_unfinished_creation(dir: impl Into<DiskPath>) -> Result<(), StorageError> {
    let dir = &dir.into();
    let [identity, fence, temp_fence] =
        [IDENTITY_FILE, FENCE_FILE, FENCE_TEMP_FILE].map(|name| dir.join(name));
    let is_unfinished = || !identity.exists() && (fence.exists() || temp_fence.exists());
    if !is_unfinished() || dir.join(MARK_FILE).exists() {
        return Ok(());
    }
    let _lock = lock_dir(dir)?;
    // The first release may have completed the directory before it released the lock.
    if !is_unfinished() {
        return Ok(());
    }
    if fence.exists() {
        let mark = parse_fence(&fence.read().map_err(io_error(&fence))?);
        if mark != Some(SyncMark::default()) {
            let what = "the file is missing, but the log in this directory was in use".to_owned();
            return Err(DataDirError::Damaged { file: identity.into(), what }.into());
        }
        let removed = REPLACED_DIRS.iter().try_for_each(|name| remove(&dir.join(name)));
        removed.and_then(|()| sync_dir(dir)).map_err(io_error(dir))?;
    }
    remove(&temp_fence).and_then(|()| remove(&fence)).map_err(io_error(dir))
}

/// Replaces the newest snapshot of the first release, and ignores its log. This is only for a copy
/// that no node uses. Does not touch any other directory.
pub(crate) fn convert_only_snapshot(
    dir: &DiskPath,
    cluster: ClusterId,
) -> Result<(), ConversionError> {
    if dir.join(FENCE_FILE).exists() {
        let (file, snapshot) = old_snapshot::read_newest(&dir.join(SNAPSHOTS_DIR), cluster)?;
        let image = convert_image(snapshot.sections());
        let image = image.map_err(|error| ConversionError::damaged(&file, error.to_string()))?;
        let mut store = SnapshotStore::open(dir, cluster).map_err(StorageError::from)?;
        store.save(&snapshot.meta, image.sections(), |_| {}).map_err(StorageError::from)?;
    }
    Ok(())
}

/// Creates `converted/`. It is complete and durable when this function returns.
fn prepare(dir: &DiskPath, options: LogOptions) -> Result<(), ConversionError> {
    let identity = read_identity(dir).map_err(StorageError::from)?;
    let identity = identity.expect("the locked directory has an identity");
    let new_dir = dir.join(NEW_DIR);
    let temp_dir = dir.join(NEW_TEMP_DIR);
    // The first release may have run since an earlier attempt, so its result is not used.
    let created = remove(&new_dir).and_then(|()| remove(&temp_dir));
    created.and_then(|()| temp_dir.create_dir()).map_err(io_error(&temp_dir))?;
    if let Err(error) = write_new_files(dir, &temp_dir, identity, options) {
        // If the removal fails, the next attempt repeats it.
        let _ = temp_dir.remove_dir();
        return Err(error);
    }
    let renamed = sync_tree(&temp_dir).and_then(|()| temp_dir.rename_to(&new_dir));
    Ok(renamed.and_then(|()| sync_dir(dir)).map_err(io_error(&new_dir))?)
}

/// Checks the old files in `dir`, and writes the snapshot, the log and the sync mark to `target`.
fn write_new_files(
    dir: &DiskPath,
    target: &DiskPath,
    identity: DataDirIdentity,
    options: LogOptions,
) -> Result<(), ConversionError> {
    let fence_file = dir.join(FENCE_FILE);
    let fence = parse_fence(&fence_file.read().map_err(io_error(&fence_file))?)
        .ok_or_else(|| ConversionError::damaged(&fence_file, "both slots are damaged"))?;
    let backend = Backend::detect(dir).map_err(StorageError::from)?;
    let backend = backend.ok_or_else(|| ConversionError::damaged(dir, "its log is missing"))?;
    let log_dir = dir.join(if backend == Backend::Sled { SLED_DIR } else { SEGMENTS_DIR });
    let log = match backend {
        Backend::Segments => OldLog::from_segments(&log_dir, fence)?,
        Backend::Sled => {
            OldLog::from_sled(&log_dir, fence, &target.join("copy"), options.open_timeout)?
        }
    };
    let (file, snapshot) = old_snapshot::read_newest(&dir.join(SNAPSHOTS_DIR), identity.cluster)?;
    let meta = snapshot.meta.clone();
    let step = log.step_after(&log_dir, &meta)?;
    if !meta.membership.is_only_member(identity.node.0) && !dir.join(SECRET_FILE).exists() {
        return Err(ConversionError::NeedsSecret { dir: dir.into() });
    }

    let bytes: usize = snapshot.sections().map(<[u8]>::len).sum();
    tracing::info!(index = meta.index, bytes, "converting the snapshot");
    let invalid = |error| match error {
        ImageError::Damaged(what) => ConversionError::damaged(&file, what),
        error => ConversionError::damaged(&file, error.to_string()),
    };
    let image = convert_image(snapshot.sections()).map_err(invalid)?;
    drop((log, snapshot));
    let mut logged = 0;
    let log_progress = |written: u64| {
        if written - logged >= PROGRESS_BYTES {
            logged = written;
            tracing::info!(written, bytes, "writing the converted snapshot");
        }
    };
    let mut snapshots =
        SnapshotStore::open(target, identity.cluster).map_err(StorageError::from)?;
    snapshots.save(&meta, image.sections(), log_progress).map_err(StorageError::from)?;
    // The old files are deleted only if a start will accept the new ones.
    let written = snapshots.load(meta.index).map_err(StorageError::from)?;
    match load_ledger(&written, 0, HashKey::new(random_u64(target)?.into())) {
        Ok(ledger) => {
            let LedgerTotals { products, records, .. } = ledger.totals();
            tracing::info!(products, records, events = ledger.sequence(), "checked the conversion");
        }
        Err(StorageError::Image { error, .. }) => return Err(invalid(error)),
        Err(error) => return Err(error.into()),
    }
    Ok(write_log(target, backend, &step, options)?)
}

/// Replaces the old files with copies of those in `new_dir`. The sync mark is written last.
fn replace_old_files(dir: &DiskPath, new_dir: &DiskPath) -> io::Result<()> {
    let mark = new_dir.join(MARK_FILE).read()?;
    for name in REPLACED_DIRS.into_iter().filter(|name| new_dir.join(name).exists()) {
        // The directory itself stays, because it may be a link to another disk.
        let target = dir.join(name);
        target.list()?.iter().try_for_each(remove)?;
        copy_dir(&new_dir.join(name), &target)?;
        sync_tree(&target)?;
    }
    // A crash of the first release may have left incomplete files of fetched events.
    let events = dir.join("events");
    for file in if events.exists() { events.list()? } else { Vec::new() } {
        if file.name().ends_with(".filling") {
            file.remove_file()?;
        }
    }
    replace_atomically(&dir.join(MARK_FILE), &dir.join(MARK_TEMP_FILE), &mark, None)
}

/// Copies the contents of a directory. The copies are not durable yet.
fn copy_dir(source: &DiskPath, target: &DiskPath) -> io::Result<()> {
    target.create_dir()?;
    for item in source.list()? {
        let copy = if item.kind()? == PathKind::Dir { copy_dir } else { copy_file };
        copy(&item, &target.join(item.name()))?;
    }
    Ok(())
}

fn copy_file(source: &DiskPath, target: &DiskPath) -> io::Result<()> {
    let input = source.open(OpenMode::Read)?;
    let output = target.open(OpenMode::Truncate)?;
    let len = input.size()?;
    let mut buffer = vec![0; len.min(COPY_BYTES) as usize];
    for at in (0..len).step_by(COPY_BYTES as usize) {
        let part = &mut buffer[..(len - at).min(COPY_BYTES) as usize];
        input.read_exact_at(part, at)?;
        output.write_all_at(part, at)?;
    }
    Ok(())
}
