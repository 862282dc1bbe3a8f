//! Compares the tables of `docs/reference/protocol.md` with the code: all numbers and names, in
//! order.
//!
//! Deliberately not here: the descriptions in the tables.

use sluice_protocol::event::EventKind;
use sluice_protocol::handshake::{FAULT_BODY_MAX, HELLO_BODY_MAX, WELCOME_BODY_MAX};
use sluice_protocol::limits;
use sluice_protocol::line::{LinePhase, WaitStage};
use sluice_protocol::ticket::TicketFault;
use sluice_protocol::{FaultCode, FrameKind, RefusedField, ReservationState, Status};

use crate::page;

/// The first two cells of each row: a number (decimal, or hexadecimal with the prefix `0x`) and a
/// name.
fn table_rows(title: &str) -> Vec<(u64, String)> {
    page::table(title).into_iter().map(|row| (parse_number(&row[0]), row[1].clone())).collect()
}

fn parse_number(cell: &str) -> u64 {
    let digits = cell.replace(' ', "");
    let parsed = match digits.strip_prefix("0x") {
        Some(hexadecimal) => u64::from_str_radix(hexadecimal, 16),
        None => digits.parse(),
    };
    parsed.unwrap_or_else(|_| panic!("{cell:?} is not a number"))
}

fn debug_name<T: std::fmt::Debug>(number: u64, value: T) -> (u64, String) {
    (number, format!("{value:?}"))
}

#[test]
fn every_kind_is_documented() {
    let requests = FrameKind::ALL.into_iter().filter(|kind| kind.is_request());
    let expected: Vec<_> = requests.map(|kind| debug_name(kind as u64, kind)).collect();
    assert_eq!(table_rows("kind"), expected);
    for row in page::table("kind") {
        let request = FrameKind::from_byte(parse_number(&row[0]) as u8).unwrap();
        let reply = FrameKind::from_byte(parse_number(&row[2]) as u8).unwrap();
        assert_eq!(request.reply_kind(), reply, "{row:?}");
        let item_len =
            |kind: FrameKind| kind.item_len().map_or("–".to_owned(), |bytes| bytes.to_string());
        assert_eq!((&row[3], &row[5]), (&item_len(request), &item_len(reply)), "{row:?}");
        let (low, high) = request.item_count_range();
        let counts = if low == high { low.to_string() } else { format!("{low} to {high}") };
        assert_eq!(row[4], counts, "{row:?}");
    }
}

#[test]
fn requests_after_hello_are_all_requests_but_hello() {
    let requests: Vec<_> = FrameKind::ALL.into_iter().filter(|kind| kind.is_request()).collect();
    assert_eq!(
        (requests[0], &requests[1..]),
        (FrameKind::Hello, &FrameKind::REQUESTS_AFTER_HELLO[..])
    );
    let answered = requests.into_iter().filter(|kind| kind.item_len().is_some());
    assert_eq!(answered.collect::<Vec<_>>(), FrameKind::ITEM_REQUESTS);
}

#[test]
fn every_status_is_documented() {
    let expected: Vec<_> =
        Status::ALL.iter().map(|status| debug_name(*status as u64, status)).collect();
    assert_eq!(table_rows("status"), expected);
    for row in page::table("status") {
        let status = Status::from_byte(parse_number(&row[0]) as u8).unwrap();
        assert_eq!(row.last().unwrap().starts_with("yes"), status.is_retryable(), "{row:?}");
    }
}

#[test]
fn every_state_is_documented() {
    let expected: Vec<_> =
        ReservationState::ALL.iter().map(|state| debug_name(*state as u64, state)).collect();
    assert_eq!(table_rows("state"), expected);
}

#[test]
fn every_refused_field_is_documented() {
    let expected: Vec<_> =
        RefusedField::ALL.iter().map(|field| debug_name(*field as u64, field)).collect();
    assert_eq!(table_rows("field"), expected);
}

#[test]
fn every_ticket_fault_is_documented() {
    let expected: Vec<_> =
        TicketFault::ALL.iter().map(|fault| debug_name(*fault as u64, fault)).collect();
    assert_eq!(table_rows("ticket fault"), expected);
}

#[test]
fn every_phase_and_stage_of_a_line_is_documented() {
    let phases: Vec<_> =
        LinePhase::ALL.iter().map(|phase| debug_name(*phase as u64, phase)).collect();
    assert_eq!(table_rows("phase"), phases);
    let stages: Vec<_> =
        WaitStage::ALL.iter().map(|stage| debug_name(*stage as u64, stage)).collect();
    assert_eq!(table_rows("stage"), stages);
}

#[test]
fn every_kind_of_event_is_documented() {
    let expected: Vec<_> =
        EventKind::ALL.iter().map(|kind| debug_name(*kind as u64, kind)).collect();
    assert_eq!(table_rows("event"), expected);
}

#[test]
fn every_fault_is_documented() {
    let expected: Vec<_> =
        FaultCode::ALL.iter().map(|code| debug_name(*code as u64, code)).collect();
    assert_eq!(table_rows("fault"), expected);
    for row in page::table("fault") {
        let code = FaultCode::from_number(parse_number(&row[0]) as u16).unwrap();
        assert_eq!(row.last().unwrap().starts_with("yes"), code.is_retryable(), "{row:?}");
    }
}

#[test]
fn every_limit_is_documented() {
    let expected = [
        ("ITEMS_MAX", limits::ITEMS_MAX as u64),
        ("REQUEST_BODY_MAX", limits::REQUEST_BODY_MAX as u64),
        ("REPLY_BODY_MAX", limits::REPLY_BODY_MAX as u64),
        ("HELLO_BODY_MAX", HELLO_BODY_MAX as u64),
        ("WELCOME_BODY_MAX", WELCOME_BODY_MAX as u64),
        ("FAULT_BODY_MAX", FAULT_BODY_MAX as u64),
        ("FRAMES_IN_FLIGHT_MAX", limits::FRAMES_IN_FLIGHT_MAX as u64),
        ("CLIENT_NAME_MAX", limits::CLIENT_NAME_MAX as u64),
        ("CREDENTIALS_MAX", limits::CREDENTIALS_MAX as u64),
        ("ADDRESS_MAX", limits::ADDRESS_MAX as u64),
        ("FAULT_TEXT_MAX", limits::FAULT_TEXT_MAX as u64),
        ("QUANTITY_MAX", u64::from(limits::QUANTITY_MAX)),
        ("STOCK_MAX", limits::STOCK_MAX),
        ("HOLD_MS_MAX", u64::from(limits::HOLD_MS_MAX)),
        ("BUDGET_MS_MAX", u64::from(limits::BUDGET_MS_MAX)),
        ("EVENTS_MAX", limits::EVENTS_MAX as u64),
        ("GROUP_NAME_MAX", limits::GROUP_NAME_MAX as u64),
        ("GROUP_PRODUCTS_MAX", limits::GROUP_PRODUCTS_MAX as u64),
        ("GROUPS_MAX", limits::GROUPS_MAX as u64),
        ("GROUP_MEMBERS_MAX", limits::GROUP_MEMBERS_MAX as u64),
        ("DEAD_LETTERS_PAGE_MAX", limits::DEAD_LETTERS_PAGE_MAX as u64),
        ("FETCH_WAIT_MS_MAX", u64::from(limits::FETCH_WAIT_MS_MAX)),
        ("SESSION_TIMEOUT_MS_MIN", u64::from(limits::SESSION_TIMEOUT_MS_MIN)),
        ("SESSION_TIMEOUT_MS_MAX", u64::from(limits::SESSION_TIMEOUT_MS_MAX)),
        ("RETRY_DELAY_MS_MAX", u64::from(limits::RETRY_DELAY_MS_MAX)),
        ("SALE_NAME_MAX", limits::SALE_NAME_MAX as u64),
        ("SALES_MAX", limits::SALES_MAX as u64),
        ("SALES_PAGE_MAX", limits::SALES_PAGE_MAX as u64),
        ("SALE_PRODUCTS_MAX", limits::SALE_PRODUCTS_MAX as u64),
        ("SALE_PRODUCTS_PER_FRAME_MAX", limits::SALE_PRODUCTS_PER_FRAME_MAX as u64),
        ("SALE_KEYS_MAX", limits::SALE_KEYS_MAX as u64),
        ("PRODUCT_TIERS_MAX", limits::PRODUCT_TIERS_MAX as u64),
        ("RATE_PERIOD_MS_MAX", u64::from(limits::RATE_PERIOD_MS_MAX)),
        ("LINE_TIERS_MAX", limits::LINE_TIERS_MAX as u64),
        ("LINE_ITEMS_MAX", limits::LINE_ITEMS_MAX as u64),
        ("LINE_TICKETS_MAX", limits::LINE_TICKETS_MAX as u64),
        ("LINE_PERIOD_MS_MIN", u64::from(limits::LINE_PERIOD_MS_MIN)),
        ("LINE_PERIOD_MS_MAX", u64::from(limits::LINE_PERIOD_MS_MAX)),
        ("BEACON_GAP_MS_MIN", limits::BEACON_GAP_MS_MIN),
    ];
    let shown: Vec<_> = page::table("limit")
        .into_iter()
        .map(|row| (row[0].clone(), parse_number(&row[1])))
        .collect();
    assert_eq!(shown, expected.map(|(name, value)| (name.to_owned(), value)));
}

#[test]
fn the_checksum_example_is_documented() {
    let vector = format!("{:08x}", crc32fast::hash(b"123456789"));
    assert!(
        page::text().contains(&format!("`0x{vector}`")),
        "expected the CRC-32 of \"123456789\", which is 0x{vector}"
    );
}
