//! The progress display of the demo: two bars on a terminal, a line every two seconds elsewhere,
//! nothing with `--json`.
//!
//! Deliberately not here: the final report.

use std::io::{self, IsTerminal, Write};
use std::time::{Duration, Instant};

use indicatif::{MultiProgress, ProgressBar, ProgressStyle};
use sluice_client::Product;

use super::measurements::AttemptCounts;
use crate::command::output::grouped;

/// Interval between updates.
pub(super) const REFRESH: Duration = Duration::from_millis(100);

/// Interval between lines if standard error is not a terminal.
const LINE_EVERY: Duration = Duration::from_secs(2);

/// Width of the bar of units, in columns.
const UNITS_BAR_WIDTH: u64 = 40;

/// Where and how the progress is shown. [`DemoDisplay::close`] removes the bars before the report
/// is printed.
#[derive(Debug)]
pub(super) enum DemoDisplay {
    /// Shows nothing (`--json`).
    Silent,
    /// Prints lines, because standard error is not a terminal.
    Lines { last_printed: Instant, phase: String },
    /// Draws bars on a terminal.
    Bars { bars: MultiProgress, phase: ProgressBar, attempts: ProgressBar, units: ProgressBar },
}

impl DemoDisplay {
    pub(super) fn new(silent: bool, attempts: u64) -> Self {
        if silent {
            return Self::Silent;
        }
        if !io::stderr().is_terminal() {
            return Self::Lines { last_printed: Instant::now(), phase: String::new() };
        }
        let bars = MultiProgress::new();
        let style =
            |template| ProgressStyle::with_template(template).expect("the template is valid");
        let add = |bar: ProgressBar, template| bars.add(bar).with_style(style(template));
        let phase = add(ProgressBar::new_spinner(), "  {spinner} {msg}");
        let attempts = add(
            ProgressBar::new(attempts),
            "  attempts {bar:40} {human_pos} of {human_len}  {msg}",
        );
        let units = add(ProgressBar::new_spinner(), "  units    {msg}");
        phase.enable_steady_tick(REFRESH);
        Self::Bars { bars, phase, attempts, units }
    }

    /// Shows the name of a new phase.
    pub(super) fn phase(&mut self, name: &str) {
        match self {
            Self::Silent => {}
            Self::Lines { phase, .. } => {
                name.clone_into(phase);
                print_line(name);
            }
            Self::Bars { phase, .. } => phase.set_message(name.to_owned()),
        }
    }

    /// Shows the current counts.
    pub(super) fn show(&mut self, counts: AttemptCounts, product: Option<&Product>) {
        let answers = format!("yes {}  no {}", grouped(counts.granted), grouped(counts.refused));
        match self {
            Self::Silent => {}
            Self::Lines { last_printed, phase } => {
                if last_printed.elapsed() >= LINE_EVERY {
                    *last_printed = Instant::now();
                    let units = product.map(units_text).unwrap_or_default();
                    print_line(&format!(
                        "{phase}: {} attempts, {answers}{units}",
                        grouped(counts.attempts)
                    ));
                }
            }
            Self::Bars { attempts, units, .. } => {
                attempts.set_position(counts.attempts);
                attempts.set_message(answers);
                if let Some(product) = product {
                    units.set_message(format!("{}{}", units_bar(product), units_text(product)));
                }
            }
        }
    }

    /// Removes the bars from the terminal.
    pub(super) fn close(&mut self) {
        if let Self::Bars { bars, phase, attempts, units } = self {
            [phase, attempts, units].into_iter().for_each(|bar| bar.finish_and_clear());
            // If the terminal cannot be cleared, the report is still readable.
            let _: io::Result<()> = bars.clear();
        }
    }
}

fn print_line(text: &str) {
    // Standard error may be closed. The report is printed in any case.
    let _ = writeln!(io::stderr(), "{text}");
}

fn units_text(product: &Product) -> String {
    let sold = grouped(product.sold);
    let held = grouped(product.held);
    let free = grouped(product.free);
    format!("  sold {sold}, held {held}, free {free}")
}

/// Draws sold, held and free units as a bar.
fn units_bar(product: &Product) -> String {
    let columns = |units: u64| (units * UNITS_BAR_WIDTH / product.stock.max(1)) as usize;
    let sold = columns(product.sold);
    let held = columns(product.sold + product.held) - sold;
    let free = UNITS_BAR_WIDTH as usize - sold - held;
    format!("{}{}{}", "█".repeat(sold), "▒".repeat(held), "·".repeat(free))
}
