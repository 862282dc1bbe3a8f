//! Writes the text of `docs/reference/commands.md`. It describes each flag once.

use std::collections::{BTreeMap, HashMap};

use clap::{Arg, Command};
use sluice_engine::command::SluiceCli;

const INTRODUCTION: &str = "\
A command's `--help` also has its arguments, examples and exit codes. \
[The command line](command-line.md) has the rules for scripts.

## Shared flags

Each command has these, unless it says otherwise.

";

/// The page so far.
struct CommandsPage {
    text: String,
    /// The lines of the shared flags.
    shared: Vec<String>,
    /// For the line of each other flag, the command under which it stands.
    described: HashMap<String, String>,
}

/// `help` is the output of `sluice help commands`, whose groups must have each command once.
pub fn commands_page(help: &str) -> String {
    let mut sluice = SluiceCli::documented().disable_help_subcommand(true);
    sluice.build();
    // This command has no flag of its own.
    let shared: Vec<_> = flags(sluice.find_subcommand("show").unwrap()).map(flag_line).collect();
    let text = INTRODUCTION.to_owned() + &shared.concat();
    let mut page = CommandsPage { text, shared, described: HashMap::new() };
    let mut ungrouped: BTreeMap<_, _> =
        sluice.get_subcommands().map(|command| (command.get_name(), command)).collect();
    for group in help.split("\n\n").filter(|text| text.starts_with("Commands")) {
        let (heading, entries) = group.split_once(":\n").unwrap();
        page.text += &format!("\n## {heading}\n");
        // A line that continues a description is indented more, so its first word is empty.
        let names = entries.lines().filter_map(|line| line.strip_prefix("  ")?.split(' ').next());
        for name in names.filter(|name| !name.is_empty()) {
            page.text += &format!("\n### {name}\n");
            page.add_command(ungrouped.remove(name).expect("a command is in only one group"));
        }
    }
    assert!(ungrouped.is_empty(), "add {:?} to a group in help/overview.rs", ungrouped.keys());
    page.text
}

impl CommandsPage {
    fn add_command(&mut self, command: &Command) {
        if !command.is_subcommand_required_set() {
            let mut usage = command.get_bin_name().unwrap().to_owned();
            usage.extend(command.get_positionals().map(|argument| format!(" {argument}")));
            self.text += &format!("\n**`{usage}`**: {}.\n", command.get_about().unwrap());
            let lines = self.flag_lines(command);
            if !lines.is_empty() {
                self.text += &format!("\n{lines}");
            }
        }
        for subcommand in command.get_subcommands().filter(|it| !it.is_hide_set()) {
            self.add_command(subcommand);
        }
    }

    fn flag_lines(&mut self, command: &Command) -> String {
        let path = command.get_bin_name().unwrap().trim_start_matches("sluice ");
        let mut lines = String::new();
        let mut shared = Vec::new();
        let mut repeated = BTreeMap::<String, Vec<String>>::new();
        for flag in flags(command).filter(|flag| !is_setting(flag)) {
            let line = flag_line(flag);
            let name = short_form(flag);
            if self.shared.contains(&line) {
                shared.push(name);
            } else if let Some(first) = self.described.get(&line) {
                repeated.entry(first.clone()).or_default().push(name);
            } else {
                lines += &line;
                self.described.insert(line, path.to_owned());
            }
        }
        for (first, names) in repeated {
            let anchor = first.split(' ').next().unwrap();
            lines += &format!("- {}: as in [{first}](#{anchor})\n", names.join(", "));
        }
        for group in command.get_groups().filter(|group| group.is_required_set()) {
            let is_member = |it: &&Arg| group.get_args().any(|id| id == it.get_id());
            let names: Vec<_> = command.get_arguments().filter(is_member).map(short_form).collect();
            lines += &format!("- Required: {}\n", names.join(" or "));
        }
        if flags(command).any(is_setting) {
            lines += "- Its [settings](settings.md)\n";
        }
        if shared.is_empty() {
            lines += "- No shared flags\n";
        } else if shared.len() < self.shared.len() {
            lines += &format!("- Shared: only {}\n", shared.join(", "));
        }
        lines
    }
}

fn flags(command: &Command) -> impl Iterator<Item = &Arg> {
    let shown = command.get_arguments().filter(|argument| !argument.is_hide_set());
    shown.filter(|argument| argument.get_long().is_some_and(|name| name != "help"))
}

/// The heading of a setting is its section of the configuration file.
fn is_setting(flag: &Arg) -> bool {
    flag.get_help_heading().is_some_and(|heading| heading.starts_with('['))
}

fn short_form(argument: &Arg) -> String {
    argument.get_long().map_or_else(|| format!("`{argument}`"), |name| format!("`--{name}`"))
}

fn flag_line(flag: &Arg) -> String {
    let help = flag.get_help().unwrap().to_string();
    let mut facts = Vec::from_iter(flag.is_required_set().then(|| "required".to_owned()));
    if flag.get_action().takes_values() {
        let values = flag.get_possible_values();
        if !values.is_empty() && !flag.is_hide_possible_values_set() {
            let shown = values.iter().filter(|value| !value.is_hide_set());
            let names: Vec<_> = shown.map(|value| format!("`{}`", value.get_name())).collect();
            facts.push(names.join(", "));
        }
        let defaults = flag.get_default_values().iter();
        facts.extend(defaults.map(|value| format!("default: `{}`", value.display())));
    }
    facts.extend(flag.get_env().map(|name| format!("variable: `{}`", name.display())));
    let facts = if facts.is_empty() { String::new() } else { format!(" [{}]", facts.join("; ")) };
    format!("- `{flag}`: {help}{facts}\n")
}
