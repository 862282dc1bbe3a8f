//! Which wishes a room keeps, and which it grants.
//!
//! A claim only stores its wish, and reads no other product. The end of a wave grants the wishes in
//! the order of their positions, so no wish has to be displaced by an earlier one.

use std::collections::BTreeMap;

use sluice_protocol::limits::{LINE_TICKETS_MAX, LINE_WISHES_MAX};
use sluice_protocol::line::WishObstacle;

use super::RoomCheck;
use super::admissions::{ProductPromise, RoomAdmission};
use super::list_order::CartShare;
use super::room::LedgerRoom;
use super::supply::SaleSupply;
use super::wishes::RoomWish;
use crate::vocabulary::outcome::ensure;
use crate::vocabulary::settings::LINE_REACTION_MS;

/// A room keeps this many equal wishes for each unsold unit, and [`EXTRA_WISHES`] more. That is
/// enough if one in four of these users pays. Of later users, it keeps only the places.
const WISHES_PER_UNIT: u64 = 4;
const EXTRA_WISHES: u64 = 16;

impl LedgerRoom {
    /// Stores the wish of a called user, and starts a wave if the room could grant it now.
    pub(super) fn put_wish(
        &mut self,
        wish: RoomWish,
        check: &RoomCheck<'_>,
    ) -> Result<(), WishObstacle> {
        let sale = self.state.sale;
        let is_stored = self.store_wish(wish, check);
        if wish.wanted.count_within(|id| check.unsold_bounds(sale, id)) < wish.units_min {
            return Err(WishObstacle::NoStock);
        }
        ensure(is_stored, WishObstacle::Outnumbered)?;
        let free = check.grantable_units(self, &wish, &BTreeMap::new());
        ensure(free >= wish.units_min, WishObstacle::AllTaken)?;
        self.start_wave_if_open(check.log.now_ms());
        Ok(())
    }

    /// Stores the plain claim of a passed user, and starts a wave if the room has units for it.
    pub(super) fn put_open_wish(&mut self, wish: RoomWish, check: &RoomCheck<'_>) {
        self.add_wish(wish, check);
        if self.cursor(wish.tier).spare_units > 0 {
            self.start_wave_if_open(check.log.now_ms());
        }
    }

    /// Keeps the place of a user who wants nothing that the room can promise. `seen_ms` is the room
    /// time of the last claim.
    pub(super) fn keep_place(&mut self, user: u64, tier: u8, position: u64, seen_ms: u64) {
        self.wishes.put(RoomWish::without_items(user, (tier, position), 0, seen_ms));
    }

    /// Lets a ticket name the first units of a wish, and returns their number. So the answer to a
    /// claim is always about its own items.
    pub(super) fn exchange(
        &mut self,
        ticket: RoomAdmission,
        wish: &RoomWish,
        check: &RoomCheck<'_>,
    ) -> Result<u32, WishObstacle> {
        let units = check.exchangeable_units(self, wish).min(ticket.units);
        let promises = check.promises_for(wish, units);
        let is_new = |it: &ProductPromise| self.admissions.promised_to(it.user, it.product) == 0;
        if units < wish.units_min || self.has_too_many_promises() && promises.iter().any(is_new) {
            return Err(WishObstacle::OtherTicket);
        }
        self.admissions.put_named(ticket, promises);
        Ok(units)
    }

    /// Forgets the users who have been silent for a ticket time and for an absence. Until then they
    /// keep only their places, so that they block no unit.
    pub(super) fn expire_wishes(&mut self, absence_ms: u64) {
        let since_ms = self.present_since_ms();
        let silent = self.wishes.iter().filter(|wish| absence_ms > 0 && wish.seen_ms < since_ms);
        for wish in silent.copied().collect::<Vec<_>>() {
            self.keep_place(wish.user, wish.tier, wish.position, wish.seen_ms);
        }
        let oldest_ms = since_ms.saturating_sub(absence_ms.max(self.settings().ticket_ms.into()));
        let expired = self.wishes.with_places().filter(|wish| wish.seen_ms < oldest_ms);
        for user in expired.map(|wish| wish.user).collect::<Vec<_>>() {
            self.wishes.remove(user);
        }
    }

    /// Chooses the applicants of a wave that ends anew, from its applicants and the wishes. Returns
    /// the position below which the wave passes all places, because a later cart gets units.
    pub(super) fn grant_wishes(&mut self, check: &RoomCheck<'_>, supply: &SaleSupply) -> u64 {
        let mut carts = CartShare::new(check.list_beside(self), supply);
        let since_ms = self.present_since_ms();
        let applicants = self.admissions.iter().filter(|it| it.is_applicant());
        let mut candidates: Vec<_> = applicants.copied().collect();
        candidates.iter().for_each(|applicant| self.admissions.remove(applicant.user));
        for wish in self.wishes.iter().filter(|wish| wish.seen_ms >= since_ms) {
            candidates.push(wish.applicant(0));
        }
        candidates.sort_unstable_by_key(|it| (it.position, it.user));
        for candidate in candidates {
            if candidate.position < self.cursor(candidate.tier).called_below {
                if !carts.add_carts_before(candidate.position, self, check) {
                    break;
                }
                match self.wishes.get(candidate.user).copied() {
                    Some(wish) => self.grant(&wish, check, &carts),
                    None => self.admissions.put(candidate),
                }
                self.trim(&carts.supply);
            }
        }
        carts.passed_below
    }

    /// Removes the wishes that have become tickets, and marks those that the wave has passed.
    pub(super) fn settle_wishes(&mut self) {
        for wish in self.wishes.iter().copied().collect::<Vec<_>>() {
            let is_passed = wish.position < self.cursor(wish.tier).passed_below;
            if self.admissions.get(wish.user).is_some() {
                self.wishes.remove(wish.user);
            } else if is_passed && !wish.is_overtaken {
                self.wishes.put(RoomWish { is_overtaken: true, ..wish });
            }
        }
    }

    /// Returns `false` if too many earlier users have the same wish.
    fn store_wish(&mut self, wish: RoomWish, check: &RoomCheck<'_>) -> bool {
        let first = wish.wanted.items().take(1);
        let bounds = first.flat_map(|(id, _)| check.unsold_bounds(self.state.sale, id));
        let unsold = bounds.map(|(_, each, space)| space / each).min().unwrap_or(0);
        match self.wishes.last_of_full_queue(&wish, WISHES_PER_UNIT * unsold + EXTRA_WISHES) {
            Some(last) if last < wish.rank() => {
                if check.log.rules().keeps_places {
                    self.drop_wish(&wish, check);
                }
                return false;
            }
            Some((_, user)) => {
                let last = *self.wishes.get(user).expect("each rank in a queue has its wish");
                self.drop_wish(&last, check);
            }
            None => {}
        }
        self.add_wish(wish, check);
        true
    }

    fn add_wish(&mut self, wish: RoomWish, check: &RoomCheck<'_>) {
        self.wishes.put(wish);
        if self.wishes.len() > LINE_WISHES_MAX {
            let last = *self.wishes.iter().next_back().expect("the room has wishes");
            self.drop_wish(&last, check);
            self.stop_calling_at(last.tier, last.position);
        }
    }

    /// Ends a wish that the room cannot store. Its user keeps the place.
    fn drop_wish(&mut self, wish: &RoomWish, check: &RoomCheck<'_>) {
        if check.log.rules().keeps_places {
            self.keep_place(wish.user, wish.tier, wish.position, wish.seen_ms);
        } else {
            self.wishes.remove(wish.user);
        }
    }

    fn start_wave_if_open(&mut self, now_ms: u64) {
        if !self.state.is_paused && self.room_ms() >= self.state.wave.opens_ms {
            self.start_wave(now_ms);
        }
    }

    fn grant(&mut self, wish: &RoomWish, check: &RoomCheck<'_>, carts: &CartShare<'_>) {
        let (own, common) = self.spare_units(&carts.supply, self.tier_index(wish.tier));
        let spare = own.saturating_add(common);
        if spare == 0 || self.has_too_many_promises() {
            return self.stop_calling_at(wish.tier, wish.position);
        }
        if !wish.names_products() {
            let units = spare.min(wish.units_min.into()) as u32;
            return self.admissions.put(wish.applicant(units));
        }
        let units = spare.min(check.grantable_units(self, wish, &carts.units).into()) as u32;
        if units >= wish.units_min {
            self.admissions.put_named(wish.applicant(units), check.promises_for(wish, units));
        }
    }

    /// The room must fit into one section of an image.
    fn has_too_many_promises(&self) -> bool {
        self.admissions.promises().len() >= LINE_TICKETS_MAX
    }

    /// A user whose last claim is older than this room time gets no ticket.
    fn present_since_ms(&self) -> u64 {
        self.room_ms().saturating_sub((self.settings().wave_ms + LINE_REACTION_MS).into())
    }
}
