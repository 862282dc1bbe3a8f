//! Writes the data directory of a restored cluster.
//!
//! The directory has a marker until it has its identity. No node starts on such a directory, so a
//! failed restore never turns into an empty cluster. The next restore deletes what it finds there.

use std::path::Path;

use sluice_core::ledger::Image;
use sluice_core::replica::disk::{HardState, LogStep, Membership, SnapshotMeta};
use sluice_core::stream::EventBlock;

use super::{KEEP_ALL, STORE_NAMES, io_error};
use crate::data_dir::{DataDir, DataDirError, DataDirIdentity, lock_dir, read_identity};
use crate::events::EventStore;
use crate::file_system::DiskPath;
use crate::files::{remove, sync_dir};
use crate::names::{PEERS_FILE, RESTORE_MARKER, SECRET_FILE, is_created};
use crate::recovery::{StorageError, write_log};
use crate::snapshot::SnapshotStore;
use crate::wal::{Backend, LogOptions};

/// The new cluster counts its terms from here.
const TERM: u64 = 1;

/// A locked directory. Call `create`, `start_events`, `append` for all events, and `complete`.
#[derive(Debug)]
pub struct NewClusterDir {
    dir: DataDir,
    identity: DataDirIdentity,
    events: Option<EventStore>,
}

impl NewClusterDir {
    /// Prepares a directory that has no data.
    pub fn create(path: &Path, identity: DataDirIdentity) -> Result<Self, StorageError> {
        let failed = io_error(path, "preparing the restore");
        let path = DiskPath::from(path);
        let marker = path.join(RESTORE_MARKER);
        if marker.exists() && !is_created(&path) {
            let _lock = lock_dir(&path)?;
            check_has_no_node(&path)?;
            remove_stores(&path).and_then(|()| remove(&marker)).map_err(&failed)?;
        }
        check_has_no_node(&path)?;
        if let Some(found) = STORE_NAMES.into_iter().find(|name| path.join(name).exists()) {
            return Err(DataDirError::NotADataDir { dir: path.into(), found: found.into() }.into());
        }
        let dir = DataDir::open(&path)?;
        check_has_no_node(&path)?;
        // An interrupted join may have left these.
        dir.clear_join();
        [PEERS_FILE, SECRET_FILE]
            .iter()
            .try_for_each(|name| remove(&path.join(name)))
            .map_err(&failed)?;
        marker.create_dir().and_then(|()| sync_dir(&path)).map_err(&failed)?;
        Ok(Self { dir, identity, events: None })
    }

    /// The identity that the node gets.
    pub fn identity(&self) -> DataDirIdentity {
        self.identity
    }

    /// A folder for temporary files. It is deleted with the marker.
    pub fn scratch(&self) -> DiskPath {
        self.dir.path().join(RESTORE_MARKER)
    }

    /// The events up to `after` count as deleted by retention.
    pub fn start_events(&mut self, after: u64) -> Result<(), StorageError> {
        let store = EventStore::open(self.dir.path(), self.identity.cluster, after, KEEP_ALL)?;
        Ok(self.events.insert(store).mark_dropped(after)?)
    }

    /// Stores later events than the last call.
    pub fn append(&mut self, block: &EventBlock) -> Result<(), StorageError> {
        let store = self.events.as_mut().expect("the events were started");
        if block.first() > store.last() + 1 {
            store.reset(block.first() - 1)?;
        }
        Ok(store.append(&[block])?)
    }

    /// Makes the directory that of the only voter, durably.
    ///
    /// # Panics
    /// If the image has the index 0. A node that joins would take its own empty ledger for it.
    pub fn complete(
        mut self,
        image: Image,
        backend: Backend,
        progress: impl FnMut(u64),
    ) -> Result<(), StorageError> {
        let DataDirIdentity { cluster, node, incarnation } = self.identity;
        let path = self.dir.path().clone();
        let index = image.index();
        assert!(index > 0, "a restored ledger has applied an entry");
        self.events.as_mut().expect("the events were started").sync()?;
        let voters = vec![node.0];
        let incarnations = vec![(node.0, incarnation)];
        let membership = Membership { voters, incarnations, ..Membership::default() };
        let meta = SnapshotMeta { index, term: TERM, membership };
        SnapshotStore::open(&path, cluster)?.save(&meta, image.sections(), progress)?;
        let hard_state = Some(HardState { term: TERM, vote: 0, commit: index });
        let step = LogStep { hard_state, reset: Some((index, TERM)), ..LogStep::default() };
        write_log(&path, backend, &step, LogOptions::default())?;
        self.dir.complete_creation(self.identity)?;
        let removed = remove(&self.scratch()).and_then(|()| sync_dir(&path));
        removed.map_err(io_error(self.scratch(), "removing"))
    }
}

impl Drop for NewClusterDir {
    /// Frees the disk after a failure. If this fails too, the next restore repeats it.
    fn drop(&mut self) {
        if !is_created(self.dir.path()) {
            let _ = remove_stores(self.dir.path());
            let _ = self.scratch().list().and_then(|files| files.iter().try_for_each(remove));
        }
    }
}

fn check_has_no_node(dir: &DiskPath) -> Result<(), DataDirError> {
    match read_identity(dir)? {
        Some(DataDirIdentity { cluster, .. }) => {
            Err(DataDirError::HasNode { dir: dir.into(), cluster })
        }
        None => Ok(()),
    }
}

fn remove_stores(dir: &DiskPath) -> std::io::Result<()> {
    STORE_NAMES.iter().try_for_each(|name| remove(&dir.join(name))).and_then(|()| sync_dir(dir))
}
