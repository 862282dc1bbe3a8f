//! What buyers learn about a drop: from its refusals, from its orders, and from their page.

use std::time::Duration;

use serde_json::json;
use sluice_client::{KeyLimit, Renewal};
use sluice_protocol::drops::*;
use sluice_testkit::ports::call::*;
use sluice_testkit::ports::{Port, repeat_until};
use sluice_testkit::resp_client::RespClient;

use super::shop::{DROP, HOUR_MS, PortKind, Shop, now_ms};

on_each_port! {
    each_refusal_of_a_pause_has_its_message,
    a_change_of_a_product_says_that_the_terms_of_its_drop_apply,
    a_limit_says_when_it_renews_or_that_it_counts_unpaid_holds,
    an_order_names_its_drop_and_why_it_was_cancelled,
}

/// Offers 5 of the 20 units of SEAT, each of which takes a place in HALL. Tier 1 has 2 of them.
fn create(shop: &Shop, name: &str, terms: DropTerms) -> Result<u64, DropFault> {
    let new = |product: &str, contains: Option<Vec<_>>| ProductChange {
        product: product.into(),
        stock: Some(StockChange::Create(Some(20))),
        is_capacity: Some(contains.is_none()),
        contains,
    };
    let tiers = [(1, OfferTier { set_aside: 2, ..OfferTier::default() })].into();
    let change = DropChange {
        offers: vec![("SEAT".into(), Some(OfferTerms { tiers, limit: 3, ..OfferTerms::new(5) }))],
        products: vec![new("HALL", None), new("SEAT", Some(vec![("HALL".into(), 1)]))],
        ..terms.into()
    };
    let made = shop.with_client(async |client| client.drop_calls(name)?.change(0, &change).await);
    made.unwrap().map_err(|refusal| refusal.fault)
}

fn open_terms() -> DropTerms {
    DropTerms::new(DropCalendar::once(now_ms() - HOUR_MS, NEVER))
}

/// Periods of 1,000 hours, one of which begins at this time.
fn periods_from(start_ms: u64) -> Renewal {
    Renewal::new("", Duration::from_hours(1000), [start_ms]).unwrap()
}

fn each_refusal_of_a_pause_has_its_message(shop: &mut Shop) {
    create(shop, DROP, open_terms()).unwrap();
    shop.set_up(&put_product("7", 5));
    let reference = shop.hold("A", "ada", &[("SEAT", 1)]);
    // The cache of the node now has a state from before the pause.
    shop.operator.done("GET /v1/drops/drop");
    shop.operator.done(r#"POST /v1/drops/drop/pause {"message":"Später"}"#);
    let items = [("7", 1), ("SEAT", 2)];
    for call in [
        hold_cart("cart", "bob", &[("SEAT", 1)]),
        hold_cart("cart", "bob", &items),
        hold_cart("A", "ada", &items),
    ] {
        shop.fails(&call, "not_open paused=1 message=Später scheduled=0");
    }
    shop.succeeds(&settle(&reference, "pi"), "sold");
    shop.operator.done("POST /v1/drops/drop/resume");
    shop.succeeds(&hold_cart("cart", "bob", &items), "reserved !paused");
}

fn a_change_of_a_product_says_that_the_terms_of_its_drop_apply(shop: &mut Shop) {
    create(shop, DROP, open_terms()).unwrap();
    let limit = |product| change_terms(product).with("per_user_limit", 1);
    shop.succeeds(&limit("SEAT"), "done drop=drop");
    shop.succeeds(&put_product("SEAT", 20), "done drop=drop");
    shop.hold("A", "ada", &[("SEAT", 2)]);
    shop.set_up(&put_product("7", 5));
    shop.succeeds(&limit("7"), "done !drop");
}

fn a_limit_says_when_it_renews_or_that_it_counts_unpaid_holds(shop: &mut Shop) {
    let renews_ms = now_ms() / 1000 * 1000 + 9 * HOUR_MS;
    let limit = KeyLimit::new("user".parse().unwrap(), 1).renewing(periods_from(renews_ms));
    create(shop, DROP, DropTerms { key_limits: vec![limit], unpaid_holds: 1, ..open_terms() })
        .unwrap();
    let cart = |name, units| hold_cart(name, "ada", &[("SEAT", units)]);
    let renewing = format!("limit_reached limit=1 renews_ms={renews_ms} !unpaid_holds");
    shop.fails(&cart("A", 2), &renewing);
    shop.succeeds(&cart("A", 1), "reserved");
    shop.succeeds(&cart("A", 0), "cancelled");
    shop.fails(&cart("B", 1), "limit_reached limit=1 unpaid_holds=1 !renews_ms");
}

fn an_order_names_its_drop_and_why_it_was_cancelled(shop: &mut Shop) {
    create(shop, DROP, open_terms()).unwrap();
    shop.set_up(&put_product("7", 5));
    shop.buy("A", "ada", &[("SEAT", 1)]);
    shop.succeeds(&show_order("A#1"), "confirmed drop=drop trial=0 !slot_ms");
    let refused = shop.fails(&take_back("T-1", "A#1").with_items(&[("HALL", 1)]), "not_sold");
    assert!(refused["detail"].contains("capacity cannot come back alone"), "{refused:?}");

    let reference = shop.hold("B", "bob", &[("SEAT", 1), ("7", 1)]);
    let items = shop.succeeds(&show_order("B#1"), "reserved !drop").list("items");
    assert_eq!(json!([items[0]["drop"], items[1]["drop"]]), json!(["drop", null]));
    shop.operator.done("POST /v1/drops/drop/call-off");
    shop.fails(&settle(&reference, "pi"), "refund cause=cancelled");
    shop.succeeds(&show_order("B#1"), "cancelled cause=called_off");
    shop.fails(&hold_cart("C", "cy", &[("SEAT", 1)]), "closed");
}

#[test]
fn a_page_gets_the_slots_the_quota_and_the_results() {
    let mut shop = Shop::open(PortKind::Http, &[]);
    let mut terms = open_terms();
    let start_ms = terms.calendar.opens_ms;
    let end_ms = start_ms + 9 * HOUR_MS;
    terms.calendar.slots =
        vec![SlotSeries { starts: periods_from(start_ms), ends: periods_from(end_ms) }];
    create(&shop, DROP, terms).unwrap();
    shop.hold("A", "ada", &[("SEAT", 1)]);
    shop.succeeds(&show_order("A#1"), &format!("reserved slot_ms={start_ms}"));
    let http = &shop.operator;
    let [start, end, next] = [start_ms, end_ms, start_ms + 1000 * HOUR_MS].map(|ms| ms.to_string());
    let state = http.done("GET /v1/drops/drop");
    assert_eq!(state["current"], json!({ "slot_ms": start, "opens_ms": start, "closes_ms": end }));
    assert_eq!(json!([state["state"], state["next"]["opens_ms"]]), json!(["open", next]));

    let mut offer = json!({
        "available": "4", "for_public": "2", "state": "open", "opens_ms": start, "closes_ms": end,
        "per_user_limit": 3, "sale_limit": 0, "drop": "drop", "held": "1",
        "deal": {
            "drop": "drop", "slot_ms": start, "left": "4", "held": "1", "quota": "5", "limit": 3,
            "opens_ms": start, "closes_ms": end, "next_slot_ms": next, "open": true,
            "paused": false, "usual_orders": false, "needs_ticket": false,
        },
    });
    let product = http.done("GET /v1/products/SEAT");
    assert_eq!(json!([product["free"], product["offer"]]), json!(["19", offer]));
    assert_eq!(http.done("GET /v1/products")["products"][1]["offer"], offer);
    offer["status"] = "done".into();
    offer["needs_ticket"] = false.into();
    assert_eq!(http.done("GET /v1/products/SEAT/available"), offer);

    let sales = http.done(&format!("GET /v1/drops/drop/results?slot_ms={start}"));
    let figures = [&sales["held"], &sales["by_round"][0]["held"], &sales["by_product"][0]["quota"]];
    assert_eq!(figures, ["1", "1", "5"]);
    http.expect(&format!("GET /v1/drops/drop/results?slot_ms={end}"), 404, "unknown_sale");
    http.expect("GET /v1/drops/drop/results?slot_ms=1800000000", 400, "invalid");

    let mut redis = RespClient::connect(shop.server.redis_address()).unwrap();
    let mut json_of = |line: &str| -> serde_json::Value {
        redis.call(&format!("SLUICE.{line} JSON")).unwrap().text().parse().unwrap()
    };
    assert_eq!(json_of("DROP drop RESULTS"), sales);
    for (action, state, units) in
        [("PAUSE", "paused", "0"), ("RESUME", "open", "2"), ("CALLOFF", "called_off", "0")]
    {
        assert_eq!(json_of(&format!("DROP drop {action}"))["changed"], true);
        repeat_until(|| json_of("DROP drop SHOW"), |found| found["state"] == state);
        assert_eq!(json_of("PRODUCT SEAT AVAILABLE")["for_public"], units);
    }
}

#[test]
fn a_page_does_not_see_a_trial() {
    let mut shop = Shop::open(PortKind::Http, &[]);
    let opens_ms = now_ms() + 9 * HOUR_MS;
    create(&shop, DROP, DropTerms::new(DropCalendar::once(opens_ms, opens_ms + HOUR_MS))).unwrap();
    let before = shop.operator.done("GET /v1/products/SEAT/available");
    let trial =
        SteerAction::BeginTrial { testers: vec![7.into()], wait_ms: 0, length_ms: 3_600_000 };
    shop.with_client(async |client| client.drop_calls(DROP)?.steer(&trial).await).unwrap();
    assert_eq!(shop.operator.done("GET /v1/products/SEAT/available"), before);
    let state = shop.operator.done("GET /v1/drops/drop");
    assert_eq!(
        json!([state["state"], state["current"], state["next"]["opens_ms"]]),
        json!(["scheduled", null, opens_ms.to_string()])
    );
    shop.hold("A", "7", &[("SEAT", 1)]);
    shop.succeeds(&show_order("A#1"), "reserved drop=drop trial=1 slot_ms");
}

#[test]
fn mistakes_are_named() {
    let mut shop = Shop::open(PortKind::Http, &[]);
    let in_seconds = DropTerms::new(DropCalendar::once(now_ms() / 1000 + 3600, NEVER));
    assert_eq!(create(&shop, DROP, in_seconds), Err(DropFault::BadCalendar));
    assert_eq!(create(&shop, "..", open_terms()), Err(DropFault::BadName));
    let http = &shop.operator;
    http.expect("GET /v1/drops/drop", 404, "unknown_sale");
    http.expect("POST /v1/drops/drop/pause", 404, "unknown_sale");
    shop.server.older(|log| log.open_sale(DROP, &[]));
    let http = &shop.operator;
    http.expect("POST /v1/drops/drop/call-off", 409, "wrong_phase");
    let long = format!("POST /v1/drops/drop/pause {}", json!({ "message": "ü".repeat(101) }));
    assert_eq!(http.expect(&long, 400, "invalid")["field"], "message");
}
