//! What the sweep varies: the part of the ledger that grows, and the order of the set-up.

use clap::ValueEnum;
use serde::Serialize;
use sluice_protocol::limits::{GROUPS_MAX, SALE_PRODUCTS_MAX, SALES_MAX};

/// The large ledger has this many times as much as the small one, as far as the limits allow.
const GROWTH: u64 = 100;

/// The drops, groups, tiers and products in a drop that the scripts need for themselves.
const OWN_NEED: usize = 8;

/// What the large ledger has more of.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, ValueEnum)]
#[serde(rename_all = "kebab-case")]
pub(super) enum Dimension {
    /// Products outside all drops
    Products,
    /// Products in one drop, each with one buyer
    DropProducts,
    /// Retired products that one drop has offered
    RetiredProducts,
    /// Products in one drop that draw on others
    Draws,
    /// Products in one drop that have tiers
    Tiers,
    /// Users who have bought one product
    Buyers,
    /// Holds of one product
    Holds,
    /// Sold orders of one user
    Orders,
    /// Banned users
    Bans,
    /// Drops with a limit
    Drops,
    /// Drops with a waiting room
    Rooms,
    /// Consumer groups
    Groups,
    /// Early places in one waiting room
    Places,
    /// Tiers of the users in one waiting room
    LineTiers,
    /// Called users who wait for a product that is sold out
    Wishes,
}

impl Dimension {
    /// The sizes of the small and of the large ledger, for the flag `--size`.
    pub(super) fn sizes(self, size: u64) -> [u64; 2] {
        let (factor, most) = match self {
            Self::DropProducts | Self::RetiredProducts | Self::Draws | Self::Tiers => {
                (1, SALE_PRODUCTS_MAX - OWN_NEED)
            }
            Self::Products | Self::Wishes => (1, usize::MAX),
            Self::Buyers | Self::Holds | Self::Orders | Self::Bans | Self::Places => {
                (10, usize::MAX)
            }
            Self::Drops | Self::Rooms => (1, SALES_MAX - OWN_NEED),
            Self::Groups => (1, GROUPS_MAX - OWN_NEED),
            Self::LineTiers => (1, usize::from(u8::MAX) - OWN_NEED),
        };
        let small = (size * factor).min(most as u64 / GROWTH).max(1);
        [small, (small * GROWTH).min(most as u64)]
    }
}

/// The order in which the ledger is set up.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, ValueEnum)]
#[serde(rename_all = "kebab-case")]
pub(super) enum SetUpOrder {
    /// The drops get their limits and rooms, then their products, then buyers
    LimitFirst,
    /// The limits and rooms follow the buyers
    LimitLast,
    /// The products join their drops after the buyers have come
    DropLast,
    /// The products have their buyers in another drop, and then move
    Moved,
    /// Like limit-last, and then the node starts from a snapshot
    Restarted,
}

/// One part of the set-up.
#[derive(Clone, Copy, Debug)]
pub(super) enum SetUpStep {
    SetRules,
    AddProducts,
    AddProductsElsewhere,
    RemoveProductsElsewhere,
    Buy,
    Restart,
}

impl SetUpOrder {
    pub(super) fn steps(self) -> &'static [SetUpStep] {
        use SetUpStep::{
            AddProducts, AddProductsElsewhere, Buy, RemoveProductsElsewhere, Restart, SetRules,
        };
        match self {
            Self::LimitFirst => &[SetRules, AddProducts, Buy],
            Self::LimitLast => &[AddProducts, Buy, SetRules],
            Self::DropLast => &[SetRules, Buy, AddProducts],
            Self::Moved => {
                &[SetRules, AddProductsElsewhere, Buy, RemoveProductsElsewhere, AddProducts]
            }
            Self::Restarted => &[AddProducts, Buy, SetRules, Restart],
        }
    }
}

/// The name that a value has on the command line.
pub(super) fn flag_value(value: &impl ValueEnum) -> String {
    value.to_possible_value().expect("no value is hidden").get_name().to_owned()
}
