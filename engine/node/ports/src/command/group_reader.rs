//! Reads the events of one member for one poll or one event stream, and converts them to batches.
//!
//! A reader always starts at the cursors of the group, and never acknowledges. So a consumer that
//! crashes or connects to another node gets each event again that it has not acknowledged.

use std::time::Duration;

use sluice_client::member_requests::{self, FetchConnection, NamedRecord};
use sluice_client::{Group, InvalidField, Texts};
use sluice_json::port::{BatchJson, DeliveredEventJson};
use sluice_protocol::consumer_request::{FetchItem, MemberItem};
use sluice_protocol::consumer_response::DeliveryHeader;
use sluice_protocol::event::EventRecord;
use sluice_protocol::operation::Operation;
use sluice_protocol::report::{ReportStatus, success};
use sluice_protocol::{Answer, Status};
use tokio::sync::OwnedSemaphorePermit;
use tokio::time::Instant;

use super::receipt::DeliveryReceipt;
use super::reply::{AdapterReply, ReplyView};
use crate::context::AdapterContext;

/// The longest wait of one fetch. A reader cannot distinguish this wait from a leader that hangs.
const FETCH_WAIT_MAX: Duration = Duration::from_secs(1);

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
    pub(super) fn new(
        context: &AdapterContext,
        group: Group,
        member: u64,
        events_max: u32,
    ) -> Result<Self, AdapterReply> {
        let permit = context.group_reader_permit(group.id).ok_or_else(|| {
            let detail = "this node serves too many polls and streams of this group: close some";
            AdapterReply::error(ReportStatus::Unavailable, detail)
        })?;
        let member = MemberItem::new(group.id, member);
        Ok(Self {
            group,
            events_max,
            position: DeliveryReceipt { member, epoch: group.epoch, partitions: 0, upto: 0 },
            last_redrive: 0,
            is_at_end: false,
            connection: context.take_fetch_connection(),
            _permit: permit,
        })
    }

    /// Returns the first batch with events. At the time `end`, or when the port closes or the
    /// client sends nothing more, returns an empty batch.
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
            let has_partitions = self.position.partitions != 0;
            let read = tokio::select! {
                read = self.read(if may_join { Instant::now() } else { end }) => read,
                () = context.await_end_of_wait(), if has_partitions => break self.empty_batch(),
            };
            match read {
                Ok(batches) if !batches.is_empty() => break batches.into_iter().next(),
                Ok(_) => {}
                Err(failure) if may_join && failure.report.status == ReportStatus::NotMember => {
                    let member = self.position.member.member_id();
                    let joined = member_requests::join(context.client(), self.group.name, member);
                    let explain = |error| AdapterReply::from(error).explain_full(Operation::Join);
                    joined.await.map_err(explain)?;
                }
                Err(failure) => return Err(failure),
            }
            if Instant::now() >= if self.is_at_end { end } else { give_up } {
                break self.empty_batch();
            }
        };
        context.keep_fetch_connection(self.connection);
        batch.ok_or_else(|| {
            let detail = "the member could not join in time: send the same request again";
            AdapterReply::error(ReportStatus::Unavailable, detail)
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
        (self.position.partitions != 0).then(|| batch(self.position, Vec::new()))
    }

    fn skip_gap(&mut self, header: &DeliveryHeader) -> AdapterReply {
        let [first_stored, ..] = header.answer.numbers();
        let to = first_stored.saturating_sub(1);
        // If the cursor is after the gap, an operator has moved the group back since it was read.
        let cursor = if self.group.cursor < to { self.group.cursor } else { 0 };
        let from = self.position.upto.max(cursor) + 1;
        self.position.upto = to;
        let receipt = self.position.to_string();
        let gap = BatchJson {
            receipt,
            events: Vec::new(),
            gap_from: Some(from),
            gap_to: Some(to),
            gap_of_restore: header.answer.is_gap_of_restore().then_some(true),
        };
        AdapterReply::with_view(success(ReportStatus::Gap), ReplyView::Batch(gap))
    }

    fn accept_events(
        &mut self,
        header: &DeliveryHeader,
        records: &[NamedRecord],
    ) -> Result<Vec<AdapterReply>, AdapterReply> {
        let mut batches = Vec::new();
        let mut events = Vec::new();
        for (record, texts) in records {
            let event = to_json(record, texts)?;
            if record.is_redriven() {
                // The engine acknowledges each dead letter separately, so each is a batch.
                let receipt =
                    DeliveryReceipt { partitions: 0, upto: record.sequence(), ..self.position };
                batches.push(batch(receipt, vec![event]));
            } else {
                events.push(event);
            }
        }
        let [scanned_upto, last, _] = header.answer.numbers();
        self.position.upto = scanned_upto;
        self.last_redrive = header.last_redrive();
        self.is_at_end = scanned_upto >= last;
        if !events.is_empty() {
            batches.push(batch(self.position, events));
        }
        Ok(batches)
    }
}

/// Converts the answer to a request of a member.
pub(super) fn member_reply(answer: &Answer) -> AdapterReply {
    match (answer.status(), InvalidField::from_answer(answer)) {
        (Some(Status::Done), _) => success(ReportStatus::Done).into(),
        (Some(Status::NotMember), _) => ReportStatus::NotMember.into(),
        (Some(Status::UnknownGroup), _) => ReportStatus::UnknownGroup.into(),
        (_, Some(invalid)) => invalid.report().into(),
        _ => AdapterReply::error(
            ReportStatus::OutcomeUnknown,
            "the leader has sent an answer that this node does not know: ask another node",
        ),
    }
}

fn batch(receipt: DeliveryReceipt, events: Vec<DeliveredEventJson>) -> AdapterReply {
    let receipt = receipt.to_string();
    ReplyView::Batch(BatchJson { receipt, events, ..BatchJson::default() }).into()
}

pub(super) fn to_json(
    record: &EventRecord,
    texts: &Texts,
) -> Result<DeliveredEventJson, AdapterReply> {
    let event = record.event().ok_or_else(|| {
        let detail = "an event is damaged, or from a newer version: try another node";
        AdapterReply::error(ReportStatus::Unavailable, detail)
    })?;
    let attempts = record.attempts().into();
    let redriven = record.is_redriven();
    Ok(DeliveredEventJson {
        event: sluice_json::event::EventJson::new(&event, texts),
        attempts,
        redriven,
    })
}
