//! The requests of a [`Client`] that steer the waiting room of a sale, and those that a door needs
//! beyond joins and claims.

use std::time::Duration;

use sluice_protocol::drops::SteerAction;
use sluice_protocol::line::{
    JoinLineItem, JoinOnceItem, MovePlaceItem, MoveToTierItem, OutageItem, Place, RoomStatus,
    SignedReply,
};
use sluice_protocol::lots::{AddressBanItem, DoorJoinItem, JoinObstacle};
use sluice_protocol::operation::RequestItems;
use sluice_protocol::{Status, UserKey};

use crate::MovePlaceOutcome;
use crate::call::CallRequest;
use crate::client::Client;
use crate::drop_calls::DropCalls;
use crate::error::Error;
use crate::outcome::{JoinLineOutcome, LineOutcome, Outcome};
use crate::request::user_texts;
use crate::sales::parse_sale_name;
use crate::view::Line;

impl Client {
    /// Returns the waiting room of a sale, also while it is off. `None` if the sale has no line.
    ///
    /// # Errors
    /// As [`Client::sale`].
    pub async fn room(&self, sale: &str) -> Result<Option<RoomStatus>, Error> {
        Ok(DropCalls { client: self, name: parse_sale_name(sale)? }.draws().await?.room)
    }

    /// Like [`Client::line`], also while the room is off.
    #[doc(hidden)]
    pub async fn kept_line(&self, sale: &str) -> Result<Option<Line>, Error> {
        match self.line(sale).await? {
            Some(line) => Ok(Some(line)),
            None => Ok(self.room(sale).await?.and_then(|room| Line::from_reply(&room.line))),
        }
    }

    /// Sets how long a line keeps the place of an absent user, up to an hour.
    ///
    /// # Errors
    /// As [`Client::put_sale`].
    pub async fn set_absence(&self, sale: &str, absence: Duration) -> Result<LineOutcome, Error> {
        self.steer_room(sale, &SteerAction::SetAbsence { absence_ms: millis(absence) }).await
    }

    /// Lets everybody buy without a ticket. To buyers, the sale then has no line. But the line
    /// keeps its settings, its places and its tickets. [`Client::put_line`] lets it go on.
    ///
    /// # Errors
    /// As [`Client::set_absence`].
    pub async fn switch_room_off(&self, sale: &str) -> Result<LineOutcome, Error> {
        self.steer_room(sale, &SteerAction::RoomOff).await
    }

    /// Lets a line stand still for `lease`, which is at most a minute. Repeat the call while the
    /// shop is down. Each call replaces the last, so a lease of zero lets the line go on.
    ///
    /// # Errors
    /// As [`Client::set_absence`].
    pub async fn report_shop_down(
        &self,
        sale: &str,
        lease: Duration,
    ) -> Result<LineOutcome, Error> {
        let item = OutageItem::new(parse_sale_name(sale)?, millis(lease));
        self.decide(RequestItems::ReportOutage(&item)).await
    }

    /// Like [`Client::join_line`], with a proof that is worth one place, such as a solved puzzle.
    /// `None` if the user has got a ticket since the ledger time `since_ms`, or has given a place
    /// away. The line remembers a ticket for at least ten minutes. A drop with `login`, `captcha`,
    /// `list_opens` or `lots_per_address` answers `Invalid`, because only a door can check these.
    ///
    /// # Errors
    /// As [`Client::join_line`].
    pub async fn join_line_once(
        &self,
        sale: &str,
        user: impl Into<UserKey>,
        tier: u8,
        since_ms: u64,
    ) -> Result<Option<JoinLineOutcome>, Error> {
        let user = user.into();
        let join = JoinLineItem::new(parse_sale_name(sale)?, user.id(), tier);
        let item = [JoinOnceItem::new(join, since_ms)];
        let request = CallRequest::new(RequestItems::JoinLineOnce(&item), user_texts(&user)?);
        let reply = self.send(request).await?;
        let reply: &SignedReply = reply.rows().first().ok_or(Error::Unanswered)?;
        single_join(reply)
    }

    /// Like [`Client::join_line_once`], with what a door knows about its visitor. The inner error
    /// says what the visitor must still prove.
    #[doc(hidden)]
    pub async fn join_at_door(
        &self,
        user: &UserKey,
        item: DoorJoinItem,
    ) -> Result<Result<Option<JoinLineOutcome>, JoinObstacle>, Error> {
        let items = [item];
        let request = CallRequest::new(RequestItems::JoinAtDoor(&items), user_texts(user)?);
        let reply = self.send(request).await?;
        let reply: &SignedReply = reply.rows().first().ok_or(Error::Unanswered)?;
        match JoinObstacle::from_answer(&reply.answer) {
            Some(obstacle) => Ok(Err(obstacle)),
            None => single_join(reply).map(Ok),
        }
    }

    /// Bans the guests of an address from a line, or lifts this ban.
    #[doc(hidden)]
    pub async fn ban_address(&self, item: &AddressBanItem) -> Result<LineOutcome, Error> {
        self.decide(RequestItems::BanAddress(item)).await
    }

    /// Like [`Client::move_place`], and a late place gets the tier of its new holder. An early
    /// place keeps its tier, because a member could otherwise choose the best lot of many guests.
    ///
    /// # Errors
    /// As [`Client::join_line`].
    pub async fn move_place_to_tier(
        &self,
        sale: &str,
        place: &Place,
        from: impl Into<UserKey>,
        to: impl Into<UserKey>,
        tier: u8,
    ) -> Result<MovePlaceOutcome, Error> {
        let to = to.into();
        let item = MovePlaceItem::new(parse_sale_name(sale)?, *place, from.into().id(), to.id());
        let item = [MoveToTierItem::new(&item, tier)];
        let request = CallRequest::new(RequestItems::MovePlaceToTier(&item), user_texts(&to)?);
        self.decide_signed(request).await
    }

    async fn steer_room(&self, sale: &str, action: &SteerAction) -> Result<LineOutcome, Error> {
        let answer = DropCalls { client: self, name: parse_sale_name(sale)? }.steer(action).await?;
        LineOutcome::from_answer(&answer).ok_or(Error::Unanswered)
    }
}

fn single_join(reply: &SignedReply) -> Result<Option<JoinLineOutcome>, Error> {
    if reply.answer.status() == Some(Status::PlacePassed) {
        return Ok(None);
    }
    JoinLineOutcome::from_signed(reply).map(Some).ok_or(Error::Unanswered)
}

fn millis(duration: Duration) -> u32 {
    duration.as_millis().try_into().unwrap_or(u32::MAX)
}
