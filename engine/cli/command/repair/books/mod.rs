//! `sluice reconcile --payments`: compares a provider's export with a copy of the ledger.
//!
//! Deliberately not here: the reading of the file, and the rule for one payment. A catch-up uses
//! the same (`stock::payment_list`).

mod own_side;

use std::collections::HashSet;

use clap::Args;
use serde_json::{Value as Json, json};
use sluice_protocol::payment::PaymentText;
use sluice_protocol::restore::payments::PaymentState;
use sluice_server::backup::ledger_copy::{Books, Ledger, PaymentAnswer};
use sluice_stock_file::payments::{ExportKind, ListPeriod, ProviderList, ProviderPayment};

use self::own_side::{OwnPayment, OwnPayments, provider_of};
use crate::command::input::time::{TimeArg, parse_time};
use crate::command::output::{CommandError, CommandOutput, Exit};
use crate::command::stock::payment_list::{Disagreement, PaymentList, text_of};

/// A shop settles an order that costs nothing with an id that begins so.
const FREE_PREFIX: &[u8] = b"free:";

/// A provider's clock is not further ahead of the ledger's.
const CLOCK_SLACK_MS: u64 = 3_600_000;

const SKIPPED_NOTE: &str = "rows without reference: these were skipped. Search the file for each \
    payment that is `not_in_file`, because its row may only lack the reference.";

const LATER_NOTE: &str = "after the period: these sales and returns are newer than the last row of \
    the file. If it is complete up to a later time, give that to --until.";

const FORGOTTEN_NOTE: &str = "too old: Sluice may no longer remember these payments. Look for them \
    in your order table.";

/// The time that an export covers.
#[derive(Debug, Args)]
pub(super) struct PeriodArgs {
    /// Time from which the file of --payments is complete [default: that of its first row]
    #[arg(long, value_name = "TIME", value_parser = parse_time, requires = "payments")]
    #[arg(conflicts_with = "catch_up")]
    since: Option<TimeArg>,
    /// Time up to which it is complete, such as now [default: that of its last row]
    #[arg(long, value_name = "WHEN", value_parser = parse_time, requires = "payments")]
    #[arg(conflicts_with = "catch_up")]
    until: Option<TimeArg>,
}

struct Comparison<'a> {
    ledger: &'a Ledger,
    list: &'a ProviderList,
    period: ListPeriod,
    /// Sales from before this time can be forgotten.
    remembered_from_ms: u64,
    findings: Vec<(Disagreement, PaymentText<'a>, &'static str)>,
    kept_orders: u64,
    kept_charges: u64,
    later: u64,
    too_old: u64,
    of_other_providers: u64,
}

/// Lists at most `limit` findings.
pub(super) fn compare(
    mut list: PaymentList,
    mut ledger: Ledger,
    args: &PeriodArgs,
    limit: usize,
) -> Result<CommandOutput, CommandError> {
    if ledger.is_paused() {
        let message = "nothing was compared: the cluster was restored, and does not sell yet. Add \
                       --catch-up to take over the payments that it lacks";
        return Err(CommandError::new(Exit::Refused, "not_caught_up", message));
    }
    let books = Books::new(ledger.freeze());
    let mut own = OwnPayments::of(&books);
    if list.0.kind == ExportKind::PayPal {
        own.lend_ids(&mut list.0.payments);
    }
    list.check(&ledger)?;
    let mut comparison = Comparison {
        ledger: &ledger,
        list: &list.0,
        period: args.period(&list.0, &mut own, ledger.now_ms())?,
        remembered_from_ms: books.complete_from_ms(ledger.now_ms()),
        findings: Vec::new(),
        kept_orders: 0,
        kept_charges: 0,
        later: 0,
        too_old: 0,
        of_other_providers: 0,
    };
    for row in &list.0.payments {
        comparison.add_listed(row, own.find(text_of(row)));
    }
    let providers: HashSet<_> =
        list.0.payments.iter().map(|row| provider_of(row.id.as_bytes())).collect();
    for payment in own.all.iter().filter(|it| it.is_sale && !it.is_listed) {
        let provider = provider_of(payment.text.id);
        let is_foreign =
            provider.is_some() && !providers.is_empty() && !providers.contains(&provider);
        comparison.add_unlisted(payment, is_foreign);
    }
    Ok(comparison.describe(limit))
}

impl PeriodArgs {
    /// The ledger's times say what the written ones mean, if these lack a zone or a fraction.
    fn period(
        &self,
        list: &ProviderList,
        own: &mut OwnPayments<'_>,
        now_ms: u64,
    ) -> Result<ListPeriod, CommandError> {
        let mut period = list.period;
        if period.until_ms > now_ms + CLOCK_SLACK_MS {
            let message = "nothing was compared: the file has times in the future. Download it \
                           again, and do not save it in a spreadsheet";
            return Err(CommandError::new(Exit::Usage, "no_period", message));
        }
        for row in &list.payments {
            if let Some((began, own)) = row.began.zip(own.find(text_of(row))) {
                period.add(began.nearest_to(own.time_ms));
            }
        }
        period.from_ms = self.since.map_or(period.from_ms, |it| it.resolve_ms(now_ms));
        period.until_ms = self.until.map_or(period.until_ms, |it| it.resolve_ms(now_ms));
        if period.from_ms == u64::MAX || period.until_ms == 0 {
            let message = "nothing was compared: the file has no rows, so it shows no period. Give \
                           that to --since and --until";
            return Err(CommandError::new(Exit::Usage, "no_period", message));
        }
        if period.from_ms > period.until_ms && self.since.or(self.until).is_some() {
            return Err(CommandError::new(
                Exit::Usage,
                "usage",
                "the period ends before it begins",
            ));
        }
        // A single row, or a few without a zone, certainly cover no span at all.
        period.from_ms = period.from_ms.min(period.until_ms);
        Ok(period)
    }
}

impl<'a> Comparison<'a> {
    fn add_listed(&mut self, row: &'a ProviderPayment, own: Option<&mut OwnPayment<'_>>) {
        let mut answer = self.ledger.answer_to(text_of(row));
        if let Some(own) = own {
            own.is_listed = true;
            // A file of steps ends with its period, so a later refund cannot be in it.
            let is_later = |ms: u64| ms > self.period.until_ms;
            let has_later_end = own.returned_ms.is_some_and(is_later)
                && Disagreement::of(row, answer).is_some()
                && row.state.has_money();
            if has_later_end && self.list.kind != ExportKind::States {
                self.later += 1;
                answer =
                    Some(PaymentAnswer::Sold { sequence: 0, has_returns: false, has_units: true });
            }
        }
        if answer.is_none() && row.time_ms < self.remembered_from_ms {
            self.too_old += 1;
            return;
        }
        self.kept_charges += u64::from(row.state.has_money());
        self.kept_orders += u64::from(has_units(answer));
        if let Some(finding) = Disagreement::of(row, answer) {
            let detail = match answer {
                Some(PaymentAnswer::Refund(cause)) => cause.name(),
                Some(PaymentAnswer::Failed) => "failed",
                _ if row.has_failed => "voided_or_declined",
                _ if row.state == PaymentState::Authorised => "authorised",
                _ if row.state == PaymentState::Pending => "pending",
                _ => "",
            };
            self.findings.push((finding, text_of(row), detail));
        }
    }

    /// `is_foreign` says whether its id is like those of a provider that the list does not have.
    fn add_unlisted(&mut self, sale: &OwnPayment<'a>, is_foreign: bool) {
        let has_sale = self.period.contains(sale.time_ms);
        let has_return = sale.returned_ms.is_some_and(|ms| self.period.contains(ms));
        if sale.text.id.starts_with(FREE_PREFIX) {
            return;
        }
        if is_foreign {
            self.of_other_providers += u64::from(has_sale);
            return;
        }
        self.later += u64::from(sale.time_ms > self.period.until_ms);
        if !has_sale && !has_return {
            return;
        }
        let answer = self.ledger.answer_to(sale.text);
        if has_sale && has_units(answer) {
            self.kept_orders += 1;
            self.findings.push((Disagreement::SaleWithoutCharge, sale.text, "not_in_file"));
        } else if !has_sale
            && self.list.kind != ExportKind::States
            && answer != Some(PaymentAnswer::Failed)
        {
            self.findings.push((Disagreement::ReturnWithoutRefund, sale.text, "not_in_file"));
        }
    }

    fn describe(mut self, limit: usize) -> CommandOutput {
        self.findings.sort_by_key(|(finding, text, _)| (*finding, text.reference.sequence()));
        let fields = json!({
            "since_ms": self.period.from_ms,
            "until_ms": self.period.until_ms,
            "payments": self.list.payments.len(),
            "kept_charges": self.kept_charges,
            "kept_orders": self.kept_orders,
            "all_findings": self.findings.len(),
        });
        let mut output = match self.findings.is_empty() {
            true => CommandOutput::success("agree", fields),
            false => CommandOutput::refusal("differ", fields),
        };
        for (name, count) in [
            ("rows_without_reference", self.list.other_rows),
            ("sales_of_other_providers", self.of_other_providers),
            ("after_the_period", self.later),
            ("too_old", self.too_old),
        ] {
            output = output.field(name, count);
            output = if count == 0 { output.hide(&[name]) } else { output };
        }
        output = output.table("findings", self.findings.iter().take(limit).map(finding_row));
        for same in self.findings.chunk_by(|(first, ..), (second, ..)| first == second) {
            let [name, advice] = words_of(same[0].0);
            output = output.note(format!("{name}: {advice}"));
        }
        let lacks_rows = self.findings.iter().any(|(.., detail)| *detail == "not_in_file");
        let more = format!("To list all, add --limit {}.", self.findings.len());
        output
            .note_if(self.findings.len() > limit, more)
            .note_if(self.list.other_rows > 0 && lacks_rows, SKIPPED_NOTE)
            .note_if(self.later > 0, LATER_NOTE)
            .note_if(self.too_old > 0, FORGOTTEN_NOTE)
    }
}

fn has_units(answer: Option<PaymentAnswer>) -> bool {
    matches!(answer, Some(PaymentAnswer::Sold { has_units: true, .. }))
}

fn finding_row((finding, text, detail): &(Disagreement, PaymentText<'_>, &str)) -> Json {
    json!({
        "finding": words_of(*finding)[0],
        "payment": String::from_utf8_lossy(text.id),
        "reference": text.reference.to_string(),
        "detail": detail,
    })
}

/// The name of a finding, and what staff must do.
fn words_of(finding: Disagreement) -> [&'static str; 2] {
    match finding {
        Disagreement::ChargeWithoutSale => [
            "charge_without_sale",
            "your shop has not settled this payment, so its webhook was probably lost. Let the \
             provider send it again. Or run `sluice payment settle REFERENCE PAYMENT`, and then \
             capture or refund it.",
        ],
        Disagreement::SaleWithoutCharge => [
            "sale_without_charge",
            "this order is sold, but the file has no money for it. Wait if its capture is pending, \
             and capture it if it is only authorised. If no money will come, run `sluice payment \
             return REFERENCE --failed-payment PAYMENT`.",
        ],
        Disagreement::StillSold => [
            "still_sold",
            "all money has gone back, but the order is sold. Once you have the goods, run `sluice \
             payment return REFERENCE --payment PAYMENT`. If they are lost, add --write-off.",
        ],
        Disagreement::RefundWithoutReturn => [
            "refund_without_return",
            "money has gone back, perhaps all of it, but no unit has. Unless it was a discount, \
             run `sluice payment return REFERENCE PRODUCT=UNITS --id ID`, with a new id.",
        ],
        Disagreement::RefundDue => [
            "refund_due",
            "this payment has bought nothing, but the provider still has it. Refund or void it \
             there, and ship nothing for it.",
        ],
        Disagreement::ReturnWithoutRefund => [
            "return_without_refund",
            "units have come back, but no money has gone back. Refund them at your provider.",
        ],
        Disagreement::ChargedTwice => [
            "charged_twice",
            "several captures have taken more money than was authorised. Refund the surplus at \
             your provider, and leave the order as it is.",
        ],
    }
}
