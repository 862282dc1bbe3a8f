//! The holds and settles of a batch that are arrays, and their answers. `docs/reference/http.md`
//! has both forms.

use std::sync::Arc;

use hyper::StatusCode;
use serde_json::Value as Json;
use serde_json::value::RawValue;
use sluice_client::Reference;

use super::frequent_replies::write_string;
use super::problem::{HttpProblem, shared_document};
use super::request::parse_body;
use crate::command::{
    AdapterCommand, AdapterReply, Argument, ArgumentError, BatchReply, HeldCart, HoldCartInput,
    SOLD_MESSAGE, SettleInput, SharedRefusal,
};

/// Reads the call that a rush consists of, `["hold","cart","user",["product",1]]`, also with a
/// ticket, and returns the text after it. After `None`, the general way reads the call, or says
/// what is wrong.
#[inline]
pub(super) fn read_plain_hold(text: &str) -> Option<(AdapterCommand, &str)> {
    let (cart, rest) = plain_text(text.strip_prefix(r#"["hold",""#)?)?;
    let (user, rest) = plain_text(rest.strip_prefix(r#"",""#)?)?;
    let (product, rest) = plain_text(rest.strip_prefix(r#"",[""#)?)?;
    let [b'"', b',', digit @ b'1'..=b'9', b']', ..] = *rest.as_bytes() else { return None };
    let (ticket, rest) = match rest[4..].strip_prefix(']') {
        Some(rest) => (None, rest),
        None => {
            let (ticket, rest) = plain_text(rest[4..].strip_prefix(r#",{"ticket":""#)?)?;
            (Some(ticket), rest.strip_prefix(r#""}]"#)?)
        }
    };
    let hold = HoldCartInput::of_one_item([cart, user, product], (digit - b'0').into(), ticket)?;
    Some((AdapterCommand::HoldCart(hold), rest))
}

/// Splits a text before its first quote, backslash or control character. It looks at eight bytes at
/// once (S. Anderson: Bit Twiddling Hacks, "Determine if a word has a byte less than n").
#[inline]
fn plain_text(text: &str) -> Option<(&str, &str)> {
    const ONES: u64 = u64::MAX / 0xff;
    let below = |word: u64, byte: u64| word.wrapping_sub(ONES * byte) & !word & ONES << 7;
    let (words, rest) = text.as_bytes().as_chunks::<8>();
    for (nth, word) in words.iter().enumerate() {
        let word = u64::from_le_bytes(*word);
        let has = |byte: u8| below(word ^ (ONES * u64::from(byte)), 1);
        if let marks @ 1.. = below(word, b' '.into()) | has(b'"') | has(b'\\') {
            return text.split_at_checked(8 * nth + marks.trailing_zeros() as usize / 8);
        }
    }
    let len = rest.iter().position(|byte| matches!(byte, ..b' ' | b'"' | b'\\'))?;
    text.split_at_checked(8 * words.len() + len)
}

pub(super) fn read_short_call(call: &[Argument<'_>]) -> Result<AdapterCommand, ArgumentError> {
    match call {
        [Argument::Text("hold"), rest @ ..] => {
            HoldCartInput::from_short_call(rest).map(AdapterCommand::HoldCart)
        }
        [Argument::Text("settle"), rest @ ..] => {
            SettleInput::from_short_call(rest).map(AdapterCommand::Settle)
        }
        _ => Err(ArgumentError::new("call", "must start with hold or settle if it is an array")),
    }
}

/// Reads an array that needs copies of its strings. As in a body, no option can have two values.
pub(super) fn parse_short_call(text: &str) -> Result<AdapterCommand, HttpProblem> {
    let invalid = |error: serde_json::Error| {
        let detail = format!("the call is not valid JSON: {error}");
        HttpProblem::invalid(StatusCode::BAD_REQUEST, detail)
    };
    let mut values = Vec::new();
    for element in serde_json::from_str::<Vec<&RawValue>>(text).map_err(invalid)? {
        values.push(match element.get() {
            object if object.starts_with('{') => Json::Object(parse_body(object.as_bytes())?),
            other => serde_json::from_str(other).map_err(invalid)?,
        });
    }
    Ok(read_short_call(&values.iter().map(Argument::from).collect::<Vec<_>>())?)
}

/// Writes the answers to the short calls of one batch.
#[derive(Default)]
pub(super) struct ShortAnswers {
    /// The refusals whose documents the response has, each with its index there.
    refusals: Vec<(Arc<SharedRefusal>, usize)>,
}

impl ShortAnswers {
    /// `index` is that of the call among all calls of its batch.
    pub(super) fn write(&mut self, reply: BatchReply, index: usize, body: &mut String) {
        match reply {
            BatchReply::Refused(refusal) => self.write_refusal(refusal, index, body),
            BatchReply::Cart(cart) => write_held(&cart, body),
            BatchReply::Sold { repeated, order, .. } => {
                body.push_str(r#"["sold","#);
                write_string(&order, body);
                body.push_str(if repeated { r#",true,""# } else { r#",false,""# });
                body.push_str(&SOLD_MESSAGE);
                body.push_str(r#""]"#);
            }
            other => body.push_str(&match AdapterReply::from(other) {
                reply if reply.report.is_success => sluice_json::port::to_string(&reply),
                reply => HttpProblem::from(reply).into_body(),
            }),
        }
    }

    fn write_refusal(&mut self, refusal: Arc<SharedRefusal>, index: usize, body: &mut String) {
        if let Some((_, first)) = self.refusals.iter().find(|(it, _)| Arc::ptr_eq(it, &refusal)) {
            return body.push_str(itoa::Buffer::new().format(*first));
        }
        body.push_str(shared_document(&refusal));
        self.refusals.push((refusal, index));
    }
}

fn write_held(cart: &HeldCart, body: &mut String) {
    let mut digits = itoa::Buffer::new();
    body.push_str(r#"["held",""#);
    body.push_str(cart.reference.write_text(&mut [0; Reference::TEXT_LEN]));
    body.push_str("\",");
    write_string(cart.order.text().expect("no UUID has a #"), body);
    body.push(',');
    body.push_str(digits.format(cart.deadline_ms));
    body.push_str(",[");
    for (nth, item) in cart.items.iter().enumerate() {
        if nth > 0 {
            body.push(',');
        }
        match &item.round {
            Some(round) => {
                body.extend(["[\"", round.drop.as_str(), "\",", digits.format(round.slot_ms)]);
                body.push_str(if round.is_trial { ",true]" } else { ",false]" });
            }
            None => body.push_str("null"),
        }
    }
    body.push(']');
    if let Some(turn_ends_ms) = cart.turn_ends_ms {
        body.extend([",", digits.format(turn_ends_ms)]);
    }
    body.push(']');
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_plain_hold_and_its_mutations_have_the_command_of_the_general_way() {
        let long = format!(r#"["hold","{}","{1}",["{1}",9]]"#, "c".repeat(122), "é".repeat(64));
        let calls =
            [r#"["hold","cart-1","ada@example.com",["SNK-42",1]]"#, r#"["hold","1","7",["9",2]]"#];
        let with = |ticket| format!(r#"["hold","c","u",["p",1],{{"ticket":"{ticket}"}}]"#);
        let others = [long, with("A".repeat(150)), with(format!("air={}", "A".repeat(150)))];
        for call in calls.into_iter().chain(others.iter().map(String::as_str)) {
            assert!(read_plain_hold(call).is_some_and(|(_, rest)| rest.is_empty()), "{call}");
            for (at, old) in call.char_indices() {
                for new in
                    ["", "0", "00", " ", "\"", "\\", "\\n", "\0", "\x1f", "\x7f", "]", ",", "é"]
                {
                    let changed = [&call[..at], new, &call[at + old.len_utf8()..]].concat();
                    if let Some((command, rest)) = read_plain_hold(&changed) {
                        let read = &changed[..changed.len() - rest.len()];
                        assert_eq!(parse_short_call(read).ok(), Some(command), "{changed}");
                    }
                }
            }
        }
    }
}
