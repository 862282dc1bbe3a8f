//! Kills `sluice apply` before each of its writes, and tries to buy what no file allows.

use std::net::SocketAddr;
use std::process::Stdio;
use std::sync::atomic::{AtomicUsize, Ordering};
use std::sync::{Arc, mpsc};
use std::time::Duration;

use sluice_client::{Client, NamedReserve};
use sluice_protocol::PROTOCOL_VERSION_MAX;
use sluice_protocol::header::Header;
use sluice_testkit::harness::run;
use sluice_testkit::proxy::{Proxy, ProxyAction, ProxyHooks, frame_len};

use crate::shop::TestShop;

/// A change from one file to another. `#` stands for the number of the round.
struct FileChange {
    before: &'static str,
    after: &'static str,
    flags: &'static str,
    /// The orders that neither file allows.
    forbidden: &'static [(&'static str, u32)],
}

const OPEN: &str = "opens = '2026-01-01T00:00Z'";

/// Lets some writes pass, and loses all from the next one on.
struct WriteLimit {
    seen: Arc<AtomicUsize>,
    allowed: usize,
    reached: mpsc::Sender<()>,
}

impl ProxyHooks for WriteLimit {
    fn message_len(&self, bytes: &[u8]) -> Option<usize> {
        frame_len(bytes)
    }

    fn on_request(&mut self, request: &[u8]) -> ProxyAction {
        let header = Header::parse(request, PROTOCOL_VERSION_MAX).unwrap().unwrap();
        let kind = format!("{:?}", header.kind);
        let is_write = ["Put", "Set", "Add", "Remove", "Restock", "WriteOff"]
            .iter()
            .any(|start| kind.contains(start));
        if is_write && self.seen.fetch_add(1, Ordering::Relaxed) >= self.allowed {
            _ = self.reached.send(());
            return ProxyAction::Drop;
        }
        ProxyAction::Pass
    }
}

/// Returns whether the command was killed.
fn apply_until(shop: &TestShop, flags: &str, allowed: usize) -> bool {
    let (reached, limit) = mpsc::channel();
    let seen = Arc::default();
    let node: SocketAddr = shop.node.url.rsplit('/').next().unwrap().parse().unwrap();
    let hooks = move || WriteLimit { seen: Arc::clone(&seen), allowed, reached: reached.clone() };
    let proxy = Proxy::with_hooks(node, hooks);
    let line = format!("apply after.toml --deadline 60s --server {}", proxy.address());
    let mut command = shop.sluice(&line);
    command.args(flags.split_whitespace());
    let mut child = command.stdout(Stdio::null()).spawn().unwrap();
    while limit.recv_timeout(Duration::from_millis(10)).is_err() {
        if let Some(status) = child.try_wait().unwrap() {
            assert!(status.success());
            return false;
        }
    }
    child.kill().unwrap();
    child.wait().unwrap();
    true
}

fn kill_before_each_write(change: &FileChange) {
    let shop = TestShop::start();
    for round in 0.. {
        for (name, file) in [("before.toml", change.before), ("after.toml", change.after)] {
            let file = format!("sale = 'drop#'\n{}", file.replace("OPEN", OPEN));
            shop.write(name, file.replace('#', &round.to_string()));
        }
        shop.expect("sluice apply before.toml", 0, "applied");
        let was_killed = apply_until(&shop, change.flags, round);
        run(async {
            let client = Client::connect(&shop.node.url).await.unwrap();
            for (product, units) in change.forbidden {
                let order = NamedReserve::new(format!("{product}{round}").as_str(), "ada", *units);
                let outcome = client.reserve_order(&order).await.unwrap();
                assert!(!outcome.is_reserved(), "{product} after {round} writes");
            }
        });
        let second_run = format!("sluice apply after.toml {}", change.flags);
        shop.expect(&second_run, 0, if was_killed { "applied" } else { "unchanged" });
        shop.expect(&format!("sluice reserve A{round} --user bo"), 0, "reserved");
        if !was_killed {
            assert!(round >= 2, "{round}");
            break;
        }
    }
}

#[test]
fn limits_tiers_and_bundles_change_whole() {
    kill_before_each_write(&FileChange {
        before: "OPEN\nlimit = 1\nproducts.A# = { stock = 9, limit = 5 }",
        after: "OPEN\nlimit = 5\n[products]
            A# = { stock = 9, limit = 1 }
            NEW# = { stock = 3, tiers.1 = { set_aside = 3, set_aside_until = 'never' } }
            PAIR# = { contains = { A# = 2 } }",
        flags: "",
        forbidden: &[("A", 2), ("NEW", 1), ("PAIR", 1)],
    });
}

#[test]
fn further_units_come_with_their_limit() {
    kill_before_each_write(&FileChange {
        before: "OPEN\nproducts.A#.stock = 0",
        after: "OPEN\nproducts.A# = { stock = 9, limit = 1 }",
        flags: "--change-stock",
        forbidden: &[("A", 2)],
    });
}

#[test]
fn a_sale_opens_without_the_units_and_the_products_that_leave_it() {
    kill_before_each_write(&FileChange {
        before: "products = { A#.stock = 9, B#.stock = 9 }",
        after: "OPEN\nproducts.A#.stock = 1",
        flags: "--prune",
        forbidden: &[("A", 2), ("B", 1)],
    });
}

#[test]
fn a_sale_opens_with_its_limit_also_for_a_product_that_the_file_lacks() {
    kill_before_each_write(&FileChange {
        before: "products = { A#.stock = 9, B#.stock = 9 }",
        after: "OPEN\nlimit = 1\nproducts.A#.stock = 9",
        flags: "",
        forbidden: &[("B", 2)],
    });
}
