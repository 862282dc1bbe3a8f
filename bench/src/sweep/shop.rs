//! A node with the drops and products that the scripts use. It checks each answer, so that no
//! refusal is measured in the place of a success, and keeps the shortest time of each request.

use std::collections::BTreeMap;
use std::time::{Duration, Instant};

use sluice_core::request::ReplyItems;
use sluice_core::session::RequestItems as R;
use sluice_protocol::ban::UserIdItem;
use sluice_protocol::group::GroupName;
use sluice_protocol::line::{ClaimItem, JoinLineItem, LineView, Place, SignedReply};
use sluice_protocol::sale::SaleName;
use sluice_protocol::text::{TextFields, TextList};
use sluice_protocol::{Answer, ProductId, ReservationId, Status, UserId};

use super::node::SweepNode;
use crate::error::BenchError;

/// The products of the scripts. They follow all others, so that a search from the start is long.
/// The first three are in [`open_drop`], and the next two in [`room_drop`].
pub(super) const HOT: ProductId = ProductId(10_000_001);
pub(super) const SECOND: ProductId = ProductId(10_000_002);
pub(super) const GONE: ProductId = ProductId(10_000_003);
pub(super) const IN_LINE: ProductId = ProductId(10_000_004);
pub(super) const GONE_IN_LINE: ProductId = ProductId(10_000_005);
pub(super) const IN_NO_DROP: ProductId = ProductId(10_000_006);

/// The limit for each user of [`open_drop`].
pub(super) const DROP_LIMIT: u32 = 2;

/// The id of the ticket key of [`open_drop`].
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

    /// A number that no user, cart or product has.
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

    /// Sends a request without measuring it. Each answer must have this status. Like a client, it
    /// repeats the request after `Busy`, which a large ledger answers to a new limit.
    pub(super) fn send(&mut self, request: R<'_>, status: Status) -> SweepResult<ReplyItems> {
        self.send_with_texts(request, &TextList::new(), status)
    }

    pub(super) fn send_with_texts(
        &mut self,
        request: R<'_>,
        texts: &TextList,
        status: Status,
    ) -> SweepResult<ReplyItems> {
        let mut reply = self.node.call(request, texts.clone().into());
        for _ in 0..WAIT_SECONDS_MAX {
            if !reply.as_ref().is_some_and(is_busy) {
                break;
            }
            self.node.pass_ms(1000);
            reply = self.node.call(request, texts.clone().into());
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

    /// Like [`Self::time_done`], for a request that follows a change of a drop. The change of a
    /// large drop fills the processor's caches, so the request is sent twice.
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
        self.time_with_list(case, (request, TextList::from_iter([texts])), status)
    }

    /// Like [`Self::time`], with the texts of each item.
    pub(super) fn time_with_list(
        &mut self,
        case: &str,
        (request, texts): (R<'_>, TextList),
        status: Status,
    ) -> SweepResult<ReplyItems> {
        let (name, texts) = (request.operation().name(), texts.into());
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

    /// Lets a user join the line of [`room_drop`].
    pub(super) fn join_line(&mut self, user: UserId) -> SweepResult<Place> {
        let reply = self.time_done(R::JoinLine(&[JoinLineItem::new(room_drop(), user, 0)]))?;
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
            if self.node.ledger().line(room_drop()).is_some_and(|line| is_ready(&line)) {
                return self.warm_caches();
            }
        }
        Err(BenchError::Protocol("the line of the sweep does not advance".to_owned()))
    }

    /// The step of a large line fills the processor's caches, which would count against the next
    /// request. So a user who is not measured buys elsewhere, joins and leaves first.
    fn warm_caches(&mut self) -> SweepResult {
        let cart = self.new_cart(IN_NO_DROP);
        let reference = self.hold(&cart)?;
        self.settle_all(&[reference])?;
        let user = cart.user;
        let reply =
            self.send(R::JoinLine(&[JoinLineItem::new(room_drop(), user, 0)]), Status::Done)?;
        let claim = ClaimItem::new(room_drop(), user, 1, reply.to_rows::<SignedReply>()[0].place());
        self.send(R::LeaveLine(&[claim]), Status::Done)?;
        self.send(R::QueryLine(&room_drop()), Status::Done).map(drop)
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

/// An open drop with a limit for each user and a ticket key.
pub(super) fn open_drop() -> SaleName {
    drop_name("drop")
}

/// A drop with a waiting room, in which each user may have one unit.
pub(super) fn room_drop() -> SaleName {
    drop_name("line")
}

pub(super) fn drop_name(text: &str) -> SaleName {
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
