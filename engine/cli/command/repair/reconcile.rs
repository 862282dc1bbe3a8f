//! `sluice reconcile`: compares the shop's tables of orders with a stock statement of the server.
//!
//! It only reports differences, unless a flag such as `--repair` or `--catch-up` is given.
//! Deliberately not here: the comparison ([`sluice_sink::reconcile`]).

use std::path::Path;
use std::time::Duration;

use clap::Args;
use serde_json::json;
use sluice_client::{Client, Texts};
use sluice_postgres::reconcile::DATABASE_TIMEOUT_DEFAULT;
use sluice_server::metrics::report_types::{ReportedReconciliation, ReportedResult, cut_detail};
use sluice_sink::Shard;
use sluice_sink::reconcile::reconciliation::{ComparisonReports, compare};
use sluice_sink::reconcile::repair::RepairPlan;
use sluice_sink::reconcile::session::OrderDatabase;
use sluice_sink::reconcile::{DetailedStatement, Finding, ReconcileReport, StatementTexts};

use super::books::{self, PeriodArgs};
use super::catch_up;
use super::printed_commands::PrintedCommands;
use super::reconcile_databases::{DatabaseArgs, OrderTargets};
use super::reconcile_output::{
    ReconcileSummary, ReportNames, finding_line, refund_line, return_line,
};
use super::reconcile_repair::RepairRun;
use super::record_files::RecordFiles;
use super::statement_source::StatementSource;
use super::table_owner::{TableOwnerArgs, rewind_groups};
use crate::command::input::arguments::{parse_count, parse_sequence};
use crate::command::input::file::usage_error;
use crate::command::input::time::parse_duration;
use crate::command::ops_client::{OpsArgs, OpsClient};
use crate::command::output::{CommandError, CommandOutput, Exit, printer};
use crate::command::server_client::ServerArgs;
use crate::command::stock::payment_list::{PaymentList, fetch_ledger};

/// Compare the table of orders or a provider's payments with the server, and list the differences.
#[derive(Debug, Args)]
#[command(after_help = EXIT_CODES, override_usage = USAGE)]
#[command(group(
    clap::ArgGroup::new("work")
        .args(["postgres", "mysql", "catch_up", "payments"])
        .required(true)
        .multiple(true)
))]
pub struct ReconcileArgs {
    #[command(flatten)]
    database: DatabaseArgs,
    #[command(flatten)]
    ops: OpsArgs,
    /// Last event to include [default: the last event]
    #[arg(long, value_name = "SEQUENCE", value_parser = parse_sequence)]
    at: Option<u64>,
    /// Maximum time to wait until the node, the sink and a standby have the last event
    #[arg(long, value_name = "TIME", default_value = "30s", value_parser = parse_duration)]
    wait: Duration,
    /// Maximum number of differences, and of counts, to list. All are counted
    #[arg(long, value_name = "N", default_value = "1000", value_parser = parse_count)]
    limit: u64,
    /// Write missing and different orders and returns. Extra ones are kept
    #[arg(long)]
    repair: bool,
    /// With --repair, stop reporting the old orders and returns that cannot be rebuilt
    #[arg(long, requires = "repair")]
    accept_lost: bool,
    /// Give a restored cluster the orders that its backup lacks, from the table or another record
    #[arg(long, conflicts_with_all = ["at", "repair", "report"])]
    catch_up: bool,
    #[command(flatten)]
    owner: TableOwnerArgs,
    #[command(flatten)]
    files: RecordFiles,
    #[command(flatten)]
    period: PeriodArgs,
    /// Send the result to each ops port, which exports it as a metric
    #[arg(long)]
    report: bool,
    #[command(flatten)]
    remote: ServerArgs,
}

const USAGE: &str = "\
sluice reconcile [OPTIONS] <--postgres <URL>|--mysql <URL>>
       sluice reconcile [OPTIONS] --payments <FILE>
       sluice reconcile [OPTIONS] --catch-up";

/// The end of `sluice reconcile --help`.
const EXIT_CODES: &str = "\
Exit codes:
   0  all orders and returns since the start of the sink are equal, or all
      payments in the period of the file agree
   1  there are differences, a catch-up has findings, or the comparison is impossible
   2  the command line is wrong, the TLS connection to the database failed, or
      the addresses belong to different clusters or are not those of the sink
   3  the sink or a standby lags, or a server or the database did not answer";

impl ReconcileArgs {
    pub(crate) fn run(&self) -> Exit {
        if self.catch_up {
            return self.remote.run_with(self.catch_up_tables(), async |client, tables| {
                self.run_catch_up(&client, tables).await
            });
        }
        if self.files.has_messages() {
            let error = usage_error("--messages and --nats need --catch-up");
            return printer::print_result(Err(error), self.remote.is_json());
        }
        if let Some(path) = self.files.payments() {
            return self.compare_payments(path);
        }
        match self.database.targets() {
            Ok(targets) if self.owner.take_back => self.remote.run(async |client| {
                let mut databases = targets.connect(true, self.database_timeout()).await?;
                self.owner.run_take_back(&client, &mut databases).await
            }),
            Ok(targets) => self.remote.run_lines(async |client| {
                let commands = PrintedCommands::new(&self.remote);
                let outcome = self.reconcile(&client, &targets).await;
                let outcome = outcome.map_err(|it| it.map_message(|text| commands.complete(text)));
                let sent =
                    if self.report { self.send_report(&targets.name, &outcome) } else { Ok(()) };
                // The error of the comparison is more important than that of the report.
                let is_equal = outcome?.result == ReportedResult::Equal;
                sent.map_err(|error| error.with_advice("The node has not stored the result"))?;
                Ok(if is_equal { Exit::Done } else { Exit::Refused })
            }),
            Err(error) => printer::print_result(Err(error), self.remote.is_json()),
        }
    }

    fn compare_payments(&self, path: &Path) -> Exit {
        let is_about_table = self.database.has_flag() || self.at.is_some() || self.owner.take_back;
        let list = match is_about_table || self.repair || self.report {
            true => Err(usage_error(
                "--payments compares no table: leave out the flags for one, and run the command \
                 again for the table",
            )),
            false => PaymentList::read(path),
        };
        self.remote.run_with(list, async |client, list| {
            let ledger = fetch_ledger(&self.ops.choose(&self.remote)?, &client)?;
            books::compare(list, ledger, &self.period, self.limit as usize)
        })
    }

    /// `None` if the catch-up has other records, and no flag names a database.
    fn catch_up_tables(&self) -> Result<Option<OrderTargets>, CommandError> {
        if !self.database.has_flag() && self.files.is_given() {
            return Ok(None);
        }
        if self.files.has_messages() {
            return Err(usage_error(
                "a catch-up takes either messages or a table: run it with the messages, and then \
                 with the database",
            ));
        }
        self.database.targets().map(Some).map_err(|error| {
            if self.database.has_flag() {
                error
            } else {
                error.with_advice("Without an order table, use --payments, --messages or --nats")
            }
        })
    }

    async fn run_catch_up(
        &self,
        client: &Client,
        tables: Option<OrderTargets>,
    ) -> Result<CommandOutput, CommandError> {
        let saved = self.files.read(client).await?;
        let limit = self.limit as usize;
        let cluster = (client, &self.ops.choose(&self.remote)?);
        let Some(targets) = tables else {
            return catch_up::run(cluster, None, saved, limit).await;
        };
        let timeout = self.database_timeout();
        let mut databases = self.owner.open_for_catch_up(client, &targets, timeout).await?;
        let output = catch_up::run(cluster, Some(&mut databases), saved, limit).await?;
        rewind_groups(client, &mut databases).await.map(|()| output)
    }

    async fn reconcile(
        &self,
        client: &Client,
        targets: &OrderTargets,
    ) -> Result<ReportedReconciliation, CommandError> {
        if client.restore_status().await?.is_some_and(|it| !it.is_caught_up() && !it.is_selling()) {
            let message = "nothing was compared: the cluster was restored from a backup. Add \
                           --catch-up to take over the orders that it lacks";
            return Err(CommandError::new(Exit::Refused, "not_caught_up", message));
        }
        let source = StatementSource { ops: &self.ops, remote: &self.remote, wait: self.wait };
        let texts_through = self.texts_needed_through(client).await?;
        let (statement, texts) = source.fetch(self.at, texts_through)?;
        let sequence = statement.stock.header.sequence;
        source.await_sinks(client, targets, sequence).await?;

        let mut databases = targets.connect(self.repair, self.database_timeout()).await?;
        let (reports, plan) = self.compare(client, &mut databases, statement, &texts).await?;
        let is_equal = reports.orders.is_equal()
            && reports.returns.is_equal()
            && reports.refunds.missing.is_empty();
        if self.repair && !is_equal {
            let purchases = texts.purchases();
            let repair = RepairRun {
                client,
                reports: &reports,
                plan,
                sequence,
                texts: &texts,
                purchases,
                accepts_lost: self.accept_lost,
            };
            repair.run(&mut databases, self.remote.is_json()).await?;
        }
        let ComparisonReports { orders: report, returns, refunds, .. } = reports;
        let ReconcileReport { equal, missing, extra, different, .. } = report;
        let mut detail =
            format!("{equal} equal, {missing} missing, {extra} extra, {different} different");
        let wrong_returns = returns.findings.len() as u64;
        detail.extend((!returns.is_equal()).then_some("; the returns differ"));
        let missing_refunds = refunds.missing.len() as u64;
        detail.extend((missing_refunds > 0).then_some("; refunds are missing"));
        Ok(ReportedReconciliation {
            source: targets.name.clone(),
            result: if is_equal { ReportedResult::Equal } else { ReportedResult::Different },
            differences: missing + extra + different + wrong_returns + missing_refunds,
            sequence: Some(sequence),
            detail: Some(detail),
        })
    }

    /// Compares both sides, and prints the findings and the summary.
    async fn compare(
        &self,
        client: &Client,
        databases: &mut [OrderDatabase<'_>],
        statement: DetailedStatement,
        texts: &StatementTexts,
    ) -> Result<(ComparisonReports, RepairPlan), CommandError> {
        let sequence = statement.stock.header.sequence;
        let products = statement.stock.totals.products.iter().map(|it| it.product).collect();
        let mut findings = Vec::new();
        let mut repair = RepairPlan::default();
        let compared = compare(client, databases, statement, self.wait, |shard, finding| {
            if (findings.len() as u64) < self.limit {
                findings.push((shard, finding.clone()));
            }
            if self.repair {
                repair.add(finding);
            }
        });
        let reports = match compared.await {
            Ok(reports) => reports,
            // The findings before an error are valid, but their texts may be out of reach.
            Err(error) => {
                let line = |(shard, finding): &_| {
                    finding_line(*shard, finding, &Texts::default(), self.remote.is_json())
                };
                printer::try_print(&findings.iter().map(line).collect::<String>())?;
                return Err(error.into());
            }
        };
        let report = &reports.orders;
        let returns = &reports.returns;
        let mut names = ReportNames::read(client, databases, report, products).await?;
        self.print_findings(client, databases, &findings, texts, &mut names).await?;
        // A count has no user, so the first database has them all.
        let (counts, counts_total) = databases[0].counts(sequence, self.limit).await?;
        let mut listed = findings.len() as u64;
        for (finding, _) in returns.findings.iter().zip(listed..self.limit) {
            printer::try_print(&return_line(finding, self.remote.is_json()))?;
            listed += 1;
        }
        for (refund, _) in reports.refunds.missing.iter().zip(listed..self.limit) {
            printer::try_print(&refund_line(databases[0].shard, refund, self.remote.is_json()))?;
            listed += 1;
        }
        if self.repair {
            repair.add_returns(returns);
            repair.add_refunds(&reports.refunds);
        }
        let summary = ReconcileSummary {
            sequence,
            report,
            returns,
            refunds: &reports.refunds,
            accepted: &reports.sums.accepted,
            listed,
            names,
            counts,
            counts_total,
        };
        printer::try_print(&if self.remote.is_json() {
            printer::json_line(summary.json())
        } else {
            summary.text()
        })?;
        Ok((reports, repair))
    }

    /// Sends the result of the comparison, or its error, to each ops port. One must take it.
    fn send_report(
        &self,
        source: &str,
        outcome: &Result<ReportedReconciliation, CommandError>,
    ) -> Result<(), CommandError> {
        let report = match outcome {
            Ok(report) => report.clone(),
            Err(error) => ReportedReconciliation {
                source: source.to_owned(),
                result: ReportedResult::Failed,
                differences: 0,
                sequence: None,
                detail: Some(cut_detail(&error.line())),
            },
        };
        let mut errors = Vec::new();
        for ops in &self.ops.ops {
            let node = OpsClient::new(ops, self.remote.credentials(), self.remote.deadline())?;
            errors.extend(node.post("/reports/reconciliation", &json!(report)).err());
        }
        if errors.len() == self.ops.ops.len() {
            return Err(errors.remove(0));
        }
        for error in errors {
            printer::report(&format!("a node has not got the report: {}", error.line()));
        }
        Ok(())
    }

    /// Texts take memory, and a finding needs them only if its event is gone.
    async fn texts_needed_through(&self, client: &Client) -> Result<u64, CommandError> {
        if self.repair {
            return Ok(u64::MAX);
        }
        let lost = client.restore_status().await?.map_or(0, |status| status.gap_end());
        Ok(lost.max(client.stream_bounds().await?.first.saturating_sub(1)))
    }

    /// Prints findings with the texts of their orders, until the reader closes standard output.
    async fn print_findings(
        &self,
        client: &Client,
        databases: &mut [OrderDatabase<'_>],
        findings: &[(Shard, Finding)],
        in_statement: &StatementTexts,
        names: &mut ReportNames,
    ) -> Result<(), CommandError> {
        for (shard, finding) in findings {
            let texts =
                databases[shard.index() as usize].texts_of(client, finding, in_statement).await?;
            names.learn(finding, &texts);
            if !printer::try_print(&finding_line(*shard, finding, &texts, self.remote.is_json()))? {
                break;
            }
        }
        Ok(())
    }

    fn database_timeout(&self) -> Duration {
        self.wait.max(DATABASE_TIMEOUT_DEFAULT)
    }
}
