//! The names of the drops that the ledger has removed. The rule of a door can outlast its drop, and
//! a door closes the paths of a name that the ledger does not know.

use std::sync::Arc;

use sluice_protocol::drops::{DropTerms, ENDED_DROPS_MAX, EndedDrop, Packed};
use sluice_protocol::sale::SaleName;

/// The oldest is first. An image shares the list until it changes.
#[derive(Clone, Default)]
pub(crate) struct EndedNames(Arc<Vec<(SaleName, EndedDrop)>>);

impl EndedNames {
    pub(super) fn remove(&mut self, name: SaleName) {
        Arc::make_mut(&mut self.0).retain(|(known, _)| *known != name);
    }

    /// A full list loses its oldest name.
    pub(super) fn add(&mut self, name: SaleName, terms: &DropTerms, is_room_off: bool) {
        self.remove(name);
        let has_room = terms.room.is_some();
        // Its paths were closed, as those of an unknown name are.
        if !has_room && terms.needs_ticket {
            return;
        }
        let names = Arc::make_mut(&mut self.0);
        if names.len() == ENDED_DROPS_MAX {
            names.remove(0);
        }
        names.push((name, EndedDrop { was_room_on: has_room && !is_room_off }));
    }

    pub(crate) fn get(&self, name: SaleName) -> Option<EndedDrop> {
        self.0.iter().rfind(|(known, _)| *known == name).map(|(_, ended)| *ended)
    }

    /// An empty list has a section only before others, so that older images keep their bytes.
    pub(crate) fn to_section(&self, is_last: bool) -> Option<Vec<u8>> {
        (!self.0.is_empty() || !is_last).then(|| self.0.to_packed())
    }

    /// `None` if the section is invalid.
    pub(crate) fn from_section(bytes: &[u8]) -> Option<Self> {
        let names = Vec::<(SaleName, EndedDrop)>::from_packed(bytes)?;
        let is_valid =
            names.len() <= ENDED_DROPS_MAX && names.iter().all(|(name, _)| name.is_valid());
        is_valid.then(|| Self(Arc::new(names)))
    }
}
