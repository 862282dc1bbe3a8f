//! Creates missing topics, and checks their settings.
//!
//! Deliberately not here: changes to an existing topic. The operator decides them.

use rdkafka::ClientConfig;
use rdkafka::admin::{AdminClient, AdminOptions, NewTopic, ResourceSpecifier, TopicReplication};
use rdkafka::error::{KafkaError as LibraryError, RDKafkaErrorCode as Code};
use rdkafka::metadata::Metadata;

use super::error::KafkaError;
use super::reports::{ANSWER_TIMEOUT, ClientReports};

/// The names that belong to one copy of the events.
#[derive(Clone, Debug)]
pub(super) struct TopicNames {
    pub(super) source: String,
    pub(super) events: String,
}

impl TopicNames {
    pub(super) fn position(&self) -> String {
        format!("{}.position", self.events)
    }

    pub(super) fn transactional_id(&self) -> String {
        format!("sluice-relay-{}", self.events)
    }
}

/// The limits after which Kafka deletes messages. -1 means none.
const RETENTION: [&str; 2] = ["retention.ms", "retention.bytes"];

/// What the settings of a usable topic mean for its events.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum TopicFitness {
    KeepsEvents,
    DeletesOldEvents,
    /// The broker does not show the settings.
    Unknown,
}

/// Creates the topic of the events or that of the position, with three replicas. If fewer brokers
/// are alive, others may be starting, so the defaults of the cluster decide.
pub(super) fn create_topic(
    config: &ClientConfig,
    name: &str,
    is_position: bool,
    brokers: usize,
) -> Result<(), KafkaError> {
    match create_with(config, name, is_position, brokers, !is_position) {
        // Some hosted services limit the retention. The relay then warns about it.
        Err(KafkaError::Topic { .. }) if !is_position => {
            create_with(config, name, is_position, brokers, false)
        }
        result => result,
    }
}

fn create_with(
    config: &ClientConfig,
    name: &str,
    is_position: bool,
    brokers: usize,
    keeps_events: bool,
) -> Result<(), KafkaError> {
    let replicas = TopicReplication::Fixed(if brokers >= 3 { 3 } else { -1 });
    let policy = if is_position { "compact" } else { "delete" };
    let topic = if is_position {
        // Kafka compacts only full segments. Some hosted services refuse smaller ones.
        NewTopic::new(name, 1, replicas).set("segment.bytes", "52428800")
    } else {
        // -1 means the broker's num.partitions.
        NewTopic::new(name, -1, replicas)
    };
    let topic = if brokers >= 3 { topic.set("min.insync.replicas", "2") } else { topic };
    let mut topic = topic.set("cleanup.policy", policy).set("compression.type", "producer");
    if keeps_events {
        topic = RETENTION.into_iter().fold(topic, |topic, limit| topic.set(limit, "-1"));
    }
    let admin: AdminClient<_> = config.create_with_context(ClientReports::default())?;
    let code = match wait_for(admin.create_topics([&topic], &admin_options()))? {
        Ok(results) => results.into_iter().find_map(Result::err).map(|(_, code)| code),
        Err(LibraryError::AdminOp(code)) => Some(code),
        Err(error) => return Err(error.into()),
    };
    match code {
        None | Some(Code::TopicAlreadyExists) => Ok(()),
        Some(
            code @ (Code::PolicyViolation
            | Code::InvalidConfig
            | Code::InvalidTopic
            | Code::UnsupportedFeature),
        ) => Err(KafkaError::topic(
            name,
            format!("it is missing; create it yourself with cleanup.policy={policy} ({code})"),
        )),
        Some(code) => Err(LibraryError::Global(code).into()),
    }
}

/// Refuses unsuitable settings.
pub(super) fn check_settings(
    config: &ClientConfig,
    name: &str,
    is_position: bool,
    metadata: &Metadata,
) -> Result<TopicFitness, KafkaError> {
    let admin: AdminClient<_> = config.create_with_context(ClientReports::default())?;
    // By default, librdkafka would wait for a controller, although each broker knows the answer.
    let partitions = metadata.topics().iter().flat_map(|topic| topic.partitions());
    let leader = partitions.map(|partition| partition.leader()).find(|id| *id >= 0);
    let topic = ResourceSpecifier::Topic(name);
    let options = admin_options().broker_id(leader);
    let describing = admin.describe_configs([&topic], &options);
    let settings = wait_for(describing)?.ok().and_then(|mut results| results.pop()?.ok());
    let value = |key| settings.as_ref()?.get(key)?.value.as_deref();
    let cause = match (value("cleanup.policy"), value("compression.type")) {
        (Some(policy), _) if is_position && policy != "compact" => {
            "retention would delete the position of the relay. Set cleanup.policy=compact"
        }
        (Some(policy), _) if !is_position && policy.contains("compact") => {
            "compaction would keep only the last event of each product. Set cleanup.policy=delete"
        }
        (_, Some("gzip" | "zstd")) => {
            "the relay cannot read gzip or zstd. Set compression.type to lz4, snappy or producer"
        }
        (None, _) => return Ok(TopicFitness::Unknown),
        _ if RETENTION.into_iter().any(|limit| value(limit).is_some_and(|it| it != "-1")) => {
            return Ok(TopicFitness::DeletesOldEvents);
        }
        _ => return Ok(TopicFitness::KeepsEvents),
    };
    Err(KafkaError::topic(name, cause))
}

fn admin_options() -> AdminOptions {
    AdminOptions::new().request_timeout(Some(ANSWER_TIMEOUT))
}

fn wait_for<T>(call: impl Future<Output = T>) -> Result<T, KafkaError> {
    let runtime = tokio::runtime::Builder::new_current_thread().build();
    Ok(runtime.map_err(|error| KafkaError::Interrupted(error.to_string()))?.block_on(call))
}
