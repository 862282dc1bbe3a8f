//! What the tests of single relays share.

use std::fs;
use std::process::Command;

use serde_json::Value;
use sluice_client::Client;
use sluice_testkit::command::succeed;
use sluice_testkit::{TIMEOUT, WEBHOOK_SECRET};

use crate::connector::{ConnectorProcess, binary};
use crate::shop::{BusyShop, HABITS, block_on};

/// A shop that has each kind of event.
pub(crate) fn shop_with_events() -> BusyShop {
    let mut shop = block_on(BusyShop::open(1));
    // A relay that loses its session on a slow machine would send copies.
    shop.command("group create orders --update --session-timeout 60s");
    sell(&mut shop);
    shop
}

/// Returns the last sequence.
pub(crate) fn sell(shop: &mut BusyShop) -> u64 {
    shop.let_in(HABITS);
    shop.settle()
}

/// Replaces the node by its backup. A gap follows the old events.
pub(crate) fn restore(shop: &mut BusyShop) {
    let node = shop.cluster.node(1);
    let (ops, data) = (node.process().unwrap().ops_address(), node.launch().data.clone());
    let restore = format!("restore b --data new --peer-listen {}", node.peer_address());
    for line in [format!("backup b --ops {ops}"), restore] {
        let mut command = Command::new(binary());
        succeed(command.args(line.split(' ')).current_dir(data.parent().unwrap()));
    }
    shop.cluster.kill(1).unwrap();
    shop.cluster.node_mut(1).launch_mut().data = data.with_file_name("new");
    block_on(shop.cluster.restart(1)).unwrap();
    let builder = Client::builder().deadline(TIMEOUT / 2).connect_deadline(TIMEOUT / 2);
    shop.client = block_on(builder.connect(&shop.cluster.url())).unwrap();
}

pub(crate) fn start_relay(shop: &BusyShop, flags: &str) -> ConnectorProcess {
    let words: Vec<_> = format!("relay {flags}").split_whitespace().map(String::from).collect();
    ConnectorProcess::start(&words, &shop.cluster.url(), "60s")
}

/// `url` may be followed by flags.
pub(crate) fn start_webhook(shop: &BusyShop, url: &str) -> ConnectorProcess {
    let secret = shop.cluster.node(1).launch().data.with_file_name("secret");
    if !secret.exists() {
        fs::write(&secret, WEBHOOK_SECRET).unwrap();
    }
    start_relay(shop, &format!("--webhook-secret-file {} --webhook {url}", secret.display()))
}

/// Runs the commands in the message of a notice, of which there must be one.
pub(crate) fn follow_advice(shop: &BusyShop, notice: &Value) {
    let quoted = notice["message"].as_str().unwrap().split('`').skip(1).step_by(2);
    let commands: Vec<_> = quoted.map(|text| text.strip_prefix("sluice ").unwrap()).collect();
    assert!(!commands.is_empty(), "{notice}");
    for command in commands {
        shop.command(command);
    }
}

pub(crate) fn catch_up(shop: &BusyShop, relay: &mut ConnectorProcess) {
    let last = shop.last_sequence();
    relay.wait_until("all events to be acknowledged", &|_| shop.cursor() >= last);
}

/// Waits until the relay has printed this text so often.
pub(crate) fn wait_for_text(relay: &mut ConnectorProcess, text: &str, times: usize) {
    relay.wait_until(text, &|relay| relay.process.log_text().matches(text).count() >= times);
}

pub(crate) fn assert_refused(relay: ConnectorProcess, cause: &str) {
    let error = relay.expect_exit(2);
    assert!(error["message"].as_str().unwrap().contains(cause), "{cause}: {error}");
}

pub(crate) fn sequences_of(shop: &BusyShop, kinds: &[&str]) -> Vec<u64> {
    let mut events = shop.events();
    events.retain(|event| kinds.iter().any(|kind| event["kind"] == *kind));
    assert!(!events.is_empty());
    events.iter().map(|event| event["sequence"].as_u64().unwrap()).collect()
}
