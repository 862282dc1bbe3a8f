//! The real binary fails at each of its fail points under load. After each failure, the test checks
//! every answer that the server ever gave.
//!
//! The list of fail points comes from the program (`sluice_storage::failpoint`). A new fail point
//! is tested automatically, and a fail point that is never hit fails the test. Each run uses a new
//! seed; SLUICE_TEST_SEED repeats the random choices of a run, but not its timing.
//! SLUICE_FAIL_ROUNDS sets the number of crashes at each fail point. A fail point is *hit* each
//! time the server passes it. `name@3` means the third hit of `name`.

mod server;

use std::env;
use std::fs::File;
use std::time::Duration;

use futures_util::future::join_all;
use sluice_audit::{InitialTerms, OutcomeClaim};
use sluice_client::{Client, ProductId};
use sluice_storage::failpoint::{ErrorEffect, PLAN_VARIABLE, POINTS, PointInfo, PointPhase};
use sluice_storage::wal::Backend;
use sluice_testkit::harness::{
    SaleLog, SeededRng, ServerHarness, TIMEOUT, backend, run, seed, snapshots_in,
};

use self::server::{CrashHarness, wait_until};

/// Crashes at each fail point, if SLUICE_FAIL_ROUNDS is not set.
const ROUNDS: u64 = 3;

/// Number of answers that the clients receive before the crashes at a fail point, and after them.
const ANSWERS: usize = 150;

/// With these flags, the server takes snapshots several times a second, allocates its tables and
/// filters for 100,000 records at the start, and soon drops the oldest events.
const FLAGS: [&str; 6] = [
    "--snapshot-every-bytes",
    "16KiB",
    "--records-expected",
    "100000",
    "--stream-retention-bytes",
    "64KiB",
];

/// The products on sale at each fail point: one with a limit for each user, one that sells out, and
/// one that does not.
const PRODUCTS: [InitialTerms; 3] = [
    InitialTerms { stock: 200, per_user_limit: 4, hold_ms: 300 },
    InitialTerms { stock: 30, per_user_limit: 0, hold_ms: 200 },
    InitialTerms { stock: 1_000_000, per_user_limit: 0, hold_ms: 600_000 },
];

/// Fail points that do not have the phase `Creating`, but are also hit while a data directory is
/// created. The creation writes the first boot count, the first snapshot and the first sync mark.
const ALSO_CREATING: [&str; 10] = [
    "boot.rename@1",
    "boot.renamed@1",
    "snapshot.section@1",
    "snapshot.sync@1",
    "snapshot.rename@1",
    "snapshot.renamed@1",
    "snapshot.delete@1",
    "sync_mark.half@1",
    "sync_mark.half@2",
    "sync_mark.sync@2",
];

/// Fail points that are hit by every start on an incomplete data directory.
const AGAIN_CREATING: [&str; 4] =
    ["create.sync_mark@1", "snapshot.renamed@1", "create.identity_rename@1", "create.done@1"];

/// Fail points that are hit by every start on a complete data directory.
const AGAIN_STARTING: [&str; 3] = ["start.locked@1", "start.sync_mark_written@1", "start.ready@1"];

/// Fail points of a snapshot. A clean stop takes a snapshot. If the server took none before, the
/// first hit of these fail points occurs during the stop.
const ALSO_STOPPING: [&str; 5] = [
    "snapshot.frozen",
    "snapshot.section",
    "snapshot.rename",
    "snapshot.renamed",
    "snapshot.saved",
];

/// Fail points at which the server stalls for longer than its request budget, one after another.
/// The frontend then answers `OutcomeUnknown`, and the real answer reaches the frontend too late.
const STALLED: [&str; 7] = [
    "frontend.queued",
    "replica.received",
    "log.write",
    "log.sync",
    "apply.applied",
    "reply.answered",
    "snapshot.sync",
];

/// Duration of a stall. The server's default request budget is one second.
const STALL_MS: u64 = 1200;

/// A stall occurs at a random hit of its fail point, from 1 to this number.
const STALL_HITS: u64 = 4;

fn rounds() -> u64 {
    env::var("SLUICE_FAIL_ROUNDS").map_or(ROUNDS, |rounds| rounds.parse().unwrap())
}

fn points_in(selects: impl Fn(PointPhase) -> bool) -> Vec<&'static PointInfo> {
    // A log in sled has no segments.
    let exists =
        |info: &&PointInfo| backend() == Backend::Segments || !info.name.starts_with("segment.");
    let points: Vec<_> = POINTS.iter().filter(exists).filter(|info| selects(info.when)).collect();
    assert!(!points.is_empty());
    points
}

/// The highest hit of a fail point at which a test may place the failure. A new `PointPhase` needs
/// a new test, and an arm here.
fn max_hit(phase: PointPhase) -> u64 {
    match phase {
        PointPhase::Serving(max_hit)
        | PointPhase::Logging(max_hit)
        | PointPhase::Snapshotting(max_hit) => max_hit,
        PointPhase::Creating | PointPhase::Starting | PointPhase::Stopping => 1,
    }
}

/// Chooses one hit number for each round. The first is 1. The others are random, and alternate
/// between the lowest eighth of `1..=max_hit` and the whole range. A number is repeated only if its
/// range has no unused number.
fn hits(rng: &SeededRng, max_hit: u64) -> Vec<u64> {
    let mut hits = vec![1];
    while (hits.len() as u64) < rounds() {
        let highest = if hits.len() % 2 == 1 { max_hit.div_ceil(8).max(2) } else { max_hit };
        let fresh: Vec<u64> = (1..=highest).filter(|hit| !hits.contains(hit)).collect();
        let chosen = fresh.get(rng.below(fresh.len().max(1) as u64) as usize);
        hits.push(chosen.copied().unwrap_or_else(|| 1 + rng.below(max_hit)));
    }
    hits
}

/// Crashes at each of these fail points under load. The same clients continue after each crash.
async fn crash_under_load(points: Vec<&'static PointInfo>) {
    let mut crashes = CrashHarness::new(ServerHarness::start(seed(), &FLAGS).await);
    for info in points {
        let load = crashes.start_sale_and_kill().await;
        for (round, hit) in hits(&crashes.harness.rng, max_hit(info.when)).into_iter().enumerate() {
            let point = format!("{}@{hit}", info.name);
            match info.when {
                PointPhase::Logging(_) if round % 3 > 0 => crashes.crash_late_at(&point).await,
                _ => crashes.crash_at(&point).await,
            }
        }
        crashes.recover(load).await;
    }
    crashes.harness.assert_carts_were_checked();
    crashes.finish().await;
}

#[test]
fn a_crash_while_serving_makes_no_answer_wrong() {
    run(crash_under_load(points_in(|phase| matches!(phase, PointPhase::Serving(_)))));
}

#[test]
fn a_crash_while_the_log_is_written_makes_no_answer_wrong() {
    run(crash_under_load(points_in(|phase| matches!(phase, PointPhase::Logging(_)))));
}

#[test]
fn a_crash_while_a_snapshot_is_saved_makes_no_answer_wrong() {
    run(crash_under_load(points_in(|phase| matches!(phase, PointPhase::Snapshotting(_)))));
}

/// Two failures: a crash at a fail point under load, and another one during the recovery.
#[test]
fn a_crash_during_recovery_makes_no_answer_wrong() {
    run(async {
        let mut crashes = CrashHarness::new(ServerHarness::start(seed(), &FLAGS).await);
        for info in points_in(|phase| phase == PointPhase::Starting) {
            let load = crashes.start_sale_and_kill().await;
            for _ in 0..rounds() {
                let first = crashes.random_point_under_load();
                crashes.crash_at(&first).await;
                crashes.crash_at(&format!("{}@1", info.name)).await;
            }
            crashes.recover(load).await;
        }
        crashes.finish().await;
    });
}

#[test]
fn a_crash_during_a_stop_makes_no_answer_wrong() {
    run(async {
        // `--snapshot-every-bytes` is left out, so that no snapshot is due before the stop.
        let mut crashes = CrashHarness::new(ServerHarness::start(seed(), &FLAGS[2..]).await);
        let points =
            points_in(|phase| phase == PointPhase::Stopping).into_iter().map(|info| info.name);
        for name in points.chain(ALSO_STOPPING) {
            let load = crashes.start_sale_and_kill().await;
            for _ in 0..rounds() {
                let point = format!("{name}@1");
                let from = crashes.start_failing(&point, "kill");
                load.callers
                    .wait_for_answers(1 + crashes.harness.rng.below(ANSWERS as u64) as usize)
                    .await;
                crashes.harness.wait_until_ready().await;
                crashes.harness.server.as_ref().unwrap().send_stop_signal().unwrap();
                crashes.wait_for_crash(&point, from).await;
            }
            crashes.recover(load).await;
        }
        crashes.finish().await;
    });
}

#[test]
fn a_crash_during_creation_leaves_a_usable_data_directory() {
    run(async {
        let seed = seed();
        let creating = points_in(|phase| phase == PointPhase::Creating);
        let first_complete =
            creating.iter().position(|info| info.name == "create.identity_renamed").unwrap();
        let points = creating.iter().map(|info| format!("{}@1", info.name));
        let also = ALSO_CREATING.map(str::to_owned);
        for (at, point) in points.chain(also).enumerate() {
            let second_points = if (first_complete..creating.len()).contains(&at) {
                &AGAIN_STARTING[..]
            } else {
                &AGAIN_CREATING[..]
            };
            for round in 0..rounds() as usize {
                let mut crashes = CrashHarness::new(ServerHarness::new(seed, &FLAGS));
                crashes.crash_at(&point).await;
                if round > 0 {
                    crashes.crash_at(second_points[(at + round) % second_points.len()]).await;
                }
                crashes.harness.serve().await;
                let load = crashes.harness.start_sale(&PRODUCTS).await;
                crashes.check_answers(load).await;
            }
        }
    });
}

/// Starts the server so that a fail point returns an error. The server must exit or continue to
/// work, as `on_error` says.
async fn cause_error(crashes: &mut CrashHarness, point: &str, on_error: ErrorEffect) {
    let from = crashes.start_failing(point, "error");
    let (name, hit) = point.split_once('@').unwrap();
    let message = format!("fail point {name}, hit {hit}: error");
    if let ErrorEffect::Exits(code) = on_error {
        let ended = crashes.harness.server.take().unwrap().wait_for_exit(TIMEOUT).await;
        let output = crashes.harness.log_output();
        let status = ended.unwrap_or_else(|_| panic!("{point} was never hit\n{output}"));
        assert!(
            output[from..].contains(&message) && status.code() == Some(code),
            "{point}: {status}\n{output}"
        );
        crashes.check_events();
        return;
    }
    let harness = &crashes.harness;
    wait_until(harness, &message, || harness.log_output()[from..].contains(&message)).await;
    let newest = || snapshots_in(&harness.launch.data).into_iter().max();
    // The failed snapshot may already have its final name, so wait for a newer one.
    let before = newest();
    wait_until(harness, "another snapshot", || newest() > before).await;
    crashes.harness.kill();
}

#[test]
fn an_error_ends_the_server_or_is_tolerated_and_makes_no_answer_wrong() {
    run(async {
        let fails = |info: &&&PointInfo| info.on_error != ErrorEffect::Infallible;
        let mut crashes = CrashHarness::new(ServerHarness::start(seed(), &FLAGS).await);
        for info in
            points_in(|phase| matches!(phase, PointPhase::Logging(_) | PointPhase::Snapshotting(_)))
                .iter()
                .filter(fails)
        {
            let load = crashes.start_sale_and_kill().await;
            for hit in hits(&crashes.harness.rng, max_hit(info.when)) {
                // The first hit is skipped. It can occur before the log is open, and then the
                // server refuses to start.
                cause_error(&mut crashes, &format!("{}@{}", info.name, hit + 1), info.on_error)
                    .await;
            }
            crashes.recover(load).await;
        }
        for info in points_in(|phase| phase == PointPhase::Starting).iter().filter(fails) {
            let load = crashes.start_sale_and_kill().await;
            cause_error(&mut crashes, &format!("{}@1", info.name), info.on_error).await;
            crashes.recover(load).await;
        }
        crashes.finish().await;
        for info in points_in(|phase| phase == PointPhase::Creating).iter().filter(fails) {
            let mut crashes = CrashHarness::new(ServerHarness::new(seed(), &FLAGS));
            cause_error(&mut crashes, &format!("{}@1", info.name), info.on_error).await;
            crashes.harness.serve().await;
            let load = crashes.harness.start_sale(&PRODUCTS).await;
            crashes.check_answers(load).await;
        }
    });
}

#[test]
fn a_stall_longer_than_every_deadline_makes_no_answer_wrong() {
    run(async {
        let mut crashes = CrashHarness::new(ServerHarness::start(seed(), &FLAGS).await);
        let load = crashes.start_sale_and_kill().await;
        let stall =
            |name| format!("{name}=stall:{STALL_MS}@{}", 1 + crashes.harness.rng.below(STALL_HITS));
        let plan = STALLED.map(stall).join(";");
        crashes.harness.restart_with(&[(PLAN_VARIABLE, &plan)]);
        let harness = &crashes.harness;
        for name in STALLED {
            let message = format!("fail point {name}, hit");
            wait_until(harness, &message, || harness.log_output().contains(&message)).await;
        }
        load.callers.wait_for_answers(ANSWERS).await;
        crashes.harness.kill();
        crashes.recover(load).await;
        crashes.finish().await;
    });
}

/// Holds one unit for each of ten users, with a short deadline. Returns the outcomes.
async fn hold_ten(
    harness: &ServerHarness,
    audit_log: &SaleLog,
    product: ProductId,
) -> Vec<Option<OutcomeClaim>> {
    let deadline = Duration::from_millis(300);
    let builder = Client::builder().deadline(deadline);
    let client = audit_log.recording(builder.connect(&harness.url).await.unwrap());
    join_all((1..=10).map(|user| client.hold_cart(client.new_cart(product, user, 1), None))).await
}

/// As long as the real log thread cannot sync, the server must not answer that a cart is held.
#[test]
fn no_cart_is_held_while_the_log_cannot_be_synced() {
    // A net thread that writes the log cannot answer while it is blocked, not even too early. Only
    // the second setting makes sure that another thread writes.
    block_the_log("--write-on-net-thread=true");
    block_the_log("--write-on-net-thread=false");
}

fn block_the_log(flag: &str) {
    run(async {
        let mut harness = ServerHarness::start(seed(), &[&FLAGS[..], &[flag]].concat()).await;
        let client = harness.client().await;
        let audit_log = harness.open_sale(&client, &PRODUCTS).await;
        let product = *audit_log.products().last().unwrap();
        assert!(
            hold_ten(&harness, &audit_log, product)
                .await
                .iter()
                .all(|outcome| outcome.is_some_and(OutcomeClaim::is_held))
        );
        // The fail point blocks the log thread as long as this file exists.
        let file = harness.dir.path().join("hold");
        for point in ["log.write", "log.sync"] {
            harness.kill();
            harness.restart_with(&[(PLAN_VARIABLE, &format!("{point}=block:{}", file.display()))]);
            assert!(client.product(product).await.unwrap().is_some());
            File::create(&file).unwrap();
            let outcomes = hold_ten(&harness, &audit_log, product).await;
            assert!(
                !outcomes.iter().any(|outcome| outcome.is_some_and(OutcomeClaim::is_held)),
                "{point}: {outcomes:?}"
            );
            std::fs::remove_file(&file).unwrap();
            assert!(
                hold_ten(&harness, &audit_log, product)
                    .await
                    .iter()
                    .all(|outcome| outcome.is_some_and(OutcomeClaim::is_held))
            );
            harness.audit(&audit_log).await;
        }
    });
}
