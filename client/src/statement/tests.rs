//! Computes stock statements from random events, and compares them with a simple model.

use std::collections::BTreeMap;

use proptest::prelude::*;
use sluice_protocol::event::{Event, EventKind};
use sluice_protocol::{ClusterId, NodeId, ProductId, ReservationId, ReservationState, UserId};

use super::encoding::{self, RECORD_LEN, StatementHeader, StatementWriter};
use super::{
    ProductTotals, StatementDelta, StatementEntry, StatementIntegrityError, StatementMerger,
    StatementTotals,
};

/// The id of a product whose stock is unlimited.
const UNLIMITED: u64 = 3;

/// The reference model: the stock per product, the latest state of every reservation, and the
/// events that led to them.
#[derive(Clone, Debug, Default)]
struct StockModel {
    stock: BTreeMap<u64, u64>,
    reservations: BTreeMap<u128, StatementEntry>,
    events: Vec<Event>,
}

impl StockModel {
    fn units(&self, product: u64, state: ReservationState) -> u64 {
        let is_counted =
            |entry: &&StatementEntry| entry.product.0 == product && entry.state == state;
        self.reservations.values().filter(is_counted).map(|entry| u64::from(entry.quantity)).sum()
    }

    fn free(&self, product: u64) -> u64 {
        match product {
            UNLIMITED => 0,
            _ => {
                let taken = self.units(product, ReservationState::Held)
                    + self.units(product, ReservationState::Confirmed);
                self.stock.get(&product).map_or(0, |stock| stock - taken)
            }
        }
    }

    fn has_free_units(&self, product: u64, quantity: u64) -> bool {
        product == UNLIMITED || self.free(product) >= quantity
    }

    /// Performs an action if the ledger would allow it. `action % 9` selects it: 0 creates or
    /// restocks the product, 1 writes units off, 2 to 4 reserve, 5 confirms, 6 cancels, 7
    /// expires and 8 extends.
    fn apply_action(&mut self, action: u8, product: u64, quantity: u64, id: u128) {
        let existing = self.reservations.get(&id).copied();
        let (kind, product, user, quantity, detail) = match (action % 9, existing) {
            (8, Some(entry)) if entry.state == ReservationState::Held => {
                return self.extend(entry, quantity);
            }
            (0, _) if !self.stock.contains_key(&product) => {
                (EventKind::TermsChanged, product, 0, 0, 0)
            }
            (0, _) if product != UNLIMITED => (EventKind::Restocked, product, 0, quantity, 0),
            (1, _) if product != UNLIMITED && self.has_free_units(product, quantity) => {
                (EventKind::WrittenOff, product, 0, quantity, 0)
            }
            (2..=4, existing)
                if existing.is_none_or(|entry| !entry.is_live())
                    && self.stock.contains_key(&product)
                    && self.has_free_units(product, quantity) =>
            {
                (EventKind::Reserved, product, id as u64 + 7, quantity, 1_000 + quantity)
            }
            (action @ 5..=7, Some(entry)) if entry.state == ReservationState::Held => {
                let kinds = [EventKind::Confirmed, EventKind::Cancelled, EventKind::Expired];
                let reason = u64::from(action == 6) * quantity;
                let quantity = u64::from(entry.quantity);
                (kinds[usize::from(action) - 5], entry.product.0, entry.user.0, quantity, reason)
            }
            (5, Some(entry))
                if entry.state == ReservationState::Expired
                    && self.has_free_units(entry.product.0, u64::from(entry.quantity)) =>
            {
                (EventKind::Confirmed, entry.product.0, entry.user.0, u64::from(entry.quantity), 0)
            }
            _ => return,
        };
        if matches!(kind, EventKind::WrittenOff) && !self.stock.contains_key(&product) {
            return;
        }
        let sequence = self.events.len() as u64 + 1;
        let event = Event {
            sequence,
            index: sequence * 2,
            time_ms: 500 + sequence,
            kind,
            product: ProductId(product),
            user: UserId(user),
            quantity,
            id: ReservationId(id),
            detail,
        };
        self.events.push(event);
        self.record_event(&event);
    }

    fn extend(&mut self, hold: StatementEntry, by_ms: u64) {
        let mut event =
            Event { kind: EventKind::Extended, ..self.events[hold.sequence as usize - 1] };
        (event.sequence, event.detail) = (self.events.len() as u64 + 1, hold.detail + by_ms);
        self.events.push(event);
        self.reservations.insert(hold.id.0, StatementEntry { detail: event.detail, ..hold });
    }

    fn record_event(&mut self, event: &Event) {
        let stock = self.stock.entry(event.product.0).or_default();
        let state = match event.kind {
            EventKind::Restocked => return *stock += event.quantity,
            EventKind::WrittenOff => return *stock -= event.quantity,
            EventKind::Reserved => ReservationState::Held,
            EventKind::Confirmed => ReservationState::Confirmed,
            EventKind::Cancelled => ReservationState::Cancelled,
            EventKind::Expired => ReservationState::Expired,
            _ => return,
        };
        let detail = match state {
            ReservationState::Confirmed => event.time_ms,
            ReservationState::Expired => 0,
            _ => event.detail,
        };
        let (id, product, user) = (event.id, event.product, event.user);
        let (quantity, sequence) = (event.quantity as u32, event.sequence);
        self.reservations
            .insert(id.0, StatementEntry { id, product, user, quantity, state, sequence, detail });
    }

    /// Computes the totals from scratch.
    fn totals(&self) -> StatementTotals {
        let live = self.reservations.values().filter(|entry| entry.is_live());
        let products = self.stock.iter().map(|(&product, &stock)| ProductTotals {
            folded: Default::default(),
            product: ProductId(product),
            stock,
            free: self.free(product),
            held: self.units(product, ReservationState::Held),
            sold: self.units(product, ReservationState::Confirmed),
            hash: live
                .clone()
                .filter(|entry| entry.product.0 == product)
                .fold(0, |hash, entry| hash.wrapping_add(entry.hash_share())),
        });
        StatementTotals {
            live_reservations: live.clone().count() as u64,
            products: products.collect(),
        }
    }
}

/// Merges the state of `base` with the events after it. Returns the entries by id, and the totals.
fn merge_events(
    base: &StockModel,
    events: &[Event],
) -> Result<(BTreeMap<u128, StatementEntry>, StatementTotals), StatementIntegrityError> {
    let mut delta = StatementDelta::since(base.events.len() as u64);
    for event in events {
        delta.apply(event)?;
    }
    let mut merger = StatementMerger::new(delta);
    for (&product, &stock) in &base.stock {
        let units = |state| base.units(product, state);
        merger.add_base_product(
            ProductId(product),
            stock,
            units(ReservationState::Held),
            units(ReservationState::Confirmed),
        );
    }
    let mut entries = BTreeMap::new();
    for entry in base.reservations.values() {
        let merged = merger.merge_entry(*entry)?;
        entries.insert(merged.id.0, merged);
    }
    let totals = merger.finish(|entry| assert_eq!(entries.insert(entry.id.0, entry), None))?;
    Ok((entries, totals))
}

/// The arguments of [`StockModel::apply_action`].
type ModelActions = Vec<(u8, u64, u64, u128)>;

fn random_actions() -> impl Strategy<Value = ModelActions> {
    prop::collection::vec((0..9_u8, 1..4_u64, 1..4_u64, 1..12_u128), 1..200)
}

/// The model before the first event and after each event. So `models[n]` contains the first `n`
/// events.
fn models_after_each_event(actions: &ModelActions) -> Vec<StockModel> {
    let mut models = vec![StockModel::default()];
    for (action, product, quantity, id) in actions.iter().copied() {
        let mut next = models.last().expect("the list is never empty").clone();
        next.apply_action(action, product, quantity, id);
        if next.events.len() == models.len() {
            models.push(next);
        }
    }
    models
}

proptest! {
    #[test]
    fn a_merged_statement_equals_one_that_is_counted_from_scratch(
        actions in random_actions(),
        positions in (any::<prop::sample::Index>(), any::<prop::sample::Index>()),
    ) {
        let models = models_after_each_event(&actions);
        let (a, b) = (positions.0.index(models.len()), positions.1.index(models.len()));
        let (from, to) = (a.min(b), a.max(b));
        let (entries, totals) = merge_events(&models[from], &models[to].events[from..]).unwrap();
        prop_assert_eq!(&entries, &models[to].reservations);
        prop_assert_eq!(totals, models[to].totals());
    }

    #[test]
    fn a_missing_or_repeated_event_is_detected(
        actions in random_actions(),
        position in any::<prop::sample::Index>(),
    ) {
        let models = models_after_each_event(&actions);
        let mut events = models.last().unwrap().events.clone();
        prop_assume!(events.len() > 1);
        let position = position.index(events.len() - 1);
        let event = events[position];
        events.insert(position, event);
        prop_assert!(
            matches!(
                merge_events(&models[0], &events),
                Err(StatementIntegrityError::OutOfOrder { .. })
            ),
            "repeated event"
        );
        events.drain(position..position + 2);
        prop_assert!(
            matches!(
                merge_events(&models[0], &events),
                Err(StatementIntegrityError::OutOfOrder { .. })
            ),
            "missing event"
        );
    }

    #[test]
    fn a_statement_can_be_decoded_and_any_damage_is_detected(
        actions in random_actions(),
        position in any::<prop::sample::Index>(),
        bit in 0..8,
    ) {
        let models = models_after_each_event(&actions);
        let model = models.last().unwrap();
        let header = header_of(model);
        let encoded = encode(&header, model);
        let mut entries = BTreeMap::new();
        let decoded = encoding::read_statement(&encoded[..], |entry, _| {
            entries.insert(entry.id.0, entry);
        })
        .unwrap();
        prop_assert_eq!((decoded.0, decoded.1), (header, model.totals()));
        prop_assert_eq!(&entries, &model.reservations);

        let mut changed = encoded.clone();
        changed[position.index(encoded.len())] ^= 1_u8 << bit;
        prop_assert!(encoding::read_statement(&changed[..], |_, _| {}).is_err(), "changed bit");
        let truncated = &encoded[..position.index(encoded.len())];
        prop_assert!(encoding::read_statement(truncated, |_, _| {}).is_err(), "truncated");
        let longer = [&encoded[..], &[0]].concat();
        prop_assert!(encoding::read_statement(&longer[..], |_, _| {}).is_err(), "longer");
    }
}

fn header_of(model: &StockModel) -> StatementHeader {
    let sequence = model.events.len() as u64;
    let (index, time_ms) = model.events.last().map_or((0, 0), |event| (event.index, event.time_ms));
    StatementHeader { cluster: ClusterId(5), node: NodeId(2), sequence, index, time_ms }
}

fn encode(header: &StatementHeader, model: &StockModel) -> Vec<u8> {
    let mut writer = StatementWriter::new(header);
    let mut encoded = writer.take_bytes();
    for entry in model.reservations.values() {
        writer.write_entry(entry, Default::default());
        encoded.extend(writer.take_bytes());
    }
    encoded.extend(writer.finish(&model.totals(), &Default::default()));
    // The 2 additional records are the header and the trailer.
    assert_eq!(encoded.len(), (2 + model.reservations.len() + model.stock.len()) * RECORD_LEN);
    encoded
}

/// A product with ten units. Reservation 1 holds two of them.
fn model_with_hold() -> StockModel {
    let mut model = StockModel::default();
    // Creates the product, restocks 10 units, and reserves 2.
    for (action, quantity) in [(0, 1), (0, 10), (2, 2)] {
        model.apply_action(action, 1, quantity, 1);
    }
    assert_eq!((model.events.len(), model.units(1, ReservationState::Held)), (3, 2));
    model
}

#[test]
fn an_expiry_event_needs_a_matching_hold_in_the_base_state() {
    let mut model = model_with_hold();
    let base = model.clone();
    // Action 7: the hold expires.
    model.apply_action(7, 1, 1, 1);
    let expired = &model.events[3..];
    assert!(merge_events(&base, expired).is_ok());
    for inconsistent in [
        StockModel { reservations: BTreeMap::new(), ..base.clone() },
        StockModel {
            reservations: [(
                1,
                StatementEntry { state: ReservationState::Confirmed, ..base.reservations[&1] },
            )]
            .into(),
            ..base.clone()
        },
        StockModel {
            reservations: [(1, StatementEntry { user: UserId(0), ..base.reservations[&1] })].into(),
            ..base.clone()
        },
    ] {
        assert!(
            matches!(
                merge_events(&inconsistent, expired),
                Err(StatementIntegrityError::InconsistentBase { .. })
            ),
            "{inconsistent:?}"
        );
    }
}

#[test]
fn a_second_cancel_event_for_the_same_hold_is_contradictory() {
    let mut model = model_with_hold();
    // Action 6: the hold is cancelled.
    model.apply_action(6, 1, 1, 1);
    let mut repeated = *model.events.last().unwrap();
    repeated.sequence += 1;
    model.events.push(repeated);
    let error = merge_events(&StockModel::default(), &model.events).unwrap_err();
    assert!(
        matches!(
            error,
            StatementIntegrityError::ContradictoryEvent { sequence: 5, id: ReservationId(1) }
        ),
        "{error}"
    );
}

#[test]
fn an_extension_changes_only_the_deadline_and_needs_a_hold() {
    let (base, mut model) = (model_with_hold(), model_with_hold());
    // Action 8: the hold is extended.
    model.apply_action(8, 1, 500, 1);
    let extended = StatementEntry { detail: 1_502, ..base.reservations[&1] };
    for base in [&StockModel::default(), &base] {
        let (entries, totals) = merge_events(base, &model.events[base.events.len()..]).unwrap();
        assert_eq!((entries[&1], totals), (extended, model_with_hold().totals()));
    }
    let without_hold = StockModel { reservations: BTreeMap::new(), ..base };
    let error = merge_events(&without_hold, &model.events[3..]).unwrap_err();
    assert!(matches!(error, StatementIntegrityError::InconsistentBase { .. }), "{error}");

    let mut late = model.events[3];
    late.sequence = 6;
    model.apply_action(7, 1, 1, 1);
    model.events.push(late);
    let error = merge_events(&StockModel::default(), &model.events).unwrap_err();
    assert!(matches!(error, StatementIntegrityError::ContradictoryEvent { sequence: 6, .. }));
}

#[test]
fn counters_that_differ_from_the_reservations_are_unbalanced() {
    // The reservation holds 2 units. The cases: the counter is too high, the counter is too low,
    // and the stock is too small.
    for (held, stock) in [(3, 10), (1, 10), (2, 1)] {
        let mut merger = StatementMerger::new(StatementDelta::since(3));
        merger.add_base_product(ProductId(1), stock, held, 0);
        merger.merge_entry(model_with_hold().reservations[&1]).unwrap();
        let error = merger.finish(|_| {}).unwrap_err();
        assert!(
            matches!(error, StatementIntegrityError::Unbalanced { product: ProductId(1) }),
            "{held} held of {stock}"
        );
    }
}

#[test]
fn a_reservation_of_a_missing_product_is_unbalanced() {
    let mut merger = StatementMerger::new(StatementDelta::since(3));
    merger.merge_entry(model_with_hold().reservations[&1]).unwrap();
    assert!(matches!(merger.finish(|_| {}), Err(StatementIntegrityError::Unbalanced { .. })));
}
