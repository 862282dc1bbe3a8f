//! Baskets, changes, returns, draws and the limit of a sale on the Redis port.

use sluice_testkit::http_request;
use sluice_testkit::resp_client::resp_command;

use crate::redis_port::{answered, run_script, start_with_stock};

#[test]
fn an_order_goes_from_the_cart_to_the_return() {
    let (_server, mut client) = start_with_stock(2);
    run_script(
        &mut client,
        r#"SLUICE.PRODUCT ITEM PUT 2 PER_USER_LIMIT 1 -> done
        SLUICE.PRODUCT POOL PUT 9 -> done
        SLUICE.PRODUCT ITEM SETDRAWS ITEM POOL 3 -> done
        SLUICE.PRODUCT POOL SETDRAWS ITEM 7 1 -> nested
        SLUICE.PRODUCT ITEM DRAWS -> done draws=[{"product":"POOL","quantity":3,"free":"9"}]
        SLUICE.ORDER #1 RESERVE ada ITEM ITEM 1 ITEM 7 3 -> insufficient failed_items=[{"item":2,"product":"7","status":"insufficient","free":"2"}]
        SLUICE.ORDER A-1 RESERVE ada item 7 2 NOTE ITEM ITEM ITEM 1 HOLD_MS 20m -> reserved version=1
        SLUICE.SHOW ITEM A-1 -> reserved order=A-1 item=1 item_count=3 note=ITEM
        SLUICE.CANCEL 8 A-1 -> id_conflict
        SLUICE.ORDER A-1 CHANGE ada 3 ITEM ITEM 1 -> reserved version=3
        SLUICE.ORDER A-1 CHANGE ada 2 ITEM 7 1 -> changed version=3
        SLUICE.CONFIRM 7 A-1 VERSION 1 -> changed version=3
        SLUICE.CONFIRM ITEM A-1 VERSION 3 -> confirmed
        SLUICE.RESERVE ITEM A-2 ada 1 -> limit_reached
        SLUICE.ORDER A-1 RETURN R-0 ITEM ITEM 2 -> not_sold returnable=1
        SLUICE.ORDER A-1 RETURN R-1 -> done returned=1 repeated=0
        SLUICE.ORDER A-1 RETURN R-1 -> done repeated=1
        SLUICE.PRODUCT ITEM SHOW -> done stock=2 free=2 sold=0 returned=1 draw_count=1
        SLUICE.ORDER A-1 SHOW -> confirmed version=3 items=[{"product":"ITEM","quantity":1,"returned":"1","drawn":false},{"product":"POOL","quantity":3,"returned":"3","drawn":true}]
        SLUICE.ORDER A-3 RESERVE ada ITEM ITEM 1 CONFIRM 1 -> confirmed repeated=0
        SLUICE.ORDER A-3 RETURN R-2 USER ada WRITE_OFF 1 KEEP_LIMIT 1 -> done
        SLUICE.PRODUCT ITEM SHOW -> done stock=1 free=1
        SLUICE.RESERVE ITEM A-4 ada 1 -> limit_reached
        SLUICE.ORDER A-5 RESERVE ada -> INVALID
        SLUICE.ORDER A-5 RESERVE ada ITEM 7 -> INVALID
        SLUICE.ORDER A-3 RETURN R-3 7 1 -> INVALID
        SLUICE.ORDER A-5 CHANGE ada 1 ITEM 7 1 -> INVALID"#,
    );
}

#[test]
fn a_sale_gets_a_limit() {
    let (server, mut client) = start_with_stock(2);
    run_script(&mut client, "SLUICE.SALE drop LIMIT 1 -> unknown_sale");
    let (http, json) = (server.http_address().to_string(), ("Content-Type", "application/json"));
    assert_eq!(http_request::send(&http, None, "PUT /v1/sales/drop", [json]).status, 200);
    let script = "SLUICE.SALE drop LIMIT 1 -> done\nSLUICE.SALE drop SHOW -> done per_user_limit=1";
    run_script(&mut client, script);
}

#[test]
fn the_largest_basket_fits_into_a_command() {
    let ((_server, mut client), name) = (start_with_stock(1), "n".repeat(128));
    run_script(&mut client, &format!("SLUICE.PRODUCT {name} PUT UNLIMITED -> done"));
    for (items, status) in [(101, "INVALID"), (100, "confirmed")] {
        let items = format!(" ITEM {name} 1000").repeat(items);
        let line = format!("SLUICE.ORDER {name} RESERVE {name}{items} NOTE {name}{name} CONFIRM 1");
        assert_eq!(answered(&mut client, &line).status(), status);
    }
}

#[test]
fn a_pipeline_takes_the_units_that_its_earlier_commands_have_freed() {
    let (_server, mut client) = start_with_stock(2);
    let lines = [
        ("SLUICE.ORDER A RESERVE ada ITEM 7 2", "reserved"),
        ("SLUICE.ORDER A CHANGE ada 2 ITEM 7 1", "reserved"),
        ("SLUICE.RESERVE 7 B bob 1", "reserved"),
        ("SLUICE.CANCEL 7 B", "cancelled"),
        ("SLUICE.ORDER C RESERVE eve ITEM 7 1 CONFIRM 1", "confirmed"),
        ("SLUICE.ORDER C RETURN R", "done"),
        ("SLUICE.ORDER A CHANGE ada 3 ITEM 7 2", "reserved"),
    ];
    client.send(&lines.map(|(line, _)| resp_command(line)).concat()).unwrap();
    for (line, status) in lines {
        assert_eq!(client.receive().unwrap().status(), status, "{line}");
    }
}

#[test]
fn answers_say_what_has_come_back_and_which_draw_refuses() {
    let (_server, mut client) = start_with_stock(2);
    run_script(
        &mut client,
        r#"SLUICE.PRODUCT ADULT PUT 9 -> done
        SLUICE.PRODUCT ADULT SETDRAWS ITEM 7 1 -> done
        SLUICE.RESERVE ADULT A-0 ada 3 -> insufficient drawn_product=7
        SLUICE.ORDER B-0 RESERVE ada ITEM ADULT 3 -> insufficient drawn_product=7
        SLUICE.RESERVE 7 A-1 ada 2 -> reserved
        SLUICE.CONFIRM 7 A-1 -> confirmed
        SLUICE.ORDER A-1 RETURN R-1 ITEM 7 1 -> done
        SLUICE.CONFIRM 7 A-1 -> confirmed repeated=1 returned=1 returnable=1
        SLUICE.RESERVE 7 A-1 ada 2 -> confirmed returned=1
        SLUICE.RESOLVE 7 A-1 -> confirmed returned=1
        SLUICE.ORDER NEVER RETURN R-2 -> unknown_reservation
        SLUICE.SHOW 7 R-2 -> refused refusal=unknown_reservation
        SLUICE.PRODUCT 7 SETRETURNS PERIOD_MS 45d ALLOW_UNVERIFIED 0 -> done
        SLUICE.PRODUCT 7 RETURNS -> done period_ms=3888000000 allow_unverified=0 verifiable=1"#,
    );
}

#[test]
fn a_failure_with_the_status_of_a_success_says_that_it_is_none() {
    let (_server, mut client) = start_with_stock(9);
    let script = "SLUICE.PRODUCT B PUT 9 -> done
        SLUICE.ORDER paid RESERVE ann ITEM 7 1 CONFIRM 1 -> confirmed
        SLUICE.ORDER held RESERVE ann ITEM 7 1 -> reserved
        SLUICE.ORDER gone RESERVE ann ITEM 7 1 -> reserved
        SLUICE.CANCEL 7 gone -> cancelled
        SLUICE.CANCEL 7 never -> tombstone";
    run_script(&mut client, script);
    let until_ms =
        answered(&mut client, "SLUICE.SHOW 7 held").field("deadline_ms").text().to_owned();
    for (line, status, is_ok) in [
        ("ORDER paid CHANGE ann 2 ITEM B 1 CONFIRM 1", "confirmed", false),
        ("ORDER paid CHANGE ann 2 ITEM B 1", "confirmed", false),
        ("ORDER paid RESERVE ann ITEM 7 1 CONFIRM 1", "confirmed", true),
        ("ORDER held RESERVE ann ITEM 7 1 CONFIRM 1", "reserved", false),
        ("ORDER gone CHANGE ann 2 ITEM B 1", "cancelled", false),
        (&format!("EXTEND 7 paid {until_ms}"), "confirmed", false),
        (&format!("EXTEND 7 held {until_ms}"), "reserved", true),
        ("CANCEL 7 paid", "confirmed", false),
        ("CANCEL 7 gone", "cancelled", true),
        ("CONFIRM 7 gone", "cancelled", false),
        ("CONFIRM 7 never", "tombstone", false),
        ("RESERVE 7 gone ann 1", "cancelled", false),
        ("PRODUCT 7 RESTOCK never 1", "tombstone", false),
    ] {
        let reply = answered(&mut client, &format!("SLUICE.{line}"));
        let has_flag = reply.elements().iter().any(|word| word.status() == "ok");
        assert_eq!((reply.status(), has_flag), (status, !is_ok), "{line}: {reply:?}");
        assert!(
            is_ok || reply.field("ok").text() == "0" && !reply.field("detail").text().is_empty()
        );
        let json = answered(&mut client, &format!("SLUICE.{line} JSON"));
        assert_eq!(json.text().contains(r#""ok":false"#), !is_ok, "{line}: {json:?}");
    }
}
