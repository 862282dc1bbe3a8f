//! The server's side of a reconciliation: the stock statement, advanced to the sequences that the
//! table has reached.

use std::collections::HashMap;
use std::io::Read;
use std::sync::Arc;
use std::time::Duration;

use sluice_client::statement::encoding::{StatementHeader, read_statement};
use sluice_client::statement::{
    Forgettings, StatementDelta, StatementEntry, StatementIntegrityError, StatementMerger,
    StatementPurchase, StatementTotals,
};
use sluice_client::{Client, Event, ReservationId, Start, Texts};
use sluice_protocol::event::{PARTITIONS, partition_of};
use sluice_protocol::text::TextFields;

use super::checkout::CheckoutComparison;
use super::error::ComparisonError;
use super::sales::{StatementSales, with_person_of_purchase};
use crate::orders::Order;
use crate::orders::forgetting::has_person;
use crate::orders::payments::{has_reference, with_payment_of};
use crate::orders::rounds::has_round;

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
    /// Its totals and reservations.
    pub stock: StockStatement,
    /// `None` if baskets and returns are not compared.
    pub(super) checkout: Option<CheckoutComparison>,
}

impl DetailedStatement {
    /// Reads the response to `/statement`.
    ///
    /// # Errors
    /// As [`read_statement`].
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
        let mut anonymous = Vec::new();
        let mut has_rounds = false;
        let (header, totals, details) = read_statement(source, |entry, texts| {
            checkout.add_reservation(entry.id, &texts);
            checkout.buyers.add_reservation(entry.id, &texts);
            if !has_person(&texts) && entry.sequence > through {
                anonymous.push(entry.sequence);
            }
            entries.push(entry);
            has_rounds |= has_round(&texts);
            if entry.sequence <= through && !texts.is_empty() {
                kept.insert(entry.id, texts);
            }
        })?;
        checkout.add_details(details);
        anonymous.sort_unstable();
        let sales = Arc::clone(&checkout.buyers.sales);
        let texts = StatementTexts {
            through: through.min(header.sequence),
            kept,
            anonymous,
            sales,
            has_rounds,
        };
        let stock = StockStatement { header, totals, entries };
        Ok((Self { stock, checkout: Some(checkout) }, texts))
    }
}

/// The texts that a statement has for reservations whose events the servers may lack.
#[derive(Debug, Default)]
pub struct StatementTexts {
    pub(super) through: u64,
    kept: HashMap<ReservationId, Texts>,
    /// The sorted sequences of the later reservations that have no name, note or key.
    anonymous: Vec<u64>,
    pub(super) sales: Arc<StatementSales>,
    /// Whether one of its reservations belongs to a drop.
    pub(super) has_rounds: bool,
}

impl StatementTexts {
    /// `None` if they were not kept.
    pub fn of(&self, entry: &StatementEntry) -> Option<Texts> {
        let texts = || self.kept.get(&entry.id).cloned().unwrap_or_default();
        (entry.sequence <= self.through).then(texts)
    }

    /// The purchase records.
    pub fn purchases(&self) -> &[StatementPurchase] {
        &self.sales.purchases
    }

    pub(super) fn has_keys(&self) -> bool {
        let folded = self.sales.purchases.iter().map(|item| &item.texts);
        self.kept.values().chain(folded).any(|texts| !texts.fields().keys.is_empty())
    }

    pub(super) fn has_references(&self) -> bool {
        let folded = self.sales.purchases.iter().map(|item| &item.texts);
        self.kept.values().chain(folded).any(has_reference)
    }

    /// The row that a purchase record gives to this entry, if it is folded.
    pub(super) fn folded(&self, entry: &StatementEntry) -> Option<(Order, Texts)> {
        self.sales.folded(self.sales.position_of(entry.sequence, entry.id)?)
    }

    /// The texts of a reservation as of the statement. `older` are those of its event or its row,
    /// which still have a user who was forgotten since.
    pub(super) fn present_texts(
        &self,
        entry: &StatementEntry,
        older: Option<Texts>,
    ) -> Option<Texts> {
        if let Some((_, purchase)) = self.folded(entry) {
            return Some(with_person_of_purchase(older.as_ref().unwrap_or(&purchase), &purchase));
        }
        let Some(older) = older else { return self.of(entry) };
        let nobody = self.anonymous.binary_search(&entry.sequence).ok().map(|_| Texts::default());
        let Some(known) = self.of(entry).or(nobody) else {
            return Some(older);
        };
        let TextFields { user, note, keys, .. } = known.fields();
        // A list of orders can have added a payment since the event.
        Some(with_payment_of(TextFields { user, note, keys, ..older.fields() }.into(), &known))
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
        let read = tail.next(TAIL_WAIT).await?;
        if let Some((from, to)) = read.gap {
            return Err(ComparisonError::Gap { from, to });
        }
        for (event, texts) in read.with_texts().take_while(|(it, _)| it.sequence <= last_sequence) {
            if event.sequence <= cursors[partition_of(event.product) as usize] {
                delta.apply(event)?;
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

/// Adds the forgettings among the events after `after`, at least up to `last`.
pub(super) async fn read_forgettings(
    client: &Client,
    after: u64,
    last: u64,
    forgettings: &mut Forgettings,
) -> Result<(), ComparisonError> {
    let mut tail = client.tail(Start::After(after)).await?;
    while tail.last_sequence() < last {
        let read = tail.next(TAIL_WAIT).await?;
        read.with_texts().for_each(|(event, texts)| forgettings.add(event, texts.fields()));
    }
    Ok(())
}

/// Returns the event that led to the state of this reservation, with its texts. `None` if retention
/// has deleted it.
pub(super) async fn last_event_of(
    client: &Client,
    entry: &StatementEntry,
) -> Result<Option<(Event, Texts)>, ComparisonError> {
    let mut tail = client.tail(Start::After(entry.sequence - 1)).await?.batch_max(1);
    let read = tail.next(TAIL_WAIT).await?;
    let first = read.with_texts().next().filter(|(event, _)| event.id == entry.id);
    Ok(first.map(|(event, texts)| (*event, texts.clone())))
}
