//! A random shop with baskets, changes, draws, returns and limited sales.
//!
//! Most commands refer to earlier ones, so a seed chooses them one by one.

use sluice_ledger::command::{
    BasketCommand, CancelCommand, CommandBatch as Batch, PutProductCommand, RaiseLimitsCommand,
    ReserveCommand, SaleCommand, StockChangeCommand, TicketVerdict,
};
use sluice_model::model::FIRST_NAMED_PRODUCT;
use sluice_protocol::ban::{AddBanItem, BanTerms};
use sluice_protocol::basket::{DrawsItem, OrderLink, ReturnItem, SaleLimitItem, line_id};
use sluice_protocol::group::GroupSettings;
use sluice_protocol::limits::{BASKET_VERSION_MAX, QUANTITY_MAX};
use sluice_protocol::returns::ReturnTermsItem;
use sluice_protocol::sale::{PutSaleItem, SaleChange, SaleName, SaleProductItem};
use sluice_protocol::stock::CountItem;
use sluice_protocol::text::{TextFields, TraceParent};
use sluice_protocol::tier::{PutTierItem, TierTerms};
use sluice_protocol::{ProductId, ReservationId, ReservationState, UserId};

use super::commands::{put_command, put_group, remove_group, reserve_command, texts_batch};
use super::model_comparison::{ModelComparison, ModelStep, PagedLookup, SETTINGS, USERS};

/// At first, 1 to 3 are in one sale and 5 in another. 3 draws on 1, and 4 on 1 and 5.
const PRODUCTS: [u64; 7] = [1, 2, 3, 4, 5, UNLIMITED, NAMED];
const UNLIMITED: u64 = 6;
const NAMED: u64 = FIRST_NAMED_PRODUCT + 6;

/// The last basket that was sent with an id.
#[derive(Clone, Debug)]
struct SentOrder {
    id: u128,
    user: u64,
    version: u16,
    items: Vec<(u64, u32)>,
}

pub(crate) struct RandomShop {
    random: u64,
    pub(crate) comparison: ModelComparison,
    orders: Vec<SentOrder>,
    /// All commands so far, each with its texts.
    sent: Vec<Vec<Batch>>,
    last_id: u128,
}

impl RandomShop {
    pub(crate) fn new(seed: u64) -> Self {
        let (comparison, orders, sent) = (ModelComparison::new(), Vec::new(), Vec::new());
        let mut shop = Self { random: seed, comparison, orders, sent, last_id: 0 };
        let limits =
            RaiseLimitsCommand { records_max: shop.pick(&[30, 500, 500]), retention_ms: 0 };
        let mut batches = vec![Batch::RaiseLimits(vec![limits])];
        for product in PRODUCTS {
            let stock = if product == UNLIMITED { 0 } else { shop.pick(&[4, 12, 40]) };
            let put = PutProductCommand { stock: Some(stock), ..shop.terms(product) };
            batches.extend([texts_batch([name_of(product)]), Batch::PutProduct(vec![put])]);
        }
        let open = SaleChange { opens_ms: Some(0), ..SaleChange::default() };
        for (name, product) in [(sale(0), 1), (sale(0), 2), (sale(0), 3), (sale(1), 5)] {
            batches.push(Batch::Sales(vec![
                SaleCommand::Put(PutSaleItem::new(name, open)),
                SaleCommand::AddProduct(SaleProductItem::new(name, ProductId(product))),
                SaleCommand::SetLimit(SaleLimitItem::new(name, shop.pick(&[0, 6, 15]))),
            ]));
        }
        batches.extend([draws(3, &[(1, 1)]), draws(4, &[(5, 2), (1, 1)])]);
        batches.extend(PRODUCTS.map(|product| shop.return_terms(product)));
        shop.apply(&ModelStep::Entry(0, batches));
        shop
    }

    /// A linear congruential generator, with the constants of Knuth's MMIX.
    fn below(&mut self, end: u64) -> u64 {
        let product = self.random.wrapping_mul(6_364_136_223_846_793_005);
        self.random = product.wrapping_add(1_442_695_040_888_963_407);
        (self.random >> 33) % end
    }

    fn one_in(&mut self, count: u64) -> bool {
        self.below(count) == 0
    }

    pub(crate) fn pick<T: Copy>(&mut self, choices: &[T]) -> T {
        choices[self.below(choices.len() as u64) as usize]
    }

    /// The usual value, or rarely one of the others.
    fn mostly<T: Copy>(&mut self, usual: T, others: &[T]) -> T {
        if self.one_in(40) { self.pick(others) } else { usual }
    }

    /// A position in a list, usually near its end.
    fn recent(&mut self, len: usize) -> usize {
        let window = self.pick(&[1, 3, 6, len]).min(len);
        len - 1 - self.below(window as u64) as usize
    }

    fn now_ms(&self) -> u64 {
        self.comparison.model().state().now_ms()
    }

    fn product(&mut self) -> u64 {
        let product = self.pick(&PRODUCTS);
        self.mostly(product, &[0, 9, 9])
    }

    fn item(&mut self) -> (u64, u32) {
        let quantity = self.pick(&[1, 1, 1, 2, 3]);
        (self.product(), self.mostly(quantity, &[0, 9, QUANTITY_MAX]))
    }

    /// Half of the ids have a time. A few are those of an earlier or a later line.
    fn new_id(&mut self) -> u128 {
        self.last_id += 1;
        let timed = ReservationId::with_time(self.now_ms(), self.last_id).0;
        let id = self.pick(&[self.last_id, timed]);
        let (next, last) = (self.last_id + 1, self.orders.last().map_or(0, |order| order.id));
        let lines = [(next, 1, 2), (last, 1, 1), (last, 1, 2), (last, 2, 1), (last, 2, 2)];
        self.mostly(id, &lines.map(|(id, version, line)| line_id(id.into(), version, line).0))
    }

    fn texts(&mut self, id: u128, user: u64) -> TextFields<'static> {
        let spellings: [&[u8]; 3] = [b"", b"a", b"b"];
        let id = self.mostly(spellings[(id % 3) as usize], &spellings);
        let user = self.mostly(spellings[user as usize % 3], &spellings);
        TextFields {
            id,
            user,
            note: self.pick(&spellings),
            trace: self.trace(),
            ..TextFields::NONE
        }
    }

    fn trace(&self) -> Option<&'static TraceParent> {
        static TRACES: [TraceParent; 2] =
            [TraceParent::from_wire([1; 25]), TraceParent::from_wire([2; 25])];
        TRACES.get((self.last_id % 3) as usize)
    }

    fn ticket(&mut self) -> TicketVerdict {
        use TicketVerdict::{Absent, Invalid, SingleUse, Valid};
        let ticket = self.pick(&[Absent, Absent, Valid(0), Valid(1), Valid(2), SingleUse(1)]);
        self.mostly(ticket, &[Invalid(3)])
    }

    fn new_order(&mut self) -> Vec<Batch> {
        let items = (0..=self.below(3)).map(|_| self.item()).collect();
        let order = SentOrder { id: self.new_id(), user: self.below(USERS), version: 1, items };
        self.orders.push(order.clone());
        self.basket(&order)
    }

    /// Sends another version of an order, or the same one in another form.
    fn change(&mut self) -> Vec<Batch> {
        let position = self.recent(self.orders.len());
        let mut order = self.orders[position].clone();
        order.version += self.pick(&[0, 1, 1, 1, 2]);
        match self.below(5) {
            0 => order.items.push(self.item()),
            1 => order.items[0] = self.item(),
            2 => order.items[0].1 = self.item().1,
            3 => order.items.truncate(1),
            _ => order.items.reverse(),
        }
        self.orders[position] = order.clone();
        self.basket(&order)
    }

    fn basket(&mut self, order: &SentOrder) -> Vec<Batch> {
        let (user, ticket) = (self.mostly(order.user, &[0]), self.ticket());
        let (ticket_sale, confirms) = (sale(self.pick(&[0, 0, 1])), self.one_in(5));
        let version = self.mostly(order.version, &[0, 1, BASKET_VERSION_MAX + 1]);
        // A change can arrive after a newer one.
        let version = if version > 2 && self.one_in(3) { version - 1 } else { version };
        let lines = self.mostly(order.items.len() as u8, &[0, 1, 2, 101]);
        let hold_ms = if version == 1 { self.pick(&[0, 0, 0, 0, 90, 200]) } else { 0 };
        let hold_ms = self.mostly(hold_ms, &[500]);
        let access = self.comparison.model().state().access();
        let line = |&(product, quantity): &(u64, u32)| {
            let has_ticket = access.sale_of(product).is_some_and(|it| it.name == ticket_sale);
            let ticket = if has_ticket { ticket } else { TicketVerdict::Absent };
            let reserve = reserve_command(order.id, product, user, quantity);
            let reserve = ReserveCommand { ticket, ..reserve };
            BasketCommand { reserve, hold_ms, version, item_count: lines, confirms }
        };
        let basket: Vec<_> = order.items.iter().map(line).collect();
        let batch = match basket[..] {
            [only] if version == 1 && self.one_in(2) => Batch::Reserve(vec![only.reserve]),
            _ => Batch::Basket(basket),
        };
        vec![run_texts(self.texts(order.id, user), &order.items), batch]
    }

    /// An earlier order, and its id or that of one of its lines.
    fn known_order(&mut self) -> (SentOrder, u128, TextFields<'static>) {
        let position = self.recent(self.orders.len());
        let order = self.orders[position].clone();
        let line = line_id(order.id.into(), self.pick(&[1, order.version]), self.pick(&[1, 2]));
        let id = if self.one_in(5) { line.0 } else { order.id };
        let text = if id == order.id { self.texts(id, 0).id } else { &[] };
        (order, id, TextFields { id: text, trace: self.trace(), ..TextFields::NONE })
    }

    fn follow_up(&mut self) -> Vec<Batch> {
        let (order, id, texts) = self.known_order();
        let batch = match self.below(10) {
            0..3 => Batch::Confirm(vec![id]),
            3..6 => Batch::ConfirmVersion(vec![(id, self.mostly(order.version, &[0, 1]))]),
            6 => Batch::Cancel(vec![CancelCommand { id, reason: 1 }]),
            7 => Batch::Resolve(vec![self.mostly(id, &[self.last_id])]),
            _ => Batch::Extend(vec![(id, self.now_ms() + self.pick(&[200, 300, 500]))]),
        };
        vec![texts_batch([texts]), batch]
    }

    fn take_back(&mut self) -> Vec<Batch> {
        let ((order, order_id, order_texts), id) = (self.known_order(), self.new_id());
        let user = self.mostly(order.user, &[0, 1]);
        let user = self.pick(&[None, Some(user), Some(user)]);
        let whole = ReturnItem::new(id.into(), order_id.into(), user.map(UserId));
        let whole = whole.with_terms(self.one_in(3), self.one_in(4));
        let items = match self.below(6) {
            0 | 1 => vec![(0, 0)],
            2 => vec![(order.items[0].0, 1)],
            3 => vec![(order.items[0].0, 1), self.item()],
            _ => order.items,
        };
        let lines = self.mostly(items.len() as u8, &[0, 3]);
        let mut link = Vec::new();
        if !order_texts.id.is_empty() {
            OrderLink::new(order_id.into(), 0, 0, 0, false).write(order_texts.id, &mut link);
        }
        let texts = TextFields { note: &[], order: &link, ..self.texts(id, user.unwrap_or(0)) };
        let line = |&(product, quantity): &_| whole.with_line(ProductId(product), quantity, lines);
        vec![run_texts(texts, &items), Batch::Return(items.iter().map(line).collect())]
    }

    fn terms(&mut self, product: u64) -> PutProductCommand {
        let forbids_late_confirms = u8::from(self.one_in(8)) << 6;
        PutProductCommand {
            stock: None,
            per_user_limit: self.pick(&[0, 0, 0, 4, 9]),
            flags: u8::from(product == UNLIMITED) | forbids_late_confirms,
            ..put_command(product, 0, self.pick(&[120, 200, 300]))
        }
    }

    /// The periods end before the folding, soon after it, or not within a run.
    fn return_terms(&mut self, product: u64) -> Batch {
        let retention_ms = SETTINGS.retention_ms;
        let period_ms = self.pick(&[None, Some(0), Some(0), Some(retention_ms + 300), Some(9000)]);
        let period_ms = self.mostly(period_ms, &[Some(u64::MAX)]);
        let allows = self.pick(&[None, Some(true), Some(false)]);
        Batch::SetReturnTerms(vec![ReturnTermsItem::new(product.into(), period_ms, allows)])
    }

    fn change_stock(&mut self) -> Batch {
        let (id, product, now_ms) = (self.new_id(), self.product(), self.now_ms());
        let quantity = self.below(9) as u32;
        match self.below(20) {
            0..5 => Batch::Restock(vec![StockChangeCommand { id, product, quantity }]),
            5..9 => {
                let (units, taken_ms) = (self.pick(&[0, 1, 20]), self.pick(&[0, now_ms - 100]));
                Batch::SetCount(vec![CountItem::new(id.into(), product.into(), units, taken_ms)])
            }
            9..12 => {
                let terms = TierTerms {
                    early_ms: self.pick(&[0, 50]),
                    per_user_limit: self.pick(&[0, 0, 3]),
                    set_aside: quantity.into(),
                    set_aside_until_ms: now_ms + 900,
                };
                Batch::PutTier(vec![PutTierItem::new(product.into(), self.pick(&[1, 2]), terms)])
            }
            12..14 => {
                let opens_ms = self.pick(&[0, now_ms + 100]);
                Batch::PutProduct(vec![PutProductCommand { opens_ms, ..self.terms(product) }])
            }
            14..18 => draws(product, &Vec::from_iter((0..self.below(3)).map(|_| self.item()))),
            18 => Batch::Seal(vec![product]),
            _ => Batch::Retire(vec![product]),
        }
    }

    fn change_access(&mut self) -> Batch {
        let name = sale(self.below(2));
        let member = SaleProductItem::new(name, self.product().into());
        Batch::Sales(vec![match self.below(20) {
            0..3 => SaleCommand::SetLimit(SaleLimitItem::new(name, self.pick(&[0, 3, 20, !0]))),
            3..6 => SaleCommand::AddProduct(member),
            6..8 => SaleCommand::RemoveProduct(member),
            8 => SaleCommand::Close(name),
            9..12 => SaleCommand::Open(name),
            12..14 => {
                let requires_ticket = Some(self.one_in(2));
                let change = SaleChange { requires_ticket, ..SaleChange::default() };
                SaleCommand::Put(PutSaleItem::new(name, change))
            }
            14 => {
                let settings = GroupSettings { admission_lag_max: 20, ..GroupSettings::default() };
                return Batch::ConsumerGroups(vec![put_group("orders", &settings)]);
            }
            15..18 => return Batch::ConsumerGroups(vec![remove_group("orders")]),
            _ => {
                let (until_ms, cancels_holds) = (self.now_ms() + 90, self.one_in(2));
                let terms = BanTerms { until_ms, reason: 2, cancels_holds };
                return Batch::AddBan(vec![AddBanItem::new(self.below(USERS).into(), terms)]);
            }
        }])
    }

    fn command(&mut self) -> Vec<Batch> {
        let batches = match self.below(100) {
            _ if self.orders.is_empty() => self.new_order(),
            0..20 => self.new_order(),
            20..38 => self.change(),
            38..58 => self.follow_up(),
            58..72 => self.take_back(),
            72..82 => vec![self.change_stock()],
            82..88 => vec![self.change_access()],
            88..90 => {
                let (product, lines) = (self.product(), self.below(3) as u32);
                vec![self.return_terms(product), Batch::ForgetPurchases(vec![lines])]
            }
            _ => {
                let position = self.recent(self.sent.len());
                self.sent[position].clone()
            }
        };
        self.sent.push(batches.clone());
        batches
    }

    pub(crate) fn step(&mut self) -> ModelStep {
        match self.below(40) {
            0..4 => ModelStep::Reload,
            4 => ModelStep::FreezeFor(3),
            5 => ModelStep::Outage(100),
            6 => {
                let (user, state) = (Some((self.below(USERS), "")), ReservationState::None);
                ModelStep::LookUp(PagedLookup { user, product: 0, state, limit: 5, cursor: 0 })
            }
            _ => {
                let batches = (0..=self.below(4)).flat_map(|_| self.command()).collect();
                ModelStep::Entry(self.pick(&[0, 0, 10, 10, 30, 30, 60, 200]), batches)
            }
        }
    }

    pub(crate) fn apply(&mut self, step: &ModelStep) {
        println!("{step:?}");
        self.comparison.apply_step(step);
    }
}

fn sale(number: u64) -> SaleName {
    SaleName::from([b'a' + number as u8; 32])
}

fn name_of(product: u64) -> TextFields<'static> {
    TextFields { product: if product == NAMED { b"sku" } else { b"" }, ..TextFields::NONE }
}

/// Each item names its product, and the first also has the texts of the whole.
fn run_texts(first: TextFields<'_>, items: &[(u64, u32)]) -> Batch {
    let first = TextFields { product: name_of(items[0].0).product, ..first };
    texts_batch([first].into_iter().chain(items[1..].iter().map(|item| name_of(item.0))))
}

fn draws(product: u64, sources: &[(u64, u32)]) -> Batch {
    let sources: Vec<_> = sources.iter().map(|(id, units)| (ProductId(*id), *units)).collect();
    Batch::SetDraws(Vec::from_iter(DrawsItem::new(product.into(), &sources)))
}
