//! Copies directories, for example the data directory of a node.

use std::fs;
use std::io::{self, ErrorKind};
use std::path::Path;

/// Copies a directory with everything in it. Creates `to` if it does not exist. If a node still
/// writes its files, the copy contains what a crash at this moment would leave.
///
/// # Panics
/// If the directory does not exist, or a file cannot be read or written.
pub fn copy_dir(from: &Path, to: &Path) {
    // The thread that prepares segments may rename or remove a file during the copy. A crash would
    // leave the files of a single moment, so the copy then starts again.
    while let Err(error) = try_copy_dir(from, to) {
        let is_changing = error.kind() == ErrorKind::NotFound && from.is_dir();
        assert!(is_changing, "{}: {error}", from.display());
        fs::remove_dir_all(to).expect("an incomplete copy can be removed");
    }
}

fn try_copy_dir(from: &Path, to: &Path) -> io::Result<()> {
    fs::create_dir_all(to)?;
    for item in fs::read_dir(from)? {
        let item = item?;
        let target = to.join(item.file_name());
        if item.file_type()?.is_dir() {
            copy_dir(&item.path(), &target);
        } else {
            fs::copy(item.path(), target)?;
        }
    }
    Ok(())
}
