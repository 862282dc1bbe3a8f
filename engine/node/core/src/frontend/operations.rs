//! What the frontend does with each kind of request. It decides holds, joins, claims and reads
//! of the stream item by item. Each other frame becomes one operation of the replica.

use sluice_protocol::basket::{ReturnItem, split_run};
use sluice_protocol::cart::is_attempt_id;
use sluice_protocol::consumer_request::MemberItem;
use sluice_protocol::drops::{DropFault, DropRefusal, DropSubject};
use sluice_protocol::hold::{ExtendItem, HoldAgePutItem};
use sluice_protocol::line::MoveToTierItem;
use sluice_protocol::operation::Operation;
use sluice_protocol::payment::PurchaseReturnItem;
use sluice_protocol::replacement::ReplaceItem;
use sluice_protocol::request::{ReservationIdItem, StockChangeItem};
use sluice_protocol::{Answer, Status};

use super::Frontend;
use super::pending_frames::NewFrame;
use crate::ledger::command::{
    CancelCommand, CommandBatch as Batch, ConsumerGroupCommand as GroupCommand, LineCommand,
    PutProductCommand, SaleCommand, StockChangeCommand,
};
use crate::request::ReplicaOperation::{self, Commands};
use crate::session::RequestItems as R;
use crate::time::Moment;

impl Frontend {
    pub(super) fn route(&mut self, frame: NewFrame, request: R<'_>, now: Moment) {
        let target = frame.target;
        let operation = match request {
            R::Ping(()) => return self.reply_answers(target, Vec::new()),
            // The server has kept the report.
            R::ReportHealth(_) => {
                let done = Answer::status_only(self.published.applied(), Status::Done);
                return self.reply_answers(target, vec![done]);
            }

            // Holds and orders.
            R::HoldPurchase(items) => return self.submit_holds(frame, items, |it| (it, None), now),
            R::HoldPurchaseWithTicket(items) => {
                return self.submit_holds(frame, items, |it| (&it.line, Some(&it.ticket)), now);
            }
            R::GiveUpAttempt(items) => return self.give_up_attempts(frame, items),
            R::Confirm(items) => Commands(Batch::Confirm(each(items, |item| item.id().0))),
            R::Cancel(items) => Commands(Batch::Cancel(each(items, cancel))),
            R::Extend(items) => Commands(Batch::Extend(each(items, extension))),
            R::Return(items) => {
                return self.submit_runs(frame, items, ReturnItem::shared, Batch::Return);
            }
            R::ReplaceOrder(items) => {
                return self.submit_runs(frame, items, ReplaceItem::shared, Batch::ReplaceOrder);
            }
            R::QueryReservation(ids) => ReplicaOperation::ReadReservations(each(ids, |id| id.id())),
            R::ListReservations(item) => ReplicaOperation::ListReservations(*item),

            // Payments.
            R::AnnouncePayment(items) => Commands(Batch::AnnouncePayment(items.to_vec())),
            R::Settle(items) => Commands(Batch::Settle(items.to_vec())),
            R::ReturnPurchase(items) => {
                let shared = PurchaseReturnItem::shared;
                return self.submit_runs(frame, items, shared, Batch::ReturnPurchase);
            }
            R::QueryTurn(items) => ReplicaOperation::ReadTurns(items.to_vec()),
            R::QueryCart(item) => ReplicaOperation::ReadCart(item.cart()),

            // Products and their stock.
            R::PutProduct(items) => Commands(Batch::PutProduct(each(items, From::from))),
            R::PutProductWithHoldAge(items) => {
                Commands(Batch::PutProductWithHoldAge(each(items, put_with_hold_age)))
            }
            R::ReuseName(items) => Commands(Batch::ReuseName(each(items, put_with_hold_age))),
            R::SetDraws(item) => Commands(Batch::SetDraws(vec![*item])),
            R::SetReturnTerms(items) => Commands(Batch::SetReturnTerms(items.to_vec())),
            R::Restock(items) => Commands(Batch::Restock(each(items, stock_change))),
            R::WriteOff(items) => Commands(Batch::WriteOff(each(items, stock_change))),
            R::SetCount(items) => Commands(Batch::SetCount(items.to_vec())),
            R::SetStock(items) => Commands(Batch::SetStock(items.to_vec())),
            R::Deliver(items) => Commands(Batch::Deliver(items.to_vec())),
            R::Seal(items) => Commands(Batch::Seal(each(items, |item| item.product().0))),
            R::Retire(items) => Commands(Batch::Retire(each(items, |item| item.product().0))),
            R::QueryProduct(ids) => ReplicaOperation::ReadProducts(each(ids, |id| id.product())),
            R::QueryAvailability(ids) => {
                ReplicaOperation::ReadAvailability(each(ids, |id| id.product()))
            }
            R::QueryDeal(ids) => ReplicaOperation::ReadDeals(each(ids, |id| id.product())),
            R::ListProducts(item) => ReplicaOperation::ListProducts {
                from: item.first_id(),
                limit: item.limit() as usize,
            },
            R::ListDraws(item) => ReplicaOperation::ListDraws(item.product()),
            R::QueryReturnTerms(ids) => {
                ReplicaOperation::ReadReturnTerms(each(ids, |id| id.product()))
            }

            // Who may buy.
            R::PutSale(item) => {
                ReplicaOperation::CheckThenPropose(Batch::Sales(vec![SaleCommand::Put(*item)]))
            }
            R::OpenSale(name) => sales(vec![SaleCommand::Open(*name)]),
            R::CloseSale(name) => sales(vec![SaleCommand::Close(*name)]),
            R::RemoveSale(name) => sales(vec![SaleCommand::Remove(*name)]),
            R::RemoveSaleProduct(items) => {
                sales(each(items, |item| SaleCommand::RemoveProduct(*item)))
            }
            R::AddSaleKey(item) => sales(vec![SaleCommand::AddKey(*item)]),
            R::RemoveSaleKey(item) => sales(vec![SaleCommand::RemoveKey(*item)]),
            R::SignTicket(items) => return self.sign_tickets(target, items),
            R::AddBan(items) => Commands(Batch::AddBan(items.to_vec())),
            R::RemoveBan(items) => Commands(Batch::RemoveBan(each(items, |item| item.user().0))),
            R::ImportBuyers(items) => Commands(Batch::ImportBuyers(items.to_vec())),
            R::SetKeyLimit(item) => Commands(Batch::SetKeyLimit(vec![*item])),
            R::ForgetUser(item) => Commands(Batch::ForgetUser(vec![item.user().0])),
            R::ListKeyLimits(name) => ReplicaOperation::ListKeyLimits(*name),
            R::ListSales(item) => ReplicaOperation::ListSales(*item),
            R::ListSaleProducts(item) => ReplicaOperation::ListSaleProducts(*item),
            R::ListTiers(item) => ReplicaOperation::ListTiers(item.product()),
            R::ListBans(item) => ReplicaOperation::ListBans(*item),

            // Drops.
            R::StageDrop(items) if items.iter().any(|part| part.format_min().is_none()) => {
                let refusal = DropRefusal::from(DropFault::UnknownSetting);
                let answer = refusal.answer(self.published.applied());
                return self.reply_answers(target, vec![answer; items.len()]);
            }
            R::StageDrop(items) => Commands(Batch::StageDrop(items.to_vec())),
            R::CommitDrop(item) => Commands(Batch::CommitDrop(vec![*item])),
            R::SteerSale(item) => Commands(Batch::SteerSale(vec![*item])),
            R::ReadDrop(item) => match item.subject() {
                Some(DropSubject::Refusals(round)) => {
                    return self.read_refused_buyers(target, item.name, round);
                }
                Some(DropSubject::Doors) => return self.count_doors(target, item.name, now),
                _ => ReplicaOperation::ReadDrop(*item),
            },

            // Lines.
            R::PutLine(item) => line(LineCommand::Put(*item)),
            R::RemoveLine(name) => line(LineCommand::Remove(*name)),
            R::PutBeaconValue(item) => line(LineCommand::BeaconValue(*item)),
            R::ReportOutage(item) => line(LineCommand::Outage(*item)),
            R::JoinLine(items) => return self.submit_joins(frame, items, now),
            R::BanAddress(item) => line(LineCommand::BanAddress(*item)),
            R::JoinAtDoor(all) => return self.submit_door_joins(frame, all, now),
            R::JoinLineOnce(all) => return self.submit_single_joins(frame, all, now),
            R::ClaimTicket(items) => return self.submit_claims(frame, items, now),
            R::ClaimItems(items) => return self.submit_wishes(frame, items, now),
            R::LeaveLine(items) => return self.submit_leaves(frame, items, now),
            R::MovePlace(items) => {
                let items = each(items, |it| MoveToTierItem::new(it, it.claim.place.claims().tier));
                return self.submit_place_moves(frame, &items, now);
            }
            R::MovePlaceToTier(items) => return self.submit_place_moves(frame, items, now),
            R::BindTicket(items) => return self.submit_binds(frame, items, now),
            R::ExchangeBulletins(item) => return self.exchange_bulletins(target, item, now),
            R::QueryLine(name) => ReplicaOperation::ReadLine(*name),

            // The event stream and its consumer groups.
            R::Fetch(item) => return self.submit_fetch(target, item, now),
            R::QueryStream(item) => {
                return self.answer_stream_query(target, item, frame.deadline_ms);
            }
            R::QueryQueuePosition(items) => return self.answer_queue_positions(target, items),
            R::PutGroup(item) => groups(vec![GroupCommand::put(item)]),
            R::RemoveGroup(item) => groups(vec![GroupCommand::remove(item)]),
            R::SeekGroup(item) => groups(vec![GroupCommand::seek(item)]),
            R::AcceptReplacements(item) => Commands(Batch::AcceptReplacements(vec![*item])),
            R::BindGroup(item) => Commands(Batch::BindGroup(vec![*item])),
            R::Join(item) => groups(vec![GroupCommand::join(item)]),
            R::Leave(item) => groups(vec![item.into()]),
            R::Ack(items) => self.with_heartbeat(items[0].member, each(items, From::from), now),
            R::Nak(items) => self.with_heartbeat(items[0].member, each(items, From::from), now),
            R::Redrive(items) => groups(each(items, GroupCommand::redrive)),
            R::DropDeadLetter(items) => groups(each(items, GroupCommand::drop_dead_letter)),
            R::ListGroups(item) => ReplicaOperation::ListGroups(item.name()),
            R::ListMembers(item) => ReplicaOperation::ListMembers(item.name()),
            R::QueryBinding(item) => ReplicaOperation::ReadBinding(item.name()),
            R::ListDeadLetters(item) => ReplicaOperation::ListDeadLetters {
                group_id: item.group_id(),
                from: item.sequence(),
                limit: item.limit() as usize,
            },

            // Pools.
            R::CreatePool(item) => Commands(Batch::CreatePool(vec![item.into()])),
            R::AckEvents(items) => {
                Commands(Batch::AckEvents(self.published.stream.pool_acks(items)))
            }
            R::TakeEvents(item) => return self.take_events(&frame, item, now),
            R::ChangePool(item) => return self.change_pool(&frame, item, now),
            R::ListPending(item) => return self.list_pending(&frame, item, now),
            R::QueryPool(item) => return self.query_pool(target, item, now),

            // Staff.
            R::QueryPurchase(items) => return self.judge_purchases(frame, items),
            R::ListRefusals(item) => return self.list_refusals(target, item),
            R::ListVisits(item) => ReplicaOperation::ListVisits(item.user()),

            // The ledger as a whole.
            R::RaiseLimits(item) => Commands(Batch::RaiseLimits(vec![item.into()])),
            R::RecordCatalogue(_) => Commands(Batch::RecordCatalogue(vec![0])),
            R::TakeOver(items) => Commands(Batch::TakeOver(items.to_vec())),
            R::Resume(item) => Commands(Batch::Resume(vec![*item])),
            R::QueryRestore(ids) => ReplicaOperation::ReadRestore(each(ids, |id| id.product())),
            R::CheckOldNodes(_) => ReplicaOperation::CheckOldNodes,
        };
        self.send_to_replica(frame, operation);
    }

    /// Sends the whole returns, exchanges or transfers of a frame to the replica. An incomplete one
    /// would otherwise take the items of the next frame.
    fn submit_runs<T: Clone, Shared: PartialEq>(
        &mut self,
        frame: NewFrame,
        items: &[T],
        shared: fn(&T) -> (u8, Shared),
        to_batch: fn(Vec<T>) -> Batch,
    ) {
        let at = self.published.applied();
        let mut rest = items;
        let invalid = loop {
            match split_run(rest, at, shared) {
                Ok((_, later)) => rest = later,
                Err(answer) => break answer,
            }
        };
        let whole = (items.len() - rest.len()) as u16;
        if whole == 0 {
            return self.reply_all(frame.target, items.len(), invalid);
        }
        let commands = Commands(to_batch(items[..whole.into()].to_vec()));
        let answered = (whole..items.len() as u16).map(|item_index| (item_index, invalid));
        self.send_items_to_replica(frame, commands, (0..whole).collect(), answered.collect());
    }

    /// A client of 0.1.3 also sends other ids in such a frame, to ask for their outcomes.
    fn give_up_attempts(&mut self, frame: NewFrame, items: &[ReservationIdItem]) {
        let id_of = |nth: &u16| items[usize::from(*nth)].id();
        let (attempts, others): (Vec<_>, Vec<_>) =
            (0..items.len() as u16).partition(|nth| is_attempt_id(id_of(nth)));
        if attempts.is_empty() {
            return self.reply_all(frame.target, items.len(), Answer::retired_request());
        }
        let commands = Commands(Batch::Resolve(each(&attempts, |nth| id_of(nth).0)));
        let answered = each(&others, |nth| (*nth, Answer::retired_request()));
        self.send_items_to_replica(frame, commands, attempts, answered);
    }

    /// The commands of a member also show that it is alive.
    fn with_heartbeat(
        &self,
        member: MemberItem,
        commands: Vec<GroupCommand>,
        now: Moment,
    ) -> ReplicaOperation {
        let heartbeats = &self.published.stream.member_heartbeats;
        heartbeats.record(member.group_id(), member.member_id(), now.mono_ms);
        groups(commands)
    }
}

/// Whether a fenced cluster puts the request off. `sluice resume` must not report that it sells.
pub(super) fn leads_to_sales(operation: Operation) -> bool {
    operation.declaration().is_from_buyer() || operation == Operation::CheckOldNodes
}

/// Staff can decide payments in the pause.
pub(super) fn must_await_resume(request: R<'_>) -> bool {
    match request {
        R::Settle(items) => !items.iter().all(|item| item.is_anew()),
        _ => request.operation().declaration().is_from_buyer(),
    }
}

fn each<'a, Item, T>(items: &'a [Item], convert: impl Fn(&'a Item) -> T) -> Vec<T> {
    items.iter().map(convert).collect()
}

fn groups(commands: Vec<GroupCommand>) -> ReplicaOperation {
    Commands(Batch::ConsumerGroups(commands))
}

fn sales(commands: Vec<SaleCommand>) -> ReplicaOperation {
    Commands(Batch::Sales(commands))
}

fn line(command: LineCommand) -> ReplicaOperation {
    Commands(Batch::Lines(vec![command]))
}

fn cancel(item: &ReservationIdItem) -> CancelCommand {
    CancelCommand { id: item.id().0, reason: item.reason() }
}

fn extension(item: &ExtendItem) -> (u128, u64) {
    (item.id().0, item.deadline_ms())
}

fn put_with_hold_age(item: &HoldAgePutItem) -> (PutProductCommand, u32) {
    ((&item.put).into(), item.hold_age_ms_max())
}

fn stock_change(item: &StockChangeItem) -> StockChangeCommand {
    StockChangeCommand { id: item.id().0, product: item.product().0, quantity: item.quantity() }
}
