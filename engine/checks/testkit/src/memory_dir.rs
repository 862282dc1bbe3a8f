//! Temporary directories in memory, where syncs cost nothing.

use tempfile::TempDir;

const SHARED_MEMORY: &str = "/dev/shm";

/// Containers often have only 64 MiB of shared memory, which is too little for the tests.
const FREE_BYTES_MIN: u64 = 2 << 30;

/// Creates a temporary directory in memory, or on the disk if too little shared memory is free.
pub fn memory_dir() -> TempDir {
    let has_space = rustix::fs::statvfs(SHARED_MEMORY)
        .is_ok_and(|space| space.f_bavail * space.f_frsize >= FREE_BYTES_MIN);
    let dir = if has_space { tempfile::tempdir_in(SHARED_MEMORY) } else { tempfile::tempdir() };
    dir.expect("cannot create a temporary directory")
}
