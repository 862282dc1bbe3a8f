//! A backup of a million holds during a sale. The test prints how long buyers have waited.

use std::process::Stdio;
use std::time::{Duration, Instant};

use sluice_client::Client;
use sluice_testkit::TIMEOUT;
use sluice_testkit::buying::{HeldCart, hold, hold_all, new_cart, pay};
use sluice_testkit::harness::run;

use super::{OperatorSite, number};

const HOLDS: u64 = 1_000_000;

/// Holds and pays, one request at a time. Returns the number of holds, and the longest wait.
/// The payments are spread over the ledger, so it must copy many chunks of a frozen image.
async fn sell(
    client: &Client,
    held: &mut Vec<HeldCart>,
    mut goes_on: impl FnMut() -> bool,
) -> (u64, Duration) {
    let (mut count, mut longest) = (0, Duration::ZERO);
    while goes_on() {
        let earlier = held.swap_remove(fastrand::usize(..held.len()));
        let cart = new_cart(1, 1, 1);
        let started = Instant::now();
        tokio::join!(hold(client, &cart), pay(client, &earlier));
        (count, longest) = (count + 1, longest.max(started.elapsed()));
    }
    (count, longest)
}

#[test]
#[ignore = "takes a minute"]
fn a_million_holds_are_backed_up_during_a_sale() {
    run(async {
        let mut site = OperatorSite::new();
        let node = site.serve("old", "").await;
        site.ok("group create orders; product put 1 --stock 9000000 --per-user-limit 0");
        let client = Client::builder().deadline(TIMEOUT / 2).connect(&node.url()).await.unwrap();
        let mut held = Vec::new();
        for first in (1..=HOLDS).step_by(10_000) {
            let carts: Vec<_> = (first..first + 10_000).map(|user| new_cart(1, user, 1)).collect();
            held.extend(hold_all(&client, &carts).await);
        }
        let mut total = HOLDS;
        for target in ["-", "-", "a", "b", "b"] {
            let started = Instant::now();
            let (before, usual) =
                sell(&client, &mut held, || started.elapsed().as_secs() < 1).await;
            let started = Instant::now();
            let mut backup =
                site.command(&format!("backup {target}")).stdout(Stdio::null()).spawn().unwrap();
            let (during, longest) =
                sell(&client, &mut held, || backup.try_wait().unwrap().is_none()).await;
            assert!(backup.wait().unwrap().success());
            println!(
                "to {target} in {:?}; longest of {during} commits {longest:?}; before it {usual:?}",
                started.elapsed()
            );
            total += before + during;
            if target == "-" {
                continue;
            }
            let found = site.ok(&format!("restore {target} --verify"));
            let [records, sold, events] =
                ["records", "sold", "events"].map(|it| number(&found, it));
            // A cart has a record beside that of its item.
            let carts = records / 2;
            assert!((total - during..=total).contains(&carts), "{found}");
            assert_eq!(events, 2 + carts + sold);
        }
        let restored = site.ok("restore b --data new");
        let hash = site.ok(&format!("digest --at {}", restored["last_sequence"]))["hash"].take();
        let _node = site.serve("new", "").await;
        assert_eq!(site.ok("digest")["hash"], hash);
    });
}
