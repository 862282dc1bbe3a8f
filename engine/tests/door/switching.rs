//! Staff switch a room off and on.

use sluice_testkit::wait_until;

use crate::guarded_shop::GuardedShop;

#[test]
fn places_tickets_and_settings_outlast_off_and_on() {
    let drop = GuardedShop::before_the_drop("");
    drop.open_in(0);
    for site in [drop, GuardedShop::selling_stored_sale(2)] {
        let first = site.door(&[]);
        let [ada, bo] = ["192.0.2.1", "192.0.2.2"].map(|address| first.admitted(address));
        let mut cy = first.visitor("192.0.2.3");
        let position = cy.join()["position"].clone();
        assert_eq!(site.node.outcome("door off drop"), (1, "confirmation_required".to_owned()));
        site.ok("door off drop --yes");
        site.ok("door off drop");

        let door = site.door(&[]);
        door.wait_for_phase("off");
        let [mut ada, mut bo, mut cy] = [ada, bo, cy].map(|it| it.at(door.address));
        wait_until("the keys", || cy.get("/_sluice/health").status == 200);
        assert_eq!(cy.me()["state"], "admitted");
        assert_eq!(cy.get("/checkout").seen_by_shop("sluice-tickets"), None);
        assert_eq!(site.check_out(&mut ada, "ada", "A-1"), "reserved");

        site.ok("door on drop");
        door.wait_for_phase("in_carts");
        assert_eq!(site.ok("room show drop")["wave_ms"], 500);
        assert_eq!(cy.get("/checkout").status, 403);
        assert_eq!(cy.me()["position"], position);
        assert_eq!(site.check_out(&mut bo, "bo", "B-1"), "reserved");
        site.ok("cancel A-1#1");
        assert_eq!(site.check_out(&mut ada, "eve", "E-1"), "bad_ticket", "a place buys once");
        cy.wait_for("admitted");
        assert_eq!(site.check_out(&mut cy, "cy", "C-1"), "reserved");
    }
}

#[test]
fn the_neighbour_of_a_flood_passes_while_the_room_is_off() {
    let site = GuardedShop::selling(1);
    site.ok("door off drop --yes");
    let door = site.door(&["--address-rate", "1/h, burst 4"]);
    door.wait_for_phase("off");
    // A stale cookie keeps the second address from a ban, and its limit stays used up.
    for (address, cookie) in [("192.0.2.1", "other"), ("198.51.100.1", "sluice_place_drop")] {
        let mut flood = door.visitor(address);
        flood.cookies.insert(cookie.to_owned(), "stale".to_owned());
        for _ in 0..20 {
            flood.get("/");
        }
        let mut buyer = door.visitor(address);
        let notice = buyer.open("/checkout");
        assert!(notice.status == 429 && notice.body.contains("/_sluice/wait#/checkout"));
        assert_eq!(buyer.join()["state"], "admitted");
        assert_eq!(buyer.me()["state"], "admitted");
        assert_eq!([buyer.open("/checkout").status, flood.get("/checkout").status], [200, 429]);
    }
    let mut buyer = door.visitor("192.0.2.1");
    buyer.join();
    site.ok("door on drop");
    door.wait_for_phase("admitting");
    assert_eq!(buyer.get("/checkout").status, 403, "a permit is no badge");
}

#[test]
fn a_drop_whose_room_was_removed_is_switched_off_and_gets_a_new_one() {
    for site in [GuardedShop::selling(2), GuardedShop::selling_stored_sale(2)] {
        site.ok("room remove drop --yes");
        site.ok("door off drop");
        site.ok("cart hold A SHOE --user ada");
        site.ok("door on drop");
        assert_eq!(site.node.outcome("cart hold B SHOE --user bo").1, "bad_ticket");
    }
}
