//! The commands of the Redis port, and the replies to `COMMAND`.

use std::sync::LazyLock;

use super::encoder::{RespEncoder, quote};
use super::streams::STREAM_COMMANDS;
use super::syntax::RedisSyntax;
use crate::command::COMMANDS;

/// A command of the Redis port.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum RedisVerb {
    /// Any command `SLUICE.*`. Its first argument is a cart, a product or the like.
    ForEngine,
    /// Any command about the stream.
    Stream,
    Get,
    Mget,
    Sentinel,
    Role,
    Subscribe {
        by_pattern: bool,
    },
    Unsubscribe {
        by_pattern: bool,
    },
    Hello,
    Auth,
    Client,
    Command,
    Info,
    Ping,
    Echo,
    Select,
    Reset,
    Quit,
}

/// The description of a command.
pub(super) struct CatalogEntry {
    pub(super) verb: RedisVerb,
    pub(super) name: String,
    /// The arguments. Optional ones are in brackets, and come last.
    usage: String,
    summary: String,
    /// The rows of the table of commands that have this name.
    pub(super) rows: Vec<RedisSyntax>,
}

/// The name, the arguments and the summary of each command that the port answers itself.
const CONNECTION_COMMANDS: [(RedisVerb, &str, &str, &str); 18] = {
    use RedisVerb::*;
    [
        (Get, "get", "key", "Read the available units of a product, at most 1 s old"),
        (Mget, "mget", "key [keys]", "Read those of several products"),
        (Ping, "ping", "[message]", "Check the connection"),
        (Hello, "hello", "[version] [AUTH account token] [SETNAME name]", "Choose RESP2 or RESP3"),
        (Auth, "auth", "token", "Log in with the token of an account"),
        (Client, "client", "SETINFO|SETNAME|GETNAME|ID [arguments]", "Name the connection"),
        (Command, "command", "[COUNT|DOCS|INFO] [names]", "Describe the commands"),
        (Info, "info", "[section]", "Describe the server"),
        (Echo, "echo", "message", "Return the message"),
        (Select, "select", "index", "Select database 0, which is the only one"),
        (Reset, "reset", "", "Log out, and return to RESP2"),
        (
            Sentinel,
            "sentinel",
            "GET-MASTER-ADDR-BY-NAME|MASTER|MASTERS|REPLICAS|SLAVES|SENTINELS|CKQUORUM [name]",
            "Find the nodes",
        ),
        (Role, "role", "", "Say whether Sentinel names this node as the master"),
        (Subscribe { by_pattern: false }, "subscribe", "channels", "Get events of Sentinel"),
        (Subscribe { by_pattern: true }, "psubscribe", "patterns", "Get events of Sentinel"),
        (Unsubscribe { by_pattern: false }, "unsubscribe", "[channels]", "End subscriptions"),
        (Unsubscribe { by_pattern: true }, "punsubscribe", "[patterns]", "End subscriptions"),
        (Quit, "quit", "", "Close the connection"),
    ]
};

/// All commands. Like the table, it starts with the most frequent ones.
static CATALOG: LazyLock<Vec<CatalogEntry>> = LazyLock::new(|| {
    let mut verbs: Vec<Vec<RedisSyntax>> = Vec::new();
    for row in COMMANDS.iter().filter_map(RedisSyntax::new) {
        match verbs.iter_mut().find(|rows| rows[0].verb == row.verb) {
            Some(rows) => rows.push(row),
            None => verbs.push(vec![row]),
        }
    }
    let streams = STREAM_COMMANDS.map(|(name, usage, text)| (RedisVerb::Stream, name, usage, text));
    let own = CONNECTION_COMMANDS.into_iter().chain(streams).map(|(verb, name, usage, summary)| {
        let [name, usage, summary] = [name, usage, summary].map(str::to_owned);
        CatalogEntry { verb, name, usage, summary, rows: Vec::new() }
    });
    verbs.into_iter().map(CatalogEntry::for_engine).chain(own).collect()
});

/// Finds a command by its name, in upper or lower case.
pub(super) fn find(name: &[u8]) -> Option<&'static CatalogEntry> {
    CATALOG.iter().find(|entry| name.eq_ignore_ascii_case(entry.name.as_bytes()))
}

/// Answers `COMMAND` and its subcommands.
pub(super) fn describe(arguments: &[&[u8]], out: &mut RespEncoder) {
    let (subcommand, names): (&[u8], _) = match arguments {
        [] => (b"INFO", arguments),
        [subcommand, names @ ..] => (subcommand, names),
    };
    let entries: Vec<_> = match names {
        [] => CATALOG.iter().map(Some).collect(),
        names => names.iter().map(|name| find(name)).collect(),
    };
    match &subcommand.to_ascii_uppercase()[..] {
        b"COUNT" => out.integer(CATALOG.len() as i64),
        b"INFO" => {
            out.array(entries.len());
            for entry in entries {
                match entry {
                    Some(entry) => entry.write_info(out),
                    None => out.null(),
                }
            }
        }
        b"DOCS" => {
            out.map(entries.iter().flatten().count());
            entries.iter().flatten().for_each(|entry| entry.write_docs(out));
        }
        _ => {
            let name = quote(subcommand);
            out.error("ERR", format_args!("unknown subcommand {name}: use COUNT, DOCS or INFO"));
        }
    }
}

impl CatalogEntry {
    fn for_engine(rows: Vec<RedisSyntax>) -> Self {
        let name = format!("sluice.{}", rows[0].verb.to_ascii_lowercase());
        let actions: Vec<_> = rows.iter().filter_map(|row| Some(row.action()?.1)).collect();
        let usage = if actions.is_empty() {
            format!("{} [JSON]", rows[0].usage)
        } else {
            let before = rows[0].words_before_action().join(" ");
            format!("{before} {} [arguments] [JSON]", actions.join("|"))
        };
        let summary = rows.iter().map(|row| row.command.summary).collect::<Vec<_>>().join(". ");
        Self { verb: RedisVerb::ForEngine, name, usage, summary, rows }
    }

    pub(super) fn is_for_engine(&self) -> bool {
        matches!(self.verb, RedisVerb::ForEngine | RedisVerb::Get | RedisVerb::Mget)
    }

    /// The name and the arguments, for an error.
    pub(super) fn synopsis(&self) -> String {
        format!("{} {}", self.name.to_ascii_uppercase(), self.usage).trim_end().to_owned()
    }

    /// The group of the command in the documentation of Redis.
    fn group(&self) -> &'static str {
        use RedisVerb::*;
        match self.verb {
            ForEngine | Get | Mget => "module",
            Stream => "stream",
            Sentinel
            | Role
            | Subscribe { .. }
            | Unsubscribe { .. }
            | Hello
            | Auth
            | Client
            | Command
            | Info
            | Ping
            | Echo
            | Select
            | Reset
            | Quit => "connection",
        }
    }

    /// The names of the required arguments, and those of the optional ones.
    fn arguments(&self) -> (Vec<&str>, Vec<&str>) {
        let mut parts = self.usage.split('[');
        let required = parts.next().unwrap_or_default().split_whitespace().collect();
        (required, parts.map(|part| part.trim_end_matches([']', '.', ' '])).collect())
    }

    /// Writes the name, the arity, the flags and the positions of keys. Proxies route by the key,
    /// so the first argument counts as one. Four empty lists follow, which Redis 7 has added.
    fn write_info(&self, out: &mut RespEncoder) {
        out.array(10);
        out.bulk(&self.name);
        out.integer(-1 - self.arguments().0.len() as i64);
        out.set(1);
        out.simple(match self.is_for_engine() {
            true if self.rows.iter().all(|row| row.command.is_read_only()) => "readonly",
            true => "write",
            false => "fast",
        });
        let first = i64::from(self.is_for_engine());
        let last = if self.verb == RedisVerb::Mget { -1 } else { first };
        [first, last, first].into_iter().for_each(|position| out.integer(position));
        out.set(0);
        (0..3).for_each(|_| out.array(0));
    }

    fn write_docs(&self, out: &mut RespEncoder) {
        let (required, optional) = self.arguments();
        out.bulk(&self.name);
        out.map(4);
        out.pair("summary", &self.summary);
        // The version of this build would call each command new in each release.
        out.pair("since", "0.1.0");
        out.pair("group", self.group());
        out.bulk("arguments");
        out.array(required.len() + optional.len());
        for (position, name) in required.iter().chain(&optional).enumerate() {
            let is_optional = position >= required.len();
            out.map(2 + usize::from(is_optional));
            out.pair("name", name);
            out.pair("type", "string");
            if is_optional {
                out.bulk("flags");
                out.set(1);
                out.simple("optional");
            }
        }
    }
}
