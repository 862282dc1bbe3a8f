//! Finds a port for a server that must keep its address after a restart.

use std::net::{Ipv4Addr, SocketAddr, TcpListener};
use std::sync::atomic::{AtomicU16, Ordering};

/// The ports that are tried. They are below the range from which Linux chooses ports for outgoing
/// connections. So no such connection takes the port of a server while the server is down.
const PORTS: std::ops::Range<u16> = 10_000..15_000;

/// The distance between the first ports that two processes with consecutive ids try.
const PORT_STEP: u16 = 521;

/// The number of ports that this process has tried.
static PORTS_TRIED: AtomicU16 = AtomicU16::new(0);

/// Finds a free loopback address. A process never returns the same address twice.
pub fn fixed_address() -> SocketAddr {
    let count = PORTS.end - PORTS.start;
    let first = (std::process::id() as u16).wrapping_mul(PORT_STEP) % count;
    loop {
        let tried = PORTS_TRIED.fetch_add(1, Ordering::Relaxed);
        assert!(tried < count, "no port of {PORTS:?} is free");
        let address =
            SocketAddr::from((Ipv4Addr::LOCALHOST, PORTS.start + (first + tried) % count));
        if TcpListener::bind(address).is_ok() {
            return address;
        }
    }
}
