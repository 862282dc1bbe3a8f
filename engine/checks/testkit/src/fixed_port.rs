//! Finds a port for a server that must keep its address after a restart.

use std::net::SocketAddr;

/// Finds a free loopback address. No other test gets it while this process runs.
///
/// # Panics
/// If no port is free.
pub fn fixed_address() -> SocketAddr {
    sluice_launcher::free_address().expect("a port is free")
}
