//! Says which texts from before a forgetting must no longer be used. Events and saved states keep
//! them. `docs/reference/buyer-keys.md` has the rule.

use std::collections::BTreeMap;

use sluice_protocol::definition::Definition;
use sluice_protocol::event::{Event, EventKind};
use sluice_protocol::text::TextFields;
use sluice_protocol::{ReservationId, ReservationState, UserId};

use super::entry::StatementEntry;

/// The forgettings among some events, which can be added in any order.
#[doc(hidden)]
#[derive(Clone, Debug, Default)]
pub struct Forgettings {
    /// The sequence of the last forgetting of each user.
    pub users: BTreeMap<UserId, u64>,
    /// For each order that has moved to such a user, this sequence and the version at that time.
    pub orders: BTreeMap<ReservationId, (u64, u16)>,
}

impl Forgettings {
    pub fn is_empty(&self) -> bool {
        self.users.is_empty() && self.orders.is_empty()
    }

    pub fn add(&mut self, event: &Event, texts: TextFields<'_>) {
        if event.kind == EventKind::TermsChanged {
            self.add_definition(event.sequence, texts.note);
        }
    }

    pub fn add_definition(&mut self, sequence: u64, definition: &[u8]) {
        match Definition::decode(definition) {
            Some(Definition::Forgotten(item)) => {
                let last = self.users.entry(item.user()).or_default();
                *last = sequence.max(*last);
            }
            Some(Definition::ForgottenVersions(item)) => {
                self.add_order(item.id(), sequence, item.version());
            }
            _ => {}
        }
    }

    pub fn add_order(&mut self, order: ReservationId, sequence: u64, version: u16) {
        let last = self.orders.entry(order).or_default();
        *last = (sequence, version).max(*last);
    }

    /// Whether a user was forgotten after the event with this sequence.
    pub fn covers_user(&self, user: UserId, sequence: u64) -> bool {
        self.users.get(&user).is_some_and(|last| sequence < *last)
    }

    /// Whether a reservation has lost its name, note and keys since its last event.
    pub fn covers(&self, entry: &StatementEntry, texts: TextFields<'_>) -> bool {
        let (order, own) =
            texts.link().map_or((entry.id, 1), |(link, _)| (link.order(), link.version()));
        let precedes = |(last, version): &(u64, u16)| entry.sequence < *last && own < *version;
        // A sale with this id is an earlier purchase, and no earlier version.
        let is_earlier_version = entry.state != ReservationState::Confirmed
            && self.orders.get(&order).is_some_and(precedes);
        is_earlier_version || self.covers_user(entry.user, entry.sequence)
    }
}
