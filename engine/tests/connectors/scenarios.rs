//! What happens to each connector. A scenario begins and ends with one connector that has delivered
//! all events. Each `sleep` here is the length of a fault.

use std::thread::sleep;
use std::time::Duration;

use sluice_access::test_certificates::TestCertificates;
use sluice_testkit::{becomes_true, fixed_address, wait_until};

use crate::bindings::second_destination;
use crate::comparison::{assert_finds_damage, compare};
use crate::connector::{ConnectorProcess, GROUP};
use crate::push_trial::follow_advice;
use crate::shop::{HABITS, SESSION_MS, block_on};
use crate::subject::{AfterFailover, AfterRefusal, POISON_USER, Setup, StartSubject};
use crate::trial::Trial;

const TRACEPARENT: &str = "00-4bf92f3577b34da6a3ce929d0e0e4736-00f067aa0ba902b7-01";

const BEYOND_THE_SESSION: Duration = Duration::from_millis(SESSION_MS as u64 * 3 / 2);

/// Longer than a connector waits for an answer.
const BEYOND_THE_TIMEOUTS: Duration = Duration::from_secs(70);

/// About the time in which a connector starts and writes its first batch.
const START_TIME: Duration = Duration::from_millis(150);

#[derive(Clone, Copy, PartialEq, Eq)]
pub(crate) enum Depth {
    Brief,
    Thorough,
}

pub(crate) fn faults(start: StartSubject, depth: Depth) {
    let mut trial = Trial::new(start, Setup::Single, 3);
    block_on(trial.shop.begin_drop());
    trial.is_comparing = depth == Depth::Thorough;
    trial.rush();
    kill_a_starting_connector(&mut trial);
    trial.begin();
    let rounds = if depth == Depth::Thorough { 3 } else { 1 };
    for _ in 0..rounds {
        kill_the_connector(&mut trial, 1 + rounds);
        kill_the_leader_of_sluice(&mut trial);
        kill_the_server(&mut trial);
        pause_the_server(&mut trial, BEYOND_THE_SESSION);
        two_at_once(&mut trial, depth);
    }
    if depth == Depth::Thorough {
        pause_the_server(&mut trial, BEYOND_THE_TIMEOUTS);
        kills_in_a_backlog(&mut trial);
    }
    trial.take_connector().stop();
    trial.is_comparing = true;
    trial.check("the stop");
}

pub(crate) fn failover(start: StartSubject) {
    let mut trial = Trial::new(start, Setup::Replicated, 1);
    trial.begin();
    let replicated = trial.shop.last_sequence();
    trial.subject.let_replica_lag();
    trial.sell();
    trial.rush();
    let promise = trial.subject.fail_over();
    trial.shop.let_in(HABITS);
    let seek = match promise {
        AfterFailover::Continues => return trial.check("the failover"),
        AfterFailover::PrintsSeek => {
            let error = trial.take_connector().expect_exit(2);
            let mut quoted = error["message"].as_str().unwrap().split('`');
            let advice = quoted.find(|text| text.starts_with("sluice group seek"));
            // The shop adds the server itself.
            let advice = advice.and_then(|line| line.split_once(" --server "));
            advice.unwrap_or_else(|| panic!("{error}")).0["sluice".len()..].to_owned()
        }
        AfterFailover::NeedsSeek => {
            trial.catch_up();
            trial.take_connector().stop();
            trial.late.extend(replicated + 1..=trial.shop.last_sequence());
            format!("group seek {GROUP} --to {replicated} --yes")
        }
    };
    trial.shop.settle();
    let loss = compare(&trial.subject.arrivals(), &trial.shop.events(), &trial.late);
    assert!(loss.is_err(), "the replica did not lag");
    trial.shop.command(&seek);
    trial.start_connector();
    trial.check("the failover and the seek");
}

pub(crate) fn operation(start: StartSubject) {
    let folder = tempfile::tempdir().unwrap();
    let [right, wrong] = ["right", "wrong"]
        .map(|name| TestCertificates::create(&folder.path().join(name), &[]).unwrap());
    let mut trial = Trial::new(start, Setup::Tls(&right), 1);
    let error = trial.spawn(&trial.subject.arguments(Some(&wrong.ca))).expect_exit(2);
    assert!(error["message"].as_str().unwrap().contains("certificate"), "{error}");
    no_sluice(&trial);
    trial.begin();
    trace(&mut trial);
    assert_finds_damage(&trial.subject.arrivals(), &trial.shop.events());
    counts(&mut trial);
    second_destination(&mut trial);
    poison(&mut trial);
}

fn kill_a_starting_connector(trial: &mut Trial) {
    trial.start_connector();
    trial.dawdle(START_TIME);
    trial.take_connector().kill();
}

pub(crate) fn kill_the_connector(trial: &mut Trial, times: u32) {
    for _ in 0..times {
        trial.rush();
        trial.take_connector().kill();
        kill_a_starting_connector(trial);
        trial.start_connector();
        trial.sell();
    }
    trial.check("kills of the connector");
}

/// Only a connector that lags has full batches in flight.
fn kills_in_a_backlog(trial: &mut Trial) {
    trial.take_connector().stop();
    (0..8).for_each(|_| trial.shop.let_in(20 * HABITS));
    trial.shop.settle();
    for is_server_killed in [false, true] {
        trial.start_connector();
        trial.connectors[0].wait_until("the connector to work", &|connector| {
            connector.notices().len() > 1 && connector.metric("active") == 1
        });
        trial.dawdle(START_TIME);
        match is_server_killed {
            true => trial.subject.kill(),
            false => trial.take_connector().kill(),
        }
    }
    trial.subject.restart();
    trial.sell();
    trial.check("kills in a backlog");
}

pub(crate) fn kill_the_leader_of_sluice(trial: &mut Trial) {
    let leader = block_on(trial.shop.cluster.wait_for_leader()).unwrap();
    trial.rush();
    trial.shop.cluster.kill(leader).unwrap();
    trial.sell();
    block_on(trial.shop.cluster.restart(leader)).unwrap();
    trial.check("a kill of Sluice's leader");
}

pub(crate) fn kill_the_server(trial: &mut Trial) {
    trial.rush();
    trial.subject.kill();
    sell_during_an_outage(trial, START_TIME);
    trial.subject.restart();
    trial.check("a kill of the server");
}

pub(crate) fn pause_the_server(trial: &mut Trial, length: Duration) {
    trial.rush();
    trial.subject.pause();
    sell_during_an_outage(trial, length);
    trial.subject.resume();
    trial.check("a pause of the server");
}

fn sell_during_an_outage(trial: &mut Trial, length: Duration) {
    let before = trial.shop.last_sequence();
    trial.shop.let_in(HABITS);
    sleep(length);
    assert!(trial.shop.cursor() <= before, "events are acknowledged that no server has");
}

/// One of two connectors is paused until it has lost its session, and then continues its work.
pub(crate) fn two_at_once(trial: &mut Trial, depth: Depth) {
    trial.start_connector();
    trial.connectors[1].wait_until("the second connector", &|second| second.notices().len() > 1);
    trial.rush();
    trial.connectors[0].process.pause();
    trial.shop.let_in(HABITS);
    let last = trial.shop.settle();
    match depth {
        Depth::Thorough => trial.catch_up(),
        // A sink that is paused in a transaction blocks the other one for 30 seconds.
        Depth::Brief => {
            becomes_true(2 * BEYOND_THE_SESSION, &mut || trial.shop.cursor() >= last);
        }
    }
    trial.rush();
    trial.connectors[0].process.resume();
    trial.sell();
    trial.rush();
    trial.take_connector().stop();
    trial.shop.let_in(HABITS);
    trial.check("two connectors at once");
}

fn no_sluice(trial: &Trial) {
    ConnectorProcess::start(&trial.arguments, &fixed_address().to_string(), "200ms").expect_exit(3);
    assert_eq!(trial.shop.cursor(), 0);
}

/// The comparison requires the trace of each event in its row or header.
pub(crate) fn trace(trial: &mut Trial) {
    let sequence = trial.shop.click("ada", "gift wrap", TRACEPARENT);
    assert_eq!(trial.shop.events()[sequence as usize - 1]["traceparent"], TRACEPARENT);
    trial.check("a click with a trace");
}

/// The connector must be the first one that has delivered events.
pub(crate) fn counts(trial: &mut Trial) {
    let (last, mut connector) = (trial.shop.last_sequence(), trial.take_connector());
    connector.wait_until("the metrics and the progress to count all events", &|connector| {
        let counted = connector.metric("events_total");
        let printed = connector.notice("progress").is_some_and(|line| line["events"] == counted);
        // A connector that has lost its session on a slow machine may repeat or miss a count.
        let repeats = connector.metric("restarts_total") + connector.metric("duplicates_total");
        printed && (counted == last || repeats > 0) && connector.metric("active") == 1
    });
    let names = ["events", "gaps", "dead_letters"];
    let counted = names.map(|name| connector.metric(&format!("{name}_total")));
    assert_eq!(counted[1..], [0, 0]);
    let end = connector.stop();
    assert!(end["state"] == "stopped" && end["group"] == GROUP, "{end}");
    assert_eq!(names.map(|name| end[name].as_u64()), counted.map(Some), "{end}");
    let members = block_on(trial.shop.client.members(GROUP)).unwrap().unwrap();
    assert!(members.is_empty(), "the connector has not left its group");
    trial.start_connector();
    trial.sell();
}

pub(crate) fn poison(trial: &mut Trial) {
    let promise = trial.subject.refuse_poison();
    // The connector finds the event in the middle of a batch.
    trial.take_connector().stop();
    trial.shop.let_in(HABITS);
    trial.shop.settle();
    // JSON needs six bytes for each of these characters.
    let poison = trial.shop.click(POISON_USER, &"\u{1}".repeat(256), TRACEPARENT);
    trial.shop.let_in(2 * HABITS);
    trial.shop.settle();
    trial.start_connector();
    match promise {
        AfterRefusal::DeadLetter => return redrive(trial, poison),
        AfterRefusal::Retries(cause) => trial.connectors[0].wait_until(cause, &|connector| {
            connector.process.log_text().matches(cause).count() > 2
        }),
        AfterRefusal::Exits => {
            let error = trial.take_connector().expect_exit(2);
            assert!(error["message"].as_str().unwrap().contains(&poison.to_string()), "{error}");
        }
    }
    assert!(trial.shop.cursor() < poison, "a refused event is acknowledged");
    trial.subject.accept_poison();
    if promise == AfterRefusal::Exits {
        trial.start_connector();
    }
    trial.check("a poison event");
}

fn redrive(trial: &mut Trial, poison: u64) {
    trial.catch_up();
    assert_eq!(trial.shop.dead_letters(), [poison]);
    trial.connectors[0].wait_until("the dead letter to be reported", &|connector| {
        connector.notice("dead_letter").is_some_and(|notice| notice["sequence"] == poison)
            && connector.metric("dead_letters_total") == 1
    });
    let mut others = trial.shop.events();
    others.remove(poison as usize - 1);
    assert_eq!(compare(&trial.subject.arrivals(), &others, &[]), Ok(()));
    trial.subject.accept_poison();
    let notice = trial.connectors[0].notice("dead_letter").unwrap();
    if trial.arguments[0] == "relay" {
        follow_advice(&trial.shop, &notice);
    } else {
        trial.shop.command(&format!("dead redrive {GROUP} {poison}"));
    }
    trial.late.push(poison);
    wait_until("the redrive", || trial.shop.dead_letters().is_empty());
    trial.check("a poison event and its redrive");
}
