//! Purchases in another system. The ledger is reloaded from its image after each entry.

use sluice_ledger::command::{CommandBatch as Batch, SaleCommand, StockChangeCommand};
use sluice_ledger::settings::{COMMAND_SWEEPS_PER_ENTRY_MAX, LedgerSettings};
use sluice_protocol::basket::{ReturnItem, SaleLimitItem};
use sluice_protocol::sale::{PutSaleItem, SaleChange, SaleName, SaleProductItem};
use sluice_protocol::stock::BuyerItem;
use sluice_protocol::{Answer, ProductId, ReservationId, Status, UserId};

use crate::ledger_support::ObservedLedger;
use crate::ledger_support::commands::{put_command, reserve_command};

/// Product 1 has no stock, and product 2 has some. Each entry takes a second.
struct MovedShop(ObservedLedger);

impl MovedShop {
    fn new(records_max: u32) -> Self {
        let settings = LedgerSettings { records_max, retention_ms: 500 };
        let mut shop = Self(ObservedLedger::new(settings, 1));
        let products = vec![put_command(1, 0, 60_000), put_command(2, 9, 60_000)];
        shop.expect(Batch::PutProduct(products), Status::Done);
        shop
    }

    #[track_caller]
    fn expect(&mut self, batch: Batch, status: Status) -> Answer {
        let effects = self.0.apply(self.0.ledger.now_ms() + 1000, vec![batch]);
        assert!(
            effects.answers.iter().all(|it| it.status() == Some(status)),
            "{:?}",
            effects.answers
        );
        self.0.reload();
        effects.answers[0]
    }

    fn units(&self) -> [u64; 3] {
        [1, 2, 3].map(|user| self.0.ledger.user_units(ProductId(1), UserId(user)))
    }
}

fn import(started_ms: u64, buyers: &[(u64, u32)]) -> Batch {
    let item = |it: &(u64, u32)| BuyerItem::new(ProductId(1), UserId(it.0), it.1, started_ms);
    Batch::ImportBuyers(buyers.iter().map(item).collect())
}

fn sale_with_limit(limit: u32) -> Batch {
    let name = SaleName::new("drop").expect("the name is valid");
    let open = PutSaleItem::new(name, SaleChange { opens_ms: Some(0), ..Default::default() });
    let add = |product| SaleCommand::AddProduct(SaleProductItem::new(name, ProductId(product)));
    let limit = SaleCommand::SetLimit(SaleLimitItem::new(name, limit));
    Batch::Sales(vec![SaleCommand::Put(open), add(1), add(2), limit])
}

#[test]
fn a_later_import_replaces_an_earlier_one_in_bounded_steps() {
    let count = COMMAND_SWEEPS_PER_ENTRY_MAX as u32 + 9;
    let mut shop = MovedShop::new(count);
    let events = shop.0.events.len();
    shop.expect(import(5, &Vec::from_iter((1..=count).map(|it| (it.into(), 2)))), Status::Done);
    shop.expect(import(5, &[(0, 1)]), Status::Full);
    shop.expect(import(6, &[(1, 1), (2, 3), (2, 3)]), Status::Done);
    for started_ms in [0, 5, u64::MAX] {
        shop.expect(import(started_ms, &[(1, 2), (0, 0)]), Status::WrongPhase);
    }
    shop.expect(import(6, &[(1, u32::MAX)]), Status::Invalid);
    assert_eq!(shop.units(), [1, 3, 2]);
    for has_more in [1, 0, 0] {
        assert_eq!(shop.expect(import(6, &[(0, 0)]), Status::Done).numbers()[2], has_more);
    }
    assert_eq!((shop.units(), shop.0.ledger.buyers().count()), ([1, 3, 0], 2));
    assert_eq!(shop.0.events.len(), events);
    shop.expect(Batch::Retire(vec![1]), Status::Done);
    shop.expect(import(7, &[(1, 1)]), Status::Retired);
    assert_eq!(shop.units(), [0; 3]);
}

#[test]
fn a_limit_of_a_sale_covers_earlier_and_later_imports() {
    let [buyers, sale] = [import(5, &[(1, 1)]), sale_with_limit(1)];
    for mut batches in [vec![buyers.clone(), sale.clone()], vec![sale, buyers]] {
        let mut shop = MovedShop::new(16);
        batches.push(Batch::Reserve(vec![reserve_command(1, 2, 1, 1)]));
        let answer = shop.0.apply(2000, batches).answers.pop().unwrap();
        assert_eq!(answer.status(), Some(Status::LimitReached));
        shop.expect(Batch::Retire(vec![1]), Status::InUse);
        shop.expect(Batch::Reserve(vec![reserve_command(2, 2, 1, 1)]), Status::LimitReached);
    }
}

#[test]
fn imported_units_stay_apart_from_folded_sales() {
    let mut shop = MovedShop::new(16);
    shop.expect(sale_with_limit(3), Status::Done);
    shop.expect(import(5, &[(1, 2), (2, 1), (3, 1)]), Status::Done);
    let restock = StockChangeCommand { id: 9, product: 1, quantity: 2 };
    shop.expect(Batch::Restock(vec![restock]), Status::Done);
    shop.expect(import(6, &[(1, 1), (0, 0)]), Status::InUse);
    let reserves = vec![reserve_command(1, 1, 1, 1), reserve_command(2, 1, 2, 1)];
    shop.expect(Batch::Reserve(reserves), Status::Reserved);
    shop.expect(Batch::Confirm(vec![1, 2]), Status::Confirmed);
    shop.expect(import(6, &[(1, 3), (3, 1)]), Status::Done);
    shop.expect(import(6, &[(0, 0)]), Status::Done);
    assert_eq!(shop.units(), [3, 1, 1]);
    for (id, status) in [(7, Status::Done), (8, Status::WrongPhase)] {
        let item = ReturnItem::new(ReservationId(id), ReservationId(1), Some(UserId(1)));
        shop.expect(Batch::Return(vec![item.with_line(ProductId(1), 1, 1)]), status);
    }
    assert_eq!(shop.units(), [2, 1, 1]);
}
