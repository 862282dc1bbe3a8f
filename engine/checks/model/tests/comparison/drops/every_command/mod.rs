//! Sends each kind of command to a drop of each age, with a waiting room and without.
//!
//! At the start of each age and in its last millisecond, copies of the shop get a few commands
//! each, in a random order. Further commands meet the next moment at which anything ends. The last
//! follows a long outage. The model checks every entry. Each copy begins and ends with
//! an image, whose loading checks the invariants of the ledger.
//!
//! - `kinds`: the kinds of commands
//! - `arguments`: makes a command of each kind
//! - `life`: takes a drop through its ages

mod arguments;
mod kinds;
mod life;

use std::collections::BTreeSet;

use sluice_ledger::command::CommandBatch as Batch;
use sluice_protocol::Answer;
use sluice_protocol::Status::{Already, Cancelled, Confirmed, Done, Parked, Reserved};
use sluice_protocol::restore::ResumeItem;

use self::kinds::{BatchVariant, CommandVariant};
use self::life::DropAge;
use super::days::DropShop;
use crate::seeds;

/// With more, the later commands of a copy would seldom find a product that is still on sale.
const COMMANDS_PER_COPY_MAX: usize = 12;

/// All holds, drafts and return periods are shorter.
const OUTAGE_MS: u64 = 700_000;

/// The test takes one life for this many seeds of the other tests, because a life is long.
const SEEDS_PER_LIFE: usize = 32;

#[test]
fn each_kind_follows_the_model_at_each_age() {
    let mut kinds = CommandVariant::all();
    let mut coverage = AgeCoverage::default();
    let lives_min = seeds().count().div_ceil(SEEDS_PER_LIFE);
    // Few commands meet a user with a ticket, so their kinds can need further lives.
    for (nth, seed) in seeds().take(4 * lives_min).enumerate() {
        if nth < lives_min || coverage.accepted.len() < kinds.len() {
            life::live(seed, &mut |shop, age, end_ms| coverage.try_age(shop, age, end_ms));
        }
    }

    let combinations = kinds.len() * DropAge::COUNT * 2;
    assert_eq!(coverage.sent.len(), combinations, "an age or a waiting room is missing");
    kinds.retain(|kind| !coverage.accepted.contains(kind));
    assert_eq!(kinds, [], "the ledger has refused all commands of these kinds");
}

#[derive(Default)]
struct AgeCoverage {
    /// Each also says whether the drop had a waiting room.
    sent: BTreeSet<(CommandVariant, DropAge, bool)>,
    accepted: BTreeSet<CommandVariant>,
}

impl AgeCoverage {
    /// Leaves the shop in the last millisecond of the age.
    fn try_age(&mut self, shop: &mut DropShop, age: DropAge, end_ms: u64) {
        let mut early = CommandVariant::all();
        shop.random.shuffle(&mut early);
        let late = early.split_off(early.len() / 2);
        for (time_ms, mut kinds) in [(shop.pair.now_ms(), early), (end_ms - 1, late)] {
            println!("{age:?} at {time_ms}");
            shop.wait_until(time_ms);
            assert_eq!(shop.age(), Some(age));
            while !kinds.is_empty() {
                let mut copy = shop.fork();
                self.send_some(&mut copy, age, &mut kinds);
                self.run_out(&mut copy);
            }
        }
    }

    /// Takes kinds from the list, until a command has changed the age or the room of the drop.
    fn send_some(&mut self, shop: &mut DropShop, age: DropAge, kinds: &mut Vec<CommandVariant>) {
        // This moves the moments at which orders and rounds are forgotten.
        if shop.one_in(2) {
            self.send(shop, 0, CommandVariant::Batch(BatchVariant::SetReturnTerms));
        }
        for _ in 0..COMMANDS_PER_COPY_MAX {
            let Some(kind) = kinds.pop_if(|_| shop.age() == Some(age)) else { return };
            self.send(shop, 0, kind);
            self.sent.insert((kind, age, shop.has_rooms));
        }
    }

    fn run_out(&mut self, shop: &mut DropShop) {
        let next_ms = shop.pair.ledger.next_time_entry_ms().unwrap_or(0);
        let wait_ms = next_ms.saturating_sub(shop.pair.now_ms()).min(OUTAGE_MS);
        for later_ms in [wait_ms, 1, OUTAGE_MS] {
            let kind = shop.pick(&CommandVariant::all());
            self.send(shop, later_ms, kind);
            if later_ms == 1 {
                shop.pair.reload();
            }
        }
        if shop.pair.ledger.restore_status().is_some() {
            shop.pair.apply(0, vec![Batch::Resume(vec![ResumeItem::new(0, true, true)])]);
        } else {
            assert_eq!(shop.pair.ledger.digest(), shop.pair.backup().replay().digest());
        }
        shop.pair.reload();
    }

    fn send(&mut self, shop: &mut DropShop, later_ms: u64, kind: CommandVariant) {
        println!("  {kind:?} after {later_ms} ms");
        let batches = shop.command_of(kind);
        let nth = batches.iter().rposition(|batch| CommandVariant::of(batch) == Some(kind));
        let nth = nth.expect("the entry has a command of its kind");
        let first: usize = batches[..nth].iter().map(Batch::len).sum();
        let own = first..first + batches[nth].len();
        let is_known = batches.iter().all(|batch| batch.format_min() <= shop.pair.format());
        let answers = shop.pair.apply(later_ms, batches);
        let successes = [Done, Reserved, Confirmed, Cancelled, Already, Parked].map(Some);
        let is_success = |answer: &Answer| successes.contains(&answer.status());
        if is_known && (own.is_empty() || answers[own].iter().any(is_success)) {
            self.accepted.insert(kind);
        }
    }
}
