//! The cost of a request depends neither on the products of its sale nor on the order in which the
//! sale was set up. These tests count the products that the ledger reads.

use sluice_ledger::Ledger;
use sluice_ledger::command::{CancelCommand, CommandBatch, SaleCommand};
use sluice_ledger::hash_key::HashKey;
use sluice_ledger::settings::LedgerSettings;
use sluice_protocol::basket::SaleLimitItem;
use sluice_protocol::limits::QUANTITY_MAX;
use sluice_protocol::request::PUT_UNLIMITED;
use sluice_protocol::sale::{PutSaleItem, SaleChange, SaleName, SaleProductItem};
use sluice_protocol::{ProductId, Status, UserId};

use crate::ledger_support::commands::{put_command, reserve_command};
use crate::ledger_support::sale_with_line::{HOLD_MS, SaleWithLine};
use crate::ledger_support::{apply_unobserved, load, sections};

/// The ids of the two sales.
const SALES: [u64; 2] = [1, 2];

/// A ledger with two sales, and the unlimited products 1, 2, …
struct TwoSales {
    ledger: Ledger,
    products: u64,
    last_id: u128,
}

fn name_of(sale: u64) -> SaleName {
    SaleName::new(&format!("sale-{sale}")).unwrap()
}

fn limit(sale: u64, units: u32) -> SaleCommand {
    SaleCommand::SetLimit(SaleLimitItem::new(name_of(sale), units))
}

fn add(sale: u64, product: u64) -> SaleCommand {
    SaleCommand::AddProduct(SaleProductItem::new(name_of(sale), ProductId(product)))
}

fn remove(sale: u64, product: u64) -> SaleCommand {
    SaleCommand::RemoveProduct(SaleProductItem::new(name_of(sale), ProductId(product)))
}

impl TwoSales {
    fn new(products: u64) -> Self {
        let ledger = Ledger::new(LedgerSettings::default(), HashKey::new(1));
        let mut shop = Self { ledger, products, last_id: 0 };
        let open = SaleChange { opens_ms: Some(0), ..SaleChange::default() };
        shop.change(SALES.map(|sale| SaleCommand::Put(PutSaleItem::new(name_of(sale), open))));
        let mut puts: Vec<_> = (1..=products).map(|id| put_command(id, 0, 60_000)).collect();
        puts.iter_mut().for_each(|put| put.flags = PUT_UNLIMITED as _);
        shop.apply(CommandBatch::PutProduct(puts));
        shop
    }

    fn apply(&mut self, batch: CommandBatch) -> Vec<Status> {
        let effects = apply_unobserved(&mut self.ledger, 1000, vec![batch]);
        effects.answers.iter().map(|answer| answer.status().unwrap()).collect()
    }

    fn change(&mut self, commands: impl IntoIterator<Item = SaleCommand>) {
        let statuses = self.apply(CommandBatch::Sales(commands.into_iter().collect()));
        assert!(statuses.iter().all(|status| *status == Status::Done), "{statuses:?}");
    }

    /// Each element is a product, a user and units.
    fn buy(&mut self, orders: impl IntoIterator<Item = (u64, u64, u32)>) -> Vec<Status> {
        let commands = orders.into_iter().map(|(product, user, units)| {
            self.last_id += 1;
            reserve_command(self.last_id, product, user, units)
        });
        let batch = CommandBatch::Reserve(commands.collect());
        self.apply(batch)
    }

    /// Compares the sums of these users with their quotas, and with what the net threads see.
    fn check_sums(&self, users: impl Iterator<Item = u64>) {
        let (ledger, keys) = (&self.ledger, self.ledger.keys().reader());
        for (user, sale) in users.flat_map(|user| SALES.map(|sale| (user, sale))) {
            let counts = |id: &ProductId| {
                ledger.sale_of(*id).is_some_and(|it| it.id == sale && it.per_user_limit() != 0)
            };
            let products = (1..=self.products).map(ProductId).filter(counts);
            let units: u64 = products.map(|id| ledger.user_units(id, UserId(user))).sum();
            assert_eq!(ledger.sale_units(sale, user), units, "user {user} in sale {sale}");
            let is_complete = ledger.products_read_by_limit(sale) == 0;
            assert_eq!(keys.may_contain_sale_buyer(sale, user), units > 0 || !is_complete);
        }
    }
}

#[test]
fn a_limit_reads_no_products_after_any_order_of_set_up() {
    const PRODUCTS: u64 = 2000;
    let all = |command: fn(u64, u64) -> SaleCommand, sale| {
        Vec::from_iter((1..=PRODUCTS).map(|product| command(sale, product)))
    };
    let orders = [
        (all(add, 1), vec![limit(1, 1)]),
        (vec![limit(1, 1)], all(add, 1)),
        (
            [all(add, 2), vec![limit(1, 1), limit(2, 1)]].concat(),
            [all(remove, 2), all(add, 1)].concat(),
        ),
    ];
    for (before_buyers, after_buyers) in orders {
        let mut shop = TwoSales::new(PRODUCTS);
        shop.change(before_buyers);
        shop.buy((1..=PRODUCTS).map(|product| (product, product, 1)));
        shop.change(after_buyers);
        assert_eq!(SALES.map(|sale| shop.ledger.products_read_by_limit(sale)), [0, 0]);
        assert_eq!(shop.buy([(1, 7, 1), (1, 0, 1)]), [Status::LimitReached, Status::Reserved]);
        shop.check_sums([7, PRODUCTS + 1].into_iter());
    }
}

#[test]
fn the_sums_are_exact_while_products_and_buyers_change_during_a_pass() {
    const USERS: u64 = 15_000;
    let mut shop = TwoSales::new(4);
    shop.buy((0..4 * USERS).map(|nth| (1 + nth % 4, nth / 4, 1 + nth as u32 % 3)));
    let changes = [
        vec![add(1, 1), add(1, 2), add(2, 3), limit(1, 99), limit(2, 99)],
        vec![remove(1, 1), add(2, 1), add(1, 4)],
        vec![remove(2, 1), add(1, 1), limit(2, 0)],
        vec![remove(1, 4), limit(2, 99)],
    ];
    let users = || (0..USERS).step_by(150);
    for (change, nth) in changes.into_iter().zip(0..) {
        shop.change(change);
        assert!(shop.ledger.has_units_to_move(), "one entry reads only a part of the quotas");
        shop.check_sums(users());
        shop.buy(users().map(|user| (1 + (user / 150 + nth) % 4, user, 2)));
        shop.check_sums(users());
        let cancel = |user| CancelCommand { id: u128::from(4 * user + nth + 1), reason: 0 };
        shop.apply(CommandBatch::Cancel(users().map(cancel).collect()));
        shop.check_sums(users());
    }
    for _ in 0..8 {
        shop.change([]);
        shop.check_sums(users());
    }
    assert!(!shop.ledger.has_units_to_move());
    assert_eq!(SALES.map(|sale| shop.ledger.products_read_by_limit(sale)), [0, 0]);
}

#[test]
fn a_sum_that_is_too_large_for_its_table_is_exact_and_slows_no_other_user() {
    let mut shop = TwoSales::new(2);
    shop.buy((0..20_000).map(|nth| (1 + nth % 2, 7, QUANTITY_MAX)));
    shop.change([add(1, 1), add(1, 2), limit(1, 1)]);
    for ids in [1..=5_000, 5_001..=20_000] {
        shop.check_sums(7..=8);
        shop.ledger = load(&sections(&mut shop.ledger), 2).unwrap();
        shop.check_sums(7..=8);
        shop.apply(CommandBatch::Cancel(ids.map(|id| CancelCommand { id, reason: 0 }).collect()));
    }
    shop.check_sums(7..=8);
}

/// The products that the lines read for a change of the sale, a late confirm, the claim of a user
/// who has reached the limit of the sale, and the steps of a closed sale.
fn reads_of_line(products: usize) -> [u64; 4] {
    fn reads<T>(sale: &mut SaleWithLine, act: impl FnOnce(&mut SaleWithLine) -> T) -> (u64, T) {
        let before = sale.observed.ledger.products_read_by_rooms();
        let result = act(sale);
        (sale.observed.ledger.products_read_by_rooms() - before, result)
    }
    let mut sale = SaleWithLine::new(10, 0);
    sale.add_products(&vec![10; products], 0);
    let (change, ()) = reads(&mut sale, |sale| sale.limit_sale(1));
    let places = sale.start_with_crowd(2);
    sale.run_wave(&places[..1]);
    sale.reserve(&places[0], 1);
    sale.wait(HOLD_MS + 250);
    sale.claim(&places[1], 1);
    let (confirm, answer) = reads(&mut sale, |sale| sale.apply(CommandBatch::Confirm(vec![1])));
    assert_eq!(answer.status(), Some(Status::Confirmed));
    let again = sale.join(places[0].user.0, 0);
    sale.run_wave(&places[1..]);
    let (claim, answer) = reads(&mut sale, |sale| sale.claim(&again, 1));
    assert_eq!(answer.status(), Some(Status::LimitReached));
    sale.change_sale(SaleChange { closes_ms: Some(sale.now_ms), ..SaleChange::default() });
    [change, confirm, claim, reads(&mut sale, |sale| sale.wait(1000)).0]
}

#[test]
fn a_line_reads_no_more_products_in_a_larger_sale() {
    assert_eq!(reads_of_line(20), reads_of_line(200));
}
