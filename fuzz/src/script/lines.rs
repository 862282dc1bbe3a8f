//! Creates commands for lines from the bytes of the fuzzer.

use arbitrary::Arbitrary;
use sluice_core::ledger::command::{ClaimCommand, CommandBatch, LineCommand};
use sluice_protocol::limits::{LINE_PERIOD_MS_MAX, LINE_PERIOD_MS_MIN};
use sluice_protocol::line::order::{Bytes32, EARLY_END, late_position};
use sluice_protocol::line::{
    Beacon, BeaconSource, BeaconValueItem, JoinLineItem, LineAnnouncement, LineChange, PutLineItem,
};
use sluice_protocol::ticket::KeySecret;

use super::access::name;
use super::{quantity, time, user};

/// Commands about one line. The bytes select the values of the fields. In `Join`, they select the
/// user and the tier. In `Claim`, they select the user, the tier, the position and the quantity.
#[derive(Clone, Debug, Arbitrary)]
#[allow(missing_docs, reason = "the variants and fields have the names of the commands")]
pub enum ScriptLine {
    Put {
        sale: u8,
        rate: Option<u32>,
        wave: Option<u8>,
        ticket: Option<u8>,
        /// The end of the early list, and the time of the beacon.
        announcement: Option<(u8, Option<u8>)>,
        ordering_key: u8,
    },
    Remove(u8),
    BeaconValue {
        sale: u8,
        value: u8,
    },
    Join {
        sale: u8,
        users: Vec<(u8, u8)>,
    },
    Claim {
        sale: u8,
        line: u8,
        places: Vec<(u8, u8, u8, u8)>,
    },
}

impl ScriptLine {
    /// Converts the commands to their form in a log entry.
    pub fn to_batch(&self) -> CommandBatch {
        CommandBatch::Lines(vec![match *self {
            Self::Put { sale, rate, wave, ticket, announcement: times, ordering_key } => {
                let change = LineChange {
                    rate_per_minute: rate,
                    wave_ms: wave.map(period),
                    ticket_ms: ticket.map(period),
                    announcement: times.map(announcement),
                };
                let [signing, ordering] = [0xff, ordering_key].map(|byte| KeySecret([byte; 32]));
                LineCommand::Put(PutLineItem::new(name(sale), change, signing, ordering))
            }
            Self::Remove(sale) => LineCommand::Remove(name(sale)),
            Self::BeaconValue { sale, value } => {
                let value = Bytes32([value; 32]);
                LineCommand::BeaconValue(BeaconValueItem { name: name(sale), value })
            }
            Self::Join { sale, ref users } => {
                let join = |&(user_byte, tier_byte): &(u8, u8)| {
                    JoinLineItem::new(name(sale), user(user_byte).into(), tier(tier_byte))
                };
                return CommandBatch::JoinLine(users.iter().map(join).collect());
            }
            Self::Claim { sale, line, ref places } => {
                let claim = |&(user_byte, tier_byte, at, units): &(u8, u8, u8, u8)| ClaimCommand {
                    name: name(sale),
                    line_id: u64::from(line % 8),
                    user: user(user_byte),
                    position: position(at),
                    quantity: quantity(units),
                    tier: tier(tier_byte),
                };
                return CommandBatch::Claim(places.iter().map(claim).collect());
            }
        }])
    }
}

fn announcement((until, beacon): (u8, Option<u8>)) -> LineAnnouncement {
    let source = BeaconSource::from([b'b'; 32]);
    let beacon = beacon.map(|byte| Beacon { source, round: byte.into(), time_ms: time(byte) });
    LineAnnouncement { early_until_ms: time(until), beacon }
}

/// Returns the duration of a wave or of a ticket: a value at the limits, or a short time.
fn period(byte: u8) -> u32 {
    match byte {
        253 => LINE_PERIOD_MS_MIN - 1,
        254 => LINE_PERIOD_MS_MAX,
        255 => LINE_PERIOD_MS_MAX + 1,
        byte => LINE_PERIOD_MS_MIN + u32::from(byte) * 8,
    }
}

/// Usually returns one of the three tiers that tickets have. The other numbers can exceed the tiers
/// of a line.
fn tier(byte: u8) -> u8 {
    if byte < 224 { byte % 3 } else { byte }
}

/// Returns an early position, one of the first late positions, or the largest number.
fn position(byte: u8) -> u64 {
    match byte {
        0..128 => EARLY_END / 128 * u64::from(byte),
        255 => u64::MAX,
        byte => late_position(1 + u64::from(byte % 16)),
    }
}
