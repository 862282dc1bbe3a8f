//! Single requests of a group's member, for the HTTP port. That port keeps no state between the
//! requests of a consumer, so it cannot use [`crate::consume`].
//!
//! Each function repeats its request until it has a final answer, or until the deadline of the
//! client.

use std::time::Duration;

use sluice_protocol::consumer_request::{AckItem, DeadLetterItem, FetchItem, MemberItem, NakItem};
use sluice_protocol::consumer_response::{DeadLetterReply, DeliveryHeader};
use sluice_protocol::event::EventRecord;
use sluice_protocol::group::{GroupName, JoinOrSeekItem};
use sluice_protocol::operation::RequestItems;
use sluice_protocol::{Answer, Status, Texts};

use crate::call::CallRequest;
use crate::client::Client;
use crate::error::Error;

/// An event as the server has sent it, and its texts.
pub type NamedRecord = (EventRecord, Texts);

/// A separate connection to the leader. A fetch that waits on it delays no call of the client.
#[derive(Clone, Debug)]
pub struct FetchConnection(Client);

impl FetchConnection {
    /// Opens the connection. It is closed when the last clone is dropped.
    pub fn open(client: &Client) -> Self {
        Self(client.with_own_connection())
    }

    /// The client that uses only this connection.
    pub fn client(&self) -> &Client {
        &self.0
    }

    /// Fetches events. The wait of the fetch is added to the deadline.
    pub async fn fetch(
        &self,
        item: FetchItem,
    ) -> Result<(DeliveryHeader, Vec<NamedRecord>), Error> {
        let wait = Duration::from_millis(item.wait_ms().into());
        fetch(&self.0.with_deadline(self.0.deadline() + wait), item).await
    }
}

/// Adds a member to a group.
pub async fn join(client: &Client, group: GroupName, member: u64) -> Result<Answer, Error> {
    client.answer_to(RequestItems::Join(&JoinOrSeekItem::new(group, member))).await
}

/// Removes a member from its group.
pub async fn leave(client: &Client, member: MemberItem) -> Result<Answer, Error> {
    client.answer_to(RequestItems::Leave(&member)).await
}

/// Acknowledges events.
pub async fn ack(client: &Client, item: AckItem) -> Result<Answer, Error> {
    client.answer_to(RequestItems::Ack(&[item])).await
}

/// Reports a failed delivery. A dead letter keeps these texts.
pub async fn nak(client: &Client, item: NakItem, texts: &Texts) -> Result<Answer, Error> {
    client.answer_to(CallRequest::new(RequestItems::Nak(&[item]), texts.fields())).await
}

/// Returns the event with this sequence. `None` if the stream does not contain it.
pub async fn stream_event(client: &Client, sequence: u64) -> Result<Option<NamedRecord>, Error> {
    let item = FetchItem::new(MemberItem::new(0, 0), 0).with_events_max(1);
    let (_, events) = fetch(client, item.starting_after(sequence.saturating_sub(1), 0)).await?;
    Ok(events.into_iter().find(|(event, _)| event.sequence() == sequence))
}

/// Returns the event of a dead letter. `None` if the group has no dead letter with this sequence.
pub async fn dead_letter_event(
    client: &Client,
    group: u32,
    sequence: u64,
) -> Result<Option<NamedRecord>, Error> {
    let item = DeadLetterItem::page(group, sequence, 1);
    let reply = client.send(RequestItems::ListDeadLetters(&item)).await?;
    let row = reply.rows::<DeadLetterReply>().first();
    let found = row.filter(|row| row.answer.status() == Some(Status::Done));
    let event = found.map(|row| row.event).filter(|event| event.sequence() == sequence);
    Ok(event.map(|event| (event, reply.texts(0).into())))
}

/// Fetches events within the deadline of the client.
pub async fn fetch(
    client: &Client,
    item: FetchItem,
) -> Result<(DeliveryHeader, Vec<NamedRecord>), Error> {
    let reply = client.send(RequestItems::Fetch(&item)).await?;
    let (header, events) = reply.delivery();
    let named = events.iter().zip(1..).map(|(event, row)| (*event, reply.texts(row).into()));
    Ok((*header, named.collect()))
}
