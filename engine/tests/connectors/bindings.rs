//! A group belongs to one destination.

use std::fs;
use std::process::Command;

use serde_json::Value;
use sluice_testkit::proxy::Proxy;
use sluice_testkit::{
    NatsServer, PASSWORD, PostgresServer, WebhookAnswer, WebhookReceiver, psql, wait_until,
};
use tempfile::NamedTempFile;

use crate::connector::ConnectorProcess;
use crate::push_trial::{
    catch_up, follow_advice, restore, sell, shop_with_events, start_relay, start_webhook,
    wait_for_text,
};
use crate::shop::{BusyShop, block_on};
use crate::trial::Trial;

/// A part of the suite: another name at the same server, and another kind of connector, are refused
/// while the first connector runs and after it has stopped.
pub(crate) fn second_destination(trial: &mut Trial) {
    let all = trial.arguments.join(" ");
    let mut renamed = trial.arguments.clone();
    if let Some(at) = renamed.iter().position(|word| word == "--topic") {
        renamed[at + 1] += "-2";
    } else if all.contains("--webhook=") {
        renamed[1] += "/2";
    } else if all.contains("--nats=") {
        renamed.extend(["--stream=OTHER".into(), "--subject-prefix=other".into()]);
    } else if all.contains("--rabbitmq=") {
        renamed.push("--exchange=other".into());
    } else {
        renamed.push("--table=other_orders".into());
    }
    let receiver = WebhookReceiver::start();
    assert_other_destination(trial.spawn(&renamed), "belongs to");
    trial.take_connector().stop();
    trial.shop.let_in(1);
    trial.shop.settle();
    assert_other_destination(trial.spawn(&renamed), "belongs to");
    let url = format!("{}/of-another-shop", receiver.url());
    assert_other_destination(start_webhook(&trial.shop, &url), "belongs to");
    assert!(receiver.requests().is_empty());
    assert!(!destination(&trial.shop).as_str().unwrap().contains(PASSWORD));
    trial.start_connector();
    trial.check("connectors with other destinations");
}

fn assert_other_destination(connector: ConnectorProcess, cause: &str) -> Value {
    let error = connector.expect_exit(2);
    assert!(error["message"].as_str().unwrap().contains(cause), "{cause}: {error}");
    assert!(error.to_string().contains("other_destination"), "{error}");
    error
}

fn destination(shop: &BusyShop) -> Value {
    let shown = shop.command("group show orders")[0]["destination"].clone();
    assert_eq!(shop.command("group list")[0]["groups"][0]["destination"], shown);
    shown
}

/// A connector with other hosts waits for a session before it gives up.
fn shop_with_short_sessions() -> BusyShop {
    let shop = shop_with_events();
    shop.command("group create orders --update --session-timeout 3s");
    shop
}

#[test]
#[ignore = "needs setpriv: apt-get install util-linux"]
fn a_webhook_may_get_a_new_host_but_never_runs_beside_the_old_one() {
    let mut shop = shop_with_short_sessions();
    let [old, new] = [(); 2].map(|()| WebhookReceiver::start());
    let mut first = start_webhook(&shop, &format!("{}?token=a", old.url()));
    catch_up(&shop, &mut first);
    let others = [
        format!("{}?token=a", new.url()),
        format!("{}?token=b", old.url()),
        format!("{}?token=a --kinds confirmed", old.url()),
    ];
    for other in others.map(|flags| start_webhook(&shop, &flags)) {
        follow_advice(&shop, &assert_other_destination(other, "still has a member"));
    }
    assert!(new.requests().is_empty());
    assert_eq!(first.stop()["restarts"], 0);

    let url = format!("http://shop:{PASSWORD}@{}/events?token={PASSWORD}", new.address());
    let mut moved = start_webhook(&shop, &url);
    sell(&mut shop);
    catch_up(&shop, &mut moved);
    assert!(moved.notice("note").unwrap()["message"].as_str().unwrap().contains("now delivers"));
    assert_eq!(destination(&shop), format!("a webhook at {}", new.address()));
}

#[test]
#[ignore = "needs setpriv: apt-get install util-linux"]
fn of_relays_that_start_at_the_same_moment_only_one_gets_events() {
    let shop = shop_with_events();
    shop.command("group remove orders --yes");
    let receivers = [(); 4].map(|()| WebhookReceiver::start());
    let paths = ["", "", "/2", "?shop=2"];
    let urls = receivers.iter().zip(paths).map(|(receiver, path)| receiver.url() + path);
    let mut relays: Vec<_> = urls.map(|url| start_webhook(&shop, &url)).collect();
    wait_until("all relays but one to end", || {
        relays.retain_mut(|relay| relay.process.exit_code() != Some(2));
        relays.len() <= 1
    });
    catch_up(&shop, &mut relays[0]);
    assert_eq!(receivers.iter().filter(|receiver| !receiver.requests().is_empty()).count(), 1);
}

#[test]
#[ignore = "needs setpriv: apt-get install util-linux"]
fn a_binding_outlasts_a_restore_until_the_printed_command_frees_the_group() {
    let (mut shop, receiver) = (shop_with_events(), WebhookReceiver::start());
    receiver
        .answer_with(|it| WebhookAnswer::status(if it.target == "/evnets" { 404 } else { 204 }));
    start_webhook(&shop, &receiver.url().replace("events", "evnets")).expect_exit(2);
    assert_eq!(destination(&shop), Value::Null, "a typing error keeps the group");
    let mut first = start_webhook(&shop, &receiver.url());
    catch_up(&shop, &mut first);
    first.stop();
    restore(&mut shop);

    let other_url = receiver.url() + "/2";
    let error = assert_other_destination(start_webhook(&shop, &other_url), "another path");
    let mut first = start_webhook(&shop, &receiver.url());
    first.wait_until("the start", &|relay| relay.notice("started").is_some());
    follow_advice(&shop, &error);
    let mut second = start_webhook(&shop, &other_url);
    assert_other_destination(first, "group orders");
    shop.command("group seek orders --to beginning --yes");
    second.wait_until("events", &|_| receiver.requests().iter().any(|it| it.target == "/events/2"));
}

mod thorough {
    use super::*;

    #[test]
    #[ignore = "needs NATS: .ci/run only tools"]
    fn a_stream_of_the_same_name_on_another_broker_is_another_destination() {
        let (mut shop, [ours, other]) = (shop_with_events(), [(); 2].map(|()| NatsServer::start()));
        let mut first = start_relay(&shop, &format!("--nats {}", ours.url()));
        catch_up(&shop, &mut first);
        let new_host = Proxy::start(ours.address());
        let mut second = start_relay(&shop, &format!("--nats {}", new_host.address()));
        second.wait_until("the standby", &|relay| relay.notice("standby").is_some());
        first.stop();
        sell(&mut shop);
        catch_up(&shop, &mut second);
        second.stop();

        let flags = format!("--nats {}", other.url());
        let error = assert_other_destination(start_relay(&shop, &flags), "belongs to NATS stream");
        follow_advice(&shop, &error);
        sell(&mut shop);
        let mut third = start_relay(&shop, &flags);
        catch_up(&shop, &mut third);
        assert_eq!(third.notice("lost"), None);
    }
}

#[test]
#[ignore = "needs PostgreSQL: .ci/run only tools"]
fn sinks_share_a_group_only_if_they_reach_the_same_database() {
    let (mut shop, server) = (shop_with_short_sessions(), PostgresServer::start());
    server.sql("CREATE DATABASE other");
    let login = format!("host={} port={} user=postgres", server.host(), server.port());
    let start = |shop: &BusyShop, more: &str| {
        let words = ["postgres-sink".to_owned(), format!("--postgres={login} {more}")];
        ConnectorProcess::start(&words, &shop.cluster.url(), "60s")
    };
    let mut sinks = Vec::from(["dbname=postgres", "dbname=other"].map(|name| start(&shop, name)));
    wait_until("one sink to end", || {
        sinks.retain_mut(|sink| sink.process.exit_code() != Some(2));
        sinks.len() <= 1
    });
    catch_up(&shop, &mut sinks[0]);
    let label = destination(&shop);
    let (winner, loser) = match label.as_str().unwrap().ends_with("/other") {
        true => ("other", "postgres"),
        false => ("postgres", "other"),
    };
    let tables = format!("{login} dbname={loser}");
    assert_eq!(psql(&tables, "SELECT count(*) FROM sluice_orders").unwrap().trim(), "0");

    let mut beside = start(&shop, &format!("dbname={winner} host={0},{0}", server.host()));
    let members = || block_on(shop.client.group("orders")).unwrap().unwrap().members;
    beside.wait_until("two members", &|_| members() == 2);
    sell(&mut shop);
    catch_up(&shop, &mut beside);
    shop.command("group rebind orders --yes");
    for sink in sinks.into_iter().chain([beside]) {
        assert_other_destination(sink, "was freed");
    }

    // Only this flag lets the other database begin without the earlier orders.
    let words =
        ["postgres-sink", &format!("--postgres={tables}"), "--accept-gap"].map(String::from);
    psql(&tables, "DELETE FROM sluice_cursors").unwrap();
    let mut late = ConnectorProcess::start(&words, &shop.cluster.url(), "60s");
    wait_for_text(&mut late, "it lacks the events up to", 1);
    sell(&mut shop);
    catch_up(&shop, &mut late);
    shop.command("group remove orders --yes");
    late.expect_exit(2);
}

#[test]
#[ignore = "needs setpriv: apt-get install util-linux"]
fn the_printed_command_creates_a_secret_that_the_relay_accepts() {
    let (shop, receiver) = (shop_with_events(), WebhookReceiver::start());
    let error = start_relay(&shop, &format!("--webhook {}", receiver.url())).expect_exit(2);
    let command = error["message"].as_str().unwrap().split('`').nth(1).unwrap();
    let file = NamedTempFile::new().unwrap();
    fs::write(&file, Command::new("sh").args(["-c", command]).output().unwrap().stdout).unwrap();
    let flags =
        format!("--webhook {} --webhook-secret-file {}", receiver.url(), file.path().display());
    catch_up(&shop, &mut start_relay(&shop, &flags));
}
