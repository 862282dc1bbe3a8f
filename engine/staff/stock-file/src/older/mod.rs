//! What only the products that an earlier release has imported need.
//!
//! - `unformatted`: the product of the bare value of a cell

pub(crate) mod unformatted;
