//! Reads the events of one member for one poll or one event stream, and converts them to batches.
//!
//! A reader always starts at the cursors of the group, and never acknowledges. So a consumer that
//! crashes or connects to another node gets each event again that it has not acknowledged.

use std::sync::PoisonError;
use std::time::Duration;

use sluice_client::member_requests::{self, FetchConnection};
use sluice_client::{Error, EventKind, Group, GroupName, InvalidField, Utc};
use sluice_protocol::consumer_request::{FetchItem, MemberItem};
use sluice_protocol::consumer_response::DeliveryHeader;
use sluice_protocol::event::EventRecord;
use sluice_protocol::{Answer, FrameKind, Status};
use tokio::sync::OwnedSemaphorePermit;
use tokio::time::Instant;

use super::outcomes::{ToReply, error_reply, snake_case, unknown_outcome};
use super::{AdapterReply, DeliveryReceipt, ReplyStatus, ReplyValue};
use crate::context::AdapterContext;

/// The longest wait of one fetch. A reader cannot distinguish this wait from a leader that hangs.
const FETCH_WAIT_MAX: Duration = Duration::from_secs(1);

/// The most connections that a thread keeps open for later polls.
const IDLE_CONNECTIONS_MAX: usize = 16;

/// The position of one member in the stream. The caller must have checked the permission. Each
/// error is the reply for the consumer.
pub(crate) struct GroupReader {
    group: Group,
    events_max: u32,
    /// The receipt for all events that were read, without the redriven ones.
    position: DeliveryReceipt,
    last_redrive: u64,
    /// Whether the last fetch has reached the end of the stream.
    is_at_end: bool,
    connection: FetchConnection,
    _permit: OwnedSemaphorePermit,
}

impl GroupReader {
    /// Creates the reader of an event stream, and checks that the member has joined.
    pub(crate) async fn open(
        context: &AdapterContext,
        name: GroupName,
        member: u64,
        events_max: u32,
    ) -> Result<Self, AdapterReply> {
        let client = context.client();
        let no_group = || AdapterReply::refusal(ReplyStatus::UnknownGroup);
        let group = client.group(name.as_str()).await?.ok_or_else(no_group)?;
        let members = client.members(name.as_str()).await?.ok_or_else(no_group)?;
        if members.iter().all(|known| known.id != member) {
            let detail = "the group has no member with this number: join the group first";
            return Err(AdapterReply::error(ReplyStatus::NotMember, detail));
        }
        Self::new(context, group, member, events_max)
    }

    pub(super) fn new(
        context: &AdapterContext,
        group: Group,
        member: u64,
        events_max: u32,
    ) -> Result<Self, AdapterReply> {
        let permit = context.group_reader_permit(group.id).ok_or_else(|| {
            let detail = "this node serves too many polls and streams of this group: close some";
            AdapterReply::error(ReplyStatus::Unavailable, detail)
        })?;
        let idle =
            context.idle_fetch_connections.lock().unwrap_or_else(PoisonError::into_inner).pop();
        let member = MemberItem::new(group.id, member);
        Ok(Self {
            group,
            events_max,
            position: DeliveryReceipt { member, epoch: group.epoch, partitions: 0, upto: 0 },
            last_redrive: 0,
            is_at_end: false,
            connection: idle.unwrap_or_else(|| FetchConnection::open(context.client())),
            _permit: permit,
        })
    }

    /// Returns the first batch with events. At the time `end`, returns an empty batch.
    pub(super) async fn poll(
        mut self,
        context: &AdapterContext,
        end: Instant,
    ) -> Result<AdapterReply, AdapterReply> {
        // A poll that does not wait must still have the time to join and to read.
        let give_up = end + context.node.limits.deadline;
        // Only the first read may join, and it does not wait. Otherwise a waiting poll would undo
        // the request with which its member leaves.
        let mut is_first = true;
        let batch = loop {
            let may_join = std::mem::take(&mut is_first);
            match self.read(if may_join { Instant::now() } else { end }).await {
                Ok(batches) if !batches.is_empty() => break batches.into_iter().next(),
                Ok(_) => {}
                Err(failure) if may_join && failure.status == ReplyStatus::NotMember => {
                    let member = self.position.member.member_id();
                    let joined = member_requests::join(context.client(), self.group.name, member);
                    joined.await.map_err(|error| error_reply(&error, FrameKind::Join))?;
                }
                Err(failure) => return Err(failure),
            }
            if Instant::now() >= if self.is_at_end { end } else { give_up } {
                break self.empty_batch();
            }
        };
        let mut idle =
            context.idle_fetch_connections.lock().unwrap_or_else(PoisonError::into_inner);
        if idle.len() < IDLE_CONNECTIONS_MAX {
            idle.push(self.connection);
        }
        batch.ok_or_else(|| {
            let detail = "the member could not join in time: send the same request again";
            AdapterReply::error(ReplyStatus::Unavailable, detail)
        })
    }

    /// Fetches once. This also shows that the member is alive. Returns no empty batches.
    pub(crate) async fn read(&mut self, end: Instant) -> Result<Vec<AdapterReply>, AdapterReply> {
        let heartbeat = Duration::from_millis((self.group.settings.session_timeout_ms / 3).into());
        let wait = end.saturating_duration_since(Instant::now()).min(heartbeat).min(FETCH_WAIT_MAX);
        let item = FetchItem::new(self.position.member, self.position.epoch)
            .starting_after(self.position.upto, self.last_redrive)
            .with_events_max(self.events_max)
            .with_wait_ms(wait.as_micros().div_ceil(1000) as u32);
        self.is_at_end = false;
        let (header, events) = self.connection.fetch(item).await?;
        if !matches!(header.answer.status(), Some(Status::Done | Status::Gap)) {
            return Err(member_reply(&header.answer));
        }
        if header.epoch() != self.position.epoch {
            // The partitions have changed, or an operator has moved the group.
            let member = self.position.member;
            self.position =
                DeliveryReceipt { member, epoch: header.epoch(), partitions: 0, upto: 0 };
            self.last_redrive = 0;
            return Ok(Vec::new());
        }
        self.position.partitions = header.partitions();
        match header.answer.status() {
            Some(Status::Gap) => Ok(vec![self.skip_gap(&header)]),
            _ => self.accept_events(&header, &events),
        }
    }

    /// The last sequence that the reader has scanned.
    pub(crate) fn scanned_upto(&self) -> u64 {
        self.position.upto
    }

    /// A batch whose receipt also covers the events that the group does not select. `None` if the
    /// partitions of the member are not known yet.
    pub(crate) fn empty_batch(&self) -> Option<AdapterReply> {
        (self.position.partitions != 0).then(|| batch(ReplyStatus::Done, self.position, Vec::new()))
    }

    fn skip_gap(&mut self, header: &DeliveryHeader) -> AdapterReply {
        let [first_stored, ..] = header.answer.numbers();
        let to = first_stored.saturating_sub(1);
        // If the cursor is after the gap, an operator has moved the group back since it was read.
        let cursor = if self.group.cursor < to { self.group.cursor } else { 0 };
        let from = self.position.upto.max(cursor) + 1;
        self.position.upto = to;
        batch(ReplyStatus::Gap, self.position, Vec::new()).with("gap_from", from).with("gap_to", to)
    }

    fn accept_events(
        &mut self,
        header: &DeliveryHeader,
        records: &[EventRecord],
    ) -> Result<Vec<AdapterReply>, AdapterReply> {
        let (mut batches, mut events) = (Vec::new(), Vec::new());
        for record in records {
            let event = event_value(record).ok_or_else(|| {
                let detail = "an event is damaged, or from a newer version: try another node";
                AdapterReply::error(ReplyStatus::Unavailable, detail)
            })?;
            if record.is_redriven() {
                // The engine acknowledges each dead letter separately, so each is a batch.
                let receipt =
                    DeliveryReceipt { partitions: 0, upto: record.sequence(), ..self.position };
                batches.push(batch(ReplyStatus::Done, receipt, vec![event]));
            } else {
                events.push(event);
            }
        }
        let [scanned_upto, last, _] = header.answer.numbers();
        (self.position.upto, self.last_redrive) = (scanned_upto, header.last_redrive());
        self.is_at_end = scanned_upto >= last;
        if !events.is_empty() {
            batches.push(batch(ReplyStatus::Done, self.position, events));
        }
        Ok(batches)
    }
}

impl From<Error> for AdapterReply {
    fn from(error: Error) -> Self {
        error.to_reply()
    }
}

/// The name of an event kind in JSON.
pub(crate) fn event_kind_name(kind: EventKind) -> String {
    snake_case(kind)
}

/// Converts the answer to a request of a member.
pub(super) fn member_reply(answer: &Answer) -> AdapterReply {
    match (answer.status(), answer.refused_field()) {
        (Some(Status::Done), _) => AdapterReply::success(ReplyStatus::Done),
        (Some(Status::NotMember), _) => AdapterReply::refusal(ReplyStatus::NotMember),
        (Some(Status::UnknownGroup), _) => AdapterReply::refusal(ReplyStatus::UnknownGroup),
        (Some(Status::Invalid), Some((field, value, low, high))) => {
            InvalidField { field, value, low, high, at: answer.as_of() }.to_reply()
        }
        _ => unknown_outcome(answer),
    }
}

fn batch(status: ReplyStatus, receipt: DeliveryReceipt, events: Vec<ReplyValue>) -> AdapterReply {
    let reply = AdapterReply::success(status).with("receipt", receipt.to_string());
    reply.with("events", ReplyValue::List(events))
}

/// Converts an event. It has the fields of the relay's JSON, and the state of its delivery.
fn event_value(record: &EventRecord) -> Option<ReplyValue> {
    let event = record.view()?;
    let fields: [(_, Option<ReplyValue>); 17] = [
        ("sequence", Some(event.sequence.into())),
        ("index", Some(event.index.into())),
        ("time", Some(Utc(event.time_ms).to_string().into())),
        ("time_ms", Some(event.time_ms.into())),
        ("kind", Some(event_kind_name(event.kind).into())),
        ("product", Some(event.product.0.into())),
        ("user", event.kind.has_user().then(|| event.user.0.into())),
        ("id", (event.id.0 != 0).then(|| event.id.into())),
        ("quantity", (event.quantity != 0).then(|| event.quantity.into())),
        ("deadline_ms", (event.kind == EventKind::Reserved).then(|| event.detail.into())),
        ("reason", (event.kind == EventKind::Cancelled).then(|| (event.detail as u32).into())),
        ("line_id", (event.kind == EventKind::Joined).then(|| event.detail.into())),
        // The relay has these names for the strings, so one consumer can read both.
        ("product_str", Some(event.product.0.into())),
        ("user_str", event.kind.has_user().then(|| event.user.0.into())),
        ("line_id_str", (event.kind == EventKind::Joined).then(|| event.detail.into())),
        ("attempts", Some(u32::from(record.attempts()).into())),
        ("redriven", Some(record.is_redriven().into())),
    ];
    let present = fields.into_iter().filter_map(|(name, value)| Some((name, value?)));
    Some(ReplyValue::Object(present.collect()))
}
