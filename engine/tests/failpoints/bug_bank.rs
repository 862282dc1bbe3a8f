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
    /// A test of a real cluster that runs the checkers: the test binary, the name of the test, and
    /// the checker that must report a violation.
    Checker(&'static str, &'static str, &'static str),
    /// The simulator. This test does not run it: `sluice-sim bugs` does, and fails if it does not
    /// find the bug.
    Simulator,
}

use BugCheck::{Checker, Simulator, Test};

/// The test that runs the checkers on the recorded requests and answers of a sale.
const SALE: &str = "checkers::each_manipulation_of_a_history_is_found_by_its_checker";

/// The test in which a server starts on an existing data directory, and then loses power.
const EXISTING_DIR: &str = "power_loss::an_existing_data_directory_is_as_durable_as_a_new_one";

/// The test that compares texts, counts and lookups with the model.
const TEXTS: &str = "text_model::chosen_runs_agree_with_the_model_and_reach_each_rare_situation";

/// The same for baskets, changes, draws and returns.
const SHOPS: &str = "checkout_model::random_shops_agree_with_the_model_and_reach_each_rare_case";

/// Each mutant, and the check that finds it.
const BANK: &[(&str, BugCheck)] = &[
    (
        "answer_at_append",
        Test("nodes", "requests::nothing_is_answered_before_its_own_sync_has_returned"),
    ),
    (
        "report_before_write",
        Test("failpoints", "crashes::no_reservation_is_granted_while_the_log_cannot_be_synced"),
    ),
    (
        "report_before_write",
        Test("failpoints", "crashes::a_crash_while_the_log_is_written_makes_no_answer_wrong"),
    ),
    (
        "returns_never_pause",
        Test("nodes", "returning_units::a_crowd_is_answered_while_holds_expire_all_the_time"),
    ),
    (
        "sync_mark_never_written",
        Test("storage", "log_store::the_sync_mark_lags_by_at_most_its_limit"),
    ),
    (
        "sync_mark_not_checked",
        Test("storage", "damaged_log::an_older_log_with_a_newer_sync_mark_is_refused"),
    ),
    (
        "sled_leftovers_opened",
        Test("storage", "damaged_log::an_unfinished_snapshot_of_sled_is_ignored"),
    ),
    (
        "settings_unchecked",
        Test("storage", "damaged_log::missing_empty_and_older_files_are_refused"),
    ),
    (
        "refuse_before_sweep",
        Test("ledger", "known_bugs::an_unconfirmed_unit_becomes_available_again"),
    ),
    ("token_not_returned", Test("nodes", "requests::units_in_flight_are_no_reason_to_refuse")),
    (
        "token_not_debited",
        Test("nodes", "requests::a_retry_that_takes_a_unit_without_a_token_is_debited_at_the_gate"),
    ),
    (
        "retry_answered_without_log",
        Test("nodes", "requests::a_retry_is_decided_in_the_log_and_its_refusal_is_final"),
    ),
    (
        "index_before_product_states",
        Test("nodes", "publish_order::product_states_are_published_before_the_applied_index"),
    ),
    ("gate_refuses", Test("nodes", "requests::units_in_flight_are_no_reason_to_refuse")),
    (
        "limit_not_released",
        Test("ledger", "known_bugs::the_limit_does_not_outlive_a_cancelled_or_expired_order"),
    ),
    (
        "compact_to_newest",
        Test(
            "command_line",
            "serve::a_damaged_newest_snapshot_is_replaced_by_the_older_one_and_the_log",
        ),
    ),
    (
        "id_conflict_ignored",
        Test(
            "nodes",
            "requests::a_duplicate_first_attempt_gets_its_outcome_although_no_units_are_free",
        ),
    ),
    (
        "held_until_swept",
        Test("ledger", "reservation_scripts::cancel::at_the_deadline_reports_the_expiry"),
    ),
    (
        "expired_hold_confirmed",
        Test(
            "ledger",
            "known_bugs::a_payment_that_was_refused_buys_nothing_when_it_is_delivered_again",
        ),
    ),
    ("expiry_always_final", Test("ledger", "late_confirms::an_expiry_is_final_after_a_cancel")),
    (
        "late_confirm_not_forbidden",
        Test("ledger", "late_confirms::a_product_forbids_them_for_its_new_holds"),
    ),
    ("extension_shortens", Test("ledger", "extensions::a_deadline_only_moves_to_a_later_time")),
    (
        "extension_restarts_age",
        Test("ledger", "extensions::no_hold_gets_older_than_twice_the_hold_time"),
    ),
    ("texts_not_compared", Test("ledger", TEXTS)),
    ("padded_name_is_number", Test("ledger", TEXTS)),
    ("event_loses_texts", Test("ledger", TEXTS)),
    ("expiry_has_trace", Test("ledger", TEXTS)),
    ("count_ignores_sales", Test("ledger", TEXTS)),
    ("older_count_accepted", Test("ledger", TEXTS)),
    ("shortfall_not_paid", Test("ledger", TEXTS)),
    ("confirm_beyond_count", Test("ledger", TEXTS)),
    ("lookup_skips_row", Test("ledger", TEXTS)),
    ("half_basket", Test("ledger", SHOPS)),
    ("change_loses_hold", Test("ledger", SHOPS)),
    ("old_change_wins", Test("ledger", SHOPS)),
    ("return_counted_twice", Test("ledger", SHOPS)),
    ("basket_slips_limit", Test("ledger", SHOPS)),
    ("draw_ignored", Test("ledger", SHOPS)),
    ("basket_keeps_tokens", Simulator),
    (
        "no_tombstone",
        Test("nodes", "requests::resolve_returns_the_outcome_of_a_synced_but_unanswered_request"),
    ),
    ("entry_term_ignored", Test("ledger", "limits::an_entry_of_another_term_moves_only_the_index")),
    (
        "refusal_forgotten",
        Test("nodes", "requests::a_retry_is_decided_in_the_log_and_its_refusal_is_final"),
    ),
    (
        "restock_forgotten",
        Test("ledger", "known_bugs::stock_that_was_added_is_not_added_again_by_a_retry"),
    ),
    (
        "known_id_not_filtered",
        Test(
            "nodes",
            "requests::a_duplicate_first_attempt_gets_its_outcome_although_no_units_are_free",
        ),
    ),
    (
        "stripes_not_swept",
        Test("nodes", "requests::time_alone_expires_holds_and_their_units_sell_again"),
    ),
    ("time_goes_back", Test("ledger", "product_scripts::time::never_goes_back")),
    (
        "own_clock_trusted",
        Test(
            "nodes",
            "clocks::a_leader_with_a_wrong_clock_ignores_it_and_transfers_the_leadership",
        ),
    ),
    (
        "forgotten_id_looks_unused",
        Test("ledger", "retention_scripts::a_forgotten_id_with_a_time_never_looks_unused"),
    ),
    (
        "horizon_not_published",
        Test("nodes", "requests::a_net_thread_does_not_refuse_a_forgotten_id_as_if_it_were_new"),
    ),
    (
        "fold_releases_limit",
        Test("ledger", "retention_scripts::the_limit_for_each_user_stays_exact"),
    ),
    (
        "refusal_not_pinned",
        Test("ledger", "retention_scripts::a_cancelled_or_resolved_refusal_is_not_evicted"),
    ),
    (
        "retired_product_sells",
        Test("ledger", "retention_scripts::a_retired_product_never_sells_again"),
    ),
    ("no_grace_period", Test("nodes", "clocks::a_suspension_is_an_outage")),
    ("outage_not_counted", Test("nodes", "clocks::a_long_partition_is_an_outage")),
    ("answer_before_publish", Test("nodes", "requests::sold_out_is_answered_without_the_log")),
    (
        "identity_first",
        Test("failpoints", "crashes::a_crash_during_creation_leaves_a_usable_data_directory"),
    ),
    (
        "report_before_write",
        Checker(
            "cluster",
            "stale_answers::nothing_is_answered_before_a_disk_has_stored_it",
            "finality",
        ),
    ),
    (
        "refusal_without_read_index",
        Checker(
            "cluster",
            "stale_answers::a_paused_leader_that_was_replaced_gives_no_stale_refusal",
            "linearizability",
        ),
    ),
    (
        "follower_read_without_read_index",
        Checker(
            "cluster",
            "stale_answers::an_isolated_follower_gives_no_stale_read",
            "linearizability",
        ),
    ),
    ("gate_refuses", Checker("cluster", SALE, "linearizability")),
    ("limit_not_released", Checker("cluster", SALE, "linearizability")),
    ("retry_answered_without_log", Checker("cluster", SALE, "outcome")),
    ("refusal_without_read_index", Simulator),
    ("read_index_reused", Simulator),
    ("acknowledge_before_sync", Simulator),
    ("vote_not_stored", Simulator),
    ("gate_before_no_op", Simulator),
    ("index_without_term", Simulator),
    ("proposed_reported_as_not_done", Simulator),
    ("ids_not_in_snapshot", Simulator),
    ("confirmed_expires", Simulator),
    ("quarantine_skipped", Simulator),
    ("wiped_disk_accepted", Simulator),
    ("lost_state_accepted", Simulator),
    ("removed_accepted", Simulator),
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
    ("disk_failure_ignored", Simulator),
    ("state_diverges", Simulator),
    ("follower_read_without_read_index", Simulator),
    ("read_index_joins_started", Simulator),
    ("ledger_check_taken_for_read", Simulator),
    ("cursor_goes_back", Test("ledger", "group_scripts::ack::never_moves_a_cursor_back")),
    ("stale_epoch_accepted", Test("ledger", "group_scripts::seek::invalidates_earlier_deliveries")),
    (
        "stale_epoch_accepted",
        Test("ledger", "group_scripts::ack::from_before_a_partition_changed_its_owner_is_refused"),
    ),
    ("partition_has_two_owners", Test("ledger", "group_scripts::members::never_share_a_partition")),
    (
        "dead_letter_lost",
        Test("ledger", "group_scripts::dead_letters::that_fail_again_are_parked_again"),
    ),
    (
        "dead_letter_lost",
        Test("ledger", "group_limits::a_failed_delivery_is_retried_when_the_dead_letters_are_full"),
    ),
    (
        "queueing_answer_remembered",
        Test("ledger", "group_scripts::queueing::is_answered_while_a_group_lags_too_much"),
    ),
    ("queueing_before_stock", Test("ledger", "group_scripts::queueing::comes_after_all_refusals")),
    ("terms_reset", Test("ledger", "product_scripts::put::keeps_the_terms_that_it_does_not_name")),
    ("terms_reset", Test("ledger", "group_scripts::put::keeps_the_settings_that_it_does_not_name")),
    ("event_gap_hidden", Test("nodes", "stream::a_gap_reports_the_first_retained_sequence")),
    ("event_gap_hidden", Simulator),
    ("cursor_before_effect", Simulator),
    ("first_event_skipped", Simulator),
    ("pool_skips_open_events", Test("nodes", "stream::pools::no_event_is_skipped")),
    ("pool_strands_lost_delivery", Test("nodes", "stream::pools::no_event_is_skipped")),
    ("retention_ignores_groups", Simulator),
    ("wrong_cold_block", Simulator),
    ("events_not_truncated", Simulator),
    ("events_truncated_too_far", Simulator),
    ("path_synced_only_at_creation", Simulator),
    ("first_segment_needs_entries", Simulator),
    ("retention_mark_lowered", Simulator),
    ("missing_events_taken_for_dropped", Simulator),
    (
        "chunk_failure_ignored",
        Test("nodes", "snapshot_transfer::a_transfer_starts_again_after_a_failed_write"),
    ),
    (
        "fetch_ignores_retention",
        Test("storage", "event_files::events_that_were_dropped_during_their_fetch_are_ignored"),
    ),
    ("ledger_ignores_bans", Simulator),
    ("ban_hides_outcome", Simulator),
    ("ban_never_ends", Simulator),
    ("ban_removal_not_published", Simulator),
    ("ban_keeps_holds", Simulator),
    ("revoked_hold_confirmed", Simulator),
    ("ledger_ignores_tickets", Simulator),
    ("signature_unchecked", Simulator),
    ("ticket_user_unchecked", Simulator),
    ("ticket_reservation_unchecked", Simulator),
    ("ticket_never_expires", Simulator),
    ("unknown_key_without_read_index", Simulator),
    ("new_key_replaces_old", Simulator),
    ("sale_change_not_published", Simulator),
    ("rejection_hides_outcome", Simulator),
    ("rate_limit_per_thread", Simulator),
    ("sale_rate_ignored", Simulator),
    ("tier_opens_late", Simulator),
    ("line_admits_too_many", Simulator),
    ("line_skips_applicant", Simulator),
    (
        "line_forgets_waiting_wish",
        Test("ledger", "line_wishes::a_returned_size_goes_to_its_earliest_user"),
    ),
    (
        "ticket_takes_promised_units",
        Test("ledger", "line_wishes::no_request_takes_the_size_of_another_ticket"),
    ),
    ("line_ticket_reused", Simulator),
    ("line_ignores_lag", Simulator),
    ("line_time_never_pauses", Simulator),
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
    ("passed_place_admitted", Simulator),
    ("line_keeps_old_start", Simulator),
    ("early_list_never_closes", Simulator),
    ("beacon_value_after_draw", Simulator),
    ("ordering_key_published_early", Simulator),
    ("place_user_unchecked", Simulator),
    ("place_signature_unchecked", Simulator),
    ("tier_limit_ignored", Simulator),
    ("tier_takes_public_units_first", Simulator),
    ("tier_units_not_returned", Simulator),
    ("set_aside_units_sold_to_all", Simulator),
    ("sold_out_while_set_aside", Simulator),
    ("unmarked_refusal_forgotten", Simulator),
    ("copy_in_flight_ignored", Simulator),
    ("evicted_copy_admitted", Simulator),
    ("old_copy_admitted", Simulator),
    ("ticket_refusal_remembered", Simulator),
    ("fresh_refusal_evicted", Simulator),
    ("hand_over_ignored", Simulator),
    (
        "refuses_after_hand_over",
        Test("nodes", "hand_over::a_leader_refuses_nothing_until_its_transfer_has_failed"),
    ),
    (
        "ids_age_by_ledger_time",
        Test("nodes", "unmarked::a_new_id_buys_while_ledger_time_is_an_hour_ahead"),
    ),
    ("directory_not_synced", Test("faults", EXISTING_DIR)),
    ("path_not_synced", Test("faults", EXISTING_DIR)),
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
    let known: BTreeSet<&str> = MUTANTS.iter().map(|(_, name, _)| *name).collect();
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
