//! Pauses and resumes a sale or a drop, tries a drop, and calls one off.

use sluice_protocol::drops::{DropFault, DropNotice, DropRefusal, SteerAction, SteerSaleItem};
use sluice_protocol::sale::SaleName;
use sluice_protocol::{Answer, DropRound, Status, UserId};

use crate::model::applier::ModelApplier;

impl ModelApplier<'_> {
    pub(in crate::model) fn steer_sale(&mut self, item: &SteerSaleItem) -> Answer {
        if self.state.access.sale(item.name).is_none() {
            return Answer::status_only(self.at, Status::UnknownSale);
        }
        if self.state.restore.is_paused
            && matches!(item.action(), Some(SteerAction::BeginTrial { .. }))
        {
            return Answer::busy(Answer::RESTORED_RETRY_MS);
        }
        match (item.action(), self.existing_line(item.name).err()) {
            (Some(SteerAction::RoomOff | SteerAction::RoomOn), Some(refusal)) => return refusal,
            (Some(SteerAction::SetAbsence { absence_ms }), _) => {
                return self.set_absence(item.name, absence_ms).unwrap_or_else(|refusal| refusal);
            }
            _ => {}
        }
        let before = self.state.access.clone();
        if let Err(refusal) = self.steer(item) {
            return refusal.answer(self.at);
        }
        let has_changed = self.state.access != before;
        if let Some(action) = item.action().filter(|_| has_changed) {
            self.record_notice(item.name, &DropNotice::Steering(action));
        }
        Answer::done_without_event(self.at, has_changed)
    }

    pub(super) fn steer(&mut self, item: &SteerSaleItem) -> Result<(), DropRefusal> {
        let (name, now_ms) = (item.name, self.at.time_ms);
        let drop = self.drops().all.get(&name).cloned().ok_or(DropFault::NotADrop);
        match item.action().ok_or(DropFault::Malformed)? {
            SteerAction::Pause { message } => {
                self.sale_mut(name).pause.get_or_insert((now_ms, String::new())).1 = message;
            }
            SteerAction::Resume => self.sale_mut(name).pause = None,
            SteerAction::RoomOff => self.switch_room(name, false),
            SteerAction::RoomOn => self.switch_room(name, true),
            SteerAction::SetAbsence { absence_ms } => {
                if let Some(line) = self.state.lines.get_mut(&name) {
                    line.absence_ms = absence_ms;
                }
            }
            SteerAction::CallOff => {
                if drop?.called_off_ms.is_none() {
                    self.call_off(name);
                }
            }
            SteerAction::BeginTrial { testers, wait_ms, length_ms } => {
                if drop?.trial.is_none() {
                    let opens_ms = now_ms + u64::from(wait_ms);
                    self.begin_trial(name, &testers, opens_ms, opens_ms + u64::from(length_ms))?;
                }
            }
            SteerAction::EndTrial => {
                if let Some(trial) = drop?.trial {
                    self.close_round(trial);
                    self.advance_drop(name);
                }
            }
        }
        Ok(())
    }

    fn call_off(&mut self, name: SaleName) {
        for round in self.drops().rounds_of(name) {
            self.round_mut(round).revokes_holds = true;
        }
        self.drop_mut(name).called_off_ms = Some(self.at.time_ms);
        self.advance_drop(name);
    }

    fn begin_trial(
        &mut self,
        name: SaleName,
        testers: &[UserId],
        opens_ms: u64,
        closes_ms: u64,
    ) -> Result<(), DropRefusal> {
        let now_ms = self.at.time_ms;
        let drop = &self.drops().all[&name];
        let real = &self.drops().rounds[&drop.round];
        if real.closes_ms <= now_ms {
            return Err(DropFault::Ended.into());
        }
        let time_ms =
            real.begins_ms.saturating_sub(drop.terms.room.map_or(0, |it| it.list_lead_ms));
        if closes_ms > time_ms {
            return Err(DropRefusal { time_ms, ..DropFault::TrialTooLate.into() });
        }
        self.check_alone(name, &[(now_ms, closes_ms)], drop.offers.keys().copied().collect())?;

        let mut own_name = DropRound::new(name, now_ms, true);
        while self.drops().round_named(own_name).is_some() {
            own_name.slot_ms += 1;
        }
        let trial = self.add_round(own_name);
        let round = self.round_mut(trial);
        (round.begins_ms, round.opens_ms, round.closes_ms) = (now_ms, opens_ms, closes_ms);
        self.drop_mut(name).trial = Some(trial);
        self.drop_mut(name).testers = testers.iter().map(|user| user.0).collect();
        self.advance_drop(name);
        Ok(())
    }
}
