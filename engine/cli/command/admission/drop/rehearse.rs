//! `sluice rehearse`: runs the file of a drop with a simulated crowd, and reports who got what.

use std::cmp::Reverse;
use std::path::PathBuf;
use std::time::{Duration, Instant};

use clap::Args;
use serde_json::json;
use sluice_drop::{SaleReadiness, read_drop_file};
use sluice_rehearsal::{CUSTOMERS_MAX, CrowdSettings, RehearsalReport, RehearsalResult, rehearse};

use super::plan_text::refusal_of;
use super::readiness::{readiness_json, readiness_lines};
use crate::command::input::arguments::{parse_count, parse_small};
use crate::command::input::time::now_ms;
use crate::command::output::layout::{self, TableCell};
use crate::command::output::{
    CommandError, CommandOutput, Exit, count_of, grouped, printable, printer,
};

/// The end of `sluice rehearse --help`.
const EXAMPLE: &str = "\
The node exists only in the memory of this command, and no cluster is touched.
Each customer wants one unit. 2 % are resellers, who take all they can get.

Example:
  sluice rehearse drop.toml --customers 5000 --tier-share 1=30

Exit codes:
   0  nothing looks wrong
   1  the report has a warning
   2  the file is wrong";

/// The text lists this many products. JSON has all.
const PRODUCTS_LISTED_MAX: usize = 20;

const PROGRESS_INTERVAL: Duration = Duration::from_secs(3);

/// Run the file of a drop on a throw-away node, with a simulated crowd.
#[derive(Debug, Args)]
#[command(after_help = EXAMPLE)]
pub struct RehearseArgs {
    /// The file, such as drop.toml
    file: PathBuf,
    /// Size of the crowd of each slot [default: 3 for each unit, from 200 to 30,000]
    #[arg(long, value_name = "N", value_parser = parse_customers)]
    customers: Option<u32>,
    /// Put this share of the crowd into a tier [default: 10 for each tier of the file]
    #[arg(long, value_name = "TIER=PERCENT", value_parser = parse_tier_share)]
    tier_share: Vec<(u8, u32)>,
    /// Share of the customers with a cart who pay
    #[arg(long, value_name = "PERCENT", default_value = "85", value_parser = parse_percent)]
    paying: u32,
    /// Choose another crowd
    #[arg(long, value_name = "N", default_value = "1", value_parser = parse_count)]
    seed: u64,
    /// Print JSON instead of text
    #[arg(long)]
    json: bool,
}

impl RehearseArgs {
    pub(crate) fn run(&self) -> Exit {
        let (report, readiness) = match self.rehearse() {
            Ok(result) => result,
            Err(error) => return printer::print_result(Err(error), self.json),
        };
        let findings = report.findings(&readiness);
        let fields = json!({ "findings": findings, "notes": report.notes() });
        let output = match findings.is_empty() {
            true => CommandOutput::success("rehearsed", fields),
            false => CommandOutput::refusal("warnings", fields),
        };
        if self.json {
            let output = output.fields(json!(report)).fields(readiness_json(&readiness));
            return printer::print_result(Ok(output), true);
        }
        printer::print(&report_text(&report, &readiness), output.exit())
    }

    fn rehearse(&self) -> Result<(Box<RehearsalReport>, SaleReadiness), CommandError> {
        if self.tier_share.iter().map(|(_, percent)| percent).sum::<u32>() > 100 {
            return Err(CommandError::new(Exit::Usage, "usage", "the tiers have more than 100 %"));
        }
        let wanted = read_drop_file(&self.file);
        let wanted = wanted.map_err(|it| CommandError::from(it).concerning(self.file.display()))?;
        let crowd = CrowdSettings {
            customers: self.customers,
            customers_max: CUSTOMERS_MAX,
            tier_percents: self.tier_share.clone(),
            paying_percent: self.paying,
            seed: self.seed,
        };
        let mut reported = Instant::now();
        let progress = |minutes, finished: usize| {
            if reported.elapsed() >= PROGRESS_INTERVAL {
                reported = Instant::now();
                let finished = count_of(finished as u64, "customer");
                printer::report(&format!(
                    "minute {minutes} of the drop: about {finished} finished"
                ));
            }
        };
        let runtime = tokio::runtime::Builder::new_current_thread().enable_time().build();
        let runtime = runtime.expect("a runtime with only timers needs nothing from the system");
        match runtime.block_on(rehearse(wanted, &crowd, now_ms(), progress))? {
            RehearsalResult::Refused(obstacles) => {
                Err(refusal_of(&obstacles, "an empty cluster refuses the file"))
            }
            RehearsalResult::Finished(report, readiness) => Ok((report, readiness)),
        }
    }
}

fn report_text(report: &RehearsalReport, readiness: &SaleReadiness) -> String {
    let groups = report.groups.iter().map(|group| {
        let share = format!("{} %", report.percent_of_units(group));
        let [median, longest] = [group.wait_median_ms, group.wait_longest_ms].map(rough_time);
        let [customers, winners, units] =
            [group.customers, group.winners, group.units].map(grouped);
        let name = group.name();
        vec![name, customers, winners, units, share, grouped(group.most_units), median, longest]
    });
    let head = ["who", "came", "won", "units", "share", "most units", "usual wait", "longest wait"];
    let mut text = table(&head, groups);
    if report.rounds.len() > 1 {
        let rows = report
            .rounds
            .iter()
            .map(|round| vec![round.opens.clone(), grouped(round.sold), grouped(round.left)]);
        text += &table(&["slot", "sold", "left"], rows);
    }

    let mut products: Vec<_> = report.products.iter().collect();
    products.sort_by_key(|product| Reverse(product.left));
    let rows = products.iter().take(PRODUCTS_LISTED_MAX).map(|product| {
        let left = product.left.map_or("unlimited".to_owned(), grouped);
        vec![
            printable(&product.product),
            grouped(product.sold),
            left,
            rough_time(product.sold_out_after_ms),
        ]
    });
    text += &table(&["product", "sold", "left", "sold out after"], rows);

    let mut lines = Vec::new();
    if let Some(more @ 1..) = products.len().checked_sub(PRODUCTS_LISTED_MAX) {
        lines.push(format!(
            "--json lists {}, of which no more is left.\n",
            count_of(more as u64, "further product")
        ));
    }
    lines.extend((!report.without_purchase.is_empty()).then(|| "Without a purchase:".to_owned()));
    let causes = report.without_purchase.iter();
    lines.extend(
        causes.map(|(cause, customers)| format!("  {} {}", grouped(*customers), cause.words())),
    );
    let notes = report.notes();
    lines.extend((!notes.is_empty()).then(|| format!("\n{}", printable(notes.join(" ")))));
    if !readiness.is_ready() {
        lines.push("\n`sluice drop check` would say:".to_owned());
        lines.extend(readiness_lines(readiness).into_iter().map(|line| format!("  {line}")));
    }
    let findings = report.findings(readiness);
    lines.push(
        if findings.is_empty() { "\nNothing looks wrong." } else { "\nWarnings:" }.to_owned(),
    );
    lines.extend(findings.iter().map(|finding| format!("  {}", printable(&finding.message))));
    text + &layout::wrap(&lines.join("\n")) + "\n"
}

/// The first column has names, and the others have figures.
fn table(head: &[&str], rows: impl Iterator<Item = Vec<String>>) -> String {
    let cells = |row: Vec<String>| {
        row.into_iter()
            .enumerate()
            .map(|(at, text)| TableCell { text, is_number: at > 0 })
            .collect()
    };
    let head: Vec<_> = head.iter().map(|label| (*label).to_owned()).collect();
    let rows: Vec<_> = rows.map(cells).collect();
    let table = layout::table(&head, &rows).unwrap_or_else(|| {
        // Huge figures can make the table too wide.
        let cells = rows.iter().flat_map(|row| head.iter().zip(row));
        cells.map(|(label, cell)| format!("{label}: {}\n", cell.text)).collect()
    });
    format!("{}\n\n", table.trim_end())
}

fn rough_time(ms: Option<u64>) -> String {
    match ms.map(|ms| (ms + 500) / 1000) {
        None => "-".to_owned(),
        Some(seconds @ ..120) => format!("{seconds} s"),
        Some(seconds) => format!("{} min", (seconds + 30) / 60),
    }
}

fn parse_customers(text: &str) -> Result<u32, String> {
    parse_small(text, 1..=CUSTOMERS_MAX, "the crowd is a number of customers, for example 5000")
}

fn parse_percent(text: &str) -> Result<u32, String> {
    parse_small(
        text.trim_end_matches('%').trim_end(),
        0..=100,
        "a share is a percentage, for example 30",
    )
}

fn parse_tier_share(text: &str) -> Result<(u8, u32), String> {
    let rule = "expected a tier from 1 to 255 and its percentage, for example 1=30";
    let (tier, percent) = text.split_once('=').ok_or(rule)?;
    Ok((parse_small(tier, 1..=255, rule)? as u8, parse_percent(percent)?))
}
