//! The simulated file system, and its faults: errors, a full disk, ignored syncs, and a crash
//! between any two operations.
//!
//! The simulator runs the real *stores*: the code that writes the log, the snapshots and the event
//! files. It cannot interrupt a function of a store to simulate a crash. So the function runs to
//! its end, but all its changes to files after the moment of the crash fail and have no effect. The
//! simulator then discards the result of the function, and ends the simulated process.

use std::ffi::OsString;
use std::io::{self, ErrorKind};
use std::path::{Path, PathBuf};
use std::sync::Arc;

use parking_lot::{MappedMutexGuard, Mutex, MutexGuard};
use sluice_storage::file_system::{
    DiskFile, DiskPath, FileHandle, FileSystem, OpenMode, PathKind, SyncScope,
};

use super::tree::{Inode, SimTree};
use crate::random::SimRng;

/// A file uses disk space in blocks of this many bytes.
const BLOCK_LEN: usize = 4096;

/// A file system in memory. Only one process uses it at a time.
#[derive(Debug)]
pub struct SimFileSystem(Arc<Mutex<FileSystemState>>);

/// The current faults of a file system. They affect only changes and syncs, and never reads.
#[derive(Clone, Debug, Default)]
pub struct FileFaults {
    /// Selects a future operation. The process crashes just before it.
    pub crash_at: Option<Countdown>,
    /// Selects a future operation that fails. A failed write stores half of its bytes. A failed
    /// sync loses a part of the unsynced bytes.
    pub error_at: Option<Countdown>,
    /// All operations in this directory fail.
    pub failing_dir: Option<&'static str>,
    /// No file can get another block.
    pub is_full: bool,
    /// Syncs report success, but do nothing.
    pub ignores_syncs: bool,
}

/// Selects one future operation.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Countdown {
    /// Only the operations in this directory and below it count.
    pub dir: &'static str,
    /// The number of these operations before the selected one.
    pub remaining: u64,
}

/// The files and faults of a file system. The file system shares them with its open handles.
#[derive(Debug)]
struct FileSystemState {
    tree: SimTree,
    /// The inode of each open handle.
    open: Vec<Inode>,
    faults: FileFaults,
    has_crashed: bool,
    has_log_error: bool,
    failed_operations: u64,
    random: SimRng,
}

/// An open handle on the simulated file system.
#[derive(Debug)]
struct SimFileHandle {
    state: Arc<Mutex<FileSystemState>>,
    inode: Inode,
    path: PathBuf,
    mode: OpenMode,
}

impl SimFileSystem {
    /// Creates an empty file system. The seed determines which unsynced data is lost.
    pub fn new(seed: u64) -> Self {
        Self::with_tree(SimTree::new(), seed)
    }

    /// Returns an absolute path on this file system.
    pub fn path(&self, path: &str) -> DiskPath {
        DiskPath::new(Arc::new(Self(Arc::clone(&self.0))), path)
    }

    /// Returns the faults, to read or change them. Drop the result before the next operation.
    pub fn faults(&self) -> MappedMutexGuard<'_, FileFaults> {
        MutexGuard::map(self.0.lock(), |state| &mut state.faults)
    }

    /// Returns whether the process has reached [`FileFaults::crash_at`].
    pub fn has_crashed(&self) -> bool {
        self.0.lock().has_crashed
    }

    /// Returns whether an operation of the process on its log has failed with an I/O error.
    pub fn has_log_error(&self) -> bool {
        self.0.lock().has_log_error
    }

    /// Returns how many operations have failed because of a fault.
    pub fn failed_operations(&self) -> u64 {
        self.0.lock().failed_operations
    }

    /// Prepares the file system for the next process. Unsynced data stays in the page cache.
    pub fn end_process(&self) {
        let mut state = self.0.lock();
        (state.has_crashed, state.has_log_error, state.faults.crash_at) = (false, false, None);
    }

    /// Loses, tears and corrupts unsynced data at random. Returns whether anything was lost.
    pub fn lose_power(&self) -> bool {
        let state = &mut *self.0.lock();
        state.tree.lose_unsynced(&mut state.random)
    }

    /// Flips one bit of a file on the disk. Other faults do not affect this.
    ///
    /// # Panics
    /// If the file does not have this byte.
    pub fn flip_bit(&self, path: &Path, offset: usize, bit: u64) {
        let tree = &mut self.0.lock().tree;
        let file = tree.find(path).and_then(|inode| tree.file(inode)).expect("the file exists");
        file.write(&[file.bytes()[offset] ^ 1 << bit], offset);
        file.sync();
    }

    fn with_tree(tree: SimTree, seed: u64) -> Self {
        Self(Arc::new(Mutex::new(FileSystemState {
            tree,
            open: Vec::new(),
            faults: FileFaults::default(),
            has_crashed: false,
            has_log_error: false,
            failed_operations: 0,
            random: SimRng::new(seed),
        })))
    }
}

impl Clone for SimFileSystem {
    /// Copies all files to an independent file system without faults.
    fn clone(&self) -> Self {
        let mut state = self.0.lock();
        Self::with_tree(state.tree.clone(), state.random.next_u64())
    }
}

impl FileSystem for SimFileSystem {
    fn open(&self, path: &Path, mode: OpenMode) -> io::Result<FileHandle> {
        let mut state = self.0.lock();
        let inode = match (state.tree.find(path), mode) {
            (Ok(inode), OpenMode::Truncate) => {
                state.begin_change(path)?.file(inode)?.set_len(0);
                inode
            }
            (Err(_), OpenMode::Create | OpenMode::Truncate) => {
                state.begin_change(path)?.create_file(path)?
            }
            (result, _) => result?,
        };
        state.open.push(inode);
        Ok(Box::new(SimFileHandle { state: Arc::clone(&self.0), inode, path: path.into(), mode }))
    }

    fn kind(&self, path: &Path) -> io::Result<PathKind> {
        let tree = &self.0.lock().tree;
        Ok(if tree.is_dir(tree.find(path)?) { PathKind::Dir } else { PathKind::File })
    }

    fn list(&self, dir: &Path) -> io::Result<Vec<OsString>> {
        self.0.lock().tree.list(dir)
    }

    fn create_dir(&self, dir: &Path) -> io::Result<()> {
        let missing: Vec<&Path> = dir.ancestors().filter(|dir| self.kind(dir).is_err()).collect();
        missing.iter().rev().try_for_each(|dir| self.0.lock().begin_change(dir)?.create_dir(dir))
    }

    fn rename(&self, from: &Path, to: &Path) -> io::Result<()> {
        self.0.lock().begin_change(from)?.rename(from, to)
    }

    fn remove_file(&self, path: &Path) -> io::Result<()> {
        let state = &mut *self.0.lock();
        state.tree.free_unused(&state.open);
        state.begin_change(path)?.remove(path)
    }

    fn remove_dir(&self, dir: &Path) -> io::Result<()> {
        self.0.lock().begin_change(dir)?.remove(dir)
    }

    fn free_bytes(&self, _: &Path) -> io::Result<u64> {
        Ok(if self.faults().is_full { 0 } else { u64::MAX })
    }
}

impl DiskFile for SimFileHandle {
    fn size(&self) -> io::Result<u64> {
        Ok(self.state.lock().tree.file(self.inode)?.bytes().len() as u64)
    }

    fn set_size(&self, size: u64) -> io::Result<()> {
        assert_ne!(self.mode, OpenMode::Read, "the file is open for writes");
        self.state.lock().begin_change(&self.path)?.file(self.inode)?.set_len(size as usize);
        Ok(())
    }

    fn read_exact_at(&self, buffer: &mut [u8], offset: u64) -> io::Result<()> {
        let mut state = self.state.lock();
        let range = offset as usize..offset as usize + buffer.len();
        let bytes = state.tree.file(self.inode)?.bytes().get(range);
        buffer.copy_from_slice(bytes.ok_or(ErrorKind::UnexpectedEof)?);
        Ok(())
    }

    fn write_all_at(&self, bytes: &[u8], offset: u64) -> io::Result<()> {
        assert_ne!(self.mode, OpenMode::Read, "the file is open for writes");
        let (state, offset) = (&mut *self.state.lock(), offset as usize);
        let result = state.begin_change(&self.path).map(drop);
        let file = state.tree.file(self.inode)?;
        let space = file.bytes().len().next_multiple_of(BLOCK_LEN).saturating_sub(offset);
        let (len, result) = match result {
            Err(error) if state.has_crashed => return Err(error),
            Err(error) => (bytes.len() / 2, Err(error)),
            Ok(()) if state.faults.is_full && bytes.len() > space => {
                state.failed_operations += 1;
                (space, Err(ErrorKind::StorageFull.into()))
            }
            Ok(()) => (bytes.len(), Ok(())),
        };
        file.write(&bytes[..len], offset);
        result
    }

    fn sync(&self, scope: SyncScope) -> io::Result<()> {
        assert_ne!(scope, SyncScope::FileSystem, "each simulated directory can be opened");
        let state = &mut *self.state.lock();
        let result = state.begin_change(&self.path).map(drop);
        if result.is_ok() && !state.faults.ignores_syncs {
            state.tree.sync(self.inode);
        } else if result.is_err()
            && !state.has_crashed
            && let Ok(file) = state.tree.file(self.inode)
        {
            file.lose_unsynced(&mut SimRng::new(state.random.next_u64()));
        }
        result
    }

    fn try_lock(&self) -> io::Result<bool> {
        Ok(true)
    }
}

impl Drop for SimFileHandle {
    fn drop(&mut self) {
        let open = &mut self.state.lock().open;
        if let Some(position) = open.iter().position(|inode| *inode == self.inode) {
            open.swap_remove(position);
        }
    }
}

impl FileSystemState {
    /// Counts an operation that changes the disk. Returns the tree, unless a fault affects the
    /// operation.
    fn begin_change(&mut self, path: &Path) -> io::Result<&mut SimTree> {
        self.has_crashed |= count_down(&mut self.faults.crash_at, path);
        if self.has_crashed
            || count_down(&mut self.faults.error_at, path)
            || self.faults.failing_dir.is_some_and(|dir| path.starts_with(dir))
        {
            self.failed_operations += 1;
            self.has_log_error |= path.starts_with(super::LOG_DIR);
            return Err(io::Error::other("simulated I/O error"));
        }
        Ok(&mut self.tree)
    }
}

/// Counts an operation on `path`. Returns whether it is the selected one.
fn count_down(countdown: &mut Option<Countdown>, path: &Path) -> bool {
    let Some(Countdown { dir, remaining }) = countdown.filter(|own| path.starts_with(own.dir))
    else {
        return false;
    };
    *countdown = remaining.checked_sub(1).map(|remaining| Countdown { dir, remaining });
    remaining == 0
}
