//! Tests the `Debug` of requests, which the audit log prints.

use sluice_protocol::ProductId;
use sluice_protocol::line::{ClaimItem, PutLineItem, SignedReply};
use sluice_protocol::operation::{Operation, RequestItems};
use sluice_protocol::request::{PUT_KEEP_HOLD, ProductTerms, PutProductItem};
use sluice_protocol::sale::{SaleKeyItem, SaleName, SaleProductItem};
use sluice_protocol::ticket::KeySecret;
use zerocopy::{FromBytes, FromZeros};

#[test]
fn an_item_shows_its_numbers_and_the_names_of_its_flags_but_no_reserved_bytes() {
    let item = PutProductItem::new(ProductId(42), None, ProductTerms::default());
    assert_eq!(
        format!("{:?}", RequestItems::PutProduct(&[item.keeping(PUT_KEEP_HOLD)])),
        "PutProduct([PutProductItem { product: 42, stock: 0, opens_ms: 0, closes_ms: 0, \
         per_user_limit: 0, hold_ms: 900000, flags: PUT_MUST_EXIST | PUT_KEEP_HOLD }])"
    );
    let item = SaleKeyItem::new(SaleName::new("drop").unwrap(), 9, KeySecret([0xab; 32]));
    assert_eq!(format!("{item:?}"), r#"SaleKeyItem { name: "drop", key_id: 9, secret: hidden }"#);
}

#[test]
fn a_name_cannot_forge_a_line_of_the_log() {
    let mut bytes = [0; 32];
    bytes[..7].copy_from_slice(b"a\"\n\x1b\xff\0b");
    let item = SaleProductItem::new(bytes.into(), ProductId(1));
    let expected = r#"SaleProductItem { name: "a\"\n\x1b\xff\x00b", product: 1 }"#;
    assert_eq!(format!("{item:?}"), expected);
    assert_eq!(format!("{:?}", item.name), r#"SaleName("a\"\n\x1b\xff\x00b")"#);
}

/// The offsets are counted by hand, so that they check the declarations.
#[test]
fn a_request_shows_each_byte_except_those_of_keys_and_signatures() {
    for &operation in Operation::ALL {
        let len = operation.declaration().item_len;
        let expected = match operation {
            Operation::AddSaleKey | Operation::RemoveSaleKey => 40..size_of::<SaleKeyItem>(),
            Operation::PutLine => 104..size_of::<PutLineItem>(),
            Operation::HoldPurchaseWithTicket => 144..176,
            Operation::ClaimTicket | Operation::ClaimItems | Operation::LeaveLine => {
                128..size_of::<ClaimItem>()
            }
            Operation::BindTicket => 88..120,
            Operation::MovePlace | Operation::MovePlaceToTier => 136..168,
            Operation::StageDrop => 16..512,
            // The last 64 bytes are the author. The audit log has the real account instead.
            Operation::CommitDrop => 56..152,
            // The audit log has the message as a text instead.
            Operation::SteerSale => 176..440,
            _ => 0..0,
        };
        // The reserved bytes of tickets, places and events are not checked, and not shown.
        let unchecked = match operation {
            Operation::HoldPurchaseWithTicket => 66..68,
            Operation::ClaimTicket | Operation::ClaimItems | Operation::LeaveLine => 52..56,
            Operation::MovePlace | Operation::MovePlaceToTier => 60..64,
            Operation::BindTicket => 10..12,
            Operation::Nak => 123..124,
            _ => 0..0,
        };
        let text = |body: &[u8]| Some(format!("{:?}", RequestItems::parse(operation, body).ok()?));
        let is_hidden = |at: &usize| {
            let mut body = vec![0; len];
            body[*at] = 1;
            text(&body) == text(&vec![0; len])
        };
        let hidden: Vec<_> = (0..len).filter(is_hidden).collect();
        assert_eq!(hidden, unchecked.chain(expected).collect::<Vec<_>>(), "{operation:?}");
    }
}

#[test]
fn a_reply_shows_neither_a_place_nor_a_ticket() {
    let mut bytes = [0xab; size_of::<SignedReply>()];
    bytes[..48].fill(0);
    let reply = SignedReply::read_from_bytes(&bytes).unwrap();
    assert_eq!(format!("{reply:?}"), format!("{:?}", SignedReply::new_zeroed()));
}
