//! Finds a password in a password file of libpq, whose lines are
//! `host:port:database:user:password`.
//!
//! Deliberately not here: the default file `~/.pgpass`. Only the parameter `passfile` names a file.

use std::fs;
use std::os::unix::fs::PermissionsExt;
use std::path::Path;

/// Returns the password of the first line that matches the host, the port, the database and the
/// user. A field that is `*` matches everything.
///
/// # Errors
/// A message that says why the file has no password for this login.
pub(crate) fn find_password(file: &Path, login: [&str; 4]) -> Result<Vec<u8>, String> {
    let name = file.display();
    let unreadable = |error: std::io::Error| format!("cannot read the passfile {name}: {error}");
    let metadata = fs::metadata(file).map_err(unreadable)?;
    if !metadata.is_file() {
        return Err(format!("the passfile {name} is not a plain file"));
    }
    if metadata.permissions().mode() & 0o077 != 0 {
        return Err(format!("other users can access the passfile. Run `chmod 0600 {name}`"));
    }
    let text = fs::read(file).map_err(unreadable)?;
    let text = text.strip_prefix("\u{feff}".as_bytes()).unwrap_or(&text);
    let lines = text.split(|byte| matches!(byte, b'\n' | b'\r'));
    let password = lines.filter(|line| !line.starts_with(b"#")).find_map(|mut line| {
        for wanted in login {
            let is_wildcard = line.starts_with(b"*:");
            if read_field(&mut line) != wanted.as_bytes() && !is_wildcard {
                return None;
            }
        }
        Some(read_field(&mut line)).filter(|password| !password.is_empty())
    });
    password.ok_or_else(|| format!("the passfile {name} has no line for {}", login.join(":")))
}

/// Removes a field and its colon from the line. A backslash escapes the next byte.
fn read_field(line: &mut &[u8]) -> Vec<u8> {
    let mut field = Vec::new();
    let mut bytes = line.iter();
    while let Some(byte) = bytes.next().filter(|byte| **byte != b':') {
        field.push(*if *byte == b'\\' { bytes.next().unwrap_or(byte) } else { byte });
    }
    *line = bytes.as_slice();
    field
}
