//! Converts rustdoc's JSON description of a crate to lines. Each line is one fact on which a
//! program may rely, so a compatible change only adds lines.
//!
//! The line of a frozen type, variant or trait names all of its members, so a new member changes
//! this line. Deliberately not here: the names of parameters, the values of constants, and the
//! private modules in which items are defined.

use std::collections::{BTreeMap, BTreeSet};

use serde_json::Value as Json;

/// Marks the line of an enum or a struct that cannot grow.
pub const FROZEN: &str = " is frozen: ";

/// The version of the format in Rust 1.100.
const FORMAT_VERSION: u64 = 61;

/// The automatic traits that are listed.
const AUTO_TRAITS: &[&str] = &["Send", "Sync"];

/// Traits that derive macros implement for their own use.
const INTERNAL_TRAITS: &[&str] = &["StructuralPartialEq", "TrivialClone", "zerocopy::HasTag"];

/// The API of the promised crates.
pub struct ApiListing {
    pub lines: BTreeSet<String>,
    crate_names: Vec<String>,
    /// The declaration of each type, such as `enum Name<T>`, by its name.
    declarations: BTreeMap<String, String>,
}

impl ApiListing {
    /// Lists crates in the order of their dependencies.
    pub fn new(descriptions: &[Json]) -> Self {
        let (lines, crate_names, declarations) = Default::default();
        let mut api = Self { lines, crate_names, declarations };
        for description in descriptions {
            let advice = "adapt this test to the format of this Rust";
            assert_eq!(description["format_version"], FORMAT_VERSION, "{advice}");
            let root = &description["index"][description["root"].to_string()];
            let (crate_name, lines, declarations) = (name(root), BTreeSet::new(), BTreeMap::new());
            let mut listing =
                Listing { description, crate_name, earlier: &api, lines, declarations };
            listing.add_module(crate_name, root);
            let Listing { lines, declarations, .. } = listing;
            api.lines.extend(lines);
            api.crate_names.push(crate_name.to_owned());
            for (name, declaration) in declarations {
                let other = api.declarations.insert(name, declaration);
                assert_eq!(other, None, "two crates have a type with this name");
            }
        }
        api
    }

    /// Returns what a line says, whichever of the crates defines its types. So a type may move, if
    /// its old paths remain. The path on the left of `path = …` keeps its crate.
    pub fn fact(&self, line: &str) -> String {
        let line = &*without_field_bounds(line);
        let is_path = |c: char| c.is_alphanumeric() || matches!(c, '_' | ':');
        let (first, rest) = line.split_at(line.find(|c| !is_path(c)).unwrap_or(line.len()));
        let (path, rest) = if rest.starts_with(" = ") { (first, rest) } else { ("", line) };
        let words = rest.split_inclusive(|c| !is_path(c));
        let word_without_crate = |word: &'_ str| self.strip_crate(word).unwrap_or(word).to_owned();
        let fact = path.to_owned() + &words.map(word_without_crate).collect::<String>();
        // Rust moves its own types between `std`, `alloc` and `core`. Lines name only the first.
        let fact = fact.replace("std::", "");
        // Whatever converts into a number also converts into its key.
        fact.replace("Into<ProductKey>", "Into<ProductId>").replace("Into<UserKey>", "Into<UserId>")
    }

    /// Removes the crate from a text that starts with `crate::Type`, for a type of these crates.
    fn strip_crate<'t>(&self, text: &'t str) -> Option<&'t str> {
        let (crate_name, rest) = text.split_once("::")?;
        let name = rest.split(|c: char| !c.is_alphanumeric()).next()?;
        // Lines name `core::error::Error` and `core::fmt::Error` without their crate.
        let is_ours = self.declarations.contains_key(name) && name != "Error";
        (is_ours && self.crate_names.iter().any(|ours| ours == crate_name)).then_some(rest)
    }
}

/// A derive of zerocopy lists the types of the private fields as bounds. For a type without
/// parameters they always hold, so they promise nothing.
fn without_field_bounds(line: &str) -> String {
    match (line.split_once(": impl<"), line.rsplit_once("> zerocopy::")) {
        (Some((owner, _)), Some((_, rest))) if !rest.contains('<') => {
            format!("{owner}: impl zerocopy::{rest}")
        }
        _ => line.to_owned(),
    }
}

/// The lines of one crate that were collected so far.
struct Listing<'a> {
    description: &'a Json,
    crate_name: &'a str,
    /// The crates whose types this one may export again.
    earlier: &'a ApiListing,
    lines: BTreeSet<String>,
    declarations: BTreeMap<String, String>,
}

impl<'a> Listing<'a> {
    /// Returns the items with these ids. A private field of a tuple is `Null`.
    fn items(&self, ids: &Json) -> Vec<&'a Json> {
        list(ids).iter().map(|id| &self.description["index"][id.to_string()]).collect()
    }

    fn add_module(&mut self, path: &str, module: &Json) {
        for item in self.items(&module["inner"]["module"]["items"]) {
            let ("use", import) = variant(&item["inner"]) else {
                self.add_item(&format!("{path}::{}", name(item)), item);
                continue;
            };
            let target = &self.description["index"][import["id"].to_string()];
            if import["is_glob"] == true {
                self.add_module(path, target);
            } else if target.is_null() {
                let (path, original) =
                    (format!("{path}::{}", name(import)), self.type_name(import));
                self.lines.insert(format!("{path} = {original}"));
                // Unlike an alias, this path offers all that the path of the declaration does.
                if let Some(name) = self.earlier.strip_crate(&original) {
                    self.lines.insert(format!("{path} = {}", self.earlier.declarations[name]));
                }
            } else {
                self.add_item(&format!("{path}::{}", name(import)), target);
            }
        }
    }

    fn add_item(&mut self, path: &str, item: &Json) {
        // Hidden items are internal, except the deprecated aliases.
        let is_hidden = list(&item["attrs"]).iter().any(|at| at["other"] == "#[doc(hidden)]");
        if is_hidden && item["deprecation"].is_null() {
            return;
        }
        let (kind, inner) = variant(&item["inner"]);
        let line = match kind {
            "module" => return self.add_module(path, item),
            "struct" | "enum" | "trait" => {
                self.add_type(item);
                let declaration =
                    format!("{kind} {}{}", name(item), self.generics(&inner["generics"]));
                self.declarations.insert(name(item).to_owned(), declaration.clone());
                format!("{path} = {declaration}")
            }
            "function" => {
                if inner["header"]["is_const"] == true {
                    self.lines.insert(format!("{path} is const"));
                }
                format!("{path}: {}", self.signature(inner))
            }
            "constant" | "assoc_const" | "static" => {
                format!("{path}: {}", self.text(&inner["type"]))
            }
            "type_alias" | "assoc_type" => format!("{path} = {}", self.text(&inner["type"])),
            _ => format!("{path} = {kind}"),
        };
        self.lines.insert(line);
    }

    /// Adds the members of a type under its own name, which is the same for all of its paths.
    fn add_type(&mut self, item: &Json) {
        let path = format!("{}::{}", self.crate_name, name(item));
        match variant(&item["inner"]) {
            ("struct", inner) => {
                let is_layout = |at: &Json| at["repr"]["kind"] == "c";
                let is_layout = list(&item["attrs"]).iter().any(is_layout);
                self.add_fields(&path, item, if is_layout { " is a layout: " } else { FROZEN });
                self.add_impls(&path, inner);
            }
            ("enum", inner) => {
                let variants = self.items(&inner["variants"]);
                if !is_non_exhaustive(item) {
                    let names: Vec<_> = variants.iter().map(|variant| name(variant)).collect();
                    self.lines.insert(format!("{path}{FROZEN}{}", names.join(", ")));
                }
                for variant in variants {
                    self.add_fields(&format!("{path}::{}", name(variant)), variant, " is ");
                }
                self.add_impls(&path, inner);
            }
            (_, inner) => {
                let members = self.items(&inner["items"]);
                let has_default = |member: &&&Json| member["inner"]["function"]["has_body"] == true;
                let required = members.iter().filter(|member| !has_default(member));
                let names: Vec<_> = required.map(|member| name(member)).collect();
                let bounds = self.join(&inner["bounds"], " + ");
                self.lines.insert(format!("{path} requires [{bounds}] {}", names.join(", ")));
                for member in members {
                    self.add_item(&format!("{path}::{}", name(member)), member);
                }
            }
        }
    }

    /// Adds the fields of a struct or a variant: in one line if a program can name all of them,
    /// and otherwise in a line for each.
    fn add_fields(&mut self, path: &str, item: &Json, separator: &str) {
        let (_, inner) = variant(&item["inner"]);
        let (shape, detail) = variant(&inner["kind"]);
        let fields = self.items(if shape == "tuple" { detail } else { &detail["fields"] });
        let can_grow = is_non_exhaustive(item)
            || detail["has_stripped_fields"] == true
            || fields.iter().any(|field| field.is_null());
        let text = |field: &&Json| {
            format!("{}: {}", name(field), self.text(&field["inner"]["struct_field"]))
        };
        let fields: Vec<_> = fields.iter().filter(|field| !field.is_null()).map(text).collect();
        if can_grow {
            self.lines.insert(format!("{path} has {{ .. }}"));
            self.lines.extend(fields.iter().map(|field| format!("{path} has {field}")));
        } else if detail.is_null() {
            let number = inner["discriminant"]["value"].as_str().unwrap_or("a unit");
            self.lines.insert(format!("{path}{separator}{number}"));
        } else {
            self.lines.insert(format!("{path}{separator}{{ {} }}", fields.join(", ")));
        }
    }

    fn add_impls(&mut self, path: &str, inner: &Json) {
        for block in self.items(&inner["impls"]) {
            let block = &block["inner"]["impl"];
            let (generics, members) = (self.generics(&block["generics"]), &block["items"]);
            if block["trait"].is_null() {
                for member in self.items(members) {
                    self.add_item(&format!("{path}{generics}::{}", name(member)), member);
                }
                continue;
            }
            let name = self.path(&block["trait"]);
            let is_listed = block["blanket_impl"].is_null()
                && block["is_negative"] == false
                && !INTERNAL_TRAITS.contains(&name.as_str())
                && (block["is_synthetic"] == false || AUTO_TRAITS.contains(&name.as_str()));
            if !is_listed {
                continue;
            }
            let line = format!("{path}: impl{generics} {name} for {}", self.text(&block["for"]));
            for member in self.items(members) {
                // The associated types that zerocopy derives are internal.
                if variant(&member["inner"]).0 == "assoc_type" && !name.starts_with("zerocopy::") {
                    self.add_item(&format!("{line}, {}", self::name(member)), member);
                }
            }
            self.lines.insert(line);
        }
    }

    fn signature(&self, function: &Json) -> String {
        let input = |input: &Json| {
            let receiver = if input[0] == "self" { "self: " } else { "" };
            format!("{receiver}{}", self.text(&input[1]))
        };
        let inputs: Vec<_> = list(&function["sig"]["inputs"]).iter().map(input).collect();
        let is_set = |word: &&str| function["header"][format!("is_{word}")] == true;
        let words: Vec<_> = ["async", "unsafe"].into_iter().filter(is_set).chain(["fn"]).collect();
        let (generics, output) = (self.generics(&function["generics"]), &function["sig"]["output"]);
        format!("{}{generics}({}) -> {}", words.join(" "), inputs.join(", "), self.text(output))
    }

    /// Returns the parameters and the `where` clauses, without the parameters for `impl Trait`.
    fn generics(&self, generics: &Json) -> String {
        let parameter = |parameter: &Json| {
            let kind = &parameter["kind"]["type"];
            let bounds = self.join(&kind["bounds"], " + ");
            let colon = if bounds.is_empty() { "" } else { ": " };
            (kind["is_synthetic"] != true).then(|| format!("{}{colon}{bounds}", name(parameter)))
        };
        let clauses = list(&generics["where_predicates"]).iter().map(|clause| self.text(clause));
        let parts: Vec<_> =
            list(&generics["params"]).iter().filter_map(parameter).chain(clauses).collect();
        if parts.is_empty() { String::new() } else { format!("<{}>", parts.join(", ")) }
    }

    /// Returns a type, a bound or a generic argument as it is written in Rust.
    fn text(&self, node: &Json) -> String {
        if node.is_null() {
            return "()".to_owned();
        }
        let (kind, inner) = variant(node);
        match kind {
            "generic" | "param" | "primitive" | "lifetime" | "outlives" => {
                inner.as_str().unwrap().to_owned()
            }
            "type" | "equality" => self.text(inner),
            "const" => inner["expr"].as_str().unwrap().to_owned(),
            "resolved_path" => self.path(inner),
            "tuple" => format!("({})", self.join(inner, ", ")),
            "slice" => format!("[{}]", self.text(inner)),
            "array" => {
                format!("[{}; {}]", self.text(&inner["type"]), inner["len"].as_str().unwrap())
            }
            "borrowed_ref" => {
                let lifetime = inner["lifetime"].as_str().map(|name| format!("{name} "));
                let access = if inner["is_mutable"] == true { "mut " } else { "" };
                format!("&{}{access}{}", lifetime.unwrap_or_default(), self.text(&inner["type"]))
            }
            "impl_trait" => format!("impl {}", self.join(inner, " + ")),
            "use" => format!("use<{}>", self.join(inner, ", ")),
            "dyn_trait" => {
                let traits = list(&inner["traits"]).iter().map(|bound| self.path(&bound["trait"]));
                format!("dyn {}", traits.collect::<Vec<_>>().join(" + "))
            }
            "qualified_path" => format!("{}::{}", self.text(&inner["self_type"]), name(inner)),
            "trait_bound" => {
                let modifier = if inner["modifier"] == "maybe" { "?" } else { "" };
                format!("{modifier}{}", self.path(&inner["trait"]))
            }
            "bound_predicate" => {
                format!("{}: {}", self.text(&inner["type"]), self.join(&inner["bounds"], " + "))
            }
            "angle_bracketed" => {
                let constraint =
                    |at: &Json| format!("{} = {}", name(at), self.text(&at["binding"]));
                let arguments = list(&inner["args"]).iter().map(|argument| self.text(argument));
                let constraints = list(&inner["constraints"]).iter().map(constraint);
                format!("<{}>", arguments.chain(constraints).collect::<Vec<_>>().join(", "))
            }
            "parenthesized" => {
                let inputs = self.join(&inner["inputs"], ", ");
                format!("({inputs}) -> {}", self.text(&inner["output"]))
            }
            _ => panic!("add a text for {node}"),
        }
    }

    fn join(&self, nodes: &Json, separator: &str) -> String {
        list(nodes).iter().map(|node| self.text(node)).collect::<Vec<_>>().join(separator)
    }

    /// Returns the name of a type or a trait, with its arguments.
    fn path(&self, path: &Json) -> String {
        let arguments = (!path["args"].is_null()).then(|| self.text(&path["args"]));
        self.type_name(path) + &arguments.unwrap_or_default()
    }

    /// Returns the name of the item to which a node refers. Items of other crates start with the
    /// name of their crate, except those of `core` and `alloc`.
    fn type_name(&self, node: &Json) -> String {
        let path = &self.description["paths"][node["id"].to_string()]["path"];
        let path: Vec<_> = list(path).iter().filter_map(Json::as_str).collect();
        match path[..] {
            [first, .., last] if [self.crate_name, "core", "alloc"].contains(&first) => last.into(),
            [first, .., last] => format!("{first}::{last}"),
            [only] => only.to_owned(),
            [] => panic!("no path for {node}"),
        }
    }
}

fn name(item: &Json) -> &str {
    item["name"].as_str().unwrap_or_else(|| panic!("no name in {item}"))
}

/// The elements of an array. Any other value has none.
fn list(node: &Json) -> &[Json] {
    node.as_array().map_or(&[], Vec::as_slice)
}

/// The name and the data of a variant. It is a string, or an object with one field.
fn variant(node: &Json) -> (&str, &Json) {
    match node {
        Json::String(name) => (name, &Json::Null),
        _ => {
            let field = node.as_object().and_then(|fields| fields.iter().next());
            field.map(|(name, data)| (name.as_str(), data)).unwrap()
        }
    }
}

fn is_non_exhaustive(item: &Json) -> bool {
    list(&item["attrs"]).iter().any(|attribute| attribute == "non_exhaustive")
}

#[test]
fn only_the_crate_that_defines_a_type_is_no_fact() {
    let api = ApiListing {
        lines: BTreeSet::new(),
        crate_names: ["a", "b"].map(String::from).into(),
        declarations: ["T", "U", "Error"].map(|name| (name.to_owned(), String::new())).into(),
    };
    for (released, current, is_same) in [
        ("b::T::V is { 0: a::U }", "a::T::V is { 0: U }", true),
        ("b::T: impl Clone for T", "a::T: impl Clone for T", true),
        ("b::f: fn(&T) -> Option<T>", "b::f: fn(&a::T) -> Option<a::T>", true),
        ("b::Alias = T", "b::Alias = a::T", true),
        ("b::T = enum T", "a::T = enum T", false),
        ("b::T = enum T", "b::T = a::T", false),
        ("b::f: fn() -> T", "a::f: fn() -> T", false),
        ("b::f: fn() -> a::T", "b::f: fn() -> other::T", false),
        ("b::f: fn() -> a::Error", "b::f: fn() -> Error", false),
        ("b::T is frozen: V, W", "a::T is frozen: V", false),
    ] {
        assert_eq!(api.fact(released) == api.fact(current), is_same, "{released}, {current}");
    }
}
