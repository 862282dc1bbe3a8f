//! Tests tickets and keys: the test vector of `docs/internals/protocol.md`, signatures, the text
//! forms, and that `Debug` prints nothing with which an attacker could buy.
//!
//! Python's `hmac` and `base64` computed the bytes, the text and the fingerprint of the test
//! vector. Deliberately not here: the checks of a ticket against a request, which the server makes.

use proptest::prelude::*;
use sluice_protocol::sale::{SaleKeyItem, SaleName};
use sluice_protocol::ticket::{
    KeySecret, TICKET_LEN, Ticket, TicketClaims, TicketKey, TicketTextError,
};
use sluice_protocol::{ReservationId, UserId};

use crate::page;

pub(crate) const KEY_ID: u32 = 3;
pub(crate) const RESERVATION: ReservationId =
    ReservationId(0x01a1_ca7a_ae00_7000_8000_0000_0000_00a1);
const SECRET: &str = "000102030405060708090a0b0c0d0e0f101112131415161718191a1b1c1d1e1f";
const FINGERPRINT: u64 = 0xe85c_269b_e99e_64ca;
const DIGITS: &str = "\
    01020000030000006c61756e63680000000000000000000000000000000000000000000000000000\
    070000000000000000ae7acaa1010000c0d583caa1010000a100000000000080007000ae7acaa101\
    be445e8e45a4e2eb16bab80a721566bf32df7cd128ced2515b7051662bd0fead";
const TEXT: &str = "\
    AQIAAAMAAABsYXVuY2gAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAcAAAAAAAAAAK56yqEBAAD\
    A1YPKoQEAAKEAAAAAAACAAHAArnrKoQG-RF6ORaTi6xa6uApyFWa_Mt980SjO0lFbcFFmK9D-rQ";

pub(crate) fn secret() -> KeySecret {
    KeySecret(std::array::from_fn(|at| at as u8))
}

pub(crate) fn key() -> TicketKey {
    TicketKey::new(KEY_ID, &secret())
}

pub(crate) fn claims() -> TicketClaims {
    TicketClaims {
        sale: SaleName::new("launch").expect("the name is valid"),
        user: UserId(7),
        tier: 2,
        earliest_ms: 1_794_398_400_000,
        latest_ms: 1_794_399_000_000,
        reservation: Some(RESERVATION),
    }
}

/// The ticket of the test vector.
pub(crate) fn ticket() -> Ticket {
    key().sign(&claims())
}

#[test]
fn the_claims_of_the_test_vector_give_its_bytes_and_its_text() {
    assert_eq!(page::digits_of(&ticket().to_bytes()), DIGITS);
    assert_eq!(ticket().to_string(), TEXT);
    assert_eq!(key().fingerprint(), FINGERPRINT);
}

#[test]
fn the_text_of_the_test_vector_is_a_valid_ticket() {
    let ticket: Ticket = TEXT.parse().unwrap();
    assert_eq!((ticket.key_id(), ticket.claims()), (KEY_ID, claims()));
    assert!(ticket.is_well_formed());
    assert!(TicketKey::new(KEY_ID, &SECRET.parse().unwrap()).has_signed(&ticket));
}

#[test]
fn the_documentation_shows_the_test_vector() {
    let claims = claims();
    let expected = [
        ("secret", SECRET.to_owned()),
        ("key_id", KEY_ID.to_string()),
        ("fingerprint", format!("{FINGERPRINT:#018x}")),
        ("sale", claims.sale.to_string()),
        ("user", claims.user.0.to_string()),
        ("tier", claims.tier.to_string()),
        ("earliest_ms", claims.earliest_ms.to_string()),
        ("latest_ms", claims.latest_ms.to_string()),
        ("reservation", format!("{:032x}", RESERVATION.0)),
        ("text", TEXT.to_owned()),
    ];
    let expected = expected.map(|(name, value)| vec![name.to_owned(), value]);
    assert_eq!(page::table("test vector"), expected);
    assert_eq!(page::digits_of(&page::blocks(&page::text(), "text")["ticket"]), DIGITS);
}

#[test]
fn every_flipped_bit_of_a_ticket_fails_the_signature() {
    let (key, bytes) = (key(), ticket().to_bytes());
    assert!(key.has_signed(&Ticket::from_bytes(bytes)));
    for bit in 0..TICKET_LEN * 8 {
        let mut damaged = bytes;
        damaged[bit / 8] ^= 1 << (bit % 8);
        assert!(!key.has_signed(&Ticket::from_bytes(damaged)), "bit {bit}");
    }
}

#[test]
fn every_flipped_bit_of_the_secret_gives_another_key() {
    let ticket = ticket();
    for bit in 0..size_of::<KeySecret>() * 8 {
        let mut secret = secret();
        secret.0[bit / 8] ^= 1 << (bit % 8);
        let other = TicketKey::new(KEY_ID, &secret);
        assert!(!other.has_signed(&ticket), "bit {bit}");
        assert_ne!(other.fingerprint(), FINGERPRINT, "bit {bit}");
    }
}

#[test]
fn a_ticket_with_another_version_or_a_reserved_bit_is_malformed() {
    for (at, bit) in [0, 2, 3].into_iter().flat_map(|at| (0..8).map(move |bit| (at, bit))) {
        let mut bytes = ticket().to_bytes();
        bytes[at] ^= 1 << bit;
        assert!(!Ticket::from_bytes(bytes).is_well_formed(), "byte {at}, bit {bit}");
    }
}

#[test]
fn the_reservation_id_of_a_ticket_must_have_the_time_of_the_earliest_use() {
    let one_ms = 1 << 80;
    for (id, is_well_formed) in [
        (None, true),
        (Some(RESERVATION.0), true),
        (Some(RESERVATION.0 + one_ms), false),
        (Some(RESERVATION.0 - one_ms), false),
        // The same bits with the version 4 contain no time.
        (Some(RESERVATION.0 ^ (3 << 76)), false),
    ] {
        let ticket = key().sign(&TicketClaims { reservation: id.map(ReservationId), ..claims() });
        assert_eq!(ticket.is_well_formed(), is_well_formed, "{id:x?}");
    }
}

#[test]
fn bad_texts_are_not_tickets() {
    let with_first = |first: &str| format!("{first}{}", &TEXT[1..]);
    for (flaw, text) in [
        ("empty", String::new()),
        ("padding", format!("{TEXT}==")),
        ("one byte too few", TEXT[..148].to_owned()),
        ("one character too few", TEXT[..149].to_owned()),
        ("one byte too many", format!("{TEXT}A")),
        ("the last four bits are not zero", format!("{}B", &TEXT[..149])),
        ("a line break", format!("{TEXT}\n")),
        ("a space", format!(" {TEXT}")),
        ("plus of the other alphabet", with_first("+")),
        ("slash of the other alphabet", with_first("/")),
        ("not ASCII", with_first("é")),
        ("hexadecimal digits", DIGITS.to_owned()),
    ] {
        assert_eq!(text.parse::<Ticket>(), Err(TicketTextError::Ticket), "{flaw}");
    }
}

#[test]
fn a_secret_is_exactly_64_hexadecimal_digits() {
    assert_eq!(SECRET.parse(), Ok(secret()));
    assert_eq!(SECRET.to_uppercase().parse(), Ok(secret()));
    let with_first = |first: &str| format!("{first}{}", &SECRET[1..]);
    for text in [
        String::new(),
        SECRET[1..].to_owned(),
        format!("{SECRET}0"),
        format!("{SECRET}\n"),
        format!("0x{SECRET}"),
        with_first("g"),
        with_first("+"),
        with_first("é"),
    ] {
        assert_eq!(text.parse::<KeySecret>(), Err(TicketTextError::Secret), "{text:?}");
    }
}

#[test]
fn debug_output_does_not_depend_on_the_secret() {
    let print = |secret: KeySecret| {
        let key = TicketKey::new(KEY_ID, &secret);
        let item = SaleKeyItem::new(claims().sale, KEY_ID, secret);
        format!("{secret:?} {key:?} {item:?}")
    };
    assert_eq!(print(secret()), print(KeySecret([0xff; 32])));
}

#[test]
fn debug_output_does_not_depend_on_the_signature() {
    let other = TicketKey::new(KEY_ID, &KeySecret([0xff; 32])).sign(&claims());
    assert_ne!(other, ticket());
    assert_eq!(format!("{other:?}"), format!("{:?}", ticket()));
    assert!(format!("{other:?}").contains("launch"), "the claims are shown");
}

proptest! {
    #[test]
    fn tickets_round_trip_through_text(bytes in any::<[u8; TICKET_LEN]>()) {
        let text = Ticket::from_bytes(bytes).to_string();
        prop_assert_eq!(text.len(), 150);
        prop_assert!(text.bytes().all(|byte| byte.is_ascii_alphanumeric() || b"-_".contains(&byte)));
        prop_assert_eq!(text.parse().map(Ticket::to_bytes), Ok(bytes));
    }
}
