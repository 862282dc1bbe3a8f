//! `sluice payment unknown`, `decide` and `dismiss`: the payments that have got `unknown`.

use std::io::Read;
use std::path::PathBuf;

use clap::{Args, ValueHint};
use serde_json::json;
use sluice_client::{Error, Reference, Status};
use sluice_protocol::UserId;
use sluice_protocol::payment::PaymentText;
use sluice_protocol::restore::ResumeItem;
use sluice_protocol::restore::payments::{PaymentHead, PaymentState};
use sluice_protocol::restore::rows::TakeOverRun;
use sluice_protocol::text::TextFields;
use sluice_server::ops::payments::UndecidedPayments;

use super::payment_list::PaymentList;
use crate::command::input::arguments::{OpsAddress, parse_ops_address};
use crate::command::ops_client::OpsClient;
use crate::command::output::{CommandError, CommandOutput, Exit, printer};
use crate::command::server_client::ServerArgs;

const RESPONSE_BYTES_MAX: u64 = 16 << 20;

const DECIDE_NOTE: &str = "After a restore, `sluice payment decide` takes your provider's list, and \
    decides all with the cause `lost`. For a single one, use `sluice payment settle --anew`. If \
    you have shipped or refunded one yourself, use `sluice payment dismiss`.";

const TWICE_NOTE: &str = "The lost cluster may have announced these sales too. See that each \
    payment has one parcel.";

/// Arguments of `sluice payment unknown`.
#[derive(Debug, Args)]
pub struct PaymentUnknownArgs {
    /// Ops ports of one or more nodes, separated by commas. The first that serves is read
    #[arg(
        long,
        value_name = "HOST:PORT",
        env = "SLUICE_OPS",
        hide_env_values = true,
        default_value = "127.0.0.1:7480",
        value_delimiter = ',',
        value_parser = parse_ops_address
    )]
    ops: Vec<OpsAddress>,
    #[command(flatten)]
    remote: ServerArgs,
}

/// Arguments of `sluice payment decide`.
#[derive(Debug, Args)]
pub struct PaymentDecideArgs {
    /// A new export of all payments from your provider
    #[arg(value_name = "FILE", value_hint = ValueHint::FilePath)]
    payments: PathBuf,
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
        let head = PaymentHead {
            cart: reference.cart(),
            user: UserId(0),
            state: PaymentState::Dismissed,
            time_ms: 0,
            needs_own_units: false,
        };
        let text = PaymentText { reference: *reference, id: payment.as_bytes() }.to_text();
        let texts = TextFields { payment: &text, ..TextFields::NONE };
        let run = [TakeOverRun::new(head.items(&[]), texts.into())];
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
        let node = OpsClient::of_cluster(&self.ops, &self.remote)?;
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
            let status = match client.restore_status().await? {
                Some(status) if status.is_selling() => status,
                Some(_) => {
                    let why = "the cluster is paused: give this list to `sluice reconcile --catch-up \
                               --payments`, after the table of orders";
                    return Err(CommandError::new(Exit::Usage, "paused", why));
                }
                None => {
                    let why = "this cluster was not restored, so no answer is lost. Decide each \
                               payment with `sluice payment settle --anew` or `dismiss`";
                    return Err(CommandError::new(Exit::Usage, "not_restored", why));
                }
            };
            list.check_ids(&client, &status).await?;
            let unlisted = list.find_unlisted(&client, &status, std::iter::empty()).await?;
            let mut report = list.decide(&client, &status).await?;
            if unlisted.is_none() {
                let noted = client.resume_sales(ResumeItem::caught_up(0).with_payments()).await?;
                if noted.status() != Some(Status::Done) {
                    return Err(Error::Unanswered.into());
                }
            }
            report.unlisted = unlisted;
            let output = match report.has_undecided() {
                true => CommandOutput::refusal("not_decided", json!({})),
                false => CommandOutput::success("decided", json!({})),
            };
            let output = report.describe(output, usize::MAX);
            Ok(match report.sales.is_empty() {
                true => output,
                false => output.table("sales_to_check", report.sales).note(TWICE_NOTE),
            })
        })
    }
}
