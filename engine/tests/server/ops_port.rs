//! The ops port over real sockets. Each test uses a free port.

use std::io::{Read, Write};
use std::net::TcpStream;
use std::sync::Arc;
use std::time::{Duration, Instant};

use serde_json::Value;
use sluice_access::Access;
use sluice_console::Console;
use sluice_protocol::ban::BanTerms;
use sluice_protocol::operation::Operation;
use sluice_protocol::response::LedgerPosition;
use sluice_protocol::sale::RateScope;
use sluice_protocol::ticket::TicketFault;
use sluice_protocol::{Answer, ClusterId, FaultCode, NodeId, Status};
use sluice_server::config::{Config, ConfigArgs};
use sluice_server::http_client;
use sluice_server::metrics::Metrics;
use sluice_server::metrics::NodeIdentity;
use sluice_server::metrics::cells::StockTotals;
use sluice_server::metrics::groups::GroupStats;
use sluice_server::metrics::health::NodeHealth;
use sluice_server::metrics::labels::{FaultLabel, GateOutcome, Queue, Role};
use sluice_server::metrics::stats::Stats;
use sluice_server::ops::server::{OpsError, OpsServer};
use sluice_testkit::{TestServer, http_request};

/// Timeout for tests that hang. It is longer than any test needs.
pub const TIMEOUT: Duration = Duration::from_secs(30);

/// An ops server without a node. A test sets its metrics and health, and then sends HTTP requests.
pub struct OpsFixture {
    pub server: OpsServer,
    pub access: Arc<Access>,
    pub metrics: Arc<Metrics>,
    pub health: Arc<NodeHealth>,
}

impl OpsFixture {
    pub fn open(settings: &[(&str, &str)]) -> Self {
        let args = ConfigArgs::default().with("ops.listen", "127.0.0.1:0");
        let args = settings.iter().fold(args, |args, (key, value)| args.with(key, value));
        let config = Config::load(&args).unwrap();
        let (metrics, health) = (Metrics::new(), NodeHealth::new());
        let access = Arc::new(Access::load(config.access_settings()).unwrap());
        let console = Arc::new(Console::default());
        let server = OpsServer::start(
            &config.ops,
            Some(console),
            access.clone(),
            metrics.clone(),
            health.clone(),
        );
        Self { server: server.unwrap(), access, metrics, health }
    }

    pub fn get(&self, path: &str) -> (u16, String) {
        http_client::get(&self.server.address().to_string(), path, TIMEOUT).unwrap()
    }

    pub fn json(&self, path: &str) -> (u16, Value) {
        let (status, body) = self.get(path);
        (status, serde_json::from_str(&body).unwrap())
    }

    pub fn connect(&self) -> TcpStream {
        let stream = TcpStream::connect(self.server.address()).unwrap();
        stream.set_read_timeout(Some(TIMEOUT)).unwrap();
        stream
    }
}

#[test]
fn liveness_and_readiness_are_reported_separately() {
    let ops = OpsFixture::open(&[]);
    assert_eq!((ops.get("/healthz").0, ops.get("/readyz").0), (200, 503));
    ops.health.set_ready();
    assert_eq!((ops.get("/healthz").0, ops.get("/readyz").0), (200, 200));
    ops.health.set_not_ready("another node leads");
    let (status, body) = ops.json("/readyz");
    assert_eq!(
        (status, &body["condition"], &body["reason"]),
        (503, &"not_ready".into(), &"another node leads".into())
    );
    assert_eq!(ops.get("/healthz").0, 200);
    ops.health.poison("fdatasync failed");
    let (status, body) = ops.json("/healthz");
    assert_eq!((status, &body["reason"]), (503, &"fdatasync failed".into()));
}

#[test]
fn each_consumer_group_has_its_own_metrics() {
    let ops = OpsFixture::open(&[]);
    let group = |name: &str, late| GroupStats {
        group: name.to_owned(),
        lag: 12,
        oldest_unacknowledged_seconds: 0.5,
        is_late: late,
        stops_reservations: false,
        ..GroupStats::default()
    };
    ops.metrics.groups.set(vec![group("orders", false), group("search", true)]);
    let text = ops.get("/metrics").1;
    for line in [
        "sluice_group_lag_events{group=\"orders\"} 12",
        "sluice_group_oldest_unacknowledged_seconds{group=\"orders\"} 0.5",
        "sluice_group_late{group=\"orders\"} 0",
        "sluice_group_late{group=\"search\"} 1",
    ] {
        assert!(
            text.lines().any(|found| found.strip_suffix(".0").unwrap_or(found) == line),
            "{line} in {text}"
        );
    }
    let stats = ops.json("/stats").1;
    assert_eq!(
        (&stats["groups"][1]["group"], &stats["groups"][1]["is_late"]),
        (&"search".into(), &true.into())
    );
    ops.metrics.groups.set(Vec::new());
    assert!(!ops.get("/metrics").1.contains("group="));
}

#[test]
fn the_answer_to_an_unknown_path_lists_the_known_ones() {
    let ops = OpsFixture::open(&[]);
    let (status, body) = ops.json("/metric");
    assert_eq!(status, 404);
    assert_eq!(
        body["paths"],
        serde_json::json!([
            "/healthz",
            "/readyz",
            "/servez",
            "/metrics",
            "/stats",
            "/digest",
            "/statement",
            "/dashboard",
            "/console"
        ])
    );
    let address = ops.server.address().to_string();
    assert_eq!(http_request::send(&address, None, "POST /stats", []).status, 405);
}

fn fill_metrics(metrics: &Metrics) {
    let at = LedgerPosition { index: 9, time_ms: 1 };
    let answers = [Answer::reserved(at, 1, 2), Answer::reserved(at, 2, 2), Answer::sold_out(at)];
    metrics.identity.set(NodeIdentity { cluster: ClusterId(7), node: NodeId(1) }).unwrap();
    metrics.count_answers(Operation::HoldPurchase, &answers);
    let rejections = [
        Answer::bad_ticket(at, TicketFault::BadSignature),
        Answer::bad_ticket(at, TicketFault::BadSignature),
        Answer::bad_ticket(at, TicketFault::WrongUser),
        Answer::banned(at, &BanTerms::default()),
        Answer::limited(RateScope::User, 5),
        Answer::limited(RateScope::Sale, 5),
        Answer::limited(RateScope::User, 5),
    ];
    metrics.count_answers(Operation::HoldPurchaseWithTicket, &rejections);
    metrics.answers.add(Operation::Confirm, Status::Confirmed, 5);
    metrics.faults.get_or_create(&FaultLabel(FaultCode::IdleTimeout)).inc();
    metrics.gate_not_admitted.get_or_create(&GateOutcome::SentToLedger).inc_by(4);
    metrics.queue_depth.get_or_create(&Queue::LogSteps).set(3);
    metrics.role.set(Role::Leader);
    metrics.ledger_lag.set(1.5);
    metrics.connections_open.inc();
    metrics.connections_open.inc();
    metrics.connections_open.dec();
    metrics.batch_items.record(1024);
    metrics.fsync_duration.record(Duration::from_micros(120));
    metrics.totals.set(StockTotals {
        index: 9,
        products: 1,
        records: 2,
        sales: 3,
        bans: 4,
        stock: 10,
        free: 7,
        held: 2,
        sold: 0,
        shortfall: 1,
        unbalanced_products: 1,
        held_units_not_counted: 2,
        ..StockTotals::default()
    });
}

#[test]
fn the_metrics_contain_the_counted_values() {
    let ops = OpsFixture::open(&[]);
    fill_metrics(&ops.metrics);
    let (status, text) = ops.get("/metrics");
    assert_eq!(status, 200);
    for line in [
        "sluice_answers_total{kind=\"hold_purchase\",status=\"reserved\"} 2",
        "sluice_answers_total{kind=\"hold_purchase\",status=\"sold_out\"} 1",
        "sluice_answers_total{kind=\"hold_purchase\",status=\"busy\"} 0",
        "sluice_answers_total{kind=\"confirm\",status=\"confirmed\"} 5",
        "sluice_answers_total{kind=\"hold_purchase_with_ticket\",status=\"bad_ticket\"} 3",
        "sluice_answers_total{kind=\"hold_purchase_with_ticket\",status=\"limited\"} 3",
        "sluice_answers_total{kind=\"hold_purchase_with_ticket\",status=\"reserved\"} 0",
        "sluice_rejections_total{reason=\"ticket_bad_signature\"} 2",
        "sluice_rejections_total{reason=\"ticket_wrong_user\"} 1",
        "sluice_rejections_total{reason=\"ticket_missing\"} 0",
        "sluice_rejections_total{reason=\"banned\"} 1",
        "sluice_rejections_total{reason=\"user_rate\"} 2",
        "sluice_rejections_total{reason=\"sale_rate\"} 1",
        "sluice_ledger_sales 3",
        "sluice_ledger_bans 4",
        "sluice_faults_total{code=\"idle_timeout\"} 1",
        "sluice_gate_not_admitted_total{outcome=\"sent_to_ledger\"} 4",
        "sluice_queue_depth{queue=\"log_steps\"} 3",
        "sluice_raft_role{role=\"leader\"} 1",
        "sluice_raft_role{role=\"starting\"} 0",
        "sluice_ledger_lag_seconds 1.5",
        "sluice_connections_open 1",
        "sluice_batch_items_bucket{le=\"512.0\"} 0",
        "sluice_batch_items_bucket{le=\"1024.0\"} 1",
        "sluice_log_fsync_duration_seconds_bucket{le=\"0.000064\"} 0",
        "sluice_log_fsync_duration_seconds_bucket{le=\"0.000128\"} 1",
        "sluice_log_fsync_duration_seconds_sum 0.00012",
        "sluice_ledger_conservation_error_units 1",
        "sluice_ledger_shortfall_units 1",
        "sluice_ledger_unbalanced_products 1",
        "sluice_ledger_held_not_counted_units 2",
    ] {
        assert!(text.lines().any(|found| found == line), "{line} is not in\n{text}");
    }
}

/// Suffixes that a metric must not have: units that are not base units, and `_total`, which the
/// exporter appends.
const NOT_BASE: [&str; 12] = [
    "_ms",
    "_us",
    "_ns",
    "_millis",
    "_micros",
    "_milliseconds",
    "_minutes",
    "_kb",
    "_mb",
    "_mib",
    "_percent",
    "_total",
];

#[test]
fn the_metrics_are_well_formed_and_use_base_units() {
    let ops = OpsFixture::open(&[]);
    fill_metrics(&ops.metrics);
    let (_, text) = ops.get("/metrics");
    assert!(text.ends_with("# EOF\n"));
    let mut families: Vec<&str> = Vec::new();
    let mut kind = "";
    for line in text.lines().filter(|line| *line != "# EOF") {
        if let Some(help) = line.strip_prefix("# HELP ") {
            let (name, sentence) = help.split_once(' ').unwrap();
            assert!(
                name.starts_with("sluice_") && !NOT_BASE.iter().any(|unit| name.ends_with(unit)),
                "{name}"
            );
            assert!(sentence.ends_with('.') && sentence.is_ascii(), "{name}: {sentence}");
            assert!(!families.contains(&name), "{name} is declared twice");
            families.push(name);
        } else if let Some(typed) = line.strip_prefix("# TYPE ") {
            let (name, metric_type) = typed.split_once(' ').unwrap();
            assert_eq!(Some(&name), families.last(), "TYPE follows HELP");
            assert!(
                !name.contains("duration")
                    || (name.ends_with("_seconds") && metric_type == "histogram"),
                "{name}"
            );
            kind = metric_type;
        } else {
            check_sample(line, families.last().unwrap(), kind);
        }
    }
    assert!(families.len() > 40, "only {} metric families are shown", families.len());
}

/// Checks one sample: the name of the family, a suffix that the type allows, labels, and a number.
fn check_sample(line: &str, family: &str, kind: &str) {
    let (series, value) = line.rsplit_once(' ').unwrap();
    value.parse::<f64>().unwrap_or_else(|_| panic!("{line}"));
    let (name, labels) = series.split_once('{').unwrap_or((series, "}"));
    let suffix =
        name.strip_prefix(family).unwrap_or_else(|| panic!("{line} does not belong to {family}"));
    let allowed: &[&str] = match kind {
        "counter" => &["_total"],
        "histogram" => &["_bucket", "_sum", "_count"],
        _ => &[""],
    };
    assert!(allowed.contains(&suffix), "the suffix in {line} is not allowed for a {kind}");
    assert!(labels.ends_with('}') && !labels.contains("product="), "{line}");
}

#[test]
fn the_statistics_are_one_json_object() {
    let ops = OpsFixture::open(&[]);
    fill_metrics(&ops.metrics);
    let (status, body) = ops.get("/stats");
    let stats: Stats = serde_json::from_str(&body).unwrap();
    assert_eq!(status, 200);
    assert_eq!(
        (stats.node.node, stats.node.role.as_str(), stats.node.condition.as_str()),
        (1, "leader", "starting")
    );
    assert_eq!(stats.node.cluster, format!("{:032x}", 7));
    assert_eq!((stats.ledger.free, stats.ledger.conservation_error), (7, 1));
    assert_eq!(stats.answers["hold_purchase"]["reserved"], 2);
    assert_eq!((stats.rejections["user_rate"], stats.rejections.len()), (2, 5));
    assert_eq!((stats.ledger.sales, stats.ledger.bans), (3, 4));
    assert_eq!(stats.latency.fsync.count, 1);
    assert!((stats.latency.fsync.p50_seconds - 0.000_12).abs() < 0.000_03);
}

#[test]
fn the_figures_of_a_new_node_are_current_as_soon_as_it_is_ready() {
    let server = TestServer::start();
    let address = server.ops_address().to_string();
    let deadline = Instant::now() + TIMEOUT;
    let stats = loop {
        let (_, body) = http_client::get(&address, "/stats", TIMEOUT).unwrap();
        let stats: Stats = serde_json::from_str(&body).unwrap();
        if stats.node.condition == "ready" {
            break stats;
        }
        assert!(Instant::now() < deadline, "the node is not ready: {body}");
    };
    // Before the first log entry, ledger time is 0, which is the year 1970. Figures from that
    // moment would show a lag of decades.
    assert!(stats.ledger.lag_seconds < 1e6, "a lag of {} s", stats.ledger.lag_seconds);
}

#[test]
fn one_connection_carries_one_request() {
    let ops = OpsFixture::open(&[]);
    let mut stream = ops.connect();
    stream.write_all(b"GET /healthz HTTP/1.1\r\nHost: localhost\r\n\r\n").unwrap();
    let mut answer = String::new();
    stream.read_to_string(&mut answer).unwrap();
    assert!(answer.to_lowercase().contains("\r\nconnection: close\r\n"), "{answer}");
}

#[test]
fn an_endless_request_is_aborted() {
    let ops = OpsFixture::open(&[("ops.request_timeout", "1m")]);
    let mut stream = ops.connect();
    stream.write_all(b"GET /healthz HTTP/1.1\r\nX: ").unwrap();
    // The server reads on for a moment, and then closes the connection.
    while stream.write_all(&[b'x'; 1024]).is_ok() {
        std::thread::sleep(Duration::from_millis(1));
    }
    assert_eq!(ops.get("/healthz").0, 200);
}

#[test]
fn a_silent_connection_times_out_and_frees_its_slot() {
    let ops = OpsFixture::open(&[("ops.connections_max", "1"), ("ops.request_timeout", "100ms")]);
    let mut silent = ops.connect();
    silent.write_all(b"GET /healthz HTTP/1.1\r\n").unwrap();
    // The only connection slot is in use. This request waits in the backlog until the silent
    // connection times out.
    assert_eq!(ops.get("/healthz").0, 200);
    assert_eq!(silent.read(&mut [0; 64]).unwrap_or(0), 0, "the silent connection was closed");
}

#[test]
fn an_address_in_use_is_reported() {
    let ops = OpsFixture::open(&[]);
    let address = ops.server.address().to_string();
    let config = Config::load(&ConfigArgs::default().with("ops.listen", &address)).unwrap();
    let error = OpsServer::start(&config.ops, None, ops.access, Metrics::new(), NodeHealth::new())
        .unwrap_err();
    assert!(matches!(error, OpsError::Listen { .. }));
    assert!(error.to_string().contains(&address) && error.to_string().contains("--ops"), "{error}");
}

#[test]
fn dropping_the_server_frees_the_port() {
    let ops = OpsFixture::open(&[]);
    let address = ops.server.address();
    drop(ops.server);
    assert!(TcpStream::connect(address).is_err());
}
