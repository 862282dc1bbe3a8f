//! Carts enter a raffle or a waiting list, and the ledger makes their holds.

use serde_json::json;
use sluice_protocol::drops::{
    DropCalendar, DropChange, DropTerms, ListTerms, NEVER, OfferTerms, RoomTerms,
};
use sluice_testkit::ports::Port;
use sluice_testkit::ports::call::*;

use super::shop::{DROP, HOUR_MS, Shop, now_ms};

on_each_port! {
    a_declined_offer_goes_to_the_next_cart,
    a_refused_entry_says_what_its_buyer_can_do,
}

/// Creates a drop of one `SHOE`. Its list takes two carts, from two hours before this start.
pub fn create_raffle(shop: &mut Shop, opens_ms: u64, room: Option<RoomTerms>) {
    shop.set_up(&put_product("SHOE", 1));
    let mut terms = DropTerms { room, ..DropTerms::new(DropCalendar::once(opens_ms, NEVER)) };
    terms.added.list = ListTerms {
        size: 2,
        answer_ms: 600_000,
        opens_lead_ms: 2 * HOUR_MS,
        ..ListTerms::default()
    };
    let change =
        DropChange { offers: vec![("SHOE".into(), Some(OfferTerms::new(1)))], ..terms.into() };
    shop.with_client(async |client| client.drop_calls(DROP)?.change(0, &change).await)
        .unwrap()
        .unwrap();
}

/// The cart has the name of its user.
fn entry(user: &str) -> Call {
    hold_cart(user, user, &[("SHOE", 1)]).with("wait", true)
}

fn a_declined_offer_goes_to_the_next_cart(shop: &mut Shop) {
    create_raffle(shop, now_ms() + HOUR_MS, None);
    let page = shop.wait_for(&show_available("SHOE"), "done deal");
    assert_eq!(page.list("deal")["waiting_list"], true);
    let ada = entry("ada").with("note", "gift");
    let first = shop.succeeds(&ada, "waiting message !ahead !reference !deadline_ms !items");
    shop.succeeds(&ada, &format!("waiting sequence={}", &first["sequence"]));
    let shown = shop.succeeds(&show_cart("ada"), "waiting user=ada note=gift !ahead !order");
    let item = json!({
        "product": "SHOE", "quantity": 1, "returned": "0", "drawn": false,
        "drop": DROP, "trial": false,
    });
    assert_eq!(shown.list("items"), json!([item]));
    shop.fails(&ada.with("cart", "second"), "already_waiting message");
    shop.fails(&ada.with("user", "bob"), "invalid");

    shop.start_drop();
    let offer = shop.wait_for(&show_cart("ada"), "reserved note=gift");
    shop.succeeds(&ada, &format!("reserved repeated=1 reference={}", &offer["reference"]));
    shop.succeeds(&entry("bob"), "waiting ahead=0");
    shop.succeeds(&entry("cy"), "waiting ahead=1");
    shop.fails(&entry("di"), "list_full message");
    shop.succeeds(&ada.with_items(&[]), "cancelled repeated=0");
    let offer = shop.wait_for(&show_cart("bob"), "reserved");
    shop.succeeds(&settle(&offer["reference"], "pay-1"), "sold");
    shop.succeeds(&show_cart("cy"), "waiting ahead=0");
    shop.succeeds(&entry("cy").with_items(&[]), "cancelled repeated=0");
    shop.succeeds(&show_cart("cy"), "not_held items=[]");
}

fn a_refused_entry_says_what_its_buyer_can_do(shop: &mut Shop) {
    shop.set_up(&put_product("SOCKS", 9));
    let entries_ms = now_ms() + HOUR_MS;
    create_raffle(shop, entries_ms + 2 * HOUR_MS, Some(RoomTerms::default()));
    let ada = entry("ada");
    let socks = ada.with_items(&[("SOCKS", 1)]);
    shop.fails(&socks, "no_list message");
    shop.fails(&ada.with_items(&[("SHOE", 1), ("SOCKS", 1)]), "invalid");
    shop.fails(&ada.with_items(&[("SHOE", 101)]), "invalid");
    let early = shop.fails(&ada, &format!("not_open opens_ms={entries_ms}"));
    assert_eq!(&early["message"], "Entries have not opened yet.");

    shop.start_drop();
    shop.fails(&ada, "bad_ticket room=drop wait_path=/_sluice/rooms/drop/wait");
    shop.operator.done(r#"POST /v1/drops/drop/pause {"message":"Soon"}"#);
    shop.fails(&ada, "not_open paused=1 message=Soon");
    shop.succeeds(&show_cart("ada"), "not_held");
}
