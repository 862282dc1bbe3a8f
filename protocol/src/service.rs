//! What a door, a connector or a backup tells the leader about itself. It needs version 5 of the
//! protocol.
//!
//! A report has no free text, so no error message can carry a secret into it. This module is
//! internal to Sluice.

use zerocopy::little_endian::{U16, U32, U64};

use crate::group::GroupName;
use crate::request::RequestItem;
use crate::wire_type::layouts;

layouts! {
    /// The health of one service. The leader ignores a kind or a state that it does not know.
    pub struct ServiceItem: Debug, RequestItem {
        /// 1 = door, 2 = sink, 3 = relay, 4 = backup.
        pub kind: u8,
        /// 1 = running, 2 = standing by, 3 = stopped on request, 4 = ended with an error.
        pub state: u8,
        /// The port of a door, or 0.
        pub port: U16,
        /// One bit for each thing that is wrong.
        pub symptoms: U32,
        /// When the certificate of a door expires, or 0.
        pub certificate_until_ms: U64,
        /// When the last backup was stored, or 0.
        pub backup_ms: U64,
        /// The consumer group of a sink or a relay, or zeros.
        pub group: GroupName,
        /// The name of its machine, padded with zeros.
        pub host: [u8; 64],
    }
}
