//! A shop whose products sell all year. It has a daily deal, a Black Friday beside it, and shoes
//! that share a quota. Each night, a job applies all its files, also those of past drops.
//!
//! 1. Ordinary buyers get the answers of a twin without drops. The twin sells the units of the
//!    deals as usual orders, and lacks those that the drops keep by the shop's own books.
//! 2. A round sells its quota if a plan has called it ready, and has named no risk.
//! 3. What has ended stays as it was, until the ledger forgets it.
//! 4. What a plan says first is what happens, and ordinary buyers lose nothing without it.
//!
//! - `drops`: the files and the books; `shop`: the days, with these checks

mod drops;
mod shop;

use std::ops::Range;

use self::drops::BLACK_FRIDAY;
use self::shop::{EverydayHabits, play};

/// It begins with the file of a drop of shoes.
const NOVEMBER: Range<u64> = BLACK_FRIDAY - 11..BLACK_FRIDAY + 3;

const HABITS: EverydayHabits = EverydayHabits {
    edit: str::to_owned,
    risks: &["quota_above_stock", "quota_not_kept", "stock_contested", "no_stock"],
    reopens: false,
};

/// Each of these must occur in a run.
const HAPPENINGS: &[&str] = &[
    "during a deal: Insufficient beside kept units",
    "during a deal: Reserved beside kept units",
    "file of a forgotten drop",
    "file of an ended drop",
    "outside: Insufficient beside kept units",
    "outside: Insufficient",
    "outside: LimitReached",
    "outside: Reserved beside kept units",
    "outside: Reserved",
    "plan: kept",
    "promise of black",
    "promise of daily",
    "promise of shoes",
    "short round",
];

/// It needs a new file on a day with few units, which not each year has.
const OFF_SALE: &str = "plan: off_sale";

#[tokio::test]
async fn deals_leave_ordinary_buyers_alone_keep_their_promises_and_stay_ended() {
    check_days(super::seeds(1..2).take(1), 231..364).await;
}

#[tokio::test]
async fn each_check_notices_a_mistake() {
    let with_capacity = |file: &str| {
        file.replace(
            "quota = 8",
            "capacities.ANY = { stock = 8, quota = 8 }\neach_product.quota = 8",
        )
        .replace("{}", "{ contains = { ANY = 1 } }")
    };
    let without_usual_orders = |file: &str| file.replace("usual_orders = true", "");
    let without_keeping = |file: &str| file.replace("keep_back = true", "");
    for (habits, expected) in [
        (EverydayHabits { edit: with_capacity, ..HABITS }, "differs from the twin outside"),
        (EverydayHabits { edit: without_usual_orders, ..HABITS }, "differs from the twin during"),
        (EverydayHabits { edit: without_keeping, risks: &[], ..HABITS }, "was promised"),
        (EverydayHabits { reopens: true, ..HABITS }, "has changed after its end"),
    ] {
        let fault = play(1, NOVEMBER, habits).await.expect_err(expected);
        assert!(fault.contains(expected), "{fault}");
    }
}

mod thorough {
    #[tokio::test]
    #[ignore = "takes minutes"]
    async fn whole_years_have_these_properties() {
        super::check_days(crate::year::seeds(1..8), 0..364).await;
    }
}

async fn check_days(seeds: impl Iterator<Item = u64>, days: Range<u64>) {
    let mut was_off_sale = false;
    for seed in seeds {
        println!("SLUICE_TEST_SEED={seed}");
        let happenings = play(seed, days.clone(), HABITS).await;
        let happenings = happenings.unwrap_or_else(|fault| panic!("{fault}"));
        println!("{happenings:#?}");
        for happening in HAPPENINGS {
            assert!(happenings.contains_key(*happening), "no {happening}");
        }
        was_off_sale |= happenings.contains_key(OFF_SALE);
    }
    assert!(was_off_sale, "no {OFF_SALE}");
}
