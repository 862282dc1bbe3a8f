//! The figures of a product: as the engine reports them, and as the audit adds them up.

use std::ops::{Add, Sub};

use sluice_client::{Product, ReservationState};

/// The counters of a product, in units.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub struct BookedUnits {
    /// All units.
    pub stock: u64,
    /// The units that can be reserved.
    pub free: u64,
    /// The units that are reserved and not paid.
    pub held: u64,
    /// The paid units that have not come back.
    pub sold: u64,
}

/// The units of an account at one moment, or the amounts by which an event changes them.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct UnitLevels {
    /// All units.
    pub stock: i64,
    /// The units that are certainly held.
    pub held: i64,
    /// The units of holds whose start or end is unknown. They can explain a refusal, but they prove
    /// no excess. After the last event, they count as held.
    pub maybe_held: i64,
    /// The paid units that have not come back.
    pub sold: i64,
}

impl From<&Product> for BookedUnits {
    fn from(&Product { stock, free, held, sold, .. }: &Product) -> Self {
        Self { stock, free, held, sold }
    }
}

impl UnitLevels {
    /// No units.
    pub const NONE: Self = Self { stock: 0, held: 0, maybe_held: 0, sold: 0 };

    /// Units that join the stock. With a negative number, they leave it.
    pub fn stocked(units: i64) -> Self {
        Self { stock: units, ..Self::NONE }
    }

    /// The units that a reservation takes while it has this state.
    pub fn reserved(state: ReservationState, units: i64) -> Self {
        match state {
            ReservationState::Held => Self { held: units, ..Self::NONE },
            ReservationState::Confirmed => Self { sold: units, ..Self::NONE },
            _ => Self::NONE,
        }
    }

    /// The units of a hold whose start or end is unknown.
    pub fn uncertain(units: i64) -> Self {
        Self { maybe_held: units, ..Self::NONE }
    }

    /// The least units that are held or sold.
    pub fn taken_min(self) -> i64 {
        self.held + self.sold
    }

    pub(super) fn can_have_taken(self, units: i64) -> bool {
        (self.taken_min()..=self.taken_min() + self.maybe_held).contains(&units)
    }

    /// A negative figure is a breach, and becomes 0 here.
    pub(super) fn counters(self) -> BookedUnits {
        let count = |units: i64| units.max(0).cast_unsigned();
        let held = self.held + self.maybe_held;
        BookedUnits {
            stock: count(self.stock),
            free: count(self.stock - held - self.sold),
            held: count(held),
            sold: count(self.sold),
        }
    }
}

impl Add for UnitLevels {
    type Output = Self;

    fn add(self, other: Self) -> Self {
        Self {
            stock: self.stock + other.stock,
            held: self.held + other.held,
            maybe_held: self.maybe_held + other.maybe_held,
            sold: self.sold + other.sold,
        }
    }
}

impl Sub for UnitLevels {
    type Output = Self;

    fn sub(self, other: Self) -> Self {
        Self {
            stock: self.stock - other.stock,
            held: self.held - other.held,
            maybe_held: self.maybe_held - other.maybe_held,
            sold: self.sold - other.sold,
        }
    }
}
