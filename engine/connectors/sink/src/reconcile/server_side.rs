//! The server's side of a reconciliation: the stock statement, advanced to the sequences that the
//! table has reached.

use std::collections::HashMap;
use std::io::Read;
use std::time::Duration;

use sluice_client::statement::encoding::{StatementHeader, read_detailed_statement};
use sluice_client::statement::{
    StatementDelta, StatementEntry, StatementIntegrityError, StatementMerger, StatementTotals,
};
use sluice_client::{Client, Event, ReservationId, Start, Texts};
use sluice_protocol::event::{PARTITIONS, partition_of};

use super::checkout::CheckoutComparison;
use super::error::ComparisonError;

/// How long one read of the stream waits for new events.
const TAIL_WAIT: Duration = Duration::from_secs(1);

/// Checks the 64 bytes for each reservation that the documentation of [`crate::reconcile`] states.
const _: () = assert!(size_of::<StatementEntry>() == 64);

/// A stock statement, as [`sluice_client::statement::encoding::read_statement`] returns it.
#[derive(Clone, Debug)]
pub struct StockStatement {
    /// The cluster and the sequence of the stock statement.
    pub header: StatementHeader,
    /// The totals of the products, and the number of held and confirmed reservations.
    pub totals: StatementTotals,
    /// All reservations.
    pub entries: Vec<StatementEntry>,
}

/// A stock statement with its baskets and returns.
#[derive(Clone, Debug)]
#[non_exhaustive]
pub struct DetailedStatement {
    /// The part that version 1 has too.
    pub stock: StockStatement,
    /// `None` if baskets and returns are not compared.
    pub(super) checkout: Option<CheckoutComparison>,
}

impl DetailedStatement {
    /// Reads the response to `/statement?version=2`.
    ///
    /// # Errors
    /// As [`read_detailed_statement`].
    pub fn read(source: impl Read) -> Result<Self, StatementIntegrityError> {
        Self::read_with_texts(source, 0).map(|(statement, _)| statement)
    }

    /// Also keeps the texts of the reservations whose last event is at or before `through`.
    #[doc(hidden)]
    pub fn read_with_texts(
        source: impl Read,
        through: u64,
    ) -> Result<(Self, StatementTexts), StatementIntegrityError> {
        let mut entries = Vec::new();
        let mut checkout = CheckoutComparison::default();
        let mut kept = HashMap::new();
        let (header, totals, details) = read_detailed_statement(source, |entry, texts| {
            checkout.add_reservation(entry.id, &texts);
            entries.push(entry);
            if entry.sequence <= through && !texts.is_empty() {
                kept.insert(entry.id, texts);
            }
        })?;
        checkout.add_details(details);
        let texts = StatementTexts { through: through.min(header.sequence), kept };
        let stock = StockStatement { header, totals, entries };
        Ok((Self { stock, checkout: Some(checkout) }, texts))
    }

    /// Takes the statement of a node that has only version 1, and so neither baskets nor returns.
    pub fn of_older_node(stock: StockStatement) -> Self {
        Self { stock, checkout: Some(CheckoutComparison::default()) }
    }
}

/// The texts that a statement has for reservations whose events the servers may lack.
#[derive(Debug, Default)]
pub struct StatementTexts {
    through: u64,
    kept: HashMap<ReservationId, Texts>,
}

impl StatementTexts {
    /// `None` if they were not kept.
    pub fn of(&self, entry: &StatementEntry) -> Option<Texts> {
        let texts = || self.kept.get(&entry.id).cloned().unwrap_or_default();
        (entry.sequence <= self.through).then(texts)
    }
}

/// Baskets and returns are not compared.
impl From<StockStatement> for DetailedStatement {
    fn from(stock: StockStatement) -> Self {
        Self { stock, checkout: None }
    }
}

/// Brings the stock statement up to date: applies the later events of each partition, up to the
/// partition's entry in `cursors`. Returns the resulting reservations, sorted by id, and the
/// totals.
pub(super) async fn entries_as_of(
    client: &Client,
    statement: StockStatement,
    checkout: Option<&mut CheckoutComparison>,
    cursors: &[u64; PARTITIONS as usize],
) -> Result<(Vec<StatementEntry>, StatementTotals), ComparisonError> {
    let delta = delta_since(client, statement.header.sequence, checkout, cursors).await?;
    let mut merger = StatementMerger::new(delta);
    for product in &statement.totals.products {
        merger.add_base_product(product.product, product.stock, product.held, product.sold);
        merger.add_base_folded(product.product, product.folded);
    }
    let mut entries = statement.entries;
    for entry in &mut entries {
        *entry = merger.merge_entry(*entry)?;
    }
    let totals = merger.finish(|entry| entries.push(entry))?;
    entries.sort_unstable_by_key(|entry| entry.id);
    Ok((entries, totals))
}

/// Collects the changes after a sequence, in each partition up to its cursor.
async fn delta_since(
    client: &Client,
    since: u64,
    mut checkout: Option<&mut CheckoutComparison>,
    cursors: &[u64; PARTITIONS as usize],
) -> Result<StatementDelta, ComparisonError> {
    let last_sequence = cursors.iter().copied().max().unwrap_or(since);
    let mut delta = StatementDelta::since(since);
    let mut tail = client.tail(Start::After(since)).await?;
    while delta.last_sequence() < last_sequence {
        let read = tail.next_true_events(TAIL_WAIT).await?;
        if let Some((from, to)) = read.gap {
            return Err(ComparisonError::Gap { from, to });
        }
        for (event, texts) in read.with_texts().take_while(|(it, _)| it.sequence <= last_sequence) {
            if event.sequence <= cursors[partition_of(event.product) as usize] {
                delta.apply_true_event(event)?;
                if let Some(checkout) = &mut checkout {
                    checkout.apply(event, texts);
                }
            } else {
                delta.skip(event.sequence)?;
            }
        }
    }
    Ok(delta)
}

/// Returns the event that led to the state of this reservation, with its texts. `None` if retention
/// has deleted it.
pub(super) async fn last_event_of(
    client: &Client,
    entry: &StatementEntry,
) -> Result<Option<(Event, Texts)>, ComparisonError> {
    let mut tail = client.tail(Start::After(entry.sequence - 1)).await?.batch_max(1);
    let read = tail.next_true_events(TAIL_WAIT).await?;
    let first = read.with_texts().next().filter(|(event, _)| event.id == entry.id);
    Ok(first.map(|(event, texts)| (*event, texts.clone())))
}
