//! The steps of an order, and the states to which they lead. It follows
//! `docs/reference/checkout.md`, as far as the customers of the tests go.

use sluice_client::{NamedReservation, Reference, ReservationState, WholeOrder};
use sluice_protocol::cart::split_cart_order_id;

/// What a cart should have. Each product occurs once.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct OrderContents {
    pub user: String,
    pub note: String,
    pub items: Vec<(String, u32)>,
}

/// How the server tells a request for a cart from the late copy of an earlier one.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum EditStamp {
    Revision(u64),
    /// The client uses the tag of the cart. The number only tells two steps apart.
    Tagged(u64),
}

/// One request about an order, which has an id such as `cart-7#1`.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum OrderStep {
    /// Holds a cart, or changes its items or its user.
    Cart {
        stamp: EditStamp,
        contents: OrderContents,
    },
    /// Holds a new cart for a short time. No further step follows, so it expires.
    Abandon {
        stamp: EditStamp,
        contents: OrderContents,
    },
    Empty {
        stamp: EditStamp,
        user: String,
    },
    Extend {
        deadline_ms: u64,
    },
    /// Settles the payment `pay-ORDER`.
    Pay {
        reference: Reference,
    },
    /// Staff cancel the hold.
    Cancel,
    /// Takes one unit of each of these products back.
    Return {
        id: String,
        /// The shop names what was paid. Staff name the order.
        reference: Option<Reference>,
        products: Vec<String>,
        writes_off: bool,
    },
}

/// An order that has taken units.
#[derive(Clone, Debug)]
pub struct OrderState {
    pub user: String,
    note: String,
    version: u16,
    /// The deadline that an answer has named, or that an extension has set.
    pub deadline_ms: Option<u64>,
    pub state: ReservationState,
    pub lines: Vec<OrderLine>,
}

#[derive(Clone, Debug, PartialEq, Eq)]
pub struct OrderLine {
    pub product: String,
    pub quantity: u32,
    /// The units that have come back, including those that were written off.
    pub returned: u32,
    pub written_off: u32,
}

/// The id of the order that follows this one in its cart.
pub fn next_order(order: &str) -> String {
    let (cart, number) = split_cart_order_id(order.as_bytes()).expect("it is the order of a cart");
    format!("{cart}#{}", number + 1)
}

impl OrderStep {
    /// Whether the request names a cart, and not an order.
    pub fn names_cart(&self) -> bool {
        matches!(self, Self::Cart { .. } | Self::Abandon { .. } | Self::Empty { .. })
    }

    /// The state after this step. `None` if the step cannot succeed in the state `before`.
    pub fn apply(&self, before: Option<&OrderState>) -> Option<OrderState> {
        let in_state = |state| before.filter(|order| order.state == state).cloned();
        match self {
            Self::Cart { contents, .. } if before.is_some() => {
                let old = in_state(ReservationState::Held)?;
                let new = OrderState::held(contents, old.version + 1, old.deadline_ms);
                let is_same =
                    new.user == old.user && new.note == old.note && new.lines == old.lines;
                Some(if is_same { old } else { new })
            }
            Self::Cart { contents, .. } | Self::Abandon { contents, .. } => {
                Some(OrderState::held(contents, 1, None))
            }
            Self::Extend { deadline_ms } => {
                let order = in_state(ReservationState::Held)?;
                Some(OrderState { deadline_ms: Some(*deadline_ms), ..order })
            }
            Self::Pay { reference } => {
                let order = in_state(ReservationState::Held);
                let order = order.filter(|it| it.version == reference.version())?;
                Some(OrderState { state: ReservationState::Confirmed, ..order })
            }
            Self::Cancel | Self::Empty { .. } => {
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
    /// The units of all lines that have not come back.
    pub fn units(&self) -> i64 {
        self.lines.iter().map(|line| i64::from(line.quantity - line.returned)).sum()
    }

    pub fn quantity_of(&self, product: &str) -> i64 {
        self.lines.iter().find(|line| line.product == product).map_or(0, |it| it.quantity.into())
    }

    /// Whether a server shows exactly this state, with all its texts.
    pub fn matches(&self, drop: &str, found: &WholeOrder) -> bool {
        let has_deadline = self.deadline_ms.is_none_or(|deadline_ms| match self.state {
            ReservationState::Held => deadline_ms == found.deadline_ms,
            ReservationState::Expired => deadline_ms == found.items[0].ended_ms,
            _ => true,
        });
        let has_line = |(line, item): (&OrderLine, &NamedReservation)| {
            item.texts.product() == Some(&line.product)
                && item.texts.user() == Some(&self.user)
                && item.texts.note() == Some(self.note.as_bytes())
                && item.texts.round().is_some_and(|round| round.drop.as_str() == drop)
                && (item.state, item.quantity) == (self.state, line.quantity)
                && item.returned == line.returned
        };
        found.version == self.version
            && has_deadline
            && found.items.len() == self.lines.len()
            && self.lines.iter().zip(&found.items).all(has_line)
    }

    fn held(contents: &OrderContents, version: u16, deadline_ms: Option<u64>) -> Self {
        Self {
            user: contents.user.clone(),
            note: contents.note.clone(),
            version,
            deadline_ms,
            state: ReservationState::Held,
            lines: contents.items.iter().map(OrderLine::new).collect(),
        }
    }
}

impl OrderLine {
    fn new((product, quantity): &(String, u32)) -> Self {
        Self { product: product.clone(), quantity: *quantity, returned: 0, written_off: 0 }
    }
}
