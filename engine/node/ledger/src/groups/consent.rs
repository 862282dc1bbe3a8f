//! Whether the consumers of a group understand exchanges and transfers.
//!
//! To a consumer that does not, their events look like a return and a further sale, so it would
//! refund and ship twice. The ledger therefore makes none until each group has accepted them.

use sluice_protocol::event::EventType;
use sluice_protocol::replacement::AcceptReplacementsItem;

use super::ConsumerGroups;
use crate::Consumers;
use crate::outcome::{Decision, Outcome, Refusal};

/// Follows the binding in the appendix of a group that has accepted them.
pub(super) const CONSENT_MARK: &[u8] = b"\xffconsent";

impl ConsumerGroups {
    /// The id of the first group that could mistake the events of an exchange or a transfer.
    pub(crate) fn first_without_consent(&self) -> Option<u32> {
        let kinds =
            [EventType::Returned, EventType::Restocked, EventType::Reserved, EventType::Confirmed];
        let mistakable = kinds.iter().fold(0, |bits, kind| bits | kind.bit());
        let mut readers = self.iter().filter(|it| it.settings().selected_kinds() & mistakable != 0);
        readers.find(|group| !group.accepts_replacements).map(|group| group.id())
    }
}

impl Consumers<'_, '_> {
    pub(crate) fn accept_replacements(&mut self, item: &AcceptReplacementsItem) -> Decision {
        let group = self.groups.by_name(item.name).ok_or(Refusal::UnknownGroup)?;
        let id = group.id();
        self.groups.get_mut(id).accepts_replacements = item.accepts();
        Ok(Outcome::Done { sequence: 0 })
    }
}
