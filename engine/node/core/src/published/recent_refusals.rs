//! The last refusals of each user, so that support can say why a customer could not buy. The net
//! threads note those of orders, and the replica those of confirms, which name no user.

use std::cmp::Reverse;

use sluice_protocol::request::ReserveItem;
use sluice_protocol::staff::{RefusalReply, USER_REFUSALS_MAX};
use sluice_protocol::text::KeyKind;
use sluice_protocol::{Answer, ProductId, Status};

use super::user_slots::{UserSlot, UserSlots, scramble};

/// The memory for one refusal, and for one step in a line.
pub const REFUSAL_BYTES: usize = 2 * size_of::<UserSlot>();

/// A slot has the product, the time above the fault and the status, and the kind of the key.
#[derive(Debug, Default)]
pub(crate) struct RecentRefusals(UserSlots<USER_REFUSALS_MAX>);

/// The user and the product of one item of a frame.
#[derive(Clone, Copy, Debug)]
pub(crate) struct ItemBuyer {
    pub(crate) user: u64,
    pub(crate) product: u64,
}

impl From<&ReserveItem> for ItemBuyer {
    #[inline]
    fn from(item: &ReserveItem) -> Self {
        Self { user: item.user().0, product: item.product().0 }
    }
}

impl RecentRefusals {
    pub(crate) fn new(slots: usize) -> Self {
        Self(UserSlots::new(slots))
    }

    #[inline]
    pub(crate) fn is_on(&self) -> bool {
        self.0.is_on()
    }

    /// Keeps the refusals among the answers of a frame.
    #[inline]
    pub(crate) fn record<'a>(
        &self,
        items: impl IntoIterator<Item = (ItemBuyer, &'a Answer)>,
        time_ms: u64,
    ) {
        for (buyer, answer) in items {
            if let Some(fault) = fault_of(answer) {
                self.put(buyer, answer, fault, time_ms);
            }
        }
    }

    /// Keeps the answer to a confirm, if it is a refusal.
    pub(crate) fn record_payment(&self, buyer: ItemBuyer, answer: &Answer) {
        if answer.key_kind().is_some() || answer.status() == Some(Status::Expired) {
            self.put(buyer, answer, RefusalReply::AT_PAYMENT, answer.as_of().time_ms);
        }
    }

    /// The newest come first. Each row begins with `done`.
    pub(crate) fn of_user(&self, user: u64, done: Answer) -> Vec<RefusalReply> {
        let row = |[product, facts, kind]: [u64; 3]| {
            let cause = (facts as u16).to_le_bytes();
            RefusalReply::new(done, ProductId(product), facts >> 16, cause)
                .with_key(KeyKind::from_bits(kind))
        };
        let mut rows: Vec<_> = self.0.of_user(user).map(row).collect();
        rows.sort_by_key(|row| Reverse(row.time_ms()));
        rows
    }

    /// The first slot is for keys. No later check can find such a refusal again, because only the
    /// shop knows the key. So no other refusal of the user may replace it.
    #[inline]
    fn put(
        &self,
        ItemBuyer { user, product }: ItemBuyer,
        answer: &Answer,
        fault: u8,
        time_ms: u64,
    ) {
        let cause = u64::from(fault) << 8 | u64::from(answer.status_byte());
        let kind = answer.key_kind().map_or(0, KeyKind::to_bits);
        let other = (scramble(product ^ cause << 48) >> 32) as usize % (USER_REFUSALS_MAX - 1);
        let nth = if kind == 0 { 1 + other } else { 0 };
        self.0.put(user, nth, [product, time_ms << 16 | cause, kind]);
    }
}

/// The byte of the fault, if the answer turns a buyer away.
#[inline]
fn fault_of(answer: &Answer) -> Option<u8> {
    use Status::*;
    Some(match answer.status()? {
        BadTicket => answer.ticket_fault().map_or(0, |fault| fault as u8),
        NotOpen if answer.is_paused() => RefusalReply::OF_DROP,
        LimitReached if answer.is_too_many_unpaid() => RefusalReply::OF_DROP,
        Closed | LimitReached if answer.has_list_flag() => RefusalReply::OF_LIST,
        WrongPhase | InUse if answer.key_kind().is_some() => 0,
        Insufficient | SoldOut | LimitReached | NotOpen | Closed | Banned | UnknownProduct
        | Limited | Queueing => 0,
        _ => return None,
    })
}

#[cfg(test)]
mod tests {
    use sluice_protocol::response::LedgerPosition;
    use sluice_protocol::ticket::TicketFault;

    use super::*;

    const AT: LedgerPosition = LedgerPosition { index: 1, time_ms: 1 };

    fn listed(table: &RecentRefusals, user: u64) -> Vec<(u64, u64, Option<Status>)> {
        let rows = table.of_user(user, Answer::done(AT, 0));
        rows.iter().map(|row| (row.product().0, row.time_ms(), row.status())).collect()
    }

    #[test]
    fn a_user_gets_only_own_refusals_and_the_newest_of_each_kind() {
        let table = RecentRefusals::new(1000);
        let buyers = [0, 7, 8].map(|user| ItemBuyer { user, product: 42 });
        let forged = Answer::bad_ticket(AT, TicketFault::BadSignature);
        let answers = [Answer::sold_out(AT), forged, Answer::reserved(AT, 1, 1)];
        assert_eq!(listed(&table, 0), []);
        table.record(buyers.into_iter().zip(&answers), 5);
        table.record([(buyers[0], &answers[0])], 9);
        assert_eq!(listed(&table, 0), [(42, 9, Some(Status::SoldOut))]);
        assert_eq!(table.of_user(7, answers[0])[0].fault(), Some(TicketFault::BadSignature));
        assert_eq!(listed(&table, 8), []);
    }

    #[test]
    fn a_crowded_table_forgets_but_never_gives_a_refusal_to_another_user() {
        let table = RecentRefusals::new(16);
        for user in 1..1000 {
            table.record([(ItemBuyer { user, product: user }, &Answer::sold_out(AT))], user);
        }
        let kept = |user| listed(&table, user).into_iter().map(move |row| (user, row));
        let kept: Vec<_> = (0..2000).flat_map(kept).collect();
        assert!((8..=20).contains(&kept.len()), "{kept:?}");
        assert!(kept.iter().all(|(user, row)| (row.0, row.1) == (*user, *user)), "{kept:?}");
    }

    #[test]
    fn the_refusal_of_a_key_keeps_its_kind_and_outlasts_the_other_refusals_of_its_user() {
        for kind in ["a", "card", "zip_0189"].map(|kind| kind.parse::<KeyKind>().unwrap()) {
            let table = RecentRefusals::new(1000);
            let refusal = Answer::limit_reached(AT, 1, 1).with_key(kind);
            table.record_payment(ItemBuyer { user: 7, product: 42 }, &refusal);
            for product in 1..100 {
                table.record([(ItemBuyer { user: 7, product }, &Answer::sold_out(AT))], 5);
            }
            let rows = table.of_user(7, Answer::done(AT, 0));
            let kinds: Vec<_> = rows.iter().map(RefusalReply::key_kind).collect();
            assert_eq!(kinds, [None, None, None, Some(kind)]);
            assert!(rows[3].has(RefusalReply::AT_PAYMENT));
        }
    }
}
