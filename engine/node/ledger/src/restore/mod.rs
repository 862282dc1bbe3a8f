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

use crate::catalogue::grace::GracePeriod;
use crate::command::ArchivedCommandBatch as Batch;
use crate::formats::Formats;
use crate::outcome::{Decision, Outcome, Refusal};
use crate::restore::state::OldNode;
use crate::{EntryApplier, Ledger, Shelf};

/// The pause consists of grace periods of this length, in milliseconds. Each of them publishes all
/// products with holds again.
const PAUSE_GRACE_MS: u64 = 60_000;

impl EntryApplier<'_, '_> {
    /// Whether a product could sell units that a missing paid order has taken.
    fn lacks_counts(&self) -> bool {
        self.stock.rows().iter().any(|product| {
            let counted_ms = product.extras.as_ref().map_or(0, |extras| extras.counted_ms);
            !(product.is_unlimited() || product.retired)
                && product.free() + product.held() > product.shortfall()
                && counted_ms < self.log.restore.counts_from_ms
        })
    }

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
        self.entry.later_texts = &[];
        self.checkout().answer_items(&Refusal::Restoring, len);
        Some(len as u32)
    }

    pub(super) fn resume(&mut self, item: &ResumeItem) -> Decision {
        if !self.log.is_paused() {
            return Ok(Outcome::Stored { has_changed: false });
        }
        if item.is_caught_up() {
            let state = &mut self.log.restore;
            let until_ms = item.complete_until_ms();
            state.is_caught_up = true;
            state.catalogue.is_complete |= item.has_catalogue() && state.catalogue.was_recorded;
            state.missing_from_ms = state.missing_from_ms.max(until_ms.min(self.log.at.time_ms));
        } else if self.shelf().awaits_takeover() && !item.skips_catch_up() {
            return Err(Refusal::TakeoverMissing);
        } else if !item.accepts_risk() && self.lacks_counts() {
            return Err(Refusal::CountsMissing);
        } else {
            self.log.restore.is_paused = false;
            self.log.restore.added_units.clear();
            // The takeover can have given holds to users who were banned already.
            if self.log.rules.resume_sweeps_bans && self.limits.bans.rows.len() > 0 {
                self.limits.bans.sweep.restart();
            }
            self.log.restore.catalogue.repeated.clear();
            self.planning().resume_drops();
            self.waves().expect_lost_places();
            self.log.grace.until_ms = self.log.at.time_ms.saturating_add(item.grace_ms().into());
            self.deadlines.products_with_holds().for_each(|it| self.stock.mark_changed(it));
        }
        Ok(Outcome::Stored { has_changed: true })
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
        assert!(resume_after > self.log.sequence, "a restore skips sequences");
        self.log.require_format(Formats::RESTORES_FROM);
        let state = &mut self.log.restore;
        if state.skipped.is_empty() {
            state.origin = previous.0;
        }
        // A backup of a paused ledger still lacks what the first backup has lacked.
        if !state.is_paused {
            state.last_known = self.log.sequence;
            state.missing_from_ms = self.log.now_ms;
            state.catalogue.was_recorded = state.catalogue.is_recorded;
        }
        state.catalogue.is_complete = false;
        state.skipped.push((self.log.sequence + 1, resume_after));
        self.log.sequence = resume_after;
        self.log.now_ms = now_ms.max(self.log.now_ms + 1);
        state.previous = previous.0;
        state.counts_from_ms = self.log.now_ms;
        state.is_paused = true;
        state.is_caught_up = false;
        self.groups.set_skipped(&state.skipped);
        self.groups.remove_all_members();
        self.offering().skip_draws();
        self.keep_holds();
        // The lost cluster may have told the shop to refund these.
        for slot in 0..self.orders.rows().len() {
            if self.orders.get(slot).has_state(ReservationState::Expired) {
                self.orders.make_final(slot);
            }
        }
        self.log.restore.status()
    }

    /// Stores the nodes that the last restore replaces. Call it after [`Self::mark_restored`].
    pub fn set_old_nodes(&mut self, nodes: Vec<OldNode>) {
        self.log.require_format(Formats::OLD_NODES_FROM);
        self.log.restore.old_nodes = nodes;
    }

    /// The nodes that the last restore has replaced. Empty if an earlier release has done it.
    pub fn old_nodes(&self) -> &[OldNode] {
        &self.log.restore.old_nodes
    }

    /// The last restore. `None` if there was none.
    pub fn restore_status(&self) -> Option<RestoreStatus> {
        (!self.log.restore.skipped.is_empty()).then(|| self.log.restore.status())
    }

    /// The reply to `QueryRestore`.
    pub fn restore_reply(&self, product: ProductId) -> RestoreReply {
        let slot = self.stock.find(product.0);
        let added = slot.and_then(|slot| self.log.restore.added_units.get(&slot));
        let added = added.copied().unwrap_or(0);
        let answer =
            Answer::restored_product(self.position(), added, self.book().is_from_pause(product));
        RestoreReply { answer, status: self.log.restore.status() }
    }

    /// Lets no deadline count as passed, not even one before the backup: its hold may be paid.
    #[cold]
    pub(super) fn keep_holds(&mut self) {
        if self.log.grace.after_ms == 0 && self.log.now_ms < self.log.grace.until_ms {
            return;
        }
        let until_ms = self.log.now_ms.saturating_add(PAUSE_GRACE_MS);
        self.log.grace = GracePeriod { after_ms: 0, until_ms };
        self.deadlines.products_with_holds().for_each(|slot| self.stock.mark_changed(slot));
    }
}

impl Shelf<'_> {
    /// Whether reads of reservations could miss what the order table knows.
    pub(crate) fn awaits_takeover(&self) -> bool {
        self.log.restore.is_paused && !self.log.restore.is_caught_up
    }
}
