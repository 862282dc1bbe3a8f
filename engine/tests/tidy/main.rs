//! Checks the rules of this project that the compiler does not check, so that reviewers do not have
//! to.
//!
//! The checks read the source files as text. A small scanner removes comments and literals, so that
//! words in them are not treated as code. Deliberately not here: rules that rustfmt and clippy
//! check.

use std::collections::BTreeMap;
use std::fs;
use std::path::{Path, PathBuf};

mod builds;
mod commands;
mod crates;
mod floors;
mod gate;
mod layers;
mod manual;
mod messages;
mod modules;
mod outcomes;
mod packing;
mod scan;
mod snippets;
mod switches;
mod tables;

use commands::KnownCommands;
use scan::{code_only, functions, without_test_modules};
use tables::is_flat_table;

/// Maximum lines of a Rust file.
const FILE_LINES_MAX: usize = 500;

/// Maximum lines of a function, from `fn` to its closing brace. A flat table may be longer.
const FUNCTION_LINES_MAX: usize = 70;

/// Maximum columns of a line that consists of a comment. rustfmt limits only code.
const COMMENT_COLUMNS_MAX: usize = 100;

/// Files that may be longer, and the reason.
const LONG_FILES: &[(&str, &str)] = &[(
    "engine/node/ledger/src/views/demand.rs",
    "admission fills and reads all these values together",
)];

/// Functions that may be longer, as `file: function`, and the reason.
const LONG_FUNCTIONS: &[(&str, &str)] = &[];

/// All names that are allowed at the top level, except names that start with a dot.
const TOP_LEVEL: &[&str] = &[
    "Cargo.lock",
    "Cargo.toml",
    "LICENSE",
    "README.md",
    "bench",
    "client",
    "docs",
    "engine",
    "fuzz",
    "protocol",
];

/// Directories that builds and servers create. They are never in the repository.
const LEFTOVERS: &[&str] = &["target", "sluice-data"];

/// The folder outside of `tests/` that only tests and benchmarks use. Like a test, it may unwrap.
const TEST_KIT: &str = "engine/checks/testkit/";

/// Words that must not appear in any file, and the reason. `concat!` splits each word, so that this
/// file does not contain it.
const FORBIDDEN_WORDS: &[(&str, &str)] = &[
    (concat!("TO", "DO"), "do it now, or explain in a comment or in docs/ why not"),
    (concat!("FIX", "ME"), "fix it"),
    (concat!("dbg", "!("), "left over from debugging"),
    (concat!("/wo", "rk/"), "a path on the machine of a developer"),
    (concat!("shared/", "DESIGN"), "readers only have docs/"),
];

fn root() -> PathBuf {
    Path::new(env!("CARGO_MANIFEST_DIR"))
        .parent()
        .expect("engine/ is in the root directory")
        .to_owned()
}

/// Returns all files with one of these extensions: the path relative to the root, and the text.
fn files(extensions: &[&str]) -> BTreeMap<String, String> {
    let mut found = BTreeMap::new();
    let mut folders = vec![root()];
    while let Some(folder) = folders.pop() {
        for entry in fs::read_dir(&folder).expect("the source tree is readable") {
            let path = entry.expect("the source tree is readable").path();
            let name = path.file_name().unwrap_or_default().to_string_lossy().into_owned();
            let is_released = path.ends_with("tests/releases/data");
            if name == ".git" || is_released || LEFTOVERS.contains(&name.as_str()) {
                continue;
            }
            if path.is_dir() {
                folders.push(path);
                continue;
            }
            let extension = path.extension().unwrap_or_default().to_string_lossy().into_owned();
            if extensions.contains(&extension.as_str()) {
                let from_root = path.strip_prefix(root()).expect("the path is below the root");
                let text = fs::read_to_string(&path).expect("sources are UTF-8");
                found.insert(from_root.to_string_lossy().replace('\\', "/"), text);
            }
        }
    }
    assert!(!found.is_empty(), "no {extensions:?} below {}", root().display());
    found
}

/// Fails with a list of all complaints.
fn tidy(complaints: &[String]) {
    assert!(complaints.is_empty(), "\n  {}\n", complaints.join("\n  "));
}

fn is_test(path: &str) -> bool {
    path.split('/').any(|part| matches!(part, "tests" | "tests.rs" | "benches" | "examples"))
}

#[test]
fn each_file_begins_with_its_purpose() {
    let silent = files(&["rs"]).into_iter().filter(|(_, text)| !text.starts_with("//! "));
    tidy(&silent.map(|(path, _)| format!("{path}: does not open with `//! `")).collect::<Vec<_>>());
}

#[test]
fn files_are_short() {
    let mut complaints = Vec::new();
    for (path, text) in files(&["rs"]) {
        let lines = text.lines().count();
        let excused = LONG_FILES.iter().any(|(file, _)| *file == path);
        match (lines > FILE_LINES_MAX, excused) {
            (true, false) => {
                complaints.push(format!("{path}: {lines} lines; split it into several modules"));
            }
            (false, true) => {
                complaints.push(format!("{path}: is short enough; remove it from LONG_FILES"));
            }
            _ => {}
        }
    }
    tidy(&complaints);
}

#[test]
fn comments_have_at_most_100_columns() {
    let mut complaints = Vec::new();
    for (path, text) in files(&["rs"]) {
        for (at, line) in text.lines().enumerate() {
            let columns = line.chars().count();
            if line.trim_start().starts_with("//") && columns > COMMENT_COLUMNS_MAX {
                complaints.push(format!("{path}:{}: a comment with {columns} columns", at + 1));
            }
        }
    }
    tidy(&complaints);
}

#[test]
fn items_have_their_own_documentation() {
    // A doc comment must not consist only of this phrase.
    let reference = concat!("See the ", "module");
    let mut complaints = Vec::new();
    for (path, text) in files(&["rs"]) {
        for (at, line) in text.lines().enumerate() {
            let comment = line.trim_start().strip_prefix("///").unwrap_or_default();
            if comment.trim().trim_end_matches('.') == reference {
                complaints.push(format!("{path}:{}: say what the item is", at + 1));
            }
        }
    }
    tidy(&complaints);
}

#[test]
fn texts_have_no_control_characters() {
    let mut complaints = Vec::new();
    for (path, text) in files(&["rs", "md", "toml", "py", "yml"]) {
        // A page can show Go, which is indented with tabs.
        let indent = |it: char| it == '\t' && path.ends_with(".md");
        let lines = text.lines().map(|line| line.trim_start_matches(indent));
        for (at, line) in lines.enumerate().filter(|(_, line)| line.contains(char::is_control)) {
            complaints.push(format!("{path}:{}: a control character in {line:?}", at + 1));
        }
    }
    tidy(&complaints);
}

#[test]
fn functions_are_short() {
    let mut complaints = Vec::new();
    let mut excused: Vec<_> = LONG_FUNCTIONS.iter().map(|(name, _)| *name).collect();
    for (path, text) in files(&["rs"]) {
        for function in functions(&code_only(&text)) {
            if function.lines <= FUNCTION_LINES_MAX || is_flat_table(function.body) {
                continue;
            }
            let name = format!("{path}: {}", function.name);
            match excused.iter().position(|excuse| *excuse == name) {
                Some(at) => drop(excused.swap_remove(at)),
                None => complaints.push(format!("{name} has {} lines", function.lines)),
            }
        }
    }
    complaints.extend(
        excused
            .into_iter()
            .map(|name| format!("{name}: is short enough; remove it from LONG_FUNCTIONS")),
    );
    tidy(&complaints);
}

#[test]
fn unwrap_is_used_only_in_tests() {
    let mut complaints = Vec::new();
    let sources = files(&["rs"]).into_iter();
    let is_for_tests = |path: &str| is_test(path) || path.starts_with(TEST_KIT);
    for (path, text) in sources.filter(|(path, _)| !is_for_tests(path)) {
        for (at, line) in without_test_modules(&code_only(&text)).lines().enumerate() {
            if line.contains(".unwrap()") {
                complaints.push(format!(
                    "{path}:{}: replace unwrap by expect, and name the invariant",
                    at + 1
                ));
            }
        }
    }
    tidy(&complaints);
}

#[test]
fn forbidden_words_do_not_appear() {
    let mut complaints = Vec::new();
    for (path, text) in files(&["rs", "md", "toml", "py", "yml", "sh"]) {
        for (at, line) in text.lines().enumerate() {
            for (word, reason) in FORBIDDEN_WORDS.iter().filter(|(word, _)| line.contains(word)) {
                complaints.push(format!("{path}:{}: {word}: {reason}", at + 1));
            }
        }
    }
    tidy(&complaints);
}

#[test]
fn one_variable_scales_all_property_tests() {
    let mut complaints = Vec::new();
    for (path, text) in files(&["rs"]) {
        for (at, line) in code_only(&text).lines().enumerate() {
            let fixed = line
                .split_once("cases: ")
                .is_some_and(|(_, count)| count.starts_with(|c: char| c.is_ascii_digit()));
            if line.contains("proptest_config") && (fixed || line.contains("with_cases")) {
                let what = "a fixed number of cases; use a fraction or a multiple of \
                    ProptestConfig::default().cases";
                complaints.push(format!("{path}:{}: {what}", at + 1));
            }
        }
    }
    tidy(&complaints);
}

/// proptest derives the path of the stored seeds from the path of the source file. If the source
/// file was renamed, proptest ignores the seeds and does not report this.
#[test]
fn stored_seeds_belong_to_an_existing_source_file() {
    let sources = files(&["rs"]);
    let is_crate_root = |folder: &str| {
        ["lib.rs", "main.rs"].iter().any(|file| sources.contains_key(&format!("{folder}/{file}")))
    };
    let mut complaints = Vec::new();
    for path in files(&["txt"]).into_keys() {
        let Some((parent, seeds)) = path.split_once("/proptest-regressions/") else { continue };
        let source = format!("/{}.rs", seeds.trim_end_matches(".txt"));
        let is_found = sources.keys().filter_map(|file| file.strip_suffix(&source)).any(|folder| {
            folder.rsplit_once('/').is_some_and(|(above, _)| above == parent)
                && is_crate_root(folder)
        });
        if !is_found {
            complaints.push(format!("{path}: move it to the path that belongs to its test"));
        }
    }
    tidy(&complaints);
}

#[test]
fn the_top_level_contains_only_listed_names() {
    let names = fs::read_dir(root()).expect("the source tree is readable").map(|entry| {
        entry.expect("the source tree is readable").file_name().to_string_lossy().into_owned()
    });
    let strangers = names
        .filter(|name| !name.starts_with('.') && !TOP_LEVEL.contains(&name.as_str()))
        .filter(|name| !LEFTOVERS.contains(&name.as_str()));
    tidy(
        &strangers
            .map(|name| format!("{name}: is not allowed at the top level"))
            .collect::<Vec<_>>(),
    );
}

#[test]
fn relative_links_have_a_target() {
    let mut complaints = Vec::new();
    for (path, text) in files(&["md"]) {
        let folder = root().join(&path).parent().expect("a file has a parent directory").to_owned();
        for link in
            links(&text).filter(|link| !link.contains("://") && !link.starts_with("mailto:"))
        {
            let (file, anchor) = link.split_once('#').unwrap_or((link, ""));
            let target = if file.is_empty() { root().join(&path) } else { folder.join(file) };
            if !target.exists() {
                complaints.push(format!("{path}: the target of the link ({link}) does not exist"));
            } else if !anchor.is_empty() && !anchors(&target).iter().any(|known| known == anchor) {
                complaints
                    .push(format!("{path}: the target of the link ({link}) has no such heading"));
            }
        }
    }
    tidy(&complaints);
}

/// The names that commands may use.
fn known_commands() -> KnownCommands {
    let manifests = files(&["toml"]).into_iter().filter(|(path, _)| path.ends_with("/Cargo.toml"));
    let package = |(path, text): (String, String)| {
        let manifest: toml::Table = text.parse().expect("Cargo has already parsed the manifest");
        let name = manifest["package"]["name"].as_str().unwrap_or_default().to_owned();
        (name, path.strip_suffix("Cargo.toml").unwrap_or_default().to_owned())
    };
    let packages = manifests.map(package).collect();
    let list = fs::read_to_string(root().join("fuzz/targets.txt"))
        .expect("the list of fuzz targets is readable");
    let lines = list.lines().filter(|line| !line.starts_with('#'));
    let targets =
        lines.filter_map(|line| line.split_whitespace().next()).map(str::to_owned).collect();
    KnownCommands { packages, sources: files(&["rs"]), targets }
}

#[test]
fn commands_in_the_documents_name_existing_things() {
    let known = known_commands();
    let mut complaints = Vec::new();
    let mut count = 0;
    for (path, text) in files(&["md"]) {
        for words in commands::commands(&text) {
            count += 1;
            let complaint = commands::complaint(&words, &known);
            complaints
                .extend(complaint.map(|what| format!("{path}: `{}`: {what}", words.join(" "))));
        }
    }
    assert!(
        count > 30,
        "only {count} commands were found: the format of the documents may have changed"
    );
    tidy(&complaints);
}

/// Some checks select tests by their module. If such a module does not exist, cargo runs no test
/// and reports success.
#[test]
fn the_checks_of_ci_name_existing_tests() {
    let known = known_commands();
    let read = |file| fs::read_to_string(root().join(file)).expect("the script is readable");
    let script = [".ci/gate.sh", ".ci/thorough.sh"].map(read).concat().replace("\\\n", " ");
    let script = script.replace("with_kafka test", "cargo test");
    let script = script.replace("with_fail_points --", "cargo test --");
    let lines = script.lines().filter_map(|line| line.find("cargo test").map(|at| &line[at..]));
    let found: Vec<_> = lines.filter_map(commands::command).collect();
    assert!(found.len() > 5, "the format of the script may have changed: {found:?}");
    let complaint = |words: &Vec<String>| commands::complaint(words, &known);
    tidy(&found.iter().filter_map(complaint).collect::<Vec<_>>());
}

/// Returns the targets of `[text](target)`, except in fenced blocks.
fn links(text: &str) -> impl Iterator<Item = &str> {
    let outside = text.split("\n```").step_by(2);
    outside.flat_map(|part| part.split("](").skip(1).filter_map(|rest| rest.split(')').next()))
}

/// Returns the anchors of the headings in a file: in lower case, with dashes for spaces, and
/// without punctuation.
fn anchors(page: &Path) -> Vec<String> {
    let text = fs::read_to_string(page).expect("a linked file with an anchor is text");
    let headings = text.lines().filter_map(|line| line.strip_prefix('#'));
    let slug = |heading: &str| -> String {
        let kept = heading.trim_start_matches('#').trim().to_lowercase();
        kept.chars()
            .filter(|c| c.is_alphanumeric() || matches!(c, ' ' | '-' | '_'))
            .map(|c| if c == ' ' { '-' } else { c })
            .collect()
    };
    headings.map(slug).collect()
}

/// The folder with the sources of the package in this folder.
fn source_folder(package: &str) -> String {
    match package {
        "engine/" => "engine/cli/".to_owned(),
        _ => format!("{package}src/"),
    }
}
