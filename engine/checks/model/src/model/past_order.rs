//! The order that a return or an exchange names. It can be stored, folded or forgotten.

use sluice_protocol::payment::Reference;
use sluice_protocol::text::TextFields;
use sluice_protocol::{ReservationState, Texts};

use super::order_plan::{PlannedLine, sum_units};
use super::order_record::PurchasedLine;
use super::record::ModelRecord;
use super::shop_state::StoredLine;

/// What the model still knows about the order of a return.
pub(super) struct PastOrder {
    pub(super) user: u64,
    /// The texts of its user and its id.
    pub(super) texts: Texts,
    pub(super) lines: PastLines,
}

pub(super) enum PastLines {
    Stored(Vec<StoredLine>),
    /// It is folded. The number is its position among the known purchases.
    Purchased(usize, Vec<PurchasedLine>),
    Forgotten,
}

impl PastOrder {
    /// The product of each line, whether it is drawn, and its units that can come back.
    pub(super) fn units(&self) -> Vec<(u64, bool, u32)> {
        match &self.lines {
            PastLines::Stored(lines) => {
                lines.iter().map(|(_, it)| (it.product, it.is_drawn(), it.sold())).collect()
            }
            PastLines::Purchased(_, lines) => {
                lines.iter().map(|it| (it.product, it.is_drawn, it.sold)).collect()
            }
            PastLines::Forgotten => Vec::new(),
        }
    }

    /// The record of the line at this position, as it is or was when the order was folded.
    pub(super) fn record(&self, nth: usize) -> Option<ModelRecord> {
        match &self.lines {
            PastLines::Stored(lines) => Some(lines[nth].1),
            PastLines::Purchased(_, lines) => Some(lines[nth].record),
            PastLines::Forgotten => None,
        }
    }

    pub(super) fn stored_lines(&self) -> Vec<StoredLine> {
        match &self.lines {
            PastLines::Stored(lines) => lines.clone(),
            PastLines::Purchased(_, lines) => lines.iter().map(|it| (it.id, it.record)).collect(),
            PastLines::Forgotten => Vec::new(),
        }
    }

    /// A return has the payment of its order only if it names the reference that was paid.
    pub(super) fn keep_payment_of(&mut self, paid: Option<Reference>) {
        let is_named = paid.is_some() && self.texts.reference() == paid;
        if !is_named || self.is_unpaid() || self.is_forgotten() {
            self.texts = TextFields { payment: &[], ..self.texts.fields() }.into();
        }
    }

    pub(super) fn position(&self, product: u64, is_drawn: bool) -> Option<usize> {
        self.units().iter().position(|line| (line.0, line.1) == (product, is_drawn))
    }

    /// Makes drawn lines of the named parts of bundles. It leaves out the other parts as far as
    /// none are left, and returns whether there were any.
    pub(super) fn fit_to_parts(&self, lines: &mut Vec<PlannedLine>) -> bool {
        let left = |product, is_drawn| Some(self.units()[self.position(product, is_drawn)?].2);
        let is_part = |line: &PlannedLine| {
            left(line.product, true).is_some() && left(line.product, false).unwrap_or(0) == 0
        };
        if lines.iter().all(is_part) {
            lines.iter_mut().for_each(|line| line.is_drawn = true);
            return false;
        }
        let before = sum_units(lines, |_| true);
        let named: Vec<_> = lines.extract_if(.., |it| !it.is_drawn && is_part(it)).collect();
        for line in lines.iter_mut().filter(|line| line.is_drawn) {
            let sold = left(line.product, true).map_or(u64::MAX, u64::from);
            let taken = sum_units(&named, |part| part.product == line.product);
            line.units = line.units.min(sold.saturating_sub(taken));
        }
        lines.retain(|line| line.units > 0);
        lines.splice(..0, named.into_iter().map(|part| PlannedLine { is_drawn: true, ..part }));
        sum_units(lines, |_| true) < before
    }

    /// The most records that a return of this many lines needs.
    pub(super) fn records(&self, lines: usize, keeps_limit: bool) -> usize {
        if keeps_limit { lines * (2 + self.texts.fields().keys.len()) } else { lines }
    }

    pub(super) fn is_forgotten(&self) -> bool {
        matches!(self.lines, PastLines::Forgotten)
    }

    pub(super) fn is_unpaid(&self) -> bool {
        matches!(&self.lines, PastLines::Stored(it) if it[0].1.state != ReservationState::Confirmed)
    }
}
