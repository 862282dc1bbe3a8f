//! Kafka loses or deletes messages, or Sluice is restored from a backup.

use sluice_relay::kafka::rdkafka::Message;
use sluice_relay::kafka::rdkafka::message::{Headers, OwnedHeaders, OwnedMessage, Timestamp};
use sluice_testkit::command::succeed;
use sluice_testkit::wait_until;

use super::client::header;
use super::subject::model_trial;
use crate::comparison::compare;
use crate::connector::GROUP;
use crate::trial::Trial;

fn foreign(key: u8) -> OwnedMessage {
    OwnedMessage::new(None, Some(vec![key]), String::new(), Timestamp::now(), 0, 0, None)
}

/// The events are acknowledged already, so the cursor does not show when they are back.
fn wait_until_complete(trial: &mut Trial) {
    trial.catch_up();
    let events = trial.shop.events();
    wait_until("each event to be in the topic once", || {
        trial.connectors[0].assert_runs();
        compare(&trial.subject.arrivals(), &events, &[]).is_ok()
    });
}

#[test]
fn an_unclean_election_in_one_partition_loses_and_repeats_nothing() {
    let (mut trial, kafka) = model_trial();
    trial.start_connector();
    trial.sell();
    for (topic, partition) in [("sluice", 1), ("sluice.position", 0)] {
        let replica = kafka.model().state().topics[topic].logs[partition].clone();
        trial.sell();
        let mut state = kafka.model().state();
        let leader = &mut state.topics.get_mut(topic).unwrap().logs[partition];
        assert!(replica.end < leader.end);
        *leader = replica;
        drop(state);
        trial.sell();
        wait_until_complete(&mut trial);
    }
}

#[test]
fn a_first_topic_has_lost_none_of_the_events_that_the_group_has_left_out() {
    let (mut trial, _kafka) = model_trial();
    trial.shop.command(&format!("group seek {GROUP} --to end --yes"));
    assert!(trial.shop.cursor() > 0);
    trial.start_connector();
    trial.sell();
    assert_eq!(trial.connectors[0].notice("lost"), None);
}

/// The release 856d6e24 has not written how many partitions it uses.
#[test]
fn old_messages_without_a_position_and_with_an_empty_last_partition_end_the_relay() {
    let (mut trial, kafka) = model_trial();
    trial.begin();
    trial.take_connector().stop();
    let without_count = |message: OwnedMessage| {
        let kept = message.headers().unwrap().iter().filter(|it| it.key != "Sluice-Partitions");
        let headers = kept.fold(OwnedHeaders::new(), OwnedHeaders::insert);
        message.replace_headers(Some(headers))
    };
    let client = kafka.client();
    let first_of_one_partition = without_count(client.read("sluice").remove(0));
    client.renew("sluice", 50);
    client.renew("sluice.position", 1);
    client.write("sluice", &[first_of_one_partition]);
    let error = trial.spawn(&trial.arguments).expect_exit(2);
    assert!(error["message"].as_str().unwrap().contains("may have got more partitions"), "{error}");
}

#[test]
fn a_lost_position_foreign_messages_and_retention_cause_no_copies() {
    let (mut trial, kafka) = model_trial();
    let rewind = |trial: &mut Trial| {
        trial.take_connector().stop();
        trial.shop.command(&format!("group seek {GROUP} --to 0 --yes"));
    };
    trial.begin();
    rewind(&mut trial);

    kafka.client().write("sluice", &(0..200).map(foreign).collect::<Vec<_>>());
    kafka.model().state().topics.remove("sluice.position");
    trial.begin();
    rewind(&mut trial);
    for log in &mut kafka.model().state().topics.get_mut("sluice").unwrap().logs {
        log.start = log.end;
    }
    let deleted = trial.shop.last_sequence() as usize;
    trial.start_connector();
    trial.sell();
    compare(&trial.subject.arrivals(), &trial.shop.events()[deleted..], &[]).unwrap();
}

mod thorough {
    use super::*;
    #[test]
    #[ignore = "takes many seconds"]
    fn a_loss_after_the_last_event_aborts_the_next_transaction() {
        let (mut trial, kafka) = model_trial();
        trial.begin();
        trial.take_connector().stop();
        let replica = kafka.model().state().topics["sluice"].clone();
        kafka.client().write("sluice", &(0..200).map(foreign).collect::<Vec<_>>());
        trial.start_connector();
        trial.connectors[0]
            .wait_until("the claim", &|it| it.process.log_text().contains("started"));
        kafka.model().state().topics.insert("sluice".to_owned(), replica);
        trial.sell();
        wait_until_complete(&mut trial);
        assert!(trial.connectors[0].process.log_text().contains("has lost"));
    }

    #[test]
    #[ignore = "takes many seconds"]
    fn an_idle_relay_fills_topics_that_were_emptied_or_deleted() {
        let (mut trial, kafka) = model_trial();
        trial.begin();
        for partitions in [3, 2] {
            let logs = vec![Default::default(); partitions];
            kafka.model().state().topics.get_mut("sluice").unwrap().logs = logs;
            wait_until_complete(&mut trial);
        }
        kafka.model().state().topics.clear();
        wait_until("new topics", || kafka.model().state().topics.len() == 2);
        wait_until_complete(&mut trial);
    }

    #[test]
    #[ignore = "takes many seconds"]
    fn a_restored_cluster_continues_the_topic_after_a_gap_in_each_partition() {
        let ((mut trial, kafka), folder) = (model_trial(), sluice_testkit::memory_dir());
        let run = |line: String| {
            let mut command = std::process::Command::new(crate::connector::binary());
            succeed(command.args(line.split(' ')).current_dir(folder.path()));
        };
        trial.begin();
        let node = trial.shop.cluster.node(1);
        let flags = node.launch().flags.join(" ");
        run(format!("backup shop.backup --ops {}", node.process().unwrap().ops_address()));
        trial.sell();
        trial.take_connector().stop();
        let before = trial.shop.last_sequence();
        trial.shop.cluster.kill(1).unwrap();
        run(format!("restore shop.backup --data new {flags}"));
        trial.shop.cluster.node_mut(1).launch_mut().data = folder.path().join("new");
        crate::shop::block_on(trial.shop.cluster.restart(1)).unwrap();
        trial.start_connector();
        trial.shop.command("product put NEW --stock 1");
        let mut messages = Vec::new();
        wait_until("the event of the new cluster", || {
            trial.connectors[0].assert_runs();
            messages = kafka.client().read("sluice");
            messages.iter().any(|message| message.key() == Some(b"NEW"))
        });
        messages.retain(|message| header(message, "Sluice-Kind").unwrap() == "gap");
        messages.sort_by_key(Message::partition);
        assert_eq!(messages.iter().map(Message::partition).collect::<Vec<_>>(), [0, 1, 2]);
        let start = format!(r#"{{"gap":{{"from":{},"#, before + 1);
        assert!(messages.iter().all(|gap| gap.payload().unwrap().starts_with(start.as_bytes())));
    }
}
