//! The relay to NATS cannot pass a dead letter, and says how to deliver it.

use serde_json::Value;
use sluice_client::ConsumerMessage;
use sluice_testkit::NatsServer;

use crate::connector::GROUP;
use crate::push_trial::{catch_up, follow_advice, shop_with_events, start_relay, wait_for_text};
use crate::shop::block_on;

mod thorough {
    use super::*;

    #[test]
    #[ignore = "needs NATS: .ci/run only tools"]
    fn the_printed_commands_deliver_a_dead_letter_that_blocks_the_relay() {
        let (shop, nats) = (shop_with_events(), NatsServer::start());
        block_on(async {
            let mut consumer = shop.client.consume(GROUP).open().await.unwrap();
            let first = consumer.next().await.unwrap().unwrap().delivery().unwrap();
            first.park(1).unwrap();
            while let ConsumerMessage::Event(delivery) = consumer.next().await.unwrap().unwrap() {
                delivery.defer_ack();
            }
            consumer.close().await.unwrap();
        });
        shop.command("group seek orders --to beginning --yes");
        let mut relay = start_relay(&shop, &format!("--nats {}", nats.url()));
        wait_for_text(&mut relay, "event 1 does not come", 2);
        let is_advice = |notice: &Value| notice.to_string().contains("dead redrive");
        follow_advice(&shop, &relay.notices().into_iter().find(is_advice).unwrap());
        catch_up(&shop, &mut relay);
        assert_eq!(relay.stop()["events"], shop.last_sequence());
    }
}
