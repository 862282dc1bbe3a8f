//! Runs real servers with wrong system clocks. libfaketime changes the time that a process sees.

use std::path::Path;
use std::process::Command;

use sluice_client::{
    CartOutcome, Client, Error, ProductTerms, ReservationId, StockChange, TicketIssuer,
    last_server_time_ms, new_key_secret, new_reservation_id,
};
use sluice_launcher::cluster::{ClusterLaunch, LocalCluster};
use sluice_protocol::drops::{DropCalendar, NEVER, NO_QUOTA, OfferTerms};
use sluice_server::peers::operator::OperatorRequest;
use sluice_testkit::buying::{HeldCart, TestDrop, hold, new_cart, pay};
use sluice_testkit::launch::cluster_launch;
use sluice_testkit::resp_client::{RespClient, RespValue};
use sluice_testkit::{TIMEOUT, http_request, until};

const HOUR_MS: u64 = 3_600_000;

/// Starts a cluster with two products. The only unit of product 1 is held for five minutes, and the
/// sale of product 2 opens in nine minutes. A clock that is ten minutes ahead is past both times.
async fn start_sale(dir: &Path, nodes: usize) -> (LocalCluster, Client, HeldCart) {
    let launch = cluster_launch(dir, nodes, &["--disk-free-min", "0"]);
    let cluster = LocalCluster::start(&launch).await.unwrap();
    let client = Client::builder().deadline(TIMEOUT / 2).connect(&cluster.url()).await.unwrap();
    let terms = ProductTerms { hold_ms: 300_000, ..ProductTerms::default() };
    assert!(client.put_product(1, 1, terms).await.unwrap().is_done());
    let held = hold(&client, &new_cart(1, 1, 1)).await;
    let terms = ProductTerms { opens_ms: held.deadline_ms + 240_000, ..terms };
    assert!(client.put_product(2, 1, terms).await.unwrap().is_done());
    (cluster, client, held)
}

async fn try_to_hold(client: &Client, product: u64) -> CartOutcome {
    client.hold_cart(&new_cart(product, 2, 1)).await.unwrap().outcome
}

/// The environment of a process whose system clock has this offset.
fn clock_variables(offset: &str) -> Vec<(String, String)> {
    let library = Command::new("faketime").args(["-m", "now", "printenv", "LD_PRELOAD"]).output();
    let library = String::from_utf8(library.expect("apt-get install faketime").stdout).unwrap();
    let variables =
        [("LD_PRELOAD", library.trim()), ("FAKETIME", offset), ("DONT_FAKE_MONOTONIC", "1")];
    variables.map(|(name, value)| (name.to_owned(), value.to_owned())).to_vec()
}

/// Starts a single node whose clock has this offset. It has 100 units of product 1.
async fn start_with_clock(dir: &Path, offset: &str) -> (LocalCluster, Client) {
    let flags = ["--disk-free-min", "0", "--clock-sync-wait", "0s", "--outcome-retention", "2s"];
    let flags = [&flags[..], &["--adapter-deadline", "50s"]].concat();
    let launch =
        ClusterLaunch { variables: clock_variables(offset), ..cluster_launch(dir, 1, &flags) };
    let cluster = LocalCluster::start(&launch).await.unwrap();
    let client = Client::builder().deadline(TIMEOUT / 2).connect(&cluster.url()).await.unwrap();
    assert!(client.put_product(1, 100, ProductTerms::default()).await.unwrap().is_done());
    (cluster, client)
}

/// Holds a unit in a new cart on the Redis port. `option` may contain a ticket.
fn hold_by_redis(cluster: &LocalCluster, option: &str) -> RespValue {
    let address = cluster.node(1).process().unwrap().port_address("redis");
    let command = format!("SLUICE.CART {} HOLD 7 ITEM 1 1 {option}", new_reservation_id());
    RespClient::connect(address).unwrap().call(command.trim_end()).unwrap()
}

/// Holds a unit in a new cart on the HTTP port, and returns the body of the response.
fn hold_by_http(cluster: &LocalCluster) -> serde_json::Value {
    let body = r#"{"user":"7","items":[{"product":"1","quantity":1}]}"#;
    let request = format!("PUT /v1/carts/{} {body}", new_reservation_id());
    let headers = [("Content-Type", "application/json")];
    serde_json::from_str(&send_http(cluster, "http", &request, &headers)).unwrap()
}

fn send_http(
    cluster: &LocalCluster,
    port: &str,
    request: &str,
    headers: &[(&str, &str)],
) -> String {
    let address = cluster.node(1).process().unwrap().port_address(port);
    http_request::send(address, None, request, headers.iter().copied()).text()
}

fn id_clock_ms() -> u64 {
    new_reservation_id().created_ms().unwrap()
}

/// Restarts a node with a system clock that has this offset.
fn restart_with_clock(cluster: &mut LocalCluster, node: u64, offset: &str) {
    cluster.kill(node).unwrap();
    cluster.node_mut(node).launch_mut().variables = clock_variables(offset);
    cluster.spawn(node).unwrap();
}

fn has_logged(cluster: &LocalCluster, node: u64, text: &str) -> bool {
    std::fs::read_to_string(&cluster.node(node).launch().log).unwrap().contains(text)
}

#[tokio::test]
#[ignore = "needs faketime"]
async fn a_leader_whose_clock_is_ten_minutes_ahead_ends_no_hold_and_opens_no_sale() {
    let dir = tempfile::tempdir().unwrap();
    let (mut cluster, client, _) = start_sale(dir.path(), 3).await;
    restart_with_clock(&mut cluster, 3, "+10m");
    until("the warning", async || has_logged(&cluster, 3, "the system clock differs")).await;
    until("node 3 to lead", async || {
        // The leader refuses the transfer until it can reach the node.
        let _ = cluster.send_to_leader(OperatorRequest::Transfer { to: 3 }).await;
        has_logged(&cluster, 3, "is_gate_open=true")
    })
    .await;
    until("another node to lead", async || {
        assert!(matches!(try_to_hold(&client, 1).await, CartOutcome::Insufficient { .. }));
        assert!(matches!(try_to_hold(&client, 2).await, CartOutcome::NotOpen { .. }));
        cluster.current_leader().await.is_some_and(|leader| leader != 3)
    })
    .await;
}

#[tokio::test]
#[ignore = "needs faketime"]
async fn a_clock_jump_of_eight_days_needs_a_flag_and_ends_no_hold() {
    let dir = tempfile::tempdir().unwrap();
    let (mut cluster, client, held) = start_sale(dir.path(), 1).await;
    restart_with_clock(&mut cluster, 1, "+200h");
    until("the advice", async || has_logged(&cluster, 1, "--time-jump-max 10d")).await;
    let flags = ["--time-jump-max", "10d", "--outage-grace", "10m", "--clock-sync-wait", "1s"];
    cluster.node_mut(1).launch_mut().flags.extend(flags.map(str::to_owned));
    restart_with_clock(&mut cluster, 1, "+200h");
    assert!(matches!(try_to_hold(&client, 2).await, CartOutcome::Reserved { .. }));
    assert!(matches!(try_to_hold(&client, 1).await, CartOutcome::Insufficient { .. }));
    pay(&client, &held).await;
    assert!(has_logged(&cluster, 1, "ledger time jumps forward after an outage"));
}

#[tokio::test]
#[ignore = "needs faketime"]
async fn new_carts_and_tickets_buy_after_a_start_with_a_clock_that_was_an_hour_ahead() {
    let dir = tempfile::tempdir().unwrap();
    let (mut cluster, client) = start_with_clock(dir.path(), "+1h").await;
    let drop = TestDrop::new("drop").offer(1, OfferTerms::new(NO_QUOTA));
    drop.terms(|terms| terms.calendar = DropCalendar::once(0, NEVER)).apply(&client).await;
    let secret = new_key_secret();
    assert!(client.add_sale_key("drop", 1, &secret).await.unwrap().is_done());
    let issuer = TicketIssuer::new("drop", 1, &secret).unwrap();
    cluster.node_mut(1).launch_mut().variables.clear();
    for _restart in 0..2 {
        cluster.stop(1).await.unwrap();
        cluster.restart(1).await.unwrap();
        cluster.wait_for_leader().await.unwrap();
        assert_eq!(hold_by_redis(&cluster, "").status(), "reserved");
        let reply = hold_by_http(&cluster);
        let deadline_ms: u64 = reply["deadline_ms"].as_str().expect("a hold").parse().unwrap();
        assert!(deadline_ms > id_clock_ms() + HOUR_MS / 2, "ledger time is still ahead: {reply}");
        let now_ms = id_clock_ms();
        let ticket = issuer.issue_single_use(7, 0, now_ms - 5_000..=now_ms + 600_000);
        let reply = hold_by_redis(&cluster, &format!("TICKET {ticket}"));
        assert_eq!(reply.status(), "reserved", "{reply:?}");
    }
}

#[tokio::test]
#[ignore = "needs faketime"]
async fn a_client_with_a_wrong_clock_buys_on_each_port() {
    // The correction changes all ids of a process, so this test needs a process of its own.
    const IS_ALONE: &str = "SLUICE_TEST_IS_ALONE";
    if std::env::var_os(IS_ALONE).is_none() {
        let name = "a_client_with_a_wrong_clock_buys_on_each_port";
        let mut command = Command::new(std::env::current_exe().unwrap());
        let output = command.args([name, "--ignored"]).env(IS_ALONE, "1").output().unwrap();
        let text = String::from_utf8_lossy(&output.stdout);
        return assert!(output.status.success() && text.contains(" 1 passed"), "{text}");
    }
    let dir = tempfile::tempdir().unwrap();
    let (cluster, client) = start_with_clock(dir.path(), "+1h").await;
    let own_ms = id_clock_ms();
    // The name of a cart has no age, even if it looks like an id with a time.
    assert_eq!(hold_by_redis(&cluster, "").status(), "reserved");
    assert_eq!(hold_by_http(&cluster)["status"], "reserved");
    hold(&client, &new_cart(1, 7, 1)).await;

    // The id of a restock has an age. It is too old once the ledger has freed a younger id.
    let restock = |id| client.restock_with(StockChange::new(1, 1).with_id(id));
    assert!(
        restock(ReservationId::with_time(own_ms + HOUR_MS - 60_000, 1)).await.unwrap().is_done()
    );
    until("the refusal", async || {
        matches!(restock(new_reservation_id()).await, Err(Error::TooOld { .. }))
    })
    .await;
    // The alert for wrong clocks of clients reads this series.
    let series = r#"sluice_answers_total{kind="restock",status="too_old"} 1"#;
    until("the count", async || send_http(&cluster, "ops", "GET /metrics", &[]).contains(series))
        .await;
    assert!(last_server_time_ms() > Some(own_ms + HOUR_MS / 2));
    assert!(restock(new_reservation_id()).await.unwrap().is_done());

    // For this server, the clock of the client is far ahead.
    let dir = tempfile::tempdir().unwrap();
    let (_cluster, client) = start_with_clock(dir.path(), "-48h").await;
    hold(&client, &new_cart(1, 7, 1)).await;
}
