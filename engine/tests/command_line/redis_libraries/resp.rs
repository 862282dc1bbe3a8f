//! Sends the commands of a library, as the library would.

use sluice_testkit::resp_client::{RespClient, RespValue, resp_command};

/// A connection without TLS. Each of its errors fails the test.
pub struct ReplayConnection(RespClient);

impl ReplayConnection {
    pub fn open(port: u16) -> Self {
        Self(RespClient::connect(("127.0.0.1", port)).unwrap())
    }

    /// Sends a command whose words are separated by spaces, and reads its reply.
    pub fn call(&mut self, command: &str) -> RespValue {
        self.0.call(command).unwrap()
    }

    /// Sends all commands with one write, and then reads their replies.
    pub fn pipeline<const N: usize>(&mut self, commands: [&str; N]) -> [RespValue; N] {
        self.0.send(&commands.map(resp_command).concat()).unwrap();
        commands.map(|_| self.0.receive().unwrap())
    }
}
