//! Checks that the calls of the ledger go down. A *floor* is a folder in its `src/`, and a *module*
//! is a file or a folder in a floor.
//!
//! A method needs no import, so imports alone would miss most calls. The check follows each call
//! whose receiver is `self`, a part or a borrower. Any other receiver comes from a type that the
//! caller imports or gets from such a call, and the methods of a type are in its module.
//!
//! A folder named `older` has what only stored data and older entries need. It calls today's code,
//! and only the [`DISPATCH`] calls it.

use std::collections::{BTreeMap, BTreeSet};

use regex::Regex;

use super::modules::{Imports, cycles, paths};
use super::scan::{code_only, without_test_modules};
use super::{files, is_test, tidy};

/// From the lowest to the highest.
const FLOORS: [&str; 6] = ["containers", "vocabulary", "state", "views", "rules", "borders"];

/// The files that pass a command or older state to a module `older`, and the one that lends it its
/// parts.
const DISPATCH: [&str; 4] = [
    "borders/mod.rs",
    "borders/entry/mod.rs",
    "borders/entry/steps.rs",
    "borders/restore/lost_change.rs",
];

/// The code of each file, by its path below `src/`.
type Code = BTreeMap<String, String>;

/// An `impl` block without a trait.
struct Methods<'a> {
    file: &'a str,
    owner: &'a str,
    body: &'a str,
}

#[test]
fn calls_in_the_ledger_go_down_and_form_no_circle() {
    let code = ledger();
    let uses = uses(&code);
    assert!(uses.len() > 30, "only {} modules were found: the ledger may have moved", uses.len());
    tidy(&[upward_uses(&uses), cycles(&uses)].concat());
}

#[test]
fn only_the_dispatch_calls_the_rules_for_older_data() {
    let uses = uses(&ledger());
    assert!(uses.contains_key("rules/older"), "the older rules may have moved");
    tidy(&uses_of_older(&uses));
}

#[test]
fn the_methods_of_a_type_are_in_its_folder() {
    tidy(&stray_methods(&ledger()));
}

#[test]
fn imports_within_a_module_of_the_ledger_form_no_cycle() {
    let mut imports = Imports::new();
    for (file, text) in ledger().iter().filter(|(file, _)| !file.ends_with("/mod.rs")) {
        let Some((folder, _)) = file.rsplit_once('/') else { continue };
        for path in paths(text, "super::") {
            let used = format!("{folder}/{}.rs", path.split("::").next().unwrap_or_default());
            imports.entry(file.clone()).or_default().entry(used).or_default().insert(path);
        }
    }
    assert!(!imports.is_empty(), "no imports were found");
    tidy(&cycles(&imports));
}

fn ledger() -> Code {
    let sources = files(&["rs"]).into_iter().filter(|(path, _)| !is_test(path));
    let own = sources.filter_map(|(path, text)| {
        let file = path.strip_prefix("engine/node/ledger/src/")?;
        Some((file.to_owned(), without_test_modules(&code_only(&text))))
    });
    own.collect()
}

/// The module of a file or a path. The `mod.rs` of a floor is a module with the floor's name.
fn module(path: &str) -> String {
    let mut names = path.trim_end_matches(".rs").split(['/', ':']).filter(|it| !it.is_empty());
    let floor = names.next().unwrap_or_default();
    match names.next() {
        Some(name)
            if floor != FLOORS[0] && name != "mod" && name.starts_with(char::is_lowercase) =>
        {
            format!("{floor}/{name}")
        }
        _ => floor.to_owned(),
    }
}

fn floor(module: &str) -> Option<usize> {
    FLOORS.iter().position(|floor| module.split('/').next() == Some(floor))
}

fn pattern(regex: &str) -> Regex {
    Regex::new(regex).expect("the pattern is valid")
}

/// The groups of each match of a pattern.
fn matches<'a, const N: usize>(regex: &str, text: &'a str) -> Vec<[&'a str; N]> {
    pattern(regex).captures_iter(text).map(|found| found.extract().1).collect()
}

fn method_blocks(code: &Code) -> Vec<Methods<'_>> {
    let block = pattern(r"(?ms)^impl(?:<[^>]*>)? (\w+)(?:<[^>]*>)? \{$(.*?)^\}");
    let blocks = code.iter().flat_map(|(file, text)| {
        let found = block.captures_iter(text).map(|found| found.extract().1);
        found.map(move |[owner, body]| Methods { file, owner, body })
    });
    blocks.collect()
}

/// The type of each part, and of the borrower that each method returns, such as `holds`.
fn receivers(code: &Code) -> BTreeMap<&str, &str> {
    let parts = matches(r"\((\w+)\) => \{ \$crate[\w:]*::(\w+) \}", &code["borrower.rs"]);
    let declaring = code.values().filter(|text| text.contains("borrower! {"));
    let borrowers = declaring.flat_map(|it| matches(r"borrower! \{\s+(\w+)(?:<'e>)? as (\w+)", it));
    let borrowers = borrowers.map(|[name, method]| [method, name]);
    parts.into_iter().chain(borrowers).map(<(&str, &str)>::from).collect()
}

/// For each module, the modules that it imports or calls.
fn uses(code: &Code) -> Imports {
    let mut found = Imports::new();
    let mut add = |file: &str, used: String, place: String| {
        if floor(file).is_some() && floor(&used).is_some() && used != module(file) {
            let places = found.entry(module(file)).or_default().entry(used).or_default();
            places.insert(format!("{file}: {place}"));
        }
    };
    for (file, text) in code {
        paths(text, "crate::").into_iter().for_each(|path| add(file, module(&path), path));
        if let Some((floor, _)) = file.split_once('/').filter(|(_, rest)| is_top_of_module(rest)) {
            for path in paths(text, "super::") {
                add(file, module(&format!("{floor}::{path}")), path);
            }
        }
    }
    let blocks = method_blocks(code);
    let receivers = receivers(code);
    let function = pattern(r"fn (\w+)");
    let mut homes = BTreeMap::new();
    for block in &blocks {
        for [name] in function.captures_iter(block.body).map(|found| found.extract().1) {
            homes.insert((block.owner, name), module(block.file));
        }
    }
    let call = pattern(r"^\s*(?:\(\))?\s*\.(\w+)\(");
    let word = pattern(r"\w+");
    for Methods { file, owner, body } in &blocks {
        for receiver in word.find_iter(body) {
            // Closures and constructors have other names for `self`.
            let is_own = ["self", "it", "applier", "ledger"].contains(&receiver.as_str());
            let Some(owner) = receivers.get(receiver.as_str()).or(is_own.then_some(owner)) else {
                continue;
            };
            if let Some([name]) = call.captures(&body[receiver.end()..]).map(|it| it.extract().1)
                && let Some(home) = homes.get(&(owner, name))
            {
                add(file, home.clone(), format!("{owner}::{name}"));
            }
        }
    }
    found
}

/// Whether `super` is the floor in the file with this path below it.
fn is_top_of_module(file: &str) -> bool {
    !file.trim_end_matches("/mod.rs").contains('/')
}

fn upward_uses(uses: &Imports) -> Vec<String> {
    let all = uses.iter().flat_map(|(user, used)| used.iter().map(move |it| (user, it)));
    let upward = all.filter(|(user, (used, _))| floor(user) < floor(used));
    upward.map(|(user, (used, places))| format!("{user} is below {used}: {places:?}")).collect()
}

fn uses_of_older(uses: &Imports) -> Vec<String> {
    let of_older = uses.values().flatten().filter(|(used, _)| used.ends_with("/older"));
    let is_allowed = |place: &str| {
        let file = place.split(':').next().unwrap_or_default();
        DISPATCH.contains(&file) || file.contains("/older/")
    };
    let places = of_older.flat_map(|(used, places)| places.iter().map(move |it| (used, it)));
    places
        .filter(|(_, place)| !is_allowed(place))
        .map(|(used, place)| format!("{place}: only the dispatch may use {used}"))
        .collect()
}

/// A type that the `mod.rs` of a floor declares can have methods in the whole floor.
fn stray_methods(code: &Code) -> Vec<String> {
    let declaration = pattern(r"(?:struct|enum|type|borrower! \{)\s+(\w+)");
    let mut homes = BTreeMap::<&str, BTreeSet<String>>::new();
    for (file, text) in code {
        for [name] in declaration.captures_iter(text).map(|found| found.extract().1) {
            homes.entry(name).or_default().insert(module(file));
        }
    }
    let is_stray = |block: &Methods<'_>| {
        let own = module(block.file);
        let is_home = |home: &String| *home == own || own.starts_with(&format!("{home}/"));
        homes.get(block.owner).is_some_and(|homes| !homes.iter().any(is_home))
    };
    let strays = method_blocks(code).into_iter().filter(is_stray);
    strays
        .map(|it| format!("{}: move the methods of `{}` to its folder", it.file, it.owner))
        .collect()
}

#[test]
fn a_pair_without_imports_a_stray_method_and_a_use_of_older_rules_are_found() {
    let mut files = vec![
        ("borrower.rs", "(stock) => { $crate::state::catalogue::Stock };"),
        ("state/catalogue.rs", "struct Stock;\nimpl Stock {\n fn get() {}\n}"),
        ("rules/holds/mod.rs", "borrower! { Holds<'e> as holds }"),
        ("rules/holds/end.rs", "impl Holds<'_, '_> {\n fn end() { self.stock.get(1) }\n}"),
        ("rules/orders.rs", "borrower! { Checkout<'e> as checkout }"),
    ];
    let code = |files: &[(&str, &str)]| -> Code {
        files.iter().map(|(file, text)| ((*file).to_owned(), (*text).to_owned())).collect()
    };
    files.push(("rules/orders/pay.rs", "impl Checkout {\n fn pay() { self.holds()\n.end() }\n}"));
    assert!(uses(&code(&files))["rules/holds"].contains_key("state/catalogue"));
    assert!(cycles(&uses(&code(&files))).is_empty() && stray_methods(&code(&files)).is_empty());

    files.push(("rules/orders/more.rs", "impl Holds<'_, '_> {\n fn more() {}\n}"));
    files.push(("rules/holds/back.rs", "impl Holds<'_, '_> {\n fn back() { self.more() }\n}"));
    let found = cycles(&uses(&code(&files)));
    assert!(found.len() == 1 && found[0].contains("back.rs: Holds::more"), "{found:?}");
    assert_eq!(stray_methods(&code(&files)).len(), 1);

    files.push(("state/sales.rs", "use crate::rules::orders::Checkout;"));
    assert_eq!(upward_uses(&uses(&code(&files))).len(), 1);

    files.push(("borders/entry/steps.rs", "use crate::rules::older::OlderCommands;"));
    files.push(("rules/older/basket.rs", "use crate::rules::orders::Checkout;"));
    assert!(uses_of_older(&uses(&code(&files))).is_empty());
    files.push(("borders/reads/view.rs", "use crate::rules::older::basket;"));
    assert_eq!(uses_of_older(&uses(&code(&files))).len(), 1);
}
