//! Collects the parts of a change over several entries. A *draft* has no effect, so nothing remains
//! of a change whose sender has died.

use std::sync::Arc;

use sluice_protocol::drops::{
    CHANGE_BYTES_MAX, ChangeHead, CommitDropItem, DropChange, DropFault, DropPartItem,
};

use super::table::DropDraft;
use crate::outcome::{Decision, Outcome};
use crate::{Offering, Shelf};

/// A further draft ends the one that has waited longest. So do more bytes than four full drafts.
const DRAFTS_MAX: usize = 64;
const ALL_BYTES_MAX: usize = 4 * CHANGE_BYTES_MAX;

/// A draft ends this long after its last part, in milliseconds.
const DRAFT_MS: u64 = 10 * 60_000;

impl Offering<'_> {
    /// A repeated part changes nothing.
    pub(crate) fn stage_part(&mut self, item: &DropPartItem) -> Decision {
        let at = self.log.position();
        let drafts = &mut self.drops.drafts;
        let known = drafts.iter().position(|draft| draft.change == item.change());
        let len = known.map_or(0, |nth| drafts[nth].bytes.len());
        let offset = item.offset() as usize;
        if offset < len {
            return Ok(Outcome::Stored { has_changed: false });
        }
        if offset > len {
            return Err(DropFault::Incomplete.into());
        }
        if len + item.piece().len() > CHANGE_BYTES_MAX {
            return Err(DropFault::Malformed.into());
        }
        let new = DropDraft { change: item.change(), touched_ms: 0, bytes: Vec::new() };
        let mut draft = known.map_or(new, |nth| Arc::unwrap_or_clone(drafts.remove(nth)));
        draft.touched_ms = at.time_ms;
        draft.bytes.extend_from_slice(item.piece());
        drafts.push(Arc::new(draft));
        while drafts.len() > DRAFTS_MAX
            || drafts.iter().map(|draft| draft.bytes.len()).sum::<usize>() > ALL_BYTES_MAX
        {
            drafts.remove(0);
        }
        Ok(Outcome::Stored { has_changed: true })
    }

    /// After this, no late copy of a commit can make the change.
    pub(super) fn end_draft(&mut self, change: u64) {
        self.drops.drafts.retain(|draft| draft.change != change);
    }

    #[inline]
    pub(super) fn expire_drafts(&mut self) {
        self.drops
            .drafts
            .retain(|draft| draft.touched_ms.saturating_add(DRAFT_MS) > self.log.now_ms());
    }
}

impl Shelf<'_> {
    /// The change that a commit names, with the settings that its sender does not know.
    pub(super) fn read_draft(&self, item: &CommitDropItem) -> Result<DropChange, DropFault> {
        let draft = self.drops.drafts.iter().find(|draft| draft.change == item.change());
        let whole = draft.filter(|draft| draft.bytes.len() == item.size() as usize);
        let bytes = &whole.ok_or(DropFault::Incomplete)?.bytes;
        let format = self.log.rules().settings_format();
        let (head, mut change) =
            ChangeHead::unpack_change(bytes, format).ok_or(DropFault::Malformed)?;
        if let Some(drop) = self.drop_named(item.name) {
            head.keep_later_settings(&mut change, &drop.terms, |key| {
                drop.offers.get(&self.stock.slot_of(key)?)
            });
        }
        Ok(change)
    }
}
