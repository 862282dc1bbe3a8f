//! What only the stored data of earlier releases needs.
//!
//! - `holds`: `sluice confirm`, for a hold without a reference
//! - `sales`: a sale, which drops have replaced

pub(super) mod holds;
pub(super) mod sales;
