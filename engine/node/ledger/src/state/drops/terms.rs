//! What rules ask about a drop: its lists, its room and draws, its payments, and its periods.

use std::sync::Arc;

use sluice_protocol::DropRound;
use sluice_protocol::drops::{NEVER, RoomTerms};
use sluice_protocol::line::LineReply;
use sluice_protocol::text::KeyKind;
use sluice_protocol::ticket::KeySecret;

use super::table::{DropDraw, Drops, LedgerDrop, UsedPeriod};
use crate::state::catalogue::{DealMarks, LineKey, NO_ROUND, is_of_drop};

impl Drops {
    /// The id of each drop's sale.
    pub(crate) fn sales(&self) -> impl Iterator<Item = u64> {
        self.drops.keys().copied()
    }

    /// The rounds of a drop that must have a list. Its trial is first.
    pub(crate) fn rounds_with_lists(&self, sale: u64) -> Vec<u32> {
        let Some(drop) = self.get(sale).filter(|drop| drop.terms.list().is_some()) else {
            return Vec::new();
        };
        let rounds = [drop.trial, drop.round].into_iter().filter_map(|number| self.round(number));
        rounds.filter(|round| round.closes_ms > drop.advanced_ms).map(|it| it.number).collect()
    }

    /// Keeps the last public state of a raffle, unless its round is forgotten.
    pub(crate) fn keep_draw(&mut self, round: u32, last_state: LineReply) {
        if self.rounds.contains_key(&round) {
            self.round_mut(round).draws.push(last_state);
        }
    }

    /// 0 outside drops, and without the setting.
    pub(crate) fn payment_hold_ms(&self, round: u32) -> u32 {
        if is_of_drop(round) { self.owner(round).terms.added.payment_hold_ms } else { 0 }
    }

    /// 0 outside drops, and without the setting.
    pub(crate) fn slow_payment_hold_ms(&self, round: u32) -> u32 {
        if is_of_drop(round) { self.owner(round).terms.added.slow_payment_hold_ms } else { 0 }
    }

    /// Whether units in this round are what an item of a purchase wants.
    #[inline]
    pub(crate) fn suits(&self, round: u32, asks_deal: bool) -> bool {
        match round {
            NO_ROUND => !asks_deal,
            round => asks_deal || !self.owner(round).terms.added.has_usual_orders,
        }
    }

    /// `None` unless this sale is a drop with a waiting room.
    pub(crate) fn room_terms(&self, sale: u64) -> Option<&RoomTerms> {
        self.drops.get(&sale)?.terms.room.as_ref()
    }

    pub(crate) fn deal_marks(&self, drop: &LedgerDrop) -> DealMarks {
        let round = &self.rounds[&drop.round];
        let following = drop.terms.calendar.round_at(round.closes_ms.max(drop.advanced_ms));
        let following = following.filter(|it| drop.called_off_ms.is_none() && it.opens_ms != NEVER);
        DealMarks {
            round: round.name(),
            following_ms: following.map(|times| times.opens_ms),
            shared_quota: Some(drop.terms.added.shared_quota).filter(|quota| *quota > 0),
            has_usual_orders: drop.terms.added.has_usual_orders,
            has_list: drop.terms.list().is_some(),
            turn_ms: drop.terms.room.map(|room| room.added.turn_ms),
        }
    }

    /// The length of a turn in the room of a sale. 0 if it gives none.
    pub(crate) fn turn_ms(&self, sale: u64) -> u32 {
        self.room_terms(sale).map_or(0, |room| room.added.turn_ms)
    }

    /// Gives all further draws other keys than any earlier cluster has had. Their count jumps to
    /// the time of the restore, which no drop reaches otherwise.
    pub(crate) fn skip_draws(&mut self, now_ms: u64) {
        for drop in self.drops.values_mut().map(Arc::make_mut) {
            drop.draw_count = drop.draw_count.max(now_ms);
        }
    }

    /// The scope to which the tallies of a round are added.
    #[inline]
    pub(crate) fn sum_scope(&self, round: u32) -> Option<u32> {
        let scope = self.owner(round).lasting_scopes().next()?;
        (round > scope && !self.rounds[&round].name().is_trial).then_some(scope)
    }

    pub(crate) fn counts_in_all_slots(&self, drop: &LedgerDrop, round: u32) -> bool {
        self.round(round).is_some_and(|round| round.sale == drop.sale)
            && (self.sum_scope(round).is_some() || drop.lasting_scopes().any(|it| it == round))
    }
}

impl LedgerDrop {
    /// The end and the name of the first round that the calendar has between two times.
    pub(crate) fn planned_round(&self, from_ms: u64, until_ms: u64) -> Option<(u64, DropRound)> {
        let times = self.terms.calendar.round_at(from_ms)?;
        let runs = times.start_ms(self.lead_ms()) <= until_ms
            && self.called_off_ms.is_none_or(|called_off_ms| until_ms < called_off_ms);
        runs.then(|| (times.closes_ms, DropRound::new(self.name, times.slot_ms, false)))
    }

    /// Whether the users of a tier can take part in a draw.
    pub(crate) fn is_for(&self, draw: &DropDraw, tier: u8) -> bool {
        self.lead_of(draw.tier) <= self.lead_of(tier)
    }

    /// The key that signs the places and the tickets of each draw.
    pub(crate) fn line_keys(&self) -> impl Iterator<Item = LineKey> {
        self.draws.iter().filter_map(|draw| {
            Some(LineKey { line_id: draw.line_id, secret: draw.key(&self.secret?, b"sign") })
        })
    }

    /// The first one has the sum.
    pub(crate) fn lasting_scopes(&self) -> impl Iterator<Item = u32> {
        self.periods.iter().filter(|period| period.is_lasting()).map(|period| period.scope)
    }

    /// The periods that can have orders from a start to an end. There are several after the limit
    /// has got longer periods.
    pub(crate) fn periods_within(
        &self,
        kind: KeyKind,
        (start_ms, end_ms): (u64, u64),
    ) -> impl Iterator<Item = &UsedPeriod> + Clone {
        let periods = self.periods.iter().filter(move |period| period.kind == kind);
        periods.filter(move |period| period.start_ms < end_ms && period.last_ms >= start_ms)
    }
}

impl DropDraw {
    pub(crate) fn key(&self, secret: &KeySecret, kind: &[u8]) -> KeySecret {
        draw_key(secret, kind, &self.purpose)
    }

    /// Whether this wanted draw is an earlier one. A presale stays the same if other tiers join it,
    /// or its lowest tier leaves it.
    pub(crate) fn continues(&self, earlier: &Self, wanted_tiers: &[u8]) -> bool {
        let has_other_tiers = self.tier != 0
            && !wanted_tiers.contains(&earlier.tier)
            && self.start_ms == earlier.start_ms;
        self.round == earlier.round && (self.tier == earlier.tier || has_other_tiers)
    }
}

impl UsedPeriod {
    pub(crate) fn is_lasting(&self) -> bool {
        self.start_ms == NEVER
    }
}

pub(crate) fn draw_key(secret: &KeySecret, kind: &[u8], purpose: &[u8]) -> KeySecret {
    secret.derive(&[kind, purpose].concat())
}
