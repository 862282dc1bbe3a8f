//! The state while one log entry is applied.

use std::collections::BTreeSet;

use sluice_protocol::text::TraceParent;

use crate::state::applied_log::AppliedLog;
use crate::views::demand::CartDemand;
use crate::vocabulary::effect::EffectSink;
use crate::vocabulary::work_budget::WorkBudget;

/// The state while one entry is applied.
pub(crate) struct EntryState<'a> {
    /// A type parameter would compile all rules again for each kind of sink.
    pub(crate) effects: &'a mut dyn EffectSink,
    pub(crate) budget: WorkBudget,
    /// The ids of the sales whose start the commands of this entry may have moved.
    pub(crate) changed_sales: BTreeSet<u64>,
    /// The trace of the present command. Each event that it causes for its buyer has it.
    pub(crate) trace: Option<&'a TraceParent>,
    /// The encoded texts of the later commands in its batch. Only the dispatch reads them.
    pub(crate) later_texts: &'a [u8],
    /// Memory that all orders of the entry reuse.
    pub(crate) demand: CartDemand,
    pub(crate) link_buffer: Vec<u8>,
    /// The number of events that bans have caused.
    pub(crate) ban_events: u32,
    /// The number of waiting carts that have had their turns.
    pub(crate) list_turns: usize,
    /// The slots of the products from whose set-aside units a round may have taken some.
    pub(crate) unfitted_tiers: BTreeSet<u32>,
}

impl<'a> EntryState<'a> {
    pub(crate) fn new(log: &AppliedLog, effects: &'a mut dyn EffectSink) -> Self {
        Self {
            budget: WorkBudget::new(log.rules(), log.sequence()),
            effects,
            changed_sales: BTreeSet::new(),
            trace: None,
            later_texts: &[],
            demand: CartDemand::default(),
            link_buffer: Vec::new(),
            ban_events: 0,
            list_turns: 0,
            unfitted_tiers: BTreeSet::new(),
        }
    }
}
