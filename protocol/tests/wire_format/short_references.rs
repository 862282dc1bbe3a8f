//! The text of a new reference.

use sluice_protocol::cart::cart_order_id;
use sluice_protocol::payment::Reference;
use sluice_protocol::response::LedgerPosition;
use sluice_protocol::{Answer, ReservationId};
use zerocopy::IntoBytes;

const TEXT: &str = "gJFiPDSnckGCmfOI4ARJHY4000001CxC";

/// Microseconds since 1970, at which a restored cluster goes on.
const IN_2027: u64 = 1_800_000_000_000_000;
const IN_2060: u64 = 2_870_000_000_000_000;

fn cart(name: &str) -> ReservationId {
    cart_order_id(name, 1).id()
}

#[test]
fn a_held_cart_has_the_documented_text() {
    assert!(include_str!("../../../docs/internals/protocol.md").contains(TEXT));
    let held = Answer::reserved(LedgerPosition::default(), 9, 8).of_cart(2, 3, 4);
    let long = held.reference_in(cart("A-1")).unwrap();
    let short = held.with_short_reference(true).reference_in(cart("A-1")).unwrap();
    assert_eq!(short.to_string(), TEXT);
    assert_eq!((long.to_string().len(), long), (44, short));
}

#[test]
fn each_hold_has_its_own_32_letters_and_digits() {
    let mut texts = std::collections::BTreeSet::new();
    for sequence in [1, 2, (1 << 34) - 1, 1 << 34, IN_2027, IN_2060] {
        for number in [1, 5, 6, 256, 257, u16::MAX - 1] {
            for version in [1, 7, 8, 1000] {
                let name = format!("cart-{number}-{version}");
                let long = Reference::new(cart(&name), sequence, number, version);
                let short = long.short_if(true);
                let text = short.to_string();
                assert!(text.len() == 32 && text.bytes().all(|it| it.is_ascii_alphanumeric()));
                let read: Reference = text.parse().unwrap();
                assert_eq!(read.as_bytes(), short.as_bytes());
                assert_eq!((read, read.cart(), read.sequence()), (long, cart(&name), sequence));
                assert!(read.suits(number, version));
                assert!(texts.insert(text));
            }
        }
    }
}

#[test]
fn no_changed_text_is_read() {
    let is_refused = |text: &[u8]| str::from_utf8(text).unwrap().parse::<Reference>().is_err();
    for name in 0..50 {
        let text =
            Reference::new(cart(&name.to_string()), IN_2027, 1, 1).short_if(true).to_string();
        for changed in [text.to_lowercase(), text.to_uppercase(), text[1..].to_owned()] {
            assert!(is_refused(changed.as_bytes()), "{changed}");
        }
        for at in 0..text.len() {
            let mut changed = text.clone().into_bytes();
            for other in (b'!'..=b'~').filter(|other| *other != text.as_bytes()[at]) {
                changed[at] = other;
                assert!(is_refused(&changed), "{text} at {at}");
            }
            let mut swapped = text.clone().into_bytes();
            swapped.swap(at, at.saturating_sub(1));
            assert!(
                at == 2 || swapped == text.as_bytes() || is_refused(&swapped),
                "{text} at {at}"
            );
        }
    }
}
