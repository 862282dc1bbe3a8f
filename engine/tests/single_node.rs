//! The real binary is killed at random under load. Then every answer that it ever gave is checked.
//!
//! Other tests check the parts; this one checks the whole server. Every answer before SIGKILL must
//! be true after it. Each run uses a new seed; SLUICE_TEST_SEED repeats the random choices of a
//! run, but not its timing.

#![allow(clippy::unwrap_used, reason = "test helpers may panic, like the tests themselves")]

use std::net::{Ipv4Addr, SocketAddr};
use std::process::Stdio;

use serde_json::Value;
use sluice_audit::InitialTerms;
use sluice_launcher::{ServerLaunch, ServerProcess};
use sluice_testkit::command::sluice_command;
use sluice_testkit::harness::{ServerHarness, TIMEOUT, random_answers, run, scaled, seed};

/// Minimum number of kills. The test continues until it has killed a server that had a snapshot.
const CYCLES: u64 = 16;

/// Maximum number of answers before a kill.
const ANSWERS_MAX: u64 = 4_000;

/// Number of answers to wait for after a restart. After every second kill, the clients are aborted
/// instead.
const ANSWERS_AFTER: usize = 500;

/// The smallest allowed interval between snapshots, so that kills happen during snapshots and log
/// truncation.
/// Small tables make each start cheaper.
const FLAGS: [&str; 4] = ["--snapshot-every-bytes", "1MiB", "--records-expected", "50000"];

/// The products on sale in each cycle: stock, limit, hold time.
const PRODUCTS: [InitialTerms; 3] = [
    InitialTerms { stock: 200, per_user_limit: 4, hold_ms: 300 },
    InitialTerms { stock: 30, per_user_limit: 0, hold_ms: 200 },
    InitialTerms { stock: 1_000_000, per_user_limit: 0, hold_ms: 600_000 },
];

#[test]
fn answers_before_a_kill_are_true_after_it() {
    run(async {
        let mut harness = ServerHarness::start(seed(), &FLAGS).await;
        let mut audit_logs = Vec::new();
        let mut refusals = 0;
        let (mut cycle, mut had_snapshot) = (0, false);
        while cycle < scaled(CYCLES) || !had_snapshot {
            assert!(cycle < 60 * CYCLES, "the server saves no snapshot");
            let load = harness.start_sale(&PRODUCTS).await;
            load.callers.wait_for_answers(random_answers(&harness.rng, ANSWERS_MAX)).await;
            had_snapshot = harness.has_saved_snapshot();
            harness.kill();
            harness.restart();
            let audit_log = if cycle % 2 == 0 {
                load.callers.wait_for_answers(ANSWERS_AFTER).await;
                load.finish().await
            } else {
                harness.abort_callers(load).await
            };
            refusals += harness.audit(&audit_log).await.refusals;
            audit_logs.push(audit_log);
            cycle += 1;
        }
        let mut answers = 0;
        for audit_log in &audit_logs {
            answers += harness.audit(audit_log).await.answers;
        }
        eprintln!(
            "{cycle} kills, {answers} answers checked, {refusals} refusals checked against the stock"
        );
        assert!(refusals > 0, "no refusal was checked");
        harness.assert_carts_were_checked();
    });
}

#[test]
fn a_stop_under_load_loses_nothing_and_exits_with_0() {
    run(async {
        let mut harness = ServerHarness::start(seed(), &FLAGS).await;
        for _ in 0..3 {
            let load = harness.start_sale(&PRODUCTS).await;
            load.callers.wait_for_answers(ANSWERS_AFTER).await;
            let status = harness.server.take().unwrap().terminate(TIMEOUT).unwrap();
            assert_eq!(status.code(), Some(0), "{}", harness.log_output());
            harness.restart();
            harness.wait_until_ready().await;
            load.callers.wait_for_answers(ANSWERS_AFTER).await;
            let audit_log = load.finish().await;
            harness.audit(&audit_log).await;
        }
    });
}

#[test]
fn a_second_process_on_the_same_data_is_refused_and_does_no_harm() {
    run(async {
        let harness = ServerHarness::start(seed(), &FLAGS).await;
        let load = harness.start_sale(&PRODUCTS).await;
        load.callers.wait_for_answers(ANSWERS_AFTER).await;
        let log = harness.dir.path().join("second");
        let listen = SocketAddr::from((Ipv4Addr::LOCALHOST, 0));
        let second = ServerLaunch { log: log.clone(), listen, ..harness.launch.clone() };
        let status = ServerProcess::start(&second).unwrap().wait(TIMEOUT).unwrap();
        let output = std::fs::read_to_string(log).unwrap();
        assert_eq!(status.code(), Some(4), "{output}");
        assert!(output.contains("in use"), "{output}");
        load.callers.wait_for_answers(ANSWERS_AFTER).await;
        let audit_log = load.finish().await;
        harness.audit(&audit_log).await;
    });
}

#[test]
fn two_demos_at_the_same_time_sell_exactly_their_stock() {
    let sizes = [["--stock", "1", "--buyers", "10"], ["--stock", "300", "--buyers", "5000"]];
    let demo = |size: [&str; 4]| {
        let mut command = sluice_command();
        command
            .arg("demo")
            .args(size)
            .arg("--json")
            .stdout(Stdio::piped())
            .stderr(Stdio::piped())
            .spawn()
            .unwrap()
    };
    for (size, demo) in sizes.map(|size| (size, demo(size))) {
        let output = demo.wait_with_output().unwrap();
        let text = String::from_utf8(output.stdout).unwrap();
        let report: Value = serde_json::from_str(&text).unwrap_or_else(|_| {
            panic!("{size:?}: {text:?} {}", String::from_utf8_lossy(&output.stderr))
        });
        assert_eq!(
            (output.status.code(), &report["ok"]),
            (Some(0), &Value::Bool(true)),
            "{report:#}"
        );
        assert_eq!(report["sold"], report["units"]);
        assert_eq!(report["units"].to_string(), size[1]);
        assert_eq!(report["units_of_bots"], 0);
        check_funnel(&report);
    }
}

/// Checks that the numbers of the demo's funnel add up, and that a large crowd has all bots.
fn check_funnel(report: &Value) {
    let (funnel, number) = (&report["funnel"], |value: &Value| value.as_u64().unwrap());
    let sum = |names: &[&str]| names.iter().map(|name| number(&funnel[name])).sum::<u64>();
    let ends = ["rejected", "limit_reached", "sold_out", "gave_up", "reserved"];
    assert_eq!(funnel["asked"], sum(&ends), "{funnel:#}");
    assert!(sum(&["asked"]) > number(&report["buyers"]), "{report:#}");
    assert_eq!(funnel["reserved"], sum(&["not_paid", "paid"]), "{funnel:#}");
    assert_eq!(funnel["paid"], report["sold"]);
    let reasons = funnel["rejected_by_reason"].as_object().unwrap();
    assert_eq!(funnel["rejected"], reasons.values().map(number).sum::<u64>(), "{funnel:#}");
    for reason in ["no_ticket", "forged_ticket", "copied_ticket", "banned"] {
        assert!(number(&report["buyers"]) < 5000 || number(&reasons[reason]) > 0, "{funnel:#}");
    }
}
