//! The scripts that flood the doors, and solve no puzzle.

use std::net::{Ipv4Addr, SocketAddr};
use std::thread::sleep;
use std::time::Duration;

use super::http::{DoorConnection, DoorIdentity, PIPELINE};
use super::members::{MemberGroup, office_address};
use super::progress::CrowdProgress;
use crate::error::BenchError;

/// The addresses from which most scripts send.
const ADDRESSES: u32 = 1024;

/// The pause between two batches of a script while the flood has reached its goal.
const SLOW_PAUSE: Duration = Duration::from_secs(1);

#[derive(Clone, Copy, Debug)]
pub(super) enum FloodKind {
    /// Orders without a badge.
    Direct,
    /// Orders with invented cookies.
    ForgedCookies,
    /// Orders with the headers of the door, at other spellings of the path.
    ForgedHeaders,
    /// Asks for puzzles and for the public state.
    Polling,
    /// Reloads a page that is not protected, from the address of an office with honest visitors.
    OfficeScraper,
}

pub(super) const FLOOD_KINDS: [FloodKind; 5] = [
    FloodKind::Direct,
    FloodKind::ForgedCookies,
    FloodKind::ForgedHeaders,
    FloodKind::Polling,
    FloodKind::OfficeScraper,
];

impl FloodKind {
    /// Sends until the run ends.
    pub(super) fn flood(
        self,
        door: SocketAddr,
        progress: &CrowdProgress,
    ) -> Result<(), BenchError> {
        let requests: Vec<String> = (0..ADDRESSES).map(|nth| self.request(nth)).collect();
        let batches: Vec<String> = requests.chunks(PIPELINE).map(<[String]>::concat).collect();
        let mut connection = DoorConnection::open(door)?;
        for batch in batches.iter().cycle().take_while(|_| !progress.has_ended()) {
            connection.send_all(batch.as_bytes(), PIPELINE)?;
            progress.counts.add_requests(MemberGroup::Script, PIPELINE as u64);
            if progress.is_flood_sent() {
                sleep(SLOW_PAUSE);
            }
        }
        Ok(())
    }

    fn request(self, nth: u32) -> String {
        let address = Ipv4Addr::from_bits((60 + self as u32) << 24 | nth << 8 | 1);
        let mut sender = DoorIdentity::new(address);
        let pick = |lines: &[&'static str]| lines[nth as usize % lines.len()];
        match self {
            Self::Direct => sender.request("POST /checkout", "", ""),
            Self::ForgedCookies => {
                sender.cookies.push(format!("sluice_badge=AQ{}", "A".repeat(278)));
                sender.request("POST /checkout", "", "")
            }
            Self::ForgedHeaders => {
                let line = pick(&["POST //checkout", "POST /%63heckout", "POST /a/../checkout"]);
                sender.request(line, "Sluice-Visitor: 1\r\nSluice-Tickets: drop=A\r\n", "")
            }
            Self::Polling => {
                sender.request(pick(&["GET /_sluice/state", "POST /_sluice/me"]), "", "")
            }
            Self::OfficeScraper => {
                sender.address = office_address(0);
                sender.request("GET /product", "", "")
            }
        }
    }
}
