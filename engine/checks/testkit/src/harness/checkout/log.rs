//! The steps of all orders with their results, and the states that they allow.

use std::collections::BTreeMap;

use sluice_client::Reference;

use super::order::{OrderState, OrderStep, next_order};

/// What is known about a step that was sent.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum StepResult {
    /// It may have taken effect or not.
    Unknown,
    Done,
    Refused,
}

/// What a server has answered to a step.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum StepAnswer {
    Held {
        event: StepEvent,
        order: String,
        reference: Reference,
        deadline_ms: u64,
    },
    /// The step has extended or ended the hold, or has taken units back.
    Done(StepEvent),
    /// At this log index, the order could have had only so many units of this product.
    TooFewUnits {
        index: u64,
        product: String,
        free: u64,
    },
    /// At this log index, the user had so many units.
    LimitReached {
        index: u64,
        user_units: u64,
    },
}

/// Where a step has taken effect.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct StepEvent {
    pub sequence: u64,
    /// Its log index. A repeated answer does not have it.
    pub index: Option<u64>,
}

#[derive(Clone, Debug)]
pub struct SentStep {
    pub step: OrderStep,
    pub result: StepResult,
    /// A log that is made from the traffic of a server has only the results.
    pub answer: Option<StepAnswer>,
}

/// Record each step before it is sent, and its result when the answer arrives.
#[derive(Clone, Debug, Default)]
pub struct CheckoutLog {
    /// The name of the drop. Empty in a sale without customers.
    pub drop: String,
    /// The steps of each order, in the order in which they were sent.
    pub orders: BTreeMap<String, Vec<SentStep>>,
    pub counts: StepCounts,
    /// Answers that no correct server gives. The audit reports them.
    pub wrong_answers: Vec<String>,
}

/// How many steps of each kind have been answered.
#[derive(Clone, Copy, Debug, Default)]
pub struct StepCounts {
    pub all: usize,
    held_carts: u64,
    changed_carts: u64,
    paid_carts: u64,
    emptied_carts: u64,
    abandoned_carts: u64,
    refused_carts: u64,
    extensions: u64,
    returns: u64,
}

impl StepAnswer {
    pub fn event(&self) -> Option<StepEvent> {
        match self {
            Self::Held { event, .. } | Self::Done(event) => Some(*event),
            Self::TooFewUnits { .. } | Self::LimitReached { .. } => None,
        }
    }
}

impl StepCounts {
    /// Whether each count has grown since `earlier`.
    pub fn has_each_kind_since(self, earlier: Self) -> bool {
        self.held_carts > earlier.held_carts
            && self.changed_carts > earlier.changed_carts
            && self.paid_carts > earlier.paid_carts
            && self.emptied_carts > earlier.emptied_carts
            && self.abandoned_carts > earlier.abandoned_carts
            && self.refused_carts > earlier.refused_carts
            && self.extensions > earlier.extensions
            && self.returns > earlier.returns
    }

    /// `first` is the first step of the same order.
    fn add(&mut self, first: &OrderStep, step: &OrderStep, result: StepResult) {
        use OrderStep::{Abandon, Cart, Empty, Extend, Pay, Return};
        self.all += 1;
        match (first, step) {
            _ if result == StepResult::Refused => {
                self.refused_carts += u64::from(step.names_cart());
            }
            (_, Cart { .. }) if first == step => self.held_carts += 1,
            (Cart { contents: old, .. }, Cart { contents, .. }) if contents != old => {
                self.changed_carts += 1;
            }
            (_, Pay { .. }) => self.paid_carts += 1,
            (_, Empty { .. }) => self.emptied_carts += 1,
            (_, Abandon { .. }) => self.abandoned_carts += 1,
            (_, Extend { .. }) => self.extensions += 1,
            (_, Return { .. }) => self.returns += 1,
            _ => {}
        }
    }
}

impl CheckoutLog {
    pub fn new(drop: &str) -> Self {
        Self { drop: drop.to_owned(), ..Self::default() }
    }

    /// A step that is sent again stays one step.
    pub fn record_sent(&mut self, order: &str, step: &OrderStep) {
        let steps = self.orders.entry(self.order_of(order, step)).or_default();
        if steps.iter().all(|sent| sent.step != *step) {
            steps.push(SentStep { step: step.clone(), result: StepResult::Unknown, answer: None });
        }
    }

    pub fn record_result(
        &mut self,
        order: &str,
        step: &OrderStep,
        result: StepResult,
        answer: Option<StepAnswer>,
    ) {
        let steps = self.orders.get_mut(&self.order_of(order, step)).expect("the step was sent");
        let sent = steps.iter_mut().find(|sent| sent.step == *step).expect("the step was sent");
        if result == StepResult::Unknown || result == sent.result {
            return;
        }
        if sent.result != StepResult::Unknown {
            self.wrong_answers.push(format!("{order}: {sent:?} is then {result:?}"));
            return;
        }
        (sent.result, sent.answer) = (result, answer);
        self.counts.add(&steps[0].step, step, result);
    }

    /// The steps that have this result, with their orders.
    pub fn steps_with(&self, wanted: StepResult) -> impl Iterator<Item = (&String, &OrderStep)> {
        self.orders.iter().flat_map(move |(order, steps)| {
            let steps = steps.iter().filter(move |sent| sent.result == wanted);
            steps.map(move |sent| (order, &sent.step))
        })
    }

    /// The states that an order may have before it expires. `None` stands for an order without
    /// units. Of two states that a server shows alike, the one with the earlier steps comes first.
    pub fn possible_states(&self, order: &str) -> Vec<Option<OrderState>> {
        let mut states = vec![None];
        for SentStep { step, result, answer } in &self.orders[order] {
            for before in std::mem::take(&mut states) {
                if *result != StepResult::Refused
                    && let Some(mut after) = step.apply(before.as_ref())
                {
                    if let Some(StepAnswer::Held { deadline_ms, .. }) = answer {
                        after.deadline_ms.get_or_insert(*deadline_ms);
                    }
                    states.push(Some(after));
                }
                if *result != StepResult::Done {
                    states.push(before);
                }
            }
        }
        states
    }

    /// On the wire, a cart always has the id of its first order. After an order was emptied, new
    /// steps belong to the next one, unless they repeat this with another tag.
    fn order_of(&self, order: &str, step: &OrderStep) -> String {
        match self.orders.get(order).map(Vec::as_slice) {
            Some(steps @ [.., SentStep { step: OrderStep::Empty { .. }, .. }])
                if !matches!(step, OrderStep::Empty { .. })
                    && steps.iter().all(|sent| sent.step != *step) =>
            {
                self.order_of(&next_order(order), step)
            }
            _ => order.to_owned(),
        }
    }
}
