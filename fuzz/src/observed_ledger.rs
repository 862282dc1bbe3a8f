//! Applies entries to a ledger, and to a second one whose hash tables use another secret key. After
//! each entry, both ledgers must have the same state, and this state must match the events and
//! answers of all entries. The module `observed_state` checks this.
//!
//! Deliberately not here: the source of the entries.

use rkyv::rancor;
use sluice_core::hash_key::HashKey;
use sluice_core::ledger::command::{CommandBatch, EntryError, EntryPayload, FORMAT};
use sluice_core::ledger::effect::LedgerChange;
use sluice_core::ledger::settings::LedgerSettings;
use sluice_core::ledger::{ApplyResult, ImageError, Ledger};
use sluice_protocol::stock::{ListReservationsItem, REASON_SHORTFALL};
use sluice_protocol::{Answer, ProductId, ReservationState, Status, UserId};

use crate::observed_lines::ObservedLines;
use crate::observed_purchases::ObservedPurchases;
use crate::observed_state::{ObservedState, RecordedEffects};

/// The last format of entries that can create a sale.
pub const OLDER_FORMAT: u8 = 6;

/// The sections of an encoded ledger.
pub type Sections = Vec<Vec<u8>>;

/// Loads a ledger from its sections. Its tables use `hash_key`.
pub fn load(sections: &[Vec<u8>], hash_key: u64) -> Result<Ledger, ImageError> {
    Ledger::from_sections(sections.iter().map(Vec::as_slice), 0, HashKey::new(hash_key.into()))
}

/// A ledger whose invariants are checked after each entry.
pub struct ObservedLedger {
    /// The observed ledger.
    pub ledger: Ledger,
    /// What the answers have said about purchases.
    pub purchases: ObservedPurchases,
    /// The same state with another hash key, and without the index for lookups.
    second_ledger: Ledger,
    /// The state that follows from the events and answers.
    state: ObservedState,
    /// `None` if the ledger was loaded from an image, which contains no early lists.
    lines: Option<ObservedLines>,
    /// The hash key of the second ledger.
    second_hash_key: u64,
    /// Whether a product may have had draws. A refusal can then concern another product.
    has_draws: bool,
}

impl ObservedLedger {
    /// Creates an empty ledger.
    pub fn new(settings: LedgerSettings) -> Self {
        let mut ledger = Ledger::new(settings, HashKey::new(1));
        ledger.set_lookup_index(true);
        Self {
            ledger,
            purchases: ObservedPurchases::default(),
            second_ledger: Ledger::new(settings, HashKey::new(2)),
            state: ObservedState::default(),
            lines: Some(ObservedLines::default()),
            second_hash_key: 2,
            has_draws: false,
        }
    }

    /// Loads a ledger. If the sections are valid, writing the ledger and loading it again must give
    /// the same state.
    ///
    /// # Errors
    ///
    /// [`ImageError`] if the sections are not valid.
    pub fn from_sections(sections: &[Vec<u8>]) -> Result<Self, ImageError> {
        let mut ledger = load(sections, 1)?;
        let second_ledger = load(sections, 2)?;
        assert_eq!(ledger.digest(), second_ledger.digest());
        let written: Sections = ledger.freeze().sections().collect();
        let mut reloaded = load(&written, 3).expect("a written image can be loaded");
        assert_eq!(reloaded.digest(), ledger.digest());
        assert!(
            reloaded.freeze().sections().eq(written.iter().cloned()),
            "a ledger has exactly one image"
        );
        ledger.set_lookup_index(true);
        let state = ObservedState::of(&ledger);
        let has_draws = ledger
            .products_from(ProductId(0))
            .any(|view| ledger.components_of(view.product).count() > 0);
        let mut observed = Self {
            ledger,
            purchases: ObservedPurchases::default(),
            second_ledger,
            state,
            lines: None,
            second_hash_key: 3,
            has_draws,
        };
        observed.check();
        Ok(observed)
    }

    /// Replaces the second ledger with one that is loaded from the image of the first.
    pub fn reload(&mut self) {
        let sections: Sections = self.ledger.freeze().sections().collect();
        self.second_hash_key += 1;
        self.second_ledger =
            load(&sections, self.second_hash_key).expect("a written image can be loaded");
        self.check();
    }

    /// Applies an entry, and checks all invariants.
    ///
    /// # Errors
    ///
    /// [`EntryError`] if the entry is not valid. Then nothing has changed.
    pub fn apply(&mut self, index: u64, term: u64, data: &[u8]) -> Result<ApplyResult, EntryError> {
        let mut effects = RecordedEffects::default();
        let mut second_effects = RecordedEffects::default();
        let digest_before = self.ledger.digest();
        let had_bans = self.ledger.totals().bans > 0;
        let time_before = self.ledger.now_ms();
        let units_before = self.user_units();
        let result = self.ledger.apply(index, term, data, &mut effects);
        assert_eq!(result, self.second_ledger.apply(index, term, data, &mut second_effects));
        assert_eq!(effects, second_effects, "the same entries have the same effects");
        let Ok(applied) = result else {
            assert_eq!(self.ledger.digest(), digest_before, "a rejected entry changes nothing");
            return result;
        };
        assert_eq!(
            (self.ledger.index(), applied.commands as usize),
            (index, effects.answers.len())
        );
        assert!(self.ledger.now_ms() >= time_before, "ledger time never decreases");
        if applied.voided || data.is_empty() {
            assert_eq!(effects, RecordedEffects::default(), "only the index changes");
        }
        self.state.observe_entry(&self.ledger, &effects);
        if let Some(lines) = &mut self.lines {
            lines.observe_entry(&self.ledger, &effects.events);
        }
        if !applied.voided && !data.is_empty() {
            self.state.release_buyer_totals(&self.ledger);
            self.check_answers(data, &effects, &units_before, had_bans);
        }
        self.check();
        result
    }

    /// Encodes and applies a valid entry. Returns its bytes.
    pub fn apply_batch(&mut self, index: u64, term: u64, payload: &EntryPayload) -> Vec<u8> {
        self.apply_batch_as(FORMAT, index, term, payload)
    }

    /// Like [`Self::apply_batch`], with the rules of this format.
    pub fn apply_batch_as(
        &mut self,
        format: u8,
        index: u64,
        term: u64,
        payload: &EntryPayload,
    ) -> Vec<u8> {
        let data = payload.encode_as(format);
        assert_eq!(&decode(&data).expect("an encoded entry can be decoded"), payload);
        self.apply(index, term, &data).expect("an encoded entry can be applied");
        data
    }

    /// Checks the invariants of the current state.
    fn check(&mut self) {
        assert_eq!(
            self.ledger.digest(),
            self.second_ledger.digest(),
            "the same entries lead to the same digest"
        );
        assert_eq!(self.ledger.next_time_entry_ms(), self.second_ledger.next_time_entry_ms());
        assert_eq!(self.ledger.has_due_holds(), self.second_ledger.has_due_holds());
        self.state.compare_with(&self.ledger);
        self.check_lookups();
        let totals = self.ledger.totals();
        assert_eq!(
            totals.stock,
            totals.free.saturating_add(totals.held).saturating_add(totals.sold)
        );
        assert!(totals.records <= u64::from(self.ledger.settings().records_max));
    }

    /// A ledger with the index for lookups must give the same pages as one without it.
    fn check_lookups(&self) {
        use ReservationState::{Confirmed, Held};
        let products = self.ledger.products_from(ProductId(0)).map(|view| (None, view.product));
        for (user, product) in products.chain([(Some(UserId(1)), ProductId(0))]) {
            for state in [ReservationState::None, Held, Confirmed] {
                let item = ListReservationsItem::new(user, product, state, 0, 3);
                let page = |ledger: &Ledger| ledger.reservation_page(&item, &[]);
                assert_eq!(page(&self.ledger), page(&self.second_ledger));
            }
        }
    }

    /// Returns how many units of each product each user has, as product, user and units.
    fn user_units(&self) -> Vec<(ProductId, u64, u64)> {
        let mut rows = Vec::new();
        self.ledger.buyers().for_each(|(product, user, units)| rows.push((product, user.0, units)));
        rows.sort_unstable();
        rows
    }

    /// Compares the answers of an entry with the ledger after it.
    fn check_answers(
        &mut self,
        data: &[u8],
        effects: &RecordedEffects,
        units_before: &[(ProductId, u64, u64)],
        had_bans: bool,
    ) {
        let payload = decode(data).expect("an applied entry can be decoded");
        let mut answers = effects.answers.iter();
        for batch in &payload.batches {
            for position in 0..batch.len() {
                let answer = answers.next().expect("there is one answer for each command");
                self.check_answer(batch, position, answer);
                self.purchases.observe_answer(batch, position, answer, &effects.events);
            }
        }
        assert_eq!(answers.next(), None);
        let has_lines = (0..effects.events.len())
            .any(|nth| effects.event_texts.get(nth).link().is_some())
            || payload.batches.iter().any(|batch| is_basket(batch) || is_payment(batch));
        let check_counts = |status: Status, is_change: fn(LedgerChange) -> bool| {
            // An order has one answer for each item, and one event for each line. A payment can
            // hold and cancel too.
            if has_lines {
                return;
            }
            let answers =
                effects.answers.iter().filter(|answer| answer.status() == Some(status)).count();
            let events = effects.events.iter().filter(|event| is_change(event.change)).count();
            assert_eq!(answers, events, "answers {status:?} and the events of this change");
        };
        check_counts(Status::Reserved, |change| {
            matches!(change, LedgerChange::Reserved { .. } | LedgerChange::Extended { .. })
        });
        check_counts(Status::Confirmed, |change| change == LedgerChange::Confirmed);
        // A ban and a shortfall cancel holds without a cancel command.
        let shortfall = LedgerChange::Cancelled { reason: REASON_SHORTFALL };
        let has_shortfall = effects.events.iter().any(|event| event.change == shortfall);
        let has_new_bans =
            payload.batches.iter().any(|batch| matches!(batch, CommandBatch::AddBan(_)));
        if !has_new_bans && !had_bans && !has_shortfall {
            check_counts(Status::Cancelled, |change| {
                matches!(change, LedgerChange::Cancelled { .. })
            });
        }

        // An entry that changes the terms may set the limit below the number of units that a user
        // already has. Any other entry must not increase a user's units beyond the limit.
        if effects.events.iter().any(|event| event.change == LedgerChange::TermsChanged) {
            return;
        }
        for (product, user, units) in self.user_units() {
            let before = units_before
                .iter()
                .find(|row| (row.0, row.1) == (product, user))
                .map_or(0, |row| row.2);
            let limit = self.highest_limit(product);
            assert!(
                limit == 0 || units <= before || units <= u64::from(limit),
                "a user has {units} units, but the limit is {limit}"
            );
        }
    }

    /// The highest per-user limit of the product and its tiers. 0 if some users have no limit.
    fn highest_limit(&self, product: ProductId) -> u32 {
        let limit = self.ledger.product_state(product).map_or(0, |state| state.per_user_limit);
        let tiers = self.ledger.tiers(product).map_or(&[][..], |tiers| tiers.views());
        if limit == 0 {
            0
        } else {
            tiers.iter().map(|tier| tier.terms.per_user_limit).fold(limit, u32::max)
        }
    }

    /// Compares the answer of the command at `position` in its batch with the ledger after the
    /// entry.
    fn check_answer(&mut self, batch: &CommandBatch, position: usize, answer: &Answer) {
        let status = answer.status().expect("the status is known");
        // These answers decide nothing, so they have no position in the log.
        if let (CommandBatch::Claim(_), Status::Queueing | Status::Busy)
        | (
            CommandBatch::Reserve(_)
            | CommandBatch::ReserveFor(_)
            | CommandBatch::Basket(_)
            | CommandBatch::Cart(_)
            | CommandBatch::CartWithTicketId(_),
            Status::Busy,
        ) = (batch, status)
        {
            return;
        }
        assert_eq!(answer.as_of(), self.ledger.position());
        match (batch, status) {
            (CommandBatch::SetDraws(_), Status::Done) => self.has_draws = true,
            (CommandBatch::Reserve(items), Status::Reserved) => {
                self.state.take_tokens(items[position].product, items[position].quantity);
            }
            (CommandBatch::ReserveFor(items), Status::Reserved) => {
                self.state.take_tokens(items[position].0.product, items[position].0.quantity);
            }
            (CommandBatch::Reserve(items), Status::Insufficient) => {
                assert!(
                    answer.free() < u64::from(items[position].quantity),
                    "there were enough free units"
                );
            }
            (CommandBatch::WriteOff(items), Status::Insufficient) => {
                assert!(
                    answer.free() < u64::from(items[position].quantity),
                    "there were enough free units"
                );
            }
            (CommandBatch::Reserve(items), Status::SoldOut) if !self.has_draws => {
                let state = self.ledger.product_state(ProductId(items[position].product));
                assert!(state.is_some_and(|state| state.sealed && state.free == 0));
            }
            (CommandBatch::Reserve(items), Status::LimitReached) if !self.has_draws => {
                assert!(answer.user_units() + u64::from(items[position].quantity) > answer.limit());
            }
            (CommandBatch::Confirm(ids), Status::Expired) => self.state.mark_final(ids[position]),
            (CommandBatch::Cancel(items), Status::Already) if !answer.state().took_nothing() => {
                self.state.mark_final(items[position].id);
            }
            _ => {}
        }
        if status == Status::Insufficient {
            let return_ms = answer.earliest_return_ms();
            // For a change, the units that a line has promised count as held.
            assert!(is_basket(batch) || (answer.held() == 0) == (return_ms == 0), "{answer:?}");
            assert!(
                return_ms == 0 || return_ms > self.ledger.now_ms(),
                "the units of expired holds are free before the answer is created"
            );
        }
    }
}

fn is_basket(batch: &CommandBatch) -> bool {
    matches!(
        batch,
        CommandBatch::Basket(_) | CommandBatch::Cart(_) | CommandBatch::CartWithTicketId(_)
    )
}

fn is_payment(batch: &CommandBatch) -> bool {
    matches!(batch, CommandBatch::AnnouncePayment(_) | CommandBatch::Settle(_))
}

/// Decodes the commands of an entry. Returns `None` if the entry is not valid.
pub fn decode(data: &[u8]) -> Option<EntryPayload> {
    let archived = EntryPayload::decode(data).ok()?;
    Some(
        rkyv::deserialize::<EntryPayload, rancor::Failure>(archived)
            .expect("a valid archive can be deserialised"),
    )
}
