//! The file of a drop, in TOML. `docs/reference/drop-file.md` lists its keys.
//!
//! - `format`: its tables and keys, which are also its JSON schema
//! - `fields`: reads one value, and names its line if it is wrong
//! - `tables`, `stock_file`, `products`, `read`: turn a file into a `WantedDrop`
//! - `list`: reads and writes `[waiting_list]`; `beacon`: the keys that it shares with the room
//! - `json`: the same file as JSON; `size`: refuses a huge file early
//! - `writer`: writes values; `write`: turns a catalogue into a file

mod beacon;
mod fields;
mod format;
mod json;
mod list;
mod products;
mod read;
mod size;
mod stock_file;
mod tables;
mod write;
mod writer;

use std::fs::File;
use std::io::Read;
use std::path::Path;

use sluice_input::decode;

pub use self::format::drop_schema;
pub use self::json::{JsonFileError, read_as_json};
use self::read::read_drop;
pub use self::read::{read_drop_text, read_sent_drop};
pub use self::size::check_json_size;
use self::stock_file::SheetSource;
pub use self::stock_file::{SENT_SHEET_BYTES_MAX, sent_sheet_options};
pub use self::write::write_drop_file;
use crate::error::DropError;
use crate::wanted::WantedDrop;

/// A chosen round of a beacon is at least this many milliseconds after the end of the early list.
/// In this time the line publishes its root, and observers save it.
pub const ROUND_GAP_MS: u64 = 10_000;

/// The largest drop needs less.
const FILE_BYTES_MAX: u64 = 16 << 20;

/// Reads a file, and the stock file that it names.
///
/// # Errors
/// [`DropError::File`] with the first mistake.
pub fn read_drop_file(path: &Path) -> Result<WantedDrop, DropError> {
    let ending = path.extension().unwrap_or_default();
    if ["csv", "tsv", "xlsx"].iter().any(|it| ending.eq_ignore_ascii_case(it)) && is_no_toml(path) {
        let message = "this is a sheet. Name it in the file of a drop, as `path` in the table \
            `[stock_file]`, and say there what its numbers are, such as with `quota_column`. For \
            stock without a drop, use `sluice product import`";
        return Err(DropError::File { line: None, message: message.to_owned() });
    }
    let text = read_text(path).map_err(|message| DropError::File { line: None, message })?;
    read_drop(&text, SheetSource::of_folder(path.parent()))
}

fn is_no_toml(path: &Path) -> bool {
    path.exists() && !read_text(path).is_ok_and(|text| text.parse::<toml::Table>().is_ok())
}

fn read_text(path: &Path) -> Result<String, String> {
    let mut bytes = Vec::new();
    let read = File::open(path).and_then(|it| it.take(FILE_BYTES_MAX + 1).read_to_end(&mut bytes));
    if read.map_err(|error| error.to_string())? as u64 > FILE_BYTES_MAX {
        return Err(format!("it has more than {} MiB", FILE_BYTES_MAX >> 20));
    }
    decode(&bytes[..]).map_err(|error| error.to_string())
}
