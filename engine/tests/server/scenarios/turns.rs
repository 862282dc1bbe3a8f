//! A shop passes all tickets of a buyer on, and the node picks those that the purchase needs.

use serde_json::json;
use sluice_client::shop::{HoldResult, OfferResult, ReleaseResult};
use sluice_client::{Cart, KeySecret, Ticket, TicketClaims};
use sluice_protocol::drops::*;
use sluice_protocol::line::LINE_KEY_ID;
use sluice_protocol::ticket::TicketKey;
use sluice_testkit::ports::Port;
use sluice_testkit::ports::call::*;

use super::shop::{HOUR_MS, PortKind, Shop, now_ms};

on_each_port! {
    each_item_gets_its_ticket_and_socks_need_none,
    a_turn_lasts_until_its_cart_is_paid,
    a_refusal_names_the_room_only_if_it_can_help,
}

const TURN_MS: u32 = 600_000;

fn with_room(turn_ms: u32) -> DropTerms {
    let mut room = RoomTerms { wave_ms: 500, ticket_ms: HOUR_MS as u32, ..RoomTerms::default() };
    room.added.turn_ms = turn_ms;
    DropTerms { room: Some(room), ..without_room() }
}

fn without_room() -> DropTerms {
    DropTerms::new(DropCalendar::once(now_ms() - HOUR_MS, NEVER))
}

/// The drop `air` sells the product `AIR`.
fn create(shop: &Shop, name: &str, terms: DropTerms) {
    let product = name.to_uppercase();
    let change = DropChange {
        offers: vec![(product.as_str().into(), Some(OfferTerms::new(9)))],
        products: vec![ProductChange {
            product: product.into(),
            stock: Some(StockChange::Create(Some(9))),
            is_capacity: None,
            contains: None,
        }],
        ..terms.into()
    };
    shop.with_client(async |client| client.drop_calls(name)?.change(0, &change).await)
        .unwrap()
        .unwrap();
}

fn get_ticket(shop: &mut Shop, drop: &str, user: &str) -> String {
    let joined = shop.succeeds(&join(drop, user), "joined");
    shop.wait_for_ticket(&claim(drop, user, &joined["place"]))["ticket"].to_string()
}

fn forge(ticket: &str, change: impl FnOnce(&mut TicketClaims)) -> String {
    let mut claims = ticket.parse::<Ticket>().unwrap().claims();
    change(&mut claims);
    TicketKey::new(LINE_KEY_ID, &KeySecret([7; 32])).sign(&claims).to_string()
}

fn purchase(cart: &str, items: &[(&str, u32)], tickets: &str) -> Call {
    hold_cart(cart, "ada", items).with("ticket", tickets)
}

fn each_item_gets_its_ticket_and_socks_need_none(shop: &mut Shop) {
    shop.set_up(&put_product("SOCKS", 9));
    create(shop, "cap", without_room());
    let rooms = ["air", "dunk", "max"];
    rooms.iter().for_each(|name| create(shop, name, with_room(0)));
    let [air, dunk, max] = rooms.map(|name| get_ticket(shop, name, &format!("guest of {name}")));
    let cap = forge(&air, |claims| claims.sale = sluice_client::SaleName::new("cap").unwrap());
    let all = format!("cap={cap}&junk=1&dunk={dunk}&air={air}&max={max}");

    for (nth, tickets) in ["", "=&ä", &"A".repeat(150), &air, &cap, &all].iter().enumerate() {
        let socks = purchase(&format!("S{nth}"), &[("SOCKS", 1), ("CAP", 1)], tickets);
        shop.succeeds(&socks, "reserved !turn_ends_ms");
    }
    let both = [("SOCKS", 1), ("AIR", 1), ("DUNK", 1)];
    let refused = shop.fails(&purchase("C", &both, &air), "bad_ticket fault=missing room=dunk");
    assert_eq!(refused.list("failed_items").as_array().unwrap().len(), 1);
    shop.succeeds(&purchase("C", &both, &all), "reserved !turn_ends_ms");
    shop.succeeds(&purchase("D", &[("MAX", 1)], &all), "reserved");
    for product in ["AIR", "DUNK", "MAX"] {
        shop.fails(&purchase("E", &[(product, 1)], &all), "bad_ticket fault=not_admitted");
    }
}

fn a_turn_lasts_until_its_cart_is_paid(shop: &mut Shop) {
    create(shop, "air", with_room(TURN_MS));
    let turn = show_turn("air", "guest");
    shop.succeeds(&turn, "done stage=none !time_ms");
    let ticket = get_ticket(shop, "air", "guest");
    let expired = forge(&ticket, |claims| claims.latest_ms = 2);
    shop.succeeds(&turn, "done stage=ticket");
    let first = purchase("C", &[("AIR", 2)], &ticket).with("revision", 7);
    let ends_ms = shop.succeeds(&first, "reserved revision=7")["turn_ends_ms"].to_string();
    shop.succeeds(&turn, &format!("done stage=shopping time_ms={ends_ms}"));

    for tickets in ["", &ticket, &expired] {
        shop.succeeds(&purchase("C", &[], tickets), &format!("cancelled turn_ends_ms={ends_ms}"));
        for units in [1, 3] {
            let hold = purchase("C", &[("AIR", units)], tickets);
            shop.succeeds(&hold, &format!("reserved turn_ends_ms={ends_ms}"));
        }
    }
    for tickets in [&ticket, &expired] {
        let other = purchase("D", &[("AIR", 1)], tickets);
        let refused = shop.fails(&other, "bad_ticket fault=wrong_reservation !room !wait_path");
        assert!(refused["message"].contains("another cart"), "{refused:?}");
    }
    let held = shop.succeeds(&show_cart("C"), "reserved");
    shop.succeeds(&settle(&held["reference"], "pi"), "sold");
    shop.succeeds(&turn, "done stage=paid");
    shop.fails(&purchase("D", &[("AIR", 1)], &ticket), "bad_ticket fault=not_admitted room=air");
}

fn a_refusal_names_the_room_only_if_it_can_help(shop: &mut Shop) {
    create(shop, "air", with_room(0));
    create(shop, "club", DropTerms { needs_ticket: true, ..without_room() });
    create(shop, "past", with_room(0));
    shop.operator.done("POST /v1/drops/past/call-off");
    let ticket = get_ticket(shop, "air", "guest");
    let to_room = "bad_ticket room=air wait_path=/_sluice/rooms/air/wait";
    for (item, tickets, expected, words) in [
        (("AIR", 1), "", to_room, "You need a turn"),
        (("AIR", 1), &forge(&ticket, |_| {}), to_room, "no longer valid"),
        (("AIR", 2), &ticket, "bad_ticket fault=too_many_units !room", "does not cover"),
        (("CLUB", 1), &ticket, "bad_ticket fault=missing !room", "admitted first"),
        (("PAST", 1), "", "closed !fault !room !wait_path", "has ended"),
    ] {
        let refused = shop.fails(&purchase("C", &[item], tickets), expected);
        assert!(refused["message"].contains(words), "{refused:?}");
        assert_eq!(refused.list("failed_items")[0]["status"], refused.status.as_str());
    }
}

#[test]
fn an_offer_names_a_room_that_is_on() {
    let shop = Shop::open(PortKind::Http, &[]);
    let calendar = DropCalendar::once(now_ms() + HOUR_MS, NEVER);
    create(&shop, "next", DropTerms { calendar, ..with_room(TURN_MS) });
    create(&shop, "air", with_room(0));
    create(&shop, "off", with_room(TURN_MS));
    shop.with_client(async |it| assert!(it.switch_room_off("off").await.unwrap().is_done()));
    for (product, room, turn_ms) in [
        ("NEXT", Some("next"), Some(TURN_MS.into())),
        ("AIR", Some("air"), None),
        ("OFF", None, None),
    ] {
        let offer = shop.operator.done(&format!("GET /v1/products/{product}/available"));
        assert_eq!((offer["room"].as_str(), offer["turn_ms"].as_u64()), (room, turn_ms));
        match shop.with_client(async |it| sluice_client::Shop::new(it).offer(product).await) {
            Ok(
                OfferResult::OnSale { room: named, .. }
                | OfferResult::NotOnSale { room: named, .. },
            ) => assert_eq!(named.as_deref(), room),
            other => panic!("{other:?}"),
        }
    }
}

#[test]
fn a_rust_shop_learns_of_rooms_and_turns_and_its_refusals_cost_no_log_entry() {
    let mut shop = Shop::open(PortKind::Native, &[]);
    create(&shop, "air", with_room(TURN_MS));
    let header = format!("air={}", get_ticket(&mut shop, "air", "guest"));
    shop.with_client(async |client| {
        let shop = sluice_client::Shop::new(client.clone());
        let cart = |name: &str| Cart::new(name, name).item("AIR", 2);
        let Ok(HoldResult::Refused(refusal)) = shop.hold(cart("C")).await else { panic!() };
        assert_eq!(refusal.room.as_deref(), Some("air"));
        assert_eq!(refusal.wait_path.as_deref(), Some("/_sluice/rooms/air/wait"));
        let held = shop.hold(cart("C").with_tickets(&header)).await.unwrap();
        let HoldResult::Held { turn_ends_ms: Some(ends_ms), .. } = held else { panic!("{held:?}") };
        let released = shop.release(cart("C")).await.unwrap();
        assert!(
            matches!(released, ReleaseResult::Released { turn_ends_ms: Some(ms), .. } if ms == ends_ms)
        );

        // The line's clock writes entries too, so a single refusal without one is the proof.
        let index = async || client.turn("air", "guest").await.unwrap().at.index;
        for tickets in ["", &header] {
            sluice_testkit::until("a refusal without an entry", async || {
                let before = index().await;
                let result = shop.hold(cart("D").with_tickets(tickets)).await;
                assert!(matches!(result, Ok(HoldResult::Refused(_))));
                index().await == before
            })
            .await;
        }
    });
}

/// The log has the id of only one, so a second could be used again.
#[test]
fn a_request_uses_only_one_single_use_ticket() {
    let mut shop = Shop::open(PortKind::Http, &[]);
    let [air, dunk] = ["air", "dunk"].map(|name| {
        create(&shop, name, DropTerms { needs_ticket: true, ..without_room() });
        let key = json!({ "secret": "1".repeat(64) });
        shop.operator.done(&format!("PUT /v1/sales/{name}/keys/1 {key}"));
        let request = json!({ "user": "ada", "single_use": true });
        let issued = shop.operator.done(&format!("POST /v1/sales/{name}/tickets {request}"));
        issued["ticket"].as_str().unwrap().to_owned()
    });
    let all = format!("air={air}&dunk={dunk}");
    let both = [("DUNK", 1), ("AIR", 1)];
    shop.fails(&purchase("C", &both, &all), "bad_ticket fault=missing");
    shop.succeeds(&purchase("C", &both[..1], &all), "reserved");
    shop.succeeds(&purchase("C", &both, &air), "reserved");
    for item in both {
        shop.fails(&purchase("D", &[item], &all), "bad_ticket fault=wrong_reservation");
    }
}
