//! What only the tables of earlier releases need.
//!
//! - `first_release_tables`: converts the tables of the first release

pub(crate) mod first_release_tables;
