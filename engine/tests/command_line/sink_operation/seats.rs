//! The visitors of a room that counts them are no orders.

use sluice_protocol::door::SEAT_NOTE;

use super::sink_shop::SinkShop;
use crate::order_store::{OrderStore, with_each_store};

with_each_store! {
    a_seat_gets_no_row_and_is_not_missed,
}

fn a_seat_gets_no_row_and_is_not_missed(store: &OrderStore) {
    let mut site = SinkShop::start(store, &[]);
    let _sink = site.start_sink();
    site.ok("product put hall.seats --stock 9; cart hold c1 hall.seats --user ada");
    site.assert_equal();
    let room = site.ok("door capacity shop --visitors 9 --rate 100/s --idle 1h");
    assert!(room["groups_with_visitors"].is_null(), "{room}");
    for (turn, product) in [(1, "seats"), (2, "extra"), (3, "extra"), (3, "seats")] {
        site.hold(&format!("{SEAT_NOTE}:{turn} shop.{product} --user visitor --note {SEAT_NOTE}"));
    }
    site.ok(&format!(
        "extend {SEAT_NOTE}:1#1 --until +2h; cancel {SEAT_NOTE}:2#1;
        cart hold B hall.seats --user bob --note {SEAT_NOTE}"
    ));
    // The door of an earlier release has taken its seats without a cart, and with a UUID as the id.
    let id = "5ea70000-0000-4000-8000-000000000001";
    site.older(|log| log.reserve_with_note(id, "eve", "hall.seats", SEAT_NOTE));
    site.assert_equal();
    let users = format!("SELECT user_text FROM {}", site.table(""));
    assert_eq!(site.rows(&users), ["ada", "bob"]);
    site.damage_and_repair(&format!("DELETE FROM {}", site.table("")));
    assert_eq!(site.rows(&users), ["ada", "bob"]);
}
