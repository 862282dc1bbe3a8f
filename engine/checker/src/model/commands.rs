//! Decodes the commands of a log entry, and executes each command with the method for its kind.

use sluice_core::ledger::command::{
    ArchivedCommandBatch, ArchivedEntryPayload, ArchivedPutProductCommand,
    ArchivedStockChangeCommand,
};
use sluice_core::ledger::command::{
    PutProductCommand, ReserveCommand, StockChangeCommand, TicketVerdict,
};
use sluice_protocol::Answer;
use sluice_protocol::request::PUT_MUST_EXIST;

use super::applier::{CommandAnswer, ModelApplier};
use crate::group_operation::GroupOperation;
use crate::log_command::{CommandKind, LogCommand};

fn put_command(item: &ArchivedPutProductCommand) -> LogCommand {
    let flags = u32::from(item.flags) | if item.stock.is_none() { PUT_MUST_EXIST } else { 0 };
    let payload = [
        item.stock.as_ref().map_or(0, |stock| stock.to_native()),
        item.opens_ms.to_native(),
        item.closes_ms.to_native(),
        u64::from(item.per_user_limit.to_native()),
        u64::from(item.hold_ms.to_native()),
        u64::from(flags),
    ];
    LogCommand::new(CommandKind::Put, u128::from(item.product.to_native()), payload)
}

fn stock_change_command(kind: CommandKind, item: &ArchivedStockChangeCommand) -> LogCommand {
    let payload = [item.product.to_native(), u64::from(item.quantity.to_native())];
    LogCommand::new(kind, item.id.to_native(), payload)
}

/// A command of a log entry.
pub(super) enum ModelCommand {
    /// A command about a product or a reservation.
    Sale(LogCommand),
    /// A command about a consumer group.
    Group(GroupOperation),
}

/// Returns the commands of a log entry, in order.
pub(super) fn commands(entry: &ArchivedEntryPayload) -> Vec<ModelCommand> {
    let mut commands = Vec::new();
    for batch in entry.batches.iter() {
        match batch {
            ArchivedCommandBatch::Reserve(items) => commands.extend(items.iter().map(|item| {
                let payload = [
                    item.product.to_native(),
                    item.user.to_native(),
                    u64::from(item.quantity.to_native()),
                ];
                ModelCommand::Sale(LogCommand::new(
                    CommandKind::Reserve,
                    item.id.to_native(),
                    payload,
                ))
            })),
            ArchivedCommandBatch::Confirm(ids) => {
                commands.extend(ids.iter().map(|id| {
                    ModelCommand::Sale(LogCommand::new(CommandKind::Confirm, id.to_native(), []))
                }));
            }
            ArchivedCommandBatch::Cancel(items) => commands.extend(items.iter().map(|item| {
                let reason = u64::from(item.reason.to_native());
                ModelCommand::Sale(LogCommand::new(
                    CommandKind::Cancel,
                    item.id.to_native(),
                    [reason],
                ))
            })),
            ArchivedCommandBatch::Resolve(ids) => {
                commands.extend(ids.iter().map(|id| {
                    ModelCommand::Sale(LogCommand::new(CommandKind::Resolve, id.to_native(), []))
                }));
            }
            ArchivedCommandBatch::PutProduct(items) => {
                commands.extend(items.iter().map(|item| ModelCommand::Sale(put_command(item))));
            }
            ArchivedCommandBatch::Restock(items) => {
                commands.extend(items.iter().map(|item| {
                    ModelCommand::Sale(stock_change_command(CommandKind::Restock, item))
                }));
            }
            ArchivedCommandBatch::WriteOff(items) => {
                commands.extend(items.iter().map(|item| {
                    ModelCommand::Sale(stock_change_command(CommandKind::WriteOff, item))
                }));
            }
            ArchivedCommandBatch::Seal(ids) => {
                commands.extend(ids.iter().map(|id| product_command(CommandKind::Seal, id.into())));
            }
            ArchivedCommandBatch::Retire(ids) => {
                commands
                    .extend(ids.iter().map(|id| product_command(CommandKind::Retire, id.into())));
            }
            ArchivedCommandBatch::RaiseLimits(items) => commands.extend(items.iter().map(|item| {
                let limits = [item.records_max.to_native(), item.retention_ms.to_native()];
                ModelCommand::Sale(LogCommand::new(CommandKind::RaiseLimits, 0, limits))
            })),
            ArchivedCommandBatch::Sales(_)
            | ArchivedCommandBatch::PutTier(_)
            | ArchivedCommandBatch::AddBan(_)
            | ArchivedCommandBatch::RemoveBan(_) => {
                unreachable!("no checked run uses sales or bans yet")
            }
            ArchivedCommandBatch::ConsumerGroups(items) => {
                commands.extend(
                    items.iter().map(|item| ModelCommand::Group(GroupOperation::from(item))),
                );
            }
        }
    }
    commands
}

fn product_command(kind: CommandKind, product: u64) -> ModelCommand {
    ModelCommand::Sale(LogCommand::new(kind, product.into(), []))
}

/// Converts a number back to 32 bits. It was converted to 64 bits when the command was created.
fn to_u32(number: u64) -> u32 {
    u32::try_from(number).expect("the number must fit into 32 bits")
}

/// Returns the product id of a command whose subject is a product.
fn product_id(command: &LogCommand) -> u64 {
    u64::try_from(command.subject).expect("a product id must fit into 64 bits")
}

impl ModelApplier<'_> {
    /// Executes the commands in order, and returns them with their answers.
    pub(super) fn apply_all(&mut self, commands: Vec<ModelCommand>) -> Vec<CommandAnswer> {
        let apply = |command| match command {
            ModelCommand::Sale(command) => (command, self.apply_command(&command)),
            ModelCommand::Group(operation) => {
                (operation.log_command(), self.apply_group_operation(&operation))
            }
        };
        commands.into_iter().map(apply).collect()
    }

    /// Executes a command about a product or a reservation.
    ///
    /// # Panics
    /// If the command concerns a consumer group.
    pub fn apply_command(&mut self, command: &LogCommand) -> Answer {
        let id = command.subject;
        let [first, second, third, ..] = command.payload;
        let stock_change = || StockChangeCommand { id, product: first, quantity: to_u32(second) };
        match command.kind {
            CommandKind::Reserve => self.reserve(&ReserveCommand {
                id,
                product: first,
                user: second,
                quantity: to_u32(third),
                ticket: TicketVerdict::Absent,
            }),
            CommandKind::Confirm => self.confirm(id),
            CommandKind::Cancel => self.cancel(id, to_u32(first)),
            CommandKind::Resolve => self.resolve(id),
            CommandKind::Put => {
                let [stock, opens_ms, closes_ms, per_user_limit, hold_ms, flags] = command.payload;
                let keeps_stock = flags & u64::from(PUT_MUST_EXIST) != 0;
                self.put(&PutProductCommand {
                    product: product_id(command),
                    stock: (!keeps_stock).then_some(stock),
                    opens_ms,
                    closes_ms,
                    per_user_limit: to_u32(per_user_limit),
                    hold_ms: to_u32(hold_ms),
                    flags: (flags & !u64::from(PUT_MUST_EXIST)) as u8,
                })
            }
            CommandKind::Restock => self.restock(&stock_change()),
            CommandKind::WriteOff => self.write_off(&stock_change()),
            CommandKind::Seal => self.seal(product_id(command)),
            CommandKind::Retire => self.retire(product_id(command)),
            CommandKind::RaiseLimits => self.raise_limits(first, second),
            CommandKind::Group | CommandKind::LeaveGroup => {
                unreachable!("group commands are executed elsewhere")
            }
        }
    }
}
