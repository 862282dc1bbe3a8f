//! The visitors of a room that counts them are no orders.

use sluice_client::{Client, NamedReserve};
use sluice_protocol::door::SEAT_NOTE;
use sluice_testkit::harness::run;

use super::sink_shop::SinkShop;
use crate::order_store::{OrderStore, with_each_store};

with_each_store! {
    a_seat_gets_no_row_and_is_not_missed,
}

fn a_seat_gets_no_row_and_is_not_missed(store: &OrderStore) {
    let site = SinkShop::start(store, &[]);
    let _sink = site.start_sink();
    site.ok("product put hall.seats --stock 9; cart hold c1 hall.seats --user ada");
    site.assert_equal();
    let room = site.ok("door capacity shop --visitors 9 --rate 100/s --idle 1h");
    assert!(room["groups_with_visitors"].is_null(), "{room}");
    // This is the request with which a door takes a seat.
    let seat = |product: &str, user: &str| {
        let order = NamedReserve::new(product, user, 1).with_id(product).with_note(SEAT_NOTE);
        run(async {
            let client = Client::connect(&site.node.url).await.unwrap();
            assert!(client.reserve_order(&order).await.unwrap().is_reserved());
        });
    };
    seat("shop.seats", "visitor");
    seat("shop.extra", "visitor");
    site.ok("extend shop.seats --until +2h; cancel shop.extra");
    seat("hall.seats", "eve");
    site.ok(&format!("cart hold B hall.seats --user bob --note {SEAT_NOTE}"));
    site.assert_equal();
    let users = format!("SELECT user_text FROM {}", site.table(""));
    assert_eq!(site.rows(&users), ["ada", "bob"]);
    site.damage_and_repair(&format!("DELETE FROM {}", site.table("")));
    assert_eq!(site.rows(&users), ["ada", "bob"]);
}
