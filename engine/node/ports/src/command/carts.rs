//! The inputs and the calls of carts. A port passes on the revision or the tag that it has got,
//! and adds none: one of its own would make a late copy look new.

use std::time::Duration;

use schemars::JsonSchema;
use serde::de::IgnoredAny;
use serde::{Deserialize, Deserializer, de};
use sluice_client::passed_on::{HoldSource, cart_result, name_drawn_products};
use sluice_client::{Cart, CartOutcome, CartResult, Client, ReservationId, TraceParent};
use sluice_json::carts::cart_view;
use sluice_protocol::Answer;
use sluice_protocol::cart::cart_order_id;
use sluice_protocol::limits::{ATTEMPT_UNMARKED, BASKET_LINES_MAX, HOLD_AGE_MS_MAX, QUANTITY_MAX};
use sluice_protocol::operation::RequestItems;
use sluice_protocol::report::{ReportStatus, refusal};
use sluice_protocol::text::TextFields;

use super::arguments::{Argument, ArgumentError, read_field, read_options};
use super::customers::KeysValue;
use super::direct::{AnswerTexts, KeptAnswers};
use super::reply::{AdapterReply, AdapterResult, BatchReply, HeldCart, ReplyView};
use super::values::{
    CartTickets, CartValue, CountValue, FlagValue, InputValue, ListValue, MillisValue,
    NoteBase64Value, NoteValue, ProductValue, StampValue, TagValue, TicketsValue, TraceValue,
    UserValue,
};

/// The fields of a hold that no description shows. Programs of earlier releases send them.
pub(crate) const HIDDEN_HOLD_FIELDS: [&str; 3] = ["one_purchase", "sent_us", "last"];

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
    pub cart: Cart,
    pub(super) traceparent: TraceValue,
    /// Two fields of the request that exclude each other.
    conflict: Option<[&'static str; 2]>,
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
    /// Changes the cart only while it has this tag, instead of `revision`. Begin each call with
    /// 0, and repeat it with the `tag` of a `changed`.
    tag: Option<TagValue>,
    ticket: Option<TicketsValue>,
    /// How long a new hold lasts. Default: the shortest hold time of the products.
    hold_ms: Option<MillisValue<1, HOLD_AGE_MS_MAX>>,
    note: Option<NoteValue>,
    note_base64: Option<NoteBase64Value>,
    keys: Option<KeysValue>,
    /// Whether the cart enters a drop's raffle or waiting list. It needs exactly one item.
    wait: Option<FlagValue>,
    #[schemars(skip)]
    traceparent: TraceValue,
    #[schemars(skip)]
    one_purchase: Option<FlagValue>,
    #[schemars(skip)]
    sent_us: Option<IgnoredAny>,
    #[schemars(skip)]
    last: Option<IgnoredAny>,
}

#[derive(Deserialize, JsonSchema)]
struct HeldLineInput {
    product: ProductValue,
    /// A number of units. With 0, the item is left out.
    quantity: CountValue<0, QUANTITY_MAX>,
    /// Whether it gets the deal or a refusal, and never the usual terms.
    deal: Option<FlagValue>,
}

impl HoldCartInput {
    pub(super) fn new(cart: Cart, traceparent: TraceValue) -> Self {
        Self { cart, traceparent, conflict: None }
    }

    /// Reads the arguments of `SLUICE.CART cart HOLD` without serde. After `None`, the syntax in
    /// the table reads them, or says what is wrong.
    pub(crate) fn from_words(words: &[&[u8]]) -> Option<Self> {
        let [cart, action, user, rest @ ..] = words else { return None };
        if !action.eq_ignore_ascii_case(b"HOLD") {
            return None;
        }
        let mut rest = rest;
        let mut fields = HoldCartFields::new(
            CartValue::from_word(cart)?,
            UserValue::from_word(user)?,
            Vec::with_capacity(rest.len() / 3),
        );
        let mut trace = None;
        while let Some(keyword) = rest.split_off_first() {
            let word = rest.split_off_first()?;
            let is = |name: &[u8]| keyword.eq_ignore_ascii_case(name);
            if is(b"ITEM") && fields.items.0.len() < BASKET_LINES_MAX {
                let quantity = CountValue::from_word(rest.split_off_first()?)?;
                let product = ProductValue::from_word(word)?;
                fields.items.0.push(HeldLineInput { product, quantity, deal: None });
            } else if is(b"TRACEPARENT") && trace.is_none() {
                trace = Some(TraceParent::from_header(word));
            } else {
                fields.read_option(keyword, word)?;
            }
        }
        fields.traceparent = TraceValue(trace.flatten());
        Self::try_from(fields).ok()
    }

    /// Reads the elements of a short call after `"hold"`.
    pub(crate) fn from_short_call(call: &[Argument<'_>]) -> Result<Box<Self>, ArgumentError> {
        let [cart, user, items, rest @ ..] = call else {
            return Err(ArgumentError::new("call", "must have a cart, a user and items"));
        };
        let cart = read_field("cart", cart)?;
        let user = read_field("user", user)?;
        let mut fields = HoldCartFields::new(cart, user, read_pairs(items)?);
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
        Self::try_from(fields).map(Box::new).map_err(|text| ArgumentError::of_rule(&text))
    }

    pub(super) async fn send(&self, client: &Client) -> AdapterResult {
        if let Some([first, second]) = self.conflict {
            let detail = format!("send either {first} or {second}, but not both");
            return Err(refusal(ReportStatus::Invalid).field(second).detail(detail).into());
        }
        Ok(client.hold_cart(&self.cart).await?.report().into())
    }

    /// Does nothing if two fields conflict. Their types have checked everything else.
    pub(super) fn visit_items(&self, mut visit: impl FnMut(RequestItems<'_>, TextFields<'_>)) {
        if self.conflict.is_some() {
            return;
        }
        // Only the first item has the trace.
        let mut trace = self.traceparent.0;
        self.cart.visit_items(ATTEMPT_UNMARKED, |item, texts| {
            visit(item, TextFields { trace: trace.take().as_ref(), ..texts });
        });
    }

    /// The reply to the final answers of the items, if they need no read.
    pub(super) fn reply_without_read(
        &self,
        answers: &[Answer],
        texts: AnswerTexts<'_>,
    ) -> BatchReply {
        let found = cart_result(&self.cart, answers);
        match found.map(|found| found.with_items(&self.cart, |nth| texts.get(nth))) {
            Ok(CartResult {
                outcome: CartOutcome::Reserved { sequence, deadline_ms, repeated, .. },
                order: Some(order),
                version,
                revision,
                reference: Some(reference),
                items,
                turn_ends_ms,
                ..
            }) => BatchReply::Cart(Box::new(HeldCart {
                sequence,
                deadline_ms,
                repeated,
                order,
                version,
                revision,
                reference,
                turn_ends_ms,
                items,
            })),
            Ok(found) => BatchReply::Other(found.report().into()),
            Err(error) => BatchReply::Other(error.into()),
        }
    }

    /// Reads the names of the drawn products that have caused a refusal.
    pub(super) async fn reply_after_read(
        &self,
        client: &Client,
        kept: &KeptAnswers,
    ) -> AdapterResult {
        let found = cart_result(&self.cart, &kept.answers)?;
        let texts = TextFields { id: &kept.order, ..TextFields::NONE };
        let mut found = found.with_items(&self.cart, |_| texts);
        name_drawn_products(client, &mut found.failed_items).await;
        Ok(found.report().into())
    }
}

impl ShowCartInput {
    pub fn first_id(&self) -> ReservationId {
        cart_order_id(&self.cart.0, 1).id()
    }

    pub(super) async fn read(&self, client: &Client) -> AdapterResult {
        let found = client.read_cart(&self.cart.0).await?;
        let (report, items) = cart_view(&found);
        Ok(AdapterReply::with_view(report, ReplyView::Items(items)))
    }
}

impl HoldCartFields {
    #[inline]
    fn new(cart: CartValue, user: UserValue, items: Vec<HeldLineInput>) -> Self {
        Self {
            cart,
            user,
            items: ListValue(items),
            deals: ListValue(Vec::new()),
            revision: None,
            tag: None,
            ticket: None,
            hold_ms: None,
            note: None,
            note_base64: None,
            keys: None,
            wait: None,
            traceparent: TraceValue(None),
            one_purchase: None,
            sent_us: None,
            last: None,
        }
    }

    /// Takes one option of a Redis command. `None` if it is unknown, repeated or invalid.
    fn read_option(&mut self, keyword: &[u8], word: &[u8]) -> Option<()> {
        let is = |name: &[u8]| keyword.eq_ignore_ascii_case(name);
        if is(b"TAG") && self.tag.is_none() {
            self.tag = Some(TagValue::from_word(word)?);
        } else if is(b"REVISION") && self.revision.is_none() {
            self.revision = Some(StampValue::from_word(word)?);
        } else if is(b"TICKET") && self.ticket.is_none() {
            self.ticket = Some(TicketsValue::from_word(word)?);
        } else if is(b"DEAL") && self.deals.0.len() < BASKET_LINES_MAX {
            self.deals.0.push(ProductValue::from_word(word)?);
        } else if is(b"WAIT") && self.wait.is_none() {
            self.wait = Some(FlagValue::from_word(word)?);
        } else if is(b"HOLD_MS") && self.hold_ms.is_none() {
            self.hold_ms = Some(MillisValue::from_word(word)?);
        } else if is(b"NOTE") && self.note.is_none() {
            self.note = Some(NoteValue::from_word(word)?);
        } else if is(b"KEY") {
            self.keys.get_or_insert_default().push(word).ok()?;
        } else if is(b"ONE_PURCHASE") && self.one_purchase.is_none() {
            self.one_purchase = Some(FlagValue::from_word(word)?);
        } else {
            return None;
        }
        Some(())
    }

    /// Such a sender would go on to confirm its cart, or to use its name for another purchase.
    fn check_is_purchase(&self) -> Result<(), String> {
        let field = if self.sent_us.is_some() {
            "sent_us"
        } else if self.last.is_some() {
            "last"
        } else if self.one_purchase.get() == Some(false) {
            "one_purchase"
        } else {
            return Ok(());
        };
        Err(format!(
            "{field}: asks for the carts of Sluice 0.1, but each cart is one purchase now: move \
             to Shop, or leave this field out and settle the payment with the reference of the hold"
        ))
    }
}

impl TryFrom<HoldCartFields> for HoldCartInput {
    type Error = String;

    fn try_from(fields: HoldCartFields) -> Result<Self, Self::Error> {
        fields.check_is_purchase()?;
        let items = fields.items.0;
        let deals = fields.deals.0;
        // After a mistyped name, its item would get the usual terms in silence.
        if deals.iter().any(|deal| items.iter().all(|item| item.product != *deal)) {
            return Err("deals: must be products of the items".to_owned());
        }
        let mut cart = Cart::new(fields.cart.0, fields.user.0)
            .passed_on()
            .with_keys(fields.keys.unwrap_or_default().0)
            .wait(fields.wait.get() == Some(true))
            .hold_for(fields.hold_ms.get().map(|ms| Duration::from_millis(ms.into())));
        for HeldLineInput { product, quantity, deal } in items {
            cart = if deal.get() == Some(true) || deals.contains(&product) {
                cart.deal_item(product.0, quantity.get())
            } else {
                cart.item(product.0, quantity.get())
            };
        }
        let mut conflict = None;
        match (fields.revision.get(), fields.tag.get()) {
            (Some(_), Some(_)) => conflict = Some(["revision", "tag"]),
            (Some(revision), None) => cart = cart.revision(revision),
            (None, Some(tag)) => cart.set_tag(tag as u32),
            (None, None) => {}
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
            Some(CartTickets::List(list)) => cart = cart.with_tickets(&list),
            None => {}
        }
        Ok(Self { cart, traceparent: fields.traceparent, conflict })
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

/// A request that has lost its items by mistake must not end the hold.
fn present<'de, D: Deserializer<'de>, T: Deserialize<'de>>(deserializer: D) -> Result<T, D::Error> {
    let list = Option::deserialize(deserializer)?;
    list.ok_or_else(|| de::Error::custom("is missing: an empty cart has []"))
}
