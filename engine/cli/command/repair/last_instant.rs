//! The part of a catch-up that a shop must look at: its payments, and the sales whose events no
//! consumer may have got.

use std::collections::HashSet;

use serde_json::{Value as Json, json};
use sluice_client::Client;
use sluice_server::backup::ledger_copy::Ledger;
use sluice_sink::reconcile::catch_up::CatchUpReport;
use sluice_sink::reconcile::catch_up_report::{CatalogueDoubt, LostSale};

use crate::command::ops_client::OpsClient;
use crate::command::output::{CommandError, CommandOutput, product_json, user_json};
use crate::command::stock::payment_list::{PaymentList, fetch_ledger};
use crate::command::stock::payment_plan::PaymentPlan;

const SALES_NOTE: &str = "sales to check: your order system may lack these, or hear of them twice. \
    See that each payment has one parcel.";

/// A list that does not contradict the restored ledger.
pub(super) struct CheckedList<'a> {
    list: &'a PaymentList,
    ops: &'a OpsClient<'a>,
    ledger: Ledger,
}

impl<'a> CheckedList<'a> {
    /// Call it before the catch-up changes anything.
    pub(super) fn new(
        list: &'a PaymentList,
        ops: &'a OpsClient<'a>,
        client: &Client,
    ) -> Result<Self, CommandError> {
        let ledger = fetch_ledger(ops, client)?;
        list.check(&ledger)?;
        Ok(Self { list, ops, ledger })
    }

    /// Gives the cluster the list. `total` says what the other records have changed, and learns
    /// whether the list can count as complete.
    pub(super) async fn enter(
        self,
        client: &Client,
        total: &mut CatchUpReport,
    ) -> Result<PaymentPlan<'a>, CommandError> {
        let Self { list, ops, mut ledger } = self;
        if total.has_changes() {
            drop(ledger);
            ledger = fetch_ledger(ops, client)?;
            list.check(&ledger)?;
        }
        let plan = PaymentPlan::new(list, ledger, client).await?;
        plan.send(client).await?;
        total.has_payments = plan.is_complete();
        if plan.takes_units() {
            // The other records end before the list, so they can lack changes of that time too.
            total.doubts.insert(CatalogueDoubt::OnlyOrders);
        }
        Ok(plan)
    }
}

/// One row for each item of the sales that a consumer may have missed, or may get twice.
pub(super) fn sales_to_check(recorded: &[LostSale], plan: Option<&PaymentPlan<'_>>) -> Vec<Json> {
    let known: HashSet<_> = recorded.iter().filter_map(|sale| sale.payment.as_deref()).collect();
    let is_new = |row: &Json| row["payment"].as_str().is_none_or(|id| !known.contains(id));
    let listed = plan.into_iter().flat_map(PaymentPlan::sales).filter(is_new);
    recorded.iter().map(sale_row).chain(listed).collect()
}

/// Adds at most `limit` of these.
pub(super) fn describe(output: CommandOutput, sales: Vec<Json>, limit: usize) -> CommandOutput {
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
