//! The state while one log entry is applied.
//!
//! Deliberately not here: the order in which an entry is applied (`entry_steps`).

use std::collections::BTreeSet;

use sluice_protocol::RefusedField;
use sluice_protocol::text::TextFields;

use crate::demand::BasketDemand;
use crate::effect::EffectSink;
use crate::outcome::{Refusal, ensure};
use crate::work_budget::WorkBudget;
use crate::{AppliedLog, Stock};

/// The state while one entry is applied.
pub(super) struct EntryState<'a> {
    /// A type parameter would compile all rules again for each kind of sink.
    pub(super) effects: &'a mut dyn EffectSink,
    pub(super) budget: WorkBudget,
    /// The ids of the sales whose start the commands of this entry may have moved.
    pub(super) changed_sales: BTreeSet<u64>,
    /// The texts of the present command.
    pub(super) texts: TextFields<'a>,
    /// The encoded texts of the later commands in its batch.
    pub(super) later_texts: &'a [u8],
    /// Memory that all baskets of the entry reuse.
    pub(super) demand: BasketDemand,
    pub(super) link_buffer: Vec<u8>,
    /// The number of events that bans have caused.
    pub(super) ban_events: u32,
    /// The number of waiting carts that have had their turns.
    pub(super) list_turns: usize,
    /// The slots of the products from whose set-aside units a round may have taken some.
    pub(super) unfitted_tiers: BTreeSet<u32>,
}

impl<'a> EntryState<'a> {
    pub(super) fn new(log: &AppliedLog, effects: &'a mut dyn EffectSink) -> Self {
        Self {
            budget: WorkBudget::new(log.rules(), log.sequence()),
            effects,
            changed_sales: BTreeSet::new(),
            texts: TextFields::NONE,
            later_texts: &[],
            demand: BasketDemand::default(),
            link_buffer: Vec::new(),
            ban_events: 0,
            list_turns: 0,
            unfitted_tiers: BTreeSet::new(),
        }
    }

    /// The texts of all commands in the present batch. Empty if none has any.
    pub(super) fn take_texts(&mut self, commands: usize) -> Vec<TextFields<'a>> {
        let first = TextFields::decode(std::mem::take(&mut self.later_texts));
        let all = std::iter::successors(first, |(_, rest)| TextFields::decode(rest));
        let mut texts = Vec::with_capacity(first.map_or(0, |_| commands));
        texts.extend(all.map(|(texts, _)| texts).take(commands));
        texts
    }
}

impl Stock {
    /// Returns the slot of a product.
    pub(super) fn find_product(&self, id: u64) -> Result<u32, Refusal> {
        ensure(id != 0, Refusal::missing(RefusedField::Product))?;
        self.find(id).ok_or(Refusal::UnknownProduct)
    }
}
