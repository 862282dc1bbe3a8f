//! A door follows a drop from draw to draw.

use serde_json::{Value, json};
use sluice_protocol::drops::SteerAction;
use sluice_testkit::door::DoorProcess;
use sluice_testkit::wait_until;

use crate::drop_times::{PRESALE, SLOTS};
use crate::guarded_shop::GuardedShop;
use crate::proofs::{SECRET, log_in};

fn public_state(door: &DoorProcess) -> Value {
    door.visitor("").get("/_sluice/state").json()
}

fn wait_for_draws(door: &DoorProcess, count: usize) {
    wait_until("the draws", || {
        public_state(door)["draws"].as_object().is_some_and(|it| it.len() == count)
    });
}

fn door_with_logins(site: &GuardedShop) -> DoorProcess {
    let secret = site.write("login.secret", SECRET);
    site.door(&["--login-secret-file", secret.to_str().unwrap(), "--offer-products"])
}

#[test]
fn a_badge_of_the_last_slot_can_pay_but_must_wait_for_a_new_order() {
    let site = GuardedShop::before_the_drop(SLOTS);
    let door = site.door(&["--offer-products"]);
    site.open_in(0);
    door.wait_for_phase("admitting");
    let mut ada = door.admitted("192.0.2.1");
    assert_eq!(site.check_out(&mut ada, "ada", "A-1"), "reserved");
    let mut bo = door.admitted("192.0.2.2");
    let first = bo.get("/checkout");
    assert_eq!(public_state(&door)["products"], json!([{ "name": "SHOE", "stock": "available" }]));

    site.end_round();
    door.wait_for_phase("countdown");
    let new_door = site.door(&[]);
    wait_until("the new door", || ada.at(new_door.address).get("/checkout/pay").status == 200);
    site.ok("pay A-1");
    ada.wait_for("new");
    assert_eq!(ada.join()["position"], json!(null));

    site.open_in(0);
    ada.wait_for("admitted");
    assert_eq!(site.check_out(&mut ada, "ada", "A-2"), "reserved");
    bo.wait_for("new");
    wait_until("no ticket", || bo.get("/checkout").seen_by_shop("sluice-tickets").is_none());
    let bind = format!("room bind --user bo --ticket {}", first.ticket("drop").unwrap());
    assert_eq!(site.node.outcome(&bind).1, "bad_ticket");
    bo.join();
    bo.wait_for("admitted");
    assert_eq!(site.check_out(&mut bo, "bo", "B-1"), "reserved");
    wait_until("the end of the quota", || {
        public_state(&door)["products"][0]["stock"] == "in_carts"
    });
}

#[test]
fn members_and_the_public_keep_their_early_places_through_a_presale() {
    let site = GuardedShop::before_the_drop(PRESALE);
    let door = door_with_logins(&site);
    let [mut ada, mut bo, mut guest] = [(); 3].map(|()| door.visitor("192.0.2.1"));
    log_in(&mut ada, "ada", 1, SECRET);
    log_in(&mut bo, "bo", 1, SECRET);
    let presale = ada.join()["line_id"].to_string();
    let opens_ms = site.open_in(1);
    ada.wait_for("admitted");
    assert_eq!(site.check_out(&mut ada, "ada", "A-1"), "reserved");
    site.ok("pay A-1");
    assert_eq!(bo.join()["line_id"].to_string(), presale);
    let waiting = guest.join();
    assert_eq!((&waiting["position"], &waiting["called"]), (&json!(null), &json!(false)));
    wait_until("the end of the share", || {
        public_state(&door)["draws"][&presale]["phase"] == "not_open"
    });
    let state = public_state(&door);
    assert_eq!((&state["phase"], &state["opens_ms"]), (&json!("countdown"), &json!(opens_ms)));

    // Nobody is called during the pause, so both can look at their positions.
    site.steer(&SteerAction::Pause { message: String::new() });
    site.open_in(0);
    for visitor in [&mut bo, &mut guest] {
        wait_until("an early position", || {
            let me = visitor.me();
            me["line_id"] == waiting["line_id"]
                && me["position"].as_u64().is_some_and(|it| it < 1 << 52)
        });
    }
    site.steer(&SteerAction::Resume);
    bo.wait_for("admitted");
    assert_eq!(site.check_out(&mut bo, "bo", "B-1"), "reserved");
}

#[test]
fn only_testers_pass_in_a_trial_and_the_others_keep_their_places() {
    let site = GuardedShop::before_the_drop("");
    let door = door_with_logins(&site);
    let [mut early, mut later, mut tess, mut tom] = [(); 4].map(|()| door.visitor("192.0.2.1"));
    log_in(&mut tess, "tess", 0, SECRET);
    let real = early.join()["line_id"].take();
    tess.join();
    let opens_ms = public_state(&door)["opens_ms"].take();
    assert_eq!(site.node.run_command("door try drop --user tom").1["error"], "refused");

    site.begin_trial(&["tess", "tom"]);
    tess.wait_for("admitted");
    assert_eq!(site.node.run_command("door try drop --user eve").1["error"], "refused");
    let link = site.ok("door try drop --user tom")["path"].as_str().unwrap().to_owned();
    assert_eq!(tom.open(&link).header("location"), "/_sluice/wait#/");
    assert_eq!(
        early.get(&format!("/_sluice/try?{}", tom.cookies["sluice_place_drop"])).status,
        404
    );
    tom.wait_for("admitted");
    assert_eq!(site.check_out(&mut tom, "tom", "T-1"), "reserved");
    assert_eq!([&early.me()["line_id"], &later.join()["line_id"]], [&real; 2]);
    let state = public_state(&door);
    assert_eq!((&state["phase"], &state["opens_ms"]), (&json!("countdown"), &opens_ms));

    site.steer(&SteerAction::EndTrial);
    tess.wait_for("waiting");
    assert_eq!(early.get(&link).status, 404);
    site.open_in(0);
    later.wait_for("admitted");
    assert_eq!(site.ok("room show drop")["late_joins"], 0);
}

#[test]
fn a_visitor_is_in_the_real_draw_after_a_trial_for_everybody_and_after_a_false_start() {
    let site = GuardedShop::before_the_drop("");
    let door = site.door(&[]);
    let mut early = door.visitor("192.0.2.1");
    let real = early.join()["line_id"].take();
    site.begin_trial(&[]);
    wait_for_draws(&door, 2);
    let mut later = door.admitted("192.0.2.2");
    assert_eq!(early.me()["line_id"], real);
    site.steer(&SteerAction::EndTrial);
    later.wait_for("waiting");
    assert_eq!(later.me()["line_id"], real);

    site.open_in(0);
    site.open_in(1);
    let repeated = site.ok("room show drop")["line_id"].take();
    assert_ne!(repeated, real);
    wait_until("the new draw", || early.me()["line_id"] == repeated);
    site.open_in(0);
    early.wait_for("admitted");
}

#[test]
fn a_pause_has_its_message_and_keeps_badges_and_places() {
    let drop = GuardedShop::before_the_drop("");
    drop.open_in(0);
    for site in [drop, GuardedShop::selling_stored_sale(2)] {
        let door = site.door(&[]);
        let mut ada = door.admitted("192.0.2.1");
        site.steer(&SteerAction::Pause { message: "Back at <b>8</b>".to_owned() });
        wait_until("the message", || public_state(&door)["message"] == "Back at <b>8</b>");
        door.wait_for_phase("paused");
        let mut bo = door.visitor("192.0.2.2");
        assert_eq!(bo.join()["state"], "waiting");
        assert_eq!(site.check_out(&mut ada, "ada", "A-1"), "not_open");

        site.steer(&SteerAction::Resume);
        assert_eq!(site.check_out(&mut ada, "ada", "A-2"), "reserved");
        bo.wait_for("admitted");
        wait_until("no message", || public_state(&door)["message"].is_null());
    }
}

#[test]
fn staff_check_the_door_of_a_drop_and_switch_it_off_and_on() {
    let site = GuardedShop::before_the_drop(PRESALE);
    let door = site.bare_door(&["--upstream", &format!("http://{}", site.shop.address)]);
    let mut ada = door.visitor("");
    ada.join();
    site.ok(&format!(
        "door check drop --site http://{} --protect /checkout --echo /echo",
        door.address
    ));
    site.open_in(0);
    site.ok("door off drop --yes");
    door.wait_for_phase("off");
    assert_eq!(ada.get("/checkout").status, 200);
    site.ok("cart hold B-1 SHOE --user bo");

    site.ok("door on drop");
    site.ok(&format!("apply {}", site.path("drop.toml").display()));
    assert_eq!(site.node.outcome("cart hold A-1 SHOE --user ada").1, "bad_ticket");
    door.wait_for_phase("admitting");
    ada.wait_for("admitted");
    assert_eq!(site.check_out(&mut ada, "ada", "A-1"), "reserved");
}
