//! Checks the modules directly in the `src/` of each package. Their imports form no cycle, so each
//! module can be read without the modules that use it. The components from which `Replica` is
//! built, called its *parts*, do not use `Replica` itself.
//! `floors` checks the ledger more closely.
//!
//! A module and its submodules may use each other. An item that the crate root re-exports belongs
//! to the module that defines it.

use std::collections::{BTreeMap, BTreeSet};

use super::scan::{code_only, without_test_modules};
use super::{files, is_test, source_folder, tidy};

/// For each module, the modules that it uses. For each of these, the places as `file: path`.
pub(crate) type Imports = BTreeMap<String, BTreeMap<String, BTreeSet<String>>>;

/// The files in `engine/node/core/src/replica/` that may use `Replica` and `ReplicaActions`. All
/// other files there are parts. A new file counts as a part until it is added to this list.
const REPLICA_FILES: &[&str] = &[
    "actions.rs",
    "answer_reads.rs",
    "change_members.rs",
    "hand_over.rs",
    "keep_time.rs",
    "mod.rs",
    "peer_progress.rs",
    "propose.rs",
    "ready.rs",
    "receive.rs",
    "release_entries.rs",
    "reports.rs",
    "return_pause.rs",
    "role_change.rs",
    "startup.rs",
    "status.rs",
    "tick.rs",
];

#[test]
fn imports_between_modules_form_no_cycle() {
    let sources = files(&["rs"]);
    let mut complaints = Vec::new();
    for manifest in files(&["toml"]).keys().filter(|path| path.ends_with("/Cargo.toml")) {
        let package = manifest.strip_suffix("Cargo.toml").unwrap_or_default();
        let folder = source_folder(package);
        let code: BTreeMap<String, String> = sources
            .iter()
            .filter(|(path, _)| !is_test(path))
            .filter_map(|(path, text)| Some((path.strip_prefix(&folder)?.to_owned(), text)))
            .map(|(path, text)| (path, without_test_modules(&code_only(text))))
            .collect();
        assert!(!code.is_empty(), "{package} has no source files");
        let cycles = cycles(&imports(&code));
        complaints.extend(cycles.iter().map(|cycle| format!("{folder}: {cycle}")));
    }
    tidy(&complaints);
}

#[test]
fn the_parts_of_the_replica_do_not_use_the_replica() {
    let mut complaints = Vec::new();
    let mut parts = 0_usize;
    for (path, text) in files(&["rs"]) {
        let Some(file) = path.strip_prefix("engine/node/core/src/replica/") else { continue };
        if is_test(&path) || REPLICA_FILES.contains(&file) {
            continue;
        }
        parts += 1;
        for (at, line) in without_test_modules(&code_only(&text)).lines().enumerate() {
            let mut words = line.split(|c: char| !c.is_alphanumeric() && c != '_');
            if let Some(word) = words.find(|word| matches!(*word, "Replica" | "ReplicaActions")) {
                complaints.push(format!("{path}:{}: a part must not use `{word}`", at + 1));
            }
        }
    }
    assert!(parts > 0, "no parts were found: the folder of the replica may have moved");
    tidy(&complaints);
}

/// Returns which modules use which. The keys of `code` are paths below `src/`.
fn imports(code: &BTreeMap<String, String>) -> Imports {
    let modules: BTreeSet<&str> = code.keys().map(|file| module(file)).collect();
    let root = code.get("lib.rs").map(String::as_str).unwrap_or_default();
    let reexports: BTreeMap<String, String> = paths(root, "pub use ")
        .iter()
        .filter_map(|path| {
            Some((path.rsplit_once("::")?.1.to_owned(), first_name(path).to_owned()))
        })
        .collect();
    let mut found = Imports::new();
    for (file, text) in code {
        for path in paths(text, "crate::") {
            let first = first_name(&path);
            let used = match reexports.get(first) {
                Some(module) => module,
                None if modules.contains(first) => first,
                None => "lib",
            };
            if used != module(file) {
                let uses = found.entry(module(file).to_owned()).or_default();
                uses.entry(used.to_owned()).or_default().insert(format!("{file}: crate::{path}"));
            }
        }
    }
    found
}

/// Returns the module directly in `src/` to which a file belongs.
fn module(file: &str) -> &str {
    file.split(['/', '.']).next().unwrap_or_default()
}

fn first_name(path: &str) -> &str {
    path.split("::").next().unwrap_or_default()
}

/// Returns the paths that follow each `start` in the code. `a::{b, c::d}` gives `a::b` and
/// `a::c::d`.
pub(crate) fn paths(code: &str, start: &str) -> Vec<String> {
    let mut found = Vec::new();
    for (at, _) in code.match_indices(start) {
        // Not `sluice_crate::`. The `$crate::` of a macro belongs to the code that calls it.
        if !code[..at].ends_with(|c: char| c.is_alphanumeric() || matches!(c, '_' | '$')) {
            add_paths(&code[at + start.len()..], "", &mut found);
        }
    }
    found
}

/// Adds the paths of the use tree at the start of the text. Returns the text after this tree.
fn add_paths<'a>(text: &'a str, prefix: &str, found: &mut Vec<String>) -> &'a str {
    let len = text.find(|c: char| !(c.is_alphanumeric() || matches!(c, '_' | ':')));
    let (name, mut rest) = text.split_at(len.unwrap_or(text.len()));
    let path = format!("{prefix}{name}");
    let Some(branches) = rest.strip_prefix('{').filter(|_| name.is_empty() || name.ends_with("::"))
    else {
        found.push(path.trim_end_matches(':').to_owned());
        return rest;
    };
    rest = branches.trim_start();
    while !rest.is_empty() && !rest.starts_with('}') {
        rest = add_paths(rest, &path, found);
        // `as name` may follow.
        rest = rest.trim_start_matches(|c| !matches!(c, ',' | '}'));
        rest = rest.trim_start_matches(',').trim_start();
    }
    rest.strip_prefix('}').unwrap_or(rest)
}

/// Returns each group of modules that use each other, with the imports between them.
pub(crate) fn cycles(imports: &Imports) -> Vec<String> {
    let reached: BTreeMap<&str, BTreeSet<&str>> =
        imports.keys().map(|module| (module.as_str(), reachable(module, imports))).collect();
    let mut found = BTreeMap::<BTreeSet<&str>, Vec<String>>::new();
    for (module, uses) in imports {
        let group: BTreeSet<&str> = reached[module.as_str()]
            .iter()
            .copied()
            .filter(|other| reached.get(other).is_some_and(|back| back.contains(module.as_str())))
            .collect();
        for (used, places) in uses.iter().filter(|(used, _)| group.contains(used.as_str())) {
            let places: Vec<&str> = places.iter().map(String::as_str).collect();
            let line = format!("{module} uses {used}:\n        {}", places.join("\n        "));
            found.entry(group.clone()).or_default().push(line);
        }
    }
    let text = |(group, lines): (BTreeSet<&str>, Vec<String>)| {
        let names: Vec<&str> = group.into_iter().collect();
        format!("{} use each other\n      {}", names.join(", "), lines.join("\n      "))
    };
    found.into_iter().map(text).collect()
}

/// Returns all modules that a module uses, directly or through others.
fn reachable<'a>(module: &str, imports: &'a Imports) -> BTreeSet<&'a str> {
    let mut found = BTreeSet::new();
    let mut open = vec![module];
    while let Some(next) = open.pop() {
        for used in imports.get(next).into_iter().flat_map(BTreeMap::keys) {
            if found.insert(used.as_str()) {
                open.push(used);
            }
        }
    }
    found
}

#[test]
fn cycles_are_found_through_reexports_and_inline_paths() {
    let code = |files: &[(&str, &str)]| -> BTreeMap<String, String> {
        files.iter().map(|(file, text)| ((*file).to_owned(), (*text).to_owned())).collect()
    };
    let mut files = vec![
        ("lib.rs", "mod low; mod middle; mod high;\npub use high::{High, Other as Another};"),
        ("high/mod.rs", "use crate::middle::Middle; use crate::high::part::Part;"),
        ("high/part.rs", "use crate::{low::{self, Low as Lowest}, middle};"),
        ("middle.rs", "fn middle() { crate::low::call::<u8>(sluice_crate::high::High) }"),
        ("low.rs", "use std::fmt;"),
    ];
    assert!(cycles(&imports(&code(&files))).is_empty());
    files[4].1 = "use crate::High;";
    let found = cycles(&imports(&code(&files)));
    assert_eq!(found.len(), 1, "{found:?}");
    for part in ["high, low, middle use", "low.rs: crate::High", "high/part.rs: crate::low::Low"] {
        assert!(found[0].contains(part), "{part} is not in {}", found[0]);
    }
}
