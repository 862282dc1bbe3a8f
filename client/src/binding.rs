//! Reads and replaces the destination of a consumer group. This module is internal to Sluice.

pub use sluice_protocol::binding::DestinationRecord;
use sluice_protocol::binding::{BindGroupItem, BindingReply};
use sluice_protocol::group::{GroupName, GroupNameItem};
use sluice_protocol::operation::RequestItems;
use sluice_protocol::{Answer, Status};

use crate::client::Client;
use crate::client::groups::parse_group_name;
use crate::error::Error;

/// The binding of a group at one moment.
#[derive(Clone, Copy, Debug)]
pub struct StoredBinding {
    group: GroupName,
    /// The number of its changes.
    pub version: u64,
    /// The number of the group's members.
    pub members: u64,
    /// The destination.
    pub destination: DestinationRecord,
    /// Whether the group has accepted exchanges and transfers.
    pub accepts_replacements: bool,
}

impl StoredBinding {
    /// Reads it. `None` if the group does not exist.
    ///
    /// # Errors
    /// As [`Client::group`].
    pub async fn read(client: &Client, group: &str) -> Result<Option<Self>, Error> {
        let group = parse_group_name(group)?;
        let item = GroupNameItem::new(group);
        let reading = client.read(RequestItems::QueryBinding(&item), |row: &BindingReply| {
            (row.answer.status() == Some(Status::Done)).then_some(*row)
        });
        let Some(reply) = reading.await?.unwrap_or_default().pop() else { return Ok(None) };
        let [version, members, _] = reply.answer.numbers();
        let destination = reply.destination;
        let accepts_replacements = reply.answer.has_consent();
        Ok(Some(Self { group, version, members, destination, accepts_replacements }))
    }

    /// Stores another destination. Returns `false` if the binding has changed since it was read.
    ///
    /// # Errors
    /// As [`Client::put_group`].
    pub async fn replace(&self, client: &Client, new: DestinationRecord) -> Result<bool, Error> {
        send(client, &BindGroupItem::new(self.group, self.version, new)).await
    }

    /// Like [`Self::replace`], but also returns `false` if the group has a member.
    ///
    /// # Errors
    /// As [`Client::put_group`].
    pub async fn replace_if_idle(
        &self,
        client: &Client,
        new: DestinationRecord,
    ) -> Result<bool, Error> {
        send(client, &BindGroupItem::new(self.group, self.version, new).if_idle()).await
    }
}

async fn send(client: &Client, item: &BindGroupItem) -> Result<bool, Error> {
    let answer: Answer = client.answer_to(RequestItems::BindGroup(item)).await?;
    Ok(answer.status() == Some(Status::Done))
}
