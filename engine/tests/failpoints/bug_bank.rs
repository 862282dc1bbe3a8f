//! The bug bank: this test enables known bugs, one at a time, and verifies that the matching check
//! fails.
//!
//! A check that has never failed may be unable to find anything. `sluice_core::fault` defines the
//! bugs (the mutants), and this file assigns a check to each. The test fails if a bug has no check,
//! or if a check fails without its bug. Cargo builds the listed tests with the feature
//! `failpoints`. Each test then runs alone, with SLUICE_MUTANTS set.

use std::collections::{BTreeMap, BTreeSet};
use std::path::{Path, PathBuf};
use std::process::{Command, Output};
use std::sync::Mutex;
use std::sync::atomic::{AtomicUsize, Ordering};

use serde_json::Value;
use sluice_core::fault::MUTANTS;

/// Number of checks that run in parallel. They mostly wait for disks and clients.
const AT_A_TIME: usize = 4;

/// The check that finds a bug.
enum BugCheck {
    /// A test: the name of its test binary (`cargo test --test NAME`), and the name of the test.
    Test(&'static str, &'static str),
    /// A test that runs checkers: the test binary, the name of the test, and the checker that
    /// must report a violation.
    Checker(&'static str, &'static str, &'static str),
    /// The simulator. This test does not run it: `sluice-sim bugs` does, and fails if it does not
    /// find the bug.
    Simulator,
}

use BugCheck::{Checker, Simulator, Test};

/// The test that runs the checkers on the recorded requests and answers of a sale.
const SALE: &str = "checkers::each_manipulation_of_a_history_is_found_by_its_checker";

/// The test in which a server starts on an existing data directory, and then loses power.
const EXISTING_DIR: &str =
    "thorough::power_loss::an_existing_data_directory_is_as_durable_as_a_new_one";

/// The test that compares texts, counts and lookups with the model.
const TEXTS: &str = "text_model::chosen_runs_agree_with_the_model_and_reach_each_rare_situation";

/// The same for baskets, changes, draws and returns.
const SHOPS: &str = "checkout_model::random_shops_agree_with_the_model_and_reach_each_rare_case";

/// The test in which only the checker of payments judges a ledger.
const PAYMENTS: &str = "payments::random_payments_keep_the_invariant";

/// The same for the promises of deals.
const DEALS: &str = "drops::deals::no_order_takes_what_a_round_keeps_or_exceeds_a_shared_quota";

/// The same for those of lists.
const LISTS: &str = "drops::lists::no_unit_is_free_for_a_waiting_cart_and_each_wait_ends_once";

/// The test that compares waiting carts with the model.
const WAITING: &str = "drops::lists::waiting_carts_follow_the_model_through_images_and_restores";

/// The test that replays the logs of earlier releases.
const RECORDED: &str =
    "recorded_logs::logs_of_the_released_formats_keep_their_effects_digests_and_images";

/// Each mutant, and the check that finds it. The order is that of `fault.rs`.
const BANK: &[(&str, BugCheck)] = &[
    (
        "refuse_before_sweep",
        Test(
            "ledger",
            "reservation_scripts::reserve::sweeps_due_holds_before_it_refuses_for_stock",
        ),
    ),
    (
        "limit_not_released",
        Test("ledger", "known_bugs::the_limit_does_not_outlive_a_cancelled_or_expired_order"),
    ),
    ("limit_not_released", Checker("cluster", SALE, "linearizability")),
    ("expired_hold_confirmed", Test("ledger", "late_confirms::an_expiry_is_final_after_a_cancel")),
    (
        "restock_forgotten",
        Test("ledger", "known_bugs::stock_that_was_added_is_not_added_again_by_a_retry"),
    ),
    ("count_ignores_sales", Test("ledger", TEXTS)),
    ("basket_slips_limit", Test("ledger", SHOPS)),
    (
        "refusal_not_pinned",
        Test("ledger", "retention_scripts::a_cancelled_or_resolved_refusal_is_not_evicted"),
    ),
    ("queueing_before_stock", Test("ledger", RECORDED)),
    ("terms_reset", Test("ledger", "product_scripts::put::keeps_the_terms_that_it_does_not_name")),
    ("terms_reset", Test("ledger", "group_scripts::put::keeps_the_settings_that_it_does_not_name")),
    ("half_basket", Test("ledger", SHOPS)),
    (
        "folded_order_sells_again",
        Test(
            "ledger",
            "folded_orders::a_changed_basket_answers_alike_before_and_after_its_folding",
        ),
    ),
    ("late_copy_undoes_cart", Test("ledger", "carts::a_late_copy_undoes_no_newer_cart")),
    ("refused_cart_changed", Test("ledger", "carts::a_refused_login_changes_nothing")),
    ("payment_buys_other_goods", Checker("checkers", PAYMENTS, "payments")),
    ("second_payment_kept", Checker("checkers", PAYMENTS, "payments")),
    ("refund_forgotten", Checker("checkers", PAYMENTS, "payments")),
    ("large_cart_blocks_list", Test("comparison", LISTS)),
    ("cart_offered_twice", Test("comparison", LISTS)),
    ("newcomer_passes_list", Test("comparison", WAITING)),
    ("list_passes_visitors", Test("comparison", WAITING)),
    ("event_loses_texts", Test("ledger", TEXTS)),
    ("lookup_skips_row", Test("ledger", TEXTS)),
    ("time_goes_back", Test("ledger", "product_scripts::time::never_goes_back")),
    ("round_keeps_buyers", Simulator),
    ("forgotten_drop_used", Test("ledger", RECORDED)),
    ("quota_ignores_holds", Simulator),
    (
        "shared_quota_per_item",
        Test(
            "ledger",
            "drop_orders::deals::a_shared_quota_counts_all_products_and_needs_none_in_particular",
        ),
    ),
    ("kept_units_sold", Test("comparison", DEALS)),
    (
        "deal_without_asking",
        Test("comparison", "drops::deals::deals_follow_the_model_through_images_and_restores"),
    ),
    ("gate_ignores_quota", Simulator),
    ("state_diverges", Simulator),
    ("gate_refuses", Test("nodes", "requests::units_in_flight_are_no_reason_to_refuse")),
    ("gate_refuses", Checker("cluster", SALE, "linearizability")),
    ("token_not_returned", Test("nodes", "requests::units_in_flight_are_no_reason_to_refuse")),
    (
        "returns_never_pause",
        Test("nodes", "returning_units::a_crowd_is_answered_while_holds_expire_all_the_time"),
    ),
    (
        "retry_answered_without_log",
        Test("nodes", "requests::a_retry_is_decided_in_the_log_after_its_first_attempt"),
    ),
    ("retry_answered_without_log", Checker("cluster", SALE, "linearizability")),
    (
        "refusal_without_read_index",
        Checker(
            "cluster",
            "stale_answers::a_paused_leader_that_was_replaced_gives_no_stale_refusal",
            "linearizability",
        ),
    ),
    ("refusal_without_read_index", Simulator),
    ("signature_unchecked", Simulator),
    ("sale_rate_ignored", Simulator),
    (
        "line_keeps_old_start",
        Test(
            "ledger",
            "line_draw::the_entry_that_moves_the_start_of_the_sale_moves_that_of_the_line",
        ),
    ),
    (
        "line_rate_ignores_set_aside",
        Test(
            "ledger",
            "honest_buyers::the_rate_of_a_line_goes_first_to_users_with_set_aside_units",
        ),
    ),
    (
        "new_tier_starts_at_end",
        Test("ledger", "honest_buyers::the_first_user_of_a_tier_sees_the_others_ahead"),
    ),
    (
        "late_confirm_takes_promised_units",
        Test("ledger", "honest_buyers::a_late_confirm_takes_no_promised_unit"),
    ),
    (
        "line_ignores_full_disk",
        Test("ledger", "honest_buyers::no_wave_or_ticket_runs_out_while_the_disk_is_full"),
    ),
    (
        "close_forgets_opening",
        Test(
            "ledger",
            "honest_buyers::a_sale_that_opens_again_during_early_access_admits_only_the_tier",
        ),
    ),
    (
        "ticket_takes_promised_units",
        Test("ledger", "line_wishes::no_request_takes_the_size_of_another_ticket"),
    ),
    (
        "turn_takes_promised_units",
        Test("comparison", "drops::turns::turns_follow_the_model_through_images_and_restores"),
    ),
    ("place_unchecked", Simulator),
    (
        "answer_at_append",
        Test("nodes", "requests::nothing_is_answered_before_its_own_sync_has_returned"),
    ),
    (
        "own_clock_trusted",
        Test(
            "nodes",
            "clocks::a_leader_with_a_wrong_clock_ignores_it_and_transfers_the_leadership",
        ),
    ),
    (
        "index_without_term",
        Test("nodes", "replication::entries_truncated_by_a_later_term_are_answered_at_once"),
    ),
    (
        "ledger_check_taken_for_read",
        Test("nodes", "follower_reads::a_ledger_check_at_a_deposed_leader_is_answered_not_leader"),
    ),
    (
        "message_unchecked",
        Test(
            "nodes",
            "hostile_peers::a_message_that_no_replica_sends_is_rejected_for_each_of_its_fields",
        ),
    ),
    (
        "new_members_not_greeted",
        Test(
            "nodes",
            "membership::a_process_sends_its_hello_to_members_that_are_not_in_its_snapshot",
        ),
    ),
    (
        "chunk_failure_ignored",
        Test("nodes", "snapshot_transfer::a_transfer_starts_again_after_a_failed_write"),
    ),
    (
        "compact_to_newest",
        Test(
            "command_line",
            "serve::a_damaged_newest_snapshot_is_replaced_by_the_older_one_and_the_log",
        ),
    ),
    ("acknowledge_before_sync", Simulator),
    ("proposed_reported_as_not_done", Simulator),
    ("quarantine_skipped", Simulator),
    ("wiped_disk_accepted", Simulator),
    (
        "index_before_product_states",
        Test("nodes", "publish_order::product_states_are_published_before_the_applied_index"),
    ),
    ("cursor_before_effect", Simulator),
    ("pool_strands_lost_delivery", Test("nodes", "stream::pools::no_event_is_skipped")),
    ("retention_mark_lowered", Simulator),
    (
        "fetch_ignores_retention",
        Test("storage", "event_files::events_that_were_dropped_during_their_fetch_are_ignored"),
    ),
    ("first_event_skipped", Simulator),
    (
        "report_before_write",
        Test("failpoints", "crashes::no_cart_is_held_while_the_log_cannot_be_synced"),
    ),
    (
        "report_before_write",
        Test("failpoints", "crashes::a_crash_while_the_log_is_written_makes_no_answer_wrong"),
    ),
    (
        "report_before_write",
        Checker(
            "cluster",
            "stale_answers::nothing_is_answered_before_a_disk_has_stored_it",
            "finality",
        ),
    ),
    ("path_synced_only_at_creation", Simulator),
    ("first_segment_needs_entries", Simulator),
    ("directory_not_synced", Test("faults", EXISTING_DIR)),
    (
        "sync_mark_not_checked",
        Test("storage", "damaged_log::an_older_log_with_a_newer_sync_mark_is_refused"),
    ),
    (
        "identity_first",
        Test("failpoints", "crashes::a_crash_during_creation_leaves_a_usable_data_directory"),
    ),
];

/// The path of a test binary, and the directory of its package.
struct Target {
    binary: PathBuf,
    package: PathBuf,
}

/// Builds the targets with cargo, in the same profile as this test.
fn build(targets: &BTreeSet<&str>) -> BTreeMap<String, Target> {
    let mut cargo = Command::new(env!("CARGO"));
    cargo.args(["test", "--workspace", "--features", "sluice-engine/failpoints", "--no-run"]);
    cargo.args(["--message-format", "json"]).current_dir(env!("CARGO_MANIFEST_DIR"));
    // The build script of ring watches these variables of the test, and would rebuild everything.
    let describes_test =
        |name: &str| name.starts_with("CARGO_PKG_") || name.starts_with("CARGO_MANIFEST_");
    for (name, _) in std::env::vars().filter(|(name, _)| describes_test(name)) {
        cargo.env_remove(name);
    }
    for target in targets {
        cargo.args(["--test", target]);
    }
    let output = cargo.output().unwrap();
    assert!(output.status.success(), "{}", String::from_utf8_lossy(&output.stderr));
    let lines = String::from_utf8(output.stdout).unwrap();
    let built = lines.lines().filter_map(|line| {
        let message: Value = serde_json::from_str(line).unwrap();
        let binary = PathBuf::from(message["executable"].as_str()?);
        let package = Path::new(message["manifest_path"].as_str()?).parent()?.to_owned();
        Some((message["target"]["name"].as_str()?.to_owned(), Target { binary, package }))
    });
    built.collect()
}

/// Runs one test, with a mutant or without any. Without a mutant, a crash test crashes only once at
/// each fail point. This saves time, and the regular run of that test crashes more often.
fn run(target: &Target, test: &str, mutant: Option<&str>) -> Output {
    let mut command = Command::new(&target.binary);
    command.args(["--exact", test, "--include-ignored"]).current_dir(&target.package);
    match mutant {
        Some(mutant) => command.env("SLUICE_MUTANTS", mutant),
        None => command.env_remove("SLUICE_MUTANTS").env("SLUICE_FAIL_ROUNDS", "1"),
    };
    command.output().unwrap()
}

/// Returns the output of a test binary.
fn output_text(output: &Output) -> String {
    let (out, err) =
        (String::from_utf8_lossy(&output.stdout), String::from_utf8_lossy(&output.stderr));
    format!("{out}\n{err}")
}

/// A test of the bank: the mutant, the target, the test, and the checker that must report a
/// violation.
type Row = (&'static str, &'static str, &'static str, Option<&'static str>);

/// Runs a test with and without its mutant. Returns a description if one of the results is wrong.
fn check_row((mutant, _, test, checker): Row, target: &Target) -> Option<String> {
    let without = output_text(&run(target, test, None));
    if !without.contains("1 passed") {
        return Some(format!("{test} fails without {mutant}, or does not exist:\n{without}"));
    }
    let with = run(target, test, Some(mutant));
    let is_reported = checker
        .is_none_or(|checker| output_text(&with).contains(&format!("\nviolation: {checker}: ")));
    let found = is_reported && output_text(&with).contains(&format!("test {test} ... FAILED"));
    (!found)
        .then(|| format!("{test} does not find {mutant}: {}\n{}", with.status, output_text(&with)))
}

#[test]
fn every_known_bug_is_found_by_its_check() {
    let in_bank: BTreeSet<&str> = BANK.iter().map(|(mutant, _)| *mutant).collect();
    let known: BTreeSet<&str> = MUTANTS.iter().map(|mutant| mutant.name).collect();
    assert_eq!(in_bank, known, "each mutant has a check, and each check has a mutant");
    let tests = BANK.iter().filter_map(|(mutant, check)| match check {
        Test(target, test) => Some((*mutant, *target, *test, None)),
        Checker(target, test, checker) => Some((*mutant, *target, *test, Some(*checker))),
        Simulator => None,
    });
    let tests: Vec<Row> = tests.collect();
    let targets = build(&tests.iter().map(|(_, target, ..)| *target).collect());
    let (next, errors) = (AtomicUsize::new(0), Mutex::new(Vec::new()));
    std::thread::scope(|scope| {
        for _ in 0..AT_A_TIME {
            scope.spawn(|| {
                while let Some(row) = tests.get(next.fetch_add(1, Ordering::Relaxed)) {
                    let error = check_row(*row, &targets[row.1]);
                    errors.lock().unwrap().extend(error);
                }
            });
        }
    });
    let errors = errors.into_inner().unwrap();
    assert!(errors.is_empty(), "{}", errors.join("\n"));
}
