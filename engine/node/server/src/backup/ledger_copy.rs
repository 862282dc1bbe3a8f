//! Loads the ledger from the bytes of a backup, for a command that reads it or tries something out.

use std::io::Read;

use sluice_core::hash_key::HashKey;
use sluice_protocol::ClusterId;
use sluice_storage::recovery::on_two_threads;
use sluice_storage::rescue::backup_file::{BackupReader, BackupRecord};

use super::restore::{RescueError, random};

pub use sluice_core::ledger::image::{Books, MovementKind};
pub use sluice_core::ledger::{ClaimStanding, Ledger, PaymentAnswer, PaymentClaim};

/// Returns the cluster too. The ledger has no secrets.
///
/// # Errors
/// The backup is incomplete, damaged or too new.
pub fn read(input: impl Read) -> Result<(ClusterId, Ledger), RescueError> {
    let (mut reader, header) = BackupReader::start(input)?;
    let mut failure = Ok(());
    let sections = std::iter::from_fn(|| match reader.read() {
        Ok(Some(BackupRecord::Section(section))) => Some(section),
        other => {
            failure = other.map(drop);
            None
        }
    });
    let sections: Vec<_> = sections.collect();
    failure?;
    let parts = sections.iter().map(Vec::as_slice);
    let ledger = Ledger::from_sections_with(parts, 0, HashKey::new(random()), on_two_threads)?;
    Ok((header.cluster, ledger))
}
