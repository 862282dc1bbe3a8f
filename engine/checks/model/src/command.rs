//! The commands that the model executes, and how an entry of the log contains them.
//!
//! Deliberately not here: their effects ([`crate::model`]).

use sluice_ledger::command::{
    ArchivedCommandBatch, ArchivedEntryPayload, ArchivedPoolAckCommand, ArchivedPutProductCommand,
    ArchivedStockChangeCommand, BasketCommand, CartCommand, PoolAckCommand, PutProductCommand,
    ReserveCommand, StockChangeCommand,
};
use sluice_protocol::ban::UserIdItem;
use sluice_protocol::basket::{DrawsItem, ReturnItem};
use sluice_protocol::payment::{PayingItem, PurchaseReturnItem, SettleItem};
use sluice_protocol::replacement::{MoveHoldItem, ReplaceItem};
use sluice_protocol::request::PUT_MUST_EXIST;
use sluice_protocol::restore::{ResumeItem, TakeOverItem};
use sluice_protocol::returns::ReturnTermsItem;
use sluice_protocol::stock::{BuyerItem, CountItem, DeliveryItem, SetStockItem};
use sluice_protocol::text::TextList;
use sluice_protocol::{Texts, UserId};
use zerocopy::{IntoBytes, transmute};

use crate::access_operation::AccessOperation;
use crate::cart_request::{cart_command, cart_runs};
use crate::checkout_request::{
    ItemRun, basket_command, basket_runs, purchase_return_command, replace_command, replace_runs,
    return_command, return_runs, split_runs,
};
use crate::group_operation::GroupOperation;
use crate::line_request::LoggedLineCommand;
use crate::log_command::{CommandKind, LogCommand, hash_of};

/// One command. Most have one answer, and those with a list of items have one for each item.
#[derive(Clone, Debug)]
#[expect(clippy::large_enum_variant, reason = "the model is written for reading, not for speed")]
pub enum ModelCommand {
    /// Reserves units.
    Reserve(ReserveCommand),
    /// Reserves a basket, or changes a hold.
    Basket(ItemRun<BasketCommand>),
    /// Holds or confirms a cart.
    Cart(ItemRun<CartCommand>),
    /// Settles a payment.
    Settle(SettleItem),
    /// Says that a payment is under way.
    AnnouncePayment(PayingItem),
    /// Takes sold units of a purchase back.
    ReturnPurchase(ItemRun<PurchaseReturnItem>),
    /// Gives the hold with this id a later deadline.
    Extend(u128, u64),
    /// Confirms a reservation.
    Confirm(u128),
    /// Confirms a reservation if it has this version.
    ConfirmVersion(u128, u16),
    /// Cancels a reservation for this reason.
    Cancel(u128, u32),
    /// Returns the outcome of an id.
    Resolve(u128),
    /// Takes sold units back.
    Return(ItemRun<ReturnItem>),
    /// Gives a hold to another user.
    MoveHold(MoveHoldItem),
    /// Exchanges or transfers sold units.
    ReplaceOrder(ItemRun<ReplaceItem>),
    /// Creates a product or changes its terms. It can name the maximum age of holds.
    Put(PutProductCommand, Option<u32>),
    /// Like a put, but gives the name of a retired product to a new one.
    ReuseName(PutProductCommand, u32),
    /// Adds stock.
    Restock(StockChangeCommand),
    /// Removes free stock.
    WriteOff(StockChangeCommand),
    /// Sets the unsold units.
    Count(CountItem),
    /// Sets the stock.
    SetStock(SetStockItem),
    /// Adds the units of a delivery.
    Deliver(DeliveryItem),
    /// Seals a product.
    Seal(u64),
    /// Retires a product.
    Retire(u64),
    /// Sets the products on which a product draws.
    SetDraws(DrawsItem),
    /// Sets the return terms of a product.
    SetReturnTerms(ReturnTermsItem),
    /// Counts a purchase in another system towards the limits.
    ImportBuyer(BuyerItem),
    /// Raises the maximum number of records, and the retention time.
    RaiseLimits(u64, u64),
    /// Forgets this many lines of purchase records.
    ForgetPurchases(u32),
    /// Changes a sale, a tier or a ban.
    Access(AccessOperation),
    /// Changes a line, or a place in it.
    Line(LoggedLineCommand),
    /// Changes a consumer group.
    Group(GroupOperation),
    /// Acknowledges events of a pool.
    AckEvents(PoolAckCommand),
    /// Gives events definitions from now on.
    RecordCatalogue,
    /// Repeats what a lost cluster has done. Each item has its texts.
    TakeOver(Vec<TakeOverItem>, Vec<Texts>),
    /// Records that the takeover is complete, or ends the pause.
    Resume(ResumeItem),
}

impl ModelCommand {
    /// The number of its answers.
    pub(crate) fn answer_count(&self) -> usize {
        match self {
            Self::Basket(run) => run.items.len(),
            Self::Cart(run) => run.items.len(),
            Self::Return(run) => run.items.len(),
            Self::ReturnPurchase(run) => run.items.len(),
            Self::ReplaceOrder(run) => run.items.len(),
            Self::TakeOver(items, _) => items.len(),
            _ => 1,
        }
    }

    /// What the answer at this position belongs to. `texts` are those of a command with one item.
    pub(crate) fn log_command(&self, position: usize, texts: &Texts) -> LogCommand {
        use CommandKind as Kind;
        let stock_change = |kind, change: &StockChangeCommand| {
            LogCommand::new(kind, change.id, [change.product, change.quantity.into()])
        };
        let command = match self {
            Self::Reserve(item) => {
                let payload = [item.product, item.user, item.quantity.into()];
                let command = LogCommand::new(Kind::Reserve, item.id, payload);
                LogCommand { duration_ms: item.hold_ms, ..command }
            }
            Self::Basket(_)
            | Self::Cart(_)
            | Self::Return(_)
            | Self::ReturnPurchase(_)
            | Self::ReplaceOrder(_)
                if position > 0 =>
            {
                LogCommand::new(Kind::LaterItem, 0, [position as u64])
            }
            Self::Basket(run) => basket_command(run),
            Self::Cart(run) => cart_command(run),
            Self::Settle(item) => hashed(Kind::Settle, item.as_bytes()),
            Self::AnnouncePayment(item) => hashed(Kind::AnnouncePayment, item.as_bytes()),
            Self::ReturnPurchase(run) => purchase_return_command(run),
            Self::Return(run) => return_command(run),
            Self::MoveHold(it) => {
                LogCommand::new(Kind::MoveHold, it.id().0, [it.from().0, it.user().0])
            }
            Self::ReplaceOrder(run) => replace_command(run),
            Self::Extend(id, deadline_ms) => LogCommand::new(Kind::Extend, *id, [*deadline_ms]),
            Self::Confirm(id) => LogCommand::new(Kind::Confirm, *id, []),
            Self::ConfirmVersion(id, version) => {
                LogCommand::new(Kind::ConfirmVersion, *id, [(*version).into()])
            }
            Self::Cancel(id, reason) => LogCommand::new(Kind::Cancel, *id, [(*reason).into()]),
            Self::Resolve(id) => LogCommand::new(Kind::Resolve, *id, []),
            Self::Put(put, age_ms) => put_command(Kind::Put, put, *age_ms),
            Self::ReuseName(put, age_ms) => put_command(Kind::ReuseName, put, Some(*age_ms)),
            Self::Restock(change) => stock_change(Kind::Restock, change),
            Self::WriteOff(change) => stock_change(Kind::WriteOff, change),
            Self::Count(item) => {
                let payload = [item.product().0, item.units().into(), item.taken_ms()];
                LogCommand::new(Kind::Count, item.id().0, payload)
            }
            Self::SetStock(item) => {
                LogCommand::new(Kind::SetStock, item.id().0, [item.product().0, item.stock()])
            }
            Self::Seal(product) => LogCommand::new(Kind::Seal, (*product).into(), []),
            Self::Retire(product) => LogCommand::new(Kind::Retire, (*product).into(), []),
            Self::Deliver(item) => hashed(Kind::Deliver, item.as_bytes()),
            Self::SetDraws(item) => hashed(Kind::SetDraws, item.as_bytes()),
            Self::SetReturnTerms(item) => hashed(Kind::SetReturnTerms, item.as_bytes()),
            Self::ImportBuyer(item) => hashed(Kind::ImportBuyer, item.as_bytes()),
            Self::RaiseLimits(records_max, retention_ms) => {
                LogCommand::new(Kind::RaiseLimits, 0, [*records_max, *retention_ms])
            }
            Self::ForgetPurchases(lines) => {
                LogCommand::new(Kind::ForgetPurchases, 0, [(*lines).into()])
            }
            Self::Access(operation) => operation.log_command(),
            Self::Line(command) => command.log_command(),
            Self::Group(operation) => operation.log_command(),
            Self::AckEvents(ack) => LogCommand::pool_ack(ack.sequence),
            Self::RecordCatalogue => LogCommand::new(Kind::RecordCatalogue, 0, []),
            Self::TakeOver(items, texts) => hashed(Kind::TakeOver, items[position].as_bytes())
                .with_texts(texts[position].fields()),
            Self::Resume(item) => hashed(Kind::Resume, item.as_bytes()),
        };
        command.with_texts(texts.fields())
    }
}

/// Returns the commands of a log entry in order. Each that has one item comes with its texts.
///
/// Each batch has its own list.
///
/// # Panics
/// If a batch of texts does not fit the batch after it.
pub(crate) fn commands_in(entry: &ArchivedEntryPayload) -> Vec<Vec<(ModelCommand, Texts)>> {
    let mut commands = Vec::new();
    let mut texts = BatchTexts(&[]);
    for batch in entry.batches.iter() {
        commands.push(decode_batch(batch, texts));
        texts =
            BatchTexts(if let ArchivedCommandBatch::Texts(bytes) = batch { bytes } else { &[] });
    }
    commands
}

fn decode_batch(batch: &ArchivedCommandBatch, texts: BatchTexts<'_>) -> Vec<(ModelCommand, Texts)> {
    use AccessOperation::{AddBan, Forget, KeyLimit, PutTier, RemoveBan, Sale};
    use ArchivedCommandBatch as Batch;
    use LoggedLineCommand::{Bind, Change, Claim, Join, JoinAtDoor, JoinOnce, Leave, Move, Wish};
    use ModelCommand as Command;
    let without_texts = |command| (command, Texts::default());
    match batch {
        Batch::Reserve(all) => texts.each(all, |it| Command::Reserve(it.into())),
        Batch::ReserveFor(all) => texts.each(all, |it| {
            Command::Reserve(ReserveCommand { hold_ms: Some(it.1.into()), ..(&it.0).into() })
        }),
        Batch::Cart(all) => decode_carts(all.iter().map(CartCommand::from), texts),
        Batch::CartWithTicketId(all) => {
            decode_carts(all.iter().map(CartCommand::with_ticket_id), texts)
        }
        Batch::Basket(all) => {
            let lines: Vec<_> = all.iter().map(BasketCommand::from).collect();
            let runs = basket_runs(&lines, &texts.decode(all.len()));
            runs.into_iter().map(Command::Basket).map(without_texts).collect()
        }
        Batch::Extend(all) => texts.each(all, |it| Command::Extend(it.0.into(), it.1.into())),
        Batch::Confirm(all) => texts.each(all, |id| Command::Confirm(id.into())),
        Batch::ConfirmVersion(all) => {
            texts.each(all, |it| Command::ConfirmVersion(it.0.into(), it.1.into()))
        }
        Batch::Cancel(all) => texts.each(all, |it| Command::Cancel(it.id.into(), it.reason.into())),
        Batch::Resolve(all) => texts.each(all, |id| Command::Resolve(id.into())),
        Batch::Return(all) => {
            let items: Vec<ReturnItem> = all.iter().map(|it| transmute!(*it)).collect();
            let runs = return_runs(&items, &texts.decode(all.len()));
            runs.into_iter().map(Command::Return).map(without_texts).collect()
        }
        Batch::Settle(all) => texts.each(all, |it| Command::Settle(transmute!(*it))),
        Batch::AnnouncePayment(all) => {
            texts.each(all, |it| Command::AnnouncePayment(transmute!(*it)))
        }
        Batch::ReturnPurchase(all) => {
            let items: Vec<PurchaseReturnItem> = all.iter().map(|it| transmute!(*it)).collect();
            let runs = split_runs(&items, &texts.decode(all.len()), PurchaseReturnItem::shared);
            runs.into_iter().map(Command::ReturnPurchase).map(without_texts).collect()
        }
        Batch::MoveHold(all) => texts.each(all, |it| Command::MoveHold(transmute!(*it))),
        Batch::ReplaceOrder(all) => {
            let items: Vec<ReplaceItem> = all.iter().map(|it| transmute!(*it)).collect();
            let runs = replace_runs(&items, &texts.decode(all.len()));
            runs.into_iter().map(Command::ReplaceOrder).map(without_texts).collect()
        }
        Batch::PutProduct(all) => texts.each(all, |it| Command::Put(put(it), None)),
        Batch::PutProductWithHoldAge(all) => {
            texts.each(all, |it| Command::Put(put(&it.0), Some(it.1.into())))
        }
        Batch::ReuseName(all) => texts.each(all, |it| Command::ReuseName(put(&it.0), it.1.into())),
        Batch::Restock(all) => texts.each(all, |it| Command::Restock(stock_change(it))),
        Batch::WriteOff(all) => texts.each(all, |it| Command::WriteOff(stock_change(it))),
        Batch::SetCount(all) => texts.each(all, |it| Command::Count(transmute!(*it))),
        Batch::SetStock(all) => texts.each(all, |it| Command::SetStock(transmute!(*it))),
        Batch::Deliver(all) => texts.each(all, |it| Command::Deliver(transmute!(*it))),
        Batch::Seal(all) => texts.each(all, |id| Command::Seal(id.into())),
        Batch::Retire(all) => texts.each(all, |id| Command::Retire(id.into())),
        Batch::SetDraws(all) => texts.each(all, |it| Command::SetDraws(transmute!(*it))),
        Batch::SetReturnTerms(all) => {
            texts.each(all, |it| Command::SetReturnTerms(transmute!(*it)))
        }
        Batch::ImportBuyers(all) => texts.each(all, |it| Command::ImportBuyer(transmute!(*it))),
        Batch::RaiseLimits(all) => texts
            .each(all, |it| Command::RaiseLimits(it.records_max.into(), it.retention_ms.into())),
        Batch::ForgetPurchases(all) => texts.each(all, |it| Command::ForgetPurchases(it.into())),
        Batch::Sales(all) => texts.each(all, |it| Command::Access(Sale(it.into()))),
        Batch::PutTier(all) => texts.each(all, |it| Command::Access(PutTier(transmute!(*it)))),
        Batch::AddBan(all) => texts.each(all, |it| Command::Access(AddBan(transmute!(*it)))),
        Batch::RemoveBan(all) => {
            texts.each(all, |id| Command::Access(RemoveBan(UserIdItem::new(UserId(id.into())))))
        }
        Batch::StageDrop(all) => {
            texts.each(all, |it| Command::Access(AccessOperation::StageDrop(transmute!(*it))))
        }
        Batch::CommitDrop(all) => {
            texts.each(all, |it| Command::Access(AccessOperation::CommitDrop(transmute!(*it))))
        }
        Batch::SteerSale(all) => {
            texts.each(all, |it| Command::Access(AccessOperation::SteerSale(transmute!(*it))))
        }
        Batch::SetKeyLimit(all) => texts.each(all, |it| Command::Access(KeyLimit(transmute!(*it)))),
        Batch::ForgetUser(all) => {
            texts.each(all, |id| Command::Access(Forget(UserIdItem::new(UserId(id.into())))))
        }
        Batch::MovePlace(all) => texts.each(all, |it| Command::Line(Move(it.into()))),
        Batch::Lines(all) => texts.each(all, |it| Command::Line(Change(it.into()))),
        Batch::JoinAtDoor(all) => texts.each(all, |it| Command::Line(JoinAtDoor(transmute!(*it)))),
        Batch::JoinLineOnce(all) => texts.each(all, |it| Command::Line(JoinOnce(transmute!(*it)))),
        Batch::JoinLine(all) => texts.each(all, |it| Command::Line(Join(transmute!(*it)))),
        Batch::Claim(all) => texts.each(all, |it| Command::Line(Claim(it.into()))),
        Batch::Wish(all) => texts.each(all, |it| Command::Line(Wish(it.into()))),
        Batch::LeaveLine(all) => texts.each(all, |it| Command::Line(Leave(it.into()))),
        Batch::BindTicket(all) => texts.each(all, |it| Command::Line(Bind(it.into()))),
        Batch::ConsumerGroups(all) => texts.each(all, |it| Command::Group(it.into())),
        Batch::AcceptReplacements(all) => {
            texts.each(all, |it| Command::Group(GroupOperation::Accept(transmute!(*it))))
        }
        Batch::BindGroup(all) => {
            texts.each(all, |it| Command::Group(GroupOperation::Bind(transmute!(*it))))
        }
        Batch::CreatePool(all) => {
            texts.each(all, |it| Command::Group(GroupOperation::create_pool(it)))
        }
        Batch::AckEvents(all) => texts.each(all, |it| Command::AckEvents(pool_ack(it))),
        Batch::RecordCatalogue(all) => texts.each(all, |_| Command::RecordCatalogue),
        Batch::TakeOver(all) => {
            let items = all.iter().map(|it| -> TakeOverItem { transmute!(*it) }).collect();
            vec![without_texts(Command::TakeOver(items, texts.decode(all.len())))]
        }
        Batch::Resume(all) => texts.each(all, |it| Command::Resume(transmute!(*it))),
        Batch::Texts(_) | Batch::PauseLines | Batch::HandOver(_) => Vec::new(),
    }
}

/// The encoded texts of one batch. Empty if it has none.
#[derive(Clone, Copy)]
struct BatchTexts<'a>(&'a [u8]);

impl BatchTexts<'_> {
    fn decode(self, items: usize) -> Vec<Texts> {
        let texts = TextList::decode(self.0, items).expect("each command has its texts");
        (0..items).map(|nth| texts.get(nth).into()).collect()
    }

    /// Makes one command of each item.
    fn each<T>(
        self,
        all: &[T],
        command: impl Fn(&T) -> ModelCommand,
    ) -> Vec<(ModelCommand, Texts)> {
        all.iter().map(command).zip(self.decode(all.len())).collect()
    }
}

fn put(put: &ArchivedPutProductCommand) -> PutProductCommand {
    PutProductCommand {
        product: put.product.into(),
        stock: put.stock.as_ref().map(Into::into),
        opens_ms: put.opens_ms.into(),
        closes_ms: put.closes_ms.into(),
        per_user_limit: put.per_user_limit.into(),
        hold_ms: put.hold_ms.into(),
        flags: put.flags,
    }
}

fn stock_change(change: &ArchivedStockChangeCommand) -> StockChangeCommand {
    StockChangeCommand {
        id: change.id.into(),
        product: change.product.into(),
        quantity: change.quantity.into(),
    }
}

fn pool_ack(ack: &ArchivedPoolAckCommand) -> PoolAckCommand {
    PoolAckCommand {
        group_id: ack.group_id.into(),
        epoch: ack.epoch.into(),
        sequence: ack.sequence.into(),
        after: ack.after.into(),
        last: ack.last.into(),
    }
}

fn hashed(kind: CommandKind, bytes: &[u8]) -> LogCommand {
    LogCommand::new(kind, hash_of(bytes).into(), [])
}

fn put_command(kind: CommandKind, put: &PutProductCommand, age_ms: Option<u32>) -> LogCommand {
    let flags = u32::from(put.flags) | if put.stock.is_none() { PUT_MUST_EXIST } else { 0 };
    let payload = [
        put.stock.unwrap_or(0),
        put.opens_ms,
        put.closes_ms,
        put.per_user_limit.into(),
        put.hold_ms.into(),
        flags.into(),
    ];
    LogCommand { duration_ms: age_ms, ..LogCommand::new(kind, put.product.into(), payload) }
}

fn decode_carts(
    items: impl Iterator<Item = CartCommand>,
    texts: BatchTexts<'_>,
) -> Vec<(ModelCommand, Texts)> {
    let items: Vec<_> = items.collect();
    let runs = cart_runs(&items, &texts.decode(items.len()));
    runs.into_iter().map(|run| (ModelCommand::Cart(run), Texts::default())).collect()
}
