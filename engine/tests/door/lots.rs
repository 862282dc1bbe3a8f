//! What a drop's file demands of those who join, and the lots of addresses.

use serde_json::{Value, json};
use sluice_door::SolvedPuzzle;
use sluice_testkit::door::DoorProcess;
use sluice_testkit::door::visitor::Visitor;
use sluice_testkit::wait_until;

use crate::drop_times::{PRESALE, SLOTS};
use crate::guarded_shop::GuardedShop;
use crate::proofs::{SECRET, log_in};

const TWO_LOTS: &str = "waiting_room.lots_per_address = 2";
const IF_NEEDED: &str = "--captcha-if-needed --login-if-needed";
const OFFICE: &str = "192.0.2.1";

/// A door with a captcha and a login page.
fn equipped_door(site: &GuardedShop, flags: &str) -> DoorProcess {
    let flags = format!(
        "--captcha turnstile --captcha-site-key public --captcha-url http://{} \
         --captcha-secret-file {} --login-secret-file {} --login-page /login {flags}",
        site.shop.address,
        site.write("captcha.secret", "s3cret").display(),
        site.write("login.secret", SECRET).display()
    );
    site.door(&Vec::from_iter(flags.split_whitespace()))
}

fn join_with(visitor: &mut Visitor, solved: &Value) -> Value {
    let mut answer = Value::Null;
    wait_until("a decision", || {
        answer = visitor.call("join", solved).json();
        answer["error"] != "unavailable" && answer["state"] != "not_ready"
    });
    answer
}

/// Like a script, it gets its puzzle at another address, whatever `me` would say at its own.
fn insist(visitor: &mut Visitor, captcha: Option<&str>) -> Value {
    let solved = Visitor { address: "198.51.100.1".to_owned(), ..visitor.clone() }.solve();
    join_with(visitor, &json!(SolvedPuzzle { captcha: captcha.map(str::to_owned), ..solved }))
}

#[track_caller]
fn assert_state(answer: &Value, state: &str, reason: &str) {
    assert!(answer["state"] == state && answer["reason"] == reason, "{answer}");
}

#[test]
fn further_visitors_of_an_address_pass_the_captcha_or_log_in_at_any_door() {
    let site = GuardedShop::before_the_drop(TWO_LOTS);
    let bare = site.door(&[]);
    let door = equipped_door(&site, IF_NEEDED);
    let solved = json!(door.visitor(OFFICE).solve());
    assert_eq!(door.visitor(OFFICE).me()["captcha"], json!(null));
    assert_eq!(join_with(&mut bare.visitor(OFFICE), &solved)["state"], "waiting");
    let mut second = door.visitor(OFFICE);
    assert_eq!(second.join()["state"], "waiting");
    assert_eq!(join_with(&mut door.visitor(OFFICE), &solved)["state"], "waiting", "a repeat");
    assert_eq!(second.call("leave", &json!({})).json()["state"], "left");

    assert_state(&bare.visitor(OFFICE).join(), "blocked", "address_full");
    let mut third = door.visitor(OFFICE);
    let asked = third.join();
    assert_state(&asked, "new", "address_full");
    assert!(asked["captcha"]["site_key"] == "public" && asked["login_page"] == "/login", "{asked}");
    assert_eq!(insist(&mut third, Some("bot"))["error"], "wrong_answer");
    assert_eq!(insist(&mut third, Some("person"))["state"], "waiting");
    let mut ada = door.visitor(OFFICE);
    log_in(&mut ada, "ada", 0, SECRET);
    assert_eq!(ada.join()["state"], "waiting");

    let household = ["2001:db8::1", "2001:db8::2", "2001:db8::3"];
    assert_eq!(
        household.map(|it| bare.visitor(it).join()["state"].take()),
        ["waiting", "waiting", "blocked"]
    );
    drop((bare, door));
    let expected = json!([
        { "address": OFFICE, "lots": 3, "banned_by_staff": false },
        { "address": "2001:db8::/64", "lots": 2, "banned_by_staff": false },
    ]);
    assert_eq!(site.ok("door show drop")["addresses"], expected);
}

#[test]
fn lots_count_for_late_joins_and_after_a_postponement_but_not_in_the_next_slot() {
    let site = GuardedShop::before_the_drop(&format!("{SLOTS}\n{TWO_LOTS}"));
    let door = site.door(&[]);
    let mut early = door.visitor(OFFICE);
    let first_line = early.join()["line_id"].take();
    site.open_in(0);
    door.wait_for_phase("admitting");
    assert_eq!(door.visitor(OFFICE).join()["state"], "waiting");
    assert_state(&door.visitor(OFFICE).join(), "blocked", "address_full");

    site.open_in(5);
    door.wait_for_phase("countdown");
    early.wait_for("waiting");
    assert_ne!(early.me()["line_id"], first_line);
    assert_state(&insist(&mut door.visitor(OFFICE), None), "blocked", "address_full");

    site.open_in(0);
    door.wait_for_phase("admitting");
    site.end_round();
    door.wait_for_phase("countdown");
    assert_eq!(door.visitor(OFFICE).join()["state"], "waiting");
}

#[test]
fn a_ban_outlasts_the_doors_and_makes_the_lots_of_guests_worthless() {
    let site = GuardedShop::before_the_drop("");
    let door = site.door(&[]);
    let mut guests = [(); 5].map(|()| door.visitor(OFFICE));
    guests.iter_mut().for_each(|guest| assert_eq!(guest.join()["state"], "waiting"));
    assert_eq!(site.ok(&format!("door ban drop {OFFICE}"))["changed"], true);
    drop(door);
    let door = equipped_door(&site, IF_NEEDED);
    assert_state(&insist(&mut door.visitor(OFFICE), Some("person")), "login", "address_banned");
    assert_eq!(door.visitor("192.0.2.2").join()["state"], "waiting");
    let expected = json!({ "address": OFFICE, "lots": 5, "banned_by_staff": true });
    assert_eq!(site.ok("door show drop")["addresses"][0], expected);

    site.open_in(0);
    let [mut script, mut ada, ..] = guests.map(|guest| guest.at(door.address));
    script.wait_for("login");
    assert_state(&script.me(), "login", "address_banned");
    log_in(&mut ada, "ada", 0, SECRET);
    ada.wait_for("admitted");
    assert_eq!(site.ok(&format!("door unban drop {OFFICE}"))["changed"], true);
    script.wait_for("admitted");
    assert_eq!(insist(&mut door.visitor(OFFICE), None)["state"], "waiting");
}

#[test]
fn staff_see_and_ban_the_prefix_that_has_many_lots() {
    let site = GuardedShop::before_the_drop(TWO_LOTS);
    let door = site.door(&[]);
    let address = |number: u8| format!("2001:db8:0:1{number:02x}::1");
    for number in [0, 0, 1, 1, 255] {
        assert_eq!(door.visitor(&address(number)).join()["state"], "waiting");
    }
    let prefix = "2001:db8:0:100::/56";
    let shown = &site.ok("door show drop")["prefixes"][0];
    assert_eq!((&shown["address"], &shown["lots"]), (&json!(prefix), &json!(5)), "{shown}");

    assert_eq!(site.ok(&format!("door ban drop {prefix}"))["changed"], true);
    assert_state(&insist(&mut door.visitor(&address(7)), None), "blocked", "address_banned");
    assert_eq!(door.visitor("2001:db8:0:200::1").join()["state"], "waiting");
    assert_eq!(site.ok(&format!("door unban drop {prefix}"))["changed"], true);
    assert_eq!(insist(&mut door.visitor(&address(7)), None)["state"], "waiting");
}

#[test]
fn a_file_adds_to_the_flags_of_a_door_and_never_weakens_them() {
    let site =
        GuardedShop::before_the_drop("waiting_room.login = false\nwaiting_room.captcha = false");
    let [strict, door] = ["", IF_NEEDED].map(|flags| equipped_door(&site, flags));
    let bare = site.door(&[]);
    let solved = json!(door.visitor(OFFICE).solve());
    let needs_both = |door: &DoorProcess| {
        let mut ada = door.visitor(OFFICE);
        ada.wait_for("login");
        assert_eq!(join_with(&mut ada, &solved)["state"], "login");
        log_in(&mut ada, "ada", 0, SECRET);
        assert_eq!(insist(&mut ada, None)["error"], "wrong_answer");
        assert_eq!(insist(&mut ada, Some("person"))["state"], "waiting");
    };
    needs_both(&strict);

    let site = site.with_drop("waiting_room.login = true\nwaiting_room.captcha = true");
    needs_both(&door);
    bare.visitor(OFFICE).wait_for("blocked");
    assert_state(&join_with(&mut bare.visitor(OFFICE), &solved), "blocked", "no_captcha");
    let site = site.with_drop("waiting_room.login = true");
    wait_until("the change", || bare.visitor(OFFICE).me()["reason"] == "no_login");
    assert_eq!(site.ok("room join drop --user bo")["outcome"], "joined", "a shop vouches itself");
}

#[test]
fn each_list_opens_before_its_own_draw_and_a_postponement_takes_no_place() {
    let site = GuardedShop::before_the_drop(&format!("{PRESALE}\nwaiting_room.list_opens = '2h'"));
    let start_ms = site.open_in(25);
    let door = equipped_door(&site, IF_NEEDED);
    let mut guest = door.visitor(OFFICE);
    guest.wait_for("not_open");
    assert_eq!(guest.me()["list_opens_ms"], start_ms - 7_200_000);
    assert_eq!(site.node.outcome("room join drop --user bo").1, "not_open");
    let mut member = door.visitor(OFFICE);
    log_in(&mut member, "ada", 1, SECRET);
    assert_eq!(member.join()["state"], "waiting");

    site.open_in(0);
    door.wait_for_phase("admitting");
    assert_eq!(guest.join()["state"], "waiting");
    site.open_in(48);
    door.visitor(OFFICE).wait_for("not_open");
    guest.wait_for("waiting");
}
