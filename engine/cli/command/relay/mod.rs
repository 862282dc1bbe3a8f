//! `sluice relay`: publishes the event stream to a message broker or a webhook until it receives
//! SIGTERM or SIGINT. Each module has the flags of its destination.
//!
//! Deliberately not here: the delivery guarantees and their implementation ([`sluice_relay`]).

mod kafka;
mod nats;
mod rabbitmq;
mod rocketmq;
mod webhook;

use std::env;
use std::path::PathBuf;
use std::time::Duration;

use clap::{ArgGroup, Args};
use serde_json::json;
use sluice_client::certificates::{ClientCertificate, client_config, read_authorities};
use sluice_client::{Client, ConsumeError, EventKind};
#[cfg(feature = "kafka")]
use sluice_relay::kafka::KafkaDestination;
use sluice_relay::nats::NatsTarget;
use sluice_relay::rocketmq::RocketmqTarget;
use sluice_relay::webhook::{WebhookSecrets, WebhookTarget};
use sluice_relay::{
    Destination, DestinationError, GROUP_DEFAULT, PushDestination, PushRelay, Relay, RelayError,
    RelayNotice, SettingError, TargetSyntaxError,
};
use sluice_server::metrics::services::ServiceKind;
use tokio_rustls::rustls::RootCertStore;

use super::connector::{ConnectorArgs, ConnectorKind, ConnectorMonitor, GroupReport};
use super::input::arguments::parse_group;
use super::input::file::usage_error;
use super::output::{CommandError, Exit};
use super::stream::tail::parse_kind;

/// How old the totals in the metrics and in the progress can be.
const COUNT_INTERVAL: Duration = Duration::from_millis(100);

/// Copy the events to NATS, Kafka, RabbitMQ, RocketMQ or a webhook.
#[derive(Debug, Args)]
#[command(group(
    ArgGroup::new("destination")
        .args(["nats", "kafka", "rabbitmq", "rocketmq", "webhook"])
        .required(true)
        .multiple(true)
))]
#[command(group(ArgGroup::new("has_topics").args(["kafka", "rocketmq"]).multiple(true)))]
#[command(
    override_usage = "sluice relay <--nats|--kafka|--rabbitmq|--rocketmq|--webhook> <ADDRESS>"
)]
pub struct RelayArgs {
    /// Consumer group of this command. No other consumer may use it. It is created if it does not
    /// exist [default: relay-nats, relay-kafka, relay-rabbitmq, relay-rocketmq or relay-webhook]
    #[arg(long, value_parser = parse_group)]
    group: Option<String>,
    /// Name that distinguishes these messages from those of other clusters [default: the id of the
    /// cluster, from before any restore]
    #[arg(long, value_name = "NAME")]
    source: Option<String>,
    /// Publish to this topic of Kafka or RocketMQ. In Kafka, it and NAME.position are created if
    /// they are missing
    #[arg(long, value_name = "NAME", default_value = "sluice", requires = "has_topics")]
    topic: String,
    /// Send only these kinds of events, such as confirmed,returned [default: all]
    #[arg(long, value_name = "KIND,…", value_parser = parse_kind, value_delimiter = ',')]
    kinds: Vec<EventKind>,
    /// Leave out a gap message that RabbitMQ or the webhook refuses, instead of repeating it
    #[arg(long)]
    accept_gap: bool,
    #[command(flatten)]
    nats: nats::NatsArgs,
    #[command(flatten)]
    kafka: kafka::KafkaArgs,
    #[command(flatten)]
    rabbitmq: rabbitmq::RabbitmqArgs,
    #[command(flatten)]
    rocketmq: rocketmq::RocketmqArgs,
    #[command(flatten)]
    webhook: webhook::WebhookArgs,
    #[command(flatten)]
    connector: ConnectorArgs,
}

/// What is checked before the command connects to Sluice.
enum RelayTarget {
    Nats(NatsTarget),
    #[cfg(feature = "kafka")]
    Kafka(sluice_relay::kafka::KafkaTarget),
    #[cfg(feature = "rabbitmq")]
    Rabbitmq(sluice_relay::rabbitmq::RabbitmqTarget),
    Rocketmq(RocketmqTarget),
    Webhook((WebhookTarget, WebhookSecrets)),
}

impl RelayArgs {
    pub(super) fn run(&self) -> Exit {
        self.connector.run("relay", self.target(), async |client, target, monitor| {
            let source = match &self.source {
                Some(name) => name.clone(),
                None => (client.restore_status().await?.map(|status| status.origin()))
                    .or(client.cluster_id())
                    .expect("a connected client knows the id of its cluster")
                    .to_string(),
            };
            match target {
                RelayTarget::Nats(target) => {
                    let nats = self.nats.destination(target, source)?;
                    self.copy(client, nats, GROUP_DEFAULT, monitor).await
                }
                #[cfg(feature = "rabbitmq")]
                RelayTarget::Rabbitmq(target) => {
                    let rabbitmq = self.rabbitmq.destination(target, source)?;
                    self.push(client, rabbitmq.into(), monitor).await
                }
                #[cfg(feature = "kafka")]
                RelayTarget::Kafka(target) => {
                    let kafka = KafkaDestination::new(target, source)?.topic(&self.topic)?;
                    self.copy(client, kafka, "relay-kafka", monitor).await
                }
                RelayTarget::Rocketmq(target) => {
                    let rocketmq = self.rocketmq.destination(target, source, &self.topic)?;
                    self.push(client, rocketmq.into(), monitor).await
                }
                RelayTarget::Webhook(target) => {
                    let webhook = self.webhook.destination(target, source)?;
                    self.push(client, webhook.into(), monitor).await
                }
            }
        })
    }

    pub(super) fn check(&self) -> Result<(), CommandError> {
        // The default is the id of the cluster, which is always a valid name.
        let source = self.source.clone().unwrap_or_else(|| "cluster".to_owned());
        match self.target()? {
            RelayTarget::Nats(target) => _ = self.nats.destination(target, source)?,
            #[cfg(feature = "rabbitmq")]
            RelayTarget::Rabbitmq(target) => _ = self.rabbitmq.destination(target, source)?,
            #[cfg(feature = "kafka")]
            RelayTarget::Kafka(target) => {
                _ = KafkaDestination::new(target, source)?.topic(&self.topic)?;
            }
            RelayTarget::Rocketmq(target) => {
                _ = self.rocketmq.destination(target, source, &self.topic)?;
            }
            RelayTarget::Webhook(target) => _ = self.webhook.destination(target, source)?,
        }
        check_files(self.nats.login.files())?;
        #[cfg(feature = "rabbitmq")]
        check_files(self.rabbitmq.files())?;
        #[cfg(feature = "kafka")]
        check_files(self.kafka.files())?;
        check_files(self.rocketmq.files())?;
        check_files(self.webhook.files())?;
        self.connector.remote.credentials().check()
    }

    fn target(&self) -> Result<RelayTarget, CommandError> {
        let (kind, address) = self.address()?;
        kind.check_address(address)?;
        Ok(match kind {
            ConnectorKind::Nats => RelayTarget::Nats(self.nats.login.target(address)?),
            #[cfg(feature = "rabbitmq")]
            ConnectorKind::Rabbitmq => RelayTarget::Rabbitmq(self.rabbitmq.target(address)?),
            #[cfg(feature = "kafka")]
            ConnectorKind::Kafka => RelayTarget::Kafka(self.kafka.target(address)?),
            ConnectorKind::Rocketmq => RelayTarget::Rocketmq(self.rocketmq.target(address)?),
            ConnectorKind::Webhook => RelayTarget::Webhook(self.webhook.target(address)?),
            other => return Err(other.not_built()),
        })
    }

    /// Returns the one destination. Several relays may share an environment, so a flag comes before
    /// the variables of other destinations.
    fn address(&self) -> Result<(ConnectorKind, &str), CommandError> {
        let mut given = vec![
            (ConnectorKind::Nats, "--nats", &self.nats.nats),
            (ConnectorKind::Kafka, "--kafka", &self.kafka.kafka),
            (ConnectorKind::Rabbitmq, "--rabbitmq", &self.rabbitmq.rabbitmq),
            (ConnectorKind::Rocketmq, "--rocketmq", &self.rocketmq.rocketmq),
            (ConnectorKind::Webhook, "--webhook", &self.webhook.webhook),
        ];
        given.retain(|(.., address)| address.is_some());
        let flags: Vec<&str> = given.iter().map(|(_, flag, _)| *flag).collect();
        if given.len() > 1 {
            given.retain(|(_, flag, _)| {
                env::args_os().any(|word| word.to_string_lossy().split('=').next() == Some(flag))
            });
        }
        if let [(kind, _, Some(address))] = given[..] {
            return Ok((kind, address));
        }
        let why = format!(
            "a relay has one destination, but flags or variables set {}: run one relay for each",
            flags.join(" and ")
        );
        Err(CommandError::new(Exit::Usage, "usage", why))
    }

    /// Stores each event exactly once.
    async fn copy(
        &self,
        client: Client,
        destination: impl Destination,
        default_group: &str,
        monitor: &ConnectorMonitor,
    ) -> Result<(), CommandError> {
        let group = self.group.as_deref().unwrap_or(default_group);
        let report = monitor.watch(ServiceKind::Relay, group);
        let stop = monitor.stop_signal()?;
        let relay = Relay::new(client, destination).group(group).kinds(&self.kinds);
        let relay = relay.progress_every(COUNT_INTERVAL);
        report.count(relay.run(stop, |notice| report_notice(&report, group, &notice)).await?);
        Ok(())
    }

    /// Sends each event at least once.
    async fn push(
        &self,
        client: Client,
        destination: PushDestination,
        monitor: &ConnectorMonitor,
    ) -> Result<(), CommandError> {
        let group = self.group.as_deref().unwrap_or(destination.default_group());
        let report = monitor.watch(ServiceKind::Relay, group);
        let stop = monitor.stop_signal()?;
        let relay = PushRelay::new(client, destination).group(group).kinds(&self.kinds);
        let relay = relay.accept_gaps(self.accept_gap).progress_every(Duration::ZERO);
        report.count(relay.run(stop, |notice| report_notice(&report, group, &notice)).await?);
        Ok(())
    }
}

#[warn(clippy::wildcard_enum_match_arm)]
fn report_notice(report: &GroupReport, group: &str, notice: &RelayNotice<'_>) {
    let mut text = notice.to_string();
    let (state, fields) = match notice {
        RelayNotice::Progress(counts) => return report.count(*counts),
        RelayNotice::Standby => ("standby", json!({})),
        RelayNotice::Started { after, .. } => ("started", json!({ "after": after })),
        RelayNotice::MovedBack { from, to } => ("moved_back", json!({ "from": from, "to": to })),
        RelayNotice::Gap { from, to } => ("gap", json!({ "from": from, "to": to })),
        RelayNotice::GapSkipped { from, to } => ("skipped", json!({ "from": from, "to": to })),
        RelayNotice::GapRefused { from, to, message } => {
            ("gap_refused", json!({ "from": from, "to": to, "message": message }))
        }
        RelayNotice::Lost { message } => ("lost", json!({ "message": message })),
        RelayNotice::DeadLetter { sequence, attempts } => {
            text += &redrive_advice(group, *sequence);
            ("dead_letter", json!({ "sequence": sequence, "attempts": attempts, "message": text }))
        }
        RelayNotice::Restarting { error, pause } => {
            let mut message = error.to_string();
            if let RelayError::MissingEvent { sequence } = error {
                message += &redrive_advice(group, *sequence);
            }
            let pause_ms = pause.as_millis() as u64;
            text = format!("{message}; starting again in {pause_ms} ms");
            ("restarting", json!({ "message": message, "retry_in_ms": pause_ms }))
        }
        RelayNotice::ConsumerError { .. } | RelayNotice::Advice(_) => {
            ("note", json!({ "message": text }))
        }
        _ => ("note", json!({ "message": text })),
    };
    report.notice(state, fields, &text);
}

/// A destination reads these files only when it connects.
fn check_files(
    [secret, trust, certificate, key]: [&Option<PathBuf>; 4],
) -> Result<(), CommandError> {
    if let Some(path) = secret {
        sluice_input::read_text_file(path)
            .map_err(|error| usage_error(format!("cannot read {}: {error}", path.display())))?;
    }
    let pair = certificate.clone().zip(key.clone());
    let own = pair.map(|(certificate, key)| ClientCertificate { certificate, key });
    let authorities = trust.as_deref().map_or_else(|| Ok(RootCertStore::empty()), read_authorities);
    let config = authorities.and_then(|authorities| client_config(authorities, own.as_ref()));
    config.map(drop).map_err(|error| usage_error(error.to_string()))
}

fn redrive_advice(group: &str, sequence: u64) -> String {
    format!(
        ". See `sluice dead list {group}`, and send it again with `sluice dead redrive {group} \
         {sequence}`"
    )
}

impl From<TargetSyntaxError> for CommandError {
    fn from(error: TargetSyntaxError) -> Self {
        Self::new(Exit::Usage, "usage", error.to_string())
    }
}

impl From<SettingError> for CommandError {
    fn from(error: SettingError) -> Self {
        Self::new(Exit::Usage, "usage", error.to_string())
    }
}

/// The relay returns only errors that an operator has to fix. After all other errors, it retries by
/// itself.
impl From<RelayError> for CommandError {
    #[warn(clippy::wildcard_enum_match_arm)]
    fn from(error: RelayError) -> Self {
        match error {
            RelayError::Call(error) | RelayError::Consume(ConsumeError::Call(error)) => {
                error.into()
            }
            RelayError::Destination(DestinationError::Permanent(error)) => {
                Self::new(Exit::Usage, "destination", error.to_string())
            }
            RelayError::OtherDestination { message } => {
                Self::new(Exit::Usage, "other_destination", message)
            }
            RelayError::FilteredGroup { .. }
            | RelayError::DestinationAhead { .. }
            | RelayError::Consume(_) => Self::new(Exit::Usage, "usage", error.to_string()),
            RelayError::Destination(_)
            | RelayError::OtherRelayActive
            | RelayError::OtherMemberJoined
            | RelayError::AcknowledgedButNotStored { .. }
            | RelayError::MissingEvent { .. }
            | RelayError::GroupChanged
            | RelayError::BindingChanged => {
                Self::new(Exit::Unavailable, "unavailable", error.to_string())
            }
            _ => Self::new(Exit::Unavailable, "unavailable", error.to_string()),
        }
    }
}
