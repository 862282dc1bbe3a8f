//! A year of a shop, in virtual time. Each drop must give the answers and results of its *twin*:
//! a new node that has only this drop, with the same units and keys, and that nothing disturbs.
//!
//! Four in five buyers hold a cart and settle its payment, and the others send a reserve. Each
//! deadline is compared twice: in the answer, and as the node has it just before the payment.
//!
//! Only sequences, references and signatures may differ. The ledger's tables and its image must
//! level off.
//!
//! The history has no bundle and no beacon. Nobody waits in a room when the node is lost, and
//! nobody pays late across the restore, because a restore changes the answers to both. It also
//! loses the revisions of the newest carts. So these are not compared, and a late copy for such a
//! cart is one of its last request.
//!
//! - `steps`: what can happen; `history`: generates it from a seed
//! - `buyers`, `staff`, `server`: take the steps of their kind
//! - `player`: plays a history, and notes the answers
//! - `everyday`: the year of another shop, whose products also sell outside its drops

mod buyers;
mod everyday;
mod history;
mod player;
mod server;
mod staff;
mod steps;

use std::ops::Range;

use self::history::{disturb, generate};
use self::player::{YearDiary, play_shop, play_twin};
use self::server::LedgerSizes;
use self::steps::{NodeAction, StaffAction, StepSide, YearAction, YearStep};

/// The clocks change between these two weeks.
const SPRING: Range<u64> = 11..13;

/// Each of these must occur in a year.
const HAPPENINGS: &[&str] = &[
    "addition: LimitReached",
    "addition: Reserved",
    "apply killed after its change",
    "apply killed before its change",
    "call-off",
    "claim: Queueing",
    "copy: Changed",
    "copy: Paid",
    "copy: Reserved",
    "count",
    "hold: Insufficient",
    "hold: LimitReached card",
    "hold: LimitReached unpaid",
    "hold: LimitReached user",
    "hold: LimitReached",
    "kill",
    "late payment: Refund sold_out",
    "late payment: Sold",
    "member's turn: Reserved",
    "notice: Reserved",
    "paused hold: NotOpen",
    "payment: Sold",
    "postponement",
    "presale: Insufficient",
    "presale: Reserved",
    "repeated payment: Sold",
    "restore",
    "return: Done",
    "save",
    "swap: Insufficient",
    "swap: Reserved",
    "trial payment: Sold",
    "turn: Reserved",
    "unchanged file after staff",
];

#[tokio::test]
async fn an_unchanged_file_or_a_short_pause_changes_no_later_answer() {
    check_idle_steps(seeds(2..3).start).await;
}

#[tokio::test]
async fn the_twins_notice_a_file_that_undoes_what_staff_did() {
    let mut steps = generate(1, SPRING);
    let first = steps.iter().position(|it| matches!(it.action, YearAction::Buyer(..))).unwrap();
    let YearStep { time_ms, part, .. } = steps[first];
    let step = |side, action| YearStep { time_ms, part, side, action: YearAction::Staff(action) };
    steps.insert(first, step(StepSide::Both, StaffAction::Save("key_limits.user.limit".into(), 1)));
    steps.insert(first + 1, step(StepSide::Shop, StaffAction::ApplyUnchanged { overwrites: true }));
    assert!(!differences_from_twins(&steps, &play_shop(&steps).await).await.is_empty());
}

mod thorough {
    #[tokio::test]
    #[ignore = "takes minutes"]
    async fn each_drop_of_a_year_is_like_its_twin_and_memory_levels_off() {
        for seed in super::seeds(1..8) {
            super::check_year(seed).await;
        }
    }

    #[tokio::test]
    #[ignore = "takes a minute"]
    async fn idle_steps_change_no_answer_in_more_histories() {
        for seed in super::seeds(3..27) {
            super::check_idle_steps(seed).await;
        }
    }
}

/// `SLUICE_TEST_SEED` selects another one.
fn seeds(usual: Range<u64>) -> Range<u64> {
    let chosen = std::env::var("SLUICE_TEST_SEED").map(|text| text.parse::<u64>().unwrap());
    chosen.map_or(usual, |seed| seed..seed + 1)
}

async fn check_year(seed: u64) {
    println!("SLUICE_TEST_SEED={seed}");
    let mut steps = generate(seed, 0..52);
    disturb(&mut steps, seed, 104, |nth| match nth % 5 {
        0 => vec![YearAction::Node(NodeAction::Kill)],
        1 => [NodeAction::Snapshot, NodeAction::Kill].map(YearAction::Node).into(),
        _ => idle_actions(nth),
    });
    let shop = play_shop(&steps).await;
    let differences = differences_from_twins(&steps, &shop).await;
    assert!(differences.is_empty(), "{}", differences.join("\n"));
    for happening in HAPPENINGS {
        assert!(shop.happenings.contains_key(*happening), "no {happening}: {:#?}", shop.happenings);
    }
    assert_level(&shop.sizes);
}

async fn check_idle_steps(seed: u64) {
    println!("SLUICE_TEST_SEED={seed}");
    let mut steps = generate(seed, SPRING);
    let calm = play_shop(&steps).await;
    disturb(&mut steps, seed, 60, idle_actions);
    if let Some(difference) = play_shop(&steps).await.first_difference(&calm) {
        panic!("{difference}");
    }
}

/// Steps that must change no answer.
fn idle_actions(nth: usize) -> Vec<YearAction> {
    match nth % 2 {
        0 => vec![YearAction::Staff(StaffAction::ApplyUnchanged { overwrites: false })],
        _ => [StaffAction::Pause, StaffAction::Resume].map(YearAction::Staff).into(),
    }
}

async fn differences_from_twins(steps: &[YearStep], shop: &YearDiary) -> Vec<String> {
    let mut differences = Vec::new();
    for part in shop.answers.keys() {
        let twin = play_twin(steps, *part, shop.stocks[part].clone()).await;
        differences.extend(shop.first_difference(&twin));
    }
    differences
}

/// The ledger keeps rounds and orders for 13 weeks. If it kept them for good, they would double in
/// the second half of the year.
fn assert_level(sizes: &[LedgerSizes]) {
    for (nth, (measure, _)) in sizes[0].iter().enumerate() {
        let values: Vec<u64> = sizes.iter().map(|week| week[nth].1).collect();
        let [first, second] = [&values[..26], &values[26..]].map(|it| *it.iter().max().unwrap());
        assert!(second <= first + first / 5, "{measure} in each week: {values:?}");
    }
}
