//! The steps of an order, and the states to which they lead. It follows
//! `docs/reference/checkout.md`, as far as the customers of the tests go.

use sluice_client::{NamedReservation, ReservationState, WholeOrder};

/// One request about an order.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum OrderStep {
    /// A basket, or with a version above 1 a change. Each product occurs once.
    Basket {
        version: u16,
        user: String,
        note: Vec<u8>,
        items: Vec<(String, u32)>,
    },
    Extend {
        deadline_ms: u64,
    },
    /// Gives the hold to this user.
    Move {
        user: String,
    },
    Confirm {
        version: u16,
    },
    Cancel,
    /// Takes one unit of each of these products back.
    Return {
        id: String,
        products: Vec<String>,
        writes_off: bool,
    },
}

/// An order that has reserved units.
#[derive(Clone, Debug)]
pub struct OrderState {
    user: String,
    note: Vec<u8>,
    version: u16,
    /// The deadline that an extension has set.
    deadline_ms: Option<u64>,
    pub state: ReservationState,
    pub lines: Vec<OrderLine>,
}

#[derive(Clone, Debug)]
pub struct OrderLine {
    pub product: String,
    pub quantity: u32,
    /// The units that have come back, including those that were written off.
    pub returned: u32,
    pub written_off: u32,
}

impl OrderStep {
    /// The state after this step. `None` if the step cannot succeed in the state `before`.
    pub fn apply(&self, before: Option<&OrderState>) -> Option<OrderState> {
        let in_state = |state| before.filter(|order| order.state == state).cloned();
        match self {
            Self::Basket { version, user, note, items } => {
                let deadline_ms = match version {
                    1 => None,
                    _ => in_state(ReservationState::Held)?.deadline_ms,
                };
                Some(OrderState {
                    user: user.clone(),
                    note: note.clone(),
                    version: *version,
                    deadline_ms,
                    state: ReservationState::Held,
                    lines: items.iter().map(OrderLine::new).collect(),
                })
            }
            Self::Extend { deadline_ms } => {
                let order = in_state(ReservationState::Held)?;
                Some(OrderState { deadline_ms: Some(*deadline_ms), ..order })
            }
            Self::Move { user } => {
                let order = in_state(ReservationState::Held)?;
                // It skips the version of a refused change, so the customers move a hold first.
                Some(OrderState { user: user.clone(), version: order.version + 1, ..order })
            }
            Self::Confirm { version } => {
                let order = in_state(ReservationState::Held).filter(|it| it.version == *version)?;
                Some(OrderState { state: ReservationState::Confirmed, ..order })
            }
            Self::Cancel => {
                let order = in_state(ReservationState::Held)?;
                Some(OrderState { state: ReservationState::Cancelled, ..order })
            }
            Self::Return { products, writes_off, .. } => {
                let mut order = in_state(ReservationState::Confirmed)?;
                for product in products {
                    let line = order.lines.iter_mut().find(|line| line.product == *product)?;
                    line.returned += 1;
                    line.written_off += u32::from(*writes_off);
                }
                Some(order)
            }
        }
    }
}

impl OrderState {
    /// Whether a server shows exactly this state, with all its texts.
    pub fn matches(&self, found: &WholeOrder) -> bool {
        let has_deadline = self.state != ReservationState::Held
            || self.deadline_ms.is_none_or(|deadline_ms| deadline_ms == found.deadline_ms);
        let has_line = |(line, item): (&OrderLine, &NamedReservation)| {
            item.texts.product() == Some(&line.product)
                && item.texts.user() == Some(&self.user)
                && item.texts.note() == Some(&self.note)
                && (item.state, item.quantity) == (self.state, line.quantity)
                && item.returned == line.returned
        };
        found.version == self.version
            && has_deadline
            && found.items.len() == self.lines.len()
            && self.lines.iter().zip(&found.items).all(has_line)
    }
}

impl OrderLine {
    fn new((product, quantity): &(String, u32)) -> Self {
        Self { product: product.clone(), quantity: *quantity, returned: 0, written_off: 0 }
    }
}
