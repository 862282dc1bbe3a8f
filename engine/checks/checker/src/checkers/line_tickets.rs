//! The part of invariant 19 about the tickets of a line:
//!
//! - A place buys at most once, and a ticket gives at most one reservation, for any owner.
//! - The line passes no user who has presented a called place, unless this user gets a ticket.
//! - The line promises only free units, and issues no ticket while a consumer group lags.
//! - A ticket lasts its full time. Outages and pauses use up neither tickets nor waves.
//!
//! The log shows a ticket only when its user claims it, and the line may withdraw tickets when the
//! stock shrinks. So this file tracks the *certain* tickets: those that the line must still have.

use std::collections::{BTreeMap, BTreeSet};

use sluice_core::ledger::command::{BindCommand, ClaimCommand};
use sluice_model::honest_buyers::threshold;
use sluice_model::line_request::LoggedLineCommand;
use sluice_model::log_command::CommandKind;
use sluice_model::model::{AppliedEntry, CommandAnswer, Timeline};
use sluice_protocol::line::{LinePhase, LineView, WaitStage, WishObstacle};
use sluice_protocol::ticket::TicketReserveItem;
use sluice_protocol::{Answer, ReservationState, Status};

/// The part of a gap between two entries that is beyond this time is an outage, in milliseconds.
const GAP_MS_MAX: u64 = 1500;

/// After this time, a line has noticed a change of the stock, in milliseconds.
const NOTICE_MS: u64 = 250;

/// The last entry of the timeline, as one line sees it.
pub(super) struct LineEntry<'a> {
    pub(super) before: &'a LineView,
    pub(super) after: &'a LineView,
    pub(super) products: &'a BTreeSet<u64>,
    pub(super) entry: &'a AppliedEntry,
    /// Whether an operator has changed a line. The line can then advance in the middle of the
    /// entry.
    pub(super) has_change: bool,
    pub(super) timeline: &'a Timeline,
}

/// A ticket that the line must still have.
#[derive(Clone, Debug)]
struct CertainTicket {
    tier: u8,
    units: u64,
    /// The ticket is valid at least until this ledger time. Pauses move it.
    latest_ms: u64,
    since_index: u64,
}

/// What the log says about one user.
#[derive(Debug, Default)]
struct LineUser {
    /// The tier and the position of each place with which the user has applied.
    places: BTreeSet<(u8, u64)>,
    /// Whether the user has applied since the last reservation.
    has_applied: bool,
    /// Whether the user has named products. The line can then pass the place, and keep the wish.
    has_wished: bool,
    /// Whether the line has refused the items of a wish. It keeps the place for the next claim.
    has_kept_place: bool,
    /// Whether a place of the user has moved, and is void now.
    has_given_place: bool,
    /// The tickets and places of other users that have moved to this one.
    received: usize,
    reservations: usize,
    /// The former certain tickets, each with the last index after which it was certain.
    former_tickets: Vec<(CertainTicket, u64)>,
}

/// The tickets of one line. For each entry, call [`Self::begin_entry`], then report its claims and
/// reservations in order, and then call [`Self::end_entry`].
#[derive(Debug, Default)]
pub(super) struct LineTickets {
    users: BTreeMap<u64, LineUser>,
    certain: BTreeMap<u64, CertainTicket>,
    /// No ticket becomes certain before this ledger time, because the stock may have shrunk.
    settled_ms: u64,
    /// The tier and the position of the first place that each user has presented in this wave.
    wave: BTreeMap<u64, (u8, u64)>,
    /// Whether the line may have removed users from this wave, for example after a ban.
    is_wave_disturbed: bool,
}

impl LineTickets {
    /// In a room with turns, the next draw may have each ticket that the presale may have had.
    pub(super) fn pass_on(&self) -> Self {
        let heir = |user: &LineUser| LineUser {
            has_applied: true,
            has_wished: user.has_wished,
            received: 1,
            ..LineUser::default()
        };
        let holders = self.users.iter().filter(|(_, user)| user.has_applied);
        Self { users: holders.map(|(id, user)| (*id, heir(user))).collect(), ..Self::default() }
    }

    /// Checks what the line has done before the commands of the entry.
    pub(super) fn begin_entry(&mut self, line: &LineEntry<'_>) -> Result<(), String> {
        let LineEntry { before, after, entry, timeline, .. } = *line;
        let index = timeline.last_index();
        let gap_ms = entry.time_ms.saturating_sub(timeline.at(index - 1).time_ms);
        let paused_ms = match before.phase {
            LinePhase::Paused => gap_ms,
            _ => gap_ms.saturating_sub(GAP_MS_MAX),
        };
        self.certain.values_mut().for_each(|ticket| ticket.latest_ms += paused_ms);
        let may_withdraw = line.may_withdraw_tickets();
        if may_withdraw {
            self.settled_ms = entry.time_ms + NOTICE_MS;
        }
        let ended =
            self.certain.iter().filter(|(_, it)| may_withdraw || it.latest_ms < entry.time_ms);
        for user in ended.map(|(user, _)| *user).collect::<Vec<_>>() {
            self.end_ticket(user, index);
        }
        let has_risen = |tier: u8| threshold(after, tier) > threshold(before, tier);
        let has_wave_ended =
            after.issued > before.issued || before.tiers.iter().any(|old| has_risen(old.tier));
        if has_wave_ended && !line.has_change && !line.may_admit_at_once() {
            self.check_wave_end(line, paused_ms)?;
        }
        if has_wave_ended || before.wave_ends_ms == 0 {
            (self.wave, self.is_wave_disturbed) = (BTreeMap::new(), false);
        } else if before.applicants == 0 {
            // A wave without applicants can end without a visible change.
            self.is_wave_disturbed = true;
        }
        self.is_wave_disturbed |= may_withdraw;
        Ok(())
    }

    pub(super) fn check_claim(
        &mut self,
        claim: &ClaimCommand,
        answer: &Answer,
        line: &LineEntry<'_>,
    ) -> Result<(), String> {
        let ClaimCommand { user, tier, position, .. } = *claim;
        let state = self.users.entry(user).or_default();
        let is_passed = position < threshold(line.after, tier);
        let stage = answer.wait_stage();
        let has_had_turn = !state.places.is_empty() || state.received > 0 || state.has_wished;
        // A passed place can return, and one claim can both apply and get the ticket. A kept place
        // also returns if its user presents a later one.
        let is_done = answer.status() == Some(Status::Done);
        let uses_kept_place = is_done && std::mem::take(&mut state.has_kept_place);
        if (is_passed || uses_kept_place)
            && matches!(answer.status(), Some(Status::Done | Status::Queueing))
        {
            state.places.insert((tier, position));
            state.has_applied = true;
        }
        match answer.status() {
            Some(Status::Done) if !state.has_applied => {
                Err(format!("{claim:?} got a ticket without a new application"))
            }
            Some(Status::Done) => {
                let [latest_ms, units, _] = answer.numbers();
                let (tier, since_index) = (answer.admitted_tier(), answer.as_of().index);
                if (self.settled_ms..=latest_ms).contains(&line.entry.time_ms) {
                    let ticket = CertainTicket { tier, units, latest_ms, since_index };
                    self.certain.entry(user).or_insert(ticket);
                }
                Ok(())
            }
            Some(Status::BadTicket) if state.has_given_place => Ok(()),
            _ if self.certain.contains_key(&user) => {
                Err(format!("{claim:?} got {answer:?}, but the user has a ticket"))
            }
            // A ticket ends the other places of its user.
            Some(Status::PlacePassed) if has_had_turn => Ok(()),
            Some(Status::PlacePassed) if !is_passed => Err(format!("{claim:?} was not passed")),
            Some(Status::Queueing) if stage != Some(WaitStage::BeforeDraw) => {
                if !is_passed || line.has_change {
                    self.wave.entry(user).or_insert((tier, position));
                    if stage == Some(WaitStage::Applicant) {
                        state.places.insert((tier, position));
                        state.has_applied = true;
                    }
                } else if state.has_wished || state.has_applied {
                    // The line keeps the place after a wish, and after it has withdrawn a ticket.
                    state.places.insert((tier, position));
                    state.has_applied = true;
                } else if !(self.wave.contains_key(&user) || self.is_wave_disturbed) {
                    return Err(format!("{claim:?} waits again, although it was passed"));
                }
                Ok(())
            }
            _ => Ok(()),
        }
    }

    pub(super) fn check_wish(
        &mut self,
        claim: &ClaimCommand,
        answer: &Answer,
        line: &LineEntry<'_>,
    ) -> Result<(), String> {
        self.users.entry(claim.user).or_default().has_wished = true;
        // These answers are about the items, and leave a ticket as it is.
        let is_other = matches!(
            answer.wish_obstacle(),
            Some(WishObstacle::OtherTicket | WishObstacle::NotInSale)
        );
        if answer.status() == Some(if is_other { Status::Queueing } else { Status::LimitReached }) {
            let state = self.users.entry(claim.user).or_default();
            state.has_kept_place |= !state.has_applied;
            return Ok(());
        }
        if answer.status() != Some(Status::Queueing) || self.certain.contains_key(&claim.user) {
            return self.check_claim(claim, answer, line);
        }
        let state = self.users.entry(claim.user).or_default();
        state.places.insert((claim.tier, claim.position));
        state.has_applied = true;
        self.wave.remove(&claim.user);
        Ok(())
    }

    pub(super) fn check_bind(
        &mut self,
        bind: &BindCommand,
        answer: &Answer,
        line: &LineEntry<'_>,
    ) -> Result<(), String> {
        let BindCommand { owner, user, .. } = *bind;
        let has_applied = |user| self.users.get(&user).is_some_and(|state| state.has_applied);
        match answer.status() {
            Some(Status::BadTicket) if self.certain.contains_key(&owner) => {
                Err(format!("{bind:?} got {answer:?}, but the owner has a ticket"))
            }
            Some(Status::Done) if !has_applied(owner) && !has_applied(user) => {
                Err(format!("{bind:?} got a ticket that neither user can have"))
            }
            Some(Status::Done) if owner != user && has_applied(owner) => {
                // If the user may have had a ticket, the answer does not say whether one has moved.
                let has_moved = !has_applied(user);
                let index = line.timeline.last_index();
                if let Some(ticket) = self.certain.get(&owner).filter(|_| has_moved) {
                    self.certain.insert(user, CertainTicket { since_index: index, ..*ticket });
                }
                self.end_ticket(owner, index);
                let giver = self.users.entry(owner).or_default();
                giver.has_applied = !has_moved;
                let has_wished = giver.has_wished;
                let receiver = self.users.entry(user).or_default();
                receiver.has_applied = true;
                receiver.has_wished |= has_wished;
                receiver.received += 1;
                self.is_wave_disturbed = true;
                Ok(())
            }
            _ => Ok(()),
        }
    }

    /// The answer does not say what has moved with the place, so no ticket becomes certain.
    pub(super) fn hand_over(&mut self, giver: u64, receiver: u64, index: u64) {
        self.end_ticket(giver, index);
        let giver = self.users.entry(giver).or_default();
        giver.has_given_place = true;
        let LineUser { has_applied, has_wished, .. } = *giver;
        let receiver = self.users.entry(receiver).or_default();
        receiver.has_applied |= has_applied;
        receiver.has_wished |= has_wished;
        receiver.received += 1;
        self.is_wave_disturbed = true;
    }

    pub(super) fn give_back(&mut self, user: u64, index: u64) {
        self.end_ticket(user, index);
        self.users.entry(user).or_default().has_applied = false;
        self.is_wave_disturbed = true;
    }

    pub(super) fn check_reservation(
        &mut self,
        user: u64,
        units: u64,
        index: u64,
    ) -> Result<(), String> {
        // The answer to a wish can show only a part of the ticket's units.
        let is_exact = self.users.get(&user).is_none_or(|state| !state.has_wished);
        if is_exact && self.certain.get(&user).is_some_and(|ticket| units > ticket.units) {
            return Err(format!("user {user} has reserved more units than the ticket allows"));
        }
        self.end_ticket(user, index);
        let state = self.users.entry(user).or_default();
        state.reservations += 1;
        state.has_kept_place = false;
        let tickets_max = state.places.len() + state.received;
        if !std::mem::take(&mut state.has_applied) || state.reservations > tickets_max {
            return Err(format!("user {user} has reserved without an unused ticket: {state:?}"));
        }
        Ok(())
    }

    /// Checks that the line has all certain tickets, and that their units are free.
    pub(super) fn end_entry(&self, line: &LineEntry<'_>) -> Result<(), String> {
        if self.certain.len() as u64 > line.after.tickets {
            return Err(format!("one of these tickets has ended too early: {:?}", self.certain));
        }
        let free = line.free_units(line.timeline.last_index());
        if self.certain.values().map(|ticket| ticket.units).sum::<u64>() > free {
            return Err(format!("{free} units are free for these tickets: {:?}", self.certain));
        }
        Ok(())
    }

    /// Whether the line had a ticket for this request both before and after the entry at `index`.
    pub(super) fn had_ticket(&self, item: &TicketReserveItem, index: u64) -> bool {
        let user = item.reserve.user().0;
        let former = self.users.get(&user).into_iter().flat_map(|state| &state.former_tickets);
        let former = former.map(|(ticket, last_index)| (ticket, *last_index));
        let current = self.certain.get(&user).map(|ticket| (ticket, u64::MAX));
        former.chain(current).any(|(ticket, last_index)| {
            (ticket.since_index + 1..=last_index).contains(&index)
                && ticket.tier == item.ticket.claims().tier
                && ticket.units >= item.reserve.quantity().into()
        })
    }

    fn check_wave_end(&self, line: &LineEntry<'_>, paused_ms: u64) -> Result<(), String> {
        let LineEntry { before, after, entry, timeline, .. } = *line;
        let previous = timeline.last_index() - 1;
        if before.wave_ends_ms == 0 || entry.time_ms < before.wave_ends_ms + paused_ms {
            return Err(format!("a wave has ended too early. The line was {before:?}"));
        }
        let is_lagging = |id: &u64| !line.is_closed(*id) && timeline.is_lagging(*id, previous);
        if line.products.iter().any(is_lagging) {
            return Err("a wave has ended while a consumer group lags".to_owned());
        }
        let (tickets, free) = (after.tickets + after.used - before.used, line.free_units(previous));
        if tickets > free {
            return Err(format!("the line has {tickets} tickets for {free} free units"));
        }
        let passed = self.wave.values().filter(|(tier, at)| *at < threshold(after, *tier));
        if !self.is_wave_disturbed && passed.count() as u64 > after.issued - before.issued {
            return Err(format!("one of these users was passed without a ticket: {:?}", self.wave));
        }
        Ok(())
    }

    /// Records that the ticket of a user is not certain after the entry at `index`.
    pub(super) fn end_ticket(&mut self, user: u64, index: u64) {
        if let Some(ticket) = self.certain.remove(&user) {
            self.users.entry(user).or_default().former_tickets.push((ticket, index - 1));
        }
    }
}

impl LineEntry<'_> {
    /// Whether a claim may have ended a wave in the middle of the entry.
    fn may_admit_at_once(&self) -> bool {
        let is_claim =
            |it: &_| matches!(it, LoggedLineCommand::Claim(_) | LoggedLineCommand::Wish(_));
        self.entry.line_commands.iter().any(|(command, _)| is_claim(command))
    }

    /// Whether the entry may have banned a user, or taken units without a ticket. With several
    /// products, a user can take units that the line has counted for another tier.
    fn may_withdraw_tickets(&self) -> bool {
        let previous = self.timeline.last_index() - 1;
        let may_shrink = |(command, answer): &CommandAnswer| match command.kind {
            CommandKind::Access => true,
            CommandKind::Put | CommandKind::Retire => {
                self.products.contains(&(command.subject as u64))
            }
            CommandKind::WriteOff => self.products.contains(&command.payload[0]),
            CommandKind::Confirm if answer.status() == Some(Status::Confirmed) => {
                self.timeline.record(command.subject, previous).is_some_and(|record| {
                    let (state, _) = record.view(command.subject, self.entry.time_ms);
                    self.products.contains(&record.product) && state != ReservationState::Held
                })
            }
            _ => false,
        };
        self.has_change
            || self.products.len() > 1 && self.after.used > self.before.used
            || self.products.iter().any(|product| self.is_closed(*product))
            || self.entry.answers.iter().any(may_shrink)
    }

    /// Whether a product is closed at the time of the entry, with its terms before the entry.
    fn is_closed(&self, product: u64) -> bool {
        let index = self.timeline.last_index();
        let offer = self.timeline.selling_offer(product, 0, index - 1);
        offer.is_none_or(|offer| offer.closed_answer(self.timeline.at(index)).is_some())
    }

    fn free_units(&self, index: u64) -> u64 {
        let views = self.products.iter().filter_map(|id| self.timeline.product(*id, index));
        let free = views.map(|view| if view.terms.unlimited { u64::MAX } else { view.free });
        free.fold(0, u64::saturating_add)
    }
}
