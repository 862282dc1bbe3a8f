//! Those who wait in the line: honest visitors, and the identities of a script that plays by the
//! rules. Both send the requests of the waiting page, and read the public state through a cache.

use std::collections::BTreeMap;
use std::net::{Ipv4Addr, SocketAddr};
use std::sync::atomic::{AtomicBool, AtomicU64, Ordering};
use std::sync::mpsc::Sender;
use std::thread::sleep;
use std::time::{Duration, Instant};

use super::http::{DoorConnection, DoorIdentity, PIPELINE};
use super::shop::HONEST_ACCOUNT;
use crate::error::BenchError;

/// The honest visitors wait until the scripts have sent this many requests for each of theirs.
pub(super) const SCRIPT_FACTOR: u64 = 19;

/// A fifth of the honest visitors sit in offices, each of which has one address for this many.
const OFFICE_SIZE: u32 = 400;

pub(super) const PAUSE: Duration = Duration::from_millis(50);

/// What the threads of a run share.
#[derive(Debug, Default)]
pub(super) struct CrowdProgress {
    pub(super) honest_requests: AtomicU64,
    pub(super) script_requests: AtomicU64,
    pub(super) joined: AtomicU64,
    /// The honest joins that the page has had to repeat.
    pub(super) repeated_joins: AtomicU64,
    /// The honest visitors who have missed their turn.
    pub(super) missed: AtomicU64,
    /// The honest visitors who were refused with a badge.
    pub(super) refused: AtomicU64,
    /// The accounts that the script has used.
    script_accounts: AtomicU64,
    /// The cached public state: whether the order is drawn, and which positions are called.
    pub(super) is_drawn: AtomicBool,
    pub(super) called_below: AtomicU64,
    pub(super) is_sold_out: AtomicBool,
    is_over: AtomicBool,
}

impl CrowdProgress {
    pub(super) fn count_scripts(&self, requests: u64) {
        self.script_requests.fetch_add(requests, Ordering::Relaxed);
    }

    /// Whether the scripts have sent their share of the requests.
    pub(super) fn have_scripts_their_share(&self) -> bool {
        let honest = self.honest_requests.load(Ordering::Relaxed);
        self.script_requests.load(Ordering::Relaxed) >= SCRIPT_FACTOR * honest
    }

    pub(super) fn end(&self) {
        self.is_over.store(true, Ordering::Relaxed);
    }

    pub(super) fn has_ended(&self) -> bool {
        self.is_over.load(Ordering::Relaxed)
    }

    fn count(&self, sender: &LineMember, connection: &mut DoorConnection) {
        let counter = if sender.is_honest { &self.honest_requests } else { &self.script_requests };
        counter.fetch_add(std::mem::take(&mut connection.requests), Ordering::Relaxed);
    }
}

pub(super) fn office_address(office: u32) -> Ipv4Addr {
    Ipv4Addr::from_bits(40 << 24 | office << 8 | 1)
}

#[derive(Clone, Debug)]
pub(super) struct LineMember {
    pub(super) identity: DoorIdentity,
    /// `None` for a script that chooses an unused account when it buys.
    pub(super) account: Option<String>,
    is_honest: bool,
}

impl LineMember {
    pub(super) fn honest(nth: u32) -> Self {
        let address = match nth % 5 {
            0 => office_address(nth / 5 / OFFICE_SIZE),
            _ => Ipv4Addr::from_bits((10 << 24) + (nth << 5)),
        };
        let identity = DoorIdentity { address, cookies: Vec::new() };
        Self { identity, account: Some(format!("{HONEST_ACCOUNT}-{nth}")), is_honest: true }
    }

    /// Each address of the script is in another network.
    pub(super) fn of_script(nth_address: u32, has_login: bool) -> Self {
        let address = Ipv4Addr::from_bits(50 << 24 | nth_address << 8 | 1);
        let account = has_login.then(|| format!("script-{nth_address}"));
        Self { identity: DoorIdentity { address, cookies: Vec::new() }, account, is_honest: false }
    }

    /// Opens the checkout, and orders. A script orders at once, and many times.
    pub(super) fn buy(
        mut self,
        door: SocketAddr,
        progress: &CrowdProgress,
    ) -> Result<(), BenchError> {
        let mut connection = DoorConnection::open(door)?;
        let fresh =
            || format!("script-{}", progress.script_accounts.fetch_add(1, Ordering::Relaxed));
        let header = format!("Account: {}\r\n", self.account.clone().unwrap_or_else(fresh));
        let lines = match self.is_honest {
            true => &["GET /checkout", "POST /checkout"][..],
            false => &["POST /checkout"; 5],
        };
        for line in lines {
            let (status, _) = connection.send(&mut self.identity, line, &header, "")?;
            if status != 200 && self.is_honest {
                progress.refused.fetch_add(1, Ordering::Relaxed);
                break;
            }
        }
        progress.count(&self, &mut connection);
        Ok(())
    }
}

/// Lets some members join, learn their positions, and claim when they are called. Each admitted one
/// goes to `buyers`.
pub(super) fn wait_in_line(
    mut members: Vec<LineMember>,
    door: SocketAddr,
    progress: &CrowdProgress,
    buyers: &Sender<LineMember>,
) -> Result<(), BenchError> {
    let mut connection = DoorConnection::open(door)?;
    for member in &mut members {
        while !progress.have_scripts_their_share() && !progress.has_ended() {
            sleep(PAUSE);
        }
        connection.send(&mut member.identity, "GET /checkout", "Accept: text/html\r\n", "")?;
        let refusals = connection.join(&mut member.identity)?;
        progress
            .repeated_joins
            .fetch_add(refusals * u64::from(member.is_honest), Ordering::Relaxed);
        progress.joined.fetch_add(1, Ordering::Relaxed);
        progress.count(member, &mut connection);
    }
    while !progress.is_drawn.load(Ordering::Relaxed) && !progress.has_ended() {
        sleep(PAUSE);
    }
    let mut connection = DoorConnection::open(door)?;
    let mut by_position = BTreeMap::new();
    for chunk in members.chunks_mut(PIPELINE) {
        let answers = connection.ask_all(chunk.iter_mut().map(|member| &mut member.identity))?;
        for (member, me) in chunk.iter().zip(answers) {
            connection.requests = 1;
            progress.count(member, &mut connection);
            let key = (me["position"].as_u64().unwrap_or(0), by_position.len());
            by_position.insert(key, (member.clone(), Instant::now()));
        }
    }
    while !progress.is_sold_out.load(Ordering::Relaxed) && !progress.has_ended() {
        let called = ..(progress.called_below.load(Ordering::Relaxed), 0);
        claim(&mut by_position, called, &mut connection, progress, buyers)?;
        sleep(PAUSE);
    }
    Ok(())
}

fn claim(
    by_position: &mut BTreeMap<(u64, usize), (LineMember, Instant)>,
    called: std::ops::RangeTo<(u64, usize)>,
    connection: &mut DoorConnection,
    progress: &CrowdProgress,
    buyers: &Sender<LineMember>,
) -> Result<(), BenchError> {
    let mut done = Vec::new();
    for (key, (member, due)) in by_position.range_mut(called) {
        if *due > Instant::now() {
            continue;
        }
        let me = connection.ask(&mut member.identity)?;
        progress.count(member, connection);
        if me["state"] == "waiting" {
            let pause_ms = me["retry_after_ms"].as_u64().unwrap_or(0).clamp(250, 1000);
            *due = Instant::now() + Duration::from_millis(pause_ms);
            continue;
        }
        done.push(*key);
        if me["state"] == "admitted" {
            // The receiver ends only with the run.
            _ = buyers.send(member.clone());
        } else {
            progress.missed.fetch_add(member.is_honest.into(), Ordering::Relaxed);
        }
    }
    done.iter().for_each(|key| _ = by_position.remove(key));
    Ok(())
}
