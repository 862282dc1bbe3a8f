//! A cluster with a list repairs itself, moves, grows, and gets a new secret.

use std::{fs, thread};

use sluice_server::peers::operator::{OperatorRequest, OperatorResponse};
use sluice_testkit::wait_until;

use super::hosts::{ALL, ListedHosts, PEER_PORT, SECRET};

mod thorough {
    use super::*;

    #[test]
    fn all_addresses_change_at_once_while_one_disk_is_lost() {
        let mut hosts = ListedHosts::new();
        hosts.start(&ALL);
        let cluster = hosts.wait_until_formed().cluster;
        hosts.open_sale(1);
        hosts.kill(&ALL);
        hosts.move_disk(1, 6);
        hosts.move_disk(3, 5);
        hosts.list = vec![4, 5, 6];
        hosts.start(&[4, 5, 6]);
        let status = hosts.wait_until_formed();
        assert_eq!((status.cluster, status.removed, hosts.held(4)), (cluster, vec![2], 1));
    }

    #[test]
    fn a_node_from_init_adopts_a_list_and_empty_nodes_become_its_voters() {
        let mut hosts = ListedHosts::new();
        let without_list = ["--peer-list", "off", "--peer-secret-file", "off"];
        assert!(
            hosts.command(2, &[]).arg("init").args(without_list).output().unwrap().status.success()
        );
        hosts.start_with(2, &[], &without_list);
        hosts.open_sale(2);
        let secret = fs::read_to_string(hosts.path(2, "data/SECRET")).unwrap();
        (1..=5).for_each(|host| hosts.write_secret(host, &secret));
        hosts.start(&[1, 3]);
        hosts.wait_until_formed();
        hosts.kill(&[2]);
        hosts.list = vec![1, 2, 3, 4, 5];
        hosts.start(&[2, 4, 5]);
        assert!(hosts.wait_until_formed().removed.is_empty());
        assert_eq!(hosts.held(5), 1);
        hosts.wait_for_report(1, &format!("lacks the voter at {}", hosts.address(5, PEER_PORT)));
    }

    #[test]
    fn a_join_token_of_the_old_secret_does_not_get_the_new_one() {
        let mut hosts = ListedHosts::new();
        hosts.list = vec![1];
        hosts.start(&[1]);
        hosts.wait_until_formed();
        let invited = hosts.ask(1, OperatorRequest::Invite { valid_ms: 600_000 });
        let Some(OperatorResponse::Invited { token, .. }) = invited else { panic!("{invited:?}") };
        hosts.write_secret(1, &format!("new-{SECRET}\n{SECRET}"));
        hosts.wait_for_report(1, "is being replaced");
        let mut join = hosts.command(2, &[]);
        join.args(["join", "--json", "--peer-list", "off", "--join-token", &token, "--cluster"]);
        let output = join.arg(hosts.address(1, PEER_PORT)).output().unwrap();
        assert!(
            String::from_utf8_lossy(&output.stdout).contains("is being replaced"),
            "{output:?}"
        );
        assert!(!hosts.path(2, "data/SECRET").exists());
    }

    #[test]
    fn with_tls_and_accounts_a_new_secret_fails_no_request_and_locks_the_old_one_out() {
        let mut hosts = ListedHosts::secured();
        hosts.start(&ALL);
        hosts.wait_until_formed();
        hosts.open_sale(1);
        let new = "5a".repeat(32);
        let replace = || {
            let steps = [format!("{SECRET}\n{new}"), format!("{new}\n{SECRET}"), new.clone()];
            for (step, text) in steps.iter().enumerate() {
                let is_loaded =
                    |host: &u8| hosts.log(*host).matches("reloaded the cl").count() > step;
                for group in [&ALL[..1], &ALL[1..]] {
                    group.iter().for_each(|host| hosts.write_secret(*host, text));
                    wait_until("a reload", || group.iter().all(is_loaded));
                }
                if step == 0 {
                    hosts.wait_for_report(1, "the cluster secret is being replaced");
                }
            }
        };
        let reserved = thread::scope(|scope| {
            let operator = scope.spawn(replace);
            let turns = ALL.into_iter().cycle().take_while(|_| !operator.is_finished());
            turns.inspect(|host| hosts.hold(*host)).count() as u64
        });
        assert_eq!(ALL.map(|host| hosts.held(host)), [1 + reserved; 3]);
        for log in ALL.map(|host| hosts.log(host)) {
            assert!(!log.contains("not proved") && !log.contains(SECRET) && !log.contains(&new));
        }

        hosts.write_secret(2, "too short");
        hosts.write_secret(3, SECRET);
        hosts.wait_for_report(2, "the node keeps the previous version");
        hosts.wait_for_report(1, "not proved the cluster secret");
        hosts.kill(&[3]);
        hosts.wipe(3);
        hosts.write_secret(3, &new);
        hosts.start(&[3]);
        assert_eq!((hosts.wait_until_formed().removed, hosts.held(3)), (vec![3], 1 + reserved));
    }
}
