//! The terms of a drop as a shop says them: with hours of the day where the ledger has instants.

use std::collections::BTreeMap;

use sluice_client::{KeyKind, KeyLimit, RateLimit};
use sluice_protocol::drops::{
    AddedCalendar, AddedTerms, DropCalendar, DropTerms, NEVER, OfferTerms, Packed, RoomTerms,
    SlotSeries,
};
use sluice_protocol::packed;

use crate::remarks::limit;
use crate::renewal::{RenewalRule, is_same_series};
use crate::slots::{SlotLead, SlotPlan};

packed! {
    /// The fields mean the same as in [`DropTerms`].
    pub(crate) struct DropRules {
        pub(crate) added: AddedTerms,
        pub(crate) zone: String,
        pub(crate) added_calendar: AddedCalendar,
        pub(crate) opens_ms: u64,
        pub(crate) closes_ms: u64,
        pub(crate) slots: Option<SlotPlan>,
        pub(crate) limit: u32,
        pub(crate) unpaid_holds: u32,
        /// By their kind.
        pub(crate) key_limits: BTreeMap<String, KeyRule>,
        pub(crate) needs_ticket: bool,
        pub(crate) user_rate: RateLimit,
        pub(crate) sale_rate: RateLimit,
        pub(crate) room: Option<RoomTerms>,
        pub(crate) keep_ms: u64,
    }

    /// The fields mean the same as in [`KeyLimit`].
    pub(crate) struct KeyRule {
        pub(crate) kind: KeyKind,
        pub(crate) units: u32,
        pub(crate) is_required: bool,
        pub(crate) keeps_count: bool,
        pub(crate) renewal: Option<RenewalRule>,
    }
}

impl DropRules {
    pub(crate) fn of(terms: &DropTerms, presale_ms: u64) -> Self {
        let lead = SlotLead { presale_ms, room: terms.room };
        Self {
            added: terms.added.clone(),
            zone: if terms.zone.is_empty() { "UTC".to_owned() } else { terms.zone.clone() },
            added_calendar: terms.calendar.added.clone(),
            opens_ms: terms.calendar.opens_ms,
            closes_ms: terms.calendar.closes_ms,
            slots: SlotPlan::of(&terms.calendar.slots).map(|it| it.without_implied_ends(lead)),
            limit: terms.limit,
            unpaid_holds: terms.unpaid_holds,
            key_limits: terms
                .key_limits
                .iter()
                .map(|it| (it.kind.to_string(), it.into()))
                .collect(),
            needs_ticket: terms.needs_ticket,
            user_rate: terms.user_rate,
            sale_rate: terms.sale_rate,
            room: terms.room,
            keep_ms: terms.keep_ms,
        }
    }

    /// The terms for the ledger. They keep the moved slot, and the stored instants that are right.
    pub(crate) fn terms(
        &self,
        presale_ms: u64,
        stored: &DropTerms,
        now_ms: u64,
    ) -> Result<DropTerms, String> {
        let key_limit = |rule: &KeyRule| {
            rule.limit(stored.key_limits.iter().find(|it| it.kind == rule.kind), now_ms)
        };
        let calendar = DropCalendar {
            added: self.added_calendar.clone(),
            opens_ms: self.opens_ms,
            closes_ms: self.closes_ms,
            slots: self.series(presale_ms, &stored.calendar, now_ms)?,
            // A later start leaves out a moved slot like any other.
            moved: stored.calendar.moved.filter(|slot| {
                self.slots.is_some() && slot.slot_ms.max(slot.opens_ms) >= self.opens_ms
            }),
        };
        Ok(DropTerms {
            calendar,
            added: self.added.clone(),
            zone: self.zone.clone(),
            limit: self.limit,
            unpaid_holds: self.unpaid_holds,
            key_limits: self.key_limits.values().map(key_limit).collect::<Result<_, _>>()?,
            needs_ticket: self.needs_ticket,
            user_rate: self.user_rate,
            sale_rate: self.sale_rate,
            room: self.room,
            keep_ms: self.keep_ms,
        })
    }

    fn series(
        &self,
        presale_ms: u64,
        stored: &DropCalendar,
        now_ms: u64,
    ) -> Result<Vec<SlotSeries>, String> {
        let Some(plan) = &self.slots else { return Ok(Vec::new()) };
        let is_plain = plan.zone.is_empty();
        let from_ms = match self.opens_ms {
            NEVER => now_ms,
            opens_ms if is_plain => opens_ms.max(1),
            opens_ms => opens_ms.max(now_ms),
        };
        let new = plan.series(SlotLead { presale_ms, room: self.room }, from_ms)?;
        let agrees = |(old, new): (&SlotSeries, &SlotSeries)| {
            is_same_series(&old.starts, &new.starts, from_ms)
                && is_same_series(&old.ends, &new.ends, from_ms)
        };
        let is_right = SlotPlan::of(&stored.slots) == SlotPlan::of(&new)
            && match self.opens_ms {
                NEVER => true,
                opens_ms if is_plain => opens_ms == stored.opens_ms,
                _ => stored.slots.iter().zip(&new).all(agrees),
            };
        Ok(if is_right { stored.slots.clone() } else { new })
    }
}

impl KeyRule {
    /// What a plan calls the limit for this kind.
    pub(crate) fn name(kind: &str) -> String {
        if kind == KeyKind::USER.as_str() {
            return "renewing limit for each customer".to_owned();
        }
        format!("limit for each {kind}")
    }

    pub(crate) fn limit(&self, stored: Option<&KeyLimit>, now_ms: u64) -> Result<KeyLimit, String> {
        let limit = KeyLimit::new(self.kind, self.units)
            .required(self.is_required)
            .keeping_count(self.keeps_count);
        let Some(rule) = &self.renewal else { return Ok(limit) };
        let new = rule.renewal(now_ms)?;
        let kept = stored.map(|limit| limit.renewal).filter(|old| {
            RenewalRule::of(old) == self.renewal
                && (rule.zone.is_empty() || is_same_series(old, &new, now_ms))
        });
        Ok(limit.renewing(kept.unwrap_or(new)))
    }

    pub(crate) fn counts_all_slots(&self, added: &AddedTerms) -> bool {
        self.renewal.is_none() && added.kinds_in_all_slots.contains(&self.kind.to_bits())
    }

    pub(crate) fn words(&self) -> String {
        let mut text = limit(self.units.into());
        if let Some(rule) = &self.renewal {
            text += &format!(" each {}", rule.period_text());
            text.extend(rule.hour_text().map(|hour| format!(" from {hour}")));
            text.extend((!rule.zone.is_empty()).then(|| format!(" in {}", rule.zone)));
        }
        text.extend(self.is_required.then_some(", required"));
        text.extend(self.keeps_count.then_some(", also for forgotten customers"));
        text
    }
}

impl From<&KeyLimit> for KeyRule {
    fn from(limit: &KeyLimit) -> Self {
        Self {
            kind: limit.kind,
            units: limit.units(),
            is_required: limit.is_required(),
            keeps_count: limit.keeps_count(),
            renewal: RenewalRule::of(&limit.renewal),
        }
    }
}

/// The terms of a drop whose file says nothing.
pub fn default_terms() -> DropTerms {
    DropTerms::new(DropCalendar::once(NEVER, NEVER))
}

/// How long before the public the first tier can buy.
pub(crate) fn presale_ms<'a>(offers: impl Iterator<Item = &'a OfferTerms>) -> u64 {
    offers.flat_map(OfferTerms::leads_ms).map(|(_, lead_ms)| lead_ms).max().unwrap_or(0)
}
