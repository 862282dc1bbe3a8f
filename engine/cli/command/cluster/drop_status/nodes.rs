//! Checks that each member has answered, is well, and has the same accounts.

use std::collections::BTreeSet;

use sluice_server::ops::setup::NodeSetup;

use super::report::{DropFinding, some_names};
use crate::command::cluster::survey::NodeSurvey;
use crate::command::output::{CommandError, count_of};

const HTTP_NOT_FOUND: u16 = 404;

/// With fewer nodes, one failure stops the cluster.
const NODES_MIN: usize = 3;

/// What the nodes say about their set-up, each with its id.
pub(super) struct ClusterSetup {
    /// The leader is first, if it is among them.
    pub(super) nodes: Vec<(u64, NodeSetup)>,
    /// The records that the ledger has now.
    pub(super) records: u64,
    failures: Vec<(u64, CommandError)>,
    /// The members that have not answered at all.
    unreached: Vec<u64>,
}

impl ClusterSetup {
    pub(super) fn read(survey: &NodeSurvey<'_>) -> Self {
        let members = survey.main().cluster.members.iter().map(|member| member.node);
        let mut all = Self {
            nodes: Vec::new(),
            records: survey.main().ledger.records,
            failures: Vec::new(),
            unreached: members.filter(|node| !survey.has(*node)).collect(),
        };
        for node in &survey.nodes {
            let id = node.stats.node.node;
            match survey.read_setup(node) {
                Ok(setup) => all.nodes.push((id, setup)),
                Err(error) => all.failures.push((id, error)),
            }
        }
        all
    }

    pub(super) fn retention_ms(&self) -> u64 {
        self.nodes.first().map_or(u64::MAX, |(_, setup)| setup.retention_ms)
    }

    /// The finding of a check that needs all members, if one is missing.
    pub(super) fn gap(&self) -> Option<DropFinding> {
        let missing = self.failures.iter().map(|(node, _)| node).chain(&self.unreached);
        let names: Vec<_> = missing.map(|node| format!("node {node}")).collect();
        let text = format!("Not checked on {}.", some_names(&names));
        (!names.is_empty()).then(|| DropFinding::unknown("node_not_read", text))
    }
}

pub(super) fn check_nodes(survey: &NodeSurvey<'_>, setup: &ClusterSetup) -> Vec<DropFinding> {
    let problems = survey.problems().into_iter();
    let mut findings: Vec<_> =
        problems.map(|problem| DropFinding::error("node_problem", problem.text)).collect();
    findings.extend(survey.failures.iter().map(DropFinding::failed));
    for node in &setup.unreached {
        let text = format!("Node {node} has not answered. Check that --ops names its ops port.");
        findings.push(DropFinding::unknown("node_not_read", text));
    }
    for (node, error) in &setup.failures {
        findings.push(if error.json()["status"] == HTTP_NOT_FOUND {
            let text = format!("Node {node} runs a release without these checks. Upgrade it.");
            DropFinding::unknown("older_node", text)
        } else {
            DropFinding::failed(error)
        });
    }
    if findings.is_empty() {
        findings.push(count_nodes(survey.nodes.len()));
    }
    findings
}

pub(super) fn check_accounts(survey: &NodeSurvey<'_>, setup: &ClusterSetup) -> Vec<DropFinding> {
    const ADVICE: &str = "Copy the right accounts file to all nodes.";
    let mut findings = Vec::from_iter(setup.gap());
    for error in survey.failures.iter().filter(|it| it.is("token_refused") || it.is("forbidden")) {
        let text = format!("Only some nodes accept your account. {}. {ADVICE}", error.line());
        findings.push(DropFinding::error("accounts_differ", text));
    }
    let Some(((first, model), others)) = setup.nodes.split_first() else { return findings };
    for (node, other) in others {
        let names: BTreeSet<_> = model.accounts.keys().chain(other.accounts.keys()).collect();
        let differs = |name: &&String| model.accounts.get(*name) != other.accounts.get(*name);
        let differing: Vec<_> = names.into_iter().filter(differs).collect();
        if !differing.is_empty() {
            let names = some_names(&differing);
            let text =
                format!("Nodes {first} and {node} differ in the accounts: {names}. {ADVICE}");
            findings.push(DropFinding::error("accounts_differ", text));
        }
    }
    if findings.is_empty() {
        findings.push(count_accounts(model.accounts.len() as u64));
    }
    findings
}

fn count_nodes(count: usize) -> DropFinding {
    if count < NODES_MIN {
        return DropFinding::hint("few_nodes", "One failure stops the drop. Run three nodes.");
    }
    DropFinding::ok(format!("All {count} nodes are well."))
}

fn count_accounts(count: u64) -> DropFinding {
    if count == 0 {
        return DropFinding::hint("no_accounts", "Each client may do everything. Add accounts.");
    }
    DropFinding::ok(format!("All nodes have the same {}.", count_of(count, "account")))
}
