//! Carries out the plan of an import, some thousand products at a time.
//!
//! A product gets its units last, so nobody can buy it without its terms. Each request can be
//! repeated: a new product starts with no units, and each count has the same moment.

use sluice_client::outcome::Outcome;
use sluice_client::{
    Client, Count, CountEffect, Error, Operation, ProductId, ProductKey, ProductPut,
};
use sluice_stock_file::{RowRemarks, StockRow};

use super::attempt::ImportAttempt;
use super::plan::ImportPlan;
use super::progress::{CHUNK_LEN, ImportProgress};
use super::rules::{ImportTerms, KnownProduct};
use crate::command::output::CommandError;

/// The answers of the ledger, if each request has a final one.
#[derive(Debug, Default)]
pub(super) struct ImportResult {
    /// The counts that an earlier attempt has set.
    pub(super) repeated: u64,
    /// The products that the ledger has refused, one remark for each.
    pub(super) refused: RowRemarks,
}

/// A product on its way through the requests.
struct OpenStep<'a> {
    row: &'a StockRow,
    known: Option<KnownProduct>,
    units: Option<u32>,
    effect: &'a mut CountEffect,
    /// 0 until a new product has its number.
    id: ProductId,
    is_refused: bool,
}

/// Replaces the previewed effects in the plan with the real ones.
pub(super) async fn apply(
    client: &Client,
    plan: &mut ImportPlan<'_>,
    attempt: &ImportAttempt,
) -> Result<ImportResult, CommandError> {
    let mut progress = ImportProgress::new("imported", plan.steps.len());
    let mut sender = StepSender { client, terms: plan.terms, result: ImportResult::default() };
    // Numbers come first, because the ledger could give one of them to a new name.
    let (mut numbers, mut names): (Vec<_>, Vec<_>) =
        plan.steps.iter_mut().partition(|step| step.row.product.text().is_none());
    for chunk in numbers.chunks_mut(CHUNK_LEN).chain(names.chunks_mut(CHUNK_LEN)) {
        let open = chunk.iter_mut().map(|step| {
            let id = step.known.map(|product| product.id).unwrap_or_default();
            let row = step.row;
            let known = step.known;
            let units = step.units;
            let effect = &mut step.effect;
            OpenStep { row, known, units, effect, id, is_refused: false }
        });
        let mut open: Vec<OpenStep<'_>> = open.collect();
        sender.create(&mut open).await.map_err(at_limit(Operation::PutProduct))?;
        sender.set_terms(&mut open).await?;
        sender.set_counts(&mut open, attempt).await.map_err(at_limit(Operation::Restock))?;
        progress.advance(open.len());
    }
    Ok(sender.result)
}

struct StepSender<'a> {
    client: &'a Client,
    terms: ImportTerms,
    result: ImportResult,
}

impl StepSender<'_> {
    async fn create(&mut self, open: &mut [OpenStep<'_>]) -> Result<(), Error> {
        let mut new = select(open, |it| it.known.is_none());
        let put = |it: &&mut OpenStep<'_>| match it.units {
            Some(_) => ProductPut::new(&it.row.product, 0).terms(self.terms.0),
            None => ProductPut::unlimited(&it.row.product).terms(self.terms.0),
        };
        let results = self.client.put_products(&new.iter().map(put).collect::<Vec<_>>()).await;
        self.record(&mut new, results)?;
        new.retain(|it| !it.is_refused);
        let keys: Vec<ProductKey> = new.iter().map(|it| it.row.product.clone()).collect();
        for (it, product) in new.into_iter().zip(self.client.find_products(&keys).await?) {
            it.id = product.ok_or(Error::Unanswered)?.id;
        }
        Ok(())
    }

    async fn set_terms(&mut self, open: &mut [OpenStep<'_>]) -> Result<(), Error> {
        let mut changed = select(open, |it| !self.terms.is_empty() && it.known.is_some());
        let put = |it: &&mut OpenStep<'_>| ProductPut::existing(it.id).terms(self.terms.0);
        let results = self.client.put_products(&changed.iter().map(put).collect::<Vec<_>>()).await;
        self.record(&mut changed, results)
    }

    async fn set_counts(
        &mut self,
        open: &mut [OpenStep<'_>],
        attempt: &ImportAttempt,
    ) -> Result<(), Error> {
        let mut counted = select(open, |it| it.units.is_some());
        let counts = counted.iter().map(|it| {
            let count = Count::new(it.id, it.units.expect("the step has a count"));
            count.with_id(attempt.count_id(it.id)).taken_at(attempt.moment_ms)
        });
        let results = self.client.set_counts_with_reports(&counts.collect::<Vec<_>>()).await;
        for (it, result) in counted.iter_mut().zip(&results) {
            *it.effect =
                result.as_ref().ok().and_then(|report| report.effect).unwrap_or(*it.effect);
        }
        let known = counted.iter().filter_map(|it| it.known);
        self.result.repeated +=
            known.filter(|it| it.counted_ms == attempt.moment_ms).count() as u64;
        self.record(&mut counted, results)
    }

    /// Marks the refused products. The error is that of a request without a final answer.
    fn record<O: Outcome>(
        &mut self,
        sent: &mut [&mut OpenStep<'_>],
        results: Vec<Result<O, Error>>,
    ) -> Result<(), Error> {
        for (it, result) in sent.iter_mut().zip(results) {
            let report = result?.report();
            if !report.is_success {
                let row = it.row;
                let cause =
                    format!("{:?} is refused: {}", row.product.to_string(), report.explanation());
                self.result.refused.push(row.row, cause);
                it.is_refused = true;
                *it.effect = KnownProduct::effect(it.known, None);
            }
        }
        Ok(())
    }
}

fn select<'a, 'b>(
    open: &'a mut [OpenStep<'b>],
    is_wanted: impl Fn(&OpenStep<'b>) -> bool,
) -> Vec<&'a mut OpenStep<'b>> {
    open.iter_mut().filter(|it| !it.is_refused && is_wanted(it)).collect()
}

/// The usual messages concern one request, and their advice does not fit an import.
pub(super) fn at_limit(request: Operation) -> impl Fn(Error) -> CommandError {
    move |error| match error {
        Error::Unresolved { .. } => Error::Unanswered.into(),
        error => CommandError::from(error).reworded("full", Error::full_explanation(request)),
    }
}
