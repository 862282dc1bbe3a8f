//! What the frontend does for staff: it keeps the refusals of buyers and lists them, and judges
//! purchases.

use sluice_protocol::ban::UserIdItem;
use sluice_protocol::drops::{DropPieceReply, Packed};
use sluice_protocol::sale::SaleName;
use sluice_protocol::staff::{PurchaseItem, PurchaseReply};
use sluice_protocol::{Answer, DropRound, Status};

use super::pending_frames::{NewFrame, PendingFrame};
use super::{FrameReply, Frontend, ReplyTarget};
use crate::ledger::settings::FULL_RETRY_MS;
use crate::published::ItemBuyer;
use crate::request::{ReplicaOperation, ReplyItems};

impl Frontend {
    /// The buyers for a [`PendingFrame`]. There are none if the node keeps no refusals.
    #[inline]
    pub(super) fn buyers_of(&self, items: impl Iterator<Item = ItemBuyer>) -> Vec<ItemBuyer> {
        if self.published.recent_refusals.is_on() { items.collect() } else { Vec::new() }
    }

    /// Sends the reply of a frame whose items have all their answers.
    pub(super) fn reply_frame(&mut self, mut frame: PendingFrame) {
        let buyers = std::mem::take(&mut frame.buyers);
        let deals = std::mem::take(&mut frame.deals);
        let rounds = std::mem::take(&mut frame.rounds);
        let (target, answers) = frame.into_parts();
        if !buyers.is_empty() {
            let at = self.published.applied();
            // In a cart, an item that could be had repeats the refusal of another item.
            let is_own = |answer: &Answer| {
                answer.is_failed_line()
                    || matches!(
                        answer.status(),
                        Some(
                            Status::Banned
                                | Status::Limited
                                | Status::Queueing
                                | Status::WrongPhase
                                | Status::InUse
                        )
                    )
            };
            for nth in deals.into_iter().map(usize::from).filter(|nth| is_own(&answers[*nth])) {
                self.deal_refusal_counter.count(&self.published, at, &buyers[nth], &answers[nth]);
            }
            // Support reads why a list has refused a cart, but the funnel does not count it.
            let is_told = |answer: &Answer| is_own(answer) || answer.has_list_flag();
            let items = buyers.into_iter().zip(&answers).filter(|(_, answer)| is_told(answer));
            let counter = &mut self.refusal_counter;
            let items = items.inspect(|(it, answer)| {
                if !answer.has_list_flag() {
                    counter.count(&self.published, at, it, answer);
                }
            });
            self.published.recent_refusals.record(items, at.time_ms);
        }
        self.replies.push(FrameReply::with_rounds(target, answers, rounds));
    }

    pub(super) fn list_refusals(&mut self, target: ReplyTarget, item: &UserIdItem) {
        let done = Answer::done(self.published.applied(), 0);
        let rows = self.published.recent_refusals.of_user(item.user().0, done);
        self.replies.push(FrameReply { target, items: ReplyItems::from_rows(rows) });
    }

    pub(super) fn read_refused_buyers(
        &mut self,
        target: ReplyTarget,
        name: SaleName,
        round: Option<DropRound>,
    ) {
        let published = &self.published;
        let sale = published.sales.pin().get(&name).map(|sale| sale.id);
        let counted = sale.filter(|_| published.recent_refusals.is_on());
        let since_ms = published.leader_since_ms();
        let packed =
            counted.map(|it| published.refused_buyers.read((it, round), since_ms)).to_packed();
        // Like the counts, the free memory is not in the ledger. 0 stands for no limit.
        let room_bytes = published.ledger_room_bytes().map_or(0, |bytes| bytes.max(1));
        let rows = DropPieceReply::split(Answer::done(published.applied(), room_bytes), &packed);
        self.replies.push(FrameReply { target, items: ReplyItems::from_rows(rows) });
    }

    /// The ledger does not know what stops all holds before they reach it.
    pub(super) fn judge_purchases(&mut self, frame: NewFrame, items: &[PurchaseItem]) {
        let published = &self.published;
        if published.can_sell() && !published.is_paused() && !published.is_fenced() {
            return self.send_to_replica(frame, ReplicaOperation::ReadPurchases(items.to_vec()));
        }
        let at = published.applied();
        let stop = Answer::full(at, FULL_RETRY_MS);
        let rows = items.iter().map(|it| PurchaseReply::new(at, stop, it.product(), it.tier()));
        self.replies.push(FrameReply { target: frame.target, items: ReplyItems::from_rows(rows) });
    }
}
