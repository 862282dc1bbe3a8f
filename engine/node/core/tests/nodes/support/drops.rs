//! Creates and changes drops, on a single node or in a cluster.

use sluice_core::session::RequestItems;
use sluice_protocol::drops::{
    ChangeHead, CommitDropItem, DropCalendar, DropChange, DropPartItem, DropTerms, NEVER, NO_QUOTA,
    OfferTerms, PARTS_PER_FRAME_MAX,
};
use sluice_protocol::sale::SaleName;
use sluice_protocol::ticket::KeySecret;
use sluice_protocol::{Answer, Status};

use super::cluster::TestCluster;
use super::{START_MS, TERMS, TestNode, status};

/// A drop that has begun and never ends. Only their stock limits its products.
pub(crate) fn open_drop(products: &[u64]) -> DropChange {
    let offer = OfferTerms { hold_ms: TERMS.hold_ms, ..OfferTerms::new(NO_QUOTA) };
    let offers = products.iter().map(|product| ((*product).into(), Some(offer.clone())));
    let terms = DropTerms::new(DropCalendar::once(START_MS, NEVER));
    DropChange { offers: offers.collect(), ..terms.into() }
}

/// The terms of the first offer in a change.
pub(crate) fn first_offer(change: &mut DropChange) -> &mut OfferTerms {
    change.offers[0].1.as_mut().unwrap()
}

impl TestNode {
    /// Creates a drop.
    #[track_caller]
    pub(crate) fn put_drop(&mut self, name: &str, change: &DropChange) -> SaleName {
        self.change_drop(name, 0, change)
    }

    /// Changes a drop that has been created or changed `revision` times.
    #[track_caller]
    pub(crate) fn change_drop(
        &mut self,
        name: &str,
        revision: u64,
        change: &DropChange,
    ) -> SaleName {
        commit(name, revision, change, |items| self.request(items)[0])
    }
}

impl TestCluster {
    /// Creates a drop.
    #[track_caller]
    pub(crate) fn put_drop(&mut self, name: &str, change: &DropChange) -> SaleName {
        let leader = self.leader();
        commit(name, 0, change, |items| self.request(leader, items))
    }
}

#[track_caller]
fn commit(
    name: &str,
    revision: u64,
    change: &DropChange,
    mut request: impl FnMut(RequestItems<'_>) -> Answer,
) -> SaleName {
    // Each change needs a number of its own.
    let number = (revision + 1) << 32 | u64::from(crc32fast::hash(name.as_bytes()));
    let bytes = ChangeHead::of(change).pack_change(change);
    for parts in DropPartItem::split(number, &bytes).chunks(PARTS_PER_FRAME_MAX) {
        request(RequestItems::StageDrop(parts));
    }
    let name = SaleName::new(name).unwrap();
    let item = CommitDropItem::new(name, revision, number, bytes.len(), KeySecret([1; 32]));
    let answer = request(RequestItems::CommitDrop(&item));
    assert_eq!(status(answer), Status::Done, "{answer:?}");
    name
}
