//! What a node keeps in memory for its console: the names that support searches, and the units that
//! each product has sold over time. One thread fills both from the events and from a
//! frozen ledger, and the replica never touches them.
//!
//! - `names`: finds names by their beginning
//! - `history`: the units over time; `unsold`: the stock at an earlier time
//! - `waits`: how waiting carts have left their lists
//! - `refunds`: the payments that have bought nothing
//! - `follower`: the thread
//!
//! All have a limit of memory. At the limit, they forget what is oldest.

pub(crate) mod follower;
mod history;
mod names;
mod refunds;
mod unsold;
mod waits;

use std::sync::Arc;
use std::time::{Duration, Instant};

use parking_lot::{Mutex, MutexGuard};
use sluice_client::{Event, EventKind, ProductId, ReservationId, UserId};
use sluice_protocol::DropRound;
use sluice_protocol::definition::Definition;
use sluice_protocol::text::TextFields;
use sluice_protocol::waiting::ListStep;
use sluice_support::{EndedWait, KnownRefund};

pub(crate) use self::history::HistoryKey;
pub(crate) use self::history::{ProductHistory, SalesHistory};
use self::names::{NameShelf, NewNames};
use self::refunds::RefundList;
use self::waits::EndedWaits;

/// The history gets the memory limit divided by this, and the names get the rest.
const HISTORY_DIVISOR: usize = 8;

/// Ended waits can take the memory limit divided by this from the names, and so can refunds.
const WAITS_DIVISOR: usize = 4;

/// A segment of names has at most the memory limit divided by this. So a merge needs little more.
const SEGMENT_DIVISOR: usize = 16;

/// What a name belongs to.
#[derive(Clone, Copy, Debug)]
pub(crate) enum NameKind {
    Customer,
    Order,
    Product,
    /// The id of a payment is an alias of the order that it has bought.
    Payment,
}

/// The part that calls read. An [`IndexWriter`] fills it.
#[derive(Debug, Default)]
pub(crate) struct StaffIndex {
    names: Mutex<IndexedNames>,
    history: Mutex<SalesHistory>,
    waits: Mutex<EndedWaits>,
    refunds: Mutex<RefundList>,
    last_call: Mutex<Option<Instant>>,
}

/// The names at one moment. A copy shares them.
#[derive(Clone, Debug, Default)]
pub(crate) struct IndexedNames {
    /// One shelf for each [`NameKind`].
    shelves: [NameShelf; 4],
    /// They follow all events up to this sequence. `None` while they are being rebuilt.
    complete_upto: Option<u64>,
}

impl IndexedNames {
    pub(crate) fn shelf(&self, kind: NameKind) -> &NameShelf {
        &self.shelves[kind as usize]
    }

    /// Whether they have each name up to this event, and none that was erased until then.
    pub(crate) fn has_reached(&self, sequence: u64) -> bool {
        self.complete_upto >= Some(sequence)
    }
}

impl StaffIndex {
    /// Whether staff have used the console of this node within this time.
    pub(crate) fn was_used_within(&self, time: Duration) -> bool {
        self.last_call.lock().is_some_and(|call| call.elapsed() < time)
    }

    pub(crate) fn record_call(&self) {
        *self.last_call.lock() = Some(Instant::now());
    }

    pub(crate) fn names(&self) -> IndexedNames {
        self.names.lock().clone()
    }

    pub(crate) fn ended_waits(&self, user: UserId) -> Vec<EndedWait> {
        self.waits.lock().of_user(user)
    }

    pub(crate) fn refunds(&self) -> MutexGuard<'_, RefundList> {
        self.refunds.lock()
    }

    pub(crate) fn history(&self) -> MutexGuard<'_, SalesHistory> {
        self.history.lock()
    }
}

/// Fills an index. What it gets becomes visible with [`IndexWriter::publish`], or earlier.
#[derive(Debug)]
pub(crate) struct IndexWriter {
    index: Arc<StaffIndex>,
    bytes_max: usize,
    shelves: [NameShelf; 4],
    new: [NewNames; 4],
    may_have_erased_names: bool,
    complete_upto: Option<u64>,
}

impl IndexWriter {
    /// Creates a writer that keeps the index within this much memory.
    pub(crate) fn new(index: Arc<StaffIndex>, bytes_max: usize) -> Self {
        Self {
            index,
            bytes_max,
            shelves: Default::default(),
            new: Default::default(),
            may_have_erased_names: false,
            complete_upto: None,
        }
    }

    /// Whether the ledger may have erased names that no event spells. The caller must then
    /// clear the names, and add those of the ledger again.
    pub(crate) fn may_have_erased_names(&self) -> bool {
        self.may_have_erased_names
    }

    /// Removes all names, and keeps the history.
    pub(crate) fn clear_names(&mut self) {
        *self = Self::new(Arc::clone(&self.index), self.bytes_max);
    }

    /// Adds a product. `name` is empty if it has only a number.
    pub(crate) fn add_product(&mut self, product: ProductId, name: &[u8]) {
        self.add(NameKind::Product, name, product);
    }

    /// Adds a customer, like [`Self::add_product`].
    pub(crate) fn add_customer(&mut self, user: UserId, name: &[u8]) {
        self.add(NameKind::Customer, name, user);
    }

    /// Adds the order and the customer of a reservation.
    pub(crate) fn add_reservation(
        &mut self,
        id: ReservationId,
        user: UserId,
        texts: TextFields<'_>,
    ) {
        match texts.link() {
            Some((link, _)) if link.line() > 1 => return,
            Some((link, name)) => self.add(NameKind::Order, name, link.order()),
            None => self.add(NameKind::Order, texts.id, id),
        }
        self.add_customer(user, texts.user);
        self.add_payment(id, texts);
    }

    /// Replaces the refunds with those of a frozen ledger.
    pub(crate) fn set_refunds(&mut self, mut refunds: Vec<KnownRefund>) {
        refunds.sort_by_key(|refund| refund.time_ms);
        let mut list = RefundList::default();
        refunds.into_iter().for_each(|refund| list.add(refund, self.bytes_max / WAITS_DIVISOR));
        *self.index.refunds() = list;
    }

    pub(crate) fn add_refund(&mut self, refund: KnownRefund) {
        self.index.refunds().add(refund, self.bytes_max / WAITS_DIVISOR);
    }

    fn add_payment(&mut self, id: ReservationId, texts: TextFields<'_>) {
        if let Some(paid) = texts.payment_text().filter(|paid| !paid.id.is_empty()) {
            let payment = String::from_utf8_lossy(paid.id);
            self.new[NameKind::Payment as usize].push_alias(&payment, &order_name(id, texts));
            self.shelve_if_large(NameKind::Payment);
        }
    }

    /// Adds the names that an event brings.
    pub(crate) fn add_names_of(&mut self, event: &Event, texts: TextFields<'_>) {
        match event.kind {
            EventKind::Reserved => self.add_reservation(event.id, event.user, texts),
            EventKind::Confirmed if texts.link().is_none_or(|(link, _)| link.line() == 1) => {
                self.add_payment(event.id, texts);
            }
            EventKind::Joined => self.add_customer(event.user, texts.user),
            EventKind::TermsChanged => match Definition::decode(texts.note) {
                Some(Definition::Forgotten(_)) => {
                    self.shelve();
                    let name = String::from_utf8_lossy(texts.user);
                    self.shelves[NameKind::Customer as usize].remove(&name);
                    // The event may lack the name, and lacks those from before a move.
                    self.may_have_erased_names = true;
                }
                Some(Definition::Ban(item, name)) => self.add_customer(item.user(), name),
                Some(Definition::NoBan(_)) => self.may_have_erased_names = true,
                _ => self.add_product(event.product, texts.product),
            },
            _ => {}
        }
    }

    /// Adds the next event of a waiting cart.
    pub(crate) fn add_list_event(&mut self, event: &Event, texts: TextFields<'_>) {
        if let Some(step) = event.of_list(&texts.into()).map(|it| it.step)
            && (step == ListStep::Offered || step.is_loss())
            && let Some(round) = DropRound::from_text(texts.round)
        {
            self.index.waits.lock().add(event, step, round, self.bytes_max / WAITS_DIVISOR);
        }
    }

    /// Adds the next events to the history.
    pub(crate) fn add_history(&mut self, events: &[(HistoryKey, Event)]) {
        let mut history = self.index.history();
        events.iter().for_each(|(key, event)| history.add(*key, event));
        history.trim(self.bytes_max / HISTORY_DIVISOR);
    }

    /// Adds a payment to the history, or a return with negative units, whose event is gone.
    pub(crate) fn add_sold(&mut self, key: HistoryKey, time_ms: u64, units: i64) {
        let mut history = self.index.history();
        history.add_without_event(key, time_ms, units);
        history.trim(self.bytes_max / HISTORY_DIVISOR);
    }

    /// Shows all names to the readers, with the last event that they follow. That is `None` if
    /// events were skipped. Returns the memory of the index in bytes.
    pub(crate) fn publish(&mut self, read_upto: Option<u64>) -> usize {
        self.complete_upto = read_upto.filter(|_| !self.may_have_erased_names);
        self.shelve();
        self.name_bytes() + self.index.history().bytes() + self.list_bytes()
    }

    fn add(&mut self, kind: NameKind, text: &[u8], number: impl std::fmt::Display) {
        let new = &mut self.new[kind as usize];
        match str::from_utf8(text) {
            Ok("") | Err(_) => new.push_number(number),
            Ok(text) => new.push(text),
        }
        self.shelve_if_large(kind);
    }

    fn shelve_if_large(&mut self, kind: NameKind) {
        if self.new[kind as usize].is_large(self.bytes_max / SEGMENT_DIVISOR) {
            self.shelve();
        }
    }

    fn shelve(&mut self) {
        for (shelf, new) in self.shelves.iter_mut().zip(&mut self.new) {
            shelf.add(std::mem::take(new), self.bytes_max / SEGMENT_DIVISOR);
        }
        let other_bytes = self.bytes_max / HISTORY_DIVISOR + self.list_bytes();
        while self.name_bytes() > self.bytes_max.saturating_sub(other_bytes) {
            let largest = self.shelves.iter_mut().max_by_key(|shelf| shelf.bytes());
            largest.expect("there are four shelves").forget_oldest();
        }
        let new = IndexedNames { shelves: self.shelves.clone(), complete_upto: self.complete_upto };
        // The old segments are freed after the lock.
        let old = std::mem::replace(&mut *self.index.names.lock(), new);
        drop(old);
    }

    fn name_bytes(&self) -> usize {
        self.shelves.iter().map(NameShelf::bytes).sum()
    }

    fn list_bytes(&self) -> usize {
        self.index.waits.lock().bytes() + self.index.refunds().bytes()
    }
}

/// The id of the order to which an item belongs, as staff type it.
fn order_name(id: ReservationId, texts: TextFields<'_>) -> String {
    match texts.link().map_or((id, texts.id), |(link, name)| (link.order(), name)) {
        (id, []) => id.to_string(),
        (_, name) => String::from_utf8_lossy(name).into_owned(),
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn names_are_current_only_for_the_events_that_they_follow() {
        let index = Arc::new(StaffIndex::default());
        let mut writer = IndexWriter::new(Arc::clone(&index), 100_000);
        assert!(!index.names().has_reached(0));
        writer.add_customer(UserId(1), b"ann");
        writer.publish(Some(7));
        let earlier = index.names();

        writer.clear_names();
        (0..2000).for_each(|user| writer.add_customer(UserId(user), b""));
        assert!(!index.names().has_reached(7), "half of the names are shown");
        writer.publish(Some(8));
        assert!(index.names().has_reached(8));
        assert!(earlier.has_reached(7) && !earlier.has_reached(8));
    }

    #[test]
    fn a_full_index_forgets_the_oldest_names_of_the_largest_kind_and_says_so() {
        let index = Arc::new(StaffIndex::default());
        let mut writer = IndexWriter::new(Arc::clone(&index), 100_000);
        writer.add_product(ProductId(7), b"SNK");
        for user in 0..20_000 {
            writer.add_customer(UserId(1_000_000 + user), b"");
        }
        assert!((50_000..=100_000).contains(&writer.publish(None)));
        let names = index.names();
        let customers = names.shelf(NameKind::Customer);
        assert_eq!(customers.find("1019999", 9), ["1019999"]);
        assert!(customers.has_forgotten() && customers.find("1000000", 9).is_empty());
        let products = names.shelf(NameKind::Product);
        assert!(!products.has_forgotten() && products.find("sn", 9) == ["SNK"]);
    }
}
