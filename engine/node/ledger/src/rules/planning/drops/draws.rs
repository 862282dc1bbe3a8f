//! The draws of a round: one for each start of an early access, and one for the public. A trial has
//! its own. Each has a room with keys of its own.
//!
//! The sale has the room of the first draw that is not over. The rooms of the later ones only
//! gather their early lists meanwhile.

use std::collections::BTreeMap;

use sluice_protocol::Answer;
use sluice_protocol::drops::{NEVER, Packed, RoomTerms};
use sluice_protocol::line::LineReply;

use crate::rules::planning::Planning;
use crate::state::drops::DropDraw;

impl Planning<'_, '_> {
    /// Ends the draws that are over, and creates or moves the others. Returns when the next early
    /// list closes.
    pub(super) fn arrange_draws(&mut self, sale: u64) -> u64 {
        let now_ms = self.log.now_ms();
        let mut draws = self.wanted_draws(sale);
        let drop = self.drops.drop_mut(sale);
        let mut earlier = std::mem::take(&mut drop.draws);
        let public = earlier.last().map(|draw| (draw.round, draw.line_id));
        let name = drop.name;
        let trial = drop.trial;
        let room = drop.terms.room.unwrap_or_default();
        let tiers: Vec<u8> = draws.iter().map(|draw| draw.tier).collect();
        let mut lists_ms = NEVER;
        self.rooms.set_aside(sale);
        for draw in &mut draws {
            // A key that is public cannot order those who join for a later start.
            let is_usable = |it: &DropDraw| {
                draw.continues(it, &tiers)
                    && (draw.start_ms <= now_ms
                        || !(self.rooms.is_later_drawn(it.line_id)
                            || self.was_due_before_restore(it.start_ms)))
            };
            match earlier.iter().position(is_usable) {
                Some(nth) => {
                    *draw =
                        DropDraw { tier: draw.tier, start_ms: draw.start_ms, ..earlier.remove(nth) }
                }
                None => self.create_draw(sale, draw),
            }
            // A list that is closed from the beginning would serve those first who come first.
            draw.is_hurried &= draw.start_ms.saturating_sub(room.list_lead_ms) <= now_ms;
            let list_lead_ms =
                if draw.round == trial || draw.is_hurried { 0 } else { room.list_lead_ms };
            let settings = RoomTerms { list_lead_ms, ..room }.line_settings(draw.start_ms);
            let list_ms = self.rooms.plan_later(draw.line_id, settings, draw.start_ms, now_ms);
            lists_ms = lists_ms.min(list_ms);
        }
        // The guests of a postponed draw get places in the new one, so their lots still count.
        if let Some((round, line_id)) = public {
            let heir = draws.last().filter(|it| {
                it.round == round && now_ms < self.drops.existing_round(round).closes_ms
            });
            self.rooms.pass_lots_on(sale, line_id, heir.map(|it| it.line_id));
        }
        for draw in earlier {
            if let Some(next) =
                draws.first().filter(|it| it.round == draw.round && it.start_ms <= now_ms)
                && room.added.turn_ms > 0
                && self.rooms.is_later_drawn(draw.line_id)
                && !self.rooms.is_later_drawn(next.line_id)
            {
                self.rooms.pass_turns_on(draw.line_id, &draw.purpose, next.line_id);
            }
            let view = self.rooms.end_later(draw.line_id, name);
            if view.early_joins + view.late_joins > 0 {
                let last_state = LineReply::new(Answer::done(self.log.position(), 0), Some(&view));
                self.drops.round_mut(draw.round).draws.push(last_state);
            }
        }
        if let Some(first) = draws.first() {
            self.rooms.bring_forward(first.line_id);
        }
        self.drops.drop_mut(sale).draws = draws;
        lists_ms
    }

    /// The draws that a drop must have now, without their rooms. After its end, it keeps the last.
    fn wanted_draws(&self, sale: u64) -> Vec<DropDraw> {
        let drop = self.drops.existing(sale);
        if drop.terms.room.is_none() || drop.secret.is_none() {
            return Vec::new();
        }
        let draw = |round, tier, start_ms| DropDraw {
            round,
            tier,
            start_ms,
            line_id: 0,
            is_hurried: true,
            purpose: vec![],
        };
        let times = self.drops.existing_round(drop.round).times();
        let tiers = drop.leads_ms.iter().rev().map(|(tier, lead_ms)| (*lead_ms, *tier));
        let by_lead: BTreeMap<u64, u8> = tiers.chain([(0, 0)]).collect();
        let mut draws = Vec::new();
        for (lead_ms, tier) in by_lead {
            draws.push(draw(drop.round, tier, times.start_ms(lead_ms)));
            if times.start_ms(lead_ms).min(times.closes_ms) <= self.log.now_ms() {
                break;
            }
        }
        draws.extend(self.drops.round(drop.trial).map(|it| draw(it.number, 0, it.opens_ms)));
        draws.reverse();
        draws
    }

    fn create_draw(&mut self, sale: u64, draw: &mut DropDraw) {
        let round = self.drops.existing_round(draw.round).name();
        draw.line_id = self.sales.new_id();
        // A trial must not change the keys of the real draws.
        let drop = self.drops.drop_mut(sale);
        drop.draw_count = drop.draw_count.wrapping_add((!round.is_trial).into());
        let number = if round.is_trial { draw.line_id } else { drop.draw_count };
        draw.purpose = (round, number).to_packed();
        let ordering_key = draw.key(&drop.secret.expect("a draw is wanted"), b"order");
        self.rooms.add_later(draw.line_id, sale, ordering_key, self.log.now_ms());
    }
}
