//! A node, a shop, and doors between them and the visitors.

use std::ops::{Deref, DerefMut};
use std::process::Command;

use sluice_testkit::command::sluice_command;
use sluice_testkit::door::DoorProcess;
use sluice_testkit::door::shop::EchoShop;
use sluice_testkit::door::visitor::Visitor;
use sluice_testkit::memory_dir;
use sluice_testkit::site::Site;

/// A site, and the shop that its doors protect.
pub struct GuardedShop {
    site: Site,
    pub shop: EchoShop,
}

impl Deref for GuardedShop {
    type Target = Site;

    fn deref(&self) -> &Site {
        &self.site
    }
}

impl DerefMut for GuardedShop {
    fn deref_mut(&mut self) -> &mut Site {
        &mut self.site
    }
}

impl GuardedShop {
    pub fn without_sale() -> Self {
        Self::with_node_flags(&[])
    }

    pub fn with_node_flags(flags: &[&str]) -> Self {
        Self { site: Site::start_in(memory_dir(), flags), shop: EchoShop::start() }
    }

    /// The sale `drop` has this many units of `SHOE`, one for each user. It is not open yet.
    pub fn before_the_sale(stock: u32) -> Self {
        let site = Self::without_sale();
        site.ok("sale put drop");
        site.ok(&format!("product put SHOE --stock {stock} --per-user-limit 1 --hold 1h"));
        site.ok("sale product add drop SHOE");
        site.ok("line put drop --wave 500ms --ticket-time 1h");
        site
    }

    pub fn selling(stock: u32) -> Self {
        let site = Self::before_the_sale(stock);
        site.ok("sale open drop");
        site
    }

    /// A door that believes the addresses of visitors, and protects `/checkout`.
    pub fn door(&self, flags: &[&str]) -> DoorProcess {
        let shop = format!("http://{}", self.shop.address);
        self.bare_door(&[&["--upstream", &shop, "--trusted-proxy", "127.0.0.1"], flags].concat())
    }

    pub fn bare_door(&self, flags: &[&str]) -> DoorProcess {
        DoorProcess::start(&mut self.door_command(flags))
    }

    pub fn door_command(&self, flags: &[&str]) -> Command {
        let mut command = sluice_command();
        command
            .args("door --json --sale drop --protect /checkout --work 20 --threads 1".split(' '));
        command.args(["--listen", "127.0.0.1:0", "--metrics-listen", "127.0.0.1:0"]);
        command.args(flags).env("SLUICE_SERVER", &self.node.url);
        command
    }

    /// The three lines of a shop. Returns the outcome of a failed binding, or of the reserve.
    pub fn buy(&self, visitor: &mut Visitor, account: &str, id: &str) -> String {
        let ticket = visitor.get("/checkout").seen_by_shop("sluice-ticket").unwrap().to_owned();
        let (_, bound) =
            self.node.run_command(&format!("line bind --ticket {ticket} --user {account}"));
        let Some(ticket) = bound["ticket"].as_str() else {
            return bound["outcome"].as_str().unwrap().to_owned();
        };
        self.node.outcome(&format!("reserve SHOE --user {account} --id {id} --ticket {ticket}")).1
    }
}
