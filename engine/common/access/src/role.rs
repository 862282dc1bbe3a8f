//! Roles, and what an account with these roles may do.

use sluice_protocol::operation::Operation;
pub use sluice_protocol::operation::Role;
use thiserror::Error;

/// In the list of an account's consumer groups, this entry stands for all groups.
pub const ALL_GROUPS: &str = "*";

/// What a request needs.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Permission<'a> {
    /// Hold, settle or cancel.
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
    /// Prepare and steer drops.
    Merchandise,
    /// Find customers, and change their orders and bans.
    Support,
    /// Take sold units back, also those of a payment that has failed.
    Returns,
    /// Take backups, and read the events that follow them.
    Backup,
    /// Create products, and change their stock.
    Stock,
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

    /// Checks that the account has one of the roles that the protocol declares for a request.
    /// `group` is the consumer group that the request names, or [`ALL_GROUPS`] if it names none.
    ///
    /// # Errors
    /// [`PermissionError`], which names the first of these roles.
    #[inline]
    pub fn check_request(&self, operation: Operation, group: &str) -> Result<(), PermissionError> {
        let roles = operation.declaration().roles;
        match roles.first() {
            Some(role) if !roles.iter().any(|role| self.has_role(*role, group)) => {
                Err(self.error(*role, group))
            }
            _ => Ok(()),
        }
    }

    /// Whether support makes a change that is usually a shop's. The audit log records that too.
    #[inline]
    pub fn acts_for_buyer(&self, operation: Operation) -> bool {
        self.roles.contains(&Role::Support)
            && operation.declaration().is_from_buyer()
            && !self.roles.contains(&Role::Buy)
            && !self.roles.contains(&Role::Issue)
    }

    /// Checks that the account has a permission.
    ///
    /// # Errors
    /// [`PermissionError`], which names the missing role.
    pub fn check(&self, permission: Permission<'_>) -> Result<(), PermissionError> {
        let (role, group) = match permission {
            Permission::Buy | Permission::Read => (Role::Buy, ALL_GROUPS),
            Permission::Consume(group) => (Role::Consume, group),
            Permission::Issue => (Role::Issue, ALL_GROUPS),
            Permission::Observe => (Role::Observe, ALL_GROUPS),
            Permission::Merchandise => (Role::Merchandise, ALL_GROUPS),
            Permission::Support => (Role::Support, ALL_GROUPS),
            Permission::Returns => (Role::Returns, ALL_GROUPS),
            Permission::Backup => (Role::Backup, ALL_GROUPS),
            Permission::Stock => (Role::Stock, ALL_GROUPS),
            Permission::Operate => (Role::Operate, ALL_GROUPS),
        };
        if self.has_role(role, group) { Ok(()) } else { Err(self.error(role, group)) }
    }

    fn has_role(&self, role: Role, group: &str) -> bool {
        let names_group = || self.groups.iter().any(|name| name == group || name == ALL_GROUPS);
        self.roles.contains(&role) && (role != Role::Consume || names_group())
            || self.roles.contains(&Role::Operate)
            // The status tells a backup when the secrets have changed.
            || (role == Role::Observe && self.roles.contains(&Role::Backup))
    }

    fn error(&self, role: Role, group: &str) -> PermissionError {
        let group = (role == Role::Consume).then(|| group.to_owned());
        PermissionError { account: self.name.clone(), role, group }
    }
}
