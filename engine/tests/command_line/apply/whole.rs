//! Stops `sluice apply` between its plan and its commit.

use std::process::{Child, Stdio};
use std::sync::atomic::{AtomicUsize, Ordering};
use std::sync::{Arc, Mutex, mpsc};
use std::time::Duration;

use sluice_protocol::header::Header;
use sluice_testkit::proxy::{Proxy, ProxyAction, ProxyHooks, frame_len};

use super::staff::edit;
use super::{LIVE, apply, buy, free};
use crate::shop::TestShop;

/// Holds the requests back from the second commit on. The first is the preview of the plan.
#[derive(Clone)]
struct CommitGate {
    commits: Arc<AtomicUsize>,
    reached: mpsc::Sender<()>,
    /// Whether they pass. The test has the lock until it has decided.
    passes: Arc<Mutex<bool>>,
}

impl ProxyHooks for CommitGate {
    fn message_len(&self, bytes: &[u8]) -> Option<usize> {
        frame_len(bytes)
    }

    fn on_request(&mut self, request: &[u8]) -> ProxyAction {
        let header = Header::parse(request).unwrap().unwrap();
        let is_commit = format!("{:?}", header.kind).contains("CommitDrop");
        if !is_commit || self.commits.fetch_add(1, Ordering::Relaxed) == 0 {
            return ProxyAction::Pass;
        }
        _ = self.reached.send(());
        if *self.passes.lock().unwrap() { ProxyAction::Pass } else { ProxyAction::Drop }
    }
}

/// Returns the exit code. `meanwhile` returns whether the commit arrives.
fn apply_around(
    shop: &TestShop,
    file: &str,
    meanwhile: impl FnOnce(&mut Child) -> bool,
) -> Option<i32> {
    shop.write("drop.toml", file);
    let (reached, commit) = mpsc::channel();
    let passes = Arc::new(Mutex::new(false));
    let mut decision = passes.lock().unwrap();
    let gate = CommitGate { commits: Arc::default(), reached, passes: Arc::clone(&passes) };
    let node: std::net::SocketAddr = shop.node.url.rsplit('/').next().unwrap().parse().unwrap();
    let proxy = Proxy::with_hooks(node, move || gate.clone());
    let line = format!("apply drop.toml --deadline 60s --server {}", proxy.address());
    let mut command = shop.sluice(&line);
    let mut child = command.stdout(Stdio::null()).spawn().unwrap();
    while commit.recv_timeout(Duration::from_millis(10)).is_err() {
        assert_eq!(child.try_wait().unwrap(), None);
    }
    *decision = meanwhile(&mut child);
    drop(decision);
    child.wait().unwrap().code()
}

fn kill_a_change_of(products: usize) {
    let shop = TestShop::start();
    apply(&shop, LIVE, "", "applied");
    let before = shop.run("sluice drop export drop");
    let rows: String = (0..products).map(|nth| format!("SKU-{nth},5\n")).collect();
    shop.write("stock.csv", format!("sku,stock\n{rows}"));
    let file = LIVE.replace("100", "120") + "stock_file.path = 'stock.csv'\neach_product.limit = 1";
    assert_eq!(apply_around(&shop, &file, |child| child.kill().is_err()), None);
    assert_eq!(shop.run("sluice drop export drop"), before);
    shop.expect("sluice product show SKU-0", 1, "unknown_product");
    buy(&shop, "A=2", "ada", "sold");

    apply(&shop, &file, "--change-stock", "applied");
    buy(&shop, &format!("SKU-{}", products - 1), "ada", "sold");
    buy(&shop, "A", "ada", "limit_reached");
    apply(&shop.kill_and_restart(), &file, "--dry-run", "unchanged");
}

#[test]
fn a_killed_apply_changes_and_closes_nothing() {
    kill_a_change_of(50);
}

#[test]
fn a_change_after_the_plan_is_not_made_twice() {
    let shop = TestShop::start();
    apply(&shop, LIVE, "", "applied");
    let in_console = || edit(&shop, "stock = 100", "stock = 120");
    let by_command = || _ = shop.run("sluice product restock A 20 --id in-4");
    for (units, change) in [(120, &in_console as &dyn Fn()), (140, &by_command)] {
        let file = LIVE.replace("100", &units.to_string());
        let exit = apply_around(&shop, &file, |_| {
            change();
            true
        });
        assert_eq!(exit, Some(1));
        apply(&shop, &file, "", "unchanged");
        assert_eq!(free(&shop, "A"), units);
    }
}

mod thorough {
    #[test]
    #[ignore = "takes many seconds"]
    fn sixteen_thousand_products_change_whole() {
        super::kill_a_change_of(16_000);
    }
}
