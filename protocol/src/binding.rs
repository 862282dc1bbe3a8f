//! The *binding* of a consumer group: the destination to which its connectors deliver. It needs
//! version 3 of the protocol.
//!
//! The ledger only stores a binding, and replaces it atomically. The connectors compare it with
//! their own destination. This module is internal to Sluice.

use zerocopy::FromZeros;
use zerocopy::little_endian::{U32, U64};

use crate::group::GroupName;
use crate::request::RequestItem;
use crate::response::Answer;
use crate::wire_type::layouts;

/// The longest label of a destination, in bytes.
pub const LABEL_LEN_MAX: usize = 160;

layouts! {
    /// The destination of a consumer group. The numbers are hashes that a connector has chosen, and
    /// 0 if it does not know them. All bytes are zero if the group has no destination.
    pub struct DestinationRecord: Debug {
        /// The kind and the name of the destination, without its host and its login.
        pub name: U64,
        /// The hosts through which a connector has last reached it.
        pub address: U64,
        /// The id that the destination reports, through whichever host it is reached.
        pub server: U64,
        /// The events that the connector passes on.
        pub selection: U64,
        /// Describes it for people: UTF-8, padded with zeros.
        pub label: [u8; LABEL_LEN_MAX],
    }

    /// Replaces the destination of a consumer group.
    pub struct BindGroupItem: Debug, RequestItem {
        /// The name of the group.
        pub name: GroupName,
        /// The version of the binding that is replaced.
        pub version: U64,
        pub flags: U32 {
            /// Replace it only if the group has no members.
            pub const BIND_IF_IDLE: u32 = 1;
        },
        reserved: [u8; 4] as WireForm::Reserved,
        /// The new destination.
        pub destination: DestinationRecord,
    }

    /// The reply to QueryBinding.
    pub struct BindingReply: Debug {
        /// `Done` with a = the version of the binding, which is 0 before its first change, b = the
        /// number of members, c = 1 if all nodes can store bindings, aux = 1 if the group
        /// accepts exchanges and transfers. Or `UnknownGroup`.
        pub answer: Answer,
        /// The destination.
        pub destination: DestinationRecord,
    }
}

/// The start of the label of an order table in PostgreSQL. Stored bindings depend on it.
pub const POSTGRES_LABEL: &str = "PostgreSQL table";

/// The same in MySQL.
pub const MYSQL_LABEL: &str = "MySQL table";

impl Default for DestinationRecord {
    fn default() -> Self {
        Self::new_zeroed()
    }
}

impl DestinationRecord {
    /// Creates a record with only a name and a label. A label that is too long loses its end.
    pub fn new(name: u64, label: &str) -> Self {
        let mut record = Self { name: name.into(), ..Self::default() };
        let len = label.floor_char_boundary(LABEL_LEN_MAX);
        record.label[..len].copy_from_slice(&label.as_bytes()[..len]);
        record
    }

    /// Whether this is a destination.
    pub fn is_bound(&self) -> bool {
        self.name.get() != 0
    }

    /// The label, without control characters.
    pub fn label(&self) -> String {
        String::from_utf8_lossy(&self.label).replace(char::is_control, "")
    }
}

impl BindGroupItem {
    /// Creates the item.
    pub fn new(name: GroupName, version: u64, destination: DestinationRecord) -> Self {
        Self { name, version: version.into(), flags: U32::ZERO, reserved: [0; 4], destination }
    }

    /// Sets [`BIND_IF_IDLE`].
    pub fn if_idle(self) -> Self {
        Self { flags: BIND_IF_IDLE.into(), ..self }
    }
}
