//! Runs the sink and the relay of a release beside those of this build.
//!
//! The second release knows no extensions, baskets or returns, so it must get stand-ins and go on.

use std::path::Path;
use std::process::{Command, Stdio};

use serde_json::{Value, json};
use sluice_client::{Client, EventKind, GroupSettings, ProductTerms, ReservationId, Start};
use sluice_testkit::harness::{ClusterHarness, run, seed};
use sluice_testkit::process::TestProcess;
use sluice_testkit::{NatsServer, PostgresServer, TestServer, sample_checkout, until};

use super::{TRACE, answer, binaries};
use crate::recorded::assert_subset;

const PRODUCT: u64 = 7;

#[tokio::test]
#[ignore = "needs the binary of a release: run `.ci/run thorough`"]
async fn connectors_of_the_second_release_get_stand_ins_and_new_ones_the_deadline() {
    let (old, new) = binaries();
    let shop = ConnectedShop::open(new).await;
    // The relay of the release also accepts a group that lists all of its kinds.
    let listed = GroupSettings { kinds: EventKind::all_bits(), ..GroupSettings::default() };
    let created = shop.client.create_group("relay-listed", Start::Beginning, &listed).await;
    assert!(created.unwrap().is_done());
    let _sinks = [shop.start_sink(&old, "old"), shop.start_sink(new, "new")];
    let _listed = shop.start_relay(&old, "listed");
    let relays = [shop.start_relay(&old, "old"), shop.start_relay(new, "new")];

    let holds = [shop.extend_new_hold(1).await, shop.extend_new_hold(2).await];
    shop.wait_for_connectors().await;
    shop.assert_tables("held", &holds).await;
    for hold in &holds {
        assert!(shop.client.confirm(hold.id).await.unwrap().is_confirmed());
    }
    shop.wait_for_connectors().await;
    shop.assert_tables("sold", &holds).await;

    // Each relay continues the stream of the other one.
    drop(relays);
    let _relays = [shop.start_relay(new, "old"), shop.start_relay(&old, "new")];
    let later = [shop.extend_new_hold(3).await];
    shop.wait_for_connectors().await;
    shop.assert_stream("old", &later, &holds).await;
    shop.assert_stream("new", &holds, &later).await;
    shop.assert_stream("listed", &[], &[holds[0], holds[1], later[0]]).await;
}

#[tokio::test]
#[ignore = "needs the binary of a release: run `.ci/run thorough`"]
async fn the_second_release_sees_items_as_reservations_and_a_return_as_a_restock() {
    let (old, new) = binaries();
    let shop = ConnectedShop::open(new).await;
    let _sinks = [shop.start_sink(&old, "old"), shop.start_sink(new, "new")];
    let _relay = shop.start_relay(&old, "old");
    sample_checkout::sell_and_return(&shop.client).await;
    shop.wait_for_groups(&["sink-old", "sink-new", "relay-old"]).await;
    let (ops, url) = (shop.node.ops_address(), shop.node.url());
    let reconcile = |name| format!("reconcile {} --ops {ops}", shop.database_flags(name));
    // With the earlier statement, the release applies the stand-ins itself.
    for (name, at) in [("old", ""), ("old", " --at 1"), ("new", "")] {
        let report = answer(&old, format!("{}{at} --server {url}", reconcile(name))).await;
        assert_subset(&json!({ "ok": true, "equal": 7 }), &report, name);
    }
    answer(&old, format!("digest --ops {ops}")).await;

    // A repair adds what the released sink has not written, and this sink goes on.
    let repaired = shop.start(new, &format!("{} --repair", reconcile("old"))).wait().unwrap();
    assert!(shop.client.confirm_order("B-1").await.unwrap().is_confirmed());
    shop.wait_for_groups(&["sink-old", "sink-new", "relay-old"]).await;
    for name in ["old", "new"] {
        let equal = json!({ "ok": true, "equal": 7, "returns": { "equal": 5 } });
        assert_subset(&equal, &shop.answer(reconcile(name)).await, name);
        let sold = format!("FROM of_{name}.orders_items WHERE complete AND state = 'sold'");
        assert_eq!(shop.postgres.sql(&format!("SELECT (count(*), sum(returned)) {sold}")), "(6,6)");
    }

    let connection = async_nats::connect(shop.nats.url()).await.unwrap();
    let stream = async_nats::jetstream::new(connection).get_stream("old").await.unwrap();
    assert_eq!(stream.cached_info().state.last_sequence, shop.last_sequence().await);
    let restock = stream.get_last_raw_message_by_subject("old.restocked.9").await.unwrap();
    assert_eq!(serde_json::from_slice::<Value>(&restock.payload).unwrap()["quantity"], 2);
    assert_eq!(repaired.code(), Some(1), "the released sink has written no returns");
}

#[tokio::test]
#[ignore = "needs the binary of a release: run `.ci/run thorough`"]
async fn connectors_since_the_third_release_store_baskets_and_returns() {
    let (old, new) = binaries();
    let shop = ConnectedShop::open(new).await;
    let _sinks = [shop.start_sink(&old, "old"), shop.start_sink(new, "new")];
    let _relay = shop.start_relay(&old, "old");
    sample_checkout::sell_and_return(&shop.client).await;
    shop.wait_for_groups(&["sink-old", "sink-new", "relay-old"]).await;
    let (ops, url) = (shop.node.ops_address(), shop.node.url());
    for (binary, name) in [(&*old, "old"), (&*old, "new"), (new, "old")] {
        let line = format!("reconcile {} --ops {ops} --server {url}", shop.database_flags(name));
        let equal = json!({ "ok": true, "equal": 7, "returns": { "equal": 5 } });
        assert_subset(&equal, &answer(binary, line).await, name);
    }
    let connection = async_nats::connect(shop.nats.url()).await.unwrap();
    let stream = async_nats::jetstream::new(connection).get_stream("old").await.unwrap();
    assert_eq!(stream.cached_info().state.last_sequence, shop.last_sequence().await);
}

#[test]
#[ignore = "needs the binary of a release: run `.ci/run thorough`"]
fn reconcile_reads_the_statement_of_a_released_node() {
    let (old, new) = binaries();
    run(async {
        let harness = ClusterHarness::start_with_binary(old, seed(), &[], &[]).await;
        let (client, postgres) = (harness.client().await, PostgresServer::start());
        let flags = format!("--postgres {} --server {}", postgres.url(), harness.url);
        let mut sink = Command::new(new);
        sink.arg("postgres-sink").args(flags.split(' ')).stdout(Stdio::null());
        let _sink = TestProcess::spawn(&mut sink);
        super::buy_with_command_line(new, &harness).await;
        until("the group", async || client.group("postgres-sink").await.unwrap().is_some()).await;
        let ops = harness.cluster.node(1).process().unwrap().ops_address();
        let last = client.stream_bounds().await.unwrap().last;
        let report = answer(new, format!("reconcile {flags} --ops {ops} --at {last}")).await;
        assert_subset(&json!({ "ok": true, "equal": 1 }), &report, "the report");
    });
}

#[derive(Clone, Copy)]
struct ExtendedHold {
    id: ReservationId,
    /// The sequence of the extension.
    sequence: u64,
    first_deadline_ms: u64,
    deadline_ms: u64,
}

/// A node of this build with one product, and both destinations. The name of a connector selects
/// its group, and its schema or stream.
struct ConnectedShop {
    client: Client,
    binary: &'static Path,
    node: TestServer,
    postgres: PostgresServer,
    nats: NatsServer,
}

impl ConnectedShop {
    async fn open(binary: &'static Path) -> Self {
        let node = TestServer::start();
        let client = Client::builder().connect(&node.url()).await.unwrap();
        let terms = ProductTerms { hold_ms: 15 * 60_000, ..ProductTerms::default() };
        assert!(client.put_product(PRODUCT, 10, terms).await.unwrap().is_done());
        Self { client, binary, node, postgres: PostgresServer::start(), nats: NatsServer::start() }
    }

    fn start_sink(&self, binary: &Path, name: &str) -> TestProcess {
        self.postgres.sql(&format!("CREATE SCHEMA of_{name}"));
        self.start(binary, &format!("postgres-sink {}", self.database_flags(name)))
    }

    fn database_flags(&self, name: &str) -> String {
        let url = self.postgres.url();
        format!("--postgres {url} --group sink-{name} --schema of_{name} --table of_{name}.orders")
    }

    fn start_relay(&self, binary: &Path, name: &str) -> TestProcess {
        let flags = format!("--group relay-{name} --stream {name} --subject-prefix {name}");
        self.start(binary, &format!("relay --nats {} {flags}", self.nats.url()))
    }

    fn start(&self, binary: &Path, line: &str) -> TestProcess {
        let mut command = Command::new(binary);
        command.args(line.split(' ')).args(["--server", &self.node.url()]).stdout(Stdio::null());
        TestProcess::spawn(&mut command)
    }

    async fn answer(&self, line: String) -> Value {
        answer(self.binary, format!("{line} --server {}", self.node.url())).await
    }

    async fn last_sequence(&self) -> u64 {
        self.client.stream_bounds().await.unwrap().last
    }

    async fn extend_new_hold(&self, user: u64) -> ExtendedHold {
        let id = ReservationId(user.into());
        let deadline_ms = async || self.client.reservation(id).await.unwrap().unwrap().deadline_ms;
        self.answer(format!("reserve {PRODUCT} --user {user} --id {id} --traceparent {TRACE}"))
            .await;
        let first_deadline_ms = deadline_ms().await;
        self.answer(format!("extend {id} --until +20m")).await;
        let deadline_ms = deadline_ms().await;
        assert!(deadline_ms > first_deadline_ms);
        ExtendedHold { id, sequence: self.last_sequence().await, first_deadline_ms, deadline_ms }
    }

    async fn wait_for_connectors(&self) {
        self.wait_for_groups(&["sink-old", "sink-new", "relay-old", "relay-new", "relay-listed"])
            .await;
    }

    async fn wait_for_groups(&self, names: &[&str]) {
        let last = self.last_sequence().await;
        for name in names {
            until(&format!("the group {name} to catch up"), async || {
                let group = self.client.group(name).await.unwrap();
                group.is_some_and(|group| (group.cursor, group.dead_letters) == (last, 0))
            })
            .await;
        }
    }

    /// Checks that only the new sink has moved the deadlines, and that both tables are correct.
    async fn assert_tables(&self, state: &str, holds: &[ExtendedHold]) {
        for (name, is_extended) in [("old", false), ("new", true)] {
            for hold in holds {
                let row = self.postgres.sql(&format!(
                    "SELECT state || ' ' || (extract(epoch FROM deadline) * 1000)::bigint \
                     FROM of_{name}.orders WHERE reservation = '{}'",
                    hold.id
                ));
                let deadline_ms =
                    if is_extended { hold.deadline_ms } else { hold.first_deadline_ms };
                assert_eq!(row.trim(), format!("{state} {deadline_ms}"), "the {name} table");
            }
            let (flags, ops) = (self.database_flags(name), self.node.ops_address());
            let report = self.answer(format!("reconcile {flags} --ops {ops}")).await;
            let equal = json!({ "ok": true, "missing": 0, "extra": 0, "different": 0 });
            assert_subset(&equal, &report, name);
        }
    }

    /// Checks that a stream has each event once, and in which form it has these extensions.
    async fn assert_stream(&self, name: &str, known: &[ExtendedHold], stand_ins: &[ExtendedHold]) {
        let connection = async_nats::connect(self.nats.url()).await.unwrap();
        let stream = async_nats::jetstream::new(connection).get_stream(name).await.unwrap();
        let last = self.last_sequence().await;
        assert_eq!(stream.cached_info().state.last_sequence, last, "the {name} stream");
        let assert_has = async |sequence: u64, fields: Value| {
            let message = stream.get_raw_message(sequence).await.unwrap();
            let event: Value = serde_json::from_slice(&message.payload).unwrap();
            assert_subset(&fields, &event, name);
            let kind = event["kind"].as_str().unwrap();
            assert_eq!(message.subject.as_str(), format!("{name}.{kind}.{PRODUCT}"));
        };
        for sequence in 1..=last {
            assert_has(sequence, json!({ "sequence": sequence })).await;
        }
        for hold in known {
            let (id, deadline_ms) = (hold.id.to_string(), hold.deadline_ms);
            let fields = json!({ "kind": "extended", "id": id, "deadline_ms": deadline_ms });
            assert_has(hold.sequence, fields).await;
        }
        for hold in stand_ins {
            assert_has(hold.sequence, json!({ "kind": "terms_changed" })).await;
        }
    }
}
