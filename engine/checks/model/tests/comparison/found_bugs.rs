//! Errors of the ledger that the model has found.

use sluice_ledger::command::{
    CommandBatch as Batch, FORMAT, PutProductCommand, ReserveCommand, StockChangeCommand,
    TicketVerdict,
};
use sluice_ledger::settings::LedgerSettings;
use sluice_protocol::ban::{AddBanItem, BanTerms};
use sluice_protocol::basket::ReturnItem;
use sluice_protocol::restore::ResumeItem;
use sluice_protocol::restore::rows::into_runs;
use sluice_protocol::stock::{BuyerItem, CountItem};
use sluice_protocol::{Answer, ProductId, ReservationId, Status, UserId};

use crate::pair::LedgerAndModel;
use crate::record::{order_table, take_over};

const PRODUCT: ProductId = ProductId(1);
const USER: UserId = UserId(7);
const ORDER: ReservationId = ReservationId(1);
const RETENTION_MS: u64 = 60_000;

fn shop_with(stock: u64) -> LedgerAndModel {
    let settings = LedgerSettings { records_max: 100, retention_ms: RETENTION_MS };
    let mut shop = LedgerAndModel::new(settings, FORMAT);
    let put = PutProductCommand {
        product: PRODUCT.0,
        stock: Some(stock),
        opens_ms: 0,
        closes_ms: 0,
        per_user_limit: 5,
        hold_ms: 60_000,
        flags: 0,
    };
    shop.apply(1, vec![Batch::PutProduct(vec![put])]);
    shop
}

fn reserve() -> Batch {
    let (id, product, user, ticket) = (ORDER.0, PRODUCT.0, USER.0, TicketVerdict::Absent);
    Batch::Reserve(vec![ReserveCommand { id, product, user, quantity: 1, ticket, hold_ms: None }])
}

fn buy() -> Vec<Batch> {
    vec![reserve(), Batch::Confirm(vec![ORDER.0])]
}

fn take_back() -> Vec<Batch> {
    vec![Batch::Return(vec![ReturnItem::new(ReservationId(2), ORDER, Some(USER))])]
}

/// Takes over the last row that a sink has written for `lost`.
fn take_over_last(shop: &mut LedgerAndModel, lost: &LedgerAndModel) -> Answer {
    let mut runs = into_runs(order_table(&Vec::from_iter(lost.model.events_after(0))));
    shop.apply(1, take_over(&[runs.pop().unwrap()]))[0]
}

#[test]
fn the_refusal_of_a_row_has_the_time_of_its_entry() {
    let mut lost = shop_with(10);
    let mut shop = lost.backup().restore();
    lost.apply(1, buy());
    lost.apply(1, take_back());
    let refusal = take_over_last(&mut shop, &lost);
    assert_ne!(refusal.status(), Some(Status::Done));
    assert_eq!(refusal, refusal.with_position(shop.ledger.position()));
}

#[test]
fn a_count_sees_a_write_off_of_the_pause_behind_an_older_return() {
    let mut lost = shop_with(10);
    lost.apply(1, buy());
    let mut shop = lost.backup().restore();
    lost.apply(1, take_back());
    let count = CountItem::new(ReservationId(3), PRODUCT, 9, shop.now_ms());
    let write_off = StockChangeCommand { id: 4, product: PRODUCT.0, quantity: 3 };
    shop.apply(10, vec![Batch::WriteOff(vec![write_off])]);
    assert_eq!(take_over_last(&mut shop, &lost).status(), Some(Status::Done));
    shop.apply(1, vec![Batch::SetCount(vec![count])]);
    assert_eq!(shop.ledger.product(PRODUCT).unwrap().free, 6);
}

#[test]
fn the_end_of_a_pause_cancels_a_hold_that_a_banned_user_has_got_in_it() {
    let mut lost = shop_with(10);
    let terms = BanTerms { cancels_holds: true, ..BanTerms::default() };
    lost.apply(1, vec![Batch::AddBan(vec![AddBanItem::new(USER, terms)])]);
    let mut shop = lost.backup().restore();
    lost.apply(1, vec![Batch::RemoveBan(vec![USER.0]), reserve()]);
    assert_eq!(take_over_last(&mut shop, &lost).status(), Some(Status::Done));
    shop.apply(1, vec![Batch::Resume(vec![ResumeItem::new(0, true, true)])]);
    assert_eq!(shop.ledger.product(PRODUCT).unwrap().held, 0);
}

#[test]
fn a_sale_that_is_folded_between_two_imports_does_not_admit_the_older_one() {
    let mut shop = shop_with(1);
    let import = |started_ms| {
        vec![Batch::ImportBuyers(vec![BuyerItem::new(PRODUCT, UserId(8), 1, started_ms)])]
    };
    shop.apply(1, buy());
    assert_eq!(shop.apply(1, import(20))[0].status(), Some(Status::Done));
    shop.apply(2 * RETENTION_MS, Vec::new());
    assert_eq!(shop.apply(1, import(10))[0].status(), Some(Status::WrongPhase));
}
