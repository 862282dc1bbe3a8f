//! Refuses values that the ledger would accept, but that no sender means: a time that is not in
//! milliseconds, and a new name that some port cannot use.
//!
//! They never reach the log, so the ledger needs no rule for them, and stored values stay valid.

use sluice_core::frontend::BUSY_RETRY_MS;
use sluice_core::ledger::settings::COUNT_LEAD_MS_MAX;
use sluice_core::published::PublishedState;
use sluice_core::session::RequestItems;
use sluice_input::{allowed_time_range, check_time_ms, is_usable_name};
use sluice_protocol::drops::{CommitDropItem, DropFault, DropRefusal};
use sluice_protocol::group::GroupName;
use sluice_protocol::line::PutLineItem;
use sluice_protocol::request::{PutProductItem, TermsChange};
use sluice_protocol::sale::PutSaleItem;
use sluice_protocol::stock::CountItem;
use sluice_protocol::{Answer, InvalidCause, RefusedField};

/// Returns the answers to a frame that has such a value. Its other items get `Busy`, so their
/// client sends them again.
#[inline]
pub(super) fn refuse_mistakes(
    items: RequestItems<'_>,
    published: &PublishedState,
) -> Option<Vec<Answer>> {
    use RequestItems::*;
    let check = MistakeCheck { published };
    match items {
        PutProduct(items) => refuse_some(items, |item| check.product(item)),
        PutProductWithHoldAge(items) | ReuseName(items) => {
            refuse_some(items, |item| check.product(&item.put))
        }
        SetCount(items) => refuse_some(items, |item| check.count(item)),
        Extend(items) => refuse_some(items, |item| check.deadline(item.deadline_ms())),
        AddBan(items) => {
            refuse_some(items, |item| check.time(RefusedField::BanUntilMs, item.terms().until_ms))
        }
        PutSale(item) => refuse_one(check.sale(item)),
        PutGroup(item) | CreatePool(item) => refuse_one(check.group(item.name())),
        CommitDrop(item) => refuse_one(check.drop_name(item)),
        PutLine(item) => refuse_one(check.line(item)),
        // These contain no time and no new name that could be mistaken.
        Ping(()) | ReportHealth(_) => None,
        Confirm(_) | Cancel(_) | GiveUpAttempt(_) | Return(_) | QueryReservation(_)
        | ListReservations(_) => None,
        HoldPurchase(_) | HoldPurchaseWithTicket(_) | QueryCart(_) | QueryTurn(_) => None,
        AnnouncePayment(_) | Settle(_) | ReturnPurchase(_) => None,
        ReplaceOrder(_) | AcceptReplacements(_) => None,
        SetDraws(_) | SetReturnTerms(_) | Restock(_) | Deliver(_) | WriteOff(_) | SetStock(_)
        | Seal(_) | Retire(_) | QueryProduct(_) | ListProducts(_) | ListDraws(_)
        | QueryReturnTerms(_) | QueryAvailability(_) | QueryDeal(_) => None,
        OpenSale(_) | CloseSale(_) | RemoveSale(_) | RemoveSaleProduct(_) | AddSaleKey(_)
        | RemoveSaleKey(_) | SignTicket(_) | ListSales(_) | ListSaleProducts(_) => None,
        StageDrop(_) | SteerSale(_) | ReadDrop(_) | SetKeyLimit(_) | ListKeyLimits(_)
        | ForgetUser(_) | MovePlace(_) => None,
        ListTiers(_) | RemoveBan(_) | ListBans(_) | ImportBuyers(_) => None,
        RemoveLine(_) | PutBeaconValue(_) | JoinLine(_) | JoinLineOnce(_) | MovePlaceToTier(_)
        | ReportOutage(_) | ClaimTicket(_) | ClaimItems(_) | BindTicket(_) | LeaveLine(_)
        | QueryLine(_) | ExchangeBulletins(_) => None,
        JoinAtDoor(_) | BanAddress(_) => None,
        QueryPurchase(_) | ListRefusals(_) | ListVisits(_) => None,
        Fetch(_) | QueryStream(_) | QueryQueuePosition(_) => None,
        RemoveGroup(_) | SeekGroup(_) | BindGroup(_) | Join(_) | Leave(_) | Ack(_) | Nak(_)
        | Redrive(_) | DropDeadLetter(_) | ListGroups(_) | ListMembers(_) | QueryBinding(_)
        | ListDeadLetters(_) => None,
        AckEvents(_) | TakeEvents(_) | ChangePool(_) | ListPending(_) | QueryPool(_) => None,
        RaiseLimits(_) | RecordCatalogue(_) | TakeOver(_) | Resume(_) | QueryRestore(_)
        | CheckOldNodes(_) => None,
    }
}

/// Checks single items. An error is the answer to the item.
struct MistakeCheck<'a> {
    published: &'a PublishedState,
}

impl MistakeCheck<'_> {
    fn product(&self, item: &PutProductItem) -> Result<(), Answer> {
        let change = TermsChange::new(&item.terms(), item.kept());
        self.schedule(change.opens_ms, change.closes_ms)
    }

    fn sale(&self, item: &PutSaleItem) -> Result<(), Answer> {
        let change = item.change();
        self.schedule(change.opens_ms, change.closes_ms)
    }

    /// The times of a drop are in packed parts, so the client checks them.
    fn drop_name(&self, item: &CommitDropItem) -> Result<(), Answer> {
        if is_usable_name(item.name.as_str()) || item.revision() != 0 {
            return Ok(());
        }
        Err(DropRefusal::from(DropFault::BadName).answer(self.published.applied()))
    }

    fn group(&self, name: GroupName) -> Result<(), Answer> {
        if is_usable_name(name.as_str()) || self.published.stream.groups().by_name(name).is_some() {
            return Ok(());
        }
        // Only a leader with an open gate knows all names.
        if self.published.gate().is_none() {
            return Err(self.published.gate_shut_answer());
        }
        Err(Answer::invalid(self.published.applied(), RefusedField::GroupName, 0, 0, 0))
    }

    fn line(&self, item: &PutLineItem) -> Result<(), Answer> {
        let Some(announcement) = item.change().announcement else { return Ok(()) };
        self.time(RefusedField::EarlyUntilMs, announcement.early_until_ms)?;
        if let Some(beacon) = announcement.beacon {
            self.time(RefusedField::BeaconMs, beacon.time_ms)?;
        }
        Ok(())
    }

    /// A moment in seconds would subtract all sales.
    fn count(&self, item: &CountItem) -> Result<(), Answer> {
        let low = *allowed_time_range().start();
        if (1..low).contains(&item.taken_ms()) {
            let at = self.published.applied();
            return Err(Answer::bad_moment(at, low, at.time_ms + COUNT_LEAD_MS_MAX));
        }
        Ok(())
    }

    /// A duration would be a time in 1970, and the answer would be that nothing had to change.
    fn deadline(&self, deadline_ms: u64) -> Result<(), Answer> {
        if !allowed_time_range().contains(&deadline_ms) {
            return Err(InvalidCause::Deadline.answer(self.published.applied(), deadline_ms));
        }
        Ok(())
    }

    /// The protocol has no name for the field of an opening time.
    fn schedule(&self, opens_ms: Option<u64>, closes_ms: Option<u64>) -> Result<(), Answer> {
        for time_ms in [opens_ms, closes_ms].into_iter().flatten() {
            self.time(RefusedField::ClosesMs, time_ms)?;
        }
        Ok(())
    }

    fn time(&self, field: RefusedField, time_ms: u64) -> Result<(), Answer> {
        if check_time_ms(time_ms).is_err() {
            return Err(self.bad_time(field, time_ms));
        }
        Ok(())
    }

    fn bad_time(&self, field: RefusedField, time_ms: u64) -> Answer {
        let (low, high) = allowed_time_range().into_inner();
        Answer::invalid(self.published.applied(), field, time_ms, low, high)
    }
}

fn refuse_one(checked: Result<(), Answer>) -> Option<Vec<Answer>> {
    checked.err().map(|refusal| vec![refusal])
}

fn refuse_some<T>(items: &[T], check: impl Fn(&T) -> Result<(), Answer>) -> Option<Vec<Answer>> {
    if items.iter().all(|item| check(item).is_ok()) {
        return None;
    }
    let answer = |item| check(item).err().unwrap_or(Answer::busy(BUSY_RETRY_MS));
    Some(items.iter().map(answer).collect())
}
