//! What version 5 of the protocol says about deals. `docs/reference/deals.md` has the rules.

use crate::status::byte_enum;

byte_enum! {
    /// What limits the units that an item can have.
    #[non_exhaustive]
    Binding {
        /// The free units of the product.
        Stock = 1,
        /// The quota of the product in its drop.
        Quota = 2,
        /// The quota that all products of the drop share.
        SharedQuota = 3,
        /// The part of a quota that members can buy before the public.
        Presale = 4,
        /// The places of a capacity.
        Capacity = 5,
        /// A round of a drop needs free units.
        Kept = 6,
        /// Free units are for another tier, or are promised to tickets.
        SetAside = 7,
    }
}
