//! The units that the keys of forgotten users keep in a drop, and their takeover.

use std::collections::BTreeMap;

use sluice_protocol::DropRound;
use sluice_protocol::definition::KeptTally;
use sluice_protocol::text::BuyerKey;

use super::state::{KeptKey, ModelDrops, RoundId};
use crate::model::applier::ModelApplier;
use crate::model::order_keys::holder;

impl ModelDrops {
    /// The kept units of a key in a round. Those of a period's key belong to the whole drop.
    fn kept_units(&self, round: RoundId, number: u64, is_period: bool) -> u64 {
        let drop_id = self.owner(round).id;
        let own = self.kept_keys.iter().filter(|it| (it.drop_id, it.number) == (drop_id, number));
        own.filter(|it| is_period || it.round == round).map(|it| it.units).sum()
    }

    /// The units of these keys that no line has.
    pub(super) fn restored_units(&self, numbers: &[u64], counts: impl Fn(&KeptKey) -> bool) -> u64 {
        let own = self.kept_keys.iter().filter(|it| numbers.contains(&it.number) && counts(it));
        own.filter(|it| !it.has_line).map(|it| it.units).sum()
    }

    fn add_kept_key(&mut self, round: RoundId, number: u64, units: u64, has_line: bool) {
        let drop_id = self.owner(round).id;
        self.kept_keys.push(KeptKey { drop_id, round, number, units, has_line });
    }
}

impl ModelApplier<'_> {
    /// Call it before a user is erased. Returns the new sum of each key that keeps units.
    pub(in crate::model) fn keep_round_keys(&mut self, user: u64) -> Vec<(KeptTally, DropRound)> {
        let mut lines = Vec::from_iter(self.ids_of(user).iter().map(|id| self.state.records[id]));
        let purchases = self.state.purchases.known.iter().filter(|it| it.user == user);
        lines.extend(purchases.flat_map(|it| it.unfolded()).map(|(_, line)| line));
        lines.retain(|line| line.counted_units() > 0 && !line.is_drawn());
        let mut grown = BTreeMap::new();
        for line in lines {
            let Some(round) = self.drops().round_of(&line) else { continue };
            let name = self.drops().rounds[&round].name;
            let keys = self.keys_of(&line);
            for key in &keys {
                let period = key.period_start_ms().map(|start_ms| (key.kind, start_ms));
                let periods = &self.drops().owner(round).periods;
                let is_counted = period.is_none_or(|(kind, start_ms)| {
                    !name.is_trial && periods.contains_key(&(kind.to_bits(), start_ms))
                });
                if is_counted
                    && self.keeps_count_in_round(&line, key)
                    && let Some(holder) = holder(key.kind, user, &keys)
                {
                    let number = key.number().0;
                    self.drops_mut().add_kept_key(round, number, line.counted_units(), true);
                    grown.insert((name, number), (round, holder, period));
                }
            }
        }
        let sums = grown.into_iter().map(|((name, number), (round, holder, period))| {
            let units = self.drops().kept_units(round, number, period.is_some());
            (KeptTally::new(holder, period, units), name)
        });
        sums.collect()
    }

    /// Returns whether the key has lacked units.
    pub(in crate::model) fn restore_kept_key(&mut self, kept: &KeptTally, name: DropRound) -> bool {
        let Some(round) = self.drops().round_named(name) else { return false };
        let number = match kept.period() {
            Some((kind, start_ms)) if !self.use_period(round, kind, start_ms) => return false,
            Some((kind, start_ms)) => BuyerKey::of_period(kind, kept.holder(), start_ms).number(),
            None => kept.holder(),
        };
        let known = self.drops().kept_units(round, number.0, kept.period().is_some());
        let units = u64::from(kept.units()).saturating_sub(known);
        self.drops_mut().add_kept_key(round, number.0, units, false);
        units > 0
    }
}
