//! A site whose drops give turns, and the calls of its shop.

use sluice_client::shop::{HoldResult, Settlement};
use sluice_client::{Cart, Shop};
use sluice_testkit::door::DoorProcess;
use sluice_testkit::door::visitor::Visitor;
use sluice_testkit::harness::run;
use sluice_testkit::wait_until;

use crate::guarded_shop::GuardedShop;
use crate::proofs::{SECRET, log_in};
use crate::ruled_doors::OTHERWISE_OPEN;

/// Tickets of one room that run out soon, and that outlast a test.
pub const BRIEF_TICKETS: &str = "turn = '1h', ticket_time = '2s'";
pub const LONG_TICKETS: &str = "turn = '1h', ticket_time = '1h'";

/// The rules that the guides teach.
pub fn turn_rules(rooms: &[&str]) -> String {
    let rule = |room: &&str| format!("[[rule]]\nquery = 'drop={room}'\nturn = '{room}'\n");
    rooms.iter().map(rule).collect::<String>() + OTHERWISE_OPEN
}

impl GuardedShop {
    /// Creates or changes a drop, whose product has its name.
    pub fn put_room(&self, name: &str, keys: &str) {
        let text = format!(
            "drop = '{name}'\nopens = '2037-01-15T10:00Z'
            products.{name} = {{ stock = 9, limit = 3, hold = '1h' }}
            waiting_room = {{ wave = '500ms', {keys} }}"
        );
        self.ok(&format!("apply {} --yes", self.write("drop.toml", text).display()));
    }

    pub fn with_room(self, name: &str, keys: &str) -> Self {
        self.put_room(name, keys);
        self.ok(&format!("drop start {name} --yes"));
        self
    }

    /// Waits until Ada's ticket has run out.
    pub fn await_expiry(&self, name: &str) {
        wait_until("the end of the ticket", || {
            self.ok(&format!("room turn {name} --user ada"))["stage"] != "ticket"
        });
    }

    /// Whether Ada's cart now holds these units.
    pub fn holds(&self, product: &str, units: u32, tickets: &str) -> bool {
        let cart = Cart::new("cart-1", "ada").item(product, units).with_tickets(tickets);
        matches!(
            self.call_shop(async |shop| shop.hold(cart).await.unwrap()),
            HoldResult::Held { .. }
        )
    }

    pub fn pay(&self, product: &str, units: u32) {
        self.call_shop(async |shop| {
            let held = shop.hold(Cart::new("cart-1", "ada").item(product, units)).await.unwrap();
            let HoldResult::Held { reference, .. } = held else { panic!("{held:?}") };
            let settled = shop.settle(reference, "pay-1").await.unwrap();
            assert!(matches!(settled, Settlement::Sold { .. }), "{settled:?}");
        });
    }

    /// A door with optional logins, whose tokens count in all rooms.
    pub fn door_for_accounts(&self, rules: &str) -> DoorProcess {
        self.write("login.secret", SECRET);
        self.door_with_rules(
            rules,
            &["--login-secret-file", "login.secret", "--login-audience", "drop"],
        )
    }

    fn call_shop<T>(&self, call: impl AsyncFnOnce(Shop) -> T) -> T {
        run(async {
            let shop = Shop::connect(&self.node.url).await.unwrap();
            call(shop.with_deadline(sluice_testkit::TIMEOUT)).await
        })
    }
}

/// The account `ada`, with the badge of a room.
pub fn ada_in(door: &DoorProcess, room: &str) -> Visitor {
    let mut ada = door.visitor("192.0.2.1");
    log_in(&mut ada, "ada", 0, SECRET);
    ada.get_badge_of(room);
    ada
}
