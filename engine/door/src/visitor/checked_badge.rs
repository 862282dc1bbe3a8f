//! A badge whose signature was checked, and the headers that tell the shop about it.
//!
//! Each request checks its badge anew, and formats the headers on the stack. A table of checked
//! badges gains nothing in a crowd: it outgrows the caches of the processor, and a lookup then
//! takes as long as the check.

use std::borrow::Cow;

use base64::Engine;
use base64::engine::general_purpose::URL_SAFE_NO_PAD;
use hyper::header::{HeaderName, HeaderValue};
use percent_encoding::{AsciiSet, CONTROLS, utf8_percent_encode};
use sluice_client::{ReservationId, Ticket, UserId, UserKey};
use sluice_protocol::ticket::TICKET_LEN;
use zerocopy::IntoBytes;

use super::badge::Badge;
use super::keys::DoorKeys;

const VISITOR_HEADER: HeaderName = HeaderName::from_static("sluice-visitor");
const TURN_HEADER: HeaderName = HeaderName::from_static("sluice-turn");

const UNSAFE_IN_HEADER: &AsciiSet = &CONTROLS.add(b' ').add(b'%');

/// A genuine badge, which may have expired.
pub(crate) struct CheckedBadge {
    pub(crate) badge: Badge,
    pub(crate) user: UserId,
}

impl CheckedBadge {
    /// The box keeps the future of each request small.
    pub(crate) fn open(sealed: &[u8], keys: &DoorKeys) -> Option<Box<Self>> {
        let badge = Badge::open(sealed, keys)?;
        Some(Box::new(Self { user: UserKey::from(badge.visitor.as_str()).id(), badge }))
    }

    /// The headers that tell the shop about the visitor.
    pub(crate) fn headers(&self) -> [(HeaderName, HeaderValue); 2] {
        [visitor_header(&self.badge.visitor), (TURN_HEADER, format_turn(self.badge.turn))]
    }

    /// Adds its ticket to the value of `Sluice-Tickets`.
    pub(crate) fn list_ticket(&self, sale: &str, list: &mut Vec<u8>) {
        let Some(ticket) = &self.badge.ticket else { return };
        let separator = if list.is_empty() { "" } else { "&" };
        let parts = [separator.as_bytes(), sale.as_bytes(), b"=", &ticket_text(ticket)];
        list.reserve_exact(parts.iter().map(|part| part.len()).sum());
        parts.iter().for_each(|part| list.extend_from_slice(part));
    }
}

pub(crate) fn visitor_header(visitor: &str) -> (HeaderName, HeaderValue) {
    (VISITOR_HEADER, format_visitor(visitor))
}

fn format_visitor(visitor: &str) -> HeaderValue {
    to_header(Cow::from(utf8_percent_encode(visitor, UNSAFE_IN_HEADER)).as_bytes())
}

fn format_turn(turn: ReservationId) -> HeaderValue {
    let digit = |half: u8| b"0123456789abcdef"[usize::from(half)];
    let pairs = turn.0.to_be_bytes().map(|byte| [digit(byte >> 4), digit(byte & 15)]);
    to_header(pairs.as_flattened())
}

fn ticket_text(ticket: &Ticket) -> [u8; (4 * TICKET_LEN).div_ceil(3)] {
    let mut text = [0; _];
    URL_SAFE_NO_PAD.encode_slice(ticket.as_bytes(), &mut text).expect("the text has this length");
    text
}

fn to_header(text: &[u8]) -> HeaderValue {
    HeaderValue::from_bytes(text).expect("the text is ASCII")
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_headers_have_the_usual_texts_of_their_values() {
        let turn = ReservationId(0x0123_4567_89ab_cdef << 60);
        let ticket = Ticket::from_bytes(std::array::from_fn(|nth| 255 - nth as u8));
        assert_eq!(format_turn(turn), turn.to_string());
        assert_eq!(ticket_text(&ticket), ticket.to_string().as_bytes());
        assert_eq!(format_visitor("é 1%"), "%C3%A9%201%25");
    }
}
