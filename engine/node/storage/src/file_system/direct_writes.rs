//! Writes with `O_DIRECT`. The log and the snapshots are rarely read while a node runs, and the
//! page cache would spend more processor time on them than the disk's driver does.

use std::fs::File;
use std::io;
use std::os::unix::fs::FileExt;

use parking_lot::Mutex;
use rustix::fs::{OFlags, fcntl_setfl};

/// The address, the offset and the length of a direct write are multiples of this.
const ALIGNMENT: usize = 4096;

/// The memory for the aligned copy of a write. `None` once the file uses the page cache again.
#[derive(Debug)]
pub(super) struct DirectWrites(Mutex<Option<Vec<u8>>>);

impl DirectWrites {
    /// `None` if the file system has no direct writes.
    pub(super) fn begin(file: &File) -> Option<Self> {
        sluice_os::system().begin_direct_writes(file).then(|| Self(Mutex::new(Some(Vec::new()))))
    }

    pub(super) fn end(&self, file: &File) -> io::Result<()> {
        if self.0.lock().take().is_some() {
            fcntl_setfl(file, OFlags::empty())?;
        }
        Ok(())
    }

    /// If the disk refuses the alignment, this write and all later ones use the page cache.
    pub(super) fn write_all_at(&self, file: &File, bytes: &[u8], offset: u64) -> io::Result<()> {
        if let Some(memory) = &mut *self.0.lock() {
            memory.resize(memory.len().max(bytes.len() + ALIGNMENT), 0);
            let start = memory.as_ptr().addr().wrapping_neg() % ALIGNMENT;
            let aligned = &mut memory[start..][..bytes.len()];
            aligned.copy_from_slice(bytes);
            match file.write_all_at(aligned, offset) {
                Err(error) if error.kind() == io::ErrorKind::InvalidInput => {}
                result => return result,
            }
        }
        self.end(file)?;
        file.write_all_at(bytes, offset)
    }
}

#[cfg(test)]
mod tests {
    use crate::file_system::{DiskPath, OpenMode};

    #[test]
    fn a_file_that_bypasses_the_cache_takes_writes_of_any_alignment() {
        let folder = tempfile::tempdir().unwrap();
        let path = folder.path().join("file");
        let mut file = DiskPath::from(&path).open(OpenMode::Create).unwrap();
        file.bypass_cache();
        let mut expected = vec![0; 8192];
        for (byte, at, len) in [(1, 0, 8192), (2, 4096, 4096), (3, 4095, 3), (4, 0, 4096)] {
            file.write_all_at(&vec![byte; len], at as u64).unwrap();
            expected[at..][..len].fill(byte);
            assert!(std::fs::read(&path).unwrap() == expected, "after write {byte}");
        }
    }
}
