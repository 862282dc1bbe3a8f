//! The runtime of the measurements that use the client crate.

use tokio::runtime::Runtime;

use crate::error::BenchError;

/// Creates a runtime that runs the client and the consumer on the calling thread.
pub(crate) fn runtime() -> Result<Runtime, BenchError> {
    let runtime = tokio::runtime::Builder::new_current_thread().enable_all().build();
    runtime.map_err(BenchError::io("starting a runtime"))
}
