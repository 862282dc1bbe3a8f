//! An early position gets one ticket in a draw, whatever its owner does with places and tickets.

use sluice_ledger::command::{BindCommand, CommandBatch};
use sluice_protocol::Status::{BadTicket, Done, PlacePassed, Queueing, Reserved};
use sluice_protocol::drops::{OfferTerms, OfferTier};
use sluice_protocol::line::PlaceClaims;

use crate::ledger_support::drop_with_draws::{MINUTE, OPENS_MS, drop_offering, presale_for};
use crate::ledger_support::sale_with_line::{SaleWithLine, WAVE_MS, sale_name};

/// The user 7 has an early place as a member, and one without a tier. All units are set aside for a
/// minute, so the line calls the first place without passing the second.
fn two_places() -> (SaleWithLine, [PlaceClaims; 2]) {
    let tier = OfferTier { set_aside: 5, set_aside_ms: Some(MINUTE), ..OfferTier::default() };
    let offer = OfferTerms { tiers: [(1, tier)].into(), ..OfferTerms::new(5) };
    let mut sale = SaleWithLine::of_drop(&drop_offering(offer));
    let places = [1, 0].map(|tier| sale.join(7, tier));
    sale.go_to(OPENS_MS);
    (sale, places)
}

/// The holder does not fetch the ticket.
fn win(sale: &mut SaleWithLine, place: &PlaceClaims, holder: u64) {
    assert_eq!(sale.claim_as(place, holder), Some(Queueing));
    sale.wait(WAVE_MS);
    assert_eq!(sale.view().tickets, 1);
}

#[track_caller]
fn assert_spent(sale: &mut SaleWithLine, place: &PlaceClaims, holder: u64) {
    sale.go_to(OPENS_MS + 2 * MINUTE);
    assert_eq!(sale.view().tier(place.tier).unwrap().passed_below, 0);
    assert_eq!(sale.claim_as(place, holder), Some(PlacePassed));
}

#[test]
fn a_buyer_in_two_tiers_gets_one_ticket() {
    let (mut sale, [member, public]) = two_places();
    win(&mut sale, &member, 7);
    assert_eq!(sale.claim(&public, 1).admitted_tier(), 1, "it is the same ticket");
    assert_eq!(sale.reserve(&member, 1).status(), Some(Reserved));
    assert_spent(&mut sale, &public, 7);
    assert_eq!(sale.wish(&public, &[(1, 1)], 1).status(), Some(PlacePassed));
    let late = sale.join(7, 0);
    assert_eq!(sale.run_wave(&[late]), [0], "the end of the line is open to everybody");
}

#[test]
fn a_ticket_counts_if_a_wish_has_won_it_and_a_late_place_has_fetched_it() {
    let (mut sale, [member, public]) = two_places();
    sale.wish(&member, &[(1, 1)], 1);
    sale.wait(WAVE_MS);
    let late = sale.join(7, 1);
    assert_eq!(sale.claim(&late, 1).status(), Some(Done));
    assert_eq!(sale.reserve(&late, 1).status(), Some(Reserved));
    assert_spent(&mut sale, &public, 7);
}

#[test]
fn a_ticket_counts_after_it_was_bound_to_another_user() {
    let (mut sale, [member, public]) = two_places();
    win(&mut sale, &member, 7);
    let bind = BindCommand { name: sale_name(), line_id: member.line_id, owner: 7, user: 8 };
    sale.expect_done(CommandBatch::BindTicket(vec![bind]));
    assert_spent(&mut sale, &public, 7);
}

#[test]
fn the_second_place_is_worth_nothing_to_another_user() {
    let (mut sale, [member, public]) = two_places();
    win(&mut sale, &member, 7);
    assert_eq!(sale.reserve(&member, 1).status(), Some(Reserved));
    assert_eq!(sale.move_early_place(&public, [7, 8]), Some(Done));
    assert_spent(&mut sale, &public, 8);
}

#[test]
fn a_place_for_a_later_draw_can_leave_and_move() {
    let mut sale = SaleWithLine::of_drop(&presale_for(&[1]));
    sale.go_to(OPENS_MS - MINUTE);
    let guest = sale.join(7, 0);
    let left = sale.apply(CommandBatch::LeaveLine(vec![sale.claim_command(&guest, 0)]));
    assert_eq!((left.status(), left.has_changed()), (Some(Done), false));
    let moves = [8, 8, 9].map(|account| sale.move_early_place(&guest, [7, account]).unwrap());
    assert_eq!(moves, [Done, Done, BadTicket]);
    sale.go_to(OPENS_MS);
    assert_eq!(sale.claim_as(&guest, 7), Some(BadTicket));
    win(&mut sale, &guest, 8);
}

#[test]
fn a_member_whose_early_place_is_spent_joins_at_the_end() {
    let mut sale = SaleWithLine::of_drop(&presale_for(&[1]));
    sale.join_each(7..9, 1);
    sale.go_to(OPENS_MS);
    let places = sale.join_each(7..9, 1);
    assert!(places.iter().all(|place| !place.is_late));
    assert_eq!(sale.move_early_place(&places[0], [7, 9]), Some(Done));
    assert!(sale.join(7, 1).is_late);
    win(&mut sale, &places[1], 8);
    assert!(!sale.join(8, 1).is_late, "another device gets the place while it has a ticket");
    assert_eq!(sale.claim(&places[1], 1).status(), Some(Done));
    assert_eq!(sale.reserve(&places[1], 1).status(), Some(Reserved));
    assert!(sale.join(8, 1).is_late);
}
