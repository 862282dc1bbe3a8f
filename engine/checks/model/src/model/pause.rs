//! The pause of a restored ledger: how it begins, what must wait, and how it ends
//! (`docs/reference/restore.md`).

use std::sync::Arc;

use sluice_protocol::basket::ReturnItem;
use sluice_protocol::payment::PurchaseReturnItem;
use sluice_protocol::restore::ResumeItem;
use sluice_protocol::{Answer, ClusterId, ReservationState, Status, Texts};

use super::applier::{EntryChanges, ModelApplier};
use super::product::ModelProduct;
use super::state::ModelState;
use crate::access_operation::AccessOperation;
use crate::command::ModelCommand;

/// Reads show the pause as a grace period that is renewed after this many milliseconds.
const PAUSE_STEP_MS: u64 = 60_000;

impl ModelState {
    /// Makes this the paused state of a new cluster, whose events follow `gap_end`.
    pub(super) fn mark_restored(
        &mut self,
        previous: ClusterId,
        gap_end: u64,
        now_ms: u64,
        changed: &mut EntryChanges,
    ) {
        let restore = &mut self.restore;
        if restore.gaps.is_empty() {
            restore.origin = previous.0;
        }
        // The backup of a paused ledger lacks all that the first backup has lacked.
        if !restore.is_paused {
            restore.last_known = self.sequence;
            restore.missing_from_ms = self.now_ms;
            restore.were_changes_recorded = self.records_catalogue;
        }
        restore.gaps.push((self.sequence, gap_end));
        self.sequence = gap_end;
        self.now_ms = now_ms.max(self.now_ms + 1);
        restore.previous = previous.0;
        restore.counts_from_ms = self.now_ms;
        restore.is_paused = true;
        restore.is_caught_up = false;
        restore.has_catalogue = false;

        self.keep_holds(changed);
        Arc::make_mut(&mut self.access).drops.skip_draws(self.now_ms);
        Arc::make_mut(&mut self.access).drops.replace_raffle_keys(now_ms);
        for group in self.groups.values_mut().map(Arc::make_mut) {
            while let Some(&(member, _)) = group.members.last() {
                group.rebalance(member, false);
            }
            changed.groups.insert(group.id);
        }
        // The shop may have refunded a hold that had expired.
        for (id, record) in &mut self.records {
            if record.state == ReservationState::Expired {
                record.is_final = true;
                changed.ids.insert(*id);
            }
        }
    }

    /// Lets no deadline count as passed. Call it whenever the time of a paused ledger moves.
    pub(super) fn keep_holds(&mut self, changed: &mut EntryChanges) {
        self.cutoff_ms = 0;
        let (start_ms, end_ms) = self.grace_ms;
        if start_ms != 0 || end_ms <= self.now_ms {
            self.set_grace_end(self.now_ms.saturating_add(PAUSE_STEP_MS), changed);
        }
    }

    /// Lets the holds that are not due now last at least until this time.
    pub(super) fn set_grace_end(&mut self, end_ms: u64, changed: &mut EntryChanges) {
        self.grace_ms = (self.cutoff_ms, end_ms);
        changed.products.extend(self.holds.iter().map(|(product, ..)| *product));
    }
}

impl ModelApplier<'_> {
    /// Whether the ledger is paused, and the command is a buyer's, a return, a seal or a
    /// retirement.
    pub(super) fn must_await_resume(&self, command: &ModelCommand) -> bool {
        use AccessOperation::Forget;
        use ModelCommand::{
            Access, AnnouncePayment, Basket, Cancel, Cart, Confirm, ConfirmVersion, Extend,
            MoveHold, ReplaceOrder, Reserve, Resolve, Retire, Return, ReturnPurchase, Seal,
            SetStock, Settle,
        };
        if self.format >= 7 && matches!(command, Return(_) | ReturnPurchase(_)) {
            return false;
        }
        self.state.restore.is_paused
            && matches!(
                command,
                Reserve(_)
                    | Basket(_)
                    | Cart(_)
                    | Settle(_)
                    | AnnouncePayment(_)
                    | ReturnPurchase(_)
                    | Extend(..)
                    | Confirm(_)
                    | ConfirmVersion(..)
                    | Cancel(..)
                    | Resolve(_)
                    | Return(_)
                    | MoveHold(_)
                    | ReplaceOrder(_)
                    | Access(Forget(_))
                    | SetStock(_)
                    | Seal(_)
                    | Retire(_)
            )
    }

    /// In the pause, a return waits unless its sale is known: a catch-up may still bring it.
    pub(super) fn return_order(
        &mut self,
        items: &[ReturnItem],
        texts: &[Texts],
    ) -> Result<Vec<Answer>, Answer> {
        let orders = || self.past_orders(&items[0], texts[0].fields()).into_iter();
        if self.state.restore.is_paused && orders().all(|it| it.is_unpaid() || it.is_forgotten()) {
            return Err(Answer::busy(Answer::RESTORED_RETRY_MS));
        }
        self.take_back(items, texts, None)
    }

    /// The same for a return by its reference.
    pub(super) fn return_known_purchase(
        &mut self,
        items: &[PurchaseReturnItem],
        texts: &[Texts],
    ) -> Result<Vec<Answer>, Answer> {
        let is_paused = self.state.restore.is_paused;
        self.return_purchase(items, texts).map_err(|answer| match answer.status() {
            Some(Status::UnknownReservation) if is_paused => {
                Answer::busy(Answer::RESTORED_RETRY_MS)
            }
            _ => answer,
        })
    }

    /// Records that the takeover is complete, or ends the pause. `Err` contains a refusal.
    pub(super) fn resume(&mut self, item: &ResumeItem) -> Result<Answer, Answer> {
        let (now_ms, restore) = (self.at.time_ms, &mut self.state.restore);
        if !restore.is_paused {
            return Ok(Answer::done_without_event(self.at, false));
        }
        if item.is_caught_up() {
            restore.is_caught_up = true;
            restore.has_catalogue |= item.has_catalogue() && restore.were_changes_recorded;
            let complete_ms = item.complete_until_ms().min(now_ms);
            restore.missing_from_ms = restore.missing_from_ms.max(complete_ms);
            return Ok(Answer::done_without_event(self.at, true));
        }
        if !restore.is_caught_up && !item.skips_catch_up() {
            return Err(Answer::status_only(self.at, Status::WrongPhase));
        }
        let lacks_count = |product: &ModelProduct| {
            let has_units = !product.terms.unlimited && !product.retired && product.unsold() > 0;
            has_units && product.counted_ms < restore.counts_from_ms
        };
        if self.state.products.values().any(lacks_count) && !item.accepts_risk() {
            return Err(Answer::status_only(self.at, Status::InUse));
        }

        if item.accepts_risk() && restore.has_catalogue {
            restore.vouched.push(restore.gap_end());
        }
        restore.is_paused = false;
        restore.added_units.clear();
        restore.repeated.clear();
        self.resume_drops();
        self.resume_lines();
        self.state.set_grace_end(now_ms.saturating_add(item.grace_ms().into()), self.changed);
        if item.grace_ms() == 0 {
            self.state.cutoff_ms = now_ms;
        }
        Ok(Answer::done_without_event(self.at, true))
    }
}
