//! What the tests of `webhook_answers` and `rabbitmq_answers` share.

use crate::connector::ConnectorProcess;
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

pub(crate) fn start_relay(shop: &BusyShop, flags: &str) -> ConnectorProcess {
    let words: Vec<_> = format!("relay {flags}").split_whitespace().map(String::from).collect();
    ConnectorProcess::start(&words, &shop.cluster.url(), "60s")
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
