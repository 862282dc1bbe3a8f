//! Shows on standard error how many bytes a step has processed: a spinner on a terminal, and else
//! a line every few seconds.

use std::time::{Duration, Instant};

use indicatif::{HumanBytes, ProgressBar, ProgressFinish, ProgressStyle};

use crate::command::output::printer;

const LINE_INTERVAL: Duration = Duration::from_secs(2);
const SPINNER_PERIOD: Duration = Duration::from_millis(100);

/// The spinner disappears when this is dropped.
pub(super) struct ByteProgress {
    bar: ProgressBar,
    step: &'static str,
    last_line: Instant,
}

impl ByteProgress {
    pub(super) fn new() -> Self {
        let style =
            ProgressStyle::with_template("{spinner} {msg} {bytes}").expect("the template is valid");
        let bar =
            ProgressBar::new_spinner().with_style(style).with_finish(ProgressFinish::AndClear);
        bar.enable_steady_tick(SPINNER_PERIOD);
        Self { bar, step: "", last_line: Instant::now() }
    }

    pub(super) fn advance(&mut self, step: &'static str, bytes: u64) {
        if std::mem::replace(&mut self.step, step) != step {
            self.bar.set_position(0);
            self.bar.set_message(step);
        }
        self.bar.inc(bytes);
        if self.last_line.elapsed() >= LINE_INTERVAL && self.bar.is_hidden() {
            self.last_line = Instant::now();
            printer::report(&format!("{step}: {}", HumanBytes(self.bar.position())));
        }
    }
}
