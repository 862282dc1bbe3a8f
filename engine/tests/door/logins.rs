//! A place follows the login.

use serde_json::{Value, json};
use sluice_door::LoginClaims;
use sluice_testkit::door::DoorProcess;
use sluice_testkit::door::visitor::Visitor;
use sluice_testkit::wait_until;

use crate::drop_times::PRESALE;
use crate::guarded_shop::GuardedShop;
use crate::proofs::{SECRET, log_in};
use crate::turn_calls::ada_in;

pub fn door_with_optional_logins(site: &GuardedShop) -> DoorProcess {
    site.door(&["--login-secret-file", site.write("login.secret", SECRET).to_str().unwrap()])
}

/// The first answer that has this value in a field.
fn answer_with(visitor: &mut Visitor, field: &str, value: &Value) -> Value {
    let mut me = Value::Null;
    wait_until(field, || {
        me = visitor.me();
        me[field] == *value
    });
    me
}

fn position(visitor: &mut Visitor) -> u64 {
    answer_with(visitor, "state", &json!("waiting"))["position"].as_u64().unwrap()
}

#[test]
fn guests_who_log_in_before_the_draw_get_the_one_lot_of_the_account() {
    let site = GuardedShop::undated(0);
    let door = door_with_optional_logins(&site);
    let [mut phone, mut laptop] = [(); 2].map(|()| door.visitor("192.0.2.1"));
    phone.join();
    laptop.join();
    let [mut after_lost_answer, mut copy] = [phone.clone(), phone.clone()];
    for device in [&mut phone, &mut laptop, &mut after_lost_answer] {
        log_in(device, "ada", 2, SECRET);
        answer_with(device, "tier", &json!(2));
    }
    log_in(&mut copy, "bo", 2, SECRET);
    copy.wait_for("new");
    site.ok("drop start drop --yes");
    door.wait_for_phase("sold_out");
    assert_eq!([&mut laptop, &mut after_lost_answer].map(position), [position(&mut phone); 2]);
}

#[test]
fn a_member_who_logs_in_on_the_countdown_enters_the_presale() {
    let site = GuardedShop::before_the_drop(PRESALE);
    let door = door_with_optional_logins(&site);
    let mut ada = door.visitor("192.0.2.1");
    ada.join();
    site.open_in(1);
    log_in(&mut ada, "ada", 1, SECRET);
    ada.wait_for("admitted");
    assert_eq!(site.check_out(&mut ada, "ada", "A-1"), "reserved");
}

#[test]
fn a_member_who_logs_in_after_the_draw_gets_the_tier_and_keeps_the_turn() {
    let site = GuardedShop::undated(0);
    let door = door_with_optional_logins(&site);
    let [mut early, mut late] = [(); 2].map(|()| door.visitor("192.0.2.1"));
    early.join();
    site.ok("drop start drop --yes");
    door.wait_for_phase("sold_out");
    late.join();
    let before = position(&mut late);
    log_in(&mut late, "bo", 2, SECRET);
    assert_eq!(answer_with(&mut late, "tier", &json!(2))["position"], before);
    log_in(&mut early, "ada", 2, SECRET);
    answer_with(&mut early, "tier", &json!(2));

    site.ok("product restock SHOE 1 --id in-25");
    early.wait_for("admitted");
    door.wait_for_phase("in_carts");
    // The line has not passed this place, so her ticket is for the earlier one.
    answer_with(&mut late, "called", &json!(false));
    assert_eq!(early.get("/checkout").seen_by_shop("sluice-visitor"), Some("ada"));
}

#[test]
fn the_place_of_an_account_waits_while_others_use_its_browser() {
    let site = GuardedShop::selling(0);
    let door = door_with_optional_logins(&site);
    door.wait_for_phase("sold_out");
    let mut browser = door.visitor("192.0.2.1");
    log_in(&mut browser, "ada", 0, SECRET);
    browser.join();
    let of_ada = position(&mut browser);
    let expired = LoginClaims { account: "ada".to_owned(), tier: 0, expires_seconds: 1 };
    browser.cookies.insert("sluice_login".to_owned(), expired.sign("drop", SECRET));
    assert_eq!(position(&mut browser), of_ada);

    browser.cookies.remove("sluice_login");
    browser.wait_for("new");
    log_in(&mut browser, "bo", 0, SECRET);
    browser.wait_for("new");
    browser.join();
    let of_bo = position(&mut browser);
    log_in(&mut browser, "ada", 0, SECRET);
    assert_eq!(position(&mut browser), of_ada);
    site.ok("product restock SHOE 1 --id in-26");
    browser.wait_for("admitted");
    assert_eq!(site.check_out(&mut browser, "ada", "A-1"), "reserved");
    log_in(&mut browser, "bo", 0, SECRET);
    assert_eq!(position(&mut browser), of_bo);
}

#[test]
fn the_shop_is_never_told_that_bob_is_ada() {
    let site = GuardedShop::selling(2);
    let door = door_with_optional_logins(&site);
    let mut browser = ada_in(&door, "drop");
    for account in ["bob", "adam"] {
        log_in(&mut browser, account, 0, SECRET);
        assert_eq!(browser.get("/about").seen_by_shop("sluice-visitor"), None);
        assert_eq!(browser.get("/checkout").status, 403);
        assert_eq!(browser.me()["has_badge"], false);
    }
    log_in(&mut browser, "ada", 0, SECRET);
    assert_eq!(browser.get("/checkout").seen_by_shop("sluice-visitor"), Some("ada"));
}

#[test]
fn the_login_page_needs_no_badge() {
    let site = GuardedShop::selling(1);
    let secret = site.write("login.secret", SECRET);
    for (page, open, closed) in [
        ("/login", "/login /login/?next=%2Fa", "/ /login/a /login?add=7 /login?next=a;add=7"),
        ("http://shop.example/?r=my/login", "/?r=my%2Flogin&next=a", "/ /?r=my/login&r=cart"),
        ("https://accounts.example/", "", "/"),
    ] {
        let secret = secret.to_str().unwrap();
        let door =
            site.door(&["--protect", "/", "--login-secret-file", secret, "--login-page", page]);
        let mut ada = door.visitor("192.0.2.1");
        ada.wait_for("login");
        ada.assert_sent_to("drop", closed);
        for target in open.split_whitespace() {
            ada.assert_sent_to("shop", target);
            assert_eq!(ada.destination(&format!("POST {target}"), ""), "shop");
        }
    }
}

#[test]
fn an_account_has_its_early_place_on_a_device_that_comes_after_the_draw() {
    let site = GuardedShop::before_the_drop("");
    let door = door_with_optional_logins(&site);
    let [mut phone, mut laptop, mut tablet, mut watch] =
        [(); 4].map(|()| door.visitor("192.0.2.1"));
    for device in [&mut phone, &mut laptop, &mut watch] {
        log_in(device, "ada", 0, SECRET);
    }
    phone.join();
    site.ok("drop pause drop");
    site.open_in(0);
    wait_until("the draw", || phone.me()["position"].is_u64());
    let early = json!(position(&mut phone));
    assert_eq!(laptop.join()["position"], early);
    assert_ne!(tablet.join()["position"], early);
    log_in(&mut tablet, "ada", 0, SECRET);
    assert_eq!(position(&mut tablet), early);

    site.ok("drop resume drop");
    phone.wait_for("admitted");
    assert_eq!(watch.join()["position"], early, "also while her ticket is unused");
    watch.wait_for("admitted");
    assert_eq!(site.check_out(&mut watch, "ada", "A-1"), "reserved");
    assert_ne!(phone.join()["position"], early, "it gives one turn");
}
