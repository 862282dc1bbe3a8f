//! The transactional producer. All calls block. After an error, it is replaced by a new one, which
//! also aborts its transaction.
//!
//! librdkafka has one batch in flight for each partition. While further messages wait in its own
//! queue, its threads poll without a pause, and use a core for each broker. So the records wait
//! here, and it gets the next batch of a partition only when the last one is stored.

use std::collections::VecDeque;
use std::thread::sleep;
use std::time::{Duration, Instant};

use rdkafka::ClientConfig;
use rdkafka::error::{KafkaError as LibraryError, RDKafkaErrorCode as Code};
use rdkafka::message::Header;
use rdkafka::producer::{BaseProducer, BaseRecord, Producer};

use super::error::KafkaError;
use super::position::{PARTITIONS_HEADER, TopicPosition, partition_of_key};
use super::records::KafkaRecord;
use super::reports::{ANSWER_TIMEOUT, ClientReports};
use super::topics::TopicNames;

/// How long the open transaction of a dead relay blocks consumers, if no other relay starts.
const TRANSACTION_TIMEOUT_MS: &str = "30000";

/// The pause between two looks at the delivery reports. The crate's `flush` pauses for 100 ms.
const REPORT_PAUSE: Duration = Duration::from_micros(500);

/// librdkafka sends a batch that is not full after this time. The worker needs about 3 ms to fill
/// one, but longer on a busy machine.
const BATCH_LINGER: Duration = Duration::from_millis(10);

/// The default of `batch.size` in librdkafka.
const BATCH_BYTES_MAX: usize = 1_000_000;

/// Call `begin`, `add` for each record, and `commit`, all with the same position.
pub(super) struct TransactionWriter {
    producer: BaseProducer<ClientReports>,
    names: TopicNames,
    /// The number of sent messages whose reports have not been taken.
    unreported: usize,
    /// How many of their reports `partitions` has counted.
    counted_reports: usize,
    /// The number of events and gaps that wait or are in flight.
    pub(super) unconfirmed: usize,
    is_committing: bool,
    partitions: Vec<PartitionQueue>,
    batch_messages_max: usize,
    /// The offset of the last position that this producer has written.
    position_offset: i64,
    /// The end of each partition after the claim. One that becomes shorter may have lost the marker
    /// of an abort, and the next commit would then include the aborted messages.
    pub(super) claimed_ends: Vec<i64>,
}

/// What the open transaction has for one partition.
#[derive(Clone, Default)]
struct PartitionQueue {
    waiting: VecDeque<KafkaRecord>,
    in_flight: usize,
    is_used: bool,
}

impl TransactionWriter {
    /// Fences all earlier relays of the topic, and waits until their transaction has ended.
    pub(super) fn claim(
        config: &ClientConfig,
        names: &TopicNames,
        batch_messages_max: usize,
    ) -> Result<Self, KafkaError> {
        let producer: BaseProducer<ClientReports> = (config.clone())
            .set("transactional.id", names.transactional_id())
            .set("transaction.timeout.ms", TRANSACTION_TIMEOUT_MS)
            .set("batch.num.messages", batch_messages_max.to_string())
            .set("linger.ms", BATCH_LINGER.as_millis().to_string())
            // Only the statistics tell of a quota.
            .set("statistics.interval.ms", "1000")
            // The worker limits the size of a transaction.
            .set("queue.buffering.max.messages", "0")
            .create_with_context(ClientReports::default())?;
        // Without a connection and the leaders, librdkafka would wait for its timers.
        for topic in [&names.events, &names.position()] {
            producer.client().fetch_metadata(Some(topic), ANSWER_TIMEOUT)?;
        }
        producer.init_transactions(ANSWER_TIMEOUT).map_err(|error| claim_error(names, error))?;
        Ok(Self {
            producer,
            names: names.clone(),
            unreported: 0,
            counted_reports: 0,
            unconfirmed: 0,
            is_committing: false,
            partitions: Vec::new(),
            batch_messages_max,
            position_offset: -1,
            claimed_ends: Vec::new(),
        })
    }

    /// Ends a transaction of an earlier relay that the coordinator takes for ended, but these
    /// partitions do not. The next marker of the same producer does this, and a partition gets one
    /// only after a message. It must be an abort, because the lost marker may have been one.
    ///
    /// The writer must not be used afterwards.
    pub(super) fn abort_in(&self, topic: &str, partitions: &[usize]) -> Result<(), KafkaError> {
        self.producer.begin_transaction()?;
        for &at in partitions {
            let record = BaseRecord::with_opaque_to(topic, 0).partition(at as i32);
            let record = record.key("sluice-abort").payload("{}");
            self.producer.send(record).map_err(|(error, _)| self.first_cause(error.into()))?;
        }
        self.producer.flush(ANSWER_TIMEOUT)?;
        Ok(self.producer.abort_transaction(ANSWER_TIMEOUT)?)
    }

    pub(super) fn was_throttled(&self) -> bool {
        self.producer.context().lock().was_throttled
    }

    pub(super) fn begin(&mut self) -> Result<(), KafkaError> {
        self.partitions.clear();
        self.is_committing = false;
        Ok(self.producer.begin_transaction()?)
    }

    /// Adds a record to the transaction, unless its partition has it already.
    pub(super) fn add(&mut self, position: &mut TopicPosition, record: &KafkaRecord) {
        let sequence = record.entry().sequence();
        position.after = position.after.min(record.first_sequence().saturating_sub(1));
        position.sequence = sequence;
        let count = position.ends.len();
        self.partitions.resize_with(count, PartitionQueue::default);
        if record.entry().message().is_none() {
            return;
        }
        let partition = record.key().map(|key| partition_of_key(key, count));
        for at in partition.map_or(0..count, |at| at..at + 1) {
            if position.ends[at].sequence < sequence {
                position.ends[at].sequence = sequence;
                self.partitions[at].waiting.push_back(record.clone());
                self.unconfirmed += 1;
            }
        }
    }

    /// Sends the next batch to each partition that has none in flight. A request costs the brokers
    /// much more than a record, so a small batch waits while others are in flight.
    pub(super) fn send_batches(&mut self) -> Result<(), KafkaError> {
        self.poll();
        let reports = self.producer.context().lock();
        for (at, _) in &reports.offsets[self.counted_reports..] {
            // The report of the position comes when no event is in flight.
            let in_flight = &mut self.partitions[*at].in_flight;
            *in_flight = in_flight.saturating_sub(1);
            self.unconfirmed = self.unconfirmed.saturating_sub(1);
        }
        self.counted_reports = reports.offsets.len();
        drop(reports);
        let is_idle = self.counted_reports == self.unreported;
        for at in 0..self.partitions.len() {
            let partition = &self.partitions[at];
            let is_full = partition.waiting.len() >= self.batch_messages_max;
            if partition.in_flight == 0 && (is_full || is_idle || self.is_committing) {
                self.send_batch(at)?;
            }
        }
        Ok(())
    }

    /// Whether records arrive faster than a partition stores them.
    pub(super) fn has_backlog(&self) -> bool {
        self.partitions.iter().any(|partition| partition.waiting.len() >= self.batch_messages_max)
    }

    fn send_batch(&mut self, at: usize) -> Result<(), KafkaError> {
        let count = self.partitions.len();
        let mut bytes = 0;
        let began = Instant::now();
        while self.partitions[at].in_flight < self.batch_messages_max && bytes < BATCH_BYTES_MAX {
            let partition = &mut self.partitions[at];
            let Some(record) = partition.waiting.pop_front() else { break };
            partition.in_flight += 1;
            bytes += record.batch_bytes();
            let sequence = record.entry().sequence() as usize;
            let mut sent = BaseRecord::with_opaque_to(&self.names.events, sequence);
            sent.key = record.key();
            sent.headers = record.headers(&self.names.source);
            if !std::mem::replace(&mut partition.is_used, true) {
                let value = Some(&count.to_string());
                sent.headers =
                    sent.headers.map(|all| all.insert(Header { key: PARTITIONS_HEADER, value }));
            }
            let sent = sent.partition(at as i32).payload(record.payload());
            self.producer.send(sent).map_err(|(error, _)| self.first_cause(error.into()))?;
            self.unreported += 1;
            // Further records would miss this batch, and wait in librdkafka.
            if began.elapsed() >= BATCH_LINGER {
                break;
            }
        }
        Ok(())
    }

    /// Commits only if each message has landed after the previous end of its partition. Otherwise
    /// it would hide a loss, and come before the events that the relay must send again.
    pub(super) fn commit(&mut self, position: &mut TopicPosition) -> Result<(), KafkaError> {
        self.is_committing = true;
        let before = position.ends.clone();
        for (partition, offset) in self.take_offsets()? {
            if offset <= before[partition].offset || offset < self.claimed_ends[partition] {
                return Err(KafkaError::Truncated(partition));
            }
            position.ends[partition].offset = position.ends[partition].offset.max(offset);
        }
        let topic = self.names.position();
        let value = position.encode();
        let record = BaseRecord::with_opaque_to(&topic, 0).partition(0);
        let record = record.key(&self.names.events).payload(&value);
        self.producer.send(record).map_err(|(error, _)| self.first_cause(error.into()))?;
        self.unreported += 1;
        let (_, offset) = self.take_offsets().map_err(|error| match error {
            KafkaError::BatchRefused { cause, .. } => KafkaError::topic(&topic, cause),
            other => other,
        })?[0];
        let is_first = self.position_offset < 0;
        if offset <= std::mem::replace(&mut self.position_offset, offset) {
            return Err(KafkaError::Interrupted(format!("{topic} has lost committed messages")));
        }
        self.producer.commit_transaction(ANSWER_TIMEOUT).map_err(|error| {
            match error.rdkafka_error_code() {
                Some(Code::UnsupportedFeature) if is_first => {
                    let cause = format!("the broker cannot commit transactions: {error}");
                    KafkaError::topic(&self.names.events, cause)
                }
                _ => error.into(),
            }
        })
    }

    /// Runs the callbacks of all queued reports. A poll takes only one.
    pub(super) fn poll(&self) {
        loop {
            let queued = self.producer.in_flight_count();
            self.producer.poll(Duration::ZERO);
            if self.producer.in_flight_count() >= queued {
                return;
            }
        }
    }

    /// Sends the waiting records, and waits until all messages are stored.
    fn take_offsets(&mut self) -> Result<Vec<(usize, i64)>, KafkaError> {
        self.send_until(|writer| writer.counted_reports == writer.unreported)?;
        self.unreported = 0;
        self.counted_reports = 0;
        let mut reports = self.producer.context().lock();
        reports.connection = None;
        if reports.offsets.iter().any(|(_, offset)| *offset < 0) {
            return Err(KafkaError::Interrupted("a retry got no offset".to_owned()));
        }
        Ok(std::mem::take(&mut reports.offsets))
    }

    /// Sends the waiting records, until the condition holds.
    pub(super) fn send_until(&mut self, is_done: impl Fn(&Self) -> bool) -> Result<(), KafkaError> {
        let deadline = Instant::now() + ANSWER_TIMEOUT;
        loop {
            self.send_batches()?;
            let mut reports = self.producer.context().lock();
            if let Some(error) = reports.delivery.clone() {
                drop(reports);
                return Err(self.first_cause(error));
            }
            if is_done(self) {
                return Ok(());
            }
            if Instant::now() > deadline {
                let cause = match reports.was_throttled {
                    true => "a quota such as producer_byte_rate delays the messages too long",
                    false => "no broker confirms the messages; check the replicas that are in sync",
                };
                return Err(reports
                    .connection
                    .take()
                    .unwrap_or(KafkaError::Interrupted(cause.into())));
            }
            drop(reports);
            sleep(REPORT_PAUSE);
        }
    }

    /// After a failure, librdkafka purges and refuses all other messages. This finds the failure.
    fn first_cause(&self, error: KafkaError) -> KafkaError {
        self.producer.poll(Duration::from_millis(50));
        let mut reports = self.producer.context().lock();
        match (reports.delivery.take().unwrap_or(error), reports.transaction.take()) {
            (KafkaError::Interrupted(_), Some(cause)) if cause.contains("authorization failed") => {
                KafkaError::Denied(cause)
            }
            (KafkaError::Interrupted(_), Some(cause)) => KafkaError::Interrupted(cause),
            (error, _) => error,
        }
    }
}

fn claim_error(names: &TopicNames, error: LibraryError) -> KafkaError {
    match error.rdkafka_error_code() {
        Some(Code::InvalidTransactionTimeout | Code::UnsupportedFeature) => KafkaError::topic(
            &names.events,
            format!("the relay needs transactions of {TRANSACTION_TIMEOUT_MS} ms: {error}"),
        ),
        Some(Code::OperationTimedOut) => KafkaError::Interrupted(format!(
            "no coordinator of transactions answers ({error}). A cluster of fewer than three \
            brokers needs a lower transaction.state.log.replication.factor and min.isr"
        )),
        _ => error.into(),
    }
}
