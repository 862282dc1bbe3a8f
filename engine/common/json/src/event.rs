//! An event, as the HTTP port, the relay and the command line write it.

use base64::prelude::{BASE64_STANDARD, Engine};
use schemars::JsonSchema;
use serde::Serialize;
use sluice_client::{Event, EventKind, Texts, Utc};
use sluice_protocol::definition::Definition;
use sluice_protocol::payment::CAUSE_PAYMENT_FAILED;
use sluice_protocol::report::NumberOrText;

use crate::views::{cause_of, key_fields, note_fields};
use sluice_protocol::text::keys_to_text;

/// A committed change. A field that does not apply to its kind is omitted.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, JsonSchema)]
pub struct EventJson {
    /// The sequence of the event.
    pub sequence: u64,
    /// The log index.
    pub index: u64,
    /// The ledger time in UTC.
    pub time: String,
    /// The ledger time.
    pub time_ms: u64,
    /// What has happened.
    #[schemars(extend("enum" = kind_names()))]
    pub kind: &'static str,
    /// The name of the product, or its number if it has none.
    pub product: NumberOrText,
    /// The name or the number of the user.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub user: Option<NumberOrText>,
    /// The id of an ordered item or of a stock change. The first stock of a product has none.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub id: Option<String>,
    /// A number of units.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub quantity: Option<u64>,
    /// When the hold expires.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub deadline_ms: Option<u64>,
    /// The code with which the hold was cancelled.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub reason: Option<u32>,
    /// The id of the draw that the user has joined. With `cart`, it is not that of a waiting room.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub line_id: Option<u64>,
    /// `product`, always as a string.
    pub product_str: String,
    /// `user`, always as a string.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub user_str: Option<String>,
    /// `line_id`, always as a string.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub line_id_str: Option<String>,
    /// The note of the order, if it is UTF-8.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub note: Option<String>,
    /// The note of the order in base64, if it is not UTF-8.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub note_base64: Option<String>,
    /// `shortfall` if a count has not found the units of the cancelled hold, `changed` if the next
    /// version of its order follows, or `released` if the buyer has emptied the cart. In a return,
    /// `payment_failed` says that the units were never paid, so that no money is due.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub cause: Option<&'static str>,
    /// When the count was taken.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub taken_ms: Option<u64>,
    /// The held units that the count has not found.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub shortfall: Option<u64>,
    /// The number that the ledger has given to a product with a name.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub product_number: Option<u64>,
    /// The id of the order, also if its units come back.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub order: Option<String>,
    /// The version of this order, unless it is folded.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub version: Option<u16>,
    /// The number of this item in its order or return, from 1.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub item: Option<u16>,
    /// The items of the order or the return, with the drawn ones.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub item_count: Option<u16>,
    /// The sequence of the same event of item 1. Exactly `item_count` events share it.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub first_sequence: Option<u64>,
    /// Whether this item has the units on which other items draw.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub drawn: Option<bool>,
    /// Whether the returned units are not sold again.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub written_off: Option<bool>,
    /// Whether the returned units still count towards the limits of their user.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub keeps_limit: Option<bool>,
    /// The W3C `traceparent` of the request that has caused the event.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub traceparent: Option<String>,
    /// Whether the ledger had no record of the returned order, and so could not check its items.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub unverified: Option<bool>,
    /// What the catch-up after a restore needs to repeat this change, in base64. Keep it as it is.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub definition: Option<String>,
    /// `exchange` or `transfer`, if this return or sale is a part of one. No money is due for
    /// it, and after a transfer nothing must be shipped.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub part_of: Option<&'static str>,
    /// The buyer keys of the order.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub keys: Option<Vec<String>>,
    /// The periods in which the order counts towards limits that renew. The catch-up after a
    /// restore needs them.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub periods: Option<String>,
    /// The name or the number of a user whom the shop has asked to forget. Erase the name, the
    /// notes and the keys in the earlier orders of this user.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub forgotten_user: Option<String>,
    /// The drop that has sold these units.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub drop: Option<String>,
    /// The regular start of its time slot, or the start of its trial.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub slot_ms: Option<u64>,
    /// Whether staff have only tried the drop. Do not ship such an order.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub trial: Option<bool>,
    /// The reference of the hold. In a sale, a return or a refund, the one that was paid.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub reference: Option<String>,
    /// The provider's id of the payment.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub payment: Option<String>,
    /// Why this payment has bought nothing. Give the money back.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub refund: Option<&'static str>,
    /// Why staff have placed the order past the rules for buyers. Sluice knows no payment for it.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub staff_reason: Option<String>,
    /// The name of a cart that waits, or has stopped waiting.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub cart: Option<String>,
    /// What has happened to this cart, such as `entered`, `offered` or `lost`.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub step: Option<&'static str>,
}

impl EventJson {
    /// Converts an event with its texts.
    pub fn new(event: &Event, texts: &Texts) -> Self {
        let definition = Definition::bytes_of(event, texts);
        let (note, note_base64) =
            if definition.is_some() { (None, None) } else { note_fields(texts) };
        let count = event.moment_and_shortfall();
        let reason = (event.kind == EventKind::Cancelled).then_some(event.detail as u32);
        let user = event.kind.has_user().then_some(event.user.0);
        let line_id = (event.kind == EventKind::Joined).then_some(event.detail);
        let wait = event.of_list(texts);
        let order = texts.order();
        let round = texts.round();
        let returned = event.returned();
        let failed = event.has_failed_payment(texts).then_some(CAUSE_PAYMENT_FAILED);
        let periods = &texts.fields().keys[texts.keys().count()..];
        // Not each item of a return has a restock, so these events form no whole.
        let part = order.as_ref().filter(|_| event.kind.has_user());
        let (reference, payment, refund) = match event.refund_due(texts) {
            Some(due) => (Some(due.reference), Some(due.payment), Some(due.cause.name())),
            None => (texts.reference(), texts.payment().map(str::to_owned), None),
        };
        Self {
            sequence: event.sequence,
            index: event.index,
            time: Utc(event.time_ms).to_string(),
            time_ms: event.time_ms,
            kind: event.kind.name(),
            product: NumberOrText::new(event.product.0, texts.product()),
            user: user.map(|user| NumberOrText::new(user, texts.user())),
            id: (event.id.0 != 0).then(|| texts.id_key(event.id).to_string()),
            quantity: (event.quantity != 0 || count.is_some()).then_some(event.quantity),
            deadline_ms: wait.map_or(event.deadline_ms(), |wait| wait.deadline_ms),
            reason,
            line_id,
            product_str: texts.product_key(event.product).to_string(),
            user_str: user.map(|_| texts.user_key(event.user).to_string()),
            line_id_str: line_id.map(|id| id.to_string()),
            note,
            note_base64,
            cause: reason.and_then(cause_of).or(failed),
            taken_ms: count.map(|(taken_ms, _)| taken_ms),
            shortfall: count.map(|(_, shortfall)| shortfall),
            product_number: texts.product().map(|_| event.product.0),
            order: order.as_ref().map(|order| order.id.to_string()),
            version: part.map(|part| part.version).filter(|version| *version != 0),
            item: part.map(|part| part.line),
            item_count: part.map(|part| part.lines),
            first_sequence: part.map(|part| (event.sequence + 1).saturating_sub(part.line.into())),
            drawn: part.map(|part| part.is_drawn),
            written_off: returned.map(|units| units.is_written_off),
            keeps_limit: returned.map(|units| units.keeps_limit),
            traceparent: texts.traceparent().map(|trace| trace.to_string()),
            unverified: returned.map(|units| units.is_unverified),
            definition: definition.map(|bytes| BASE64_STANDARD.encode(bytes)),
            part_of: event.part_of().map(|kind| kind.name()),
            keys: key_fields(texts),
            periods: (!periods.is_empty()).then(|| keys_to_text(periods)),
            forgotten_user: event.forgotten_user(texts).map(|user| user.to_string()),
            drop: round.map(|round| round.drop.to_string()),
            slot_ms: round.map(|round| round.slot_ms).filter(|slot_ms| *slot_ms != 0),
            trial: round.map(|round| round.is_trial),
            reference: reference.map(|reference| reference.to_string()),
            payment,
            refund,
            staff_reason: texts.staff_reason().map(str::to_owned),
            cart: wait.map(|wait| wait.cart.to_owned()),
            step: wait.map(|wait| wait.step.name()),
        }
    }
}

/// The names of all kinds of events.
pub fn kind_names() -> Vec<&'static str> {
    EventKind::ALL.iter().map(|kind| kind.name()).collect()
}
