//! Whether the consumers of a group understand exchanges and transfers.
//!
//! To a consumer that does not, their events look like a return and a further sale, so it would
//! refund and ship twice. The ledger therefore makes none until each group has accepted them.

use sluice_protocol::event::EventKind;
use sluice_protocol::replacement::AcceptReplacementsItem;

use super::ConsumerGroups;
use crate::vocabulary::outcome::{Decision, Outcome};

/// Follows the binding in the appendix of a group that has accepted them.
pub(super) const CONSENT_MARK: &[u8] = b"\xffconsent";

impl ConsumerGroups {
    /// The id of the first group that could mistake the events of an exchange or a transfer.
    pub(crate) fn first_without_consent(&self) -> Option<u32> {
        let kinds =
            [EventKind::Returned, EventKind::Restocked, EventKind::Reserved, EventKind::Confirmed];
        let mistakable = kinds.iter().fold(0, |bits, kind| bits | kind.bit());
        let mut readers = self.iter().filter(|it| it.settings().selected_kinds() & mistakable != 0);
        readers.find(|group| !group.accepts_replacements).map(|group| group.id())
    }

    pub(crate) fn accept_replacements(&mut self, item: &AcceptReplacementsItem) -> Decision {
        let id = self.id_of(item.name)?;
        self.get_mut(id).accepts_replacements = item.accepts();
        Ok(Outcome::Done { sequence: 0 })
    }
}
