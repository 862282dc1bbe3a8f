//! An export with one row for each step of a payment, such as its authorisation, its capture and
//! each refund. The steps can come in any order, and twice if two downloads overlap.

use std::collections::HashMap;

use sluice_input::quote;
use sluice_protocol::payment::Reference;
use sluice_protocol::restore::payments::PaymentState;

use super::header::{ExportHeader, read_amount, read_payment_id, read_reference};
use super::time::{WrittenTime, read_time};
use super::{ExportKind, ProviderList, ProviderPayment, RowFaults, adyen, paypal};
use crate::delimited::DelimitedRows;
use crate::table::{TableRow, TableRows};

/// What a row says. Money that is first sent and then booked has a row for both.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub(super) enum Step {
    /// The payment has begun, and has brought no money yet.
    Begun,
    Authorised,
    /// No money will come.
    Voided,
    CaptureSent,
    Captured,
    CaptureFailed,
    /// A capture whose whole money has gone back since.
    Undone,
    RefundSent,
    Refunded,
    Chargeback,
    /// A refund has failed, or a chargeback was won.
    CameBack,
    /// A fee, for example.
    NoEffect,
}

pub(super) struct StepColumns {
    pub(super) kind: ExportKind,
    /// The id of the step, or with Adyen that of its payment.
    pub(super) id: usize,
    /// PayPal's id of the step before, or Adyen's id of this step.
    pub(super) related_id: Option<usize>,
    /// Any of them can have it.
    pub(super) references: Vec<usize>,
    pub(super) step: usize,
    pub(super) status: Option<usize>,
    pub(super) amount: Option<usize>,
    /// The date, the time of day unless the date has it, and the zone.
    pub(super) time: [Option<usize>; 3],
}

pub(super) struct StepRow {
    pub(super) number: u32,
    pub(super) id: String,
    pub(super) related_id: String,
    pub(super) reference: Option<Reference>,
    /// A fault counts only if the payment has a reference.
    pub(super) detail: Result<StepDetail, String>,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub(super) struct StepDetail {
    pub(super) step: Step,
    amount: u64,
    time: WrittenTime,
}

/// The sums of a payment. A refund first undoes what further captures have taken too much.
struct MoneyFlow {
    captured: u64,
    back: u64,
    /// What these captures still keep beyond the authorisation.
    surplus: u64,
}

impl StepColumns {
    pub(super) fn read_list(
        &self,
        header: &ExportHeader,
        mut table: DelimitedRows<'_>,
        faults: &mut RowFaults,
    ) -> Result<ProviderList, String> {
        let mut list = ProviderList { kind: self.kind, ..ProviderList::default() };
        let mut rows = Vec::new();
        while let Some(row) = table.next_row()? {
            if header.is_no_data(&row) {
                continue;
            }
            let time = self.read_time(&row);
            time.iter().for_each(|time| list.period.add(*time));
            match header.check_width(&row).and_then(|()| self.read_row(&row, time)) {
                Ok(read) => rows.push(read),
                Err(cause) => faults.push((row.number, cause)),
            }
        }
        let ids = match self.kind {
            ExportKind::PayPal => paypal::payment_ids(&rows),
            _ => rows.iter().map(|row| row.id.as_str()).collect(),
        };
        let mut payments: HashMap<&str, Vec<&StepRow>> = HashMap::new();
        for (id, row) in ids.into_iter().zip(&rows) {
            payments.entry(id).or_default().push(row);
        }
        for (id, rows) in payments {
            match join_steps(id, &rows) {
                Ok(Some(payment)) => list.payments.push(payment),
                Ok(None) => list.other_rows += rows.len() as u64,
                Err(fault) => faults.push(fault),
            }
        }
        list.payments.sort_by_key(|payment| payment.row);
        Ok(list)
    }

    fn read_row(
        &self,
        row: &TableRow<'_>,
        time: Result<WrittenTime, String>,
    ) -> Result<StepRow, String> {
        let mut reference = None;
        for column in &self.references {
            reference = reference.or(read_reference(row.text(*column))?);
        }
        Ok(StepRow {
            number: row.number,
            id: row.text(self.id).to_owned(),
            related_id: row.text_of(self.related_id).to_owned(),
            reference,
            detail: time.and_then(|time| self.read_detail(row, time)),
        })
    }

    fn read_detail(&self, row: &TableRow<'_>, time: WrittenTime) -> Result<StepDetail, String> {
        let amount = Some(row.text_of(self.amount)).filter(|cell| !cell.is_empty());
        let amount = amount.map_or(Ok(0), read_amount)?;
        let [word, status] = [row.text(self.step), row.text_of(self.status)];
        let step = match self.kind {
            ExportKind::PayPal => paypal::step_of(word, status, amount),
            _ => adyen::step_of(word),
        };
        let step = step.ok_or_else(|| {
            let words = quote(format!("{word} {status}").trim_end());
            format!("{words} is no known step of a payment: delete the row if it moves no money")
        })?;
        Ok(StepDetail { step, amount: amount.unsigned_abs(), time })
    }

    fn read_time(&self, row: &TableRow<'_>) -> Result<WrittenTime, String> {
        let [date, clock, zone] = self.time.map(|column| row.text_of(column));
        read_time(format!("{date} {clock}").trim_end(), zone)
    }
}

/// `None` if no row has a reference.
fn join_steps(id: &str, rows: &[&StepRow]) -> Result<Option<ProviderPayment>, (u32, String)> {
    let Some(reference) = rows.iter().find_map(|row| row.reference) else { return Ok(None) };
    let first = rows[0].number;
    let mut steps = Vec::new();
    for row in rows {
        if row.reference.is_some_and(|other| other != reference) {
            let cause = format!("row {first} has this payment with another reference");
            return Err((row.number, format!("{cause}: export the ids as text")));
        }
        let detail = row.detail.clone().map_err(|cause| (row.number, cause))?;
        steps.push((detail, &row.id, &row.related_id));
    }
    steps.sort();
    steps.dedup();
    let mut captures = steps.iter().filter(|(it, ..)| it.step == Step::Captured).map(|it| it.1);
    let has_several_captures = captures.next().is_some_and(|first| captures.any(|id| id != first));
    let steps: Vec<StepDetail> = steps.into_iter().map(|(detail, ..)| detail).collect();
    let money = MoneyFlow::of(&steps, has_several_captures);
    let (state, has_partial_refund) = state_after(&steps, &money);
    let is_start = |it: &&StepDetail| {
        matches!(it.step, Step::Begun | Step::Authorised | Step::Captured | Step::Undone)
    };
    let has_moved_money = |it: &StepDetail| {
        matches!(it.step, Step::Undone | Step::RefundSent | Step::Refunded | Step::Chargeback)
    };
    Ok(Some(ProviderPayment {
        row: first,
        id: read_payment_id(id).map_err(|cause| (first, cause))?,
        reference,
        state,
        has_partial_refund,
        has_second_charge: money.surplus > 0,
        has_failed: state == PaymentState::GivenBack && !steps.iter().any(has_moved_money),
        began: steps.iter().filter(is_start).map(|it| it.time).min(),
        time_ms: steps.iter().map(|it| it.time.latest_ms()).min().unwrap_or(0),
        cart: String::new(),
        goods: None,
    }))
}

impl MoneyFlow {
    fn of(steps: &[StepDetail], has_several_captures: bool) -> Self {
        // Without a column of amounts, each step moves the same money.
        let amounts =
            |step: Step| steps.iter().filter(move |it| it.step == step).map(|it| it.amount.max(1));
        let sum = |step: Step| amounts(step).fold(0, u64::saturating_add);
        let sent = sum(Step::CaptureSent).saturating_sub(sum(Step::CaptureFailed));
        let captured = sent.max(sum(Step::Captured));
        let refunded = sum(Step::RefundSent).max(sum(Step::Refunded));
        let back =
            refunded.saturating_add(sum(Step::Chargeback)).saturating_sub(sum(Step::CameBack));
        let authorised = amounts(Step::Authorised).max().filter(|_| has_several_captures);
        let too_much = authorised.map_or(0, |amount| captured.saturating_sub(amount));
        Self {
            captured: captured - too_much,
            back: back.saturating_sub(too_much),
            surplus: too_much.saturating_sub(back),
        }
    }
}

/// Also says whether money has gone back that is not known to be all.
fn state_after(steps: &[StepDetail], money: &MoneyFlow) -> (PaymentState, bool) {
    let has = |step: Step| steps.iter().any(|it| it.step == step);
    let MoneyFlow { captured, back, .. } = *money;
    let state = match (captured, back) {
        _ if has(Step::Undone) && !has(Step::CameBack) => return (PaymentState::GivenBack, false),
        (0, 1..) => return (PaymentState::GivenBack, true),
        (1.., _) if back >= captured => PaymentState::GivenBack,
        (1.., _) => return (PaymentState::Charged, back > 0),
        _ if has(Step::CameBack) => PaymentState::Charged,
        _ if has(Step::Voided) || has(Step::CaptureFailed) => PaymentState::GivenBack,
        _ if has(Step::Authorised) => PaymentState::Authorised,
        _ => PaymentState::Pending,
    };
    (state, false)
}
