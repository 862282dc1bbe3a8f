//! Roles, and what an account with these roles may do.
//!
//! Deliberately not here: which permission a request needs. Each port decides this.

use std::fmt;
use std::str::FromStr;

use serde::{Deserialize, Serialize};
use thiserror::Error;

/// In the list of an account's consumer groups, this entry stands for all groups.
pub const ALL_GROUPS: &str = "*";

/// A set of permissions. An account can have several roles.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
#[serde(rename_all = "snake_case")]
pub enum Role {
    /// Reserve, confirm, cancel and resolve. Read reservations, products and sales.
    Buy,
    /// Receive the events of the consumer groups that the account names.
    Consume,
    /// Issue tickets on the HTTP port.
    Issue,
    /// Read metrics and the status of the cluster.
    Observe,
    /// Everything.
    Operate,
}

impl Role {
    /// All roles.
    pub const ALL: [Self; 5] =
        [Self::Buy, Self::Consume, Self::Issue, Self::Observe, Self::Operate];

    /// The name in the accounts file and on the command line.
    pub fn name(self) -> &'static str {
        match self {
            Self::Buy => "buy",
            Self::Consume => "consume",
            Self::Issue => "issue",
            Self::Observe => "observe",
            Self::Operate => "operate",
        }
    }
}

impl fmt::Display for Role {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(self.name())
    }
}

impl FromStr for Role {
    type Err = &'static str;

    fn from_str(text: &str) -> Result<Self, Self::Err> {
        let role = Self::ALL.into_iter().find(|role| role.name() == text);
        role.ok_or("expected buy, consume, issue, observe or operate")
    }
}

/// What a request needs.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Permission<'a> {
    /// Reserve, confirm, cancel or resolve.
    Buy,
    /// Read reservations, products and sales.
    Read,
    /// Act as a member of the consumer group with this name. With [`ALL_GROUPS`], read the stream
    /// without a group.
    Consume(&'a str),
    /// Issue tickets.
    Issue,
    /// Read metrics and the status of the cluster.
    Observe,
    /// Make any other change, or read any other data.
    Operate,
}

/// The name of an account, and its permissions.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Account {
    /// The name. It appears in the log.
    pub name: String,
    /// The roles.
    pub roles: Vec<Role>,
    /// The consumer groups to which the role `consume` applies.
    pub groups: Vec<String>,
}

/// The error for a request that the roles of its account do not allow. Nothing was done.
#[derive(Clone, Debug, PartialEq, Eq, Error)]
#[error("the account {account} needs the role {role}{} for this request",
    .group.as_ref().map_or_else(String::new, |group| format!(" with the group {group}")))]
pub struct PermissionError {
    /// The name of the account.
    pub account: String,
    /// A role that would allow the request.
    pub role: Role,
    /// The consumer group that the account must name too.
    pub group: Option<String>,
}

impl Account {
    /// Creates an account that may do everything.
    pub(crate) fn operator(name: &str) -> Self {
        Self { name: name.to_owned(), roles: vec![Role::Operate], groups: Vec::new() }
    }

    /// Checks that the account has a permission.
    ///
    /// # Errors
    /// [`PermissionError`], which names the missing role.
    pub fn check(&self, permission: Permission<'_>) -> Result<(), PermissionError> {
        let (role, group) = match permission {
            Permission::Buy | Permission::Read => (Role::Buy, None),
            Permission::Consume(group) => (Role::Consume, Some(group)),
            Permission::Issue => (Role::Issue, None),
            Permission::Observe => (Role::Observe, None),
            Permission::Operate => (Role::Operate, None),
        };
        let names = |group| self.groups.iter().any(|name| name == group || name == ALL_GROUPS);
        if self.roles.contains(&role) && group.is_none_or(names)
            || self.roles.contains(&Role::Operate)
        {
            return Ok(());
        }
        Err(PermissionError { account: self.name.clone(), role, group: group.map(str::to_owned) })
    }
}
