//! What the outputs of several commands say about a product.

use serde_json::{Value as Json, json};
use sluice_client::{Client, ProductKey};
use sluice_protocol::report::ReportStatus;

use crate::command::output::{CommandOutput, product_json};

/// The product as an output names it. A text such as `01234` can find the product 1234 of an
/// earlier release, whose scripts expect a number. Only such a text costs a read.
pub(super) async fn as_stored(client: &Client, key: &ProductKey) -> ProductKey {
    if key.text().and_then(|text| ProductKey::padded_number(text.as_bytes())).is_some()
        && let Ok(Some(product)) = client.product(key).await
    {
        return product.key();
    }
    key.clone()
}

pub(super) fn id_field(product: &ProductKey) -> Json {
    json!({ "product": product_json(product) })
}

pub(super) fn unknown_product(product: &ProductKey) -> CommandOutput {
    CommandOutput::missing(ReportStatus::UnknownProduct, id_field(product))
}

pub(super) fn with_shortfall_note(output: CommandOutput, shortfall: u64) -> CommandOutput {
    let note = "More units are held than exist. The first confirms win, and a confirm beyond the \
        count cancels its hold. Units that return or are restocked pay the shortfall first.";
    output.note_if(shortfall > 0, note)
}
