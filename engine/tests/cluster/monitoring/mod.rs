//! Tests that the alert rules and the Grafana dashboard in `docs/monitoring` match the metrics of a
//! real cluster.
//!
//! Deliberately not here: how Grafana draws the dashboard.

mod files;
mod prometheus;

use std::thread::sleep;
use std::time::{Duration, Instant};

use serde_json::{Value, json};
use sluice_client::Client;
use sluice_server::http_client::{self, OpsCredentials};
use sluice_server::metrics::services::{ServiceKind, ServiceReport, ServiceState};
use sluice_testkit::harness::{ClusterHarness, TIMEOUT, run, seed};

use self::files::{MetricQuery, alerts, between, panel_queries, read};
use crate::sales::{apply, expect};
use crate::statements::ops_address;

/// Starts three nodes with a drop, a room with a beacon, a group, a sold and a cancelled order, and
/// reports. Returns them with their ops addresses.
async fn start_shop() -> (ClusterHarness, Vec<String>) {
    let harness = ClusterHarness::start(seed(), &[]).await;
    let drop = "drop = 'drop'\nopens = '2037-01-15T10:00Z'\nproducts.43.stock = 5
        waiting_room = { list_closes = '6d', beacon = 'drand-quicknet' }";
    apply(&harness.url, None, drop);
    expect(&harness, "group create orders", (0, "created"));
    expect(&harness, "product put 42 --stock 5", (0, "done"));
    let held = expect(&harness, "cart hold A 42 --user 1", (0, "reserved"));
    let reference = held["reference"].as_str().unwrap();
    expect(&harness, &format!("payment settle {reference} pay-1"), (0, "sold"));
    expect(&harness, "cart hold B 42 --user 2", (0, "reserved"));
    expect(&harness, "cancel B#1", (0, "cancelled"));
    let nodes: Vec<String> = harness.cluster.ids().map(|id| ops_address(&harness, id)).collect();
    let stages = json!([{ "name": "joined", "count": 1 }]);
    for node in &nodes {
        send_report(node, "reconciliation", &json!({ "source": "shop", "result": "equal" }));
        send_report(node, "funnel", &json!({ "source": "shop", "stages": stages }));
    }
    let client = Client::connect(&harness.cluster.url()).await.unwrap().with_deadline(TIMEOUT);
    let mut backup = ServiceReport::starting(ServiceKind::Backup, "");
    for state in [ServiceState::Running, ServiceState::Failed] {
        backup.state = state;
        client.report_health(&backup.to_item()).await.unwrap();
    }
    (harness, nodes)
}

fn send_report(node: &str, kind: &str, report: &Value) {
    let path = format!("/reports/{kind}");
    let sent = OpsCredentials::default().post_json(node, &path, &report.to_string(), TIMEOUT);
    assert_eq!(sent.unwrap().0, 200);
}

/// Describes each metric, label and value that a query names, and that `metrics` does not contain.
fn unknown_names(query: &MetricQuery, metrics: &str) -> Vec<String> {
    let (mut unknown, mut all_series) = (Vec::new(), String::new());
    for selector in query.selectors() {
        let is_of_metric = |line: &&str| line.split(['{', ' ']).next() == Some(selector.metric);
        // After this replacement, each label follows a comma.
        let series = metrics.lines().filter(is_of_metric).collect::<String>().replace('{', ",");
        if series.is_empty() {
            unknown.push(selector.metric.to_owned());
        }
        let conditions = selector.conditions.iter();
        let conditions = conditions.map(|(label, value)| format!(",{label}=\"{value}\""));
        // A value that ends with `.*` is a prefix.
        let exists = |condition: &String| series.contains(condition.trim_end_matches(".*\""));
        unknown.extend(conditions.filter(|condition| !exists(condition)));
        all_series += &series;
    }
    let labels = query.labels().into_iter().map(|label| format!(",{label}="));
    unknown.extend(labels.filter(|label| !all_series.contains(label)));
    unknown.iter().map(|name| format!("{}: {}", query.name, name.trim_matches(','))).collect()
}

mod thorough {
    use super::*;

    #[test]
    fn the_rules_and_the_dashboard_name_only_metrics_and_labels_that_exist() {
        run(async {
            let (harness, nodes) = start_shop().await;
            let queries: Vec<_> = alerts().into_iter().chain(panel_queries()).collect();
            let scrape = |node: &String| http_client::get(node, "/metrics", TIMEOUT).unwrap().1;
            let find_unknown = || {
                let metrics: String = nodes.iter().map(scrape).collect();
                queries.iter().flat_map(|query| unknown_names(query, &metrics)).collect()
            };
            wait_until_empty("names that no node exports", find_unknown);

            let awaited = "sluice_line_beacon_awaited_time_seconds{sale=\"drop\"} ";
            let beacon_seconds = || {
                let metrics = scrape(&nodes[0]);
                metrics.lines().find_map(|line| line.strip_prefix(awaited)?.parse::<u64>().ok())
            };
            let seconds = harness.wait_until("the line on the first node", beacon_seconds).await;
            let list_closes = 2_115_108_000;
            assert!((list_closes..list_closes + 60).contains(&seconds), "{seconds}");

            let lacks_problem = |node: &&String| !scrape(node).contains("code=\"service_failed\"");
            let uninformed = || nodes.iter().filter(lacks_problem).cloned().collect();
            wait_until_empty("nodes without the failed backup", uninformed);
            harness.transfer_leadership(harness.leader().await % 3 + 1).await;
            wait_until_empty("nodes that have lost it with the leader", uninformed);
        });
    }

    #[test]
    fn the_check_of_names_finds_each_kind_of_mistake() {
        let query = MetricQuery {
            name: "q".to_owned(),
            expression: r#"sum by (kind, sort) (sluice_a{kind=~"x|y|x.*|z.*"}) / on (id) sluice_b"#
                .to_owned(),
            template: "{{ $labels.kind }} {{name}}".to_owned(),
        };
        let unknown = unknown_names(&query, "sluice_a{kind=\"x\"} 1\nsluice_b_total 1\n");
        assert_eq!(
            unknown,
            ["q: kind=\"y\"", "q: kind=\"z.*\"", "q: sluice_b", "q: sort=", "q: id=", "q: name="]
        );
    }

    #[test]
    fn each_alert_has_a_severity_a_summary_a_runbook_and_a_unit_test() {
        let unit_tests = read("docs/monitoring/alerts-test.yml");
        for MetricQuery { name, template, .. } in alerts() {
            assert!(
                unit_tests.contains(&format!("alertname=\"{name}\"")),
                "{name} has no unit test"
            );
            let severity = between(&template, "severity: ", "\n");
            assert!(["critical", "warning"].contains(&severity), "{name}: {severity}");
            assert!(between(&template, "summary: ", "runbook: ").trim().ends_with('.'), "{name}");
            let (page, anchor) = between(&template, "runbook: ", "\n").split_once('#').unwrap();
            let is_target = |heading: &str| {
                let words = heading.trim_start_matches('#').trim().to_lowercase().replace(' ', "-");
                words.chars().filter(|c| c.is_alphanumeric() || *c == '-').eq(anchor.chars())
            };
            let has_heading =
                read(page).lines().filter(|line| line.starts_with('#')).any(is_target);
            assert!(has_heading, "{name}: {page} has no heading {anchor}");
        }
    }

    #[test]
    fn each_alarm_of_the_manual_has_a_rule() {
        let (manual, alerts) = (read("docs/reference/node.md"), alerts());
        let alarms: Vec<&str> = between(&manual, "## Alarms", "\n## ").split("- **`").collect();
        assert!(alarms.len() > 20, "only {} alarms were found", alarms.len());
        for selector in alarms[1..].iter().map(|alarm| alarm.split('`').next().unwrap()) {
            assert!(alerts.iter().any(|alert| alert.expression.contains(selector)), "{selector}");
        }
    }
}

/// Waits until `find` returns nothing. A node samples some metrics only twice a second.
fn wait_until_empty(what: &str, find: impl Fn() -> Vec<String>) {
    let started = Instant::now();
    loop {
        let is_last = started.elapsed() > 2 * TIMEOUT;
        let found = find();
        if found.is_empty() {
            return;
        }
        assert!(!is_last, "{what}: {found:#?}");
        sleep(Duration::from_millis(200));
    }
}
