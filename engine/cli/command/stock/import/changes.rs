//! What an import changes in each product, as both imports show it: the free units before and
//! after, the terms, and the sold units that may come back.

use serde_json::{Map, Value as Json, json};
use sluice_client::{CountEffect, ProductKey};

use super::rules::{ImportTerms, KnownProduct};
use crate::command::output::{CommandOutput, count_of, merged};

/// What an import does to one product.
#[derive(Clone, Copy)]
pub(super) struct ProductChange<'a> {
    pub(super) key: &'a ProductKey,
    /// `None` if the import creates it.
    pub(super) known: Option<KnownProduct>,
    /// `None` if its stock is unlimited.
    pub(super) effect: Option<CountEffect>,
    /// `None` if it keeps its terms.
    pub(super) terms: Option<ImportTerms>,
}

impl ProductChange<'_> {
    pub(super) fn is_change(&self) -> bool {
        self.known.is_none()
            || self.effect.is_some_and(|effect| effect.change() != 0)
            || !self.term_changes().is_empty()
    }

    pub(super) fn may_be_sold(&self) -> u64 {
        self.effect.zip(self.known).map_or(0, |(effect, product)| effect.may_be_sold(product.sold))
    }

    /// Adds the change to the other fields of a row.
    pub(super) fn add_to(&self, row: Json) -> Json {
        let terms = self.term_changes();
        let words: Vec<&str> = terms.iter().map(|(word, ..)| *word).collect();
        let changes: Map<_, _> = terms.into_iter().map(|(_, name, it)| (name.into(), it)).collect();
        let change = json!({
            "free_before": self.known.and(self.effect).map(|effect| effect.free_before),
            "free": self.effect.map(|effect| effect.free),
            "shortfall": self.effect.map_or(0, |effect| effect.shortfall),
            "may_be_sold": self.may_be_sold(),
            "terms": words,
            "changes": changes,
        });
        merged([row, change])
    }

    /// The changed terms of an existing product: a word for the text, the field, and its values.
    fn term_changes(&self) -> Vec<(&'static str, &'static str, Json)> {
        let Some((product, terms)) = self.known.zip(self.terms) else { return Vec::new() };
        let before = product.terms;
        let after = terms.after(&product.terms);
        let terms: [(_, _, Json, Json); 4] = [
            ("limit", "per_user_limit", before.per_user_limit.into(), after.per_user_limit.into()),
            ("hold", "hold_ms", before.hold_ms.into(), after.hold_ms.into()),
            ("opens", "opens_ms", before.opens_ms.into(), after.opens_ms.into()),
            ("closes", "closes_ms", before.closes_ms.into(), after.closes_ms.into()),
        ];
        let changed = terms.into_iter().filter(|(.., from, to)| from != to);
        changed
            .map(|(word, name, from, to)| (word, name, json!({ "from": from, "to": to })))
            .collect()
    }
}

/// The sums of all changes of an import.
#[derive(Default)]
pub(super) struct ChangeSums {
    free_before: u64,
    free: u64,
    may_be_sold: u64,
    /// The products with a shortfall afterwards.
    shortfalls: u64,
}

impl ChangeSums {
    pub(super) fn of<'a>(changes: impl Iterator<Item = ProductChange<'a>>) -> Self {
        let mut sums = Self::default();
        for change in changes {
            let Some(effect) = change.effect else { continue };
            sums.free_before += effect.free_before;
            sums.free += effect.free;
            sums.shortfalls += u64::from(effect.shortfall > 0);
            sums.may_be_sold += change.may_be_sold();
        }
        sums
    }

    pub(super) fn add_to(&self, output: CommandOutput) -> CommandOutput {
        let short = count_of(self.shortfalls, "product");
        output
            .fields(json!({ "free_before": self.free_before, "free": self.free }))
            .json_only(json!({ "may_be_sold": self.may_be_sold, "shortfalls": self.shortfalls }))
            .note_if(
                self.shortfalls > 0,
                format!("More units are held than counted for {short}: a shortfall."),
            )
    }
}

/// Adds the table `actions`: all rows that change, and then others while the table has fewer than
/// `rows_max`. The text has these columns, and those of a change that are not empty.
pub(super) fn with_actions<T>(
    output: CommandOutput,
    steps: &[T],
    is_change: impl Fn(&T) -> bool,
    row: impl Fn(&T) -> Json,
    (columns, rows_max): (&[&'static str], usize),
) -> CommandOutput {
    let (changed, unchanged): (Vec<&T>, Vec<&T>) = steps.iter().partition(|step| is_change(step));
    let shown = rows_max.saturating_sub(changed.len()).min(unchanged.len());
    let with_mark = |step: &&T, mark: bool| merged([row(step), json!({ "changed": mark })]);
    let mut rows = Vec::from_iter(changed.iter().map(|step| with_mark(step, true)));
    rows.extend(unchanged[..shown].iter().map(|step| with_mark(step, false)));
    let is_used = |name: &&str| rows.iter().any(|row| row[*name] != 0 && row[*name] != json!([]));
    let mut columns = [columns, &["free_before", "free"]].concat();
    columns.extend(["shortfall", "may_be_sold", "terms"].into_iter().filter(is_used));
    let omitted = (unchanged.len() - shown) as u64;
    output
        .field("changed_products", changed.len())
        .table("actions", rows)
        .columns(&columns)
        .json_only(json!({ "actions_omitted": omitted }))
        .note_if(
            omitted > 0,
            format!("The table omits {} without a change.", count_of(omitted, "product")),
        )
}
