//! Says what limits the units of a product, and what staff can do about it.

use serde_json::json;
use sluice_client::{Client, ProductId, ProductKey};
use sluice_drop::read_bindings;
use sluice_protocol::deal::Binding;
use sluice_protocol::report::{NumberOrText, Report, ReportStatus};

use crate::command::output::{CommandOutput, printable};

/// Explains the first product of a refusal that has too few units.
pub(super) async fn with_refusal_advice(
    client: &Client,
    report: &Report,
    output: CommandOutput,
) -> CommandOutput {
    let mut items = report.failed_items.iter().flatten();
    let Some(item) = items.find(|it| it.status == ReportStatus::Insufficient) else {
        return output;
    };
    let product = key_of(item.drawn_product.as_ref().unwrap_or(&item.product));
    match Binding::ALL.iter().find(|it| Some(it.name()) == item.binds) {
        Some(binding) => with_advice(output, &product, &[*binding]),
        None => with_bindings(client, &product, output).await,
    }
}

/// The output is certain even if this read fails.
pub(super) async fn with_bindings(
    client: &Client,
    product: &ProductKey,
    output: CommandOutput,
) -> CommandOutput {
    let bindings = Box::pin(read_bindings(client, product)).await.unwrap_or_default();
    with_advice(output, product, &bindings)
}

/// After a restock: says if a quota keeps the new units from buyers. This read may fail too.
pub(super) async fn with_quota_note(
    client: &Client,
    product: &ProductKey,
    output: CommandOutput,
) -> CommandOutput {
    let mut bindings = Box::pin(read_bindings(client, product)).await.unwrap_or_default();
    bindings.retain(|it| matches!(it, Binding::Quota | Binding::SharedQuota));
    let offer = client.availability(std::slice::from_ref(product)).await;
    match offer.ok().and_then(|mut offers| offers.pop()?).filter(|_| !bindings.is_empty()) {
        Some(offer) => with_advice(output.field("available", offer.available), product, &bindings),
        None => output,
    }
}

fn with_advice(output: CommandOutput, product: &ProductKey, bindings: &[Binding]) -> CommandOutput {
    let Some(first) = bindings.first() else { return output };
    let notes =
        bindings.iter().map(|it| format!("{} is limited by {}.", printable(product), words(*it)));
    notes.fold(output.json_only(json!({ "binds": first.name() })), CommandOutput::note)
}

fn words(binding: Binding) -> &'static str {
    match binding {
        Binding::Stock => "its stock. Add a delivery with `sluice product restock`",
        Binding::Quota => "its quota. Raise its `quota` in the drop's file",
        Binding::SharedQuota => "a shared quota. Raise the `quota` at the top of the drop's file",
        Binding::Presale => "the presale. Wait for the public start, or raise `presale`",
        Binding::Capacity => "a capacity. Raise it in `[capacities]` of the drop's file",
        Binding::Kept => {
            "what a drop keeps for its deal. Lower its `quota`, or restock, to sell more"
        }
        Binding::SetAside => "units that are set aside for a tier or for called buyers",
        other => other.name(),
    }
}

fn key_of(product: &NumberOrText) -> ProductKey {
    match product {
        NumberOrText::Number(number) => ProductId(*number).into(),
        NumberOrText::Text(name) => name.as_str().into(),
    }
}
