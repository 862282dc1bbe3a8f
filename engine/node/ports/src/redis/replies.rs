//! Writes the replies to the commands of the engine.
//!
//! The reply to a command `SLUICE.*` is the same in RESP2 and RESP3: an array of strings.

use serde::Serialize;
use sluice_client::Reference;
use sluice_json::unmet;
use sluice_protocol::report::{ReportStatus, StatusClass};

use super::array::write_array;
use super::encoder::RespEncoder;
use crate::command::{AdapterReply, BatchReply, HeldCart, SOLD_MESSAGE, SharedRefusal};
use crate::http::write_items;

/// The field `detail` of `limit_reached`. It is constant, because a refusal must stay cheap.
const LOOKUP_ADVICE: &str = "see SLUICE.USER user RESERVATIONS LIMIT_OF product";
const KEY_LOOKUP_ADVICE: &str = "see SLUICE.USER holder RESERVATIONS, for the key or the user";

/// The form of the reply to a command `SLUICE.*`.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum ReplyForm {
    /// An array of strings.
    Array,
    /// One string with a JSON object.
    Json,
    /// The one figure of a `GET`.
    Value,
}

/// A failure whose status is the success of another command. The HTTP port has 409 instead of `ok`.
#[derive(Serialize)]
struct UnmetReply<'a> {
    #[serde(flatten)]
    reply: &'a AdapterReply,
    ok: bool,
    /// `None` if the reply has this field already.
    #[serde(skip_serializing_if = "Option::is_none")]
    detail: Option<&'a str>,
}

impl RespEncoder {
    #[inline]
    pub(super) fn batch_reply(&mut self, reply: &BatchReply, form: ReplyForm) {
        match reply {
            BatchReply::Cart(cart) if form == ReplyForm::Array => self.held_cart(cart),
            BatchReply::Sold { sequence, repeated, order } if form == ReplyForm::Array => {
                self.sold(*sequence, *repeated, order);
            }
            BatchReply::Cart(_) | BatchReply::Sold { .. } => {
                self.reply(&reply.clone().into(), form);
            }
            BatchReply::Refused(refusal) if form == ReplyForm::Array => self.refused(refusal),
            BatchReply::Refused(refusal) => self.reply(&refusal.reply, form),
            BatchReply::Other(reply) => self.reply(reply, form),
        }
    }

    pub(super) fn reply(&mut self, reply: &AdapterReply, form: ReplyForm) {
        let report = &reply.report;
        // Clients recognise these two codes of Redis.
        if report.status.class() == StatusClass::Unauthenticated {
            return self.error("NOAUTH", report.explanation());
        }
        if report.status.class() == StatusClass::Forbidden {
            return self.error("NOPERM", report.explanation());
        }
        if report.status.is_error() {
            return self.error(&report.status.name().to_ascii_uppercase(), report.explanation());
        }
        if report.status == ReportStatus::LimitReached && report.detail.is_none() {
            let advice = if report.key_name.is_some() { KEY_LOOKUP_ADVICE } else { LOOKUP_ADVICE };
            return self.reply(&report.clone().detail(advice).into(), form);
        }
        if let Some(figures) = reply.figures() {
            return self.figures(figures, form);
        }
        if unmet::is_unmet(report) {
            let detail = report.detail.is_none().then(|| unmet::explanation(report));
            return self.fields(&UnmetReply { reply, ok: false, detail }, form);
        }
        self.fields(reply, form);
    }

    pub(super) fn figures(&mut self, figures: &[Option<u64>], form: ReplyForm) {
        if form == ReplyForm::Array {
            self.array(figures.len());
        }
        for figure in figures {
            match figure {
                Some(units) => self.bulk(itoa::Buffer::new().format(*units)),
                None => self.null(),
            }
        }
    }

    /// Writes the same bytes as [`Self::reply`] does for its report.
    fn held_cart(&mut self, cart: &HeldCart) {
        let mut digits = itoa::Buffer::new();
        self.array(if cart.turn_ends_ms.is_some() { 19 } else { 17 });
        self.bulk(ReportStatus::Reserved.name());
        self.pair("sequence", digits.format(cart.sequence));
        self.pair("deadline_ms", digits.format(cart.deadline_ms));
        self.pair("repeated", digits.format(u8::from(cart.repeated)));
        self.pair("order", cart.order.text().expect("no UUID has a #"));
        self.pair("version", digits.format(cart.version));
        self.pair("revision", digits.format(cart.revision));
        self.pair("reference", cart.reference.write_text(&mut [0; Reference::TEXT_LEN_MAX]));
        if let Some(time_ms) = cart.turn_ends_ms {
            self.pair("turn_ends_ms", digits.format(time_ms));
        }
        let mut json = String::with_capacity(128 * cart.items.len());
        write_items(&cart.items, &mut json);
        self.pair("items", json.as_str());
    }

    fn refused(&mut self, refusal: &SharedRefusal) {
        self.bytes.extend_from_slice(refusal.redis_array.get_or_init(|| {
            let mut encoder = Self::default();
            encoder.reply(&refusal.reply, ReplyForm::Array);
            encoder.bytes
        }));
    }

    fn sold(&mut self, sequence: u64, repeated: bool, order: &str) {
        let mut digits = itoa::Buffer::new();
        self.array(9);
        self.bulk(ReportStatus::Sold.name());
        self.pair("sequence", digits.format(sequence));
        self.pair("repeated", digits.format(u8::from(repeated)));
        self.pair("order", order);
        self.pair("message", SOLD_MESSAGE.as_str());
    }

    fn fields(&mut self, reply: &impl Serialize, form: ReplyForm) {
        match form {
            ReplyForm::Json => self.bulk(sluice_json::port::to_string(reply)),
            ReplyForm::Array | ReplyForm::Value => write_array(self, reply),
        }
    }
}
