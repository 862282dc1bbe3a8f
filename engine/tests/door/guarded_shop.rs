//! A node, a shop, and doors between them and the visitors.

use std::ops::{Deref, DerefMut};
use std::process::Command;

use sluice_client::LineChange;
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
    pub fn without_drop() -> Self {
        Self::with_node_flags(&[])
    }

    pub fn with_node_flags(flags: &[&str]) -> Self {
        Self { site: Site::start_in(memory_dir(), flags), shop: EchoShop::start() }
    }

    /// The drop `drop` has this many units of `SHOE`, one for each user. It has no start yet.
    pub fn undated(stock: u32) -> Self {
        Self::undated_with(stock, "")
    }

    /// Like [`Self::undated`], with further lines in its file.
    pub fn undated_with(stock: u32, more_lines: &str) -> Self {
        let site = Self::without_drop();
        site.apply(&format!(
            "drop = 'drop'\n{more_lines}
            products.SHOE.stock = {stock}\nproducts.SHOE.limit = 1\nproducts.SHOE.hold = '1h'
            waiting_room.wave = '500ms'\nwaiting_room.ticket_time = '1h'"
        ));
        site
    }

    pub fn selling(stock: u32) -> Self {
        let site = Self::undated(stock);
        site.ok("drop start drop --yes");
        site
    }

    /// Like [`Self::selling`], but `drop` is a sale that an earlier release has stored.
    pub fn selling_stored_sale(stock: u32) -> Self {
        let mut site = Self::without_drop();
        site.ok(&format!("product put SHOE --stock {stock} --per-user-limit 1 --hold 1h"));
        site.older(|log| log.open_sale("drop", &["SHOE"]));
        site.add_stored_room();
        site
    }

    /// Gives the stored sale `drop` a room.
    pub fn add_stored_room(&self) {
        let room =
            LineChange { wave_ms: Some(500), ticket_ms: Some(3_600_000), ..LineChange::default() };
        assert!(self.call(async |it| it.put_line("drop", room).await.unwrap()).is_done());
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
            .args("door --json --drop drop --protect /checkout --work 20 --threads 1".split(' '));
        command.args(["--listen", "127.0.0.1:0", "--metrics-listen", "127.0.0.1:0"]);
        command.args(flags).env("SLUICE_SERVER", &self.node.url);
        command
    }

    /// Holds a cart with the visitor's tickets, as a shop does. Returns the outcome.
    pub fn check_out(&self, visitor: &mut Visitor, account: &str, cart: &str) -> String {
        let tickets = visitor.tickets("GET /checkout");
        self.node.outcome(&format!("cart hold {cart} SHOE --user {account} --ticket {tickets}")).1
    }
}
