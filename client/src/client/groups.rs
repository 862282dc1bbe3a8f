//! The requests for administrators of consumer groups, and queries of the stream.
//!
//! All of them can be repeated safely.

use std::time::Duration;

use sluice_protocol::consumer_request::{DeadLetterItem, QueryStreamItem};
use sluice_protocol::event::{PARTITIONS, product_in_partition};
use sluice_protocol::group::{
    GROUP_KEEP_SETTINGS, GroupName, GroupNameItem, GroupSettings, GroupSettingsChange,
    JoinOrSeekItem, PutGroupItem,
};
use sluice_protocol::limits::DEAD_LETTERS_PAGE_MAX;
use sluice_protocol::operation::RequestItems;
use sluice_protocol::response::LedgerPosition;
use sluice_protocol::{Answer, Status};
use tokio::time::Instant;

use super::Client;
use crate::call::CallRequest;
use crate::error::Error;
use crate::outcome::{DeadLetterOutcome, GroupOutcome};
use crate::view::{
    DeadLetter, Group, Member, NamedDeadLetter, QueuePosition, Reservation, StreamBounds,
};

/// Where a new group starts to read.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Start {
    /// At the first event that is still stored.
    Beginning,
    /// After the last event that exists when the group is created.
    End,
    /// After this sequence.
    After(u64),
    /// At the first event at or after this ledger time in milliseconds.
    At(u64),
}

/// The pause before the client asks again, after a server has answered from a state that is too
/// old.
const STALE_ANSWER_PAUSE: Duration = Duration::from_millis(20);

impl Client {
    /// Returns all consumer groups.
    ///
    /// # Errors
    /// No answer arrived in time. You can repeat the call, because it changes nothing.
    pub async fn groups(&self) -> Result<Vec<Group>, Error> {
        self.list_groups(GroupName::NONE).await
    }

    /// Returns a consumer group, or `None` if it does not exist.
    ///
    /// # Errors
    /// The name is invalid, or no answer arrived in time. A name has 1 to 32 characters of a–z,
    /// 0–9, `-`, `_` and `.`. You can repeat the call, because it changes nothing.
    pub async fn group(&self, name: &str) -> Result<Option<Group>, Error> {
        Ok(self.list_groups(parse_group_name(name)?).await?.pop())
    }

    async fn list_groups(&self, name: GroupName) -> Result<Vec<Group>, Error> {
        let item = GroupNameItem::new(name);
        Ok(self.read(RequestItems::ListGroups(&item), Group::from_reply).await?.unwrap_or_default())
    }

    /// Creates a consumer group that starts at `start`. If the group exists, all its settings are
    /// replaced, and its cursor does not move. [`Client::create_group`] never changes an existing
    /// group, and [`Client::change_group`] changes a part of the settings.
    ///
    /// # Errors
    /// After [`Error::Unanswered`] the reply was lost: repeat the call. After any other error
    /// nothing was done. [`Error::InvalidSetting`] if the name is invalid, [`Error::Full`] if there
    /// are too many groups.
    pub async fn put_group(
        &self,
        name: &str,
        start: Start,
        settings: &GroupSettings,
    ) -> Result<GroupOutcome, Error> {
        self.send_put_group(name, start, settings, 0).await
    }

    /// Creates a consumer group that starts at `start`. An existing group of this name does not
    /// change.
    ///
    /// # Errors
    /// As [`Client::put_group`].
    pub async fn create_group(
        &self,
        name: &str,
        start: Start,
        settings: &GroupSettings,
    ) -> Result<GroupOutcome, Error> {
        self.send_put_group(name, start, settings, GROUP_KEEP_SETTINGS).await
    }

    /// Changes a part of the settings of an existing consumer group. The other settings and the
    /// cursor stay unchanged.
    ///
    /// # Errors
    /// As [`Client::put_group`].
    pub async fn change_group(
        &self,
        name: &str,
        change: &GroupSettingsChange,
    ) -> Result<GroupOutcome, Error> {
        let item = PutGroupItem::change(parse_group_name(name)?, change);
        self.decide(RequestItems::PutGroup(&item)).await
    }

    /// Creates a group, or changes its settings. `kept_settings` is a bit mask of the settings that
    /// an existing group keeps.
    async fn send_put_group(
        &self,
        name: &str,
        start: Start,
        settings: &GroupSettings,
        kept_settings: u32,
    ) -> Result<GroupOutcome, Error> {
        let name = parse_group_name(name)?;
        let after = self.sequence_before(start).await?;
        let item = PutGroupItem::new(name, after, settings).keeping(kept_settings);
        self.decide(RequestItems::PutGroup(&item)).await
    }

    pub(crate) async fn sequence_before(&self, start: Start) -> Result<u64, Error> {
        Ok(match start {
            Start::Beginning => 0,
            Start::End => u64::MAX,
            Start::After(sequence) => sequence,
            Start::At(time_ms) => self.sequence_at(time_ms).await?.saturating_sub(1),
        })
    }

    /// Removes a consumer group, with its cursor and its dead letters. Its members then get an
    /// error.
    ///
    /// # Errors
    /// As [`Client::put_group`].
    pub async fn remove_group(&self, name: &str) -> Result<GroupOutcome, Error> {
        self.decide(RequestItems::RemoveGroup(&GroupNameItem::new(parse_group_name(name)?))).await
    }

    /// Moves the cursor of a group forward or back. The group continues with the first event whose
    /// sequence is greater than `after`. This also applies to members that are running.
    ///
    /// If a member has received events and not acknowledged them at this moment, these events are
    /// possibly not delivered again after the move. If this matters, move the group while it has no
    /// members.
    ///
    /// # Errors
    /// As [`Client::put_group`].
    pub async fn seek_group(&self, name: &str, after: u64) -> Result<GroupOutcome, Error> {
        let item = JoinOrSeekItem::new(parse_group_name(name)?, after);
        self.decide(RequestItems::SeekGroup(&item)).await
    }

    /// Returns the members of a group, or `None` if the group does not exist.
    ///
    /// # Errors
    /// As [`Client::group`].
    pub async fn members(&self, name: &str) -> Result<Option<Vec<Member>>, Error> {
        let item = GroupNameItem::new(parse_group_name(name)?);
        self.read(RequestItems::ListMembers(&item), Member::from_reply).await
    }

    /// Returns the sequence up to which each partition of a group is acknowledged, or `None` if the
    /// group does not exist any longer. The cursors are at least as new as `group`.
    /// [`partition_of`](sluice_protocol::event::partition_of) returns the partition of a product.
    ///
    /// # Errors
    /// As [`Client::group`].
    pub async fn partition_cursors(
        &self,
        group: &Group,
    ) -> Result<Option<[u64; PARTITIONS as usize]>, Error> {
        // The protocol has no request for cursors, so this asks for a queue position in each
        // partition. For sequence 0, the server returns only the cursor of the partition.
        let item = |partition| {
            DeadLetterItem::queue_position(group.id, 0, product_in_partition(partition))
        };
        let items: Vec<_> = (0..PARTITIONS).map(item).collect();
        let deadline = Instant::now() + self.deadline();
        loop {
            let leader_generation = self.leader_generation();
            let reply =
                self.send(CallRequest::batch(RequestItems::QueryQueuePosition(&items))).await?;
            let is_recent = |answer: &&Answer| answer.as_of().index >= group.at.index;
            let recent = reply.rows().iter().filter(is_recent);
            if recent.clone().any(|answer| answer.status() == Some(Status::UnknownGroup)) {
                return Ok(None);
            }
            let cursors: Option<Vec<u64>> = recent
                .map(|answer| QueuePosition::from_answer(answer).map(|position| position.cursor))
                .collect();
            if let Some(cursors) = cursors.and_then(|cursors| cursors.try_into().ok()) {
                return Ok(Some(cursors));
            }
            // The server is no longer the leader, or its state is older than `group`.
            if Instant::now() >= deadline {
                return Err(Error::Unanswered);
            }
            self.wait_before_retry(STALE_ANSWER_PAUSE, leader_generation).await;
        }
    }

    /// Returns the dead letters of a group in the order of their sequences, starting at the
    /// sequence `from`. `None` if the group does not exist. The client reads them page by page, and
    /// the pages may describe different moments.
    ///
    /// # Errors
    /// As [`Client::group`].
    pub async fn dead_letters(
        &self,
        name: &str,
        from: u64,
    ) -> Result<Option<Vec<DeadLetter>>, Error> {
        let named = self.named_dead_letters(name, from).await?;
        Ok(named.map(|letters| letters.into_iter().map(|named| named.letter).collect()))
    }

    /// Like [`Client::dead_letters`], with its errors. The result has the texts of the events.
    pub async fn named_dead_letters(
        &self,
        name: &str,
        from: u64,
    ) -> Result<Option<Vec<NamedDeadLetter>>, Error> {
        let Some(Group { id: group_id, .. }) = self.group(name).await? else { return Ok(None) };
        let mut from = from;
        let mut dead_letters = Vec::new();
        loop {
            let item = DeadLetterItem::page(group_id, from, DEAD_LETTERS_PAGE_MAX as u32);
            let page =
                self.read_named(RequestItems::ListDeadLetters(&item), NamedDeadLetter::from_reply);
            let Some(page) = page.await? else { return Ok(None) };
            dead_letters.extend_from_slice(&page);
            match page.last() {
                Some(last) if page.len() >= DEAD_LETTERS_PAGE_MAX => {
                    from = last.letter.sequence.saturating_add(1);
                }
                _ => return Ok(Some(dead_letters)),
            }
        }
    }

    /// Delivers a dead letter again, independent of the order of events.
    ///
    /// # Errors
    /// As [`Client::put_group`].
    pub async fn redrive(&self, name: &str, sequence: u64) -> Result<DeadLetterOutcome, Error> {
        self.change_dead_letter(name, sequence, |items| RequestItems::Redrive(items)).await
    }

    /// Deletes a dead letter. Its event is never delivered to this group again.
    ///
    /// # Errors
    /// As [`Client::put_group`].
    pub async fn drop_dead_letter(
        &self,
        name: &str,
        sequence: u64,
    ) -> Result<DeadLetterOutcome, Error> {
        self.change_dead_letter(name, sequence, |items| RequestItems::DropDeadLetter(items)).await
    }

    async fn change_dead_letter(
        &self,
        name: &str,
        sequence: u64,
        to_request: fn(&[DeadLetterItem]) -> RequestItems<'_>,
    ) -> Result<DeadLetterOutcome, Error> {
        let Some(group) = self.group(name).await? else {
            return Ok(DeadLetterOutcome::UnknownGroup { at: LedgerPosition::default() });
        };
        self.decide(to_request(&[DeadLetterItem::new(group.id, sequence)])).await
    }

    /// Returns the first and the last sequence of the stream.
    ///
    /// # Errors
    /// No answer arrived in time. You can repeat the call, because it changes nothing.
    pub async fn stream_bounds(&self) -> Result<StreamBounds, Error> {
        let answer = self.answer_to(RequestItems::QueryStream(&QueryStreamItem::new(0))).await?;
        StreamBounds::from_answer(&answer).ok_or(Error::Unanswered)
    }

    /// Returns the sequence of the first event at or after a ledger time in milliseconds. If there
    /// is no such event, returns the sequence that the next event will have.
    ///
    /// # Errors
    /// No answer arrived in time. You can repeat the call, because it changes nothing.
    pub async fn sequence_at(&self, time_ms: u64) -> Result<u64, Error> {
        if !sluice_protocol::limits::is_time_ms(time_ms) {
            let allowed = "a time in milliseconds since 1970, and not in another unit";
            return Err(Error::InvalidSetting {
                setting: "time_ms",
                got: time_ms.to_string(),
                allowed,
            });
        }
        // With time 0, the server would return only the bounds of the stream.
        let item = QueryStreamItem::new(time_ms.max(1));
        let answer = self.answer_to(RequestItems::QueryStream(&item)).await?;
        StreamBounds::from_answer(&answer).map(|_| answer.numbers()[2]).ok_or(Error::Unanswered)
    }

    /// Returns how many events a group must still acknowledge before it reaches this reservation.
    /// `None` if the group does not exist, or if the reservation has never had an event.
    ///
    /// # Errors
    /// As [`Client::group`].
    pub async fn queue_position(
        &self,
        name: &str,
        reservation: &Reservation,
    ) -> Result<Option<QueuePosition>, Error> {
        let Some(group) = self.group(name).await? else { return Ok(None) };
        let item =
            DeadLetterItem::queue_position(group.id, reservation.sequence, reservation.product);
        let answer = self.answer_to(RequestItems::QueryQueuePosition(&[item])).await?;
        Ok(QueuePosition::from_answer(&answer))
    }
}

/// Checks the name of a group.
pub(crate) fn parse_group_name(name: &str) -> Result<GroupName, Error> {
    GroupName::new(name).ok_or_else(|| Error::InvalidSetting {
        setting: "name of a group",
        got: format!("{name:?}"),
        allowed: "1 to 32 characters: a-z, 0-9, '-', '_' and '.'",
    })
}
