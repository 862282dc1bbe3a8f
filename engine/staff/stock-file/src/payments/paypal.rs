//! PayPal's activity download. Each step is a transaction with an id of its own, and names the one
//! before it: a refund its capture, and that its authorisation.

use std::collections::HashMap;
use std::iter::successors;

use super::ExportKind;
use super::header::ExportHeader;
use super::steps::{Step, StepColumns, StepRow};
use crate::words::{fold_name, is_among};

/// A dispute adds a few transactions to the chain of a payment.
const CHAIN_MAX: usize = 16;

/// A type with one of these words moves no money between the buyer and the shop.
const NEUTRAL_WORDS: [&str; 6] = ["hold", "release", "reserve", "fee", "conversion", "cartitem"];

pub(super) fn columns(header: &ExportHeader) -> Result<StepColumns, String> {
    let references = [header.find(&["invoicenumber invoiceid"])?, header.find(&["customnumber"])?];
    if references == [None; 2] {
        return Err(header.lacks("Invoice Number"));
    }
    let date = header.need(&["date"], "Date")?;
    Ok(StepColumns {
        kind: ExportKind::PayPal,
        id: header.need(&["transactionid"], "Transaction ID")?,
        related_id: Some(header.need(&["referencetxnid"], "Reference Txn ID")?),
        references: references.into_iter().flatten().collect(),
        step: header.need(&["type"], "Type")?,
        status: Some(header.need(&["status"], "Status")?),
        amount: Some(header.need(&["gross"], "Gross")?),
        time: [Some(date), header.find(&["time"])?, header.find(&["timezone"])?],
    })
}

pub(super) fn step_of(kind: &str, status: &str, amount: i64) -> Option<Step> {
    let [kind, status] = [kind, status].map(fold_name);
    let names = |words: &[&str]| words.iter().any(|word| kind.contains(word));
    let is = |words: &str| is_among(&status, words);
    let has_ended = is("denied declined failed canceled cancelled voided expired removed");
    Some(if names(&NEUTRAL_WORDS) || kind == "order" {
        Step::NoEffect
    } else if names(&["authorization", "authorisation"]) {
        let is_void = names(&["void"]) || has_ended || is("reversed");
        if is_void { Step::Voided } else { Step::Authorised }
    } else if names(&["refund", "reversal", "chargeback"]) {
        match amount {
            _ if has_ended => Step::NoEffect,
            1.. if !names(&["refund"]) => Step::CameBack,
            _ if names(&["refund"]) => Step::Refunded,
            _ => Step::Chargeback,
        }
    } else if !names(&["payment"]) || amount < 0 {
        return None;
    } else if is("completed cleared paid held onhold partiallyrefunded") {
        Step::Captured
    } else if is("refunded reversed") {
        Step::Undone
    } else if has_ended {
        Step::CaptureFailed
    } else {
        return is("pending uncleared unclaimed processing").then_some(Step::Begun);
    })
}

/// The id of the payment of each row: that of its authorisation, or else of its capture.
pub(super) fn payment_ids(rows: &[StepRow]) -> Vec<&str> {
    // An agreement such as `B-5XY…` belongs to many payments.
    let is_link = |row: &&StepRow| !row.related_id.is_empty() && !row.related_id.contains('-');
    let links = rows.iter().filter(is_link).map(|row| (row.id.as_str(), row.related_id.as_str()));
    let parents: HashMap<&str, &str> = links.collect();
    let first_ids = rows.iter().map(|row| {
        let chain = successors(Some(row.id.as_str()), |id| parents.get(id).copied());
        chain.take(CHAIN_MAX).last().unwrap_or_default()
    });
    first_ids.collect()
}
