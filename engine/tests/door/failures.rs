//! Doors die and come, and the cluster goes away.

use std::io::{BufReader, Read, Write};
use std::net::TcpStream;

use rustix::process::Signal;
use sluice_testkit::door::shop::read_head;
use sluice_testkit::wait_until;

use crate::guarded_shop::GuardedShop;

#[test]
fn a_new_door_accepts_the_places_and_the_badges_of_a_killed_one() {
    let site = GuardedShop::selling(1);
    let first = site.door(&[]);
    let ada = first.admitted("192.0.2.1");
    let mut bo = first.visitor("192.0.2.2");
    bo.join();
    drop(first);
    let second = site.door(&[]);
    second.wait_for_phase("in_carts");
    let mut ada = ada.at(second.address);
    ada.address = "2001:db8::1".to_owned();
    assert_eq!(ada.get("/checkout").status, 200, "a changed address loses nothing");
    ada.call("leave", &serde_json::json!({}));
    bo.at(second.address).wait_for("admitted");
}

#[test]
fn while_the_cluster_is_away_admitted_visitors_pass_and_the_others_keep_their_places() {
    let site = GuardedShop::selling(1);
    let door = site.door(&[]);
    let mut ada = door.admitted("192.0.2.1");
    let mut bo = door.visitor("192.0.2.2");
    let position = bo.join()["position"].clone();
    site.node.child.signal(Signal::STOP);
    door.wait_for_phase("paused");
    door.wait_for_metric("sluice_door_cluster_away 1");
    assert_eq!(ada.get("/checkout").status, 200);
    assert_eq!(
        [bo.me()["state"].clone(), bo.me()["position"].clone()],
        ["waiting".into(), position]
    );

    // A door without keys cannot tell a badge, and says so to its load balancer.
    let new = site.door(&[]);
    let mut ada_at_new = ada.at(new.address);
    assert_eq!(["/_sluice/health", "/about"].map(|it| ada_at_new.get(it).status), [503, 200]);
    let refusal = ada_at_new.get("/checkout");
    assert_eq!((refusal.status, &refusal.json()["error"]), (503, &"not_ready".into()));
    assert_eq!(ada_at_new.me()["state"], "not_ready");

    site.node.child.signal(Signal::CONT);
    ada_at_new.wait_for("admitted");
    site.ok("product restock SHOE 1 --id in-24 --deadline 60s");
    bo.wait_for("admitted");
}

#[test]
fn a_door_stays_closed_without_its_drop_and_after_its_room_is_removed() {
    let site = GuardedShop::without_drop();
    let door = site.door(&[]);
    let mut ada = door.visitor("192.0.2.1");
    wait_until("the first news", || ada.get("/_sluice/health").status == 200);
    assert_eq!((ada.get("/checkout").status, ada.me()["state"].as_str()), (403, Some("not_ready")));
    site.ok("door capacity drop --visitors 1 --rate 1/s");
    door.wait_for_phase("admitting");
    assert_eq!(ada.open("/checkout").status, 200);
    site.ok("room remove drop --yes");
    door.wait_for_phase("not_ready");
    assert_eq!(door.visitor("192.0.2.2").get("/checkout").status, 403);
    assert_eq!(ada.get("/checkout").status, 200);
}

#[test]
fn doors_stay_healthy_while_their_room_is_created() {
    let site = GuardedShop::without_drop();
    let doors = [(); 4].map(|()| site.door(&[]));
    let get = |path: &str| doors.each_ref().map(|door| door.visitor("").get(path));
    let are_healthy = || get("/_sluice/health").iter().all(|it| it.status == 200);
    wait_until("the first news", are_healthy);
    site.ok("door capacity drop --visitors 1 --rate 1/s");
    wait_until("the room", || {
        let is_known = get("/_sluice/state").iter().all(|it| it.json()["phase"] == "admitting");
        assert!(are_healthy());
        is_known
    });
}

#[test]
fn a_stopping_door_finishes_its_requests() {
    let site = GuardedShop::selling(1);
    let mut door = site.door(&["--stop-timeout", "1h"]);
    let mut socket = TcpStream::connect(door.address).unwrap();
    let head = "POST /siteverify HTTP/1.1\r\nHost: a\r\nContent-Length: 1\r\n";
    write!(socket, "{head}Expect: 100-continue\r\n\r\n").unwrap();
    assert!(read_head(&mut BufReader::new(&socket)).unwrap().starts_with("HTTP/1.1 100"));
    door.child.signal(Signal::TERM);
    wait_until("the closed port", || TcpStream::connect(door.address).is_err());
    socket.write_all(b"b").unwrap();
    let mut reader = BufReader::new(socket);
    assert!(read_head(&mut reader).unwrap().starts_with("HTTP/1.1 200"));
    let mut body = String::new();
    reader.read_to_string(&mut body).unwrap();
    assert!(body.contains("success"), "{body}");
    assert_eq!(door.child.wait().unwrap().code(), Some(0));
}
