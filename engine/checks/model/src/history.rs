//! All requests that the clients sent in a run, and the replies that they received.
//!
//! Requests are stored in the order in which they were sent. Times are in microseconds of the run's
//! own clock. Deliberately not here: checking the replies.

use std::collections::BTreeMap;

use sluice_protocol::ban::BanReply;
use sluice_protocol::basket::{DrawsItem, ReturnItem, VersionItem, line_id};
use sluice_protocol::consumer_request::FetchItem;
use sluice_protocol::consumer_response::DeliveryHeader;
use sluice_protocol::event::EventRecord;
use sluice_protocol::hold::{ExtendItem, HoldAgePutItem, ReserveForItem};
use sluice_protocol::limits::ATTEMPT_UNMARKED;
use sluice_protocol::line::{LineReply, SignedReply};
use sluice_protocol::request::{
    ListProductsItem, PUT_MUST_EXIST, PUT_UNLIMITED, ProductIdItem, PutProductItem,
    ReservationIdItem, ReserveItem, StockChangeItem,
};
use sluice_protocol::response::{ProductReply, ReservationReply};
use sluice_protocol::returns::ReturnTermsItem;
use sluice_protocol::sale::SaleReply;
use sluice_protocol::stock::{CountItem, ListReservationsItem};
use sluice_protocol::ticket::{Ticket, TicketReserveItem};
use sluice_protocol::tier::TierReply;
use sluice_protocol::{Answer, Status, Texts};

use crate::access_operation::{AccessOperation, AccessQuery};
use crate::checkout_request::{
    BasketRequest, RunItems, basket_command, basket_line, draws_command, return_command,
    return_terms_command,
};
use crate::group_operation::GroupOperation;
use crate::line_request::LineRequest;
use crate::log_command::{CommandKind, LogCommand};

/// Identifies a call in this run.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub struct CallId(pub u32);

/// The request for one item, or for one run of items.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum RecordedRequest {
    /// Reserve units.
    Reserve(ReserveItem),
    /// Reserve units with a ticket.
    TicketReserve(TicketReserveItem),
    /// Reserve units for a chosen time. The checkers of tickets do not see its ticket.
    ReserveFor(ReserveForItem),
    /// Reserve a basket, or change a hold.
    Basket(BasketRequest),
    /// Confirm a reservation, unless it has another version.
    ConfirmVersion(VersionItem),
    /// Take sold units back: what all items share, and their units.
    Return(ReturnItem, RunItems),
    /// Set the products on which a product draws.
    SetDraws(DrawsItem),
    /// Set the return terms of a product.
    SetReturnTerms(ReturnTermsItem),
    /// Move the deadline of a hold.
    Extend(ExtendItem),
    /// Change the maximum age of holds. Some checkers do not see other changes in this request.
    PutHoldAge(HoldAgePutItem),
    /// Confirm a reservation after its payment.
    Confirm(ReservationIdItem),
    /// Cancel a reservation. An unknown id gets a tombstone.
    Cancel(ReservationIdItem),
    /// Return the outcome of an id. An unknown id gets a tombstone.
    Resolve(ReservationIdItem),
    /// Create a product or change its terms.
    PutProduct(PutProductItem),
    /// Give the name of a retired product to a new one.
    ReuseName(HoldAgePutItem),
    /// Set the unsold units.
    SetCount(CountItem),
    /// Add stock.
    Restock(StockChangeItem),
    /// Remove free stock.
    WriteOff(StockChangeItem),
    /// Seal a product, so that its stock can never grow.
    Seal(ProductIdItem),
    /// Retire a product.
    Retire(ProductIdItem),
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
    /// A change of a sale, a tier or a ban.
    Access(AccessOperation),
    /// A read of sales, tiers or bans.
    AccessQuery(AccessQuery),
    /// A request about a line.
    Line(LineRequest),
}

/// The reply to one item.
#[derive(Clone, Debug, PartialEq)]
pub enum RecordedReply {
    /// Only an answer.
    Answer(Answer),
    /// The answers to all items of a basket or a return.
    Run(Vec<Answer>),
    /// An answer and a reservation.
    Reservation(ReservationReply),
    /// An answer, and then a page of reservations.
    Reservations(Vec<ReservationReply>),
    /// An answer and a product.
    Product(ProductReply),
    /// A page of products, or a single answer if the page could not be read.
    Products(Vec<ProductReply>),
    /// A page of sales, or a single answer.
    Sales(Vec<SaleReply>),
    /// The tiers of a product, or a single answer.
    Tiers(Vec<TierReply>),
    /// A page of bans, or a single answer.
    Bans(Vec<BanReply>),
    /// An answer and a place or a ticket.
    Signed(SignedReply),
    /// An answer and the public state of a line.
    Line(Box<LineReply>),
    /// Events for a consumer.
    Delivery(Box<RecordedDelivery>),
}

/// The result of a fetch.
#[derive(Clone, Debug, PartialEq)]
pub struct RecordedDelivery {
    /// The fetch request.
    pub item: FetchItem,
    /// The header of the reply.
    pub head: DeliveryHeader,
    /// The delivered events.
    pub events: Vec<EventRecord>,
}

/// One item that a client sent once. If the client sends the item again, this is another call. A
/// server receives each call at most once.
#[derive(Clone, Debug)]
pub struct RecordedCall {
    /// The client that sent the request.
    pub client: u32,
    /// The node to which the client sent the request.
    pub node: u64,
    /// The request.
    pub request: RecordedRequest,
    /// Its texts. If they name a product, the number of the product in the request means nothing.
    pub texts: Texts,
    /// The time in microseconds at which the client sent the request.
    pub sent_us: u64,
    /// The time in microseconds at which the client received the reply, and the reply. `None` if
    /// the client received no reply.
    pub reply: Option<(u64, RecordedReply)>,
}

impl RecordedCall {
    /// A call without texts that has no reply yet.
    pub fn new(client: u32, node: u64, request: RecordedRequest, sent_us: u64) -> Self {
        Self { client, node, request, texts: Texts::default(), sent_us, reply: None }
    }

    /// The command that this call writes to the log. `None` for queries.
    pub fn log_command(&self) -> Option<LogCommand> {
        Some(match &self.request {
            RecordedRequest::Basket(basket) => {
                let lines: Vec<_> = basket.wire_items().iter().map(basket_line).collect();
                basket_command(&lines, &self.item_texts())
            }
            RecordedRequest::Return(shared, items) => {
                return_command(&items.to_return(*shared), &self.item_texts())
            }
            request => request.log_command()?.with_texts(self.texts.fields()),
        })
    }

    /// The texts of each item in its frame.
    pub fn item_texts(&self) -> Vec<Texts> {
        self.request.run().map_or_else(|| vec![self.texts.clone()], |run| run.texts(&self.texts))
    }
}

pub(crate) fn count_command(item: &CountItem) -> LogCommand {
    let payload = [item.product().0, item.units().into(), item.taken_ms()];
    LogCommand::new(CommandKind::Count, item.id().0, payload)
}

impl RecordedRequest {
    /// The command that this request writes to the log if it has no texts. `None` for queries.
    pub fn log_command(&self) -> Option<LogCommand> {
        let kind = self.command_kind()?;
        let stock_change_command = |item: &StockChangeItem| {
            let payload = [item.product().0, u64::from(item.quantity())];
            LogCommand::new(kind, item.id().0, payload)
        };
        Some(match self {
            Self::Group(operation) => operation.log_command(),
            Self::Access(operation) => operation.log_command(),
            Self::Line(request) => request.log_command()?,
            Self::Reserve(item) | Self::TicketReserve(TicketReserveItem { reserve: item, .. }) => {
                let payload = [item.product().0, item.user().0, u64::from(item.quantity())];
                LogCommand::new(kind, item.id().0, payload)
            }
            Self::ReserveFor(item) => {
                Self::Reserve(item.reserve).log_command()?.with_duration(item.hold_ms())
            }
            Self::PutHoldAge(item) => {
                Self::PutProduct(item.put).log_command()?.with_duration(item.hold_age_ms_max())
            }
            Self::ReuseName(item) => LogCommand { kind, ..Self::PutHoldAge(*item).log_command()? },
            Self::SetCount(item) => count_command(item),
            Self::Basket(_) | Self::Return(..) => {
                RecordedCall::new(0, 0, *self, 0).log_command()?
            }
            Self::SetDraws(item) => draws_command(item),
            Self::SetReturnTerms(item) => return_terms_command(item),
            Self::ConfirmVersion(item) => {
                LogCommand::new(kind, item.id().0, [item.version().into()])
            }
            Self::Extend(item) => LogCommand::new(kind, item.id().0, [item.deadline_ms()]),
            Self::Confirm(item) | Self::Resolve(item) => LogCommand::new(kind, item.id().0, []),
            Self::Cancel(item) => LogCommand::new(kind, item.id().0, [u64::from(item.reason())]),
            Self::PutProduct(item) => {
                let terms = item.terms();
                let flags = if terms.unlimited { PUT_UNLIMITED } else { 0 };
                let flags =
                    flags | if item.stock().is_none() { PUT_MUST_EXIST } else { 0 } | item.kept();
                let payload = [
                    item.stock().unwrap_or(0),
                    terms.opens_ms,
                    terms.closes_ms,
                    u64::from(terms.per_user_limit),
                    u64::from(terms.hold_ms),
                    u64::from(flags | item.late_confirm_flags()),
                ];
                LogCommand::new(kind, u128::from(item.product().0), payload)
            }
            Self::Restock(item) | Self::WriteOff(item) => stock_change_command(item),
            Self::Seal(item) | Self::Retire(item) => {
                LogCommand::new(kind, u128::from(item.product().0), [])
            }
            Self::QueryReservation(_)
            | Self::QueryProduct(_)
            | Self::ListProducts(_)
            | Self::ListReservations(_)
            | Self::AccessQuery(_) => {
                return None;
            }
        })
    }

    /// The request to reserve units, without its ticket. `None` for other requests.
    pub fn reserve_item(&self) -> Option<&ReserveItem> {
        match self {
            Self::Reserve(item) => Some(item),
            Self::TicketReserve(item) => Some(&item.reserve),
            Self::ReserveFor(item) => Some(&item.reserve),
            _ => None,
        }
    }

    /// Like [`Self::reserve_item`], but also what the items of a basket share.
    pub fn buyer_item(&self) -> Option<&ReserveItem> {
        if let Self::Basket(it) = self { Some(&it.shared.reserve) } else { self.reserve_item() }
    }

    /// The only item of a reserve, or all items of a basket.
    pub fn reserve_items(&self) -> Vec<ReserveItem> {
        match self {
            Self::Basket(basket) => basket.wire_items().iter().map(|item| item.reserve).collect(),
            _ => Vec::from_iter(self.reserve_item().copied()),
        }
    }

    /// The items of a basket or of a return.
    pub fn run(&self) -> Option<RunItems> {
        match self {
            Self::Basket(BasketRequest { items, .. }) | Self::Return(_, items) => Some(*items),
            _ => None,
        }
    }

    /// Whether the request replaces the lines of a hold.
    pub fn is_change(&self) -> bool {
        matches!(self, Self::Basket(basket) if basket.shared.version() > 1)
    }

    /// The id under which the refusal of a reserve, a basket or a change is remembered.
    pub fn refusal_id(&self) -> Option<u128> {
        let version = if let Self::Basket(basket) = self { basket.shared.version() } else { 1 };
        Some(line_id(self.buyer_item()?.id(), version, 1).0)
    }

    /// The ticket of a reserve or of a basket.
    pub fn ticket(&self) -> Option<Ticket> {
        match self {
            Self::TicketReserve(item) => Some(item.ticket),
            Self::Basket(basket) => basket.ticket,
            _ => None,
        }
    }

    /// The tier that the ticket of the request names. 0 without a ticket.
    pub fn tier(&self) -> u8 {
        self.ticket().map_or(0, |ticket| ticket.claims().tier)
    }

    /// The id of the reservation or of the stock change. `None` if the request contains no such id.
    pub fn id(&self) -> Option<u128> {
        match self {
            Self::ConfirmVersion(item) => Some(item.id().0),
            Self::Return(item, _) => Some(item.id().0),
            Self::Extend(item) => Some(item.id().0),
            Self::SetCount(item) => Some(item.id().0),
            Self::Confirm(item)
            | Self::Cancel(item)
            | Self::Resolve(item)
            | Self::QueryReservation(item) => Some(item.id().0),
            Self::Restock(item) | Self::WriteOff(item) => Some(item.id().0),
            _ => Some(self.buyer_item()?.id().0),
        }
    }

    /// The product in the request. `None` if the request contains no product.
    pub fn product(&self) -> Option<u64> {
        match self {
            Self::Reserve(item) => Some(item.product().0),
            Self::TicketReserve(item) => Some(item.reserve.product().0),
            Self::ReserveFor(item) => Some(item.reserve.product().0),
            Self::PutHoldAge(item) | Self::ReuseName(item) => Some(item.put.product().0),
            Self::SetCount(item) => Some(item.product().0),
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
            Self::Reserve(_) | Self::TicketReserve(_) | Self::ReserveFor(_) => CommandKind::Reserve,
            Self::Extend(_) => CommandKind::Extend,
            Self::Basket(_) => CommandKind::Basket,
            Self::ConfirmVersion(_) => CommandKind::ConfirmVersion,
            Self::Return(..) => CommandKind::Return,
            Self::SetDraws(_) => CommandKind::SetDraws,
            Self::SetReturnTerms(_) => CommandKind::SetReturnTerms,
            Self::Confirm(_) => CommandKind::Confirm,
            Self::Cancel(_) => CommandKind::Cancel,
            Self::Resolve(_) => CommandKind::Resolve,
            Self::PutProduct(_) | Self::PutHoldAge(_) => CommandKind::Put,
            Self::ReuseName(_) => CommandKind::ReuseName,
            Self::SetCount(_) => CommandKind::Count,
            Self::Restock(_) => CommandKind::Restock,
            Self::WriteOff(_) => CommandKind::WriteOff,
            Self::Seal(_) => CommandKind::Seal,
            Self::Retire(_) => CommandKind::Retire,
            Self::Group(GroupOperation::Leave(..)) => CommandKind::LeaveGroup,
            Self::Group(_) => CommandKind::Group,
            Self::Access(_) => CommandKind::Access,
            Self::Line(LineRequest::Query(_)) => return None,
            Self::Line(_) => CommandKind::Line,
            Self::QueryReservation(_)
            | Self::QueryProduct(_)
            | Self::ListProducts(_)
            | Self::ListReservations(_)
            | Self::AccessQuery(_) => {
                return None;
            }
        })
    }

    /// Whether the server may answer the request without a log entry. This is true for first
    /// attempts to reserve, for unmarked requests, and for queries.
    pub fn may_bypass_log(&self) -> bool {
        self.is_unmarked()
            || self.buyer_item().map_or(self.command_kind().is_none(), |item| item.attempt == 0)
    }

    /// Whether this is a reserve request whose sender does not know if it was sent before.
    pub fn is_unmarked(&self) -> bool {
        self.buyer_item().is_some_and(|item| item.attempt == ATTEMPT_UNMARKED)
    }
}

impl RecordedReply {
    /// All answers in the reply. Each of them contains a log index and a ledger time.
    pub fn answers(&self) -> Vec<Answer> {
        match self {
            Self::Answer(answer) => vec![*answer],
            Self::Run(answers) => answers.clone(),
            Self::Reservation(reply) => vec![reply.answer],
            Self::Reservations(rows) => rows.iter().map(|row| row.answer).collect(),
            Self::Product(reply) => vec![reply.answer],
            Self::Products(replies) => replies.iter().map(|reply| reply.answer).collect(),
            Self::Sales(replies) => replies.iter().map(|reply| reply.answer).collect(),
            Self::Tiers(replies) => replies.iter().map(|reply| reply.answer).collect(),
            Self::Bans(replies) => replies.iter().map(|reply| reply.answer).collect(),
            Self::Signed(reply) => vec![reply.answer],
            Self::Line(reply) => vec![reply.answer],
            Self::Delivery(delivery) => vec![delivery.head.answer],
        }
    }

    /// The first answer. `None` for an empty page, which has neither an index nor a time.
    pub fn answer(&self) -> Option<Answer> {
        match self {
            Self::Answer(answer) => Some(*answer),
            Self::Run(answers) => answers.first().copied(),
            Self::Reservation(reply) => Some(reply.answer),
            Self::Reservations(rows) => rows.first().map(|row| row.answer),
            Self::Product(reply) => Some(reply.answer),
            Self::Products(replies) => replies.first().map(|reply| reply.answer),
            Self::Sales(replies) => replies.first().map(|reply| reply.answer),
            Self::Tiers(replies) => replies.first().map(|reply| reply.answer),
            Self::Bans(replies) => replies.first().map(|reply| reply.answer),
            Self::Signed(reply) => Some(reply.answer),
            Self::Line(reply) => Some(reply.answer),
            Self::Delivery(delivery) => Some(delivery.head.answer),
        }
    }

    /// Whether the reply contains no information about the state of the ledger. There are three
    /// cases: the request was not executed, its outcome is unknown, or the reply is an empty page,
    /// which does not say at which log index it is true.
    pub fn says_nothing_about_ledger(&self) -> bool {
        let asserts_state = |answer: Answer| answer.status_byte() < Status::Busy as u8;
        !self.answer().is_some_and(asserts_state)
    }
}

/// The reserve request for each id that clients used. An id is left out if clients sent it with
/// different parameters, because the replies do not show which of the requests was executed. It is
/// also left out if it names its product, because a name can stand for several products, and if a
/// change or a return may have taken its units back.
pub fn reserve_requests_by_id(calls: &[RecordedCall]) -> BTreeMap<u128, ReserveItem> {
    let mut requests: BTreeMap<u128, Option<ReserveItem>> = BTreeMap::new();
    for call in calls {
        let Some(item) = call.request.reserve_item() else { continue };
        let first = requests.entry(item.id().0).or_insert(Some(*item));
        let is_same = |first: &ReserveItem| {
            (first.product(), first.user(), first.quantity())
                == (item.product(), item.user(), item.quantity())
        };
        *first = first.filter(is_same).filter(|_| call.texts.product().is_none());
    }
    for call in calls {
        match call.request {
            RecordedRequest::Basket(basket) => drop(requests.remove(&basket.shared.reserve.id().0)),
            // The return of a folded order can take the units of any other.
            RecordedRequest::Return(shared, items) => requests.retain(|id, item| {
                let product = item.map(|item| item.product());
                *id != shared.order().0 && items.iter().all(|it| Some(it.product) != product)
            }),
            _ => {}
        }
    }
    requests.into_iter().filter_map(|(id, item)| Some((id, item?))).collect()
}

/// All calls of a run, in the order in which they were sent.
#[derive(Debug, Default)]
pub struct CallHistory {
    calls: Vec<RecordedCall>,
}

impl CallHistory {
    /// Records a request.
    ///
    /// # Panics
    /// If a run makes 2^32 calls or more.
    pub fn record_call(&mut self, call: RecordedCall) -> CallId {
        let id =
            CallId(u32::try_from(self.calls.len()).expect("a run makes fewer than 2^32 calls"));
        self.calls.push(call);
        id
    }

    /// Records the reply to a call.
    pub fn record_reply(&mut self, call: CallId, at_us: u64, reply: RecordedReply) {
        self.calls[call.0 as usize].reply = Some((at_us, reply));
    }

    /// Returns one call.
    pub fn get(&self, call: CallId) -> &RecordedCall {
        &self.calls[call.0 as usize]
    }

    /// Returns all calls.
    pub fn calls(&self) -> &[RecordedCall] {
        &self.calls
    }
}
