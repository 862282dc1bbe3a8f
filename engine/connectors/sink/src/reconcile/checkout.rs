//! The baskets and the returns in a reconciliation. Only a statement of version 2 has them.
//!
//! Returns are compared one by one, by the sequences of their events, also if their orders are
//! folded. Of a retired product, and of payments whose return period is over, the server keeps only
//! the sum of the returned units.

use std::collections::{BTreeMap, BTreeSet, HashMap};
use std::fmt;

use sluice_client::statement::{StatementDetails, StatementReturn};
use sluice_client::{Event, EventKind, ProductId, ReservationId, ReservationKey, Texts};
use sluice_protocol::basket::OrderLink;
use sluice_protocol::door::is_seat;
use sluice_protocol::event::partition_of;

use super::buyers::{BuyerComparison, not_erased};
use super::finding::Difference;
use super::rounds::round_difference;
use super::sales::StatementSales;
use crate::cursors::Cursors;
use crate::orders::earlier::original_return;
use crate::orders::{link_of, order_name, storable};
use crate::shard::Shard;

/// An item of a return that is not equal on both sides.
#[derive(Clone, Debug, PartialEq, Eq)]
#[non_exhaustive]
pub struct ReturnFinding {
    /// `missing`, `extra` or `differs`, as [`Finding::name`](super::Finding::name).
    pub name: &'static str,
    /// The item on the server. If it is extra: in the table.
    pub item: StatementReturn,
    /// The columns with different values.
    pub differences: Vec<Difference>,
    /// The database that has the row, or lacks it.
    pub shard: Shard,
}

/// The texts are not escaped.
impl fmt::Display for ReturnFinding {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let StatementReturn { id, product, user, quantity, sequence, ref texts, .. } = self.item;
        write!(f, "{:<7} return {}  event {sequence}", self.name, texts.id_key(id))?;
        if let Some(order) = texts.order() {
            write!(f, ", order {}", order.id)?;
        }
        if self.differences.is_empty() {
            let product = texts.product_key(product);
            let user = texts.user_key(user);
            write!(f, ": {quantity} of product {product} from user {user}")?;
        }
        let column = |it: &Difference| write!(f, "; {}: {} / {}", it.field, it.server, it.table);
        self.differences.iter().try_for_each(column)
    }
}

/// The result of comparing the returns.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
#[non_exhaustive]
pub struct ReturnsReport {
    /// The number of items that are equal.
    pub equal: u64,
    /// The number of items that were not compared, because they are older than the sink.
    pub before_start: u64,
    /// The items that are not equal, in the order of their sequences.
    pub findings: Vec<ReturnFinding>,
    /// For each product, the units of the returns that the server has forgotten: on the server, and
    /// in the table. It forgets those of a retired product, and that of a payment with its order.
    /// The first number also has those from before the start of the sink.
    pub retired: BTreeMap<ProductId, (u64, u64)>,
    /// The sequence and the units of each item in `before_start`.
    pub(super) older_items: BTreeMap<ProductId, Vec<(u64, u64)>>,
}

impl ReturnsReport {
    /// Returns whether it is certain that all returns since the start of the sink are equal.
    pub fn is_equal(&self) -> bool {
        self.findings.is_empty() && self.retired.values().all(|(server, table)| server == table)
    }
}

/// Give it the statement, then the later events, then the rows, and call [`Self::add_rest`].
/// Each database has its own, which takes the report of the one before.
#[derive(Clone, Debug, Default)]
pub(super) struct CheckoutComparison {
    /// The link of each item of a basket, and the characters in the name of its order.
    links: HashMap<ReservationId, (OrderLink, NameForm)>,
    /// The returns on the server for which no row was found yet, by sequence.
    returns: BTreeMap<u64, StatementReturn>,
    /// See [`StatementDetails::retired`].
    retired_at: BTreeMap<ProductId, u64>,
    pub(super) report: ReturnsReport,
    pub(super) buyers: BuyerComparison,
    /// The holds with which a door counts visitors.
    pub(super) seats: BTreeSet<ReservationId>,
}

/// The name itself needs no memory, because it must have the id of the order as its hash.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
enum NameForm {
    Absent,
    Ascii,
    Unicode,
}

impl CheckoutComparison {
    pub(super) fn add_reservation(&mut self, id: ReservationId, texts: &Texts) {
        if is_seat(texts.fields()) {
            self.seats.insert(id);
        }
        let form = match order_name(texts) {
            None => NameForm::Absent,
            Some(name) if name.is_ascii() => NameForm::Ascii,
            Some(_) => NameForm::Unicode,
        };
        match link_of(texts) {
            Some(link) => self.links.insert(id, (link, form)),
            None => self.links.remove(&id),
        };
    }

    pub(super) fn add_details(&mut self, mut details: StatementDetails) {
        self.buyers.sales = StatementSales::take_from(&mut details).into();
        self.retired_at = details.retired;
        let mut forgotten = details.returned;
        for line in details.returns {
            let units = forgotten.entry(line.product).or_default();
            *units = units.saturating_sub(line.quantity);
            self.returns.insert(line.sequence, line);
        }
        let forgotten = forgotten.into_iter().filter(|(_, units)| *units > 0);
        self.report.retired = forgotten.map(|(product, units)| (product, (units, 0))).collect();
    }

    pub(super) fn apply(&mut self, event: &Event, texts: &Texts) {
        self.buyers.apply(event, texts);
        if event.kind == EventKind::Reserved {
            self.add_reservation(event.id, texts);
        }
        self.returns.extend(StatementReturn::from_event(event, texts).map(|it| (it.sequence, it)));
    }

    pub(super) fn has_link(&self, id: ReservationId) -> bool {
        self.links.contains_key(&id)
    }

    /// Compares the basket in a row of the table of orders.
    pub(super) fn basket_difference(
        &self,
        id: ReservationId,
        row: &Texts,
        is_unicode: bool,
    ) -> Option<Difference> {
        let server = self.links.get(&id).copied();
        let links = [server.map(|(link, _)| link), link_of(row)];
        if links[0] != links[1] {
            let [server, table] = links.map(describe_link);
            return Some(Difference { field: "basket", server, table });
        }
        let (link, form) = server?;
        let is_right = match order_name(row) {
            Some(name) => ReservationKey::from(name).id() == link.order(),
            None => form == NameForm::Absent || (form == NameForm::Unicode && !is_unicode),
        };
        (!is_right).then(|| Difference {
            field: "basket_text",
            server: format!("that of {}", link.order()),
            table: order_name(row).unwrap_or("none").to_owned(),
        })
    }

    /// Compares a row of the table of returns.
    pub(super) fn add_row(&mut self, shard: Shard, row: StatementReturn, is_unicode: bool) {
        let row = original_return(row);
        let item = self.returns.remove(&row.sequence);
        let Some(item) = item.filter(|item| shard.has_user(item.user)) else {
            return match self
                .report
                .retired
                .get_mut(&row.product)
                .filter(|_| shard.has_user(row.user))
            {
                Some((_, units)) => *units = units.saturating_add(row.quantity),
                None => self.add_finding(shard, "extra", row, Vec::new()),
            };
        };
        let pairs = columns(&item, is_unicode).into_iter().zip(columns(&row, true));
        let mut differences: Vec<_> = pairs
            .filter(|(server, table)| server != table)
            // One side may have forgotten the user already.
            .filter(|((field, server), (_, table))| {
                *field != "user_text" || (server.is_some() && table.is_some())
            })
            .map(|((field, server), (_, table))| {
                let [server, table] = [server, table].map(|it| it.unwrap_or_else(|| "none".into()));
                Difference { field, server, table }
            })
            .collect();
        differences.extend(round_difference(item.texts.round(), &row.texts));
        differences
            .extend(self.buyers.payment_differences(item.texts.fields().payment, &row.texts));
        let is_forgotten = item.texts.user().is_none()
            || self.buyers.forgettings.covers_user(item.user, item.sequence);
        if is_forgotten && row.texts.user().is_some() {
            differences.push(not_erased("user_text"));
        }
        if differences.is_empty() {
            self.report.equal += 1;
        } else {
            self.add_finding(shard, "differs", item, differences);
        }
    }

    pub(super) fn add_rest(&mut self, shard: Shard, began_after: &Cursors) {
        for item in
            std::mem::take(&mut self.returns).into_values().filter(|it| shard.has_user(it.user))
        {
            if item.sequence <= began_after[partition_of(item.product) as usize] {
                self.report.before_start += 1;
                let older = self.report.older_items.entry(item.product).or_default();
                older.push((item.sequence, item.quantity));
            } else {
                self.add_finding(shard, "missing", item, Vec::new());
            }
        }
    }

    /// `began_after` is the earliest start of all databases.
    pub(super) fn finish(mut self, began_after: &Cursors) -> ReturnsReport {
        self.report.retired.retain(|product, (_, table)| {
            let began_after = began_after[partition_of(*product) as usize];
            *table > 0 || self.retired_at.get(product).is_none_or(|at| *at > began_after)
        });
        self.report.findings.sort_unstable_by_key(|finding| finding.item.sequence);
        self.report
    }

    fn add_finding(
        &mut self,
        shard: Shard,
        name: &'static str,
        item: StatementReturn,
        differences: Vec<Difference>,
    ) {
        self.report.findings.push(ReturnFinding { name, item, differences, shard });
    }
}

fn describe_link(link: Option<OrderLink>) -> String {
    let Some(link) = link else { return "none".to_owned() };
    let drawn = if link.is_drawn() { " drawn" } else { "" };
    let order = link.order();
    let version = link.version();
    let line = link.line();
    let lines = link.lines();
    format!("{order} version {version} item {line} of {lines}{drawn}")
}

fn columns(item: &StatementReturn, is_unicode: bool) -> [(&'static str, Option<String>); 12] {
    let name = |name| storable(name, is_unicode).map(str::to_owned);
    [
        ("id", Some(item.id.to_string())),
        ("order", Some(describe_link(link_of(&item.texts)))),
        ("product", Some(item.product.to_string())),
        ("user", Some(item.user.to_string())),
        ("quantity", Some(item.quantity.to_string())),
        ("written_off", Some(item.is_written_off.to_string())),
        ("keeps_limit", Some(item.keeps_limit.to_string())),
        ("returned_at", Some(item.time_ms.to_string())),
        ("id_text", name(item.texts.id())),
        ("order_text", name(order_name(&item.texts))),
        ("product_text", name(item.texts.product())),
        ("user_text", name(item.texts.user())),
    ]
}
