//! A place in a line moves to another user, and the places of its giver become void.

use sluice_ledger::command::{ClaimCommand, MovePlaceCommand};
use sluice_protocol::Answer;
use sluice_protocol::line::order::EARLY_END;
use sluice_protocol::ticket::TicketFault;

use super::applier::ModelApplier;
use super::line_claims::has_shortlists;
use super::line_state::ModelLine;

impl ModelApplier<'_> {
    /// `Err` contains a refusal.
    pub(super) fn move_place(&mut self, command: &MovePlaceCommand) -> Result<Answer, Answer> {
        let done = self.give_place(command)?;
        let tier = command.place.claims().tier;
        if tier != command.claim.tier {
            self.give_tier(ClaimCommand { user: command.place.holder().0, ..command.claim }, tier);
        }
        Ok(done)
    }

    /// The place has a turn in the new tier if it had one in the old.
    fn give_tier(&mut self, old: ClaimCommand, tier: u8) {
        let ClaimCommand { user, position, line_id, .. } = old;
        let is_over = self.is_turn_over(self.state.line_with_id(line_id), user, old.tier, position);
        let line = self.state.line_with_id_mut(line_id);
        if line.public.tier(tier).is_none() {
            line.add_uncalled_tier(tier);
        }
        let is_kept = match line.known_position(user) {
            Some(known) => known == position && !line.has_ticket(user),
            None => !is_over && line.has_passed(tier, position),
        };
        if is_kept {
            line.withdraw(user);
            line.keep_place(ClaimCommand { tier, ..old }, line.stepped_ms);
        } else if is_over && line.is_drawn() {
            line.serve(user, position + 1);
        }
    }

    fn give_place(&mut self, command: &MovePlaceCommand) -> Result<Answer, Answer> {
        let claim @ ClaimCommand { name, user: giver, position, .. } = command.claim;
        let receiver = command.place.holder().0;
        let (sale, line) = self.line_for_user(name, receiver)?;
        let later = self.state.later_lines.get(&claim.line_id);
        let line = later.unwrap_or(line);
        self.check_place_of(line, &claim)?;
        let done = Answer::joined_line(self.at, line.public.id, 0, false);
        let is_repeat = match line.is_void(giver, position) {
            true => line.moved[&giver].0 == (receiver, position),
            false => giver == receiver,
        };
        if line.is_void(receiver, position) || line.is_void(giver, position) && !is_repeat {
            return Err(Answer::bad_ticket(self.at, TicketFault::WrongUser));
        } else if is_repeat {
            return Ok(done);
        }
        self.line_for_user(name, giver)?;
        if later.is_some() {
            self.state.line_with_id_mut(claim.line_id).hand_over(giver, receiver, position);
            return Ok(done);
        }
        let units = self.shop().sale_units(sale, receiver);
        if (1..=units).contains(&sale.per_user_limit.into()) {
            return Err(Answer::limit_reached(self.at, sale.per_user_limit, units));
        }
        if !has_shortlists(line) {
            self.units_of_claim(sale, line, &ClaimCommand { user: receiver, ..claim })?;
        }
        self.record_ticket_move(name, giver, receiver);
        self.learn_of_place(&claim);
        self.line_mut(name).hand_over(giver, receiver, position);
        Ok(done)
    }
}

impl ModelLine {
    pub(super) fn is_void(&self, user: u64, position: u64) -> bool {
        self.moved.get(&user).is_some_and(|(_, void_below)| position < *void_below)
    }

    fn hand_over(&mut self, giver: u64, receiver: u64, position: u64) {
        if self.promise(receiver).is_none() && self.promise(giver).is_some() {
            self.withdraw(receiver);
            self.promises
                .iter_mut()
                .filter(|it| it.user == giver)
                .for_each(|it| it.user = receiver);
            let named = self.named.remove(&giver);
            self.named.extend(named.map(|units| (receiver, units)));
        } else if self.promise(receiver).is_none() && self.wish(receiver).is_none() {
            for wishes in [&mut self.wishes, &mut self.kept] {
                let own = wishes.iter_mut().filter(|wish| wish.user() == giver);
                own.for_each(|wish| wish.command.claim.user = receiver);
                wishes.sort_by_key(|wish| wish.rank());
            }
        }
        self.withdraw(giver);
        self.note_new_place(receiver, position);
        if let Some(&(below, _)) = self.turns.served.get(&giver).filter(|it| position < it.0) {
            self.serve(receiver, below);
        }
        self.moved.insert(giver, ((receiver, position), EARLY_END + self.public.late_joins));
    }
}
