//! What a drill prints: the stock that has come back, and what `sluice resume` would ask for.

use serde_json::{Value as Json, json};
use sluice_client::{Client, Error, RestoreStatus};

use crate::command::output::{CommandError, CommandOutput};
use crate::command::repair::restore_output::{missing_from, not_restored};
use crate::command::repair::uncounted::uncounted;

const NO_RECORD_NOTE: &str = "Only the backup was tested. To rehearse the catch-up too, add \
    --postgres, --mysql, --payments, --messages or --nats.";

const SECRETS_NOTE: &str = "The keys of tickets and waiting rooms have not come back. After a \
    real restore, their drops would admit nobody until you set them again.";

const DROPS_NOTE: &str = "After a real restore, the drops without secrets would admit nobody until \
    you apply their files again.";

const RENEWED_NOTE: &str =
    "After a real restore, the buyers who wait for the drops with new secrets would join again.";

const DRILL_NOTE: &str = "This was a drill, and any advice above is for a real restore. Nothing \
    live was changed, and the restored node is removed.";

/// The output in place of that of a catch-up.
pub(super) fn without_catch_up() -> CommandOutput {
    CommandOutput::success("restored", json!({})).note(NO_RECORD_NOTE)
}

/// Completes the output of the catch-up. `restored` is the output of the restore.
pub(super) async fn describe(
    output: CommandOutput,
    client: &Client,
    restored: &Json,
    has_plan: bool,
) -> Result<CommandOutput, CommandError> {
    let status = client.restore_status().await?.ok_or_else(not_restored)?;
    let products_to_count = uncounted(client, &status).await?.len();
    let backup = json!({
        "file": restored["file"],
        "old_cluster": restored["old_cluster"],
        "secrets": restored["secrets"],
        "events_lost": restored["events_lost"],
        "sold_in_backup": restored["sold"],
    });
    let remaining = json!({
        "resume_needs": resume_needs(&status, products_to_count),
        "products_to_count": products_to_count,
        "old_nodes": restored["old_nodes"],
    });
    let mut output = output.named("rehearsed").fields(backup);
    if let Some(entries) = restored.get("log_entries") {
        output = output.field("log_entries", entries.clone());
    }
    if output.is_success() || status.is_caught_up() {
        let mut stock = stock(client).await?;
        if has_plan {
            // The plan has the stock as it will be.
            stock = json!({ "products": stock["products"] });
        }
        output = output.fields(stock);
    }
    if let Some(drops) = restored.get("drops_with_new_secrets") {
        output = output.field("drops_with_new_secrets", drops.clone()).note(RENEWED_NOTE);
    }
    if let Some(drops) = restored.get("drops_without_secrets") {
        output = output.field("drops_without_secrets", drops.clone()).note(DROPS_NOTE);
    }
    let sales = restored["sales_without_secrets"].as_array();
    Ok(output
        .fields(missing_from(&status))
        .fields(remaining)
        .note_if(sales.is_some_and(|sales| !sales.is_empty()), SECRETS_NOTE)
        .note(DRILL_NOTE))
}

fn resume_needs(status: &RestoreStatus, products_to_count: usize) -> Vec<&'static str> {
    let mut needs = Vec::new();
    if !status.is_caught_up() {
        needs.push("catch_up");
    } else if !status.has_log() {
        needs.push("catalogue");
    }
    if products_to_count > 0 {
        needs.push("counts");
    }
    needs.push("old_nodes");
    needs
}

async fn stock(client: &Client) -> Result<Json, Error> {
    let mut products = client.products();
    let mut count = 0_u64;
    let [mut free, mut held, mut sold] = [0_u64; 3];
    while let Some(product) = products.next().await? {
        count += 1;
        held = held.saturating_add(product.held);
        sold = sold.saturating_add(product.sold);
        if !product.terms.unlimited {
            free = free.saturating_add(product.free);
        }
    }
    Ok(json!({ "products": count, "free": free, "held": held, "sold": sold }))
}
