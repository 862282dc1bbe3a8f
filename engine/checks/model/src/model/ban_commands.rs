//! Adds and removes bans, and cancels the holds that a ban has revoked.
//!
//! Deliberately not here: a ban sweep that needs several entries. The model cancels all revoked
//! holds at the end of the ban's entry. The ledger does the same only while it has at most
//! [`BAN_SWEEP_ROWS_PER_ENTRY`](sluice_ledger::settings::BAN_SWEEP_ROWS_PER_ENTRY) records.

use std::sync::Arc;

use sluice_ledger::settings::FORGOTTEN_PER_ENTRY_MAX;
use sluice_protocol::ban::{AddBanItem, BanTerms, UserIdItem};
use sluice_protocol::definition::Definition;
use sluice_protocol::stock::REASON_CALLED_OFF;
use sluice_protocol::{Answer, RefusedField, ReservationState};

use super::access::ModelBan;
use super::applier::ModelApplier;
use super::checkout_case::DropCase;
use super::shop_state::StoredLine;

impl ModelApplier<'_> {
    /// Like [`Self::add_ban`]. A name that is a key must have the secret of the cluster.
    pub(super) fn request_ban(&mut self, user: u64, terms: BanTerms) -> Result<Answer, Answer> {
        let key = self.texts.user().and_then(|name| name.parse().ok());
        self.check_secret(key.as_slice())?;
        self.add_ban(user, terms)
    }

    /// Bans a user, or replaces the terms of the ban. `Err` contains a refusal.
    pub(super) fn add_ban(&mut self, user: u64, terms: BanTerms) -> Result<Answer, Answer> {
        let now_ms = self.at.time_ms;
        let terms = BanTerms { cancels_holds: terms.cancels_holds || self.format >= 7, ..terms };
        if terms.until_ms != 0 {
            let future = now_ms.saturating_add(1)..=u64::MAX;
            self.check_range(RefusedField::BanUntilMs, terms.until_ms, future)?;
        }
        if self.state.access.ban(user, self.present_ms()) == Some(terms) {
            return Ok(Answer::done_without_event(self.at, false));
        }
        let bans = &self.state.access.bans;
        if !bans.contains_key(&user) && bans.len() >= self.state.records_max {
            return Err(self.full_answer());
        }
        // A request with only the number of the user keeps the name.
        let name = match bans.get(&user) {
            Some(earlier) if self.texts.is_empty() => earlier.name,
            _ => self.state.text_store.add(self.texts.clone()),
        };
        let ban = ModelBan { terms, since_index: self.at.index, since_ms: now_ms, name };
        Arc::make_mut(&mut self.state.access).bans.insert(user, ban);
        self.state.lines.values_mut().for_each(|line| line.withdraw(user));
        let name = self.texts.fields().user.to_vec();
        self.record_ban_change(&Definition::Ban(AddBanItem::new(user.into(), terms), &name));
        Ok(Answer::done_without_event(self.at, true))
    }

    pub(super) fn remove_ban(&mut self, user: u64) -> Answer {
        let was_banned = self.state.access.ban(user, self.present_ms()).is_some();
        Arc::make_mut(&mut self.state.access).bans.remove(&user);
        if was_banned {
            self.record_ban_change(&Definition::NoBan(UserIdItem::new(user.into())));
        }
        Answer::done_without_event(self.at, was_banned)
    }

    /// Deletes the bans that have ended, the earliest first.
    pub(super) fn delete_ended_bans(&mut self) {
        let ends = self.state.access.bans.iter().map(|(user, ban)| (ban.terms.until_ms, *user));
        let mut ended: Vec<_> =
            ends.filter(|(until_ms, _)| (1..=self.at.time_ms).contains(until_ms)).collect();
        ended.sort_unstable();
        for (_, user) in ended.into_iter().take(FORGOTTEN_PER_ENTRY_MAX) {
            Arc::make_mut(&mut self.state.access).bans.remove(&user);
        }
    }

    /// Cancels all revoked holds, the oldest first. In a pause, they stay.
    pub fn cancel_revoked_holds(&mut self) {
        let may_revoke = !self.state.access.bans.is_empty() || !self.drops().all.is_empty();
        if !may_revoke || self.state.restore.is_paused {
            return;
        }
        let ids = self.state.holds.iter().map(|(.., id)| *id);
        let mut holds: Vec<_> = ids.map(|id| (self.state.records[&id].sequence, id)).collect();
        holds.sort_unstable();
        for (_, id) in holds {
            self.cancel_if_revoked(id);
        }
    }

    /// Cancels the hold of this id if it is revoked. A due hold expires instead.
    pub(super) fn cancel_if_revoked(&mut self, id: u128) {
        let record = self.state.records[&id];
        if record.state == ReservationState::Held
            && !record.is_due(self.state.cutoff_ms)
            && self.replacement.is_none()
            && let Some(reason) = self.revocation(&self.shop().lines(id))
        {
            self.end_hold(id, ReservationState::Cancelled, reason);
            self.note_drop(DropCase::HoldCalledOff, reason == REASON_CALLED_OFF);
        }
    }

    /// The reason, if the end of a drop has revoked an order, or a ban of its user or of a key.
    pub(super) fn revocation(&self, lines: &[StoredLine]) -> Option<u32> {
        if lines.iter().any(|(_, line)| self.drops().is_lost(line)) {
            return Some(REASON_CALLED_OFF);
        }
        let hold = &lines[0].1;
        let keys = self.state.texts(hold.texts).keys;
        Some(self.state.access.revoking_ban(hold.user, keys, self.at.time_ms)?.reason)
    }
}
