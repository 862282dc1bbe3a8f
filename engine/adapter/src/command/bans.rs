//! The commands that ban a user, and that remove a ban.

use sluice_client::{BanOutcome, BanTerms, Client, Error, UserId};

use super::outcomes::{ToReply, unknown_outcome};
use super::{AdapterReply, ReplyStatus};

/// What a command does with the ban of a user.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum BanAction {
    /// Bans the user, or replaces the terms of the ban.
    Put(BanTerms),
    /// Removes the ban.
    Remove,
}

pub(super) async fn call(
    client: &Client,
    user: UserId,
    action: BanAction,
) -> Result<AdapterReply, Error> {
    let mut results = match action {
        BanAction::Put(terms) => client.add_bans(&[(user, terms)]).await,
        BanAction::Remove => client.remove_bans(&[user]).await,
    };
    Ok(results.remove(0)?.to_reply())
}

impl ToReply for BanOutcome {
    fn to_reply(&self) -> AdapterReply {
        match *self {
            Self::Done { changed, .. } => {
                AdapterReply::success(ReplyStatus::Done).with("changed", changed)
            }
            Self::Invalid(field) => field.to_reply(),
            other => unknown_outcome(other),
        }
    }
}
