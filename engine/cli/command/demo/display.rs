//! The progress display of the demo: two bars on a terminal, nothing with `--json`. Elsewhere, it
//! prints a line every two seconds if the counts have changed.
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
    Lines(ProgressLines),
    /// Draws bars on a terminal.
    Bars { bars: MultiProgress, phase: ProgressBar, attempts: ProgressBar, units: ProgressBar },
}

/// What was printed last.
#[derive(Debug)]
pub(super) struct ProgressLines {
    at: Instant,
    phase: String,
    counts: String,
}

impl ProgressLines {
    fn new(at: Instant) -> Self {
        Self { at, phase: String::new(), counts: String::new() }
    }

    /// Returns the line to print, if one is due and has news.
    fn next(&mut self, now: Instant, counts: String) -> Option<String> {
        if now < self.at + LINE_EVERY || counts == self.counts {
            return None;
        }
        (self.at, self.counts) = (now, counts);
        Some(format!("{}: {}", self.phase, self.counts))
    }
}

impl DemoDisplay {
    pub(super) fn new(silent: bool, attempts: u64) -> Self {
        if silent {
            return Self::Silent;
        }
        if !io::stderr().is_terminal() {
            return Self::Lines(ProgressLines::new(Instant::now()));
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
            Self::Lines(lines) => {
                name.clone_into(&mut lines.phase);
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
            Self::Lines(lines) => {
                let units = product.map(units_text).unwrap_or_default();
                let counts = format!("{} attempts, {answers}{units}", grouped(counts.attempts));
                if let Some(line) = lines.next(Instant::now(), counts) {
                    print_line(&line);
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

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_line_is_printed_only_when_it_is_due_and_has_news() {
        let start = Instant::now();
        let mut lines = ProgressLines::new(start);
        lines.phase = "selling".to_owned();
        let shown = [(1, "5"), (2, "7"), (3, "9"), (4, "9"), (6, "9"), (8, "9"), (9, "10")];
        let printed = shown.into_iter().filter_map(|(seconds, counts)| {
            lines.next(start + Duration::from_secs(seconds), counts.to_owned())
        });
        assert_eq!(printed.collect::<Vec<_>>(), ["selling: 7", "selling: 9", "selling: 10"]);
    }
}
