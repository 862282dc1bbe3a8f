//! Users have joined a line after its backup. They keep their places, and each gets one turn.

use sluice_ledger::command::{ClaimCommand, CommandBatch as Batch, ReserveCommand, TicketVerdict};
use sluice_protocol::Status::{self, Done, PlacePassed, Queueing, Reserved};
use sluice_protocol::line::{JoinLineItem, PlaceClaims};

use super::draws::{line, lost_and_restored};
use super::{DropShop, SHOES, name};
use crate::ledger_support::commands::reserve_command;

fn join(shop: &mut DropShop, user: u64, tier: u8) -> PlaceClaims {
    let (sale, user, joined_ms) = (name("day"), user.into(), shop.now_ms());
    let batch = Batch::JoinLine(vec![JoinLineItem::new(sale, user, tier)]);
    let [number, is_late, line_id] = shop.apply_at(joined_ms, vec![batch])[0].numbers();
    PlaceClaims { sale, line_id, user, tier, is_late: is_late == 1, number, joined_ms }
}

fn position(shop: &DropShop, place: &PlaceClaims) -> u64 {
    place.position(&line(shop).draw().unwrap())
}

/// Waits for three waves, and returns the last answers. Like a door, it claims only if the public
/// state advises it.
fn wait(shop: &mut DropShop, places: &[PlaceClaims]) -> Vec<Status> {
    let mut statuses = vec![Queueing; places.len()];
    for _ in 0..30 {
        shop.observed.wait(1000);
        let view = line(shop);
        for (place, status) in places.iter().zip(&mut statuses).rev() {
            let PlaceClaims { sale: name, line_id, user, tier, .. } = *place;
            let position = position(shop, place);
            let claim = ClaimCommand { name, line_id, user: user.0, position, quantity: 1, tier };
            if view.estimate(place, shop.now_ms()).should_claim {
                *status = shop.send(vec![Batch::Claim(vec![claim])]);
            }
        }
    }
    shop.observed.reload();
    statuses
}

#[test]
fn the_earliest_places_get_the_units_although_the_backup_has_none_of_them() {
    for (minute, tier) in [(5, 0), (5, 1), (11, 0), (11, 1)] {
        let (mut lost, mut restored) = lost_and_restored(10);
        lost.go_to(minute);
        let mut places = Vec::from_iter((1..=6).map(|user| join(&mut lost, user, tier)));
        lost.go_to(12);
        restored.catch_up(&lost);
        restored.resume();
        places.sort_by_key(|place| position(&restored, place));
        let statuses = wait(&mut restored, &places);
        assert_eq!(statuses, [Done, Done, Done, Done, Queueing, Queueing], "{minute} {tier}");
    }
}

#[test]
fn a_newcomer_does_not_end_the_early_places_that_the_backup_lacks() {
    let (mut lost, mut restored) = lost_and_restored(10);
    let early = join(&mut lost, 1, 0);
    lost.go_to(12);
    restored.catch_up(&lost);
    restored.resume();
    let newcomer = join(&mut restored, 2, 0);
    assert_eq!(wait(&mut restored, &[newcomer]), [Done]);
    assert_eq!(wait(&mut restored, &[early]), [Done]);
}

#[test]
fn a_place_that_has_bought_gets_no_second_turn_but_its_user_can_join_again() {
    let (mut lost, mut restored) = lost_and_restored(10);
    lost.go_to(11);
    let places = [1, 2].map(|user| join(&mut lost, user, 0));
    assert_eq!(wait(&mut lost, &places), [Done; 2]);
    let reserve =
        ReserveCommand { ticket: TicketVerdict::Valid(0), ..reserve_command(1, SHOES, 1, 1) };
    assert_eq!(lost.send(vec![Batch::Reserve(vec![reserve])]), Reserved);
    restored.catch_up(&lost);
    restored.resume();
    assert_eq!(wait(&mut restored, &places), [PlacePassed, Done]);
    let again = join(&mut restored, 1, 0);
    assert_eq!(wait(&mut restored, &[places[0]]), [PlacePassed]);
    assert_eq!(wait(&mut restored, &[again]), [Done]);
}
