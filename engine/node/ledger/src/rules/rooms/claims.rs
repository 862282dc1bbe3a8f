//! Answers the claims of a room, with and without products.
//!
//! A repeated claim only shows that its user is still there.

use sluice_protocol::line::order::places_between;
use sluice_protocol::line::{WaitStage, WishObstacle};
use sluice_protocol::ticket::TicketFault;

use super::admissions::{NO_TICKET_YET, RoomAdmission};
use super::commands::check_line_id;
use super::room::LedgerRoom;
use super::supply::SaleSupply;
use super::wishes::RoomWish;
use super::{Reception, RoomCheck};
use crate::vocabulary::command::{ClaimCommand, WishCommand};
use crate::vocabulary::outcome::{
    Decision, Outcome, Refusal, check_quantity, check_ranges, ensure,
};
use crate::vocabulary::settings::{LINE_REACTION_MS, blocked_poll_ms, line_poll_ms};

/// The supply of the room that the last claim of a batch has named. Claims change no stock, so the
/// next claim for this room can use it too, unless a lost place has added a tier.
#[derive(Default)]
pub(crate) struct SupplyMemo(Option<(u64, SaleSupply)>);

impl Reception<'_, '_> {
    pub(crate) fn claim(&mut self, claim: &ClaimCommand, memo: &mut SupplyMemo) -> Decision {
        self.present_place(claim, |reception, sale| reception.decide_claim(sale, claim, memo))
    }

    pub(crate) fn claim_items(&mut self, wish: &WishCommand) -> Decision {
        self.present_place(&wish.claim, |reception, sale| reception.decide_wish(sale, wish))
    }

    /// What both kinds of claims have in common. `decide` gets the id of the sale.
    fn present_place(
        &mut self,
        claim: &ClaimCommand,
        mut decide: impl FnMut(&mut Self, u64) -> Decision,
    ) -> Decision {
        let sale = match self.find_room_of_claim(claim) {
            Ok(sale) => sale,
            Err(refusal) => return self.report_decision(claim.name, claim.user, Err(refusal)),
        };
        self.count_lost_place(sale, claim);
        self.welcome_back(sale, claim);
        let mut decision = decide(self, sale);
        if matches!(decision, Err(Refusal::Waiting { .. } | Refusal::WishBlocked { .. }))
            && self.hurry_wave(sale, claim)
        {
            decision = decide(self, sale);
        }
        self.rooms.find_mut(sale, claim.line_id).added.unfetched_ms.remove(&claim.user);
        self.report_decision(claim.name, claim.user, decision)
    }

    fn decide_claim(&mut self, sale: u64, claim: &ClaimCommand, memo: &mut SupplyMemo) -> Decision {
        check_quantity(claim.quantity.into(), 1)?;
        let room = &self.rooms.present[&sale];
        if let Some(decision) = self.room_check().decide_without_applying(room, claim) {
            return self.renew_kept_place(sale, claim).and(decision);
        }
        let ClaimCommand { user, tier, position, .. } = *claim;
        if self.lists.has_waiting_carts() && self.room_check().is_list_first(sale) {
            return Err(Refusal::EntryExhausted);
        }
        let units = self.room_check().units_for_user(room, claim)?;
        let applicant = RoomAdmission { tier, expires_ms: NO_TICKET_YET, position, user, units };
        self.change_room(sale, |room, check| {
            memo.0.take_if(|(memo_sale, supply)| {
                *memo_sale != sale || supply.tiers.len() != room.state.tiers.len()
            });
            let (_, supply) = memo.0.get_or_insert_with(|| (sale, check.supply_for_claims(room)));
            room.wishes.remove(user);
            room.apply(applicant, supply, check.log.at_ms());
            let decision = check.decide_without_applying(room, claim);
            decision.unwrap_or_else(|| {
                // The sale was postponed, and the room has not noticed it yet.
                let is_counted = check.log.rules().protects_buyers;
                let ahead = if is_counted { check.places_ahead(room, claim) } else { 0 };
                let poll_ms = line_poll_ms(&room.settings());
                Err(Refusal::Waiting { stage: WaitStage::NotCalled, ahead, poll_ms })
            })
        })
    }

    fn decide_wish(&mut self, sale: u64, &WishCommand { claim, wanted }: &WishCommand) -> Decision {
        let ClaimCommand { user, quantity: units_min, .. } = claim;
        let room = &self.rooms.present[&sale];
        let ticket = room.admissions.ticket(user).copied();
        // Like an applicant, a user with two places keeps the one that was presented first.
        let old = match room.wishes.get(user) {
            Some(wish) => Some((wish.tier, wish.position)),
            None => ticket.map(|ticket| (ticket.tier, ticket.position)),
        };
        check_ranges(
            wanted.invalid_answer(self.log.at(), units_min).and_then(|it| it.refused_field()),
        )?;
        if old.is_none()
            && let Some(decision) = self.room_check().decide_without_applying(room, &claim)
        {
            return decision;
        }
        let poll_ms = blocked_poll_ms(&room.settings());
        let blocked = |obstacle| Refusal::WishBlocked { obstacle, poll_ms };
        let (tier, position) = old.unwrap_or((claim.tier, claim.position));
        let seen_ms = room.room_ms();
        let is_overtaken = position < room.cursor(tier).passed_below;
        let wish = RoomWish { user, position, seen_ms, wanted, units_min, tier, is_overtaken };
        let check = self.room_check();
        let is_in_sale = wanted.items().all(|(id, _)| check.product_in_sale(sale, id).is_some());
        if !is_in_sale || check.allowed_units(sale, &wish) < units_min {
            if ticket.is_none() && self.log.rules().keeps_places {
                self.change_room(sale, |it, _| it.keep_place(user, tier, position, seen_ms));
            }
            ensure(is_in_sale, blocked(WishObstacle::NotInSale))?;
            return Err(Refusal::limit_reached(0, 0));
        }
        self.change_room(sale, |room, check| {
            let Some(ticket) = ticket else {
                room.put_wish(wish, check).map_err(blocked)?;
                return Err(check.applicant_wait(room, &claim));
            };
            let units = room.exchange(ticket, &wish, check).map_err(blocked)?;
            let latest_ms = room.to_ledger_ms(ticket.expires_ms);
            Ok(Outcome::Admitted { line_id: room.state.id, tier, units, latest_ms })
        })
    }

    /// If the room has passed the place of a plain claim and still keeps it, makes it an open wish.
    /// An error is the refusal of the claim.
    fn renew_kept_place(&mut self, sale: u64, claim: &ClaimCommand) -> Result<(), Refusal> {
        let room = &self.rooms.present[&sale];
        let rules = *self.log.rules();
        let Some(&RoomWish { tier, position, .. }) = room.wishes.get(claim.user) else {
            return Ok(());
        };
        if !rules.keeps_places || position >= room.cursor(tier).passed_below {
            return Ok(());
        }
        let units = self.room_check().units_for_user(room, &ClaimCommand { tier, ..*claim })?;
        let wish = RoomWish::without_items(claim.user, (tier, position), units, room.room_ms());
        self.change_room(sale, |room, check| room.put_open_wish(wish, check));
        Ok(())
    }

    /// Returns the id of the sale, if the user may claim with this place.
    fn find_room_of_claim(&self, claim: &ClaimCommand) -> Result<u64, Refusal> {
        let (sale, key) = self.find_room(claim.name, claim.user, false)?;
        check_line_id(claim, key.line_id)?;
        let room = &self.rooms.present[&sale];
        ensure(!room.is_void(claim), Refusal::BadTicket { fault: TicketFault::WrongUser })?;
        if room.added.turns.is_spent(claim.user, claim.position)
            && room.admissions.get(claim.user).is_none()
            && room.position_of(claim.user) != Some(claim.position)
        {
            return Err(Refusal::PlacePassed);
        }
        Ok(sale)
    }
}

impl RoomCheck<'_> {
    /// The estimated number of places before that of a claim. It counts like `LineView::front`.
    fn places_ahead(&self, room: &LedgerRoom, claim: &ClaimCommand) -> u64 {
        let counted = room.state.tiers.iter().filter(|cursor| {
            cursor.tier == claim.tier || cursor.called_below > 0 && self.log.rules().protects_buyers
        });
        let front = counted.map(|cursor| cursor.passed_below).min().unwrap_or(0);
        places_between(front, claim.position, room.state.early_list.crowd())
    }

    fn applicant_wait(&self, room: &LedgerRoom, claim: &ClaimCommand) -> Refusal {
        let poll_ms = line_poll_ms(&room.settings());
        let wait_ms = room.to_ledger_ms(room.state.wave.ends_ms).saturating_sub(self.log.now_ms());
        let longest_ms = if self.may_hurry(room, claim) { poll_ms } else { LINE_REACTION_MS };
        let wait_ms = wait_ms.clamp((poll_ms / 2).into(), longest_ms.into()) as u32;
        let ahead = self.places_ahead(room, claim);
        Refusal::Waiting { stage: WaitStage::Applicant, ahead, poll_ms: wait_ms }
    }

    /// The decision about a claim that changes nothing. `None` if the position is called, and its
    /// user has neither applied nor a ticket.
    fn decide_without_applying(&self, room: &LedgerRoom, claim: &ClaimCommand) -> Option<Decision> {
        let state = &room.state;
        let poll_ms = line_poll_ms(&room.settings());
        let cursor = state.tiers.iter().find(|cursor| cursor.tier == claim.tier);
        let Some(cursor) = cursor.filter(|_| state.is_drawn) else {
            return Some(Err(Refusal::Waiting { stage: WaitStage::BeforeDraw, ahead: 0, poll_ms }));
        };
        let ahead = self.places_ahead(room, claim);
        let is_passed = claim.position < cursor.passed_below;
        match room.admissions.get(claim.user) {
            Some(it) if it.is_applicant() => Some(Err(self.applicant_wait(room, claim))),
            Some(ticket) => Some(Ok(room.admitted(ticket))),
            None if is_passed && room.wishes.get(claim.user).is_none() => {
                Some(Err(Refusal::PlacePassed))
            }
            None if !is_passed && claim.position < cursor.called_below => None,
            None => Some(Err(Refusal::Waiting { stage: WaitStage::NotCalled, ahead, poll_ms })),
        }
    }
}
