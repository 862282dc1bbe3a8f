//! The tables of the drops, as an image has them.

use std::sync::Arc;

use sluice_protocol::DropRound;

use super::deliveries::{DeliveryChunk, DeliveryTable};
use super::ended::EndedNames;
use super::table::{DropDraft, Drops, LedgerDrop, LedgerRound};
use super::titles::TitleChunk;

/// A copy of the tables, which shares their rows.
#[derive(Default)]
pub(crate) struct DropRows {
    pub(crate) drops: Vec<Arc<LedgerDrop>>,
    pub(crate) rounds: Vec<Arc<LedgerRound>>,
    pub(crate) drafts: Vec<Arc<DropDraft>>,
    pub(crate) titles: Vec<TitleChunk>,
    pub(crate) title_version: u64,
    pub(crate) ended: EndedNames,
    pub(crate) deliveries: Vec<DeliveryChunk>,
    pub(crate) last_scope: u32,
}

impl Drops {
    pub(crate) fn to_rows(&self) -> DropRows {
        DropRows {
            drops: self.drops.values().cloned().collect(),
            rounds: self.rounds.values().cloned().collect(),
            drafts: self.drafts.clone(),
            titles: self.titles.freeze(),
            title_version: self.titles.version,
            ended: self.ended.clone(),
            deliveries: self.deliveries.freeze(),
            last_scope: self.last_scope,
        }
    }

    /// `None` if two rows have the same id or name, or a round has an invalid one. The caller
    /// checks the drops, and then indexes their offers.
    pub(crate) fn from_rows(rows: DropRows) -> Option<Self> {
        let DropRows { drafts, ended, last_scope, .. } = rows;
        let deliveries = DeliveryTable::from_chunks(&rows.deliveries);
        let mut table = Self { drafts, ended, deliveries, last_scope, ..Self::default() };
        for drop in rows.drops {
            table.wakes.insert((drop.wakes_ms, drop.sale));
            table.drops.insert(drop.sale, drop).is_none().then_some(())?;
        }
        for round in rows.rounds {
            let name = DropRound::from_text(&round.label)?;
            let is_valid = (1..=last_scope).contains(&round.number)
                && table.rounds_by_name.insert(name, round.number).is_none()
                && table.rounds.insert(round.number, round).is_none();
            is_valid.then_some(())?;
        }
        for (slot, title) in rows.titles.iter().flat_map(|chunk| chunk.iter()) {
            table.titles.set(*slot, title);
        }
        table.titles.version = rows.title_version;
        (last_scope < u32::MAX / 2).then_some(table)
    }
}
