//! Stops a room while it is off or the shop is down, and says why it stands still.
//!
//! A room is off if its sale requires no ticket. So it stays off from one draw of a drop to the
//! next.

use sluice_protocol::limits::{LINE_ABSENCE_MS_MAX, OUTAGE_LEASE_MS_MAX};
use sluice_protocol::line::{LinePhase, LineReply, OutageItem, RoomStatus, Standstill};
use sluice_protocol::{Answer, InvalidCause};

use super::room::LedgerRoom;
use super::{Reception, RoomCheck};
use crate::state::catalogue::LedgerSale;
use crate::vocabulary::outcome::{Decision, Outcome, Refusal};
use crate::vocabulary::settings::LINE_REACTION_MS;

impl Reception<'_, '_> {
    pub(crate) fn report_outage(&mut self, sale: u64, item: &OutageItem) -> Decision {
        let now_ms = self.log.at_ms();
        let room = self.rooms.present.get_mut(&sale).ok_or(Refusal::UnknownLine)?;
        if item.lease_ms() > OUTAGE_LEASE_MS_MAX {
            return Err(Refusal::invalid(InvalidCause::OutageLease, item.lease_ms().into()));
        }
        let has_changed = (now_ms < room.added.outage_until_ms) != (item.lease_ms() > 0);
        room.added.outage_until_ms = now_ms.saturating_add(item.lease_ms().into());
        if has_changed {
            self.step_room_of(sale);
        }
        Ok(Outcome::Stored { has_changed })
    }

    /// For a sale that is no drop. Returns whether it has a room with another absence.
    pub(crate) fn set_absence(&mut self, sale: u64, absence_ms: u32) -> bool {
        let old_ms =
            self.rooms.present.get(&sale).map(|room| self.room_check().absence_setting(room));
        let has_changed =
            absence_ms <= LINE_ABSENCE_MS_MAX && old_ms.is_some_and(|ms| ms != absence_ms);
        if has_changed {
            self.change_room(sale, |room, _| room.added.absence_ms = Some(absence_ms));
        }
        has_changed
    }
}

impl RoomCheck<'_> {
    /// The waiting room of a sale. `None` if it has no room.
    pub(crate) fn room(&self, sale: &LedgerSale) -> Option<RoomStatus> {
        let room = self.rooms.present.get(&sale.id)?;
        let standstill = match () {
            () if sale.is_room_off() => Some(Standstill::Off),
            () if sale.pause.is_some() => Some(Standstill::Paused),
            () if self.log.now_ms() < room.added.outage_until_ms => Some(Standstill::ShopDown),
            () if room.phase() == LinePhase::Paused => Some(Standstill::HeldUp),
            () => None,
        };
        let reply =
            LineReply::new(Answer::done(self.log.position(), 0), Some(&room.view(sale.name)));
        Some(RoomStatus::new(self.absence_setting(room), standstill, reply))
    }

    /// The earliest signed end of a ticket that the room of a sale may still accept. A standstill
    /// prolongs tickets, and their users cannot know it.
    pub(crate) fn earliest_ticket_end_ms(&self, sale: &LedgerSale) -> u64 {
        let room = self.rooms.present.get(&sale.id);
        match room.filter(|_| self.log.reached_rules().forgives_absences) {
            None => u64::MAX,
            Some(room) if sale.is_room_off() || !room.added.carts.presales.is_empty() => 0,
            Some(room) if room.state.paused_ms == 0 => room.room_ms(),
            Some(room) => room.room_ms().saturating_sub(LINE_REACTION_MS.into()),
        }
    }

    /// Whether other buyers must leave the units that a room has promised. No ticket runs out while
    /// the room is off, so the promises end one ticket time after the switch.
    pub(super) fn keeps_promises(&self, room: &LedgerRoom) -> bool {
        room.added.off_since_ms.is_none_or(|since_ms| {
            self.log.now_ms() <= since_ms.saturating_add(room.settings().ticket_ms.into())
        })
    }
}
