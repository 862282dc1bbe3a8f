//! Creates and changes the drops of the sweep.

use sluice_core::session::RequestItems as R;
use sluice_protocol::Status;
use sluice_protocol::drops::{
    CommitDropItem, DropChange, DropPartItem, DropPieceReply, DropStatus, DropSubject, NO_QUOTA,
    OfferTerms, PARTS_PER_FRAME_MAX, Packed, ReadDropItem,
};
use sluice_protocol::limits::HOLD_MS_MAX;
use sluice_protocol::sale::SaleName;
use sluice_protocol::ticket::KeySecret;

use super::shop::{SweepResult, SweepShop};

impl SweepShop {
    pub(super) fn create_drop(&mut self, name: SaleName, change: &DropChange) -> SweepResult {
        let commit = self.stage(name, 0, change)?;
        self.send(R::CommitDrop(&commit), Status::Done).map(drop)
    }

    /// `edit` gets a change that keeps everything.
    pub(super) fn change_drop(
        &mut self,
        name: SaleName,
        edit: impl FnOnce(&mut DropChange),
    ) -> SweepResult {
        let commit = self.stage_edit(name, edit)?;
        self.send(R::CommitDrop(&commit), Status::Done).map(drop)
    }

    /// Like [`Self::change_drop`], and measures the commit.
    pub(super) fn time_drop_change(
        &mut self,
        case: &str,
        name: SaleName,
        edit: impl FnOnce(&mut DropChange),
    ) -> SweepResult {
        let commit = self.stage_edit(name, edit)?;
        self.time(case, R::CommitDrop(&commit), Status::Done).map(drop)
    }

    fn stage_edit(
        &mut self,
        name: SaleName,
        edit: impl FnOnce(&mut DropChange),
    ) -> SweepResult<CommitDropItem> {
        let read = ReadDropItem::new(name, DropSubject::Status, 0);
        let rows = self.send(R::ReadDrop(&read), Status::Done)?.to_rows::<DropPieceReply>();
        let bytes: Vec<u8> = rows.iter().flat_map(DropPieceReply::piece).copied().collect();
        let status = DropStatus::from_packed(&bytes).expect("the node has packed it");
        let mut change = DropChange::from(status.terms.expect("each sale of the sweep is a drop"));
        edit(&mut change);
        self.stage(name, status.revision, &change)
    }

    fn stage(
        &mut self,
        name: SaleName,
        revision: u64,
        change: &DropChange,
    ) -> SweepResult<CommitDropItem> {
        let number = self.new_number();
        let bytes = change.to_packed();
        for parts in DropPartItem::split(number, &bytes).chunks(PARTS_PER_FRAME_MAX) {
            self.send(R::StageDrop(parts), Status::Done)?;
        }
        Ok(CommitDropItem::new(name, revision, number, bytes.len(), KeySecret([1; 32])))
    }
}

/// Offers the whole stock, with holds that do not expire during the sweep.
pub(super) fn lasting_offer() -> OfferTerms {
    OfferTerms { hold_ms: HOLD_MS_MAX, ..OfferTerms::new(NO_QUOTA) }
}
