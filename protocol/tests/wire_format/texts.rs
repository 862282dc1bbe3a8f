//! The bytes of texts and the numbers of names. They are written by hand, and must not change.

use sluice_protocol::PROTOCOL_VERSION_MAX;
use sluice_protocol::basket::{OrderLink, line_id};
use sluice_protocol::header::{Header, complete_frame};
use sluice_protocol::limits::TEXT_REQUEST_BODY_MAX;
use sluice_protocol::operation::Operation;
use sluice_protocol::text::{TextFields, TextList};
use sluice_protocol::{
    DecodeError, FrameType, HEADER_LEN, ProductKey, ReservationId, ReservationKey, TextError,
    Texts, TraceParent, UserKey,
};

/// Parses a frame with `count` items of zeros, and these bytes after them.
fn parse(operation: Operation, count: usize, texts: &[u8]) -> Result<TextList, DecodeError> {
    let mut frame = vec![0; HEADER_LEN + count * operation.declaration().item_len];
    frame.extend_from_slice(texts);
    complete_frame(
        &mut frame,
        FrameType::Request(operation),
        PROTOCOL_VERSION_MAX,
        count as u16,
        0,
        1,
    );
    let header = Header::parse(&frame)?.expect("the frame has a whole header");
    header.check_body(&frame)?;
    Ok(header.split_body(&frame[HEADER_LEN..])?.1)
}

#[test]
fn each_item_has_one_entry() {
    let bytes = b"\0\0\0\0\0\x03\x02\x01\x02\0SKUme7\xff\0\0\0\0\0\0";
    let list = parse(Operation::HoldPurchase, 3, bytes).unwrap();
    let texts =
        TextFields { product: b"SKU", user: b"me", id: b"7", note: b"\xff\0", ..TextFields::NONE };
    assert_eq!([0, 1, 2].map(|item| list.get(item)), [TextFields::NONE, texts, TextFields::NONE]);
    let mut encoded = Vec::new();
    list.encode(3, &mut encoded);
    assert_eq!(encoded, bytes);
    for count in [2, 4] {
        assert_eq!(parse(Operation::HoldPurchase, count, bytes), Err(DecodeError::BadText));
    }
}

#[test]
fn a_request_has_only_its_declared_texts() {
    let id = b"\0\0\x01\0\0x";
    assert!(parse(Operation::Confirm, 1, id).is_ok());
    assert_eq!(parse(Operation::QueryProduct, 1, id), Err(DecodeError::BadText));
    assert!(matches!(parse(Operation::Seal, 1, id), Err(DecodeError::BadLength { .. })));
}

#[test]
fn a_text_that_cannot_be_a_name_is_a_fault() {
    let (none, long) = (TextFields::NONE, [b'a'; 257]);
    for texts in [
        TextFields { product: b"1234", ..none },
        TextFields { user: b"0", ..none },
        TextFields { id: b"01990000-0000-7000-8000-0000000000a1", ..none },
        TextFields { product: b"\xff", ..none },
        TextFields { user: b"a\0", ..none },
        TextFields { id: &long[..129], ..none },
        TextFields { note: &long, ..none },
    ] {
        let mut bytes = Vec::new();
        texts.encode(&mut bytes);
        assert_eq!(
            parse(Operation::HoldPurchase, 1, &bytes),
            Err(DecodeError::BadText),
            "{texts:?}"
        );
    }
    let too_long = parse(Operation::HoldPurchase, 1, &vec![0; TEXT_REQUEST_BODY_MAX]);
    assert!(matches!(too_long, Err(DecodeError::BodyTooLong { .. })));
}

#[test]
fn only_a_plain_number_is_a_number() {
    for number in ["0", "1234", "18446744073709551615"] {
        assert_eq!(ProductKey::from(number), number.parse::<u64>().unwrap().into());
    }
    for text in ["01234", "00", "+1", "-1", "1.0", " 1", "1 ", "18446744073709551616", "١"] {
        assert_eq!(text.parse::<ProductKey>().unwrap().text(), Some(text));
        assert_eq!(text.parse::<UserKey>().unwrap().to_string(), text);
    }
    let errors = [String::new(), "é".repeat(65), "a\0".into()]
        .map(|text| text.parse::<UserKey>().unwrap_err());
    assert_eq!(errors, [TextError::Empty, TextError::TooLong(130), TextError::Nul]);
}

#[test]
fn the_numbers_of_texts_are_the_documented_hashes() {
    let page = include_str!("../../../docs/internals/protocol.md");
    let (user, id) = (UserKey::from("ada").id(), ReservationKey::from("2026-000123").id());
    assert!(page.contains(&format!("`ada` is {user}")) && page.contains(&format!("`{id}`")));
    assert!((0..1000).all(|n| ReservationKey::from(n.to_string()).id().created_ms().is_none()));
    let uuid = ReservationKey::from("01990000-0000-7000-8000-0000000000A1");
    assert_eq!((uuid.text(), uuid.id().0), (None, 0x01990000_0000_7000_8000_0000000000a1));
}

#[test]
fn the_highest_bit_of_the_last_length_announces_the_order() {
    let link = b"\xa1\0\0\0\0\0\0\0\0\0\0\0\0\0\0\0\x02\0\x03\0\x04\x01\x01\0";
    let bytes = [&b"\0\0\x01\0\x80R\x1b"[..], link, b"A-2"].concat();
    let list = parse(Operation::Return, 1, &bytes).unwrap();
    let expected = OrderLink::new(ReservationId(0xa1), 2, 3, 260, true);
    assert_eq!((list.get(0).id, list.get(0).link()), (&b"R"[..], Some((expected, &b"A-2"[..]))));
    let mut encoded = Vec::new();
    list.encode(1, &mut encoded);
    assert_eq!(encoded, bytes);
    assert_eq!(parse(Operation::HoldPurchase, 1, &bytes), Err(DecodeError::BadText));
    assert_eq!(parse(Operation::Return, 1, &bytes[..6]), Err(DecodeError::BadText));

    // With 56 bytes, the name has 32 hexadecimal digits, so it belongs into the item.
    let is_valid = |len: &u8| {
        let bytes = [vec![0, 0, 0, 0, 0x80, *len], vec![b'a'; (*len).into()]].concat();
        parse(Operation::Return, 1, &bytes).is_ok()
    };
    assert!((0..=255).filter(is_valid).eq((24..56).chain(57..=152)));
}

/// `line_id` of the Python client has computed these ids.
#[test]
fn the_ids_of_lines_are_the_documented_hashes() {
    let order = ReservationKey::from("2026-000123").id();
    assert_eq!(line_id(order, 1, 1), order);
    assert_eq!(line_id(order, 1, 2).to_string(), "1e4d876451eb8493a978d164a7214f35");
    assert_eq!(line_id(order, 2, 1).to_string(), "d3a688821a6182e3a257bcb4199c167f");
    assert_eq!(line_id(order, 1000, 900).to_string(), "c11c00885f8b81bf8f0567899eace33c");
    assert!(crate::page::text().contains(&format!("`{}`", line_id(order, 1, 2))));
}

#[test]
fn bit_14_of_the_last_length_announces_the_trace() {
    let bytes = b"\0\0\x01\0\x40R0123456789:;<=>?@ABCDEFG\x01";
    let text = "00-303132333435363738393a3b3c3d3e3f-4041424344454647-01";
    let list = parse(Operation::Confirm, 1, bytes).unwrap();
    assert_eq!(Texts::from(list.get(0)).traceparent().unwrap().to_string(), text);
    let mut encoded = Vec::new();
    TextFields { id: b"R", trace: Some(&text.parse().unwrap()), ..TextFields::NONE }
        .encode(&mut encoded);
    assert_eq!(encoded, bytes);
    assert_eq!(parse(Operation::Confirm, 1, &bytes[..30]), Err(DecodeError::BadText));
    assert_eq!(parse(Operation::Restock, 1, bytes), Err(DecodeError::BadText));
    let zeros = parse(Operation::Confirm, 1, &[&bytes[..6], &[0; 25]].concat()).unwrap();
    assert_eq!(Texts::from(zeros.get(0)).traceparent(), None);
}

#[test]
fn a_traceparent_is_read_by_the_rules_of_the_w3c() {
    let fill = |form: &str| form.replace('T', &"4b".repeat(16)).replace('P', "00f067aa0ba902b7");
    let read = |form: &str| fill(form).parse().ok().map(|it: TraceParent| it.to_string());
    for (form, expected) in [
        ("00-T-P-00", "00-T-P-00"),
        (" \t00-T-P-ff\t ", "00-T-P-ff"),
        ("01-T-P-01", "00-T-P-01"),
        ("fe-T-P-ff-more", "00-T-P-03"),
    ] {
        assert_eq!(read(form), Some(fill(expected)));
    }
    let invalid = "ff-T-P-01 00-T-P-01- 00-T-P-01,00-T-P-01 01-T-P-01.x 00-T-P-0A 00-T-P-+1 00-T-P-1 \
        0g-T-P-01 00_T-P-01 00-T_P-01 00-T-P_01 00-P-T-01 00-T-P-é 00-T-0000000000000000-01 \
        00-00000000000000000000000000000000-P-01 ";
    invalid.split(' ').for_each(|form| assert_eq!(read(form), None, "{form}"));
}
