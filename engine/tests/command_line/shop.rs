//! A site whose node logs all messages, so that a test can search `server.log` for secrets.

use std::ops::{Deref, DerefMut};

use rustix::process::Signal;
use sluice_testkit::site::Site;

/// Creates the open sale `drop`, which requires tickets. It has key 1 in the file `1.key`, and 10
/// units of product 42.
pub const OPEN_SALE: &str = "\
    sluice sale put drop --tickets required
    sluice sale key add drop 1 --key-file 1.key --generate
    sluice product put 42 --stock 10
    sluice sale product add drop 42
    sluice sale open drop";

const LOG_ALL: &[&str] = &["--log-filter", "trace"];

pub struct TestShop(Site);

impl TestShop {
    pub fn start() -> Self {
        Self::start_with(&[])
    }

    /// Only the first start has these flags.
    pub fn start_with(flags: &[&str]) -> Self {
        Self(Site::start(&[LOG_ALL, flags].concat()))
    }

    /// Starts a server that folds an order after a second.
    pub fn start_forgetful() -> Self {
        Self::start_with(&["--outcome-retention", "1s"])
    }

    /// Stops the server, so that it writes a snapshot, and starts it again.
    pub fn restart(self) -> Self {
        self.restart_with(&[])
    }

    pub fn restart_with(mut self, flags: &[&str]) -> Self {
        self.node.child.signal(Signal::TERM);
        assert_eq!(self.node.child.wait_for_code(), 0);
        self.serve("data", &[LOG_ALL, flags].concat());
        self
    }

    /// Kills the server and starts it again, so that it must replay its log.
    pub fn kill_and_restart(mut self) -> Self {
        self.serve("data", LOG_ALL);
        self
    }

    /// Returns the command that reserves product 42 with a new ticket of the sale `drop`.
    pub fn reserve_command(&self, user: u64, key: u32, ticket_flags: &str) -> String {
        let ticket = self.run(&format!(
            "sluice sale ticket drop --user {user} --key {key} --key-file {key}.key --valid-for 1h \
            {ticket_flags}"
        ));
        format!("sluice reserve 42 --user {user} --ticket {}", ticket.trim())
    }
}

impl Deref for TestShop {
    type Target = Site;

    fn deref(&self) -> &Site {
        &self.0
    }
}

impl DerefMut for TestShop {
    fn deref_mut(&mut self) -> &mut Site {
        &mut self.0
    }
}
