//! Compares the frozen [`FrameKind`] with the table of requests.

use sluice_protocol::operation::Operation;
use sluice_protocol::retired::{RETIRED_REQUESTS, RetiredRequest};
use sluice_protocol::{FrameKind, FrameType, PROTOCOL_VERSION};

#[test]
fn the_frozen_kinds_are_the_declared_requests_of_version_1() {
    let declared = Operation::ALL.iter().filter(|operation| operation.declaration().since == 1);
    assert_eq!(declared.clone().count(), FrameKind::REQUESTS_AFTER_HELLO.len());
    for (&operation, request) in declared.zip(FrameKind::REQUESTS_AFTER_HELLO) {
        assert_eq!(format!("{operation:?}"), format!("{request:?}"));
        for (frozen, kind) in [
            (request, FrameType::Request(operation)),
            (request.reply_kind(), FrameType::Reply(operation)),
        ] {
            assert_eq!(
                (frozen as u8, frozen.item_len(), frozen.item_count_range()),
                (kind.byte(), kind.item_len(), kind.item_count_range())
            );
        }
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
fn replies_of_version_1_keep_their_limits_above_those_of_their_requests() {
    use FrameKind::{Nak, RemoveSaleProduct};
    for request in [RemoveSaleProduct, Nak] {
        assert_eq!(request.reply_kind().item_count_range(), (1, 1024), "{request:?}");
    }
}

#[test]
fn no_request_has_the_number_of_a_retired_one() {
    for (number, _, name) in RETIRED_REQUESTS {
        let request = RetiredRequest::from_byte(number).unwrap();
        let kinds = [number, number | 0x80].map(|it| FrameType::from_byte(it, PROTOCOL_VERSION));
        assert_eq!(kinds, [Ok(FrameType::Retired(request)), Ok(FrameType::RetiredReply(request))]);
        assert_eq!(request.name(), name);
    }
}
