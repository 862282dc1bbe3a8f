//! `POST /v1/batch` with a shop's frame as its body, and the frame with its answers.
//! `docs/reference/shop-frame.md` has the format.

use std::sync::Arc;

use hyper::StatusCode;
use sluice_client::{Reference, SaleName};
use sluice_protocol::report::{ReportStatus, StatusClass};

use super::attempts::folded;
use super::problem::{HttpProblem, shared_document};
use crate::command::{AdapterReply, BatchReply, CallFrame, HeldCart, SOLD_MESSAGE, SharedRefusal};

/// The media type of both frames.
pub(super) const SHOP_FRAME: &str = "application/vnd.sluice.shop";

/// The first number of an answer. Any higher one names a document among the shared texts.
const HELD: u64 = 0;
const SOLD: u64 = 1;
const FIRST_DOCUMENT: u64 = 2;

/// What a shared text of a response stands for.
enum SharedText {
    Refusal(Arc<SharedRefusal>),
    Drop(Option<SaleName>),
    SoldMessage,
    /// No later answer has it.
    Own,
}

struct AnswerWriter {
    bytes: Vec<u8>,
    shared: Vec<SharedText>,
    /// How many calls lack an answer of the leader, and the reply that is true for all of them.
    unanswered: usize,
    outage: Option<AdapterReply>,
}

/// Whether this `Content-Type` announces a frame.
pub(super) fn is_frame_type(content_type: Option<&[u8]>) -> bool {
    content_type.is_some_and(|name| name.eq_ignore_ascii_case(SHOP_FRAME.as_bytes()))
}

/// `attempt` is the number in the header `Sluice-Attempt`.
pub(crate) fn read_frame(body: &[u8], attempt: Option<u64>) -> Result<CallFrame, HttpProblem> {
    CallFrame::read(body, attempt.map_or(0, folded))
        .map_err(|fault| HttpProblem::invalid(StatusCode::BAD_REQUEST, fault))
}

/// Takes one reply for each valid call. If none has an answer, the whole request gets a 503, so
/// that a load balancer tries another node.
pub(crate) fn answer_frame(
    mut frame: CallFrame,
    replies: &mut dyn Iterator<Item = BatchReply>,
) -> Result<Vec<u8>, HttpProblem> {
    let call_count = frame.len() + frame.mistakes.len();
    let mut mistakes = std::mem::take(&mut frame.mistakes).into_iter().peekable();
    let bytes = Vec::with_capacity(1024);
    let mut writer = AnswerWriter { bytes, shared: Vec::new(), unanswered: 0, outage: None };
    for index in 0..=frame.len() {
        while let Some((_, mistake)) = mistakes.next_if(|(before, _)| *before == index) {
            writer.document(&HttpProblem::from(mistake).into_body());
        }
        if index < frame.len() {
            writer.answer(replies.next().expect("each call has a reply"));
        }
    }
    match writer.outage {
        Some(outage) if writer.unanswered == call_count => Err(outage.into()),
        _ => Ok(writer.bytes),
    }
}

impl AnswerWriter {
    #[inline]
    fn answer(&mut self, reply: BatchReply) {
        match reply {
            BatchReply::Refused(refusal) => {
                let is_it =
                    |it: &_| matches!(it, SharedText::Refusal(it) if Arc::ptr_eq(it, &refusal));
                if self.name_shared(FIRST_DOCUMENT, is_it) {
                    self.text(shared_document(&refusal));
                    self.shared.push(SharedText::Refusal(refusal));
                }
            }
            BatchReply::Cart(cart) => self.held(&cart),
            BatchReply::Sold { repeated, order, .. } => {
                self.number(SOLD);
                self.text(&order);
                self.number(repeated.into());
                if self.name_shared(0, |it| matches!(it, SharedText::SoldMessage)) {
                    self.text(&SOLD_MESSAGE);
                    self.shared.push(SharedText::SoldMessage);
                }
            }
            BatchReply::Other(reply) if reply.report.is_success => {
                self.document(&sluice_json::port::to_string(&reply));
            }
            BatchReply::Other(reply) => self.problem(reply),
        }
    }

    fn held(&mut self, cart: &HeldCart) {
        self.number(HELD);
        self.text(cart.reference.write_text(&mut [0; Reference::TEXT_LEN_MAX]));
        self.number(cart.number().into());
        self.number(cart.deadline_ms);
        self.number(cart.turn_ends_ms.unwrap_or(0));
        for item in &cart.items {
            let drop = item.round.map(|round| round.drop);
            if self.name_shared(0, |it| matches!(it, SharedText::Drop(other) if *other == drop)) {
                self.text(drop.as_ref().map_or("", SaleName::as_str));
                self.shared.push(SharedText::Drop(drop));
            }
            self.number(item.round.map_or(0, |round| round.slot_ms));
        }
    }

    fn problem(&mut self, reply: AdapterReply) {
        let status = reply.report.status;
        if status.class() == StatusClass::Unanswered {
            self.unanswered += 1;
            if self.outage.is_none() || status == ReportStatus::OutcomeUnknown {
                self.outage = Some(reply.clone());
            }
        }
        self.document(&HttpProblem::from(reply).into_body());
    }

    fn document(&mut self, json: &str) {
        self.number(FIRST_DOCUMENT + self.shared.len() as u64);
        self.text(json);
        self.shared.push(SharedText::Own);
    }

    /// Writes `first` plus the index of a shared text. Returns whether it is new, and must follow.
    #[inline]
    fn name_shared(&mut self, first: u64, is_it: impl Fn(&SharedText) -> bool) -> bool {
        let known = self.shared.iter().rposition(is_it);
        self.number(first + known.unwrap_or(self.shared.len()) as u64);
        known.is_none()
    }

    fn text(&mut self, text: &str) {
        self.number(text.len() as u64);
        self.bytes.extend_from_slice(text.as_bytes());
    }

    #[inline]
    fn number(&mut self, mut number: u64) {
        while number >= 0x80 {
            self.bytes.push(number as u8 | 0x80);
            number >>= 7;
        }
        self.bytes.push(number as u8);
    }
}
