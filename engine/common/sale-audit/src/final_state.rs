//! Reads the final state from the engine after a run: the state of each id, and the units of each
//! product.
//!
//! Deliberately not here: the comparison with the answers that clients received (`checks`).

use std::cell::RefCell;

use sluice_client::{
    Client, Error, LedgerPosition, Product, ProductId, Reservation, ReservationId,
    ReservationState, UserId,
};

use super::{AuditLog, RequestIndex};

/// Most ids are unknown, and need less memory after their conversion. So they are read in parts.
const IDS_PER_READ: usize = 4096;

/// The final state of one id, as the engine reports it.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct FinalReservation {
    /// The state of the reservation or stock change.
    pub state: ReservationState,
    /// The product.
    pub product: ProductId,
    /// The user that the units were reserved for.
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

/// The final unit counts of one product, as the engine reports them.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct FinalProduct {
    /// The product.
    pub product: ProductId,
    /// All units: free, held and sold.
    pub stock: u64,
    /// Units that can be reserved.
    pub free: u64,
    /// Units of held reservations.
    pub held: u64,
    /// Units of confirmed reservations.
    pub sold: u64,
    /// The log index and ledger time at which these counts were read.
    pub at: LedgerPosition,
}

impl From<Product> for FinalProduct {
    fn from(product: Product) -> Self {
        let Product { id, stock, free, held, sold, at, .. } = product;
        Self { product: id, stock, free, held, sold, at }
    }
}

impl FinalProduct {
    /// The product and its unit counts. The read position is left out.
    fn units(&self) -> (ProductId, u64, u64, u64, u64) {
        (self.product, self.stock, self.free, self.held, self.sold)
    }
}

/// The final state of all ids and products of an audit.
#[derive(Clone, Debug, Default)]
pub struct FinalState {
    /// The state of each id, in the order of the given ids. `None` if the engine does not know the
    /// id.
    pub reservations: Vec<Option<Box<FinalReservation>>>,
    /// Those of the given products that exist.
    pub products: Vec<FinalProduct>,
}

/// Reads all ids and products, and repeats the read until the products are the same before and
/// after it.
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
    ids: &[ReservationId],
    products: &[ProductId],
) -> Result<FinalState, Error> {
    read_until_unchanged(client, products, || read_reservations(client, ids)).await
}

/// Like [`read_final_state`], with its errors, for all ids and products of a log. A cart can have
/// holds that no answer has named. So the log gets the ids of each cart up to the first unused one.
pub async fn read_final_state_of(
    client: &Client,
    log: &RefCell<AuditLog>,
) -> Result<FinalState, Error> {
    let products = log.borrow().products();
    read_until_unchanged(client, &products, || read_orders(client, log)).await
}

async fn read_orders(
    client: &Client,
    log: &RefCell<AuditLog>,
) -> Result<Vec<Option<Box<FinalReservation>>>, Error> {
    let mut reservations = Vec::new();
    loop {
        let ids: Vec<_> =
            log.borrow().requests[reservations.len()..].iter().map(|it| it.id).collect();
        if ids.is_empty() {
            return Ok(reservations);
        }
        for found in read_reservations(client, &ids).await? {
            let order = RequestIndex(reservations.len() as u32);
            let mut log = log.borrow_mut();
            if let Some(link) = log.request(order).cart.filter(|_| found.is_some()) {
                log.order_of(order, link.number + 1);
            }
            reservations.push(found);
        }
    }
}

async fn read_until_unchanged<Read>(
    client: &Client,
    products: &[ProductId],
    read_ids: impl Fn() -> Read,
) -> Result<FinalState, Error>
where
    Read: Future<Output = Result<Vec<Option<Box<FinalReservation>>>, Error>>,
{
    let mut before = read_products(client, products).await?;
    loop {
        let reservations = read_ids().await?;
        let after = read_products(client, products).await?;
        let is_unchanged = before.len() == after.len()
            && before.iter().zip(&after).all(|(old, new)| old.units() == new.units());
        if is_unchanged {
            return Ok(FinalState { reservations, products: after });
        }
        before = after;
    }
}

async fn read_products(
    client: &Client,
    products: &[ProductId],
) -> Result<Vec<FinalProduct>, Error> {
    let mut found = Vec::new();
    for product in products {
        found.extend(client.product(*product).await?.map(FinalProduct::from));
    }
    Ok(found)
}

async fn read_reservations(
    client: &Client,
    ids: &[ReservationId],
) -> Result<Vec<Option<Box<FinalReservation>>>, Error> {
    let mut reservations = Vec::with_capacity(ids.len());
    for ids in ids.chunks(IDS_PER_READ) {
        let found = client.reservations_by_id(ids).await?;
        reservations.extend(found.into_iter().map(|found| Some(Box::new(found?.into()))));
    }
    Ok(reservations)
}
