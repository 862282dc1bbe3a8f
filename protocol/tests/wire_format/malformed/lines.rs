//! Tests invalid bytes in the items of lines: reserved bytes, flags and truncated items. It also
//! reads arbitrary bytes as these items and their replies.
//!
//! Deliberately not here: numbers that only the ledger refuses.

use sluice_protocol::FrameType::{Reply, Request};
use sluice_protocol::limits::LINE_TIERS_MAX;
use sluice_protocol::line::{
    BeaconValueItem, ClaimItem, JoinLineItem, LinePhase, LineReply, PutLineItem, SignedReply,
};
use sluice_protocol::operation::Operation;
use sluice_protocol::request::parse_items;
use sluice_protocol::{DecodeError, FrameType};

use super::consumers::{assert_only_reserved_rejected, parse_rows};
use super::{access, assert_truncated_is_rejected};

/// Reads the body according to the kind of the frame, and calls the accessors that interpret its
/// bytes. It passes all other kinds to [`access::read`].
pub(super) fn read(kind: FrameType, body: &[u8]) -> Result<(), DecodeError> {
    match kind {
        Request(Operation::PutLine) => {
            for item in parse_items::<PutLineItem>(body)? {
                let (name, change) = (item.name, item.change());
                let again = PutLineItem::new(name, change, item.signing_key, item.ordering_key);
                assert_eq!(again.change(), change);
            }
        }
        Request(Operation::ClaimTicket) => {
            for item in parse_items::<ClaimItem>(body)? {
                drop((format!("{item:?}"), item.place.is_well_formed()));
            }
        }
        Reply(Operation::QueryLine) => {
            for view in parse_rows::<LineReply>(body).iter().filter_map(LineReply::view) {
                assert!(view.tiers.len() <= LINE_TIERS_MAX);
            }
        }
        Reply(Operation::JoinLine | Operation::ClaimTicket) => {
            for reply in parse_rows::<SignedReply>(body) {
                let _ =
                    (reply.place().claims(), reply.ticket().claims(), reply.answer.wait_stage());
            }
        }
        _ => return access::read(kind, body),
    }
    Ok(())
}

#[test]
fn truncated_items_of_lines_are_refused() {
    assert_truncated_is_rejected::<PutLineItem>();
    assert_truncated_is_rejected::<BeaconValueItem>();
    assert_truncated_is_rejected::<JoinLineItem>();
    assert_truncated_is_rejected::<ClaimItem>();
}

#[test]
fn every_reserved_bit_of_the_items_must_be_zero() {
    assert_only_reserved_rejected::<BeaconValueItem>(|_, _| None);
    assert_only_reserved_rejected::<JoinLineItem>(|at, _| (41..48).contains(&at).then_some(at));
    // The four lowest bits are defined.
    assert_only_reserved_rejected::<PutLineItem>(|at, bit| {
        ((44, 4)..(48, 0)).contains(&(at, bit)).then_some(44)
    });
}

/// A place comes from a buyer. If it could cause a fault, one buyer could close a connection that
/// an application server uses for all buyers.
#[test]
fn no_bit_of_a_place_causes_a_fault() {
    assert_only_reserved_rejected::<ClaimItem>(|at, _| (44..48).contains(&at).then_some(at));
}

#[test]
fn a_reply_needs_a_known_phase_and_has_a_limited_number_of_tiers() {
    let mut body = [0xff; size_of::<LineReply>()];
    assert_eq!(parse_rows::<LineReply>(&body)[0].view(), None);
    body[152] = LinePhase::Admitting as u8;
    assert_eq!(parse_rows::<LineReply>(&body)[0].view().unwrap().tiers.len(), LINE_TIERS_MAX);
}
