//! The file of a drop, in TOML. `docs/reference/drop-file.md` lists its keys.
//!
//! - `format`: its tables and keys, which are also its JSON schema
//! - `fields`: reads one value, and names its line if it is wrong
//! - `tables`, `stock_file`, `products`, `read`: turn a file into a `WantedDrop`
//! - `list`: reads and writes `[waiting_list]`; `beacon`: the keys that it shares with the room
//! - `json`: the same file as JSON
//! - `writer`: writes values; `write`: turns a catalogue into a file

mod beacon;
pub(crate) mod fields;
pub(crate) mod format;
mod json;
mod list;
mod products;
mod read;
mod stock_file;
mod tables;
mod write;
pub(crate) mod writer;

use std::fs::File;
use std::io::Read;
use std::path::Path;

use sluice_input::decode;
use toml::de::DeTable;

pub use self::format::drop_schema;
pub use self::json::{JsonFileError, read_as_json};
pub(crate) use self::read::read_drop;
pub use self::read::{read_drop_text, read_sent_drop};
pub(crate) use self::stock_file::{ListedProducts, SheetSource};
pub use self::stock_file::{SENT_SHEET_BYTES_MAX, sent_sheet_options};
pub use self::write::write_drop_file;

/// A chosen round of a beacon is at least this many milliseconds after the end of the early list.
/// In this time the line publishes its root, and observers save it.
pub const ROUND_GAP_MS: u64 = 10_000;

/// The largest sale needs less.
const FILE_BYTES_MAX: u64 = 16 << 20;

pub(crate) fn has_older_form(text: &str) -> bool {
    let table = DeTable::parse_recoverable(text).0.into_inner();
    let has = |name: &str| table.keys().any(|key| key.get_ref() == name);
    has("sale") && !has("drop")
}

pub(crate) fn read_text(path: &Path) -> Result<String, String> {
    let mut bytes = Vec::new();
    let read = File::open(path).and_then(|it| it.take(FILE_BYTES_MAX + 1).read_to_end(&mut bytes));
    if read.map_err(|error| error.to_string())? as u64 > FILE_BYTES_MAX {
        return Err(format!("it has more than {} MiB", FILE_BYTES_MAX >> 20));
    }
    decode(&bytes[..]).map_err(|error| error.to_string())
}
