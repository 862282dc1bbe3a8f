//! Faults at chosen steps of a transaction, and the partition of each product.

use sluice_relay::kafka::rdkafka::Message;
use sluice_relay::kafka::rdkafka::mocking::MockCoordinator;
use sluice_relay::kafka::rdkafka::types::{RDKafkaApiKey as Api, RDKafkaRespErr as Answer};
use sluice_testkit::wait_until;

use super::client::header;
use super::model::{ADD_PARTITIONS, END_TRANSACTION, PRODUCE};
use super::subject::{KafkaBroker, KafkaServers, mock_brokers, model_trial, open_trial};
use crate::shop::HABITS;
use crate::trial::Trial;

/// Holds back a frame of the relay, and pauses it. It continues after another one has taken over.
fn wake_a_zombie(trial: &mut Trial, kafka: &KafkaServers, (key, is_response): (i16, bool)) {
    let gateway = kafka.gateway.borrow();
    gateway.rules().trap = Some((key, is_response));
    trial.shop.let_in(HABITS);
    wait_until("the relay to reach the step", || gateway.rules().is_holding);
    trial.connectors[0].process.pause();
    trial.start_connector();
    trial.sell();
    let fenced = kafka.model().state().fenced;
    gateway.rules().is_holding = false;
    trial.connectors[0].process.resume();
    if !is_response {
        wait_until("the late request to be fenced", || kafka.model().state().fenced > fenced);
    }
    trial.sell();
    trial.take_connector().stop();
    trial.shop.let_in(HABITS);
    trial.check(&format!("a zombie at request {key}, answered: {is_response}"));
}

#[test]
fn a_relay_that_wakes_before_or_after_its_commit_repeats_nothing() {
    let (mut trial, kafka) = model_trial();
    trial.start_connector();
    wake_a_zombie(&mut trial, &kafka, (END_TRANSACTION, false));
    wake_a_zombie(&mut trial, &kafka, (END_TRANSACTION, true));
}

#[test]
fn products_keep_the_partitions_of_the_java_client_when_the_topic_grows() {
    let (mut trial, kafka) = model_trial();
    let client = kafka.client();
    for topic in ["sluice", "java"] {
        client.renew(topic, 7);
    }
    trial.begin();
    trial.take_connector().stop();
    kafka.model().state().topics.get_mut("sluice").unwrap().logs.push(Default::default());
    trial.begin();
    assert!(trial.connectors[0].process.log_text().contains("has got more partitions"));
    client.write("java", &client.read("sluice"));
    let [ours, java] = ["sluice", "java"].map(|topic| {
        let messages = client.read(topic).into_iter();
        let places = messages.map(|one| (header(&one, "Sluice-Sequence"), one.partition()));
        places.collect::<std::collections::BTreeSet<_>>()
    });
    assert_eq!(ours, java);
}

mod thorough {
    use sluice_relay::kafka::rdkafka::producer::{BaseProducer, BaseRecord, Producer};
    use sluice_testkit::TIMEOUT;

    use super::*;

    #[test]
    #[ignore = "takes many seconds"]
    fn events_that_a_foreign_transaction_hides_are_not_taken_for_lost() {
        let (mut trial, kafka) = model_trial();
        trial.begin();
        let other: BaseProducer =
            kafka.client().0.set("transactional.id", "other").create().unwrap();
        other.init_transactions(TIMEOUT).unwrap();
        other.begin_transaction().unwrap();
        other.send(BaseRecord::to("sluice").partition(1).key("key").payload("value")).unwrap();
        other.flush(TIMEOUT).unwrap();
        trial.sell();
        trial.take_connector().stop();
        trial.start_connector();
        trial.connectors[0].wait_until("the cause", &|relay| {
            relay.process.log_text().contains("an open transaction blocks")
        });
        other.commit_transaction(TIMEOUT).unwrap();
        trial.shop.let_in(HABITS);
        trial.check("a foreign transaction");
    }

    #[test]
    #[ignore = "takes many seconds"]
    fn a_relay_that_wakes_at_an_earlier_step_repeats_nothing() {
        let (mut trial, kafka) = model_trial();
        trial.begin();
        for key in [ADD_PARTITIONS, PRODUCE] {
            wake_a_zombie(&mut trial, &kafka, (key, false));
            wake_a_zombie(&mut trial, &kafka, (key, true));
        }
    }

    #[test]
    #[ignore = "takes many seconds"]
    fn the_relay_follows_leaders_and_coordinators_and_outlasts_their_errors() {
        let (mut trial, kafka) = open_trial(KafkaBroker::Mock(mock_brokers(3).into()));
        let KafkaBroker::Mock(mock) = &kafka.broker else { unreachable!() };
        let mock = mock.borrow();
        trial.arguments[2] = mock.bootstrap_servers();
        trial.begin();
        let errors = [
            (Api::Produce, Answer::RD_KAFKA_RESP_ERR_NOT_ENOUGH_REPLICAS),
            (Api::AddPartitionsToTxn, Answer::RD_KAFKA_RESP_ERR_CONCURRENT_TRANSACTIONS),
            // The transactional id has expired.
            (Api::AddPartitionsToTxn, Answer::RD_KAFKA_RESP_ERR_INVALID_PRODUCER_ID_MAPPING),
            (Api::EndTxn, Answer::RD_KAFKA_RESP_ERR_COORDINATOR_LOAD_IN_PROGRESS),
            (Api::EndTxn, Answer::RD_KAFKA_RESP_ERR_PRODUCER_FENCED),
        ];
        for (round, (request, error)) in (0..).zip(errors) {
            let (dead, heir) = (round % 3 + 1, (round + 1) % 3 + 1);
            trial.rush();
            mock.broker_down(dead).unwrap();
            for (topic, at) in [("sluice", 0), ("sluice", 1), ("sluice", 2), ("sluice.position", 0)]
            {
                mock.partition_leader(topic, at, Some(heir)).unwrap();
            }
            let id = MockCoordinator::Transaction("sluice-relay-sluice".to_owned());
            mock.coordinator(id, heir).unwrap();
            mock.request_errors(request, &[error]);
            trial.sell();
            mock.broker_up(dead).unwrap();
            trial.check(&format!("{error:?}"));
        }
    }
}
