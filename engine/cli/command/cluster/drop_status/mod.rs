//! `sluice status --drop`: says whether the cluster and its programs are ready for a drop.
//!
//! - `report`: the findings and the verdict. What could not be checked never counts as ready
//! - `nodes`: the nodes and their accounts
//! - `sink`, `door`, `backup`, `ledger`: the checks of these names
//! - `services`: what sinks, doors and backups report about themselves

mod backup;
mod door;
mod ledger;
mod nodes;
mod report;
mod services;
mod sink;

use std::time::Instant;

use clap::Args;
use sluice_client::{Client, Sale};
use sluice_drop::{DropDemand, ProblemSeverity, RoomDoors, SaleReadiness};
use sluice_server::metrics::services::ServiceStats;

use self::nodes::ClusterSetup;
use self::report::{DropCheck, DropFinding, DropReport};
use super::survey::NodeSurvey;
use crate::command::input::arguments::{parse_number, parse_sale};
use crate::command::output::{CommandError, Exit, printer};
use crate::command::server_client::ServerArgs;

/// The flags that belong to `--drop`.
#[derive(Debug, Args)]
pub(super) struct DropStatusArgs {
    /// Say whether everything is ready for this drop
    #[arg(long, value_name = "DROP", value_parser = parse_sale, conflicts_with = "verbose")]
    pub(super) drop: Option<String>,
    /// With --drop, leave out these checks
    #[arg(long, value_name = "CHECK,…", requires = "drop", value_delimiter = ',')]
    skip: Vec<DropCheck>,
    /// With --drop, expect this many held items, paid or not [default: two for each unit]
    #[arg(long, value_name = "N", requires = "drop", value_parser = parse_holds)]
    holds: Option<u64>,
    /// With --drop, use these client ports [default: SLUICE_SERVER, or those that the nodes name]
    #[arg(long, value_name = "HOST:PORT,…", requires = "drop")]
    server: Option<String>,
}

impl DropStatusArgs {
    pub(super) fn run(&self, name: &str, mut survey: NodeSurvey<'_>, as_json: bool) -> Exit {
        let began = Instant::now();
        survey.find_other_members();
        let setup = ClusterSetup::read(&survey);
        let mut report = DropReport::new(name, &self.skip);
        report.add(DropCheck::Nodes, nodes::check_nodes(&survey, &setup));
        report.add(DropCheck::Accounts, nodes::check_accounts(&survey, &setup));
        let servers = self.server.clone().unwrap_or_else(|| client_ports(&survey));
        let remote = ServerArgs::new(&servers, survey.deadline, survey.credentials, as_json);
        let checked = remote.connect_and_run(async |client| {
            check_cluster(&client, &survey)?;
            self.check_drop(&client, name, &setup, survey.services(), &mut report).await
        });
        let sale = match checked {
            Ok(sale) => sale,
            Err(error) if error.is("clusters") || error.is("usage") => {
                return printer::print_result(Err(error), as_json);
            }
            Err(error) => {
                report.add(DropCheck::Drop, vec![unread_drop(error)]);
                None
            }
        };
        if report.wants(DropCheck::Backup) {
            report.add(DropCheck::Backup, backup::check(&survey, &setup, began));
        }
        services::add_findings(&mut report, survey.services(), sale.as_ref());
        report.print(as_json)
    }

    /// Makes the checks that need the client port. Returns the drop, if it exists.
    async fn check_drop(
        &self,
        client: &Client,
        name: &str,
        setup: &ClusterSetup,
        services: &[ServiceStats],
        report: &mut DropReport,
    ) -> Result<Option<Sale>, CommandError> {
        let Some(sale) = client.sale(name).await? else {
            let text = "No drop has this name. Run `sluice apply FILE`, or see `sluice drop list`.";
            report.add(DropCheck::Drop, vec![DropFinding::error("unknown_drop", text)]);
            return Ok(None);
        };
        let readiness = SaleReadiness::read(client, &sale).await?;
        report.add(DropCheck::Drop, drop_findings(&readiness));
        let Some(demand) = DropDemand::read(client, sale.name, setup.retention_ms()).await? else {
            return Ok(Some(sale));
        };
        let failed = |error| vec![DropFinding::failed(&error)];
        report.add(DropCheck::Ledger, ledger::check(setup, &demand, self.holds));
        let findings = sink::check(client, sale.name, &demand, services).await;
        report.add(DropCheck::Sink, findings.unwrap_or_else(failed));
        if report.wants(DropCheck::Door) {
            let findings = door::check(client, sale.name, &demand, services).await;
            report.add(DropCheck::Door, findings.unwrap_or_else(failed));
        }
        Ok(Some(sale))
    }
}

/// If clap read the variable, it would require `--drop` whenever that is set.
fn client_ports(survey: &NodeSurvey<'_>) -> String {
    if let Ok(servers) = std::env::var("SLUICE_SERVER") {
        return servers;
    }
    // A node without a peer port does not name its address.
    let members = survey.main().cluster.members.iter();
    let named: Vec<_> = members.filter_map(|it| it.client_address.as_deref()).collect();
    if named.is_empty() { "127.0.0.1:7400".to_owned() } else { named.join(",") }
}

fn check_cluster(client: &Client, survey: &NodeSurvey<'_>) -> Result<(), CommandError> {
    let of_ops = &survey.main().node.cluster;
    let of_server = client.cluster_id().ok_or(sluice_client::Error::Unanswered)?.to_string();
    if of_ops.is_empty() || *of_ops == of_server {
        return Ok(());
    }
    let message = format!(
        "--ops belongs to cluster {of_ops}, but --server to cluster {of_server}: name the same \
        cluster"
    );
    Err(CommandError::new(Exit::Usage, "clusters", message))
}

fn unread_drop(error: CommandError) -> DropFinding {
    if error.exit() == Exit::Unavailable {
        return DropFinding::failed(&error.with_advice("Name the client ports with --server"));
    }
    DropFinding::failed(&error)
}

/// What `sluice drop check` finds. The checks of the sink and the door have their part of it.
fn drop_findings(readiness: &SaleReadiness) -> Vec<DropFinding> {
    let of_other_checks = ["no_consumer_group", "doors_not_checked"];
    let own = readiness.problems.iter();
    let own = own.filter(|it| !of_other_checks.contains(&it.code) && !RoomDoors::has_rule(it.code));
    let is_ready = own.clone().all(|it| it.severity != ProblemSeverity::Error);
    let ready = is_ready.then(|| DropFinding::ok("Its rules and its stock let buyers order."));
    ready.into_iter().chain(own.map(DropFinding::of_problem)).collect()
}

fn parse_holds(text: &str) -> Result<u64, String> {
    parse_number(text, 1..=u64::from(u32::MAX), "expected a number of holds")
}
