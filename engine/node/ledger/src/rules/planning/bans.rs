//! The commands that add and remove bans, and the sweep that cancels the holds of banned users.
//!
//! Deliberately not here: the table of bans, and when a hold is revoked (`bans`).

use std::collections::BTreeMap;

use sluice_protocol::ban::{AddBanItem, BanTerms, UserIdItem};
use sluice_protocol::definition::Definition;
use sluice_protocol::stock::REASON_CALLED_OFF;
use sluice_protocol::text::TextFields;
use sluice_protocol::{RefusedField, UserId};

use super::Planning;
use crate::state::limits::{BanRow, BanSweep};
use crate::vocabulary::outcome::{Decision, Outcome, Refusal};
use crate::vocabulary::settings::{BAN_SWEEP_ROWS_PER_ENTRY, FORGOTTEN_PER_ENTRY_MAX};

/// If at most this many products have holds, a new ban first checks whether its user has units of
/// them. Most banned users have none, and then no sweep is necessary.
const PRODUCTS_CHECKED_MAX: usize = 64;

impl Planning<'_, '_> {
    /// The ban of a key of another secret would stop nobody.
    pub(crate) fn request_ban(&mut self, item: &AddBanItem, texts: &TextFields<'_>) -> Decision {
        if self.log.rules().bans_check_secret
            && let Ok(Ok(key)) = str::from_utf8(texts.user).map(str::parse)
        {
            self.limit_check().check_secret(&[key])?;
        }
        self.add_ban(item, texts)
    }

    pub(crate) fn add_ban(&mut self, item: &AddBanItem, texts: &TextFields<'_>) -> Decision {
        let user = item.user();
        let mut terms = item.terms();
        terms.cancels_holds |= self.log.rules().safe_defaults;
        let now_ms = self.log.at_ms();
        if !terms.is_in_force(now_ms) {
            let low = now_ms.saturating_add(1);
            return Err(Refusal::out_of_range(
                RefusedField::BanUntilMs,
                terms.until_ms,
                low,
                u64::MAX,
            ));
        }
        if self
            .limits
            .bans()
            .in_force(user.0, self.log.now_ms())
            .is_some_and(|ban| ban.terms == terms)
        {
            return Ok(Outcome::Stored { has_changed: false });
        }
        let bans = self.limits.bans();
        if bans.find(user.0).is_none() && bans.rows().len() >= self.log.settings().records_max {
            return Err(Refusal::Full);
        }
        let item = AddBanItem::new(user, terms);
        let row = BanRow { item, since_index: self.log.index(), since_ms: now_ms };
        self.limits.put_ban(row, *texts);
        self.rooms.withdraw_user(user.0);
        self.entry.effects.on_ban_change(user);
        self.request_sweep(user, terms);
        let ban = Definition::Ban(item, texts.user);
        self.journal().announce_ban(&ban);
        Ok(Outcome::Stored { has_changed: true })
    }

    pub(crate) fn remove_ban(&mut self, user: UserId) -> Outcome {
        let was_banned = self.limits.bans().in_force(user.0, self.log.now_ms()).is_some();
        self.limits.remove_ban(user.0);
        self.entry.effects.on_ban_change(user);
        if was_banned {
            self.journal().announce_ban(&Definition::NoBan(UserIdItem::new(user)));
        }
        Outcome::Stored { has_changed: was_banned }
    }

    /// Deletes bans that have ended, and continues the ban sweep.
    pub(crate) fn sweep_bans(&mut self) {
        for _ in 0..FORGOTTEN_PER_ENTRY_MAX {
            let first = self.limits.bans().first_end();
            let ended = first.filter(|(until_ms, _)| *until_ms <= self.log.at_ms());
            let Some((_, user)) = ended else { break };
            self.limits.remove_ban(user);
            self.entry.effects.on_ban_change(UserId(user));
        }
        if self.limits.bans().sweep().is_running() && !self.log.is_paused() {
            self.cancel_revoked_holds();
        }
    }

    /// Makes the ban sweep read all records again, if the new ban may have revoked a hold.
    fn request_sweep(&mut self, user: UserId, terms: BanTerms) {
        if !terms.cancels_holds {
            return;
        }
        let may_have_holds = |(number, product): (usize, u32)| {
            number == PRODUCTS_CHECKED_MAX || self.limits.unit_counts().units(user.0, product) > 0
        };
        if self.deadlines.products_with_holds().enumerate().any(may_have_holds) {
            self.limits.restart_ban_sweep();
        }
    }

    /// Cancels the revoked holds among the next records, in the order of their events.
    fn cancel_revoked_holds(&mut self) {
        let first = self.limits.bans().sweep().next_slot;
        let cutoff_ms = self.log.cutoff_ms();
        let end = first.saturating_add(BAN_SWEEP_ROWS_PER_ENTRY).min(self.orders.rows().len());
        let rows = (first..end).map(|slot| (slot, self.orders.get(slot)));
        // Each portion would otherwise read all the others.
        let mut lost_orders = BTreeMap::new();
        let held = rows.filter(|(_, record)| record.is_held_at(cutoff_ms));
        let mut holds: Vec<(u64, u32)> =
            held.map(|(slot, record)| (record.sequence, slot)).collect();
        holds.sort_unstable();
        for (_, slot) in holds {
            // An earlier portion of its order may have ended it.
            if !self.orders.get(slot).is_held_at(cutoff_ms) {
                continue;
            }
            let check = self.limit_check();
            let is_lost = *lost_orders
                .entry(self.orders.head_of(slot))
                .or_insert_with(|| check.has_lost_round(slot));
            let reason = if is_lost { Some(REASON_CALLED_OFF) } else { check.ban_reason(slot) };
            let Some(reason) = reason else { continue };
            self.holds().cancel_hold(slot, reason);
            if !self.entry.budget.may_sweep_order(self.log.sequence()) {
                // The next entry reads the same rows again.
                return;
            }
        }
        let passes_left = self.limits.bans().sweep().passes_left;
        self.limits.continue_ban_sweep(if end == self.orders.rows().len() {
            BanSweep { next_slot: 0, passes_left: passes_left - 1 }
        } else {
            BanSweep { next_slot: end, passes_left }
        });
    }
}
