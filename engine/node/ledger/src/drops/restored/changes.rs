//! Repeats a notice of the lost cluster. Its pieces wait in a draft, so it takes effect whole or
//! not at all. Overlaps are not checked again.

use std::sync::Arc;

use sluice_protocol::DropRound;
use sluice_protocol::drops::{
    DropFault, DropNotice, DropPartItem, DropRevision, Packed, PieceHead, SteerAction,
    SteerSaleItem,
};
use sluice_protocol::limits::{SALE_PRODUCTS_MAX, SALES_MAX};
use sluice_protocol::sale::SaleName;

use crate::Planning;
use crate::catalogue::sales::LedgerSale;
use crate::drops::change_checks::fault_of;
use crate::drops::table::{DropOffers, LedgerDrop};
use crate::outcome::{Refusal, ensure};

impl Planning<'_, '_> {
    /// Returns whether anything has changed.
    pub(crate) fn repeat_piece(&mut self, head: &PieceHead, piece: &[u8]) -> Result<bool, Refusal> {
        let Some(notice) = self.collect_piece(head, piece)? else { return Ok(false) };
        let name = head.name;
        match notice {
            DropNotice::Beginning => Ok(false),
            DropNotice::Revision(revision) => {
                self.repeat_revision(name, revision.unwrapped(self.log.rules().settings_format())?)
            }
            DropNotice::Removal => self.repeat_removal(name),
            DropNotice::Keys(kept) => Ok(self.keep_ticket_keys(name, &kept)),
            DropNotice::Steering(action) => self.repeat_steering(name, &action),
        }
    }

    /// Removes the drop with this name if it had ended by now. The lost cluster has forgotten it,
    /// because it gives the name to another. Returns whether no drop has the name.
    pub(crate) fn free_drop_name(&mut self, name: SaleName) -> bool {
        if let Some(drop) = self.shelf().drop_named(name).filter(|drop| self.is_over(drop)) {
            self.remove_drop(drop.sale);
        }
        self.shelf().drop_named(name).is_none()
    }

    fn is_over(&self, drop: &LedgerDrop) -> bool {
        let time_ms = self.log.at_ms();
        let has_ended =
            drop.called_off_ms.is_some() || drop.terms.calendar.round_at(time_ms).is_none();
        has_ended && drop.advanced_ms <= time_ms && !self.has_holds_in(drop.name)
    }

    fn repeat_revision(&mut self, name: SaleName, new: DropRevision) -> Result<bool, Refusal> {
        let earlier =
            self.shelf().drop_named(name).filter(|it| new.revision != 1 || !self.is_over(it));
        let is_new = earlier.is_none();
        let revision = earlier.map_or(0, |drop| drop.revision) + 1;
        ensure(new.revision <= revision, DropFault::Outdated)?;
        fault_of(&new.terms).map_or(Ok(()), Err)?;
        let offers = self.offers_after(earlier, &new)?;
        if self.sales.by_name(name).is_none() && self.sales.len() == SALES_MAX {
            return Err(DropFault::TooMany.into());
        }
        if is_new {
            self.free_drop_name(name);
        }
        let sequence = self.log.sequence();
        self.at_time_of_change(name, |planning| {
            let sale = planning.find_or_add_drop(name, &new.terms);
            planning.prepare_round(sale, &new);
            let drop = planning.drops.drop_mut(sale);
            drop.revision = revision;
            if is_new {
                drop.after_sequence = sequence;
            }
            if let Some(memo) = new.memo {
                drop.memo = Arc::new(memo);
            }
            planning.set_drop_terms(sale, new.terms, offers);
        });
        Ok(true)
    }

    /// What an operator has done since the restore stays.
    fn repeat_steering(&mut self, name: SaleName, action: &SteerAction) -> Result<bool, Refusal> {
        let time_ms = self.log.at_ms();
        let checked = SteerSaleItem::new(name, action).and_then(|item| item.action());
        let action = checked.ok_or(DropFault::Malformed)?;
        let sale = self.sales.by_name(name).ok_or(DropFault::Outdated)?;
        let id = sale.id;
        let steer = |planning: &mut Self| planning.steer(id, action.clone());
        match action {
            SteerAction::Pause { .. } | SteerAction::Resume => {
                if sale.pause.as_ref().is_some_and(|pause| pause.since_ms > time_ms) {
                    return Ok(false);
                }
                self.at_earlier_time(time_ms, steer)
            }
            SteerAction::BeginTrial { .. } if self.time_of_change(name) > time_ms => Ok(false),
            _ => self.at_time_of_change(name, steer),
        }
    }

    /// The time of a drop never goes back.
    fn time_of_change(&self, name: SaleName) -> u64 {
        self.shelf().drop_named(name).map_or(0, |drop| drop.advanced_ms).max(self.log.at_ms())
    }

    /// Lets a drop follow its calendar until a change, and then makes this change.
    fn at_time_of_change<T>(&mut self, name: SaleName, change: impl FnOnce(&mut Self) -> T) -> T {
        let time_ms = self.time_of_change(name);
        self.at_earlier_time(time_ms, |planning| {
            if let Some(drop) =
                planning.shelf().drop_named(name).filter(|it| it.wakes_ms <= time_ms)
            {
                planning.advance_drop(drop.sale);
                planning.remove_due_rounds();
            }
            change(planning)
        })
    }

    /// Returns the notice with its last piece.
    fn collect_piece(
        &mut self,
        head: &PieceHead,
        piece: &[u8],
    ) -> Result<Option<DropNotice>, Refusal> {
        ensure(head.name.is_valid(), DropFault::Malformed)?;
        if head.offset == 0 {
            self.offering().end_draft(head.notice);
        }
        self.offering().stage_part(&DropPartItem::new(head.notice, head.offset, piece))?;
        if !head.is_last(piece) {
            return Ok(None);
        }
        let draft = self.drops.drafts.iter().find(|draft| draft.change == head.notice);
        let notice = draft.and_then(|draft| DropNotice::from_packed(&draft.bytes));
        self.offering().end_draft(head.notice);
        Ok(Some(notice.ok_or(DropFault::Malformed)?))
    }

    fn offers_after(
        &self,
        earlier: Option<&LedgerDrop>,
        new: &DropRevision,
    ) -> Result<Arc<DropOffers>, DropFault> {
        let mut offers = earlier.map(|drop| Arc::clone(&drop.offers)).unwrap_or_default();
        for (product, terms) in &new.offers.0 {
            let slot = self.stock.find(product.0).ok_or(DropFault::UnknownProduct)?;
            match terms {
                Some(terms) => {
                    terms.fault().map_or(Ok(()), Err)?;
                    Arc::make_mut(&mut offers).insert(slot, terms.clone())
                }
                None => Arc::make_mut(&mut offers).remove(&slot),
            };
        }
        if offers.len() > SALE_PRODUCTS_MAX { Err(DropFault::TooMany) } else { Ok(offers) }
    }

    /// Makes the new calendar choose the same round as in the lost cluster. A round that has begun
    /// keeps its name, unless the calendar returns to another that has orders.
    fn prepare_round(&mut self, sale: u64, new: &DropRevision) {
        let Some(times) = new.terms.calendar.round_at(self.log.now_ms()) else { return };
        let drop = &self.drops.drops[&sale];
        let name = DropRound::new(drop.name, new.slot_ms, false);
        let present = self.drops.round_mut(drop.round);
        if times.slot_ms != new.slot_ms {
            present.has_begun |= present.name() == name;
        } else if present.has_begun && !present.is_called_off {
            self.drops.find_or_add_round(sale, name);
        }
    }

    fn repeat_removal(&mut self, name: SaleName) -> Result<bool, Refusal> {
        let Some(drop) = self.shelf().drop_named(name) else { return Ok(false) };
        ensure(!self.has_holds_in(name), DropFault::UnitsInUse)?;
        self.remove_drop(drop.sale);
        Ok(true)
    }

    fn has_holds_in(&self, drop: SaleName) -> bool {
        self.drops.rounds_from(drop, 0).any(|round| round.results.held() > 0)
    }

    /// Removes the other keys. New ones cannot come back, because they are secret.
    fn keep_ticket_keys(&mut self, name: SaleName, kept: &[(u32, u64)]) -> bool {
        let Some(stored) = self.sales.by_name(name) else { return false };
        let mut sale = LedgerSale::clone(stored);
        for removed in stored.key_views().filter(|key| !kept.contains(&(key.id, key.fingerprint))) {
            sale.keys.retain(|key| key.id != removed.id);
        }
        self.offering().publish_sale(sale)
    }
}
