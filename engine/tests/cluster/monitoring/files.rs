//! Reads the alert rules and the Grafana dashboard in `docs/monitoring`.
//!
//! This is not a parser of YAML or PromQL. It relies on the layout of these files, and `promtool`
//! checks their syntax.

use std::fs;
use std::path::{Path, PathBuf};

use serde_json::Value;

/// The job under which the tests scrape a cluster.
pub const JOB: &str = "sluice";

/// An expression, and the text in which its labels appear: a legend or a summary.
pub struct MetricQuery {
    pub name: String,
    pub expression: String,
    pub template: String,
}

/// A metric in an expression, and its conditions: a label, and one value that is named for it.
pub struct MetricSelector<'a> {
    pub metric: &'a str,
    pub conditions: Vec<(&'a str, &'a str)>,
}

/// The full path of a file of the repository.
pub fn path_of(file: &str) -> PathBuf {
    Path::new(env!("CARGO_MANIFEST_DIR")).parent().unwrap().join(file)
}

pub fn read(file: &str) -> String {
    fs::read_to_string(path_of(file)).unwrap_or_else(|error| panic!("{file}: {error}"))
}

/// The text between two marks.
pub fn between<'a>(text: &'a str, start: &str, end: &str) -> &'a str {
    let found = text.split_once(start).and_then(|(_, rest)| rest.split_once(end));
    found.unwrap_or_else(|| panic!("no {start:?} and {end:?} in {text}")).0
}

/// All rules. The template of a rule contains its labels and annotations, without the
/// variable for the result of its expression.
pub fn alerts() -> Vec<MetricQuery> {
    let text = read("docs/monitoring/alerts.yml");
    let alert = |rule: &str| MetricQuery {
        name: rule.lines().next().unwrap().to_owned(),
        expression: between(rule, "expr:", "labels:").to_owned(),
        template: rule.split_once("labels:").unwrap().1.replace("$value", ""),
    };
    let alerts: Vec<_> = text.split("- alert: ").skip(1).map(alert).collect();
    assert!(alerts.len() > 30, "only {} rules were found", alerts.len());
    alerts
}

/// The queries of all panels, with values for the variables of Grafana.
pub fn panel_queries() -> Vec<MetricQuery> {
    let text = read("docs/monitoring/grafana-dashboard.json");
    let dashboard: Value = serde_json::from_str(&text).unwrap();
    let mut queries = Vec::new();
    for panel in dashboard["panels"].as_array().unwrap().iter().filter(|p| p["type"] != "row") {
        for target in panel["targets"].as_array().unwrap() {
            let expression = target["expr"].as_str().unwrap();
            assert_eq!(target["datasource"]["uid"], "${datasource}", "{expression}");
            let selectors = expression.matches("sluice_").count();
            assert_eq!(expression.matches("{job=\"$job\"").count(), selectors, "{expression}");
            queries.push(MetricQuery {
                name: panel["title"].as_str().unwrap().to_owned(),
                expression: expression.replace("$job", JOB).replace("$__rate_interval", "5m"),
                template: target["legendFormat"].as_str().unwrap().to_owned(),
            });
        }
    }
    assert!(queries.len() > 30, "only {} queries were found", queries.len());
    queries
}

impl MetricQuery {
    /// The metrics of Sluice in the expression. A pattern must be a list such as `a|b`.
    pub fn selectors(&self) -> Vec<MetricSelector<'_>> {
        let selector = |(start, _)| {
            let text: &str = &self.expression[start..];
            let (metric, rest) = text.split_at(text.find(is_separator).unwrap_or(text.len()));
            let list = if rest.starts_with('{') { between(rest, "{", "}") } else { "" };
            let conditions = list.split_terminator(',').flat_map(|condition| {
                let label = condition.split(is_separator).next().unwrap();
                between(condition, "\"", "\"").split('|').map(move |value| (label, value))
            });
            let conditions = conditions.filter(|(label, _)| *label != "job").collect();
            MetricSelector { metric, conditions }
        };
        self.expression.match_indices("sluice_").map(selector).collect()
    }

    /// The labels by which the expression groups or matches, and those in the template. Prometheus
    /// adds `job` and `instance` itself, so they are omitted.
    pub fn labels(&self) -> Vec<&str> {
        let (expression, template) = (&self.expression, &self.template);
        let places =
            [(expression, " by (", ')'), (expression, " on (", ')'), (template, "{{", '}')];
        let lists = places.into_iter().flat_map(|(text, start, end)| {
            text.split(start).skip(1).map(move |rest| rest.split(end).next().unwrap())
        });
        let words = lists.flat_map(|list| list.split(is_separator));
        words.filter(|word| !["", "labels", "job", "instance"].contains(word)).collect()
    }
}

fn is_separator(letter: char) -> bool {
    !letter.is_ascii_alphanumeric() && letter != '_'
}
