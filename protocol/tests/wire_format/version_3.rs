//! The bytes that version 3 adds. They are written by hand, and must not change.

use sluice_protocol::basket::ReturnedUnits;
use sluice_protocol::operation::{Operation, RequestItems};
use sluice_protocol::response::LedgerPosition;
use sluice_protocol::returns::ReturnTermsItem;
use sluice_protocol::{Answer, ProductId, ReservationState};
use zerocopy::IntoBytes;

#[test]
fn the_return_terms_have_their_bytes() {
    let item = [ReturnTermsItem::new(ProductId(42), Some(0x0102), Some(false))];
    let request = RequestItems::SetReturnTerms(&item);
    let bytes = [[42, 0, 0, 0, 0, 0, 0, 0], [2, 1, 0, 0, 0, 0, 0, 0], [3, 0, 0, 0, 0, 0, 0, 0]];
    assert_eq!((request.operation() as u8, request.bytes()), (0x70, bytes.as_flattened()));
    assert_eq!(ReturnTermsItem::new(ProductId(42), None, Some(true)).as_bytes()[16], 4);
    assert_eq!(Operation::QueryReturnTerms as u8, 0x71);
}

#[test]
fn the_details_of_answers_use_bytes_that_were_zero() {
    let at = LedgerPosition::default();
    let sold = Answer::already(at, ReservationState::Confirmed, 9, 0).with_order_returns(2, 5);
    assert_eq!((sold.as_bytes()[4], sold.numbers()), (5, [9, 0, 2]));
    assert_eq!(Answer::insufficient(at, 1, 0, 0).with_refusing_draw(3).as_bytes()[4], 3);
    assert_eq!(Answer::returned(at, 9, 1, true).as_bytes()[2], 4);
}

#[test]
fn the_return_of_a_folded_order_is_unverified_without_bit_3() {
    for (detail, is_unverified) in [(0, true), (8, false), (1 << 16, false)] {
        let units = ReturnedUnits::from_detail(detail);
        assert_eq!((units.is_unverified, units.detail()), (is_unverified, detail));
    }
}
