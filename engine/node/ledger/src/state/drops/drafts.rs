//! Collects the parts of a change over several entries. A *draft* has no effect, so nothing remains
//! of a change whose sender has died.

use std::sync::Arc;

use sluice_protocol::drops::{CHANGE_BYTES_MAX, DropFault, DropPartItem};

use super::table::{DropDraft, Drops};
use crate::vocabulary::outcome::{Decision, Outcome};

/// A further draft ends the one that has waited longest. So do more bytes than four full drafts.
const DRAFTS_MAX: usize = 64;
const ALL_BYTES_MAX: usize = 4 * CHANGE_BYTES_MAX;

/// A draft ends this long after its last part, in milliseconds.
const DRAFT_MS: u64 = 10 * 60_000;

impl Drops {
    /// A repeated part changes nothing.
    pub(crate) fn stage_part(&mut self, item: &DropPartItem, now_ms: u64) -> Decision {
        let drafts = &mut self.drafts;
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
        draft.touched_ms = now_ms;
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
    pub(crate) fn end_draft(&mut self, change: u64) {
        self.drafts.retain(|draft| draft.change != change);
    }

    #[inline]
    pub(crate) fn expire_drafts(&mut self, now_ms: u64) {
        self.drafts.retain(|draft| draft.touched_ms.saturating_add(DRAFT_MS) > now_ms);
    }

    /// The bytes of a change that have arrived.
    pub(crate) fn draft(&self, change: u64) -> Option<&[u8]> {
        self.drafts.iter().find(|draft| draft.change == change).map(|draft| &draft.bytes[..])
    }
}
