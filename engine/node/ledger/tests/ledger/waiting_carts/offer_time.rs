//! An offer lasts while its winner cannot answer.

use sluice_ledger::command::{AckCommand, CommandBatch as Batch, ConsumerGroupCommand};
use sluice_ledger::settings::UNREAD_OFFER_MS_MAX;
use sluice_protocol::drops::{DropCalendar, NEVER, SteerAction};
use sluice_protocol::event::EventKind;
use sluice_protocol::group::GroupSettings;
use sluice_protocol::waiting::ListStep::Offered;

use super::shop::{ANSWER_MS, ListShop, raffle_of};
use super::{crowd, steer};
use crate::ledger_support::commands::{join, put_group};
use crate::ledger_support::drop_with_draws::{MINUTE, OPENS_MS};

/// Three carts wait for one unit, and the first has its offer. Each group has these kinds.
fn drawn_raffle(kinds: &[u32]) -> ListShop {
    let mut change = raffle_of(1);
    change.terms.calendar = DropCalendar::once(OPENS_MS, NEVER);
    let mut shop = ListShop::new(&change);
    for (kinds, name) in kinds.iter().zip(["mails", "sink"]) {
        let settings = GroupSettings { kinds: *kinds, ..GroupSettings::default() };
        shop.apply(vec![Batch::ConsumerGroups(vec![put_group(name, &settings), join(name, 5)])]);
    }
    shop.send(&crowd(1..4));
    shop.go_to(OPENS_MS);
    assert_eq!(shop.steps(), [(shop.drawn(1..4)[0], Offered)]);
    shop
}

/// The minutes until the next cart has its offer, up to a limit.
fn minutes_to_next_offer(shop: &mut ListShop, limit: u64) -> Option<u64> {
    (1..=limit).find(|_| {
        shop.go_to(shop.sale.now_ms + MINUTE);
        !shop.steps().is_empty()
    })
}

fn assert_has_whole_time(shop: &mut ListShop) {
    let minutes = minutes_to_next_offer(shop, 60).unwrap();
    assert!((ANSWER_MS..=2 * ANSWER_MS).contains(&(minutes * MINUTE)), "{minutes}");
}

/// The first group acknowledges all events but this many.
fn read_all_but(shop: &mut ListShop, unread: u64) {
    let ledger = &shop.sale.observed.ledger;
    let group = ledger.groups().iter().next().unwrap();
    let command = ConsumerGroupCommand::Ack(Box::new(AckCommand {
        group_id: group.id(),
        member_id: 5,
        epoch: group.epoch(),
        partitions: u64::MAX,
        upto: ledger.sequence() - unread,
    }));
    shop.apply(vec![Batch::ConsumerGroups(vec![command])]);
}

#[test]
fn an_offer_has_its_whole_time_after_a_pause() {
    let shop = &mut drawn_raffle(&[]);
    assert_eq!(minutes_to_next_offer(shop, 9), None);
    steer(shop, &SteerAction::Pause { message: String::new() });
    assert_eq!(minutes_to_next_offer(shop, 30), None);
    steer(shop, &SteerAction::Resume);
    assert_has_whole_time(shop);
}

#[test]
fn an_offer_has_its_whole_time_after_its_event_is_read() {
    for kinds in [&[0][..], &[EventKind::Joined.bit(), 0]] {
        let shop = &mut drawn_raffle(kinds);
        read_all_but(shop, 1);
        assert_eq!(minutes_to_next_offer(shop, 30), None);
        shop.sale.observed.apply(shop.sale.now_ms + 1000, Vec::new());
        assert_eq!(shop.sale.observed.ledger.unread_offers(), 1);
        read_all_but(shop, 0);
        assert_has_whole_time(shop);
    }
}

#[test]
fn an_offer_that_is_read_in_time_or_by_nobody_keeps_its_deadline() {
    let shop = &mut drawn_raffle(&[EventKind::Joined.bit()]);
    read_all_but(shop, 0);
    assert_eq!(minutes_to_next_offer(shop, 60), Some(ANSWER_MS / MINUTE));
    let shop = &mut drawn_raffle(&[EventKind::Confirmed.bit()]);
    assert_eq!(minutes_to_next_offer(shop, 60), Some(ANSWER_MS / MINUTE));
}

#[test]
fn an_unread_offer_waits_for_a_day() {
    let shop = &mut drawn_raffle(&[0]);
    let minutes = (UNREAD_OFFER_MS_MAX + ANSWER_MS) / MINUTE;
    assert_eq!(minutes_to_next_offer(shop, 2 * minutes), Some(minutes));
}
