//! The commands for sales and rooms, if their sale is a drop. Those that a drop can follow change
//! its terms and its revision. Its times and its products need a change of the drop.

use std::sync::Arc;

use sluice_protocol::drops::{DropNotice, DropTerms, EditKind, NEVER, RoomTerms};
use sluice_protocol::limits::SALE_USER_LIMIT_MAX;
use sluice_protocol::line::{LineSettings, PutLineItem};
use sluice_protocol::sale::PutSaleItem;
use sluice_protocol::{InvalidCause, RefusedField};

use crate::rules::planning::Planning;
use crate::rules::rooms::check_room_settings;
use crate::state::catalogue::{LedgerSale, check_sale_settings};
use crate::vocabulary::command::SaleCommand;
use crate::vocabulary::outcome::{Decision, Outcome, Refusal, ensure};

const IS_DROP: Refusal = Refusal::Invalid { cause: InvalidCause::SaleIsDrop, value: 0 };

impl Planning<'_, '_> {
    pub(crate) fn command_drop(&mut self, sale: LedgerSale, command: &SaleCommand) -> Decision {
        let now_ms = self.log.at_ms();
        match command {
            SaleCommand::AddKey(item) => self.add_key(sale, item),
            SaleCommand::RemoveKey(item) => Ok(self.remove_key(sale, item)),
            SaleCommand::Put(item) => self.put_drop_settings(&sale, item),
            SaleCommand::SetLimit(item) if item.limit() > SALE_USER_LIMIT_MAX => {
                Err(Refusal::invalid(InvalidCause::SaleUserLimit, item.limit().into()))
            }
            SaleCommand::SetLimit(item) => self.edit_drop(sale.id, |it| it.limit = item.limit()),
            SaleCommand::Close(_) => self.edit_drop(sale.id, |DropTerms { calendar, .. }| {
                calendar.closes_ms = calendar.closes_ms.min(now_ms);
                if calendar.opens_ms >= calendar.closes_ms {
                    calendar.opens_ms = NEVER;
                }
            }),
            SaleCommand::Remove(_) => self.remove_unused_drop(&sale),
            SaleCommand::Open(_) | SaleCommand::AddProduct(_) | SaleCommand::RemoveProduct(_) => {
                Err(IS_DROP)
            }
        }
    }

    pub(crate) fn put_drop_room(&mut self, sale: u64, item: &PutLineItem) -> Decision {
        let drop = self.drops.existing(sale);
        let room = drop.terms.room.unwrap_or_default();
        let old =
            self.room_check().line_of(sale).map_or(room.line_settings(NEVER), |it| it.settings);
        let new = item.change().settings(&old);
        check_room_settings(&new)?;
        ensure(new.announcement == old.announcement && drop.secret.is_some(), IS_DROP)?;
        let LineSettings { rate_per_minute, wave_ms, ticket_ms, .. } = new;
        let room = RoomTerms { rate_per_minute, wave_ms, ticket_ms, ..room };
        self.edit_drop(sale, |terms| terms.room = Some(room))
    }

    /// Like any sale, the drop still requires tickets afterwards, unless the room was off.
    pub(crate) fn remove_drop_room(&mut self, sale: u64) -> Decision {
        let is_on = !self.sales.is_room_off(sale);
        self.edit_drop(sale, |terms| {
            if terms.room.take().is_some() {
                terms.needs_ticket = is_on;
            }
        })
    }

    /// In an older format, a drop that is overdue is gone afterwards, with its sale.
    pub(crate) fn edit_drop(&mut self, sale: u64, edit: impl FnOnce(&mut DropTerms)) -> Decision {
        let drop = self.drops.existing(sale);
        let offers = Arc::clone(&drop.offers);
        let mut terms = drop.terms.clone();
        edit(&mut terms);
        if terms == drop.terms {
            return Ok(Outcome::Stored { has_changed: false });
        }
        self.check_terms(drop.name, &terms, &offers).or(Err(IS_DROP))?;
        let kind = EditKind::of_terms(&drop.terms, &terms);
        self.record_edit(sale, "", kind);
        self.drops.drop_mut(sale).revision += 1;
        self.set_drop_terms(sale, terms, Arc::clone(&offers));
        self.journal().announce_revision(sale, &offers, false);
        Ok(Outcome::Stored { has_changed: true })
    }

    fn put_drop_settings(&mut self, sale: &LedgerSale, item: &PutSaleItem) -> Decision {
        let new = item.change().settings(&sale.settings());
        ensure(new.schedule() == sale.settings().schedule(), IS_DROP)?;
        check_sale_settings(&new)?;
        if self.drops.room_terms(sale.id).is_some() && !new.requires_ticket && !sale.is_room_off() {
            return Err(Refusal::out_of_range(RefusedField::RequiresTicket, 0, 1, 1));
        }
        let decision = self.edit_drop(sale.id, |terms| {
            terms.needs_ticket = item.change().requires_ticket.unwrap_or(terms.needs_ticket);
            terms.user_rate = new.user_rate;
            terms.sale_rate = new.sale_rate;
        });
        if new.requires_ticket { self.with_room_on(sale, decision) } else { decision }
    }

    /// A drop whose orders can still come back stays, until its rounds are forgotten.
    fn remove_unused_drop(&mut self, sale: &LedgerSale) -> Decision {
        ensure(!self.log.is_paused(), Refusal::Restoring)?;
        let is_in_use = self.drops.rounds_from(sale.name, 0).any(|round| {
            round.is_running_at(self.log.at_ms()) || round.results.held() | round.results.sold() > 0
        });
        if is_in_use {
            return Err(Refusal::SaleInUse { products: self.sales.index(sale.id).len() as u64 });
        }
        self.journal().announce_notice(sale.name, &DropNotice::Removal);
        self.remove_drop(sale.id);
        Ok(Outcome::Stored { has_changed: true })
    }
}
