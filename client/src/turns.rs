//! Reads what has become of the ticket that a waiting room has given to a user.

use sluice_protocol::UserKey;
use sluice_protocol::line::{TurnItem, TurnStage};
use sluice_protocol::operation::RequestItems;
use sluice_protocol::response::LedgerPosition;

use crate::client::Client;
use crate::error::Error;
use crate::sales::parse_sale_name;

/// The result of [`Client::turn`].
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
#[non_exhaustive]
pub struct UserTurn {
    /// How far the user has come.
    pub stage: TurnStage,
    /// The end of the ticket, the turn or the hold, or the time of the payment. It is 0 with
    /// [`TurnStage::None`].
    pub time_ms: u64,
    /// When this was true.
    pub at: LedgerPosition,
}

impl Client {
    /// Returns what has become of the last ticket that the waiting room of a drop has given to a
    /// user. A cart can have another user than its ticket, and `user` is that of the ticket.
    ///
    /// # Errors
    /// As [`Client::sale`].
    pub async fn turn(&self, drop: &str, user: impl Into<UserKey>) -> Result<UserTurn, Error> {
        let item = [TurnItem::new(parse_sale_name(drop)?, user.into().id())];
        let answer = self.answer_to(RequestItems::QueryTurn(&item)).await?;
        let (stage, time_ms) = answer.turn_stage().ok_or(Error::Unanswered)?;
        Ok(UserTurn { stage, time_ms, at: answer.as_of() })
    }
}
