//! The relay to Apache Kafka. Kafka's Java consumer reads what has arrived.

use std::cell::RefCell;
use std::path::Path;
use std::rc::Rc;

use serde_json::Value;
use sluice_testkit::{JavaUse, KafkaCluster, PASSWORD, wait_until};

use crate::comparison::compare;
use crate::connector::GROUP;
use crate::questions::QuestionSubject;
use crate::scenarios;
use crate::shop::HABITS;
use crate::subject::{
    AfterFailover, AfterRefusal, Arrival, Arrivals, HEALTHY_BYTES_MAX, Setup, Subject,
};
use crate::trial::Trial;

#[derive(Clone)]
pub(crate) struct ApacheKafka {
    cluster: Rc<RefCell<KafkaCluster>>,
    /// The node that the next fault hits.
    victim: usize,
}

thread_local! {
    /// The cluster that this test has started last.
    static STARTED: RefCell<Option<ApacheKafka>> = const { RefCell::new(None) };
}

fn start(setup: Setup<'_>) -> Box<dyn Subject> {
    let start = |size, tls| KafkaCluster::start(size, tls, JavaUse::Test);
    let cluster = match setup {
        Setup::Single => start(1, None),
        Setup::Replicated => start(3, None),
        Setup::Tls(certificates) => {
            let cluster = start(1, Some(certificates));
            cluster.add_user();
            cluster.run("allow shop sluice");
            cluster
        }
    };
    let kafka = ApacheKafka { cluster: Rc::new(cluster.into()), victim: 0 };
    STARTED.set(Some(kafka.clone()));
    Box::new(kafka)
}

fn open_trial(setup: Setup<'_>) -> (Trial, ApacheKafka) {
    (Trial::new(start, setup, 1), STARTED.take().unwrap())
}

fn arrival(message: &Value) -> Arrival {
    let text = |name: &str| message[name].as_str().map(String::from);
    let event: Value = text("value").unwrap().parse().unwrap();
    assert_eq!(message["key"], event["product_str"]);
    Arrival { id: text("Sluice-Sequence").unwrap(), traceparent: text("traceparent"), event }
}

impl ApacheKafka {
    pub(crate) fn delete_records(&mut self) {
        self.run("purge sluice");
    }

    pub(crate) fn add_partitions(&mut self) {
        self.run("grow sluice 6");
    }

    pub(crate) fn forbid_writes(&mut self) {
        self.run("revoke shop WRITE sluice");
    }

    pub(crate) fn allow_writes(&mut self) {
        self.run("grant shop WRITE sluice");
    }

    pub(crate) fn delete_topic(&mut self) {
        self.run("delete sluice");
    }

    pub(crate) fn delete_both_topics(&mut self) {
        self.run("delete sluice sluice.position");
    }

    fn run(&self, line: &str) -> String {
        self.cluster.borrow().run(line)
    }

    fn first_number(&self, line: &str) -> usize {
        self.run(line).lines().next().unwrap().parse().unwrap()
    }
}

impl QuestionSubject for ApacheKafka {
    fn start_with_login() -> Self {
        let cluster = KafkaCluster::start_with_default_id();
        cluster.add_user();
        cluster.run("allow shop sluice");
        cluster.run("grant shop DESCRIBE_CONFIGS sluice sluice.position");
        Self { cluster: Rc::new(cluster.into()), victim: 0 }
    }

    fn login(&self) -> Vec<String> {
        let brokers = self.cluster.borrow().secured_addresses();
        vec!["relay".into(), format!("--kafka=shop:{PASSWORD}@{brokers}")]
    }
}

impl Subject for ApacheKafka {
    fn arguments(&self, authority: Option<&Path>) -> Vec<String> {
        let cluster = self.cluster.borrow();
        let flags = match authority {
            None => format!("--kafka={}", cluster.open_addresses()),
            Some(file) => format!(
                "--kafka=tls://shop:{PASSWORD}@{} --kafka-sasl=scram-sha-512 --kafka-trust={}",
                cluster.secured_addresses(),
                file.display()
            ),
        };
        format!("relay {flags} --topic sluice").split(' ').map(String::from).collect()
    }

    fn arrivals(&mut self) -> Arrivals {
        Arrivals::OncePerEvent(self.cluster.borrow().read("sluice").iter().map(arrival).collect())
    }

    fn kill(&mut self) {
        self.cluster.borrow_mut().kill(self.victim);
    }

    fn restart(&mut self) {
        self.cluster.borrow_mut().restart(self.victim);
    }

    fn pause(&mut self) {
        self.cluster.borrow().process(self.victim).pause();
    }

    fn resume(&mut self) {
        self.cluster.borrow().process(self.victim).resume();
    }

    fn let_replica_lag(&mut self) {
        self.victim = (self.first_number("leaders sluice") + 1) % 3;
        self.pause();
    }

    fn fail_over(&mut self) -> AfterFailover {
        self.cluster.borrow_mut().kill((self.victim + 2) % 3);
        self.resume();
        AfterFailover::Continues
    }

    fn refuse_poison(&mut self) -> AfterRefusal {
        self.run(&format!("configure sluice max.message.bytes={HEALTHY_BYTES_MAX}"));
        AfterRefusal::Exits
    }

    fn accept_poison(&mut self) {
        self.run("configure sluice max.message.bytes=1048588");
    }
}

connector_suite!(start, #[ignore = "needs Kafka: .ci/run only kafka_broker"]);

#[test]
#[ignore = "needs Kafka: .ci/run only kafka_broker"]
fn each_event_arrives_despite_a_kill_of_the_relay() {
    let mut trial = Trial::new(start, Setup::Single, 1);
    trial.start_connector();
    trial.sell();
    scenarios::kill_the_connector(&mut trial, 1);
}

#[test]
#[ignore = "needs Kafka: .ci/run only kafka_broker"]
fn three_brokers_lose_the_leader_the_coordinator_and_relays() {
    let (mut trial, mut kafka) = open_trial(Setup::Replicated);
    trial.begin();
    for victim in ["leaders sluice", "coordinator sluice-relay-sluice", "leaders sluice.position"] {
        kafka.victim = kafka.first_number(victim);
        trial.rush();
        kafka.kill();
        trial.sell();
        trial.rush();
        kafka.restart();
        trial.check(victim);
        let is_in_sync = |topic| kafka.run(&format!("in-sync {topic}")).lines().all(|it| it == "3");
        let topics = ["sluice", "sluice.position", "__transaction_state"];
        wait_until("all replicas", || topics.into_iter().all(is_in_sync));
    }
    scenarios::kill_the_connector(&mut trial, 3);
    scenarios::two_at_once(&mut trial, scenarios::Depth::Thorough);
}

#[test]
#[ignore = "needs Kafka: .ci/run only kafka_broker"]
fn a_transaction_whose_end_is_lost_needs_no_operator() {
    let (mut trial, mut kafka) = open_trial(Setup::Single);
    trial.begin();
    for partition in ["sluice-1", "sluice.position-0"] {
        trial.take_connector().stop();
        kafka.kill();
        kafka.cluster.borrow().cut_last_batch(0, partition);
        kafka.restart();
        trial.start_connector();
        trial.connectors[0].wait_until("the cause", &|relay| {
            relay.process.log_text().contains("an open transaction blocks")
        });
        trial.shop.let_in(HABITS);
        trial.check(partition);
    }
}

#[test]
#[ignore = "needs Kafka: .ci/run only kafka_broker"]
fn retention_causes_no_copies() {
    let (mut trial, mut kafka) = open_trial(Setup::Single);
    trial.begin();
    trial.take_connector().stop();
    kafka.run("configure sluice retention.ms=1");
    wait_until("the retention", || kafka.cluster.borrow().read("sluice").is_empty());
    kafka.run("configure sluice retention.ms=3600000");
    let deleted = trial.shop.last_sequence() as usize;
    trial.shop.command(&format!("group seek {GROUP} --to 0 --yes"));
    trial.start_connector();
    trial.sell();
    compare(&kafka.arrivals(), &trial.shop.events()[deleted..], &[]).unwrap();
}

#[test]
#[ignore = "needs Kafka: .ci/run only kafka_broker"]
fn a_lost_position_after_further_partitions_moves_no_product() {
    let (mut trial, kafka) = open_trial(Setup::Single);
    kafka.run("create sluice 1");
    trial.begin();
    trial.take_connector().stop();
    kafka.run("grow sluice 4");
    kafka.run("delete sluice.position");
    trial.shop.command(&format!("group seek {GROUP} --to 0 --yes"));
    trial.begin();
    assert!(kafka.cluster.borrow().read("sluice").iter().all(|it| it["partition"] == 0));
}

#[test]
#[ignore = "needs Kafka: .ci/run only kafka_broker"]
fn a_quota_is_named_and_aborts_no_transaction() {
    let (mut trial, kafka) = open_trial(Setup::Single);
    while trial.shop.settle() < 10_000 {
        trial.shop.let_in(20 * HABITS);
    }
    kafka.run("quota sluice-relay 100000");
    trial.start_connector();
    trial.check("a backlog under a quota");
    assert!(trial.connectors[0].process.log_text().contains("producer_byte_rate"));
    let with_aborted = kafka.run("read sluice read_uncommitted").lines().count();
    assert_eq!(with_aborted as u64, trial.shop.last_sequence());
    // The quota allows about 135 events a second, and the relay waits 15 s for a transaction.
    let positions = kafka.cluster.borrow().read("sluice.position");
    let ends = positions.iter().map(|message| {
        let position: Value = serde_json::from_str(message["value"].as_str().unwrap()).unwrap();
        position["sequence"].as_u64().unwrap()
    });
    let ends: Vec<u64> = ends.collect();
    let largest = ends.windows(2).map(|pair| pair[1] - pair[0]).max().unwrap();
    assert!(largest < 1_000, "the transactions end at {ends:?}");
}

#[test]
#[ignore = "needs Kafka: .ci/run only kafka_broker"]
fn a_wrong_protocol_and_a_missing_permission_end_the_relay() {
    let (trial, kafka) = open_trial(Setup::Single);
    let cluster = kafka.cluster.borrow();
    cluster.add_user();
    for (address, cause) in [
        (format!("tls://{}", cluster.open_addresses()), "TLS"),
        (cluster.secured_addresses(), "login"),
        (format!("shop:{PASSWORD}@{}", cluster.secured_addresses()), "denies access"),
    ] {
        let error = trial.spawn(&["relay".into(), format!("--kafka={address}")]).expect_exit(2);
        assert!(error["message"].as_str().unwrap().contains(cause), "{error}");
    }
}
