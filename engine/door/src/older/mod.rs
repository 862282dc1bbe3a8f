//! What only the stored data of earlier releases needs.
//!
//! - `capacity`: changes a room that counts visitors, if it consists of sales

pub(crate) mod capacity;
