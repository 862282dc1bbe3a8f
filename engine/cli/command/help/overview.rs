//! `sluice --help` with the commands of the first week, and `sluice help commands` with all.
//!
//! clap has only one heading for subcommands, so the lists are a part of the template. The manual
//! pages and the completions do not use them.

use clap::Command;

use crate::command::output::EXIT_HELP;
use crate::command::output::layout::wrap_after;

/// The column in which the description of a command starts.
const DESCRIPTION_COLUMN: usize = 17;

/// Each heading of the first page, with one line for each command.
const FIRST_PAGE: &[(&str, &[(&str, &str)])] = &[
    (
        "Sell",
        &[
            ("demo", "Run a flash sale on this machine, and check every answer"),
            ("serve", "Run a server, with the console for staff"),
            ("apply", "Create or change a drop from its file, or from a sheet"),
            ("rehearse", "Try that file with a simulated crowd"),
            ("drop", "Check, start, pause and end a drop, and read its results"),
            ("product", "Show the stock, and enter deliveries and counts"),
            ("door", "Run a waiting room in front of the shop"),
        ],
    ),
    (
        "Help a customer",
        &[
            ("find", "Find a customer, a cart, an order or a payment"),
            ("orders", "List the held and the paid orders of a product or a customer"),
            ("explain", "Say whether a customer can buy a product now, and why not"),
            ("cart", "Hold the items of a cart, or show it"),
            ("payment", "Decide a payment, and take a paid order back"),
        ],
    ),
    (
        "Run it",
        &[
            ("prepare", "Write all files of a secure cluster"),
            ("status", "Show whether all is well, or ready for a drop"),
            ("backup", "Keep a backup of a running cluster"),
        ],
    ),
];

const FURTHER_PAGES: &str = "\
`sluice apply --help` shows a first drop, and each command has such a page.
`sluice help commands` lists all commands, and the exit codes.";

/// Each heading with its commands. The test of the generated reference requires that each command
/// is in exactly one group.
const GROUPS: &[(&str, &str)] = &[
    ("Commands to start with", "demo serve apply drop cart payment status"),
    ("Commands for those who prepare a drop", "rehearse product door room ban"),
    (
        "Commands for support staff",
        "find show orders explain extend cancel return exchange transfer staff-order confirm \
         forget",
    ),
    ("Commands for a shop's developers", "watch key"),
    (
        "Commands for those who run an order system",
        "postgres-sink mysql-sink relay tail group dead position reconcile",
    ),
    (
        "Commands for operators",
        "prepare check-config init join node front account certificates limits digest \
         completions man",
    ),
    ("Commands for backups and disasters", "backup drill restore recover resume"),
];

/// The commands that take the settings of `serve`, and leave their list to it.
const WITH_SETTINGS: [&str; 4] = ["check-config", "init", "join", "node add"];

/// Replaces the flat list of commands in the help with the first page.
pub(crate) fn with_first_page(sluice: Command) -> Command {
    let lists = FIRST_PAGE
        .iter()
        .map(|(heading, commands)| list(&sluice, heading, commands.iter().copied()));
    let lists: String = lists.collect();
    sluice.help_template(format!(
        "{{about}}\n\n{{usage-heading}} {{usage}}\n\n{lists}{FURTHER_PAGES}"
    ))
}

/// The same with all commands.
pub(crate) fn with_groups(sluice: Command) -> Command {
    let mut template = "{usage-heading} {usage}\n\n".to_owned();
    for (heading, names) in GROUPS {
        let about = |name| sluice.find_subcommand(name).and_then(Command::get_about);
        let about = |name| about(name).expect("a group has only described commands").to_string();
        template += &list(&sluice, heading, names.split(' ').map(|name| (name, about(name))));
    }
    let style = sluice.get_styles().get_header();
    template += &format!("{style}Options:{style:#}\n{{options}}\n\n{EXIT_HELP}");
    sluice.help_template(template)
}

/// Only for the help. The manual pages and the completions still have each setting.
pub(crate) fn without_settings(sluice: Command) -> Command {
    WITH_SETTINGS.iter().fold(sluice, |sluice, path| {
        change_command(sluice, path, &|command| {
            let own = command.get_after_help().map(|it| format!("\n\n{it}")).unwrap_or_default();
            let command = command.mut_args(|flag| {
                let is_setting = flag.get_help_heading().is_some_and(|it| it.starts_with('['));
                if is_setting { flag.hide(true) } else { flag }
            });
            command.after_help(format!("It also takes each setting in `sluice serve --help`.{own}"))
        })
    })
}

/// A small build lacks some commands.
fn change_command(parent: Command, path: &str, change: &dyn Fn(Command) -> Command) -> Command {
    let (name, rest) = path.split_once(' ').unwrap_or((path, ""));
    if parent.find_subcommand(name).is_none() {
        return parent;
    }
    parent.mut_subcommand(name, |command| match rest {
        "" => change(command),
        _ => change_command(command, rest, change),
    })
}

fn list<'a>(
    sluice: &Command,
    heading: &str,
    commands: impl Iterator<Item = (&'a str, impl AsRef<str>)>,
) -> String {
    let style = sluice.get_styles().get_header();
    let mut text = format!("{style}{heading}:{style:#}\n");
    for (name, about) in commands {
        let start = format!("  {name:width$}", width = DESCRIPTION_COLUMN - 2);
        text += &wrap_after(&start, about.as_ref(), DESCRIPTION_COLUMN);
        text.push('\n');
    }
    text + "\n"
}
