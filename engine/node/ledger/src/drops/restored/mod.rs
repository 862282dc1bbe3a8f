//! Drops in a restored ledger. During its pause they stand still, and publish no key. A takeover
//! moves each to the times of its changes, and the end of the pause moves all to the present.
//!
//! The lost cluster had the same secrets, and has published keys of which the backup knows nothing.
//! None of them may order users who join afterwards.
//!
//! - `changes`: repeats a notice
//! - `orders`: the round of each portion that is taken over

mod changes;
mod orders;

use std::sync::Arc;

use sluice_protocol::drops::{EditKind, Packed};

use crate::{Offering, Planning, Shelf};

impl Planning<'_, '_> {
    /// Whether a lost cluster may have made the draw with this start.
    pub(super) fn was_due_before_restore(&self, start_ms: u64) -> bool {
        start_ms <= self.log.now_ms() && start_ms < self.log.restore().counts_from_ms
    }

    /// Call it when the pause has ended.
    pub(crate) fn resume_drops(&mut self) {
        for sale in self.drops.drops.keys().copied().collect::<Vec<_>>() {
            if !self.log.restore().catalogue.is_complete {
                self.replace_coming_keys(sale);
            }
            self.offering().record_edit(sale, "", EditKind::Restore);
            self.advance_drop(sale);
        }
        if self.drops.rounds.values().any(|it| it.is_called_off && it.results.held() > 0) {
            self.limits.restart_ban_sweep();
        }
    }

    /// Staff can have started these draws early in the lost cluster. Their places stay valid.
    fn replace_coming_keys(&mut self, sale: u64) {
        let drop = &self.drops.drops[&sale];
        let Some(secret) = drop.secret else { return };
        for draw in drop.draws.iter().filter(|draw| draw.start_ms > self.log.now_ms()) {
            let purpose = [b"again", &draw.purpose[..], &self.log.now_ms().to_packed()].concat();
            self.rooms.replace_ordering_key(sale, draw.line_id, secret.derive(&purpose));
        }
    }

    /// Changes a drop as if ledger time were this earlier one.
    fn at_earlier_time<T>(&mut self, time_ms: u64, change: impl FnOnce(&mut Self) -> T) -> T {
        let now_ms = self.log.now_ms();
        self.log.pretend_time(time_ms.min(now_ms));
        let result = change(self);
        self.remove_due_rounds();
        self.log.pretend_time(now_ms);
        result
    }
}

impl Offering<'_> {
    /// Gives all further draws other keys than any earlier cluster has had. Their count jumps to
    /// the time of the restore, which no drop reaches otherwise.
    pub(crate) fn skip_draws(&mut self) {
        for drop in self.drops.drops.values_mut().map(Arc::make_mut) {
            drop.draw_count = drop.draw_count.max(self.log.now_ms());
        }
    }
}

impl Shelf<'_> {
    /// Whether this sale is a drop that stands still.
    pub(crate) fn is_drop_halted(&self, sale: u64) -> bool {
        self.log.is_paused() && self.drops.has(sale)
    }
}
