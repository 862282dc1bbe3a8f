//! Shows on standard error how far a long import is: a bar on a terminal, and else a line for each
//! tenth.

use std::io::{self, IsTerminal};
use std::time::Duration;

use indicatif::{ProgressBar, ProgressStyle};

use crate::command::output::{grouped, printer};

/// The products that are sent together. They share the deadline.
pub(super) const CHUNK_LEN: usize = 4096;

const SPINNER_PERIOD: Duration = Duration::from_millis(100);

/// One phase of an import. Its bar disappears when it is dropped.
pub(super) struct ImportProgress {
    bar: ProgressBar,
    verb: &'static str,
    noun: &'static str,
    total: usize,
    done: usize,
}

impl ImportProgress {
    pub(super) fn reading(name: &str) -> Self {
        let bar = ProgressBar::new_spinner().with_message(format!("reading {name}"));
        if io::stderr().is_terminal() {
            bar.enable_steady_tick(SPINNER_PERIOD);
        }
        Self { bar, verb: "read", noun: "", total: 0, done: 0 }
    }

    /// `verb` says what has happened to a product, such as `checked`.
    pub(super) fn new(verb: &'static str, total: usize) -> Self {
        Self::counting(verb, total, "products")
    }

    pub(super) fn counting(verb: &'static str, total: usize, noun: &'static str) -> Self {
        let style = ProgressStyle::with_template("{msg} {wide_bar} {human_pos}/{human_len}");
        let bar = ProgressBar::new(total as u64).with_style(style.expect("the template is valid"));
        Self { bar: bar.with_message(verb), verb, noun, total, done: 0 }
    }

    pub(super) fn advance(&mut self, items: usize) {
        let tenths_before = self.done * 10 / self.total.max(1);
        self.done = self.total.min(self.done + items);
        self.bar.set_position(self.done as u64);
        let is_due = self.total > CHUNK_LEN && self.done * 10 / self.total > tenths_before;
        if is_due && self.bar.is_hidden() {
            let [done, total] = [self.done, self.total].map(|count| grouped(count as u64));
            printer::report(&format!("{} {done} of {total} {}", self.verb, self.noun));
        }
    }
}

impl Drop for ImportProgress {
    fn drop(&mut self) {
        self.bar.finish_and_clear();
    }
}
