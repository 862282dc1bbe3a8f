//! The attempts of holds that have got no answer, and that nobody has given up yet. The next hold
//! of the same cart does that first, so none can undo a later edit.

use std::collections::HashMap;
use std::sync::{Mutex, MutexGuard, PoisonError};

use sluice_protocol::ReservationId;

const CARTS_MAX: usize = 10_000;

/// By the id of the cart's first order.
#[derive(Debug, Default)]
pub(crate) struct OpenAttempts(Mutex<HashMap<ReservationId, Vec<u64>>>);

/// The open attempts of one cart, during a call. It leaves them to the next call, also if its
/// future is dropped.
pub(crate) struct CartAttempts<'a> {
    all: &'a OpenAttempts,
    cart: ReservationId,
    pub(crate) earlier: Vec<u64>,
    pub(crate) present: Option<u64>,
}

impl OpenAttempts {
    pub(crate) fn take(&self, cart: ReservationId) -> CartAttempts<'_> {
        let earlier = self.lock().remove(&cart).unwrap_or_default();
        CartAttempts { all: self, cart, earlier, present: None }
    }

    fn lock(&self) -> MutexGuard<'_, HashMap<ReservationId, Vec<u64>>> {
        self.0.lock().unwrap_or_else(PoisonError::into_inner)
    }
}

impl Drop for CartAttempts<'_> {
    fn drop(&mut self) {
        self.earlier.extend(self.present);
        if self.earlier.is_empty() {
            return;
        }
        let mut all = self.all.lock();
        if let Some(other) = all.keys().next().copied().filter(|_| all.len() >= CARTS_MAX) {
            all.remove(&other);
        }
        all.entry(self.cart).or_default().append(&mut self.earlier);
    }
}
