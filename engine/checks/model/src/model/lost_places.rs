//! The waiting users of a lost cluster, whom the backup lacks (`docs/reference/restore.md`).

use sluice_ledger::command::ClaimCommand;
use sluice_protocol::line::order::EARLY_END;
use sluice_protocol::sale::SaleName;

use super::applier::ModelApplier;
use super::line_state::ModelLine;

/// No place has this position or a later one.
const BEYOND_PLACES: u64 = 2 * EARLY_END - 1;

impl ModelApplier<'_> {
    /// A line that was drawn without users begins with the early places.
    pub(super) fn resume_lines(&mut self) {
        for line in self.state.lines.values_mut() {
            if line.is_drawn() && line.public.tiers.is_empty() {
                line.add_uncalled_tier(0);
            }
        }
    }

    /// A signed place proves its join, and all late joins before it.
    pub(super) fn learn_of_place(&mut self, claim: &ClaimCommand) {
        let learns = self.state.restore.gap_end() > 0;
        let line = self.line_mut(claim.name);
        if !learns || !line.is_drawn() || claim.position >= BEYOND_PLACES {
            return;
        }
        line.public.late_joins += (claim.position + 1).saturating_sub(line.end());
        if line.public.tier(claim.tier).is_none() {
            line.add_uncalled_tier(claim.tier);
        }
    }

    /// A lost cluster has given this user a ticket, which is now used or given away.
    pub(super) fn spend_lost_places(&mut self, name: SaleName, user: u64) {
        let line = self.line_mut(name);
        if !line.has_ticket(user) {
            line.serve(user, BEYOND_PLACES);
            line.turns.settle(|it| it.user == user);
        }
    }
}

impl ModelLine {
    /// A turn in the lost cluster does not spend a late place that its user gets afterwards.
    pub(super) fn note_new_place(&mut self, user: u64, position: u64) {
        if let Some((below, _)) = self.turns.served.get_mut(&user)
            && *below == BEYOND_PLACES
        {
            *below = position.max(EARLY_END);
        }
    }
}
