//! Hides forgotten customers from each later reader of the events. The event files keep the texts
//! until retention deletes them, because all nodes store the same bytes.

use sluice_protocol::UserKey;
use sluice_protocol::event::{Event, EventKind};
use sluice_protocol::text::{TextFields, TextList};

use super::fetch::SelectedEvents;
use crate::hash_key::HashKey;
use crate::ledger::{NotedForgetting, owner_of_version};

/// A copy of the ledger's forgettings, for the net threads. Only the replica thread changes it.
#[derive(Debug)]
pub(crate) struct ForgottenUsers {
    /// For each of them, the last event that can have its texts.
    last_events: papaya::HashMap<u64, u64, HashKey>,
}

impl ForgottenUsers {
    pub(super) fn new(hash_key: HashKey) -> Self {
        Self { last_events: papaya::HashMap::with_hasher(hash_key) }
    }

    /// Adds the forgettings at the end of the ledger's list that are not known yet.
    pub(crate) fn add_newest(&self, noted: &[NotedForgetting]) {
        let known = self.last_events.pin();
        let is_new = |it: &&NotedForgetting| known.get(&it.user) != Some(&it.sequence);
        let new = noted.iter().rev().take_while(is_new).count();
        for forgetting in &noted[noted.len() - new..] {
            known.insert(forgetting.user, forgetting.sequence);
        }
    }

    /// Takes those of a ledger that has replaced another one. It forgets nobody meanwhile.
    pub(crate) fn replace(&self, noted: &[NotedForgetting]) {
        let known = self.last_events.pin();
        for forgetting in noted {
            known.insert(forgetting.user, forgetting.sequence);
        }
    }

    /// Removes their names, notes and keys from the events for a group. 0 = no group.
    pub(crate) fn hide(&self, events: &mut SelectedEvents, group: u32) {
        if self.last_events.is_empty() {
            return;
        }
        let known = self.last_events.pin();
        let mut shown = TextList::new();
        for (nth, record) in events.records.iter().enumerate() {
            let texts = events.texts.get(nth);
            let Some(event) = record.event() else { continue };
            let is_forgotten = |user| known.get(&user).is_some_and(|last| event.sequence <= *last);
            shown.set(nth, visible_texts(&event, texts, group, is_forgotten));
        }
        events.texts = shown;
    }
}

/// The texts of an event that a group may read. `is_forgotten` says whether a user was forgotten
/// after this event.
pub fn visible_texts<'a>(
    event: &Event,
    texts: TextFields<'a>,
    group: u32,
    is_forgotten: impl Fn(u64) -> bool,
) -> TextFields<'a> {
    if event.kind.has_user() {
        let owners = [event.user.0, owner_of_version(event.id, event.user)];
        return if owners.into_iter().any(is_forgotten) { texts.without_person() } else { texts };
    }
    // The note of such an event says what has changed, and is no text of the user.
    let nameless = TextFields { user: &[], keys: &[], ..texts };
    if event.kind != EventKind::TermsChanged || texts == nameless {
        return texts;
    }
    // Only a group that can have stored the name gets it, so that it can erase it.
    let is_untold = event.last_told_group().is_some_and(|last| !(1..=last).contains(&group));
    let named = str::from_utf8(texts.user).ok().filter(|name| !name.is_empty());
    let user = named.map_or(event.user, |name| UserKey::from(name).id());
    if is_untold || is_forgotten(user.0) { nameless } else { texts }
}
