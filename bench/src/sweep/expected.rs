//! The costs that grow with the ledger by design. The sweep reports them with their reasons, and
//! does not fail because of them.

use super::plan::Dimension::{
    self, Buyers, Draws, DropProducts, Holds, LineTiers, Orders, RetiredProducts, Rooms, Tiers,
    Wishes,
};
use super::shop::TIME_ENTRY;

/// Rows whose costs grow along some dimensions.
struct ExpectedGrowth {
    rows: &'static [&'static str],
    dimensions: &'static [Dimension],
    reason: &'static str,
}

const EXPECTED: &[ExpectedGrowth] = &[
    ExpectedGrowth {
        rows: &[
            "put_sale",
            "close_sale",
            "add_sale_key",
            "remove_sale_key",
            "commit_drop, another end",
            "commit_drop, another limit",
            "commit_drop, one more offer",
            "commit_drop, one offer less",
            "set_key_limit",
        ],
        dimensions: &[DropProducts, RetiredProducts, Draws, Tiers],
        reason: "it changes each product of the drop",
    },
    ExpectedGrowth {
        rows: &[TIME_ENTRY, "put_line"],
        dimensions: &[DropProducts, Draws, Tiers, LineTiers, Wishes],
        reason: "the step of a room reads its products, tiers and wishes",
    },
    ExpectedGrowth { rows: &[TIME_ENTRY], dimensions: &[Rooms], reason: "each room takes a step" },
    ExpectedGrowth {
        rows: &[
            "claim_ticket, not called",
            "claim_ticket, called",
            "claim_ticket, admitted",
            "claim_ticket, over the limit",
            "claim_items, sold out",
            "claim_items, called",
            "claim_items, admitted",
            "settle, late in a room",
            "leave_line",
            "move_place",
            "query_line",
        ],
        dimensions: &[LineTiers],
        reason: "it reads each tier of the room",
    },
    ExpectedGrowth {
        rows: &["list_reservations", "forget_user"],
        dimensions: &[DropProducts, Draws, Tiers, Buyers, Holds, Orders],
        reason: "it reads a filter for each 1,024 records",
    },
    ExpectedGrowth {
        rows: &["add_ban"],
        dimensions: &[DropProducts, Draws, Tiers, Buyers, Holds, Orders],
        reason: "the next entries search all records",
    },
];

/// Why the cost of a row grows along a dimension. `None` if it should not.
pub(super) fn reason_for(row: &str, dimension: Dimension) -> Option<&'static str> {
    let applies = |growth: &&ExpectedGrowth| {
        growth.rows.contains(&row) && growth.dimensions.contains(&dimension)
    };
    EXPECTED.iter().find(applies).map(|growth| growth.reason)
}
