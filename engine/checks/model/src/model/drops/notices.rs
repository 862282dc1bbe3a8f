//! The events about drops and pauses, and how a takeover repeats them
//! (`docs/internals/protocol.md`).

use std::collections::BTreeSet;

use sluice_protocol::DropRound;
use sluice_protocol::definition::Definition;
use sluice_protocol::drops::{
    ChangedOffers, DropFault, DropNotice, DropPartItem, DropRefusal, DropRevision, Packed,
    PieceHead, SteerAction, SteerSaleItem,
};
use sluice_protocol::event::EventKind;
use sluice_protocol::sale::SaleName;

use super::calendar::next_round;
use super::state::ModelDrop;
use crate::model::applier::ModelApplier;

impl ModelApplier<'_> {
    /// The events name the first product of the sale, or else the newest of all.
    pub(in crate::model) fn record_notice(&mut self, name: SaleName, notice: &DropNotice) {
        for (head, piece) in notice.pieces(name, self.state.sequence + 1) {
            self.record_for_drop(name, &Definition::DropPiece(head, &piece));
        }
    }

    pub(in crate::model) fn record_for_drop(
        &mut self,
        name: SaleName,
        definition: &Definition<'_>,
    ) {
        let mut own = self.state.access.sale(name).into_iter().flat_map(|sale| &sale.products);
        let first = own.find(|id| !self.state.products[*id].retired).copied();
        if let Some(product) = first.or(self.newest_product())
            && self.state.records_catalogue
        {
            self.record_change(EventKind::TermsChanged, product, definition);
        }
    }

    /// Records how a drop differs from its earlier state, if it has a new revision.
    pub(super) fn record_revision(&mut self, name: SaleName, before: Option<&ModelDrop>) {
        let is_revised = |drop: &&ModelDrop| before.is_none_or(|it| it.revision != drop.revision);
        let Some(drop) = self.drops().all.get(&name).filter(is_revised).cloned() else { return };
        let (offers, memo) =
            before.map(|it| (it.offers.clone(), it.memo.clone())).unwrap_or_default();
        let mut products: BTreeSet<u64> =
            offers.keys().chain(drop.offers.keys()).copied().collect();
        products.retain(|id| offers.get(id) != drop.offers.get(id));
        let changed = products.into_iter().map(|id| (id.into(), drop.offers.get(&id).cloned()));
        let revision = DropRevision {
            revision: drop.revision,
            offers: ChangedOffers(changed.collect()),
            terms: drop.terms,
            slot_ms: self.drops().rounds[&drop.round].name.slot_ms,
            memo: (drop.memo != memo).then_some(drop.memo),
        };
        self.record_notice(name, &DropNotice::Revision(revision.wrapped().into()));
    }

    /// Only the last piece of a notice changes anything. Returns whether it has.
    pub(in crate::model) fn repeat_piece(
        &mut self,
        head: &PieceHead,
        piece: &[u8],
    ) -> Result<bool, DropRefusal> {
        self.drops_mut().drafts.retain(|number, _| *number != head.notice || head.offset > 0);
        let part = DropPartItem::new(head.notice, head.offset, piece);
        let staged = self.with_clock(self.state.now_ms, |applier| applier.stage_drop(&part));
        DropRefusal::of(&staged).map_or(Ok(()), Err)?;
        if !head.is_last(piece) {
            return Ok(false);
        }
        let (bytes, _) = self.drops_mut().drafts.remove(&head.notice).unwrap_or_default();
        let name = head.name;
        let before = self.state.access.clone();
        match DropNotice::from_packed(&bytes).ok_or(DropFault::Malformed)? {
            DropNotice::Revision(revision) => {
                self.repeat_revision(name, revision.unwrapped(self.format)?)?;
            }
            DropNotice::Steering(action) => return self.repeat_steering(name, &action),
            DropNotice::Removal if self.has_holds(name) => return Err(DropFault::UnitsInUse.into()),
            DropNotice::Removal if self.drops().all.contains_key(&name) => self.remove_drop(name),
            DropNotice::Keys(kept) => {
                for key in before.sale(name).into_iter().flat_map(|sale| sale.key_views()) {
                    if !kept.contains(&(key.id, key.fingerprint)) {
                        self.sale_mut(name).keys.remove(&key.id);
                    }
                }
            }
            DropNotice::Removal | DropNotice::Beginning => {}
        }
        Ok(self.state.access != before)
    }

    /// The lost cluster gives this name to something new, so it has forgotten a drop that is over.
    pub(in crate::model) fn forget_if_over(&mut self, name: SaleName) {
        let Some(drop) = self.drops().all.get(&name) else { return };
        let goes_on = drop.called_off_ms.is_none()
            && next_round(&drop.terms.calendar, self.at.time_ms).is_some();
        if !goes_on && drop.advanced_ms <= self.at.time_ms && !self.has_holds(name) {
            self.remove_drop(name);
        }
    }

    fn has_holds(&self, name: SaleName) -> bool {
        let rounds = self.drops().rounds_of(name);
        self.drops().results(|line| rounds.contains(&line.round)).held() > 0
    }

    fn repeat_revision(&mut self, name: SaleName, new: DropRevision) -> Result<(), DropFault> {
        if new.revision > self.drops().all.get(&name).map_or(0, |drop| drop.revision) + 1 {
            return Err(DropFault::Outdated);
        }
        if new.offers.0.iter().any(|(id, _)| !self.state.products.contains_key(&id.0)) {
            return Err(DropFault::UnknownProduct);
        }
        if new.revision == 1 {
            self.forget_if_over(name);
        }
        let time_ms = self.reach_change(name);
        self.with_clock(time_ms, |applier| {
            if !applier.drops().all.contains_key(&name) {
                applier.add_drop(name, &new.terms);
            }
            applier.aim_at_round(name, &new);
            let drop = applier.drop_mut(name);
            drop.revision += 1;
            drop.terms = new.terms;
            drop.memo = new.memo.unwrap_or(drop.memo.clone());
            for (product, terms) in new.offers.0 {
                drop.offers.remove(&product.0);
                drop.offers.extend(terms.map(|terms| (product.0, terms)));
            }
            applier.advance_drop(name);
        });
        Ok(())
    }

    /// The revision names the round that its calendar must choose.
    fn aim_at_round(&mut self, name: SaleName, new: &DropRevision) {
        let wanted = DropRound::new(name, new.slot_ms, false);
        let is_new = self.drops().round_named(wanted).is_none();
        let planned = next_round(&new.terms.calendar, self.at.time_ms);
        let present = self.round_mut(self.drops().all[&name].round);
        match planned.map(|times| times.slot_ms == new.slot_ms) {
            Some(false) if present.name == wanted => present.has_begun = true,
            Some(true) if is_new && present.has_begun && !present.revokes_holds => {
                self.add_round(wanted);
            }
            _ => {}
        }
    }

    fn repeat_steering(
        &mut self,
        name: SaleName,
        action: &SteerAction,
    ) -> Result<bool, DropRefusal> {
        let item = SteerSaleItem::new(name, action).ok_or(DropFault::Malformed)?;
        let sale = self.state.access.sale(name).ok_or(DropFault::Outdated)?;
        let is_pause = matches!(action, SteerAction::Pause { .. } | SteerAction::Resume);
        let newer_ms = match action {
            SteerAction::BeginTrial { .. } => self.drops().all.get(&name).map(|it| it.advanced_ms),
            _ => sale.pause.as_ref().filter(|_| is_pause).map(|(since_ms, _)| *since_ms),
        };
        if newer_ms > Some(self.at.time_ms) {
            return Ok(false);
        }
        let time_ms = if is_pause { self.at.time_ms } else { self.reach_change(name) };
        let steered = |it: &Self| {
            (it.state.access.clone(), it.state.lines.get(&name).map(|line| line.absence_ms))
        };
        let before = steered(self);
        self.with_clock(time_ms, |applier| applier.steer(&item))?;
        Ok(steered(self) != before)
    }

    /// Brings a drop to the time of a change, unless it is further. Returns its time.
    fn reach_change(&mut self, name: SaleName) -> u64 {
        let Some(drop) = self.drops().all.get(&name) else { return self.at.time_ms };
        let time_ms = drop.advanced_ms.max(self.at.time_ms);
        if drop.wakes_ms <= time_ms {
            self.with_clock(time_ms, |applier| applier.advance_drop(name));
        }
        time_ms
    }
}
