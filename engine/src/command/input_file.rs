//! Opens the file that a flag names. The name `-` means standard input.
//!
//! Deliberately not here: the formats of the files.

use std::fs::File;
use std::io::{self, BufRead, BufReader};
use std::path::Path;

use super::exit::Exit;
use super::printer::CommandError;

/// Returns whether the path stands for standard input.
pub(super) fn is_standard_input(path: &Path) -> bool {
    path == Path::new("-")
}

/// Returns the name of the input for messages.
pub(super) fn input_name(path: &Path) -> String {
    if is_standard_input(path) { "standard input".to_owned() } else { path.display().to_string() }
}

/// Opens the input and passes it to `read`. Any error is a usage error that names the input.
pub(super) fn read_input<T>(
    path: &Path,
    read: impl FnOnce(&mut dyn BufRead) -> io::Result<T>,
) -> Result<T, CommandError> {
    let result = match is_standard_input(path) {
        true => read(&mut io::stdin().lock()),
        false => File::open(path).and_then(|file| read(&mut BufReader::new(file))),
    };
    result.map_err(|error| usage_error(format!("cannot read {}: {error}", input_name(path))))
}

/// Creates the error for an input or a combination of arguments that is wrong.
pub(super) fn usage_error(message: impl Into<String>) -> CommandError {
    CommandError::new(Exit::Usage, "usage", message)
}
