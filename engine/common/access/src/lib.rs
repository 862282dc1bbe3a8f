//! Who may use the ports of a node, and how their connections are encrypted.
//!
//! The modules from the top down. No module uses one above it:
//! - [`Access`]: what all ports of one node share, and the reload of changed files
//! - [`accounts`]: checks tokens; [`accounts_file`]: the file that lists the accounts
//! - `revocations`: the tokens that all members refuse
//! - [`role`]: what an account may do; [`token`]: tokens and their hashes
//! - [`chart_certificates`]: creates those of the Helm chart
//! - [`tls`]: the certificates of a node; [`test_certificates`]: creates some for a test cluster
//! - `expiry`: when a certificate expires
//! - [`web_guard`]: protects HTTP ports from web pages
//!
//! An *account* is a program or a person that connects to a node. A *user* is always a buyer.
//!
//! Deliberately not here: sockets, and the rules for buyers, such as tickets and bans.
//!
//! This crate is internal to Sluice. Its Rust API promises nothing, and can change in any release.

mod access;
pub mod accounts;
pub mod accounts_file;
pub mod chart_certificates;
mod expiry;
mod revocations;
pub mod role;
pub mod test_certificates;
pub mod tls;
pub mod token;
pub mod web_guard;

pub use access::{
    AUDIT_TARGET, Access, AccessError, AccessSettings, FileWatcher, RECHECK_INTERVAL,
};
