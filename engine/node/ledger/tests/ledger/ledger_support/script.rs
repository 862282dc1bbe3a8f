//! A small script language for tests of the ledger's rules.
//!
//! ```text
//! settings records=3 retention=1000        must be the first line
//! t 5000                                   the proposer's time of the following entries
//! hold c1 p1 u1 2 = Reserved #3 until 6000  `+ p2 1` adds an item, and `for=500` a hold time
//! extend c1 6500 = Reserved #3 until 6500
//! settle c1 ; cancel c1 = Confirmed #4 ; AlreadyConfirmed #4        two commands in one entry
//! reserve r1 p1 u1 2 ; confirm r1          the commands of older entries
//! format 1                                 the format of the following entries
//! time                                     an entry without commands
//! time grace=500                           the same after an outage: it starts a grace period
//! product p1 = stock 10 free 8 held 0 sold 2
//! read c1 = Confirmed #4 p1 u1 2 ended 5000
//! cancel t5000 = Tombstone                 an id that contains the time 5000
//! raise n9 = Done #3                       raise the limit to 9 records, of which 3 are used
//! units p1 u1 = 2
//! due = 6000                               when the next time entry is needed, or `never`
//! reload                                   save the ledger and load it again
//! ```
//!
//! A product is created or changed with `put p1 stock=10 limit=2 hold=1000 opens=1 closes=2
//! unlimited`. Without `stock`, the command only changes the terms. With `keep`, the terms that it
//! does not name stay as they are. Otherwise they get their defaults, such as `hold=1000`.
//! `late=0` forbids late confirms, and `late=1` allows them. `age=3000` sets the maximum age of
//! holds. `final r1` says whether a read reports the state of an id as final.
//!
//! The text after ` = ` is the expected result. `c1` is a cart or its first order, `r1` any other
//! id, `p1` a product, and `u1` a user. `#n` is the sequence of an event, and `#0` means that there
//! was no event. In an answer, `back 6000` is the earliest time at which held units can return, and
//! `before 5001` says that the ledger may have forgotten ids from before this time.
//!
//! The command `t` alone does not move ledger time: the next entry does. `script/group_commands.rs`
//! describes the commands of consumer groups, and `script/access_commands.rs` those of sales, tiers
//! and bans.

mod access_commands;
mod cart_commands;
mod group_commands;

use sluice_ledger::command::{
    CancelCommand, CommandBatch, PutProductCommand, RaiseLimitsCommand, ReserveCommand,
    StockChangeCommand,
};
use sluice_ledger::settings::LedgerSettings;
use sluice_protocol::cart::cart_order_id;
use sluice_protocol::{Answer, ProductId, ReservationId, ReservationState, Status, UserId};

use crate::ledger_support::ObservedLedger;

/// Defines one test for each script.
macro_rules! scripts {
    ($($name:ident: $script:literal)*) => {$(
        #[test]
        fn $name() {
            crate::ledger_support::script::run(stringify!($name), $script);
        }
    )*};
}
pub(crate) use scripts;

/// Runs a script. Panics at the first line whose result differs from the expected one.
pub(crate) fn run(name: &str, script: &str) {
    let mut observed = None;
    let mut time_ms = 0;
    for line in script.lines().map(str::trim).filter(|line| !line.is_empty()) {
        let (command, expected) = match line.split_once(" = ") {
            Some((command, expected)) => (command.trim(), expected.trim()),
            None => (line, ""),
        };
        let words: Vec<&str> = command.split_whitespace().collect();
        if words[0] == "settings" {
            observed = Some(ObservedLedger::new(parse_settings(&words[1..]), 1));
            continue;
        }
        let observed = observed.get_or_insert_with(|| ObservedLedger::new(parse_settings(&[]), 1));
        let got = match words[0] {
            "t" => {
                time_ms = words[1].parse().unwrap();
                String::new()
            }
            "format" => {
                observed.format = words[1].parse().unwrap();
                String::new()
            }
            "reload" => {
                observed.reload();
                String::new()
            }
            "time" => {
                let grace_ms = parse_field(&words, "grace").unwrap_or(0) as u32;
                observed.apply_with_grace(time_ms, grace_ms, Vec::new());
                String::new()
            }
            "product" => product(observed, parse_number(words[1])),
            "read" => read(observed, parse_id(words[1])),
            "units" => {
                let (product, user) = (parse_number(words[1]), parse_number(words[2]));
                observed.ledger.user_units(ProductId(product), UserId(user)).to_string()
            }
            "due" => observed
                .ledger
                .next_time_entry_ms()
                .map_or("never".to_owned(), |due| due.to_string()),
            "final" => {
                let id = parse_id(words[1]);
                observed.ledger.reservation_reply(id).answer.is_final().to_string()
            }
            "now" => observed.ledger.now_ms().to_string(),
            _ => match group_commands::read(observed, &words)
                .or_else(|| access_commands::read(observed, &words))
            {
                Some(text) => text,
                None => apply_commands(observed, time_ms, command),
            },
        };
        assert_eq!(got, expected, "\nin \"{name}\", line: {line}");
    }
}

/// Applies one entry with these commands, and returns their answers as text. The first item of a
/// hold stands for all.
fn apply_commands(observed: &mut ObservedLedger, time_ms: u64, commands: &str) -> String {
    let mut batches = Vec::new();
    let mut first_answers = Vec::new();
    for command in commands.split(';') {
        first_answers.push(batches.iter().map(CommandBatch::len).sum::<usize>());
        let batch = parse_command(observed, command);
        batches.extend(cart_commands::texts_for(command, batch.len()));
        batches.push(batch);
    }
    let answers = observed.apply(time_ms, batches).answers;
    let answers = commands.split(';').zip(first_answers).map(|(command, nth)| {
        let answer = &answers[nth];
        let word = command.split_whitespace().next().unwrap();
        cart_commands::render(word, answer)
            .or_else(|| group_commands::render(word, answer))
            .or_else(|| access_commands::render(command, answer))
            .unwrap_or_else(|| render(answer))
    });
    answers.collect::<Vec<_>>().join(" ; ")
}

fn parse_settings(words: &[&str]) -> LedgerSettings {
    let field = |name| parse_field(words, name);
    LedgerSettings {
        records_max: field("records").unwrap_or(1000) as u32,
        retention_ms: field("retention").unwrap_or(1_000_000),
    }
}

/// The value of `name=value`.
fn parse_field(words: &[&str], name: &str) -> Option<u64> {
    let value = words.iter().find_map(|word| word.strip_prefix(name)?.strip_prefix('='));
    value.map(|value| value.parse().unwrap())
}

/// If the word `keep` is present, returns the bits of all fields that the command does not name.
fn unnamed_bits(words: &[&str], bits: &[(&str, u16)]) -> u16 {
    let is_named = |name: &str| words.iter().any(|word| word.split('=').next() == Some(name));
    let bits = bits.iter().filter(|(name, _)| is_named("keep") && !is_named(name));
    bits.map(|(_, bit)| bit).sum()
}

/// The number after the first letter, as in `p1`, `u1` or `r1`.
fn parse_number(word: &str) -> u64 {
    word[1..].parse().unwrap()
}

fn parse_id(word: &str) -> ReservationId {
    match word.as_bytes()[0] {
        b'c' => cart_order_id(word, 1).id(),
        b't' => ReservationId::with_time(parse_number(word), 0),
        _ => ReservationId(parse_number(word).into()),
    }
}

fn parse_command(observed: &ObservedLedger, command: &str) -> CommandBatch {
    let words: Vec<&str> = command.split_whitespace().collect();
    let batch = cart_commands::parse_command(observed, &words)
        .or_else(|| group_commands::parse_command(observed, &words));
    if let Some(batch) = batch.or_else(|| access_commands::parse_command(&words)) {
        return batch;
    }
    let number = parse_number(words[1]);
    let id = parse_id(words[1]).0;
    let quantity = |at: usize| words[at].parse().unwrap();
    let change =
        || StockChangeCommand { id, product: parse_number(words[2]), quantity: quantity(3) };
    match words[0] {
        "reserve" => {
            let (product, user) = (parse_number(words[2]), parse_number(words[3]));
            CommandBatch::Reserve(vec![ReserveCommand {
                id,
                product,
                user,
                quantity: quantity(4),
                ticket: access_commands::parse_verdict(&words),
                hold_ms: parse_field(&words, "for").map(|hold_ms| hold_ms as u32),
            }])
        }
        "extend" => CommandBatch::Extend(vec![(id, words[2].parse().unwrap())]),
        "confirm" => CommandBatch::Confirm(vec![id]),
        "cancel" => {
            let reason = words.get(2).map_or(0, |reason| reason.parse().unwrap());
            CommandBatch::Cancel(vec![CancelCommand { id, reason }])
        }
        "resolve" => CommandBatch::Resolve(vec![id]),
        "restock" => CommandBatch::Restock(vec![change()]),
        "writeoff" => CommandBatch::WriteOff(vec![change()]),
        "seal" => CommandBatch::Seal(vec![number]),
        "retire" => CommandBatch::Retire(vec![number]),
        "raise" => CommandBatch::RaiseLimits(vec![RaiseLimitsCommand {
            records_max: number,
            retention_ms: 0,
        }]),
        "put" => with_hold_age(
            parse_field(&words, "age"),
            PutProductCommand {
                product: number,
                stock: parse_field(&words, "stock"),
                opens_ms: parse_field(&words, "opens").unwrap_or(0),
                closes_ms: parse_field(&words, "closes").unwrap_or(0),
                per_user_limit: parse_field(&words, "limit").unwrap_or(0) as u32,
                hold_ms: parse_field(&words, "hold").unwrap_or(1000) as u32,
                flags: u8::from(words.contains(&"unlimited"))
                    | parse_field(&words, "late").map_or(0, |is_allowed| 64 << is_allowed)
                    | unnamed_bits(
                        &words,
                        &[("opens", 4), ("closes", 8), ("limit", 16), ("hold", 32)],
                    ) as u8,
            },
        ),
        other => panic!("unknown command: {other}"),
    }
}

fn with_hold_age(age_ms: Option<u64>, put: PutProductCommand) -> CommandBatch {
    match age_ms {
        Some(age_ms) => CommandBatch::PutProductWithHoldAge(vec![(put, age_ms as u32)]),
        None => CommandBatch::PutProduct(vec![put]),
    }
}

/// Formats an answer as the scripts write it.
fn render(answer: &Answer) -> String {
    let status = answer.status().unwrap();
    let sequence = answer.sequence();
    match status {
        Status::Reserved => format!("Reserved #{sequence} until {}", answer.deadline_ms()),
        Status::Confirmed
        | Status::Cancelled
        | Status::Expired
        | Status::AlreadyConfirmed
        | Status::Done => {
            format!("{status:?} #{sequence}")
        }
        Status::Already => match answer.state() {
            ReservationState::Refused if answer.remembers_from_ms() > 0 => {
                format!("Already Refused before {}", answer.remembers_from_ms())
            }
            ReservationState::Refused => {
                format!("Already Refused {:?}", answer.refused_with().unwrap())
            }
            ReservationState::Held => {
                format!("Already Held #{sequence} until {}", answer.deadline_ms())
            }
            state => format!("Already {state:?} #{sequence}"),
        },
        Status::Insufficient => {
            let (free, held, back) = (answer.free(), answer.held(), answer.earliest_return_ms());
            format!("Insufficient free {free} held {held} back {back}")
        }
        Status::LimitReached => {
            format!("LimitReached {} of {}", answer.user_units(), answer.limit())
        }
        Status::NotOpen => format!("NotOpen {} in {}", answer.opens_ms(), answer.opens_in_ms()),
        Status::Closed => format!("Closed {}", answer.closes_ms()),
        Status::StockDiffers => format!("StockDiffers {}", answer.stock_at_creation()),
        Status::Invalid => {
            let (field, value, low, high) = answer.refused_field().unwrap();
            let high = if high == u64::MAX { "max".to_owned() } else { high.to_string() };
            format!("Invalid {field:?} {value} in {low}..{high}")
        }
        Status::InUse => format!("InUse {:?}", answer.numbers()),
        status if answer.remembers_from_ms() > 0 => {
            format!("{status:?} before {}", answer.remembers_from_ms())
        }
        status => format!("{status:?}"),
    }
}

fn product(observed: &ObservedLedger, product: u64) -> String {
    let Some(view) = observed.ledger.product(ProductId(product)) else { return "none".to_owned() };
    let sealed = if view.sealed { " sealed" } else { "" };
    format!("stock {} free {} held {} sold {}{sealed}", view.stock, view.free, view.held, view.sold)
}

fn read(observed: &ObservedLedger, id: ReservationId) -> String {
    let Some((state, view)) = observed.ledger.reservation(id) else {
        return "none".to_owned();
    };
    let mut text = format!(
        "{state:?} #{} p{} u{} {}",
        view.sequence, view.product.0, view.user.0, view.quantity
    );
    for (name, value) in
        [("until", view.deadline_ms), ("ended", view.ended_ms), ("reason", u64::from(view.reason))]
    {
        if value != 0 {
            text += &format!(" {name} {value}");
        }
    }
    text
}
