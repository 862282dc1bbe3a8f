//! Which round a drop has at a time, and when it must look at its calendar again.

use std::sync::Arc;

use sluice_protocol::DropRound;
use sluice_protocol::drops::{NEVER, RoundTimes};

use super::table::Drops;

impl Drops {
    /// The drops that must follow their calendars at this time.
    pub(crate) fn due_at(&self, now_ms: u64) -> Vec<u64> {
        self.wakes.range(..=(now_ms, u64::MAX)).map(|(_, sale)| *sale).collect()
    }

    /// Notes that a drop advances now. The caller gives it its next wake.
    pub(crate) fn begin_advance(&mut self, sale: u64, now_ms: u64) {
        let drop = self.drop_mut(sale);
        drop.advanced_ms = now_ms;
        let earlier = [drop.round, drop.trial];
        self.set_wake(sale, NEVER);
        self.advanced_ms = now_ms;
        self.advanced.push((sale, earlier));
    }

    /// The drops that have advanced since the last call, each with its earlier round and trial.
    pub(crate) fn take_advanced(&mut self) -> Vec<(u64, [u32; 2])> {
        std::mem::take(&mut self.advanced)
    }

    /// Gives a drop the round that its calendar has at this time.
    pub(crate) fn follow_calendar(&mut self, sale: u64, now_ms: u64) {
        let drop = &self.drops[&sale];
        let present = drop.round;
        let lead_ms = drop.lead_ms();
        let times = drop.terms.calendar.round_at(now_ms).filter(|_| drop.called_off_ms.is_none());
        let next = times.map(|times| self.round_for(sale, times, now_ms));
        if next != Some(present) {
            let ended = self.round_mut(present);
            ended.closes_ms = ended.closes_ms.min(now_ms);
        }
        let Some((times, next)) = times.zip(next) else { return };
        self.drop_mut(sale).round = next;
        let round = self.round_mut(next);
        round.begins_ms = times.start_ms(lead_ms);
        round.opens_ms = times.opens_ms;
        round.closes_ms = times.closes_ms;
        round.has_begun |= round.begins_ms <= now_ms;
    }

    pub(crate) fn forget_if_unused(&mut self, number: u32) {
        let Some(round) = self.rounds.get(&number) else { return };
        let drop = self.owner(number);
        let is_unused = round.units.is_empty() && round.draws.is_empty();
        if is_unused && ![drop.round, drop.trial].contains(&number) {
            self.rounds_by_name.remove(&round.name());
            self.rounds.remove(&number);
        }
    }

    /// Its results go to those of its drop.
    pub(crate) fn forget_round(&mut self, number: u32) {
        let round = self.rounds.remove(&number).expect("the round was found");
        self.rounds_by_name.remove(&round.name());
        if !round.name().is_trial {
            let sums = Arc::make_mut(&mut self.drop_mut(round.sale).earlier_results);
            for (slot, units) in &round.units {
                *sums.entry(*slot).or_default() += units.results;
            }
        }
    }

    /// The round that gets these times. A change of the calendar must neither give a round that has
    /// begun a second quota, nor take the waiting users from one that has not.
    fn round_for(&mut self, sale: u64, times: RoundTimes, now_ms: u64) -> u32 {
        let drop = &self.drops[&sale];
        let name = DropRound::new(drop.name, times.slot_ms, false);
        let present = &self.rounds[&drop.round];
        let number = present.number;
        let earlier_name = present.name();
        if present.closes_ms > now_ms && !self.rounds_by_name.contains_key(&name) {
            if !present.has_begun {
                self.rounds_by_name.remove(&earlier_name);
                self.rounds_by_name.insert(name, number);
                self.round_mut(number).label = name.to_text();
            } else if times.opens_ms < present.closes_ms || times.opens_ms == NEVER {
                return number;
            }
        }
        self.find_or_add_round(sale, name)
    }
}
