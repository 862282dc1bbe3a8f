//! The draws of a round. The first has the line of the sale. The lines of the later ones take no
//! steps, and only gather their early lists.

use std::collections::BTreeMap;

use sluice_protocol::drops::{NEVER, Packed};
use sluice_protocol::line::{JoinLineItem, LineChange, LinePhase, LineReply, PutLineItem};
use sluice_protocol::sale::SaleName;
use sluice_protocol::ticket::KeySecret;
use sluice_protocol::{Answer, Status};

use super::calendar::{earlier_by, lead_ms};
use super::state::{ModelDraw, ModelDrop, RoundId};
use crate::model::applier::ModelApplier;
use crate::model::checkout_case::{DropCase, TurnCase};
use crate::model::line_state::ModelLine;
use crate::model::signature::signature;
use crate::model::state::ModelState;

impl ModelDrop {
    /// The time of the draw in the line of its sale.
    pub(in crate::model) fn draw_ms(&self) -> u64 {
        self.draws.first().map_or(NEVER, |draw| draw.start_ms)
    }

    pub(in crate::model) fn line_ids(&self) -> impl Iterator<Item = u64> {
        self.draws.iter().map(|draw| draw.line_id)
    }
}

impl ModelState {
    /// The line of a sale, or that of a later draw.
    pub(in crate::model) fn line_with_id(&self, id: u64) -> &ModelLine {
        let mut all = self.lines.values().chain(self.later_lines.values());
        all.find(|line| line.public.id == id).expect("the line exists")
    }

    pub(in crate::model) fn line_with_id_mut(&mut self, id: u64) -> &mut ModelLine {
        let mut all = self.lines.values_mut().chain(self.later_lines.values_mut());
        all.find(|line| line.public.id == id).expect("the line exists")
    }
}

impl ModelApplier<'_> {
    /// A user joins the first draw that is for this user. A member also enters the later ones.
    pub(in crate::model) fn join_draws(
        &mut self,
        item: &JoinLineItem,
        product: u64,
        has_place: bool,
    ) -> Answer {
        let (name, member) = (item.name, (item.user().0, item.tier));
        let drop = self.drops().all[&name].clone();
        let round = if drop.lets_in(member.0) { drop.front() } else { drop.round };
        let lead_of = |tier| lead_ms(&drop.offers, Some(tier));
        let mut own =
            drop.draws.iter().enumerate().filter(|(_, draw)| {
                draw.round == round && lead_of(draw.tier) <= lead_of(item.tier)
            });
        let Some((_, first)) = own.next() else {
            return Answer::status_only(self.at, Status::UnknownLine);
        };
        let open_ms = self.added_room(name).list_opens_ms;
        let opens_ms = earlier_by(first.start_ms, open_ms);
        if open_ms > 0 && self.at.time_ms < opens_ms && drop.trial != Some(round) && !has_place {
            return Answer::not_open(self.at, opens_ms);
        }
        let line = self.state.line_with_id(first.line_id);
        let entered = first.entered.get(&member).filter(|_| !self.has_spent_place(line, item));
        self.note_drop(DropCase::MemberInBothDraws, entered.is_some());
        let answer = match entered {
            Some(number) => Answer::joined_line(self.at, first.line_id, *number, false),
            None => self.enter_line(first.line_id, item, product),
        };
        for (nth, later) in own.filter(|(_, draw)| !draw.entered.contains_key(&member)) {
            if self.state.line_with_id(later.line_id).public.root.is_none() {
                let [number, ..] = self.enter_line(later.line_id, item, product).numbers();
                self.drop_mut(name).draws[nth].entered.insert(member, number);
            }
        }
        answer
    }

    pub(in crate::model) fn remember_early_join(&mut self, item: &JoinLineItem, joined: Answer) {
        let [number, is_late, line_id] = joined.numbers();
        if is_late == 0 && self.drops().all.contains_key(&item.name) {
            for draw in self.drop_mut(item.name).draws.iter_mut().filter(|it| it.line_id == line_id)
            {
                draw.entered.entry((item.user().0, item.tier)).or_insert(number);
            }
        }
    }

    /// Ends, moves and creates draws. Returns when they start, and when their lists close.
    pub(super) fn arrange_draws(&mut self, name: SaleName) -> Vec<u64> {
        let front = self.state.lines.remove(&name);
        self.state.later_lines.extend(front.map(|line| (line.public.id, line)));
        let mut old = std::mem::take(&mut self.drop_mut(name).draws);
        let lots = old.last().map(|it| {
            (it.round, std::mem::take(&mut self.state.line_with_id_mut(it.line_id).lots))
        });
        let mut times = Vec::new();
        let wanted = self.wanted_draws(name);
        for &(round, tier, start_ms) in &wanted {
            // The key of a draw that has started is public, so a later start needs a new one.
            let is_same = |it: &ModelDraw| {
                let was_due = it.start_ms <= self.at.time_ms
                    && it.start_ms < self.state.restore.counts_from_ms;
                let is_drawn = was_due || self.state.later_lines[&it.line_id].is_drawn();
                let is_left = wanted.iter().all(|(_, tier, _)| *tier != it.tier);
                let has_same_start = is_left && tier != 0 && it.start_ms == start_ms;
                it.round == round
                    && (it.tier == tier || has_same_start)
                    && !(is_drawn && self.at.time_ms < start_ms)
            };
            let draw = match old.iter().position(is_same) {
                Some(nth) => old.remove(nth),
                None => self.new_draw(name, round),
            };
            let is_redrawn = old.iter().any(|it| (it.round, it.tier) == (round, tier));
            self.note_drop(DropCase::DrawnAgain, is_redrawn);
            let mut draw = ModelDraw { tier, start_ms, ..draw };
            times.extend([start_ms, self.plan_line(name, &mut draw)]);
            self.drop_mut(name).draws.push(draw);
        }
        if let Some((round, lots)) = lots
            && let Some(line_id) = self.drops().all[&name].line_ids().last()
            && round == self.drops().all[&name].round
            && self.at.time_ms < self.drops().rounds[&round].closes_ms
        {
            self.state.line_with_id_mut(line_id).lots = lots;
        }
        for draw in &old {
            self.pass_turns_on(name, draw);
            self.end_draw(draw);
        }
        let first = self.drops().all[&name].line_ids().next();
        let line = first.and_then(|id| self.state.later_lines.remove(&id));
        self.state.lines.extend(line.map(|line| (name, line)));
        times
    }

    /// The round, the tier and the start of each. A draw is over when the next one starts.
    fn wanted_draws(&self, name: SaleName) -> Vec<(RoundId, u8, u64)> {
        let (drops, now_ms) = (self.drops(), self.at.time_ms);
        let drop = &drops.all[&name];
        if drop.terms.room.is_none() || drop.secret.is_none() {
            return Vec::new();
        }
        let round = &drops.rounds[&drop.round];
        let tiers = drop.offers.values().flat_map(|offer| offer.tiers.keys().copied()).chain([0]);
        let mut leads: Vec<_> = tiers.map(|it| (lead_ms(&drop.offers, Some(it)), it)).collect();
        leads.sort_unstable();
        leads.dedup_by_key(|(lead_ms, _)| *lead_ms);
        let mut draws = Vec::new();
        for (lead_ms, tier) in leads.into_iter().rev() {
            let start_ms = earlier_by(round.opens_ms, lead_ms);
            if start_ms <= now_ms || round.closes_ms <= now_ms {
                draws.clear();
            }
            draws.push((drop.round, tier, start_ms));
        }
        let trial = drop.trial.map(|trial| (trial, 0, drops.rounds[&trial].opens_ms));
        trial.into_iter().chain(draws).collect()
    }

    fn new_draw(&mut self, name: SaleName, round: RoundId) -> ModelDraw {
        self.state.sales_and_lines_made += 1;
        let line_id = self.state.sales_and_lines_made;
        let round_name = self.drops().rounds[&round].name;
        let drop = self.drop_mut(name);
        drop.real_draws_made += u64::from(!round_name.is_trial);
        let number = if round_name.is_trial { line_id } else { drop.real_draws_made };
        let purpose = (round_name, number).to_packed();
        let secret = drop.secret.expect("a draw is wanted");
        let [signing, ordering] = ["sign", "order"]
            .map(|kind| KeySecret(signature(&secret, &[kind.as_bytes(), &purpose].concat())));
        let item = PutLineItem::new(name, LineChange::default(), signing, ordering);
        self.state.later_lines.insert(line_id, ModelLine::new(line_id, &item, self.at.time_ms));
        ModelDraw {
            round,
            tier: 0,
            start_ms: NEVER,
            line_id,
            signing_key: signing.0,
            purpose,
            is_hasty: true,
            entered: BTreeMap::new(),
        }
    }

    /// Gives the line of a draw its settings and its start. Returns when its list closes.
    fn plan_line(&mut self, name: SaleName, draw: &mut ModelDraw) -> u64 {
        let (drop, now_ms) = (&self.drops().all[&name], self.at.time_ms);
        let mut room = drop.terms.room.expect("a draw is wanted");
        draw.is_hasty &= earlier_by(draw.start_ms, room.list_lead_ms) <= now_ms;
        if draw.is_hasty || drop.trial == Some(draw.round) {
            room.list_lead_ms = 0;
        }
        let list_ms = earlier_by(draw.start_ms, room.list_lead_ms);
        let mut settings = room.line_settings(draw.start_ms);
        let line = self.state.line_with_id_mut(draw.line_id);
        if line.public.root.is_some() && list_ms <= now_ms {
            settings.announcement = line.public.settings.announcement;
        }
        line.change_settings(settings);
        if line.is_drawn() {
            return list_ms;
        }
        line.public.start_ms = draw.start_ms;
        if list_ms <= now_ms {
            line.close_list(now_ms);
            line.public.phase = LinePhase::AwaitingDraw;
        } else {
            let view = &mut line.public;
            (view.root, view.listed_ms, view.beacon_value) = (None, 0, None);
            view.tiers.iter_mut().for_each(|it| (it.passed_below, it.called_below) = (0, 0));
            view.phase = LinePhase::Gathering;
        }
        list_ms
    }

    fn pass_turns_on(&mut self, name: SaleName, ended: &ModelDraw) {
        let presale = self.state.later_lines[&ended.line_id].clone();
        if let Some(next) = self.drops().all[&name].draws.first()
            && next.round == ended.round
            && next.start_ms <= self.at.time_ms
            && self.state.access.turn_ms(name) > 0
            && presale.is_drawn()
            && !self.state.later_lines[&next.line_id].is_drawn()
        {
            let heir = next.signing_key;
            let line = self.state.line_with_id_mut(next.line_id);
            line.follow_presale(&presale);
            let has_both = !line.cart_turns.is_empty() && !line.promises.is_empty();
            self.note_turn(TurnCase::PassedOn, has_both);
            let secrets = &mut self.sale_mut(name).presale_secrets;
            secrets.iter_mut().filter(|it| it.1 == ended.signing_key).for_each(|it| it.1 = heir);
            secrets.push((ended.signing_key, heir));
        }
    }

    /// The round keeps the last state of a line that somebody has joined.
    fn end_draw(&mut self, draw: &ModelDraw) {
        let mut view = self.state.later_lines.remove(&draw.line_id).expect("it has a line").public;
        view.phase = LinePhase::Closed;
        if view.early_joins + view.late_joins > 0 {
            let reply = LineReply::new(Answer::done(self.at, 0), Some(&view));
            self.round_mut(draw.round).ended_draws.push(reply);
        }
    }

    /// Whether the early place of the user who joins is of no further use.
    fn has_spent_place(&self, line: &ModelLine, item: &JoinLineItem) -> bool {
        let user = item.user();
        let position = line.public.draw().map(|draw| draw.position(user));
        let wished = line.wish(user.0).map(|it| it.rank().0);
        let claimed = line.promise(user.0).map(|it| it.position).or(wished);
        let position = position.filter(|it| claimed != Some(*it));
        position.is_some_and(|it| self.is_turn_over(line, user.0, item.tier, it))
            || line.moved.contains_key(&user.0)
    }
}
