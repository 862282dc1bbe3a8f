//! The requests of a [`Client`] about lines. A line is the waiting room of a sale.
//!
//! `docs/guides/waiting-room.md` describes how a shop uses them.

use sluice_protocol::door::{ExchangeItem, ExchangeReply};
use sluice_protocol::line::order::Bytes32;
use sluice_protocol::line::{
    BeaconValueItem, BindTicketItem, ClaimItem, JoinLineItem, LineChange, LineReply, Place,
    PutLineItem, WantedUnits, WishItem,
};
use sluice_protocol::operation::RequestItems;
use sluice_protocol::ticket::Ticket;
use sluice_protocol::{ProductKey, Status, UserKey};

use crate::MovePlaceOutcome;
use crate::call::CallRequest;
use crate::client::Client;
use crate::error::Error;
use crate::outcome::{
    BindTicketOutcome, ClaimOutcome, JoinLineOutcome, LeaveLineOutcome, LineOutcome, Outcome,
};
use crate::request::user_texts;
use crate::sales::parse_sale_name;
use crate::ticket_issuer::new_key_secret;
use crate::view::Line;
use sluice_protocol::line::MovePlaceItem;

/// The units that a user in a line wants: 1 to 8 items. If the line has not all of them, it
/// promises the first ones. So put the most important item first.
#[derive(Clone, Debug, Default, PartialEq, Eq, Hash)]
#[must_use]
pub struct Wish {
    items: Vec<(ProductKey, u32)>,
    needs_all: bool,
}

impl Wish {
    /// Creates a wish with one item.
    pub fn new(product: impl Into<ProductKey>, quantity: u32) -> Self {
        Self::default().and(product, quantity)
    }

    /// Adds an item.
    pub fn and(mut self, product: impl Into<ProductKey>, quantity: u32) -> Self {
        self.items.push((product.into(), quantity));
        self
    }

    /// The user keeps waiting until the line can promise all units.
    pub fn all_or_wait(self) -> Self {
        Self { needs_all: true, ..self }
    }

    /// The units of all items.
    pub fn units(&self) -> u32 {
        self.items.iter().fold(0, |sum, (_, units)| sum.saturating_add(*units))
    }
}

impl Client {
    /// Gives a sale a line, or changes a part of the settings of its line. From then on, the sale
    /// accepts only the tickets of the line. The client generates the keys of a new line, and does
    /// not keep them.
    ///
    /// # Errors
    /// As [`Client::put_sale`].
    pub async fn put_line(&self, sale: &str, change: LineChange) -> Result<LineOutcome, Error> {
        let item =
            PutLineItem::new(parse_sale_name(sale)?, change, new_key_secret(), new_key_secret());
        self.decide(RequestItems::PutLine(&item)).await
    }

    /// Removes the line of a sale. All its places and tickets become invalid. The sale still
    /// requires tickets, and accepts those of its own keys again.
    ///
    /// # Errors
    /// As [`Client::put_sale`].
    pub async fn remove_line(&self, sale: &str) -> Result<LineOutcome, Error> {
        self.decide(RequestItems::RemoveLine(&parse_sale_name(sale)?)).await
    }

    /// Passes the value of the announced beacon to a line. Call it after the early list has closed,
    /// and before the start. Until the start, a second call replaces the value.
    ///
    /// # Errors
    /// As [`Client::put_sale`].
    pub async fn put_beacon_value(&self, sale: &str, value: Bytes32) -> Result<LineOutcome, Error> {
        let item = BeaconValueItem { name: parse_sale_name(sale)?, value };
        self.decide(RequestItems::PutBeaconValue(&item)).await
    }

    /// Returns the public state of a line, or `None` if the sale has none or its room is off. Do
    /// not call it for each waiting user: share a [`LineCache`](crate::LineCache).
    ///
    /// # Errors
    /// As [`Client::sale`].
    pub async fn line(&self, sale: &str) -> Result<Option<Line>, Error> {
        let reply = self.send(RequestItems::QueryLine(&parse_sale_name(sale)?)).await?;
        let reply: &LineReply = reply.rows().first().ok_or(Error::Unanswered)?;
        if reply.answer.status() == Some(Status::UnknownLine) {
            return Ok(None);
        }
        Line::from_reply(reply).map(Some).ok_or(Error::Unanswered)
    }

    /// Adds a user to the line of a sale. `tier` is 0 for a user without a tier. Give the place to
    /// the user, because no server can find it again.
    ///
    /// Before the early list closes, a second join changes nothing for the user. After that, it
    /// gives a second, later place.
    ///
    /// In a drop, a place serves one draw. When the place of a presale becomes a
    /// [`ClaimOutcome::BadPlace`], join again at once: the member has an early place in the next.
    ///
    /// # Errors
    /// After [`Error::Unanswered`] the reply was lost: repeat the call. After any other error
    /// nothing was done.
    pub async fn join_line(
        &self,
        sale: &str,
        user: impl Into<UserKey>,
        tier: u8,
    ) -> Result<JoinLineOutcome, Error> {
        let user = user.into();
        let item = [JoinLineItem::new(parse_sale_name(sale)?, user.id(), tier)];
        self.decide_signed(CallRequest::new(RequestItems::JoinLine(&item), user_texts(&user)?))
            .await
    }

    /// Presents the place of a user who wants `quantity` units. Call it when
    /// [`WaitEstimate::should_claim`](crate::WaitEstimate::should_claim) is true, and again after
    /// the time in [`ClaimOutcome::Queueing`]. While the ticket is valid and unused, each call
    /// returns it.
    ///
    /// Take `user` from the session of your shop, and never from the place. Then a copied place is
    /// useless.
    ///
    /// # Errors
    /// As [`Client::join_line`].
    pub async fn claim_ticket(
        &self,
        sale: &str,
        user: impl Into<UserKey>,
        place: &Place,
        quantity: u32,
    ) -> Result<ClaimOutcome, Error> {
        let item = ClaimItem::new(parse_sale_name(sale)?, user.into().id(), quantity, *place);
        self.decide_signed(RequestItems::ClaimTicket(&[item]).into()).await
    }

    /// Like [`Client::claim_ticket`], for certain products of the sale. The `units` of the ticket
    /// are the first units of the wish. Each claim replaces the earlier wish, also in the ticket.
    ///
    /// A place that is not called yet also learns that its products are sold, so claim now and then
    /// while the user waits. Names of products cost one more read than their numbers.
    ///
    /// # Errors
    /// As [`Client::join_line`].
    pub async fn claim_items(
        &self,
        sale: &str,
        user: impl Into<UserKey>,
        place: &Place,
        wish: &Wish,
    ) -> Result<ClaimOutcome, Error> {
        let units_min = if wish.needs_all { wish.units() } else { 1 };
        let claim = ClaimItem::new(parse_sale_name(sale)?, user.into().id(), units_min, *place);
        let mut items: Vec<_> = wish.items.iter().map(|(key, units)| (key.id(), *units)).collect();
        if wish.items.iter().any(|(key, _)| key.text().is_some()) {
            let keys: Vec<_> = wish.items.iter().map(|(key, _)| key.clone()).collect();
            for (item, found) in items.iter_mut().zip(self.read_products(&keys).await?) {
                match found {
                    Ok(product) => item.0 = product.id,
                    Err(none) => return ClaimOutcome::from_answer(&none).ok_or(Error::Unanswered),
                }
            }
        }
        let Some(wanted) = WantedUnits::new(&items).filter(|_| !items.is_empty()) else {
            let got = items.len().to_string();
            return Err(Error::InvalidSetting { setting: "items", got, allowed: "1 to 8 items" });
        };
        self.decide_signed(RequestItems::ClaimItems(&[WishItem::new(claim, wanted)]).into()).await
    }

    /// Moves the unused ticket of a line to a user, and returns the ticket with which this user
    /// holds. Call it when a visitor whom a door has admitted buys with an account, so that
    /// limits and bans count the account. The old ticket cannot move a second time.
    ///
    /// A user who has a ticket of this line keeps that one. So the call is safe to repeat, and it
    /// renews a ticket whose end a pause has moved.
    ///
    /// # Errors
    /// As [`Client::join_line`].
    pub async fn bind_ticket(
        &self,
        ticket: &Ticket,
        user: impl Into<UserKey>,
    ) -> Result<BindTicketOutcome, Error> {
        let user = user.into();
        let item = [BindTicketItem::new(*ticket, user.id())];
        self.decide_signed(CallRequest::new(RequestItems::BindTicket(&item), user_texts(&user)?))
            .await
    }

    /// Gives a place to another user, such as a guest's place to the account, and returns the place
    /// with which that user claims. It keeps its position, and an unused ticket moves along: claim
    /// again to get it. All places that `from` has now become void. Repeating the call returns the
    /// same place.
    ///
    /// # Errors
    /// As [`Client::join_line`].
    pub async fn move_place(
        &self,
        sale: &str,
        place: &Place,
        from: impl Into<UserKey>,
        to: impl Into<UserKey>,
    ) -> Result<MovePlaceOutcome, Error> {
        let to = to.into();
        let item = [MovePlaceItem::new(parse_sale_name(sale)?, *place, from.into().id(), to.id())];
        self.decide_signed(CallRequest::new(RequestItems::MovePlace(&item), user_texts(&to)?)).await
    }

    /// Posts and reads the bulletins of a sale's doors. `None` if the sale does not exist.
    #[doc(hidden)]
    pub async fn exchange_bulletins(
        &self,
        item: &ExchangeItem,
    ) -> Result<Option<Box<ExchangeReply>>, Error> {
        let reply = self.send(RequestItems::ExchangeBulletins(item)).await?;
        let reply: &ExchangeReply = reply.rows().first().ok_or(Error::Unanswered)?;
        Ok((reply.answer.status() == Some(Status::Done)).then(|| Box::new(*reply)))
    }

    /// Gives back the unused ticket of a place, or withdraws its claim, so that the next users get
    /// the units. A place that gives its ticket back gets no other.
    ///
    /// # Errors
    /// As [`Client::join_line`].
    pub async fn leave_line(
        &self,
        sale: &str,
        user: impl Into<UserKey>,
        place: &Place,
    ) -> Result<LeaveLineOutcome, Error> {
        let item = ClaimItem::new(parse_sale_name(sale)?, user.into().id(), 0, *place);
        self.decide(RequestItems::LeaveLine(&[item])).await
    }

    pub(crate) async fn decide_signed<O: Outcome>(&self, item: CallRequest) -> Result<O, Error> {
        self.send(item).await?.rows().first().and_then(O::from_signed).ok_or(Error::Unanswered)
    }
}
