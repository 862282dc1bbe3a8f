//! After a restore, a purchase is found by its reference and its payment, and a provider's list
//! decides the payments of the last instant.

use std::time::UNIX_EPOCH;

use serde_json::{Value, json};
use sluice_protocol::cart::cart_order_id;
use sluice_protocol::payment::Reference;
use sluice_testkit::saved_forms::saved_forms;
use sluice_testkit::wait_for;

use super::follow::follow;
use super::log::{await_log, restore, start_shop};
use super::payments::{hold, settle};
use super::shop::LostShop;

pub(super) const HEADER: &str = "payment,state,time,reference,cart,user,items";

/// The payment of a cart has the name of the cart, and a 1.
pub(super) fn row(cart: &str, state: &str, reference: &str) -> String {
    let now = UNIX_EPOCH.elapsed().unwrap().as_secs();
    format!(r#"{cart}1,{state},{now},{reference},{cart},{cart},"{{""PHONE"": 1}}""#)
}

pub(super) fn write_list(shop: &LostShop, rows: &[String]) -> String {
    let text = format!("{HEADER}\n{}\n", rows.join("\n"));
    shop.write("payments.csv", &text);
    text
}

/// The log has what `before` does, and lacks what `after` does.
pub(super) fn lose<A, B>(
    shop: &mut LostShop,
    before: impl Fn(&LostShop) -> A,
    after: impl Fn(&LostShop) -> B,
) -> (A, B) {
    let mut follower = follow(shop, "");
    let known = before(shop);
    await_log(shop);
    follower.stop();
    let lost = after(shop);
    restore(shop);
    (known, lost)
}

pub(super) fn column(output: &Value, table: &str, name: &str) -> Vec<String> {
    let rows = output[table].as_array().unwrap_or_else(|| panic!("{output}"));
    let mut cells: Vec<_> = rows.iter().map(|row| row[name].as_str().unwrap().to_owned()).collect();
    cells.sort();
    cells
}

pub(super) fn unknown(shop: &LostShop) -> Vec<String> {
    column(&shop.ok("payment unknown"), "payments", "payment")
}

/// Ann's hold is in the log. Bob, Cleo and Dan have theirs only in the lost cluster.
fn lose_four(shop: &mut LostShop) -> [String; 4] {
    let (ann, [bob, cleo, dan]) = lose(
        shop,
        |shop| hold(shop, "ann"),
        |shop| {
            let references = ["bob", "cleo", "dan"].map(|cart| hold(shop, cart));
            assert_eq!(settle(shop, &references[0], "bob1"), "sold");
            references
        },
    );
    let states = [
        ("ann", "authorised", &ann),
        ("bob", "paid", &bob),
        ("cleo", "authorised", &cleo),
        ("dan", "voided", &dan),
    ];
    write_list(shop, &states.map(|(cart, state, reference)| row(cart, state, reference)));
    [ann, bob, cleo, dan]
}

fn settle_four(shop: &LostShop, references: &[String; 4]) -> Vec<String> {
    let payments = references.iter().zip(["ann1", "bob1", "cleo1", "dan1"]);
    payments.map(|(reference, payment)| settle(shop, reference, payment)).collect()
}

#[test]
#[ignore = "needs setpriv: apt-get install util-linux"]
fn a_list_in_the_pause_leaves_no_payment_unknown() {
    let mut shop = start_shop(&[]);
    let references = lose_four(&mut shop);
    let drill = shop.ok("drill backups --backup-key-file key --payments payments.csv");
    assert_eq!(
        (&drill["sold"], &drill["resume_needs"]),
        (&json!(3), &json!(["counts", "old_nodes"]))
    );
    for _ in 0..2 {
        let report = shop.ok("reconcile --catch-up --payments payments.csv");
        assert_eq!([&report["payments_sold"], &report["payments_voided"]], [3, 1]);
        assert_eq!(column(&report, "sales_to_check", "payment"), ["ann1", "bob1", "cleo1"]);
        assert_eq!(shop.units("PHONE"), json!([8, 1, 0]), "it is only a plan");
    }
    let text = shop.shell("sluice reconcile --catch-up --payments payments.csv").1;
    assert!(!text.contains("no findings"), "{text}");
    shop.sell_again("");
    assert_eq!(shop.ok("payment decide payments.csv")["payments_sold"], 0, "the rows are old");
    assert_eq!(settle_four(&shop, &references), ["sold", "sold", "sold", "refund cancelled"]);
    assert_eq!((shop.units("PHONE"), unknown(&shop)), (json!([6, 0, 3]), Vec::new()));
    assert!(!shop.tail().contains("bob1"), "a repeated sale has no second event");
    assert_eq!(shop.run("cart hold bob PHONE --user bob").1["outcome"], "paid");
}

#[test]
#[ignore = "needs setpriv: apt-get install util-linux"]
fn unknown_payments_are_listed_until_one_command_decides_them() {
    let mut shop = start_shop(&[]);
    let references = lose_four(&mut shop);
    shop.sell_again("--skip-catch-up");
    assert_eq!(settle_four(&shop, &references), ["unknown lost"; 4]);
    assert_eq!(settle(&shop, &references[0], "ann2"), "unknown lost");
    shop.restart_after(|_| {});
    assert_eq!(unknown(&shop), ["ann1", "ann2", "bob1", "cleo1", "dan1"]);
    wait_for(|| shop.shell("sluice status").1.contains("Staff must decide 5 payments"));

    let report = shop.ok("payment decide payments.csv");
    assert_eq!(column(&report, "sales_to_check", "payment"), ["ann1", "bob1", "cleo1"]);
    assert_eq!(settle_four(&shop, &references), ["sold", "sold", "sold", "refund cancelled"]);
    assert_eq!(shop.tail().matches(r#""kind":"confirmed""#).count(), 3, "consumers hear of each");
    // The list has lacked this one.
    assert_eq!(
        (settle(&shop, &references[0], "ann2"), unknown(&shop)),
        ("unknown lost".into(), vec!["ann2".into()])
    );
    shop.run(&format!("payment settle {} ann2 --anew", references[0]));
    wait_for(|| !shop.shell("sluice status").1.contains("Staff must decide"));
}

#[test]
#[ignore = "needs setpriv: apt-get install util-linux"]
fn a_hold_whose_end_was_lost_gives_way_to_the_sale_of_its_unit() {
    for (limit, stock) in [("quota = 2", 9), ("", 2)] {
        let mut shop = start_shop(&[]);
        shop.write("drop.toml", format!("drop = \"phones\"\nproducts.PHONE = {{ {limit} }}\n"));
        shop.ok(&format!(
            "product set-stock PHONE {stock}; apply drop.toml --accept on_sale; drop start phones"
        ));
        let ([ann, bob], cleo) = lose(
            &mut shop,
            |shop| ["ann", "bob"].map(|it| hold(shop, it)),
            |shop| {
                shop.ok("cancel bob#1");
                hold(shop, "cleo")
            },
        );
        write_list(&shop, &[row("cleo", "paid", &cleo), row("ann", "paid", &ann)]);
        assert_eq!(shop.ok("reconcile --catch-up --payments payments.csv")["payments_sold"], 2);
        shop.sell_again("");
        assert_eq!(settle(&shop, &bob, "bob1"), "refund sold_out", "{limit}");
        assert_eq!(shop.units("PHONE")[2], 2);
    }
}

#[test]
#[ignore = "needs setpriv: apt-get install util-linux"]
fn a_hold_whose_payment_was_voided_gives_way_too() {
    let mut shop = start_shop(&[]);
    shop.ok("product write-off PHONE 8");
    let (ann, bob) = lose(
        &mut shop,
        |shop| hold(shop, "ann"),
        |shop| {
            shop.ok("cancel ann#1");
            hold(shop, "bob")
        },
    );
    write_list(&shop, &[row("ann", "voided", &ann), row("bob", "paid", &bob)]);
    let report = shop.ok("reconcile --catch-up --payments payments.csv");
    assert_eq!([&report["payments_sold"], &report["payments_voided"]], [1, 1], "{report}");
}

#[test]
#[ignore = "needs setpriv: apt-get install util-linux"]
fn a_shipped_order_comes_back_although_its_hold_was_forgotten_after_the_pause() {
    let mut shop = start_shop(&["--outcome-retention", "2s"]);
    let (ann, _) = lose(&mut shop, |shop| hold(shop, "ann"), |_| ());
    shop.sell_again("--skip-catch-up --grace=0s");
    shop.ok("cart hold ann --user ann");
    wait_for(|| {
        // Ledger time moves only with an entry.
        shop.ok("product put PHONE --stock 9");
        shop.run("status").1["ledger"]["records"] == 0
    });
    shop.write("payments.csv", format!("{HEADER},order\n{},ann#1\n", row("ann", "paid", &ann)));
    assert_eq!(shop.ok("payment decide payments.csv")["payments_sold"], 1);
    assert_eq!(settle(&shop, &ann, "ann1"), "sold");
}

#[test]
#[ignore = "needs setpriv: apt-get install util-linux"]
fn a_sale_whose_units_are_missing_waits_for_staff_and_other_shops_are_left_alone() {
    let mut shop = start_shop(&[]);
    let (_, ann) = lose(
        &mut shop,
        |shop| shop.ok("product write-off PHONE 9"),
        |shop| {
            shop.ok("product restock PHONE 1 --id in-17");
            hold(shop, "ann")
        },
    );
    let foreign = Reference::new(cart_order_id("far", 1).id(), 777, 1, 1).to_string();
    let old = format!("far1,paid,2020-01-01T00:00Z,{foreign},far,far,");
    write_list(&shop, &[row("ann", "paid", &ann), old]);
    let report = shop.findings("--payments payments.csv");
    assert_eq!(column(&report, "payment_findings", "finding"), ["unknown"]);
    assert_eq!(report["payments_untouched"], 1);
    shop.sell_again("");
    assert_eq!(settle(&shop, &ann, "ann1"), "unknown lost");
    shop.ok("product restock PHONE 1 --id in-18; payment decide payments.csv");
    assert_eq!((settle(&shop, &ann, "ann1"), unknown(&shop)), ("sold".into(), Vec::new()));
}

#[test]
#[ignore = "needs setpriv: apt-get install util-linux"]
fn a_payment_that_may_be_shipped_is_never_refunded_and_staff_can_dismiss_it() {
    let mut shop = start_shop(&[]);
    let ((), [ann, bob]) = lose(&mut shop, |_| (), |shop| ["ann", "bob"].map(|it| hold(shop, it)));
    let now = UNIX_EPOCH.elapsed().unwrap().as_secs();
    let rows = format!("ann1,paid,{now},{ann},ann,ann,,\n{},bob#1", row("bob", "paid", &bob));
    shop.write("payments.csv", format!("{HEADER},order\n{rows}\n"));
    shop.sell_again("--skip-catch-up");
    shop.ok("product write-off PHONE 9");
    assert_eq!(shop.run("payment decide payments.csv").1["outcome"], "not_decided");
    assert_eq!(unknown(&shop), [""; 0], "a command that fails has changed nothing");
    let (exit, done) = shop.run("payment decide payments.csv --yes");
    assert_eq!((exit, &done["outcome"]), (1, &json!("decided")), "findings remain");
    assert_eq!(unknown(&shop), ["ann1", "bob1"]);

    for outcome in ["dismissed", "not_listed"] {
        assert_eq!(shop.run(&format!("payment dismiss {ann} ann1")).1["outcome"], outcome);
        assert_eq!(settle(&shop, &ann, "ann1"), "unknown lost");
        assert_eq!(unknown(&shop), ["bob1"]);
        shop.restart_after(|_| {});
    }
}

#[test]
#[ignore = "needs setpriv: apt-get install util-linux"]
fn staff_dismiss_a_payment_without_any_restore() {
    let shop = start_shop(&[]);
    let ann = hold(&shop, "ann");
    shop.ok("confirm ann#1");
    assert_eq!(settle(&shop, &ann, "ann1"), "unknown sold_without_id");
    shop.ok(&format!("payment dismiss {ann} ann1"));
    assert_eq!(unknown(&shop), [""; 0]);
}

#[test]
#[ignore = "needs setpriv: apt-get install util-linux"]
fn a_list_without_the_last_known_sale_is_not_complete() {
    let mut shop = start_shop(&[]);
    let sell = |shop: &LostShop, cart: &str| {
        let reference = hold(shop, cart);
        assert_eq!(settle(shop, &reference, &format!("{cart}1")), "sold");
        reference
    };
    let (_, bob) = lose(&mut shop, |shop| sell(shop, "ann"), |shop| sell(shop, "bob"));
    write_list(&shop, &[]);
    assert_eq!(shop.findings("--payments payments.csv")["unlisted_payment"], "ann1");
    shop.sell_again("");
    assert_eq!(shop.run("payment decide payments.csv").1["outcome"], "not_decided");
    assert_eq!(settle(&shop, &bob, "bob1"), "unknown lost");
}

#[test]
#[ignore = "needs setpriv: apt-get install util-linux"]
fn a_lost_sale_counts_for_a_deal_while_that_has_units() {
    let mut shop = start_shop(&[]);
    shop.write("deal.toml", "drop = \"deal\"\nusual_orders = true\nproducts.PHONE.quota = 1\n");
    shop.ok("apply deal.toml --yes; drop start deal --yes");
    let ((), [ann, bob]) = lose(&mut shop, |_| (), |shop| ["ann", "bob"].map(|it| hold(shop, it)));
    write_list(&shop, &[row("ann", "paid", &ann), row("bob", "paid", &bob)]);
    assert_eq!(shop.ok("reconcile --catch-up --payments payments.csv")["payments_sold"], 2);
    shop.sell_again("");
    let late = shop.run("cart hold cleo PHONE --user cleo --deal PHONE").1;
    assert_eq!(late["binds"], "quota", "{late}");
}

#[test]
#[ignore = "needs setpriv: apt-get install util-linux"]
fn a_log_that_ends_long_before_a_sale_does_not_vouch_for_the_catalogue() {
    let mut shop = start_shop(&[]);
    let ((), ann) = lose(&mut shop, |_| (), |shop| hold(shop, "ann"));
    let later = UNIX_EPOCH.elapsed().unwrap().as_secs() + 3600;
    write_list(&shop, &[format!(r#"ann1,paid,{later},{ann},ann,ann,"{{""PHONE"": 1}}""#)]);
    assert_eq!(shop.ok("reconcile --catch-up --payments payments.csv")["catalogue"], "unknown");
    assert_eq!(shop.resume("--accept-risk")["outcome"], "catalogue_unknown");
}

#[test]
#[ignore = "needs setpriv: apt-get install util-linux"]
fn a_list_is_read_as_people_save_it_and_what_is_unclear_is_refused() {
    let mut shop = start_shop(&[]);
    let (_, ann) = lose(&mut shop, |_| (), |shop| hold(shop, "ann"));
    let good = row("ann", "paid", &ann);
    for (rows, cause) in [
        (vec![row("ann", "maybe", &ann)], "is no state"),
        (vec![row("bob", "paid", &ann)], "not from the cart"),
        (vec![row("ann", "paid", &ann.to_lowercase())], "expected a reference"),
        (vec![good.clone(), row("ann", "refunded", &ann)], "another state"),
        (vec![good.replace(": 1", ": 0")], "are no items"),
    ] {
        write_list(&shop, &rows);
        let message = shop.refuses("--payments payments.csv", "bad_rows");
        assert!(message.contains(cause), "{message}");
    }
    let clean = write_list(&shop, &[row("ann", "failed", &ann), good]);
    let with_table = "SLUICE_POSTGRES=no sluice reconcile --catch-up --postgres no --payments";
    assert_eq!(shop.shell(&format!("{with_table} payments.csv")).0, 2, "the table is not skipped");
    let stripe = format!(
        "id,Created date (UTC),Captured,Status,PaymentIntent ID,reference (metadata),cart (metadata)\n\
         ch_1,2027-01-15 19:04:57,true,Paid,ann1,{ann},ann\nch_2,2027-01-15 19:04:58,true,Paid,pi_2,,\n"
    );
    for bytes in saved_forms(&clean).into_iter().chain([stripe.into_bytes()]) {
        shop.write("payments.csv", bytes);
        let report = shop.ok("reconcile --catch-up --payments payments.csv");
        assert_eq!(column(&report, "sales_to_check", "payment"), ["ann1"]);
    }
    shop.sell_again("--accept-catalogue");
    assert_eq!(shop.units("PHONE"), json!([8, 0, 1]));
}

#[test]
#[ignore = "needs setpriv: apt-get install util-linux"]
fn a_cart_whose_numbers_have_begun_again_stays_paid() {
    let mut shop = LostShop::start_with(&["--outcome-retention", "2s"]);
    shop.record_catalogue();
    shop.ok("product put PHONE --stock 9 --hold 100ms");
    for order in ["ann#1", "ann#2"] {
        hold(&shop, "ann");
        wait_for(|| shop.run(&format!("show {order}")).1["state"] == "expired");
    }
    shop.ok("backup backup");
    let records =
        || shop.ok("product put PHONE --stock 9 --hold 1h; status")["ledger"]["records"].as_u64();
    wait_for(|| records() > Some(0));
    wait_for(|| records() == Some(0));
    let paid = hold(&shop, "ann");
    assert_eq!(shop.ok(&format!("payment settle {paid} p1"))["order"], "ann#1");
    shop.write("messages", shop.tail());
    let now = UNIX_EPOCH.elapsed().unwrap().as_secs();
    write_list(&shop, &[format!(r#"p1,paid,{now},{paid},ann,ann,"{{""PHONE"": 1}}""#)]);

    for source in ["--messages messages", "--payments payments.csv"] {
        shop.lose_and_restore("backup", &[]);
        shop.ok(&format!("reconcile --catch-up {source}"));
        shop.sell_again("--accept-catalogue");
        assert_eq!(shop.run("cart hold ann PHONE --user ann").1["outcome"], "paid", "{source}");
        assert_eq!(
            (settle(&shop, &paid, "p1"), shop.units("PHONE")),
            ("sold".into(), json!([8, 0, 1]))
        );
    }
}

#[test]
#[ignore = "needs setpriv: apt-get install util-linux"]
fn a_list_with_the_ids_of_charges_is_refused_and_refunds_nothing() {
    let mut shop = start_shop(&[]);
    let sell = |shop: &LostShop| {
        let reference = hold(shop, "ann");
        assert_eq!(settle(shop, &reference, "ann1"), "sold");
        reference
    };
    let (ann, ()) = lose(&mut shop, sell, |_| ());
    let assert_refused = |shop: &LostShop, command| {
        write_list(shop, &[row("ann", "paid", &ann).replace("ann1", "ch_1")]);
        let before = shop.tail();
        let (exit, refusal) = shop.run(command);
        assert!(exit == 2 && refusal.to_string().contains("column `payment`"), "{refusal}");
        assert_eq!(shop.tail(), before);
    };
    assert_refused(&shop, "reconcile --catch-up --payments payments.csv");
    write_list(&shop, &[row("ann", "paid", &ann)]);
    shop.ok("reconcile --catch-up --payments payments.csv");
    shop.sell_again("");
    assert_refused(&shop, "payment decide payments.csv");
}

#[test]
#[ignore = "needs setpriv: apt-get install util-linux"]
fn a_list_with_the_wrong_ids_of_one_provider_among_two_is_refused() {
    let mut shop = start_shop(&[]);
    let sell = |shop: &LostShop| {
        let sold = (0..9).map(|nth| {
            let cart = format!("c{nth}");
            let reference = hold(shop, &cart);
            assert_eq!(settle(shop, &reference, &format!("{cart}1")), "sold");
            let id = format!("{cart}{},", if nth < 5 { "1" } else { "-capture" });
            row(&cart, "paid", &reference).replacen(&format!("{cart}1,"), &id, 1)
        });
        sold.collect::<Vec<_>>()
    };
    let (rows, ()) = lose(&mut shop, sell, |_| ());
    write_list(&shop, &rows);
    let (exit, refusal) = shop.run("reconcile --catch-up --payments payments.csv");
    assert!(exit == 2 && refusal.to_string().contains("c5-capture"), "{refusal}");
}
