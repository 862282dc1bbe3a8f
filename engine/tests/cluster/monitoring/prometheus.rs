//! Checks the alert rules and the queries of the dashboard with the programs of Prometheus.

use std::fs::{self, File};
use std::path::Path;
use std::process::{Command, Stdio};

use serde_json::{Value, json};
use sluice_server::http_client;
use sluice_testkit::command::text_of;
use sluice_testkit::harness::{TIMEOUT, run};
use sluice_testkit::process::TestProcess;

use super::files::{JOB, MetricQuery, alerts, panel_queries, path_of};
use super::{start_shop, wait_until_empty};

fn promtool(command: &str, file: &Path) {
    let (code, text) = text_of(Command::new("promtool").args([command, "rules"]).arg(file));
    assert!(code == 0 && text.contains("SUCCESS"), "{text}");
}

mod thorough {
    use super::*;

    #[test]
    #[ignore = "needs promtool: apt-get install --no-install-recommends prometheus"]
    fn promtool_accepts_the_rules_their_unit_tests_and_the_queries_of_the_dashboard() {
        promtool("check", &path_of("docs/monitoring/alerts.yml"));
        promtool("test", &path_of("docs/monitoring/alerts-test.yml"));
        let as_rule = |(number, query): (usize, MetricQuery)| json!({ "record": format!("panel:query{number}"), "expr": query.expression });
        let rules: Vec<Value> = panel_queries().into_iter().enumerate().map(as_rule).collect();
        // JSON is valid YAML.
        let file = tempfile::NamedTempFile::new().unwrap();
        fs::write(&file, json!({ "groups": [{ "name": "panels", "rules": rules }] }).to_string())
            .unwrap();
        promtool("check", file.path());
    }

    #[test]
    #[ignore = "needs Prometheus: apt-get install --no-install-recommends prometheus"]
    fn a_real_prometheus_has_data_for_each_panel_and_raises_an_alert() {
        run(async {
            let (harness, nodes) = start_shop().await;
            let dir = tempfile::tempdir().unwrap();
            let _prometheus = start_prometheus(dir.path(), &nodes);
            let address = harness.wait_until("Prometheus", || address_when_ready(dir.path())).await;
            let queries = panel_queries();
            wait_until_empty("panels without the expected data", || {
                let is_wrong = |query: &&MetricQuery| {
                    // Some panels hide the rates that are 0, and this cluster is idle.
                    let values = values(&address, query.expression.trim_end_matches(" > 0"));
                    match query.name.as_str() {
                        "Free" => values != ["9"],
                        "Sold" => values != ["1"],
                        _ => values.is_empty(),
                    }
                };
                queries.iter().filter(is_wrong).map(|query| query.expression.clone()).collect()
            });

            // The two other nodes still have an older report with the result `equal`.
            let report = json!({ "source": "shop", "result": "different", "differences": 1 });
            crate::monitoring::send_report(&nodes[0], "reconciliation", &report);
            wait_until_empty("rules in an unexpected state", || {
                let data = api(&address, "rules");
                let groups = data["groups"].as_array().unwrap().iter();
                let rules: Vec<_> = groups.flat_map(|g| g["rules"].as_array().unwrap()).collect();
                assert_eq!(rules.len(), alerts().len());
                let is_wrong = |rule: &&Value| {
                    let must_fire = rule["name"] == "SluiceReconciliationDiffers";
                    rule["health"] != "ok" || must_fire && rule["state"] != "firing"
                };
                rules.into_iter().filter(is_wrong).map(Value::to_string).collect()
            });
        });
    }
}

/// Starts a server that scrapes the nodes and evaluates the rules. It logs to `dir/log`.
fn start_prometheus(dir: &Path, nodes: &[String]) -> TestProcess {
    let config = json!({
        "global": { "scrape_interval": "1s", "evaluation_interval": "1s" },
        "rule_files": [path_of("docs/monitoring/alerts.yml")],
        "scrape_configs": [{ "job_name": JOB, "static_configs": [{ "targets": nodes }] }],
    });
    fs::write(dir.join("config.yml"), config.to_string()).unwrap();
    let mut command = Command::new("prometheus");
    command.args(["--config.file=config.yml", "--storage.tsdb.path=data"]);
    command.arg("--web.listen-address=127.0.0.1:0").current_dir(dir);
    command.stdout(Stdio::null()).stderr(File::create(dir.join("log")).unwrap());
    TestProcess::spawn(&mut command)
}

/// The address of a server, if its log says that it is ready.
fn address_when_ready(dir: &Path) -> Option<String> {
    let log = fs::read_to_string(dir.join("log")).unwrap();
    let (_, rest) = log.split_once("msg=\"Listening on\" address=")?;
    let (address, _) = rest.split_once(char::is_whitespace)?;
    log.contains("Server is ready").then(|| address.to_owned())
}

fn api(address: &str, path: &str) -> Value {
    let (status, body) = http_client::get(address, &format!("/api/v1/{path}"), TIMEOUT).unwrap();
    assert_eq!(status, 200, "{body}");
    serde_json::from_str::<Value>(&body).unwrap()["data"].take()
}

/// The value of each series that an expression returns.
fn values(address: &str, expression: &str) -> Vec<String> {
    let encoded: String = expression.bytes().map(|byte| format!("%{byte:02x}")).collect();
    let data = api(address, &format!("query?query={encoded}"));
    let series = data["result"].as_array().unwrap().iter();
    series.map(|series| series["value"][1].as_str().unwrap().to_owned()).collect()
}
