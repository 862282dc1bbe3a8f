//! Adds the units of a delivery note. The ledger gives each product the units of one delivery once,
//! so an interrupted import can simply be repeated.

use serde_json::json;
use sluice_client::outcome::Outcome;
use sluice_client::{Client, ReservationKey, StockChangeOutcome};
use sluice_protocol::stock::{DeliveryItem, delivery_id};
use sluice_stock_file::{RowRemarks, StockFile};

use super::progress::{CHUNK_LEN, ImportProgress};
use super::summary::refusal;
use crate::command::output::{CommandError, CommandOutput, count_of, printable};

/// The row of a product, and its part of the delivery.
type DeliveryRow = (u32, DeliveryItem);

/// `name` is that of the file. If the ledger would refuse a row, nothing changes.
pub(super) async fn import(
    client: &Client,
    (name, file): (&str, &StockFile),
    id: &ReservationKey,
    is_dry_run: bool,
) -> Result<CommandOutput, CommandError> {
    let mut faults = RowRemarks::default();
    let mut rows = find_rows(client, file, id, &mut faults).await?;
    let listed = rows.len();
    let previews: Vec<_> = rows.iter().map(|(row, item)| (*row, item.preview())).collect();
    let mut is_new = send(client, &previews, "checked", &mut faults).await?.into_iter();
    if faults.count > 0 {
        return Err(refusal(name, &faults, None));
    }
    rows.retain(|_| is_new.next() == Some(true));
    if !is_dry_run {
        send(client, &rows, "delivered", &mut faults).await?;
        rows.retain(|(row, _)| faults.first.binary_search_by_key(row, |it| it.0).is_err());
    }
    let units: u64 = rows.iter().map(|(_, item)| u64::from(item.quantity())).sum();
    let earlier = listed - rows.len() - faults.first.len();
    let fields =
        json!({ "delivery": id.to_string(), "changed_products": rows.len(), "units": units });
    let output = match (faults.count, is_dry_run) {
        (0, true) => CommandOutput::success("dry_run", fields).note("Nothing was changed."),
        (0, false) => CommandOutput::success("done", fields),
        _ => CommandOutput::refusal("incomplete", fields),
    };
    let repeated =
        format!("Had got this delivery already: {}.", count_of(earlier as u64, "product"));
    let output =
        output.json_only(json!({ "delivered_earlier": earlier })).note_if(earlier > 0, repeated);
    let refused = faults.first.iter().map(|(row, why)| format!("row {row}: {}", printable(why)));
    Ok(refused.fold(output, CommandOutput::note))
}

async fn find_rows(
    client: &Client,
    file: &StockFile,
    id: &ReservationKey,
    faults: &mut RowRemarks,
) -> Result<Vec<DeliveryRow>, CommandError> {
    let mut rows = Vec::new();
    for chunk in file.products.chunks(CHUNK_LEN) {
        let keys: Vec<_> = chunk.iter().map(|row| row.product.clone()).collect();
        for (row, product) in chunk.iter().zip(client.find_products(&keys).await?) {
            match (product, row.supply.units().unwrap_or(0)) {
                (_, 0) => {}
                (Some(product), units) => {
                    rows.push((row.row, DeliveryItem::new(delivery_id(id), product.id, units)));
                }
                (None, _) => faults.push(
                    row.row,
                    "the product does not exist. Correct its SKU, or name this file in that of a \
                    drop, which creates it",
                ),
            }
        }
    }
    Ok(rows)
}

/// Returns for each row whether its product lacked the delivery.
async fn send(
    client: &Client,
    rows: &[DeliveryRow],
    verb: &'static str,
    faults: &mut RowRemarks,
) -> Result<Vec<bool>, CommandError> {
    let mut progress = ImportProgress::new(verb, rows.len());
    let mut is_new = Vec::new();
    for chunk in rows.chunks(CHUNK_LEN) {
        let items: Vec<_> = chunk.iter().map(|(_, item)| *item).collect();
        for ((row, _), outcome) in chunk.iter().zip(client.deliver(&items).await) {
            let advice = "Repeat the command: no product gets its units twice";
            let outcome = outcome.map_err(|error| CommandError::from(error).with_advice(advice))?;
            is_new.push(matches!(outcome, StockChangeOutcome::Done { repeated: false, .. }));
            if matches!(outcome, StockChangeOutcome::IdConflict { .. }) {
                faults.push(
                    *row,
                    "the product has got this delivery already, with other units. \
                    Give a new delivery an id of its own, or correct the stock with a count",
                );
            } else if !outcome.is_done() {
                faults.push(*row, outcome.report().explanation());
            }
        }
        progress.advance(chunk.len());
    }
    Ok(is_new)
}
