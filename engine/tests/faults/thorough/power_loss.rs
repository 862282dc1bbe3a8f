//! Simulates power losses: the test records a real node under load, computes what a disk may
//! contain after a power loss at any moment, and starts the real server with this state.
//!
//! Such a disk state is called an *image* here. Any unsynced data may be missing in it, but the
//! server must still have the outcome of each answered request. The server must also start: an
//! error at startup is a failure too. CI checks 240 images. `SLUICE_POWER_IMAGES=10000` selects a
//! long run, and docs/internals/testing.md explains how to repeat a single image. The test needs
//! strace.

use std::env;

use fastrand::Rng;

use crate::power::disk::{CrashDisk, DurabilityModel, IgnoredSyncs, LossPattern, MODELS, PATTERNS};
use crate::power::oracle::Oracle;
use crate::power::plan::{ImagePlan, ImageSummary};
use crate::power::record::TraceEvent;
use crate::power::recorded_run::{RecordedRun, Recordings, RunEnding, RunScript};
use crate::power::recovery::{RecoveryResult, check_recovery, log_file};
use crate::power::tree::Tree;

/// Number of images in a short run.
const IMAGES: usize = 240;

fn seed() -> u64 {
    let seed = env::var("SLUICE_TEST_SEED")
        .map_or_else(|_| getrandom::u64().unwrap(), |seed| seed.parse().unwrap());
    eprintln!("SLUICE_TEST_SEED={seed}");
    seed
}

fn script(name: &str, orders: usize, puts: usize, ending: RunEnding) -> RunScript {
    RunScript { name: name.to_owned(), orders, puts, ending }
}

/// Records a first start and a clean stop under load.
fn record_first_start(recordings: &Recordings, rng: &mut Rng) -> RecordedRun {
    recordings.record(
        &script("first", 25, 0, RunEnding::StopUnderLoad),
        Tree::empty(),
        Oracle::default(),
        rng,
    )
}

/// Simulates a kill of the run `killed` at the trace event `event`. Then records a second start on
/// the files that the kill has left.
fn record_second_start(
    recordings: &Recordings,
    killed: &RecordedRun,
    event: usize,
    rng: &mut Rng,
) -> RecordedRun {
    recordings.resume(
        &script(&format!("resumed-{event}"), 3, 0, RunEnding::Kill),
        killed,
        event,
        rng,
    )
}

/// Returns the disk at a power loss after an event, and the outcomes that must be on it.
fn replay_until(run: &RecordedRun, event: usize, model: DurabilityModel) -> (CrashDisk, Oracle) {
    let mut disk = CrashDisk::new(
        run.base.clone(),
        model == DurabilityModel::Journal,
        IgnoredSyncs::default(),
    );
    let mut oracle = run.before.clone();
    for event in &run.events[..=event] {
        match event {
            TraceEvent::Started(call, step) => disk.start_call(*call, step),
            TraceEvent::Ended(call, step) => disk.end_call(*call, step),
            TraceEvent::Traffic(frames) => frames.iter().for_each(|frame| oracle.record(frame)),
            TraceEvent::StopSignal => {}
        }
    }
    (disk, oracle)
}

/// Returns the state that a power loss after an event leaves.
fn lose_power(run: &RecordedRun, event: usize, rng: &mut Rng) -> (Tree, Oracle) {
    let model = MODELS[rng.usize(..MODELS.len())];
    let pattern = PATTERNS[rng.usize(..PATTERNS.len())];
    let (disk, oracle) = replay_until(run, event, model);
    (disk.image(model, pattern, rng), oracle)
}

/// Records the life of a node: its first start, a busy time with snapshots, and starts after power
/// losses, which are interrupted again. `size` multiplies the number of orders and of starts.
fn record_runs(recordings: &Recordings, size: usize, rng: &mut Rng) -> Vec<RecordedRun> {
    let first = record_first_start(recordings, rng);
    let busy = script("busy", 40 * size, 64, RunEnding::Kill);
    let busy = recordings.record(&busy, first.final_tree.clone(), first.after.clone(), rng);
    let created =
        first.events.iter().position(|event| matches!(event, TraceEvent::Traffic(_))).unwrap();
    let resumed = record_second_start(recordings, &first, rng.usize(..created.max(1)), rng);
    let mut runs = vec![first, busy, resumed];
    for number in 0..3 * size {
        // Every third run continues the previous one. This simulates several power losses in a row.
        let from = match number % 3 {
            0 => &runs[1],
            1 => &runs[0],
            _ => runs.last().unwrap(),
        };
        let (base, before) = lose_power(from, rng.usize(..from.events.len()), rng);
        let ending = [RunEnding::Kill, RunEnding::Stop, RunEnding::StopUnderLoad][rng.usize(..3)];
        runs.push(recordings.record(
            &script(&format!("again-{number}"), 2 + size, 0, ending),
            base,
            before,
            rng,
        ));
    }
    for run in &runs {
        eprintln!("run {}: {} events, {} answers", run.name, run.events.len(), run.after.answers);
    }
    runs
}

#[test]
#[ignore = "needs strace, takes half a minute"]
fn a_power_loss_loses_nothing_that_was_answered() {
    let seed = seed();
    let images = env::var("SLUICE_POWER_IMAGES").map_or(IMAGES, |images| images.parse().unwrap());
    // A long run needs more events at which the power can fail.
    let size = 1 + images / 1_500;
    let recordings = Recordings::open();
    let runs = record_runs(&recordings, size, &mut Rng::with_seed(seed));
    let summary = ImagePlan::new(&runs, seed).run(images);
    eprintln!("{summary}");
    summary.assert_all_correct();
}

/// Regression test. An earlier version created the data directory, and was killed before it synced
/// the parent directory. The next start found the directory and did not sync the parent either. The
/// same happens if the operator has created the directory.
#[test]
#[ignore = "needs strace"]
fn an_existing_data_directory_is_as_durable_as_a_new_one() {
    let recordings = Recordings::open();
    let mut rng = Rng::with_seed(seed());
    let first = record_first_start(&recordings, &mut rng);
    let resumed = record_second_start(&recordings, &first, first.first_directory(), &mut rng);
    let (disk, oracle) = replay_until(&resumed, resumed.events.len() - 1, DurabilityModel::Strict);
    assert!(oracle.answers > 0, "the second start answers requests");
    let dir = sluice_testkit::memory_dir();
    disk.image(DurabilityModel::Strict, LossPattern::Nothing, &mut rng).store(dir.path());
    assert_eq!(
        check_recovery(dir.path(), &oracle, &[]),
        RecoveryResult::Recovered,
        "unsynced data:\n{disk:?}"
    );
}

/// Number of images in one batch of the test `a_disk_that_ignores_syncs_is_noticed`. With segment
/// files and a disk that ignores all syncs, usually only one to seven images of a batch show a lost
/// answer. The others have lost nothing, or the server refuses to start with them. So one batch may
/// not be enough.
const BATCH: usize = 40;

/// The test fails if it has not found the error after this many batches.
const BATCHES_MAX: u64 = 10;

/// Checks batches of images from a plan that `manipulate` has changed. Returns whether `shows` is
/// true for the summary of any batch.
fn any_batch_shows(
    runs: &[RecordedRun],
    seed: u64,
    manipulate: impl Fn(ImagePlan<'_>) -> ImagePlan<'_>,
    shows: impl Fn(&ImageSummary) -> bool,
) -> bool {
    (0..BATCHES_MAX).any(|batch| {
        let summary = manipulate(ImagePlan::new(runs, seed.wrapping_add(batch))).run(BATCH);
        eprintln!("{summary}");
        shows(&summary)
    })
}

#[test]
#[ignore = "needs strace, takes half a minute"]
fn a_disk_that_ignores_syncs_is_noticed() {
    let seed = seed();
    let recordings = Recordings::open();
    let mut rng = Rng::with_seed(seed);
    let runs = [record_first_start(&recordings, &mut rng)];
    let ignoring = |syncs_of: &[&str], directory_syncs| IgnoredSyncs {
        syncs_of: syncs_of.iter().map(|name| (*name).to_owned()).collect(),
        directory_syncs,
    };
    let finds_error = |found: &ImageSummary| found.refused.len() + found.failed.len() > 0;
    // An id with an outdated state (`wrong`) also counts as lost data.
    let is_lost = |report: &String| ["lost: ", "wrong: "].iter().any(|word| report.contains(word));
    let lost = |found: &ImageSummary| found.failed.iter().any(is_lost);
    let log = any_batch_shows(
        &runs,
        seed,
        |plan| plan.with_ignored_syncs(ignoring(&[log_file()], false)),
        finds_error,
    );
    assert!(log, "ignored syncs of the log were not detected");
    let names = any_batch_shows(
        &runs,
        seed,
        |plan| plan.with_ignored_syncs(ignoring(&[], true)),
        finds_error,
    );
    assert!(names, "ignored syncs of directories were not detected");
    // Now the syncs of all files are ignored. If the sync mark is lost together with the end of the
    // log, the server cannot detect the loss. Only the comparison with the answers shows it.
    let all =
        any_batch_shows(&runs, seed, |plan| plan.with_ignored_syncs(ignoring(&[""], false)), lost);
    assert!(all, "ignored syncs of all files were not detected");
    let early = any_batch_shows(&runs, seed, |plan| plan.with_early_answers(8), lost);
    assert!(early, "answers before the sync were not detected");
    // Recovery recreates the events after the newest snapshot, so only older ones can be lost. The
    // first run has almost no snapshots, so a busy run is needed.
    let [first] = runs;
    let busy = script("busy", 40, 64, RunEnding::Kill);
    let busy = recordings.record(&busy, first.final_tree.clone(), first.after.clone(), &mut rng);
    let events = any_batch_shows(
        &[busy],
        seed,
        |plan| plan.with_ignored_syncs(ignoring(&[".events"], false)),
        lost,
    );
    assert!(events, "ignored syncs of events were not detected");
}
