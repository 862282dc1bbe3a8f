//! Places that have moved to another user, such as from a guest to the account.
//!
//! A place is a signed text that the room does not store, so its giver keeps a copy. The room
//! therefore remembers the giver, and refuses all places that this user had at the move.

use rkyv::rancor;
use sluice_protocol::UserId;
use sluice_protocol::limits::LINE_TICKETS_MAX;
use sluice_protocol::line::order::EARLY_END;
use sluice_protocol::staff::VisitStep;
use sluice_protocol::ticket::TicketFault;

use super::commands::check_line_id;
use super::givers::{MovedPlace, PlaceGivers};
use super::room::LedgerRoom;
use super::wishes::RoomWish;
use super::{Reception, Rooms};
use crate::state::applied_log::AppliedLog;
use crate::state::catalogue::LedgerSale;
use crate::vocabulary::command::{ClaimCommand, MovePlaceCommand};
use crate::vocabulary::effect::LineVisit;
use crate::vocabulary::image_parts::{ArchivedRowSection, ImageError, check_section_position};
use crate::vocabulary::outcome::{Decision, Outcome, Refusal, ensure};

impl Reception<'_, '_> {
    /// The command has the position of a late place, and 0 for an early one.
    pub(crate) fn move_place(&mut self, command: &MovePlaceCommand) -> Decision {
        let done = self.change_holder(command)?;
        let tier = command.place.claims().tier;
        if self.log.rules().forgives_absences && tier != command.claim.tier {
            let claim = ClaimCommand { user: command.place.holder().0, ..command.claim };
            self.change_tier(&claim, tier);
        }
        Ok(done)
    }

    fn change_holder(&mut self, command: &MovePlaceCommand) -> Decision {
        let claim = command.claim;
        let giver = claim.user;
        let receiver = command.place.holder().0;
        let (sale, key) = self.find_room(claim.name, receiver, false)?;
        let is_later = self.rooms.is_later(sale, claim.line_id);
        check_line_id(&claim, if is_later { claim.line_id } else { key.line_id })?;
        let done = Outcome::JoinedLine { line_id: claim.line_id, number: 0, is_late: false };
        let wrong_user = Refusal::BadTicket { fault: TicketFault::WrongUser };
        let room = self.rooms.find(sale, claim.line_id).expect("the room was checked");
        ensure(!room.is_void(&ClaimCommand { user: receiver, ..claim }), wrong_user)?;
        if room.is_void(&claim) {
            let last = room.moved.get(giver).expect("a void place has moved");
            let is_repeat = (last.receiver, last.position) == (receiver, claim.position);
            return if is_repeat { Ok(done) } else { Err(wrong_user) };
        }
        if giver == receiver {
            return Ok(done);
        }
        if let Some(banned) = self.limit_check().ban_refusal(giver) {
            return Err(banned);
        }
        let wanted = ClaimCommand { user: receiver, ..claim };
        // The limits that apply now can be those of a trial.
        if !is_later {
            self.room_check().check_limits_of_newcomer(room, &wanted)?;
        }
        ensure(room.moved.len() < LINE_TICKETS_MAX, Refusal::Full)?;
        if room.admissions.ticket(giver).is_some() {
            self.journal().announce_ticket_move(sale, giver, receiver);
        }
        if is_later {
            self.rooms.find_mut(sale, claim.line_id).hand_over(&claim, receiver);
            self.rooms.changed.insert(sale);
        } else {
            self.count_lost_place(sale, &claim);
            self.change_room(sale, |room, _| room.hand_over(&claim, receiver));
        }
        self.report_move(sale, command);
        Ok(done)
    }

    fn report_move(&mut self, sale: u64, command: &MovePlaceCommand) {
        let place = command.place.claims();
        let given = self.visit(sale, command.claim.line_id, VisitStep::GaveAway);
        let (step, number) = match place.is_late {
            true => (VisitStep::GotLatePlace, place.number),
            false => (VisitStep::GotEarlyPlace, place.user.0),
        };
        let received = LineVisit { step, number, tier: place.tier, ..given };
        self.entry.effects.on_visit(UserId(command.claim.user), given);
        self.entry.effects.on_visit(command.place.holder(), received);
    }

    /// Lets a late place claim in another tier. The two tiers can have other thresholds, which must
    /// neither cost the place its turn nor give it a second one. A ticket keeps its tier.
    fn change_tier(&mut self, claim: &ClaimCommand, tier: u8) {
        let ClaimCommand { user, position, .. } = *claim;
        let sale = self.sales.by_name(claim.name).expect("the place has moved").id;
        let room = self.rooms.find_mut(sale, claim.line_id);
        room.add_uncalled_tier(tier);
        if !room.state.is_drawn || self.rooms.is_later(sale, claim.line_id) {
            return;
        }
        self.change_room(sale, |room, check| {
            let known = room.position_of(user);
            let has_claimed = known == Some(position) && room.admissions.ticket(user).is_none();
            if !has_claimed && !check.has_turn_left(room, user, claim.tier, position) {
                room.serve(user, position.saturating_add(1));
            } else if has_claimed || known.is_none() && room.has_passed(tier, position) {
                room.withdraw(user);
                room.keep_place(user, tier, position, room.room_ms());
            }
        });
    }
}

impl Rooms {
    /// The givers of each room of a sale, with the id of the room.
    pub(crate) fn place_givers(&self, sale: &LedgerSale) -> Vec<(u64, PlaceGivers)> {
        self.rooms_of(sale).map(|room| (room.state.id, room.moved.clone())).collect()
    }

    /// The moves of all rooms, for an image.
    pub(crate) fn moved_places(&self) -> Vec<MovedPlace> {
        self.present.values().flat_map(|room| room.moved.to_rows()).collect()
    }

    /// Call it after the rooms are loaded.
    pub(crate) fn load_moved_places(
        &mut self,
        log: &AppliedLog,
        section: &ArchivedRowSection<'_, MovedPlace>,
    ) -> Result<(), ImageError> {
        const INVALID: ImageError = ImageError::Damaged("a moved place is invalid");
        check_section_position(log.index(), 0, section.index.into(), section.first.into())?;
        for row in section.rows.iter() {
            let moved: MovedPlace = rkyv::deserialize(row).map_err(|_: rancor::Failure| INVALID)?;
            let room = self.present.get_mut(&moved.sale).ok_or(INVALID)?;
            ensure(room.moved.put(moved), INVALID)?;
        }
        Ok(())
    }
}

impl LedgerRoom {
    /// Whether the user of a claim has given its place away.
    pub(super) fn is_void(&self, claim: &ClaimCommand) -> bool {
        self.moved.is_void(claim.user, claim.position)
    }

    /// A receiver whom the room has admitted already keeps that admission.
    fn hand_over(&mut self, claim: &ClaimCommand, receiver: u64) {
        let ClaimCommand { user: giver, position, .. } = *claim;
        let is_admitted = self.admissions.get(receiver).is_some();
        if !is_admitted && self.admissions.get(giver).is_some() {
            self.wishes.remove(receiver);
            self.admissions.hand_over(giver, receiver);
        } else if let Some(wish) = self.wishes.get(giver).copied()
            && !is_admitted
            && self.wishes.get(receiver).is_none()
        {
            self.wishes.put(RoomWish { user: receiver, ..wish });
        }
        self.withdraw(giver);
        self.added.turns.allow_from(receiver, position.max(EARLY_END));
        if let Some(below) = self.added.turns.served_below(giver).filter(|below| position < *below)
        {
            self.serve(receiver, below);
        }
        let void_below = self.end();
        let moved = MovedPlace { sale: self.state.sale, giver, receiver, position, void_below };
        self.moved.put(moved);
    }
}
