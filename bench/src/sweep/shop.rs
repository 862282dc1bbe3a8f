//! A node with the sales and products that the scripts use. It checks each answer, so that no
//! refusal is measured in the place of a success, and keeps the shortest time of each request.

use std::collections::BTreeMap;
use std::time::{Duration, Instant};

use sluice_core::request::ReplyItems;
use sluice_core::session::RequestItems as R;
use sluice_protocol::ban::UserIdItem;
use sluice_protocol::group::GroupName;
use sluice_protocol::line::{ClaimItem, JoinLineItem, LineView, Place, SignedReply};
use sluice_protocol::request::{ReservationIdItem, ReserveItem};
use sluice_protocol::sale::SaleName;
use sluice_protocol::text::{TextFields, TextList};
use sluice_protocol::{Answer, ProductId, ReservationId, Status, UserId};

use super::node::SweepNode;
use crate::error::BenchError;

/// The products of the scripts. They follow all others, so that a search from the start is long.
/// The first three are in the sale [`drop_sale`], and the next two in [`line_sale`].
pub(super) const HOT: ProductId = ProductId(10_000_001);
pub(super) const SECOND: ProductId = ProductId(10_000_002);
pub(super) const GONE: ProductId = ProductId(10_000_003);
pub(super) const IN_LINE: ProductId = ProductId(10_000_004);
pub(super) const GONE_IN_LINE: ProductId = ProductId(10_000_005);
pub(super) const IN_NO_SALE: ProductId = ProductId(10_000_006);

/// The limit for each user of [`drop_sale`].
pub(super) const DROP_LIMIT: u32 = 2;

/// The id of the ticket key of [`drop_sale`].
pub(super) const KEY_ID: u32 = 1;

/// The row of the entry that a node writes when time passes.
pub(super) const TIME_ENTRY: &str = "time entry";

/// A line that has not advanced after this many seconds never will. Nor will a busy node answer.
const WAIT_SECONDS_MAX: u32 = 100;

pub(super) type SweepResult<T = ()> = Result<T, BenchError>;

/// A time for each request, by the name of its row.
pub(super) type RequestTimes = BTreeMap<String, Duration>;

pub(super) struct SweepShop {
    pub(super) node: SweepNode,
    pub(super) times: RequestTimes,
    /// Empty unless the node measures its turns.
    pub(super) longest_turns: RequestTimes,
    last_number: u64,
}

impl SweepShop {
    pub(super) fn new(node: SweepNode) -> Self {
        Self {
            node,
            longest_turns: RequestTimes::new(),
            times: RequestTimes::new(),
            last_number: 20_000_000,
        }
    }

    /// A number that no user, reservation or product has.
    pub(super) fn new_number(&mut self) -> u64 {
        self.last_number += 1;
        self.last_number
    }

    pub(super) fn new_id(&mut self) -> ReservationId {
        ReservationId(self.new_number().into())
    }

    pub(super) fn new_user(&mut self) -> UserId {
        UserId(self.new_number())
    }

    /// A request for one unit, with a new id.
    pub(super) fn order(&mut self, product: ProductId, user: UserId) -> ReserveItem {
        ReserveItem::new(self.new_id(), product, user, 1)
    }

    /// The same for a new user.
    pub(super) fn new_order(&mut self, product: ProductId) -> ReserveItem {
        let user = self.new_user();
        self.order(product, user)
    }

    /// Sends a request without measuring it. Each answer must have this status. Like a client, it
    /// repeats the request after `Busy`, which a large ledger answers to a new limit.
    pub(super) fn send(&mut self, request: R<'_>, status: Status) -> SweepResult<ReplyItems> {
        let mut reply = self.node.call(request, TextList::new().into());
        for _ in 0..WAIT_SECONDS_MAX {
            if !reply.as_ref().is_some_and(is_busy) {
                break;
            }
            self.node.pass_ms(1000);
            reply = self.node.call(request, TextList::new().into());
        }
        check(request.operation().name(), reply, status)
    }

    /// Sends any number of items, in frames that each request allows.
    pub(super) fn send_all<T>(
        &mut self,
        items: &[T],
        request: for<'a> fn(&'a [T]) -> R<'a>,
        status: Status,
    ) -> SweepResult {
        let frame_len = request(items).operation().declaration().items_max;
        items.chunks(frame_len).try_for_each(|frame| self.send(request(frame), status).map(drop))
    }

    /// Measures a request that must be answered with `Done`.
    pub(super) fn time_done(&mut self, request: R<'_>) -> SweepResult<ReplyItems> {
        self.time("", request, Status::Done)
    }

    /// Like [`Self::time_done`], for a request that follows a change of a sale. The change of a
    /// large sale fills the processor's caches, so the request is sent twice.
    pub(super) fn time_warm(&mut self, request: R<'_>) -> SweepResult<ReplyItems> {
        self.time_done(request)?;
        self.time_done(request)
    }

    /// Measures a request. `case` tells several rows of one request apart.
    pub(super) fn time(
        &mut self,
        case: &str,
        request: R<'_>,
        status: Status,
    ) -> SweepResult<ReplyItems> {
        self.time_with_texts(case, (request, TextFields::NONE), status)
    }

    /// Like [`Self::time`], for a request whose first item has texts.
    pub(super) fn time_with_texts(
        &mut self,
        case: &str,
        (request, texts): (R<'_>, TextFields<'_>),
        status: Status,
    ) -> SweepResult<ReplyItems> {
        let (name, texts) = (request.operation().name(), TextList::from_iter([texts]).into());
        let row = if case.is_empty() { name.to_owned() } else { format!("{name}, {case}") };
        let began = Instant::now();
        let reply = self.node.call(request, texts);
        self.record(&row, began.elapsed());
        check(&row, reply, status)
    }

    /// Lets a second pass, and measures its entry.
    pub(super) fn pass_second(&mut self) {
        let began = Instant::now();
        self.node.pass_ms(1000);
        self.record(TIME_ENTRY, began.elapsed());
    }

    /// Lets a user join the line of [`line_sale`].
    pub(super) fn join_line(&mut self, user: UserId) -> SweepResult<Place> {
        let reply = self.time_done(R::JoinLine(&[JoinLineItem::new(line_sale(), user, 0)]))?;
        self.time_done(R::ListVisits(&UserIdItem::new(user)))?;
        Ok(reply.to_rows::<SignedReply>()[0].place())
    }

    /// Lets time pass until the line calls a place.
    pub(super) fn wait_for_call(&mut self, place: &Place) -> SweepResult {
        self.wait_for_line(|line| line.estimate(&place.claims(), 0).should_claim)
    }

    /// Lets at least one second pass, and more until the state of the line meets a condition.
    pub(super) fn wait_for_line(&mut self, is_ready: impl Fn(&LineView) -> bool) -> SweepResult {
        for _ in 0..WAIT_SECONDS_MAX {
            self.pass_second();
            if self.node.ledger().line(line_sale()).is_some_and(|line| is_ready(&line)) {
                return self.warm_caches();
            }
        }
        Err(BenchError::Protocol("the line of the sweep does not advance".to_owned()))
    }

    /// The step of a large line fills the processor's caches, which would count against the next
    /// request. So a user who is not measured buys elsewhere, joins and leaves first.
    fn warm_caches(&mut self) -> SweepResult {
        let order = self.new_order(IN_NO_SALE);
        self.send(R::Reserve(&[order]), Status::Reserved)?;
        self.send(R::Confirm(&[ReservationIdItem::new(order.id())]), Status::Confirmed)?;
        let user = order.user();
        let reply =
            self.send(R::JoinLine(&[JoinLineItem::new(line_sale(), user, 0)]), Status::Done)?;
        let claim = ClaimItem::new(line_sale(), user, 1, reply.to_rows::<SignedReply>()[0].place());
        self.send(R::LeaveLine(&[claim]), Status::Done)?;
        self.send(R::QueryLine(&line_sale()), Status::Done).map(drop)
    }

    fn record(&mut self, row: &str, time: Duration) {
        let shortest = self.times.entry(row.to_owned()).or_insert(time);
        *shortest = time.min(*shortest);
        if let Some(turn) = self.node.longest_turn {
            let longest = self.longest_turns.entry(row.to_owned()).or_default();
            *longest = turn.max(*longest);
        }
    }
}

/// An open sale with a limit for each user and a ticket key.
pub(super) fn drop_sale() -> SaleName {
    sale_name("drop")
}

/// A sale with a line, in which each user may have one unit.
pub(super) fn line_sale() -> SaleName {
    sale_name("line")
}

pub(super) fn sale_name(text: &str) -> SaleName {
    SaleName::new(text).expect("the name is valid")
}

pub(super) fn group_name(text: &str) -> GroupName {
    GroupName::new(text).expect("the name is valid")
}

/// The numbers in the first answer of a reply.
pub(super) fn numbers_of(reply: &ReplyItems) -> [u64; 3] {
    answers_of(reply)[0].numbers()
}

fn answers_of(reply: &ReplyItems) -> Vec<Answer> {
    let mut answers = Vec::new();
    reply.visit_answers(|more| answers.extend_from_slice(more));
    answers
}

fn is_busy(reply: &ReplyItems) -> bool {
    answers_of(reply).iter().any(|answer| answer.status() == Some(Status::Busy))
}

fn check(request: &str, reply: Option<ReplyItems>, status: Status) -> SweepResult<ReplyItems> {
    let reply = reply.ok_or_else(|| BenchError::Protocol(format!("{request} got no reply")))?;
    match answers_of(&reply).iter().find(|answer| answer.status() != Some(status)) {
        Some(answer) => Err(BenchError::Protocol(format!(
            "{request} should get {status:?} in the sweep, but got {answer:?}"
        ))),
        None => Ok(reply),
    }
}
