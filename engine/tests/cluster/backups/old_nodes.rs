//! A restored cluster finds the nodes that it replaces, also if its backup does not name them.

use std::fs;

use serde_json::json;
use sluice_access::role::Role;
use sluice_client::Client;
use sluice_launcher::{ServerLaunch, ServerProcess, free_address};
use sluice_protocol::restore::ResumeItem;
use sluice_server::http_client;
use sluice_testkit::cluster_security::ClusterSecurity;
use sluice_testkit::harness::run;
use sluice_testkit::{TIMEOUT, until};

use super::partitions::{RESUME, SiteHosts, await_problem, refused};
use super::{OperatorSite, metric};

/// Starts a directory at the client address of an earlier node.
async fn serve_at(site: &mut OperatorSite, earlier: &ServerLaunch, data: &str) -> ServerProcess {
    let launch = ServerLaunch { listen: earlier.listen, ..site.launch(data, "") };
    let mut node = ServerProcess::start(&launch).unwrap();
    node.wait_until_ready(TIMEOUT).await.unwrap();
    site.select(&node);
    node
}

/// Sends what `sluice resume` of the first release with restores sends. Returns whether it sells.
async fn resume_without_check(node: &ServerProcess) -> bool {
    let client = Client::builder().deadline(TIMEOUT / 2).connect(&node.url()).await.unwrap();
    let resume = client.resume_sales(ResumeItem::new(0, true, true));
    let stats = async || http_client::get(node.ops_address(), "/stats", TIMEOUT).unwrap().1;
    let refusal = until("a refusal", async || stats().await.contains("resume was refused"));
    tokio::select! {
        answer = resume => drop(answer.unwrap()),
        () = refusal => {}
    }
    client.restore_status().await.unwrap().unwrap().is_selling()
}

#[test]
fn a_single_node_is_found_and_a_restore_in_its_place_needs_no_declaration() {
    run(async {
        let mut site = OperatorSite::new();
        let old = site.serve("old", "").await;
        let (launch, address) = (old.launch().clone(), json!([old.launch().listen.to_string()]));
        site.ok(
            "product put CONSOLE --stock 3; backup b; restore b --data one; restore b --data two",
        );
        let second = site.serve("two", "").await;
        assert_eq!(refused(&site, RESUME, "old_nodes_answer"), address);
        drop(old);
        assert_eq!(refused(&site, RESUME, "old_nodes_not_reached"), address);
        assert!(!resume_without_check(&second).await);

        let first = serve_at(&mut site, &launch, "one").await;
        assert!(resume_without_check(&first).await);
        site.ok("cart hold cart-ann CONSOLE --user ann");
        // Both come from the same backup, and neither has heard of the other.
        site.select(&second);
        assert_eq!(refused(&site, RESUME, "old_nodes_answer"), address);

        drop(first);
        site.resume();
        let _old = serve_at(&mut site, &launch, "old").await;
        site.select(&second);
        await_problem(&site, &format!("the same stock runs at {}", launch.listen)).await;
    });
}

#[test]
fn old_nodes_with_other_accounts_certificates_and_secrets_are_found() {
    run(async {
        let mut site = OperatorSite::new();
        let security = ClusterSecurity::create(site.dir.path()).unwrap();
        let (tls, peer) = (security.flags().join(" "), free_address().unwrap());
        let accounts = security.flags()[..2].join(" ");
        let listed =
            format!("{tls} --peer-listen {peer} --peer-list {peer} --peer-secret-file ./drop.key");
        for (name, flags) in [("accounts", &accounts), ("tls", &tls), ("listed", &listed)] {
            let old = site.serve(name, flags).await;
            site.variables.push(("SLUICE_TOKEN", security.token(Role::Operate).to_owned()));
            if name != "accounts" {
                site.variables
                    .push(("SLUICE_TRUST", security.certificates.ca.display().to_string()));
            }
            site.ok(&format!("product put A --stock 3; backup b; restore b --data {name}.new"));
            site.variables.clear();
            let _new = site.serve(&format!("{name}.new"), "").await;
            let address = if name == "listed" { peer } else { old.launch().listen };
            assert_eq!(refused(&site, RESUME, "old_nodes_answer"), json!([address.to_string()]));
        }
    });
}

/// The same backup without the index and the members in its header.
fn in_format_1(backup: &[u8]) -> Vec<u8> {
    const INDEX_AT: usize = 56;
    let length = |bytes: &[u8]| u32::from_le_bytes(*bytes.first_chunk().unwrap()) as usize;
    let mut older = [&backup[..8], &1_u32.to_le_bytes()].concat();
    let mut crc = crc32fast::Hasher::new();
    crc.update(&older);
    let mut records = &backup[older.len()..];
    while !records.is_empty() {
        let mut body = records[8..][..length(&records[4..])].to_vec();
        let next = 8 + body.len() + 4;
        if length(records) == 1 {
            body.drain(INDEX_AT..INDEX_AT + 12 + length(&body[INDEX_AT + 8..]));
        }
        let record = [&records[..4], &(body.len() as u32).to_le_bytes(), &body].concat();
        crc.update(&record);
        older.extend(record);
        older.extend(crc.clone().finalize().to_le_bytes());
        records = &records[next..];
    }
    older
}

#[test]
fn a_backup_of_format_1_needs_the_word_of_the_operator_and_the_list_is_searched() {
    run(async {
        let mut hosts = SiteHosts::on_loopback();
        hosts.list = vec![1];
        let [old] = hosts.start([1], "old").await;
        hosts.site.ok("product put CONSOLE --stock 3");
        hosts.site.ok("backup newest");
        let newest = fs::read(hosts.site.path("newest")).unwrap();
        fs::write(hosts.site.path("b"), in_format_1(&newest)).unwrap();
        hosts.site.ok("restore b --data new2");
        hosts.list = vec![1, 2];
        let _new = hosts.start([2], "new").await;
        assert_eq!(refused(&hosts.site, RESUME, "old_nodes_answer"), json!([hosts.peer(1)]));
        drop(old);
        let silent = refused(&hosts.site, RESUME, "old_nodes_not_reached");
        assert_eq!(silent, json!([hosts.peer(1), "unknown"]));
        hosts.site.resume();
    });
}

#[test]
fn a_node_that_joined_after_the_backup_is_found_by_its_calls() {
    run(async {
        let mut hosts = SiteHosts::on_loopback();
        hosts.list = vec![1];
        let [first] = hosts.start([1], "old").await;
        hosts.site.ok("product put CONSOLE --stock 3; backup b; restore b --data new1");
        hosts.list = vec![1, 2];
        let [second] = hosts.start([2], "old").await;
        drop(first);
        hosts.list = vec![1];
        let _new = hosts.start([1], "new").await;
        let log = || fs::read_to_string(hosts.site.path("new1.log")).unwrap();
        until("a call", async || log().contains("it rejects a node")).await;
        // The old node has no majority, but it could get one again.
        assert_eq!(refused(&hosts.site, RESUME, "old_nodes_answer"), json!([hosts.peer(2)]));
        drop(second);
        assert_eq!(refused(&hosts.site, RESUME, "old_nodes_not_reached"), json!([hosts.peer(2)]));
    });
}

#[test]
fn the_old_nodes_are_known_after_a_recovery_a_second_restore_and_a_new_leader() {
    run(async {
        let mut hosts = SiteHosts::on_loopback();
        let [first, _second, _third] = hosts.start([1, 2, 3], "old").await;
        hosts.site.ok("product put CONSOLE --stock 3; backup b");
        drop(first);
        hosts.site.ok("recover old1 --data paused4");
        hosts.list = vec![4];
        let paused = hosts.start([4], "paused").await;
        let others = json!([hosts.peer(2), hosts.peer(3)]);
        assert_eq!(refused(&hosts.site, RESUME, "old_nodes_answer"), others);
        hosts.site.ok("backup b; restore b --data new5");
        drop(paused);

        hosts.list = vec![5, 6, 7];
        let [restored, joined, _last] = hosts.start([5, 6, 7], "new").await;
        until("three voters", async || metric(&joined, "sluice_raft_voters") == Some(3)).await;
        drop(restored);
        hosts.site.select(&joined);
        assert_eq!(refused(&hosts.site, RESUME, "old_nodes_answer"), others);
    });
}

/// A disk can come from a network in which the same address belongs to another machine.
#[test]
fn a_new_node_at_an_old_address_proves_nothing_if_the_data_may_come_from_elsewhere() {
    run(async {
        let mut hosts = SiteHosts::on_loopback();
        hosts.list = vec![1];
        let old = hosts.start([1], "old").await;
        hosts.site.ok("product put CONSOLE --stock 3");
        drop(old);
        hosts.site.ok("recover old1 --data new1");
        let _new = hosts.start([1], "new").await;
        assert_eq!(refused(&hosts.site, RESUME, "old_nodes_not_reached"), json!([hosts.peer(1)]));
        hosts.site.resume();
        hosts.site.ok("cart hold cart-ann CONSOLE --user ann");
    });
}
