//! The dead letters of a group: events whose delivery failed too often or permanently.
//!
//! A dead letter is parked until an operator redrives or drops it. Each redrive gets the next
//! redrive number. A dead letter can be removed before the cursor of its partition has passed it.
//! In this case the group remembers its sequence, because the event would otherwise look
//! unacknowledged and be delivered again. The group forgets the sequence when the cursors of all
//! partitions have passed it, or after a seek.
//!
//! Deliberately not here: when a delivery becomes a dead letter (`commands`).

use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;

use sluice_protocol::Texts;
use sluice_protocol::event::{Event, EventRecord};

use super::{ConsumerGroups, DEAD_LETTERS_MAX};

/// A dead letter.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct GroupDeadLetter {
    /// The event, without the fields that belong to one delivery.
    pub event: EventRecord,
    /// The texts of the event.
    pub texts: Arc<Texts>,
    /// The number of failed deliveries.
    pub attempts: u32,
    /// The ledger time in milliseconds at which the event last became a dead letter.
    pub parked_ms: u64,
    /// The cause that the consumer reported.
    pub cause: u32,
    /// The number of its last redrive. 0 while it is parked.
    pub redrive: u64,
}

/// All dead letters of a group.
#[derive(Clone, Debug, Default)]
pub(super) struct DeadLetterQueue {
    dead_letters: BTreeMap<u64, GroupDeadLetter>,
    /// The sequences of redriven dead letters, by redrive number.
    redrive_order: BTreeMap<u64, u64>,
    /// The remembered sequences of removed dead letters. They are greater than the lowest cursor of
    /// the group.
    removed: BTreeSet<u64>,
    /// The last redrive number that was used.
    last_redrive: u64,
}

impl ConsumerGroups {
    /// Removes the texts of a user from all dead letters. Returns how many had any.
    pub(crate) fn erase_dead_letters(&mut self, is_own: impl Fn(&Event) -> bool) -> u64 {
        let mut found = Vec::new();
        for group in self.iter() {
            for (sequence, letter) in &group.dead_letters.dead_letters {
                let event = letter.event.event();
                let texts = letter.texts.fields();
                if event.is_some_and(|it| it.kind.has_user() && is_own(&it))
                    && texts != texts.without_person()
                {
                    found.push((group.id(), *sequence, Texts::from(texts.without_person())));
                }
            }
        }
        let erased = found.len() as u64;
        for (group, sequence, texts) in found {
            let queue = Arc::make_mut(&mut self.get_mut(group).dead_letters);
            queue.dead_letters.get_mut(&sequence).expect("it was found").texts = texts.into();
        }
        erased
    }
}

impl DeadLetterQueue {
    /// Restores the state from an image. Returns `None` if the state is invalid, which means that
    /// no sequence of commands can produce it.
    pub(super) fn restore(
        dead_letters: Vec<GroupDeadLetter>,
        removed: &[u64],
        last_redrive: u64,
    ) -> Option<Self> {
        let mut restored = Self { last_redrive, ..Self::default() };
        for dead_letter in dead_letters {
            let sequence = dead_letter.event.sequence();
            let is_ascending =
                restored.dead_letters.last_key_value().is_none_or(|(last, _)| *last < sequence);
            if !is_ascending || dead_letter.redrive > last_redrive {
                return None;
            }
            if dead_letter.redrive != 0
                && restored.redrive_order.insert(dead_letter.redrive, sequence).is_some()
            {
                return None;
            }
            restored.dead_letters.insert(sequence, dead_letter);
        }
        for &sequence in removed {
            let is_ascending = restored.removed.last().is_none_or(|last| *last < sequence);
            if !is_ascending || restored.dead_letters.contains_key(&sequence) {
                return None;
            }
            restored.removed.insert(sequence);
        }
        (restored.dead_letters.len() + restored.removed.len() <= DEAD_LETTERS_MAX)
            .then_some(restored)
    }

    pub(super) fn len(&self) -> usize {
        self.dead_letters.len()
    }

    pub(super) fn last_redrive(&self) -> u64 {
        self.last_redrive
    }

    pub(super) fn get(&self, sequence: u64) -> Option<&GroupDeadLetter> {
        self.dead_letters.get(&sequence)
    }

    /// The dead letters from this sequence on, in ascending order.
    pub(super) fn starting_at(&self, sequence: u64) -> impl Iterator<Item = &GroupDeadLetter> {
        self.dead_letters.range(sequence..).map(|(_, dead_letter)| dead_letter)
    }

    /// The redriven dead letters with a redrive number above `after`, in ascending order.
    pub(super) fn redriven_after(&self, after: u64) -> impl Iterator<Item = &GroupDeadLetter> {
        let later = after.checked_add(1).map(|first| self.redrive_order.range(first..));
        later.into_iter().flatten().map(|(_, sequence)| &self.dead_letters[sequence])
    }

    /// The remembered sequences of removed dead letters, in ascending order.
    pub(super) fn removed(&self) -> impl Iterator<Item = u64> {
        self.removed.iter().copied()
    }

    /// Whether the event is a dead letter, or a removed one whose sequence is still remembered.
    pub(super) fn skips_as_dead_letter(&self, sequence: u64) -> bool {
        self.dead_letters.contains_key(&sequence) || self.removed.contains(&sequence)
    }

    /// Whether another dead letter can be added.
    pub(super) fn has_capacity(&self) -> bool {
        self.dead_letters.len() + self.removed.len() < DEAD_LETTERS_MAX
    }

    /// Adds a dead letter in the parked state. Replaces an existing dead letter with the same
    /// sequence.
    pub(super) fn park(&mut self, dead_letter: GroupDeadLetter) {
        let replaced = self.dead_letters.insert(dead_letter.event.sequence(), dead_letter);
        self.redrive_order.remove(&replaced.map_or(0, |replaced| replaced.redrive));
    }

    /// Redrives a dead letter, which must exist.
    pub(super) fn redrive(&mut self, sequence: u64) {
        self.last_redrive += 1;
        let dead_letter = self.dead_letters.get_mut(&sequence).expect("it was found before");
        self.redrive_order.remove(&dead_letter.redrive);
        dead_letter.redrive = self.last_redrive;
        self.redrive_order.insert(self.last_redrive, sequence);
    }

    /// Removes a dead letter, which must exist. Remembers its sequence if the cursor of its
    /// partition is before it.
    pub(super) fn remove(&mut self, sequence: u64, cursor: u64) {
        let dead_letter = self.dead_letters.remove(&sequence).expect("it was found before");
        self.redrive_order.remove(&dead_letter.redrive);
        if sequence > cursor {
            self.removed.insert(sequence);
        }
    }

    /// Whether any remembered sequence is at or before `upto`.
    pub(super) fn has_removed_upto(&self, upto: u64) -> bool {
        self.removed.first().is_some_and(|first| *first <= upto)
    }

    /// Forgets the remembered sequences at or before `upto`.
    pub(super) fn forget_removed(&mut self, upto: u64) {
        while self.has_removed_upto(upto) {
            self.removed.pop_first();
        }
    }
}
