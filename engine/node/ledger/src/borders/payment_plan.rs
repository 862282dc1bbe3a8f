//! What a command needs from its own copy of a ledger, to compare a provider's list with it and to
//! show what the list would do.

use sluice_protocol::ReservationState::Confirmed;
use sluice_protocol::payment::{PaymentText, Reference, RefundCause};
use sluice_protocol::restore::ResumeItem;
use sluice_protocol::restore::payments::PaymentHead;
use sluice_protocol::restore::rows::TakeOverRun;

use super::restore::is_claim;
use crate::borders::Ledger;
use crate::rules::purchases::ListedPayment;
use crate::state::applied_log::PaymentClaim;
use crate::views::purchase::Purchase;
use crate::vocabulary::command::{CommandBatch, EntryPayload};
use crate::vocabulary::effect::DiscardEffects;
use crate::vocabulary::outcome::{EarlierOutcome, Refusal};

/// So many payments fit into any entry.
const RUNS_PER_ENTRY: usize = 256;

/// What a ledger has answered to a payment.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum PaymentAnswer {
    /// It has bought its cart.
    Sold {
        /// That of the sale.
        sequence: u64,
        /// Whether any unit has come back.
        has_returns: bool,
        /// Whether any is still sold.
        has_units: bool,
    },
    /// It had bought its cart, but the money has not come.
    Failed,
    /// It has bought nothing.
    Refund(RefundCause),
}

impl Ledger {
    /// `None` if the ledger has no answer.
    pub fn answer_to(&self, payment: PaymentText<'_>) -> Option<PaymentAnswer> {
        let cart = self.orders.named_cart(payment.reference.cart().0, &[]).ok()?;
        Some(match Purchase::of(&self.book(), &cart).earlier_answer(payment)? {
            Refusal::Already(EarlierOutcome::Sold { sequence, returned, still_sold }) => {
                let has_units = returned == 0 || still_sold > 0;
                PaymentAnswer::Sold { sequence, has_returns: returned > 0, has_units }
            }
            Refusal::Refunded { cause, .. } => PaymentAnswer::Refund(cause),
            _ => PaymentAnswer::Failed,
        })
    }

    /// The id of the payment that has bought the cart of a reference.
    pub fn payment_of_cart(&self, reference: Reference) -> Option<&[u8]> {
        let cart = self.orders.named_cart(reference.cart().0, &[]).ok()?;
        Some(self.orders.mark(cart.head_if(Confirmed)?)?.id).filter(|id| !id.is_empty())
    }

    /// Whether a listed payment without an answer becomes a claim.
    pub fn takes_claim(&self, head: PaymentHead, payment: PaymentText<'_>) -> bool {
        let listed = ListedPayment { head, payment, cart_text: &[], user_text: &[] };
        let cart = self.orders.named_cart(head.cart.0, &[]);
        cart.is_ok_and(|cart| is_claim(Purchase::of(&self.book(), &cart), listed))
    }

    /// Each sale that the ledger remembers, once for each of its records.
    pub fn sold_payments(&self) -> Vec<PaymentText<'_>> {
        self.paid_records().map(|(_, payment)| payment).collect()
    }

    /// The newest of these sales, and its time.
    pub fn last_sale(&self) -> Option<(PaymentText<'_>, u64)> {
        let sales = self.paid_records().map(|(slot, payment)| (self.orders.get(slot), payment));
        let unfolded = sales.filter(|(row, _)| row.has_state(Confirmed));
        let (row, payment) = unfolded.max_by_key(|(row, _)| (row.time_ms, row.sequence))?;
        Some((payment, row.time_ms))
    }

    /// The payments of a provider's list that have no answer yet.
    pub fn claims(&self) -> impl Iterator<Item = &PaymentClaim> {
        self.log.claims().iter()
    }

    /// Applies the entries with which a cluster would get these payments.
    pub fn rehearse_list(&mut self, runs: &[TakeOverRun]) {
        for part in runs.chunks(RUNS_PER_ENTRY) {
            let mut texts = Vec::new();
            for run in part {
                (0..run.items.len()).for_each(|nth| run.texts_of(nth).encode(&mut texts));
            }
            let items = part.iter().flat_map(|run| run.items.iter().copied()).collect();
            self.rehearse(vec![CommandBatch::Texts(texts), CommandBatch::TakeOver(items)]);
        }
    }

    /// Decides the claims, and ends the pause.
    pub fn rehearse_decisions(&mut self) {
        let item = match self.is_paused() {
            true => ResumeItem::new(u32::MAX, true, true),
            false => ResumeItem::caught_up(0),
        };
        self.rehearse(vec![CommandBatch::Resume(vec![item])]);
        while self.log.claims().run.is_some() {
            self.rehearse(Vec::new());
        }
    }

    fn paid_records(&self) -> impl Iterator<Item = (u32, PaymentText<'_>)> {
        let slots = (0..self.orders.rows().len()).filter(|it| self.orders.portion(*it).is_paid());
        let marks = slots.filter_map(|slot| Some((slot, self.orders.mark(slot)?)));
        marks.filter(|(_, payment)| !payment.id.is_empty())
    }

    fn rehearse(&mut self, batches: Vec<CommandBatch>) {
        let payload =
            EntryPayload { proposer_time_ms: self.now_ms(), batches, ..EntryPayload::default() };
        let applied = self.apply(self.index() + 1, 0, &payload.encode(), &mut DiscardEffects);
        applied.expect("this build has encoded the entry");
    }
}
