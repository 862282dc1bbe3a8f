//! Runs each target on all its stored inputs. Also checks that every list of targets contains the
//! same ones.
//!
//! Deliberately not here: new inputs.

use std::collections::BTreeSet;
use std::fs;
use std::panic;
use std::path::{Path, PathBuf};

use crate::{TARGETS, TargetFunction};

/// Maximum size of all corpora together, in bytes. Everyone who clones the repository downloads
/// them.
const CORPORA_LEN_MAX: u64 = 1 << 20;

/// The path of a folder in `fuzz/`.
fn folder(name: &str) -> PathBuf {
    Path::new(env!("CARGO_MANIFEST_DIR")).join(name)
}

/// The targets in `targets.txt`: the name, the maximum input length in bytes, and the expected
/// result.
fn listed_targets() -> Vec<(&'static str, usize, &'static str)> {
    let lines = include_str!("../../targets.txt").lines().filter(|line| !line.starts_with('#'));
    lines
        .map(|line| {
            let columns: Vec<_> = line.split_whitespace().collect();
            let [name, input_len_max, result] = columns[..] else {
                panic!("{line}: expected three columns")
            };
            (name, input_len_max.parse().unwrap(), result)
        })
        .collect()
}

/// The names of the files and folders in a folder, without extensions.
fn names_in(folder: &Path) -> BTreeSet<String> {
    let entries =
        fs::read_dir(folder).unwrap_or_else(|error| panic!("{}: {error}", folder.display()));
    entries
        .map(|entry| entry.unwrap().path().file_stem().unwrap().to_string_lossy().into_owned())
        .collect()
}

/// The stored inputs of a target, from `corpus/` and `regressions/`.
fn inputs(name: &str) -> Vec<(PathBuf, Vec<u8>)> {
    let folders = [folder("corpus").join(name), folder("regressions").join(name)];
    let files = folders
        .iter()
        .filter(|folder| folder.exists())
        .flat_map(|folder| fs::read_dir(folder).unwrap());
    files
        .map(|file| file.unwrap().path())
        .map(|path| (path.clone(), fs::read(&path).unwrap()))
        .collect()
}

#[test]
fn every_list_contains_the_same_targets() {
    let targets = listed_targets();
    let listed: BTreeSet<String> = targets.iter().map(|(name, ..)| (*name).to_owned()).collect();
    assert_eq!(listed.len(), targets.len(), "each target is listed once");
    assert!(targets.iter().all(|(_, _, result)| matches!(*result, "holds" | "fails")));
    let functions: BTreeSet<String> = TARGETS.iter().map(|(name, _)| (*name).to_owned()).collect();
    assert_eq!(functions, listed, "the functions in src/lib.rs");
    assert_eq!(names_in(&folder("fuzz_targets")), listed, "the files in fuzz_targets/");
    let manifest = include_str!("../../Cargo.toml");
    let binaries = manifest.split("[[bin]]").skip(1).map(|bin| {
        let name =
            bin.lines().find_map(|line| line.strip_prefix("name = ")).unwrap().trim_matches('"');
        assert!(
            bin.contains(&format!("path = \"fuzz_targets/{name}.rs\"")),
            "{name}: the binary has its own file"
        );
        name.to_owned()
    });
    assert_eq!(binaries.collect::<BTreeSet<_>>(), listed, "the binaries in Cargo.toml");
    for name in &listed {
        let source = fs::read_to_string(folder("fuzz_targets").join(format!("{name}.rs"))).unwrap();
        assert!(
            source.contains(&format!("sluice_fuzz::{name}::target(data)")),
            "{name}: the binary calls its own function"
        );
    }
    let with_corpus: BTreeSet<String> = targets
        .iter()
        .filter(|(_, _, result)| *result == "holds")
        .map(|(name, ..)| (*name).to_owned())
        .collect();
    assert_eq!(
        names_in(&folder("corpus")),
        with_corpus,
        "the folders in corpus/: each target that must hold has inputs"
    );
    assert!(names_in(&folder("regressions")).is_subset(&listed), "the folders in regressions/");
}

#[test]
fn stored_inputs_do_not_exceed_the_limits() {
    let mut total_len = 0;
    for (name, input_len_max, _) in listed_targets() {
        for (path, bytes) in inputs(name) {
            assert!(
                bytes.len() <= input_len_max,
                "{}: the input is longer than {input_len_max} bytes, so libFuzzer would truncate it",
                path.display()
            );
            total_len += bytes.len() as u64;
        }
    }
    assert!(
        total_len <= CORPORA_LEN_MAX,
        "the corpora have {total_len} bytes: run fuzz/run tidy TARGET"
    );
}

#[test]
fn the_canary_fails() {
    // A frame with three items, which does not trigger the bug.
    let mut frame = vec![0; 104];
    frame[8] = 0x11;
    crate::canary::target(&frame);
    // The second item gets the reason that triggers the bug.
    frame[72..76].copy_from_slice(&0x0bad_cafe_u32.to_le_bytes());
    let result = panic::catch_unwind(|| crate::canary::target(&frame));
    assert!(result.is_err(), "the planted bug was not triggered");
}

mod thorough {
    use super::*;

    #[test]
    #[ignore = "takes half a minute"]
    fn every_target_holds_for_its_stored_inputs() {
        let mut failures = Vec::new();
        for (name, _, _) in listed_targets().into_iter().filter(|(_, _, result)| *result == "holds")
        {
            let (_, function): (_, TargetFunction) =
                TARGETS.into_iter().find(|(target, _)| *target == name).unwrap();
            function(b"");
            for (path, bytes) in inputs(name) {
                if panic::catch_unwind(|| function(&bytes)).is_err() {
                    failures.push(format!(
                        "{} fails. To repeat this: fuzz/run {name} FILE",
                        path.display()
                    ));
                }
            }
        }
        assert!(failures.is_empty(), "\n  {}\n", failures.join("\n  "));
    }
}
