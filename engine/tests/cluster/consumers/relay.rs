//! `sluice relay` as a separate process is killed, paused and stopped. The server and the NATS
//! server are killed too. In all cases, the NATS stream must contain each event once and in order.
//!
//! Each run uses a new seed; SLUICE_TEST_SEED repeats the random choices of a run, but not its
//! timing.

use std::collections::BTreeMap;
use std::fs::File;
use std::path::Path;
use std::process::{Child, Command, Stdio};
use std::time::Duration;

use async_nats::jetstream;
use async_nats::jetstream::consumer::{AckPolicy, DeliverPolicy, pull};
use futures_core::Stream;
use rustix::process::{Pid, Signal, kill_process};
use serde_json::Value;
use sluice_audit::InitialTerms;
use sluice_client::{Client, GroupSettings, Start};
use sluice_relay::event_json;
use sluice_testkit::NatsServer;

use crate::harness::command::run_sluice;
use crate::harness::consumer::{consume_with_new_group, last_sequence};
use crate::harness::{ServerHarness, run, seed};

/// Number of kills. Each hits a relay, the NATS server or the Sluice server.
const KILLS: u64 = 24;

/// Maximum number of answers between two kills.
const ANSWERS_MAX: u64 = 1_000;

/// Session timeout of the relays, in milliseconds. It is short, so that another relay soon takes
/// over the lease of a dead one.
const SESSION_MS: u32 = 500;

const GROUP: &str = "relay-nats";

const POLL: Duration = Duration::from_millis(20);

/// The products on sale: stock, limit, hold time.
const PRODUCTS: [InitialTerms; 3] = [
    InitialTerms { stock: 200, per_user_limit: 4, hold_ms: 300 },
    InitialTerms { stock: 30, per_user_limit: 0, hold_ms: 200 },
    InitialTerms { stock: 1_000_000, per_user_limit: 0, hold_ms: 600_000 },
];

/// A running relay. Dropping it kills the process.
struct RelayProcess(Child);

impl RelayProcess {
    fn start(harness: &ServerHarness, nats: &NatsServer) -> Self {
        let log = File::options()
            .create(true)
            .append(true)
            .open(harness.dir.path().join("relay"))
            .unwrap();
        let mut command = Command::new(env!("CARGO_BIN_EXE_sluice"));
        // NATS recognizes duplicate messages for only a tenth of a second. So this feature cannot
        // hide a relay that publishes an event twice.
        command.args([
            "relay",
            "--duplicate-window",
            "100ms",
            "--source",
            "shop",
            "--nats",
            &nats.url(),
        ]);
        command.args(["--server", &harness.url, "--json"]);
        Self(
            command
                .stdin(Stdio::null())
                .stdout(log.try_clone().unwrap())
                .stderr(log)
                .spawn()
                .unwrap(),
        )
    }

    fn signal(&self, signal: Signal) {
        kill_process(Pid::from_child(&self.0), signal).unwrap();
    }

    fn kill(&mut self) {
        assert_eq!(self.0.try_wait().unwrap(), None, "the relay ended early");
        self.0.kill().unwrap();
        self.0.wait().unwrap();
    }

    /// Sends SIGTERM and waits for a clean end, after which all relayed events are acknowledged.
    fn stop(mut self) {
        self.signal(Signal::TERM);
        assert_eq!(self.0.wait().unwrap().code(), Some(0));
    }
}

impl Drop for RelayProcess {
    fn drop(&mut self) {
        // Both calls fail if the process has already ended.
        let _ = self.0.kill();
        let _ = self.0.wait();
    }
}

/// Creates a group with a short session timeout.
async fn create_group(client: &Client) {
    let settings = GroupSettings {
        session_timeout_ms: SESSION_MS,
        attempts_max: 0,
        ..GroupSettings::default()
    };
    assert!(client.put_group(GROUP, Start::Beginning, &settings).await.is_ok());
}

/// The output of all relays.
fn relay_log(harness: &ServerHarness) -> String {
    std::fs::read_to_string(harness.dir.path().join("relay")).unwrap()
}

/// Waits until all events up to a sequence are acknowledged. The relay acknowledges an event after
/// NATS has stored it. Without atomic batches this is slow, so only a standstill ends the wait.
async fn wait_until_acknowledged(harness: &ServerHarness, client: &Client, last: u64) {
    let mut cursor = 0;
    while cursor < last {
        let progress = async {
            loop {
                match client.group(GROUP).await.unwrap().unwrap().cursor {
                    now if now > cursor => return now,
                    _ => tokio::time::sleep(POLL).await,
                }
            }
        };
        cursor = harness.wait("a relay to store more events", progress).await;
    }
}

/// The sequence and the content of each message, in the order of the stream.
async fn read_stream(nats: &NatsServer) -> Vec<(u64, Value)> {
    let stream = jetstream::new(async_nats::connect(nats.url()).await.unwrap())
        .get_stream("SLUICE")
        .await
        .unwrap();
    let count = stream.cached_info().state.messages as usize;
    let config = pull::Config {
        ack_policy: AckPolicy::None,
        deliver_policy: DeliverPolicy::All,
        ..pull::Config::default()
    };
    let mut messages =
        Box::pin(stream.create_consumer(config).await.unwrap().messages().await.unwrap());
    let mut stored = Vec::with_capacity(count);
    while stored.len() < count {
        let next = std::future::poll_fn(|context| messages.as_mut().poll_next(context)).await;
        let message = next.unwrap().unwrap();
        let headers = message.headers.as_ref().unwrap();
        let sequence = headers.get("Sluice-Sequence").unwrap().as_str().parse().unwrap();
        stored.push((sequence, serde_json::from_slice(&message.payload).unwrap()));
    }
    stored
}

/// Checks that the stream contains the same events as another consumer receives, each once and in
/// order.
async fn assert_stream_is_copy(client: &Client, nats: &NatsServer, last: u64) {
    let events = consume_with_new_group(client, "others", last).await;
    let expected: BTreeMap<u64, Value> =
        events.iter().map(|(sequence, event)| (*sequence, event_json(event))).collect();
    let stored = read_stream(nats).await;
    let sequences: Vec<u64> = stored.iter().map(|(sequence, _)| *sequence).collect();
    let first_wrong = sequences.iter().zip(1..).position(|(found, expected)| *found != expected);
    assert_eq!((sequences.len() as u64, first_wrong), (last, None), "the stream is not a copy");
    assert!(stored.into_iter().eq(expected), "an event differs");
}

#[test]
#[ignore = "needs nats-server: apt-get install --no-install-recommends nats-server"]
fn kills_leave_each_event_once_in_the_nats_stream() {
    run(async {
        let mut harness = ServerHarness::start(seed(), &[]).await;
        let mut nats = NatsServer::start();
        create_group(&harness.client().await).await;
        let mut relay = RelayProcess::start(&harness, &nats);
        let load = harness.start_sale(&PRODUCTS).await;
        for kill in 0..KILLS {
            let answers =
                load.callers.wait_for_answers(1 + harness.rng.below(ANSWERS_MAX) as usize);
            harness.wait("answers", answers).await;
            match kill % 4 {
                1 => {
                    nats.kill();
                    nats.restart();
                }
                3 => {
                    harness.kill();
                    harness.restart();
                }
                _ => {
                    relay.kill();
                    relay = RelayProcess::start(&harness, &nats);
                }
            }
        }
        let audit_log = harness.wait("all calls to be answered", load.finish()).await;
        harness.audit(&audit_log).await;
        let client = harness.client().await;
        let (_, last) = harness.stock_after_short_holds(&client, &audit_log).await;
        wait_until_acknowledged(&harness, &client, last).await;
        relay.stop();
        assert_stream_is_copy(&client, &nats, last).await;
        assert_eq!(
            client.group(GROUP).await.unwrap().unwrap().members,
            0,
            "the relay is still a member of the group"
        );
        eprintln!("{last} events, {KILLS} kills");
    });
}

#[test]
#[ignore = "needs nats-server: apt-get install --no-install-recommends nats-server"]
fn a_paused_relay_that_was_replaced_does_not_change_the_stream() {
    run(async {
        let harness = ServerHarness::start(seed(), &[]).await;
        let nats = NatsServer::start();
        let client = harness.client().await;
        create_group(&client).await;
        let mut relays =
            [RelayProcess::start(&harness, &nats), RelayProcess::start(&harness, &nats)];
        let load = harness.start_sale(&PRODUCTS).await;
        for _ in 0..6 {
            // The clients create events faster than a relay publishes them. If they did not pause,
            // each round would have a larger backlog than the one before.
            load.callers.pause_after(2 * ANSWERS_MAX as usize);
            let answers =
                load.callers.wait_for_answers(250 + harness.rng.below(ANSWERS_MAX) as usize);
            harness.wait("answers", answers).await;
            relays[0].signal(Signal::STOP);
            // The paused relay may have had the lease. When all current events are acknowledged,
            // the other relay must have it.
            let now = last_sequence(&client).await;
            wait_until_acknowledged(&harness, &client, now).await;
            relays[0].signal(Signal::CONT);
            // The paused relay continues while its successor is active. In the next round the roles
            // are exchanged.
            relays.swap(0, 1);
        }
        let audit_log = harness.wait("all calls to be answered", load.finish()).await;
        let (_, last) = harness.stock_after_short_holds(&client, &audit_log).await;
        wait_until_acknowledged(&harness, &client, last).await;
        let starts = relay_log(&harness).matches("\"started\"").count();
        for relay in relays {
            relay.stop();
        }
        assert_stream_is_copy(&client, &nats, last).await;
        assert!(starts > 3, "the relays did not take turns: {starts} starts");
        eprintln!("{last} events; relays started {starts} times");
    });
}

#[test]
fn an_unsupported_destination_is_reported_without_its_password() {
    let result = run_sluice(&["relay", "--nats", "kafka://me:s3cret@host:9092"]);
    assert_eq!(result.code_and_outcome(), (2, "usage"));
    assert_eq!(
        result.message(),
        "cannot relay to kafka://: supported are nats:// and tls:// (NATS JetStream)"
    );
    let result = run_sluice(&["relay", "--nats", "nats://me:s3cret@host:port"]);
    assert_eq!(result.code_and_outcome(), (2, "usage"));
    assert!(!result.json.to_string().contains("s3cret"), "{}", result.json);
}

#[test]
fn a_relay_waits_for_an_unreachable_broker_and_can_be_stopped() {
    run(async {
        let harness = ServerHarness::start(seed(), &[]).await;
        let closed_address = sluice_launcher::free_address().unwrap();
        let log = harness.dir.path().join("relay");
        let mut command = Command::new(env!("CARGO_BIN_EXE_sluice"));
        command.args([
            "relay",
            "--nats",
            &format!("nats://me:s3cret@{closed_address}"),
            "--server",
            &harness.url,
        ]);
        let child = command.stderr(File::create(&log).unwrap()).spawn().unwrap();
        let relay = RelayProcess(child);
        let two_errors = async {
            while count_connection_errors(&log) < 2 {
                tokio::time::sleep(POLL).await;
            }
        };
        harness.wait("two error messages of the relay", two_errors).await;
        relay.stop();
        assert!(!relay_log(&harness).contains("s3cret"));
        assert_eq!(
            harness.client().await.group(GROUP).await.unwrap(),
            None,
            "the relay joined a group without a broker"
        );
    });
}

fn count_connection_errors(log: &Path) -> usize {
    std::fs::read_to_string(log).unwrap().matches("NATS cannot be reached at").count()
}
