//! Applies the committed log to the model. Stores the correct answer to each command, and the state
//! at every log index.
//!
//! An answer of a node contains the log index and the ledger time to which it refers. So it can be
//! compared with the state at this index, no matter when it arrives.

use std::collections::BTreeMap;
use std::sync::Arc;

use sluice_ledger::command::ReserveCommand;
use sluice_ledger::command::log_entry::{EntryKind, LogEntry};
use sluice_ledger::settings::LedgerSettings;
use sluice_protocol::basket::line_id;
use sluice_protocol::event::Event;
use sluice_protocol::response::{LedgerPosition, ProductView};
use sluice_protocol::sale::SaleName;
use sluice_protocol::text::TextFields;
use sluice_protocol::tier::TierView;
use sluice_protocol::{Answer, ClusterId, Status, Texts};

use super::access::{ModelAccess, ModelSale, ProductOffer};
use super::applied_entry::AppliedEntry;
use super::applier::{EntryChanges, ModelApplier};
use super::cart_rows::ModelCart;
use super::cart_turns::RoomTurns;
use super::checkout_case::{CheckoutCase, DealCase, DropCase, PaymentCase, TurnCase};
use super::groups::ModelGroup;
use super::horizon::ModelHorizon;
use super::order_record::ModelPurchase;
use super::product::ModelProduct;
use super::purchase_history::PurchaseHistory;
use super::record::ModelRecord;
use super::restore_state::EventStream;
use super::shop_state::ShopState;
use super::state::ModelState;
use crate::log_command::LogCommand;

/// The source of an answer.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum AnswerSource {
    /// The log entry at the answer's index.
    Log,
    /// The state at the answer's index.
    State,
    /// The log entry or the state. The server can give the same answer at the same index from its
    /// state if the entry has refused a hold, or has left its cart as it was.
    LogOrState,
    /// No source, because the answer says nothing about the ledger. An example is `Busy`.
    NoSource,
}

/// The values of an object, each with the index from which it is valid.
pub(super) type ValueHistory<T> = Vec<(u64, T)>;

/// The history of the model's state. Call [`Self::replay`] for each committed entry, in order. Then
/// the other methods return the state at any index up to the last one.
#[derive(Clone, Debug)]
pub struct Timeline {
    state: ModelState,
    /// The results of all entries. The first element belongs to index 1.
    entries: Vec<AppliedEntry>,
    products: BTreeMap<u64, ValueHistory<ProductView>>,
    details: BTreeMap<u64, ValueHistory<ModelProduct>>,
    tiers: BTreeMap<u64, ValueHistory<Vec<TierView>>>,
    /// The state before the first entry.
    initial: AppliedEntry,
    pub(super) ids: BTreeMap<u128, ValueHistory<Option<ModelRecord>>>,
    pub(super) users: BTreeMap<(u64, u64), ValueHistory<u64>>,
    groups: BTreeMap<u32, ValueHistory<Option<Arc<ModelGroup>>>>,
    /// All events, in the order of their sequences.
    events: Vec<(Event, Texts)>,
    /// The index and answer of each occurrence of a command in the log.
    commands: BTreeMap<LogCommand, Vec<(u64, Answer)>>,
    cases: Vec<CheckoutCase>,
    drop_cases: Vec<DropCase>,
    payment_cases: Vec<PaymentCase>,
    turn_cases: Vec<TurnCase>,
    deal_cases: Vec<DealCase>,
    pub(super) purchases: PurchaseHistory,
    carts: BTreeMap<u128, ValueHistory<Option<ModelCart>>>,
}

/// The state at one position of a timeline.
pub(super) struct PastState<'a>(pub(super) &'a Timeline, pub(super) LedgerPosition);

impl ShopState for PastState<'_> {
    fn at(&self) -> LedgerPosition {
        self.1
    }

    fn cutoff_ms(&self) -> u64 {
        self.0.cutoff_ms(self.1.index)
    }

    fn names(&self) -> &ModelState {
        &self.0.state
    }

    fn horizon(&self) -> ModelHorizon {
        self.0.horizon(self.1.index)
    }

    fn access(&self) -> &ModelAccess {
        self.0.access(self.1.index)
    }

    fn record(&self, id: u128) -> Option<ModelRecord> {
        self.0.record(id, self.1.index).copied()
    }

    fn purchase(&self, id: u128) -> Option<&ModelPurchase> {
        self.0.purchases.of_id(id, self.1.index).iter().max_by_key(|it| it.confirmed_ms)
    }

    fn cart(&self, key: u128) -> Option<ModelCart> {
        *at_or_before(self.0.carts.get(&key)?, self.1.index)?
    }

    fn product(&self, id: u64) -> Option<&ModelProduct> {
        self.0.product_details(id, self.1.index)
    }

    fn offer(&self, product: u64, tier: u8) -> Option<ProductOffer> {
        self.0.offer(product, tier, self.1.index)
    }

    fn units(&self, product: u64, user: u64) -> u64 {
        self.0.units(product, user, self.1.index)
    }

    /// The timeline does not store the tickets of a waiting room.
    fn room_refusal(&self, _: SaleName, _: &ReserveCommand) -> Option<Answer> {
        None
    }

    /// Without turns, the holder of a ticket gets a fault, which the checker `lines` judges.
    fn room_units(&self, sale: &ModelSale, part: (u64, u8), holder: Option<u64>) -> u64 {
        let is_known = holder.is_none() || self.access().turn_ms(sale.name) > 0;
        let entry = self.0.applied_entry(self.1.index).filter(|_| is_known);
        let own = entry.and_then(|it| it.room_debts.iter().find(|(name, _)| *name == sale.name));
        own.map_or(0, |(_, debts)| debts.kept_units(self, part, holder))
    }

    fn room_turns(&self, name: SaleName) -> Option<RoomTurns> {
        self.0.state_after(self.1.index).room_turns.iter().find(|it| it.name == name).cloned()
    }
}

/// A checksum of an entry's kind and data.
pub fn checksum(entry: &LogEntry) -> u32 {
    let mut hasher = crc32fast::Hasher::new();
    hasher.update(&[entry.kind as u8]);
    hasher.update(&entry.data);
    hasher.finalize()
}

/// The value that is valid at this index. `None` if the first value has a later index.
pub(super) fn at_or_before<T>(changes: &[(u64, T)], index: u64) -> Option<&T> {
    let count = changes.partition_point(|(valid_from, _)| *valid_from <= index);
    count.checked_sub(1).map(|last| &changes[last].1)
}

impl Timeline {
    /// The empty history before the first entry.
    pub fn new(settings: LedgerSettings) -> Self {
        let state = ModelState::new(settings);
        Self {
            initial: AppliedEntry::without_commands(&state),
            state,
            entries: Vec::new(),
            products: BTreeMap::new(),
            details: BTreeMap::new(),
            tiers: BTreeMap::new(),
            ids: BTreeMap::new(),
            users: BTreeMap::new(),
            groups: BTreeMap::new(),
            events: Vec::new(),
            commands: BTreeMap::new(),
            cases: Vec::new(),
            drop_cases: Vec::new(),
            payment_cases: Vec::new(),
            turn_cases: Vec::new(),
            deal_cases: Vec::new(),
            purchases: PurchaseHistory::default(),
            carts: BTreeMap::new(),
        }
    }

    /// Replays the next entry.
    ///
    /// # Errors
    /// A description of the problem if the entry is not the next one or cannot be decoded.
    pub fn replay(&mut self, entry: &LogEntry) -> Result<(), String> {
        let index = self.last_index() + 1;
        if entry.index != index {
            return Err(format!(
                "entry {} was applied after entry {}",
                entry.index,
                self.last_index()
            ));
        }
        let undecodable = |error| format!("cannot decode entry {index}: {error}");
        let data: &[u8] = if entry.kind == EntryKind::Membership { &[] } else { &entry.data };
        let mut changed = EntryChanges::default();
        let answers =
            ModelApplier::apply_entry(&mut self.state, &mut changed, index, entry.term, data)
                .map_err(undecodable)?;
        self.record_changes(index, &changed);
        self.events.append(&mut changed.events);
        self.cases.append(&mut changed.cases);
        self.drop_cases.append(&mut changed.drop_cases);
        self.payment_cases.append(&mut changed.payment_cases);
        self.turn_cases.append(&mut changed.turn_cases);
        self.deal_cases.append(&mut changed.deal_cases);
        let is_void = answers.is_none();
        let answers = answers.unwrap_or_default();
        for (command, answer) in &answers {
            self.commands.entry(*command).or_default().push((index, *answer));
        }
        self.entries.push(AppliedEntry {
            term: entry.term,
            checksum: checksum(entry),
            pauses_lines: changed.pauses_lines,
            is_void,
            answers,
            verdicts: changed.verdicts,
            sold_orders: changed.sold_orders,
            regained: changed.regained,
            line_commands: changed.line_commands,
            products: changed.products.into_iter().collect(),
            ids: changed.ids.into_iter().collect(),
            touches_groups: !changed.groups.is_empty(),
            ..AppliedEntry::without_commands(&self.state)
        });
        Ok(())
    }

    /// Makes the last index that of a paused ledger, which was restored from a backup at this
    /// index. The arguments are those of [`sluice_ledger::Ledger::mark_restored`].
    pub fn restore(&mut self, previous: ClusterId, gap_end: u64, now_ms: u64) {
        let mut changed = EntryChanges::default();
        self.state.mark_restored(previous, gap_end, now_ms, &mut changed);
        self.record_changes(self.last_index(), &changed);
        let entry = self.entries.last_mut().unwrap_or(&mut self.initial);
        entry.time_ms = self.state.now_ms;
        entry.cutoff_ms = self.state.cutoff_ms;
        entry.sequence = self.state.sequence;
        entry.next_time_entry_ms = self.state.next_time_entry_ms();
    }

    fn record_changes(&mut self, index: u64, changed: &EntryChanges) {
        for product in &changed.products {
            let view = self.state.product_view(*product).expect("a changed product exists");
            self.products.entry(*product).or_default().push((index, view));
            self.details.entry(*product).or_default().push((index, self.state.products[product]));
            let tiers = self.state.tiers(*product);
            if tiers != self.tiers(*product, index) {
                self.tiers.entry(*product).or_default().push((index, tiers.to_vec()));
            }
        }
        for id in &changed.ids {
            let record = self.state.records().get(id).copied();
            self.ids.entry(*id).or_default().push((index, record));
        }
        self.purchases.record(index, &self.state.purchases);
        for key in &changed.carts {
            self.carts.entry(*key).or_default().push((index, self.state.carts.get(key).copied()));
        }
        for id in &changed.groups {
            let group = self.state.groups.get(id).cloned();
            self.groups.entry(*id).or_default().push((index, group));
        }
        for user in &changed.users {
            let units = self.state.units().get(user).copied().unwrap_or(0);
            self.users.entry(*user).or_default().push((index, units));
        }
    }

    /// Each occurrence of a rare case of a checkout.
    pub fn checkout_cases(&self) -> impl Iterator<Item = CheckoutCase> {
        self.cases.iter().copied()
    }

    /// Each occurrence of a rare case of a drop.
    pub fn drop_cases(&self) -> impl Iterator<Item = DropCase> {
        self.drop_cases.iter().copied()
    }

    /// Each occurrence of a rare case of a payment.
    pub fn payment_cases(&self) -> impl Iterator<Item = PaymentCase> {
        self.payment_cases.iter().copied()
    }

    /// Each occurrence of a rare case of a turn.
    pub fn turn_cases(&self) -> impl Iterator<Item = TurnCase> {
        self.turn_cases.iter().copied()
    }

    /// Each occurrence of a rare case of a deal.
    pub fn deal_cases(&self) -> impl Iterator<Item = DealCase> {
        self.deal_cases.iter().copied()
    }

    /// The last replayed index.
    pub fn last_index(&self) -> u64 {
        self.entries.len() as u64
    }

    /// The state at the last replayed index.
    pub fn state(&self) -> &ModelState {
        &self.state
    }

    /// The results of one entry. `None` for index 0 and for entries that were not replayed yet.
    pub fn applied_entry(&self, index: u64) -> Option<&AppliedEntry> {
        self.entries.get(usize::try_from(index.checked_sub(1)?).ok()?)
    }

    /// Like [`Self::applied_entry`], but it falls back to the state before the first entry.
    fn state_after(&self, index: u64) -> &AppliedEntry {
        self.applied_entry(index).unwrap_or(&self.initial)
    }

    /// The sequence of the last event at this index.
    pub fn sequence_at(&self, index: u64) -> u64 {
        self.state_after(index).sequence
    }

    /// The log position after an entry.
    pub fn at(&self, index: u64) -> LedgerPosition {
        LedgerPosition { index, time_ms: self.state_after(index).time_ms }
    }

    /// The latest deadline that counts as passed at this index.
    pub fn cutoff_ms(&self, index: u64) -> u64 {
        self.state_after(index).cutoff_ms
    }

    pub(super) fn horizon(&self, index: u64) -> ModelHorizon {
        self.state_after(index).horizon
    }

    /// The event with this sequence. `None` if no replayed entry has produced it.
    pub fn event(&self, sequence: u64) -> Option<&Event> {
        self.event_with_texts(sequence).map(|(event, _)| event)
    }

    /// Like [`Self::event`], together with its texts.
    pub fn event_with_texts(&self, sequence: u64) -> Option<&(Event, Texts)> {
        let earlier = self.state.stream().count(0, sequence.checked_sub(1)?);
        let found = self.events.get(usize::try_from(earlier).ok()?);
        found.filter(|(event, _)| event.sequence == sequence)
    }

    /// The events with higher sequences than this one, each with its texts.
    pub fn events_after(&self, sequence: u64) -> &[(Event, Texts)] {
        &self.events[self.events.partition_point(|(event, _)| event.sequence <= sequence)..]
    }

    /// The sequences of all events up to this index.
    pub(super) fn stream(&self, index: u64) -> EventStream<'_> {
        self.state.restore.stream_upto(self.sequence_at(index))
    }

    /// The first event that retention must keep at this index, because a consumer group still needs
    /// it.
    pub fn first_needed_event(&self, index: u64) -> u64 {
        let stream = self.stream(index);
        self.groups_at(index)
            .map(|group| group.first_needed(stream))
            .min()
            .unwrap_or(stream.last + 1)
    }

    /// A consumer group as of this index.
    pub fn group(&self, id: u32, index: u64) -> Option<&Arc<ModelGroup>> {
        at_or_before(self.groups.get(&id)?, index)?.as_ref()
    }

    /// All consumer groups as of this index.
    pub fn groups_at(&self, index: u64) -> impl Iterator<Item = &Arc<ModelGroup>> {
        self.groups.keys().filter_map(move |id| self.group(*id, index))
    }

    /// The sequence of the last event.
    pub fn last_event(&self) -> u64 {
        self.state.sequence
    }

    /// A product as of this index.
    pub fn product(&self, product: u64, index: u64) -> Option<&ProductView> {
        at_or_before(self.products.get(&product)?, index)
    }

    /// The products as of this index, sorted by id.
    pub fn products_from(&self, from: u64, index: u64) -> impl Iterator<Item = &ProductView> {
        self.products.range(from..).filter_map(move |(_, changes)| at_or_before(changes, index))
    }

    /// All that the model knows about a product as of this index.
    pub fn product_details(&self, product: u64, index: u64) -> Option<&ModelProduct> {
        at_or_before(self.details.get(&product)?, index)
    }

    /// Whether any product draws on this one as of this index.
    pub(super) fn is_drawn_on(&self, product: u64, index: u64) -> bool {
        let all = self.details.values().filter_map(|changes| at_or_before(changes, index));
        all.filter(|it| !it.retired).flat_map(ModelProduct::draws).any(|(id, _)| id == product)
    }

    /// The tiers of a product as of this index.
    pub fn tiers(&self, product: u64, index: u64) -> &[TierView] {
        let tiers = self.tiers.get(&product).and_then(|changes| at_or_before(changes, index));
        tiers.map_or(&[], Vec::as_slice)
    }

    /// The sales and bans as of this index. Entries that do not change them share one value.
    pub fn access(&self, index: u64) -> &Arc<ModelAccess> {
        &self.state_after(index).access
    }

    /// Whether the id has no outcome at this index, and is not too old to get one.
    pub fn is_unused(&self, id: u128, index: u64) -> bool {
        let unknown = self.horizon(index).unknown_answer(self.at(index), id);
        self.record(id, index).is_none() && unknown.status() != Some(Status::TooOld)
    }

    /// The record of an id as of this index.
    pub fn record(&self, id: u128, index: u64) -> Option<&ModelRecord> {
        at_or_before(self.ids.get(&id)?, index)?.as_ref()
    }

    /// All records as of this index, with their ids.
    pub(super) fn records_at(&self, index: u64) -> impl Iterator<Item = (u128, &ModelRecord)> {
        let ids = self.ids.iter();
        ids.filter_map(move |(id, changes)| Some((*id, at_or_before(changes, index)?.as_ref()?)))
    }

    /// The texts that a lookup returns for this id at this index.
    pub fn record_texts(&self, id: u128, index: u64) -> TextFields<'_> {
        let Some(record) = self.record(id, index) else { return TextFields::NONE };
        let texts = self.state.record_texts(record);
        // The number in a refusal may have got a named product only later.
        match record.product == 0 || self.product(record.product, index).is_some() {
            true => texts,
            false => TextFields { product: &[], ..texts },
        }
    }

    /// The id of the record that a query returns: for a changed order, that of its current line 1.
    pub(super) fn queried_id(&self, id: u128, index: u64) -> u128 {
        let version = self.record(id, index).and_then(|record| record.changed_to);
        line_id(id.into(), version.unwrap_or(1), 1).0
    }

    /// The product that a name finds at this index.
    pub fn find_name(&self, name: &[u8], index: u64) -> Option<u64> {
        self.state
            .newest_with_name(name, |product| self.product(product, index).is_some())
            .map(|(id, _)| id)
    }

    /// The name with which a user is banned at this index. Empty if there is none.
    pub fn banned_name(&self, user: u64, index: u64) -> &[u8] {
        self.access(index).bans.get(&user).map_or(&[], |ban| self.state.texts(ban.name).user)
    }

    /// The first index at which the id had a record.
    pub fn first_index_of(&self, id: u128) -> Option<u64> {
        self.ids.get(&id)?.first().map(|(index, _)| *index)
    }

    /// The units of a product that a user had at this index.
    pub fn units(&self, product: u64, user: u64, index: u64) -> u64 {
        self.users
            .get(&(product, user))
            .and_then(|changes| at_or_before(changes, index))
            .copied()
            .unwrap_or(0)
    }

    /// The log indexes and the correct answers of all commands, except those in entries without
    /// effect.
    pub fn commands(&self) -> &BTreeMap<LogCommand, Vec<(u64, Answer)>> {
        &self.commands
    }
}
