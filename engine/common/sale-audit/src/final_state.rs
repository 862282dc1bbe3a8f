//! Reads the final state from the engine after a run: the state of each id, and the units of each
//! product.
//!
//! Deliberately not here: the comparison with the answers that clients received (`checks`).

use std::cell::RefCell;
use std::collections::BTreeMap;

use sluice_client::{
    Client, Error, LedgerPosition, ProductId, Reservation, ReservationState, UserId,
};

use super::rules::BookedUnits;
use super::{AuditLog, RequestIndex};

/// Most ids are unknown, and need less memory after their conversion. So they are read in parts.
const IDS_PER_READ: usize = 4096;

/// The final state of one id, as the engine reports it.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct FinalReservation {
    /// The state of the order or stock change.
    pub state: ReservationState,
    /// The product.
    pub product: ProductId,
    /// The user that the units were held for.
    pub user: UserId,
    /// The number of units.
    pub quantity: u32,
    /// The sequence of the event that led to this state. 0 if the engine has not yet written that
    /// event.
    pub sequence: u64,
    /// The deadline of the hold in ledger milliseconds. 0 if the units are not held.
    pub deadline_ms: u64,
    /// The ledger time at which the hold ended, in milliseconds. 0 while the units are held.
    pub ended_ms: u64,
    /// The log index and ledger time at which this state was read.
    pub at: LedgerPosition,
}

impl From<Reservation> for FinalReservation {
    fn from(reservation: Reservation) -> Self {
        Self {
            state: reservation.state,
            product: reservation.product,
            user: reservation.user,
            quantity: reservation.quantity,
            sequence: reservation.sequence,
            deadline_ms: reservation.deadline_ms,
            ended_ms: reservation.ended_ms,
            at: reservation.at,
        }
    }
}

impl FinalReservation {
    /// Whether the deadline has passed, but the engine has not yet written the expiry. The product
    /// still counts the units as held.
    pub(super) fn is_overdue(&self) -> bool {
        self.state == ReservationState::Expired && self.sequence == 0
    }
}

/// The final state of all ids and products of an audit.
#[derive(Clone, Debug, Default)]
pub struct FinalState {
    /// The state of each id, in the order of the audit log. `None` if the engine does not know the
    /// id.
    pub reservations: Vec<Option<Box<FinalReservation>>>,
    /// Those products of the log that exist.
    pub products: BTreeMap<ProductId, BookedUnits>,
}

impl FinalState {
    /// The state of one id. `None` if the engine does not know it.
    pub fn of(&self, request: RequestIndex) -> Option<&FinalReservation> {
        self.reservations[request.0 as usize].as_deref()
    }
}

/// Reads all ids and products of a log, and repeats the read until the products are the same before
/// and after it. A cart can have holds that no answer has named. So the log gets the ids of each
/// cart up to the first unused one.
///
/// The caller must stop all changes first. Holds that expire during a read cause one more read.
///
/// The products count as the same if their unit counts are equal. The log indexes are not compared.
/// An idle node writes a time entry each second, so a long read would never start and end at the
/// same index.
///
/// # Errors
/// No answer came within the client's deadline.
pub async fn read_final_state(
    client: &Client,
    log: &RefCell<AuditLog>,
) -> Result<FinalState, Error> {
    let products = log.borrow().products();
    let mut before = read_products(client, &products).await?;
    loop {
        let reservations = read_reservations(client, log).await?;
        let after = read_products(client, &products).await?;
        if before == after {
            return Ok(FinalState { reservations, products: after });
        }
        before = after;
    }
}

async fn read_products(
    client: &Client,
    products: &[ProductId],
) -> Result<BTreeMap<ProductId, BookedUnits>, Error> {
    let mut found = BTreeMap::new();
    for product in products {
        found.extend(client.product(*product).await?.map(|it| (*product, (&it).into())));
    }
    Ok(found)
}

async fn read_reservations(
    client: &Client,
    log: &RefCell<AuditLog>,
) -> Result<Vec<Option<Box<FinalReservation>>>, Error> {
    let mut reservations = Vec::with_capacity(log.borrow().id_count());
    while reservations.len() < log.borrow().id_count() {
        let ids: Vec<_> = {
            let unread = &log.borrow().requests[reservations.len()..];
            unread.iter().take(IDS_PER_READ).map(|request| request.id).collect()
        };
        for found in client.reservations_by_id(&ids).await? {
            let order = RequestIndex(reservations.len() as u32);
            let mut log = log.borrow_mut();
            if let Some(link) = log.request(order).cart.filter(|_| found.is_some()) {
                log.order_of(order, link.number + 1);
            }
            reservations.push(found.map(|found| Box::new(found.into())));
        }
    }
    Ok(reservations)
}
