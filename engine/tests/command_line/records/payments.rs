//! Messages and lists bring back references, payments and refunds.

use serde_json::json;
use sluice_testkit::saved_forms::saved_forms;
use sluice_testkit::{NatsServer, wait_for};

use super::follow::{follow, sell};
use super::relays::stream_contents;
use super::shop::LostShop;

const HEADER: &str = "order,user,product,quantity,state,reference,payment";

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

#[test]
#[ignore = "needs setpriv: apt-get install util-linux"]
fn a_following_backup_has_the_answers_to_payments() {
    let mut shop = LostShop::start();
    shop.ok("product put PHONE --stock 9");
    let mut follower = follow(&shop, "--every 1h");
    let references = pay_twice(&shop);
    sell(&shop, "last");
    follower.stop();
    shop.lose_and_restore("backups", &[]);
    assert_eq!(shop.ok("reconcile --catch-up --messages backups")["refunds"], 1);
    assert_answers(&shop, &references);
}

#[test]
#[ignore = "needs setpriv: apt-get install util-linux"]
fn a_refusal_names_an_unpaid_cart_that_a_catch_up_has_brought_back() {
    let mut shop = LostShop::start();
    shop.ok("product put PHONE --stock 9 --per-user-limit 1");
    let mut follower = follow(&shop, "--every 1h");
    hold(&shop, "ann");
    sell(&shop, "last");
    follower.stop();
    shop.lose_and_restore("backups", &[]);
    shop.ok("reconcile --catch-up --messages backups");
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

#[test]
fn a_list_has_payments_and_refunds() {
    let mut shop = LostShop::start();
    shop.ok("product put PHONE --stock 9");
    let [held, plain, back, other] = ["held", "plain", "back", "other"].map(|it| hold(&shop, it));
    shop.ok(&format!("payment settle {back} b1; payment settle {other} o1"));
    shop.ok("confirm 'plain#1'; backup backup");
    let [new, void] = ["new", "void"].map(|cart| hold(&shop, cart));
    shop.lose_and_restore("backup", &[]);

    let rows = format!(
        "{HEADER}\nheld#1,held,PHONE,1,paid,{held},h1\nplain#1,plain,PHONE,1,paid,{plain},p1\n\
         new#1,new,PHONE,1,refunded,{new},n2\nnew#1,,CASE,1,,,\nnew#1,new,PHONE,1,paid,{new},n1\n\
         void,,,,voided,{void},v1\nback#1,back,PHONE,1,refunded,{back},b1\n\
         other#1,other,PHONE,1,paid,{other},o2\n"
    );
    for (nth, form) in saved_forms(&rows).into_iter().enumerate() {
        shop.write("orders.csv", form);
        let report = shop.ok("reconcile --catch-up --orders orders.csv");
        assert_eq!(report["refunds"], if nth == 0 { 2 } else { 0 }, "{report}");
        let different = [0, 1].map(|nth| &report["findings"][nth]["of"]);
        assert_eq!(different, ["other#1", "back#1"], "{report}");
    }
    let text = resume(&shop, "--accept-risk --accept-catalogue");
    assert!(text.contains("under way gets `unknown`"), "{text}");
    for (reference, payment, answer) in [
        (&held, "h1", "sold"),
        (&plain, "p1", "sold"),
        (&new, "n1", "sold"),
        (&new, "n2", "refund paid_twice"),
        (&void, "v1", "refund cancelled"),
        (&void, "v2", "unknown lost"),
        (&back, "b1", "sold"),
        (&other, "o1", "sold"),
    ] {
        assert_eq!(settle(&shop, reference, payment), answer, "{payment}");
    }
    assert_eq!(shop.units("PHONE"), json!([4, 0, 5]));
}

#[test]
fn a_list_with_unclear_payments_changes_nothing() {
    let mut shop = LostShop::start();
    shop.ok("product put PHONE --stock 9; backup backup");
    let [a, b] = ["a", "b"].map(|cart| hold(&shop, cart));
    shop.lose_and_restore("backup", &[]);
    for (row, cause) in [
        (format!("b#1,b,PHONE,1,paid,{a},p2"), "not from the cart"),
        (format!("b,,,,voided,{a},p2"), "not from the cart"),
        (format!("b#1,b,PHONE,1,paid,{},p2", b.to_lowercase()), "expected a reference"),
        (format!("a#2,a,PHONE,1,paid,{a},p2"), "A cart is paid once"),
        (format!("a#1,a,PHONE,1,refunded,{a},card"), "as paid"),
        (format!("b#1,b,PHONE,1,paid,{b},card"), "a way to pay"),
        (format!("b#1,b,PHONE,1,voided,{b},p2\nb#1,b,PHONE,1,,{b},p3"), "state of this payment"),
    ] {
        shop.write("orders.csv", format!("{HEADER}\na#1,a,PHONE,1,paid,{a},card\n{row}\n"));
        let (_, output) = shop.run("reconcile --catch-up --orders orders.csv");
        assert!(output["rows"][0]["cause"].to_string().contains(cause), "{output}");
    }
    // The export of a shop can have these columns with other contents.
    shop.write("orders.csv", format!("{HEADER}\na#1,a,PHONE,1,paid,XKBKNABJK,card\n"));
    let report = shop.ok("reconcile --catch-up --orders orders.csv");
    assert_eq!([&report["taken_over"], &report["incomplete_payments"]], [1, 1], "{report}");
}
