//! Asks cargo what a build contains: nothing for tests in a binary for users, and nothing that
//! makes the commands of the README slower.

use std::collections::BTreeSet;
use std::fs;
use std::process::Command;

use super::{files, root, tidy};

/// What the alias `cargo demo` builds.
const DEMO: &[&str] = &["--package", "sluice-engine", "--no-default-features"];

/// Each package that a build of this selection compiles, as `name version features`.
fn packages(selection: &[&str]) -> BTreeSet<String> {
    let output = Command::new(env!("CARGO"))
        .args(["tree", "--frozen", "--edges", "normal,build", "--prefix", "none"])
        .args(["--format", "{p} {f}", "--color", "never"])
        .args(selection)
        .current_dir(root())
        .output()
        .expect("cargo runs this test");
    assert!(output.status.success(), "{}", String::from_utf8_lossy(&output.stderr));
    let text = String::from_utf8(output.stdout).expect("cargo prints UTF-8");
    let lines = text.lines().filter(|line| !line.is_empty());
    lines.map(|line| line.trim_end_matches(" (*)").trim_end().to_owned()).collect()
}

/// The packages that have one of the features for tests.
fn with_test_features(selection: &[&str]) -> Vec<String> {
    let is_for_tests =
        |word: &str| ["failpoints", "next-formats", "sample-settings", "test-util"].contains(&word);
    let mut packages = packages(selection);
    packages.retain(|package| package.split([' ', ',']).any(is_for_tests));
    packages.into_iter().collect()
}

#[test]
fn features_for_tests_are_on_only_if_a_build_names_them() {
    tidy(&with_test_features(&["--workspace"]));
    tidy(&with_test_features(DEMO));
    assert!(!with_test_features(&["--workspace", "--features", "failpoints"]).is_empty());
}

#[test]
fn the_product_contains_nothing_that_only_checks_it() {
    let is_check = |package: &String| package.contains("/engine/checks/");
    assert!(!packages(&["-p", "sluice-engine", "-p", "sluice-shop"]).iter().any(is_check));
    assert!(packages(&["--workspace"]).iter().any(is_check));
}

#[test]
fn the_client_contains_nothing_of_the_engine() {
    let engine = root().join("engine").display().to_string();
    let mut found = packages(&["-p", "sluice-client"]);
    found.retain(|package| package.contains(&engine));
    tidy(&found.into_iter().collect::<Vec<_>>());
}

#[test]
fn no_connector_contains_a_part_of_a_node() {
    let parts = ["sluice-ledger ", "sluice-core ", "sluice-storage ", "sluice-access "];
    let mut found =
        packages(&["-p", "sluice-mysql", "-p", "sluice-postgres", "-p", "sluice-relay"]);
    found.retain(|package| parts.iter().any(|part| package.starts_with(part)));
    tidy(&found.into_iter().collect::<Vec<_>>());
}

/// With other features, the gate would build most of the workspace twice.
#[test]
fn a_plain_cargo_test_shares_its_build_with_the_workspace() {
    let of_workspace = packages(&["--workspace", "--edges", "dev"]);
    let plain = packages(&["--edges", "dev"]);
    let complaint = |build| format!("{build}: add the workspace's features to engine/Cargo.toml");
    tidy(&plain.difference(&of_workspace).map(complaint).collect::<Vec<_>>());
}

#[test]
fn the_demo_is_built_without_the_door_and_the_connectors() {
    let is_unused = |package: &String| {
        package.contains("/engine/door") || package.contains("/engine/connectors/")
    };
    tidy(&packages(DEMO).into_iter().filter(is_unused).collect::<Vec<_>>());
    assert!(packages(&["--package", "sluice-engine"]).iter().any(is_unused));
}

/// With other features, the tests would build these again, and all libraries that use them.
#[test]
fn the_tests_reuse_the_basic_libraries_of_the_demo() {
    let of_tests = packages(&["--workspace", "--edges", "dev"]);
    let of_demo = packages(DEMO);
    for name in ["libc ", "proc-macro2 ", "rustls ", "serde ", "syn ", "zerocopy "] {
        let builds: Vec<_> = of_demo.iter().filter(|it| it.starts_with(name)).collect();
        assert!(!builds.is_empty(), "the demo does not use {name}");
        for build in builds {
            assert!(of_tests.contains(build), "{build}: add its features to engine/Cargo.toml");
        }
    }
}

#[test]
fn the_server_is_built_without_the_console_and_the_rehearsal() {
    let mut found = packages(&["--package", "sluice-server"]);
    found.retain(|it| it.starts_with("sluice-console ") || it.starts_with("sluice-rehearsal "));
    tidy(&found.into_iter().collect::<Vec<_>>());
}

#[test]
fn each_file_that_a_program_writes_is_marked_as_generated() {
    let attributes = fs::read_to_string(root().join(".gitattributes")).expect("it is readable");
    let is_marked = |path: &str| attributes.contains(&format!("\n/{path} linguist-generated\n"));
    let mut generated = files(&["java", "md", "py", "ts"]);
    generated.retain(|_, text| text.lines().take(3).any(|line| line.contains("Do not edit: ")));
    assert!(!generated.is_empty(), "the first lines of generated files may have changed");
    let unmarked = generated.keys().filter(|path| !is_marked(path));
    tidy(&unmarked.map(|path| format!("{path}: add it to .gitattributes")).collect::<Vec<_>>());
}
