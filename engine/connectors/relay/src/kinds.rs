//! The kinds of events that a relay publishes.

use sluice_client::{Delivery, EventKind};

/// A set of kinds. [`Self::ALL`] also has those that later releases add.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) struct RelayedKinds(u32);

impl RelayedKinds {
    pub(crate) const ALL: Self = Self(u32::MAX);

    /// An empty list selects all kinds.
    pub(crate) fn new(kinds: &[EventKind]) -> Self {
        kinds.iter().map(|kind| kind.bit()).reduce(|mask, bit| mask | bit).map_or(Self::ALL, Self)
    }

    pub(crate) fn contains(self, kind: EventKind) -> bool {
        self.0 & kind.bit() != 0
    }

    /// What to tell the operator if this is a refund that the relay leaves out. Nobody guesses its
    /// kind, and it stands for money.
    pub(crate) fn missed_refund(self, delivery: &Delivery) -> Option<String> {
        let event = delivery.event();
        if self.contains(event.kind) {
            return None;
        }
        let refund = event.refund_due(delivery.texts())?;
        Some(format!(
            "left out event {}, the refund of payment {:?}. To get refunds, add terms-changed to \
             --kinds",
            event.sequence, refund.payment
        ))
    }

    /// The part of a destination's identity. Stored bindings depend on this text.
    pub(crate) fn selection(self) -> String {
        format!(" kinds {}", self.0)
    }

    /// The sorted names with commas, or `None` for all kinds. Brokers store this text.
    pub(crate) fn names(self) -> Option<String> {
        let kinds = EventKind::ALL.iter().filter(|kind| self.contains(**kind));
        let mut names: Vec<&str> = kinds.map(|kind| kind.name()).collect();
        names.sort_unstable();
        (self != Self::ALL).then(|| names.join(","))
    }
}
