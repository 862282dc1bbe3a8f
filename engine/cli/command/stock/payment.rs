//! `sluice payment notice`, `settle` and `return`.

use clap::{Args, Subcommand};
use serde_json::json;
use sluice_client::outcome::Outcome;
use sluice_client::payments::for_buyer;
use sluice_client::{ProductKey, Reference, ReservationKey, Return};
use sluice_protocol::report::ReportStatus;

use super::items::parse_item;
use super::unknown_payments::{PaymentDecideArgs, PaymentDismissArgs, PaymentUnknownArgs};
use crate::command::input::arguments::parse_reservation_key;
use crate::command::input::buyer_keys::BuyerKeyArgs;
use crate::command::input::trace::TraceArgs;
use crate::command::output::{CommandOutput, Exit};
use crate::command::server_client::ServerArgs;

const EXAMPLES: &str = "\
Examples, with the reference that `sluice cart hold` has printed:
  sluice payment notice $reference
  sluice payment settle $reference pay-1
  sluice payment return $reference LACES=1 --id parcel-1
  sluice payment return $reference --failed-payment pay-1

The sink keeps the refunds that you owe in its table sluice_refunds. They are
also among the events of `sluice tail --kind terms-changed --from beginning`.";

const KEEP_ONE: &str = "Keep one payment of this cart, and refund the others. Then run \
    `sluice payment dismiss` for each.";
const LOOK_FIRST: &str = "Look for the payment in your tables and at your provider. If the cart \
    has led to no parcel, and this payment was not refunded, repeat the command with --anew.";
const NO_PURCHASE: &str = "This reference has bought no order, or its return period is over. \
    `sluice cart show` has the reference that was paid.";

/// Announce, settle and return the payment of a cart.
#[derive(Debug, Subcommand)]
pub enum PaymentSubcommand {
    /// Say that a payment is under way, so that its units stay held
    #[command(after_help = EXAMPLES)]
    Notice(PaymentNoticeArgs),
    /// Decide whether a payment buys its cart or must be refunded. The answer is final
    #[command(after_help = EXAMPLES)]
    Settle(PaymentSettleArgs),
    /// Take back units that a payment has bought
    #[command(after_help = EXAMPLES)]
    Return(PaymentReturnArgs),
    /// List the payments that have got `unknown`, and that staff must decide
    Unknown(PaymentUnknownArgs),
    /// After a restore, decide all payments from your provider's list
    Decide(PaymentDecideArgs),
    /// Take a payment off that list, because staff have shipped or refunded it themselves
    Dismiss(PaymentDismissArgs),
}

impl PaymentSubcommand {
    pub(crate) fn run(&self) -> Exit {
        match self {
            Self::Notice(args) => args.run(),
            Self::Settle(args) => args.run(),
            Self::Return(args) => args.run(),
            Self::Unknown(args) => args.run(),
            Self::Decide(args) => args.run(),
            Self::Dismiss(args) => args.run(),
        }
    }
}

/// Arguments of `sluice payment notice`.
#[derive(Debug, Args)]
pub struct PaymentNoticeArgs {
    /// Reference of the hold
    reference: Reference,
    /// Say that the payment takes days, as a bank transfer does
    #[arg(long)]
    slow: bool,
    #[command(flatten)]
    trace: TraceArgs,
    #[command(flatten)]
    remote: ServerArgs,
}

impl PaymentNoticeArgs {
    fn run(&self) -> Exit {
        self.remote.run(async |client| {
            let client = self.trace.apply(&client);
            let report = client.announce_payment(self.reference, self.slow).await?.report();
            let fields = json!({ "reference": self.reference.to_string() });
            CommandOutput::of("payment notice", fields, &for_buyer(report))
        })
    }
}

/// Arguments of `sluice payment settle`.
#[derive(Debug, Args)]
pub struct PaymentSettleArgs {
    /// Reference for which the buyer has paid
    reference: Reference,
    /// Id that the provider has given to the payment
    payment: String,
    /// Decide even if an earlier answer may be lost. Check first that none has had an effect
    #[arg(long)]
    anew: bool,
    #[command(flatten)]
    buyer: BuyerKeyArgs,
    #[command(flatten)]
    trace: TraceArgs,
    #[command(flatten)]
    remote: ServerArgs,
}

impl PaymentSettleArgs {
    fn run(&self) -> Exit {
        let Self { reference, payment, anew, buyer, trace, remote } = self;
        remote.run(async |client| {
            let client = trace.apply(&client);
            let report =
                client.settle_payment(*reference, payment, &buyer.keys, *anew).await?.report();
            let fields = json!({ "reference": reference.to_string(), "payment": payment });
            let advice =
                if report.cause == Some("sold_without_id") { KEEP_ONE } else { LOOK_FIRST };
            let output = CommandOutput::of("payment settle", fields, &report)?;
            Ok(output.note_if(report.status == ReportStatus::Unknown, advice))
        })
    }
}

/// Arguments of `sluice payment return`.
#[derive(Debug, Args)]
pub struct PaymentReturnArgs {
    /// Reference that was paid
    #[arg(value_parser = parse_paid_reference)]
    reference: Reference,
    /// What comes back as PRODUCT=UNITS, together with --id [default: all that is left]
    #[arg(value_name = "ITEM", value_parser = parse_item, requires = "id")]
    items: Vec<(ProductKey, u32)>,
    /// Name this return, so that a repeat changes nothing [default: return:REFERENCE]
    #[arg(long, value_parser = parse_reservation_key)]
    id: Option<ReservationKey>,
    /// Change nothing unless the payment with this id has bought the units
    #[arg(long, value_name = "PAYMENT", conflicts_with = "failed_payment")]
    payment: Option<String>,
    /// Say that the payment with this id has failed after its sale. The buyer can then try again
    #[arg(long, value_name = "PAYMENT", conflicts_with_all = ["items", "id"])]
    failed_payment: Option<String>,
    /// Remove the units from the stock, instead of selling them again
    #[arg(long)]
    write_off: bool,
    /// Let the units still count towards the limits of the buyer
    #[arg(long)]
    keep_limit: bool,
    #[command(flatten)]
    trace: TraceArgs,
    #[command(flatten)]
    remote: ServerArgs,
}

impl PaymentReturnArgs {
    fn run(&self) -> Exit {
        let request = Return::of_purchase(self.reference)
            .items(self.items.iter().cloned())
            .for_payment(self.payment.as_deref())
            .write_off(self.write_off)
            .keep_limit(self.keep_limit);
        let request = self.id.iter().fold(request, Return::with_id);
        let request = request.for_failed_payment(self.failed_payment.as_deref());
        let fields =
            json!({ "id": request.key().to_string(), "reference": self.reference.to_string() });
        self.remote.run_repeatable(async |client| {
            let mut report = self.trace.apply(&client).return_units(&request).await?.report();
            if report.status == ReportStatus::UnknownReservation {
                report = report.detail(NO_PURCHASE);
            }
            CommandOutput::of("return", fields, &report)
        })
    }
}

/// Staff often have only the id of the payment.
fn parse_paid_reference(text: &str) -> Result<Reference, String> {
    text.parse().map_err(|error| {
        format!("{error}. `sluice find` shows the order of a payment, and `sluice return` takes it")
    })
}
