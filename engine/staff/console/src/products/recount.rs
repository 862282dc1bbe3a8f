//! A delivery that was entered after the moment of a count comes on top of it, and so does one that
//! a colleague has entered while the editor was open. Only the person knows whether the same goods
//! would then count twice.

use std::collections::HashMap;

use sluice_client::ProductKey;
use sluice_core::ledger::image::Image;
use sluice_drop::{Doubt, DoubtKind};

use crate::desk::StaffDesk;
use crate::error::ConsoleResult;

/// The doubt names this many deliveries.
const NAMED_MAX: usize = 3;

/// `moments` has the time of each dated count, and that at which the page has shown the stock of a
/// product with a typed delivery.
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
        "A delivery was entered after your count, or since you opened the page: {named}. It comes \
         on top of your numbers. If they include these units, take them off."
    );
    let consent = "My numbers do not include these units".to_owned();
    Ok((!later.is_empty()).then(|| Doubt { consent, ..DoubtKind::Repeat.doubt(text) }))
}
