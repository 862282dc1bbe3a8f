//! Tests the numbers of the kinds of frames.

use sluice_protocol::FrameType;
use sluice_protocol::retired::{RETIRED_REQUESTS, RetiredRequest};

#[test]
fn no_request_has_the_number_of_a_retired_one() {
    for (number, _, name) in RETIRED_REQUESTS {
        let request = RetiredRequest::from_byte(number).unwrap();
        let kinds = [number, number | 0x80].map(FrameType::from_byte);
        assert_eq!(kinds, [Ok(FrameType::Retired(request)), Ok(FrameType::RetiredReply(request))]);
        assert_eq!(request.name(), name);
    }
}
