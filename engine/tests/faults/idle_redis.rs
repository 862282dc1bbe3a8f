//! Connection pools keep many idle connections to the Redis port. They must cost little memory, and
//! must not disturb other clients.

use rustix::process::{Resource, Rlimit, getrlimit, setrlimit};
use sluice_client::new_reservation_id;
use sluice_server::http_client;
use sluice_testkit::TIMEOUT;
use sluice_testkit::process::ServingProcess;
use sluice_testkit::resp_client::RespClient;

const CONNECTIONS: usize = 10_000;

/// The most resident memory of the server for each idle connection, in bytes.
const CONNECTION_BYTES_MAX: usize = 8 * 1024;

mod thorough {
    use super::*;

    #[test]
    #[ignore = "opens 10,000 connections"]
    fn many_idle_redis_connections_cost_little_and_disturb_no_client() {
        let Rlimit { maximum, .. } = getrlimit(Resource::Nofile);
        assert!(
            maximum.is_none_or(|files| files > 12_000),
            "raise the limit with `ulimit -Hn 20000`"
        );
        setrlimit(Resource::Nofile, Rlimit { current: maximum, maximum }).unwrap();
        let directory = tempfile::tempdir().unwrap();
        let flags = ["--adapter-deadline", "60s"];
        let server = ServingProcess::start_with(&directory.path().join("data"), &flags);
        let connect =
            || RespClient::connect(server.redis.strip_prefix("redis://").unwrap()).unwrap();
        let resident_bytes = || {
            let status =
                std::fs::read_to_string(format!("/proc/{}/status", server.child.id())).unwrap();
            let mut words = status.split_whitespace().skip_while(|word| *word != "RssAnon:");
            1024 * words.nth(1).unwrap().parse::<usize>().unwrap()
        };
        let hold = |client: &mut RespClient| {
            let reply = client
                .call(&format!("SLUICE.CART {} HOLD 1 ITEM 7 1", new_reservation_id()))
                .unwrap();
            assert_eq!(reply.status(), "reserved", "{reply:?}");
        };
        let mut buyer = connect();
        assert_eq!(buyer.call("SLUICE.PRODUCT 7 PUT 1000").unwrap().status(), "done");
        hold(&mut buyer);

        let before = resident_bytes();
        let mut idle = Vec::new();
        for number in 0..CONNECTIONS {
            let mut client = connect();
            client.call("HELLO 3 SETNAME pool").unwrap();
            idle.push(client);
            if number % 100 == 0 {
                hold(&mut buyer);
            }
        }
        let each = resident_bytes().saturating_sub(before) / CONNECTIONS;
        eprintln!("an idle connection needs {each} bytes");
        assert!(each < CONNECTION_BYTES_MAX, "an idle connection needs {each} bytes");
        let ops = server.ops.strip_prefix("http://").unwrap();
        let (_, metrics) = http_client::get(ops, "/metrics", TIMEOUT).unwrap();
        assert!(metrics.contains("sluice_redis_connections 10001\n"));
        idle.iter_mut().step_by(100).for_each(hold);
        assert!(idle.iter_mut().all(|client| client.call("PING").unwrap().status() == "PONG"));
    }
}
