//! The error of a door and of its commands.

use thiserror::Error;

/// Why a door cannot start, or a command has failed.
#[derive(Debug, Error)]
pub enum DoorError {
    /// A setting is wrong. The message says what to change.
    #[error("{0}")]
    Setting(String),
    /// The cluster has refused a step. The message says why.
    #[error("{0}")]
    Refused(String),
    /// The cluster has not answered.
    #[error(transparent)]
    Cluster(#[from] sluice_client::Error),
}
