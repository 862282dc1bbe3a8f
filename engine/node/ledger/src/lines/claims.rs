//! Answers the claims of a line, with and without products.
//!
//! A repeated claim only shows that its user is still there.

use sluice_protocol::limits::QUANTITY_MAX;
use sluice_protocol::line::order::places_between;
use sluice_protocol::line::{WaitStage, WishObstacle};
use sluice_protocol::ticket::TicketFault;
use sluice_protocol::{Answer, RefusedField, Status};

use super::admissions::{LineAdmission, NO_TICKET_YET};
use super::line::LedgerLine;
use super::supply::SaleSupply;
use super::wishes::LineWish;
use crate::Ledger;
use crate::command::{ClaimCommand, WishCommand};
use crate::entry_applier::EntryApplier;
use crate::settings::{LINE_REACTION_MS, blocked_poll_ms, line_poll_ms};

/// The supply of the line that the last claim of a batch has named. Claims change no stock, so the
/// next claim for this line can use it too, unless a lost place has added a tier.
#[derive(Default)]
pub(crate) struct SupplyMemo(Option<(u64, SaleSupply)>);

impl EntryApplier<'_> {
    pub(crate) fn claim(&mut self, claim: &ClaimCommand, memo: &mut SupplyMemo) -> Answer {
        self.present_place(claim, |applier, sale| applier.decide_claim(sale, claim, memo))
    }

    pub(crate) fn claim_items(&mut self, wish: &WishCommand) -> Answer {
        self.present_place(&wish.claim, |applier, sale| applier.decide_wish(sale, wish))
    }

    /// What both kinds of claims have in common. `decide` gets the id of the sale.
    fn present_place(
        &mut self,
        claim: &ClaimCommand,
        mut decide: impl FnMut(&mut Self, u64) -> Answer,
    ) -> Answer {
        let sale = match self.find_line_of_claim(claim) {
            Ok(sale) => sale,
            Err(answer) => return self.report_answer(claim.name, claim.user, answer),
        };
        self.ledger.count_lost_place(sale, claim);
        self.ledger.welcome_back(sale, claim);
        let mut answer = decide(self, sale);
        if answer.status() == Some(Status::Queueing) && self.ledger.hurry_wave(sale, claim) {
            answer = decide(self, sale);
        }
        self.ledger.lines.find_mut(sale, claim.line_id).room.unfetched_ms.remove(&claim.user);
        self.report_answer(claim.name, claim.user, answer)
    }

    fn decide_claim(&mut self, sale: u64, claim: &ClaimCommand, memo: &mut SupplyMemo) -> Answer {
        let at = self.at;
        if !(1..=QUANTITY_MAX).contains(&claim.quantity) {
            let value = claim.quantity.into();
            let high = QUANTITY_MAX.into();
            return Answer::invalid(at, RefusedField::Quantity, value, 1, high);
        }
        let line = &self.ledger.lines.lines[&sale];
        if let Some(answer) = self.ledger.answer_without_applying(line, claim) {
            return self.renew_kept_place(sale, claim).err().unwrap_or(answer);
        }
        let ClaimCommand { user, tier, position, .. } = *claim;
        let units = match self.ledger.units_for_user(line, claim) {
            Ok(units) => units,
            Err((limit, units)) => return Answer::limit_reached(at, limit, units),
        };
        let applicant = LineAdmission { tier, expires_ms: NO_TICKET_YET, position, user, units };
        self.ledger.change_line(sale, |line, ledger| {
            memo.0.take_if(|(memo_sale, supply)| {
                *memo_sale != sale || supply.tiers.len() != line.state.tiers.len()
            });
            let (_, supply) = memo.0.get_or_insert_with(|| (sale, ledger.supply_for_claims(line)));
            line.wishes.remove(user);
            line.apply(applicant, supply, at.time_ms);
            let answer = ledger.answer_without_applying(line, claim);
            answer.unwrap_or_else(|| {
                // The sale was postponed, and the line has not noticed it yet.
                let is_counted = ledger.rules.protects_buyers;
                let ahead = if is_counted { ledger.places_ahead(line, claim) } else { 0 };
                Answer::waiting_in_line(WaitStage::NotCalled, ahead, line_poll_ms(&line.settings()))
            })
        })
    }

    fn decide_wish(&mut self, sale: u64, &WishCommand { claim, wanted }: &WishCommand) -> Answer {
        let at = self.at;
        let ClaimCommand { user, quantity: units_min, .. } = claim;
        let line = &self.ledger.lines.lines[&sale];
        let ticket = line.admissions.ticket(user).copied();
        // Like an applicant, a user with two places keeps the one that was presented first.
        let old = match line.wishes.get(user) {
            Some(wish) => Some((wish.tier, wish.position)),
            None => ticket.map(|ticket| (ticket.tier, ticket.position)),
        };
        if let Some(answer) = wanted.invalid_answer(at, units_min) {
            return answer;
        }
        if old.is_none()
            && let Some(answer) = self.ledger.answer_without_applying(line, &claim)
        {
            return answer;
        }
        let blocked_ms = blocked_poll_ms(&line.settings());
        let (tier, position) = old.unwrap_or((claim.tier, claim.position));
        let seen_ms = line.line_ms();
        let is_overtaken = position < line.cursor(tier).passed_below;
        let wish = LineWish { user, position, seen_ms, wanted, units_min, tier, is_overtaken };
        if let Some(answer) = self.ledger.refusal_of_wish(sale, &wish, blocked_ms) {
            if ticket.is_none() && self.ledger.rules.keeps_places {
                self.ledger.change_line(sale, |it, _| it.keep_place(user, tier, position, seen_ms));
            }
            return answer;
        }
        let answer = self.ledger.change_line(sale, |line, ledger| match ticket {
            None => line.put_wish(wish, ledger).map(|()| ledger.applicant_answer(line, &claim)),
            Some(ticket) => line.exchange(ticket, &wish, ledger).map(|units| {
                Answer::admitted(
                    at,
                    line.state.id,
                    tier,
                    units,
                    line.to_ledger_ms(ticket.expires_ms),
                )
            }),
        });
        answer.unwrap_or_else(|obstacle| Answer::wish_blocked(obstacle, blocked_ms))
    }

    /// If the line has passed the place of a plain claim and still keeps it, makes it an open wish.
    /// An error is the refusal of the claim.
    fn renew_kept_place(&mut self, sale: u64, claim: &ClaimCommand) -> Result<(), Answer> {
        let line = &self.ledger.lines.lines[&sale];
        let rules = self.ledger.rules;
        let Some(&LineWish { tier, position, .. }) = line.wishes.get(claim.user) else {
            return Ok(());
        };
        if !rules.keeps_places || position >= line.cursor(tier).passed_below {
            return Ok(());
        }
        let units = self.ledger.units_for_user(line, &ClaimCommand { tier, ..*claim });
        let units = units.map_err(|(limit, units)| Answer::limit_reached(self.at, limit, units))?;
        let wish = LineWish::without_items(claim.user, (tier, position), units, line.line_ms());
        self.ledger.change_line(sale, |line, ledger| line.put_open_wish(wish, ledger));
        Ok(())
    }

    /// Returns the id of the sale, if the user may claim with this place.
    fn find_line_of_claim(&self, claim: &ClaimCommand) -> Result<u64, Answer> {
        let (sale, key) = self.find_line_for(claim.name, claim.user)?;
        self.check_line_id(claim, key.line_id)?;
        let line = &self.ledger.lines.lines[&sale];
        if line.is_void(claim) {
            return Err(Answer::bad_ticket(self.at, TicketFault::WrongUser));
        }
        if line.room.turns.is_spent(claim.user, claim.position)
            && line.admissions.get(claim.user).is_none()
            && line.position_of(claim.user) != Some(claim.position)
        {
            return Err(Answer::status_only(self.at, Status::PlacePassed));
        }
        Ok(sale)
    }
}

impl Ledger {
    /// The answer to a wish whose user may not have its products.
    fn refusal_of_wish(&self, sale: u64, wish: &LineWish, blocked_ms: u32) -> Option<Answer> {
        if wish.wanted.items().any(|(id, _)| self.product_in_sale(sale, id).is_none()) {
            return Some(Answer::wish_blocked(WishObstacle::NotInSale, blocked_ms));
        }
        (self.allowed_units(sale, wish) < wish.units_min)
            .then(|| Answer::limit_reached(self.position(), 0, 0))
    }

    /// The estimated number of places before that of a claim. It counts like `LineView::front`.
    fn places_ahead(&self, line: &LedgerLine, claim: &ClaimCommand) -> u64 {
        let counted = line.state.tiers.iter().filter(|cursor| {
            cursor.tier == claim.tier || cursor.called_below > 0 && self.rules.protects_buyers
        });
        let front = counted.map(|cursor| cursor.passed_below).min().unwrap_or(0);
        places_between(front, claim.position, line.state.early_list.crowd())
    }

    fn applicant_answer(&self, line: &LedgerLine, claim: &ClaimCommand) -> Answer {
        let poll_ms = line_poll_ms(&line.settings());
        let wait_ms = line.to_ledger_ms(line.state.wave.ends_ms).saturating_sub(self.now_ms);
        let longest_ms = if self.may_hurry(line, claim) { poll_ms } else { LINE_REACTION_MS };
        let wait_ms = wait_ms.clamp((poll_ms / 2).into(), longest_ms.into()) as u32;
        Answer::waiting_in_line(WaitStage::Applicant, self.places_ahead(line, claim), wait_ms)
    }

    /// The answer to a claim that changes nothing. `None` if the position is called, and its user
    /// has neither applied nor a ticket.
    fn answer_without_applying(&self, line: &LedgerLine, claim: &ClaimCommand) -> Option<Answer> {
        let at = self.position();
        let state = &line.state;
        let poll_ms = line_poll_ms(&line.settings());
        let cursor = state.tiers.iter().find(|cursor| cursor.tier == claim.tier);
        let Some(cursor) = cursor.filter(|_| state.is_drawn) else {
            return Some(Answer::waiting_in_line(WaitStage::BeforeDraw, 0, poll_ms));
        };
        let ahead = self.places_ahead(line, claim);
        let is_passed = claim.position < cursor.passed_below;
        match line.admissions.get(claim.user) {
            Some(it) if it.is_applicant() => Some(self.applicant_answer(line, claim)),
            Some(ticket) => {
                let latest_ms = line.to_ledger_ms(ticket.expires_ms);
                Some(Answer::admitted(at, state.id, ticket.tier, ticket.units, latest_ms))
            }
            None if is_passed && line.wishes.get(claim.user).is_some() => {
                Some(Answer::waiting_in_line(WaitStage::NotCalled, ahead, poll_ms))
            }
            None if is_passed => Some(Answer::status_only(at, Status::PlacePassed)),
            None if claim.position < cursor.called_below => None,
            None => Some(Answer::waiting_in_line(WaitStage::NotCalled, ahead, poll_ms)),
        }
    }
}
