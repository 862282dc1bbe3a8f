//! A cluster of Apache Kafka. Each node is a broker and a controller.

use std::fs;
use std::net::SocketAddr;
use std::process::Command;

use serde_json::Value;
use sluice_access::test_certificates::TestCertificates;
use tempfile::TempDir;

use crate::fixed_address;
use crate::foreign_process::{ForeignProcess, PASSWORD, output_of};
use crate::java::{JavaUse, json_lines};

/// The nodes have the ids 0, 1 and so on. Each method panics if it fails.
#[derive(Debug)]
pub struct KafkaCluster {
    nodes: Vec<KafkaNode>,
    java: JavaUse,
    /// The relay recognises its destination by it.
    id: String,
    folder: TempDir,
}

#[derive(Debug)]
struct KafkaNode {
    process: Option<ForeignProcess>,
    /// Without TLS and a login. Its users may do everything.
    open: SocketAddr,
    /// With SCRAM and ACLs, and with TLS if the cluster has certificates.
    secured: SocketAddr,
    controller: SocketAddr,
}

impl KafkaCluster {
    /// Starts the nodes, and waits until they serve.
    pub fn start(size: usize, tls: Option<&TestCertificates>, java: JavaUse) -> Self {
        Self::launch(size, tls, java, format!("SluiceTestsPort{:06}A", fixed_address().port()))
    }

    /// One node with the id that Apache's image gives to each cluster by default.
    pub fn start_with_default_id() -> Self {
        Self::launch(1, None, JavaUse::Test, "5L6g3nShT-eMCtK--X86sw".to_owned())
    }

    fn launch(size: usize, tls: Option<&TestCertificates>, java: JavaUse, id: String) -> Self {
        let node = |_| KafkaNode {
            process: None,
            open: fixed_address(),
            secured: fixed_address(),
            controller: fixed_address(),
        };
        let nodes: Vec<_> = (0..size).map(node).collect();
        let mut cluster = Self { nodes, java, id, folder: java.folder() };
        for id in 0..size {
            let settings = cluster.settings(id, tls);
            fs::write(cluster.folder.path().join(format!("{id}.properties")), settings)
                .expect("the folder is writable");
            cluster.spawn(id);
        }
        (0..size).for_each(|id| cluster.wait_for(id));
        cluster
    }

    /// The addresses without TLS and a login, with commas.
    pub fn open_addresses(&self) -> String {
        self.nodes.iter().map(|node| node.open.to_string()).collect::<Vec<_>>().join(",")
    }

    /// The addresses that need a login.
    pub fn secured_addresses(&self) -> String {
        self.nodes.iter().map(|node| node.secured.to_string()).collect::<Vec<_>>().join(",")
    }

    /// Creates the user `shop` with [`PASSWORD`], who may do nothing yet.
    pub fn add_user(&self) {
        self.run(&format!("user shop {PASSWORD}"));
    }

    /// Runs a command of `KafkaTool.java`, and returns its output.
    pub fn run(&self, line: &str) -> String {
        let mut tool = self.java("KafkaTool", "error");
        output_of(tool.arg(self.open_addresses()).args(line.split(' '))).expect("the tool succeeds")
    }

    /// The messages of a topic, as Kafka's consumer gets them with `read_committed`.
    pub fn read(&self, topic: &str) -> Vec<Value> {
        json_lines(&self.run(&format!("read {topic} read_committed")))
    }

    /// Runs `kafka-producer-perf-test` with these further arguments, and returns its output.
    pub fn run_producer_test(&self, arguments: &[&str]) -> String {
        let mut test = self.java("org.apache.kafka.tools.ProducerPerformance", "error");
        test.args(["--bootstrap-server", &self.open_addresses()]).args(arguments);
        output_of(&mut test).expect("the producer succeeds")
    }

    /// Ends a node with SIGKILL.
    pub fn kill(&mut self, id: usize) {
        self.nodes[id].process = None;
    }

    /// Removes the last batch of a short partition, such as `sluice-0`, from a killed node.
    pub fn cut_last_batch(&self, id: usize, partition: &str) {
        let path = self.folder.path().join(format!("data-{id}/{partition}/{:020}.log", 0));
        let log = fs::read(&path).expect("the node has the partition");
        let mut last = None;
        let mut next = 0;
        // A batch begins with its offset in 8 bytes, and the length of its rest in 4.
        while let Some(length) = log.get(next + 8..).and_then(<[u8]>::first_chunk) {
            last = Some(next);
            next += 12 + u32::from_be_bytes(*length) as usize;
        }
        let kept = &log[..last.expect("the partition has a batch")];
        fs::write(path, kept).expect("the folder is writable");
    }

    /// Starts a node again, and waits until it serves.
    pub fn restart(&mut self, id: usize) {
        self.spawn(id);
        self.wait_for(id);
    }

    /// The process of a node that runs.
    pub fn process(&self, id: usize) -> &ForeignProcess {
        self.nodes[id].process.as_ref().expect("the node runs")
    }

    fn java(&self, class: &str, log_level: &str) -> Command {
        let mut command = self.java.command("kafka", self.folder.path());
        command.arg(format!("-Dorg.slf4j.simpleLogger.defaultLogLevel={log_level}"));
        command.args(["-Dorg.slf4j.simpleLogger.log.kafka.server.KafkaRaftServer=info", class]);
        command
    }

    fn spawn(&mut self, id: usize) {
        let log = self.folder.path().join(format!("{id}.log"));
        fs::write(&log, "").expect("the folder is writable");
        let mut broker = self.java("KafkaTool", "warn");
        broker.args(["serve", &format!("{id}.properties"), &self.id]);
        self.nodes[id].process = Some(ForeignProcess::spawn(&mut broker, &log));
    }

    fn wait_for(&mut self, id: usize) {
        let log = self.folder.path().join(format!("{id}.log"));
        let has_started = || fs::read_to_string(&log).is_ok_and(|it| it.contains("Server started"));
        self.nodes[id].process.as_mut().expect("it was spawned").wait_until("Kafka", has_started);
    }

    fn settings(&self, id: usize, tls: Option<&TestCertificates>) -> String {
        let KafkaNode { open, secured, controller, .. } = self.nodes[id];
        let voters =
            self.nodes.iter().enumerate().map(|(id, it)| format!("{id}@{}", it.controller));
        let voters = voters.collect::<Vec<_>>().join(",");
        let replicas = self.nodes.len();
        let majority = replicas / 2 + 1;
        let mut protocol = "SASL_PLAINTEXT\n".to_owned();
        if let Some(files) = tls {
            let read = |path| fs::read_to_string(path).expect("the certificates exist");
            let store = read(&files.key) + &read(&files.certificate);
            fs::write(self.folder.path().join("store.pem"), store).expect("the folder is writable");
            protocol = "SASL_SSL\nssl.keystore.type=PEM\nssl.keystore.location=store.pem\n".into();
        }
        format!(
            "process.roles=broker,controller
            node.id={id}
            log.dirs=data-{id}
            controller.quorum.voters={voters}
            listeners=OPEN://{open},SECURED://{secured},CONTROLLER://{controller}
            controller.listener.names=CONTROLLER
            inter.broker.listener.name=OPEN
            listener.security.protocol.map=OPEN:PLAINTEXT,CONTROLLER:PLAINTEXT,SECURED:{protocol}
            sasl.enabled.mechanisms=SCRAM-SHA-512
            listener.name.secured.scram-sha-512.sasl.jaas.config=\
                org.apache.kafka.common.security.scram.ScramLoginModule required;
            authorizer.class.name=org.apache.kafka.metadata.authorizer.StandardAuthorizer
            super.users=User:ANONYMOUS
            auto.create.topics.enable=false
            num.partitions=3
            min.insync.replicas={majority}
            offsets.topic.num.partitions=1
            offsets.topic.replication.factor={replicas}
            transaction.state.log.num.partitions=1
            transaction.state.log.replication.factor={replicas}
            transaction.state.log.min.isr={majority}
            log.cleaner.dedupe.buffer.size=2097152
            log.initial.task.delay.ms=0
            log.retention.check.interval.ms=500\n"
        )
    }
}
