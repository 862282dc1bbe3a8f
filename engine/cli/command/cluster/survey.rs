//! Reads the statistics of several nodes at once, and merges their problems.

use std::cmp::Reverse;
use std::io::Read;
use std::thread;
use std::time::Duration;

use serde_json::{Value as Json, json};
use sluice_server::metrics::services::ServiceStats;
use sluice_server::metrics::stats::Stats;
use sluice_server::ops::setup::NodeSetup;

use super::diagnosis::{StatusProblem, find_problems};
use crate::command::credentials::CredentialArgs;
use crate::command::input::arguments::OpsAddress;
use crate::command::ops_client::OpsClient;
use crate::command::output::{CommandError, Exit};

/// Maximum size of a response, in bytes. `/stats` needs at most half of it.
const RESPONSE_BYTES_MAX: u64 = 1 << 20;

/// The answers of the ops ports of one cluster.
pub(super) struct NodeSurvey<'a> {
    pub(super) credentials: &'a CredentialArgs,
    pub(super) deadline: Duration,
    /// At least one. The leader is first if it has answered.
    pub(super) nodes: Vec<SurveyedNode>,
    /// One for each address without an answer.
    pub(super) failures: Vec<CommandError>,
    asked: Vec<OpsAddress>,
}

pub(super) struct SurveyedNode {
    ops: OpsAddress,
    pub(super) stats: Stats,
}

impl<'a> NodeSurvey<'a> {
    /// Fails if no node answers, or if the nodes belong to different clusters.
    pub(super) fn take(
        addresses: &[OpsAddress],
        credentials: &'a CredentialArgs,
        deadline: Duration,
    ) -> Result<Self, CommandError> {
        let mut survey = Self {
            credentials,
            deadline,
            nodes: Vec::new(),
            failures: Vec::new(),
            asked: addresses.to_vec(),
        };
        for answer in survey.ask(addresses) {
            match answer {
                Ok(node) => survey.add(node)?,
                Err(error) => survey.failures.push(error),
            }
        }
        if survey.nodes.is_empty() {
            // A refused token says more than a node that is down.
            let first = survey.failures.into_iter().min_by_key(|it| it.exit() != Exit::Usage);
            return Err(first.expect("there is at least the default address"));
        }
        Ok(survey)
    }

    /// Looks for the members that no address has named: on their hosts, at the same port. Nodes do
    /// not know each other's ops ports, so a member can stay missing.
    pub(super) fn find_other_members(&mut self) {
        let model = &self.nodes[0].ops;
        let port = model.address.rsplit(':').next().unwrap_or_default();
        let members = self.main().cluster.members.iter();
        let addresses: Vec<_> = members
            .filter(|member| member.connected && !self.has(member.node))
            .filter_map(|member| member.client_address.as_ref()?.rsplit_once(':'))
            .map(|(host, _)| OpsAddress { address: format!("{host}:{port}"), ..model.clone() })
            .filter(|ops| !self.asked.contains(ops))
            .collect();
        for node in self.ask(&addresses).into_iter().flatten() {
            // A node of another cluster is not the member.
            let _ = self.add(node);
        }
    }

    /// The statistics of the node that knows the most.
    pub(super) fn main(&self) -> &Stats {
        &self.nodes[0].stats
    }

    pub(super) fn services(&self) -> &[ServiceStats] {
        self.main().services.as_deref().unwrap_or_default()
    }

    /// Lets the leader forget the ended services of a kind, and returns their number.
    pub(super) fn forget_services(&mut self, kind: &str) -> Result<u64, CommandError> {
        self.find_other_members();
        if self.main().services.is_none() {
            let message = "no leader takes reports: wait for the election, or upgrade the nodes";
            return Err(CommandError::new(Exit::Unavailable, "unavailable", message));
        }
        let client = OpsClient::new(&self.nodes[0].ops, self.credentials, self.deadline)?;
        let body = client.post("/reports/forget", &json!({ "kind": kind }))?;
        let answer: Json =
            serde_json::from_reader(body.take(RESPONSE_BYTES_MAX)).unwrap_or_default();
        answer["services"].as_u64().ok_or_else(|| client.unavailable("the response has no result"))
    }

    pub(super) fn has(&self, node: u64) -> bool {
        self.nodes.iter().any(|it| it.stats.node.node == node)
    }

    /// The problems of the main node, and as warnings those that only another one reports.
    pub(super) fn problems(&self) -> Vec<StatusProblem> {
        let mut all = find_problems(self.main());
        for SurveyedNode { ops, stats } in &self.nodes[1..] {
            for StatusProblem { text, .. } in find_problems(stats) {
                if !all.iter().any(|known| known.text == text) {
                    all.push(StatusProblem::warning(format!("{}: {text}", ops.address)));
                }
            }
        }
        all
    }

    pub(super) fn read_setup(&self, node: &SurveyedNode) -> Result<NodeSetup, CommandError> {
        let client = OpsClient::new(&node.ops, self.credentials, self.deadline)?;
        serde_json::from_reader(client.get("/setup")?.take(RESPONSE_BYTES_MAX))
            .map_err(|error| client.unavailable(format!("the response is not a set-up: {error}")))
    }

    fn ask(&self, addresses: &[OpsAddress]) -> Vec<Result<SurveyedNode, CommandError>> {
        thread::scope(|scope| {
            let threads: Vec<_> =
                addresses.iter().map(|ops| scope.spawn(move || self.read_stats(ops))).collect();
            threads.into_iter().map(|it| it.join().expect("a request does not panic")).collect()
        })
    }

    fn read_stats(&self, ops: &OpsAddress) -> Result<SurveyedNode, CommandError> {
        let client = OpsClient::new(ops, self.credentials, self.deadline)?;
        let stats = serde_json::from_reader(client.get("/stats")?.take(RESPONSE_BYTES_MAX))
            .map_err(|error| {
                client.unavailable(format!("the response is not a status: {error}"))
            })?;
        Ok(SurveyedNode { ops: ops.clone(), stats })
    }

    fn add(&mut self, new: SurveyedNode) -> Result<(), CommandError> {
        // A node that is starting has the id 0, and no cluster.
        let own = &new.stats.node;
        for known in self.nodes.iter().filter(|it| own.node != 0 && it.stats.node.node != 0) {
            if known.stats.node.cluster != own.cluster {
                let message = format!(
                    "{} and {} belong to different clusters: give --ops the nodes of one",
                    known.ops.address, new.ops.address
                );
                return Err(CommandError::new(Exit::Usage, "clusters", message));
            }
            if known.stats.node.node == own.node {
                return Ok(());
            }
        }
        self.nodes.push(new);
        self.nodes.sort_by_key(|it| {
            let node = &it.stats.node;
            (node.leader == 0, Reverse(node.term), node.leader != node.node)
        });
        Ok(())
    }
}
