//! The file that lists the accounts of a cluster. It contains only the hashes of their tokens.
//!
//! ```toml
//! [shop]
//! roles = ["buy"]
//! tokens = ["sha256:9f86d081884c7d659a2feaa0c55ad015a3bf4f1b2b0b822cd15d6c15b0f00a08"]
//! ```
//!
//! Deliberately not here: the check of a token (`accounts`).

use std::collections::{BTreeMap, BTreeSet, HashSet};
use std::path::{Path, PathBuf};

use serde::{Deserialize, Serialize};
use sluice_protocol::group::GroupName;
use thiserror::Error;

use crate::revocations;
use crate::role::{ALL_GROUPS, Role};
use crate::token::{TokenHash, redact};

/// The account of clients that send no token. If the file does not list it, they are rejected.
pub const ANONYMOUS_ACCOUNT: &str = "anonymous";

/// The account with which the nodes of a cluster use each other. The file must not list it.
pub const NODE_ACCOUNT: &str = "node";

/// The contents of an accounts file.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(transparent)]
pub struct AccountsFile {
    /// Each account by its name.
    pub entries: BTreeMap<String, AccountEntry>,
    /// The tokens that no member may accept, whatever its own file says. The oldest is first.
    #[serde(skip)]
    pub revoked: Vec<TokenHash>,
}

/// One account in the file.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct AccountEntry {
    /// The roles.
    pub roles: Vec<Role>,
    /// The consumer groups to which the role `consume` applies. `*` stands for all groups.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub groups: Vec<String>,
    /// The hashes of the valid tokens, the oldest first. There are several during a rotation.
    #[serde(default)]
    pub tokens: Vec<TokenHash>,
    /// The people who get these roles when the authenticating proxy names them.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub people: Vec<String>,
    /// The same for the members of these teams, which the proxy names too.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub teams: Vec<String>,
}

/// Why an accounts file cannot be used.
#[derive(Clone, Debug, PartialEq, Eq, Error)]
#[error("cannot use the accounts file {}: {why}", .path.display())]
pub struct AccountsFileError {
    /// The file.
    pub path: PathBuf,
    /// What is wrong.
    pub why: String,
}

impl AccountsFile {
    /// Reads and checks a file.
    ///
    /// # Errors
    /// [`AccountsFileError`] if the file cannot be read, or is invalid.
    pub fn read(path: &Path) -> Result<Self, AccountsFileError> {
        // The file may contain a token by mistake, and the error goes to the log.
        let failure = |why: String| AccountsFileError { path: path.to_owned(), why: redact(&why) };
        let text =
            sluice_input::read_text_file(path).map_err(|error| failure(error.to_string()))?;
        let mut file: Self = toml::from_str(&text).map_err(|error| {
            let before = &text.as_bytes()[..error.span().map_or(0, |span| span.start)];
            let line = 1 + before.iter().filter(|byte| **byte == b'\n').count();
            failure(format!("line {line}: {}", error.message()))
        })?;
        file.revoked = revocations::from_text(&text);
        file.check().map_err(failure)?;
        Ok(file)
    }

    /// The text of the file.
    pub fn to_text(&self) -> String {
        let text = toml::to_string_pretty(self).expect("TOML can represent all accounts");
        let text = format!("{}\n\n{}", text.trim_end(), revocations::to_text(&self.revoked));
        format!("{}\n", text.trim_end())
    }

    /// Equal for two files with the same accounts.
    pub(crate) fn digest(&self) -> TokenHash {
        let lines = self.entries.iter().map(|(name, entry)| format!("{name} {}\n", entry.digest()));
        TokenHash::of(lines.collect::<String>().as_bytes())
    }

    /// Checks the names, the groups and the tokens.
    ///
    /// # Errors
    /// A text that says what is wrong.
    pub fn check(&self) -> Result<(), String> {
        // A file that is being written is empty for a moment. It must not remove all accounts.
        if self.entries.is_empty() {
            return Err("it lists no account: add one with `sluice account add`".to_owned());
        }
        let mut hashes = HashSet::new();
        for (name, entry) in &self.entries {
            let why = if !entry.tokens.iter().all(|hash| hashes.insert(*hash)) {
                "one of its tokens is listed twice"
            } else if entry.tokens.iter().any(|hash| self.revoked.contains(hash)) {
                "one of its tokens was revoked: delete it, and run `sluice account rotate`"
            } else if let Err(why) = entry.check(name) {
                why
            } else {
                continue;
            };
            return Err(format!("account {name:?}: {why}"));
        }
        Ok(())
    }
}

impl AccountEntry {
    /// It does not depend on the order of a list. Nodes of different releases must agree on it.
    pub(crate) fn digest(&self) -> String {
        let Self { roles, groups, tokens, people, teams } = self;
        let mut lines = BTreeSet::new();
        lines.extend(roles.iter().map(|it| format!("role {it}\n")));
        lines.extend(groups.iter().map(|it| format!("group {it}\n")));
        lines.extend(tokens.iter().map(|it| format!("token {it}\n")));
        lines.extend(people.iter().map(|it| format!("person {}\n", it.to_ascii_lowercase())));
        lines.extend(teams.iter().map(|it| format!("team {it}\n")));
        TokenHash::of(String::from_iter(lines).as_bytes()).to_string()
    }

    fn check(&self, name: &str) -> Result<(), &'static str> {
        let is_name = |text: &str| GroupName::new(text).is_some();
        Err(if !is_name(name) {
            "a name has 1 to 32 of the characters a-z, 0-9, '-', '_' and '.'"
        } else if name == NODE_ACCOUNT {
            "this name is reserved for the nodes of the cluster"
        } else if name == ANONYMOUS_ACCOUNT && !self.tokens.is_empty() {
            "this account is for clients without a token, so it cannot have tokens"
        } else if self.roles.is_empty() {
            "it needs at least one role"
        } else if self.roles.contains(&Role::Consume) == self.groups.is_empty() {
            "the role consume needs a list of groups, and other roles have none"
        } else if !self.groups.iter().all(|group| group == ALL_GROUPS || is_name(group)) {
            "each of its groups must be the name of a consumer group, or *"
        } else if self.people.iter().chain(&self.teams).any(|it| it.is_empty() || it.trim() != it) {
            "the name of a person or a team must not be empty, or have blanks around it"
        } else {
            return Ok(());
        })
    }
}
