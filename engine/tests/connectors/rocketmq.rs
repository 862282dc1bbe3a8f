//! The relay to Apache RocketMQ. RocketMQ's Java consumer reads what has arrived.

use std::collections::HashSet;
use std::path::Path;

use serde_json::Value;
use sluice_testkit::{JavaUse, PASSWORD, RocketmqCluster};

use crate::push_trial::{
    catch_up, follow_advice, sell, shop_with_events, start_relay, wait_for_text,
};
use crate::questions::QuestionSubject;
use crate::scenarios;
use crate::subject::{
    AfterFailover, AfterRefusal, Arrival, Arrivals, HEALTHY_BYTES_MAX, Setup, Subject,
};
use crate::trial::Trial;

pub(crate) struct RocketmqSubject {
    cluster: RocketmqCluster,
    master: usize,
    have_products_moved: bool,
}

fn start(setup: Setup<'_>) -> Box<dyn Subject> {
    let start = |size, tls| RocketmqCluster::start(size, tls, JavaUse::Test);
    let cluster = match setup {
        Setup::Single => start(1, None),
        Setup::Tls(certificates) => start(1, Some(certificates)),
        Setup::Replicated => start(3, None),
    };
    Box::new(RocketmqSubject::new(cluster))
}

fn arrival(message: &Value) -> Arrival {
    let text = |name: &str| message[name].as_str().map(String::from);
    let event: Value = text("body").unwrap().parse().unwrap();
    assert_eq!(message["TAGS"], event["kind"]);
    let key = format!("{}-{}", text("Sluice-Source").unwrap(), event["sequence"]);
    assert_eq!(text("KEYS").unwrap(), key);
    // The batch has the number of its queue in this property, and a message its product.
    assert_ne!(text("__SHARDINGKEY").unwrap(), message["queue"].to_string());
    Arrival { id: text("id").unwrap(), traceparent: text("traceparent"), event }
}

impl RocketmqSubject {
    fn new(cluster: RocketmqCluster) -> Self {
        Self { cluster, master: 0, have_products_moved: false }
    }

    pub(crate) fn resize<const QUEUES: usize>(&mut self) {
        self.have_products_moved = true;
        self.cluster.set_queues(QUEUES, QUEUES);
    }

    pub(crate) fn forbid_writes(&mut self) {
        self.cluster.run(&format!("queues {} sluice 8 8 4", self.cluster.broker()));
    }

    pub(crate) fn allow_writes(&mut self) {
        self.cluster.set_queues(8, 8);
    }

    pub(crate) fn renew_topic(&mut self) {
        self.cluster.run(&format!("delete {} sluice", self.cluster.broker()));
        self.cluster.create_topic("sluice", "FIFO");
    }
}

impl QuestionSubject for RocketmqSubject {
    fn start_with_login() -> Self {
        Self::new(RocketmqCluster::start_with_login())
    }

    /// With a namespace, which Apache's broker only includes in its check of the signature.
    fn login(&self) -> Vec<String> {
        let address = format!("--rocketmq=shop:{PASSWORD}@{}", self.cluster.address());
        vec!["relay".into(), address, "--rocketmq-namespace=shop".into()]
    }
}

impl Subject for RocketmqSubject {
    fn arguments(&self, authority: Option<&Path>) -> Vec<String> {
        let login = authority.map_or(String::new(), |_| format!("tls://shop:{PASSWORD}@"));
        let address = format!("--rocketmq={login}{}", self.cluster.address());
        let trust = authority.map(|file| format!("--rocketmq-trust={}", file.display()));
        let words = ["relay", &address, "--topic", "sluice"];
        words.into_iter().map(String::from).chain(trust).collect()
    }

    fn arrivals(&mut self) -> Arrivals {
        let messages = self.cluster.read("sluice");
        let mut queues = std::collections::HashMap::new();
        for message in &messages {
            let first = queues.entry(message["__SHARDINGKEY"].to_string()).or_insert(message);
            let has_stayed = first["queue"] == message["queue"];
            assert!(has_stayed || self.have_products_moved, "a product has two queues");
        }
        Arrivals::WithCopies(messages.iter().map(arrival).collect())
    }

    fn kill(&mut self) {
        self.cluster.kill(0);
    }

    fn restart(&mut self) {
        self.cluster.restart(0);
    }

    fn pause(&mut self) {
        self.cluster.process(0).pause();
    }

    fn resume(&mut self) {
        self.cluster.process(0).resume();
    }

    fn let_replica_lag(&mut self) {
        self.master = self.cluster.wait_for_replicas(3);
        self.cluster.process((self.master + 1) % 3).pause();
    }

    fn fail_over(&mut self) -> AfterFailover {
        self.cluster.kill(self.master);
        self.cluster.process((self.master + 1) % 3).resume();
        AfterFailover::Continues
    }

    fn refuse_poison(&mut self) -> AfterRefusal {
        self.cluster.configure("maxMessageSize", &HEALTHY_BYTES_MAX.to_string());
        AfterRefusal::DeadLetter
    }

    fn accept_poison(&mut self) {
        self.cluster.configure("maxMessageSize", "4194304");
    }
}

/// The number of different events that a new consumer gets.
fn count_events(cluster: &RocketmqCluster) -> u64 {
    let messages = cluster.read("sluice");
    let sequences = messages.iter().map(|it| it["Sluice-Sequence"].to_string());
    sequences.collect::<HashSet<_>>().len() as u64
}

mod thorough {
    use super::*;
    use crate::comparison::compare;
    use crate::connector::{ConnectorProcess, GROUP};
    use crate::push_trial::assert_refused;
    use crate::shop::{BusyShop, block_on};
    use sluice_client::binding::{DestinationRecord, StoredBinding};
    use sluice_testkit::{becomes_true, wait_until};

    #[test]
    #[ignore = "needs RocketMQ: .ci/run only rocketmq_broker"]
    fn each_event_arrives_despite_a_kill_of_the_relay() {
        let mut trial = Trial::new(start, Setup::Single, 1);
        trial.start_connector();
        trial.sell();
        scenarios::kill_the_connector(&mut trial, 1);
    }

    #[test]
    #[ignore = "needs RocketMQ: .ci/run only rocketmq_broker"]
    fn fewer_read_queues_are_reported_as_a_loss_that_the_advice_repairs() {
        let cluster = RocketmqCluster::start(1, None, JavaUse::Test);
        let mut shop = shop_with_events();
        let flags = format!("--rocketmq {}", cluster.address());
        let mut relay = start_relay(&shop, &flags);
        catch_up(&shop, &mut relay);
        cluster.set_queues(1, 8);
        sell(&mut shop);
        relay.wait_until("the loss", &|it| it.notice("lost").is_some());
        follow_advice(&shop, &relay.notice("lost").unwrap());
        catch_up(&shop, &mut relay);
        assert_eq!(count_events(&cluster), shop.last_sequence());
        wait_for_text(&mut start_relay(&shop, &flags), "read only 1 of the 8 queues", 1);
    }

    connector_suite!(start, #[ignore = "needs RocketMQ: .ci/run only rocketmq_broker"]);

    fn start_standby(shop: &BusyShop, flags: &str) -> ConnectorProcess {
        let mut relay = start_relay(shop, flags);
        relay.wait_until("the relay to stand by", &|it| it.notice("standby").is_some());
        relay
    }

    fn read_binding(shop: &BusyShop) -> StoredBinding {
        block_on(StoredBinding::read(&shop.client, GROUP)).unwrap().unwrap()
    }

    #[test]
    #[ignore = "needs RocketMQ: .ci/run only rocketmq_broker"]
    fn a_busy_relay_leaves_the_queues_that_are_no_longer_for_writing() {
        let cluster = RocketmqCluster::start(1, None, JavaUse::Test);
        let mut shop = shop_with_events();
        let mut relay = start_relay(&shop, &format!("--rocketmq {}", cluster.address()));
        catch_up(&shop, &mut relay);
        cluster.set_queues(8, 1);
        wait_until("the relay to follow during a sale", || {
            sell(&mut shop);
            let mut has_followed = || relay.process.log_text().contains("now uses 1 queues");
            becomes_true(std::time::Duration::from_secs(1), &mut has_followed)
        });
        cluster.set_queues(8, 0);
        wait_for_text(&mut relay, "no broker that takes messages", 1);
        let before = shop.last_sequence();
        let last = sell(&mut shop);
        assert!(shop.cursor() <= before);
        assert_eq!(relay.notice("lost"), None);

        cluster.set_queues(1, 1);
        catch_up(&shop, &mut relay);
        assert!(relay.notice("lost").is_some());
        let messages = cluster.read("sluice");
        let sequences = messages.iter().map(|it| arrival(it).event["sequence"].as_u64().unwrap());
        let sequences: HashSet<_> = sequences.collect();
        assert!((before + 1..=last).all(|it| sequences.contains(&it)));
    }

    #[test]
    #[ignore = "needs RocketMQ: .ci/run only rocketmq_broker"]
    fn standbys_at_other_name_servers_outlast_an_old_binding_and_a_move_of_the_broker() {
        let mut cluster = RocketmqCluster::start(1, None, JavaUse::Test);
        let by_number = format!("--rocketmq {}", cluster.address());
        let by_name = format!("--rocketmq localhost:{}", cluster.address().port());
        let mut shop = shop_with_events();
        let mut relay = start_relay(&shop, &by_number);
        catch_up(&shop, &mut relay);
        relay.stop();
        // Release eeea3107 stores this label.
        let label = format!("RocketMQ topic sluice at {}", cluster.address());
        let label = DestinationRecord::new(0, &label).label;
        let stored = read_binding(&shop);
        let old = DestinationRecord { label, ..stored.destination };
        assert!(block_on(stored.replace(&shop.client, old)).unwrap());

        let mut relay = start_relay(&shop, &by_name);
        sell(&mut shop);
        catch_up(&shop, &mut relay);
        let mut standby = start_standby(&shop, &by_number);
        let moved = cluster.move_broker(0).to_string();
        let has_moved = || read_binding(&shop).destination.label().contains(&moved);
        relay.wait_until("the new address in the binding", &|_| has_moved());
        for flags in [by_name, by_number] {
            start_standby(&shop, &flags).stop();
        }
        relay.stop();
        sell(&mut shop);
        catch_up(&shop, &mut standby);
        assert_eq!(count_events(&cluster), shop.last_sequence());
    }

    #[test]
    #[ignore = "needs RocketMQ: .ci/run only rocketmq_broker rocketmq_proxy"]
    fn a_proxy_of_rocketmq_passes_each_event_and_its_refusals_are_named() {
        let cluster = RocketmqCluster::start(1, None, JavaUse::Test);
        cluster.create_topic("unordered", "NORMAL");
        let (address, _proxy) = cluster.start_proxy();
        let shop = shop_with_events();
        let start = |topic| start_relay(&shop, &format!("--rocketmq {address} --topic {topic}"));
        wait_for_text(&mut start("other"), "mqadmin updateTopic", 2);
        assert_refused(start("unordered"), "another type");
        let mut relay = start_relay(&shop, &format!("--rocketmq {address}"));
        catch_up(&shop, &mut relay);
        assert!(relay.process.log_text().contains("A proxy never does"));
        // Nothing shows that this name server belongs to the proxy's cluster.
        let direct = format!("--rocketmq {}", cluster.address());
        assert_refused(start_relay(&shop, &direct), "name both in --rocketmq");
        start_standby(&shop, &format!("{direct},{address}")).stop();
        start_standby(&shop, &format!("--rocketmq localhost:{}", address.port())).stop();
        let mut subject = RocketmqSubject::new(cluster);
        assert_eq!(compare(&subject.arrivals(), &shop.events(), &[]), Ok(()));
        subject.renew_topic();
        wait_for_text(&mut relay, "has lost confirmed messages", 1);
        subject.resize::<4>();
        wait_for_text(&mut relay, "readQueueNums was lowered", 1);
    }

    #[test]
    #[ignore = "needs RocketMQ: .ci/run only rocketmq_broker"]
    fn an_idle_relay_names_a_wrong_port_a_missing_topic_weak_settings_and_a_loss() {
        let mut cluster = RocketmqCluster::start(1, None, JavaUse::Test);
        let shop = shop_with_events();
        let flags = format!("--rocketmq {}", cluster.address());
        let at_broker = start_relay(&shop, &format!("--rocketmq {}", cluster.broker()));
        assert_refused(at_broker, "it is no name server");
        // Its broker could be down, while this one runs.
        let mut waiting = start_relay(&shop, &format!("{flags} --topic other"));
        wait_for_text(&mut waiting, "mqadmin updateTopic", 2);
        waiting.stop();

        let mut relay = start_relay(&shop, &flags);
        catch_up(&shop, &mut relay);
        assert!(relay.process.log_text().contains("waits for no replica"));
        cluster.kill(0);
        cluster.wipe(0);
        cluster.restart(0);
        relay.wait_until("the loss", &|it: &ConnectorProcess| it.notice("lost").is_some());
        follow_advice(&shop, &relay.notice("lost").unwrap());
        catch_up(&shop, &mut relay);
        assert_eq!(count_events(&cluster), shop.last_sequence());
    }
}
