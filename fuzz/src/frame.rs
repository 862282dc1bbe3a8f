//! Parses arbitrary bytes as one frame. The parser must return the faults that the specification
//! requires, and must not allocate memory. A decoded frame must encode to the same bytes.
//!
//! The first byte selects whether the other bytes are used unchanged, or get a valid header and
//! checksum. With a valid header, the fuzzer reaches the later checks. Deliberately not here: the
//! valid order of frames. The fuzz target `session` tests it.

use sluice_protocol::handshake::{Hello, ProtocolFault, Welcome};
use sluice_protocol::header::{Header, complete_frame};
use sluice_protocol::limits_request::RaiseLimitsItem;
use sluice_protocol::operation::{Operation, RequestItems};
use sluice_protocol::request::{
    self, ListProductsItem, PUT_MUST_EXIST, ProductIdItem, PutProductItem, RequestItem,
    ReservationIdItem, StockChangeItem,
};
use sluice_protocol::response::{
    self, Answer, ProductRecord, ProductReply, ProductView, ReservationRecord, ReservationReply,
    ReservationView,
};
use sluice_protocol::text::TextFields;
use sluice_protocol::{DecodeError, FrameType};
use zerocopy::{FromBytes, Immutable, IntoBytes, KnownLayout, Unaligned};

use crate::{allocations, reference};

mod access;
mod consumers;
mod lines;
mod purchases;

/// The fuzz target: compares the parser with the reference implementation.
pub fn target(data: &[u8]) {
    let Some((mode, bytes)) = data.split_first() else { return };
    let mut bytes = bytes.to_vec();
    if mode & 1 == 1 {
        reference::correct_header(&mut bytes);
    }
    if bytes.get(8).is_some_and(|kind| reference::is_retired(*kind)) {
        return;
    }
    let (header, allocated) = allocations::allocated_by(|| Header::parse(&bytes));
    assert_eq!(allocated, 0, "parsing a header does not allocate");
    let expected = reference::parse_header(&bytes);
    assert_eq!(header.as_ref().err().map(fault_code), expected.as_ref().err().copied());
    let (Ok(Some(header)), Ok(Some(expected))) = (header, expected) else { return };
    assert_eq!((header.kind.byte(), header.length as usize), (expected.row.kind, expected.length));
    let (low, high) = expected.row.count;
    assert_eq!(header.kind.item_count_range(), (low.into(), high.into()));
    assert_eq!(header.kind.item_len().unwrap_or(0), expected.row.item_len);
    assert_eq!(header.kind.body_len_max(), expected.row.body_max);
    if let Some(frame) = bytes.get(..header.frame_len()) {
        check_frame(&header, &expected, frame);
    }
}

fn fault_code(error: &DecodeError) -> u16 {
    error.code() as u16
}

/// The texts of an item, in the form of the reference.
pub(crate) fn to_item_texts(texts: TextFields<'_>) -> reference::texts::ItemTexts {
    let TextFields { product, user, id, note, order, keys, round, payment, trace } = texts;
    let trace = trace.map_or(&[][..], IntoBytes::as_bytes);
    [product, user, id, note, order, keys.as_bytes(), round, payment, trace].map(Vec::from)
}

/// Compares the results for a frame that is complete. Both parsers have accepted its header.
fn check_frame(header: &Header, reference_header: &reference::ReferenceHeader, frame: &[u8]) {
    let (result, allocated) = allocations::allocated_by(|| header.check_body(frame));
    assert_eq!(allocated, 0, "checking a body does not allocate");
    assert_eq!(
        result.as_ref().err().map(fault_code),
        reference::check_body(reference_header, frame).err()
    );
    if result.is_err() {
        return;
    }
    let mut reencoded = frame.to_vec();
    reencoded[..reference::HEADER_LEN].fill(0xee);
    complete_frame(
        &mut reencoded,
        header.kind,
        header.version,
        header.count,
        header.budget_ms,
        header.correlation,
    );
    assert_eq!(reencoded, frame, "the encoded header equals the parsed one");

    let body = &frame[reference::HEADER_LEN..];
    let row = &reference_header.row;
    let parts = header.split_body(body);
    if let FrameType::Request(_) = header.kind {
        let rest = &body[row.item_len * usize::from(header.count)..];
        let texts = parts.as_ref().ok().map(|(_, texts)| {
            Vec::from_iter((0..header.count.into()).map(|nth| to_item_texts(texts.get(nth))))
        });
        assert_eq!(texts, reference::texts::parse(row.kind, header.count, rest));
    }
    let Ok((body, _)) = parts else { return };
    let result = reencode(header.kind, body);
    let expected = match header.kind {
        // Fault codes of 32 and higher come from the session, so the decoder never returns them.
        FrameType::Hello => reference::parse_hello(body).err().filter(|fault| *fault < 32),
        kind if kind.is_request() && row.item_len != 0 => reference::check_items(row, body).err(),
        _ => result.as_ref().err().map(fault_code),
    };
    assert_eq!(result.as_ref().err().map(fault_code), expected, "{:?}: {body:?}", header.kind);
    if let Ok(reencoded) = result {
        assert_eq!(reencoded, body, "a decoded body encodes to the same bytes");
    }
}

/// Decodes a body without its texts, and encodes it again. The rows of a reply are only decoded,
/// and are returned unchanged.
fn reencode(kind: FrameType, body: &[u8]) -> Result<Vec<u8>, DecodeError> {
    match kind {
        FrameType::Hello => Hello::decode(body).map(|hello| encoded(|out| hello.encode(out))),
        FrameType::Welcome => Welcome::decode(body).map(|it| encoded(|out| it.encode(out))),
        FrameType::Fault => ProtocolFault::decode(body).map(|it| encoded(|out| it.encode(out))),
        FrameType::Request(operation) => reencode_request(operation, body),
        FrameType::Retired(_) | FrameType::RetiredReply(_) => panic!("{kind:?} is retired"),
        FrameType::Reply(operation) => {
            read_reply(operation, body);
            Ok(body.to_vec())
        }
    }
}

fn reencode_request(operation: Operation, body: &[u8]) -> Result<Vec<u8>, DecodeError> {
    use Operation as K;
    match operation {
        K::HoldPurchase => reencode_items(body, purchases::reencode_hold),
        K::HoldPurchaseWithTicket => reencode_items(body, purchases::reencode_ticket_hold),
        K::AnnouncePayment => reencode_items(body, purchases::reencode_notice),
        K::Settle => reencode_items(body, purchases::reencode_settle),
        K::ReturnPurchase => reencode_items(body, purchases::reencode_return),
        K::QueryCart => reencode_items(body, purchases::reencode_cart_id),

        K::Confirm | K::Cancel | K::QueryReservation => {
            reencode_items(body, |item: &ReservationIdItem| {
                ReservationIdItem::with_reason(item.id(), item.reason())
            })
        }
        K::QueryProduct | K::Seal | K::Retire | K::ListTiers => {
            reencode_items(body, |item: &ProductIdItem| ProductIdItem::new(item.product()))
        }
        K::RaiseLimits => reencode_items(body, |item: &RaiseLimitsItem| {
            RaiseLimitsItem::new(item.records_max(), item.retention_ms())
        }),
        K::PutProduct => reencode_products(body),
        K::Restock | K::WriteOff => reencode_items(body, reencode_stock_change),
        K::ListProducts => reencode_items(body, |item: &ListProductsItem| {
            ListProductsItem::new(item.first_id(), item.limit())
        }),

        K::PutSale => reencode_items(body, access::reencode_put_sale),
        K::OpenSale | K::CloseSale | K::RemoveSale | K::RemoveLine | K::QueryLine => {
            reencode_items(body, access::reencode_sale_name)
        }
        K::ListSales | K::ListSaleProducts => reencode_items(body, access::reencode_sale_page),
        K::RemoveSaleProduct => reencode_items(body, access::reencode_sale_product),
        K::AddSaleKey | K::RemoveSaleKey => reencode_items(body, access::reencode_sale_key),
        K::AddBan => reencode_items(body, access::reencode_add_ban),
        K::RemoveBan => reencode_items(body, access::reencode_user),
        K::ListBans => reencode_items(body, access::reencode_list_bans),

        K::PutLine => reencode_items(body, lines::reencode_put_line),
        K::PutBeaconValue => reencode_items(body, lines::reencode_beacon_value),
        K::JoinLine => reencode_items(body, lines::reencode_join),
        K::ClaimTicket => reencode_items(body, lines::reencode_claim),

        K::PutGroup => reencode_items(body, consumers::reencode_put_group),
        K::RemoveGroup | K::ListGroups | K::ListMembers => {
            reencode_items(body, consumers::reencode_group_name)
        }
        K::SeekGroup | K::Join => reencode_items(body, consumers::reencode_join_or_seek),
        K::QueryStream => reencode_items(body, consumers::reencode_query_stream),
        K::Leave => reencode_items(body, consumers::reencode_member),
        K::Fetch => reencode_items(body, consumers::reencode_fetch),
        K::Ack => reencode_items(body, consumers::reencode_ack),
        K::Nak => reencode_items(body, consumers::reencode_nak),

        // The items of the other requests are only checked.
        _ => RequestItems::parse(operation, body).map(|items| items.bytes().to_vec()),
    }
}

fn read_reply(operation: Operation, body: &[u8]) {
    use Operation as K;
    match operation {
        K::Ping => {}
        K::QueryReservation | K::QueryCart | K::ListReservations => {
            read_rows(body, read_reservation);
        }
        K::QueryProduct | K::ListProducts | K::ListSaleProducts => read_rows(body, read_product),
        K::ListSales => read_rows(body, access::read_sale),
        K::ListTiers => read_rows(body, access::read_tier),
        K::ListBans => read_rows(body, access::read_ban),
        K::QueryLine => read_rows(body, lines::read_line),
        K::JoinLine | K::ClaimTicket => read_rows(body, lines::read_signed),
        K::ListGroups => read_rows(body, consumers::read_group),
        K::ListMembers => read_rows(body, consumers::read_member),
        K::ListDeadLetters => read_rows(body, consumers::read_dead_letter),
        K::Fetch | K::TakeEvents => consumers::read_delivery(body),
        // Each other row begins with an answer.
        _ => body.chunks(operation.declaration().row_len).for_each(|row| {
            read_answer(Answer::ref_from_prefix(row).expect("a row has an answer").0);
        }),
    }
}

fn encoded(encode: impl FnOnce(&mut Vec<u8>)) -> Vec<u8> {
    let mut out = Vec::new();
    encode(&mut out);
    out
}

/// Decodes the items of a request and encodes them again. `reencode` builds an item from the
/// decoded fields of another one.
fn reencode_items<T: RequestItem>(
    body: &[u8],
    reencode: impl Fn(&T) -> T,
) -> Result<Vec<u8>, DecodeError> {
    let (items, allocated) = allocations::allocated_by(|| request::parse_items::<T>(body));
    assert_eq!(allocated, 0, "items are read without allocation");
    Ok(items?.iter().flat_map(|item| reencode(item).as_bytes().to_vec()).collect())
}

fn reencode_stock_change(item: &StockChangeItem) -> StockChangeItem {
    let mut reencoded = StockChangeItem::new(item.id(), item.product(), item.quantity());
    reencoded.attempt = item.attempt;
    reencoded
}

/// If a put requires that the product exists ([`PUT_MUST_EXIST`]), the decoder ignores the stock
/// field. So this function copies the bytes of the field from the input.
fn reencode_products(body: &[u8]) -> Result<Vec<u8>, DecodeError> {
    let mut out = reencode_items(body, |item: &PutProductItem| {
        PutProductItem::new(item.product(), item.stock(), item.terms()).keeping(item.kept())
    })?;
    for (reencoded, original) in out.chunks_mut(48).zip(body.chunks(48)) {
        // The encoder never sets both flags about late confirms.
        reencoded[40] |= original[40] & 0xc0;
        if reference::number(&original[40..44]) & u64::from(PUT_MUST_EXIST) != 0 {
            reencoded[8..16].copy_from_slice(&original[8..16]);
        }
    }
    Ok(out)
}

/// Passes each row of a reply to `read`.
fn read_rows<T>(body: &[u8], read: impl Fn(&T))
where
    T: FromBytes + KnownLayout + Immutable + Unaligned,
{
    let rows: &[T] = response::parse_items(body).expect("the length matches the number of items");
    rows.iter().for_each(read);
}

fn read_reservation(row: &ReservationReply) {
    assert_eq!(ReservationRecord::from(ReservationView::from(row.record)), row.record);
    read_answer(&row.answer);
}

fn read_product(row: &ProductReply) {
    let view = ProductView::from(row.record);
    // Decoding ignores reserved bytes and flags of later versions, so the encoded record does not
    // contain them.
    assert_eq!(ProductView::from(ProductRecord::from(view)), view);
    read_answer(&row.answer);
}

/// Decodes all fields of an answer, which must not panic.
fn read_answer(answer: &Answer) {
    assert_eq!(
        answer.status().map(|status| status as u8).unwrap_or(answer.status_byte()),
        answer.status_byte()
    );
    assert!(!format!("{answer:?}").is_empty());
    let _ = (answer.state(), answer.refused_with(), answer.refused_field());
    let _ = (answer.ticket_fault(), answer.rate_scope(), answer.wait_stage(), answer.line_phase());
    let _ = (answer.reference_in(1.into()), answer.cart_tag(), answer.payment_cause());
}
