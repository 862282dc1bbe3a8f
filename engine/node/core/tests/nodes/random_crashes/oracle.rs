//! Checks the answers of a run. It relies only on these answers and on the log, which a second
//! ledger replays.
//!
//! - Each answer is one that the replay gives at the index that the answer names. Only the first
//!   attempt of a hold can have another, which must then be true for the state at this index.
//! - No answer is older than its request.
//! - Each change in the log was answered, or belongs to a request with an unknown outcome.
//! - A payment has one outcome, and at most one payment buys a cart.

use std::collections::{BTreeMap, BTreeSet};

use sluice_core::hash_key::HashKey;
use sluice_core::ledger::Ledger;
use sluice_core::ledger::effect::{EffectSink, LedgerEvent};
use sluice_core::ledger::settings::LedgerSettings;
use sluice_protocol::ReservationState::{self, Cancelled, Confirmed, Expired, Held};
use sluice_protocol::payment::{PaymentState, Reference};
use sluice_protocol::response::ReservationView;
use sluice_protocol::{Answer, ProductId, Status, UserId};

use super::CARTS;
use crate::support::carts::{CartLine, order_key};
use crate::support::status;

/// One item of a frame.
#[derive(Clone, Copy, Debug)]
pub(super) enum SentItem {
    Hold {
        cart: u64,
        product: u64,
        user: u64,
        units: u64,
        is_retry: bool,
    },
    Settle {
        cart: u64,
        paid: Reference,
        id: &'static str,
    },
    /// Any other command of the log.
    Change,
    Read,
}

impl SentItem {
    pub(super) fn hold(CartLine { cart, product, user, units, is_retry, .. }: CartLine) -> Self {
        Self::Hold { cart, product, user, units: units.into(), is_retry }
    }

    fn is_hold_of(self, number: u64) -> bool {
        matches!(self, Self::Hold { cart, .. } if cart == number)
    }
}

/// An item with an answer that names a position in the log.
#[derive(Clone, Copy, Debug)]
pub(super) struct AnsweredItem {
    pub(super) item: SentItem,
    /// The applied index when it was sent.
    pub(super) sent_at: u64,
    pub(super) answer: Answer,
}

#[derive(Default)]
pub(super) struct RunHistory {
    /// The entries up to this index have prepared the run.
    start_index: u64,
    /// The term and the data of each entry that was ever durable, by its index.
    pub(super) durable_log: BTreeMap<u64, (u64, bytes::Bytes)>,
    pub(super) answered: Vec<AnsweredItem>,
    /// The items that have timed out, or that a crash has left without an answer.
    pub(super) unknown_outcomes: Vec<SentItem>,
}

impl RunHistory {
    pub(super) fn after(start_index: u64) -> Self {
        Self { start_index, ..Self::default() }
    }

    /// `ledger` is that of the node at the end of the run.
    pub(super) fn check(&self, ledger: &Ledger) {
        assert_eq!(self.check_against_log().digest(), ledger.digest());
        for cart in 0..CARTS {
            self.check_cart(cart, ledger);
        }
    }

    /// Returns the replayed ledger.
    fn check_against_log(&self) -> Ledger {
        let mut by_index = BTreeMap::<u64, Vec<AnsweredItem>>::new();
        for answered in &self.answered {
            let index = answered.answer.as_of().index;
            assert!(index >= answered.sent_at, "an outdated answer: {answered:?}");
            by_index.entry(index).or_default().push(*answered);
        }
        let mut replay = Ledger::new(LedgerSettings::default(), HashKey::new(4711));
        let mut unheard = Vec::new();
        for (index, (term, data)) in &self.durable_log {
            let mut logged = LoggedAnswers::default();
            replay.apply(*index, *term, data, &mut logged).unwrap();
            for AnsweredItem { item, answer, .. } in by_index.remove(index).unwrap_or_default() {
                assert_eq!(answer.as_of(), replay.position(), "the time is of another index");
                if needs_no_entry(&replay, item, answer) {
                    continue;
                }
                let Some(nth) = logged.0.iter().position(|it| *it == answer) else {
                    panic!("{answer:?} to {item:?} is neither from the log nor true");
                };
                logged.0.swap_remove(nth);
            }
            if *index > self.start_index {
                unheard.extend(logged.0.into_iter().filter(is_change));
            }
        }
        assert!(by_index.is_empty(), "the log lacks the indexes of {by_index:?}");
        assert!(unheard.len() <= self.unknown_outcomes.len(), "nobody has heard of {unheard:?}");
        replay
    }

    fn check_cart(&self, number: u64, ledger: &Ledger) {
        let mut payments = BTreeMap::new();
        for AnsweredItem { item, answer, .. } in &self.answered {
            if let SentItem::Settle { cart, paid, id } = item
                && *cart == number
                && let Some(state) = PaymentState::of_settled(answer)
            {
                let earlier = payments.insert((paid.to_string(), *id), state);
                assert!(earlier.is_none_or(|it| it == state), "{item:?} has two outcomes");
            }
        }
        let sales = payments.iter().filter(|(_, state)| **state == PaymentState::Sold);
        let buyers = BTreeSet::from_iter(sales.map(|((_, id), _)| id));
        let state = last_order(ledger, number).map(|(state, _)| state);
        assert!(buyers.len() <= 1, "cart {number} was sold twice: {payments:?}");
        assert!(buyers.is_empty() || state == Some(Confirmed), "cart {number} is {state:?}");

        let is_held = |it: &AnsweredItem| it.item.is_hold_of(number) && is_change(&it.answer);
        let may_have_order = self.answered.iter().any(is_held)
            || self.unknown_outcomes.iter().any(|item| item.is_hold_of(number));
        assert!(may_have_order || state.is_none(), "no answer has held cart {number}");
    }
}

/// The answers of the commands in one entry.
#[derive(Default)]
struct LoggedAnswers(Vec<Answer>);

impl EffectSink for LoggedAnswers {
    fn on_answer(&mut self, answer: Answer) {
        self.0.push(answer);
    }

    fn on_event(&mut self, _: LedgerEvent) {}

    fn on_available_change(&mut self, _: ProductId, _: i64) {}
}

fn is_change(answer: &Answer) -> bool {
    use Status::{Cancelled, Confirmed, Done, Reserved};
    matches!(status(*answer), Reserved | Confirmed | Cancelled | Done)
}

fn last_order(ledger: &Ledger, cart: u64) -> Option<(ReservationState, ReservationView)> {
    let key = order_key(cart);
    let (rows, _) = ledger.cart_replies(key.id(), key.text().unwrap().as_bytes());
    let order = rows.first().map(|row| (row.answer.state(), ReservationView::from(row.record)));
    order.filter(|(state, _)| matches!(state, Held | Confirmed | Cancelled | Expired))
}

/// Whether a node with this state may give the answer without the log.
fn needs_no_entry(ledger: &Ledger, item: SentItem, answer: Answer) -> bool {
    let SentItem::Hold { cart, product, user, units, is_retry: false } = item else {
        return matches!(item, SentItem::Read);
    };
    let order = last_order(ledger, cart);
    let is_sold = matches!(order, Some((Confirmed, _)));
    let own_units = match order {
        Some((Held, view)) if view.product.0 == product => u64::from(view.quantity),
        _ => 0,
    };
    match status(answer) {
        Status::AlreadyConfirmed => return is_sold,
        Status::Already => return answer.state() == Held && own_units == units && units > 0,
        _ if is_sold || units == 0 => return false,
        _ => {}
    }
    let Some(state) = ledger.product_state(ProductId(product)) else {
        return status(answer) == Status::UnknownProduct;
    };
    // The units of its own hold are free for a cart, and also count as held.
    let (free, held) = (state.free + own_units, state.held);
    let user_units = ledger.user_units(ProductId(product), UserId(user));
    let limit = u64::from(state.per_user_limit);
    let is_refusal_true = match status(answer) {
        Status::Insufficient => free < units && (answer.free(), answer.held()) == (free, held),
        Status::SoldOut => state.sealed && (free, held) == (0, 0),
        Status::LimitReached => {
            (1..user_units - own_units + units).contains(&limit)
                && (answer.limit(), answer.user_units()) == (limit, user_units)
        }
        _ => false,
    };
    is_refusal_true && units > own_units && state.has_no_due_holds(ledger.now_ms())
}
