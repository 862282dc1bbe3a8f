//! Three nodes with one configuration lose their majority.

use std::fs;

use sluice_access::role::Role;
use sluice_launcher::{ServerProcess, free_address};
use sluice_testkit::cluster_security::ClusterSecurity;
use sluice_testkit::harness::run;
use sluice_testkit::{TIMEOUT, until};

use super::{FIRST_SALE, OperatorSite, gap_of, metric, number};

fn start(
    site: &OperatorSite,
    peers: &[String; 3],
    nth: usize,
    data: &str,
    flags: &str,
) -> ServerProcess {
    let (own, list) = (&peers[nth], peers.join(","));
    let flags =
        format!("--peer-listen {own} --peer-list {list} --peer-secret-file ./other.key {flags}");
    ServerProcess::start(&site.launch(data, &flags)).unwrap()
}

/// Starts the directories `<prefix>0` to `<prefix>2`.
async fn start_all(
    site: &mut OperatorSite,
    peers: &[String; 3],
    prefix: &str,
    flags: &str,
) -> [ServerProcess; 3] {
    let mut nodes = [0, 1, 2].map(|nth| start(site, peers, nth, &format!("{prefix}{nth}"), flags));
    for node in &mut nodes {
        node.wait_until_ready(TIMEOUT).await.unwrap();
    }
    site.select(&nodes[0]);
    nodes
}

#[test]
fn each_node_of_a_secured_cluster_takes_a_current_backup_unless_it_is_alone() {
    run(async {
        let mut site = OperatorSite::new();
        let peers = [(); 3].map(|()| free_address().unwrap().to_string());
        let security = ClusterSecurity::create(site.dir.path()).unwrap();
        let flags = security.flags();
        let ca = &flags[flags.iter().position(|flag| flag == "--tls-ca").unwrap() + 1];
        site.variables.extend([
            ("SLUICE_TRUST", ca.clone()),
            ("SLUICE_TOKEN", security.token(Role::Operate).to_owned()),
        ]);
        let nodes = start_all(&mut site, &peers, "n", &flags.join(" ")).await;
        site.ok(FIRST_SALE);
        for (node, held) in nodes.iter().zip(1..) {
            site.ok(&format!(
                "cart hold cart-{held} SHOE --user {held}; backup b --ops {}",
                node.ops_address()
            ));
            assert_eq!(site.ok("restore b --verify")["held"], held);
        }
        let [_alone, others @ ..] = nodes;
        drop(others);
        site.fails("backup b", 3, "sluice recover");
    });
}

#[test]
fn one_disk_becomes_three_voters_that_reject_the_old_nodes() {
    run(async {
        let mut site = OperatorSite::new();
        let peers = [(); 3].map(|()| free_address().unwrap().to_string());
        let nodes = start_all(&mut site, &peers, "old", "").await;
        site.ok(FIRST_SALE);
        let mut events = site.events();
        let last = site.ok("cart hold cart-bob SHOE --user bob");
        nodes.iter().for_each(|node| node.pause().unwrap());
        drop(nodes);
        // A majority has the last sale, usually without knowing that it is committed.
        let has_it = |nth: &u8| site.ok(&format!("recover old{nth} --verify"))["held"] == 1;
        let survivors: Vec<u8> = (0..3).filter(has_it).collect();
        let recovered = site.ok(&format!("recover old{} --data new1", survivors[1]));
        println!("{recovered}");
        let [known, uncommitted] =
            ["last_sequence", "uncommitted_events"].map(|it| number(&recovered, it));
        assert_eq!(known + uncommitted, 5);
        assert!(
            uncommitted == 0
                || number(&recovered, "missing_from_ms") <= number(&last, "ledger_time_ms")
        );

        let [first, restored, third] = start_all(&mut site, &peers, "new", "").await;
        site.resume();
        site.ok("cart hold cart-cy SHOE --user cy");
        for node in [&first, &restored, &third] {
            site.select(node);
            until("three voters", async || metric(node, "sluice_raft_voters") == Some(3)).await;
            until("all events", async || metric(node, "sluice_events_missing") == Some(0)).await;
            assert_eq!(metric(node, "sluice_events_lost"), Some(0));
        }
        drop(restored);
        let _old = start(&site, &peers, 1, "old1", "");
        let is_rejected = || {
            fs::read_to_string(site.path("old1.log"))
                .unwrap()
                .contains(recovered["cluster"].as_str().unwrap())
        };
        until("the rejection", async || is_rejected()).await;
        site.ok("cart hold cart-dee SHOE --user dee");
        assert_eq!(site.ok("product show SHOE")["held"], 3);
        events.truncate(known as usize);
        let found = site.events();
        assert!(found.starts_with(&events), "{found:?}");
        assert_eq!((&found[known as usize], found.len() as u64), (&gap_of(&recovered), known + 3));
    });
}
