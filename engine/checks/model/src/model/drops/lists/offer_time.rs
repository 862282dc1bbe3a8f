//! Extends the offers that nobody can answer.

use sluice_ledger::settings::{OFFER_CHECK_MS, UNREAD_OFFER_MS_MAX};
use sluice_protocol::event::{EventKind, partition_of};
use sluice_protocol::limits::HOLD_AGE_MS_MAX;

use crate::model::applier::ModelApplier;
use crate::model::record::ModelRecord;

impl ModelApplier<'_> {
    /// No test has more offers than one entry extends.
    pub(in crate::model) fn prolong_offers(&mut self, before_ms: u64) {
        let is_due = before_ms / OFFER_CHECK_MS < self.at.time_ms / OFFER_CHECK_MS;
        if !is_due || self.state.restore.is_paused {
            return;
        }
        let mut extensions = Vec::new();
        for &(deadline_ms, product_number, order, id) in &self.state.holds_by_deadline {
            let hold = &self.state.records[&id];
            if hold.notes.awaits_answer
                && deadline_ms > before_ms.min(self.state.cutoff_ms)
                && let Some((drop_id, later_ms)) = self.later_deadline(id, hold)
            {
                extensions.push(((drop_id, product_number, deadline_ms, order), id, later_ms));
            }
        }
        extensions.sort_unstable();
        for (_, id, deadline_ms) in extensions {
            self.postpone(id, deadline_ms);
        }
    }

    /// Returns the id of the offer's drop too.
    fn later_deadline(&self, id: u128, hold: &ModelRecord) -> Option<(u64, u64)> {
        let drops = self.drops();
        let round = drops.round_of(hold).filter(|it| !drops.rounds[it].name.is_trial)?;
        let drop = drops.owner(round);
        let answer_ms = u64::from(drop.terms.list()?.answer_ms);
        let lines = self.shop().lines(id);
        if lines[0].0 != id || !drop.offers.contains_key(&hold.product) {
            return None;
        }
        let event = hold.sequence + lines.len() as u64 + u64::from(self.state.records_catalogue);
        let event = event.min(self.state.sequence);
        let is_unchanged = hold.link.is_none_or(|link| link.version == 1);
        let longest_ms = match self.state.access.sales[&drops.drop_name(round)].pause {
            Some(_) => HOLD_AGE_MS_MAX.into(),
            None if is_unchanged && self.is_unread(hold.product, event) => {
                answer_ms + UNREAD_OFFER_MS_MAX
            }
            None => return None,
        };
        let now_ms = self.at.time_ms;
        let margin_ms = ((now_ms - hold.began_ms) / 2).max(answer_ms / 8).clamp(1000, 600_000);
        let later_ms = (now_ms + answer_ms + margin_ms).min(hold.began_ms + longest_ms);
        let is_short = hold.deadline_ms + (answer_ms / 8).min(10_000) < now_ms + answer_ms;
        (is_short && later_ms > hold.deadline_ms).then_some((drop.id, later_ms))
    }

    fn is_unread(&self, product: u64, sequence: u64) -> bool {
        let all = self.state.groups.values().filter(|group| group.wants_product(product.into()));
        let (named, others): (Vec<_>, Vec<_>) =
            all.partition(|group| group.settings.kinds & EventKind::Joined.bit() != 0);
        let general = others.iter().filter(|it| named.is_empty() && it.settings.kinds == 0);
        named.iter().chain(general).any(|group| {
            let mut acked = group.pool.iter().flat_map(|pool| &pool.acked);
            group.partitions[partition_of(product.into()) as usize].cursor < sequence
                && !acked.any(|(after, last)| (after + 1..=*last).contains(&sequence))
        })
    }
}
