//! All requests that the clients sent in a run, and the replies that they received.
//!
//! Requests are stored in the order in which they were sent. Times are in microseconds of the run's
//! own clock. Deliberately not here: checking the replies.

use sluice_protocol::ban::BanReply;
use sluice_protocol::consumer_request::FetchItem;
use sluice_protocol::consumer_response::DeliveryHeader;
use sluice_protocol::event::EventRecord;
use sluice_protocol::line::{LineReply, SignedReply};
use sluice_protocol::response::{ProductReply, ReservationReply};
use sluice_protocol::sale::SaleReply;
use sluice_protocol::tier::TierReply;
use sluice_protocol::{Answer, Status, Texts};

use crate::log_command::LogCommand;
pub use crate::recorded_request::RecordedRequest;

/// Identifies a call in this run.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub struct CallId(pub u32);

/// The reply to one item.
#[derive(Clone, Debug, PartialEq)]
pub enum RecordedReply {
    /// Only an answer.
    Answer(Answer),
    /// The answers to all items of a hold or a return.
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
    /// An answer, and events for a worker of a pool.
    PoolEvents(Answer, Vec<EventRecord>),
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
        self.request.log_command_with(&self.texts)
    }

    /// The texts of each item in its frame.
    pub fn item_texts(&self) -> Vec<Texts> {
        self.request.run().map_or_else(|| vec![self.texts.clone()], |run| run.texts(&self.texts))
    }
}

impl RecordedReply {
    /// All answers in the reply. Each of them contains a log index and a ledger time.
    pub fn answers(&self) -> Vec<Answer> {
        match self {
            Self::Answer(answer) | Self::PoolEvents(answer, _) => vec![*answer],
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
            Self::Answer(answer) | Self::PoolEvents(answer, _) => Some(*answer),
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
