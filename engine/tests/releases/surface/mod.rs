//! The *surface* of a binary is what scripts and monitoring can rely on: commands, flags, settings,
//! routes, JSON fields, statuses and metrics. It can only grow.
//!
//! - `help`: the items in the help of the command line, and the settings
//! - `steps`: runs a file of steps against real processes; `ports`: the steps that use a socket
//! - `visitor`: sends requests to a door
//! - `items`: converts JSON, metrics and the OpenAPI document to items
//!
//! Each release has a folder in `data/surface/`. Its `*.steps` say what a user of this release
//! does. Its `*.txt` list what the real binary has shown then, one item in each line. These files
//! never change. From the third release on, a folder has only what its release has added. The
//! folder `unreleased` has what was added since. For a new command, add steps there.

mod help;
mod items;
mod ports;
mod steps;
pub mod visitor;

use std::collections::BTreeSet;
use std::path::{Path, PathBuf};
use std::{env, fs, thread};

/// Items in the order of the alphabet.
type Items = BTreeSet<String>;

/// The released commits. Each has a folder.
const RELEASES: [&str; 7] =
    ["cfa2960", "71fa258f", "856d6e24", "eeea3107", "93e47def", "126ceb9d", "0cc466a9"];
/// So many lists stand alone, because the second release cannot run the steps of the first.
const STANDING_ALONE: usize = 2;
const UNRELEASED: &str = "unreleased";

/// The two parts of the surface: one needs only the binary, the other also PostgreSQL and NATS.
const NODE: &str = "node";
const SERVICES: &str = "services";

const RECORD_COMMAND: &str =
    "SLUICE_RECORD=1 cargo test --workspace --test releases -- --include-ignored the_surface";

#[test]
fn the_surface_of_the_commands_and_the_ports_only_grows() {
    check_growth(NODE);
}

#[test]
#[ignore = "needs PostgreSQL and NATS"]
fn the_surface_of_the_sink_and_the_relay_only_grows() {
    check_growth(SERVICES);
}

/// The list of a release, for one part of the surface.
pub fn recorded(release: &str, part: &str) -> Items {
    read_list(&path(release, part, "txt"))
}

/// The error for a command that a release did not have, and that exists now.
const WAS_UNKNOWN: &str = "step redis GET stock -> ERR";

fn check_growth(part: &str) {
    let lists = RELEASES.map(|release| promised(recorded(release, part)));
    let released: Items = lists.iter().flatten().cloned().collect();
    let folders = [&RELEASES[..], &[UNRELEASED]].concat();
    let found = collect(Path::new(env!("CARGO_BIN_EXE_sluice")), part, &folders, &released);
    let found = promised(found);

    // Only the first release has exceptions.
    let not_kept = read_list(&path(RELEASES[0], "not-kept", "txt"));
    let mut complaints = Vec::new();
    for (release, list) in RELEASES.into_iter().zip(&lists) {
        let is_excused = |item: &&String| release == RELEASES[0] && not_kept.contains(*item);
        let missing =
            list.difference(&found).filter(|item| !is_excused(item) && *item != WAS_UNKNOWN);
        complaints
            .extend(missing.map(|item| format!("{release} has, and this build lacks: {item}")));
    }
    let kept = not_kept.intersection(&found);
    complaints.extend(kept.map(|item| format!("not-kept.txt lists, but this build has: {item}")));
    assert!(complaints.is_empty(), "\n{}\n", complaints.join("\n"));

    let (added, list) = (&found - &released, path(UNRELEASED, part, "txt"));
    if env::var_os("SLUICE_RECORD").is_some() {
        write_list(&list, &added);
    }
    let recorded = read_list(&list);
    let (new, gone) = (&added - &recorded, &recorded - &added);
    assert!(
        added == recorded,
        "{} is out of date.\nnew: {new:#?}\ngone: {gone:#?}\nIf this is intended, run: \
         {RECORD_COMMAND}",
        list.display()
    );
}

/// Removes the headers that tell NATS where to store a message. They are not for readers, and
/// depend on the version of NATS and on the timing.
fn promised(mut items: Items) -> Items {
    let headers = [" header Nats-Expected-Last-", " header Nats-Batch-"];
    items.retain(|item| !headers.iter().any(|header| item.contains(header)));
    items
}

/// Runs the steps of these folders, each with its own node. The help omits old names, so the
/// commands, flags and settings in `expected` are also tried.
fn collect(binary: &Path, part: &str, folders: &[&str], expected: &Items) -> Items {
    thread::scope(|scope| {
        let run = |folder: &&str| {
            let file = path(folder, part, "steps");
            scope.spawn(move || steps::run_file(binary, &file))
        };
        let runs: Vec<_> = folders.iter().map(run).collect();
        let mut found = if part == NODE { help::collect(binary, expected) } else { Items::new() };
        found.extend(runs.into_iter().flat_map(|run| run.join().unwrap()));
        found
    })
}

fn path(folder: &str, name: &str, extension: &str) -> PathBuf {
    let surface = Path::new(env!("CARGO_MANIFEST_DIR")).join("tests/releases/data/surface");
    surface.join(folder).join(name).with_extension(extension)
}

/// The lines of a file, without comments and empty lines.
fn read_lines(path: &Path) -> Vec<String> {
    let text = fs::read_to_string(path).unwrap_or_else(|why| panic!("{}: {why}", path.display()));
    let lines = text.lines().filter(|line| !line.is_empty() && !line.starts_with('#'));
    lines.map(str::to_owned).collect()
}

fn read_list(path: &Path) -> Items {
    read_lines(path).into_iter().collect()
}

fn write_list(path: &Path, items: &Items) {
    fs::write(path, items.iter().map(|item| item.clone() + "\n").collect::<String>()).unwrap();
}

mod thorough {
    use super::*;

    /// Writes the lists of a release that has none yet.
    #[test]
    #[ignore = "needs PostgreSQL, NATS, and the binary of a release"]
    fn the_lists_of_a_release_are_those_of_its_binary() {
        let variable = |name| {
            env::var(name)
                .expect("set SLUICE_RELEASE to a commit, and SLUICE_RELEASE_BINARY to a path")
        };
        let release = variable("SLUICE_RELEASE");
        let binary = fs::canonicalize(variable("SLUICE_RELEASE_BINARY")).unwrap();
        let nth = RELEASES.iter().position(|known| *known == release).expect("add it to RELEASES");
        let first = if nth < STANDING_ALONE { nth } else { 0 };
        for part in [NODE, SERVICES] {
            let earlier: Items =
                RELEASES[first..nth].iter().flat_map(|release| recorded(release, part)).collect();
            let found =
                &promised(collect(&binary, part, &RELEASES[first..=nth], &earlier)) - &earlier;
            let list = path(&release, part, "txt");
            if !list.exists() {
                write_list(&list, &found);
            }
            let recorded = promised(read_list(&list));
            let different: Vec<_> = recorded.symmetric_difference(&found).collect();
            assert!(different.is_empty(), "{} differs in {different:#?}", list.display());
        }
    }
}
