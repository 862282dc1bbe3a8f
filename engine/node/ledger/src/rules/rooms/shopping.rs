//! What a turn allows its cart: to grow without a further ticket, from the units that the room has
//! promised to nobody. `docs/reference/line.md` has the rules.

use sluice_protocol::ReservationState::{Confirmed, Held};
use sluice_protocol::deal::Binding;
use sluice_protocol::definition::Definition;
use sluice_protocol::line::{LinePhase, TurnBegun, TurnItem, TurnStage};
use sluice_protocol::ticket::TicketFault;
use sluice_protocol::{Answer, DropRound};

use super::admissions::RoomAdmission;
use super::cart_turns::CartTurn;
use super::promises::TakenUnits;
use super::room::LedgerRoom;
use super::{Reception, RoomCheck, Rooms};
use crate::views::demand::{
    CartDemand, LentTicket, OldPortion, ProductDemand, TurnUse, free_units, ticket_units,
};
use crate::vocabulary::command::TicketVerdict;
use crate::vocabulary::effect::LedgerChange;
use crate::vocabulary::fault::mutant;

/// No place can renew the ticket of an ended presale, so it lasts as long as the three of a place.
const PASSED_TICKET_TIMES: u64 = 3;

impl LedgerRoom {
    fn running_turn(&self, cart: u128) -> Option<&CartTurn> {
        let is_open = self.phase() != LinePhase::Closed;
        self.added.carts.of_cart(cart).filter(|turn| is_open && turn.ends_ms >= self.room_ms())
    }
}

impl Rooms {
    /// Whether a user has no ticket of this sale, because a cart has got a turn for it.
    pub(crate) fn has_given_turn(&self, sale: u64, user: u64) -> bool {
        self.present.get(&sale).is_some_and(|room| {
            room.added.carts.of_holder(user).is_some() && room.admissions.ticket(user).is_none()
        })
    }

    /// The purposes of the presales whose tickets the room of a sale has taken over.
    pub(crate) fn presales(&self, sale: u64) -> &[Vec<u8>] {
        self.present.get(&sale).map_or(&[], |room| &room.added.carts.presales)
    }

    /// A turn pays once. So it does not pass to the next purchase under the name of its cart.
    #[inline]
    pub(crate) fn end_turns_of(&mut self, cart: u128) {
        for sale in &self.shopping {
            self.present.get_mut(sale).expect("the sale has a room").added.carts.remove(cart);
        }
    }

    /// Gives the turns and the unused tickets of a presale to the next room of its round, together
    /// with their clock. Both are later rooms at this moment.
    pub(crate) fn pass_turns_on(&mut self, from: u64, purpose: &[u8], to: u64) {
        let mut next = self.later.remove(&to).expect("each draw has a room");
        let ended = self.later.get_mut(&from).expect("each draw has a room");
        next.state.stepped_ms = ended.state.stepped_ms;
        next.state.paused_ms = ended.state.paused_ms;
        next.state.is_paused = ended.state.is_paused;
        next.added.carts = std::mem::take(&mut ended.added.carts);
        // Without its place, nobody could fetch such a ticket any more.
        for user in ended.added.unfetched_ms.keys() {
            ended.admissions.remove(*user);
        }
        let lasts_ms = PASSED_TICKET_TIMES * u64::from(next.settings().ticket_ms);
        let expires_ms = next.room_ms().saturating_add(lasts_ms);
        for ticket in ended.admissions.sorted_by_user().iter().filter(|it| !it.is_applicant()) {
            next.add_tier(ticket.tier, 0);
            next.admissions.put(RoomAdmission { position: 0, expires_ms, ..*ticket });
            next.state.issued += 1;
        }
        ended.admissions.promises().for_each(|promise| next.admissions.add_promise(*promise));
        next.added.carts.presales.push(purpose.to_vec());
        self.later.insert(to, next);
    }
}

impl RoomCheck<'_> {
    /// The ledger time at which the first of a cart's turns ends. 0 if none runs.
    #[inline]
    pub(crate) fn turn_ends_ms(&self, cart: u128) -> u64 {
        let rooms = self.rooms.shopping.iter().map(|sale| &self.rooms.present[sale]);
        let ends = rooms.filter_map(|room| Some(self.end_of(room, room.running_turn(cart)?)));
        ends.min().unwrap_or(0)
    }

    /// No cart grows after its drop has closed.
    fn end_of(&self, room: &LedgerRoom, turn: &CartTurn) -> u64 {
        let closing_ms = self.sales.existing(room.state.sale).settings().schedule().closing_ms();
        room.to_ledger_ms(turn.ends_ms).min(closing_ms.unwrap_or(u64::MAX))
    }

    /// Finds the turns that a cart has, or that its tickets begin. The rounds are chosen already.
    #[inline(never)]
    pub(crate) fn find_turns(&self, demand: &mut CartDemand, user: u64, old: &[OldPortion]) {
        let Some(cart) = demand.cart else { return };
        for nth in 0..demand.ordered().len() {
            let ProductDemand { sale, ticket: verdict, .. } = demand.products[nth];
            let room = self.rooms.present.get(&sale);
            let Some(room) = room.filter(|_| demand.turn_in(sale).is_none()) else { continue };
            let further = ticket_units(demand, old, sale);
            let holder = LentTicket::holder_in(&demand.lent_tickets, sale, user);
            let begins_turn = |ticket: &&RoomAdmission| {
                further > 0
                    && verdict == TicketVerdict::Valid(ticket.tier)
                    && self.drops.turn_ms(sale) > 0
            };
            let running = room.running_turn(cart.key).filter(|_| cart.is_continued);
            if let Some(ticket) = room.admissions.ticket(holder).filter(begins_turn) {
                let covered = further.min(ticket.units);
                demand.turns.push(TurnUse { sale, holder, tier: ticket.tier, further, covered });
            } else if let Some(&CartTurn { holder, tier, .. }) = running {
                demand.turns.push(TurnUse { sale, holder, tier, further, covered: 0 });
                for wanted in demand.products.iter_mut().filter(|it| it.sale == sale) {
                    wanted.ticket = TicketVerdict::Valid(tier);
                    // However often it is emptied, a turn is one unpaid hold.
                    wanted.begins_hold = false;
                }
            } else if verdict != TicketVerdict::Absent
                && !self.sales.is_room_off(sale)
                && let Some((TurnStage::Shopping, _)) = self.stage_in(room, holder)
            {
                // Another cart has the turn, so the waiting room would only send its buyer back.
                demand.products[nth].ticket =
                    TicketVerdict::Invalid(TicketFault::WrongReservation as u8);
            }
        }
    }

    /// Refuses an item if the units beyond a ticket are promised to others. The rule has run.
    #[inline(never)]
    pub(crate) fn protect_promises(&self, demand: &mut CartDemand) {
        mutant!(TurnTakesPromisedUnits => return);
        for TurnUse { sale, further, covered, .. } in demand.turns.clone() {
            let room = &self.rooms.present[&sale];
            let mut beyond = u64::from(further - covered);
            let mut taken = TakenUnits::new();
            let mut last = None;
            for (nth, wanted) in demand.ordered().iter().enumerate().rev() {
                let units = wanted.ordered.saturating_sub(wanted.ordered_before).min(beyond);
                let most = free_units(wanted, demand.components_of(nth));
                let Some(most) = most.filter(|_| wanted.sale == sale && units > 0) else {
                    continue;
                };
                for (part, each) in demand.parts(nth) {
                    if !part.known_offer().state.unlimited {
                        let own = (part.known_slot(), part.tier);
                        taken.entry(part.product).or_insert((own, 0)).1 += units * each;
                    }
                }
                beyond -= units;
                last.get_or_insert((nth, most));
            }
            let Some((nth, most)) = last.filter(|_| demand.is_met() && self.keeps_promises(room))
            else {
                continue;
            };
            if let lacking @ 1.. = self.further_lack(room, &taken) {
                let wanted = &mut demand.products[nth];
                let state = &mut wanted.offer.as_mut().expect("the product is known").state;
                let free = wanted.ordered.saturating_sub(lacking);
                state.unlimited = false;
                state.held += most - free;
                state.free = free;
                state.binds = Binding::SetAside;
                wanted.refusal = Some(state.insufficient());
            }
        }
    }

    /// The answer to QueryTurn.
    pub(crate) fn turn_of(&self, item: &TurnItem) -> Answer {
        let room = self.sales.by_name(item.name).and_then(|sale| self.rooms.present.get(&sale.id));
        let found = room.and_then(|room| self.stage_in(room, item.user().0));
        let (stage, time_ms) = found.unwrap_or((TurnStage::None, 0));
        Answer::turn_found(self.log.position(), stage, time_ms)
    }

    fn stage_in(&self, room: &LedgerRoom, user: u64) -> Option<(TurnStage, u64)> {
        if let Some(ticket) = room.admissions.ticket(user) {
            return Some((TurnStage::Ticket, room.to_ledger_ms(ticket.expires_ms)));
        }
        let turn = room.added.carts.of_holder(user)?;
        let cart = self.orders.named_cart(turn.cart(), &[]).ok()?;
        let time_if = |state| cart.head_if(state).map(|head| self.orders.get(head).time_ms);
        let ends_ms = self.end_of(room, turn);
        Some(match (time_if(Confirmed), time_if(Held)) {
            (Some(paid_ms), _) => (TurnStage::Paid, paid_ms),
            _ if room.running_turn(turn.cart()).is_some() => (TurnStage::Shopping, ends_ms),
            (_, Some(deadline_ms)) if deadline_ms > self.log.cutoff_ms() => {
                (TurnStage::Holding, deadline_ms)
            }
            _ => (TurnStage::Over, ends_ms),
        })
    }
}

impl Reception<'_, '_> {
    /// Gives a cart the turns of the tickets that its new hold has used.
    pub(crate) fn begin_turns(&mut self, cart: u128, demand: &CartDemand) {
        for turn in demand.turns.iter().filter(|turn| turn.covered > 0) {
            let begun = TurnBegun::new(cart.into(), turn.holder.into(), turn.tier);
            self.begin_turn(turn.sale, &begun);
            let first = demand.all_in_sale(turn.sale).next().expect("an item has used the ticket");
            if self.log.restore().records_admissions
                && let Some(round) = self.drops.round(first.round)
            {
                let definition = Definition::Turn(begun, round.name());
                self.journal().announce(
                    LedgerChange::TermsChanged,
                    first.known_slot(),
                    &definition,
                );
            }
        }
    }

    /// Repeats the start of a turn in a lost cluster. Returns whether the ledger has lacked it.
    pub(crate) fn repeat_turn(&mut self, begun: &TurnBegun, round: DropRound) -> bool {
        let sale = self.sales.by_name(round.drop);
        let sale =
            sale.filter(|it| it.marks.as_ref().is_some_and(|marks| marks.front_round == round));
        let room = sale.map(|it| it.id).filter(|sale| self.rooms.present.contains_key(sale));
        room.inspect(|sale| self.begin_turn(*sale, begun)).is_some()
    }

    fn begin_turn(&mut self, sale: u64, begun: &TurnBegun) {
        let room = self.rooms.present.get_mut(&sale).expect("the sale has a room");
        let ends_ms = room.room_ms().saturating_add(self.drops.turn_ms(sale).into());
        let turn = CartTurn::new(begun.cart().0, begun.holder().0, begun.tier, ends_ms);
        room.added.carts.put(turn, self.rooms.hash_key);
        self.rooms.shopping.insert(sale);
    }
}
