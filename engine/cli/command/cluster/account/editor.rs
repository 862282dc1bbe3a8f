//! Changes an accounts file while nodes read it and other commands may change it.
//!
//! The editor writes a new file and renames it, so a node never reads a part of a change. It locks
//! the directory and not the file, because the file may not exist and the rename replaces it.

use std::fs::{self, File, Permissions, TryLockError};
use std::io::{self, Write};
use std::os::unix::fs::{MetadataExt, PermissionsExt, fchown};
use std::path::{self, Path, PathBuf};
use std::time::{Duration, Instant};

use sluice_access::accounts_file::AccountsFile;

use crate::command::input::file::usage_error;
use crate::command::output::{CommandError, Exit};

/// Maximum time to wait for another command that changes a file in the same directory.
const LOCK_WAIT_MAX: Duration = Duration::from_secs(60);

/// Interval between two attempts to get the lock.
const LOCK_POLL_INTERVAL: Duration = Duration::from_millis(10);

/// The mode of a new file, before the umask. The file contains no secret, and the node may run as
/// another user of the system.
const NEW_FILE_MODE: u32 = 0o644;

/// The exclusive right to change an accounts file. Create it with [`Self::lock`], and then read and
/// write the file. Dropping it releases the lock.
#[derive(Debug)]
pub(super) struct AccountsEditor {
    /// The file itself, and not a symbolic link to it.
    path: PathBuf,
    directory: File,
}

impl AccountsEditor {
    /// Waits until no other command changes the file.
    pub(super) fn lock(path: &Path) -> Result<Self, CommandError> {
        let failure = |error| write_error(path, &error);
        let path = fs::canonicalize(path).or_else(|_| path::absolute(path)).map_err(failure)?;
        let directory = File::open(directory_of(&path)).map_err(failure)?;
        let deadline = Instant::now() + LOCK_WAIT_MAX;
        loop {
            match directory.try_lock() {
                Ok(()) => return Ok(Self { path, directory }),
                Err(TryLockError::Error(error)) => return Err(failure(error)),
                Err(TryLockError::WouldBlock) if Instant::now() < deadline => {
                    std::thread::sleep(LOCK_POLL_INTERVAL);
                }
                Err(TryLockError::WouldBlock) => {
                    let message = format!(
                        "another process has locked {}, and nothing was changed: try again later",
                        directory_of(&path).display()
                    );
                    return Err(CommandError::new(Exit::Unavailable, "locked", message));
                }
            }
        }
    }

    /// Same as [`Self::lock`], but first creates the directory of the file if necessary.
    pub(super) fn create_directory_and_lock(path: &Path) -> Result<Self, CommandError> {
        path::absolute(path)
            .and_then(|path| fs::create_dir_all(directory_of(&path)))
            .map_err(|error| write_error(path, &error))?;
        Self::lock(path)
    }

    /// Reads the accounts. There are none if the file does not exist or has no bytes.
    pub(super) fn read_or_empty(&self) -> Result<AccountsFile, CommandError> {
        match fs::metadata(&self.path) {
            Err(error) if error.kind() == io::ErrorKind::NotFound => Ok(AccountsFile::default()),
            Ok(metadata) if metadata.is_file() && metadata.len() == 0 => {
                Ok(AccountsFile::default())
            }
            _ => read_accounts(&self.path),
        }
    }

    /// Checks the accounts, and replaces the file durably. It keeps its owner, group and mode.
    pub(super) fn write(&self, accounts: &AccountsFile) -> Result<(), CommandError> {
        accounts.check().map_err(usage_error)?;
        self.replace(&accounts.to_text()).map_err(|error| write_error(&self.path, &error))
    }

    fn replace(&self, text: &str) -> io::Result<()> {
        let mut new = tempfile::Builder::new()
            .permissions(Permissions::from_mode(NEW_FILE_MODE))
            .tempfile_in(directory_of(&self.path))?;
        match fs::metadata(&self.path) {
            Ok(old) => {
                fchown(new.as_file(), Some(old.uid()), Some(old.gid())).map_err(|error| {
                    let why = format!("cannot keep its owner and group: {error}; run as its owner");
                    io::Error::new(error.kind(), why)
                })?;
                new.as_file().set_permissions(old.permissions())?;
            }
            Err(error) if error.kind() == io::ErrorKind::NotFound => {}
            Err(error) => return Err(error),
        }
        new.write_all(text.as_bytes())?;
        new.as_file().sync_all()?;
        new.persist(&self.path)?;
        self.directory.sync_all()
    }
}

/// Reads an accounts file that must exist.
pub(super) fn read_accounts(path: &Path) -> Result<AccountsFile, CommandError> {
    AccountsFile::read(path)
        .map_err(|error| CommandError::new(Exit::Usage, "accounts_file", error.to_string()))
}

/// Returns the directory of an absolute path.
fn directory_of(path: &Path) -> &Path {
    path.parent().unwrap_or(path)
}

fn write_error(path: &Path, error: &io::Error) -> CommandError {
    let message = format!("cannot change the accounts file {}: {error}", path.display());
    CommandError::new(Exit::Usage, "accounts_file", message)
}
