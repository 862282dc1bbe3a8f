//! Generates the pages in `docs/reference` that list commands, settings, metrics and routes, and
//! checks that the files are current. With `SLUICE_RECORD=1`, it writes them.
//!
//! A page contains only what the program says about itself, and nothing about the machine.

use std::collections::{BTreeMap, BTreeSet};
use std::path::Path;
use std::{env, fs};

use serde_json::{Value, json};
use sluice_adapter::command::AdapterReply;
use sluice_adapter::http::HttpProblem;
use sluice_protocol::report::ReportStatus;
use sluice_server::http_client::{self, OpsCredentials};
use sluice_server::metrics::services::{ServiceKind, ServiceReport};
use sluice_testkit::command::{sluice_command, succeed};
use sluice_testkit::harness::run;
use sluice_testkit::process::ServingProcess;
use sluice_testkit::resp_client::{RespClient, RespValue};
use sluice_testkit::{TIMEOUT, TestServer, until};

use crate::reference_commands::commands_page;

const RECORD_COMMAND: &str =
    "SLUICE_RECORD=1 cargo test --workspace --test command_line reference::";

/// A single node describes these metrics, but has no samples of them.
const PEER_METRICS: &str = "sluice_peer_";

#[test]
fn the_page_of_commands_is_current() {
    check_page("Commands", &commands_page(&output_of(&["help", "commands"])));
}

#[test]
fn the_page_of_settings_is_current() {
    let text = "Each setting is a key of the configuration file, and a flag of `sluice serve`. The \
                word before the dot is its section in the file. It is also an environment \
                variable: `node.data` is `SLUICE_NODE_DATA`. A flag overrides the variable, which \
                overrides the file. [Values and files](input.md) lists the forms of values.\n";
    // Both outputs have the same order. Only the help shows `auto` instead of a number of threads.
    let (help, file) = (output_of(&["serve", "--help"]), output_of(&["check-config"]));
    let mut keys = file.lines().filter_map(|line| Some(line.split_once(" = ")?.0));
    let mut rows = Vec::new();
    for section in help.split("\n[").skip(1) {
        let (name, entries) = section.split_once("]:").unwrap();
        for entry in entries.split("\n      --").skip(1) {
            let entry = one_line(entry);
            let (flag, rest) = entry.split_at(entry.find('>').unwrap() + 1);
            let (end, rest) = rest.split_once(' ').unwrap();
            let (meaning, default) = rest.rsplit_once(" [default: ").unwrap();
            let (key, flag) =
                (format!("{name}.{}", keys.next().unwrap()), format!("--{flag}{end}"));
            let default = default.strip_suffix(']').unwrap();
            rows.push(row(&[&code(&key), &code(&flag), &code(default), meaning]));
        }
    }
    assert_eq!(keys.next(), None, "the help lacks a setting");
    check_page("Settings", &(text.to_owned() + &table("key|flag|default|meaning", rows)));
}

#[test]
fn the_page_of_metrics_is_current() {
    let text = format!(
        "The ops port exports these metrics at `/metrics`. Each metric that starts with \
         `{PEER_METRICS}` has the label `peer`. [Monitoring](../operate/monitoring.md) explains \
         how to collect them.\n"
    );
    let scrape = scrape_all_metrics();
    let rows = families(&scrape).into_iter().map(|(name, family)| {
        let suffix = if family.kind == "counter" { "_total" } else { "" };
        let labels = list(family.labels().into_iter().map(code));
        row(&[&code(&format!("{name}{suffix}")), family.kind, &labels, family.help])
    });
    check_page("Metrics", &(text + &table("metric|type|labels|meaning", rows)));
}

#[test]
fn the_page_of_routes_is_current() {
    let server = TestServer::start();
    let address = server.http_address().to_string();
    let openapi = http_client::get(&address, "/openapi.json", TIMEOUT).unwrap().1;
    let routes = route_rows(&serde_json::from_str(&openapi).unwrap());
    let statuses = ReportStatus::ALL.iter().map(|&status| {
        let kind = if status.is_error() { "error" } else { "outcome" };
        row(&[&code(status.name()), kind, &http_codes(status), status.description()])
    });
    let mut redis = RespClient::connect(server.redis_address()).unwrap();
    let documents = redis.call("COMMAND DOCS").unwrap();
    let text = format!(
        "## HTTP routes\n\nFields in brackets are optional, and `?` marks a query parameter. \
         `/openapi.json` describes each field, and [HTTP and JSON](http.md) has the rules.\n{}\
         \n## Redis commands\n\n[The Redis port](redis.md) explains the arguments.\n{}\
         \n## Statuses\n\nBoth ports use these names. An *outcome* is an answer of the engine, and \
         an *error* means that there is none. [Responses](http.md#responses) says when a status \
         has which of several HTTP codes.\n{}",
        table("route|fields|effect", routes),
        table("command|effect", documents.elements().chunks(2).map(redis_row)),
        table("status|kind|HTTP|meaning", statuses),
    );
    check_page("Routes", &text);
}

/// Compares a page with its file, whose name is the title in lower case.
fn check_page(title: &str, text: &str) {
    let page = format!("# {title}\n\nDo not edit: `{RECORD_COMMAND}` writes this page.\n\n{text}");
    let name = format!("docs/reference/{}.md", title.to_lowercase());
    let path = Path::new(env!("CARGO_MANIFEST_DIR")).join("..").join(&name);
    if env::var_os("SLUICE_RECORD").is_some() {
        fs::write(&path, &page).unwrap();
    }
    let file = fs::read_to_string(&path).unwrap_or_default();
    let [wanted, found] = [&page, &file].map(|text| text.lines().collect::<BTreeSet<_>>());
    let (new, gone) = (&wanted - &found, &found - &wanted);
    assert!(
        page == file,
        "{name} is out of date.\nnew: {new:#?}\ngone: {gone:#?}\nRun: {RECORD_COMMAND}"
    );
}

fn output_of(arguments: &[&str]) -> String {
    succeed(sluice_command().args(arguments).env_clear())
}

/// The lines of one metric in a scrape.
struct MetricFamily<'a> {
    kind: &'a str,
    help: &'a str,
    samples: Vec<&'a str>,
}

impl MetricFamily<'_> {
    /// The names of the labels, without that of the buckets of a histogram.
    fn labels(&self) -> BTreeSet<&str> {
        let pairs = self.samples.iter().flat_map(|sample| sample.split(['{', ',']).skip(1));
        let names = pairs.filter_map(|pair| Some(pair.split_once('=')?.0));
        names.filter(|name| *name != "le").collect()
    }
}

fn families(scrape: &str) -> BTreeMap<&str, MetricFamily<'_>> {
    let parts = scrape.split("# HELP ").skip(1).map(|part| {
        let mut lines = part.lines();
        let (name, help) = lines.next().unwrap().split_once(' ').unwrap();
        let kind = lines.next().unwrap().rsplit(' ').next().unwrap();
        let samples = lines.filter(|line| !line.starts_with('#')).collect();
        (name, MetricFamily { kind, help, samples })
    });
    parts.collect()
}

/// Gives a node one of everything that has metrics, because only samples show the labels.
fn scrape_all_metrics() -> String {
    let directory = tempfile::tempdir().unwrap();
    let node = ServingProcess::start(&directory.path().join("data"));
    let file = directory.path().join("drop.toml");
    fs::write(&file, "drop = 'drop'\nproducts.1.stock = 1\nwaiting_room = {}").unwrap();
    for line in [&format!("apply {}", file.display()), "group create orders"] {
        let (exit, object) = node.run_command(&format!("{line} --deadline 60s"));
        assert_eq!(exit, 0, "{line}: {object}");
    }
    let ops = node.ops.trim_start_matches("http://");
    for (kind, report) in [
        ("reconciliation", json!({ "source": "shop", "result": "equal" })),
        ("funnel", json!({ "source": "shop", "stages": [{ "name": "joined", "count": 1 }] })),
    ] {
        let (path, report) = (format!("/reports/{kind}"), report.to_string());
        let sent = OpsCredentials::default().post_json(ops, &path, &report, TIMEOUT);
        assert_eq!(sent.unwrap().0, 200);
    }
    run(async {
        let client = sluice_client::Client::connect(&node.url).await.unwrap();
        let mut door = ServiceReport::starting(ServiceKind::Door, "");
        door.certificate_until_ms = Some(1);
        client.with_deadline(TIMEOUT).report_health(&door.to_item()).await.unwrap();
    });
    let mut scrape = String::new();
    run(until("a sample of each metric", async || {
        scrape = http_client::get(ops, "/metrics", TIMEOUT).unwrap().1;
        let mut families = families(&scrape).into_iter();
        families.all(|(name, family)| name.starts_with(PEER_METRICS) || !family.samples.is_empty())
    }));
    scrape
}

fn route_rows(openapi: &Value) -> Vec<String> {
    let mut rows = BTreeMap::new();
    for (path, methods) in openapi["paths"].as_object().unwrap() {
        for (method, operation) in methods.as_object().unwrap() {
            let route = code(&format!("{} {path}", method.to_uppercase()));
            let summary = operation["summary"].as_str().unwrap();
            rows.insert((path, method), row(&[&route, &request_fields(operation), summary]));
        }
    }
    rows.into_values().collect()
}

/// The headers, the query parameters and the fields of the body. The required ones come first.
fn request_fields(operation: &Value) -> String {
    let mut fields = BTreeSet::new();
    let mut add = |name: &str, is_required: bool, schema: &Value| {
        let default = schema.get("default").map(|value| format!("={value}")).unwrap_or_default();
        let field = code(&format!("{name}{default}"));
        fields.insert((!is_required, if is_required { field } else { format!("[{field}]") }));
    };
    for parameter in operation["parameters"].as_array().unwrap() {
        let name = match (parameter["in"].as_str().unwrap(), parameter["name"].as_str().unwrap()) {
            ("path", _) => continue,
            ("query", name) => format!("?{name}"),
            (_, name) => name.to_owned(),
        };
        add(&name, parameter["required"] == true, &parameter["schema"]);
    }
    let body = &operation["requestBody"]["content"]["application/json"]["schema"];
    for (name, schema) in body["properties"].as_object().into_iter().flatten() {
        add(name, body["required"].as_array().unwrap().contains(&json!(name)), schema);
    }
    list(fields.into_iter().map(|(_, field)| field))
}

/// The port knows only the code of a problem. Whether a status is a success depends on the request.
fn http_codes(status: ReportStatus) -> String {
    let problem = HttpProblem::from(AdapterReply::from(status)).document()["status"].to_string();
    match status.name() {
        "done" | "reserved" | "joined" | "admitted" | "parked" | "gap" | "sold" | "waiting" => {
            "200".to_owned()
        }
        "confirmed" | "cancelled" | "expired" | "refused" | "tombstone" | "queueing" | "paid"
        | "not_held" => {
            format!("200, {problem}")
        }
        "invalid" => format!("400, 404, 405, {problem}, 413, 414, 415, 431"),
        _ => problem,
    }
}

/// Converts a name and its description in the reply to `COMMAND DOCS`.
fn redis_row(pair: &[RespValue]) -> String {
    let mut synopsis = pair[0].text().to_uppercase();
    for argument in pair[1].field("arguments").elements() {
        let name = argument.field("name").text();
        let is_optional = argument.elements().iter().any(|word| word.status() == "optional");
        synopsis += &if is_optional { format!(" [{name}]") } else { format!(" {name}") };
    }
    row(&[&code(&synopsis), pair[1].field("summary").text()])
}

/// A table after an empty line. `|` separates the headings.
fn table(headings: &str, rows: impl IntoIterator<Item = String>) -> String {
    let headings: Vec<_> = headings.split('|').collect();
    let rows: String = rows.into_iter().collect();
    format!("\n{}|{}\n{rows}", row(&headings), "---|".repeat(headings.len()))
}

fn row(cells: &[&str]) -> String {
    let cells: Vec<_> = cells.iter().map(|cell| cell.replace('|', "\\|")).collect();
    format!("| {} |\n", cells.join(" | "))
}

fn list(items: impl Iterator<Item = String>) -> String {
    items.collect::<Vec<_>>().join(", ")
}

fn code(text: &str) -> String {
    format!("`{text}`")
}

/// Removes the line breaks and the indentation of a help.
fn one_line(text: &str) -> String {
    text.split_whitespace().collect::<Vec<_>>().join(" ")
}
