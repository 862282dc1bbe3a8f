//! Starts the server of a destination, and the command that sends the events to it.

use std::process::Command;
use std::time::{Duration, Instant};

use clap::ValueEnum;
use serde::Serialize;
use serde_json::json;
use sluice_client::Client;
use sluice_testkit::{
    JavaUse, KafkaCluster, MysqlFlavour, MysqlServer, NatsServer, PostgresServer, RabbitmqServer,
    RocketmqCluster,
};
use tempfile::NamedTempFile;

use crate::error::BenchError;
use crate::server::OwnedChild;
use crate::server::sluice::binary;

/// The `--source` of each relay.
pub(super) const SOURCE: &str = "bench";

/// The default exchange and topic of the relays.
pub(super) const TOPIC: &str = "sluice";

const POLL_INTERVAL: Duration = Duration::from_millis(10);

/// A connector that acknowledges nothing for this long has failed.
pub(super) const SILENCE_MAX: Duration = Duration::from_secs(120);

#[derive(Clone, Copy, Debug, Serialize, ValueEnum)]
#[serde(rename_all = "lowercase")]
pub(super) enum BrokerKind {
    Nats,
    Rabbitmq,
    Rocketmq,
    Kafka,
}

pub(super) enum DestinationServer {
    Postgres(PostgresServer),
    Mysql(MysqlServer),
    Nats(NatsServer),
    Rabbitmq(RabbitmqServer),
    Rocketmq(RocketmqCluster),
    Kafka(KafkaCluster),
}

impl BrokerKind {
    pub(super) fn check_built(self) -> Result<(), BenchError> {
        match matches!(self, Self::Kafka) && !cfg!(feature = "kafka") {
            true => Err(BenchError::Usage("Kafka needs a build with `--features kafka`")),
            false => Ok(()),
        }
    }

    /// Returns the server for the next round.
    pub(super) fn renew(self, server: DestinationServer) -> DestinationServer {
        if server.is_reused() {
            return server;
        }
        drop(server);
        self.start()
    }

    /// Call [`Self::check_built`] first. Panics if the server is not installed.
    pub(super) fn start(self) -> DestinationServer {
        use DestinationServer as Server;
        match self {
            Self::Nats => Server::Nats(NatsServer::start()),
            Self::Rabbitmq => {
                let server = RabbitmqServer::start();
                // Its files are in memory, and nobody reads the queue.
                server.declare_queue("orders", TOPIC, "#", json!({ "x-max-length": 1_000_000 }));
                Server::Rabbitmq(server)
            }
            Self::Rocketmq => Server::Rocketmq(RocketmqCluster::start(1, None, JavaUse::Benchmark)),
            Self::Kafka => Server::Kafka(KafkaCluster::start(3, None, JavaUse::Benchmark)),
        }
    }
}

impl DestinationServer {
    pub(super) fn url(&self) -> String {
        self.command().2
    }

    /// A broker in Java stays for all rounds, because it needs time to compile itself.
    pub(super) fn is_reused(&self) -> bool {
        matches!(self, Self::Kafka(_) | Self::Rocketmq(_))
    }

    /// A relay to Kafka would leave out the events that its topic has.
    fn new_topic(&self) -> Option<String> {
        matches!(self, Self::Kafka(_)).then(|| format!("{TOPIC}-{}", fastrand::u32(..)))
    }

    fn command(&self) -> (&'static str, &'static str, String) {
        match self {
            Self::Postgres(server) => ("postgres-sink", "--postgres", server.url()),
            Self::Mysql(server) => ("mysql-sink", "--mysql", server.url() + "?ssl-mode=disabled"),
            Self::Nats(server) => ("relay", "--nats", server.url()),
            Self::Rabbitmq(server) => ("relay", "--rabbitmq", server.url()),
            Self::Rocketmq(cluster) => ("relay", "--rocketmq", cluster.address().to_string()),
            Self::Kafka(cluster) => ("relay", "--kafka", cluster.open_addresses()),
        }
    }
}

/// A connector with a new group. Drop it before its destination.
pub(super) struct MeasuredConnector {
    child: OwnedChild,
    log: NamedTempFile,
    group: String,
    /// The group's cursor, and when it last moved.
    reached: (u64, Instant),
}

impl MeasuredConnector {
    /// Returns when the connector has reached its destination.
    pub(super) async fn start(
        client: &Client,
        url: &str,
        destination: &DestinationServer,
    ) -> Result<Self, BenchError> {
        Self::start_with(client, url, destination, &[]).await
    }

    /// The same with further flags.
    pub(super) async fn start_with(
        client: &Client,
        url: &str,
        destination: &DestinationServer,
        flags: &[&str],
    ) -> Result<Self, BenchError> {
        let ((name, flag, address), mut command) = (destination.command(), Command::new(binary()?));
        let group = format!("bench-{}", fastrand::u32(..));
        command.args([name, flag, &address, "--server", url, "--group", &group, "--json"]);
        command.args(flags);
        if name == "relay" {
            command.args(["--source", SOURCE]);
        }
        command.args(destination.new_topic().iter().flat_map(|topic| ["--topic", topic]));
        let spawned =
            NamedTempFile::new().and_then(|log| Ok((command.stdout(log.reopen()?).spawn()?, log)));
        let (child, log) = spawned.map_err(BenchError::io("starting a connector"))?;
        let mut connector =
            Self { child: OwnedChild(child), log, group, reached: (0, Instant::now()) };
        while !["\"connected\"", "\"started\""].iter().any(|it| connector.output().contains(it)) {
            connector.poll(client).await?;
        }
        Ok(connector)
    }

    /// Waits a moment, and returns the number of acknowledged events.
    pub(super) async fn poll(&mut self, client: &Client) -> Result<u64, BenchError> {
        tokio::time::sleep(POLL_INTERVAL).await;
        let cursor = client.group(&self.group).await?.map_or(0, |group| group.cursor);
        if cursor > self.reached.0 {
            self.reached = (cursor, Instant::now());
        }
        match matches!(self.child.0.try_wait(), Ok(None)) && self.reached.1.elapsed() < SILENCE_MAX
        {
            true => Ok(cursor),
            false => Err(failed(format!("the connector has stopped:\n{}", self.output()))),
        }
    }

    fn output(&self) -> String {
        std::fs::read_to_string(self.log.path()).unwrap_or_default()
    }
}

/// Each commit is synced, also in the binary log. The default buffer pool suits no shop.
pub(super) fn start_mysql(flavour: MysqlFlavour) -> MysqlServer {
    let flags = [
        "--log-bin=binlog",
        "--sync-binlog=1",
        "--binlog-format=ROW",
        "--innodb-buffer-pool-size=2G",
    ];
    MysqlServer::start_on_disk(flavour, &flags)
}

pub(super) fn failed(error: impl std::fmt::Display) -> BenchError {
    BenchError::Protocol(error.to_string())
}
