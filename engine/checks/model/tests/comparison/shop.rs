//! Chooses the commands of a small shop from a seed. Most of them are valid.

use fastrand::Rng;
use sluice_ledger::command::{
    BasketCommand, CancelCommand, CommandBatch as Batch, ConsumerGroupCommand as GroupCommand,
    FORMAT, LineCommand, PoolAckCommand, PutProductCommand, ReserveCommand, SaleCommand,
    StockChangeCommand, TicketVerdict,
};
use sluice_ledger::settings::LedgerSettings;
use sluice_protocol::ban::{AddBanItem, BanTerms};
use sluice_protocol::basket::{DrawsItem, ReturnItem, SaleLimitItem};
use sluice_protocol::binding::{BindGroupItem, DestinationRecord};
use sluice_protocol::group::{
    GroupName, GroupNameItem, GroupSettings, JoinOrSeekItem, PutGroupItem,
};
use sluice_protocol::line::{LineChange, PutLineItem};
use sluice_protocol::replacement::{AcceptReplacementsItem, MoveHoldItem, ReplaceItem};
use sluice_protocol::request::PUT_FORBID_LATE_CONFIRMS;
use sluice_protocol::restore::ResumeItem;
use sluice_protocol::restore::listed::ListedHead;
use sluice_protocol::returns::ReturnTermsItem;
use sluice_protocol::sale::{PutSaleItem, SaleChange, SaleKeyItem, SaleName, SaleProductItem};
use sluice_protocol::stock::{BuyerItem, CountItem, DeliveryItem, SetStockItem};
use sluice_protocol::text::{BuyerKey, TextFields};
use sluice_protocol::ticket::KeySecret;
use sluice_protocol::tier::{PutTierItem, TierTerms};
use sluice_protocol::{ProductId, ReservationId, ReservationState};

use crate::pair::{LedgerAndModel, OLDER_FORMAT};

const USERS: u64 = 4;

/// The last basket that was sent with an id.
#[derive(Clone, Debug)]
pub(crate) struct SentOrder {
    pub(crate) id: u128,
    pub(crate) user: u64,
    /// The text of the id, or nothing.
    pub(crate) name: String,
    pub(crate) version: u16,
    pub(crate) items: Vec<(u64, u32)>,
    pub(crate) keys: Vec<BuyerKey>,
}

pub(crate) struct RandomShop {
    pub(crate) random: Rng,
    pub(crate) pair: LedgerAndModel,
    /// Whether its orders have buyer keys.
    pub(crate) has_keys: bool,
    pub(crate) orders: Vec<SentOrder>,
    /// All commands so far, each with its texts.
    pub(crate) sent: Vec<Vec<Batch>>,
    last_id: u128,
}

impl RandomShop {
    /// Some shops are often full, and some have the format of the last release.
    pub(crate) fn new(seed: u64) -> Self {
        let records_max = if seed.is_multiple_of(5) { 30 } else { 500 };
        Self::with_limits(seed, records_max, if seed % 7 < 3 { OLDER_FORMAT } else { FORMAT })
    }

    pub(crate) fn with_limits(seed: u64, records_max: u32, format: u8) -> Self {
        println!("seed {seed}");
        let retention_ms = if seed.is_multiple_of(3) { 60_000 } else { 700 };
        let pair = LedgerAndModel::new(LedgerSettings { records_max, retention_ms }, format);
        let (orders, sent) = (Vec::new(), Vec::new());
        let has_keys = !seed.is_multiple_of(2);
        let mut shop =
            Self { random: Rng::with_seed(seed), pair, has_keys, orders, sent, last_id: 0 };
        if seed.is_multiple_of(4) {
            shop.pair.apply(0, vec![Batch::RecordCatalogue(vec![0])]);
            let ban = shop.change_ban();
            shop.pair.apply(0, ban);
        }
        for product in 1..=4 {
            let put = shop.put(product);
            shop.pair.apply(0, vec![Batch::PutProduct(vec![put])]);
        }
        shop.pair.apply(0, vec![draws(4, &[(1, 1), (2, 2)])]);
        if has_keys && seed % 8 != 1 {
            shop.limit_cards();
        }
        shop
    }

    /// A copy that makes other choices from now on.
    pub(crate) fn fork(&mut self) -> Self {
        Self {
            random: self.random.fork(),
            pair: self.pair.fork(),
            orders: self.orders.clone(),
            sent: self.sent.clone(),
            ..*self
        }
    }

    /// Applies this many entries.
    pub(crate) fn live(&mut self, entries: usize) {
        for _ in 0..entries {
            let batches = self.command();
            let later_ms = self.pick(&[0, 1, 1, 5, 20, 20, 90]);
            self.pair.apply(later_ms, batches);
        }
    }

    pub(crate) fn pick<T: Copy>(&mut self, choices: &[T]) -> T {
        choices[self.random.usize(..choices.len())]
    }

    pub(crate) fn one_in(&mut self, count: u32) -> bool {
        self.random.u32(..count) == 0
    }

    /// An order that was sent, usually a recent one.
    pub(crate) fn known_order(&mut self) -> SentOrder {
        if self.orders.is_empty() {
            return self.new_order();
        }
        let window = self.pick(&[1, 3, 6, 40]).min(self.orders.len());
        self.orders[self.orders.len() - 1 - self.random.usize(..window)].clone()
    }

    pub(crate) fn new_order(&mut self) -> SentOrder {
        let items = (0..self.random.u32(1..=3)).map(|_| self.item()).collect();
        let id = self.new_id();
        let name = if id.is_multiple_of(3) { "order" } else { "" }.to_owned();
        let order = SentOrder { id, name, user: self.user(), version: 1, items, keys: self.keys() };
        self.orders.push(order.clone());
        order
    }

    pub(crate) fn item(&mut self) -> (u64, u32) {
        (self.product(), self.pick(&[1, 1, 1, 2, 3]))
    }

    pub(crate) fn count(&mut self, product: u64) -> Batch {
        let (id, now_ms) = (self.new_id(), self.pair.now_ms());
        let taken_ms = self.pick(&[0, 0, now_ms - 10, now_ms - 100]);
        let units = self.pick(&[0, 0, 2, 20, 20]);
        Batch::SetCount(vec![CountItem::new(id.into(), product.into(), units, taken_ms)])
    }

    pub(crate) fn command(&mut self) -> Vec<Batch> {
        let batches = match self.random.u32(..110) {
            0..18 => basket(&self.new_order(), self.one_in(4)),
            18..24 => self.change_order(),
            24..36 => self.follow_up(),
            36..38 => self.move_hold(),
            38..43 => self.take_back(),
            43..48 => self.replace_order(),
            48..54 => vec![self.change_stock()],
            54..62 => self.change_product(),
            62..69 => vec![self.change_sale()],
            69..72 => self.change_ban(),
            72..79 => self.import(),
            79..90 => vec![self.change_group()],
            90..92 => vec![Batch::RecordCatalogue(vec![0])],
            92 => self.try_restore_commands(),
            93..99 => self.change_customer(),
            99..103 => self.pay_with_card(),
            _ if self.one_in(3) => self.change_cart(),
            _ if self.sent.is_empty() => Vec::new(),
            _ => self.sent[self.random.usize(..self.sent.len())].clone(),
        };
        self.sent.push(batches.clone());
        batches
    }

    /// Half of the ids have a time.
    pub(crate) fn new_id(&mut self) -> u128 {
        self.last_id += 1;
        self.pick(&[self.last_id, ReservationId::with_time(self.pair.now_ms(), self.last_id).0])
    }

    pub(crate) fn user(&mut self) -> u64 {
        self.random.u64(..USERS)
    }

    /// Usually a product that exists.
    fn product(&mut self) -> u64 {
        let products: Vec<u64> = self.pair.model.state().products().keys().copied().collect();
        if self.one_in(50) { self.pick(&[0, 9]) } else { self.pick(&products) }
    }

    pub(crate) fn change_order(&mut self) -> Vec<Batch> {
        let mut order = self.known_order();
        order.version += self.pick(&[0, 1, 1, 2]);
        if self.one_in(3) {
            order.keys = self.keys();
        }
        match self.random.u32(..3) {
            0 => order.items.push(self.item()),
            1 => order.items[0] = self.item(),
            _ => order.items.truncate(1),
        }
        self.orders.push(order.clone());
        basket(&order, self.one_in(6))
    }

    pub(crate) fn follow_up(&mut self) -> Vec<Batch> {
        let SentOrder { id, version, .. } = self.known_order();
        vec![match self.random.u32(..10) {
            0..4 => return self.with_keys(Batch::Confirm(vec![id])),
            4..6 => return self.with_keys(Batch::ConfirmVersion(vec![(id, version)])),
            6 => Batch::Cancel(vec![CancelCommand { id, reason: 1 }]),
            7 => Batch::Resolve(vec![self.pick(&[id, self.last_id + 1])]),
            _ => Batch::Extend(vec![(id, self.pair.now_ms() + self.pick(&[200, 300]))]),
        }]
    }

    /// A shop usually knows the keys of an order only at its payment.
    pub(crate) fn pay_with_card(&mut self) -> Vec<Batch> {
        let items = vec![self.item()];
        let order = SentOrder { keys: Vec::new(), items, ..self.new_order() };
        [basket(&order, false), self.with_keys(Batch::Confirm(vec![order.id]))].concat()
    }

    pub(crate) fn take_back(&mut self) -> Vec<Batch> {
        let (order, id) = (self.known_order(), self.new_id());
        let shared = ReturnItem::new(id.into(), order.id.into(), Some(order.user.into()));
        let shared = shared.with_terms(self.one_in(3), self.one_in(4));
        let items = match self.random.u32(..3) {
            0 => vec![(0, 0)],
            1 => self.part_and_others(&order),
            _ => order.items,
        };
        let line =
            |&(product, units): &_| shared.with_line(ProductId(product), units, items.len() as u8);
        vec![Batch::Return(items.iter().map(line).collect())]
    }

    /// The first product of an order or one on which it draws, at times after its last product.
    fn part_and_others(&mut self, order: &SentOrder) -> Vec<(u64, u32)> {
        let first = order.items[0].0;
        let product = self.pair.model.state().products().get(&first);
        let parts = product.into_iter().flat_map(|product| product.draws()).map(|draw| draw.0);
        let choices: Vec<u64> = parts.chain([first]).collect();
        let other = order.items.last().filter(|_| self.one_in(2)).map(|item| (item.0, 1));
        other.into_iter().chain([(self.pick(&choices), 1)]).collect()
    }

    pub(crate) fn move_hold(&mut self) -> Vec<Batch> {
        let order = if self.one_in(2) { self.known_order() } else { self.new_order() };
        let user = self.user();
        let item = MoveHoldItem::new(order.id.into(), order.user.into(), user.into());
        let mut batches = basket(&order, false);
        batches.push(Batch::MoveHold(vec![item]));
        self.orders.push(SentOrder { user, version: order.version + 1, ..order });
        batches
    }

    /// Usually it pays the order, and lets all groups accept first.
    pub(crate) fn replace_order(&mut self) -> Vec<Batch> {
        let old = self.known_order();
        let new = self.new_order();
        let is_transfer = self.one_in(2);
        let owner = self.one_in(3).then_some(old.user.into());
        let shared = ReturnItem::new(new.id.into(), old.id.into(), owner)
            .with_terms(self.one_in(if is_transfer { 30 } else { 4 }), self.one_in(4));
        let back = match self.random.u32(..3) {
            0 => vec![(0, 0)],
            1 => self.part_and_others(&old),
            _ => old.items.clone(),
        };
        let wanted = if is_transfer && !self.one_in(30) { &[][..] } else { &new.items[..] };
        let is_after_closing = self.one_in(2);
        let item = |(nth, &(product, units)): (usize, &(u64, u32))| {
            let line = shared.with_line(product.into(), units, (back.len() + wanted.len()) as u8);
            let item = match is_transfer {
                true => ReplaceItem::transfer(line, new.user.into()),
                false => ReplaceItem::exchange(line, is_after_closing),
            };
            if nth < back.len() { item } else { item.for_new_order() }
        };
        let replace =
            Batch::ReplaceOrder(back.iter().chain(wanted).enumerate().map(item).collect());
        let names: Vec<_> = self.pair.ledger.groups().iter().map(|group| group.name()).collect();
        let accept = |name| AcceptReplacementsItem::new(name, !self.one_in(10));
        let accept = Batch::AcceptReplacements(names.into_iter().map(accept).collect());
        let keys = if is_transfer && !self.one_in(30) { &[][..] } else { &new.keys[..] };
        let mut texts = vec![TextFields::NONE; replace.len()];
        texts[0].keys = keys;
        vec![Batch::Confirm(vec![old.id]), accept, texts_batch(texts), replace]
    }

    pub(crate) fn change_stock(&mut self) -> Batch {
        let (id, product, quantity) = (self.new_id(), self.product(), self.random.u32(..9));
        let target = SetStockItem::new(id.into(), product.into(), self.pick(&[2, 12, 40, 40]));
        match self.random.u32(..14) {
            10.. => Batch::SetStock(vec![target]),
            // Few ids and quantities, so that deliveries are repeated.
            3 if quantity < 7 => {
                let item = DeliveryItem::new((id % 3).into(), product.into(), quantity % 3);
                Batch::Deliver(vec![item.preview(), item])
            }
            0..4 => Batch::Restock(vec![StockChangeCommand { id, product, quantity }]),
            4..7 => Batch::WriteOff(vec![StockChangeCommand { id, product, quantity }]),
            _ => self.count(product),
        }
    }

    pub(crate) fn put(&mut self, product: u64) -> PutProductCommand {
        PutProductCommand {
            product,
            stock: Some(self.pick(&[4, 12, 40])),
            opens_ms: 0,
            closes_ms: 0,
            per_user_limit: self.pick(&[0, 6, 20]),
            hold_ms: self.pick(&[120, 200, 300]),
            flags: if self.one_in(8) { PUT_FORBID_LATE_CONFIRMS as u8 } else { 0 },
        }
    }

    pub(crate) fn change_product(&mut self) -> Vec<Batch> {
        let (product, now_ms) = (self.product(), self.pair.now_ms());
        let named = texts_batch([TextFields { product: b"sku", ..TextFields::NONE }]);
        vec![match self.random.u32(..16) {
            0..2 => Batch::PutProduct(vec![PutProductCommand { stock: None, ..self.put(product) }]),
            2 => Batch::PutProduct(vec![PutProductCommand {
                stock: Some(0),
                flags: 1,
                ..self.put(5)
            }]),
            3..5 => return vec![named, Batch::ReuseName(vec![(self.put(0), 0)])],
            5..7 => Batch::Retire(Vec::from_iter(self.pair.model.state().find_name(b"sku"))),
            7 => Batch::Retire(vec![product]),
            8 => Batch::Seal(vec![product]),
            9..11 => {
                draws(product, &Vec::from_iter((0..self.random.u32(..3)).map(|_| self.item())))
            }
            11..14 => {
                let terms = TierTerms {
                    early_ms: 0,
                    per_user_limit: self.pick(&[0, 3]),
                    set_aside: self.random.u64(..6),
                    set_aside_until_ms: now_ms + self.pick(&[500, 9000]),
                };
                Batch::PutTier(vec![PutTierItem::new(product.into(), self.pick(&[1, 2]), terms)])
            }
            _ => {
                let period_ms = self.pick(&[None, Some(0), Some(0), Some(9000)]);
                let allows = self.pick(&[None, Some(true), Some(false)]);
                Batch::SetReturnTerms(vec![ReturnTermsItem::new(product.into(), period_ms, allows)])
            }
        }]
    }

    pub(crate) fn change_sale(&mut self) -> Batch {
        let name = SaleName::new(self.pick(&["a", "a", "b"])).unwrap();
        let member = SaleProductItem::new(name, self.product().into());
        let key = SaleKeyItem::new(name, self.pick(&[1, 2]), KeySecret([self.pick(&[1, 2]); 32]));
        let open = SaleChange { opens_ms: Some(0), closes_ms: Some(0), ..SaleChange::default() };
        Batch::Sales(vec![match self.random.u32(..20) {
            0..5 => SaleCommand::Put(PutSaleItem::new(name, open)),
            5..9 => SaleCommand::AddProduct(member),
            9..12 => SaleCommand::RemoveProduct(member),
            12..14 => SaleCommand::SetLimit(SaleLimitItem::new(name, self.pick(&[0, 9, 30]))),
            14 => SaleCommand::AddKey(key),
            15 => SaleCommand::RemoveKey(key),
            16 => SaleCommand::Close(name),
            17 => SaleCommand::Remove(name),
            18 => return Batch::Lines(vec![LineCommand::Remove(name)]),
            _ => {
                let change = LineChange { rate_per_minute: Some(60), ..LineChange::default() };
                let put = PutLineItem::new(name, change, KeySecret([1; 32]), KeySecret([2; 32]));
                return Batch::Lines(vec![LineCommand::Put(put)]);
            }
        }])
    }

    pub(crate) fn change_ban(&mut self) -> Vec<Batch> {
        let (user, now_ms) = (self.user(), self.pair.now_ms());
        if self.one_in(2) {
            return vec![Batch::RemoveBan(vec![user])];
        }
        let until_ms = self.pick(&[0, now_ms + 90, now_ms + 5000]);
        let terms = BanTerms { until_ms, reason: 2, cancels_holds: self.one_in(2) };
        let texts = TextFields { user: user_name(user), ..TextFields::NONE };
        vec![texts_batch([texts]), Batch::AddBan(vec![AddBanItem::new(user.into(), terms)])]
    }

    /// Only a product without unsold units allows an import, so some count it first.
    pub(crate) fn import(&mut self) -> Vec<Batch> {
        let (product, now_ms) =
            (if self.one_in(4) { self.product() } else { 3 }, self.pair.now_ms());
        let started_ms = self.pick(&[now_ms, now_ms, now_ms - 300, now_ms - 2000, now_ms + 999, 0]);
        let mut items = Vec::new();
        for _ in 0..self.random.u32(1..4) {
            let units = self.pick(&[0, 0, 1, 2, 3, 9, u32::MAX]);
            items.push(BuyerItem::new(product.into(), self.user().into(), units, started_ms));
        }
        let count = CountItem::new(self.new_id().into(), product.into(), 0, 0);
        let count = self.one_in(3).then(|| Batch::SetCount(vec![count]));
        count.into_iter().chain([Batch::ImportBuyers(items)]).collect()
    }

    pub(crate) fn change_group(&mut self) -> Batch {
        let name = GroupName::new(self.pick(&["a", "b"])).unwrap();
        let settings = GroupSettings {
            admission_lag_max: self.pick(&[0, 0, 25]),
            backlog_max: self.pick(&[0, 5, 5]),
            ..GroupSettings::default()
        };
        let put = PutGroupItem::new(name, self.pick(&[0, u64::MAX]), &settings);
        let destination = DestinationRecord::new(self.random.u64(1..4), "table");
        let bind = BindGroupItem::new(name, self.random.u64(..2), destination);
        Batch::ConsumerGroups(vec![match self.random.u32(..20) {
            0..3 => return Batch::CreatePool(vec![(&put).into()]),
            3..11 => return Batch::AckEvents((0..3).map(|_| self.pool_ack()).collect()),
            11..14 => return Batch::BindGroup(vec![self.pick(&[bind, bind.if_idle()])]),
            14 => GroupCommand::put(&put),
            15..17 => GroupCommand::join(&JoinOrSeekItem::new(name, 5)),
            17 => GroupCommand::seek(&JoinOrSeekItem::new(name, self.sequence())),
            _ => GroupCommand::remove(&GroupNameItem::new(name)),
        }])
    }

    fn pool_ack(&mut self) -> PoolAckCommand {
        let groups = self.pair.ledger.groups().iter().map(|group| (group.id(), group.epoch()));
        let groups: Vec<_> = groups.chain([(99, 0)]).collect();
        let (group_id, epoch) = self.pick(&groups);
        let mut bounds = [(); 3].map(|()| self.sequence());
        bounds.sort_unstable();
        let [after, sequence, last] = bounds;
        let (after, last) = self.pick(&[(after, last), (after, last), (0, last), (0, 0)]);
        // A leader names an event in the range, or none.
        let sequence = if after < sequence || last == 0 { sequence } else { 0 };
        let last = if self.one_in(20) { u64::MAX } else { last };
        let epoch = if self.one_in(10) { epoch + 1 } else { epoch };
        PoolAckCommand { group_id, epoch, sequence, after, last }
    }

    /// The sequence of one of the last events.
    fn sequence(&mut self) -> u64 {
        let events = self.pair.model.events_after(0);
        events[self.random.usize(events.len().saturating_sub(30)..events.len())].0.sequence
    }

    fn try_restore_commands(&mut self) -> Vec<Batch> {
        let order =
            ListedHead::new(self.new_id().into(), 1_u64.into(), ReservationState::Confirmed);
        let sale = Batch::TakeOver(order.items(&[(ProductId(1), 1, false)]));
        vec![Batch::Resume(vec![ResumeItem::new(0, false, false)]), sale]
    }
}

/// Gives one entry of texts to each command of the next batch.
pub(crate) fn texts_batch<'a>(texts: impl IntoIterator<Item = TextFields<'a>>) -> Batch {
    let mut bytes = Vec::new();
    texts.into_iter().for_each(|texts| texts.encode(&mut bytes));
    Batch::Texts(bytes)
}

/// The texts of the first item of an order.
pub(crate) fn order_texts(order: &SentOrder) -> TextFields<'_> {
    let id = order.name.as_bytes();
    let note: &[u8] = if id.is_empty() || order.items.len() == 2 { b"" } else { b"note" };
    TextFields { id, note, user: user_name(order.user), keys: &order.keys, ..TextFields::NONE }
}

pub(crate) fn user_name(user: u64) -> &'static [u8] {
    if user == 1 { b"ada" } else { b"" }
}

pub(crate) fn basket(order: &SentOrder, confirms: bool) -> Vec<Batch> {
    vec![run_texts(order), Batch::Basket(basket_items(order, confirms))]
}

pub(crate) fn basket_items(order: &SentOrder, confirms: bool) -> Vec<BasketCommand> {
    let SentOrder { id, user, version, ref items, .. } = *order;
    let line = |&(product, quantity): &(u64, u32)| {
        let ticket = if user == 2 { TicketVerdict::Valid(1) } else { TicketVerdict::Absent };
        let reserve = ReserveCommand { id, product, user, quantity, ticket, hold_ms: None };
        BasketCommand { reserve, hold_ms: 0, version, item_count: items.len() as u8, confirms }
    };
    items.iter().map(line).collect()
}

pub(crate) fn run_texts(order: &SentOrder) -> Batch {
    let texts = [order_texts(order)].into_iter().chain(std::iter::repeat(TextFields::NONE));
    texts_batch(texts.take(order.items.len()))
}

fn draws(product: u64, sources: &[(u64, u32)]) -> Batch {
    let sources: Vec<_> = sources.iter().map(|(id, units)| (ProductId(*id), *units)).collect();
    Batch::SetDraws(vec![DrawsItem::new(product.into(), &sources).unwrap()])
}
