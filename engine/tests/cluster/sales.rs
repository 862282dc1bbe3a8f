//! Tests that the rules on who may buy are replicated: each node answers the reads, and a new
//! leader enforces the rules.

use sluice_client::{Client, ReadFrom};
use sluice_testkit::command::run_sluice;
use sluice_testkit::harness::{ClusterHarness, TIMEOUT, run, seed};

/// Runs a command against the cluster, and checks its exit code and its outcome.
pub fn expect(harness: &ClusterHarness, line: &str, expected: (i32, &str)) -> serde_json::Value {
    let line = format!("{line} --server {} --deadline 30s", harness.url);
    let result = run_sluice(&line.split(' ').collect::<Vec<_>>());
    assert_eq!(result.code_and_outcome(), expected, "{line}: {result:?}");
    result.json
}

/// Prepares an open sale. Returns the commands with which a member, a guest and a banned user
/// reserve with single-use tickets.
fn prepare(harness: &ClusterHarness) -> [String; 3] {
    let key_file = harness.dir.path().join("1.key").display().to_string();
    for (line, outcome) in [
        ("sale put drop --tickets required --opens 2020-01-01T00:00Z", "created"),
        (&format!("sale key add drop 1 --key-file {key_file} --generate"), "added"),
        ("product put 42 --stock 5", "done"),
        ("sale product add drop 42", "done"),
        ("product tier set 42 1 --set-aside 5 --set-aside-until +1h", "done"),
        ("ban add 3", "banned"),
    ] {
        expect(harness, line, (0, outcome));
    }
    [("1", "1"), ("2", "2"), ("3", "1")].map(|(user, tier)| {
        let key = ["sale", "ticket", "drop", "--key", "1", "--key-file", &key_file];
        let claims = ["--user", user, "--tier", tier, "--single-use", "--valid-for", "1h"];
        let issued = run_sluice(&[key, claims].concat());
        format!("reserve 42 --user {user} --ticket {}", issued.json["ticket"].as_str().unwrap())
    })
}

#[test]
fn a_new_leader_enforces_tickets_bans_and_tiers() {
    run(async {
        let mut harness = ClusterHarness::start(seed(), &[]).await;
        let [member, guest, banned] = prepare(&harness);
        let id = expect(&harness, &member, (0, "reserved"))["id"].clone();
        expect(&harness, "sale put drop --user-rate 90/d", (0, "done"));

        let killed = harness.leader().await;
        harness.kill(killed);
        let again = expect(&harness, &member, (0, "reserved"));
        assert_eq!((&again["id"], &again["repeated"]), (&id, &true.into()));
        expect(&harness, &banned, (1, "banned"));
        expect(&harness, "reserve 42 --user 4", (1, "bad_ticket"));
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
            assert_eq!(client.tiers(42).await.unwrap().unwrap()[0].free, 4);
            assert!(client.ban_of(3).await.unwrap().is_some());
        }
        harness.wait_until_caught_up().await;
        harness.stop_and_compare().await;
    });
}
