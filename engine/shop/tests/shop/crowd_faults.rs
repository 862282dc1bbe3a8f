//! A crowd visits a real shop, while the test kills the parts of the shop with SIGKILL.
//!
//! A user who is not of the crowd holds one unit until the last kill. So the sale cannot end early,
//! however long the test stalls. After each kill the test adds units, and waits for new sales.

use std::fs;
use std::path::Path;
use std::process::{Command, Stdio};
use std::time::Duration;

use rustix::process::{Pid, Signal, kill_process};
use serde_json::Value;
use sluice_client::shop::HoldResult;
use sluice_client::{Cart, ClaimOutcome, Client, ReservationId, Shop, TermsChange};
use sluice_shop::http_client::JsonClient;
use sluice_shop::settings::{SALE, SOCKS_SKU, ShopSettings};
use sluice_testkit::process::TestProcess;
use sluice_testkit::{PostgresServer, TIMEOUT, becomes_true, memory_dir, until};

use crate::workers_fixture::{sell, sluice};

/// The units at the start. They suffice for each behaviour of a buyer.
const STOCK: u64 = 16;

/// The size that the other user holds, and that the test restocks.
const SKU: &str = "HERON-ONE-42";

/// The units that the test adds after each kill.
const RESTOCK: u32 = 4;

const BUYERS: u64 = 50;

/// A process of `sluice-shop`, whose output goes to files. Dropping it ends the process.
struct ShopProcess(TestProcess);

impl ShopProcess {
    fn start(folder: &Path, name: &str, arguments: &str, more: &[&str]) -> Self {
        let file = |ending| fs::File::create(folder.join(format!("{name}.{ending}"))).unwrap();
        let mut command = Command::new(env!("CARGO_BIN_EXE_sluice-shop"));
        command.args(arguments.split(' ')).args(more).arg("--data").arg(folder.join("data"));
        command.stdin(Stdio::null()).stdout(file("out")).stderr(file("err"));
        Self(TestProcess::spawn(&mut command))
    }

    fn is_running(&mut self) -> bool {
        matches!(self.0.try_wait(), Ok(None))
    }
}

impl Drop for ShopProcess {
    fn drop(&mut self) {
        if self.is_running() {
            // After SIGTERM, the supervisor ends its children.
            _ = kill_process(Pid::from_child(&self.0), Signal::TERM);
        }
        becomes_true(TIMEOUT, &mut || !self.is_running());
    }
}

#[tokio::test]
#[cfg_attr(not(target_os = "linux"), ignore = "needs Linux: all of 127.0.0.0/8")]
async fn the_audit_holds_when_the_leader_the_gateway_and_the_workers_are_killed() {
    sell_with_kills(None, &["leader", "gateway", "workers"]).await;
}

#[test]
fn without_a_data_directory_the_crowd_says_how_to_find_it() {
    let output = Command::new(env!("CARGO_BIN_EXE_sluice-shop")).arg("crowd").output().unwrap();
    assert!(!output.status.success());
    assert!(String::from_utf8_lossy(&output.stderr).contains("--data"), "{output:?}");
}

async fn start_shop(folder: &Path, flags: &str, more: &[&str]) -> (ShopProcess, ShopSettings) {
    let read = |name: &str| fs::read_to_string(folder.join(name)).unwrap();
    let mut shop = ShopProcess::start(folder, "shop", flags, more);
    until("the shop", async || !shop.is_running() || read("shop.out").ends_with('\n')).await;
    assert!(shop.is_running(), "{}", read("shop.err"));
    (shop, ShopSettings::read(&folder.join("data")).unwrap())
}

async fn sell_with_kills(mut postgres: Option<PostgresServer>, victims: &[&str]) {
    let folder = memory_dir();
    let folder = folder.path();
    let read = |name: &str| fs::read_to_string(folder.join(name)).unwrap();
    let url = postgres.as_ref().map(PostgresServer::url);
    let database: Vec<&str> = url.iter().flat_map(|url| ["--postgres", url]).collect();
    let flags = format!(
        "--json --listen 127.0.0.1:0 --stock {STOCK} --opens-in 1h --hold 1h --wave 1s \
         --ticket-time 10s --socks 9 --work 20 --requests-per-second 10"
    );
    let (_shop, settings) = start_shop(folder, &flags, &database).await;
    let mode = std::os::unix::fs::MetadataExt::mode(&fs::metadata(&settings.data).unwrap());
    assert_eq!(mode & 0o777, 0o700, "the directory contains secrets");
    let client = settings.connect("test").await.unwrap().with_deadline(TIMEOUT);
    let other_order = open_and_hold_one_unit(&settings, &client).await;
    shorten_holds(&settings);
    let terms = TermsChange { hold_ms: Some(6000), ..TermsChange::default() };
    assert!(client.change_terms(SOCKS_SKU, terms).await.unwrap().is_done());
    assert_eq!(client.sale(SALE).await.unwrap().unwrap().per_user_limit, 1);

    let flags = format!("crowd --json --buyers {BUYERS} --bots 18");
    let mut crowd = ShopProcess::start(folder, "crowd", &flags, &[]);
    let sold = async || {
        let products = client.products().all().await.unwrap();
        products.iter().map(|product| product.sold + product.returned).sum::<u64>()
    };
    let mut wait_for_sales = async |before: u64| {
        until("new sales", async || !crowd.is_running() || sold().await >= before + 2).await;
        assert!(crowd.is_running(), "{} {}", read("crowd.out"), read("crowd.err"));
    };
    wait_for_sales(0).await;
    for victim in victims {
        match *victim {
            "postgres" => postgres.as_mut().unwrap().kill(),
            "leader" => kill(&settings, &leader(&settings).await).await,
            name => kill(&settings, name).await,
        }
        let before = sold().await;
        assert!(client.restock(SKU, RESTOCK).await.unwrap().is_done());
        if *victim == "postgres" {
            // The shop reserves units without its database, but it cannot record their payments.
            let free = async || client.product(SKU).await.unwrap().unwrap().free;
            let taken = async || free().await < u64::from(RESTOCK);
            until("an order without the database", taken).await;
            postgres.as_mut().unwrap().restart();
        }
        // The crowd buys after the kill, so the kill has happened during the sale.
        wait_for_sales(before).await;
    }
    sell(&client, other_order).await;

    until("the end of the crowd", async || !crowd.is_running()).await;
    let report = read("crowd.out");
    assert!(crowd.0.wait().unwrap().success(), "{report} {}", read("crowd.err"));
    check_report(&report.parse().unwrap(), STOCK + u64::from(RESTOCK) * victims.len() as u64);
}

fn shorten_holds(settings: &ShopSettings) {
    let file = settings.data.join("short.toml");
    let text = sluice(settings, &["drop", "export", SALE]);
    fs::write(&file, text.replace("\"1h\"", "\"6s\"")).unwrap();
    sluice(settings, &["apply", "--yes", "--overwrite", file.to_str().unwrap()]);
}

/// Checks that the run has had something to audit.
fn check_report(report: &Value, stock: u64) {
    let funnel = &report["funnel"];
    assert_eq!(report["ok"], true, "{report}");
    assert_eq!(report["units"]["sold"], stock, "{report}");
    assert_eq!(funnel["paid"], stock - 1, "{report}");
    assert_eq!(funnel["buyers"], BUYERS, "{report}");
    for name in
        ["too_many_requests", "not_logged_in", "wrong_proof_or_signature", "expired", "with_socks"]
    {
        assert!(funnel[name].as_u64().unwrap() > 0, "{name}: {report}");
    }
    for rule in report["audit"].as_array().unwrap() {
        assert!(rule["checked"].as_u64().unwrap() > 0, "{rule}: {funnel}");
    }
}

async fn open_and_hold_one_unit(settings: &ShopSettings, client: &Client) -> ReservationId {
    const USER: u64 = 7;
    let join = async || client.join_line(SALE, USER, 0).await.unwrap().place();
    let mut place = join().await.unwrap();
    sluice(settings, &["drop", "start", SALE, "--yes"]);
    let mut order = None;
    until("the hold of the other user", async || {
        match client.claim_ticket(SALE, USER, &place, 1).await.unwrap() {
            ClaimOutcome::Admitted { ticket, .. } => {
                let cart = Cart::new("other", USER).item(SKU, 1).with_ticket(ticket);
                let hold = Shop::new(client.clone()).hold(cart).await.unwrap();
                if let HoldResult::Held { order: held, .. } = hold {
                    order = Some(held.id());
                }
            }
            // The ticket has expired during a stall of the test.
            ClaimOutcome::PlacePassed { .. } => place = join().await.unwrap_or(place),
            _ => tokio::time::sleep(Duration::from_millis(250)).await,
        }
        order.is_some()
    })
    .await;
    order.unwrap()
}

/// The name of the leader's process. Only the leader is ready.
async fn leader(settings: &ShopSettings) -> String {
    let (http, mut leader) = (JsonClient::new(None), None);
    until("a leader", async || {
        for (address, id) in settings.ops.iter().zip(1..) {
            let answer = http.send(*address, "/readyz", &[], None).await;
            if answer.is_ok_and(|answer| answer.status().is_success()) {
                leader = Some(format!("node{id}"));
            }
        }
        leader.is_some()
    })
    .await;
    leader.unwrap()
}

/// Kills a process of the shop, and waits until the supervisor has started another.
async fn kill(settings: &ShopSettings, name: &str) {
    let path = settings.data.join(format!("{name}.pid"));
    let pid = || fs::read_to_string(&path).unwrap().trim().parse::<i32>().unwrap();
    let killed = pid();
    kill_process(Pid::from_raw(killed).unwrap(), Signal::KILL).unwrap();
    until(&format!("the restart of {name}"), async || pid() != killed).await;
}

mod thorough {
    use super::*;

    #[tokio::test]
    #[ignore = "needs postgres"]
    async fn the_audit_holds_when_postgres_is_killed_too() {
        let postgres = PostgresServer::start();
        sell_with_kills(Some(postgres), &["postgres", "leader", "gateway", "workers"]).await;
    }

    #[tokio::test]
    #[ignore = "lets a buyer wait"]
    async fn a_buyer_gets_a_unit_that_arrives_after_the_sell_out() {
        let folder = memory_dir();
        let folder = folder.path();
        let flags = "--json --listen 127.0.0.1:0 --stock 4 --opens-in 1h --wave 1s --work 20";
        let (_shop, settings) = start_shop(folder, flags, &[]).await;
        let client = settings.connect("test").await.unwrap().with_deadline(TIMEOUT);
        for (sku, _) in settings.skus() {
            assert!(client.write_off(sku, 1).await.unwrap().is_done());
        }
        sluice(&settings, &["drop", "start", SALE, "--yes"]);
        let http = JsonClient::new(None);
        until("the door to say sold out", async || {
            let room = http.send(settings.local, "/_sluice/state", &[], None).await.unwrap();
            serde_json::from_slice::<Value>(room.body()).unwrap()["phase"] == "sold_out"
        })
        .await;

        assert!(client.restock(SKU, 1).await.unwrap().is_done());
        let mut crowd =
            ShopProcess::start(folder, "crowd", "crowd --json --buyers 1 --bots 0", &[]);
        until("the end of the crowd", async || !crowd.is_running()).await;
        let report: Value = fs::read_to_string(folder.join("crowd.out")).unwrap().parse().unwrap();
        assert_eq!(report["ok"], true, "{report}");
        assert_eq!(report["units"]["sold"], 1, "{report}");
    }
}
