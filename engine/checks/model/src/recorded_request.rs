//! The requests that clients send, and the commands that they write to the log.
//!
//! Deliberately not here: their frames (`request_frames`).

use sluice_ledger::command::{PutProductCommand, StockChangeCommand, TicketVerdict};
use sluice_protocol::basket::{DrawsItem, ReturnItem};
use sluice_protocol::hold::{ExtendItem, HoldAgePutItem};
use sluice_protocol::limits_request::RaiseLimitsItem;
use sluice_protocol::payment::{PayingItem, Reference, SettleItem};
use sluice_protocol::pool::{PoolAckItem, PoolChangeItem, TakeItem};
use sluice_protocol::request::{
    ListProductsItem, PUT_UNLIMITED, ProductIdItem, PutProductItem, ReservationIdItem,
    StockChangeItem,
};
use sluice_protocol::restore::{ResumeItem, TakeOverItem};
use sluice_protocol::returns::ReturnTermsItem;
use sluice_protocol::stock::{
    BuyerItem, CountItem, DeliveryItem, ListReservationsItem, SetStockItem,
};
use sluice_protocol::{ReservationId, Texts};

use crate::access_operation::{AccessOperation, AccessQuery};
use crate::cart_request::RecordedHold;
use crate::checkout_request::{ItemRun, ReplaceRequest, RunItems};
use crate::command::ModelCommand;
use crate::group_operation::GroupOperation;
use crate::line_request::LineRequest;
use crate::log_command::{CommandKind, LogCommand};

/// The request for one item, or for one run of items.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
#[allow(clippy::large_enum_variant, reason = "with a box, a request could not be copied")]
pub enum RecordedRequest {
    /// Hold a cart.
    Hold(RecordedHold),
    /// Let no late copy of a hold take units. The id is that of its attempt.
    GiveUpAttempt(ReservationIdItem),
    /// Settle the payment whose id is the note of the call.
    Settle(SettleItem),
    /// Say that a payment is under way.
    AnnouncePayment(PayingItem),
    /// Like [`Self::Return`], for the purchase with this reference.
    ReturnPurchase(ReturnItem, RunItems, Reference),
    /// Take sold units back: what all items share, and their units.
    Return(ReturnItem, RunItems),
    /// Exchange or transfer sold units.
    Replace(ReplaceRequest),
    /// Set the products on which a product draws.
    SetDraws(DrawsItem),
    /// Set the return terms of a product.
    SetReturnTerms(ReturnTermsItem),
    /// Move the deadline of a hold.
    Extend(ExtendItem),
    /// Change the maximum age of holds. Some checkers do not see other changes in this request.
    PutHoldAge(HoldAgePutItem),
    /// Sell a hold by its id, as staff do.
    Confirm(ReservationIdItem),
    /// Cancel a hold by its id. An unknown id gets a tombstone.
    Cancel(ReservationIdItem),
    /// Create a product or change its terms.
    PutProduct(PutProductItem),
    /// Give the name of a retired product to a new one.
    ReuseName(HoldAgePutItem),
    /// Set the unsold units.
    SetCount(CountItem),
    /// Sets the stock.
    SetStock(SetStockItem),
    /// Adds the units of a delivery.
    Deliver(DeliveryItem),
    /// Add stock.
    Restock(StockChangeItem),
    /// Remove free stock.
    WriteOff(StockChangeItem),
    /// Seal a product, so that its stock can never grow.
    Seal(ProductIdItem),
    /// Retire a product.
    Retire(ProductIdItem),
    /// Count a purchase in another system towards the limits.
    ImportBuyer(BuyerItem),
    /// Raise the limits of the ledger.
    RaiseLimits(RaiseLimitsItem),
    /// Give events definitions from now on.
    RecordCatalogue,
    /// Repeat what a lost cluster has done.
    TakeOver(TakeOverItem),
    /// Record that the takeover is complete, or end the pause.
    Resume(ResumeItem),
    /// Take events of a pool.
    TakeEvents(TakeItem),
    /// Acknowledge an event of a pool.
    AckEvent(PoolAckItem),
    /// Change what the leader knows about the deliveries of a pool.
    ChangePool(PoolChangeItem),
    /// Query a reservation.
    QueryReservation(ReservationIdItem),
    /// Query a product.
    QueryProduct(ProductIdItem),
    /// Query a page of products.
    ListProducts(ListProductsItem),
    /// Query a page of reservations.
    ListReservations(ListReservationsItem),
    /// An operation on a consumer group.
    Group(GroupOperation),
    /// A change of a drop or a ban.
    Access(AccessOperation),
    /// A read of sales, tiers or bans.
    AccessQuery(AccessQuery),
    /// A request about a line.
    Line(LineRequest),
}

impl RecordedRequest {
    /// The command that this request writes to the log if it has no texts. `None` for queries.
    pub fn log_command(&self) -> Option<LogCommand> {
        self.log_command_with(&Texts::default())
    }

    pub(crate) fn log_command_with(&self, texts: &Texts) -> Option<LogCommand> {
        if let Self::Line(request) = self {
            return Some(request.log_command()?.with_texts(texts.fields()));
        }
        if let Self::AckEvent(item) = self {
            return Some(LogCommand::pool_ack(item.sequence.get()));
        }
        let has_own_texts = self.run().is_some() || matches!(self, Self::TakeOver(_));
        let command = self.to_command(TicketVerdict::Absent, texts)?;
        Some(command.log_command(0, &if has_own_texts { Texts::default() } else { texts.clone() }))
    }

    /// The command for this request. A hold gets the verdict on its ticket. `None` if the
    /// request has no command, and for lines and pools, whose commands the leader completes.
    pub fn to_command(&self, ticket: TicketVerdict, texts: &Texts) -> Option<ModelCommand> {
        use ModelCommand as Command;
        Some(match self {
            Self::Hold(hold) => Command::Cart(ItemRun {
                items: hold.commands(ticket),
                texts: hold.items.texts(texts),
                wrong_len: None,
            }),
            Self::Return(shared, items) => Command::Return(ItemRun {
                items: items.to_return(*shared),
                texts: items.texts(texts),
                wrong_len: None,
            }),
            Self::Settle(item) => Command::Settle(*item),
            Self::AnnouncePayment(item) => Command::AnnouncePayment(*item),
            Self::ReturnPurchase(shared, items, paid) => Command::ReturnPurchase(ItemRun {
                items: items.to_purchase_return(*shared, *paid),
                texts: items.texts(texts),
                wrong_len: None,
            }),
            Self::Replace(request) => Command::ReplaceOrder(ItemRun {
                items: request.wire_items(),
                texts: request.items.texts(texts),
                wrong_len: None,
            }),
            Self::Extend(item) => Command::Extend(item.id().0, item.deadline_ms()),
            Self::Confirm(item) => Command::Confirm(item.id().0),
            Self::Cancel(item) => Command::Cancel(item.id().0, item.reason()),
            Self::GiveUpAttempt(item) => Command::Resolve(item.id().0),
            Self::PutProduct(item) => Command::Put(put_command(item), None),
            Self::PutHoldAge(it) => Command::Put(put_command(&it.put), Some(it.hold_age_ms_max())),
            Self::ReuseName(it) => Command::ReuseName(put_command(&it.put), it.hold_age_ms_max()),
            Self::Restock(item) => Command::Restock(stock_change(item)),
            Self::WriteOff(item) => Command::WriteOff(stock_change(item)),
            Self::SetCount(item) => Command::Count(*item),
            Self::SetStock(item) => Command::SetStock(*item),
            Self::Seal(item) => Command::Seal(item.product().0),
            Self::Retire(item) => Command::Retire(item.product().0),
            Self::Deliver(item) => Command::Deliver(*item),
            Self::SetDraws(item) => Command::SetDraws(*item),
            Self::SetReturnTerms(item) => Command::SetReturnTerms(*item),
            Self::ImportBuyer(item) => Command::ImportBuyer(*item),
            Self::RaiseLimits(it) => Command::RaiseLimits(it.records_max(), it.retention_ms()),
            Self::RecordCatalogue => Command::RecordCatalogue,
            Self::TakeOver(item) => Command::TakeOver(vec![*item], vec![texts.clone()]),
            Self::Resume(item) => Command::Resume(*item),
            Self::Group(operation) => Command::Group(*operation),
            Self::Access(operation) => Command::Access(*operation),
            Self::Line(_)
            | Self::AckEvent(_)
            | Self::TakeEvents(_)
            | Self::ChangePool(_)
            | Self::QueryReservation(_)
            | Self::QueryProduct(_)
            | Self::ListProducts(_)
            | Self::ListReservations(_)
            | Self::AccessQuery(_) => return None,
        })
    }

    /// The request, if it is a hold.
    pub fn hold(&self) -> Option<&RecordedHold> {
        if let Self::Hold(hold) = self { Some(hold) } else { None }
    }

    /// The items of a hold, a return or a replacement.
    pub fn run(&self) -> Option<RunItems> {
        match self {
            Self::Hold(hold) => Some(hold.items),
            Self::Return(_, items) | Self::ReturnPurchase(_, items, _) => Some(*items),
            Self::Replace(request) => Some(request.items),
            _ => None,
        }
    }

    /// The id of the order or of the stock change that the request names. `None` for a request
    /// about a cart, because the ledger chooses its order.
    pub fn id(&self) -> Option<u128> {
        match self {
            Self::Return(item, _) => Some(item.id().0),
            Self::Replace(request) => Some(request.shared.line.id().0),
            Self::Extend(item) => Some(item.id().0),
            Self::SetCount(item) => Some(item.id().0),
            Self::SetStock(item) => Some(item.id().0),
            Self::Confirm(item)
            | Self::Cancel(item)
            | Self::GiveUpAttempt(item)
            | Self::QueryReservation(item) => Some(item.id().0),
            Self::Restock(item) | Self::WriteOff(item) => Some(item.id().0),
            _ => None,
        }
    }

    /// The id of the first order of the cart that the request holds, or whose reference it names.
    pub fn cart(&self) -> Option<ReservationId> {
        match self {
            Self::Hold(hold) => Some(hold.id),
            Self::Settle(item) => Some(item.reference.cart()),
            Self::AnnouncePayment(item) => Some(item.reference.cart()),
            Self::ReturnPurchase(.., reference) => Some(reference.cart()),
            _ => None,
        }
    }

    /// Its id, or else its cart.
    pub fn subject(&self) -> Option<u128> {
        self.id().or(self.cart().map(|cart| cart.0))
    }

    /// The product in the request, or in the first item of a hold. `None` if there is none.
    pub fn product(&self) -> Option<u64> {
        match self {
            Self::Hold(hold) => hold.items.iter().next().map(|item| item.product.0),
            Self::PutHoldAge(item) | Self::ReuseName(item) => Some(item.put.product().0),
            Self::SetCount(item) => Some(item.product().0),
            Self::SetStock(item) => Some(item.product().0),
            Self::Deliver(item) => Some(item.product().0),
            Self::Restock(item) | Self::WriteOff(item) => Some(item.product().0),
            Self::PutProduct(item) => Some(item.product().0),
            Self::Seal(item) | Self::Retire(item) | Self::QueryProduct(item) => {
                Some(item.product().0)
            }
            _ => None,
        }
    }

    /// The kind of command that this request writes to the log. `None` for queries.
    pub fn command_kind(&self) -> Option<CommandKind> {
        Some(match self {
            Self::Extend(_) => CommandKind::Extend,
            Self::Hold(_) => CommandKind::Cart,
            Self::Settle(_) => CommandKind::Settle,
            Self::AnnouncePayment(_) => CommandKind::AnnouncePayment,
            Self::ReturnPurchase(..) => CommandKind::ReturnPurchase,
            Self::Return(..) => CommandKind::Return,
            Self::Replace(_) => CommandKind::ReplaceOrder,
            Self::SetDraws(_) => CommandKind::SetDraws,
            Self::SetReturnTerms(_) => CommandKind::SetReturnTerms,
            Self::Confirm(_) => CommandKind::Confirm,
            Self::Cancel(_) => CommandKind::Cancel,
            Self::GiveUpAttempt(_) => CommandKind::Resolve,
            Self::PutProduct(_) | Self::PutHoldAge(_) => CommandKind::Put,
            Self::ReuseName(_) => CommandKind::ReuseName,
            Self::SetCount(_) => CommandKind::Count,
            Self::SetStock(_) => CommandKind::SetStock,
            Self::Deliver(_) => CommandKind::Deliver,
            Self::Restock(_) => CommandKind::Restock,
            Self::WriteOff(_) => CommandKind::WriteOff,
            Self::Seal(_) => CommandKind::Seal,
            Self::Retire(_) => CommandKind::Retire,
            Self::ImportBuyer(_) => CommandKind::ImportBuyer,
            Self::RaiseLimits(_) => CommandKind::RaiseLimits,
            Self::RecordCatalogue => CommandKind::RecordCatalogue,
            Self::TakeOver(_) => CommandKind::TakeOver,
            Self::Resume(_) => CommandKind::Resume,
            Self::AckEvent(_) => CommandKind::AckEvents,
            Self::Group(operation) => operation.kind(),
            Self::Access(_) => CommandKind::Access,
            Self::Line(LineRequest::Query(_)) => return None,
            Self::Line(_) => CommandKind::Line,
            Self::QueryReservation(_)
            | Self::QueryProduct(_)
            | Self::ListProducts(_)
            | Self::ListReservations(_)
            | Self::AccessQuery(_)
            | Self::TakeEvents(_)
            | Self::ChangePool(_) => return None,
        })
    }

    /// Whether the server may refuse or answer the request without a log entry. This is true for
    /// the first attempt of a hold, and for queries.
    pub fn may_bypass_log(&self) -> bool {
        self.hold().map_or(self.command_kind().is_none(), |hold| !hold.is_retry())
    }
}

fn put_command(item: &PutProductItem) -> PutProductCommand {
    let terms = item.terms();
    let unlimited = if terms.unlimited { PUT_UNLIMITED } else { 0 };
    PutProductCommand {
        product: item.product().0,
        stock: item.stock(),
        opens_ms: terms.opens_ms,
        closes_ms: terms.closes_ms,
        per_user_limit: terms.per_user_limit,
        hold_ms: terms.hold_ms,
        flags: (unlimited | item.kept() | item.late_confirm_flags()) as u8,
    }
}

fn stock_change(item: &StockChangeItem) -> StockChangeCommand {
    StockChangeCommand { id: item.id().0, product: item.product().0, quantity: item.quantity() }
}
