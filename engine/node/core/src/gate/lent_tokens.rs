//! The tokens that holds have while they are in flight.
//!
//! The ledger reports all units that a hold takes, and the gate loses their tokens then. So these
//! tokens always return, whatever the answer is.

use std::sync::Arc;

use super::ProductGate;

/// Tokens, each with the gate from which they came.
#[derive(Debug, Default)]
pub struct LentTokens(Vec<(Arc<ProductGate>, u64)>);

impl LentTokens {
    /// Takes the tokens of all these products, or none. A hold never keeps some while it waits
    /// for others, so it blocks no other request.
    pub(crate) fn take_all(
        &mut self,
        stripe: usize,
        wanted: impl Iterator<Item = (Arc<ProductGate>, u32)>,
    ) -> bool {
        let before = self.0.len();
        for (gate, units) in wanted {
            if !gate.tokens.try_take(stripe, units) {
                self.put_back_from(before, stripe);
                return false;
            }
            self.0.push((gate, units.into()));
        }
        true
    }

    /// Moves all tokens to a new value, with one sum for each product. So the replica returns them
    /// in few steps.
    pub(crate) fn take_sums(&mut self) -> Self {
        self.0.sort_unstable_by_key(|(gate, _)| Arc::as_ptr(gate));
        let products = self.0.chunk_by(|(gate, _), (next, _)| Arc::ptr_eq(gate, next));
        let sums = products.map(|all| (Arc::clone(&all[0].0), all.iter().map(|it| it.1).sum()));
        let sums = Self(sums.collect());
        self.0.clear();
        sums
    }

    pub(crate) fn put_back(&mut self, stripe: usize) {
        self.put_back_from(0, stripe);
    }

    fn put_back_from(&mut self, first: usize, stripe: usize) {
        self.0.drain(first..).for_each(|(gate, units)| gate.tokens.put_back(stripe, units));
    }
}
