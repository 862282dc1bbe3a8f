//! A shop that keeps its stock elsewhere, and admits by a number of visitors and a rate.

use serde_json::json;
use sluice_protocol::door::SEAT_NOTE;
use sluice_testkit::command::sluice_command;
use sluice_testkit::door::visitor::Visitor;
use sluice_testkit::{copy_dir, wait_until};

use crate::guarded_shop::GuardedShop;

fn room(limits: &str) -> GuardedShop {
    let site = GuardedShop::without_drop();
    site.ok(&format!("door capacity drop {limits}"));
    site.change_room(|room| room.wave_ms = 500);
    site
}

fn is_sent_to_wait(visitor: &mut Visitor) -> bool {
    visitor.open("/checkout").header("location") == "/_sluice/wait#/checkout"
}

/// It repeats an entry that a stalled machine has made fail.
fn enter_freely(visitor: &mut Visitor) {
    wait_until("a free entry", || visitor.open("/checkout").status == 200);
}

fn leave(visitor: &mut Visitor) {
    wait_until("the farewell", || visitor.call("leave", &json!({})).status == 200);
}

#[test]
fn nobody_waits_below_the_limits_and_all_doors_count_together() {
    let site = room("--visitors 3 --rate 100/s");
    let doors = [site.door(&[]), site.door(&[])];
    doors.iter().for_each(|door| door.wait_for_phase("admitting"));
    let mut visitors: Vec<_> = (0..4).map(|nth| doors[nth % 2].visitor("192.0.2.1")).collect();
    for visitor in &mut visitors[..3] {
        let page = visitor.open("/checkout?a=1");
        assert!(page.body.starts_with("GET /checkout?a=1 "), "{page:?}");
        assert_eq!(page.seen_by_shop("sluice-tickets"), None);
    }
    assert!(is_sent_to_wait(&mut visitors[3]));
    assert_eq!(visitors[3].join()["state"], "waiting");
    doors[1].wait_for_phase("full");
    let shown = site.ok("door show drop");
    assert_eq!([&shown["visitors"], &shown["visitors_max"]], [3, 3]);

    site.ok("door capacity drop --visitors 4 --rate 100/s");
    let before_the_badge = visitors[3].clone();
    visitors[3].wait_for("admitted");
    assert_eq!(visitors[3].get("/checkout").status, 200);
    before_the_badge.at(doors[0].address).wait_for("admitted");
    assert_eq!(site.ok("door show drop")["visitors"], 4, "a lost answer takes no second seat");
}

#[test]
fn seats_are_marked_and_staff_learn_which_groups_get_their_events() {
    let site = room("--visitors 3 --rate 100/s");
    let door = site.door(&[]);
    enter_freely(&mut door.visitor("192.0.2.1"));
    let words = ["orders", "--product", "drop.seats", "--json", "--server", &site.node.url];
    let listed = sluice_command().args(words).output().unwrap();
    assert!(String::from_utf8_lossy(&listed.stdout).contains(SEAT_NOTE), "{listed:?}");
    site.ok("group create mails --kind confirmed");
    site.ok("group create carts");
    let changed = site.ok("door capacity drop --visitors 4 --rate 100/s");
    assert_eq!(changed["groups_with_visitors"], json!(["carts"]));
}

#[test]
fn the_idle_time_outlasts_off_and_on_and_a_new_capacity() {
    let site = room("--visitors 3 --rate 100/s --idle 20m");
    site.ok("door off drop");
    site.ok("door on drop");
    site.ok("door capacity drop --visitors 4 --rate 100/s");
    assert_eq!(site.ok("product show drop.seats")["hold_ms"], 20 * 60_000);
}

#[test]
fn the_rate_holds_for_all_doors_together() {
    let site = room("--visitors 100 --rate 2/h");
    let doors = [site.door(&[]), site.door(&[])];
    doors.iter().for_each(|door| door.wait_for_phase("admitting"));
    let waits = [0, 1, 0, 1].map(|nth| is_sent_to_wait(&mut doors[nth].visitor("192.0.2.1")));
    assert_eq!(waits, [false, false, true, true]);
}

#[test]
fn a_visitor_without_cookies_takes_no_seat_and_ends_at_the_page() {
    let site = room("--visitors 1 --rate 100/s");
    let door = site.door(&[]);
    door.wait_for_phase("admitting");
    let mut target = "/checkout".to_owned();
    for _ in 0..3 {
        target = door
            .visitor("192.0.2.1")
            .send(&format!("GET {target}"), sluice_testkit::door::visitor::PAGE, "")
            .header("location")
            .to_owned();
    }
    assert_eq!(target, "/_sluice/wait#/checkout");
    for outside in ["//evil.example", "https://evil.example"] {
        let mut visitor = door.visitor("192.0.2.1");
        let second_step = visitor.get(&format!("/_sluice/enter?{outside}"));
        assert_eq!(second_step.header("location"), "/_sluice/enter?2/");
    }
    assert_eq!(site.ok("door show drop")["visitors"], 0);
}

#[test]
fn an_idle_visitor_frees_the_seat_and_can_still_come_back_from_paying() {
    let site = room("--visitors 1 --rate 100/s --idle 1s");
    let door = site.door(&[]);
    let strict = site.door(&["--stay", "1ms"]);
    door.wait_for_phase("admitting");
    let mut payer = door.visitor("192.0.2.1");
    assert!(!is_sent_to_wait(&mut payer));
    wait_until("the end of the seat", || site.ok("product show drop.seats")["free"] == 1);
    site.ok("door capacity drop --visitors 1 --rate 100/s --idle 1h");
    door.admitted("192.0.2.2");
    // This comes first, because a return gives the payer an extra seat.
    let mut late = payer.at(strict.address);
    wait_until("the lapse", || late.get("/checkout").status != 200);
    assert_eq!(late.me()["state"], "new");

    assert_eq!(
        (payer.get("/checkout").status, payer.me()["state"].as_str()),
        (200, Some("admitted"))
    );
}

#[test]
fn an_address_gets_only_its_share_of_the_seats_without_a_puzzle() {
    let site = room("--visitors 50 --rate 100/s --idle 1h");
    let doors = [site.door(&[]), site.door(&[])];
    let mut office: Vec<_> = (0..6).map(|nth| doors[nth % 2].visitor("192.0.2.1")).collect();
    office[..5].iter_mut().for_each(enter_freely);
    assert!(is_sent_to_wait(&mut office[5]));
    enter_freely(&mut doors[0].visitor("192.0.2.2"));
    doors[0].admitted("192.0.2.1");
    leave(&mut office[0]);
    enter_freely(&mut office[5]);
}

#[test]
fn leaving_frees_the_seat_and_ends_all_copies_of_the_badge() {
    let site = room("--visitors 1 --rate 100/s --idle 1h");
    let doors = [site.door(&[]), site.door(&[])];
    let mut ada = doors[0].visitor("192.0.2.1");
    enter_freely(&mut ada);
    let mut copy = ada.at(doors[1].address);
    enter_freely(&mut copy);
    let mut bo = doors[1].visitor("192.0.2.2");
    assert_eq!(bo.join()["state"], "waiting");
    leave(&mut ada);
    bo.wait_for("admitted");
    leave(&mut bo);
    let later = site.door(&[]);
    for door in [&doors[0], &doors[1], &later] {
        copy.at(door.address).wait_for("new");
    }
    assert_eq!(site.ok("product show drop.seats")["held"], 0);
}

#[test]
fn visitors_who_return_to_a_full_shop_are_counted() {
    let site = room("--visitors 8 --rate 100/s --idle 1s");
    let door = site.door(&[]);
    let visitors: Vec<_> = (1..=8).map(|nth| door.admitted(&format!("192.0.2.{nth}"))).collect();
    let held = |name: &str| site.ok(&format!("product show drop.{name}"))["held"].clone();
    wait_until("the end of the seats", || held("seats") == 0 && held("extra") == 0);
    for limit in [2, 5] {
        site.ok(&format!("door capacity drop --visitors {limit} --rate 100/s --idle 1h"));
        // A new door looks after each seat at once.
        wait_until("the seats", || {
            let door = site.door(&[]);
            for visitor in &visitors {
                visitor.at(door.address).wait_for("admitted");
            }
            held("seats") == limit && held("extra") == 8 - limit
        });
    }
    let shown = site.ok("door show drop");
    assert_eq!([&shown["visitors"], &shown["visitors_max"]], [8, 5]);
}

#[test]
fn requests_keep_a_seat() {
    let site = room("--visitors 1 --rate 100/s --idle 1h");
    let door = site.door(&[]);
    door.wait_for_phase("admitting");
    let mut ada = door.visitor("192.0.2.1");
    let turn = ada.open("/checkout").seen_by_shop("sluice-turn").unwrap().to_owned();
    let opened_ms = site.ok("room show drop")["start_ms"].as_u64().unwrap();
    let deadline_ms =
        || site.ok(&format!("show {SEAT_NOTE}:{turn}#1"))["deadline_ms"].as_u64().unwrap();
    wait_until("the extension", || deadline_ms() >= opened_ms + 75 * 60_000);
}

#[test]
fn admitted_visitors_keep_their_badges_over_off_and_on() {
    let site = room("--visitors 1 --rate 100/s");
    let door = site.door(&[]);
    door.wait_for_phase("admitting");
    let mut inside = door.visitor("192.0.2.1");
    let mut outside = door.visitor("192.0.2.2");
    assert_eq!([&mut inside, &mut outside].map(is_sent_to_wait), [false, true]);
    site.ok("door off drop");
    door.wait_for_phase("off");
    assert_eq!([&mut inside, &mut outside].map(is_sent_to_wait), [false, false]);
    site.ok("door on drop");
    door.wait_for_phase("full");
    assert_eq!([&mut inside, &mut outside].map(is_sent_to_wait), [false, true]);
}

#[test]
fn a_drop_with_stock_gets_no_seats() {
    let site = GuardedShop::selling(1);
    let (exit, refusal) = site.node.run_command("door capacity drop --visitors 1 --rate 1/s");
    assert!(
        exit == 1 && refusal["message"].as_str().unwrap().contains("has products"),
        "{refusal}"
    );
}

#[test]
fn the_check_finds_no_fault_in_the_two_drops_of_a_room() {
    let site = room("--visitors 3 --rate 100/s");
    let door = site.door(&[]);
    door.wait_for_phase("admitting");
    for name in ["drop", "drop.door"] {
        assert_eq!(site.ok(&format!("drop check {name}"))["ready"], true);
    }
}

#[test]
fn a_visitor_whose_seat_the_cluster_does_not_know_is_counted_again() {
    let mut site = GuardedShop::without_drop();
    site.ok("door capacity drop --visitors 1 --rate 100/s --idle 1h");
    site.restart_after(|data| copy_dir(data, &data.with_file_name("before")));
    let door = site.door(&[]);
    let ada = door.admitted("192.0.2.1");
    drop(door);

    site.serve("before", &[]);
    assert_eq!(site.ok("product show drop.seats")["held"], 0);
    let door = site.door(&[]);
    enter_freely(&mut ada.at(door.address));
    door.wait_for_phase("full");
    assert_eq!(site.units("drop.seats"), json!([0, 1, 0]));
}

#[test]
fn a_room_that_consists_of_stored_sales_admits_and_changes() {
    let mut site = GuardedShop::without_drop();
    site.ok("product put drop.seats --stock 1 --hold 1h; product put drop.turns --unlimited;
        product put drop.extra --unlimited");
    site.call(async |client| {
        let turns = client.product_id("drop.turns").await.unwrap().unwrap();
        assert!(client.set_draws(turns, &[("drop.seats".into(), 1)]).await.unwrap().is_done());
    });
    site.older(|log| {
        log.open_sale("drop.door", &["drop.seats"]);
        log.open_sale("drop", &["drop.turns"]);
    });
    site.add_stored_room();

    let door = site.door(&[]);
    enter_freely(&mut door.visitor("192.0.2.1"));
    let mut bo = door.visitor("192.0.2.2");
    assert_eq!(bo.join()["state"], "waiting");
    door.wait_for_phase("full");
    let room_before = site.ok("room show drop")["line_id"].take();

    site.ok("door capacity drop --visitors 9 --rate 2/h");
    let room = site.ok("room show drop");
    assert_eq!([&room["line_id"], &room["rate_per_minute"]], [&room_before, &json!(1)]);
    let entrance = site.call(async |client| client.sale("drop.door").await.unwrap().unwrap());
    assert_eq!(entrance.settings.sale_rate.requests, 2);
    site.ok("door capacity drop --visitors 2 --rate 100/s");
    bo.wait_for("admitted");
    assert_eq!(site.units("drop.seats"), json!([0, 2, 0]));
}
