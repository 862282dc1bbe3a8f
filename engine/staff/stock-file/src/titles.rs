//! The title of each product, for people. It never makes a row unclear.

use sluice_input::{is_unprintable, quote};
use sluice_protocol::drops::TITLE_MAX;

use crate::header::HeaderNames;
use crate::shop::{ShopFormat, ShopRules};
use crate::stock::StockOptions;
use crate::table::TableRow;

/// The first of these names that a header has.
const TITLE_NAMES: &str = "producttitle productname itemname title name titel bezeichnung \
    artikelname produktname nom titre nombre título nome titolo naam название наименование имя \
    商品名称 商品名稱 商品名 品名 상품명";

/// The option of a product of Shopify that has no variants.
const NO_OPTION: &str = "Default Title";

#[derive(Debug)]
pub(crate) struct TitleColumn {
    pub(crate) column: usize,
    /// The handle and the title of the last row that had a title.
    last: (String, String),
}

impl TitleColumn {
    pub(crate) fn find(
        names: &HeaderNames<'_>,
        keys: &[usize],
        location: Option<usize>,
        options: &StockOptions,
    ) -> Result<Option<Self>, String> {
        let column = match &options.title_column {
            _ if !options.reads_titles => None,
            None => names.find(TITLE_NAMES).filter(|it| keys != [*it] && location != Some(*it)),
            Some(name) => {
                let missing = || format!("it has no column {} for the titles", quote(name));
                Some(*names.all_named(name).first().ok_or_else(missing)?)
            }
        };
        Ok(column.map(|column| Self { column, last: Default::default() }))
    }

    /// Call it for each row. Shopify and Wix can write a title only in the first row of a product.
    pub(crate) fn read(&mut self, row: &TableRow<'_>, shop: &ShopRules) -> Option<Box<str>> {
        let own = row.value(self.column).unwrap_or_default();
        let (ShopFormat::Shopify | ShopFormat::Wix, [handle, options @ ..]) =
            (shop.format, &shop.identity[..])
        else {
            return one_line(own);
        };
        if !own.is_empty() {
            self.last = (row.text(*handle).to_owned(), own.to_owned());
        }
        let mut title = (self.last.0 == row.text(*handle)).then(|| self.last.1.clone())?;
        // The row of a product of Wix lists all its choices.
        if shop.format == ShopFormat::Shopify || shop.is_kind(row, "variant") {
            let values = options.iter().map(|column| row.text(*column));
            title.extend(
                values.filter(|it| !["", NO_OPTION].contains(it)).flat_map(|it| [", ", it]),
            );
        }
        one_line(&title)
    }
}

fn one_line(text: &str) -> Option<Box<str>> {
    let text = text[..text.floor_char_boundary(TITLE_MAX)].replace(is_unprintable, " ");
    let words: Vec<_> = text.split_whitespace().collect();
    (!words.is_empty()).then(|| words.join(" ").into())
}
