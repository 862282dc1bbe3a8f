//! Loses a cluster that has used tickets, tiers, carts and the ids of folded orders since its
//! backup. After the catch-up, it must answer as before.

use serde_json::{Value, json};
use sluice_client::Client;
use sluice_testkit::command::run_sluice_text;
use sluice_testkit::harness::run;
use sluice_testkit::until;

use crate::disaster::DisasterDrill;
use crate::order_store::{OrderStore, with_each_store};

with_each_store! {
    used_tickets_stay_used_and_members_keep_their_units,
    carts_and_both_purchases_of_an_id_come_back,
    a_cart_that_has_had_its_offer_gets_no_second_one,
    orders_by_staff_come_back_with_their_reason_and_in_no_round,
}

fn text(value: &Value) -> String {
    value.as_str().unwrap().to_owned()
}

/// A second catch-up must find nothing to do.
fn catch_up_and_resume(drill: &DisasterDrill<'_>, record: &str) {
    let line = format!("reconcile --catch-up {record}");
    let report = drill.ok(&line);
    assert!(report["catalogue"] == "restored" && report["all_findings"] == 0, "{report}");
    assert_eq!(drill.ok(&line)["taken_over"], 0);
    drill.ok("resume --accept-risk");
}

/// Saves the events, and returns the flags for them and for the tables.
fn both_records(drill: &DisasterDrill<'_>) -> [String; 2] {
    let tail =
        ["tail", "--from", "beginning", "--no-follow", "--json", "--server", &drill.node.url];
    std::fs::write(drill.path("messages"), run_sluice_text(&tail).1).unwrap();
    [format!("--messages {}", drill.path("messages").display()), drill.store.flags().join(" ")]
}

fn admit_visitors(drill: &DisasterDrill<'_>) -> [String; 3] {
    let room = "waiting_room = { wave = '500ms', ticket_time = '1h' }";
    drill.open_drop("queue", &format!("products.PHONE.limit = 1\n{room}"));
    ["guest-1", "guest-2", "guest-3"].map(|guest| {
        let place = text(&drill.ok(&format!("room join queue --user {guest}"))["place"]);
        let claim = format!("room claim queue --user {guest} --place {place} --wait 1m");
        text(&drill.ok(&claim)["ticket"])
    })
}

fn used_tickets_stay_used_and_members_keep_their_units(store: &OrderStore) {
    let keys = tempfile::tempdir().unwrap();
    let [secret, key] = ["backup", "drop"].map(|it| keys.path().join(it).display().to_string());
    std::fs::write(&secret, "0123456789abcdef".repeat(4)).unwrap();
    let mut drill = DisasterDrill::start_with(store, 9, &["--backup-key-file", &secret]);
    drill.open_drop("drop", "products.SHOE = { stock = 6, tiers.1.set_aside = 4 }");
    drill.ok(&format!("drop key add drop 1 --key-file {key} --generate"));
    let [bound, lent, unused] = admit_visitors(&drill);
    drill.back_up();

    let bind = |ticket: &str, user: &str| format!("room bind --ticket {ticket} --user {user}");
    let of_ann = text(&drill.ok(&bind(&bound, "ann"))["ticket"]);
    drill.ok(&format!("buy c1 PHONE --user ann --ticket {of_ann}"));
    drill.ok(&format!("cart hold of-bob PHONE --user bob --ticket {lent}"));
    let of_cy = text(&drill.ok(&bind(&unused, "cy"))["ticket"]);
    let sign =
        format!("drop ticket drop --key 1 --key-file {key} --user dee --tier 1 --valid-for 1h");
    let member = format!("--user dee --ticket {}", text(&drill.ok(&sign)["ticket"]));
    drill.ok(&format!("buy two SHOE=2 {member}; cart hold held SHOE {member}"));
    // Afterwards, members have all four units that are set aside.
    drill.ok(&format!("cart hold undone SHOE {member}; buy one SHOE {member}"));
    drill.ok("cancel undone#1");
    drill.drain_and_stop_sink();

    for record in both_records(&drill) {
        drill.lose_and_restore("backup", &["--backup-key-file", &secret]);
        catch_up_and_resume(&drill, &record);
        for ticket in [&bound, &lent, &unused] {
            assert_eq!(drill.node.outcome(&bind(ticket, "eve")).1, "bad_ticket");
        }
        drill.ok(&format!("cart hold c2 PHONE --user cy --ticket {of_cy}"));
        drill.ok("cart hold c3 SHOE --user eve; cancel held#1; cart hold more SHOE --user eve");
        assert_eq!(drill.node.outcome("cart hold c4 SHOE --user eve").1, "insufficient");
        drill.ok(&format!("cart hold last SHOE {member}"));
    }
}

fn wait_for_folding(drill: &DisasterDrill<'_>, order: &str) {
    run(async {
        let client = Client::connect(&drill.node.url).await.unwrap();
        until("the folding", async || client.order(order).await.unwrap().unwrap().is_folded).await;
    });
}

fn carts_and_both_purchases_of_an_id_come_back(store: &OrderStore) {
    let flags = ["--outcome-retention", "1s", "--outage-grace", "0s"];
    let mut drill = DisasterDrill::start_with(store, 9, &flags);
    for group in drill.ok("group list")["groups"].as_array().unwrap() {
        drill.ok(&format!("group accept-exchanges {}", text(&group["group"])));
    }
    drill.ok("product put CAP --stock 20; product put MUG --stock 20");
    drill.older(|log| log.buy("old", "ann", "CAP=3 PHONE"));
    wait_for_folding(&drill, "old");
    drill.ok("cart hold moved CAP --user guest --note secret; cart hold stale CAP --user cy");
    drill.back_up();

    let replacements = "return old PHONE --id back; exchange old CAP --for MUG --id swapped; \
        transfer old CAP --to-user eve --id given";
    drill.ok(replacements);
    drill.older(|log| {
        log.buy("twice", "bob", "CAP MUG");
        log.basket("changed", "bob", "MUG");
        log.change("changed", 2, "bob", "PHONE");
        log.confirm("changed");
    });
    wait_for_folding(&drill, "changed");
    drill.older(|log| {
        log.buy("twice", "bob", "CAP=2 MUG");
        log.basket("changed", "cy", "CAP");
    });
    drill.ok("cart hold stale --user cy; cart hold stale MUG --user cy");
    // No record has the tombstone before this hold.
    drill.older(|log| log.basket("gap#2", "dee", "CAP"));
    drill.ok("cancel gap#1");
    drill.ok("cart hold moved CAP --user fay; forget fay; pay moved");
    let stock = |drill: &DisasterDrill<'_>| ["CAP", "MUG", "PHONE"].map(|it| drill.units(it));
    let before = stock(&drill);
    drill.drain_and_stop_sink();

    for record in both_records(&drill) {
        drill.destroy_and_restore();
        catch_up_and_resume(&drill, &record);
        let others = "cart hold stale MUG --user cy; pay moved; confirm twice";
        for line in [replacements, others].iter().flat_map(|lines| lines.split(';')) {
            assert_eq!(drill.ok(line)["repeated"], json!(true), "{line}");
        }
        assert_eq!(drill.hold("gap CAP --user dee").order, "gap#2");
        assert_eq!(stock(&drill), before, "{record}");
        assert_eq!(drill.node.outcome("cart hold c5 PHONE --user bob").1, "limit_reached");
        drill.ok("cart hold c6 PHONE --user ann; return changed PHONE --user bob");
        assert_eq!(drill.ok("forget guest")["erased"], 0, "{record}");
    }
    drill.start_sink();
    drill.assert_equal();
}

fn orders_by_staff_come_back_with_their_reason_and_in_no_round(store: &OrderStore) {
    let mut drill = DisasterDrill::start(store, 9);
    for group in drill.ok("group list")["groups"].as_array().unwrap() {
        drill.ok(&format!("group accept-exchanges {}", text(&group["group"])));
    }
    let file = drill.path("drop.toml");
    std::fs::write(&file, "drop = 'caps'\nproducts.CAP = { stock = 9, quota = 1 }").unwrap();
    drill.ok(&format!("apply {} --yes; drop start caps", file.display()));
    drill.back_up();
    drill.ok("buy old PHONE --user ann");
    let exceptions = [
        "staff-order CAP=2 PHONE --user bob --id gift --staff-reason gift",
        "exchange old#1 --for CAP --id größer --staff-reason größer",
    ];
    drill.ok(&exceptions.join(";"));
    drill.drain_and_stop_sink();
    drill.assert_equal();

    for record in both_records(&drill) {
        drill.destroy_and_restore();
        catch_up_and_resume(&drill, &record);
        for (line, id) in exceptions.iter().zip(["gift", "größer"]) {
            assert_eq!(drill.ok(line)["repeated"], true, "{record}");
            assert_eq!(drill.ok(&format!("show {id}"))["staff_reason"], id, "{record}");
        }
        drill.ok("cart hold c7 CAP --user cy");
    }
}

fn a_cart_that_has_had_its_offer_gets_no_second_one(store: &OrderStore) {
    let mut drill = DisasterDrill::start(store, 9);
    let file = drill.path("drop.toml");
    let terms = "drop = 'caps'\nproducts.CAP.stock = 1\nwaiting_list.answer_time = '1h'";
    std::fs::write(&file, terms).unwrap();
    drill.ok(&format!("apply {} --accept offers; drop start caps", file.display()));
    let enter = |name: &str| format!("cart hold {name} CAP --user {name} --enter");
    drill.ok(&["ann", "bob", "cy", "dee"].map(enter).join(";"));
    drill.back_up();
    drill.ok(&enter("eve"));
    drill.ok("cancel ann#1; cancel bob#1");
    drill.drain_and_stop_sink();
    drill.assert_equal();
    let tail = ["tail", "--from", "beginning", "--no-follow", "--server", &drill.node.url];
    let events = run_sluice_text(&tail).1;
    assert!(events.contains("cart cy  offered until "), "{events}");
    assert!(!events.contains("note"), "a definition is no note: {events}");

    for record in both_records(&drill) {
        drill.destroy_and_restore();
        let report = drill.ok(&format!("reconcile --catch-up {record}"));
        assert!(report["ended_waits"] == 2 && report["catalogue_changes"] == 0, "{report}");
        drill.ok("resume --accept-risk; cancel cy#1");
        assert_eq!(drill.ok("show dee#1")["state"], "held", "{record}");
        assert_eq!(drill.ok(&enter("fay"))["ahead"], 0, "the later entry is lost");
    }
}
