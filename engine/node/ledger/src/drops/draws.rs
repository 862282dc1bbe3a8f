//! The draws of a round: one for each start of an early access, and one for the public. A trial has
//! its own. Each has a line with keys of its own.
//!
//! The sale has the line of the first draw that is not over. The lines of the later ones only
//! gather their early lists meanwhile.

use std::collections::BTreeMap;

use sluice_protocol::Answer;
use sluice_protocol::drops::{
    DrawView, DropDraws, LISTED_OFFERS_MAX, NEVER, OfferStock, Packed, RoomTerms,
};
use sluice_protocol::line::{LINE_KEY_ID, LineReply};
use sluice_protocol::ticket::{KeySecret, TicketKey};

use super::table::{DropDraw, LedgerDrop};
use crate::catalogue::sales::{LedgerSale, LineKey};
use crate::{Drops, Market, Planning};

fn draw_key(secret: &KeySecret, kind: &[u8], purpose: &[u8]) -> KeySecret {
    secret.derive(&[kind, purpose].concat())
}

impl DropDraw {
    fn key(&self, secret: &KeySecret, kind: &[u8]) -> KeySecret {
        draw_key(secret, kind, &self.purpose)
    }

    /// Whether this wanted draw is an earlier one. A presale stays the same if other tiers join it,
    /// or its lowest tier leaves it.
    fn continues(&self, earlier: &Self, wanted_tiers: &[u8]) -> bool {
        let has_other_tiers = self.tier != 0
            && !wanted_tiers.contains(&earlier.tier)
            && self.start_ms == earlier.start_ms;
        self.round == earlier.round && (self.tier == earlier.tier || has_other_tiers)
    }
}

impl LedgerDrop {
    /// Whether the users of a tier can take part in a draw.
    pub(super) fn is_for(&self, draw: &DropDraw, tier: u8) -> bool {
        self.lead_of(draw.tier) <= self.lead_of(tier)
    }

    /// The key that signs the places and the tickets of each draw.
    pub(super) fn line_keys(&self) -> impl Iterator<Item = LineKey> {
        self.draws.iter().filter_map(|draw| {
            Some(LineKey { line_id: draw.line_id, secret: draw.key(&self.secret?, b"sign") })
        })
    }
}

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
            let heir = draws
                .last()
                .filter(|it| it.round == round && now_ms < self.drops.rounds[&round].closes_ms);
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

    /// The draws that a drop must have now, without their lines. After its end, it keeps the last.
    fn wanted_draws(&self, sale: u64) -> Vec<DropDraw> {
        let drop = &self.drops.drops[&sale];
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
        let times = self.drops.rounds[&drop.round].times();
        let tiers = drop.leads_ms.iter().rev().map(|(tier, lead_ms)| (*lead_ms, *tier));
        let by_lead: BTreeMap<u64, u8> = tiers.chain([(0, 0)]).collect();
        let mut draws = Vec::new();
        for (lead_ms, tier) in by_lead {
            draws.push(draw(drop.round, tier, times.start_ms(lead_ms)));
            if times.start_ms(lead_ms).min(times.closes_ms) <= self.log.now_ms() {
                break;
            }
        }
        draws.extend(self.drops.rounds.get(&drop.trial).map(|it| draw(it.number, 0, it.opens_ms)));
        draws.reverse();
        draws
    }

    fn create_draw(&mut self, sale: u64, draw: &mut DropDraw) {
        let round = self.drops.rounds[&draw.round].name();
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

impl Market<'_> {
    /// The keys of the presales whose tickets the line of a sale has taken over.
    pub(crate) fn presale_keys(&self, sale: &LedgerSale) -> Vec<TicketKey> {
        let secret = self.drops.get(sale.id).and_then(|drop| drop.secret);
        let key = |purpose: &Vec<u8>| {
            Some(TicketKey::new(LINE_KEY_ID, &draw_key(&secret?, b"sign", purpose)))
        };
        self.rooms.presales(sale.id).iter().filter_map(key).collect()
    }

    /// The draws of a drop that are not over, and the pause and the room of any sale.
    pub(crate) fn drop_draws(&self, sale: &LedgerSale) -> DropDraws {
        let pause = sale.pause.clone();
        let room = self.room(sale);
        let Some(drop) = self.drops.drops.get(&sale.id) else {
            return DropDraws { pause, room, ..DropDraws::default() };
        };
        let view = |draw: &DropDraw| {
            let is_member = |tier: &u8| draw.tier != 0 && drop.is_for(draw, *tier);
            let line = self.rooms.view_of(sale.id, draw.line_id, sale.name);
            DrawView {
                is_trial: draw.round == drop.trial,
                tiers: drop.leads_ms.keys().copied().filter(is_member).collect(),
                line: LineReply::new(Answer::done(self.log.position(), 0), line.as_ref()),
            }
        };
        let products = self.sales.products(sale.id).iter().take(LISTED_OFFERS_MAX);
        let offers = products
            .filter(|(_, slot)| !self.stock.get(**slot).is_capacity())
            .map(|(id, slot)| (*id, self.offer_stock(drop.front_round(), *slot)));
        DropDraws {
            pause,
            draws: drop.draws.iter().map(view).collect(),
            testers: drop.testers.clone(),
            offers: offers.collect(),
            room,
        }
    }

    fn offer_stock(&self, round: u32, slot: u32) -> OfferStock {
        let offer = self.shelf().offer_in(round, slot);
        let product = self.stock.get(slot);
        let state = self.shelf().state_in(product, Some(&offer));
        let parts =
            || product.components().iter().map(|it| (self.stock.get(it.0), u64::from(it.1)));
        let mut tiers = offer.tiers.views().iter().map(|view| view.tier).chain([0]);
        OfferStock {
            has_free: state.has_free(1) && parts().all(|(part, each)| part.selling_free() >= each),
            has_held: offer.held > 0 || parts().any(|(part, _)| part.held() > 0),
            has_unsold: (state.has_free(1) || state.held > 0)
                && parts().all(|(part, each)| part.selling_unsold() >= each),
            has_opened: tiers
                .any(|tier| offer.tiers.opens_ms(tier, state.opens_ms) <= self.log.now_ms()),
            has_closed: offer.schedule.has_closed(self.log.now_ms()),
        }
    }
}

impl Drops {
    /// `None` unless this sale is a drop with a waiting room.
    pub(crate) fn room_terms(&self, sale: u64) -> Option<&RoomTerms> {
        self.drops.get(&sale)?.terms.room.as_ref()
    }
}
