//! The commands about one consumer group, and those of its members.
//!
//! No node keeps a state for a member. Its number is in each request, and its position is in the
//! cursors of the group. Only [`GroupAction::Ack`] moves these cursors.

use std::time::Duration;

use sluice_access::role::Permission;
use sluice_client::{
    Client, Error, Group, GroupName, GroupOutcome, GroupSettings, Start, member_requests,
};
use sluice_protocol::consumer_request::{AckItem, MemberItem, NakItem};
use sluice_protocol::event::EventRecord;
use sluice_protocol::{Answer, Status};
use tokio::time::Instant;

use super::group_reader::{GroupReader, member_reply};
use super::outcomes::{ToReply, unknown_outcome};
use super::{AdapterReply, DeliveryReceipt, ReplyStatus};
use crate::context::AdapterContext;

/// What a command does with a consumer group.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum GroupAction {
    /// Reads it.
    Show,
    /// Creates it, to read the events after this sequence. An existing group does not change.
    Create(u64, GroupSettings),
    /// Adds the member with this number.
    Join(u64),
    /// Removes the member with this number.
    Leave(u64),
    /// Returns the first events of a member that are not acknowledged. The member joins if needed.
    Poll {
        /// The number of the member.
        member: u64,
        /// The most events to return.
        limit: u32,
        /// How long to wait if there is no event.
        wait_ms: u32,
    },
    /// Acknowledges a batch, or only its events up to a sequence.
    Ack(DeliveryReceipt, Option<u64>),
    /// Reports that the member could not process one event of a batch.
    Nak {
        /// The receipt of the batch.
        receipt: DeliveryReceipt,
        /// The sequence of the event.
        sequence: u64,
        /// A code of the consumer, which is stored with a dead letter.
        cause: u32,
        /// Whether the event becomes a dead letter at once.
        permanent: bool,
    },
}

impl GroupAction {
    pub(super) fn permission<'a>(&self, group: &'a GroupName) -> Permission<'a> {
        match self {
            Self::Create(..) => Permission::Operate,
            _ => Permission::Consume(group.as_str()),
        }
    }
}

pub(super) async fn call(
    context: &AdapterContext,
    name: GroupName,
    action: GroupAction,
) -> Result<AdapterReply, Error> {
    let client = context.client();
    if let GroupAction::Create(after, settings) = action {
        match client.create_group(name.as_str(), Start::After(after), &settings).await? {
            GroupOutcome::Done { .. } => {}
            GroupOutcome::Invalid(field) => return Ok(field.to_reply()),
            other => return Ok(unknown_outcome(other)),
        }
    }
    let Some(group) = client.group(name.as_str()).await? else {
        return Ok(AdapterReply::refusal(ReplyStatus::UnknownGroup));
    };
    Ok(match action {
        GroupAction::Create(_, settings) if settings != group.settings => {
            group.to_reply().with("settings_set", false).with_detail(
                "the group exists with other settings: use `sluice group create --update`",
            )
        }
        GroupAction::Show | GroupAction::Create(..) => group.to_reply(),
        GroupAction::Join(id) => member_reply(&member_requests::join(client, name, id).await?),
        GroupAction::Leave(id) => {
            member_reply(&member_requests::leave(client, MemberItem::new(group.id, id)).await?)
        }
        GroupAction::Poll { member, limit, wait_ms } => {
            let end = Instant::now() + Duration::from_millis(wait_ms.into());
            let polled =
                async { GroupReader::new(context, group, member, limit)?.poll(context, end).await };
            polled.await.unwrap_or_else(|failure| failure)
        }
        // The permission applies to the name, and the engine uses the id in the receipt.
        GroupAction::Ack(receipt, _) | GroupAction::Nak { receipt, .. }
            if receipt.member.group_id() != group.id =>
        {
            AdapterReply::error(ReplyStatus::NotMember, "the receipt belongs to another group")
        }
        GroupAction::Ack(receipt, upto) => ack(client, receipt, upto.unwrap_or(u64::MAX)).await?,
        GroupAction::Nak { receipt, sequence, cause, permanent } => {
            nak(client, &group.settings, receipt, sequence, cause, permanent).await?
        }
    })
}

async fn ack(client: &Client, receipt: DeliveryReceipt, upto: u64) -> Result<AdapterReply, Error> {
    if receipt.is_for_dead_letter() && upto < receipt.upto {
        return Ok(AdapterReply::success(ReplyStatus::Done));
    }
    let DeliveryReceipt { member, epoch, partitions, .. } = receipt;
    let item = AckItem::new(member, epoch, partitions, upto.min(receipt.upto));
    let answer = member_requests::ack(client, item).await?;
    Ok(match answer.status() {
        // An earlier copy of the request has removed the dead letter.
        Some(Status::UnknownDeadLetter) => AdapterReply::success(ReplyStatus::Done),
        _ => member_reply(&answer),
    })
}

async fn nak(
    client: &Client,
    settings: &GroupSettings,
    receipt: DeliveryReceipt,
    sequence: u64,
    cause: u32,
    permanent: bool,
) -> Result<AdapterReply, Error> {
    // The event comes from the engine. So a consumer cannot make a dead letter of a forged event.
    let event = match receipt.is_for_dead_letter() {
        true if sequence == receipt.upto => {
            member_requests::dead_letter_event(client, receipt.member.group_id(), sequence).await?
        }
        false if sequence <= receipt.upto => {
            // The node may read every event, and the consumer only those of its group.
            let event = member_requests::stream_event(client, sequence).await?;
            event.filter(|event| is_selected(settings, event))
        }
        _ => None,
    };
    let Some(event) = event else {
        let detail = "the batch has no event with this sequence, or it was deleted: poll again";
        return Ok(AdapterReply::error(ReplyStatus::Invalid, detail).with("field", "sequence"));
    };
    let item = NakItem::new(receipt.member, receipt.epoch, event, cause);
    let item = if permanent { item.without_retry() } else { item };
    Ok(nak_reply(&member_requests::nak(client, item).await?))
}

/// Whether a group with these settings receives the event.
fn is_selected(settings: &GroupSettings, event: &EventRecord) -> bool {
    let has_all_products = settings.products.iter().all(|product| product.0 == 0);
    (settings.kinds == 0 || settings.kinds & event.kind_bit() != 0)
        && (has_all_products || settings.products.contains(&event.product()))
}

fn nak_reply(answer: &Answer) -> AdapterReply {
    let [attempts, retry_at_ms, _] = answer.numbers();
    let narrow = |number: u64| u32::try_from(number).unwrap_or(u32::MAX);
    let reply = |status| AdapterReply::success(status).with("attempts", narrow(attempts));
    match answer.status() {
        Some(Status::Parked) => reply(ReplyStatus::Parked),
        Some(Status::Done) => reply(ReplyStatus::Done)
            .with("retry_after_ms", narrow(retry_at_ms.saturating_sub(answer.as_of().time_ms))),
        _ => member_reply(answer),
    }
}

impl ToReply for Group {
    fn to_reply(&self) -> AdapterReply {
        AdapterReply::success(ReplyStatus::Done)
            .with("group", self.name.as_str())
            .with("cursor", self.cursor)
            .with("last", self.last)
            .with("members", self.members)
            .with("dead_letters", self.dead_letters)
            .with("attempts_max", self.settings.attempts_max)
            .with("retry_delay_ms", self.settings.retry_delay_ms)
            .with("retry_delay_ms_max", self.settings.retry_delay_ms_max)
            .with("session_timeout_ms", self.settings.session_timeout_ms)
    }
}
