//! Fills the ledger of a real server, and tests what an operator can do about it: raise its limits,
//! and retire products.

use futures_util::future::join_all;
use rustix::process::Signal;
use sluice_client::{BanTerms, Client, UserId};
use sluice_server::http_client;
use sluice_testkit::process::ServingProcess;
use sluice_testkit::{TIMEOUT, until};

use crate::apply::try_hold;

#[tokio::test]
async fn a_full_ledger_warns_and_sells_again_after_its_limit_was_raised() {
    let dir = tempfile::tempdir().unwrap();
    let flags = ["--records-max", "1000"];
    let start = || ServingProcess::start_with(dir.path(), &flags);
    let server = start();
    assert_eq!(server.outcome("product put 1 --stock 2000").0, 0);
    let client = Client::builder().deadline(TIMEOUT / 2).connect(&server.url).await.unwrap();
    let page = |path| http_client::get(&server.ops["http://".len()..], path, TIMEOUT).unwrap().1;
    // A held cart has two records. 800 of the 1,000 start the warning, and 200 more fill it.
    for (count, percent) in [(400, 80), (100, 100)] {
        assert_eq!(page("/readyz").contains("warning"), percent > 80);
        let holds = join_all((0..count).map(|_| try_hold(&client, "1", 1))).await;
        assert!(holds.iter().all(Option::is_some));
        let warning = format!("{percent} % of its records");
        until(&warning, async || page("/readyz").contains(&warning)).await;
        assert!(
            page("/metrics")
                .contains(&format!("sluice_ledger_fill_ratio {}", f64::from(percent) / 100.0))
        );
    }
    assert_eq!(server.run_command("status").0, 1);
    assert_eq!(server.outcome("limits --records-max 999"), (1, "invalid".to_owned()));
    assert_eq!(server.outcome("limits --records-max 5000 --outcome-retention 2d").0, 0);
    assert_eq!(server.outcome("cart hold A 1 --user 1").0, 0);
    until("the end of the warning", async || !page("/readyz").contains("warning")).await;
    assert_eq!(server.stop(Signal::TERM), 0);
    assert_eq!(start().run_command("limits").1["records_max"], 5000);
}

#[tokio::test]
async fn bans_appear_in_the_metrics_and_start_the_warning() {
    let dir = tempfile::tempdir().unwrap();
    let flags = ["--records-max", "1000"];
    let server = ServingProcess::start_with(dir.path(), &flags);
    let client = Client::builder().deadline(TIMEOUT / 2).connect(&server.url).await.unwrap();
    let page = |path| http_client::get(&server.ops["http://".len()..], path, TIMEOUT).unwrap().1;
    let bans: Vec<_> = (1..=800).map(|user| (UserId(user), BanTerms::default())).collect();
    assert!(client.add_bans(&bans).await.into_iter().all(|ban| ban.unwrap().is_done()));
    assert_eq!(server.outcome("product put 1 --stock 1").0, 0);
    assert_eq!(server.outcome("cart hold A 1 --user 800"), (1, "banned".to_owned()));
    until("the warning", async || page("/readyz").contains("80 % of its bans")).await;
    for line in ["sluice_ledger_bans 800\n", "sluice_rejections_total{reason=\"banned\"} 1\n"] {
        until(line, async || page("/metrics").contains(line)).await;
    }
}

#[tokio::test]
async fn a_sale_is_folded_and_retired_only_after_its_events_were_acknowledged() {
    // This id is not a UUID of version 7, so it contains no time of creation.
    const UNTIMED: &str = "0000000000000000000000000000001f";
    let dir = tempfile::tempdir().unwrap();
    let flags = ["--outcome-retention", "2s"];
    let server = ServingProcess::start_with(dir.path(), &flags);
    assert_eq!(server.outcome("group create orders").0, 0);
    assert_eq!(server.outcome("product put 1 --stock 5").0, 0);
    // So its sale is forgotten when it is folded.
    assert_eq!(server.outcome("product returns 1 --period 0s").0, 0);
    let id = "A#1";
    assert_eq!(server.outcome("cart hold A 1 --user 1").0, 0);
    assert_eq!(server.run_command("product retire 1").1["held"], 1);
    assert_eq!(server.outcome("pay A").0, 0);
    // The cancel below creates a tombstone after the sale. When the ledger has forgotten the
    // tombstone, the retention time of the sale has passed too.
    let hash = server.run_command("digest").1["hash"].as_str().unwrap().to_owned();
    assert_eq!(server.outcome(&format!("cancel {UNTIMED}")).0, 0);
    let prints = |command: String, code| server.run_command(&command).1.to_string().contains(code);
    until("the retention", async || prints(format!("show {UNTIMED}"), "unknown_reservation")).await;
    assert!(prints(format!("show {id}"), "confirmed"), "the group still needs this sale");
    assert_eq!(server.run_command("product retire 1").1["group"], "orders");
    assert_eq!(server.outcome("group seek orders --to end --yes").0, 0);
    for command in ["show", "cancel"] {
        assert!(prints(format!("{command} {id}"), "maybe_forgotten"), "{command}");
    }
    assert_eq!(server.run_command("digest").1["hash"], hash);
    assert_eq!(server.outcome("product retire 1"), (0, "retired".to_owned()));
    assert_eq!(server.outcome("product put 1 --stock 5"), (1, "retired".to_owned()));
    assert_eq!(server.run_command("product show 1").1["sold"], 1);
}
