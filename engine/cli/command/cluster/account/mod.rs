//! `sluice account`: adds, lists and removes the accounts in an accounts file, and replaces their
//! tokens. `editor` writes the file.
//!
//! The commands need no server, because each node reloads its own copy of the file.

mod editor;

use std::path::Path;

use clap::{Args, Subcommand, ValueHint};
use serde_json::{Value as Json, json};
use sluice_access::accounts_file::{ANONYMOUS_ACCOUNT, AccountEntry, AccountsFile};
use sluice_access::role::Role;
use sluice_access::token::AccessToken;

use self::editor::{AccountsEditor, read_accounts};
use crate::command::input::arguments::parse_path;
use crate::command::input::file::{is_standard_input, usage_error};
use crate::command::output::{CommandError, CommandOutput, Exit, printer};

const TOKEN_NOTE: &str = "Store the token now. The file contains only its hash.";
const COPY_NOTE: &str = "Copy the file to all nodes. They reload it within seconds.";

const REVOKED_NOTE: &str = "When one node has the file, the whole cluster refuses the old tokens \
    for good. A front node does so only when it has the file itself.";

/// The subcommands of `sluice account`.
#[derive(Debug, Subcommand)]
pub enum AccountCommand {
    /// Add an account, and print its token once. The file is created if necessary
    Add(AddAccountArgs),
    /// List the accounts with their roles
    List(AccountsFileArgs),
    /// Add a new token to an account, and print it once. The older tokens stay valid
    Rotate(NamedAccountArgs),
    /// Revoke all tokens of an account except the newest
    Revoke(NamedAccountArgs),
    /// Remove an account and all its tokens
    Remove(NamedAccountArgs),
}

/// The accounts file, and the output format.
#[derive(Debug, Args)]
pub struct AccountsFileArgs {
    /// The accounts file, which nodes get with --accounts
    #[arg(long, value_name = "FILE", value_hint = ValueHint::FilePath, value_parser = parse_file)]
    file: Box<Path>,
    /// Print JSON instead of text
    #[arg(long)]
    json: bool,
}

/// One account in a file.
#[derive(Debug, Args)]
pub struct NamedAccountArgs {
    /// Name of the account, such as shop. Clients without a token use the account anonymous
    name: String,
    #[command(flatten)]
    accounts: AccountsFileArgs,
}

/// A new account.
#[derive(Debug, Args)]
pub struct AddAccountArgs {
    /// Roles: buy, returns, stock, consume, issue, sign, merchandise, support, observe, backup or
    /// operate
    #[arg(long, value_name = "ROLE,…", value_delimiter = ',', required = true)]
    role: Vec<Role>,
    /// Consumer group for the role consume, or '*' for all. Repeat the flag for several groups
    #[arg(long, value_delimiter = ',')]
    group: Vec<String>,
    /// Give the roles to this person when the authenticating proxy names them. There is no token
    #[arg(long, value_name = "NAME", value_delimiter = ',')]
    person: Vec<String>,
    /// The same for each member of this team
    #[arg(long, value_name = "NAME", value_delimiter = ',')]
    team: Vec<String>,
    #[command(flatten)]
    account: NamedAccountArgs,
}

impl AccountCommand {
    pub(crate) fn run(&self) -> Exit {
        let (result, accounts) = match self {
            Self::Add(args) => (args.add(), &args.account.accounts),
            Self::List(args) => (args.list(), args),
            Self::Rotate(args) => (args.change(NamedAccountArgs::rotate), &args.accounts),
            Self::Revoke(args) => (args.change(NamedAccountArgs::revoke), &args.accounts),
            Self::Remove(args) => (args.change(NamedAccountArgs::remove), &args.accounts),
        };
        printer::print_result(result, accounts.json)
    }
}

impl AccountsFileArgs {
    fn list(&self) -> Result<CommandOutput, CommandError> {
        let accounts = read_accounts(&self.file)?;
        let lists_staff = accounts.entries.values().any(is_for_staff);
        let rows = accounts.entries.iter().map(|(name, entry)| fields_of(name, entry, lists_staff));
        Ok(CommandOutput::list("accounts", rows))
    }
}

impl AddAccountArgs {
    fn add(&self) -> Result<CommandOutput, CommandError> {
        let name = &self.account.name;
        if self.role.contains(&Role::Consume) == self.group.is_empty() {
            return Err(usage_error("--role consume needs --group, and other roles have no group"));
        }
        let editor = AccountsEditor::create_directory_and_lock(&self.account.accounts.file)?;
        let mut accounts = editor.read_or_empty()?;
        if accounts.entries.contains_key(name) {
            let message = format!(
                "the account {name} exists. For a new token, use `sluice account rotate`. To \
                change its roles, edit the file"
            );
            return Err(CommandError::new(Exit::Refused, "exists", message));
        }
        if !sluice_input::is_usable_name(name) {
            return Err(usage_error(format!("{name:?}: {}", sluice_input::NEW_NAME_RULE)));
        }
        let is_for_proxy = !self.person.is_empty() || !self.team.is_empty();
        let token = (name != ANONYMOUS_ACCOUNT && !is_for_proxy).then(AccessToken::generate);
        let entry = AccountEntry {
            roles: self.role.clone(),
            groups: self.group.clone(),
            tokens: token.iter().map(AccessToken::hash).collect(),
            people: self.person.clone(),
            teams: self.team.clone(),
        };
        let note = match token {
            Some(_) => TOKEN_NOTE,
            None if name == ANONYMOUS_ACCOUNT => {
                "Every client without a token now has these roles."
            }
            None => "They sign in through the proxy that console.proxy_addresses names.",
        };
        let output = CommandOutput::success("added", account_fields(name, &entry))
            .field("token", token.as_ref().map(AccessToken::reveal))
            .note(note);
        accounts.entries.insert(name.clone(), entry);
        editor.write(&accounts)?;
        Ok(output.note(COPY_NOTE))
    }
}

impl NamedAccountArgs {
    /// Locks and reads the file, applies the change, and writes the file if it differs.
    fn change(
        &self,
        apply: fn(&Self, &mut AccountsFile) -> Result<CommandOutput, CommandError>,
    ) -> Result<CommandOutput, CommandError> {
        let editor = AccountsEditor::lock(&self.accounts.file)?;
        let before = read_accounts(&self.accounts.file)?;
        let mut accounts = before.clone();
        let output = apply(self, &mut accounts)?;
        if accounts == before {
            return Ok(output);
        }
        editor.write(&accounts)?;
        Ok(output.note(COPY_NOTE).note_if(accounts.revoked != before.revoked, REVOKED_NOTE))
    }

    fn rotate(&self, accounts: &mut AccountsFile) -> Result<CommandOutput, CommandError> {
        let entry = self.entry(accounts)?;
        let token = AccessToken::generate();
        entry.tokens.push(token.hash());
        Ok(CommandOutput::success("rotated", account_fields(&self.name, entry))
            .field("token", token.reveal())
            .note(TOKEN_NOTE)
            .note("When all clients use it, run `sluice account revoke`."))
    }

    fn revoke(&self, accounts: &mut AccountsFile) -> Result<CommandOutput, CommandError> {
        let entry = self.entry(accounts)?;
        let revoked = entry.tokens.len().saturating_sub(1);
        let hashes: Vec<_> = entry.tokens.drain(..revoked).collect();
        let fields = account_fields(&self.name, entry);
        accounts.revoked.extend(hashes);
        let word = if revoked == 0 { "unchanged" } else { "revoked" };
        let note = "The newest token stays valid. To revoke it, first run `sluice account rotate`.";
        Ok(CommandOutput::success(word, fields)
            .field("revoked_tokens", revoked)
            .note_if(revoked == 0, note))
    }

    fn remove(&self, accounts: &mut AccountsFile) -> Result<CommandOutput, CommandError> {
        let hashes = std::mem::take(&mut self.entry(accounts)?.tokens);
        accounts.revoked.extend(hashes);
        accounts.entries.remove(&self.name);
        if accounts.entries.is_empty() {
            let message = format!(
                "{} is the last account, and nodes reject a file without accounts: add another \
                account first",
                self.name
            );
            return Err(CommandError::new(Exit::Refused, "last_account", message));
        }
        Ok(CommandOutput::success("removed", json!({ "account": self.name })))
    }

    fn entry<'a>(
        &self,
        accounts: &'a mut AccountsFile,
    ) -> Result<&'a mut AccountEntry, CommandError> {
        accounts.entries.get_mut(&self.name).ok_or_else(|| {
            let message =
                format!("there is no account {}; `sluice account list` shows all", self.name);
            CommandError::new(Exit::Refused, "unknown_account", message)
        })
    }
}

fn account_fields(name: &str, entry: &AccountEntry) -> Json {
    fields_of(name, entry, is_for_staff(entry))
}

fn fields_of(name: &str, entry: &AccountEntry, with_staff: bool) -> Json {
    let mut fields = json!({
        "account": name,
        "roles": entry.roles.iter().map(Role::to_string).collect::<Json>(),
        "groups": entry.groups,
        "valid_tokens": entry.tokens.len(),
    });
    if with_staff {
        fields["people"] = json!(entry.people);
        fields["teams"] = json!(entry.teams);
    }
    fields
}

fn is_for_staff(entry: &AccountEntry) -> bool {
    !entry.people.is_empty() || !entry.teams.is_empty()
}

fn parse_file(text: &str) -> Result<Box<Path>, String> {
    let path = Some(parse_path(Path::new(text))?).filter(|path| !is_standard_input(path));
    let rule = "the accounts are in a file, for example accounts.toml, and not on standard input";
    Ok(path.ok_or(rule)?.into())
}
