//! Carts that wait: their order, their offers, who must wait for them, and how they end.

mod found_bugs;
mod offer_time;
mod one_queue;
mod shop;

use sluice_ledger::command::{
    CommandBatch as Batch, EntryPayload, FORMAT, LineCommand, RaiseLimitsCommand,
};
use sluice_ledger::effect::{DiscardEffects, LedgerChange};
use sluice_ledger::settings::{
    ENDED_CARTS_PER_ENTRY, LIST_TURNS_PER_ENTRY, RANKED_CARTS_PER_ENTRY,
};
use sluice_protocol::ban::{AddBanItem, BanTerms};
use sluice_protocol::cart::CartStamp::Revision;
use sluice_protocol::drops::{
    BeaconTerms, DropChange, DropSubject, ListObstacle, NO_QUOTA, OfferTerms, ProductChange,
    SteerAction, SteerSaleItem, StockChange, WaitingCartView,
};
use sluice_protocol::key_limit::KeyLimit;
use sluice_protocol::line::order::{self, Bytes32};
use sluice_protocol::line::{BeaconSource, BeaconValueItem};
use sluice_protocol::restore::ResumeItem;
use sluice_protocol::text::BuyerKey;
use sluice_protocol::waiting::ListStep::{
    Banned, CalledOff, Forgotten, LimitReached, Lost, Offered, Withdrawn,
};
use sluice_protocol::{Status, UserId};

use self::shop::{ANSWER_MS, ListShop, SentCart, batches_of, hold, raffle_of, release, wait};
use crate::ledger_support::drop_with_draws::{HOUR, MINUTE, OPENS_MS, plain_drop};
use crate::ledger_support::restores::{runs_of, take_over};
use crate::ledger_support::sale_with_line::sale_name;
use crate::ledger_support::{load, sections};

fn crowd(users: std::ops::Range<u64>) -> Vec<SentCart> {
    users.map(|user| wait(user, 1)).collect()
}

fn steer(shop: &mut ListShop, action: &SteerAction) {
    let item = SteerSaleItem::new(sale_name(), action).unwrap();
    assert_eq!(shop.apply(vec![Batch::SteerSale(vec![item])])[0].status(), Some(Status::Done));
}

/// Adds the unlimited product 2, which can be a bundle of units of the product 1.
fn with_second(mut change: DropChange, quota: u64, parts: Option<u32>) -> DropChange {
    let contains = parts.map(|units| vec![(1_u64.into(), units)]);
    let stock = Some(StockChange::Create(None));
    change.products.push(ProductChange {
        product: 2_u64.into(),
        stock,
        contains,
        is_capacity: None,
    });
    change.offers.push((2_u64.into(), Some(OfferTerms::new(quota))));
    change
}

#[test]
fn the_raffle_has_the_proven_order_and_each_cart_gets_one_offer_or_one_loss() {
    let mut shop = ListShop::new(&raffle_of(2));
    assert_eq!(shop.send(&crowd(1..9)), ["waiting"; 8]);
    assert_eq!(
        shop.send(&[wait(3, 2), wait(3, 1), release(4), wait(4, 1)]),
        ["waiting", "waiting", "cancelled", "waiting"]
    );
    assert_eq!((shop.ahead(1), shop.steps()), (None, vec![(4, Withdrawn)]));
    let promised = shop.sale.all_draws()[0].commitment;

    shop.sale.now_ms = OPENS_MS;
    assert_eq!(shop.send(&[hold(20, 1), wait(9, 1)]), ["busy", "waiting"]);
    let drawn = shop.drawn(1..9);
    assert_eq!(shop.steps(), [(drawn[0], Offered), (drawn[1], Offered)]);
    assert_eq!([drawn[2], drawn[7], 9].map(|it| shop.ahead(it)), [0, 5, 6].map(Some));
    assert_eq!(shop.send(&[hold(20, 1), wait(drawn[0], 1)]), ["insufficient", "reserved"]);
    assert_eq!(shop.pay_after(&[release(drawn[1])], drawn[0]), "sold");
    shop.go_to(OPENS_MS + ANSWER_MS - 1);
    assert_eq!(shop.steps(), [(drawn[2], Offered)]);
    shop.go_to(OPENS_MS + ANSWER_MS);
    assert_eq!(shop.steps(), [(drawn[3], Offered)]);

    shop.go_to(OPENS_MS + HOUR - 1);
    assert_eq!(shop.steps(), [(drawn[4], Offered)]);
    assert_eq!(shop.send(&[wait(21, 1), hold(20, 1)]), ["waiting", "insufficient"]);
    shop.go_to(OPENS_MS + HOUR);
    let losers = drawn[5..].iter().chain(&[9, 21]);
    assert_eq!(shop.steps(), Vec::from_iter(losers.map(|it| (*it, Lost))));
    shop.go_to(OPENS_MS + HOUR + ANSWER_MS - 2);
    assert_eq!(shop.pay_after(&[], drawn[4]), "sold");

    let view = shop.sale.all_draws().remove(0);
    let joins =
        shop.events.iter().filter(|it| it.0.change == LedgerChange::Joined { line_id: view.id });
    let mut peaks = Vec::new();
    joins.zip(0..).for_each(|((event, _), len)| order::push_leaf(&mut peaks, len, event.user));
    assert_eq!(view.root, Some(order::root_of(&peaks)));
    assert_eq!(order::commitment(&view.ordering_key.unwrap().0), promised);
}

#[test]
fn a_large_cart_keeps_its_place_and_a_changed_one_goes_to_the_back() {
    let mut shop = ListShop::started(&raffle_of(3));
    shop.send(&[hold(20, 1), hold(21, 2), wait(1, 2), wait(2, 2), wait(3, 1), wait(4, 2)]);
    shop.send(&[wait(2, 1), wait(1, 2)]);
    let first: Vec<WaitingCartView> = shop.read(DropSubject::FirstCarts, 1);
    assert_eq!(
        Vec::from_iter(first.iter().map(|it| (it.user.0, it.ahead.unwrap()))),
        [(1, 0), (3, 1), (4, 2), (2, 3)]
    );
    let demand = shop.summary().products.remove(0);
    assert_eq!((demand.carts, demand.units, demand.obstacle), (4, 6, Some(ListObstacle::NoUnits)));

    assert_eq!(shop.send(&[release(20), hold(22, 1)]), ["cancelled", "busy"]);
    shop.send(&[release(21)]);
    shop.send(&[release(3)]);
    assert_eq!(shop.steps(), [(3, Offered), (1, Offered), (2, Offered)]);
    assert_eq!(shop.send(&[release(2), hold(4, 1)]), ["cancelled", "reserved"]);
    assert_eq!(shop.steps(), [(4, Withdrawn)]);
}

#[test]
fn an_entry_meets_the_lots_the_limits_and_the_size() {
    let key = |kind| Some(BuyerKey::new(b"sixteen bytes ok", kind, "same").unwrap());
    let mut change = raffle_of(5);
    change.terms.limit = 2;
    change.terms.key_limits = vec![KeyLimit::new("card".parse().unwrap(), 2)];
    change.terms.added.list.size = 3;
    let mut shop = ListShop::new(&change);
    for (cart, status) in [
        (SentCart { key: key("card"), stamp: Revision(5), ..wait(1, 1) }, "waiting"),
        (SentCart { stamp: Revision(4), ..release(1) }, "changed"),
        (SentCart { stamp: Revision(5), ..wait(1, 2) }, "changed"),
        (SentCart { user: 2, ..wait(1, 1) }, "invalid"),
        (SentCart { user: 1, ..wait(2, 1) }, "already_waiting"),
        (SentCart { product: 9, ..wait(2, 1) }, "unknown_product"),
        (wait(2, 3), "limit_reached"),
        (wait(2, 101), "invalid"),
        (SentCart { key: key("town"), ..wait(2, 1) }, "waiting"),
        (SentCart { key: key("town"), ..wait(3, 1) }, "waiting"),
        (wait(4, 1), "list_full"),
        (wait(1, 2), "waiting"),
        (SentCart { key: key("card"), ..wait(2, 1) }, "already_waiting"),
        (SentCart { stamp: Revision(6), ..release(1) }, "cancelled"),
        (SentCart { stamp: Revision(5), ..wait(1, 1) }, "changed"),
        (SentCart { key: key("card"), ..wait(4, 1) }, "waiting"),
    ] {
        assert_eq!(shop.send(&[cart]), [status]);
    }
    assert_eq!(ListShop::new(&plain_drop()).send(&[wait(1, 1)]), ["no_list"]);
    change.terms.added.list.opens_lead_ms = 0;
    assert_eq!(ListShop::new(&change).send(&[wait(1, 1)]), ["not_open"]);
}

#[test]
fn bans_and_limits_count_again_at_the_turn() {
    let mut change = with_second(raffle_of(1), 1, None);
    change.terms.limit = 1;
    let mut shop = ListShop::started(&change);
    shop.send(&[hold(20, 1), wait(1, 1), wait(2, 1), wait(3, 1)]);
    let terms = BanTerms { until_ms: 0, reason: 0, cancels_holds: false };
    shop.apply(vec![Batch::AddBan(vec![AddBanItem::new(UserId(1), terms)])]);
    shop.send(&[SentCart { cart: 21, product: 2, ..hold(2, 1) }, release(20)]);
    assert_eq!(shop.steps(), [(1, Banned), (2, LimitReached), (3, Offered)]);
    assert_eq!(shop.send(&crowd(1..3)), ["banned", "limit_reached"]);
}

#[test]
fn products_that_share_units_share_one_order() {
    let mut shared = with_second(raffle_of(NO_QUOTA), NO_QUOTA, None);
    shared.terms.added.shared_quota = 1;
    for change in [shared, with_second(raffle_of(1), 9, Some(1))] {
        let mut shop = ListShop::started(&change);
        shop.send(&[hold(20, 1), SentCart { product: 2, ..wait(1, 1) }]);
        assert_eq!(
            shop.send(&[release(20), hold(21, 1), wait(2, 1)]),
            ["cancelled", "busy", "waiting"]
        );
        assert_eq!((shop.steps(), shop.pay_after(&[], 1)), (vec![(1, Offered)], "sold"));
    }
}

#[test]
fn a_late_payment_gets_only_units_that_no_waiting_cart_can_have() {
    let mut shop = ListShop::started(&raffle_of(1));
    shop.send(&crowd(1..5));
    shop.go_to(OPENS_MS + ANSWER_MS);
    assert_eq!([shop.pay_after(&[release(2)], 1), shop.pay_after(&[], 1)], ["busy", "sold_out"]);
    steer(&mut shop, &SteerAction::Pause { message: String::new() });
    assert_eq!(shop.pay_after(&[release(3)], 2), "sold_out");
    assert_eq!((shop.steps().len(), shop.summary().obstacle), (3, Some(ListObstacle::Paused)));
    steer(&mut shop, &SteerAction::Resume);
    assert_eq!(shop.steps(), [(4, Offered)]);
    assert_eq!(shop.pay_after(&[release(4), wait(5, 2)], 3), "sold");
}

#[test]
fn a_cart_that_has_missed_its_offer_can_enter_again() {
    let mut shop = ListShop::started(&raffle_of(1));
    shop.send(&crowd(1..3));
    shop.go_to(OPENS_MS + ANSWER_MS);
    assert_eq!((shop.send(&[wait(1, 1)]), shop.ahead(1)), (vec!["waiting"], Some(0)));
    shop.send(&[release(2)]);
    assert_eq!(shop.steps(), [1, 2, 1].map(|cart| (cart, Offered)));
    assert_eq!((shop.pay_after(&[], 1), shop.send(&[wait(1, 1)])), ("sold", vec!["confirmed"]));
}

#[test]
fn the_raffle_comes_before_the_draw_of_a_room_and_later_carts_after_it() {
    let mut change = raffle_of(2);
    change.terms.room = plain_drop().terms.room;
    let mut shop = ListShop::new(&change);
    let places = shop.sale.join_each(20..23, 0);
    shop.send(&[wait(1, 1)]);
    shop.go_to(OPENS_MS);
    assert_eq!((shop.steps(), shop.send(&[wait(2, 1)])), (vec![(1, Offered)], vec!["bad_ticket"]));
    shop.sale.wait(500);
    let [admitted] = shop.sale.run_wave(&places)[..] else { panic!("one unit is left") };
    assert_eq!(shop.send(&[wait(2, 1)]), ["waiting"]);
    assert_eq!(shop.summary().products[0].obstacle, Some(ListObstacle::Promised));

    let mut batches = batches_of(&[release(1)]);
    batches.push(Batch::Claim(places.iter().map(|it| shop.sale.claim_command(it, 1)).collect()));
    shop.apply(batches);
    assert_eq!(shop.steps(), []);
    assert_eq!(shop.sale.reserve(&places[admitted], 1).status(), Some(Status::Reserved));
    assert_eq!(shop.sale.run_wave(&places).len(), 1);
    assert_eq!(shop.ahead(2), Some(0));
}

#[test]
fn a_raffle_closes_before_its_beacon_and_waits_for_the_value() {
    let source = BeaconSource::new("drand").unwrap();
    let beacon = BeaconTerms {
        source,
        round: 1,
        time_ms: 0,
        period_ms: 3000,
        gap_ms: 1000,
        is_required: true,
    };
    let mut change = raffle_of(1);
    change.terms.added.list.closes_lead_ms = MINUTE;
    change.terms.added.list.beacon = Some(beacon);
    let mut shop = ListShop::new(&change);
    let item = BeaconValueItem { name: sale_name(), value: Bytes32([7; 32]) };
    let value = || vec![Batch::Lines(vec![LineCommand::BeaconValue(item)])];
    shop.send(&crowd(1..9));
    assert_eq!(shop.apply(value())[0].status(), Some(Status::WrongPhase));
    shop.sale.go_to(OPENS_MS);
    assert_eq!(shop.send(&[hold(20, 1), wait(9, 1)]), ["not_open", "waiting"]);
    assert_eq!(shop.summary().obstacle, Some(ListObstacle::AwaitsBeacon));
    assert_eq!(shop.sale.observed.ledger.undrawn_raffles(), 1);
    shop.apply(value());
    assert_eq!(shop.sale.observed.ledger.undrawn_raffles(), 0);
    assert_eq!(shop.send(&[hold(20, 1)]), ["insufficient"]);
    assert_eq!((shop.steps(), shop.ahead(9)), (vec![(shop.drawn(1..9)[0], Offered)], Some(7)));
    let view = shop.sale.all_draws().remove(0);
    assert_eq!((view.listed_ms, view.beacon_value), (OPENS_MS - MINUTE, Some(item.value)));
}

#[test]
fn a_trial_a_forgetting_and_a_calling_off_end_only_their_own_carts() {
    let mut shop = ListShop::new(&raffle_of(1));
    let testers = vec![UserId(1), UserId(2)];
    steer(&mut shop, &SteerAction::BeginTrial { testers, wait_ms: 0, length_ms: 60_000 });
    shop.send(&crowd(1..5));
    steer(&mut shop, &SteerAction::EndTrial);
    assert_eq!(shop.steps(), [(1, Offered), (2, Lost)]);

    assert_eq!(shop.read::<WaitingCartView>(DropSubject::CartsOfUser, 3)[0].cart, "3");
    let before = shop.events.len();
    shop.apply(vec![Batch::ForgetUser(vec![3])]);
    assert_eq!((shop.steps(), shop.events[before].1.note()), (vec![(3, Forgotten)], None));
    steer(&mut shop, &SteerAction::CallOff);
    assert_eq!((shop.steps(), shop.send(&[wait(5, 1)])), (vec![(4, CalledOff)], vec!["closed"]));
}

#[test]
fn after_a_catch_up_no_cart_gets_a_second_offer_or_one_that_it_has_given_up() {
    let mut shop = ListShop::new(&raffle_of(1));
    shop.apply(vec![Batch::RecordCatalogue(vec![0])]);
    let promised = shop.sale.all_draws()[0].commitment;
    let mut early = ListShop::new(&raffle_of(1));
    early.sale.observed = shop.sale.observed.restored();
    assert_ne!(early.sale.all_draws()[0].commitment, promised);

    shop.go_to(OPENS_MS);
    shop.send(&crowd(1..6));
    let mut restored = shop.sale.observed.restored();
    let before = shop.events.len();
    shop.send(&[release(1), release(3), wait(4, 2)]);
    take_over(&mut restored, &runs_of(&shop.events[before..]));
    shop.sale.observed = restored;
    shop.steps();
    shop.apply(vec![Batch::Resume(vec![ResumeItem::new(50, true, true)])]);
    assert_eq!(shop.summary().carts, 1);
    shop.send(&[release(2)]);
    assert_eq!(shop.steps(), [(5, Offered)]);
}

#[test]
fn an_image_has_each_list_and_each_cart_exactly_once() {
    let mut shop = ListShop::new(&raffle_of(1));
    shop.send(&crowd(1..3));
    let image = sections(&mut shop.sale.observed.ledger);
    let at = image.iter().position(|section| section[1] == 18).unwrap();
    for kept in [&[0, 1][..], &[], &[0], &[1], &[0, 0, 1], &[0, 1, 1]] {
        let own: Vec<_> = kept.iter().map(|nth| image[at + nth].clone()).collect();
        let changed = [&image[..at], &own, &image[at + 2..]].concat();
        assert_eq!(load(&changed, 1).is_ok(), kept == [0, 1], "{kept:?}");
    }
}

#[test]
fn an_image_with_any_wrong_byte_in_its_lists_is_refused_or_goes_on_working() {
    let mut shop = ListShop::new(&raffle_of(1));
    shop.send(&crowd(1..4));
    shop.apply(vec![Batch::ForgetUser(vec![3])]);
    let image = sections(&mut shop.sale.observed.ledger);
    let own = (0..image.len()).filter(|nth| (18..=20).contains(&image[*nth][1]));
    let mut loaded = 0;
    for (nth, at) in own.flat_map(|nth| (12..image[nth].len()).map(move |at| (nth, at))) {
        let mut changed = image.clone();
        let section = &mut changed[nth];
        section[at] ^= 1;
        let checksum = crc32fast::hash(&[&section[..8], &section[12..]].concat());
        section[8..12].copy_from_slice(&checksum.to_le_bytes());
        let Ok(mut ledger) = load(&changed, 1) else { continue };
        loaded += 1;
        for proposer_time_ms in [OPENS_MS, OPENS_MS + HOUR] {
            let batches = batches_of(&[wait(1, 2), wait(4, 1)]);
            let entry = EntryPayload { proposer_term: 1, proposer_time_ms, grace_ms: 0, batches };
            ledger
                .apply(ledger.index() + 1, 1, &entry.encode_as(FORMAT), &mut DiscardEffects)
                .unwrap();
        }
        assert!(!ledger.has_waiting_carts(), "byte {at} of section {nth}");
    }
    assert!(loaded > 0);
}

#[test]
fn a_long_list_needs_no_records_and_its_work_is_spread_over_entries() {
    const CARTS: usize = RANKED_CARTS_PER_ENTRY + 100;
    const UNITS: usize = 1100;
    let mut shop = ListShop::new(&with_second(raffle_of(1), UNITS as u64, None));
    let users = 0..CARTS as u64;
    let carts: Vec<_> = users.clone().map(|it| SentCart { product: 2, ..wait(it, 1) }).collect();
    assert_eq!(shop.send(&carts), ["waiting"; CARTS]);
    shop.go_to(OPENS_MS);
    assert_eq!((shop.steps().len(), shop.summary().obstacle), (0, Some(ListObstacle::Drawing)));
    shop.go_to(OPENS_MS);
    assert_eq!((shop.steps().len(), shop.summary().obstacle), (500, Some(ListObstacle::HeldUp)));
    let drawn = shop.drawn(users);
    assert_eq!(shop.ahead(drawn[3500]), Some(3000));

    let observed = &mut shop.sale.observed;
    let mut work = |time_ms, batches| {
        let mut events = vec![observed.apply(time_ms, batches).events];
        while observed.ledger.has_due_records() {
            events.push(observed.apply(time_ms, Vec::new()).events);
        }
        Vec::from_iter(events.iter().map(|all| all.iter().filter(|it| it.id.0 == 0).count()))
    };
    let more = Batch::RaiseLimits(vec![RaiseLimitsCommand { records_max: 5000, retention_ms: 0 }]);
    assert_eq!(work(OPENS_MS, vec![more]), [LIST_TURNS_PER_ENTRY, 600 - LIST_TURNS_PER_ENTRY]);
    let losses = work(OPENS_MS + HOUR, Vec::new());
    assert_eq!((losses[0], losses.iter().sum()), (ENDED_CARTS_PER_ENTRY, CARTS - UNITS));
}
