//! Collects the commands, flags, values, variables, exit codes and settings of a binary.
//!
//! It reads the help instead of the declarations, because that also works for a released binary.

use std::fs;
use std::path::Path;
use std::process::Command;

use super::Items;

/// Returns the items that the binary shows, and the hidden ones in `expected` that it accepts.
pub fn collect(binary: &Path, expected: &Items) -> Items {
    let mut items = Items::new();
    read_help(binary, "sluice", &mut items);
    let mut section = "";
    for line in run(binary, "sluice check-config").1.lines() {
        match line.split_once(" = ") {
            Some((name, _)) => drop(items.insert(format!("setting {section}.{name}"))),
            None if line.starts_with('[') => section = line.trim_matches(['[', ']']),
            None => {}
        }
    }
    // A command sorts before its flags, so its help is read first.
    for item in expected {
        let is_accepted = match item.split_once(' ') {
            _ if items.contains(item) => continue,
            Some(("command", command)) => {
                let mut shown = Items::new();
                let exists = read_help(binary, command, &mut shown);
                items.extend(&shown & expected);
                exists
            }
            Some(("flag", flag)) => match flag.strip_suffix(" VALUE") {
                Some(flag) => {
                    run(binary, &format!("{flag} --help")).1.contains("value is required")
                }
                None => run(binary, &format!("{flag} --help")).0,
            },
            Some(("value", value)) if value.contains(" --") => {
                run(binary, &format!("{value} --help")).0
            }
            Some(("setting", key)) => is_setting(binary, key),
            _ => false,
        };
        items.extend(is_accepted.then(|| item.clone()));
    }
    items
}

/// Adds the items of a command and of its subcommands. Returns whether the command exists.
fn read_help(binary: &Path, command: &str, items: &mut Items) -> bool {
    let (exists, mut help) = run(binary, &format!("{command} --help"));
    if !exists {
        return false;
    }
    if command == "sluice" && help.contains("sluice help commands") {
        help = run(binary, "sluice help commands").1;
    }
    items.insert(format!("command {command}"));
    let mut position = 0;
    for (section, entry) in entries(&help) {
        let first_word = entry.split([' ', ',']).next().unwrap();
        match section {
            "Commands:" if first_word == "help" => {}
            _ if section.starts_with("Commands") => {
                assert!(read_help(binary, &format!("{command} {first_word}"), items));
            }
            "Exit codes:" => drop(items.insert(format!("exit {command} {first_word}"))),
            "Arguments:" => {
                position += 1;
                items.insert(format!("argument {command} {position}"));
                items.extend(values(&entry).map(|value| format!("value {command} {value}")));
            }
            _ if entry.starts_with('-') => read_flag(command, &entry, items),
            _ => {}
        }
    }
    true
}

/// Splits a help into entries with the heading of their section. An entry starts in one of the
/// first seven columns. Its further lines are indented more.
fn entries(help: &str) -> Vec<(&str, String)> {
    let (mut section, mut entries) = ("", Vec::<(&str, String)>::new());
    for line in help.lines().filter(|line| !line.trim().is_empty()) {
        let (text, indent) = (line.trim(), line.len() - line.trim_start().len());
        match (indent, entries.last_mut()) {
            (0, _) => section = line,
            (1..4, _) => entries.push((section, text.to_owned())),
            (6, _) if text.starts_with('-') => entries.push((section, text.to_owned())),
            (_, Some((_, entry))) => *entry += &format!(" {text}"),
            (_, None) => {}
        }
    }
    entries
}

/// Reads an entry such as `-s, --server <URL>  Where to connect [env: SLUICE_SERVER]`.
fn read_flag(command: &str, entry: &str, items: &mut Items) {
    let mut words = entry.split(' ').peekable();
    let mut flags = Vec::new();
    while let Some(word) = words.next_if(|word| word.starts_with('-')) {
        flags.push(word.split([',', '[']).next().unwrap());
    }
    let value = if words.next().is_some_and(|word| word.starts_with('<')) { " VALUE" } else { "" };
    for flag in flags {
        items.insert(format!("flag {command} {flag}{value}"));
        items.extend(values(entry).map(|value| format!("value {command} {flag} {value}")));
    }
    if let Some((_, rest)) = entry.split_once("[env: ") {
        items.insert(format!("variable {command} {}", rest.split(['=', ']']).next().unwrap()));
    }
}

/// The possible values in an entry. The help has them in brackets, or as a list with explanations.
fn values(entry: &str) -> impl Iterator<Item = &str> {
    let after = |start| entry.split_once(start).map(|(_, rest)| rest).into_iter();
    let inline = after("[possible values: ").flat_map(|r| r.split(']').next().unwrap().split(", "));
    let listed = after("Possible values:").flat_map(|rest| rest.split(" - ").skip(1));
    inline.chain(listed.map(|value| value.split(':').next().unwrap()))
}

/// Whether the binary knows this key. It then complains only about the value.
fn is_setting(binary: &Path, key: &str) -> bool {
    let file = tempfile::NamedTempFile::new().unwrap();
    fs::write(file.path(), format!("{key} = ''")).unwrap();
    let (_, complaint) =
        run(binary, &format!("sluice check-config --config {}", file.path().display()));
    complaint.contains("\"\": expected")
}

/// Runs a command line that starts with `sluice`. Returns whether it has succeeded, and its output.
fn run(binary: &Path, line: &str) -> (bool, String) {
    let output = Command::new(binary).args(line.split(' ').skip(1)).env_clear().output().unwrap();
    (output.status.success(), String::from_utf8([output.stdout, output.stderr].concat()).unwrap())
}
