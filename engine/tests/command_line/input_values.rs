//! Values as people type them, and as Sluice prints them.

use std::fmt::Debug;
use std::time::Duration;

use proptest::prelude::*;
use proptest::test_runner::{Config, RngSeed, TestRunner};
use serde_json::Value;
use sluice_client::Utc;
use sluice_engine::command::time::HumanDuration;
use sluice_input::{
    InputError, check_time_ms, read_count, read_duration, read_id, read_millis, read_size,
    read_time_ms,
};
use sluice_server::config::SettingValue;

use crate::shop::TestShop;

/// 2027-01-15T19:00:00Z.
const EVENING_MS: u64 = 1_800_039_600_000;

type ValueReader<T> = fn(&str) -> Result<T, InputError>;

/// `|` separates the texts.
#[track_caller]
fn assert_read<T: PartialEq + Debug + Copy>(read: ValueReader<T>, texts: &str, value: T) {
    for text in texts.split('|') {
        assert_eq!(read(text), Ok(value), "{text}");
    }
}

/// Each row has texts, and a part of their cause. It is empty if the rule says all.
#[track_caller]
fn assert_refused<T: Debug>(read: ValueReader<T>, rows: &[(&str, &str)]) {
    for (texts, cause) in rows {
        for text in texts.split('|') {
            let why = read(text).expect_err(text).explain("");
            assert!(why.contains(cause) && why.is_empty() == cause.is_empty(), "{text}: {why}");
        }
    }
}

#[test]
fn a_count_may_have_groups_and_an_id_may_not() {
    assert_read(read_count, "10000|10,000|10 000|10\u{202f}000|10'000|10_000| 010000\r", 10_000);
    assert_read(read_count, "1,000,000|1.000.000|10,00,000", 1_000_000);
    let rows = [
        ("1.000|100.500", "unclear"),
        ("1,5|1.5|0,500|1,0000|1234,567", "fraction"),
        ("8.20245E+18|8,20245E+18|1e3", "exponent"),
        ("|-1|+1|1 0|1,000.000|1,,000|,100|0x10|10k|18446744073709551616", ""),
    ];
    assert_refused(read_count, &rows);
    assert_read(read_id, "18446744073709551615|\u{feff}18446744073709551615\u{200e} ", u64::MAX);
    assert_refused(read_id, &[("7,123|7 123|1.000", "one id"), ("8.20245E+18", "exponent")]);
}

#[test]
fn a_duration_may_have_several_units() {
    let minutes = |minutes: u64| Duration::from_secs(60 * minutes);
    assert_read(read_duration, "15m|15m 0s|15min|15 Minutes|900s|900,000ms|0.25h", minutes(15));
    assert_read(read_duration, "1h30m|1h 30m|1.5h|1H30min|1 hour 30 minutes", minutes(90));
    assert_read(read_duration, "0|0s|0ms", Duration::ZERO);
    let rows = [
        ("15|1h30", "unit is missing"),
        ("15M|1month|1y", "months"),
        ("1.500s|1,500s|1,500h", "unclear"),
        ("1,5h", "point"),
        ("0.5ms|10us", "whole milliseconds"),
        ("|s|-1s|1 5s|00:15:00|15 parsecs|1e3s|18446744073709551615d", ""),
    ];
    assert_refused(read_duration, &rows);
    assert_read(read_millis, "1500|1,500|1.5s|1s 500ms", 1500);
    assert_refused(read_millis, &[("1.500", "unclear")]);
}

#[test]
fn a_size_has_decimal_or_binary_units() {
    assert_read(read_size, "16GB|16 gb|16 000MB|16000000000B", 16_000_000_000);
    assert_read(read_size, "1.5GiB|1536 MiB|1536mib|1536Mi", 1536 << 20);
    let rows = [
        ("16", "unit is missing"),
        ("16G|16g", "1000 or of 1024"),
        ("100Mb", "bits"),
        ("1.500GB|1,500GB", "unclear"),
        ("|GB|1.5B|1e3B|1eB|1GB 1MB|16 parsecs|99999999999TB", ""),
    ];
    assert_refused(read_size, &rows);
}

#[test]
fn a_time_needs_a_zone_or_milliseconds() {
    let texts = "1800039600000|2027-01-15T19:00:00Z|2027-01-15t19:00z|2027-01-15 20:00:00+01|\
        2027-01-15 20:00 +0100|2027-01-15T14:30:00,000-04:30|2027/01/15 19:00 UTC|\
        2027-01-15 9:00:00.000000-10";
    assert_read(read_time_ms, texts, EVENING_MS);
    assert_read(read_time_ms, "1", 1);
    assert_read(read_time_ms, "18446744073709551615", u64::MAX);
    let rows = [
        ("1800039600|1800039600000000|1800039600000000000", "this time is 1800039600000"),
        ("2027-01-15 20:00|2027-01-15 20:00 CST", "time zone"),
        ("2027-01-15 8:00 PM|2027-01-15 8:00am UTC", "from 0 to 23"),
        ("2027-01-15 20:00 UTC+1", "ahead of UTC"),
        ("600000|20270115", "like a duration"),
        ("2027-01-15", "time of day"),
        ("01/02/2027 20:00Z|15.01.2027", "year-month-day"),
        ("2027-02-29T20:00Z|2027-01-15T20:00+1", "does not exist"),
        ("1970-01-21T20:00:39Z", "seconds"),
        ("1970-01-01T00:00:00Z", "no time"),
        ("|+10m|tomorrow", ""),
    ];
    assert_refused(read_time_ms, &rows);
}

fn seeded_runner(cases: u32) -> TestRunner {
    let rng_seed = RngSeed::Fixed(1);
    TestRunner::new(Config { cases, rng_seed, failure_persistence: None, ..Config::default() })
}

#[test]
fn printed_durations_sizes_and_times_are_read_back() {
    let units = prop::sample::select(vec![1_u64, 1000, 1024, 60_000, 1 << 30, 86_400_000]);
    let numbers =
        (any::<u64>(), 0..64_u32, units).prop_map(|(n, shift, unit)| (n >> shift) / unit * unit);
    let result = seeded_runner(2000).run(&numbers, |number| {
        let span = Duration::from_millis(number);
        let human = HumanDuration { ms: number };
        assert_eq!(read_duration(&format!("{human:#}")), Ok(span));
        let short = read_duration(&human.to_string()).unwrap().as_millis() as u64;
        assert_eq!(HumanDuration { ms: short }.to_string(), human.to_string());
        assert_eq!(read_duration(&SettingValue::Duration(span).to_string()), Ok(span));
        assert_eq!(read_size(&SettingValue::Size(number).to_string()), Ok(number));
        if number > 0 && check_time_ms(number).is_ok() {
            assert_eq!(read_time_ms(&Utc(number).to_string()), Ok(number));
        }
        Ok(())
    });
    result.unwrap();
}

#[test]
fn no_text_makes_a_reader_panic() {
    let pieces = "(2027-01-15|[0-9]{1,20}|[-+:., _TZeE€µ]|ms|s|ns|h|GB|Ki){0,8}";
    let result = seeded_runner(2000).run(&pieces, |text| {
        let _ = (read_id(&text), read_millis(&text), read_size(&text), read_time_ms(&text));
        Ok(())
    });
    result.unwrap();
}

#[test]
fn the_text_of_a_product_creates_the_same_product() {
    let shop = TestShop::start();
    let next = std::cell::Cell::new(1);
    let terms = (1..1_u64 << 40, 0..3000_u32, 1..86_400_000_u32, EVENING_MS..2 * EVENING_MS);
    let result = seeded_runner(4).run(&terms, |(stock, limit, hold_ms, opens_ms)| {
        let [first, copy] = [next.get(), next.replace(next.get() + 2) + 1];
        shop.run(&format!(
            "sluice product put {first} --stock {stock} --per-user-limit {limit} \
            --hold {hold_ms}ms --opens {opens_ms}"
        ));
        let text = shop.run(&format!("sluice product show {first}"));
        let flags = ["stock", "per user limit", "hold", "opens", "closes"].map(|name| {
            let value =
                text.lines().find_map(|line| line.trim().strip_prefix(&format!("{name}  ")));
            format!("--{} '{}'", name.replace(' ', "-"), value.expect(&text).trim())
        });
        shop.run(&format!("sluice product put {copy} {}", flags.join(" ")));
        let copy: Value =
            serde_json::from_str(&shop.run(&format!("sluice product show {copy} --json"))).unwrap();
        let got = ["stock", "per_user_limit", "hold_ms", "opens_ms", "closes_ms"]
            .map(|name| copy[name].as_u64());
        assert_eq!(got, [stock, limit.into(), hold_ms.into(), opens_ms, 0].map(Some), "{text}");
        Ok(())
    });
    result.unwrap();
}

#[test]
fn an_unclear_argument_is_refused_with_its_cause() {
    let shop = TestShop::start();
    for (arguments, cause) in [
        ("product put 1 --stock 1.000", "unclear"),
        ("product put 1 --stock 1 --opens 1800043200", "milliseconds"),
        ("extend A --until 1800043200", "milliseconds"),
        ("ban add 7,123", "one id"),
        ("ban add --file '$HOME/bans'", "variables"),
        ("account add . --role buy --file accounts.toml", "HTTP clients"),
    ] {
        let error = shop.expect(&format!("sluice {arguments}"), 2, "usage");
        assert!(error["message"].as_str().unwrap().contains(cause), "{error}");
    }
    shop.run("sluice product put 1 --stock 1 --closes 1970-01-01T00:00Z");
    shop.expect("sluice cart hold A 1 --user 7", 1, "closed");
}

#[test]
fn a_name_that_some_port_cannot_use_is_not_created() {
    let shop = TestShop::start();
    for name in ["..", "-x"] {
        shop.write("drop.toml", format!("drop = '{name}'"));
        let error = shop.expect("sluice apply drop.toml", 2, "usage");
        assert!(error["message"].as_str().unwrap().contains("cannot start with '-'"), "{error}");
    }
    let output = shop.shell("sluice group create -- .");
    let text = String::from_utf8([output.stdout, output.stderr].concat()).unwrap();
    assert!(!output.status.success() && text.contains("cannot start with '-'"), "{text}");
    shop.open_drop("...", "products.A.stock = 1");
    shop.run("sluice group create a-");
}

#[test]
fn the_words_for_no_limit_of_a_group_are_read_back() {
    let shop = TestShop::start();
    shop.run("sluice group create g --max-lag 5 --max-backlog 5 --deadline 60s");
    shop.run(
        "sluice group create g --update --max-lag none --max-backlog all --max-attempts unlimited",
    );
    let text = shop.run("sluice group show g");
    assert!([" none\n", " all\n", " unlimited\n"].iter().all(|it| text.contains(it)), "{text}");
}
