//! Reads the event stream without a consumer group. Nothing is acknowledged, and a slow reader has
//! no effect on the servers.
//!
//! It is intended for people and tools. Deliberately not here: storing the position. Use a consumer
//! group for that ([`crate::consume`]).

use std::time::Duration;

use sluice_protocol::consumer_request::{FetchItem, MemberItem};
use sluice_protocol::event::{Event, EventRecord};
use sluice_protocol::limits::{EVENTS_MAX, FETCH_WAIT_MS_MAX};
use sluice_protocol::operation::RequestItems;
use sluice_protocol::{Status, Texts};

use crate::client::Client;
use crate::client::groups::Start;
use crate::error::Error;

/// A position in the event stream. Create it with [`Client::tail`] and call
/// [`Self::next`] repeatedly.
#[derive(Debug)]
pub struct Tail {
    client: Client,
    last_sequence: u64,
    batch_max: usize,
}

/// The result of [`Tail::next`].
#[derive(Clone, Debug, PartialEq, Eq)]
#[non_exhaustive]
pub struct TailEvents {
    /// The first and the last sequence of events that the servers have deleted. `events` is then
    /// empty.
    pub gap: Option<(u64, u64)>,
    /// Events in the order of their sequences, without gaps. Empty if there were no new ones.
    pub events: Vec<Event>,
    texts: Vec<Texts>,
}

impl TailEvents {
    /// Each event with its texts.
    pub fn with_texts(&self) -> impl Iterator<Item = (&Event, &Texts)> {
        self.events.iter().zip(&self.texts)
    }
}

impl Client {
    /// Returns a reader for all events from `start` on. It needs no consumer group.
    ///
    /// # Errors
    /// No answer arrived in time.
    pub async fn tail(&self, start: Start) -> Result<Tail, Error> {
        let after = match start {
            // Starts at the first retained event, so that deleted events are not reported as a gap.
            Start::Beginning => self.stream_bounds().await?.first.saturating_sub(1),
            Start::End => self.stream_bounds().await?.last,
            Start::After(sequence) => sequence,
            Start::At(time_ms) => self.sequence_at(time_ms).await?.saturating_sub(1),
        };
        Ok(Tail { client: self.clone(), last_sequence: after, batch_max: EVENTS_MAX })
    }
}

impl Tail {
    /// Limits the number of events that one read returns. A number outside of 1 to [`EVENTS_MAX`]
    /// counts as the nearest one within.
    #[must_use]
    pub fn batch_max(self, events: usize) -> Self {
        Self { batch_max: events.clamp(1, EVENTS_MAX), ..self }
    }

    /// The sequence of the last event that was read.
    pub fn last_sequence(&self) -> u64 {
        self.last_sequence
    }

    /// Returns the events after the current position. If there are none yet, the server waits for
    /// new events. It waits at most for the shortest of these times: `wait`, half of the client's
    /// deadline, and 30 seconds.
    ///
    /// # Errors
    /// No answer arrived in time. The next call continues at the same position. The error is
    /// [`Error::Unanswered`] if the next event is damaged, or has a kind that this version does not
    /// know.
    pub async fn next(&mut self, wait: Duration) -> Result<TailEvents, Error> {
        let wait =
            wait.min(self.client.deadline() / 2).as_millis().min(u128::from(FETCH_WAIT_MS_MAX));
        // A fetch without a consumer group has group 0, member 0 and epoch 0.
        let item = FetchItem::new(MemberItem::new(0, 0), 0)
            .starting_after(self.last_sequence, 0)
            .with_events_max(self.batch_max as u32)
            .with_wait_ms(wait as u32);
        let reply = self.client.send(RequestItems::Fetch(&item)).await?;
        let (head, records) = reply.delivery();
        let [first_stored, ..] = head.answer.numbers();
        match head.answer.status() {
            Some(Status::Done) => {}
            Some(Status::Gap) if first_stored > self.last_sequence + 1 => {
                let gap = Some((self.last_sequence + 1, first_stored - 1));
                self.last_sequence = first_stored - 1;
                return Ok(TailEvents { gap, events: Vec::new(), texts: Vec::new() });
            }
            _ => return Err(Error::Unanswered),
        }
        let is_next = |(record, sequence): &(&EventRecord, u64)| record.sequence() == *sequence;
        let events: Vec<Event> = records
            .iter()
            .zip(self.last_sequence + 1..)
            .take_while(is_next)
            .map_while(|(record, _)| record.event())
            .collect();
        if events.is_empty() && !records.is_empty() {
            return Err(Error::Unanswered);
        }
        self.last_sequence += events.len() as u64;
        let texts = (1..=events.len()).map(|row| reply.texts(row).into()).collect();
        Ok(TailEvents { gap: None, events, texts })
    }
}
