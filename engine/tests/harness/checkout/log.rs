//! The steps of all orders with their results, and the states that they allow.

use std::collections::BTreeMap;

use super::order::{OrderState, OrderStep};

/// What is known about a step that was sent.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum StepResult {
    /// It may have taken effect or not.
    Unknown,
    Done,
    Refused,
}

/// Record each step before it is sent, and its result when the answer arrives.
#[derive(Clone, Debug, Default)]
pub struct CheckoutLog {
    /// The first stock of each product.
    pub products: BTreeMap<String, u64>,
    /// The steps of each order, in the order in which they were sent.
    pub orders: BTreeMap<String, Vec<(OrderStep, StepResult)>>,
    pub successes: CheckoutSuccesses,
    /// Answers that no correct server gives. The audit reports them.
    pub wrong_answers: Vec<String>,
}

/// How many steps of each kind have succeeded.
#[derive(Clone, Copy, Debug, Default)]
pub struct CheckoutSuccesses {
    baskets: u64,
    extensions: u64,
    changes: u64,
    returns: u64,
}

impl CheckoutSuccesses {
    /// Whether a step of each kind has succeeded since `earlier`.
    pub fn has_each_kind_since(self, earlier: Self) -> bool {
        self.baskets > earlier.baskets
            && self.extensions > earlier.extensions
            && self.changes > earlier.changes
            && self.returns > earlier.returns
    }
}

impl CheckoutLog {
    /// Returns whether the step is new. A step that is sent again stays one step.
    pub fn record_sent(&mut self, order: &str, step: &OrderStep) -> bool {
        let steps = self.orders.entry(order.to_owned()).or_default();
        let is_new = steps.iter().all(|(known, _)| known != step);
        if is_new {
            steps.push((step.clone(), StepResult::Unknown));
        }
        is_new
    }

    pub fn record_result(&mut self, order: &str, step: &OrderStep, result: StepResult) {
        let mut steps = self.orders.get_mut(order).into_iter().flatten();
        let (_, known) = steps.find(|(sent, _)| sent == step).expect("the step was sent");
        if result == StepResult::Unknown || result == *known {
            return;
        }
        if *known != StepResult::Unknown {
            self.wrong_answers.push(format!("{order}: {step:?} was {known:?}, then {result:?}"));
            return;
        }
        *known = result;
        if result == StepResult::Refused {
            return;
        }
        match step {
            OrderStep::Basket { version: 1, .. } => self.successes.baskets += 1,
            OrderStep::Basket { .. } => self.successes.changes += 1,
            OrderStep::Extend { .. } => self.successes.extensions += 1,
            OrderStep::Return { .. } => self.successes.returns += 1,
            OrderStep::Move { .. } | OrderStep::Confirm { .. } | OrderStep::Cancel => {}
        }
    }

    /// The steps that have this result, with their orders.
    pub fn steps_with(&self, wanted: StepResult) -> Vec<(String, OrderStep)> {
        let mut found = Vec::new();
        for (order, steps) in &self.orders {
            let steps = steps.iter().filter(|(_, result)| *result == wanted);
            found.extend(steps.map(|(step, _)| (order.clone(), step.clone())));
        }
        found
    }

    /// The states that an order may have. `None` stands for an order without units. Of two states
    /// that a server shows alike, the one with the earlier steps comes first.
    pub fn possible_states(&self, order: &str) -> Vec<Option<OrderState>> {
        let mut states = vec![None];
        for (step, result) in &self.orders[order] {
            for before in std::mem::take(&mut states) {
                if *result != StepResult::Refused {
                    states.extend(step.apply(before.as_ref()).map(Some));
                }
                if *result != StepResult::Done {
                    states.push(before);
                }
            }
        }
        states
    }
}
