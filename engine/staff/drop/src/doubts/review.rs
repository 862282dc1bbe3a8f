//! Finds the doubts about the counts of one change.

use sluice_client::{CountEffect, Product, ProductKey};
use sluice_stock_file::{SheetDoubt, SheetDoubtKind, StockFile};

use super::{Doubt, DoubtAnswers, DoubtKind, StockLoss};
use crate::remarks::{count_of, grouped};

/// What is known about the moment of a count.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum CountAge {
    /// The sender has named it.
    Dated(u64),
    /// The sender has said that it is of now.
    Now,
    /// Nobody has said it.
    Unknown,
    /// Nobody has said it, and its file may be a copy that is older than the last count.
    Copied,
}

/// What the sender says about a count.
#[derive(Clone, Copy, Debug)]
pub struct CountClaim {
    /// Its moment.
    pub age: CountAge,
    /// Whether it has no sold units. That is what a count means to a program and in a file, but a
    /// person at a shelf also sees the units that wait for shipping.
    pub is_net: bool,
}

/// A product before its count.
#[derive(Clone, Copy, Debug)]
pub struct KnownStock {
    /// Its free and its held units.
    pub unsold: u64,
    /// Its sold units.
    pub sold: u64,
    /// The moment of its last count.
    pub counted_ms: u64,
}

/// Collects the doubts about a change.
#[derive(Clone, Debug, Default)]
pub struct StockReview {
    pub(crate) loss: StockLoss,
    undated: DoubtedProducts,
    growing: DoubtedProducts,
    corrected: DoubtedProducts,
    /// Whether a count replaces units. Otherwise, it makes no difference whether it is a delivery.
    replaces_units: bool,
    /// The question for a column that was read as counts, although nothing says that it has them.
    assumption: Option<String>,
    others: Vec<Doubt>,
}

/// The products that have one doubt, with the first as an example.
#[derive(Clone, Debug, Default)]
pub(crate) struct DoubtedProducts {
    count: u64,
    example: String,
}

impl CountClaim {
    /// That of a program or a file, which has this moment or none.
    pub fn net(taken_ms: Option<u64>) -> Self {
        let age = match taken_ms {
            None => CountAge::Unknown,
            Some(0) => CountAge::Now,
            Some(ms) => CountAge::Dated(ms),
        };
        Self { age, is_net: true }
    }
}

impl From<&Product> for KnownStock {
    fn from(product: &Product) -> Self {
        Self {
            unsold: product.free + product.held - product.shortfall,
            sold: product.sold,
            counted_ms: product.counted_ms,
        }
    }
}

impl StockReview {
    /// The review of a single count.
    pub fn of_count(product: &Product, effect: CountEffect, claim: CountClaim) -> Self {
        let mut review = Self::default();
        review.add_count(&product.key(), product.into(), effect, claim);
        review
    }

    /// Adds the count of an existing product, with the effect that the ledger has previewed.
    pub fn add_count(
        &mut self,
        product: &ProductKey,
        before: KnownStock,
        effect: CountEffect,
        claim: CountClaim,
    ) {
        let after = before.unsold.saturating_add_signed(effect.change());
        self.loss.add(product, before.unsold, after);
        let has_same_moment = claim.age == CountAge::Dated(before.counted_ms);
        self.replaces_units |= before.unsold > 0 && !has_same_moment;
        let doubted = match claim.age {
            _ if effect.change() == 0 => return,
            _ if has_same_moment => &mut self.corrected,
            CountAge::Copied => &mut self.undated,
            CountAge::Unknown if before.sold > 0 && effect.free > 0 => &mut self.undated,
            _ if !claim.is_net && effect.may_be_sold(before.sold) > 0 => &mut self.growing,
            _ => return,
        };
        doubted.add(|| {
            let [from, to, sold] = [effect.free_before, effect.free, before.sold].map(grouped);
            format!("{product} ({from} → {to} free, {sold} sold)")
        });
    }

    /// Adds what is doubtful about the file that has the numbers. `reword` gets each text.
    pub fn add_sheet(&mut self, file: &StockFile, reword: impl Fn(String) -> String) {
        self.assumption = file.assumption().map(&reword);
        self.others.extend(file.doubts.iter().map(|SheetDoubt { kind, text }| {
            let kind = match kind {
                SheetDoubtKind::Column => DoubtKind::Column,
                SheetDoubtKind::Sum => DoubtKind::Sum,
            };
            kind.doubt(reword(text.clone()))
        }));
    }

    /// Adds a doubt that is about no count.
    pub fn add(&mut self, doubt: Doubt) {
        self.others.push(doubt);
    }

    /// Takes over the doubts of a review that has only seen a sheet.
    pub(crate) fn add_reviewed_sheet(&mut self, sheet: &Self) {
        self.assumption.clone_from(&sheet.assumption);
        self.others.extend_from_slice(&sheet.others);
    }

    /// What is written off. `None` if nothing is.
    pub fn loss_sentence(&self) -> Option<String> {
        self.loss.sentence()
    }

    /// The doubts that these answers leave open.
    pub fn doubts(&self, answers: DoubtAnswers) -> Vec<Doubt> {
        let has_column = self.others.iter().any(|it| it.code == DoubtKind::Column);
        let assumption = self.assumption.as_ref().filter(|_| self.replaces_units && !has_column);
        let loss = self.loss.sentence().filter(|_| self.loss.is_large()).map(|text| Doubt {
            code: DoubtKind::Loss,
            text,
            consent: format!("Write off {}", count_of(self.loss.units, "unit")),
            lost_units: self.loss.units,
        });
        let of_counts = [
            assumption.map(|text| DoubtKind::Column.doubt(text)),
            self.undated.doubt(DoubtKind::Undated, |products| {
                format!(
                    "The count of {products} has no moment. Units that were sold or written off \
                     since then would be on sale again."
                )
            }),
            self.growing.doubt(DoubtKind::Sold, |products| {
                format!(
                    "The count of {products} adds units. Those that are sold and not yet shipped \
                     would sell twice."
                )
            }),
            self.corrected.doubt(DoubtKind::Correction, |products| {
                format!(
                    "The count of {products} has the moment of the last one. A newer count needs \
                     its own moment, or all changes since then apply twice."
                )
            }),
            loss,
        ];
        let all = self.others.iter().cloned().chain(of_counts.into_iter().flatten());
        all.filter(|doubt| !answers.answers(doubt)).collect()
    }
}

impl DoubtedProducts {
    pub(crate) fn add(&mut self, describe: impl FnOnce() -> String) {
        if self.count == 0 {
            self.example = describe();
        }
        self.count += 1;
    }

    /// `text` gets the names of the products. `None` if there are none.
    pub(crate) fn doubt(
        &self,
        kind: DoubtKind,
        text: impl FnOnce(&str) -> String,
    ) -> Option<Doubt> {
        let more = match self.count.checked_sub(1)? {
            0 => String::new(),
            more => format!(" and {} more", grouped(more)),
        };
        Some(kind.doubt(text(&format!("{}{more}", self.example))))
    }
}
