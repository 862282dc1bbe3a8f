//! The queue that the relay declares loses no message, and the relay notices if it is deleted.

use std::process::Command;

use serde_json::json;
use sluice_testkit::proxy::Proxy;
use sluice_testkit::{RabbitmqServer, wait_until};

use crate::push_trial::{
    assert_refused, catch_up, sell, shop_with_events, start_relay, wait_for_text,
};
use crate::rabbitmq_answers::take_sequences;
use crate::refused_gap::shop_with_gap;

/// A part of the test of `rabbitmq_answers`, which has a server.
pub(crate) fn queues_lose_nothing(server: &RabbitmqServer) {
    rejected_messages(server);
    deletions(server);
    unbound_gap(server);
    other_hosts(server);
}

/// Rejects all messages more often than the default limit allows, and returns how many are left.
fn reject_often(server: &RabbitmqServer, queue: &str) -> usize {
    let all = json!({ "count": 500, "ackmode": "reject_requeue_true", "encoding": "auto" });
    for _ in 0..30 {
        server.api(&format!("POST /api/queues/%2f/{queue}/get {all}"));
    }
    take_sequences(server, queue).len()
}

fn rejected_messages(server: &RabbitmqServer) {
    let shop = shop_with_events();
    let count = shop.last_sequence() as usize;
    // The declaration of an older release.
    server.declare_queue("old.orders", "limits", "#", json!({}));
    server.declare_queue("untouched", "limits", "#", json!({}));
    let flags = |queue| format!("--rabbitmq {} --exchange limits --queue {queue}", server.url());
    let mut relay = start_relay(&shop, &flags("old.orders"));
    catch_up(&shop, &mut relay);
    let warning = relay.notice("note").unwrap();
    relay.stop();
    let command = warning["message"].as_str().unwrap().split('`').nth(1).unwrap();
    let script = format!("rabbitmqctl() {{ printf '%s\\n' \"$@\"; }}; {command}");
    let words = Command::new("sh").args(["-c", &script]).output().unwrap().stdout;
    server.control(&String::from_utf8(words).unwrap().lines().collect::<Vec<_>>());
    assert!(reject_often(server, "untouched") < count, "RabbitMQ has no default limit");
    assert_eq!(reject_often(server, "old.orders"), count);

    shop.command("group rebind orders --yes");
    for _ in ["created", "found"] {
        shop.command("group seek orders --to beginning --yes");
        let mut relay = start_relay(&shop, &flags("new"));
        catch_up(&shop, &mut relay);
        assert_eq!(relay.notice("note"), None);
        relay.stop();
    }
    assert_eq!(reject_often(server, "new"), 2 * count);
}

fn deletions(server: &RabbitmqServer) {
    let mut shop = shop_with_events();
    // This queue makes RabbitMQ confirm each message.
    server.declare_queue("audit", "changes", "#", json!({}));
    let flags = format!("--rabbitmq {} --exchange changes", server.url());
    let mut relay = start_relay(&shop, &flags);
    catch_up(&shop, &mut relay);
    relay.stop();
    let flags = format!("{flags} --queue mine");
    let mut relay = start_relay(&shop, &flags);
    wait_for_text(&mut relay, r#""state":"started""#, 1);
    for (path, cause) in [
        ("queues/%2f/mine", Some(("queue mine was missing", 2))),
        ("bindings/%2f/e/changes/q/mine/%2523", None),
        ("bindings/%2f/e/changes/q/mine/%252A", None),
        ("exchanges/%2f/changes", Some(("exchange changes was missing", 1))),
    ] {
        let before = shop.last_sequence();
        // The relay has events for the queue as soon as it wakes up.
        relay.process.pause();
        server.api(&format!("DELETE /api/{path}"));
        let last = sell(&mut shop);
        relay.process.resume();
        catch_up(&shop, &mut relay);
        assert_eq!(take_sequences(server, "mine"), Vec::from_iter(before + 1..=last), "{path}");
        if let Some((cause, times)) = cause {
            wait_for_text(&mut relay, cause, times);
        }
    }
}

fn unbound_gap(server: &RabbitmqServer) {
    let (mut shop, before_gap) = shop_with_gap();
    server.declare_queue("sold", "gaps", "confirmed", json!({}));
    let flags = format!("--rabbitmq {} --exchange gaps --kinds confirmed", server.url());
    let mut relay = start_relay(&shop, &flags);
    sell(&mut shop);
    wait_for_text(&mut relay, "Bind a queue to the routing key gap", 1);
    wait_until("an event after the gap", || {
        take_sequences(server, "sold").iter().any(|sequence| *sequence > before_gap)
    });
    assert!(shop.cursor() <= before_gap);
    server.declare_queue("missing", "gaps", "gap", json!({}));
    catch_up(&shop, &mut relay);
    assert_eq!(server.take_messages("missing")[0]["routing_key"], "gap");
}

fn other_hosts(server: &RabbitmqServer) {
    let (shop, front) = (shop_with_events(), Proxy::start(server.address()));
    let direct = format!("--rabbitmq {} --exchange moved --queue moved", server.url());
    let forwarded = direct.replace(&server.address().to_string(), &front.address().to_string());
    let both = direct.replace('@', &format!("@{},", front.address()));
    // A default name needs a shared host.
    for (name, standby) in [("rabbit@rabbitmq", &both), ("shop", &forwarded)] {
        server.api(&format!("PUT /api/cluster-name {}", json!({ "name": name })));
        let mut first = start_relay(&shop, &direct);
        wait_for_text(&mut first, r#""state":"started""#, 1);
        let mut second = start_relay(&shop, standby);
        wait_for_text(&mut second, r#""state":"standby""#, 1);
        second.stop();
        first.stop();
    }

    // Now the server looks like another broker with the same name.
    server.api("DELETE /api/exchanges/%2f/moved");
    for _ in 0..2 {
        assert_refused(start_relay(&shop, &forwarded), "belongs to RabbitMQ exchange moved");
    }
}
