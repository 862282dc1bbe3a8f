//! Checks the command lines in the documents: everything that they name must exist.
//!
//! A command is a code span or a line in a code block that starts with `cargo`, `sluice`,
//! `sluice-bench` or a script of this repository. Variable assignments may precede it. The test
//! looks up packages, tests, benchmarks, subcommands and long flags. Deliberately not here: running
//! the commands, which the test `readme` and `.ci/run` do.

use std::collections::BTreeMap;
use std::path::Path;
use std::sync::LazyLock;

use clap::{Command, CommandFactory};
use sluice_engine::command::SluiceCli;

/// Long flags of cargo that the documents may use.
const CARGO_FLAGS: &[&str] = &[
    "--all",
    "--all-targets",
    "--bins",
    "--check",
    "--doc",
    "--lib",
    "--locked",
    "--no-default-features",
    "--no-run",
    "--open",
    "--release",
    "--tests",
    "--timings",
    "--version",
    "--workspace",
];

/// Subcommands that the documents may use: those of cargo itself, and some that must be installed.
const CARGO_COMMANDS: &[&str] = &[
    "add", "bench", "build", "check", "clippy", "deny", "doc", "fmt", "fuzz", "install", "miri",
    "package", "run", "test",
];

/// The names against which commands are checked.
pub(crate) struct KnownCommands {
    /// Packages and their folders.
    pub(crate) packages: BTreeMap<String, String>,
    /// Rust sources: the path from the repository root, and the text.
    pub(crate) sources: BTreeMap<String, String>,
    /// Fuzz targets.
    pub(crate) targets: Vec<String>,
}

/// The commands in a document, each split into words.
pub(crate) fn commands(page: &str) -> Vec<Vec<String>> {
    let mut found = Vec::new();
    let mut is_code = true;
    for (at, part) in page.split("\n```").enumerate() {
        is_code = if at == 0 { page.starts_with("```") } else { !is_code };
        if is_code {
            let language = part.lines().next().unwrap_or_default();
            if matches!(language.trim_start_matches('`'), "" | "sh" | "bash" | "console" | "text") {
                found.extend(part.lines().skip(1).filter_map(command));
            }
            continue;
        }
        found.extend(part.lines().filter_map(|line| line.strip_prefix("    ")).filter_map(command));
        found.extend(part.split('`').skip(1).step_by(2).filter_map(command));
    }
    found
}

/// The words of a line, if it is a command.
pub(crate) fn command(line: &str) -> Option<Vec<String>> {
    let line = line.split(" #").next().unwrap_or_default();
    let words = line.split_whitespace().map(str::to_owned);
    let words: Vec<String> =
        words.skip_while(|word| word.contains('=') && !word.starts_with('-')).collect();
    let name = Path::new(words.first()?).file_name()?.to_string_lossy().into_owned();
    let is_ours =
        is_script(&words[0]) || matches!(name.as_str(), "cargo" | "sluice" | "sluice-bench");
    is_ours.then_some(words)
}

fn is_script(word: &str) -> bool {
    word.starts_with(".ci/") || word == "fuzz/run"
}

/// Returns a complaint if a command names something that does not exist.
pub(crate) fn complaint(words: &[String], known: &KnownCommands) -> Option<String> {
    let words: Vec<&str> = words.iter().map(|word| word.trim_end_matches([',', ';'])).collect();
    let (first, rest) = words.split_first()?;
    if is_script(first) {
        let target =
            rest.iter().find(|word| word.chars().all(char::is_lowercase) && *first == "fuzz/run");
        let verbs = ["smoke", "shrink", "tidy"];
        if target.is_some_and(|word| {
            !verbs.contains(word) && !known.targets.iter().any(|name| name == word)
        }) {
            return Some(format!("no fuzz target {}", target.unwrap_or(&"")));
        }
        let path = Path::new(env!("CARGO_MANIFEST_DIR"))
            .parent()
            .expect("engine/ is in the repository root")
            .join(first);
        return (!path.exists()).then(|| format!("no script {first}"));
    }
    match Path::new(first).file_name()?.to_str()? {
        "sluice" => sluice(rest),
        "sluice-bench" => bench(rest, known),
        _ => cargo(rest, known),
    }
}

fn flags<'a>(words: &'a [&'a str]) -> impl Iterator<Item = &'a str> {
    words
        .iter()
        .filter(|word| word.starts_with("--") && word.len() > 2)
        .map(|word| word.split('=').next().unwrap_or(word))
}

fn sluice(words: &[&str]) -> Option<String> {
    static SLUICE: LazyLock<Command> = LazyLock::new(|| {
        let mut command = SluiceCli::command();
        command.build();
        command
    });
    if words == ["help", "commands"] {
        return None;
    }
    let mut at = &*SLUICE;
    for word in words {
        match at.find_subcommand(word) {
            Some(next) => at = next,
            None if at.has_subcommands() && !word.starts_with('-') => {
                return Some(format!("sluice has no subcommand {word}"));
            }
            None => break,
        }
    }
    let knows = |flag: &str| {
        let mut longs = at.get_arguments().filter_map(clap::Arg::get_long);
        longs.any(|long| flag[2..] == *long)
    };
    flags(words).find(|flag| !knows(flag)).map(|flag| format!("{} has no {flag}", at.get_name()))
}

/// Checks the arguments of the load generator. It is not a dependency of this package, so its
/// arguments are looked up in its sources.
fn bench(words: &[&str], known: &KnownCommands) -> Option<String> {
    let text: String = known
        .sources
        .iter()
        .filter(|(path, text)| path.starts_with("bench/src/") && text.contains("clap"))
        .map(|(_, text)| text.as_str())
        .collect();
    let verbs = words.iter().take_while(|word| word.chars().all(|c| c.is_ascii_lowercase()));
    for verb in verbs {
        let variant = format!("{}{}", verb[..1].to_uppercase(), &verb[1..]);
        if !["(", " {", ","].iter().any(|end| text.contains(&format!("    {variant}{end}"))) {
            return Some(format!("sluice-bench has no subcommand {verb}"));
        }
    }
    let field = |flag: &str| format!(" {}:", flag[2..].replace('-', "_"));
    flags(words)
        .find(|flag| !text.contains(&field(flag)))
        .map(|flag| format!("sluice-bench has no {flag}"))
}

fn has_file(known: &KnownCommands, folder: &str, names: &[String]) -> bool {
    let is_one = |path: &String| names.iter().any(|name| path.ends_with(name));
    known.sources.keys().any(|path| path.starts_with(folder) && is_one(path))
}

/// Checks a word that selects tests by their module, as in `storage::`. If there is no such module,
/// cargo selects no test and reports success.
fn unknown_module(word: &str, known: &KnownCommands) -> Option<String> {
    let module = word.strip_suffix("::")?;
    let path = module.replace("::", "/");
    let files = [format!("/{path}.rs"), format!("/{path}/mod.rs")];
    if has_file(known, "", &files) {
        return None;
    }
    let inline = format!("mod {module} {{");
    let is_inline = known.sources.values().any(|text| text.contains(&inline));
    (!is_inline).then(|| format!("no module {module}"))
}

fn cargo(words: &[&str], known: &KnownCommands) -> Option<String> {
    let end = words.iter().position(|word| *word == "--").unwrap_or(words.len());
    let (own, passed) = (&words[..end], words.get(end + 1..).unwrap_or_default());
    let own: Vec<&str> = own.iter().copied().skip_while(|word| word.starts_with('+')).collect();
    let verb = own.first()?;
    if *verb == "demo" {
        return sluice(&own);
    }
    if !CARGO_COMMANDS.contains(verb) {
        return Some(format!("the documents may not use cargo {verb}"));
    }
    let mut package = None;
    let mut rest = own[1..].iter();
    while let Some(word) = rest.next() {
        match *word {
            "-p" | "--package" => {
                package = rest.next().copied();
                if !package.is_some_and(|name| known.packages.contains_key(name)) {
                    return Some(format!("no package {}", package.unwrap_or_default()));
                }
            }
            "--test" | "--bench" | "--example" | "--bin" => {
                let name = rest.next().copied().unwrap_or_default();
                let folder = match *word {
                    "--test" => "tests",
                    "--bench" => "benches",
                    "--example" => "examples",
                    _ => "fuzz_targets",
                };
                let of = package
                    .and_then(|package| known.packages.get(package))
                    .map_or("", String::as_str);
                let files = [format!("{folder}/{name}.rs"), format!("{folder}/{name}/main.rs")];
                if !has_file(known, of, &files) {
                    return Some(format!("no {} below {of}", files[0]));
                }
            }
            "--config" | "--exclude" | "--features" | "--git" | "--manifest-path" | "--path"
            | "--profile" => {
                _ = rest.next();
            }
            flag if flag.starts_with("--") && !CARGO_FLAGS.contains(&flag) => {
                return Some(format!("the documents may not use cargo {verb} with {flag}"));
            }
            target if *verb == "fuzz" && !target.starts_with('-') => {
                let verbs = ["run", "cmin", "tmin", "build"];
                if !verbs.contains(&target)
                    && !known.targets.iter().any(|name| name == target)
                    && !target.contains('/')
                {
                    return Some(format!("no fuzz target {target}"));
                }
            }
            _ => {}
        }
    }
    let module = words.iter().find_map(|word| unknown_module(word, known));
    if *verb == "test" && module.is_some() {
        return module;
    }
    match (*verb, package) {
        ("run", Some("sluice-bench")) => bench(passed, known),
        ("run", None) => sluice(passed),
        _ => None,
    }
}

#[test]
fn commands_with_unknown_names_are_found() {
    let known = KnownCommands {
        packages: BTreeMap::from([("sluice-engine".to_owned(), "engine/".to_owned())]),
        sources: BTreeMap::from([
            ("engine/tests/cluster/main.rs".to_owned(), String::new()),
            ("engine/tests/cluster/random_kills.rs".to_owned(), String::new()),
            (
                "bench/src/load.rs".to_owned(),
                "use clap;\n    Load(LoadArgs),\n    pub frame: u16,".to_owned(),
            ),
        ]),
        targets: vec!["ledger".to_owned()],
    };
    let page = "`cargo run --release -- demo --seed N` and\n\n    SLUICE_X=1 cargo test -p sluice-engine --test cluster random_kills::\n\n\
                ```\ntarget/release/sluice-bench load --frame 3  # remark\nsluice product put 42 --stock 1\nfuzz/run ledger FILE\n```\n\
                `sluice-data` is no command, nor is `cargos`.";
    let good = commands(page);
    assert_eq!(good.len(), 5, "{good:?}");
    assert!(good.iter().all(|words| complaint(words, &known).is_none()), "{good:?}");
    for bad in [
        "cargo run -- dance",
        "cargo run -- demo --sede N",
        "cargo test -p sluice-engin",
        "cargo test -p sluice-engine --test clutser",
        "cargo test -p sluice-engine --test cluster -- --skip kills::",
        "cargo tset --workspace",
        "cargo test --wrokspace",
        "sluice product plant 42",
        "sluice cart hold A 42 --usr 7",
        "sluice-bench lod",
        "sluice-bench load --frames 3",
        ".ci/walk",
        "fuzz/run leger",
        "cargo fuzz run leger",
    ] {
        let words = command(bad).expect("the line is a command");
        assert!(complaint(&words, &known).is_some(), "{bad}");
    }
}
