//! The inputs and the calls of carts. A port passes on the revision or the time that it has got,
//! and adds none: its own clock would make a late copy look new.

use std::time::Duration;

use schemars::JsonSchema;
use serde::{Deserialize, Deserializer, de};
use sluice_client::passed_on::{cart_result, name_drawn_products, visit_cart};
use sluice_client::{Cart, CartOutcome, CartResult, Client, ConfirmOutcome, ReservationId};
use sluice_json::carts::cart_view;
use sluice_json::views::with_cause;
use sluice_protocol::Answer;
use sluice_protocol::cart::cart_order_id;
use sluice_protocol::limits::{BASKET_LINES_MAX, CART_NAME_MAX, QUANTITY_MAX};
use sluice_protocol::operation::RequestItems;
use sluice_protocol::report::{ReportStatus, refusal};
use sluice_protocol::text::TextFields;

use super::arguments::{Argument, ArgumentError, read_field, read_options};
use super::customers::KeysValue;
use super::direct::AnswerTexts;
use super::reply::{AdapterReply, AdapterResult, BatchReply, HeldBasket, HeldCart, ReplyView};
use super::reserve::{BuyOptions, HoldValue};
use super::values::{
    CartTickets, CartValue, CountValue, FlagValue, IdValue, InputValue, ListValue, NoteBase64Value,
    NoteValue, ProductValue, StampValue, TagValue, TicketsValue, TraceValue, UserValue,
};

const SHORT_HOLD_OPTIONS: [&str; 10] = [
    "ticket",
    "note",
    "note_base64",
    "keys",
    "revision",
    "tag",
    "hold_ms",
    "deals",
    "wait",
    "traceparent",
];

/// All items of a cart.
#[derive(Clone, Debug, PartialEq, Eq, Deserialize, JsonSchema)]
#[serde(try_from = "HoldCartFields")]
#[schemars(with = "HoldCartFields")]
pub struct HoldCartInput {
    pub(crate) cart: Cart,
    pub(super) traceparent: TraceValue,
    /// Two fields of the request that exclude each other.
    conflict: Option<[&'static str; 2]>,
    /// A field that only a purchase can have, if this cart is none.
    #[serde(skip)]
    lacks_purchase: Option<&'static str>,
}

/// A cart that is paid.
#[derive(Clone, Debug, PartialEq, Eq, Deserialize, JsonSchema)]
#[serde(from = "ConfirmCartFields")]
#[schemars(with = "ConfirmCartFields")]
pub struct ConfirmCartInput {
    pub(crate) cart: Cart,
    pub(super) traceparent: TraceValue,
}

/// A cart.
#[derive(Clone, Debug, PartialEq, Eq, Deserialize, JsonSchema)]
pub struct ShowCartInput {
    cart: CartValue,
}

#[derive(Deserialize, JsonSchema)]
struct HoldCartFields {
    cart: CartValue,
    user: UserValue,
    /// All items of the cart. Without any, its hold ends.
    #[serde(deserialize_with = "present")]
    items: ListValue<HeldLineInput, 0, BASKET_LINES_MAX>,
    /// The products whose items ask for the deal in a Redis command or a short call.
    #[schemars(skip)]
    deals: ListValue<ProductValue, 0, BASKET_LINES_MAX>,
    /// A number that your shop raises with each edit. A request with a lower one changes nothing.
    revision: Option<StampValue>,
    /// Changes a purchase only while it has this tag, instead of `revision`. Begin each call with
    /// 0, and repeat it with the `tag` of a `changed`.
    tag: Option<TagValue>,
    /// The time of the edit in microseconds since 1970, instead of `revision`.
    sent_us: Option<StampValue>,
    /// The id of the cart's last order, if a client has made its holds itself.
    last: Option<IdValue>,
    ticket: Option<TicketsValue>,
    /// How long a new hold lasts. Default: the shortest hold time of the products.
    hold_ms: Option<HoldValue>,
    note: Option<NoteValue>,
    note_base64: Option<NoteBase64Value>,
    keys: Option<KeysValue>,
    /// Whether the cart sells only once, and its hold gets a `reference` for the payment.
    one_purchase: Option<FlagValue>,
    /// Whether it enters a drop's raffle or waiting list. It needs `one_purchase` and one item.
    wait: Option<FlagValue>,
    #[schemars(skip)]
    traceparent: TraceValue,
}

#[derive(Deserialize, JsonSchema)]
struct ConfirmCartFields {
    cart: CartValue,
    user: UserValue,
    /// The items that were paid for. If the hold has others, nothing is sold.
    items: ListValue<CartLineInput, 1, BASKET_LINES_MAX>,
    keys: Option<KeysValue>,
    /// The id of the cart's last order, if a client has made its holds itself.
    last: Option<IdValue>,
    #[schemars(skip)]
    traceparent: TraceValue,
}

#[derive(Deserialize, JsonSchema)]
struct CartLineInput {
    product: ProductValue,
    /// A number of units. With 0, the item is left out.
    quantity: CountValue<0, QUANTITY_MAX>,
}

#[derive(Deserialize, JsonSchema)]
struct HeldLineInput {
    product: ProductValue,
    /// A number of units. With 0, the item is left out.
    quantity: CountValue<0, QUANTITY_MAX>,
    /// Whether it gets the deal or a refusal, and never the usual terms. It needs `one_purchase`.
    deal: Option<FlagValue>,
}

impl HoldCartInput {
    /// Reads the arguments of `SLUICE.CART cart HOLD` without serde. After `None`, the syntax in
    /// the table reads them, or says what is wrong.
    pub(crate) fn from_words(words: &[&[u8]]) -> Option<Self> {
        let [cart, action, user, rest @ ..] = words else { return None };
        if !action.eq_ignore_ascii_case(b"HOLD") {
            return None;
        }
        let mut rest = rest;
        let mut items = Vec::with_capacity(rest.len() / 3);
        let mut deals = Vec::new();
        let mut options = BuyOptions::default();
        let mut revision = None;
        let mut sent_us = None;
        let mut one_purchase = None;
        let mut wait = None;
        let mut ticket = None;
        while let Some(keyword) = rest.split_off_first() {
            let word = rest.split_off_first()?;
            if keyword.eq_ignore_ascii_case(b"ITEM") && items.len() < BASKET_LINES_MAX {
                let quantity = CountValue::from_word(rest.split_off_first()?)?;
                let product = ProductValue::from_word(word)?;
                items.push(HeldLineInput { product, quantity, deal: None });
            } else if keyword.eq_ignore_ascii_case(b"DEAL") && deals.len() < BASKET_LINES_MAX {
                deals.push(ProductValue::from_word(word)?);
            } else if keyword.eq_ignore_ascii_case(b"REVISION") && revision.is_none() {
                revision = Some(StampValue::from_word(word)?);
            } else if keyword.eq_ignore_ascii_case(b"SENT_US") && sent_us.is_none() {
                sent_us = Some(StampValue::from_word(word)?);
            } else if keyword.eq_ignore_ascii_case(b"ONE_PURCHASE") && one_purchase.is_none() {
                one_purchase = Some(FlagValue::from_word(word)?);
            } else if keyword.eq_ignore_ascii_case(b"WAIT") && wait.is_none() {
                wait = Some(FlagValue::from_word(word)?);
            } else if keyword.eq_ignore_ascii_case(b"TICKET") {
                ticket = Some(TicketsValue::from_word(word).filter(|_| ticket.is_none())?);
            } else {
                options.read(keyword, word)?;
            }
        }
        Self::try_from(HoldCartFields {
            cart: CartValue::from_word(cart)?,
            user: UserValue::from_word(user)?,
            items: ListValue(items),
            deals: ListValue(deals),
            revision,
            tag: None,
            sent_us,
            last: None,
            ticket,
            hold_ms: options.hold_ms,
            note: options.note,
            note_base64: None,
            keys: options.keys,
            one_purchase,
            wait,
            traceparent: options.trace.unwrap_or(TraceValue(None)),
        })
        .ok()
    }

    /// What [`Self::from_short_call`] gives for one item and at most a ticket, if that is a hold.
    #[inline]
    pub(crate) fn of_one_item(
        [cart, user, product]: [&str; 3],
        quantity: u32,
        ticket: Option<&str>,
    ) -> Option<Box<Self>> {
        if !(1..=CART_NAME_MAX).contains(&cart.len()) || !(1..=QUANTITY_MAX).contains(&quantity) {
            return None;
        }
        let item = (product.parse().ok().filter(|_| product != "0")?, quantity);
        let user = user.parse().ok()?;
        let mut cart = Cart::passed_on_purchase(cart, user, item);
        if let Some(text) = ticket {
            cart = match TicketsValue::from_word(text.as_bytes())?.0 {
                CartTickets::One(ticket) => cart.with_ticket(ticket),
                CartTickets::List(list) => cart.with_tickets(&list),
            };
        }
        Some(Box::new(Self {
            cart,
            traceparent: TraceValue(None),
            conflict: None,
            lacks_purchase: None,
        }))
    }

    /// Reads the elements of a short call after `"hold"`.
    pub(crate) fn from_short_call(call: &[Argument<'_>]) -> Result<Box<Self>, ArgumentError> {
        let [cart, user, items, rest @ ..] = call else {
            return Err(ArgumentError::new("call", "must have a cart, a user and items"));
        };
        let mut fields = HoldCartFields {
            cart: read_field("cart", cart)?,
            user: read_field("user", user)?,
            items: ListValue(read_pairs(items)?),
            deals: ListValue(Vec::new()),
            revision: None,
            tag: None,
            sent_us: None,
            last: None,
            ticket: None,
            hold_ms: None,
            note: None,
            note_base64: None,
            keys: None,
            one_purchase: Some(FlagValue(true)),
            wait: None,
            traceparent: TraceValue(None),
        };
        for (name, value) in read_options(rest, &SHORT_HOLD_OPTIONS)? {
            match *name {
                "ticket" => fields.ticket = read_field(name, value)?,
                "note" => fields.note = read_field(name, value)?,
                "note_base64" => fields.note_base64 = read_field(name, value)?,
                "keys" => fields.keys = read_field(name, value)?,
                "revision" => fields.revision = read_field(name, value)?,
                "tag" => fields.tag = read_field(name, value)?,
                "hold_ms" => fields.hold_ms = read_field(name, value)?,
                "deals" => fields.deals = read_field(name, value)?,
                "wait" => fields.wait = read_field(name, value)?,
                _ => fields.traceparent = value.into(),
            }
        }
        Self::try_from(fields).map(Box::new).map_err(ArgumentError::of_rule)
    }

    pub(super) async fn send(&self, client: &Client) -> AdapterResult {
        if let Some([first, second]) = self.conflict {
            let detail = format!("send either {first} or {second}, but not both");
            return Err(refusal(ReportStatus::Invalid).field(second).detail(detail).into());
        }
        if let Some(field) = self.lacks_purchase {
            let detail = format!("{field} needs one_purchase");
            return Err(refusal(ReportStatus::Invalid).field(field).detail(detail).into());
        }
        let found = client.hold_cart(&self.cart).await.map_err(AdapterReply::with_fallback)?;
        Ok(found.report().into())
    }

    /// Does nothing if two fields conflict. Their types have checked everything else.
    pub(super) fn visit_items(&self, visit: impl FnMut(RequestItems<'_>, TextFields<'_>)) {
        if self.conflict.is_none() && self.lacks_purchase.is_none() {
            visit_cart(&self.cart, false, traced(self.traceparent, visit));
        }
    }

    /// The reply to the final answers of the items. `None` if it needs a read.
    pub(super) fn reply_without_read(
        &self,
        answers: &[Answer],
        texts: AnswerTexts<'_>,
    ) -> Option<BatchReply> {
        let found = cart_result::<CartOutcome>(&self.cart, answers);
        Some(match found.map(|found| found.with_items(&self.cart, |nth| texts.get(nth))) {
            Ok(CartResult {
                outcome: CartOutcome::Reserved { sequence, deadline_ms, repeated, .. },
                order: Some(order),
                version,
                revision,
                reference,
                items,
                turn_ends_ms,
                ..
            }) => {
                let hold = HeldBasket { sequence, deadline_ms, repeated };
                let cart =
                    HeldCart { hold, order, version, revision, reference, turn_ends_ms, items };
                BatchReply::Cart(Box::new(cart))
            }
            Ok(CartResult { outcome: CartOutcome::BadTicket { .. }, .. })
                if self.cart.is_purchase() =>
            {
                return None;
            }
            Ok(_) if answers.iter().any(|it| it.refusing_draw().is_some()) => return None,
            Ok(found) => BatchReply::Other(found.report().into()),
            Err(error) => BatchReply::Other(error.into()),
        })
    }

    /// Reads the names of the drawn products that have caused a refusal.
    pub(super) async fn reply_after_read(
        &self,
        client: &Client,
        answers: &[Answer],
    ) -> AdapterResult {
        let mut found = cart_result::<CartOutcome>(&self.cart, answers)?;
        name_drawn_products(client, &mut found.failed_items).await;
        Ok(found.report().into())
    }
}

impl ConfirmCartInput {
    pub(super) async fn send(&self, client: &Client) -> AdapterResult {
        let found = client.confirm_cart(&self.cart).await.map_err(AdapterReply::with_fallback)?;
        Ok(confirm_reply(client, &found).await)
    }

    /// Does nothing if no item has units.
    pub(super) fn visit_items(&self, visit: impl FnMut(RequestItems<'_>, TextFields<'_>)) {
        if self.cart.item_count() > 0 {
            visit_cart(&self.cart, true, traced(self.traceparent, visit));
        }
    }

    /// The reply to the final answers of the items. `None` if it needs a read.
    pub(super) fn reply_without_read(&self, answers: &[Answer]) -> Option<BatchReply> {
        Some(BatchReply::Other(match cart_result(&self.cart, answers) {
            Ok(CartResult { outcome: ConfirmOutcome::Cancelled { .. }, .. }) => return None,
            Ok(found) => found.report().into(),
            Err(error) => error.into(),
        }))
    }

    pub(super) async fn reply_after_read(
        &self,
        client: &Client,
        answers: &[Answer],
    ) -> AdapterResult {
        Ok(confirm_reply(client, &cart_result(&self.cart, answers)?).await)
    }
}

impl ShowCartInput {
    pub(super) fn first_id(&self) -> ReservationId {
        cart_order_id(&self.cart.0, 1).id()
    }

    pub(super) async fn read(&self, client: &Client) -> AdapterResult {
        let found = client.read_cart(&self.cart.0).await.map_err(AdapterReply::with_fallback)?;
        let (report, items) = cart_view(&found);
        Ok(AdapterReply::with_view(report, ReplyView::Items(items)))
    }
}

impl TryFrom<HoldCartFields> for HoldCartInput {
    type Error = &'static str;

    fn try_from(fields: HoldCartFields) -> Result<Self, Self::Error> {
        let is_purchase = fields.one_purchase.get() == Some(true);
        let waits = fields.wait.get() == Some(true);
        let mut conflict = match (is_purchase, &fields.sent_us, &fields.last) {
            (true, Some(_), _) => Some(["one_purchase", "sent_us"]),
            (true, _, Some(_)) => Some(["one_purchase", "last"]),
            _ => None,
        };
        let items = fields.items.0;
        let deals = fields.deals.0;
        // After a mistyped name, its item would get the usual terms in silence.
        if deals.iter().any(|deal| items.iter().all(|item| item.product != *deal)) {
            return Err("deals: must be products of the items");
        }
        let mut cart = to_cart(fields.cart, fields.user, fields.keys, fields.last)
            .one_purchase(is_purchase)
            .wait(waits)
            .hold_for(fields.hold_ms.get().map(|ms| Duration::from_millis(ms.into())));
        let mut purchase_field = waits.then_some("wait");
        for HeldLineInput { product, quantity, deal } in items {
            cart = if deal.get() == Some(true) || deals.contains(&product) {
                purchase_field = Some("deal");
                cart.deal_item(product.0, quantity.get())
            } else {
                cart.item(product.0, quantity.get())
            };
        }
        match (fields.revision.get(), fields.sent_us.get()) {
            (Some(_), Some(_)) => conflict = Some(["revision", "sent_us"]),
            (Some(revision), None) => cart = cart.revision(revision),
            (None, Some(time_us)) => cart = cart.sent_us(time_us),
            (None, None) => {}
        }
        if let Some(tag) = fields.tag.get() {
            conflict = conflict.or(fields.revision.get().map(|_| ["revision", "tag"]));
            purchase_field = Some("tag");
            cart.set_tag(tag as u32);
        }
        match (fields.note, fields.note_base64) {
            (Some(_), Some(_)) => conflict = Some(["note", "note_base64"]),
            (Some(NoteValue(note)), None) | (None, Some(NoteBase64Value(note))) => {
                cart = cart.with_note(note);
            }
            (None, None) => {}
        }
        match fields.ticket.map(|value| value.0) {
            Some(CartTickets::One(ticket)) => cart = cart.with_ticket(ticket),
            Some(CartTickets::List(list)) if is_purchase => cart = cart.with_tickets(&list),
            Some(CartTickets::List(_)) => {
                return Err("ticket: must be 150 characters of base64url, without padding");
            }
            None => {}
        }
        let lacks_purchase = purchase_field.filter(|_| !is_purchase);
        Ok(Self { cart, traceparent: fields.traceparent, conflict, lacks_purchase })
    }
}

impl From<ConfirmCartFields> for ConfirmCartInput {
    fn from(fields: ConfirmCartFields) -> Self {
        let items = fields.items.0.into_iter().map(|item| (item.product.0, item.quantity.get()));
        let cart = to_cart(fields.cart, fields.user, fields.keys, fields.last).items(items);
        Self { cart, traceparent: fields.traceparent }
    }
}

fn read_pairs(items: &Argument<'_>) -> Result<Vec<HeldLineInput>, ArgumentError> {
    if let Argument::List(values) = items
        && let (pairs, []) = values.as_chunks::<2>()
        && pairs.len() <= BASKET_LINES_MAX
    {
        let mut lines = Vec::with_capacity(pairs.len());
        for [product, quantity] in pairs {
            let product = read_field("product", product)?;
            let quantity = read_field("quantity", quantity)?;
            lines.push(HeldLineInput { product, quantity, deal: None });
        }
        return Ok(lines);
    }
    let why = format!("must list up to {BASKET_LINES_MAX} products, each followed by its quantity");
    Err(ArgumentError::new("items", why))
}

#[inline]
fn to_cart(
    name: CartValue,
    user: UserValue,
    keys: Option<KeysValue>,
    last: Option<IdValue>,
) -> Cart {
    let cart = Cart::new(name.0, user.0).passed_on().with_keys(keys.unwrap_or_default().0);
    match last {
        Some(order) => cart.last(order.0),
        None => cart,
    }
}

/// A request that has lost its items by mistake must not end the hold.
fn present<'de, D: Deserializer<'de>, T: Deserialize<'de>>(deserializer: D) -> Result<T, D::Error> {
    let list = Option::deserialize(deserializer)?;
    list.ok_or_else(|| de::Error::custom("is missing: an empty cart has []"))
}

/// Gives the first item the trace.
fn traced(
    mut trace: TraceValue,
    mut visit: impl FnMut(RequestItems<'_>, TextFields<'_>),
) -> impl FnMut(RequestItems<'_>, TextFields<'_>) {
    move |item, texts| visit(item, TextFields { trace: trace.0.take().as_ref(), ..texts })
}

/// Reads whether the ledger has cancelled the hold.
async fn confirm_reply(client: &Client, found: &CartResult<ConfirmOutcome>) -> AdapterReply {
    match &found.order {
        Some(order) => with_cause(client, order.id(), found.report()).await.into(),
        None => found.report().into(),
    }
}
