//! A ledger that was restored from a backup. It can lack acknowledged paid orders, so it is
//! *paused*: it answers buyers with `Busy`, and no reservation changes or is forgotten, until the
//! operator resumes the sale.
//!
//! A *lossless* move into a new cluster is paused too, because the old nodes must be gone. But the
//! old cluster has answered nothing later. So it needs no takeover, no count and no new keys for
//! draws, and an expired hold can still be confirmed late.
//!
//! - `takeover`: repeats what the lost cluster has done, without events
//! - `lost_change`: repeats one change of the catalogue or the stock
//! - `lost_order`: gives one order the state that it had there
//! - `listed_order`: the same for an order from a shop's own list
//! - `listed_payment`: makes a claim of a payment from a provider's list
//! - `claims`: the rule that decides them; `claimed_units`: gives one its units, for which
//!   `rival_holds` give way
//! - `older_list`: a list in format 6

mod claimed_units;
mod claims;
mod listed_order;
mod listed_payment;
mod lost_change;
mod lost_order;
mod older_list;
mod rival_holds;
mod takeover;

use std::sync::Arc;

use sluice_protocol::basket::ReturnItem;
use sluice_protocol::payment::{PaymentText, PurchaseReturnItem};
use sluice_protocol::restore::{RestoreReply, RestoreStatus, ResumeItem};
use sluice_protocol::text::TextFields;
use sluice_protocol::{Answer, ClusterId, ProductId, ReservationState};

use super::{EntryApplier, Ledger};
use crate::rules::orders::RunRefusal;
use crate::state::applied_log::{ClaimGoal, ClaimStanding, OldNode, UnknownPayments};
use crate::vocabulary::command::{ArchivedCommandBatch as Batch, texts_of};
use crate::vocabulary::outcome::{Decision, Outcome, Refusal, ensure};

pub(crate) use self::listed_payment::is_claim;

impl EntryApplier<'_, '_> {
    /// Whether a product could sell units that a missing paid order has taken.
    fn lacks_counts(&self) -> bool {
        self.stock.rows().iter().any(|product| {
            let counted_ms = product.extras().map_or(0, |extras| extras.counted_ms);
            !(product.is_unlimited() || product.is_retired())
                && product.free() + product.held() > product.shortfall()
                && counted_ms < self.log.restore().counts_from_ms
        })
    }

    /// Answers a batch that must wait for the end of the pause, and returns its length. The net
    /// threads do the same, but no log may make the ledger oversell.
    #[cold]
    pub(super) fn put_off(&mut self, batch: &Batch) -> Option<u32> {
        let len = match batch {
            Batch::Settle(_) | Batch::Return(_) | Batch::ReturnPurchase(_)
                if self.log.rules().decides_claims =>
            {
                return None;
            }
            Batch::Reserve(items) => items.len(),
            Batch::ReserveFor(items) => items.len(),
            Batch::Basket(items) => items.len(),
            Batch::Cart(items) => items.len(),
            Batch::CartWithTicketId(items) => items.len(),
            Batch::Confirm(ids) | Batch::Resolve(ids) => ids.len(),
            Batch::ConfirmVersion(items) => items.len(),
            Batch::Cancel(items) => items.len(),
            Batch::Extend(items) => items.len(),
            Batch::Return(items) => items.len(),
            Batch::Settle(items) | Batch::AnnouncePayment(items) => items.len(),
            Batch::ReturnPurchase(items) => items.len(),
            Batch::SetStock(items) => items.len(),
            Batch::MoveHold(items) => items.len(),
            Batch::ReplaceOrder(items) => items.len(),
            Batch::ForgetUser(users) => users.len(),
            Batch::Seal(products) | Batch::Retire(products) => products.len(),
            Batch::PutProduct(_)
            | Batch::PutProductWithHoldAge(_)
            | Batch::ReuseName(_)
            | Batch::SetDraws(_)
            | Batch::SetReturnTerms(_)
            | Batch::Restock(_)
            | Batch::Deliver(_)
            | Batch::WriteOff(_)
            | Batch::SetCount(_)
            | Batch::Sales(_)
            | Batch::PutTier(_)
            | Batch::AddBan(_)
            | Batch::RemoveBan(_)
            | Batch::ImportBuyers(_)
            | Batch::Lines(_)
            | Batch::JoinLine(_)
            | Batch::JoinLineOnce(_)
            | Batch::JoinAtDoor(_)
            | Batch::Claim(_)
            | Batch::Wish(_)
            | Batch::LeaveLine(_)
            | Batch::BindTicket(_)
            | Batch::MovePlace(_)
            | Batch::SetKeyLimit(_)
            | Batch::StageDrop(_)
            | Batch::CommitDrop(_)
            | Batch::SteerSale(_)
            | Batch::ConsumerGroups(_)
            | Batch::BindGroup(_)
            | Batch::AcceptReplacements(_)
            | Batch::CreatePool(_)
            | Batch::AckEvents(_)
            | Batch::RaiseLimits(_)
            | Batch::ForgetPurchases(_)
            | Batch::RecordCatalogue(_)
            | Batch::TakeOver(_)
            | Batch::Resume(_)
            | Batch::Texts(_)
            | Batch::HandOver(_)
            | Batch::PauseLines => return None,
        };
        self.entry.later_texts = &[];
        self.checkout().answer_items(&Refusal::Restoring, len);
        Some(len as u32)
    }

    /// In the pause, a catch-up may still bring the sale, so its return must not be refused.
    pub(super) fn return_order(
        &mut self,
        items: &[ReturnItem],
        texts: &[TextFields<'_>],
    ) -> Result<Outcome, RunRefusal> {
        if self.log.is_paused() {
            ensure(self.checkout().knows_sale(&items[0], texts_of(texts, 0)), Refusal::Restoring)?;
        }
        self.checkout().take_back(items, texts, None)
    }

    /// Like [`Self::return_order`]. After the pause, it ends the claim of the named payment, if all
    /// its units may be sold again.
    pub(super) fn return_purchase(
        &mut self,
        items: &[PurchaseReturnItem],
        texts: &[TextFields<'_>],
    ) -> Result<Outcome, RunRefusal> {
        let result = self.purchases().return_purchase(items, texts);
        if let Err(RunRefusal::Whole(Refusal::UnknownOrder { .. })) = result {
            ensure(!self.log.is_paused(), Refusal::Restoring)?;
            let PurchaseReturnItem { line, reference, .. } = items[0];
            if line.quantity() == 0 && !line.writes_off() {
                self.give_claim_back(PaymentText { reference, id: texts_of(texts, 0).note })?;
            }
        }
        result
    }

    /// A count says what is left after the sales of the lost cluster, so these must come first.
    pub(super) fn prepare_count(&mut self) -> Result<(), Refusal> {
        if !self.log.is_paused() {
            return Ok(());
        }
        let claims = self.log.claims();
        let is_new = |standing| matches!(standing, ClaimStanding::Listed | ClaimStanding::Clear);
        if claims.run.is_none()
            && claims.iter().any(|it| it.state().has_money() && is_new(it.standing))
        {
            self.decide_claims(ClaimGoal::Count);
        }
        ensure(self.log.claims().run.is_none(), Refusal::EntryExhausted)
    }

    pub(super) fn resume(&mut self, item: &ResumeItem) -> Decision {
        if item.has_payments() && self.log.rules().lists_payments {
            self.log.note_payments();
        }
        if !self.log.is_paused() {
            if item.is_caught_up() && !self.log.claims().is_empty() {
                self.decide_claims(ClaimGoal::List);
            }
            return Ok(Outcome::Stored { has_changed: false });
        }
        if item.is_caught_up() {
            self.log.catch_up(item);
        } else if self.log.awaits_takeover() && !item.skips_catch_up() {
            return Err(Refusal::TakeoverMissing);
        } else if !item.accepts_risk() && self.lacks_counts() {
            return Err(Refusal::CountsMissing);
        } else {
            let grace_ms = item.grace_ms();
            self.decide_claims(ClaimGoal::Resume { grace_ms, accepts_risk: item.accepts_risk() });
        }
        Ok(Outcome::Stored { has_changed: true })
    }

    fn end_pause(&mut self, grace_ms: u32, accepts_risk: bool) {
        if self.log.rules().repeats_payments {
            self.log.note_completeness(accepts_risk);
        }
        self.log.end_pause();
        // The takeover can have given holds to users who were banned already.
        if self.log.rules().resume_sweeps_bans && self.limits.bans().rows().len() > 0 {
            self.limits.restart_ban_sweep();
        }
        self.planning().resume_drops();
        self.reception().expect_lost_places();
        if self.log.rules().lists_payments {
            self.purchases().announce_lost_offers();
        }
        self.log.end_grace_in(grace_ms);
        self.deadlines.products_with_holds().for_each(|it| self.stock.mark_changed(it));
    }
}

impl Ledger {
    /// Makes this the paused ledger of a new cluster, whose events follow `resume_after`.
    /// `previous` is the cluster of the backup, and `now_ms` the system clock. The next image must
    /// have the newest format.
    ///
    /// # Panics
    /// If `resume_after` is not greater than the last sequence.
    pub fn mark_restored(
        &mut self,
        previous: ClusterId,
        resume_after: u64,
        now_ms: u64,
    ) -> RestoreStatus {
        self.log.mark_restored(previous, resume_after, now_ms);
        self.enter_new_cluster();
        self.drops.skip_draws(self.log.now_ms());
        self.lists.replace_open_keys(now_ms);
        // The lost cluster may have told the shop to refund these.
        for slot in 0..self.orders.rows().len() {
            if self.orders.get(slot).has_state(ReservationState::Expired) {
                self.orders.make_final(slot);
            }
        }
        self.log.restore().status()
    }

    /// Notes that the backup had a log, which this ledger has applied. Call it after
    /// [`Self::mark_restored`].
    pub fn note_log(&mut self) {
        self.log.note_log();
    }

    /// The payments that staff must decide. A change replaces the `Arc` if it has other owners.
    pub fn unknown_payments(&self) -> &Arc<UnknownPayments> {
        self.log.unknown_payments()
    }

    /// Stores the nodes that the last restore replaces. Call it after [`Self::mark_restored`].
    pub fn set_old_nodes(&mut self, nodes: Vec<OldNode>) {
        self.log.set_old_nodes(nodes);
    }

    /// Lets the gap start after `sequence`, which was committed by `time_ms`. Consumers may know
    /// other events under the later sequences. Call it after [`Self::mark_restored`].
    pub fn widen_gap(&mut self, sequence: u64, time_ms: u64) {
        self.log.widen_gap(sequence, time_ms);
        self.groups.set_skipped(&self.log.restore().skipped);
    }

    /// The nodes that the last restore has replaced. Empty if an earlier release has done it.
    pub fn old_nodes(&self) -> &[OldNode] {
        &self.log.restore().old_nodes
    }

    /// The last restore. `None` if there was none.
    pub fn restore_status(&self) -> Option<RestoreStatus> {
        (!self.log.restore().skipped.is_empty()).then(|| self.log.restore().status())
    }

    /// The reply to `QueryRestore`.
    pub fn restore_reply(&self, product: ProductId) -> RestoreReply {
        let slot = self.stock.find(product.0);
        let added = slot.and_then(|slot| self.log.restore().added_units.get(&slot));
        let added = added.copied().unwrap_or(0);
        let answer =
            Answer::restored_product(self.position(), added, self.book().is_from_pause(product));
        RestoreReply { answer, status: self.log.restore().status() }
    }

    fn enter_new_cluster(&mut self) {
        self.groups.set_skipped(&self.log.restore().skipped);
        self.groups.remove_all_members();
        if self.log.keep_holds() {
            self.publish_grace();
        }
    }

    /// Whether this ledger still waits for what an earlier restore has lacked.
    pub fn may_lack_sales(&self) -> bool {
        self.is_paused() && !self.log.restore().status().is_lossless()
    }

    /// Like [`Self::mark_restored`], for a ledger that has all that `previous` has answered.
    ///
    /// # Panics
    /// If `resume_after` is not greater than the last sequence, or if [`Self::may_lack_sales`].
    pub fn mark_lossless(&mut self, previous: ClusterId, resume_after: u64, now_ms: u64) {
        assert!(!self.may_lack_sales(), "the earlier restore is complete");
        self.log.mark_lossless(previous, resume_after, now_ms);
        self.enter_new_cluster();
    }
}
