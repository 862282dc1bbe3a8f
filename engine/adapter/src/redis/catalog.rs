//! The commands of the Redis port, and the replies to `COMMAND`.

use super::encoder::{RespEncoder, quote};

/// A command of the Redis port.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum RedisVerb {
    Reserve,
    Confirm,
    Cancel,
    Resolve,
    Show,
    Product,
    Join,
    Claim,
    Line,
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
#[derive(Debug)]
pub(super) struct CatalogEntry {
    pub(super) verb: RedisVerb,
    pub(super) name: &'static str,
    /// The arguments. Optional ones are in brackets, and come last.
    pub(super) usage: &'static str,
    summary: &'static str,
}

macro_rules! catalog {
    ($($verb:ident $name:literal $usage:literal $summary:literal,)*) => {
        &[$(CatalogEntry { verb: RedisVerb::$verb, name: $name, usage: $usage, summary: $summary }),*]
    };
}

/// All commands. The most frequent ones come first.
const CATALOG: &[CatalogEntry] = catalog! {
    Reserve "sluice.reserve" "product id user quantity [TICKET ticket] [JSON]"
        "Hold units of a product for a user",
    Confirm "sluice.confirm" "product id [JSON]" "Sell the units of a reservation",
    Cancel "sluice.cancel" "product id [REASON number] [JSON]" "Free the units of a reservation",
    Resolve "sluice.resolve" "product id [JSON]"
        "Return the outcome of an id, and block the id if it has none",
    Show "sluice.show" "product id [JSON]" "Read a reservation",
    Product "sluice.product" "product SHOW|PUT|TERMS|RESTOCK|WRITEOFF|SEAL|RETIRE [arguments] [JSON]"
        "Read, create or change a product",
    Join "sluice.join" "sale user [TIER number] [JSON]" "Add a user to the line of a sale",
    Claim "sluice.claim" "sale user place [QUANTITY number] [JSON]"
        "Present a place in a line, to get a ticket",
    Line "sluice.line" "sale SHOW|PUT|BEACONVALUE|REMOVE [arguments] [JSON]"
        "Read, create or change the line of a sale",
    Ping "ping" "[message]" "Check the connection",
    Hello "hello" "[version] [AUTH account token] [SETNAME name]" "Choose RESP2 or RESP3",
    Auth "auth" "token" "Log in with the token of an account",
    Client "client" "SETINFO|SETNAME|GETNAME|ID [arguments]" "Name the connection",
    Command "command" "[COUNT|DOCS|INFO] [names]" "Describe the commands",
    Info "info" "[section]" "Describe the server",
    Echo "echo" "message" "Return the message",
    Select "select" "index" "Select database 0, which is the only one",
    Reset "reset" "" "Log out, and return to RESP2",
    Quit "quit" "" "Close the connection",
};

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
    /// Whether the command is sent to the engine. Its first argument is then a product or a sale.
    pub(super) fn is_for_engine(&self) -> bool {
        self.name.starts_with("sluice.")
    }

    /// The name and the arguments, for an error.
    pub(super) fn synopsis(&self) -> String {
        format!("{} {}", self.name.to_ascii_uppercase(), self.usage).trim_end().to_owned()
    }

    /// The names of the required arguments, and those of the optional ones.
    fn arguments(&self) -> (Vec<&'static str>, Vec<&'static str>) {
        let mut parts = self.usage.split('[');
        let required = parts.next().unwrap_or_default().split_whitespace().collect();
        (required, parts.map(|part| part.trim_end_matches([']', ' '])).collect())
    }

    /// Writes the name, the arity, the flags and the positions of keys. Proxies route by the key,
    /// so the product or the sale counts as one. Four empty lists follow, which Redis 7 has added.
    fn write_info(&self, out: &mut RespEncoder) {
        out.array(10);
        out.bulk(self.name);
        out.integer(-1 - self.arguments().0.len() as i64);
        out.set(1);
        out.simple(match self.verb {
            RedisVerb::Show => "readonly",
            _ if self.is_for_engine() => "write",
            _ => "fast",
        });
        (0..3).for_each(|_| out.integer(self.is_for_engine().into()));
        out.set(0);
        (0..3).for_each(|_| out.array(0));
    }

    fn write_docs(&self, out: &mut RespEncoder) {
        let (required, optional) = self.arguments();
        out.bulk(self.name);
        out.map(4);
        out.pair("summary", self.summary);
        out.pair("since", env!("CARGO_PKG_VERSION"));
        out.pair("group", if self.is_for_engine() { "module" } else { "connection" });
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
