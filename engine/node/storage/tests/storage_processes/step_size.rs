//! One step of the sled store must write less than one of sled's segments of 8 MiB, so that sled
//! starts at most one new segment between two syncs.
//!
//! The kernel counts the bytes that a whole process has written. So a child process measures them.

use std::fs;
use std::process::Command;

use sluice_storage::wal::{Backend, ENTRY_DATA_MAX, STEP_BYTES_MAX, STEP_RECORDS_MAX};
use sluice_testkit::sample_log::{close, create_store, entry, log_step};

use crate::{DIR_VARIABLE, child_command, child_dir};

const SEGMENT_LEN: u64 = 8 << 20;

fn bytes_written() -> u64 {
    let io = fs::read_to_string("/proc/self/io").unwrap();
    let line = io.lines().find_map(|line| line.strip_prefix("wchar: ")).unwrap();
    line.parse().unwrap()
}

#[test]
fn child_measures_steps() {
    let Some(dir) = child_dir() else { return };
    let mut store = create_store(&dir, Backend::Sled);
    let (mut end, mut term, mut compact_to) = (0_u64, 1, 0);
    let mut rng = fastrand::Rng::with_seed(0x5eed);
    let mut written_max = 0;
    for round in 0..500 {
        // The steps consist of entries of maximum size, then of tiny ones, then of entries of
        // random sizes.
        let mut new = Vec::new();
        let mut bytes = 0;
        let mut from = end;
        if round % 25 == 24 {
            let back = rng.u64(..12).min(end - compact_to);
            from = end - back;
            term += 1;
        }
        while new.len() < STEP_RECORDS_MAX {
            let len = match round / 10 % 3 {
                0 => ENTRY_DATA_MAX,
                1 => 40,
                _ => rng.usize(..ENTRY_DATA_MAX),
            };
            bytes += len + 128;
            if bytes > STEP_BYTES_MAX {
                break;
            }
            new.push(entry(from + 1 + new.len() as u64, term, len));
        }
        end = from + new.len() as u64;
        let mut step = log_step(new, term, compact_to);
        compact_to = compact_to.max(end.saturating_sub(40 + rng.u64(..200)).min(from));
        step.compact_to = compact_to;
        let before = bytes_written();
        store.append(&step).unwrap();
        written_max = written_max.max(bytes_written() - before);
    }
    assert!(written_max > STEP_BYTES_MAX as u64, "the written bytes were not counted");
    assert!(written_max < SEGMENT_LEN, "one step wrote {written_max} bytes");
    close(store);
}

#[test]
#[cfg_attr(not(target_os = "linux"), ignore = "needs Linux: /proc")]
fn a_step_writes_less_than_a_segment() {
    let dir = tempfile::tempdir().unwrap();
    let command = child_command("step_size::child_measures_steps");
    let mut child = Command::new(&command[0]);
    let output = child.args(&command[1..]).env(DIR_VARIABLE, dir.path()).output().unwrap();
    let text = [output.stdout, output.stderr].concat();
    let text = String::from_utf8_lossy(&text);
    // The exit code is also 0 if no test has this name, so the output is checked too.
    assert!(output.status.success() && text.contains("1 passed"), "{text}");
}
