//! Reads, writes and changes topics, as another program would. It shares no code with the relay.

use std::time::{Duration, Instant};

use serde_json::Value;
use sluice_relay::kafka::rdkafka::admin::{
    AdminClient, AdminOptions, AlterConfig, NewTopic, ResourceSpecifier, TopicReplication,
};
use sluice_relay::kafka::rdkafka::client::DefaultClientContext;
use sluice_relay::kafka::rdkafka::consumer::{BaseConsumer, Consumer};
use sluice_relay::kafka::rdkafka::error::KafkaError;
use sluice_relay::kafka::rdkafka::message::{Headers, OwnedMessage};
use sluice_relay::kafka::rdkafka::producer::{BaseProducer, BaseRecord, Producer};
use sluice_relay::kafka::rdkafka::{ClientConfig, Message, Offset, TopicPartitionList};
use sluice_testkit::{TIMEOUT, wait_until};

use crate::shop::block_on;
use crate::subject::Arrival;

pub(super) struct TopicClient(pub(super) ClientConfig);

impl TopicClient {
    pub(super) fn new(address: &str) -> Self {
        Self(ClientConfig::new().set("bootstrap.servers", address).clone())
    }

    /// Reads with `read_committed`, after the open transactions have ended.
    pub(super) fn read(&self, topic: &str) -> Vec<OwnedMessage> {
        let mut config = self.0.clone();
        let dirty: BaseConsumer =
            config.set("isolation.level", "read_uncommitted").create().unwrap();
        config.set("group.id", "reader").set("enable.auto.commit", "false");
        config.set("enable.partition.eof", "true").set("fetch.wait.max.ms", "5");
        let reader: BaseConsumer =
            config.set("isolation.level", "read_committed").create().unwrap();
        let metadata = reader.fetch_metadata(Some(topic), TIMEOUT).unwrap();
        let mut unread: Vec<i32> = (0..metadata.topics()[0].partitions().len() as i32).collect();
        let mut list = TopicPartitionList::new();
        for &partition in &unread {
            let mut bounds = None;
            wait_until("open transactions to end", || {
                bounds = dirty.fetch_watermarks(topic, partition, TIMEOUT).ok();
                bounds.is_some()
                    && bounds == reader.fetch_watermarks(topic, partition, TIMEOUT).ok()
            });
            list.add_partition_offset(topic, partition, Offset::Offset(bounds.unwrap().0)).unwrap();
        }
        reader.assign(&list).unwrap();
        let (mut messages, deadline) = (Vec::new(), Instant::now() + TIMEOUT);
        while !unread.is_empty() {
            assert!(Instant::now() < deadline, "{topic} has no end");
            match reader.poll(Duration::from_millis(100)) {
                Some(Err(KafkaError::PartitionEOF(done))) => unread.retain(|other| *other != done),
                Some(message) => messages.push(message.unwrap().detach()),
                None => {}
            }
        }
        messages
    }

    /// librdkafka chooses each partition, with its port of the Java client's partitioner.
    pub(super) fn write(&self, topic: &str, messages: &[OwnedMessage]) {
        let mut config = self.0.clone();
        config.set("partitioner", "murmur2").set("max.in.flight", "1");
        let producer: BaseProducer = config.create().unwrap();
        producer.client().fetch_metadata(Some(topic), TIMEOUT).unwrap();
        for message in messages {
            let mut record = BaseRecord::to(topic);
            (record.key, record.payload) = (message.key(), message.payload());
            record.headers = message.headers().cloned();
            producer.send(record).unwrap();
        }
        producer.flush(TIMEOUT).unwrap();
    }

    /// Deletes the topic if it exists, and creates it.
    pub(super) fn renew(&self, topic: &str, partitions: i32) {
        let (admin, options) = (self.admin(), AdminOptions::new());
        block_on(admin.delete_topics(&[topic], &options)).unwrap();
        let policy = if topic.ends_with(".position") { "compact" } else { "delete" };
        let new = NewTopic::new(topic, partitions, TopicReplication::Fixed(1))
            .set("cleanup.policy", policy);
        wait_until("a new topic", || {
            block_on(admin.create_topics([&new], &options)).unwrap()[0].is_ok()
        });
    }

    /// All other settings return to their defaults.
    pub(super) fn configure(&self, topic: &str, key: &str, value: &str) {
        let change = AlterConfig::new(ResourceSpecifier::Topic(topic)).set(key, value);
        let results = block_on(self.admin().alter_configs([&change], &AdminOptions::new()));
        results.unwrap().remove(0).unwrap();
    }

    fn admin(&self) -> AdminClient<DefaultClientContext> {
        self.0.create().unwrap()
    }
}

pub(super) fn header(message: &OwnedMessage, name: &str) -> Option<String> {
    let value = message.headers()?.iter().find(|header| header.key == name)?.value?;
    Some(String::from_utf8(value.to_vec()).unwrap())
}

/// Checks the key and the headers. Returns `None` for the message of another program.
pub(super) fn arrival(message: &OwnedMessage) -> Option<Arrival> {
    let id = header(message, "Sluice-Sequence")?;
    let event: Value = serde_json::from_slice(message.payload().unwrap()).unwrap();
    assert_eq!(id, event["sequence"].to_string());
    assert_eq!(header(message, "Sluice-Kind").as_deref(), event["kind"].as_str());
    assert_eq!(message.key(), event["product_str"].as_str().map(str::as_bytes), "{event}");
    Some(Arrival { id, traceparent: header(message, "traceparent"), event })
}
