//! The times at which well-known beacons publish their values.
//!
//! Deliberately not here: requests to a beacon, and the check of its signatures. The operator and
//! the verifier each get the value themselves.

use sluice_protocol::line::{Beacon, BeaconSource};

/// A beacon that publishes its rounds at fixed intervals. The first round has the number 1.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct BeaconSchedule {
    name: &'static str,
    genesis_ms: u64,
    period_ms: u64,
    /// The address of a round, without its number.
    url: &'static str,
}

const KNOWN_SCHEDULES: [BeaconSchedule; 2] = [
    BeaconSchedule {
        name: "drand-quicknet",
        genesis_ms: 1_692_803_367_000,
        period_ms: 3000,
        url: "https://api.drand.sh/\
            52db9ba70e0cc0f6eaf7803dd07447a1f5477735fd3f661792ba94600c84e971/public/",
    },
    BeaconSchedule {
        name: "drand-default",
        genesis_ms: 1_595_431_050_000,
        period_ms: 30_000,
        url: "https://api.drand.sh/public/",
    },
];

impl BeaconSchedule {
    /// The schedule of `drand-quicknet` or `drand-default`. `None` for all other sources.
    pub fn of(source: BeaconSource) -> Option<Self> {
        KNOWN_SCHEDULES.into_iter().find(|schedule| schedule.name == source.as_str())
    }

    /// When a round appears, in milliseconds since 1970. `None` if the round cannot exist.
    pub fn time_ms(&self, round: u64) -> Option<u64> {
        round.checked_sub(1)?.checked_mul(self.period_ms)?.checked_add(self.genesis_ms)
    }

    /// The first round that appears at this time or later.
    pub fn first_round_from(&self, time_ms: u64) -> u64 {
        time_ms.saturating_sub(self.genesis_ms).div_ceil(self.period_ms) + 1
    }

    /// Whether the announced time is the time of the announced round.
    pub fn agrees_with(&self, beacon: &Beacon) -> bool {
        self.time_ms(beacon.round) == Some(beacon.time_ms)
    }

    /// The address of a JSON object. Its member `randomness` is the value of the round.
    pub fn url(&self, round: u64) -> String {
        format!("{}{round}", self.url)
    }
}
