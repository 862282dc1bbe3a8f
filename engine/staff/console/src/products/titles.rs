//! The titles for the SKUs on a page.

use schemars::JsonSchema;
use serde::{Deserialize, Serialize};

use crate::desk::StaffDesk;
use crate::error::ConsoleResult;

#[derive(Deserialize)]
pub(crate) struct TitleQuery {
    products: Vec<String>,
}

#[derive(Serialize, JsonSchema)]
pub(crate) struct TitleList {
    /// In the order of the products.
    titles: Vec<Option<String>>,
}

pub(crate) async fn read(desk: &StaffDesk<'_>, query: TitleQuery) -> ConsoleResult<TitleList> {
    let titles = desk.titles().await?;
    Ok(TitleList {
        titles: query.products.iter().map(|sku| titles.of(&sku.parse().ok()?)).collect(),
    })
}
