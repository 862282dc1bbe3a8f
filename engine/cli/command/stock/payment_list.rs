//! Reads a provider's list of payments, and checks it against a copy of the ledger.
//!
//! Deliberately not here: what it would do after a restore (`payment_plan`), and the comparison on
//! any other day (`repair::books`).

use std::collections::{HashMap, HashSet};
use std::fs::File;
use std::io::{self, BufReader, Read};
use std::path::Path;
use std::time::Duration;

use serde_json::{Value as Json, json};
use sluice_client::Client;
use sluice_input::quote;
use sluice_protocol::payment::PaymentText;
use sluice_protocol::restore::payments::PaymentState;
use sluice_server::backup::ledger_copy::{self, Ledger, PaymentAnswer};
use sluice_stock_file::payments::{
    PaymentFileError, ProviderList, ProviderPayment, check_list_size, read_provider_list,
};

use crate::command::input::file::{input_name, is_standard_input, usage_error};
use crate::command::ops_client::OpsClient;
use crate::command::output::{CommandError, Exit, count_of};

/// The rows that an error lists in its text, and in JSON.
const ROWS_SHOWN_MAX: usize = 20;
const ROWS_IN_JSON_MAX: usize = 1000;

/// A list must have the last sale, unless that was so long before the disaster.
const LAST_SALE_AGE_MS: u64 = 86_400_000;

/// A list whose rows are clear.
pub(crate) struct PaymentList(pub(crate) ProviderList);

/// How a payment and its answer in the ledger can disagree. Each needs something from staff.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub(crate) enum Disagreement {
    /// The provider has money, and the payment has no answer.
    ChargeWithoutSale,
    /// The order is sold, and no money has come.
    SaleWithoutCharge,
    /// The order is sold, and all money has gone back.
    StillSold,
    /// Some money has gone back, and no unit has.
    RefundWithoutReturn,
    /// The payment has bought nothing, and the provider still has it.
    RefundDue,
    /// Units have come back, and no money has gone back.
    ReturnWithoutRefund,
    /// One authorisation was captured again, beyond its amount.
    ChargedTwice,
}

impl Disagreement {
    /// `None` if the two sides agree.
    pub(crate) fn of(row: &ProviderPayment, answer: Option<PaymentAnswer>) -> Option<Self> {
        let is_kept = row.state.is_live();
        let Some(answer) = answer else { return is_kept.then_some(Self::ChargeWithoutSale) };
        let PaymentAnswer::Sold { has_returns, has_units, .. } = answer else {
            return is_kept.then_some(Self::RefundDue);
        };
        match row.state {
            _ if row.has_second_charge => Some(Self::ChargedTwice),
            _ if row.has_partial_refund => (!has_returns).then_some(Self::RefundWithoutReturn),
            _ if row.has_failed => has_units.then_some(Self::SaleWithoutCharge),
            PaymentState::GivenBack => has_units.then_some(Self::StillSold),
            state if state.has_money() => has_returns.then_some(Self::ReturnWithoutRefund),
            _ if has_units => Some(Self::SaleWithoutCharge),
            _ => is_kept.then_some(Self::RefundDue),
        }
    }
}

pub(crate) fn text_of(row: &ProviderPayment) -> PaymentText<'_> {
    PaymentText { reference: row.reference, id: row.id.as_bytes() }
}

/// Fetches all that the cluster has answered so far.
pub(in crate::command) fn fetch_ledger(
    ops: &OpsClient<'_>,
    client: &Client,
) -> Result<Ledger, CommandError> {
    let body = ops.get_as_of("/backup?events=none&format=5", Duration::ZERO)?;
    let (cluster, ledger) =
        ledger_copy::read(BufReader::new(body)).map_err(|error| ops.unavailable(error))?;
    if Some(cluster) == client.cluster_id() {
        return Ok(ledger);
    }
    let message = "--ops does not belong to the cluster of --server. Name one of its own ops ports";
    Err(CommandError::new(Exit::Usage, "clusters", message))
}

impl PaymentList {
    pub(crate) fn read(path: &Path) -> Result<Self, CommandError> {
        let name = input_name(path);
        let unreadable = |cause: String| usage_error(format!("cannot read {name}: {cause}"));
        let mut input: Box<dyn Read> = if is_standard_input(path) {
            Box::new(io::stdin().lock())
        } else {
            let file = File::open(path).map_err(|error| unreadable(error.to_string()))?;
            check_list_size(file.metadata().map_or(0, |it| it.len())).map_err(unreadable)?;
            Box::new(file)
        };
        read_provider_list(&mut input).map(Self).map_err(|error| match error {
            PaymentFileError::File(cause) => unreadable(cause),
            PaymentFileError::Rows(rows) => rows_error(&name, &rows),
        })
    }

    /// Refuses a list that contradicts the known sales.
    pub(crate) fn check(&self, ledger: &Ledger) -> Result<(), CommandError> {
        let mut agreeing = Vec::new();
        let mut unsold = HashMap::new();
        let mut others = Vec::new();
        for row in &self.0.payments {
            match ledger.payment_of_cart(row.reference) {
                Some(id) if id == row.id.as_bytes() => agreeing.push(id),
                sold => {
                    unsold.insert(row.id.as_bytes(), row);
                    others.extend(sold.filter(|_| row.state.is_live()).map(|id| (row, id)));
                }
            }
        }
        let misplaced_row = ledger.sold_payments().into_iter().find_map(|sold| {
            let row = unsold.get(sold.id)?;
            (row.reference.cart() != sold.reference.cart()).then_some(row)
        });
        if let Some(row) = misplaced_row {
            return Err(misplaced(row));
        }
        // A few buyers can have paid twice, and once with another provider.
        let others_max = agreeing.len().min(3 + agreeing.len() / 100);
        if others.len() > others_max {
            let listed: HashSet<_> = agreeing.iter().collect();
            others.retain(|(_, id)| !listed.contains(id));
        }
        match others.first().filter(|_| others.len() > others_max) {
            Some((row, known)) => Err(other_ids(row, known)),
            None => Ok(()),
        }
    }

    /// The payment of the last sale, if the list lacks it. So an empty or an old list never counts
    /// as complete.
    pub(super) fn find_unlisted(&self, ledger: &Ledger) -> Option<String> {
        let (last, sold_ms) = ledger.last_sale()?;
        let is_recent = sold_ms + LAST_SALE_AGE_MS > ledger.restore_status()?.missing_from_ms();
        let is_listed = || self.0.payments.iter().any(|it| it.id.as_bytes() == last.id);
        (is_recent && !is_listed()).then(|| String::from_utf8_lossy(last.id).into_owned())
    }
}

fn other_ids(row: &ProviderPayment, known: &[u8]) -> CommandError {
    usage_error(format!(
        "the list has other ids than your shop has settled with, such as {} for the sale of {}. \
         Export these ids as the column `payment`: those of payments or orders, and not of their \
         charges or captures. Nothing was changed",
        quote(&row.id),
        quote(&String::from_utf8_lossy(known))
    ))
}

fn misplaced(row: &ProviderPayment) -> CommandError {
    usage_error(format!(
        "the payment {} in row {} has bought an order with another reference. Was a column sorted \
         alone, or is the list from another shop? Export it again. Nothing was changed",
        quote(&row.id),
        row.row
    ))
}

/// `rows` has the number of each row, and its cause.
fn rows_error(name: &str, rows: &[(u32, String)]) -> CommandError {
    let count = count_of(rows.len() as u64, "row");
    let message = format!("cannot use {name}, because of {count}:");
    let shown = rows.iter().take(ROWS_SHOWN_MAX);
    let mut lines: Vec<String> =
        shown.map(|(row, cause)| format!("  row {row}: {cause}")).collect();
    lines.extend((rows.len() > ROWS_SHOWN_MAX).then(|| "  …".to_owned()));
    let listed = rows.iter().take(ROWS_IN_JSON_MAX);
    let listed: Vec<Json> =
        listed.map(|(row, cause)| json!({ "row": row, "cause": cause })).collect();
    CommandError::new(Exit::Usage, "bad_rows", message).with_lines(&lines).field("rows", listed)
}
