//! `sluice ban …`: adds, removes, shows and lists bans.
//!
//! - `input`: reads and checks a list of bans, with its `columns`
//! - `user`: tells a name in a list from a mistake
//!
//! A long list is sent in several calls, so it does not take effect at one log index. Repeating a
//! command is safe.

mod columns;
mod input;
mod user;

use std::path::PathBuf;

use clap::{ArgGroup, Args, Subcommand, ValueHint};
use serde_json::json;
use sluice_client::outcome::Outcome;
use sluice_client::{Ban, BanOutcome, BanTerms, Client, Error, LedgerPosition, UserId, UserKey};
use sluice_input::TextEncoding;

use crate::command::input::arguments::{parse_count, parse_reason, parse_user_key};
use crate::command::input::file::usage_error;
use crate::command::input::time::{TimeArg, Utc, now_ms, parse_time};
use crate::command::output::{
    CommandError, CommandOutput, Exit, grouped, printable, printer, user_json,
};
use crate::command::server_client::ServerArgs;
use input::{BanList, BanListUse, read_bans, resolve_end};
use user::{check_not_damaged, user_cell};

/// The number of users in one call. Each call has its own deadline. A larger number would delay the
/// requests of buyers for longer.
const USERS_PER_CALL: usize = 5_000;

/// The progress is printed after this many users. It is a multiple of [`USERS_PER_CALL`].
const USERS_PER_REPORT: usize = 50_000;

/// The end of `sluice ban add --help`.
const ADD_EXAMPLES: &str = "\
Each line of a file has a user, and optionally the end and the reason, which
override the flags. Blanks, commas or semicolons separate them, and # starts a
comment. A header may name the columns user, until and reason. Names other than
email addresses and UUIDs need it. If a line is wrong, no user is banned.

Examples:
  sluice ban add 7 ann@example.com --until +24h --reason 3
  sluice ban add --file scripts.txt
  echo '7 2026-12-01T00:00Z 3' | sluice ban add --file -";

/// Manage bans. A banned user cannot buy any product, and loses all unpaid carts.
#[derive(Debug, Subcommand)]
pub enum BanSubcommand {
    /// Ban users, or replace the terms of their bans
    Add(BanAddArgs),
    /// Remove the bans of users
    Remove(BanUsersArgs),
    /// Show the ban of a user. The exit code is 1 if the user is not banned
    Show(BanShowArgs),
    /// List the bans in force, ordered by the numbers of their users
    List(BanListArgs),
}

impl BanSubcommand {
    pub(crate) fn run(&self) -> Exit {
        match self {
            Self::Add(args) => args.users.remote.run_with(args.bans(), async |client, list| {
                let bans = list.resolve(&client).await?;
                send_all("banned", &bans, async |bans| client.add_named_bans(bans).await).await
            }),
            Self::Remove(args) => {
                args.remote.run_with(args.bans(BanListUse::Remove), async |client, list| {
                    let bans = list.resolve(&client).await?;
                    let users: Vec<UserId> = bans.into_iter().map(|(user, _)| user.id()).collect();
                    send_all("unbanned", &users, async |users| client.remove_bans(users).await)
                        .await
                })
            }
            Self::Show(args) => args.remote.run(async |client| {
                let user = client.stored_user(&args.user).await?;
                Ok(match client.ban_of(&user).await? {
                    Some(ban) if user.text().is_some() => ban_output(&ban, &user),
                    Some(ban) => ban_output(&ban, &ban.user_key()),
                    None => {
                        CommandOutput::refusal("not_banned", json!({ "user": user_json(&user) }))
                    }
                })
            }),
            Self::List(args) => args.remote.run_lines(async |client| args.print(&client).await),
        }
    }
}

/// The users of a command: on the command line, or in a file.
#[derive(Debug, Args)]
#[command(group(ArgGroup::new("input").required(true).args(["users", "file"])))]
pub struct BanUsersArgs {
    /// Numbers or names of the users, such as 7 ann@example.com
    #[arg(value_name = "USER", value_parser = parse_user_key)]
    users: Vec<UserKey>,
    /// Read the users from this file, one in each line, or from standard input with -
    #[arg(long, value_name = "FILE", value_hint = ValueHint::FilePath)]
    file: Option<PathBuf>,
    /// Read the file in this encoding, such as windows-1252 or gbk [default: UTF-8 or UTF-16]
    #[arg(long, value_name = "NAME", conflicts_with = "users")]
    encoding: Option<TextEncoding>,
    #[command(flatten)]
    remote: ServerArgs,
}

impl BanUsersArgs {
    fn bans(&self, list_use: BanListUse) -> Result<BanList, CommandError> {
        if let Some(file) = &self.file {
            return read_bans(file, self.encoding, list_use);
        }
        let terms = match list_use {
            BanListUse::Add { defaults, .. } => defaults,
            BanListUse::Remove => BanTerms::default(),
        };
        Ok(BanList::of_arguments(&self.users, terms))
    }
}

/// Ban users, or replace the terms of their bans.
#[derive(Debug, Args)]
#[command(after_help = ADD_EXAMPLES)]
pub struct BanAddArgs {
    /// When the bans end, such as +24h or 2026-12-01T00:00Z
    #[arg(long, value_name = "WHEN", default_value = "never", value_parser = parse_time)]
    until: TimeArg,
    /// Reason code that your shop defines, such as 3
    #[arg(long, value_name = "REASON", default_value = "0", value_parser = parse_reason)]
    reason: u32,
    #[command(flatten)]
    users: BanUsersArgs,
}

impl BanAddArgs {
    fn bans(&self) -> Result<BanList, CommandError> {
        let now_ms = now_ms();
        let until_ms = resolve_end(self.until, now_ms)
            .map_err(|problem| usage_error(format!("--until: {problem}")))?;
        for name in self.users.users.iter().filter_map(UserKey::text) {
            check_not_damaged(name).map_err(|why| {
                let advice = "If it is a name, put it into a file, with ' before it";
                usage_error(format!("user {}: {why}. {advice}", printable(name)))
            })?;
        }
        let defaults = BanTerms { until_ms, reason: self.reason, cancels_holds: true };
        self.users.bans(BanListUse::Add { defaults, now_ms })
    }
}

/// Sends all items, and stops after the first call in which one has failed. `word` says what
/// happens to a user.
async fn send_all<T>(
    word: &'static str,
    items: &[T],
    send: impl AsyncFn(&[T]) -> Vec<Result<BanOutcome, Error>>,
) -> Result<CommandOutput, CommandError> {
    let mut done = 0_u64;
    let mut changed = 0_u64;
    let mut last = LedgerPosition::default();
    let total = grouped(items.len() as u64);
    for chunk in items.chunks(USERS_PER_CALL) {
        let mut failure = None;
        for result in send(chunk).await {
            match result.map(|outcome| outcome.report()) {
                Ok(report) if report.is_success => {
                    done += 1;
                    changed += u64::from(report.changed == Some(true));
                    last = report.at.filter(|at| at.index > last.index).unwrap_or(last);
                }
                other => failure = failure.or(Some(other)),
            }
        }
        let progress = format!("{} of {total} users are {word}", grouped(done));
        match failure {
            None if (done as usize).is_multiple_of(USERS_PER_REPORT) => printer::report(&progress),
            None => {}
            Some(Err(error)) => {
                let error = CommandError::from(error).field("users", done);
                return Err(error.after_progress(&format!("at least {progress}")));
            }
            Some(Ok(report)) => {
                let output = CommandOutput::of("ban", json!({ "users": done }), &report)?;
                return Ok(output.note(format!("Only {progress}.")));
            }
        }
    }
    Ok(CommandOutput::success(word, json!({ "users": done, "changed": changed })).at(last))
}

/// Arguments of `sluice ban show`.
#[derive(Debug, Args)]
pub struct BanShowArgs {
    /// Number or name of the user, such as 7 or ann@example.com
    #[arg(value_parser = parse_user_key)]
    user: UserKey,
    #[command(flatten)]
    remote: ServerArgs,
}

/// Arguments of `sluice ban list`.
#[derive(Debug, Args)]
#[command(after_help = "With --json, the command prints one object for each ban.")]
pub struct BanListArgs {
    /// List bans from this user on
    #[arg(long, value_name = "USER", default_value = "0", value_parser = parse_user_key)]
    first_user: UserKey,
    /// Maximum number of bans to list [default: all]
    #[arg(long, value_name = "N", value_parser = parse_count)]
    limit: Option<u64>,
    #[command(flatten)]
    remote: ServerArgs,
}

impl BanListArgs {
    /// Prints each page when it arrives, so the memory does not grow with the number of bans.
    async fn print(&self, client: &Client) -> Result<Exit, CommandError> {
        let as_json = self.remote.is_json();
        let mut needs_header = !as_json;
        let mut next = Some(client.stored_user(&self.first_user).await?.id());
        let mut remaining = self.limit.unwrap_or(u64::MAX);
        while let Some(first) = next
            && remaining > 0
        {
            let page_max = u64::from(Client::PAGE_MAX).min(remaining) as u32;
            let page = client.list_bans(first, page_max).await?;
            remaining = remaining.saturating_sub(page.len() as u64);
            next = page.last().and_then(|last| last.user.0.checked_add(1)).map(UserId);
            let header = match std::mem::take(&mut needs_header) {
                true if page.is_empty() => "no bans\n".to_owned(),
                true => list_line("user", "until", "reason"),
                false => String::new(),
            };
            let lines: String = page.iter().map(|ban| ban_line(ban, as_json)).collect();
            if !printer::try_print(&(header + &lines))? {
                break;
            }
        }
        Ok(Exit::Done)
    }
}

fn ban_output(ban: &Ban, user: &UserKey) -> CommandOutput {
    let fields = json!({
        "user": user_json(user),
        "until_ms": ban.terms.until_ms,
        "reason": ban.terms.reason,
        "cancels_holds": ban.terms.cancels_holds,
        "since_ms": ban.since.time_ms,
        "since_index": ban.since.index,
    });
    CommandOutput::success("banned", fields).at(ban.at)
}

fn ban_line(ban: &Ban, as_json: bool) -> String {
    if as_json {
        return printer::json_line(ban_output(ban, &ban.user_key()).into_json());
    }
    let BanTerms { until_ms, reason, .. } = ban.terms;
    let until = if until_ms == 0 { "never".to_owned() } else { Utc(until_ms).to_string() };
    list_line(&user_cell(&ban.user_key()), &until, &reason.to_string())
}

/// Formats a line of the list. The columns have fixed widths, because later pages are not known.
fn list_line(user: &str, until: &str, reason: &str) -> String {
    format!("{user:>20}  {until:<24}  {reason:>10}\n")
}
