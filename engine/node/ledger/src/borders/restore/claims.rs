//! The one rule for the payments of a provider's list: each that is paid or authorised is a sale,
//! or it is `unknown` and keeps its units. The rule refunds nothing.
//!
//! It has four passes:
//!
//! 1. Each claim takes its goods, if necessary from the unpaid holds of the lost cluster.
//! 2. A claim that still lacks some takes what there is. It *contests* the claims that have the
//!    rest, because nobody knows which of them the lost cluster has sold.
//! 3. A claim is sold if it has its goods, and is not contested or has certainly been sold.
//! 4. A payment that was given back will never sell, and a pending one gets its lost hold.
//!
//! Deliberately not here: how a claim gets units (`claimed_units`).

use sluice_protocol::ReservationState::Held;
use sluice_protocol::limits::HOLD_AGE_MS_MAX;
use sluice_protocol::payment::{PaymentText, UnknownCause};
use sluice_protocol::restore::payments::PaymentState;

use super::claimed_units::Claimant;
use super::rival_holds::RivalHolds;
use crate::borders::EntryApplier;
use crate::rules::purchases::SettleRequest;
use crate::state::applied_log::{
    ClaimGoal, ClaimKey, ClaimPass, ClaimRun, ClaimStanding, PaymentClaim,
};
use crate::views::purchase::Purchase;
use crate::vocabulary::outcome::{Decision, Refusal, ensure};

/// The most visits of claims in one entry.
const VISITS_PER_ENTRY: usize = 4096;

impl EntryApplier<'_, '_> {
    /// Starts the rule again, and runs as much of it as fits into this entry.
    pub(super) fn decide_claims(&mut self, goal: ClaimGoal) {
        let queue = self.queue_for(ClaimPass::Take, goal);
        self.log.claims_mut().run = Some(ClaimRun { goal, pass: ClaimPass::Take, queue });
        self.continue_claims();
    }

    #[cold]
    pub(crate) fn continue_claims(&mut self) {
        let Some(mut run) = self.log.claims_mut().run.take() else { return };
        let rivals = &mut RivalHolds::default();
        for _ in 0..VISITS_PER_ENTRY {
            if let Some(key) = run.queue.last() {
                let claim = self.log.claims().get(key).cloned();
                let visit = claim.map(|claim| self.visit(&claim, &run, rivals));
                if visit == Some(Err(Refusal::EntryExhausted)) {
                    break;
                }
                run.queue.pop();
                continue;
            }
            run.pass = match run.pass {
                ClaimPass::Take => ClaimPass::Contest,
                ClaimPass::Contest => ClaimPass::Sell,
                ClaimPass::Sell => ClaimPass::Rest,
                ClaimPass::Rest => return self.reach(run.goal),
            };
            run.queue = self.queue_for(run.pass, run.goal);
            *rivals = RivalHolds::default();
        }
        self.log.claims_mut().run = Some(run);
    }

    /// Gives the units that staff have freed to the claims that lack them, before any buyer can
    /// come. No unpaid hold has such units, so nothing else frees them.
    #[cold]
    pub(crate) fn serve_claims(&mut self) {
        let is_waiting = |it: &PaymentClaim| {
            use ClaimStanding::{Barred, LacksUnits, SameCart};
            it.state().is_live() && matches!(it.standing, LacksUnits | SameCart | Barred(_))
        };
        let rivals = &mut RivalHolds::default();
        for key in self.log.claims().queue(is_waiting).iter().rev() {
            let Some(claim) = self.log.claims().get(key).cloned() else { continue };
            let Ok(standing) = self.take_units(&claim, Claimant::Persistent, rivals) else {
                continue;
            };
            // Only the whole rule can say that no other payment wants these units.
            let standing = standing.map(|it| match it {
                ClaimStanding::Clear => ClaimStanding::Contested,
                other => other,
            });
            self.note_standing(&claim, standing);
            self.keep_hold_of(&claim);
        }
        self.planning().remove_due_rounds();
    }

    /// A settle while there are claims, or in the pause. With `is_anew`, staff say that a claim has
    /// bought its cart, so the other claims give way to it.
    #[cold]
    pub(crate) fn settle_beside_claims(
        &mut self,
        request: Result<SettleRequest<'_>, Refusal>,
    ) -> Decision {
        let is_paused = self.log.is_paused();
        let request = request.map_err(|it| if is_paused { Refusal::Restoring } else { it })?;
        let claim = self.log.claims().find(request.payment);
        let Some(claim) = claim.filter(|it| request.is_anew && it.state().is_live()).cloned()
        else {
            ensure(!is_paused, Refusal::Restoring)?;
            return self.purchases().settle(request);
        };
        let standing = self.take_units(&claim, Claimant::Chosen, &mut RivalHolds::default())?;
        let sold = match standing {
            Some(ClaimStanding::Clear) => self.sell_claim(&claim)?,
            _ => None,
        };
        let decision = match (standing, sold) {
            (None, _) => {
                self.note_standing(&claim, None);
                return self.purchases().settle(request);
            }
            (_, Some(head)) => {
                self.entry.effects.on_answer_text(self.orders.order_name(head));
                Ok(self.sale_of(head))
            }
            (_, None) => Err(Refusal::PaymentUnknown { cause: UnknownCause::Lost }),
        };
        self.serve_claims();
        decision
    }

    /// The shop says that the money of a claim has not come, or has gone back.
    pub(super) fn give_claim_back(&mut self, payment: PaymentText<'_>) -> Result<(), Refusal> {
        let Some(claim) = self.log.claims().find(payment).cloned() else { return Ok(()) };
        self.release_claim(payment)?;
        self.void_claim(&claim)
    }

    fn queue_for(&self, pass: ClaimPass, goal: ClaimGoal) -> Vec<ClaimKey> {
        self.log.claims().queue(|claim| match pass {
            ClaimPass::Take | ClaimPass::Contest | ClaimPass::Sell => claim.state().is_live(),
            ClaimPass::Rest => !claim.state().is_live() && goal != ClaimGoal::Count,
        })
    }

    fn visit(
        &mut self,
        claim: &PaymentClaim,
        run: &ClaimRun,
        rivals: &mut RivalHolds,
    ) -> Result<(), Refusal> {
        use ClaimStanding::{LacksUnits, SameCart};
        self.journal().check_event_limit()?;
        match run.pass {
            // A stronger claim can take its units during this pass, so all are in the queue.
            ClaimPass::Contest if !matches!(claim.standing, LacksUnits | SameCart) => {}
            ClaimPass::Take | ClaimPass::Contest => {
                let is_first = run.pass == ClaimPass::Take;
                let claimant = if is_first { Claimant::First } else { Claimant::Persistent };
                let standing = match self.take_units(claim, claimant, rivals) {
                    Err(Refusal::EntryExhausted) => return Err(Refusal::EntryExhausted),
                    taken => taken.unwrap_or(Some(LacksUnits)),
                };
                self.note_standing(claim, standing);
            }
            ClaimPass::Sell => self.sell_if_certain(claim, run.goal)?,
            ClaimPass::Rest if claim.state() == PaymentState::Pending => {
                self.hold_for_pending(claim)?;
                self.log.claims_mut().remove(claim.payment());
            }
            ClaimPass::Rest => self.void_claim(claim)?,
        }
        self.planning().remove_due_rounds();
        Ok(())
    }

    /// `None` says that the ledger has an answer by now.
    fn note_standing(&mut self, claim: &PaymentClaim, standing: Option<ClaimStanding>) {
        match standing {
            Some(standing) => self.log.claims_mut().set_standing(&claim.key(), standing),
            None => self.log.remove_unknown(claim.payment()),
        }
    }

    fn sell_if_certain(&mut self, claim: &PaymentClaim, goal: ClaimGoal) -> Result<(), Refusal> {
        let is_certain = match claim.standing {
            ClaimStanding::Clear => true,
            ClaimStanding::Contested => claim.state() == PaymentState::Sold,
            _ => false,
        };
        // Nothing of it has left the warehouse, and a newer list may still say that it has failed.
        if is_certain && goal == ClaimGoal::Count && !claim.state().has_money() {
            return Ok(());
        }
        if is_certain && self.sell_claim(claim)?.is_some() {
            return Ok(());
        }
        let standing = match claim.standing {
            _ if is_certain => ClaimStanding::LacksUnits,
            // The other claim may have been sold meanwhile.
            ClaimStanding::SameCart => self.obstacle_of(claim, false)?.unwrap_or(claim.standing),
            standing => standing,
        };
        self.note_standing(claim, Some(standing));
        let cause = match standing {
            ClaimStanding::Doubted(cause) => UnknownCause::from_byte(cause),
            _ => None,
        };
        self.log.add_unknown(claim.payment(), cause.unwrap_or(UnknownCause::Lost));
        self.keep_hold_of(claim);
        Ok(())
    }

    /// Returns the head of the sold order. A payment that the shop has not captured needs the event
    /// of its sale. Any other may have had it, and be shipped.
    fn sell_claim(&mut self, claim: &PaymentClaim) -> Result<Option<u32>, Refusal> {
        let payment = claim.payment();
        let cart = self.orders.named_cart(payment.reference.cart().0, &[])?;
        let book = self.book();
        let purchase = Purchase::of(&book, &cart);
        let hold = purchase.goods_of(payment.reference).ok().and_then(|it| purchase.hold_with(it));
        let sold = match (purchase.sale(), hold) {
            (Some(sold), _) if self.orders.mark(sold).is_none_or(|it| it.id.is_empty()) => {
                self.orders.mark_as_paid(sold, payment);
                Some(sold)
            }
            (None, Some(hold)) if self.holds().lacks_counted_units(hold) => None,
            (None, Some(hold)) if claim.state().has_money() => self.as_lost_change(|it| {
                it.date_before_counts();
                it.purchases().sell_to(payment, hold).ok()
            }),
            (None, Some(hold)) => self.purchases().sell_to(payment, hold).ok(),
            _ => None,
        };
        if sold.is_some() {
            self.log.remove_unknown(payment);
        }
        Ok(sold)
    }

    /// A count in the pause must not take a sale of the lost cluster for a later one.
    fn date_before_counts(&mut self) {
        if self.log.is_paused() {
            let sold = self.orders.list_heads().confirmed;
            let last_ms = if sold.len > 0 { self.orders.get(sold.tail).time_ms } else { 0 };
            let listed_ms = self.log.restore().counts_from_ms.saturating_sub(1);
            self.log.date_effects(listed_ms.max(last_ms).min(self.log.now_ms()));
        }
    }

    /// Lets the hold of an undecided claim last as long as any hold can.
    fn keep_hold_of(&mut self, claim: &PaymentClaim) {
        use ClaimStanding::{Contested, LacksUnits};
        let standing = self.log.claims().find(claim.payment()).map(PaymentClaim::standing);
        let cart = self.orders.named_cart(claim.head().cart.0, &[]).ok();
        let head = cart.and_then(|cart| cart.head_if(Held));
        let Some(head) = head.filter(|_| matches!(standing, Some(Contested | LacksUnits))) else {
            return;
        };
        let hold = *self.orders.get(head);
        let began_ms = hold.time_ms.saturating_sub(self.book().length_ms(&hold).into());
        let deadline_ms = began_ms.saturating_add(HOLD_AGE_MS_MAX.into());
        if deadline_ms > hold.time_ms {
            self.as_lost_change(|it| it.checkout().postpone_hold(head, began_ms, deadline_ms));
        }
    }

    fn void_claim(&mut self, claim: &PaymentClaim) -> Result<(), Refusal> {
        let payment = claim.payment();
        let cart = self.orders.named_cart(claim.head().cart.0, &claim.cart_text)?;
        self.log.remove_unknown(payment);
        if Purchase::of(&self.book(), &cart).earlier_answer(payment).is_none() {
            self.purchases().void(payment, &cart)?;
        }
        Ok(())
    }

    fn reach(&mut self, goal: ClaimGoal) {
        if let ClaimGoal::Resume { grace_ms, accepts_risk } = goal {
            self.end_pause(grace_ms, accepts_risk);
            self.planning().remove_due_rounds();
        }
    }
}
