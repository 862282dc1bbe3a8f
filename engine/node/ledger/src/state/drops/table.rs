//! Drops and their rounds, as the ledger stores them. An image shares each until it changes.

use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;

use sluice_protocol::drops::{
    DropHistory, DropResults, DropTerms, NEVER, OfferTerms, Packed, RoundTimes,
};
use sluice_protocol::line::LineReply;
use sluice_protocol::sale::SaleName;
use sluice_protocol::text::KeyKind;
use sluice_protocol::ticket::KeySecret;
use sluice_protocol::{DropRound, UserId, packed};

use super::deliveries::DeliveryTable;
use super::ended::EndedNames;
use super::titles::TitleTable;
use crate::state::catalogue::NO_ROUND;

/// The offers of a drop, by the slot of their product.
pub(crate) type DropOffers = BTreeMap<u32, OfferTerms>;

packed! {
    pub(crate) struct LedgerDrop {
        /// The id of its sale.
        pub(crate) sale: u64,
        pub(crate) name: SaleName,
        pub(crate) revision: u64,
        /// The last sequence before it. Older orders with its name belong to a forgotten drop.
        pub(crate) after_sequence: u64,
        pub(crate) terms: DropTerms,
        pub(crate) offers: Arc<DropOffers>,
        /// How long before the public each tier of a presale can buy any product.
        pub(crate) leads_ms: BTreeMap<u8, u64>,
        pub(crate) memo: Arc<Vec<u8>>,
        pub(crate) history: Arc<DropHistory>,
        /// The numbers of its last changes, each with the revision that it has left.
        pub(crate) changes: Vec<(u64, u64)>,
        /// `None` after a restore without keys.
        pub(crate) secret: Option<KeySecret>,
        pub(crate) called_off_ms: Option<u64>,
        /// The round that runs, or else the next one, or else the last one.
        pub(crate) round: u32,
        /// The trial that runs, or [`NO_ROUND`].
        pub(crate) trial: u32,
        pub(crate) testers: Vec<UserId>,
        /// The draws that are not over. The first has the room of the sale.
        pub(crate) draws: Vec<DropDraw>,
        /// The number of all draws outside trials.
        pub(crate) draw_count: u64,
        pub(crate) periods: Vec<UsedPeriod>,
        /// The results of its forgotten rounds, by the slot of their product.
        pub(crate) earlier_results: Arc<BTreeMap<u32, DropResults>>,
        /// When it has last followed its calendar, and when it must do so again.
        pub(crate) advanced_ms: u64,
        pub(crate) wakes_ms: u64,
    }

    pub(crate) struct DropDraw {
        pub(crate) round: u32,
        /// The lowest tier whose early access begins with it. 0 for the public.
        pub(crate) tier: u8,
        pub(crate) start_ms: u64,
        pub(crate) line_id: u64,
        /// Whether it was created too late to close its early list before its start.
        pub(crate) is_hurried: bool,
        /// Its keys follow from this and the secret. No other draw has the same.
        pub(crate) purpose: Vec<u8>,
    }

    /// A period of a limit that renews, in which there were orders. Or a lasting scope.
    #[derive(Copy)]
    pub(crate) struct UsedPeriod {
        pub(crate) kind: KeyKind,
        pub(crate) start_ms: u64,
        /// The time of its last order.
        pub(crate) last_ms: u64,
        pub(crate) scope: u32,
    }

    pub(crate) struct LedgerRound {
        /// Its number in this ledger, which is also the scope of its tallies.
        pub(crate) number: u32,
        pub(crate) sale: u64,
        /// Its name as the text that its portions have.
        pub(crate) label: Vec<u8>,
        /// The start of its presale.
        pub(crate) begins_ms: u64,
        pub(crate) opens_ms: u64,
        pub(crate) closes_ms: u64,
        pub(crate) has_begun: bool,
        /// Whether its holds are revoked.
        pub(crate) is_called_off: bool,
        pub(crate) results: DropResults,
        /// By the slot of each product that it has had in an order.
        pub(crate) units: BTreeMap<u32, RoundUnits>,
        /// The last public state of each draw that is over.
        pub(crate) draws: Vec<LineReply>,
    }

    #[derive(Default)]
    pub(crate) struct RoundUnits {
        pub(crate) results: DropResults,
        /// The held and sold units of each tier.
        pub(crate) of_tiers: BTreeMap<u8, u64>,
    }

    /// The parts of a change that have arrived.
    pub(crate) struct DropDraft {
        pub(crate) change: u64,
        pub(crate) touched_ms: u64,
        pub(crate) bytes: Vec<u8>,
    }
}

/// All drops. The fields after `last_scope` are indexes, and not part of an image.
#[derive(Default)]
pub(crate) struct Drops {
    /// By the id of their sale.
    pub(super) drops: BTreeMap<u64, Arc<LedgerDrop>>,
    pub(super) rounds: BTreeMap<u32, Arc<LedgerRound>>,
    /// The one that has waited longest for its next part is first.
    pub(super) drafts: Vec<Arc<DropDraft>>,
    pub(super) titles: TitleTable,
    pub(crate) deliveries: DeliveryTable,
    pub(super) ended: EndedNames,
    pub(super) last_scope: u32,
    pub(super) rounds_by_name: BTreeMap<DropRound, u32>,
    /// For the slot of each product, the ids of the drops that offer it, in ascending order.
    pub(super) offered: Vec<Vec<u64>>,
    /// The drops with a shared quota that have not ended.
    pub(super) sharing: BTreeSet<u64>,
    /// The ended drops with a shared quota. Their refusals still name what is left of it.
    pub(super) ended_sharing: BTreeSet<u64>,
    /// The `wakes_ms` of each drop, with its id.
    pub(super) wakes: BTreeSet<(u64, u64)>,
    /// The latest `advanced_ms` since the ledger was loaded.
    pub(super) advanced_ms: u64,
    /// The drops that the present command has advanced, each with its earlier round and trial.
    pub(super) advanced: Vec<(u64, [u32; 2])>,
}

/// The leads of a drop with these offers.
pub(crate) fn leads_of(offers: &DropOffers) -> BTreeMap<u8, u64> {
    let mut leads = BTreeMap::new();
    for (tier, lead_ms) in offers.values().flat_map(OfferTerms::leads_ms) {
        leads.entry(tier).and_modify(|it| *it = lead_ms.max(*it)).or_insert(lead_ms);
    }
    leads
}

impl LedgerDrop {
    /// The length of its presale.
    pub(crate) fn lead_ms(&self) -> u64 {
        self.leads_ms.values().copied().max().unwrap_or(0)
    }

    pub(super) fn lead_of(&self, tier: u8) -> u64 {
        self.leads_ms.get(&tier).copied().unwrap_or(0)
    }

    /// The round that new orders join.
    pub(crate) fn front_round(&self) -> u32 {
        if self.trial == NO_ROUND { self.round } else { self.trial }
    }

    fn memory_bytes(&self) -> usize {
        // The nodes of a B-tree are at least half full. Three indexes have each offer too.
        let offers = self.offers.len() * 2 * (size_of::<OfferTerms>() + 80);
        let results = self.earlier_results.len() * 2 * size_of::<DropResults>();
        size_of::<Self>() + offers + results + self.memo.len() + self.history.bytes.len()
    }
}

impl LedgerRound {
    pub(crate) fn name(&self) -> DropRound {
        DropRound::from_text(&self.label).expect("the label was checked when the round was loaded")
    }

    pub(crate) fn times(&self) -> RoundTimes {
        let Self { opens_ms, closes_ms, .. } = *self;
        RoundTimes { slot_ms: self.name().slot_ms, opens_ms, closes_ms }
    }

    pub(crate) fn is_running_at(&self, time_ms: u64) -> bool {
        (self.begins_ms..self.closes_ms).contains(&time_ms)
    }

    fn memory_bytes(&self) -> usize {
        let units = self.units.len() * 2 * size_of::<RoundUnits>();
        size_of::<Self>() + units + size_of_val(&self.draws[..])
    }
}

impl Drops {
    #[inline]
    pub(crate) fn is_empty(&self) -> bool {
        self.drops.is_empty()
    }

    /// Whether a drop has advanced, and its due rounds are not removed yet.
    pub(crate) fn awaits_removals(&self) -> bool {
        !self.advanced.is_empty()
    }

    pub(crate) fn has(&self, sale: u64) -> bool {
        self.drops.contains_key(&sale)
    }

    pub(crate) fn drop_mut(&mut self, sale: u64) -> &mut LedgerDrop {
        Arc::make_mut(self.drops.get_mut(&sale).expect("the sale is a drop"))
    }

    #[inline]
    pub(crate) fn round_mut(&mut self, round: u32) -> &mut LedgerRound {
        Arc::make_mut(self.rounds.get_mut(&round).expect("the round is not forgotten"))
    }

    /// The drop of a round.
    #[inline]
    pub(crate) fn owner(&self, round: u32) -> &LedgerDrop {
        &self.drops[&self.rounds[&round].sale]
    }

    pub(crate) fn new_scope(&mut self) -> u32 {
        self.last_scope = self.last_scope.checked_add(1).expect("that takes a century of seconds");
        self.last_scope
    }

    /// The round with this name. A new one has no times yet.
    pub(crate) fn find_or_add_round(&mut self, sale: u64, name: DropRound) -> u32 {
        if let Some(number) = self.rounds_by_name.get(&name) {
            return *number;
        }
        let number = self.new_scope();
        let round = LedgerRound {
            number,
            sale,
            label: name.to_text(),
            begins_ms: NEVER,
            opens_ms: NEVER,
            closes_ms: NEVER,
            has_begun: false,
            is_called_off: false,
            results: DropResults::default(),
            units: BTreeMap::new(),
            draws: Vec::new(),
        };
        self.rounds.insert(number, Arc::new(round));
        self.rounds_by_name.insert(name, number);
        number
    }

    /// The rounds of a drop from a slot on, in the order of their slots.
    pub(crate) fn rounds_from(
        &self,
        drop: SaleName,
        slot_ms: u64,
    ) -> impl DoubleEndedIterator<Item = &LedgerRound> {
        let names = DropRound::new(drop, slot_ms, false)..=DropRound::new(drop, u64::MAX, true);
        self.rounds_by_name.range(names).map(|(_, number)| &*self.rounds[number])
    }

    /// The drops that offer the product in this slot.
    pub(crate) fn offering(&self, slot: u32) -> impl Iterator<Item = &LedgerDrop> {
        self.offered.get(slot as usize).into_iter().flatten().map(|sale| &*self.drops[sale])
    }

    /// Sets when a drop must follow its calendar again.
    pub(crate) fn set_wake(&mut self, sale: u64, wakes_ms: u64) {
        let earlier_ms = std::mem::replace(&mut self.drop_mut(sale).wakes_ms, wakes_ms);
        self.wakes.remove(&(earlier_ms, sale));
        self.wakes.insert((wakes_ms, sale));
    }

    /// The next time at which a drop must follow its calendar.
    pub(crate) fn next_wake_ms(&self) -> Option<u64> {
        self.wakes.first().map(|(time_ms, _)| *time_ms).filter(|time_ms| *time_ms != NEVER)
    }

    /// An estimate.
    pub(crate) fn memory_bytes(&self) -> u64 {
        let drops = self.drops.values().map(|drop| drop.memory_bytes());
        let rounds = self.rounds.values().map(|round| round.memory_bytes());
        let drafts = self.drafts.iter().map(|draft| draft.bytes.capacity());
        let of_products = self.titles.memory_bytes + self.deliveries.memory_bytes();
        (drops.chain(rounds).chain(drafts).sum::<usize>() + of_products) as u64
    }

    /// `None` for [`NO_ROUND`], and for a round that is forgotten.
    #[inline]
    pub(crate) fn round(&self, number: u32) -> Option<&LedgerRound> {
        self.rounds.get(&number).map(Arc::as_ref)
    }

    /// `None` unless this sale is a drop.
    #[inline]
    pub(crate) fn get(&self, sale: u64) -> Option<&LedgerDrop> {
        self.drops.get(&sale).map(Arc::as_ref)
    }

    /// The drop of a sale that must be one.
    #[inline]
    pub(crate) fn existing(&self, sale: u64) -> &LedgerDrop {
        &self.drops[&sale]
    }

    /// A round that must not be forgotten.
    #[inline]
    pub(crate) fn existing_round(&self, number: u32) -> &LedgerRound {
        &self.rounds[&number]
    }

    pub(crate) fn round_named(&self, name: DropRound) -> Option<u32> {
        self.rounds_by_name.get(&name).copied()
    }

    pub(crate) fn iter(&self) -> impl Iterator<Item = &LedgerDrop> {
        self.drops.values().map(Arc::as_ref)
    }

    pub(crate) fn rounds(&self) -> impl Iterator<Item = &LedgerRound> {
        self.rounds.values().map(Arc::as_ref)
    }

    /// It gets its offers and its wake afterwards.
    pub(crate) fn add(&mut self, drop: LedgerDrop) {
        self.drops.insert(drop.sale, Arc::new(drop));
    }

    /// Whether the ledger has ever had a drop.
    pub(crate) fn were_used(&self) -> bool {
        self.last_scope > 0
    }

    pub(crate) fn ended_draws(&self) -> impl Iterator<Item = &LineReply> {
        self.rounds.values().flat_map(|round| &round.draws)
    }

    /// Call it when a sale is removed: its name must not get back the meaning of an earlier drop.
    pub(crate) fn forget_name(&mut self, name: SaleName) {
        self.ended.remove(name);
    }

    /// Removes a drop with its rounds. It must have no offers.
    pub(crate) fn remove(&mut self, sale: u64) -> Arc<LedgerDrop> {
        let drop = self.drops.remove(&sale).expect("the sale is a drop");
        self.wakes.remove(&(drop.wakes_ms, sale));
        self.index_sharing(sale);
        self.rounds.retain(|_, round| round.sale != sale);
        self.rounds_by_name.retain(|name, _| name.drop != drop.name);
        drop
    }

    pub(crate) fn remember_name(&mut self, removed: &LedgerDrop, is_room_off: bool) {
        self.ended.add(removed.name, &removed.terms, is_room_off);
    }

    pub(crate) fn ended(&self) -> &EndedNames {
        &self.ended
    }

    pub(crate) fn titles(&self) -> &TitleTable {
        &self.titles
    }

    pub(crate) fn set_title(&mut self, slot: u32, title: &str) {
        self.titles.set(slot, title);
    }
}
