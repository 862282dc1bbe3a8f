//! A door whose visitors all have a badge, or all have a place. They get them as any visitor does.

use std::net::SocketAddr;
use std::path::Path;
use std::process::Command;
use std::thread::sleep;
use std::time::{Duration, Instant};

use sluice_door::VisitorState;

use super::http::{DoorConnection, DoorIdentity, PIPELINE};
use super::members::LineMember;
use super::site::{BenchDoor, DoorSite};
use super::threads::{LINE_THREADS, run_side_by_side};
use crate::error::BenchError;

/// The line of waiting visitors has so few units that it calls fewer than the spare visitors.
const FEW_UNITS: u32 = 20;
const SPARE_VISITORS: u32 = 2000;

const ASKING_PAUSE: Duration = Duration::from_secs(1);
const ASKING_TIMEOUT: Duration = Duration::from_secs(600);

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum RoomFilling {
    Badges,
    /// Early places that are not called. They cost more than late ones, whose position is no hash.
    Places,
}

pub(super) struct FilledRoom {
    pub(super) door: BenchDoor,
    pub(super) visitors: Vec<DoorIdentity>,
    filling: RoomFilling,
    _site: DoorSite,
}

impl FilledRoom {
    /// `command` runs the binary `sluice`.
    pub(super) fn start(
        folder: &Path,
        command: Command,
        shop: SocketAddr,
        filling: RoomFilling,
        count: u32,
    ) -> Result<Self, BenchError> {
        let (units, joins, terms) = match filling {
            RoomFilling::Badges => {
                (2 * count, count, "rate = '500000/s', wave = '2s', ticket_time = '12h'")
            }
            RoomFilling::Places => (FEW_UNITS, count + SPARE_VISITORS, "wave = '12h'"),
        };
        let site = DoorSite::start(folder, units, terms)?;
        // The limit is checked for each request, and never reached.
        let door =
            site.door(command, Some(shop), &["--work", "1", "--visitor-rate", "10000000/s"])?;
        let groups = run_side_by_side(0..LINE_THREADS, |thread| {
            let mut connection = DoorConnection::open(door.address)?;
            let own = (0..joins).skip(thread).step_by(LINE_THREADS);
            let mut own: Vec<_> = own.map(|nth| LineMember::honest(nth).identity).collect();
            own.iter_mut().try_for_each(|visitor| connection.join(visitor).map(drop))?;
            Ok(own)
        })?;
        site.open()?;
        let groups = run_side_by_side(groups, |own| filling.ask_until_settled(own, door.address))?;
        let mut room = Self { door, visitors: groups.concat(), filling, _site: site };
        room.keep_fitting(count)?;
        Ok(room)
    }

    /// Keeps this many visitors who have the intended state. A poll has the status 200 in any
    /// state, so a measurement also calls this at its end.
    pub(super) fn keep_fitting(&mut self, count: u32) -> Result<(), BenchError> {
        let mut connection = DoorConnection::open(self.door.address)?;
        let answers = ask_each(std::mem::take(&mut self.visitors), &mut connection)?;
        let fitting = answers.into_iter().filter(|(_, state)| match (self.filling, state) {
            (RoomFilling::Badges, Some(VisitorState::Admitted { .. })) => true,
            (RoomFilling::Places, Some(VisitorState::Waiting(place))) => !place.called,
            _ => false,
        });
        self.visitors = fitting.map(|(visitor, _)| visitor).take(count as usize).collect();
        if self.visitors.len() < count as usize {
            return Err(BenchError::CheckFailed("too few visitors have the state for this job"));
        }
        Ok(())
    }
}

impl RoomFilling {
    fn ask_until_settled(
        self,
        mut asking: Vec<DoorIdentity>,
        door: SocketAddr,
    ) -> Result<Vec<DoorIdentity>, BenchError> {
        let mut connection = DoorConnection::open(door)?;
        let mut settled = Vec::new();
        let began = Instant::now();
        while !asking.is_empty() {
            if began.elapsed() > ASKING_TIMEOUT {
                return Err(BenchError::CheckFailed("the line does not move"));
            }
            sleep(ASKING_PAUSE);
            for (visitor, state) in ask_each(std::mem::take(&mut asking), &mut connection)? {
                let must_wait = match state {
                    Some(VisitorState::Waiting(it)) => {
                        self == Self::Badges || it.position.is_none()
                    }
                    Some(VisitorState::NotReady) | None => true,
                    Some(_) => false,
                };
                let list = if must_wait { &mut asking } else { &mut settled };
                list.push(visitor);
            }
        }
        Ok(settled)
    }
}

fn ask_each(
    mut visitors: Vec<DoorIdentity>,
    connection: &mut DoorConnection,
) -> Result<Vec<(DoorIdentity, Option<VisitorState>)>, BenchError> {
    let mut states = Vec::new();
    for chunk in visitors.chunks_mut(PIPELINE) {
        states.extend(connection.ask_all(chunk.iter_mut())?);
    }
    Ok(visitors.into_iter().zip(states).collect())
}
