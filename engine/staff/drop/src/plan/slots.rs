//! Merges what concerns several slots: those that are skipped, and the limits that outlast one.

use sluice_protocol::drops::{DropTerms, NEVER};

use super::DropPlan;
use super::merge::{MergeSides, SettingMerge};
use crate::remarks::{PlanSubject, limit, yes_or_no};
use crate::rules::{DropRules, KeyRule};
use crate::skips::{idle_skips, skip_texts};
use crate::values::{DAY_MS, format_span};

impl DropPlan {
    /// `rules` has the merged slots and limits for keys.
    pub(super) fn merge_across_slots(
        &mut self,
        sides: MergeSides<&DropRules>,
        rules: &mut DropRules,
    ) {
        let zone = self.zone.clone();
        let is_new = self.drop_revision() == 0;
        let mut merge = SettingMerge { plan: self, subject: PlanSubject::Drop, is_new };
        let words = |skipped_ms: &[u64]| match skipped_ms {
            [] => "nothing".to_owned(),
            _ => skip_texts(skipped_ms, &zone).join(", "),
        };
        let skipped_ms =
            merge.setting("skips", sides.map(|it| &it.added_calendar.skipped_ms[..]), words);
        rules.added_calendar.skipped_ms =
            if rules.slots.is_some() { skipped_ms.to_vec() } else { Vec::new() };
        rules.added.limit_in_all_slots = merge.setting(
            "limit for each customer in all slots",
            sides.map(|it| it.added.limit_in_all_slots),
            |units| limit(units.into()),
        );
        rules.added.kinds_in_all_slots.clear();
        for (kind, rule) in &rules.key_limits {
            let name = format!("{} counts all slots", KeyRule::name(kind));
            if merge.setting(&name, sides.map(|it| rule.counts_all_slots(&it.added)), yes_or_no) {
                rules.added.kinds_in_all_slots.push(rule.kind.to_bits());
            }
        }
    }

    /// Says where the planned terms may not do what they seem to.
    pub(super) fn check_across_slots(&mut self) {
        let drop = PlanSubject::Drop;
        let Some(round) = self.after.round() else { return };
        let [before, after] = [&self.before.terms, &self.after.terms];
        let now_ms = self.after.now_ms;
        for time in idle_skips(&after.calendar, &self.zone, now_ms) {
            // A typing error would let the slot that was meant sell.
            let is_new = before.calendar.added.skipped_ms != after.calendar.added.skipped_ms;
            let remarks = if is_new { &mut self.obstacles } else { &mut self.warnings };
            remarks.push(drop.remark(format!("skips {time}, but no slot begins then")));
        }
        let has_slots = !after.calendar.slots.is_empty();
        match [before, after].map(DropTerms::has_limit_in_all_slots) {
            _ if before.calendar.opens_ms > now_ms || !has_slots => {}
            [false, true] => self.notes.push(drop.remark(
                "its limit in all slots also counts the orders so far, in up to 64 slots whose \
                 results are still kept",
            )),
            [true, false] => {
                self.warnings
                    .push(drop.remark("forgets what each buyer has in all slots together"));
            }
            _ => {}
        }
        let start_ms = if round.opens_ms == NEVER { now_ms } else { round.opens_ms.max(now_ms) };
        for limit in after.key_limits.iter().filter(|limit| limit.renewal.zone().is_empty()) {
            if let Some((from_ms, until_ms)) = limit.renewal.period_at(start_ms)
                && until_ms - from_ms > DAY_MS
                && until_ms < after.calendar.closes_ms
            {
                self.warnings.push(drop.remark(format!(
                    "its {} counts periods of {} from 1970, and not from a purchase. It starts \
                     afresh for everybody at {}. For a limit that never does, use \
                     `limit_in_all_slots`, or `all_slots` for a key",
                    KeyRule::name(limit.kind.as_str()),
                    format_span(until_ms - from_ms),
                    self.zone.format(until_ms)
                )));
            }
        }
    }
}
