//! The calls that give an order another owner or other items.

use sluice_protocol::operation::{Operation, RequestItems};
use sluice_protocol::replacement::AcceptReplacementsItem;

use crate::client::Client;
use crate::client::groups::parse_group_name;
use crate::error::Error;
use crate::outcome::{GroupOutcome, Itemised, ReplaceOutcome};
use crate::request::Replacement;

impl Client {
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
    /// As [`Client::restock_with`], for the id of the new order.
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
