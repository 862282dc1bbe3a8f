//! Errors around payments that random logs are unlikely to reach. The model checks each answer too.

use sluice_ledger::command::{
    CartTerms, CommandBatch as Batch, ConsumerGroupCommand, FORMAT, SaleCommand,
};
use sluice_ledger::settings::FORGOTTEN_PER_ENTRY_MAX;
use sluice_protocol::ban::{AddBanItem, BanTerms};
use sluice_protocol::basket::{DrawsItem, ReturnItem};
use sluice_protocol::cart::{CartStamp, cart_order_id};
use sluice_protocol::drops::OfferTier;
use sluice_protocol::group::{GroupName, GroupNameItem, GroupSettings, PutGroupItem};
use sluice_protocol::payment::{
    FAILED_PAYMENT_PREFIX, PurchaseReturnItem, Reference, RefundCause, SettleItem, UnknownCause,
};
use sluice_protocol::restore::ResumeItem;
use sluice_protocol::restore::rows::into_runs;
use sluice_protocol::returns::ReturnTermsItem;
use sluice_protocol::stock::CountItem;
use sluice_protocol::text::TextFields;
use sluice_protocol::{Answer, ProductId, ReservationId, ReservationKey, ReservationState, Status};

use super::found_bugs::{self, CAP, SHOE, commit, drop_of, name, order};
use crate::pair::LedgerAndModel;
use crate::purchases::{cart, purchase, settle};
use crate::record::{order_table, take_over};
use crate::shop::{SentOrder, basket, texts_batch};

/// The default retention time.
const DAY_MS: u64 = 86_400_000;

/// A sale of the shoe is forgotten when it is folded.
fn shop() -> LedgerAndModel {
    let mut shop = found_bugs::shop();
    shop.upgrade(FORMAT);
    shop.apply(
        0,
        vec![Batch::SetReturnTerms(vec![ReturnTermsItem::new(SHOE.into(), Some(0), None)])],
    );
    shop
}

fn hold(shop: &mut LedgerAndModel, item: (u64, u32)) -> Option<Reference> {
    let order = purchase("cart", 7, item);
    let terms = CartTerms::new(CartStamp::None, 7).as_purchase();
    shop.apply(0, cart(&order, terms, false))[0].reference_in(order.id.into())
}

fn pay(reference: Reference) -> Vec<Batch> {
    settle(SettleItem::new(reference, false), "pay", &[])
}

#[track_caller]
fn assert_refund(answer: Answer, cause: RefundCause) {
    assert_eq!(answer, Answer::refund(answer.as_of(), answer.sequence(), cause, false));
}

#[test]
fn a_sale_that_is_forgotten_before_the_hold_of_its_reference_is_not_refunded() {
    let shop = &mut shop();
    shop.apply(0, vec![Batch::Resolve((1..).take(FORGOTTEN_PER_ENTRY_MAX).collect())]);
    let reference = hold(shop, (SHOE, 1)).unwrap();
    hold(shop, (0, 0));
    assert_eq!(shop.apply(0, pay(reference))[0].status(), Some(Status::Confirmed));
    shop.apply(DAY_MS, Vec::new());
    let answer = shop.apply(0, pay(reference))[0];
    assert_eq!(answer, Answer::payment_unknown(answer.as_of(), UnknownCause::Evicted));
}

#[test]
fn no_other_use_of_its_order_number_hides_a_failed_payment() {
    let shop = &mut shop();
    let reference = hold(shop, (CAP, 1)).unwrap();
    shop.apply(0, pay(reference));
    let id = format!("{FAILED_PAYMENT_PREFIX}{reference}");
    let line = ReturnItem::new(ReservationKey::from(&id[..]).id(), ReservationId(0), None);
    let failure = PurchaseReturnItem::new(line.with_line(ProductId(0), 0, 1), reference);
    let texts = TextFields { id: id.as_bytes(), note: b"pay", ..TextFields::NONE };
    shop.apply(0, vec![texts_batch([texts]), Batch::ReturnPurchase(vec![failure])]);
    shop.apply(DAY_MS, Vec::new());
    let other = shop.apply(0, basket(&purchase("cart", 7, (SHOE, 1)), false))[0];
    assert_eq!(other.status(), Some(Status::Reserved));
    assert!(shop.apply(0, pay(reference))[0].has_failed_payment());
}

#[test]
fn the_upgrade_changes_old_defaults_once_even_after_a_restart() {
    let shop = &mut found_bugs::shop();
    shop.upgrade(6);
    let put_group = |name, attempts_max| {
        let settings = GroupSettings { attempts_max, ..GroupSettings::default() };
        let item = PutGroupItem::new(GroupName::new(name).unwrap(), u64::MAX, &settings);
        Batch::ConsumerGroups(vec![ConsumerGroupCommand::put(&item)])
    };
    let reference = hold(shop, (CAP, 1)).unwrap();
    let ban = Batch::AddBan(vec![AddBanItem::new(7_u64.into(), BanTerms::default())]);
    shop.apply(0, vec![put_group("default", 5), put_group("chosen", 7), ban]);
    shop.reload();

    shop.upgrade(FORMAT);
    assert_refund(shop.apply(0, pay(reference))[0], RefundCause::Cancelled);
    shop.apply(0, vec![put_group("later", 5)]);
    shop.reload();
    shop.apply(0, Vec::new());
    let limits = shop.ledger.groups().iter().map(|group| group.settings().attempts_max);
    assert_eq!(Vec::from_iter(limits), [0, 7, 5]);
}

#[test]
fn a_late_payment_takes_no_part_that_a_restored_bundle_lacks() {
    let mut lost = shop();
    let shop = &mut lost.backup().restore();
    let draws = DrawsItem::new(SHOE.into(), &[(CAP.into(), 9)]).unwrap();
    lost.apply(0, vec![Batch::SetDraws(vec![draws])]);
    let reference = hold(&mut lost, (SHOE, 1)).unwrap();
    let rows = order_table(&Vec::from_iter(lost.model.events_after(0)));
    shop.apply(0, take_over(&into_runs(rows)));
    shop.apply(0, vec![Batch::Resume(vec![ResumeItem::new(0, true, true)])]);
    assert_eq!(shop.apply(1000, order(1, 1, CAP, true))[0].status(), Some(Status::Confirmed));
    let anew = settle(SettleItem::new(reference, true), "pay", &[]);
    assert_refund(shop.apply(0, anew)[0], RefundCause::SoldOut);
}

#[test]
fn the_ban_of_another_user_is_no_cause_for_the_refund_of_a_removed_drop() {
    let shop = &mut shop();
    commit(shop, "a", 0, &drop_of(shop, SHOE, 0));
    let reference = hold(shop, (SHOE, 1)).unwrap();
    shop.apply(DAY_MS / 2, Vec::new());
    shop.apply(0, vec![Batch::Sales(vec![SaleCommand::Remove(name("a"))])]);
    let terms = BanTerms { cancels_holds: true, ..BanTerms::default() };
    let ban = vec![Batch::AddBan(vec![AddBanItem::new(8_u64.into(), terms)])];
    assert_refund(shop.apply(0, [ban, pay(reference)].concat())[1], RefundCause::TooLate);
}

#[test]
fn a_count_from_before_a_return_has_its_units_after_an_older_sale_is_folded() {
    let shop = &mut shop();
    let reference = hold(shop, (SHOE, 1)).unwrap();
    shop.apply(0, pay(reference));
    // The group keeps the next sale from being folded.
    let group = GroupName::new("orders").unwrap();
    let put = PutGroupItem::new(group, u64::MAX, &GroupSettings::default());
    shop.apply(0, vec![Batch::ConsumerGroups(vec![ConsumerGroupCommand::put(&put)])]);
    shop.apply(0, order(1, 1, SHOE, true));
    let count = CountItem::new(ReservationId(3), SHOE.into(), 7, shop.now_ms() + 5);
    let line =
        ReturnItem::new(ReservationId(2), ReservationId(0), None).with_line(ProductId(0), 0, 1);
    shop.apply(10, vec![Batch::ReturnPurchase(vec![PurchaseReturnItem::new(line, reference)])]);
    shop.apply(DAY_MS, Vec::new());
    let remove = ConsumerGroupCommand::remove(&GroupNameItem::new(group));
    shop.apply(0, vec![Batch::ConsumerGroups(vec![remove])]);
    shop.apply(0, vec![Batch::SetCount(vec![count])]);
    assert_eq!(shop.ledger.product(SHOE.into()).unwrap().free, 8);
}

#[test]
fn no_request_empties_a_cart_that_was_paid_two_days_ago() {
    let mut shop = shop();
    let mut send = |later_ms, item, confirms| {
        let terms = CartTerms::new(CartStamp::SentUs(1000 * (shop.now_ms() + later_ms)), 7);
        shop.apply(later_ms, Vec::new());
        shop.apply(0, cart(&purchase("cart", 7, item), terms, confirms))[0]
    };
    send(0, (CAP, 1), false);
    send(0, (CAP, 1), true);
    assert_eq!(send(2 * DAY_MS, (0, 0), false).status(), Some(Status::AlreadyConfirmed));
}

#[test]
fn a_basket_with_the_id_of_a_folded_purchase_neither_opens_its_cart_nor_causes_a_refund() {
    for (units, status) in [(1, Status::Reserved), (99, Status::Insufficient)] {
        let shop = &mut shop();
        let reference = hold(shop, (CAP, 1)).unwrap();
        hold(shop, (0, 0));
        shop.apply(0, pay(reference));
        shop.apply(DAY_MS, Vec::new());
        let id = cart_order_id("cart", 2).id().0;
        let other =
            SentOrder { id, name: "cart#2".to_owned(), ..purchase("cart", 7, (SHOE, units)) };
        assert_eq!(shop.apply(0, basket(&other, false))[0].status(), Some(status));
        assert_eq!(hold(shop, (SHOE, 1)), None);
        assert_eq!(shop.apply(0, pay(reference))[0].state(), ReservationState::Confirmed);
        shop.apply(0, vec![Batch::ForgetPurchases(vec![1])]);
        let answer = shop.apply(0, pay(reference))[0];
        assert_eq!(answer, Answer::payment_unknown(answer.as_of(), UnknownCause::Evicted));
    }
}

#[test]
fn a_reference_stops_with_the_hundredth_further_hold() {
    let shop = &mut shop();
    let mut references = Vec::new();
    for _ in 0..=100 {
        references.extend(hold(shop, (CAP, 1)));
        hold(shop, (0, 0));
    }
    assert_refund(shop.apply(0, pay(references[0]))[0], RefundCause::TooLate);
    let second = settle(SettleItem::new(references[1], false), "other", &[]);
    assert_eq!(shop.apply(0, second)[0].status(), Some(Status::Confirmed));
}

#[test]
fn a_presale_with_a_quota_serves_no_part_of_a_late_bundle() {
    let shop = &mut shop();
    let draws = DrawsItem::new(SHOE.into(), &[(CAP.into(), 1)]).unwrap();
    shop.apply(0, vec![Batch::SetDraws(vec![draws])]);
    let reference = hold(shop, (SHOE, 1)).unwrap();
    let mut change = drop_of(shop, CAP, 5000);
    let offer = change.offers[0].1.as_mut().unwrap();
    offer.presale = Some(1);
    offer.tiers.insert(1, OfferTier { early_ms: 5000, ..OfferTier::default() });
    commit(shop, "a", 0, &change);
    assert_refund(shop.apply(1000, pay(reference))[0], RefundCause::SoldOut);
}
