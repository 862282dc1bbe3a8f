//! Chooses what the buyers and the staff of a shop with drops do.

use std::ops::{Deref, DerefMut};

use sluice_ledger::command::{CommandBatch as Batch, FORMAT, PutProductCommand, SaleCommand};
use sluice_protocol::UserId;
use sluice_protocol::drops::{DropStatus, NEVER, SteerAction, SteerSaleItem};
use sluice_protocol::returns::ReturnTermsItem;
use sluice_protocol::sale::{PutSaleItem, SaleChange, SaleName};
use sluice_protocol::stock::SetStockItem;

use super::visitors::JoinedVisitor;
use crate::pair::OLDER_FORMAT;
use crate::shop::{RandomShop, SentOrder, basket, basket_items};

/// The other commands of [`RandomShop`] know the sales `a` and `b`, and so reach these drops too.
pub(super) struct DropShop {
    shop: RandomShop,
    pub(super) has_rooms: bool,
    pub(super) visitors: Vec<JoinedVisitor>,
}

impl Deref for DropShop {
    type Target = RandomShop;

    fn deref(&self) -> &RandomShop {
        &self.shop
    }
}

impl DerefMut for DropShop {
    fn deref_mut(&mut self) -> &mut RandomShop {
        &mut self.shop
    }
}

impl DropShop {
    /// Most shops have buyer keys, and some of these have the sale `a` already.
    pub(super) fn new(seed: u64) -> Self {
        println!("drops with seed {seed}");
        let shop_seed = 8 * seed + [1, 1, 1, 2, 3][seed as usize % 5];
        let records_max = if seed % 11 == 10 { 60 } else { 900 };
        let format = if seed % 3 == 2 { OLDER_FORMAT } else { FORMAT };
        let mut shop = RandomShop::with_limits(shop_seed, records_max, format);
        let unlimited = PutProductCommand { stock: Some(0), flags: 1, ..shop.put(5) };
        let mut batches = vec![Batch::PutProduct(vec![unlimited])];
        let period_ms = shop.pick(&[0, 1500, 60_000]);
        for id in 1..=5 {
            let put =
                PutProductCommand { stock: None, opens_ms: shop.pick(&[0, NEVER]), ..shop.put(id) };
            let stock = SetStockItem::new(shop.new_id().into(), id.into(), shop.pick(&[12, 60]));
            let returns = ReturnTermsItem::new(id.into(), Some(period_ms), None);
            batches.push(Batch::PutProduct(vec![put]));
            batches.extend([Batch::SetStock(vec![stock]), Batch::SetReturnTerms(vec![returns])]);
        }
        shop.pair.apply(0, batches);
        Self { shop, has_rooms: seed % 4 == 3, visitors: Vec::new() }
    }

    pub(super) fn fork(&mut self) -> Self {
        Self { shop: self.shop.fork(), visitors: self.visitors.clone(), ..*self }
    }

    /// Applies this many entries.
    pub(super) fn live(&mut self, entries: usize) {
        for _ in 0..entries {
            let later_ms =
                if self.one_in(200) { 700_000 } else { self.length_ms(&[0, 1, 10, 20, 50, 120]) };
            if self.has_rooms && self.one_in(5) {
                self.join(later_ms);
            } else {
                let batches =
                    (0..self.pick(&[1, 1, 2])).flat_map(|_| self.next_batches()).collect();
                self.pair.apply(later_ms, batches);
            }
            if self.one_in(25) {
                self.pair.reload();
            }
        }
        if self.pair.ledger.restore_status().is_none() {
            assert_eq!(self.pair.ledger.digest(), self.pair.backup().replay().digest());
        }
    }

    pub(super) fn drop_name(&mut self) -> SaleName {
        SaleName::new(self.pick(&["a", "a", "a", "b", "c"])).unwrap()
    }

    pub(super) fn next_batches(&mut self) -> Vec<Batch> {
        let name = self.drop_name();
        let status = self.status(name);
        let has_ended = |it: &DropStatus| {
            it.round.as_ref().is_none_or(|round| round.closes_ms < self.pair.now_ms())
        };
        let is_idle = status.as_ref().is_none_or(has_ended);
        let batches = match self.random.u32(..100) {
            _ if self.sent.is_empty() || (is_idle && self.one_in(8)) => self.change_drop(name),
            0..20 if status.is_some_and(|it| it.pause.is_some()) => {
                steer(name, &SteerAction::Resume)
            }
            0..45 if self.has_rooms => self.visit(),
            0..22 => basket(&self.small_order(), self.one_in(3)),
            22..28 => {
                vec![Batch::Reserve(vec![basket_items(&self.small_order(), false)[0].reserve])]
            }
            28..32 => self.change_cart(),
            32..35 => self.move_hold(),
            35..38 => self.pay_with_card(),
            38..41 => self.change_customer(),
            41..50 => self.change_order(),
            50..62 => self.follow_up(),
            62..67 => self.take_back(),
            67..75 => self.replace_order(),
            75..84 => self.change_drop(name),
            84..89 => self.steer_drop(name),
            89..91 => vec![self.change_sale()],
            91..93 => self.change_product(),
            _ => self.command(),
        };
        self.sent.push(batches.clone());
        batches
    }

    /// Most have one item, because the products are seldom all on sale.
    pub(super) fn small_order(&mut self) -> SentOrder {
        let mut order = self.new_order();
        order.items.truncate(self.pick(&[1, 1, 2]));
        *self.orders.last_mut().unwrap() = order.clone();
        order
    }

    fn steer_drop(&mut self, name: SaleName) -> Vec<Batch> {
        let action = match self.random.u32(..24) {
            0..5 => SteerAction::Pause { message: self.pick(&["", "Back soon"]).to_owned() },
            5 => SteerAction::CallOff,
            6 | 7 => SteerAction::EndTrial,
            8 | 9 => return vec![Batch::Sales(vec![SaleCommand::Remove(name)])],
            10 => {
                let change =
                    SaleChange { requires_ticket: Some(self.one_in(4)), ..SaleChange::default() };
                return vec![Batch::Sales(vec![SaleCommand::Put(PutSaleItem::new(name, change))])];
            }
            _ => SteerAction::BeginTrial {
                testers: (1..=self.pick(&[0, 2])).map(UserId).collect(),
                wait_ms: self.length_ms(&[0, 30]) as u32,
                length_ms: self.length_ms(&[100, 250]) as u32,
            },
        };
        steer(name, &action)
    }
}

pub(super) fn steer(name: SaleName, action: &SteerAction) -> Vec<Batch> {
    vec![Batch::SteerSale(vec![SteerSaleItem::new(name, action).unwrap()])]
}
