//! A part of the example session: the shop retires its product, and raises a limit.

use sluice_protocol::Answer;
use sluice_protocol::FrameType::{Reply, Request};
use sluice_protocol::limits_request::RaiseLimitsItem;
use sluice_protocol::operation::Operation;
use sluice_protocol::request::ProductIdItem;
use sluice_protocol::response::LedgerPosition;

use super::{NOON, SHOES, encode};

pub(super) fn example_frames() -> Vec<(&'static str, Vec<u8>)> {
    let at = |index| LedgerPosition { index, time_ms: NOON + 500 + index };
    let limits = Answer::limits(at(22), 5, 20_000_000, 86_400_000);
    vec![
        ("retire", encode(Request(Operation::Retire), 31, &[ProductIdItem::new(SHOES)])),
        ("retire-reply", encode(Reply(Operation::Retire), 31, &[Answer::done(at(21), 10)])),
        (
            "raise-limits",
            encode(Request(Operation::RaiseLimits), 32, &[RaiseLimitsItem::new(20_000_000, 0)]),
        ),
        ("raise-limits-reply", encode(Reply(Operation::RaiseLimits), 32, &[limits])),
    ]
}

pub(super) const GOLDEN: &[(&str, &str)] = &[
    ("retire", "534c43310800000025070100000000001f0000000000000000000000eb17d9152a00000000000000"),
    (
        "retire-reply",
        "534c433130000000a5070100000000001f00000000000000000000009db6980707000000000000001500000000000000\
         09b07acaa10100000a0000000000000000000000000000000000000000000000",
    ),
    (
        "raise-limits",
        "534c4331100000002607010000000000200000000000000000000000bb70ea36002d3101000000000000000000000000",
    ),
    (
        "raise-limits-reply",
        "534c433130000000a60701000000000020000000000000000000000056cf681e07000000000000001600000000000000\
         0ab07acaa10100000500000000000000002d310100000000005c260500000000",
    ),
];
