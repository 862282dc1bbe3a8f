//! A cart, and the items of the request that holds it.

use std::time::Duration;

use sluice_protocol::cart::{CartStamp, cart_order_id};
use sluice_protocol::limits::{ATTEMPT_UNMARKED, CART_NAME_MAX, NOTE_MAX};
use sluice_protocol::operation::RequestItems;
use sluice_protocol::text::{BuyerKey, TextFields};
use sluice_protocol::ticket::Ticket;
use sluice_protocol::{ProductKey, ReservationId, ReservationKey, TextError, UserKey};
use smallvec::SmallVec;

use super::hold::{HoldHead, HoldSource, WantedItem, tickets_in};
use super::returns::{bytes_of, check_items};
use super::{check_keys, invalid_text, milliseconds, user_texts};
use crate::call::CallRequest;
use crate::error::Error;
use crate::retry_policy::{Attempts, Idempotency};

/// All that a user has in a cart, which is one purchase. Pass it to
/// [`Shop::hold`](crate::Shop::hold) after each edit.
#[derive(Clone, Debug, PartialEq, Eq)]
#[must_use = "a cart does nothing until a client sends it"]
pub struct Cart {
    /// The id of its first order, which contains its name.
    first: ReservationKey,
    user: UserKey,
    pub(crate) items: SmallVec<(ProductKey, u32), 1>,
    /// The products whose items ask for the deal, and the positions of further items that do.
    deals: Vec<ProductKey>,
    deal_items: Vec<usize>,
    pub(crate) stamp: CartStamp,
    pub(crate) is_passed_on: bool,
    pub(crate) waits: bool,
    note: Vec<u8>,
    keys: Vec<BuyerKey>,
    tickets: SmallVec<Ticket, 1>,
    hold_ms: Option<u32>,
}

impl Cart {
    /// Creates an empty cart. Its name has 1 to 122 bytes, and stays when its user changes.
    #[inline]
    pub fn new(name: impl Into<String>, user: impl Into<UserKey>) -> Self {
        Self {
            first: cart_order_id(&name.into(), 1),
            user: user.into(),
            items: SmallVec::new(),
            deals: Vec::new(),
            deal_items: Vec::new(),
            stamp: CartStamp::None,
            is_passed_on: false,
            waits: false,
            note: Vec::new(),
            keys: Vec::new(),
            tickets: SmallVec::new(),
            hold_ms: None,
        }
    }

    /// A copy of a hold that a port passes on, without its trace.
    #[doc(hidden)]
    pub fn of_hold(hold: &impl HoldSource) -> Self {
        let HoldHead { id, user, texts, tickets, stamp, waits, hold_ms } = hold.head();
        let text = |bytes| str::from_utf8(bytes).ok().filter(|text| !text.is_empty());
        let deals = hold.wanted().enumerate().filter(|(_, item)| item.asks_deal);
        Self {
            first: ReservationKey::from_parts(id, text(texts.id)),
            user: UserKey::from_parts(user, text(texts.user)),
            items: hold.wanted().map(|item| (item.product.clone(), item.quantity)).collect(),
            deals: Vec::new(),
            deal_items: deals.map(|(nth, _)| nth).collect(),
            stamp,
            is_passed_on: true,
            waits,
            note: texts.note.to_vec(),
            keys: texts.keys.to_vec(),
            tickets: tickets.iter().copied().collect(),
            hold_ms: (hold_ms > 0).then_some(hold_ms),
        }
    }

    /// Adds an item, unless its quantity is 0. Items of one product count together.
    #[inline]
    pub fn item(mut self, product: impl Into<ProductKey>, quantity: u32) -> Self {
        if quantity > 0 {
            self.items.push((product.into(), quantity));
        }
        self
    }

    /// Adds items: products with their quantities.
    pub fn items(mut self, items: impl IntoIterator<Item = (impl Into<ProductKey>, u32)>) -> Self {
        let wanted = items.into_iter().filter(|(_, quantity)| *quantity > 0);
        self.items.extend(wanted.map(|(product, quantity)| (product.into(), quantity)));
        self
    }

    /// Lets the items of these products ask a [`Shop`](crate::Shop) for the deal. They then get it
    /// or a refusal, and never the usual terms. A product without an item is ignored.
    pub fn with_deals(self, products: impl IntoIterator<Item = impl Into<ProductKey>>) -> Self {
        Self { deals: products.into_iter().map(Into::into).collect(), ..self }
    }

    /// Adds one item that asks for the deal, whatever other items of its product do.
    #[doc(hidden)]
    pub fn deal_item(mut self, product: impl Into<ProductKey>, quantity: u32) -> Self {
        self.deal_items.extend((quantity > 0).then_some(self.items.len()));
        self.item(product, quantity)
    }

    /// Lets a [`Shop`](crate::Shop) enter this cart into the raffle or the waiting list of a drop.
    /// It needs one item of up to 100 units, which asks for the deal. Its tickets are ignored.
    #[inline]
    pub fn wait(self, waits: bool) -> Self {
        Self { waits, ..self }
    }

    /// Names a number from 1 that your shop raises with each edit, and when the user changes. A
    /// request with a lower one changes nothing. You need it only for calls that overlap in time.
    pub fn revision(self, revision: u64) -> Self {
        Self { stamp: CartStamp::Revision(revision), ..self }
    }

    /// Adds buyer keys, such as the hash of an address. A drop can limit the units of each.
    #[inline]
    pub fn with_keys(self, keys: impl IntoIterator<Item = BuyerKey>) -> Self {
        Self { keys: keys.into_iter().collect(), ..self }
    }

    /// Adds up to 256 bytes to each event of the hold. A request without a note removes it.
    pub fn with_note(self, note: impl Into<Vec<u8>>) -> Self {
        Self { note: note.into(), ..self }
    }

    /// Presents a ticket. That of a line may still name the visitor who has got it.
    pub fn with_ticket(self, ticket: Ticket) -> Self {
        Self { tickets: [ticket].into(), ..self }
    }

    /// Presents the door's header `Sluice-Tickets` to a [`Shop`](crate::Shop), such as
    /// `air=…&dunk=…`. One ticket or an empty text will do too. Sluice picks for each item, and
    /// ignores the rest, also what is no ticket. The first 100 tickets count.
    pub fn with_tickets(self, list: &str) -> Self {
        Self { tickets: tickets_in(list).collect(), ..self }
    }

    /// Lets a new hold last for this time, instead of the shortest hold time of the products.
    #[inline]
    pub fn hold_for(self, time: impl Into<Option<Duration>>) -> Self {
        Self { hold_ms: time.into().map(milliseconds), ..self }
    }

    /// Says that a port passes the request on. Its sender numbers the attempts and follows the tag.
    #[doc(hidden)]
    #[inline]
    pub fn passed_on(self) -> Self {
        Self { is_passed_on: true, ..self }
    }

    /// Gives a purchase without a revision the number of an attempt, which its sender can give up.
    #[doc(hidden)]
    #[inline]
    pub fn set_attempt(&mut self, attempt: u64) {
        match &mut self.stamp {
            CartStamp::None => self.stamp = CartStamp::Attempt(attempt),
            // A wider number could not be given up.
            CartStamp::Tagged { attempt: own, .. } => *own = attempt.try_into().unwrap_or(0),
            _ => {}
        }
    }

    /// Lets a purchase without a revision change its cart only while this has the tag.
    #[doc(hidden)]
    #[inline]
    pub fn set_tag(&mut self, tag: u32) {
        if self.stamp == CartStamp::None {
            self.stamp = CartStamp::Tagged { attempt: 0, tag };
        }
    }

    /// Whether it has the number of an attempt.
    #[doc(hidden)]
    pub fn has_attempt(&self) -> bool {
        has_attempt(self.stamp)
    }

    /// Returns the user.
    pub fn user(&self) -> &UserKey {
        &self.user
    }

    /// Returns the buyer keys.
    pub fn keys(&self) -> &[BuyerKey] {
        &self.keys
    }

    /// Returns the number of items.
    pub fn item_count(&self) -> usize {
        self.items.len()
    }

    /// Returns the id of the cart's first order, under which the ledger finds the cart.
    #[inline]
    pub fn first_id(&self) -> ReservationId {
        self.first.id()
    }

    pub(crate) fn check(&self) -> Result<(), Error> {
        check_cart_name(self.name())?;
        user_texts(&self.user)?;
        check_keys(&self.keys)?;
        if !self.items.is_empty() {
            check_items(&self.items)?;
        }
        if self.note.len() > NOTE_MAX {
            return Err(invalid_text("note")(TextError::NoteTooLong(self.note.len())));
        }
        // In the item, 0 means that there is none.
        let setting = match (self.stamp, self.hold_ms) {
            (CartStamp::Revision(0), _) => "revision",
            (_, Some(0)) => "hold_ms",
            _ => return Ok(()),
        };
        Err(Error::InvalidSetting { setting, got: "0".to_owned(), allowed: "at least 1" })
    }

    #[inline]
    pub(crate) fn asks_deal(&self, nth: usize) -> bool {
        let item = self.items.get(nth);
        item.is_some_and(|(product, _)| {
            self.waits || self.deals.contains(product) || self.deal_items.contains(&nth)
        })
    }

    fn name(&self) -> &str {
        let name = self.first.text().and_then(|id| id.strip_suffix("#1"));
        name.expect("no UUID has a #")
    }

    pub(crate) fn order_id(&self, number: u16) -> ReservationKey {
        if number == 1 { self.first.clone() } else { cart_order_id(self.name(), number) }
    }
}

fn has_attempt(stamp: CartStamp) -> bool {
    matches!(stamp, CartStamp::Attempt(_) | CartStamp::Tagged { attempt: 1.., .. })
}

pub(crate) fn check_cart_name(name: &str) -> Result<(), Error> {
    if (1..=CART_NAME_MAX).contains(&name.len()) && !name.contains('\0') {
        return Ok(());
    }
    let got = format!("a name of {} bytes", name.len());
    Err(Error::InvalidSetting {
        setting: "cart",
        got,
        allowed: "1 to 122 bytes of UTF-8, without NUL",
    })
}

/// One request that holds a cart.
#[derive(Clone, Copy)]
pub(crate) struct HoldCall<'a> {
    pub(crate) cart: &'a Cart,
    pub(crate) stamp: CartStamp,
}

impl HoldCall<'_> {
    /// Returns the record of attempts before the first one.
    pub(crate) fn new_attempts(&self) -> Attempts {
        let number = if self.cart.is_passed_on { ATTEMPT_UNMARKED } else { 0 };
        let mut attempts = Attempts::new(Idempotency::Inherent, number);
        attempts.ends_when_full = true;
        attempts.is_numbered = has_attempt(self.stamp);
        attempts
    }

    pub(crate) fn to_request(self, attempt: u8) -> CallRequest {
        let mut request = CallRequest::from(RequestItems::HoldPurchase(&[]));
        let names = self.wanted().map(|item| bytes_of(item.product.text()).len());
        let later = (self.frame_items() - 1) * TextFields::NONE.encoded_len();
        let len = self.head().texts.encoded_len() + names.sum::<usize>() + later;
        let mut encoded = Vec::with_capacity(len);
        self.visit_items(attempt, |item, texts| {
            request.operation = item.operation();
            request.body.extend(item.bytes());
            texts.encode(&mut encoded);
        });
        CallRequest { texts: encoded.into(), ..request }
    }
}

impl HoldSource for HoldCall<'_> {
    fn head(&self) -> HoldHead<'_> {
        HoldHead { stamp: self.stamp, ..self.cart.head() }
    }

    fn wanted(&self) -> impl ExactSizeIterator<Item = WantedItem<'_>> {
        self.cart.wanted()
    }
}

#[doc(hidden)]
impl HoldSource for Cart {
    #[inline]
    fn head(&self) -> HoldHead<'_> {
        let Self { first, user, note, keys, tickets, .. } = self;
        let id = bytes_of(first.text());
        HoldHead {
            id: first.id(),
            user: user.id(),
            texts: TextFields { user: bytes_of(user.text()), id, note, keys, ..TextFields::NONE },
            tickets,
            stamp: self.stamp,
            waits: self.waits,
            hold_ms: self.hold_ms.unwrap_or(0),
        }
    }

    #[inline]
    fn wanted(&self) -> impl ExactSizeIterator<Item = WantedItem<'_>> {
        self.items.iter().enumerate().map(|(nth, (product, quantity))| WantedItem {
            product,
            quantity: *quantity,
            asks_deal: self.asks_deal(nth),
        })
    }
}
