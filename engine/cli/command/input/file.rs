//! Opens the file that a flag names. The name `-` means standard input.
//!
//! Deliberately not here: the formats of the files.

use std::fs::File;
use std::io::{self, BufRead, Read};
use std::path::Path;

use sluice_input::{TextEncoding, TextReader, decode, read_secret};

use crate::command::output::{CommandError, Exit};

/// The bytes that are read of a file with a secret. It leaves space for comments.
const SECRET_FILE_LEN_MAX: u64 = 64 << 10;

/// Returns whether the path stands for standard input.
pub(crate) fn is_standard_input(path: &Path) -> bool {
    path == Path::new("-")
}

/// Returns the name of the input for messages.
pub(crate) fn input_name(path: &Path) -> String {
    if is_standard_input(path) { "standard input".to_owned() } else { path.display().to_string() }
}

/// Opens the input and passes it to `read`, in UTF-8 and with line feeds. Any error is a usage
/// error that names the input.
pub(crate) fn read_input<T>(
    path: &Path,
    read: impl FnOnce(&mut dyn BufRead) -> io::Result<T>,
) -> Result<T, CommandError> {
    read_encoded_input(path, None, read)
}

/// Like [`read_input`], for an input whose encoding a flag may name.
pub(crate) fn read_encoded_input<T>(
    path: &Path,
    encoding: Option<TextEncoding>,
    read: impl FnOnce(&mut dyn BufRead) -> io::Result<T>,
) -> Result<T, CommandError> {
    let result = open_text(path, encoding).and_then(|mut text| read(&mut text));
    result.map_err(|error| usage_error(format!("cannot read {}: {error}", input_name(path))))
}

/// Reads the one token or key in a file. No error quotes the file.
pub(crate) fn read_secret_text(input: impl Read) -> io::Result<String> {
    Ok(read_secret(&decode(input.take(SECRET_FILE_LEN_MAX))?).to_owned())
}

/// Creates the error for an input or a combination of arguments that is wrong.
pub(crate) fn usage_error(message: impl Into<String>) -> CommandError {
    CommandError::new(Exit::Usage, "usage", message)
}

fn open_text(path: &Path, encoding: Option<TextEncoding>) -> io::Result<impl BufRead> {
    let input: Box<dyn Read> = if is_standard_input(path) {
        Box::new(io::stdin().lock())
    } else {
        Box::new(File::open(path)?)
    };
    TextReader::with_encoding(input, encoding.map(|it| it.0))
}
