//! A door replaces a ticket that has run out.

use rustix::process::Signal;

use crate::guarded_shop::GuardedShop;
use crate::ruled_doors::own_paths;
use crate::turn_calls::{BRIEF_TICKETS, LONG_TICKETS, ada_in, turn_rules};

const ADD: &str = "POST /cart?drop=air";

#[test]
fn a_slow_buyer_gets_a_new_ticket_at_any_door_and_behind_a_gateway() {
    let site = GuardedShop::without_drop().with_room("air", BRIEF_TICKETS);
    let doors = [(); 3].map(|()| site.door_for_accounts(&turn_rules(&["air"])));
    let mut ada = ada_in(&doors[0], "air");
    site.await_expiry("air");
    site.put_room("air", LONG_TICKETS);
    let stale = ada.tickets("POST /cart?socks");
    assert!(!site.holds("air", 1, &stale), "an open path renews nothing");

    let renewed = ada.tickets(ADD);
    assert_ne!(renewed, stale);
    let answer = ada.at(doors[1].address).ask_as_gateway("/_sluice-auth", "/cart?drop=air", "");
    assert!(site.holds("air", 2, answer.header("sluice-tickets")), "{answer:?}");
    assert!(site.holds("air", 3, &ada.at(doors[2].address).tickets(ADD)), "her turn runs");

    site.node.child.signal(Signal::STOP);
    assert_eq!(ada.tickets(ADD), renewed, "the door remembers it");
    doors[2].wait_for_metric("sluice_door_cluster_away 1");
    assert_eq!(ada.at(doors[2].address).tickets(ADD), stale, "the ledger will judge");
    doors[2].visitor("192.0.2.2").assert_sent_to("air", "/cart?drop=air");
}

#[test]
fn a_place_has_three_tickets_and_its_visitor_can_then_join_again() {
    let site = GuardedShop::without_drop()
        .with_room("air", BRIEF_TICKETS)
        .with_room("dunk", BRIEF_TICKETS);
    let door = site.door_for_accounts(&turn_rules(&["dunk", "air"]));
    let mut ada = ada_in(&door, "dunk");
    site.put_room("dunk", LONG_TICKETS);
    ada.get_badge_of("air");
    for _ in 0..2 {
        site.await_expiry("air");
        ada.tickets(ADD);
    }
    site.await_expiry("air");
    assert_eq!(ada.destination(ADD, ""), "air");
    assert_eq!(site.ok("room show air")["issued"], 3);

    // Both badges are stale, so the second request of nginx must be told which room lacks.
    let both = "/cart?drop=dunk&drop=air";
    let refusal = ada.ask_as_gateway("/_sluice-auth/nginx", both, "");
    let header = format!("Sluice-Refusal: {}\r\n", refusal.header("sluice-refusal"));
    assert_eq!(ada.ask_as_gateway("/_sluice-auth/refusal", both, &header).json()["room"], "air");

    assert_eq!(ada.me()["state"], "over");
    site.put_room("air", LONG_TICKETS);
    ada.get_badge_of("air");
    assert!(site.holds("air", 2, &ada.tickets(ADD)));
}

#[test]
fn a_rule_with_a_room_renews_for_a_form_but_not_for_a_page() {
    let site = GuardedShop::without_drop().with_room("air", "ticket_time = '2s'");
    let door = site.door_for_accounts(&own_paths(&["air"]));
    let mut ada = ada_in(&door, "air");
    site.await_expiry("air");
    site.put_room("air", "ticket_time = '10m'");
    assert!(!site.holds("air", 1, &ada.tickets("GET /air")));
    assert!(site.holds("air", 1, &ada.tickets("POST /air")));
    let other = site.door_for_accounts(&own_paths(&["air"]));
    assert_eq!(ada.at(other.address).destination("POST /air/pay", ""), "shop");
}
