//! The keys of the nodes, the accounts, and their tokens.
//!
//! Each is created once. What the operator has removed or revoked does not come back by itself.

use sluice_access::accounts_file::{AccountEntry, AccountsFile};
use sluice_access::role::{ALL_GROUPS, Role};
use sluice_access::token::{AccessToken, TokenHash};
use sluice_input::read_secret;

use super::folder::{ProductionFolder, checksum};
use super::hosts::ServiceKind;
use super::services::HostService;
use crate::command::output::CommandError;

/// The account of the operator's commands.
pub(super) const ADMIN: &str = "admin";

pub(super) const BACKUP_KEY: &str = "shared/node/backup.key";

const ACCOUNTS: &str = "shared/node/accounts.toml";

/// A node refuses a shorter key.
const KEY_LEN_MIN: usize = 32;

pub(super) fn prepare_keys(folder: &mut ProductionFolder) -> Result<(), CommandError> {
    folder.put_once(".gitignore", "# This folder has secrets.\n*\n");
    for path in ["shared/node/cluster.secret", BACKUP_KEY] {
        folder.put_once(path, checksum(&random_bytes::<32>()) + "\n");
        if read_secret(&folder.text(path)?).len() < KEY_LEN_MIN {
            let why = format!("it has fewer than {KEY_LEN_MIN} characters. Put a copy back");
            return Err(folder.error(path, why));
        }
    }
    Ok(())
}

/// Adds the accounts that have never existed, and gives those in `rotated` a new token.
pub(super) fn prepare_accounts(
    folder: &mut ProductionFolder,
    services: &[HostService],
    rotated: &[String],
) -> Result<(), CommandError> {
    let before = read_accounts(folder)?;
    let mut accounts = before.clone();
    let mut required = vec![(ADMIN.to_owned(), vec![Role::Operate])];
    let has_new_roles = allows_new_roles(&before);
    required.extend(services.iter().map(|it| (it.account(), roles_of(it.kind, has_new_roles))));
    let shop =
        if has_new_roles { vec![Role::Buy, Role::Returns, Role::Stock] } else { vec![Role::Buy] };
    let optional = [("shop".to_owned(), shop), ("monitor".to_owned(), vec![Role::Observe])];
    for (name, roles) in required.iter().chain(&optional) {
        let path = token_path(name);
        if rotated.contains(name) {
            accounts.entries.entry(name.clone()).or_insert_with(|| new_account(roles));
        } else if !accounts.entries.contains_key(name) && !folder.is_recorded(&path) {
            // A token file without an account is from an interrupted run, and was never valid.
            let tokens = vec![create_token(folder, name)];
            accounts.entries.insert(name.clone(), AccountEntry { tokens, ..new_account(roles) });
        } else if folder.has(&path) {
            // This records a token that an interrupted run has written.
            folder.derive(&path, folder.bytes(&path)?)?;
        }
    }
    for name in rotated {
        let Some(account) = accounts.entries.get_mut(name) else {
            let names = accounts.entries.into_keys().collect::<Vec<_>>().join(", ");
            return Err(folder.error(ACCOUNTS, format!("it has no account {name:?}, only {names}")));
        };
        account.tokens.push(create_token(folder, name));
    }
    accounts.check().map_err(|why| folder.error(ACCOUNTS, why))?;
    for (name, _) in &required {
        check_token(folder, &accounts, name)?;
    }
    if accounts != before {
        folder.put(ACCOUNTS, accounts.to_text());
    }
    Ok(())
}

pub(super) fn token_path(account: &str) -> String {
    format!("tokens/{account}.token")
}

pub(super) fn random_bytes<const LEN: usize>() -> [u8; LEN] {
    let mut bytes = [0; LEN];
    getrandom::fill(&mut bytes).expect("the operating system provides random bytes");
    bytes
}

fn read_accounts(folder: &ProductionFolder) -> Result<AccountsFile, CommandError> {
    if folder.is_new() && !folder.has(ACCOUNTS) {
        return Ok(AccountsFile::default());
    }
    AccountsFile::read(&folder.path(ACCOUNTS)).map_err(|error| folder.error(ACCOUNTS, error.why))
}

/// A node of release 93e47def does not start with the roles that came after it. So an existing
/// file gets them only after the operator has used one.
fn allows_new_roles(accounts: &AccountsFile) -> bool {
    let mut roles = accounts.entries.values().flat_map(|account| &account.roles);
    let new = [Role::Returns, Role::Backup, Role::Stock, Role::Sign];
    accounts.entries.is_empty() || roles.any(|role| new.contains(role))
}

fn roles_of(kind: ServiceKind, has_new_roles: bool) -> Vec<Role> {
    match kind {
        ServiceKind::Door => vec![Role::Buy, Role::Issue],
        ServiceKind::Connector => vec![Role::Consume],
        ServiceKind::Backup if has_new_roles => vec![Role::Backup],
        ServiceKind::Backup => vec![Role::Operate],
        ServiceKind::Node => unreachable!("a node has the cluster secret instead of an account"),
    }
}

fn new_account(roles: &[Role]) -> AccountEntry {
    // A sink reads outside of its group after its database has lost transactions.
    let groups = roles.contains(&Role::Consume).then(|| ALL_GROUPS.to_owned());
    AccountEntry { roles: roles.to_vec(), groups: Vec::from_iter(groups), ..Default::default() }
}

fn create_token(folder: &mut ProductionFolder, account: &str) -> TokenHash {
    let token = AccessToken::generate();
    folder.put(&token_path(account), format!("{}\n", token.reveal()));
    token.hash()
}

fn check_token(
    folder: &ProductionFolder,
    accounts: &AccountsFile,
    name: &str,
) -> Result<(), CommandError> {
    let path = token_path(name);
    let advice = format!("For a new token, add --new-token {name}");
    let text = folder.text(&path).map_err(|error| error.with_advice(&advice))?;
    let hash = TokenHash::of(read_secret(&text).as_bytes());
    if accounts.entries.get(name).is_some_and(|account| account.tokens.contains(&hash)) {
        return Ok(());
    }
    Err(folder.error(&path, format!("{ACCOUNTS} does not list this token for {name}. {advice}")))
}
