//! Applies random logs to the model and to the ledger, which must agree after each entry. These
//! logs have what the programs around a shop send: imports, pools, bindings, definitions and
//! restores.
//!
//! A server trusts the number that a client sends beside a text. So tests of the model give two
//! texts one number, as if their hashes collided. The model does not know the order of a lookup. It
//! checks that an order exists in which no page has skipped or repeated a reservation.
//!
//! For drops, the model recounts each quota, limit and result from the orders, and takes only the
//! ranges of single fields from the protocol. The logs must reach each of its rare cases.
//!
//! - `carts`: chooses requests for carts, and for old orders
//! - `customers`: chooses buyer keys, and the users who are forgotten
//! - `drops`: shops that run drops
//! - `found_bugs`: the differences that were errors of the ledger
//! - `pair`: the ledger and the model
//! - `purchases`: chooses requests for purchases and their payments
//! - `shop`: chooses the commands of buyers and operators
//! - `record`: what a catch-up makes of the events of a lost cluster

#![allow(clippy::unwrap_used, reason = "test helpers may panic, like the tests themselves")]

mod carts;
mod customers;
mod drops;
mod found_bugs;
mod pair;
mod purchases;
mod record;
mod shop;

use std::collections::BTreeSet;

use sluice_ledger::command::{CommandBatch as Batch, ConsumerGroupCommand, FORMAT};
use sluice_model::log_command::CommandKind as Kind;
use sluice_model::model::CheckoutCase;
use sluice_protocol::ban::{AddBanItem, BanTerms};
use sluice_protocol::binding::{BindGroupItem, DestinationRecord};
use sluice_protocol::definition::Definition;
use sluice_protocol::group::{GroupName, GroupSettings, JoinOrSeekItem, PutGroupItem};
use sluice_protocol::restore::ResumeItem;
use sluice_protocol::{Answer, ReservationState, Status};

use self::pair::{LedgerAndModel, OLDER_FORMAT};
use self::shop::RandomShop;

/// `PROPTEST_CASES` scales this like the property tests. `SLUICE_TEST_SEED` selects one seed.
fn seeds() -> std::ops::Range<u64> {
    if let Ok(seed) = std::env::var("SLUICE_TEST_SEED").map(|text| text.parse().unwrap()) {
        return seed..seed + 1;
    }
    let cases = std::env::var("PROPTEST_CASES").map_or(256, |text| text.parse().unwrap());
    0..u64::max(cases / 2, 128)
}

/// Collects the statuses of all runs, so that a test can show what its commands have reached.
#[derive(Default)]
struct SeenAnswers(BTreeSet<(Kind, u8)>);

impl SeenAnswers {
    fn add(&mut self, pair: &LedgerAndModel) {
        for (command, answers) in pair.model.commands() {
            self.0.extend(answers.iter().map(|(_, answer)| (command.kind, answer.status_byte())));
        }
    }

    fn require(&self, required: &[(Kind, &[Status])]) {
        let all = required.iter().flat_map(|(kind, list)| list.iter().map(move |it| (*kind, *it)));
        let missing: Vec<_> = all.filter(|it| !self.0.contains(&(it.0, it.1 as u8))).collect();
        assert_eq!(missing, [], "no command has got these answers");
    }
}

#[test]
fn imports_pools_bindings_and_definitions_follow_the_model() {
    use Status::{Done, IdConflict, InUse, Invalid, NotMember, UnknownGroup, WrongPhase};
    let (mut seen, mut definitions) = (SeenAnswers::default(), BTreeSet::new());
    let later_cases = CheckoutCase::ALL
        .iter()
        .copied()
        .filter(|it| (CheckoutCase::Moved..CheckoutCase::FoldedRepeated).contains(it));
    let mut unreached: BTreeSet<_> = later_cases.collect();
    for seed in seeds() {
        let mut shop = RandomShop::new(seed);
        shop.live(150);
        seen.add(&shop.pair);
        for case in shop.pair.model.checkout_cases() {
            unreached.remove(&case);
        }
        let events = shop.pair.model.events_after(0).iter();
        let notes = events.filter_map(|(event, texts)| Definition::bytes_of(event, texts));
        definitions.extend(notes.map(|definition| definition[0]));
    }
    seen.require(&[
        (Kind::ImportBuyer, &[Done, InUse, WrongPhase, Invalid]),
        (Kind::AckEvents, &[Done, UnknownGroup, NotMember, Invalid]),
        (Kind::Group, &[Done, IdConflict, Invalid]),
        (Kind::TakeOver, &[WrongPhase]),
    ]);
    use Status::{Already, AlreadyConfirmed, Insufficient, Reserved};
    seen.require(&[
        (Kind::SetStock, &[Done, Already, Insufficient]),
        (Kind::MoveHold, &[Reserved, Already, AlreadyConfirmed]),
        (Kind::ReplaceOrder, &[Done, Already, InUse, WrongPhase, Insufficient]),
    ]);
    use Status::{Banned, LimitReached};
    seen.require(&[
        (Kind::Confirm, &[LimitReached, WrongPhase]),
        (Kind::Basket, &[LimitReached, Banned, InUse]),
    ]);
    assert_eq!(definitions, (1..=20).chain([23]).collect());
    assert_eq!(unreached, BTreeSet::new());
}

#[test]
fn carts_and_folded_orders_follow_the_model_through_images_and_an_upgrade() {
    use Status::{
        Already, AlreadyConfirmed, BadTicket, Banned, Cancelled, Confirmed, Expired, Full,
        IdConflict, Insufficient, Invalid, LimitReached, Reserved, UnknownReservation,
    };
    let mut seen = SeenAnswers::default();
    let mut cases = BTreeSet::new();
    let mut rows = Vec::new();
    for seed in seeds() {
        let records_max = if seed.is_multiple_of(5) { 30 } else { 500 };
        let mut shop = RandomShop::with_limits(seed, records_max, OLDER_FORMAT);
        let older_entries = shop.pick(&[0, 50]);
        shop.live_long(older_entries);
        shop.pair.upgrade(if seed % 4 < 2 { OLDER_FORMAT } else { FORMAT });
        for _ in 0..10 {
            shop.live_long(15);
            let user = shop.keys().first().map_or(shop.user().into(), |key| key.number());
            let state = shop.pick(&[ReservationState::None, ReservationState::Confirmed]);
            rows.extend(shop.pair.look_up(user, state));
            shop.pair.reload();
        }
        seen.add(&shop.pair);
        cases.extend(shop.pair.model.checkout_cases());
    }
    seen.require(&[
        (Kind::Cart, &[Reserved, Already, Cancelled, Confirmed, AlreadyConfirmed, Expired]),
        (Kind::Cart, &[Insufficient, LimitReached, Banned, BadTicket]),
        (Kind::Cart, &[IdConflict, UnknownReservation, Invalid, Full]),
    ]);
    assert!(rows.iter().any(Answer::is_folded) && rows.iter().any(Answer::is_forgotten_early));
    let required = CheckoutCase::ALL.iter().filter(|it| **it >= CheckoutCase::FoldedRepeated);
    let missing: Vec<_> = required.filter(|it| !cases.contains(*it)).collect();
    assert!(missing.is_empty(), "no run has reached {missing:?}");
}

#[test]
fn a_restored_ledger_follows_the_model_through_its_catch_up() {
    use Status::{Busy, Done, Full, Gap, IdConflict, InUse, Invalid, Retired, WrongPhase};
    let mut seen = SeenAnswers::default();
    for seed in seeds() {
        let mut shop = RandomShop::new(seed);
        // The second loss can find the first pause unfinished.
        for _ in 0..2 {
            shop.live(40);
            let backup = shop.pair.backup();
            shop.live(50);
            shop.live_long(if seed % 4 < 2 { 40 } else { 0 });
            let lost = std::mem::replace(&mut shop.pair, backup.restore());
            record::catch_up(&mut shop, &lost.model);
        }
        shop.pair.apply(1, vec![Batch::Resume(vec![ResumeItem::new(0, true, true)])]);
        shop.live(30);
        seen.add(&shop.pair);
    }
    seen.require(&[
        (Kind::TakeOver, &[Done, Gap, IdConflict, Invalid, Full, Retired]),
        (Kind::Resume, &[Done, WrongPhase, InUse]),
        (Kind::Confirm, &[Busy]),
    ]);
}

#[test]
fn a_long_list_of_bans_gets_the_events_of_the_model() {
    let mut shop = RandomShop::with_limits(1, 500, OLDER_FORMAT);
    let ban = |user: u64| AddBanItem::new(user.into(), BanTerms::default());
    shop.pair.apply(1, vec![Batch::RecordCatalogue(vec![0])]);
    let before = shop.pair.model.last_event();
    shop.pair.apply(1, vec![Batch::AddBan((100..220).map(ban).collect())]);
    assert_eq!(shop.pair.model.last_event(), before + 100);
}

#[test]
fn a_group_with_a_member_is_not_idle() {
    let mut shop = RandomShop::with_limits(1, 500, OLDER_FORMAT);
    let name = GroupName::new("orders").unwrap();
    let put = ConsumerGroupCommand::put(&PutGroupItem::new(name, 0, &GroupSettings::default()));
    let join = ConsumerGroupCommand::join(&JoinOrSeekItem::new(name, 5));
    shop.pair.apply(1, vec![Batch::ConsumerGroups(vec![put, join])]);
    let bind = BindGroupItem::new(name, 0, DestinationRecord::new(1, "table")).if_idle();
    let answers = shop.pair.apply(1, vec![Batch::BindGroup(vec![bind])]);
    assert_eq!(answers[0].status(), Some(Status::InUse));
}
