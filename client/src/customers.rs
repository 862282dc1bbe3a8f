//! Limits for buyer keys, confirms with keys, and forgetting a customer.

use sluice_protocol::ban::UserIdItem;
use sluice_protocol::key_limit::{KeyLimit, KeyLimitItem, KeyLimitReply};
use sluice_protocol::operation::RequestItems;
use sluice_protocol::request::ReservationIdItem;
use sluice_protocol::text::{BuyerKey, TextFields};
use sluice_protocol::{ReservationKey, Status, UserKey};

use crate::Client;
use crate::call::CallRequest;
use crate::client::retry_loop::outcome_about;
use crate::error::Error;
use crate::outcome::{ConfirmOutcome, Detailed, ForgetOutcome, SaleOutcome};
use crate::request::{check_keys, id_texts, user_texts};
use crate::sales::parse_sale_name;

impl Client {
    /// Like [`Client::confirm_order`], with keys that replace those of the same kinds that the hold
    /// has. If a key is at its limit or is banned, nothing is sold, and the hold stays. The details
    /// of a repeat say whether units have come back since.
    ///
    /// # Errors
    /// As [`Client::confirm`].
    pub async fn confirm_with_keys(
        &self,
        id: impl Into<ReservationKey>,
        keys: &[BuyerKey],
    ) -> Result<Detailed<ConfirmOutcome>, Error> {
        let id = id.into();
        check_keys(keys)?;
        let texts = TextFields { keys, ..id_texts(&id)? };
        let item = [ReservationIdItem::new(id.id())];
        let request = CallRequest::new(RequestItems::Confirm(&item), texts);
        outcome_about(id.id(), self.answer_to(request).await)
    }

    /// Sets the limit of a sale for one kind of key, or removes it if it has 0 units. With a
    /// `secret_id`, the cluster accepts only the keys of this secret from now on. Limits and bans
    /// then no longer find the keys of the earlier secret.
    ///
    /// # Errors
    /// As [`Client::put_sale`].
    pub async fn set_key_limit(
        &self,
        sale: &str,
        limit: KeyLimit,
        secret_id: Option<u32>,
    ) -> Result<SaleOutcome, Error> {
        let item = KeyLimitItem::new(parse_sale_name(sale)?, limit, secret_id.unwrap_or(0));
        self.decide(RequestItems::SetKeyLimit(&item)).await
    }

    /// Returns the limits of a sale for keys, sorted by kind. `None` if the sale does not exist.
    ///
    /// # Errors
    /// As [`Client::sale`].
    pub async fn key_limits(&self, sale: &str) -> Result<Option<Vec<KeyLimit>>, Error> {
        let view =
            |row: &KeyLimitReply| (row.answer.status() == Some(Status::Done)).then_some(row.limit);
        self.read(RequestItems::ListKeyLimits(&parse_sale_name(sale)?), view).await
    }

    /// Removes the name, the notes and the keys of a user from the ledger, and tells the order
    /// systems. The units, a ban and the limits of the account that do not renew stay, under the
    /// user's number. Repeating the call only tells the order systems again.
    ///
    /// # Errors
    /// After [`Error::Unanswered`] the reply was lost: repeat the call.
    pub async fn forget_user(&self, user: impl Into<UserKey>) -> Result<ForgetOutcome, Error> {
        let user = user.into();
        let item = UserIdItem::new(user.id());
        self.decide(CallRequest::new(RequestItems::ForgetUser(&item), user_texts(&user)?)).await
    }
}
