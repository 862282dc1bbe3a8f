//! `sluice door check`: visits a shop, and prints what is wrong with its set-up.

use std::path::PathBuf;

use clap::Args;
use serde_json::json;
use sluice_client::Client;
use sluice_door::check::{
    CheckAdvice, CheckFinding, CheckPlan, CheckResult, DoorCheckReport, check,
};
use sluice_door::{PathPattern, SiteUrl};
use sluice_drop::{ProblemSeverity, RoomDoors, SaleReadiness};

use crate::command::admission::SaleNameArgs;
use crate::command::admission::drop::readiness::problem_sentences;
use crate::command::admission::drop::state::is_drop;
use crate::command::output::{CommandError, CommandOutput, Exit, layout, printer};

/// The findings of a drop that concern its waiting room, beside those of its doors.
const ROOM_CODES: [&str; 5] =
    ["secret_lost", "beacon_value_missing", "wave_after_close", "no_turn", "turn_above_hold"];

#[derive(Debug, Args)]
pub(super) struct DoorCheckArgs {
    /// Visit the shop at this address, as a buyer does
    #[arg(long, value_name = "URL")]
    site: SiteUrl,
    /// Expect that this path needs a turn. It can have a query. Repeat it for more
    #[arg(long, value_name = "PATH", required = true, value_parser = parse_target)]
    protect: Vec<String>,
    /// Expect that payers or other customers pass this path without one. Repeat it for more
    #[arg(long, value_name = "PATH", value_parser = parse_target)]
    open: Vec<String>,
    /// Expect that pages of this origin can call the first path. Repeat it for more
    #[arg(long, value_name = "ORIGIN", value_parser = SiteUrl::parse_origin)]
    storefront: Vec<SiteUrl>,
    /// Try to reach this server of the shop around the door. Repeat it for more
    #[arg(long, value_name = "URL")]
    origin: Vec<SiteUrl>,
    /// Send forged headers to this unprotected path, which prints Sluice-Visitor
    #[arg(long, value_name = "PATH")]
    echo: Option<PathPattern>,
    /// Trust the certificate authorities in this file for the shop
    #[arg(long, value_name = "FILE")]
    site_trust: Option<PathBuf>,
    #[command(flatten)]
    sale: SaleNameArgs,
}

impl DoorCheckArgs {
    pub(super) fn run(&self) -> Exit {
        let SaleNameArgs { name, remote } = &self.sale;
        let plan = CheckPlan {
            sale: name.clone(),
            site: self.site.clone(),
            protected: self.protect.clone(),
            open: self.open.clone(),
            storefronts: self.storefront.clone(),
            origins: self.origin.clone(),
            echo: self.echo.as_ref().map(PathPattern::example),
            trust: self.site_trust.clone(),
        };
        remote.run_lines(async |client| {
            let mut report = check(&client, &plan).await?;
            add_drop_findings(&client, name, &mut report).await?;
            let DoorCheckReport { findings, advice } = report;
            let has_problem = findings.iter().any(|it| it.result == CheckResult::Problem);
            if remote.is_json() {
                let fields = json!({ "sale": name, "findings": findings, "advice": advice });
                let output = match has_problem {
                    true => CommandOutput::refusal("problems", fields),
                    false => CommandOutput::success("checked", fields),
                };
                return Ok(printer::print_result(Ok(output), true));
            }
            let mut text = String::new();
            for finding in &findings {
                let label = match finding.result {
                    CheckResult::Ok => "ok",
                    CheckResult::Problem => "PROBLEM",
                    CheckResult::NotChecked => "not checked",
                };
                text += &labelled(label, &finding.message);
            }
            text.extend(advice.iter().map(|it| labelled("advice", &it.message)));
            Ok(printer::print(&text, if has_problem { Exit::Refused } else { Exit::Done }))
        })
    }
}

/// Adds what `sluice drop check` finds about the room, and each of its other errors.
async fn add_drop_findings(
    client: &Client,
    name: &str,
    report: &mut DoorCheckReport,
) -> Result<(), CommandError> {
    let Some(sale) = client.sale(name).await? else { return Ok(()) };
    if !is_drop(client, &sale).await? || sluice_door::staff::counts_visitors(client, name).await? {
        return Ok(());
    }
    for problem in SaleReadiness::read(client, &sale).await?.problems {
        let code = problem.code;
        let message = problem_sentences(&problem);
        let is_of_room = RoomDoors::has_rule(code) || ROOM_CODES.contains(&code);
        match (problem.severity, is_of_room) {
            (ProblemSeverity::Error, true) => {
                report.findings.push(CheckFinding { code, result: CheckResult::Problem, message });
            }
            // People check their doors long before the drop has its start or its stock.
            (ProblemSeverity::Error, false) => {
                report.advice.push(CheckAdvice { code, message: format!("Not ready: {message}") });
            }
            (ProblemSeverity::Hint, true) => report.advice.push(CheckAdvice { code, message }),
            (ProblemSeverity::Hint, false) => {}
        }
    }
    Ok(())
}

fn labelled(label: &str, message: &str) -> String {
    layout::wrap_after(&format!("{label:13}"), message, 13) + "\n"
}

/// An address that a pattern with an optional query matches.
fn parse_target(text: &str) -> Result<String, &'static str> {
    let (path, query) = text.split_at(text.find('?').unwrap_or(text.len()));
    if !query.bytes().all(|byte| byte.is_ascii_graphic() && !b"#\"<>".contains(&byte)) {
        return Err("write the query percent-encoded, as a browser sends it");
    }
    Ok(path.parse::<PathPattern>()?.example() + query)
}
