//! A delivery that was entered after the moment of a count comes on top of it. If its goods were on
//! the shelf by then, they count twice, and only the person who has counted knows that.

use std::collections::HashMap;

use sluice_client::ProductKey;
use sluice_core::ledger::image::Image;
use sluice_drop::{Doubt, DoubtKind};

use crate::desk::StaffDesk;
use crate::error::ConsoleResult;

/// The doubt names this many deliveries.
const NAMED_MAX: usize = 3;

/// `moments` has the products whose counts have a moment that the person has named.
pub(crate) async fn doubt_about_deliveries(
    desk: &StaffDesk<'_>,
    moments: HashMap<ProductKey, u64>,
    agreed: &[Doubt],
) -> ConsoleResult<Option<Doubt>> {
    if moments.is_empty() || agreed.iter().any(|doubt| doubt.code == DoubtKind::Repeat) {
        return Ok(None);
    }
    let read = move |image: Image, _| {
        let is_later = |(product, time_ms, _): &(ProductKey, u64, u32)| {
            moments.get(product).is_some_and(|taken_ms| time_ms > taken_ms)
        };
        Vec::from_iter(image.restocks().filter(is_later))
    };
    let later = desk.read_ledger(read).await?;
    let named = later.iter().take(NAMED_MAX).map(|(product, time_ms, units)| {
        format!("{units} × {product} at {}", desk.zone.format_seconds(*time_ms))
    });
    let more = later.len().checked_sub(NAMED_MAX).filter(|more| *more > 0);
    let named = Vec::from_iter(named.chain(more.map(|more| format!("{more} more")))).join(", ");
    let text = format!(
        "A delivery was entered after the time of the count, and comes on top of it: {named}. If \
         the count includes these units, take them off the count."
    );
    let consent = "The count does not include these units".to_owned();
    Ok((!later.is_empty()).then(|| Doubt { consent, ..DoubtKind::Repeat.doubt(text) }))
}
