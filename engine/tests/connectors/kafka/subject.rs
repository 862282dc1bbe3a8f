//! A Kafka broker as a subject of the suite.
//!
//! The gateway stands for the process of a broker that cannot be killed: it closes its port and its
//! connections. The replica that lags is a pair of new topics with the messages of an earlier time.

use std::cell::RefCell;
use std::path::Path;
use std::rc::Rc;

use sluice_relay::kafka::rdkafka::message::OwnedMessage;
use sluice_relay::kafka::rdkafka::mocking::MockCluster;
use sluice_relay::kafka::rdkafka::producer::DefaultProducerContext;
use sluice_testkit::PASSWORD;

use super::client::{TopicClient, arrival};
use super::gateway::{KafkaGateway, USER};
use super::model::ModelBroker;
use crate::subject::{AfterFailover, AfterRefusal, Arrivals, HEALTHY_BYTES_MAX, Setup, Subject};
use crate::trial::Trial;

pub(super) type MockBrokers = MockCluster<'static, DefaultProducerContext>;

pub(super) enum KafkaBroker {
    Model(ModelBroker),
    Mock(RefCell<MockBrokers>),
}

pub(super) struct KafkaServers {
    pub(super) gateway: RefCell<KafkaGateway>,
    pub(super) broker: KafkaBroker,
    pub(super) topic: String,
    replica: RefCell<[Vec<OwnedMessage>; 2]>,
}

pub(super) fn start_model(setup: Setup<'_>) -> Box<dyn Subject> {
    Box::new(KafkaServers::start(KafkaBroker::Model(ModelBroker::start()), setup))
}

pub(super) fn start_mock(setup: Setup<'_>) -> Box<dyn Subject> {
    Box::new(KafkaServers::start(KafkaBroker::Mock(mock_brokers(1).into()), setup))
}

/// A trial without a connector, whose test can reach into the broker.
pub(super) fn open_trial(broker: KafkaBroker) -> (Trial, Rc<KafkaServers>) {
    let servers = KafkaServers::start(broker, Setup::Single);
    let mut trial = Trial::new(start_model, Setup::Single, 1);
    (trial.arguments, trial.subject) = (servers.arguments(None), Box::new(servers.clone()));
    (trial, servers)
}

pub(super) fn model_trial() -> (Trial, Rc<KafkaServers>) {
    open_trial(KafkaBroker::Model(ModelBroker::start()))
}

pub(super) fn mock_brokers(count: i32) -> MockBrokers {
    let mock = MockCluster::new(count).unwrap();
    mock.create_topic("sluice", 3, count).unwrap();
    mock.create_topic("sluice.position", 1, count).unwrap();
    mock
}

impl KafkaBroker {
    pub(super) fn address(&self) -> String {
        match self {
            Self::Model(model) => model.listener.address().to_string(),
            Self::Mock(mock) => mock.borrow().bootstrap_servers(),
        }
    }
}

impl KafkaServers {
    fn start(broker: KafkaBroker, setup: Setup<'_>) -> Rc<Self> {
        let (gateway, topic) = (KafkaGateway::start(broker.address()), "sluice".to_owned());
        if let Setup::Tls(certificates) = setup {
            gateway.require_tls(certificates, false);
            gateway.rules().mechanism = Some("PLAIN");
        }
        Rc::new(Self { gateway: gateway.into(), broker, topic, replica: RefCell::default() })
    }

    pub(super) fn client(&self) -> TopicClient {
        TopicClient::new(&self.broker.address())
    }

    pub(super) fn model(&self) -> &ModelBroker {
        let KafkaBroker::Model(model) = &self.broker else { panic!("the broker is no model") };
        model
    }

    fn topics(&self) -> [(String, i32); 2] {
        [(self.topic.clone(), 3), (format!("{}.position", self.topic), 1)]
    }
}

impl Subject for Rc<KafkaServers> {
    fn arguments(&self, authority: Option<&Path>) -> Vec<String> {
        let login = authority.map_or(String::new(), |_| format!("tls://{USER}:{PASSWORD}@"));
        let address = format!("{login}{}", self.gateway.borrow().address);
        let trust = authority.map(|path| format!("--kafka-trust={}", path.display()));
        let words = ["relay", "--kafka", &address, "--topic", &self.topic];
        words.into_iter().map(String::from).chain(trust).collect()
    }

    fn arrivals(&mut self) -> Arrivals {
        Arrivals::OncePerEvent(self.client().read(&self.topic).iter().filter_map(arrival).collect())
    }

    fn kill(&mut self) {
        self.gateway.borrow_mut().close();
    }

    fn restart(&mut self) {
        self.gateway.borrow_mut().open();
    }

    fn pause(&mut self) {
        self.gateway.borrow().rules().is_paused = true;
    }

    fn resume(&mut self) {
        self.gateway.borrow().rules().is_paused = false;
    }

    fn let_replica_lag(&mut self) {
        self.replica.replace(self.topics().map(|(topic, _)| self.client().read(&topic)));
    }

    fn fail_over(&mut self) -> AfterFailover {
        let mut gateway = self.gateway.borrow_mut();
        gateway.close();
        match &self.broker {
            KafkaBroker::Mock(mock) => drop(mock.replace(mock_brokers(1))),
            _ => self.topics().iter().for_each(|(topic, count)| self.client().renew(topic, *count)),
        }
        for ((topic, _), messages) in self.topics().iter().zip(self.replica.take()) {
            self.client().write(topic, &messages);
        }
        gateway.rules().broker = self.broker.address();
        gateway.open();
        AfterFailover::Continues
    }

    fn refuse_poison(&mut self) -> AfterRefusal {
        self.client().configure(&self.topic, "max.message.bytes", &HEALTHY_BYTES_MAX.to_string());
        AfterRefusal::Exits
    }

    fn accept_poison(&mut self) {
        self.client().configure(&self.topic, "max.message.bytes", "1048588");
    }
}
