//! Reads a provider's list of payments, and checks it against a copy of the ledger.
//!
//! Deliberately not here: what the list would do (`payment_plan`).

use std::collections::{HashMap, HashSet};
use std::fs::File;
use std::io::{self, BufReader, Read};
use std::path::Path;
use std::time::Duration;

use serde_json::{Value as Json, json};
use sluice_client::Client;
use sluice_input::quote;
use sluice_server::backup::ledger_copy::{self, Ledger};
use sluice_stock_file::payments::{
    PaymentFileError, ProviderList, ProviderPayment, read_provider_list,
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
pub(crate) struct PaymentList(pub(super) ProviderList);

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
            Box::new(File::open(path).map_err(|error| unreadable(error.to_string()))?)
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
         charges or captures. No payment was taken over",
        quote(&row.id),
        quote(&String::from_utf8_lossy(known))
    ))
}

fn misplaced(row: &ProviderPayment) -> CommandError {
    usage_error(format!(
        "the payment {} in row {} has bought an order with another reference. Was a column sorted \
         alone, or is the list from another shop? Export it again. No payment was taken over",
        quote(&row.id),
        row.row
    ))
}

/// `rows` has the number of each row, and its cause.
fn rows_error(name: &str, rows: &[(u32, String)]) -> CommandError {
    let count = count_of(rows.len() as u64, "row");
    let message = format!("no payment of {name} was taken over, because of {count}:");
    let shown = rows.iter().take(ROWS_SHOWN_MAX);
    let mut lines: Vec<String> =
        shown.map(|(row, cause)| format!("  row {row}: {cause}")).collect();
    lines.extend((rows.len() > ROWS_SHOWN_MAX).then(|| "  …".to_owned()));
    let listed = rows.iter().take(ROWS_IN_JSON_MAX);
    let listed: Vec<Json> =
        listed.map(|(row, cause)| json!({ "row": row, "cause": cause })).collect();
    CommandError::new(Exit::Usage, "bad_rows", message).with_lines(&lines).field("rows", listed)
}
