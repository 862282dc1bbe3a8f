//! Reads a file of either form.

use std::path::Path;

use crate::error::DropError;
use crate::file::{SheetSource, has_older_form, read_drop, read_text};
use crate::sale::{WantedSale, read_sale};
use crate::wanted::WantedDrop;

/// A file of either form.
#[derive(Clone, Debug)]
#[allow(clippy::large_enum_variant, reason = "a command has one")]
pub enum ShopFile {
    /// It has the key `drop`.
    Drop(WantedDrop),
    /// It has the older form, with the key `sale`.
    Sale(WantedSale),
}

/// Reads a file, and the stock file that it names.
///
/// # Errors
/// [`DropError::File`] with the first mistake.
pub fn read_shop_file(path: &Path) -> Result<ShopFile, DropError> {
    let ending = path.extension().unwrap_or_default();
    if ["csv", "tsv", "xlsx"].iter().any(|it| ending.eq_ignore_ascii_case(it)) && is_no_toml(path) {
        let message = "this is a sheet. Name it in the file of a drop, as `path` in the table \
            `[stock_file]`, and say there what its numbers are, such as with `quota_column`. For \
            stock without a drop, use `sluice product import`";
        return Err(DropError::File { line: None, message: message.to_owned() });
    }
    let text = read_text(path).map_err(|message| DropError::File { line: None, message })?;
    if has_older_form(&text) {
        read_sale(&text, path.parent()).map(ShopFile::Sale)
    } else {
        read_drop(&text, SheetSource::of_folder(path.parent())).map(ShopFile::Drop)
    }
}

fn is_no_toml(path: &Path) -> bool {
    path.exists() && !read_text(path).is_ok_and(|text| text.parse::<toml::Table>().is_ok())
}
