//! The state of the model while it applies an entry, and the steps and checks that all rules share.
//! A hold is *due* if its deadline has passed and no sweep has ended it yet.
//!
//! Deliberately not here: the order of the steps in an entry (`entry`).

use std::collections::BTreeSet;
use std::ops::RangeInclusive;

use sluice_ledger::command::{FORMAT, ReserveCommand, TicketVerdict};
use sluice_ledger::settings::{COMMAND_SWEEPS_PER_ENTRY_MAX, SWEEPS_PER_COMMAND_MIN};
use sluice_protocol::event::{Event, EventKind};
use sluice_protocol::replacement::ReplacementKind;
use sluice_protocol::response::{LedgerPosition, RefusedField};
use sluice_protocol::sale::SaleName;
use sluice_protocol::text::TextFields;
use sluice_protocol::{
    Answer, ProductId, ReservationId, ReservationState, Status, Texts, TraceParent, UserId, limits,
};

use super::access::{ModelAccess, ModelSale, ProductOffer, tier_of};
use super::cart_rows::ModelCart;
use super::cart_turns::RoomTurns;
use super::checkout_case::{CheckoutCase, DealCase, DropCase, PaymentCase, TurnCase};
use super::drops::RowRounds;
use super::horizon::ModelHorizon;
use super::order_record::ModelPurchase;
use super::payments::PaymentNotes;
use super::product::ModelProduct;
use super::record::{ModelRecord, RecordKind};
use super::shop_state::ShopState;
use super::state::ModelState;
use super::stored_texts::StoredTexts;
use crate::line_request::LoggedLineCommand;
use crate::log_command::LogCommand;

/// The objects that an entry has changed.
#[derive(Clone, Debug, Default)]
pub struct EntryChanges {
    /// Products whose counters or terms may have changed.
    pub products: BTreeSet<u64>,
    /// Ids whose record may have changed or been removed.
    pub ids: BTreeSet<u128>,
    /// The first ids of the carts whose row may have changed.
    pub carts: BTreeSet<u128>,
    /// Pairs of product and user whose units may have changed.
    pub users: BTreeSet<(u64, u64)>,
    /// Consumer groups that may have changed or been removed.
    pub groups: BTreeSet<u32>,
    /// The events with their texts, in order.
    pub events: Vec<(Event, Texts)>,
    /// The verdict on the ticket of each reserve command, with its position in the entry.
    pub verdicts: Vec<(usize, TicketVerdict)>,
    /// The commands about lines with their answers, in order.
    pub line_commands: Vec<(LoggedLineCommand, Answer)>,
    /// Sales whose settings, products or terms have changed.
    pub sales: BTreeSet<SaleName>,
    /// Whether the proposer has refused claims and reservations because of its disk.
    pub pauses_lines: bool,
    /// The rare cases of a checkout that have occurred.
    pub cases: Vec<CheckoutCase>,
    /// Those of drops.
    pub drop_cases: Vec<DropCase>,
    /// Those of payments.
    pub payment_cases: Vec<PaymentCase>,
    /// Those of turns.
    pub turn_cases: Vec<TurnCase>,
    /// Those of deals.
    pub deal_cases: Vec<DealCase>,
    /// Each answer `sold`, with the name of its order.
    pub sold_orders: Vec<(Answer, Vec<u8>)>,
    /// The sequences of the new lines that only have units of an earlier order or hold.
    pub(super) regained: Vec<u64>,
}

/// A command and its answer.
pub type CommandAnswer = (LogCommand, Answer);

/// The state of the model while it applies an entry. Call [`Self::apply_entry`] for an entry of the
/// log, and [`Self::at_time`] for a single call without a log.
#[derive(Debug)]
pub struct ModelApplier<'a> {
    pub(super) state: &'a mut ModelState,
    /// The exchange or the transfer that is being executed.
    pub(super) replacement: Option<ReplacementKind>,
    /// The sale and the holder of each ticket that the present cart borrows.
    pub(super) lent_tickets: Vec<(SaleName, u64)>,
    /// Whether a command of this entry has forgotten a user.
    pub(super) has_forgotten_user: bool,
    /// Whether one has tried to change a drop.
    pub(super) has_changed_drop: bool,
    /// Whether a command has taken steps from `sweeps_left` for other work than sweeps.
    pub(super) has_done_large_work: bool,
    /// The drops that are removed after the present command.
    pub(super) overdue_drops: Vec<SaleName>,
    pub(super) row_rounds: RowRounds,
    /// The products of which rounds have taken units in this entry.
    pub(super) taken_by_rounds: BTreeSet<u64>,
    /// Whether lines count the products that have not opened.
    pub(super) ignores_openings: bool,
    pub(super) changed: &'a mut EntryChanges,
    /// The log position of all answers.
    pub(super) at: LedgerPosition,
    /// The number of due holds that the commands may still expire, in addition to the
    /// `SWEEPS_PER_COMMAND_MIN` holds that each command may always expire.
    pub(super) sweeps_left: usize,
    /// The format of the entry, which selects its rules.
    pub(super) format: u8,
    /// The texts of the present command.
    pub(super) texts: Texts,
    /// The trace of the present command.
    pub(super) trace: Option<TraceParent>,
    /// The number of changed bans that have got events in this entry.
    pub(super) ban_events: usize,
    /// The number of waiting carts that have had their turns in it.
    pub(super) list_turns: usize,
}

/// The result of sweeping due holds for a request.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum SweepResult {
    /// The request can succeed now.
    Enough,
    /// All due holds were swept, but the request still cannot succeed.
    Insufficient,
    /// The sweep limit of the entry is reached.
    Exhausted,
}

impl<'a> ModelApplier<'a> {
    /// Creates an applier for the entry at this index, with the current ledger time.
    pub fn new(state: &'a mut ModelState, changed: &'a mut EntryChanges, index: u64) -> Self {
        let at = LedgerPosition { index, time_ms: state.now_ms };
        let sweeps_left = COMMAND_SWEEPS_PER_ENTRY_MAX;
        Self {
            state,
            changed,
            at,
            sweeps_left,
            format: FORMAT,
            texts: Texts::default(),
            trace: None,
            replacement: None,
            lent_tickets: Vec::new(),
            has_forgotten_user: false,
            has_changed_drop: false,
            has_done_large_work: false,
            overdue_drops: Vec::new(),
            row_rounds: RowRounds::default(),
            taken_by_rounds: BTreeSet::new(),
            ignores_openings: false,
            ban_events: 0,
            list_turns: 0,
        }
    }

    /// Creates an applier for a single call without a log entry, at any ledger time. Expires all
    /// due holds first. The search for an order of the calls uses it.
    pub fn at_time(state: &'a mut ModelState, changed: &'a mut EntryChanges, time_ms: u64) -> Self {
        let mut applier = Self::new(state, changed, 0);
        applier.at.time_ms = time_ms;
        while let Some((deadline_ms, _, _, id)) = applier.state.holds_by_deadline.first().copied()
            && deadline_ms <= time_ms
        {
            applier.expire(id);
        }
        applier
    }

    /// Records an event about a product. The id is that of the reservation or the stock change.
    /// The id is 0 if the event has none, and the user is 0 if the event concerns no reservation.
    /// Returns the sequence of the event.
    pub(super) fn record_event(
        &mut self,
        kind: impl Into<EventKind>,
        product: u64,
        id_and_user: (u128, u64),
        mut quantity_and_detail: (u64, u64),
    ) -> u64 {
        if !self.state.assigns_numbers {
            return self.state.sequence;
        }
        self.state.sequence += 1;
        self.state.products.get_mut(&product).expect("the product exists").last_sequence =
            self.state.sequence;
        let kind = kind.into();
        if matches!(kind, EventKind::Confirmed | EventKind::Returned) {
            quantity_and_detail.1 += match self.replacement {
                None => 0,
                Some(ReplacementKind::Exchange) => 16,
                Some(_) => 32,
            };
        }
        if kind == EventKind::Confirmed {
            self.state.confirmed.push_back(id_and_user.0);
            self.record_movement(product, -(quantity_and_detail.0 as i64));
        }
        // An event has the name of its product, and the texts with which its id was first used.
        // The restock of a return has neither the user nor the order of its line.
        let texts = match self.state.records.get(&id_and_user.0) {
            Some(_) if kind == EventKind::Restocked => self.texts.fields(),
            Some(record) => self.state.texts(record.texts),
            None if id_and_user.0 != 0 || kind == EventKind::Joined => self.texts.fields(),
            None => TextFields::NONE,
        };
        let trace = self.trace.as_ref().filter(|_| kind.has_user() && kind != EventKind::Expired);
        let texts = TextFields { product: self.state.product_name(product), trace, ..texts }.into();
        let view = Event {
            sequence: self.state.sequence,
            index: self.at.index,
            time_ms: self.at.time_ms,
            kind: EventKind::TermsChanged,
            product: ProductId(product),
            user: UserId(id_and_user.1),
            quantity: quantity_and_detail.0,
            id: ReservationId(id_and_user.0),
            detail: quantity_and_detail.1,
        };
        self.changed.events.push((Event { kind, ..view }, texts));
        self.state.sequence
    }

    /// The ledger time. It differs from that of [`Self::at`] only while a takeover repeats the
    /// past.
    pub(super) fn present_ms(&self) -> u64 {
        self.at.time_ms.max(self.state.now_ms)
    }

    /// Creates a record without an outcome.
    pub(super) fn new_record(
        &mut self,
        kind: RecordKind,
        product: u64,
        user: u64,
        quantity: u32,
    ) -> ModelRecord {
        ModelRecord {
            kind,
            product,
            user,
            quantity,
            state: ReservationState::None,
            reason: 0,
            sequence: 0,
            deadline_ms: 0,
            began_ms: 0,
            ended_ms: self.at.time_ms,
            is_final: false,
            refused_with: None,
            retention_position: 0,
            expiry_order: (0, 0, 0),
            tier: 0,
            set_aside_units: 0,
            texts: StoredTexts::default(),
            link: None,
            round_line: None,
            changed_to: None,
            returned: 0,
            return_terms: [false; 3],
            is_unverified: false,
            notes: PaymentNotes::default(),
        }
    }

    /// Stores the record of a new id, with the texts of the present command.
    pub(super) fn store_record(&mut self, id: u128, mut record: ModelRecord) {
        let texts = self.texts.fields();
        let is_hold = record.state == ReservationState::Held;
        let texts = if is_hold { texts } else { TextFields { note: &[], keys: &[], ..texts } };
        let keys = texts.keys.to_vec();
        record.texts = self.state.text_store.add(texts.into());
        self.take_key_units(&keys, record.product, record.quantity.into());
        self.changed.ids.insert(id);
        match record.state {
            ReservationState::Held => self.add_hold(id, &record),
            ReservationState::Refused => self.add_refusal(id),
            ReservationState::Tombstone => {
                record.retention_position = self.state.add_to_retention_order(self.at.time_ms, id);
                self.state.tombstones += 1;
            }
            _ => {}
        }
        let previous = self.state.records.insert(id, record);
        assert!(previous.is_none(), "an id is stored only once");
    }

    pub(super) fn record_mut(&mut self, id: u128) -> &mut ModelRecord {
        self.changed.ids.insert(id);
        self.state.records.get_mut(&id).expect("the record exists")
    }

    pub(super) fn product_mut(&mut self, id: u64) -> &mut ModelProduct {
        self.changed.products.insert(id);
        self.state.products.get_mut(&id).expect("the product exists")
    }

    pub(super) fn shop(&self) -> &dyn ShopState {
        self
    }

    /// Reports a rare case, if it has occurred.
    pub(super) fn note(&mut self, case: CheckoutCase, has_occurred: bool) {
        self.changed.cases.extend(has_occurred.then_some(case));
    }

    pub(super) fn note_payment(&mut self, case: PaymentCase, has_occurred: bool) {
        self.changed.payment_cases.extend(has_occurred.then_some(case));
    }

    /// Subtracts units from the units of the user.
    pub(super) fn return_units(&mut self, product: u64, user: u64, units: u64) {
        let user_units = self.state.units.entry((product, user)).or_default();
        *user_units = user_units.checked_sub(units).expect("the user has these units");
        if *user_units == 0 {
            self.state.units.remove(&(product, user));
        }
        self.changed.users.insert((product, user));
    }

    /// Adds units to the units of the user.
    pub(super) fn take_units(&mut self, product: u64, user: u64, units: u64) {
        *self.state.units.entry((product, user)).or_default() += units;
        self.changed.users.insert((product, user));
        self.changed.products.insert(product);
    }

    pub(super) fn user_units(&self, product: u64, user: u64) -> u64 {
        self.state.units.get(&(product, user)).copied().unwrap_or(0)
    }

    /// Expires due holds of a product, the earliest first, until `is_enough` returns true.
    pub(super) fn sweep(&mut self, product: u64, is_enough: impl Fn(&Self) -> bool) -> SweepResult {
        let mut own_sweeps = SWEEPS_PER_COMMAND_MIN;
        while !is_enough(self) {
            let earliest_ms = self.state.earliest_return_ms(product);
            if earliest_ms == 0 || earliest_ms > self.at.time_ms {
                return SweepResult::Insufficient;
            }
            match (own_sweeps, self.sweeps_left) {
                (0, 0) => return SweepResult::Exhausted,
                (0, _) => self.sweeps_left -= 1,
                _ => own_sweeps -= 1,
            }
            let first = (product, 0, (0, 0, 0), 0);
            let (.., id) = *self.state.holds.range(first..).next().expect("there is a due hold");
            let further_lines = self.expire(id) - 1;
            self.sweeps_left = self.sweeps_left.saturating_sub(further_lines);
        }
        SweepResult::Enough
    }

    /// What an existing product offers to the users of a tier now.
    pub(super) fn offer(&self, product: u64, tier: u8) -> ProductOffer {
        self.state.offer(product, tier, self.at.time_ms).expect("the product must exist")
    }

    /// Returns a product, or the refusal if there is none.
    pub(super) fn existing_product(&self, id: u64) -> Result<ModelProduct, Answer> {
        self.check_range(RefusedField::Product, id, 1..=u64::MAX)?;
        let product = self.state.products.get(&id).copied();
        product.ok_or(Answer::status_only(self.at, Status::UnknownProduct))
    }

    /// Returns a product, or the refusal if there is none or if it is retired.
    pub(super) fn changeable_product(&self, id: u64) -> Result<ModelProduct, Answer> {
        let product = self.existing_product(id)?;
        if product.retired {
            return Err(Answer::status_only(self.at, Status::Retired));
        }
        Ok(product)
    }

    /// Returns `Invalid` if the value of a field is not allowed.
    pub(super) fn check_range(
        &self,
        field: RefusedField,
        value: u64,
        allowed: RangeInclusive<u64>,
    ) -> Result<(), Answer> {
        if allowed.contains(&value) {
            return Ok(());
        }
        Err(Answer::invalid(self.at, field, value, *allowed.start(), *allowed.end()))
    }

    /// Returns `Invalid` if a command would lead to more than `count_max` objects.
    pub(super) fn check_count(
        &self,
        field: RefusedField,
        count: usize,
        count_max: usize,
    ) -> Result<(), Answer> {
        self.check_range(field, count as u64, 0..=count_max as u64)
    }

    /// The answer to a request with invalid fields. `None` if all fields are valid. If a request
    /// has no id, product or quantity, the caller passes 1, which is always valid.
    pub(super) fn invalid_request(&self, id: u128, product: u64, quantity: u32) -> Option<Answer> {
        let quantity_max = u64::from(limits::QUANTITY_MAX);
        let quantity = u64::from(quantity);
        match (id, product) {
            (0, _) => Some(Answer::invalid(self.at, RefusedField::Reservation, 0, 1, u64::MAX)),
            (_, 0) if self.texts.product().is_none() => {
                Some(Answer::invalid(self.at, RefusedField::Product, 0, 1, u64::MAX))
            }
            _ if quantity == 0 || quantity > quantity_max => {
                Some(Answer::invalid(self.at, RefusedField::Quantity, quantity, 1, quantity_max))
            }
            _ => None,
        }
    }
}

impl ShopState for ModelApplier<'_> {
    fn room_units(&self, sale: &ModelSale, part: (u64, u8), holder: Option<u64>) -> u64 {
        self.kept_units(sale, part, holder)
    }

    fn room_turns(&self, name: SaleName) -> Option<RoomTurns> {
        self.state.lines.get(&name).map(RoomTurns::of)
    }

    fn ticket_holder(&self, sale: Option<SaleName>, user: u64) -> u64 {
        self.lent_tickets.iter().find(|lent| Some(lent.0) == sale).map_or(user, |lent| lent.1)
    }

    fn at(&self) -> LedgerPosition {
        self.at
    }

    fn cutoff_ms(&self) -> u64 {
        self.state.cutoff_ms
    }

    fn names(&self) -> &ModelState {
        self.state
    }

    fn horizon(&self) -> ModelHorizon {
        self.state.horizon
    }

    fn access(&self) -> &ModelAccess {
        &self.state.access
    }

    fn record(&self, id: u128) -> Option<ModelRecord> {
        self.state.records.get(&id).copied()
    }

    fn purchase(&self, id: u128) -> Option<&ModelPurchase> {
        self.state.purchases.newest(id)
    }

    fn cart(&self, key: u128) -> Option<ModelCart> {
        self.state.carts.get(&key).copied()
    }

    fn product(&self, id: u64) -> Option<&ModelProduct> {
        self.state.products.get(&id)
    }

    fn offer(&self, product: u64, tier: u8) -> Option<ProductOffer> {
        self.state.offer(product, tier, self.at.time_ms)
    }

    fn units(&self, product: u64, user: u64) -> u64 {
        self.user_units(product, user)
    }

    fn room_refusal(&self, sale: SaleName, item: &ReserveCommand) -> Option<Answer> {
        let user = self.ticket_holder(Some(sale), item.user);
        self.line_refusal(Some(sale), &ReserveCommand { user, ..*item }, tier_of(item.ticket))
    }
}
