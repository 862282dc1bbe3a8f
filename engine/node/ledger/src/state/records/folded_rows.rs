//! The rows of folded records, and how the ids of their order find them.
//!
//! A folded record has no links in its texts. Its rows follow each other in their list, so the
//! number of a portion and its id follow from its position. The id table has an entry for the id of
//! each portion, and for that of the order.

use std::cmp::Reverse;

use sluice_protocol::basket::{OrderLink, line_id};
use sluice_protocol::text::TextFields;
use zerocopy::little_endian::{U16, U32, U64};
use zerocopy::{FromBytes, Immutable, IntoBytes};

use super::row::folded::FoldedPortion;
use super::row::{IdUse, OutcomeRecord};
use super::table::Orders;

/// What only a portion with a tier and the head of a changed order need. It takes the place of the
/// link among the texts.
#[derive(Clone, Copy, Default, PartialEq, FromBytes, IntoBytes, Immutable)]
#[repr(C)]
pub(crate) struct FoldedExtras {
    /// The user, the first portion and the number of portions of version 1. They tell a late copy
    /// of the first request from another purchase.
    pub(crate) first_user: U64,
    pub(crate) first_product: U32,
    pub(crate) first_quantity: U32,
    pub(crate) first_portions: U16,
    /// The version that was sold. 0 if the row says it.
    pub(crate) version: U16,
    pub(crate) tier: u8,
    reserved: [u8; 3],
}

const _: () = assert!(size_of::<FoldedExtras>() == size_of::<OrderLink>());

impl FoldedExtras {
    pub(crate) fn from_text(text: &[u8]) -> Self {
        Self::read_from_bytes(text).unwrap_or_default()
    }

    pub(crate) fn as_text(&self) -> &[u8] {
        if *self == Self::default() { &[] } else { self.as_bytes() }
    }

    /// The version of the order with this row. 0 if an older format has lost it.
    pub(crate) fn version_of(&self, row: &OutcomeRecord) -> u16 {
        self.version.get().max(row.folded_portion().version.into())
    }
}

impl Orders {
    pub(crate) fn folded_extras(&self, slot: u32) -> FoldedExtras {
        FoldedExtras::from_text(self.texts.get(slot).order)
    }

    /// The slots of all portions of the folded record with this first portion.
    pub(crate) fn folded_portions_of(&self, first: u32) -> impl Iterator<Item = u32> {
        let is_own = move |it: &u32| *it == first || !self.get(*it).folded_portion().is_first;
        self.iter_list(first).take_while(is_own)
    }

    /// The link that a portion had before it was folded.
    pub(crate) fn folded_link(&self, slot: u32) -> OrderLink {
        let row = self.get(slot);
        let (first, number) = self.rows.place_in_folded(slot);
        let version = self.folded_extras(slot).version_of(row);
        let portions = self.folded_portions_of(first).count() as u16;
        let is_component = row.folded_portion().is_component;
        OrderLink::new(row.folded_order_id().into(), version, number, portions, is_component)
    }

    /// The id of the portion in this slot, which has this number in its order.
    pub(crate) fn folded_id(&self, slot: u32, number: u16) -> u128 {
        let row = self.get(slot);
        line_id(row.folded_order_id().into(), self.folded_extras(slot).version_of(row), number).0
    }

    /// All ids that find this portion.
    pub(crate) fn folded_ids(&self, slot: u32, number: u16) -> impl Iterator<Item = u128> + use<> {
        let own = self.folded_id(slot, number);
        let order = self.get(slot).folded_order_id();
        std::iter::once(own).chain((number == 1 && own != order).then_some(order))
    }

    /// The folded portions that an id finds, the newest first. There are several if a shop has used
    /// the id again after the retention time.
    #[inline(never)]
    pub(crate) fn find_folded_portions(&self, id: u128) -> Vec<u32> {
        let mut found = self.slots_with_hash_of(id);
        found.retain(|slot| {
            self.get(*slot).is_folded()
                && self.folded_ids(*slot, self.rows.place_in_folded(*slot).1).any(|it| it == id)
        });
        found.sort_unstable_by_key(|slot| Reverse((self.get(*slot).time_ms, *slot)));
        found.dedup();
        found
    }

    /// The first portions of all folded orders with the id of this order, the newest first.
    pub(crate) fn find_folded_orders(&self, order: u128) -> Vec<u32> {
        let mut found = self.find_folded_portions(order);
        found.retain(|slot| self.get(*slot).folded_order_id() == order);
        found
    }

    /// Lets the ids of the portions find a loaded folded record. That of its order does already.
    pub(crate) fn index_loaded_folded(&mut self, first: u32) {
        let order = self.get(first).folded_order_id();
        let portions = self.folded_portions_of(first).zip(1..=u16::MAX);
        let ids = portions.map(|(slot, number)| (self.folded_id(slot, number), slot));
        for (id, slot) in ids.filter(|(id, _)| *id != order).collect::<Vec<_>>() {
            self.add_to_index(id, slot);
        }
    }

    /// Whether the ledger has any folded record.
    pub(crate) fn has_folded_orders(&self) -> bool {
        self.folded_portions > 0
    }

    pub(crate) fn extras_of_sold(&self, slot: u32, version: u16) -> FoldedExtras {
        let mut extras = FoldedExtras { tier: self.get(slot).tier(), ..Default::default() };
        if u8::try_from(version).is_err() {
            extras.version.set(version);
        }
        if let Some(anchor) = self.anchor_of(slot) {
            let first = self.get(anchor);
            extras.first_user.set(first.user);
            extras.first_product.set(first.product);
            extras.first_quantity.set(first.quantity);
            extras.first_portions.set(self.link_of(anchor).lines());
        }
        extras
    }

    /// Whether an entry of format 4 or later was applied. Before, only returns find a folded order.
    #[inline]
    pub(crate) fn answers_for_folded_orders(&self) -> bool {
        self.forgotten.is_some()
    }

    /// The newest folded portion that this id finds.
    #[inline]
    pub(crate) fn newest_folded(&self, id: u128) -> Option<u32> {
        if self.folded_portions == 0 || !self.answers_for_folded_orders() {
            return None;
        }
        self.find_folded_portions(id).first().copied()
    }

    /// The record of an id if it `counts`, and else the newest folded portion with this id.
    #[inline]
    pub(crate) fn find_lasting(
        &self,
        id: u128,
        counts: impl Fn(&OutcomeRecord) -> bool,
    ) -> Option<u32> {
        let record = self.find(id).filter(|slot| counts(self.get(*slot)));
        record.or_else(|| self.newest_folded(id))
    }

    /// The head of the folded order that a request without items means. `None` if a later
    /// reservation has or had the id: the old paid order must not pass for the payment of that one.
    #[inline]
    pub(crate) fn folded_order(&self, id: u128) -> Option<u32> {
        let head = self.head_of(self.newest_folded(id)?);
        let later = self.find(id).map(|slot| self.get(slot).kind());
        let is_superseded = self.get(head).folded_portion().is_superseded;
        (later != Some(IdUse::Reserve) && !is_superseded).then_some(head)
    }

    /// Overwrites a row with a portion of a folded record.
    pub(crate) fn store_folded(&mut self, slot: u32, row: OutcomeRecord, texts: TextFields<'_>) {
        self.replace(slot, row);
        self.texts.insert(slot, texts);
        self.folded_portions += 1;
    }

    /// Notes that the buyer total now has the units of a folded portion.
    pub(crate) fn mark_as_in_total(&mut self, slot: u32) {
        let row = self.get_mut(slot);
        row.set_folded_portion(FoldedPortion { is_in_total: true, ..row.folded_portion() });
    }
}
