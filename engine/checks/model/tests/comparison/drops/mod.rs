//! Shops that run drops. The ledger is often replaced with one from its image, and a twin that is
//! never loaded must keep the same bytes.
//!
//! - `changes`: chooses terms, offers and changes of products
//! - `days`: chooses what buyers and staff do; `visitors`: what the users of a waiting room do
//! - `payments`: buyers who pay with references; `payment_bugs`: their rarest errors
//! - `lots`: the joins of doors; `turns`: carts that shop after a waiting room
//! - `deals`: drops that share their products; `deal_promises`: judges them without the model
//! - `lists`: carts that wait
//! - `restores`: a shop that is lost, and catches up
//! - `every_command`: each kind of command, for a drop of each age
//! - `extremes`: values that no shop means, for the ledger alone
//! - `found_bugs`: the differences that were errors of the ledger

mod changes;
mod days;
mod deal_promises;
mod deals;
mod every_command;
mod extremes;
mod found_bugs;
mod lists;
mod lots;
mod payment_bugs;
mod payments;
mod restores;
mod turns;
mod visitors;

use std::collections::BTreeSet;

use sluice_model::log_command::CommandKind;
use sluice_model::model::DropCase;
use sluice_protocol::Answer;
use sluice_protocol::drops::{DropFault, DropRefusal};

use self::days::DropShop;
use crate::seeds;

#[test]
fn drops_follow_the_model_through_images() {
    let mut cases = BTreeSet::new();
    let mut faults = Vec::new();
    let mut answers: Vec<Answer> = Vec::new();
    for seed in seeds() {
        let mut shop = DropShop::new(seed);
        shop.live(160);
        cases.extend(shop.pair.model.drop_cases());
        for (command, own) in shop.pair.model.commands() {
            let own = own.iter().map(|(_, answer)| answer);
            match command.kind {
                CommandKind::Access => faults.extend(own.filter_map(DropRefusal::of)),
                _ => answers.extend(own),
            }
        }
    }

    let cases: Vec<_> = DropCase::ALL.iter().filter(|case| !cases.contains(*case)).collect();
    let mut missing = DropFault::ALL.to_vec();
    missing.retain(|fault| faults.iter().all(|refusal| refusal.fault != *fault));
    // One needs 16,000 products, and the server gives the others before the log.
    missing.retain(|fault| {
        ![DropFault::TooMany, DropFault::BadName, DropFault::UnknownSetting].contains(fault)
    });
    // The later ones are about added settings, which these shops lack.
    missing.retain(|fault| (*fault as u8) < DropFault::BadPaymentHold as u8);
    assert!(cases.is_empty() && missing.is_empty(), "no run has reached {cases:?} {missing:?}");
    assert!(answers.iter().any(Answer::is_paused));
    assert!(answers.iter().any(Answer::is_too_many_unpaid));
    assert!(answers.iter().any(|answer| answer.renews_ms().is_some()));
}
