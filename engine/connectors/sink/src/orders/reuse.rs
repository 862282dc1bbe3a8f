//! Keeps both purchases when a shop uses the id of a folded order again.
//!
//! No event of an order follows its sale. So a sale is an [earlier purchase](super::earlier) if a
//! later event has its id, whichever of the two arrives first.

use std::collections::{BTreeMap, BTreeSet, HashMap, HashSet};

use sluice_client::statement::StatementReturn;
use sluice_client::{Event, EventKind, ProductId, ReservationId, Texts, UserId};

use super::earlier::{
    all_earlier, earlier_id, is_earlier, original_order, original_return, to_earlier,
};
use super::row::{Order, OrderState, link_of};
use super::stored::{RowTable, StoredRows, lists, rows_of};

/// Sorts events, and divides them into runs in which no order follows a sale with its id.
pub fn runs_without_reuse<'a>(events: &[(Event, &'a Texts)]) -> Vec<Vec<(Event, &'a Texts)>> {
    let mut sorted = events.to_vec();
    sorted.sort_by_key(|(event, _)| event.sequence);
    let mut runs = Vec::new();
    let mut start = 0;
    let mut sales = HashMap::new();
    for (nth, (event, texts)) in sorted.iter().enumerate() {
        if !event.kind.has_reservation() {
            continue;
        }
        let order = link_of(texts).map_or(event.id, |link| link.order());
        let step = step_of(event.sequence, texts);
        if sales.get(&order).is_some_and(|sale| *sale != step) {
            runs.push(sorted[start..nth].to_vec());
            start = nth;
            sales.clear();
        }
        if event.kind == EventKind::Confirmed {
            sales.insert(order, step);
        }
    }
    runs.push(sorted.split_off(start));
    runs
}

/// Moves the earlier purchases with the ids of these rows out of their way. Returns the rows that
/// are still to be written, with other ids if they are earlier themselves. Call
/// [`assign_returns`] for their users when they are.
pub async fn separate_purchases<D: StoredRows>(
    db: &mut D,
    mut new: Vec<(Order, Texts)>,
) -> Result<Vec<(Order, Texts)>, D::Error> {
    let mut ids = Vec::new();
    for (row, texts) in &new {
        ids.extend([row.reservation, row.link(texts).order()]);
    }
    let stored = rows_of(db, &ids).await?;
    let sales = EarlierSales::among(&[&stored[..], &new].concat());
    let mut users = Vec::new();
    for (row, texts) in &stored {
        if let Some(purchase) = sales.purchase_of(row, texts) {
            let clauses = move_clauses(db, row, texts, purchase);
            db.update(RowTable::Orders, &clauses).await?;
            users.push(row.user);
        }
    }
    assign_returns(db, &users).await?;
    let written: HashSet<_> = stored.iter().map(|(it, _)| (it.reservation, it.sequence)).collect();
    new.retain(|(row, _)| !written.contains(&(row.reservation, row.sequence)));
    for row in &mut new {
        if let Some(purchase) = sales.purchase_of(&row.0, &row.1) {
            *row = to_earlier(row.0, &row.1, purchase);
        }
    }
    Ok(new)
}

/// Lets each return of these users name the purchase whose units it has taken. As in the ledger,
/// this is the newest one with the id that had them.
pub async fn assign_returns<D: StoredRows>(db: &mut D, users: &[UserId]) -> Result<(), D::Error> {
    let mut ids = Vec::new();
    for users in lists(users) {
        let earlier = all_earlier(|id| db.id_literal(id));
        for (row, texts) in db.orders(&format!("WHERE {earlier} AND user_id IN ({users})")).await? {
            ids.push(row.link(&texts).order());
            let (row, texts) = original_order((row, texts));
            ids.push(row.link(&texts).order());
        }
    }
    let mut purchases = PurchasedUnits::of(rows_of(db, &ids).await?);
    let mut items = Vec::new();
    let lists = lists(ids.iter().map(|id| db.id_literal(*id)));
    for ids in lists {
        items.extend(db.returns(&format!("WHERE order_id IN ({ids})")).await?);
    }
    items.retain(|item| users.contains(&item.user));
    let mut returns: BTreeMap<u64, Vec<StatementReturn>> = BTreeMap::new();
    for item in items {
        returns.entry(step_of(item.sequence, &item.texts)).or_default().push(item);
    }
    for items in returns.values() {
        let Some((order, purchase)) = purchases.take(items) else { continue };
        for item in items {
            if link_of(&item.texts).is_some_and(|link| link.order() != purchase) {
                let clauses = assign_clauses(db, item, order, purchase);
                db.update(RowTable::Returns, &clauses).await?;
            }
        }
    }
    Ok(())
}

/// The sequence of item 1 in the step that has made this event.
fn step_of(sequence: u64, texts: &Texts) -> u64 {
    (sequence + 1).saturating_sub(link_of(texts).map_or(1, |link| link.line().into()))
}

/// The order and the step of each sale whose id was used again.
struct EarlierSales(BTreeSet<(ReservationId, u64)>);

impl EarlierSales {
    fn among(rows: &[(Order, Texts)]) -> Self {
        let mut newest: HashMap<ReservationId, u64> = HashMap::new();
        for (row, texts) in rows {
            // An older sink has written the items of a basket without their order.
            for id in [row.reservation, row.link(texts).order()] {
                let step = newest.entry(id).or_default();
                *step = step_of(row.sequence, texts).max(*step);
            }
        }
        let mut sales = BTreeSet::new();
        for (row, texts) in rows.iter().filter(|(row, _)| row.state == OrderState::Sold) {
            let order = row.link(texts).order();
            // The servers never accept an id with a time again.
            let is_reusable = order.plausible_created_ms(row.updated_ms).is_none();
            if is_reusable && row.sequence < newest[&order] {
                sales.insert((order, step_of(row.sequence, texts)));
            }
        }
        Self(sales)
    }

    /// The id of the earlier purchase of which a row is an item, or a replaced version.
    fn purchase_of(&self, row: &Order, texts: &Texts) -> Option<ReservationId> {
        let order = row.link(texts).order();
        let mut later = self.0.range((order, step_of(row.sequence, texts))..=(order, u64::MAX));
        let (_, sale) = later.next()?;
        let is_part = row.state == OrderState::Sold || row.is_replaced();
        (is_part && !is_earlier(row)).then(|| earlier_id(*sale))
    }
}

/// The buyer, the product, and whether it is drawn.
type ItemKey = (UserId, ProductId, bool);

/// For the true id, the step and the stored id of each sale, the units that have not come back.
struct PurchasedUnits(BTreeMap<(ReservationId, u64, ReservationId), HashMap<ItemKey, u64>>);

impl PurchasedUnits {
    fn of(rows: Vec<(Order, Texts)>) -> Self {
        let mut purchases = Self(BTreeMap::new());
        for (row, texts) in rows.into_iter().filter(|(row, _)| row.state == OrderState::Sold) {
            let stored = row.link(&texts);
            let (row, texts) = original_order((row, texts));
            let key = (row.link(&texts).order(), step_of(row.sequence, &texts), stored.order());
            let items = purchases.0.entry(key).or_default();
            items.insert((row.user, row.product, stored.is_drawn()), row.quantity);
        }
        purchases
    }

    /// Takes the items of one return. Returns the true and the stored id of their purchase.
    fn take(&mut self, items: &[StatementReturn]) -> Option<(ReservationId, ReservationId)> {
        let first = original_return(items[0].clone());
        let order = link_of(&first.texts)?.order();
        let key = |item: &StatementReturn| {
            (item.user, item.product, link_of(&item.texts).is_some_and(|link| link.is_drawn()))
        };
        let [start, end] = [0, first.sequence].map(|step| (order, step, ReservationId(0)));
        let ((.., stored), units) = self.0.range_mut(start..end).rfind(|(_, units)| {
            items.iter().all(|item| units.get(&key(item)) >= Some(&item.quantity))
        })?;
        for item in items {
            units.entry(key(item)).and_modify(|left| *left = left.saturating_sub(item.quantity));
        }
        Some((order, *stored))
    }
}

/// An update keeps the columns that the shop has added.
fn move_clauses(
    db: &impl StoredRows,
    row: &Order,
    texts: &Texts,
    purchase: ReservationId,
) -> String {
    format!(
        "SET reservation = {}, basket_uuid = {}, \
         basket_text = coalesce(basket_text, reservation_text, '{}'), \
         basket_version = coalesce(basket_version, 1), basket_item = coalesce(basket_item, 1), \
         basket_item_count = coalesce(basket_item_count, 1), \
         basket_drawn = coalesce(basket_drawn, FALSE) WHERE reservation = {} AND sequence = {}",
        db.id_literal(earlier_id(row.sequence)),
        db.id_literal(purchase),
        row.link(texts).order(),
        db.id_literal(row.reservation),
        row.sequence
    )
}

fn assign_clauses(
    db: &impl StoredRows,
    item: &StatementReturn,
    order: ReservationId,
    purchase: ReservationId,
) -> String {
    let function = if order == purchase { "nullif" } else { "coalesce" };
    format!(
        "SET order_id = {}, order_text = {function}(order_text, '{order}') WHERE sequence = {}",
        db.id_literal(purchase),
        item.sequence
    )
}
