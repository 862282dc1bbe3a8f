//! Ways past a list, and texts that have outlasted their user.

use sluice_ledger::command::{CommandBatch as Batch, RaiseLimitsCommand};
use sluice_ledger::settings::LIST_TURNS_PER_ENTRY;
use sluice_protocol::cart::CartStamp::{Revision, SentUs};
use sluice_protocol::cart::cart_order_id;
use sluice_protocol::event::EventKind;
use sluice_protocol::group::GroupSettings;
use sluice_protocol::replacement::MoveHoldItem;
use sluice_protocol::waiting::ListStep::{Offered, Withdrawn};
use sluice_protocol::{Status, UserId};

use super::shop::{ANSWER_MS, ListShop, SentCart, batches_of, hold, raffle_of, release, wait};
use super::with_second;
use crate::ledger_support::commands::{join, nak, put_group, texts_batch};
use crate::ledger_support::drop_with_draws::{OPENS_MS, plain_drop};

#[test]
fn an_offer_keeps_its_user_in_each_version() {
    let mut shop = ListShop::started(&raffle_of(2));
    let by_other = |cart| SentCart { user: 2, ..cart };
    shop.send(&[by_other(wait(1, 2))]);
    shop.send(&[release(1), wait(1, 1)]);
    assert_eq!(shop.pay_after(&[], 2), "sold_out");
    let moved = MoveHoldItem::new(cart_order_id("1", 2).id(), UserId(1), UserId(2));
    for units in [1, 2] {
        let carts = [hold(1, units), by_other(hold(1, 1)), by_other(wait(1, 1))];
        assert_eq!(shop.send(&carts), ["reserved", "invalid", "invalid"]);
        assert_eq!(
            shop.apply(vec![Batch::MoveHold(vec![moved])])[0].status(),
            Some(Status::Invalid)
        );
    }
    assert_eq!(
        shop.send(&[release(1), by_other(hold(1, 1)), hold(1, 1)]),
        ["cancelled", "reserved", "reserved"]
    );
}

#[test]
fn a_revision_counts_after_a_time_with_the_same_number() {
    let requests =
        [SentUs(5), Revision(5), Revision(4)].map(|stamp| SentCart { stamp, ..wait(1, 1) });
    assert_eq!(ListShop::new(&raffle_of(1)).send(&requests), ["waiting", "waiting", "changed"]);
}

#[test]
fn a_late_payment_ends_the_wait_of_its_cart_at_once() {
    for declined in [&[][..], &[release(1)]] {
        let mut shop = ListShop::started(&raffle_of(1));
        shop.send(&[wait(1, 1)]);
        shop.send(declined);
        shop.go_to(OPENS_MS + ANSWER_MS);
        assert_eq!(shop.pay_after(&[wait(1, 2)], 1), "sold");
        assert_eq!(shop.steps(), [(1, Offered), (1, Withdrawn)]);
    }
}

#[test]
fn a_called_user_gets_no_unit_that_the_next_entry_must_offer() {
    const UNITS: u64 = LIST_TURNS_PER_ENTRY as u64 + 1;
    let mut change = with_second(raffle_of(1), UNITS, None);
    change.terms.room = plain_drop().terms.room;
    let mut shop = ListShop::new(&change);
    let more = RaiseLimitsCommand { records_max: 5000, retention_ms: 0 };
    shop.apply(vec![Batch::RaiseLimits(vec![more])]);
    let places = shop.sale.join_each(5000..5001, 0);
    shop.send(&Vec::from_iter((1..=2 * UNITS).map(|it| SentCart { product: 2, ..wait(it, 1) })));
    shop.go_to(OPENS_MS);
    shop.go_to(OPENS_MS);
    shop.sale.wait(500);

    let mut batches = batches_of(&Vec::from_iter(shop.steps().iter().map(|it| release(it.0))));
    batches.push(Batch::Claim(vec![shop.sale.claim_command(&places[0], 1)]));
    assert_eq!(shop.apply(batches).last().unwrap().status(), Some(Status::Busy));
    shop.apply(Vec::new());
    assert_eq!(shop.steps().len() as u64, UNITS);
    assert_eq!(shop.sale.run_wave(&places), [0]);
}

#[test]
fn a_nak_does_not_bring_back_the_texts_of_a_forgotten_user() {
    let mut shop = ListShop::new(&raffle_of(1));
    let settings = GroupSettings { kinds: EventKind::Joined.bit(), ..GroupSettings::default() };
    shop.apply(vec![Batch::ConsumerGroups(vec![put_group("mails", &settings), join("mails", 5)])]);
    shop.send(&[wait(1, 1), release(1), wait(2, 1), release(2)]);
    shop.apply(vec![Batch::ForgetUser(vec![1])]);
    shop.send(&[wait(1, 1), wait(3, 1)]);
    shop.events.retain(|(event, _)| event.quantity > 0);
    assert_eq!(
        [0, 1, 2, 3, 4].map(|nth| keeps_note(&mut shop, nth)),
        [false, false, true, true, true]
    );

    for user in 3..5000 {
        shop.sale.observed.apply(shop.sale.now_ms, vec![Batch::ForgetUser(vec![user])]);
    }
    assert!(!keeps_note(&mut shop, 5), "the first of many is still forgotten");
}

/// Parks an event with a nak.
fn keeps_note(shop: &mut ListShop, nth: usize) -> bool {
    let (event, texts) = shop.events[nth].clone();

    shop.apply(vec![
        texts_batch([texts.fields()]),
        Batch::ConsumerGroups(vec![nak(&event.into(), true)]),
    ]);
    let group = shop.sale.observed.ledger.groups().iter().next().unwrap();
    group.dead_letter(event.sequence).unwrap().texts.note().is_some()
}
