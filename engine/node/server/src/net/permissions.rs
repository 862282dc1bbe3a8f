//! Decides whether the account of a connection may send a frame. The table of requests declares
//! the roles. This module adds the rules that depend on the items, such as their consumer groups.
//!
//! A frame is allowed only if all its items are.

use sluice_access::role::{ALL_GROUPS, Account, Permission, Role};
use sluice_core::frontend::BUSY_RETRY_MS;
use sluice_core::published::PublishedState;
use sluice_core::request::FrameTexts;
use sluice_core::session::RequestItems;
use sluice_protocol::consumer_request::DeadLetterItem;
use sluice_protocol::drops::{SteerAction, SteerSaleItem};
use sluice_protocol::group::{GROUP_KEEP_SETTINGS, GroupName, PutGroupItem};
use sluice_protocol::request::{PUT_KEEP_TERMS, PutProductItem};
use sluice_protocol::stock::DeliveryItem;
use sluice_protocol::{Answer, Status};

use crate::metrics::services::ServiceReport;

/// Whether a frame may go to the frontend.
#[derive(Debug)]
pub(super) enum FrameVerdict {
    Allowed,
    Forbidden,
    /// The frame contains the id of a consumer group that this node does not know. Its items get
    /// these answers.
    UnknownGroup(Vec<Answer>),
}

/// Checks one frame.
#[inline]
pub(super) fn check_frame(
    account: &Account,
    items: RequestItems<'_>,
    texts: &FrameTexts,
    published: &PublishedState,
) -> FrameVerdict {
    use RequestItems::*;
    let consumes = |name: GroupName| may_consume(account, name);
    let is_merchandiser = || account.roles.contains(&Role::Merchandise);
    let is_allowed = match items {
        // A shop needs the id of one group to ask for a queue position, but not all groups.
        ListGroups(item) if !item.name().is_valid() => {
            consumes(GroupName::NONE)
                || account.check(Permission::Observe).is_ok()
                || is_merchandiser()
        }
        CreatePool(item) if item.settings().admission_lag_max != 0 => {
            account.roles.contains(&Role::Operate)
        }
        ReplaceOrder(items)
            if (0..items.len()).any(|nth| texts.get(nth).staff_reason().is_some()) =>
        {
            account.roles.contains(&Role::Operate)
        }
        // The console can neither switch a room nor say that a payment has failed.
        SteerSale(item) if switches_room(item) => account.roles.contains(&Role::Operate),
        ReturnPurchase(items) if (0..items.len()).any(|nth| !texts.get(nth).note.is_empty()) => {
            account.check(Permission::Returns).is_ok()
        }
        _ if account.check_request(items.operation(), ALL_GROUPS).is_ok() => true,
        // The plan of a drop needs these previews.
        SetCount(items) => {
            items.iter().all(|it| it.previewed_units().is_some()) && is_merchandiser()
        }
        Deliver(items) => items.iter().all(DeliveryItem::is_preview) && is_merchandiser(),
        ListReservations(item) => item.user().is_none() && is_merchandiser(),
        PutProduct(items) => items.iter().all(only_creates) && account.roles.contains(&Role::Stock),
        // With both values 0, an import or a plan reads how much space is left.
        RaiseLimits(item) => {
            (item.records_max(), item.retention_ms()) == (0, 0)
                && (account.roles.contains(&Role::Stock) || is_merchandiser())
        }
        ReportHealth(item) => ServiceReport::from_item(item)
            .is_some_and(|report| account.check(report.id.permission()).is_ok()),
        // A backup follows all events, but acts in no group.
        RecordCatalogue(_) if account.check(Permission::Backup).is_ok() => true,
        Fetch(item) if item.member.group_id() == 0 => account.check(Permission::Backup).is_ok(),
        // The rest is what the role `consume` allows if the account names only some groups.
        QueryStream(_) | RecordCatalogue(_) => account.roles.contains(&Role::Consume),
        ListGroups(item) | ListMembers(item) | QueryPool(item) => consumes(item.name()),
        Join(item) | SeekGroup(item) => consumes(item.name()),
        PutGroup(item) => is_harmless_creation(item) && consumes(item.name()),
        CreatePool(item) => consumes(item.name()),
        AcceptReplacements(item) => consumes(item.name),
        BindGroup(item) => consumes(item.name),
        QueryBinding(item) => consumes(item.name()),
        TakeEvents(item) => consumes(item.selection.name),
        AckEvents(items) => items.iter().all(|item| consumes(item.name)),
        ChangePool(item) => consumes(item.name),
        ListPending(item) => consumes(item.name),
        Fetch(item) => return check_ids(account, [item.member.group_id()], published),
        Leave(item) => return check_ids(account, [item.group_id()], published),
        ListDeadLetters(item) => return check_ids(account, [item.group_id()], published),
        Ack(items) => {
            return check_ids(account, items.iter().map(|item| item.member.group_id()), published);
        }
        Nak(items) => {
            return check_ids(account, items.iter().map(|item| item.member.group_id()), published);
        }
        QueryQueuePosition(items) => {
            return check_ids(account, items.iter().map(DeadLetterItem::group_id), published);
        }
        // Some groups are not enough for these.
        Ping(()) => false,
        Confirm(_) | Cancel(_) | GiveUpAttempt(_) | Extend(_) | Return(_) | QueryReservation(_) => {
            false
        }
        ReplaceOrder(_) => false,
        HoldPurchase(_) | HoldPurchaseWithTicket(_) | QueryCart(_) | QueryTurn(_) => false,
        AnnouncePayment(_) | Settle(_) | ReturnPurchase(_) => false,
        PutProductWithHoldAge(_) | ReuseName(_) => false,
        SetDraws(_) | SetReturnTerms(_) | Restock(_) | WriteOff(_) | SetStock(_) | Seal(_)
        | Retire(_) | QueryProduct(_) | ListProducts(_) | ListDraws(_) | QueryReturnTerms(_)
        | QueryAvailability(_) | QueryDeal(_) => false,
        PutSale(_) | OpenSale(_) | CloseSale(_) | RemoveSale(_) | RemoveSaleProduct(_)
        | AddSaleKey(_) | RemoveSaleKey(_) | SignTicket(_) | ListSales(_) | ListSaleProducts(_) => {
            false
        }
        StageDrop(_) | CommitDrop(_) | SteerSale(_) | ReadDrop(_) | SetKeyLimit(_)
        | ListKeyLimits(_) | ForgetUser(_) | MovePlace(_) | ListTiers(_) | AddBan(_)
        | RemoveBan(_) | ListBans(_) | ImportBuyers(_) => false,
        PutLine(_) | RemoveLine(_) | PutBeaconValue(_) | JoinLine(_) | JoinLineOnce(_)
        | MovePlaceToTier(_) | ReportOutage(_) | ClaimTicket(_) | ClaimItems(_) | BindTicket(_)
        | LeaveLine(_) | QueryLine(_) | ExchangeBulletins(_) => false,
        JoinAtDoor(_) | BanAddress(_) => false,
        QueryPurchase(_) | ListRefusals(_) | ListVisits(_) => false,
        RemoveGroup(_) | Redrive(_) | DropDeadLetter(_) => false,
        TakeOver(_) | Resume(_) | QueryRestore(_) | CheckOldNodes(_) => false,
    };
    if is_allowed { FrameVerdict::Allowed } else { FrameVerdict::Forbidden }
}

/// Whether the account may act as a member of a group. The empty name stands for all groups.
fn may_consume(account: &Account, name: GroupName) -> bool {
    let name = if name.is_valid() { name.as_str() } else { ALL_GROUPS };
    account.check(Permission::Consume(name)).is_ok()
}

fn switches_room(item: &SteerSaleItem) -> bool {
    matches!(item.action(), Some(SteerAction::RoomOff | SteerAction::RoomOn))
}

/// Whether the item leaves an existing product as it is.
fn only_creates(item: &PutProductItem) -> bool {
    item.kept() == PUT_KEEP_TERMS && item.late_confirms().is_none()
}

/// Whether the item changes no existing group, and creates no group that can stop the sale or
/// cancel reservations.
fn is_harmless_creation(item: &PutGroupItem) -> bool {
    let settings = item.settings();
    item.kept() == GROUP_KEEP_SETTINGS
        && settings.admission_lag_max == 0
        && settings.dead_letter_cancel_reason.is_none()
}

/// Checks a frame whose items name their groups by id, for an account that lacks some groups.
///
/// The ledger never assigns an id twice, so the name of a known id cannot change. But an unknown id
/// must not reach the ledger: it may belong to a forbidden group when the ledger applies the frame.
fn check_ids(
    account: &Account,
    ids: impl IntoIterator<Item = u32> + Clone,
    published: &PublishedState,
) -> FrameVerdict {
    // The gate and the position are loaded first, so that the groups are at least as new.
    let is_gate_open = published.gate().is_some();
    let at = published.applied();
    let groups = published.stream.groups();
    let mut has_unknown = false;
    for id in ids.clone() {
        match groups.get(id) {
            Some(group) if may_consume(account, group.name()) => {}
            Some(_) => return FrameVerdict::Forbidden,
            None => has_unknown = true,
        }
    }
    if !has_unknown {
        return FrameVerdict::Allowed;
    }
    if !account.roles.contains(&Role::Consume) {
        return FrameVerdict::Forbidden;
    }
    // A leader with an open gate has published each group whose id a client can know. Any other
    // node may lag, so it sends the client to the leader.
    let answer = |id| match groups.get(id) {
        _ if !is_gate_open => published.gate_shut_answer(),
        None => Answer::status_only(at, Status::UnknownGroup),
        Some(_) => Answer::busy(BUSY_RETRY_MS),
    };
    FrameVerdict::UnknownGroup(ids.into_iter().map(answer).collect())
}
