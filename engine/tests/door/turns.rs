//! A visitor keeps the turn, and gets only one for a puzzle.

use serde_json::json;
use sluice_door::VisitorState;
use sluice_testkit::door::visitor::Visitor;
use sluice_testkit::wait_until;

use crate::guarded_shop::GuardedShop;
use crate::logins::door_with_optional_logins;
use crate::proofs::{SECRET, log_in};

fn state_after_refusal(visitor: &mut Visitor) -> VisitorState {
    serde_json::from_value(visitor.call("me?again", &json!({})).json()).unwrap()
}

#[test]
fn a_lone_visitor_waits_for_no_wave() {
    let site = GuardedShop::undated(5);
    site.change_room(|room| room.wave_ms = 600_000);
    site.ok("drop start drop --yes");
    let door = site.door(&[]);
    door.wait_for_phase("admitting");
    door.admitted("192.0.2.1");
}

#[test]
fn a_locked_phone_keeps_its_place_also_if_its_ticket_runs_out() {
    let site = GuardedShop::selling(5);
    let door = site.door(&[]);
    let mut ada = door.visitor("192.0.2.1");
    ada.join();
    assert_eq!(site.check_out(&mut door.admitted("192.0.2.2"), "bo", "B-1"), "reserved");
    site.change_room(|room| room.ticket_ms = 1000);
    wait_until("a ticket", || {
        ada.me()["state"] == "admitted" || site.ok("room show drop")["issued"] != 1
    });
    wait_until("its end", || {
        let line = site.ok("room show drop");
        line["issued"] != 1 && line["tickets"] == 0
    });
    site.change_room(|room| room.ticket_ms = 3_600_000);
    wait_until("a new ticket", || ada.me()["is_new"] == true);
    assert_eq!(site.check_out(&mut ada, "ada", "A-1"), "reserved");
    wait_until("the end", || matches!(state_after_refusal(&mut ada), VisitorState::Over(_)));
    assert_eq!(ada.me()["state"], "admitted", "she may be paying");
}

#[test]
fn an_admitted_visitor_is_told_to_stay_during_a_pause() {
    let site = GuardedShop::selling(1);
    let door = site.door(&[]);
    let mut ada = door.admitted("192.0.2.1");
    site.ok("drop pause drop");
    wait_until("the pause", || ada.me()["paused"] == true);
    site.ok("drop resume drop");
    wait_until("its end", || ada.me()["paused"].is_null());
    assert_eq!(site.check_out(&mut ada, "ada", "A-1"), "reserved");
}

#[test]
fn one_answer_gives_one_turn_at_all_doors() {
    let site = GuardedShop::selling(9);
    let doors = [(); 2].map(|()| door_with_optional_logins(&site));
    doors.iter().for_each(|door| door.wait_for_phase("admitting"));
    for (account, has_login) in [("ada", false), ("bo", true)] {
        let mut first = doors[0].visitor("192.0.2.1");
        if has_login {
            log_in(&mut first, account, 0, SECRET);
        }
        let [mut repeat, mut replay] = [(); 2].map(|()| first.at(doors[1].address));
        let solved = json!(first.solve());
        for copy in [&mut first, &mut repeat] {
            wait_until("a place", || copy.call("join", &solved).json()["state"] == "waiting");
        }
        first.wait_for("admitted");
        assert_eq!(site.check_out(&mut first, account, account), "reserved");
        site.ok(&format!("cancel {account}#1"));
        repeat.wait_for("missed");
        wait_until("the refusal", || {
            let status = replay.call("join", &solved).status;
            assert_ne!(status, 200);
            status == 403
        });
        wait_until("a place for a new puzzle", || {
            let solved = json!(replay.solve());
            replay.call("join", &solved).status == 200
        });
        replay.wait_for("admitted");
    }
}

#[test]
fn a_browser_is_sent_to_wait_without_a_fragment() {
    let site = GuardedShop::undated(1);
    let door = site.door(&[]);
    door.wait_for_phase("countdown");
    let accept = "Accept: text/html, application/xhtml+xml\r\n";
    let reply = door.visitor("192.0.2.1").send("GET /checkout?a=1+2&b=%26", accept, "");
    assert_eq!(reply.header("location"), "/_sluice/wait?to=/checkout?a=1%2B2%26b=%2526");
}
