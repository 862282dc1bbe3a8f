//! Decides which frames get `Full` while memory is short. Like `Busy`, this answer says nothing
//! about the stock or about an earlier attempt.

use super::Frontend;
use crate::published::MemoryLevel;
use crate::session::RequestItems as R;

impl Frontend {
    /// Whether a frame must be rejected at a level below [`MemoryLevel::Enough`].
    #[cold]
    pub(super) fn lacks_memory_for(&self, request: R<'_>, level: MemoryLevel) -> bool {
        match request {
            R::Reserve(_)
            | R::ReserveWithTicket(_)
            | R::ReserveFor(_)
            | R::ReserveBasket(_)
            | R::ReserveBasketWithTicket(_)
            | R::ImportBuyers(_)
            | R::JoinLine(_)
            | R::ClaimTicket(_)
            | R::ClaimItems(_) => true,
            _ if level > MemoryLevel::Exhausted => false,
            // An unknown id would become a tombstone.
            R::Cancel(items) | R::Resolve(items) => self.keys.as_ref().is_some_and(|keys| {
                items.iter().any(|item| !self.published.may_know_id(keys, item.id()))
            }),
            R::PutProduct(_)
            | R::PutProductWithHoldAge(_)
            | R::ReuseName(_)
            | R::Restock(_)
            | R::WriteOff(_)
            | R::SetCount(_)
            | R::Return(_)
            | R::PutTier(_)
            | R::AddBan(_) => true,
            _ => false,
        }
    }
}
