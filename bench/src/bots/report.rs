//! The results of the workload `bots`, and their report.
//!
//! A ratio is computed in each round, and the report shows the median of these ratios.
//!
//! Deliberately not here: the measurements.

use std::collections::BTreeMap;

use serde::Serialize;

use super::adapter::AnswerClass;
use super::open_loop::OpenLoopOutcome;
use super::plan::BotsPlan;
use super::sender::SenderKind;
use crate::args::ServerBenchArgs;
use crate::machine::Machine;
use crate::measure::{LatencyPercentiles, Measurement, median};

/// The attack may make the p99 of the honest buyers this many times as high.
const ATTACK_P99_RATIO_MAX: f64 = 1.5;

/// An open loop has reached its rate if it got at least this share of the answers in its time.
const REACHED_SHARE_MIN: f64 = 0.95;

/// The senders who are rejected without a ticket. They must not cost more than a sold-out answer.
const REJECTED_WITHOUT_TICKET: [SenderKind; 3] =
    [SenderKind::NoTicket, SenderKind::PlainBanned, SenderKind::PlainTooMany];

/// The figures of one round.
#[derive(Clone, Copy, Debug, Serialize)]
pub(super) struct BotsRound {
    /// The latency of the honest buyers alone, on the server without bans.
    without_bans: LatencyPercentiles,
    /// The same on the server with bans.
    with_bans: LatencyPercentiles,
    /// Their latency on the server without bans, while the scripts attack the other server.
    control: LatencyPercentiles,
    /// Their latency during the attack, on the server with bans.
    under_attack: LatencyPercentiles,
    /// The answers a second during the attack, for honest buyers and scripts together.
    attack_rate: f64,
}

impl BotsRound {
    pub(super) fn new(
        without_bans: &Measurement,
        with_bans: &Measurement,
        control: &Measurement,
        under_attack: &Measurement,
        scripts: &Measurement,
    ) -> Self {
        Self {
            without_bans: without_bans.latency,
            with_bans: with_bans.latency,
            control: control.latency,
            under_attack: under_attack.latency,
            attack_rate: under_attack.rate + scripts.rate,
        }
    }
}

/// The processor time that the server needs for one request of a sender.
#[derive(Debug)]
pub(super) struct CostSamples {
    pub(super) sender: SenderKind,
    server_has_bans: bool,
    /// One sample for each round in which the time could be measured, in microseconds.
    pub(super) cpu_us: Vec<f64>,
    /// The wrong answers, each with its number.
    pub(super) wrong: Vec<(AnswerClass, u64)>,
}

impl CostSamples {
    pub(super) fn new(sender: SenderKind, server_has_bans: bool) -> Self {
        Self { sender, server_has_bans, cpu_us: Vec::new(), wrong: Vec::new() }
    }

    fn median_us(&self) -> Option<f64> {
        (!self.cpu_us.is_empty()).then(|| median(&self.cpu_us))
    }
}

/// Collects the results of all loops.
#[derive(Debug, Default)]
pub(super) struct BotsResults {
    pub(super) rounds: Vec<BotsRound>,
    /// The first is the plain sold-out answer, with which the others are compared.
    pub(super) costs: Vec<CostSamples>,
    /// The answers of all open loops, including their warm-ups.
    answers: BTreeMap<AnswerClass, u64>,
    /// Honest requests that were due, and were not sent or not answered.
    honest_unanswered: u64,
    /// The number of open loops that have not reached their rate.
    slow_loops: u32,
}

impl BotsResults {
    /// Adds the answers of an open loop, and returns its measurement.
    pub(super) fn add(&mut self, outcome: OpenLoopOutcome) -> Measurement {
        let OpenLoopOutcome { are_honest, offered_rate, measured, answers } = outcome;
        let unanswered = measured.unsent + measured.unanswered;
        let is_slow = unanswered > 0
            || measured.rate < offered_rate * REACHED_SHARE_MIN
            || answers.keys().any(AnswerClass::is_overload);
        self.slow_loops += u32::from(is_slow);
        if are_honest {
            self.honest_unanswered += unanswered;
        }
        for (class, count) in answers {
            *self.answers.entry(class).or_default() += count;
        }
        measured
    }

    fn count(&self, is_counted: impl Fn(&AnswerClass) -> bool) -> u64 {
        self.answers.iter().filter(|(class, _)| is_counted(class)).map(|(_, count)| count).sum()
    }

    fn honest_buyers(&self) -> HonestBuyers {
        let is_honest = |class: &AnswerClass| class.sender == SenderKind::Honest;
        HonestBuyers {
            asked: self.count(is_honest) + self.honest_unanswered,
            served: self.count(|class| is_honest(class) && class.is_reserved()),
        }
    }

    fn ratio(&self, ratio_of: fn(&BotsRound) -> f64) -> f64 {
        median(&self.rounds.iter().map(ratio_of).collect::<Vec<_>>())
    }
}

/// The report, with the settings that are necessary to interpret it.
#[derive(Debug, Serialize)]
pub(super) struct BotsReport<'a> {
    machine: Machine,
    settings: &'a [String],
    plan: &'a BotsPlan,
    /// Whether all open loops have reached their rates. If not, the latencies are not valid.
    is_rate_reached: bool,
    /// The p99 of the honest buyers during the attack, divided by their p99 alone.
    attack_p99_ratio: f64,
    /// The same p99, divided by their p99 while the scripts attack another server on this machine.
    control_p99_ratio: f64,
    /// Their latencies alone on the server with bans, divided by those without bans.
    bans_p50_ratio: f64,
    bans_p99_ratio: f64,
    rounds: Vec<BotsRound>,
    honest_buyers: HonestBuyers,
    /// The answers to the scripts of all attacks.
    scripts: Vec<AnswerRow>,
    costs: Vec<CostRow>,
    /// Answers that their sender must not get, such as a unit for a script.
    pub(super) wrong_answers: u64,
    wrong: Vec<AnswerRow>,
    /// The units that the servers hold for other users than honest buyers, or the units of honest
    /// buyers that they lack.
    pub(super) unexplained_units: u64,
}

#[derive(Clone, Copy, Debug, Serialize)]
struct HonestBuyers {
    asked: u64,
    /// The buyers who got their unit.
    served: u64,
}

#[derive(Debug, Serialize)]
struct AnswerRow {
    sender: SenderKind,
    answer: String,
    requests: u64,
}

#[derive(Debug, Serialize)]
struct CostRow {
    sender: SenderKind,
    server_has_bans: bool,
    /// The median processor time for one request. `None` if the loops were too short to measure it.
    cpu_us: Option<f64>,
    /// This time divided by that of a plain sold-out answer.
    sold_out_ratio: Option<f64>,
}

impl<'a> BotsReport<'a> {
    /// `new_units` is the number of units that the servers have reserved since the opening.
    pub(super) fn new(
        machine: Machine,
        args: &'a ServerBenchArgs,
        plan: &'a BotsPlan,
        results: BotsResults,
        new_units: u64,
    ) -> Self {
        let row = |(class, requests): (AnswerClass, u64)| AnswerRow {
            sender: class.sender,
            answer: class.text(),
            requests,
        };
        let answers = || results.answers.iter().map(|(class, count)| (*class, *count));
        let wrong_in_costs = results.costs.iter().flat_map(|samples| samples.wrong.iter().copied());
        let wrong = answers().filter(|(class, _)| class.is_wrong).chain(wrong_in_costs);
        let wrong: Vec<_> = wrong.map(row).collect();
        let scripts = answers().filter(|(class, _)| class.sender != SenderKind::Honest);
        let sold_out_us = results.costs.first().and_then(CostSamples::median_us);
        let cost_row = |samples: &CostSamples| CostRow {
            sender: samples.sender,
            server_has_bans: samples.server_has_bans,
            cpu_us: samples.median_us(),
            sold_out_ratio: samples.median_us().zip(sold_out_us).map(|(us, plain)| us / plain),
        };
        let honest = results.honest_buyers();
        Self {
            machine,
            settings: &args.settings,
            plan,
            is_rate_reached: results.slow_loops == 0,
            attack_p99_ratio: results.ratio(|r| r.under_attack.p99_us / r.with_bans.p99_us),
            control_p99_ratio: results.ratio(|r| r.under_attack.p99_us / r.control.p99_us),
            bans_p50_ratio: results.ratio(|r| r.with_bans.p50_us / r.without_bans.p50_us),
            bans_p99_ratio: results.ratio(|r| r.with_bans.p99_us / r.without_bans.p99_us),
            honest_buyers: honest,
            scripts: scripts.map(row).collect(),
            costs: results.costs.iter().map(cost_row).collect(),
            wrong_answers: wrong.iter().map(|row| row.requests).sum(),
            wrong,
            // A buyer without an answer may have a unit.
            unexplained_units: new_units.abs_diff(new_units.clamp(honest.served, honest.asked)),
            rounds: results.rounds,
        }
    }

    /// The report as text.
    pub(super) fn text(&self) -> String {
        let parts =
            [self.latency_lines(), self.script_lines(), self.cost_lines(), self.check_lines()];
        let parts = parts.map(|lines| lines.join("\n")).join("\n\n");
        format!("{}\n{parts}", self.machine.summary().replace("; ", "\n"))
    }

    fn latency_lines(&self) -> Vec<String> {
        let BotsPlan { rate, bans, rounds, load } = self.plan;
        let median_of = |value: &dyn Fn(&BotsRound) -> f64| {
            median(&self.rounds.iter().map(value).collect::<Vec<_>>())
        };
        let row = |name: &str, latency: fn(&BotsRound) -> LatencyPercentiles| {
            let p50 = median_of(&|round| latency(round).p50_us);
            let p90 = median_of(&|round| latency(round).p90_us);
            let p99 = median_of(&|round| latency(round).p99_us);
            format!("  {name:<36}{p50:>10.0}{p90:>10.0}{p99:>10.0}")
        };
        let verdict = match (self.is_rate_reached, self.attack_p99_ratio <= ATTACK_P99_RATIO_MAX) {
            (false, _) => "not valid",
            (true, true) => "met",
            (true, false) => "MISSED",
        };
        let (reached, seconds) =
            (median_of(&|round| round.attack_rate), load.measure.as_secs_f64());
        vec![
            format!("bots: open loop, {rate:.0}/s offered, {reached:.0}/s answered"),
            format!(
                "{:.0}/s from honest buyers; medians of {rounds} rounds of {seconds} s\n",
                self.plan.honest_rate()
            ),
            format!("{:<38}{:>10}{:>10}{:>10}", "honest buyers", "p50 µs", "p90 µs", "p99 µs"),
            row("alone, no bans", |round| round.without_bans),
            row(&format!("alone, {bans} bans"), |round| round.with_bans),
            row("control: another server attacked", |round| round.control),
            row(&format!("under attack, {bans} bans"), |round| round.under_attack),
            format!(
                "  with bans ÷ without: p50 {:.2}, p99 {:.2}",
                self.bans_p50_ratio, self.bans_p99_ratio
            ),
            format!(
                "  under attack ÷ alone: p99 {:.2} (goal: at most {ATTACK_P99_RATIO_MAX}, {verdict})",
                self.attack_p99_ratio
            ),
            format!("  under attack ÷ control: p99 {:.2}", self.control_p99_ratio),
        ]
    }

    fn script_lines(&self) -> Vec<String> {
        let head = format!("{:<33}{:<29}{:>10}", "scripts", "answer", "requests");
        [head].into_iter().chain(self.scripts.iter().map(AnswerRow::line)).collect()
    }

    fn cost_lines(&self) -> Vec<String> {
        let figure = |value: Option<f64>| value.map_or("unknown".to_owned(), |x| format!("{x:.2}"));
        let line = |row: &CostRow| {
            let bans = if row.server_has_bans { "" } else { ", no bans" };
            let name = format!("{}{bans}", row.sender.label());
            let has_goal = REJECTED_WITHOUT_TICKET.contains(&row.sender);
            let goal = match row.sold_out_ratio.filter(|_| has_goal) {
                None => "",
                Some(..=1.0) => "  goal ≤ 1, met",
                Some(_) => "  goal ≤ 1, MISSED",
            };
            let (cpu, ratio) = (figure(row.cpu_us), figure(row.sold_out_ratio));
            format!("  {name:<36}{cpu:>10}{ratio:>12}{goal}")
        };
        let head = format!("{:<38}{:>10}{:>12}", "server, closed loop", "CPU µs", "÷ sold out");
        [head].into_iter().chain(self.costs.iter().map(line)).collect()
    }

    fn check_lines(&self) -> Vec<String> {
        let HonestBuyers { asked, served } = self.honest_buyers;
        let check = |is_ok, text: String| format!("{} {text}", if is_ok { "✓" } else { "✗" });
        let rate = match self.is_rate_reached {
            true => "the rate was reached",
            false => "THE RATE WAS NOT REACHED, so the latencies are not valid: lower --rate",
        };
        let (units, wrong) = (self.unexplained_units, self.wrong_answers);
        let lines = [
            check(self.is_rate_reached, rate.to_owned()),
            check(served == asked, format!("{served} of {asked} honest buyers got their unit")),
            check(units == 0, format!("{units} units went to scripts or were lost")),
            check(wrong == 0, format!("{wrong} answers were wrong")),
        ];
        lines.into_iter().chain(self.wrong.iter().map(AnswerRow::line)).collect()
    }
}

impl AnswerRow {
    fn line(&self) -> String {
        format!("  {:<31}{:<29}{:>10}", self.sender.label(), self.answer, self.requests)
    }
}
