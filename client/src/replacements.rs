//! The calls that give an order another owner or other items.

use sluice_protocol::operation::{Operation, RequestItems};
use sluice_protocol::replacement::{AcceptReplacementsItem, MoveHoldItem};
use sluice_protocol::text::TextFields;
use sluice_protocol::{ReservationKey, UserKey};

use crate::call::CallRequest;
use crate::client::Client;
use crate::client::groups::parse_group_name;
use crate::client::retry_loop::outcome_about;
use crate::error::Error;
use crate::outcome::{GroupOutcome, Itemised, MoveOutcome, ReplaceOutcome};
use crate::request::{Replacement, id_texts, user_texts};

impl Client {
    /// Gives a hold to another user, such as the cart of a guest who has logged in. The hold keeps
    /// its id, its units and its deadline, and gets the next version. A repeat changes nothing.
    ///
    /// # Errors
    /// As [`Client::confirm`].
    pub async fn move_hold(
        &self,
        id: impl Into<ReservationKey>,
        from: impl Into<UserKey>,
        to: impl Into<UserKey>,
    ) -> Result<MoveOutcome, Error> {
        let id = id.into();
        let to = to.into();
        // The frame has no text for this user, from which a server could find the number.
        let from = self.stored_user(from).await?;
        let item = [MoveHoldItem::new(id.id(), from.id(), to.id())];
        let texts = TextFields { user: user_texts(&to)?.user, ..id_texts(&id)? };
        let request = CallRequest::new(RequestItems::MoveHold(&item), texts);
        outcome_about(id.id(), self.answer_to(request).await)
    }

    /// Exchanges or transfers sold units. It needs the role `returns`, and the consent of each
    /// consumer group: see [`Client::accept_replacements`]. The numbers of failed items count those
    /// that come back first, and then the new ones.
    ///
    /// ```
    /// # use sluice_client::{Client, Replacement};
    /// # async fn example(client: Client) -> Result<(), sluice_client::Error> {
    /// let exchange = Replacement::exchange("A-17", [("SHOE-43", 1)]).item("SHOE-42", 1);
    /// let result = client.replace_order(&exchange.with_id("A-17-X")).await?;
    /// println!("exchanged: {}", result.outcome.is_done());
    /// # Ok(())
    /// # }
    /// ```
    ///
    /// # Errors
    /// As [`Client::reserve_order`], for the id of the new order.
    pub async fn replace_order(
        &self,
        request: &Replacement,
    ) -> Result<Itemised<ReplaceOutcome>, Error> {
        request.check()?;
        let mut request = request.clone();
        if let Some(user) = request.user.take() {
            request.user = Some(self.stored_user(user).await?);
        }
        let mut result = match self.decide_items(&request, &request.lines()).await {
            // An exception by staff needs `operate`, as the terms of a product do.
            Err(Error::Forbidden { .. }) if request.staff_reason.is_some() => {
                return Err(Error::forbidden(Operation::PutProduct));
            }
            result => result?,
        };
        if request.is_whole() {
            result.failed_items.iter_mut().for_each(|failed| failed.item -= 1);
        }
        Ok(result)
    }

    /// Says whether the consumers of a group understand exchanges and transfers. They must read
    /// [`Event::part_of`](crate::Event::part_of), or they would refund and ship twice.
    ///
    /// # Errors
    /// As [`Client::put_group`].
    pub async fn accept_replacements(
        &self,
        group: &str,
        accepts: bool,
    ) -> Result<GroupOutcome, Error> {
        let item = AcceptReplacementsItem::new(parse_group_name(group)?, accepts);
        self.decide(RequestItems::AcceptReplacements(&item)).await
    }
}
