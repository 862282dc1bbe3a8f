//! The commands and flags of the first release (cfa2960) that later releases have renamed. The
//! parser accepts the old names. The help, the manual and the completions do not show them.
//!
//! The old JSON fields are in [`sluice_json::released`], and the names of settings and metrics in
//! [`sluice_server::first_release`].

use std::env;

use clap::{Arg, ArgAction, ArgMatches, Command};

use super::SluiceCommand;
use super::stream::group::GroupCommand;

/// The current name of a flag, and its old name.
type RenamedFlag = (&'static str, &'static str);

const SETTING_FLAGS: &[RenamedFlag] = &[
    ("connection-items-max", "connection-requests-max"),
    ("deferred-requests-max", "parked-max"),
    ("log-open-timeout", "open-timeout"),
    ("log-queue-max", "appends-queue-max"),
    ("ops-listen", "ops"),
    ("replica-frames-max", "flights-queue-max"),
    ("replica-items-max", "requests-in-flight-max"),
    ("stream-lag-alarm-age", "stream-alarm-age"),
    ("stream-retention", "stream-retain"),
    ("stream-retention-bytes", "stream-retain-bytes"),
];

const GROUP_CREATE_FLAGS: &[RenamedFlag] = &[
    ("dead-letter-cancel-reason", "cancel-dead"),
    ("from", "start"),
    ("kind", "kinds"),
    ("max-attempts", "attempts"),
    ("max-backlog", "backlog"),
    ("max-lag", "required-lag"),
    ("retry-delay", "retry"),
    ("retry-delay-max", "retry-max"),
    ("session-timeout", "session"),
];

/// The renamed flags of each command.
const FLAGS: &[(&str, &[RenamedFlag])] = &[
    ("check-config", SETTING_FLAGS),
    ("demo", &[("stock", "units")]),
    ("group create", GROUP_CREATE_FLAGS),
    ("init", SETTING_FLAGS),
    ("join", SETTING_FLAGS),
    ("node add", SETTING_FLAGS),
    ("postgres-sink", &[("accept-gap", "accept-skipped")]),
    ("product list", &[("first", "from")]),
    ("relay", &[("nats", "to")]),
    ("serve", SETTING_FLAGS),
    ("tail", &[("limit", "count")]),
];

/// Adds the old names to the parser of this process's command line.
pub(super) fn accept_old_names(mut sluice: Command) -> Command {
    for (path, flags) in FLAGS {
        let add_old_name =
            |arg: Arg| match flags.iter().find(|(flag, _)| arg.get_long() == Some(flag)) {
                Some((_, old_name)) => arg.alias(old_name),
                None => arg,
            };
        sluice = change_command(sluice, path, |command| command.mut_args(add_old_name));
    }
    sluice = change_command(sluice, "postgres-sink", |sink| sink.alias("hand-off"));
    if env::args_os().nth(1).is_some_and(|command| command == "hand-off") {
        // The database contains the cursors of this group.
        sluice = change_flag(sluice, "postgres-sink", "group", |flag| flag.default_value("orders"));
    }
    if env::var_os("SLUICE_NATS").is_none() && env::var_os("SLUICE_RELAY_TO").is_some() {
        let read_old_variable = |flag: Arg| flag.env("SLUICE_RELAY_TO").hide_env(true);
        sluice = change_flag(sluice, "relay", "nats", read_old_variable);
    }
    // Unlike `--update`, this flag resets the settings that are not given, and creates the group.
    let change = Arg::new("change").long("change").action(ArgAction::SetTrue);
    change_command(sluice, "group create", |create| {
        create.arg(change.conflicts_with("update").hide(true))
    })
}

/// Passes the old flags that have no current name to the parsed command.
pub(super) fn read_old_flags(command: &mut SluiceCommand, matches: &ArgMatches) {
    if let SluiceCommand::Group(GroupCommand::Create(args)) = command {
        let create = matches.subcommand().and_then(|(_, group)| group.subcommand());
        args.replaces = create.is_some_and(|(_, create)| create.get_flag("change"));
    }
}

/// Changes the subcommand that has this path, such as `group create`. It keeps its place in the
/// help, because clap has already numbered the subcommands.
fn change_command(parent: Command, path: &str, change: impl FnOnce(Command) -> Command) -> Command {
    match path.split_once(' ') {
        Some((name, leaf)) => parent.mut_subcommand(name, |c| c.mut_subcommand(leaf, change)),
        None => parent.mut_subcommand(path, change),
    }
}

fn change_flag(sluice: Command, path: &str, flag: &str, change: impl Fn(Arg) -> Arg) -> Command {
    let change = |arg: Arg| if arg.get_long() == Some(flag) { change(arg) } else { arg };
    change_command(sluice, path, |command| command.mut_args(change))
}
