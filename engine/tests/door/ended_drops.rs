//! Rules that outlast their drop, rules whose drop is unknown, and a file without rooms.

use rustix::process::Signal;
use sluice_testkit::door::DoorProcess;
use sluice_testkit::process::ServingProcess;
use sluice_testkit::wait_until;

use crate::guarded_shop::GuardedShop;
use crate::ruled_doors::{OTHERWISE_OPEN, own_paths};

/// The drop `drop` runs. The ledger removes it two seconds after its end, instead of 90 days.
fn forgetful_site() -> GuardedShop {
    let site = GuardedShop::with_node_flags(&["--outcome-retention", "2s"])
        .with_drop("keep_results = '1s'");
    site.ok("product returns SHOE --period 1s");
    site.ok("drop start drop --yes");
    site
}

fn prepared_rules(site: &GuardedShop) -> String {
    let folder = site.path("production");
    site.ok(&format!(
        "prepare {} --host db1,db2,db3 --upstream http://shop:8000 --drop drop --protect /checkout",
        folder.display()
    ));
    std::fs::read_to_string(folder.join("shared/door/rules.toml")).unwrap()
}

/// The status of `/checkout` for a stranger. A gateway must get the same.
fn checkout_status(door: &DoorProcess) -> u16 {
    let mut stranger = door.visitor("192.0.2.1");
    let status = stranger.get("/checkout").status;
    let question = "X-Forwarded-Uri: /checkout\r\nX-Forwarded-Method: GET\r\n";
    assert_eq!(stranger.send("GET /_sluice-auth", question, "").status, status);
    status
}

fn problems(site: &GuardedShop) -> String {
    site.node.run_command("status").1["problems"].to_string()
}

#[test]
fn a_room_that_was_off_stays_open_after_its_drop_and_after_a_restore() {
    let mut site = forgetful_site();
    let rules = prepared_rules(&site);
    let door = site.door_with_rules(&rules, &[]);
    assert_eq!(checkout_status(&door), 403);
    site.ok("door off drop --yes");
    site.ok("drop end drop --yes");
    site.wait_for_log("the drop drop is over");
    let later_door = site.ready_door(&["--drop=drop", "--protect=/checkout"]);
    assert_eq!([&door, &later_door].map(checkout_status), [200, 200]);
    later_door.wait_for_metric("sluice_door_doors 2");
    assert_eq!(site.ok("door show drop")["phase"], "off");
    assert!(!problems(&site).contains("door"));
    drop((door, later_door));

    let backup = site.path("last.backup");
    let restored = site.path("restored");
    site.ok(&format!("backup {}", backup.display()));
    site.node.child.signal(Signal::KILL);
    site.ok(&format!("restore {} --data {}", backup.display(), restored.display()));
    site.node = ServingProcess::start(&restored);
    assert_eq!(checkout_status(&site.door_with_rules(&rules, &[])), 200);
}

#[test]
fn a_room_that_was_on_stays_as_after_its_end_until_a_new_drop_takes_the_name() {
    let site = forgetful_site();
    let door = site.door_with_rules(&prepared_rules(&site), &[]);
    site.ok("drop call-off drop --yes");
    site.wait_for_log("the drop drop is over");
    let always_guarding = site.ready_door(&["--drop=drop", "--protect=/checkout"]);
    assert_eq!([&door, &always_guarding].map(checkout_status), [200, 403]);
    assert_eq!(always_guarding.visitor("192.0.2.2").me()["state"], "closed");
    let check = format!("door check drop --site http://{} --protect /checkout", door.address);
    for line in ["door off drop --yes", "door on drop", &check] {
        let (exit, output) = site.node.run_command(line);
        assert!(exit != 0 && output.to_string().contains("only its name is left"), "{output}");
    }

    site.plan_drop("drop", "BOOT");
    site.ok("drop start drop --yes");
    let mut ada = door.visitor("192.0.2.3");
    ada.wait_until_sent_to("drop", "/checkout");
    ada.wait_for("new");
    ada.get_badge_of("drop");
    assert!(ada.get("/checkout").seen_by_shop("sluice-tickets").is_some());
}

#[test]
fn status_names_an_unknown_room_until_the_last_rule_is_removed() {
    let site = GuardedShop::without_drop();
    site.plan_drop("air", "AIR");
    site.ok("drop remove air --yes");
    let door = site.door_with_rules(&own_paths(&["air", "iar"]), &[]);
    let mut ada = door.visitor("192.0.2.2");
    ada.assert_sent_to("shop", "/air");
    ada.assert_sent_to("iar", "/iar");
    wait_until("the warning", || problems(&site).contains("rooms that do not exist: iar."));

    site.write("rules.toml", OTHERWISE_OPEN);
    ada.wait_until_sent_to("shop", "/iar");
    wait_until("the end of the warning", || !problems(&site).contains("door"));
    site.write("rules.toml", own_paths(&["air"]));
    site.wait_for_log("loaded new rules, with the rooms air");
}

#[test]
fn a_door_without_rooms_keeps_its_limits_and_takes_up_its_first_drop() {
    let site = GuardedShop::with_running_drops(&["air"]);
    let door = site.door_with_rules(OTHERWISE_OPEN, &["--address-rate=1/h, burst 2"]);
    assert_eq!(checkout_status(&door), 200);
    assert_eq!(checkout_status(&door), 429);
    let mut ada = door.visitor("192.0.2.2");
    assert_eq!(ada.get("/_sluice/wait").status, 200);
    assert_eq!(ada.me()["state"], "admitted");

    site.write("rules.toml", own_paths(&["air"]));
    door.wait_for_phase("admitting");
    ada.assert_sent_to("air", "/air");
}
