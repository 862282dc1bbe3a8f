//! What a restored cluster finds at the addresses of the cluster that it replaces. It needs
//! version 3 of the protocol.
//!
//! This module is internal to Sluice.

use zerocopy::FromZeros;

use crate::Answer;
use crate::request::RequestItem;
use crate::wire_type::{flags_where, layouts};

/// The most rows in the reply to CheckOldNodes.
pub const OLD_NODES_MAX: usize = 256;

/// Stands for the addresses of old nodes that the backup does not name.
pub const UNKNOWN_NODES: &str = "unknown";

layouts! {
    /// Asks for a new check.
    pub struct CheckOldNodesItem: Debug, RequestItem {
        reserved: [u8; 8] as WireForm::Reserved,
    }

    /// One address of the old cluster. A row without a flag was not reached.
    pub struct OldNodeReply: Debug {
        /// a = the fingerprint of all addresses that were not reached, or 0 if there are none.
        pub answer: Answer,
        flags: u8 {
            /// A node of the old cluster answers, or one of another restore of it.
            const FLAG_ANSWERS: u8 = 1;
            /// A node of the new cluster, or one without data, has the address now.
            const FLAG_REPLACED: u8 = 2;
        },
        reserved: [u8; 7] as WireForm::Reserved,
        /// The address as host:port, or `unknown`. UTF-8, padded with zeros.
        address: [u8; 256],
        /// What was found there, for people. UTF-8, padded with zeros.
        detail: [u8; 128],
    }
}

/// What a check has found at one address. The most important state comes first.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, strum::IntoStaticStr)]
#[strum(serialize_all = "snake_case")]
pub enum OldNodeState {
    /// An old node runs, so the restored cluster must not sell.
    Answers,
    /// The node may be gone, or only cut off. An operator must decide.
    NotReached,
    /// The address now belongs to the restored cluster.
    Replaced,
}

impl Default for CheckOldNodesItem {
    fn default() -> Self {
        Self::new_zeroed()
    }
}

impl OldNodeReply {
    /// Creates the row. Texts that are too long are cut.
    pub fn new(answer: Answer, state: OldNodeState, address: &str, detail: &str) -> Self {
        let flags = flags_where([
            (state == OldNodeState::Answers, FLAG_ANSWERS.into()),
            (state == OldNodeState::Replaced, FLAG_REPLACED.into()),
        ]);
        let address = padded(address);
        let detail = padded(detail);
        Self { answer, flags: flags as u8, reserved: [0; 7], address, detail }
    }

    /// What the check has found.
    pub fn state(&self) -> OldNodeState {
        if self.flags & FLAG_ANSWERS != 0 {
            return OldNodeState::Answers;
        }
        if self.flags & FLAG_REPLACED != 0 {
            return OldNodeState::Replaced;
        }
        OldNodeState::NotReached
    }

    /// The address as host:port, or [`UNKNOWN_NODES`].
    pub fn address(&self) -> &str {
        unpadded(&self.address)
    }

    /// What was found at the address, for people.
    pub fn detail(&self) -> &str {
        unpadded(&self.detail)
    }

    /// The value with which Resume declares all nodes gone that were not reached.
    pub fn fingerprint(&self) -> u64 {
        self.answer.numbers()[0]
    }
}

impl Answer {
    /// The wait in `Busy` while a cluster sells nothing because another one has the same stock, in
    /// milliseconds. No other cause has this wait.
    #[doc(hidden)]
    pub const FENCED_RETRY_MS: u32 = 1900;
}

fn padded<const LEN: usize>(text: &str) -> [u8; LEN] {
    let mut bytes = [0; LEN];
    let len = text.floor_char_boundary(LEN);
    bytes[..len].copy_from_slice(&text.as_bytes()[..len]);
    bytes
}

fn unpadded(bytes: &[u8]) -> &str {
    std::str::from_utf8(bytes).unwrap_or_default().trim_end_matches('\0')
}
