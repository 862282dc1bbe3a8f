//! Reads the rules from a file in TOML. Each error names its line.
//!
//! The table `[otherwise]` must come last. So the first part of a file, which a writer may leave
//! for a moment or for ever, is never valid.

use std::fmt::Display;
use std::path::Path;
use std::sync::Arc;

use hyper::Method;
use sluice_client::SaleName;
use sluice_input::{quote, read_duration, read_text_file};
use sluice_protocol::limits::QUANTITY_MAX;
use toml::Spanned;
use toml::de::{DeTable, DeValue};

use super::conditions::{DoorRule, RuleConditions, RuleEffect, is_standard};
use crate::host::HostName;
use crate::room::{Room, RoomOptions};

/// A larger file is not one of rules.
const FILE_BYTES_MAX: u64 = 1 << 20;

/// Each room costs the cluster 22 reads a second from each door.
const ROOMS_MAX: usize = 64;

/// The default time in which visitors gather before a draw, in milliseconds.
const LEAD_MS: u64 = 30 * 60_000;

const RULE_KEYS: [&str; 9] =
    ["host", "path", "exact_path", "query", "parameters", "method", "room", "turn", "access"];

type FileValue<'a> = Spanned<DeValue<'a>>;

#[derive(Default)]
pub(super) struct ParsedRules {
    pub(super) rooms: Vec<Arc<Room>>,
    pub(super) options: Vec<RoomOptions>,
    pub(super) hosts: Vec<HostName>,
    pub(super) rules: Vec<DoorRule>,
}

struct RulesMistake {
    offset: usize,
    why: String,
}

struct RulesReader<'a> {
    defaults: RoomOptions,
    known: &'a [Arc<Room>],
    parsed: ParsedRules,
}

/// It follows symbolic links anew each time, because Kubernetes replaces those.
pub(crate) fn read_rules_text(path: &Path) -> Result<String, String> {
    let metadata = std::fs::metadata(path).map_err(|error| error.to_string())?;
    if !metadata.is_file() || metadata.len() > FILE_BYTES_MAX {
        return Err("expected a file of at most 1 MiB".to_owned());
    }
    read_text_file(path).map_err(|error| error.to_string())
}

/// Checks the text of a file of rules, as a door would at its start.
///
/// # Errors
/// The first mistake, with its line.
pub fn check_rules(text: &str) -> Result<(), String> {
    parse(text, RoomOptions::default(), &[]).map(|_| ())
}

pub(super) fn parse(
    text: &str,
    flags: RoomOptions,
    known: &[Arc<Room>],
) -> Result<ParsedRules, String> {
    let defaults = RoomOptions { lead_ms: Some(LEAD_MS), ..flags };
    let mut reader = RulesReader { defaults, known, parsed: ParsedRules::default() };
    reader.read(text).map_err(|RulesMistake { offset, why }| {
        let line = text.bytes().take(offset).filter(|byte| *byte == b'\n').count() + 1;
        format!("line {line}: {why}")
    })?;
    Ok(reader.parsed)
}

impl RulesReader<'_> {
    fn read(&mut self, text: &str) -> Result<(), RulesMistake> {
        let file = DeTable::parse(text).map_err(|error| RulesMistake {
            offset: error.span().map_or(0, |span| span.start),
            why: error.message().to_owned(),
        })?;
        let file = file.get_ref();
        check_keys(file, &["hosts", "rule", "rooms", "otherwise"])?;
        self.parsed.hosts = list(file, "hosts", str::parse)?;
        let Some(last) = file.get("otherwise") else {
            let why = "the file must end with [otherwise], and access = \"open\" or a room";
            return Err(RulesMistake { offset: text.trim_end().len(), why: why.to_owned() });
        };
        if let Some(rules) = file.get("rule") {
            let all = rules.get_ref().as_array();
            for rule in all.ok_or_else(|| mistake(rules, "begin each rule with [[rule]]"))? {
                check_order(rule, last)?;
                self.add_rule(rule)?;
            }
        }
        check_keys(table_of(last)?, &["room", "turn", "access"])?;
        let effect = self.read_effect(last)?;
        self.parsed.rules.push(DoorRule { conditions: RuleConditions::default(), effect });
        for (name, options) in file.get("rooms").map(table_of).transpose()?.into_iter().flatten() {
            check_order(options, last)?;
            let nth = self.parsed.rooms.iter().position(|room| room.sale == *name.get_ref());
            let nth = nth.ok_or_else(|| mistake(name, "no rule names this room"))?;
            self.parsed.options[nth] = read_options(table_of(options)?, self.defaults)?;
        }
        Ok(())
    }

    fn add_rule(&mut self, rule: &FileValue<'_>) -> Result<(), RulesMistake> {
        let table = table_of(rule)?;
        check_keys(table, &RULE_KEYS)?;
        let read_name = |name: &str| match name
            .strip_suffix('*')
            .unwrap_or(name)
            .contains(['=', '&', '*', ','])
        {
            true => Err("expected the name of a parameter, such as page or utm_*"),
            false => Ok(name.to_owned()),
        };
        let conditions = RuleConditions {
            hosts: list(table, "host", |host| self.read_host(host))?,
            methods: list(table, "method", read_method)?,
            paths: list(table, "path", str::parse)?,
            exact_paths: list(table, "exact_path", str::parse)?,
            queries: list(table, "query", str::parse)?,
            parameters: table.get("parameters").map(|it| items(it, read_name)).transpose()?,
        };
        if conditions.is_empty() {
            return Err(mistake(rule, "a rule needs a host, a path, a query or a method"));
        }
        let effect = self.read_effect(rule)?;
        if matches!(effect, RuleEffect::Rooms(_) | RuleEffect::Turn(_))
            && let Some(narrow) = table.get("exact_path").or(table.get("parameters"))
        {
            let why = "a longer address would go around this rule: use `path` and `query`";
            return Err(mistake(narrow, why));
        }
        self.parsed.rules.push(DoorRule { conditions, effect });
        Ok(())
    }

    fn read_host(&self, text: &str) -> Result<HostName, &'static str> {
        let host = text.parse()?;
        if !self.parsed.hosts.contains(&host) {
            return Err("list this and all other hosts of the shop at the top, as hosts = [...]");
        }
        Ok(host)
    }

    fn read_effect(&mut self, rule: &FileValue<'_>) -> Result<RuleEffect, RulesMistake> {
        let table = table_of(rule)?;
        match (table.get("room"), table.get("turn"), table.get("access")) {
            (Some(_), None, None) => {
                list(table, "room", |name| self.add_room(name)).map(RuleEffect::Rooms)
            }
            (None, Some(_), None) => {
                list(table, "turn", |name| self.add_room(name)).map(RuleEffect::Turn)
            }
            (None, None, Some(access)) => item(access, |word| match &*word.to_ascii_lowercase() {
                "open" => Ok(RuleEffect::Open),
                "bypass" => Ok(RuleEffect::Bypass),
                _ => Err("expected \"open\" or \"bypass\""),
            }),
            _ => Err(mistake(rule, "give it either a `room`, a `turn` or an `access`")),
        }
    }

    fn add_room(&mut self, name: &str) -> Result<Arc<Room>, String> {
        // A browser would remove a name of dots from the address of the room.
        let name = SaleName::new(name).filter(|_| !matches!(name, "." | ".."));
        let name = name.ok_or("the name of a drop has 1 to 32 of a-z, 0-9, '-', '_' and '.'")?;
        let find = |rooms: &[Arc<Room>]| rooms.iter().find(|room| room.name == name).cloned();
        if let Some(room) = find(&self.parsed.rooms) {
            return Ok(room);
        }
        if self.parsed.rooms.len() == ROOMS_MAX {
            return Err(format!("a door has at most {ROOMS_MAX} rooms: remove past drops"));
        }
        let room = find(self.known).unwrap_or_else(|| Arc::new(Room::named(name, self.defaults)));
        self.parsed.rooms.push(Arc::clone(&room));
        self.parsed.options.push(self.defaults);
        Ok(room)
    }
}

fn read_options(
    table: &DeTable<'_>,
    mut options: RoomOptions,
) -> Result<RoomOptions, RulesMistake> {
    check_keys(table, &["units", "offer_products", "lead"])?;
    if let Some(value) = table.get("units") {
        let number = value.get_ref().as_integer();
        let units = number.and_then(|it| u32::from_str_radix(it.as_str(), it.radix()).ok());
        let wrong = || mistake(value, format!("expected 1 to {QUANTITY_MAX}, without quotes"));
        options.units = Some(units.filter(|it| (1..=QUANTITY_MAX).contains(it)).ok_or_else(wrong)?);
    }
    if let Some(value) = table.get("offer_products") {
        let wrong = || mistake(value, "expected true or false, without quotes");
        options.offers_products = Some(value.get_ref().as_bool().ok_or_else(wrong)?);
    }
    if let Some(value) = table.get("lead") {
        const RULE: &str = "expected a time such as \"30m\", or \"always\"";
        options.lead_ms = item(value, |text| match text.eq_ignore_ascii_case("always") {
            true => Ok(None),
            false => read_duration(text)
                .map(|lead| Some(lead.as_millis() as u64))
                .map_err(|error| error.explain(RULE)),
        })?;
    }
    Ok(options)
}

fn read_method(text: &str) -> Result<Method, &'static str> {
    let method = text.to_ascii_uppercase().parse().ok().filter(is_standard);
    method.ok_or("expected GET, HEAD, POST, PUT, PATCH, DELETE or OPTIONS")
}

/// Empty only if the key is missing.
fn list<T, E: Display>(
    table: &DeTable<'_>,
    key: &str,
    read: impl FnMut(&str) -> Result<T, E>,
) -> Result<Vec<T>, RulesMistake> {
    let Some(value) = table.get(key) else { return Ok(Vec::new()) };
    let all = items(value, read)?;
    if all.is_empty() {
        return Err(mistake(value, format!("the list `{key}` is empty")));
    }
    Ok(all)
}

/// One text, or a list of texts.
fn items<T, E: Display>(
    value: &FileValue<'_>,
    mut read: impl FnMut(&str) -> Result<T, E>,
) -> Result<Vec<T>, RulesMistake> {
    let all = value.get_ref().as_array().map_or(std::slice::from_ref(value), |all| &all[..]);
    all.iter().map(|value| item(value, &mut read)).collect()
}

fn item<T, E: Display>(
    value: &FileValue<'_>,
    read: impl FnOnce(&str) -> Result<T, E>,
) -> Result<T, RulesMistake> {
    let text =
        value.get_ref().as_str().ok_or_else(|| mistake(value, "expected a text in quotes"))?;
    let wrong = |why: &dyn Display| mistake(value, format!("{}: {why}", quote(text)));
    if text.trim().contains(sluice_input::is_unprintable) {
        return Err(wrong(&"it has an invisible character"));
    }
    if text.contains(", ") || text.contains(",/") {
        return Err(wrong(&"write several values as a list, such as [\"a\", \"b\"]"));
    }
    read(text.trim()).map_err(|why| wrong(&why))
}

fn table_of<'a, 'b>(value: &'a FileValue<'b>) -> Result<&'a DeTable<'b>, RulesMistake> {
    value
        .get_ref()
        .as_table()
        .ok_or_else(|| mistake(value, "expected a table, such as [otherwise]"))
}

fn check_keys(table: &DeTable<'_>, known: &[&str]) -> Result<(), RulesMistake> {
    let Some(key) = table.keys().find(|key| !known.contains(&&**key.get_ref())) else {
        return Ok(());
    };
    Err(mistake(
        key,
        format!("unknown key {}: expected {}", quote(key.get_ref()), known.join(", ")),
    ))
}

fn check_order(value: &FileValue<'_>, last: &FileValue<'_>) -> Result<(), RulesMistake> {
    if value.span().start > last.span().start {
        return Err(mistake(value, "move this above [otherwise], which ends the file"));
    }
    Ok(())
}

fn mistake<T>(place: &Spanned<T>, why: impl Into<String>) -> RulesMistake {
    RulesMistake { offset: place.span().start, why: why.into() }
}
