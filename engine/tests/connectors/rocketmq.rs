//! The relay to Apache RocketMQ. RocketMQ's Java consumer reads what has arrived.

use std::path::Path;

use serde_json::Value;
use sluice_testkit::{JavaUse, PASSWORD, RocketmqCluster};

use crate::scenarios;
use crate::subject::{
    AfterFailover, AfterRefusal, Arrival, Arrivals, HEALTHY_BYTES_MAX, Setup, Subject,
};
use crate::trial::Trial;

struct RocketmqSubject {
    cluster: RocketmqCluster,
    master: usize,
}

fn start(setup: Setup<'_>) -> Box<dyn Subject> {
    let start = |size, tls| RocketmqCluster::start(size, tls, JavaUse::Test);
    let cluster = match setup {
        Setup::Single => start(1, None),
        Setup::Tls(certificates) => start(1, Some(certificates)),
        Setup::Replicated => start(3, None),
    };
    Box::new(RocketmqSubject { cluster, master: 0 })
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
            assert_eq!(first["queue"], message["queue"], "a product has two queues");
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

#[test]
#[ignore = "needs RocketMQ: .ci/run only rocketmq_broker"]
fn each_event_arrives_despite_a_kill_of_the_relay() {
    let mut trial = Trial::new(start, Setup::Single, 1);
    trial.start_connector();
    trial.sell();
    scenarios::kill_the_connector(&mut trial, 1);
}

mod thorough {
    use super::*;
    use crate::comparison::compare;
    use crate::connector::ConnectorProcess;
    use crate::push_trial::{catch_up, follow_advice, sell, shop_with_events, start_relay};

    connector_suite!(start, #[ignore = "needs RocketMQ: .ci/run only rocketmq_broker"]);

    #[test]
    #[ignore = "needs RocketMQ: .ci/run only rocketmq_broker rocketmq_proxy"]
    fn a_proxy_of_rocketmq_passes_each_event_and_its_refusals_are_named() {
        let cluster = RocketmqCluster::start(1, None, JavaUse::Test);
        cluster.create_topic("unordered", "NORMAL");
        let (address, _proxy) = cluster.start_proxy();
        let shop = shop_with_events();
        for (topic, cause) in [("other", "mqadmin updateTopic"), ("unordered", "another type")] {
            let flags = format!("--rocketmq {address} --topic {topic}");
            let error = start_relay(&shop, &flags).expect_exit(2);
            assert!(error["message"].as_str().unwrap().contains(cause), "{error}");
        }
        let mut relay = start_relay(&shop, &format!("--rocketmq {address}"));
        catch_up(&shop, &mut relay);
        assert!(relay.process.log_text().contains("A proxy never does"));
        let arrivals = RocketmqSubject { cluster, master: 0 }.arrivals();
        assert_eq!(compare(&arrivals, &shop.events(), &[]), Ok(()));
    }

    #[test]
    #[ignore = "needs RocketMQ: .ci/run only rocketmq_broker"]
    fn a_missing_topic_weak_settings_and_a_loss_are_named() {
        let mut cluster = RocketmqCluster::start(1, None, JavaUse::Test);
        let mut shop = shop_with_events();
        let flags = format!("--rocketmq {}", cluster.address());
        let error = start_relay(&shop, &format!("{flags} --topic other")).expect_exit(2);
        assert!(error["message"].as_str().unwrap().contains("mqadmin updateTopic"), "{error}");

        let mut relay = start_relay(&shop, &flags);
        catch_up(&shop, &mut relay);
        assert!(relay.process.log_text().contains("waits for no replica"));
        cluster.kill(0);
        cluster.wipe(0);
        cluster.restart(0);
        sell(&mut shop);
        relay.wait_until("the loss", &|it: &ConnectorProcess| it.notice("lost").is_some());
        follow_advice(&shop, &relay.notice("lost").unwrap());
        catch_up(&shop, &mut relay);
        let arrivals = cluster.read("sluice");
        let sequences = arrivals.iter().map(|it| it["Sluice-Sequence"].to_string());
        let sequences: std::collections::HashSet<_> = sequences.collect();
        assert_eq!(sequences.len() as u64, shop.last_sequence());
    }
}
