//! Selects the events for a member of a consumer group.
//!
//! The request contains the position of the member's scan: the last sequence that the server has
//! examined for this member. The server scans the events after this position. It selects an event
//! if it is in a partition of the member and the group needs it. The reply also contains the new
//! position of the scan. So the server does not have to remember what it has delivered. If a
//! delivery is lost, the member fetches it again.
//!
//! Deliberately not here: waiting for new events, and reading files.

use std::sync::Arc;

use sluice_protocol::consumer_request::{FetchItem, MemberItem};
use sluice_protocol::consumer_response::DeliveryHeader;
use sluice_protocol::event::{EventRecord, partition_of};
use sluice_protocol::limits::{EVENTS_MAX, FETCH_WAIT_MS_MAX, REPLY_BODY_MAX};
use sluice_protocol::response::LedgerPosition;
use sluice_protocol::text::{TextFields, TextList};
use sluice_protocol::{Answer, RefusedField, Status};

use super::{EventBlock, EventStream, StreamRange};
use crate::fault::mutant;
use crate::ledger::groups::ConsumerGroup;

/// Maximum number of events that one call scans. Without this limit, a member that gets few of the
/// events could block a net thread for a long time.
const SCAN_MAX: u64 = 16 * 1024;

/// A fetch request, and the progress of its scan.
#[derive(Clone, Copy, Debug)]
pub(crate) struct EventFetch {
    item: FetchItem,
    /// The scan continues after this sequence.
    scanned_upto: u64,
}

/// The events of a reply, and their texts.
#[derive(Debug, Default)]
pub(crate) struct SelectedEvents {
    pub(crate) records: Vec<EventRecord>,
    pub(crate) texts: TextList,
}

impl SelectedEvents {
    #[inline]
    pub(super) fn push(&mut self, event: EventRecord, texts: TextFields<'_>) {
        self.texts.set(self.records.len(), texts);
        self.records.push(event);
    }

    #[inline]
    pub(super) fn is_full(&self, events_max: usize) -> bool {
        self.records.len() >= events_max || self.texts.byte_len() >= REPLY_BODY_MAX
    }
}

/// The result of one attempt to complete a fetch.
#[derive(Debug)]
pub(crate) enum FetchProgress {
    /// The reply.
    Ready(DeliveryHeader, SelectedEvents),
    /// All events are scanned, and none is for this member.
    NoEvents,
    /// The events from this sequence on must be read from files.
    NeedsFiles(u64),
}

/// The member for which events are selected.
#[derive(Clone, Copy)]
struct FetchingMember<'a> {
    /// `None` for a reader without a group, which gets all events.
    group: Option<&'a ConsumerGroup>,
    /// One bit for each partition that the member owns.
    partitions: u64,
    epoch: u64,
    /// The sequences that restores have skipped.
    skipped: &'a [(u64, u64)],
}

impl EventFetch {
    pub(crate) fn new(item: &FetchItem) -> Self {
        Self { item: *item, scanned_upto: item.scanned_upto() }
    }

    /// The ids of the group and of the member.
    pub(crate) fn member(&self) -> (u32, u64) {
        (self.item.member.group_id(), self.item.member.member_id())
    }

    /// How long the fetch may wait for new events, in milliseconds.
    pub(crate) fn wait_ms(&self) -> u32 {
        self.item.wait_ms()
    }

    /// Whether there are events that are not scanned yet.
    pub(crate) fn has_unscanned(&self, last: u64) -> bool {
        self.scanned_upto < last
    }

    /// Returns an error answer if a field of the request is invalid.
    pub(crate) fn invalid_field_answer(&self, at: LedgerPosition) -> Option<Answer> {
        let events_max = u64::from(self.item.events_max());
        let wait_ms = u64::from(self.item.wait_ms());
        if !(1..=EVENTS_MAX as u64).contains(&events_max) {
            return Some(Answer::invalid(
                at,
                RefusedField::EventsMax,
                events_max,
                1,
                EVENTS_MAX as u64,
            ));
        }
        let wait_ms_max = u64::from(FETCH_WAIT_MS_MAX);
        if wait_ms > wait_ms_max {
            return Some(Answer::invalid(at, RefusedField::WaitMs, wait_ms, 0, wait_ms_max));
        }
        None
    }

    /// Searches for events, in memory and in `file_blocks`, which were read from files.
    pub(crate) fn try_complete(
        &mut self,
        stream: &EventStream,
        file_blocks: &[Arc<EventBlock>],
        at: LedgerPosition,
    ) -> FetchProgress {
        let groups = stream.groups();
        let (group_id, member) = self.member();
        let group = match group_id {
            0 => None,
            group_id => match groups.get(group_id) {
                Some(group) => Some(&**group),
                None => return refused_delivery(Answer::status_only(at, Status::UnknownGroup)),
            },
        };
        if let Some(group) = group.filter(|group| !group.has_member(member)) {
            return refused_delivery(Answer::not_member(at, group.epoch(), 0));
        }
        let reader = FetchingMember {
            group,
            partitions: group.map_or(u64::MAX, |group| group.partitions_of(member)),
            epoch: group.map_or(0, ConsumerGroup::epoch),
            skipped: groups.skipped(),
        };
        if reader.epoch != self.item.epoch() {
            // The request has another epoch than the group, so the member does not know its current
            // partitions. The reply contains the epoch and the partitions, but no events.
            return FetchProgress::Ready(
                self.empty_delivery(stream, at),
                SelectedEvents::default(),
            );
        }
        let mut events = SelectedEvents::default();
        let redriven = self.collect_redriven(reader, &mut events);
        self.scanned_upto = self.scanned_upto.max(reader.acked_upto());
        let scan_end = self.scan(stream, file_blocks, reader, &mut events);
        let range = stream.recent.range();
        let header =
            |answer| DeliveryHeader::new(answer, reader.epoch, reader.partitions, redriven);
        match scan_end {
            // Return the events that were found. The next fetch handles the rest.
            _ if !events.records.is_empty() => {}
            Ok(ScanEnd::LimitReached) => {}
            Ok(ScanEnd::EndOfStream) => return FetchProgress::NoEvents,
            Ok(ScanEnd::NeedsFiles(from)) => return FetchProgress::NeedsFiles(from),
            Err(EventsExpired { first_retained }) => {
                let answer = match groups.events_between(self.scanned_upto, first_retained - 1) {
                    0 => Answer::gap_of_restore(at, first_retained),
                    _ => Answer::gap(at, first_retained),
                };
                return FetchProgress::Ready(header(answer), SelectedEvents::default());
            }
        }
        let answer = Answer::delivery(at, self.scanned_upto, range.last, range.first);
        FetchProgress::Ready(header(answer), events)
    }

    /// Whether the request accepts only events that are stored on this node. Another node sends
    /// such a request to fill a gap in its own event files.
    pub(crate) fn requires_local_events(&self) -> bool {
        self.member() == (0, FetchItem::LOCAL_ONLY)
    }

    /// The reply if this node does not have the next event. `next` is the first later sequence that
    /// this node may have.
    pub(crate) fn missing_event_delivery(
        &self,
        stream: &EventStream,
        at: LedgerPosition,
        next: u64,
    ) -> DeliveryHeader {
        self.delivery_header(
            stream,
            Answer::delivery(at, self.scanned_upto, stream.recent.last(), next),
        )
    }

    /// The reply if no event has arrived in time.
    pub(crate) fn empty_delivery(
        &self,
        stream: &EventStream,
        at: LedgerPosition,
    ) -> DeliveryHeader {
        let StreamRange { first, last } = stream.recent.range();
        self.delivery_header(stream, Answer::delivery(at, self.scanned_upto, last, first))
    }

    /// The header of a reply without events.
    pub(crate) fn delivery_header(&self, stream: &EventStream, answer: Answer) -> DeliveryHeader {
        let (group_id, member) = self.member();
        let groups = stream.groups();
        let group = groups.get(group_id);
        let partitions = group.map_or(u64::MAX, |group| group.partitions_of(member));
        DeliveryHeader::new(
            answer,
            group.map_or(0, |group| group.epoch()),
            partitions,
            self.item.last_redrive(),
        )
    }

    /// Adds the redriven dead letters that this member has not received yet. A group numbers its
    /// redrives, and the request contains the last number that the member has received. Returns the
    /// new last number.
    fn collect_redriven(&self, reader: FetchingMember<'_>, events: &mut SelectedEvents) -> u64 {
        let Some(group) = reader.group else { return 0 };
        let mut last_redrive = self.item.last_redrive();
        for dead_letter in group
            .redriven_after(last_redrive, reader.partitions)
            .take(self.item.events_max() as usize)
        {
            let event = dead_letter.event.with_delivery_state(dead_letter.attempts, true);
            events.push(event, dead_letter.texts.fields());
            last_redrive = dead_letter.redrive;
        }
        last_redrive
    }

    /// Scans events until there are enough for a reply.
    fn scan(
        &mut self,
        stream: &EventStream,
        file_blocks: &[Arc<EventBlock>],
        reader: FetchingMember<'_>,
        events: &mut SelectedEvents,
    ) -> Result<ScanEnd, EventsExpired> {
        let events_max = self.item.events_max() as usize;
        let scan_start = self.scanned_upto;
        loop {
            let StreamRange { first, last } = stream.recent.range();
            if self.scanned_upto >= last || reader.partitions == 0 {
                self.scanned_upto = self.scanned_upto.max(last);
                return Ok(ScanEnd::EndOfStream);
            }
            let next = self.scanned_upto + 1;
            if next < first {
                return Err(EventsExpired { first_retained: first });
            }
            if let Some((_, to)) =
                reader.skipped.iter().find(|(from, to)| (*from..=*to).contains(&next))
            {
                return Err(EventsExpired { first_retained: to + 1 });
            }
            let contains_next =
                |block: &&Arc<EventBlock>| block.first() <= next && next <= block.last();
            let blocks = match stream.recent.blocks_from(next, SCAN_MAX) {
                Some(blocks) => blocks,
                None => match file_blocks.iter().find(contains_next) {
                    Some(block) => vec![Arc::clone(block)],
                    None => return Ok(ScanEnd::NeedsFiles(next)),
                },
            };
            for block in &blocks {
                for event in block.events_from(next) {
                    if events.is_full(events_max) || self.scanned_upto - scan_start >= SCAN_MAX {
                        return Ok(ScanEnd::LimitReached);
                    }
                    self.scanned_upto = event.sequence();
                    if let Some(delivered) = reader.to_delivery(event) {
                        events.push(delivered, block.texts_of(event));
                    }
                }
            }
        }
    }
}

/// Selects up to `count` events after a sequence that a pool needs. Also returns the last scanned
/// sequence.
pub(super) fn scan_for_pool(
    stream: &EventStream,
    file_blocks: &[Arc<EventBlock>],
    pool: &ConsumerGroup,
    after: u64,
    count: usize,
) -> (SelectedEvents, u64, Result<ScanEnd, EventsExpired>) {
    let item = FetchItem::new(MemberItem::new(pool.id(), 0), 0).with_events_max(count as u32);
    let mut fetch = EventFetch { item, scanned_upto: after };
    let groups = stream.groups();
    let mut events = SelectedEvents::default();
    let skipped = groups.skipped();
    let reader = FetchingMember { group: Some(pool), partitions: u64::MAX, epoch: 0, skipped };
    let end = fetch.scan(stream, file_blocks, reader, &mut events);
    (events, fetch.scanned_upto, end)
}

/// Why a scan of the stream has ended.
pub(super) enum ScanEnd {
    /// The reply is full, or the maximum number of events is scanned.
    LimitReached,
    /// All events are scanned.
    EndOfStream,
    /// The events from this sequence on must be read from files.
    NeedsFiles(u64),
}

/// Retention has deleted the next events, or a restore has lost them. `first_retained` is the next
/// sequence that can exist.
pub(super) struct EventsExpired {
    pub(super) first_retained: u64,
}

fn refused_delivery(answer: Answer) -> FetchProgress {
    // The first number of `NotMember` is the epoch of the group. For `UnknownGroup` it is 0.
    let [epoch, ..] = answer.numbers();
    FetchProgress::Ready(DeliveryHeader::new(answer, epoch, 0, 0), SelectedEvents::default())
}

impl FetchingMember<'_> {
    /// All events up to this sequence are acknowledged in all partitions of the member.
    fn acked_upto(self) -> u64 {
        let Some(group) = self.group else { return 0 };
        mutant!(FirstEventSkipped => return group.min_cursor_of(self.partitions).unwrap_or(0) + 1);
        group.min_cursor_of(self.partitions).unwrap_or(0)
    }

    /// Returns the event as it is delivered to this member, or `None` if the member does not get
    /// it.
    #[inline]
    fn to_delivery(self, event: &EventRecord) -> Option<EventRecord> {
        let Some(group) = self.group else { return Some(*event) };
        let partition = partition_of(event.product());
        if self.partitions & 1 << partition == 0 || !group.needs_event(event) {
            return None;
        }
        let failing =
            group.failing(partition).filter(|failing| failing.sequence == event.sequence());
        Some(event.with_delivery_state(failing.map_or(0, |failing| failing.attempts), false))
    }
}
