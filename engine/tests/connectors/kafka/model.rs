//! A model of one Kafka broker, with the transactions of KIP-98. librdkafka's mock neither fences
//! a producer nor hides open and aborted transactions.
//!
//! It speaks the highest version that it announces for each request. No transaction times out.

use std::collections::BTreeMap;
use std::sync::{Arc, Mutex, MutexGuard};
use std::time::Duration;

use bytes::{Buf, BufMut};
use sluice_testkit::{Acceptor, fixed_address};

use super::wire::{KafkaExchange, read_frame, write_frame};

pub(super) const PRODUCE: i16 = 0;
pub(super) const ADD_PARTITIONS: i16 = 24;
pub(super) const END_TRANSACTION: i16 = 26;
const FETCH: i16 = 1;

const OFFSET_OUT_OF_RANGE: i64 = 1;
const UNKNOWN_TOPIC: i64 = 3;
const MESSAGE_TOO_LARGE: i64 = 10;
const TOPIC_AUTHORIZATION_FAILED: i64 = 29;
const TOPIC_EXISTS: i64 = 36;
const OUT_OF_ORDER: i64 = 45;
const INVALID_EPOCH: i64 = 47;

type ModelHandler = fn(&mut BrokerState, &mut KafkaExchange<'_>);

/// The key, the version and the handler of each request. The gateway answers those of SASL.
const REQUESTS: [(i16, i64, ModelHandler); 15] = [
    (PRODUCE, 3, BrokerState::produce),
    (FETCH, 4, BrokerState::fetch),
    (2, 2, BrokerState::list_offsets),
    (3, 4, BrokerState::metadata),
    (10, 1, BrokerState::find_coordinator),
    (17, 1, |_, _| {}),
    (18, 3, |_, call| api_versions(call)),
    (19, 4, BrokerState::create_topics),
    (20, 0, BrokerState::delete_topics),
    (22, 1, BrokerState::init_producer),
    (ADD_PARTITIONS, 0, BrokerState::add_partitions),
    (END_TRANSACTION, 1, BrokerState::end_transaction),
    (32, 0, BrokerState::describe_configs),
    (33, 0, BrokerState::alter_configs),
    (36, 0, |_, _| {}),
];

pub(super) struct ModelBroker {
    pub(super) listener: Acceptor,
    state: Arc<Mutex<BrokerState>>,
}

impl ModelBroker {
    pub(super) fn start() -> Self {
        let address = fixed_address();
        let state = BrokerState { port: address.port().into(), ..BrokerState::default() };
        let state = Arc::new(Mutex::new(state));
        let shared = state.clone();
        let serve = move |mut stream: &std::net::TcpStream| loop {
            let frame = read_frame(&mut stream)?;
            let mut call = KafkaExchange::new(&frame);
            if call.key == FETCH {
                std::thread::sleep(Duration::from_millis(2));
            }
            let (_, _, handle) = REQUESTS.iter().find(|(key, ..)| *key == call.key).unwrap();
            handle(&mut shared.lock().unwrap(), &mut call);
            write_frame(&mut stream, &call.output)?;
        };
        Self { listener: Acceptor::start(address, serve), state }
    }

    pub(super) fn state(&self) -> MutexGuard<'_, BrokerState> {
        self.state.lock().unwrap()
    }
}

#[derive(Default)]
pub(super) struct BrokerState {
    pub(super) topics: BTreeMap<String, ModelTopic>,
    pub(super) denies_writes: bool,
    /// The number of requests that came from fenced producers.
    pub(super) fenced: usize,
    /// The transactional id and the epoch of each producer id.
    producers: Vec<(String, i16)>,
    port: i64,
}

#[derive(Clone, Default)]
pub(super) struct ModelTopic {
    pub(super) logs: Vec<PartitionLog>,
    pub(super) settings: BTreeMap<String, String>,
}

#[derive(Clone, Default)]
pub(super) struct PartitionLog {
    pub(super) start: i64,
    pub(super) end: i64,
    /// Each batch by the offset after it.
    batches: BTreeMap<i64, Vec<u8>>,
    /// The first offset of each producer's open transaction.
    open: BTreeMap<i64, i64>,
    /// The producer, the first offset and the offset of the marker.
    aborted: Vec<[i64; 3]>,
    /// The first sequence number, the length and the offset of each batch of a producer and epoch.
    accepted: BTreeMap<(i64, i16), Vec<[i64; 3]>>,
}

impl PartitionLog {
    fn visible_end(&self, is_committed: bool) -> i64 {
        self.open.values().copied().min().filter(|_| is_committed).unwrap_or(self.end)
    }

    fn append(&mut self, batch: &[u8], records: i64) -> i64 {
        self.batches.insert(self.end + records, [&self.end.to_be_bytes(), &batch[8..]].concat());
        self.end += records;
        self.end - records
    }
}

impl BrokerState {
    fn log(&mut self, topic: &str, partition: usize) -> Option<&mut PartitionLog> {
        self.topics.get_mut(topic)?.logs.get_mut(partition)
    }

    /// Reads a producer id and its epoch.
    fn check_epoch(&mut self, input: &mut &[u8]) -> Result<(i64, i16), i64> {
        let (id, epoch) = (input.get_i64(), input.get_i16());
        if self.producers.get(id as usize).is_some_and(|(_, newest)| *newest != epoch) {
            self.fenced += 1;
            return Err(INVALID_EPOCH);
        }
        Ok((id, epoch))
    }

    fn produce(&mut self, call: &mut KafkaExchange<'_>) {
        let (_id, _acks, _timeout) = (call.text(), call.input.get_i16(), call.input.get_i32());
        call.each_partition(&mut |call, topic, partition| {
            let stored = self.store(topic, partition, call.bytes());
            call.put("288", &[stored.err().unwrap_or(0), stored.unwrap_or(-1), -1]);
        });
        call.put("4", &[0]);
    }

    fn store(&mut self, topic: &str, partition: usize, batch: &[u8]) -> Result<i64, i64> {
        let mut fields = &batch[43..];
        let producer = self.check_epoch(&mut fields)?;
        let (first, records) = (fields.get_int(4), fields.get_int(4));
        let limit = self.topics.get(topic).ok_or(UNKNOWN_TOPIC)?.settings.get("max.message.bytes");
        if batch.len() > limit.map_or(1_048_588, |text| text.parse().unwrap()) {
            return Err(MESSAGE_TOO_LARGE);
        }
        let log = self.log(topic, partition).ok_or(UNKNOWN_TOPIC)?;
        if producer.0 >= 0 {
            let is_known = log.accepted.keys().any(|(id, _)| *id == producer.0);
            let accepted = log.accepted.entry(producer).or_default();
            if let Some(copy) =
                accepted.iter().rev().take(5).find(|old| old[..2] == [first, records])
            {
                return Ok(copy[2]);
            }
            // Like Kafka, a partition lets an unknown producer start with any number.
            if is_known && first != accepted.last().map_or(0, |last| last[0] + last[1]) {
                return Err(OUT_OF_ORDER);
            }
            accepted.push([first, records, log.end]);
            log.open.entry(producer.0).or_insert(log.end);
        }
        Ok(log.append(batch, records))
    }

    fn fetch(&mut self, call: &mut KafkaExchange<'_>) {
        call.input.advance(16);
        let is_committed = call.input.get_i8() == 1;
        call.put("4", &[0]).each_partition(&mut |call, topic, partition| {
            let (offset, _bytes_max) = (call.input.get_i64(), call.input.get_i32());
            let log = self.log(topic, partition);
            let error = if log.is_some() { OFFSET_OUT_OF_RANGE } else { UNKNOWN_TOPIC };
            let Some(log) = log.filter(|log| (log.start..=log.end).contains(&offset)) else {
                return call.put("2884", &[error, -1, -1, 0]).put_bytes(&[]);
            };
            let aborted: Vec<_> = log.aborted.iter().filter(|range| range[2] >= offset).collect();
            call.put("2884", &[0, log.end, log.visible_end(true), aborted.len() as i64]);
            for range in aborted {
                call.put("88", &range[..2]);
            }
            let end = log.visible_end(is_committed);
            let batches = log.batches.range(offset + 1..).take_while(|(after, _)| **after <= end);
            call.put_bytes(&batches.map(|(_, batch)| &batch[..]).collect::<Vec<_>>().concat());
        });
    }

    fn list_offsets(&mut self, call: &mut KafkaExchange<'_>) {
        let (_replica, is_committed) = (call.input.get_i32(), call.input.get_i8() == 1);
        call.put("4", &[0]).each_partition(&mut |call, topic, partition| {
            let (error, offset) = match (self.log(topic, partition), call.input.get_i64()) {
                (None, _) => (UNKNOWN_TOPIC, -1),
                (Some(log), -2) => (0, log.start),
                (Some(log), _) => (0, log.visible_end(is_committed)),
            };
            call.put("288", &[error, -1, offset]);
        });
    }

    fn metadata(&mut self, call: &mut KafkaExchange<'_>) {
        call.put("444", &[0, 1, 1]).put_text("127.0.0.1").put("42", &[self.port, -1]);
        for _ in 0..call.put_text("model").put("4", &[1]).echo() {
            let name = call.text();
            let partitions = self.topics.get(name).map_or(0, |topic| topic.logs.len() as i64);
            call.put("2", &[if partitions == 0 { UNKNOWN_TOPIC } else { 0 }]);
            call.put_text(name).put("14", &[0, partitions]);
            for partition in 0..partitions {
                // Broker 1 is the leader, the only replica, and in sync.
                call.put("2444444", &[0, partition, 1, 1, 1, 1, 1]);
            }
        }
    }

    fn find_coordinator(&mut self, call: &mut KafkaExchange<'_>) {
        call.put("4224", &[0, 0, -1, 1]).put_text("127.0.0.1").put("4", &[self.port]);
    }

    fn init_producer(&mut self, call: &mut KafkaExchange<'_>) {
        let name = call.text();
        let id = self.producers.iter().position(|(known, _)| known == name).unwrap_or_else(|| {
            self.producers.push((name.to_owned(), -1));
            self.producers.len() - 1
        });
        self.producers[id].1 += 1;
        let (id, epoch) = (id as i64, self.producers[id].1);
        self.write_markers((id, epoch), false);
        call.put("4282", &[0, 0, id, epoch.into()]);
    }

    fn add_partitions(&mut self, call: &mut KafkaExchange<'_>) {
        call.text();
        let denial = self.denies_writes.then_some(TOPIC_AUTHORIZATION_FAILED);
        let error = self.check_epoch(&mut call.input).err().or(denial).unwrap_or(0);
        call.put("4", &[0]).each_partition(&mut |call, _, _| _ = call.put("2", &[error]));
    }

    fn end_transaction(&mut self, call: &mut KafkaExchange<'_>) {
        call.text();
        let producer = self.check_epoch(&mut call.input);
        if let Ok(producer) = producer {
            self.write_markers(producer, call.input.get_i8() == 1);
        }
        call.put("42", &[0, producer.err().unwrap_or(0)]);
    }

    fn write_markers(&mut self, (id, epoch): (i64, i16), is_commit: bool) {
        // The length, the format 2, and the attributes of a control batch. Nobody checks the CRC.
        let mut marker = vec![0; 43];
        (marker[11], marker[16], marker[22]) = (66, 2, 0x30);
        marker.put_i64(id);
        marker.put_i16(epoch);
        marker.put_i32(-1);
        marker.put_i32(1);
        marker.put_slice(&[32, 0, 0, 0, 8, 0, 0, 0, is_commit.into(), 12, 0, 0, 0, 0, 0, 0, 0]);
        for log in self.topics.values_mut().flat_map(|topic| &mut topic.logs) {
            let Some(first) = log.open.remove(&id) else { continue };
            let offset = log.append(&marker, 1);
            log.aborted.extend((!is_commit).then_some([id, first, offset]));
        }
    }

    fn create_topics(&mut self, call: &mut KafkaExchange<'_>) {
        for _ in 0..call.put("4", &[0]).echo() {
            let (name, partitions) = (call.text(), call.input.get_i32());
            let (_replicas, _assignments) = (call.input.get_i16(), call.input.get_i32());
            let logs = vec![PartitionLog::default(); partitions.try_into().unwrap_or(3)];
            let error = if self.topics.contains_key(name) { TOPIC_EXISTS } else { 0 };
            let topic = ModelTopic { logs, settings: read_settings(call) };
            self.topics.entry(name.to_owned()).or_insert(topic);
            call.put_text(name).put("22", &[error, -1]);
        }
    }

    fn delete_topics(&mut self, call: &mut KafkaExchange<'_>) {
        for _ in 0..call.echo() {
            let name = call.text();
            call.put_text(name).put("2", &[self.topics.remove(name).map_or(UNKNOWN_TOPIC, |_| 0)]);
        }
    }

    fn describe_configs(&mut self, call: &mut KafkaExchange<'_>) {
        let name = answer_resource(call);
        let settings =
            self.topics.get(name).map(|topic| topic.settings.clone()).unwrap_or_default();
        call.put("4", &[settings.len() as i64]);
        for (key, value) in settings {
            call.put_text(&key).put_text(&value).put("111", &[0; 3]);
        }
    }

    fn alter_configs(&mut self, call: &mut KafkaExchange<'_>) {
        let name = answer_resource(call);
        self.topics.get_mut(name).unwrap().settings = read_settings(call);
    }
}

fn api_versions(call: &mut KafkaExchange<'_>) {
    call.put("21", &[0, REQUESTS.len() as i64 + 1]);
    for (key, version, _) in REQUESTS {
        call.put("2221", &[key.into(), 0, version, 0]);
    }
    call.put("41", &[0, 0]);
}

/// Begins the answer about the settings of one topic, and returns its name.
fn answer_resource<'a>(call: &mut KafkaExchange<'a>) -> &'a str {
    assert_eq!(call.put("4", &[0]).echo(), 1);
    let (kind, name) = (call.input.get_int(1), call.text());
    call.put("221", &[0, -1, kind]).put_text(name);
    name
}

fn read_settings(call: &mut KafkaExchange<'_>) -> BTreeMap<String, String> {
    let given = (0..call.input.get_i32()).map(|_| (call.text(), call.text()));
    let all = [("cleanup.policy", "delete")].into_iter().chain(given);
    all.map(|(key, value)| (key.to_owned(), value.to_owned())).collect()
}
