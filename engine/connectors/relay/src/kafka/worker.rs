//! The thread that makes the blocking calls of librdkafka. It ends at its first error, or when the
//! destination drops its channel.
//!
//! Records go to the brokers as they arrive. While a transaction commits, the relay already
//! encodes those of the next one.

use std::sync::mpsc::Receiver;
use std::time::{Duration, Instant};

use tokio::sync::mpsc::UnboundedSender;

use super::error::KafkaError;
use super::position::{PartitionEnd, TopicPosition};
use super::records::{KafkaRecords, RecordQueue};
use super::target::KafkaTarget;
use super::topic_reader::{TopicReader, TopicStability};
use super::topics::{TopicFitness, TopicNames, check_settings};
use super::transactions::TransactionWriter;
use super::window::SendWindow;
use crate::destination::DestinationLoss;

/// The most records in a transaction. More would spread the round trips of a commit further, and
/// need more memory.
pub(super) const TRANSACTION_RECORDS_MAX: usize = 131_072;

/// A transaction takes no more records after this time. Consumers wait for its end.
const TRANSACTION_TIME_MAX: Duration = Duration::from_millis(100);

/// The same while records wait. Kafka takes no message for about 50 ms between two transactions, so
/// short ones would delay these records more.
const BACKLOG_TIME_MAX: Duration = Duration::from_secs(1);

/// A transaction also ends if no record comes for this time.
const LINGER: Duration = Duration::from_millis(5);

/// How often the worker looks for losses in the partitions that get no messages.
const CHECK_INTERVAL: Duration = Duration::from_secs(2);

/// How often it reads the settings of the topics, which needs a new connection.
const SETTINGS_INTERVAL: Duration = Duration::from_secs(15);

const HAS_RETENTION: &str = "Kafka deletes old events of the topic even if nobody has read them. To \
    keep them, set retention.ms=-1 and retention.bytes=-1 on the topic";

const UNUSED_PARTITIONS: &str = "the topic has got more partitions. The relay leaves them empty, so \
    that the events of each product stay in order. To use more partitions, relay to a new topic \
    with a new group";

const HAS_QUOTA: &str = "a quota of Kafka slows the relay down. Raise producer_byte_rate or \
    request_percentage for its user, or for the client id sluice-relay";

const UNKNOWN_PARTITIONS: &str = "its position is lost, and its last partition has no event. So \
    it may have got more partitions, and products would move. Relay to a new topic with a new group";

const UNKNOWN_SETTINGS: &str = "Kafka does not show the settings of the topics. Allow \
    DescribeConfigs, or check yourself that cleanup.policy is delete, and compact for the position";

pub(super) enum KafkaJob {
    /// Checks the connection, and disturbs no other relay.
    StandBy,
    /// Fences other relays, and finds the position. Only records may follow.
    Claim,
    Records(KafkaRecords),
}

#[derive(Debug)]
pub(super) enum KafkaProgress {
    Connected { cluster_id: Option<String> },
    Claimed(TopicFindings),
    Committed { after: u64, sequence: u64, records: usize, advice: Option<&'static str> },
}

/// What a claim has found. The numbers are those of the [`TopicPosition`], if it is known.
#[derive(Debug)]
pub(super) struct TopicFindings {
    pub(super) after: Option<u64>,
    pub(super) stored: Option<u64>,
    pub(super) deleted: Option<i64>,
    pub(super) advice: Option<&'static str>,
    pub(super) loss: Option<DestinationLoss>,
    pub(super) has_other_kinds: bool,
}

/// What a worker needs to know, including what its predecessors have learnt.
#[derive(Clone, Debug)]
pub(super) struct KafkaWorker {
    pub(super) target: KafkaTarget,
    pub(super) names: TopicNames,
    /// Where the copy starts, in case Kafka loses all positions.
    pub(super) after: Option<u64>,
    /// [`TopicPosition::deleted`] at the last claim. Kafka gets it only with the next event.
    pub(super) deleted: Option<i64>,
    pub(super) has_claimed: bool,
    /// Kafka limits the size of a batch, and librdkafka never splits one.
    pub(super) batch_messages_max: usize,
    /// The first event of a refused batch. It gets a transaction of its own.
    pub(super) suspect: Option<u64>,
    /// See [`TopicPosition::kinds`].
    pub(super) kinds: Option<String>,
}

type ProgressSender = UnboundedSender<Result<KafkaProgress, KafkaError>>;

impl KafkaWorker {
    pub(super) fn run(
        &self,
        jobs: &Receiver<KafkaJob>,
        progress: &ProgressSender,
    ) -> Result<(), KafkaError> {
        let reader = TopicReader::new(self.target.client_config()?, &self.names)?;
        loop {
            match jobs.recv() {
                Ok(KafkaJob::StandBy) => reader.metadata(&self.names.events)?,
                Ok(KafkaJob::Claim) => break,
                Ok(KafkaJob::Records(_)) | Err(_) => return Ok(()),
            };
            let _ = progress.send(Ok(KafkaProgress::Connected { cluster_id: reader.cluster_id() }));
        }
        let (mut writer, mut position, fitness) = self.claim(&reader, progress)?;
        let mut settings_read = Instant::now();
        let mut queue = RecordQueue::default();
        let mut checked = Instant::now();
        let mut window = SendWindow::new(self.batch_messages_max);
        while !progress.is_closed() {
            if checked.elapsed() >= CHECK_INTERVAL {
                writer.poll();
                reader.check_unchanged(&self.names.events, writer.claimed_ends.len(), &position)?;
                checked = Instant::now();
            }
            if fitness != TopicFitness::Unknown && settings_read.elapsed() >= SETTINGS_INTERVAL {
                // A request that fails looks like a broker that does not show the settings.
                if ![fitness, TopicFitness::Unknown].contains(&self.check_topics(&reader)?) {
                    return Err(KafkaError::Interrupted(
                        "the topic's retention has changed".into(),
                    ));
                }
                settings_read = Instant::now();
            }
            if next_sequence(&mut queue, jobs, CHECK_INTERVAL).is_some() {
                let records =
                    self.write(&mut writer, &mut position, &mut queue, jobs, &mut window)?;
                let advice = writer.was_throttled().then_some(HAS_QUOTA);
                let after = position.after;
                let sequence = position.sequence;
                let _ = progress.send(Ok(KafkaProgress::Committed {
                    after,
                    sequence,
                    records,
                    advice,
                }));
            }
        }
        Ok(())
    }

    fn check_topics(&self, reader: &TopicReader) -> Result<TopicFitness, KafkaError> {
        let check = |topic: &str, is_position| {
            check_settings(&reader.config, topic, is_position, &reader.metadata(topic)?)
        };
        let events = check(&self.names.events, false)?;
        if events == TopicFitness::Unknown {
            return Ok(events);
        }
        match check(&self.names.position(), true)? {
            TopicFitness::Unknown => Ok(TopicFitness::Unknown),
            _ => Ok(events),
        }
    }

    fn claim(
        &self,
        reader: &TopicReader,
        progress: &ProgressSender,
    ) -> Result<(TransactionWriter, TopicPosition, TopicFitness), KafkaError> {
        let names = &self.names;
        let partitions = reader.open_topic(&names.events, false)?;
        reader.open_topic(&names.position(), true)?;
        let fitness = self.check_topics(reader)?;
        let mut writer = TransactionWriter::claim(&reader.config, names, self.batch_messages_max)?;
        stable_ends(reader, &writer, &names.position(), 1)?;
        writer.claimed_ends = stable_ends(reader, &writer, &names.events, partitions)?;
        let recorded = reader.position(names)?;
        let found = reader.ends(names, partitions)?;
        let is_known = recorded.is_some() || self.after.is_some();
        // Without a position, the group's cursor decides, and the first record sets `after`.
        let after = self.after.unwrap_or(u64::MAX);
        let mut position = match recorded {
            Some(position) => position,
            None => {
                let used = found.iter().take(used_partitions(reader, names, &found)?);
                let ends = used.map(|(_, end)| *end).collect();
                let source = names.source.clone();
                let kinds = self.kinds.clone();
                TopicPosition { source, after, sequence: after, ends, deleted: None, kinds }
            }
        };
        position.correct(&found);
        if position.ends.len() > partitions {
            let cause = "it was created again with fewer partitions, and is not empty. Add some";
            return Err(KafkaError::topic(&names.events, cause));
        }
        let advice = match fitness {
            _ if position.ends.len() < partitions => Some(UNUSED_PARTITIONS),
            TopicFitness::Unknown => Some(UNKNOWN_SETTINGS),
            TopicFitness::DeletesOldEvents => Some(HAS_RETENTION),
            TopicFitness::KeepsEvents => None,
        };
        let (after, stored) = is_known.then_some((position.after, position.sequence)).unzip();
        let firsts = found.iter().take(position.ends.len()).map(|(first, _)| first);
        let deleted = (fitness == TopicFitness::KeepsEvents).then(|| firsts.sum());
        let loss = self.find_loss(&position, is_known, deleted);
        position.deleted = deleted;
        let has_other_kinds = position.kinds != self.kinds;
        position.kinds.clone_from(&self.kinds);
        let findings = TopicFindings { after, stored, deleted, advice, loss, has_other_kinds };
        let _ = progress.send(Ok(KafkaProgress::Claimed(findings)));
        Ok((writer, position, fitness))
    }

    /// The losses that the relay does not repair, because an operator may have wanted them.
    fn find_loss(
        &self,
        position: &TopicPosition,
        is_known: bool,
        deleted: Option<i64>,
    ) -> Option<DestinationLoss> {
        let topic = &self.names.events;
        let is_empty = position.ends.iter().all(|end| *end == PartitionEnd::EMPTY);
        let cause = if is_empty && !is_known && !self.has_claimed {
            format!(
                "the Kafka topic {topic} has neither events nor a position, so it seems to be new"
            )
        } else if deleted? > position.deleted.max(self.deleted)? {
            format!("records were deleted from the Kafka topic {topic}")
        } else {
            return None;
        };
        let first_steps = "stop the relay, delete the topic and that of its position, and ";
        Some(DestinationLoss { cause, first_steps })
    }

    /// Writes one transaction, and returns the number of its records.
    fn write(
        &self,
        writer: &mut TransactionWriter,
        position: &mut TopicPosition,
        queue: &mut RecordQueue,
        jobs: &Receiver<KafkaJob>,
        window: &mut SendWindow,
    ) -> Result<usize, KafkaError> {
        let began = Instant::now();
        let mut records = 0;
        let records_max = window.transaction_limit().unwrap_or(TRANSACTION_RECORDS_MAX);
        writer.begin()?;
        while let Some(record) = queue.pop() {
            let is_suspect = self.suspect == Some(record.entry().sequence());
            writer.add(position, &record);
            records += 1;
            if is_suspect || records == records_max {
                break;
            }
            if writer.unconfirmed >= window.limit() {
                let unconfirmed = writer.unconfirmed;
                let waiting = Instant::now();
                writer.send_until(|writer| writer.unconfirmed < window.limit())?;
                window.adapt(unconfirmed - writer.unconfirmed, waiting.elapsed());
                if began.elapsed() >= BACKLOG_TIME_MAX {
                    break;
                }
            }
            if queue.is_empty() {
                writer.send_batches()?;
                let is_caught_up =
                    next_sequence(queue, jobs, Duration::ZERO).is_none() && !writer.has_backlog();
                let time_max = if is_caught_up { TRANSACTION_TIME_MAX } else { BACKLOG_TIME_MAX };
                if began.elapsed() >= time_max {
                    break;
                }
            }
            if next_sequence(queue, jobs, LINGER) == self.suspect {
                break;
            }
        }
        let committing = Instant::now();
        let result = writer.commit(position);
        window.adapt(if records == records_max { records } else { 0 }, committing.elapsed());

        match result {
            Err(KafkaError::BatchRefused { sequence, cause }) if records == 1 => {
                Err(KafkaError::EventRefused { sequence, cause })
            }
            result => result.map(|()| records),
        }
    }
}

/// Returns the end of each partition. If a transaction of a relay hangs, this aborts it and fails.
/// The next claim then takes its events for lost, and sends them again.
fn stable_ends(
    reader: &TopicReader,
    writer: &TransactionWriter,
    topic: &str,
    partitions: usize,
) -> Result<Vec<i64>, KafkaError> {
    match reader.wait_stable(topic, partitions)? {
        TopicStability::Stable(ends) => Ok(ends),
        TopicStability::Blocked(blocked) => {
            writer.abort_in(topic, &blocked)?;
            Err(KafkaError::Interrupted(format!(
                "an open transaction blocks the topic {topic}. If this lasts, look for it with \
                `kafka-transactions.sh find-hanging`, and abort it"
            )))
        }
    }
}

/// Without a position, the messages say among how many partitions the products were spread.
fn used_partitions(
    reader: &TopicReader,
    names: &TopicNames,
    found: &[(i64, PartitionEnd)],
) -> Result<usize, KafkaError> {
    let has_events = |(_, end): &(i64, PartitionEnd)| *end != PartitionEnd::EMPTY;
    if !found.iter().any(has_events) || found.last().is_some_and(has_events) {
        return Ok(found.len());
    }
    let announced = reader.announced_partitions(names, found.len())?;
    announced.ok_or_else(|| KafkaError::topic(&names.events, UNKNOWN_PARTITIONS))
}

/// Refills an empty queue, and returns the sequence of its first record.
fn next_sequence(
    queue: &mut RecordQueue,
    jobs: &Receiver<KafkaJob>,
    timeout: Duration,
) -> Option<u64> {
    if queue.is_empty()
        && let Ok(KafkaJob::Records(records)) = jobs.recv_timeout(timeout)
    {
        *queue = records.into();
    }
    queue.first_sequence()
}
