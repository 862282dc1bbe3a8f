//! Writes the text of `docs/reference/commands.md`. It names each command and each flag.

use std::collections::BTreeMap;

use clap::{Arg, Command};
use sluice_engine::command::SluiceCli;

const INTRODUCTION: &str = "\
A command's `--help` explains each flag, with its default, and has examples and exit codes. \
[The command line](command-line.md) has the rules for scripts.

## Shared flags

Each command that calls a server has these.

";

/// `help` is the output of `sluice help commands`, whose groups must have each command once.
pub fn commands_page(help: &str) -> String {
    let mut sluice = SluiceCli::documented().disable_help_subcommand(true);
    sluice.build();
    // This command has no flag of its own.
    let shared: Vec<_> = flags(sluice.find_subcommand("show").unwrap()).map(flag_line).collect();
    let mut page = INTRODUCTION.to_owned() + &shared.concat();
    let mut ungrouped: BTreeMap<_, _> =
        sluice.get_subcommands().map(|command| (command.get_name(), command)).collect();
    for group in help.split("\n\n").filter(|text| text.starts_with("Commands")) {
        let (heading, entries) = group.split_once(":\n").unwrap();
        page += &format!("\n## {heading}\n");
        // A line that continues a description is indented more, so its first word is empty.
        let names = entries.lines().filter_map(|line| line.strip_prefix("  ")?.split(' ').next());
        for name in names.filter(|name| !name.is_empty()) {
            let command = ungrouped.remove(name).expect("a command is in only one group");
            page += &format!("\n### {name}\n\n{}", command_lines(command, &shared));
        }
    }
    assert!(ungrouped.is_empty(), "add {:?} to a group in help/overview.rs", ungrouped.keys());
    page
}

/// A line for the command, and one for each command below it.
fn command_lines(command: &Command, shared: &[String]) -> String {
    let mut lines = String::new();
    if !command.is_subcommand_required_set() {
        let mut usage = command.get_bin_name().unwrap().to_owned();
        usage.extend(command.get_positionals().map(|argument| format!(" {argument}")));
        lines += &format!("- **`{usage}`**: {}.", command.get_about().unwrap());
        let own = flags(command).filter(|it| !is_setting(it) && !shared.contains(&flag_line(it)));
        let mut names: Vec<_> = own.map(|it| format!("`--{}`", it.get_long().unwrap())).collect();
        if flags(command).any(is_setting) {
            names.push("[settings](settings.md)".to_owned());
        }
        if !names.is_empty() {
            lines += &format!(" ({})", names.join(", "));
        }
        lines += "\n";
    }
    for subcommand in command.get_subcommands().filter(|it| !it.is_hide_set()) {
        lines += &command_lines(subcommand, shared);
    }
    lines
}

fn flags(command: &Command) -> impl Iterator<Item = &Arg> {
    let shown = command.get_arguments().filter(|argument| !argument.is_hide_set());
    shown.filter(|argument| argument.get_long().is_some_and(|name| name != "help"))
}

/// The heading of a setting is its section of the configuration file.
fn is_setting(flag: &Arg) -> bool {
    flag.get_help_heading().is_some_and(|heading| heading.starts_with('['))
}

fn flag_line(flag: &Arg) -> String {
    let help = flag.get_help().unwrap().to_string();
    let mut facts = Vec::new();
    if flag.get_action().takes_values() {
        let defaults = flag.get_default_values().iter();
        facts.extend(defaults.map(|value| format!("default: `{}`", value.display())));
    }
    facts.extend(flag.get_env().map(|name| format!("variable: `{}`", name.display())));
    let facts = if facts.is_empty() { String::new() } else { format!(" [{}]", facts.join("; ")) };
    format!("- `{flag}`: {help}{facts}\n")
}
