//! A key that the lost cluster has published orders nobody who joins afterwards.

use sluice_protocol::Status;
use sluice_protocol::drops::{DropCalendar, DropChange, RoomTerms};
use sluice_protocol::line::LineView;

use super::{DropShop, SHOES, SOCKS, name, once, two_each};
use crate::ledger_support::load;

fn with_room(calendar: DropCalendar) -> DropChange {
    let mut change = two_each(calendar);
    change.terms.room = Some(RoomTerms::default());
    change
}

pub(super) fn line(shop: &DropShop) -> LineView {
    shop.observed.ledger.line(name("day")).unwrap()
}

/// A shop whose draw is in this minute, and the one from its backup.
pub(super) fn lost_and_restored(minute: u64) -> (DropShop, DropShop) {
    let mut lost = DropShop::new();
    lost.change("day", &with_room(once(minute..200)));
    let restored = lost.back_up();
    (lost, restored)
}

#[test]
fn a_draw_that_was_postponed_in_time_keeps_its_line_and_its_secret() {
    let (mut lost, mut restored) = lost_and_restored(10);
    lost.go_to(5);
    lost.change("day", &with_room(once(100..200)));
    restored.go_to(20);
    assert_eq!(line(&restored).ordering_key, None);
    let next_ms = restored.observed.ledger.next_time_entry_ms();
    assert!(next_ms.is_none_or(|it| it > restored.now_ms() + 1), "the leader would never rest");
    restored.catch_up(&lost);
    restored.resume();
    assert_eq!(line(&restored), line(&lost));
}

#[test]
fn no_key_of_an_early_start_orders_a_later_draw() {
    for has_record in [false, true] {
        let (mut lost, mut restored) = lost_and_restored(100);
        let mut published = Vec::new();
        for minute in 1..4 {
            lost.go_to(minute);
            lost.change("day", &with_room(once(minute..200)));
            assert!(line(&lost).ordering_key.is_some());
            published.push(line(&lost).commitment);
            lost.change("day", &with_room(once(100..200)));
        }
        restored.go_to(10);
        if has_record {
            restored.catch_up(&lost);
        }
        restored.resume();
        for minute in 11..14 {
            assert!(!published.contains(&line(&restored).commitment), "{has_record} {minute}");
            restored.go_to(minute);
            restored.change("day", &with_room(once(minute..200)));
            restored.change("day", &with_room(once(100..200)));
        }
    }
}

#[test]
fn a_drop_without_its_secret_sells_nothing_until_an_unchanged_file_heals_it() {
    let (lost, mut restored) = lost_and_restored(10);
    let mut image = restored.observed.ledger.freeze();
    image.take_secrets();
    image.remove_keys_and_lines();
    restored.observed.ledger = load(&Vec::from_iter(image.sections()), 1).unwrap();
    restored.observed.ledger.set_lookup_index(true);
    restored.go_to(20);
    restored.resume();
    assert!(restored.status("day").unwrap().lacks_secret);
    assert_eq!(restored.observed.ledger.line(name("day")), None);
    assert_eq!([SHOES, SOCKS].map(|it| restored.buy(it, it)), [Status::BadTicket; 2]);
    restored.change("day", &with_room(once(10..200)));
    assert_ne!(line(&restored).commitment, line(&lost).commitment);
}
