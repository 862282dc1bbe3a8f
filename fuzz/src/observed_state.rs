//! Computes the state of a ledger from its events, answers and other effects: the units, users, ids
//! and tokens.
//!
//! The state is stored in simple maps. [`ObservedState::compare_with`] compares it with the state
//! that the ledger reports. Deliberately not here: the expected result of a command.

use std::collections::{BTreeMap, BTreeSet};

use sluice_core::ledger::Ledger;
use sluice_ledger::effect::{LedgerChange, LedgerEvent};
use sluice_protocol::basket::{OrderLink, ReturnedUnits, line_id};
use sluice_protocol::response::{ProductView, ReservationView};
use sluice_protocol::{ProductId, ReservationId, ReservationState};

#[path = "../../engine/node/ledger/tests/ledger/ledger_support/recorded_effects.rs"]
mod recorded_effects;

pub use recorded_effects::RecordedEffects;

/// Units of one product.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
struct ProductUnits {
    stock: i128,
    free: i128,
    held: i128,
    sold: i128,
    /// The tokens that the gate would have if no request was in flight.
    tokens: i128,
    unlimited: bool,
}

/// A reservation, as described by its events.
#[derive(Clone, Copy, Debug)]
struct ObservedReservation {
    order: u128,
    product: u64,
    user: u64,
    quantity: u64,
    /// The units that have come back.
    returned: u64,
    state: ReservationState,
    /// Whether an answer has reported that the hold is over. Then the reservation must never be
    /// confirmed.
    is_final: bool,
}

/// The computed state of a ledger. Create it with [`of`](Self::of). After each entry, call
/// [`observe_entry`](Self::observe_entry), and then [`compare_with`](Self::compare_with).
#[derive(Clone, Debug, Default)]
pub struct ObservedState {
    /// Folded units that still count for their user, by product and user.
    buyer_totals: BTreeMap<(u64, u64), u64>,
    /// The most units that the returns of the present entry can take from these totals.
    folded_returns: BTreeMap<(u64, u64), u64>,
    /// The sequence of the last event.
    sequence: u64,
    /// The sequence and the id of the last event `Counted`.
    last_count: (u64, u128),
    products: BTreeMap<u64, ProductUnits>,
    reservations: BTreeMap<u128, ObservedReservation>,
    /// The outcomes of ids that have reserved no units.
    other_outcomes: BTreeMap<u128, (ReservationState, ReservationView)>,
    /// Held and sold units by product and user, computed from the events.
    user_units: BTreeMap<(u64, u64), u64>,
    /// Products and users for which the ledger has reported that the user has units.
    buyers: BTreeSet<(u64, u64)>,
    /// Ids that the ledger has reported as known.
    known_ids: BTreeSet<u128>,
}

impl ObservedState {
    /// Copies the current state of a ledger.
    pub fn of(ledger: &Ledger) -> Self {
        let mut observed = Self { sequence: ledger.sequence(), ..Self::default() };
        for view in ledger.products_from(ProductId(0)) {
            let [returned, ..] = ledger.product_reply(view).answer.numbers();
            let units = ProductUnits {
                stock: view.stock.into(),
                free: view.free.into(),
                tokens: view.free.into(),
                sold: i128::from(ledger.folded(view.product).units) - i128::from(returned),
                unlimited: view.terms.unlimited,
                ..ProductUnits::default()
            };
            observed.products.insert(view.product.0, units);
        }
        ledger.known_ids().for_each(|id| {
            let (state, view) = ledger.reservation(id).expect("a known id can be read");
            observed.known_ids.insert(id.0);
            // If the deadline of a hold has passed but the sweep has not reached it, the ledger
            // reports it as expired with sequence 0. Its units still count as held.
            let is_unswept = state == ReservationState::Expired && view.sequence == 0;
            let state = if is_unswept { ReservationState::Held } else { state };
            if !matches!(
                state,
                ReservationState::Held
                    | ReservationState::Confirmed
                    | ReservationState::Cancelled
                    | ReservationState::Expired
            ) {
                return;
            }
            let product = view.product.0;
            let user = view.user.0;
            let quantity = u64::from(view.quantity);
            let [returned, ..] = ledger.reservation_reply(id).answer.numbers();
            let returned = if state == ReservationState::Confirmed { returned } else { 0 };
            let order = ledger.reservation_texts(id).link().map_or(id, |(link, _)| link.order()).0;
            observed.reservations.insert(
                id.0,
                ObservedReservation {
                    order,
                    product,
                    user,
                    quantity,
                    returned,
                    state,
                    is_final: false,
                },
            );
            let units =
                observed.products.get_mut(&product).expect("each reservation belongs to a product");
            match state {
                ReservationState::Held => units.held += i128::from(quantity),
                ReservationState::Confirmed => units.sold += i128::from(quantity),
                _ => return,
            }
            if quantity > returned {
                *observed.user_units.entry((product, user)).or_default() += quantity - returned;
            }
        });
        ledger.buyers().for_each(|(product, user, units)| {
            let key = (product.0, user.0);
            let unfolded = observed.user_units.insert(key, units).unwrap_or(0);
            observed.buyer_totals.extend((units > unfolded).then(|| (key, units - unfolded)));
            observed.buyers.insert(key);
        });
        observed
    }

    /// Records that an answer has reported the hold of this id as over.
    pub fn mark_final(&mut self, id: u128) {
        if let Some(reservation) = self.reservations.get_mut(&id) {
            reservation.is_final = true;
        }
    }

    /// Takes the tokens of a plain reserve. The ledger reports those of all other lines.
    pub fn take_tokens(&mut self, product: u64, quantity: u32) {
        let units = self.units(product);
        if !units.unlimited {
            units.tokens -= i128::from(quantity);
        }
    }

    /// Applies the effects of an entry.
    pub fn observe_entry(&mut self, ledger: &Ledger, effects: &RecordedEffects) {
        for (nth, event) in effects.events.iter().enumerate() {
            assert_eq!(event.sequence, self.sequence + 1, "sequences have no gaps");
            assert_eq!((event.index, event.time_ms), (ledger.index(), ledger.now_ms()));
            self.sequence = event.sequence;
            let link = effects.event_texts.get(nth).link().map(|(link, _)| link);
            self.apply_event(ledger, event, link);
        }
        for &(product, user, has_units) in &effects.buyers {
            let key = (product, user);
            let changed =
                if has_units { self.buyers.insert(key) } else { self.buyers.remove(&key) };
            assert!(
                changed,
                "user {user} of product {product} was reported twice with has_units = {has_units}"
            );
        }
        for &(product, units) in &effects.credits {
            assert_ne!(units, 0);
            self.units(product).tokens += i128::from(units);
        }
        for &(id, is_known) in &effects.known_ids {
            let changed =
                if is_known { self.known_ids.insert(id) } else { self.known_ids.remove(&id) };
            assert!(changed, "id {id} was reported twice with is_known = {is_known}");
            if !is_known {
                self.other_outcomes.remove(&id);
            }
        }
        // One entry can evict the refusal of an id and then reserve with the same id. So an id is
        // forgotten only here, after all changes of `known_ids` are applied.
        for (id, _) in &effects.known_ids {
            if !self.known_ids.contains(id) {
                self.forget(ledger, *id);
            }
        }
    }

    /// Removes a forgotten reservation. If it was sold, its units may still count for its user.
    fn forget(&mut self, ledger: &Ledger, id: u128) {
        let Some(ObservedReservation { product, user, quantity, returned, state, .. }) =
            self.reservations.remove(&id)
        else {
            return;
        };
        assert_ne!(state, ReservationState::Held, "the ledger has forgotten a hold");
        let quantity = quantity - returned;
        if state != ReservationState::Confirmed {
            return;
        }
        let tiers = ledger.tiers(ProductId(product)).map_or(&[][..], |tiers| tiers.views());
        let has_limit =
            ledger.product(ProductId(product)).is_some_and(|view| view.terms.per_user_limit > 0)
                || ledger.sale_of(ProductId(product)).is_some_and(|sale| sale.per_user_limit() > 0);
        if has_limit || tiers.iter().any(|tier| tier.terms.per_user_limit > 0) {
            *self.buyer_totals.entry((product, user)).or_default() += quantity;
        } else {
            self.return_units((product, user), quantity);
        }
    }

    /// Removes the buyer totals of retired products. Call it after each entry, unless the entry is
    /// empty or was ignored because of its term (`voided`).
    pub fn release_buyer_totals(&mut self, ledger: &Ledger) {
        for (key, units) in std::mem::take(&mut self.buyer_totals) {
            if ledger.product(ProductId(key.0)).is_some_and(|view| view.retired) {
                self.return_units(key, units);
            } else {
                self.buyer_totals.insert(key, units);
            }
        }
        // A new limit counts the buyers of folded orders again.
        for (product, user, units) in ledger.buyers() {
            let key = (product.0, user.0);
            let known = self.user_units.entry(key).or_default();
            let recalled = units.saturating_sub(*known);
            assert!(recalled <= ledger.folded(product).units, "{key:?} has {units} units");
            *known += recalled;
            *self.buyer_totals.entry(key).or_default() += recalled;
        }
        // The events do not say whether the ledger still knew the buyer of a folded order.
        for (key, most) in std::mem::take(&mut self.folded_returns) {
            let before = self.user_units.get(&key).copied().unwrap_or(0);
            let missing = before.saturating_sub(ledger.user_units(key.0.into(), key.1.into()));
            let total = self.buyer_totals.entry(key).or_default();
            assert!(missing <= most.min(*total), "a return has released {missing} units");
            *total -= missing;
            self.return_units(key, missing);
        }
    }

    fn return_units(&mut self, key: (u64, u64), quantity: u64) {
        let units = self.user_units.entry(key).or_default();
        *units = units.checked_sub(quantity).expect("a user returns only reserved units");
        if *units == 0 {
            self.user_units.remove(&key);
        }
    }

    fn units(&mut self, product: u64) -> &mut ProductUnits {
        self.products.get_mut(&product).expect("each change belongs to a known product")
    }

    /// Whether the ledger reports the tokens of a change of stock in `credits`. A gate learns of a
    /// requested write-off from its answer, and of the first stock from the new product.
    fn is_credited(&self, event: &LedgerEvent) -> bool {
        match (event.change, event.id.0) {
            (LedgerChange::Restocked, id) => id != 0,
            (_, id) => id == 0 || self.last_count == (event.sequence - 1, id),
        }
    }

    fn apply_event(&mut self, ledger: &Ledger, event: &LedgerEvent, link: Option<OrderLink>) {
        let product = event.product.0;
        let quantity = i128::from(event.quantity);
        let key = (product, event.user.0);
        match event.change {
            LedgerChange::TermsChanged => {
                let unlimited =
                    ledger.product(event.product).is_some_and(|view| view.terms.unlimited);
                self.products
                    .entry(product)
                    .or_insert(ProductUnits { unlimited, ..ProductUnits::default() });
            }
            LedgerChange::Retired => assert_eq!(self.units(product).held, 0),
            LedgerChange::Sealed | LedgerChange::Forgotten { .. } => {
                assert!(self.products.contains_key(&product));
            }
            LedgerChange::Joined { .. } => {
                assert!(self.products.contains_key(&product));
                assert_eq!(event.id.0, 0, "a join names no order");
                assert!(quantity <= 100, "only a waiting cart has a quantity");
            }
            LedgerChange::Restocked | LedgerChange::WrittenOff => {
                let sign = if event.change == LedgerChange::Restocked { 1 } else { -1 };
                let is_credited = self.is_credited(event);
                let units = self.units(product);
                assert!(!units.unlimited);
                units.stock += sign * quantity;
                units.free += sign * quantity;
                if !is_credited {
                    units.tokens += sign * quantity;
                }
            }
            LedgerChange::Counted { .. } => self.last_count = (event.sequence, event.id.0),
            LedgerChange::Reserved { .. } => {
                self.move_units(product, [-quantity, quantity, 0]);
                let user = event.user.0;
                let state = ReservationState::Held;
                let reservation = ObservedReservation {
                    order: link.map_or(event.id, |link| link.order()).0,
                    product,
                    user,
                    quantity: event.quantity,
                    returned: 0,
                    state,
                    is_final: false,
                };
                assert!(
                    self.reservations.insert(event.id.0, reservation).is_none(),
                    "an id reserved units twice"
                );
                *self.user_units.entry(key).or_default() += event.quantity;
            }
            LedgerChange::Returned(terms) => {
                self.take_back(event, terms, link.expect("a return names its order"));
            }
            LedgerChange::Extended { .. } => {
                assert_eq!(self.reservations[&event.id.0].state, ReservationState::Held);
            }
            LedgerChange::Confirmed
            | LedgerChange::ConfirmedAs(_)
            | LedgerChange::Cancelled { .. }
            | LedgerChange::Expired => {
                self.change_reservation(event);
            }
        }
    }

    fn take_back(&mut self, event: &LedgerEvent, terms: ReturnedUnits, link: OrderLink) {
        let key = (event.product.0, event.user.0);
        let quantity = event.quantity;
        let units = self.units(key.0);
        units.sold -= i128::from(quantity);
        units.stock -= if units.unlimited { 0 } else { i128::from(quantity) };
        let id = line_id(link.order(), link.version(), terms.order_line);
        // A client can use the id of a folded line for an order of its own.
        let line = self
            .reservations
            .get_mut(&id.0)
            .filter(|it| terms.order_line != 0 && it.order == link.order().0);
        let is_folded = line.is_none();
        if let Some(line) = line {
            assert_eq!(((line.product, line.user), line.state), (key, ReservationState::Confirmed));
            line.returned += quantity;
            assert!(line.returned <= line.quantity, "more has come back than was sold");
        }
        match (is_folded, terms.keeps_limit) {
            (true, true) => {}
            (true, false) => *self.folded_returns.entry(key).or_default() += quantity,
            (_, true) => *self.buyer_totals.entry(key).or_default() += quantity,
            (_, false) => self.return_units(key, quantity),
        }
    }

    /// Applies an event that changes the state of a reservation.
    fn change_reservation(&mut self, event: &LedgerEvent) {
        let product = event.product.0;
        let quantity = i128::from(event.quantity);
        let key = (product, event.user.0);
        let reservation =
            self.reservations.get_mut(&event.id.0).expect("the id was reserved before");
        assert_eq!(
            (reservation.product, reservation.user, reservation.quantity),
            (product, event.user.0, event.quantity)
        );
        let old_state = reservation.state;
        reservation.state = match event.change {
            LedgerChange::Confirmed | LedgerChange::ConfirmedAs(_) => ReservationState::Confirmed,
            LedgerChange::Expired => ReservationState::Expired,
            _ => ReservationState::Cancelled,
        };
        let is_final = reservation.is_final;
        match (old_state, event.change) {
            (ReservationState::Held, LedgerChange::Confirmed | LedgerChange::ConfirmedAs(_)) => {
                self.move_units(product, [0, -quantity, quantity]);
            }
            (ReservationState::Expired, LedgerChange::Confirmed) => {
                assert!(
                    !is_final,
                    "a reservation was confirmed, but an answer had reported its hold as over"
                );
                self.move_units(product, [-quantity, 0, quantity]);
                *self.user_units.entry(key).or_default() += event.quantity;
            }
            (ReservationState::Held, LedgerChange::Cancelled { .. } | LedgerChange::Expired) => {
                self.move_units(product, [quantity, -quantity, 0]);
                self.return_units(key, event.quantity);
            }
            (old_state, change) => panic!("unexpected change from {old_state:?}: {change:?}"),
        }
    }

    /// Adds these numbers to the free, held and sold units. A negative number removes units.
    fn move_units(&mut self, product: u64, [free, held, sold]: [i128; 3]) {
        let units = self.units(product);
        units.held += held;
        units.sold += sold;
        if !units.unlimited {
            units.free += free;
        }
    }

    /// Compares the computed state with the state that the ledger reports.
    pub fn compare_with(&mut self, ledger: &Ledger) {
        assert_eq!(ledger.sequence(), self.sequence);
        let mut product_count = 0;
        let mut last_product = None;
        for view in ledger.products_from(ProductId(0)) {
            assert!(last_product < Some(view.product), "products are ordered by id");
            last_product = Some(view.product);
            product_count += 1;
            self.compare_product(&view);
            let [_, shortfall, _] = ledger.product_reply(view).answer.numbers();
            assert!(shortfall <= view.held && (shortfall == 0 || view.free == 0), "{view:?}");
            let tiers = ledger.tiers(view.product).expect("the product exists").views();
            let set_aside: u64 = tiers.iter().map(|tier| tier.free(ledger.now_ms())).sum();
            assert!(set_aside <= view.free, "{tiers:?} claim units that are not free: {view:?}");
        }
        assert_eq!(product_count, self.products.len());

        let mut user_units = BTreeMap::new();
        ledger.buyers().for_each(|(product, user, units)| {
            assert_eq!(user_units.insert((product.0, user.0), units), None);
            assert_eq!(ledger.user_units(product, user), units);
        });
        assert_eq!(user_units, self.user_units, "units by user");
        assert!(self.user_units.keys().eq(&self.buyers), "reported buyers");

        let mut known_ids = BTreeSet::new();
        ledger.known_ids().for_each(|id| assert!(known_ids.insert(id.0)));
        assert_eq!(known_ids, self.known_ids, "reported ids and known ids");
        for id in known_ids {
            self.compare_outcome(ledger, id);
        }
    }

    fn compare_product(&self, view: &ProductView) {
        let units = self.products[&view.product.0];
        assert_eq!(units.unlimited, view.terms.unlimited);
        let reported = [view.stock, view.free, view.held, view.sold].map(i128::from);
        assert_eq!(reported, [units.stock, units.free, units.held, units.sold], "{view:?}");
        if units.unlimited {
            assert_eq!((view.stock, view.free), (0, 0));
        } else {
            assert_eq!(units.free + units.held + units.sold, units.stock);
        }
        assert_eq!(units.tokens, units.free, "the tokens equal the free units");
        assert_eq!(view.held == 0, view.earliest_return_ms == 0, "{view:?}");
    }

    /// Checks that the ledger reports the computed outcome of an id. If the id has reserved no
    /// units, checks only that the outcome never changes.
    fn compare_outcome(&mut self, ledger: &Ledger, id: u128) {
        let (state, view) = ledger.reservation(ReservationId(id)).expect("a known id can be read");
        let Some(reservation) = self.reservations.get(&id) else {
            assert!(
                matches!(
                    state,
                    ReservationState::Tombstone
                        | ReservationState::Refused
                        | ReservationState::Applied
                ),
                "{state:?} of {id}"
            );
            let outcome = self.other_outcomes.entry(id).or_insert((state, view));
            // The retention time of a refusal starts again when a cancel or a resolve pins it.
            if state == ReservationState::Refused {
                outcome.1.ended_ms = outcome.1.ended_ms.max(view.ended_ms);
            }
            assert_eq!(*outcome, (state, view), "an id has one outcome");
            return;
        };
        assert_eq!(
            (view.product.0, view.user.0, u64::from(view.quantity)),
            (reservation.product, reservation.user, reservation.quantity)
        );
        let is_unswept = state == ReservationState::Expired && view.sequence == 0;
        assert_eq!(
            if is_unswept { ReservationState::Held } else { state },
            reservation.state,
            "{view:?}"
        );
    }
}
