//! The log store on sled, with the additional rules that prevent the loss of acknowledged entries.
//!
//! Without these rules, acknowledged entries could be lost, because sled has these problems:
//!
//! - Its flush does not sync. On Linux it calls sync_file_range.
//! - It never syncs its blob files, the separate files in which it stores large leaves of its tree.
//! - It treats written data as durable. So it may overwrite the old copy of a record before the new
//!   one is synced.
//! - It truncates its log silently at a damaged record.
//! - It may panic or hang on a damaged file.
//! - Its flush may hang after a failed write.
//!
//! Each rule in this module handles one of these problems. docs/internals/storage.md explains them.
//! The caller must hold the lock of the data directory. Deliberately not here: the contents of a
//! batch (`append_steps`) and the checks (`scan`).

use std::fs::{self, File, OpenOptions};
use std::io;
use std::os::unix::fs::MetadataExt;
use std::path::{Path, PathBuf};

use rustix::fs::{FlockOperation, flock};
use rustix::io::retry_on_intr;
use sluice_core::replica::disk::LogStep;

use super::append_steps::{AppendStep, StoredKeys};
use super::backend::{Backend, open_sync_mark, prepare_creation};
use super::guard::{self, GuardError};
use super::record::{self, STATE_KEY};
use super::scan::{self, CheckedLog};
use super::sled_watcher::SledWatcher;
use super::store_common::{HasStoreCommon, StoreCommon};
use super::sync_mark::SyncMark;
use super::{AppendResult, LogOptions, LogStore, RecoveredLog, StoreError};
use crate::failpoint::{self, Point};
use crate::file_system::DiskPath;
use crate::files::{sync_dir, sync_tree};

/// Segment size of sled, in bytes. It cannot change after creation. If a leaf is larger than a
/// quarter of a segment, sled moves it to a blob file. A leaf has at most 20 entries of 64 KiB, so
/// it stays below this limit.
const SEGMENT_LEN: usize = 8 << 20;

/// Size of sled's page cache, in bytes. The log is written but rarely read, so only the first and
/// the last leaf must be cached.
const CACHE_BYTES: u64 = 32 << 20;

/// Length of the blocks in which Unix reports the size of a file, in bytes. It does not depend on
/// the block size of the file system.
const STAT_BLOCK_LEN: u64 = 512;

/// Names in the data directory.
const STORE_DIR: &str = Backend::Sled.dir_name();
const STORE_DIR_TEMP: &str = "wal.tmp";

/// The content of sled's `conf` file for these settings, without its checksum. sled only logs a
/// warning if the file is damaged, so this module compares the file with this text.
const CONF_TEXT: &str = "segment_size: 8388608\nuse_compression: false\nversion: 0.34\n";
const _: () = assert!(SEGMENT_LEN == 8_388_608);

/// The log store on sled. The log thread owns it. `create` runs once for each data directory, and
/// `open` at each start.
pub struct SledStore {
    /// It is dropped first, so that this thread drops the last handle of the database.
    _watcher: SledWatcher,
    db: sled::Db,
    dir: PathBuf,
    db_file: PathBuf,
    /// A separate descriptor of sled's file. It is opened before the first write of sled, so that
    /// its sync reports every write error.
    sync_file: File,
    common: StoreCommon,
    stored_keys: StoredKeys,
    /// Bytes that were written since the last check for blob files.
    bytes_since_check: u64,
}

impl SledStore {
    /// Creates an empty log in `data_dir`. It is durable when this function returns. If a crash has
    /// interrupted an earlier call, this call completes it.
    ///
    /// # Errors
    ///
    /// - [`StoreError::Damaged`] if there is already a log that was used
    /// - [`StoreError::AcknowledgedDataLost`] if the log is missing although the creation of the
    ///   data directory had already finished
    /// - errors of the file system and of sled
    pub fn create(data_dir: &Path) -> Result<(), StoreError> {
        let dir = data_dir.join(STORE_DIR);
        let temp_dir = data_dir.join(STORE_DIR_TEMP);
        prepare_creation(&data_dir.into(), &DiskPath::from(&dir))?;
        if dir.exists() {
            return Ok(());
        }
        let io = |e| StoreError::from_io(&temp_dir, "creating the log", e);
        if temp_dir.exists() {
            fs::remove_dir_all(&temp_dir).map_err(io)?;
        }
        let db = config(&temp_dir)
            .open()
            .map_err(|e| StoreError::from_sled(&temp_dir, "creating the log", e))?;
        db.flush().map_err(|e| StoreError::from_sled(&temp_dir, "creating the log", e))?;
        failpoint::reach(Point::CreateLog);
        drop(db);
        wait_for_lock_release(&temp_dir.join("db")).map_err(io)?;
        sync_tree(&DiskPath::from(&temp_dir)).map_err(io)?;
        failpoint::check(Point::CreateLogRename).map_err(io)?;
        fs::rename(&temp_dir, &dir).map_err(io)?;
        failpoint::check(Point::CreateLogRenamed).map_err(io)?;
        sync_dir(&DiskPath::from(data_dir)).map_err(io)
    }

    /// Opens the log in `data_dir` and reads all of it.
    ///
    /// # Errors
    ///
    /// [`StoreError`] if an acknowledged entry is missing or damaged. Nothing is deleted or
    /// repaired, except for sled's own incomplete snapshot files (`*.generating`). sled would
    /// refuse to open if they remained.
    pub fn open(data_dir: &Path, options: LogOptions) -> Result<(Self, RecoveredLog), StoreError> {
        let dir = data_dir.join(STORE_DIR);
        let db_file = dir.join("db");
        let mark_file = open_sync_mark(&DiskPath::from(data_dir))?;
        failpoint::reach(Point::StartSyncMark);
        check_not_lost(&dir, &db_file)?;
        let mark = mark_file.mark();
        let thread_dir = dir.clone();
        let thread_db_file = db_file.clone();
        let (db, sync_file, log) = guard::run(options.open_timeout, move || {
            open_and_scan(&thread_dir, &thread_db_file, &mark)
        })
        .map_err(|e| guard_error(&db_file, &e))??;
        let CheckedLog { stored_keys, recovered, mark } = log;
        let watcher = SledWatcher::start(db.clone())
            .map_err(|e| StoreError::from_io(&db_file, "starting a thread to watch it", e))?;
        let mut store = Self {
            _watcher: watcher,
            db,
            dir,
            db_file,
            sync_file,
            common: StoreCommon::new(mark_file, mark, options.clock),
            stored_keys,
            bytes_since_check: 0,
        };
        // All recovered entries are durable now, whether they were acknowledged or not. Raft may
        // rely on them from now on, so the sync mark must cover them.
        store.common.write_mark()?;
        failpoint::reach(Point::StartSyncMarkWritten);
        Ok((store, recovered))
    }

    fn try_append(&mut self, append: &LogStep) -> Result<AppendResult, StoreError> {
        let mut progress = self.stored_keys.begin(append);
        if let Some(last_kept) = self.stored_keys.truncation_index(append) {
            self.common.move_mark_back(last_kept)?;
        }
        let mut result = AppendResult::default();
        while let Some(step) = self.stored_keys.next_step(&mut progress) {
            result.bytes += self.write_step(&step)?;
            let sync =
                || failpoint::check(Point::LogSync).and_then(|()| self.sync_file.sync_data());
            result.fsync += self
                .common
                .measure(sync)
                .map_err(|e| StoreError::from_io(&self.db_file, "syncing the log", e))?;
            failpoint::reach(Point::LogSynced);
            if !step.removes.is_empty() {
                failpoint::reach(Point::LogCompacted);
            }
        }
        // sled truncates its log silently at a damaged record. Only the sync mark shows that the
        // record was acknowledged. So this store writes the mark after every append.
        self.common.write_mark()?;
        self.bytes_since_check += result.bytes;
        if self.bytes_since_check >= SEGMENT_LEN as u64 {
            self.bytes_since_check = 0;
            check_no_blobs(&self.dir)?;
        }
        result.first_index = self.stored_keys.first_index();
        result.last_index = self.stored_keys.state().end_index;
        let metadata = self
            .sync_file
            .metadata()
            .map_err(|e| StoreError::from_io(&self.db_file, "reading its size", e))?;
        result.disk_bytes = metadata.blocks() * STAT_BLOCK_LEN;
        Ok(result)
    }

    /// Writes one step, and updates the sync mark in memory. The step is durable only after a sync.
    /// Returns the number of bytes in the new records.
    fn write_step(&mut self, step: &AppendStep<'_>) -> Result<u64, StoreError> {
        let mut batch = sled::Batch::default();
        let mut bytes = 0;
        for index in &step.removes {
            batch.remove(&record::key(*index));
        }
        let mark = &mut self.common.mark;
        // A received snapshot may end exactly at the last index of the log. The reset then keeps
        // this index but discards its entry, so the sync mark must change too.
        let end_changes =
            mark.index != step.state.end_index || step.state.reset_index == step.state.end_index;
        mark.step = step.state.step;
        mark.compact_to = step.state.compact_to;
        if step.entries.is_empty() {
            let record = record::encode_state(&step.state);
            bytes += record.len() as u64;
            batch.insert(&STATE_KEY, record);
            if end_changes {
                *mark = SyncMark { index: step.state.end_index, term: 0, last_crc: 0, ..*mark };
            }
        }
        for entry in step.entries {
            let (record, crc) = record::encode_entry(entry, &step.state);
            bytes += record.len() as u64;
            batch.insert(&record::key(entry.index), record);
            *mark = SyncMark { index: entry.index, term: entry.term, last_crc: crc, ..*mark };
        }
        if !step.removes.is_empty() {
            failpoint::reach(Point::LogCompact);
        }
        failpoint::check(Point::LogWrite)
            .map_err(|e| StoreError::from_io(&self.db_file, "writing the log", e))?;
        let sled_error = |e| StoreError::from_sled(&self.db_file, "writing the log", e);
        self.db.apply_batch(batch).map_err(sled_error)?;
        failpoint::reach(Point::LogBuffered);
        self.db.flush().map_err(sled_error)?;
        Ok(bytes)
    }
}

impl HasStoreCommon for SledStore {
    fn common(&mut self) -> &mut StoreCommon {
        &mut self.common
    }
}

impl LogStore for SledStore {
    fn append(&mut self, step: &LogStep) -> Result<AppendResult, StoreError> {
        self.unless_poisoned(|store| store.try_append(step))
    }

    fn flush_sync_mark(&mut self) -> Result<(), StoreError> {
        self.unless_poisoned(|store| store.common.write_mark())
    }

    fn close(mut self: Box<Self>) -> Result<(), StoreError> {
        self.unless_poisoned(|store| {
            store.common.write_mark()?;
            check_no_blobs(&store.dir)
        })?;
        let db_file = self.db_file.clone();
        drop(self);
        wait_for_lock_release(&db_file)
            .map_err(|e| StoreError::from_io(&db_file, "closing the log", e))
    }
}

impl Drop for SledStore {
    fn drop(&mut self) {
        // When the last handle is dropped, sled writes its buffers. After a failure, nothing may be
        // written. So one handle is never dropped, and sled keeps its buffers and its lock until
        // the process ends.
        if self.common.is_poisoned() {
            std::mem::forget(self.db.clone());
        }
    }
}

/// The settings of sled. [`CONF_TEXT`] contains those that sled stores.
fn config(dir: &Path) -> sled::Config {
    sled::Config::new()
        .path(dir)
        .segment_size(SEGMENT_LEN)
        .cache_capacity(CACHE_BYTES)
        .use_compression(false)
        .flush_every_ms(None)
}

/// Waits until sled has released its lock. A thread of sled may still use the file for a short time
/// after the last database handle was dropped. Without this wait, the next open could fail.
fn wait_for_lock_release(db_file: &Path) -> io::Result<()> {
    let file = File::open(db_file)?;
    retry_on_intr(|| flock(&file, FlockOperation::LockExclusive)).map_err(io::Error::from)
}

/// Checks the files that sled would silently create again. A missing or damaged file means that
/// data was lost.
fn check_not_lost(dir: &Path, db_file: &Path) -> Result<(), StoreError> {
    if !dir.is_dir() {
        return Err(StoreError::lost_data(dir, "the directory is missing"));
    }
    let conf = dir.join("conf");
    let crc = crc32fast::hash(CONF_TEXT.as_bytes()).to_le_bytes();
    let expected = [CONF_TEXT.as_bytes(), crc.as_slice()].concat();
    match fs::read(&conf) {
        Ok(found) if found == expected => {}
        Ok(_) => {
            return Err(StoreError::damaged_file(
                &conf,
                "its settings differ from those with which the log was created",
            ));
        }
        Err(e) if e.kind() == io::ErrorKind::NotFound => {
            return Err(StoreError::lost_data(&conf, "the file is missing"));
        }
        Err(e) => return Err(StoreError::from_io(&conf, "reading sled's settings", e)),
    }
    match fs::metadata(db_file) {
        Ok(metadata) if metadata.len() > 0 => check_no_blobs(dir),
        Ok(_) => Err(StoreError::lost_data(db_file, "the file is empty")),
        Err(e) if e.kind() == io::ErrorKind::NotFound => {
            Err(StoreError::lost_data(db_file, "the file is missing"))
        }
        Err(e) => Err(StoreError::from_io(db_file, "reading its size", e)),
    }
}

/// Checks that there are no blob files, because sled never syncs them.
fn check_no_blobs(dir: &Path) -> Result<(), StoreError> {
    let blob_dir = dir.join("blobs");
    let mut blobs = fs::read_dir(&blob_dir)
        .map_err(|e| StoreError::from_io(&blob_dir, "listing blob files", e))?;
    if blobs.next().is_some() {
        return Err(StoreError::damaged_file(
            &blob_dir,
            "there are blob files, which sled never syncs",
        ));
    }
    Ok(())
}

/// Opens the database, and reads and checks the whole log. Also returns the file to sync. Runs on a
/// separate thread, because sled can hang on damaged files.
fn open_and_scan(
    dir: &Path,
    db_file: &Path,
    mark: &SyncMark,
) -> Result<(sled::Db, File, CheckedLog), StoreError> {
    let io = |e| StoreError::from_io(dir, "syncing before the log is opened", e);
    remove_unfinished(dir).map_err(io)?;
    sync_tree(&DiskPath::from(dir)).map_err(io)?;
    let sync_file = OpenOptions::new()
        .read(true)
        .write(true)
        .open(db_file)
        .map_err(|e| StoreError::from_io(db_file, "opening the log", e))?;
    let db = match config(dir).open() {
        Ok(db) => db,
        Err(sled::Error::Io(e)) if e.to_string().contains("could not acquire lock") => {
            return Err(StoreError::Locked { file: db_file.to_path_buf() });
        }
        Err(e) => return Err(StoreError::from_sled(db_file, "opening the log", e)),
    };
    failpoint::reach(Point::StartOpened);
    let records = db.iter().map(|pair| pair.map_err(|e| e.to_string()));
    let log = scan::scan(records, mark)
        .map_err(|error| error.into_store_error(db_file, record::FORMAT))?;
    // sled may have written to its files while it opened them.
    failpoint::check(Point::StartScanned)
        .and_then(|()| sync_tree(&DiskPath::from(dir)))
        .map_err(|e| StoreError::from_io(dir, "syncing after the log was opened", e))?;
    Ok((db, sync_file, log))
}

/// Deletes `snap.*.generating` files. Such a file remains if a crash interrupts sled while it
/// writes a snapshot. sled would read it as a complete snapshot, and refuse to open.
fn remove_unfinished(dir: &Path) -> io::Result<()> {
    for item in fs::read_dir(dir)? {
        let item = item?;
        if item.file_name().to_string_lossy().ends_with(".generating") {
            fs::remove_file(item.path())?;
        }
    }
    Ok(())
}

/// Converts the error of the thread that opened the log.
fn guard_error(file: &Path, error: &GuardError) -> StoreError {
    match error {
        GuardError::Panicked(message) => {
            StoreError::damaged_file(file, format!("sled failed ({message})"))
        }
        GuardError::TimedOut(limit) => StoreError::damaged_file(
            file,
            format!(
                "it could not be read within {limit:?} (raise log.open_timeout if the log is very large)"
            ),
        ),
        GuardError::NoThread(reason) => StoreError::from_io(
            file,
            "starting a thread to read it",
            io::Error::other(reason.clone()),
        ),
    }
}
