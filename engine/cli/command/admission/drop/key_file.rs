//! The file with the secret of a ticket key: 64 hexadecimal digits and a line break.
//!
//! No message of this module contains anything that it has read from a file.

use std::fmt::Write as _;
use std::fs::{self, File, OpenOptions};
use std::io::{self, Write};
use std::os::unix::fs::OpenOptionsExt;
use std::path::Path;

use sluice_client::{KeySecret, new_key_secret};

use crate::command::input::file::{input_name, read_input, read_secret_text, usage_error};
use crate::command::output::CommandError;

/// Only the owner may read and write a new file.
const FILE_MODE: u32 = 0o600;

/// Reads a secret from a file, or from standard input.
pub(super) fn read_secret(path: &Path) -> Result<KeySecret, CommandError> {
    let secret = read_input(path, |input| read_secret_text(input))?.parse();
    secret.map_err(|error| usage_error(format!("{}: {error}", input_name(path))))
}

/// Generates a secret, and writes it durably to a file that must not exist yet.
pub(super) fn create_secret(path: &Path) -> Result<KeySecret, CommandError> {
    let name = path.display();
    let opened = OpenOptions::new().write(true).create_new(true).mode(FILE_MODE).open(path);
    let file = opened.map_err(|error| match error.kind() {
        io::ErrorKind::AlreadyExists => usage_error(format!(
            "{name} exists and was not changed. To add the secret in it, omit --generate"
        )),
        _ => usage_error(format!("cannot create {name}: {error}")),
    })?;
    let secret = new_key_secret();
    write_durably(file, path, &secret).map_err(|error| {
        // An incomplete file is useless. If it stays, the next command reports it.
        let _ = fs::remove_file(path);
        usage_error(format!("cannot write {name}: {error}"))
    })?;
    Ok(secret)
}

fn write_durably(mut file: File, path: &Path, secret: &KeySecret) -> io::Result<()> {
    let mut text = String::new();
    for byte in secret.0 {
        write!(text, "{byte:02x}").expect("writing to a string does not fail");
    }
    writeln!(file, "{text}")?;
    file.sync_all()?;
    let directory = path.parent().filter(|parent| !parent.as_os_str().is_empty());
    File::open(directory.unwrap_or(Path::new(".")))?.sync_all()
}
