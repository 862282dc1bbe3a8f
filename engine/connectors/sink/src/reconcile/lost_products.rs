//! Finds the products of a record in the restored cluster.
//!
//! A product keeps the number that it had in the lost cluster. The exception is one that the
//! operator has created again by its name.

use std::collections::BTreeMap;

use sluice_client::{Client, Product, ProductId, ProductKey, RestoreStatus};
use sluice_protocol::definition::{Definition, ProductDefinition};
use sluice_protocol::restore::rows::SavedChange;

use super::catch_up_error::CatchUpError;
use super::database::NewNumbers;
use super::record::Record;

/// A product as the record names it. A database may be unable to store the name.
type LostKey = (ProductId, Option<String>);

/// Where the products of a record are.
#[derive(Default)]
pub(super) struct FoundProducts {
    /// All of them, by their present number.
    pub(super) keys: BTreeMap<ProductId, ProductKey>,
    /// Those whose number has changed.
    pub(super) numbers: NewNumbers,
    /// Those that have taken the name of a retired product, and whose terms the record lacks.
    pub(super) reused: Vec<ProductKey>,
}

/// What the restored cluster has under the number and under the name of a lost product.
struct Candidates {
    by_number: Option<Product>,
    by_name: Option<Product>,
    /// Whether the operator may have created `by_name` in the place of the lost product.
    is_replacement: bool,
}

impl FoundProducts {
    /// Finds each product, and gives the rows their present numbers. Adds the creations that the
    /// record only implies.
    pub(super) async fn find(
        client: &Client,
        status: &RestoreStatus,
        record: &mut Record,
    ) -> Result<Self, CatchUpError> {
        let first_uses = first_uses(record, status);
        let candidates = read_candidates(client, status, &first_uses).await?;
        let creations = creations(record);
        let mut found = Self::default();
        let mut missing = Vec::new();
        for (((number, name), first_use), candidates) in first_uses.into_iter().zip(candidates) {
            let key = ProductKey::from_parts(number, name.as_deref());
            let Candidates { by_number, by_name, is_replacement } = candidates;
            let has_name = |it: &Product| name.is_none() || it.key().text() == name.as_deref();
            if by_number.as_ref().is_some_and(has_name) {
                found.keys.insert(number, key);
                continue;
            }
            let is_new = by_number.is_none() && number.0 != 0 && first_use != u64::MAX;
            let can_create = is_new && status.takes_changes() && !is_replacement;
            match (creations.get(&number), by_name) {
                (Some(position), _) if can_create => {
                    // After an earlier restore, orders can be older than their product.
                    let creation = &mut record.changes[*position];
                    creation.sequence = creation.sequence.min(first_use);
                    found.keys.insert(number, key);
                }
                (None, Some(predecessor)) if can_create => {
                    record.changes.push(successor(&predecessor, key.clone(), first_use));
                    found.reused.push(key.clone());
                    found.keys.insert(number, key);
                }
                (_, Some(product)) if !product.retired => {
                    found.numbers.insert((number, name.unwrap_or_default()), product.id);
                    found.keys.insert(product.id, key);
                }
                _ => missing.push(key),
            }
        }
        if !missing.is_empty() {
            return Err(CatchUpError::MissingProducts(missing));
        }
        for (row, _) in record.rows.iter_mut().filter(|_| !found.numbers.is_empty()) {
            row.product = found.present_number(&row.texts.product_key(row.product));
        }
        Ok(found)
    }

    pub(super) fn present_number(&self, lost: &ProductKey) -> ProductId {
        let lost_key = (lost.id(), lost.text().unwrap_or_default().to_owned());
        self.numbers.get(&lost_key).copied().unwrap_or(lost.id())
    }

    /// Like [`Self::present_number`], for a definition that names a product only by its number.
    pub(super) fn present_source(&self, lost: ProductId) -> ProductId {
        let first = self.numbers.range((lost, String::new())..).next();
        first.filter(|((number, _), _)| *number == lost).map_or(lost, |(_, present)| *present)
    }
}

/// For each product, its first sequence after the backup, or `u64::MAX` if it has none.
fn first_uses(record: &Record, status: &RestoreStatus) -> BTreeMap<LostKey, u64> {
    let is_about_product = |change: &&SavedChange| {
        Definition::decode(&change.definition).is_some_and(|it| !it.borrows_product())
    };
    let changes = record.changes.iter().filter(is_about_product);
    let changes = changes.map(|it| (it.product.id(), it.product.text(), it.sequence));
    let rows =
        record.rows.iter().map(|(it, _)| (it.product, it.texts.product(), it.first_sequence()));
    let mut uses = BTreeMap::new();
    for (number, name, sequence) in changes.chain(rows) {
        let first: &mut u64 = uses.entry((number, name)).or_insert(u64::MAX);
        if sequence > status.last_known() {
            *first = sequence.min(*first);
        }
    }
    let owned = |((number, name), first): ((ProductId, Option<&str>), u64)| {
        ((number, name.map(str::to_owned)), first)
    };
    uses.into_iter().map(owned).collect()
}

/// For each product that the record creates, the position of this change.
fn creations(record: &Record) -> BTreeMap<ProductId, usize> {
    let is_creation = |change: &SavedChange| {
        let definition = Definition::decode(&change.definition);
        matches!(definition, Some(Definition::Product(terms, _)) if terms.is_new())
    };
    let changes = record.changes.iter().enumerate().filter(|(_, change)| is_creation(change));
    changes.map(|(position, change)| (change.product.id(), position)).collect()
}

async fn read_candidates(
    client: &Client,
    status: &RestoreStatus,
    uses: &BTreeMap<LostKey, u64>,
) -> Result<Vec<Candidates>, CatchUpError> {
    let key = |(number, name): &LostKey| ProductKey::from_parts(*number, name.as_deref());
    // A row that has only a name is looked up by it twice.
    let numbered = |lost: &LostKey| if lost.0.0 == 0 { key(lost) } else { lost.0.into() };
    let by_number = client.find_products(&uses.keys().map(numbered).collect::<Vec<_>>()).await?;
    let by_name = client.find_products(&uses.keys().map(key).collect::<Vec<_>>()).await?;
    let named: Vec<_> =
        by_name.iter().map(|it| it.as_ref().map_or(ProductId(0), |it| it.id)).collect();
    let replies = client.read_restore(&named).await?;

    let mut namesakes: BTreeMap<&str, usize> = BTreeMap::new();
    for (((_, name), _), found) in uses.iter().zip(&by_number) {
        if let (Some(name), None) = (name, found) {
            *namesakes.entry(name).or_default() += 1;
        }
    }
    let mut candidates = Vec::new();
    let found = by_number.into_iter().zip(by_name).zip(replies);
    for ((number, name), ((by_number, by_name), reply)) in uses.keys().zip(found) {
        // One new product cannot stand for two lost ones of its name.
        let is_only_one = name.as_deref().is_some_and(|name| namesakes.get(name) == Some(&1));
        let is_from_pause = reply.answer.numbers()[1] != 0 || !status.takes_changes();
        let is_live = by_name.as_ref().is_some_and(|product| !product.retired);
        candidates.push(Candidates {
            by_number: by_number.filter(|product| product.id == *number),
            by_name,
            is_replacement: is_from_pause && is_live && is_only_one,
        });
    }
    Ok(candidates)
}

/// The creation of a product without units, with the terms of the one whose name it has taken.
fn successor(predecessor: &Product, key: ProductKey, sequence: u64) -> SavedChange {
    let mut terms = predecessor.terms;
    if predecessor.retired {
        terms.closes_ms = 0;
    }
    let hold_age_ms = if predecessor.has_own_hold_age { predecessor.hold_age_ms_max } else { 0 };
    let terms = ProductDefinition::new(terms, hold_age_ms, predecessor.late_confirms);
    let name = key.text().unwrap_or_default().to_owned();
    let definition = Definition::Product(terms.as_new(0, false, false), name.as_bytes());
    SavedChange::new(sequence, predecessor.at.time_ms, key, &definition)
}
