//! `sluice payment unknown`, `decide` and `dismiss`: the payments that have got `unknown`.

use std::io::Read;
use std::path::PathBuf;

use clap::{Args, ValueHint};
use serde_json::json;
use sluice_client::{Client, Error, Reference, Status};
use sluice_protocol::payment::PaymentText;
use sluice_protocol::restore::ResumeItem;
use sluice_protocol::restore::payments::PaymentState;
use sluice_server::ops::payments::UndecidedPayments;

use super::payment_list::{PaymentList, fetch_ledger};
use super::payment_plan::{PaymentPlan, await_decisions, decision, send};
use crate::command::ops_client::{OpsArgs, OpsClient};
use crate::command::output::{CommandError, CommandOutput, Exit, printer};
use crate::command::server_client::ServerArgs;

const RESPONSE_BYTES_MAX: u64 = 16 << 20;

const DECIDE_NOTE: &str = "After a restore, give your provider's list to `sluice payment decide`, \
    which says what each with the cause `lost` needs. For a single one, use `sluice payment settle \
    --anew`. If you have refunded one yourself, use `sluice payment dismiss`.";

const NOT_DECIDED_NOTE: &str = "This is only the plan, and nothing was changed. To carry it out, \
    add --yes, or --accept-refunds with the number above.";

const PAUSED_NOTE: &str = "The sales of this plan are made at `sluice resume`.";

const TWICE_NOTE: &str = "The lost cluster may have announced these sales too. See that each \
    payment has one parcel.";

/// Arguments of `sluice payment unknown`.
#[derive(Debug, Args)]
pub struct PaymentUnknownArgs {
    #[command(flatten)]
    ops: OpsArgs,
    #[command(flatten)]
    remote: ServerArgs,
}

/// Arguments of `sluice payment decide`.
#[derive(Debug, Args)]
pub struct PaymentDecideArgs {
    /// A new export of all payments from your provider
    #[arg(value_name = "FILE", value_hint = ValueHint::FilePath)]
    payments: PathBuf,
    /// Carry out a plan that leaves findings
    #[arg(long)]
    yes: bool,
    /// Carry out the plan, and refund the payments that it lists for this, if there are so many
    #[arg(long, value_name = "N")]
    accept_refunds: Option<usize>,
    #[command(flatten)]
    ops: OpsArgs,
    #[command(flatten)]
    remote: ServerArgs,
}

/// Arguments of `sluice payment dismiss`.
#[derive(Debug, Args)]
pub struct PaymentDismissArgs {
    /// Reference for which the buyer has paid
    reference: Reference,
    /// Id that the provider has given to the payment
    payment: String,
    #[command(flatten)]
    remote: ServerArgs,
}

impl PaymentDismissArgs {
    pub(super) fn run(&self) -> Exit {
        let Self { reference, payment, remote } = self;
        let text = PaymentText { reference: *reference, id: payment.as_bytes() };
        let run = [decision(text, PaymentState::Dismissed)];
        remote.run(async |client| {
            let answer = client.take_over(&run).await?.pop();
            let answer = answer.filter(|it| it.status() == Some(Status::Done));
            let fields = json!({ "reference": reference.to_string(), "payment": payment });
            Ok(match answer.ok_or(Error::Unanswered)?.has_changed() {
                true => CommandOutput::success("dismissed", fields),
                false => CommandOutput::refusal("not_listed", fields),
            })
        })
    }
}

impl PaymentUnknownArgs {
    pub(super) fn run(&self) -> Exit {
        printer::print_result(self.list(), self.remote.is_json())
    }

    fn list(&self) -> Result<CommandOutput, CommandError> {
        let node = OpsClient::of_cluster(&self.ops.ops, &self.remote)?;
        let body = node.get("/payments/unknown")?.take(RESPONSE_BYTES_MAX);
        let list: UndecidedPayments = serde_json::from_reader(std::io::BufReader::new(body))
            .map_err(|it| node.unavailable(it))?;
        Ok(CommandOutput::list("payments", list.payments.iter().map(|payment| json!(payment)))
            .json_only(json!({ "is_full": list.is_full }))
            .note_if(list.is_full, "The list is full, so there may be more.")
            .note_if(!list.payments.is_empty(), DECIDE_NOTE))
    }
}

impl PaymentDecideArgs {
    pub(super) fn run(&self) -> Exit {
        self.remote.run_with(PaymentList::read(&self.payments), async |client, list| {
            if client.restore_status().await?.is_none() {
                let why = "this cluster was not restored, so no answer is lost. Decide each \
                           payment with `sluice payment settle --anew` or `dismiss`";
                return Err(CommandError::new(Exit::Usage, "not_restored", why));
            }
            let ledger = fetch_ledger(&self.ops.choose(&self.remote)?, &client)?;
            list.check(&ledger)?;
            let is_paused = ledger.is_paused();
            let mut plan = PaymentPlan::new(&list, ledger, &client).await?;
            let is_accepted = match self.accept_refunds {
                Some(refunds) => refunds == plan.refundable().count(),
                None => self.yes || plan.findings().is_empty(),
            };
            if !is_accepted {
                let output = CommandOutput::refusal("not_decided", json!({}));
                return Ok(describe(output, &plan).note(NOT_DECIDED_NOTE));
            }
            let refunds = self.accept_refunds.map(|_| plan.accept_refunds()).unwrap_or_default();
            plan.send(&client).await?;
            send(&client, &refunds).await?;
            decide(&client, plan.is_complete()).await?;
            let output = CommandOutput::success("decided", json!({ "refunded": refunds.len() }));
            let output = output.leaves_work(!plan.findings().is_empty());
            Ok(describe(output, &plan).note_if(is_paused, PAUSED_NOTE))
        })
    }
}

/// A paused cluster only notes that it has had a list.
async fn decide(client: &Client, is_complete: bool) -> Result<(), Error> {
    let item = ResumeItem::caught_up(0);
    let noted = client.resume_sales(if is_complete { item.with_payments() } else { item }).await?;
    if noted.status() != Some(Status::Done) {
        return Err(Error::Unanswered);
    }
    await_decisions(client).await.map(drop)
}

fn describe(output: CommandOutput, plan: &PaymentPlan<'_>) -> CommandOutput {
    let output = plan.describe(output, usize::MAX);
    match plan.sales() {
        sales if sales.is_empty() => output,
        sales => output.table("sales_to_check", sales).note(TWICE_NOTE),
    }
}
