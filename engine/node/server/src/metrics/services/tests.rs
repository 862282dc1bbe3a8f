//! The roster and its findings, with a simulated clock.

use std::time::Duration;

use super::ServiceKind::{Backup, Door, Relay, Sink};
use super::ServiceState::{Failed, Running, Standby, Stopped};
use super::roster::{ENDED_MS, KIND_LEN_MAX, RELIEVED_MS, SILENCE_MS};
use super::*;

fn report(kind: ServiceKind, host: &str, state: ServiceState) -> ServiceReport {
    let mut report = ServiceReport::starting(kind, &"g".repeat(32));
    report.set(ServiceSymptom::Starting, false);
    host.clone_into(&mut report.id.host);
    report.state = state;
    ServiceReport::from_item(&report.to_item()).unwrap()
}

fn leader_of(kind: ServiceKind, hosts: &[&str]) -> ServiceBoard {
    let board = ServiceBoard::default();
    board.lead(1, 0, |_| true);
    for host in hosts {
        board.record(report(kind, host, Running), 1, 0);
    }
    board
}

/// Each finding as its host and its code. A problem ends with `!`.
fn findings(board: &ServiceBoard, now_ms: u64) -> String {
    let mut all = Vec::new();
    for service in board.stats(now_ms).unwrap() {
        for it in service.findings {
            all.push(format!("{} {}{}", service.host, it.code, "!".repeat(it.is_problem.into())));
        }
    }
    all.join(", ")
}

#[test]
fn a_stop_is_a_problem_only_for_the_last_service_of_a_job_and_an_error_always() {
    let board = leader_of(Door, &["a", "b"]);
    board.record(report(Backup, "c", Running), 1, 0);
    board.record(report(Door, "mistyped", Failed), 1, 0);
    board.record(report(Door, "a", Failed), 1, 0);
    assert_eq!(findings(&board, 0), "a service_failed!");
    board.record(report(Door, "a", Stopped), 1, 0);
    assert_eq!(findings(&board, 0), "a service_stopped");
    board.record(report(Door, "b", Stopped), 1, 0);
    assert_eq!(findings(&board, 0), "a service_stopped!, b service_stopped!");
}

#[test]
fn a_new_leader_misses_a_service_that_only_the_old_one_has_heard() {
    let old = leader_of(Door, &["a", "b"]);
    let new = ServiceBoard::default();
    new.adopt(&serde_json::from_value(serde_json::json!(old.roster())).unwrap());
    new.adopt(&ServiceRoster::default());
    new.follow(false);
    assert!(new.stats(0).is_none() && new.forget(Door).is_none());
    new.follow(true);
    for now_ms in (60_000..=60_000 + SILENCE_MS).step_by(500) {
        assert_eq!(findings(&new, now_ms), "");
        new.lead(2, now_ms, |_| true);
        new.record(report(Door, "b", Running), 2, now_ms);
    }
    // The old leader does not know yet that it is deposed.
    for state in [Stopped, Running, Stopped] {
        old.record(report(Door, "b", state), 1, 0);
    }
    new.adopt(&old.roster());
    assert_eq!(findings(&new, 0), "a service_silent!");
}

#[test]
fn a_successor_that_starts_at_once_replaces_one_killed_service() {
    let board = leader_of(Door, &["a", "b", "c"]);
    for now_ms in (500..=2 * SILENCE_MS).step_by(500) {
        board.lead(1, now_ms, |_| true);
        board.record(report(Door, "a", Running), 1, now_ms);
        board.record(report(Door, "new", Running), 1, now_ms);
    }
    assert_eq!(findings(&board, 0), "b service_silent!");
}

#[test]
fn a_leader_that_was_paused_blames_no_service() {
    let board = leader_of(Door, &["a"]);
    board.lead(1, 3 * SILENCE_MS, |_| true);
    assert_eq!(findings(&board, 0), "");
}

#[test]
fn an_ended_service_goes_with_time_with_its_group_with_a_successor_or_on_request() {
    let after = |step: &dyn Fn(&ServiceBoard)| {
        let board = leader_of(Sink, &["a", "b", "c"]);
        board.record(report(Sink, "a", Stopped), 1, 0);
        board.record(report(Sink, "b", Failed), 1, 0);
        step(&board);
        assert!(board.stats(0).unwrap().iter().any(|it| it.host == "c"));
        findings(&board, 0)
    };
    let both = "a service_stopped, b service_failed!";
    assert_eq!(after(&|it| it.lead(1, RELIEVED_MS - 1, |_| true)), both);
    assert_eq!(after(&|it| it.lead(1, ENDED_MS - 1, |_| true)), "b service_failed!");
    assert_eq!(after(&|it| it.lead(1, ENDED_MS, |_| true)), "");
    assert_eq!(after(&|it| it.lead(1, 0, |_| false)), "");
    assert_eq!(after(&|it| it.record(report(Sink, "d", Running), 1, 0)), "a service_stopped");
    assert_eq!(after(&|it| it.record(report(Door, "d", Running), 1, 0)), both);
    assert_eq!(after(&|it| assert_eq!(it.forget(Door), Some(0))), both);
    assert_eq!(after(&|it| assert_eq!(it.forget(Sink), Some(2))), "");
}

#[test]
fn a_certificate_expires_without_a_new_report() {
    let board = leader_of(Door, &[]);
    board.set_expiry_warning(Duration::from_secs(1));
    let mut door = report(Door, "a", Running);
    door.certificate_until_ms = Some(5000);
    board.record(door, 1, 0);
    let found = [4000, 4001, 5000].map(|now_ms| findings(&board, now_ms));
    assert_eq!(found, ["", "a certificate_expires!", "a certificate_expired!"]);
}

#[test]
fn names_cannot_leave_their_label_or_steer_a_terminal() {
    let sink = report(Sink, "a\"\n\\\x1b<é", Running);
    assert_eq!(sink.id.host, "a???????");
    let mut item = sink.to_item();
    item.group = [b'"'; 32].into();
    assert_eq!(ServiceReport::from_item(&item), None);
}

#[test]
fn the_largest_roster_leaves_space_in_the_frame_of_a_peer() {
    let board = leader_of(Door, &[]);
    for kind in [Door, Sink, Relay, Backup] {
        for nth in 0..2 * KIND_LEN_MAX {
            let mut large = report(kind, &format!("{nth:064}"), Standby);
            large.certificate_until_ms = Some(u64::MAX);
            large.backup_ms = Some(u64::MAX);
            board.record(large, 1, u64::MAX);
        }
    }
    assert_eq!(board.stats(0).unwrap().len(), 4 * KIND_LEN_MAX);
    assert!(serde_json::to_vec(&board.roster()).unwrap().len() < 128 * 1024);
}
