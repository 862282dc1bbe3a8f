//! A warehouse counts fewer units than the buyers hold.

use sluice_testkit::ports::Port;
use sluice_testkit::ports::call::*;

use super::shop::Shop;

on_each_port! {
    the_first_payments_win_and_the_last_one_learns_the_cause,
    returning_units_pay_the_shortfall_first,
}

fn the_first_payments_win_and_the_last_one_learns_the_cause(shop: &mut Shop) {
    shop.set_up(&put_product("SNK", 10));
    let [last, earlier @ ..] = ["a", "b", "c", "d"].map(|it| shop.hold(it, "ada", &[("SNK", 1)]));
    shop.set_up(&write_off("broken-1", "SNK", 1));
    shop.succeeds(&count("wms/1", "SNK", 3), "done free=0 held=4 shortfall=1 repeated=0");
    shop.succeeds(&count("wms/1", "SNK", 3), "done free=0 held=4 shortfall=1 repeated=1");
    let older = count("wms/0", "SNK", 9).with("taken_ms", 1_577_836_800_000_u64);
    shop.fails(&older, "bad_moment earliest_ms");
    for reference in earlier.iter().rev() {
        shop.succeeds(&settle(reference, "pi"), "sold");
    }
    shop.fails(&settle(&last, "pi"), "refund cause=cancelled");
    shop.succeeds(&show_order("a#1"), "cancelled cause=shortfall");
    shop.succeeds(&show_product("SNK"), "done stock=3 free=0 held=0 sold=3 shortfall=0");
    shop.succeeds(&count("wms/2", "SNK", 3).with("taken_ms", 0), "done free=3");
}

fn returning_units_pay_the_shortfall_first(shop: &mut Shop) {
    shop.set_up(&put_product("SNK", 10));
    shop.hold("A", "ada", &[("SNK", 4)]);
    shop.set_up(&count("count-1", "SNK", 3));
    shop.succeeds(&show_product("SNK"), "done stock=4 free=0 held=4 sold=0 shortfall=1");
    shop.succeeds(&cancel("A#1"), "cancelled");
    shop.succeeds(&show_product("SNK"), "done stock=3 free=3 held=0 sold=0 shortfall=0");
    shop.fails(&hold_cart("B", "ada", &[("SNK", 4)]), "insufficient free=3");
    shop.hold("B", "ada", &[("SNK", 3)]);
    shop.succeeds(&count("count-1", "SNK", 3), "done repeated=1");
}
