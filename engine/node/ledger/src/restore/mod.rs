//! A ledger that was restored from a backup. It can lack acknowledged paid orders, so it is
//! *paused*: it answers buyers with `Busy`, and no reservation changes or is forgotten, until the
//! operator resumes the sale.
//!
//! - `state`: what the ledger stores about its restores
//! - `widen`: a longer gap, if the end of the log may not be committed
//! - `takeover`: repeats what the lost cluster has done, without events
//! - `lost_change`: repeats one change of the catalogue or the stock
//! - `lost_order`: gives one order the state that it had there
//! - `listed_order`: the same for an order from a shop's own list
//! - `later_count`: a count that has already covered what the takeover repeats
//! - `admissions`: the tiers of holds, and tickets that have moved or are used
//! - `reused_ids`: a second purchase under the id of a folded order

mod admissions;
mod later_count;
mod listed_order;
mod lost_change;
mod lost_order;
mod reused_ids;
pub(crate) mod state;
mod takeover;
mod widen;

use sluice_protocol::restore::{RestoreReply, RestoreStatus, ResumeItem};
use sluice_protocol::{Answer, ClusterId, ProductId, ReservationState};

use super::Ledger;
use crate::catalogue::grace::GracePeriod;
use crate::command::ArchivedCommandBatch as Batch;
use crate::entry_applier::EntryApplier;
use crate::formats::Formats;
use crate::outcome::{Decision, Outcome, Refusal};
use crate::restore::state::OldNode;

/// The pause consists of grace periods of this length, in milliseconds. Each of them publishes all
/// products with holds again.
const PAUSE_GRACE_MS: u64 = 60_000;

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
        assert!(resume_after > self.sequence, "a restore skips sequences");
        self.require_format(Formats::RESTORES_FROM);
        let state = &mut self.restore;
        if state.skipped.is_empty() {
            state.origin = previous.0;
        }
        // A backup of a paused ledger still lacks what the first backup has lacked.
        if !state.is_paused {
            state.last_known = self.sequence;
            state.missing_from_ms = self.now_ms;
            state.catalogue.was_recorded = state.catalogue.is_recorded;
        }
        state.catalogue.is_complete = false;
        state.skipped.push((self.sequence + 1, resume_after));
        self.sequence = resume_after;
        self.now_ms = now_ms.max(self.now_ms + 1);
        state.previous = previous.0;
        state.counts_from_ms = self.now_ms;
        state.is_paused = true;
        state.is_caught_up = false;
        self.groups.set_skipped(&state.skipped);
        self.groups.remove_all_members();
        self.skip_draws();
        self.keep_holds();
        // The lost cluster may have told the shop to refund these.
        for slot in 0..self.records.rows.len() {
            if self.records.get(slot).has_state(ReservationState::Expired) {
                self.records.get_mut(slot).is_final = 1;
            }
        }
        self.restore.status()
    }

    /// Stores the nodes that the last restore replaces. Call it after [`Self::mark_restored`].
    pub fn set_old_nodes(&mut self, nodes: Vec<OldNode>) {
        self.require_format(Formats::OLD_NODES_FROM);
        self.restore.old_nodes = nodes;
    }

    /// The nodes that the last restore has replaced. Empty if an earlier release has done it.
    pub fn old_nodes(&self) -> &[OldNode] {
        &self.restore.old_nodes
    }

    /// The last restore. `None` if there was none.
    pub fn restore_status(&self) -> Option<RestoreStatus> {
        (!self.restore.skipped.is_empty()).then(|| self.restore.status())
    }

    /// Whether the ledger was restored, and sells nothing yet.
    #[inline]
    pub fn is_paused(&self) -> bool {
        self.restore.is_paused
    }

    /// Whether reads of reservations could miss what the order table knows.
    pub fn awaits_takeover(&self) -> bool {
        self.restore.is_paused && !self.restore.is_caught_up
    }

    /// The reply to `QueryRestore`.
    pub fn restore_reply(&self, product: ProductId) -> RestoreReply {
        let slot = self.products.find(product.0);
        let added = slot.and_then(|slot| self.restore.added_units.get(&slot));
        let added = added.copied().unwrap_or(0);
        let answer = Answer::restored_product(self.position(), added, self.is_from_pause(product));
        RestoreReply { answer, status: self.restore.status() }
    }

    /// Lets no deadline count as passed, not even one before the backup: its hold may be paid.
    #[cold]
    pub(super) fn keep_holds(&mut self) {
        if self.grace.after_ms == 0 && self.now_ms < self.grace.until_ms {
            return;
        }
        let until_ms = self.now_ms.saturating_add(PAUSE_GRACE_MS);
        self.grace = GracePeriod { after_ms: 0, until_ms };
        self.deadlines.products_with_holds().for_each(|slot| self.products.mark_changed(slot));
    }

    /// Whether a product could sell units that a missing paid order has taken.
    fn lacks_counts(&self) -> bool {
        self.products.rows.iter().any(|product| {
            let counted_ms = product.extras.as_ref().map_or(0, |extras| extras.counted_ms);
            !(product.is_unlimited() || product.retired)
                && product.free() + product.held() > product.shortfall()
                && counted_ms < self.restore.counts_from_ms
        })
    }
}

impl EntryApplier<'_> {
    /// Answers a batch that must wait for the end of the pause, and returns its length. The net
    /// threads do the same, but no log may make the ledger oversell.
    #[cold]
    pub(super) fn put_off(&mut self, batch: &Batch) -> Option<u32> {
        let len = match batch {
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
        self.later_texts = &[];
        self.answer_items(&Refusal::Restoring, len);
        Some(len as u32)
    }

    pub(super) fn resume(&mut self, item: &ResumeItem) -> Decision {
        let ledger = &mut *self.ledger;
        if !ledger.is_paused() {
            return Ok(Outcome::Stored { has_changed: false });
        }
        if item.is_caught_up() {
            let state = &mut ledger.restore;
            let until_ms = item.complete_until_ms();
            state.is_caught_up = true;
            state.catalogue.is_complete |= item.has_catalogue() && state.catalogue.was_recorded;
            state.missing_from_ms = state.missing_from_ms.max(until_ms.min(self.at.time_ms));
        } else if ledger.awaits_takeover() && !item.skips_catch_up() {
            return Err(Refusal::TakeoverMissing);
        } else if !item.accepts_risk() && ledger.lacks_counts() {
            return Err(Refusal::CountsMissing);
        } else {
            ledger.restore.is_paused = false;
            ledger.restore.added_units.clear();
            // The takeover can have given holds to users who were banned already.
            if ledger.rules.resume_sweeps_bans && ledger.bans.rows.len() > 0 {
                ledger.bans.sweep.restart();
            }
            ledger.restore.catalogue.repeated.clear();
            ledger.resume_drops();
            ledger.expect_lost_places();
            ledger.grace.until_ms = self.at.time_ms.saturating_add(item.grace_ms().into());
            ledger.deadlines.products_with_holds().for_each(|it| ledger.products.mark_changed(it));
        }
        Ok(Outcome::Stored { has_changed: true })
    }
}
