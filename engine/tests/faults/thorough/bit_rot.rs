//! Bit rot: a test damages one place in the files of a real node and starts the real server on
//! them.
//!
//! A damage is a changed byte, a sector that reads as zeros, or a page that was written to the
//! place of another one.
//!
//! The server must either serve with all answered requests intact, or name the damaged file and
//! refuse to serve. It must never answer wrongly, crash without a message, or hang. Two data
//! directories are damaged: one after a clean stop, and one after SIGKILL under load. Only the
//! second one may lose requests, and only if the log is damaged after the sync mark. The server
//! cannot distinguish such damage from a write that the kill has interrupted. The report counts
//! these cases. `SLUICE_ROT_FLIPS` sets the number of damages. The test needs `strace` to record
//! the file operations.

use std::env;
use std::fmt::Write;
use std::sync::Mutex;
use std::thread;

use fastrand::Rng;

use crate::power::disk::{DiskCall, SECTOR_LEN};
use crate::power::oracle::Oracle;
use crate::power::record::TraceEvent;
use crate::power::recorded_run::{RecordedRun, Recordings, RunEnding, RunScript};
use crate::power::recovery::{RecoveryResult, SYNC_MARK, check_recovery, log_file};
use crate::power::traffic::CompletedFrame;
use crate::power::tree::{Content, Ino, PAGE_LEN, Tree};

/// Number of damages if `SLUICE_ROT_FLIPS` is not set.
const DAMAGES: usize = 160;

/// Threads that start servers on damaged directories.
const WORKERS: usize = 2;

/// sled can loop for ever on a damaged file. After this time the server gives up.
const OPEN_TIMEOUT: &[&str] = &["--log-open-timeout", "5s"];

/// The first and the last bytes of a page, this many each, are damaged more often than the others.
const EDGE_LEN: u64 = 64;

/// An undamaged data directory.
struct IntactDirectory {
    name: &'static str,
    tree: Tree,
    oracle: Oracle,
    /// The expected state if everything after the sync mark is lost. `None` after a clean stop,
    /// when nothing may be lost.
    at_sync_mark: Option<Oracle>,
}

/// What is wrong with a file.
#[derive(Clone, Copy, Debug)]
enum Damage {
    /// Flipped bits in one byte.
    Flip { at: u64, mask: u8 },
    /// A sector that reads as zeros.
    Zeroed { at: u64 },
    /// A page that was written to the place of another one.
    Misdirected { from: u64, to: u64 },
}

impl Damage {
    fn apply(self, content: &mut Content) {
        match self {
            Self::Flip { at, mask } => content.flip(at, mask),
            Self::Zeroed { at } => {
                let sector = at / SECTOR_LEN * SECTOR_LEN;
                content.zero(sector, (sector + SECTOR_LEN).min(content.len()));
            }
            Self::Misdirected { from, to } => {
                let page = content.read(from, PAGE_LEN.min(content.len() - from.max(to)));
                content.put(to, &page);
            }
        }
    }
}

#[derive(Default, Debug)]
struct DamageCounts {
    intact: usize,
    refused: usize,
    lost_after_sync_mark: usize,
    wrong: Vec<String>,
}

/// Records two directories: one after a clean stop, and one after killing a server that was started
/// on a copy of the first.
fn record_directories(recordings: &Recordings, rng: &mut Rng) -> [IntactDirectory; 2] {
    let script =
        |name: &str, puts, ending| RunScript { name: name.to_owned(), orders: 20, puts, ending };
    let stopped = recordings.record(
        &script("stopped", 2, RunEnding::StopUnderLoad),
        Tree::empty(),
        Oracle::default(),
        rng,
    );
    let killed = recordings.record(
        &script("killed", 24, RunEnding::Kill),
        stopped.final_tree.clone(),
        stopped.after.clone(),
        rng,
    );
    let at_sync_mark = Some(at_sync_mark(&killed));
    [
        IntactDirectory {
            name: "stopped",
            tree: stopped.final_tree,
            oracle: stopped.after,
            at_sync_mark: None,
        },
        IntactDirectory {
            name: "killed",
            tree: killed.final_tree,
            oracle: killed.after,
            at_sync_mark,
        },
    ]
}

/// Returns an oracle that knows only the answers that were sent before the last sync of the sync
/// mark. All other requests may have taken effect or not.
fn at_sync_mark(run: &RecordedRun) -> Oracle {
    let is_sync_mark = |event: &TraceEvent| matches!(event, TraceEvent::Ended(_, DiskCall::Sync { path, .. }) if path.ends_with(SYNC_MARK));
    let ended = run
        .events
        .iter()
        .rposition(is_sync_mark)
        .expect("the server writes the sync mark when it starts");
    let TraceEvent::Ended(call, _) = &run.events[ended] else {
        unreachable!("the step was found above")
    };
    let start =
        |event: &TraceEvent| matches!(event, TraceEvent::Started(number, _) if number == call);
    let start = run.events.iter().position(start).unwrap();
    let mut oracle = run.before.clone();
    for (number, event) in run.events.iter().enumerate() {
        let TraceEvent::Traffic(frames) = event else { continue };
        let known_frames = frames
            .iter()
            .filter(|frame| number < start || matches!(frame, CompletedFrame::Request(_)));
        known_frames.for_each(|frame| oracle.record(frame));
    }
    oracle
}

/// Draws random damages. About half of them are in the first or the last used page of a file.
fn damages(directory: &IntactDirectory, count: usize, rng: &mut Rng) -> Vec<(Ino, Damage)> {
    let files: Vec<Ino> = directory.tree.files().into_iter().map(|(_, ino)| ino).collect();
    let mut damages = Vec::new();
    for number in 0.. {
        if damages.len() == count {
            break;
        }
        // Each file gets the same number of damages, however small it is.
        let file = files[number % files.len()];
        let content = directory.tree.file(file);
        let used = content.used();
        if used.is_empty() {
            continue;
        }
        let page = match rng.usize(..4) {
            0 => used[0],
            1 => used[used.len() - 1],
            _ => used[rng.usize(..used.len())],
        };
        let within = match rng.usize(..3) {
            0 => rng.usize(..EDGE_LEN as usize),
            1 => PAGE_LEN as usize - 1 - rng.usize(..EDGE_LEN as usize),
            _ => rng.usize(..PAGE_LEN as usize),
        };
        let at = (page + within as u64) % content.len();
        let damage = match rng.usize(..8) {
            0 => Damage::Zeroed { at },
            1 => Damage::Misdirected { from: used[rng.usize(..used.len())], to: page },
            2..5 => Damage::Flip { at, mask: 1 << rng.usize(..8) },
            _ => Damage::Flip { at, mask: 1 + rng.u8(..255) },
        };
        damages.push((file, damage));
    }
    damages
}

fn check_damage(
    directory: &IntactDirectory,
    (file, damage): (Ino, Damage),
    counts: &Mutex<DamageCounts>,
) {
    let mut tree = directory.tree.clone();
    damage.apply(tree.file_mut(file));
    let recover = |oracle: &Oracle| {
        let dir = sluice_testkit::memory_dir();
        tree.store(dir.path());
        check_recovery(dir.path(), oracle, OPEN_TIMEOUT)
    };
    let result = recover(&directory.oracle);
    let files = tree.files();
    let (name, _) = files.iter().find(|(_, ino)| *ino == file).unwrap();
    let is_allowed = |result: &RecoveryResult| {
        let in_log = name.ends_with(log_file()) && matches!(result, RecoveryResult::Failed(_));
        in_log
            && directory
                .at_sync_mark
                .as_ref()
                .is_some_and(|oracle| recover(oracle) == RecoveryResult::Recovered)
    };
    let is_allowed = is_allowed(&result);
    let mut counts = counts.lock().unwrap();
    match result {
        RecoveryResult::Recovered => counts.intact += 1,
        RecoveryResult::Refused(_) => counts.refused += 1,
        RecoveryResult::Failed(_) if is_allowed => counts.lost_after_sync_mark += 1,
        RecoveryResult::Failed(reason) => {
            counts.wrong.push(format!("{}: {name}: {damage:?}:\n{reason}", directory.name));
        }
    }
}

#[test]
#[ignore = "needs strace, and takes some seconds"]
fn damage_is_noticed_or_harmless() {
    let seed = env::var("SLUICE_TEST_SEED")
        .map_or_else(|_| getrandom::u64().unwrap(), |seed| seed.parse().unwrap());
    eprintln!("SLUICE_TEST_SEED={seed}");
    let count = env::var("SLUICE_ROT_FLIPS").map_or(DAMAGES, |flips| flips.parse().unwrap());
    let mut rng = Rng::with_seed(seed);
    let recordings = Recordings::open();
    let mut report = String::new();
    for directory in record_directories(&recordings, &mut rng) {
        let counts = Mutex::new(DamageCounts::default());
        let damages = damages(&directory, count / 2, &mut rng);
        thread::scope(|scope| {
            for worker in 0..WORKERS {
                let (directory, damages, counts) = (&directory, &damages, &counts);
                scope.spawn(move || {
                    damages
                        .iter()
                        .skip(worker)
                        .step_by(WORKERS)
                        .for_each(|damage| check_damage(directory, *damage, counts));
                });
            }
        });
        let counts = counts.into_inner().unwrap();
        let DamageCounts { intact, refused, lost_after_sync_mark, wrong } = &counts;
        writeln!(
            report,
            "{}: {} damages: {intact} harmless, {refused} refused, {lost_after_sync_mark} after the sync mark, {} wrong",
            directory.name,
            damages.len(),
            wrong.len()
        )
        .unwrap();
        eprint!("{report}");
        assert!(wrong.is_empty(), "{report}{}", wrong.join("\n"));
        assert!(*intact > 0 && *refused > 0, "{report}");
    }
}
