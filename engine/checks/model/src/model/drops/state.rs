//! What the model stores about drops.

use std::collections::BTreeMap;
use std::hash::{Hash, Hasher};
use std::sync::Arc;

use sluice_protocol::DropRound;
use sluice_protocol::drops::{DropResults, DropTerms, DropUnits, OfferTerms};
use sluice_protocol::line::LineReply;
use sluice_protocol::sale::SaleName;

use super::lists::ModelList;
use super::round_lines::RoundLines;
use crate::model::applier::ModelApplier;
use crate::model::record::ModelRecord;

/// Names one round for ever, also if another gets its name later.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub(in crate::model) struct RoundId(pub(super) u32);

/// All drops at one index.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub(in crate::model) struct ModelDrops {
    pub(in crate::model) all: BTreeMap<SaleName, ModelDrop>,
    /// Each sale that was removed, and whether its room was on. `None` if doors must treat its
    /// name as unknown. No test has so many that the ledger forgets one.
    pub(in crate::model) removed: BTreeMap<SaleName, Option<bool>>,
    /// The rounds that are not forgotten.
    pub(super) rounds: BTreeMap<RoundId, ModelRound>,
    pub(super) rounds_made: u32,
    /// Each title that a change has set, with its product.
    pub(super) titles: Vec<(u64, String)>,
    /// The units of each delivery and product. No test has so many that the ledger forgets one.
    pub(super) delivered: BTreeMap<(u128, u64), u32>,
    /// Each line that a round has ever had. None is removed.
    pub(super) lines: RoundLines,
    pub(super) kept_keys: Vec<KeptKey>,
    /// The units from another system, by round, user and product.
    pub(super) imported: BTreeMap<(RoundId, u64, u64), u64>,
    /// By id. One that has ended stays until each of its carts has its event.
    pub(super) lists: BTreeMap<u64, Arc<ModelList>>,
    /// The drops that had started without their raffles after the last entry.
    pub(super) undrawn: Vec<SaleName>,
    /// For each product, the round whose offer a new order meets.
    pub(in crate::model) present: BTreeMap<u64, RoundId>,
    /// The bytes of each staged change, and the time of its last part.
    pub(super) drafts: BTreeMap<u64, (Vec<u8>, u64)>,
}

#[derive(Clone, Debug, PartialEq, Eq)]
pub(in crate::model) struct ModelDrop {
    pub(super) id: u64,
    pub(in crate::model) revision: u64,
    pub(in crate::model) terms: DropTerms,
    pub(in crate::model) offers: BTreeMap<u64, OfferTerms>,
    pub(super) memo: Vec<u8>,
    /// The number of each change that was made, and the revision after it.
    pub(super) changes: Vec<(u64, u64)>,
    /// `None` if a takeover has created the drop.
    pub(super) secret: Option<[u8; 32]>,
    pub(super) called_off_ms: Option<u64>,
    /// The round that runs, or else the next one, or else the last one.
    pub(super) round: RoundId,
    pub(super) trial: Option<RoundId>,
    pub(super) testers: Vec<u64>,
    /// The draws that are not over, the earliest first.
    pub(super) draws: Vec<ModelDraw>,
    pub(super) real_draws_made: u64,
    /// The rounds that its limits over all slots count, also forgotten ones. Empty without these.
    pub(super) counted_rounds: Vec<RoundId>,
    /// The time of the last order in each period, by the kind of its key and by its start.
    pub(super) periods: BTreeMap<(u64, u64), u64>,
    /// When it has last looked at its calendar, and when it will do so again.
    pub(super) advanced_ms: u64,
    pub(in crate::model) wakes_ms: u64,
}

#[derive(Clone, Debug, PartialEq, Eq)]
pub(super) struct ModelRound {
    pub(super) name: DropRound,
    /// The start of its presale.
    pub(super) begins_ms: u64,
    pub(super) opens_ms: u64,
    pub(super) closes_ms: u64,
    pub(super) has_begun: bool,
    pub(super) revokes_holds: bool,
    /// By user.
    pub(super) unpaid_holds: BTreeMap<u64, u64>,
    pub(super) ended_draws: Vec<LineReply>,
}

#[derive(Clone, Debug, PartialEq, Eq)]
pub(super) struct ModelDraw {
    pub(super) round: RoundId,
    /// The lowest tier whose early access begins with it. 0 for the public.
    pub(super) tier: u8,
    pub(super) start_ms: u64,
    pub(super) line_id: u64,
    pub(super) signing_key: [u8; 32],
    pub(super) purpose: Vec<u8>,
    /// Whether it was created after the time at which its list should have closed.
    pub(super) is_hasty: bool,
    /// The number of the join with which a presale has entered a member, by user and tier.
    pub(super) entered: BTreeMap<(u64, u8), u64>,
}

/// One line of an order in a round.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(super) struct RoundLine {
    pub(super) drop_id: u64,
    pub(super) round: RoundId,
    pub(super) name: DropRound,
    pub(super) product: u64,
    pub(super) user: u64,
    pub(super) tier: u8,
    pub(super) is_drawn: bool,
    pub(super) units: DropUnits,
    /// The returned units that still count for the user.
    pub(super) kept: u64,
    /// The units that count for each key, by its number.
    pub(super) key_units: BTreeMap<u64, u64>,
}

/// Units of a forgotten user that go on counting for the key with this number.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(super) struct KeptKey {
    pub(super) drop_id: u64,
    pub(super) round: RoundId,
    pub(super) number: u64,
    pub(super) units: u64,
    /// Whether a line counts them. It does not if it was taken over without its keys.
    pub(super) has_line: bool,
}

/// Only the search for an order of the calls hashes states, and its states contain no drops.
impl Hash for ModelDrops {
    fn hash<H: Hasher>(&self, hasher: &mut H) {
        self.all.len().hash(hasher);
    }
}

impl ModelDrops {
    pub(in crate::model) fn drop_name(&self, round: RoundId) -> SaleName {
        self.rounds[&round].name.drop
    }

    /// The round that the new orders of a drop join.
    pub(in crate::model) fn front_name(&self, name: SaleName) -> Option<DropRound> {
        Some(self.rounds[&self.all.get(&name)?.front()].name)
    }

    pub(in crate::model) fn has_round(&self, round: RoundId) -> bool {
        self.rounds.contains_key(&round)
    }

    pub(in crate::model) fn owner(&self, round: RoundId) -> &ModelDrop {
        &self.all[&self.drop_name(round)]
    }

    /// `None` if the line has no round, or that is forgotten.
    pub(in crate::model) fn round_of(&self, line: &ModelRecord) -> Option<RoundId> {
        Some(self.lines[line.round_line?].round).filter(|round| self.rounds.contains_key(round))
    }

    /// The round of a line as a text. Empty outside drops.
    pub(in crate::model) fn stamp_of(&self, line: &ModelRecord) -> Vec<u8> {
        line.round_line.map(|nth| self.lines[nth].name.to_text()).unwrap_or_default()
    }

    /// Whether a line belongs to a round that was called off or forgotten, or to an ended trial.
    pub(in crate::model) fn is_lost(&self, line: &ModelRecord) -> bool {
        line.round_line.is_some()
            && self.round_of(line).is_none_or(|round| self.rounds[&round].revokes_holds)
    }

    /// The rounds of a drop, in the order of their slots.
    pub(super) fn rounds_of(&self, name: SaleName) -> Vec<RoundId> {
        let own = self.rounds.keys().copied().filter(|round| self.drop_name(*round) == name);
        let mut rounds: Vec<_> = own.collect();
        rounds.sort_by_key(|round| self.rounds[round].name);
        rounds
    }

    pub(super) fn round_named(&self, name: DropRound) -> Option<RoundId> {
        self.rounds.keys().copied().find(|round| self.rounds[round].name == name)
    }

    pub(super) fn results(&self, counts: impl Fn(&RoundLine) -> bool) -> DropResults {
        let mut results = DropResults::default();
        for line in self.lines.iter().filter(|line| counts(line)) {
            let sum = if line.is_drawn { &mut results.drawn } else { &mut results.ordered };
            sum.held += line.units.held;
            sum.sold += line.units.sold;
            sum.returned += line.units.returned;
        }
        results
    }
}

impl ModelDrop {
    /// The round that new orders join.
    pub(in crate::model) fn front(&self) -> RoundId {
        self.trial.unwrap_or(self.round)
    }

    pub(super) fn lets_in(&self, user: u64) -> bool {
        self.testers.is_empty() || self.testers.contains(&user)
    }
}

impl ModelRound {
    pub(super) fn is_running(&self, time_ms: u64) -> bool {
        self.begins_ms <= time_ms && time_ms < self.closes_ms
    }
}

impl ModelApplier<'_> {
    pub(in crate::model) fn drops(&self) -> &ModelDrops {
        &self.state.access.drops
    }

    pub(in crate::model) fn drops_mut(&mut self) -> &mut ModelDrops {
        &mut Arc::make_mut(&mut self.state.access).drops
    }

    pub(super) fn drop_mut(&mut self, name: SaleName) -> &mut ModelDrop {
        self.drops_mut().all.get_mut(&name).expect("the drop exists")
    }

    pub(super) fn round_mut(&mut self, round: RoundId) -> &mut ModelRound {
        self.drops_mut().rounds.get_mut(&round).expect("the round is not forgotten")
    }
}
