//! The commands of the staff for waiting rooms, and the steps that time brings to rooms and drops.

use sluice_protocol::RefusedField;
use sluice_protocol::drops::{DropNotice, EditKind, SteerAction};
use sluice_protocol::line::PutLineItem;
use sluice_protocol::sale::SaleSettings;
use sluice_protocol::ticket::SECRET_LEN;

use super::Planning;
use crate::state::catalogue::{LedgerSale, LineKey};
use crate::vocabulary::command::{ArchivedCommandBatch, ArchivedEntryPayload, LineCommand};
use crate::vocabulary::fault::mutant;
use crate::vocabulary::outcome::{Decision, Outcome, Refusal};

impl Planning<'_, '_> {
    pub(crate) fn apply_room_command(&mut self, command: &LineCommand) -> Decision {
        if matches!(command, LineCommand::Put(_) | LineCommand::Remove(_)) {
            self.admit_sale_change(command.name())?;
        }
        let sale = self.sales.by_name(command.name()).ok_or(Refusal::UnknownSale)?;
        let sale = LedgerSale::clone(sale);
        let is_drop = self.drops.has(sale.id);
        match command {
            LineCommand::Put(item) => {
                let decision = match is_drop {
                    true => self.put_drop_room(sale.id, item),
                    false => self.put_room(sale.clone(), item),
                };
                self.with_room_on(&sale, decision)
            }
            LineCommand::Remove(_) if is_drop => self.remove_drop_room(sale.id),
            LineCommand::Remove(_) => {
                self.rooms.remove(sale.id);
                Ok(self.store_sale(LedgerSale { line_key: None, ..sale }))
            }
            LineCommand::BeaconValue(item) => {
                let drop = self.drops.get(sale.id);
                let for_list = drop.and_then(|drop| self.lists.put_beacon_value(drop, item));
                for_list.unwrap_or_else(|| self.reception().put_beacon_value(&sale, item))
            }
            LineCommand::Outage(item) => self.reception().report_outage(sale.id, item),
            LineCommand::BanAddress(item) => self.rooms.ban_address(&sale, item),
        }
    }

    fn put_room(&mut self, sale: LedgerSale, item: &PutLineItem) -> Decision {
        let sale_id = sale.id;
        let (old, new) = self.room_check().changed_settings(sale_id, item)?;
        let is_new = old.is_none();
        if is_new {
            self.create_room(sale, item)?;
        }
        self.reception().set_settings(sale_id, new);
        Ok(Outcome::Stored { has_changed: old != Some(new) })
    }

    fn create_room(&mut self, mut sale: LedgerSale, item: &PutLineItem) -> Result<(), Refusal> {
        let keys = [item.signing_key.0, item.ordering_key.0];
        if keys[0] == keys[1] || keys.contains(&[0; SECRET_LEN]) {
            return Err(Refusal::missing(RefusedField::KeySecret));
        }
        let line_id = self.sales.new_id();
        self.rooms.add(line_id, sale.id, item.ordering_key, self.log.at_ms());
        let settings = SaleSettings { requires_ticket: true, ..sale.settings() };
        sale.set_settings(settings, sale.keeps_opening());
        let line_key = Some(LineKey { line_id, secret: item.signing_key });
        self.store_sale(LedgerSale { line_key, ..sale });
        Ok(())
    }

    /// Advances the drops, and the rooms whose step is due. It runs before the commands, so that no
    /// join enters an early list after its end.
    pub(crate) fn step_rooms(&mut self, payload: &ArchivedEntryPayload) {
        let is_disk_full = self.log.rules().protects_buyers
            && (self.log.is_paused()
                || matches!(payload.batches.last(), Some(ArchivedCommandBatch::PauseLines)));
        mutant!(LineIgnoresFullDisk => let is_disk_full = false);
        self.rooms.set_disk_full(is_disk_full);
        self.advance_drops();
        self.reception().step_due_rooms();
    }

    /// Switches the room on after a command that asks for a room or for tickets, and has succeeded.
    pub(crate) fn with_room_on(&mut self, sale: &LedgerSale, decision: Decision) -> Decision {
        // In an older format, a change of a drop can have removed it, and its sale with it.
        let is_forgotten = self.sales.get(sale.id).is_none();
        mutant!(ForgottenDropUsed => let is_forgotten = false);
        if is_forgotten || decision.is_err() || !self.switch_room(sale.id, true) {
            return decision;
        }
        self.record_edit(sale.id, "", EditKind::Steering(SteerAction::RoomOn));
        self.journal().announce_notice(sale.name, &DropNotice::Steering(SteerAction::RoomOn));
        Ok(Outcome::Stored { has_changed: true })
    }

    /// Returns whether the sale has a room that was in the other state.
    pub(crate) fn switch_room(&mut self, id: u64, is_on: bool) -> bool {
        let mut sale = self.sales.existing(id).clone();
        let settings = SaleSettings { requires_ticket: is_on, ..sale.settings() };
        sale.set_settings(settings, sale.keeps_opening());
        let has_changed = sale.line_key.is_some() && self.offering().publish_sale(sale);
        if has_changed {
            self.reception().step_room_of(id);
        }
        has_changed
    }
}
