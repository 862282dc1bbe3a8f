//! The changes that were made to a drop, for people. No rule of the ledger reads them.

use std::iter::from_fn;

use super::{DropNotice, DropTerms, Packed, SteerAction, WithAddedSettings};
use crate::packed;

/// The most bytes of the name of an author. A longer name is cut.
pub(super) const AUTHOR_MAX: usize = 64;

/// The most bytes of the summary of a change.
pub const SUMMARY_MAX: usize = 2048;

/// A longer history loses its oldest edits. This much fits into one reply.
const HISTORY_BYTES_MAX: usize = 96 << 10;

packed! {
    /// The newest edits of a drop.
    #[derive(Default)]
    pub struct DropHistory {
        /// The number of earlier edits.
        pub forgotten: u64,
        /// Each edit is packed, and the oldest is first.
        pub bytes: Vec<u8>,
    }

    pub struct DropEdit {
        pub time_ms: u64,
        /// An account or a person. Empty if the request has named none.
        pub author: String,
        pub kind: EditKind,
    }
}

#[derive(Clone, Debug, PartialEq, Eq)]
pub enum EditKind {
    /// A change in the words of its sender.
    Summary(String),
    /// The terms before and after any other change, without their slots and added settings.
    Terms(Box<(DropTerms, DropTerms)>),
    /// A trial is without its testers, who can ask to be forgotten.
    Steering(SteerAction),
    /// A restored cluster has resumed. It lacks the edits since its backup.
    Restore,
}

impl DropHistory {
    pub fn push(&mut self, edit: &DropEdit) {
        edit.pack(&mut self.bytes);
        let mut kept = &self.bytes[..];
        while kept.len() > HISTORY_BYTES_MAX && DropEdit::unpack(&mut kept).is_some() {
            self.forgotten = self.forgotten.saturating_add(1);
        }
        self.bytes = kept.to_vec();
    }

    /// The oldest comes first.
    pub fn edits(&self) -> impl Iterator<Item = DropEdit> {
        let mut rest = &self.bytes[..];
        from_fn(move || DropEdit::unpack(&mut rest))
    }

    pub fn is_valid(&self) -> bool {
        self.bytes.len() <= HISTORY_BYTES_MAX
    }
}

impl EditKind {
    pub fn of_terms(before: &DropTerms, after: &DropTerms) -> Self {
        let mut both = [before.clone(), after.clone()];
        both.iter_mut().for_each(|terms| terms.calendar.slots.clear());
        both.iter_mut().for_each(DropTerms::clear_added_settings);
        Self::Terms(Box::new(both.into()))
    }

    pub fn of_steering(mut action: SteerAction) -> Self {
        if let SteerAction::BeginTrial { testers, .. } = &mut action {
            testers.clear();
        }
        Self::Steering(action)
    }
}

impl Packed for EditKind {
    fn pack(&self, out: &mut Vec<u8>) {
        match self.clone() {
            Self::Summary(text) => (0_u8, text).pack(out),
            Self::Terms(both) => (1_u8, *both).pack(out),
            Self::Steering(action) => (2_u8, DropNotice::Steering(action)).pack(out),
            Self::Restore => out.push(3),
        }
    }

    fn unpack(bytes: &mut &[u8]) -> Option<Self> {
        match u8::unpack(bytes)? {
            0 => Packed::unpack(bytes).map(Self::Summary),
            1 => Packed::unpack(bytes).map(Box::new).map(Self::Terms),
            2 => match DropNotice::unpack(bytes)? {
                DropNotice::Steering(action) => Some(Self::Steering(action)),
                _ => None,
            },
            3 => Some(Self::Restore),
            _ => None,
        }
    }
}

pub(super) fn author_field(name: &str) -> [u8; AUTHOR_MAX] {
    let mut field = [0; AUTHOR_MAX];
    let len = name.len().min(AUTHOR_MAX);
    field[..len].copy_from_slice(&name.as_bytes()[..len]);
    field
}

/// The field can end within a character.
pub(super) fn author_of(field: &[u8; AUTHOR_MAX]) -> &str {
    field.utf8_chunks().next().map_or("", |chunk| chunk.valid().trim_end_matches('\0'))
}
