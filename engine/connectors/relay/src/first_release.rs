//! Deprecated aliases for the names that this crate had in the first release, commit cfa2960.
//!
//! Each module `in_…` contains the old names of one public module, which re-exports them.
//! Deliberately not here: renamed fields, variants and methods of traits. Rust has no aliases for
//! them, so `docs/reference/older-upgrades.md` lists them.

use bytes::Bytes;
use sluice_protocol::renamed;

use crate::{Message, PayloadFormat, RelayError};

pub(crate) mod in_root {
    use sluice_protocol::renamed;

    use crate::{PayloadFormat, RelayCounts, RelayNotice};

    renamed! {
        type Note<'a> = RelayNotice<'a>;
        type Payload = PayloadFormat;
        type Tally = RelayCounts;
    }
}

#[cfg(feature = "nats")]
pub(crate) mod in_nats {
    use sluice_protocol::renamed;

    use crate::nats::{NatsDestination, NatsTarget, NatsTargetError};

    renamed! {
        type Nats = NatsDestination;
        type Target = NatsTarget;
        type TargetError = NatsTargetError;
    }
}

impl PayloadFormat {
    renamed! { fn write(self: Self, message: &Message) -> Bytes = Self::encode; }
}

impl RelayError {
    renamed! { fn is_passing(self: &Self) -> bool = Self::is_transient; }
}
