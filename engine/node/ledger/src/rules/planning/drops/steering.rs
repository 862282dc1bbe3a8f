//! Pauses and resumes any sale, steers its room, tries a drop, and calls one off. Only the absence
//! is a term of a drop. The others keep the revision, and no change of the terms undoes them.

use std::sync::Arc;

use sluice_protocol::drops::{
    DropCalendar, DropEdit, DropFault, DropNotice, DropRefusal, EditKind, RoomTerms, SalePause,
    SteerAction, SteerSaleItem,
};
use sluice_protocol::limits::LINE_ABSENCE_MS_MAX;
use sluice_protocol::{DropRound, InvalidCause, UserId};

use crate::rules::planning::Planning;
use crate::state::catalogue::NO_ROUND;
use crate::vocabulary::outcome::{Decision, Outcome, Refusal, ensure};

impl Planning<'_, '_> {
    pub(crate) fn steer_sale(&mut self, item: &SteerSaleItem) -> Decision {
        self.admit_sale_change(item.name)?;
        let sale = self.sales.by_name(item.name).ok_or(Refusal::UnknownSale)?.id;
        let action = item.action().ok_or(DropFault::Malformed)?;
        let has_line = self.sales.existing(sale).line_key.is_some();
        match action {
            SteerAction::BeginTrial { .. } => ensure(!self.log.is_paused(), Refusal::Restoring)?,
            SteerAction::RoomOff | SteerAction::RoomOn => ensure(has_line, Refusal::UnknownLine)?,
            SteerAction::SetAbsence { absence_ms } => {
                ensure(has_line, Refusal::UnknownLine)?;
                let too_long = Refusal::invalid(InvalidCause::Absence, absence_ms.into());
                ensure(absence_ms <= LINE_ABSENCE_MS_MAX, too_long)?;
                if let Some(&room) = self.drops.room_terms(sale) {
                    let room = RoomTerms { absence_ms, ..room };
                    return self.edit_drop(sale, |terms| terms.room = Some(room));
                }
            }
            _ => {}
        }
        let has_changed = self.steer(sale, action.clone())?;
        if has_changed {
            self.record_edit(sale, item.author(), EditKind::of_steering(action.clone()));
            self.journal().announce_notice(item.name, &DropNotice::Steering(action));
        }
        Ok(Outcome::Stored { has_changed })
    }

    pub(crate) fn steer(&mut self, sale: u64, action: SteerAction) -> Result<bool, Refusal> {
        match action {
            SteerAction::Pause { message } => Ok(self.set_pause(sale, Some(message))),
            SteerAction::Resume => Ok(self.set_pause(sale, None)),
            SteerAction::RoomOff => Ok(self.switch_room(sale, false)),
            SteerAction::RoomOn => Ok(self.switch_room(sale, true)),
            SteerAction::SetAbsence { absence_ms } => {
                Ok(self.reception().set_absence(sale, absence_ms))
            }
            _ if !self.drops.has(sale) => Err(DropFault::NotADrop.into()),
            SteerAction::CallOff => Ok(self.call_off(sale)),
            SteerAction::BeginTrial { testers, wait_ms, length_ms } => {
                let opens_ms = self.log.now_ms().saturating_add(wait_ms.into());
                self.begin_trial(sale, testers, opens_ms..opens_ms.saturating_add(length_ms.into()))
            }
            SteerAction::EndTrial => Ok(self.end_trial(sale)),
        }
    }

    pub(crate) fn set_pause(&mut self, id: u64, message: Option<String>) -> bool {
        let mut sale = self.sales.existing(id).clone();
        let since_ms = sale.pause.as_ref().map_or(self.log.now_ms(), |pause| pause.since_ms);
        sale.pause = message.map(|message| SalePause { since_ms, message });
        self.offering().publish_sale(sale)
    }

    pub(crate) fn call_off(&mut self, sale: u64) -> bool {
        let drop = self.drops.existing(sale);
        if drop.called_off_ms.is_some() {
            return false;
        }
        let rounds: Vec<u32> = self.drops.rounds_from(drop.name, 0).map(|it| it.number).collect();
        rounds.into_iter().for_each(|round| self.revoke_holds(round));
        self.drops.drop_mut(sale).called_off_ms = Some(self.log.now_ms());
        self.advance_drop(sale);
        true
    }

    /// A trial that runs stays as it is.
    fn begin_trial(
        &mut self,
        sale: u64,
        testers: Vec<UserId>,
        open_ms: std::ops::Range<u64>,
    ) -> Result<bool, Refusal> {
        let now_ms = self.log.now_ms();
        let drop = self.drops.existing(sale);
        let real = self.drops.existing_round(drop.round);
        if drop.trial != NO_ROUND {
            return Ok(false);
        }
        ensure(real.closes_ms > now_ms, DropFault::Ended)?;
        let time_ms =
            real.begins_ms.saturating_sub(drop.terms.room.map_or(0, |it| it.list_lead_ms));
        ensure(open_ms.end <= time_ms, DropRefusal { time_ms, ..DropFault::TrialTooLate.into() })?;
        let calendar = DropCalendar::once(now_ms, open_ms.end);
        self.check_overlaps(drop.name, (&calendar, 0), drop.offers.keys().copied())?;
        let mut names = (now_ms..u64::MAX).map(|slot_ms| DropRound::new(drop.name, slot_ms, true));
        let name = names.find(|name| self.drops.round_named(*name).is_none());
        let number = self.drops.find_or_add_round(sale, name.ok_or(DropFault::Ended)?);
        let trial = self.drops.round_mut(number);
        trial.begins_ms = now_ms;
        trial.opens_ms = open_ms.start;
        trial.closes_ms = open_ms.end;
        trial.has_begun = true;
        let drop = self.drops.drop_mut(sale);
        drop.trial = number;
        drop.testers = testers;
        self.advance_drop(sale);
        Ok(true)
    }

    fn end_trial(&mut self, sale: u64) -> bool {
        let trial = self.drops.existing(sale).trial;
        if trial != NO_ROUND {
            // Its end can have passed during the pause of a restored ledger.
            let round = self.drops.round_mut(trial);
            if self.log.now_ms() < round.closes_ms || !self.log.rules().keeps_trial_ends {
                round.closes_ms = self.log.now_ms();
            }
            self.advance_drop(sale);
        }
        trial != NO_ROUND
    }

    /// Does nothing unless the sale is a drop.
    pub(crate) fn record_edit(&mut self, sale: u64, author: &str, kind: EditKind) {
        if self.drops.has(sale) {
            let edit = DropEdit { time_ms: self.log.now_ms(), author: author.to_owned(), kind };
            Arc::make_mut(&mut self.drops.drop_mut(sale).history).push(&edit);
        }
    }
}
