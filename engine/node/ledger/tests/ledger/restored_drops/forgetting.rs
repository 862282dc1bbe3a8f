//! A card counts each order of a forgotten buyer once, whatever the backup and the record know.

use sluice_ledger::command::CommandBatch as Batch;
use sluice_protocol::Status;
use sluice_protocol::definition::Definition;
use sluice_protocol::drops::{DropChange, DropTerms, OfferTerms};
use sluice_protocol::key_limit::KeyLimit;
use sluice_protocol::text::{BuyerKey, TextFields};

use super::{DropShop, HOUR, SHOES, START, every, hourly};
use crate::ledger_support::commands::{reserve_command, texts_batch};

const LIMIT: u32 = 9;
const FORGOTTEN: [u64; 3] = [1, 2, 3];

fn card() -> BuyerKey {
    BuyerKey::new(&[7; 32], "card", "shared").unwrap()
}

fn hold(shop: &mut DropShop, id: u128, user: u64) -> Status {
    let texts = texts_batch([TextFields { keys: &[card()], ..TextFields::NONE }]);
    shop.send(vec![texts, Batch::Reserve(vec![reserve_command(id, SHOES, user, 1)])])
}

/// Five orders have the card. One of them is held while others are forgotten, and keeps its keys.
/// Returns the lost shop, and its backup from before this step.
fn lose_shop(limit: KeyLimit, counts_all_slots: bool, backup_step: usize) -> (DropShop, DropShop) {
    enum BuyerStep {
        Hold(u128, u64),
        Pay(u128),
        Forget(u64),
    }
    use BuyerStep::{Forget, Hold, Pay};

    let mut lost = DropShop::new();
    let key_limits = vec![limit.keeping_count(true)];
    let mut terms = DropTerms { key_limits, ..DropTerms::new(hourly(0..40)) };
    terms.added.kinds_in_all_slots.extend(counts_all_slots.then_some(limit.kind.to_bits()));
    let offers = vec![(SHOES.into(), Some(OfferTerms::new(99)))];
    lost.change("day", &DropChange { offers, ..terms.into() });
    let first = [Hold(1, 1), Pay(1), Hold(2, 1), Pay(2), Hold(3, 2), Pay(3), Hold(4, 4)];
    let then = [Forget(1), Hold(5, 3), Forget(2), Forget(3), Pay(4), Pay(5)];
    let mut restored = None;
    for (nth, step) in first.into_iter().chain(then).enumerate() {
        if nth == backup_step {
            restored = Some(lost.back_up());
        }
        if counts_all_slots {
            lost.go_to(nth.min(4) as u64 / 2 * 60);
        }
        match step {
            Hold(id, user) => hold(&mut lost, id, user),
            Pay(id) => lost.send(vec![Batch::Confirm(vec![id])]),
            Forget(user) => lost.send(vec![Batch::ForgetUser(vec![user])]),
        };
    }
    (lost, restored.unwrap())
}

/// A sink does this in its tables.
fn erase_keys(lost: &mut DropShop) {
    for (_, texts) in lost.events.iter_mut().filter(|(it, _)| FORGOTTEN.contains(&it.user.0)) {
        *texts = texts.fields().without_person().into();
    }
}

fn units_of_card(shop: &mut DropShop) -> usize {
    let free = (100..200).take_while(|id| hold(shop, *id, 9) == Status::Reserved).count();
    LIMIT as usize - free
}

#[test]
fn a_catch_up_restores_the_kept_count_of_a_card() {
    let lasting = KeyLimit::new(card().kind, LIMIT);
    let renewing = lasting.renewing(every(3 * HOUR, START));
    for (limit, counts_all_slots) in [(lasting, false), (lasting, true), (renewing, false)] {
        for (backup_step, is_erased) in (0..12).flat_map(|step| [(step, true), (step, false)]) {
            let (mut lost, mut restored) = lose_shop(limit, counts_all_slots, backup_step);
            if is_erased {
                erase_keys(&mut lost);
            }
            restored.catch_up(&lost);
            restored.catch_up(&lost);
            restored.resume();
            let units = [&mut lost, &mut restored].map(units_of_card);
            assert_eq!(units, [5, 5], "{limit:?}, step {backup_step}, erased: {is_erased}");
        }
    }
}

#[test]
fn a_record_without_kept_counts_leaves_those_of_the_backup() {
    let (mut lost, mut restored) = lose_shop(KeyLimit::new(card().kind, LIMIT), false, 4);
    erase_keys(&mut lost);
    lost.events.retain(|(_, texts)| {
        !matches!(Definition::decode(texts.fields().note), Some(Definition::KeptTally(..)))
    });
    restored.catch_up(&lost);
    restored.resume();
    assert_eq!(units_of_card(&mut restored), 3);
}
