//! Reads the partitions of a topic, and the last committed message of each. All calls block.

use std::thread::sleep;
use std::time::{Duration, Instant};

use rdkafka::consumer::{BaseConsumer, Consumer};
use rdkafka::error::{KafkaError as LibraryError, RDKafkaErrorCode as Code};
use rdkafka::message::{BorrowedMessage, Headers};
use rdkafka::metadata::Metadata;
use rdkafka::{ClientConfig, Message, Offset, TopicPartitionList};

use super::error::KafkaError;
use super::position::{PARTITIONS_HEADER, PartitionEnd, TopicPosition};
use super::reports::{ANSWER_TIMEOUT, ClientReports};
use super::topics::{TopicNames, create_topic};

/// The pause before the reader asks again for a new topic, or for the end of a transaction.
const ASK_AGAIN: Duration = Duration::from_millis(50);

pub(super) enum TopicStability {
    /// The end of each partition.
    Stable(Vec<i64>),
    /// The partitions in which a transaction stays open.
    Blocked(Vec<usize>),
}

pub(super) struct TopicReader {
    pub(super) config: ClientConfig,
    committed: BaseConsumer<ClientReports>,
    /// Its end offsets include open transactions.
    uncommitted: BaseConsumer<ClientReports>,
}

impl TopicReader {
    pub(super) fn new(config: ClientConfig, names: &TopicNames) -> Result<Self, KafkaError> {
        let committed = (config.clone())
            // librdkafka demands a group, although the reader never joins it.
            .set("group.id", names.transactional_id())
            .set("enable.auto.commit", "false")
            .set("isolation.level", "read_committed")
            .set("enable.partition.eof", "true")
            .set("auto.offset.reset", "error")
            .set("fetch.wait.max.ms", "10")
            .set("fetch.queue.backoff.ms", "10")
            .set("queued.max.messages.kbytes", "4096")
            .create_with_context(ClientReports::default())?;
        let uncommitted = (config.clone().set("isolation.level", "read_uncommitted"))
            .create_with_context(ClientReports::default())?;
        Ok(Self { config, committed, uncommitted })
    }

    /// Asks any broker. If none answers, the error has the cause.
    pub(super) fn metadata(&self, topic: &str) -> Result<Metadata, KafkaError> {
        self.discard_reports_of_committed();
        let mut timeout = Duration::from_millis(500);
        loop {
            let result = self.uncommitted.fetch_metadata(Some(topic), timeout);
            while self.uncommitted.poll(Duration::from_millis(2)).is_some() {}
            let reports = std::mem::take(&mut *self.uncommitted.context().lock());
            timeout *= 2;
            match result {
                Ok(metadata) => return Ok(metadata),
                Err(error) if reports.are_all_brokers_down || timeout > ANSWER_TIMEOUT => {
                    let brokers = self.config.get("bootstrap.servers").unwrap_or_default();
                    let cause = match reports.connection {
                        Some(KafkaError::Interrupted(cause)) => cause,
                        Some(refusal) => return Err(refusal),
                        None => error.to_string(),
                    };
                    return Err(KafkaError::Interrupted(format!(
                        "no answer from {brokers}; check the address, TLS and the login ({cause})"
                    )));
                }
                Err(_) => {}
            }
        }
    }

    /// The id of the cluster, if its metadata had one. Call it after [`Self::metadata`].
    pub(super) fn cluster_id(&self) -> Option<String> {
        self.uncommitted.client().fetch_cluster_id(ASK_AGAIN)
    }

    /// Returns the number of partitions. Creates the topic if it is missing.
    pub(super) fn open_topic(&self, name: &str, is_position: bool) -> Result<usize, KafkaError> {
        let deadline = Instant::now() + ANSWER_TIMEOUT;
        let mut is_created = false;
        while Instant::now() < deadline {
            let metadata = self.metadata(name)?;
            let Some(topic) = metadata.topics().first() else { break };
            match topic.error().map(Code::from) {
                None if !topic.partitions().is_empty() => return Ok(topic.partitions().len()),
                Some(Code::UnknownTopicOrPartition) if !is_created => {
                    create_topic(&self.config, name, is_position, metadata.brokers().len())?;
                    is_created = true;
                }
                None | Some(Code::UnknownTopicOrPartition | Code::LeaderNotAvailable) => {
                    sleep(ASK_AGAIN);
                }
                Some(code) => return Err(LibraryError::MetadataFetch(code).into()),
            }
        }
        Err(KafkaError::Interrupted(format!("the topic {name} has no leader")))
    }

    /// Waits until the transactions have ended that are open now. They hide all later messages.
    pub(super) fn wait_stable(
        &self,
        topic: &str,
        partitions: usize,
    ) -> Result<TopicStability, KafkaError> {
        let deadline = Instant::now() + ANSWER_TIMEOUT;
        let ends = offsets(&self.uncommitted, topic, partitions, Offset::End)?;
        loop {
            let stable = offsets(&self.committed, topic, partitions, Offset::End)?;
            let blocked: Vec<usize> = (0..partitions).filter(|&at| stable[at] < ends[at]).collect();
            if blocked.is_empty() {
                return Ok(TopicStability::Stable(stable));
            }
            if Instant::now() >= deadline {
                return Ok(TopicStability::Blocked(blocked));
            }
            sleep(ASK_AGAIN);
        }
    }

    /// Fails if the topic has other partitions than at the claim, or has lost messages.
    pub(super) fn check_unchanged(
        &self,
        topic: &str,
        partitions: usize,
        position: &TopicPosition,
    ) -> Result<(), KafkaError> {
        let ends = &position.ends;
        if self.metadata(topic)?.topics().iter().any(|it| it.partitions().len() != partitions) {
            return Err(KafkaError::Interrupted(format!("the partitions of {topic} have changed")));
        }
        if let Some(deleted) = position.deleted {
            let firsts = offsets(&self.uncommitted, topic, ends.len(), Offset::Beginning)?;
            if firsts.iter().sum::<i64>() > deleted {
                return Err(KafkaError::Interrupted(format!("the start of {topic} has moved")));
            }
        }
        let found = offsets(&self.uncommitted, topic, ends.len(), Offset::End)?;
        let short = ends.iter().zip(found).position(|(end, found)| found <= end.offset);
        short.map_or(Ok(()), |partition| Err(KafkaError::Truncated(partition)))
    }

    pub(super) fn position(&self, names: &TopicNames) -> Result<Option<TopicPosition>, KafkaError> {
        let topic = names.position();
        let mut value = None;
        self.read_backwards(&topic, 1, &mut |message| {
            let is_position = message.key() == Some(names.events.as_bytes());
            if is_position {
                value = message.payload().map(<[u8]>::to_vec);
            }
            Ok(is_position)
        })?;
        let Some(value) = value else { return Ok(None) };
        let foreign = || KafkaError::topic(&topic, "its last message is no position of a relay");
        let position = TopicPosition::decode(&value).ok_or_else(foreign)?;
        check_source(names, &position.source)?;
        Ok(Some(position))
    }

    /// Returns the first offset and the relay's last message of each partition.
    pub(super) fn ends(
        &self,
        names: &TopicNames,
        partitions: usize,
    ) -> Result<Vec<(i64, PartitionEnd)>, KafkaError> {
        let mut ends = vec![PartitionEnd::EMPTY; partitions];
        let firsts = self.read_backwards(&names.events, partitions, &mut |message| {
            let sequence = header(message, "Sluice-Sequence").and_then(|text| text.parse().ok());
            let Some((source, sequence)) = header(message, "Sluice-Source").zip(sequence) else {
                return Ok(false);
            };
            check_source(names, source)?;
            ends[message.partition() as usize] =
                PartitionEnd { sequence, offset: message.offset() };
            Ok(true)
        })?;
        Ok(firsts.into_iter().zip(ends).collect())
    }

    /// The number in a [`PARTITIONS_HEADER`]. Older releases did not write it.
    pub(super) fn announced_partitions(
        &self,
        names: &TopicNames,
        partitions: usize,
    ) -> Result<Option<usize>, KafkaError> {
        let mut announced = None;
        self.read_backwards(&names.events, partitions, &mut |message| {
            let count = header(message, PARTITIONS_HEADER).and_then(|text| text.parse().ok());
            announced = announced.max(count);
            Ok(count.is_some())
        })?;
        Ok(announced.filter(|count| (1..=partitions).contains(count)))
    }

    /// Reads ever longer ends of each partition, until `accept` has taken one of its messages.
    /// Aborted and foreign messages can follow that one. Returns the first offsets.
    fn read_backwards(
        &self,
        topic: &str,
        partitions: usize,
        accept: &mut dyn FnMut(&BorrowedMessage<'_>) -> Result<bool, KafkaError>,
    ) -> Result<Vec<i64>, KafkaError> {
        let firsts = offsets(&self.committed, topic, partitions, Offset::Beginning)?;
        let mut starts = offsets(&self.committed, topic, partitions, Offset::End)?;
        let mut step: i64 = 16;
        loop {
            let mut unread: Vec<usize> =
                (0..partitions).filter(|at| starts[*at] > firsts[*at]).collect();
            if unread.is_empty() {
                self.committed.unassign()?;
                return Ok(firsts);
            }
            let mut list = TopicPartitionList::new();
            for &at in &unread {
                starts[at] = (starts[at] - step).max(firsts[at]);
                list.add_partition_offset(topic, at as i32, Offset::Offset(starts[at]))?;
            }
            self.committed.assign(&list)?;
            let mut deadline = Instant::now() + ANSWER_TIMEOUT;
            while !unread.is_empty() {
                match self.committed.poll(ASK_AGAIN) {
                    Some(Ok(message)) => {
                        deadline = Instant::now() + ANSWER_TIMEOUT;
                        if accept(&message)? {
                            starts[message.partition() as usize] = 0;
                        }
                    }
                    Some(Err(LibraryError::PartitionEOF(done))) => {
                        unread.retain(|at| *at != done as usize);
                    }
                    Some(Err(error)) if !is_harmless(&error) => return Err(error.into()),
                    _ if Instant::now() < deadline => {}
                    _ => return Err(KafkaError::Interrupted(format!("cannot read {topic}"))),
                }
            }
            step = step.saturating_mul(32);
        }
    }

    /// The queue of a client grows until it is polled.
    fn discard_reports_of_committed(&self) {
        while self.committed.poll(Duration::ZERO).is_some() {}
    }
}

/// Whether the error concerns only the group or one connection, and so hides no message.
fn is_harmless(error: &LibraryError) -> bool {
    matches!(
        error.rdkafka_error_code(),
        Some(Code::GroupAuthorizationFailed | Code::BrokerTransportFailure | Code::Resolve)
    )
}

/// Asks for the beginning or the end of all partitions at once.
fn offsets(
    consumer: &BaseConsumer<ClientReports>,
    topic: &str,
    partitions: usize,
    which: Offset,
) -> Result<Vec<i64>, KafkaError> {
    let mut list = TopicPartitionList::new();
    list.add_partition_range(topic, 0, partitions as i32 - 1);
    list.set_all_offsets(which)?;
    let mut found = vec![0; partitions];
    for entry in consumer.offsets_for_times(list, ANSWER_TIMEOUT)?.elements() {
        entry.error()?;
        let Offset::Offset(offset) = entry.offset() else {
            return Err(KafkaError::Interrupted(format!("a partition of {topic} has no leader")));
        };
        found[entry.partition() as usize] = offset;
    }
    Ok(found)
}

fn header<'a>(message: &'a BorrowedMessage<'_>, name: &str) -> Option<&'a str> {
    str::from_utf8(message.headers()?.iter().find(|header| header.key == name)?.value?).ok()
}

fn check_source(names: &TopicNames, found: &str) -> Result<(), KafkaError> {
    if found == names.source {
        return Ok(());
    }
    let cause = format!(
        "it or {} belongs to the source {found:?}, and not to {:?}. Use another topic",
        names.position(),
        names.source
    );
    Err(KafkaError::topic(&names.events, cause))
}
