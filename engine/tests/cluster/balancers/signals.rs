//! The probe `/servez`, the steps of a stop, and SIGHUP. No balancer hides a failure here.

use std::fs;
use std::io::{self, BufRead, BufReader, Write};
use std::net::TcpStream;
use std::process::Stdio;

use rustix::process::{Pid, Signal, kill_process};
use sluice_testkit::command::sluice_binary;
use sluice_testkit::harness::{ClusterHarness, ServerHarness, run, seed};
use sluice_testkit::http_client::{HttpClient, connect};
use sluice_testkit::launch::start_front;
use sluice_testkit::process::TestProcess;
use sluice_testkit::resp_client::RespClient;
use sluice_testkit::{ForeignProcess, http_request, until};
use tokio::task::spawn_blocking;

/// With these flags, a node that waits for its balancer does not end during a test.
const LONG_DRAIN: [&str; 4] = ["--drain-delay", "10m", "--adapter-deadline", "30s"];

/// A request that a net thread parses, and one that hyper parses. Both keep their connection.
const REQUESTS: [&str; 2] = [
    "POST /v1/reservations/a/cancel HTTP/1.1\r\nHost: localhost\r\n\
     Content-Type: application/json\r\nContent-Length: 2\r\n\r\n{}",
    "GET /v1/products HTTP/1.1\r\nHost: localhost\r\n\r\n",
];

fn get(ops: &str, path: &str) -> http_request::OpenResponse {
    http_request::send(ops, None, &format!("GET {path}"), [])
}

async fn wait_for_probe(ops: &str, status: u16) {
    until("the probe", async || get(ops, "/servez").status == status).await;
}

async fn wait_for_metric(ops: &str, line: &str) {
    until(line, async || get(ops, "/metrics").text().lines().any(|found| found == line)).await;
}

fn signal(process: u32, signal: Signal) {
    kill_process(Pid::from_raw(process as i32).unwrap(), signal).unwrap();
}

fn expect_last_response(mut socket: TcpStream, request: &str) {
    socket.write_all(request.as_bytes()).unwrap();
    let text = io::read_to_string(socket).unwrap();
    let last = text.rsplit("HTTP/1.1 ").next().unwrap();
    assert!(last.starts_with("200") && last.contains("connection: close\r\n"), "{text}");
}

mod thorough {
    use super::*;

    #[test]
    fn each_node_passes_the_probe_until_it_has_lost_the_leader() {
        run(async {
            let mut harness = ClusterHarness::start(seed(), &[]).await;
            let learner = harness.cluster.add_node(&harness.launch).await.unwrap();
            let front =
                start_front(harness.dir.path(), &harness.url, &["--adapter-deadline", "1s"])
                    .await
                    .unwrap();
            let ops_of = |id| harness.cluster.node(id).process().unwrap().ops_address().to_owned();
            let all = [
                ops_of(1),
                ops_of(2),
                ops_of(3),
                ops_of(learner),
                front.port_address("ops").into(),
            ];
            for ops in &all {
                wait_for_probe(ops, 200).await;
            }
            for ops in &all[..3] {
                until("a voter", async || get(ops, "/servez?voter").status == 200).await;
            }
            for ops in &all[3..] {
                assert_eq!(get(ops, "/servez?voter").status, 503);
            }
            harness.kill(1);
            harness.kill(2);
            for ops in &all[2..] {
                wait_for_probe(ops, 503).await;
            }
            let mut redis = RespClient::connect(front.port_address("redis")).unwrap();
            assert_eq!(redis.call("SLUICE.PRODUCT 7 SHOW").unwrap().status(), "UNAVAILABLE");
            wait_for_metric(&all[4], "sluice_port_requests_unanswered_total 1").await;
            harness.restart(1).await;
            for ops in &all[2..] {
                wait_for_probe(ops, 200).await;
            }
        });
    }

    #[test]
    fn a_probed_node_fails_the_probe_at_sigterm_and_hands_over_but_serves_on() {
        run(async {
            let harness = ClusterHarness::start(seed(), &LONG_DRAIN).await;
            let front = start_front(harness.dir.path(), &harness.url, &LONG_DRAIN).await.unwrap();
            let leader = harness.leader().await;
            let (member, ports) =
                (harness.cluster.node(leader).process().unwrap(), ["ops", "http", "redis"]);
            for (process, [ops, http, redis]) in [
                (member.id(), ports.map(|port| member.port_address(port))),
                (front.id(), ports.map(|port| front.port_address(port))),
            ] {
                let send = |request: &str| {
                    let mut socket = connect(http.parse().unwrap());
                    socket.write_all(request.as_bytes()).unwrap();
                    socket.peek(&mut [0]).unwrap();
                    socket
                };
                let early = REQUESTS.map(|request| (send(request), request));
                wait_for_probe(ops, 200).await;
                signal(process, Signal::TERM);
                until("the stop", async || get(ops, "/servez").text().contains("stopping")).await;
                assert_eq!(["/servez", "/healthz"].map(|path| get(ops, path).status), [503, 200]);
                until("another leader", async || harness.leader().await != leader).await;
                for (socket, request) in early {
                    expect_last_response(socket, request);
                    let late = BufReader::new(send(request)).lines().map(Result::unwrap);
                    let head: String = late.take_while(|line| !line.is_empty()).collect();
                    assert!(head.starts_with("HTTP/1.1 200") && !head.contains("close"), "{head}");
                }
                let put = RespClient::connect(redis).unwrap().call("SLUICE.PRODUCT 7 PUT 1");
                assert_eq!(put.unwrap().status(), "done");
                wait_for_metric(ops, r#"sluice_port_requests_total{port="http"} 6"#).await;
                wait_for_metric(ops, r#"sluice_port_requests_total{port="redis"} 1"#).await;
            }
        });
    }

    #[test]
    fn a_node_without_probes_refuses_connections_and_completes_requests_polls_and_streams() {
        run(async {
            let flags = [&LONG_DRAIN[..], &["--frame-timeout", "2m"]].concat();
            let harness = ServerHarness::start(seed(), &flags).await;
            let front = start_front(harness.dir.path(), &harness.url, &flags).await.unwrap();
            let (member, ports) = (harness.server.as_ref().unwrap(), ["ops", "http", "redis"]);
            for (process, [ops, http, redis], log) in [
                (front.id(), ports.map(|port| front.port_address(port)), "front.log"),
                (member.id(), ports.map(|port| member.port_address(port)), "log"),
            ] {
                let client = HttpClient::new(http.parse().unwrap());
                let _idle = (connect(client.address), RespClient::connect(redis).unwrap());
                let started = REQUESTS.map(|request| {
                    let mut socket = connect(client.address);
                    socket.write_all(&request.as_bytes()[..20]).unwrap();
                    (socket, &request[20..])
                });
                let group =
                    r#"PUT /v1/groups/g {"kinds":["confirmed"],"session_timeout_ms":600000}"#;
                for request in [group, "PUT /v1/groups/g/members/1"] {
                    assert_eq!(client.send_unchecked(request).status, 200);
                }
                let mut stream = client.events("/v1/groups/g/members/1/events?duration_ms=600000");
                let poll = "POST /v1/groups/g/members/1/poll?wait_ms=30000";
                let poll = spawn_blocking(move || client.send_unchecked(poll));
                wait_for_metric(ops, r#"sluice_port_requests_total{port="http"} 4"#).await;

                signal(process, Signal::TERM);
                for port in [http, redis] {
                    until("a closed port", async || TcpStream::connect(port).is_err()).await;
                }
                while let Some((name, data)) = stream.next_message() {
                    assert_eq!(name, "batch", "{data}");
                }
                assert_eq!(poll.await.unwrap().status, 200);
                started.into_iter().for_each(|(socket, rest)| expect_last_response(socket, rest));
                let log = || fs::read_to_string(harness.dir.path().join(log)).unwrap();
                until("the end", async || log().contains(" stopped\n")).await;
                assert!(!log().contains("slow clients"), "{}", log());
            }
        });
    }

    #[test]
    fn a_node_that_starts_with_a_nearly_full_disk_survives_sighup() {
        run(async {
            let mut harness = ServerHarness::new(seed(), &[]);
            harness.launch.flags = vec!["--disk-free-min".to_owned(), "1TiB".to_owned()];
            harness.serve().await;
            let server = harness.server.as_ref().unwrap();
            signal(server.id(), Signal::HUP);
            let log = || fs::read_to_string(&harness.launch.log).unwrap();
            until("the message", async || log().contains("ignoring SIGHUP")).await;
            wait_for_probe(server.ops_address(), 200).await;
        });
    }

    #[test]
    fn a_front_node_survives_sighup_and_the_end_of_its_terminal() {
        run(async {
            let harness = ServerHarness::start(seed(), &[]).await;
            let mut command = ForeignProcess::command(sluice_binary());
            command.args(["front", "--json", "--server", &harness.url, "--redis-listen", "off"]);
            command.args(["--http-listen", "127.0.0.1:0", "--ops-listen", "127.0.0.1:0"]);
            let mut child =
                TestProcess::spawn(command.stdout(Stdio::piped()).stderr(Stdio::piped()));
            assert_ne!(child.ready_line(), "");
            drop(child.stderr.take());
            child.signal(Signal::HUP);
            child.signal(Signal::TERM);
            assert_eq!(child.wait().unwrap().code(), Some(0));
        });
    }
}
