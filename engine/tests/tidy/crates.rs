//! Checks manifests and sources: every dependency is used, forbidden functions are not called, and
//! unsafe code is only in listed files.
//!
//! Deliberately not here: licences and security advisories, see `.ci/deny.toml`.

use std::collections::BTreeMap;

use super::scan::{code_only, without_test_modules};
use super::{files, is_test, source_folder, tidy};

/// Dependencies that a manifest names only to switch on their features. It says why.
const USED_UNNAMED: &[(&str, &str)] = &[
    ("bench/Cargo.toml", "sluice-engine"),
    ("engine/Cargo.toml", "hashbrown"),
    ("engine/Cargo.toml", "memchr"),
    ("engine/Cargo.toml", "regex"),
    ("engine/Cargo.toml", "syn"),
    ("engine/Cargo.toml", "syn2"),
];

/// Files that may contain unsafe code, and its purpose. Each block has a SAFETY comment.
const UNSAFE_FILES: &[(&str, &str)] = &[
    ("engine/common/os/src/linux/ring.rs", "the memory that io_uring shares with the kernel"),
    (
        "engine/common/os/src/linux/mod.rs",
        "a child requests a signal for the death of its parent; glibc releases freed memory",
    ),
    (
        "engine/node/ledger/src/containers/table_memory.rs",
        "mapped pages as the atomic words of a table",
    ),
    ("engine/common/os/src/portable/mod.rs", "asks the kernel whether its clock is synchronised"),
    ("engine/common/os/src/portable/poll.rs", "borrows the sockets of a net thread"),
    ("fuzz/src/allocations.rs", "an allocator that counts allocations, only for the fuzz targets"),
];

/// Names that must not appear in the code of `sluice-core`. It receives time and random numbers as
/// arguments, and uses no threads, files or sockets.
const BANNED_IN_CORE: &[&str] = &[
    "Instant::now",
    "SystemTime",
    "std::env",
    "std::fs",
    "std::net",
    "std::process",
    "std::thread",
    "std::time::Instant",
    "RandomState",
    "getrandom",
    "rand::",
    "thread_rng",
    "tokio",
];

/// Crates with hash functions that are not known to resist attacks. For some of them, anyone can
/// compute colliding keys.
const WEAK_HASH_CRATES: &[&str] = &[
    "ahash",
    "fnv",
    "foldhash",
    "fxhash",
    "metrohash",
    "nohash-hasher",
    "rapidhash",
    "rustc-hash",
    "seahash",
    "twox-hash",
    "wyhash",
    "xxhash-rust",
];

/// Hashers of the standard library without a secret key.
const KEYLESS_HASHERS: &[&str] = &["BuildHasherDefault", "DefaultHasher", "SipHasher"];

/// Folders of programs for tests and measurements. They serve no clients, so their hash tables need
/// no secret key.
const NO_CLIENTS: &[&str] = &["bench/", "engine/common/sale-audit/", "engine/checks/", "fuzz/"];

fn manifests() -> Vec<(String, toml::Table)> {
    let found = files(&["toml"]).into_iter().filter(|(path, _)| path.ends_with("Cargo.toml"));
    found
        .map(|(path, text)| (path, text.parse().expect("Cargo has already parsed the manifest")))
        .collect()
}

/// Returns the dependencies of a manifest, including those for single platforms. The flag says
/// whether a dependency is only for tests.
fn dependencies(manifest: &toml::Table) -> Vec<(String, bool)> {
    let per_target = manifest.get("target").and_then(toml::Value::as_table).into_iter().flatten();
    let tables = per_target.filter_map(|(_, target)| target.as_table()).chain([manifest]);
    let mut found = Vec::new();
    for table in tables {
        for (kind, for_tests) in
            [("dependencies", false), ("build-dependencies", false), ("dev-dependencies", true)]
        {
            let names = table.get(kind).and_then(toml::Value::as_table).into_iter().flatten();
            found.extend(names.map(|(name, _)| (name.clone(), for_tests)));
        }
    }
    found
}

/// Returns whether the code contains the whole word, not only as part of a longer one.
fn contains_word(code: &str, word: &str) -> bool {
    let is_name = |c: char| c.is_alphanumeric() || c == '_';
    code.match_indices(word).any(|(at, _)| {
        !code[..at].ends_with(is_name) && !code[at + word.len()..].starts_with(is_name)
    })
}

#[test]
fn every_dependency_is_used() {
    let texts = files(&["rs"]);
    let sources: BTreeMap<String, String> =
        texts.iter().map(|(path, text)| (path.clone(), code_only(text))).collect();
    let folders: Vec<String> =
        manifests().iter().map(|(path, _)| path.replace("Cargo.toml", "")).collect();
    let mut complaints = Vec::new();
    for (path, manifest) in manifests().into_iter().filter(|(path, _)| path != "Cargo.toml") {
        let folder = path.strip_suffix("Cargo.toml").unwrap_or_default();
        // The sources of a nested package do not belong to the outer one.
        let nested: Vec<&str> = folders
            .iter()
            .filter(|other| other.len() > folder.len() && other.starts_with(folder))
            .map(String::as_str)
            .collect();
        let own = |source: &&String| {
            source.starts_with(folder) && !nested.iter().any(|other| source.starts_with(other))
        };
        for (name, for_tests) in dependencies(&manifest) {
            // Examples in doc comments run as tests. So for a dev-dependency, the search includes
            // comments.
            let word = name.replace('-', "_");
            let is_for = |source: &&String| {
                for_tests || source.starts_with(&source_folder(folder)) || folder == "fuzz/"
            };
            let mut paths = sources.keys().filter(own).filter(is_for);
            let excused = USED_UNNAMED.contains(&(path.as_str(), name.as_str()));
            if !excused
                && !paths.any(|source| {
                    contains_word(if for_tests { &texts[source] } else { &sources[source] }, &word)
                })
            {
                complaints.push(format!("{path}: {name} is not used"));
            }
        }
    }
    tidy(&complaints);
}

#[test]
fn every_crate_of_the_workspace_is_used_by_a_package() {
    let manifests = manifests();
    let (_, root) = manifests
        .iter()
        .find(|(path, _)| path == "Cargo.toml")
        .expect("the workspace has a manifest");
    let named = root["workspace"]["dependencies"].as_table().expect("a table").keys();
    let used: Vec<String> = manifests
        .iter()
        .flat_map(|(_, manifest)| dependencies(manifest))
        .map(|(name, _)| name)
        .collect();
    let unused = named.filter(|name| !used.contains(name));
    tidy(&unused.map(|name| format!("Cargo.toml: no package uses {name}")).collect::<Vec<_>>());
}

/// `test = false` saves a build of the crate, but would skip a new unit test in silence.
#[test]
fn a_crate_that_is_not_built_for_tests_has_none() {
    let sources = files(&["rs"]);
    let is_untested = |target: &toml::Value| target.get("test") == Some(&false.into());
    let mut complaints = Vec::new();
    for (path, manifest) in manifests() {
        let folder = path.strip_suffix("Cargo.toml").unwrap_or_default();
        let programs = manifest.get("bin").and_then(toml::Value::as_array).into_iter().flatten();
        let roots = programs.filter(|it| is_untested(it)).filter_map(|it| it["path"].as_str());
        let mut untested: Vec<String> = roots.map(|root| format!("{folder}{root}")).collect();
        if manifest.get("lib").is_some_and(is_untested) {
            untested.push(source_folder(folder));
        }
        for (source, text) in &sources {
            let has_tests = || text.contains("#[test]") || text.contains("#[tokio::test");
            if untested.iter().any(|start| source.starts_with(start)) && has_tests() {
                complaints.push(format!("{source}: has tests, so remove `test = false` in {path}"));
            }
        }
    }
    tidy(&complaints);
}

/// Otherwise the test of the declarations of the arguments could not fail.
#[test]
fn clap_is_tested_with_its_assertions() {
    let manifests: BTreeMap<_, _> = manifests().into_iter().collect();
    let profiles = &manifests["Cargo.toml"]["profile"]["test"]["package"];
    assert_eq!(profiles["clap_builder"]["debug-assertions"], true.into());
}

/// Whether a file belongs to the two packages that do no I/O.
fn is_core(path: &str) -> bool {
    path.starts_with("engine/node/core/src/") || path.starts_with("engine/node/ledger/src/")
}

#[test]
fn the_core_uses_no_clock_thread_file_or_socket() {
    let mut complaints = Vec::new();
    for (path, text) in files(&["rs"]).into_iter().filter(|(path, _)| is_core(path)) {
        for (at, line) in code_only(&text).lines().enumerate() {
            for banned in BANNED_IN_CORE.iter().filter(|banned| line.contains(*banned)) {
                complaints.push(format!("{path}:{}: {banned} is not allowed in the core", at + 1));
            }
        }
    }
    tidy(&complaints);
}

/// Clients choose the ids of reservations, users, products and members. Without a secret key, they
/// could choose ids that collide in a hash table, and so slow the server down. See
/// `sluice_core::hash_key`.
#[test]
fn hash_tables_use_a_secret_key() {
    let mut complaints = Vec::new();
    for (path, manifest) in manifests() {
        for (name, _) in
            dependencies(&manifest).iter().filter(|(name, _)| WEAK_HASH_CRATES.contains(&&**name))
        {
            complaints.push(format!("{path}: {name}: clients can compute collisions; use HashKey"));
        }
    }
    for (path, text) in files(&["rs"]) {
        if is_test(&path) || NO_CLIENTS.iter().any(|folder| path.starts_with(folder)) {
            continue;
        }
        for (at, line) in without_test_modules(&code_only(&text)).lines().enumerate() {
            for keyless in KEYLESS_HASHERS.iter().filter(|keyless| contains_word(line, keyless)) {
                complaints.push(format!("{path}:{}: {keyless} has no secret key", at + 1));
            }
            let is_table =
                ["HashMap<", "HashSet<", "HashMapRef<"].iter().any(|table| line.contains(table));
            if is_table && is_core(&path) && !contains_word(line, "HashKey") {
                complaints
                    .push(format!("{path}:{}: use HashKey as the hasher of this table", at + 1));
            }
        }
    }
    tidy(&complaints);
}

#[test]
fn unsafe_code_is_only_in_listed_files() {
    let mut complaints = Vec::new();
    for (path, text) in files(&["rs"]) {
        let code = code_only(&text);
        let at: Vec<usize> = (0..)
            .zip(code.lines())
            .filter(|(_, line)| contains_word(line, "unsafe"))
            .map(|(at, _)| at)
            .collect();
        let listed = UNSAFE_FILES.iter().any(|(file, _)| *file == path);
        match (at.is_empty(), listed) {
            (false, false) => {
                complaints.push(format!("{path}: unsafe code; explain it in UNSAFE_FILES"));
            }
            (true, true) => {
                complaints.push(format!("{path}: is safe now; remove it from UNSAFE_FILES"));
            }
            _ => {}
        }
        let lines: Vec<&str> = text.lines().collect();
        for at in at {
            // The SAFETY comment of an unsafe trait implementation covers the signatures of its
            // methods. Each block inside them needs its own.
            let is_signature = lines[at].contains("unsafe fn");
            let has_safety_comment =
                lines[at.saturating_sub(4)..at].iter().any(|line| line.contains("// SAFETY: "));
            if !is_signature && !has_safety_comment {
                complaints.push(format!(
                    "{path}:{}: unsafe code without a SAFETY comment above it",
                    at + 1
                ));
            }
        }
    }
    let sources = files(&["rs"]);
    if !sources["protocol/src/lib.rs"].contains("#![forbid(unsafe_code)]") {
        complaints.push(
            "protocol/src/lib.rs: must forbid unsafe code, because it parses untrusted bytes"
                .to_owned(),
        );
    }
    let (_, root) = manifests()
        .into_iter()
        .find(|(path, _)| path == "Cargo.toml")
        .expect("the workspace has a manifest");
    if root["workspace"]["lints"]["rust"]["unsafe_code"].as_str() != Some("deny") {
        complaints.push("Cargo.toml: the lints of the workspace must deny unsafe_code".to_owned());
    }
    tidy(&complaints);
}

#[test]
fn the_stores_use_the_disk_only_through_the_file_system_trait() {
    let mut complaints = Vec::new();
    for (path, text) in files(&["rs"]) {
        let Some(file) = path.strip_prefix("engine/node/storage/src/") else { continue };
        let is_exception = matches!(
            file,
            "file_system/os.rs"
                | "file_system/direct_writes.rs"
                | "rescue/survivor.rs"
                | "wal/sled.rs"
                | "failpoint/plan.rs"
                | "older/old_log.rs"
        );
        if !is_exception && contains_word(&without_test_modules(&code_only(&text)), "fs") {
            complaints.push(format!("{path}: use `DiskPath`, so that the simulator can run this"));
        }
    }
    tidy(&complaints);
}

/// The check of the Apple target finds missing functions, but not these.
#[test]
fn the_product_uses_linux_only_through_one_module() {
    let linux_only = ["\"/proc", "\"/sys/", "\"/dev/shm", "target_os", "process::nice"];
    // The ledger makes no other system call, and only advises the kernel to use huge pages.
    let allowed = ["engine/common/os/", "engine/node/ledger/src/containers/table_memory.rs"];
    let mut complaints = Vec::new();
    for (path, text) in files(&["rs"]) {
        if is_test(&path) || NO_CLIENTS.iter().chain(&allowed).any(|it| path.starts_with(it)) {
            continue;
        }
        let product = text.split("#[cfg(test)]\nmod tests {").next().unwrap_or_default();
        for word in linux_only.iter().filter(|word| product.contains(*word)) {
            complaints.push(format!("{path}: {word}: add a method to `OperatingSystem` instead"));
        }
    }
    tidy(&complaints);
}
