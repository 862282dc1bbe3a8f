//! `sluice reconcile`: compares the shop's table of orders in PostgreSQL with a stock statement of
//! the server.
//!
//! It only reports differences, unless `--repair` or `--catch-up` is given. It never deletes rows.
//! Deliberately not here: the comparison ([`sluice_postgres::reconcile`]).

use std::io::IsTerminal;
use std::time::Duration;

use clap::Args;
use indicatif::ProgressBar;
use serde_json::json;
use sluice_client::statement::{StatementIntegrityError, encoding};
use sluice_client::{Client, Texts};
use sluice_postgres::reconcile::{
    DATABASE_TIMEOUT_DEFAULT, DetailedStatement, Finding, PostgresOrders, ReconcileError,
    ReconcileReport, Reconciliation, ReturnsReport, StockStatement, TableRepair,
};
use sluice_postgres::{PostgresConnectError, PostgresTarget};
use sluice_server::metrics::report_types::{ReportedReconciliation, ReportedResult, cut_detail};

use super::catch_up;
use super::database::DatabaseArgs;
use super::reconcile_output::{ReconcileSummary, ReportNames, finding_line, return_line};
use crate::command::input::arguments::{
    OpsAddress, parse_count, parse_ops_address, parse_sequence,
};
use crate::command::input::time::parse_duration;
use crate::command::ops_client::OpsClient;
use crate::command::output::{CommandError, Exit, printer};
use crate::command::server_client::ServerArgs;

/// Compare the table of orders in PostgreSQL with the server, and list the differences.
#[derive(Debug, Args)]
#[command(after_help = EXIT_CODES)]
pub struct ReconcileArgs {
    #[command(flatten)]
    database: DatabaseArgs,
    /// Ops port of a node
    #[arg(
        long,
        value_name = "HOST:PORT",
        env = "SLUICE_OPS",
        hide_env_values = true,
        default_value = "127.0.0.1:7480",
        value_parser = parse_ops_address
    )]
    ops: OpsAddress,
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
    /// Give a restored cluster the orders that its backup lacks, and give it the table
    #[arg(long, conflicts_with_all = ["at", "repair", "report"])]
    catch_up: bool,
    /// Send the result to the ops port, which exports it as a metric
    #[arg(long)]
    report: bool,
    #[command(flatten)]
    remote: ServerArgs,
}

/// The status with which a node of an earlier release refuses a statement of version 2.
const HTTP_BAD_REQUEST: u16 = 400;

/// The end of `sluice reconcile --help`.
const EXIT_CODES: &str = "\
Exit codes:
   0  all orders and returns since the start of the sink are equal
   1  there are differences, or the comparison is impossible
   2  the command line is wrong, the TLS connection to the database failed, or
      the addresses belong to different clusters
   3  the sink or a standby lags, or a server or the database did not answer";

impl ReconcileArgs {
    pub(crate) fn run(&self) -> Exit {
        match self.database.target() {
            Ok(database) if self.catch_up => self.remote.run(async |client| {
                let (sides, db) = (self.sides(client), database.connect_to_primary().await?);
                let tables = PostgresOrders::new(&sides, db, self.database_timeout());
                catch_up::run(&sides.client, &sides.group, tables, self.limit as usize).await
            }),
            Ok(database) => self.remote.run_lines(async |client| {
                let outcome = self.reconcile(client, database).await;
                let sent = if self.report { self.send_report(&outcome) } else { Ok(()) };
                // The error of the comparison is more important than that of the report.
                let is_equal = outcome?.result == ReportedResult::Equal;
                sent.map_err(|error| error.with_advice("The node has not stored the result"))?;
                Ok(if is_equal { Exit::Done } else { Exit::Refused })
            }),
            Err(error) => printer::print_result(Err(error), self.remote.is_json()),
        }
    }

    fn sides(&self, client: Client) -> Reconciliation {
        Reconciliation {
            client,
            group: self.database.group.clone(),
            tables: self.database.sink_tables(),
            orders: self.database.orders_table(),
        }
    }

    async fn reconcile(
        &self,
        client: Client,
        database: PostgresTarget,
    ) -> Result<ReportedReconciliation, CommandError> {
        if client.restore_status().await?.is_some_and(|it| !it.is_caught_up() && !it.is_selling()) {
            let message = "nothing was compared: the cluster was restored from a backup. Add \
                           --catch-up to take over the orders that it lacks";
            return Err(CommandError::new(Exit::Refused, "not_caught_up", message));
        }
        let statement = self.fetch_statement()?;
        let sequence = statement.stock.header.sequence;
        let reconcile = self.sides(client);
        let bar = self.progress_bar();
        let progress = |sink_sequence: u64| {
            bar.set_message(format!(
                "the PostgreSQL sink is at event {sink_sequence} of {sequence}"
            ));
        };
        let wait_result = reconcile.wait_for(sequence, self.wait, progress).await;
        bar.finish_and_clear();
        wait_result?;

        let mut db = match self.repair {
            true => database.connect_to_primary().await?,
            false => database.connect().await?,
        };
        let (report, returns, repair) = self.compare(&reconcile, &mut db, statement).await?;
        let is_equal = report.is_equal() && returns.is_equal();
        if self.repair && !is_equal {
            let timeout = self.database_timeout();
            let repaired =
                repair.write_within(&reconcile, &mut db, &report.cursors, timeout).await?;
            let (written, left) = (repaired.written, repaired.unavailable);
            printer::try_print(&match self.remote.is_json() {
                true => {
                    format!("{}\n", json!({ "repaired": { "written": written, "left": left } }))
                }
                false => {
                    format!("repaired: {written} written, {left} left; compare again to verify\n")
                }
            })?;
        }
        let ReconcileReport { equal, missing, extra, different, .. } = report;
        let mut detail =
            format!("{equal} equal, {missing} missing, {extra} extra, {different} different");
        let wrong_returns = returns.findings.len() as u64;
        detail.extend((!returns.is_equal()).then_some("; the returns differ"));
        Ok(ReportedReconciliation {
            source: self.database.group.clone(),
            result: if is_equal { ReportedResult::Equal } else { ReportedResult::Different },
            differences: missing + extra + different + wrong_returns,
            sequence: Some(sequence),
            detail: Some(detail),
        })
    }

    /// Compares both sides, and prints the findings and the summary.
    async fn compare(
        &self,
        reconcile: &Reconciliation,
        db: &mut sluice_postgres::tokio_postgres::Client,
        statement: DetailedStatement,
    ) -> Result<(ReconcileReport, ReturnsReport, TableRepair), CommandError> {
        let (sequence, timeout) = (statement.stock.header.sequence, self.database_timeout());
        let products = statement.stock.totals.products.iter().map(|it| it.product).collect();
        let (mut findings, mut repair) = (Vec::new(), TableRepair::default());
        let compared = reconcile.compare_detailed(db, statement, self.wait, timeout, |finding| {
            if (findings.len() as u64) < self.limit {
                findings.push(finding.clone());
            }
            if self.repair {
                repair.add(finding);
            }
        });
        let (report, returns) = match compared.await {
            Ok(reports) => reports,
            // The findings before an error are valid, but their texts may be out of reach.
            Err(error) => {
                let line =
                    |finding| finding_line(finding, &Texts::default(), self.remote.is_json());
                printer::try_print(&findings.iter().map(line).collect::<String>())?;
                return Err(error.into());
            }
        };
        let mut names = ReportNames::read(reconcile, &report, products).await?;
        self.print_findings(reconcile, db, &findings, &mut names).await?;
        let (counts, counts_total) = reconcile.counts(db, sequence, self.limit, timeout).await?;
        let mut listed = findings.len() as u64;
        for (finding, _) in returns.findings.iter().zip(listed..self.limit) {
            printer::try_print(&return_line(finding, self.remote.is_json()))?;
            listed += 1;
        }
        if self.repair {
            repair.add_returns(&returns);
        }
        let summary = ReconcileSummary {
            sequence,
            report: &report,
            returns: &returns,
            listed,
            names,
            counts,
            counts_total,
        };
        printer::try_print(&match self.remote.is_json() {
            true => printer::json_line(summary.json()),
            false => summary.text(),
        })?;
        Ok((report, returns, repair))
    }

    /// Sends the result of the comparison, or its error, to the ops port.
    fn send_report(
        &self,
        outcome: &Result<ReportedReconciliation, CommandError>,
    ) -> Result<(), CommandError> {
        let report = match outcome {
            Ok(report) => report.clone(),
            Err(error) => ReportedReconciliation {
                source: self.database.group.clone(),
                result: ReportedResult::Failed,
                differences: 0,
                sequence: None,
                detail: Some(cut_detail(&error.line())),
            },
        };
        self.ops_client()?.post("/reports/reconciliation", &json!(report))
    }

    fn ops_client(&self) -> Result<OpsClient<'_>, CommandError> {
        OpsClient::new(&self.ops, self.remote.credentials(), self.remote.deadline())
    }

    /// Reads the whole stock statement into memory.
    fn fetch_statement(&self) -> Result<DetailedStatement, CommandError> {
        let at = self.at.map_or(String::new(), |at| format!("&at={at}"));
        let path = format!("/statement?wait_ms={}{at}", self.wait.as_millis());
        let ops = self.ops_client()?;
        let statement = match ops.get_as_of(&format!("{path}&version=2"), self.wait) {
            Err(error) if error.json()["status"] == HTTP_BAD_REQUEST => {
                let (body, mut entries) = (ops.get_as_of(&path, self.wait)?, Vec::new());
                encoding::read_statement(body, |entry| entries.push(entry))
                    .map(|(header, totals)| StockStatement { header, totals, entries })
                    .map(DetailedStatement::of_older_node)
            }
            body => DetailedStatement::read(body?),
        };
        match statement {
            Ok(statement) => Ok(statement),
            Err(error @ (StatementIntegrityError::Io(_) | StatementIntegrityError::Damaged(_))) => {
                Err(ops.unavailable(error))
            }
            Err(error) => Err(ReconcileError::from(error).into()),
        }
    }

    fn progress_bar(&self) -> ProgressBar {
        if self.remote.is_json() || !std::io::stderr().is_terminal() {
            return ProgressBar::hidden();
        }
        ProgressBar::new_spinner()
    }

    /// Prints findings with the texts of their orders, until the reader closes standard output.
    async fn print_findings(
        &self,
        reconcile: &Reconciliation,
        db: &sluice_postgres::tokio_postgres::Client,
        findings: &[Finding],
        names: &mut ReportNames,
    ) -> Result<(), CommandError> {
        for finding in findings {
            let texts = reconcile.texts_of(db, finding, self.database_timeout()).await?;
            names.learn(finding, &texts);
            if !printer::try_print(&finding_line(finding, &texts, self.remote.is_json()))? {
                break;
            }
        }
        Ok(())
    }

    fn database_timeout(&self) -> Duration {
        self.wait.max(DATABASE_TIMEOUT_DEFAULT)
    }
}

impl From<PostgresConnectError> for CommandError {
    fn from(error: PostgresConnectError) -> Self {
        match error {
            PostgresConnectError::Tls(error) => {
                Self::new(Exit::Usage, "database_tls", error.to_string())
            }
            PostgresConnectError::Postgres(ref cause) => {
                database_error(cause, format!("cannot connect to the database: {error}"))
            }
        }
    }
}

/// A person must act if the login, the database or a permission is wrong.
fn database_error(cause: &sluice_postgres::tokio_postgres::Error, message: String) -> CommandError {
    let is_wrong = |code: &str| ["28", "3D", "42501"].iter().any(|start| code.starts_with(start));
    match cause.code().is_some_and(|state| is_wrong(state.code())) {
        true => CommandError::new(Exit::Usage, "database_refused", message),
        false => CommandError::new(Exit::Unavailable, "database_unavailable", message),
    }
}

impl From<ReconcileError> for CommandError {
    fn from(error: ReconcileError) -> Self {
        let message = error.to_string();
        match error {
            ReconcileError::Server(error) => error.into(),
            ReconcileError::SinkBehind { sequence, sink_sequence, .. } => {
                let error = Self::new(Exit::Unavailable, "behind", message);
                error.field("sequence", sequence).field("sink_sequence", sink_sequence)
            }
            ReconcileError::ReplicaBehind { sequence, replica_sequence, .. } => {
                let error = Self::new(Exit::Unavailable, "behind", message);
                error.field("sequence", sequence).field("sink_sequence", replica_sequence)
            }
            ReconcileError::DatabaseAhead { .. } => Self::new(Exit::Refused, "ahead", message),
            ReconcileError::UnknownGroup { .. } => Self::new(Exit::Refused, "no_group", message),
            ReconcileError::Gap { .. } => Self::new(Exit::Refused, "gap", message),
            ReconcileError::DifferentClusters { .. } => Self::new(Exit::Usage, "clusters", message),
            ReconcileError::TableChanged => Self::new(Exit::Unavailable, "moved", message),
            ReconcileError::Statement(_) => Self::new(Exit::Refused, "damaged", message),
            // SQLSTATE class 23: a row violates a constraint, so another attempt would fail too.
            ReconcileError::Postgres(error)
                if error.code().is_some_and(|state| state.code().starts_with("23")) =>
            {
                Self::new(Exit::Refused, "constraint", message)
            }
            ReconcileError::Postgres(error) => database_error(&error, message),
            _ => Self::new(Exit::Unavailable, "database_unavailable", message),
        }
    }
}
