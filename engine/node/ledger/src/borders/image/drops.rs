//! The drops in an image. Each section has one packed value: first a summary, and then each drop,
//! each round, each draft, each later room, what format 3 lacks of each room, the titles, the
//! names of ended drops, and the deliveries. A ledger without any of these and without pauses has
//! none.

use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;

use rkyv::rancor::Failure;
use sluice_protocol::drops::{Packed, SalePause, TITLE_MAX};
use sluice_protocol::line::order::commitment;
use sluice_protocol::packed;
use sluice_protocol::ticket::KeySecret;

use crate::borders::Ledger;
use crate::rules::planning::fault_of;
use crate::rules::rooms::{AddedState, LaterRoomRow};
use crate::state::catalogue::LineKey;
use crate::state::catalogue::{LedgerSale, NO_ROUND};
use crate::state::drops::{
    DeliveryTable, DropRows, Drops, EndedNames, LedgerDrop, LedgerRound, leads_of,
};
use crate::state::limits::Tally;
use crate::vocabulary::image_parts::{
    ArchivedRowSection, IMAGE_COUNTER_MAX, ImageError, check_section_position,
};

const INVALID: ImageError = ImageError::Damaged("a drop is invalid, or a part of one is missing");

packed! {
    #[derive(Default)]
    struct DropSummary {
        /// The numbers of the sections that follow.
        drops: u32,
        rounds: u32,
        drafts: u32,
        later_rooms: u32,
        rooms: u32,
        title_chunks: u32,
        title_version: u64,
        last_scope: u32,
        tallies: u32,
        unswept_tallies: u32,
        /// By the id of their sale.
        pauses: BTreeMap<u64, SalePause>,
    }
}

/// The drops of an image that is being written.
pub(crate) struct FrozenDrops {
    summary: DropSummary,
    rows: DropRows,
    later_rooms: Vec<LaterRoomRow>,
    rooms: Vec<((u64, u64), AddedState)>,
}

/// The sections of an image that is being loaded.
#[derive(Default)]
pub(crate) struct DropLoader(Vec<Vec<u8>>);

impl FrozenDrops {
    /// The contents of the sections.
    pub(crate) fn into_values(self) -> impl Iterator<Item = Vec<u8>> + Send + 'static {
        let lacks_deliveries = self.rows.deliveries.is_empty();
        let is_empty = lacks_deliveries && self.summary == DropSummary::default();
        let summary = (!is_empty).then_some(self.summary);
        let archive = |line| rkyv::to_bytes::<Failure>(&line).expect("memory has space").to_vec();
        (summary.into_iter().map(|summary| summary.to_packed()))
            .chain(self.rows.drops.into_iter().map(|drop| drop.to_packed()))
            .chain(self.rows.rounds.into_iter().map(|round| round.to_packed()))
            .chain(self.rows.drafts.into_iter().map(|draft| draft.to_packed()))
            .chain(self.later_rooms.into_iter().map(archive))
            .chain(self.rooms.into_iter().map(|room| room.to_packed()))
            .chain(self.rows.titles.into_iter().map(|chunk| chunk.to_packed()))
            .chain(self.rows.ended.to_section(lacks_deliveries))
            .chain(self.rows.deliveries.into_iter().map(|chunk| chunk.to_packed()))
    }

    /// The secret of each drop, and then the ordering key of each later room.
    pub(crate) fn secrets_mut(&mut self) -> impl Iterator<Item = (&mut KeySecret, bool)> {
        let own = self.rows.drops.iter_mut().filter_map(|drop| Arc::make_mut(drop).secret.as_mut());
        let own = own.map(|secret| (secret, false));
        own.chain(self.later_rooms.iter_mut().map(|row| row.room.ordering_key_mut()))
    }

    /// The key that the drop of a sale derives for its first room.
    pub(crate) fn line_key_of(&self, sale: u64) -> Option<LineKey> {
        self.rows.drops.iter().find(|drop| drop.sale == sale)?.line_keys().next()
    }

    /// Replaces each secret with its hash. Call it before computing a digest.
    pub(crate) fn hide_secrets(&mut self) {
        self.secrets_mut().for_each(|(secret, _)| secret.0 = commitment(&secret.0).0);
    }

    pub(crate) fn remove_secrets(&mut self) {
        for drop in self.rows.drops.iter_mut().map(Arc::make_mut) {
            drop.secret = None;
            drop.draws.clear();
        }
        self.later_rooms.clear();
        self.summary.later_rooms = 0;
        self.rooms.clear();
        self.summary.rooms = 0;
    }
}

impl DropLoader {
    pub(crate) fn load(
        &mut self,
        index: u64,
        section: &ArchivedRowSection<'_, u8>,
    ) -> Result<(), ImageError> {
        let len = self.0.len() as u32;
        check_section_position(index, len, section.index.into(), section.first.into())?;
        self.0.push(section.rows.to_vec());
        Ok(())
    }
}

impl Ledger {
    pub(crate) fn freeze_drops(&self) -> FrozenDrops {
        let rows = self.drops.to_rows();
        let sales = self.sales.freeze();
        let rooms = self.rooms.freeze_added();
        let summary = DropSummary {
            drops: rows.drops.len() as u32,
            rounds: rows.rounds.len() as u32,
            drafts: rows.drafts.len() as u32,
            later_rooms: self.rooms.later_len() as u32,
            rooms: rooms.len() as u32,
            title_chunks: rows.titles.len() as u32,
            title_version: rows.title_version,
            last_scope: rows.last_scope,
            tallies: self.limits.tallies().rows().len(),
            unswept_tallies: self.limits.tallies().unswept(),
            pauses: sales.iter().filter_map(|sale| Some((sale.id, sale.pause.clone()?))).collect(),
        };
        FrozenDrops { summary, rows, later_rooms: self.rooms.freeze_later(), rooms }
    }

    pub(crate) fn load_tallies(
        &mut self,
        section: &ArchivedRowSection<'_, Tally>,
    ) -> Result<(), ImageError> {
        let len = self.limits.tallies().rows().len();
        check_section_position(self.log.index(), len, section.index.into(), section.first.into())?;
        let mut rows = section.rows.iter().map(rkyv::deserialize::<Tally, Failure>);
        rows.all(|row| row.is_ok_and(|row| self.limits.load_tally(row)))
            .then_some(())
            .ok_or(INVALID)
    }

    /// Call it after all sections are loaded.
    pub(crate) fn load_drops(&mut self, loader: &DropLoader) -> Result<(), ImageError> {
        self.unpack_drops(loader.0.iter().map(Vec::as_slice)).ok_or(INVALID)?;
        let later_draws = self.drops.iter().flat_map(|drop| drop.draws.iter().skip(1)).count();
        let is_valid = self.drops.iter().all(|drop| self.is_valid_drop(drop))
            && self.drops.rounds().all(|round| self.is_valid_round(round))
            && later_draws == self.rooms.later_len();
        is_valid.then_some(()).ok_or(INVALID)?;
        for drop in self.drops.to_rows().drops {
            self.drops.index_sharing(drop.sale);
            drop.offers.keys().for_each(|slot| self.offering().index_offer(drop.sale, *slot));
            let sale = LedgerSale::clone(self.sales.get(drop.sale).ok_or(INVALID)?);
            self.sales.put(LedgerSale { marks: Some(self.shelf().marks_of(&drop)), ..sale });
        }
        for slot in 0..self.drops.offered_below() {
            let offer =
                self.shelf().present_round(slot).map(|round| self.shelf().offer_in(round, slot));
            self.stock.get_mut(slot).set_offer(offer);
            self.stock.get_mut(slot).set_shared(self.drops.is_shared(slot));
        }
        Ok(())
    }

    fn unpack_drops<'a>(&mut self, mut values: impl Iterator<Item = &'a [u8]>) -> Option<()> {
        let summary =
            values.next().map_or(Some(DropSummary::default()), DropSummary::from_packed)?;
        let DropSummary { title_version, last_scope, .. } = summary;
        let mut rows = DropRows { title_version, last_scope, ..DropRows::default() };
        rows.drops = unpack(&mut values, summary.drops)?;
        rows.rounds = unpack(&mut values, summary.rounds)?;
        rows.drafts = unpack(&mut values, summary.drafts)?;
        for _ in 0..summary.later_rooms {
            let row = rkyv::from_bytes::<_, Failure>(values.next()?).ok()?;
            self.rooms.load_later(row, self.log.now_ms())?;
        }
        for _ in 0..summary.rooms {
            let (ids, room) = Packed::from_packed(values.next()?)?;
            self.rooms.load_added(ids, room)?;
        }
        rows.titles = unpack(&mut values, summary.title_chunks)?;
        for (slot, title) in rows.titles.iter().flat_map(|chunk| chunk.iter()) {
            (*slot < self.stock.len() && title.len() <= TITLE_MAX).then_some(())?;
        }
        if let Some(section) = values.next() {
            rows.ended = EndedNames::from_section(section)?;
        }
        rows.deliveries = values.map(DeliveryTable::chunk_of_section).collect::<Option<_>>()?;
        self.drops = Drops::from_rows(rows)?;
        for (id, pause) in summary.pauses {
            let sale = LedgerSale::clone(self.sales.get(id)?);
            self.sales.put(LedgerSale { pause: Some(pause), ..sale });
        }
        self.limits.continue_tally_sweep(summary.unswept_tallies);
        (summary.tallies == self.limits.tallies().rows().len()).then_some(())
    }

    fn is_valid_drop(&self, drop: &LedgerDrop) -> bool {
        let Some(sale) = self.sales.get(drop.sale) else { return false };
        let is_own = |round| self.drops.round(round).is_some_and(|it| it.sale == drop.sale);
        let has_line = |line_id| self.rooms.view_of(drop.sale, line_id, drop.name).is_some();
        let lines: BTreeSet<u64> = drop.draws.iter().map(|draw| draw.line_id).collect();
        let mut slots = drop.offers.keys().chain(drop.earlier_results.keys());
        sale.name == drop.name
            && self.sales.products(drop.sale).is_empty()
            && drop.revision <= IMAGE_COUNTER_MAX
            && drop.advanced_ms <= self.log.now_ms()
            && drop.history.is_valid()
            && fault_of(&drop.terms).is_none()
            && drop.offers.values().all(|offer| offer.fault().is_none())
            && drop.leads_ms == leads_of(&drop.offers)
            && slots.all(|slot| *slot < self.stock.len())
            && is_own(drop.round)
            && (drop.trial == NO_ROUND || is_own(drop.trial))
            && drop.draws.iter().all(|draw| is_own(draw.round) && has_line(draw.line_id))
            && lines.len() == drop.line_keys().count()
            && sale.line_key.map(|key| key.line_id) == drop.draws.first().map(|draw| draw.line_id)
    }

    fn is_valid_round(&self, round: &LedgerRound) -> bool {
        self.drops.get(round.sale).is_some_and(|drop| drop.name == round.name().drop)
            && round.units.keys().all(|slot| *slot < self.stock.len())
    }
}

fn unpack<'a, T: Packed>(values: &mut impl Iterator<Item = &'a [u8]>, len: u32) -> Option<Vec<T>> {
    (0..len).map(|_| T::from_packed(values.next()?)).collect()
}
