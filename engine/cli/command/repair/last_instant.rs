//! The part of a catch-up that a shop must look at: its payments, and the sales whose events no
//! consumer may have got.

use std::collections::HashSet;

use serde_json::{Value as Json, json};
use sluice_client::{Client, Error, RestoreStatus};
use sluice_sink::reconcile::catch_up::CatchUpReport;
use sluice_sink::reconcile::catch_up_report::{CatalogueDoubt, LostSale};

use crate::command::output::{CommandOutput, product_json, user_json};
use crate::command::stock::payment_list::{PaymentList, PaymentReport};

const SALES_NOTE: &str = "sales to check: their events were lost, and do not come again. Ship each \
    that your order system lacks.";

/// Notes in `total` whether the list can count as complete.
pub(super) async fn decide_payments(
    list: &PaymentList,
    client: &Client,
    status: &RestoreStatus,
    total: &mut CatchUpReport,
) -> Result<PaymentReport, Error> {
    let recorded = total.sales.iter().filter_map(|sale| sale.payment.clone());
    let unlisted = list.find_unlisted(client, status, recorded).await?;
    total.has_payments = unlisted.is_none();
    let mut report = list.decide(client, status).await?;
    report.unlisted = unlisted;
    if report.has_taken_units() {
        // The other records end before the list, so they can lack changes of that time too.
        total.doubts.insert(CatalogueDoubt::OnlyOrders);
    }
    Ok(report)
}

/// Adds the payments, and at most `limit` sales.
pub(super) fn describe(
    mut output: CommandOutput,
    recorded: &[LostSale],
    payments: Option<PaymentReport>,
    limit: usize,
) -> CommandOutput {
    let mut sales: Vec<Json> = recorded.iter().map(sale_row).collect();
    if let Some(report) = payments {
        output = report.describe(output, limit);
        let known: HashSet<_> =
            recorded.iter().filter_map(|sale| sale.payment.as_deref()).collect();
        let is_new = |row: &Json| row["payment"].as_str().is_none_or(|id| !known.contains(id));
        sales.extend(report.sales.into_iter().filter(is_new));
    }
    if sales.is_empty() {
        return output;
    }
    let more = format!("To list all, run the command again with --limit {}.", sales.len());
    output
        .field("all_sales_to_check", sales.len())
        .note(SALES_NOTE)
        .note_if(sales.len() > limit, more)
        .table("sales_to_check", sales.into_iter().take(limit))
}

fn sale_row(sale: &LostSale) -> Json {
    json!({
        "order": sale.order.to_string(),
        "user": user_json(&sale.user),
        "product": product_json(&sale.product),
        "quantity": sale.quantity,
        "payment": sale.payment,
    })
}
