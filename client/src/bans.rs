//! The requests of a [`Client`] about bans. A banned user cannot hold any product.
//!
//! All of them can be repeated safely.

use sluice_protocol::ban::{AddBanItem, BanTerms, ListBansItem, UserIdItem};
use sluice_protocol::operation::RequestItems;
use sluice_protocol::{UserId, UserKey};

use crate::call::CallRequest;
use crate::client::Client;
use crate::error::Error;
use crate::outcome::BanOutcome;
use crate::request::user_texts;
use crate::view::Ban;

impl Client {
    /// Bans users, or replaces the terms of their bans. The results are in the order of `bans`.
    ///
    /// The servers may execute the items in another order, so name each user only once. All items
    /// share the deadline of the call. Divide a long list into calls of some thousand items.
    ///
    /// # Errors
    /// After [`Error::Unanswered`] the reply was lost: repeat the item. After any other error the
    /// item has changed nothing. [`Error::Full`] if there are too many bans.
    pub async fn add_bans(&self, bans: &[(UserId, BanTerms)]) -> Vec<Result<BanOutcome, Error>> {
        let items: Vec<_> =
            bans.iter().map(|(user, terms)| AddBanItem::new(*user, *terms)).collect();
        self.decide_each(RequestItems::AddBan(&items)).await
    }

    /// Like [`Client::add_bans`], with its errors, for users that can be texts. The list of bans
    /// then has their names. To remove such a ban, pass the [`UserKey::id`] of
    /// [`Client::stored_user`].
    pub async fn add_named_bans(
        &self,
        bans: &[(UserKey, BanTerms)],
    ) -> Vec<Result<BanOutcome, Error>> {
        let call = |(user, terms): &(UserKey, BanTerms)| {
            let item = [AddBanItem::new(user.id(), *terms)];
            Ok(CallRequest::new(RequestItems::AddBan(&item), user_texts(user)?))
        };
        self.decide_calls(bans.iter().map(call).collect()).await
    }

    /// Removes the bans of users. Holds that a ban has cancelled stay cancelled. The results are in
    /// the order of `users`.
    ///
    /// # Errors
    /// As [`Client::add_bans`].
    pub async fn remove_bans(&self, users: &[UserId]) -> Vec<Result<BanOutcome, Error>> {
        let items: Vec<_> = users.iter().copied().map(UserIdItem::new).collect();
        self.decide_each(RequestItems::RemoveBan(&items)).await
    }

    /// Returns the ban of a user, or `None` if no ban is in force.
    ///
    /// # Errors
    /// No answer arrived in time. You can repeat the call, because it changes nothing.
    pub async fn ban_of(&self, user: impl Into<UserKey>) -> Result<Option<Ban>, Error> {
        let user = self.stored_user(user).await?.id();
        Ok(self.list_bans(user, 1).await?.pop().filter(|ban| ban.user == user))
    }

    /// Returns up to `limit` bans in force, in the order of their users, starting at the user
    /// `from`. `limit` is 1 to [`Client::PAGE_MAX`]. After the last ban the page is empty.
    ///
    /// # Errors
    /// `limit` is out of range, or no answer arrived in time. You can repeat the call, because it
    /// changes nothing.
    pub async fn list_bans(&self, from: impl Into<UserId>, limit: u32) -> Result<Vec<Ban>, Error> {
        let item = ListBansItem::new(from.into(), Self::check_page_limit(limit)?);
        self.read_named(RequestItems::ListBans(&item), Ban::from_reply)
            .await?
            .ok_or(Error::Unanswered)
    }
}
