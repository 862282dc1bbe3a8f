//! A process that writes the log is killed, panics, or runs out of disk space. The log must then
//! contain everything that the process has acknowledged.

use std::env;
use std::io::{self, BufRead, BufReader, Write};
use std::os::unix::process::ExitStatusExt;
use std::path::Path;
use std::process::{Child, ChildStdout, Command, Stdio};
use std::time::Duration;

use sluice_storage::data_dir::{DataDir, DataDirError};
use sluice_storage::wal::guard::{self, GuardError};
use sluice_storage::wal::{Backend, StoreError};
use sluice_testkit::sample_log::{close, is_same_log, log_after, open, workload_step};

use crate::{DIR_VARIABLE, child_command, child_dir};

/// A child process prints this text and the append's number after each successful append.
const ACKNOWLEDGED: &str = "acknowledged ";

const BACKEND_VARIABLE: &str = "SLUICE_TEST_BACKEND";

/// Maximum length of an entry's data in the workload, in bytes.
const LEN_MAX: u64 = 5000;

/// The signal that ends a process when it aborts.
const SIGABRT: i32 = 6;

/// Prefix of the line that a child prints before it ends with an error.
const STOPPED: &str = "stopped: ";

fn spawn(command: &[String], data_dir: &Path, backend: Backend) -> (Child, BufReader<ChildStdout>) {
    let mut child = Command::new(&command[0])
        .args(&command[1..])
        .env(DIR_VARIABLE, data_dir)
        .env(BACKEND_VARIABLE, backend.name())
        .stdout(Stdio::piped())
        .stderr(Stdio::null())
        .spawn()
        .unwrap();
    let lines = BufReader::new(child.stdout.take().unwrap());
    (child, lines)
}

/// Reads lines until `is_last` returns true. Returns the last acknowledged number, if there is one.
fn read_until(lines: &mut impl BufRead, mut is_last: impl FnMut(&str) -> bool) -> Option<u64> {
    let mut last = None;
    let mut line = String::new();
    while lines.read_line(&mut line).unwrap() > 0 {
        // The test harness may have written text before the child's first line.
        if let Some((_, number)) = line.trim().rsplit_once(ACKNOWLEDGED) {
            last = Some(number.parse().unwrap());
        }
        if is_last(line.trim()) {
            break;
        }
        line.clear();
    }
    last
}

/// Prints a line for the parent process.
fn print_line(text: &str) {
    let mut out = io::stdout().lock();
    writeln!(out, "{text}").unwrap();
    out.flush().unwrap();
}

#[test]
fn child_appends() {
    let Some(dir) = child_dir() else { return };
    let backend: Backend = env::var(BACKEND_VARIABLE).unwrap().parse().unwrap();
    let mut store = match backend.create(&dir).and_then(|()| open(&dir)) {
        Ok((store, _)) => store,
        Err(error) => return print_line(&format!("{STOPPED}{error:?}")),
    };
    for number in 0.. {
        match store.append(&workload_step(number, LEN_MAX)) {
            Ok(_) => print_line(&format!("{ACKNOWLEDGED}{number}")),
            Err(error) => {
                let retry = store.append(&workload_step(number, LEN_MAX));
                assert!(matches!(retry, Err(StoreError::Poisoned { .. })));
                return print_line(&format!("{STOPPED}{error:?}"));
            }
        }
    }
}

/// Opens the log and prints the number of the last append that it contains.
#[test]
fn child_prints_last_append() {
    let Some(dir) = child_dir() else { return };
    let (store, found) = open(&dir).unwrap();
    let steps =
        (0..).find(|count| is_same_log(&found, &log_after(*count, LEN_MAX)) || *count > 100_000);
    print_line(&format!("{ACKNOWLEDGED}{}", steps.unwrap() - 1));
    close(store);
}

#[test]
fn child_holds_the_directory() {
    let Some(dir) = child_dir() else { return };
    let _held = DataDir::open(&dir).unwrap();
    print_line("held");
    // The child ends when it is killed, or when the parent has ended.
    let _ = io::stdin().lock().read_line(&mut String::new());
}

#[test]
fn child_panics_twice() {
    if child_dir().is_none() {
        return;
    }
    guard::install_abort_hook();
    let guarded: Result<(), GuardError> =
        guard::run(Duration::from_secs(60), || panic!("within the guard"));
    print_line(&format!("{STOPPED}{guarded:?}"));
    // The test harness catches this panic, but the abort hook runs first.
    let _ = std::thread::spawn(|| panic!("anywhere else")).join();
    print_line("and went on");
}

#[test]
fn a_panic_aborts_the_process_except_in_guarded_code() {
    let dir = tempfile::tempdir().unwrap();
    let (mut child, mut lines) =
        spawn(&child_command("crashes::child_panics_twice"), dir.path(), Backend::Sled);
    let mut printed = Vec::new();
    read_until(&mut lines, |line| {
        printed.push(line.to_owned());
        false
    });
    assert!(
        printed.iter().any(|line| line.contains("Panicked(\"within the guard\")")),
        "{printed:?}"
    );
    assert!(!printed.iter().any(|line| line.contains("went on")), "{printed:?}");
    assert_eq!(child.wait().unwrap().signal(), Some(SIGABRT));
}

#[test]
fn a_killed_process_loses_no_acknowledged_append() {
    for (kill_after, backend) in
        [0, 9, 60, 150, 400].into_iter().flat_map(|n| Backend::ALL.map(|b| (n, b)))
    {
        let dir = tempfile::tempdir().unwrap();
        let (mut child, mut lines) =
            spawn(&child_command("crashes::child_appends"), dir.path(), backend);
        let target = format!("{ACKNOWLEDGED}{kill_after}");
        read_until(&mut lines, |line| line.ends_with(&target));
        child.kill().unwrap();
        child.wait().unwrap();
        // Appends count from 0, so `last + 1` appends were acknowledged. One more may have become
        // durable before the child could print its number.
        let last = read_until(&mut lines, |_| false).unwrap_or(kill_after).max(kill_after);
        let (store, found) = open(dir.path()).unwrap();
        assert!(
            is_same_log(&found, &log_after(last + 1, LEN_MAX))
                || is_same_log(&found, &log_after(last + 2, LEN_MAX)),
            "after {last}: {:?} to {:?}",
            found.first_index,
            found.entries.last().map(|e| e.index)
        );
        close(store);
    }
}

/// Runs `child_appends` until the disk is full. `script` limits the disk space, and then runs the
/// child's command line, which it receives as `"$@"`. Returns the last append that was
/// acknowledged.
fn run_until_full(
    script: &str,
    data_dir: &Path,
    backend: Backend,
) -> (Option<u64>, BufReader<ChildStdout>, Child) {
    let mut command: Vec<String> =
        ["bash", "-c", script, "bash"].iter().map(|s| (*s).to_owned()).collect();
    command.extend(child_command("crashes::child_appends"));
    let (child, mut lines) = spawn(&command, data_dir, backend);
    let mut stopped = String::new();
    let last = read_until(&mut lines, |line| {
        stopped = line.to_owned();
        line.contains(STOPPED)
    });
    assert!(stopped.contains("DiskFull"), "{script}: {stopped:?}");
    (last, lines, child)
}

#[test]
fn a_file_size_limit_stops_the_store_without_a_loss() {
    // Limits of the file size, in KiB. With 1,800 KiB, sled fails while it creates its first
    // segment. With 20,000 KiB, it fails in its third segment. The segment store cannot create its
    // second segment with 4,096 KiB, and cannot create its fourth with 20,000 KiB.
    let limits = [
        (1800, Backend::Sled),
        (20_000, Backend::Sled),
        (4096, Backend::Segments),
        (20_000, Backend::Segments),
    ];
    for (limit, backend) in limits {
        let dir = tempfile::tempdir().unwrap();
        // The process must ignore SIGXFSZ to receive an error instead.
        let script = format!("trap '' XFSZ; ulimit -f {limit}; exec \"$@\"");
        let (last, _lines, mut child) = run_until_full(&script, dir.path(), backend);
        assert!(child.wait().unwrap().success(), "a full store can be closed");
        let (store, found) = open(dir.path()).unwrap();
        assert!(
            is_same_log(&found, &log_after(last.map_or(0, |last| last + 1), LEN_MAX)),
            "after {last:?}"
        );
        close(store);
    }
}

#[test]
#[ignore = "mounts a small file system"]
fn a_full_file_system_stops_the_store_without_a_loss() {
    for backend in Backend::ALL {
        let dir = tempfile::tempdir().unwrap();
        // The workload compacts old entries, and the log then deletes the unused segments. So the
        // file system becomes full only if it is smaller than two segments.
        let size = match backend {
            Backend::Sled => "20m",
            Backend::Segments => "7m",
        };
        // The mount is visible only inside `unshare`. So the same script also enlarges the file
        // system, and then starts the child that reads the log.
        let script = format!(
            "exec unshare -rm bash -c 'mount -t tmpfs -o size={size} tmpfs \"${DIR_VARIABLE}\" && \"$@\" && \
         mount -o remount,size=200m \"${DIR_VARIABLE}\" && \"$1\" --exact crashes::child_prints_last_append --nocapture' bash \"$@\""
        );
        let probe = Command::new("unshare").args(["-rm", "true"]).status();
        assert!(
            probe.is_ok_and(|status| status.success()),
            "this test mounts a small file system: run it as root, or allow it with \
              `sysctl kernel.unprivileged_userns_clone=1`"
        );
        let (last, mut lines, mut child) = run_until_full(&script, dir.path(), backend);
        let found = read_until(&mut lines, |_| false);
        assert!(child.wait().unwrap().success());
        assert!(last.is_some(), "some appends succeeded");
        assert_eq!(found, last);
    }
}

#[test]
fn a_second_process_is_refused_with_the_id_of_the_first() {
    let dir = tempfile::tempdir().unwrap();
    let command = child_command("crashes::child_holds_the_directory");
    let mut child = Command::new(&command[0])
        .args(&command[1..])
        .env(DIR_VARIABLE, dir.path())
        .stdin(Stdio::piped())
        .stdout(Stdio::piped())
        .spawn()
        .unwrap();
    let mut lines = BufReader::new(child.stdout.take().unwrap());
    read_until(&mut lines, |line| line.ends_with("held"));
    match DataDir::open(dir.path()) {
        Err(error @ DataDirError::Locked { .. }) => {
            let expected = format!("in use by process {}", child.id());
            assert!(error.to_string().contains(&expected), "{error}");
        }
        other => panic!("{other:?}"),
    }
    child.kill().unwrap();
    child.wait().unwrap();
    // The kernel releases the lock when the process ends. The lock file with the process id
    // remains.
    DataDir::open(dir.path()).unwrap();
    Backend::Sled.create(dir.path()).unwrap();
}
