//! Clients have used up the connections.

use std::net::TcpStream;

use sluice_access::role::Role;
use sluice_protocol::FrameType;
use sluice_testkit::harness::{ClusterHarness, ServerHarness, run, seed};
use sluice_testkit::raw_client::{RawClient, hello};
use sluice_testkit::until;

use super::{OnCall, process};

const FLAGS: [&str; 4] = ["--connections-max", "8", "--handshake-timeout", "1m"];

mod thorough {
    use super::*;

    #[test]
    fn only_an_operator_gets_into_a_secured_cluster_without_free_connections() {
        run(async {
            let (harness, security) = ClusterHarness::start_secured(seed(), &FLAGS).await;
            let [operator, shop] =
                [Role::Operate, Role::Buy].map(|it| OnCall::with_role(&security, it));
            let (cluster, url) = (&harness.cluster, &harness.url);
            // At first, these clients have the spare connections too.
            let ports = cluster.ids().flat_map(|id| [cluster.node(id).launch().listen; 40]);
            let silent: Vec<_> = ports.map(|port| TcpStream::connect(port).unwrap()).collect();
            let put =
                operator.command(&format!("product put 1 --stock 5 --server {url} --deadline 30s"));
            assert_eq!(put.0, 0, "{put:?}");
            operator
                .expect_warning(cluster, "Node 2 has used all or nearly all of its 8 conn")
                .await;
            assert!(operator.metric(process(cluster, 2), "sluice_connections_open") >= 8.0);
            let hold = |time| {
                shop.command(&format!("cart hold A 1 --user 1 --server {url} --deadline {time}"))
            };
            assert_eq!(hold("500ms").0, 3);
            drop(silent);
            assert_eq!(hold("30s").0, 0);
            operator.expect_all_well(cluster).await;
        });
    }

    #[test]
    fn without_accounts_the_command_line_gets_in_and_applications_do_not() {
        run(async {
            let (harness, operator) =
                (ServerHarness::start(seed(), &FLAGS).await, OnCall::default());
            let (address, node) = (harness.launch.listen, harness.server.as_ref().unwrap());
            let _open = [(); 8].map(|()| RawClient::with_handshake(address));
            // There are more of them than spare connections, so each must give its own back.
            for _ in 0..20 {
                let mut client = RawClient::connect(address);
                client.send(&hello());
                let (header, body) = client.receive();
                assert_eq!(header.kind, FrameType::Fault);
                assert!(String::from_utf8_lossy(&body).contains("maximum number of connections"));
            }
            let refused = || operator.metric(node, "sluice_connections_refused_total") as u64;
            until("the count", async || refused() == 20).await;
            let put = operator
                .command(&format!("product put 1 --stock 5 --server {address} --deadline 30s"));
            assert_eq!(put.0, 0, "{put:?}");
        });
    }
}
