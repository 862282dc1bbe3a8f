//! The state that the replica publishes to the net threads: a [`ProductStateCell`] for each
//! product, and an [`AppliedCell`] for the whole ledger. With these cells, a net thread can refuse
//! a whole frame from committed state, without contacting the replica.
//!
//! The order of publication matters. After applying an entry, the replica first returns units to
//! the gate, then publishes the changed product states, and last the applied index. So if a thread
//! first reads the applied index `i`, every product state that it reads afterwards is at least as
//! new as `i`. The gate then also has the units that became free up to `i`. The only
//! exception is a product that was marked as outdated before.
//!
//! Deliberately not here: whether a product state may be used for a refusal. That requires a
//! completed ReadIndex, which the frontend checks.

use std::sync::Arc;
use std::sync::atomic::{AtomicBool, Ordering};

use arc_swap::ArcSwapOption;

use super::product_rules::ProductRules;
use super::product_state::{FLAGS_WORD, HAS_RULES, PublishedProductState};
use super::seqlock::Seqlock;

/// The published state of one product. Only the replica thread writes it, and all threads read it.
/// It remains when a new leader term replaces the gate, because committed state stays valid.
#[derive(Debug)]
pub struct ProductStateCell {
    state: Seqlock<9>,
    /// The sale and the tiers. After the first call of [`Self::publish_with_rules`], the replica
    /// replaces them with each new state, even if the product has left its sale.
    rules: ArcSwapOption<ProductRules>,
    is_outdated: AtomicBool,
    /// Whether its number with leading zeros still finds the product.
    pub(crate) predates_names: bool,
    /// Its slot in the ledger, under which its buyers are stored.
    pub(crate) slot: u32,
}

impl ProductStateCell {
    /// A cell with this initial state.
    pub fn new(state: PublishedProductState) -> Self {
        Self {
            state: Seqlock::new(state.into_words()),
            rules: ArcSwapOption::empty(),
            is_outdated: AtomicBool::new(false),
            predates_names: false,
            slot: 0,
        }
    }

    /// Replaces the state of a product that never had rules. Only the replica thread may call this.
    pub fn publish(&self, state: PublishedProductState) {
        self.state.publish(state.into_words());
    }

    /// Replaces the state and the rules. Only the replica thread may call this. The rules are
    /// stored first, so a reader finds rules that are at least as new as the state it has read.
    pub(crate) fn publish_with_rules(&self, rules: ProductRules) {
        let mut words = rules.state.into_words();
        words[FLAGS_WORD] |= HAS_RULES;
        self.rules.store(Some(Arc::new(rules)));
        self.state.publish(words);
    }

    /// Whether the state may be older than the applied index. Ask BEFORE reading the state.
    #[inline]
    pub(crate) fn is_outdated(&self) -> bool {
        self.is_outdated.load(Ordering::Acquire)
    }

    pub(crate) fn set_outdated(&self, is_outdated: bool) {
        self.is_outdated.store(is_outdated, Ordering::Release);
    }

    /// Whether [`Self::publish_with_rules`] was ever called.
    pub(crate) fn has_rules(&self) -> bool {
        self.state.read()[FLAGS_WORD] & HAS_RULES != 0
    }

    /// Returns the state. All fields belong to the same index.
    pub fn read(&self) -> PublishedProductState {
        PublishedProductState::from_words(self.state.read())
    }

    /// Returns the state, and updates `rules` to the rules at the same index. `rules` must be
    /// `None` or the result of an earlier call for this product. If it is still current, this call
    /// writes to no shared memory.
    #[inline]
    pub(crate) fn read_with_rules(
        &self,
        rules: &mut Option<Arc<ProductRules>>,
    ) -> PublishedProductState {
        let words = self.state.read();
        let state = PublishedProductState::from_words(words);
        let is_current = rules.as_ref().is_some_and(|rules| rules.state.index >= state.index);
        if words[FLAGS_WORD] & HAS_RULES != 0 && !is_current {
            *rules = self.rules.load_full();
        }
        rules.as_ref().map_or(state, |rules| rules.state)
    }

    /// What [`Self::read_with_rules`] would return, if it would leave these rules as they are.
    #[inline]
    pub(crate) fn read_if_current(
        &self,
        rules: Option<&ProductRules>,
    ) -> Option<PublishedProductState> {
        let words = self.state.read();
        let state = PublishedProductState::from_words(words);
        match rules {
            Some(rules) => (rules.state.index >= state.index).then_some(rules.state),
            None => (words[FLAGS_WORD] & HAS_RULES == 0).then_some(state),
        }
    }
}

/// The position up to which the ledger has applied the log.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Default)]
pub struct AppliedPosition {
    /// The last applied index.
    pub index: u64,
    /// The ledger time at that index, in milliseconds since 1970.
    pub time_ms: u64,
}

/// The cell in which the replica publishes [`AppliedPosition`], after the gate and the product
/// states.
#[derive(Debug)]
pub struct AppliedCell(Seqlock<2>);

impl AppliedCell {
    /// A cell with this initial position.
    pub fn new(applied: AppliedPosition) -> Self {
        Self(Seqlock::new([applied.index, applied.time_ms]))
    }

    /// Replaces the position. Only the replica thread may call this.
    pub fn publish(&self, applied: AppliedPosition) {
        self.0.publish([applied.index, applied.time_ms]);
    }

    /// Returns the position. Its time is the ledger time at its index.
    pub fn read(&self) -> AppliedPosition {
        let [index, time_ms] = self.0.read();
        AppliedPosition { index, time_ms }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_cell_returns_the_last_published_state() {
        let first = PublishedProductState {
            binds: Some(sluice_protocol::deal::Binding::Kept),
            index: 1,
            time_ms: 10,
            free: 2,
            held: 3,
            earliest_return_ms: 4,
            opens_ms: 5,
            closes_ms: 6,
            per_user_limit: u32::MAX,
            unlimited: true,
            sealed: false,
        };
        let cell = ProductStateCell::new(first);
        assert_eq!(cell.read(), first);
        let second = PublishedProductState { index: 9, unlimited: false, sealed: true, ..first };
        cell.publish(second);
        assert_eq!(cell.read(), second);
        cell.publish(first);
        assert_eq!(cell.read(), first);
    }

    #[test]
    fn an_applied_cell_returns_the_last_published_position() {
        let cell = AppliedCell::new(AppliedPosition { index: 1, time_ms: 10 });
        assert_eq!(cell.read(), AppliedPosition { index: 1, time_ms: 10 });
        for index in 2..10 {
            cell.publish(AppliedPosition { index, time_ms: index * 10 });
            assert_eq!(cell.read(), AppliedPosition { index, time_ms: index * 10 });
        }
    }
}
