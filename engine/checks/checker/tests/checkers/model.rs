//! Applies random logs to the model and to the real ledger. Both must have the same answers, events
//! and state after each entry. Some commands are those that only stored logs have.

use proptest::prelude::*;
use sluice_core::ledger::command::{
    CancelCommand, CommandBatch, PutProductCommand, ReserveCommand, StockChangeCommand,
    TicketVerdict,
};
use sluice_core::ledger::settings::LedgerSettings;
use sluice_model::model::Timeline;

use crate::scripted::{START_MS, ScriptedLog};

fn id() -> impl Strategy<Value = u128> {
    prop_oneof![1 => Just(0), 40 => 1_u128..16, 10 => 1_u128..400]
}

fn product() -> impl Strategy<Value = u64> {
    prop_oneof![1 => Just(0), 40 => 1_u64..4]
}

fn quantity() -> impl Strategy<Value = u32> {
    prop_oneof![1 => Just(0), 1 => Just(u32::MAX), 60 => 1_u32..5]
}

fn reserve() -> impl Strategy<Value = ReserveCommand> {
    (id(), product(), 0_u64..3, quantity()).prop_map(|(id, product, user, quantity)| {
        ReserveCommand { id, product, user, quantity, ticket: TicketVerdict::Absent, hold_ms: None }
    })
}

fn change() -> impl Strategy<Value = StockChangeCommand> {
    let quantity = prop_oneof![1 => Just(0), 1 => Just(1_000_000_000), 40 => 1_u32..6];
    (id(), product(), quantity).prop_map(|(id, product, quantity)| StockChangeCommand {
        id,
        product,
        quantity,
    })
}

fn put() -> impl Strategy<Value = PutProductCommand> {
    let stock = prop_oneof![
        2 => Just(None),
        10 => (0_u64..9).prop_map(Some),
        1 => Just(Some(1 << 40)),
        1 => Just(Some(1 << 41)),
    ];
    let hold_ms = prop_oneof![1 => Just(0), 1 => Just(u32::MAX), 20 => 1_u32..60];
    let window = prop_oneof![5 => Just((0, 0)), 2 => (0_u64..400, 0_u64..800)];
    let unlimited = prop::bool::weighted(0.1);
    let keep = prop_oneof![3 => Just(0), 1 => (0_u8..16).prop_map(|bits| bits << 2)];
    (product(), stock, window, 0_u32..6, hold_ms, unlimited, keep).prop_map(
        |(product, stock, (opens, closes), per_user_limit, hold_ms, unlimited, keep)| {
            let at = |ms: u64| if ms == 0 { 0 } else { START_MS + ms };
            let (opens_ms, closes_ms) = (at(opens), at(closes));
            PutProductCommand {
                product,
                stock,
                opens_ms,
                closes_ms,
                per_user_limit,
                hold_ms,
                flags: u8::from(unlimited) | keep,
            }
        },
    )
}

fn batch() -> impl Strategy<Value = CommandBatch> {
    prop_oneof![
        8 => prop::collection::vec(reserve(), 1..6).prop_map(CommandBatch::Reserve),
        4 => prop::collection::vec(id(), 1..4).prop_map(CommandBatch::Confirm),
        3 => prop::collection::vec((id(), 0_u32..3).prop_map(|(id, reason)| CancelCommand { id, reason }), 1..4)
            .prop_map(CommandBatch::Cancel),
        2 => prop::collection::vec(id(), 1..3).prop_map(CommandBatch::Resolve),
        3 => prop::collection::vec(put(), 1..3).prop_map(CommandBatch::PutProduct),
        2 => prop::collection::vec(change(), 1..3).prop_map(CommandBatch::Restock),
        2 => prop::collection::vec(change(), 1..3).prop_map(CommandBatch::WriteOff),
        1 => prop::collection::vec(prop_oneof![9 => Just(9_u64), 1 => product()], 1..2).prop_map(CommandBatch::Seal),
    ]
}

/// An entry: the change of the clock in milliseconds, which may be negative; whether the entry is
/// committed in the term in which it was proposed; and the commands.
type Entry = (i64, bool, Vec<CommandBatch>);

fn entry() -> impl Strategy<Value = Entry> {
    let clock_change_ms = prop_oneof![20 => 0_i64..30, 2 => -50_i64..0, 1 => 60_000_i64..200_000];
    (clock_change_ms, prop::bool::weighted(0.95), prop::collection::vec(batch(), 0..5))
}

fn settings() -> impl Strategy<Value = LedgerSettings> {
    let records_max = prop_oneof![3 => Just(1000_u32), 1 => 1_u32..12];
    let retention_ms = prop_oneof![2 => Just(86_400_000_u64), 2 => 0_u64..200];
    (records_max, retention_ms)
        .prop_map(|(records_max, retention_ms)| LedgerSettings { records_max, retention_ms })
}

fn compare_model_and_ledger(settings: LedgerSettings, entries: Vec<Entry>) {
    let mut log = ScriptedLog::with(settings);
    let mut timeline = Timeline::new(settings);
    for (clock_change_ms, is_in_proposed_term, batches) in entries {
        log.now_ms = log.now_ms.saturating_add_signed(clock_change_ms);
        let mut entry = log.entry(batches.clone());
        entry.term += u64::from(!is_in_proposed_term);
        let answers = log.apply(&entry);
        timeline.replay(&entry).unwrap();
        let step = timeline.applied_entry(entry.index).unwrap();
        let model_answers: Vec<_> = step.answers.iter().map(|(.., answer)| *answer).collect();
        assert_eq!(step.is_void, !is_in_proposed_term);
        assert_eq!(
            answers, model_answers,
            "the answers of the ledger (left) and of the model (right) to {batches:?} differ"
        );
        timeline.compare_ledger(&log.ledger).unwrap();
    }
}

proptest! {
    #![proptest_config(ProptestConfig { cases: ProptestConfig::default().cases * 8, failure_persistence: None, ..ProptestConfig::default() })]

    #[test]
    fn the_model_and_the_ledger_agree(
        settings in settings(),
        entries in prop::collection::vec(entry(), 1..60),
    ) {
        compare_model_and_ledger(settings, entries);
    }
}

/// Runs the test `the_model_and_the_ledger_agree` with a mutant. This needs its own process,
/// because mutants cannot be switched off. Returns whether the test failed.
fn is_noticed(mutant: &str) -> bool {
    let this = std::env::current_exe().unwrap();
    let child = std::process::Command::new(this)
        .args(["model::the_model_and_the_ledger_agree", "--exact"])
        .env("SLUICE_MUTANTS", mutant)
        .output()
        .unwrap();
    let output = String::from_utf8_lossy(&child.stdout);
    assert!(
        output.contains("1 passed") || output.contains("Test failed: "),
        "the test did not run: {output}"
    );
    assert!(!output.contains("there is no mutant"), "{mutant}");
    !child.status.success()
}

#[test]
fn the_comparison_finds_known_bugs_of_the_ledger() {
    let mutants = [
        "refuse_before_sweep",
        "limit_not_released",
        "expired_hold_confirmed",
        "restock_forgotten",
        "time_goes_back",
    ];
    assert!(!is_noticed(""), "the test must pass without a mutant");
    let missed: Vec<_> = mutants.into_iter().filter(|mutant| !is_noticed(mutant)).collect();
    assert!(missed.is_empty(), "mutants that were not detected: {missed:?}");
}
