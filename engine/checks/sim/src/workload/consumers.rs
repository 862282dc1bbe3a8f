//! Simulated consumers. Each group has an administrator, and members that join, fetch, process,
//! acknowledge, fail, pause, crash and leave.
//!
//! The members of a group record each processed event in one durable table, like an order system.
//! This record is the *effect* of the event. The members write an effect and the cursor in one
//! step, and a member with an old epoch cannot write. So an event that is delivered twice has its
//! effect only once.
//!
//! Deliberately not here: which request a consumer sends next (`consumer_requests`), how members
//! process events (`deliveries`), and other clients.

use std::collections::{BTreeMap, BTreeSet, VecDeque};

use sluice_checker::checkers::groups::EffectTable;
use sluice_model::group_operation::GroupOperation;
use sluice_model::history::{CallId, RecordedDelivery, RecordedReply, RecordedRequest};
use sluice_protocol::consumer_request::FetchItem;
use sluice_protocol::event::EventKind;
use sluice_protocol::group::{GroupName, GroupSettings};
use sluice_protocol::{Answer, ProductId, Status};

use super::outgoing_frame::{FrameRequest, OutgoingFrame};
use crate::coverage::Coverage;
use crate::plan::{RunMode, RunPlan};
use crate::random::SimRng;

pub(super) const US_PER_MS: u64 = 1000;

/// The correlation numbers of consumers are greater than this one.
pub(crate) const CORRELATION_FIRST: u64 = 1 << 62;

/// The client number of the first consumer.
const CLIENT_FIRST: usize = 100;

/// The next action of a consumer.
pub(crate) enum ConsumerAction {
    /// Do nothing for this time, in microseconds.
    Sleep(u64),
    /// Continue to wait for a reply.
    AwaitReply,
    /// Send a frame.
    Send(Box<OutgoingFrame>),
}

/// The durable effects of a group. The epoch of the writer is stored with each cursor, so a member
/// with an older epoch cannot write.
#[derive(Debug, Default)]
pub(super) struct EffectStore {
    pub(super) table: EffectTable,
    /// For each partition: the last event that was processed or skipped, and the epoch of the
    /// member that wrote it.
    pub(super) partitions: BTreeMap<u32, (u64, u64)>,
    /// Sequences of dead letters that were processed after a redrive.
    pub(super) redriven: BTreeSet<u64>,
}

/// A group with a fixed name. If it is removed and created again, it gets a new id.
#[derive(Debug)]
pub(super) struct SimGroup {
    pub(super) name: GroupName,
    pub(super) settings: GroupSettings,
    /// The sequence after which a new group starts. With `u64::MAX`, the group receives only events
    /// after its creation.
    pub(super) start_after: u64,
    /// The current id of the group, if the administrator knows it.
    pub(super) id: Option<u32>,
    /// The effects of the group, for each id that the group has had.
    pub(super) stores: BTreeMap<u32, EffectStore>,
    /// Sequences of dead letters that were reported to members.
    pub(super) dead_letters: Vec<u64>,
    /// The last sequence that any member has seen.
    pub(super) last: u64,
}

/// What a member knows about its membership.
#[derive(Clone, Debug)]
pub(super) struct SimMembership {
    pub(super) group: u32,
    pub(super) epoch: u64,
    /// The partitions of the member, as a bit mask.
    pub(super) partitions: u64,
    /// The sequence up to which the member has scanned the stream.
    pub(super) scanned_upto: u64,
    /// The number of the last redrive that the member has received.
    pub(super) last_redrive: u64,
    /// The sequence up to which all partitions are acknowledged, except the waiting ones.
    pub(super) acked: u64,
    /// Partitions that wait until an event is delivered again, and the sequence of this event.
    pub(super) waiting_partitions: BTreeMap<u32, u64>,
}

/// A simulated consumer: a member of a group, or the administrator of the group.
#[derive(Debug)]
pub(super) struct SimConsumer {
    pub(super) group: usize,
    /// The member id. 0 for the administrator of the group.
    pub(super) member_id: u64,
    /// The node to which the consumer sends its requests.
    pub(super) node: u64,
    pub(super) membership: Option<SimMembership>,
    /// Acknowledgements and failure reports that the member must send.
    pub(super) outbox: VecDeque<GroupOperation>,
    pub(super) pending_frame: Option<u64>,
    /// After a failed delivery: the number of fetches until the member starts again from its
    /// cursor.
    pub(super) fetches_until_retry: u32,
    /// Events that the member has received just before a pause. It processes them afterwards, when
    /// another member may own their partitions.
    paused_delivery: Option<Box<RecordedDelivery>>,
}

/// A frame that was sent.
#[derive(Debug)]
struct ConsumerFrame {
    /// The index of the consumer.
    consumer: usize,
    operations: Vec<GroupOperation>,
    calls: Vec<CallId>,
}

/// All consumers of a run. The world owns it, sends the frames that it returns, and passes the
/// replies to it.
#[derive(Debug)]
pub(crate) struct SimConsumers {
    pub(super) random: SimRng,
    pub(super) groups: Vec<SimGroup>,
    pub(super) consumers: Vec<SimConsumer>,
    frames: BTreeMap<u64, ConsumerFrame>,
    correlation: u64,
    /// Whether all faults have ended.
    pub(super) is_healed: bool,
    /// The correlation number of the first frame after the end of all faults. This frame and all
    /// later ones must be answered.
    healed_from: u64,
}

/// Chooses the settings of a group at random. Half of the time, the second group needs only the
/// events of one or two products.
fn random_settings(plan: &RunPlan, group: u64, random: &mut SimRng) -> GroupSettings {
    let retry_ms = random.log_uniform(50, 2000) as u32;
    let selects_products = group == 1 && random.chance(1, 2);
    let mut products = GroupSettings::default().products;
    if selects_products {
        products[0] = ProductId(1);
        products[1] = ProductId(random.between(1, plan.products));
    }
    GroupSettings {
        kinds: if random.chance(1, 3) {
            EventKind::Confirmed.bit() | EventKind::Reserved.bit()
        } else {
            0
        },
        products,
        attempts_max: random.below(4) as u32,
        retry_delay_ms: retry_ms,
        retry_delay_ms_max: retry_ms * random.between(1, 4) as u32,
        session_timeout_ms: random.between(500, 6000) as u32,
        dead_letter_cancel_reason: random.chance(1, 2).then_some(77),
        backlog_max: if random.chance(1, 3) { random.between(5, 120) } else { 0 },
        admission_lag_max: match plan.line_users {
            0 if random.chance(1, 4) => random.between(30, 300),
            // A low limit often pauses the line.
            1.. if random.chance(1, 3) => random.between(8, 60),
            _ => 0,
        },
    }
}

impl SimConsumers {
    /// Creates the consumers of a run. There are none in small runs, and in runs that fill the
    /// tables of the ledger.
    pub(crate) fn new(plan: &RunPlan) -> Self {
        let mut random = plan.random("consumers", 0);
        let has_no_groups = plan.mode == RunMode::Small || plan.fills_up;
        let group_count = if has_no_groups { 0 } else { random.between(1, 3) };
        let mut this = Self {
            groups: Vec::new(),
            consumers: Vec::new(),
            frames: BTreeMap::new(),
            correlation: CORRELATION_FIRST,
            is_healed: false,
            healed_from: u64::MAX,
            random: plan.random("consumers", 1),
        };
        for group in 0..group_count {
            let name = GroupName::new(["orders", "mails", "counts"][group as usize])
                .expect("the name must be valid");
            let start_after = if random.chance(1, 3) { u64::MAX } else { 0 };
            let settings = random_settings(plan, group, &mut random);
            this.groups.push(SimGroup {
                name,
                settings,
                start_after,
                id: None,
                stores: BTreeMap::new(),
                dead_letters: Vec::new(),
                last: 0,
            });
            for member in 0..=random.between(1, 3) {
                let member_id = if member == 0 { 0 } else { random.next_u64() | 1 };
                this.consumers.push(SimConsumer {
                    group: group as usize,
                    member_id,
                    node: 1,
                    membership: None,
                    outbox: VecDeque::new(),
                    pending_frame: None,
                    fetches_until_retry: 0,
                    paused_delivery: None,
                });
            }
        }
        this
    }

    /// Returns the number of consumers, including the administrators.
    pub(crate) fn len(&self) -> usize {
        self.consumers.len()
    }

    /// Returns the effects of the members, for each group id.
    pub(crate) fn tables(&self) -> impl Iterator<Item = (u32, &EffectTable)> {
        self.groups
            .iter()
            .flat_map(|group| group.stores.iter().map(|(id, store)| (*id, &store.table)))
    }

    /// Returns whether a consumer currently uses this member id.
    pub(crate) fn is_member(&self, member_id: u64) -> bool {
        self.consumers.iter().any(|consumer| consumer.member_id == member_id)
    }

    /// Returns whether a group must still be created, or a request that changes something is
    /// unanswered.
    pub(crate) fn is_busy(&self) -> bool {
        let has_changes = |frame: &ConsumerFrame| !frame.operations.is_empty();
        let mut frames = self.frames.range(self.healed_from..).map(|(_, frame)| frame);
        self.groups.iter().any(|group| group.id.is_none()) || frames.any(has_changes)
    }

    /// Reports that all faults have ended. From now on, the consumers also stop simulating failures
    /// of their own.
    pub(crate) fn heal(&mut self) {
        self.is_healed = true;
        self.healed_from = self.correlation + 1;
        // Each administrator creates its group again if the group no longer exists.
        self.groups.iter_mut().for_each(|group| group.id = None);
    }

    /// Returns the next action of a consumer.
    pub(crate) fn next_action(
        &mut self,
        index: usize,
        nodes: &[u64],
        running: &[u64],
        coverage: &mut Coverage,
    ) -> ConsumerAction {
        if self.consumers[index].pending_frame.is_some() {
            return ConsumerAction::AwaitReply;
        }
        if let Some(delivery) = self.consumers[index].paused_delivery.take() {
            return ConsumerAction::Sleep(self.handle_delivery(index, &delivery, nodes, coverage));
        }
        if !running.contains(&self.consumers[index].node) {
            self.consumers[index].node = *self.random.pick(nodes);
            return ConsumerAction::Sleep(self.random.log_uniform(10, 300) * US_PER_MS);
        }
        let request = match self.consumers[index].member_id {
            0 => self.administer_group(index),
            _ => self.act_as_member(index, coverage),
        };
        match request {
            Err(delay_us) => ConsumerAction::Sleep(delay_us),
            Ok((operations, fetch)) => {
                ConsumerAction::Send(Box::new(self.create_frame(index, operations, fetch)))
            }
        }
    }

    fn create_frame(
        &mut self,
        index: usize,
        operations: Vec<GroupOperation>,
        fetch: Option<FetchItem>,
    ) -> OutgoingFrame {
        self.correlation += 1;
        let correlation = self.correlation;
        self.consumers[index].pending_frame = Some(correlation);
        let requests =
            operations.iter().map(|operation| RecordedRequest::Group(*operation)).collect();
        self.frames
            .insert(correlation, ConsumerFrame { consumer: index, operations, calls: Vec::new() });
        let budget_ms = self.random.log_uniform(200, 2500) as u32;
        let wait_ms = fetch.map_or(0, |item| item.wait_ms());
        let timeout_us = u64::from(budget_ms + wait_ms + 500) * US_PER_MS;
        // Like a member of version 1, a consumer sends no texts back.
        let (client, texts) = (CLIENT_FIRST + index, Default::default());
        let request = FrameRequest { client, correlation, requests, texts, budget_ms, fetch };
        OutgoingFrame { node: self.consumers[index].node, request, timeout_us }
    }

    /// Stores the ids by which the checkers identify the requests of a frame.
    pub(crate) fn set_calls(&mut self, correlation: u64, calls: Vec<CallId>) {
        if let Some(frame) = self.frames.get_mut(&correlation) {
            frame.calls = calls;
        }
    }

    /// Returns the calls of a frame.
    pub(crate) fn calls(&self, correlation: u64) -> Vec<CallId> {
        self.frames.get(&correlation).map_or_else(Vec::new, |frame| frame.calls.clone())
    }

    /// Stops waiting for a frame. The reply may still arrive. Returns the consumer, and the delay
    /// until its next action in microseconds.
    pub(crate) fn handle_timeout(
        &mut self,
        correlation: u64,
        nodes: &[u64],
    ) -> Option<(usize, u64)> {
        let frame = self.frames.get(&correlation)?;
        let (index, operations) = (frame.consumer, frame.operations.clone());
        if operations.is_empty() {
            self.frames.remove(&correlation);
        }
        let consumer = &mut self.consumers[index];
        consumer.pending_frame.take_if(|current| *current == correlation)?;
        consumer.node = *self.random.pick(nodes);
        self.requeue(index, operations);
        Some((index, self.random.log_uniform(5, 500) * US_PER_MS))
    }

    /// Queues unanswered acknowledgements and failure reports, to send them again.
    fn requeue(&mut self, index: usize, operations: Vec<GroupOperation>) {
        let is_repeated = |operation: &GroupOperation| {
            matches!(operation, GroupOperation::Ack(_) | GroupOperation::Nak(_))
        };
        for operation in operations.into_iter().rev().filter(is_repeated) {
            self.consumers[index].outbox.push_front(operation);
        }
    }

    /// Processes the replies to a frame. Returns the consumer, and the delay until its next
    /// action in microseconds.
    pub(crate) fn handle_replies(
        &mut self,
        correlation: u64,
        replies: &[RecordedReply],
        nodes: &[u64],
        coverage: &mut Coverage,
    ) -> Option<(usize, u64)> {
        let ConsumerFrame { consumer: index, operations, .. } = self.frames.remove(&correlation)?;
        self.consumers[index].pending_frame.take_if(|current| *current == correlation)?;
        if let Some(RecordedReply::Delivery(delivery)) = replies.first() {
            if !self.is_healed && !delivery.events.is_empty() && self.random.chance(1, 50) {
                self.consumers[index].paused_delivery = Some(delivery.clone());
                let timeout_ms =
                    self.groups[self.consumers[index].group].settings.session_timeout_ms;
                return Some((index, (u64::from(timeout_ms) + 2000) * US_PER_MS));
            }
            let delay_us = self.handle_delivery(index, delivery, nodes, coverage);
            return Some((index, delay_us));
        }
        let mut delay_us = self.random.log_uniform(1, 40) * US_PER_MS;
        for (operation, reply) in operations.into_iter().zip(replies) {
            let Some(answer) = reply.answer() else { continue };
            match answer.status() {
                Some(Status::Busy | Status::NotLeader | Status::OutcomeUnknown | Status::Full) => {
                    delay_us = self.handle_rejection(index, &answer, nodes);
                    self.requeue(index, vec![operation]);
                }
                status => {
                    if status == Some(Status::UnknownGroup) {
                        delay_us = self.random.log_uniform(100, 1000) * US_PER_MS;
                    }
                    self.handle_answer(index, &operation, &answer);
                }
            }
        }
        Some((index, delay_us))
    }

    /// Chooses the next node after an answer that says that nothing was done or the outcome is
    /// unknown. Returns the delay until the next action in microseconds.
    pub(super) fn handle_rejection(&mut self, index: usize, answer: &Answer, nodes: &[u64]) -> u64 {
        let leader = if answer.status() == Some(Status::NotLeader) { answer.leader() } else { 0 };
        if nodes.contains(&leader) {
            self.consumers[index].node = leader;
            return US_PER_MS;
        }
        if self.random.chance(1, 2) {
            self.consumers[index].node = *self.random.pick(nodes);
        }
        self.random.log_uniform(20, 400) * US_PER_MS
    }

    /// Updates the consumer with the answer to one request.
    fn handle_answer(&mut self, index: usize, operation: &GroupOperation, answer: &Answer) {
        let consumer = &mut self.consumers[index];
        let group = &mut self.groups[consumer.group];
        let [a, b, c] = answer.numbers();
        match (operation, answer.status()) {
            (GroupOperation::Put(..), Some(Status::Done)) => {
                group.id = Some(a as u32);
                group.stores.entry(a as u32).or_default();
            }
            (GroupOperation::Remove(_), _) => (group.id, group.dead_letters) = (None, Vec::new()),
            (GroupOperation::Join(..), Some(Status::Done)) => {
                let (group, epoch, partitions) = (a as u32, b, c);
                consumer.outbox.clear();
                consumer.membership = Some(SimMembership {
                    group,
                    epoch,
                    partitions,
                    scanned_upto: 0,
                    last_redrive: 0,
                    acked: 0,
                    waiting_partitions: BTreeMap::new(),
                });
            }
            (GroupOperation::Nak(item), Some(Status::Parked)) => {
                group.dead_letters.push(item.event.sequence());
                consumer.fetches_until_retry = 0;
            }
            (_, Some(Status::UnknownGroup)) if consumer.member_id == 0 => group.id = None,
            (_, Some(Status::NotMember | Status::UnknownGroup)) => {
                consumer.outbox.clear();
                consumer.membership = None;
            }
            _ => {}
        }
    }
}
