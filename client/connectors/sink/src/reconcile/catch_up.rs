//! Brings a restored cluster up to date from the order tables in all databases of a sink.
//!
//! Each step can be repeated, and the cluster counts as caught up only after the last one. So the
//! process may be killed at any moment.

use std::collections::BTreeMap;

use sluice_client::{
    Client, ClusterId, Error, EventType, Product, ProductId, ProductKey, ReservationKey,
    ReservationState, RestoreStatus, Status,
};
use sluice_protocol::Answer;
use sluice_protocol::restore::ResumeItem;
use sluice_protocol::restore::rows::{SavedRow, TakeOverRun, into_runs};

use super::database::NewNumbers;
use super::error::ComparisonError;
use super::saved_orders::{SavedContents, adopt};
use super::session::{OrderDatabase, assert_complete};
use crate::shard::Shard;

/// Why a catch-up has stopped.
#[derive(Debug)]
pub enum CatchUpError {
    /// The cluster was never restored.
    NotRestored,
    /// The tables belong to this cluster, which the restored one does not continue.
    OtherCluster(Shard, ClusterId),
    /// The tables have orders of these products, which the cluster lacks. Nothing was changed.
    MissingProducts(Vec<ProductKey>),
    /// A sink of the lost cluster still writes.
    StillWritten,
    /// A request to the servers has failed.
    Server(Error),
    /// The database has failed.
    Database(Shard, ComparisonError),
}

impl From<Error> for CatchUpError {
    fn from(error: Error) -> Self {
        Self::Server(error)
    }
}

/// What a catch-up has done.
#[derive(Debug, Default)]
pub struct CatchUpReport {
    /// The versions of orders, the returns and the counts that this run has taken over.
    pub taken_over: u64,
    /// Those that the cluster had already.
    pub known: u64,
    /// The held and sold baskets of which the table has only a part.
    pub split: Vec<ReservationKey>,
    /// The orders that the ledger has refused. If there are any, it has not caught up.
    pub refused: Vec<(ReservationKey, Status)>,
    /// The returns and counts that the ledger has refused.
    pub left_out: Vec<(ReservationKey, Status)>,
    /// The units that the stock of a product lacked for its orders.
    pub added: Vec<(ProductKey, u64)>,
}

/// Takes over what the sink has stored, and gives its tables to the restored cluster. A
/// cluster that sells again only gets the tables. `progress` gets the finished and all orders.
///
/// # Errors
/// See [`CatchUpError`].
pub async fn catch_up(
    client: &Client,
    databases: &mut [OrderDatabase<'_>],
    progress: impl FnMut(usize, usize),
) -> Result<(CatchUpReport, RestoreStatus), CatchUpError> {
    assert_complete(databases);
    let status = client.restore_status().await?.ok_or(CatchUpError::NotRestored)?;
    let cluster = client.cluster_id().ok_or(Error::Unanswered)?;
    let (mut contents, mut is_filtered) = (SavedContents::default(), false);
    for database in &mut *databases {
        is_filtered |= client.group(&database.group).await?.is_some_and(|group| {
            group.settings.selected_kinds() & EventType::Confirmed.bit() == 0
                || group.settings.products.iter().any(|product| product.0 != 0)
        });
        let shard = database.shard;
        let failed = |error| CatchUpError::Database(shard, error);
        let tables = database.read().await.map_err(failed)?;
        let is_related = [status.origin(), status.previous()].contains(&tables.cluster)
            || tables.origin == Some(status.origin());
        let last_sequence = tables.progress.cursors.max_done_through();
        if tables.cluster != cluster && !(is_related && last_sequence <= status.gap_end()) {
            return Err(CatchUpError::OtherCluster(shard, tables.cluster));
        }
        contents.add(tables, &status).await.map_err(failed)?;
    }
    let complete_ms = if is_filtered { 0 } else { complete_until_ms(&contents, &status) };
    let mut rows: Vec<SavedRow> = contents.rows.into_iter().map(|(row, _)| row).collect();
    let (products, numbers) = find_products(client, &mut rows).await?;
    let mut report = take_over(client, rows, progress).await?;
    let ids: Vec<ProductId> = products.keys().copied().collect();
    let added = client.read_restore(&ids).await?.into_iter().map(|row| row.answer.numbers()[0]);
    report.added = products.into_values().zip(added).filter(|(_, units)| *units > 0).collect();
    if report.refused.is_empty() {
        for (database, cursors) in databases.iter_mut().zip(&contents.cursors) {
            let adopted = adopt(database, cursors, cluster, &status, &numbers).await;
            if !adopted.map_err(|error| CatchUpError::Database(database.shard, error))? {
                return Err(CatchUpError::StillWritten);
            }
        }
        client.resume_sales(ResumeItem::caught_up(complete_ms)).await?;
    }
    Ok((report, client.restore_status().await?.ok_or(CatchUpError::NotRestored)?))
}

/// The time of an event up to which the backup and the tables together have all events, or 0.
fn complete_until_ms(contents: &SavedContents, status: &RestoreStatus) -> u64 {
    let lacking = contents.unstored.iter().filter(|(_, last)| *last > status.last_known());
    let first_lacking = lacking.map(|(first, _)| *first).min().unwrap_or(0);
    let stored = contents.rows.iter().filter(|(row, _)| (1..first_lacking).contains(&row.sequence));
    stored.map(|(_, time_ms)| *time_ms).max().unwrap_or(0)
}

/// Gives each row the number that its product has now. Returns all these products, and the numbers
/// that have changed.
async fn find_products(
    client: &Client,
    rows: &mut [SavedRow],
) -> Result<(BTreeMap<ProductId, ProductKey>, NewNumbers), CatchUpError> {
    let mut used = BTreeMap::new();
    for row in rows.iter() {
        let key = || row.texts.product_key(row.product);
        used.entry((row.product, row.texts.product())).or_insert_with(key);
    }
    let old_numbers: Vec<ProductKey> = used.keys().map(|(number, _)| (*number).into()).collect();
    let by_number = client.find_products(&old_numbers).await?;
    let by_name = client.find_products(&used.values().cloned().collect::<Vec<_>>()).await?;
    let (mut products, mut numbers, mut missing) = (BTreeMap::new(), NewNumbers::new(), Vec::new());
    for ((((number, name), key), same), named) in used.into_iter().zip(by_number).zip(by_name) {
        let has_name = |it: &Product| name.is_none() || it.key().text() == name;
        let Some(product) = same.filter(has_name).or(named.filter(|it| !it.retired)) else {
            missing.push(key);
            continue;
        };
        if let Some(name) = name.filter(|_| product.id != number) {
            numbers.insert((number, name.to_owned()), product.id);
        }
        products.insert(product.id, key);
    }
    if !missing.is_empty() {
        return Err(CatchUpError::MissingProducts(missing));
    }
    for row in rows.iter_mut().filter(|_| !numbers.is_empty()) {
        let old = (row.product, row.texts.product().unwrap_or_default().to_owned());
        row.product = numbers.get(&old).copied().unwrap_or(row.product);
    }
    Ok((products, numbers))
}

async fn take_over(
    client: &Client,
    rows: Vec<SavedRow>,
    mut progress: impl FnMut(usize, usize),
) -> Result<CatchUpReport, Error> {
    let (mut runs, items_max) = (Vec::new(), client.take_over_items_max());
    for run in into_runs(rows) {
        // The ledger splits an order that no frame can hold, and still keeps its sold units.
        let parts = run.items.chunks(items_max);
        runs.extend(parts.map(|it| TakeOverRun { items: it.to_vec(), texts: run.texts.clone() }));
    }
    let (mut report, mut done) = (CatchUpReport::default(), 0);
    while done < runs.len() {
        for answer in client.take_over(&runs[done..]).await? {
            report.add(&runs[done], &answer)?;
            done += 1;
        }
        progress(done, runs.len());
    }
    Ok(report)
}

impl CatchUpReport {
    fn add(&mut self, run: &TakeOverRun, answer: &Answer) -> Result<(), Error> {
        use ReservationState::{Applied, Confirmed, Held};
        let key = || run.texts.id_key(run.items[0].id());
        let state = ReservationState::from_byte(run.items[0].state());
        match answer.status().ok_or(Error::Unanswered)? {
            Status::Done => {
                self.taken_over += u64::from(answer.has_changed());
                self.known += u64::from(!answer.has_changed());
                let is_split = answer.numbers()[2] != 0 && matches!(state, Some(Held | Confirmed));
                self.split.extend(is_split.then(key));
            }
            Status::Full => return Err(Error::Full { retry_after_ms: answer.retry_after_ms() }),
            status if state == Some(Applied) => self.left_out.push((key(), status)),
            status => self.refused.push((key(), status)),
        }
        Ok(())
    }
}
