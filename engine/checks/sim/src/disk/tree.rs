//! The names of a simulated file system: directories, and the files that they refer to. A change of
//! a name is durable only after a sync of its directory.
//!
//! Deliberately not here: failing operations (`file_system`).

use std::collections::{BTreeMap, BTreeSet};
use std::ffi::OsString;
use std::io::{self, ErrorKind};
use std::path::Path;

use super::file::SimFile;
use crate::random::SimRng;

/// The number of a file or directory. It is never used again.
pub(super) type Inode = u64;

const ROOT: Inode = 0;

/// All files and directories. Paths must be absolute.
#[derive(Clone, Debug)]
pub(super) struct SimTree {
    files: BTreeMap<Inode, SimFile>,
    dirs: BTreeMap<Inode, SimDir>,
    last_inode: Inode,
}

/// A directory: its names in the page cache and on the disk, and its unsynced changes.
#[derive(Clone, Debug, Default)]
struct SimDir {
    /// The names that a process sees.
    cached: BTreeMap<OsString, Inode>,
    /// The names on the disk.
    durable: BTreeMap<OsString, Inode>,
    unsynced: Vec<NameChange>,
}

/// An atomic change of a directory. A creation has no old name, and a removal has no new one.
#[derive(Clone, Debug)]
struct NameChange {
    inode: Inode,
    old: Option<OsString>,
    new: Option<OsString>,
}

impl NameChange {
    fn apply(self, names: &mut BTreeMap<OsString, Inode>) {
        if let Some(old) = &self.old {
            names.remove(old);
        }
        names.extend(self.new.map(|new| (new, self.inode)));
    }
}

impl SimTree {
    pub(super) fn new() -> Self {
        Self {
            files: BTreeMap::new(),
            dirs: BTreeMap::from([(ROOT, SimDir::default())]),
            last_inode: ROOT,
        }
    }

    pub(super) fn find(&self, path: &Path) -> io::Result<Inode> {
        let child = |dir, name| self.dirs.get(&dir)?.cached.get(name).copied();
        Ok(path.iter().skip(1).try_fold(ROOT, child).ok_or(ErrorKind::NotFound)?)
    }

    pub(super) fn is_dir(&self, inode: Inode) -> bool {
        self.dirs.contains_key(&inode)
    }

    pub(super) fn file(&mut self, inode: Inode) -> io::Result<&mut SimFile> {
        Ok(self.files.get_mut(&inode).ok_or(ErrorKind::IsADirectory)?)
    }

    pub(super) fn list(&self, dir: &Path) -> io::Result<Vec<OsString>> {
        let dir = self.dirs.get(&self.find(dir)?).ok_or(ErrorKind::NotADirectory)?;
        // The descending order exposes a store that forgets to sort the names.
        Ok(dir.cached.keys().rev().cloned().collect())
    }

    pub(super) fn create_file(&mut self, path: &Path) -> io::Result<Inode> {
        let inode = self.add_name(path)?;
        self.files.insert(inode, SimFile::default());
        Ok(inode)
    }

    pub(super) fn create_dir(&mut self, path: &Path) -> io::Result<()> {
        let inode = self.add_name(path)?;
        self.dirs.insert(inode, SimDir::default());
        Ok(())
    }

    pub(super) fn rename(&mut self, from: &Path, to: &Path) -> io::Result<()> {
        assert_eq!(from.parent(), to.parent(), "a rename stays within its directory");
        self.change(from, NameChange { inode: self.find(from)?, old: name(from), new: name(to) })
    }

    pub(super) fn remove(&mut self, path: &Path) -> io::Result<()> {
        self.change(path, NameChange { inode: self.find(path)?, old: name(path), new: None })
    }

    pub(super) fn sync(&mut self, inode: Inode) {
        if let Some(file) = self.files.get_mut(&inode) {
            file.sync();
        } else if let Some(dir) = self.dirs.get_mut(&inode) {
            dir.unsynced.drain(..).for_each(|change| change.apply(&mut dir.durable));
        }
    }

    /// Loses a random part of all unsynced changes. A later change of a name can survive although
    /// an earlier one is lost. Returns whether anything was lost.
    pub(super) fn lose_unsynced(&mut self, random: &mut SimRng) -> bool {
        let mut has_lost = false;
        for file in self.files.values_mut() {
            // Each file gets its own generator. The lock file contains the id of the real process,
            // so its length differs between executions. With a shared generator, this length would
            // change the random numbers for the other files.
            has_lost |= file.lose_unsynced(&mut SimRng::new(random.next_u64()));
        }
        for dir in self.dirs.values_mut() {
            let kept_halves = random.below(3);
            let kept = dir.unsynced.drain(..).filter(|_| random.chance(kept_halves, 2));
            kept.for_each(|change| change.apply(&mut dir.durable));
            has_lost |= dir.cached != dir.durable;
            dir.cached.clone_from(&dir.durable);
        }
        has_lost
    }

    /// Frees the files that are not `open`, have no name, and cannot get an old name back after a
    /// power loss.
    pub(super) fn free_unused(&mut self, open: &[Inode]) {
        let named = self.dirs.values().flat_map(|dir| {
            dir.durable.values().chain(dir.unsynced.iter().map(|change| &change.inode))
        });
        let used: BTreeSet<&Inode> = named.chain(open).collect();
        self.files.retain(|inode, _| used.contains(inode));
    }

    fn add_name(&mut self, path: &Path) -> io::Result<Inode> {
        self.last_inode += 1;
        self.change(path, NameChange { inode: self.last_inode, old: None, new: name(path) })?;
        Ok(self.last_inode)
    }

    /// Changes the directory that contains `path`.
    fn change(&mut self, path: &Path, change: NameChange) -> io::Result<()> {
        let parent = self.find(path.parent().ok_or(ErrorKind::InvalidInput)?)?;
        let dir = self.dirs.get_mut(&parent).ok_or(ErrorKind::NotADirectory)?;
        dir.unsynced.push(change.clone());
        change.apply(&mut dir.cached);
        Ok(())
    }
}

fn name(path: &Path) -> Option<OsString> {
    path.file_name().map(OsString::from)
}
