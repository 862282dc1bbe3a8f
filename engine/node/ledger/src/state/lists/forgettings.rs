//! The last users who were forgotten. Stored events still have their texts, which no reader may
//! get. And a consumer can send an event back with a nak, whose texts must not be stored again.

use std::hash::Hasher;

use siphasher::sip::SipHasher13;
use sluice_protocol::event::{Event, EventKind};
use sluice_protocol::{ReservationId, UserId};

use super::table::{NotedForgetting, WaitLists};
use crate::vocabulary::formats::Rules;
use crate::vocabulary::image_parts::{ArchivedRowSection, ImageError, damaged_if};
use crate::vocabulary::settings::NOTED_FORGETTINGS_MAX;

/// So many were noted before format 7.
const OLD_FORGETTINGS_MAX: usize = 4096;

/// Stands for the former owner of an order that has moved to a forgotten user. She is forgotten in
/// this order, and in no other.
pub fn owner_of_version(id: ReservationId, user: UserId) -> u64 {
    let mut hasher = SipHasher13::new();
    hasher.write(&id.0.to_le_bytes());
    hasher.write(&user.0.to_le_bytes());
    hasher.finish()
}

fn forgettings_max(rules: &Rules) -> usize {
    if rules.hides_forgotten { NOTED_FORGETTINGS_MAX } else { OLD_FORGETTINGS_MAX }
}

impl WaitLists {
    pub(crate) fn note_forgetting(&mut self, user: u64, sequence: u64, rules: &Rules) {
        if self.forgettings.len() == forgettings_max(rules) {
            self.forgettings.remove(0);
        }
        self.forgettings.push(NotedForgetting { user, sequence });
    }

    pub(crate) fn forgettings(&self) -> &[NotedForgetting] {
        &self.forgettings
    }

    /// Whether this is a `Joined` whose user was forgotten since, or which is too old to know.
    pub(crate) fn may_be_forgotten(&self, event: &Event, rules: &Rules) -> bool {
        let mut later = self.forgettings.iter().filter(|it| event.sequence <= it.sequence);
        event.kind == EventKind::Joined
            && (later.clone().count() == forgettings_max(rules)
                || later.any(|it| it.user == event.user.0))
    }

    pub(crate) fn load_forgettings(
        &mut self,
        index: u64,
        section: &ArchivedRowSection<'_, NotedForgetting>,
    ) -> Result<(), ImageError> {
        section.check_position(index, self.forgettings.len() as u32)?;
        for row in section.rows.iter() {
            self.forgettings
                .push(NotedForgetting { user: row.user.into(), sequence: row.sequence.into() });
        }
        damaged_if(
            self.forgettings.len() > NOTED_FORGETTINGS_MAX,
            "it has too many forgotten users",
        )
    }
}
