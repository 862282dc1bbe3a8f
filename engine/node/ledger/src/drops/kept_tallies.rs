//! The part of a key's tally that a drop has kept of forgotten buyers.
//!
//! Each forgetting announces the new size of this part. A takeover repeats the forgetting for the
//! orders whose keys it knows, and then adds only what its own part lacks. So no order counts
//! twice, and a record without these events loses nothing of the backup.

use std::collections::BTreeMap;

use sluice_protocol::DropRound;
use sluice_protocol::definition::KeptTally;

use crate::Offering;
use crate::catalogue::offer::is_of_drop;
use crate::limits::keys::key_holder;
use crate::limits::tallies::alias;

/// The subject of the alias that has this part. No product and no line has the same.
const KEPT: u64 = 1 << 31;

impl Offering<'_> {
    /// Call it before the records in these slots lose their keys. Returns the parts that grow.
    pub(crate) fn keep_tallies(&mut self, slots: &[u32]) -> Vec<(KeptTally, DropRound)> {
        if !self.log.rules().announces_kept_tallies {
            return Vec::new();
        }
        let mut scopes = BTreeMap::new();
        for slot in slots.iter().copied() {
            let round = self.limit_check().round_of(slot);
            let portion = self.orders.portion(slot);
            let units = portion.units();
            if units == 0 || !is_of_drop(round) || portion.is_component() {
                continue;
            }
            let is_paid = portion.is_paid();
            let user = self.orders.get(slot).user;
            let keys = portion.keys().to_vec();
            for key in &keys {
                let period = key.period_start_ms().map(|start_ms| (key.kind, start_ms));
                let scope = period.map_or(Some(round), |it| self.period_scope(round, it, false));
                if let Some((scope, holder)) = scope.zip(key_holder(key.kind, user, &keys))
                    && self.limit_check().keeps_in_round(round, key, is_paid)
                {
                    self.limits.add_to_tally(scope, alias(holder.0, KEPT), units.cast_signed());
                    let name = self.drops.rounds[&round].name();
                    scopes.insert((name, key.number().0), (scope, holder, period));
                }
            }
        }
        let parts = scopes.into_iter().map(|((name, _), (scope, holder, period))| {
            let units = self.limits.tallies().get(scope, alias(holder.0, KEPT)).units;
            (KeptTally::new(holder, period, units), name)
        });
        parts.collect()
    }

    /// Returns whether anything has changed.
    pub(crate) fn repeat_kept_tally(&mut self, kept: &KeptTally, name: DropRound) -> bool {
        let Some(round) = self.drops.rounds_by_name.get(&name).copied() else { return false };
        let scope = kept.period().map_or(Some(round), |it| self.period_scope(round, it, true));
        let Some(scope) = scope else { return false };
        let holder = kept.holder().0;
        let known = self.limits.tallies().get(scope, alias(holder, KEPT)).units;
        let missing = u64::from(kept.units()).saturating_sub(known).cast_signed();
        self.limits.add_to_tally(scope, alias(holder, KEPT), missing);
        self.limits.add_to_tally(scope, holder, missing);
        if scope == round {
            self.count_in_all_slots(round, holder, missing);
        }
        missing > 0
    }
}
