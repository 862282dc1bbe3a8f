//! Reads the frame in which a shop sends its holds, payment notices and settles.
//! `docs/reference/shop-frame.md` has the format.
//!
//! The frame keeps its holds in a few lists, so that one without options allocates nothing.

use std::ops::Range;
use std::sync::LazyLock;

use serde::Deserialize;
use sluice_client::passed_on::{HoldHead, HoldSource, WantedItem, tickets_in};
use sluice_client::{Cart, ProductKey, ReservationId, ReservationKey, Ticket, UserKey};
use sluice_protocol::cart::CartStamp;
use sluice_protocol::limits::{BASKET_LINES_MAX, HOLD_AGE_MS_MAX, QUANTITY_MAX};
use sluice_protocol::text::TextFields;
use sluice_protocol::{ProductId, TraceParent, UserId};

use super::arguments::{Argument, ArgumentError, check_names, read_field};
use super::carts::HoldCartInput;
use super::customers::KeysValue;
use super::frame_reader::{FrameFault, FrameReader};
use super::payments::{PayingInput, SettleInput};
use super::values::{
    CartValue, CountValue, FlagValue, InputValue, MillisValue, NoteValue, ProductValue, StampValue,
    TagValue, TraceValue, UserValue,
};

/// The most calls in a frame or a batch. A net thread reads them without a pause.
pub(crate) const CALLS_MAX: usize = 256;

/// The first byte of a call.
const HOLD: u8 = 1;
const PAYING: u8 = 2;
const SETTLE: u8 = 3;

const HOLD_OPTIONS: [&str; 9] =
    ["ticket", "note", "keys", "revision", "tag", "hold_ms", "deals", "wait", "traceparent"];

/// Few calls are shorter.
const USUAL_CALL_BYTES: usize = 32;

/// Stands for the only product of a hold in a refusal. No name has this character.
static ANY_PRODUCT: LazyLock<ProductKey> =
    LazyLock::new(|| ProductKey::from_parts(ProductId(0), Some("\0")));

/// The calls of one frame.
#[derive(Debug, Default)]
pub(crate) struct CallFrame {
    /// Those that are valid.
    pub(super) calls: Vec<FramedCall>,
    /// The others, each with the number of the valid ones before it.
    pub(crate) mistakes: Vec<(usize, ArgumentError)>,
    products: Vec<Result<ProductKey, String>>,
    items: Vec<FramedItem>,
    /// The first order and the user of each hold.
    names: String,
}

#[derive(Debug)]
pub(super) enum FramedCall {
    Hold(StoredHold),
    Paying(PayingInput),
    Settle(Box<SettleInput>),
}

/// A hold, with the places of its parts in the lists of its frame.
#[derive(Debug)]
pub(super) struct StoredHold {
    id: ReservationId,
    user: UserId,
    stamp: CartStamp,
    id_text: Range<usize>,
    user_text: Range<usize>,
    items: Range<usize>,
    options: Option<Box<HoldOptions>>,
}

#[derive(Debug)]
struct FramedItem {
    product: usize,
    quantity: u32,
    asks_deal: bool,
}

#[derive(Debug, Default)]
struct HoldOptions {
    tickets: Vec<Ticket>,
    note: Vec<u8>,
    keys: KeysValue,
    trace: Option<TraceParent>,
    hold_ms: u32,
    waits: bool,
}

/// A hold together with its frame.
#[derive(Clone, Copy)]
pub(crate) struct FramedHold<'a> {
    frame: &'a CallFrame,
    hold: &'a StoredHold,
    hides_product: bool,
}

type CallResult = Result<FramedCall, ArgumentError>;

impl CallFrame {
    /// `attempt` is the number that its holds have, or 0.
    pub(crate) fn read(body: &[u8], attempt: u32) -> Result<Self, FrameFault> {
        let calls = body.len().div_ceil(USUAL_CALL_BYTES).min(CALLS_MAX);
        let mut frame = Self {
            calls: Vec::with_capacity(calls),
            items: Vec::with_capacity(calls),
            names: String::with_capacity(body.len()),
            ..Self::default()
        };
        let mut reader = FrameReader::new(body);
        let mut options = Vec::new();
        for _ in 0..CALLS_MAX {
            let call = match reader.byte()? {
                HOLD => frame.read_hold(&mut reader, &mut options, attempt)?,
                PAYING => read_paying(reader.text()?, reader.options(&mut options)?),
                SETTLE => {
                    read_settle(reader.text()?, reader.text()?, reader.options(&mut options)?)
                }
                _ => return Err(reader.fault("a call has an unknown kind")),
            };
            match call {
                _ if std::mem::take(&mut reader.met_bad_text) => {
                    let mistake = ArgumentError::new("text", "must be UTF-8");
                    frame.mistakes.push((frame.calls.len(), mistake));
                }
                Ok(call) => frame.calls.push(call),
                Err(mistake) => frame.mistakes.push((frame.calls.len(), mistake)),
            }
            if reader.has_ended() {
                return Ok(frame);
            }
        }
        Err(reader.fault("it has more than 256 calls"))
    }

    /// The number of its valid calls.
    pub(crate) fn len(&self) -> usize {
        self.calls.len()
    }

    #[inline]
    pub(super) fn hold<'a>(&'a self, hold: &'a StoredHold) -> FramedHold<'a> {
        FramedHold { frame: self, hold, hides_product: false }
    }

    #[inline]
    fn read_hold<'a>(
        &mut self,
        reader: &mut FrameReader<'a>,
        options: &mut Vec<(&'a str, &'a str)>,
        attempt: u32,
    ) -> Result<CallResult, FrameFault> {
        let cart = reader.text()?;
        let user = reader.text()?;
        let first_item = self.items.len();
        let mut checked = Ok(());
        for _ in 0..reader.number()? {
            let product = self.read_product(reader)?;
            let quantity = reader.text()?;
            checked = checked.and_then(|()| self.add_item(product, quantity, first_item));
        }
        let options = reader.options(options)?;
        Ok(checked.and_then(|()| {
            let mut hold = self.name_hold(cart, user, first_item)?;
            hold.stamp = CartStamp::Tagged { attempt, tag: 0 };
            if !options.is_empty() {
                self.add_options(&mut hold, options)?;
            }
            Ok(FramedCall::Hold(hold))
        }))
    }

    #[inline]
    fn read_product(&mut self, reader: &mut FrameReader<'_>) -> Result<usize, FrameFault> {
        let index = reader.number()?;
        if index == self.products.len() {
            let product = field::<ProductValue>("product", reader.text()?);
            self.products.push(product.map(|it| it.0).map_err(|mistake| mistake.why));
        }
        if index < self.products.len() {
            Ok(index)
        } else {
            Err(reader.fault("a product lacks its name"))
        }
    }

    #[inline]
    fn add_item(&mut self, product: usize, units: &str, first: usize) -> Result<(), ArgumentError> {
        self.products[product].as_ref().map_err(|why| ArgumentError::new("product", why))?;
        let quantity = match *units.as_bytes() {
            [digit @ b'1'..=b'9'] => (digit - b'0').into(),
            _ => field::<CountValue<0, QUANTITY_MAX>>("quantity", units)?.get(),
        };
        if self.items.len() - first == BASKET_LINES_MAX {
            let why = format!("must have up to {BASKET_LINES_MAX} elements");
            return Err(ArgumentError::new("items", why));
        }
        self.items.extend((quantity > 0).then_some(FramedItem {
            product,
            quantity,
            asks_deal: false,
        }));
        Ok(())
    }

    #[inline]
    fn name_hold(
        &mut self,
        cart: &str,
        user: &str,
        item: usize,
    ) -> Result<StoredHold, ArgumentError> {
        let start = self.names.len();
        self.names.push_str(cart);
        self.names.push_str("#1");
        let id = ReservationKey::read_parts(&self.names[start..]).ok().filter(|_| !cart.is_empty());
        let (id, _) = id.ok_or_else(|| mistake_in::<CartValue>("cart", cart))?;
        let (user, text) =
            UserKey::read_parts(user).map_err(|_| mistake_in::<UserValue>("user", user))?;
        let middle = self.names.len();
        self.names.push_str(text);
        Ok(StoredHold {
            id,
            user,
            stamp: CartStamp::None,
            id_text: start..middle,
            user_text: middle..self.names.len(),
            items: item..self.items.len(),
            options: None,
        })
    }

    fn add_options(
        &mut self,
        hold: &mut StoredHold,
        given: &[(&str, &str)],
    ) -> Result<(), ArgumentError> {
        check_options(given, &HOLD_OPTIONS)?;
        let options = hold.options.get_or_insert_default();
        for &(name, text) in given {
            match (name, &mut hold.stamp) {
                ("ticket", _) => options.tickets.extend(tickets_in(text)),
                ("note", _) => options.note = field::<NoteValue>(name, text)?.0,
                ("keys", _) => options.keys.push_option(text)?,
                ("traceparent", _) => options.trace = TraceParent::from_header(text.as_bytes()),
                ("hold_ms", _) => {
                    options.hold_ms = field::<MillisValue<1, HOLD_AGE_MS_MAX>>(name, text)?.get();
                }
                ("wait", _) => options.waits = field::<FlagValue>(name, text)?.get(),
                ("deals", _) => {
                    self.ask_deal(hold.items.clone(), &field::<ProductValue>(name, text)?.0)?;
                }
                ("tag", CartStamp::Tagged { tag, .. }) => {
                    *tag = field::<TagValue>(name, text)?.get() as u32;
                }
                ("revision", stamp) if given.iter().all(|(other, _)| *other != "tag") => {
                    *stamp = CartStamp::Revision(field::<StampValue>(name, text)?.get());
                }
                _ => {
                    return Err(ArgumentError::new(
                        "tag",
                        "cannot be sent together with a revision",
                    ));
                }
            }
        }
        Ok(())
    }

    /// After a mistyped name, its item would get the usual terms in silence.
    fn ask_deal(&mut self, items: Range<usize>, product: &ProductKey) -> Result<(), ArgumentError> {
        let mut result = Err(ArgumentError::new("deals", "must be products of the items"));
        for item in &mut self.items[items] {
            if self.products[item.product].as_ref() == Ok(product) {
                item.asks_deal = true;
                result = Ok(());
            }
        }
        result
    }
}

impl FramedHold<'_> {
    /// The hold as its refusal names it. So one document serves the holds for all products.
    #[inline]
    pub(super) fn for_refusal(self) -> Self {
        let has_one_name =
            self.hold.items.len() == 1 && self.wanted().all(|it| it.product.text().is_some());
        Self { hides_product: has_one_name, ..self }
    }

    pub(super) fn to_input(self) -> HoldCartInput {
        HoldCartInput::new(Cart::of_hold(&self), TraceValue(self.head().texts.trace.copied()))
    }
}

impl HoldSource for FramedHold<'_> {
    #[inline]
    fn head(&self) -> HoldHead<'_> {
        let StoredHold { id, user, stamp, .. } = *self.hold;
        let name = |place: &Range<usize>| &self.frame.names.as_bytes()[place.clone()];
        let id_text = name(&self.hold.id_text);
        let user_text = name(&self.hold.user_text);
        let texts = TextFields { id: id_text, user: user_text, ..TextFields::NONE };
        let head = HoldHead { id, user, texts, tickets: &[], stamp, waits: false, hold_ms: 0 };
        let Some(HoldOptions { tickets, note, keys, trace, hold_ms, waits }) =
            self.hold.options.as_deref()
        else {
            return head;
        };
        let texts = TextFields { note, keys: &keys.0, trace: trace.as_ref(), ..texts };
        HoldHead { texts, tickets, waits: *waits, hold_ms: *hold_ms, ..head }
    }

    #[inline]
    fn wanted(&self) -> impl ExactSizeIterator<Item = WantedItem<'_>> {
        let waits = self.hold.options.as_ref().is_some_and(|options| options.waits);
        self.frame.items[self.hold.items.clone()].iter().map(move |item| WantedItem {
            product: match &self.frame.products[item.product] {
                Ok(product) if !self.hides_product => product,
                _ => &ANY_PRODUCT,
            },
            quantity: item.quantity,
            asks_deal: item.asks_deal || waits,
        })
    }
}

fn read_paying(reference: &str, options: &[(&str, &str)]) -> CallResult {
    check_options(options, &["slow", "traceparent"])?;
    let mut input = PayingInput::new(field("reference", reference)?);
    for &(name, text) in options {
        match name {
            "slow" => input.slow = Some(field(name, text)?),
            _ => input.traceparent = (&Argument::Text(text)).into(),
        }
    }
    Ok(FramedCall::Paying(input))
}

fn read_settle(reference: &str, payment: &str, options: &[(&str, &str)]) -> CallResult {
    check_options(options, &["keys", "traceparent"])?;
    let mut input = SettleInput::new(field("reference", reference)?, field("payment", payment)?);
    for &(name, text) in options {
        match name {
            "keys" => input.keys.get_or_insert_default().push_option(text)?,
            _ => input.traceparent = (&Argument::Text(text)).into(),
        }
    }
    Ok(FramedCall::Settle(Box::new(input)))
}

/// Only the options that are lists can come more than once.
fn check_options(given: &[(&str, &str)], allowed: &[&str]) -> Result<(), ArgumentError> {
    check_names(given.iter().map(|(name, _)| *name), allowed)?;
    let is_repeated = |name: &&&str| given.iter().filter(|(other, _)| other == *name).count() > 1;
    let mut single =
        allowed.iter().filter(|name| given.len() > 1 && !matches!(**name, "keys" | "deals"));
    single.find(is_repeated).map_or(Ok(()), |name| Err(ArgumentError::new(name, "has two values")))
}

/// A text means what a string of JSON means.
#[inline]
fn field<T: for<'a> Deserialize<'a>>(name: &str, text: &str) -> Result<T, ArgumentError> {
    read_field(name, &Argument::Text(text))
}

/// What the other ports say about a name that is none.
#[cold]
fn mistake_in<T: for<'a> Deserialize<'a>>(name: &str, text: &str) -> ArgumentError {
    field::<T>(name, text).err().expect("all ports have the same rule for names")
}
