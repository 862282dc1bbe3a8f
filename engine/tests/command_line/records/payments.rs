//! Messages bring back references, payments and refunds.

use sluice_testkit::{NatsServer, wait_for};

use super::relays::stream_contents;
use super::shop::LostShop;

pub(super) fn hold(shop: &LostShop, cart: &str) -> String {
    shop.hold(&format!("{cart} PHONE --user {cart}")).reference
}

/// The outcome, and its cause if it has one.
pub(super) fn settle(shop: &LostShop, reference: &str, payment: &str) -> String {
    let (_, output) = shop.run(&format!("payment settle {reference} {payment}"));
    Vec::from_iter(["outcome", "cause"].iter().filter_map(|name| output[name].as_str())).join(" ")
}

/// Returns the references of a cart that is paid twice and returned, and of one that is held.
fn pay_twice(shop: &LostShop) -> [String; 2] {
    let [paid, open] = ["ann", "bob"].map(|cart| hold(shop, cart));
    assert_eq!(["p1", "p2"].map(|it| settle(shop, &paid, it)), ["sold", "refund paid_twice"]);
    shop.ok(&format!("payment return {paid}"));
    [paid, open]
}

/// Declares the old node gone, and returns the text for people.
fn resume(shop: &LostShop, flags: &str) -> String {
    let (_, refusal) = shop.run(&format!("resume {flags}"));
    shop.shell(&refusal["next_command"].as_str().unwrap().replace(" --json", "")).1
}

fn assert_answers(shop: &LostShop, [paid, open]: &[String; 2]) {
    let text = resume(shop, "--accept-risk");
    assert!(text.contains("sells while its own hold lasts"), "{text}");
    assert_eq!(shop.run(&format!("payment settle {paid} p1")).1["outcome"], "returned");
    assert_eq!(shop.run(&format!("payment settle {paid} p2")).1["repeated"], true);
    assert_eq!(shop.ok(&format!("payment return {paid}"))["repeated"], true);
    assert_eq!(settle(shop, open, "p3"), "sold");
}

/// Loses all after a backup but the messages.
fn lose<T>(shop: &mut LostShop, later: impl Fn(&LostShop) -> T) -> T {
    shop.record_catalogue();
    shop.ok("backup backup");
    let result = later(shop);
    shop.write("messages", shop.tail());
    shop.lose_and_restore("backup", &[]);
    result
}

#[test]
fn messages_have_the_answers_to_payments() {
    let mut shop = LostShop::start();
    shop.ok("product put PHONE --stock 9");
    let references = lose(&mut shop, pay_twice);
    assert_eq!(shop.ok("reconcile --catch-up --messages messages")["refunds"], 1);
    assert_answers(&shop, &references);
}

#[test]
fn a_refusal_names_an_unpaid_cart_that_a_catch_up_has_brought_back() {
    let mut shop = LostShop::start();
    shop.ok("product put PHONE --stock 9 --per-user-limit 1");
    lose(&mut shop, |shop| hold(shop, "ann"));
    shop.ok("reconcile --catch-up --messages messages");
    resume(&shop, "--accept-risk");
    let (_, refusal) = shop.run("cart hold phone PHONE --user ann");
    assert_eq!(refusal["unpaid_cart"], "ann", "{refusal}");
}

mod thorough {
    use super::*;

    #[test]
    #[ignore = "needs NATS: .ci/run only tools"]
    fn a_relay_has_the_answers_to_payments_or_names_the_refund_that_it_leaves_out() {
        let (mut shop, nats) = (LostShop::start(), NatsServer::start());
        shop.record_catalogue();
        shop.ok("product put PHONE --stock 9; backup backup");
        let references = pay_twice(&shop);
        let line = format!("relay --nats {} --payload binary", nats.url());
        let mut relay = shop.spawn(&line);
        let stored = || stream_contents(&nats).unwrap_or_default().0;
        wait_for(|| stored().iter().any(|event| event["kind"] == "returned"));
        relay.stop();

        let mut relay = shop.spawn(&format!("{line} --kinds confirmed,returned"));
        assert_eq!(settle(&shop, &references[0], "p4"), "refund paid_twice");
        wait_for(|| relay.log_output().contains(r#""p4""#));
        assert!(
            shop.shell("sluice group create parcels --kind confirmed").1.contains("no refunds")
        );
        relay.stop();

        shop.lose_and_restore("backup", &[]);
        assert_eq!(shop.ok(&format!("reconcile --catch-up --nats {}", nats.url()))["refunds"], 1);
        assert_answers(&shop, &references);
    }
}
