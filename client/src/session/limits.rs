//! What a server accepts on one connection.

use sluice_protocol::PROTOCOL_VERSION_MAX;
use sluice_protocol::limits::{
    FRAMES_IN_FLIGHT_MAX, ITEMS_MAX, REQUEST_BODY_MAX, TEXT_REQUEST_BODY_MAX,
};
use sluice_protocol::operation::Operation;

/// The limits of the server for this connection.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) struct ServerLimits {
    /// The version of the protocol.
    pub(crate) version: u8,
    pub(crate) items_max: usize,
    pub(crate) body_max: usize,
    pub(crate) frames_in_flight_max: usize,
}

impl ServerLimits {
    /// The highest limits that the protocol allows.
    pub(crate) const OF_PROTOCOL: Self = Self {
        version: PROTOCOL_VERSION_MAX,
        items_max: ITEMS_MAX,
        body_max: REQUEST_BODY_MAX,
        frames_in_flight_max: FRAMES_IN_FLIGHT_MAX,
    };

    /// Returns how many items a frame of this kind may have, or `None` for kinds without items.
    pub(crate) fn items_max_of(&self, kind: Operation) -> Option<usize> {
        let declared = kind.declaration();
        let fitting = self.body_max.checked_div(declared.item_len)?;
        Some(self.items_max.min(fitting).min(declared.items_max))
    }

    /// Returns the largest body of a request with texts.
    pub(crate) fn text_body_max(&self) -> usize {
        self.body_max.min(TEXT_REQUEST_BODY_MAX)
    }
}
