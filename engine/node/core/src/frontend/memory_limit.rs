//! Decides which frames get `Full` while memory is short. Like `Busy`, this answer says nothing
//! about the stock or about an earlier attempt.

use sluice_protocol::ReservationId;

use super::Frontend;
use crate::published::MemoryLevel;
use crate::session::RequestItems;

impl Frontend {
    /// Whether a frame must be rejected at a level below [`MemoryLevel::Enough`].
    #[cold]
    pub(super) fn lacks_memory_for(&self, request: RequestItems<'_>, level: MemoryLevel) -> bool {
        use RequestItems::*;
        let is_exhausted = level <= MemoryLevel::Exhausted;
        match request {
            // Each buyer adds to the ledger, so these are rejected first.
            HoldPurchaseWithTicket(_)
            | MovePlace(_)
            | ImportBuyers(_)
            | JoinLine(_)
            | JoinLineOnce(_)
            | JoinAtDoor(_)
            | MovePlaceToTier(_)
            | ClaimTicket(_)
            | ClaimItems(_) => true,
            // An empty cart ends a hold, and only an unknown one would add a record.
            HoldPurchase(items) => {
                items.iter().any(|it| it.reserve.quantity() > 0)
                    || (is_exhausted && self.has_unknown_id(items.iter().map(|it| it.reserve.id())))
            }

            // Operators add little, so they may continue for longer.
            PutProduct(_)
            | PutProductWithHoldAge(_)
            | ReuseName(_)
            | Restock(_)
            | Deliver(_)
            | WriteOff(_)
            | SetCount(_)
            | SetStock(_)
            | Return(_)
            | ReplaceOrder(_)
            | StageDrop(_)
            | CommitDrop(_)
            | AddBan(_) => is_exhausted,
            // An unknown id would become a tombstone.
            Cancel(items) | GiveUpAttempt(items) => {
                is_exhausted && self.has_unknown_id(items.iter().map(|it| it.id()))
            }
            // Money has moved or is about to, so these pass even if they add a record.
            AnnouncePayment(_) | Settle(_) | ReturnPurchase(_) => false,
            // These writes need little or no new memory, or help to free some.
            Confirm(_)
            | Extend(_)
            | Seal(_)
            | Retire(_)
            | RaiseLimits(_)
            | SetDraws(_)
            | TakeOver(_)
            | Resume(_)
            | PutGroup(_)
            | RemoveGroup(_)
            | SeekGroup(_)
            | Join(_)
            | Leave(_)
            | Ack(_)
            | Nak(_)
            | Redrive(_)
            | DropDeadLetter(_)
            | PutSale(_)
            | OpenSale(_)
            | CloseSale(_)
            | RemoveSale(_)
            | RemoveSaleProduct(_)
            | AddSaleKey(_)
            | RemoveSaleKey(_)
            | RemoveBan(_)
            | PutLine(_)
            | RemoveLine(_)
            | PutBeaconValue(_)
            | LeaveLine(_)
            | ReportOutage(_)
            | BanAddress(_)
            | CreatePool(_)
            | AckEvents(_)
            | SetReturnTerms(_)
            | BindGroup(_)
            | RecordCatalogue(_)
            | BindTicket(_)
            | SetKeyLimit(_)
            | SteerSale(_)
            | ForgetUser(_)
            | AcceptReplacements(_) => false,
            // These write nothing to the log.
            Ping(()) | ExchangeBulletins(_) | QueryPurchase(_) | ListRefusals(_)
            | ListVisits(_) | ReportHealth(_) => false,
            QueryReservation(_) | ListReservations(_) | QueryProduct(_) | ListProducts(_)
            | ListDraws(_) | QueryReturnTerms(_) | QueryAvailability(_) | QueryDeal(_)
            | SignTicket(_) | ListSales(_) | ListSaleProducts(_) | ListTiers(_)
            | ListKeyLimits(_) | ReadDrop(_) | ListBans(_) | QueryLine(_) | QueryCart(_)
            | QueryTurn(_) => false,
            Fetch(_) | QueryStream(_) | QueryQueuePosition(_) => false,
            ListGroups(_) | ListMembers(_) | QueryBinding(_) | ListDeadLetters(_)
            | TakeEvents(_) | ChangePool(_) | ListPending(_) | QueryPool(_) | QueryRestore(_)
            | CheckOldNodes(_) => false,
        }
    }

    fn has_unknown_id(&self, mut ids: impl Iterator<Item = ReservationId>) -> bool {
        let Some(keys) = &self.keys else { return false };
        ids.any(|id| !self.published.may_know_id(keys, id))
    }
}
