//! The last steps of each user in the lines, for support. Each node notes them when it applies the
//! log, so they outlast a change of the leader. No snapshot has them, but early joins have events.

use sluice_protocol::staff::VisitStep;

use super::PublishedState;
use super::user_slots::UserSlots;
use crate::ledger::LineVisit;

/// A user has a slot for each step in this many lines. It is a prime, because the ids of lines
/// often lie a fixed distance apart.
const LINES: usize = 5;

const STEPS: usize = VisitStep::TurnedAway as usize;

/// A slot has the sale above the line, the time above the tier and the step, and the number.
#[derive(Debug, Default)]
pub(crate) struct RecentVisits(UserSlots<{ LINES * STEPS }>);

impl PublishedState {
    /// Notes a step from the event files, unless the log has given one from its time or later.
    pub fn recall_visit(&self, user: u64, visit: LineVisit) {
        let known = self.recent_visits.0.get(user, slot_of(&visit));
        if known.is_none_or(|[_, facts, _]| facts >> 16 < visit.time_ms) {
            self.recent_visits.record(user, visit);
        }
    }
}

impl RecentVisits {
    pub(crate) fn new(slots: usize) -> Self {
        Self(UserSlots::new(slots))
    }

    pub(crate) fn record(&self, user: u64, visit: LineVisit) {
        let LineVisit { sale, line_id, step, number, tier, time_ms } = visit;
        if sale.max(line_id) > u64::from(u32::MAX) {
            return;
        }
        let nth = slot_of(&visit);
        let line = sale << 32 | line_id;
        // A page fetches its ticket again and again, and support wants to know the first time.
        let is_repeat = step == VisitStep::GotTicket
            && self.0.get(user, nth).is_some_and(|old| (old[0], old[2]) == (line, number));
        if !is_repeat {
            let facts = time_ms << 16 | u64::from(tier) << 8 | step as u64;
            self.0.put(user, nth, [line, facts, number]);
        }
    }

    pub(crate) fn of_user(&self, user: u64) -> Vec<LineVisit> {
        let visit = |[line, facts, number]: [u64; 3]| {
            Some(LineVisit {
                sale: line >> 32,
                line_id: (line as u32).into(),
                step: VisitStep::from_byte(facts as u8)?,
                number,
                tier: (facts >> 8) as u8,
                time_ms: facts >> 16,
            })
        };
        self.0.of_user(user).filter_map(visit).collect()
    }
}

fn slot_of(visit: &LineVisit) -> usize {
    visit.line_id as usize % LINES * STEPS + visit.step as usize - 1
}
