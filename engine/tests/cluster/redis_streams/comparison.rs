//! Sends the same random commands to real Redis and to Sluice, and compares the replies with their
//! types and the texts of errors. Redis gets each event by `XADD`, with its id and its fields.
//!
//! `SLUICE_TEST_REDIS_SERVER` names another program, such as `valkey-server`.

use std::collections::BTreeSet;

use fastrand::Rng;
use sluice_launcher::free_address;
use sluice_testkit::ForeignProcess;
use sluice_testkit::harness::seed;
use sluice_testkit::resp_client::RespClient;
use sluice_testkit::resp_client::RespValue::{self, Array, Integer, Map, Null};

use super::{StreamClient, ids, start};

/// Idle times are compared in whole hours. `XCLAIM` sets them.
const HOUR_MS: i64 = 3_600_000;

/// Each `%` and the letter after it become a random value. A word with `?` may be left out, and `=`
/// stands for a blank within such a word.
const TEMPLATES: [(usize, &str); 22] = [
    (3, "XGROUP CREATE s %g %p ?MKSTREAM"),
    (1, "XGROUP SETID s %g %p"),
    (1, "XGROUP DESTROY s %g"),
    (1, "XGROUP CREATECONSUMER s %g %w"),
    (1, "XGROUP DELCONSUMER s %g %w"),
    (12, "XREADGROUP GROUP %g %w COUNT %n ?block=1 STREAMS s >"),
    (2, "XREADGROUP GROUP %g %w ?COUNT=%n ?NOACK STREAMS s >"),
    (6, "XREADGROUP GROUP %g %w ?COUNT=%n ?BLOCK=0 STREAMS s %a"),
    (12, "XACK s %g %i ?%i ?%i ?%i"),
    (3, "XPENDING s %g"),
    (3, "XPENDING s %g - + 100"),
    (5, "XPENDING s %g ?IDLE=%m %s %e %n ?%w"),
    (8, "XCLAIM s %g %w %m %i ?%i ?%i ?%t ?RETRYCOUNT=%n ?JUSTID"),
    (6, "XAUTOCLAIM s %g %w %m %s ?COUNT=%n ?justid"),
    (2, "XINFO GROUPS s"),
    (2, "XINFO CONSUMERS s %g"),
    (2, "XINFO STREAM s ?FULL=COUNT=%n"),
    (3, "XREAD ?COUNT=%n ?BLOCK=1 STREAMS s %a"),
    (1, "xread ?BLOCK=1 streams s $"),
    (3, "XRANGE s %s %e ?COUNT=%n"),
    (3, "XREVRANGE s %e %s ?COUNT=%n"),
    (1, "XLEN s"),
];

/// Commands for an empty stream, and mistakes.
const FIXED: &str = "XGROUP CREATE s g $ MKSTREAM; XLEN s; XINFO STREAM s; XINFO STREAM s FULL; \
    XINFO GROUPS s; XRANGE s - +; XREVRANGE s + -; XREAD STREAMS s 0; XPENDING s g; XLEN; \
    XACK s g; XACK s g 1-x; XACK s g -1; XRANGE s - + COUNT; XRANGE s - + COUNT x; XRANGE s (- +; \
    XRANGE s - (0-0; XREAD BLOCK -1 STREAMS s 0; XREAD BLOCK 0.5 STREAMS s 0; XREAD COUNT 1 s 0; \
    XREADGROUP COUNT 1 NOACK STREAMS s >; XPENDING s g - +; XPENDING s g - + x; XCLAIM s g a x 1; \
    XCLAIM s g a 0 1 SOON; XAUTOCLAIM s g a 0 0 COUNT 0; XGROUP CREATE s h x; XDEL s 1-1; \
    XTRIM s MAXLEN ~ 1000; MULTI; XACK s g 1-1; XDEL s 1-1; EXEC; XGROUP DESTROY s g";

struct Comparison {
    rng: Rng,
    redis: StreamClient,
    sluice: StreamClient,
    ids: Vec<String>,
    /// The commands that have returned or changed something.
    effective: BTreeSet<String>,
}

impl Comparison {
    fn add_events(&mut self) {
        self.sluice.hold(self.rng.usize(1..5));
        let new = self.sluice.call(&format!("XRANGE s ({} +", self.ids.last().unwrap()));
        for entry in new.elements() {
            let (id, fields) = (entry.status(), &entry.elements()[1]);
            assert_eq!(id, format!("{}-{}", fields.field("time_ms").text(), self.ids.len()));
            self.redis.expect(&format!("XADD s {id} {}", ids(fields).join(" ")), id);
            self.ids.push(id.to_owned());
        }
    }

    fn pick(&mut self, choices: &[&str]) -> String {
        choices[self.rng.usize(..choices.len())].to_owned()
    }

    fn value(&mut self, letter: &str) -> String {
        let oldest = if self.rng.bool() { self.ids.len().saturating_sub(12) } else { 0 };
        let id = &self.ids[self.rng.usize(oldest..self.ids.len())].clone();
        let time = id.split('-').next().unwrap();
        let near = &format!("{time}-{}", self.rng.usize(..self.ids.len() + 2));
        let (open, open_time) = (&format!("({near}1"), &format!("({time}"));
        let after = &if time == "0" { id.clone() } else { format!("({id}") };
        match letter {
            "g" => self.pick(&["g", "g", "g", "Order:Workers", "MAIL_1"]),
            "w" => self.pick(&["ada", "Bob", "host-7:ü"]),
            "n" => self.pick(&["1", "1", "2", "2", "3", "3", "5", "2000", "0", "-1"]),
            "i" => id.clone(),
            "p" => self.pick(&["0", "$", id, id]),
            "a" => self.pick(&["0", "0-0", id, time, near, "9999999999999"]),
            "s" => self.pick(&["-", "-", "0", "5-5", id, time, near, after, open, open_time, "+"]),
            "e" => self.pick(&["+", "+", "9999999999999", id, time, near, after, open_time, "-"]),
            "m" => (HOUR_MS * [0, 0, 1, 3][self.rng.usize(..4)]).to_string(),
            _ if time == "0" || self.rng.bool() => format!("IDLE {}", HOUR_MS * 5 / 2),
            _ => format!("TIME {}", time.parse::<i64>().unwrap() - HOUR_MS * 9 / 2),
        }
    }

    fn random_command(&mut self) -> String {
        let all: Vec<_> = TEMPLATES.iter().flat_map(|(weight, it)| [*it].repeat(*weight)).collect();
        let template = self.pick(&all);
        let kept = template.split(' ').filter(|word| !word.starts_with('?') || self.rng.bool());
        let words: Vec<_> = kept.flat_map(|word| word.trim_start_matches('?').split('=')).collect();
        let fill = |word: &str| word.strip_prefix('%').map_or(word.into(), |it| self.value(it));
        words.into_iter().map(fill).collect::<Vec<_>>().join(" ")
    }

    /// Avoids the documented differences.
    fn prepare(&mut self, line: &str) {
        let (group, worker) = match line.split(' ').collect::<Vec<_>>()[..] {
            ["XGROUP", "SETID", _, group, _] => (group, ""),
            ["XGROUP", "DELCONSUMER", _, group, worker] => (group, worker),
            // Redis before 7.2 does not create a consumer that gets nothing.
            ["XREADGROUP" | "XCLAIM" | "XAUTOCLAIM", _, group, worker, ..] => {
                let create = format!("XGROUP CREATECONSUMER s {group} {worker}");
                return drop(self.redis.call(&create));
            }
            _ => return,
        };
        let rows = self.redis.call(format!("XPENDING s {group} - + 5000 {worker}").trim_end());
        if matches!(&rows, Array(rows) if !rows.is_empty()) {
            self.compare(&format!("XACK s {group} {}", ids(&rows).join(" ")));
        }
    }

    fn compare(&mut self, line: &str) {
        println!("{line}");
        let (mut expected, mut actual) = (self.redis.call(line), self.sluice.call(line));
        if line.starts_with("XINFO") || line.starts_with("XPENDING") {
            align(&mut expected, &mut actual);
        }
        assert_eq!(actual, expected, "{line}: Sluice is left, and Redis is right");
        if matches!(actual, Integer(1..)) || format!("{actual:?}").contains("reserved") {
            self.effective.insert(line.split(' ').next().unwrap().to_owned());
        }
    }
}

/// Removes what depends on the clock or on the inner structure of Redis, or is newer than 7.0.
fn align(redis: &mut RespValue, sluice: &mut RespValue) {
    let (Array(redis) | Map(redis), Array(sluice) | Map(sluice)) = (redis, sluice) else { return };
    if let Some(at) = redis.iter().position(|it| matches!(it.status(), "inactive" | "active-time"))
    {
        redis.drain(at..at + 2);
    }
    // A pending row ends with a time and a count.
    if let ([.., Integer(expected), Integer(_)], [.., Integer(actual), Integer(_)]) =
        (&redis[..], &mut sluice[..])
        && (*expected - *actual).abs() < HOUR_MS
    {
        *actual = *expected;
    }
    let mut name = String::new();
    for (expected, actual) in redis.iter_mut().zip(sluice) {
        match (&name[..], &*expected, &*actual) {
            ("idle" | "seen-time" | "radix-tree-keys" | "radix-tree-nodes", _, Integer(_))
            | ("entries-read" | "lag", Null, Integer(_)) => *actual = expected.clone(),
            _ => align(expected, actual),
        }
        name = expected.status().to_owned();
    }
}

fn compare_sequences(command_seed: u64, rounds: u64, commands: usize) {
    let (mut rng, dir) = (Rng::with_seed(command_seed), tempfile::tempdir().unwrap());
    let program = std::env::var("SLUICE_TEST_REDIS_SERVER").unwrap_or("redis-server".into());
    let (address, mut command) = (free_address().unwrap(), ForeignProcess::command(program));
    command.args(["--bind", &address.ip().to_string(), "--port", &address.port().to_string()]);
    command.args(["--save", "", "--hz", "500"]).current_dir(&dir);
    let mut process = ForeignProcess::spawn(&mut command, &dir.path().join("log"));
    process.wait_until("Redis", || RespClient::connect(address).is_ok());
    let mut effective = BTreeSet::new();
    for round in 0..rounds {
        let (_server, sluice) = start(&[]);
        let redis = StreamClient(RespClient::connect(address).unwrap());
        let mut both =
            Comparison { rng: rng.fork(), redis, sluice, ids: vec!["0-0".into()], effective };
        both.redis.call("DEL s");
        for client in [&mut both.redis, &mut both.sluice] {
            client.call(&format!("HELLO {}", 2 + round % 2));
        }
        FIXED.split("; ").for_each(|line| both.compare(line));
        both.sluice.expect("SLUICE.PRODUCT shoe PUT 1000000 HOLD_MS 3600000", "done");
        for step in 0..commands {
            if step % 12 == 0 {
                both.add_events();
            }
            let line = both.random_command();
            // A refused command creates no consumer.
            let is_refused =
                line.starts_with("XAUTO") && (line.contains("T 0") || line.contains("T -"));
            if !is_refused {
                both.prepare(&line);
            }
            both.compare(&line);
        }
        effective = both.effective;
    }
    for name in ["XREADGROUP", "XACK", "XAUTOCLAIM", "XREAD", "XRANGE", "XREVRANGE", "XLEN"] {
        assert!(effective.contains(name), "{name} has never had a result");
    }
}

mod thorough {
    use super::*;

    #[test]
    #[ignore = "needs redis-server"]
    fn random_commands_get_the_replies_of_redis() {
        compare_sequences(1, 2, 500);
    }

    #[test]
    #[ignore = "needs redis-server, and a minute"]
    fn many_random_commands_get_the_replies_of_redis() {
        compare_sequences(seed(), 10, 1000);
    }
}
