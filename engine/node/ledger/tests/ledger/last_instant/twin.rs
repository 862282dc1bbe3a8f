//! Generated buyers pay in a cluster whose log is cut after each step. The provider knows the
//! money, and the test knows what each payment has heard.

use std::collections::BTreeSet;

use fastrand::Rng;
use sluice_ledger::PaymentAnswer;
use sluice_protocol::restore::payments::PaymentState::{
    Authorised, Charged, GivenBack, Pending, Refused, Sold,
};

use super::shop::{DEAL, HOLD_MS, PAIR, Payment, Shop};

const UNITS: u64 = 4;
const STEPS: usize = 60;
const GOODS: [&[(u64, u32)]; 6] =
    [&[(PAIR, 1)], &[(PAIR, 1)], &[(PAIR, 2)], &[(DEAL, 1)], &[(DEAL, 2)], &[(PAIR, 1), (DEAL, 1)]];

/// A payment, and what has really become of it.
#[derive(Clone, Debug)]
struct Purchase {
    payment: Payment,
    heard: Option<&'static str>,
    /// `Some(true)` if the shop has reported its capture as failed, and else after a return.
    taken_back: Option<bool>,
}

impl Purchase {
    fn has_units(&self) -> bool {
        self.heard == Some("sold") && self.taken_back.is_none() && self.payment.state != GivenBack
    }

    /// What the shop does after an answer. It needs no cluster.
    fn finish(&mut self, random: &mut Rng) {
        self.payment.state = match (self.heard, self.payment.state) {
            _ if self.taken_back.is_some() => GivenBack,
            (Some("sold"), Authorised) if random.u8(..4) == 0 => GivenBack,
            (Some("sold"), Authorised | Charged) => Sold,
            (Some("refund"), _) => GivenBack,
            (None, Pending) if random.bool() => Authorised,
            (None, Pending) => Charged,
            (_, state) => state,
        };
    }
}

fn step(shop: &mut Shop, purchases: &mut Vec<Purchase>, random: &mut Rng) {
    let cart = random.u64(..14);
    let (name, user) = (format!("cart-{cart}"), 1 + cart % 10);
    let new = |payment| Purchase { payment, heard: None, taken_back: None };
    let recent = purchases.len().saturating_sub(random.usize(1..=8));
    match (random.u8(..16), purchases.get_mut(recent)) {
        (0..4, _) | (_, None) => {
            purchases.extend(shop.check_out(&name, user, GOODS[random.usize(..6)]).map(new));
        }
        (4..6, Some(it)) => drop(shop.hold(&it.payment.cart, it.payment.user, &[])),
        (6, _) => shop.0.wait(HOLD_MS / 2),
        (7, Some(it)) => {
            let id = format!("{}+{}", it.payment.id, random.u32(..));
            let second = Payment { id, ..it.payment.being(Pending) };
            purchases.push(new(second));
        }
        (8..10, Some(it)) if it.payment.state == Sold && it.taken_back.is_none() => {
            shop.take_back(&it.payment, false);
            it.taken_back = Some(false);
        }
        (_, Some(it)) if it.payment.state == GivenBack => {
            if it.heard == Some("sold") && it.taken_back.is_none() {
                shop.take_back(&it.payment, true);
                it.taken_back = Some(true);
            }
        }
        (_, Some(it)) => {
            it.finish(random);
            if it.payment.state.is_live() && it.heard.is_none() && random.u8(..4) > 0 {
                it.heard = Some(shop.settle(&it.payment, false));
            }
        }
    }
}

fn export(purchases: &[Purchase], has_orders: bool) -> Vec<Payment> {
    let row =
        |it: &Payment| if it.state == Sold && !has_orders { it.being(Charged) } else { it.clone() };
    purchases.iter().map(|it| row(&it.payment)).collect()
}

/// All that a shop or its staff can see of the result.
fn outcome(shop: &Shop, purchases: &[Purchase]) -> String {
    let ledger = &shop.0.ledger;
    let answers: Vec<_> = purchases.iter().map(|it| ledger.answer_to(it.payment.text())).collect();
    let claims: Vec<_> = ledger
        .claims()
        .map(|it| (String::from_utf8_lossy(it.payment().id), it.standing()))
        .collect();
    format!("{answers:?} {claims:?} {:?}", [PAIR, DEAL].map(|it| shop.held_and_sold(it)))
}

/// A crowd clicks between any two steps of the shop and its staff. Returns what has happened.
fn finish_recovery(shop: &mut Shop, purchases: &[Purchase], rows: &[Payment]) -> Vec<&'static str> {
    let mut crowd = shop.let_crowd_buy();
    let mut seen = Vec::new();
    for it in purchases.iter().filter(|it| it.payment.state.is_live()) {
        let answer = shop.settle(&it.payment, false);
        assert!(answer != "refund" || it.heard == Some("refund"), "{it:?} is refunded");
        let is_named =
            shop.0.ledger.unknown_payments().iter().any(|row| row.id() == it.payment.id.as_bytes());
        assert_eq!(answer == "unknown", is_named, "{it:?}");
        seen.push(answer);
    }
    for it in purchases.iter().filter(|it| it.heard == Some("sold") && !it.has_units()) {
        shop.take_back(&it.payment, it.taken_back != Some(false));
        crowd.extend(shop.let_crowd_buy());
    }
    for it in purchases.iter().filter(|it| it.has_units()) {
        if shop.settle(&it.payment, true) != "sold" {
            panic!("{it:?} has lost its units: {purchases:?} {}", outcome(shop, purchases));
        }
        crowd.extend(shop.let_crowd_buy());
    }
    shop.list(rows);
    let is_open = |it: &&Payment| shop.0.ledger.claims().any(|claim| claim.payment() == it.text());
    let refunds: Vec<_> = rows.iter().filter(is_open).map(|it| it.being(Refused)).collect();
    seen.extend(refunds.iter().map(|_| "refunded by staff"));
    shop.list(&refunds);
    assert_eq!(shop.0.ledger.claims().count() + shop.0.ledger.unknown_payments().iter().count(), 0);
    shop.0.wait(2 * HOLD_MS);
    crowd.extend(shop.let_crowd_buy());

    let is_sold = |it: &&Payment| {
        matches!(
            shop.0.ledger.answer_to(it.text()),
            Some(PaymentAnswer::Sold { has_returns: false, .. })
        )
    };
    let parcels: Vec<_> = rows.iter().chain(&crowd).filter(is_sold).collect();
    for product in [PAIR, DEAL] {
        let units = parcels.iter().flat_map(|it| &it.goods).filter(|it| it.0 == product);
        assert_eq!(units.map(|it| u64::from(it.1)).sum::<u64>(), UNITS, "parcels of {product}");
    }
    assert!(parcels.iter().all(|it| it.state != GivenBack), "a parcel is not paid");
    seen
}

#[test]
fn no_unit_ships_twice_wherever_the_log_ends() {
    #[allow(clippy::disallowed_methods, reason = "the test reads the environment, not the crate")]
    let more = std::env::var("SLUICE_TEST_SEEDS").map_or(0, |it| it.parse().unwrap());
    let mut seen = BTreeSet::new();
    for seed in [0, 1, 2, 20, 25, 74, 92].into_iter().chain(93..93 + more) {
        let random = &mut Rng::with_seed(seed);
        let (mut lost, mut purchases, mut cuts) = (Shop::new(UNITS), Vec::new(), Vec::new());
        for _ in 0..STEPS {
            cuts.push(lost.restored());
            step(&mut lost, &mut purchases, random);
        }
        let before_outage = purchases.clone();
        for purchase in purchases.iter_mut().step_by(2) {
            purchase.finish(random);
        }
        for (cut, restored) in cuts.iter_mut().enumerate() {
            for has_orders in [true, false] {
                println!("seed {seed}, cut {cut}, with orders: {has_orders}");
                let [early, late] = [&before_outage, &purchases].map(|it| export(it, has_orders));
                let [mut once, mut often] = [(); 2].map(|()| Shop(restored.0.copy()));
                once.list(&late);
                [&early, &late, &early].into_iter().for_each(|rows| often.list(rows));
                often.0.reload();
                once.resume();
                often.resume();
                assert_eq!(outcome(&once, &purchases), outcome(&often, &purchases));
                seen.extend(finish_recovery(&mut often, &purchases, &late));
            }
        }
    }
    for case in ["sold", "refund", "unknown", "refunded by staff"] {
        assert!(seen.contains(case), "no history has had {case}: {seen:?}");
    }
}
