//! `sluice-bench load --workload bots`: the latency of honest buyers while scripts attack a sale,
//! and the processor time that each kind of rejection needs.
//!
//! Each round measures the honest buyers four times in an open loop: alone on a server without
//! bans, alone on a server with bans, on that server during the attack, and on the first server
//! while the scripts attack the second. The last is the control: it shows the delay that the busy
//! machine causes in any case. The scripts have their own connections and their own thread. After
//! the rounds, a closed loop for each kind of sender measures the processor time of the server.
//!
//! - `plan`: the loads; `open_loop`: runs one of them
//! - `sender`: the kinds of senders, and their answers; `shop`: the server, and the requests
//! - `adapter`: sends the requests and checks the answers; `report`: the result
//!
//! Deliberately not here: clusters. There, each rejection also waits for a ReadIndex.

mod adapter;
mod open_loop;
mod plan;
mod report;
mod sender;
mod shop;

use std::time::Duration;

use indicatif::ProgressBar;

use self::adapter::BotsAdapter;
use self::open_loop::{OpenLoop, OpenLoopOutcome};
pub use self::plan::BotsPlan;
use self::report::{BotsReport, BotsResults, BotsRound, CostSamples};
use self::sender::SenderKind;
use self::shop::BotsShop;
use crate::args::ServerBenchArgs;
use crate::driver::drive;
use crate::error::BenchError;
use crate::machine::Machine;

/// A closed loop gets this many different requests for each second. With fewer, the bans of its
/// users would fit into the processor's cache.
const COST_REQUESTS_PER_SECOND: f64 = 250_000.0;

/// The senders whose processor time is measured on the server with bans. The first is the
/// reference. Replays are measured separately.
const COST_SENDERS: [SenderKind; 10] = [
    SenderKind::PlainSoldOut,
    SenderKind::NoTicket,
    SenderKind::PlainBanned,
    SenderKind::PlainTooMany,
    SenderKind::OtherUser,
    SenderKind::OtherId,
    SenderKind::Banned,
    SenderKind::TooMany,
    SenderKind::Forged,
    SenderKind::SoldOut,
];

/// Runs the measurement and prints the report.
///
/// # Errors
/// If a server cannot be started, a connection is lost, or an answer is wrong.
pub fn run(plan: &BotsPlan, args: &ServerBenchArgs) -> Result<(), BenchError> {
    let bar = ProgressBar::new_spinner().with_message("loading the bans");
    bar.enable_steady_tick(Duration::from_millis(500));
    let mut without_bans = BotsShop::open(args, 0)?;
    let mut with_bans = BotsShop::open(args, plan.bans)?;
    let mut results = BotsResults::default();
    for round in 1..=plan.rounds {
        bar.set_message(format!("latency: round {round} of {}", plan.rounds));
        let mut alone = |shop: &mut BotsShop| {
            OpenLoop::new(plan, shop, true).run(shop).map(|outcome| results.add(outcome))
        };
        // The first measurement of a round follows an attack, so the two servers take turns.
        let (no_bans, bans) = if round % 2 == 1 {
            (alone(&mut without_bans)?, alone(&mut with_bans)?)
        } else {
            let bans = alone(&mut with_bans)?;
            (alone(&mut without_bans)?, bans)
        };
        let [control, _] = attack(plan, &mut with_bans, Some(&mut without_bans))?
            .map(|outcome| results.add(outcome));
        let [attack, scripts] =
            attack(plan, &mut with_bans, None)?.map(|outcome| results.add(outcome));
        results.rounds.push(BotsRound::new(&no_bans, &bans, &control, &attack, &scripts));
    }
    bar.set_message("processor time of each answer");
    measure_costs(plan, &mut without_bans, &mut with_bans, &mut results)?;
    let held_units = without_bans.held_units()? + with_bans.held_units()?;
    let new_units = held_units.saturating_sub(2 * BotsShop::UNITS_AT_OPENING);
    bar.finish_and_clear();
    let report = BotsReport::new(Machine::here(&args.bench.folder), args, plan, results, new_units);
    args.bench.print_report(&report, BotsReport::text);
    match report.wrong_answers + report.unexplained_units {
        0 => Ok(()),
        answers => Err(BenchError::WrongAnswers { answers: answers as usize }),
    }
}

/// Runs the honest buyers and the scripts at the same time. Returns their results in this order.
/// The scripts attack `shop`. The honest buyers use `other_shop`, or `shop` if there is none.
fn attack(
    plan: &BotsPlan,
    shop: &mut BotsShop,
    mut other_shop: Option<&mut BotsShop>,
) -> Result<[OpenLoopOutcome; 2], BenchError> {
    let honest = OpenLoop::new(plan, other_shop.as_deref_mut().unwrap_or(shop), true);
    let scripts = OpenLoop::new(plan, shop, false);
    let (shop, honest_shop) = (&*shop, other_shop.as_deref().unwrap_or(shop));
    std::thread::scope(|scope| {
        let scripts = scope.spawn(move || scripts.run(shop));
        Ok([honest.run(honest_shop)?, scripts.join().expect("the load generator does not panic")?])
    })
}

fn measure_costs(
    plan: &BotsPlan,
    without_bans: &mut BotsShop,
    with_bans: &mut BotsShop,
    results: &mut BotsResults,
) -> Result<(), BenchError> {
    let mut rows = COST_SENDERS.map(|sender| CostSamples::new(sender, true));
    let mut no_bans = CostSamples::new(SenderKind::PlainSoldOut, false);
    let mut replays = CostSamples::new(SenderKind::Replay, true);
    for _ in 0..plan.rounds {
        measure_cost(plan, without_bans, &mut no_bans)?;
        rows.iter_mut().try_for_each(|row| measure_cost(plan, with_bans, row))?;
    }
    // Replays come last, because they are the only senders that keep the replica thread busy.
    (0..plan.rounds).try_for_each(|_| measure_cost(plan, with_bans, &mut replays))?;
    results.costs = rows.into_iter().chain([replays, no_bans]).collect();
    Ok(())
}

/// Adds one sample of the processor time that the server needs for a request of this sender.
fn measure_cost(
    plan: &BotsPlan,
    shop: &mut BotsShop,
    samples: &mut CostSamples,
) -> Result<(), BenchError> {
    let load = plan.cost_load();
    let count = (load.measure.as_secs_f64() * COST_REQUESTS_PER_SECOND) as u64 + 1;
    let mut adapter = BotsAdapter::new(shop.prepare(count, |_| samples.sender));
    let (address, process) = (shop.server.address(), shop.server.process());
    let measured = drive(&mut adapter, address, &load, Some(&process), &mut |_| {})?;
    samples.cpu_us.extend(measured.cpu_seconds_per_million.filter(|cpu| cpu.is_normal()));
    samples.wrong.extend(adapter.answers.into_iter().filter(|(class, _)| class.is_wrong));
    Ok(())
}
