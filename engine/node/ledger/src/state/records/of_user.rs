//! Finds the records that name a user, who is to be forgotten.

use std::collections::BTreeSet;

use sluice_protocol::ReservationId;
use sluice_protocol::basket::{REASON_CHANGED, line_id};
use sluice_protocol::event::Event;
use sluice_protocol::text::TextFields;

use super::lookup_index::FilterProbe;
use super::row::IdUse;
use super::table::Orders;

impl Orders {
    /// The slots of all records that can have texts of a user. The earlier versions of a hold that
    /// has moved to the user are among them, because they have its note and its keys.
    pub(crate) fn records_of(&self, user: u64) -> Vec<u32> {
        let rows = self.slots_for(FilterProbe::user(user));
        let mut slots = BTreeSet::new();
        for slot in rows.filter(|it| self.get(*it).user == user && self.get(*it).has_buyer()) {
            slots.insert(slot);
            if self.get(slot).is_portion() && self.head_of(slot) == slot {
                slots.extend(self.earlier_versions(slot));
            }
        }
        slots.into_iter().collect()
    }

    /// Whether the record of an event shows that its user was forgotten since it had these texts.
    pub(crate) fn was_forgotten_since(&self, event: &Event, earlier: TextFields<'_>) -> bool {
        let Some(slot) = self.find(event.id.0) else { return false };
        let texts = self.texts().get(slot);
        // A confirm can have brought new keys, but no name or note.
        let has_lost_words = self.lasting_rules().sees_lost_words
            && texts.without_keys() == texts.without_person()
            && earlier.without_keys() != earlier.without_person();
        event.kind.has_user()
            && self.get(slot).user == event.user.0
            && (texts == texts.without_person() || has_lost_words)
    }

    /// The id and the version of each order among these records that another user has begun. A sink
    /// with several databases has its first versions in that user's database.
    pub(crate) fn orders_moved_to(
        &self,
        user: u64,
        slots: &[u32],
    ) -> BTreeSet<(ReservationId, u16)> {
        let orders = slots.iter().map(|slot| self.order(*slot));
        let moved = orders.filter(|order| order.first_user().is_some_and(|first| first != user));
        moved.map(|order| (order.id().into(), order.version())).collect()
    }

    fn earlier_versions(&self, head: u32) -> Vec<u32> {
        let link = self.link_of(head);
        let is_current = self.get(head).reason() != REASON_CHANGED;
        self.versions_before(link.order(), if is_current { link.version() } else { 1 })
    }

    pub(crate) fn versions_before(&self, order: ReservationId, current: u16) -> Vec<u32> {
        let mut slots = Vec::new();
        for version in 1..current {
            let find = |portion| self.find(line_id(order, version, portion).0);
            // The anchor outlives the other portions of its version.
            let portions = (1..=u16::MAX).map_while(find);
            slots.extend(portions.filter(|slot| self.get(*slot).kind() == IdUse::Reserve));
        }
        slots
    }
}
