//! Computes answers per second for `/stats`, which people read. A monitoring system computes its
//! own rates from the counters.
//!
//! One thread samples the counters regularly. A reader gets the rates between the last two samples.

use parking_lot::Mutex;
use schemars::JsonSchema;
use serde::{Deserialize, Serialize};
use sluice_protocol::Status;
use sluice_protocol::operation::Operation;

use super::cells::AnswerCounts;

/// The minimum time between two samples, in milliseconds. A shorter interval gives no useful rate.
const SAMPLE_MS_MIN: u64 = 900;

/// Holds the last sample of the answer counters and the rates that were computed from it.
#[derive(Debug, Default)]
pub struct AnswerRatesCell(Mutex<AnswerSamples>);

#[derive(Debug, Default)]
struct AnswerSamples {
    /// The monotonic time of the last sample.
    at_ms: u64,
    /// The counts of the last sample, as `count_answers` returns them.
    counts: [u64; 4],
    rates: RateStats,
}

/// Answers per second.
#[derive(Clone, Copy, Debug, Default, PartialEq, Serialize, Deserialize, JsonSchema)]
pub struct RateStats {
    /// Answers of all kinds.
    pub answers_per_second: f64,
    /// Reservations granted.
    pub reserved_per_second: f64,
    /// Reservations refused. Temporary answers such as `Busy` do not count.
    pub refused_per_second: f64,
    /// Holds that have reached a rate limit.
    pub limited_per_second: f64,
}

impl AnswerRatesCell {
    /// Takes a sample at the monotonic time `now_ms`, unless the last sample is too recent.
    pub fn sample(&self, answers: &AnswerCounts, now_ms: u64) {
        let mut samples = self.0.lock();
        let elapsed_ms = now_ms.saturating_sub(samples.at_ms);
        if elapsed_ms < SAMPLE_MS_MIN {
            return;
        }
        let counts = count_answers(answers);
        let per_second = |index: usize| {
            let increase = counts[index].saturating_sub(samples.counts[index]);
            (increase * 1000 / elapsed_ms) as f64
        };
        let rates = RateStats {
            answers_per_second: per_second(0),
            reserved_per_second: per_second(1),
            refused_per_second: per_second(2),
            limited_per_second: per_second(3),
        };
        *samples = AnswerSamples { at_ms: now_ms, counts, rates };
    }

    /// The rates between the last two samples.
    pub fn get(&self) -> RateStats {
        self.0.lock().rates
    }
}

/// Returns four counts: all answers, and the granted, refused and limited holds.
fn count_answers(answers: &AnswerCounts) -> [u64; 4] {
    let all = |kind: Operation| -> u64 {
        Status::ALL.iter().map(|status| answers.get(kind, *status)).sum()
    };
    // The statuses 16 to 47 are refusals. A higher status, such as `Busy`, means that the server
    // has not decided the request.
    let refusals = Status::ALL.iter().filter(|status| (16..48).contains(&(**status as u8)));
    [
        Operation::ALL.iter().copied().map(all).sum(),
        answers.of_holds(Status::Reserved),
        refusals.map(|status| answers.of_holds(*status)).sum(),
        answers.of_holds(Status::Limited),
    ]
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn rates_are_computed_between_two_samples() {
        let (cell, answers) = (AnswerRatesCell::default(), AnswerCounts::default());
        cell.sample(&answers, 1000);
        answers.add(Operation::HoldPurchase, Status::Reserved, 300);
        answers.add(Operation::HoldPurchase, Status::Insufficient, 500);
        answers.add(Operation::HoldPurchase, Status::Busy, 100);
        answers.add(Operation::HoldPurchaseWithTicket, Status::Reserved, 20);
        answers.add(Operation::HoldPurchaseWithTicket, Status::BadTicket, 40);
        answers.add(Operation::HoldPurchaseWithTicket, Status::Limited, 60);
        answers.add(Operation::Settle, Status::Confirmed, 100);
        cell.sample(&answers, 1500);
        assert_eq!(cell.get(), RateStats::default(), "the second sample came too early");
        cell.sample(&answers, 3000);
        assert_eq!(
            cell.get(),
            RateStats {
                answers_per_second: 560.0,
                reserved_per_second: 160.0,
                refused_per_second: 270.0,
                limited_per_second: 30.0
            }
        );
        cell.sample(&answers, 4000);
        assert_eq!(cell.get(), RateStats::default(), "there were no answers since the last sample");
    }
}
