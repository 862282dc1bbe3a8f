//! The reply to a command, and the replies to errors of the client.

use std::fmt::Display;
use std::sync::{Arc, LazyLock};

use serde::Serialize;
use sluice_client::payments::for_buyer;
use sluice_client::shop::ShownItem;
use sluice_client::{Error, Reference, ReservationId, ReservationKey, Utc, last_server_time_ms};
use sluice_json::carts::item_report;
use sluice_json::drops::{AvailableJson, DropSalesJson, DropStateJson, TurnJson};
use sluice_json::port::{
    BanPageJson, BatchJson, FoundGroupJson, IssuedTicketJson, ProductNumberJson, ProductPageJson,
    TakenEventsJson,
};
use sluice_json::views::{
    DrawListJson, LineJson, OrderItemsJson, ProductJson, ReservationPageJson, ReturnTermsJson,
    SaleJson,
};
use sluice_protocol::cart::split_cart_order_id;
use sluice_protocol::operation::Operation;
use sluice_protocol::report::{Report, ReportStatus, refusal, success};
use sluice_protocol::{Answer, RefusedField};
use sluice_support::PurchaseExplanation;

use super::drop_plan::DropPlanJson;
use super::refusal_texts::SharedRefusal;

/// The `message` of [`BatchReply::Sold`].
pub(crate) static SOLD_MESSAGE: LazyLock<String> = LazyLock::new(|| {
    for_buyer(success(ReportStatus::Sold)).message.expect("a sale has a sentence")
});

/// The reply to a command. Serialise it with [`sluice_json::port`].
#[derive(Clone, Debug, PartialEq, Eq, Serialize)]
pub struct AdapterReply {
    /// The status, and the fields of the outcome.
    #[serde(flatten)]
    pub report: Box<Report>,
    #[serde(flatten)]
    view: Option<Box<ReplyView>>,
}

/// The reply to a command of a batch.
#[derive(Clone, Debug)]
pub enum BatchReply {
    /// The frequent outcome of a hold. The ports write it without a report.
    Cart(Box<HeldCart>),
    /// The frequent outcome of a settle: the payment has bought an order, and no unit is back.
    Sold {
        /// The sequence of its event.
        sequence: u64,
        /// Whether an earlier request has got this outcome.
        repeated: bool,
        /// The id of the order.
        order: Box<str>,
    },
    /// A frequent refusal of a cart.
    Refused(Arc<SharedRefusal>),
    /// Any other reply.
    Other(AdapterReply),
}

/// A cart whose items are held.
#[derive(Clone, Debug)]
pub struct HeldCart {
    pub(crate) sequence: u64,
    pub(crate) deadline_ms: u64,
    pub(crate) repeated: bool,
    pub(crate) order: ReservationKey,
    pub(crate) version: u16,
    pub(crate) revision: u64,
    pub(crate) reference: Reference,
    pub(crate) turn_ends_ms: Option<u64>,
    pub(crate) items: Vec<ShownItem>,
}

impl HeldCart {
    /// The number of its order in the cart.
    #[inline]
    pub(crate) fn number(&self) -> u16 {
        if !self.reference.lacks_place() {
            return self.reference.number();
        }
        let place = self.order.text().and_then(|id| split_cart_order_id(id.as_bytes()));
        place.expect("the order belongs to a cart").1
    }
}

/// What a command has read.
#[derive(Clone, Debug, PartialEq, Eq, Serialize)]
#[serde(untagged)]
pub(super) enum ReplyView {
    Product(Box<ProductJson>),
    Available(AvailableJson),
    /// Only the Redis port has it, and writes it without serde.
    Figures(Vec<Option<u64>>),
    Products(ProductPageJson),
    ProductNumber(ProductNumberJson),
    Reservations(ReservationPageJson),
    Explanation(PurchaseExplanation),
    Items(OrderItemsJson),
    Draws(DrawListJson),
    ReturnTerms(ReturnTermsJson),
    Bans(BanPageJson),
    Sale(SaleJson),
    Drop(DropStateJson),
    DropSales(DropSalesJson),
    DropPlan(Box<DropPlanJson>),
    Turn(TurnJson),
    Ticket(IssuedTicketJson),
    Line(Box<LineJson>),
    Group(FoundGroupJson),
    Batch(BatchJson),
    Taken(TakenEventsJson),
}

/// The result of a step of a command. The error is the reply, so that `?` ends the command.
pub(super) type AdapterResult<T = AdapterReply> = Result<T, AdapterReply>;

impl AdapterReply {
    /// Creates an error. `detail` says what is wrong, and what the client should do.
    pub fn error(status: ReportStatus, detail: impl Display) -> Self {
        refusal(status).detail(detail.to_string()).into()
    }

    pub(super) fn forgotten_early(self) -> Self {
        Self { report: Box::new(self.report.with_forgotten_early()), ..self }
    }

    /// The error about an id that the nodes may have forgotten.
    fn forgotten(status: ReportStatus, id: ReservationId, from_ms: u64, why: impl Display) -> Self {
        let report = refusal(status).id(id).remembers_from_ms(from_ms);
        report.detail(format!("{why}; remembers_from_ms={from_ms}")).into()
    }

    pub(super) fn with_view(report: Report, view: ReplyView) -> Self {
        Self { report: Box::new(report), view: Some(Box::new(view)) }
    }

    /// What a `GET` or an `MGET` has read.
    pub(crate) fn figures(&self) -> Option<&[Option<u64>]> {
        let ReplyView::Figures(figures) = self.view.as_deref()? else { return None };
        Some(figures)
    }

    /// The page that a lookup has found.
    pub(crate) fn reservation_page(&self) -> Option<&ReservationPageJson> {
        let ReplyView::Reservations(page) = self.view.as_deref()? else { return None };
        Some(page)
    }

    /// If the request has found a table of the ledger full, says which one and what helps.
    pub(super) fn explain_full(self, operation: Operation) -> Self {
        if self.report.status != ReportStatus::Full {
            return self;
        }
        let operation =
            if operation == Operation::ReuseName { Operation::PutProduct } else { operation };
        // Products and groups are never forgotten, so waiting does not help.
        let is_permanent = matches!(operation, Operation::PutProduct | Operation::PutGroup);
        let status = if is_permanent { ReportStatus::Full } else { ReportStatus::Unavailable };
        let detail = Error::full_explanation(operation);
        match operation {
            // A buyer waits for this answer.
            Operation::HoldPurchase => for_buyer(refusal(ReportStatus::Full).detail(detail)).into(),
            _ => Self::error(status, detail),
        }
    }
}

impl From<Report> for AdapterReply {
    fn from(report: Report) -> Self {
        let mut report = Box::new(report);
        add_server_time(&mut report);
        Self { report, view: None }
    }
}

impl From<BatchReply> for AdapterReply {
    fn from(reply: BatchReply) -> Self {
        match reply {
            BatchReply::Cart(cart) => {
                let held = Report {
                    reference: Some(cart.reference.to_string()),
                    items: Some(cart.items.iter().map(item_report).collect()),
                    turn_ends_ms: cart.turn_ends_ms,
                    ..success(ReportStatus::Reserved)
                };
                held.sequence(cart.sequence)
                    .deadline_ms(cart.deadline_ms)
                    .repeated(cart.repeated)
                    .order(cart.order.to_string())
                    .version(cart.version)
                    .revision(cart.revision)
                    .into()
            }
            BatchReply::Sold { sequence, repeated, order } => {
                let sold = success(ReportStatus::Sold).sequence(sequence).repeated(repeated);
                for_buyer(sold.order(order)).into()
            }
            BatchReply::Refused(refusal) => refusal.reply.clone(),
            BatchReply::Other(reply) => reply,
        }
    }
}

/// A refusal without fields.
impl From<ReportStatus> for AdapterReply {
    fn from(status: ReportStatus) -> Self {
        refusal(status).into()
    }
}

impl From<ReplyView> for AdapterReply {
    fn from(view: ReplyView) -> Self {
        Self::with_view(success(ReportStatus::Done), view)
    }
}

/// An earlier copy of the request may have been executed. So no error says that the id has taken
/// nothing.
impl From<Error> for AdapterReply {
    fn from(error: Error) -> Self {
        match error {
            Error::Unresolved { .. } | Error::Unanswered => Self::error(
                ReportStatus::OutcomeUnknown,
                "the leader did not answer in time: send the same request again",
            ),
            Error::TooOld { id, remembers_from_ms } => Self::forgotten(
                ReportStatus::TooOld,
                id,
                remembers_from_ms,
                format_args!(
                    "the id was created before {}: ask your own records whether it has had its \
                     effect, and use a new id; if it is new, check the clock of your machine",
                    Utc(remembers_from_ms)
                ),
            ),
            // The error has only the hash of an order number.
            Error::MaybeForgotten { id, remembers_from_ms } => Self::forgotten(
                ReportStatus::MaybeForgotten,
                id,
                remembers_from_ms,
                error.to_string().replace(&id.to_string(), "the id"),
            ),
            Error::InvalidSetting { .. } => Self::error(ReportStatus::Invalid, error),
            Error::Forbidden { .. } => Self::error(
                ReportStatus::Forbidden,
                format_args!("the cluster has refused the account of this front node: {error}"),
            ),
            Error::Full { .. } => Self::error(ReportStatus::Full, error),
            _ => Self::error(
                ReportStatus::Unavailable,
                format_args!("{}: send the same request again", unavailable_cause(&error)),
            ),
        }
    }
}

fn unavailable_cause(error: &Error) -> String {
    match error {
        _ if error.is_disk_full() => "the disk of the leader is nearly full or too slow, see \
            `sluice status`"
            .into(),
        _ if error.is_paused() => "sales are paused after a restore, see `sluice status`".into(),
        Error::Busy { retry_after_ms: Answer::FENCED_RETRY_MS } => {
            "another cluster has the same stock, see `sluice status`".into()
        }
        Error::Busy { .. } => "the leader is overloaded".into(),
        Error::NotSent => "this node could not forward the request in time".into(),
        Error::NotLeader => "this node has no leader".into(),
        Error::NeedsUpgrade => "a node runs an older release or has not been reached yet, and an \
            operator must upgrade, start or remove it"
            .into(),
        // The error knows only this copy of the request.
        _ => format!("this node cannot reach a leader ({error})").replace("; nothing was done", ""),
    }
}

/// If the report rejects the time in an id, adds the time of the server. A client with a wrong
/// clock can then correct its ids. An error of the Redis port has no fields, so the explanation
/// ends with the same name and number.
fn add_server_time(report: &mut Report) {
    let rejects_time = report.status == ReportStatus::TooOld
        || report.field.as_deref() == Some(RefusedField::IdTimeMs.name());
    if let Some(time_ms) = rejects_time.then(last_server_time_ms).flatten() {
        report.detail = Some(format!("{}; server_time_ms={time_ms}", report.explanation()).into());
        report.server_time_ms = Some(time_ms);
    }
}
