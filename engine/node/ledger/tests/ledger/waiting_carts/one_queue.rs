//! Visitors of a room and late carts of its list get units as if they stood in one queue.

use sluice_protocol::Status;
use sluice_protocol::drops::{DropChange, DropSubject, WaitingCartView};
use sluice_protocol::line::PlaceClaims;

use super::shop::{ListShop, SentCart, raffle_of, wait};
use super::with_second;
use crate::ledger_support::drop_with_draws::{MINUTE, OPENS_MS, plain_drop};
use crate::ledger_support::sale_with_line::WAVE_MS;

/// With fewer, a wave calls all places at once.
const BUYERS: u64 = 40;

#[derive(Debug)]
struct Buyer {
    user: u64,
    product: u64,
    units: u32,
    /// `None` for a cart.
    place: Option<PlaceClaims>,
    is_present: bool,
}

fn drop_with(quotas: [u64; 2]) -> DropChange {
    let mut change = with_second(raffle_of(quotas[0]), quotas[1], None);
    change.terms.room = plain_drop().terms.room;
    change.terms.room.as_mut().unwrap().ticket_ms = 5 * MINUTE as u32;
    change
}

/// The buyers in their order, when all have come to a drop without units.
fn gather(shop: &mut ListShop, random: &mut fastrand::Rng) -> Vec<Buyer> {
    let mut early = shop.sale.join_each(100..100 + random.u64(..8), 0);
    shop.sale.go_to(OPENS_MS);
    shop.sale.sort(&mut early);
    let mut early = early.into_iter();
    let arrive = |user| {
        let place = early.next().or_else(|| random.bool().then(|| shop.sale.join(user, 0)));
        let (product, units) = (random.u64(1..=2), random.u32(1..=2));
        if place.is_none() {
            assert_eq!(shop.send(&[SentCart { product, ..wait(user, units) }]), ["waiting"]);
        }
        let user = place.map_or(user, |place| place.user.0);
        Buyer { user, product, units, place, is_present: place.is_none() || random.u8(..4) > 0 }
    };
    (1..=BUYERS).map(arrive).collect()
}

/// Lets each present visitor claim for this long. Returns all who have a ticket or an offer.
fn winners(shop: &mut ListShop, buyers: &[Buyer], duration_ms: u64) -> Vec<u64> {
    let mut admitted = Vec::new();
    for _ in 0..duration_ms / 500 {
        shop.sale.wait(500);
        shop.sale.observed.reload();
        admitted.clear();
        for buyer in buyers.iter().rev().filter(|it| it.is_present) {
            let wish = [(buyer.product, buyer.units)];
            let answer = buyer.place.map(|place| shop.sale.wish(&place, &wish, buyer.units));
            admitted
                .extend(answer.filter(|it| it.status() == Some(Status::Done)).map(|_| buyer.user));
        }
    }
    let has_won = |buyer: &&Buyer| match buyer.place {
        Some(_) => admitted.contains(&buyer.user),
        None => shop.read::<WaitingCartView>(DropSubject::CartsOfUser, buyer.user).is_empty(),
    };
    buyers.iter().filter(has_won).map(|buyer| buyer.user).collect()
}

#[test]
fn each_unit_goes_to_the_first_present_buyer_who_can_have_it_within_a_few_waves() {
    for seed in 0..12 {
        let random = &mut fastrand::Rng::with_seed(seed);
        let shop = &mut ListShop::new(&drop_with([0, 0]));
        let buyers = gather(shop, random);
        let mut quotas = [0; 2];
        let mut free = [0; 2];
        let mut expected = Vec::new();
        for most in [3, 9, 12] {
            for nth in 0..2 {
                let more = random.u64(..=most);
                (quotas[nth], free[nth]) = (quotas[nth] + more, free[nth] + more);
            }
            for buyer in buyers.iter().filter(|it| it.is_present) {
                let free = &mut free[buyer.product as usize - 1];
                if !expected.contains(&buyer.user) && *free >= buyer.units.into() {
                    *free -= u64::from(buyer.units);
                    expected.push(buyer.user);
                }
            }
            shop.sale.change_drop(&DropChange { products: Vec::new(), ..drop_with(quotas) });
            let in_order = buyers.iter().map(|it| it.user).filter(|it| expected.contains(it));
            let won = winners(shop, &buyers, 7 * WAVE_MS);
            assert_eq!(won, Vec::from_iter(in_order), "seed {seed}, {quotas:?}: {buyers:#?}");
        }
    }
}

#[test]
fn a_cart_counts_the_carts_ahead_whatever_visitors_stand_between_them() {
    let shop = &mut ListShop::new(&drop_with([0, 0]));
    shop.sale.go_to(OPENS_MS);
    for first in (1..1500).step_by(300) {
        shop.sale.join(10_000 + first, 0);
        shop.send(&super::crowd(first..first + 300));
    }
    assert_eq!(
        [1, 301, 1024, 1025, 1300].map(|it| shop.ahead(it)),
        [0, 300, 1023, 1024, 1299].map(Some)
    );
}
