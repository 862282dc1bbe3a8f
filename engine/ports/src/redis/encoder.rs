//! Writes replies in RESP2 or RESP3.
//!
//! The reply to a command `SLUICE.*` is the same in both versions: an array of strings.

use std::fmt::Display;

use serde::Serialize;
use sluice_client::ReserveOutcome;
use sluice_json::unmet;
use sluice_protocol::outcome::Outcome;
use sluice_protocol::report::{ReportStatus, StatusClass};

use super::array::write_array;
use crate::command::AdapterReply;

/// The most bytes of a client's word that an error quotes.
const QUOTE_BYTES_MAX: usize = 48;

/// The field `detail` of `limit_reached`. It is constant, because a refusal must stay cheap.
const LOOKUP_ADVICE: &str = "see SLUICE.USER user RESERVATIONS PRODUCT product";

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

/// The replies of one connection that were not sent yet.
#[derive(Debug, Default)]
pub(super) struct RespEncoder {
    pub(super) bytes: Vec<u8>,
    /// Whether the client has asked for RESP3.
    pub(super) is_resp3: bool,
}

impl RespEncoder {
    pub(super) fn reply(&mut self, reply: &AdapterReply, form: ReplyForm) {
        let (status, detail) = (reply.report.status, || reply.report.explanation());
        match (status.class(), form) {
            // Clients recognise these two codes of Redis.
            (StatusClass::Unauthenticated, _) => self.error("NOAUTH", detail()),
            (StatusClass::Forbidden, _) => self.error("NOPERM", detail()),
            _ if status.is_error() => self.error(&status.name().to_ascii_uppercase(), detail()),
            _ if status == ReportStatus::LimitReached && reply.report.detail.is_none() => {
                self.reply(&reply.report.clone().detail(LOOKUP_ADVICE).into(), form);
            }
            _ if let Some(figures) = reply.figures() => self.figures(figures, form),
            _ if unmet::is_unmet(&reply.report) => {
                let report = &reply.report;
                let detail = report.detail.is_none().then(|| unmet::explanation(report));
                self.fields(&UnmetReply { reply, ok: false, detail }, form);
            }
            _ => self.fields(reply, form),
        }
    }

    /// Writes the same bytes as [`Self::reply`] for the report of this outcome. Nearly all replies
    /// of a sale are one of four outcomes, so these need no report.
    pub(super) fn reserve_outcome(&mut self, outcome: &ReserveOutcome, form: ReplyForm) {
        match (*outcome, form) {
            (
                ReserveOutcome::Reserved { sequence, deadline_ms, repeated, .. },
                ReplyForm::Array,
            ) => {
                let repeated = repeated.into();
                self.numbers(
                    ReportStatus::Reserved,
                    &[("sequence", sequence), ("deadline_ms", deadline_ms), ("repeated", repeated)],
                );
            }
            (
                ReserveOutcome::Insufficient { free, held, earliest_return_ms, .. },
                ReplyForm::Array,
            ) => {
                self.numbers(
                    ReportStatus::Insufficient,
                    &[("free", free), ("held", held), ("earliest_return_ms", earliest_return_ms)],
                );
            }
            (ReserveOutcome::SoldOut { .. }, ReplyForm::Array) => {
                self.numbers(ReportStatus::SoldOut, &[]);
            }
            (ReserveOutcome::LimitReached { limit, user_units, .. }, ReplyForm::Array) => {
                self.array(7);
                self.bulk(ReportStatus::LimitReached.name());
                self.pair("limit", itoa::Buffer::new().format(limit));
                self.pair("user_units", itoa::Buffer::new().format(user_units));
                self.pair("detail", LOOKUP_ADVICE);
            }
            _ => self.reply(&outcome.report().into(), form),
        }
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

    /// Writes an error. A line break would end it early, so control characters become spaces.
    pub(super) fn error(&mut self, code: &str, text: impl Display) {
        let line = format!("-{code} {text}").replace(char::is_control, " ");
        self.line(line.as_bytes());
    }

    pub(super) fn simple(&mut self, text: &'static str) {
        self.bytes.push(b'+');
        self.line(text.as_bytes());
    }

    pub(super) fn bulk(&mut self, bytes: impl AsRef<[u8]>) {
        self.header(b'$', bytes.as_ref().len());
        self.line(bytes.as_ref());
    }

    pub(super) fn integer(&mut self, number: i64) {
        self.header(b':', number);
    }

    pub(super) fn null(&mut self) {
        self.line(if self.is_resp3 { b"_" } else { b"$-1" });
    }

    pub(super) fn null_array(&mut self) {
        self.line(if self.is_resp3 { b"_" } else { b"*-1" });
    }

    /// Starts an array of `len` values.
    pub(super) fn array(&mut self, len: usize) {
        self.header(b'*', len);
    }

    /// Starts a message of `len` values to a subscriber. RESP2 has an array instead.
    pub(super) fn push(&mut self, len: usize) {
        self.header(if self.is_resp3 { b'>' } else { b'*' }, len);
    }

    /// Starts a set of `len` values. RESP2 has an array instead.
    pub(super) fn set(&mut self, len: usize) {
        self.header(if self.is_resp3 { b'~' } else { b'*' }, len);
    }

    /// Starts a map of `len` pairs. RESP2 has an array instead.
    pub(super) fn map(&mut self, len: usize) {
        if self.is_resp3 { self.header(b'%', len) } else { self.array(2 * len) }
    }

    /// Writes one pair of a map.
    pub(super) fn pair(&mut self, name: &str, value: &str) {
        self.bulk(name);
        self.bulk(value);
    }

    fn fields(&mut self, reply: &impl Serialize, form: ReplyForm) {
        match form {
            ReplyForm::Json => self.bulk(sluice_json::port::to_string(reply)),
            ReplyForm::Array | ReplyForm::Value => write_array(self, reply),
        }
    }

    fn numbers(&mut self, status: ReportStatus, fields: &[(&str, u64)]) {
        self.array(1 + 2 * fields.len());
        self.bulk(status.name());
        for (name, number) in fields {
            self.pair(name, itoa::Buffer::new().format(*number));
        }
    }

    fn header(&mut self, marker: u8, number: impl itoa::Integer) {
        self.bytes.push(marker);
        self.line(itoa::Buffer::new().format(number).as_bytes());
    }

    fn line(&mut self, bytes: &[u8]) {
        self.bytes.extend_from_slice(bytes);
        self.bytes.extend_from_slice(b"\r\n");
    }
}

/// The start of a client's word, in quotes, for an error.
pub(super) fn quote(word: &[u8]) -> String {
    format!("'{}'", word[..word.len().min(QUOTE_BYTES_MAX)].escape_ascii())
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_frequent_outcomes_of_a_reserve_have_the_bytes_of_their_reports() {
        let (id, at) = Default::default();
        for outcome in [
            ReserveOutcome::Reserved { id, sequence: u64::MAX, deadline_ms: 2, repeated: true, at },
            ReserveOutcome::Reserved { id, sequence: 1, deadline_ms: 2, repeated: false, at },
            ReserveOutcome::Insufficient { free: 1, held: 2, earliest_return_ms: 3, at },
            ReserveOutcome::SoldOut { at },
            ReserveOutcome::LimitReached { limit: 2, user_units: 1, at },
        ] {
            let (mut by_hand, mut derived) = (RespEncoder::default(), RespEncoder::default());
            // The second array must leave the first one as it is.
            for form in [ReplyForm::Array, ReplyForm::Array, ReplyForm::Json] {
                by_hand.reserve_outcome(&outcome, form);
                derived.reply(&outcome.report().into(), form);
            }
            assert_eq!(str::from_utf8(&by_hand.bytes), str::from_utf8(&derived.bytes));
        }
    }
}
