//! A site whose node logs all messages, so that a test can search `server.log` for secrets.

use std::ops::{Deref, DerefMut};

use rustix::process::Signal;
use sluice_testkit::site::Site;

/// Creates the open drop `drop` from `drop.toml`. It requires tickets, and has key 1 in the file
/// `1.key`, and 10 units of product 42.
pub const OPEN_DROP: &str = r#"
    printf '%s\n' 'drop = "drop"' 'opens = "2026-01-01T00:00Z"' 'needs_ticket = true' \
        'products.42.stock = 10' > drop.toml
    sluice apply drop.toml --yes
    sluice drop key add drop 1 --key-file 1.key --generate"#;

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

    /// Returns the command that holds product 42 in the cart `cart-USER`, with a new ticket of the
    /// drop `drop`.
    pub fn hold_command(&self, user: u64, key: u32, ticket_flags: &str) -> String {
        let ticket = self.run(&format!(
            "sluice drop ticket drop --user {user} --key {key} --key-file {key}.key --valid-for 1h \
            {ticket_flags}"
        ));
        format!("sluice cart hold cart-{user} 42 --user {user} --ticket {}", ticket.trim())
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
