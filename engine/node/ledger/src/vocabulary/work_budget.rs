//! How much work one entry may do beyond what its bytes limit. A command that does not fit gets
//! `Busy`, and its client repeats it.
//!
//! The unit is a *step*: an event, a swept hold, or a product of a sale that changes. Steps follow
//! from the replicated state, never from a clock or an index, so all replicas count alike.
//!
//! Deliberately not here: what the time demands, which has fixed amounts (`settings`).

use crate::vocabulary::formats::Rules;
use crate::vocabulary::outcome::{Refusal, ensure};
use crate::vocabulary::settings::{
    COMMAND_SWEEPS_PER_ENTRY_MAX, ORDER_EVENTS_PER_ENTRY_MAX, SEARCH_STEPS, SWEEPS_PER_COMMAND_MIN,
};

/// A new product with its offer has about this many bytes in the change of a drop.
const CHANGE_BYTES_PER_STEP: usize = 32;

/// A command that cannot be divided.
#[derive(Clone, Copy)]
pub(crate) enum LargeWork {
    SaleChange { products: usize },
    DropChange { products: usize, bytes: usize },
    Forgetting,
}

/// What one entry has left. Sweeps and large work share a quarter, so that orders have the rest.
pub(crate) struct WorkBudget {
    /// At this sequence, all steps are used. Large work lowers it.
    busy_sequence: u64,
    shared_steps: usize,
    admitted: AdmittedWork,
}

enum AdmittedWork {
    /// The first large work of an entry can have any size, because no entry has more room.
    BySteps { has_any: bool },
    /// Older formats allow these two once each, and count no steps for large work.
    ByKind { has_drop_change: bool, has_forgetting: bool },
}

impl WorkBudget {
    /// `sequence` is that of the last event before the entry.
    pub(crate) fn new(rules: &Rules, sequence: u64) -> Self {
        Self {
            busy_sequence: sequence + ORDER_EVENTS_PER_ENTRY_MAX,
            shared_steps: COMMAND_SWEEPS_PER_ENTRY_MAX,
            admitted: match rules.one_budget {
                true => AdmittedWork::BySteps { has_any: false },
                false => AdmittedWork::ByKind { has_drop_change: false, has_forgetting: false },
            },
        }
    }

    /// Admits a command about an order of several portions, after the event with this sequence.
    #[inline]
    pub(crate) fn admit_order(&self, sequence: u64) -> Result<(), Refusal> {
        busy_unless(sequence < self.busy_sequence)
    }

    /// Whether a sweep may end one more such order. Older formats do not limit this.
    pub(crate) fn may_sweep_order(&self, sequence: u64) -> bool {
        sequence < self.busy_sequence || matches!(self.admitted, AdmittedWork::ByKind { .. })
    }

    pub(crate) fn admit(&mut self, work: LargeWork) -> Result<(), Refusal> {
        use std::mem::replace;
        match &mut self.admitted {
            AdmittedWork::ByKind { has_drop_change, has_forgetting } => busy_unless(match work {
                LargeWork::SaleChange { .. } => true,
                LargeWork::DropChange { .. } => !replace(has_drop_change, true),
                LargeWork::Forgetting => !replace(has_forgetting, true),
            }),
            AdmittedWork::BySteps { has_any } => {
                let steps = work.steps();
                busy_unless(!*has_any || steps <= self.shared_steps)?;
                *has_any |= steps > 0;
                self.busy_sequence -= steps.min(self.shared_steps) as u64;
                self.spend(steps);
                Ok(())
            }
        }
    }

    /// How many portions or totals a command may still sweep. It is not 0.
    pub(crate) fn sweep_steps(&self) -> Result<usize, Refusal> {
        busy_unless(self.shared_steps > 0).map(|()| self.shared_steps)
    }

    /// Admits the expiry of a hold, for a command that has expired `swept` holds.
    pub(crate) fn admit_expiry(&mut self, swept: usize) -> Result<(), Refusal> {
        if swept >= SWEEPS_PER_COMMAND_MIN {
            self.sweep_steps()?;
            self.spend(1);
        }
        Ok(())
    }

    pub(crate) fn spend(&mut self, steps: usize) {
        self.shared_steps = self.shared_steps.saturating_sub(steps);
    }
}

impl LargeWork {
    fn steps(self) -> usize {
        match self {
            Self::SaleChange { products } => products,
            Self::DropChange { products, bytes } => {
                SEARCH_STEPS + products + bytes / CHANGE_BYTES_PER_STEP
            }
            Self::Forgetting => SEARCH_STEPS,
        }
    }
}

#[inline]
fn busy_unless(fits: bool) -> Result<(), Refusal> {
    ensure(fits, Refusal::EntryExhausted)
}
