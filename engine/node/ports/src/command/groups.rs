//! The inputs and the calls of the commands about one consumer group, and those of its members.
//!
//! No node keeps a state for a member. Its number is in each request, and its position is in the
//! cursors of the group. Only [`ack`] moves these cursors.

use std::time::Duration;

use schemars::JsonSchema;
use serde::Deserialize;
use sluice_client::{Client, Group, GroupSettings, Start, member_requests};
use sluice_json::port::FoundGroupJson;
use sluice_protocol::Status;
use sluice_protocol::consumer_request::{AckItem, MemberItem, NakItem};
use sluice_protocol::limits::{RETRY_DELAY_MS_MAX, SESSION_TIMEOUT_MS_MAX, SESSION_TIMEOUT_MS_MIN};
use sluice_protocol::outcome::Outcome;
use sluice_protocol::report::{ReportStatus, refusal, success};
use tokio::time::Instant;

use super::group_reader::{GroupReader, member_reply};
use super::receipt::DeliveryReceipt;
use super::reply::{AdapterReply, AdapterResult, ReplyView};
use super::values::{
    AnyCount, CountValue, EventTypeValue, FlagValue, GroupValue, InputValue, LongValue,
    MemberValue, MillisValue, Or, ReceiptValue,
};
use crate::context::AdapterContext;

/// A consumer group.
#[derive(Clone, Debug, PartialEq, Eq, Deserialize, JsonSchema)]
pub struct GroupInput {
    pub(super) group: GroupValue,
}

/// The settings of a new consumer group.
#[derive(Clone, Debug, PartialEq, Eq, Deserialize, JsonSchema)]
pub struct NewGroupInput {
    pub(super) group: GroupValue,
    /// The group gets the events after this sequence. Default: 0.
    start_after: Option<LongValue>,
    /// The kinds of events for the group. Default: all.
    kinds: Option<Vec<EventTypeValue>>,
    /// The failed deliveries that make a dead letter. 0 = never.
    attempts_max: Option<AnyCount>,
    /// The delay after the first failed delivery.
    retry_delay_ms: Option<MillisValue<1, RETRY_DELAY_MS_MAX>>,
    /// The longest delay after a failed delivery.
    retry_delay_ms_max: Option<MillisValue<1, RETRY_DELAY_MS_MAX>>,
    /// The group removes a member that is silent for this time.
    session_timeout_ms: Option<MillisValue<SESSION_TIMEOUT_MS_MIN, SESSION_TIMEOUT_MS_MAX>>,
}

/// A member of a consumer group.
#[derive(Clone, Debug, PartialEq, Eq, Deserialize, JsonSchema)]
pub struct MemberInput {
    pub(super) group: GroupValue,
    member: MemberValue,
}

/// A member that wants one batch.
#[derive(Clone, Debug, PartialEq, Eq, Deserialize, JsonSchema)]
pub struct PollInput {
    pub(super) group: GroupValue,
    member: MemberValue,
    /// The most events in a batch.
    limit: EventsLimit,
    /// How long to wait if there is no event.
    wait_ms: Or<MillisValue<0, 30_000>, 10_000>,
}

/// A member that wants a stream of batches.
#[derive(Clone, Debug, PartialEq, Eq, Deserialize, JsonSchema)]
pub struct StreamInput {
    pub(super) group: GroupValue,
    member: MemberValue,
    /// The most events in a batch.
    limit: EventsLimit,
    /// The server ends the stream after this time.
    pub(crate) duration_ms: Or<MillisValue<0, 600_000>, 60_000>,
}

type EventsLimit = Or<CountValue<1, 1000>, 100>;

/// The events that a member has processed.
#[derive(Clone, Debug, PartialEq, Eq, Deserialize, JsonSchema)]
pub struct AckInput {
    pub(super) group: GroupValue,
    receipt: ReceiptValue,
    /// Acknowledge only the events up to this sequence.
    upto: Option<LongValue>,
}

/// An event that a member could not process.
#[derive(Clone, Debug, PartialEq, Eq, Deserialize, JsonSchema)]
pub struct NakInput {
    pub(super) group: GroupValue,
    receipt: ReceiptValue,
    /// The sequence of the event.
    sequence: LongValue,
    /// A code of your own for the dead letter.
    cause: Or<AnyCount, 0>,
    /// Whether the event becomes a dead letter at once.
    permanent: Option<FlagValue>,
}

impl StreamInput {
    /// Creates the reader of the stream, and checks that the member has joined.
    pub(crate) async fn open(&self, context: &AdapterContext) -> AdapterResult<GroupReader> {
        let group = find(context.client(), self.group).await?;
        let members = context.client().members(self.group.as_str()).await?;
        let member = self.member.get();
        if members.ok_or(ReportStatus::UnknownGroup)?.iter().all(|known| known.id != member) {
            let detail = "the group has no member with this number: join the group first";
            return Err(AdapterReply::error(ReportStatus::NotMember, detail));
        }
        GroupReader::new(context, group, member, self.limit.get())
    }
}

pub(super) async fn show_group(client: &Client, input: &GroupInput) -> AdapterResult {
    let group = (&find(client, input.group).await?).into();
    Ok(ReplyView::Group(FoundGroupJson { group, settings_set: None }).into())
}

pub(super) async fn create_group(client: &Client, input: &NewGroupInput) -> AdapterResult {
    let defaults = GroupSettings::default();
    let settings = GroupSettings {
        kinds: input.kinds.iter().flatten().fold(0, |bits, kind| bits | kind.get().bit()),
        attempts_max: input.attempts_max.get().unwrap_or(defaults.attempts_max),
        retry_delay_ms: input.retry_delay_ms.get().unwrap_or(defaults.retry_delay_ms),
        retry_delay_ms_max: input.retry_delay_ms_max.get().unwrap_or(defaults.retry_delay_ms_max),
        session_timeout_ms: input.session_timeout_ms.get().unwrap_or(defaults.session_timeout_ms),
        ..defaults
    };
    let start = Start::After(input.start_after.get().unwrap_or(0));
    let mut report = client.create_group(input.group.as_str(), start, &settings).await?.report();
    if !report.is_success {
        return Err(report.into());
    }
    let group = find(client, input.group).await?;
    let differs = group.settings != settings;
    if differs {
        report = report
            .detail("the group exists with other settings: use `sluice group create --update`");
    }
    let found = FoundGroupJson { group: (&group).into(), settings_set: differs.then_some(false) };
    Ok(AdapterReply::with_view(report, ReplyView::Group(found)))
}

pub(super) async fn join_group(client: &Client, input: &MemberInput) -> AdapterResult {
    let group = find(client, input.group).await?;
    Ok(member_reply(&member_requests::join(client, group.name, input.member.get()).await?))
}

pub(super) async fn leave_group(client: &Client, input: &MemberInput) -> AdapterResult {
    let member = MemberItem::new(find(client, input.group).await?.id, input.member.get());
    Ok(member_reply(&member_requests::leave(client, member).await?))
}

pub(super) async fn poll(context: &AdapterContext, input: &PollInput) -> AdapterResult {
    let group = find(context.client(), input.group).await?;
    let end = Instant::now() + Duration::from_millis(input.wait_ms.get().into());
    let reader = GroupReader::new(context, group, input.member.get(), input.limit.get())?;
    reader.poll(context, end).await
}

pub(super) async fn ack(client: &Client, input: &AckInput) -> AdapterResult {
    let receipt = input.receipt.get();
    let upto = input.upto.get().unwrap_or(u64::MAX);
    find_with_receipt(client, input.group, receipt).await?;
    // No dead letter has the sequence 0, so its acknowledgement only renews the session.
    let upto = if receipt.is_for_dead_letter() && upto < receipt.upto { 0 } else { upto };
    let DeliveryReceipt { member, epoch, partitions, .. } = receipt;
    let item = AckItem::new(member, epoch, partitions, upto.min(receipt.upto));
    let answer = member_requests::ack(client, item).await?;
    Ok(match answer.status() {
        // An earlier copy of the request has removed the dead letter.
        Some(Status::UnknownDeadLetter) => success(ReportStatus::Done).into(),
        _ => member_reply(&answer),
    })
}

pub(super) async fn nak(client: &Client, input: &NakInput) -> AdapterResult {
    let receipt = input.receipt.get();
    let sequence = input.sequence.get();
    let group = find_with_receipt(client, input.group, receipt).await?;
    // The event comes from the engine. So a consumer cannot make a dead letter of a forged event.
    let event = match receipt.is_for_dead_letter() {
        true if sequence == receipt.upto => {
            member_requests::dead_letter_event(client, group.id, sequence).await?
        }
        false if sequence <= receipt.upto => {
            // The node may read every event, and the consumer only those of its group.
            let event = member_requests::stream_event(client, sequence).await?;
            event.filter(|(event, _)| group.settings.selects(event))
        }
        _ => None,
    };
    let Some((event, texts)) = event else {
        let detail = "the batch has no event with this sequence, or it was deleted: poll again";
        return Err(refusal(ReportStatus::Invalid).detail(detail).field("sequence").into());
    };
    let item = NakItem::new(receipt.member, receipt.epoch, event, input.cause.get());
    let item = if input.permanent.get() == Some(true) { item.without_retry() } else { item };
    let answer = member_requests::nak(client, item, &texts).await?;
    let [attempts, retry_at_ms, _] = answer.numbers();
    let report = |status| success(status).attempts(u32::try_from(attempts).unwrap_or(u32::MAX));
    let pause = Duration::from_millis(retry_at_ms.saturating_sub(answer.as_of().time_ms));
    Ok(match answer.status() {
        Some(Status::Parked) => report(ReportStatus::Parked).into(),
        Some(Status::Done) => report(ReportStatus::Done).retry_after(pause).into(),
        _ => member_reply(&answer),
    })
}

async fn find(client: &Client, name: GroupValue) -> AdapterResult<Group> {
    Ok(client.group(name.as_str()).await?.ok_or(ReportStatus::UnknownGroup)?)
}

/// The permission applies to the name, and the engine uses the id in the receipt. So both must
/// mean the same group.
async fn find_with_receipt(
    client: &Client,
    name: GroupValue,
    receipt: DeliveryReceipt,
) -> AdapterResult<Group> {
    let group = find(client, name).await?;
    if receipt.member.group_id() != group.id {
        let detail = "the receipt belongs to another group";
        return Err(AdapterReply::error(ReportStatus::NotMember, detail));
    }
    Ok(group)
}
