//! The errors that occur when a stock statement is computed or read.

use std::io;

use sluice_protocol::{ProductId, ReservationId};
use thiserror::Error;

/// The reason why there is no valid statement.
#[derive(Debug, Error)]
#[non_exhaustive]
pub enum StatementIntegrityError {
    /// An event was missing, or the events were not in the order of their sequences.
    #[error("got event {got}, expected event {expected}")]
    OutOfOrder {
        /// The expected sequence.
        expected: u64,
        /// The actual sequence.
        got: u64,
    },
    /// An event cannot follow the earlier events of the same reservation.
    #[error(
        "event {sequence} contradicts earlier events of {id}: request the statement from another \
         node, and report this"
    )]
    ContradictoryEvent {
        /// The sequence of the event.
        sequence: u64,
        /// The reservation.
        id: ReservationId,
    },
    /// The state from which the statement is built contradicts the events after it.
    #[error(
        "the state of {id} contradicts the events after it: request the statement from another \
         node, and report this"
    )]
    InconsistentBase {
        /// The reservation.
        id: ReservationId,
    },
    /// The units of a product do not add up. Either its counters differ from the sum of its
    /// reservations, or its reservations have more units than its stock, or it has reservations but
    /// does not exist.
    #[error(
        "the units of product {product} differ from the sum of its orders: request the \
         statement from another node, and report this"
    )]
    Unbalanced {
        /// The product.
        product: ProductId,
    },
    /// The data is truncated or corrupted, or is not a stock statement.
    #[error("the stock statement is damaged: {0}; request it again")]
    Damaged(&'static str),
    /// Reading the data failed.
    #[error("cannot read the stock statement: {0}; request it again")]
    Io(#[from] io::Error),
}
