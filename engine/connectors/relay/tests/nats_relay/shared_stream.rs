//! Tests a stream that others change too: they publish messages into it, and purge it.

use async_nats::jetstream::Context;
use sluice_relay::{Destination, GROUP_DEFAULT, Message, Relay};
use sluice_testkit::{NatsServer, until};

use crate::fixture::{
    FOREIGN_SUBJECT, LONG_WINDOW, RelayFixture, RunningRelay, assert_is_copy, destination, header,
    jetstream, messages, sequence_of, stream,
};

/// Stores one message for each of these sequences. All are queued before the first is sent.
async fn store(destination: &mut impl Destination, sequences: impl Iterator<Item = u64>) {
    for sequence in sequences {
        destination.publish(&Message::Gap { from: sequence, to: sequence }).await.unwrap();
    }
    while destination.outstanding() > 0 {
        destination.wait_stored().await.unwrap();
    }
}

async fn publish_foreign(jetstream: &Context, count: u64) {
    for _ in 0..count {
        jetstream.publish(FOREIGN_SUBJECT, "hello".into()).await.unwrap().await.unwrap();
    }
}

/// With NATS 2.14 or later, these messages form fast batches.
mod thorough {
    use serde_json::{Value, json};
    use sluice_relay::nats::{STREAM_DEFAULT, SUBJECT_PREFIX_DEFAULT};

    use super::*;

    #[tokio::test]
    #[ignore = "needs nats-server: apt-get install --no-install-recommends nats-server"]
    async fn no_message_overtakes_one_whose_position_another_publisher_took() {
        let nats = NatsServer::start();
        let (jetstream, mut destination) = (jetstream(&nats).await, destination(&nats));
        destination.resume().await.unwrap();
        for round in 0..3 {
            publish_foreign(&jetstream, round + 1).await;
            store(&mut destination, 10 * round + 1..=10 * round + 10).await;
        }
        let messages = messages(&stream(&nats).await).await;
        assert!(messages.iter().filter_map(sequence_of).eq(1..=30));

        let has_batches = messages.iter().any(|message| header(message, "Nats-Batch-Id").is_some());
        assert_eq!(has_batches, jetstream.client().is_server_compatible(2, 12, 0));
        assert_eq!(
            destination.advice().is_none(),
            jetstream.client().is_server_compatible(2, 14, 0)
        );
    }

    #[tokio::test]
    #[ignore = "needs nats-server: apt-get install --no-install-recommends nats-server"]
    async fn the_end_is_found_before_any_number_of_foreign_and_deleted_messages() {
        let nats = NatsServer::start();
        let (jetstream, mut destination) = (jetstream(&nats).await, destination(&nats));
        destination.resume().await.unwrap();
        store(&mut destination, 1..=40).await;
        publish_foreign(&jetstream, 1_200).await;
        assert_eq!(destination.resume().await.unwrap(), Some(40));
        let stream = stream(&nats).await;
        stream.purge().filter(FOREIGN_SUBJECT).await.unwrap();
        publish_foreign(&jetstream, 1).await;
        for last in (1..=40).rev() {
            assert_eq!(destination.resume().await.unwrap(), Some(last));
            assert!(stream.delete_message(last).await.unwrap());
        }
        assert_eq!(destination.resume().await.unwrap(), None);
    }

    #[tokio::test(flavor = "multi_thread", worker_threads = 2)]
    #[ignore = "needs nats-server: apt-get install --no-install-recommends nats-server"]
    async fn a_relay_continues_after_purges_although_nats_remembers_the_ids() {
        let (shop, nats) = (RelayFixture::open().await, NatsServer::start());
        let start = || {
            let destination = destination(&nats).duplicate_window(LONG_WINDOW).unwrap();
            RunningRelay::start(Relay::new(shop.client.clone(), destination))
        };
        let is_caught_up = async || shop.cursor(GROUP_DEFAULT).await == shop.last().await;
        let relay = start();
        shop.sell(720).await;
        until("all events to be stored", &is_caught_up).await;
        relay.task.stop().await;
        let stream = stream(&nats).await;
        for subjects in ["sluice.reserved.*", "sluice.confirmed.*", "sluice.cancelled.*"] {
            stream.purge().filter(subjects).await.unwrap();
        }
        assert_eq!(stream.get_info().await.unwrap().state.messages + 1_200, shop.last().await);

        let relay = start();
        shop.sell(10).await;
        until("the purged events to be stored again", &is_caught_up).await;
        assert_is_copy(&messages(&stream).await, &shop.events().await);

        let purged = shop.last().await as usize;
        stream.purge().await.unwrap();
        shop.sell(10).await;
        until("the events after the purge to be stored", &is_caught_up).await;
        relay.task.stop().await;
        assert_is_copy(&messages(&stream).await, &shop.events().await[purged..]);
    }

    /// The relay then uses fast batches, however long they take.
    async fn create_stream_without_atomic_batches(jetstream: &Context) {
        let subjects = [format!("{SUBJECT_PREFIX_DEFAULT}.>")];
        let config = json!({ "name": STREAM_DEFAULT, "subjects": subjects, "allow_batched": true });
        let request = jetstream.request(format!("STREAM.CREATE.{STREAM_DEFAULT}"), &config);
        let created: Value = request.await.unwrap();
        assert_eq!(created["config"]["allow_batched"], true, "{created}");
    }

    /// Which kind wins depends on the disk. Before NATS 2.14, there is nothing to choose.
    #[tokio::test]
    #[ignore = "needs nats-server: apt-get install --no-install-recommends nats-server"]
    async fn both_kinds_of_batches_are_tried_on_a_server_that_syncs_each_write() {
        let store_dir = tempfile::tempdir().unwrap();
        let mut nats = NatsServer::start();
        let has_both = jetstream(&nats).await.client().is_server_compatible(2, 14, 0);
        if has_both {
            nats = NatsServer::start_with(&format!(
                "jetstream {{ store_dir: {:?}, sync_interval: always }}",
                store_dir.path()
            ));
        }
        let mut destination = destination(&nats);
        destination.resume().await.unwrap();
        store(&mut destination, 1..=6_000).await;
        let messages = messages(&stream(&nats).await).await;
        assert!(messages.iter().filter_map(sequence_of).eq(1..=6_000));
        let is_atomic = |index: usize| header(&messages[index], "Nats-Batch-Id").is_some();
        assert_eq!(!is_atomic(100) && is_atomic(300), has_both);
    }

    #[tokio::test]
    #[ignore = "needs nats-server: apt-get install --no-install-recommends nats-server"]
    async fn another_publisher_in_the_middle_of_a_long_queue_causes_no_hole() {
        let nats = NatsServer::start();
        let (jetstream, mut destination) = (jetstream(&nats).await, destination(&nats));
        if jetstream.client().is_server_compatible(2, 14, 0) {
            create_stream_without_atomic_batches(&jetstream).await;
        }
        destination.resume().await.unwrap();
        for sequence in 1..=7_000 {
            destination.publish(&Message::Gap { from: sequence, to: sequence }).await.unwrap();
        }
        while destination.wait_stored().await.unwrap() < 1_000 {}
        publish_foreign(&jetstream, 1).await;
        store(&mut destination, 7_001..=7_010).await;
        let messages = messages(&stream(&nats).await).await;
        assert!(messages.iter().filter_map(sequence_of).eq(1..=7_010));
        if jetstream.client().is_server_compatible(2, 14, 0) {
            assert_eq!(header(&messages[500], "Nats-Batch-Id"), None);
        }
    }

    /// A fast batch would skip message 3, and take the foreign one for the predecessor of 4.
    #[tokio::test]
    #[ignore = "needs nats-server: apt-get install --no-install-recommends nats-server"]
    async fn a_remembered_id_together_with_another_publisher_causes_no_hole() {
        let nats = NatsServer::start();
        let jetstream = jetstream(&nats).await;
        let mut destination = destination(&nats).duplicate_window(LONG_WINDOW).unwrap();
        destination.resume().await.unwrap();
        store(&mut destination, [1, 3].into_iter()).await;
        let stream = stream(&nats).await;
        assert!(stream.delete_message(2).await.unwrap());
        assert_eq!(destination.resume().await.unwrap(), Some(1));
        store(&mut destination, 2..=2).await;
        publish_foreign(&jetstream, 1).await;
        store(&mut destination, 3..=9).await;
        assert!(messages(&stream).await.iter().filter_map(sequence_of).eq(1..=9));
    }
}
