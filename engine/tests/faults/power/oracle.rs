//! The expected state of a recovered server, given the requests and the answers of a run.
//!
//! For each id, the oracle keeps the set of allowed states. An answer reduces the set to one state.
//! A request without an answer adds the states to which it may lead. The counters of each product
//! must match the reservations, restocks and write-offs that the server has. Orders in the drop
//! have their own log, which follows the same rules. Deliberately not here: reading the state of
//! the server (see `recovery`).

use std::collections::BTreeMap;

use sluice_protocol::request::PutProductItem;
use sluice_protocol::response::{ProductView, ReservationView};
use sluice_protocol::{Answer, ProductId, ReservationId, ReservationState, Status};
use sluice_testkit::harness::checkout::log::{CheckoutLog, StepResult};

use super::traffic::{CompletedFrame, RequestItem};

/// The first request that used an id.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum FirstUse {
    Reserve { product: u64, user: u64, quantity: u32 },
    Restock { product: u64, quantity: u32 },
    WriteOff { product: u64, quantity: u32 },
}

/// A set of states in which an id may be found, as a bit mask.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
struct PossibleStates(u16);

impl PossibleStates {
    /// The server does not know the id.
    const ABSENT: Self = Self(1);

    fn only(state: ReservationState) -> Self {
        Self(1 << state as u16)
    }

    fn union(self, other: Self) -> Self {
        Self(self.0 | other.0)
    }

    fn intersects(self, other: Self) -> bool {
        self.0 & other.0 != 0
    }

    fn is_certain(self) -> bool {
        self.0.count_ones() == 1
    }
}

#[derive(Clone, Debug)]
struct ExpectedOrder {
    first_use: FirstUse,
    possible: PossibleStates,
}

/// The expected state of a product. A *put* is a request that creates the product or changes its
/// terms. The test uses a higher hold time in each put, so the hold time identifies the put.
#[derive(Clone, Debug, Default)]
struct ExpectedProduct {
    stock: u64,
    /// Sequence and hold time of the last put that was answered.
    answered: Option<(u64, u32)>,
    /// Hold times of puts without an answer.
    puts_open: Vec<u32>,
    hold_ms_max: u32,
}

/// Tracks the allowed states of all ids and products. Pass it all requests and answers in their
/// order, then call [`check`](Self::check) with the state of the recovered server.
#[derive(Clone, Debug, Default)]
pub struct Oracle {
    orders: BTreeMap<u128, ExpectedOrder>,
    products: BTreeMap<u64, ExpectedProduct>,
    pub checkouts: CheckoutLog,
    /// Number of answers so far.
    pub answers: u64,
}

/// The state that a recovered server reports.
#[derive(Default)]
pub struct RecoveredState {
    pub reservations: BTreeMap<u128, (ReservationState, ReservationView)>,
    pub products: BTreeMap<u64, ProductView>,
}

impl Oracle {
    pub fn record(&mut self, frame: &CompletedFrame) {
        match frame {
            CompletedFrame::Request(items) => {
                items.iter().for_each(|request| self.record_request(request));
            }
            CompletedFrame::Reply(items) => {
                for (request, answer) in items {
                    self.answers += 1;
                    self.record_answer(request, answer);
                }
            }
        }
    }

    fn record_request(&mut self, request: &RequestItem) {
        match request {
            RequestItem::Reserve(item) => {
                let (product, user) = (item.product().0, item.user().0);
                let first_use = FirstUse::Reserve { product, user, quantity: item.quantity() };
                self.allow_first_use(item.id(), first_use, ReservationState::Held);
            }
            RequestItem::Restock(item) => {
                let first_use =
                    FirstUse::Restock { product: item.product().0, quantity: item.quantity() };
                self.allow_first_use(item.id(), first_use, ReservationState::Applied);
            }
            RequestItem::WriteOff(item) => {
                let first_use =
                    FirstUse::WriteOff { product: item.product().0, quantity: item.quantity() };
                self.allow_first_use(item.id(), first_use, ReservationState::Applied);
            }
            RequestItem::Confirm(item) => self.allow_state(item.id(), ReservationState::Confirmed),
            RequestItem::Cancel(item) => self.allow_state(item.id(), ReservationState::Cancelled),
            RequestItem::Resolve(item) => {
                let order = self
                    .orders
                    .get_mut(&item.id().0)
                    .expect("each resolved id was requested before");
                if order.possible.intersects(PossibleStates::ABSENT) {
                    order.possible =
                        order.possible.union(PossibleStates::only(ReservationState::Tombstone));
                }
            }
            RequestItem::Put(item) => {
                let product_state = self.products.entry(item.product().0).or_default();
                product_state.stock = item.stock().unwrap_or(product_state.stock);
                product_state.hold_ms_max = product_state.hold_ms_max.max(item.terms().hold_ms);
                product_state.puts_open.push(item.terms().hold_ms);
            }
            RequestItem::Checkout(order, step) => {
                self.checkouts.record_sent(order, step);
            }
            RequestItem::Query(_) | RequestItem::Other => {}
        }
    }

    fn allow_first_use(&mut self, id: ReservationId, first_use: FirstUse, to: ReservationState) {
        let order = self
            .orders
            .entry(id.0)
            .or_insert(ExpectedOrder { first_use, possible: PossibleStates::ABSENT });
        assert_eq!(order.first_use, first_use, "an id is used for one request only");
        if order.possible.intersects(PossibleStates::ABSENT) {
            order.possible = order
                .possible
                .union(PossibleStates::only(to))
                .union(PossibleStates::only(ReservationState::Refused));
        }
    }

    fn allow_state(&mut self, id: ReservationId, to: ReservationState) {
        let order =
            self.orders.get_mut(&id.0).expect("each confirmed or cancelled id was reserved before");
        if order.possible.intersects(PossibleStates::only(ReservationState::Held)) {
            order.possible = order.possible.union(PossibleStates::only(to));
        }
    }

    fn record_answer(&mut self, request: &RequestItem, answer: &Answer) {
        let status = answer.status().expect("the status is known in this version");
        let (id, is_read) = match request {
            RequestItem::Reserve(item) => (item.id(), false),
            RequestItem::Restock(item) | RequestItem::WriteOff(item) => (item.id(), false),
            RequestItem::Confirm(item) | RequestItem::Cancel(item) | RequestItem::Resolve(item) => {
                (item.id(), false)
            }
            RequestItem::Query(item) => (item.id(), true),
            RequestItem::Put(item) => return self.record_put_answer(item, answer),
            RequestItem::Checkout(order, step) => {
                return self.checkouts.record_result(order, step, step_result(answer), None);
            }
            RequestItem::Other => return,
        };
        let order = self.orders.get_mut(&id.0).expect("each answer follows its request");
        let allowed = match status {
            Status::Reserved | Status::Confirmed | Status::Cancelled | Status::Already => {
                PossibleStates::only(answer.state())
            }
            Status::Done if is_read => PossibleStates::only(answer.state()),
            Status::Done => PossibleStates::only(ReservationState::Applied),
            Status::UnknownReservation => PossibleStates::ABSENT,
            // These answers make no statement about the id.
            Status::Busy | Status::NotLeader | Status::OutcomeUnknown | Status::Full => {
                order.possible
            }
            Status::Tombstone => PossibleStates::only(ReservationState::Tombstone),
            _ => PossibleStates::ABSENT.union(PossibleStates::only(ReservationState::Refused)),
        };
        assert!(
            order.possible.intersects(allowed),
            "{id:?}: the answer {answer:?} contradicts {order:?}"
        );
        order.possible = allowed;
    }

    /// Answers can arrive in any order. Their sequences show which put was the last.
    fn record_put_answer(&mut self, item: &PutProductItem, answer: &Answer) {
        let product_state =
            self.products.get_mut(&item.product().0).expect("each answer follows its request");
        let hold_ms = item.terms().hold_ms;
        if let Some(at) = product_state.puts_open.iter().position(|open| *open == hold_ms) {
            product_state.puts_open.swap_remove(at);
        }
        if answer.status() == Some(Status::Done) {
            product_state.answered = product_state.answered.max(Some((answer.sequence(), hold_ms)));
        }
    }

    /// Whether this is the only allowed state of an id.
    pub fn has_only_state(&self, id: ReservationId, state: ReservationState) -> bool {
        self.orders.get(&id.0).is_some_and(|order| order.possible == PossibleStates::only(state))
    }

    /// All ids that were used in requests.
    pub fn ids(&self) -> impl Iterator<Item = ReservationId> {
        self.orders.keys().map(|id| ReservationId(*id))
    }

    /// The ids whose outcome is not known.
    pub fn uncertain_ids(&self) -> impl Iterator<Item = ReservationId> {
        self.orders
            .iter()
            .filter(|(_, order)| !order.possible.is_certain())
            .map(|(id, _)| ReservationId(*id))
    }

    pub fn products(&self) -> impl Iterator<Item = ProductId> {
        self.products.keys().map(|product| ProductId(*product))
    }

    /// The highest hold time in any put.
    pub fn hold_ms_max(&self) -> u32 {
        self.products.values().map(|product_state| product_state.hold_ms_max).max().unwrap_or(0)
    }

    /// Returns up to `limit` ids, the highest first, whose state is certain and is held, confirmed,
    /// cancelled or applied. A retry with such an id must report this state.
    pub fn final_outcomes(&self, limit: usize) -> Vec<(ReservationId, FirstUse, ReservationState)> {
        let states = [
            ReservationState::Held,
            ReservationState::Confirmed,
            ReservationState::Cancelled,
            ReservationState::Applied,
        ];
        let outcomes = self.orders.iter().rev().filter_map(|(id, order)| {
            let state =
                states.into_iter().find(|state| order.possible == PossibleStates::only(*state))?;
            Some((ReservationId(*id), order.first_use, state))
        });
        outcomes.take(limit).collect()
    }

    /// Compares the state of a recovered server with the expected one. The error describes the
    /// first difference.
    pub fn check(&self, found: &RecoveredState) -> Result<(), String> {
        for (id, order) in &self.orders {
            check_order(*id, order, found.reservations.get(id))?;
        }
        for (id, product_state) in &self.products {
            match found.products.get(id) {
                Some(view) => self.check_product(*id, product_state, view, found)?,
                None if product_state.answered.is_some() => {
                    return Err(format!("lost: product {id} was acknowledged"));
                }
                None => {}
            }
        }
        Ok(())
    }

    fn check_product(
        &self,
        id: u64,
        product_state: &ExpectedProduct,
        view: &ProductView,
        found: &RecoveredState,
    ) -> Result<(), String> {
        let (mut stock, mut held, mut sold) = (product_state.stock, 0, 0);
        for (order, (state, _)) in &found.reservations {
            match (self.orders[order].first_use, state) {
                (FirstUse::Reserve { product, quantity, .. }, ReservationState::Held)
                    if product == id =>
                {
                    held += u64::from(quantity);
                }
                (FirstUse::Reserve { product, quantity, .. }, ReservationState::Confirmed)
                    if product == id =>
                {
                    sold += u64::from(quantity);
                }
                (FirstUse::Restock { product, quantity }, ReservationState::Applied)
                    if product == id =>
                {
                    stock += u64::from(quantity);
                }
                (FirstUse::WriteOff { product, quantity }, ReservationState::Applied)
                    if product == id =>
                {
                    stock = stock.wrapping_sub(u64::from(quantity));
                }
                _ => {}
            }
        }
        if view.free + view.held + view.sold != view.stock {
            return Err(format!("wrong: product {id}: {view:?} does not add up"));
        }
        if (view.stock, view.held, view.sold) != (stock, held, sold) {
            return Err(format!(
                "wrong: product {id}: the ids add up to stock {stock}, held {held}, sold {sold}, but the product is {view:?}"
            ));
        }
        let hold_ms = view.terms.hold_ms;
        if product_state.answered.is_none_or(|(_, last)| last != hold_ms)
            && !product_state.puts_open.contains(&hold_ms)
        {
            let last = product_state.answered;
            return Err(format!(
                "lost: product {id} has a hold time of {hold_ms} ms; the last answered put was {last:?}"
            ));
        }
        Ok(())
    }
}

fn step_result(answer: &Answer) -> StepResult {
    match answer.status().expect("the status is known in this version") {
        Status::Already if answer.state().took_nothing() => StepResult::Refused,
        Status::Reserved
        | Status::Confirmed
        | Status::Cancelled
        | Status::Done
        | Status::Already => StepResult::Done,
        Status::Busy | Status::NotLeader | Status::OutcomeUnknown | Status::Full => {
            StepResult::Unknown
        }
        _ => StepResult::Refused,
    }
}

fn check_order(
    id: u128,
    order: &ExpectedOrder,
    found: Option<&(ReservationState, ReservationView)>,
) -> Result<(), String> {
    let Some((state, view)) = found else {
        let allowed = order.possible.intersects(PossibleStates::ABSENT);
        return if allowed { Ok(()) } else { Err(format!("lost: {id:x} is unknown: {order:?}")) };
    };
    if !order.possible.intersects(PossibleStates::only(*state)) {
        return Err(format!("wrong: {id:x} is {state:?}: {order:?}"));
    }
    let requested = match order.first_use {
        FirstUse::Reserve { product, user, quantity } => (product, user, quantity),
        FirstUse::Restock { product, quantity } | FirstUse::WriteOff { product, quantity } => {
            (product, 0, quantity)
        }
    };
    if (view.product.0, view.user.0, view.quantity) != requested {
        return Err(format!("wrong: {id:x} is {view:?}: {order:?}"));
    }
    Ok(())
}
