//! The commands, flags and JSON fields of the first release (cfa2960) that later releases have
//! renamed. The parser accepts the old names, and `--json` prints the old fields beside the current
//! ones. The help, the manual and the completions do not show them.
//!
//! Deliberately not here: old values of a field, such as the outcome `fenced`, because a field has
//! only one value; and the names of settings and metrics ([`sluice_server::first_release`]).

use std::env;

use clap::{Arg, ArgAction, ArgMatches, Command};
use serde_json::{Value as Json, json};
use sluice_server::first_release::{self, DIGEST_ERROR_FIELDS, RenamedField, STATS_FIELDS};

use super::{GroupCommand, SluiceCommand};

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

const GROUP_FIELDS: &[RenamedField] = &[
    ("dead_letter_cancel_reason", "cancel_dead"),
    ("failed_deliveries", "failed"),
    ("group_members", "member_list"),
    ("max_attempts", "attempts"),
    ("max_backlog", "backlog"),
    ("max_lag", "required_lag"),
    ("member_list/*/joined_epoch", "since_epoch"),
    ("member_list/*/partitions", "lanes"),
    ("oldest_unacknowledged_ms", "oldest_ms"),
    ("retry_delay_max_ms", "retry_max_ms"),
    ("retry_delay_ms", "retry_ms"),
    ("session_timeout_ms", "session_ms"),
];

const LIST_FIELDS: &[RenamedField] = &[
    ("dead_letters/*/dead_since", "died"),
    ("dead_letters/*/dead_since_ms", "died_ms"),
    ("groups/*/failed_deliveries", "failed"),
    ("groups/*/oldest_unacknowledged_ms", "oldest_ms"),
];

const SEEK_FIELDS: &[RenamedField] = &[
    ("new_cursor", "to"),
    ("redelivered_events", "delivered_again"),
    ("skipped_events", "passed_over"),
];

const NODE_LIST_FIELDS: &[RenamedField] = &[
    ("members/*/client_address", "clients"),
    ("members/*/connection_error", "trouble"),
    ("members/*/lag_entries", "behind"),
    ("members/*/match_index", "matched"),
    ("members/*/peer_address", "peers"),
    ("members/*/replication_state", "progress"),
    ("reported_by", "told_by"),
];

const SINK_FIELDS: &[RenamedField] = &[
    ("connection_losses", "losses"),
    ("consumer_errors", "troubles"),
    ("dead_letters", "parked"),
    ("duplicates", "repeated"),
    ("postgres_sink", "hand_off"),
    ("refused_deliveries", "failures"),
];

const RECONCILE_FIELDS: &[RenamedField] = &[
    ("before_start", "before"),
    ("not_retained", "forgotten"),
    ("products/*/server_held", "held"),
    ("products/*/server_sold", "sold"),
    ("products/*/table_held", "held_there"),
    ("products/*/table_sold", "sold_there"),
    ("skipped", "undone"),
];

/// The renamed fields of each kind of object. A kind is named by the outcome of the object, or by
/// a field that only this kind has.
const FIELDS: &[(&str, &[RenamedField])] = &[
    ("outcome=cluster", NODE_LIST_FIELDS),
    ("outcome=confirmation_required", &[("hint", "to_do_it")]),
    ("outcome=done", LIST_FIELDS),
    ("outcome=group", GROUP_FIELDS),
    ("outcome=invalid", &[("max", "highest"), ("min", "lowest")]),
    ("outcome=joined", &[("next_command", "next")]),
    ("outcome=limit_reached", &[("user_units", "has")]),
    ("outcome=refused", &[("status", "with")]),
    ("outcome=refused_earlier", &[("status", "with")]),
    ("began_after", RECONCILE_FIELDS),
    ("error", DIGEST_ERROR_FIELDS),
    ("errors", &[("errors", "mistakes")]),
    ("events_ahead", &[("events_ahead", "ahead")]),
    ("finding", &[("differences/*/server", "ours"), ("differences/*/table", "theirs")]),
    ("matching_nodes", &[("differing_digests", "differ"), ("matching_nodes", "agree")]),
    ("new_cursor", SEEK_FIELDS),
    ("not_found", &[("not_found", "not_there")]),
    ("postgres_sink", SINK_FIELDS),
    ("relay", &[("duplicates", "known"), ("retry_in_ms", "pause_ms"), ("stored_upto", "stored")]),
    ("replication", STATS_FIELDS),
    ("sink_sequence", &[("sink_sequence", "handed")]),
];

/// A field that only the first release has, a current value, and the old word for this value.
const WORDS: &[(&str, &str, &str)] = &[
    ("attempts", "unlimited", "without end"),
    ("hand_off", "connection_lost", "lost"),
    ("hand_off", "consumer_error", "troubled"),
    ("hand_off", "dead_letter", "parked"),
    ("hand_off", "event_refused", "failed"),
    ("hand_off", "skipped", "gap"),
];

/// Adds the old names to the parser of this process's command line.
pub(super) fn accept_old_names(mut sluice: Command) -> Command {
    for (path, flags) in FLAGS {
        for (flag, old_name) in *flags {
            sluice = change_flag(sluice, path, flag, |flag| flag.alias(old_name));
        }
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

/// Adds the old fields to an object that a command prints.
pub(super) fn add_old_fields(object: &mut Json) {
    for (kind, fields) in FIELDS {
        let is_of_kind = match kind.split_once('=') {
            Some((field, value)) => object[field] == value,
            None => object.get(kind).is_some(),
        };
        if is_of_kind {
            first_release::add_old_fields(object, fields);
        }
    }
    for (key, old_name) in first_release::SETTINGS {
        first_release::add_old_fields(object, &[(&key.replace('.', "/"), old_name)]);
    }
    for (field, word, old_word) in WORDS {
        if object[field] == *word {
            object[field] = json!(old_word);
        }
    }
    add_rate(object);
    if object["outcome"] == "done" {
        rows(object, "groups").for_each(add_rate);
    }
    if object["outcome"] == "cluster" {
        rows(object, "members").for_each(replace_nulls);
    }
}

/// The old field has the rate of a group as text.
fn add_rate(group: &mut Json) {
    if let Some(rate) = group["acknowledged_per_second"].as_f64() {
        group["rate"] = json!(format!("{rate:.1}/s"));
    }
}

/// The old fields of a member are never null.
fn replace_nulls(member: &mut Json) {
    for field in ["behind", "clients", "matched", "peers", "progress", "trouble"] {
        if member[field].is_null() {
            member[field] = json!(if field == "trouble" { "" } else { "?" });
        }
    }
}

fn rows<'a>(object: &'a mut Json, table: &str) -> impl Iterator<Item = &'a mut Json> {
    object.get_mut(table).and_then(Json::as_array_mut).into_iter().flatten()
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
