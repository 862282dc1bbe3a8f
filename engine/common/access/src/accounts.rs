//! The accounts that a running node accepts, and the logins of its connections.
//!
//! The accounts can change at any time. So a connection keeps a [`Login`], and calls
//! [`Accounts::refresh`] before each request, and again after a request has waited for events.
//! This costs one atomic load unless they have changed.

use std::collections::HashMap;
use std::sync::Arc;
use std::sync::atomic::{AtomicU64, Ordering};

use arc_swap::ArcSwap;
use thiserror::Error;

use crate::accounts_file::{ANONYMOUS_ACCOUNT, AccountEntry, AccountsFile, NODE_ACCOUNT};
use crate::revocations::RevokedTokens;
use crate::role::{Account, Permission};
use crate::token::{AccessToken, TokenHash};

/// Why a client has no account.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Error)]
pub enum LoginError {
    /// The client has sent no token, and there is no anonymous account.
    #[error("this server requires a token: send the token of your account")]
    MissingToken,
    /// No account has this token.
    #[error("no account has this token: check the token, and whether it was revoked")]
    UnknownToken,
    /// The client has sent a token, so it expects a check. But the server accepts every client.
    #[error("this server has no accounts and cannot check a token: connect without one")]
    NoAccounts,
    /// The authenticating proxy has named somebody whom no account lists.
    #[error("no account lists you or one of your teams: ask an operator to add you")]
    UnknownPerson,
    /// The header of the proxy is repeated, or has no name.
    #[error("the proxy has not sent one printable name: an operator must check its headers")]
    UnclearPerson,
}

/// The account of one connection or one request.
#[derive(Clone, Debug)]
pub struct Login {
    account: Arc<Account>,
    /// The hash of the token. `None` if the client has sent none.
    hash: Option<TokenHash>,
    /// The version of the accounts from which `account` was read.
    version: u64,
}

impl Login {
    /// The account, as of the last refresh.
    pub fn account(&self) -> &Account {
        &self.account
    }

    /// The hash of the token. `None` if the client has sent none.
    pub fn token_hash(&self) -> Option<TokenHash> {
        self.hash
    }

    /// Whether the client is a node of this cluster.
    pub fn is_node(&self) -> bool {
        self.account.name == NODE_ACCOUNT
    }
}

/// The accounts of a node. All its ports share them.
#[derive(Debug)]
pub struct Accounts {
    table: ArcSwap<AccountTable>,
    revoked: ArcSwap<RevokedTokens>,
    /// Increases after each change of `table`, `revoked` or `node_token`.
    version: AtomicU64,
    /// The token that this node sends, and the hashes of the node tokens that it accepts.
    node_token: ArcSwap<(AccessToken, Vec<TokenHash>)>,
}

/// The accounts of one version of the file.
#[derive(Debug)]
struct AccountTable {
    by_token: HashMap<TokenHash, Arc<Account>>,
    anonymous: Option<Arc<Account>>,
    /// The accounts that list people or teams.
    of_staff: Vec<AccountEntry>,
    /// `None` if the node has no accounts file.
    digest: Option<TokenHash>,
}

impl Accounts {
    /// Accepts the accounts of a file. Without a file, every client may do everything.
    pub fn new(file: Option<&AccountsFile>) -> Self {
        let open = || AccountTable {
            by_token: HashMap::new(),
            anonymous: Some(Arc::new(Account::operator(ANONYMOUS_ACCOUNT))),
            of_staff: Vec::new(),
            digest: None,
        };
        let node_token = AccessToken::generate();
        let revoked = file.map(|file| RevokedTokens::default().with(&file.revoked));
        Self {
            table: ArcSwap::from_pointee(file.map_or_else(open, AccountTable::new)),
            revoked: ArcSwap::from_pointee(revoked.unwrap_or_default()),
            version: AtomicU64::new(0),
            node_token: ArcSwap::from_pointee((node_token.clone(), vec![node_token.hash()])),
        }
    }

    /// Accepts the accounts of this file from now on.
    pub fn replace(&self, file: &AccountsFile) {
        self.table.store(Arc::new(AccountTable::new(file)));
        self.version.fetch_add(1, Ordering::Release);
    }

    /// Refuses these tokens from now on, whatever a file says. Returns whether one of them is new.
    pub fn revoke(&self, hashes: &[TokenHash]) -> bool {
        let known = self.revoked.load();
        if hashes.iter().all(|hash| known.contains(hash)) {
            return false;
        }
        self.revoked.rcu(|known| known.with(hashes));
        self.version.fetch_add(1, Ordering::Release);
        true
    }

    /// The last `count` revoked tokens of which this node has learnt.
    pub fn last_revoked(&self, count: usize) -> Vec<TokenHash> {
        let revoked = self.revoked.load();
        let list = revoked.list();
        list[list.len().saturating_sub(count)..].to_vec()
    }

    /// Equal on nodes whose files have the same accounts. `None` without a file.
    pub fn digest(&self) -> Option<TokenHash> {
        self.table.load().digest
    }

    /// Sets the tokens with which the nodes of this cluster use each other. This node sends the
    /// first. Until then, there is a random token that only this process knows.
    ///
    /// # Panics
    /// If there is no token.
    pub fn set_node_tokens(&self, tokens: &[AccessToken]) {
        let hashes = tokens.iter().map(AccessToken::hash).collect();
        self.node_token.store(Arc::new((tokens[0].clone(), hashes)));
        self.version.fetch_add(1, Ordering::Release);
    }

    /// The token with which this node connects to the client port of a node.
    pub fn node_token(&self) -> AccessToken {
        self.node_token.load().0.clone()
    }

    /// Whether the node has no accounts file, so that every client may do everything.
    pub fn is_open(&self) -> bool {
        self.digest().is_none()
    }

    /// Finds the account of a token. An empty token means that the client has sent none.
    ///
    /// # Errors
    /// [`LoginError`].
    pub fn log_in(&self, token: &[u8]) -> Result<Login, LoginError> {
        self.find((!token.is_empty()).then(|| TokenHash::of(token)))
    }

    /// Gives a person whom the proxy has named the roles of each account that lists them, in any
    /// letter case, or one of their teams. The login is for one request.
    ///
    /// # Errors
    /// [`LoginError::UnknownPerson`].
    pub fn log_in_person(&self, name: &str, teams: &[&str]) -> Result<Login, LoginError> {
        let version = self.version.load(Ordering::Acquire);
        let mut account = Account { name: name.to_owned(), roles: Vec::new(), groups: Vec::new() };
        for entry in &self.table.load().of_staff {
            if entry.people.iter().any(|person| person.eq_ignore_ascii_case(name))
                || entry.teams.iter().any(|team| teams.contains(&team.as_str()))
            {
                account.roles.extend(&entry.roles);
                account.groups.extend_from_slice(&entry.groups);
            }
        }
        if account.roles.is_empty() {
            return Err(LoginError::UnknownPerson);
        }
        Ok(Login { account: Arc::new(account), hash: None, version })
    }

    /// Updates a login if the accounts have changed. Returns whether its own account has changed.
    ///
    /// # Errors
    /// [`LoginError`] if the token was revoked. The caller must reject the request.
    #[inline]
    pub fn refresh(&self, login: &mut Login) -> Result<bool, LoginError> {
        if login.version == self.version.load(Ordering::Acquire) {
            return Ok(false);
        }
        let old = std::mem::replace(login, self.find(login.hash)?);
        Ok(old.account != login.account)
    }

    /// Returns [`Login::token_hash`] for each way to log in with the role `operate`.
    pub fn operator_hashes(&self) -> Vec<Option<TokenHash>> {
        let table = self.table.load();
        let hashes = table.by_token.keys().copied().map(Some);
        let is_operator = |hash: &Option<TokenHash>| {
            self.find(*hash).is_ok_and(|login| login.account.check(Permission::Operate).is_ok())
        };
        hashes.chain([None, Some(self.node_token.load().1[0])]).filter(is_operator).collect()
    }

    fn find(&self, hash: Option<TokenHash>) -> Result<Login, LoginError> {
        // The version is read first, so that the table is at least as new.
        let version = self.version.load(Ordering::Acquire);
        let table = self.table.load();
        let account = match hash {
            None => table.anonymous.clone().ok_or(LoginError::MissingToken)?,
            Some(hash) if self.node_token.load().1.contains(&hash) => {
                Arc::new(Account::operator(NODE_ACCOUNT))
            }
            Some(_) if table.digest.is_none() => return Err(LoginError::NoAccounts),
            Some(hash) if self.revoked.load().contains(&hash) => {
                return Err(LoginError::UnknownToken);
            }
            Some(hash) => table.by_token.get(&hash).cloned().ok_or(LoginError::UnknownToken)?,
        };
        Ok(Login { account, hash, version })
    }
}

impl AccountTable {
    fn new(file: &AccountsFile) -> Self {
        let lists_staff = |it: &&AccountEntry| !it.people.is_empty() || !it.teams.is_empty();
        let of_staff = file.entries.values().filter(lists_staff).cloned().collect();
        let mut table = Self {
            by_token: HashMap::new(),
            anonymous: None,
            of_staff,
            digest: Some(file.digest()),
        };
        for (name, entry) in &file.entries {
            let roles = entry.roles.clone();
            let groups = entry.groups.clone();
            let account = Arc::new(Account { name: name.clone(), roles, groups });
            table.by_token.extend(entry.tokens.iter().map(|hash| (*hash, Arc::clone(&account))));
            if name == ANONYMOUS_ACCOUNT {
                table.anonymous = Some(account);
            }
        }
        table
    }
}
