//! Reads an event back from its JSON: the inverse of [`EventJson`](crate::event::EventJson), for
//! all releases and ports. A number may be a string, and a field with `_str` wins, because a
//! program on the way may have rounded the number beside it.
//!
//! Only one value is not in the JSON: the line of an order that a return takes back. It is read as
//! the number of the return's own line.

use std::str::FromStr;

use base64::prelude::{BASE64_STANDARD, Engine};
use serde_json::{Map, Value as Json};
use sluice_client::{Event, EventKind, SaleName, Texts, TraceParent};
use sluice_protocol::basket::{OrderLink, ReturnedUnits};
use sluice_protocol::cart::cart_order_id;
use sluice_protocol::limits::NOTE_MAX;
use sluice_protocol::payment::{CAUSE_PAYMENT_FAILED, PaymentText, is_payment_id};
use sluice_protocol::replacement::ReplacementKind;
use sluice_protocol::text::{BuyerKey, DropRound, TextFields, keys_from_words, staff_mark};
use sluice_protocol::{ProductId, ProductKey, ReservationId, ReservationKey, UserId, UserKey};

/// A larger number with a decimal point may lose digits when it is written or parsed.
const EXACT_FLOAT_END: f64 = 1e14;

/// The fields of one event.
#[derive(Clone, Copy, Debug)]
pub struct SavedEvent<'a>(&'a Map<String, Json>);

impl<'a> SavedEvent<'a> {
    /// `None` if the object is something else.
    pub fn of(object: &'a Map<String, Json>) -> Option<Self> {
        let has = |name: &str| object.contains_key(name);
        (has("sequence") && has("kind") && (has("product") || has("product_str")))
            .then_some(Self(object))
    }

    /// The event and its texts.
    ///
    /// # Errors
    /// The cause, if a field is missing or invalid.
    pub fn read(self) -> Result<(Event, Texts), String> {
        let kind = self.kind()?;
        let product: ProductKey = self.name("product")?.ok_or_else(|| missing("product"))?;
        let user: Option<UserKey> = self.name("user")?;
        let id: Option<ReservationKey> = self.name("id")?;
        let order: Option<ReservationKey> = self.name("order")?;
        if kind.has_user() && user.is_none() {
            return Err(missing("user"));
        }
        let has_units = kind.has_user() && kind != EventKind::Joined;
        if (has_units || kind == EventKind::Counted) && id.is_none() {
            return Err(missing("id"));
        }
        let view = Event {
            sequence: self.necessary("sequence")?,
            index: self.number("index")?.unwrap_or(0),
            time_ms: self.necessary("time_ms")?,
            kind: EventKind::TermsChanged,
            product: match product.text() {
                Some(_) => ProductId(self.necessary("product_number")?),
                None => product.id(),
            },
            user: match &user {
                Some(user) => user.id(),
                None => UserId(self.number("shortfall")?.unwrap_or(0)),
            },
            quantity: if has_units {
                self.necessary("quantity")?
            } else {
                self.number("quantity")?.unwrap_or(0)
            },
            id: id.as_ref().map_or(ReservationId(0), ReservationKey::id),
            detail: self.detail(kind)?,
        };
        let note = self.note()?;
        let keys = self.keys(view.user)?;
        let round = self.round()?;
        let payment = self.payment()?;
        let link = self.link(order.as_ref())?;
        let trace: Option<TraceParent> = self.text("traceparent").and_then(|it| it.parse().ok());
        let forgotten = self.name::<UserKey>("forgotten_user")?;
        let cart = self.name::<String>("cart")?.map(|cart| cart_order_id(&cart, 1));
        let texts = TextFields {
            product: bytes(product.text()),
            user: bytes(user.as_ref().or(forgotten.as_ref()).and_then(UserKey::text)),
            id: bytes(id.as_ref().or(cart.as_ref()).and_then(ReservationKey::text)),
            note: &note,
            order: &link,
            keys: &keys,
            round: &round,
            payment: &payment,
            trace: trace.as_ref(),
        };
        Ok((Event { kind, ..view }, texts.into()))
    }

    fn kind(self) -> Result<EventKind, String> {
        let name = self.text("kind").unwrap_or_default();
        let kind = EventKind::ALL.iter().copied().find(|kind| kind.name() == name);
        kind.ok_or_else(|| "this release does not know the kind of the event".to_owned())
    }

    fn detail(self, kind: EventKind) -> Result<u64, String> {
        match kind {
            EventKind::Reserved | EventKind::Extended => self.necessary("deadline_ms"),
            EventKind::Cancelled => Ok(self.number::<u32>("reason")?.unwrap_or(0).into()),
            EventKind::Joined => self.necessary("line_id"),
            EventKind::Counted => self.necessary("taken_ms"),
            EventKind::Returned => {
                let mut units = ReturnedUnits::from_detail(0);
                units.is_written_off = self.flag("written_off") == Some(true);
                units.keeps_limit = self.flag("keeps_limit") == Some(true);
                // Only an order that is not folded has a version.
                if self.get("version").is_some() {
                    units.order_line = self.necessary("item")?;
                }
                units.is_unverified = self.flag("unverified").unwrap_or(units.order_line == 0);
                units.part_of = self.part_of();
                units.has_failed_payment = self.text("cause") == Some(CAUSE_PAYMENT_FAILED);
                Ok(units.detail())
            }
            EventKind::Confirmed => Ok(self.part_of().map_or(0, ReplacementKind::detail)),
            _ => Ok(0),
        }
    }

    /// A stream of Redis has the list as a text.
    fn keys(self, user: UserId) -> Result<Vec<BuyerKey>, String> {
        let own: Vec<String> = match self.get("keys") {
            Some(Json::String(list)) => serde_json::from_str(list),
            list => list.cloned().map_or(Ok(Vec::new()), serde_json::from_value),
        }
        .map_err(|_| invalid("keys"))?;
        let periods = self.text("periods").unwrap_or_default().split_whitespace();
        keys_from_words(own.iter().map(String::as_str).chain(periods), user)
            .ok_or_else(|| invalid("keys"))
    }

    fn round(self) -> Result<Vec<u8>, String> {
        let Some(name) = self.name::<String>("drop")? else { return Ok(Vec::new()) };
        let drop = SaleName::new(&name).ok_or_else(|| invalid("drop"))?;
        let slot_ms = self.number("slot_ms")?.unwrap_or(0);
        Ok(DropRound::new(drop, slot_ms, self.flag("trial") == Some(true)).to_text())
    }

    /// The event of a refund has both ids in its definition instead.
    fn payment(self) -> Result<Vec<u8>, String> {
        if self.get("refund").is_some() {
            return self.get("definition").map(|_| Vec::new()).ok_or_else(|| missing("definition"));
        }
        if let Some(reason) = self.name::<String>("staff_reason")? {
            let is_valid = is_payment_id(reason.as_bytes());
            return is_valid.then(|| staff_mark(&reason)).ok_or_else(|| invalid("staff_reason"));
        }
        let Some(reference) = self.name("reference")? else { return Ok(Vec::new()) };
        let id = self.name::<String>("payment")?.unwrap_or_default();
        if !id.is_empty() && !is_payment_id(id.as_bytes()) {
            return Err(invalid("payment"));
        }
        Ok(PaymentText { reference, id: id.as_bytes() }.to_text())
    }

    fn note(self) -> Result<Vec<u8>, String> {
        let encoded = ["note_base64", "definition"].into_iter().find(|it| self.get(it).is_some());
        let note = match encoded {
            Some(name) => {
                let text = self.text(name).ok_or_else(|| invalid(name))?;
                BASE64_STANDARD.decode(text).map_err(|_| invalid(name))?
            }
            None => bytes(self.text("note")).to_vec(),
        };
        if note.len() > NOTE_MAX {
            return Err(invalid(encoded.unwrap_or("note")));
        }
        Ok(note)
    }

    /// The fifth text of the event.
    fn link(self, order: Option<&ReservationKey>) -> Result<Vec<u8>, String> {
        let mut text = Vec::new();
        let Some(order) = order else { return Ok(text) };
        let version = self.number("version")?.unwrap_or(0);
        let line = self.number("item")?.unwrap_or(0);
        let lines = self.number("item_count")?.unwrap_or(0);
        OrderLink::new(order.id(), version, line, lines, self.flag("drawn") == Some(true))
            .write(bytes(order.text()), &mut text);
        Ok(text)
    }

    /// A database may have added null for the fields that do not apply.
    fn get(self, name: &str) -> Option<&'a Json> {
        let exact = match name {
            "product" => "product_str",
            "user" => "user_str",
            "line_id" => "line_id_str",
            _ => name,
        };
        [exact, name].into_iter().filter_map(|it| self.0.get(it)).find(|value| !value.is_null())
    }

    fn text(self, name: &str) -> Option<&'a str> {
        self.get(name)?.as_str()
    }

    fn part_of(self) -> Option<ReplacementKind> {
        let name = self.text("part_of")?;
        ReplacementKind::ALL.iter().copied().find(|kind| kind.name() == name)
    }

    /// A stream of Redis has it as a text, and a database may have a number.
    fn flag(self, name: &str) -> Option<bool> {
        let value = self.get(name)?;
        if let Some(number) = whole_number(value) {
            return Some(number != 0);
        }
        value.as_bool().or_else(|| value.as_str()?.parse().ok())
    }

    fn name<Key: FromStr>(self, name: &str) -> Result<Option<Key>, String> {
        let key = match self.get(name) {
            None => return Ok(None),
            Some(Json::String(text)) => text.parse(),
            Some(_) => self.necessary::<u64>(name)?.to_string().parse(),
        };
        key.map(Some).map_err(|_| invalid(name))
    }

    fn number<T: TryFrom<u64>>(self, name: &str) -> Result<Option<T>, String> {
        let Some(value) = self.get(name) else { return Ok(None) };
        let number = whole_number(value).ok_or_else(|| invalid(name))?;
        number.try_into().map(Some).map_err(|_| invalid(name))
    }

    fn necessary<T: TryFrom<u64>>(self, name: &str) -> Result<T, String> {
        self.number(name)?.ok_or_else(|| missing(name))
    }
}

fn whole_number(value: &Json) -> Option<u64> {
    if let Some(text) = value.as_str() {
        return text.parse().ok();
    }
    if let Some(number) = value.as_u64() {
        return Some(number);
    }
    // Some programs write 7 as `7.0`.
    let float = value.as_f64()?;
    (float.fract() == 0.0 && (0.0..EXACT_FLOAT_END).contains(&float)).then_some(float as u64)
}

fn bytes(text: Option<&str>) -> &[u8] {
    text.unwrap_or_default().as_bytes()
}

fn missing(name: &str) -> String {
    format!("the event lacks the field `{name}`")
}

fn invalid(name: &str) -> String {
    format!("the field `{name}` of the event is invalid")
}
