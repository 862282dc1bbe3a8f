//! A line forgives absent users, gives tickets at once, and stands still. Each sale is compared
//! with the model after each entry.

use sluice_ledger::command::FORMAT;
use sluice_protocol::Status::{Done, Invalid, PlacePassed, Queueing, Reserved, UnknownLine};
use sluice_protocol::drops::SteerAction;
use sluice_protocol::line::{LineChange, LinePhase, PlaceClaims, Standstill};
use sluice_protocol::{Status, UserId};

use crate::ledger_support::sale_with_line::{SaleWithLine, TICKET_MS, WAVE_MS, sale_name};

const ABSENCE_MS: u64 = 30_000;

fn forgiving(stock: u64) -> SaleWithLine {
    let mut sale = SaleWithLine::modelled(stock);
    sale.set_absence(ABSENCE_MS);
    sale
}

fn claim(sale: &mut SaleWithLine, place: &PlaceClaims) -> Status {
    sale.claim(place, 1).status().unwrap()
}

fn buy(sale: &mut SaleWithLine, place: &PlaceClaims) {
    assert_eq!(sale.reserve(place, 1).status(), Some(Reserved));
    sale.confirm(sale.last_id);
}

fn standstill(sale: &SaleWithLine) -> Option<Standstill> {
    let ledger = &sale.observed.ledger;
    ledger.room(ledger.sale_named(sale_name()).unwrap()).unwrap().standstill
}

#[test]
fn who_returns_in_time_is_next_and_keeps_the_place_while_no_unit_is_free() {
    let mut sale = forgiving(1);
    let places = sale.start_with_crowd(4);
    assert_eq!(sale.run_wave(&places[2..]), [0]);
    buy(&mut sale, &places[2]);
    sale.wait(ABSENCE_MS - 1000);
    for _ in 0..8 {
        assert_eq!(claim(&mut sale, &places[1]), Queueing);
        sale.wait(8000);
    }
    assert_eq!(claim(&mut sale, &places[0]), PlacePassed, "it comes too late");
    sale.add_stock(1);
    assert_eq!(sale.run_wave(&places), [1]);
}

#[test]
fn a_ticket_that_nobody_fetches_goes_on_and_its_user_can_return() {
    let mut sale = forgiving(1);
    sale.change_line(LineChange { ticket_ms: Some(600_000), ..LineChange::default() });
    let places = sale.start_with_crowd(3);
    claim(&mut sale, &places[0]);
    sale.wait(WAVE_MS + 10_250);
    assert_eq!(sale.run_wave(&places[1..]), [0]);
    sale.add_stock(1);
    assert_eq!(sale.run_wave(&places), [0, 1]);
}

/// The bug: the line took each ticket back before the next claim, and then ended the place.
#[test]
fn a_page_that_asks_rarely_gets_its_ticket() {
    let mut sale = forgiving(1);
    sale.change_line(LineChange { ticket_ms: Some(600_000), ..LineChange::default() });
    let places = sale.start_with_crowd(30);
    for _ in 0..2 {
        assert_eq!(claim(&mut sale, &places[0]), Queueing);
        sale.wait(25_000);
    }
    assert_eq!(claim(&mut sale, &places[0]), Done);
}

#[test]
fn a_silent_wish_blocks_no_unit_and_lasts_for_an_absence() {
    let mut sale = forgiving(0);
    sale.add_products(&[1], 0);
    let places = sale.start_with_crowd(2);
    assert_eq!(sale.wave_of(&places, &[(&[(1, 1)], 1), (&[(2, 1)], 1)]), [0, 1]);
    sale.order(&places[1], (100, 1), &[(2, 1)]);
    sale.wait(ABSENCE_MS - 2000);
    sale.add_stock(1);
    assert_eq!(sale.order(&places[1], (100, 2), &[(1, 1)]).status(), Some(Reserved));
    assert_eq!(sale.wave_of(&places, &[(&[(2, 1)], 1)]), [1]);
}

#[test]
fn a_place_gets_an_unused_ticket_back_twice_also_after_a_binding() {
    let mut sale = forgiving(1);
    let places = sale.start_with_crowd(1);
    for account in 101..=103 {
        assert_eq!(sale.run_wave(&places), [0]);
        assert_eq!(sale.bind(&places[0], account).status(), Some(Done));
        assert_eq!(claim(&mut sale, &places[0]), PlacePassed);
        sale.wait(TICKET_MS + 250);
    }
    assert_eq!(claim(&mut sale, &places[0]), PlacePassed);
}

#[test]
fn a_place_that_has_bought_or_left_is_not_forgiven() {
    let mut sale = forgiving(9);
    sale.start();
    let places = [1, 2, 3, 4].map(|user| sale.join(user, 0));
    let second_place = sale.join(1, 1);
    assert_eq!(sale.run_wave(&places), [0, 1, 2, 3]);
    sale.reserve(&places[0], 1);
    sale.cancel(sale.last_id);
    sale.leave(&places[1]);
    sale.bind(&places[2], 103);
    buy(&mut sale, &PlaceClaims { user: UserId(103), ..places[2] });
    buy(&mut sale, &places[3]);
    let moved = sale.log_in(&places[3], 104, 2).unwrap();
    for _ in 0..4 {
        for place in [places[0], places[1], places[2], second_place, moved] {
            assert_eq!(claim(&mut sale, &place), PlacePassed, "{place:?}");
        }
        sale.wait(ABSENCE_MS / 2);
    }
}

#[test]
fn after_an_upgrade_a_line_forgives_only_the_places_that_it_passes_from_then_on() {
    let mut sale = SaleWithLine::watched(9, 0, 3);
    let places = sale.start_with_crowd(3);
    assert_eq!(sale.run_wave(&places[..1]), [0]);
    buy(&mut sale, &places[0]);
    sale.observed.format = FORMAT;
    assert_eq!(sale.run_wave(&places[2..]), [0]);
    assert_eq!(sale.run_wave(&places), [1, 2]);
}

#[test]
fn one_proof_gives_one_turn() {
    let mut sale = forgiving(9);
    sale.start();
    let proof_ms = sale.now_ms;
    let places = [(); 2].map(|()| sale.join_once(1, proof_ms)).map(|it| sale.place(1, 0, it));
    assert_eq!(claim(&mut sale, &places[0]), Done);
    buy(&mut sale, &places[0]);
    sale.wait(2 * ABSENCE_MS);
    assert_eq!(claim(&mut sale, &places[1]), PlacePassed);
    assert_eq!(sale.join_once(1, proof_ms).status(), Some(PlacePassed));
    assert_eq!(sale.join_once(1, sale.now_ms).status(), Some(Done));
}

#[test]
fn a_late_place_keeps_its_turn_in_the_tier_of_its_account() {
    let mut sale = forgiving(1);
    sale.start();
    let places = [1, 2, 3].map(|user| sale.join(user, 0));
    assert_eq!(sale.run_wave(&places[1..]), [0]);
    let member = sale.log_in(&places[0], 101, 7).unwrap();
    assert_eq!(claim(&mut sale, &member), Queueing);
    sale.add_stock(1);
    assert_eq!(sale.run_wave(&[member, places[2]]), [0]);
    assert_eq!(sale.claim(&member, 1).admitted_tier(), 7);
}

#[test]
fn a_newcomer_gets_a_ticket_at_once_within_the_rate() {
    let mut sale = forgiving(99);
    sale.change_line(LineChange { rate_per_minute: Some(90), ..LineChange::default() });
    sale.start_with_crowd(5);
    sale.wait(WAVE_MS + 250);
    let answers = [11, 12, 13, 14].map(|user| {
        let cached = sale.view();
        let place = sale.join(user, 0);
        let estimate = cached.estimate(&place, sale.now_ms);
        assert_eq!((estimate.should_claim, estimate.wait_ms_min), (true, 0));
        sale.now_ms += 1;
        claim(&mut sale, &place)
    });
    assert_eq!(answers, [Done, Done, Done, Queueing]);
}

#[test]
fn a_fast_newcomer_waits_for_the_place_before() {
    let mut sale = forgiving(9);
    sale.start();
    let [slow, fast] = [1, 2].map(|user| sale.join(user, 0));
    assert_eq!([fast, slow, fast].map(|it| claim(&mut sale, &it)), [Queueing, Done, Done]);
}

#[test]
fn nothing_runs_out_while_the_shop_is_down_and_the_report_ends_by_itself() {
    let mut sale = forgiving(9);
    let places = sale.start_with_crowd(3);
    assert_eq!(sale.run_wave(&places[1..2]), [0]);
    let signed_end_ms = sale.claim(&places[1], 1).numbers()[0];
    assert_eq!(sale.report_outage(60_001).status(), Some(Invalid));
    for _ in 0..10 {
        sale.report_outage(5000);
        assert_eq!(claim(&mut sale, &places[2]), Queueing);
        sale.wait(4000);
        sale.observed.reload();
    }
    assert_eq!(
        (sale.view().phase, standstill(&sale)),
        (LinePhase::Paused, Some(Standstill::ShopDown))
    );
    sale.wait(1000);
    assert_eq!((sale.view().issued, standstill(&sale)), (1, None));
    let ledger = &sale.observed.ledger;
    assert!(
        ledger.earliest_ticket_end_ms(ledger.sale_named(sale_name()).unwrap()) <= signed_end_ms
    );
    buy(&mut sale, &places[1]);
    assert_eq!(sale.run_wave(&places), [0, 2]);
}

#[test]
fn a_room_that_is_off_sells_to_everybody_and_keeps_its_places_and_tickets() {
    let mut sale = forgiving(3);
    let places = sale.start_with_crowd(4);
    assert_eq!(sale.run_wave(&places[1..3]), [0, 1]);
    assert!(sale.steer_room(&SteerAction::RoomOff).has_changed());
    sale.observed.reload();
    assert_eq!(
        (claim(&mut sale, &places[3]), standstill(&sale)),
        (UnknownLine, Some(Standstill::Off))
    );
    assert_eq!(sale.reserve_without_ticket(101).status(), Some(Reserved));
    assert_eq!(sale.reserve_without_ticket(102).status(), Some(Queueing), "two are promised");
    buy(&mut sale, &places[1]);
    sale.wait(TICKET_MS + 250);
    assert_eq!(sale.reserve(&places[1], 1).status(), Some(Reserved), "no promise lasts for ever");
    sale.wait(ABSENCE_MS + 1000);

    assert!(sale.steer_room(&SteerAction::RoomOn).has_changed());
    assert_eq!(sale.reserve_without_ticket(102).status(), Some(Status::BadTicket));
    buy(&mut sale, &places[2]);
    assert_eq!(sale.run_wave(&places), [0]);
}
