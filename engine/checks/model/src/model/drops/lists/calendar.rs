//! Creates the list of each round, closes and draws its raffle, and ends it.

use std::collections::BTreeSet;
use std::sync::Arc;

use sluice_ledger::settings::RANKED_CARTS_PER_ENTRY;
use sluice_protocol::Answer;
use sluice_protocol::drops::{ListTerms, NEVER, Packed};
use sluice_protocol::line::order::Bytes32;
use sluice_protocol::line::{
    BeaconValueItem, LineChange, LinePhase, LineReply, LineView, PutLineItem,
};
use sluice_protocol::sale::SaleName;
use sluice_protocol::ticket::KeySecret;
use sluice_protocol::waiting::ListStep;

use super::state::ModelList;
use crate::model::applier::ModelApplier;
use crate::model::drops::calendar::earlier_by;
use crate::model::drops::state::{ModelDrops, RoundId};
use crate::model::line_state::{ModelLine, merkle_root, sha256};
use crate::model::signature::signature;

impl ModelDrops {
    /// The lost cluster may have published the key of a raffle that is open in the backup.
    pub(in crate::model) fn replace_raffle_keys(&mut self, now_ms: u64) {
        for list in self.lists.values_mut().filter(|list| list.view.root.is_none()) {
            Arc::make_mut(list).keyed_ms = now_ms.max(list.keyed_ms + 1);
        }
    }

    pub(in crate::model) fn list_draw(&self, round: RoundId) -> Option<LineView> {
        let list = self.list_of(round)?;
        let commitment = self.list_key(list).map_or([0; 32], |key| sha256(&[&key]));
        let crowd = BTreeSet::from_iter(&list.raffle_users).len() as u64;
        Some(LineView {
            commitment: Bytes32(commitment),
            crowd,
            used: list.view.issued,
            ..list.view.clone()
        })
    }

    pub(super) fn list_terms(&self, round: RoundId) -> ListTerms {
        self.owner(round).terms.added.list
    }

    fn list_key(&self, list: &ModelList) -> Option<[u8; 32]> {
        let purpose = [b"list".to_vec(), (list.view.id, list.keyed_ms).to_packed()].concat();
        Some(signature(&self.owner(list.round).secret?, &purpose))
    }
}

impl ModelApplier<'_> {
    /// Returns the times at which the lists of the drop must be looked at again.
    pub(in crate::model) fn arrange_lists(&mut self, name: SaleName) -> Vec<u64> {
        let drops = self.drops();
        let drop = &drops.all[&name];
        let mut wanted = Vec::from_iter(drop.trial.into_iter().chain([drop.round]));
        wanted.retain(|it| {
            drop.terms.list().is_some() && self.at.time_ms < drops.rounds[it].closes_ms
        });
        self.end_lists(name, &wanted);
        wanted.into_iter().filter_map(|round| self.plan_list(round)).collect()
    }

    pub(in crate::model) fn end_lists(&mut self, name: SaleName, wanted: &[RoundId]) {
        let drops = self.drops();
        let step = drops.all[&name].called_off_ms.map_or(ListStep::Lost, |_| ListStep::CalledOff);
        let own = drops.live_lists().filter(|it| it.name.drop == name).map(|it| it.round);
        for round in Vec::from_iter(own.filter(|round| !wanted.contains(round))) {
            self.end_list(round, step);
        }
    }

    /// Returns whether the value has changed. `None` unless a list has announced a beacon.
    pub(in crate::model) fn put_list_beacon(
        &mut self,
        item: &BeaconValueItem,
    ) -> Option<Result<bool, Answer>> {
        let drop = self.drops().all.get(&item.name)?;
        let view = &self.drops().list_of(drop.round)?.view;
        drop.terms.added.list.beacon.and(view.settings.announcement.beacon)?;
        if view.beacon_value == Some(item.value) {
            return Some(Ok(false));
        }
        if view.phase != LinePhase::AwaitingDraw {
            return Some(Err(Answer::wrong_phase(self.at, view.phase)));
        }
        let id = view.id;
        self.list_mut(id).view.beacon_value = Some(item.value);
        Some(Ok(true))
    }

    pub(super) fn draw_if_due(&mut self, id: u64) {
        let now_ms = self.at.time_ms;
        let list = &self.drops().lists[&id];
        let Some(key) = self.drops().list_key(list) else { return };
        let view = &list.view;
        let awaits_beacon =
            self.drops().list_terms(list.round).beacon.is_some_and(|it| it.is_required)
                && view.settings.announcement.beacon.is_some()
                && view.beacon_value.is_none()
                && view.early_joins > 0;
        if view.phase == LinePhase::AwaitingDraw && view.start_ms <= now_ms && !awaits_beacon {
            let view = &mut self.list_mut(id).view;
            view.ordering_key = Some(Bytes32(key));
            view.start_ms = now_ms;
            view.phase = LinePhase::Admitting;
        }
    }

    /// `ranked` counts the carts that have got their positions in this entry.
    pub(super) fn rank_carts(&mut self, id: u64, ranked: &mut usize) {
        let list = &self.drops().lists[&id];
        let Some(draw) = list.view.draw().filter(|_| !list.is_ranked()) else { return };
        let unranked = self.list_mut(id).carts.iter_mut().filter(|it| it.position.is_none());
        for cart in unranked.take(RANKED_CARTS_PER_ENTRY - *ranked) {
            cart.position = Some(draw.position(cart.user.into()));
            *ranked += 1;
        }
    }

    fn add_list(&mut self, round: RoundId) -> u64 {
        self.state.sales_and_lines_made += 1;
        let id = self.state.sales_and_lines_made;
        let name = self.drops().rounds[&round].name;
        let no_key = KeySecret([0; 32]);
        let item = PutLineItem::new(name.drop, LineChange::default(), no_key, no_key);
        let list = ModelList {
            round,
            name,
            view: ModelLine::new(id, &item, 0).public,
            keyed_ms: self.at.time_ms,
            is_hasty: true,
            raffle_users: Vec::new(),
            carts: Vec::new(),
            ending: None,
            is_offering: false,
        };
        self.drops_mut().lists.insert(id, Arc::new(list));
        id
    }

    /// Returns when the raffle closes, unless it has.
    fn plan_list(&mut self, round: RoundId) -> Option<u64> {
        let now_ms = self.at.time_ms;
        let known = self.drops().list_of(round).map(|list| list.view.id);
        let id = known.unwrap_or_else(|| self.add_list(round));
        let mut terms = self.drops().list_terms(round);
        let name = self.drops().rounds[&round].name;
        let start_ms = self.drops().rounds[&round].opens_ms;
        let list = self.list_mut(id);
        list.name = name;
        list.is_hasty &= earlier_by(start_ms, terms.closes_lead_ms) <= now_ms;
        if list.is_hasty || name.is_trial || start_ms == NEVER {
            terms.closes_lead_ms = 0;
        }
        let closes_ms = earlier_by(start_ms, terms.closes_lead_ms);
        if list.view.ordering_key.is_none() {
            list.view.start_ms = start_ms;
        }
        if list.view.root.is_none() {
            list.view.settings = terms.line_settings(start_ms);
            if closes_ms <= now_ms {
                list.view.root = Some(Bytes32(merkle_root(&list.raffle_users)));
                list.view.listed_ms = now_ms;
                list.view.phase = LinePhase::AwaitingDraw;
            }
        }
        list.view.root.is_none().then_some(closes_ms)
    }

    fn end_list(&mut self, round: RoundId, step: ListStep) {
        let mut view = self.drops().list_draw(round).expect("the round has a list");
        view.phase = LinePhase::Closed;
        self.list_mut(view.id).ending = Some(step);
        if view.early_joins + view.late_joins > 0 {
            let reply = LineReply::new(Answer::done(self.at, 0), Some(&view));
            self.round_mut(round).ended_draws.push(reply);
        }
    }
}
