//! The gate: it admits a reservation to the log, or defers it. It never refuses one.
//!
//! A gate belongs to one term of one leader. The replica builds it from the ledger after the
//! leader's first entry is applied. From then on the gate is *open*. While a node has no gate, we
//! say that its gate is *shut*. All net threads share it, and it is dropped when the term ends.
//! Requests carry the gate from which their tokens came, so tokens of one term never return to the
//! gate of another.
//!
//! For each product, the gate has [`Tokens`]. Their number is the number of free units in the
//! ledger, minus the units that requests in flight may take. So most reservations that the ledger
//! would refuse are not written to the log. The ledger does not rely on the gate.
//!
//! A deal for which items must ask has tokens of its own, and so have [`JointUnits`].
//!
//! The folder also contains the state that the replica publishes: [`ProductStateCell`],
//! [`AppliedCell`], the bans, the tickets of rooms, and the buckets of the rate limits. All of it
//! is lock-free and has no `unsafe` code. The test `interleavings` checks the tokens and the
//! seqlocks with loom.
//!
//! Deliberately not here: refusing and deferring requests (`frontend`), and opening and shutting
//! the gate (`replica`).

mod ban_place;
mod banned_users;
mod lent_tokens;
mod product_rules;
pub mod product_state;
mod published_line;
mod rate_buckets;
mod room_tickets;
pub mod seqlock;
mod state_cells;
pub mod tokens;

use std::fmt;
use std::sync::atomic::AtomicU64;
use std::sync::atomic::Ordering::Relaxed;
use std::sync::{Arc, OnceLock};

use papaya::HashMap;
use sluice_ledger::JointUnits;
use sluice_protocol::ProductId;
use sluice_protocol::drops::NO_QUOTA;

pub use banned_users::BannedUsers;
pub use lent_tokens::LentTokens;
pub(crate) use product_rules::{ProductRules, PublishedSale};
pub use product_state::PublishedProductState;
pub(crate) use published_line::{PublishedLine, PublishedLines};
pub use rate_buckets::{BucketEmpty, SaleBucket, UserBucket, UserBuckets};
pub use state_cells::{AppliedCell, AppliedPosition, ProductStateCell};
pub use tokens::Tokens;

use crate::fault::mutant;
use crate::hash_key::HashKey;

type ProductGateMap = HashMap<ProductId, Arc<ProductGate>, HashKey>;

/// The tokens of all products for one term. The replica creates it and adds products. Net threads
/// take tokens and return them.
pub struct Gate {
    term: u64,
    stripes: usize,
    products: ProductGateMap,
    joint: HashMap<JointUnits, Arc<ProductGate>, HashKey>,
}

/// One product at the gate of one term.
#[derive(Debug)]
pub struct ProductGate {
    /// The published state of the product. The replica owns it too, and passes it to the gates of
    /// later terms.
    pub state: Arc<ProductStateCell>,
    /// The tokens of this term.
    pub tokens: Tokens,
    /// The free units beyond the quota of a drop, which have no tokens. Only the replica uses it.
    withheld: AtomicU64,
    /// An unlimited product has no tokens, so those of a quota are in a second gate.
    of_quota: OnceLock<Arc<ProductGate>>,
    /// The tokens for the items that ask for the deal, while others do not get it.
    of_deal: OnceLock<Arc<ProductGate>>,
}

impl ProductGate {
    fn new(state: Arc<ProductStateCell>, tokens: Tokens) -> Arc<Self> {
        Arc::new(Self {
            state,
            tokens,
            withheld: AtomicU64::new(0),
            of_quota: OnceLock::new(),
            of_deal: OnceLock::new(),
        })
    }

    /// A gate that only lends its tokens. It counts as having [`NO_QUOTA`] free units, and
    /// withholds them until [`Self::allow`].
    fn lending(stripes: usize) -> Arc<Self> {
        let state = Arc::new(ProductStateCell::new(PublishedProductState::default()));
        let gate = Self::new(state, Tokens::new(stripes, Some(0)));
        gate.withheld.store(NO_QUOTA, Relaxed);
        gate
    }

    /// Sets the units of a gate that only lends. `None` = no limit.
    fn allow(&self, units: Option<u64>, stripes: usize) {
        self.follow(0, (Some(NO_QUOTA), units), stripes);
    }

    /// Like [`Self::lender`], for an item that gets a deal only because it asks, or for another.
    #[inline]
    pub fn lender_for(self: &Arc<Self>, is_deal: bool) -> &Arc<Self> {
        self.of_deal.get().filter(|_| is_deal).unwrap_or_else(|| self.lender())
    }

    /// The gate from which a hold borrows its tokens.
    #[inline]
    pub fn lender(self: &Arc<Self>) -> &Arc<Self> {
        self.of_quota.get().unwrap_or(self)
    }

    /// Whether a quota may limit this unlimited product.
    #[inline]
    pub(crate) fn has_second_gate(&self) -> bool {
        self.of_quota.get().is_some()
    }

    /// Gives the gate tokens for a change of the free units, and keeps them within the quota. It
    /// does both in one step, so no token appears for a moment.
    fn follow(&self, change: i64, (free, allowed): (Option<u64>, Option<u64>), stripes: usize) {
        let Some(free) = free else {
            if allowed.is_some() || self.has_second_gate() {
                self.of_quota.get_or_init(|| Self::lending(stripes)).allow(allowed, stripes);
            }
            return;
        };
        let withheld = free.saturating_sub(allowed.unwrap_or(free));
        mutant!(GateIgnoresQuota => let withheld = 0);
        let released = self.withheld.swap(withheld, Relaxed).cast_signed() - withheld.cast_signed();
        match change + released {
            // The replica returns tokens to the first stripe, where net threads find them.
            units @ 1.. => self.tokens.put_back(0, units.unsigned_abs()),
            units => self.tokens.debit(units.unsigned_abs()),
        }
    }
}

impl fmt::Debug for Gate {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_struct("Gate").field("term", &self.term).finish_non_exhaustive()
    }
}

impl Gate {
    /// Creates a gate without products. `stripes` is the number of net threads, and is rounded up
    /// to a power of two.
    pub fn new(term: u64, stripes: usize, hash_key: HashKey) -> Self {
        Self {
            term,
            stripes: stripes.next_power_of_two(),
            products: ProductGateMap::with_hasher(hash_key),
            joint: HashMap::with_hasher(hash_key),
        }
    }

    /// The Raft term to which this gate belongs.
    pub fn term(&self) -> u64 {
        self.term
    }

    /// Adds a product with `available` tokens, one for each free unit. `None` is for a product with
    /// unlimited stock. Only the replica thread calls this method.
    ///
    /// # Panics
    ///
    /// If the gate already has the product. Adding it again would create new tokens for units whose
    /// tokens are still with requests in flight. So the gate would admit reservations that the
    /// ledger refuses.
    pub fn add(&self, product: ProductId, state: Arc<ProductStateCell>, available: Option<u64>) {
        self.add_within(product, state, (available, None));
    }

    /// Like [`Self::add`], with the free units and those that a quota allows.
    pub(crate) fn add_within(
        &self,
        product: ProductId,
        state: Arc<ProductStateCell>,
        units: (Option<u64>, Option<u64>),
    ) {
        let product_gate = ProductGate::new(state, Tokens::new(self.stripes, units.0));
        product_gate.follow(0, units, self.stripes);
        let added = self.products.pin().try_insert(product, product_gate).is_ok();
        assert!(added, "product {product} was added to the gate of term {} twice", self.term);
    }

    /// Changes the tokens of a product, whose free units and quota are now these.
    pub(crate) fn follow(
        &self,
        product: ProductId,
        change: i64,
        units: (Option<u64>, Option<u64>),
    ) {
        if let Some(product_gate) = self.products.pin().get(&product) {
            product_gate.follow(change, units, self.stripes);
        }
    }

    /// Sets the free units of a product's deal. `None` = no limit.
    pub(crate) fn follow_deal(&self, product: ProductId, units: Option<u64>) {
        if let Some(product_gate) = self.products.pin().get(&product) {
            let deal = product_gate.of_deal.get_or_init(|| ProductGate::lending(self.stripes));
            deal.allow(units, self.stripes);
        }
    }

    pub(crate) fn follow_joint(&self, joint: JointUnits, units: u64) {
        let new = || ProductGate::lending(self.stripes);
        self.joint.pin().get_or_insert_with(joint, new).allow(Some(units), self.stripes);
    }

    /// Call it when a drop is removed.
    pub(crate) fn forget_joint(&self, sale: u64) {
        for joint in [JointUnits::Quota(sale), JointUnits::Spare(sale)] {
            self.joint.pin().remove(&joint);
        }
    }

    /// The gate that lends the tokens of these units.
    pub fn joint_gate(&self, joint: JointUnits) -> Option<Arc<ProductGate>> {
        self.joint.pin().get(&joint).cloned()
    }

    /// The gate of a product. The caller may keep it.
    pub fn product_gate(&self, product: ProductId) -> Option<Arc<ProductGate>> {
        self.products.pin().get(&product).cloned()
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn state_cell() -> Arc<ProductStateCell> {
        Arc::new(ProductStateCell::new(PublishedProductState::default()))
    }

    #[test]
    fn units_are_distributed_evenly_and_the_first_stripes_get_the_remainder() {
        assert_eq!(Tokens::new(3, Some(10)).shares(), [3, 3, 2, 2]);
        assert_eq!(Tokens::new(4, Some(2)).shares(), [1, 1, 0, 0]);
        assert_eq!(Tokens::new(0, Some(7)).shares(), [7]);
    }

    #[test]
    fn each_lookup_returns_the_same_product_gate() {
        let gate = Gate::new(7, 3, HashKey::new(1));
        gate.add(ProductId(1), state_cell(), Some(5));
        let product_gate = gate.product_gate(ProductId(1)).unwrap();
        assert!(gate.product_gate(ProductId(1)).unwrap().tokens.try_take(2, 5));
        assert_eq!(product_gate.tokens.available(), 0);
        assert!(gate.product_gate(ProductId(2)).is_none());
        assert_eq!(gate.term(), 7);
    }

    #[test]
    fn product_state_outlives_the_gate_and_tokens_do_not() {
        let state = state_cell();
        let old_gate = Gate::new(1, 1, HashKey::new(1));
        old_gate.add(ProductId(1), Arc::clone(&state), Some(1));
        let old_product_gate = old_gate.product_gate(ProductId(1)).unwrap();
        assert!(old_product_gate.tokens.try_take(0, 1));
        let new_gate = Gate::new(2, 1, HashKey::new(1));
        new_gate.add(ProductId(1), Arc::clone(&state), Some(0));
        old_product_gate.tokens.put_back(0, 1);
        assert!(
            !new_gate.product_gate(ProductId(1)).unwrap().tokens.try_take(0, 1),
            "returned tokens reached the gate of another term"
        );
        state.publish(PublishedProductState { index: 3, ..PublishedProductState::default() });
        assert_eq!(old_product_gate.state.read().index, 3);
        assert_eq!(new_gate.product_gate(ProductId(1)).unwrap().state.read().index, 3);
    }

    #[test]
    #[should_panic(expected = "twice")]
    fn adding_a_product_twice_panics() {
        let gate = Gate::new(1, 1, HashKey::new(1));
        gate.add(ProductId(1), state_cell(), Some(1));
        gate.add(ProductId(1), state_cell(), Some(1));
    }
}
