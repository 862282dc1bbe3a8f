//! Converts request frames to operations of the replica. The net thread decides nothing about the
//! items of these frames. Deliberately not here: reserves, joins and claims.

use sluice_protocol::request::{ReservationIdItem, StockChangeItem};

use crate::ledger::command::{
    CancelCommand, CommandBatch, ConsumerGroupCommand, LineCommand, PutProductCommand, SaleCommand,
    StockChangeCommand,
};
use crate::request::ReplicaOperation;
use crate::session::RequestItems;

/// Converts a whole frame to one operation.
pub(super) fn to_operation(request: RequestItems<'_>) -> ReplicaOperation {
    match request {
        RequestItems::Reserve(_) | RequestItems::ReserveWithTicket(_) => {
            unreachable!("each reserve is decided separately")
        }
        RequestItems::Confirm(items) => {
            ReplicaOperation::Commands(CommandBatch::Confirm(reservation_ids(items)))
        }
        RequestItems::Resolve(items) => {
            ReplicaOperation::Commands(CommandBatch::Resolve(reservation_ids(items)))
        }
        RequestItems::Cancel(items) => {
            let items =
                items.iter().map(|item| CancelCommand { id: item.id().0, reason: item.reason() });
            ReplicaOperation::Commands(CommandBatch::Cancel(items.collect()))
        }
        RequestItems::PutProducts(items) => ReplicaOperation::Commands(CommandBatch::PutProduct(
            items.iter().map(PutProductCommand::from).collect(),
        )),
        RequestItems::Restock(items) => {
            ReplicaOperation::Commands(CommandBatch::Restock(stock_changes(items)))
        }
        RequestItems::WriteOff(items) => {
            ReplicaOperation::Commands(CommandBatch::WriteOff(stock_changes(items)))
        }
        RequestItems::Seal(items) => ReplicaOperation::Commands(CommandBatch::Seal(
            items.iter().map(|item| item.product().0).collect(),
        )),
        RequestItems::Retire(items) => ReplicaOperation::Commands(CommandBatch::Retire(
            items.iter().map(|item| item.product().0).collect(),
        )),
        RequestItems::RaiseLimits(items) => ReplicaOperation::Commands(CommandBatch::RaiseLimits(
            items.iter().map(Into::into).collect(),
        )),
        RequestItems::QueryReservations(items) => {
            ReplicaOperation::ReadReservations(items.iter().map(ReservationIdItem::id).collect())
        }
        RequestItems::QueryProducts(items) => {
            ReplicaOperation::ReadProducts(items.iter().map(|item| item.product()).collect())
        }
        RequestItems::ListProducts(item) => {
            ReplicaOperation::ListProducts { from: item.first_id(), limit: item.limit() as usize }
        }
        RequestItems::ListGroups(item) => ReplicaOperation::ListGroups(item.name()),
        RequestItems::ListMembers(item) => ReplicaOperation::ListMembers(item.name()),
        RequestItems::ListDeadLetters(item) => ReplicaOperation::ListDeadLetters {
            group_id: item.group_id(),
            from: item.sequence(),
            limit: item.limit() as usize,
        },
        RequestItems::PutGroup(item) => group_operation([ConsumerGroupCommand::put(item)]),
        RequestItems::RemoveGroup(item) => group_operation([ConsumerGroupCommand::remove(item)]),
        RequestItems::SeekGroup(item) => group_operation([ConsumerGroupCommand::seek(item)]),
        RequestItems::Join(item) => group_operation([ConsumerGroupCommand::join(item)]),
        RequestItems::Leave(item) => group_operation([ConsumerGroupCommand::from(item)]),
        RequestItems::Ack(items) => group_operation(items.iter().map(ConsumerGroupCommand::from)),
        RequestItems::Nak(items) => group_operation(items.iter().map(ConsumerGroupCommand::from)),
        RequestItems::RedriveDeadLetters(items) => {
            group_operation(items.iter().map(ConsumerGroupCommand::redrive))
        }
        RequestItems::DropDeadLetters(items) => {
            group_operation(items.iter().map(ConsumerGroupCommand::drop_dead_letter))
        }
        request => access_operation(request),
    }
}

/// Converts a frame about sales, tiers, bans or lines.
fn access_operation(request: RequestItems<'_>) -> ReplicaOperation {
    match request {
        RequestItems::PutSale(item) => sale_operation([SaleCommand::Put(*item)]),
        RequestItems::OpenSale(name) => sale_operation([SaleCommand::Open(*name)]),
        RequestItems::CloseSale(name) => sale_operation([SaleCommand::Close(*name)]),
        RequestItems::RemoveSale(name) => sale_operation([SaleCommand::Remove(*name)]),
        RequestItems::AddSaleProduct(items) => {
            sale_operation(items.iter().copied().map(SaleCommand::AddProduct))
        }
        RequestItems::RemoveSaleProduct(items) => {
            sale_operation(items.iter().copied().map(SaleCommand::RemoveProduct))
        }
        RequestItems::AddSaleKey(item) => sale_operation([SaleCommand::AddKey(*item)]),
        RequestItems::RemoveSaleKey(item) => sale_operation([SaleCommand::RemoveKey(*item)]),
        RequestItems::PutTier(items) => {
            ReplicaOperation::Commands(CommandBatch::PutTier(items.to_vec()))
        }
        RequestItems::AddBan(items) => {
            ReplicaOperation::Commands(CommandBatch::AddBan(items.to_vec()))
        }
        RequestItems::RemoveBan(items) => ReplicaOperation::Commands(CommandBatch::RemoveBan(
            items.iter().map(|item| item.user().0).collect(),
        )),
        RequestItems::ListSales(item) => ReplicaOperation::ListSales(*item),
        RequestItems::ListSaleProducts(item) => ReplicaOperation::ListSaleProducts(*item),
        RequestItems::ListTiers(item) => ReplicaOperation::ListTiers(item.product()),
        RequestItems::ListBans(item) => ReplicaOperation::ListBans(*item),
        RequestItems::PutLine(item) => line_operation(LineCommand::Put(*item)),
        RequestItems::RemoveLine(name) => line_operation(LineCommand::Remove(*name)),
        RequestItems::PutBeaconValue(item) => line_operation(LineCommand::BeaconValue(*item)),
        RequestItems::QueryLine(name) => ReplicaOperation::ReadLine(*name),
        other => unreachable!("net threads answer {other:?}"),
    }
}

fn sale_operation(commands: impl IntoIterator<Item = SaleCommand>) -> ReplicaOperation {
    ReplicaOperation::Commands(CommandBatch::Sales(commands.into_iter().collect()))
}

fn line_operation(command: LineCommand) -> ReplicaOperation {
    ReplicaOperation::Commands(CommandBatch::Lines(vec![command]))
}

fn group_operation(commands: impl IntoIterator<Item = ConsumerGroupCommand>) -> ReplicaOperation {
    ReplicaOperation::Commands(CommandBatch::ConsumerGroups(commands.into_iter().collect()))
}

fn reservation_ids(items: &[ReservationIdItem]) -> Vec<u128> {
    items.iter().map(|item| item.id().0).collect()
}

fn stock_changes(items: &[StockChangeItem]) -> Vec<StockChangeCommand> {
    items
        .iter()
        .map(|item| StockChangeCommand {
            id: item.id().0,
            product: item.product().0,
            quantity: item.quantity(),
        })
        .collect()
}
