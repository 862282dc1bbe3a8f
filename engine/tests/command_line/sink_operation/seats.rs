//! The visitors of a room that counts them are no orders.

use sluice_protocol::door::SEAT_NOTE;

use super::sink_shop::SinkShop;
use crate::order_store::{OrderStore, with_each_store};

with_each_store! {
    a_seat_gets_no_row_and_is_not_missed,
}

fn a_seat_gets_no_row_and_is_not_missed(store: &OrderStore) {
    let site = SinkShop::start(store, &[]);
    let _sink = site.start_sink();
    site.ok("product put hall.seats --stock 9; reserve hall.seats --user ada");
    site.assert_equal();
    let room = site.ok("door capacity shop --visitors 9 --rate 100/s --idle 1h");
    assert!(room["groups_with_visitors"].is_null(), "{room}");
    let [held, gone] = ["seats", "extra"].map(|product| {
        let seat = site.ok(&format!("reserve shop.{product} --user visitor --note {SEAT_NOTE}"));
        seat["id"].as_str().unwrap().to_owned()
    });
    site.ok(&format!(
        "extend {held} --until +2h; cancel {gone};
        reserve hall.seats --user eve --note {SEAT_NOTE};
        cart hold B hall.seats --user bob --note {SEAT_NOTE}"
    ));
    site.assert_equal();
    let users = format!("SELECT user_text FROM {}", site.table(""));
    assert_eq!(site.rows(&users), ["ada", "bob"]);
    site.damage_and_repair(&format!("DELETE FROM {}", site.table("")));
    assert_eq!(site.rows(&users), ["ada", "bob"]);
}
