//! Slots follow the clocks of the shop. In 2097, those of Berlin change on Sunday, 31 March, and on
//! Sunday, 27 October, at 01:00 UTC.

use sluice_drop::{NewStart, ShopZone, move_start, read_drop_text};

use super::{apply, assert_says, buy, terms, with_drop};
use crate::shop::TestShop;

const DAY_MS: u64 = 86_400_000;

fn file(slots: &str) -> String {
    format!(
        "drop = 'drop'\ntime_zone = 'Europe/Berlin'\nopens = '2097-01-01 00:00'\nslots = [{slots}]\n"
    )
}

/// The next three rounds in UTC, each with the day of its start.
fn rounds(shop: &TestShop, day: &str) -> String {
    let utc = ShopZone::default();
    let calendar = terms(shop).calendar;
    let rounds = calendar.rounds_from(utc.read(&format!("2097-{day} 00:00")).unwrap()).take(3);
    let times = rounds.map(|it| [it.opens_ms, it.closes_ms].map(|ms| utc.format_seconds(ms)));
    times.map(|[from, to]| format!("{}-{}", &from[8..], &to[11..])).collect::<Vec<_>>().join(", ")
}

#[test]
fn slots_keep_their_hours_when_the_clocks_change() {
    let shop = TestShop::start();
    for (slots, [spring, autumn]) in [
        (
            "'10:00-12:00'",
            [
                ("03-30", "30 09:00-11:00, 31 08:00-10:00, 01 08:00-10:00"),
                ("10-26", "26 08:00-10:00, 27 09:00-11:00, 28 09:00-11:00"),
            ],
        ),
        (
            "'22:00-04:00'",
            [
                ("03-30", "29 21:00-03:00, 30 21:00-02:00, 31 20:00-02:00"),
                ("10-26", "25 20:00-02:00, 26 20:00-03:00, 27 21:00-03:00"),
            ],
        ),
        (
            "'02:30-03:00'",
            [
                ("03-30", "30 01:30-02:00, 31 01:00-01:30, 01 00:30-01:00"),
                ("10-26", "26 00:30-01:00, 27 00:30-02:00, 28 01:30-02:00"),
            ],
        ),
        (
            "'01:00', '02:00', '03:00-04:00'",
            [
                ("03-31", "31 00:00-01:00, 31 01:00-02:00, 31 23:00-00:00"),
                ("10-27", "27 00:00-02:00, 27 02:00-03:00, 28 00:00-01:00"),
            ],
        ),
        (
            "'Sat-Sun 20:00-21:00'",
            [
                ("03-26", "30 19:00-20:00, 31 18:00-19:00, 06 18:00-19:00"),
                ("10-22", "26 18:00-19:00, 27 19:00-20:00, 02 19:00-20:00"),
            ],
        ),
        (
            "'Fri 20:00-Sun 18:00'",
            [
                ("03-26", "29 19:00-16:00, 05 18:00-16:00, 12 18:00-16:00"),
                ("10-22", "25 18:00-17:00, 01 19:00-17:00, 08 19:00-17:00"),
            ],
        ),
    ] {
        apply(&shop, &file(slots), "", "applied");
        for (day, expected) in [spring, autumn] {
            assert_eq!(rounds(&shop, day), expected, "{slots}");
        }
        apply(&shop, &file(slots), "--dry-run", "unchanged");
        apply(&shop, &shop.run("sluice drop export drop"), "--dry-run", "unchanged");
    }
}

#[test]
fn a_slot_without_an_end_leaves_time_for_the_next_presale_and_draw() {
    let shop = TestShop::start();
    apply(&shop, &file("'every 7m for 90s'"), "", "applied");
    assert_eq!(rounds(&shop, "01-01"), "01 00:03-00:04:30, 01 00:10-00:11:30, 01 00:17-00:18:30");
    apply(&shop, &shop.run("sluice drop export drop"), "--dry-run", "unchanged");
    let plain = file("'10:00', '14:00', '20:00'");
    apply(&shop, &plain, "", "applied");
    assert_eq!(rounds(&shop, "01-01"), "01 09:00-13:00, 01 13:00-19:00, 01 19:00-09:00");
    let fair = plain
        + "waiting_room.list_closes = '10m'\nproducts.A = { stock = 1, tiers.1.early = '1h' }";
    assert_says(&apply(&shop, &fair, "", "applied"), "changes", "now last 10:00-12:45");
    assert_eq!(rounds(&shop, "01-01"), "01 09:00-11:45, 01 13:00-17:45, 01 19:00-07:45");

    let postpone = |hours: u64| {
        let start = NewStart::Later(hours * 3_600_000);
        with_drop(&shop, "drop", async |it| move_start(it.client, it.name, start, None, "").await)
    };
    postpone(3).unwrap_err();
    postpone(1).unwrap();
    assert_says(&apply(&shop, &fair, "", "unchanged"), "differences", "2097-01-01 11:00");
    assert!(rounds(&shop, "01-01").starts_with("01 10:00-11:45, 01 13:00"));
    apply(&shop, &fair, "--overwrite", "applied");
    assert!(rounds(&shop, "01-01").starts_with("01 09:00-11:45"));
}

#[test]
fn instants_of_an_earlier_day_stay_until_they_run_out() {
    let shop = TestShop::start();
    let file = file("'02:30-08:00', '14:00-18:00'").replace("2097", "2001")
        + "key_limits.user = { limit = 1, renews = 'day' }";
    apply(&shop, &file, "", "applied");
    for (days, outcome) in
        [(1, "unchanged"), (200, "unchanged"), (1500, "unchanged"), (3600, "applied")]
    {
        with_drop(&shop, "drop", async |drop| {
            let (status, at) = drop.status().await.unwrap().unwrap();
            let terms = read_drop_text(&file).unwrap().terms(at.time_ms - days * DAY_MS).unwrap();
            drop.change(status.revision, &terms.into()).await.unwrap().unwrap();
        });
        let before = terms(&shop);
        apply(&shop, &file, "", outcome);
        assert_eq!(terms(&shop) == before, outcome == "unchanged", "{days}");
    }
}

#[test]
fn black_friday_fits_beside_a_daily_drop_that_skips_it() {
    let shop = TestShop::start();
    let daily = file("'10:00-12:00', '20:00-21:00'") + "products.A.stock = 9\n";
    let friday = "drop = 'friday'\ntime_zone = 'Europe/Berlin'\nopens = '2097-01-02 00:00'\n\
        closes = '2097-01-03 12:00'\nproducts.A.quota = 5";
    apply(&shop, &daily, "", "applied");
    assert_says(&apply(&shop, friday, "", "not_possible"), "obstacles", "`skip`");
    let skips = "skip = ['2097-01-03 10:00', '2097-01-02', '2097-01-01 10:00', '2097-01-04 11:00']";
    let refusal = apply(&shop, &format!("{daily}{skips}"), "", "not_possible");
    assert_says(&refusal, "obstacles", "skips 2097-01-04 11:00, but no slot");
    assert_eq!(refusal["obstacles"].to_string().matches("no slot").count(), 1);
    let skips = skips.replace(", '2097-01-04 11:00'", "");
    let plan = apply(&shop, &format!("{daily}{skips}"), "", "applied");
    assert_says(&plan, "changes", "skips: nothing → 2097-01-01 10:00, 2097-01-02, 2097-01-03");
    apply(&shop, friday, "", "applied");
    assert_eq!(rounds(&shop, "01-01"), "01 19:00-20:00, 03 19:00-20:00, 04 09:00-11:00");
    assert_says(&apply(&shop, &daily, "", "not_possible"), "obstacles", "also in friday");

    let start = |start| {
        with_drop(&shop, "drop", async |it| move_start(it.client, it.name, start, None, "").await)
    };
    assert!(start(NewStart::Later(DAY_MS)).unwrap_err().to_string().contains("also in friday"));
    start(NewStart::Later(DAY_MS / 24)).unwrap();
    assert_eq!(rounds(&shop, "01-01"), "01 20:00-21:00, 03 19:00-20:00, 04 09:00-11:00");
    start(NewStart::Now).unwrap();
    buy(&shop, "A", "ada", "sold");
    let plan = apply(&shop, &(daily + &skips.replace("01 10:00", "01")), "", "applied");
    assert_says(&plan, "warnings", "stops selling at once");
    buy(&shop, "A", "ada", "not_open");
}

#[test]
fn a_plan_leads_to_one_coupon_in_all_slots() {
    let shop = TestShop::start();
    let coupons = file("'10:00'").replace("2097", "2020") + "products.A.stock = 9\n";
    let monthly = format!("{coupons}key_limits.user = {{ limit = 1, renews = '30d' }}");
    assert_says(&apply(&shop, &monthly, "", "applied"), "warnings", "periods of 30d from 1970");
    buy(&shop, "A", "ada", "sold");
    let plan = apply(&shop, &format!("{coupons}limit_in_all_slots = 1"), "", "applied");
    assert_says(&plan, "notes", "also counts the orders so far");
    buy(&shop, "A", "ada", "limit_reached");
    let told = shop.expect("sluice explain A --user ada", 1, "cannot_buy");
    assert!(told["refusals"].to_string().contains("or for all slots"), "{told}");
    assert!(told.to_string().contains("1 of 1 allowed in all slots"), "{told}");
    assert_says(&apply(&shop, &coupons, "", "applied"), "warnings", "forgets what each buyer has");
}
