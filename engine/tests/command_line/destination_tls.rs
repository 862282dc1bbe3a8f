//! Runs `sluice postgres-sink` and `sluice reconcile` against a PostgreSQL that requires TLS. The
//! tests of their library check each TLS setting.

use std::path::Path;

use sluice_access::test_certificates::TestCertificates;
use sluice_client::{Cart, Client, ProductTerms};
use sluice_testkit::command::run_sluice;
use sluice_testkit::command_process::CommandProcess;
use sluice_testkit::harness::run;
use sluice_testkit::{PostgresServer, TestServer, until};

use crate::carts::{hold, new_cart_name};

const ORDERS: u64 = 5;

/// Returns the certificates of two unrelated authorities.
fn two_authorities(folder: &Path) -> [TestCertificates; 2] {
    ["right", "wrong"].map(|name| TestCertificates::create(&folder.join(name), &[]).unwrap())
}

/// Holds some carts, and waits until `group` has acknowledged their events.
async fn sell_and_wait_for(group: &str, server: &TestServer) {
    let client = Client::connect(&server.url()).await.unwrap();
    let terms = ProductTerms {
        opens_ms: 0,
        closes_ms: 0,
        per_user_limit: 0,
        hold_ms: 600_000,
        unlimited: false,
    };
    assert!(client.put_product(1, ORDERS, terms).await.unwrap().is_done());
    for user in 1..=ORDERS {
        hold(&client, Cart::new(new_cart_name(), user).item(1_u64, 1)).await;
    }
    let last = client.stream_bounds().await.unwrap().last;
    let cursor = async || client.group(group).await.unwrap().map(|group| group.cursor);
    until("the group to acknowledge all events", async || cursor().await == Some(last)).await;
}

/// Runs a command that must end because it does not trust the server, and returns its error code.
/// It runs in the background, so that the test fails if the command retries forever.
fn refusal_of(arguments: &[&str], log: &Path) -> String {
    let process = CommandProcess::start(&[arguments, &["--json"]].concat(), log);
    let mut outcome = None;
    run(until("the command to refuse the certificate", async || {
        let output = process.log_output();
        let mut objects = output.lines().filter_map(|line| serde_json::from_str(line).ok());
        outcome = objects.find_map(|object: serde_json::Value| {
            let is_untrusted = object["message"].as_str()?.contains("no trusted authority");
            object["error"].as_str().filter(|_| is_untrusted).map(str::to_owned)
        });
        outcome.is_some()
    }));
    outcome.unwrap()
}

#[test]
#[ignore = "needs PostgreSQL: apt-get install --no-install-recommends postgresql"]
fn the_sink_and_reconcile_use_a_database_that_requires_tls() {
    let (folder, server) = (tempfile::tempdir().unwrap(), TestServer::start());
    let [right, wrong] = two_authorities(folder.path());
    let postgres = PostgresServer::start_with_tls(&right, &["hostssl all all 127.0.0.1/32 trust"]);
    let [trusted, untrusted] = [&right, &wrong].map(|certificates| {
        let (port, ca) = (postgres.port(), certificates.ca.display());
        format!("postgres://postgres@127.0.0.1:{port}?sslmode=verify-full&sslrootcert={ca}")
    });
    let (url, ops) = (server.url(), server.ops_address().to_string());
    let sink = |database| ["postgres-sink", "--server", &url, "--postgres", database];
    assert_eq!(refusal_of(&sink(&untrusted), &folder.path().join("refused")), "database_tls");

    let mut process = CommandProcess::start(&sink(&trusted), &folder.path().join("sink"));
    run(sell_and_wait_for(sluice_postgres::GROUP_DEFAULT, &server));
    let reconcile = |database| {
        run_sluice(&["reconcile", "--server", &url, "--ops", &ops, "--postgres", database])
    };
    let report = reconcile(&trusted);
    assert_eq!((report.code, report.json["equal"].as_u64()), (0, Some(ORDERS)), "{}", report.json);
    assert_eq!(reconcile(&untrusted).code_and_outcome(), (2, "database_tls"));
    process.stop();
}
