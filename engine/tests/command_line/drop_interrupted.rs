//! Kills `sluice apply` before each of its writes, and tries to buy what no file allows.

use std::net::SocketAddr;
use std::process::{Command, Stdio};
use std::sync::atomic::{AtomicUsize, Ordering};
use std::sync::{Arc, mpsc};
use std::time::Duration;

use sluice_client::{Client, NamedReserve};
use sluice_protocol::PROTOCOL_VERSION_MAX;
use sluice_protocol::header::Header;
use sluice_testkit::proxy::{Proxy, ProxyAction, ProxyHooks, frame_len};

use crate::run;
use crate::shop::TestShop;

/// `#` stands for the number of the round. The sale allows one unit.
const BEFORE: &str = "
sale = 'drop#'
opens = '2026-01-01T00:00Z'
limit = 1
products = { A# = { stock = 9, limit = 5 } }
";

/// Now the product allows one unit, and a tier has all of the new one.
const AFTER: &str = "
sale = 'drop#'
opens = '2026-01-01T00:00Z'
limit = 5
[products]
A# = { stock = 9, limit = 1 }
NEW# = { stock = 3, tiers.1 = { set_aside = 3, set_aside_until = 'never' } }
PAIR# = { contains = { A# = 2 } }
";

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
        let is_write = ["Put", "Set", "Add"].iter().any(|start| kind.contains(start));
        if is_write && self.seen.fetch_add(1, Ordering::Relaxed) >= self.allowed {
            _ = self.reached.send(());
            return ProxyAction::Drop;
        }
        ProxyAction::Pass
    }
}

/// Returns whether the command was killed.
fn apply_until(shop: &TestShop, allowed: usize) -> bool {
    let (reached, limit) = mpsc::channel();
    let seen = Arc::default();
    let node: SocketAddr = shop.server.url.rsplit('/').next().unwrap().parse().unwrap();
    let hooks = move || WriteLimit { seen: Arc::clone(&seen), allowed, reached: reached.clone() };
    let proxy = Proxy::with_hooks(node, hooks);
    let mut command = Command::new(env!("CARGO_BIN_EXE_sluice"));
    command.args([
        "apply",
        "after.toml",
        "--deadline",
        "60s",
        "--server",
        &proxy.address().to_string(),
    ]);
    let mut child = command.current_dir(&shop.dir).stdout(Stdio::null()).spawn().unwrap();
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

#[test]
fn nothing_sells_under_half_of_its_terms_and_a_second_run_finishes() {
    let shop = TestShop::start();
    for round in 0.. {
        for (name, file) in [("before.toml", BEFORE), ("after.toml", AFTER)] {
            shop.write(name, file.replace('#', &round.to_string()));
        }
        shop.expect("sluice apply before.toml", 0, "applied");
        let was_killed = apply_until(&shop, round);
        run(async {
            let client = Client::connect(&shop.server.url).await.unwrap();
            for (product, units) in [("A", 2), ("NEW", 1), ("PAIR", 1)] {
                let order = NamedReserve::new(format!("{product}{round}").as_str(), "ada", units);
                let outcome = client.reserve_order(&order).await.unwrap();
                assert!(!outcome.is_reserved(), "{product} after {round} writes");
            }
        });
        shop.expect("sluice apply after.toml", 0, if was_killed { "applied" } else { "unchanged" });
        shop.expect(&format!("sluice reserve A{round} --user bo"), 0, "reserved");
        if !was_killed {
            assert!(round >= 6, "{round}");
            break;
        }
    }
}
