//! The errors that end a catch-up.

use sluice_client::{ClusterId, Error, ProductKey};

use super::error::ComparisonError;
use crate::shard::Shard;

/// Why a catch-up has stopped.
#[derive(Debug)]
pub enum CatchUpError {
    /// The cluster was never restored.
    NotRestored,
    /// The tables belong to this cluster, which the restored one does not continue.
    OtherCluster(Shard, ClusterId),
    /// The tables have orders of these products, which the cluster lacks. Nothing was changed.
    MissingProducts(Vec<ProductKey>),
    /// A sink of the lost cluster still writes.
    StillWritten,
    /// A request to the servers has failed.
    Server(Error),
    /// The database has failed.
    Database(Shard, ComparisonError),
}

impl From<Error> for CatchUpError {
    fn from(error: Error) -> Self {
        Self::Server(error)
    }
}
