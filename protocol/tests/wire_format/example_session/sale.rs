//! The first half of the example: a shop connects, creates a product, sells it, and changes its
//! stock. This file has the frames as values. `example_session.rs` has their bytes.

use sluice_protocol::FrameType::{Reply, Request};
use sluice_protocol::cart::attempt_id;
use sluice_protocol::handshake::{Hello, ProtocolFault, Welcome};
use sluice_protocol::operation::Operation;
use sluice_protocol::request::{
    self, ListProductsItem, ProductIdItem, ProductTerms, PutProductItem, ReservationIdItem,
    StockChangeItem,
};
use sluice_protocol::response::{
    self, Answer, LedgerPosition, ProductRecord, ProductReply, ProductView, ReservationReply,
    ReservationState, ReservationView, Status,
};
use sluice_protocol::{ClusterId, FaultCode, FrameType, NodeId, PROTOCOL_VERSION_MAX, ProductId};

use super::{
    ANNA, ANNAS, CLEOS, DAMAGE, DELIVERY, HOLD_MS, NOON, SHOES, at, body_of, encode, frame,
};

fn annas() -> ReservationView {
    ReservationView {
        id: ANNAS,
        product: SHOES,
        user: ANNA,
        quantity: 1,
        reason: 0,
        sequence: 5,
        deadline_ms: 0,
        ended_ms: NOON + 5,
    }
}

fn shoes(stock: u64, free: u64, sealed: bool) -> ProductView {
    let sold = stock - free;
    ProductView {
        product: SHOES,
        stock,
        free,
        held: 0,
        sold,
        terms: terms(),
        sealed,
        retired: false,
        earliest_return_ms: 0,
    }
}

fn terms() -> ProductTerms {
    ProductTerms {
        opens_ms: 0,
        closes_ms: 0,
        per_user_limit: 3,
        hold_ms: HOLD_MS,
        unlimited: false,
    }
}

pub(super) fn greetings() -> Vec<(&'static str, Vec<u8>)> {
    let (mut hello_body, mut welcome_body, mut fault_body) = (Vec::new(), Vec::new(), Vec::new());
    hello().encode(&mut hello_body);
    welcome().encode(&mut welcome_body);
    fault().encode(&mut fault_body);
    vec![
        ("hello", frame(FrameType::Hello, 0, 0, 0, 0, &hello_body)),
        ("welcome", frame(FrameType::Welcome, 0, 0, 0, 0, &welcome_body)),
        ("ping", frame(Request(Operation::Ping), PROTOCOL_VERSION_MAX, 0, 0, 1, &[])),
        ("pong", frame(Reply(Operation::Ping), PROTOCOL_VERSION_MAX, 0, 0, 1, &[])),
        ("fault", frame(FrameType::Fault, 0, 0, 0, 0, &fault_body)),
    ]
}

fn hello() -> Hello<'static> {
    Hello { version_min: 7, version_max: 7, name: "shop", credentials: b"" }
}

fn welcome() -> Welcome<'static> {
    Welcome {
        version: 7,
        items_max: 1024,
        body_max: 65_536,
        frames_in_flight_max: 256,
        cluster: ClusterId(0x0011_2233_4455_6677_8899_aabb_ccdd_eeff),
        node: NodeId(1),
        leader: NodeId(1),
        leader_address: "",
        time_ms: NOON,
    }
}

fn fault() -> ProtocolFault<'static> {
    ProtocolFault { code: FaultCode::IdleTimeout as u16, text: "idle" }
}

pub(super) fn sale() -> Vec<(&'static str, Vec<u8>)> {
    vec![
        (
            "put-product",
            encode(
                Request(Operation::PutProduct),
                2,
                &[PutProductItem::new(SHOES, Some(3), terms())],
            ),
        ),
        ("put-product-reply", encode(Reply(Operation::PutProduct), 2, &[Answer::done(at(2), 2)])),
        ("confirm", encode(Request(Operation::Confirm), 5, &[ReservationIdItem::new(ANNAS)])),
        ("confirm-reply", encode(Reply(Operation::Confirm), 5, &[Answer::confirmed(at(5), 5)])),
        (
            "cancel",
            encode(Request(Operation::Cancel), 6, &[ReservationIdItem::with_reason(CLEOS, 17)]),
        ),
        ("cancel-reply", encode(Reply(Operation::Cancel), 6, &[Answer::cancelled(at(6), 6)])),
        (
            "give-up-attempt",
            encode(
                Request(Operation::GiveUpAttempt),
                7,
                &[ReservationIdItem::new(attempt_id(0xb2))],
            ),
        ),
        (
            "give-up-attempt-reply",
            encode(Reply(Operation::GiveUpAttempt), 7, &[Answer::tombstone(at(7))]),
        ),
        (
            "query-reservation",
            encode(Request(Operation::QueryReservation), 8, &[ReservationIdItem::new(ANNAS)]),
        ),
        (
            "query-reservation-reply",
            encode(Reply(Operation::QueryReservation), 8, &[read_reservation()]),
        ),
        (
            "query-product",
            encode(Request(Operation::QueryProduct), 9, &[ProductIdItem::new(SHOES)]),
        ),
        (
            "query-product-reply",
            encode(Reply(Operation::QueryProduct), 9, &[read_product(at(7), shoes(3, 2, false))]),
        ),
    ]
}

fn read_reservation() -> ReservationReply {
    ReservationReply {
        answer: Answer::reservation_found(at(7), ReservationState::Confirmed),
        record: annas().into(),
    }
}

fn read_product(at: LedgerPosition, view: ProductView) -> ProductReply {
    ProductReply { answer: Answer::done(at, 0), record: view.into() }
}

pub(super) fn stock_keeping() -> Vec<(&'static str, Vec<u8>)> {
    vec![
        (
            "restock",
            encode(Request(Operation::Restock), 10, &[StockChangeItem::new(DELIVERY, SHOES, 5)]),
        ),
        ("restock-reply", encode(Reply(Operation::Restock), 10, &[Answer::done(at(8), 7)])),
        (
            "write-off",
            encode(Request(Operation::WriteOff), 11, &[StockChangeItem::new(DAMAGE, SHOES, 7)]),
        ),
        ("write-off-reply", encode(Reply(Operation::WriteOff), 11, &[Answer::done(at(9), 8)])),
        ("seal", encode(Request(Operation::Seal), 12, &[ProductIdItem::new(SHOES)])),
        ("seal-reply", encode(Reply(Operation::Seal), 12, &[Answer::done(at(10), 9)])),
        (
            "list-products",
            encode(
                Request(Operation::ListProducts),
                13,
                &[ListProductsItem::new(ProductId(0), 100)],
            ),
        ),
        (
            "list-products-reply",
            encode(Reply(Operation::ListProducts), 13, &[read_product(at(10), shoes(1, 0, true))]),
        ),
    ]
}

#[test]
fn greetings_decode_to_their_values() {
    assert_eq!(Hello::decode(&body_of("hello")), Ok(hello()));
    assert_eq!(Welcome::decode(&body_of("welcome")), Ok(welcome()));
    assert_eq!(ProtocolFault::decode(&body_of("fault")), Ok(fault()));
}

#[test]
fn requests_decode_to_their_values() {
    let body = body_of("cancel");
    let item = request::parse_items::<ReservationIdItem>(&body).unwrap()[0];
    assert_eq!((item.id(), item.reason()), (CLEOS, 17));

    let body = body_of("put-product");
    let item = request::parse_items::<PutProductItem>(&body).unwrap()[0];
    assert_eq!((item.product(), item.stock(), item.terms()), (SHOES, Some(3), terms()));

    let body = body_of("restock");
    let item = request::parse_items::<StockChangeItem>(&body).unwrap()[0];
    assert_eq!((item.id(), item.product(), item.quantity(), item.attempt), (DELIVERY, SHOES, 5, 0));

    let body = body_of("seal");
    assert_eq!(request::parse_items::<ProductIdItem>(&body).unwrap()[0].product(), SHOES);

    let body = body_of("list-products");
    let item = request::parse_items::<ListProductsItem>(&body).unwrap()[0];
    assert_eq!((item.first_id(), item.limit()), (ProductId(0), 100));
}

#[test]
fn replies_decode_to_their_values() {
    let body = body_of("query-reservation-reply");
    let reply = response::parse_items::<ReservationReply>(&body).unwrap()[0];
    assert_eq!(
        (reply.answer.status(), reply.answer.state()),
        (Some(Status::Done), ReservationState::Confirmed)
    );
    assert_eq!(ReservationView::from(reply.record), annas());

    let body = body_of("list-products-reply");
    let reply = response::parse_items::<ProductReply>(&body).unwrap()[0];
    assert_eq!(reply.answer.as_of(), at(10));
    assert_eq!(ProductView::from(reply.record), shoes(1, 0, true));
    assert_eq!(ProductRecord::from(shoes(1, 0, true)), reply.record);
}
