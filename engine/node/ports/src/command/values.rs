//! The types of the fields in inputs. Each has a rule, which checks a value and gives its schema.
//! The comment of a type describes each field that has no comment of its own.

use std::borrow::Cow;
use std::fmt;
use std::str::FromStr;
use std::sync::LazyLock;

use base64::prelude::{BASE64_STANDARD, Engine};
use schemars::{JsonSchema, Schema, SchemaGenerator};
use serde::de::{self, Deserialize, Deserializer, IntoDeserializer};
use sluice_client::{
    Bytes32, EventKind, GroupName, KeySecret, Place, ProductKey, ReservationKey, ReservationState,
    SaleName, Ticket, TraceParent, UserKey,
};
use sluice_drop::DoubtAnswers;
use sluice_protocol::ReservationId;
use sluice_protocol::cart::{cart_order_id, split_cart_order_id};
use sluice_protocol::drops::PAUSE_MESSAGE_MAX;
use sluice_protocol::limits::{
    CART_NAME_MAX, NOTE_MAX, QUANTITY_MAX, RETURN_PERIOD_MS_MAX, STOCK_MAX,
};
use sluice_protocol::payment::{Reference, is_payment_id};

use super::arguments::Argument;
use super::receipt::DeliveryReceipt;
use super::rules::{
    ChoiceRule, EventTypeRule, FlagRule, KeyRule, NameRule, NoteRule, NumberRule, STATE_RULE,
    StockRule, TextRule, ValueRule,
};

/// Up to 256 bytes in base64, with padding.
const NOTE_PATTERN: &str = "([A-Za-z0-9+/]{4}){0,85}([A-Za-z0-9+/][AQgw]==)?|\
    ([A-Za-z0-9+/]{4}){0,84}[A-Za-z0-9+/]{2}[AEIMQUYcgkosw048]=";

static DOUBTS_PATTERN: LazyLock<String> = LazyLock::new(DoubtAnswers::pattern);

/// 112 bytes in base64url. The last character has four bits that are 0.
const TICKET_PATTERN: &str = "[A-Za-z0-9_-]{149}[AQgw]";

/// Like a ticket. The bytes start with the version 0x81, any tier, 0 or 1, and 13 zeros. A place
/// that has moved has 1, four zeros and any eight bytes in the place of the zeros.
const PLACE_PATTERN: &str = "g[Q-Za-f][AEIMQUYcgkosw048][AB]\
    (A{17}[A-P]|AQA{4}[A-D][A-Za-z0-9_-]{11})[A-Za-z0-9_-]{127}[AQgw]";

/// The tickets of a cart.
#[derive(Clone, PartialEq, Eq)]
pub enum CartTickets {
    /// Exactly one.
    One(Ticket),
    /// Any other text.
    List(String),
}

/// A log must not have usable tickets.
impl fmt::Debug for CartTickets {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str("CartTickets(hidden)")
    }
}

/// A checked field of an input.
pub(crate) trait InputValue: Copy {
    type Inner;

    /// The value, as the client takes it.
    fn get(self) -> Self::Inner;
}

macro_rules! owned_values {
    ($(#[doc = $help:literal] $name:ident $(<$($bound:ident),*>)? ($inner:ty) = $rule:expr;)*) => {$(
        #[doc = $help]
        #[derive(Clone, PartialEq, Eq)]
        pub struct $name $(<$(const $bound: u32),*>)? (pub $inner);

        impl $(<$(const $bound: u32),*>)? $name $(<$($bound),*>)? {
            /// Reads a word of a Redis command without serde.
            #[inline]
            pub fn from_word(word: &[u8]) -> Option<Self> {
                $rule.read(&Argument::Word(word)).ok().map(Self)
            }
        }

        impl $(<$(const $bound: u32),*>)? fmt::Debug for $name $(<$($bound),*>)? {
            fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
                self.0.fmt(f)
            }
        }

        impl<'de, $($(const $bound: u32),*)?> Deserialize<'de> for $name $(<$($bound),*>)? {
            fn deserialize<D: Deserializer<'de>>(deserializer: D) -> Result<Self, D::Error> {
                let value = $rule.read_or_explain(&Argument::single(deserializer));
                value.map(Self).map_err(de::Error::custom)
            }
        }

        impl $(<$(const $bound: u32),*>)? JsonSchema for $name $(<$($bound),*>)? {
            fn schema_name() -> Cow<'static, str> {
                std::any::type_name::<Self>().into()
            }

            fn json_schema(_: &mut SchemaGenerator) -> Schema {
                ValueRule::<$inner>::schema(&$rule, $help)
            }
        }
    )*};
}

/// Like `owned_values`, for types that are `Copy`.
macro_rules! values {
    ($(#[doc = $help:literal] $name:ident $(<$($bound:ident),*>)? ($inner:ty) = $rule:expr;)*) => {$(
        owned_values! { #[doc = $help] $name $(<$($bound),*>)? ($inner) = $rule; }

        impl $(<$(const $bound: u32),*>)? Copy for $name $(<$($bound),*>)? {}

        impl $(<$(const $bound: u32),*>)? InputValue for $name $(<$($bound),*>)? {
            type Inner = $inner;

            fn get(self) -> $inner {
                self.0
            }
        }
    )*};
}

owned_values! {
    /// The number of the product, or its name of up to 128 bytes, such as a SKU.
    ProductValue(ProductKey) = KeyRule(1);
    /// The number of the user, or a name of up to 128 bytes.
    UserValue(UserKey) = KeyRule(0);
    /// The id of an order or of a stock change: a UUID, or a text of up to 128 bytes.
    IdValue(ReservationKey) = NameRule;
    /// The name of the cart, of up to 122 bytes.
    CartValue(String) = cart_name();
    /// The provider's id of the payment, of up to 200 bytes.
    PaymentValue(String) = payment_id();
    /// Why staff pass the waiting room, the times, the quota and the limits, in up to 200 bytes.
    StaffReasonValue(String) = payment_id();
    /// What buyers are told about the pause, in up to 200 bytes.
    MessageValue(String) = pause_message();
    /// The door's header `Sluice-Tickets`, or one ticket. Any other text counts as no ticket.
    TicketsValue(CartTickets) = cart_tickets();
    /// The name of the worker, such as that of its host.
    WorkerValue(String) = worker_name();
    /// Up to 256 bytes that each event of the order has.
    NoteValue(Vec<u8>) = NoteRule;
    /// The note in base64, instead of `note`.
    NoteBase64Value(Vec<u8>) = base64_note();
}

values! {
    /// A number that only this process uses in the group.
    MemberValue(u64) = NumberRule::Id(1);
    /// An id or a sequence.
    LongValue(u64) = NumberRule::Id(0);
    /// The revision of a cart.
    StampValue(u64) = NumberRule::Id(1);
    /// The tag of a cart.
    TagValue(u64) = NumberRule::Count(0, (1 << u32::BITS) - 1);
    /// All units of the product: free, held and sold.
    TotalValue(u64) = NumberRule::Count(0, STOCK_MAX);
    /// A number of units.
    QuantityValue(u32) = NumberRule::Count(1, QUANTITY_MAX.into());
    /// The tier of the user. 0 = none.
    TierValue(u8) = NumberRule::Count(0, u8::MAX.into());
    /// A number.
    CountValue<LOW, HIGH>(u32) = NumberRule::Count(LOW.into(), HIGH.into());
    /// A duration in milliseconds.
    MillisValue<LOW, HIGH>(u32) = NumberRule::Millis(LOW.into(), HIGH.into());
    /// A duration in milliseconds.
    PeriodValue(u64) = NumberRule::Millis(0, RETURN_PERIOD_MS_MAX);
    /// A time in milliseconds since 1970.
    TimeValue(u64) = NumberRule::Time;
    /// The units of a new product.
    StockValue(Option<u64>) = StockRule;
    /// Yes or no.
    FlagValue(bool) = FlagRule;
    /// The codes of the doubts that you accept, with commas between them.
    AcceptValue(DoubtAnswers) = text(&DOUBTS_PATTERN, "the codes of doubts, as a refusal names them");
    /// A kind of events.
    EventTypeValue(EventKind) = EventTypeRule;
    /// The name of the drop.
    SaleValue(SaleName) = name(SaleName::new);
    /// The name of the consumer group.
    GroupValue(GroupName) = name(GroupName::new);
    /// Only the items in this state. `reserved` is the same as `held`, and `confirmed` means sold.
    StateValue(ReservationState) = STATE_RULE;
    /// The format of the response. Default: `json`.
    IsCsvValue(bool) = ChoiceRule(&[("json", false), ("csv", true)]);
    /// What is paid for, as the hold of the cart has returned it.
    ReferenceValue(Reference) = text("([A-Za-z0-9]{32}|r[A-Za-z0-9_-]{43})", "the unchanged reference of a hold");
    /// An admission ticket.
    TicketValue(Ticket) = text(TICKET_PATTERN, "150 characters of base64url, without padding");
    /// The signed proof of a join.
    PlaceValue(Place) = text(PLACE_PATTERN, "the 150 characters that a join has returned");
    /// 32 random bytes.
    SecretValue(KeySecret) = text("[0-9a-fA-F]{64}", "64 hexadecimal digits");
    /// The value that the beacon's source has published.
    BeaconBytesValue(Bytes32) = text("[0-9a-fA-F]{64}", "64 hexadecimal digits");
    /// Identifies a batch.
    ReceiptValue(DeliveryReceipt) = text("[0-9a-fA-F]{72}", "the receipt of a batch");
}

/// Any number of 32 bits.
pub(super) type AnyCount = CountValue<0, { u32::MAX }>;

impl IdValue {
    /// The id by which a pipeline orders its commands. All orders of a cart have that of the first.
    #[inline]
    pub(super) fn subject(&self) -> ReservationId {
        match self.0.text().and_then(|text| split_cart_order_id(text.as_bytes())) {
            Some((cart, 2..)) => cart_order_id(cart, 1).id(),
            _ => self.0.id(),
        }
    }
}

impl SaleValue {
    pub(super) fn as_str(&self) -> &str {
        self.0.as_str()
    }
}

impl GroupValue {
    pub(super) fn as_str(&self) -> &str {
        self.0.as_str()
    }
}

impl<T: InputValue> InputValue for Option<T> {
    type Inner = Option<T::Inner>;

    fn get(self) -> Self::Inner {
        self.map(T::get)
    }
}

/// A `traceparent`. An invalid one is none, as W3C Trace Context demands. It is in no schema,
/// because the libraries for tracing add the header, and not the callers of a generated client.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) struct TraceValue(pub(crate) Option<TraceParent>);

impl From<&Argument<'_>> for TraceValue {
    fn from(argument: &Argument<'_>) -> Self {
        let Argument::Text(text) = argument else { return Self(None) };
        Self(TraceParent::from_header(text.as_bytes()))
    }
}

impl<'de> Deserialize<'de> for TraceValue {
    fn deserialize<D: Deserializer<'de>>(deserializer: D) -> Result<Self, D::Error> {
        Ok(Self(Option::<&[u8]>::deserialize(deserializer)?.and_then(TraceParent::from_header)))
    }
}

/// A number that is `DEFAULT` if the request omits it.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) struct Or<T, const DEFAULT: u32>(T);

impl<T: InputValue, const DEFAULT: u32> InputValue for Or<T, DEFAULT> {
    type Inner = T::Inner;

    fn get(self) -> T::Inner {
        self.0.get()
    }
}

impl<'de, T: Deserialize<'de>, const DEFAULT: u32> Deserialize<'de> for Or<T, DEFAULT> {
    fn deserialize<D: Deserializer<'de>>(deserializer: D) -> Result<Self, D::Error> {
        let default = || T::deserialize(DEFAULT.into_deserializer());
        Option::deserialize(deserializer)?.map_or_else(default, Ok).map(Self)
    }
}

impl<T: JsonSchema, const DEFAULT: u32> JsonSchema for Or<T, DEFAULT> {
    fn schema_name() -> Cow<'static, str> {
        std::any::type_name::<Self>().into()
    }

    fn json_schema(generator: &mut SchemaGenerator) -> Schema {
        let mut schema = Option::<T>::json_schema(generator);
        schema.insert("default".to_owned(), DEFAULT.into());
        schema
    }
}

/// A list with `LOW` to `HIGH` elements.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(crate) struct ListValue<T, const LOW: usize, const HIGH: usize>(pub(crate) Vec<T>);

impl<'de, T: Deserialize<'de>, const LOW: usize, const HIGH: usize> Deserialize<'de>
    for ListValue<T, LOW, HIGH>
{
    fn deserialize<D: Deserializer<'de>>(deserializer: D) -> Result<Self, D::Error> {
        let list: Vec<T> = Option::deserialize(deserializer)?.unwrap_or_default();
        match list.len() {
            len if (LOW..=HIGH).contains(&len) => Ok(Self(list)),
            len => Err(de::Error::custom(format!("must have {LOW} to {HIGH} elements, not {len}"))),
        }
    }
}

impl<T: JsonSchema, const LOW: usize, const HIGH: usize> JsonSchema for ListValue<T, LOW, HIGH> {
    fn schema_name() -> Cow<'static, str> {
        std::any::type_name::<Self>().into()
    }

    fn json_schema(generator: &mut SchemaGenerator) -> Schema {
        let mut schema = Vec::<T>::json_schema(generator);
        schema.insert("minItems".to_owned(), LOW.into());
        schema.insert("maxItems".to_owned(), HIGH.into());
        schema
    }
}

fn name<T>(parse: fn(&str) -> Option<T>) -> TextRule<T> {
    let expected = "1 to 32 characters: a-z, 0-9, '-', '_' and '.'";
    TextRule { pattern: "[a-z0-9_.-]{1,32}", expected, parse }
}

fn cart_name() -> TextRule<String> {
    let parse = |text: &str| {
        ((1..=CART_NAME_MAX).contains(&text.len()) && !text.contains('\0')).then(|| text.to_owned())
    };
    TextRule { pattern: r"[^\x00]{1,122}", expected: "a text of 1 to 122 bytes", parse }
}

fn cart_tickets() -> TextRule<CartTickets> {
    let parse = |text: &str| match text.parse() {
        Ok(ticket) => Some(CartTickets::One(ticket)),
        Err(_) => (!text.contains('\0')).then(|| CartTickets::List(text.to_owned())),
    };
    TextRule { pattern: r"[^\x00]*", expected: "a text with tickets", parse }
}

fn payment_id() -> TextRule<String> {
    let parse = |text: &str| is_payment_id(text.as_bytes()).then(|| text.to_owned());
    TextRule { pattern: r"[^\x00]{1,200}", expected: "a text of 1 to 200 bytes", parse }
}

fn pause_message() -> TextRule<String> {
    let parse = |text: &str| {
        (text.len() <= PAUSE_MESSAGE_MAX && !text.contains('\0')).then(|| text.to_owned())
    };
    TextRule { pattern: r"[^\x00]{0,200}", expected: "a text of up to 200 bytes", parse }
}

fn worker_name() -> TextRule<String> {
    let parse = |text: &str| {
        let is_allowed = |byte: u8| byte.is_ascii_alphanumeric() || b"_.:-".contains(&byte);
        ((1..=128).contains(&text.len()) && text.bytes().all(is_allowed)).then(|| text.to_owned())
    };
    let expected = "1 to 128 characters: letters, digits, '-', '_', ':' and '.'";
    TextRule { pattern: "[A-Za-z0-9_.:-]{1,128}", expected, parse }
}

fn base64_note() -> TextRule<Vec<u8>> {
    let parse = |text: &str| BASE64_STANDARD.decode(text).ok().filter(|it| it.len() <= NOTE_MAX);
    TextRule { pattern: NOTE_PATTERN, expected: "at most 256 bytes in base64, with padding", parse }
}

fn text<T: FromStr>(pattern: &'static str, expected: &'static str) -> TextRule<T> {
    TextRule { pattern, expected, parse: |text| text.parse().ok() }
}

#[cfg(test)]
mod tests {
    use super::TimeValue;

    #[test]
    fn a_large_number_with_a_decimal_point_is_read_exactly() {
        let time: TimeValue = serde_json::from_str("4313090177406074.0").unwrap();
        assert_eq!(time.0, 4_313_090_177_406_074);
    }
}
