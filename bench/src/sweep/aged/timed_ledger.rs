//! A ledger without a node, which keeps the CPU time of the longest entry of each step.

use std::time::Duration;

use rustix::time::{ClockId, clock_gettime};
use sluice_core::hash_key::HashKey;
use sluice_core::ledger::Ledger;
use sluice_core::ledger::command::{CommandBatch, EntryPayload};
use sluice_core::ledger::effect::{EffectSink, LedgerEvent};
use sluice_core::ledger::settings::LedgerSettings;
use sluice_protocol::limits::RECORDS_MAX;
use sluice_protocol::{Answer, ProductId, Status};

pub(super) const TERM: u64 = 1;

/// The error names an answer that a step must not get.
pub(super) type StepResult<T = ()> = Result<T, String>;

pub(super) struct TimedLedger {
    pub(super) ledger: Ledger,
    pub(super) now_ms: u64,
    /// Each step with its longest entry.
    pub(super) steps: Vec<(String, Duration)>,
}

struct CollectedAnswers(Vec<Answer>);

impl EffectSink for CollectedAnswers {
    fn on_answer(&mut self, answer: Answer) {
        self.0.push(answer);
    }

    fn on_event(&mut self, _: LedgerEvent) {}

    fn on_available_change(&mut self, _: ProductId, _: i64) {}
}

impl TimedLedger {
    pub(super) fn new() -> Self {
        let settings = LedgerSettings { records_max: RECORDS_MAX, ..LedgerSettings::default() };
        let mut ledger = Ledger::new(settings, HashKey::new(1));
        ledger.set_lookup_index(true);
        Self { ledger, now_ms: 1_700_000_000_000, steps: Vec::new() }
    }

    /// The next entries count for this step.
    pub(super) fn begin(&mut self, step: &str) {
        eprintln!("{}: {step}", self.steps.len() + 1);
        self.steps.push((step.to_owned(), Duration::ZERO));
    }

    /// Sends the items in entries of `entry_len`. Like a client, it repeats those that get `Busy`.
    pub(super) fn send<T: Clone>(
        &mut self,
        batch: fn(Vec<T>) -> CommandBatch,
        items: impl IntoIterator<Item = T>,
        entry_len: usize,
        status: Status,
    ) -> StepResult {
        self.exchange(|entry| vec![batch(entry.to_vec())], items, entry_len, status).map(drop)
    }

    /// Like [`Self::send`], for items that need texts too. Returns each item with its answer.
    pub(super) fn exchange<T>(
        &mut self,
        batches_of: impl Fn(&[T]) -> Vec<CommandBatch>,
        items: impl IntoIterator<Item = T>,
        entry_len: usize,
        status: Status,
    ) -> StepResult<Vec<(T, Answer)>> {
        let mut items = items.into_iter();
        let mut entry: Vec<T> = items.by_ref().take(entry_len).collect();
        let mut answered = Vec::new();
        while !entry.is_empty() {
            let answers = self.apply(batches_of(&entry));
            for (item, answer) in std::mem::take(&mut entry).into_iter().zip(answers) {
                match answer.status() {
                    Some(Status::Busy) => entry.push(item),
                    found if found == Some(status) => answered.push((item, answer)),
                    _ => {
                        return Err(format!("a command should get {status:?}, but got {answer:?}"));
                    }
                }
            }
            if entry.is_empty() {
                entry.extend(items.by_ref().take(entry_len));
            } else {
                self.wait(1);
            }
        }
        Ok(answered)
    }

    /// Lets time pass. Like a leader, it then writes entries until no work is left.
    pub(super) fn wait(&mut self, duration_ms: u64) {
        self.now_ms += duration_ms;
        loop {
            self.apply(Vec::new());
            let ledger = &self.ledger;
            if !(ledger.has_due_holds() || ledger.has_due_records() || ledger.has_units_to_move()) {
                return;
            }
        }
    }

    fn apply(&mut self, batches: Vec<CommandBatch>) -> Vec<Answer> {
        let proposer_time_ms = self.now_ms;
        let entry = EntryPayload { proposer_term: TERM, proposer_time_ms, grace_ms: 0, batches };
        let data = entry.encode();
        let mut answers = CollectedAnswers(Vec::new());
        let began = thread_cpu_time();
        let applied = self.ledger.apply(self.ledger.index() + 1, TERM, &data, &mut answers);
        applied.expect("the entry was just encoded");
        let (_, longest) = self.steps.last_mut().expect("a step has begun");
        *longest = (thread_cpu_time() - began).max(*longest);
        self.ledger.forget_changes();
        answers.0
    }
}

/// Unlike the time on a clock, it does not grow while other programs have the processor.
pub(crate) fn thread_cpu_time() -> Duration {
    clock_gettime(ClockId::ThreadCPUTime).try_into().expect("the time is not negative")
}
