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
    body.push_str(cart.reference.write_text(&mut [0; Reference::TEXT_LEN_MAX]));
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
