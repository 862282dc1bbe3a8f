//! The last users who were forgotten. A consumer can send an event back with a nak afterwards, and
//! a `Joined` has no record which would show that its texts must not be stored again.

use sluice_protocol::event::{Event, EventKind};

use super::table::{NotedForgetting, WaitLists};
use crate::vocabulary::image_parts::{ArchivedRowSection, ImageError, damaged_if};
use crate::vocabulary::settings::NOTED_FORGETTINGS_MAX;

impl WaitLists {
    pub(crate) fn note_forgetting(&mut self, user: u64, sequence: u64) {
        if self.forgettings.len() == NOTED_FORGETTINGS_MAX {
            self.forgettings.remove(0);
        }
        self.forgettings.push(NotedForgetting { user, sequence });
    }

    /// Whether this is a `Joined` whose user was forgotten since, or which is too old to know.
    pub(crate) fn may_be_forgotten(&self, event: &Event) -> bool {
        let mut later = self.forgettings.iter().filter(|it| event.sequence <= it.sequence);
        event.kind == EventKind::Joined
            && (later.clone().count() == NOTED_FORGETTINGS_MAX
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
