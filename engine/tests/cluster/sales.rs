//! Tests that the rules on who may buy are replicated: each node answers the reads, and a new
//! leader enforces the rules.

use std::fs;

use sluice_access::role::Role;
use sluice_client::{Client, ReadFrom};
use sluice_testkit::cluster_security::ClusterSecurity;
use sluice_testkit::command::{run_sluice, sluice_command, succeed};
use sluice_testkit::harness::{ClusterHarness, TIMEOUT, run, seed};

/// Tickets are required, and all five units are set aside for the tier 1.
const DROP: &str = "drop = 'drop'\nopens = '2026-01-01T00:00Z'\nneeds_ticket = true
    products.42 = { stock = 5, tiers.1.set_aside = 5 }";

/// Applies the file of a drop with this text. With accounts, it is the operator who does so.
pub fn apply(url: &str, security: Option<&ClusterSecurity>, text: &str) {
    let dir = tempfile::tempdir().unwrap();
    let file = dir.path().join("drop.toml");
    fs::write(&file, text).unwrap();
    let mut command = sluice_command();
    command.arg("apply").arg(file).args(["--yes", "--server", url, "--deadline", "30s"]);
    if let Some(security) = security {
        command.env("SLUICE_TOKEN", security.token(Role::Operate));
        command.env("SLUICE_TRUST", &security.certificates.ca);
    }
    succeed(&mut command);
}

/// Runs a command against the cluster, and checks its exit code and its outcome.
pub fn expect(harness: &ClusterHarness, line: &str, expected: (i32, &str)) -> serde_json::Value {
    let line = format!("{line} --server {} --deadline 30s", harness.url);
    let result = run_sluice(&line.split(' ').collect::<Vec<_>>());
    assert_eq!(result.code_and_outcome(), expected, "{line}: {result:?}");
    result.json
}

/// Prepares a running drop. Returns the commands with which a member, a guest and a banned user
/// hold with single-use tickets.
fn prepare(harness: &ClusterHarness) -> [String; 3] {
    let key_file = harness.dir.path().join("1.key").display().to_string();
    apply(&harness.url, None, DROP);
    expect(harness, &format!("drop key add drop 1 --key-file {key_file} --generate"), (0, "added"));
    expect(harness, "ban add 3", (0, "banned"));
    [("1", "1"), ("2", "2"), ("3", "1")].map(|(user, tier)| {
        let key = ["drop", "ticket", "drop", "--key", "1", "--key-file", &key_file];
        let claims = ["--user", user, "--tier", tier, "--single-use", "--valid-for", "1h"];
        let issued = run_sluice(&[key, claims].concat());
        let ticket = issued.json["ticket"].as_str().unwrap();
        format!("cart hold cart-{user} 42 --user {user} --ticket {ticket}")
    })
}

#[test]
fn a_new_leader_enforces_tickets_bans_and_tiers() {
    run(async {
        let mut harness = ClusterHarness::start(seed(), &[]).await;
        let [member, guest, banned] = prepare(&harness);
        let reference = expect(&harness, &member, (0, "reserved"))["reference"].take();
        assert!(reference.is_string());
        apply(&harness.url, None, &format!("{DROP}\nuser_rate = '90/d'"));

        let killed = harness.leader().await;
        harness.kill(killed);
        let again = expect(&harness, &member, (0, "reserved"));
        assert_eq!((&again["reference"], &again["repeated"]), (&reference, &true.into()));
        expect(&harness, &banned, (1, "banned"));
        expect(&harness, "cart hold cart-4 42 --user 4", (1, "bad_ticket"));
        expect(&harness, &guest, (1, "insufficient"));
        let other_guest = guest.replace("--user 2", "--user 5");
        assert_eq!(expect(&harness, &other_guest, (1, "bad_ticket"))["fault"], "wrong_user");

        harness.restart(killed).await;
        let builder = Client::builder().deadline(TIMEOUT).read_from(ReadFrom::Any);
        let client = builder.connect(&harness.url).await.unwrap();
        // Successive reads start at successive nodes.
        for _ in harness.cluster.ids() {
            assert_eq!(client.sale("drop").await.unwrap().unwrap().settings.user_rate.requests, 90);
            assert_eq!(client.sale_products("drop").await.unwrap().unwrap()[0].held, 1);
            let products = client.drop_calls("drop").unwrap().products(None).await.unwrap();
            assert_eq!(products[0].offer.as_ref().unwrap().tiers[&1].set_aside, 5);
            assert!(client.ban_of(3).await.unwrap().is_some());
        }
        harness.wait_until_caught_up().await;
        harness.stop_and_compare().await;
    });
}
