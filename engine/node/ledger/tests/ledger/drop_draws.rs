//! Each round, presale and trial of a drop has a draw of its own.

use std::collections::BTreeSet;
use std::time::Duration;

use sluice_ledger::command::{CommandBatch, LineCommand};
use sluice_protocol::Status::{BadTicket, Busy, Done, NotOpen, Queueing, Reserved, WrongPhase};
use sluice_protocol::drops::{
    BeaconTerms, DropChange, DropFault, DropRefusal, NEVER, OfferTerms, OfferTier, ProductChange,
    SlotSeries, SteerAction, StockChange,
};
use sluice_protocol::key_limit::Renewal;
use sluice_protocol::line::order::{self, Bytes32};
use sluice_protocol::line::{BeaconSource, BeaconValueItem, LinePhase, PlaceClaims};
use sluice_protocol::{Status, UserId};

use crate::ledger_support::drop_with_draws::{
    HOUR, MINUTE, OPENS_MS, drop_offering, open_from, plain_drop, presale_for,
};
use crate::ledger_support::sale_with_line::{SaleWithLine, TICKET_MS, sale_name};

const PRESALE_MS: u64 = OPENS_MS - 5 * MINUTE;

/// Checks that exactly the first in the draw get tickets, and that they are not the first who came.
#[track_caller]
fn winners(sale: &mut SaleWithLine, crowd: &[PlaceClaims], units: usize) -> Vec<PlaceClaims> {
    assert!(crowd.iter().all(|place| !place.is_late && place.line_id == sale.view().id));
    let mut drawn = crowd.to_vec();
    sale.sort(&mut drawn);
    assert_eq!(sale.run_wave(&drawn), Vec::from_iter(0..units));
    drawn.truncate(units);
    assert_ne!(drawn, crowd[..units]);
    drawn
}

fn buy(sale: &mut SaleWithLine, places: &[PlaceClaims]) {
    for place in places {
        assert_eq!(sale.reserve(place, 1).status(), Some(Reserved));
        assert_eq!(sale.confirm(sale.last_id), Some(Status::Confirmed));
    }
}

fn users(places: &[PlaceClaims]) -> Vec<UserId> {
    places.iter().map(|place| place.user).collect()
}

/// Each early list closes two minutes before its draw.
fn with_beacon(mut change: DropChange, is_required: bool) -> DropChange {
    let room = change.terms.room.as_mut().unwrap();
    let source = BeaconSource::new("dice").unwrap();
    room.list_lead_ms = 2 * MINUTE;
    room.beacon = Some(BeaconTerms {
        source,
        round: 0,
        time_ms: 0,
        period_ms: MINUTE,
        gap_ms: 1000,
        is_required,
    });
    change
}

fn put_value(sale: &mut SaleWithLine, byte: u8) -> Option<Status> {
    let item = BeaconValueItem { name: sale_name(), value: Bytes32([byte; 32]) };
    sale.apply(CommandBatch::Lines(vec![LineCommand::BeaconValue(item)])).status()
}

#[test]
fn a_trial_leaves_the_real_draw_as_it_would_have_been() {
    let [tried, untried] = [true, false].map(|is_tried| {
        let mut sale = SaleWithLine::of_drop(&plain_drop());
        let mut crowd = sale.join_each(1..21, 0);
        if is_tried {
            let testers = (100..110).map(UserId).collect();
            sale.steer(&SteerAction::BeginTrial { testers, wait_ms: 5000, length_ms: 60_000 });
            let staff = sale.join_each(100..110, 0);
            sale.go_to(6000);
            let admitted = winners(&mut sale, &staff, 5);
            buy(&mut sale, &admitted);
            assert_eq!(sale.reserve(&crowd[0], 1).status(), Some(NotOpen));
        }
        crowd.extend(sale.join_each(21..41, 0));
        sale.go_to(OPENS_MS - 1);
        assert_eq!((sale.view().ordering_key, sale.view().early_joins), (None, 40));
        sale.go_to(OPENS_MS);
        let keys: BTreeSet<_> =
            sale.all_draws().iter().map(|it| it.ordering_key.unwrap().0).collect();
        assert_eq!(keys.len(), 1 + usize::from(is_tried));
        users(&winners(&mut sale, &crowd, 5))
    });
    assert_eq!(tried, untried);
}

#[test]
fn an_early_list_is_needed_while_it_is_open_and_also_after_its_round() {
    let mut sale = SaleWithLine::of_drop(&plain_drop());
    assert_eq!(sale.observed.ledger.first_early_join(0), None);
    sale.join_each(1..4, 0);
    let first = Some(sale.view().first_sequence);
    assert_eq!(sale.observed.ledger.first_early_join(u64::MAX), first);
    for now_ms in [OPENS_MS, plain_drop().terms.calendar.closes_ms + HOUR] {
        sale.go_to(now_ms);
        let needed = [OPENS_MS - 1, OPENS_MS].map(|ms| sale.observed.ledger.first_early_join(ms));
        assert_eq!(needed, [first, None]);
    }
}

#[test]
fn each_slot_has_its_own_keys_order_places_and_tickets() {
    let every = |first_ms| Renewal::new("", Duration::from_millis(2 * HOUR), [first_ms]).unwrap();
    let mut change = plain_drop();
    change.terms.calendar.closes_ms = NEVER;
    change.terms.calendar.slots =
        vec![SlotSeries { starts: every(OPENS_MS), ends: every(OPENS_MS - HOUR) }];
    let mut sale = SaleWithLine::of_drop(&change);
    let (mut orders, mut signers, mut commitments) = (BTreeSet::new(), BTreeSet::new(), Vec::new());
    let mut unused = None;
    for opens_ms in [0, 2, 4].map(|hours| OPENS_MS + hours * HOUR) {
        assert_eq!((sale.view().phase, sale.view().start_ms), (LinePhase::Gathering, opens_ms));
        commitments.push(sale.view().commitment);
        signers.insert(
            sale.observed.ledger.sale_named(sale_name()).unwrap().accepted_keys()[0].fingerprint(),
        );
        let crowd = sale.join_each(1..41, 0);
        sale.go_to(opens_ms);
        if let Some(place) = &unused {
            assert_eq!(sale.reserve(place, 1).status(), Some(BadTicket));
            assert_eq!(sale.claim(place, 1).status(), Some(Busy), "a net thread must look again");
        }
        let admitted = winners(&mut sale, &crowd, 5);
        orders.insert(users(&admitted));
        buy(&mut sale, &admitted[1..]);
        unused = Some(admitted[0]);
        sale.go_to(opens_ms + HOUR);
    }
    assert_eq!((orders.len(), signers.len()), (3, 3));
    let keys = sale.all_draws().into_iter().filter_map(|line| line.ordering_key);
    assert_eq!(keys.map(|key| order::commitment(&key.0)).collect::<Vec<_>>(), commitments);
}

#[test]
fn the_public_that_joins_during_a_presale_has_a_random_order_with_the_members() {
    let mut sale = SaleWithLine::of_drop(&presale_for(&[1]));
    let members = sale.join_each(101..111, 1);
    sale.go_to(PRESALE_MS);
    let mut crowd = sale.join_each(1..31, 0);
    assert!(sale.join(111, 1).is_late);
    let admitted = winners(&mut sale, &members, 2);
    buy(&mut sale, &admitted);
    sale.wait(250);
    assert_eq!(sale.view().phase, LinePhase::AllTaken, "the drop is not sold out");
    assert_eq!(sale.all_draws()[1].ordering_key, None);

    sale.go_to(OPENS_MS);
    crowd.extend(sale.join_each(101..112, 1));
    assert_eq!((sale.view().early_joins, sale.view().late_joins), (41, 0));
    assert!(sale.join(112, 1).is_late);
    let admitted = winners(&mut sale, &crowd, 3);
    buy(&mut sale, &admitted);
    sale.wait(250);
    assert_eq!(sale.view().phase, LinePhase::NoStock, "95 units exist, outside the quota");
}

#[test]
fn a_pause_in_a_presale_keeps_the_places_the_tickets_and_the_public_start() {
    let mut sale = SaleWithLine::of_drop(&presale_for(&[1]));
    let mut members = sale.join_each(101..111, 1);
    let public = sale.join_each(1..21, 0);
    sale.go_to(PRESALE_MS);
    let admitted = winners(&mut sale, &members, 2);
    sale.sort(&mut members);
    sale.steer(&SteerAction::Pause { message: String::new() });
    assert!(sale.leave(&admitted[1]));
    sale.wait(3 * TICKET_MS);
    assert_eq!(sale.view().phase, LinePhase::Paused);
    assert_eq!(sale.reserve(&admitted[0], 1).status(), Some(NotOpen));
    assert!(sale.run_wave(&members[3..]).is_empty());

    sale.steer(&SteerAction::Resume);
    buy(&mut sale, &admitted[..1]);
    assert_eq!(sale.run_wave(&members[2..]), [0]);
    assert_eq!(sale.reserve(&public[0], 1).status(), Some(NotOpen));
    sale.steer(&SteerAction::Pause { message: String::new() });
    sale.go_to(OPENS_MS + MINUTE);
    assert_eq!(sale.view().start_ms, OPENS_MS);
    assert!(sale.run_wave(&public).is_empty());
    sale.steer(&SteerAction::Resume);
    winners(&mut sale, &public, 4);
}

#[test]
fn a_postponement_opens_the_list_again_and_needs_a_later_value() {
    let mut change = with_beacon(plain_drop(), true);
    let mut sale = SaleWithLine::of_drop(&change);
    let mut crowd = sale.join_each(1..11, 0);
    sale.go_to(OPENS_MS - MINUTE);
    assert!(sale.join(11, 2).is_late);
    assert_eq!(put_value(&mut sale, 1), Some(Done));
    change.terms.calendar = open_from(OPENS_MS + HOUR);
    sale.change_drop(&change);
    let line = sale.view();
    assert_eq!((line.root, line.beacon_value), (None, None));
    assert_eq!(line.settings.announcement.beacon.unwrap().time_ms, OPENS_MS + HOUR - MINUTE);
    crowd.extend(sale.join_each(11..21, 2));
    sale.go_to(OPENS_MS + HOUR - MINUTE);
    assert_eq!(put_value(&mut sale, 2), Some(Done));
    sale.go_to(OPENS_MS + HOUR);
    winners(&mut sale, &crowd, 5);
}

/// The bug: the new early list was closed from the beginning, so the fastest buyers won.
#[test]
fn a_start_that_is_repeated_at_short_notice_still_has_a_random_order() {
    let mut change = with_beacon(plain_drop(), false);
    let mut sale = SaleWithLine::of_drop(&change);
    sale.go_to(OPENS_MS);
    assert!(sale.view().draw().is_some(), "it was not set to wait for the value");
    change.terms.calendar = open_from(OPENS_MS + MINUTE);
    sale.change_drop(&change);
    let crowd = sale.join_each(1..21, 0);
    sale.go_to(OPENS_MS + MINUTE);
    assert_eq!(sale.view().settings.announcement.beacon, None);
    winners(&mut sale, &crowd, 5);
}

#[test]
fn each_draw_waits_for_a_value_of_its_own() {
    let mut sale = SaleWithLine::of_drop(&with_beacon(presale_for(&[1]), true));
    let members = sale.join_each(101..111, 1);
    let beacons = sale.all_draws().into_iter().map(|it| it.settings.announcement.beacon.unwrap());
    assert_eq!(beacons.map(|beacon| beacon.round).collect::<Vec<_>>(), [594, 599]);
    assert_eq!(put_value(&mut sale, 1), Some(WrongPhase));
    sale.go_to(PRESALE_MS + MINUTE);
    assert_eq!((sale.view().phase, sale.view().ordering_key), (LinePhase::AwaitingDraw, None));
    assert_eq!(sale.claim(&members[0], 1).status(), Some(Queueing));
    assert_eq!(sale.reserve(&members[0], 1).status(), Some(BadTicket));
    assert_eq!(put_value(&mut sale, 1), Some(Done));
    sale.wait(250);
    winners(&mut sale, &members, 2);

    assert_eq!(put_value(&mut sale, 2), Some(WrongPhase), "the public still joins");
    sale.go_to(OPENS_MS - MINUTE);
    assert_eq!([2, 1].map(|byte| put_value(&mut sale, byte)), [Some(Done); 2]);
    sale.go_to(OPENS_MS);
    let used = sale.all_draws().into_iter().map(|it| it.ordering_key.and(it.beacon_value).unwrap());
    assert_eq!(used.map(|value| value.0[0]).collect::<Vec<_>>(), [1, 2]);
}

/// The bug: a presale was known by its lowest tier, so its members lost their places.
#[test]
fn a_presale_keeps_its_draw_when_its_tiers_change() {
    let mut sale = SaleWithLine::of_drop(&presale_for(&[2]));
    let members = sale.join_each(101..111, 2);
    sale.change_drop(&presale_for(&[1, 2]));
    sale.go_to(PRESALE_MS);
    sale.change_drop(&presale_for(&[2]));
    winners(&mut sale, &members, 2);
}

#[test]
fn a_round_has_at_most_sixteen_presales() {
    let offer = |tiers: std::ops::Range<u8>| {
        let early = |tier| OfferTier { early_ms: u64::from(tier) * MINUTE, ..OfferTier::default() };
        OfferTerms { tiers: tiers.map(|tier| (tier, early(tier))).collect(), ..OfferTerms::new(5) }
    };
    let mut change = drop_offering(offer(1..17));
    let mut sale = SaleWithLine::of_drop(&change);
    let ledger = &sale.observed.ledger;
    let draws = ledger.drop_draws(ledger.sale_named(sale_name()).unwrap());
    for tier in 0..18 {
        let expected = &draws.draws[draws.joined_by(None, tier).unwrap()];
        assert_eq!(sale.join(7, tier).line_id, expected.line.view().unwrap().id);
    }
    let stock = Some(StockChange::Create(Some(5)));
    change.products.push(ProductChange {
        product: 2_u64.into(),
        stock,
        contains: None,
        is_capacity: None,
    });
    change.offers.push((2_u64.into(), Some(offer(17..18))));
    assert_eq!(DropRefusal::of(&sale.try_change_drop(&change)).unwrap().fault, DropFault::BadTiers);
}
